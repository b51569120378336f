//! The section on cuts: their counters, and what the probes prove about each edge.

use std::collections::BTreeMap;

use super::document::{RunData, event_link};
use crate::{
    document::{Block, Column, Link, Note, Table, Text},
    timeline::signed,
    traffic::TrafficTable,
    verdict::edge_tone,
};
use netsplit_check::verdict::{RuleResult, proof};
use netsplit_history::hits;
use netsplit_protocol::events::EventKind;

const KEY_OF_THE_PROOF: &str = "CONFIRMED: a probe met exactly this fault, and the rule counted it; PARTLY: so it was for some of its rules or \
    ports, or a port had no real traffic; UNPROVEN: its rule was hit, but nothing shows the effect on this pair; NO-TRAFFIC: its rule was not \
    hit; LEAKED: something got through.";

pub(super) fn blocks(run: &RunData<'_>) -> Vec<Block> {
    let mut blocks = vec![Block::Table(counters(run))];
    if let Some(traffic) = TrafficTable::of_run(run.result) {
        blocks.push(Block::heading("Who was hit"));
        blocks.extend(traffic.blocks());
    }
    if proof::rows(run.result).next().is_some() {
        blocks.extend(proof_of_each_pair(run));
    }
    blocks
}

fn counters(run: &RunData<'_>) -> Table {
    let names = ["Node", "Rule", "Hook"].map(Column::from);
    let numbers = ["Packets", "Bytes", "First hit", "Last hit"].map(Column::numbers);
    let mut table = Table::new("Cuts", names.into_iter().chain(numbers));
    for (cut, [first, last]) in run.result.cuts.iter().zip(counted(run)) {
        table.add([
            Text::from(&cut.node),
            Text::from(&cut.rule),
            Text::from(if cut.hook.is_empty() { &cut.backend } else { &cut.hook }),
            Text::from(cut.packets.to_string()).link(last.map(Link::Event)),
            Text::from(cut.bytes.to_string()),
            moment(cut.first_hit_s, first),
            moment(cut.last_hit_s, last),
        ]);
    }
    table
}

fn moment(at_s: Option<f64>, line: Option<usize>) -> Text {
    match at_s {
        Some(at_s) => Text::from(format!("{} s", signed(at_s))).link(line.map(Link::Event)),
        None => "–".into(),
    }
}

fn proof_of_each_pair(run: &RunData<'_>) -> Vec<Block> {
    let mut notes = Vec::new();
    let has_several_rules = run.result.cuts.iter().any(|cut| cut.rule != run.result.cuts[0].rule);
    for line in proof::lines(run.result) {
        let label = Text::from(line.proven.to_string()).tone(edge_tone(line.proven));
        let mut note = Note::new(label, format!("{}: {}", line.edge, line.why));
        if has_several_rules {
            note.below.push(Text::from(line.rules).small());
        }
        notes.push(note);
    }
    let key = match probes(run)[..] {
        [] => Text::from(KEY_OF_THE_PROOF),
        [only] => Text::from(KEY_OF_THE_PROOF) + " Probes: " + event_link(only) + ".",
        [first, .., last] => {
            Text::from(KEY_OF_THE_PROOF) + " Probes: " + event_link(first) + " to " + event_link(last) + "."
        }
    };
    vec![Block::heading("Proof for each pair of hosts"), Block::Notes(notes), Block::Paragraph(key.small())]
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
