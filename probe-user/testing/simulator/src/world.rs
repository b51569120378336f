//! The world of one simulation: the cluster, netsplit's observers and clients around it, and the cut.

use std::collections::BTreeSet;

use netsplit_protocol::{
    cut::CutStatus,
    events::{EndedBy, EventSink, FaultEnded, LastingFault, Reverted, Rows, RowsKept, Source, TableRemoved},
};
use netsplit_spec::{
    clients::{ClientPlan, Counts},
    cluster::Server,
};

use crate::{
    Case, Fault, Hindrance, OBSERVER, System, Truth,
    case::{SHARD, place},
    clients::{Clients, DATABASE},
    cluster::Cluster,
    observers::Observers,
    outbox::{Outbox, event},
    time::{Ms, START, Span, TICK, instant},
};

/// How long a cluster without faults needs at most to come to rest.
const REST: Ms = 15_000;

pub(crate) struct World {
    pub(crate) case: Case,
    pub(crate) cluster: Cluster,
    pub(crate) clients: Clients,
    pub(crate) out: Outbox,
    pub(crate) truth: Truth,
    /// The cut in force, with the node that it isolates. A scenario has at most one.
    pub(crate) cut: Option<(usize, Vec<CutStatus>)>,
    /// The node whose server is stopped, and since when.
    pub(crate) stopped: Option<(usize, Ms)>,
    /// The second group. It has the same time, faults and disturbances.
    pub(crate) shard: Option<Box<Self>>,
    observers: Option<Observers>,
    clients_work: bool,
}

impl World {
    pub(crate) fn new(case: Case) -> Self {
        let cluster = Cluster::new(case.system, case.behaviour.clone());
        let truth = Truth { states: vec![(START, cluster.state)], ..Truth::default() };
        let (clients, out) = (Clients::default(), Outbox::new());
        let shard = case.shard.clone().map(|behaviour| {
            let mut shard = Self::new(Case { behaviour, shard: None, ..case.clone() });
            shard.out.run = out.run.of_group(1);
            Box::new(shard)
        });
        Self {
            case,
            cluster,
            clients,
            out,
            truth,
            cut: None,
            stopped: None,
            shard,
            observers: None,
            clients_work: false,
        }
    }

    /// Does the same to each group. It must let no time pass.
    pub(crate) fn each(&mut self, mut change: impl FnMut(&mut Self)) {
        change(self);
        self.shard.as_deref_mut().into_iter().for_each(change);
    }

    pub(crate) fn report_to(&mut self, events: EventSink) {
        self.out.sink = events.clone();
        if let Some(shard) = &mut self.shard {
            shard.out.sink = EventSink::to(move |event| {
                if event.is_of_one_group() {
                    events.send(event.in_group(SHARD.parse().expect("a word")));
                }
            });
        }
    }

    pub(crate) fn now(&self) -> Ms {
        self.out.now
    }

    pub(crate) fn pass(&mut self, span: Ms) {
        if let Some(shard) = &mut self.shard {
            shard.pass(span);
        }
        let end = self.now() + span;
        while (self.now() + 1).next_multiple_of(TICK) <= end {
            self.out.now = (self.now() + 1).next_multiple_of(TICK);
            self.step();
        }
        self.out.now = end;
        self.out.deliver();
    }

    /// Lets time pass until a condition is true, and one step more. So all that a host has to report comes first.
    pub(crate) fn pass_until(&mut self, holds: impl Fn(&Self) -> bool) {
        while !holds(self) {
            while !holds(self) {
                self.pass(TICK);
            }
            self.pass(TICK);
        }
    }

