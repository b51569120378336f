//! The figures of one run, each with its note.

use crate::{
    Tone,
    document::{Link, Tile},
    number_row::{OF_FIGURES, anchor},
    verdict::{
        end_in_the_verdict, has_applications_in_the_verdict, has_risk_in_the_verdict, is_ended_too_early,
        needed_help,
    },
};
use netsplit_judge::{
    causes::Loss,
    record::{Accepted, ClientResult, FigureKind, Figures, PlaceResult, WRITE_PAUSE},
    verdict::{
        RunResult,
        figures::{InWords, all_rows, at_risk, harms, rows, waited_longer},
    },
};
use netsplit_model::{
    clients::{ANY_SITE, client_in_words},
    clock::in_seconds,
    document::in_a_row,
};

/// The place of the RTO among the rows.
const OUTAGE: usize = 0;

/// Returns the figures of one run. The three main ones link to their details on its page.
pub(crate) fn of_run(result: &RunResult) -> Vec<Tile> {
    all_rows(&result.figures)
        .filter(|row| !repeats_the_rto(row, &result.figures))
        .enumerate()
        .map(|(place, row)| of_row(result, &row, place))
        .collect()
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

fn of_row(result: &RunResult, row: &InWords<'_>, place: usize) -> Tile {
    let notes = notes(result, row, place);
    let link = OF_FIGURES.get(place).map(|number| Link::Anchor(anchor(number)));
    let mut figure = Tile::of(row, notes.join("; "), !notes.is_empty(), link);
    if place == OUTAGE {
        figure = figure.with(waited_longer(&result.figures));
    }
    if let Some(groups) = by_groups(result, row) {
        figure.add_note(groups);
    }
    if row.is_about_lost_writes() {
        figure = by_clients(figure, result);
    }
    if figure.tone == Tone::Good && !may_be_green(result, row) {
        figure.tone = Tone::Step;
    }
    figure
}

fn notes(result: &RunResult, row: &InWords<'_>, place: usize) -> Vec<String> {
    let mut notes = Vec::new();
    if place == OUTAGE {
        notes.extend(whose_outage(result));
        notes.extend(by_site(&result.figures));
    }
    if row.kind == FigureKind::Stranded {
        notes.extend(PlaceResult::in_words(&result.figures.places));
    }
    if row.kind == FigureKind::Unreplicated && !has_risk_in_the_verdict(result) {
        notes.extend(at_risk(&result.figures));
    }
    let limit_matters =
        row.figure.value.is_some_and(|value| value > 0.0 || row.figure.accepted != Accepted::Yes);
    if limit_matters && let Some(limit) = row.limit() {
        notes.push(format!("the limit is {limit}"));
    }
    if needs_its_basis(result, row) {
        notes.push(row.figure.rests_on.clone());
    } else if let Some(advice) = row.figure.basis().advice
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
        *row.figure == result.figures.outage && !result.figures.outage_of_the_cluster().at_least;
    if is_of_an_application && has_applications_in_the_verdict(result) {
        return true;
    }
    end_in_the_verdict(result).is_some_and(|end| row.figure.is_cut_short_by(end))
}

/// Returns whether all is well. Nothing says that of an outage without a limit, or of a run that did harm.
fn may_be_green(result: &RunResult, row: &InWords<'_>) -> bool {
    let is_unjudged = row.figure.limit.is_none() && row.figure.value >= Some(WRITE_PAUSE.as_secs_f64());
    !is_unjudged
        && harms(&result.figures).is_empty()
        && !(row.kind == FigureKind::Outage && needed_help(&result.figures))
}

/// Names the client behind the RTO, and how its outage ended, unless the verdict or the reason of a lower bound says that.
fn whose_outage(result: &RunResult) -> Option<String> {
    let client = result.figures.outage_of.as_ref()?;
    if result.figures.applications.iter().any(|application| application.name == *client) {
        return Some(format!("for the application {client}"));
    }
    // netsplit does not know whether a system's commands keep a connection.
    let has_commands = result.environment.as_ref().is_some_and(|on| on.kind().profile().is_probed_by_writes);
    let whose = if (has_commands || !result.figures.applications.is_empty()) && !client.starts_with(ANY_SITE)
    {
        format!("the test client {client}")
    } else {
        client_in_words(client)
    };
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

/// Divides the lost writes by the clients that lost them, if others than the applications did.
fn by_clients(figure: Tile, result: &RunResult) -> Tile {
    let rpo = &result.figures.lost_writes;
    let lost = |wanted: &dyn Fn(&ClientResult) -> bool| {
        result
            .clients
            .iter()
            .filter(|it| wanted(it))
            .filter_map(|it| it.lost_writes)
            .reduce(|one, other| one + other)
    };
    let losers = || result.clients.iter().filter(|client| client.lost_writes > Some(0));
    let mut nodes: Vec<_> = losers().filter(|it| it.beside).filter_map(|it| it.machine.as_deref()).collect();
    nodes.sort_unstable();
    nodes.dedup();
    let others: Vec<_> =
        losers().filter(|it| !it.beside && !it.counts).map(|it| client_in_words(&it.name)).collect();
    let was_seen = result.clients.iter().any(|client| client.seen_then_lost > Some(0));
    let gone = if lost(&|_| true) == Some(0) && !rpo.at_least {
        "clients had read rows that were never acknowledged, and that are gone"
    } else {
        "clients had read rows that are gone"
    };
    let mut figure = figure.with(was_seen.then(|| gone.to_owned()));
    if nodes.is_empty() && others.is_empty() {
        return figure;
    }
    let at_least = if rpo.at_least { "≥ " } else { "" };
    let number = |lost: Option<u64>| lost.map_or("unknown".to_owned(), |lost| format!("{at_least}{lost}"));
    // A probe does not show what an application has lost.
    let whose = if result.figures.applications.is_empty() {
        "from applications"
    } else {
        "from test clients that connect as applications do"
    };
    figure.total = Some(format!("{} in all", number(lost(&|_| true))));
    figure.value = vec![(number(lost(&|it| !it.beside && it.counts)), whose.to_owned())];
    if !others.is_empty() {
        let whose = format!("from {}", in_a_row(others, "and"));
        figure.value.push((number(lost(&|it| !it.beside && !it.counts)), whose));
    }
    if !nodes.is_empty() {
        let is_replaced = |loss: &Loss| {
            loss.node.as_deref() == Some(nodes[0]) && loss.led_without.iter().any(|it| it != nodes[0])
        };
        // A standby that is promoted by hand has never led.
        let has_led = |node| {
            result.recording.is_none()
                || result
                    .transitions
                    .iter()
                    .any(|change| change.what.ends_a_leadership() && change.from.as_deref() == Some(node))
        };
        let old = if nodes.len() == 1 && has_led(nodes[0]) && result.losses.iter().any(is_replaced) {
            ", the old primary"
        } else {
            ""
        };
        let whose = format!("from a client on {} itself{old}", in_a_row(nodes, "and"));
        figure.value.push((number(lost(&|it| it.beside)), whose));
    }
    let is_left_out = result.figures.uncounted.iter().any(|met| met.lost_writes > 0);
    figure.with(is_left_out.then(|| {
        "the verdict counts only the applications' writes, unless you set `lost_writes_anywhere` in [accept]"
            .to_owned()
    }))
}
