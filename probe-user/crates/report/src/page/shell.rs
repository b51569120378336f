//! The document around every page's contents.

use maud::{DOCTYPE, Html, html};

use super::chart;

const STYLE: &str = include_str!("style.css");
const SCRIPT: &str = include_str!("script.js");

/// A part of a page with a heading of its own.
pub struct Section {
    /// Its anchor for links; unique in its page.
    id: &'static str,
    /// Its heading, and its line in the contents.
    title: &'static str,
    /// Its content. Headings in it begin with `h3`.
    body: Html,
    look: Look,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Look {
    Plain,
    /// Its heading opens and closes it.
    Folded {
        is_open: bool,
    },
}

impl Section {
    pub fn new(id: &'static str, title: &'static str, body: Html) -> Self {
        Self { id, title, body, look: Look::Plain }
    }

    pub(crate) fn folded(self, is_open: bool) -> Self {
        Self { look: Look::Folded { is_open }, ..self }
    }
}

/// Returns a whole page. `header` has its `h1` and the most important facts; the sections follow in order.
///
/// The page is self-contained: it loads no other file, neither from the network nor from the disk.
pub fn page(title: &str, header: &Html, sections: &[Section]) -> String {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { (title) }
                // Without this, a browser would ask the server for an icon.
                link rel="icon" href="data:,";
                style { (Html::from_already_escaped_const(STYLE)) }
            }
            body {
                a.skip href="#main" { "Skip to the report" }
                header { (header) }
                // The headings of folded sections are their own contents.
                @if sections.iter().all(|section| section.look == Look::Plain) {
                    nav aria-label="Contents" {
                        ul { @for section in sections { li { a href={ "#" (section.id) } { (section.title) } } } }
                    }
                }
                main id="main" tabindex="-1" {
                    @for Section { id, title, body, look } in sections {
                        @let heading = html! { h2 id={ (id) "-heading" } { (title) } };
                        section id=(id) aria-labelledby={ (id) "-heading" } {
                            @if let Look::Folded { is_open } = look {
                                details open[*is_open] { summary { (heading) } (body) }
                            } @else { (heading) (body) }
                        }
                    }
                }
                footer { p { "Made by netsplit " (env!("CARGO_PKG_VERSION")) "." } }
                (chart::patterns())
                script { (Html::from_already_escaped_const(SCRIPT)) }
            }
        }
    }
    .into_string()
}

/// Returns a table with a row of column headings, which may be empty. A heading that begins with `>` is aligned to the right, as
/// numbers are.
/// `label` describes the table for screen readers.
/// `rows` are whole `tr` elements. If a row has a heading (`th scope=row`), it comes first.
pub fn table(label: &str, columns: &[&str], rows: &Html) -> Html {
    html! {
        // This lets readers without a mouse scroll the table with the arrow keys.
        div.wide role="region" aria-label=(label) tabindex="0" {
            table {
                @if columns.iter().any(|column| !column.is_empty()) {
                    thead { tr { @for column in columns {
                        @if column.is_empty() { td {} }
                        @else if let Some(column) = column.strip_prefix('>') { th.n scope="col" { (column) } }
                        @else { th scope="col" { (column) } }
                    } } }
                }
                tbody { (rows) }
            }
        }
    }
}

/// Converts `code`, and leaves all other text unchanged. It is for texts that can quote a server.
pub(crate) fn code(text: &str) -> Html {
    let parts = [false, true].into_iter().cycle().zip(text.split('`'));
    html! { @for (is_code, part) in parts { @if is_code { code { (part) } } @else { (part) } } }
}
