//! Compares the rows that the nodes have after a run: which nodes have diverged, and when two of them acknowledged writes apart.

use std::collections::{BTreeMap, BTreeSet};

use crate::{Accepted, Figure, TwoPrimaries, Write, checkpoint};
use netsplit_model::{
    clients::{APP, Session},
    clock::BootInstant,
    document::in_a_row,
    events::{
        Checkpoint, ClientReady, ClientWrite, Environment, Event, NamedWrite, NodeRows, Rows, RowsKept,
        WriteOutcome,
    },
};

/// The rows of each node after a run, and the acknowledged writes.
struct Copies<'e> {
    leader: &'e str,
    kept: &'e Rows,
    others: BTreeMap<&'e str, &'e NodeRows>,
    /// The writes into the store of `app`, each with its client, by their ends.
    writes: Vec<(&'e str, Write)>,
}

impl<'e> Copies<'e> {
    /// Returns `None` unless netsplit has read the leader, and tried another node.
    fn of(ordered: &[&'e Event]) -> Option<Self> {
        let of_node = |event: &&'e Event| Some((event.node.as_deref()?, event.after::<NodeRows>()?));
        let others: BTreeMap<_, _> = ordered.iter().filter_map(of_node).collect();
        others.first_key_value()?;
        let ready = ordered.iter().filter_map(|event| event.after::<ClientReady>());
        let stores: BTreeMap<_, _> = ready.map(|it| (it.client.as_str(), &it.database)).collect();
        let store = *stores.get(APP)?;
        let (leader, kept) = ordered.iter().rev().find_map(|event| {
            Some((
                event.node.as_deref()?,
                &event.after::<RowsKept>().filter(|it| it.database == *store)?.rows,
            ))
        })?;
        let writes = ordered.iter().filter_map(|&event| {
            let named = event.after::<NamedWrite>().map(|it| (it.client.as_str(), &it.write));
            let (client, write) = named.or_else(|| Some((APP, event.after::<ClientWrite>()?)))?;
            let counts = write.outcome == WriteOutcome::Acknowledged && stores.get(client) == Some(&store);
            counts.then(|| (client, Write::of(event, write, Session::Kept)))
        });
        Some(Self { leader, kept, others, writes: writes.collect() })
    }

    /// Returns the other nodes that have given their rows.
    fn read(&self) -> impl Iterator<Item = (&'e str, &'e Rows)> {
        self.others.iter().filter_map(
            |(node, rows)| if let NodeRows::Has(rows) = rows { Some((*node, rows)) } else { None },
        )
    }

    /// Returns whether these rows lack a write of the leader's, and have one that began after it. A node that is only behind does not.
    fn has_a_hole(&self, rows: &Rows) -> bool {
        let of_leader = || self.writes.iter().filter(|(client, write)| self.kept.has(client, write.id));
        let missing = of_leader().find(|(client, write)| !rows.has(client, write.id));
        missing.is_some_and(|(_, first)| {
            of_leader().any(|(client, it)| it.begin > first.end && rows.has(client, it.id))
        })
    }

    /// Returns the times in which a node acknowledged only writes that these rows lack. The last one has no end if it never stopped.
    fn unreached(&self, node: &str, rows: &Rows) -> Vec<(BootInstant, BootInstant, bool)> {
        let own = self.writes.iter().filter(|(_, write)| write.node.as_deref() == Some(node));
        let own: Vec<_> = own.map(|(client, write)| (write, rows.has(client, write.id))).collect();
        let runs = own.chunk_by(|one, next| one.1 == next.1).filter(|run| !run[0].1);
        let is_last = |write: &Write| own.last().is_some_and(|(last, _)| *last == write);
        runs.map(|run| (run[0].0.end, run[run.len() - 1].0.end, is_last(run[run.len() - 1].0))).collect()
    }
}

/// Returns the number of writes that only some nodes have, although the cluster has had time to recover. `None` if no nodes were compared.
///
/// The figure is not judged yet, except that it is unknown if a node that should answer does not, or stays behind.
#[expect(clippy::cast_precision_loss, reason = "a client writes ten rows a second")]
pub(crate) fn diverged(ordered: &[&Event]) -> Option<Figure> {
    let on = ordered.iter().find_map(|event| event.after::<Environment>())?;
    let copies =
        on.recovery().and(checkpoint(ordered, Checkpoint::PutBack)).and_then(|_| Copies::of(ordered))?;
    let is_physical = on.kind().profile().replays_a_log;
    let acknowledged: BTreeSet<_> = copies.writes.iter().map(|(client, write)| (*client, write.id)).collect();
    let counts = |row: &(&str, u64)| !is_physical || acknowledged.contains(row);
    let (mut differing, mut said, mut doubts) = (BTreeSet::new(), Vec::new(), Vec::new());
    let leader = copies.leader;
    for (node, rows) in copies.read() {
        let own: Vec<_> = rows.beyond(copies.kept).filter(counts).collect();
        let lacked: Vec<_> = copies.kept.beyond(rows).filter(counts).collect();
        if !own.is_empty() || copies.has_a_hole(rows) {
            let has = (!own.is_empty()).then(|| format!("has {} that {leader} lacks", own.len()));
            let lacks = (!lacked.is_empty()).then(|| format!("lacks {} that {leader} has", lacked.len()));
            said.push(format!("{node} {}", in_a_row(has.into_iter().chain(lacks), "and")));
            differing.extend(own.into_iter().chain(lacked));
        } else if !lacked.is_empty() {
            doubts.push((!is_physical, format!("{node} still lacked the last {} writes", lacked.len())));
        }
    }
    doubts.extend(copies.others.iter().filter_map(|(node, rows)| match rows {
        NodeRows::Unread(why) => Some((true, format!("{node} was not read: {why}"))),
        NodeRows::LeftOut(why) => Some((false, format!("{node} was not compared: {why}"))),
        _ => None,
    }));
    // A cluster that has not recovered is not acceptable anyway.
    let is_in_doubt =
        checkpoint(ordered, Checkpoint::Healthy).is_some() && doubts.iter().any(|(counts, _)| *counts);
    let at_least = !doubts.is_empty();
    said.extend(doubts.into_iter().map(|(_, why)| why));
    let rests_on = if said.is_empty() {
        format!("all {} nodes have the same ids", copies.others.len() + 1)
    } else {
        said.join("; ")
    };
    let accepted = if is_in_doubt { Accepted::Unknown } else { Accepted::Yes };
    Some(Figure { value: Some(differing.len() as f64), at_least, rests_on, limit: None, accepted })
}

/// Returns the times in which two nodes acknowledged writes that never reached each other.
pub(crate) fn times_apart(ordered: &[&Event]) -> Vec<TwoPrimaries> {
    let Some(copies) = Copies::of(ordered) else { return Vec::new() };
    let nodes: Vec<_> = copies.read().chain([(copies.leader, copies.kept)]).collect();
    let mut pairs = Vec::new();
    for (place, (one, of_one)) in nodes.iter().enumerate() {
        for (other, of_other) in &nodes[..place] {
            for (from, to, goes_on) in copies.unreached(one, of_other) {
                for (since, until, lasts) in copies.unreached(other, of_one) {
                    let (begin, seen_until) = (from.max(since), to.min(until));
                    let (nodes, end) = (
                        vec![(*one).to_owned(), (*other).to_owned()],
                        (!goes_on || !lasts).then_some(seen_until),
                    );
                    pairs.extend((begin < seen_until).then_some(TwoPrimaries {
                        nodes,
                        begin,
                        end,
                        seen_until,
                    }));
                }
            }
        }
    }
    pairs.sort_by_key(|window| window.begin);
    // Only a time that reaches to the clients' end has none of its own.
    let over = checkpoint(ordered, Checkpoint::End).unwrap_or_default() - 3 * crate::WRITE_PAUSE;
    let mut all = Vec::<TwoPrimaries>::new();
    for mut window in pairs {
        window.end = window.end.or((window.seen_until < over).then_some(window.seen_until));
        if let Some(last) = all.pop_if(|last| window.begin <= last.seen_until) {
            window.nodes.extend(last.nodes);
            (window.begin, window.seen_until) = (last.begin, window.seen_until.max(last.seen_until));
            window.end = window.end.and(last.end).map(|_| window.seen_until);
        }
        window.nodes.sort_unstable();
        window.nodes.dedup();
        all.push(window);
    }
    all
}

/// Returns why it is unknown whether the writes of these peers have reached each other.
pub(crate) fn uncompared(ordered: &[&Event], peers: &[&String]) -> Option<String> {
    let Some(copies) = Copies::of(ordered) else {
        return Some("the ids of the peers were not compared after the run".to_owned());
    };
    let is_read = |peer: &&&String| **peer == copies.leader || copies.read().any(|(node, _)| node == **peer);
    peers
        .iter()
        .find(|peer| !is_read(peer))
        .map(|peer| format!("the ids of {peer} were not read after the run"))
}
