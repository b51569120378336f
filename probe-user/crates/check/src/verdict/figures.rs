//! The three figures in words.

use std::cmp::Ordering;

use super::RunResult;
use netsplit_base::clock::in_short_seconds;
use netsplit_history::{
    Accepted, ApplicationResult, Figure, FigureKind, FigureUnit, Figures, OutageEnd, Uncounted, WRITE_PAUSE,
};
use netsplit_spec::{
    clients::client_in_words,
    document::{counted, in_a_row},
};

/// A figure with its names.
#[derive(Clone, Copy)]
pub struct InWords<'f> {
    /// Its plain name, such as `clients could not write`.
    pub name: &'static str,
    /// The technical term, such as `RPO`.
    pub term: &'static str,
    /// The number, and what it rests on.
    pub figure: &'f Figure,
    pub kind: FigureKind,
    /// An application that did not recover, if it is the outage.
    pub application: Option<&'f ApplicationResult>,
    /// What ended the outage, if the figure only says how long netsplit waited.
    end: Option<&'f OutageEnd>,
    is_harm: bool,
}

impl<'f> InWords<'f> {
    fn new(kind: FigureKind, figure: &'f Figure, figures: &'f Figures) -> Self {
        let (name, term, is_harm) = (kind.row().name, kind.row().term, kind.shows_harm(figures));
        let mut row = Self { name, term, figure, kind, application: None, end: None, is_harm };
        if kind == FigureKind::Outage {
            row.end = cut_short_by(figures);

            row.application = figures.applications.iter().find(|application| application.is_broken());
            let mut slow =
                figures.applications.iter().filter(|application| application.slow_answer_s.is_some());
            if slow.any(|application| figures.outage_of.as_ref() == Some(&application.name)) {
                row.name = "down or too slow";
            }
        }
        row
    }

    pub(super) fn all(figures: &'f Figures) -> impl Iterator<Item = Self> {
        figures.all().map(|(kind, figure)| Self::new(kind, figure, figures))
    }
}

/// Returns all three, in the same order for every report.
pub fn rows(figures: &Figures) -> [InWords<'_>; 3] {
    [0, 1, 2].map(|place| InWords::new(FigureKind::MAIN[place], figures.each()[place], figures))
}

/// Returns how the cluster's outage ended, if it decides the RTO, and the cluster was not seen to recover.
fn cut_short_by(figures: &Figures) -> Option<&OutageEnd> {
    let own = figures.outage_of_the_cluster();
    if !own.at_least || own.accepted != figures.outage.accepted {
        return None;
    }
    figures.outage_end.as_ref().filter(|end| end.needed_help())
}

/// Returns the three figures, and the others that a reader has to know: those that are too large or unknown under a limit, and those that
/// show an effect of the run.
pub fn all_rows(figures: &Figures) -> impl Iterator<Item = InWords<'_>> {
    InWords::all(figures).filter(InWords::matters)
}

/// Says which places were stranded, if any were.
pub fn stranded_places(figures: &Figures) -> Option<String> {
    let row = all_rows(figures).find(|row| row.kind == FigureKind::Stranded && row.shows_harm())?;
    let names: Vec<_> =
        figures.places.iter().filter(|it| it.stranded > 0.0).map(|it| it.name.as_str()).collect();

    Some(format!("clients at {} could not write for {}", in_a_row(names, "and"), row.value()))
}

/// Lists the clients that have a number, each with that number.
fn each(figures: &Figures, number: impl Fn(&Uncounted) -> Option<String>) -> Option<String> {
    // Beside a real application, "an application" would mean that one.
    let who = |client: &str| {
        if figures.applications.is_empty() {
            client_in_words(client)
        } else {
            client_in_words(client).replace("an application", "a test client")
        }
    };
    let all: Vec<_> = figures
        .uncounted
        .iter()
        .filter_map(|met| Some(format!("{} {}", who(&met.client), number(met)?)))
        .collect();
    (!all.is_empty()).then(|| all.join(", and "))
}

/// Says which clients waited clearly longer than the RTO.
pub fn waited_longer(figures: &Figures) -> Option<String> {
    let waited = each(figures, |met| {
        let at_least = if met.outage_at_least { "at least " } else { "" };
        Some(format!("waited {at_least}{:.1} s", met.outage?))
    })?;
    Some(format!("{waited}, which the RTO leaves out"))
}

/// Says what clients lost that the RPO does not contain.
pub fn lost_elsewhere(figures: &Figures) -> Option<String> {
    let lost = each(figures, |met| {
        (met.lost_writes > 0).then(|| format!("LOST {}", counted(met.lost_writes, "acknowledged write")))
    });
    let lost = lost.map(|lost| format!("{lost}, which [accept] allows"));
    let seen = each(figures, |met| {
        (met.seen_then_lost > 0)
            .then(|| format!("read {} that the cluster then lost", counted(met.seen_then_lost, "row")))
    });
    lost.into_iter().chain(seen).reduce(|lost, seen| format!("{lost}; {seen}"))
}

