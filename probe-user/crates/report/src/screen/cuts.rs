//! The cuts in force, and the changes between two reads of a host's kernel.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use super::Now;
use netsplit_base::clock::BootInstant;
use netsplit_protocol::{
    cut::{CutStatus, RuleStatus},
    events::{Applied, Event, HitSummary, OfKind, Payload, Reverted, Source},
};
use netsplit_spec::{
    cluster::{Inventory, Target},
    policy::rule_in_words,
    proof::EdgeVerdict,
};

/// A line of the list of cuts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CutRow {
    /// A rule in force.
    Rule(RuleRow),
    /// The cuts of a host are unknown. The value says why.
    Unknown(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RuleRow {
    pub cut: String,
    pub node: String,
    pub rule: String,
    pub packets: u64,
    /// The last hit; `None` for nft, which does not report it.
    pub last: Option<BootInstant>,
    pub deadline: BootInstant,
    /// The backend that enforces it: `xdp`, `tc` or `nft`.
    pub backend: String,
    /// Whether packets get through that the rule should hit.
    pub leaks: bool,
}

#[derive(Debug, Default)]
pub(super) struct Cuts {
    /// The cluster's nodes and its other machines, in the order of the inventory.
    places: Vec<(Target, String)>,
    /// The hosts of the nodes: `local`, or the `ssh:` targets.
    hosts: BTreeMap<Target, HostCuts>,
    parts: Parts,
}

/// The part of each cut in force on each node, by the node's index and the cut's id.
type Parts = BTreeMap<(usize, String), CutStatus>;

/// What is known of the cuts on one host.
#[derive(Debug, Default)]
struct HostCuts {
    /// When its kernel's state was last read.
    answered: Option<BootInstant>,
    /// Why it cannot be read.
    unseen: Option<String>,
    /// The cuts in force outside the cluster's nodes.
    elsewhere: BTreeSet<String>,
}

impl Cuts {
    /// Sets the nodes whose cuts are shown.
    pub(super) fn concern(&mut self, inventory: &Inventory) {
        self.places =
            inventory.machines().iter().map(|node| (node.transport.clone(), node.name.clone())).collect();
        self.hosts = self.places.iter().map(|(place, _)| (place.host(), HostCuts::default())).collect();
        self.parts.clear();
    }

    /// Processes the state of a host's kernel at this moment, or the reason why it cannot be read. Returns the changes as events. The
    /// cuts at the first read are the initial state, not changes.
    pub(super) fn take(
        &mut self,
        now: &Now,
        from: &Target,
        outcome: Result<Vec<CutStatus>, String>,
    ) -> Vec<Event> {
        // A host without a node may have no privileges to read cuts.
        let Some(host) = self.hosts.get_mut(from) else { return Vec::new() };
        let cuts = match outcome {
            Ok(cuts) => cuts,
            Err(why) => {
                host.unseen = Some(why);
                return Vec::new();
            }
        };
        // Another host may have been reset, so it is unknown how its cuts ended while it was not seen.
        let ends_are_seen = host.unseen.take().is_none() || *from == Target::Local;
        let is_first = host.answered.replace(now.boot).is_none();
        let mut parts = self.in_force(from, cuts, now.boot);
        let places = &self.places;
        let before: Parts =
            self.parts.extract_if(.., |(place, _), _| places[*place].0.host() == *from).collect();
        let mut events = Vec::new();
        for (key @ (place, _), part) in &before {
            if ends_are_seen && !parts.contains_key(key) {
                events.push(self.end_of(now, *place, part));
            }
        }
        if !is_first {
            for (key @ (place, _), part) in &parts {
                events.extend(self.news_of(now, *place, part, before.get(key)));
            }
        }
        self.parts.append(&mut parts);
        events
    }

    /// Returns the cuts of a host that are in force on the cluster's nodes, and remembers the ids of the others.
    fn in_force(&mut self, host: &Target, cuts: Vec<CutStatus>, now: BootInstant) -> Parts {
        let (mut parts, mut elsewhere) = (Parts::new(), BTreeSet::new());
        for part in cuts.into_iter().filter(|cut| !cut.expired && cut.deadline > now) {
            // Each controller has its own name for the host.
            let target = if part.target.is_host() { host } else { &part.target };
            match self.places.iter().position(|(place, _)| place == target && place.host() == *host) {
                Some(place) => drop(parts.insert((place, part.id.to_string()), part)),
                None => drop(elsewhere.insert(part.id.to_string())),
            }
        }
        if let Some(state) = self.hosts.get_mut(host) {
            state.elsewhere = elsewhere;
        }
        parts
    }

    /// Returns the event for a cut that is no longer in force.
    fn end_of(&self, now: &Now, place: usize, part: &CutStatus) -> Event {
        let (at, why) = if part.deadline <= now.boot {
            (part.deadline, Reverted::LEASE)
        } else {
            (now.boot, Reverted::REVERT)
        };
        let reverted =
            Reverted { cut: part.id.to_string(), why: why.to_owned(), rules: HitSummary::all_of(part) };
        self.event(now, place, at, reverted)
    }

    /// Returns the events for a cut that is new, or that has hit its first packet since the last read.
    fn news_of(&self, now: &Now, place: usize, part: &CutStatus, before: Option<&CutStatus>) -> Vec<Event> {
        let mut events = Vec::new();
        if before.is_none() {
            let first_hit = part.rules.iter().filter_map(|rule| rule.first).min();
            events.push(self.event(now, place, first_hit.unwrap_or(now.boot), applied(part)));
        }
        if before.is_some_and(|before| before.rules.iter().any(|rule| rule.packets > 0)) {
            return events;
        }
        let hits = HitSummary::all_of(part).into_iter().filter(|rule| rule.packets > 0);
        if let Some(first) = hits.min_by_key(|rule| rule.first) {
            events.push(self.event(now, place, now.boot, first));
        }
        events
    }

    /// Returns whether the cuts on a host become unknown with its latest answer, or known again. If they are unknown from the beginning, that
    /// is no change.
    pub(super) fn knowledge_changes(&self, host: &Target, answers: bool) -> bool {
        self.hosts.get(host).is_some_and(|host| match &host.unseen {
            Some(_) => answers,
            None => !answers && host.answered.is_some(),
        })
    }

    /// Returns the names of the nodes and the other machines on a host.
    pub(super) fn nodes_on(&self, host: &Target) -> impl Iterator<Item = &str> {
        self.places.iter().filter(move |(place, _)| place.host() == *host).map(|(_, node)| node.as_str())
    }

    /// Returns the hosts whose cuts are unknown, then every rule in force on the others, by node.
    pub(super) fn rows(&self) -> Vec<CutRow> {
        let is_seen = |place: &Target| self.hosts.get(&place.host()).is_none_or(|host| host.unseen.is_none());
        let unknown = self.hosts.iter().filter_map(|(host, state)| {
            let why = state.unseen.as_ref()?;
            let nodes = self.nodes_on(host).collect::<Vec<_>>().join(", ");
            Some(CutRow::Unknown(match host {
                Target::Local => format!("cuts cannot be read: {why}"),
                _ => format!("cuts of {nodes} are unknown: {why}"),
            }))
        });
        let parts = self.parts.iter().filter(|((place, _), _)| is_seen(&self.places[*place].0));
        let rules = parts.flat_map(|((place, _), part)| {
            part.rules.iter().map(|rule| {
                CutRow::Rule(RuleRow {
                    cut: part.id.to_string(),
                    node: self.places[*place].1.clone(),
                    rule: open_in_words(part, rule) + &rule_in_words(&rule.rule),
                    packets: rule.packets,
                    last: rule.last,
                    deadline: part.deadline,
                    backend: rule.backend.to_string(),
                    leaks: part
                        .edges
                        .iter()
                        .any(|edge| edge.rule == rule.rule.origin && edge.verdict == EdgeVerdict::Leaked),
                })
            })
        });
        unknown.chain(rules).collect()
    }

    pub(super) fn unenforced(&self) -> Vec<String> {
        let mut all = Vec::new();
        for ((place, id), part) in &self.parts {
            let node = &self.places[*place].1;
            all.extend(part.unenforced().iter().map(|it| format!("cut {id} on {node}: {}", it.in_words())));
        }
        all
    }

    /// Returns whether the cuts of every host were read once, or cannot be read.
    pub(super) fn complete(&self) -> bool {
        self.hosts.values().all(|host| host.answered.is_some() || host.unseen.is_some())
    }

    /// Returns the number of cuts in force outside the cluster's nodes.
    pub(super) fn elsewhere(&self) -> usize {
        let all: BTreeSet<_> = self.hosts.values().flat_map(|host| &host.elsewhere).collect();
        all.into_iter().filter(|id| !self.parts.keys().any(|(_, ours)| ours == *id)).count()
    }

    /// Returns the age of the counters if they are out of date.
    pub(super) fn stale(&self, now: BootInstant) -> Option<Duration> {
        let seen = self.hosts.values().filter(|host| host.unseen.is_none());
        let age = now.since(seen.filter_map(|host| host.answered).min()?);
        (age >= Duration::from_secs(4)).then_some(age)
    }

    fn event(&self, now: &Now, place: usize, at: BootInstant, after: impl OfKind) -> Event {
        Event {
            wall: now.wall_of(at).timestamp(),
            boot_ns: at,
            ..Event::now(Some(&self.places[place].1), Source::Cut, None, after)
        }
    }
}

/// Names the interfaces on which a rule does not hold. That stands before the rule, whose end a narrow screen cuts off.
fn open_in_words(part: &CutStatus, rule: &RuleStatus) -> String {
    let hooks = part.hooks.iter().filter(|hook| hook.enforces(rule));
    let lapses = hooks
        .filter_map(|hook| Some(format!("{} {}; ", hook.interface, hook.lapse()?.word().to_uppercase())));
    lapses.collect::<BTreeSet<_>>().into_iter().collect()
}

fn applied(part: &CutStatus) -> Applied {
    Applied {
        cut: part.id.to_string(),
        deadline: part.deadline,
        backend: part.rules.first().map_or_default(|rule| rule.backend.to_string()),
        hooks: part.hooks.iter().map(ToString::to_string).collect(),
        rules: part.rules.iter().map(|rule| rule.rule.clone()).collect(),
        edges: Vec::new(),
        closed_sockets: None,
        within_us: None,
        clock_error_us: None,
    }
}
