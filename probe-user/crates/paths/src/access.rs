//! Holds a connection that opened against the server's lists, where a harmless request cannot ask the server itself.

use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;

use crate::{
    cluster::KnownCluster,
    finding::Finding,
    need::{Carries, Need, Purpose},
};
use netsplit_protocol::paths::{
    Handshake, HbaLine, HbaLogin, Outcome, PasswordMatch, PatroniUser, PostgresFacts, Tried,
};

/// The methods of `pg_hba.conf` that check the role's own password.
const BY_PASSWORD: [&str; 3] = ["md5", "scram-sha-256", "password"];

/// The methods that ask for a password, and let another service check it.
const BY_OTHER_SERVICE: [&str; 4] = ["ldap", "radius", "pam", "bsd"];

pub(crate) fn denial(cluster: &KnownCluster, need: &Need, tried: &Tried) -> Option<Finding> {
    let handshake = &need.attempt.as_ref()?.handshake;
    if need.purpose == Purpose::Failsafe {
        return by_allowlist(cluster, need, tried.source?).or_else(|| by_rest_login(cluster, need));
    }
    if !cluster.is_postgres(&need.to, need.port) {
        return None;
    }
    let found = match (need.purpose, handshake) {
        (_, Handshake::Login(login)) => of_patroni(cluster, need, login, tried),
        (_, Handshake::ClientLogin(login)) => after_reload(cluster, need, &login.in_hba(), tried.source),
        (Purpose::Replication, _) if !cluster.has_patroni() => {
            of_any_replication(cluster, need, tried.source?)
        }
        _ if matches!(need.carries, Carries::Nothing | Carries::InsteadOf(_)) => None,
        _ => of_any_client(cluster, need, tried.source?),
    };
    found.or_else(|| after_restart(cluster, need, tried.address?))
}

/// After a failed login, libpq tries again with or without TLS. netsplit does not, so it cannot say what another method would answer.
pub(crate) fn failed_login(cluster: &KnownCluster, need: &Need, tried: &Tried, words: &str) -> Finding {
    let has_choice = need
        .client_login()
        .is_none_or(|login| !login.is_of_pooler && ["allow", "prefer"].contains(&login.sslmode()));
    let method_without = |kind: &str| {
        let lines =
            cluster.postgres(&need.to).filter(|_| cluster.is_postgres(&need.to, need.port))?.lines.iter();
        let lines: Vec<_> = lines.filter(|line| line.kind != kind).cloned().collect();
        Some(need.login.as_ref()?.method(&lines, Some(tried.source?))?.to_owned())
    };
    match method_without("hostssl").zip(method_without("hostnossl")) {
        Some((plain, with_tls)) if has_choice && plain != with_tls => {
            Finding::NoSecondLogin(words.to_owned())
        }
        _ if matches!(need.carries, Carries::Login(_)) => Finding::LoginFailed(words.to_owned()),
        _ => Finding::Denied(format!("PostgreSQL says: {words}")),
    }
}

/// Finds a login that the running server admits, and its file does not. `source` is `None` for the Unix socket.
fn after_reload(
    cluster: &KnownCluster,
    need: &Need,
    login: &HbaLogin,
    source: Option<IpAddr>,
) -> Option<Finding> {
    let postgres = cluster.postgres(&need.to)?;
    let is_refused = postgres.is_hba_changed && login.is_refused(&postgres.lines, source);
    is_refused.then(|| Finding::DeniedAfterReload(login.clone(), source))
}

/// Finds what PostgreSQL would check after the password, and what its next reload changes.
fn of_patroni(cluster: &KnownCluster, need: &Need, login: &HbaLogin, tried: &Tried) -> Option<Finding> {
    let source = tried.source?;
    let Some(postgres) = cluster.postgres(&need.to) else { return Some(Finding::HbaUnread) };
    if let Some(finding) = after_reload(cluster, need, login, Some(source)) {
        return Some(finding);
    }
    let has_right = match login.database.as_deref() {
        None => postgres.replicators.contains(&login.user),
        Some("postgres") if postgres.without_rewind.contains(&login.user) => false,
        Some(_) => postgres.users.contains(&login.user),
    };
    if !has_right {
        return Some(Finding::NoRight(login.clone()));
    }
    if tried.outcome != Outcome::AsksPassword {
        return None;
    }
    // The server has asked for a password, so no line with another method applies.
    let mut lines = postgres.lines.clone();
    lines
        .retain(|line| BY_PASSWORD.iter().chain(&BY_OTHER_SERVICE).any(|method| line.auth_method == *method));
    let (by_role, by_others): (Vec<_>, Vec<_>) = login
        .possible_methods(&lines, Some(source))
        .into_iter()
        .partition(|method| BY_PASSWORD.contains(method));
    if by_role.is_empty() && !by_others.is_empty() {
        return None;
    }
    let finding = unusable_verifier(postgres, &login.user, &by_role)
        .or_else(|| wrong_password(cluster, need, login))?;
    Some(if by_others.is_empty() { finding } else { Finding::PasswordMethodUnknown(login.user.clone()) })
}

/// Finds a role that no password would let in by one of these methods.
fn unusable_verifier(postgres: &PostgresFacts, user: &String, methods: &[&str]) -> Option<Finding> {
    let needs_scram = !methods.is_empty() && methods.iter().all(|method| *method == "scram-sha-256");
    if postgres.without_password.contains(user) || needs_scram && postgres.with_md5.contains(user) {
        let method = methods.first().copied().unwrap_or("password");
        return Some(Finding::NoPassword { user: user.clone(), method: method.to_owned() });
    }
    postgres.expired.contains(user).then(|| Finding::PasswordExpired(user.clone()))
}

