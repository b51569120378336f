//! Finds the connections that a rule seems to name, and that NAT leads around it. Pure.

use std::fmt::{self, Display};

use ipnet::IpNet;

use super::rules::{End, Nat, Stage, Translation};
use netsplit_spec::policy::{Direction, Peer, PlannedRule, PortRange, Protocol};

/// Connections that escape a rule.
pub(super) struct Detour<'a> {
    translation: &'a Translation,
    /// The rule that cuts them.
    fix: PlannedRule,
}

/// Returns the detours around a rule that none of `all` rules cuts. `own` has the node's addresses.
pub(super) fn detours<'a>(
    nat: &'a Nat,
    rule: &PlannedRule,
    all: &[PlannedRule],
    own: &[IpNet],
) -> Vec<Detour<'a>> {
    let mut found = Vec::new();
    for translation in nat.translations.iter().filter(|it| it.has_protocol_of(rule)) {
        let fix = match translation.stage {
            Stage::Arrival => before_nat(translation, rule),
            Stage::OwnClient if share_address(&translation.to.addresses, own) => {
                on_lo(translation, rule, own)
            }
            Stage::OwnClient => of_own_clients(translation, rule, own),
            Stage::Source => with_new_source(translation, rule),
        };
        if let Some(fix) = fix
            && !all.iter().any(|other| includes(other, &fix))
        {
            found.push(Detour { translation, fix });
        }
    }
    found
}

/// Returns whether a rule may meet packets on `lo` that NAT has changed.
pub(super) fn is_translated_on_lo(nat: &Nat, rule: &PlannedRule, own: &[IpNet]) -> bool {
    let named = [rule.ports.as_slice(), &rule.peer_ports].concat();
    let is_met = |it: &Translation| {
        let has_port = share_port(&named, &it.from.ports) || share_port(&named, it.new_ports());
        it.stage == Stage::OwnClient
            && it.has_protocol_of(rule)
            && share_address(&it.to.addresses, own)
            && has_port
    };
    rule.loopback && nat.translations.iter().any(is_met)
}

/// The rule names the server's own port or address, and clients ask for another.
fn before_nat(translation: &Translation, rule: &PlannedRule) -> Option<PlannedRule> {
    let Translation { from, to, .. } = translation;
    if !share_port(&rule.ports, translation.new_ports()) || !share_address(&rule.addresses, &to.addresses) {
        return None;
    }
    let mut fix = PlannedRule { loopback: false, ..rule.clone() };
    if !rule.ports.is_empty() && !to.ports.is_empty() {
        fix.ports.clone_from(&from.ports);
    }
    if !rule.addresses.is_empty() && !to.addresses.is_empty() {
        fix.addresses.clone_from(&from.addresses);
        fix.ports = translated(&fix.ports, &from.ports);
    }
    Some(fix)
}

/// Returns whether a rule names the server at an end as the node's own, also for the node's own clients.
fn names_own_server(rule: &PlannedRule, server: &End, own: &[IpNet]) -> bool {
    rule.loopback
        && !rule.ports.is_empty()
        && share_port(&rule.ports, &server.ports)
        && share_address(&server.addresses, own)
        && share_address(&rule.peers, own)
}

/// Returns whether a rule names the server at an end as its peer.
fn names_peer_server(rule: &PlannedRule, server: &End) -> bool {
    let names_server = !rule.peer_ports.is_empty() || !rule.peers.is_empty() && !server.addresses.is_empty();
    names_server
        && share_port(&rule.peer_ports, &server.ports)
        && share_address(&rule.peers, &server.addresses)
}

