//! The paths of a record that has only the links of its cuts. It has no ports, so these are the defaults.

use super::words::has_tcp_port;
use crate::events::{CutLink, NeededPath, PathUse};
use netsplit_spec::{
    cluster::{Host, HostRuns},
    system::SystemKind,
};

pub(super) fn of_links(links: &[CutLink], hosts: &[Host], kind: SystemKind) -> Vec<NeededPath> {
    let mut paths = Vec::new();
    let has_etcd = |host: &Host| host.runs == HostRuns::Etcd || host.with_etcd;
    for (from, to) in hosts.iter().flat_map(|from| hosts.iter().map(move |to| (from, to))) {
        let mut uses = match (kind, from.runs, to.runs) {
            (SystemKind::Patroni, HostRuns::Node, HostRuns::Node) => {
                vec![(PathUse::Replication, 5432), (PathUse::RestApi, 8008)]
            }
            (SystemKind::Patroni, HostRuns::Haproxy, HostRuns::Node) => {
                vec![(PathUse::ProxyWrites, 5432), (PathUse::ProxyChecks, 8008)]
            }
            (SystemKind::Postgres, HostRuns::Node, HostRuns::Node) => {
                vec![(PathUse::Replication, 5432), (PathUse::Peer, 5432)]
            }
            _ => Vec::new(),
        };
        if from.runs == HostRuns::Node && has_etcd(to) {
            uses.push((PathUse::Store, 2379));
        }
        if has_etcd(from) && has_etcd(to) {
            uses.push((PathUse::StorePeer, 2380));
        }
        for (used_for, port) in uses {
            let closing = links.iter().filter(|link| link.action.stops() && !link.partly).find(|link| {
                link.from == from.name && link.to == to.name && has_tcp_port(link, port)
                    || link.from == to.name && link.to == from.name && link.traffic.is_none()
            });
            let closed_by = closing.map(|link| link.action);
            paths.push(NeededPath { closed_by, ..NeededPath::new(&from.name, &to.name, port, used_for) });
        }
    }
    paths
}
