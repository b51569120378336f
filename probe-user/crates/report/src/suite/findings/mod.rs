//! What is wrong with the cluster, by all runs of a suite. This file finds the facts, and `words` says them.
//!
//! **Invariant: harm is never quiet.** Each harm is in a finding, whatever the limits allow. So is each row that did not pass.

mod words;

use std::cmp::Reverse;

use super::run::SuiteRun;
use crate::{summary::longest_phase, text::grouped};
use netsplit_check::{
    causes::{Advice, Cause, PhaseState, Subject, name},
    verdict::{
        RunResult,
        figures::{InWords, all_rows, harms, lost_elsewhere},
    },
};
use netsplit_history::{Accepted, FigureKind, Figures, HARMFUL_WAIT, Harm, OutageEnd, WRITE_PAUSE};
use netsplit_run::{
    map::lost_writes,
    suite::{ScenarioRecord, SuiteResult, SuiteVerdict},
};

pub(super) use words::{hidden_harm, in_short, items, names, state_in_short};

/// The number of findings on the first screen.
const MOST_ON_TOP: usize = 3;

/// One kind of harm with one cause, and all runs that showed it.
pub(super) struct Finding<'r> {
    kind: Kind,
    cause: Option<CauseId<'r>>,
    /// There is at least one.
    cases: Vec<Case<'r>>,
}

/// Kinds of the same harm are in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    /// An outage that lasted until netsplit removed the fault, or until the run ended.
    LastingOutage,
    Figure(FigureKind),
    /// Clients read rows that the cluster then lost.
    ReadThenLost,
    NoRecovery,
    LeftBehind,
    Application,
    /// An outage as in any restart or switchover, which breaks no limit.
    ShortOutage,
    FailedExpectation,
    /// A verdict that no other finding explains.
    NotPassed(Reverse<SuiteVerdict>),
    /// A row passed, but RTO, RPO or split brain is unknown.
    Unmeasured,
    Differs,
}

#[derive(Clone, Copy, PartialEq)]
enum CauseId<'r> {
    /// The name of a [`Cause`].
    Named(&'r str),
    /// The state during most of an outage, if netsplit knows no more.
    State(PhaseState),
    /// The same, under a primary that kept its leader key.
    KeptKey(PhaseState),
}

/// What one run adds to a finding.
struct Case<'r> {
    kind: Kind,
    row: &'r ScenarioRecord,
    /// `None` if the row was not run.
    run: Option<&'r SuiteRun<'r>>,
    figure: Option<InWords<'r>>,
    /// What the run says about harm that has no figure.
    detail: Option<String>,
    why: Why<'r>,
}

/// What a run knows of the cause of one harm.
#[derive(Default)]
struct Why<'r> {
    id: Option<CauseId<'r>>,
    /// The run's own words, for a cause that has no short ones.
    because: Option<&'r str>,
    changes: Vec<&'r Advice>,
}

/// Returns the findings, the worst first.
pub(super) fn findings<'r>(suite: &'r SuiteResult, runs: &'r [SuiteRun<'r>]) -> Vec<Finding<'r>> {
    let mut cases: Vec<_> = runs.iter().flat_map(cases_of).collect();
    for row in suite.scenarios.iter().filter(|row| row.runs.is_empty()) {
        let kind = Kind::NotPassed(Reverse(SuiteVerdict::NotRun));
        cases.push(Case {
            kind,
            row,
            run: None,
            figure: None,
            detail: suite.reason.clone(),
            why: Why::default(),
        });
    }
    let groups = grouped(cases.into_iter().map(|case| ((case.kind, case.why.id), case)));
    let mut findings: Vec<_> =
        groups.into_iter().map(|((kind, cause), cases)| Finding { kind, cause, cases }).collect();
    findings.sort_by(|one, other| other.worst().amount().total_cmp(&one.worst().amount()));
    findings.sort_by_key(|finding| {
        let harm = finding.kind.harm();
        (harm.is_none(), harm, finding.broken_limit().is_none(), finding.kind)
    });
    findings
}