/// Returns the same for a narrow column, such as `+35 by other clients`.
pub fn lost_elsewhere_in_short(figures: &Figures) -> Option<String> {
    let lost: u64 = figures.uncounted.iter().map(|client| client.lost_writes).sum();
    if lost > 0 {
        return Some(format!("+{lost} by other clients"));
    }
    let seen: u64 = figures.uncounted.iter().map(|client| client.seen_then_lost).sum();
    if seen > 0 {
        return Some(format!("{seen} read, then lost"));
    }
    None
}

/// Names the harm that a run did to the data, to a place or to reads, whether or not it is acceptable.
pub fn harms(figures: &Figures) -> Vec<&'static str> {
    let has_lost_elsewhere = figures.uncounted.iter().any(|met| met.lost_writes > 0);
    let each = all_rows(figures).filter_map(|row| match row.kind {
        FigureKind::Unreplicated if are_lost_instead(figures) => None,
        _ if row.shows_harm() => row.kind.row().harm_name,
        FigureKind::LostWrites if has_lost_elsewhere => row.kind.row().harm_name,
        FigureKind::LostWrites if lost_elsewhere(figures).is_some() => {
            Some("rows that were read and then vanished")
        }
        _ => None,
    });
    each.collect()
}

/// Returns whether the writes that had reached no standby are among the lost ones.
fn are_lost_instead(figures: &Figures) -> bool {
    figures.at_risk.as_ref().is_some_and(|writes| writes.ended_by_promotion)
        && figures.lost_writes.value > Some(0.0)
}

/// Says what a crash would have lost while writes reached no standby, or why that time is usual.
pub fn at_risk(figures: &Figures) -> Option<String> {
    let writes = figures.at_risk.as_ref().filter(|writes| !writes.ended_by_promotion)?;
    if writes.is_usual {
        return Some(format!("the usual time until a standby follows the new primary {}", writes.primary));
    }
    let count = counted(writes.writes as u64, "write");
    Some(format!("a crash of {} would have lost about {count}", writes.primary))
}

/// Says how long Kubernetes took two pods for the primary, if it did.
pub fn two_pods(figures: &Figures) -> Option<String> {
    let seen = all_rows(figures).filter(|row| row.is_about_pods() && row.shows_harm());
    seen.map(|row| format!("{} for {}", row.kind.row().breach, row.value()))
        .reduce(|label, service| format!("{label}, and {service}"))
}

