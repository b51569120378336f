//! The faults, and how each enforcer does them.

use std::{fmt::Write, fs, ops::RangeInclusive};

use super::network::Network;
use crate::{
    command::revert,
    harness::{netsplit, run_line},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Side {
    Client,
    Server,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Direction {
    In,
    Out,
    Both,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Action {
    Drop,
    Reject,
    Reset,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Fault {
    /// The host that has the cut, and from which the direction is seen.
    pub(super) side: Side,
    pub(super) direction: Direction,
    pub(super) action: Action,
}

impl Fault {
    pub(super) fn all() -> Vec<Self> {
        let mut all = Vec::new();
        for side in [Side::Client, Side::Server] {
            for direction in [Direction::In, Direction::Out, Direction::Both] {
                all.extend([Action::Drop, Action::Reject, Action::Reset].map(|action| Self {
                    side,
                    direction,
                    action,
                }));
            }
        }
        all
    }

    /// Returns the server's ports that this fault cuts. No other fault has them, and no client.
    pub(super) fn ports(self) -> RangeInclusive<u16> {
        let first = 10_000 + 1000 * self.side as u16 + 100 * self.direction as u16 + 10 * self.action as u16;
        first..=first + 9
    }

    fn protocols(self) -> &'static [&'static str] {
        if self.action == Action::Reset { &["tcp"] } else { &["tcp", "udp"] }
    }

    fn as_policy(self) -> String {
        let (Self { side, direction, action }, (first, last)) = (self, self.ports().into_inner());
        let ports = if side == Side::Server { "ports" } else { "peer_ports" };
        let mut text = String::new();
        for protocol in self.protocols() {
            writeln!(text, "[[rule]]\nnode = 'local'\nprotocol = '{protocol}'\n{ports} = ['{first}-{last}']")
                .unwrap();
            writeln!(text, "direction = '{direction:?}'\naction = '{action:?}'").unwrap();
        }
        text.to_lowercase()
    }

    /// Returns the lines of iptables. `chains` are those for the side's arrivals, and for its departures.
    fn as_lines(self, chains: [&str; 2]) -> Vec<String> {
        let (first, last) = self.ports().into_inner();
        let target = match self.action {
            Action::Drop => "DROP",
            Action::Reject => "REJECT",
            Action::Reset => "REJECT --reject-with tcp-reset",
        };
        let mut lines = Vec::new();
        for (way, chain) in [Direction::In, Direction::Out].into_iter().zip(chains) {
            let port = if (way == Direction::In) == (self.side == Side::Server) { "dport" } else { "sport" };
            if [way, Direction::Both].contains(&self.direction) {
                let line = |protocol| format!("-A {chain} -p {protocol} --{port} {first}:{last} -j {target}");
                lines.extend(self.protocols().iter().map(line));
            }
        }
        lines
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Enforcer {
    /// iptables on the router.
    Router,
    /// iptables on the fault's side.
    Iptables,
    Xdp,
    Tc,
    Nft,
}

impl Enforcer {
    pub(super) fn can_do(self, fault: Fault) -> bool {
        self != Self::Xdp || fault.direction == Direction::In
    }

    /// Keeps the faults in force while `work` runs.
    pub(super) fn during(self, network: &Network, faults: &[Fault], work: impl FnOnce()) {
        if self == Self::Router {
            return by_iptables(&[(&network.router, faults)], ["FORWARD"; 2], work);
        }
        let sides = faults.chunk_by(|one, next| one.side == next.side);
        let hosts: Vec<_> = sides.map(|faults| (network.host(faults[0].side), faults)).collect();
        if self == Self::Iptables {
            return by_iptables(&hosts, ["INPUT", "OUTPUT"], work);
        }
        let cuts: Vec<_> = hosts.iter().map(|(host, faults)| self.apply(host, faults)).collect();
        work();
        for id in cuts {
            revert(&id);
        }
    }

    fn apply(self, host: &str, faults: &[Fault]) -> String {
        let policy = tempfile::NamedTempFile::with_suffix(".toml").unwrap();
        fs::write(&policy, faults.iter().map(|fault| fault.as_policy()).collect::<String>()).unwrap();
        let (on, backend) = (format!("netns:{host}"), format!("{self:?}").to_lowercase());
        netsplit(&["apply", policy.path().to_str().unwrap(), "--on", &on, "--backend", &backend]).id()
    }
}

fn by_iptables(hosts: &[(&str, &[Fault])], chains: [&str; 2], work: impl FnOnce()) {
    let iptables = |host: &str, line: &str| {
        for program in ["iptables", "ip6tables"] {
            run_line(&format!("nsenter --net=/run/netns/{host} {program} {line}"));
        }
    };
    for (host, faults) in hosts {
        faults.iter().flat_map(|fault| fault.as_lines(chains)).for_each(|line| iptables(host, &line));
    }
    work();
    for (host, _) in hosts {
        iptables(host, "-F");
    }
}
