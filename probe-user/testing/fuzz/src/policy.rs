//! Checks the policy parser: it accepts any text, or rejects it with places inside the text.

use miette::Diagnostic;
use netsplit_fakes::drawn;
use netsplit_spec::policy::parse;

/// The input is a policy's text. Input that is not UTF-8 is skipped.
pub fn check(input: &[u8]) {
    let Ok(text) = std::str::from_utf8(input) else { return };
    let Err(rejected) = parse("policy.toml", text) else { return };
    assert!(!rejected.problems().is_empty(), "rejected without a reason");
    // Drawing a message must not panic either.
    drawn(&rejected);
    for problem in rejected.problems() {
        assert!(!problem.message().is_empty());
        for label in problem.labels().into_iter().flatten() {
            let end = label.offset() + label.len();
            assert!(text.get(label.offset()..end).is_some(), "{problem:?} points outside of {text:?}");
        }
    }
}
