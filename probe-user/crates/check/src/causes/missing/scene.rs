//! What is missing at one moment. The questions follow the way of a write, and then the steps of a takeover.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use super::{
    Missing,
    absence::{Away, How},
};
use crate::causes::{Run, look_ups::FailedLookUp, phases::TO_NOTICE};
use netsplit_base::clock::BootInstant;
use netsplit_history::{ClientHistory, View};
use netsplit_protocol::events::{
    EtcdState, Event, FailedEndpoints, Inside, NodeRole, PoolerState, PortState, Watched,
};
use netsplit_spec::cluster::{HostRuns, Server};

/// The servers that are no managers. Other questions are about them.
const WITH_ANOTHER_JOB: [Server; 4] = [Server::Etcd, Server::Haproxy, Server::PGBOUNCER, Server::KEEPALIVED];

pub(super) struct Scene<'s> {
    pub(super) run: &'s Run<'s>,
    /// The client that waits.
    pub(super) client: &'s ClientHistory,
    /// The times in which it got no address for its host.
    pub(super) without_name: Vec<Range<BootInstant>>,
    pub(super) at: BootInstant,
    pub(super) view: View,
    /// The state of each pgbouncer that has ever answered, by node.
    pub(super) poolers: BTreeMap<String, PoolerState>,
    /// The number of endpoints of etcd that failed last.
    pub(super) endpoints: usize,
    /// The node that leads, or else the last one that did.
    pub(super) leader: Option<String>,
    /// Whether that node has been out of recovery since it got the lead.
    pub(super) has_been_primary: bool,
}

impl<'s> Scene<'s> {
    /// Returns a scene that has taken no event yet.
    pub(super) fn new(run: &'s Run<'s>, client: &'s ClientHistory, at: BootInstant) -> Self {
        Self {
            run,
            client,
            without_name: run.times_without_name(client),
            at,
            view: View::default(),
            poolers: BTreeMap::new(),
            endpoints: 0,
            leader: None,
            has_been_primary: false,
        }
    }

    pub(super) fn take(&mut self, event: &Event) {
        self.view.take(event);
        if let Some(EtcdState::Unreachable(_)) = event.after()
            && let Some((_, failed)) =
                self.run.all::<FailedEndpoints>().rfind(|(it, _)| it.boot_ns <= event.boot_ns)
        {
            self.endpoints = failed.count;
        }
        if let (Some(node), Some(pooler)) = (&event.node, event.after::<PoolerState>())
            && (pooler.waiting.is_some() || self.poolers.contains_key(node))
        {
            self.poolers.insert(node.clone(), pooler.clone());
        }
        if let Some(holder) = self.view.holder()
            && Some(holder) != self.leader.as_deref()
        {
            self.leader = Some(holder.to_owned());
            self.has_been_primary = false;
        }
        self.has_been_primary |= self.inside_the_leader().is_some_and(|inside| !inside.in_recovery);
    }

    pub(super) fn missing(&self) -> Vec<Missing> {
        let questions = [
            Self::name_of_the_host,
            Self::path_of_clients,
            Self::path_to_own_postgres,
            Self::address,
            Self::route,
            Self::pooler,
            Self::majority_of_the_store,
            Self::majority_of_peers,
            Self::writable_leader,
            Self::witness,
            Self::path_to_the_witness,
            Self::standby,
            Self::manager,
            Self::permission,
            Self::path_to_the_store,
            Self::answer_of_the_store,
            Self::leader,
            Self::other_leaders,
            Self::path_of_a_commit,
            Self::confirmation,
            Self::dns,
            Self::announcement,
            Self::answer_of_the_proxy,
        ];
        let mut all: Vec<_> = questions.iter().filter_map(|ask| ask(self)).collect();
        all.sort_by_key(Missing::is_partial);
        all
    }

