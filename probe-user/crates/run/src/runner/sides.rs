//! The side of a cut on which the outside view and the clients are. A source behind the cut speaks only for its side.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use super::attempt::event;
use netsplit_base::clock::BootInstant;
use netsplit_history::{ClientHistory, History, Outage, RESOLUTION, View, before, by_group, in_order, zero};
use netsplit_protocol::events::{Applied, EtcdState, Event, EventKind, Gap, GapCause, Reverted, Watched};
use netsplit_scenario::PreparedScenario;
use netsplit_spec::{
    clients::{APP, BESIDE, NEW_CONNECTIONS, PATIENT, READER},
    cluster::{Inventory, Node, Target},
    policy::{Action, PlannedRule, PortRange, Roles, Targets, resolve},
};

/// The rules of a cut, each with the node that enforces it.
type Rules<'r> = Vec<(&'r str, &'r PlannedRule)>;

/// Returns the nodes from which a cut parts this one, and not everyone else.
fn parted_from<'c>(node: &Node, cluster: &'c Inventory, rules: &Rules<'_>) -> Vec<&'c str> {
    let mut parted = Vec::new();
    for other in &cluster.nodes {
        if other.name == node.name || cuts_all_peers(other, rules) {
            continue;
        }
        if cuts_all_peers(node, rules) || names_peer(node, other, rules) || names_peer(other, node, rules) {
            parted.push(other.name.as_str());
        }
    }
    parted
}

/// Returns whether the node has a rule without peers. Such a rule is for all of them.
fn cuts_all_peers(node: &Node, rules: &Rules<'_>) -> bool {
    rules.iter().any(|(on, rule)| *on == node.name && rule.peers.is_empty())
}

/// Returns whether a rule on the node has the peer's address.
fn names_peer(node: &Node, peer: &Node, rules: &Rules<'_>) -> bool {
    let on_node = rules.iter().filter(|(on, _)| *on == node.name);
    on_node.flat_map(|(_, rule)| &rule.peers).any(|network| network.contains(&peer.address))
}

/// Returns the rules that cut nearly all ports, and so also those of the clients.
fn wide<'r>(rules: &Rules<'r>) -> Rules<'r> {
    let is_wide =
        |ports: &[PortRange]| ports.is_empty() || ports.iter().any(|it| it.last - it.first > u16::MAX / 2);
    let cuts = |rule: &PlannedRule| matches!(rule.action, Action::Drop | Action::Reject | Action::Reset);
    rules
        .iter()
        .copied()
        .filter(|(_, it)| cuts(it) && is_wide(&it.ports) && is_wide(&it.peer_ports))
        .collect()
}

/// Returns the cluster with the best place for the outside view as its last node: the one that the cuts part from the fewest others, and if
/// possible not the leader. A node that they isolate is left out, unless no other one stays up.
pub(super) fn best_last(
    prepared: &PreparedScenario,
    cluster: &Inventory,
    roles: &Roles,
    acted_on: &BTreeSet<&str>,
) -> Inventory {
    let (targets, roles) =
        (Targets { cluster: Some(cluster), local: Target::Local }, roles.clone().at_the_start());
    let plans =
        prepared.policies.iter().flatten().filter_map(|policy| resolve(policy, &targets, &roles).ok());
    let plans: Vec<_> = plans.flat_map(|plan| plan.nodes).collect();
    let all = plans.iter().flat_map(|plan| plan.rules.iter().map(|rule| (&*plan.node, rule))).collect();
    let mut sorted = cluster.clone();
    sorted.nodes.sort_by_cached_key(|node| {
        Reverse((parted_from(node, cluster, &all).len(), roles.leader.as_ref() == Some(&node.name)))
    });
    let is_isolated = |node: &Node| 2 * parted_from(node, cluster, &wide(&all)).len() > cluster.nodes.len();
    let stays_up = |node: &Node| !acted_on.contains(&*node.name);
    if cluster.nodes.iter().any(|node| stays_up(node) && !is_isolated(node)) {
        sorted.nodes.retain(|node| !stays_up(node) || !is_isolated(node));
    }
    sorted
}

/// Returns whether a node that is parted from so many others is on the smaller side.
fn is_behind(others: usize, cluster: &Inventory, leads: bool) -> bool {
    2 * others > cluster.nodes.len() || 2 * others == cluster.nodes.len() && leads
}

