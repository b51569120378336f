//! The first sentence of a run: its fault, the effect of that, and the verdict.

use super::{
    facts::{Caveat, Finding},
    has_results,
};
use netsplit_check::{
    causes::{HarmKind, MadeFault},
    verdict::{
        Criterion, RunResult, RunVerdict,
        figures::{InWords, all_rows, harms, rows},
    },
};
use netsplit_history::{Accepted, FigureKind, Figures, HARMFUL_WAIT, WRITE_PAUSE};
use netsplit_run::map::lost_writes;
use netsplit_spec::document::in_a_row;

/// The sentence names at most this many effects, and this many faults. The results and the timelines have the others.
const MOST_CLAUSES: usize = 2;

pub(crate) struct Opening {
    pub(crate) sentence: String,
    /// Whether it says all that has decided the verdict.
    pub(crate) is_complete: bool,
}

/// Returns `None` if the run has no fault or no results, or if it answers a question of its own.
pub(crate) fn opening(result: &RunResult) -> Option<Opening> {
    let figures = &result.figures;
    let has_verdict = has_results(result) && result.verdict != RunVerdict::Error;
    if !has_verdict || result.faults.is_empty() || result.recording.is_some() || figures.survived.is_some() {
        return None;
    }
    let effects = effects(figures);
    let has_stopped = result.reasons.iter().any(|reason| reason.harm == HarmKind::Outage);
    let mut what = match &effects[..] {
        [] if figures.outage.is_open() => "netsplit did not see for how long writes stopped".to_owned(),
        [] if has_stopped => format!("writes paused for {}", rows(figures)[0].value()),
        [] => "writes went on".to_owned(),
        all => in_a_row(all.iter().map(|row| effect_as_a_clause(row, figures)), "and"),
    };
    if result.grounds.recovery.holds == Accepted::No && result.verdict != RunVerdict::Pass {
        what += ", and the cluster did not recover in time";
    }
    let when = match &faults_behind(&effects, result)[..] {
        [] => "During the run".to_owned(),
        few if few.len() <= MOST_CLAUSES => {
            format!("After {}", few.iter().map(|fault| &*fault.what).collect::<Vec<_>>().join(", and "))
        }
        many => format!("After {} faults", many.len()),
    };
    let verdict = verdict_as_a_clause(result, &effects);
    let sentence = format!("{when}, {what}{}.", verdict.unwrap_or_default());
    Some(Opening { sentence, is_complete: verdict.is_some() })
}

/// Returns the worst figures: those that break their limits and lost writes, or else those that show harm.
fn effects(figures: &Figures) -> Vec<InWords<'_>> {
    let is_a_loss = |row: &InWords<'_>| row.kind == FigureKind::LostWrites && lost_writes(figures) > 0.0;
    let mut rows: Vec<_> = all_rows(figures).collect();
    if rows.iter().any(|row| row.figure.accepted == Accepted::No) {
        rows.retain(|row| row.figure.accepted == Accepted::No || is_a_loss(row));
    } else {
        rows.retain(|row| if row.kind == FigureKind::LostWrites { is_a_loss(row) } else { is_noticed(row) });
    }
    rows.sort_by_key(|row| (row.figure.accepted != Accepted::No, row.kind.row().harm));
    rows.truncate(MOST_CLAUSES);
    rows
}

/// Returns whether a figure shows harm, an outage or reads that were stale for long, whatever its limit allows.
pub(crate) fn is_noticed(row: &InWords<'_>) -> bool {
    let least = match row.kind {
        FigureKind::Outage => WRITE_PAUSE,
        FigureKind::StaleReads => HARMFUL_WAIT,
        _ => return row.shows_harm(),
    };
    row.figure.value >= Some(least.as_secs_f64())
}

