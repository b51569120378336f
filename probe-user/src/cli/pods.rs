//! The options for pods, which every verb takes.

use netsplit_fleet::kubernetes::PodOptions;

#[derive(Debug, clap::Args)]
pub(super) struct PodArgs {
    /// The image of netsplit's ephemeral containers, if the pod's own has no shell
    #[arg(long, global = true, value_name = "IMAGE", help_heading = HEADING)]
    image: Option<String>,
    /// What the ephemeral container that cuts may do; if not given, net-admin
    #[arg(long, global = true, value_name = "SET", help_heading = HEADING)]
    capabilities: Option<Capabilities>,
    /// Cut a pod that has the network of its node, although that hits the whole node
    #[arg(long, global = true, help_heading = HEADING)]
    host_network: bool,
}

const HEADING: &str = "Pods";

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Capabilities {
    /// Enough to cut by nft
    NetAdmin,
    /// Enough to cut by eBPF; that is as much as root on the pod's node
    Ebpf,
}

impl PodArgs {
    pub(super) fn install(self) {
        let Self { image, capabilities, host_network } = self;
        PodOptions { image, ebpf: capabilities == Some(Capabilities::Ebpf), host_network }.install();
    }
}
