//! Compares the rows that the nodes have after a run: which nodes have diverged, and when two of them acknowledged writes apart.

use std::collections::{BTreeMap, BTreeSet};

use crate::{TwoPrimaries, Write, acknowledged::WritingTime, checkpoint};
use netsplit_protocol::events::{
    Checkpoint, ClientReady, Environment, Event, NodeRows, Rows, RowsKept, WriteOutcome,
};
use netsplit_spec::clients::APP;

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
    fn find(ordered: &[&'e Event]) -> Option<Self> {
        let (mut others, mut stores) = (BTreeMap::new(), BTreeMap::new());
        for event in ordered {
            if let Some(rows) = event.after::<NodeRows>()
                && let Some(node) = event.node.as_deref()
            {
                others.insert(node, rows);
            } else if let Some(ready) = event.after::<ClientReady>() {
                stores.insert(ready.client.as_str(), ready.database.as_str());
            }
        }
        if others.is_empty() {
            return None;
        }
        let store = *stores.get(APP)?;
        let (leader, kept) = last_rows_kept(ordered, store)?;
        let mut writes = Vec::new();
        for event in ordered {
            if let Some((client, write)) = Write::read(event)
                && write.outcome == WriteOutcome::Acknowledged
                && stores.get(client) == Some(&store)
            {
                writes.push((client, write));
            }
        }
        Some(Self { leader, kept, others, writes })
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

    /// Returns the times in which a node acknowledged only writes that these rows lack.
    fn unreached(&self, node: &str, rows: &Rows) -> Vec<WritingTime> {
        let of_node = self.writes.iter().filter(|(_, write)| write.node.as_deref() == Some(node));
        let writes: Vec<_> = of_node.map(|(client, write)| (write, rows.has(client, write.id))).collect();
        let Some(&(last_of_node, _)) = writes.last() else { return Vec::new() };
        let mut times = Vec::new();
        for series in
            writes.chunk_by(|(_, has_arrived), (_, has_next_arrived)| has_arrived == has_next_arrived)
        {
            let ((first, has_arrived), (last, _)) = (series[0], series[series.len() - 1]);
            if !has_arrived {
                times.push(WritingTime { from: first.end, until: last.end, goes_on: last == last_of_node });
            }
        }
        times
    }

    /// Returns, for each pair of nodes, the times in which both acknowledged writes that the other one lacks.
    fn pairs_apart(&self) -> Vec<TwoPrimaries> {
        let nodes: Vec<_> = self.read().chain([(self.leader, self.kept)]).collect();
        let mut pairs = Vec::new();
        for (index, &(node, rows)) in nodes.iter().enumerate() {
            for &(peer, rows_of_peer) in &nodes[..index] {
                let times_of_peer = self.unreached(peer, rows);
                for time in self.unreached(node, rows_of_peer) {
                    pairs.extend(
                        times_of_peer.iter().filter_map(|of_peer| time.overlap(of_peer, [node, peer])),
                    );
                }
            }
        }
        pairs
    }

    /// Compares the rows of each node that was read with the leader's. Returns the nodes that have diverged, and a doubt for each node that
    /// is only behind. In a physical copy, only acknowledged writes count.
    fn compare(&self, is_physical: bool) -> (Vec<Difference>, Vec<Doubt>) {
        let acknowledged: BTreeSet<_> =
            self.writes.iter().map(|(client, write)| (*client, write.id)).collect();
        let (mut differences, mut behind) = (Vec::new(), Vec::new());
        for (node, rows) in self.read() {
            let only_on_node = StoredWrite::all(rows.beyond(self.kept), &acknowledged, is_physical);
            let only_on_leader = StoredWrite::all(self.kept.beyond(rows), &acknowledged, is_physical);
            let node = node.to_owned();
            if !only_on_node.is_empty() || self.has_a_hole(rows) {
                differences.push(Difference {
                    node,
                    leader: self.leader.to_owned(),
                    only_on_node,
                    only_on_leader,
                });
            } else if !only_on_leader.is_empty() {
                behind.push(Doubt::Behind { node, writes: only_on_leader.len() });
            }
        }
        (differences, behind)
    }

    /// Returns a doubt for each node that has not given its rows.
    fn unread(&self) -> impl Iterator<Item = Doubt> {
        self.others.iter().filter_map(|(node, rows)| match rows {
            NodeRows::Unread(why) => Some(Doubt::Unread { node: (*node).to_owned(), why: why.clone() }),
            NodeRows::LeftOut(why) => Some(Doubt::LeftOut { node: (*node).to_owned(), why: why.clone() }),
            NodeRows::Has(_) => None,
        })
    }
}

/// Returns the node from which netsplit last read the rows of a store, and those rows.
fn last_rows_kept<'e>(ordered: &[&'e Event], store: &str) -> Option<(&'e str, &'e Rows)> {
    ordered.iter().rev().find_map(|event| {
        let kept = event.after::<RowsKept>().filter(|kept| kept.database == store)?;
        Some((event.node.as_deref()?, &kept.rows))
    })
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

impl StoredWrite {
    /// Returns the write of each row. A row is a client and an id.
    fn all<'r>(
        rows: impl Iterator<Item = (&'r str, u64)>,
        acknowledged: &BTreeSet<(&str, u64)>,
        only_acknowledged: bool,
    ) -> Vec<Self> {
        let mut writes = Vec::new();
        for (client, row) in rows {
            let is_acknowledged = acknowledged.contains(&(client, row));
            if is_acknowledged || !only_acknowledged {
                writes.push(Self { client: client.to_owned(), row, is_acknowledged });
            }
        }
        writes
    }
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
    let environment = ordered.iter().find_map(|event| event.after::<Environment>())?;
    if environment.recovery().is_none() || checkpoint(ordered, Checkpoint::PutBack).is_none() {
        return None;
    }
    let copies = Copies::find(ordered)?;
    let is_physical = environment.kind().profile().replays_a_log;
    let (differences, mut doubts) = copies.compare(is_physical);
    doubts.extend(copies.unread());
    let has_serious_doubt = doubts.iter().any(|doubt| match doubt {
        Doubt::Behind { .. } => !is_physical,
        Doubt::Unread { .. } => true,
        Doubt::LeftOut { .. } => false,
    });
    Some(Divergence {
        writes: count_distinct_writes(&differences),
        nodes: copies.others.len() + 1,
        differences,
        doubts,
        // A cluster that has not recovered is not acceptable anyway.
        is_in_doubt: has_serious_doubt && checkpoint(ordered, Checkpoint::Healthy).is_some(),
    })
}

/// Counts the writes that only some nodes have. One that several nodes lack counts once.
fn count_distinct_writes(differences: &[Difference]) -> usize {
    let mut writes = BTreeSet::new();
    for difference in differences {
        for write in difference.only_on_node.iter().chain(&difference.only_on_leader) {
            writes.insert((&write.client, write.row));
        }
    }
    writes.len()
}

/// Returns the nodes that only lacked the leader's newest writes after the run, each with their number. A standby of PostgreSQL is never among
/// them, because its WAL positions show more.
pub fn nodes_behind<'e>(ordered: &[&'e Event]) -> Vec<(&'e str, usize)> {
    let on = ordered.iter().find_map(|event| event.after::<Environment>());
    if on.is_none_or(|on| on.kind().profile().replays_a_log) {
        return Vec::new();
    }
    let Some(copies) = Copies::find(ordered) else { return Vec::new() };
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
    let Some(copies) = Copies::find(ordered) else { return Vec::new() };
    let mut pairs = copies.pairs_apart();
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
    let Some(copies) = Copies::find(ordered) else {
        return Some("the ids of the peers were not compared after the run".to_owned());
    };
    let is_read = |peer: &&&String| **peer == copies.leader || copies.read().any(|(node, _)| node == **peer);
    peers
        .iter()
        .find(|peer| !is_read(peer))
        .map(|peer| format!("the ids of {peer} were not read after the run"))
}
