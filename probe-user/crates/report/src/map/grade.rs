//! How bad a cut is, and the sign for that.

use super::cell::decided;
use crate::{Tone, document::Text};
use netsplit_history::Harm;
use netsplit_run::{
    hunt::CutAction,
    map::{CutResult, MapOutcome},
};

/// How bad a cut is, the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Grade {
    /// Writes are lost, two nodes are writable, or the cluster stays broken.
    Damage,
    /// Clients are not served.
    Outage,
    /// The cluster survives the cut, but not the loss of its leader under it.
    Latent,
    Unknown,
    /// The cluster survives the cut, and the next failover is unknown.
    Survived,
    Failover,
    Safe,
}

impl Grade {
    pub(super) const EACH: [Self; 7] =
        [Self::Damage, Self::Outage, Self::Latent, Self::Unknown, Self::Survived, Self::Failover, Self::Safe];

    /// Returns the grade of a cut, with what is known of the next failover.
    pub(super) fn of(cut: &CutResult) -> Self {
        let Some(next) = &cut.next_failover else { return Self::now(cut) };
        match next.harm.as_deref() {
            Some([_, ..]) => Self::Latent,
            Some([]) if next.never_led.is_empty() && !cut.needs_more_runs => Self::Safe,
            _ => Self::Survived,
        }
    }

    /// Returns the grade of the cut alone.
    pub(super) fn now(cut: &CutResult) -> Self {
        let Some((_, outcome)) = cut.worst_run() else { return Self::Unknown };
        match outcome.harm.first() {
            Some(harm) if harm.kind() <= Harm::SplitBrain => Self::Damage,
            Some(_) => Self::Outage,
            None if decided(cut).all(MapOutcome::fails_over_under_the_cut) => Self::Failover,
            None => Self::Survived,
        }
    }

    /// Returns the grade of a flow, by the actions that were tried. Its drop stands for all actions at the next failover.
    pub(super) fn worst(cuts: &[&CutResult]) -> Self {
        let counts = |cut: &&CutResult| {
            cut.action == CutAction::Drop || !cut.runs.is_empty() && Self::of(cut) != Self::Survived
        };
        cuts.iter().copied().filter(counts).map(Self::of).min().unwrap_or(Self::Unknown)
    }

    pub(super) fn is_harm(self) -> bool {
        self <= Self::Outage
    }

    /// Returns the sign that says the same as the colour. An outage has the timeline's sign of a loss, and a later loss has its outline.
    pub(super) fn sign(self) -> &'static str {
        match self {
            Self::Damage => "✖",
            Self::Outage => Tone::Bad.symbol(),
            Self::Unknown => "?",
            Self::Failover => "↻",
            Self::Latent => "▽",
            Self::Survived => "○",
            Self::Safe => "✓",
        }
    }

    /// Returns the words after the grade's sign, in its colour.
    pub(super) fn mark(self, words: impl Into<Text>) -> Text {
        let text = Text::from(self.sign()) + " " + words;
        match self {
            Self::Damage => text.tone(Tone::Bad),
            Self::Outage => text.tone(Tone::Change),
            Self::Latent => text.tone(Tone::Cut),
            Self::Safe => text.tone(Tone::Good),
            Self::Unknown | Self::Survived | Self::Failover => text,
        }
    }

    pub(super) fn class(self) -> &'static str {
        match self {
            Self::Damage => "damage",
            Self::Outage => "outage",
            Self::Unknown => "open",
            Self::Failover => "moved",
            Self::Latent => "latent",
            Self::Survived => "survived",
            Self::Safe => "safe",
        }
    }

    pub(super) fn meaning(self) -> &'static str {
        match self {
            Self::Damage => "lost or wrong data, two primaries, or no recovery",
            Self::Outage => "clients are not served",
            Self::Unknown => "unknown, or not tried",
            Self::Failover => "survived by a failover",
            Self::Latent => "hurts at the next failover",
            Self::Survived => "survived; next failover unknown",
            Self::Safe => "safe now and at a failover",
        }
    }
}
