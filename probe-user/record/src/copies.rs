//! Compares the rows that the nodes have after a run: which nodes have diverged, and when two of them acknowledged writes apart.

use std::collections::{BTreeMap, BTreeSet};

use crate::{TwoPrimaries, Write, checkpoint};
use netsplit_model::{
    clients::{APP, Session},
    clock::BootInstant,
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

/// How the rows of the nodes differ, although the cluster has had time to recover.
#[derive(Clone, Debug)]
pub(crate) struct Divergence {
    /// The number of writes that only some nodes have.
    pub(crate) writes: usize,
    /// The number of nodes, with the leader.
    pub(crate) nodes: usize,
    pub(crate) differences: Vec<Difference>,
    pub(crate) doubts: Vec<Doubt>,
    /// Whether a node that should answer does not, or stays behind.
    pub(crate) is_in_doubt: bool,
}

/// A node that has diverged from the leader.
#[derive(Clone, Debug)]
pub(crate) struct Difference {
    pub(crate) node: String,
    pub(crate) leader: String,
    pub(crate) only_on_node: Vec<StoredWrite>,
    pub(crate) only_on_leader: Vec<StoredWrite>,
}

/// A write that a node has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StoredWrite {
    pub(crate) client: String,
    pub(crate) row: u64,
    pub(crate) is_acknowledged: bool,
}

/// Why it is unknown whether a node has diverged.
#[derive(Clone, Debug)]
pub(crate) enum Doubt {
    Behind { node: String, writes: usize },
    Unread { node: String, why: String },
    LeftOut { node: String, why: String },
}

/// Compares the rows of each node with the leader's. Returns `None` if no nodes were compared.
pub(crate) fn diverged(ordered: &[&Event]) -> Option<Divergence> {
    let on = ordered.iter().find_map(|event| event.after::<Environment>())?;
    let copies =
        on.recovery().and(checkpoint(ordered, Checkpoint::PutBack)).and_then(|_| Copies::of(ordered))?;
    let is_physical = on.kind().profile().replays_a_log;
    let acknowledged: BTreeSet<_> = copies.writes.iter().map(|(client, write)| (*client, write.id)).collect();
    let counts = |row: &(&str, u64)| !is_physical || acknowledged.contains(row);
    let stored = |&(client, row): &(&str, u64)| StoredWrite {
        client: client.to_owned(),
        row,
        is_acknowledged: acknowledged.contains(&(client, row)),
    };
    let (mut differing, mut differences, mut doubts) = (BTreeSet::new(), Vec::new(), Vec::new());
    for (node, rows) in copies.read() {
        let own: Vec<_> = rows.beyond(copies.kept).filter(counts).collect();
        let lacked: Vec<_> = copies.kept.beyond(rows).filter(counts).collect();
        if !own.is_empty() || copies.has_a_hole(rows) {
            differences.push(Difference {
                node: node.to_owned(),
                leader: copies.leader.to_owned(),
                only_on_node: own.iter().map(stored).collect(),
                only_on_leader: lacked.iter().map(stored).collect(),
            });
            differing.extend(own.into_iter().chain(lacked));
        } else if !lacked.is_empty() {
            doubts.push(Doubt::Behind { node: node.to_owned(), writes: lacked.len() });
        }
    }
    doubts.extend(copies.others.iter().filter_map(|(node, rows)| match rows {
        NodeRows::Unread(why) => Some(Doubt::Unread { node: (*node).to_owned(), why: why.clone() }),
        NodeRows::LeftOut(why) => Some(Doubt::LeftOut { node: (*node).to_owned(), why: why.clone() }),
        _ => None,
    }));
    let matters = |doubt: &Doubt| match doubt {
        Doubt::Behind { .. } => !is_physical,
        Doubt::Unread { .. } => true,
        Doubt::LeftOut { .. } => false,
    };
    // A cluster that has not recovered is not acceptable anyway.
    let is_in_doubt = checkpoint(ordered, Checkpoint::Healthy).is_some() && doubts.iter().any(matters);
    Some(Divergence {
        writes: differing.len(),
        nodes: copies.others.len() + 1,
        differences,
        doubts,
        is_in_doubt,
    })
}

/// Returns the nodes that only lacked the leader's newest writes after the run, each with their number. A standby of PostgreSQL is never among
/// them, because its WAL positions show more.
pub fn nodes_behind<'e>(ordered: &[&'e Event]) -> Vec<(&'e str, usize)> {
    let on = ordered.iter().find_map(|event| event.after::<Environment>());
    if on.is_none_or(|on| on.kind().profile().replays_a_log) {
        return Vec::new();
    }
    let Some(copies) = Copies::of(ordered) else { return Vec::new() };
    let mut behind = Vec::new();
    for (node, rows) in copies.read() {
        let lacked = copies.kept.beyond(rows).count();
        if lacked > 0 && rows.beyond(copies.kept).next().is_none() && !copies.has_a_hole(rows) {
            behind.push((node, lacked));
        }
    }
    behind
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
