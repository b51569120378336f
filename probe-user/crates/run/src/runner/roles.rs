//! The roles in a run: nodes keep their roles from the first cut or action on.

use std::collections::BTreeSet;

use netsplit_base::clock::BootInstant;
use netsplit_history::{View, in_order, leaders_of_groups, leaders_of_sites, new_leader};
use netsplit_protocol::events::Event;
use netsplit_spec::policy::Roles;

/// The moment at which something was first done to the cluster, and the roles then.
#[derive(Clone, Debug)]
pub(super) struct RolesAtStart {
    at: BootInstant,
    leader: Option<String>,
    sync: BTreeSet<String>,
}

/// Returns the roles after these events, when a step begins. The first call sets `at_start`.
pub(super) fn roles_now(events: &[Event], at_start: &mut Option<RolesAtStart>) -> Roles {
    let ordered = in_order(events);
    let mut roles = View::after(ordered.iter().copied()).roles_now();
    let at_start = at_start.get_or_insert_with(|| RolesAtStart {
        at: BootInstant::now(),
        leader: roles.leader.clone(),
        sync: roles.sync.clone(),
    });
    roles.new_leader = new_leader(&ordered, at_start.at, at_start.leader.as_deref());
    (roles.old_leader, roles.old_sync) = (at_start.leader.clone(), at_start.sync.clone());
    roles.of_groups = leaders_of_groups(&ordered);
    roles.of_sites = leaders_of_sites(&ordered);
    roles
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_stories::Story;

    #[test]
    fn the_first_question_fixes_the_old_leader() {
        let mut at_start = None;
        let mut story = Story::healthy();
        let roles = roles_now(&story.events, &mut at_start);
        assert_eq!((roles.leader.as_deref(), roles.old_leader.as_deref()), (Some("pg1"), Some("pg1")));
        assert_eq!(roles.new_leader, None);
        at_start.as_mut().expect("settled").at = netsplit_stories::boot(0.0);
        story = story.leader(1.0, None).leader(2.0, Some("pg2")).leader(3.0, Some("pg3"));
        let roles = roles_now(&story.events, &mut at_start);
        assert_eq!((roles.leader.as_deref(), roles.old_leader.as_deref()), (Some("pg3"), Some("pg1")));
        assert_eq!(roles.new_leader.as_deref(), Some("pg2"));
    }
}
