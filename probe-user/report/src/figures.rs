//! The three figures in the form that reports show: those of one run, or the worst of several.

use maud::{Markup, html};

use super::{
    Paint, Tone,
    directory::link,
    html::anchor,
    numbers::OF_FIGURES,
    page::code,
    table::plain,
    text::capitalised,
    verdict::{end_in_the_verdict, has_applications_in_the_verdict},
};
use netsplit_judge::{
    causes::Loss,
    record::{Accepted, ClientResult, Figure, Figures, PlaceResult, WRITE_PAUSE},
    verdict::{
        RunResult,
        figures::{InWords, all_rows, compare, harms, lost_elsewhere, rows, waited_longer},
    },
};
use netsplit_model::{
    clients::{ANY_SITE, client_in_words},
    clock::in_seconds,
    document::in_a_row,
};

fn tone(row: &InWords<'_>) -> Tone {
    match row.figure.accepted {
        _ if row.is_about_pods() => Tone::Alarm,
        Accepted::No => Tone::Bad,
        Accepted::Unknown => Tone::Change,
        // A lost write is not good news, even if a reason makes it acceptable.
        Accepted::Yes
            if row.figure.value.is_none()
                || row.needs_reason()
                || row.shows_surplus()
                || row.shows_stranded() =>
        {
            Tone::Change
        }
        // Nothing says that it is acceptable.
        Accepted::Yes
            if row.figure.limit.is_none()
                && (row.figure.at_least || row.is_about_reads() || row.is_about_latency()) =>
        {
            Tone::Change
        }
        Accepted::Yes => Tone::Good,
    }
}

/// A figure in the form that reports show.
pub(crate) struct ReportFigure {
    name: String,
    term: &'static str,
    /// The value. That of lost writes can have several numbers, each with the clients that lost them.
    value: Vec<(String, String)>,
    tone: Tone,
    /// What the value rests on, or the run that it comes from.
    note: String,
    /// Whether a terminal shows the note: only if the value would mislead without it.
    needed: bool,
    link: String,
}

impl ReportFigure {
    fn of(row: &InWords<'_>, note: String, needed: bool, link: String) -> Self {
        let (name, value) = (capitalised(row.name), vec![(row.value(), String::new())]);
        Self { name, term: row.term, value, tone: tone(row), note, needed, link }
    }

    /// Returns the value in one line.
    fn in_a_line(&self) -> String {
        let parts =
            self.value.iter().map(|(number, whose)| format!("{number} {whose}").trim_end().to_owned());
        parts.collect::<Vec<_>>().join(", ")
    }

    /// Adds what clients met that the figure does not contain.
    fn with(mut self, also: Option<String>) -> Self {
        let Some(also) = also else { return self };
        self.note = if self.needed { format!("{}; {also}", self.note) } else { also };
        self.needed = true;
        if self.tone == Tone::Good {
            self.tone = Tone::Change;
        }
        self
    }
}

/// Returns the figures of one run. The three main ones link to their details on its page.
pub(super) fn of_run(result: &RunResult) -> Vec<ReportFigure> {
    let mut links = OF_FIGURES.iter().map(|number| format!("#{}", anchor(number)));
    let mut waited = waited_longer(&result.figures);
    let mut whose = whose_outage(result)
        .into_iter()
        .chain(by_site(&result.figures))
        .reduce(|one, other| format!("{one}; {other}"));
    let did_harm = !harms(&result.figures).is_empty();
    let in_the_verdict = end_in_the_verdict(result).map(ToString::to_string);
    let each = all_rows(&result.figures).map(|row| {
        let Figure { value, at_least, rests_on, accepted, .. } = row.figure;
        let is_of_an_application =
            *row.figure == result.figures.outage && !result.figures.outage_of_the_cluster().at_least;
        let is_said = in_the_verdict.as_ref().is_some_and(|end| rests_on.starts_with(end))
            || is_of_an_application && has_applications_in_the_verdict(result);
        let is_open = *at_least && !is_said
            || value.is_none()
            || row.is_about_latency()
            || row.is_about_copies()
            || row.shows_surplus();
        let limit =
            row.limit().filter(|_| value.is_some_and(|value| value > 0.0 || *accepted != Accepted::Yes));
        let limit = limit.map(|limit| format!("the limit is {limit}"));
        let places = PlaceResult::in_words(&result.figures.places).filter(|_| row.is_about_places());
        let note: Vec<_> = whose
            .take()
            .into_iter()
            .chain(places)
            .chain(limit)
            .chain(is_open.then(|| rests_on.clone()))
            .collect();
        let figure =
            ReportFigure::of(&row, note.join("; "), !note.is_empty(), links.next().unwrap_or_default());
        // The outage comes first.
        let figure = figure.with(waited.take());
        let figure = ReportFigure { tone: figure.tone, ..figure.with(by_groups(result, &row)) };
        let mut figure = if row.is_about_lost_writes() { by_clients(figure, result) } else { figure };
        // Green says that all is well. Nothing says that of an outage without a limit, or of a run that did harm.
        let is_unjudged = row.figure.limit.is_none() && *value >= Some(WRITE_PAUSE.as_secs_f64());
        if figure.tone == Tone::Good && (is_unjudged || did_harm) {
            figure.tone = Tone::Step;
        }
        figure
    });
    each.collect()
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
        format!("the client {client}")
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
    let place = rows(&result.figures).iter().position(|one| one.term == row.term)?;
    let each =
        result.groups.iter().map(|group| format!("{} {}", group.name, rows(&group.figures)[place].value()));
    let each =
        each.reduce(|one, other| format!("{one}, {other}")).filter(|_| row.figure.value != Some(0.0))?;
    Some(format!("by group: {each}"))
}