/// The rule names what the node's own clients ask for, and NAT sends them to another host.
fn of_own_clients(translation: &Translation, rule: &PlannedRule, own: &[IpNet]) -> Option<PlannedRule> {
    let Translation { from, to, .. } = translation;
    let mut fix =
        PlannedRule { addresses: Vec::new(), peers: to.addresses.clone(), loopback: false, ..rule.clone() };
    if names_own_server(rule, from, own) {
        fix.peer_ports = translated(&rule.ports, &to.ports);
        fix.ports = Vec::new();
        fix.direction = match rule.direction {
            Direction::In => Direction::Out,
            Direction::Out => Direction::In,
            Direction::Both => Direction::Both,
        };
    } else if names_peer_server(rule, from) && translation.can_be_for(&rule.peers, own) {
        fix.peer_ports = translated(&rule.peer_ports, translation.new_ports());
    } else {
        return None;
    }
    Some(fix)
}

/// Both ends are on the node. On `lo`, requests have the server's own address and port, and replies those that the client asked for.
fn on_lo(translation: &Translation, rule: &PlannedRule, own: &[IpNet]) -> Option<PlannedRule> {
    let asked = &translation.from;
    let real = &End { ports: translation.new_ports().to_vec(), ..translation.to.clone() };
    let mut fix = PlannedRule { loopback: true, ..rule.clone() };
    let (ports, addresses, of_requests) = if [asked, real].iter().any(|end| names_own_server(rule, end, own))
    {
        (&mut fix.ports, &mut fix.addresses, Direction::In)
    } else if names_peer_server(rule, asked) && translation.can_be_for(&rule.peers, own)
        || rule.loopback && names_peer_server(rule, real)
    {
        (&mut fix.peer_ports, &mut fix.peers, Direction::Out)
    } else {
        return None;
    };
    let seen = match rule.direction {
        // A connection without its requests has no replies.
        Direction::Both if rule.action.stops() && rule.narrowing.is_open() => vec![real],
        Direction::Both => vec![real, asked],
        direction if direction == of_requests => vec![real],
        _ => vec![asked],
    };
    *ports = seen.iter().flat_map(|end| translated(ports, &end.ports)).collect();
    ports.dedup();
    if seen.iter().any(|end| end.addresses.is_empty()) {
        addresses.clear();
    } else if !addresses.is_empty() {
        *addresses = IpNet::aggregate(&seen.iter().flat_map(|end| end.addresses.clone()).collect());
    }
    Some(fix)
}

/// Returns a rule with all ports, or all addresses, where it has what an exception has left of them. NAT from a port that the
/// policy excepts is no detour.
pub(super) fn without_exceptions(rule: &PlannedRule) -> PlannedRule {
    let mut whole = rule.clone();
    for ports in [&mut whole.ports, &mut whole.peer_ports] {
        if ports.len() > 1 && ports.iter().any(|range| range.last == u16::MAX) {
            ports.clear();
        }
    }
    for prefixes in [&mut whole.peers, &mut whole.addresses] {
        if prefixes.iter().any(|prefix| prefix.prefix_len() == 1) {
            prefixes.clear();
        }
    }
    whole
}

/// Returns the other hosts to which NAT leads connections, and whose packets a rule judges.
pub(super) fn judged_targets(nat: &Nat, rule: &PlannedRule, own: &[IpNet]) -> String {
    let targets =
        nat.translations.iter().filter(|it| it.stage != Stage::Source).flat_map(|it| &it.to.addresses);
    let is_judged =
        |target: &IpNet| !share_address(&[*target], own) && share_address(&[*target], &rule.peers);
    prefixes(&IpNet::aggregate(&targets.copied().filter(is_judged).collect()))
}

/// The rule names the address or the port from which a connection starts.
fn with_new_source(translation: &Translation, rule: &PlannedRule) -> Option<PlannedRule> {
    let Translation { from, to, .. } = translation;
    if !share_port(&rule.ports, &from.ports) || !share_address(&rule.addresses, &from.addresses) {
        return None;
    }
    let mut fix = PlannedRule { loopback: false, ..rule.clone() };
    if !rule.ports.is_empty() && !from.ports.is_empty() {
        fix.ports = translated(&rule.ports, &to.ports);
    }
    if !rule.addresses.is_empty() {
        fix.addresses.clone_from(&to.addresses);
    }
    Some(fix)
}

