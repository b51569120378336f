//! Compares the figures of one scenario.

use std::collections::{BTreeMap, BTreeSet};

use super::{Change, Difference, Noise, Quantity, Trend, side::RunOfSide};
use netsplit_history::{Accepted, Figure, FigureKind, FigureUnit, Figures, HARMFUL_WAIT, WRITE_PAUSE};

type Readings = BTreeMap<Quantity, Figure>;

/// Returns the changes of figures and their limits. Each new run is held against the worst old one.
pub(super) fn changes(new_runs: &[&RunOfSide], old_runs: &[&RunOfSide], noise: Noise) -> Vec<Change> {
    let runs = [new_runs, old_runs].concat();
    let with_sums = runs.iter().any(|run| has_sums(&run.result.figures));
    let new: Vec<_> = new_runs.iter().map(|run| readings(run, with_sums)).collect();
    let old: Vec<_> = old_runs.iter().map(|run| readings(run, with_sums)).collect();

    let mut changes = Vec::new();
    for measure in measures_in_order(&new, &old) {
        let is_ignored = limit(measure, &new).is_none() && is_by_chance(measure.kind(), &runs);
        let is_measured = new.iter().any(|run| run.contains_key(measure));
        if is_measured || is_ignored {
            changes.extend(loosened_limit(measure, &new, &old));
        }
        if !is_ignored {
            changes.extend(worst_change(measure, &new, &old, noise));
        }
    }
    changes
}

/// Returns whether the figures have the number of all outages, or their total length.
fn has_sums(figures: &Figures) -> bool {
    figures.total_outage.is_some() || figures.outages.is_some()
}

/// Returns the measures of all runs by their kinds. The run's own figure comes first in its kind, before those of groups, for example.
fn measures_in_order<'r>(new: &'r [Readings], old: &'r [Readings]) -> Vec<&'r Quantity> {
    let distinct: BTreeSet<_> = new.iter().chain(old).flat_map(Readings::keys).collect();
    let mut measures: Vec<_> = distinct.into_iter().collect();
    measures.sort_by_key(|measure| (measure.kind(), !matches!(measure, Quantity::Figure(_))));
    measures
}

/// Returns the limit of the first run that has one for this measure.
fn limit(measure: &Quantity, runs: &[Readings]) -> Option<f64> {
    runs.iter().find_map(|run| run.get(measure)?.limit)
}

/// Returns a change if the old runs had a limit, and the new ones have a higher one or none.
fn loosened_limit(measure: &Quantity, new: &[Readings], old: &[Readings]) -> Option<Change> {
    let old_limit = limit(measure, old)?;
    let new_limit = limit(measure, new);
    let is_loosened = new_limit.is_none_or(|new_limit| new_limit > old_limit);
    if !is_loosened {
        return None;
    }
    let difference = Difference::LoosenedLimit { measure: measure.clone(), old: old_limit, new: new_limit };
    Some(Change { trend: Trend::Changed, difference })
}

/// Returns the change of the new run with the worst trend.
fn worst_change(measure: &Quantity, new: &[Readings], old: &[Readings], noise: Noise) -> Option<Change> {
    let changes = new.iter().map(|run| against_all(measure, run.get(measure), old, noise));
    changes.max_by_key(|change| change.trend)
}

/// Returns whether chance decides a figure of these runs, such as the node that a reader is connected to.
fn is_by_chance(kind: FigureKind, runs: &[&RunOfSide]) -> bool {
    match kind {
        FigureKind::StaleReads | FigureKind::Latency => true,
        FigureKind::Unreplicated | FigureKind::ReadOutage => {
            !runs.iter().any(|run| kind.shows_harm(&run.result.figures))
        }
        _ => false,
    }
}

fn against_all(measure: &Quantity, new: Option<&Figure>, earlier: &[Readings], noise: Noise) -> Change {
    let against = |old: Option<&Figure>| {
        let margin = margin(measure, value(old).unwrap_or(0.0).min(value(new).unwrap_or(0.0)), noise);
        let difference =
            Difference::Figure { measure: measure.clone(), old: old.cloned(), new: new.cloned(), margin };
        Change { trend: trend(measure, new, old, margin), difference }
    };
    let mut figures = earlier.iter().map(|run| run.get(measure));
    let known = figures.clone().filter(|old| value(*old).is_some());
    known.map(against).min_by_key(|change| change.trend).unwrap_or_else(|| against(figures.next().flatten()))
}

fn value(figure: Option<&Figure>) -> Option<f64> {
    figure?.value
}

