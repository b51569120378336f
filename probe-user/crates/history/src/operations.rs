//! A single write or read of a client.

use std::time::Duration;

use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{ClientWrite, Event, Rows, WriteOutcome};
use netsplit_spec::clients::Session;

/// Writes have stopped when none was acknowledged for this long. Shorter pauses (a slow disk, a reconnect) are normal, and are
/// only in `events.jsonl`.
pub const WRITE_PAUSE: Duration = Duration::from_secs(2);

/// A [`ClientWrite`] with the times and the node of its event, or the probe of an application.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Write {
    pub id: u64,
    pub session: Session,
    pub begin: BootInstant,
    pub end: BootInstant,
    pub outcome: WriteOutcome,
    /// The node that executed it, if that is known.
    pub node: Option<String>,
    /// The line of its event.
    pub line: Option<usize>,
}

/// One read that had an answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Read {
    pub begin: BootInstant,
    pub end: BootInstant,
    /// The rows that it saw.
    pub rows: Rows,
    /// The node that answered, if that is known.
    pub node: Option<String>,
    /// The line of its event.
    pub line: Option<usize>,
}

impl Write {
    /// Reads the write that ended with an event, with the name of its client.
    pub(crate) fn read(event: &Event) -> Option<(&str, Self)> {
        let &ClientWrite { ref client, session, id, outcome, took_ms, .. } = event.after()?;
        let (node, line) = (event.node.clone(), event.line);
        Some((
            client,
            Self { id, session, begin: began(event, took_ms), end: event.boot_ns, outcome, node, line },
        ))
    }

    /// Reads the write of one client that ended with an event.
    pub fn by(client: &str, event: &Event) -> Option<Self> {
        event.write_by(client)?;
        Self::read(event).map(|(_, write)| write)
    }

    pub fn took(&self) -> Duration {
        self.end.since(self.begin)
    }
}

/// Returns when the operation began that ended with this event.
pub(crate) fn began(event: &Event, took_ms: u64) -> BootInstant {
    event.boot_ns - Duration::from_millis(took_ms)
}
