//! What really happened in a simulation.

use std::fmt;

use crate::{
    Hindrance,
    case::NODES,
    disturbance::Schedule,
    time::{Ms, START, Span, seconds},
};

/// The cluster at one moment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct State {
    pub(crate) leader: Option<usize>,
    /// Whether an application that has no trouble of its own can write.
    pub(crate) is_available: bool,
    /// Whether a standby answers reads.
    pub(crate) can_read: bool,
    pub(crate) nodes: [NodeState; 3],
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each is a fact that netsplit can state")]
pub(crate) struct NodeState {
    pub(crate) runs: bool,
    /// Whether it takes itself for the leader.
    pub(crate) leads: bool,
    /// Whether it acknowledges the writes of a client beside it.
    pub(crate) takes_writes: bool,
    pub(crate) is_member: bool,
    pub(crate) streams: bool,
    /// Whether its stream delivers nothing, although both ends list it.
    pub(crate) is_stalled: bool,
    /// Whether it has its place in the cluster: as the leader, or as a follower.
    pub(crate) serves: bool,
    pub(crate) timeline: u32,
}

impl NodeState {
    pub(crate) fn receives(self) -> bool {
        self.streams && !self.is_stalled
    }

    pub(crate) fn is_writable(self) -> bool {
        self.leads && self.takes_writes
    }
}

impl State {
    pub(crate) fn is_split(&self) -> bool {
        self.nodes.iter().filter(|node| node.is_writable()).count() > 1
    }

    pub(crate) fn is_healthy(&self) -> bool {
        self.is_available && self.standbys_work() && self.nodes.iter().all(|node| node.serves)
    }

    pub(crate) fn standbys_work(&self) -> bool {
        self.can_read && !self.nodes.iter().any(|node| node.is_stalled)
    }
}

/// The history of a simulation.
#[derive(Clone, Debug, Default)]
pub struct Truth {
    /// Each state of the cluster, with its beginning.
    pub(crate) states: Vec<(Ms, State)>,
    pub(crate) schedule: Schedule,
    /// When the first cut or action began.
    pub(crate) first_fault: Option<Ms>,
    /// Whether the cluster was healthy then, and each node had the clients' table.
    pub(crate) was_ready: bool,
    /// The first hit, or a stop under a cut that had none yet.
    pub(crate) first_effect: Option<Ms>,
    pub(crate) cut_ended: Option<Ms>,
    /// When it was meant to end: the runner asked for its revert, or its `for` was over.
    pub(crate) cut_due: Option<Ms>,
    /// When a step or the clean-up asked for the start of a server.
    pub(crate) stop_due: Option<Ms>,
    pub(crate) stop_ended: Option<Ms>,
    /// When the clean-up began to end a fault.
    pub(crate) clean_up: Option<Ms>,
    /// When the last cut or stop ended. After a kill, when the steps ended.
    pub(crate) restored: Option<Ms>,
    /// When the runner asked for the end of the clients.
    pub(crate) end_asked: Option<Ms>,
    /// When the clients ended.
    pub(crate) clients_ended: Ms,
    /// When the observers ended.
    pub(crate) ended: Ms,
    /// For each client: how many of its acknowledged rows the leader lacks when the cluster has come to rest.
    pub(crate) lost: Vec<(String, u64)>,
    /// For each acknowledged row of the applications: the time in which no standby had it.
    pub(crate) alone: Vec<Span>,
}

impl Truth {
    /// Returns the moment from which a run's times count.
    pub(crate) fn zero(&self) -> Ms {
        self.first_effect.or(self.first_fault).unwrap_or(START)
    }

    pub(crate) fn at(&self, moment: Ms) -> &State {
        &self.states[self.states.partition_point(|(since, _)| *since <= moment).saturating_sub(1)].1
    }

    /// Returns the times in which a condition was true, up to the end of the observers.
    pub(crate) fn spans(&self, holds: impl Fn(&State) -> bool) -> Vec<Span> {
        let mut spans: Vec<Span> = Vec::new();
        let ends = self.states.iter().skip(1).map(|(since, _)| *since).chain([self.ended]);
        for ((from, _), to) in self.states.iter().zip(ends).filter(|((_, state), _)| holds(state)) {
            match spans.last_mut() {
                Some(last) if last.to == *from => last.to = to,
                _ => spans.push(Span { from: *from, to }),
            }
        }
        spans
    }

    /// Returns the first moment from `from` on at which a condition was true.
    pub(crate) fn first(&self, from: Ms, holds: impl Fn(&State) -> bool) -> Option<Ms> {
        self.spans(holds).iter().find(|span| span.to > from).map(|span| span.from.max(from))
    }

    /// Returns the times in which a client could not write, while the clients ran.
    pub(crate) fn refusals(&self, can_write: impl Fn(&State) -> bool) -> Vec<Span> {
        let spans = self.spans(|state| !can_write(state)).into_iter();
        let spans = spans.map(|span| Span { to: span.to.min(self.clients_ended), ..span });
        spans.filter(|span| span.length() > 0).collect()
    }

