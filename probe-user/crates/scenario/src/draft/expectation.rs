//! The expectations of a draft.

use toml_edit::{Item, Table, value};

use super::{DraftSpan, word};
use netsplit_spec::policy::Role;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum DraftExpectation {
    LeaderUnchanged,
    TimelineUnchanged,
    NewLeader {
        within: DraftSpan,
    },
    /// Patroni logs no demotion.
    NoDemotion,
    /// The first leader is writable until the run ends.
    LeaderStaysWritable,
    LeaderBecomesReadOnly {
        within: DraftSpan,
    },
    /// The outage of the client `app` is not longer than this.
    OutageAtMost(DraftSpan),
    /// No client has an outage that is longer than this.
    EachOutageAtMost(DraftSpan),
    WritesBack {
        within: DraftSpan,
    },
    /// The writes of all clients come back, but late.
    WritesBackLate {
        not_before: DraftSpan,
        within: DraftSpan,
    },
    /// A client loses an acknowledged write.
    LostWrites,
    NoLostWrites,
    SplitBrain,
    NoSplitBrain,
}

impl DraftExpectation {
    pub(super) fn table(self) -> Table {
        let leader = ("node", word(Role::Leader));
        let all_clients = ("client", value("*"));
        match self {
            Self::LeaderUnchanged => that("leader-unchanged", []),
            Self::TimelineUnchanged => that("timeline-unchanged", []),
            Self::NewLeader { within } => that("new-leader", [("within", value(within))]),
            Self::NoDemotion => that("log", [("lacks", value("Demoting self"))]),
            Self::LeaderStaysWritable => that(
                "inside",
                [leader, ("writable", value(true)), ("throughout", value(true)), ("until", value("end"))],
            ),
            Self::LeaderBecomesReadOnly { within } => {
                that("inside", [leader, ("writable", value(false)), ("within", value(within))])
            }
            Self::OutageAtMost(most) => that("writes-stop", [("at_most", value(most))]),
            Self::EachOutageAtMost(most) => that("writes-stop", [all_clients, ("at_most", value(most))]),
            Self::WritesBack { within } => that("writes-back", [("within", value(within))]),
            Self::WritesBackLate { not_before, within } => that(
                "writes-back",
                [all_clients, ("not_before", value(not_before)), ("within", value(within))],
            ),
            Self::LostWrites => that("acknowledged-writes-lost", [all_clients, ("at_least", value(1))]),
            Self::NoLostWrites => that("no-acknowledged-write-lost", [all_clients]),
            Self::SplitBrain => that("two-writable-primaries", [("at_least", value("100ms"))]),
            Self::NoSplitBrain => that("two-writable-primaries", [("at_most", value("0s"))]),
        }
    }
}

fn that<const N: usize>(check: &str, keys: [(&str, Item); N]) -> Table {
    let mut table = Table::from_iter([("that", value(check))]);
    table.extend(keys);
    table
}
