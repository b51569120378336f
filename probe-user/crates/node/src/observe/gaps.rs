//! Reports the times in which an observer gets no answer, or a client has trouble of its own.

use crate::observe::subject::Reporter;
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{GapCause, SeenAgain, Source, Watched};

/// Whether an observer sees the thing that it watches.
pub struct Sight {
    reporter: Reporter,
    of: Watched,
    is_lost: bool,
}

impl Sight {
    pub fn new(reporter: &Reporter, of: Watched) -> Self {
        Self { reporter: reporter.clone(), of, is_lost: false }
    }

    /// Begins a gap, unless one is open. `since` is the beginning of the look that got no answer.
    pub fn lost(&mut self, since: BootInstant, why: &str) {
        if !std::mem::replace(&mut self.is_lost, true) {
            self.reporter.gap(vec![self.of.clone()], GapCause::NoAnswer, why, (since, None));
        }
    }

    /// Reports a gap that ends now, and whose events are lost.
    pub fn missed(&self, since: BootInstant, why: &str) {
        self.reporter.gap(vec![self.of.clone()], GapCause::NoAnswer, why, (since, Some(BootInstant::now())));
    }

    /// Reports that the reader of a log was behind until now. Only the times of its events are unknown.
    pub fn caught_up(&self, since: BootInstant, why: &str) {
        self.reporter.gap(vec![self.of.clone()], GapCause::Stall, why, (since, Some(BootInstant::now())));
    }

    /// Ends the open gap. The observer must have reported the present state.
    pub fn regained(&mut self) {
        if std::mem::take(&mut self.is_lost) {
            self.reporter.send(None, Source::Agent, SeenAgain { of: vec![self.of.clone()] });
        }
    }
}

/// The trouble of one session of a client that says nothing about the cluster.
///
/// Each attempt gets a gap with an end, because another session of the same client must not end it.
pub(crate) struct OwnTrouble {
    reporter: Reporter,
    client: String,
    /// The end of the last attempt, if it had such trouble.
    last: Option<BootInstant>,
}

impl OwnTrouble {
    pub(crate) fn new(reporter: &Reporter, client: &str) -> Self {
        Self { reporter: reporter.clone(), client: client.to_owned(), last: None }
    }

    /// Takes an attempt that ends now, and the client's own trouble with it. The pause between two such attempts is part of the gap.
    pub(crate) fn attempted(&mut self, began: BootInstant, trouble: Option<&str>) {
        let from = self.last.take().unwrap_or(began);
        if let Some(what) = trouble {
            let now = BootInstant::now();
            self.between(from, now, what);
            self.last = Some(now);
        }
    }

    /// Reports trouble in a part of an attempt.
    pub(crate) fn between(&self, from: BootInstant, until: BootInstant, what: &str) {
        let (of, why) =
            (Watched::Client(self.client.clone()), format!("the client `{}` {what}", self.client));
        self.reporter.gap(vec![of], GapCause::Client, &why, (from, Some(until)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::fakes;

    #[test]
    fn the_gaps_of_successive_attempts_touch_each_other() {
        let (reporter, events) = fakes::reporter();
        let mut own = OwnTrouble::new(&reporter, "app");
        let began = [Some("x"), Some("x"), None, Some("x")].map(|trouble| {
            let began = BootInstant::now();
            own.attempted(began, trouble);
            began
        });
        let [first, second, third] = fakes::gaps(&events).try_into().expect("three gaps");
        assert_eq!([first.0, second.0, third.0], [began[0], first.1.until.unwrap(), began[3]]);
    }
}
