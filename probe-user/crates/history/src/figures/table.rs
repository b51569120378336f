//! The table of all figures. Verdicts, hunts, maps, comparisons and reports know a figure only by its row.

use serde::Serialize;

use super::{Figure, Figures};
use crate::{HARMFUL_WAIT, Harm};
use netsplit_spec::accept::Limit;

/// What is the same for a figure in every run.
#[derive(Clone, Copy, Debug)]
pub struct FigureRow {
    pub name: &'static str,
    /// The technical term, such as `RPO`.
    pub term: &'static str,
    pub unit: FigureUnit,
    pub limit: Option<Limit>,
    pub harm: Harm,
    /// What it measures, as in "too little to judge …".
    pub subject: &'static str,
    /// The clause for a value above the limit.
    pub breach: &'static str,
    /// The name of the harm, if the figure [can show one](FigureKind::shows_harm) whatever its limit is.
    pub harm_name: Option<&'static str>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FigureUnit {
    Seconds,
    /// The value is in seconds, and reports show milliseconds.
    Milliseconds,
    Writes,
    Slots,
    Times,
}

/// Each row begins with its kind and its key, which is its field in [`Figures`] and in JSON. A field that has no row, and is not among the
/// `details`, does not compile.
macro_rules! figures {
    (details: $($detail:ident),*; $($kind:ident($key:ident) $row:tt)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
        #[serde(tag = "kind", rename_all = "kebab-case")]
        pub enum FigureKind { $($kind),* }

        impl FigureKind {
            /// All, in the order of the reports.
            pub const ALL: &[Self] = &[$(Self::$kind),*];

            pub fn row(self) -> FigureRow {
                match self { $(Self::$kind => FigureRow $row),* }
            }

            pub fn get(self, figures: &Figures) -> Option<&Figure> {
                let Figures { $($key,)* $($detail: _),* } = figures;
                match self { $(Self::$kind => $key.into()),* }
            }

            pub fn get_mut(self, figures: &mut Figures) -> Option<&mut Figure> {
                match self { $(Self::$kind => (&mut figures.$key).into()),* }
            }
        }
    };
}

