//! Tests which ports and peers of a policy count as unused.

use std::net::IpAddr;

use probe_ebpf::traffic::TrafficKey;

use super::{CutUsage, EntryUse, RuleTraffic, SentProbe, mark_other_roles};
use crate::events::{NeededPath, PathUse};
use netsplit_base::clock::BootInstant;
use netsplit_spec::{
    cluster::{EtcdEndpoints, Inventory, Node, Target, Timings},
    policy::{Plan, Roles, Targets, WrittenRule, parse, resolve},
    proof::{EdgeProbe, ProbeMet, planned_edges},
};

const CLIENT: u16 = 40_000;
const OBSERVER: u16 = 62_000;
const ETCD: u8 = 20;

/// A policy on three nodes, of which pg1 leads, and what its rules have hit.
struct Cut {
    cluster: Inventory,
    plan: Plan,
    written: Vec<WrittenRule>,
    traffic: Vec<RuleTraffic>,
}

impl Cut {
    fn of(policy: &str) -> Self {
        let node =
            |last: u8| Node::new(&format!("pg{last}"), Target::Netns(format!("pg{last}")), address(last));
        let cluster = Inventory {
            etcd: EtcdEndpoints::at(vec!["http://10.0.0.20:2379".to_owned()]),
            ..Inventory::new("main", Timings::DEFAULT, (1..=3).map(node).collect())
        };
        let (policy, roles) = (parse("p.toml", policy).unwrap(), Roles::led_by(Some("pg1")));
        let targets = Targets { cluster: Some(&cluster), local: Target::Local };
        let plan = resolve(&policy, &targets, &roles).unwrap();
        let written = policy.as_written(&plan, &targets, &roles);
        Self { cluster, plan, written, traffic: Vec::new() }
    }

    fn rule(keys: &str) -> Self {
        Self::of(&format!("[[rule]]\naction = 'drop'\n{keys}"))
    }

    /// Adds hits of a rule on a node, from the peer with this last byte of its address. `ports` are the node's and the peer's.
    fn hit(mut self, node: &str, rule: usize, peer: u8, ports: (u16, u16), packets: u64) -> Self {
        let on_node = self.plan.nodes.iter().find(|planned| planned.node == node).unwrap();
        let planned = on_node.rules.iter().find(|planned| planned.origin == rule).unwrap();
        let mut key =
            TrafficKey::new(0, std::net::Ipv4Addr::new(10, 0, 0, peer).to_ipv6_mapped().octets(), 6);
        key.add_ports(ports.0, ports.1, planned.named_ports());
        let is_it = |table: &RuleTraffic| table.node == node && table.rule == rule;
        if !self.traffic.iter().any(is_it) {
            self.traffic.push(RuleTraffic { node: node.to_owned(), rule, ..RuleTraffic::default() });
        }
        self.traffic.iter_mut().find(|table| is_it(table)).unwrap().add(&[(key, packets)], true);
        self
    }

    /// Sets apart one probe on each edge.
    fn probed(mut self) -> Self {
        let edges = planned_edges(&self.plan, Some(&self.cluster), &[]);
        let mut probes = Vec::new();
        for edge in &edges {
            let Ok(planned) = &edge.probe else { continue };
            probes.push(EdgeProbe {
                cut: String::new(),
                node: edge.node.clone(),
                rule: edge.rule,
                peer: edge.peer.clone(),
                to: planned.to,
                began: BootInstant::default(),
                met: ProbeMet::Silence,
                hits: 1,
                probes: 1,
                own_hits: planned.own_hits,
            });
        }
        self.traffic.iter_mut().for_each(|table| table.set_apart(&SentProbe::all(&probes, &edges)));
        self
    }

    fn usage(&self) -> CutUsage<'_> {
        CutUsage { rules: &self.written, traffic: &self.traffic }
    }

    fn unused(&self) -> Vec<String> {
        let uses = self.written.iter().flat_map(|rule| self.usage().of_entries(rule));
        let named = uses.filter_map(|(entry, entry_use)| match entry_use {
            EntryUse::Fine => None,
            EntryUse::Unused { hit_monitoring: false } => Some(entry.written.clone()),
            EntryUse::Unused { hit_monitoring: true } => Some(format!("{} monitored", entry.written)),
            EntryUse::Uncounted => Some(format!("{} unknown", entry.written)),
        });
        named.collect()
    }
}

fn address(last: u8) -> IpAddr {
    [10, 0, 0, last].into()
}

