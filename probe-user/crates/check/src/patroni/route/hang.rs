//! An attempt of one client that hung while another client could write.

use std::time::Duration;

use crate::causes::{Run, Witness, lasted, later};
use netsplit_history::{ClientHistory, Write};
use netsplit_protocol::events::WriteOutcome;
use netsplit_spec::{clients::Session, document::Patience};

/// A single attempt hangs if it lasts this long.
pub(super) const HANG: Duration = Duration::from_secs(5);

/// An attempt without a timeout that went on long after another client had written.
pub(super) struct Hang<'r> {
    pub(super) client: &'r ClientHistory,
    pub(super) attempt: &'r Write,
    /// The first write of another client that began and was acknowledged meanwhile.
    other_write: &'r Write,
    /// Whether the end of the run ended the attempt. It would have lasted longer.
    is_cut_short: bool,
}

impl<'r> Hang<'r> {
    /// Returns the longest single attempt of such a session without a timeout, if it hung while another client could write.
    pub(super) fn find(run: &Run<'r>, session: Session) -> Option<Self> {
        let clients: Vec<_> = run.history.clients.iter().filter(|client| !client.is_beside()).collect();
        let (client, attempt) = longest_attempt_without_a_timeout(&clients, session)?;
        let other_write = first_write_meanwhile(&clients, client, attempt)?;
        let is_cut_short = attempt.outcome != WriteOutcome::Acknowledged
            && client.writes_of(attempt.session).last() == Some(attempt);
        Some(Self { client, attempt, other_write, is_cut_short })
    }
}

fn longest_attempt_without_a_timeout<'r>(
    clients: &[&'r ClientHistory],
    session: Session,
) -> Option<(&'r ClientHistory, &'r Write)> {
    let patient = clients.iter().copied().filter(|client| has_no_timeout(client));
    let attempts = patient.flat_map(|client| client.writes_of(session).map(move |write| (client, write)));
    attempts.max_by_key(|(_, write)| write.took())
}

fn has_no_timeout(client: &ClientHistory) -> bool {
    client.plan.as_ref().is_some_and(|plan| plan.timeout == Patience::NEVER)
}

/// Returns the first acknowledged write of another client that began over 1 s after an attempt, and ended over [`HANG`] before it.
fn first_write_meanwhile<'r>(
    clients: &[&'r ClientHistory],
    waiting: &ClientHistory,
    attempt: &Write,
) -> Option<&'r Write> {
    let others = clients.iter().copied().filter(|client| client.name != waiting.name);
    others
        .flat_map(ClientHistory::acknowledged)
        .filter(|write| write.begin > later(attempt.begin, 1) && write.end + HANG < attempt.end)
        .min_by_key(|write| write.end)
}

impl Hang<'_> {
    /// Returns how long the attempt took, such as `at least 12.3 s`.
    pub(super) fn length_in_words(&self) -> String {
        let bound = if self.is_cut_short { "at least " } else { "" };
        format!("{bound}{}", lasted(self.attempt.begin, self.attempt.end))
    }

    pub(super) fn witnesses(&self, run: &Run<'_>) -> Vec<Witness> {
        let ended = format!("the attempt of {} has lasted {}", self.client.name, self.length_in_words());
        vec![
            witness(run, self.other_write, "another client's write is acknowledged".to_owned()),
            witness(run, self.attempt, ended),
        ]
    }
}

fn witness(run: &Run<'_>, write: &Write, shows: String) -> Witness {
    Witness { line: write.line, at_s: run.zero.seconds(write.end), shows }
}
