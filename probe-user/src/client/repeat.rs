//! Finds out whether a server got a request again, after the fault took its answer.

use std::collections::HashMap;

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
    /// All its bytes.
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
pub(super) struct Counts<'b> {
    by_bytes: HashMap<&'b [u8], usize>,
    by_shape: HashMap<String, usize>,
    has_encrypted: bool,
}

impl<'b> Counts<'b> {
    pub(super) fn new(exchanges: &'b [Exchange]) -> Self {
        let mut counts = Self::default();
        for request in exchanges.iter().flat_map(Exchange::requests) {
            *counts.by_bytes.entry(request.0).or_default() += 1;
        }
        for (bytes, count) in &counts.by_bytes {
            *counts.by_shape.entry(Request(bytes).shape()).or_default() += count;
            counts.has_encrypted |= Request(bytes).is_encrypted();
        }
        counts
    }

    pub(super) fn copies(&self, request: Request<'_>) -> Copies {
        Copies {
            same: self.by_bytes.get(request.0).copied().unwrap_or(0),
            similar: self.by_shape.get(&request.shape()).copied().unwrap_or(0),
        }
    }
}

/// `usual` is the lost turn in the run without a fault. A service has none, because its number of requests varies.
pub(super) fn find(
    lost: &Exchange,
    before: &[Exchange],
    after: &[Exchange],
    usual: Option<&Turn>,
) -> Option<Repeat> {
    let request = *lost.requests().first()?;
    let after = Counts::new(after);
    let (earlier, later) = (Counts::new(before).copies(request), after.copies(request));
    let usual = usual.filter(|turn| turn.shape == request.shape()).map(|turn| turn.copies);
    let has_more_of_same = match usual {
        Some(usual) => earlier.same + later.same > usual.same,
        None => earlier.same == 1,
    };
    let has_more_of_shape = usual.is_some_and(|usual| earlier.similar + later.similar > usual.similar);
    let evidence = if later.same > 0 && has_more_of_same && lost.is_kept_whole() {
        Evidence::Same
    } else if later.similar > 0 && has_more_of_shape {
        if request.is_encrypted() { Evidence::Size } else { Evidence::Similar }
    } else if request.is_encrypted() && after.has_encrypted || usual.is_none() && later.similar > 0 {
        Evidence::Unknown
    } else {
        return None;
    };
    Some(Repeat { request: request.name(), evidence })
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
            (None, "pay 1,pay 1", Some(Evidence::Same)),
            (None, "pay 1,pay 2", Some(Evidence::Unknown)),
        ] {
            let usual = without_fault.map(|requests| run(requests).to_cut().remove(0));
            let turns = run(with_fault);
            let (before, after) = turns.all().split_at(2);
            let found = find(&before[1], before, after, usual.as_ref());
            assert_eq!(found.map(|repeat| repeat.evidence), expected, "{without_fault:?} {with_fault}");
        }
    }
}
