//! The checks of `netsplit doctor --cluster` for PostgreSQL. Nothing is stopped or cut.

mod dependents;
pub(crate) mod patroni;
pub(crate) mod postgres;
mod slots;

use std::time::Duration;

use crate::{
    access::Access,
    observe::postgres::{clients::OwnCluster, haproxy::inspect_haproxy, members::Members},
    system::has_patroni,
};
pub(crate) use dependents::dependents;
use netsplit_base::{errors::in_a_line, threads::at_once};
use netsplit_host::{NamespaceError, block_on, is_here, within};
use netsplit_node::observe::{Examined, Identity, ObserveError};
use netsplit_protocol::agent::{Ability, CheckResult};
use netsplit_spec::cluster::{Inventory, LogLocation, Node, Target};
pub use patroni::log::judge_log;
pub(crate) use patroni::{configured::configured, survey::survey};
use patroni::{log::log, rest::from_outside, rewind::rewind};
use postgres::{client, from_inside, language, roles_by_sql};
pub(crate) use slots::slots;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// Tries a session with the node's PostgreSQL, and what Patroni needs there.
pub(crate) fn node(cluster: &Inventory, node: &Node, access: &Access) -> Result<Examined, ObserveError> {
    let (mut found, inside) = (Examined::default(), block_on(from_inside(node, access))?);
    found.has_session = inside.verdict == Ability::Works;
    found.findings.push(inside);
    if has_patroni(cluster) {
        found.findings.extend((node.patroni_log != Some(LogLocation::Kubectl)).then(|| log(cluster, node)));
        if found.has_session {
            found.findings.extend(block_on(rewind(cluster, node, access))?);
            found.findings.extend(block_on(language(node, access))?);
        }
    }
    Ok(found)
}

/// Tries the load balancer, the views from outside, and the client.
pub(crate) fn cluster(
    cluster: &Inventory,
    access: &Access,
    findings: &mut Vec<CheckResult>,
    identity: Identity<'_>,
) -> Result<(), ObserveError> {
    findings.extend(block_on(inspect_haproxy(cluster))?);
    let views = at_once(observer_places(cluster), |(name, place)| view_from(&name, place, cluster, access));
    for view in views {
        findings.extend(view?);
    }
    for (name, site) in cluster.site_clusters().iter().filter(|(_, site)| is_here(site.observed_from())) {
        let mut own = view_from(&format!("site {name}"), site.observed_from(), site, &Access::of(site))?;
        for finding in own.iter_mut().filter(|finding| finding.what == patroni::settings::WHAT) {
            finding.fix = finding.fix.take().map(|fix| {
                format!("{fix}. These tables are [site.{name}.timings] and [site.{name}.patroni]")
            });
        }
        findings.extend(own);
    }
    if is_here(cluster.written_from()) {
        let own_cluster = OwnCluster::new(cluster, access, identity());
        match within(cluster.written_from(), || block_on(client(cluster, access, &own_cluster))?) {
            Ok(of_client) => findings.extend(of_client?),
            Err(error) => findings.push(not_entered(CheckResult::CLIENT, "client", &error)),
        }
    }
    if findings.iter().any(|finding| finding.verdict != Ability::Works) {
        let fix = "correct the inventory, or let netsplit read Patroni's configuration on the host";
        let trouble =
            |why: &String| CheckResult::fails("logins and certificates", Ability::Lacking, why.clone(), fix);
        findings.extend(access.troubles.iter().map(trouble));
    }
    Ok(())
}

/// Returns the places on this host from which a run may watch, each with its name.
fn observer_places(cluster: &Inventory) -> Vec<(String, &Target)> {
    let mut places = match &cluster.observer {
        Some(observer) => vec![(observer.transport.to_string(), &observer.transport)],
        // Without `[observer]`, a run watches from a node that its scenario does not touch, so each node must be able to.
        None => cluster.nodes.iter().map(|node| (node.name.clone(), &node.transport)).collect(),
    };
    places.retain(|(_, place)| is_here(place));
    places
}

/// Tries the view from outside at one place. Each finding gets the name of the place.
fn view_from(
    name: &str,
    place: &Target,
    cluster: &Inventory,
    access: &Access,
) -> Result<Vec<CheckResult>, ObserveError> {
    let findings = match within(place, || block_on(outside_view(cluster, access))?) {
        Ok(findings) => findings?,
        Err(error) => vec![not_entered(CheckResult::REST, "observer", &error)],
    };
    Ok(findings.into_iter().map(|finding| finding.of(name)).collect())
}

/// Returns the finding for a place that netsplit cannot enter, such as a stopped container. `table` is the inventory's table for the place.
fn not_entered(what: &str, table: &str, error: &NamespaceError) -> CheckResult {
    let fix = match error {
        NamespaceError::Enter { .. } => "run netsplit as root".to_owned(),
        _ => format!("start it, or name another place in [{table}]"),
    };
    CheckResult::fails(what, Ability::Missing, in_a_line(error), &fix)
}

/// Asks over the network who leads: the nodes themselves, or else Patroni.
async fn outside_view(cluster: &Inventory, access: &Access) -> Result<Vec<CheckResult>, ObserveError> {
    match Members::of(cluster, access) {
        // Each pod says its own role at its Unix socket, so only clients need a login that works over the network.
        Some(_) if !cluster.pods().is_empty() && cluster.why_no_client().is_some() => Ok(Vec::new()),
        Some(members) => Ok(roles_by_sql(&members).await),
        None => from_outside(cluster, access).await,
    }
}
