//! Decides how one cut replaces another, so that a pair of nodes that both close is never open. Pure.

use std::net::IpAddr;

use super::{CutId, CutRequest, CutStatus};
use crate::agent::{RefusalReason, Refused};
use netsplit_spec::{
    cluster::Inventory,
    policy::{NodePlan, PlannedRule},
};

/// Returns the rules that a cut has on each node. Fails if it is not among these cuts, or has expired.
pub fn nodes_in_force(id: &CutId, cuts: &[CutStatus]) -> Result<Vec<NodePlan>, Refused> {
    let parts: Vec<_> = cuts.iter().filter(|part| part.id == *id).collect();
    if parts.iter().all(|part| part.expired) {
        let why =
            if parts.is_empty() { "`netsplit status` lists the cuts" } else { "its time limit has ended it" };
        return Err(Refused::of(RefusalReason::NoSuchCut, format!("no cut {id} is in force; {why}")));
    }
    Ok(parts.into_iter().map(CutStatus::planned).collect())
}

impl CutRequest {
    /// Lets each node exchange an earlier cut for this one in one step, unless that could open a pair. `earlier` has the nodes of that cut.
    ///
    /// The controller reverts the earlier cut afterwards. That ends it where the step has not.
    pub fn replace(&mut self, id: &CutId, earlier: &[NodePlan], cluster: Option<&Inventory>) {
        if moves_a_pair(earlier, &self.plan.nodes, cluster) {
            return;
        }
        self.replaces = Some(id.clone());
        for old in earlier {
            if self.plan.nodes.iter().all(|new| new.target != old.target) {
                self.plan.nodes.push(NodePlan {
                    node: old.node.clone(),
                    target: old.target.clone(),
                    rules: Vec::new(),
                });
            }
        }
    }
}

/// Returns whether a node stops cutting a peer that gets a rule against it. Then both cuts must be in force for a moment. Even if all
/// nodes changed at one instant, a packet could leave its sender before that, and reach its receiver after it.
fn moves_a_pair(earlier: &[NodePlan], later: &[NodePlan], cluster: Option<&Inventory>) -> bool {
    let address = |plan: &NodePlan| Some(cluster?.machine(&plan.node)?.address);
    let later_addresses: Vec<_> = later.iter().map(address).collect();
    for old in earlier {
        let own_address = address(old);
        let kept = later.iter().find(|new| new.target == old.target).map_or(&[][..], |new| &new.rules);
        let kept: Vec<_> = kept.iter().map(|rule| (rule, packets_of(rule))).collect();
        for rule in &old.rules {
            let packets = packets_of(rule);
            let same: Vec<_> =
                kept.iter().filter(|(_, of_new)| *of_new == packets).map(|(new, _)| *new).collect();
            for (peer, &peer_address) in later.iter().zip(&later_addresses) {
                if peer.target == old.target || !may_name(rule, peer_address) {
                    continue;
                }
                let still_cuts = same.iter().any(|new| match peer_address {
                    Some(_) => may_name(new, peer_address),
                    None => new.peers == rule.peers,
                });
                if !still_cuts && peer.rules.iter().any(|new| may_name(new, own_address)) {
                    return true;
                }
            }
        }
    }
    false
}

/// Without an address, any rule may mean the machine.
fn may_name(rule: &PlannedRule, machine: Option<IpAddr>) -> bool {
    rule.peers.is_empty()
        || machine.is_none_or(|address| rule.peers.iter().any(|peer| peer.contains(&address)))
}

/// Returns a rule without its peers, and without what it does to their packets.
fn packets_of(rule: &PlannedRule) -> PlannedRule {
    PlannedRule {
        direction: rule.direction,
        protocol: rule.protocol,
        ports: rule.ports.clone(),
        peer_ports: rule.peer_ports.clone(),
        flows: rule.flows,
        narrowing: rule.narrowing.clone(),
        addresses: rule.addresses.clone(),
        except: rule.except.clone(),
        interfaces: rule.interfaces.clone(),
        spared_interfaces: rule.spared_interfaces.clone(),
        ..PlannedRule::sample()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_spec::{
        cluster::Target,
        policy::{Roles, Targets, parse, resolve},
    };

    #[test]
    fn a_pair_moves_if_another_node_begins_to_cut_it() {
        let nodes = ["a", "b", "c"].iter().zip(1..).map(|(name, number)| {
            format!("[[node]]\nname = '{name}'\ntransport = 'netns:{name}'\naddress = '10.0.0.{number}'\n")
        });
        let cluster = Inventory::parse(&nodes.collect::<String>(), "x.toml").unwrap();
        let plan = |keys: &str| {
            let policy = parse("x", &format!("topology = [{{ {keys}, all_addresses = false }}]")).unwrap();
            resolve(&policy, &Targets { cluster: Some(&cluster), local: Target::Local }, &Roles::default())
                .unwrap()
                .nodes
        };
        let edge =
            |ends: &str, action: &str| plan(&format!("kind = 'edge', between = {ends}, action = '{action}'"));
        let one_way = |from: &str, to: &str, action: &str| {
            plan(&format!("kind = 'one-way', from = ['{from}'], to = ['{to}'], action = '{action}'"))
        };
        let isolate = plan("kind = 'isolate', node = 'a', action = 'drop'");
        for (earlier, later, moves) in [
            (edge("['a', 'b']", "drop"), isolate.clone(), false),
            (isolate.clone(), edge("['b', 'c']", "drop"), false),
            (edge("['a', 'b']", "drop"), edge("['a', 'c']", "reject"), false),
            (one_way("a", "b", "drop"), one_way("a", "b", "reject"), false),
            // The senders reject, and the receivers drop.
            (edge("['a', 'b']", "drop"), edge("['a', 'b']", "reject"), true),
            (edge("['a', 'b']", "reset"), isolate.clone(), true),
            (one_way("a", "b", "drop"), one_way("b", "a", "drop"), true),
        ] {
            assert_eq!(moves_a_pair(&earlier, &later, Some(&cluster)), moves, "{earlier:?}\n{later:?}");
        }
        assert!(moves_a_pair(&isolate, &edge("['b', 'c']", "drop"), None), "the addresses are unknown");
    }
}
