//! What the gaps of a record leave unknown of an expectation.

use std::time::Duration;

use super::{Evaluation, Evidence, ExpectationVerdict};
use netsplit_base::clock::{BootInstant, in_seconds};
use netsplit_history::{Unseen, put_back, sources_of_lead};
use netsplit_protocol::events::Watched;

/// How long a source may need to answer again after the last revert or action.
const RETURN: Duration = Duration::from_secs(10);

/// A change that was seen at `at`, and that happened at `earliest` or later.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sighting {
    pub(super) earliest: BootInstant,
    pub(super) at: BootInstant,
}

impl Evidence<'_> {
    /// Returns what shows who leads.
    pub(super) fn lead_sources(&self) -> Vec<Watched> {
        sources_of_lead(self.last.kind, &self.nodes)
    }

    /// Returns when a change happened that one of these sources showed at this moment.
    pub(super) fn sighting(&self, of: &[Watched], at: BootInstant) -> Sighting {
        Sighting { earliest: self.with_pauses.earliest(of, at), at }
    }

    /// Returns the evaluation for a record in which a state of these things can have stayed unseen between two moments.
    pub(super) fn hidden(
        &self,
        of: &[Watched],
        expected: &str,
        from: BootInstant,
        to: BootInstant,
    ) -> Option<Evaluation> {
        Some(self.unknown_by(self.with_pauses.hiding(of, from, to)?, expected, to))
    }

    /// Returns the evaluation for a statement about the time until `to`, which needs a gap. More watching helps only for a while.
    fn unknown_by(&self, gap: &Unseen, expected: &str, to: BootInstant) -> Evaluation {
        let unknown = Evaluation::unknown(expected, format!("unknown: {}", self.in_words(gap)));
        if gap.until.is_some() {
            return unknown;
        }
        let last_change = put_back(&self.events).unwrap_or_default();
        let window_end = if to > self.end { to } else { BootInstant::default() };
        unknown.open(self, window_end.max(last_change + RETURN))
    }

    /// Returns the evaluation for a record that ends while these things are not seen.
    pub(super) fn hidden_at_the_end(&self, of: &[Watched], expected: &str) -> Option<Evaluation> {
        let gap = self.with_pauses.hiding(of, self.end, self.end + Duration::from_nanos(1))?;
        Some(self.unknown_by(gap, expected, self.end))
    }

    /// Takes a verdict back that says that nothing happened to these things after the zero, if a gap can hide it.
    pub(super) fn unless_hidden(&self, of: &[Watched], absent: Evaluation) -> Evaluation {
        let zero = self.zero.map_or_default(|zero| zero.at);
        match absent.verdict {
            ExpectationVerdict::Error => absent,
            _ => self.hidden(of, &absent.expected, zero, self.end).unwrap_or(absent),
        }
    }

    pub(super) fn in_words(&self, gap: &Unseen) -> String {
        let to = gap.until.map_or_else(|| "on".to_owned(), |until| format!("to {}", self.when(until)));
        // The store is a part of the cluster, and its silence is no trouble of netsplit.
        let why = if gap.of == Watched::Store { String::new() } else { format!(": {}", gap.why) };
        // An expectation names its client itself.
        let what =
            if matches!(gap.of, Watched::Client(_)) { "the client".to_owned() } else { gap.of.to_string() };
        format!("netsplit did not see {what} from {} {to}{why}", self.when(gap.since))
    }

    /// Describes the moment of a change of these things that was seen late.
    pub(super) fn between(&self, of: &[Watched], Sighting { earliest, at }: Sighting) -> String {
        let gap =
            self.with_pauses.gaps(of).filter(|gap| gap.overlaps(earliest, at)).min_by_key(|gap| gap.since);
        let unseen = gap.map_or_default(|gap| format!(", while netsplit did not see {}", gap.of));
        format!("between {} and {}{unseen}", self.when(earliest), self.when(at))
    }

    fn when(&self, at: BootInstant) -> String {
        in_seconds(self.seconds(at).unwrap_or_default())
    }
}
