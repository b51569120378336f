//! Prints a document as Markdown.

use super::{
    Block, Document, Link, Table, Text, Tile,
    text::{Emphasis, Font, Span},
};
use crate::directory::link;

pub(crate) fn markdown(document: &Document) -> String {
    let mut parts = vec![format!("# {}", inline(&document.title)), paragraph(&document.subtitle)];
    parts.extend(blocks(&document.summary, "##"));
    for section in document.sections.iter().filter(|section| section.has_text()) {
        parts.push(format!("## {}", section.heading));
        parts.extend(blocks(&section.blocks, "###"));
    }
    parts.retain(|part| !part.is_empty());
    parts.join("\n\n") + "\n"
}

/// `level` begins a heading.
fn blocks(blocks: &[Block], level: &str) -> Vec<String> {
    let mut parts = Vec::new();
    for block in blocks.iter().filter(|block| !block.is_empty()) {
        match block {
            Block::Verdict(verdict) => {
                parts.push(paragraph(&verdict.sentence.clone().strong()));
                parts.extend(verdict.also.iter().map(paragraph));
            }
            Block::Heading(text) => parts.push(format!("{level} {}", inline(text))),
            Block::Paragraph(text) => parts.push(paragraph(text)),
            Block::List(items) => parts.push(lines(items.iter().map(|one| item(&one.text, &one.below)))),
            Block::Notes(notes) => {
                let mut items = Vec::new();
                for note in notes {
                    items.push(item(&(note.label.clone().strong() + ": " + note.text.clone()), &note.below));
                }
                parts.push(lines(items));
            }
            Block::Table(one) => parts.push(table(one)),
            Block::Figures(tiles) => {
                parts.push(format!("| | | |\n|---|---:|---|\n{}", lines(tiles.iter().map(tile))));
            }
            Block::Drawing(drawing) => parts.push(paragraph(&drawing.in_markdown)),
        }
    }
    parts
}

fn lines(lines: impl IntoIterator<Item = String>) -> String {
    lines.into_iter().collect::<Vec<_>>().join("\n")
}

fn item(text: &Text, below: &[Text]) -> String {
    let mut all = vec![format!("- {}", paragraph(text))];
    all.extend(below.iter().map(|line| format!("  - {}", paragraph(line))));
    lines(all)
}

fn table(table: &Table) -> String {
    let alignments: String =
        table.columns_in_text().map(|column| if column.has_numbers { "---:|" } else { "---|" }).collect();
    let mut all =
        vec![row(table.columns_in_text().map(|column| Text::from(&column.name))), format!("|{alignments}")];
    for one in &table.rows {
        all.push(row(table.cells_in_text(one).map(super::Cell::unfolded)));
    }
    lines(all)
}

fn tile(tile: &Tile) -> String {
    row([format!("{} ({})", tile.name, tile.term).into(), Text::from(&tile.value).strong(), tile.remarks()])
}

fn row(cells: impl IntoIterator<Item = Text>) -> String {
    // In a table, a bar ends the cell even within code.
    let cells: Vec<_> = cells.into_iter().map(|cell| inline(&cell).trim().replace('|', "\\|")).collect();
    format!("| {} |", cells.join(" | "))
}

/// Returns a text that begins a line. Its first character must not begin a heading, a list, a quotation or a fence.
fn paragraph(text: &Text) -> String {
    let line = inline(text).trim().to_owned();
    let digits = line.len() - line.trim_start_matches(|character: char| character.is_ascii_digit()).len();
    let (number, rest) = line.split_at(digits);
    let begins_block = if number.is_empty() {
        let is_signed_number = rest.starts_with(['-', '+']) && rest[1..].starts_with(char::is_numeric);
        rest.starts_with(['#', '>', '-', '+', '=']) && !is_signed_number
    } else {
        rest.starts_with(". ") || rest.starts_with(") ") || rest == "." || rest == ")"
    };
    if begins_block { format!("{number}\\{rest}") } else { line }
}

/// Returns a text on one line.
fn inline(text: &Text) -> String {
    let mut line = String::new();
    for spans in text.spans.chunk_by(|one, next| one.emphasis == next.emphasis && one.link == next.link) {
        let mut words = String::new();
        for same_font in spans.chunk_by(|one, next| (one.font == Font::Plain) == (next.font == Font::Plain)) {
            words += &escaped(same_font);
        }
        if let Some(address) = spans[0].link.as_ref().and_then(address) {
            words = format!("[{words}]({address})");
        }
        if spans[0].emphasis == Some(Emphasis::Strong) {
            words = strong(&words);
        }
        // `![…](…)` would load a picture.
        if words.starts_with('[') && line.ends_with('!') {
            line.insert(line.len() - 1, '\\');
        }
        line += &words;
    }
    line
}

/// Keeps the spaces at both ends outside, because `** a**` is not bold.
fn strong(words: &str) -> String {
    let inner = words.trim();
    if inner.is_empty() { words.to_owned() } else { words.replacen(inner, &format!("**{inner}**"), 1) }
}

fn address(to: &Link) -> Option<String> {
    match to {
        Link::Report(directory) => Some(link(directory, "report.md")),
        Link::InFolder { folder, file } => Some(link(folder, file)),
        Link::Web(address) => {
            Some(address.replace('(', "%28").replace(')', "%29").replace('<', "%3C").replace('\\', "%5C"))
        }
        Link::Anchor(_) | Link::Event(_) | Link::Pin(_) => None,
    }
}

/// Escapes spans that are all plain, or all code.
fn escaped(spans: &[Span]) -> String {
    let words: String = spans.iter().map(|span| span.words.as_str()).collect();
    if spans[0].font == Font::Plain { plain(&words) } else { code(&words) }
}

fn plain(words: &str) -> String {
    let mut plain = String::with_capacity(words.len());
    let is_entity = |rest: &str| rest.split_once(';').is_some_and(|(name, _)| !name.contains(' '));
    let is_within_a_word = |at: usize| {
        words[..at].ends_with(char::is_alphanumeric) && words[at + 1..].starts_with(char::is_alphanumeric)
    };
    for (at, character) in words.char_indices() {
        match character {
            '\n' => plain.push_str("<br>"),
            '\r' => plain.push(' '),
            // Not every reader of Markdown takes a backslash before these two.
            '<' => plain.push_str("&lt;"),
            '&' if is_entity(&words[at..]) => plain.push_str("&amp;"),
            // Within a word, such as `loop_wait`, it begins no emphasis.
            '_' if is_within_a_word(at) => plain.push('_'),
            '*' | '_' | '~' | '`' | '\\' | '[' | ']' => plain.extend(['\\', character]),
            _ => plain.push(character),
        }
    }
    plain
}

/// Puts more backticks around the code than it has in a row.
fn code(words: &str) -> String {
    let words = words.replace(['\n', '\r'], " ");
    let longest = words.split(|character| character != '`').map(str::len).max().unwrap_or(0);
    let fence = "`".repeat(longest + 1);
    let space = if longest > 0 { " " } else { "" };
    format!("{fence}{space}{words}{space}{fence}")
}
