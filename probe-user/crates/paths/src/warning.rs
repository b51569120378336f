//! What hinders a failover and is no closed path, with its consequence.

use serde::Serialize;

use netsplit_base::consequence::Consequence;

#[derive(Clone, Debug, Serialize)]
#[serde(transparent)]
pub struct Warning {
    #[serde(skip)]
    pub kind: WarningKind,
    pub text: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WarningKind {
    /// There is no primary, or there are several.
    Primary,
    PrimaryUnseen,
    /// The check of health finds another lack, or `warnings` of `[system]` prints a line.
    Health,
    HealthUnseen,
    /// No connection reaches a machine.
    Isolated,
    /// The address of the clients would not lead them to the next primary.
    VirtualAddress,
    /// A machine that netsplit does not know may hold the virtual address.
    HolderUnseen,
    Maintenance,
    Watchdog,
    /// A standby is too far behind at this moment.
    Lag,
    Timeline,
    TimelineUnseen,
    /// A pooler would keep clients from the next primary.
    Pooler,
    /// A tag or synchronous mode keeps a standby from a takeover, as it is meant to.
    Barred,
    /// A takeover would fail for another reason, or would be of no use.
    Takeover,
    TakeoverUnseen,
    Drill,
}

impl Warning {
    pub fn new(kind: WarningKind, text: String) -> Self {
        Self { kind, text }
    }
}

impl WarningKind {
    /// Each value of [`Self::label`].
    pub const LABELS: [&str; 11] = [
        "primary",
        "health",
        "isolated",
        "virtual-address",
        "maintenance",
        "watchdog",
        "lag",
        "timeline",
        "pooler",
        "takeover",
        "drill",
    ];

    pub fn consequence(self) -> Consequence {
        match self {
            Self::Primary
            | Self::Health
            | Self::Isolated
            | Self::VirtualAddress
            | Self::Maintenance
            | Self::Watchdog
            | Self::Timeline
            | Self::Pooler
            | Self::Takeover
            | Self::Drill => Consequence::Harm,
            Self::PrimaryUnseen
            | Self::HealthUnseen
            | Self::HolderUnseen
            | Self::TimelineUnseen
            | Self::TakeoverUnseen => Consequence::Unknown,
            // Another standby takes over. If none is left, a further warning says so.
            Self::Lag | Self::Barred => Consequence::Note,
        }
    }

    /// Returns its `kind` in the metrics.
    pub fn label(self) -> &'static str {
        match self {
            Self::Primary | Self::PrimaryUnseen => "primary",
            Self::Health | Self::HealthUnseen => "health",
            Self::Isolated => "isolated",
            Self::VirtualAddress | Self::HolderUnseen => "virtual-address",
            Self::Maintenance => "maintenance",
            Self::Watchdog => "watchdog",
            Self::Lag => "lag",
            Self::Timeline | Self::TimelineUnseen => "timeline",
            Self::Pooler => "pooler",
            Self::Barred | Self::Takeover | Self::TakeoverUnseen => "takeover",
            Self::Drill => "drill",
        }
    }
}