fn effect_as_a_clause(row: &InWords<'_>, figures: &Figures) -> String {
    let (value, (_, breach)) = (row.value(), row.subject());
    if row.figure.value.is_none() && row.kind != FigureKind::LostWrites || breach != row.kind.row().breach {
        return breach.to_owned();
    }
    let application = figures.applications.iter().find(|one| figures.outage_of.as_ref() == Some(&one.name));
    match (row.kind, application) {
        (FigureKind::Outage, Some(application)) => {
            format!("the application {} did not work for {value}", application.name)
        }
        (FigureKind::LostWrites, _) => {
            let bound = if row.figure.is_open() { "at least " } else { "" };
            let count = lost_writes(figures);
            if row.figure.value == Some(0.0) {
                let writes = if count < 2.0 { "write" } else { "writes" };
                return format!(
                    "clients other than applications lost {bound}{count:.0} acknowledged {writes}"
                );
            }
            let writes = if count < 2.0 { "write was" } else { "writes were" };
            format!("{bound}{count:.0} acknowledged {writes} lost")
        }
        (FigureKind::SplitBrain | FigureKind::TwoHolders, _) => format!("{breach} for {value}"),
        (
            FigureKind::Outage | FigureKind::ReadOutage | FigureKind::Unreplicated | FigureKind::Stranded,
            _,
        ) => {
            format!("{} for {value}", row.name)
        }
        (FigureKind::StaleReads | FigureKind::Latency, _) if !row.figure.at_least => {
            format!("{} {value}", row.name)
        }
        _ => breach.to_owned(),
    }
}

/// Returns the faults that the reasons of these effects name. If the effects have no reasons, it returns all faults.
fn faults_behind<'r>(effects: &[InWords<'_>], result: &'r RunResult) -> Vec<&'r MadeFault> {
    let mut steps = Vec::new();
    for harm in effects.iter().filter_map(|row| harm_kind(row.kind)) {
        // The first reason of each kind is that of the worst harm.
        match result.reasons.iter().find(|reason| reason.harms().any(|own| own == harm)) {
            Some(reason) if reason.faults.is_empty() => return Vec::new(),
            Some(reason) => steps.extend(&reason.faults),
            None => {}
        }
    }
    result.faults.iter().filter(|fault| steps.is_empty() || steps.contains(&&fault.step)).collect()
}

fn harm_kind(figure: FigureKind) -> Option<HarmKind> {
    Some(match figure {
        FigureKind::Outage => HarmKind::Outage,
        FigureKind::Stranded => HarmKind::PartialOutage,
        FigureKind::LostWrites => HarmKind::LostWrites,
        FigureKind::SplitBrain => HarmKind::SplitBrain,
        FigureKind::TwoHolders => HarmKind::TwoHolders,
        FigureKind::Unreplicated => HarmKind::Unreplicated,
        FigureKind::ReadOutage => HarmKind::ReadOutage,
        FigureKind::StaleReads => HarmKind::StaleReads,
        _ => return None,
    })
}

/// Returns `None` if the verdict rests on more than these effects. It then needs a sentence of its own.
fn verdict_as_a_clause(result: &RunResult, effects: &[InWords<'_>]) -> Option<&'static str> {
    let are_named = |harms: &[&str]| {
        harms.iter().all(|harm| effects.iter().any(|row| row.kind.row().harm_name == Some(harm)))
    };
    let is_named = |criterion: &Criterion<'_>| match criterion {
        Criterion::Figure(broken) => effects.iter().any(|row| row.kind == broken.kind),
        other => matches!(other, Criterion::Recovery),
    };
    match Finding::of(result) {
        Finding::Pass { caveat: None, has_expectations: true } => Some(", and the test passes"),
        Finding::Pass { caveat: None, .. } => Some(", which breaks no limit"),
        Finding::Pass { caveat: Some(Caveat::AllowedHarm { harms }), .. } if are_named(&harms) => {
            Some(", which the test allows")
        }
        Finding::Pass {
            caveat: Some(Caveat::HarmWithinLimits { .. } | Caveat::UselessStandbys { .. }),
            ..
        } if are_named(&harms(&result.figures)) => Some(", which breaks no limit"),
        Finding::NotAcceptable { broken, .. } if broken.iter().all(is_named) => {
            Some(", which is not acceptable")
        }
        _ => None,
    }
}
