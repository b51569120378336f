//! The entries of "Not checked", each with its consequence and its words.

use std::fmt;

use netsplit_base::{clock::in_seconds, consequence::Consequence};
use netsplit_spec::document::in_a_row;

/// Something that a run has not checked.
#[derive(Clone, Debug)]
pub(in crate::verdict) enum NotChecked {
    FaultStillInForce,
    WayAroundElsewhere,
    MembersOfEtcd,
    MembersOfOtherStore,
    Proxies,
    NextHolderOfTheAddress,
    PoolersOfNodes,
    PoolersBehindProxy,
    OutsideStandbys { names: Vec<String> },
    ApplicationWithoutProbe { name: String },
    SilentWorker { application: String },
    UnprobedWorkers { application: String },
    OwnDriver,
    DataOfAllNodes { why: String },
    ReadAsksItsOwnNode,
    LagBeforeTheEnd,
    ShortPartialOutage { place: String, seconds: f64 },
    DiskCache { nodes: Vec<String> },
}

impl NotChecked {
    pub(in crate::verdict) fn consequence(&self) -> Consequence {
        match self {
            // These are in the inventory, and a limit asks about them.
            Self::MembersOfEtcd | Self::Proxies | Self::DataOfAllNodes { .. } | Self::ShortPartialOutage { .. } => Consequence::Unknown,
            // These lie outside the inventory.
            Self::WayAroundElsewhere
            | Self::MembersOfOtherStore
            | Self::PoolersOfNodes
            | Self::PoolersBehindProxy
            | Self::OutsideStandbys { .. }
            | Self::OwnDriver
            // These are about another fault, or about the time after the run.
            | Self::FaultStillInForce
            | Self::NextHolderOfTheAddress
            | Self::DiskCache { .. }
            // The user's files say what netsplit asks.
            | Self::ApplicationWithoutProbe { .. }
            | Self::SilentWorker { .. }
            | Self::UnprobedWorkers { .. }
            | Self::ReadAsksItsOwnNode
            | Self::LagBeforeTheEnd => Consequence::Note,
        }
    }
}

/// The words can follow "Not checked:".
impl fmt::Display for NotChecked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::FaultStillInForce => {
                f.write_str("whether a fault is still in force, which can show only at the next failover")
            }
            Self::WayAroundElsewhere => f.write_str(
                "a way around the cut by NAT on another machine or in eBPF, or by a rule that was soon removed",
            ),
            Self::MembersOfEtcd | Self::MembersOfOtherStore => f.write_str("whether each member of the DCS works, which `netsplit paths` tries"),
            Self::Proxies => f.write_str("the state of each HAProxy, because netsplit could not read all; each needs the `stats_socket`, or the `stats_url` at 127.0.0.1"),
            Self::NextHolderOfTheAddress => {
                f.write_str("whether another machine could take the virtual address over at the end")
            }
            Self::PoolersOfNodes => f.write_str("the poolers of the nodes; set `pgbouncer` in the inventory"),
            Self::PoolersBehindProxy => {
                f.write_str("poolers behind HAProxy; if the nodes have any, set `pgbouncer` in the inventory")
            }
            Self::OutsideStandbys { names } => {
                let names = in_a_row(names.iter().map(|name| format!("`{name}`")), "and");
                write!(f, "what became of {names}, outside the inventory")
            }
            Self::ApplicationWithoutProbe { name } => write!(f, "whether {name} works again, because it has no probe"),
            Self::SilentWorker { application } => {
                write!(f, "a worker of {application} that stops without output, and a failure after the run")
            }
            Self::UnprobedWorkers { application } => write!(
                f,
                "the connections and workers of {application} that its probe did not use, and a failure after the run"
            ),
            Self::OwnDriver => {
                f.write_str("your driver, which can choose among the hosts in another way; `--app` tests it")
            }
            Self::DataOfAllNodes { why } => write!(f, "whether all nodes have the same data: {why}"),
            Self::ReadAsksItsOwnNode => {
                f.write_str("whether `read` asks only its own node; if not, nodes that differ look the same")
            }
            Self::LagBeforeTheEnd => {
                f.write_str("how long a node lagged before the end, which the time of recovery leaves out")
            }
            Self::ShortPartialOutage { place, seconds } => write!(
                f,
                "whether the cluster or the client's own timeout kept {place} from writing for {}",
                in_seconds(*seconds)
            ),
            Self::DiskCache { nodes } => {
                let nodes = in_a_row(nodes.iter().map(String::as_str), "and");
                write!(f, "the loss of the disk cache of {nodes}, which a real loss of power adds")
            }
        }
    }
}
