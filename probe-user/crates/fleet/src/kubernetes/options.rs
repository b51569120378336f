//! What the operator has said of pods on the command line.

use std::sync::OnceLock;

use super::PodObject;
use netsplit_protocol::agent::{RefusalReason, Refused};

static OPTIONS: OnceLock<PodOptions> = OnceLock::new();

/// The options for all pods that this process reaches.
#[derive(Clone, Debug, Default)]
pub struct PodOptions {
    /// The image of ephemeral containers, instead of the pod's own.
    pub image: Option<String>,
    /// Whether the container that cuts gets the capabilities for eBPF.
    pub ebpf: bool,
    /// Whether a pod may be cut although it has the network of its node.
    pub host_network: bool,
}

impl PodOptions {
    /// Makes these the options. Does nothing once a pod has been reached.
    pub fn install(self) {
        let _ = OPTIONS.set(self);
    }

    /// Returns the options of this process.
    pub fn get() -> &'static Self {
        OPTIONS.get_or_init(Self::default)
    }

    /// Refuses a pod whose cuts would hit more than the pod.
    pub(super) fn allow(&self, pod: &PodObject) -> Result<(), Refused> {
        if !pod.spec.host_network || self.host_network {
            return Ok(());
        }
        let said = format!(
            "the pod {} has `hostNetwork`, so a cut there hits its whole node: the kubelet, and each other pod with `hostNetwork`; if you want \
             that, add `--host-network`",
            pod.metadata.name
        );
        Err(Refused::of(RefusalReason::Request, said))
    }
}
