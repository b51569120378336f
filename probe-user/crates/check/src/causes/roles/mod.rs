//! The causes that follow from roles and clients alone, and so exist for every system. netsplit knows no setting of such a system.

mod after_the_revert;
mod failover;
mod no_failover;
mod node_took_no_writes;

use crate::causes::{Explained, Finder, Run, Witness, later, slow_stream, unreplicated};
use netsplit_base::clock::BootInstant;
use netsplit_history::Transition;

/// The account of a system of which netsplit knows only roles and clients.
pub(crate) const BY_ROLES: &dyn Explained = &ByRoles;

struct ByRoles;

impl Explained for ByRoles {
    fn causes(&self) -> &'static [Finder] {
        &[
            failover::cause,
            no_failover::cause,
            after_the_revert::cause,
            node_took_no_writes::cause,
            unreplicated::cause,
            slow_stream::cause,
        ]
    }
}

/// Returns the changes of the leader between two moments.
fn takeovers<'r>(run: &Run<'r>, from: BootInstant, to: BootInstant) -> impl Iterator<Item = &'r Transition> {
    let all = run.evidence.transitions.iter().filter(move |one| (from..=later(to, 1)).contains(&one.at));
    all.filter(|one| one.elects_another_than(one.from.as_deref()))
}

/// Returns the event at a moment as a witness.
pub(crate) fn witness_at(run: &Run<'_>, at: BootInstant, shows: impl Into<String>) -> Witness {
    let line = run.evidence.events.iter().find(|event| event.boot_ns >= at).and_then(|event| event.line);
    Witness { line, at_s: run.zero.seconds(at), shows: shows.into() }
}
