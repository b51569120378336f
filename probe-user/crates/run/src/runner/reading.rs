//! Reads the ids back by the system's `read`: those of the leader, and those of the other nodes.
//!
//! Only the controller knows the roles of all nodes. So it chooses the nodes on which `read` runs, and not the client's agent.

use std::{borrow::Cow, collections::BTreeSet, time::Duration};

use super::attempt::{Attempt, GLANCE};
use netsplit_base::{
    clock::{BootInstant, sleep},
    errors::in_a_line,
};
use netsplit_history::{View, in_order, put_back};
use netsplit_protocol::{
    agent::{Request, TO_THE_END},
    events::{
        ClientReady, Environment, Event, LostAgent, NodeBehind, NodeRole, NodeRows, OfKind, Rows, RowsKept,
        RowsTwice, RowsUnread, Source, WriteOutcome,
    },
};
use netsplit_spec::{
    clients::{APP, ClientPlan},
    system::RunNumber,
};

/// The time limit for one `read`.
const READ: Duration = Duration::from_secs(20);

/// How long a run tries `read` again on the healthy cluster.
const TRIAL: Duration = Duration::from_secs(3);

/// How long the other nodes get to have the leader's ids, after the clients have ended.
const CATCH_UP: Duration = Duration::from_secs(10);

/// What a run has found out about `read` on the healthy cluster.
#[derive(Clone, Copy)]
pub(super) struct Reading {
    /// Whether it also worked on all nodes that did not lead.
    works_everywhere: bool,
}

/// The ids that the leader has.
struct Kept {
    leader: String,
    store: String,
    run: RunNumber,
    ids: Vec<u64>,
}

/// Another node with data, and its ids or why they are unknown.
type OfNode = (String, Result<Vec<u64>, String>);

