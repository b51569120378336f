//! What came of a cut, in a few words.

use super::summary::counted;
use crate::page::shortened;
use netsplit_judge::{
    hunt::CutAction,
    map::{CutResult, MapHarm, MapTrial, Outcome, Tier, action_name, lost_writes},
    record::{Accepted, Figure, FigureKind, Figures, Severity, WRITE_PAUSE},
    verdict::figures::all_rows,
};

/// How bad a cut is, the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Grade {
    /// Writes are lost, two nodes are writable, or the cluster stays broken.
    Damage,
    /// Clients are not served.
    Outage,
    /// The cluster survives the cut, but not the loss of its leader under it.
    Latent,
    Unknown,
    /// The cluster survives the cut, and the next failover is unknown.
    Survived,
    Failover,
    Safe,
}

impl Grade {
    pub(super) const EACH: [Self; 7] =
        [Self::Damage, Self::Outage, Self::Latent, Self::Unknown, Self::Survived, Self::Failover, Self::Safe];

    /// Returns the grade of a cut, with what is known of the next failover.
    pub(super) fn of(cut: &CutResult) -> Self {
        let Some(next) = &cut.next_failover else { return Self::now(cut) };
        match next.harm.as_deref() {
            Some([_, ..]) => Self::Latent,
            Some([]) if next.never_led.is_empty() && !cut.needs_more_runs => Self::Safe,
            _ => Self::Survived,
        }
    }

    /// Returns the grade of the cut alone.
    fn now(cut: &CutResult) -> Self {
        let Some((_, outcome)) = cut.worst_run() else { return Self::Unknown };
        match outcome.harm.first() {
            Some(harm) if *harm <= MapHarm::SplitBrain => Self::Damage,
            Some(_) => Self::Outage,
            None if decided(cut).all(Outcome::fails_over_under_the_cut) => Self::Failover,
            None => Self::Survived,
        }
    }

    pub(super) fn is_harm(self) -> bool {
        self <= Self::Outage
    }

    /// Returns the sign that says the same as the colour.
    pub(super) fn sign(self) -> &'static str {
        match self {
            Self::Damage => "✖",
            Self::Outage => "▲",
            Self::Unknown => "?",
            Self::Failover => "↻",
            Self::Latent => "◆",
            Self::Survived => "○",
            Self::Safe => "✓",
        }
    }

    pub(super) fn class(self) -> &'static str {
        match self {
            Self::Damage => "damage",
            Self::Outage => "outage",
            Self::Unknown => "open",
            Self::Failover => "moved",
            Self::Latent => "latent",
            Self::Survived => "survived",
            Self::Safe => "safe",
        }
    }

    pub(super) fn meaning(self) -> &'static str {
        match self {
            Self::Damage => "lost or wrong data, two primaries, or no recovery",
            Self::Outage => "clients are not served",
            Self::Unknown => "unknown, or not tried",
            Self::Failover => "survived by a failover",
            Self::Latent => "hurts at the next failover",
            Self::Survived => "survived; next failover unknown",
            Self::Safe => "safe now and at a failover",
        }
    }
}

