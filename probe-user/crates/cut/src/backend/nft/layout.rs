//! The hooks of netfilter that netsplit uses.
//!
//! It prefers the hooks of the interfaces. Answers at ingress need Linux 5.11; a silent drop at egress needs Linux 5.17 and nft 1.0.1.
//! Distributions add both to older versions, so netsplit asks the kernel. The hooks of the IP layer take their place.

use std::sync::OnceLock;

use serde::{Deserialize, Serialize};

use super::{NftError, hook::Hook, table};

/// The hooks of all cuts of a network namespace. They share their chains, so they have the same layout.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Layout {
    /// Arrivals are judged at prerouting, not at ingress.
    pub(super) prerouting: bool,
    /// Departures are dropped at postrouting, not at egress.
    pub(super) postrouting: bool,
}

const ANSWER_AT_INGRESS: &str = "add table inet netsplit_trial
add chain inet netsplit_trial trial { type filter hook ingress device \"lo\" priority 0; }
add rule inet netsplit_trial trial reject
";

const DROP_AT_EGRESS: &str = "add table netdev netsplit_trial
add chain netdev netsplit_trial trial { type filter hook egress device \"lo\" priority 0; }
add rule netdev netsplit_trial trial fwd to 2147483647
";

static FOUND: OnceLock<Layout> = OnceLock::new();

impl Layout {
    /// Returns the layout that this host is known to have, or else the best one. Most hosts have it, and need no question then.
    pub(super) fn expected() -> Self {
        FOUND.get().copied().unwrap_or_default()
    }

    /// Returns the best layout that the kernel and nft accept. Changes nothing.
    pub(super) fn of_this_host() -> Result<Self, NftError> {
        if let Some(found) = FOUND.get() {
            return Ok(*found);
        }
        let refuses = |script: &str| match table::check(script) {
            Ok(()) => Ok(false),
            Err(NftError::Refused { .. }) => Ok(true),
            Err(error) => Err(error),
        };
        // Most hosts need only the first question.
        let layout = if refuses(&[ANSWER_AT_INGRESS, DROP_AT_EGRESS].concat())? {
            Self { prerouting: refuses(ANSWER_AT_INGRESS)?, postrouting: refuses(DROP_AT_EGRESS)? }
        } else {
            Self::default()
        };
        Ok(*FOUND.get_or_init(|| layout))
    }

    /// Returns the hook of the IP layer that takes the place of an interface's hook, if there is one.
    pub(super) const fn substitute(self, hook: Hook) -> Option<&'static str> {
        match hook {
            Hook::Arriving if self.prerouting => Some("prerouting"),
            Hook::Tracked => Some("prerouting"),
            Hook::Delivering => Some("input"),
            Hook::Leaving if self.postrouting => Some("postrouting"),
            _ => None,
        }
    }

    /// Returns whether a hook sees the packets of all interfaces, also of those that appear later.
    pub(super) const fn is_of_ip_layer(self, hook: Hook) -> bool {
        matches!(hook, Hook::Sending) || self.substitute(hook).is_some()
    }

    /// Returns the statement that drops a departure. At egress, TCP takes `drop` for a full queue, and gives up early. A packet that is
    /// forwarded to an interface that does not exist counts as sent.
    pub(super) const fn drop_of_departures(self) -> &'static str {
        if self.postrouting { "drop" } else { "fwd to 2147483647" }
    }

    /// Returns the family of a hook's table. Only `netdev` has the egress hook.
    pub(super) const fn family(self, hook: Hook) -> &'static str {
        if matches!(hook, Hook::Leaving) && !self.postrouting { "netdev" } else { "inet" }
    }
}