/// Returns the figures of a run whose result is not at hand. Each links to its page.
pub(super) fn of_find(figures: &Figures, page: &str) -> Vec<ReportFigure> {
    let mut also = [waited_longer(figures), lost_elsewhere(figures)].into_iter();
    let each = all_rows(figures).map(|row| {
        ReportFigure::of(&row, row.figure.rests_on.clone(), row.figure.at_least, page.to_owned())
            .with(also.next().flatten())
            .with(PlaceResult::in_words(&figures.places).filter(|_| row.is_about_places()))
    });
    each.collect()
}

/// Divides the lost writes by the clients that lost them, if others than the applications did.
fn by_clients(figure: ReportFigure, result: &RunResult) -> ReportFigure {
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
        "from netsplit's clients on the route"
    };
    figure.value = vec![(number(lost(&|it| !it.beside && it.counts)), whose.to_owned())];
    if !others.is_empty() {
        let whose = format!("from {}", in_a_row(others, "and"));
        figure.value.push((number(lost(&|it| !it.beside && !it.counts)), whose));
    }
    if !nodes.is_empty() {
        let is_replaced = |loss: &Loss| {
            loss.node.as_deref() == Some(nodes[0]) && loss.led_without.iter().any(|it| it != nodes[0])
        };
        let old =
            if nodes.len() == 1 && result.losses.iter().any(is_replaced) { ", the old primary" } else { "" };
        let whose = format!("from a client on {} itself{old}", in_a_row(nodes, "and"));
        figure.value.push((number(lost(&|it| it.beside)), whose));
    }
    let is_left_out = result.figures.uncounted.iter().any(|met| met.lost_writes > 0);
    figure.with(
        is_left_out
            .then(|| "only the first number counts, unless [accept] has `lost_writes_anywhere`".to_owned()),
    )
}

