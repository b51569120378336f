//! The commands of a scenario's conditions.

use super::attempt::{Attempt, EarlyEnd, GLANCE};
use netsplit_history::{View, in_order};
use netsplit_protocol::{
    agent::{RepeatedCommand, Request},
    events::Event,
};
use netsplit_scenario::ExpectedState;
use netsplit_spec::policy::{Role, Roles};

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
}
