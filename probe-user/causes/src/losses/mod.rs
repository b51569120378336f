//! Accounts for lost writes: which node acknowledged them, from when to when, and which node led without them.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Advice, Cause, Run, Subject, Witness};
use netsplit_model::{
    clock::BootInstant,
    events::{Event, EventKind, NodeRole, ServerProcess},
};
use netsplit_record::{FLAP, Transition, TransitionKind, View, Write};

/// The lost writes that one node had acknowledged.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Loss {
    /// The node that acknowledged them. `null` if that is not known.
    pub node: Option<String>,
    /// Their number, for each client that lost some.
    pub clients: BTreeMap<String, u64>,
    /// When the first of them was acknowledged, in seconds from the start of the fault.
    pub from_s: f64,
    /// When the last of them was acknowledged, in seconds from the start of the fault.
    pub to_s: f64,
    /// The node that led without them. It can be the same node. `null` if that is not known.
    pub led_without: Option<String>,
    /// The same in words, and what the system knows of it.
    pub because: String,
    /// The settings that would have saved them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<Advice>,
}

/// A [`Loss`] with its evidence.
pub struct Lost<'r> {
    pub node: Option<String>,
    /// The writes with their clients, by their ends. There is at least one.
    writes: Vec<(&'r str, &'r Write)>,
    /// The node that led without them.
    pub successor: Option<String>,
    /// When that one took the lead, if it did after the first of them.
    pub takeover: Option<&'r Transition>,
}

/// Returns the lost writes by the node that acknowledged them, in the order of time.
pub(crate) fn by_node<'r>(run: &Run<'r>) -> Vec<Lost<'r>> {
    let mut all = Vec::new();
    for client in &run.history.clients {
        let Some(lost) = run.history.lost_by(client) else { continue };
        all.extend(
            client.acknowledged().map(|it| (client.name.as_str(), it, lost.binary_search(&it.id).is_ok())),
        );
    }
    if !all.iter().any(|(.., is_lost)| *is_lost) {
        return Vec::new();
    }
    all.sort_by_key(|(_, write, _)| write.end);
    let (mut view, mut events) = (View::default(), run.evidence.events.iter().peekable());
    let (mut groups, mut kept) = (Vec::<Lost<'r>>::new(), Vec::new());
    let mut open = BTreeMap::<Option<String>, usize>::new();
    for (client, write, is_lost) in all {
        while let Some(event) = events.next_if(|event| event.boot_ns <= write.end) {
            view.take(event);
        }
        let only = <[String; 1]>::try_from(view.writable()).ok().map(|[only]| only);
        let node = write.node.clone().or(only);
        if !is_lost {
            // A node that keeps a later write has another loss if it loses more.
            if open.get(&node).is_some_and(|place| groups[*place].last().end + FLAP < write.begin) {
                open.remove(&node);
            }
            // Where each member takes writes, the one that answers is not the one that leads.
            kept.extend(view.holder().map(|leader| (write.begin, leader.to_owned(), node)));
        } else if let Some(place) = open.get(&node) {
            groups[*place].writes.push((client, write));
        } else {
            open.insert(node.clone(), groups.len());
            groups.push(Lost { node, writes: vec![(client, write)], successor: None, takeover: None });
        }
    }
    for lost in &mut groups {
        lost.find_successor(run, &kept);
    }
    groups
}

