//! Writes the rules that lines of iptables make as TOML.

use std::fmt::Display;

use crate::policy::{Exception, Flows, Peer, Policy, Port, Rule};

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

fn of_rule(Rule { node, terms }: &Rule) -> Fields {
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
    let port = |port: &Port| match port {
        Port::Range(range) if range.first == range.last => range.to_string(),
        other => quoted(other),
    };
    let table = |one: &Exception| {
        let fields: Vec<_> = of_packets(one).iter().map(|(key, value)| format!("{key} = {value}")).collect();
        format!("{{ {} }}", fields.join(", "))
    };
    let fields = [
        ("direction", direction.map(quoted)),
        ("protocol", protocol.map(quoted)),
        ("ports", list(ports.iter().map(port))),
        ("peer_ports", list(peer_ports.iter().map(port))),
        ("peers", list(peers.iter().map(quoted))),
        ("addresses", list(addresses.iter().map(|own| quoted(Peer::Prefix(*own))))),
        ("interfaces", list(interfaces.iter().map(quoted))),
        ("flows", flows.map(quoted)),
        (
            "tcp_flags",
            narrowing.tcp_flags.and_then(|flags| list(Vec::<String>::from(flags).iter().map(quoted))),
        ),
        (
            "process",
            narrowing.process.as_ref().map(|it| {
                format!(
                    "{{ {} = {}{} }}",
                    it.by.key(),
                    quoted(&it.name),
                    if it.others { ", others = true" } else { "" }
                )
            }),
        ),
        ("longer_than", narrowing.longer_than.map(|length| length.0.to_string())),
        ("shorter_than", narrowing.shorter_than.map(|length| length.0.to_string())),
        ("nth", narrowing.nth.map(|nth| format!("{{ every = {}, packet = {} }}", nth.every, nth.packet))),
        ("probability", narrowing.probability.map(|chance| chance.share().to_string())),
        ("forwarded", narrowing.spares_forwarded().then(|| "false".to_owned())),
        ("except", list(except.0.iter().map(table))),
    ];
    fields.into_iter().filter_map(|(key, value)| Some((key, value?))).collect()
}

fn list(entries: impl Iterator<Item = String>) -> Option<String> {
    let entries: Vec<_> = entries.collect();
    (!entries.is_empty()).then(|| format!("[{}]", entries.join(", ")))
}

fn quoted(value: impl Display) -> String {
    toml::Value::from(value.to_string()).to_string()
}
