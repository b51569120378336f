//! Whether the address at which clients enter would lead them to the next primary.

use std::{collections::BTreeSet, net::IpAddr};

use crate::{
    cluster::KnownCluster,
    need::{Carries, Need, Purpose},
    settings::Settings,
    unchecked::{Unchecked, UncheckedKind},
    warning::{Warning, WarningKind},
};
use netsplit_spec::{cluster::Server, document::in_a_row};

pub(crate) fn warnings(cluster: &KnownCluster, settings: &Settings, needs: &[Need]) -> Vec<Warning> {
    let mut all = Vec::new();
    let mut texts = Vec::new();
    for address in virtual_addresses(cluster, needs) {
        match holders(cluster, address)[..] {
            [] => all.extend(without_holder(cluster, needs, address)),
            [holder] => {
                texts.extend(at_a_standby(cluster, settings, needs, address, holder));
                texts.extend(without_keepalived(cluster, needs, address, holder));
            }
            ref several => texts.push(format!(
                "{} hold the virtual address {address} at once. Look whether a firewall stops VRRP.",
                in_a_row(several.iter().copied(), "and")
            )),
        }
    }
    texts.extend(bound_to_one_node(cluster, needs));
    all.extend(texts.into_iter().map(|text| Warning::new(WarningKind::VirtualAddress, text)));
    all
}

/// netsplit cannot move an address, or change a name.
pub(crate) fn not_checked(cluster: &KnownCluster, needs: &[Need]) -> Vec<Unchecked> {
    let mut all = BTreeSet::new();
    for address in virtual_addresses(cluster, needs) {
        all.insert(format!(
            "whether {address} moves when its holder fails, as by VRRP, and the next holder serves clients there"
        ));
    }
    // Kubernetes itself changes a Service.
    if cluster.inventory.pods().is_empty() {
        for need in needs.iter().filter(|need| need.purpose == Purpose::FollowedPrimary) {
            if let Carries::Application { .. } = need.carries {
                all.insert(format!(
                    "whether the name that the clients on {} use follows a failover",
                    need.from
                ));
            }
        }
    }
    all.into_iter().map(|text| Unchecked::new(UncheckedKind::Following, text)).collect()
}

fn virtual_addresses(cluster: &KnownCluster, needs: &[Need]) -> BTreeSet<IpAddr> {
    let mut all = BTreeSet::from_iter(cluster.inventory.virtual_address);
    for need in needs {
        if let Purpose::VirtualAddress(address) = need.purpose {
            all.insert(address);
        }
    }
    all
}

fn holders(cluster: &KnownCluster, address: IpAddr) -> Vec<&str> {
    let mut all: Vec<_> = cluster.inventory.machines().iter().map(|machine| machine.name.as_str()).collect();
    all.retain(|machine| cluster.facts(machine).is_some_and(|facts| facts.addresses.contains(&address)));
    all
}

/// The address can be on a machine that the inventory lacks, or that netsplit could not enter.
fn without_holder(cluster: &KnownCluster, needs: &[Need], address: IpAddr) -> Option<Warning> {
    let tried: Vec<_> = needs.iter().filter(|need| cluster.leads_to(need, address)).collect();
    let are_all_seen =
        cluster.inventory.machines().iter().all(|machine| cluster.facts(&machine.name).is_some());
    if !are_all_seen || tried.iter().any(|need| need.finding.is_none()) {
        return None;
    }
    let is_dead = tried.iter().any(|need| need.is_closed());
    let kind = if is_dead { WarningKind::VirtualAddress } else { WarningKind::HolderUnseen };
    Some(Warning::new(kind, format!("No machine of the inventory holds the virtual address {address}.")))
}

fn at_a_standby(
    cluster: &KnownCluster,
    settings: &Settings,
    needs: &[Need],
    address: IpAddr,
    holder: &str,
) -> Option<String> {
    if settings.primary.as_deref()? == holder {
        return None;
    }
    let mut entries =
        needs.iter().filter(|need| need.purpose == Purpose::Entry && cluster.leads_to(need, address));
    entries
        .any(|entry| cluster.ends_on_its_node(holder, entry.port))
        .then(|| format!("The standby {holder} holds the virtual address {address}, at which clients write."))
}

fn without_keepalived(
    cluster: &KnownCluster,
    needs: &[Need],
    address: IpAddr,
    holder: &str,
) -> Option<String> {
    // Another program moves the address.
    if cluster.is_stopped(holder, Server::KEEPALIVED) {
        return None;
    }
    let next_holders = needs.iter().filter(|need| need.purpose == Purpose::VirtualAddress(address));
    let mut without: BTreeSet<_> = next_holders.map(|need| &need.to).collect();
    without.retain(|machine| cluster.is_stopped(machine, Server::KEEPALIVED));
    (!without.is_empty()).then(|| {
        format!("keepalived does not run on {}, so {address} cannot move there.", in_a_row(without, "and"))
    })
}

/// Finds the writers that know only the own address of one node's `HAProxy`. The machine of a node is the one that fails.
fn bound_to_one_node(cluster: &KnownCluster, needs: &[Need]) -> BTreeSet<String> {
    let mut all = BTreeSet::new();
    for need in needs.iter().filter(|need| need.purpose == Purpose::Entry && need.from != need.to) {
        let (Carries::Application { .. }, Some(node)) = (&need.carries, cluster.inventory.node(&need.to))
        else {
            continue;
        };
        let mut of_client = needs.iter().filter(|other| other.application() == need.application());
        let is_played = cluster.stand_in().is_some_and(|(observer, _)| observer == need.from);
        if !is_played
            && cluster.is_haproxy(&need.to, need.port)
            && cluster.leads_to(need, node.address)
            && of_client.all(|other| other.to == need.to)
        {
            let Need { from, to, .. } = need;
            all.insert(format!("The clients on {from} know only the address of {to}, and cannot connect if that machine fails."));
        }
    }
    all
}
