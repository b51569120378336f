//! Lets the servers themselves judge the login of each application.

use std::{collections::BTreeSet, time::Duration};

use crate::{
    cluster::KnownCluster,
    failed_logins::{earlier_failure, has_failed, key_at_server, key_of_password, sources},
    finding::Finding,
    hops::{Hop, all_hops, follow},
    need::{Carries, Need, Purpose},
    poolers::mistake_in_file,
    settings::Settings,
};
use netsplit_protocol::paths::{Arrival, ClientLogin, Endpoint, Handshake, Outcome, Tried};
use netsplit_spec::{clients::Does, cluster::Server};

/// Lets each need that brings a login to PostgreSQL try that login, without its password. At a pooler, it tries only the login's TLS.
pub(crate) fn with_logins(cluster: &KnownCluster, settings: &Settings, needs: &[Need]) -> Vec<Need> {
    let mut all = Vec::new();
    let mut replaced = BTreeSet::new();
    for hop in all_hops(cluster, needs) {
        let need = &needs[hop.need];
        if let Some(finding) = mistake_in_file(cluster, settings, need, &hop) {
            all.push(Need { login: Some(hop.login.in_hba()), ..need.not_tried(finding) });
        }
        if let Some(finding) = refusal_in_file(cluster, need, &hop) {
            all.push(need.not_tried(finding));
        }
        let handshake = if cluster.is_postgres(&need.to, need.port) {
            Handshake::ClientLogin(hop.login.clone())
        } else if cluster.is_pooler(need) && hop.login.requires_tls() {
            Handshake::ClientTls(hop.login.clone())
        } else {
            continue;
        };
        if !hop.lacks_key && replaced.insert((hop.need, hop.login)) {
            all.push(need.clone().sending(handshake));
        }
    }
    for (place, need) in needs.iter().enumerate() {
        if replaced.iter().all(|(other, _)| *other != place) {
            all.push(need.clone());
        }
    }
    all
}

/// A proxy's host lacks the key of a client's certificate. So only the file shows whether `pg_hba.conf` refuses that login.
fn refusal_in_file(cluster: &KnownCluster, need: &Need, hop: &Hop) -> Option<Finding> {
    if !hop.lacks_key || !cluster.is_postgres(&need.to, need.port) {
        return None;
    }
    let (lines, login) = (&cluster.postgres(&need.to)?.lines, hop.login.in_hba());
    let sources = sources(cluster, &need.from, need.attempt.as_ref()?);
    let first = *sources.first()?;
    let is_refused = sources.iter().all(|source| login.is_refused(lines, *source));
    is_refused.then_some(Finding::DeniedLocally(login, first))
}

/// Returns the logins of `--login`: one wherever a client's connection has opened. Those that reach today's primary come first.
pub fn whole_logins(
    cluster: &KnownCluster,
    needs: &[Need],
    outcomes: &dyn Fn(&Need) -> Vec<Tried>,
) -> Vec<Need> {
    let logins = WholeLogins { cluster, settings: Settings::of(cluster), needs, outcomes };
    let mut all: Vec<_> = all_hops(cluster, needs).iter().filter_map(|hop| logins.of_hop(hop)).collect();
    all.sort_by_key(|need| !is_to_primary(cluster, &logins.settings, need));
    for need in needs {
        if let Carries::Application { client, .. } = need.carries
            && cluster.clients[&need.from][client].does == Does::Write
            && let Some(Err(why)) = cluster.route(&need.from, client).map(|route| &route.logins)
        {
            all.push(need.not_tried(Finding::NoLogin(why.clone())));
        }
    }
    all
}

struct WholeLogins<'w> {
    cluster: &'w KnownCluster,
    settings: Settings,
    needs: &'w [Need],
    outcomes: &'w dyn Fn(&Need) -> Vec<Tried>,
}

