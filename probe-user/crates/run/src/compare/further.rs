//! The measures of the figures that only some runs have. A comparison has each that one of its runs has.

use super::measure::{
    Measure, Reading,
    Unit::{Count, Seconds},
    known, measure,
};
use netsplit_history::{FigureKind as Kind, Figures};

pub(super) const MEASURES: &[Measure] = &[
    measure("outages", "times that writes stopped", Count, |of| {
        let of_one_outage = of.outage.value.map(|_| if of.longest_stop_s().is_some() { 1.0 } else { 0.0 });
        known(of.value(Kind::Outages).or(of_one_outage))
    })
    .showing(Kind::Outages),
    measure("total_outage", "all outages together", Seconds, |of| {
        let of_one_outage = of.outage.value.map(|_| of.longest_stop_s().unwrap_or(0.0));
        known(of.value(Kind::TotalOutage).or(of_one_outage))
    })
    .showing(Kind::TotalOutage),
    measure("stored_twice", "writes stored twice", Count, |of| none_if_read_back(Kind::StoredTwice, of))
        .showing(Kind::StoredTwice),
    measure("failed_but_stored", "failed writes stored", Count, |of| {
        none_if_read_back(Kind::FailedButStored, of)
    })
    .showing(Kind::FailedButStored),
    measure("diverged", "writes on only some nodes", Count, |of| known(of.value(Kind::Diverged)))
        .showing(Kind::Diverged),
    measure("lost_slots", "logical slots lost", Count, |of| known(of.value(Kind::LostSlots).or(Some(0.0))))
        .showing(Kind::LostSlots),
    measure("latency", "99 % of writes took up to, ms", Count, |of| {
        known(of.value(Kind::Latency).map(|seconds| (seconds * 1000.0).round()))
    })
    .showing(Kind::Latency),
    measure("two_holders", "two holders of an address", Seconds, |of| known(of.value(Kind::TwoHolders)))
        .showing(Kind::TwoHolders),
    measure("two_labelled", "two pods labelled primary", Seconds, |of| known(of.value(Kind::TwoLabelled)))
        .showing(Kind::TwoLabelled),
    measure("two_endpoints", "Service led to two pods", Seconds, |of| known(of.value(Kind::TwoEndpoints)))
        .showing(Kind::TwoEndpoints),
];

/// Returns a count of stored writes. A run without that figure has none, if it has read the rows of all clients back.
fn none_if_read_back(kind: Kind, figures: &Figures) -> Reading {
    let is_read_back = match figures.all_clients {
        Some(all) => all.lost_writes.is_some(),
        None => figures.lost_writes.value.is_some(),
    };
    match kind.get(figures) {
        Some(figure) => known(figure.value),
        None => known(is_read_back.then_some(0.0)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_check::verdict::RunResult;
    use netsplit_history::Figure;
    use netsplit_scenario::Scenario;
    use netsplit_stories::Story;

    #[test]
    fn each_figure_has_a_measure() {
        for kind in Kind::ALL {
            assert!(Measure::all().any(|measure| measure.figure == Some(*kind)), "{kind:?}");
        }
    }

    #[test]
    fn a_run_without_a_figure_has_only_the_values_that_were_seen() {
        let scenario = Scenario::parse("s", "s", "title = 't'\nexpect = []\n[[step]]\nwait = '1s'").unwrap();
        let mut result = RunResult::of("r", &scenario, &Story::failover().events);
        let read = |name, result: &RunResult| {
            Measure::all().find(|it| it.name == name).unwrap().of(result).counted()
        };
        let names = ["outages", "total_outage", "stored_twice", "diverged"];
        assert_eq!(names.map(|name| read(name, &result)), [Some(1.0), Some(25.0), Some(0.0), None]);
        result.figures.diverged = Some(Figure { value: Some(3.0), ..Figure::unknown("") });
        result.figures.lost_writes.value = None;
        assert_eq!(["stored_twice", "diverged"].map(|name| read(name, &result)), [None, Some(3.0)]);
    }
}