fn decided(cut: &CutResult) -> impl Iterator<Item = &Outcome> {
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
    let mut notes = vec![match others.len() {
        0 => counted(same.len(), "run"),
        count => format!("{} of {} runs", same.len(), same.len() + count),
    }];
    let won = |outcome: &Outcome| {
        outcome
            .takeover
            .as_ref()
            .filter(|takeover| takeover.successor.is_some())
            .map(|takeover| takeover.successor_in_cut.is_some())
    };
    if let Some(is_cut) = won(worst)
        && !others.is_empty()
        && same.iter().all(|outcome| won(outcome) == Some(is_cut))
        && others.iter().all(|outcome| won(outcome) == Some(!is_cut))
    {
        notes[0] +=
            if is_cut { ", when the cut node took over" } else { ", when a node outside the cut took over" };
    }
    if may_be_a_split_vote(cuts[0]) {
        notes[0] += ", which can be a split vote";
    }
    let unlike =
        others.iter().find(|other| other.harm.is_empty() || other.harm.first() != worst.harm.first());
    notes.extend(unlike.or(others.first()).map(|other| format!("another: {}", of_outcome(other))));
    if cuts.iter().filter_map(|cut| cut.worst_run()).any(|(_, other)| of_outcome(other) != words) {
        notes.push(format!("measured with {}", action_name(cuts[0].action)));
    }
    if worst.harm.is_empty() {
        match &cuts[0].next_failover {
            Some(next) if cuts[0].tier == Tier::Failovers && !next.never_led.is_empty() => {
                notes.push(format!("the {} never took over", next.never_led.join(" and the ")));
            }
            _ if cuts.iter().any(|cut| cut.needs_more_runs) => notes.push("needs more".to_owned()),
            _ => {}
        }
    }
    format!("{words} ({})", notes.join("; "))
}

/// Returns whether no node took over in one run, and three or more others had no harm.
pub(super) fn may_be_a_split_vote(cut: &CutResult) -> bool {
    let (calm, harmful): (Vec<_>, Vec<_>) = decided(cut).partition(|outcome| outcome.harm.is_empty());
    let [only] = harmful[..] else { return false };
    calm.len() >= 3 && only.takeover.as_ref().is_some_and(|takeover| takeover.successor.is_none())
}

fn differ(one: &Outcome, other: &Outcome) -> bool {
    one.harm != other.harm || one.harm.is_empty() && one.has_failover != other.has_failover
}

/// All that a cell says, except its figures.
#[derive(PartialEq)]
struct Gist<'c> {
    harm: Option<&'c [MapHarm]>,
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

/// Returns what one run showed, or why it shows nothing.
pub fn of_run(run: &MapTrial) -> String {
    match run.decided() {
        Some(outcome) => of_outcome(outcome),
        None => format!("unknown: {}", shortened(run.doubt().unwrap_or_default(), 400)),
    }
}

fn of_outcome(outcome: &Outcome) -> String {
    let figures = &outcome.figures;
    if outcome.harm.is_empty() {
        return of_survival(outcome);
    }
    let word = |harm: &MapHarm| match harm {
        MapHarm::LostWrites => wrong_data(figures).join(", "),
        MapHarm::SplitBrain if figures.split_brain.value > Some(0.0) => "TWO PRIMARIES".to_owned(),
        MapHarm::SplitBrain => "TWO HOLD THE ADDRESS".to_owned(),
        MapHarm::NoRecovery => "NO RECOVERY".to_owned(),
        MapHarm::OutageUntilHealed if let Some(application) = figures.failed_application() => {
            format!("{} is down until the cut ends", application.name)
        }
        MapHarm::LongOutage
            if let Some(application) = figures.failed_application()
                && !application.is_broken() =>
        {
            format!("{} is down for {}", application.name, outages(outcome))
        }
        MapHarm::LongOutage if let Some(application) = figures.failed_application() => {
            format!("{} STAYS {}", application.name, if application.is_down() { "DOWN" } else { "BROKEN" })
        }
        MapHarm::OutageUntilHealed => "no writes until the cut ends".to_owned(),
        MapHarm::LongOutage if is_only_slow(figures) => "slow writes".to_owned(),
        MapHarm::LongOutage => format!("no writes for {}", outages(outcome)),
        MapHarm::Stranded => "partial outage".to_owned(),
        MapHarm::StaleReads => of_standbys(figures).to_owned(),
    };
    let timed = |harm| {
        if outcome.after_healing.contains(harm) { word(harm) + " after the cut ended" } else { word(harm) }
    };
    let words = outcome.harm.iter().map(timed).collect::<Vec<_>>().join(", ");
    if outcome.is_accepted { format!("{words} (accepted)") } else { words }
}

