//! Says which timeout a program lacks, from the socket on which it still waited.
//!
//! netsplit cannot see a timeout inside the program that has not fired yet. So only the socket's options are stated as missing.

use super::{
    give_up::{Details, State},
    job::Moment,
    result::{Case, Outcome},
    table::span,
};

/// Returns the advice for a case that has failed.
pub(super) fn of(case: &Case) -> String {
    if case.outcome == Outcome::Ended {
        return match case.exit_code {
            Some(_) => "The service ended. Catch the error, and connect again.",
            None => "Connect again after an error, with a connect timeout and short pauses.",
        }
        .to_owned();
    }
    let Some(socket) = &case.socket else {
        return "It had given up its connection, but still ran. If it retries, set a deadline for all its tries together."
            .to_owned();
    };
    let details = socket.details.as_ref();
    match socket.state {
        State::Connecting if case.has_given_up && case.moment == Moment::Connect => {
            "It gave up, and tried again. Set a deadline for all its tries together.".to_owned()
        }
        State::Connecting if case.has_given_up => {
            "It gave up, and then waited for a new connection. Set a connect timeout, and a deadline for all tries.".to_owned()
        }
        State::Connecting => "Set a connect timeout, or a shorter one.".to_owned(),
        _ if case.has_given_up => {
            "It gave up one connection, and still had another. Set a deadline for all its tries together.".to_owned()
        }
        _ if case.is_in_tls_handshake => "Set a timeout that covers the TLS handshake, or a shorter one.".to_owned(),
        State::Retransmitting | State::Other => of_unacknowledged_data(details),
        State::Idle => of_silence(details),
    }
}

fn of_unacknowledged_data(details: Option<&Details>) -> String {
    let change = match details.map(|it| it.user_timeout) {
        None => "Set TCP_USER_TIMEOUT, or".to_owned(),
        Some(None) => "Its socket has no TCP_USER_TIMEOUT. Set that, or".to_owned(),
        Some(Some(limit)) => format!("Its TCP_USER_TIMEOUT is {}. Shorten that, or set", span(limit)),
    };
    format!("{change} a timeout for the request. Keepalive does not help here.")
}

fn of_silence(details: Option<&Details>) -> String {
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
    format!("{change} a read timeout.")
}
