//! Judges what was seen in each case.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;

use super::{
    advice,
    cases::Planned,
    give_up::{GivesUp, Socket},
    job::{Action, Job, Moment, Seen},
};

/// What `client --format json` prints.
#[derive(Debug, JsonSchema, Serialize)]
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
    /// One run of the command for each moment and action.
    pub(super) cases: Vec<Case>,
}

/// What the program did under one fault.
#[derive(Debug, JsonSchema, Serialize)]
pub(crate) struct Case {
    /// When the fault began.
    pub(super) moment: Moment,
    /// What happened to the program's packets.
    pub(super) action: Action,
    /// The turn in which the fault began, from 1. `null` unless the moment is `send` or `wait`.
    pub(super) turn: Option<usize>,
    /// Whether the program stopped waiting in time.
    pub(super) outcome: Outcome,
    /// The seconds from the fault until the program stopped waiting, or until netsplit stopped watching. `null` if no fault began, or if a
    /// service had no connection.
    pub(super) after_s: Option<f64>,
    /// The command's exit code, or 128 plus the number of the signal that ended it. `null` if it still ran.
    pub(super) exit_code: Option<i32>,
    /// The line of its output that says best why it ended. `null` if it printed nothing, or still ran.
    pub(super) last_words: Option<String>,
    /// When the kernel would end the socket on which the program waited. It is computed. Only a waiting case has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) kernel_gives_up: Option<GivesUp>,
    /// What to change in the program. Only a case that failed has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) advice: Option<String>,
    /// The first server of `--also` that answered on a connection which the program opened during the fault.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) moved_to: Option<String>,
    /// The seconds from the fault to that answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) moved_after_s: Option<f64>,
    /// The seconds from the end of the fault until a service exchanged data with the server again. With `--only-open`, they count from its
    /// beginning. Missing if that was not seen.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) recovered_after_s: Option<f64>,
    /// The number of packets that the cut hit. A program that only waits sends none.
    packets_hit: u64,
    #[serde(skip)]
    pub(super) socket: Option<Socket>,
    /// Whether the connection that the fault met first has ended.
    #[serde(skip)]
    pub(super) has_given_up: bool,
    #[serde(skip)]
    pub(super) is_in_tls_handshake: bool,
}

/// Whether the program stopped waiting in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Outcome {
    /// The command ended. A service gave up its connection, or had none.
    Ended,
    /// The command still ran. A service still had its connection.
    Waiting,
    /// The command did not reach the moment, or the fault met nothing of a service.
    Unknown,
}

fn seconds(span: Duration) -> f64 {
    (span.as_secs_f64() * 1000.0).round() / 1000.0
}

impl Case {
    pub(super) fn of(planned: &Planned, within: Duration, seen: Seen) -> Self {
        let (fault, has_begun) = (&planned.fault, seen.under_fault.is_some());
        let under = seen.under_fault.unwrap_or_default();
        let since_fault = |at: Duration| seconds(at.saturating_sub(under.began));
        let is_service = fault.moment == Moment::Running;
        let end = if is_service { under.gave_up } else { seen.exit_code.map(|_| seen.took) };
        let (outcome, after_s) = match end {
            _ if !has_begun => (Outcome::Unknown, None),
            Some(end) => (Outcome::Ended, Some(since_fault(end))),
            None if !is_service || under.sockets > 0 => (Outcome::Waiting, Some(seconds(within))),
            None if under.packets_hit > 0 => (Outcome::Ended, None),
            None => (Outcome::Unknown, None),
        };
        let gives_up = |socket: &Socket| socket.gives_up(fault.action, within.as_secs_f64());
        let (moved_to, moved_after_s) = under.moved.map(|(name, at)| (name, since_fault(at))).unzip();
        let case = Self {
            moment: fault.moment,
            action: fault.action,
            turn: planned.turn,
            outcome,
            after_s,
            exit_code: seen.exit_code,
            last_words: seen.exit_code.and(seen.last_words),
            kernel_gives_up: (outcome == Outcome::Waiting)
                .then(|| under.waiting.as_ref().map_or(GivesUp::Unknown, gives_up)),
            advice: None,
            moved_to,
            moved_after_s,
            recovered_after_s: under.recovered_after.map(seconds),
            packets_hit: under.packets_hit,
            socket: under.waiting,
            has_given_up: under.gave_up.is_some(),
            is_in_tls_handshake: fault.turn.as_ref().is_some_and(|turn| turn.is_tls_handshake),
        };
        Self { advice: case.has_failed().then(|| advice::of(&case)), ..case }
    }

    fn has_failed(&self) -> bool {
        let works_again = self.recovered_after_s.is_some() || self.moved_to.is_some();
        match self.outcome {
            Outcome::Ended => self.moment == Moment::Running && !works_again,
            Outcome::Waiting => true,
            Outcome::Unknown => false,
        }
    }
}

impl Tried {
    pub(crate) fn new(job: &Job, baseline: &Seen, cases: Vec<Case>) -> Self {
        Self {
            schema: "netsplit/client/1",
            to: job.to.name.clone(),
            within_s: seconds(job.within),
            only_open: job.only_open,
            turns: baseline.turns.len(),
            cases,
        }
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.cases.iter().any(Case::has_failed)
    }

    pub(crate) fn has_unknown(&self) -> bool {
        self.cases.iter().any(|case| case.outcome == Outcome::Unknown)
    }
}
