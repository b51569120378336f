//! The start of a run: its observers, a healthy cluster, and its clients.

use std::{cell::RefCell, time::Duration};

use super::{
    attempt::{Attempt, EarlyEnd, GLANCE, event},
    clients,
    grounds::QUIET,
    live::RunNotice,
    roles::roles_now,
};
use crate::system::judged;
use netsplit_base::clock::BootInstant;
use netsplit_history::{Group, Hopeless, View, by_group, in_any_group, in_order, lacks_now};
use netsplit_protocol::{
    agent::{Request, Watching},
    events::{Event, EventKind, Source, Trouble},
};
use netsplit_spec::{clients::APP, cluster::Inventory};

/// The time limit for the observers to see everything once.
const READY: Duration = Duration::from_secs(30);

fn in_each_group(events: &[Event], holds: impl Fn(&[Event]) -> bool) -> bool {
    by_group(events).iter().all(|group| holds(&group.events))
}

fn has_write(events: &[Event]) -> bool {
    events.iter().any(|event| event.write_by(APP).is_some())
}

/// Returns the last problem of a client. A client that must not write has said why.
fn last_trouble_of_a_client(events: &[Event]) -> Option<String> {
    let mut newest_first = events.iter().rev().filter(|event| event.source == Source::Client);
    let Trouble(why) = newest_first.find_map(Event::after::<Trouble>)?;
    Some(why.clone())
}

/// A check of the cluster's health that remembers its earlier looks.
struct HealthCheck<'c> {
    cluster: &'c Inventory,
    /// One for each group.
    hopeless: RefCell<Vec<Hopeless>>,
}

impl HealthCheck<'_> {
    /// Returns what the cluster lacks, in words. The text is empty if the cluster is healthy.
    fn lacks(&self, events: &[Event]) -> String {
        let nodes = self.cluster.names();
        in_any_group(events, |of_group| lacks_now(&in_order(of_group), &nodes)).join("; ")
    }

    /// Returns a fix if a group has been wrong for some time, in a way that waiting does not mend.
    fn fix_if_hopeless(&self, events: &[Event]) -> Option<&'static str> {
        let groups = by_group(events);
        let mut hopeless = self.hopeless.borrow_mut();
        hopeless.resize_with(groups.len(), Hopeless::default);
        for (group, hopeless) in groups.iter().zip(hopeless.iter_mut()) {
            let view = View::after(in_order(&group.events));
            if let Some(fix) = hopeless.after(&view, self.cluster.failover(), BootInstant::now()) {
                return Some(fix);
            }
        }
        None
    }

    fn is_healthy_or_hopeless(&self, events: &[Event]) -> bool {
        self.lacks(events).is_empty() || self.fix_if_hopeless(events).is_some()
    }
}

