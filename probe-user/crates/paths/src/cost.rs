//! Says what a closed path will cost, with the cluster's settings and its other closed paths.

use std::collections::BTreeSet;

use crate::{
    finding::Finding,
    need::{Need, Purpose},
    settings::Settings,
    store_peers::StorePeers,
};
use netsplit_spec::{cluster::Store, document::in_a_row};

pub(crate) struct Costs<'c> {
    pub(crate) settings: &'c Settings,
    /// All needs, with their findings.
    pub(crate) needs: &'c [Need],
}

impl Costs<'_> {
    /// `closed` has the closed needs of one path, the most important first. A node with a proxy loses both its clients and its own connection.
    pub(crate) fn sentence(&self, closed: &[&Need]) -> Option<String> {
        let first = closed.first()?;
        let sentence = self.of_need(first);
        let of_node =
            closed.iter().find(|need| need.purpose.is_replication() || need.purpose == Purpose::LeaderRace);
        match of_node.map(|need| self.of_need(need)) {
            Some(second) if first.purpose.is_of_writers() && second != sentence => {
                let (initial, rest) = second.split_at(1);
                Some(format!("{}; {}{rest}", sentence.trim_end_matches('.'), initial.to_lowercase()))
            }
            _ => Some(sentence),
        }
    }

    fn of_need(&self, need: &Need) -> String {
        let Need { from, to, port, .. } = need;
        let under = self.under(to);
        match need.purpose {
            Purpose::LeaderRace | Purpose::ProxyChecksPrimary
                if self.with(Purpose::LeaderRace).any(|race| race.to == *to && race.is_server_down()) =>
            {
                format!("While its Patroni is down, {to} cannot lead.")
            }
            Purpose::ListedNode if !self.settings.can_lead(to) => {
                format!("Clients on {from} can wait or fail when they try {to} before the primary.")
            }
            Purpose::ListedBeforePrimary => {
                format!("Clients on {from} give up at {to}, and do not try the primary.")
            }
            Purpose::StoreLearner => {
                format!("A learner of {} can fall behind. It has no vote, so the quorum stays.", self.store())
            }
            Purpose::Pooler => format!("The clients of pgbouncer on {from} get no new connection to {to}."),
            Purpose::Restart => {
                format!("PostgreSQL on {to} does not start again, as it must after a switchover.")
            }
            Purpose::OwnTimeline => format!(
                "Patroni on {from} cannot read the timeline of its running PostgreSQL, and so does not rewind it."
            ),
            Purpose::Entry => format!("Clients on {from} cannot open a new connection to {to}."),
            Purpose::ProxyWrites | Purpose::ProxyChecksPrimary => {
                format!("{under}, clients cannot connect through {from}.")
            }
            Purpose::ListedNode | Purpose::FollowedPrimary => {
                format!("{under}, clients on {from} cannot connect.")
            }
            Purpose::VirtualAddress(address) => {
                format!("If {address} moves to {to}, clients on {from} cannot connect.")
            }
            Purpose::ProxyOthers => format!("The clients that {from} sends to {to} cannot connect."),
            Purpose::ProxyChecksOthers => {
                format!("The health check fails, so {from} sends no clients to {to}.")
            }
            Purpose::Reads => format!("Clients on {from} cannot open a new connection to read from {to}."),
            Purpose::StorePeer => self.of_store_peer(from, to),
            Purpose::StoreLeader => {
                format!("While {to} leads {}, {from} is no part of its quorum.", self.store())
            }
            Purpose::StoreClient => self.of_store_client(from, to),
            Purpose::OwnPostgres => {
                format!("Once it has to reconnect, Patroni on {from} cannot query its own PostgreSQL.")
            }
            Purpose::Replication => self.of_replication(from, to),
            Purpose::Cascade if self.settings.is_primary(from) => self.of_replication(from, to),
            Purpose::Cascade => {
                format!("Once it has to reconnect, {from} gets no WAL: its tag `replicatefrom` names {to}.")
            }
            Purpose::CascadeFallback => {
                let source = self.settings.upstream.get(from).map_or("its source", String::as_str);
                format!("If {source} fails, and {to} is the primary then, {from} gets no WAL.")
            }
            Purpose::StandbySource => {
                format!("As the standby leader, {from} cannot open a stream from {to}.")
            }
            Purpose::LeaderRace if self.is_closed(from, to, Purpose::Failsafe) => {
                format!(
                    "{}; as the primary, {from} is demoted when {} fails, despite failsafe_mode.",
                    self.of_race(from, to),
                    self.store()
                )
            }
            Purpose::LeaderRace => format!("{}.", self.of_race(from, to)),
            Purpose::Failsafe => format!(
                "As the primary, {from} is demoted when {} fails, despite failsafe_mode.",
                self.store()
            ),
            Purpose::Rewind => format!(
                "If {to} takes over while {from} has more WAL, {from} cannot be rewound, and does not rejoin."
            ),
            Purpose::LogicalSlots => {
                format!("{under}, {from} cannot copy its logical slots, so a takeover by {from} loses them.")
            }
            Purpose::SystemPort(name) => format!(
                "When {from} next needs the port `{name}` of {to}, as after a failover, it cannot connect."
            ),
            Purpose::SystemLink(_) => of_link(need),
            Purpose::SystemClient(name) => {
                format!("Clients on {from} cannot turn to {to} on the port `{name}` ({port}).")
            }
        }
    }

    fn under(&self, primary: &str) -> String {
        if self.settings.is_primary(primary) {
            format!("While {primary} is the primary")
        } else {
            format!("If {primary} becomes the primary")
        }
    }

    fn store(&self) -> String {
        match self.settings.setup.store {
            Some(Store::Etcd) => Store::Etcd3.to_string(),
            Some(store) => store.to_string(),
            None => "the DCS".to_owned(),
        }
    }

    fn with(&self, purpose: Purpose) -> impl Iterator<Item = &Need> {
        self.needs.iter().filter(move |need| need.purpose == purpose)
    }

    fn is_closed(&self, from: &str, to: &str, purpose: Purpose) -> bool {
        self.with(purpose).any(|need| need.from == from && need.to == to && need.is_closed())
    }

    fn of_replication(&self, standby: &str, source: &str) -> String {
        let settings = self.settings;
        let condition = match settings.primary.as_deref() {
            Some(primary) if primary == source => "Once it has to reconnect".to_owned(),
            Some(primary) if primary != standby => format!("If {primary} fails and {source} takes over"),
            _ => self.under(source),
        };
        let able = settings.synchronous_under(source);
        let streams = |other: &&str| {
            let purposes = [Purpose::Replication, Purpose::Cascade, Purpose::CascadeFallback];
            !settings.is_primary(other)
                && purposes.iter().all(|purpose| !self.is_closed(other, source, *purpose))
        };
        let is_last = settings.sources.is_empty() && able.contains(&standby) && !able.iter().any(streams);
        let behind =
            settings.upstream.iter().filter(|(node, upstream)| *upstream == standby && *node != source);
        let behind: Vec<_> = behind.map(|(node, _)| node).collect();
        let effect = if is_last && settings.setup.synchronous_strict == Some(true) {
            format!(", so {source} cannot commit: synchronous_mode_strict needs a standby")
        } else if is_last && settings.setup.synchronous == Some(true) {
            format!(", so {source} commits without a synchronous standby, and no node may replace it")
        } else if behind.is_empty() {
            String::new()
        } else {
            format!(", so no WAL reaches {} either", in_a_row(behind, "and"))
        };
        format!("{condition}, {standby} cannot stream from {source}{effect}.")
    }

    fn of_race(&self, from: &str, to: &str) -> String {
        let settings = self.settings;
        let switchover = format!("{}, a switchover to {to} is refused", self.under(from));
        let Some(primary) = settings.primary.as_deref().filter(|primary| ![from, to].contains(primary))
        else {
            return switchover;
        };
        if settings.has_quorum_commit && !self.gets_votes(from, primary) {
            let mut others = settings.nodes.iter().filter(|node| *node != primary && settings.can_lead(node));
            let who = if others.any(|other| self.gets_votes(other, primary)) {
                format!("{from} cannot")
            } else {
                "no standby can".to_owned()
            };
            return format!(
                "If {primary} fails, {who} take over: with quorum commit, {from} needs the vote of {to}"
            );
        }
        if settings.setup.synchronous == Some(true) {
            return switchover;
        }
        format!("If {primary} fails, {from} can take over although {to} has more WAL, which is then lost")
    }

    /// A candidate must reach so many voters, itself included, that one of them has each acknowledged commit.
    fn gets_votes(&self, candidate: &str, primary: &str) -> bool {
        let voters = self.settings.synchronous_under(primary);
        let unreached =
            voters.iter().filter(|voter| self.is_closed(candidate, voter, Purpose::LeaderRace)).count();
        unreached == 0 || unreached < self.settings.synchronous_node_count.min(voters.len())
    }

    fn of_store_client(&self, node: &str, server: &str) -> String {
        let store = self.store();
        let mut others: BTreeSet<&str> = self
            .with(Purpose::StoreClient)
            .filter(|need| need.from == node && !need.is_closed())
            .map(|need| need.to.as_str())
            .collect();
        if self.settings.setup.store == Some(Store::Consul) {
            // Patroni has one agent, which needs a server.
            return format!("When {node} needs {server} to reach Consul, its requests fail.");
        }
        if others.remove(server) {
            return format!("One of the addresses at which {node} asks {store} on {server} does not work.");
        }
        let effect = if !self.settings.can_lead(node) {
            "does not follow a new primary"
        } else if !self.settings.is_primary(node) {
            "cannot take over"
        } else if self.settings.has_failsafe() {
            "stays the primary only while it reaches every node"
        } else {
            "is demoted"
        };
        if others.is_empty() {
            return format!("Once it has to reconnect, {node} loses {store}, and {effect}.");
        }
        format!(
            "The requests of {node} to this member of {store} fail, and it has only {} left.",
            in_a_row(others, "and")
        )
    }

    fn of_store_peer(&self, from: &str, to: &str) -> String {
        let store = self.store();
        let peers = StorePeers::among(self.needs);
        if !peers.has_quorum_without(&[]) {
            return format!(
                "Once its members have to reconnect, {store} has no quorum, and no failover is possible."
            );
        }
        let vital = peers.vital_members();
        if peers.are_apart(from, to) && !vital.is_empty() {
            return format!(
                "If {} fails, {store} loses its quorum, and no failover is possible.",
                in_a_row(vital, "or")
            );
        }
        if let [third] = peers.members_except(&[from, to])[..]
            && peers.is_open(to, from)
        {
            return format!(
                "If {third} fails, the quorum of {store} rests on {from} and {to}, which connect in one direction only."
            );
        }
        format!("While {to} leads {store}, the member on {from} cannot connect to its leader.")
    }
}

fn of_link(need: &Need) -> String {
    let Need { from, to, .. } = need;
    if matches!(need.finding, Some(Finding::LinkDown { has_other: true, .. })) {
        format!("{from} and {to} depend on their other links.")
    } else {
        format!("{from} has no working link to {to} on this port.")
    }
}