/// Returns whether the first screen has no room for all findings about the cluster.
pub(super) fn has_further_ones(findings: &[Finding<'_>]) -> bool {
    findings.iter().filter(|finding| !finding.is_trouble()).count() > MOST_ON_TOP
}

/// Returns the worst findings, and the others. Those that decide the verdict come first, and each kind that is
/// not slight has its turn before a second cause.
pub(super) fn split_off_the_worst<'f, 'r>(
    mut findings: Vec<&'f Finding<'r>>,
) -> (Vec<&'f Finding<'r>>, Vec<&'f Finding<'r>>) {
    findings.sort_by_key(|finding| !finding.fails_a_test());
    let (mut first_of_a_kind, mut others) = (Vec::<&Finding<'r>>::new(), Vec::new());
    for finding in findings {
        if finding.is_slight() || first_of_a_kind.iter().any(|first| first.kind == finding.kind) {
            others.push(finding);
        } else {
            first_of_a_kind.push(finding);
        }
    }
    first_of_a_kind.extend(others);
    let others = first_of_a_kind.split_off(first_of_a_kind.len().min(MOST_ON_TOP));
    (first_of_a_kind, others)
}

impl<'r> Finding<'r> {
    /// Returns whether it is about netsplit, its machine or a test's file, and not about the cluster.
    pub(super) fn is_trouble(&self) -> bool {
        match self.kind {
            Kind::NotPassed(Reverse(verdict)) => {
                !matches!(verdict, SuiteVerdict::Fail | SuiteVerdict::NotAcceptable)
            }
            kind => matches!(kind, Kind::Unmeasured | Kind::LeftBehind),
        }
    }

    fn is_slight(&self) -> bool {
        !self.fails_a_test()
            && matches!(self.kind, Kind::ShortOutage | Kind::Figure(FigureKind::StaleReads) | Kind::Differs)
    }

    fn fails_a_test(&self) -> bool {
        self.broken_limit().is_some()
            || matches!(self.kind, Kind::FailedExpectation | Kind::NoRecovery | Kind::NotPassed(_))
    }

    fn worst(&self) -> &Case<'r> {
        self.cases
            .iter()
            .fold(&self.cases[0], |worst, case| if case.amount() > worst.amount() { case } else { worst })
    }

    fn broken_limit(&self) -> Option<InWords<'r>> {
        self.cases.iter().filter_map(|case| case.figure).find(|row| row.figure.accepted == Accepted::No)
    }
}

impl Kind {
    /// Returns `None` if it is no harm. Such findings come last.
    fn harm(self) -> Option<Harm> {
        match self {
            Self::Figure(kind) => Some(kind.row().harm),
            Self::ReadThenLost => Some(Harm::WrongData),
            Self::NoRecovery | Self::LeftBehind => Some(Harm::NoRecovery),
            Self::LastingOutage | Self::Application | Self::ShortOutage => Some(Harm::Outage),
            Self::FailedExpectation | Self::NotPassed(_) | Self::Unmeasured | Self::Differs => None,
        }
    }

    /// Returns what the causes of this kind explain.
    fn subject(self) -> Option<Subject> {
        Some(match self {
            Self::LastingOutage | Self::Figure(FigureKind::Outage) => Subject::Outage,
            Self::Figure(FigureKind::LostWrites) => Subject::LostWrites,
            Self::Figure(FigureKind::SplitBrain) => Subject::SplitBrain,
            Self::Figure(FigureKind::Unreplicated) => Subject::Replication,
            Self::Figure(FigureKind::ReadOutage) => Subject::Reads,
            Self::NoRecovery => Subject::Recovery,
            Self::Application => Subject::Application,
            _ => return None,
        })
    }
}

