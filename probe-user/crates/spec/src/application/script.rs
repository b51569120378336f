//! Divides a script for `sh` into commands and words. It expands nothing, and refuses nothing.

use std::mem;

/// The characters that end a command.
const ENDS: &str = ";&|()\n";

#[derive(Debug, Default)]
pub(crate) struct Command {
    pub(crate) words: Vec<Word>,
    is_in_background: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Word {
    pub(crate) written: String,
    /// The word without its quotes and escapes.
    pub(crate) meant: String,
}

impl Word {
    /// Makes an argument that no shell reads.
    pub(crate) fn plain(text: &str) -> Self {
        Self { written: text.to_owned(), meant: text.to_owned() }
    }

    /// Returns whether another shell would divide the word, as `sh -c` does.
    pub(crate) fn has_parts(&self) -> bool {
        self.meant.contains(|c: char| c.is_whitespace() || ENDS.contains(c))
    }
}

pub(crate) fn commands(script: &str) -> Vec<Command> {
    let (mut all, mut command) = (Vec::new(), Command::default());
    let mut rest = script;
    while let Some(first) = rest.chars().next() {
        let mut length = first.len_utf8();
        if [">&", "<&", "&>", "\\\n"].iter().any(|sign| rest.starts_with(sign)) {
            length = 2;
        } else if rest.starts_with("&&") || rest.starts_with("|&") {
            length = 2;
            all.push(mem::take(&mut command));
        } else if ENDS.contains(first) {
            command.is_in_background = first == '&';
            all.push(mem::take(&mut command));
        } else if first == '#' {
            // A comment is one word, so that an apostrophe in it opens no quote.
            length = rest.find('\n').unwrap_or(rest.len());
            command.words.push(Word::plain(&rest[..length].replace('#', " ")));
        } else if !ends_word(first) {
            let word = first_word(rest);
            length = word.written.len();
            command.words.push(word);
        }
        rest = &rest[length..];
    }
    all.push(command);
    all
}

fn ends_word(c: char) -> bool {
    c.is_whitespace() || ENDS.contains(c) || "<>".contains(c)
}

fn first_word(text: &str) -> Word {
    let (mut meant, mut quote) = (String::new(), None);
    let mut characters = text.char_indices();
    while let Some((at, c)) = characters.next() {
        match (c, quote) {
            ('\\', Some('"')) if !text[at + 1..].starts_with(['"', '\\', '$', '`']) => meant.push(c),
            ('\\', None | Some('"')) => meant.extend(characters.next().map(|(_, escaped)| escaped)),
            ('\'' | '"', None) => quote = Some(c),
            (_, Some(open)) if c == open => quote = None,
            (_, None) if ends_word(c) => return Word { written: text[..at].to_owned(), meant },
            _ => meant.push(c),
        }
    }
    Word { written: text.to_owned(), meant }
}

/// Returns whether a program's arguments have a script that starts a command with `&`, and does not wait for it.
pub fn leaves_in_background(arguments: &[String]) -> bool {
    let Some(shell) = arguments.iter().position(|word| word.ends_with("sh") || word == "su") else {
        return false;
    };
    let mut options = arguments[shell..].windows(2);
    let Some([_, script]) = options.find(|pair| pair[0].starts_with('-') && pair[0].ends_with('c')) else {
        return false;
    };
    let waits = |command: &Command| command.words.first().is_some_and(|word| word.meant == "wait");
    commands(script)
        .iter()
        .rev()
        .take_while(|command| !waits(command))
        .any(|command| command.is_in_background)
}