impl WholeLogins<'_> {
    fn of_hop(&self, hop: &Hop) -> Option<Need> {
        let (cluster, need) = (self.cluster, &self.needs[hop.need]);
        // The logins behind that `HAProxy` are tried from its own machine.
        let is_moving_proxy =
            matches!(need.purpose, Purpose::VirtualAddress(_)) && cluster.is_haproxy(&need.to, need.port);
        // Other paths say that its PostgreSQL is down.
        let is_down =
            cluster.ends_on_its_node(&need.to, need.port) && cluster.is_stopped(&need.to, Server::Postgres);
        if hop.login.is_of_pooler || hop.lacks_key || is_moving_proxy || is_down {
            return None;
        }
        let opened = (self.outcomes)(need).into_iter().find(|tried| tried.outcome == Outcome::Open);
        let address = opened?.address?;
        if let Some(finding) = self.why_it_would_fail(hop) {
            return Some(need.not_tried(finding));
        }
        let mut attempt = need.attempt.clone()?;
        attempt.handshake =
            Handshake::WholeLogin { login: hop.login.clone(), password: hop.password.clone() };
        // A name can have several addresses, and a wrong password would fail at each.
        attempt.to = Endpoint::new(address, attempt.to.port);
        attempt.delay = Duration::ZERO;
        attempt.note = Some(key_at_server(cluster, need, hop));
        attempt.may_fail_slowly = true;
        let login = Some(hop.login.in_hba());
        Some(Need {
            attempt: Some(attempt),
            finding: None,
            carries: Carries::Login(hop.does),
            login,
            ..need.clone()
        })
    }

    /// Returns the hop, and those over which its login can go on today.
    fn way_from(&self, hop: &Hop) -> Vec<Hop> {
        let is_taken = |need: &Need| match need.purpose {
            Purpose::ProxyWrites | Purpose::FollowedPrimary => self.settings.is_primary(&need.to),
            _ => true,
        };
        follow(self.cluster, self.needs, vec![hop.clone()], &is_taken)
    }

    /// Finds a login on the way that has failed, in this call or in an earlier one.
    fn why_it_would_fail(&self, first: &Hop) -> Option<Finding> {
        let of_password = key_of_password(self.cluster, &first.login.user, first.password.as_ref());
        if let Some(finding) = earlier_failure(self.cluster, &of_password) {
            return Some(finding);
        }
        for hop in &self.way_from(first) {
            let need = &self.needs[hop.need];
            if let Some(finding) = earlier_failure(self.cluster, &key_at_server(self.cluster, need, hop)) {
                return Some(finding);
            }
            if need.login == Some(hop.login.in_hba()) && has_failed(need, hop, &(self.outcomes)(need)) {
                return Some(Finding::PasswordUnproven);
            }
        }
        None
    }
}

/// Returns a whole login as it is tried while no server has accepted its password. If it fails, later calls try that password nowhere.
pub fn as_first_try(cluster: &KnownCluster, need: &Need) -> Need {
    let mut first = need.clone();
    if let Some(attempt) = &mut first.attempt
        && let Handshake::WholeLogin { login, password } = &attempt.handshake
    {
        attempt.note = Some(key_of_password(cluster, &login.user, password.as_ref()));
    }
    first
}

fn is_to_primary(cluster: &KnownCluster, settings: &Settings, need: &Need) -> bool {
    if cluster.is_direct(&need.to, need.port) {
        settings.is_primary(&need.to)
    } else {
        need.carries == Carries::Login(Does::Write)
    }
}

/// Judges a whole login by the server that has answered it.
pub(crate) fn wrong_arrival(
    cluster: &KnownCluster,
    settings: &Settings,
    need: &Need,
    arrival: &Arrival,
) -> Option<Finding> {
    let is_writer = need.carries == Carries::Login(Does::Write);
    if is_writer && arrival.is_read_only {
        return Some(Finding::ReadOnlySession);
    }
    let Some(server) = cluster.node_started_at(&arrival.start_time) else {
        let are_all_known = settings.nodes.iter().all(|node| cluster.postgres(node).is_some());
        return Some(if are_all_known { Finding::ArrivesOutside } else { Finding::ArrivalUnknown });
    };
    if !is_writer {
        return None;
    }
    // A standby that reports an old role misleads only a client that chooses among the nodes itself.
    let is_asked_now = settings.is_primary(server) || need.purpose == Purpose::ListedNode;
    if arrival.has_old_role && is_asked_now && need.client_login().is_some_and(ClientLogin::looks_for_primary)
    {
        return Some(Finding::OldRole(server.to_owned()));
    }
    let is_own_node = server == need.to && cluster.is_direct(&need.to, need.port);
    // A callback or a name can tell a pooler of the next primary. The result says where such a pooler leads.
    let is_right = is_own_node || settings.primary.as_ref().is_none_or(|primary| primary == server);
    if is_right { None } else { Some(Finding::ArrivesAtStandby(server.to_owned())) }
}
