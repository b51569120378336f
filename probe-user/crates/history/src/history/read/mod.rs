//! Reads a [`History`] from the events of a run.

mod clients;
mod down_hosts;
mod roles;
mod rows;
mod unseen_members;

pub(crate) use clients::read_client;
pub use down_hosts::went_down_with_its_node;
pub use rows::rows_found_events;
pub use unseen_members::unseen;

use std::collections::{BTreeMap, BTreeSet};

use super::{ApplicationHistory, CutByHand, History, Layout, Replication, RoleHistory};
use crate::{
    Coverage, Reader, Unseen, View, WRITE_PAUSE, Wal, Zero, ZeroFrom, checkpoint, clean_up, copies::diverged,
    cut_ends, fencings, first_fault, put_back, recording,
};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{
    Checkpoint, EndedBy, Environment, Event, EventKind, FaultEnded, GapCause, Observation, Reverted,
    RowsUnread, Watched,
};
use netsplit_spec::{clients::APP, system::SystemFacts};

impl History {
    /// `ordered` must be in order. `zero` is the run's zero.
    pub fn of(ordered: &[&Event], zero: Zero) -> Self {
        let coverage = Coverage::of(ordered);
        let zero = Zero { at: zero.or_first_fault(ordered), ..zero };
        let end = ordered.last().map_or(zero.at, |last| last.boot_ns);
        let mut history = Self {
            clients: clients::read_clients(ordered, &coverage),
            last_takeover: last_takeover(ordered).filter(|at| *at >= zero.at),
            kubernetes_gaps: kubernetes_gaps(&coverage),
            no_client: no_client(ordered),
            unread: unread(ordered),
            roles: RoleHistory::read(ordered, &coverage, zero),
            diverged: diverged(ordered),
            cuts: cuts(ordered),
            fencings: fencings(ordered),
            went_down: down_hosts::went_down(ordered),
            clean_up: clean_up(ordered),
            fault: if recording(ordered).is_some() { Some((zero.at, end)) } else { fault(ordered) },
            peers: peers_before(ordered, zero.at),
            has_own_fault: first_fault(ordered).is_some(),
            other_cuts: CutByHand::all(ordered),
            undone: undone(ordered),
            layout: Layout::read(ordered),
            readers: Reader::all(ordered, &coverage, end),
            wal: Wal::of(ordered, &coverage),
            applications: ApplicationHistory::all(ordered, &coverage, zero),
            reverts: reverts(ordered),
            ..Self::default()
        };
        for client in &mut history.clients {
            let mut gaps =
                client.gaps.iter().filter(|gap| !went_down_with_its_node(client, gap, &history.fencings));
            let long = gaps.find(|gap| gap.is_long() && gap.end() > zero.at);
            client.unseen = long.map(|gap| gap.why.clone());
        }
        let stores = rows::Stores::read(ordered);
        stores.compare(&mut history.clients);
        (history.kept, history.twice) = (stores.kept(), stores.twice());
        history.was_read_too_early = history.roles.by_clients && history.is_read_too_early(ordered);
        history.any_site.extend(history.sites_as_one());
        history.replication = Replication::of(&history, ordered, &coverage, zero);
        history
    }

    /// Returns whether the rows were read before a takeover, or in an outage that no takeover had ended yet.
    fn is_read_too_early(&self, ordered: &[&Event]) -> bool {
        let last = self.client(APP).and_then(|app| app.acknowledged().last());
        let Some((last, end)) = last.zip(checkpoint(ordered, Checkpoint::End)) else { return false };
        let extra = ordered.iter().find_map(|event| event.after()).map(Environment::extra_pause);
        let read = ordered.iter().rfind(|event| event.kind() == EventKind::RowsKept).map(|it| it.boot_ns);
        match self.last_takeover.filter(|at| *at > last.end) {
            Some(takeover) => read.is_some_and(|read| read < takeover),
            None => {
                end.since(last.end) >= WRITE_PAUSE + extra.unwrap_or_default() || self.may_still_elect(end)
            }
        }
    }

