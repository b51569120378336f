//! What nft cannot enforce exactly on a host.

use super::{
    firewall::{forwards, sets_priority},
    hook::{Hook, is_of_sockets},
};
use crate::backend::links::Links;
use netsplit_host::within;
use netsplit_spec::{
    policy::{Direction, NodePlan, PlannedRule},
    proof::{CutDoubt, DoubtKind},
};

/// Returns a doubt for each rule that nft enforces otherwise than it says. A node that cannot be read has none.
pub(in crate::backend) fn doubts(node: &NodePlan) -> Vec<CutDoubt> {
    within(&node.target, || [unanswered(node), undropped(node)].concat()).unwrap_or_default()
}

/// Returns whether the calling thread's network namespace may pass on the packets of other hosts.
pub(crate) fn forwards_packets() -> bool {
    let Ok(links) = Links::read() else { return true };
    may_forward(&links)
}

fn may_forward(links: &Links) -> bool {
    // A container forwards by default, and has only `lo` and one other interface.
    links.has_switch() || links.iter().filter(|link| link.is_up).count() > 2 && forwards()
}

/// Names each rule that should answer the packets which the node only passes on, where netfilter cannot.
fn unanswered(node: &NodePlan) -> Vec<CutDoubt> {
    let answers_others = |rule: &&PlannedRule| {
        rule.action.answers() && !is_of_sockets(rule) && rule.narrowing.process.is_none()
    };
    let rules: Vec<_> = node.rules.iter().filter(answers_others).collect();
    if rules.is_empty() {
        return Vec::new();
    }
    let Ok(links) = Links::read() else { return Vec::new() };
    let mut all = Vec::new();
    for rule in rules {
        let (kind, what) = if rule.direction != Direction::In && may_forward(&links) {
            (DoubtKind::ForwardedPacketsLeave, "lets forwarded packets leave, such as those of containers")
        } else if links.has_switch() {
            (DoubtKind::UnansweredFrames, "may drop the frames that a bridge forwards without an answer")
        } else {
            continue;
        };
        all.push(kind.saying(format!(
            "on {}, rule {} {what}, because nft enforces it; `--backend tc` answers them",
            node.node,
            rule.origin + 1
        )));
    }
    all
}

/// Names each rule that drops departures, if a firewall may change their priority. The egress hook knows them only by that.
fn undropped(node: &NodePlan) -> Vec<CutDoubt> {
    let rules: Vec<_> = node.rules.iter().filter(|rule| Hook::of(rule).contains(&Hook::Leaving)).collect();
    if rules.is_empty() || !sets_priority() {
        return Vec::new();
    }
    let mut all = Vec::new();
    for rule in rules {
        all.push(DoubtKind::ClassifiedPacketsLeave.saying(format!(
            "on {}, rule {} may let packets leave whose priority the firewall sets, as by CLASSIFY, because nft enforces it; \
             `--backend tc` drops them",
            node.node,
            rule.origin + 1
        )));
    }
    all
}
