//! A user's own application, which a run starts, probes and judges beside its own clients.

mod file;
pub(crate) mod script;

use std::{path::PathBuf, time::Duration};

use serde::{Deserialize, Serialize};

use crate::{
    clients::{DeclaredClient, Does, OnTimeout, Session},
    cluster::{Inventory, Target},
    policy::Roles,
};

pub use file::schema;
pub use script::leaves_in_background;

/// The file of `--app`, after it was read and checked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Application {
    pub name: String,
    /// The absolute path of its file. Commands run in that folder.
    pub file: PathBuf,
    /// Where its commands run, as `from` of a client. `None` is the place of the client `app`.
    pub from: Option<String>,
    pub setup: Option<String>,
    pub start: Option<String>,
    pub probe: Option<ProbeBy>,
    pub load: Option<String>,
    /// The time limit of one probe.
    pub timeout: Duration,
    /// How long a run waits for it: for its start, and when the cluster takes writes again.
    pub within: Duration,
}

impl Application {
    /// Returns where it runs.
    pub fn place(&self, cluster: &Inventory, roles: &Roles) -> Result<Target, String> {
        self.as_client().place_as("application", cluster, roles)
    }

    /// Returns the target that `from` names, if it is one.
    pub fn target(&self) -> Option<Target> {
        self.as_client().target()
    }

    /// Returns why it cannot run on this cluster, whichever node leads.
    pub fn unmet(&self, cluster: &Inventory) -> Option<String> {
        let any = Roles::led_by(cluster.nodes.first().map(|node| node.name.as_str()));
        self.place(cluster, &any).err()
    }

    /// Returns whether it gets rounds of concurrent requests. Those could harm an application that others use.
    pub fn gets_rounds(&self, cluster: &Inventory) -> bool {
        cluster.lab.is_some() && self.start.is_some() && matches!(self.probe, Some(ProbeBy::Url(_)))
    }

    /// Names and places follow the rules of `[[clients]]`.
    fn as_client(&self) -> DeclaredClient {
        DeclaredClient {
            name: self.name.clone(),
            from: self.from.clone(),
            connect: None,
            does: Does::Write,
            session: Session::Kept,
            timeout: crate::document::Patience(Some(self.timeout)),
            on_timeout: OnTimeout::Close,
        }
    }
}

/// The check of whether an application works.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProbeBy {
    /// A `GET` that has to answer with a status of 2xx.
    Url(String),
    /// A command that has to exit with 0.
    Command(String),
}

/// Returns whether an error is about a server that takes no writes. Servers and drivers spell it in several ways.
pub fn says_read_only(error: &str) -> bool {
    error.to_lowercase().replace(['-', '_', ' '], "").contains("readonly")
}

/// An application for an agent to start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApplicationOrder {
    pub application: Application,
    pub place: Target,
    /// Whether errors may quote the application's output and its answers, which can have the user's data.
    pub quotes_output: bool,
}