/// Names the worst limit that the standbys have broken.
fn of_standbys(figures: &Figures) -> &'static str {
    let is_broken =
        |kind: FigureKind| kind.get(figures).is_some_and(|figure| figure.accepted == Accepted::No);
    if is_broken(FigureKind::Unreplicated) {
        "no standby"
    } else if is_broken(FigureKind::ReadOutage) {
        "no reads"
    } else {
        "stale reads"
    }
}

/// Says for how long writes reached no standby, and reads had no answer, as far as that is harm without a broken limit.
fn useless_standbys(figures: &Figures) -> Vec<String> {
    let mut said = Vec::new();
    for row in all_rows(figures).filter(|row| row.shows_harm() && row.figure.accepted != Accepted::No) {
        match row.kind {
            FigureKind::Unreplicated if lost_writes(figures) == 0.0 => {
                said.push(format!("no standby for {}", seconds(row.figure)));
            }
            FigureKind::ReadOutage => said.push(format!("no reads for {}", seconds(row.figure))),
            _ => {}
        }
    }
    said
}

fn wrong_data(figures: &Figures) -> Vec<String> {
    let (lost, rows) = (
        lost_writes(figures),
        all_rows(figures).filter(|row| row.kind.row().severity == Severity::WrongData),
    );
    let each = rows.filter_map(|row| match row.kind {
        FigureKind::LostWrites if lost > 1.5 => Some(format!("{}{lost:.0} WRITES LOST", bound(row.figure))),
        FigureKind::LostWrites if lost > 0.0 => Some(format!("{}1 WRITE LOST", bound(row.figure))),
        _ if !row.shows_harm() => None,
        FigureKind::Diverged => Some("NODES DIVERGED".to_owned()),
        _ => Some(row.name.to_uppercase()),
    });
    each.collect()
}

/// Returns whether writes were too slow, and no limit of outages is broken.
fn is_only_slow(figures: &Figures) -> bool {
    let broken = figures
        .all()
        .filter(|(kind, figure)| kind.row().severity == Severity::Outage && figure.accepted == Accepted::No);
    broken.map(|(kind, _)| kind).eq([FigureKind::Latency])
}

/// Returns what clients met under a cut that the cluster survived.
fn of_survival(outcome: &Outcome) -> String {
    let mut met = Vec::new();
    if outcome.has_failover {
        let when = if outcome.has_late_failover { " after the cut ended" } else { "" };
        met.push(format!("failover{when}, {}", outages(outcome)));
    } else if has_pause(outcome) {
        met.push(format!("pause, {}", outages(outcome)));
    } else if let Some(stale) = old_reads(outcome) {
        met.push(format!("reads are {} old", seconds(stale)));
    }
    met.extend(useless_standbys(&outcome.figures));
    if !outcome.usual_harm.is_empty() {
        let usual = Outcome { harm: outcome.usual_harm.clone(), is_accepted: false, ..outcome.clone() };
        met.push(format!("usual in a failover: {}", of_outcome(&usual).to_lowercase()));
    }
    // The place of a leader that has failed is always cut off.
    if outcome.takeover.is_none() {
        met.extend(waiting_place(outcome));
        met.extend(wrong_data(&outcome.figures));
    }
    if met.is_empty() {
        return if outcome.is_idle { "no harm now, idle" } else { "no harm now" }.to_owned();
    }
    met.join("; ")
}

/// Says that a place could not write while others could: for a short time, or because the cut hit the place itself.
fn waiting_place(outcome: &Outcome) -> Option<String> {
    let figures = &outcome.figures;
    if let Some(stranded) = &figures.stranded
        && stranded.value > Some(0.0)
    {
        return Some(format!("some clients wait {}", seconds(stranded)));
    }
    figures.places.iter().any(|place| place.cut_off > 0.0).then(|| "only isolated clients stop".to_owned())
}

/// Returns the time without writes: that of the one outage, or of all together.
fn outages(outcome: &Outcome) -> String {
    let figures = &outcome.figures;
    match (figures.outages.as_ref().and_then(|count| count.value), &figures.total_outage) {
        (Some(count), Some(total)) if count > 1.0 => format!("{} in {count:.0} outages", seconds(total)),
        _ => seconds(&figures.outage),
    }
}

