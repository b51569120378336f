//! Colours for terminals.

use owo_colors::{OwoColorize, Style};

use super::Tone;

/// Whether to use ANSI colours.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Paint {
    Colors,
    Plain,
}

impl Paint {
    /// Returns the text in this style, if styles are used.
    fn text(self, text: &str, style: Style) -> String {
        match self {
            Self::Colors => text.style(style).to_string(),
            Self::Plain => text.to_owned(),
        }
    }

    pub(crate) fn bold(self, text: &str) -> String {
        self.text(text, Style::new().bold())
    }

    pub fn tone(self, text: &str, tone: Tone) -> String {
        let style = Style::new();
        self.text(
            text,
            match tone {
                Tone::Cut => style.magenta().bold(),
                Tone::Bad => style.red(),
                Tone::Good => style.green(),
                Tone::Change => style.yellow(),
                Tone::Alarm => style.white().on_red().bold(),
                Tone::Step => style.dimmed(),
            },
        )
    }
}
