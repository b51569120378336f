//! When it is of no use to wait for a healthy cluster.

use std::time::Duration;

use crate::View;
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{CommandResult, NodeRole};
use netsplit_spec::system::SystemKind;

/// What is wrong with a cluster in a way that waiting does not mend.
#[derive(Debug, Default)]
pub struct Hopeless {
    /// Since when it has been so without a change, and what it is.
    since: Option<(BootInstant, Vec<String>)>,
}

impl Hopeless {
    /// For how long a command must have had no result, for the same reason.
    const STEADY: Duration = Duration::from_secs(10);

    /// Takes a look at a cluster that is not healthy. Returns the fix, if the description of its system is most likely wrong.
    pub fn after(&mut self, view: &View, failover: Duration, now: BootInstant) -> Option<&'static str> {
        let is_described = matches!(view.kind, SystemKind::Commands | SystemKind::Nodes);
        let roles =
            view.roles.iter().filter(|(_, role)| is_described && matches!(role, NodeRole::Unknown(_)));
        let mut broken: Vec<_> = roles.map(|(node, role)| format!("{node} {role}")).collect();
        broken.extend(view.commands.values().filter(|it| it.exit.is_none()).map(CommandResult::outcome));
        let (wrong, limit, fix) = match view.roles.leaders() {
            _ if !broken.is_empty() => (broken, Self::STEADY, "correct the command in [system]"),
            leaders if leaders.len() > 1 => {
                let fix = if is_described {
                    "name the shards in `groups`, or let `role` print `peer` for equals and `none` for a node without data"
                } else {
                    "repair it, or name a node without data in `witnesses`"
                };
                (leaders.into_iter().map(str::to_owned).collect(), failover.max(Self::STEADY), fix)
            }
            _ => (Vec::new(), Duration::MAX, ""),
        };
        self.since.take_if(|(_, known)| *known != wrong);
        let (since, _) = self.since.get_or_insert((now, wrong));
        (now.since(*since) >= limit).then_some(fix)
    }
}
