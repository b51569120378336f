//! What `HAProxy` says of the servers behind it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Payload;

/// The state of a node in one of `HAProxy`'s proxies.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct ServerState {
    /// The proxy's key in the inventory: `primary` or `replica`.
    pub proxy: String,
    /// The node's status in `HAProxy`: `UP`, `DOWN`, `MAINT`, ….
    pub status: String,
    /// The result of `HAProxy`'s last check of the node, such as `L7OK/200` or `L4TOUT`.
    pub check: String,
}

impl ServerState {
    /// Returns whether `HAProxy` sends clients there. With a status such as `UP 1/3`, a server has failed checks but is still up.
    pub fn is_up(&self) -> bool {
        self.status.starts_with("UP") || self.status == "no check"
    }
}

impl Payload for ServerState {
    fn in_words(&self) -> String {
        format!("{} {} ({})", self.proxy, self.status, self.check)
    }
}

/// The nodes that one `HAProxy` has up.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct ProxyView {
    /// The nodes that are up in the proxy `primary`, in alphabetical order.
    pub writes: Vec<String>,
    /// The nodes that are up in the proxy `replica`, in alphabetical order.
    pub reads: Vec<String>,
}

impl Payload for Option<ProxyView> {}