impl<'r> Case<'r> {
    fn new(kind: Kind, run: &'r SuiteRun<'r>, figure: Option<InWords<'r>>, detail: Option<String>) -> Self {
        let why = run.result.zip(kind.subject()).map(|(result, subject)| Why::find(result, subject));
        Self { kind, row: run.row, run: Some(run), figure, detail, why: why.unwrap_or_default() }
    }

    fn told(kind: Kind, run: &'r SuiteRun<'r>, detail: impl Into<String>) -> Self {
        Self::new(kind, run, None, Some(detail.into()))
    }

    fn figures(&self) -> Option<&'r Figures> {
        self.run?.figures.as_ref()
    }

    /// Returns the value of its figure. Lost writes are those of all clients.
    fn amount(&self) -> f64 {
        if self.kind == Kind::Figure(FigureKind::LostWrites) {
            return self.figures().map_or(0.0, lost_writes);
        }
        self.figure.and_then(|row| row.figure.value).unwrap_or_default()
    }
}

impl<'r> Why<'r> {
    fn find(result: &'r RunResult, subject: Subject) -> Self {
        if subject == Subject::Outage {
            return Self::of_outage(result);
        }
        let causes = result.causes.iter().filter(|cause| cause.about == subject);
        let cause = causes.clone().next();
        let changes = causes.filter_map(|cause| cause.change.as_ref()).collect();
        let because = cause.map(|cause| cause.because.as_str());
        Self { id: cause.map(|cause| CauseId::Named(&cause.name)), because, changes }
    }

    /// The longest phase decides. If it has no cause with short words, an earlier phase can have the one from which it follows.
    fn of_outage(result: &'r RunResult) -> Self {
        let Some((index, phase)) = longest_phase(result) else { return Self::default() };
        let causes_in = |part| {
            result
                .causes
                .iter()
                .filter(move |cause| cause.about == Subject::Outage && cause.part == Some(part))
        };
        let mut candidates = causes_in(index).chain((0..index).flat_map(causes_in));
        // A demotion has not caused an outage that had begun before it.
        let is_too_late = |cause: &Cause| {
            let since_s = cause
                .part
                .and_then(|part| result.phases.get(part))
                .map(|own| own.from_s - result.phases[0].from_s);
            cause.name == name::DEMOTED_WITHOUT_STORE && since_s >= Some(WRITE_PAUSE.as_secs_f64())
        };
        let telling = candidates.find(|cause| {
            !is_too_late(cause) && words::cause_in_short(CauseId::Named(&cause.name)).is_some()
        });
        let id = match telling.or_else(|| causes_in(index).next()) {
            Some(cause) if cause.name == name::LEADER_KEPT_KEY => CauseId::KeptKey(phase.state),
            Some(cause) => CauseId::Named(&cause.name),
            None => CauseId::State(phase.state),
        };
        // A phase begins with its root cause.
        let because = phase.because.split_inclusive(". ").next().map(str::trim_end);
        Self {
            id: Some(id),
            because,
            changes: result.phases.iter().flat_map(|phase| &phase.changes).collect(),
        }
    }
}

fn cases_of<'r>(run: &'r SuiteRun<'r>) -> Vec<Case<'r>> {
    let mut cases = run.figures.as_ref().map_or_default(|figures| cases_of_figures(run, figures));
    cases.extend(no_recovery(run).map(|state| Case::told(Kind::NoRecovery, run, state)));
    for change in run.result.iter().flat_map(|result| &result.left_behind) {
        cases.push(Case::told(Kind::LeftBehind, run, change.to_string()));
    }
    if let Some(failed) = run.failed_expectations().first() {
        cases.push(Case::told(Kind::FailedExpectation, run, words::not_met(failed)));
    }
    let verdict = run.record.verdict;
    let explains_verdict = |case: &Case<'_>| match case.figure {
        Some(row) => row.figure.accepted == Accepted::No,
        None => matches!(case.kind, Kind::NoRecovery | Kind::LeftBehind | Kind::FailedExpectation),
    };
    let is_judged = matches!(verdict, SuiteVerdict::NotAcceptable | SuiteVerdict::Fail);
    if verdict != SuiteVerdict::Pass && !(is_judged && cases.iter().any(explains_verdict)) {
        let reason = (verdict != SuiteVerdict::Interrupted).then(|| run.reason().to_owned());
        cases.push(Case::new(Kind::NotPassed(Reverse(verdict)), run, None, reason));
    }
    if run.row.differs && verdict == run.row.verdict {
        let deviations = run.result.iter().flat_map(|result| &result.deviations);
        let instead =
            deviations.map(|deviation| deviation.instead.clone()).reduce(|one, next| one + "; " + &next);
        cases.push(Case::new(Kind::Differs, run, None, instead));
    }
    cases
}

