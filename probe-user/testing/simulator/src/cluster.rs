//! The simulated cluster: who leads, who takes writes, and which rows each node has. It knows nothing of netsplit.

use std::collections::BTreeMap;

use crate::{
    Behaviour, System,
    time::{Ms, START, Span},
    truth::{NodeState, State},
};

/// A row: the place of its client, and its number.
pub(crate) type Row = (usize, u64);

/// The first entry of a log, which makes the clients' table.
const TABLE: Row = (usize::MAX, 0);

pub(crate) struct Cluster {
    system: System,
    behaviour: Behaviour,
    nodes: [Node; 3],
    /// The node that the majority has chosen.
    chosen: Option<usize>,
    election_at: Ms,
    paused_until: Ms,
    /// When the first fault began.
    pub(crate) fault: Option<Ms>,
    /// Each row that a leader has stored, with the time until a standby had it or another node took over.
    pub(crate) alone: BTreeMap<Row, Span>,
    pub(crate) state: State,
}

#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent of each other")]
struct Node {
    is_stopped: bool,
    is_isolated: bool,
    /// When it last went away, or came back.
    since: Ms,
    leads: bool,
    /// Whether another node has taken over from it, and it has not followed that one yet.
    is_replaced: bool,
    timeline: u32,
    /// Its position on a twin of the leader's timeline.
    on_twin: Option<usize>,
    /// Its rows, each with the time of its commit.
    log: Vec<(Row, Ms)>,
}

/// What a write meets.
pub(crate) enum Reply {
    /// This node has stored it.
    Stored(usize),
    Refused(&'static str),
    Silence,
}

impl Node {
    fn is_away(&self) -> bool {
        self.is_stopped || self.is_isolated
    }
}

impl Cluster {
    pub(crate) fn new(system: System, behaviour: Behaviour) -> Self {
        let nodes = [true, false, false].map(|leads| Node { leads, timeline: 1, ..Node::default() });
        let state = State::default();
        let mut cluster = Self {
            system,
            behaviour,
            nodes,
            chosen: Some(0),
            election_at: 0,
            paused_until: 0,
            fault: None,
            alone: BTreeMap::new(),
            state,
        };
        cluster.step(START);
        cluster
    }

    pub(crate) fn isolate(&mut self, node: usize, is_isolated: bool, now: Ms) {
        (self.nodes[node].is_isolated, self.nodes[node].since) = (is_isolated, now);
        if !is_isolated {
            self.paused_until = now + self.behaviour.hiccup;
        }
    }

    pub(crate) fn stop(&mut self, node: usize, is_stopped: bool, now: Ms) {
        (self.nodes[node].is_stopped, self.nodes[node].since) = (is_stopped, now);
    }

    pub(crate) fn make_table(&mut self, now: Ms) {
        self.nodes[0].log.push((TABLE, now));
    }

    pub(crate) fn rows(&self, node: usize) -> impl DoubleEndedIterator<Item = Row> {
        self.nodes[node].log.iter().map(|(row, _)| *row).filter(|row| *row != TABLE)
    }

    /// Returns how much of the log a node has received.
    pub(crate) fn position(&self, node: usize) -> usize {
        self.nodes[node].log.len()
    }

    /// Returns the position that a node reports.
    pub(crate) fn reported_position(&self, node: usize) -> usize {
        self.nodes[node].on_twin.unwrap_or(self.position(node))
    }

    /// Returns how much of a node's log comes before a row.
    pub(crate) fn rows_before(&self, node: usize, row: Row) -> Option<usize> {
        self.nodes[node].log.iter().rposition(|(own, _)| *own == row)
    }

    /// Writes a row to one node, or else on the applications' route.
    pub(crate) fn write(&mut self, beside: Option<usize>, row: Row, now: Ms) -> Reply {
        let Some(node) = beside.or(self.chosen) else { return Reply::Refused("no node leads") };
        let own = self.state.nodes[node];
        if !beside.map_or(self.state.is_available, |_| own.takes_writes) {
            let hangs = own.runs && (beside.is_none() || self.system == System::Quorum);
            return if hangs { Reply::Silence } else { Reply::Refused("the node takes no writes") };
        }
        let store = self.chosen.filter(|_| self.system == System::Quorum).unwrap_or(node);
        if self.system == System::Patroni && self.nodes[store].log.is_empty() {
            return Reply::Refused("the table does not exist");
        }
        self.nodes[store].log.push((row, now));
        self.alone.insert(row, Span { from: now, to: Ms::MAX });
        self.replicate(now);
        Reply::Stored(node)
    }

