//! Finds out whether a cut would be refused, and changes nothing.

use std::net::SocketAddr;

use super::{
    apply::{check_targets, check_way_in, plan_enforcement},
    protect, ssh_session,
};
use crate::backend::CutError;
use netsplit_protocol::cut::CutRehearsal;
use netsplit_spec::{cluster::Protected, policy::Plan};

/// Refuses a cut on this machine for the reasons for which [`apply`](super::apply()) would.
pub fn rehearse(cut: &CutRehearsal) -> Result<(), CutError> {
    check_way_in(&cut.plan, cut.cut_own_session, &cut.protect)?;
    check_targets(&cut.plan)?;
    let Some(choice) = cut.choice else { return Ok(()) };
    cut.plan.nodes.iter().try_for_each(|node| plan_enforcement(node, choice).map(drop))
}

/// Refuses the plan of another host if it would cut a protected address, or one of these SSH connections. Each is the client's and the
/// host's end.
pub fn check_way_to_host(
    plan: &Plan,
    connections: &[(SocketAddr, SocketAddr)],
    protected: &[Protected],
) -> Result<(), CutError> {
    plan.nodes.iter().try_for_each(|node| ssh_session::check_connections(node, connections))?;
    protect::check(plan, protected)?;
    check_targets(plan)
}