    /// Returns the node that should take the writes.
    pub(super) fn primary(&self) -> Option<&str> {
        let by_failsafe = |last: &&str| self.run.leads_by_failsafe(last, &self.view, self.at);
        self.view.holder().or_else(|| self.leader.as_deref().filter(by_failsafe))
    }

    fn route(&self) -> Option<Missing> {
        if self.run.chooses_its_node(self.client) {
            return None;
        }
        if !self.sees(&Watched::Proxy) {
            let mut proxies: BTreeSet<_> = self.hosts(HostRuns::Haproxy).collect();
            let acted_on =
                self.run.absences.iter().filter(|it| it.away.how.server() == Some(Server::Haproxy));
            proxies.extend(acted_on.map(|absence| absence.away.machine.as_str()));
            return all_away(proxies, |proxy| self.server_away(proxy, Server::Haproxy)).map(Missing::Proxy);
        }
        let leader = self.primary()?.to_owned();
        let server = self.view.servers.get(&(leader.clone(), "primary".to_owned()))?;
        if server.status == "MAINT (resolution)" {
            return Some(Missing::LookUp(FailedLookUp::OfTheProxy { server: leader }));
        }
        if server.status.starts_with("MAINT") || server.status.starts_with("DRAIN") {
            return Some(Missing::EnabledServer { leader, status: server.status.clone() });
        }
        // A leader that is away fails each check.
        let is_well = self.inside_the_leader()?.writable() && self.away_on(&leader).next().is_none();
        let fails = is_well && !server.is_up() && !server.check.contains("OK");
        fails.then(|| Missing::GoodCheck { leader, check: server.check.clone() })
    }

    fn name_of_the_host(&self) -> Option<Missing> {
        let is_without = self.without_name.iter().any(|time| time.contains(&self.at));
        is_without.then_some(Missing::LookUp(FailedLookUp::OfTheClient))
    }

    /// The queries of a standby can delay a takeover, but not a write, unless the client uses the HAProxy there.
    fn dns(&self) -> Option<Missing> {
        let mut failed = self.run.stopped_look_ups(self.at)?;
        if let (FailedLookUp::OfMachines(machines), Some(primary)) = (&mut failed, self.primary()) {
            let proxies = self.run.proxies_in_use(self.at);
            machines.retain(|machine| {
                machine == primary || proxies.contains(machine) || self.nodes().all(|node| node != machine)
            });
            machines.first()?;
        }
        Some(Missing::LookUp(failed))
    }

    fn address(&self) -> Option<Missing> {
        let (address, holders) = self.run.address_astray(self.primary()?, self.at)?;
        let on_nodes = all_away(self.nodes(), |node| self.server_away(node, Server::Haproxy));
        if let Some(away) = on_nodes.filter(|_| self.run.setup.haproxy == Some(true)) {
            return Some(Missing::Proxy(away));
        }
        let away = holders.iter().filter_map(|holder| self.server_away(holder, Server::Haproxy)).collect();
        Some(Missing::Address { address, holders, away })
    }

    fn announcement(&self) -> Option<Missing> {
        let (address, old_holder) = self.run.address_given_up(self.at)?;
        Some(Missing::Announcement { address, old_holder })
    }

    fn answer_of_the_proxy(&self) -> Option<Missing> {
        let leader = self.view.holder()?;
        let is_only_difference = !self.run.chooses_its_node(self.client)
            && self.poolers.is_empty()
            && self.view.served_as_primary()?.contains(&leader)
            && self.view.ports.get(leader) == Some(&PortState::Accepts)
            && self.sees(&Watched::Outside)
            && self.run.history.cuts.is_empty();
        is_only_difference.then(|| Missing::AnswerOfTheProxy { leader: leader.to_owned() })
    }

