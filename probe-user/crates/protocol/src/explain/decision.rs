use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::cut::HookKind;

/// What happened to a packet at one node, and the rule that decided it.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Decision {
    /// The node that the packet reached or left.
    pub node: String,
    /// The direction of the packet, seen from the node: `in` or `out`.
    pub way: String,
    /// The interface on which netsplit tested the packet. `null` means any interface that no rule names.
    pub interface: Option<String>,
    /// What happened to the packet.
    #[serde(flatten)]
    pub outcome: Outcome,
    /// The hook where a rule decided: `xdp`, `tc ingress` or `tc egress`. `null` if no rule decided.
    pub hook: Option<HookKind>,
    /// The position in the policy of the rule or topology that decided, counted from 0. `null` if no rule decided.
    pub origin: Option<usize>,
    /// The rule that decided, in words. `null` if no rule decided.
    pub rule: Option<String>,
    /// A rule that hits only some packets of this kind, and did not hit this one. `null` if there is no such rule, or if another rule
    /// decided.
    pub spared_by: Option<String>,
}

/// What happened to a packet.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(tag = "outcome", rename_all = "kebab-case")]
pub enum Outcome {
    /// The packet continues on its way.
    Passes,
    /// A rule dropped the packet.
    Dropped,
    /// netsplit stopped the packet and sent an answer back.
    Answered {
        /// The packet that was sent back, in words.
        answer: String,
    },
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Passes => f.write_str("passes"),
            Self::Dropped => f.write_str("dropped"),
            Self::Answered { answer } => write!(f, "answered with {answer}"),
        }
    }
}

/// Prints text such as `arriving at pg1 on eth0: dropped`, and the rule that decided on a line of its own.
impl fmt::Display for Decision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let way = if self.way == "in" { "arriving at" } else { "leaving" };
        write!(f, "{way} {}", self.node)?;
        if let Some(interface) = &self.interface {
            write!(f, " on {interface}")?;
        }
        write!(f, ": {}", self.outcome)?;
        match (&self.rule, &self.hook) {
            (Some(rule), Some(hook)) => write!(f, "\n  by {hook}: {rule}"),
            _ => match &self.spared_by {
                Some(rule) => write!(f, " this time\n  it may be hit: {rule}"),
                None => f.write_str(", no rule is about it"),
            },
        }
    }
}
