//! How stale each read was: the time since the first acknowledged write that it lacks, and that the cluster kept.

use std::{collections::BTreeMap, time::Duration};

use super::{ClientResult, Figure, basis::ReadBasis};
use crate::{ClientHistory, History, Read, Write};
use netsplit_model::{
    clients::{Does, Session},
    clock::BootInstant,
    events::Rows,
};

/// The writes of one session that a read has to show, in order.
struct Due<'h> {
    client: &'h str,
    writes: Vec<&'h Write>,
}

impl<'h> Due<'h> {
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
    let kept = history.kept_for(client);
    let writers = history.clients.iter().filter(|writer| writer.store == client.store);
    let sessions = writers.flat_map(|writer| {
        [Session::Kept, Session::New].map(|session| {
            let is_due =
                |it: &&Write| it.session == session && kept.is_none_or(|kept| kept.has(&writer.name, it.id));
            Due { client: &writer.name, writes: writer.acknowledged().filter(is_due).collect() }
        })
    });
    let sessions: Vec<_> = sessions.collect();
    // A read may have only the newest rows. It must have each write that began after one of them had ended.
    let mut horizons = BTreeMap::new();
    let mut age = |read: &'h Read| {
        let seen = sessions.iter().flat_map(|due| due.among(&read.rows));
        let own = match kept {
            _ if read.rows.0.is_empty() => Some(BootInstant::default()),
            Some(_) => seen.filter_map(|writes| Some(writes.first()?.end)).min(),
            // An older write that it lacks may be lost.
            None => seen.filter_map(|writes| Some(writes.last()?.begin)).max(),
        };
        // The newest rows of a deposed primary can all be lost. It still lacks what it has lacked before.
        let horizon = own.or(horizons.get(&read.node).copied()).or_else(|| first_end(&read.rows, history))?;
        horizons.insert(&read.node, horizon);
        let missing = sessions.iter().filter_map(|due| due.first_missing(&read.rows, horizon));
        missing.map(|write| read.begin.since(write.end)).max()
    };
    client.reads.iter().map(|read| (read, age(read).unwrap_or_default())).collect()
}

/// Returns when the first of these rows was written, whatever became of it.
fn first_end(rows: &Rows, history: &History) -> Option<BootInstant> {
    let first =
        |writer: &ClientHistory| Some(writer.writes.iter().find(|it| rows.has(&writer.name, it.id))?.end);
    history.clients.iter().filter(|writer| rows.0.contains_key(&writer.name)).filter_map(first).min()
}

/// Returns the stalest read of all readers, if there are any.
pub(super) fn stalest(history: &History, clients: &[ClientResult]) -> Option<Figure> {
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
