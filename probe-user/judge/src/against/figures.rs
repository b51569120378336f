//! Compares the figures of one scenario.

use std::collections::{BTreeMap, BTreeSet};

use super::{Change, Difference, Measure, Noise, Trend, side::Run};
use netsplit_record::{Accepted, Figure, FigureKind, FigureUnit, HARMFUL_WAIT, Uncounted, WRITE_PAUSE};

type Readings = BTreeMap<Measure, Figure>;

/// Returns the changes of figures and their limits. Each new run is held against the worst old one.
pub(super) fn changes(new: &[&Run], old: &[&Run], noise: Noise) -> Vec<Change> {
    let runs = [new, old].concat();
    let with_sums = runs
        .iter()
        .any(|run| run.result.figures.total_outage.is_some() || run.result.figures.outages.is_some());
    let [new, old] =
        [new, old].map(|runs| runs.iter().map(|run| readings(run, with_sums)).collect::<Vec<_>>());
    let measures: BTreeSet<_> = new.iter().chain(&old).flat_map(Readings::keys).collect();
    let mut measures = Vec::from_iter(measures);
    measures.sort_by_key(|measure| (measure.kind(), !matches!(measure, Measure::Figure(_))));
    let mut all = Vec::new();
    for measure in measures {
        let limit = |side: &[Readings]| side.iter().find_map(|run| run.get(measure)?.limit);
        let allowed = limit(&new);
        let is_measured = new.iter().any(|run| run.contains_key(measure));
        let is_ignored = allowed.is_none() && is_by_chance(measure.kind(), &runs);
        if let Some(before) = limit(&old)
            && (is_measured || is_ignored)
            && allowed.is_none_or(|allowed| allowed > before)
        {
            let difference =
                Difference::LoosenedLimit { measure: measure.clone(), old: before, new: allowed };
            all.push(Change { trend: Trend::Changed, difference });
        }
        if !is_ignored {
            let each = new.iter().map(|run| against_all(measure, run.get(measure), &old, noise));
            all.extend(each.max_by_key(|change| change.trend));
        }
    }
    all
}

/// Returns whether chance decides a figure of these runs, such as the node that a reader is connected to.
fn is_by_chance(kind: FigureKind, runs: &[&Run]) -> bool {
    match kind {
        FigureKind::StaleReads | FigureKind::Latency => true,
        FigureKind::Unreplicated | FigureKind::ReadOutage => {
            !runs.iter().any(|run| kind.shows_harm(&run.result.figures))
        }
        _ => false,
    }
}

fn against_all(measure: &Measure, new: Option<&Figure>, earlier: &[Readings], noise: Noise) -> Change {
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
fn margin(measure: &Measure, smaller: f64, noise: Noise) -> f64 {
    let pause = WRITE_PAUSE.as_secs_f64();
    match measure {
        Measure::Figure(FigureKind::Outages) => 1.0,
        Measure::Figure(FigureKind::Latency) => smaller / 2.0,
        Measure::Figure(FigureKind::Unreplicated | FigureKind::ReadOutage) if smaller < pause => {
            noise.seconds().min(HARMFUL_WAIT.as_secs_f64() - pause)
        }
        // A client on a machine that dies can have one write on its way to the standbys.
        Measure::UncountedLostWrites if smaller <= 0.0 => 1.0,
        _ if measure.is_harm() && smaller <= 0.0 => 0.0,
        _ if measure.kind().row().unit == FigureUnit::Writes => noise.writes(),
        // The cluster's timings explain the length of an outage, but not that there is one.
        _ if !measure.is_harm() && smaller < pause => pause,
        _ => noise.seconds(),
    }
}

fn trend(measure: &Measure, new: Option<&Figure>, old: Option<&Figure>, margin: f64) -> Trend {
    let accepted = |figure: Option<&Figure>| figure.map_or(Accepted::Yes, |figure| figure.accepted);
    let is_less_accepted = accepted(new) > accepted(old);
    let Some((old, before)) = old.zip(value(old)) else {
        // Early releases had only one client.
        let is_of_new_client = matches!(measure, Measure::UncountedLostWrites | Measure::SeenThenLost);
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
    if new.is_none() && matches!(measure, Measure::UncountedLostWrites | Measure::SeenThenLost) {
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
fn readings(run: &Run, with_sums: bool) -> Readings {
    let mut figures = run.result.figures.clone();
    figures.stored_twice.get_or_insert_with(|| exactly(0));
    figures.failed_but_stored.get_or_insert_with(|| exactly(0));
    if with_sums {
        figures.outages.get_or_insert_with(|| {
            exactly(u64::from(figures.outage.value >= Some(WRITE_PAUSE.as_secs_f64())))
        });
        figures.total_outage.get_or_insert_with(|| figures.outage.clone().judge(None));
    }
    let uncounted = |count: fn(&Uncounted) -> u64| exactly(figures.uncounted.iter().map(count).sum());
    let mut all: Readings =
        figures.all().map(|(kind, figure)| (Measure::Figure(kind), figure.clone())).collect();
    if run.result.clients.iter().any(|client| !client.counts) || !figures.uncounted.is_empty() {
        all.insert(Measure::UncountedLostWrites, uncounted(|client| client.lost_writes));
        all.insert(Measure::SeenThenLost, uncounted(|client| client.seen_then_lost));
    }
    all.extend(figures.cluster_outage.map(|outage| (Measure::ClusterOutage, outage)));
    all.extend(
        figures
            .applications
            .into_iter()
            .filter_map(|one| Some((Measure::ApplicationOutage(one.name), one.outage?))),
    );
    for group in &run.result.groups {
        all.insert(Measure::GroupOutage(group.name.to_string()), group.figures.outage.clone());
    }
    all
}