/// Warns if a cut of the scenario, with today's roles, leaves the observer's node on its smaller side.
pub fn observer_warning(prepared: &PreparedScenario, cluster: &Inventory, roles: &Roles) -> Option<String> {
    let observer = cluster.observer.as_ref()?;
    let own = cluster.nodes.iter().find(|node| node.transport == observer.transport)?;
    let (targets, roles) =
        (Targets { cluster: Some(cluster), local: Target::Local }, roles.clone().at_the_start());
    let setup = cluster.setup();
    for (step, policy) in prepared.scenario().steps.iter().zip(&prepared.policies) {
        let Some(Ok(plan)) = policy.as_ref().map(|policy| resolve(policy, &targets, &roles)) else {
            continue;
        };
        let planned = plan.nodes.iter().flat_map(|on| on.rules.iter().map(|rule| (&*on.node, rule)));
        let others = parted_from(own, cluster, &planned.filter(|(_, rule)| rule.action.stops()).collect());
        if step.is_for(&setup) && is_behind(others.len(), cluster, roles.leader.as_ref() == Some(&own.name)) {
            return Some(format!(
                "the step `{}` cuts {}, from which netsplit watches the cluster, so the run may end without a verdict; name another \
                 host in [observer]",
                step.in_words(),
                own.name
            ));
        }
    }
    None
}

/// A time in which the observer's node was on the smaller side of a cut.
struct Behind<'c> {
    node: &'c str,
    /// The nodes on the other side.
    others: Vec<&'c str>,
    has_led: bool,
    /// Whether the cut surely had the clients' ports.
    is_wide: bool,
    from: BootInstant,
    to: BootInstant,
}

/// Returns a gap for each time in which the outside view, or a client in its place, could not see the other side of a cut.
pub(super) fn gaps(cluster: &Inventory, events: &[Event]) -> Vec<Event> {
    let ordered = in_order(events);
    let times = times_behind(cluster, &ordered);
    let mut gaps = Vec::new();
    if cluster.profile().lead.is_in_store {
        gaps.extend(times.iter().filter_map(|behind| behind.of_the_view(&ordered)));
    }
    // A client that the operator has put there stands for the applications there.
    let is_placed = cluster.client.as_ref().is_some_and(|client| client.from.is_some());
    if !is_placed && !times.is_empty() {
        gaps.extend(gaps_of_clients(&times, events));
    }
    gaps
}

/// Returns the gaps of the clients that run where the observers do. Those of a group other than the first have its name.
fn gaps_of_clients(times: &[Behind<'_>], events: &[Event]) -> Vec<Event> {
    let mut gaps = Vec::new();
    let Some(zero) = zero(events) else { return gaps };
    for (index, group) in by_group(events).iter().enumerate() {
        let history = History::of(&in_order(&group.events), zero);
        for name in [APP, NEW_CONNECTIONS, PATIENT, READER] {
            let Some(client) = history.client(name) else { continue };
            for gap in times.iter().flat_map(|behind| behind.of_a_client(client, &history)) {
                gaps.push(match group.name {
                    Some(group) if index > 0 => gap.in_group(group),
                    _ => gap,
                });
            }
        }
    }
    gaps
}

fn times_behind<'c>(cluster: &'c Inventory, ordered: &[&Event]) -> Vec<Behind<'c>> {
    let Some(own) = cluster.nodes.iter().find(|node| node.transport == *cluster.observed_from()) else {
        return Vec::new();
    };
    let mut cuts = BTreeMap::<&str, (BootInstant, Option<BootInstant>, Rules<'_>)>::new();
    for event in ordered {
        if let Some((applied, node)) = event.after::<Applied>().zip(event.node.as_deref()) {
            let (.., rules) = cuts.entry(&applied.cut).or_insert((event.boot_ns, None, Vec::new()));
            rules.extend(applied.rules.iter().map(|rule| (node, rule)));
        } else if let Some((_, to, _)) = event.after::<Reverted>().and_then(|end| cuts.get_mut(&*end.cut)) {
            *to = Some(event.boot_ns);
        }
    }
    let behind = |(from, to, rules): (BootInstant, Option<BootInstant>, Rules<'_>)| {
        let others = parted_from(own, cluster, &rules);
        let has_led = View::after(before(ordered, from)).holder() == Some(&own.name);
        let is_wide = parted_from(own, cluster, &wide(&rules)) == others;
        let to = to.or(Some(ordered.last()?.boot_ns))?;
        is_behind(others.len(), cluster, has_led).then_some(Behind {
            node: &own.name,
            others,
            has_led,
            is_wide,
            from,
            to,
        })
    };
    cuts.into_values().filter_map(behind).collect()
}

