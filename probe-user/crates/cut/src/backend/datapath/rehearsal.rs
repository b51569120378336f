//! Loads and attaches the programs that a node's rules need, on `lo` of a network namespace that has no traffic.

use probe_ebpf::abi::Hook;

use super::{Datapath, DatapathError, Ebpf, banks, hold::check_links};
use crate::backend::{
    CutError, Enforcer, bring_up, cable, choice::choose_among, enforcer::stage_and_abandon, holds_on,
    links::Links,
};
use netsplit_host::{within, within_new};
use netsplit_protocol::cut::BackendChoice;
use netsplit_spec::policy::{NodePlan, PlannedRule};

pub(super) fn rehearse(node: &NodePlan, choice: BackendChoice) -> Result<(), CutError> {
    let lock = Ebpf.lock(&[&node.target])?;
    let parts = within(&node.target, || on_loopback(node, choice))??;
    let rehearsed = within_new(|| {
        bring_up("lo").map_err(DatapathError::from)?;
        let mut parts = parts.iter().filter(|(_, part)| !part.rules.is_empty());
        parts.try_for_each(|(choice, part)| stage_and_abandon(lock.as_ref(), part, *choice))
    });
    // A real cut needs no namespace of its own.
    rehearsed.unwrap_or_else(|error| {
        tracing::warn!(%error, "the eBPF programs were not tried: no network namespace can be made for that");
        Ok(())
    })
}

/// Moves a node's rules to `lo`, and sorts them by the hook that they would get on their real interfaces. Call it inside the
/// node's namespace.
fn on_loopback(node: &NodePlan, choice: BackendChoice) -> Result<[(BackendChoice, NodePlan); 2], CutError> {
    let at = CutError::at(&node.target);
    if let Some(datapath) = Datapath::of_this_namespace().map_err(&at)? {
        banks::check_version(&datapath.pins).map_err(&at)?;
    }
    let present = Ebpf.interfaces()?;
    let links = Links::read().map_err(DatapathError::from)?;
    let (mut by_xdp, mut by_tc) = (Vec::new(), Vec::new());
    for rule in &node.rules {
        let hook = choose_among(&links, choice, rule, &holds_on(&node.target, rule, &present)?)?.ingress;
        cable::fitted(node, rule, &links)?;
        check_links(rule, &links)?;
        let moved = PlannedRule { interfaces: vec!["lo".to_owned()], ..rule.clone() };
        if hook == Hook::Xdp { by_xdp.push(moved) } else { by_tc.push(moved) }
    }
    let part = |rules| NodePlan { node: node.node.clone(), target: node.target.clone(), rules };
    Ok([(BackendChoice::Xdp, part(by_xdp)), (BackendChoice::Tc, part(by_tc))])
}