impl Attempt<'_> {
    /// Starts the observers, and waits until they show a healthy cluster.
    pub(super) fn wait_for_health(&mut self, until: BootInstant) -> Result<(), EarlyEnd> {
        self.start_observers()?;
        self.wait_for_first_events()?;
        let system = judged(self.inventory.kind());
        if let Some(why) = system.refusal(self.inventory, &View::after(in_order(self.live.events()))) {
            return Err(EarlyEnd::Failed(why));
        }
        self.wait_until_healthy(until)
    }

    /// Starts the observers, and waits until they have seen everything once.
    fn start_observers(&mut self) -> Result<(), EarlyEnd> {
        self.progress.notice(RunNotice::Phase("starting the observers"));
        self.agent.call::<()>(Request::Watch(Watching::Run), self.stop)?;
        self.is_watched = true;
        // Wait in short intervals, so that an interrupt is noticed.
        let deadline = BootInstant::now() + READY;
        while let Err(refused) = self.agent.call::<()>(Request::Seen { within: GLANCE }, self.stop) {
            if BootInstant::now() >= deadline {
                self.live.look(self.progress);
                return Err(match last_trouble_of_a_client(self.live.events()) {
                    Some(why) => EarlyEnd::Failed(why),
                    None => refused.into(),
                });
            }
            self.check_interrupt()?;
        }
        Ok(())
    }

    /// Waits until the record has what the observers have seen. The agent's answer can overtake its events.
    fn wait_for_first_events(&mut self) -> Result<(), EarlyEnd> {
        let cluster = self.inventory;
        // Health and the other clients depend on the events of `app`.
        if cluster.why_no_client().is_none() {
            self.wait(READY, |events| in_each_group(events, has_write))?;
        }
        let system = judged(cluster.kind());
        self.wait_for_arrival(|events| {
            in_each_group(events, |of_group| system.is_seen(cluster, &View::after(in_order(of_group))))
        });
        Ok(())
    }

    /// Returns an error if the cluster is not healthy by this moment, or earlier if waiting cannot help.
    fn wait_until_healthy(&mut self, until: BootInstant) -> Result<(), EarlyEnd> {
        self.progress.notice(RunNotice::Waiting("waiting for a healthy cluster"));
        let check = HealthCheck { cluster: self.inventory, hopeless: RefCell::default() };
        // A short wait comes first. Only a longer one tells the user what the cluster lacks.
        let short_wait = QUIET.min(until.since(BootInstant::now()));
        if !self.wait(short_wait, |events| check.is_healthy_or_hopeless(events))? {
            let what = format!("waiting for a healthy cluster: {}", check.lacks(self.live.events()));
            self.progress.notice(RunNotice::Waiting(&what));
            self.wait(until.since(BootInstant::now()), |events| check.is_healthy_or_hopeless(events))?;
        }
        let lacks = check.lacks(self.live.events());
        if lacks.is_empty() {
            return Ok(());
        }
        let why = match check.fix_if_hopeless(self.live.events()) {
            Some(fix) => format!(
                "the cluster does not become healthy, so the run did not start: {lacks}. To mend that, {fix}"
            ),
            None => self.not_healthy_in_time(&lacks),
        };
        Err(EarlyEnd::Failed(why))
    }

    fn not_healthy_in_time(&self, lacks: &str) -> String {
        let fix = match self.inventory.lab {
            Some(_) => "Repair it first; with `--only` or a folder, `netsplit run` repairs a lab itself",
            None => "Repair it first; netsplit repairs only labs itself",
        };
        format!(
            "the cluster was not healthy within {} s, so the run did not start: {lacks}. {fix}",
            self.waits.for_health(self.inventory).as_secs()
        )
    }

    /// Starts the clients that join `app`, and waits until each of them works. Fails if one of `[[clients]]` does not work. Any other
    /// is only reported.
    pub(super) fn start_clients(&mut self) -> Result<(), EarlyEnd> {
        let roles = roles_now(self.live.events(), &mut None);
        let all = self.inventory.clients_of_run(&roles).map_err(EarlyEnd::Failed)?;
        // Without `app`, no client can join it.
        let Some(order) = clients::order(&all, self.live.events()) else { return Ok(()) };
        for client in all {
            self.sink.send(event(client.plan));
        }
        let witnesses =
            |group: &Group<'_>| Vec::from_iter(View::after(in_order(&group.events)).roles.without_data());
        let witnesses: Vec<_> = by_group(self.live.events()).iter().map(witnesses).collect();
        if witnesses.iter().any(|nodes| !nodes.is_empty()) {
            // An agent of another program may not know the request. Its clients then try each node.
            let _ = self.agent.call::<()>(Request::WithoutData(witnesses), self.stop);
        }
        self.agent.call::<()>(Request::StartClients(order), self.stop)?;
        self.wait_for_arrival(|events| events.iter().any(|event| event.kind() == EventKind::Client));
        let idle = |events: &[Event]| {
            clients::not_working(events, &clients::must_be_writable(&View::after(in_order(events))))
        };
        let all_work = |events: &[Event]| idle(events).is_empty() && clients::show_who_is_writable(events);
        self.wait(clients::FIRST_OPERATION, |events| in_each_group(events, all_work))?;
        let mut missing: Vec<_> =
            by_group(self.live.events()).iter().flat_map(|group| idle(&group.events)).collect();
        missing.sort_unstable();
        missing.dedup();
        let only_records = self.cuts.cluster.connect.recording().is_some();
        if !only_records && let Some(why) = clients::refusal(&missing, self.inventory, self.live.events()) {
            return Err(EarlyEnd::Failed(why));
        }
        for name in missing {
            let what = format!("what the client `{name}` meets: it does not work on the healthy cluster");
            self.progress.notice(RunNotice::Unknown(&what));
            self.sink.send(event(Trouble(format!("the client `{name}` did not work before the first step"))));
        }
        Ok(())
    }
}
