//! The protocol between a controller and an agent on another host: one JSON object on each line.
//!
//! The agent speaks first, and says who it is ([`Hello`]). The controller opens a session, then asks; several requests may be
//! under way at once. When the controller's end closes, the agent ends what it did for the session.
//!
//! The session of a run can go on over a new connection ([`ToAgent::Join`]). Both ends then repeat what may not have arrived, and ignore
//! what they get twice.

use std::{net::SocketAddr, time::Duration};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{
    agent::{Answer, Refused, Request, Reservation},
    events::Event,
};
use netsplit_base::clock::BootInstant;
use netsplit_spec::cluster::{Inventory, SshHost, Target};

/// The protocol's version. A controller refuses agents with another version. `build.rs` computes it from the source of this crate and
/// of those below it, so every change of a message changes it.
pub const PROTOCOL: u32 = match u32::from_str_radix(env!("NETSPLIT_PROTOCOL"), 16) {
    Ok(version) => version,
    Err(_) => panic!("build.rs writes 32 bits in hexadecimal"),
};

/// How long the observers and clients of a run wait for a new connection. Their agent removes no rows before that.
pub const GRACE: Duration = Duration::from_secs(15);

/// What an agent in an ephemeral container is there for. It gets that as its second argument, in JSON, after the word `pod`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PodOrder {
    /// The name under which the inventory and the plans know the pod.
    pub own: Target,
    /// The container that the agent enters to watch it. `None` for the agent that cuts.
    pub enters: Option<EnteredContainer>,
}

/// The container of a pod in which the database runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EnteredContainer {
    /// The runtime's id, if the container shares its PID namespace. Otherwise its first process is number 1.
    pub id: Option<String>,
    /// Whether PostgreSQL runs there, or is about to.
    pub has_postgres: bool,
}

/// An agent's first line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    pub protocol: u32,
    /// netsplit's version.
    pub version: String,
    /// The host's name.
    pub host: String,
    /// The user id that the agent runs as.
    pub uid: u32,
    /// The kernel's release.
    pub kernel: String,
    /// What distinguishes this boot of the host from others.
    pub boot: String,
    /// The agent's process: its id, and when it began, in ticks since the machine booted. The oldest agents do not say it.
    #[serde(default)]
    pub process: (u32, u64),
    /// The client's and the host's end of the SSH connections that the agent was started from. The oldest agents do not say it.
    #[serde(default)]
    pub way_in: Vec<(SocketAddr, SocketAddr)>,
    /// The capabilities that cuts need and the agent lacks.
    pub missing: Vec<String>,
}

/// A controller's line.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ToAgent {
    /// In place of all other first lines: pass this connection on to the earlier agent whose process [`Hello`] has named. The answer is
    /// [`FromAgent::Join`]. The earlier agent leaves its old connection when the next line arrives.
    Join((u32, u64)),
    /// Begin a session. The answer has the number 0.
    Open {
        /// The name under which the inventory and the plans know the agent's host. An agent in a pod has its name from its [`PodOrder`].
        own: SshHost,
        /// The cluster. A node that is not at its address is refused.
        cluster: Option<Box<Inventory>>,
        /// Whether the agent watches the cluster and acts on it, and undoes everything at the end of the session. Otherwise cuts
        /// last as long as their lease.
        runs: bool,
        /// The command that opens the session. All its sessions say the same.
        controller: Reservation,
    },
    /// A request with a number, from 1. The agent carries out each number once.
    Ask(u64, Box<Request>),
    /// The controller no longer wants the answer to this request.
    Stop(u64),
    /// A question for the time, with a number.
    Time(u64),
    /// The controller has all lines up to the [`FromAgent::Alive`] with this number, so the agent can forget them.
    Got(u64),
}

/// What has become of an earlier agent that a new connection was to reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Joined {
    /// The connection leads to it, and its session goes on.
    GoesOn,
    /// The connection leads to it, but it is ending its session. It only sends its last lines.
    Ends,
    /// Its process exists, and does not answer. The connection still leads to the new agent.
    Silent,
    /// Its process has ended. The connection still leads to the new agent.
    Gone,
}

/// An agent's line, after the first.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FromAgent {
    /// The answer to [`ToAgent::Join`].
    Join(Joined),
    /// A sign of life from the agent of a run, several times a second. At that moment, the agent had not begun to end its session. All its
    /// earlier events come before this line.
    Alive { number: u64, at: BootInstant },
    /// The answer to the request with this number.
    Answer(u64, Box<Result<Answer, Refused>>),
    /// An event. The agent numbers the events of a session from 1. If a number is missing, its event is lost: the controller did not take
    /// the events in time, and the agent's memory for them was full.
    Event(u64, Box<Event>),
    /// The answer to the question for the time with this number.
    Time {
        number: u64,
        /// The boot clock. A plain number, because it is not converted.
        boot_ns: u64,
        wall: Timestamp,
    },
}
