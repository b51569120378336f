//! What the figures measure, with their names and units.

/// What a figure measures. Each variant is a field of [`Figures`](netsplit_record::Figures).
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Measure {
    Outage,
    LostWrites,
    SplitBrain,
    Stranded,
    Outages,
    TotalOutage,
    StoredTwice,
    FailedButStored,
    Diverged,
    Latency,
    StaleReads,
    TwoHolders,
    TwoLabelled,
    TwoEndpoints,
}

#[derive(Clone, Copy)]
pub(super) enum Unit {
    Seconds,
    Milliseconds,
    Count,
}

impl Measure {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Outage => "clients could not write",
            Self::LostWrites => "acknowledged writes lost",
            Self::SplitBrain => "two writable primaries",
            Self::Stranded => "one place could not write",
            Self::Outages => "times that writes stopped",
            Self::TotalOutage => "all outages together",
            Self::StoredTwice => "writes stored twice",
            Self::FailedButStored => "failed writes stored",
            Self::Diverged => "writes on only some nodes",
            Self::Latency => "99 % of writes took up to",
            Self::StaleReads => "age of the stalest read",
            Self::TwoHolders => "two holders of an address",
            Self::TwoLabelled => "two pods labelled primary",
            Self::TwoEndpoints => "Service led to two pods",
        }
    }

    pub(super) fn term(self) -> &'static str {
        match self {
            Self::Outage => "RTO",
            Self::LostWrites => "RPO",
            Self::SplitBrain => "split brain",
            Self::Stranded => "stranded",
            Self::Outages => "outages",
            Self::TotalOutage => "downtime",
            Self::StoredTwice => "duplicates",
            Self::FailedButStored => "false failures",
            Self::Diverged => "diverged",
            Self::Latency => "latency",
            Self::StaleReads => "stale reads",
            Self::TwoHolders => "virtual address",
            Self::TwoLabelled | Self::TwoEndpoints => "Kubernetes",
        }
    }

    pub(super) fn unit(self) -> Unit {
        match self {
            Self::Outage
            | Self::SplitBrain
            | Self::Stranded
            | Self::TotalOutage
            | Self::StaleReads
            | Self::TwoHolders
            | Self::TwoLabelled
            | Self::TwoEndpoints => Unit::Seconds,
            Self::Latency => Unit::Milliseconds,
            Self::LostWrites | Self::Outages | Self::StoredTwice | Self::FailedButStored | Self::Diverged => {
                Unit::Count
            }
        }
    }

    pub(super) fn has_default_limit(self) -> bool {
        matches!(self, Self::LostWrites | Self::SplitBrain | Self::Diverged | Self::TwoHolders)
    }
}
