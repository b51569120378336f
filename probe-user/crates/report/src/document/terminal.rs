//! Prints a document on a terminal.

use comfy_table::{CellAlignment, Color, presets};
use unicode_width::UnicodeWidthStr;

use super::{
    Block, Item, Note, Section, Table, Text, Tile, Verdict,
    table::Layout,
    text::{Emphasis, Font, Span},
};
use crate::{
    Paint, Tone,
    table::{bare, fit},
    text::trimmed,
};
use netsplit_base::visible::visible;

/// The width of the labels of notes, in columns. A longer label shifts its own text.
const LABEL: usize = 12;

/// A terminal, with its colours and its width.
#[derive(Clone, Copy)]
pub(crate) struct Terminal {
    pub paint: Paint,
    /// The width for tables. The command breaks longer sentences.
    pub width: u16,
}

impl Terminal {
    /// Returns a summary. It begins with an empty line, if its first block is a verdict, a heading or the figures.
    pub(crate) fn summary(self, blocks: &[Block]) -> String {
        let mut lines = Vec::new();
        for block in blocks.iter().filter(|block| !block.is_empty()) {
            let stands_apart = match block {
                Block::Table(table) => table.layout != Layout::List,
                _ => matches!(block, Block::Verdict(_) | Block::Heading(_) | Block::Figures(_)),
            };
            if stands_apart {
                lines.push(String::new());
            }
            lines.extend(self.block(block, ""));
        }
        trimmed(lines)
    }

    /// Returns the sections, each after an empty line.
    pub(crate) fn sections(self, sections: &[Section]) -> String {
        let mut lines = Vec::new();
        for section in sections.iter().filter(|section| section.has_text()) {
            lines.extend([String::new(), self.paint.bold(section.heading)]);
            for block in section.blocks.iter().filter(|block| !block.is_empty()) {
                if matches!(block, Block::Heading(_)) {
                    lines.push(String::new());
                }
                lines.extend(self.block(block, "  "));
            }
        }
        trimmed(lines)
    }

    /// Returns the lines of a block. `indent` stands before a paragraph.
    pub(crate) fn block(self, block: &Block, indent: &str) -> Vec<String> {
        match block {
            Block::Verdict(verdict) => self.verdict(verdict),
            Block::Heading(text) => vec![self.line("", &text.clone().strong())],
            Block::Paragraph(text) => vec![self.line(indent, text)],
            Block::List(items) => items.iter().flat_map(|item| self.item(item)).collect(),
            Block::Notes(notes) => notes.iter().flat_map(|note| self.note(note)).collect(),
            Block::Table(table) => self.table(table, "  "),
            Block::Figures(tiles) => tiles.iter().flat_map(|tile| self.tile(tile)).collect(),
            Block::Drawing(drawing) => drawing.in_terminal.iter().map(|line| self.line("", line)).collect(),
        }
    }

    /// Returns a text after `before`. Its further lines are indented, so that no foreign text can pass for a verdict.
    pub(crate) fn line(self, before: &str, text: &Text) -> String {
        let words: String = text.spans.iter().map(|span| self.span(span)).collect();
        format!("{before}{}", words.replace('\n', "\n    "))
    }

    fn span(self, span: &Span) -> String {
        let mut words = visible(&span.words).into_owned();
        if span.font == Font::Code {
            words = format!("`{words}`");
        }
        match (span.tone, span.emphasis) {
            (Some(tone), _) => self.paint.tone(&words, tone),
            (None, Some(Emphasis::Strong)) => self.paint.bold(&words),
            (None, _) => words,
        }
    }

    fn verdict(self, Verdict { word, tone, sentence, also }: &Verdict) -> Vec<String> {
        let first = Text::join([Text::from(word).tone(*tone), sentence.clone()], "  ");
        [&first].into_iter().chain(also).map(|line| self.line("", line)).collect()
    }

    fn item(self, item: &Item) -> Vec<String> {
        let mut lines = vec![self.line("  -  ", &item.text)];
        lines.extend(item.below.iter().map(|line| self.line("     ", line)));
        lines
    }

