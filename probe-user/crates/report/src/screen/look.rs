//! The characters and colours that the screen uses.

use std::borrow::Cow;

use ratatui::style::{Color, Modifier, Style};

use crate::Tone;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScreenLook {
    /// Whether to use colours. Without them, words and signs say the same, and bold and reverse text marks what matters.
    pub colours: bool,
    pub signs: Signs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signs {
    Unicode,
    Ascii,
}

impl ScreenLook {
    /// Chooses the look for this environment. `var` reads an environment variable.
    ///
    /// There are no colours with `NO_COLOR` (<https://no-color.org>) and on terminals that have none (`vt100`, names that end in
    /// `-m` or `-mono`). The signs are ASCII if the locale (`LC_ALL`, else `LC_CTYPE`, else `LANG`) does not say UTF-8.
    pub fn of(var: impl Fn(&str) -> Option<String>) -> Self {
        let set = |name| var(name).filter(|value| !value.is_empty());
        let terminal = set("TERM").unwrap_or_default();
        let colourless = ["vt52", "vt100", "vt102", "vt220", "vt320", "dumb"].contains(&terminal.as_str())
            || terminal.ends_with("-m")
            || terminal.ends_with("-mono");
        let locale = ["LC_ALL", "LC_CTYPE", "LANG"].into_iter().find_map(set).unwrap_or_default();
        let locale = locale.to_lowercase();
        let unicode = locale.contains("utf-8") || locale.contains("utf8");
        Self {
            colours: set("NO_COLOR").is_none() && !colourless,
            signs: if unicode { Signs::Unicode } else { Signs::Ascii },
        }
    }

    pub(crate) fn sign(self, unicode: &'static str, ascii: &'static str) -> &'static str {
        match self.signs {
            Signs::Unicode => unicode,
            Signs::Ascii => ascii,
        }
    }

    /// Returns the mark for text that was cut off.
    pub(crate) fn dots(self) -> &'static str {
        self.sign("…", "..")
    }

    /// Returns the sign for an empty value.
    pub(crate) fn none(self) -> &'static str {
        self.sign("–", "-")
    }

    pub fn tone_sign(self, tone: Tone) -> &'static str {
        let ascii = match tone {
            Tone::Cut => "X",
            Tone::Bad => "-",
            Tone::Good => "+",
            Tone::Change => "*",
            Tone::Alarm => "!",
            Tone::Step => ".",
        };
        self.sign(tone.symbol(), ascii)
    }

    /// Returns foreign text in a form that this terminal can show. Replaces control characters with spaces, because they could
    /// control the terminal.
    pub fn words(self, text: &str) -> Cow<'_, str> {
        let shown =
            |letter: char| !letter.is_control() && (self.signs == Signs::Unicode || letter.is_ascii());
        if text.chars().all(shown) {
            return Cow::Borrowed(text);
        }
        let letter = |letter: char| match letter {
            letter if letter.is_control() => ' ',
            letter if shown(letter) => letter,
            '–' | '—' => '-',
            '’' | '‘' => '\'',
            _ => '?',
        };
        Cow::Owned(text.chars().map(letter).collect())
    }

    pub(crate) fn tone(self, tone: Tone) -> Style {
        let style = Style::new();
        match (self.colours, tone) {
            (true, Tone::Cut) => style.fg(Color::Magenta).add_modifier(Modifier::BOLD),
            (true, Tone::Bad) => style.fg(Color::Red),
            (true, Tone::Good) => style.fg(Color::Green),
            (true, Tone::Change) => style.fg(Color::Yellow),
            (true, Tone::Alarm) => style.fg(Color::White).bg(Color::Red).add_modifier(Modifier::BOLD),
            (false, Tone::Alarm) => style.add_modifier(Modifier::REVERSED | Modifier::BOLD),
            (false, Tone::Cut | Tone::Bad) => Self::bold(),
            (_, Tone::Step) | (false, Tone::Good | Tone::Change) => style,
        }
    }

    pub(super) fn bold() -> Style {
        Style::new().add_modifier(Modifier::BOLD)
    }

    pub(super) fn reversed() -> Style {
        Style::new().add_modifier(Modifier::REVERSED)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_environment_decides_colours_and_signs() {
        for (vars, colours, signs) in [
            (vec![("TERM", "xterm-256color"), ("LANG", "en_GB.UTF-8")], true, Signs::Unicode),
            (vec![("TERM", "xterm"), ("LANG", "C.utf8"), ("NO_COLOR", "1")], false, Signs::Unicode),
            (vec![("TERM", "xterm"), ("LANG", "C.utf8"), ("NO_COLOR", "")], true, Signs::Unicode),
            (vec![("TERM", "vt100"), ("LANG", "en_GB.UTF-8")], false, Signs::Unicode),
            (vec![("TERM", "screen-mono")], false, Signs::Ascii),
            // The first of the three variables that is set decides.
            (vec![("TERM", "linux"), ("LC_ALL", "C"), ("LANG", "en_GB.UTF-8")], true, Signs::Ascii),
            (
                vec![("TERM", "linux"), ("LC_ALL", ""), ("LC_CTYPE", "UTF-8"), ("LANG", "C")],
                true,
                Signs::Unicode,
            ),
        ] {
            let var = |name: &str| {
                let found = vars.iter().find(|(key, _)| *key == name);
                found.map(|(_, value)| (*value).to_owned())
            };
            assert_eq!(ScreenLook::of(var), ScreenLook { colours, signs }, "{vars:?}");
        }
    }

    #[test]
    fn foreign_text_cannot_control_the_terminal() {
        let look = |signs| ScreenLook { colours: true, signs };
        assert_eq!(look(Signs::Unicode).words("a\u{1b}[2Jb – ü"), "a [2Jb – ü");
        assert_eq!(look(Signs::Ascii).words("a\u{1b}[2Jb – ü"), "a [2Jb - ?");
    }
}
