//! The contenders that drop a flood: netsplit with each of its backends, iptables and nft.

use std::{
    fmt::Write,
    io::Write as _,
    net::Ipv4Addr,
    process::{Command, Stdio},
};

use clap::ValueEnum;
use ipnet::{IpNet, Ipv4Net};
use netsplit_cut::cut::{Guard, apply};
use netsplit_protocol::cut::BackendChoice;
use netsplit_spec::{cluster::Target, policy::PlannedRule};

use super::BASELINE;
use crate::{
    Explain, Failure,
    cuts::{backend_name, drop_udp, for_an_hour},
    harness::Pair,
};

/// The port that is cut, and one that is not.
pub(crate) const PORT: u16 = 7000;
pub(crate) const MISSED_PORT: u16 = 7001;

/// Returns the entry at this place in a list of sources. The last entry is the peer at the other end of the cable.
pub(crate) fn source(entries: usize, place: usize) -> Ipv4Addr {
    if place + 1 >= entries
        && let std::net::IpAddr::V4(peer) = Pair::PEER_V4
    {
        return peer;
    }
    let number = u32::try_from(place).unwrap_or(0);
    Ipv4Addr::from(u32::from(Ipv4Addr::new(11, 0, 0, 1)) + number * 64)
}

fn sources(entries: usize) -> impl Iterator<Item = Ipv4Addr> {
    (0..entries).map(move |place| source(entries, place))
}

/// A filter that drops the flood, or no filter for comparison.
#[derive(Clone, Copy)]
pub(crate) enum Contender {
    None,
    Netsplit(BackendChoice),
    Iptables { table: &'static str, chain: &'static str },
    Nft { name: &'static str, family: &'static str, hook: &'static str },
}

impl Contender {
    /// Returns no filter, netsplit with each backend that a user can choose by name, and iptables and nft at two hooks each.
    pub(crate) fn all() -> Vec<Self> {
        let backends =
            BackendChoice::value_variants().iter().filter(|&&choice| choice != BackendChoice::Auto);
        let mut all = vec![Self::None];
        all.extend(backends.copied().map(Self::Netsplit));
        all.extend([
            Self::Iptables { table: "filter", chain: "INPUT" },
            Self::Iptables { table: "raw", chain: "PREROUTING" },
            Self::Nft { name: "input", family: "inet", hook: "hook input" },
            Self::Nft { name: "netdev ingress", family: "netdev", hook: "hook ingress device eth0" },
        ]);
        all
    }

    pub(crate) fn name(self) -> String {
        match self {
            Self::None => BASELINE.to_owned(),
            Self::Netsplit(choice) => format!("netsplit, {}", backend_name(choice)),
            Self::Iptables { table, chain } => format!("iptables, {table} {chain}"),
            Self::Nft { name, .. } => format!("nft set, {name}"),
        }
    }

    /// Drops packets from this many sources in the calling thread's namespace. Returns netsplit's cut. The rules of the others
    /// disappear with the namespace.
    pub(crate) fn put_in_force(self, entries: usize) -> Result<Option<Guard>, Failure> {
        match self {
            Self::None => {}
            Self::Netsplit(choice) => {
                let peers = sources(entries).map(|address| IpNet::V4(Ipv4Net::from(address))).collect();
                let request =
                    for_an_hour(choice, Target::Local, vec![PlannedRule { peers, ..drop_udp(PORT) }]);
                return Ok(Some(Guard::new(apply(&request).explain("apply")?)));
            }
            Self::Iptables { table, chain } => {
                feed(&["iptables-restore", "--noflush"], &iptables(entries, table, chain))?;
            }
            Self::Nft { family, hook, .. } => feed(&["nft", "-f", "-"], &nft(entries, family, hook))?,
        }
        Ok(None)
    }
}

/// Runs a program, and writes the text to its standard input.
fn feed(program: &[&str], text: &str) -> Result<(), Failure> {
    let mut child =
        Command::new(program[0]).args(&program[1..]).stdin(Stdio::piped()).spawn().explain(program[0])?;
    if let Some(mut stdin) = child.stdin.take() {
        stdin.write_all(text.as_bytes()).explain(program[0])?;
    }
    let ended = child.wait().explain(program[0])?;
    if ended.success() { Ok(()) } else { Err(Failure::new(format!("{}: {ended}", program.join(" ")))) }
}

fn iptables(entries: usize, table: &str, chain: &str) -> String {
    let mut text = format!("*{table}\n");
    for source in sources(entries) {
        // Writing into a string cannot fail.
        let _ = writeln!(text, "-A {chain} -s {source} -p udp --dport {PORT} -j DROP");
    }
    text + "COMMIT\n"
}

fn nft(entries: usize, family: &str, hook: &str) -> String {
    let all: Vec<_> = sources(entries).map(|source| source.to_string()).collect();
    format!(
        "table {family} bench {{\n set sources {{ type ipv4_addr; elements = {{ {} }} }}\n chain cut {{\n  \
         type filter {hook} priority 0;\n  ip saddr @sources udp dport {PORT} counter drop\n }}\n}}\n",
        all.join(", ")
    )
}