figures! {
    details: places, outage_of, outage_end, uncounted, applications, cluster_outage, at_risk, survived, warnings,
        outage_bound, course, all_clients, speed_of_app;
    Outage(outage) {
        name: "clients could not write", term: "RTO", unit: FigureUnit::Seconds,
        limit: Some(Limit::OUTAGE), harm: Harm::Outage, harm_name: None,
        subject: "the outage", breach: "the outage was too long",
    }
    LostWrites(lost_writes) {
        name: "acknowledged writes lost", term: "RPO", unit: FigureUnit::Writes,
        limit: Some(Limit::LOST_WRITES), harm: Harm::WrongData, harm_name: Some("lost writes"),
        subject: "the lost writes", breach: "acknowledged writes were lost",
    }
    SplitBrain(split_brain) {
        name: "two writable primaries", term: "split brain", unit: FigureUnit::Seconds,
        limit: Some(Limit::SPLIT_BRAIN), harm: Harm::SplitBrain, harm_name: Some("a split brain"),
        subject: "the split brain", breach: "two nodes were writable",
    }
    Stranded(stranded) {
        name: "only some clients wrote", term: "partial outage", unit: FigureUnit::Seconds,
        limit: Some(Limit::STRANDED), harm: Harm::PartialOutage, harm_name: Some("a partial outage"),
        subject: "whether there was a partial outage", breach: "a partial outage lasted too long",
    }
    Outages(outages) {
        name: "times that writes stopped", term: "outages", unit: FigureUnit::Times,
        limit: Some(Limit::OUTAGES), harm: Harm::Outage, harm_name: None,
        subject: "the number of outages", breach: "writes stopped too often",
    }
    TotalOutage(total_outage) {
        name: "all outages together", term: "downtime", unit: FigureUnit::Seconds,
        limit: Some(Limit::TOTAL_OUTAGE), harm: Harm::Outage, harm_name: None,
        subject: "the sum of the outages", breach: "the outages together were too long",
    }
    StoredTwice(stored_twice) {
        name: "writes stored twice", term: "duplicates", unit: FigureUnit::Writes,
        limit: Some(Limit::STORED_TWICE), harm: Harm::WrongData, harm_name: Some("writes that are stored twice"),
        subject: "whether writes are stored twice", breach: "writes are stored twice",
    }
    FailedButStored(failed_but_stored) {
        name: "failed writes stored", term: "false failures", unit: FigureUnit::Writes,
        limit: Some(Limit::FAILED_BUT_STORED), harm: Harm::WrongData, harm_name: Some("failed writes that are stored"),
        subject: "whether failed writes are stored", breach: "failed writes are stored",
    }
    Diverged(diverged) {
        name: "writes on only some nodes", term: "diverged", unit: FigureUnit::Writes,
        limit: Some(Limit::DIVERGED), harm: Harm::WrongData, harm_name: Some("nodes that have diverged"),
        subject: "whether the nodes agree", breach: "nodes have diverged",
    }
    LostSlots(lost_slots) {
        name: "logical slots lost", term: "lost slots", unit: FigureUnit::Slots,
        limit: Some(Limit::LOST_SLOTS), harm: Harm::WrongData, harm_name: Some("a lost logical slot"),
        subject: "the logical slots", breach: "a logical slot was lost",
    }
    Latency(latency) {
        name: "99 % of writes took up to", term: "latency", unit: FigureUnit::Milliseconds,
        limit: Some(Limit::LATENCY), harm: Harm::Outage, harm_name: None,
        subject: "the latency", breach: "writes were too slow",
    }
    Unreplicated(unreplicated) {
        name: "writes reached no standby", term: "unreplicated", unit: FigureUnit::Seconds,
        limit: Some(Limit::UNREPLICATED), harm: Harm::Unreplicated, harm_name: Some("writes that no standby had"),
        subject: "whether writes reached a standby", breach: "writes reached no standby for too long",
    }
    ReadOutage(read_outage) {
        name: "clients could not read", term: "read outage", unit: FigureUnit::Seconds,
        limit: Some(Limit::READ_OUTAGE), harm: Harm::StaleReads, harm_name: Some("failed reads"),
        subject: "the outage of reads", breach: "reads failed for too long",
    }
    StaleReads(stale_reads) {
        name: "reads lagged by up to", term: "stale reads", unit: FigureUnit::Seconds,
        limit: Some(Limit::STALE_READS), harm: Harm::StaleReads, harm_name: None,
        subject: "the age of reads", breach: "reads were too old",
    }
    TwoHolders(two_holders) {
        name: "two holders of an address", term: "virtual address", unit: FigureUnit::Seconds,
        limit: Some(Limit::SPLIT_BRAIN), harm: Harm::SplitBrain, harm_name: Some("two holders of an address"),
        subject: "the virtual address", breach: "two machines held one address",
    }
    TwoLabelled(two_labelled) {
        name: "two pods labelled primary", term: "Kubernetes", unit: FigureUnit::Seconds,
        limit: None, harm: Harm::SplitBrain, harm_name: Some("two pods with the primary's label"),
        subject: "the primary's label", breach: "TWO PODS had the primary's label",
    }
    TwoEndpoints(two_endpoints) {
        name: "Service led to two pods", term: "Kubernetes", unit: FigureUnit::Seconds,
        limit: None, harm: Harm::SplitBrain, harm_name: Some("two pods behind the Service for writes"),
        subject: "the Service for writes", breach: "the Service for writes led to TWO PODS",
    }
}

impl FigureKind {
    /// RTO, RPO and split brain. Every run has them.
    pub const MAIN: [Self; 3] = [Self::Outage, Self::LostWrites, Self::SplitBrain];

    /// Returns whether this figure of a run shows harm. Writes wait for a standby, and reads for an answer, for a moment in any failover.
    pub fn shows_harm(self, figures: &Figures) -> bool {
        let value = self.get(figures).and_then(|figure| figure.value);
        match self {
            Self::Unreplicated => figures.at_risk.as_ref().is_some_and(|writes| writes.is_harm),
            Self::ReadOutage => value >= Some(HARMFUL_WAIT.as_secs_f64()),
            _ => self.row().harm_name.is_some() && value > Some(0.0),
        }
    }
}
