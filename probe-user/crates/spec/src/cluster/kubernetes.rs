//! Pods, and what an inventory says of Kubernetes.

use std::{fmt, net::IpAddr, str::FromStr};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Inventory, Node, Target, TargetError};

/// A pod that the user's `kubectl` reaches.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Pod {
    /// `None` means the namespace of the user's context.
    pub namespace: Option<String>,
    pub name: String,
}

/// What netsplit has to know of a cluster in pods: the table `[kubernetes]`.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Kubernetes {
    /// The URL of the API server, as `kubectl config view --minify` prints it. If your context leads to another one, netsplit refuses to
    /// go on, because pods of the same names may be there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server: Option<String>,
    /// The container of each pod in which the database runs. The default is the one with PostgreSQL's port, or else the one that `kubectl
    /// exec` takes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub container: Option<String>,
    /// The image for netsplit's ephemeral containers. It needs a shell. The default is the image of the database's container. `--image`
    /// comes before this key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// The label that the primary's pod has, such as `role=primary`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = "="))]
    pub primary_label: Option<String>,
    /// The name of the Service that leads to the primary.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service: Option<String>,
    /// The name of the Service that leads to the standbys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replica_service: Option<String>,
    /// The connection string with which applications read, such as the address of `replica_service`. The client `reader` uses it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reads: Option<String>,
    /// The addresses at which the pods reach the API server. If Kubernetes is Patroni's store, `@dcs` and `store` mean them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub api: Vec<IpAddr>,
}

impl Pod {
    /// Returns whether Kubernetes would accept a word as the name of a pod or a namespace. No such word is an option of `kubectl`.
    pub fn is_name(word: &str) -> bool {
        let is_plain = |one: char| one.is_ascii_lowercase() || one.is_ascii_digit();
        word.starts_with(is_plain) && word.chars().all(|one| is_plain(one) || ".-".contains(one))
    }
}

impl FromStr for Pod {
    type Err = TargetError;

    fn from_str(text: &str) -> Result<Self, TargetError> {
        let (namespace, name) =
            text.split_once('/').map_or((None, text), |(first, name)| (Some(first), name));
        if Self::is_name(name) && namespace.is_none_or(Self::is_name) {
            Ok(Self { namespace: namespace.map(str::to_owned), name: name.to_owned() })
        } else {
            Err(TargetError::BadPod(text.to_owned()))
        }
    }
}

impl fmt::Display for Pod {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(namespace) = &self.namespace {
            write!(f, "{namespace}/")?;
        }
        f.write_str(&self.name)
    }
}

impl Inventory {
    /// Returns the machines that are pods.
    pub fn pods(&self) -> Vec<(&Node, &Pod)> {
        let machines = self.machines().into_iter();
        machines.filter_map(|machine| Some((machine, machine.transport.pod()?))).collect()
    }
}

impl Target {
    /// Returns the pod, if the target is one.
    pub fn pod(&self) -> Option<&Pod> {
        if let Self::Pod(pod) = self { Some(pod) } else { None }
    }
}
