//! Gives a rule with `pull_cable = true` its defaults, and refuses the terms that a cable cannot have.

use crate::{
    document::{Problem, Problems, Table},
    policy::{Action, Direction, Protocol, terms::Draft},
};

/// Makes a pulled cable cut every protocol in both directions, unless the table says otherwise.
pub(in crate::policy) fn set_defaults(draft: &mut Draft, table: &Table<'_>) {
    if !draft.narrowing.as_ref().is_ok_and(|narrowing| narrowing.value.pulls_cable()) {
        return;
    }
    if let Ok(protocol) = &mut draft.protocol
        && !table.has("protocol")
    {
        protocol.value = Protocol::Any;
    }
    if let Ok(direction) = &mut draft.direction
        && !table.has("direction")
    {
        direction.value = Direction::Both;
    }
}

/// Reports the terms that would let some packets pass. Without ARP, none of them could arrive.
pub(super) fn check(draft: &Draft, problems: &Problems) {
    let Ok(narrowing) = &draft.narrowing else { return };
    if !narrowing.value.pulls_cable() {
        return;
    }
    let report = |place, why: &str, fix: &str| {
        let problem = Problem::new("a pulled cable drops every packet").at(place, why);
        problems.report(problem.help(format!("{fix}, or leave `pull_cable` out")));
    };
    if let Ok(action) = &draft.action
        && action.value != Action::Drop
    {
        report(action.span, &format!("the action is {}", action.value), "choose action drop");
    }
    if let Ok(protocol) = &draft.protocol
        && protocol.value != Protocol::Any
    {
        report(protocol.span, &format!("the protocol is {}", protocol.value), "choose protocol any");
    }
    for ports in [&draft.ports, &draft.peer_ports].into_iter().flatten() {
        if !ports.value.is_empty() {
            report(ports.span, "only some ports", "name no ports");
        }
    }
    for key in narrowing.value.given() {
        if !["pull_cable", "flap"].contains(&key) {
            report(narrowing.span, &format!("`{key}` selects some packets"), &format!("remove `{key}`"));
        }
    }
}
