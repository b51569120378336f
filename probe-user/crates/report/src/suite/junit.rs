//! A suite's `junit.xml`: one `JUnit` suite a run, and one for each scenario that was not run or was left out.

use std::collections::BTreeMap;

use quick_junit::{NonSuccessKind, Report, TestCaseStatus, TestSuite};

use crate::{
    ReportError,
    junit::{self as of_run, case, duration, explained, finish, non_success},
};
use netsplit_check::verdict::RunResult;
use netsplit_run::suite::{RunRecord, ScenarioRecord, SuiteResult};

/// Returns the report for a continuous integration server. `runs` are by directory.
pub(super) fn junit(result: &SuiteResult, runs: &BTreeMap<String, RunResult>) -> Result<String, ReportError> {
    let mut report = Report::new(result.suite.as_str());
    report.time = duration(result.time.wall_s);
    for one in &result.scenarios {
        if one.runs.is_empty() {
            report.add_test_suite(skipped(&one.id, result.reason.as_deref().unwrap_or("not run")));
        }
        for run in &one.runs {
            report.add_test_suite(suite(one, run, runs));
        }
    }
    for one in &result.left_out {
        report.add_test_suite(skipped(&one.id, &format!("left out: {}", one.reason)));
    }
    finish(report)
}

fn skipped(id: &str, why: &str) -> TestSuite {
    let mut suite = TestSuite::new(id);
    suite.add_test_case(case(id, "run", explained(TestCaseStatus::skipped(), why), None));
    suite
}

fn suite(one: &ScenarioRecord, run: &RunRecord, runs: &BTreeMap<String, RunResult>) -> TestSuite {
    let name =
        if run.repetition > 1 { format!("{} (run {})", one.id, run.repetition) } else { one.id.clone() };
    let result = run.directory.as_ref().and_then(|directory| runs.get(directory));
    let mut suite =
        result.map_or_else(|| TestSuite::new(name.as_str()), |result| of_run::suite(result, &name));
    if result.is_none() {
        let reason = run.reason.as_deref().unwrap_or("there is no record of it");
        suite.add_test_case(case(&name, "run", non_success(NonSuccessKind::Error, reason), None));
    }
    if let Some(healing) = &run.healing {
        let status = match &healing.lost {
            Some(lost) => {
                non_success(NonSuccessKind::Failure, &format!("the cluster did not come back: {lost}"))
            }
            None => TestCaseStatus::success(),
        };
        suite.add_test_case(case(&name, "cluster-comes-back", status, Some(healing.seconds)));
    }
    suite.time = duration(run.seconds).or(suite.time);
    suite
}
