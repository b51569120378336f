//! How stale each read was: the time since the first acknowledged write that it lacks, and that the cluster kept.

use std::{collections::BTreeMap, time::Duration};

use super::{ClientResult, Figure, basis::ReadBasis, standbys::unless_unanswered};
use crate::{ClientHistory, History, Read, Write, Zero};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::Rows;
use netsplit_spec::clients::{Does, Session};

/// The writes of one session that a read has to show, in order.
struct Due<'h> {
    client: &'h str,
    writes: Vec<&'h Write>,
}

impl<'h> Due<'h> {
    /// Takes the acknowledged writes of a session, without those that are known to be lost.
    fn of(client: &'h ClientHistory, session: Session, kept: Option<&Rows>) -> Self {
        let acknowledged = client.acknowledged().filter(|write| write.session == session);
        let writes = acknowledged.filter(|write| kept.is_none_or(|kept| kept.has(&client.name, write.id)));
        Self { client: &client.name, writes: writes.collect() }
    }

    fn ranges<'r>(&self, rows: &'r Rows) -> &'r [[u64; 2]] {
        rows.0.get(self.client).map_or(&[], Vec::as_slice)
    }

    /// Returns those of them that are in each range of these rows.
    fn among(&self, rows: &Rows) -> impl Iterator<Item = &[&'h Write]> {
        self.ranges(rows).iter().map(|[first, last]| {
            let later = &self.writes[self.writes.partition_point(|write| write.id < *first)..];
            &later[..later.partition_point(|write| write.id <= *last)]
        })
    }

    /// Returns the first of them that began after a moment, and that these rows lack.
    fn first_missing(&self, rows: &Rows, after: BootInstant) -> Option<&'h Write> {
        let mut rest = &self.writes[self.writes.partition_point(|write| write.begin <= after)..];
        for [first, last] in self.ranges(rows) {
            if rest.first()?.id < *first {
                break;
            }
            rest = &rest[rest.partition_point(|write| write.id <= *last)..];
        }
        rest.first().copied()
    }
}

/// Returns each read of the client, with the time for which its answer had been out of date when the read began.
pub fn stale_reads<'h>(client: &'h ClientHistory, history: &History) -> Vec<(&'h Read, Duration)> {
    if client.reads.is_empty() {
        return Vec::new();
    }
    let store = DueInStore::of(client, history);
    let mut last_horizon_by_node = BTreeMap::new();
    let mut ages = Vec::new();
    for read in &client.reads {
        // The newest rows of a deposed primary can all be lost. It still lacks what it has lacked before.
        let last_horizon = last_horizon_by_node.get(&read.node).copied();
        let horizon = store.horizon(&read.rows).or(last_horizon).or_else(|| first_end(&read.rows, history));
        let mut age = Duration::ZERO;
        if let Some(horizon) = horizon {
            last_horizon_by_node.insert(&read.node, horizon);
            age = store.age(read, horizon);
        }
        ages.push((read, age));
    }
    ages
}

/// The writes of all sessions that a read of one store has to show.
struct DueInStore<'h> {
    sessions: Vec<Due<'h>>,
    /// Whether netsplit read the store after the run. If it did not, some of these writes may be lost.
    was_read_back: bool,
}

impl<'h> DueInStore<'h> {
    fn of(reader: &ClientHistory, history: &'h History) -> Self {
        let kept = history.kept_for(reader);
        let mut sessions = Vec::new();
        for writer in history.clients.iter().filter(|writer| writer.store == reader.store) {
            sessions.push(Due::of(writer, Session::Kept, kept));
            sessions.push(Due::of(writer, Session::New, kept));
        }
        Self { sessions, was_read_back: kept.is_some() }
    }

    /// Returns the horizon of a read with these rows: it must have each write that began after that moment. Returns `None` if it has rows,
    /// but none of the due writes.
    ///
    /// A read may have only the newest rows. It must have each write that began after one of them had ended.
    fn horizon(&self, rows: &Rows) -> Option<BootInstant> {
        if rows.0.is_empty() {
            return Some(BootInstant::default());
        }
        let seen = self.sessions.iter().flat_map(|due| due.among(rows));
        if self.was_read_back {
            seen.filter_map(|writes| Some(writes.first()?.end)).min()
        } else {
            // An older write that it lacks may be lost.
            seen.filter_map(|writes| Some(writes.last()?.begin)).max()
        }
    }

    /// Returns the time to the beginning of the read from the first write after the horizon that it lacks. That is zero if it lacks none.
    fn age(&self, read: &Read, horizon: BootInstant) -> Duration {
        let missing = self.sessions.iter().filter_map(|due| due.first_missing(&read.rows, horizon));
        missing.map(|write| read.begin.since(write.end)).max().unwrap_or_default()
    }
}

/// Returns when the first of these rows was written, whatever became of it.
fn first_end(rows: &Rows, history: &History) -> Option<BootInstant> {
    let first =
        |writer: &ClientHistory| Some(writer.writes.iter().find(|it| rows.has(&writer.name, it.id))?.end);
    history.clients.iter().filter(|writer| rows.0.contains_key(&writer.name)).filter_map(first).min()
}

/// Returns the stalest read of all readers, and judges it. Returns `None` if there is no reader, and no limit.
pub(super) fn judged(
    run: Option<(&History, Zero)>,
    clients: &[ClientResult],
    limit: Option<f64>,
) -> Option<Figure> {
    let figure = match run.and_then(|(history, _)| stalest(history, clients)) {
        Some(figure) => figure,
        None if limit.is_some() => Figure::unmeasured(ReadBasis::NoReader),
        None => return None,
    };
    Some(unless_unanswered(figure.judge(limit), run))
}

/// Returns the stalest read of all readers, if there are any.
fn stalest(history: &History, clients: &[ClientResult]) -> Option<Figure> {
    let readers: Vec<_> = clients.iter().filter(|client| client.does == Does::Read).collect();
    let known = readers.iter().filter_map(|client| Some((client.stalest_read?, &client.name)));
    match (known.max_by(|one, other| one.0.total_cmp(&other.0)), doubt(history, &readers)) {
        (None, why) => why.map(Figure::unmeasured),
        (Some((seconds, _)), Some(why)) => Some(Figure::at_least(seconds, why)),
        (Some((seconds, client)), None) => Some(Figure::exactly(seconds, ReadBasis::Stalest { client })),
    }
}

/// Returns why a read may have been staler than the record shows.
fn doubt<'a>(history: &'a History, readers: &[&'a ClientResult]) -> Option<ReadBasis<'a>> {
    if let Some(reader) = readers.iter().find(|reader| reader.stalest_read.is_none()) {
        return Some(ReadBasis::NoAnswer { client: &reader.name });
    }
    for reader in readers {
        if let Some(why) = history.client(&reader.name).and_then(|client| client.unseen.as_deref()) {
            return Some(ReadBasis::ClientUnseen { client: &reader.name, why });
        }
    }
    let is_unread =
        history.last_takeover.is_some() && readers.iter().any(|reader| reader.seen_then_lost.is_none());
    is_unread.then_some(ReadBasis::KeptWritesUnknown)
}
