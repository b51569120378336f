//! Keeps a call from adding a failed login to that of an earlier one. The agents note each failure, and report their notes.

use std::{collections::BTreeMap, net::IpAddr};

use crate::{cluster::KnownCluster, finding::Finding, hops::Hop, need::Need};
use netsplit_protocol::paths::{
    Attempt, Fingerprint, Handshake, HbaLine, HbaLogin, LoginKey, Password, Tried,
};

/// PostgreSQL counts a failed login if a client leaves one of these methods, and netsplit can complete neither.
const CANNOT_LEAVE: [&str; 2] = ["gss", "sspi"];

/// The modules of this method can count a client that leaves, and the client cannot tell it from `password`.
const PAM: &str = "pam";

/// These methods can fail without a password.
const WITHOUT_PASSWORD: [&str; 3] = ["peer", "ident", "cert"];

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
    let methods = methods(cluster, &need.to, &login, attempt, &sources(cluster, &need.from, attempt));
    attempt.may_fail_slowly = methods.iter().any(|method| WITHOUT_PASSWORD.contains(&&**method));
    // Only the request for GSSAPI shows netsplit that a login has counted. So with `pam`, a doubt is enough.
    let by_method = if methods.iter().all(|method| CANNOT_LEAVE.contains(&&**method)) {
        methods.into_iter().next()
    } else {
        methods.into_iter().find(|method| method == PAM)
    };
    match earlier_failure(cluster, &key).or(by_method.map(Finding::MethodNotTried)) {
        Some(finding) => {
            attempt.handshake = Handshake::Postgres;
            need.finding.get_or_insert(finding);
        }
        None => attempt.note = Some(key),
    }
    need.login = Some(login);
}

/// Returns whether the login of a hop has failed, or would fail with its password, too.
pub(crate) fn has_failed(need: &Need, hop: &Hop, outcomes: &[Tried]) -> bool {
    let Some(attempt) = &need.attempt else { return false };
    let may_refuse_password = hop.login.settings.contains_key("require_auth")
        || hop.login.settings.get("channel_binding").is_some_and(|mode| mode == "require");
    let sends_password = hop.login.is_of_pooler || hop.password.is_some() && !may_refuse_password;
    let completes_pam = sends_password && need.finding == Some(Finding::MethodNotTried(PAM.to_owned()));
    let is_left_out = attempt.note.is_none() && !completes_pam;
    is_left_out || outcomes.iter().any(|tried| attempt.failed_login(&tried.outcome).is_some())
}

pub(crate) fn earlier_failure(cluster: &KnownCluster, key: &LoginKey) -> Option<Finding> {
    let mut found = Vec::new();
    for machine in cluster.machines() {
        let mut notes = cluster.facts(&machine.name).into_iter().flat_map(|facts| &facts.failed_logins);
        found.extend(notes.find(|note| note.forbids(key)).map(|note| (machine.name.clone(), note)));
    }
    let ((machine, note), others) = found.split_first()?;
    // The machines of a lab share their files.
    let place = if others.is_empty() { machine } else { "each host that has it" };
    let file = format!("{} on {place}", note.file.display());
    Some(Finding::NotRepeated { words: note.words.clone(), file })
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
        login: format!("{:?}", (of_password.login, &need.to, need.port)),
        rules: rules(cluster, machine, &hop.login.user),
    }
}

/// Returns the hashes of all by which one machine, or each, decides on a user's login.
fn rules(cluster: &KnownCluster, only: Option<&str>, user: &str) -> BTreeMap<String, Option<String>> {
    let mut all = BTreeMap::new();
    for machine in cluster.machines().iter().filter(|machine| only.is_none_or(|only| only == machine.name)) {
        let name = &machine.name;
        if let Some(postgres) = cluster.postgres(name) {
            all.insert(format!("{name} pg_hba.conf"), postgres.hba_hash.clone());
            all.insert(
                format!("{name} role"),
                Some(postgres.role_versions.get(user).cloned().unwrap_or_default()),
            );
        }
        for pooler in cluster.facts(name).into_iter().flat_map(|facts| &facts.poolers) {
            all.insert(format!("{name} pgbouncer {}", pooler.port), Some(pooler.files.0.to_string()));
        }
    }
    all
}

/// Returns the addresses from which a connection may come. `None` stands for the Unix socket.
pub(crate) fn sources(cluster: &KnownCluster, from: &str, attempt: &Attempt) -> Vec<Option<IpAddr>> {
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

/// Returns the method by which `pg_hba.conf` admits a login from each of the addresses.
fn methods(
    cluster: &KnownCluster,
    node: &str,
    login: &HbaLogin,
    attempt: &Attempt,
    sources: &[Option<IpAddr>],
) -> Vec<String> {
    let sslmode = match &attempt.handshake {
        Handshake::ClientLogin(login) => login.sslmode(),
        _ => "prefer",
    };
    let can_apply = |line: &&HbaLine| match line.kind.as_str() {
        "hostgssenc" => false,
        "hostssl" if sslmode == "disable" => false,
        "hostnossl" if !["disable", "allow", "prefer"].contains(&sslmode) => false,
        // Such a line must not hide a later one with `pam`. If one for GSSAPI does apply, netsplit sees the request, and notes the login.
        _ => {
            !line.has_patterns() || line.auth_method == PAM || WITHOUT_PASSWORD.contains(&&*line.auth_method)
        }
    };
    let lines: Vec<_> = cluster
        .postgres(node)
        .into_iter()
        .flat_map(|postgres| &postgres.lines)
        .filter(can_apply)
        .cloned()
        .collect();
    let without = |kind: &str| -> Vec<_> { lines.iter().filter(|line| line.kind != kind).cloned().collect() };
    let (with_tls, plain) = (without("hostnossl"), without("hostssl"));
    let (first, second) = match sslmode {
        "allow" => (&plain, &with_tls),
        "prefer" => (&with_tls, &plain),
        _ => (&lines, &lines),
    };
    let mut methods = Vec::new();
    for &source in sources {
        // A line for the other kind of connection must not hide `pam` either.
        let met = login.method(first, source).or_else(|| login.method(second, source));
        methods.extend(met.filter(|method| *method == PAM).or_else(|| login.method(&lines, source)));
    }
    methods.into_iter().map(str::to_owned).collect()
}
