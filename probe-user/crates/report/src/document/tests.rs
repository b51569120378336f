//! Gives hostile text to every kind of block, and reads the result with the parsers of others.

use pulldown_cmark::{Event, Options, Parser, Tag};

use super::{html::html, markdown::markdown, terminal::Terminal, *};
use crate::Paint;

const HOSTILE: [&str; 19] = [
    "<script>alert(1)</script>",
    "\" onclick=\"alert(1)",
    "[a](javascript:alert(1))",
    "![a](javascript:x)",
    "a | b \\| c",
    "**bold** *em*",
    "dcs/__init__.py _em_ ~~gone~~",
    "`a` `` ``` <img src=x>",
    "# heading",
    "> quote",
    "- item",
    "1. item",
    "---",
    "~~~",
    "    indented",
    "&lt; &#60; &amp",
    "ends with \\",
    "a\n\nPASS  forged\n# heading",
    "\u{1b}[32mPASS\u{7}\u{202e}",
];

/// Returns a document that has the words once in each place for a text, and the number of those places.
fn with_everywhere(words: &str, text: fn(&str) -> Text) -> (Document, usize) {
    let text = || text(words);
    let blocks = || {
        let mut tables = [
            Table::new(words, ["a", "b"]),
            Table::new(words, ["a", "b"]).ruled(),
            Table::new(words, ["a", "b"]).in_lines(),
        ];
        for table in &mut tables {
            table.add([Cell::from(text()), Cell { text: text().strong(), folded: vec![text()], class: "" }]);
        }
        let verdict =
            Verdict { word: "FAIL".to_owned(), tone: Tone::Bad, sentence: text(), also: vec![text()] };
        let mut blocks = vec![
            Block::Verdict(verdict),
            Block::heading(text()),
            Block::paragraph(text()),
            Block::paragraph(text().link(Link::Report(words.to_owned()))),
            Block::List(vec![Item { text: text(), below: vec![text()] }]),
            Block::heading("notes"),
            Block::Notes(vec![Note { below: vec![text().small()], ..Note::new(text(), text()) }]),
        ];
        blocks.extend(tables.map(Block::Table));
        blocks
    };
    let sections = vec![Section::new("details", "Details", blocks())];
    (Document { title: text(), subtitle: text(), summary: blocks(), sections }, 2 + 2 * 19)
}

fn with_a_tile(words: &str) -> Document {
    let value = words.to_owned();
    let (limit, weight) = (Some(words.to_owned()), Weight::Main);
    let (name, note, link) = (
        words.to_owned(),
        words.to_owned(),
        Some(Link::InFolder { folder: "finds", file: words.to_owned() }),
    );
    let tile = Tile {
        name,
        term: "RTO",
        value,
        limit,
        weight,
        tone: Tone::Bad,
        note,
        needed: true,
        link,
        is_lost_by_others: false,
    };
    Document { title: "a".into(), summary: vec![Block::Figures(vec![tile])], ..Document::default() }
}

/// The kinds of text: as it is, and as code.
const KINDS: [fn(&str) -> Text; 3] = [|words| words.into(), Text::code, Text::command];

/// Returns the elements of Markdown, and all its words.
fn parsed(markdown: &str) -> (Vec<String>, String) {
    let (mut elements, mut words) = (Vec::new(), String::new());
    for event in Parser::new_ext(markdown, Options::ENABLE_TABLES | Options::ENABLE_STRIKETHROUGH) {
        match event {
            Event::Text(text) | Event::Code(text) => words += &text,
            Event::InlineHtml(tag) if &*tag == "<br>" => words.push('\n'),
            Event::Start(Tag::Link { dest_url, .. }) => {
                elements.push(format!("link with a colon: {}", dest_url.contains(':')));
            }
            Event::End(_) => {}
            other => elements.push(format!("{other:?}")),
        }
    }
    (elements, words)
}

#[test]
fn markdown_has_the_words_and_no_further_element() {
    let without_spaces = |text: &str| text.split_whitespace().collect::<String>();
    for words in HOSTILE {
        for kind in KINDS {
            let (document, places) = with_everywhere(words, kind);
            let (elements, shown) = parsed(&markdown(&document));
            assert_eq!(elements, parsed(&markdown(&with_everywhere("harmless", kind).0)).0, "{words}");
            assert_eq!(
                without_spaces(&shown).matches(&without_spaces(words)).count(),
                places,
                "{words}: {shown}"
            );
        }
        assert_eq!(
            parsed(&markdown(&with_a_tile(words))).0,
            parsed(&markdown(&with_a_tile("harmless"))).0,
            "{words}"
        );
    }
}

