//! What came of all runs of a cut, in a few words.

use super::{
    grade::Grade,
    outcome::{has_pause, is_only_slow, of_outcome, of_standbys, old_reads, waiting_place},
};
use netsplit_history::Harm;
use netsplit_run::map::{CutHarm, CutResult, MapOutcome, MapTrial, Tier, action_name, lost_writes};
use netsplit_spec::document::counted;

pub(super) fn decided(cut: &CutResult) -> impl Iterator<Item = &MapOutcome> {
    cut.runs.iter().filter_map(MapTrial::decided)
}

/// Returns what a cell says: what the worst run showed, and on how many runs that rests.
pub(super) fn of_cut(cut: &CutResult) -> String {
    of_cuts(&[cut])
}

/// Does the same for cuts that differ only in their actions, and have the same result.
fn of_cuts(cuts: &[&CutResult]) -> String {
    let Some((_, worst)) = cuts[0].worst_run() else {
        return if cuts[0].runs.is_empty() { "not tried" } else { "unknown" }.to_owned();
    };
    let words = of_outcome(worst);
    let (others, same): (Vec<_>, Vec<_>) =
        cuts.iter().flat_map(|cut| decided(cut)).partition(|other| differ(other, worst));
    let mut notes = vec![how_often(cuts[0], &same, &others)];
    let unlike =
        others.iter().find(|other| other.harm.is_empty() || other.harm.first() != worst.harm.first());
    if let Some(other) = unlike.or(others.first()) {
        notes.push(format!("another: {}", of_outcome(other)));
    }
    if cuts.iter().filter_map(|cut| cut.worst_run()).any(|(_, other)| of_outcome(other) != words) {
        notes.push(format!("measured with {}", action_name(cuts[0].action)));
    }
    if worst.harm.is_empty() {
        notes.extend(missing_runs(cuts));
    }
    format!("{words} ({})", notes.join("; "))
}

/// Counts the runs with the same result as the worst one, and says what can explain the others.
fn how_often(cut: &CutResult, same: &[&MapOutcome], others: &[&MapOutcome]) -> String {
    if others.is_empty() {
        return counted(same.len(), "run");
    }
    let mut words = format!("{} of {} runs", same.len(), same.len() + others.len());
    match (has_cut_node_won(same), has_cut_node_won(others)) {
        (Some(true), Some(false)) => words += ", when the cut node took over",
        (Some(false), Some(true)) => words += ", when a node outside the cut took over",
        _ => {}
    }
    if may_be_a_split_vote(cut) {
        words += ", which can be a split vote";
    }
    words
}

/// Returns whether the new leader was a node of the cut. `None` if the runs differ in that, or if one had no new leader.
fn has_cut_node_won(outcomes: &[&MapOutcome]) -> Option<bool> {
    let mut answers = Vec::new();
    for outcome in outcomes {
        let takeover = outcome.takeover.as_ref()?;
        takeover.successor.as_ref()?;
        answers.push(takeover.successor_in_cut.is_some());
    }
    answers.dedup();
    if let [answer] = answers[..] { Some(answer) } else { None }
}

/// Says why the runs of a survived cut are not enough.
fn missing_runs(cuts: &[&CutResult]) -> Option<String> {
    if let Some(next) = &cuts[0].next_failover
        && cuts[0].tier == Tier::Failovers
        && !next.never_led.is_empty()
    {
        return Some(format!("the {} never took over", next.never_led.join(" and the ")));
    }
    cuts.iter().any(|cut| cut.needs_more_runs).then(|| "needs more".to_owned())
}

/// Returns whether no node took over in one run, and three or more others had no harm.
pub(super) fn may_be_a_split_vote(cut: &CutResult) -> bool {
    let (calm, harmful): (Vec<_>, Vec<_>) = decided(cut).partition(|outcome| outcome.harm.is_empty());
    let [only] = harmful[..] else { return false };
    calm.len() >= 3 && only.takeover.as_ref().is_some_and(|takeover| takeover.successor.is_none())
}

fn differ(one: &MapOutcome, other: &MapOutcome) -> bool {
    one.harm != other.harm || one.harm.is_empty() && one.has_failover != other.has_failover
}