fn wrong_password(cluster: &KnownCluster, need: &Need, login: &HbaLogin) -> Option<Finding> {
    let role = login.user.clone();
    if !cluster.patroni(&need.from)?.passwords.contains_key(&PatroniUser::making(login)) {
        return Some(Finding::PasswordElsewhere(role));
    }
    match password_at_server(cluster, need, login) {
        Some(PasswordMatch::Right) => None,
        Some(PasswordMatch::Wrong) => Some(Finding::WrongPassword(role)),
        Some(PasswordMatch::NotReloaded) => Some(Finding::PasswordNotReloaded(role)),
        None => Some(Finding::PasswordNotCompared(role)),
    }
}

/// Returns whether the client's password fits the server's verifier. Each node has compared only its own password with its own copy of
/// the role, because neither may leave it.
fn password_at_server(cluster: &KnownCluster, need: &Need, login: &HbaLogin) -> Option<PasswordMatch> {
    let user = PatroniUser::making(login);
    let compared_on = |node: &str| cluster.postgres(node)?.passwords.get(&user).copied();
    let version_on = |node: &str| cluster.postgres(node)?.role_versions.get(&login.user);
    if version_on(&need.from) == version_on(&need.to) {
        return compared_on(&need.from);
    }
    // One of the two has not replayed the last change of the role, or the client's PostgreSQL is down.
    let fingerprint_on = |node: &str| cluster.patroni(node)?.passwords.get(&user);
    let of_server = match compared_on(&need.to)? {
        // Only the server's file is compared with the client's.
        PasswordMatch::NotReloaded => PasswordMatch::Right,
        of_file => of_file,
    };
    if fingerprint_on(&need.from)? == fingerprint_on(&need.to)? {
        return Some(of_server);
    }
    let is_same_role = cluster.patroni(&need.to)?.login_of(user) == Some(login);
    (is_same_role && of_server == PasswordMatch::Right).then_some(PasswordMatch::Wrong)
}

fn after_restart(cluster: &KnownCluster, need: &Need, address: IpAddr) -> Option<Finding> {
    // Without Patroni, an option of the command line can override the file for good.
    if !cluster.has_patroni() {
        return None;
    }
    let next = cluster.postgres(&need.to)?.next_listen.as_ref()?;
    let may_cover = |entry: &str| match entry.parse::<IpAddr>() {
        Ok(own) => own == address || own.is_unspecified(),
        Err(_) => !["", "localhost"].contains(&entry),
    };
    let stays = need.from == need.to || next.split(',').map(str::trim).any(may_cover);
    if stays { None } else { Some(Finding::ListensElsewhereSoon(next.clone())) }
}

fn by_rest_login(cluster: &KnownCluster, need: &Need) -> Option<Finding> {
    let wanted = cluster.patroni(&need.to)?.rest.wants_login?;
    (cluster.patroni(&need.from)?.rest.shows_login != Some(wanted)).then_some(Finding::OtherRestLogin)
}

/// Patroni ignores `allowlist_include_members` for `POST /failsafe`. Older versions lose a member from that list when its key expires.
fn by_allowlist(cluster: &KnownCluster, need: &Need, source: IpAddr) -> Option<Finding> {
    let server = need.to.as_str();
    // A listener on `*` is one of IPv6. It sees a client of IPv4 at a mapped address, which Patroni finds in no network of IPv4.
    let mut listeners = cluster.facts(server)?.listening.iter().filter(|socket| socket.port() == need.port);
    let source = match source {
        IpAddr::V4(address) if listeners.all(SocketAddr::is_ipv6) => address.to_ipv6_mapped().into(),
        other => other,
    };
    let list = &cluster.patroni(server)?.rest.allowlist;
    let admits = |entry: &String| match entry.parse::<IpNet>() {
        Ok(network) => network.contains(&source),
        Err(_) => cluster.resolved(server, entry).contains(&source),
    };
    if list.is_empty() || list.iter().any(admits) { None } else { Some(Finding::NotInAllowlist(source)) }
}

/// Without Patroni, the user for replication is unknown. So the file must admit one of those that may replicate.
fn of_any_replication(cluster: &KnownCluster, need: &Need, source: IpAddr) -> Option<Finding> {
    let Some(hba) = cluster.postgres(&need.to) else { return Some(Finding::HbaUnread) };
    let login = |user: &str| HbaLogin { user: user.to_owned(), database: None };
    let mut users = hba.replicators.iter();
    let is_refused = users.all(|user| login(user).is_refused(&hba.lines, Some(source)));
    is_refused.then(|| {
        Finding::Denied(format!("pg_hba.conf on {} admits no user for replication from {source}", need.to))
    })
}

/// Without a login to try, only a file that admits no client at all from the address is a finding.
fn of_any_client(cluster: &KnownCluster, need: &Need, source: IpAddr) -> Option<Finding> {
    if !admits_no_client(&cluster.postgres(&need.to)?.lines, source) {
        return None;
    }
    // A host of clients can be behind NAT.
    let is_machine = cluster.inventory.machine(&need.from).is_some();
    Some(if is_machine { Finding::NoLineForClients(source) } else { Finding::SourceUnknown(source) })
}

fn admits_no_client(lines: &[HbaLine], source: IpAddr) -> bool {
    lines.iter().all(|line| {
        line.user_name.iter().all(|user| {
            let login = |word: &String| HbaLogin {
                user: user.clone(),
                database: Some(if word == "sameuser" { user } else { word }.clone()),
            };
            line.database.iter().all(|database| login(database).is_refused(lines, Some(source)))
        })
    })
}
