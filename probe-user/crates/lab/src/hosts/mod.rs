//! Hosts with systemd and sshd, as people have them, and a laptop from which an ordinary user reaches them.
//!
//! | | |
//! |---|---|
//! | pg1, pg3 | as Debian installs them |
//! | pg2 | no program can be started from `/tmp` and from `/home` |
//! | ha | boots only if it is needed: for an etcd apart from PostgreSQL, or for `HAProxy` |
//! | `dba`, `guest` | an operator with sudo without a password, and a user without sudo |
//!
//! `world.sh` says how they are made. Everything is in namespaces and in memory. Several programs can have hosts at the same time.

mod pacemaker;
mod playbook;

pub use pacemaker::Pacemaker;
pub use playbook::{Playbook, patroni};

use std::{
    ffi::OsStr,
    fs,
    io::{BufRead, BufReader, Write},
    net::Ipv4Addr,
    os::unix::process::CommandExt,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use super::LabError;
use netsplit_base::threads::at_once;
use netsplit_host::arguments;

/// The Debian that `netsplit lab setup --hosts` installs.
pub const IMAGE: &str = netsplit_setup::IMAGE;

/// The user's home folder on the laptop; commands run there.
const HOME: &str = "/home/me";

/// The id that `world.sh` gives that user and its group.
const USER_ID: u32 = 65521;

/// Hosts that run. They end when this is dropped, or with this process, even if it is killed.
#[derive(Debug)]
pub struct BootedHosts {
    /// `unshare`, whose only child is the first process of the hosts' PID namespace. Everything ends with its stdin.
    world: Child,
}

impl BootedHosts {
    pub const ALL: [&'static str; 3] = ["pg1", "pg2", "pg3"];

    /// Boots the hosts, and waits until the operator can log in to each. The laptop has the `netsplit` of the folder `programs`, and the
    /// folder `policies`.
    pub fn up(programs: &Path, policies: &Path) -> Result<Self, LabError> {
        check_root()?;
        if !Path::new(IMAGE).exists() {
            return Err(LabError::NoImage(IMAGE.into()));
        }
        let hosts = Self::start_world(IMAGE, programs, policies, "")?;
        hosts.boot(&Self::ALL)?;
        Ok(hosts)
    }

    /// Makes the laptop and the network, but boots no host. `world.sh` runs the script `addition` in its own shell.
    fn start_world(image: &str, programs: &Path, policies: &Path, addition: &str) -> Result<Self, LabError> {
        // The hosts also work from a folder that root cannot change, such as one that is mounted read-only.
        let _ = netsplit_setup::close_images();
        let start = |source| LabError::Start { daemon: "unshare".to_owned(), source };
        let mut world = Command::new("unshare")
            .args([
                "--mount",
                "--net",
                "--uts",
                "--pid",
                "--fork",
                "sh",
                "-c",
                include_str!("world.sh"),
                "sh",
            ])
            .args([Path::new(image), programs, policies])
            .arg(addition)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            // A signal for the caller's whole group must not reach it, because it removes its cgroups at the end.
            .process_group(0)
            .spawn()
            .map_err(start)?;
        let mut said = String::new();
        if let Some(stdout) = world.stdout.take() {
            BufReader::new(stdout).read_line(&mut said).map_err(start)?;
        }
        let hosts = Self { world };
        if said != "ready\n" {
            return Err(LabError::Refused { command: "world.sh".to_owned(), said: "see above".to_owned() });
        }
        Ok(hosts)
    }

    /// Boots hosts that do not run, and waits until the operator can log in.
    pub fn boot(&self, hosts: &[&str]) -> Result<(), LabError> {
        if let Some(mut world) = self.world.stdin.as_ref() {
            let start = |source| LabError::Start { daemon: hosts.join(", "), source };
            writeln!(world, "{}", hosts.join("\n")).map_err(start)?;
        }
        at_once(hosts, |host| self.wait_for(host)).into_iter().collect()
    }

    /// Waits until the operator can log in to a host, for example after it was rebooted.
    pub fn wait_for(&self, host: &str) -> Result<(), LabError> {
        wait_until(&format!("a login on {host}"), || {
            let mut login = self.laptop("ssh");
            login.args(["-o", "ConnectTimeout=1", host, "sudo -n true"]);
            // What the user has typed so far is for the command that follows.
            login.stdin(Stdio::null()).stderr(Stdio::null());
            login.status().is_ok_and(|status| status.success())
        })
    }

    /// Returns a command that runs a program on the laptop as an ordinary user. It is a child of this process, which can signal it.
    pub fn laptop(&self, program: impl AsRef<OsStr>) -> Command {
        let world = format!("/proc/{}", self.world.id());
        let mut command = Command::new("/usr/bin/nsenter");
        command
            .env_clear()
            .envs([("HOME", HOME), ("USER", "me"), ("PATH", "/usr/bin:/bin:/opt/netsplit/bin")])
            .arg(format!("--mount={world}/ns/mnt"))
            .arg(format!("--uts={world}/ns/uts"))
            .arg(format!("--net={world}/root/run/netns/laptop"))
            .arg(format!("--root={}", self.on_laptop("/").display()))
            .arg(format!("--wd={}", self.on_laptop(HOME).display()))
            .args([&format!("--setuid={USER_ID}"), &format!("--setgid={USER_ID}"), "--"])
            .arg(program);
        command
    }

    /// Returns the path by which this process reaches a file on the laptop.
    pub fn on_laptop(&self, path: &str) -> PathBuf {
        let path = Path::new(HOME).join(path);
        PathBuf::from(format!("/proc/{}/root/run/laptop/root{}", self.world.id(), path.display()))
    }

    /// Returns the path by which this process reaches a file on a host.
    pub fn file(&self, host: &str, path: &str) -> Result<PathBuf, LabError> {
        Ok(PathBuf::from(format!("/proc/{}/root{path}", self.first_process(host)?)))
    }

    /// Runs a command on a host as root, past its network, and returns its output.
    pub fn on(&self, host: &str, command: &[&str]) -> Result<String, LabError> {
        let mut inside = Command::new("nsenter");
        inside.arg(format!("--target={}", self.first_process(host)?)).args(["--all", "--"]).args(command);
        output(&mut inside)
    }

    /// Returns the id of `unshare`, in whose namespaces the hosts' network is.
    pub fn world(&self) -> u32 {
        self.world.id()
    }

    /// Returns the id of a host's systemd.
    pub fn first_process(&self, host: &str) -> Result<u32, LabError> {
        children(self.supervisor(host)?).first().copied().ok_or_else(|| LabError::HostEnded(host.to_owned()))
    }

    /// Returns the id of the systemd-nspawn that runs a host.
    pub fn supervisor(&self, host: &str) -> Result<u32, LabError> {
        let machine = format!("--machine={host}");
        // `unshare` runs `world.sh`, which runs a shell for each host, which runs systemd-nspawn.
        let shells = children(self.world.id()).into_iter().flat_map(children);
        let mut nspawns = shells.flat_map(children);
        nspawns
            .find(|pid| arguments(*pid).contains(&machine))
            .ok_or_else(|| LabError::HostEnded(host.to_owned()))
    }
}

impl Drop for BootedHosts {
    fn drop(&mut self) {
        drop(self.world.stdin.take());
        let _ = self.world.wait();
    }
}

/// Returns the address that `world.sh` gives a host.
pub fn address(host: &str) -> Ipv4Addr {
    let number = match host {
        "pg1" => 11,
        "pg2" => 12,
        "pg3" => 13,
        _ => 14,
    };
    Ipv4Addr::new(10, 99, 1, number)
}

fn check_root() -> Result<(), LabError> {
    if rustix::process::geteuid().is_root() { Ok(()) } else { Err(LabError::NotRoot) }
}

fn write(file: &Path, text: &str) -> Result<(), LabError> {
    fs::write(file, text).map_err(LabError::file("write", file))
}

fn children(pid: u32) -> Vec<u32> {
    let pids = fs::read_to_string(format!("/proc/{pid}/task/{pid}/children")).unwrap_or_default();
    pids.split_whitespace().filter_map(|pid| pid.parse().ok()).collect()
}

/// Runs a program to its end, and returns its output.
fn output(command: &mut Command) -> Result<String, LabError> {
    let program = command.get_program().to_string_lossy().into_owned();
    let output = command.output().map_err(|source| LabError::Start { daemon: program, source })?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let words: Vec<_> = command.get_args().map(|word| word.to_string_lossy()).collect();
    let said = String::from_utf8_lossy(&output.stderr).trim().to_owned();
    Err(LabError::Refused { command: words.join(" "), said })
}

fn wait_until(what: &str, done: impl FnMut() -> bool) -> Result<(), LabError> {
    wait_at_most(Duration::from_mins(1), what, done)
}

fn wait_at_most(patience: Duration, what: &str, mut done: impl FnMut() -> bool) -> Result<(), LabError> {
    let deadline = Instant::now() + patience;
    loop {
        let asked = Instant::now();
        if done() {
            return Ok(());
        }
        if Instant::now() >= deadline {
            return Err(LabError::Late { what: what.to_owned(), waited_s: patience.as_secs() });
        }
        // Each question starts programs, which take processor time from what it waits for.
        thread::sleep((asked.elapsed() * 3).clamp(Duration::from_millis(200), Duration::from_secs(1)));
    }
}
