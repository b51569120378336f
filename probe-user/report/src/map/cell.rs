//! What came of a cut, in a few words.

use crate::page::shortened;
use netsplit_judge::{
    map::{CutResult, MapHarm, MapTrial, Outcome, action_name},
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
    Unknown,
    Failover,
    Harmless,
}

impl Grade {
    pub(super) const EACH: [Self; 5] =
        [Self::Damage, Self::Outage, Self::Unknown, Self::Failover, Self::Harmless];

    pub(super) fn of(cut: &CutResult) -> Self {
        let Some((_, outcome)) = cut.worst_run() else { return Self::Unknown };
        match outcome.harm.first() {
            Some(harm) if *harm <= MapHarm::NoRecovery => Self::Damage,
            Some(_) => Self::Outage,
            None if outcome.has_failover => Self::Failover,
            None => Self::Harmless,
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
            Self::Harmless => "✓",
        }
    }

    pub(super) fn class(self) -> &'static str {
        match self {
            Self::Damage => "damage",
            Self::Outage => "outage",
            Self::Unknown => "open",
            Self::Failover => "moved",
            Self::Harmless => "harmless",
        }
    }

    pub(super) fn meaning(self) -> &'static str {
        match self {
            Self::Damage => "lost or wrong data, two primaries, or no recovery",
            Self::Outage => "clients are not served",
            Self::Unknown => "unknown, or not tried",
            Self::Failover => "survived by a failover",
            Self::Harmless => "survived",
        }
    }
}

/// Returns what a cell says: what the worst run showed, and whether the others agree.
pub(super) fn of_cut(cut: &CutResult) -> String {
    let Some((_, worst)) = cut.worst_run() else {
        return if cut.runs.is_empty() { "not tried" } else { "unknown" }.to_owned();
    };
    let (words, mut decided) = (of_outcome(worst), cut.runs.iter().filter_map(MapTrial::decided));
    match decided.find(|other| differ(other, worst)) {
        Some(other) if !other.harm.is_empty() && other.harm.first() == worst.harm.first() => {
            format!("{words} (runs differ)")
        }
        Some(other) => match decided.filter(|later| !differ(later, other)).count() {
            0 => format!("{words} (runs differ: once {})", of_outcome(other)),
            more => format!("{words} (runs differ: {} times {})", more + 1, of_outcome(other)),
        },
        None if !worst.harm.is_empty() && cut.runs.iter().filter_map(MapTrial::decided).count() == 1 => {
            format!("{words} (not repeated)")
        }
        None => words,
    }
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
    let mut decided = cut.runs.iter().filter_map(MapTrial::decided);
    Gist {
        harm: cut.harm.as_deref(),
        grade: Grade::of(cut),
        traces: calm.map(|outcome| [has_pause(outcome), old_reads(outcome).is_some(), outcome.is_idle]),
        a_place_waits: survived.and_then(waiting_place).is_some(),
        runs_differ: worst.is_some_and(|worst| decided.any(|other| differ(other, worst))),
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
            format!("{} is down until healed", application.name)
        }
        MapHarm::LongOutage
            if let Some(application) = figures.failed_application()
                && !application.is_down() =>
        {
            format!("{} is down for {}", application.name, outages(outcome))
        }
        MapHarm::LongOutage if let Some(application) = figures.failed_application() => {
            format!("{} STAYS DOWN", application.name)
        }
        MapHarm::OutageUntilHealed => "no writes until healed".to_owned(),
        MapHarm::LongOutage if is_only_slow(figures) => "slow writes".to_owned(),
        MapHarm::LongOutage => format!("no writes for {}", outages(outcome)),
        MapHarm::Stranded => "a place is stranded".to_owned(),
        MapHarm::StaleReads => "stale reads".to_owned(),
    };
    let words = outcome.harm.iter().map(word).collect::<Vec<_>>().join(", ");
    if outcome.is_accepted { format!("{words} (accepted)") } else { words }
}

