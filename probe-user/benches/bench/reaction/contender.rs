//! The contenders that cut and heal: netsplit as a library and as a command, iptables, and nft.

use std::{
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use netsplit_cut::cut::{Guard, apply, revert};
use netsplit_protocol::cut::{BackendChoice, CutId};
use netsplit_spec::cluster::Target;

use super::line::PORT;
use crate::{
    Explain, Failure,
    cuts::{backend_name, drop_udp, for_an_hour},
    harness::{self, Pair},
};

/// A program that can drop the packets, and let them pass again.
pub(super) trait Contender: Send + Sync {
    fn name(&self) -> String;
    fn apply(&mut self) -> Result<(), Failure>;
    fn revert(&mut self) -> Result<(), Failure>;
    /// Applies what must be in force before apply is called for the first time.
    fn surroundings(&self) -> Option<Guard> {
        None
    }
}

/// The conditions for netsplit: the backend, and whether another cut already holds the datapath.
#[derive(Clone, Copy)]
pub(super) struct Conditions {
    pub(super) choice: BackendChoice,
    pub(super) warm: bool,
}

impl Conditions {
    fn name(self, what: &str) -> String {
        let warm = if self.warm { "warm" } else { "cold" };
        format!("netsplit {what}, {}, {warm}", backend_name(self.choice))
    }

    fn surroundings(self) -> Option<Guard> {
        self.warm.then(|| harness::cut(&for_an_hour(self.choice, Target::Local, vec![drop_udp(PORT + 1)])))
    }
}

/// netsplit's own functions, called inside this process.
pub(super) struct Library {
    pub(super) conditions: Conditions,
    pub(super) cut: Option<CutId>,
}

impl Contender for Library {
    fn name(&self) -> String {
        self.conditions.name("library")
    }

    fn apply(&mut self) -> Result<(), Failure> {
        let request = harness::request_by(self.conditions.choice, Target::Local, vec![drop_udp(PORT)]);
        self.cut = Some(apply(&request).explain("apply")?.id);
        Ok(())
    }

    fn revert(&mut self) -> Result<(), Failure> {
        let cut = self.cut.take().ok_or_else(|| Failure::new("nothing to revert"))?;
        revert(&cut).map(drop).explain("revert")
    }

    fn surroundings(&self) -> Option<Guard> {
        self.conditions.surroundings()
    }
}

/// The netsplit command, run as a process.
pub(super) struct CommandLine {
    pub(super) conditions: Conditions,
    pub(super) cut: String,
}

impl CommandLine {
    /// Runs netsplit, and returns what it prints. A failure must not panic, because the sending thread would never end.
    fn run(arguments: &[&str]) -> Result<String, Failure> {
        let output = harness::netsplit(arguments);
        if output.code == Some(0) {
            Ok(output.out.trim().to_owned())
        } else {
            Err(Failure::new(output.complaint()))
        }
    }
}

impl Contender for CommandLine {
    fn name(&self) -> String {
        self.conditions.name("command line")
    }

    fn apply(&mut self) -> Result<(), Failure> {
        let (port, backend) = (PORT.to_string(), backend_name(self.conditions.choice));
        let rule = ["apply", "--ports", &port, "--protocol", "udp", "--action", "drop", "--for", "60s"];
        self.cut = Self::run(&[&rule[..], &["--backend", &backend]].concat())?;
        Ok(())
    }

    fn revert(&mut self) -> Result<(), Failure> {
        Self::run(&["revert", &self.cut]).map(drop)
    }

    fn surroundings(&self) -> Option<Guard> {
        self.conditions.surroundings()
    }
}

/// Two commands of another program.
struct Commands {
    name: &'static str,
    apply: Vec<String>,
    revert: Vec<String>,
}

impl Contender for Commands {
    fn name(&self) -> String {
        self.name.to_owned()
    }

    fn apply(&mut self) -> Result<(), Failure> {
        run(&self.apply)
    }

    fn revert(&mut self) -> Result<(), Failure> {
        run(&self.revert)
    }
}

fn run(words: &[String]) -> Result<(), Failure> {
    let (program, arguments) = words.split_first().ok_or_else(|| Failure::new("no command"))?;
    let ended = Command::new(program)
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .status()
        .explain(program)?;
    if ended.success() { Ok(()) } else { Err(Failure::new(format!("{}: {ended}", words.join(" ")))) }
}

/// The contender with which all others are compared.
pub(super) const IPTABLES: &str = "iptables";

/// Returns iptables and nft, which run as commands. The files that nft reads are written into `folder`.
pub(super) fn others(folder: &Path) -> Result<Vec<Box<dyn Contender>>, Failure> {
    let peer = Pair::PEER_V4;
    let one = format!("INPUT -s {peer} -p udp --dport {PORT} -j DROP");
    let file = |name: &str, text: String| -> Result<PathBuf, Failure> {
        let path = folder.join(name);
        std::fs::write(&path, text).explain("a file for nft")?;
        Ok(path)
    };
    let table = format!(
        "table inet bench {{\n chain input {{\n  type filter hook input priority 0;\n  \
         ip saddr {peer} udp dport {PORT} drop\n }}\n}}\n"
    );
    let apply = file("apply.nft", table)?;
    let revert = file("revert.nft", "delete table inet bench\n".to_owned())?;
    let looped = |verb: &str| {
        let rule = format!("INPUT -s $peer -p udp --dport {PORT} -j DROP");
        let peers: Vec<_> = (11..20).map(|last| format!("10.99.0.{last}")).collect();
        let peers = peers.join(" ");
        let script = format!("for peer in {peers} {peer}; do iptables {verb} {rule} || exit 1; done");
        vec!["sh".to_owned(), "-c".to_owned(), script]
    };
    let commands = |name, apply, revert| -> Box<dyn Contender> { Box::new(Commands { name, apply, revert }) };
    let split = |line: String| line.split_whitespace().map(str::to_owned).collect();
    Ok(vec![
        commands(IPTABLES, split(format!("iptables -I {one}")), split(format!("iptables -D {one}"))),
        commands(
            "nft -f",
            split(format!("nft -f {}", apply.display())),
            split(format!("nft -f {}", revert.display())),
        ),
        commands("shell loop of 10 iptables", looped("-I"), looped("-D")),
    ])
}
