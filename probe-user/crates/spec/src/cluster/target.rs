//! The place where a node runs: this machine, a network namespace or a container on it, another host, or a pod.

use std::{fmt, net::IpAddr, path::PathBuf, str::FromStr};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Pod;
use crate::{document::not_a_file_name, endpoint::HttpEndpoint};

/// A place where netsplit can enforce rules and run programs: `local`, `netns:NAME`, `container:NAME`,
/// `ssh:[USER@]HOST[:PORT]` or `pod:[NAMESPACE/]NAME`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, JsonSchema, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
#[schemars(extend("pattern" = "^(local|netns:[^/]+|container:[^/]+|ssh:.+|pod:([^/]+/)?[^/]+)$"))]
pub enum Target {
    /// The network namespace that netsplit itself runs in.
    Local,
    /// A network namespace by the name that `ip netns` shows.
    Netns(String),
    /// A container of docker or podman on this machine, by its name or id.
    Container(String),
    /// Another host.
    Ssh(SshHost),
    /// A pod of Kubernetes.
    Pod(Pod),
}

/// A host that OpenSSH reaches. Everything that is not given here comes from the user's `ssh_config(5)`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SshHost {
    pub user: Option<String>,
    /// A name or an address, or a `Host` of the user's `ssh_config(5)`.
    pub host: String,
    pub port: Option<u16>,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TargetError {
    #[error(
        "`{0}` is not a target: write `local`, `netns:NAME`, `container:NAME`, `ssh:[USER@]HOST[:PORT]` or `pod:[NAMESPACE/]NAME`"
    )]
    Unknown(String),
    /// The name could lead out of the folder of namespaces, or contain control characters for a terminal.
    #[error("`{0}` is not the name of a network namespace: {1}")]
    BadNamespace(String, &'static str),
    #[error("`{0}` is not the name of a container: {1}")]
    BadContainer(String, &'static str),
    #[error("`{0}` is not a host: write `ssh:[USER@]HOST[:PORT]`, and an IPv6 address in brackets")]
    BadHost(String),
    #[error(
        "`{0}` is not a pod: write `pod:[NAMESPACE/]NAME`, as `kubectl get pods --all-namespaces` prints them"
    )]
    BadPod(String),
}

impl Target {
    /// Returns the file of the network namespace. No such file exists for a container or another host.
    pub fn namespace_path(&self) -> PathBuf {
        match self {
            Self::Local => PathBuf::from("/proc/thread-self/ns/net"),
            Self::Netns(name) => PathBuf::from("/run/netns").join(name),
            Self::Container(_) | Self::Ssh(_) | Self::Pod(_) => PathBuf::from("/proc/0/ns/net"),
        }
    }

    /// Returns whether the target is on the machine that netsplit itself runs on.
    pub fn is_here(&self) -> bool {
        !matches!(self, Self::Ssh(_) | Self::Pod(_))
    }

    /// Returns whether the target is a host, not a container or a network namespace on one. A pod is a host: it has its own agent.
    pub fn is_host(&self) -> bool {
        matches!(self, Self::Local | Self::Ssh(_) | Self::Pod(_))
    }

    /// Returns the host that the target is on: `local` for this machine, otherwise the target itself.
    #[must_use]
    pub fn host(&self) -> Self {
        if self.is_here() { Self::Local } else { self.clone() }
    }

    /// Returns how messages and records call a host: as `ssh` does, or else by its target.
    pub fn host_name(&self) -> String {
        if let Self::Ssh(host) = self { host.to_string() } else { self.to_string() }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Local => f.write_str("local"),
            Self::Netns(name) => write!(f, "netns:{name}"),
            Self::Container(name) => write!(f, "container:{name}"),
            Self::Ssh(host) => write!(f, "ssh:{host}"),
            Self::Pod(pod) => write!(f, "pod:{pod}"),
        }
    }
}

impl fmt::Display for SshHost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(user) = &self.user {
            write!(f, "{user}@")?;
        }
        if self.host.contains(':') {
            write!(f, "[{}]", self.host)?;
        } else {
            f.write_str(&self.host)?;
        }
        self.port.map_or(Ok(()), |port| write!(f, ":{port}"))
    }
}

impl FromStr for Target {
    type Err = TargetError;

    fn from_str(text: &str) -> Result<Self, TargetError> {
        if text == "local" {
            return Ok(Self::Local);
        }
        match text.split_once(':') {
            Some(("netns", name)) => match not_a_file_name(name) {
                Some(flaw) => Err(TargetError::BadNamespace(name.to_owned(), flaw)),
                None => Ok(Self::Netns(name.to_owned())),
            },
            Some(("container", name)) => match not_a_container(name) {
                Some(flaw) => Err(TargetError::BadContainer(name.to_owned(), flaw)),
                None => Ok(Self::Container(name.to_owned())),
            },
            Some(("ssh", host)) => host.parse().map(Self::Ssh),
            Some(("pod", pod)) => pod.parse().map(Self::Pod),
            _ => Err(TargetError::Unknown(text.to_owned())),
        }
    }
}