/// Returns the lost writes of all clients.
#[expect(clippy::cast_precision_loss, reason = "counts of a run's writes are small")]
fn lost(figures: &Figures) -> f64 {
    figures.uncounted.iter().map(|client| client.lost_writes as f64).chain(figures.lost_writes.value).sum()
}

fn wrong_data(figures: &Figures) -> Vec<String> {
    let (lost, rows) =
        (lost(figures), all_rows(figures).filter(|row| row.kind.row().severity == Severity::WrongData));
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
        met.push(format!("failover, {}", outages(outcome)));
    } else if has_pause(outcome) {
        met.push(format!("pause, {}", outages(outcome)));
    } else if let Some(stale) = old_reads(outcome) {
        met.push(format!("reads are {} old", seconds(stale)));
    }
    met.extend(waiting_place(outcome));
    met.extend(wrong_data(&outcome.figures));
    if met.is_empty() {
        return if outcome.is_idle { "harmless (idle)" } else { "harmless" }.to_owned();
    }
    met.join("; ")
}

/// Says that a place could not write while others could: for a short time, or because the cut hit the place itself.
fn waiting_place(outcome: &Outcome) -> Option<String> {
    let figures = &outcome.figures;
    if let Some(stranded) = &figures.stranded
        && stranded.value > Some(0.0)
    {
        return Some(format!("a place waits {}", seconds(stranded)));
    }
    figures.places.iter().any(|place| place.cut_off > 0.0).then(|| "a place is cut off".to_owned())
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
fn old_reads(outcome: &Outcome) -> Option<&Figure> {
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
        Some(MapHarm::LostWrites) if harmed.any(|outcome| lost(&outcome.figures) > 0.0) => "lost writes",
        Some(MapHarm::LostWrites) => "wrong data",
        Some(MapHarm::LongOutage) if harmed.all(|outcome| is_only_slow(&outcome.figures)) => "slow writes",
        Some(MapHarm::SplitBrain) => "two primaries",
        Some(MapHarm::NoRecovery) => "no recovery",
        Some(MapHarm::OutageUntilHealed | MapHarm::LongOutage) => "no writes",
        Some(MapHarm::Stranded) => "stranded",
        Some(MapHarm::StaleReads) => "stale reads",
        None if worst(cuts) == Grade::Failover => "failover",
        None => "",
    }
}

pub(super) fn worst(cuts: &[&CutResult]) -> Grade {
    cuts.iter().map(|cut| Grade::of(cut)).min().unwrap_or(Grade::Unknown)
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
    if !outcome.harm.is_empty() && !outcome.harm.contains(&MapHarm::Stranded) {
        remarks.extend(waiting_place(outcome));
    }
    let hung = figures.uncounted.iter().filter_map(|met| met.outage).reduce(f64::max);
    if let Some(hung) = hung {
        remarks.push(format!("a client without a timeout hung for {hung:.0} s"));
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
        let mut words = of_cut(group[0]);
        if words.contains(|letter: char| letter.is_ascii_digit())
            && group.iter().any(|cut| of_cut(cut) != words)
        {
            words = format!("{words} (figure of {})", action_name(group[0].action));
        }
        if groups.len() > 1 {
            let actions: Vec<_> = group.iter().map(|cut| action_name(cut.action)).collect();
            words = format!("{}: {words}", actions.join(", "));
        }
        (words, group[0])
    };
    groups.iter().map(named).collect()
}

/// Returns whether the actions that were tried on one flow had different results.
pub(super) fn actions_differ(cuts: &[&CutResult]) -> bool {
    let has_hit = |cut: &&CutResult| cut.worst_run().is_some_and(|(_, outcome)| !outcome.is_idle);
    let known: Vec<_> = cuts.iter().copied().filter(has_hit).collect();
    by_result(&known).len() > 1
}
