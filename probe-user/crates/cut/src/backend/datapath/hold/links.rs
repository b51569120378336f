//! Checks that the interfaces of a rule can take their packets back from a holder.

use crate::backend::{
    CutError,
    datapath::DatapathError,
    links::{Links, RemoteEnd},
    routes::routes,
};
use netsplit_protocol::cut::{Backend, UnsupportedRule};
use netsplit_spec::policy::{Direction, PlannedRule};

/// Refuses a delay that would lose the packets of an interface.
pub(in crate::backend::datapath) fn check_links(rule: &PlannedRule, links: &Links) -> Result<(), CutError> {
    if rule.delay.is_none() {
        return Ok(());
    }
    let meant = links.open(rule, |_| false).into_iter();
    for link in meant.filter(|link| link.remote_end == RemoteEnd::InMetadata) {
        let routes = routes().map_err(DatapathError::from)?;
        let is_routed = routes.iter().any(|route| route.encapsulates && route.interface == Some(link.index));
        if link.master.is_some() || rule.direction != Direction::In && !is_routed {
            let name = &link.name;
            return Err(CutError::Refused(UnsupportedRule {
                rule: rule.origin,
                backend: Backend::Tc,
                why: format!(
                    "a held packet would lose its tunnel's metadata on {name}, and no route restores it"
                ),
                fix: format!(
                    "write except = {{ interfaces = [\"{name}\"] }}, and delay the tunnel's own UDP port"
                ),
            }));
        }
    }
    Ok(())
}