    pub(crate) fn step(&mut self, now: Ms) {
        self.elect(now);
        for place in 0..self.nodes.len() {
            self.take_role(place, now);
        }
        self.state = self.state_at(now);
        self.replicate(now);
    }

    fn elect(&mut self, now: Ms) {
        let Behaviour { fails_over, detection, election, .. } = self.behaviour;
        if let Some(old) = self.chosen {
            let node = &mut self.nodes[old];
            if fails_over && node.is_away() && now >= node.since + detection {
                (node.is_replaced, self.chosen, self.election_at) = (true, None, now + election);
            }
        } else if now >= self.election_at {
            let can_lead = |place: &usize| !self.nodes[*place].is_away() && !self.nodes[*place].is_replaced;
            self.chosen =
                (0..self.nodes.len()).rev().filter(can_lead).max_by_key(|place| self.position(*place));
            if let Some(new) = self.chosen {
                self.nodes[new].timeline += 1;
                for alone in self.alone.values_mut() {
                    alone.to = alone.to.min(now);
                }
            }
        }
    }

    fn take_role(&mut self, place: usize, now: Ms) {
        let Behaviour { demotion, rejoin, stays_broken, twin, .. } = self.behaviour;
        let node = &mut self.nodes[place];
        if node.is_away() {
            node.leads &= !node.is_stopped && now < node.since + demotion;
        } else if let Some(chosen) = self.chosen.filter(|_| now >= node.since + rejoin) {
            node.leads = chosen == place;
            if node.is_replaced && !stays_broken {
                node.is_replaced = false;
                node.log.clear();
            }
            if !node.is_replaced || twin.is_some() {
                self.nodes[place].timeline = self.nodes[chosen].timeline;
            }
            if let Some(ahead) = twin.filter(|_| self.nodes[place].is_replaced) {
                let position = self.position(chosen) + ahead;
                self.nodes[place].on_twin.get_or_insert(position);
            }
        }
    }

    fn replicate(&mut self, now: Ms) {
        let Some(leader) = self.chosen.filter(|_| now >= START + self.behaviour.backlog) else { return };
        for place in (0..self.nodes.len()).filter(|place| self.state.nodes[*place].receives()) {
            while let Some(&(row, at)) = self.nodes[leader].log.get(self.nodes[place].log.len())
                && at + self.behaviour.lag <= now
            {
                self.nodes[place].log.push((row, at));
                if let Some(alone) = self.alone.get_mut(&row) {
                    alone.to = alone.to.min(now);
                }
            }
        }
    }

    fn state_at(&self, now: Ms) -> State {
        let goes_on = |lasts: Ms| self.fault.is_some_and(|fault| now < fault + lasts);
        let stall = self.behaviour.stall.filter(|stall| goes_on(stall.lasts));
        let is_patroni = self.system == System::Patroni;
        let working = self.chosen.filter(|it| self.nodes[*it].leads && !self.nodes[*it].is_away());
        let is_available = working.is_some() && now >= self.paused_until;
        let nodes = std::array::from_fn(|place| {
            let node = &self.nodes[place];
            let is_chosen = self.chosen == Some(place);
            let is_back = !node.is_away() && now >= node.since + self.behaviour.rejoin;
            let streams =
                working.is_some() && is_back && !is_chosen && (!node.is_replaced || node.on_twin.is_some());
            // A broken PostgreSQL runs and receives nothing. The server of another system ends.
            let has_ended = !is_patroni && is_back && node.is_replaced && self.chosen.is_some();
            let runs = !node.is_stopped && !has_ended;
            let is_missed = node.is_isolated && !is_chosen && now >= node.since + self.behaviour.detection;
            let takes_writes = match self.system {
                System::Quorum => is_available && (is_chosen || streams),
                System::Patroni | System::Commands => node.leads,
            };
            let is_member = runs && !(is_patroni && is_missed);
            let follows = if is_patroni { streams } else { !node.leads };
            let serves = is_member && (follows || is_chosen && node.leads);
            NodeState {
                runs,
                leads: node.leads,
                takes_writes,
                is_member,
                streams,
                is_stalled: streams
                    && (node.is_replaced
                        || stall.is_some_and(|stall| stall.node.is_none_or(|node| node == place))),
                serves,
                timeline: node.timeline,
            }
        });
        // Without a leader key, the leader is the node that last began to lead.
        let claimed = || self.chosen.into_iter().chain(0..nodes.len()).find(|it| self.nodes[*it].leads);
        let can_read = !goes_on(self.behaviour.reads_fail)
            && nodes.iter().any(|node: &NodeState| node.runs && !node.leads);
        State { leader: if is_patroni { self.chosen } else { claimed() }, is_available, can_read, nodes }
    }
}
