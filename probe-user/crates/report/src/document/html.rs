//! Prints a document as a self-contained page.

use maud::{Html, Output, ToHtml, html};

use super::{
    Block, Cell, Column, Document, Link, OnPage, Table, Text, Tile,
    text::{Emphasis, Font, Span},
};
use crate::{Tone, directory::link, page};

pub(crate) fn html(document: &Document) -> String {
    let header = html! {
        div.head {
            h1 { (document.title) }
            @if !document.subtitle.is_empty() { p.asked { (document.subtitle) } }
        }
        @for one in &document.summary { (block(one, Level::Summary)) }
    };
    let mut sections = Vec::new();
    for section in &document.sections {
        if section.blocks.iter().all(Block::is_empty) {
            continue;
        }
        let body = html! { @for one in &section.blocks { (block(one, Level::Section)) } };
        let plain = page::Section::new(section.id, section.heading, body);
        sections.push(match section.on_page {
            OnPage::Plain => plain,
            OnPage::Open => plain.folded(true),
            OnPage::Folded => plain.folded(false),
        });
    }
    page::page(&document.title.words(), &header, &sections)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Level {
    Summary,
    Section,
}

fn block(block: &Block, level: Level) -> Html {
    html! {
        @if !block.is_empty() {
            @match block {
                Block::Verdict(verdict) => div class={ "verdict brief " (verdict.tone.class()) } {
                    p.sentence { (verdict.sentence) }
                    @if !verdict.also.is_empty() { p.told { @for line in &verdict.also { (line) " " } } }
                },
                Block::Heading(text) => @if level == Level::Summary { h2 { (text) } } @else { h3 { (text) } },
                Block::Paragraph(text) => p { (text) },
                Block::List(items) => ul { @for item in items { li { (item.text) (below(&item.below)) } } },
                Block::Notes(notes) => dl.notes {
                    @for note in notes {
                        dt { (note.label) }
                        dd { (note.text) (below(&note.below)) }
                    }
                },
                Block::Table(one) => div class=[class(one.class)] { (table(one)) },
                Block::Figures(tiles) => dl.tiles { @for one in tiles { (tile(one)) } },
                Block::Drawing(drawing) => (drawing.on_page),
            }
        }
    }
}

fn class(name: &str) -> Option<&str> {
    if name.is_empty() { None } else { Some(name) }
}

fn below(lines: &[Text]) -> Html {
    html! { @for line in lines { " " div.below { (line) } } }
}

fn tile(tile: &Tile) -> Html {
    let Tile { name, term, value, tone, link, .. } = tile;
    html! {
        div class=(tone.class()) {
            dt { (name) " (" (term) ")" }
            dd.value { (Text::from(value).link(link.clone())) }
            dd.note { (tile.remarks()) }
        }
    }
}

fn table(table: &Table) -> Html {
    html! {
        // This lets readers without a mouse scroll the table with the arrow keys.
        div.wide role="region" aria-label=(table.label) tabindex="0" {
            table {
                @if table.columns.iter().any(|column| !column.name.is_empty()) {
                    thead { tr { @for column in &table.columns {
                        @if column.name.is_empty() { td {} } @else { th.n[column.has_numbers] scope="col" { (column.name) } }
                    } } }
                }
                tbody { @for row in &table.rows {
                    tr id=[&row.id] class=[row.tone.map(Tone::class)] {
                        @for (index, (one, column)) in row.cells.iter().zip(&table.columns).enumerate() { (cell(one, column, index == 0)) }
                    }
                } }
            }
        }
    }
}

/// The first cell is the heading of its row, unless it has a number.
fn cell(cell: &Cell, column: &Column, is_first: bool) -> Html {
    let class = class(if column.has_numbers { "n" } else { cell.class });
    let content = html! {
        @if cell.folded.is_empty() { (cell.text) }
        @else { details { summary { (cell.text) } @for line in &cell.folded { p { (line) } } } }
    };
    html! {
        @if is_first && !column.has_numbers { th scope="row" class=[class] { (content) } } @else { td class=[class] { (content) } }
    }
}

/// A drawing can have a text, too.
impl ToHtml for Text {
    fn append_html_to(&self, output: &mut Output) {
        let look_the_same = |one: &Span, next: &Span| {
            (one.emphasis, one.tone, &one.link) == (next.emphasis, next.tone, &next.link)
        };
        for spans in self.spans.chunk_by(look_the_same) {
            output.push(styled(spans));
        }
    }
}

/// Returns spans that differ only in their font.
fn styled(spans: &[Span]) -> Html {
    let mut markup = html! {
        @for span in spans {
            @if span.font == Font::Plain {
                @for (index, line) in span.words.split('\n').enumerate() { @if index > 0 { br; } (line) }
            } @else { code { (span.words) } }
        }
    };
    if let Some(to) = &spans[0].link {
        markup = linked(&markup, to);
    }
    let tone = spans[0].tone.map(Tone::class);
    html! {
        @match spans[0].emphasis {
            Some(Emphasis::Strong) => strong class=[tone] { (markup) },
            Some(Emphasis::Small) => small class=(tone.unwrap_or("quiet")) { (markup) },
            Some(Emphasis::Advice) => span.advice { (markup) },
            None => @if let Some(tone) = tone { span class=(tone) { (markup) } } @else { (markup) },
        }
    }
}

fn linked(words: &Html, to: &Link) -> Html {
    html! {
        @match to {
            Link::Report(directory) => a href=(link(directory, "report.html")) { (words) },
            Link::InFolder { folder, file } => a href=(link(folder, file)) { (words) },
            Link::Web(address) => a href=(address) { (words) },
            Link::Anchor(id) => a href={ "#" (id) } { (words) },
            Link::Event(line) => a.figure href={ "#event-" (line) } title={ "line " (line) " of events.jsonl" } { (words) },
            Link::Pin(id) => a href={ "#" (id) } data-pin=(id) title="Show the moment in the picture" { (words) },
        }
    }
}