    pub(crate) fn outages(&self) -> Vec<Span> {
        self.refusals(|state| state.is_available)
    }

    pub(crate) fn longest_outage(&self) -> Ms {
        self.outages().into_iter().map(Span::length).max().unwrap_or_default()
    }

    /// Returns the longest time for which a row of the applications had reached no standby, from the first fault on.
    pub fn unreplicated(&self) -> Ms {
        let spans = self.alone.iter().filter(|span| Some(span.to) > self.first_fault);
        spans.map(|span| span.to.min(self.ended).saturating_sub(span.from)).max().unwrap_or_default()
    }

    /// Returns the longest time in which no standby answered reads.
    pub fn read_outage(&self) -> Ms {
        self.refusals(|state| state.can_read).into_iter().map(Span::length).max().unwrap_or_default()
    }

    /// Returns the total time with two writable nodes, in milliseconds.
    pub fn split_brain(&self) -> Ms {
        self.spans(State::is_split).into_iter().map(Span::length).sum()
    }

    /// Returns the lost rows of these clients.
    pub fn lost_by(&self, wanted: impl Fn(&str) -> bool) -> u64 {
        self.lost.iter().filter(|(client, _)| wanted(client)).map(|(_, rows)| rows).sum()
    }

    /// Returns when another node than the first one began to lead.
    pub fn new_leader(&self) -> Option<Ms> {
        self.first(START, |state| state.leader.is_some_and(|leader| leader != 0))
    }

    pub(crate) fn leader_lost(&self) -> Option<Ms> {
        self.first(START, |state| state.leader != Some(0))
    }

    /// Returns how much too early a fault ended, in milliseconds.
    pub fn cut_short_by(&self) -> Ms {
        self.ends().map(|(due, ended)| due.saturating_sub(ended)).max().unwrap_or_default()
    }

    /// Returns for each fault when its end was asked for, and when it ended.
    pub(crate) fn ends(&self) -> impl Iterator<Item = (Ms, Ms)> {
        self.cut_due.zip(self.cut_ended).into_iter().chain(self.stop_due.zip(self.stop_ended))
    }

    /// Returns the disturbances that began before the run ended.
    pub fn hindrances(&self) -> impl Iterator<Item = Hindrance> {
        let begun = self.schedule.0.iter().filter(|(_, span)| span.length() > 0 && span.from <= self.ended);
        begun.map(|(hindrance, _)| *hindrance)
    }

    /// Returns the node whose host was reset.
    pub(crate) fn fenced(&self) -> Option<usize> {
        self.hindrances().find_map(|it| if let Hindrance::Fenced(node) = it { Some(node) } else { None })
    }

    pub fn is_disturbed(&self) -> bool {
        self.hindrances().next().is_some()
    }

    /// Returns a moment as the seconds from the zero.
    pub(crate) fn clock(&self, at: Ms) -> String {
        format!("{:+.2} s", seconds(at) - seconds(self.zero()))
    }
}

/// Prints a line for each change.
impl fmt::Display for Truth {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let early = if self.cut_short_by() > 0 { "the cut ends early" } else { "the cut ends" };
        let marks = [
            (self.first_fault, "the first fault begins"),
            (self.cut_ended, early),
            (self.stop_ended, "the server starts"),
            (self.clean_up, "the clean-up begins"),
            (self.restored, "the last fault ends"),
            (Some(self.clients_ended), "the clients end"),
            (Some(self.ended), "the observers end"),
        ];
        let mut lines: Vec<_> =
            marks.iter().filter_map(|(at, what)| Some(((*at)?, (*what).to_owned()))).collect();
        lines.extend(self.states.iter().map(|(at, state)| (*at, state.to_string())));
        lines.extend(
            self.schedule
                .0
                .iter()
                .map(|(it, span)| (span.from, format!("{it:?} until {}", self.clock(span.to)))),
        );
        lines.sort_by_key(|(at, _)| *at);
        for (at, what) in lines {
            writeln!(f, "{:>10}  {what}", self.clock(at))?;
        }
        writeln!(f, "lost rows: {:?}", self.lost)
    }
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let writes = if self.is_available { "clients can write" } else { "OUTAGE" };
        write!(f, "leader {}, {writes}", self.leader.map_or("none", |it| NODES[it]))?;
        if !self.can_read {
            f.write_str(", NO READS")?;
        }
        for (name, node) in NODES.iter().zip(self.nodes) {
            let facts = [
                (!node.runs, " down"),
                (node.leads, " leads"),
                (node.takes_writes, " takes-writes"),
                (node.streams, " streams"),
                (node.is_stalled, " STALLED"),
                (!node.is_member, " no-member"),
                (!node.serves, " not-serving"),
            ];
            write!(
                f,
                "; {name}{}",
                facts.iter().filter(|(is, _)| *is).map(|(_, word)| *word).collect::<String>()
            )?;
        }
        Ok(())
    }
}
