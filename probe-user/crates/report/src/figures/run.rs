//! The figures of one run, each with its note.

use super::{is_unjudged, losses, others};
use crate::{
    document::{Link, Tile},
    number_row::{OF_FIGURES, anchor},
    verdict::{
        client_by_name, end_in_the_verdict, has_applications_in_the_verdict, has_risk_in_the_verdict,
        is_ended_too_early, needed_help,
    },
};
use netsplit_base::clock::in_seconds;
use netsplit_check::verdict::{
    RunResult,
    figures::{InWords, all_rows, at_risk, harms, rows},
};
use netsplit_history::{Accepted, FigureKind, Figures, OutageEnd, PlaceResult, WRITE_PAUSE};
use netsplit_spec::clients::APP;

/// Returns the figures of one run. The three main ones link to their details on its page.
pub(crate) fn of_run(result: &RunResult) -> Vec<Tile> {
    let (mut tiles, mut further) = (Vec::new(), Vec::new());
    for row in all_rows(&result.figures).filter(|row| !repeats_the_rto(row, &result.figures)) {
        let notes = notes(result, &row);
        let link = OF_FIGURES.get(tiles.len()).map(|number| Link::Anchor(anchor(number)));
        let mut tile = Tile::of(&row, notes.join("; "), !notes.is_empty(), link);
        if row.figure.value.is_some_and(|value| value > 0.0 || row.figure.accepted != Accepted::Yes) {
            tile.limit = row.limit();
        }
        if row.kind == FigureKind::Outage
            && let Some(waits) = others::met(row.kind, &result.figures)
        {
            further.extend(tile.add_others(&row, waits));
        }
        if let Some(groups) = by_groups(result, &row) {
            tile.add_note(groups);
        }
        if row.is_about_lost_writes() {
            further.extend(losses::by_clients(&mut tile, &row, result));
        }
        if !may_be_green(result, &row) {
            tile.remove_green();
        }
        tiles.push(tile);
    }
    tiles.extend(further);
    tiles
}

/// Returns whether it is the number or the sum of at most one outage, and has no effect on the verdict.
pub(super) fn repeats_the_rto(row: &InWords<'_>, figures: &Figures) -> bool {
    let is_single = match row.kind {
        FigureKind::Outages => row.figure.value <= Some(1.0),
        FigureKind::TotalOutage => row.figure.value <= figures.outage.value,
        _ => false,
    };
    is_single && row.figure.accepted <= figures.outage.accepted
}

fn notes(result: &RunResult, row: &InWords<'_>) -> Vec<String> {
    let mut notes = Vec::new();
    if row.kind == FigureKind::Outage {
        notes.extend(whose_outage(result));
        notes.extend(by_site(&result.figures));
    }
    if row.kind == FigureKind::Stranded {
        notes.extend(PlaceResult::in_words(&result.figures.places));
    }
    if row.kind == FigureKind::Unreplicated && !has_risk_in_the_verdict(result) {
        notes.extend(at_risk(&result.figures));
    }
    if needs_its_basis(result, row) {
        notes.push(row.figure.rests_on.clone());
    } else if let Some(advice) = result.figures.advice().filter(|_| row.kind == FigureKind::Outage)
        // That advice is a step, and a policy has none.
        && !(result.made_from.is_some() && is_ended_too_early(result))
    {
        notes.push(advice.to_owned());
    }
    notes
}

/// Returns whether the value would mislead without what it rests on.
fn needs_its_basis(result: &RunResult, row: &InWords<'_>) -> bool {
    if row.figure.value.is_none() || row.is_about_latency() || row.is_about_copies() || row.shows_surplus() {
        return true;
    }
    row.figure.at_least && !verdict_explains_bound(result, row)
}

/// Returns whether the verdict's own line says why the figure is only a lower bound.
fn verdict_explains_bound(result: &RunResult, row: &InWords<'_>) -> bool {
    let is_of_an_application =
        row.kind == FigureKind::Outage && !result.figures.outage_of_the_cluster().at_least;
    if is_of_an_application && has_applications_in_the_verdict(result) {
        return true;
    }
    let Some(end) = end_in_the_verdict(result) else { return false };
    // The verdict of a recording names the clients that still waited.
    let is_named = result.recording.is_some() && row.kind == FigureKind::Outage && *end == OutageEnd::Nothing;
    is_named || row.kind == FigureKind::Outage && result.figures.is_cut_short_by(end)
}

/// Returns whether all is well. Nothing says that of an outage without a limit, or of a run that did harm.
fn may_be_green(result: &RunResult, row: &InWords<'_>) -> bool {
    !is_unjudged(row)
        && harms(&result.figures).is_empty()
        && !(row.kind == FigureKind::Outage && needed_help(&result.figures))
}

/// Names the client behind the RTO, and how its outage ended, unless that is the usual case, or the verdict or the reason of a lower bound says it.
fn whose_outage(result: &RunResult) -> Option<String> {
    let client = result.figures.outage_of.as_ref()?;
    if result.figures.applications.iter().any(|application| application.name == *client) {
        return Some(format!("for the application {client}"));
    }
    if client == APP
        && result.figures.applications.is_empty()
        && result.figures.outage_end == Some(OutageEnd::Cluster)
    {
        return None;
    }
    let whose = client_by_name(result, client);
    Some(match &result.figures.outage_end {
        Some(end) if !result.figures.outage.at_least && end_in_the_verdict(result).is_none() => {
            format!("for {whose}; {end}")
        }
        _ => format!("for {whose}"),
    })
}

/// Returns the longest outage of each site, unless none had one.
fn by_site(figures: &Figures) -> Option<String> {
    let sites = || figures.places.iter().filter(|place| place.is_site);
    sites().find(|site| site.outage.is_none_or(|seconds| seconds >= WRITE_PAUSE.as_secs_f64()))?;
    let each = sites().map(|site| match site.outage {
        Some(seconds) if site.outage_at_least => format!("{} at least {}", site.name, in_seconds(seconds)),
        Some(seconds) => format!("{} {}", site.name, in_seconds(seconds)),
        None => format!("{} unknown", site.name),
    });
    Some(each.collect::<Vec<_>>().join(", "))
}

/// Returns one of the three figures for each group, unless all are 0.
fn by_groups(result: &RunResult, row: &InWords<'_>) -> Option<String> {
    if row.figure.value == Some(0.0) {
        return None;
    }
    let place = rows(&result.figures).iter().position(|one| one.term == row.term)?;
    let each =
        result.groups.iter().map(|group| format!("{} {}", group.name, rows(&group.figures)[place].value()));
    let each = each.reduce(|one, other| format!("{one}, {other}"))?;
    Some(format!("by group: {each}"))
}
