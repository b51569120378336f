//! Finds out whether a server got a request again, after the fault took its answer.

use std::collections::{HashMap, HashSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    request::Request,
    turns::{Exchange, Turn},
};

/// A request that a server got again, or may have.
#[derive(Clone, Debug, JsonSchema, Serialize, Deserialize)]
pub(super) struct Repeat {
    /// The first words of the request whose answer was lost, or its size.
    pub(super) request: String,
    /// What the later request has in common with it.
    pub(super) evidence: Evidence,
}

/// What a later request has in common with the one whose answer was lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Evidence {
    /// All its bytes, except the headers of HTTP.
    Same,
    /// Its first words, or its size if it has none. The run had more such requests than the one without a fault.
    Similar,
    /// Its size under TLS. The run had more such requests than the one without a fault.
    Size,
    /// netsplit cannot tell a retry from the next request.
    Unknown,
}

/// How often a run has a request.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct Copies {
    same: usize,
    pub(super) similar: usize,
}

#[derive(Default)]
pub(super) struct Counts {
    by_digest: HashMap<u64, usize>,
    /// The digest of each request of a shape.
    by_shape: HashMap<String, Vec<u64>>,
    has_encrypted: bool,
}

impl Counts {
    pub(super) fn new(exchanges: &[Exchange]) -> Self {
        let mut counts = Self::default();
        for request in exchanges.iter().flat_map(Exchange::requests) {
            let digest = request.digest();
            *counts.by_digest.entry(digest).or_default() += 1;
            counts.by_shape.entry(request.shape()).or_default().push(digest);
            counts.has_encrypted |= request.is_encrypted();
        }
        counts
    }

    pub(super) fn copies(&self, request: Request<'_>) -> Copies {
        Copies {
            same: self.by_digest.get(&request.digest()).copied().unwrap_or(0),
            similar: self.similar(request).len(),
        }
    }

    fn similar(&self, request: Request<'_>) -> &[u64] {
        self.by_shape.get(&request.shape()).map_or(&[], Vec::as_slice)
    }
}

/// What the run without a fault shows. It tells nothing about a service, whose number of requests varies.
#[derive(Clone, Copy)]
pub(super) struct Usual<'u> {
    pub(super) turn: &'u Turn,
    /// The digests of the requests with that turn's shape.
    pub(super) digests: &'u [u64],
}

pub(super) fn find(
    lost: &Exchange,
    before: &[Exchange],
    after: &[Exchange],
    usual: Option<Usual<'_>>,
) -> Option<Repeat> {
    let request = *lost.requests().first()?;
    let (before, after) = (Counts::new(before), Counts::new(after));
    let (earlier, later) = (before.copies(request), after.copies(request));
    let usual = usual.filter(|usual| usual.turn.shape == request.shape());
    let has_more_of_same = match usual {
        Some(usual) => earlier.same + later.same > usual.turn.copies.same,
        None => {
            earlier.same == 1 && mostly_differ(&[before.similar(request), after.similar(request)].concat())
        }
    };
    let has_more_of_shape =
        usual.is_some_and(|usual| earlier.similar + later.similar > usual.turn.copies.similar);
    let is_planned = |digest| usual.is_some_and(|usual| usual.digests.contains(digest));
    let evidence = if later.same > 0 && has_more_of_same && lost.is_kept_whole() {
        Evidence::Same
    } else if later.similar > 0 && has_more_of_shape {
        if request.is_encrypted() { Evidence::Size } else { Evidence::Similar }
    } else if request.is_encrypted() && after.has_encrypted || !after.similar(request).iter().all(is_planned)
    {
        Evidence::Unknown
    } else {
        return None;
    };
    Some(Repeat { request: request.name(), evidence })
}

/// Returns whether three of four requests are unique. Then a copy is no coincidence.
fn mostly_differ(digests: &[u64]) -> bool {
    4 * digests.iter().collect::<HashSet<_>>().len() >= 3 * digests.len()
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use super::*;
    use crate::client::{tls, turns::Turns};

    /// A number stands for a record of TLS with that length.
    fn run(requests: &str) -> Turns {
        let mut turns = Turns::default();
        let connection = turns.open(None);
        for request in requests.split(',') {
            turns.sent(
                connection,
                &request.parse().map_or_else(|_| request.into(), |length| tls::record(tls::DATA, length)),
            );
            turns.received(connection, b"ok", true, Instant::now());
        }
        turns
    }

    #[test]
    fn a_retry_is_told_from_the_next_request() {
        for (without_fault, with_fault, expected) in [
            (Some("pay 1"), "pay 2,pay 2", Some(Evidence::Same)),
            (Some("pay 1"), "pay 2,pay 3", Some(Evidence::Similar)),
            (Some("pay 1"), "pay 2,report", None),
            (Some("pay,pay"), "pay,pay", None),
            (Some("pay,pay"), "pay,pay,pay", Some(Evidence::Same)),
            (Some("pay 1,pay 2"), "pay 1,pay 2", None),
            (Some("AUTH x"), "AUTH x,AUTH x", None),
            (Some("40"), "40,40", Some(Evidence::Size)),
            (Some("40"), "40,41", Some(Evidence::Unknown)),
            (Some("40"), "40", None),
            (Some("pay 1,pay 2"), "pay 1,pay 1b", Some(Evidence::Unknown)),
            (
                Some("PUT /1 HTTP/1.1\r\n\r\n,PUT /2 HTTP/1.1\r\n\r\n"),
                "PUT /1 HTTP/1.1\r\n\r\n,PUT /1 HTTP/1.1\r\nTry: 2\r\n\r\n",
                Some(Evidence::Same),
            ),
            (Some("pay 1f-0a3c"), "pay 2e-beef,pay 3d-77aa", Some(Evidence::Similar)),
            (None, "ping,ping,ping", Some(Evidence::Unknown)),
            (None, "pay 1,pay 1,pay 2,pay 3", Some(Evidence::Same)),
            (None, "pay 1,pay 2", Some(Evidence::Unknown)),
        ] {
            let baseline = without_fault.map_or_default(|requests| run(requests).to_cut());
            let digests: Vec<_> = baseline.iter().map(|turn| turn.digest).collect();
            let usual = baseline.first().map(|turn| Usual { turn, digests: &digests });
            let turns = run(with_fault);
            let (before, after) = turns.all().split_at(2);
            let found = find(&before[1], before, after, usual);
            assert_eq!(found.map(|repeat| repeat.evidence), expected, "{without_fault:?} {with_fault}");
        }
    }
}