/// Returns by how much a value can exceed the `smaller` one by chance.
fn margin(measure: &Quantity, smaller: f64, noise: Noise) -> f64 {
    let pause = WRITE_PAUSE.as_secs_f64();
    match measure {
        Quantity::Figure(FigureKind::Outages) => 1.0,
        Quantity::Figure(FigureKind::Latency) => smaller / 2.0,
        Quantity::Figure(FigureKind::Unreplicated | FigureKind::ReadOutage) if smaller < pause => {
            noise.seconds().min(HARMFUL_WAIT.as_secs_f64() - pause)
        }
        // A client on a machine that dies can have one write on its way to the standbys.
        Quantity::UncountedLostWrites if smaller <= 0.0 => 1.0,
        _ if measure.is_harm() && smaller <= 0.0 => 0.0,
        _ if measure.kind().row().unit == FigureUnit::Writes => noise.writes(),
        // The cluster's timings explain the length of an outage, but not that there is one.
        _ if !measure.is_harm() && smaller < pause => pause,
        _ => noise.seconds(),
    }
}

fn trend(measure: &Quantity, new: Option<&Figure>, old: Option<&Figure>, margin: f64) -> Trend {
    let accepted = |figure: Option<&Figure>| figure.map_or(Accepted::Yes, |figure| figure.accepted);
    let is_less_accepted = accepted(new) > accepted(old);
    let Some((old, before)) = old.zip(value(old)) else {
        // The earlier run may have had only one client.
        let is_of_new_client = matches!(measure, Quantity::UncountedLostWrites | Quantity::SeenThenLost);
        let is_harm = measure.is_harm() && !is_of_new_client && value(new) > Some(0.0);
        return if is_harm || is_less_accepted {
            Trend::Worse
        } else if accepted(new) < accepted(old) || value(new) > Some(0.0) {
            Trend::Changed
        } else {
            Trend::Same
        };
    };
    // If all clients count now, the RPO has their writes.
    if new.is_none() && matches!(measure, Quantity::UncountedLostWrites | Quantity::SeenThenLost) {
        return Trend::Changed;
    }
    let Some((new, after)) = new.zip(value(new)) else { return Trend::Worse };
    // A row keeps its fault until the limit has passed, so a higher limit raises the bound of a known finding.
    let is_cut_short = |figure: &Figure| figure.at_least && figure.accepted == Accepted::No;
    if is_cut_short(new) && is_cut_short(old) && new.limit > old.limit {
        return Trend::Changed;
    }
    if after > before + margin || (new.at_least && !old.at_least) {
        return Trend::Worse;
    }
    let has_crossed = new.limit.is_some_and(|limit| (before > limit) != (after > limit));
    if is_less_accepted {
        return if has_crossed && after > before { Trend::Noise } else { Trend::Worse };
    }
    // A smaller lower bound says nothing about the real value.
    if !new.at_least && (after < before - margin || (old.at_least && after <= before)) {
        Trend::Better
    } else if has_crossed || (measure.is_harm() && before <= 0.0 && after > 0.0) {
        Trend::Noise
    } else if old.at_least == new.at_least {
        Trend::Same
    } else {
        Trend::Changed
    }
}

fn exactly(count: u64) -> Figure {
    let mut figure = Figure::unknown("");
    figure.value = Some(f64::from(u32::try_from(count).unwrap_or(u32::MAX)));
    figure.judge(None)
}

/// Returns all figures of a run, with those that a result leaves out because nothing was found.
fn readings(run: &RunOfSide, with_sums: bool) -> Readings {
    let mut figures = run.result.figures.clone();
    add_omitted_figures(&mut figures, with_sums);
    let mut readings = Readings::new();
    for (kind, figure) in figures.all() {
        readings.insert(Quantity::Figure(kind), figure.clone());
    }
    if run.result.clients.iter().any(|client| !client.counts) || !figures.uncounted.is_empty() {
        let lost_writes = figures.uncounted.iter().map(|client| client.lost_writes).sum();
        let seen_then_lost = figures.uncounted.iter().map(|client| client.seen_then_lost).sum();
        readings.insert(Quantity::UncountedLostWrites, exactly(lost_writes));
        readings.insert(Quantity::SeenThenLost, exactly(seen_then_lost));
    }
    if let Some(outage) = figures.cluster_outage {
        readings.insert(Quantity::ClusterOutage, outage);
    }
    for application in figures.applications {
        if let Some(outage) = application.outage {
            readings.insert(Quantity::ApplicationOutage(application.name), outage);
        }
    }
    for group in &run.result.groups {
        readings.insert(Quantity::GroupOutage(group.name.to_string()), group.figures.outage.clone());
    }
    readings
}

/// Adds the figures that a result leaves out: counts of zero, and with `with_sums` the sums of a run with at most one outage.
fn add_omitted_figures(figures: &mut Figures, with_sums: bool) {
    figures.stored_twice.get_or_insert_with(|| exactly(0));
    figures.failed_but_stored.get_or_insert_with(|| exactly(0));
    figures.lost_slots.get_or_insert_with(|| exactly(0));
    if with_sums {
        let has_outage = figures.outage.value >= Some(WRITE_PAUSE.as_secs_f64());
        figures.outages.get_or_insert_with(|| exactly(u64::from(has_outage)));
        figures.total_outage.get_or_insert_with(|| figures.outage.clone().judge(None));
    }
}
