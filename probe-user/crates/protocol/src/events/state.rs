//! The states in the picture of a run.

use netsplit_spec::system::SystemKind;

/// The state of a span in the picture, which decides how the span is drawn. The span's words say more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum State {
    /// It leads: the leader key, writable, the primary.
    Lead,
    /// It is well, but does not lead.
    Well,
    /// It answers, but not as it should.
    Odd,
    /// It fails.
    Bad,
    /// It is not there.
    Gone,
    /// Two nodes accept writes.
    Alarm,
    /// A cut is in force.
    Cut,
    /// The scenario does something.
    Step,
}

impl State {
    /// All states, in the order of the picture's legend.
    pub const ALL: [Self; 8] =
        [Self::Lead, Self::Well, Self::Odd, Self::Bad, Self::Gone, Self::Alarm, Self::Cut, Self::Step];

    pub fn class(self) -> &'static str {
        match self {
            Self::Lead => "lead",
            Self::Well => "well",
            Self::Odd => "odd",
            Self::Bad => "bad",
            Self::Gone => "gone",
            Self::Alarm => "alarm",
            Self::Cut => "cut",
            Self::Step => "step",
        }
    }

    /// Returns the words of the legend for this kind of cluster.
    pub fn meaning_on(self, kind: SystemKind) -> &'static str {
        match self {
            _ if kind.profile().lead.is_in_store => self.meaning(),
            Self::Lead => "leads, or is writable",
            Self::Well => "well: follows, runs, succeeds",
            Self::Gone => "not there, or unknown",
            _ => self.meaning(),
        }
    }

    /// Returns the words of the legend for Patroni.
    pub fn meaning(self) -> &'static str {
        match self {
            Self::Lead => "leads: leader key, primary, writable",
            Self::Well => "well: replica, read-only, served",
            Self::Odd => "not as it should be",
            Self::Bad => "harm to clients or data",
            Self::Gone => "not there",
            Self::Alarm => "two primaries, or two holders of an address",
            Self::Cut => "cut in force",
            Self::Step => "step of the scenario",
        }
    }
}
