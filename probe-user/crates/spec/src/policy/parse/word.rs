//! Single words: nodes, peers and interfaces.

use super::address;
use crate::{
    cluster::Target,
    document::{Problem, Problems, Reported, Span, list_of, nearest},
    policy::{Namer, Peer, Role},
};
use netsplit_base::visible::is_hidden;

/// A value with its place in the text.
#[derive(Clone, Debug)]
pub(in crate::policy) struct At<T> {
    pub(in crate::policy) value: T,
    pub(in crate::policy) span: Span,
}

/// What is wrong with a word, before its place is known.
pub(in crate::policy) struct Wrong {
    message: String,
    label: String,
    help: String,
}

impl Wrong {
    pub(in crate::policy) fn new(
        message: impl Into<String>,
        label: impl Into<String>,
        help: impl Into<String>,
    ) -> Self {
        Self { message: message.into(), label: label.into(), help: help.into() }
    }

    pub(super) fn report(self, span: Span, problems: &Problems) -> Reported {
        problems.report(Problem::new(self.message).at(span, self.label).help(self.help))
    }
}

/// Reads the `node` of a rule.
pub(super) fn node(text: &str) -> Result<Role, Wrong> {
    match text {
        "local" => Ok(Role::Local),
        "*" => Ok(Role::All),
        _ if text.starts_with('@') => role(text),
        _ if address::looks_like_one(text) => Err(Wrong::new(
            format!("`{text}` is not a node"),
            "this is an address",
            "write the node's name in the inventory, a role such as \"@leader\", or \"local\"",
        )),
        _ => name(text),
    }
}

/// Reads an entry of `peers`; `None` is `*`, everyone.
pub(in crate::policy) fn peer(text: &str) -> Result<Option<Peer>, Wrong> {
    match text {
        "*" => Ok(None),
        "local" => Err(Wrong::new(
            "`local` cannot be a peer",
            "this is where a rule is enforced",
            "for what a node sends to itself, set loopback = true",
        )),
        "@kubelet" => Ok(Some(Peer::Node(Role::Kubelet))),
        _ if let Some(service) = text.strip_prefix("service:") => {
            let wrong = |_| {
                Wrong::new(
                    format!("`{text}` is not a Service"),
                    "not a name in Kubernetes",
                    "write `service:NAME` or `service:NAMESPACE/NAME`",
                )
            };
            Ok(Some(Peer::Node(Role::Service(service.parse().map_err(wrong)?))))
        }
        _ if text.starts_with("container:") => match text.parse() {
            Ok(Target::Container(name)) => Ok(Some(Peer::Node(Role::Container(name)))),
            _ => Err(Wrong::new(
                format!("`{text}` is not a container"),
                "not a container's name",
                "`docker ps` and `podman ps` list them",
            )),
        },
        _ if text.starts_with('@') => role(text).map(|role| Some(Peer::Node(role))),
        _ if address::looks_like_one(text) => address::prefix(text).map(|prefix| Some(Peer::Prefix(prefix))),
        _ => name(text).map(|name| Some(Peer::Node(name))),
    }
}

/// Reads the name of a network interface as the kernel takes it (`dev_valid_name` in `net/core/dev.c`).
pub(in crate::policy) fn interface(text: &str) -> Result<String, Wrong> {
    let label = if text.is_empty() {
        "empty"
    } else if text.len() > 15 {
        "longer than 15 bytes (IFNAMSIZ)"
    } else if matches!(text, "." | "..")
        || text.contains(|c: char| matches!(c, '/' | ':') || c.is_whitespace() || is_hidden(c))
    {
        "this character is not allowed in an interface's name"
    } else {
        return Ok(text.to_owned());
    };
    let help = "`ip -brief link` lists the interfaces; leave `interfaces` out for every one that is up";
    Err(Wrong::new(format!("`{text}` is not the name of an interface"), label, help))
}

fn role(text: &str) -> Result<Role, Wrong> {
    if let Some(role) = Role::known(text, Namer::Policy) {
        return Ok(role);
    }
    let known = || Role::words(Namer::Policy);
    let meant = nearest(text, Role::spellings(Namer::Policy));
    let help = match meant {
        Some(meant) => format!("did you mean `{meant}`?"),
        None => format!("the roles are {}", list_of(known().chain(["@site:NAME"]), "and")),
    };
    Err(Wrong::new(format!("there is no role `{text}`"), "unknown role", help))
}

fn name(text: &str) -> Result<Role, Wrong> {
    let good = |c: char| c.is_alphanumeric() || matches!(c, '-' | '_' | '.');
    if !text.is_empty() && text.chars().all(good) {
        return Ok(Role::Name(text.to_owned()));
    }
    Err(Wrong::new(
        format!("`{text}` is not the name of a node"),
        if text.is_empty() { "empty" } else { "this character is not allowed in a node's name" },
        "names have letters, digits, `-`, `_` and `.`; roles begin with `@`",
    ))
}
