//! `junit.xml`: one suite for each run. Its cases are the figures, the recovery, the expectations, the edges of cuts, and the run itself.
//!
//! The format has no standard, so this file suits two servers. Jenkins' xUnit plugin validates files with its own schema
//! (junit-10.xsd). GitLab identifies cases by `classname` and `name` alone, and shows the text of a failure, not its `message`:
//! <https://docs.gitlab.com/ci/testing/unit_test_reports>. `junit_rules` has the rules of both as code.

use std::{collections::BTreeSet, time::Duration};

use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};

use super::{
    Paint, ReportError, closing,
    verdict::{has_results, left_behind},
};
use netsplit_check::verdict::{
    RunResult, RunVerdict,
    figures::{all_rows, lost_elsewhere},
    proof,
};
use netsplit_history::Accepted;
use netsplit_scenario::ExpectationVerdict;
use netsplit_spec::proof::EdgeVerdict;

pub(super) fn junit(result: &RunResult) -> Result<String, ReportError> {
    let mut report = Report::new(result.id.as_str());
    report.add_test_suite(suite(result, &result.scenario));
    finish(report)
}

/// Returns the text of a report, and gives every case a unique name.
pub(super) fn finish(mut report: Report) -> Result<String, ReportError> {
    for suite in &mut report.test_suites {
        // Of several cases with the same name, GitLab would show only the first.
        let names = set_apart(suite.test_cases.iter().map(|case| case.name.as_str()));
        for (case, name) in suite.test_cases.iter_mut().zip(names) {
            case.name = name.into();
        }
    }
    let text = report.to_string().map_err(|source| ReportError::format("JUnit", source))?;
    // Jenkins' schema allows no `skipped` on the root element, which comes first. Quotes within values are escaped.
    Ok(text.replacen(&format!(" skipped=\"{}\"", report.skipped), "", 1))
}

/// Returns the cases of one run, all with the class `name`.
pub(super) fn suite(result: &RunResult, name: &str) -> TestSuite {
    let mut suite = TestSuite::new(name);
    suite.time = took(result);
    if let Some(started) = result.started {
        suite.extra.insert("timestamp".into(), started.strftime("%Y-%m-%dT%H:%M:%S").to_string().into());
    }
    let status = match result.verdict {
        RunVerdict::Invalid | RunVerdict::Error => {
            non_success(NonSuccessKind::Error, result.reason.as_deref().unwrap_or("no reason was given"))
        }
        RunVerdict::NotAcceptable if !result.left_behind.is_empty() => {
            let lines: Vec<String> = left_behind(result).collect();
            non_success(NonSuccessKind::Failure, &lines.join("\n"))
        }
        RunVerdict::Unknown if result.grounds.fault.holds == Accepted::Unknown => {
            non_success(NonSuccessKind::Error, result.reason.as_deref().unwrap_or_default())
        }
        // The failed expectation or figure has its own case.
        RunVerdict::Pass | RunVerdict::Unknown | RunVerdict::NotAcceptable | RunVerdict::Fail => {
            TestCaseStatus::success()
        }
    };
    let mut run = case(name, "run", status, None);
    run.set_system_out(closing(result, Paint::Plain).trim());
    suite.add_test_case(run);
    for row in all_rows(&result.figures) {
        let also = lost_elsewhere(&result.figures).filter(|_| row.is_about_lost_writes());
        let also = also.map_or_default(|lost| format!("; {lost}"));
        let said = if has_results(result) || row.figure.accepted == Accepted::No {
            format!("{}: {}{also}", row.value(), row.figure.rests_on)
        } else {
            "The run has no results.".to_owned()
        };
        let status = match row.figure.accepted {
            Accepted::No => non_success(NonSuccessKind::Failure, &row.reason()),
            Accepted::Unknown => non_success(NonSuccessKind::Error, &row.reason()),
            Accepted::Yes if row.figure.value.is_none() || !has_results(result) => {
                explained(TestCaseStatus::skipped(), &said)
            }
            Accepted::Yes => TestCaseStatus::success(),
        };
        let mut case = case(name, &format!("{} ({})", row.kind.row().name, row.term), status, None);
        case.set_system_out(said);
        suite.add_test_case(case);
    }
    if result.grounds.recovery_limit_s.is_some() {
        let said = &result.grounds.recovery.said;
        let status = match result.grounds.recovery.holds {
            Accepted::No => non_success(NonSuccessKind::Failure, said),
            Accepted::Unknown => non_success(NonSuccessKind::Error, said),
            Accepted::Yes => TestCaseStatus::success(),
        };
        let mut case = case(name, "the cluster recovers", status, result.grounds.healthy_after_s);
        case.set_system_out(said.as_str());
        suite.add_test_case(case);
    }
    for one in &result.expectations {
        let message = format!("expected: {}; observed: {}", one.expected, one.observed);
        let status = match one.verdict {
            ExpectationVerdict::Pass => TestCaseStatus::success(),
            ExpectationVerdict::Fail => non_success(NonSuccessKind::Failure, &message),
            ExpectationVerdict::Error => non_success(NonSuccessKind::Error, &message),
        };
        suite.add_test_case(case(name, &one.name, status, one.at_s));
    }
    for (rule, edge) in proof::rows(result) {
        let message = format!("{}: {}", edge.verdict, edge.why);
        let status = match edge.verdict {
            EdgeVerdict::Confirmed => TestCaseStatus::success(),
            EdgeVerdict::Leaked => non_success(NonSuccessKind::Error, &message),
            EdgeVerdict::NoTraffic => explained(TestCaseStatus::skipped(), &message),
        };
        suite.add_test_case(case(name, &format!("proof: {rule}: {edge}"), status, None));
    }
    suite
}

/// Returns the time from the first step to the end of the last.
fn took(result: &RunResult) -> Option<Duration> {
    let first = result.steps.first()?.from_s;
    let last = result.steps.iter().filter_map(|step| step.to_s).reduce(f64::max)?;
    duration(last - first)
}

pub(super) fn duration(seconds: f64) -> Option<Duration> {
    Duration::try_from_secs_f64(seconds).ok()
}

pub(super) fn case(class: &str, name: &str, status: TestCaseStatus, seconds: Option<f64>) -> TestCase {
    let mut case = TestCase::new(name, status);
    case.set_classname(class).time = seconds.and_then(duration);
    case
}

pub(super) fn non_success(kind: NonSuccessKind, message: &str) -> TestCaseStatus {
    explained(TestCaseStatus::non_success(kind), message)
}

/// Sets message and text, because Jenkins shows the message and GitLab the text.
pub(super) fn explained(mut status: TestCaseStatus, message: &str) -> TestCaseStatus {
    status.set_message(message);
    status.set_description(message);
    status
}

/// Makes the names unique by adding numbers: `x`, `x (2)`.
pub(super) fn set_apart<'n>(names: impl IntoIterator<Item = &'n str>) -> Vec<String> {
    let mut taken = BTreeSet::new();
    let apart = names.into_iter().map(|base| {
        let mut name = base.to_owned();
        let mut count = 1;
        while !taken.insert(name.clone()) {
            count += 1;
            name = format!("{base} ({count})");
        }
        name
    });
    apart.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_names_get_a_number() {
        assert_eq!(set_apart(["a", "b", "a", "a (2)", "a"]), ["a", "b", "a (2)", "a (2) (2)", "a (3)"]);
    }
}
