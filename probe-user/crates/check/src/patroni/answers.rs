//! Checks whether Patroni answered each request as its step expects. Each answer is an expectation of its own.

use netsplit_base::visible::in_short;
use netsplit_protocol::events::Answered;
use netsplit_scenario::{ExpectationVerdict, Judgement};

/// The success codes that Patroni documents; the default if a step expects no other.
const SUCCESS: [u16; 2] = [200, 202];

/// How many characters of an answer fit into a table cell; the record has all of it.
const LONGEST: usize = 160;

/// Judges the answer to the step with this name. Returns `None` if the step accepts any answer.
pub(crate) fn judge_answer(step: &str, answer: &Answered) -> Option<Judgement> {
    let expected = format!("{} to {}", expected(answer), answer.request);
    (!answer.any)
        .then(|| Judgement::new(format!("{step}-answer"), verdict(answer), expected, observed(answer)))
}

fn verdict(answer: &Answered) -> ExpectationVerdict {
    match answer.crash() {
        Some(_) => ExpectationVerdict::Error,
        None if is_as_expected(answer) => ExpectationVerdict::Pass,
        None => ExpectationVerdict::Fail,
    }
}

/// Returns whether the answer has the status, the exit code and the words that its step expects.
pub fn is_as_expected(answer: &Answered) -> bool {
    let status = match (answer.expected, answer.expected_exit) {
        (Some(expected), _) => answer.status == Some(expected),
        // If the step expects only an exit code, any status is accepted.
        (None, Some(_)) => true,
        (None, None) => {
            answer.new_leader.is_some() || answer.status.is_some_and(|status| SUCCESS.contains(&status))
        }
    };
    let exit = answer.expected_exit.is_none_or(|expected| answer.exit == Some(expected));
    let body = answer.expected_body.as_ref().is_none_or(|expected| answer.body.contains(expected));
    status && exit && body
}

fn expected(answer: &Answered) -> String {
    let status = match (answer.expected, answer.expected_exit) {
        (Some(expected), _) => Some(expected.to_string()),
        (None, Some(_)) => None,
        (None, None) => Some(SUCCESS.map(|status| status.to_string()).join(" or ")),
    };
    let exit = answer.expected_exit.map(|exit| format!("exit code {exit}"));
    let body = answer.expected_body.as_ref().map(|body| format!("`{body}`"));
    [status, exit, body].into_iter().flatten().collect::<Vec<_>>().join(" and ")
}

fn observed(answer: &Answered) -> String {
    if let Some(crash) = answer.crash() {
        return in_short(&crash, LONGEST);
    }
    let exit = answer.exit.map(|exit| format!("exit code {exit}"));
    let body = in_short(&answer.body, LONGEST);
    if let Some(leader) = &answer.new_leader {
        return format!("{leader} leads: patronictl did not reach Patroni, and asked through the DCS");
    }
    match (answer.status, exit) {
        (Some(status), None) => format!("{status}: {body}"),
        (Some(status), Some(exit)) => format!("{status}: {body} ({exit})"),
        (None, Some(exit)) => format!("{exit}, and no answer of Patroni\'s: {body}"),
        (None, None) => format!("no answer: {body}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_crash_of_patronictl_says_nothing_about_the_cluster() {
        use ExpectationVerdict::{Error, Fail, Pass};
        let traceback = |last| format!("Traceback (most recent call last):\n  File \"ctl.py\"\n{last}");
        let broken = traceback("ModuleNotFoundError: No module named 'ydiff'");
        let unreached = traceback("urllib3.exceptions.MaxRetryError: Max retries exceeded");
        let refusal = "Error: This cluster has no leader".to_owned();
        for (body, exit, expected_exit, judged) in [
            (&broken, 1, None, Error),
            (&broken, 1, Some(1), Error),
            (&unreached, 1, None, Error),
            (&unreached, 1, Some(1), Pass),
            (&String::new(), 139, None, Error),
            (&refusal, 1, None, Fail),
            (&refusal, 1, Some(1), Pass),
        ] {
            let answer =
                Answered { body: body.clone(), exit: Some(exit), expected_exit, ..Answered::default() };
            assert_eq!(verdict(&answer), judged, "{answer:?}");
            assert_eq!(observed(&answer).starts_with("patronictl crashed"), judged == Error, "{answer:?}");
        }
    }

    #[test]
    fn an_answer_is_judged_by_all_that_its_step_names() {
        let answer = |status: Option<u16>, exit: Option<i32>| Answered {
            request: "patronictl switchover".to_owned(),
            status,
            exit,
            body: "no good candidates".to_owned(),
            ..Answered::default()
        };
        let wanted =
            |status: Option<u16>, exit: Option<i32>, body: Option<&str>, answer: Answered| Answered {
                expected: status,
                expected_exit: exit,
                expected_body: body.map(str::to_owned),
                ..answer
            };
        let lines: Vec<String> = [
            wanted(None, None, None, answer(Some(200), None)),
            wanted(None, None, None, answer(Some(202), Some(0))),
            wanted(None, None, None, answer(Some(412), Some(0))),
            wanted(None, None, None, answer(None, None)),
            wanted(Some(412), None, Some("candidates"), answer(Some(412), Some(0))),
            wanted(Some(412), None, Some("leader"), answer(Some(412), Some(0))),
            wanted(None, Some(1), None, answer(None, Some(1))),
            wanted(Some(412), Some(0), None, answer(None, Some(0))),
            Answered { new_leader: Some("pg2".to_owned()), ..answer(None, Some(0)) },
            wanted(
                Some(412),
                None,
                None,
                Answered { new_leader: Some("pg2".to_owned()), ..answer(None, Some(0)) },
            ),
        ]
        .iter()
        .map(|answer| {
            let verdict = if is_as_expected(answer) { "pass" } else { "fail" };
            format!("{verdict}: {} ← {}", expected(answer), observed(answer))
        })
        .collect();
        insta::assert_snapshot!(lines.join("\n"));
    }
}