    fn pooler(&self) -> Option<Missing> {
        let leader = self.primary()?.to_owned();
        let pooler = self.poolers.get(&leader)?;
        if !self.inside_the_leader()?.writable() || self.node_away(&leader).is_some() {
            return None;
        }
        let is_pooler = |away: &&Away| away.how.server() == Some(Server::PGBOUNCER);
        let away = self.away_on(&leader).find(is_pooler).cloned();
        if away.is_some() || pooler.waiting.is_none() {
            let is_served = self.sees(&Watched::Proxy)
                && self.view.served_as_primary().is_some_and(|nodes| nodes.contains(&leader.as_str()));
            return Some(Missing::Pooler { leader, away, is_served });
        }
        (pooler.waiting > Some(0)).then_some(Missing::PooledConnection { leader })
    }

    fn writable_leader(&self) -> Option<Missing> {
        let (leader, inside) = (self.view.holder()?, self.inside_the_leader()?);
        if !inside.in_recovery {
            return inside.read_only.then_some(Missing::WritableTransactions);
        }
        let is_promoting = !self.has_been_primary && !self.view.standby_cluster;
        is_promoting.then(|| Missing::Promotion { leader: leader.to_owned() })
    }

    fn witness(&self) -> Option<Missing> {
        let witnesses = self.run.environment.system.as_ref()?.witnesses.iter().map(String::as_str);
        all_away(witnesses, |witness| self.away_on(witness).next().cloned()).map(Missing::Witness)
    }

    fn standby(&self) -> Option<Missing> {
        all_away(self.standbys(), |node| self.node_away(node)).map(Missing::Standby)
    }

    /// Returns the first server that is away on each standby that is up, or on some of them and lost on half of all nodes.
    fn manager(&self) -> Option<Missing> {
        let standbys = self.standbys_up();
        let on_standbys = standbys.iter().flat_map(|node| self.away_on(node));
        let servers: BTreeSet<_> = on_standbys.filter_map(|away| away.how.server()).collect();
        for server in servers {
            if WITH_ANOTHER_JOB.contains(&server) {
                continue;
            }
            let is_away_on_each_standby =
                standbys.iter().all(|node| self.server_away(node, server).is_some());
            // One Patroni can take over alone.
            let lacks_majority =
                server != Server::Patroni && self.is_lost_on_half_of_the_nodes(server, &standbys);
            if is_away_on_each_standby || lacks_majority {
                let away = self.nodes().filter_map(|node| self.server_away(node, server));
                return Some(Missing::Manager(away.collect()));
            }
        }
        None
    }

    /// Returns whether a server is away, or cut from all these standbys, on at least half of the nodes.
    fn is_lost_on_half_of_the_nodes(&self, server: Server, standbys: &[&str]) -> bool {
        let lost = self.nodes().filter(|node| {
            self.server_away(node, server).is_some()
                || standbys.iter().all(|standby| self.is_cut(node, standby))
        });
        2 * lost.count() >= self.nodes().count()
    }

    fn permission(&self) -> Option<Missing> {
        (self.view.list.as_ref()?.paused && self.sees(&Watched::Outside)).then_some(Missing::Permission)
    }

    fn leader(&self) -> Option<Missing> {
        let leader = self.leader.as_deref()?;
        self.node_away(leader).or_else(|| self.server_away(leader, Server::Patroni)).map(Missing::Leader)
    }

    fn other_leaders(&self) -> Option<Missing> {
        let others =
            self.leaders_of_groups().into_iter().filter(|node| Some(*node) != self.leader.as_deref());
        let away: Vec<_> = others.filter_map(|node| self.voter_away(node)).collect();
        (!away.is_empty()).then_some(Missing::OtherLeaders(away))
    }

    /// A node that was away while clients still wrote did not hold their commits.
    fn confirmation(&self) -> Option<Missing> {
        let begin = self.run.phases.first()?.from;
        let is_new = |away: &Away| {
            self.run.absences.iter().any(|it| it.away == *away && begin.since(it.time.start) < TO_NOTICE)
        };
        let away: Vec<_> = self.standbys().filter_map(|node| self.node_away(node)).filter(is_new).collect();
        (!away.is_empty()).then_some(Missing::Confirmation(away))
    }