/// Returns the names of the elements and the attributes in a page's body. Fails if the body is not well-formed.
fn elements(page: &str) -> Vec<String> {
    let body = &page[page.find("<header>").unwrap()..page.find("<footer>").unwrap()];
    // XML has no elements without an end, and no control characters. `write_files` makes those visible.
    let xml = netsplit_base::visible::visible(body)
        .replace("<br>", "\n")
        .replace("<code>", "")
        .replace("</code>", "");
    let xml = format!("<body>{xml}</body>");
    let parsed = roxmltree::Document::parse(&xml).unwrap();
    let mut names = Vec::new();
    for node in parsed.descendants().filter(roxmltree::Node::is_element) {
        assert!(!node.attribute("href").unwrap_or_default().contains(':'), "{node:?}");
        names.push(node.tag_name().name().to_owned());
        names.extend(node.attributes().map(|attribute| attribute.name().to_owned()));
    }
    names
}

#[test]
fn the_page_gets_no_further_element() {
    for words in HOSTILE {
        for kind in KINDS {
            let [page, harmless] = [words, "harmless"].map(|words| html(&with_everywhere(words, kind).0));
            assert_eq!(elements(&page), elements(&harmless), "{words}");
        }
        assert_eq!(
            elements(&html(&with_a_tile(words))),
            elements(&html(&with_a_tile("harmless"))),
            "{words}"
        );
    }
}

#[test]
fn the_terminal_gets_no_control_character_and_no_forged_verdict() {
    let terminal = Terminal { paint: Paint::Plain, width: 200 };
    for words in HOSTILE {
        let documents = KINDS.map(|kind| with_everywhere(words, kind).0);
        for document in documents.into_iter().chain([with_a_tile(words)]) {
            let text = terminal.summary(&document.summary) + &terminal.sections(&document.sections);
            assert!(!text.contains(['\u{1b}', '\u{7}', '\u{202e}']), "{text}");
            assert!(text.lines().all(|line| !line.starts_with("PASS")), "{text}");
        }
    }
}

#[test]
fn an_author_can_write_code_and_links_to_web_pages() {
    for (text, shown) in [
        ("see `patronictl list`.", "see <code>patronictl list</code>."),
        ("`a`` <b>`", "<code>a</code><code> &lt;b&gt;</code>"),
        (
            "[#3647](https://x.org/3647), or <http://x.org>",
            "<a href=\"https://x.org/3647\">#3647</a>, or <a href=\"http://x.org\">http://x.org</a>",
        ),
        ("a ` b, [c], d[0](e) <f>", "a ` b, [c], d[0](e) &lt;f&gt;"),
        ("**Warning**: 2 * 3", "<strong>Warning</strong>: 2 * 3"),
        ("[x](javascript:alert(1))", "[x](javascript:alert(1))"),
        ("größe – `ü`", "größe – <code>ü</code>"),
        ("", ""),
    ] {
        assert_eq!(maud::ToHtml::to_html(&Text::prose(text)).into_string(), shown, "{text}");
    }
    assert_eq!(Text::with_code("<http://x.org>").spans, Text::from("<http://x.org>").spans);
}

#[test]
fn a_section_without_content_or_only_for_the_page_is_left_out() {
    let sections = vec![
        Section::new("empty", "Empty", vec![Block::List(Vec::new()), Block::Table(Table::new("t", ["a"]))]),
        Section::new("chart", "Chart", vec![Block::paragraph("a")]).page_only(),
        Section::new("text", "Text", Block::paragraphs("a\nb\n\n\n`c`").collect()),
    ];
    let document = Document { title: "T".into(), sections, ..Document::default() };
    assert_eq!(markdown(&document), "# T\n\n## Text\n\na b\n\n`c`\n");
    assert_eq!(
        Terminal { paint: Paint::Plain, width: 80 }.sections(&document.sections),
        "\nText\n  a b\n  `c`\n"
    );
    assert!(html(&document).contains("Chart") && !html(&document).contains("Empty"));
}
