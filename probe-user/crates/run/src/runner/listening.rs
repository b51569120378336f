//! Finds the ports of a policy on which nothing listens, before the cut. Such a port is most often a typo.

use std::collections::BTreeSet;

use super::typos::likely_typos;
use netsplit_base::threads::at_once;
use netsplit_protocol::events::PathUse;
use netsplit_spec::{
    cluster::{Inventory, Node, SSH_PORT, Target},
    document::nearest,
    policy::{Found, Lookup, Peer, Policy, Port, PortRange, Protocol, Role, Terms, WrittenRule},
};

/// A port or a range that a policy has.
#[derive(Debug)]
struct Number {
    /// The name of its rule or topology.
    part: String,
    /// The place of that in the policy.
    origin: usize,
    protocol: Protocol,
    range: PortRange,
    /// An exception often spares a server that need not run, such as that of SSH.
    is_exception: bool,
    /// Whether the policy has its name in `[system]`. Such a port is no typo.
    is_named: bool,
}

/// The ports that servers use.
#[derive(Debug, Default)]
struct UsedPorts {
    ports: BTreeSet<u16>,
    /// The machines that did not answer.
    unasked: Vec<String>,
}

/// Asks a machine a question.
type Ask<'a> = &'a (dyn Fn(&Target, &Lookup) -> Result<Vec<Found>, String> + Sync);

/// Returns a sentence for each unused port of a policy, and for each other likely typo.
pub fn typos_of(
    policy: &Policy,
    cluster: Option<&Inventory>,
    targets: &[&Target],
    ask: Ask<'_>,
) -> Vec<String> {
    let mut sentences = unused_ports(policy, cluster, targets, ask);
    if let Some(cluster) = cluster {
        sentences.extend(likely_typos(policy, cluster).into_iter().map(|words| words + "."));
    }
    sentences
}

/// Marks each port's number of a cut on which no machine of the cluster listens. It marks none unless all machines answer.
pub(super) fn mark_ports_without_a_server(
    rules: &mut [WrittenRule],
    policy: &Policy,
    cluster: &Inventory,
    ask: Ask<'_>,
) {
    let cluster = cluster.with_lab_machines();
    let mut numbers = numbers(policy, Some(&cluster));
    numbers.retain(|number| !number.is_exception && !number.is_named);
    retain_unknown(&mut numbers, Some(&cluster));
    let hosts: BTreeSet<&Target> = cluster.machines().into_iter().map(|machine| &machine.transport).collect();
    for protocol in [Protocol::Tcp, Protocol::Udp, Protocol::Any] {
        let numbers: Vec<_> = numbers.iter().filter(|number| number.protocol == protocol).collect();
        if numbers.is_empty() {
            continue;
        }
        let Some(used) = UsedPorts::on(&hosts, protocol, ask).filter(|used| used.unasked.is_empty()) else {
            continue;
        };
        for number in numbers.into_iter().filter(|number| !has_any(&used.ports, number.range)) {
            let rules = rules.iter_mut().filter(|rule| rule.rule == number.origin && !rule.may_be_idle);
            for entry in rules.flat_map(|rule| &mut rule.entries) {
                entry.has_no_server |= entry.ports == [number.range];
            }
        }
    }
}

/// Removes the numbers that the inventory knows as those of a server of TCP.
fn retain_unknown(numbers: &mut Vec<Number>, cluster: Option<&Inventory>) {
    let known = cluster.map_or_default(ports_of_inventory);
    let own_ports: BTreeSet<u16> =
        cluster.iter().flat_map(|it| &it.system).flat_map(|it| it.ports.values()).copied().collect();
    // The ports of `[system]` can be those of UDP.
    numbers.retain(|number| {
        number.protocol == Protocol::Udp
            || has_any(&own_ports, number.range)
            || !has_any(&known, number.range)
    });
}

