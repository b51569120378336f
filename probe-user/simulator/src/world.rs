//! The world of one simulation: the cluster, netsplit's observers and clients around it, and the cut.

use std::collections::BTreeSet;

use netsplit_model::{
    clients::ClientPlan,
    cut::CutStatus,
    events::{Reverted, Rows, RowsFound, RowsKept, Source, TableRemoved},
};

use crate::{
    Case, Hindrance, OBSERVER, System, Truth,
    clients::{Clients, DATABASE, TABLE},
    cluster::Cluster,
    observers::Observers,
    outbox::{Outbox, event},
    time::{Ms, START, TICK, instant},
};

/// How long a cluster without faults needs at most to come to rest.
const REST: Ms = 15_000;

pub(crate) struct World {
    pub(crate) case: Case,
    pub(crate) cluster: Cluster,
    pub(crate) clients: Clients,
    pub(crate) out: Outbox,
    pub(crate) truth: Truth,
    /// The cut in force, with its node. A scenario has at most one.
    pub(crate) cut: Option<(usize, CutStatus)>,
    observers: Option<Observers>,
    clients_work: bool,
}

impl World {
    pub(crate) fn new(case: Case) -> Self {
        let cluster = Cluster::new(case.system, case.behaviour.clone());
        let truth = Truth { states: vec![(START, cluster.state)], ..Truth::default() };
        let (clients, out) = (Clients::default(), Outbox::new());
        Self { case, cluster, clients, out, truth, cut: None, observers: None, clients_work: false }
    }

    pub(crate) fn now(&self) -> Ms {
        self.out.now
    }

    pub(crate) fn pass(&mut self, span: Ms) {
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
            if instant(now) >= status.deadline {
                self.end_cut(Reverted::LEASE);
            } else if self.out.schedule.any(now, ends) {
                self.end_cut(Reverted::AGENT_GONE);
            }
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

    pub(crate) fn watch(&mut self, app: ClientPlan) {
        self.observers = Some(Observers::start(self.case.system, &mut self.out));
        self.pass(2 * TICK);
        self.cluster.make_table(self.now());
        self.clients.start(app, self.case.system, &mut self.out);
        self.clients_work = true;
    }

    /// Notes that a cut or an action begins. The first one fixes the times of the disturbances.
    pub(crate) fn begin_fault(&mut self) {
        let now = self.now();
        if self.truth.first_fault.is_none() {
            let has_table = |node| self.case.system != System::Patroni || self.cluster.position(node) > 0;
            self.truth.was_ready = self.cluster.state.is_healthy() && (0..OBSERVER).all(has_table);
            self.truth.first_fault = Some(now);
            self.out.schedule.begin(&self.case.disturbances, false, now);
        }
    }

    pub(crate) fn stop(&mut self, node: usize, is_stopped: bool) {
        self.cluster.stop(node, is_stopped, self.out.now);
        self.truth.restored = Some(self.now());
    }

    /// Ends the cut for one of the reasons of [`Reverted`]. Returns its last status.
    pub(crate) fn end_cut(&mut self, why: &str) -> Option<CutStatus> {
        let ((node, status), now) = (self.cut.take()?, self.now());
        self.cluster.isolate(node, false, now);
        (self.truth.cut_ended, self.truth.restored) = (Some(now), Some(now));
        let reverted =
            event(now, Some(node), Source::Cut, Reverted { why: why.to_owned(), ..Reverted::of(&status) });
        if why == Reverted::AGENT_GONE {
            self.out.sink.send(reverted);
        } else if !self.out.is_lost(node) {
            self.out.send(node, reverted);
        }
        Some(status)
    }

    /// Lets time pass until each host answers, or is known to be lost.
    pub(crate) fn reach_all(&mut self) {
        self.pass_until(|world| {
            (0..=OBSERVER).all(|host| world.out.answers(host) || world.out.is_lost(host))
        });
    }

    pub(crate) fn end_clients(&mut self) {
        self.truth.end_asked.get_or_insert(self.out.now);
        self.reach_all();
        if !std::mem::take(&mut self.clients_work) {
            return;
        }
        self.truth.clients_ended = self.now();
        for client in self.clients.0.iter_mut().filter(|it| !it.has_ended) {
            client.take_last_answers(&self.cluster, &mut self.out);
        }
        if self.case.behaviour.write_in_flight {
            self.clients.0[0].send_last_write(&mut self.cluster, &mut self.out);
            self.pass(600);
        }
        for client in self.clients.0.iter_mut().filter(|it| !it.has_ended) {
            client.give_up(&self.cluster, &mut self.out);
        }
    }

    pub(crate) fn end_watch(&mut self, last_check: Ms) {
        self.end_clients();
        if self.case.system == System::Patroni {
            self.read_back(self.now() + last_check);
        }
        self.reach_all();
        self.pass(1);
        (self.observers, self.truth.ended) = (None, self.now());
    }

    /// Lets `app` look for the rows on the leader, as it does under PostgreSQL. It waits for the end of a split brain.
    fn read_back(&mut self, deadline: Ms) {
        let is_settled = |world: &Self| world.cluster.state.is_available && !world.cluster.state.is_split();
        self.pass_until(|world| is_settled(world) || world.now() >= deadline);
        let (state, app) = (self.cluster.state, &self.clients.0[0]);
        let can_read = state.is_available && !app.has_ended && !self.out.is_lost(OBSERVER);
        let Some(leader) = state.leader.filter(|_| can_read) else { return };
        let own: Vec<_> =
            self.cluster.rows(leader).filter(|(client, _)| *client == 0).map(|(_, id)| id).collect();
        let named = |(client, id): (usize, u64)| (self.clients.0[client].plan.name.as_str(), [id, id]);
        let rows: Rows = self.cluster.rows(leader).map(named).collect();
        self.out.tell(OBSERVER, Some(leader), Source::Client, RowsFound::of(&app.acknowledged, &own));
        self.out.tell(
            OBSERVER,
            Some(leader),
            Source::Client,
            RowsKept { database: DATABASE.to_owned(), rows },
        );
        let removed = TableRemoved { database: DATABASE.to_owned(), table: TABLE.to_owned() };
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
        Truth { lost: lost.collect(), schedule: self.out.schedule.clone(), ..self.truth.clone() }
    }
}