impl Behind<'_> {
    fn gap(&self, of: Watched, what: &str, from: BootInstant, until: Option<BootInstant>) -> Event {
        let why = format!("{what} on {}, behind the cut; name another host in [observer]", self.node);
        event(Gap { of: vec![of], cause: GapCause::NoAnswer, why, until }).seen_at(from)
    }

    /// Returns a gap if neither the store nor the other side answered. The node's own Patroni answers from an old copy then.
    fn of_the_view(&self, ordered: &[&Event]) -> Option<Event> {
        let mut view = View::default();
        let blind = before(ordered, self.to).filter(|event| View::holds(event.kind())).find(|event| {
            view.take(event);
            let answers = |node: &&str| view.rest.get(*node).is_some_and(|rest| rest.status().is_some());
            event.boot_ns >= self.from && view.etcd != Some(true) && !self.others.iter().any(answers)
        })?;
        let mut later = ordered.iter().filter(|event| event.boot_ns > blind.boot_ns);
        let until = if view.etcd.is_some() {
            later.find(|event| event.after() == Some(&EtcdState::Reachable)).map(|event| event.boot_ns)
        } else {
            let news = later.find(|event| event.kind() == EventKind::LeaderKey && event.boot_ns > self.to);
            Some(news.map_or(self.to + RESOLUTION, |event| event.boot_ns))
        };
        Some(self.gap(Watched::Outside, "its observers ran", self.from, until))
    }

    /// Returns a gap while the client wrote to a leader that only it could reach. Returns another one if it waited until the cut ended, while
    /// the other side took writes.
    fn of_a_client(&self, client: &ClientHistory, history: &History) -> Vec<Event> {
        let mut gaps = Vec::new();
        if client.name == READER {
            if self.is_wide {
                gaps.push(self.gap_of_client(client, self.from, Some(self.to)));
            }
            return gaps;
        }
        let wait = self.wait_until_the_end(client);
        let stopped = wait.map_or(self.to, |wait| wait.begin.max(self.from));
        if self.has_led && self.is_wide && self.from < stopped {
            gaps.push(self.gap_of_client(client, self.from, Some(stopped)));
        }
        if let Some(wait) = wait
            && let Some(acknowledged) = self.first_write_of_other_side(history, stopped)
            && acknowledged < self.to
        {
            gaps.push(self.gap_of_client(client, acknowledged, wait.end));
        }
        gaps
    }

    fn gap_of_client(&self, client: &ClientHistory, from: BootInstant, until: Option<BootInstant>) -> Event {
        self.gap(Watched::Client(client.name.clone()), "the clients ran", from, until)
    }

    /// Returns the client's first outage that began before the cut ended, and lasted about until then or longer.
    fn wait_until_the_end(&self, client: &ClientHistory) -> Option<Outage> {
        let waits = client.waits().into_iter().map(|(_, wait)| wait);
        let lasting = waits.filter(|wait| {
            wait.is_stop() && wait.begin < self.to && wait.end.is_none_or(|end| self.to < end + RESOLUTION)
        });
        lasting.min_by_key(|wait| wait.begin)
    }

    /// Returns when the other side first acknowledged a write that began after this moment.
    fn first_write_of_other_side(&self, history: &History, after: BootInstant) -> Option<BootInstant> {
        let clients = self.others.iter().filter_map(|node| history.client(&format!("{BESIDE}{node}")));
        let first_writes =
            clients.filter_map(|client| client.acknowledged().find(|write| write.begin > after));
        first_writes.map(|write| write.end).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_scenario::Scenario;
    use netsplit_spec::cluster::{Observer, Timings};

    #[test]
    fn a_cut_of_the_observers_node_gets_a_warning() {
        let text = "title = 't'\nexpect = []\nstep = [{ rule = [{ node = '@leader', ports = [5432], action = 'drop' }] }]";
        let prepared =
            PreparedScenario::new(Scenario::parse("s.toml", "s", text).unwrap(), ".".as_ref()).unwrap();
        let node = |last: u8| {
            Node::new(&format!("pg{last}"), format!("ssh:db{last}").parse().unwrap(), [10, 0, 0, last].into())
        };
        let mut cluster = Inventory::new("main", Timings::FAST, (1..=3).map(node).collect());
        cluster.observer = Some(Observer { transport: node(1).transport });
        let warning = |leader| observer_warning(&prepared, &cluster, &Roles::led_by(Some(leader)));
        assert!(warning("pg1").is_some_and(|warning| warning.contains("cuts pg1")));
        assert_eq!(warning("pg2"), None);
    }
}