/// Returns a sentence for each port of a policy on which no machine of the cluster listens. Without a cluster, `targets` are asked.
fn unused_ports(
    policy: &Policy,
    cluster: Option<&Inventory>,
    targets: &[&Target],
    ask: Ask<'_>,
) -> Vec<String> {
    let cluster = cluster.map(Inventory::with_lab_machines);
    let cluster = cluster.as_deref();
    let mut numbers = numbers(policy, cluster);
    let cut_as_udp: Vec<_> = numbers
        .iter()
        .filter(|number| number.protocol != Protocol::Tcp && !number.is_exception)
        .map(|number| number.range)
        .collect();
    let known = cluster.map_or_default(ports_of_inventory);
    retain_unknown(&mut numbers, cluster);
    let machines = cluster.into_iter().flat_map(Inventory::machines).map(|machine| &machine.transport);
    let hosts: BTreeSet<&Target> = machines.chain(targets.iter().copied()).collect();
    let mut sentences = Vec::new();
    for protocol in [Protocol::Tcp, Protocol::Udp, Protocol::Any] {
        let mut numbers = numbers.iter().filter(|number| number.protocol == protocol).peekable();
        if numbers.peek().is_none() {
            continue;
        }
        let Some(mut used) = UsedPorts::on(&hosts, protocol, ask) else { continue };
        let unused: Vec<_> = numbers.filter(|number| !has_any(&used.ports, number.range)).collect();
        let asks_udp = protocol == Protocol::Tcp && !unused.is_empty();
        let of_udp = if asks_udp { UsedPorts::on(&hosts, Protocol::Udp, ask) } else { None };
        if protocol != Protocol::Udp {
            used.ports.extend(&known);
        }
        for number in unused {
            let Number { part, range, is_exception, .. } = number;
            if !is_exception && of_udp.as_ref().is_some_and(|udp| has_any(&udp.ports, *range)) {
                if !cut_as_udp.contains(range) {
                    sentences.push(format!(
                    "{part} cuts TCP, but port {range} has a server only for UDP; add `protocol = \"udp\"`."
                ));
                }
            } else if !number.is_named && !has_any(&used.ports, *range) {
                sentences.extend(in_words(number, &used, cluster.is_some()));
            }
        }
    }
    sentences
}

/// Returns the numbers among the ports that should be those of a server on these machines.
fn numbers(policy: &Policy, cluster: Option<&Inventory>) -> Vec<Number> {
    let mut numbers = Vec::new();
    let rules = policy.rules.iter().map(|rule| &rule.terms);
    for terms in rules.chain(policy.topologies.iter().map(|topology| &topology.terms)) {
        let peer_ports = if may_be_inside(terms, cluster) { &terms.peer_ports[..] } else { &[] };
        let named = terms.ports.iter().chain(peer_ports).map(|port| (port, false));
        let spared = terms.except.0.iter().flat_map(|exception| &exception.ports).map(|port| (port, true));
        for (port, is_exception) in named.chain(spared) {
            let (range, is_named) = match port {
                Port::Range(range) if !range.may_be_of_clients() => (*range, false),
                Port::Named(name) => match cluster.and_then(|it| it.system.as_ref()?.ports.get(name)) {
                    Some(&port) => (PortRange { first: port, last: port }, true),
                    None => continue,
                },
                _ => continue,
            };
            let part = policy.part(terms.origin);
            numbers.push(Number {
                part,
                origin: terms.origin,
                protocol: terms.protocol,
                range,
                is_exception,
                is_named,
            });
        }
    }
    numbers
}

/// Returns whether a rule's peers can be machines that netsplit knows.
fn may_be_inside(terms: &Terms<Peer, Port>, cluster: Option<&Inventory>) -> bool {
    let Some(cluster) = cluster else { return false };
    let machines = cluster.machines();
    let is_inside = |peer: &Peer| match peer {
        Peer::Prefix(prefix) => {
            machines.iter().flat_map(|it| Node::addresses(it)).any(|own| prefix.contains(&own))
        }
        Peer::Node(Role::Name(name)) => cluster.machine(name).is_some(),
        Peer::Node(Role::Source | Role::Dns | Role::Kubelet | Role::Service(_) | Role::Container(_)) => false,
        Peer::Node(_) => true,
    };
    terms.peers.is_empty() || terms.peers.iter().any(is_inside)
}

