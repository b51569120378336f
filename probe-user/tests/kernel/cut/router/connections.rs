//! Compares the faults of whole connections with a router's connection tracking, and with its choice among several paths.

use std::{net::SocketAddr, thread, time::Duration};

use netsplit_spec::cluster::Target;

use super::{
    fault::Side,
    network::{Family, Network},
};
use crate::{
    cut::traffic::{Met, OpenConnection, Server, new_connection},
    harness::{at_once, netsplit, run, words},
};

const IDLE: Duration = Duration::from_secs(5);

/// The router, and the rules that must do the same.
const ENFORCERS: [Option<(Side, &str)>; 4] = [
    None,
    Some((Side::Server, "--ports 5432")),
    Some((Side::Server, "--direction both")),
    Some((Side::Client, "--peer-ports 5432 --direction out")),
];

/// Each action for netsplit and for nft, and what an open connection meets.
const ACTIONS: [(&str, &str, Met); 2] =
    [("drop", "drop", Met::Silence), ("reset", "reject with tcp reset", Met::Reset)];

struct Trial {
    _server: Server,
    network: Network,
    client: Target,
    rule: Option<(Side, &'static str)>,
    action: &'static str,
    verdict: &'static str,
    fault: Met,
}

impl Trial {
    fn each(test: impl Fn(&Self) + Sync) {
        let all = ENFORCERS.into_iter().flat_map(|rule| ACTIONS.map(|action| (rule, action)));
        at_once(all, |(rule, (action, verdict, fault))| {
            let network = Network::new();
            let [client, server] =
                [Side::Client, Side::Server].map(|side| Target::Netns(network.host(side).to_owned()));
            test(&Self {
                _server: Server::start(&server, 5432),
                network,
                client,
                rule,
                action,
                verdict,
                fault,
            });
        });
    }

    /// Runs a script on the router, if that is the enforcer.
    fn by_router(&self, script: &str) {
        if self.rule.is_none() {
            run("ip", &["netns", "exec", &self.network.router, "sh", "-ec", script]);
        }
    }

    fn filter(&self, packets: &str) {
        let chain = "add table inet t; add chain inet t f { type filter hook forward priority 0; }";
        self.by_router(&format!(
            "nft '{chain}; add rule inet t f meta l4proto tcp {packets} {}'",
            self.verdict
        ));
    }

    fn be_stateful(&self) {
        self.filter("ct state invalid");
        self.by_router("sysctl -q net.netfilter.nf_conntrack_tcp_loose=0");
    }

    fn by_netsplit(&self, condition: &str) {
        let Some((side, options)) = self.rule else { return };
        let host = self.network.host(side);
        netsplit(&words(&format!(
            "apply --on netns:{host} {options} --action {} --with {condition}",
            self.action
        )))
        .id();
    }

    /// Opens a connection of IPv4, and one of IPv6.
    fn open(&self) -> [OpenConnection; 2] {
        Family::ALL.map(|family| OpenConnection::open(&self.client, server(family)))
    }

    #[track_caller]
    fn assert_meet(&self, connections: &mut [OpenConnection; 2], expected: Met) {
        assert_eq!(
            at_once(connections, OpenConnection::send),
            [expected; 2],
            "{:?}, {}",
            self.rule,
            self.action
        );
    }
}

fn server(family: Family) -> SocketAddr {
    (family.address_of(Side::Server), 5432).into()
}

#[test]
fn only_open_is_a_firewall_that_has_lost_its_state() {
    Trial::each(|trial| {
        trial.be_stateful();
        let mut old = trial.open();
        trial.by_router("conntrack -F");
        trial.by_netsplit("only_open=true");
        let mut new = trial.open();
        trial.assert_meet(&mut old, trial.fault);
        trial.assert_meet(&mut new, Met::Answer);
    });
}

#[test]
fn idle_is_the_timeout_of_a_firewall_and_keepalives_outlast_it() {
    Trial::each(|trial| {
        trial.be_stateful();
        trial.by_router(&format!(
            "sysctl -q net.netfilter.nf_conntrack_tcp_timeout_established={}",
            IDLE.as_secs()
        ));
        let (mut old, mut old_kept) = (trial.open(), trial.open().map(OpenConnection::with_keepalives));
        trial.by_netsplit(&format!("idle={}s", IDLE.as_secs()));
        let (mut new, mut new_kept) = (trial.open(), trial.open().map(OpenConnection::with_keepalives));
        thread::sleep(IDLE + Duration::from_secs(2));
        // Under a drop, their retransmissions must not bring them back.
        trial.assert_meet(&mut old, trial.fault);
        trial.assert_meet(&mut new, trial.fault);
        trial.assert_meet(&mut old_kept, Met::Answer);
        trial.assert_meet(&mut new_kept, Met::Answer);
        trial.assert_meet(&mut trial.open(), Met::Answer);
    });
}

#[test]
fn share_is_one_dead_path_of_four() {
    Trial::each(|trial| {
        for family in ["ip", "ip6"] {
            trial.filter(&format!("tcp dport 5432 jhash {family} saddr . tcp sport mod 4 == 0"));
        }
        trial.by_netsplit("share=25%");
        for family in Family::ALL {
            let rounds =
                (0..4).flat_map(|_| at_once(0..40, |_| new_connection(&trial.client, server(family))));
            let failed: Vec<_> = rounds.filter(|met| *met != Met::Answer).collect();
            let expected = if trial.fault == Met::Reset { Met::Refused } else { Met::Silence };
            // These are five standard deviations around 40.
            let is_quarter = (13..=67).contains(&failed.len());
            assert!(
                is_quarter && failed.iter().all(|met| *met == expected),
                "{:?}, {family:?}: {failed:?}",
                trial.rule
            );
        }
    });
}
