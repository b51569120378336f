//! What a result says beside its paths.

use std::collections::BTreeSet;

use crate::{
    cluster::KnownCluster,
    hops::all_hops,
    list::proxies::is_down,
    need::{Carries, Need, Purpose},
    settings::Settings,
    unchecked::{Unchecked, UncheckedKind},
    warning::{Warning, WarningKind},
};
use netsplit_protocol::paths::{ClientRoute, ProxyChecks};
use netsplit_spec::{
    clients::Does,
    cluster::{Server, Store},
    document::in_a_row,
};

pub(crate) fn isolated(cluster: &KnownCluster, needs: &[Need]) -> Option<Warning> {
    let is_isolated = |machine: &&String| {
        let incoming =
            needs.iter().filter(|need| need.to == **machine && need.from != need.to && is_tried(need));
        let sources: BTreeSet<_> = incoming.clone().map(|need| &need.from).collect();
        sources.len() > 1 && incoming.clone().all(Need::is_closed)
    };
    let isolated: Vec<_> =
        cluster.machines().iter().map(|machine| &machine.name).filter(is_isolated).collect();
    if isolated.is_empty() {
        return None;
    }
    let text = format!("Every connection to {} has failed.", in_a_row(isolated, "and"));
    Some(Warning::new(WarningKind::Isolated, text))
}

/// Returns whether netsplit tries a connection, or the system's own server does.
fn is_tried(need: &Need) -> bool {
    let is_reported = need.finding.is_none() || need.is_closed();
    need.attempt.is_some() || matches!(need.purpose, Purpose::SystemLink(_)) && is_reported
}

/// Names the logins of applications that no server has judged.
pub(crate) fn logins_not_checked(cluster: &KnownCluster, needs: &[Need]) -> Vec<Unchecked> {
    let mut all = Vec::new();
    for (host, clients) in &cluster.clients {
        for (place, client) in clients.iter().enumerate() {
            let Some(route) = cluster.route(host, place) else { continue };
            if let Some(why) = &route.unused_passfile {
                all.push(Unchecked::new(
                    UncheckedKind::Credentials,
                    format!("the password on {host}: {why}"),
                ));
            }
            all.extend(untried_login(host, route, client.does, cluster.completes_logins));
        }
    }
    all.dedup();
    if all_hops(cluster, needs).iter().any(|hop| hop.lacks_key) {
        let kind =
            if cluster.completes_logins { UncheckedKind::ClientLogin } else { UncheckedKind::Credentials };
        let text =
            "the login of a client behind a proxy: it shows a certificate, whose key stays on its host";
        all.push(Unchecked::new(kind, text));
    }
    if !cluster.completes_logins
        && needs.iter().any(|need| need.carries != Carries::Nothing && cluster.is_pooler(need))
    {
        let text = "the logins at the poolers, which need the client's password; `--login` tries them";
        all.push(Unchecked::new(UncheckedKind::Credentials, text));
    }
    all
}

fn untried_login(host: &str, route: &ClientRoute, does: Does, completes_logins: bool) -> Option<Unchecked> {
    let why = route.logins.as_ref().err()?;
    let who = match (does == Does::Write, completes_logins) {
        // That login is an unknown path.
        (true, true) => return None,
        (true, false) => "client",
        // The entry of the writer has the same advice.
        (false, false) if !route.names_user => return None,
        (false, _) => "reader",
    };
    let kind = if route.names_user { UncheckedKind::ClientLogin } else { UncheckedKind::UnnamedLogin };
    Some(Unchecked::new(kind, format!("the login of the {who} on {host}: {why}")))
}

/// `unused` has the ports that a host of clients reaches on no node.
pub(crate) fn not_checked(cluster: &KnownCluster, settings: &Settings, unused: &[Need]) -> Vec<Unchecked> {
    let mut all = Vec::new();
    let mut add = |kind, text: &str| all.push(Unchecked::new(kind, text));
    let has_patroni = cluster.has_any_patroni();
    if settings.is_standby_cluster() && !cluster.is_a_site() {
        add(
            UncheckedKind::OtherCluster,
            "the way back from the other cluster; give `netsplit discover` a node of each",
        );
    }
    if !cluster.is_a_site() && (cluster.clients.is_empty() || cluster.stand_in().is_some()) {
        add(
            UncheckedKind::ApplicationHosts,
            "the hosts of your applications; name them with `from` in [client] or [[clients]]",
        );
    }
    for (host, port) in unused.iter().map(|need| (&need.from, need.port)).collect::<BTreeSet<_>>() {
        let text =
            format!("whether the clients on {host} need port {port}, which is closed to them on every node");
        add(UncheckedKind::PortOfClients, &text);
    }
    let proxies = proxies_without_socket(cluster);
    if !proxies.is_empty() {
        let text = format!(
            "the running HAProxy on {}, only its file; give it a `stats socket`",
            in_a_row(proxies, "and")
        );
        add(UncheckedKind::RunningProxy, &text);
    }
    if cluster.has_patroni() && cluster.patronis().all(|patroni| patroni.members.is_empty()) {
        add(UncheckedKind::Members, "whether the inventory has all members; no leader has listed them");
    }
    if !cluster.inventory.profile().knows(Server::Postgres) {
        if cluster.inventory.why_no_roles().is_some() {
            add(UncheckedKind::DescribedHealth, "which node leads, because [system] has no `role`");
        }
    } else if !has_patroni {
        add(UncheckedKind::OtherProgram, "the cluster manager's own logins, and its passwords");
    }
    if settings.setup.store == Some(Store::Consul) {
        add(UncheckedKind::OtherProgram, "the gossip of Consul's agents");
    }
    if cluster.inventory.citus_group.is_some() {
        add(UncheckedKind::OtherCluster, "the connections to the other groups of Citus");
    }
    let of_system = if has_patroni {
        "passwords in LDAP or RADIUS, `peer` and `ident`, edits that Patroni has not reloaded, and certificates without a named CA"
    } else {
        "the system's own access lists and rules for a takeover, large packets, and resets where nothing listens yet"
    };
    add(UncheckedKind::Limits, of_system);
    add(UncheckedKind::Limits, "backups, WAL archives, callbacks, and the rules of a unit or of SELinux");
    all
}

fn proxies_without_socket(cluster: &KnownCluster) -> Vec<&String> {
    let lacks_socket = |machine: &&String| {
        cluster.facts(machine).is_some_and(|facts| facts.proxy_checks == ProxyChecks::Unread)
            && cluster.backends(machine).iter().any(|backend| !is_down(cluster, machine, backend))
    };
    cluster.machines().iter().map(|machine| &machine.name).filter(lacks_socket).collect()
}