/// Returns the TCP ports that the inventory names. Some are on hosts that netsplit cannot enter.
fn ports_of_inventory(cluster: &Inventory) -> BTreeSet<u16> {
    let paths = netsplit_paths::of_inventory(cluster);
    paths.iter().filter(|path| path.used_for != PathUse::Peer).map(|path| path.port).collect()
}

fn has_any(ports: &BTreeSet<u16>, range: PortRange) -> bool {
    ports.range(range.first..=range.last).next().is_some()
}

impl UsedPorts {
    /// Returns `None` if no machine answers.
    fn on(hosts: &BTreeSet<&Target>, protocol: Protocol, ask: Ask<'_>) -> Option<Self> {
        let mut used = Self::default();
        for (host, answer) in at_once(hosts, |host| (host, ask(host, &Lookup::UsedPorts(protocol)))) {
            match answer {
                Ok(found) => used.ports.extend(found.iter().flat_map(|found| &found.ports)),
                Err(_) => used.unasked.push(host.to_string()),
            }
        }
        (used.unasked.len() < hosts.len()).then_some(used)
    }
}

/// Returns `None` for an exception that does not look like a typo.
fn in_words(number: &Number, used: &UsedPorts, has_cluster: bool) -> Option<String> {
    let Number { part, protocol, range, is_exception, .. } = number;
    let verb = if *is_exception { "spares" } else { "names" };
    let kind = if *protocol == Protocol::Udp { "UDP port" } else { "port" };
    let nobody = if has_cluster { "no machine of the cluster" } else { "no server there" };
    let mut sentence = format!("{part} {verb} {kind} {range}, on which {nobody} listens");
    if !used.unasked.is_empty() {
        sentence = format!("{sentence} (netsplit could not ask {})", used.unasked.join(", "));
    }
    let in_use: Vec<_> = used.ports.iter().map(ToString::to_string).collect();
    match nearest(&range.to_string(), in_use.iter().map(String::as_str)) {
        _ if *is_exception && range.first == SSH_PORT => None,
        Some(similar) => Some(format!("{sentence}; did you mean {similar}, which is in use?")),
        None if *is_exception => None,
        None => Some(format!("{sentence}; check it for a typo.")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_spec::{
        cluster::Timings,
        policy::{Roles, Targets, parse, resolve},
    };

    fn cluster() -> Inventory {
        let node = |last: u8| {
            Node::new(&format!("pg{last}"), format!("ssh:db{last}").parse().unwrap(), [10, 0, 0, last].into())
        };
        Inventory::new("main", Timings::DEFAULT, vec![node(1), node(2)])
    }

    /// Only `db2` has a pooler, and a name server.
    fn answer(on: &Target, lookup: &Lookup) -> Vec<Found> {
        let ports = match (on.to_string().as_str(), lookup) {
            ("ssh:db2", Lookup::UsedPorts(Protocol::Tcp)) => vec![22, 6432],
            ("ssh:db2", Lookup::UsedPorts(Protocol::Udp)) => vec![53],
            _ => Vec::new(),
        };
        vec![Found { ports, ..Found::default() }]
    }

    fn policy(keys: &str) -> Policy {
        parse("p.toml", &format!("[[rule]]\nnode = 'pg1'\naction = 'drop'\n{keys}")).unwrap()
    }

    #[test]
    fn a_port_without_a_server_is_named_with_a_similar_one() {
        let nobody = "on which no machine of the cluster listens";
        for (keys, expected) in [
            ("ports = [5432, 'patroni', '6000-7000', '32768-60999']", None),
            (
                "ports = [5432, 6423]",
                Some(format!("names port 6423, {nobody}; did you mean 6432, which is in use?")),
            ),
            (
                "peer_ports = [8009]",
                Some(format!("names port 8009, {nobody}; did you mean 8008, which is in use?")),
            ),
            (
                "iptables = ['-A INPUT -p tcp --dport 7777 -j DROP']",
                Some(format!("names port 7777, {nobody}; check it for a typo.")),
            ),
            ("peers = ['192.0.2.7']\npeer_ports = [8009]", None),
            ("protocol = 'udp'\nports = [53]", None),
            ("iptables = ['-A INPUT -p tcp --dport 53 -j DROP', '-A INPUT -p udp --dport 53 -j DROP']", None),
            (
                "ports = [53]",
                Some("cuts TCP, but port 53 has a server only for UDP; add `protocol = \"udp\"`.".to_owned()),
            ),
            (
                "protocol = 'udp'\nports = [5432]",
                Some(format!("names UDP port 5432, {nobody}; check it for a typo.")),
            ),
            ("except = { ports = [22, 7777] }", None),
            (
                "except = { ports = [8009] }",
                Some(format!("spares port 8009, {nobody}; did you mean 8008, which is in use?")),
            ),
        ] {
            let policy = if keys.starts_with("iptables") {
                parse("p.toml", &format!("[[rule]]\nnode = 'pg1'\n{keys}")).unwrap()
            } else {
                policy(keys)
            };
            let said = unused_ports(&policy, Some(&cluster()), &[], &|on, lookup| Ok(answer(on, lookup)));
            assert_eq!(said, Vec::from_iter(expected.map(|end| format!("rule 1 {end}"))), "{keys}");
        }
    }

    #[test]
    fn a_cut_marks_its_ports_without_a_server_if_all_machines_answer() {
        let without_server = |keys: &str, ask: Ask<'_>| {
            let (policy, cluster, roles) = (policy(keys), cluster(), Roles::default());
            let targets = Targets { cluster: Some(&cluster), local: Target::Local };
            let plan = resolve(&policy, &targets, &roles).unwrap();
            let mut written = policy.as_written(&plan, &targets, &roles);
            mark_ports_without_a_server(&mut written, &policy, &cluster, ask);
            let entries = written[0].entries.iter().filter(|entry| entry.has_no_server);
            entries.map(|entry| entry.written.clone()).collect::<Vec<_>>().join(" ")
        };
        let all_answer = |on: &Target, lookup: &Lookup| Ok(answer(on, lookup));
        assert_eq!(without_server("ports = [5432, 6432, 6423, 53]", &all_answer), "6423 53");
        assert_eq!(without_server("ports = [5432, 6423]\nmust_hit = false", &all_answer), "");
        let one_is_down = |on: &Target, lookup: &Lookup| {
            if on.to_string() == "ssh:db2" { Err("down".to_owned()) } else { Ok(answer(on, lookup)) }
        };
        assert_eq!(without_server("ports = [5432, 6432]", &one_is_down), "");
    }

    #[test]
    fn a_named_port_of_udp_is_not_cut_as_tcp_without_a_warning() {
        let system = "system = { kind = 'postgres', failover = '5s', ports = { ring = 53 } }";
        let text =
            format!("{system}\nnode = [{{ name = 'pg1', transport = 'ssh:db2', address = '10.0.0.2' }}]");
        let cluster = Inventory::parse(&text, "i.toml").unwrap();
        let said =
            |keys| unused_ports(&policy(keys), Some(&cluster), &[], &|on, lookup| Ok(answer(on, lookup)));
        assert!(said("ports = ['ring']")[0].ends_with("only for UDP; add `protocol = \"udp\"`."));
        assert_eq!(said("ports = ['ring']\nprotocol = 'udp'"), [""; 0]);
    }

    #[test]
    fn a_machine_that_does_not_answer_is_named() {
        let ask = |on: &Target, lookup: &Lookup| {
            if on.to_string() == "ssh:db2" { Err("down".to_owned()) } else { Ok(answer(on, lookup)) }
        };
        let said = unused_ports(&policy("ports = [6432]"), Some(&cluster()), &[], &ask);
        assert!(said[0].contains("(netsplit could not ask ssh:db2)"), "{said:?}");
        let nobody_answers = |_: &Target, _: &Lookup| Err("down".to_owned());
        assert!(unused_ports(&policy("ports = [6432]"), Some(&cluster()), &[], &nobody_answers).is_empty());
    }
}
