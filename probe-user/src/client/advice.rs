//! Says what to change in a program, from what it did under the fault.
//!
//! netsplit cannot see a timeout inside the program that has not fired yet. So only the socket's options are stated as missing.

use serde::{Serialize, Serializer};

use super::{
    case::{Case, Failure},
    give_up::{Details, State},
    job::{Action, Activity, Job, Moment},
    table::span,
};

pub(super) const PRICE: &str =
    "A timeout has a price: the server may have done the work, so a retry can do it twice.";

#[derive(Debug)]
pub(super) struct Advice {
    pub(super) text: String,
    /// Whether it makes the program give up a request that the server may have.
    pub(super) has_price: bool,
}

impl Serialize for Advice {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.has_price {
            format!("{} {PRICE}", self.text).serialize(serializer)
        } else {
            self.text.serialize(serializer)
        }
    }
}

fn plain(text: &str) -> Advice {
    Advice { text: text.to_owned(), has_price: false }
}

pub(super) fn for_failure(failure: Failure, case: &Case, job: &Job) -> Advice {
    plain(match failure {
        Failure::Waits => return for_wait(case, job),
        Failure::Died => "The service ended. Catch the error, and connect again.",
        Failure::NoRecovery => return for_missing_recovery(case),
        Failure::NoFailover if case.action == Action::Drop => {
            "It moves to its next host only if the first one refuses. Give each host its own time, and move on when that is over."
        }
        Failure::NoFailover => {
            "It moves to its next host, but not after this error. Move on after every error of a connection."
        }
        Failure::SentAgain => {
            "Do not retry a request that may have arrived, or give it a key by which the server knows a copy."
        }
    })
}

fn for_missing_recovery(case: &Case) -> Advice {
    let is_back = case.recovered_after_s.is_some() || case.moved.is_some();
    match &case.under_fault.missing {
        Some(Activity::Push) if is_back => plain(
            "The server sent it data all the time before the fault, and now only answers. Subscribe again on each new connection.",
        ),
        Some(Activity::Request(words)) if is_back => plain(&format!(
            "It sent «{words}» all the time before the fault, and no more after it. Keep each worker alive after an error. \
             If that request belongs to its start, raise `--after`."
        )),
        _ => plain(
            "It gave up its connection, and did not come back in time. Connect again after an error, with short pauses.",
        ),
    }
}

fn for_wait(case: &Case, job: &Job) -> Advice {
    let under = &case.under_fault;
    // In a service, another worker may have given up.
    let has_given_up = under.gave_up.is_some() && !job.is_service;
    let socket = match &under.waiting {
        _ if case.moment == Moment::Done && case.action != Action::Drop => {
            return plain(
                "Its connection had ended, but it still ran. Let each open request fail when its connection ends.",
            );
        }
        Some(socket) if !has_given_up || under.stuck > 0 || socket.state != State::Idle => socket,
        _ => {
            return plain(
                "It had given up its connection, but still ran. If it retries, set a deadline for all its tries together.",
            );
        }
    };
    let details = socket.details.as_ref();
    let text = match socket.state {
        State::Connecting if has_given_up && under.gave_up_connecting => {
            return plain("It gave up, and tried again. Set a deadline for all its tries together.");
        }
        State::Connecting if has_given_up => {
            return plain("It gave up, and then waited for a new connection. Set a connect timeout, and a deadline for all tries.");
        }
        State::Connecting => return plain("Set a connect timeout, or a shorter one."),
        _ if has_given_up => {
            return plain("It gave up one connection, and still waited on another. Set a deadline for all its tries together.");
        }
        _ if case.is_in_tls_handshake() => return plain("Set a timeout that covers the TLS handshake, or a shorter one."),
        _ if under.went_on_sending => {
            "It got no answer, and went on sending on the same connection. Close that when a request times out, \
            or when a ping gets no answer. A short TCP_USER_TIMEOUT closes it, too.".to_owned()
        }
        _ if under.reported_timeout && under.gave_up.is_none() => {
            "It reported a timeout, but kept its connection. Close that after a timeout, or when a ping gets no answer.".to_owned()
        }
        State::Retransmitting | State::Other => of_unacknowledged_data(details),
        State::Idle if matches!(case.moment, Moment::Head | Moment::Read) => of_silence(details, "a timeout that lasts to the end of the answer"),
        State::Idle if job.is_service && under.stuck == 0 => {
            return plain(&format!("It sent nothing during the fault. {}", of_silence(details, "a ping with a timeout")));
        }
        State::Idle => of_silence(details, "a read timeout"),
    };
    Advice { text, has_price: true }
}

fn of_unacknowledged_data(details: Option<&Details>) -> String {
    let change = match details.map(|it| it.user_timeout) {
        None => "Set TCP_USER_TIMEOUT, or".to_owned(),
        Some(None) => "Its socket has no TCP_USER_TIMEOUT. Set that, or".to_owned(),
        Some(Some(limit)) => format!("Its TCP_USER_TIMEOUT is {}. Shorten that, or set", span(limit)),
    };
    format!("{change} a timeout for the request. Keepalive does not help here.")
}

fn of_silence(details: Option<&Details>, otherwise: &str) -> String {
    let change = match details.map(|it| (it.keepalive, it.user_timeout)) {
        None => "Set a short keepalive, or".to_owned(),
        Some((None, None)) => "Its socket has no keepalive. Set a short one, or".to_owned(),
        Some((None, Some(_))) => {
            "Its socket has no keepalive, which TCP_USER_TIMEOUT needs here. Set a short one, or".to_owned()
        }
        Some((Some(keepalive), limit)) => {
            let end = match limit {
                Some(limit) => format!("and TCP_USER_TIMEOUT is {}", span(limit)),
                None => format!("{} times", keepalive.count),
            };
            let (idle, interval) = (span(keepalive.idle), span(keepalive.interval));
            format!("Its keepalive probes after {idle}, every {interval}, {end}. Shorten that, or set")
        }
    };
    format!("{change} {otherwise}.")
}
