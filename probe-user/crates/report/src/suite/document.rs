//! The document of a suite.

use std::{fs, path::Path};

use super::{
    Runs, details,
    findings::{findings, has_further_ones, items},
    limits::Limits,
    run::SuiteRun,
    table, top,
};
use crate::document::{Block, Document, OnPage, Section, Text};
use netsplit_run::suite::{ScenarioRecord, SuiteResult};

/// A suite, with all that is known of its runs.
pub(super) struct Suite<'r> {
    pub result: &'r SuiteResult,
    pub runs: Vec<SuiteRun<'r>>,
    pub limits: Limits,
}

impl<'r> Suite<'r> {
    /// Reads the files that the runs have kept in the suite's directory.
    pub(super) fn read(directory: &Path, result: &'r SuiteResult, results: &'r Runs) -> Self {
        Self::new(result, results, |run, file| fs::read_to_string(directory.join(run).join(file)).ok())
    }

    /// Does the same with `kept`, which returns the text of a run's file.
    pub(super) fn new(
        result: &'r SuiteResult,
        results: &'r Runs,
        kept: impl Fn(&str, &str) -> Option<String>,
    ) -> Self {
        let runs = SuiteRun::all(result, results, kept);
        Self { result, limits: Limits::of(&runs), runs }
    }

    pub(super) fn runs_of(&self, row: &ScenarioRecord) -> impl Iterator<Item = &SuiteRun<'r>> + Clone {
        self.runs.iter().filter(move |run| run.row.id == row.id)
    }

    pub(super) fn document(&self) -> Document {
        let findings = findings(self.result, &self.runs);
        let verdict = top::verdict(self, &findings);
        let all = if has_further_ones(&findings) { items(&findings) } else { Vec::new() };
        let mut sections = vec![
            Section::new(top::ALL_FINDINGS, "All findings", vec![Block::List(all)]),
            Section::new(top::LIMITS, "Limits, and what was not checked", top::limits(self)),
        ];
        sections.extend(details::sections(self));
        sections = sections.into_iter().map(|section| section.on_page(OnPage::Folded)).collect();
        sections.insert(
            2,
            Section::new("table", "What happened in each test", table::blocks(self)).on_page(OnPage::Open),
        );
        Document {
            summary: top::blocks(self, &findings, &verdict),
            title: Text::from(&self.result.title) + ": " + verdict,
            subtitle: top::subtitle(self.result),
            sections,
        }
    }
}
