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
use netsplit_model::{
    agent::{Request, Watching},
    clock::BootInstant,
    events::{Event, EventKind, Source, Trouble},
};
use netsplit_record::{Group, Hopeless, View, by_group, in_any_group, in_order, lacks_now};

/// The time limit for the observers to see everything once.
const READY: Duration = Duration::from_secs(30);

fn in_each_group(events: &[Event], holds: impl Fn(&[Event]) -> bool) -> bool {
    by_group(events).iter().all(|group| holds(&group.events))
}

impl Attempt<'_> {
    pub(super) fn wait_for_health(&mut self, until: BootInstant) -> Result<(), EarlyEnd> {
        self.progress.notice(RunNotice::Phase("starting the observers"));
        self.agent.call::<()>(Request::Watch(Watching::Run), self.stop)?;
        self.is_watched = true;
        // Wait in short intervals, so that an interrupt is noticed.
        let deadline = BootInstant::now() + READY;
        while let Err(refused) = self.agent.call::<()>(Request::Seen { within: GLANCE }, self.stop) {
            if BootInstant::now() >= deadline {
                self.live.look(self.progress);
                // A client that must not write has said why.
                let of_clients =
                    self.live.events().iter().rev().filter(|event| event.source == Source::Client);
                let why =
                    of_clients.filter_map(Event::after::<Trouble>).map(|Trouble(why)| why.clone()).next();
                return Err(why.map_or_else(|| refused.into(), EarlyEnd::Failed));
            }
            self.check_interrupt()?;
        }
        // The agent's answer can overtake its events. Health and the other clients depend on those of `app`.
        if self.inventory.why_no_client().is_none() {
            let has_written = |events: &[Event]| events.iter().any(|event| event.kind() == EventKind::Write);
            self.wait(READY, |events| in_each_group(events, has_written))?;
        }
        let (system, cluster) = (judged(self.inventory.kind()), self.inventory);
        self.wait_for_arrival(|events| {
            in_each_group(events, |own| system.is_seen(cluster, &View::after(in_order(own))))
        });
        if let Some(why) = system.refusal(cluster, &View::after(in_order(self.live.events()))) {
            return Err(EarlyEnd::Failed(why));
        }
        self.progress.notice(RunNotice::Waiting("waiting for a healthy cluster"));
        let (nodes, hopeless) = (cluster.names(), RefCell::new(Vec::<Hopeless>::new()));
        let lacks =
            |events: &[Event]| in_any_group(events, |own| lacks_now(&in_order(own), &nodes)).join("; ");
        let fix_of_file = |events: &[Event]| {
            let (groups, mut each) = (by_group(events), hopeless.borrow_mut());
            each.resize_with(groups.len(), Hopeless::default);
            let look = |(group, own): (&Group<'_>, &mut Hopeless)| {
                own.after(&View::after(in_order(&group.events)), cluster.failover(), BootInstant::now())
            };
            groups.iter().zip(each.iter_mut()).find_map(look)
        };
        let is_decided = |events: &[Event]| lacks(events).is_empty() || fix_of_file(events).is_some();
        if !self.wait(QUIET.min(until.since(BootInstant::now())), is_decided)? {
            let what = format!("waiting for a healthy cluster: {}", lacks(self.live.events()));
            self.progress.notice(RunNotice::Waiting(&what));
            self.wait(until.since(BootInstant::now()), is_decided)?;
        }
        let lacks = lacks(self.live.events());
        if lacks.is_empty() {
            return Ok(());
        }
        if let Some(fix) = fix_of_file(self.live.events()) {
            let why = format!(
                "the cluster does not become healthy, so the run did not start: {lacks}. To mend that, {fix}"
            );
            return Err(EarlyEnd::Failed(why));
        }
        let fix = match self.inventory.lab {
            Some(_) => "Repair it first; with `--only` or a folder, `netsplit run` repairs a lab itself",
            None => "Repair it first; netsplit repairs only labs itself",
        };
        Err(EarlyEnd::Failed(format!(
            "the cluster was not healthy within {} s, so the run did not start: {lacks}. {fix}",
            self.waits.for_health(self.inventory).as_secs()
        )))
    }

    /// Starts the clients that join `app`, and waits until each of them works.
    pub(super) fn start_clients(&mut self) -> Result<(), EarlyEnd> {
        let roles = roles_now(self.live.events(), &mut None);
        let all = self.inventory.clients_of_run(&roles).map_err(EarlyEnd::Failed)?;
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
        if self.cuts.cluster.connect.recording().is_none()
            && let Some(why) = clients::refusal(&missing, self.inventory, self.live.events())
        {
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
