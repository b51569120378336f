//! The states of connection tracking, as far as a packet alone shows them.
//!
//! A SYN is NEW, and every other TCP segment is ESTABLISHED. A packet of another protocol does not show its state, and counts as NEW.

use super::{line::Target, values::wrong};
use crate::policy::{Exception, Flows, Protocol, parse::Wrong};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    New,
    Established,
    /// An ICMP error that belongs to a connection.
    Related,
    /// INVALID or UNTRACKED: a packet that belongs to no tracked connection.
    Stray,
}

/// The states that a line matches.
pub(super) struct States(Vec<State>);

impl States {
    /// Reads the value of `--state`.
    pub(super) fn read(text: &str, is_negated: bool) -> Result<Self, Wrong> {
        let mut named = Vec::new();
        for word in text.split(',') {
            named.push(match word.to_ascii_uppercase().as_str() {
                "NEW" => State::New,
                "ESTABLISHED" => State::Established,
                "RELATED" => State::Related,
                "INVALID" | "UNTRACKED" => State::Stray,
                _ => {
                    let help = "netsplit knows NEW, ESTABLISHED, RELATED, INVALID and UNTRACKED; for the packets of a translated \
                                connection, name their addresses and ports";
                    return Err(wrong(format!("netsplit cannot match the state `{word}`"), help));
                }
            });
        }
        if !is_negated {
            return Ok(Self(named));
        }
        let mut others = vec![State::New, State::Established, State::Related];
        others.retain(|state| !named.contains(state));
        Ok(Self(others))
    }

    fn has(&self, state: State) -> bool {
        self.0.contains(&state)
    }

    /// Returns those of the packets that netsplit takes to have these states, if there can be any.
    pub(super) fn select(&self, mut packets: Exception, target: Target) -> Result<Option<Exception>, Wrong> {
        let flows = match (self.has(State::New), self.has(State::Established)) {
            (true, true) => return Ok(Some(packets)),
            (false, false) => return Ok(None),
            (true, false) => Flows::New,
            (false, true) => Flows::Established,
        };
        match (packets.protocol, flows) {
            (Some(Protocol::Tcp), _) | (None, Flows::Established) => {
                packets.protocol = Some(Protocol::Tcp);
                if *packets.flows.get_or_insert(flows) != flows {
                    return Ok(None);
                }
            }
            (None, _) => {
                packets.except.0.push(Exception { flows: Some(Flows::Established), ..Exception::default() });
            }
            (Some(_), Flows::Established) if target == Target::Accept => return Ok(None),
            (Some(_), Flows::Established) => {
                let help = "the packets of other protocols do not show their state, so only iptables itself can enforce this line";
                return Err(wrong("netsplit knows the state ESTABLISHED only of TCP", help));
            }
            (Some(_), _) => {}
        }
        Ok(Some(packets))
    }

    /// Returns those of the packets that iptables can spare because of their state, while netsplit does not.
    pub(super) fn spared_only_by_iptables(&self, packets: &Exception, target: Target) -> Vec<Exception> {
        let mut spared = Vec::new();
        for protocol in [Protocol::Tcp, Protocol::Udp, Protocol::Icmp, Protocol::Other] {
            if packets.protocol.is_none_or(|own| own == protocol) && self.spares_unseen(protocol, target) {
                spared.push(Exception { protocol: Some(protocol), ..packets.clone() });
            }
        }
        spared
    }

    fn spares_unseen(&self, protocol: Protocol, target: Target) -> bool {
        let unseen: &[State] = match protocol {
            Protocol::Tcp => &[],
            Protocol::Icmp => &[State::Established, State::Related],
            Protocol::Udp | Protocol::Other | Protocol::Any => &[State::Established],
        };
        if target == Target::Accept {
            self.has(State::Stray) || unseen.iter().any(|state| self.has(*state))
        } else {
            self.has(State::New) && unseen.iter().any(|state| !self.has(*state))
        }
    }
}

/// Returns the mistake of a line that would stop these packets, although iptables can spare them because of their state.
pub(super) fn would_cut(spared: &Exception) -> Wrong {
    let only_tcp = "limit the lines that stop packets to TCP, with -p tcp";
    let (packets, help) = match spared.protocol {
        Some(Protocol::Tcp) => (
            "INVALID and UNTRACKED packets",
            "name the packets that the line with ACCEPT spares by their addresses and ports",
        ),
        Some(Protocol::Udp) => ("open UDP flows", only_tcp),
        Some(Protocol::Icmp) => ("answers and errors of ICMP", only_tcp),
        _ => ("open flows of protocols other than TCP", only_tcp),
    };
    wrong(
        format!(
            "netsplit tracks no connections, so it would cut {packets}, which iptables spares by their state"
        ),
        help,
    )
}
