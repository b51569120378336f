//! systemd as the service manager of the host that the agent runs on.

use std::{
    collections::BTreeMap,
    path::Path,
    process::Command,
    sync::{Mutex, MutexGuard},
    thread::{self, JoinHandle},
    time::Duration,
};

use rustix::system::{RebootCommand, reboot};

use super::ServiceManager;
use crate::{PatroniProcess, Process, Program, ProgramError, is_own, unit_of};
use netsplit_base::{
    errors::{Failure, in_a_line},
    threads::lock,
};
use netsplit_spec::cluster::{Node, Server};

/// How long `systemctl start` may take. It waits until a server says that it is ready, which a member of etcd does only
/// when it reaches the others.
const START_TIMEOUT: Duration = Duration::from_secs(10);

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
    #[must_use]
    pub fn with_unit(self, server: Server, unit: Option<String>) -> Self {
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
        let unit = unit_of(process.pid());
        let mut known = self.known();
        match unit.clone() {
            Some(unit) => known.units.insert(server, unit),
            None => known.units.remove(&server),
        };
        if server == Server::Patroni {
            known.patroni = PatroniProcess::of(process.pid()).ok().or(known.patroni.take());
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
        match program.run(START_TIMEOUT, &|| false) {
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
            (Ok(process), _) => Ok(PatroniProcess::of(process.pid())?.patronictl(arguments)),
            (Err(_), Some(setup)) => Ok(setup.patronictl(arguments)),
            (Err(error), None) => Err(error.into()),
        }
    }

    fn remedy(&self, server: Server, node: &Node) -> String {
        format!("systemctl restart {}", netsplit_base::shell::word(self.unit(server, node)))
    }
}

fn systemctl(arguments: &[&str]) -> Command {
    let mut command = Command::new("systemctl");
    command.args(arguments);
    command
}

/// Reboots this host after a moment, which also ends the agent. Without `clean`, no service is stopped and nothing is written to disk
/// before. If the reboot fails, the thread returns the error. Otherwise it may return before the host goes down.
pub fn reboot_soon(clean: bool) -> JoinHandle<Result<(), String>> {
    thread::spawn(move || {
        thread::sleep(HEAD_START);
        if clean {
            let reboot = Program::new(systemctl(&["reboot"])).succeed(START_TIMEOUT, &|| false);
            reboot.map(drop).map_err(|error| in_a_line(&error))
        } else {
            reboot(RebootCommand::Restart).map_err(|errno| errno.to_string())
        }
    })
}