impl Translation {
    fn has_protocol_of(&self, rule: &PlannedRule) -> bool {
        self.protocol.is_none_or(|protocol| [protocol, Protocol::Any].contains(&rule.protocol))
    }

    /// Returns whether it can apply to a connection for one of these addresses.
    fn can_be_for(&self, addresses: &[IpNet], own: &[IpNet]) -> bool {
        !self.is_for_own_address || share_address(addresses, own)
    }

    fn new_ports(&self) -> &[PortRange] {
        if self.to.ports.is_empty() { &self.from.ports } else { &self.to.ports }
    }
}

fn translated(old: &[PortRange], new: &[PortRange]) -> Vec<PortRange> {
    if new.is_empty() { old } else { new }.to_vec()
}

fn share_port(one: &[PortRange], other: &[PortRange]) -> bool {
    one.is_empty() || other.is_empty() || one.iter().any(|a| other.iter().any(|b| a.overlaps(*b)))
}

fn share_address(one: &[IpNet], other: &[IpNet]) -> bool {
    one.is_empty()
        || other.is_empty()
        || one.iter().any(|a| other.iter().any(|b| a.contains(b) || b.contains(a)))
}

/// Returns whether a rule names all ends that another one names.
fn includes(wide: &PlannedRule, narrow: &PlannedRule) -> bool {
    fn has_all<T: PartialEq>(wide: &[T], narrow: &[T], contains: fn(&T, &T) -> bool) -> bool {
        wide.is_empty()
            || wide == narrow
            || !narrow.is_empty() && narrow.iter().all(|entry| wide.iter().any(|it| contains(it, entry)))
    }
    [narrow.direction, Direction::Both].contains(&wide.direction)
        && [narrow.protocol, Protocol::Any].contains(&wide.protocol)
        && (wide.loopback || !narrow.loopback)
        && has_all(&wide.ports, &narrow.ports, |a, b| a.contains(*b))
        && has_all(&wide.peer_ports, &narrow.peer_ports, |a, b| a.contains(*b))
        && has_all(&wide.peers, &narrow.peers, |a, b| a.contains(b))
        && has_all(&wide.addresses, &narrow.addresses, |a, b| a.contains(b))
}

/// Continues "rule 1 ".
impl Display for Detour<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Translation { stage, from, to, .. } = self.translation;
        let (from, to) = (from.in_words("any address"), to.in_words("the node's address"));
        match stage {
            Stage::Arrival => write!(f, "misses the connections that NAT leads from {from} to {to}")?,
            Stage::OwnClient => {
                write!(f, "misses packets of the node's own connections that NAT leads from {from} to {to}")?;
            }
            Stage::Source => {
                write!(f, "misses the connections whose source NAT changes from {from} to {to}")?;
            }
        }
        let fix = &self.fix;
        write!(f, "; a rule with `--direction {}", fix.direction)?;
        for (option, values) in [
            ("--ports", joined(&fix.ports)),
            ("--addresses", prefixes(&fix.addresses)),
            ("--peers", prefixes(&fix.peers)),
            ("--peer-ports", joined(&fix.peer_ports)),
        ] {
            if !values.is_empty() {
                write!(f, " {option} {values}")?;
            }
        }
        write!(f, "{}` cuts them", if fix.loopback { " --loopback" } else { "" })
    }
}

impl End {
    fn in_words(&self, if_empty: &str) -> String {
        match (self.addresses.as_slice(), self.ports.as_slice()) {
            ([], []) => if_empty.to_owned(),
            ([], ports) => format!("port {}", joined(ports)),
            (addresses, []) => prefixes(addresses),
            (addresses, ports) => format!("{} port {}", prefixes(addresses), joined(ports)),
        }
    }
}

fn prefixes(prefixes: &[IpNet]) -> String {
    joined(prefixes.iter().copied().map(Peer::Prefix))
}

fn joined(values: impl IntoIterator<Item = impl Display>) -> String {
    values.into_iter().map(|value| value.to_string()).collect::<Vec<_>>().join(",")
}
