//! etcd's members, beside PostgreSQL or on machines of their own.

use std::time::Duration;

use super::{Shape, daemon::Daemon, servers::Servers};
use crate::{Layout, layout::Machine};
use netsplit_spec::cluster::lab_setting::EtcdTimeouts;

const CLIENT_PORT: u16 = 2379;

const PEER_PORT: u16 = 2380;

/// Returns `ADDRESS:PORT` of each member.
pub(crate) fn addresses(shape: &Shape) -> Vec<String> {
    shape.etcd.iter().map(|host| format!("{}:{CLIENT_PORT}", shape.host(*host))).collect()
}

pub(crate) fn endpoint(host: Machine) -> String {
    format!("http://{}:{CLIENT_PORT}", host.address)
}

/// Returns the daemon for the member on this machine.
pub(crate) fn member(layout: &Layout, servers: &Servers, shape: &Shape, host: Machine) -> Daemon {
    let known_as = shape.host(host);
    let options = [
        ("--name", host.name.to_owned()),
        ("--data-dir", layout.on(host).home.join("etcd").display().to_string()),
        ("--listen-client-urls", format!("{},http://127.0.0.1:{CLIENT_PORT}", endpoint(host))),
        ("--advertise-client-urls", format!("http://{known_as}:{CLIENT_PORT}")),
        ("--listen-peer-urls", format!("http://{}:{PEER_PORT}", host.address)),
        ("--initial-advertise-peer-urls", format!("http://{known_as}:{PEER_PORT}")),
        ("--initial-cluster", initial_cluster(&shape.cluster_of(host))),
        ("--initial-cluster-token", layout.name().to_string()),
        ("--initial-cluster-state", "new".to_owned()),
        ("--heartbeat-interval", shape.etcd_timeouts.heartbeat_ms.to_string()),
        ("--election-timeout", shape.etcd_timeouts.election_ms.to_string()),
    ];
    let args = options.into_iter().flat_map(|(option, value)| [option.into(), value.into()]).collect();
    Daemon { name: "etcd", host, program: servers.etcd.clone(), args, needs_root: false }
}

/// Returns how much longer than usual a lab waits: for two elections, each after up to twice the timeout.
pub(crate) fn extra_patience(timeouts: EtcdTimeouts) -> Duration {
    4 * Duration::from_millis(timeouts.election_ms.saturating_sub(EtcdTimeouts::DEFAULT.election_ms).into())
}

fn initial_cluster(shape: &Shape) -> String {
    shape
        .etcd
        .iter()
        .map(|host| format!("{host}=http://{}:{PEER_PORT}", shape.host(*host)))
        .collect::<Vec<_>>()
        .join(",")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{EtcdMembers, Options};

    #[test]
    fn three_members_know_each_other() {
        let members = |etcd| initial_cluster(&Shape::of(&Options { etcd, ..Options::default() }));
        assert_eq!(members(EtcdMembers::One), "dcs=http://10.88.0.20:2380");
        assert_eq!(
            members(EtcdMembers::Three),
            "pg1=http://10.88.0.11:2380,pg2=http://10.88.0.12:2380,pg3=http://10.88.0.13:2380"
        );
    }
}
