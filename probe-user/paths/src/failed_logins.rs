//! Keeps a call from adding a failed login to that of an earlier one. The agents note each failure, and report their notes.

use std::{collections::BTreeMap, net::IpAddr};

use crate::{cluster::KnownCluster, finding::Finding, hops::Hop, need::Need};
use netsplit_model::paths::{Attempt, Fingerprint, Handshake, HbaLogin, LoginKey, Password, Tried};

/// PostgreSQL counts a failed login if a client leaves one of these methods, and netsplit can complete none of them.
const CANNOT_LEAVE: [&str; 3] = ["gss", "sspi", "oauth"];

/// The modules of this method can count a client that leaves, and the client cannot tell it from `password`.
const PAM: &str = "pam";

/// Gives a login without a password its key, or leaves it out if it would fail. netsplit then tries only the port.
pub(crate) fn guard(cluster: &KnownCluster, need: &mut Need) {
    let Some(attempt) = &mut need.attempt else { return };
    let (login, manner) = match &attempt.handshake {
        Handshake::Login(login) => (login.clone(), None),
        Handshake::ClientLogin(login) => (login.in_hba(), Some(Fingerprint::of_text(&format!("{login:?}")))),
        _ => return,
    };
    let key = LoginKey {
        login: format!("{:?}", (cluster.inventory.name(), &need.from, &need.to, &attempt.to, &login, manner)),
        rules: rules(cluster, Some(&need.to), &login.user),
    };
    let method = || method_to_avoid(cluster, &need.to, &login, &sources(cluster, &need.from, attempt));
    match earlier_failure(cluster, &key).or_else(|| method().map(Finding::MethodNotTried)) {
        Some(finding) => {
            attempt.handshake = Handshake::Postgres;
            need.finding.get_or_insert(finding);
        }
        None => attempt.note = Some(key),
    }
    need.login = Some(login);
}

/// Returns whether the login of a need has failed, or would fail with a password, too.
pub(crate) fn has_failed(need: &Need, outcomes: &[Tried]) -> bool {
    let Some(attempt) = &need.attempt else { return false };
    let is_left_out = attempt.note.is_none() && need.finding != Some(Finding::MethodNotTried(PAM.to_owned()));
    is_left_out || outcomes.iter().any(|tried| attempt.failed_login(&tried.outcome).is_some())
}

pub(crate) fn earlier_failure(cluster: &KnownCluster, key: &LoginKey) -> Option<Finding> {
    for machine in cluster.machines() {
        let mut notes = cluster.facts(&machine.name).into_iter().flat_map(|facts| &facts.failed_logins);
        if let Some(note) = notes.find(|note| note.forbids(key)) {
            let file = format!("{} on {}", note.file.display(), machine.name);
            return Some(Finding::NotRepeated { words: note.words.clone(), file });
        }
    }
    None
}

/// Returns the key for the failure of a password that no server has accepted.
pub(crate) fn key_of_password(cluster: &KnownCluster, user: &str, password: Option<&Password>) -> LoginKey {
    let login = (cluster.inventory.name(), user, password.map(|password| Fingerprint::of_text(&password.0)));
    LoginKey { login: format!("{login:?}"), rules: rules(cluster, None, user) }
}

/// Returns the key for the failure of a whole login at one server, from any machine.
pub(crate) fn key_at_server(cluster: &KnownCluster, need: &Need, hop: &Hop) -> LoginKey {
    let of_password = key_of_password(cluster, &hop.login.user, hop.password.as_ref());
    let machine = cluster.ends_on_its_node(&need.to, need.port).then_some(need.to.as_str());
    LoginKey {
        login: format!("{:?}", (of_password.login, &need.to, need.port, &hop.login.database)),
        rules: rules(cluster, machine, &hop.login.user),
    }
}

/// Returns the hashes of all by which one machine, or each, decides on a user's login.
fn rules(cluster: &KnownCluster, only: Option<&str>, user: &str) -> BTreeMap<String, String> {
    let mut all = BTreeMap::new();
    for machine in cluster.machines().iter().filter(|machine| only.is_none_or(|only| only == machine.name)) {
        let name = &machine.name;
        if let Some(postgres) = cluster.postgres(name) {
            all.extend(postgres.hba_hash.clone().map(|hash| (format!("{name} pg_hba.conf"), hash)));
            all.insert(format!("{name} role"), postgres.role_versions.get(user).cloned().unwrap_or_default());
        }
        for pooler in cluster.facts(name).into_iter().flat_map(|facts| &facts.poolers) {
            all.insert(format!("{name} pgbouncer {}", pooler.port), pooler.files.0.to_string());
        }
    }
    all
}

/// Returns the addresses from which a connection may come. `None` stands for the Unix socket.
fn sources(cluster: &KnownCluster, from: &str, attempt: &Attempt) -> Vec<Option<IpAddr>> {
    if attempt.to.is_socket() {
        return vec![None];
    }
    let addresses = match attempt.source {
        Some(source) => vec![source],
        None if attempt.to.is_local() => cluster.resolved(from, &attempt.to.host),
        None => cluster.addresses_of(from).into_iter().filter(|address| !address.is_loopback()).collect(),
    };
    addresses.into_iter().map(Some).collect()
}

/// Returns the method by which `pg_hba.conf` admits a login, if netsplit must not begin that one from any of the addresses.
fn method_to_avoid(
    cluster: &KnownCluster,
    node: &str,
    login: &HbaLogin,
    sources: &[Option<IpAddr>],
) -> Option<String> {
    let lines = &cluster.postgres(node)?.lines;
    let methods: Vec<_> = sources.iter().filter_map(|source| login.method(lines, *source)).collect();
    if !methods.iter().all(|method| CANNOT_LEAVE.contains(method) || *method == PAM) {
        return None;
    }
    methods.first().map(|method| (*method).to_owned())
}