#[test]
fn a_port_that_only_probes_and_observers_hit_is_unused() {
    let cut = Cut::rule("node = 'pg1'\nports = [5432, 6423, 'patroni', '7000-7010', '7020-7030']")
        .hit("pg1", 0, 2, (5432, CLIENT), 90)
        .hit("pg1", 0, 3, (5432, CLIENT), 1)
        .hit("pg1", 0, 2, (6423, CLIENT), 1)
        .hit("pg1", 0, 3, (6423, CLIENT), 1)
        .hit("pg1", 0, 9, (8008, OBSERVER), 40)
        .hit("pg1", 0, 9, (7005, CLIENT), 1)
        .probed();
    assert_eq!(cut.unused(), ["6423", "patroni monitored", "7020-7030"]);
    let real: Vec<_> = cut.traffic[0].peers.iter().map(|hits| (hits.port.unwrap(), hits.real())).collect();
    assert_eq!(real, [(5432, 89), (7005, 1), (8008, 0), (6423, 0), (5432, 0), (6423, 0)]);
}

#[test]
fn a_probe_from_an_unexpected_address_is_no_real_traffic() {
    let cut = Cut::rule("node = 'pg1'\nports = [5432, 6423]").hit("pg1", 0, 2, (5432, CLIENT), 90);
    let cut = cut.hit("pg1", 0, 102, (6423, CLIENT), 1).hit("pg1", 0, 103, (6423, CLIENT), 1);
    assert_eq!(cut.probed().unused(), ["6423"]);
}

#[test]
fn a_delayed_probe_is_no_real_traffic_for_a_later_rule() {
    let policy = "[[rule]]\nnode = '*'\ndirection = 'both'\nports = [5432, 6423]\naction = 'delay'\ndelay = '10ms'\n\
        [[rule]]\nnode = '*'\ndirection = 'out'\npeer_ports = [5432, 6423]\naction = 'delay'\ndelay = '10ms'";
    let cut = Cut::of(policy).hit("pg1", 0, 2, (5432, CLIENT), 900).hit("pg1", 0, 2, (6423, CLIENT), 2);
    let cut = cut.hit("pg2", 1, 1, (CLIENT, 5432), 900).hit("pg2", 1, 1, (CLIENT, 6423), 1);
    assert_eq!(cut.probed().unused(), ["6423", "6423"]);
}

#[test]
fn a_peer_is_one_entry_whatever_it_means_and_no_pair_needs_traffic() {
    let keys = "node = '@leader'\ndirection = 'out'\npeers = ['@dcs', '@replica', '10.0.9.0/24']\npeer_ports = [2379, 8008]";
    let cut = Cut::rule(keys).hit("pg1", 0, ETCD, (CLIENT, 2379), 9);
    assert_eq!(cut.unused(), ["8008", "@replica", "10.0.9.0/24"]);
    assert_eq!(cut.hit("pg1", 0, 3, (CLIENT, 8008), 9).unused(), ["10.0.9.0/24"]);
}

#[test]
fn a_port_needs_traffic_on_only_one_node() {
    let cut = Cut::rule("node = '*'\nports = [5432, 8008]").hit("pg1", 0, 2, (5432, CLIENT), 9);
    assert!(cut.hit("pg3", 0, 9, (8008, CLIENT), 9).unused().is_empty());
}

#[test]
fn a_port_of_another_role_needs_no_traffic() {
    let paths = [
        NeededPath::new("pg1", "pg2", 5432, PathUse::Replication),
        NeededPath::new("pg2", "pg1", 5432, PathUse::Replication),
    ];
    for (keys, node, ports, unused) in [
        ("node = 'pg2'\nports = [5432, 8008]", "pg2", (8008, CLIENT), None),
        ("node = 'pg1'\nports = [5432, 8008]", "pg1", (8008, CLIENT), Some("5432")),
        ("node = 'pg1'\npeer_ports = [5432, 2379]", "pg1", (CLIENT, 2379), None),
        ("node = 'pg2'\npeer_ports = [5432, 2379]", "pg2", (CLIENT, 2379), Some("5432")),
    ] {
        let mut cut = Cut::rule(keys).hit(node, 0, 9, ports, 9);
        mark_other_roles(&mut cut.written[0], &paths, Some("pg1"));
        assert_eq!(cut.unused(), Vec::from_iter(unused), "{keys}");
    }
}

