//! The options for pods, which every verb takes, and the cuts that need them.

use crate::{agents::refused, error::HostCannot};
use netsplit_cut::backend::Capabilities as Abilities;
use netsplit_fleet::kubernetes::{PodOptions, lacks_ebpf};
use netsplit_protocol::cut::Backend;
use netsplit_scenario::PreparedScenario;
use netsplit_spec::cluster::Inventory;

const ASK_FOR_EBPF: &str =
    "add `--capabilities ebpf`, which gives netsplit's containers as much as root on the pods' nodes";

#[derive(Debug, Default, clap::Args)]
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

pub(super) const HEADING: &str = "Pods";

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

/// Returns a function that says why a scenario cannot run with the capabilities that netsplit has in the cluster's pods.
pub(super) fn unmet_in_pods(
    cluster: &Inventory,
) -> miette::Result<impl Fn(&PreparedScenario) -> Option<String>> {
    let only_nft = lacks_ebpf(cluster).map_err(refused)?;
    Ok(move |prepared: &PreparedScenario| needs_ebpf(prepared, cluster).filter(|_| only_nft))
}

fn needs_ebpf(prepared: &PreparedScenario, cluster: &Inventory) -> Option<String> {
    let mut terms = prepared.policies_on(cluster).into_iter().flat_map(|policy| {
        policy.rules.iter().map(|rule| &rule.terms).chain(policy.topologies.iter().map(|shape| &shape.terms))
    });
    let refusal = terms.find_map(|terms| Abilities::of(Backend::Nft).check_terms(terms).err())?;
    Some(format!("with NET_ADMIN alone, nft cuts the pods, and {}; {ASK_FOR_EBPF}", refusal.why))
}

/// Refuses a hunt among pods in which only nft can cut.
pub(super) fn check_hunt(cluster: &Inventory) -> miette::Result<()> {
    if lacks_ebpf(cluster).map_err(refused)? {
        let why = "a hunt also makes faults that nft cannot enforce, such as a delay".to_owned();
        return Err(HostCannot::new(why, Some(ASK_FOR_EBPF.to_owned())).into());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use netsplit_run::suite::Suite;
    use netsplit_spec::cluster::{Node, Timings};

    #[test]
    fn of_the_shipped_partitions_only_flapping_needs_ebpf() {
        let suite =
            Suite::load(&[Path::new(env!("CARGO_MANIFEST_DIR")).join("../policies/partitions")]).unwrap();
        let node = Node::new("pg-0", "pod:pg-0".parse().unwrap(), [10, 0, 0, 1].into());
        let cluster = Inventory::new("pg", Timings::FAST, vec![node]);
        let needs = |prepared: &PreparedScenario| {
            Some((prepared.scenario().id.clone(), needs_ebpf(prepared, &cluster)?))
        };
        let [(id, why)] = &suite.scenarios().filter_map(needs).collect::<Vec<_>>()[..] else {
            panic!("not one")
        };
        assert_eq!(id, "flapping");
        assert!(why.contains("on and off") && why.contains("`--capabilities ebpf`"), "{why}");
    }
}
