//! A table of a document.

use super::Text;
use crate::Tone;

pub(crate) struct Table {
    /// What it shows, for screen readers.
    pub label: String,
    pub columns: Vec<Column>,
    pub rows: Vec<Row>,
    pub layout: Layout,
    /// A CSS class for the page. It can be empty.
    pub class: &'static str,
}

/// How a terminal shows a table.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Layout {
    /// With its headings. Cells wrap at the terminal's width.
    Columns,
    /// The same with a line between the rows, for cells of several lines.
    Ruled,
    /// One line for each row, without headings.
    Lines,
    /// Without headings, and directly below the block before it. Cells wrap.
    List,
}

impl Table {
    pub(crate) fn new(label: &str, columns: impl IntoIterator<Item = impl Into<Column>>) -> Self {
        let columns = columns.into_iter().map(Into::into).collect();
        Self { label: label.to_owned(), columns, rows: Vec::new(), layout: Layout::Columns, class: "" }
    }

    /// Makes a table of names and their values.
    pub(crate) fn of_facts(label: &str, facts: &[(String, String)]) -> Self {
        let mut table = Self::new(label, ["", ""]).in_lines();
        for (name, value) in facts {
            table.add([name, value]);
        }
        table
    }

    pub(crate) fn ruled(self) -> Self {
        Self { layout: Layout::Ruled, ..self }
    }

    pub(crate) fn in_lines(self) -> Self {
        Self { layout: Layout::Lines, ..self }
    }

    pub(crate) fn listed(self) -> Self {
        Self { layout: Layout::List, ..self }
    }

    /// Adds a row. The caller can then give it an id or a tone.
    pub(crate) fn add(&mut self, cells: impl IntoIterator<Item = impl Into<Cell>>) -> &mut Row {
        let index = self.rows.len();
        self.rows.push(Row { cells: cells.into_iter().map(Into::into).collect(), id: None, tone: None });
        &mut self.rows[index]
    }

    /// Returns the columns that the terminal and Markdown have.
    pub(super) fn columns_in_text(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().filter(|column| !column.is_page_only)
    }

    /// Returns the cells of a row in those columns.
    pub(super) fn cells_in_text<'t>(&'t self, row: &'t Row) -> impl Iterator<Item = &'t Cell> {
        row.cells.iter().zip(&self.columns).filter(|(_, column)| !column.is_page_only).map(|(cell, _)| cell)
    }
}

pub(crate) struct Column {
    pub name: String,
    /// Whether its cells are aligned to the right.
    pub has_numbers: bool,
    /// Whether the terminal and Markdown leave it out, because it only has links within the page.
    pub is_page_only: bool,
}

impl From<&str> for Column {
    fn from(name: &str) -> Self {
        Self { name: name.to_owned(), has_numbers: false, is_page_only: false }
    }
}

impl Column {
    pub(crate) fn numbers(name: &str) -> Self {
        Self { has_numbers: true, ..name.into() }
    }

    pub(crate) fn page_only(self) -> Self {
        Self { is_page_only: true, ..self }
    }
}

pub(crate) struct Row {
    pub cells: Vec<Cell>,
    /// Its anchor on the page.
    pub id: Option<String>,
    /// The tone of the whole row on the page.
    pub tone: Option<Tone>,
}

pub(crate) struct Cell {
    pub text: Text,
    /// Lines that the page shows after a click on the text. The other formats show them below it.
    pub folded: Vec<Text>,
    /// A CSS class for the page. It can be empty.
    pub class: &'static str,
}

impl<T: Into<Text>> From<T> for Cell {
    fn from(text: T) -> Self {
        Self { text: text.into(), folded: Vec::new(), class: "" }
    }
}

impl Cell {
    pub(super) fn unfolded(&self) -> Text {
        Text::lines([&self.text].into_iter().chain(&self.folded).cloned())
    }
}
