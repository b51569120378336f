//! Turns events into lanes: the states of each watched thing over time, for a picture.
//!
//! This is pure and independent of the drawing, which [`page`](super::page) does. Each family has its own file. [`lanes`] puts
//! them in the order of a reader's questions: who accepted writes and what clients saw, what was done, what happened to the cluster, and the
//! state of each node. Seconds count from the run's [zero](netsplit_history::zero), so the lanes of several runs are aligned at
//! their first packet hit.

mod clients;
mod cluster;
mod cut;
mod gaps;
mod marks;
mod model;
mod node;
mod scenario;
mod standbys;
#[cfg(test)]
mod tests;
mod track;
mod writes;

pub(crate) use model::{
    Band, BandKind, Bin, CLIENTS, CLUSTER, CUT_OF, DONE, Lane, Lanes, Mark, Plot, Point, Span, Topic,
};

pub(crate) use cluster::WRITABLE;
#[cfg(test)]
pub(crate) use marks::lane_of;

use netsplit_history::{Coverage, History, View, Zero, by_group, in_order, transitions, zero};
use netsplit_protocol::events::{Environment, Event, NodeRole, OfKind, Payload, State, Writable};
use netsplit_spec::{clients::APP, system::SystemKind};

/// A run's events, sorted by the boot clock, and the zero of its seconds.
struct Record<'e> {
    zero: Zero,
    system: SystemKind,
    coverage: Coverage,
    events: &'e [&'e Event],
}

impl<'e> Record<'e> {
    /// Returns the events with payloads of this type.
    fn of<T: OfKind + 'e>(&self) -> impl Iterator<Item = (&'e Event, &'e T)> {
        self.events.iter().filter_map(|event| Some((*event, event.after()?)))
    }

    fn at(&self, event: &Event) -> f64 {
        self.zero.seconds(event.boot_ns)
    }

    fn begin_s(&self) -> f64 {
        self.events.first().map_or(0.0, |event| self.at(event))
    }

    fn end_s(&self) -> f64 {
        self.events.last().map_or(0.0, |event| self.at(event))
    }
}

/// Returns the lanes of a run; none if there are no events.
pub(crate) fn lanes(events: &[Event]) -> Lanes {
    let (mut all, mut of_groups) = (of_group(events), Vec::new());
    for (place, group) in by_group(events).iter().enumerate() {
        let Some(name) = group.name else { break };
        let mut own = if place == 0 { all.clone() } else { of_group(&group.events) };
        let is_own = |lane: &Lane| {
            lane.group == CLIENTS
                || [Some(cluster::LEADER), NodeRole::LANE, Writable::LANE].contains(&Some(&lane.name))
        };
        if place == 0 {
            all.rows.retain(|lane| !is_own(lane));
        } else {
            all.bands.extend(own.bands.into_iter().filter(|band| band.kind == BandKind::Alarm));
        }
        // A node has lanes only in the groups whose data it has.
        let without_data = View::after(in_order(&group.events)).roles.without_data();
        own.rows.retain(|lane| is_own(lane) && !without_data.contains(&lane.group));
        let named = own.rows.into_iter().map(|lane| {
            let is_of_node = ![CLIENTS, CLUSTER].contains(&lane.group.as_str());
            let label = if is_of_node { format!("{} {}", lane.group, lane.name) } else { lane.name.clone() };
            Lane { group: format!("Group {name}"), name: label, ..lane }
        });
        of_groups.extend(named);
    }
    all.rows.splice(..0, of_groups);
    all
}

fn of_group(events: &[Event]) -> Lanes {
    let Some(zero) = zero(events) else { return Lanes::default() };
    let ordered = in_order(events);
    let system = ordered.iter().find_map(|event| event.after()).map_or_default(Environment::kind);
    let record = Record { zero, system, coverage: Coverage::of(&ordered), events: &ordered };
    let history = History::of(&ordered, zero);
    let (mut rows, cluster): (Vec<_>, _) =
        cluster::lanes(&record, &history).into_iter().partition(|it| it.group == CLIENTS);
    rows.extend(history.client(APP).and_then(|app| writes::lane(&record, app)));
    rows.extend(standbys::lanes(&record, &history));
    rows.extend(clients::lanes(&record, &history));
    rows.extend(scenario::lane(&record));
    rows.extend(scenario::action_lanes(&record));
    rows.extend(cut::lanes(&record));
    rows.extend(cluster);
    for node in nodes(&ordered) {
        rows.extend(node::lanes(&record, &node));
    }
    // Only harm is red. A server that fails is none, as long as clients do not notice.
    let of_servers = rows.iter_mut().filter(|lane| lane.group != CLIENTS).flat_map(|lane| &mut lane.spans);
    for span in of_servers.filter(|span| span.state == State::Bad) {
        span.state = State::Odd;
    }
    let (mut from_s, mut to_s) = (record.begin_s(), record.end_s());
    for span in rows.iter().flat_map(|lane| &lane.spans) {
        (from_s, to_s) = (from_s.min(span.from_s), to_s.max(span.to_s));
    }
    let mut bands = cut::bands(&record);
    bands.extend(scenario::bands(&record));
    bands.extend(cluster::bands(&record, &history));
    marks::place(&mut rows, &record, &transitions(events));
    marks::place_elections(&mut rows, &record);
    Lanes { rows, bands, from_s, to_s, system }
}

/// Returns the nodes in the order of the inventory, then other nodes that were seen.
fn nodes(ordered: &[&Event]) -> Vec<String> {
    let environment = ordered.iter().find_map(|event| event.after::<Environment>());
    let mut nodes = environment.map_or_default(|environment| environment.nodes.clone());
    let seen = |event: &&&Event| View::holds(event.kind()) || event.observation.on_lane().is_some();
    for node in ordered.iter().filter(seen).filter_map(|event| event.node.as_ref()) {
        if !nodes.contains(node) {
            nodes.push(node.clone());
        }
    }
    nodes
}