    fn step(&mut self) {
        let now = self.now();
        if let Some((node, status)) = &self.cut {
            let ends =
                |it: Hindrance| it.loses(*node) && matches!(it, Hindrance::Lost { ends_cut: true, .. });
            if instant(now) >= status[0].deadline {
                self.end_cut(Reverted::LEASE);
            } else if self.out.schedule.any(now, ends) {
                self.end_cut(Reverted::AGENT_GONE);
            } else if self.out.has(Hindrance::Fenced(*node)) {
                self.end_cut(Reverted::RESET);
            }
        }
        for node in 0..OBSERVER {
            let is_off = self.out.has(Hindrance::Fenced(node));
            if is_off != self.out.schedule.has(now - TICK, Hindrance::Fenced(node)) {
                self.cluster.stop(node, is_off, now);
            }
        }
        if self.out.has(Hindrance::Undone) && (0..OBSERVER).all(|host| self.out.answers(host)) {
            self.end_cut(Reverted::REMOVED);
            self.end_stop(EndedBy::Other);
        }
        if let ([Fault::Kill { node, down }], Some(killed)) =
            (&self.case.script.faults[..], self.truth.first_fault)
        {
            let is_down = now < killed + down * 1000;
            if is_down == self.cluster.state.nodes[*node].runs {
                self.cluster.stop(*node, is_down, now);
            }
        }
        if let (Some((_, since)), Some(after)) = (self.stopped, self.case.script.late_hit())
            && (after * 1000..after * 1000 + TICK).contains(&(now - since))
        {
            self.hit();
        }
        self.cluster.step(now);
        if let Some(observers) = &mut self.observers {
            if self.truth.at(now) != &self.cluster.state {
                self.truth.states.push((now, self.cluster.state));
            }
            observers.step(&self.cluster, &self.clients, &mut self.out);
        }
        for client in self.clients.0.iter_mut().filter(|_| self.clients_work) {
            client.step(&mut self.cluster, &mut self.out);
        }
    }

    pub(crate) fn watch(&mut self, app: &ClientPlan) {
        self.each(|own| own.observers = Some(Observers::start(own.case.system, &mut own.out)));
        self.pass(2 * TICK);
        self.each(|own| {
            own.cluster.make_table(own.now());
            own.clients.start(app.clone(), own.case.system, &mut own.out);
            own.clients_work = true;
        });
    }

    /// Notes that a cut or an action begins. The first one fixes the times of the disturbances.
    pub(crate) fn begin_fault(&mut self) {
        let now = self.now();
        if self.truth.first_fault.is_none() {
            let has_table = |node| self.case.system != System::Patroni || self.cluster.position(node) > 0;
            self.truth.was_ready = self.cluster.state.is_healthy() && (0..OBSERVER).all(has_table);
            (self.truth.first_fault, self.cluster.fault) = (Some(now), Some(now));
            self.out.schedule.begin(&self.case.disturbances, false, now);
        }
    }

    pub(crate) fn begin_stop(&mut self, node: usize) {
        self.cluster.stop(node, true, self.out.now);
        self.stopped = Some((node, self.now()));
        if self.cut.is_some() {
            self.truth.first_effect.get_or_insert(self.out.now);
        }
    }

    /// Starts the server that is stopped, if one is.
    pub(crate) fn end_stop(&mut self, by: EndedBy) {
        let (Some((node, since)), now) = (self.stopped.take(), self.now()) else { return };
        self.cluster.stop(node, false, now);
        (self.truth.stop_ended, self.truth.restored) = (Some(now), Some(now));
        let ended = FaultEnded::new(LastingFault::Stop(Server::Patroni), instant(since), by);
        self.out.tell(node, Some(node), Source::Agent, ended);
    }

    pub(crate) fn begin_cut(&mut self, node: usize, parts: Vec<CutStatus>) {
        self.begin_fault();
        if self.case.script.late_hit().is_none() {
            self.cluster.isolate(node, true, self.out.now);
        }
        self.cut = Some((node, parts));
        if self.out.place == Some(node) {
            self.out.schedule.0.push((Hindrance::Behind, Span { from: self.out.now, to: Ms::MAX }));
        }
    }

    /// Lets the cut hit a packet.
    pub(crate) fn hit(&mut self) {
        let Some((_, parts)) = &mut self.cut else { return };
        let (node, status) = (place(&parts[0].node), &mut parts[0]);
        let now = Some(instant(self.out.now));
        for rule in &mut status.rules {
            (rule.packets, rule.bytes, rule.first, rule.last) = (1, 74, now, now);
        }
        self.truth.first_effect.get_or_insert(self.out.now);
        for hits in Reverted::of(status).rules {
            self.out.tell(node, Some(node), Source::Kernel, hits);
        }
    }