impl Attempt<'_> {
    /// Tries whether the system's `read` finds what was written to the healthy cluster. One that does not would count every write as lost.
    pub(super) fn try_reading_back(&mut self) {
        let has_read = self.inventory.system.as_ref().is_some_and(|system| system.read.is_some());
        if has_read && self.inventory.why_no_roles().or(self.inventory.why_no_client()).is_none() {
            self.readings =
                (0..self.inventory.groups().len().max(1)).map(|group| self.try_reading(group)).collect();
        }
    }

    fn try_reading(&mut self, group: usize) -> Option<Reading> {
        let (written, began) = (self.acknowledged(group), BootInstant::now());
        loop {
            let is_late = BootInstant::now().since(began) >= TRIAL || (self.stop)();
            let why = match self.read_on_leader(group, READ) {
                Ok(kept) if let Some(id) = first_missing(&written, kept.run, &kept.ids) => {
                    format!("`read` does not print the id {id}, which was written to the healthy cluster")
                }
                Ok(kept) => {
                    let copies = self.read_on_others(group, &kept, TRIAL);
                    let all: Option<Vec<_>> = copies.iter().map(|(_, ids)| ids.as_ref().ok()).collect();
                    let has_all = |ids: &&Vec<u64>| first_missing(&written, kept.run, ids).is_none();
                    let works_everywhere = all.as_ref().is_some_and(|all| all.iter().all(has_all));
                    // A node that answers may only be behind.
                    if works_everywhere || all.is_none() || is_late {
                        return Some(Reading { works_everywhere });
                    }
                    String::new()
                }
                Err(why) => why,
            };
            if is_late {
                self.tell(group, None, RowsUnread { why });
                return None;
            }
            sleep(GLANCE);
            self.live.look(self.progress);
        }
    }

    /// Stops the clients, and records which of their rows the nodes have. Only a complete run reads other nodes than the leader.
    pub(super) fn read_back(&mut self, limit: Duration, is_complete: bool) {
        if self.readings.iter().all(Option::is_none) {
            return;
        }
        // The clients of a host that does not answer have ended with its agent.
        let _ = self.agent.call::<()>(Request::EndClients, TO_THE_END);
        let on = self.live.events().iter().find_map(Event::after::<Environment>);
        let recovery = on.and_then(Environment::recovery);
        let has_recovered = recovery.is_some();
        let recovery_ends =
            put_back(&in_order(self.live.events())).zip(recovery).map(|(from, limit)| from + limit);
        for (group, reading) in self.readings.clone().into_iter().enumerate() {
            let Some(reading) = reading else { continue };
            let mut kept = match self.read_when_settled(group, limit) {
                Ok(kept) => kept,
                Err(why) => {
                    self.tell(group, None, RowsUnread { why });
                    continue;
                }
            };
            let compares = is_complete && (has_recovered || self.view_of(group).roles.has_peers());
            let copies =
                if compares { self.compare(group, &mut kept, reading, recovery_ends) } else { Vec::new() };
            self.tell_rows(group, &kept, copies, reading);
        }
    }

    fn read_when_settled(&mut self, group: usize, limit: Duration) -> Result<Kept, String> {
        let began = BootInstant::now();
        loop {
            sleep(GLANCE);
            self.live.look(self.progress);
            // An old leader has the rows that it acknowledged, and may lose them when it begins to follow.
            let is_split = self.view_of(group).roles.leaders().len() > 1;
            if is_split && BootInstant::now().since(began) < limit / 2 {
                continue;
            }
            let kept = self.read_on_leader(group, limit.min(READ));
            let kept = kept.and_then(|kept| unless_stale(kept, &self.record_of(group)));
            if kept.is_ok() || BootInstant::now().since(began) >= limit {
                return kept;
            }
        }
    }

    /// Reads the other nodes, and the leader again, until all have the same ids or have had time for that. A node that is only behind
    /// has until `recovery_ends`.
    fn compare(
        &mut self,
        group: usize,
        kept: &mut Kept,
        reading: Reading,
        recovery_ends: Option<BootInstant>,
    ) -> Vec<OfNode> {
        let began = BootInstant::now();
        loop {
            let asked = BootInstant::now();
            let copies = self.read_on_others(group, kept, CATCH_UP);
            let (view, run) = (self.view_of(group), kept.run);
            let own = |ids: &[u64]| -> BTreeSet<_> { ids.iter().filter_map(|id| run.parts(*id)).collect() };
            let agrees = |(node, ids): &OfNode| match ids {
                Ok(ids) => own(ids) == own(&kept.ids),
                Err(_) => !reading.works_everywhere || !view.roles.of(node).is_some_and(NodeRole::is_up),
            };
            // Before the fault, each node had a write within the time of the trial.
            let is_behind =
                reading.works_everywhere && self.tell_who_is_behind(group, kept, &copies, asked - TRIAL);
            let may_catch_up = is_behind && recovery_ends.is_some_and(|end| asked < end);
            if copies.iter().all(agrees) || BootInstant::now().since(began) >= CATCH_UP && !may_catch_up {
                return copies;
            }
            if (self.stop)() {
                return Vec::new();
            }
            sleep(2 * GLANCE);
            if let Ok(now) =
                self.read_on_leader(group, CATCH_UP).and_then(|it| unless_stale(it, &self.record_of(group)))
            {
                *kept = now;
            }
        }
    }

    /// Records each node that lacks the last write of `app` before the moment `due`, and has no ids that the leader lacks. Returns
    /// whether there is one.
    fn tell_who_is_behind(&self, group: usize, kept: &Kept, copies: &[OfNode], due: BootInstant) -> bool {
        let of_run =
            |ids: &[u64]| -> BTreeSet<_> { ids.iter().filter_map(|id| kept.run.parts(*id)).collect() };
        let of_leader = of_run(&kept.ids);
        let events = self.record_of(group);
        let rows = events.iter().filter(|event| event.boot_ns <= due).filter_map(acknowledged_row);
        let Some(needed) = rows.map(|row| (0, row)).filter(|id| of_leader.contains(id)).max() else {
            return false;
        };
        let mut is_any_behind = false;
        for (node, ids) in copies {
            let Ok(own) = ids.as_deref().map(of_run) else { continue };
            if own.is_subset(&of_leader) && !own.contains(&needed) {
                self.tell(group, Some(node), NodeBehind { writes: of_leader.len() - own.len() });
                is_any_behind = true;
            }
        }
        is_any_behind
    }

    fn tell_rows(&self, group: usize, kept: &Kept, copies: Vec<OfNode>, reading: Reading) {
        let clients = client_names(&self.record_of(group));
        let leader = Some(kept.leader.as_str());
        let parts = kept.ids.iter().filter_map(|id| kept.run.parts(*id));
        let named = parts.filter_map(|(client, row)| Some((clients.get(client)?.as_str(), row)));
        self.tell(group, leader, RowsTwice::among(&kept.store, named));
        let all = Rows::of_run(kept.run, &clients, &kept.ids);
        for (node, ids) in copies {
            let rows = match ids.map(|ids| Rows::of_run(kept.run, &clients, &ids)) {
                Ok(rows) if reading.works_everywhere || rows.beyond(&all).next().is_some() || rows == all => {
                    NodeRows::Has(rows)
                }
                Ok(_) => {
                    NodeRows::LeftOut("`read` did not print all ids on each node before the fault".to_owned())
                }
                Err(why) if reading.works_everywhere => NodeRows::Unread(why),
                Err(why) => NodeRows::LeftOut(why),
            };
            self.tell(group, Some(&node), rows);
        }
        self.tell(group, leader, RowsKept { database: kept.store.clone(), rows: all });
    }

    fn read_on_leader(&mut self, group: usize, within: Duration) -> Result<Kept, String> {
        let leader = self.view_of(group).holder().ok_or("no node leads")?.to_owned();
        let events = self.record_of(group);
        let app = events.iter().filter_map(Event::after::<ClientReady>).find(|ready| ready.client == APP);
        let (store, run) = app
            .and_then(|app| Some((app.database.clone(), app.table.parse::<RunNumber>().ok()?)))
            .ok_or("no client wrote")?;
        let request = Request::ReadIds { node: leader.clone(), run: run.to_string(), within };
        let ids = self
            .agent
            .call(request, TO_THE_END)
            .map_err(|refused| format!("on {leader}, {}", in_a_line(&refused)))?;
        self.live.look(self.progress);
        if self.view_of(group).holder() != Some(&leader) {
            return Err(format!("{leader} lost the lead while `read` ran"));
        }
        Ok(Kept { leader, store, run, ids })
    }

    /// Reads one node after the other, because a queue gives each message to one reader at a time.
    fn read_on_others(&self, group: usize, kept: &Kept, within: Duration) -> Vec<OfNode> {
        let (roles, agent) = (self.view_of(group).roles, self.agent);
        let without_data = roles.without_data();
        let others = roles.iter().filter(|(node, _)| *node != kept.leader && !without_data.contains(*node));
        let copies = others.map(|(node, role)| {
            let request = Request::ReadIds { node: node.to_owned(), run: kept.run.to_string(), within };
            let read = || agent.call(request, TO_THE_END).map_err(|refused| in_a_line(&refused));
            (node.to_owned(), if role.is_up() { read() } else { Err(format!("its role is {role}")) })
        });
        copies.collect()
    }

    fn record_of(&self, group: usize) -> Cow<'_, [Event]> {
        match self.inventory.groups().get(group).filter(|_| group > 0) {
            Some(name) => self.live.events().iter().filter_map(|event| event.seen_by(*name)).collect(),
            None => Cow::Borrowed(self.live.events()),
        }
    }

    /// Returns the acknowledged rows of `app`, from the whole record.
    fn acknowledged(&self, group: usize) -> BTreeSet<u64> {
        self.live.recorder.read(|all| match self.inventory.groups().get(group).filter(|_| group > 0) {
            Some(name) => all.iter().filter_map(|event| acknowledged_row(&event.seen_by(*name)?)).collect(),
            None => all.iter().filter_map(acknowledged_row).collect(),
        })
    }

    fn view_of(&self, group: usize) -> View {
        View::after(in_order(&self.record_of(group)))
    }

    fn tell(&self, group: usize, node: Option<&str>, what: impl OfKind) {
        let event = Event::now(node, Source::Client, None, what);
        self.sink.send(if group == 0 { event } else { event.in_group(self.inventory.groups()[group]) });
    }
}