#[test]
fn a_port_that_is_cut_at_both_ends_needs_traffic_at_one() {
    let both = |ports: &str, second_node: &str| {
        Cut::of(&format!(
            "[[rule]]\nnode = 'pg1'\nports = {ports}\naction = 'drop'\n\
             [[rule]]\nnode = '{second_node}'\npeer_ports = {ports}\naction = 'drop'"
        ))
        .hit(second_node, 1, ETCD, (CLIENT, 2379), 9)
    };
    let cut = both("['store']", "pg1");
    assert_eq!(cut.usage().of_idle_rule(&cut.written[0]), Some(Vec::new()));
    let cut = both("['store']", "pg2");
    assert_eq!(cut.usage().of_idle_rule(&cut.written[0]), None);
    let cut = both("['postgres', 'pgbouncer', 'store', 6423]", "pg1").hit("pg1", 0, 2, (5432, CLIENT), 9);
    assert_eq!(cut.unused(), ["6423", "6423"]);
}

#[test]
fn only_a_rule_with_the_same_peers_and_protocol_is_the_other_end() {
    let idle = |first: &str, second: &str| {
        let rule = "[[rule]]\nnode = 'pg1'\naction = 'drop'";
        let cut = Cut::of(&format!("{rule}\n{first}\n{rule}\n{second}")).hit("pg1", 0, 2, (5432, CLIENT), 9);
        let uses = cut.usage().of_idle_rule(&cut.written[1])?;
        Some(uses.iter().map(|(entry, _)| entry.written.clone()).collect::<Vec<_>>().join(" "))
    };
    for (first, second, unused) in [
        ("ports = [5432]", "peer_ports = [5432]", Some("")),
        ("ports = [5432]", "ports = [5432]\ndirection = 'out'", Some("")),
        ("ports = [5432]", "peer_ports = [5432, 6423]", Some("6423")),
        ("ports = ['postgres']", "peer_ports = [5432]", Some("")),
        ("ports = [5432]", "peer_ports = [5423]", None),
        ("ports = [5432]", "peer_ports = [5432]\npeers = ['10.0.0.99']", None),
        ("ports = [5432]", "peer_ports = [5432]\nprotocol = 'udp'", None),
        ("peers = ['pg2']", "peers = ['pg2']\ndirection = 'out'", Some("")),
        ("peers = ['pg2']", "peers = ['10.0.0.99']\ndirection = 'out'", None),
    ] {
        assert_eq!(idle(first, second).as_deref(), unused, "{second}");
    }
}

#[test]
fn one_of_several_own_addresses_is_unknown_unless_the_node_has_it() {
    let cut = Cut::rule("node = 'pg1'\naddresses = ['10.0.0.1', '10.0.0.2', '127.0.0.0/8', '::1']").hit(
        "pg1",
        0,
        2,
        (5432, CLIENT),
        9,
    );
    assert_eq!(cut.unused(), ["10.0.0.2 unknown"]);
}

#[test]
fn of_a_topology_only_ports_and_outside_addresses_need_traffic() {
    let policy = "[[topology]]\nkind = 'isolate'\nnode = 'pg1'\nfrom = ['pg2', 'pg3', '@dcs', '10.0.0.77']\n\
        ports = [5432, 2379, 8009]\naction = 'drop'";
    let cut = Cut::of(policy).hit("pg1", 0, 2, (5432, CLIENT), 9);
    assert_eq!(cut.written[0].name, "topology 1");
    assert_eq!(cut.unused(), ["2379", "8009", "10.0.0.77"]);
}

#[test]
fn each_line_of_iptables_counts() {
    let lines = "iptables = ['-A INPUT -p tcp --dport 5432 -j DROP', '-A INPUT -p tcp --dport 6423 -j DROP']";
    let cut = Cut::of(&format!("[[rule]]\nnode = 'pg1'\n{lines}")).hit("pg1", 0, 2, (5432, CLIENT), 9);
    assert_eq!(cut.unused(), ["6423"]);
}

#[test]
fn a_list_that_only_spares_ports_names_none() {
    let cut = Cut::rule("node = 'pg1'\nports = ['1-21', '23-65535']\npeer_ports = ['1024-65535']");
    assert!(cut.written[0].entries.is_empty());
    let cut = Cut::rule("node = 'pg1'\nports = [6423, '30000-65535']").hit("pg1", 0, 2, (CLIENT, 2379), 9);
    assert_eq!(cut.unused(), ["6423"]);
}

#[test]
fn a_full_or_missing_table_leaves_a_port_unknown() {
    let keys = "node = 'pg1'\nports = [5432, 6423]\npeers = ['pg2']";
    assert_eq!(Cut::rule(keys).unused(), ["5432 unknown", "6423 unknown"]);
    let mut cut = Cut::rule(keys).hit("pg1", 0, 2, (5432, CLIENT), 9);
    cut.traffic[0].unlisted = 1;
    assert_eq!(cut.unused(), ["6423 unknown"]);
}