    /// Returns whether `app` was behind a cut so shortly before this moment that the other side can still be electing. Its writes to the
    /// old leader do not show that.
    fn may_still_elect(&self, moment: BootInstant) -> bool {
        let mut gaps = self.client(APP).into_iter().flat_map(|app| &app.gaps);
        self.last_takeover.is_none()
            && gaps
                .any(|gap| gap.cause == GapCause::NoAnswer && moment.since(gap.end()) < self.layout.failover)
    }
}

fn undone(ordered: &[&Event]) -> Vec<BootInstant> {
    let clean_up = clean_up(ordered);
    let is_undone = |event: &&&Event| {
        event.after::<FaultEnded>().is_some_and(|end| match end.by {
            EndedBy::Other => end.deadline.is_none_or(|deadline| event.boot_ns < deadline),
            EndedBy::Netsplit => clean_up.is_some_and(|at| at < event.boot_ns),
            _ => false,
        })
    };
    ordered.iter().filter(is_undone).map(|event| event.boot_ns).collect()
}

/// Returns when the lead last went from one node to another.
fn last_takeover(ordered: &[&Event]) -> Option<BootInstant> {
    let (at, _) = leaders(ordered).into_iter().skip(1).next_back()?;
    Some(at)
}

/// Returns the first leader, and each that took the lead from another node.
pub(super) fn leaders(ordered: &[&Event]) -> Vec<(BootInstant, String)> {
    let mut view = View::default();
    let mut leaders: Vec<(BootInstant, String)> = Vec::new();
    for event in ordered.iter().filter(|event| View::moves_the_lead(event.kind())) {
        view.take(event);
        if let Some(holder) = view.holder()
            && leaders.last().is_none_or(|(_, last)| last != holder)
        {
            leaders.push((event.boot_ns, holder.to_owned()));
        }
    }
    leaders
}

fn kubernetes_gaps(coverage: &Coverage) -> Vec<Unseen> {
    coverage
        .all()
        .iter()
        .filter(|gap| matches!(gap.of, Watched::Pod(_) | Watched::Service))
        .cloned()
        .collect()
}

/// Returns the nodes that were peers just before a moment.
fn peers_before(ordered: &[&Event], at: BootInstant) -> Vec<String> {
    let view = View::after(ordered.iter().copied().take_while(|event| event.boot_ns < at));
    view.roles.peers().into_iter().map(str::to_owned).collect()
}

/// Returns when cuts were ended by the run or by their leases. If a cut ends with a reset of its host, that is the cluster's own reaction.
fn reverts(ordered: &[&Event]) -> Vec<BootInstant> {
    cut_ends(ordered)
        .filter(|(_, end)| ![Reverted::RESET, Reverted::POD_GONE].contains(&end.why.as_str()))
        .map(|(at, _)| at)
        .collect()
}

/// Returns the beginning and the end of each cut on each node.
fn cuts(ordered: &[&Event]) -> Vec<(BootInstant, BootInstant)> {
    let mut open = BTreeMap::new();
    let mut cuts = Vec::new();
    for event in ordered {
        match &event.observation {
            Observation::Applied(applied) => {
                open.insert((&applied.after.cut, &event.node), event.boot_ns);
            }
            Observation::Reverted(end) => {
                cuts.extend(open.remove(&(&end.after.cut, &event.node)).map(|begin| (begin, event.boot_ns)));
            }
            _ => {}
        }
    }
    let end = ordered.last().map_or_default(|event| event.boot_ns);
    cuts.extend(open.into_values().map(|begin| (begin, end)));
    cuts
}

