//! Judges what was seen in one case.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;

use super::{
    advice::{self, Advice},
    cases::Planned,
    failover::{self, Move},
    give_up::{GivesUp, Socket},
    job::{Action, Job, Moment, Seen, UnderFault},
    repeat::{Evidence, Repeat},
    servers::Wanted,
    turns::Turn,
};

/// What the program did under one fault.
#[derive(Debug, JsonSchema, Serialize)]
pub(crate) struct Case {
    /// When the fault began.
    pub(super) moment: Moment,
    /// What happened to the program's packets.
    pub(super) action: Action,
    /// The turn in which the fault began, from 1. `null` if the fault was not for a certain turn.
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
    #[schemars(with = "Option<String>")]
    pub(super) advice: Option<Advice>,
    /// The first server of `--also` that answered, since the fault, what the program otherwise asks of `--to`. Missing if the
    /// program then failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) moved_to: Option<String>,
    /// The seconds from the fault to that answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) moved_after_s: Option<f64>,
    /// The seconds from the end of the fault until a service exchanged data with the server again. With `--only-open` or the moment `done`, they count from its
    /// beginning. Missing if that was not seen.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) recovered_after_s: Option<f64>,
    /// The number of packets that the cut hit. A program that only waits sends none.
    packets_hit: u64,
    /// Whether the case ran only because the first ones had passed.
    pub(super) is_further: bool,
    /// Why the case has failed. Missing if it has not.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) failure: Option<Failure>,
    /// The request that a server got again, or may have. Missing if the program sent nothing like it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) sent_again: Option<Repeat>,
    #[serde(skip)]
    pub(super) under_fault: UnderFault,
    /// The turn, as it was without a fault.
    #[serde(skip)]
    pub(super) usual: Option<Turn>,
    #[serde(skip)]
    pub(super) moved: Option<Move>,
    #[serde(skip)]
    pub(super) doubt: Option<Doubt>,
    #[serde(skip)]
    pub(super) wanted: Wanted,
    #[serde(skip)]
    pub(super) runs: usize,
}

/// Why a case has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Failure {
    /// The program did not stop waiting in time.
    Waits,
    /// The service ended.
    Died,
    /// The service did not exchange data again, or not all that it had exchanged steadily before.
    NoRecovery,
    /// The program moved to a server of `--also` under another action, and not under this one.
    NoFailover,
    /// A server got a request again, which `--at-most-once` forbids.
    SentAgain,
}

/// Why the outcome of a case is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Doubt {
    /// The program worked, but did not have this turn again.
    TurnDidNotRecur,
    FailedBeforeFault,
    MetNoConnection,
    /// The service worked again, but ended by itself before its other connections were judged.
    EndedEarly,
}

/// Whether the program stopped waiting in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Outcome {
    /// The command ended. A service gave up each connection on which it waited, or had none.
    Ended,
    /// The command still ran. A service still had such a connection.
    Waiting,
    /// The command did not reach the moment, or the fault met nothing of a service, or that ended too early.
    Unknown,
}

pub(super) fn seconds(span: Duration) -> f64 {
    (span.as_secs_f64() * 1000.0).round() / 1000.0
}

fn doubt(moment: Moment, job: &Job, seen: &Seen, works_again: bool) -> Option<Doubt> {
    let Some(under) = &seen.under_fault else {
        return Some(match seen.exit_code {
            None if moment == Moment::Running => Doubt::MetNoConnection,
            None if job.is_service => Doubt::TurnDidNotRecur,
            Some(0) if !job.is_service => Doubt::TurnDidNotRecur,
            _ => Doubt::FailedBeforeFault,
        });
    };
    if !job.is_service {
        None
    } else if under.sockets == 0 && under.packets_hit == 0 && seen.exit_code.is_none_or(|code| code == 0) {
        Some(Doubt::MetNoConnection)
    } else if works_again && seen.exit_code == Some(0) && seen.took <= under.began + under.lasted {
        Some(Doubt::EndedEarly)
    } else {
        None
    }
}

impl Case {
    pub(super) fn judge(planned: &Planned, job: &Job, baseline: &Seen, seen: Seen, runs: usize) -> Self {
        let (fault, moved) = (&planned.fault, failover::find(&planned.fault, job, baseline, &seen));
        let recovered_after = seen.under_fault.as_ref().and_then(|under| under.recovered_after);
        let doubt = doubt(fault.moment, job, &seen, moved.is_some() || recovered_after.is_some());
        let mut under = seen.under_fault.unwrap_or_default();
        let since_fault = |at: Duration| seconds(at.saturating_sub(under.began));
        let (waits, end) = if job.is_service {
            (under.stuck > 0 || under.sockets > 0 && under.gave_up.is_none(), under.gave_up)
        } else {
            (seen.exit_code.is_none(), Some(seen.took))
        };
        let (outcome, after_s) = match doubt {
            Some(_) => (Outcome::Unknown, None),
            None if waits => (Outcome::Waiting, Some(seconds(job.within))),
            None => (Outcome::Ended, end.map(since_fault)),
        };
        let gives_up = |socket: &Socket| socket.gives_up(fault.action.into(), under.lasted.as_secs_f64());
        let mut case = Self {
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
            moved_to: moved.as_ref().map(|moved| moved.server.clone()),
            moved_after_s: moved.as_ref().map(|moved| since_fault(moved.at)),
            recovered_after_s: recovered_after.map(seconds),
            packets_hit: under.packets_hit,
            is_further: planned.is_further,
            failure: None,
            sent_again: under.repeat.take(),
            under_fault: under,
            usual: fault.turn.clone(),
            moved,
            doubt,
            wanted: seen.wanted,
            runs,
        };
        if let Some(failure) = case.own_failure(job) {
            case.fail(failure, job);
        }
        case
    }

    pub(super) fn fail(&mut self, failure: Failure, job: &Job) {
        self.advice = Some(advice::for_failure(failure, self, job));
        self.failure = Some(failure);
    }

    /// Returns the failure that this case shows without the others.
    fn own_failure(&self, job: &Job) -> Option<Failure> {
        let works_again = self.recovered_after_s.is_some() || self.moved.is_some();
        let has_died = self.exit_code.is_some_and(|code| code != 0 || !works_again);
        match self.outcome {
            Outcome::Waiting => Some(Failure::Waits),
            Outcome::Ended if job.is_service && has_died => Some(Failure::Died),
            Outcome::Ended if job.is_service && (!works_again || self.under_fault.missing.is_some()) => {
                Some(Failure::NoRecovery)
            }
            Outcome::Ended if job.at_most_once && self.evidence() == Some(Evidence::Same) => {
                Some(Failure::SentAgain)
            }
            Outcome::Ended | Outcome::Unknown => None,
        }
    }

    pub(super) fn evidence(&self) -> Option<Evidence> {
        self.sent_again.as_ref().map(|repeat| repeat.evidence)
    }

    pub(super) fn is_in_tls_handshake(&self) -> bool {
        self.usual.as_ref().is_some_and(|turn| turn.is_tls_handshake)
    }

    /// Returns whether people see the case in a table. Of the many further cases, they see those that tell something.
    pub(super) fn is_shown(&self) -> bool {
        let was_sent_again = self.evidence().is_some_and(|evidence| evidence != Evidence::Unknown);
        !self.is_further || self.failure.is_some() || self.doubt.is_some() || was_sent_again
    }
}
