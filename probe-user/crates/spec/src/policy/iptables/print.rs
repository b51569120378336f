//! Writes the rules that lines of iptables make as TOML.

use std::fmt::Display;

use crate::policy::{
    Exception, Flows, Peer, Policy, Port, Rule,
    narrow::{Narrowing, Process},
};

/// Keys with their values as TOML.
type Fields = Vec<(&'static str, String)>;

impl Policy {
    /// Returns a policy that was made from lines of iptables as a file that means the same. Terms that no line has are left out.
    pub fn lines_as_toml(&self) -> String {
        let rules = self.rules.iter().flat_map(|rule| {
            let fields = of_rule(rule).into_iter().map(|(key, value)| format!("{key} = {value}\n"));
            std::iter::once("\n[[rule]]\n".to_owned()).chain(fields)
        });
        format!("description = {}\n{}", quoted(&self.description), rules.collect::<String>())
    }
}

fn of_rule(Rule { node, terms, .. }: &Rule) -> Fields {
    let mut fields = vec![("node", quoted(node))];
    fields.extend(of_packets(&Exception {
        direction: Some(terms.direction),
        protocol: Some(terms.protocol),
        ports: terms.ports.clone(),
        peer_ports: terms.peer_ports.clone(),
        peers: terms.peers.clone(),
        addresses: terms.addresses.clone(),
        interfaces: terms.interfaces.clone(),
        flows: Some(terms.flows).filter(|flows| *flows != Flows::All),
        narrowing: terms.narrowing.clone(),
        except: terms.except.clone(),
    }));
    fields.push(("action", quoted(terms.action)));
    fields.extend(terms.reject_with.map(|kind| ("reject_with", quoted(kind))));
    let flags = [("loopback", terms.loopback), ("close_sockets", terms.close_sockets)];
    fields.extend(flags.into_iter().filter(|(_, set)| *set).map(|(key, _)| (key, "true".to_owned())));
    fields
}

fn of_packets(packets: &Exception) -> Fields {
    let Exception {
        direction,
        protocol,
        ports,
        peer_ports,
        peers,
        addresses,
        interfaces,
        flows,
        narrowing,
        except,
    } = packets;
    let mut fields = with_values([
        ("direction", direction.map(quoted)),
        ("protocol", protocol.map(quoted)),
        ("ports", list(ports.iter().map(port_value))),
        ("peer_ports", list(peer_ports.iter().map(port_value))),
        ("peers", list(peers.iter().map(quoted))),
        ("addresses", list(addresses.iter().copied().map(Peer::Prefix).map(quoted))),
        ("interfaces", list(interfaces.iter().map(quoted))),
        ("flows", flows.map(quoted)),
    ]);
    fields.extend(of_narrowing(narrowing));
    if let Some(exceptions) = list(except.0.iter().map(exception_table)) {
        fields.push(("except", exceptions));
    }
    fields
}

fn of_narrowing(narrowing: &Narrowing) -> Fields {
    let tcp_flags = narrowing.tcp_flags.map_or_default(Vec::<String>::from);
    let mut fields = with_values([
        ("tcp_flags", list(tcp_flags.iter().map(quoted))),
        ("process", narrowing.process.as_ref().map(process_table)),
        ("longer_than", narrowing.longer_than.map(|length| length.0.to_string())),
        ("shorter_than", narrowing.shorter_than.map(|length| length.0.to_string())),
        ("nth", narrowing.nth.map(|nth| format!("{{ every = {}, packet = {} }}", nth.every, nth.packet))),
        ("probability", narrowing.probability.map(|chance| chance.share().to_string())),
    ]);
    if narrowing.spares_forwarded() {
        fields.push(("forwarded", "false".to_owned()));
    }
    fields
}

/// Returns the keys that have a value.
fn with_values(fields: impl IntoIterator<Item = (&'static str, Option<String>)>) -> Fields {
    fields.into_iter().filter_map(|(key, value)| Some((key, value?))).collect()
}

/// Returns a single port as a number, and a range or a name as a string.
fn port_value(port: &Port) -> String {
    match port {
        Port::Range(range) if range.first == range.last => range.to_string(),
        other => quoted(other),
    }
}

fn process_table(process: &Process) -> String {
    let others = if process.others { ", others = true" } else { "" };
    format!("{{ {} = {}{others} }}", process.by.key(), quoted(&process.name))
}

fn exception_table(exception: &Exception) -> String {
    let fields: Vec<_> =
        of_packets(exception).iter().map(|(key, value)| format!("{key} = {value}")).collect();
    format!("{{ {} }}", fields.join(", "))
}

fn list(entries: impl Iterator<Item = String>) -> Option<String> {
    let entries: Vec<_> = entries.collect();
    (!entries.is_empty()).then(|| format!("[{}]", entries.join(", ")))
}

fn quoted(value: impl Display) -> String {
    toml::Value::from(value.to_string()).to_string()
}