/// All that a cell says, except its figures.
#[derive(PartialEq)]
struct Gist<'c> {
    harm: Option<&'c [CutHarm]>,
    grade: Grade,
    /// Whether writes paused, reads were old, and the cut was idle. Only a cut without harm and failover has them.
    traces: Option<[bool; 3]>,
    a_place_waits: bool,
    runs_differ: bool,
    is_tried: bool,
}

fn gist(cut: &CutResult) -> Gist<'_> {
    let worst = cut.worst_run().map(|(_, outcome)| outcome);
    let survived = worst.filter(|outcome| outcome.harm.is_empty());
    let calm = survived.filter(|outcome| !outcome.has_failover);
    Gist {
        harm: cut.harm.as_deref(),
        grade: Grade::now(cut),
        traces: calm.map(|outcome| [has_pause(outcome), old_reads(outcome).is_some(), outcome.is_idle]),
        a_place_waits: survived.and_then(waiting_place).is_some(),
        runs_differ: worst.is_some_and(|worst| decided(cut).any(|other| differ(other, worst))),
        is_tried: !cut.runs.is_empty(),
    }
}

/// Returns the worst harm in two or three words, for a drawing.
pub(super) fn headline(cuts: &[&CutResult]) -> &'static str {
    let mut harmed =
        cuts.iter().filter_map(|cut| Some(cut.worst_run()?.1)).filter(|outcome| !outcome.harm.is_empty());
    let worst = cuts.iter().flat_map(|cut| cut.harms()).min().copied();
    match worst.map(CutHarm::kind) {
        _ if worst == Some(CutHarm::OUTAGE_UNTIL_HEALED) => "no writes",
        Some(Harm::WrongData) if harmed.any(|outcome| lost_writes(&outcome.figures) > 0.0) => "lost writes",
        Some(Harm::WrongData) => "wrong data",
        Some(Harm::Outage) if harmed.all(|outcome| is_only_slow(&outcome.figures)) => "slow writes",
        Some(Harm::SplitBrain) => "two primaries",
        Some(Harm::NoRecovery) => "no recovery",
        Some(Harm::Outage) => "no writes",
        Some(Harm::PartialOutage) => "partial outage",
        Some(Harm::Unreplicated | Harm::StaleReads) => {
            harmed.next().map_or("stale reads", |outcome| of_standbys(&outcome.figures))
        }
        None if Grade::worst(cuts) == Grade::Latent => "next failover",
        None if Grade::worst(cuts) == Grade::Failover => "failover",
        None => "",
    }
}

/// Groups the cuts of one flow by their result. Returns the words of each group, and its first cut. The words name the actions, unless all
/// cuts agree.
pub(super) fn by_result<'c>(cuts: &[&'c CutResult]) -> Vec<(String, &'c CutResult)> {
    let mut groups: Vec<Vec<&CutResult>> = Vec::new();
    for cut in cuts {
        match groups.iter_mut().find(|group| gist(group[0]) == gist(cut)) {
            Some(group) => group.push(cut),
            None => groups.push(vec![cut]),
        }
    }
    let named = |group: &Vec<&'c CutResult>| {
        let mut words = of_cuts(group);
        if groups.len() > 1 {
            let actions: Vec<_> = group.iter().map(|cut| action_name(cut.action)).collect();
            words = format!("{}: {words}", actions.join(", "));
        }
        (words, group[0])
    };
    groups.iter().map(named).collect()
}

/// Returns whether the actions that were tried on one flow had different results, which chance does not explain.
pub(super) fn actions_differ(cuts: &[&CutResult]) -> bool {
    let has_hit = |cut: &&CutResult| cut.worst_run().is_some_and(|(_, outcome)| !outcome.is_idle);
    let known: Vec<_> = cuts.iter().copied().filter(has_hit).collect();
    let is_steady = |cut: &&CutResult| {
        !cut.needs_more_runs && decided(cut).all(|outcome| outcome.harm.is_empty() == cut.is_survived())
    };
    let steady: Vec<_> = known.into_iter().filter(is_steady).collect();
    by_result(&steady).len() > 1
}
