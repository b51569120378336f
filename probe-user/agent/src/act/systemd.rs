//! systemd as the service manager of the host that the agent runs on.

use std::{
    collections::BTreeMap,
    fs,
    path::Path,
    process::Command,
    sync::{Mutex, MutexGuard},
    thread::{self, JoinHandle},
    time::Duration,
};

use rustix::system::{RebootCommand, reboot};

use super::ServiceManager;
use crate::host::{PatroniProcess, Process, Program, ProgramError, is_own};
use netsplit_model::{
    causes::{Failure, in_a_line},
    cluster::{Node, Server},
    lock,
};

/// How long `systemctl start` may take. It waits until a server says that it is ready, which a member of etcd does only
/// when it reaches the others.
const PATIENCE: Duration = Duration::from_secs(10);

/// How long a reboot waits, so that the agent's answer can leave the host before.
const HEAD_START: Duration = Duration::from_millis(500);

/// The services of this host.
#[derive(Default)]
pub struct Systemd(Mutex<KnownServices>);

/// What was found while the servers ran.
#[derive(Default)]
struct KnownServices {
    /// The units by their names, such as `patroni@16-main.service`.
    units: BTreeMap<Server, String>,
    patroni: Option<PatroniProcess>,
}

impl Systemd {
    /// Returns `None` if the host was not booted with systemd (`sd_booted(3)`).
    pub fn of_this_host() -> Option<Self> {
        Path::new("/run/systemd/system").is_dir().then(Self::default)
    }

    /// Adds the unit that ran a server, if it is known.
    pub(super) fn with_unit(self, server: Server, unit: Option<String>) -> Self {
        self.known().units.extend(unit.map(|unit| (server, unit)));
        self
    }

    fn known(&self) -> MutexGuard<'_, KnownServices> {
        lock(&self.0)
    }

    /// Returns the unit that ran the server, or else the one that probably does.
    fn unit(&self, server: Server, node: &Node) -> String {
        self.known().units.get(&server).cloned().unwrap_or_else(|| node.unit(server))
    }
}

impl ServiceManager for Systemd {
    fn manages(&self, node: &Node) -> bool {
        is_own(&node.transport)
    }

    fn restarts(&self) -> bool {
        true
    }

    fn remember(&self, server: Server, node: &Node) -> Option<String> {
        let process = Process::of(server, node).ok()?;
        let unit = unit_of(&process);
        let mut known = self.known();
        match unit.clone() {
            Some(unit) => known.units.insert(server, unit),
            None => known.units.remove(&server),
        };
        if server == Server::Patroni {
            known.patroni = PatroniProcess::of(&process).ok().or(known.patroni.take());
        }
        unit
    }

    /// Only a server that a unit runs is stopped this way. systemd may start it again after SIGTERM.
    fn stop(&self, server: Server, _: &Node) -> Option<Command> {
        let unit = self.known().units.get(&server)?.clone();
        Some(systemctl(&["stop", &unit]))
    }

    fn start(&self, server: Server, node: &Node) -> Result<(), Failure> {
        let program = Program::new(systemctl(&["start", &self.unit(server, node)]));
        let words = program.words.clone();
        match program.run(PATIENCE, &|| false) {
            Ok(ended) if !ended.status.success() => {
                let said = ended.stderr.split_whitespace().collect::<Vec<_>>().join(" ");
                Err(format!("`{words}` failed: {said}").into())
            }
            Ok(_) | Err(ProgramError::TimedOut { .. }) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    fn patronictl(&self, node: &Node, arguments: &[String]) -> Result<Command, Failure> {
        match (Process::of(Server::Patroni, node), &self.known().patroni) {
            (Ok(process), _) => Ok(PatroniProcess::of(&process)?.patronictl(arguments)),
            (Err(_), Some(setup)) => Ok(setup.patronictl(arguments)),
            (Err(error), None) => Err(error.into()),
        }
    }

    fn remedy(&self, server: Server, node: &Node) -> String {
        format!("systemctl restart {}", self.unit(server, node))
    }
}

fn systemctl(arguments: &[&str]) -> Command {
    let mut command = Command::new("systemctl");
    command.args(arguments);
    command
}

/// Returns the service in which a process runs.
pub(crate) fn unit_of(process: &Process) -> Option<String> {
    unit_of_process(process.pid())
}

/// Does the same for a process that is only looked at.
pub(crate) fn unit_of_process(pid: u32) -> Option<String> {
    let groups = fs::read_to_string(format!("/proc/{pid}/cgroup")).ok()?;
    unit_in(&groups).map(str::to_owned)
}

/// Returns the service that these control groups belong to (`proc_pid_cgroup(5)`).
fn unit_in(groups: &str) -> Option<&str> {
    let systemds = |line: &&str| line.starts_with("0::") || line.contains(":name=systemd:");
    let mut paths = groups.lines().filter(systemds);
    paths.find_map(|path| path.rsplit('/').find(|name| name.ends_with(".service")))
}

/// Reboots this host after a moment, which also ends the agent. Without `clean`, no service is stopped and nothing is written to disk
/// before. If the reboot fails, the thread returns the error. Otherwise it may return before the host goes down.
pub(super) fn reboot_soon(clean: bool) -> JoinHandle<Result<(), String>> {
    thread::spawn(move || {
        thread::sleep(HEAD_START);
        if clean {
            let reboot = Program::new(systemctl(&["reboot"])).succeed(PATIENCE, &|| false);
            reboot.map(drop).map_err(|error| in_a_line(&error))
        } else {
            reboot(RebootCommand::Restart).map_err(|errno| errno.to_string())
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_belongs_to_the_unit_of_its_control_group() {
        for (groups, unit) in [
            ("0::/system.slice/patroni.service\n", Some("patroni.service")),
            (
                "0::/system.slice/system-patroni.slice/patroni@16-main.service/postgres\n",
                Some("patroni@16-main.service"),
            ),
            // RHEL 8 mounts both versions of control groups.
            (
                "4:memory:/x.service\n1:name=systemd:/system.slice/pgcluster.service\n",
                Some("pgcluster.service"),
            ),
            ("0::/user.slice/user-0.slice/session-3.scope\n", None),
        ] {
            assert_eq!(unit_in(groups), unit, "{groups}");
        }
    }
}
