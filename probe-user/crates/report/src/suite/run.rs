//! A run of a suite, with all that is known of it.

use super::Runs;
use crate::{
    document::Link,
    verdict::{end_with_help, has_results_in_a_suite, is_grave},
};
use netsplit_check::verdict::RunResult;
use netsplit_history::{Accepted, FigureKind, Figures, OutageEnd};
use netsplit_run::{
    rebuild::INVENTORY,
    suite::{RunRecord, ScenarioRecord, SuiteResult, SuiteVerdict},
};
use netsplit_scenario::{ExpectationVerdict, Judgement, SCENARIO, Scenario};
use netsplit_spec::{accept::Accept, cluster::Inventory};

pub(super) struct SuiteRun<'r> {
    pub row: &'r ScenarioRecord,
    pub record: &'r RunRecord,
    /// `None` if the run has no record, or if the caller has only the suite's result.
    pub result: Option<&'r RunResult>,
    /// The figures that a report may show.
    pub figures: Option<Figures>,
    /// The scenario that the run has kept in its directory.
    pub scenario: Option<Scenario>,
    /// The limits of the inventory that it has kept.
    pub limits_of_inventory: Accept,
}

impl<'r> SuiteRun<'r> {
    /// Returns all runs of a suite. `kept` returns the text of a file in a run's directory.
    pub(super) fn all(
        suite: &'r SuiteResult,
        results: &'r Runs,
        kept: impl Fn(&str, &str) -> Option<String>,
    ) -> Vec<Self> {
        let mut all = Vec::new();
        for (row, record) in super::table::runs(suite) {
            let directory = record.directory.as_deref();
            let read = |file| kept(directory?, file);
            let inventory = read(INVENTORY).and_then(|text| Inventory::parse(&text, INVENTORY).ok());
            all.push(Self {
                row,
                record,
                result: directory.and_then(|directory| results.get(directory)),
                figures: figures_to_show(record),
                scenario: read(SCENARIO).and_then(|text| Scenario::parse(SCENARIO, &row.id, &text).ok()),
                limits_of_inventory: inventory.map_or_default(|inventory| inventory.accept),
            });
        }
        all
    }

    /// Returns whether the cluster did not end an outage by itself. The move of a drill is none: a standby cluster never promotes itself.
    pub(super) fn has_lasting_outage(&self) -> bool {
        self.figures.as_ref().and_then(end_with_help).is_some() && !self.has_moved_a_site()
    }

    /// Returns whether it has moved the primary to the other site, and needed no other help.
    pub(super) fn has_moved_a_site(&self) -> bool {
        let pair = self.result.and_then(|result| result.pair.as_ref());
        pair.is_some_and(|pair| !pair.moves.is_empty() && pair.only_moves_needed_help)
    }

    /// Returns whether it has a lasting outage, or an application that did not come back by itself.
    pub(super) fn needed_help(&self) -> bool {
        let applications = self.figures.iter().flat_map(|figures| &figures.applications);
        self.has_lasting_outage()
            || applications.flat_map(|application| &application.end).any(OutageEnd::needed_help)
    }

    pub(super) fn link(&self) -> Option<Link> {
        self.record.directory.clone().map(Link::Report)
    }

    pub(super) fn is_invalid(&self) -> bool {
        self.record.verdict == SuiteVerdict::Invalid
    }

    /// Returns why the run did not pass.
    pub(super) fn reason(&self) -> &'r str {
        self.record.reason.as_deref().unwrap_or("the record has no reason")
    }

    /// Returns the expectations for which the run has the verdict FAIL.
    pub(super) fn failed_expectations(&self) -> Vec<&'r Judgement> {
        if self.record.verdict != SuiteVerdict::Fail {
            return Vec::new();
        }
        let all = self.record.expectations.iter();
        all.filter(|judgement| judgement.verdict == ExpectationVerdict::Fail).collect()
    }
}

/// The figures of a run without results count as unknown. But a fault that was not as written is no excuse for wrong data or a split brain.
fn figures_to_show(record: &RunRecord) -> Option<Figures> {
    let mut figures = record.figures.clone()?;
    if has_results_in_a_suite(record) {
        return Some(figures);
    }
    for kind in FigureKind::ALL {
        if is_grave(*kind) && kind.shows_harm(&figures) {
            continue;
        }
        if let Some(figure) = kind.get_mut(&mut figures) {
            (figure.value, figure.at_least, figure.accepted) = (None, false, Accepted::Yes);
        }
    }
    (figures.outage_end, figures.cluster_outage, figures.at_risk) = (None, None, None);
    figures.applications.clear();
    for client in &mut figures.uncounted {
        client.outage = None;
    }
    Some(figures)
}
