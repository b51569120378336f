//! The cluster of a run, and the connection to its agent.

use super::Logs;
use netsplit_protocol::{
    agent::{Agent, Refused},
    cut::BackendChoice,
    events::{EventSink, Recording},
};
use netsplit_spec::{
    application::Application,
    cluster::{Inventory, Protected},
};

/// A cluster, the connection to its agent, and the settings for cuts.
#[derive(Clone, Copy)]
pub struct Cluster<'a> {
    pub inventory: &'a Inventory,
    /// The connection to the agent. It is closed when the run ends.
    pub connect: &'a dyn Connect,
    pub cutting: &'a Cutting,
}

/// A way to connect to a cluster's agent.
pub trait Connect {
    /// Returns an agent for this cluster. It sends its events to the sink.
    fn connect(&self, cluster: &Inventory, events: EventSink) -> Result<Box<dyn Agent + '_>, Refused>;

    /// Returns the cluster with the addresses that its machines have now. Only pods change theirs.
    fn locate(&self, cluster: &Inventory) -> Result<Inventory, Refused> {
        Ok(cluster.clone())
    }

    /// Returns the applications of each run.
    fn applications(&self) -> Vec<Application> {
        Vec::new()
    }

    /// Returns what the record keeps of logs and of output.
    fn logs(&self) -> Logs {
        Logs::default()
    }

    /// Returns the settings of a recording, if the run is only to watch until it is stopped.
    fn recording(&self) -> Option<Recording> {
        None
    }
}

/// The settings for the cuts of a run.
#[derive(Clone, Debug, Default)]
pub struct Cutting {
    /// The backend that enforces the cuts.
    pub choice: BackendChoice,
    /// Addresses that no cut may touch, besides those that the cluster's inventory names.
    pub protect: Vec<Protected>,
    /// Whether cuts may touch protected addresses, too.
    pub cut_protected: bool,
}

impl Cutting {
    /// Returns the addresses that no fault may cut off in a cluster.
    pub(crate) fn protected(&self, cluster: &Inventory) -> Vec<Protected> {
        if self.cut_protected {
            return Vec::new();
        }
        [self.protect.as_slice(), &cluster.protect].concat()
    }
}
