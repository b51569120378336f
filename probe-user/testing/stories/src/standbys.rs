//! The WAL positions and the reads of a hand-written story.

use crate::{Story, milliseconds};
use netsplit_protocol::events::{ClientRead, Rows, Source, WalPosition, WalReplay};
use netsplit_spec::{
    clients::{ClientPlan, Counts, Does, OnTimeout, READER, Session},
    cluster::Target,
    document::Patience,
};

/// Returns the position that a primary has at a moment, if it writes all the time.
fn position(at: f64) -> WalPosition {
    WalPosition(format!("0/{:X}", milliseconds(1000.0 + at)))
}

/// Returns each second from one moment until another.
fn seconds(from: f64, to: f64) -> impl Iterator<Item = f64> {
    (0..).map(move |second| from + f64::from(second)).take_while(move |at| *at < to)
}

impl Story {
    /// Adds the positions of a primary that writes, or of a standby that receives its WAL at once.
    pub fn wal(self, node: &str, from: f64, to: f64) -> Self {
        seconds(from, to).fold(self, |story, at| story.tell(at, node, Source::Postgres, position(at)))
    }

    /// Adds the positions of a standby that replays the WAL `lag` seconds after it was written.
    pub fn replaying(self, node: &str, from: f64, to: f64, lag: f64) -> Self {
        seconds(from, to).fold(self, |story, at| story.replayed(at, node, at - lag, |_| ()))
    }

    /// Adds that a standby has replayed the WAL that was written until the moment `up_to`.
    pub fn replayed(self, at: f64, node: &str, up_to: f64, change: impl Fn(&mut WalReplay)) -> Self {
        let mut replay = WalReplay { position: position(up_to), is_delayed: false, is_paused: false };
        change(&mut replay);
        self.tell(at, node, Source::Postgres, replay)
    }

    /// Adds the positions of a standby that receives and replays the WAL at once.
    pub fn following(self, node: &str, from: f64, to: f64) -> Self {
        self.wal(node, from, to).replaying(node, from, to, 0.0)
    }

    /// Adds the plan of the client `reader`.
    pub fn with_reader(self) -> Self {
        let plan = ClientPlan {
            name: READER.to_owned(),
            from: Target::Local,
            machine: None,
            route: "host=10.88.0.30 port=5001".to_owned(),
            does: Does::Read,
            sessions: vec![Session::New],
            timeout: Patience::default(),
            on_timeout: OnTimeout::Close,
            counts: Counts::WithStaleReads,
        };
        self.tell(-8.0, "", Source::Scenario, plan)
    }

    /// Adds a read of that client each second. An answer has all rows of `app`.
    pub fn reading(self, from: f64, to: f64, is_answered: bool) -> Self {
        seconds(from, to).fold(self, |story, at| {
            let rows = is_answered.then(|| Rows::from_iter([("app", [1, 100_000])]));
            let error = (!is_answered).then(|| "server closed the connection unexpectedly".to_owned());
            story.tell(
                at,
                "",
                Source::Client,
                ClientRead { client: READER.to_owned(), took_ms: 0, rows, error },
            )
        })
    }
}