/// Returns why docker and podman would not accept a container's name, or would take it for an option.
fn not_a_container(name: &str) -> Option<&'static str> {
    let begins = name.starts_with(|first: char| first.is_ascii_alphanumeric());
    let others = name.chars().all(|one| one.is_ascii_alphanumeric() || "_.-".contains(one));
    (!begins || !others)
        .then_some("it has letters, digits, `_`, `.` and `-`, and begins with a letter or a digit")
}

impl FromStr for SshHost {
    type Err = TargetError;

    fn from_str(text: &str) -> Result<Self, TargetError> {
        let bad = || TargetError::BadHost(text.to_owned());
        // A user's name may contain an `@`, a host's may not.
        let (user, place) = match text.rsplit_once('@') {
            Some((user, place)) => (Some(user.to_owned()), place),
            None => (None, text),
        };
        let (host, port) = if let Some(rest) = place.strip_prefix('[') {
            let (host, port) = rest.split_once(']').ok_or_else(bad)?;
            (host, if port.is_empty() { None } else { Some(port.strip_prefix(':').ok_or_else(bad)?) })
        } else {
            match place.split_once(':') {
                Some((_, port)) if port.contains(':') => return Err(bad()),
                Some((host, port)) => (host, Some(port)),
                None => (place, None),
            }
        };
        let port =
            port.map(|port| port.parse().ok().filter(|port| *port != 0).ok_or_else(bad)).transpose()?;
        // ssh(1) takes a word that begins with `-` for an option.
        let is_word = |word: &str| {
            !word.is_empty()
                && !word.starts_with('-')
                && word.chars().all(|one| one.is_ascii_graphic() && one != '/')
        };
        if is_word(host) && user.as_deref().is_none_or(is_word) {
            Ok(Self { user, host: host.to_owned(), port })
        } else {
            Err(bad())
        }
    }
}

impl TryFrom<String> for Target {
    type Error = TargetError;

    fn try_from(text: String) -> Result<Self, TargetError> {
        text.parse()
    }
}

impl From<Target> for String {
    fn from(target: Target) -> Self {
        target.to_string()
    }
}

/// Returns the IP address in an endpoint such as `http://10.88.0.20:2379`; `None` for a host name.
pub fn endpoint_address(endpoint: &str) -> Option<IpAddr> {
    HttpEndpoint::parse(endpoint).address()
}

/// Returns the port that an endpoint names, such as 2390 for `http://a:2390/v3`.
pub(crate) fn endpoint_port(endpoint: &str) -> Option<u16> {
    HttpEndpoint::parse(endpoint).port?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn targets_read_as_they_are_written() {
        let ssh = |user: Option<&str>, host: &str, port| {
            Target::Ssh(SshHost { user: user.map(str::to_owned), host: host.to_owned(), port })
        };
        for (text, target) in [
            ("local", Target::Local),
            ("netns:pg1", Target::Netns("pg1".into())),
            ("container:demo-patroni1", Target::Container("demo-patroni1".into())),
            ("pod:db-0", Target::Pod(Pod { namespace: None, name: "db-0".into() })),
            ("pod:shop/db.0", Target::Pod(Pod { namespace: Some("shop".into()), name: "db.0".into() })),
            ("ssh:db1", ssh(None, "db1", None)),
            ("ssh:root@db1.example:2222", ssh(Some("root"), "db1.example", Some(2222))),
            ("ssh:me@corp@db1", ssh(Some("me@corp"), "db1", None)),
            ("ssh:[fd00::1]:22", ssh(None, "fd00::1", Some(22))),
            ("ssh:[fd00::1]", ssh(None, "fd00::1", None)),
        ] {
            assert_eq!(text.parse(), Ok(target.clone()), "{text}");
            assert_eq!(target.to_string(), text);
        }
    }

    #[test]
    fn a_name_is_no_path_and_no_option() {
        for text in [
            "",
            "pg1",
            "netns:",
            "netns:../x",
            "netns:a/b",
            "netns:..",
            "netns:a\u{1b}[2J",
            "container:",
            "container:--help",
            "container:a/b",
            "pod:",
            "pod:--all",
            "pod:/db",
            "pod:-n/db",
            "pod:a/b/c",
            "pod:DB",
            "ssh:",
            "ssh:-oProxyCommand=x",
            "ssh:-x@db1",
            "ssh:a b",
            "ssh:db1:0",
            "ssh:db1:x",
            "ssh:fd00::1",
            "ssh:[fd00::1",
            "ssh:@db1",
        ] {
            assert!(text.parse::<Target>().is_err(), "{text}");
        }
    }

    #[test]
    fn the_address_of_an_endpoint_is_found() {
        for (endpoint, address) in [
            ("http://10.88.0.20:2379", Some("10.88.0.20")),
            ("http://[fd00::20]:2379/", Some("fd00::20")),
            ("http://10.88.0.20", Some("10.88.0.20")),
            ("http://etcd1:2379", None),
            ("http://root:p@ss@10.88.0.20:2379", Some("10.88.0.20")),
        ] {
            let address = address.map(|address| address.parse().expect("an address"));
            assert_eq!(endpoint_address(endpoint), address, "{endpoint}");
        }
    }
}
