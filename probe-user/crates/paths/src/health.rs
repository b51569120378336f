//! Asks the check of health that runs, `doctor` and `watch` use. Their observers fill a `View` over time. `paths` starts none, because
//! they log in again and again, so it fills the view with its one look at each node.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    cluster::KnownCluster,
    settings::Settings,
    warning::{Warning, WarningKind},
};
use netsplit_history::{ClusterLack, View, named_by_group};
use netsplit_protocol::{
    events::{Inside, NodeRole, WalReceiver},
    paths::{PostgresFacts, STANDSTILL},
};
use netsplit_spec::{cluster::Server, document::in_a_row};

pub(crate) struct Health {
    pub(crate) warnings: Vec<Warning>,
    /// The nodes that are seen to lack something.
    pub(crate) unfit: BTreeSet<String>,
}

pub(crate) fn health(cluster: &KnownCluster, settings: &Settings) -> Health {
    let mut health = Health { warnings: warnings_of_system(cluster), unfit: BTreeSet::new() };
    if !cluster.inventory.profile().knows(Server::Postgres) {
        health.warnings.extend(of_commands(cluster));
        return health;
    }
    let view = view(cluster, settings);
    let nodes: Vec<_> = settings.nodes.iter().map(String::as_str).collect();
    for lack in view.cluster_lacks(&nodes) {
        health.warnings.extend(warning_of(&lack, cluster, settings));
    }
    // The Patroni of a node that is no primary can claim the lead, too.
    if health.warnings.is_empty() && cluster.has_patroni() && settings.primary.is_none() {
        health.warnings.extend(without_primary(cluster, settings));
    }
    for node in nodes {
        health.warnings.extend(why_unseen(cluster, node));
        // The view of the whole pair has the source of a site's leader, too.
        if cluster.is_a_site() && settings.is_primary(node) {
            continue;
        }
        let mut lacks = view.lacks_of_node(node);
        if lacks.is_empty() && stands_still(cluster, node) {
            lacks.push(format!(
                "it has received no WAL for {} s, although its source has more",
                STANDSTILL.as_secs()
            ));
        }
        for lack in lacks {
            health.unfit.insert(node.to_owned());
            health
                .warnings
                .push(Warning::new(WarningKind::Health, format!("{node} is not healthy: {lack}.")));
        }
    }
    health
}

/// Judges a system by what `role` and `ready` have said on each node.
fn of_commands(cluster: &KnownCluster) -> Vec<Warning> {
    let inventory = &cluster.inventory;
    let (mut lacks, mut unseen) = (Vec::new(), Vec::new());
    for (place, group) in inventory.by_group().iter().enumerate() {
        let checkup = view_of_group(cluster, place).checkup(&inventory.names());
        let name = group.groups().first().copied();
        lacks.push((name, checkup.lacks));
        unseen.push((name, checkup.unseen));
    }
    let mut all = Vec::new();
    for lack in named_by_group(&lacks) {
        all.push(Warning::new(WarningKind::Health, format!("The cluster is not healthy: {lack}.")));
    }
    for what in named_by_group(&unseen) {
        all.push(Warning::new(
            WarningKind::HealthUnseen,
            format!("The cluster's health is unknown: {what}."),
        ));
    }
    all
}

/// Returns the view of the group at this place of the inventory's list.
fn view_of_group(cluster: &KnownCluster, place: usize) -> View {
    let mut view = View { kind: cluster.inventory.kind(), ..View::default() };
    for node in cluster.inventory.names() {
        let Some(facts) = cluster.facts(node) else {
            if cluster.inventory.why_no_roles().is_none() {
                view.roles.take(node, &NodeRole::Unknown("netsplit cannot enter its machine".to_owned()));
            }
            continue;
        };
        if let Some(role) = facts.roles.get(place) {
            view.roles.take(node, role);
        }
        if let Some(ready) = &facts.ready {
            view.commands.insert((node.to_owned(), ready.command.clone()), ready.clone());
        }
    }
    view
}

/// One look cannot show this, so the agent of the source has watched its standbys.
fn stands_still(cluster: &KnownCluster, node: &str) -> bool {
    let mut sources = cluster.inventory.nodes.iter().filter_map(|source| cluster.postgres(&source.name));
    sources.any(|source| source.wal.standing_standbys.iter().any(|standby| standby == node))
}

/// Returns what `warnings` of `[system]` has printed. A line that several nodes print is one warning.
fn warnings_of_system(cluster: &KnownCluster) -> Vec<Warning> {
    let mut all = Vec::new();
    let mut by_line: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for node in cluster.inventory.names() {
        match cluster.facts(node).and_then(|facts| facts.warnings.as_ref()) {
            Some(Ok(printed)) => {
                for line in printed.lines().map(str::trim).filter(|line| !line.is_empty()) {
                    by_line.entry(line).or_default().push(node);
                }
            }
            Some(Err(why)) => {
                all.push(Warning::new(WarningKind::HealthUnseen, format!("`warnings` on {node} {why}")));
            }
            None => {}
        }
    }
    for (line, nodes) in by_line {
        all.push(Warning::new(WarningKind::Health, format!("On {}: {line}", in_a_row(nodes, "and"))));
    }
    all
}

