//! The section on cuts: their counters, and what the probes prove about each edge.

use std::collections::BTreeMap;

use maud::{Markup, html};

use super::RunData;
use crate::{
    page::{figure, table},
    timeline::signed,
    traffic::{self, TrafficTable},
    verdict::edge_tone,
};
use netsplit_judge::{
    record::hits,
    verdict::{RuleResult, proof},
};
use netsplit_model::events::EventKind;

pub(super) fn section(run: &RunData<'_>) -> Markup {
    let at = |at_s: Option<f64>, line: Option<usize>| {
        html! { @if let Some(at_s) = at_s { (figure(format!("{} s", signed(at_s)), line)) } @else { "–" } }
    };
    let rows = html! {
        @for (cut, [first, last]) in run.result.cuts.iter().zip(counted(run)) {
            tr {
                th scope="row" { (cut.node) }
                td { (cut.rule) }
                td { (cut.hook) }
                td.n { (figure(cut.packets, last)) }
                td.n { (cut.bytes) }
                td.n { (at(cut.first_hit_s, first)) }
                td.n { (at(cut.last_hit_s, last)) }
            }
        }
    };
    let edges = html! {
        @for line in proof::lines(run.result) {
            tr {
                th scope="row" { (line.edge) }
                td class={ "nowrap " (edge_tone(line.proven).class()) } { (line.proven) }
                td { (line.rules) }
                td { (line.why) }
            }
        }
    };
    html! {
        (table("Cuts", &["Node", "Rule", "Hook", ">Packets", ">Bytes", ">First hit", ">Last hit"], &rows))
        @if let Some(traffic) = TrafficTable::of_run(run.result) { (who_was_hit(&traffic)) }
        @if proof::rows(run.result).next().is_some() {
            h3 { "Proof for each pair of hosts" }
            p.quiet {
                "CONFIRMED: a probe met exactly this fault, and the rule "
                "counted it; PARTLY: so it was for some of its rules or ports, or a port had no real traffic; UNPROVEN: its rule was hit, but nothing shows the effect on "
                "this pair; NO-TRAFFIC: its rule was not hit; LEAKED: something got through."
                @let probes = probes(run);
                @if let (Some(first), Some(last)) = (probes.first(), probes.last()) {
                    " Probes: " (figure(format!("line {first}"), Some(*first)))
                    @if probes.len() > 1 { " to " (figure(format!("line {last}"), Some(*last))) }
                    "."
                }
            }
            (table("Proof for each pair of hosts", &["Hosts", "Verdict", "Rule", "Why"], &edges))
        }
    }
}

fn who_was_hit(traffic: &TrafficTable) -> Markup {
    let [node, rule, peer, port, real, own] = TrafficTable::COLUMNS;
    let rows = html! {
        @for [node, rule, peer, port, real, own] in &traffic.rows {
            tr { th scope="row" { (node) } td { (rule) } td { (peer) } td { (port) } td.n { (real) } td.n { (own) } }
        }
    };
    html! {
        h3 { (traffic::HEADING) }
        (table(traffic::HEADING, &[node, rule, peer, port, &format!(">{real}"), &format!(">{own}")], &rows))
        @for note in &traffic.notes { p.quiet { (note) } }
    }
}

/// Returns for each rule of the run the lines of the events with its cut's first hit on its node, and with the last counters.
fn counted(run: &RunData<'_>) -> Vec<[Option<usize>; 2]> {
    let mut lines = BTreeMap::new();
    for event in run.ordered {
        for hit in hits(event) {
            lines.entry((event.node.as_deref(), &hit.cut)).or_insert([event.line; 2])[1] = event.line;
        }
    }
    let of = |cut: &RuleResult| lines.get(&(Some(cut.node.as_str()), &cut.cut)).copied().unwrap_or_default();
    run.result.cuts.iter().map(of).collect()
}

fn probes(run: &RunData<'_>) -> Vec<usize> {
    let probes = run.ordered.iter().filter(|event| event.kind() == EventKind::Probe);
    probes.filter_map(|event| event.line).collect()
}

/// Returns the lines of the events that this section links to.
pub(super) fn lines(run: &RunData<'_>) -> Vec<usize> {
    counted(run).into_iter().flatten().flatten().chain(probes(run)).collect()
}