/// Returns the worst of each figure over several runs. Each run has its name, its directory and its figures. Empty without runs.
pub(super) fn worst<'r>(
    runs: &(impl DoubleEndedIterator<Item = (&'r str, Option<&'r str>, &'r Figures)> + Clone),
) -> Vec<ReportFigure> {
    let worst = |place: usize| {
        let unknown = runs.clone().filter(|(.., figures)| figures.each()[place].value.is_none()).count();
        // Of equal figures, take the first.
        let (name, directory, figures) =
            runs.clone().rev().max_by(|(.., one), (.., other)| compare(one, other, place))?;
        let elsewhere = match unknown {
            0 => None,
            1 => Some("unknown in 1 run".to_owned()),
            many => Some(format!("unknown in {many} runs")),
        };
        let rows = rows(figures);
        let row = &rows[place];
        if row.figure.value == Some(0.0) {
            let needed = elsewhere.is_some();
            let note = elsewhere.unwrap_or_else(|| "in every run".to_owned());
            return Some(ReportFigure::of(row, note, needed, String::new()));
        }
        let note: Vec<String> = std::iter::once(format!("worst in {name}")).chain(elsewhere).collect();
        let link = directory.map_or_else(String::new, |directory| link(directory, "report.html"));
        Some(ReportFigure::of(row, note.join("; "), true, link))
    };
    let most_lost = runs.clone().rev().max_by_key(|(.., figures)| {
        figures
            .uncounted
            .iter()
            .fold((0, 0), |(lost, seen), met| (lost + met.lost_writes, seen + met.seen_then_lost))
    });
    let longest =
        |figures: &Figures| figures.uncounted.iter().filter_map(|met| met.outage).fold(0.0, f64::max);
    let longest_wait = runs.clone().rev().max_by(|one, other| longest(one.2).total_cmp(&longest(other.2)));
    let also = [
        longest_wait.and_then(|(name, _, figures)| Some(format!("in {name}, {}", waited_longer(figures)?))),
        most_lost.and_then(|(name, _, figures)| Some(format!("in {name}, {}", lost_elsewhere(figures)?))),
        None,
    ];
    let elsewhere: u64 =
        most_lost.iter().flat_map(|(.., figures)| &figures.uncounted).map(|met| met.lost_writes).sum();
    let three = also.into_iter().enumerate().filter_map(|(place, also)| {
        let mut figure = worst(place)?.with(also);
        if place == 1 && elsewhere > 0 {
            "from clients that count".clone_into(&mut figure.value[0].1);
            figure.value.push((elsewhere.to_string(), "from others".to_owned()));
        }
        Some(figure)
    });
    three.chain(worst_of_others(runs.clone())).collect()
}

/// Returns the worst runs in which a place was stranded, nodes diverged, or Kubernetes took two pods for the primary, if there are any.
fn worst_of_others<'r>(
    runs: impl Iterator<Item = (&'r str, Option<&'r str>, &'r Figures)>,
) -> Vec<ReportFigure> {
    let rows =
        runs.flat_map(|(name, directory, figures)| all_rows(figures).map(move |row| (row, name, directory)));
    let mut rows: Vec<_> = rows
        .filter(|(row, ..)| {
            row.is_about_pods() || row.is_about_copies() || row.shows_surplus() || row.shows_stranded()
        })
        .collect();
    let value = |row: &InWords<'_>| row.figure.value.unwrap_or_default();
    rows.sort_by(|(one, ..), (other, ..)| other.name.cmp(one.name).then(value(other).total_cmp(&value(one))));
    rows.dedup_by_key(|(row, ..)| row.name);
    let each = rows.iter().map(|(row, name, directory)| {
        let link = directory.map_or_else(String::new, |directory| link(directory, "report.html"));
        ReportFigure::of(row, format!("worst in {name}"), true, link)
    });
    each.collect()
}

/// Returns one line for each figure.
pub(super) fn in_terminal(figures: &[ReportFigure], paint: Paint) -> Vec<String> {
    let line = |figure: &ReportFigure| {
        let ReportFigure { name, term, tone, note, needed, .. } = figure;
        let value = format!("{:<16} ", figure.in_a_line());
        let value = if *tone == Tone::Step { value } else { paint.tone(&value, *tone) };
        let note = if *needed { format!(": {note}") } else { String::new() };
        format!("{name:<25} {value} {term}{note}")
    };
    figures.iter().map(line).collect()
}

/// Returns a table without its last line break; empty without figures.
pub(super) fn in_markdown(figures: &[ReportFigure]) -> String {
    let row = |figure: &ReportFigure| {
        let ReportFigure { name, term, note, .. } = figure;
        format!("| {name} ({term}) | **{}** | {} |", plain(&figure.in_a_line()), plain(note))
    };
    let rows: Vec<String> = figures.iter().map(row).collect();
    if rows.is_empty() { String::new() } else { format!("| | | |\n|---|---:|---|\n{}", rows.join("\n")) }
}

/// Returns the figures as large tiles for the top of a page.
pub(super) fn in_html(figures: &[ReportFigure]) -> Markup {
    html! {
        dl.tiles {
            @for ReportFigure { name, term, value, tone, note, link, .. } in figures {
                div class={ (tone.class()) @if value.len() > 1 { " several" } } {
                    dt { (name) " (" (term) ")" }
                    dd.value {
                        @for (number, whose) in value {
                            span {
                                @if link.is_empty() { (number) } @else { a href=(link) { (number) } }
                                @if !whose.is_empty() { " " small { (whose) } " " }
                            }
                        }
                    }
                    dd.note { (code(note)) }
                }
            }
        }
    }
}
