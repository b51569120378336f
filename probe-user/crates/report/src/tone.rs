//! Whether something is good or bad news.

/// The meaning of a line, which decides its colour and symbol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tone {
    /// A cut was applied, hit or reverted.
    Cut,
    /// Something was lost.
    Bad,
    /// Something came back.
    Good,
    /// Something changed.
    Change,
    /// Two nodes accept writes.
    Alarm,
    /// A step of the scenario.
    Step,
}

impl Tone {
    /// Returns the tone of a result that can have a warning. With one, it is never green.
    #[must_use]
    pub(crate) fn with_warning(self, has_warning: bool) -> Self {
        if has_warning && self == Self::Good { Self::Change } else { self }
    }

    pub fn symbol(self) -> &'static str {
        match self {
            Self::Cut => "✂",
            Self::Bad => "▼",
            Self::Good => "▲",
            Self::Change => "◆",
            Self::Alarm => "‼",
            Self::Step => "·",
        }
    }

    /// Returns the name of its CSS class.
    pub(super) fn class(self) -> &'static str {
        match self {
            Self::Cut => "cut",
            Self::Bad => "bad",
            Self::Good => "good",
            Self::Change => "change",
            Self::Alarm => "alarm",
            Self::Step => "step",
        }
    }
}
