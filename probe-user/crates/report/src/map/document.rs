//! The document of a map.

use super::{
    cell,
    classes::{self, Classes},
    findings::Finding,
    summary, tables, top,
};
use crate::{
    document::{Block, Document, Link, OnPage, Section, Text},
    environment::{facts_of_run, table_of_facts},
};
use netsplit_run::map::{CutResult, MapResult};

pub(super) fn document(result: &MapResult) -> Document {
    let classes = Classes::of(result);
    let sections = vec![
        Section::new("now", "Why these cuts hurt now", harm_now(result)),
        Section::new(
            "latent",
            "Why these cuts hurt at the next failover",
            harm_at_a_failover(result, &classes),
        ),
        Section::new("safe", classes::SAFE, vec![next_failovers(&classes.safe)]),
        Section::new("open", classes::OPEN, vec![next_failovers(&classes.open)]),
        Section::new("flows", "All connections", tables::flows(result)),
        Section::new("partitions", "All partitions that were tried", vec![tables::partitions(result)]),
        Section::new("environment", "What it ran on", vec![environment(result)]).on_page(OnPage::Folded),
    ];
    Document {
        title: format!("The map of {}", summary::subject(result)).into(),
        subtitle: summary::machines(result).into(),
        summary: top::blocks(result, &classes),
        sections,
    }
}

/// Explains the flows and the smallest partitions that hurt, the worst first.
fn harm_now(result: &MapResult) -> Vec<Block> {
    let mut findings = Finding::flows(result);
    findings.extend(Finding::partitions(result));
    findings.sort_by_key(Finding::grade);
    findings.iter().flat_map(|finding| finding.blocks(&result.machines)).collect()
}

fn harm_at_a_failover(result: &MapResult, classes: &Classes<'_>) -> Vec<Block> {
    if classes.latent.is_empty() {
        return Vec::new();
    }
    let mut blocks = vec![Block::paragraph("Clients can write under these cuts, until the leader fails.")];
    for cut in &classes.latent {
        blocks.extend(Finding::of(cut).blocks(&result.machines));
    }
    blocks
}

/// Lists cuts with what the loss of the leader did under each.
fn next_failovers(cuts: &[&CutResult]) -> Block {
    let mut items = Vec::new();
    for cut in cuts {
        let words = match cut.at_next_failover() {
            Some(next) => cell::of_cut(&next),
            None => "the next failover was not tried".to_owned(),
        };
        items.push(Text::from(&cut.title).link(Link::Anchor(cut.id.clone())) + ": " + words);
    }
    Block::list(items)
}

fn environment(result: &MapResult) -> Block {
    let mut facts = result.environment.as_ref().map_or_default(facts_of_run);
    if let Some(begun) = result.begun {
        facts.push(("begun".to_owned(), format!("{begun:.0}")));
    }
    table_of_facts(&facts)
}
