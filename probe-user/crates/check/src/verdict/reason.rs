//! Why a run did not pass: the facts, and their sentences.

use std::fmt;

use super::{Ground, NOT_AS_EXPECTED, figures::InWords};
use netsplit_protocol::events::LeftBehind;
use netsplit_spec::proof::Edge;

/// One reason for a verdict other than `pass`.
pub(super) enum Reason<'a> {
    RecordCutOff,
    RunFailed {
        error: &'a str,
    },
    NoEnvironment,
    /// A ground does not hold, or is not known to.
    Ground(&'a Ground),
    Leaked {
        cut: &'a str,
        first: &'a Edge,
        more: usize,
    },
    NoHit {
        cut: &'a str,
        has_hit_probes: bool,
        /// Whether the user wrote the step. A policy has none.
        has_own_step: bool,
    },
    NotAsExpected {
        expectations: Vec<&'a str>,
    },
    NotJudged {
        expectations: Vec<&'a str>,
    },
    /// A figure is not acceptable, or is not known to be.
    Figure(InWords<'a>),
    Aborted,
    LeftBehind(&'a LeftBehind),
}

/// Returns the reasons in one line, if there are any.
pub(super) fn in_words(reasons: &[Reason<'_>]) -> Option<String> {
    reasons.iter().map(ToString::to_string).reduce(|line, next| format!("{line}; {next}"))
}

impl fmt::Display for Reason<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::RecordCutOff => {
                f.write_str("the record ends before the run did: netsplit was killed, or the file is cut off")
            }
            Self::RunFailed { error } => f.write_str(error),
            Self::NoEnvironment => {
                f.write_str("the record does not describe the cluster, so no time limit can be computed")
            }
            Self::Ground(ground) => f.write_str(&ground.said),
            Self::Leaked { cut, first, more: 0 } => {
                write!(f, "traffic got through `{cut}` on {first}: {}", first.why)
            }
            Self::Leaked { cut, first, more } => {
                write!(f, "traffic got through `{cut}` on {first}, and {more} more: {}", first.why)
            }
            Self::NoHit { cut, has_hit_probes, has_own_step } => {
                let hit = if *has_hit_probes {
                    "no more packets than netsplit's own probes and monitoring can have sent"
                } else {
                    "no packet"
                };
                let if_idle = if *has_own_step {
                    "set `must_hit = false` in its step"
                } else {
                    "give its rules `must_hit = false`"
                };
                write!(
                    f,
                    "the cut `{cut}` hit {hit}; check its protocol, ports, peers and direction, or, if the path is idle, {if_idle}"
                )
            }
            Self::NotAsExpected { expectations } => write!(f, "{NOT_AS_EXPECTED}{}", expectations.join(", ")),
            Self::NotJudged { expectations } => write!(f, "{} could not be judged", expectations.join(", ")),
            Self::Figure(row) => f.write_str(&row.reason()),
            Self::Aborted => f.write_str("the run was aborted"),
            Self::LeftBehind(LeftBehind { what, node: Some(node), .. }) => write!(f, "{what} on {node}"),
            Self::LeftBehind(LeftBehind { what, node: None, .. }) => f.write_str(what),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reasons_stand_in_one_line() {
        let paused = LeftBehind { what: "it is paused".to_owned(), node: None, command: String::new() };
        let on_node = LeftBehind { node: Some("pg1".to_owned()), ..paused.clone() };
        for (reasons, words) in [
            (vec![], None),
            (vec![Reason::NotAsExpected { expectations: vec!["a", "b"] }], Some("not as expected: a, b")),
            (vec![Reason::NotJudged { expectations: vec!["a", "b"] }], Some("a, b could not be judged")),
            (
                vec![Reason::Aborted, Reason::LeftBehind(&paused), Reason::LeftBehind(&on_node)],
                Some("the run was aborted; it is paused; it is paused on pg1"),
            ),
        ] {
            assert_eq!(in_words(&reasons).as_deref(), words);
        }
    }
}