/// Refuses rows that lack the last acknowledged write, if a node that netsplit does not see may have taken over. Also refuses those
/// that lack the first one, if a lost agent may have cleaned up.
fn unless_stale(kept: Kept, events: &[Event]) -> Result<Kept, String> {
    let view = View::after(in_order(events));
    let unseen = view.roles.iter().find(|(_, role)| matches!(role, NodeRole::Unknown(_)));
    let written: BTreeSet<_> = events.iter().filter_map(acknowledged_row).collect();
    let was_lost = events.iter().any(|event| event.after::<LostAgent>().is_some_and(|lost| lost.observer));
    if was_lost && written.first().is_some_and(|first| !kept.ids.contains(&kept.run.id(0, *first))) {
        return Err(RowsUnread::REMOVED.to_owned());
    }
    match unseen {
        Some((node, _)) if written.last().is_some_and(|last| !kept.ids.contains(&kept.run.id(0, *last))) => {
            Err(format!(
                "{} lacks the last acknowledged write, and {node} is not seen and may lead",
                kept.leader
            ))
        }
        _ => Ok(kept),
    }
}

/// Returns the clients in the order of their numbers in the ids. `app` writes also if the others could not be planned.
fn client_names(events: &[Event]) -> Vec<String> {
    let plans = events.iter().filter_map(Event::after::<ClientPlan>);
    let names: Vec<_> = plans.map(|plan| plan.name.clone()).collect();
    if names.is_empty() { vec![APP.to_owned()] } else { names }
}

/// Returns the row of `app` that an event acknowledges.
fn acknowledged_row(event: &Event) -> Option<u64> {
    Some(event.write_by(APP).filter(|write| write.outcome == WriteOutcome::Acknowledged)?.id)
}

/// Returns the id of the first of these rows of `app` that a node lacks.
fn first_missing(rows: &BTreeSet<u64>, run: RunNumber, ids: &[u64]) -> Option<u64> {
    let ids: BTreeSet<_> = ids.iter().collect();
    rows.iter().map(|row| run.id(0, *row)).find(|id| !ids.contains(id))
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_stories::Story;

    #[test]
    fn the_first_client_is_app_also_without_plans() {
        assert_eq!(client_names(&Story::healthy().events), [APP]);
        assert_eq!(client_names(&Story::healthy().with_clients().events)[..2], [APP, "new-connections"]);
    }
}