/// Returns the time of the fault. It ends with the last revert. The effect of an action has no such end, so it lasts as long as the steps.
fn fault(ordered: &[&Event]) -> Option<(BootInstant, BootInstant)> {
    let begin = first_fault(ordered)?;
    let last_report = ordered.iter().rfind(|event| event.kind() == EventKind::Reverted).map(|it| it.boot_ns);
    let reverted = cut_ends(ordered).map(|(at, _)| at).max().filter(|_| last_report == put_back(ordered));
    Some((begin, reverted.or(checkpoint(ordered, Checkpoint::PutBack)).or(Some(ordered.last()?.boot_ns))?))
}

fn system<'e>(ordered: &[&'e Event]) -> Option<&'e SystemFacts> {
    ordered.iter().find_map(|event| event.after::<Environment>())?.system.as_ref()
}

fn unread(ordered: &[&Event]) -> Option<String> {
    let said = || ordered.iter().rev().find_map(|event| Some(event.after::<RowsUnread>()?.why.as_str()));
    system(ordered).and_then(SystemFacts::why_unread).or_else(said).map(str::to_owned)
}

/// Returns whether the run was on a standby cluster, which only replays another one.
fn on_standby_cluster(ordered: &[&Event]) -> bool {
    let environment = ordered.iter().find_map(|event| event.after::<Environment>());
    environment.is_some_and(|on| on.patroni.standby_cluster.is_some())
}

/// Returns why a record has no writes.
fn no_client(ordered: &[&Event]) -> &'static str {
    let by_clients = system(ordered).filter(|system| system.kind.profile().is_probed_by_writes);
    if let Some(why) = by_clients.and_then(SystemFacts::why_no_client) {
        return why;
    }
    if on_standby_cluster(ordered) {
        "clients cannot write to a standby cluster"
    } else if recording(ordered).is_some_and(|recording| !recording.writes) {
        "it was not measured without `--writes`"
    } else {
        "no client wrote"
    }
}

/// Returns the figures that this run cannot measure because something is not watched. Shown before anything is done to the
/// cluster.
pub fn blind_spots(ordered: &[&Event]) -> Vec<String> {
    let now = ordered.last().map_or_default(|event| event.boot_ns);
    let mut spots = Vec::new();
    if !ordered.iter().any(|event| event.write_by(APP).is_some()) {
        let fix = if on_standby_cluster(ordered) || system(ordered).is_some_and(|system| !system.writes) {
            ""
        } else {
            "; `netsplit doctor --cluster` says why, and [client] in the inventory says where clients write"
        };
        spots.push(format!(
            "how long clients cannot write (RTO) and whether acknowledged writes are lost (RPO): {}{fix}",
            no_client(ordered)
        ));
    }
    if let Some(why) = unread(ordered).filter(|_| spots.is_empty()) {
        spots.push(format!("whether acknowledged writes are lost (RPO): {why}"));
    }
    let unseen = unseen(ordered, &Coverage::of(ordered), Zero { at: now, from: ZeroFrom::Start });
    if !unseen.is_empty() {
        let why = unseen.join("; ");
        let kind = system(ordered).map_or_default(|system| system.kind);
        let fix = kind.profile().unseen_member.map_or_default(|fix| format!("; {fix}"));
        spots.push(format!("whether two nodes are writable at the same time (split brain): {why}{fix}"));
    }
    spots
}

/// Returns every member of the cluster, even if the inventory does not name it.
pub(super) fn members(ordered: &[&Event]) -> BTreeSet<String> {
    let mut members = BTreeSet::new();
    for event in ordered {
        match &event.observation {
            Observation::Environment(on) => {
                let witnesses = on.after.system.as_ref().map_or(&[][..], |system| &system.witnesses);
                members.extend(on.after.nodes.iter().filter(|node| !witnesses.contains(node)).cloned());
            }
            Observation::MemberKey(key) if key.after.is_some() => members.extend(event.node.clone()),
            Observation::List(list) => members.extend(list.after.0.members.keys().cloned()),
            Observation::Cluster(view) => members.extend(view.after.members.keys().cloned()),
            _ => {}
        }
    }
    members
}