impl<'r> Lost<'r> {
    fn first(&self) -> &'r Write {
        self.writes[0].1
    }

    fn last(&self) -> &'r Write {
        self.writes[self.writes.len() - 1].1
    }

    /// A node has led without the writes if a later write of its own was kept, or if the rows were read there. `kept` has the beginning of
    /// each kept write, the leader then, and the node that acknowledged it.
    fn find_successor(&mut self, run: &Run<'r>, kept: &[(BootInstant, String, Option<String>)]) {
        // The node's own later writes show that only if its server has ended in between.
        let (first, ended) = (self.first().end, self.end_of_server(run).map(|event| event.boot_ns));
        let is_later = |(begin, leader, node): &&(BootInstant, String, Option<String>)| {
            let from = if self.node.as_ref() == Some(leader) { ended } else { Some(first) };
            from.is_some_and(|from| *begin > from) && node.as_ref().is_none_or(|node| node == leader)
        };
        let read = self.read(run).and_then(|event| Some((event.boot_ns, event.node.clone()?)));
        let Some((at, successor)) =
            kept.iter().find(is_later).map(|(at, leader, _)| (*at, leader.clone())).or(read)
        else {
            return;
        };
        self.takeover = run.evidence.transitions.iter().rfind(|one| {
            matches!(one.what, TransitionKind::LeaderElected | TransitionKind::LeaderMoved)
                && one.to.as_ref() == Some(&successor)
                && (first..=at + FLAP).contains(&one.at)
        });
        self.successor = Some(successor);
    }

    pub(crate) fn read(&self, run: &Run<'r>) -> Option<&'r Event> {
        let is_read = |event: &&&Event| matches!(event.kind(), EventKind::RowsFound | EventKind::RowsKept);
        run.evidence.events.iter().rfind(|event| is_read(event) && event.boot_ns > self.last().end).copied()
    }

    /// Returns the first sign that the node's server has ended after the last of the writes.
    fn end_of_server(&self, run: &Run<'r>) -> Option<&'r Event> {
        let node = self.node.as_deref()?;
        let ends = |event: &&&Event| {
            matches!(event.after(), Some(NodeRole::Down(_))) || event.after::<ServerProcess>().is_some()
        };
        let mut later = run
            .evidence
            .events
            .iter()
            .filter(|it| it.node.as_deref() == Some(node) && it.boot_ns >= self.last().begin);
        later.find(ends).copied()
    }

    fn sentence(&self, run: &Run<'r>) -> String {
        let node = self.node.as_deref().unwrap_or("A node that netsplit did not see");
        // The picture and the timeline have signs, too.
        let at = |at: BootInstant| format!("{:+.1} s", (run.zero.seconds(at) * 10.0).round() / 10.0 + 0.0);
        let (from, to) = (at(self.first().end), at(self.last().end));
        let when = if from == to { format!("at {from}") } else { format!("from {from} to {to}") };
        let them = if self.writes.len() == 1 { "it" } else { "them" };
        let later = match (
            &self.successor,
            self.takeover,
            self.end_of_server(run).filter(|_| self.successor == self.node),
        ) {
            (.., Some(ended)) => {
                let server = ended
                    .after::<ServerProcess>()
                    .map_or("its server".to_owned(), |it| it.server.to_string());
                format!(" After a restart of {server}, it led without {them}.")
            }
            (Some(other), Some(takeover), _) if self.successor != self.node => {
                let since = if takeover.earliest_s.is_none() {
                    format!(" at {}", at(takeover.at))
                } else {
                    String::new()
                };
                format!(" {other} took over{since} without {them}.")
            }
            (Some(other), ..)
                if self.successor != self.node && run.view(self.first().end).holder() == Some(other) =>
            {
                let is_after_the_steps = run.history.clean_up.is_some_and(|at| at < self.first().end);
                let since = if is_after_the_steps { " That was after netsplit's clean-up." } else { "" };
                format!("{since} {other} led at that time, and did not get {them}.")
            }
            (Some(leader), ..) => format!(" {leader} later led without {them}."),
            (None, ..) => String::new(),
        };
        format!("{node} acknowledged {them} {when}.{later}")
    }

    /// Says how many writes were lost.
    pub fn what(&self) -> String {
        let by = self.node.as_ref().map(|node| format!(" that {node} had acknowledged"));
        let (count, by) = (self.writes.len(), by.unwrap_or_default());
        if count == 1 { format!("1 write{by} was lost.") } else { format!("{count} writes{by} were lost.") }
    }

    pub fn witnesses(&self, run: &Run<'r>) -> Vec<Witness> {
        let of = |write: &Write, which: &str| Witness {
            line: write.line,
            at_s: run.zero.seconds(write.end),
            shows: format!("the {which} write that was lost is acknowledged"),
        };
        let mut all = vec![of(self.first(), "first")];
        all.extend((self.writes.len() > 1).then(|| of(self.last(), "last")));
        all.extend(self.read(run).map(|event| run.witness(event, "the rows are read back")));
        all
    }

    pub(crate) fn in_words(&self, run: &Run<'r>) -> Loss {
        let mut clients = BTreeMap::new();
        for (client, _) in &self.writes {
            *clients.entry((*client).to_owned()).or_default() += 1;
        }
        Loss {
            node: self.node.clone(),
            clients,
            from_s: run.zero.seconds(self.first().end),
            to_s: run.zero.seconds(self.last().end),
            led_without: self.successor.clone(),
            because: self.sentence(run),
            changes: Vec::new(),
        }
    }

    /// Returns the cause that follows from roles and clients alone.
    pub(crate) fn cause(&self, run: &Run<'r>) -> Option<Cause> {
        let (node, successor) = self.node.as_ref().zip(self.successor.as_ref())?;
        let name = if node == successor { "leader-forgot" } else { "old-leader-wrote" };
        Some(Cause::new(name, Subject::LostWrites, self.what(), self.sentence(run), self.witnesses(run)))
    }
}