impl InWords<'_> {
    /// Returns the number, such as `22.7 s`, `at least 5.4 s` or `unknown`.
    pub fn value(&self) -> String {
        let Some(value) = self.figure.value else { return "unknown".to_owned() };
        let number = self.number(value);
        if self.figure.at_least { format!("at least {number}") } else { number }
    }

    /// Returns the number for a narrow column.
    pub fn short(&self) -> String {
        let Some(value) = self.figure.value else { return "?".to_owned() };
        let number = self.number(value);
        if self.figure.at_least { format!("≥ {number}") } else { number }
    }

    /// Returns whether a reader has to know it. Some figures are there in most runs, and matter only above their usual value.
    fn matters(&self) -> bool {
        let usual = match self.kind {
            FigureKind::StaleReads | FigureKind::ReadOutage => WRITE_PAUSE.as_secs_f64(),
            FigureKind::Diverged
            | FigureKind::Unreplicated
            | FigureKind::TwoHolders
            | FigureKind::TwoLabelled
            | FigureKind::TwoEndpoints => 0.0,
            _ => return true,
        };
        self.figure.accepted != Accepted::Yes || self.figure.value > Some(usual)
    }

    fn number(&self, value: f64) -> String {
        match self.kind.row().unit {
            FigureUnit::Seconds if value == 0.0 => "0 s".to_owned(),
            FigureUnit::Seconds if self.is_about_pods() => in_short_seconds(value),
            FigureUnit::Seconds => format!("{value:.1} s"),
            FigureUnit::Milliseconds => format!("{:.0} ms", value * 1e3),
            FigureUnit::Writes | FigureUnit::Slots | FigureUnit::Times => format!("{value:.0}"),
        }
    }

    /// Returns whether it is more than the default allows: a lost write, or two writable nodes.
    pub fn needs_reason(&self) -> bool {
        self.has_default_limit() && self.figure.value.is_some_and(|value| value > 0.0)
    }

    /// Returns whether Kubernetes took two pods for the primary. That has no limit, and is an alarm.
    pub fn is_about_pods(&self) -> bool {
        matches!(self.kind, FigureKind::TwoLabelled | FigureKind::TwoEndpoints)
    }

    pub fn is_about_reads(&self) -> bool {
        self.kind == FigureKind::StaleReads
    }

    /// Returns what it measures as a noun, and the words for a value above its limit.
    pub fn subject(&self) -> (&'static str, &'static str) {
        let row = self.kind.row();
        let breach = match self.application {
            _ if !self.is_broken_by_an_application() => row.breach,
            None => row.breach,
            Some(application) if application.slow_answer_s.is_some() => "an application stayed too slow",
            Some(application) if application.end.as_ref().is_some_and(OutageEnd::needed_help) => {
                "an application stayed down"
            }
            Some(_) => "a part of an application stayed broken",
        };
        (row.subject, breach)
    }

    /// An application has to come back, also if its outage is within the limit.
    fn is_broken_by_an_application(&self) -> bool {
        let Figure { value, limit, accepted, .. } = self.figure;
        self.application.is_some() && *accepted == Accepted::No && (limit.is_none() || value <= limit)
    }

    fn has_default_limit(&self) -> bool {
        self.kind.row().limit.is_some_and(|limit| limit.default.is_finite())
    }

    pub fn is_about_lost_writes(&self) -> bool {
        self.kind == FigureKind::LostWrites
    }

    /// Returns whether it counts the writes of nodes that have diverged.
    pub fn is_about_copies(&self) -> bool {
        self.kind == FigureKind::Diverged
    }

    /// Returns whether it shows writes that are stored although they should not be.
    pub fn shows_surplus(&self) -> bool {
        [FigureKind::StoredTwice, FigureKind::FailedButStored].contains(&self.kind)
            && self.figure.value > Some(0.0)
    }

    /// Returns whether it shows harm, whatever its limit is.
    pub fn shows_harm(&self) -> bool {
        self.is_harm
    }

    pub fn is_about_latency(&self) -> bool {
        self.kind == FigureKind::Latency
    }

    /// Returns its limit, such as `20.0 s`. `None` if every value is acceptable.
    pub fn limit(&self) -> Option<String> {
        self.figure.limit.map(|limit| self.number(limit))
    }

    /// Explains why it is not acceptable, or not known to be.
    pub fn reason(&self) -> String {
        let Self { name, figure, .. } = self;
        match (self.end, self.limit(), figure.accepted) {
            (Some(end), Some(limit), Accepted::No) => {
                return format!("the cluster did not end the outage within the limit of {limit}: {end}");
            }
            (Some(_), Some(limit), Accepted::Unknown) => {
                return format!("the limit of {limit} for the outage was not decided: {}", figure.rests_on);
            }
            _ => {}
        }
        let value = self.value();
        let limit = self.limit().filter(|_| figure.limit > Some(0.0));
        let limit = format!("{} is acceptable", limit.as_deref().unwrap_or("none"));
        match figure.accepted {
            _ if self.is_broken_by_an_application() => figure.rests_on.clone(),
            Accepted::Unknown if self.kind == FigureKind::Outage && figure.limit.is_none() => {
                figure.rests_on.clone()
            }
            Accepted::No => format!("{name}: {value}, and {limit}"),
            _ if figure.value.is_none() => format!("{name}: {value}, since {}", figure.rests_on),
            _ => format!("{name}: {value}, and {limit}; {}", figure.rests_on),
        }
    }
}

/// Returns the figures that every line must show: the outage always, the others unless they are 0.
pub fn in_a_line(figures: &Figures) -> String {
    let is_mentioned =
        |row: &InWords<'_>| !row.has_default_limit() || row.needs_reason() || row.figure.value.is_none();
    let is_calm = |row: &InWords<'_>| row.kind == FigureKind::Stranded && row.figure.value == Some(0.0);
    let words = all_rows(figures)
        .filter(|row| is_mentioned(row) && !is_calm(row))
        .map(|row| format!("{} {}", row.name, row.value()));
    words.chain(lost_elsewhere(figures)).collect::<Vec<_>>().join(", ")
}

/// Returns why lost writes or two writable nodes are acceptable, if there were any.
pub fn accepted_because(result: &RunResult) -> Option<&str> {
    let more =
        all_rows(&result.figures).any(|row| row.figure.accepted == Accepted::Yes && row.needs_reason());
    result.because.as_deref().filter(|_| more)
}

/// Compares one figure of two runs; the worse one is greater. `place` is its index in [`rows`].
pub fn compare(one: &Figures, other: &Figures, place: usize) -> Ordering {
    let (one, other) = (one.each()[place], other.each()[place]);
    let value = |figure: &Figure| figure.value.unwrap_or(-1.0);
    one.accepted.cmp(&other.accepted).then(value(one).total_cmp(&value(other)))
}
