//! The three figures in words.

use std::cmp::Ordering;

use super::{
    RunResult,
    measure::{Measure, Unit},
};
use netsplit_model::{clients::client_in_words, clock::in_short_seconds, document::in_a_row};
use netsplit_record::{Accepted, Figure, Figures, OutageEnd, Uncounted, WRITE_PAUSE};

/// A figure with its names.
pub struct InWords<'f> {
    /// Its plain name, such as `clients could not write`.
    pub name: &'static str,
    /// The technical term, such as `RPO`.
    pub term: &'static str,
    /// The number, and what it rests on.
    pub figure: &'f Figure,
    measure: Measure,
    /// What ended the outage, if the figure only says how long netsplit waited.
    end: Option<&'f OutageEnd>,
}

fn row(measure: Measure, figure: &Figure) -> InWords<'_> {
    InWords { name: measure.name(), term: measure.term(), figure, measure, end: None }
}

/// Returns all three, in the same order for every report.
pub fn rows(figures: &Figures) -> [InWords<'_>; 3] {
    [
        InWords { end: cut_short_by(figures), ..row(Measure::Outage, &figures.outage) },
        row(Measure::LostWrites, &figures.lost_writes),
        row(Measure::SplitBrain, &figures.split_brain),
    ]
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
    let others = [
        (Measure::Stranded, &figures.stranded),
        (Measure::Outages, &figures.outages),
        (Measure::TotalOutage, &figures.total_outage),
        (Measure::StoredTwice, &figures.stored_twice),
        (Measure::FailedButStored, &figures.failed_but_stored),
        (Measure::Diverged, &figures.diverged),
        (Measure::Latency, &figures.latency),
        (Measure::StaleReads, &figures.stale_reads),
        (Measure::TwoHolders, &figures.two_holders),
        (Measure::TwoLabelled, &figures.two_labelled),
        (Measure::TwoEndpoints, &figures.two_endpoints),
    ];
    let others = others.into_iter().filter_map(|(measure, figure)| Some(row(measure, figure.as_ref()?)));
    rows(figures).into_iter().chain(others.filter(InWords::matters))
}

/// Returns the figure of stranded places, if the run had several places or a limit for it.
#[doc(hidden)]
pub fn stranded_row(figures: &Figures) -> Option<InWords<'_>> {
    Some(row(Measure::Stranded, figures.stranded.as_ref()?))
}

/// Says which places were stranded, if any were.
#[doc(hidden)]
pub fn stranded_places(figures: &Figures) -> Option<String> {
    let row = stranded_row(figures).filter(InWords::shows_stranded)?;
    let names: Vec<_> =
        figures.places.iter().filter(|it| it.stranded > 0.0).map(|it| it.name.as_str()).collect();
    let verb = if names.len() > 1 { "were" } else { "was" };
    Some(format!("{} {verb} stranded for {}", in_a_row(names, "and"), row.value()))
}

/// Lists the clients that have a number, each with that number.
fn each(figures: &Figures, number: impl Fn(&Uncounted) -> Option<String>) -> Option<String> {
    // Beside a real application, "an application" would mean that one.
    let who = |client: &str| {
        if figures.applications.is_empty() {
            client_in_words(client)
        } else {
            format!("netsplit's client {client}")
        }
    };
    let all: Vec<_> = figures
        .uncounted
        .iter()
        .filter_map(|met| Some(format!("{} {}", who(&met.client), number(met)?)))
        .collect();
    (!all.is_empty()).then(|| all.join(", and "))
}

fn counted(count: u64, one: &str) -> String {
    format!("{count} {one}{}", if count == 1 { "" } else { "s" })
}

/// Says which clients waited clearly longer than the RTO.
pub fn waited_longer(figures: &Figures) -> Option<String> {
    let waited = each(figures, |met| {
        let at_least = if met.outage_at_least { "at least " } else { "" };
        Some(format!("waited {at_least}{:.1} s", met.outage?))
    })?;
    Some(format!("{waited}, which does not count"))
}

/// Says what clients lost that the RPO does not contain, and how to make it count.
pub fn lost_elsewhere(figures: &Figures) -> Option<String> {
    let lost = each(figures, |met| {
        (met.lost_writes > 0).then(|| format!("LOST {}", counted(met.lost_writes, "acknowledged write")))
    });
    let lost =
        lost.map(|lost| format!("{lost}, which counts only with `lost_writes_anywhere = 0` in [accept]"));
    let seen = each(figures, |met| {
        (met.seen_then_lost > 0)
            .then(|| format!("read {} that the cluster then lost", counted(met.seen_then_lost, "row")))
    });
    lost.into_iter().chain(seen).reduce(|lost, seen| format!("{lost}; {seen}"))
}

/// Returns the same for a narrow column, such as `+35 uncounted`.
pub fn lost_elsewhere_in_short(figures: &Figures) -> Option<String> {
    let sum = |of: fn(&Uncounted) -> u64| {
        Some(figures.uncounted.iter().map(of).sum::<u64>()).filter(|sum| *sum > 0)
    };
    let lost = sum(|met| met.lost_writes).map(|lost| format!("+{lost} uncounted"));
    lost.or_else(|| sum(|met| met.seen_then_lost).map(|seen| format!("{seen} read, then lost")))
}