    pub(super) fn sees(&self, source: &Watched) -> bool {
        self.run.gap_at(std::slice::from_ref(source), self.at).is_none()
    }

    fn inside_the_leader(&self) -> Option<&Inside> {
        self.view.inside_now(self.leader.as_deref()?)?.as_ref()
    }

    pub(super) fn nodes(&self) -> impl Iterator<Item = &str> {
        self.run.evidence.nodes.iter().map(String::as_str)
    }

    pub(super) fn leaders_of_groups(&self) -> BTreeSet<&str> {
        self.run.leaders_of_groups.iter().filter_map(|leaders| leaders.at(self.at)).collect()
    }

    /// Returns the nodes with data, except for the leader.
    fn standbys(&self) -> impl Iterator<Item = &str> {
        let without_data = self.view.roles.without_data();
        self.nodes()
            .filter(move |node| Some(*node) != self.leader.as_deref() && !without_data.contains(*node))
    }

    pub(super) fn standbys_up(&self) -> Vec<&str> {
        self.standbys().filter(|node| self.node_away(node).is_none()).collect()
    }

    fn hosts(&self, runs: HostRuns) -> impl Iterator<Item = &str> {
        let hosts = self.run.history.layout.hosts.iter();
        hosts.filter(move |host| host.runs == runs).map(|host| host.name.as_str())
    }

    /// Returns whether a cut stops all traffic between two nodes, in one direction at least. Any traffic counts if the leader is up and
    /// has given up the lead: the cut has then hit the port on which the nodes vote.
    pub(super) fn is_cut(&self, one: &str, other: &str) -> bool {
        let has_given_up = self.view.holder().is_none() && self.leader().is_none();
        self.run.history.layout.links_at(self.at).iter().any(|link| {
            let is_between = [(one, other), (other, one)].contains(&(&link.from, &link.to));
            is_between && link.action.stops() && !link.partly && (link.traffic.is_none() || has_given_up)
        })
    }

    fn away_on(&self, machine: &str) -> impl Iterator<Item = &Away> {
        self.run.away_on(machine, self.at)
    }

    pub(super) fn server_away(&self, machine: &str, server: Server) -> Option<Away> {
        self.run.away(machine, &[server], self.at).cloned()
    }

    /// A node votes as long as one of its servers works, such as the Sentinel beside a dead Redis.
    pub(super) fn voter_away(&self, node: &str) -> Option<Away> {
        let servers = self.view.processes.keys().filter(|(machine, _)| machine == node);
        let away: Option<Vec<_>> = servers.map(|(_, server)| self.server_away(node, *server)).collect();
        away?.into_iter().next().or_else(|| self.node_away(node))
    }

    /// Returns why the database of a node is of no use.
    pub(super) fn node_away(&self, node: &str) -> Option<Away> {
        if let Some(away) = self.server_away(node, Server::Postgres) {
            return Some(away);
        }
        let role = self.view.roles.of(node);
        let is_down = self.view.inside_now(node) == Some(&None) || matches!(role, Some(NodeRole::Down(_)));
        // netsplit does not know which server of another system is its database.
        if is_down && let Some(away) = self.away_on(node).next() {
            return Some(away.clone());
        }
        // A server that runs can have refused the check, as it refuses clients.
        let runs = self.view.processes.iter().any(|((machine, _), pid)| machine == node && pid.is_some());
        (is_down && !runs && self.sees(&Watched::Node(node.to_owned())))
            .then(|| Away { machine: node.to_owned(), how: How::Down })
    }
}

/// Returns why each of these machines is away, if there are some, and all are.
fn all_away<'m>(
    machines: impl IntoIterator<Item = &'m str>,
    away: impl Fn(&str) -> Option<Away>,
) -> Option<Vec<Away>> {
    let all: Vec<_> = machines.into_iter().map(away).collect::<Option<_>>()?;
    (!all.is_empty()).then_some(all)
}
