//! Events of netsplit's clients, which write and read numbered rows as applications would.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{NOT_READ_BACK, Payload, WalPosition};
use netsplit_spec::{
    clients::{ClientPlan, ClusterIdentity, Session},
    system::RunNumber,
};

/// One write of a client, from its beginning to its end. `stored` has its two forms in a record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ClientWrite {
    /// The client's name.
    pub client: String,
    pub session: Session,
    /// The number of the row, counted from 1. The client never uses a number twice.
    pub id: u64,
    pub outcome: WriteOutcome,
    pub took_ms: u64,
    /// Whether the write reached PostgreSQL by its Unix socket, through a pooler on its node.
    pub pooled: bool,
    /// `None` if the write was acknowledged.
    pub error: Option<String>,
}

impl ClientWrite {
    /// Makes a write without an error that went through no pooler.
    pub fn new(client: &str, session: Session, id: u64, outcome: WriteOutcome, took_ms: u64) -> Self {
        Self { client: client.to_owned(), session, id, outcome, took_ms, pooled: false, error: None }
    }
}

/// A problem of one client that says nothing about the cluster.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct ClientTrouble {
    /// The client's name.
    pub client: String,
    /// The words of the `trouble` event.
    pub words: String,
}

impl Payload for ClientTrouble {}

/// How a client's write ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WriteOutcome {
    /// The cluster acknowledged the write. The row must never be lost.
    Acknowledged,
    /// The write failed. The row was surely not written.
    Failed,
    /// The client got no clear answer. The row may have been written.
    Unknown,
}

/// The rows that the client's table contains after the run, compared with the writes that the record has.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct RowsFound {
    /// The number of rows in the table that this run wrote.
    pub found: u64,
    /// The numbers of the lost rows: they were acknowledged, but are not in the table.
    pub lost: Vec<u64>,
    /// The numbers of the rows that are in the table more than once.
    pub duplicated: Vec<u64>,
    /// The numbers of the rows that are in the table although they were not acknowledged.
    pub unacknowledged: Vec<u64>,
}

impl Payload for RowsFound {}

impl Payload for ClientPlan {
    fn in_words(&self) -> String {
        format!("{} from {}: {}", self.name, self.from, self.route)
    }
}

/// A client has reached its database. A client that writes has found its table there, or has made it.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct ClientReady {
    /// The client's name.
    pub client: String,
    /// The database with the table. Behind a pooler, its name can differ from that in the connection string.
    pub database: String,
    /// The table, with its schema. All clients of a run use the same name.
    pub table: String,
    /// Whether this client has made the table, and so has to remove it. Missing if not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub made: bool,
    /// The cluster that the client has reached.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<ClusterIdentity>,
}

impl Payload for ClientReady {}

/// netsplit has removed a client's table: one of this run, or one that a killed client had left.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct TableRemoved {
    /// The database that had the table.
    pub database: String,
    /// The table, with its schema.
    pub table: String,
}

impl TableRemoved {
    /// Says that a table was not removed, and how it can be.
    pub fn is_missing(table: &str, database: &str) -> String {
        format!(
            "the client's table {table} may still be in the database `{database}`; the next run removes it, and so does \
             `DROP TABLE {table}`"
        )
    }
}

impl Payload for TableRemoved {}

/// One read of a client, from its beginning to its end.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct ClientRead {
    /// The client's name.
    pub client: String,
    /// The time from the beginning of the read to its end, in milliseconds.
    pub took_ms: u64,
    /// The rows that the client saw. A reader asks for the newest 200 rows, and a writer for the row whose
    /// commit it has cancelled. `null` if the read failed.
    pub rows: Option<Rows>,
    /// The error message. Missing if the read succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

impl Payload for ClientRead {}

/// Where the last acknowledged write before a failed one lies in the WAL. Without later writes, only this shows whether a standby has it.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct LastWrite {
    /// The client's name.
    pub client: String,
    /// The number of the row.
    pub id: u64,
    /// A position between its row and its commit.
    pub position: WalPosition,
}

impl Payload for LastWrite {}

/// Whether the writes of a client fail because it gets no address for its host.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct NameLookUp {
    /// The client's name.
    pub client: String,
    /// The session of that client.
    pub session: Session,
    /// Whether they fail so from now on.
    pub fails: bool,
}

impl Payload for NameLookUp {}

/// After the run, a node lacked the newest writes that the leader had.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct NodeBehind {
    /// The number of these writes.
    pub writes: usize,
}

impl Payload for NodeBehind {}