fn cases_of_figures<'r>(run: &'r SuiteRun<'r>, figures: &'r Figures) -> Vec<Case<'r>> {
    let mut cases = Vec::new();
    for mut row in all_rows(figures) {
        // Applications have a finding of their own.
        if row.kind == FigureKind::Outage {
            row.figure = figures.outage_of_the_cluster();
        }
        if let Some(mut kind) = harm_in(&row, run, figures) {
            // The cluster had no time to end an outage that the user has cut short.
            if kind == Kind::LastingOutage && run.record.verdict == SuiteVerdict::Interrupted {
                kind = Kind::Figure(FigureKind::Outage);
            }
            cases.push(Case::new(kind, run, Some(row), None));
        } else if run.record.verdict == SuiteVerdict::Pass
            && FigureKind::MAIN.contains(&row.kind)
            && row.figure.is_open()
        {
            cases.push(Case::told(Kind::Unmeasured, run, format!("{}: {}", row.term, row.figure.rests_on)));
        }
    }
    if lost_writes(figures) < 1.0 {
        cases.extend(lost_elsewhere(figures).map(|words| Case::told(Kind::ReadThenLost, run, words)));
    }
    for application in &figures.applications {
        let needed_help = application.end.as_ref().is_some_and(OutageEnd::needed_help);
        let is_too_long = application.outage.as_ref().is_some_and(|outage| outage.accepted == Accepted::No);
        let is_the_rto = figures.outage_of.as_ref() == Some(&application.name);
        if needed_help || is_too_long || is_the_rto || application.relapses > 0 || application.is_broken() {
            cases.push(Case::told(Kind::Application, run, application.to_string()));
        }
    }
    cases
}

/// Returns the kind of harm that a figure shows, if it shows any.
fn harm_in(row: &InWords<'_>, run: &SuiteRun<'_>, figures: &Figures) -> Option<Kind> {
    let is_broken = row.figure.accepted == Accepted::No;
    let is_long = row.figure.value >= Some(HARMFUL_WAIT.as_secs_f64());
    let is_harm = match row.kind {
        FigureKind::Outage if run.has_lasting_outage() => return Some(Kind::LastingOutage),
        FigureKind::Outage
            if !is_broken && !is_long && row.figure.value >= Some(WRITE_PAUSE.as_secs_f64()) =>
        {
            return Some(Kind::ShortOutage);
        }
        FigureKind::Outage | FigureKind::StaleReads => is_long,
        FigureKind::Outages => row.figure.value > Some(1.0),
        FigureKind::Latency => row.figure.value.is_some() && row.figure.limit.is_none(),
        kind => kind.row().harm_name.is_some_and(|harm| harms(figures).contains(&harm)),
    };
    (is_harm || is_broken).then_some(Kind::Figure(row.kind))
}

/// Returns the state of a cluster that did not recover, in the run or after it.
fn no_recovery<'r>(run: &SuiteRun<'r>) -> Option<&'r str> {
    if let Some(result) = run.result
        && result.grounds.recovery.holds == Accepted::No
    {
        return Some(&result.grounds.recovery.said);
    }
    run.record.healing.as_ref()?.lost.as_deref()
}
