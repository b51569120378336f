//! Decides whether a server of `--also` has taken over the work of `--to`.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use serde::{Deserialize, Serialize};

use super::{
    job::{Fault, Job, Moment, Seen},
    request::{ENCRYPTED, Request},
    turns::Exchange,
};

/// The requests of one family that one server has answered. Times count from the start of the command.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Work {
    /// The server's place in `--also`. `None` stands for `--to`.
    further: Option<usize>,
    family: String,
    first: Duration,
    last: Duration,
}

pub(super) fn work_in(exchanges: &[Exchange], started: Instant) -> Vec<Work> {
    let mut all = BTreeMap::new();
    for exchange in exchanges {
        let Some(answered) = exchange.answered else { continue };
        let request = exchange.requests().first().copied().unwrap_or(Request(&exchange.bytes));
        let (further, family, at) = (exchange.further, request.family(), answered - started);
        all.entry((further, family.clone())).or_insert(Work { further, family, first: at, last: at }).last =
            at;
    }
    all.into_values().collect()
}

#[derive(Debug)]
pub(super) struct Move {
    pub(super) server: String,
    pub(super) at: Duration,
    /// Whether TLS hides what the program asked there.
    pub(super) is_encrypted: bool,
}

/// Returns the first further server that answered, only since the fault, what the program otherwise asks of `--to`.
pub(super) fn find(fault: &Fault, job: &Job, baseline: &Seen, seen: &Seen) -> Option<Move> {
    let under_fault = seen.under_fault.as_ref()?;
    // A program can have moved on before netsplit sees the first hit of that cut.
    let began = if fault.is_there_from_the_start() { Duration::ZERO } else { under_fault.began };
    if seen.exit_code.is_some_and(|code| code != 0) {
        return None;
    }
    let has = |run: &Seen, further, family: &str| {
        run.work.iter().any(|work| work.further == further && work.family == family)
    };
    let lost = fault.turn.as_ref().and_then(|turn| turn.family.as_ref());
    let stays_reachable = job.only_open || fault.moment == Moment::Done;
    let moves = seen.work.iter().filter_map(|work| {
        let server = &job.also[work.further?];
        let is_new = work.first >= began && !has(baseline, work.further, &work.family);
        let is_same_service = match lost {
            Some(family) => work.family == *family,
            None => has(baseline, None, &work.family) || has(seen, None, &work.family),
        };
        // The answer can be a redirect to the first server.
        let came_back = stays_reachable
            && seen
                .work
                .iter()
                .any(|own| own.further.is_none() && own.family == work.family && own.last > work.last);
        let is_encrypted = work.family == ENCRYPTED;
        // Under TLS, a report of the error looks like any other request. But it does not go on.
        let can_be_report = is_encrypted && job.is_service && work.last < work.first + job.within / 2;
        (is_new && is_same_service && !came_back && !can_be_report).then(|| Move {
            server: server.name.clone(),
            at: work.first,
            is_encrypted,
        })
    });
    moves.min_by_key(|found| (found.is_encrypted, found.at))
}
