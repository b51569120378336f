//! Decides whether a cut of the clients' port has met an application whose driver chooses its node itself.

use std::time::Duration;

use netsplit_check::verdict::RunResult;
use netsplit_history::{WRITE_PAUSE, zero};
use netsplit_protocol::events::ClientWrite;
use netsplit_protocol::events::{Event, WriteOutcome};

/// A write that takes this long has waited for the cut.
const WAITED_MS: u64 = 500;

/// Returns whether several nodes took writes from their own hosts, as in etcd.
pub(super) fn has_several_writable_nodes(result: &RunResult) -> bool {
    result.clients.iter().filter(|client| client.beside && client.outage.is_some()).count() > 1
}

/// Returns whether an application wrote to this node, or noticed the cut. Hits do not show that, since a driver can check each node.
pub(super) fn has_used(node: &str, result: &RunResult, events: &[Event]) -> bool {
    let Some(zero) = zero(events) else { return false };
    let is_application =
        |name: &str| result.clients.iter().any(|client| client.name == name && !client.beside);
    events.iter().any(|event| {
        let Some(write) = event.after::<ClientWrite>().filter(|write| is_application(&write.client)) else {
            return false;
        };
        if event.boot_ns < zero.at {
            event.node.as_deref() == Some(node)
        } else {
            let began = event.boot_ns - Duration::from_millis(write.took_ms);
            began < zero.at + WRITE_PAUSE
                && (write.outcome == WriteOutcome::Failed || write.took_ms >= WAITED_MS)
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_scenario::Scenario;
    use netsplit_spec::clients::NEW_CONNECTIONS;
    use netsplit_stories::Story;

    #[test]
    fn hits_do_not_show_that_the_application_used_a_node() {
        let scenario =
            Scenario::parse("s", "s", "title = 't'\nexpect = []\nstep = [{ wait = '1s' }]").unwrap();
        let used =
            |story: Story| has_used("pg1", &RunResult::of("s", &scenario, &story.events), &story.events);
        let hit =
            || Story::healthy().with_clients().writing(-8.0, 9.0).applied(0.0, "pg1").hit(0.5, "pg1", 0.1, 9);
        assert!(!used(hit().others_write("beside-pg1", "pg1", -8.0, 0.0)));
        assert!(used(hit().others_write(NEW_CONNECTIONS, "pg1", -8.0, 0.0)));
        assert!(used(hit().write(1.0, 0.7, "unknown")));
        assert!(!used(hit().write(8.0, 0.7, "unknown")));
    }
}
