//! Reads nextest's report, and decides which tests get a second try.

use std::time::Duration;

use roxmltree::{Document, Node};

/// A test panics in this file if a stall or a late server has spoiled its run, and for no other reason.
const SPOILED: &str = "probe-user/tests/cluster/spoiled.rs";

/// One try of one test.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct TestCase {
    /// nextest's id of the test program, such as `probe-user::cluster`.
    pub(super) binary: String,
    pub(super) name: String,
    pub(super) time: Duration,
    pub(super) outcome: Outcome,
    /// Why it did not pass.
    pub(super) message: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Passed,
    /// The test has shown nothing about netsplit, because of a stall or a late server.
    Spoiled,
    Failed,
}

/// Returns the tests of a report. A report that cannot be read has none.
pub(super) fn read(report: &str) -> Vec<TestCase> {
    let Ok(report) = Document::parse(report) else { return Vec::new() };
    report.descendants().filter(|node| node.has_tag_name("testcase")).map(test_case).collect()
}

fn test_case(case: Node<'_, '_>) -> TestCase {
    let attribute = |name: &str| case.attribute(name).unwrap_or_default().to_owned();
    let text = |tag: &str| {
        let child = case.children().find(|child| child.has_tag_name(tag))?;
        Some(child.text().unwrap_or_default())
    };
    let message = text("failure").or_else(|| text("error"));
    let outcome = match message {
        None => Outcome::Passed,
        Some(_) if text("system-err").is_some_and(is_spoiled) => Outcome::Spoiled,
        Some(_) => Outcome::Failed,
    };
    TestCase {
        binary: attribute("classname"),
        name: attribute("name"),
        time: Duration::try_from_secs_f64(attribute("time").parse().unwrap_or_default()).unwrap_or_default(),
        outcome,
        message: message.unwrap_or_default().to_owned(),
    }
}

/// Returns whether the test has panicked only in [`SPOILED`]. Another thread's panic, or netsplit's own, is a failure.
fn is_spoiled(stderr: &str) -> bool {
    let places: Vec<_> = stderr.split(" panicked at ").skip(1).collect();
    !places.is_empty() && places.iter().all(|place| place.starts_with(SPOILED))
}

/// Returns nextest's filter for the tests that get a second try. There is none if any test has failed.
pub(super) fn second_try(tests: &[TestCase]) -> Option<String> {
    if tests.iter().any(|test| test.outcome == Outcome::Failed) {
        return None;
    }
    let spoiled = tests.iter().filter(|test| test.outcome == Outcome::Spoiled);
    let filters = spoiled.map(|test| format!("binary_id(={}) & test(={})", test.binary, test.name));
    filters.reduce(|all, next| format!("{all} | {next}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PASSED: &str = r#"<testcase name="lease::ends" classname="kernel" time="1.5"/>"#;
    const WRONG_FIGURE: &str = "probe-user/tests/cluster/independent.rs";

    fn panicked(name: &str, files: &[&str]) -> String {
        let panics: Vec<_> =
            files.iter().map(|file| format!("thread 'a' (7) panicked at {file}:1:5:\nwhy\n")).collect();
        format!(
            r#"<testcase name="{name}" classname="cluster" time="2"><failure>why</failure><system-err>{}</system-err></testcase>"#,
            panics.concat()
        )
    }

    fn report(cases: &[&str]) -> Vec<TestCase> {
        read(&format!("<testsuites><testsuite>{}</testsuite></testsuites>", cases.concat()))
    }

    #[test]
    fn times_and_failures_are_read() {
        let tests = report(&[PASSED, &panicked("b", &[WRONG_FIGURE])]);
        let rows: Vec<_> = tests
            .iter()
            .map(|test| (&*test.name, test.time.as_millis(), test.outcome, &*test.message))
            .collect();
        assert_eq!(rows, [("lease::ends", 1500, Outcome::Passed, ""), ("b", 2000, Outcome::Failed, "why")]);
    }

    #[test]
    fn spoiled_tests_get_a_second_try() {
        assert!(crate::root().join(SPOILED).is_file());
        let tests = report(&[&panicked("a", &[SPOILED]), PASSED, &panicked("b", &[SPOILED, SPOILED])]);
        assert_eq!(
            second_try(&tests).unwrap(),
            "binary_id(=cluster) & test(=a) | binary_id(=cluster) & test(=b)"
        );
    }

    #[test]
    fn any_other_failure_is_final() {
        let not_started = r#"<testcase name="b" classname="cluster"><error/></testcase>"#.to_owned();
        let timed_out = panicked("b", &[]);
        for failed in
            [panicked("b", &[WRONG_FIGURE]), panicked("b", &[SPOILED, WRONG_FIGURE]), timed_out, not_started]
        {
            assert_eq!(second_try(&report(&[&panicked("a", &[SPOILED]), &failed])), None, "{failed}");
        }
        assert_eq!(second_try(&read("")), None);
    }

    #[test]
    fn nextest_itself_repeats_no_test() {
        let settings = std::fs::read_to_string(crate::root().join(".config/nextest.toml")).unwrap();
        assert!(!settings.lines().any(|line| line.starts_with("retries")));
    }
}