/// The rows could not be read back, so it is unknown whether acknowledged rows were lost.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct RowsUnread {
    /// The reason.
    pub why: String,
}

impl RowsUnread {
    /// The reason if the store has no row from before the loss of the agent that ran `app`.
    pub const REMOVED: &str = "the agent that was lost may have removed the clients' rows";
}

impl Payload for RowsUnread {
    fn in_words(&self) -> String {
        format!("{NOT_READ_BACK}{}", self.why)
    }
}

/// The rows of all clients that a table has on the leader after the run.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct RowsKept {
    /// The database with the table.
    pub database: String,
    /// The rows in the table.
    pub rows: Rows,
}

impl Payload for RowsKept {}

/// The rows that a table has more than once after the run.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct RowsTwice {
    /// The database with the table.
    pub database: String,
    /// The rows. Empty if each row is there once.
    pub rows: Rows,
    /// How many rows each client has more than it should, with all copies. Missing if each row is there once.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub surplus: BTreeMap<String, u64>,
}

impl RowsTwice {
    /// Finds them among all rows, each with its client.
    pub fn among<'n>(database: &str, all: impl IntoIterator<Item = (&'n str, u64)>) -> Self {
        let mut all: Vec<_> = all.into_iter().collect();
        all.sort_unstable();
        let (mut copies, mut surplus) = (Vec::new(), BTreeMap::new());
        for pair in all.windows(2).filter(|pair| pair[0] == pair[1]) {
            let (client, id) = pair[0];
            copies.push((client, [id, id]));
            *surplus.entry(client.to_owned()).or_default() += 1;
        }
        Self { database: database.to_owned(), rows: copies.into_iter().collect(), surplus }
    }
}

impl Payload for RowsTwice {}

/// The rows that another node than the leader has after the run.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeRows {
    /// The node has these rows.
    Has(Rows),
    /// The node did not answer, with the reason. It did before the fault.
    Unread(String),
    /// netsplit cannot compare this node with the leader, with the reason.
    LeftOut(String),
}

impl Payload for NodeRows {}

/// The numbers of rows, by the name of the client that wrote them. Each pair has the first and the last number of a range, in rising order.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Rows(pub BTreeMap<String, Vec<[u64; 2]>>);

impl Rows {
    pub fn has(&self, client: &str, id: u64) -> bool {
        let ranges = self.0.get(client).map_or_default(Vec::as_slice);
        ranges.get(ranges.partition_point(|[_, last]| *last < id)).is_some_and(|[first, _]| *first <= id)
    }

    /// Returns the numbers of one client's rows, in rising order.
    pub fn of_client(&self, client: &str) -> impl Iterator<Item = u64> {
        self.0.get(client).into_iter().flatten().flat_map(|[first, last]| *first..=*last)
    }

    /// Returns the rows that the others lack, each with its client.
    pub fn beyond<'r>(&'r self, others: &'r Self) -> impl Iterator<Item = (&'r str, u64)> {
        let all =
            self.ranges().flat_map(|(client, [first, last])| (first..=last).map(move |id| (client, id)));
        all.filter(|(client, id)| !others.has(client, *id))
    }

    /// Returns each range with its client.
    pub fn ranges(&self) -> impl Iterator<Item = (&str, [u64; 2])> {
        self.0.iter().flat_map(|(client, ranges)| ranges.iter().map(move |range| (client.as_str(), *range)))
    }
}

/// Collects ranges in any order, and joins those that touch.
impl<'n> FromIterator<(&'n str, [u64; 2])> for Rows {
    fn from_iter<I: IntoIterator<Item = (&'n str, [u64; 2])>>(ranges: I) -> Self {
        let mut sorted: Vec<_> = ranges.into_iter().collect();
        sorted.sort_unstable();
        let mut rows = Self::default();
        for (client, [first, last]) in sorted {
            let ranges = rows.0.entry(client.to_owned()).or_default();
            match ranges.last_mut() {
                Some([_, end]) if first <= end.saturating_add(1) => *end = last.max(*end),
                _ => ranges.push([first, last]),
            }
        }
        rows
    }
}

impl Rows {
    /// Returns the rows of one run among these ids. `clients` are the names of the run's clients, in order.
    pub fn of_run(run: RunNumber, clients: &[String], ids: &[u64]) -> Self {
        let parts = ids.iter().filter_map(|id| run.parts(*id));
        parts.filter_map(|(client, row)| Some((clients.get(client)?.as_str(), [row, row]))).collect()
    }
}
