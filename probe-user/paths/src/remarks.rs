//! What a result says beside its paths.

use std::collections::BTreeSet;

use crate::{
    cluster::KnownCluster,
    hops::all_hops,
    list::proxies::is_down,
    need::{Carries, Need, Purpose},
    result::{Warning, WarningKind},
    settings::Settings,
};
use netsplit_model::{clients::Does, cluster::Store, document::in_a_row, paths::ProxyChecks};

pub(crate) fn warnings(cluster: &KnownCluster, settings: &Settings, needs: &[Need]) -> Vec<Warning> {
    let mut all = Vec::new();
    let is_primary = |node: &&String| cluster.postgres(node).is_some_and(|postgres| postgres.is_primary);
    let primaries: Vec<_> = settings.nodes.iter().filter(is_primary).collect();
    if primaries.len() > 1 {
        let text = format!("Several nodes are primaries: {}.", in_a_row(primaries, "and"));
        all.push(Warning::new(WarningKind::Primary, text));
    } else if cluster.has_any_patroni() && settings.primary.is_none() {
        all.push(Warning::new(WarningKind::Primary, "netsplit sees no single primary now.".to_owned()));
    }
    let is_isolated = |machine: &&String| {
        let incoming =
            needs.iter().filter(|need| need.to == **machine && need.from != need.to && is_tried(need));
        let sources: BTreeSet<_> = incoming.clone().map(|need| &need.from).collect();
        sources.len() > 1 && incoming.clone().all(Need::is_closed)
    };
    let isolated: Vec<_> =
        cluster.machines().iter().map(|machine| &machine.name).filter(is_isolated).collect();
    if !isolated.is_empty() {
        let text = format!("Every connection to {} has failed.", in_a_row(isolated, "and"));
        all.push(Warning::new(WarningKind::Isolated, text));
    }
    all
}

/// Returns whether netsplit tries a connection, or the system's own server does.
fn is_tried(need: &Need) -> bool {
    let is_reported = need.finding.is_none() || need.is_closed();
    need.attempt.is_some() || matches!(need.purpose, Purpose::SystemLink(_)) && is_reported
}

/// Names the logins of applications that no server has judged.
pub(crate) fn logins_not_checked(cluster: &KnownCluster, needs: &[Need]) -> Vec<String> {
    let mut all = Vec::new();
    for (host, clients) in &cluster.clients {
        for (place, client) in clients.iter().enumerate() {
            all.extend(
                cluster
                    .route(host, place)
                    .and_then(|route| route.unused_passfile.as_ref())
                    .map(|why| format!("the password on {host}: {why}")),
            );
            let Some(Err(why)) = cluster.route(host, place).map(|route| &route.logins) else { continue };
            // With `--login`, the login of a writer is an unknown path.
            match (client.does == Does::Write, cluster.completes_logins) {
                (true, false) => all.push(format!("the login of the client on {host}: {why}")),
                (false, true) => all.push(format!("the login of the reader on {host}: {why}")),
                _ => {}
            }
        }
    }
    all.dedup();
    if all_hops(cluster, needs).iter().any(|hop| hop.lacks_key) {
        all.push(
            "the login of a client behind a proxy: it shows a certificate, whose key stays on its host"
                .to_owned(),
        );
    }
    if !cluster.completes_logins
        && needs.iter().any(|need| need.carries != Carries::Nothing && cluster.is_pooler(need))
    {
        all.push(
            "the logins at the poolers, which need the client's password; `--login` tries them".to_owned(),
        );
    }
    all
}

/// `unused` has the ports that a host of clients reaches on no node.
pub(crate) fn not_checked(cluster: &KnownCluster, settings: &Settings, unused: &[Need]) -> Vec<String> {
    let mut all = Vec::new();
    let has_patroni = cluster.has_any_patroni();
    if settings.is_standby_cluster() && !cluster.is_a_site() {
        all.push("the way back from the other cluster; give `netsplit discover` a node of each".to_owned());
    }
    if !cluster.is_a_site() && (cluster.clients.is_empty() || cluster.stand_in().is_some()) {
        all.push(
            "the hosts of your applications; name them with `from` in [client] or [[clients]]".to_owned(),
        );
    }
    for (host, port) in unused.iter().map(|need| (&need.from, need.port)).collect::<BTreeSet<_>>() {
        all.push(format!(
            "whether the clients on {host} need port {port}, which is closed to them on every node"
        ));
    }
    let lacks_socket = |machine: &&String| {
        cluster.facts(machine).is_some_and(|facts| facts.proxy_checks == ProxyChecks::Unread)
            && cluster.backends(machine).iter().any(|backend| !is_down(cluster, machine, backend))
    };
    let proxies: Vec<_> =
        cluster.machines().iter().map(|machine| &machine.name).filter(lacks_socket).collect();
    if !proxies.is_empty() {
        all.push(format!(
            "the running HAProxy on {}, only its file; give it a `stats socket`",
            in_a_row(proxies, "and")
        ));
    }
    if cluster.has_patroni() && cluster.patronis().all(|patroni| patroni.members.is_empty()) {
        all.push("whether the inventory has all members; no leader has listed them".to_owned());
    }
    if !has_patroni && cluster.all_facts().any(|facts| facts.postgres.is_some()) {
        all.push("whether pg_hba.conf admits the cluster manager's own logins".to_owned());
    }
    if settings.setup.store == Some(Store::Consul) {
        all.push("the gossip of Consul's agents".to_owned());
    }
    if cluster.inventory.citus_group.is_some() {
        all.push("the connections to the other groups of Citus".to_owned());
    }
    all.push(if has_patroni {
        "Patroni's passwords, `peer` and `ident`, edits that it has not reloaded, and certificates without a named CA".to_owned()
    } else {
        "the system's own access lists, large packets, and resets where nothing listens yet".to_owned()
    });
    all.push("backups, WAL archives, callbacks, and the rules of a unit or of SELinux".to_owned());
    all
}
