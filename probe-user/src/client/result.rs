//! Judges all cases together.

use schemars::JsonSchema;
use serde::Serialize;

use super::{
    case::{Case, Doubt, Failure, Outcome, seconds},
    cases::Plan,
    job::{Job, Moment, Seen},
    servers::Wanted,
    turns::Turn,
    untried::{self, Untried},
};

/// What `client --format json` prints.
#[derive(Debug, JsonSchema, Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent fields of the JSON")]
pub(crate) struct Tried {
    /// The version of this format.
    schema: &'static str,
    /// The server that was cut off.
    pub(super) to: String,
    /// How long the program might wait, in seconds.
    pub(super) within_s: f64,
    /// Whether new connections still worked.
    pub(super) only_open: bool,
    /// The number of turns in the run without a fault. A turn is a request with its answer.
    pub(super) turns: usize,
    /// One for each moment, turn and action that was tried.
    pub(super) cases: Vec<Case>,
    /// Whether the command was judged as a service, with `--after`.
    pub(super) is_service: bool,
    /// Whether a request that arrives twice is a failure.
    pub(super) at_most_once: bool,
    /// How often the command ran, with the run without a fault and with repeated cases.
    pub(super) runs: usize,
    /// The moments that the command has, and at which no case began.
    pub(super) untried: Vec<Untried>,
    /// The requests and goodbyes that are no turns, so that no case can begin in them.
    pub(super) untried_requests: Vec<String>,
    /// Whether it has more kinds of requests than netsplit cuts without `--every-turn`. It cannot pass then.
    pub(super) has_too_many_turns: bool,
    /// The servers that the command tried to reach in vain.
    pub(super) wanted: Wanted,
    /// Whether a long answer can be one record of TLS, so that no case showed what the program does in its middle.
    pub(super) has_answer_in_one_tls_record: bool,
    #[serde(skip)]
    pub(super) has_long_answer: bool,
    /// The number of further cases whose turn did not come again.
    #[serde(skip)]
    pub(super) missed: usize,
}

impl Tried {
    /// Judges the first cases.
    pub(crate) fn new(job: &Job, baseline: &Seen, mut cases: Vec<Case>) -> Self {
        compare_failovers(&mut cases, job);
        let mut tried = Self {
            schema: "netsplit/client/1",
            to: job.to.name.clone(),
            within_s: seconds(job.within),
            only_open: job.only_open,
            turns: baseline.turns.len(),
            cases: Vec::new(),
            is_service: job.is_service,
            at_most_once: job.at_most_once,
            runs: 1,
            missed: 0,
            untried: Vec::new(),
            untried_requests: baseline.other_requests.clone(),
            has_too_many_turns: false,
            wanted: baseline.wanted.clone(),
            has_long_answer: baseline.turns.iter().any(Turn::can_be_cut_inside),
            has_answer_in_one_tls_record: baseline.turns.iter().any(Turn::may_be_one_record),
        };
        tried.add(job, baseline, cases);
        tried
    }

    pub(crate) fn add_further(&mut self, job: &Job, baseline: &Seen, plan: &Plan, cases: Vec<Case>) {
        self.has_too_many_turns = plan.has_too_many_turns;
        self.add(job, baseline, cases);
    }

    fn add(&mut self, job: &Job, baseline: &Seen, cases: Vec<Case>) {
        for case in cases {
            self.runs += case.runs;
            self.wanted.add(&case.wanted);
            // Chance makes some turns, as with HTTP/2. Such a turn counts as not tried.
            if case.is_further && case.doubt == Some(Doubt::TurnDidNotRecur) {
                self.missed += 1;
            } else {
                self.cases.push(case);
            }
        }
        self.untried = untried::find(job, &baseline.turns, &self.cases);
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.cases.iter().any(|case| case.failure.is_some())
    }

    pub(crate) fn has_unknown(&self) -> bool {
        let is_unknown =
            |case: &Case| case.outcome == Outcome::Unknown || self.at_most_once && case.sent_again.is_some();
        self.has_too_many_turns || self.cases.iter().any(is_unknown)
    }
}

/// Fails the cases in which the program stayed with a server that it leaves under another action. Once a request is on its way, a
/// command can have good reasons not to send it elsewhere, so those moments do not count.
fn compare_failovers(cases: &mut [Case], job: &Job) {
    let counts = |case: &Case| matches!(case.moment, Moment::Connect | Moment::Running) && !job.only_open;
    if !cases.iter().any(|case| counts(case) && case.moved.is_some()) {
        return;
    }
    for case in cases.iter_mut().filter(|case| counts(case)) {
        if case.moved.is_none() && case.outcome == Outcome::Ended {
            case.fail(Failure::NoFailover, job);
        }
    }
}
