//! A cluster and its plans, for tests.

use std::net::Ipv4Addr;

use netsplit_spec::{
    cluster::{EtcdEndpoints, HaproxyEndpoints, Inventory, Node, Target, Timings},
    policy::{Plan, Policy, ResolveError, Roles, Targets, parse, resolve},
};

/// Returns a cluster of `pg1` and so on, with etcd and the load balancer on hosts of their own.
pub(super) fn cluster(nodes: u8) -> Inventory {
    let node = |number: u8| {
        let target = Target::Netns(format!("lab-pg{number}"));
        Node::new(&format!("pg{number}"), target, Ipv4Addr::new(10, 88, 0, 10 + number).into())
    };
    Inventory {
        etcd: EtcdEndpoints::at(vec!["http://10.88.0.20:2379".to_owned()]),
        haproxy: Some(HaproxyEndpoints::at((Ipv4Addr::new(10, 88, 0, 30), 5000).into())),
        ..Inventory::new("demo", Timings::DEFAULT, (1..=nodes).map(node).collect())
    }
}

pub(super) fn policy(text: &str) -> Policy {
    parse("test.toml", text).expect("a good policy")
}

/// Resolves a policy while `pg1` leads.
pub(super) fn plan_of(policy: &Policy, cluster: Option<&Inventory>) -> Result<Plan, ResolveError> {
    resolve(policy, &Targets { cluster, local: Target::Local }, &Roles::led_by(Some("pg1")))
}
