//! The current state of the cluster, since when it holds, and what changed.

use std::{collections::BTreeMap, time::Duration};

use super::{
    Now,
    changes::{ChangeRow, Changes},
    cuts::{CutRow, Cuts},
    writes::Writes,
};
use crate::screen::system;
use netsplit_base::clock::BootInstant;
use netsplit_history::{Follower, Transition, View, named_by_group};
use netsplit_protocol::{
    cut::CutStatus,
    events::{Event, EventKind, NodeRole, Observation, OtherCut},
};
use netsplit_spec::{
    cluster::{Inventory, Target},
    system::Word,
};

/// The time limit for the first look at everything; after that, an unseen state counts as missing.
const FIRST_LOOK: Duration = Duration::from_secs(5);

/// The state of the cluster and its cuts, as events and hosts report it.
#[derive(Debug)]
pub struct ClusterState {
    pub(super) cluster: Inventory,
    /// Whether netsplit's client writes.
    pub(super) has_client: bool,
    pub(super) start: BootInstant,
    follower: Follower,
    /// The groups after the first.
    others: Vec<(Word, Follower)>,
    /// Since when something does not answer, or is down.
    ill: BTreeMap<(EventKind, String), BootInstant>,
    /// Since when no node leads.
    pub(super) leaderless: Option<BootInstant>,
    /// What only some systems have.
    pub(crate) own: system::Watched,
    pub(super) writes: Writes,
    pub(super) cuts: Cuts,
    pub(super) changes: Changes,
    /// Since when the observers' network namespace is gone.
    pub(super) gone: Option<BootInstant>,
    /// Since when no host watches the cluster over the network, and why.
    pub(super) blind: Option<(BootInstant, String)>,
}

impl ClusterState {
    /// Makes an empty state. `writes` says whether the client writes.
    pub fn new(inventory: &Inventory, writes: bool, start: BootInstant) -> Self {
        let mut seen = Self {
            cluster: inventory.clone(),
            has_client: writes,
            start,
            follower: Follower::new(start),
            others: Vec::new(),
            ill: BTreeMap::new(),
            leaderless: None,
            own: system::Watched::default(),
            writes: Writes::default(),
            cuts: Cuts::default(),
            changes: Changes::default(),
            gone: None,
            blind: None,
        };
        seen.begin_again(inventory);
        seen
    }

    /// Continues with the inventory of a cluster that has replaced the old one.
    pub fn begin_again(&mut self, inventory: &Inventory) {
        self.cluster = inventory.clone();
        system::set_up(&mut self.follower, inventory);
        let follower = |group: &Word| {
            let mut follower = Follower::new(self.start);
            system::set_up(&mut follower, inventory);
            (*group, follower)
        };
        self.others = inventory.groups().iter().skip(1).map(follower).collect();
        self.cuts.concern(inventory);
        self.gone = None;
    }

    pub fn place_is_gone(&mut self, at: BootInstant) {
        self.gone.get_or_insert(at);
    }

    /// Sets why no host watches the cluster over the network; `None` if one does.
    pub fn unseen_from_outside(&mut self, at: BootInstant, why: Option<String>) {
        let since = self.blind.as_ref().map_or(at, |(since, _)| *since);
        self.blind = why.map(|why| (since, why));
    }

    /// Returns why the state is only what was seen last, if netsplit no longer watches the cluster over the network.
    pub fn why_out_of_date(&self) -> Option<&str> {
        if self.gone.is_some() {
            return Some("the network namespace of the observers is gone");
        }
        self.blind.as_ref().map(|(_, why)| why.as_str())
    }

    pub fn take(&mut self, event: &Event) {
        // A cut that was there before the watch is its initial state.
        if event.after::<OtherCut>().is_some_and(|cut| cut.age_ms > 0) {
            return;
        }
        self.follower.take(event);
        for (group, follower) in &mut self.others {
            event.seen_by(*group).inspect(|own| follower.take(own));
        }
        let (at, node) = (event.boot_ns, event.node.clone().unwrap_or_default());
        self.own.take(event);
        self.leaderless = (self.leader() == Some(None)).then(|| self.leaderless.unwrap_or(at));
        let is_ill = match &event.observation {
            Observation::Write(_) => return self.writes.take(event),
            _ if let Some(words) = event.trouble() => return self.changes.trouble(event, &words),
            Observation::Role(role) => Some(matches!(role.after, NodeRole::Down(_) | NodeRole::Unknown(_))),
            _ => system::is_ill(self.view(), event),
        };
        match is_ill {
            Some(true) => drop(self.ill.entry((event.kind(), node)).or_insert(at)),
            Some(false) => drop(self.ill.remove(&(event.kind(), node))),
            None => {}
        }
    }

