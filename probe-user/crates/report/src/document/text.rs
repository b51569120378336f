//! A sentence with its code, its emphasis and its links. It holds its words unescaped.

use std::ops::Add;

use crate::Tone;

/// Words in a row. `+` joins two texts.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Text {
    pub(super) spans: Vec<Span>,
}

/// Words that look the same. A newline in them breaks the line.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Span {
    pub words: String,
    pub font: Font,
    pub emphasis: Option<Emphasis>,
    pub tone: Option<Tone>,
    pub link: Option<Link>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) enum Font {
    #[default]
    Plain,
    Code,
    /// Code that a user copies as a whole. A terminal shows it without backticks.
    Command,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Emphasis {
    Strong,
    Small,
    Advice,
}

/// Where a text leads. A terminal shows no links, and Markdown only those to other files.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Link {
    /// The report in this directory, in the reader's format.
    Report(String),
    /// A file in a folder beside the report.
    InFolder { folder: &'static str, file: String },
    /// A page of the web, by `http` or `https`.
    Web(String),
    /// An id on the same page.
    Anchor(String),
    /// An event on the same page, by its line in `events.jsonl`.
    Event(usize),
    /// A moment in the page's chart, by the id of its pin.
    Pin(String),
}

/// Takes the words as they are.
impl From<String> for Text {
    fn from(words: String) -> Self {
        Self::of(Span { words, ..Span::default() })
    }
}

impl From<&str> for Text {
    fn from(words: &str) -> Self {
        words.to_owned().into()
    }
}

impl From<&String> for Text {
    fn from(words: &String) -> Self {
        words.clone().into()
    }
}

impl<T: Into<Self>> Add<T> for Text {
    type Output = Self;

    fn add(mut self, other: T) -> Self {
        self.spans.extend(other.into().spans);
        self
    }
}

impl Text {
    fn of(span: Span) -> Self {
        Self { spans: if span.words.is_empty() { Vec::new() } else { vec![span] } }
    }

    pub(crate) fn code(words: &str) -> Self {
        Self::of(Span { words: words.to_owned(), font: Font::Code, ..Span::default() })
    }

    pub(crate) fn command(words: &str) -> Self {
        Self::of(Span { words: words.to_owned(), font: Font::Command, ..Span::default() })
    }

    /// Takes what stands in backticks as code. It is for netsplit's sentences, which can quote a server.
    pub(crate) fn with_code(sentence: &str) -> Self {
        Self::parse(sentence, &['`'])
    }

    /// Also takes `**bold**`, `[links](https://example.org)` and `<https://example.org>` as in Markdown. It is for the texts of a scenario's author.
    pub(crate) fn prose(sentence: &str) -> Self {
        Self::parse(sentence, &['`', '[', '<', '*'])
    }

    fn parse(mut rest: &str, first_marks: &[char]) -> Self {
        let mut text = Self::default();
        while let Some(at) = rest.find(first_marks) {
            let (before, marked) = rest.split_at(at);
            // A mark that begins no such part is an ordinary character.
            let (part, after) = marked_part(marked).unwrap_or_else(|| (marked[..1].into(), &marked[1..]));
            text = text + before + part;
            rest = after;
        }
        text + rest
    }

    /// Makes a line of advice. `what` names the setting in backticks, and says what it does.
    pub(crate) fn change(what: &str) -> Self {
        (Self::from("Change: ") + Self::with_code(what)).emphasised(Emphasis::Advice)
    }

    pub(crate) fn join(parts: impl IntoIterator<Item = impl Into<Self>>, between: &str) -> Self {
        let mut text = Self::default();
        for part in parts.into_iter().map(Into::into).filter(|part: &Self| !part.is_empty()) {
            text = if text.is_empty() { part } else { text + between + part };
        }
        text
    }

    pub(crate) fn lines(lines: impl IntoIterator<Item = impl Into<Self>>) -> Self {
        Self::join(lines, "\n")
    }

    pub(crate) fn strong(self) -> Self {
        self.emphasised(Emphasis::Strong)
    }

    /// Marks it as less important.
    pub(crate) fn small(self) -> Self {
        self.emphasised(Emphasis::Small)
    }

    /// A part that has an emphasis already keeps it. The same holds for tones and links.
    fn emphasised(mut self, emphasis: Emphasis) -> Self {
        for span in &mut self.spans {
            span.emphasis.get_or_insert(emphasis);
        }
        self
    }

    pub(crate) fn tone(mut self, tone: Tone) -> Self {
        for span in &mut self.spans {
            span.tone.get_or_insert(tone);
        }
        self
    }

    pub(crate) fn link(mut self, link: impl Into<Option<Link>>) -> Self {
        let link = link.into();
        for span in self.spans.iter_mut().filter(|span| span.link.is_none()) {
            span.link.clone_from(&link);
        }
        self
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.spans.is_empty()
    }

    /// Returns only its words.
    pub(crate) fn words(&self) -> String {
        self.spans.iter().map(|span| span.words.as_str()).collect()
    }
}

/// Returns the code, the bold words or the link that the text begins with, and the rest of the text.
fn marked_part(text: &str) -> Option<(Text, &str)> {
    if let Some(rest) = text.strip_prefix("**") {
        let (words, rest) = rest.split_once("**")?;
        return Some((Text::with_code(words).strong(), rest));
    }
    if let Some(rest) = text.strip_prefix('`') {
        let (code, rest) = rest.split_once('`')?;
        return if code.is_empty() { None } else { Some((Text::code(code), rest)) };
    }
    if let Some(rest) = text.strip_prefix('<') {
        let (address, rest) = rest.split_once('>')?;
        return Some((Text::from(address).link(web_page(address)?), rest));
    }
    let (label, rest) = text.strip_prefix('[')?.split_once("](")?;
    let (address, rest) = rest.split_once(')')?;
    if label.contains(['[', ']']) {
        return None;
    }
    Some((Text::from(label).link(web_page(address)?), rest))
}

/// Accepts only web pages, because a link can also be a script.
fn web_page(address: &str) -> Option<Link> {
    let is_page = address.starts_with("https://") || address.starts_with("http://");
    if !is_page || address.contains(char::is_whitespace) {
        return None;
    }
    Some(Link::Web(address.to_owned()))
}
