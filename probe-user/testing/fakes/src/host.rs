//! A cluster that does not exist, and a process that looks like PostgreSQL, for tests.

use std::{
    fs,
    os::unix::process::CommandExt,
    path::Path,
    process::{Child, Command},
    thread,
    time::{Duration, Instant},
};

use netsplit_spec::cluster::{Node, Target};

/// A cluster of two nodes that do not exist.
pub const INVENTORY: &str = include_str!("../../../crates/spec/src/cluster/two-nodes.toml");

/// A sleeping process that calls itself `postgres`, and its data directory. Dropping it removes both.
#[derive(Debug)]
pub struct Postmaster {
    child: Child,
    folder: tempfile::TempDir,
}

impl Postmaster {
    pub fn start() -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let child = Command::new("sleep").arg0("postgres").arg("600").spawn().expect("sleep(1)");
        fs::write(folder.path().join("postmaster.pid"), format!("{}\n/data\n", child.id())).expect("a file");
        let postmaster = Self { child, folder };
        // The kernel lets the parent continue before the child's arguments can be read.
        postmaster.wait_for("cmdline", |line| line.starts_with("postgres"));
        postmaster
    }

    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    pub fn data_dir(&self) -> &Path {
        self.folder.path()
    }

    pub fn node(&self) -> Node {
        let data_dir = Some(self.folder.path().to_owned());
        Node { data_dir, ..Node::new("pg1", Target::Local, [127, 0, 0, 1].into()) }
    }

    /// Waits until the kernel reports this process state (`proc_pid_stat(5)`).
    pub fn wait_for_state(&self, state: char) {
        let state_of = |stat: &str| stat.rsplit_once(") ").and_then(|(_, rest)| rest.chars().next());
        self.wait_for("stat", |stat| state_of(stat) == Some(state));
    }

    fn wait_for(&self, file: &str, wanted: impl Fn(&str) -> bool) {
        let deadline = Instant::now() + Duration::from_secs(10);
        loop {
            let now = fs::read_to_string(format!("/proc/{}/{file}", self.pid())).unwrap_or_default();
            if wanted(&now) {
                return;
            }
            assert!(Instant::now() < deadline, "{file}: {now}");
            thread::sleep(Duration::from_millis(5));
        }
    }
}

impl Drop for Postmaster {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