    fn note(self, note: &Note) -> Vec<String> {
        let label = note.label.clone().strong();
        let gap = " ".repeat(LABEL.saturating_sub(width_of(&label)) + 2);
        let mut lines = vec![self.line("  ", &(label + gap + note.text.clone()))];
        lines.extend(note.below.iter().map(|line| self.line(&" ".repeat(LABEL + 4), line)));
        lines
    }

    fn tile(self, Tile { name, term, value, limit, tone, note, needed, .. }: &Tile) -> Vec<String> {
        let mut number = Text::from(format!("{value:<16}"));
        if *tone != Tone::Step {
            number = number.tone(*tone);
        }
        let mut line = Text::from(format!("{name:<25} ")) + number + "  " + *term;
        if let Some(limit) = limit {
            line = line + format!("; the limit is {limit}");
        }
        let mut lines = vec![self.line("", &line)];
        if *needed {
            lines.push(self.line("    ", &note.into()));
        }
        lines
    }

    fn table(self, table: &Table, indent: &str) -> Vec<String> {
        let preset = match table.layout {
            Layout::Lines => return self.table_in_lines(table, indent),
            Layout::Columns | Layout::List => presets::NOTHING,
            Layout::Ruled => presets::UTF8_HORIZONTAL_ONLY,
        };
        let mut drawn = comfy_table::Table::new();
        drawn.load_style(preset);
        if table.layout != Layout::List {
            drawn.set_header(table.columns_in_text().map(|column| visible(&column.name)));
        }
        match self.paint {
            Paint::Colors => drawn.enforce_styling(),
            Paint::Plain => drawn.force_no_tty(),
        };
        for row in &table.rows {
            drawn.add_row(table.cells_in_text(row).map(|cell| coloured_cell(&cell.unfolded())));
        }
        for (drawn_column, column) in drawn.column_iter_mut().zip(table.columns_in_text()) {
            if column.has_numbers {
                drawn_column.set_cell_alignment(CellAlignment::Right);
            }
        }
        fit(&mut drawn, self.width.saturating_sub(u16::try_from(indent.len()).unwrap_or_default()));
        let text = if table.layout == Layout::Ruled { drawn.to_string() } else { bare(&drawn) };
        text.lines().map(|line| format!("{indent}{line}")).collect()
    }

    fn table_in_lines(self, table: &Table, indent: &str) -> Vec<String> {
        let mut widths = vec![0; table.columns.len()];
        for row in &table.rows {
            for (width, cell) in widths.iter_mut().zip(table.cells_in_text(row)) {
                *width = width_of(&cell.unfolded()).max(*width);
            }
        }
        let mut lines = Vec::new();
        for row in &table.rows {
            let mut cells = Vec::new();
            for ((cell, column), width) in table.cells_in_text(row).zip(table.columns_in_text()).zip(&widths)
            {
                let text = cell.unfolded();
                let padding = Text::from(" ".repeat(width - width_of(&text)));
                cells.push(if column.has_numbers { padding + text } else { text + padding });
            }
            lines.push(self.line(indent, &Text::join(cells, "  ")));
        }
        lines
    }
}

fn plain(text: &Text) -> String {
    let terminal = Terminal { paint: Paint::Plain, width: u16::MAX };
    text.spans.iter().map(|span| terminal.span(span)).collect()
}

fn width_of(text: &Text) -> usize {
    plain(text).width()
}

/// A cell has one colour: that of its beginning.
fn coloured_cell(text: &Text) -> comfy_table::Cell {
    let cell = comfy_table::Cell::new(plain(text));
    match text.spans.first().and_then(|span| span.tone) {
        None => cell,
        Some(Tone::Good) => cell.fg(Color::Green),
        Some(Tone::Bad | Tone::Alarm) => cell.fg(Color::Red),
        Some(Tone::Change) => cell.fg(Color::Yellow),
        Some(Tone::Cut) => cell.fg(Color::Magenta),
        Some(Tone::Step) => cell.fg(Color::DarkGrey),
    }
}
