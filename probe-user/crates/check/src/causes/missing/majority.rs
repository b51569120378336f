//! Whether the store, or the nodes of a system that votes, lack a majority at one moment.

use std::collections::BTreeSet;

use super::{Missing, Voters, absence::Away, scene::Scene};
use crate::causes::{ClosedPaths, closed::with_majority};
use netsplit_protocol::events::{PathUse, Watched};
use netsplit_spec::{cluster::Server, system::SystemKind};

impl Scene<'_> {
    /// The inventory need not have the machines of all members. So they count only if the store fails, and has no further endpoint.
    pub(super) fn majority_of_the_store(&self) -> Option<Missing> {
        let members = self.run.store_machines();
        let fails_at_times = self.endpoints > 0 && self.run.closed(PathUse::StorePeer, self.at).are_partial();
        if self.view.etcd != Some(false) && !fails_at_times || self.endpoints > members.len() {
            return None;
        }
        self.majority(Voters::Store, &members, |member| self.server_away(member, Server::Etcd))
    }

    pub(super) fn answer_of_the_store(&self) -> Option<Missing> {
        if self.majority_of_the_store().is_some() {
            return None;
        }
        let members = self.run.store_machines();
        let away = members.iter().filter_map(|member| self.server_away(member, Server::Etcd)).collect();
        (self.view.etcd == Some(false) && self.sees(&Watched::Outside)).then_some(Missing::Store(away))
    }

    /// The nodes of PostgreSQL do not vote, and a pair of nodes cannot fail over by a majority of its own.
    pub(super) fn majority_of_peers(&self) -> Option<Missing> {
        if self.view.kind != SystemKind::Commands {
            return None;
        }
        let has_groups = !self.run.leaders_of_groups.is_empty();
        let without_data = self.view.roles.without_data();
        let nodes: Vec<_> =
            self.nodes().filter(|node| !has_groups || !without_data.contains(*node)).collect();
        let leaders = self.leaders_of_groups();
        let are_apart = leaders.iter().any(|leader| without_data.contains(*leader));
        if are_apart && leaders.len() > 2 {
            self.majority(Voters::LeadersOfGroups, &Vec::from_iter(leaders), |node| self.voter_away(node))
        } else if nodes.len() > 2 || self.view.roles.has_peers() {
            self.majority(Voters::Nodes, &nodes, |node| self.voter_away(node))
        } else {
            None
        }
    }

    /// Returns the missing majority, if too few voters are up, or if a cut keeps those apart.
    fn majority(
        &self,
        of: Voters,
        voters: &[&str],
        how_away: impl Fn(&str) -> Option<Away>,
    ) -> Option<Missing> {
        if voters.is_empty() {
            return None;
        }
        let count = voters.len();
        let (mut up, mut away) = (Vec::new(), Vec::new());
        for &voter in voters {
            match how_away(voter) {
                Some(how) => away.push(how),
                None => up.push(voter),
            }
        }
        if 2 * up.len() <= count {
            return Some(Missing::Majority { of, count, away, closed: None });
        }
        let closed = self.closed_between_voters(of).from(&up).to(&up);
        // `[system]` does not say on which port the nodes vote. While they have a leader, a single port is not blamed.
        let is_electing = of == Voters::Store || self.view.holder().is_none();
        let ports = if is_electing { ports_without_a_majority(&closed, &up, count) } else { BTreeSet::new() };
        let are_cut_apart =
            of != Voters::Store && !has_majority(&up, count, |one, other| self.is_cut(one, other));
        if ports.is_empty() && !are_cut_apart {
            return None;
        }
        let closed = closed.only(|path| ports.contains(&path.port));
        Some(Missing::Majority { of, count, away, closed: Some(closed) })
    }

    /// The store is asked about only if it has failed, so a hindered path counts there. Other voters can have borne such a path.
    fn closed_between_voters(&self, of: Voters) -> ClosedPaths {
        match of {
            Voters::Store => self.run.closed(PathUse::StorePeer, self.at),
            Voters::Nodes | Voters::LeadersOfGroups => self.run.closed(PathUse::Peer, self.at).fully(),
        }
    }
}

/// Returns each port whose closed paths alone leave no voter with a majority of all `count`.
fn ports_without_a_majority(closed: &ClosedPaths, up: &[&str], count: usize) -> BTreeSet<u16> {
    let mut ports = closed.port_numbers();
    ports.retain(|port| {
        let on_port = closed.clone().only(|path| path.port == *port);
        !has_majority(up, count, |one, other| on_port.separates(one, other))
    });
    ports
}

fn has_majority(up: &[&str], count: usize, are_apart: impl Fn(&str, &str) -> bool) -> bool {
    !with_majority(up, count, are_apart).is_empty()
}
