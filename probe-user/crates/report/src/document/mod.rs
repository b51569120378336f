//! One document for the terminal, Markdown and the page.
//!
//! Each result builds a [`Document`] of headings, sentences, lists and tables. The writers [`terminal`], [`markdown`] and [`html`] print
//! it. **Invariant: only the writers know a format, and they escape every text.** A [`Drawing`] is the one exception.
//!
//! | Part | Terminal | Markdown | Page |
//! |---|---|---|---|
//! | title | only on request | first line | `h1` |
//! | summary | what a command prints at its end | below the title | the first screen |
//! | sections | only with `-v`, or by `netsplit report` | all | all, some of them folded |

pub(crate) mod html;
pub(crate) mod markdown;
mod table;
pub(crate) mod terminal;
#[cfg(test)]
mod tests;
mod text;

use maud::Html;

use crate::Tone;
use netsplit_history::Harm;
pub(crate) use table::{Cell, Column, Table};
pub(crate) use text::{Link, Text};

/// All that netsplit says about one result.
#[derive(Default)]
pub(crate) struct Document {
    /// What was tested, and the verdict.
    pub title: Text,
    /// A line beside the title.
    pub subtitle: Text,
    /// What a reader has to know, the most important first.
    pub summary: Vec<Block>,
    /// The details. The writers leave out a section without blocks.
    pub sections: Vec<Section>,
}

/// A part of the details.
pub(crate) struct Section {
    /// Its anchor on the page.
    pub id: &'static str,
    pub heading: &'static str,
    pub blocks: Vec<Block>,
    pub on_page: OnPage,
    /// Whether the terminal and Markdown leave it out.
    pub is_page_only: bool,
}

/// How a page shows a section.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum OnPage {
    Plain,
    /// Its heading can close it.
    Open,
    /// Its heading opens it.
    Folded,
}

impl Section {
    pub(crate) fn new(id: &'static str, heading: &'static str, blocks: Vec<Block>) -> Self {
        Self { id, heading, blocks, on_page: OnPage::Plain, is_page_only: false }
    }

    pub(crate) fn on_page(self, on_page: OnPage) -> Self {
        Self { on_page, ..self }
    }

    pub(crate) fn page_only(self) -> Self {
        Self { is_page_only: true, ..self }
    }

    /// Returns whether the terminal and Markdown have something to print.
    fn has_text(&self) -> bool {
        !self.is_page_only && self.blocks.iter().any(|block| !block.is_empty())
    }
}

/// A part of a summary or of a section. The writers leave out an empty one.
pub(crate) enum Block {
    Verdict(Verdict),
    Heading(Text),
    Paragraph(Text),
    List(Vec<Item>),
    /// Lines with a label each, such as the phases of an outage with their lengths.
    Notes(Vec<Note>),
    Table(Table),
    /// The main figures. The page shows them as large tiles.
    Figures(Vec<Tile>),
    Drawing(Drawing),
}

impl Tile {
    /// Returns the limit and the note as one text.
    fn remarks(&self) -> Text {
        let limit = self.limit.iter().map(|limit| Text::from(format!("the limit is {limit}")));
        Text::join(limit.chain([Text::with_code(&self.note)]), "; ")
    }
}

impl Block {
    pub(crate) fn heading(text: impl Into<Text>) -> Self {
        Self::Heading(text.into())
    }

    pub(crate) fn paragraph(text: impl Into<Text>) -> Self {
        Self::Paragraph(text.into())
    }

    /// Makes a paragraph of each part of an author's text. Empty lines separate the parts.
    pub(crate) fn paragraphs(text: &str) -> impl Iterator<Item = Self> {
        text.split("\n\n").map(|part| Self::Paragraph(Text::prose(&part.trim().replace('\n', " "))))
    }

    pub(crate) fn list(items: impl IntoIterator<Item = impl Into<Text>>) -> Self {
        Self::List(items.into_iter().map(Item::new).collect())
    }

    /// Makes a drawing that only the page shows.
    pub(crate) fn drawing(on_page: Html) -> Self {
        Self::Drawing(Drawing { on_page, in_terminal: Vec::new(), in_markdown: Text::default() })
    }

    fn is_empty(&self) -> bool {
        match self {
            Self::Verdict(_) | Self::Drawing(_) => false,
            Self::Heading(text) | Self::Paragraph(text) => text.is_empty(),
            Self::List(items) => items.is_empty(),
            Self::Notes(notes) => notes.is_empty(),
            Self::Table(table) => table.rows.is_empty(),
            Self::Figures(tiles) => tiles.is_empty(),
        }
    }
}

/// The answer of a result.
pub(crate) struct Verdict {
    /// Such as `PASS`. Only the terminal prints it, because the other formats have it in their title. It can be empty.
    pub word: String,
    pub tone: Tone,
    pub sentence: Text,
    /// Further lines.
    pub also: Vec<Text>,
}

/// An entry of a list.
pub(crate) struct Item {
    pub text: Text,
    /// Lines that belong to it.
    pub below: Vec<Text>,
}

impl Item {
    pub(crate) fn new(text: impl Into<Text>) -> Self {
        Self { text: text.into(), below: Vec::new() }
    }
}

/// A text with a short label.
pub(crate) struct Note {
    pub label: Text,
    pub text: Text,
    /// Lines that belong to it.
    pub below: Vec<Text>,
}

impl Note {
    pub(crate) fn new(label: impl Into<Text>, text: impl Into<Text>) -> Self {
        Self { label: label.into(), text: text.into(), below: Vec::new() }
    }
}

/// One of the main figures of a result.
#[derive(Clone)]
pub(crate) struct Tile {
    pub name: String,
    /// The field's word for it, such as `RTO`.
    pub term: &'static str,
    pub value: String,
    /// The limit, if the value comes near it or breaks it.
    pub limit: Option<String>,
    pub weight: Weight,
    pub tone: Tone,
    /// What the value rests on, or the run that it comes from.
    pub note: String,
    /// Whether a terminal shows the note: only if the value would mislead without it.
    pub needed: bool,
    pub link: Option<Link>,
    /// Whether it counts the lost writes that the RPO leaves out.
    pub is_lost_by_others: bool,
}

/// How much a figure matters, the most first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Weight {
    BreaksItsLimit(Harm),
    Undecided(Harm),
    Harm(Harm),
    /// RTO, RPO and split brain, if they show no harm.
    Main,
    Further,
}

/// A chart or another picture.
pub(crate) struct Drawing {
    pub on_page: Html,
    /// Its lines on a terminal, if it has any there.
    pub in_terminal: Vec<Text>,
    /// The words that stand in its place in Markdown. They can be empty.
    pub in_markdown: Text,
}
