//! Clusters, policies and plans for tests.

use std::net::Ipv4Addr;

use crate::{
    cluster::{EtcdEndpoints, HaproxyEndpoints, Inventory, Node, PatroniSetup, Target, Timings},
    policy::{Plan, Policy, ResolveError, Roles, Targets, parse, resolve},
};
use netsplit_fakes::drawn;

pub(crate) const DCS: &str = "10.88.0.20";

/// A standby cluster of `pg1` and so on. Its DCS, its load balancer and the server that it replays are on hosts of their own.
pub(crate) fn cluster(nodes: u8) -> Inventory {
    let node = |number: u8| {
        let name = format!("pg{number}");
        let target = Target::Netns(format!("lab-{name}"));
        Node::new(&name, target, Ipv4Addr::new(10, 88, 0, 10 + number).into())
    };
    Inventory {
        etcd: EtcdEndpoints::at(vec![format!("http://{DCS}:2379")]),
        haproxy: Some(HaproxyEndpoints::at((Ipv4Addr::new(10, 88, 0, 30), 5000).into())),
        patroni: PatroniSetup {
            standby_cluster: Some(vec![Ipv4Addr::new(10, 99, 0, 1).into()]),
            ..PatroniSetup::default()
        },
        ..Inventory::new("demo", Timings::DEFAULT, (1..=nodes).map(node).collect())
    }
}

/// Reads a valid policy.
pub(crate) fn policy(text: &str) -> Policy {
    parse("test.toml", text).unwrap_or_else(|rejected| panic!("{}", drawn(&rejected)))
}

/// Resolves a policy while `pg1` leads.
pub(crate) fn plan_of(policy: &Policy, cluster: Option<&Inventory>) -> Result<Plan, ResolveError> {
    let roles = Roles::led_by(Some("pg1"));
    resolve(policy, &Targets { cluster, local: Target::Local }, &roles)
}
