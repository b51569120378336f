//! The cuts in force for Prometheus.

use std::time::Duration;

use jiff::Timestamp;
use prometheus_client::registry::Unit;

use crate::{
    exposition::{by_verdict, count, since_1970, with},
    prometheus::{Exposition, Labels},
};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::cut::{CutStatus, RuleStatus, hiding_all};

/// Returns everything that `status` knows. `now` and `wall` are the same moment.
pub fn exposition(cuts: &[CutStatus], now: BootInstant, wall: Timestamp) -> Exposition {
    let mut out = Exposition::default();
    add_cuts(&mut out, cuts);
    add_state(&mut out, cuts, now);
    add_rules(&mut out, cuts, now, wall);
    out.gauge(
        "edges",
        None,
        "Edges of the cut, by the result of their probes.",
        cuts.iter().flat_map(|cut| by_verdict(&of_cut(cut), &cut.edges.iter())),
    );
    out
}

fn add_cuts(out: &mut Exposition, cuts: &[CutStatus]) {
    let in_force = cuts.iter().filter(|cut| !cut.expired && hiding_all(&cut.rules).is_empty()).count();
    out.gauge(
        "cuts_in_force",
        None,
        "Cuts that the kernel enforces, one for each node.",
        [(Vec::new(), count(in_force))],
    );
    out.info(
        "cut",
        "What each cut is, and where.",
        cuts.iter().map(|cut| {
            with(&of_cut(cut), [("target", cut.target.to_string()), ("description", cut.description.clone())])
        }),
    );
    out.info(
        "hook",
        "The interfaces and hooks where the cut is enforced.",
        cuts.iter().flat_map(|cut| {
            cut.hooks.iter().map(|hook| {
                let (interface, mode) = (hook.interface.clone(), hook.mode.clone());
                with(
                    &of_cut(cut),
                    [("interface", interface), ("hook", hook.hook.to_string()), ("mode", mode)],
                )
            })
        }),
    );
}

fn add_state(out: &mut Exposition, cuts: &[CutStatus], now: BootInstant) {
    let left = |cut: &CutStatus| if cut.expired { Duration::ZERO } else { cut.deadline.since(now) };
    out.gauge(
        "cut_lease_left",
        Some(Unit::Seconds),
        "Time until the cut expires.",
        cuts.iter().map(|cut| (of_cut(cut), left(cut).as_secs_f64())),
    );
    out.gauge(
        "cut_expired",
        None,
        "1 if the lease has ended and the cut is not removed yet; otherwise 0.",
        cuts.iter().map(|cut| (of_cut(cut), f64::from(cut.expired))),
    );
    let hidden: Vec<_> = cuts.iter().filter(|cut| !hiding_all(&cut.rules).is_empty()).collect();
    if !hidden.is_empty() {
        out.gauge(
            "cut_hidden",
            None,
            "1 for each cut whose packets other cuts decide first. It does not count as in force.",
            hidden.into_iter().map(|cut| (of_cut(cut), 1.0)),
        );
    }
    out.gauge(
        "cut_unenforced_interfaces",
        None,
        "Interfaces on which the cut should be in force and is not: they are open, or their program was detached.",
        cuts.iter().map(|cut| (of_cut(cut), count(cut.unenforced().len()))),
    );
}

fn add_rules(out: &mut Exposition, cuts: &[CutStatus], now: BootInstant, wall: Timestamp) {
    out.info(
        "rule",
        "What each rule does.",
        rules(cuts).map(|(cut, part, rule)| {
            let more = [("action", rule.rule.action.to_string()), ("words", rule.rule.to_string())];
            with(&of_rule(cut, part, rule), more)
        }),
    );
    out.counter(
        "rule_packets",
        None,
        "Packets that the rule hit.",
        rules(cuts).map(|(cut, part, rule)| (of_rule(cut, part, rule), rule.packets)),
    );
    out.counter(
        "rule",
        Some(Unit::Bytes),
        "Bytes of the packets that the rule hit, from the link layer on; with nft, from the IP header on.",
        rules(cuts).map(|(cut, part, rule)| (of_rule(cut, part, rule), rule.bytes)),
    );
    let moment = |at: BootInstant| since_1970(wall) - now.since(at).as_secs_f64();
    out.gauge(
        "rule_first_hit_timestamp",
        Some(Unit::Seconds),
        "When the rule hit its first packet, since 1970; unknown with nft.",
        rules(cuts).filter_map(|(cut, part, rule)| Some((of_rule(cut, part, rule), moment(rule.first?)))),
    );
    out.gauge(
        "rule_last_hit_timestamp",
        Some(Unit::Seconds),
        "When the rule hit its last packet so far, since 1970; unknown with nft.",
        rules(cuts).filter_map(|(cut, part, rule)| Some((of_rule(cut, part, rule), moment(rule.last?)))),
    );
}

/// Returns each rule with its cut, and its index in the cut.
fn rules(cuts: &[CutStatus]) -> impl Iterator<Item = (&CutStatus, usize, &RuleStatus)> {
    cuts.iter().flat_map(|cut| cut.rules.iter().enumerate().map(move |(part, rule)| (cut, part, rule)))
}

fn of_cut(cut: &CutStatus) -> Labels {
    vec![("cut", cut.id.to_string()), ("node", cut.node.clone())]
}

/// Returns the labels of a rule. Rules of the policy and parts of the cut count from 1, as in messages. A topology has many
/// parts.
fn of_rule(cut: &CutStatus, part: usize, rule: &RuleStatus) -> Labels {
    let (origin, part) = ((rule.rule.origin + 1).to_string(), (part + 1).to_string());
    with(&of_cut(cut), [("rule", origin), ("backend", rule.backend.to_string()), ("part", part)])
}
