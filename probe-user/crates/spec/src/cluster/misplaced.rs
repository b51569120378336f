use std::{fmt, net::IpAddr};

use miette::Diagnostic;
use serde::{Deserialize, Serialize};

use super::Target;
use netsplit_base::shell;

/// A node whose target does not have the node's address.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
#[error("node `{node}` has the address {address}, which {} does not have", place(.transport))]
pub struct Misplaced {
    pub node: String,
    pub address: IpAddr,
    pub transport: Target,
}

fn place(transport: &Target) -> String {
    match transport {
        Target::Local => "this machine".to_owned(),
        _ => format!("`{transport}`"),
    }
}

impl Diagnostic for Misplaced {
    fn help(&self) -> Option<Box<dyn fmt::Display + '_>> {
        let Self { node, transport, .. } = self;
        Some(Box::new(match transport {
            Target::Local => format!(
                "if `{node}` is another host, write `ssh:HOST` as its `transport`; if this machine is `{node}`, correct its \
                 `address` (`ip address` lists them)"
            ),
            Target::Container(_) => format!(
                "correct the `transport` or the `address` of `{node}` in the inventory: its `address` is the container's, or \
                 this machine's if it publishes the container's ports"
            ),
            Target::Ssh(_) | Target::Pod(_) => {
                format!("correct the `transport` or the `address` of `{node}` in the inventory")
            }
            Target::Netns(name) => format!(
                "correct the `transport` or the `address` of `{node}` in the inventory; `ip -n {} address` lists the \
                 addresses there",
                shell::word(name)
            ),
        }))
    }
}
