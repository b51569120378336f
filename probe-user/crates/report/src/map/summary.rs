//! What every format says of a map.

use std::{collections::BTreeSet, time::Duration};

use super::{cell, classes, grade::Grade};
use crate::{WarnedRuns, system::tested};
use netsplit_run::{
    crew::about,
    map::{CutResult, Flow, MachineRole, MapResult, MapTrial, Shape, Tier, TierResult},
};
use netsplit_spec::document::counted;

/// A flow with its cuts: drop, reject, and reset if it is of TCP.
pub(super) struct FlowRow<'r> {
    pub(super) flow: Flow,
    pub(super) cuts: Vec<&'r CutResult>,
    pub(super) only_in_a_failover: bool,
    /// Whether either node can open the flow's connections.
    can_turn: bool,
}

impl FlowRow<'_> {
    pub(super) fn actions_differ(&self) -> bool {
        !self.can_turn && cell::actions_differ(&self.cuts)
    }

    pub(super) fn grade(&self) -> Grade {
        Grade::worst(&self.cuts)
    }

    pub(super) fn title(&self) -> &str {
        &self.cuts[0].title
    }
}

/// Returns the flows, the worst first.
pub(super) fn flows(result: &MapResult) -> Vec<FlowRow<'_>> {
    let mut rows: Vec<FlowRow<'_>> = Vec::new();
    for cut in &result.cuts {
        let Shape::Flow(flow, _) = cut.shape else { continue };
        if let Some(row) = rows.iter_mut().find(|row| row.flow == flow) {
            row.cuts.push(cut);
        } else {
            let only_in_a_failover =
                result.flows.iter().any(|seen| seen.flow == flow && seen.only_in_a_failover);
            let can_turn = result.flows.iter().any(|seen| seen.can_turn && seen.flow.port == flow.port);
            rows.push(FlowRow { flow, cuts: vec![cut], only_in_a_failover, can_turn });
        }
    }
    rows.sort_by_key(FlowRow::grade);
    rows
}

/// Returns the smallest harmful partitions, the worst first.
pub(super) fn smallest(result: &MapResult) -> Vec<&CutResult> {
    let mut cuts: Vec<_> = result.cuts.iter().filter(|cut| cut.is_smallest).collect();
    cuts.sort_by_key(|cut| (Grade::of(cut), cut.links.len()));
    cuts
}

/// Returns the name of the system, or a general word.
pub(super) fn subject(result: &MapResult) -> String {
    result.environment.as_ref().and_then(tested).unwrap_or_else(|| "the cluster".to_owned())
}

/// Names the machines by their roles, such as `leader, 2 × standby, store`.
pub(super) fn machines(result: &MapResult) -> String {
    let layout = &result.machines;
    let places: Vec<_> = (0..layout.0.len()).collect();
    let classes = places.chunk_by(|one, other| layout.class(*one) == layout.class(*other));
    let each = classes.map(|same| match same.len() {
        1 => layout.label(same[0]),
        count => format!("{count} × {}", layout.label(same[0])),
    });
    each.collect::<Vec<_>>().join(", ")
}

fn all_runs(result: &MapResult) -> impl Iterator<Item = &MapTrial> {
    let of_failovers = result.cuts.iter().flat_map(|cut| &cut.next_failover).flat_map(|next| &next.runs);
    result.cuts.iter().flat_map(|cut| &cut.runs).chain(of_failovers).chain(&result.failovers_without_cut)
}

/// Says how much work the map was.
pub(super) fn effort(result: &MapResult) -> String {
    let runs = counted(all_runs(result).count(), "run");
    format!("{runs} in {:.0} min, {} at a time", result.took_s / 60.0, result.labs)
}

/// Says how long the shortest cut lasted.
pub(super) fn hold(result: &MapResult) -> Option<String> {
    let seconds = result.cuts.iter().flat_map(|cut| &cut.runs).map(|run| run.times.hold_s).min()?;
    Some(format!("Each cut lasted {seconds} s or more."))
}

pub(super) fn heading(tier: Tier) -> &'static str {
    match tier {
        Tier::Flows => "Flows",
        Tier::Links => "Links",
        Tier::All => "All other sets of links",
        Tier::Failovers => "Failovers",
    }
}

/// Returns the number of a tier's cuts in words.
pub(super) fn size(result: &MapResult, tier: &TierResult) -> String {
    if tier.tier == Tier::Failovers {
        return "the drops that do no harm".to_owned();
    }
    let more = if tier.has_more { "more than " } else { "" };
    format!("{more}{}", counted(result.cuts_of(tier.tier).count(), "cut"))
}

