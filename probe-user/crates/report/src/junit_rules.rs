//! The rules of continuous integration servers for `junit.xml`, as code.
//!
//! - Jenkins' xUnit plugin rejects a file that does not match its schema, `junit-10.xsd` of
//!   <https://github.com/jenkinsci/xunit-plugin>. Older versions accept at most three decimals in seconds.
//! - GitLab treats cases with the same `classname` and `name` as one. It shows the text within `failure`, `error` or `skipped`,
//!   and reads a `type` there as the type of that text: <https://docs.gitlab.com/ci/testing/unit_test_reports>.

use std::collections::BTreeSet;

use roxmltree::{Document, Node};

/// Returns the required attributes, the optional attributes, and the child elements of an element.
fn allowed(element: &str) -> (&'static [&'static str], &'static [&'static str], &'static [&'static str]) {
    match element {
        "testsuites" => (&["name", "tests", "failures", "errors"], &["time"], &["testsuite"]),
        "testsuite" => (
            &["name", "tests", "failures", "errors", "skipped"],
            &["time", "timestamp", "hostname", "id", "package"],
            &["testcase", "properties", "system-out", "system-err"],
        ),
        "testcase" => {
            (&["name", "classname"], &["time"], &["failure", "error", "skipped", "system-out", "system-err"])
        }
        "failure" | "error" | "skipped" => (&["message"], &[], &[]),
        "system-out" | "system-err" => (&[], &[], &[]),
        other => panic!("no server knows <{other}>"),
    }
}

/// Fails unless the servers accept the file.
pub(super) fn assert_accepted(text: &str) {
    // The characters that XML 1.0 allows (section 2.2).
    let good = |c: char| matches!(c, '\t' | '\n' | '\r' | ' '..='\u{d7ff}' | '\u{e000}'..='\u{fffd}' | '\u{10000}'..);
    assert!(text.chars().all(good), "a character that XML does not have: {text:?}");
    let document = Document::parse(text).unwrap_or_else(|error| panic!("{error}: {text}"));
    let root = document.root_element();
    assert_eq!(root.tag_name().name(), "testsuites");
    root.descendants().filter(Node::is_element).for_each(|element| check(&element));
    let cases: Vec<_> = root.descendants().filter(|node| node.has_tag_name("testcase")).collect();
    let names: BTreeSet<_> =
        cases.iter().map(|case| (case.attribute("classname"), case.attribute("name"))).collect();
    assert_eq!(names.len(), cases.len(), "two cases of one name: {text}");
    for outer in
        root.descendants().filter(|node| node.has_tag_name("testsuites") || node.has_tag_name("testsuite"))
    {
        for (count, element) in
            [("tests", "testcase"), ("failures", "failure"), ("errors", "error"), ("skipped", "skipped")]
        {
            let there = outer.descendants().filter(|node| node.has_tag_name(element)).count();
            let stated = outer.attribute(count).map(|stated| stated.parse().expect("a number"));
            assert!(
                stated.is_none_or(|stated: usize| stated == there),
                "{count} is {stated:?} and not {there}: {text}"
            );
        }
    }
}

fn check(element: &Node<'_, '_>) {
    let name = element.tag_name().name();
    let (required, optional, within) = allowed(name);
    for attribute in required {
        assert!(element.has_attribute(*attribute), "<{name}> without {attribute}");
    }
    for attribute in element.attributes() {
        let known = required.contains(&attribute.name()) || optional.contains(&attribute.name());
        assert!(known, "<{name}> has no {}", attribute.name());
        if attribute.name() == "time" {
            let (seconds, parts) = attribute.value().split_once('.').unwrap_or((attribute.value(), ""));
            let digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
            assert!(
                !seconds.is_empty() && digits(seconds) && digits(parts) && parts.len() <= 3,
                "{attribute:?}"
            );
        }
    }
    let children: Vec<_> = element.children().filter(Node::is_element).collect();
    for child in &children {
        assert!(within.contains(&child.tag_name().name()), "<{}> within <{name}>", child.tag_name().name());
    }
    if name == "testcase" {
        let ends = ["failure", "error", "skipped"];
        let ended: Vec<_> = children.iter().filter(|child| ends.contains(&child.tag_name().name())).collect();
        assert!(ended.len() <= 1, "a case that ended in two ways");
        let is_shown = |end: &&&Node<'_, '_>| end.text().is_some() || end.attribute("message") == Some("");
        assert_eq!(ended.iter().filter(is_shown).count(), ended.len(), "an end that GitLab does not show");
    }
}
