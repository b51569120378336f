//! What one run of a map showed, in a few words.

use crate::page::shortened;
use netsplit_check::verdict::figures::all_rows;
use netsplit_history::{Accepted, Figure, FigureKind, Figures, Harm, WRITE_PAUSE};
use netsplit_run::map::{CutHarm, MapOutcome, MapTrial, lost_writes};

/// Returns what one run showed, or why it shows nothing.
pub fn of_run(run: &MapTrial) -> String {
    match run.decided() {
        Some(outcome) => of_outcome(outcome),
        None => format!("unknown: {}", shortened(run.doubt().unwrap_or_default(), 400)),
    }
}

pub(super) fn of_outcome(outcome: &MapOutcome) -> String {
    if outcome.harm.is_empty() {
        return of_survival(outcome);
    }
    let mut harms = Vec::new();
    for harm in &outcome.harm {
        let when = if outcome.after_healing.contains(harm) { " after the cut ended" } else { "" };
        harms.push(of_harm(*harm, outcome) + when);
    }
    harms.join(", ") + if outcome.is_accepted { " (accepted)" } else { "" }
}

fn of_harm(harm: CutHarm, outcome: &MapOutcome) -> String {
    let figures = &outcome.figures;
    match harm.kind() {
        Harm::WrongData => wrong_data(figures).join(", "),
        Harm::SplitBrain if figures.split_brain.value > Some(0.0) => "TWO PRIMARIES".to_owned(),
        Harm::SplitBrain => "TWO HOLD THE ADDRESS".to_owned(),
        Harm::NoRecovery => "NO RECOVERY".to_owned(),
        Harm::Outage if harm.is_until_healed() => match figures.failed_application() {
            Some(application) => format!("{} is down until the cut ends", application.name),
            None => "no writes until the cut ends".to_owned(),
        },
        Harm::Outage
            if let Some(application) = figures.failed_application()
                && !application.is_broken() =>
        {
            format!("{} is down for {}", application.name, outages(outcome))
        }
        Harm::Outage if let Some(application) = figures.failed_application() => {
            format!("{} STAYS {}", application.name, if application.is_down() { "DOWN" } else { "BROKEN" })
        }
        Harm::Outage if is_only_slow(figures) => "slow writes".to_owned(),
        Harm::Outage => format!("no writes for {}", outages(outcome)),
        Harm::PartialOutage => "partial outage".to_owned(),
        Harm::Unreplicated | Harm::StaleReads => of_standbys(figures).to_owned(),
    }
}

/// Names the worst limit that the standbys have broken.
pub(super) fn of_standbys(figures: &Figures) -> &'static str {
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
    let mut phrases = Vec::new();
    for row in all_rows(figures).filter(|row| row.shows_harm() && row.figure.accepted != Accepted::No) {
        match row.kind {
            FigureKind::Unreplicated if lost_writes(figures) == 0.0 => {
                phrases.push(format!("no standby for {}", seconds(row.figure)));
            }
            FigureKind::ReadOutage => phrases.push(format!("no reads for {}", seconds(row.figure))),
            _ => {}
        }
    }
    phrases
}

fn wrong_data(figures: &Figures) -> Vec<String> {
    let (lost, rows) =
        (lost_writes(figures), all_rows(figures).filter(|row| row.kind.row().harm == Harm::WrongData));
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
pub(super) fn is_only_slow(figures: &Figures) -> bool {
    let broken = figures
        .all()
        .filter(|(kind, figure)| kind.row().harm == Harm::Outage && figure.accepted == Accepted::No);
    broken.map(|(kind, _)| kind).eq([FigureKind::Latency])
}

/// Returns what clients met under a cut that the cluster survived.
fn of_survival(outcome: &MapOutcome) -> String {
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
        let usual = MapOutcome { harm: outcome.usual_harm.clone(), is_accepted: false, ..outcome.clone() };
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
pub(super) fn waiting_place(outcome: &MapOutcome) -> Option<String> {
    let figures = &outcome.figures;
    if let Some(stranded) = &figures.stranded
        && stranded.value > Some(0.0)
    {
        return Some(format!("some clients wait {}", seconds(stranded)));
    }
    figures.places.iter().any(|place| place.cut_off > 0.0).then(|| "only isolated clients stop".to_owned())
}

/// Returns the time without writes: that of the one outage, or of all together.
fn outages(outcome: &MapOutcome) -> String {
    let figures = &outcome.figures;
    match (figures.outages.as_ref().and_then(|count| count.value), &figures.total_outage) {
        (Some(count), Some(total)) if count > 1.0 => format!("{} in {count:.0} outages", seconds(total)),
        _ => seconds(&figures.outage),
    }
}

pub(super) fn has_pause(outcome: &MapOutcome) -> bool {
    outcome.figures.outage.value >= Some(WRITE_PAUSE.as_secs_f64())
}

/// Returns the age of the stalest read, if that is more than a busy standby has.
pub(super) fn old_reads(outcome: &MapOutcome) -> Option<&Figure> {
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

/// Returns what a cluster's clients met in a run, although it is no harm of the cluster.
pub(super) fn remarks(outcome: &MapOutcome) -> Vec<String> {
    let (figures, mut remarks) = (&outcome.figures, Vec::new());
    let is_in_the_cell = outcome.has_harm(Harm::StaleReads)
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
    if outcome.takeover.is_none() && !outcome.harm.is_empty() && !outcome.has_harm(Harm::PartialOutage) {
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