fn view(cluster: &KnownCluster, settings: &Settings) -> View {
    let mut view = View { kind: cluster.inventory.kind(), ..View::default() };
    view.set_up(&settings.setup);
    for node in &settings.nodes {
        match cluster.postgres(node) {
            Some(postgres) => add_postgres(&mut view, node, postgres),
            None => drop(view.unseen.insert(node.clone())),
        }
    }
    view.leader = settings.primary.clone().map(Some);
    if cluster.has_patroni() {
        add_patroni(&mut view, cluster, settings);
    }
    view
}

fn add_postgres(view: &mut View, node: &str, postgres: &PostgresFacts) {
    let (wal, in_recovery) = (&postgres.wal, !postgres.is_primary);
    // `default_transaction_read_only` has a warning of its own, also on a standby.
    let inside = Inside { in_recovery, read_only: in_recovery, timeline: wal.timeline };
    view.inside.insert(node.to_owned(), Some(inside));
    view.roles.take(node, if in_recovery { &NodeRole::Follower } else { &NodeRole::Leader });
    let receiver = if postgres.is_receiving { WalReceiver::Streaming } else { WalReceiver::NotStreaming };
    view.receivers.insert(node.to_owned(), Some(receiver));
    view.replication.insert(node.to_owned(), Some(wal.standbys.clone()));
    if let Some(history) = &wal.history {
        view.histories.insert(node.to_owned(), history.clone());
    }
    if wal.is_ahead_of_source {
        view.ahead_of_source.insert(node.to_owned());
    }
}

fn add_patroni(view: &mut View, cluster: &KnownCluster, settings: &Settings) {
    if let Some(listing) = cluster.patronis().find(|patroni| patroni.list.is_some()) {
        let leader = listing.members.iter().find(|(_, member)| member.is_leader);
        view.leader = Some(leader.map(|(name, _)| name.clone()));
        view.list.clone_from(&listing.list);
    }
    // Only the list says which standby is synchronous.
    view.synchronous_mode &= view.list.is_some();
    // Only in a standby cluster does Patroni call a node in recovery the leader.
    let leads_in_recovery = |node: &String| {
        cluster.patroni(node).is_some_and(|patroni| patroni.own.is_leader)
            && cluster.postgres(node).is_some_and(|postgres| !postgres.is_primary)
    };
    view.standby_cluster = settings.is_standby_cluster() || settings.primary.iter().any(leads_in_recovery);
}

fn warning_of(lack: &ClusterLack, cluster: &KnownCluster, settings: &Settings) -> Option<Warning> {
    let kind = match lack {
        ClusterLack::NoLeader | ClusterLack::LeaderKeyUnread => return without_primary(cluster, settings),
        ClusterLack::SeveralLeaders { nodes } | ClusterLack::SeveralWritable { nodes } => {
            let text = format!("Several nodes are primaries: {}.", in_a_row(nodes, "and"));
            return Some(Warning::new(WarningKind::Primary, text));
        }
        ClusterLack::LeaderKeyFree
        | ClusterLack::LeaderOutsideInventory { .. }
        | ClusterLack::NoStandbyLeader
        | ClusterLack::WritableInStandbyCluster { .. }
        | ClusterLack::WritableWithoutKey { .. }
        | ClusterLack::LeaderNotWritable { .. } => WarningKind::Primary,
        ClusterLack::EtcdSilent
        | ClusterLack::NoPrimaryInProxy { .. }
        | ClusterLack::NoSynchronousStandby => WarningKind::Health,
    };
    Some(Warning::new(kind, format!("The cluster is not healthy: {lack}.")))
}

/// A node that netsplit has not seen can be the primary.
fn without_primary(cluster: &KnownCluster, settings: &Settings) -> Option<Warning> {
    let is_primary = |node: &&String| cluster.postgres(node).is_some_and(|postgres| postgres.is_primary);
    if settings.nodes.iter().filter(is_primary).count() > 1 {
        return None;
    }
    Some(if settings.nodes.iter().all(|node| cluster.has_seen_servers(node)) {
        Warning::new(WarningKind::Primary, "The cluster has no single primary.".to_owned())
    } else {
        Warning::new(WarningKind::PrimaryUnseen, "netsplit sees no single primary now.".to_owned())
    })
}

/// The paths already say that a server is down, or that netsplit cannot enter its machine.
fn why_unseen(cluster: &KnownCluster, node: &str) -> Option<Warning> {
    let why = cluster.facts(node)?.postgres.as_ref()?.as_ref().err()?;
    if !cluster.listens(node, cluster.inventory.node(node)?.postgres_port) {
        return None;
    }
    let text = format!("netsplit does not know whether {node} is healthy: it cannot ask PostgreSQL ({why}).");
    Some(Warning::new(WarningKind::HealthUnseen, text))
}