    /// Processes the state of the cuts on a host, or the reason why it cannot be read. `from` is `local`, or the host's `ssh:` target.
    pub fn take_cuts(&mut self, now: &Now, from: &Target, outcome: Result<Vec<CutStatus>, String>) {
        let unknown = outcome.as_ref().err();
        if self.cuts.knowledge_changes(from, unknown.is_none()) {
            for node in self.cuts.nodes_on(from) {
                self.follower.see_cuts(now.boot, node, unknown.cloned());
            }
        }
        for event in self.cuts.take(now, from, outcome) {
            self.take(&event);
        }
    }

    /// Describes each interface on which a cut should be in force, and is not.
    pub fn unenforced(&self) -> Vec<String> {
        self.cuts.unenforced()
    }

    /// Returns the new transitions that are certain.
    pub fn changed(&mut self, now: BootInstant) -> Vec<Transition> {
        let first = self.cluster.groups().first().copied().filter(|_| !self.others.is_empty());
        let own = self.follower.settled(now).into_iter().filter_map(|one| one.of_group(first, true));
        let mut settled: Vec<_> = own.collect();
        for (group, follower) in &mut self.others {
            settled.extend(
                follower.settled(now).into_iter().filter_map(|one| one.of_group(Some(*group), false)),
            );
        }
        settled.sort_by_key(|transition| transition.at);
        for transition in &settled {
            self.changes.push(ChangeRow::of(self.cluster.kind(), transition));
        }
        settled
    }

    /// Returns the total number of changes, including dropped ones.
    pub fn change_count(&self) -> u64 {
        self.changes.count
    }

    pub fn cluster(&self) -> &Inventory {
        &self.cluster
    }

    pub(crate) fn view(&self) -> &View {
        self.follower.view()
    }

    /// Returns the leader: `Some(None)` if no node leads, and `None` if that is not known.
    pub fn leader(&self) -> Option<Option<&str>> {
        let view = self.view();
        if view.roles.is_empty() || view.holder().is_some() {
            return view.leader.as_ref().map(Option::as_deref);
        }
        let is_known =
            |node: &str| view.roles.of(node).is_some_and(|role| !matches!(role, NodeRole::Unknown(_)));
        self.cluster.names().into_iter().all(is_known).then_some(None)
    }

    /// Returns the names of the peers, if they stand in the place of a leader.
    pub fn peers(&self) -> Option<String> {
        let view = self.view();
        view.holder().is_some_and(|node| view.roles.is_peer(node)).then(|| view.roles.peers().join(", "))
    }

    pub fn lacks(&self) -> Vec<String> {
        self.in_any_group(|view| view.lacks(&self.cluster.names()))
    }

    /// Returns the view of each group, with its name if there are several.
    pub(super) fn views(&self) -> impl Iterator<Item = (Option<Word>, &View)> {
        let first = self.cluster.groups().first().copied().filter(|_| !self.others.is_empty());
        [(first, self.view())]
            .into_iter()
            .chain(self.others.iter().map(|(name, own)| (Some(*name), own.view())))
    }

    pub(super) fn in_any_group(&self, find: impl Fn(&View) -> Vec<String>) -> Vec<String> {
        named_by_group(&self.views().map(|(name, view)| (name, find(view))).collect::<Vec<_>>())
    }

    /// Returns whether the watch has just begun, and has not seen everything once.
    pub fn is_first_look(&self, now: BootInstant) -> bool {
        let complete = self.views().all(|(_, view)| system::is_seen(&self.cluster, view));
        !complete && now.since(self.start) < FIRST_LOOK
    }

    pub fn cut_rows(&self) -> Vec<CutRow> {
        self.cuts.rows()
    }

    /// Returns how long something has not answered or has been down. `node` is empty if it is about no node.
    pub(crate) fn ill_for(&self, kind: EventKind, node: &str, now: BootInstant) -> Option<Duration> {
        self.ill.get(&(kind, node.to_owned())).map(|since| now.since(*since))
    }

    /// Returns the nodes of the inventory, then members that it does not name.
    pub(super) fn nodes(&self) -> Vec<String> {
        let members = self.view().members.iter().filter(|(_, key)| key.is_some()).map(|(name, _)| name);
        let strangers = members.filter(|name| self.cluster.node(name).is_none());
        self.cluster.nodes.iter().map(|node| &node.name).chain(strangers).cloned().collect()
    }
}