/// Says how much of a tier was tried, and what came of it.
pub(super) fn state(result: &MapResult, tier: &TierResult) -> String {
    if tier.tier == Tier::Failovers {
        return state_of_failovers(result, tier);
    }
    let count = |is: fn(&CutResult) -> bool| result.cuts_of(tier.tier).filter(|cut| is(cut)).count();
    let (size, tried) = (size(result, tier), count(|cut| !cut.runs.is_empty()));
    if count(|_| true) == 0 {
        return "there are none.".to_owned();
    }
    let left = about(Duration::from_secs(tier.left_s));
    if tried == 0 {
        return format!("{size}, not tried; they take {left}.");
    }
    let mut facts = vec![format!("{} survived", count(CutResult::is_survived))];
    let others = [
        ("harmful", count(|cut| !cut.harms().is_empty())),
        ("unknown", count(|cut| cut.harm.is_none() && !cut.runs.is_empty())),
    ];
    facts
        .extend(others.iter().filter(|(_, count)| *count > 0).map(|(word, count)| format!("{count} {word}")));
    let facts = facts.join(", ");
    if result.complete.contains(&tier.tier) {
        format!("complete, {size}: {facts}.")
    } else {
        let open = if tried == count(|_| true) && !tier.has_more { " Some need another run." } else { "" };
        format!("NOT complete, {tried} of {size} tried: {facts}.{open}")
    }
}

fn state_of_failovers(result: &MapResult, tier: &TierResult) -> String {
    let Some(usual) = classes::usual_failover(result) else {
        let fix = if tier.is_wanted {
            ""
        } else {
            " `--tiers failovers` lets the leader fail under the cuts that do no harm."
        };
        return format!("not tried.{fix}");
    };
    let tried = counted(result.cuts.iter().flat_map(|cut| &cut.next_failover).count(), "cut");
    let state = if result.complete.contains(&tier.tier) { "complete" } else { "NOT complete" };
    format!("{state}, {tried} tried. {usual}")
}

/// Returns what a reader has to know of the survey.
pub(super) fn caveat(result: &MapResult) -> Option<&'static str> {
    if result.machines.0.is_empty() {
        Some("netsplit has not watched the cluster yet, so it knows no cut.")
    } else if result.has_seen_a_failover {
        None
    } else {
        Some("netsplit has seen no failover. Connections that only a failover needs are missing.")
    }
}

/// Returns a line about the runs that have a warning.
pub(super) fn warned(result: &MapResult) -> Option<String> {
    let runs = all_runs(result).filter_map(|run| Some((run.directory.clone(), &run.decided()?.figures)));
    Some(WarnedRuns::among(runs)?.in_words())
}

/// Says what the map leaves out.
pub(super) fn scope(result: &MapResult) -> Vec<String> {
    let mut lines = vec![
        "A flow (→) is a TCP or UDP connection to one port. A link (✂) is all traffic between two machines."
            .to_owned(),
        "A cut hits one machine of its kind.".to_owned(),
        "Rare connections and later harm can be missing.".to_owned(),
    ];
    let has_shards = result.machines.0.iter().any(|machine| machine.role == MachineRole::ShardLeader);
    if has_shards && result.leader_loss.is_some() {
        lines.push("Only the first shard loses its leader.".to_owned());
    }
    if result.machines.lacks_upstreams() {
        lines.push("This map takes the upstream of a cascade for an ordinary node, so its cuts can be missing. A new map has them.".to_owned());
    }
    if result.machines.0.iter().any(|machine| machine.role == MachineRole::Store) {
        lines[1] += " The store is the DCS.";
    }
    let ports: BTreeSet<_> =
        result.flows.iter().filter(|seen| seen.can_turn).map(|seen| seen.flow.port).collect();
    for port in ports {
        lines.push(format!(
            "Roles do not decide who connects to port {port}. Another leader can have other flows."
        ));
    }
    let outcomes: Vec<_> = result.cuts.iter().filter_map(CutResult::worst_run).collect();
    if !outcomes.is_empty() && outcomes.iter().all(|(_, outcome)| outcome.figures.stale_reads.is_none()) {
        lines.push(
            "Whether a node falls behind under a cut is unknown: that needs a reader in [[clients]]."
                .to_owned(),
        );
    }
    lines
}

/// Returns the cuts of links that have a run, the worst first.
pub(super) fn tried_partitions(result: &MapResult) -> Vec<&CutResult> {
    let mut cuts: Vec<_> =
        result.cuts.iter().filter(|cut| cut.tier != Tier::Flows && !cut.runs.is_empty()).collect();
    cuts.sort_by_key(|cut| (Grade::of(cut), cut.links.len()));
    cuts
}
