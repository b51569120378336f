//! Groups the lost writes by the node that acknowledged them, and finds the node that led without each group.

use std::collections::BTreeMap;

use super::Lost;
use crate::causes::Run;
use netsplit_base::clock::BootInstant;
use netsplit_history::{ClientHistory, FLAP, RESOLUTION, TransitionKind, View, Write};

/// An acknowledged write of a client whose rows were read back.
struct CheckedWrite<'r> {
    client: &'r ClientHistory,
    write: &'r Write,
    is_lost: bool,
}

/// An acknowledged write that was not lost.
struct KeptWrite {
    begin: BootInstant,
    /// The node that led when the write ended.
    leader: String,
    /// The node that acknowledged it, if that is known. Where each member takes writes, it need not be the leader.
    node: Option<String>,
}

/// Returns the lost writes by the node that acknowledged them, in the order of time.
pub(crate) fn by_node<'r>(run: &Run<'r>) -> Vec<Lost<'r>> {
    let mut writes = checked_writes(run);
    if !writes.iter().any(|checked| checked.is_lost) {
        return Vec::new();
    }
    writes.sort_by_key(|checked| checked.write.end);

    let mut view = View::default();
    let mut events = run.evidence.events.iter().peekable();
    let mut losses = Losses::default();
    let mut kept = Vec::new();
    for CheckedWrite { client, write, is_lost } in writes {
        while let Some(event) = events.next_if(|event| event.boot_ns <= write.end) {
            view.take(event);
        }
        let node = acknowledged_by(run, client, write, &view);
        if is_lost {
            losses.add_lost(node, &client.name, write);
            continue;
        }
        losses.close_before(node.as_deref(), write);
        if let Some(leader) = view.holder() {
            kept.push(KeptWrite { begin: write.begin, leader: leader.to_owned(), node });
        }
    }
    for lost in &mut losses.all {
        lost.find_successor(run, &kept);
    }
    losses.all
}

fn checked_writes<'r>(run: &Run<'r>) -> Vec<CheckedWrite<'r>> {
    let mut writes = Vec::new();
    for client in &run.history.clients {
        let Some(lost_ids) = client.lost() else { continue };
        for write in client.acknowledged() {
            let is_lost = lost_ids.binary_search(&write.id).is_ok();
            writes.push(CheckedWrite { client, write, is_lost });
        }
    }
    writes
}

/// Returns the node that the write names, or else the only writable one. Of two such nodes, it is the one with the client's virtual address.
fn acknowledged_by(run: &Run<'_>, client: &ClientHistory, write: &Write, view: &View) -> Option<String> {
    if write.node.is_some() {
        return write.node.clone();
    }
    // A fenced host can still have answered after its last sign of life.
    let mut downs = run.history.fencings.iter().filter_map(|fencing| fencing.down);
    let just_down = downs.find(|down| (*down..*down + RESOLUTION / 2).contains(&write.end));
    let mut writable = view.writable();
    if writable.len() == 1 && just_down.is_none() {
        return writable.pop();
    }
    if run.setup.haproxy == Some(true) {
        return None;
    }
    let holders_at = |at| Some(run.address_of(client, at)?.1).filter(|holders| !holders.is_empty());
    let holders = holders_at(write.end).or_else(|| holders_at(just_down? - RESOLUTION / 4));
    match holders {
        Some(mut holders) if holders.len() == 1 => {
            holders.pop().filter(|holder| just_down.is_some() || writable.contains(holder))
        }
        None if writable.len() == 1 => writable.pop(),
        _ => None,
    }
}

/// The groups of lost writes so far.
#[derive(Default)]
struct Losses<'r> {
    all: Vec<Lost<'r>>,
    /// For each node, the place in `all` of the group that its next lost write joins.
    open: BTreeMap<Option<String>, usize>,
}

impl<'r> Losses<'r> {
    fn add_lost(&mut self, node: Option<String>, client: &'r str, write: &'r Write) {
        if let Some(&place) = self.open.get(&node) {
            self.all[place].writes.push((client, write));
        } else {
            self.open.insert(node.clone(), self.all.len());
            self.all.push(Lost { node, writes: vec![(client, write)], successor: None, takeover: None });
        }
    }

    /// Closes a node's group if the node has kept a clearly later write. If it loses more, that is another loss.
    fn close_before(&mut self, node: Option<&str>, kept: &Write) {
        let node = node.map(str::to_owned);
        if let Some(&place) = self.open.get(&node)
            && self.all[place].last().end + FLAP < kept.begin
        {
            self.open.remove(&node);
        }
    }
}

impl<'r> Lost<'r> {
    /// Sets `successor` and `takeover`, as far as the record shows them.
    fn find_successor(&mut self, run: &Run<'r>, kept: &[KeptWrite]) {
        let Some((successor, seen_at)) = self.first_leader_without(run, kept) else { return };
        let time = self.first().end..=seen_at + FLAP;
        self.takeover = run.evidence.transitions.iter().rfind(|transition| {
            matches!(transition.what, TransitionKind::LeaderElected | TransitionKind::LeaderMoved)
                && transition.to.as_ref() == Some(&successor)
                && time.contains(&transition.at)
        });
        self.successor = Some(successor);
    }

    /// Returns a node that has led without the writes, and the moment that shows it: a later write of that leader was kept, or else the
    /// rows were read there.
    fn first_leader_without(&self, run: &Run<'r>, kept: &[KeptWrite]) -> Option<(String, BootInstant)> {
        let end_of_server = self.end_of_server(run);
        for write in kept {
            let is_of_the_leader = write.node.as_ref().is_none_or(|node| *node == write.leader);
            let is_later = if self.node.as_ref() == Some(&write.leader) {
                // The node's own later writes count only if its server has ended in between.
                end_of_server.is_some_and(|end| write.begin > end.boot_ns)
            } else {
                write.begin > self.first().end
            };
            if is_of_the_leader && is_later {
                return Some((write.leader.clone(), write.begin));
            }
        }
        let read = self.read(run)?;
        Some((read.node.clone()?, read.boot_ns))
    }
}
