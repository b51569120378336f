//! Every kind of line that was new in the longest outage, by phase and by machine.

use crate::{
    document::{Block, Column, Table, Text},
    summary::length,
    timeline::signed,
};
use netsplit_base::clock::in_seconds;
use netsplit_check::causes::{Phase, Quote};

pub(super) const ID: &str = "lines";

const KEY: &str = "The run did not have these lines before its fault. Each row has the first of the lines that differ only in numbers. The most \
    telling ones are bold. \"Line\" is the place in `events.jsonl`.";

pub(super) fn has_any(phases: &[Phase]) -> bool {
    phases.iter().any(|phase| !phase.lines.is_empty())
}

pub(super) fn blocks(phases: &[Phase]) -> Vec<Block> {
    if !has_any(phases) {
        return Vec::new();
    }
    let quoted: Vec<&Quote> = phases.iter().flat_map(|phase| &phase.evidence).collect();
    let mut blocks = vec![Block::Paragraph(Text::with_code(KEY))];
    for phase in phases.iter().filter(|phase| !phase.lines.is_empty()) {
        let (from, lasted) = (signed(phase.from_s), in_seconds(length(phase)));
        let title = format!("From {from} s, for {lasted}: {}", phase.state.in_words());
        blocks.push(Block::heading(&title));
        blocks.push(Block::Table(table(&title, phase, &quoted)));
    }
    blocks
}

/// `quoted` are the lines that the summary shows.
fn table(title: &str, phase: &Phase, quoted: &[&Quote]) -> Table {
    let [first, times, line] = ["First", "Times", "Line"].map(Column::numbers);
    let mut table = Table::new(title, ["Machine".into(), first, times, "Source".into(), "Text".into(), line]);
    table.class = "log";
    let mut lines: Vec<&Quote> = phase.lines.iter().collect();
    lines.sort_by_key(|line| (line.nodes.is_empty(), line.nodes.first()));
    for line in lines {
        let text = Text::from(&line.text);
        let is_quoted = quoted.iter().any(|quote| quote.line == line.line);
        table.add([
            Text::from(line.nodes.first().map_or("Clients and requests", String::as_str)),
            Text::from(format!("{} s", signed(line.at_s))),
            Text::from(format!("{}{}", if line.at_least { "≥ " } else { "" }, line.times)),
            Text::from(&line.source),
            if is_quoted { text.strong() } else { text },
            Text::from(line.line.map_or_default(|number| number.to_string())),
        ]);
    }
    table
}
