//! The closed paths that a write or a takeover needs at one moment.

use super::{Missing, Wanted, scene::Scene};
use crate::causes::{ClosedPaths, synchronous};
use netsplit_protocol::events::PathUse;
use netsplit_spec::system::SystemKind;

impl Scene<'_> {
    fn closed(&self, used_for: PathUse) -> ClosedPaths {
        self.run.closed(used_for, self.at)
    }

    fn working_leader(&self) -> Option<&str> {
        self.primary().filter(|leader| self.node_away(leader).is_none())
    }

    pub(super) fn path_of_clients(&self) -> Option<Missing> {
        let leader = self.working_leader()?;
        if self.run.setup.haproxy == Some(true) && self.run.address_astray(leader, self.at).is_some() {
            return None;
        }
        if let Some(paths) = self.run.closed_before_the_proxy(self.at) {
            return Some(Missing::Path(Wanted::ByClients, paths));
        }
        if self.run.chooses_its_node(self.client) || self.run.needed(PathUse::ProxyWrites).next().is_none() {
            // The clients of another system use only some of its ports, so its leader must take the writes of its own host.
            let is_writable = self.view.writable().iter().any(|node| node == leader);
            let paths =
                self.closed(PathUse::Clients).from(&[self.run.host_of_the_client()?]).to(&[leader]).some()?;
            return is_writable.then_some(Missing::Path(Wanted::ByClients, paths));
        }
        let proxies = self.run.proxies_in_use(self.at);
        let of_each_proxy = |used_for| {
            let paths = self.closed(used_for).to(&[leader]).some()?;
            let mut needed = self.run.needed(used_for).filter(|path| proxies.contains(&path.from));
            needed.all(|path| paths.has(&path.from, leader)).then_some(paths)
        };
        match (of_each_proxy(PathUse::ProxyWrites), of_each_proxy(PathUse::ProxyChecks)) {
            (Some(writes), checks) => {
                Some(Missing::Path(Wanted::ByTheProxy, writes.and(checks.unwrap_or_default())))
            }
            (None, checks) => Some(Missing::Path(Wanted::ForChecks, checks?)),
        }
    }

    pub(super) fn path_to_own_postgres(&self) -> Option<Missing> {
        Some(Missing::Path(
            Wanted::ByOwnPatroni,
            self.closed(PathUse::OwnPostgres).to(&[self.working_leader()?]).some()?,
        ))
    }

    /// A leader that is up needs the store to stay one. A standby needs it to take over.
    pub(super) fn path_to_the_store(&self) -> Option<Missing> {
        let is_cut = |node: &&str| self.run.kept_from_the_store(node, &self.view, self.at).is_some();
        let mut nodes = self.standbys_up();
        nodes.retain(|node| !self.view.nofailover.contains(*node));
        // The standbys would have had to wait for the leader key anyway.
        if self.view.holder().is_some() || !nodes.iter().all(is_cut) {
            nodes.clear();
        }
        let is_on = |leader: &&str| !self.run.is_patroni_away(leader, self.at);
        nodes.extend(self.view.holder().filter(is_on).filter(is_cut));
        Some(Missing::Path(Wanted::ToTheStore, self.closed(PathUse::Store).from(&nodes).some()?))
    }

    pub(super) fn path_to_the_witness(&self) -> Option<Missing> {
        let (witnesses, standbys) = (&self.run.environment.system.as_ref()?.witnesses, self.standbys_up());
        let paths = self.closed(PathUse::Peer).from(&standbys).to(witnesses).some()?;
        let are_all = standbys.iter().all(|node| witnesses.iter().all(|witness| paths.has(node, witness)));
        are_all.then_some(Missing::Path(Wanted::ToTheWitness, paths))
    }

    pub(super) fn path_of_a_commit(&self) -> Option<Missing> {
        let leader = self.working_leader()?;
        let mut standbys = self.standbys_up();
        if self.view.kind == SystemKind::Commands {
            let paths = self.closed(PathUse::Peer).from(&standbys).to(&[leader]).some()?;
            return (paths.sources().len() == standbys.len())
                .then_some(Missing::Path(Wanted::ByTheLeader, paths));
        }
        let awaited = synchronous(self.view.replication.get(leader).and_then(Option::as_ref));
        // Another manager than Patroni has its own names for the standbys.
        if self.view.kind == SystemKind::Patroni && !awaited.is_empty() {
            standbys.retain(|node| awaited.contains(node));
        }
        Some(Missing::Path(
            Wanted::ForReplication,
            self.closed(PathUse::Replication).from(&standbys).to(&[leader]).some()?,
        ))
    }
}