    /// Ends the cut for one of the reasons of [`Reverted`].
    pub(crate) fn end_cut(&mut self, why: &str) {
        let (Some((node, parts)), now) = (self.cut.take(), self.now()) else { return };
        if self.case.script.late_hit().is_none() {
            self.cluster.isolate(node, false, now);
        }
        (self.truth.cut_ended, self.truth.restored) = (Some(now), Some(now));
        if why == Reverted::RESET && self.case.has_watchdog() {
            self.truth.cut_due = Some(now);
        }
        if let Some((Hindrance::Behind, span)) = self.out.schedule.0.last_mut() {
            span.to = now;
        }
        for part in parts {
            let end = Reverted { why: why.to_owned(), ..Reverted::of(&part) };
            let reverted = event(now, Some(place(&part.node)), Source::Cut, end);
            if why == Reverted::AGENT_GONE {
                self.out.sink.send(reverted);
            } else if why == Reverted::RESET || !self.out.is_lost(node) {
                self.out.send(node, reverted);
            }
        }
    }

    /// Lets time pass until each host answers, or is known to be lost.
    pub(crate) fn reach_all(&mut self) {
        self.pass_until(|world| {
            (0..=OBSERVER).all(|host| world.out.answers(host) || world.out.is_lost(host))
        });
    }

    pub(crate) fn end_clients(&mut self) {
        self.each(|own| own.truth.end_asked = own.truth.end_asked.or(Some(own.now())));
        self.reach_all();
        if !self.clients_work {
            return;
        }
        self.each(|own| {
            (own.clients_work, own.truth.clients_ended) = (false, own.now());
            for client in own.clients.0.iter_mut().filter(|it| !it.has_ended) {
                client.take_last_answers(&own.cluster, &mut own.out);
            }
        });
        if self.case.behaviour.write_in_flight {
            self.clients.0[0].send_last_write(&mut self.cluster, &mut self.out);
            self.pass(600);
        }
        self.each(|own| {
            for client in own.clients.0.iter_mut().filter(|it| !it.has_ended) {
                client.give_up(&own.cluster, &mut own.out);
            }
        });
    }

    pub(crate) fn end_watch(&mut self, last_check: Ms) {
        self.end_clients();
        if self.case.system == System::Patroni {
            self.read_back(self.now() + last_check);
        }
        self.reach_all();
        self.pass(1);
        self.each(|own| (own.observers, own.truth.ended) = (None, own.now()));
    }

    /// Lets `app` look for the rows on the leader, as it does under PostgreSQL. It waits for the end of a split brain.
    fn read_back(&mut self, deadline: Ms) {
        let is_settled = |world: &Self| world.cluster.state.is_available && !world.cluster.state.is_split();
        self.pass_until(|world| is_settled(world) || world.now() >= deadline);
        let (state, app) = (self.cluster.state, &self.clients.0[0]);
        let can_read = state.is_available && !app.has_ended && !self.out.is_lost(OBSERVER);
        let Some(leader) = state.leader.filter(|_| can_read) else { return };
        let named = |(client, id): (usize, u64)| (self.clients.0[client].plan.name.as_str(), [id, id]);
        let rows: Rows = self.cluster.rows(leader).map(named).collect();
        self.out.tell(
            OBSERVER,
            Some(leader),
            Source::Client,
            RowsKept { database: DATABASE.to_owned(), rows },
        );
        let removed = TableRemoved { database: DATABASE.to_owned(), table: self.out.run.to_string() };
        self.out.tell(OBSERVER, None, Source::Client, removed);
    }

    /// Lets the cluster come to rest after the run, and returns the truth.
    pub(crate) fn truth(&mut self) -> Truth {
        self.pass(REST);
        let kept: BTreeSet<_> =
            self.cluster.state.leader.into_iter().flat_map(|it| self.cluster.rows(it)).collect();
        let lost = self.clients.0.iter().enumerate().map(|(place, client)| {
            let lost = client.acknowledged.iter().filter(|id| !kept.contains(&(place, **id)));
            (client.plan.name.clone(), lost.count() as u64)
        });
        let mut alone = Vec::new();
        for (place, client) in
            self.clients.0.iter().enumerate().filter(|(_, it)| it.plan.counts == Counts::Always)
        {
            alone.extend(client.acknowledged.iter().filter_map(|id| self.cluster.alone.get(&(place, *id))));
        }
        Truth { alone, lost: lost.collect(), schedule: self.out.schedule.clone(), ..self.truth.clone() }
    }
}
