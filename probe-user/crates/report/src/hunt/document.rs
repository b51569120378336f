//! The document of a hunt.

use std::path::Path;

use super::{FINDS, file, map, top};
use crate::{
    Tone,
    directory::link,
    document::{Block, Document, Link, Section, Text},
    environment::{facts_of_run, table_of_facts},
    figures,
    lanes::lanes,
    page::{Chart, Panel, chart},
    verdict::warnings_in_words,
};
use netsplit_run::migration::story_for_people;
use netsplit_run::{
    hunt::{Find, HuntResult},
    recorder::{EVENTS_FILE, read_events},
};
use netsplit_spec::document::counted;

/// `directory` has the journal with the warnings, and the records that the charts are drawn from.
pub(super) fn document(result: &HuntResult, directory: &Path) -> Document {
    let subtitle = match result.begun {
        Some(begun) => Text::code(&result.id) + format!(", begun {begun:.0}"),
        None => Text::default(),
    };
    Document {
        title: format!("A hunt: {}", counted(result.finds.len(), "finding")).into(),
        subtitle,
        summary: top::blocks(result, super::warned(directory).as_deref()),
        sections: sections(result, Some(directory)),
    }
}

/// Without the hunt's directory, the sections have no charts.
pub(super) fn sections(result: &HuntResult, directory: Option<&Path>) -> Vec<Section> {
    let mut finds = Vec::new();
    for find in &result.finds {
        finds.extend(finding(find));
        if let Some(directory) = directory {
            finds.push(chart_of(find, directory));
        }
    }
    let facts = result.environment.as_ref().map_or_default(facts_of_run);
    vec![
        Section::new("worst", "The worst results of all findings", worst(result)),
        Section::new("finds", "Findings, the worst first", finds),
        Section::new("map", "Cuts that were tried", map::blocks(result)),
        Section::new("time", "How the time was spent", time_spent(result)),
        Section::new("environment", "What it ran on", vec![table_of_facts(&facts)]),
    ]
}

fn worst(result: &HuntResult) -> Vec<Block> {
    // A single finding has the same figures below its heading.
    if result.finds.len() < 2 {
        return Vec::new();
    }
    let runs =
        result.finds.iter().map(|find| (find.id.as_str(), Some(find.directory.as_str()), &find.figures));
    vec![Block::Figures(figures::worst(&runs))]
}

fn finding(find: &Find) -> Vec<Block> {
    let mut blocks = vec![
        Block::heading(format!("{}: {}", find.id, find.title)),
        Block::paragraph(format!("{}. {}.", story_for_people(&find.harm), top::how_often(find))),
        Block::Figures(figures::of_find(&find.figures, &find.directory)),
    ];
    for warning in warnings_in_words(&find.figures.warnings) {
        blocks
            .push(Block::Paragraph((Text::from("WARNING  ") + Text::with_code(&warning)).tone(Tone::Change)));
    }
    let run = Text::from(format!("run {}", find.directory)).link(Link::Report(find.directory.clone()));
    let scenario = Text::from(format!("{FINDS}/{}", file(find)))
        .link(Link::InFolder { folder: FINDS, file: file(find) });
    blocks.push(Block::Paragraph(
        Text::from("The worst is ") + run + ". The scenario " + scenario + " repeats it.",
    ));
    if !find.variants.is_empty() {
        blocks.push(Block::paragraph("Other faults with the same result:"));
        let variants = find.variants.iter();
        blocks.push(Block::list(
            variants.map(|variant| Text::from(&variant.title).link(Link::Report(variant.directory.clone()))),
        ));
    }
    blocks
}

fn chart_of(find: &Find, directory: &Path) -> Block {
    let events = read_events(&directory.join(&find.directory).join(EVENTS_FILE)).unwrap_or_default();
    let events_in = link(&find.directory, "report.html");
    Block::drawing(chart(&Chart {
        id: &format!("time-{}", find.id),
        label: &format!("The worst run of {}", find.id),
        zero: "Second 0 is the first packet that a cut hit, or the first action.",
        panels: &[Panel { lanes: lanes(&events), events_in, ..Panel::default() }],
    }))
}

fn time_spent(result: &HuntResult) -> Vec<Block> {
    let mut blocks = Vec::new();
    if result.runs > 0 {
        let percent = 100.0 * result.time.steps_s / (result.time.steps_s + result.time.around_s);
        blocks.push(Block::paragraph(format!(
            "The faults and failovers took {percent:.0} % of the time. The rest went to set-up, checks and recovery."
        )));
    }
    if let Some(pause_s) = result.pause_s {
        blocks.push(Block::paragraph(format!(
            "Without a fault, the longest pause of writes was {pause_s:.1} s (median)."
        )));
    }
    blocks
}
