//! The measures of runs with applications: the cluster's outage and that of the applications, apart.

use super::measure::{Measure, Reading, Unit, known, measure};
use netsplit_history::{Figure, Figures, OutageEnd};

pub(super) const MEASURES: &[Measure] = &[
    measure("cluster_outage", "cluster took writes again after", Unit::Seconds, |figures| {
        of_outage(figures.outage_of_the_cluster(), figures.outage_end.as_ref())
    }),
    measure("application_outage", "application worked again after", Unit::Seconds, of_the_worst),
];

fn of_the_worst(figures: &Figures) -> Reading {
    if figures.applications.iter().any(|one| one.defect.is_some()) {
        return Reading::NEVER;
    }
    let all =
        figures.applications.iter().filter_map(|one| Some(of_outage(one.outage.as_ref()?, one.end.as_ref())));
    let all: Vec<_> = all.collect();
    if all.contains(&Reading::NEVER) {
        Reading::NEVER
    } else if all.contains(&Reading::Nothing) {
        Reading::Nothing
    } else {
        known(all.into_iter().filter_map(Reading::counted).reduce(f64::max))
    }
}

/// A lower bound is no time. What only the clean-up has ended did not end during the steps.
fn of_outage(outage: &Figure, end: Option<&OutageEnd>) -> Reading {
    match end {
        Some(end) if *end == OutageEnd::Nothing || end.includes(&OutageEnd::CleanUp) => Reading::NEVER,
        _ if outage.at_least => Reading::Nothing,
        _ => known(outage.value),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_check::verdict::RunResult;
    use netsplit_scenario::Scenario;
    use netsplit_stories::Story;

    #[test]
    fn an_application_has_its_own_time_and_a_lower_bound_is_none() {
        let scenario = Scenario::parse("s", "s", "title = 't'\nexpect = []\n[[step]]\nwait = '1s'").unwrap();
        let judged = |story: Story| RunResult::of("run", &scenario, &story.events);
        let down =
            |until| Story::failover().application().probing(-8.0, 0.0, None).probing(0.0, until, Some("500"));
        let seconds = |measure: &Measure, run: &RunResult| measure.of(run).counted().map(f64::round);
        let mut back = judged(down(32.0).probing(32.0, 60.0, None));
        for (run, expected) in [(&back, 32.0), (&judged(down(60.0)), f64::INFINITY)] {
            assert_eq!(seconds(&MEASURES[0], run), Some(25.0));
            assert_eq!(seconds(Measure::named("writes_stopped").unwrap(), run), Some(25.0));
            assert_eq!(seconds(&MEASURES[1], run), Some(expected));
        }
        back.figures.applications[0].outage.as_mut().unwrap().at_least = true;
        assert_eq!(seconds(&MEASURES[1], &back), None);
    }
}
