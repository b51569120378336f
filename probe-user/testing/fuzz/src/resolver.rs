//! Checks the resolver: any policy, cluster and roles give a plan, always the same one, or a reason why not. No node appears twice,
//! and no role cuts a node from itself, except on `lo`.

use std::collections::BTreeSet;

use arbitrary::{Result, Unstructured};
use netsplit_spec::{
    cluster::{Inventory, Target},
    policy::{Peer, Plan, Policy, Port, PortRange, Roles, Targets, parse, resolve},
};

use crate::written::{self, Scope};

/// The input decides the cluster, its roles and the policy.
pub fn check(input: &[u8]) {
    // An error only means that the input is too short.
    let _ = try_check(&mut Unstructured::new(input));
}

fn try_check(bytes: &mut Unstructured<'_>) -> Result<()> {
    let inventory = Inventory::parse(&written::inventory(bytes)?, "made.toml").unwrap();
    let known: bool = bytes.arbitrary()?;
    let roles = roles(bytes)?;
    let local = if bytes.arbitrary()? { Target::Local } else { Target::Netns("pg2".to_owned()) };
    let Ok(policy) = parse("made.toml", &written::policy(bytes, Scope::Cluster)?) else { return Ok(()) };
    let place = Targets { cluster: known.then_some(&inventory), local };
    match resolve(&policy, &place, &roles) {
        Ok(plan) => {
            assert_eq!(resolve(&policy, &place, &roles).unwrap(), plan);
            holds(&policy, &place, &plan);
        }
        Err(error) => {
            assert!(error.origin < policy.rules.len());
            assert!(!error.why().is_empty() && !error.fix().is_empty());
        }
    }
    Ok(())
}

fn roles(bytes: &mut Unstructured<'_>) -> Result<Roles> {
    let leader = if bytes.arbitrary()? { Some(written::name(bytes)?) } else { None };
    let how_many = bytes.int_in_range(0..=3)?;
    let sync = (0..how_many).map(|_| written::name(bytes)).collect::<Result<_>>()?;
    let old_leader = if bytes.arbitrary()? { Some(written::name(bytes)?) } else { None };
    let mut roles = Roles::led_by(leader).with_sync(sync);
    roles.old_leader = old_leader;
    Ok(roles)
}

fn holds(policy: &Policy, place: &Targets<'_>, plan: &Plan) {
    let names: BTreeSet<_> = plan.nodes.iter().map(|node| &node.node).collect();
    let targets: BTreeSet<_> = plan.nodes.iter().map(|node| &node.target).collect();
    assert_eq!(
        (names.len(), targets.len()),
        (plan.nodes.len(), plan.nodes.len()),
        "a node comes twice: {plan:?}"
    );
    let enforced: BTreeSet<_> =
        plan.nodes.iter().flat_map(|node| &node.rules).map(|rule| rule.origin).collect();
    assert!(
        enforced.into_iter().eq(0..policy.rules.last().map_or(0, |rule| rule.terms.origin + 1)),
        "a rule is enforced nowhere: {plan:?}"
    );
    for node in &plan.nodes {
        assert!(!node.rules.is_empty() && node.rules.is_sorted_by_key(|rule| rule.origin), "{plan:?}");
        let Some(itself) = place.cluster.and_then(|cluster| cluster.node(&node.node)) else { continue };
        for planned in &node.rules {
            let mut written =
                policy.rules.iter().map(|rule| &rule.terms).filter(|rule| rule.origin == planned.origin);
            // Exceptions change the ports and the peers, and lines of iptables can make several rules.
            let (Some(rule), None) = (written.next(), written.next()) else { continue };
            if !rule.except.0.is_empty() {
                continue;
            }
            assert_eq!(
                rule.peers.is_empty(),
                planned.peers.is_empty(),
                "everyone, and only then: {planned:?}"
            );
            let numbers = |ports: &[PortRange]| ports.iter().copied().map(Port::Range).collect::<Vec<_>>();
            assert_eq!(
                (numbers(&planned.ports), numbers(&planned.peer_ports)),
                (rule.ports.clone(), rule.peer_ports.clone())
            );
            let written = rule
                .peers
                .iter()
                .any(|peer| matches!(peer, Peer::Prefix(prefix) if prefix.contains(&itself.address)));
            let cut_from_itself = planned.peers.contains(&itself.address.into());
            assert!(
                !cut_from_itself || planned.loopback || written,
                "{} is cut from itself: {planned:?}",
                node.node
            );
        }
    }
}
