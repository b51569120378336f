//! The commands of a run: those of the scenario's conditions, and the system's `read`.
//!
//! Only the controller knows the roles of all nodes. So it chooses the node on which `read` runs, and not the client's agent.

use std::{collections::BTreeSet, time::Duration};

use super::attempt::{Attempt, EarlyEnd, GLANCE};
use netsplit_model::{
    agent::{RepeatedCommand, Request, TO_THE_END},
    causes::in_a_line,
    clients::{APP, ClientPlan},
    clock::{BootInstant, sleep},
    events::{
        ClientReady, ClientWrite, Event, NodeRole, RowsFound, RowsKept, RowsUnread, Source, WriteOutcome,
    },
    policy::{Role, Roles},
    system::RunNumber,
};
use netsplit_record::{View, in_order};
use netsplit_scenario::ExpectedState;

/// The time limit for one `read`.
const READ: Duration = Duration::from_secs(20);

/// How long a run tries `read` again on the healthy cluster.
const TRIAL: Duration = Duration::from_secs(3);

/// The ids that the leader has.
struct Kept {
    leader: String,
    store: String,
    run: RunNumber,
    ids: Vec<u64>,
}

impl Attempt<'_> {
    /// Starts the commands of the scenario's conditions, and waits for their first results.
    pub(super) fn start_commands(&mut self, roles: &Roles) -> Result<(), EarlyEnd> {
        let mut all: Vec<RepeatedCommand> = Vec::new();
        for condition in self.prepared.commands(self.inventory) {
            let ExpectedState::Command(command) = &condition.state else { continue };
            // Each follower can become the new leader.
            let role = if condition.node == Role::NewLeader { &Role::Replica } else { &condition.node };
            for node in roles.nodes(role, &self.inventory.names()) {
                match all.iter_mut().find(|known| known.node == node && known.command == command.text) {
                    Some(known) => known.timeout = known.timeout.max(command.timeout),
                    None => all.push(RepeatedCommand {
                        node: node.to_owned(),
                        command: command.text.clone(),
                        timeout: command.timeout,
                    }),
                }
            }
        }
        let Some(longest) = all.iter().map(|command| command.timeout).max() else { return Ok(()) };
        self.agent.call::<()>(Request::Repeat(all.clone()), self.stop)?;
        let have_ended = |events: &[Event]| {
            let view = View::after(in_order(events));
            all.iter().all(|one| view.commands.contains_key(&(one.node.clone(), one.command.clone())))
        };
        self.wait(longest + 4 * GLANCE, have_ended).map(drop)
    }

    /// Returns whether the system's `read` finds what was written to the healthy cluster. One that does not would count every write as lost.
    pub(super) fn try_reading_back(&mut self) -> bool {
        let is_wanted = self
            .inventory
            .system_facts()
            .is_some_and(|system| !system.kind.profile().is_built_in && system.why_unread().is_none());
        if !is_wanted || self.inventory.why_no_client().is_some() {
            return false;
        }
        let (written, began) = (acknowledged(&self.live.events), BootInstant::now());
        loop {
            let missing = self
                .read_on_leader(READ)
                .map(|kept| rows_of_app(&kept, &written).lost.first().map(|row| kept.run.id(0, *row)));
            let why = match missing {
                Ok(None) => return true,
                Ok(Some(id)) => {
                    format!("`read` does not print the id {id}, which was written to the healthy cluster")
                }
                Err(why) => why,
            };
            if BootInstant::now().since(began) >= TRIAL || (self.stop)() {
                self.say_unread(&why);
                return false;
            }
            sleep(GLANCE);
            self.live.look(self.progress);
        }
    }

    /// Stops the clients, and records which of their rows the leader has.
    pub(super) fn read_back(&mut self, limit: Duration) {
        // The clients of a host that does not answer have ended with its agent.
        let _ = self.agent.call::<()>(Request::EndClients, TO_THE_END);
        let began = BootInstant::now();
        let kept = loop {
            sleep(GLANCE);
            self.live.look(self.progress);
            // An old leader has the rows that it acknowledged, and may lose them when it begins to follow.
            let is_split = View::after(in_order(&self.live.events)).roles.leaders().len() > 1;
            if is_split && BootInstant::now().since(began) < limit / 2 {
                continue;
            }
            match self.read_on_leader(limit.min(READ)).and_then(|kept| unless_stale(kept, &self.live.events))
            {
                Ok(kept) => break kept,
                Err(why) if BootInstant::now().since(began) >= limit => return self.say_unread(&why),
                Err(_) => {}
            }
        };
        let events = &self.live.events;
        let clients: Vec<_> =
            events.iter().filter_map(Event::after::<ClientPlan>).map(|plan| plan.name.clone()).collect();
        let leader = Some(kept.leader.as_str());
        self.sink.send(Event::now(leader, Source::Client, None, rows_of_app(&kept, &acknowledged(events))));
        let rows = RowsKept { database: kept.store.clone(), rows: kept.run.rows(&clients, &kept.ids) };
        self.sink.send(Event::now(leader, Source::Client, None, rows));
    }

    fn read_on_leader(&mut self, within: Duration) -> Result<Kept, String> {
        let leader_now = |events: &[Event]| View::after(in_order(events)).holder().map(str::to_owned);
        let leader = leader_now(&self.live.events).ok_or("no node leads")?;
        let app =
            self.live.events.iter().filter_map(Event::after::<ClientReady>).find(|ready| ready.client == APP);
        let (store, run) = app
            .and_then(|app| Some((app.database.clone(), app.table.parse::<RunNumber>().ok()?)))
            .ok_or("no client wrote")?;
        let request = Request::ReadIds { node: leader.clone(), run: run.to_string(), within };
        let ids = self
            .agent
            .call(request, TO_THE_END)
            .map_err(|refused| format!("on {leader}, {}", in_a_line(&refused)))?;
        self.live.look(self.progress);
        if leader_now(&self.live.events).as_ref() != Some(&leader) {
            return Err(format!("{leader} lost the lead while `read` ran"));
        }
        Ok(Kept { leader, store, run, ids })
    }

    fn say_unread(&self, why: &str) {
        self.sink.send(Event::now(None, Source::Client, None, RowsUnread { why: why.to_owned() }));
    }
}

/// Refuses rows that lack the last acknowledged write, if a node that netsplit does not see may have taken over.
fn unless_stale(kept: Kept, events: &[Event]) -> Result<Kept, String> {
    let view = View::after(in_order(events));
    let unseen = view.roles.iter().find(|(_, role)| matches!(role, NodeRole::Unknown(_)));
    let written = acknowledged(events);
    match unseen {
        Some((node, _))
            if written.last().is_some_and(|last| rows_of_app(&kept, &written).lost.contains(last)) =>
        {
            Err(format!(
                "{} lacks the last acknowledged write, and {node} is not seen and may lead",
                kept.leader
            ))
        }
        _ => Ok(kept),
    }
}

/// Returns the acknowledged rows of `app`.
fn acknowledged(events: &[Event]) -> BTreeSet<u64> {
    let writes = events.iter().filter_map(Event::after::<ClientWrite>);
    writes.filter(|write| write.outcome == WriteOutcome::Acknowledged).map(|write| write.id).collect()
}

fn rows_of_app(kept: &Kept, acknowledged: &BTreeSet<u64>) -> RowsFound {
    let parts = kept.ids.iter().filter_map(|id| kept.run.parts(*id));
    RowsFound::of(
        acknowledged,
        &parts.filter(|(client, _)| *client == 0).map(|(_, row)| row).collect::<Vec<_>>(),
    )
}
