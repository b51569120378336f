//! Runs the real `netsplit`, as root or as another user, and writes the files that it reads.

use std::{
    fmt::{Display, Write},
    fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    thread,
    time::Duration,
};

use tempfile::TempDir;

use crate::harness::{CommandOutput, Pair, netsplit, netsplit_command, output_of, words};

impl Pair {
    /// Returns `netsplit apply` on the node, with these options.
    pub(crate) fn apply_command(&self, options: &str) -> Command {
        let mut command = netsplit_command();
        command.args(["apply", "--on", &self.node_target().to_string()]).args(words(options));
        command
    }

    /// Runs `netsplit apply` on the node, with these options.
    pub(crate) fn apply(&self, options: &str) -> CommandOutput {
        output_of(&mut self.apply_command(options))
    }
}

/// Runs `netsplit revert`. A failure ends the test.
pub(crate) fn revert(id: &str) {
    netsplit(&["revert", id]).data();
}

pub(crate) fn status_table() -> String {
    netsplit(&["status"]).data()
}

pub(crate) fn status_json() -> serde_json::Value {
    netsplit(&["status", "--format", "json"]).json()
}

/// Starts a command, and kills it after the delay.
pub(crate) fn kill_after(delay: Duration, command: &mut Command) {
    let mut child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    thread::sleep(delay);
    child.kill().unwrap();
    child.wait().unwrap();
}

/// Returns a command of the user `nobody`.
pub(crate) fn as_nobody(program: impl AsRef<Path>) -> Command {
    let mut command = Command::new("setpriv");
    command.args(["--reuid=nobody", "--regid=nogroup", "--clear-groups"]);
    command.arg(program.as_ref()).env("NO_COLOR", "1");
    command
}

/// Copies netsplit to a place where every user can run it. Other users may not look into a home directory.
pub(crate) fn netsplit_for_all() -> (TempDir, PathBuf) {
    let folder = tempfile::Builder::new().permissions(fs::Permissions::from_mode(0o755)).tempdir().unwrap();
    let binary = folder.path().join("netsplit");
    fs::copy(env!("CARGO_BIN_EXE_netsplit"), &binary).unwrap();
    (folder, binary)
}

/// Returns an inventory of nodes with these names, transports and addresses.
pub(crate) fn inventory(nodes: &[(&str, impl Display, &str)]) -> String {
    let mut text = r#"
scope = "main"
timings = { ttl = 30, loop_wait = 10, retry_timeout = 10 }
observer = { transport = "local" }
postgres = { user = "postgres", password = "x", database = "postgres" }
etcd = { endpoints = [] }
"#
    .to_owned();
    for (name, transport, address) in nodes {
        writeln!(text, "[[node]]\nname = \"{name}\"\ntransport = \"{transport}\"\naddress = \"{address}\"")
            .unwrap();
    }
    text
}

/// The paths of an inventory and a policy in a temporary folder.
pub(crate) struct Files {
    pub(crate) inventory: String,
    pub(crate) policy: String,
    _folder: TempDir,
}

impl Files {
    pub(crate) fn new(inventory: &str, policy: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| {
            let path = folder.path().join(name);
            fs::write(&path, text).unwrap();
            path.display().to_string()
        };
        Self {
            inventory: write("inventory.toml", inventory),
            policy: write("policy.toml", policy),
            _folder: folder,
        }
    }

    /// Runs a verb of netsplit with the policy and the inventory.
    pub(crate) fn run(&self, verb: &str, more: &[&str]) -> CommandOutput {
        netsplit(&[&[verb, &self.policy, "--cluster", &self.inventory], more].concat())
    }
}