fn has_pause(outcome: &Outcome) -> bool {
    outcome.figures.outage.value >= Some(WRITE_PAUSE.as_secs_f64())
}

/// Returns the age of the stalest read, if that is more than a busy standby has.
pub(super) fn old_reads(outcome: &Outcome) -> Option<&Figure> {
    outcome.figures.stale_reads.as_ref().filter(|stale| stale.value > Some(10.0))
}

fn bound(figure: &Figure) -> &'static str {
    if figure.at_least { "≥" } else { "" }
}

fn seconds(figure: &Figure) -> String {
    let value = figure.value.unwrap_or_default();
    let digits = usize::from(value < 10.0);
    format!("{}{value:.digits$} s", bound(figure))
}

/// Returns the worst harm in two or three words, for a drawing.
pub(super) fn headline(cuts: &[&CutResult]) -> &'static str {
    let mut harmed =
        cuts.iter().filter_map(|cut| Some(cut.worst_run()?.1)).filter(|outcome| !outcome.harm.is_empty());
    match cuts.iter().flat_map(|cut| cut.harms()).min() {
        Some(MapHarm::LostWrites) if harmed.any(|outcome| lost_writes(&outcome.figures) > 0.0) => {
            "lost writes"
        }
        Some(MapHarm::LostWrites) => "wrong data",
        Some(MapHarm::LongOutage) if harmed.all(|outcome| is_only_slow(&outcome.figures)) => "slow writes",
        Some(MapHarm::SplitBrain) => "two primaries",
        Some(MapHarm::NoRecovery) => "no recovery",
        Some(MapHarm::OutageUntilHealed | MapHarm::LongOutage) => "no writes",
        Some(MapHarm::Stranded) => "partial outage",
        Some(MapHarm::StaleReads) => {
            harmed.next().map_or("stale reads", |outcome| of_standbys(&outcome.figures))
        }
        None if worst(cuts) == Grade::Latent => "next failover",
        None if worst(cuts) == Grade::Failover => "failover",
        None => "",
    }
}

/// Returns the grade of a flow, by the actions that were tried. Its drop stands for all actions at the next failover.
pub(super) fn worst(cuts: &[&CutResult]) -> Grade {
    let counts = |cut: &&&CutResult| {
        cut.action == CutAction::Drop || !cut.runs.is_empty() && Grade::of(cut) != Grade::Survived
    };
    cuts.iter().filter(counts).map(|cut| Grade::of(cut)).min().unwrap_or(Grade::Unknown)
}

/// Returns what a cluster's clients met in a run, although it is no harm of the cluster.
pub(super) fn remarks(outcome: &Outcome) -> Vec<String> {
    let (figures, mut remarks) = (&outcome.figures, Vec::new());
    let is_in_the_cell = outcome.harm.contains(&MapHarm::StaleReads)
        || outcome.harm.is_empty() && !outcome.has_failover && !has_pause(outcome);
    if let Some(stale) = old_reads(outcome)
        && !is_in_the_cell
    {
        remarks.push(format!("reads were {} old", seconds(stale)));
    }
    if !outcome.harm.is_empty() {
        remarks.extend(useless_standbys(figures));
    }
    if !outcome.opened_by.is_empty() {
        remarks.push(format!("the connections were opened by: {}", outcome.opened_by.join(", ")));
    }
    if outcome.takeover.is_none() && !outcome.harm.is_empty() && !outcome.harm.contains(&MapHarm::Stranded) {
        remarks.extend(waiting_place(outcome));
    }
    let hung = figures.uncounted.iter().filter_map(|met| met.outage).reduce(f64::max);
    if let Some(hung) = hung {
        remarks.push(format!("a client without a timeout hung for {hung:.0} s"));
    }
    if !figures.warnings.is_empty() {
        remarks.push("its run has a warning".to_owned());
    }
    remarks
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