/// Names the harm that a run did to the data or to a place, whether or not it is acceptable.
pub fn harms(figures: &Figures) -> Vec<&'static str> {
    let is_seen = |figure: &Figure| figure.value.is_some_and(|value| value > 0.0);
    let has_lost = is_seen(&figures.lost_writes) || figures.uncounted.iter().any(|met| met.lost_writes > 0);
    let all = [
        ("lost writes", has_lost),
        ("rows that were read and then vanished", !has_lost && lost_elsewhere(figures).is_some()),
        ("writes that are stored twice", figures.stored_twice.as_ref().is_some_and(is_seen)),
        ("failed writes that are stored", figures.failed_but_stored.as_ref().is_some_and(is_seen)),
        ("a split brain", is_seen(&figures.split_brain)),
        ("a stranded place", figures.stranded.as_ref().is_some_and(is_seen)),
        ("nodes that have diverged", figures.diverged.as_ref().is_some_and(is_seen)),
        ("two holders of an address", figures.two_holders.as_ref().is_some_and(is_seen)),
    ];
    all.into_iter().filter(|(_, was)| *was).map(|(harm, _)| harm).collect()
}

/// Says how long Kubernetes took two pods for the primary, if it did.
pub fn two_pods(figures: &Figures) -> Option<String> {
    let said = |what: &str, measure, figure: &Option<Figure>| {
        let figure = figure.as_ref().filter(|figure| figure.value.is_some_and(|value| value > 0.0))?;
        Some(format!("{what} for {}", row(measure, figure).value()))
    };
    let label = said("TWO PODS had the primary's label", Measure::TwoLabelled, &figures.two_labelled);
    let service =
        said("the Service for writes led to TWO PODS", Measure::TwoEndpoints, &figures.two_endpoints);
    label.into_iter().chain(service).reduce(|label, service| format!("{label}, and {service}"))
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
        let usual = match self.measure {
            Measure::StaleReads => WRITE_PAUSE.as_secs_f64(),
            Measure::Diverged | Measure::TwoHolders | Measure::TwoLabelled | Measure::TwoEndpoints => 0.0,
            _ => return true,
        };
        self.figure.accepted != Accepted::Yes || self.figure.value > Some(usual)
    }

    fn number(&self, value: f64) -> String {
        match self.measure.unit() {
            Unit::Seconds if value == 0.0 => "0 s".to_owned(),
            Unit::Seconds if self.is_about_pods() => in_short_seconds(value),
            Unit::Seconds => format!("{value:.1} s"),
            Unit::Milliseconds => format!("{:.0} ms", value * 1e3),
            Unit::Count => format!("{value:.0}"),
        }
    }

    /// Returns whether it is more than the default allows: a lost write, or two writable nodes.
    pub fn needs_reason(&self) -> bool {
        self.measure.has_default_limit() && self.figure.value.is_some_and(|value| value > 0.0)
    }

    /// Returns whether Kubernetes took two pods for the primary. That has no limit, and is an alarm.
    pub fn is_about_pods(&self) -> bool {
        matches!(self.measure, Measure::TwoLabelled | Measure::TwoEndpoints)
    }

    pub fn is_about_reads(&self) -> bool {
        self.measure == Measure::StaleReads
    }

    /// Returns what it measures as a noun, and the words for a value above its limit.
    pub fn subject(&self) -> (&'static str, &'static str) {
        match self.measure {
            Measure::Outage if self.is_of_a_lost_application() => {
                ("the outage", "an application stayed down")
            }
            Measure::Outage => ("the outage", "the outage was too long"),
            Measure::LostWrites => ("the lost writes", "acknowledged writes were lost"),
            Measure::SplitBrain => ("the split brain", "two nodes were writable"),
            Measure::Stranded => ("whether a place was stranded", "a place was stranded for too long"),
            Measure::Diverged => ("whether the nodes agree", "nodes have diverged"),
            Measure::Outages => ("the number of outages", "writes stopped too often"),
            Measure::TotalOutage => ("the sum of the outages", "the outages together were too long"),
            Measure::StoredTwice => ("whether writes are stored twice", "writes are stored twice"),
            Measure::FailedButStored => ("whether failed writes are stored", "failed writes are stored"),
            Measure::Latency => ("the latency", "writes were too slow"),
            Measure::StaleReads => ("the age of reads", "reads were too old"),
            _ => ("the virtual address", "two machines held one address"),
        }
    }

    /// Only an application that stays down makes an outage unacceptable that is within its limit.
    fn is_of_a_lost_application(&self) -> bool {
        let Figure { value, limit, accepted, .. } = self.figure;
        self.measure == Measure::Outage && *accepted == Accepted::No && (limit.is_none() || value <= limit)
    }

    pub fn is_about_lost_writes(&self) -> bool {
        self.measure == Measure::LostWrites
    }

    /// Returns whether it counts the writes of nodes that have diverged.
    pub fn is_about_copies(&self) -> bool {
        self.measure == Measure::Diverged
    }

    /// Returns whether it shows writes that are stored although they should not be.
    pub fn shows_surplus(&self) -> bool {
        [Measure::StoredTwice, Measure::FailedButStored].contains(&self.measure)
            && self.figure.value > Some(0.0)
    }

    #[doc(hidden)]
    pub fn is_about_places(&self) -> bool {
        self.measure == Measure::Stranded
    }

    /// Returns whether it shows that a place was stranded.
    #[doc(hidden)]
    pub fn shows_stranded(&self) -> bool {
        self.is_about_places() && self.figure.value > Some(0.0)
    }

    pub fn is_about_latency(&self) -> bool {
        self.measure == Measure::Latency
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
            _ if self.is_of_a_lost_application() => figure.rests_on.clone(),
            Accepted::Unknown if self.measure == Measure::Outage && figure.limit.is_none() => {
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
    let is_mentioned = |row: &InWords<'_>| {
        !row.measure.has_default_limit() || row.needs_reason() || row.figure.value.is_none()
    };
    let is_calm = |row: &InWords<'_>| row.is_about_places() && row.figure.value == Some(0.0);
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
