//! The document around every page's contents.

use maud::{DOCTYPE, Markup, PreEscaped, html};

use super::chart;
use crate::text::parts;

const STYLE: &str = include_str!("style.css");
const SCRIPT: &str = include_str!("script.js");

/// A part of a page with a heading of its own.
#[non_exhaustive]
pub struct Section {
    /// Its anchor for links; unique in its page.
    id: &'static str,
    /// Its heading, and its line in the contents.
    title: &'static str,
    /// Its content. Headings in it begin with `h3`.
    body: Markup,
    look: Look,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Look {
    Plain,
    /// Only screen readers get its heading.
    Bare,
    /// Its heading opens and closes it.
    Folded {
        is_open: bool,
    },
}

impl Section {
    pub fn new(id: &'static str, title: &'static str, body: Markup) -> Self {
        Self { id, title, body, look: Look::Plain }
    }

    pub(crate) fn bare(self) -> Self {
        Self { look: Look::Bare, ..self }
    }

    pub(crate) fn folded(self, is_open: bool) -> Self {
        Self { look: Look::Folded { is_open }, ..self }
    }
}

/// Returns a whole page. `header` has its `h1` and the most important facts; the sections follow in order.
///
/// The page is self-contained: it loads no other file, neither from the network nor from the disk.
pub fn page(title: &str, header: &Markup, sections: &[Section]) -> String {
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
                style { (PreEscaped(STYLE)) }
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
                        @let heading = html! { h2.unseen[*look == Look::Bare] id={ (id) "-heading" } { (title) } };
                        section id=(id) aria-labelledby={ (id) "-heading" } {
                            @if let Look::Folded { is_open } = look {
                                details open[*is_open] { summary { (heading) } (body) }
                            } @else { (heading) (body) }
                        }
                    }
                }
                footer { p { "Made by netsplit " (env!("CARGO_PKG_VERSION")) "." } }
                (chart::patterns())
                script { (PreEscaped(SCRIPT)) }
            }
        }
    }
    .into_string()
}

/// Returns a table with a row of column headings, which may be empty. A heading that begins with `>` is aligned to the right, as
/// numbers are.
/// `label` describes the table for screen readers.
/// `rows` are whole `tr` elements. If a row has a heading (`th scope=row`), it comes first.
pub fn table(label: &str, columns: &[&str], rows: &Markup) -> Markup {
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
pub fn code(text: &str) -> Markup {
    html! { @for (is_code, part) in parts(text) { @if is_code { code { (part) } } @else { (part) } } }
}

/// Converts `code` and [links](https://example.org) as in Markdown, and leaves all other text unchanged.
pub(crate) fn prose(mut text: &str) -> Markup {
    let mut parts = Vec::new();
    while let Some((at, (part, rest))) =
        text.match_indices(['`', '[', '<']).find_map(|(at, _)| Some((at, code_or_link(&text[at..])?)))
    {
        parts.push(html! { (text[..at]) (part) });
        text = rest;
    }
    html! { @for part in parts { (part) } (text) }
}

/// Does the same for several paragraphs, which empty lines separate.
pub(crate) fn paragraphs(text: &str) -> Markup {
    html! { @for paragraph in text.split("\n\n").filter(|text| !text.trim().is_empty()) { p { (prose(paragraph)) } } }
}

/// Returns the code or link that the text begins with, and the rest of the text.
fn code_or_link(text: &str) -> Option<(Markup, &str)> {
    // Accept only links to web pages, because a link can also be a script.
    let is_page = |to: &str| {
        (to.starts_with("https://") || to.starts_with("http://")) && !to.contains(char::is_whitespace)
    };
    if let Some(rest) = text.strip_prefix('`') {
        let (code, rest) = rest.split_once('`').filter(|(code, _)| !code.is_empty())?;
        return Some((html! { code { (code) } }, rest));
    }
    if let Some(rest) = text.strip_prefix('<') {
        let (to, rest) = rest.split_once('>').filter(|(to, _)| is_page(to))?;
        return Some((html! { a href=(to) { (to) } }, rest));
    }
    let (label, rest) = text.strip_prefix('[')?.split_once("](")?;
    let (to, rest) = rest.split_once(')').filter(|(to, _)| is_page(to) && !label.contains(['[', ']']))?;
    Some((html! { a href=(to) { (label) } }, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn code_and_links_are_shown_as_such() {
        for (text, shown) in [
            ("see `patronictl list`.", "see <code>patronictl list</code>."),
            ("`a`` <b>`", "<code>a</code><code> &lt;b&gt;</code>"),
            (
                "[#3647](https://x.org/3647), or <http://x.org>",
                "<a href=\"https://x.org/3647\">#3647</a>, or <a href=\"http://x.org\">http://x.org</a>",
            ),
            ("a ` b, [c], d[0](e) <f>", "a ` b, [c], d[0](e) &lt;f&gt;"),
            ("[x](javascript:alert(1))", "[x](javascript:alert(1))"),
            ("größe – `ü`", "größe – <code>ü</code>"),
            ("", ""),
        ] {
            assert_eq!(prose(text).into_string(), shown, "{text}");
        }
    }

    #[test]
    fn empty_lines_separate_paragraphs() {
        assert_eq!(paragraphs("a\nb\n\n\n`c`").into_string(), "<p>a\nb</p><p>\n<code>c</code></p>");
    }
}
