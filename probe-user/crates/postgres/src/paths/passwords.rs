//! Compares the passwords in Patroni's configuration with the verifiers that PostgreSQL stores, without a login.
//!
//! **Invariant: a password and a verifier stay in this process.** No statement has the password, because the server can log statements.

use std::{collections::BTreeMap, fs, path::Path};

use base64::{Engine, engine::general_purpose::STANDARD};
use hmac::{Hmac, KeyInit, Mac};
use postgres_protocol::{
    authentication::sasl::{ChannelBinding, ScramSha256},
    escape::escape_literal,
    password::md5,
};
use sha2::Sha256;

use crate::{access, observe::postgres::session::PostgresSession};
use netsplit_host::{PatroniConfig, path_on};
use netsplit_protocol::paths::{PATIENCE, PasswordMatch, PatroniUser};
use netsplit_spec::{
    cluster::{Login, Node},
    libpq::Settings,
};

/// Returns the user's section in `postgresql.authentication`.
pub(super) fn section_of(user: PatroniUser, config: &PatroniConfig) -> &'static str {
    match user {
        PatroniUser::Replication => "replication",
        PatroniUser::Rewind if config.has("postgresql.authentication.rewind.username") => "rewind",
        PatroniUser::Rewind => "superuser",
    }
}

/// Returns `None` if the configuration has no password for the user.
pub(super) fn configured_login(user: PatroniUser, config: &PatroniConfig) -> Option<Login> {
    access::login(config, &format!("postgresql.authentication.{}", section_of(user, config)))
}

/// Leaves out a user without a password, without a role, or with a verifier that netsplit cannot read.
pub(super) async fn compare_all(
    session: &PostgresSession,
    node: &Node,
    config: &PatroniConfig,
) -> BTreeMap<PatroniUser, PasswordMatch> {
    let mut all = BTreeMap::new();
    for user in PatroniUser::ALL {
        let Some(login) = configured_login(user, config) else { continue };
        let query = format!(
            "SELECT rolpassword FROM pg_catalog.pg_authid WHERE rolname = {}",
            escape_literal(&login.user)
        );
        let verifiers = session.first_column(PATIENCE, &query).await.unwrap_or_default();
        let Some(verifier) = verifiers.first() else { continue };
        let Some(mut found) = compare(&login, verifier) else { continue };
        if found == PasswordMatch::Right
            && user == PatroniUser::Replication
            && let Some(password) = password_in_use(session, node, &login.user).await
            && compare(&Login { password, ..login }, verifier) == Some(PasswordMatch::Wrong)
        {
            found = PasswordMatch::NotReloaded;
        }
        all.insert(user, found);
    }
    all
}

/// Returns the password for replication that a standby's Patroni has loaded. In each round, Patroni writes it into the password file
/// of `primary_conninfo` if that has another one. The file of a primary can be out of date.
async fn password_in_use(session: &PostgresSession, node: &Node, user: &str) -> Option<String> {
    let query = "SELECT current_setting('primary_conninfo', true) FROM pg_stat_wal_receiver";
    let settings = Settings::parse(session.first_column(PATIENCE, query).await.ok()?.first()?).ok()?;
    let file = path_on(&node.transport, Path::new(settings.get("passfile")?)).ok()?;
    access::password_of_user(&fs::read_to_string(file).ok()?, user)
}

fn compare(login: &Login, verifier: &str) -> Option<PasswordMatch> {
    let fits = if verifier.starts_with("md5") {
        md5(login.password.as_bytes(), &login.user) == verifier
    } else {
        fits_scram(&login.password, verifier)?
    };
    Some(if fits { PasswordMatch::Right } else { PasswordMatch::Wrong })
}

/// Plays the server of RFC 5802 for the library's client, which prepares and salts the password as libpq does. That client accepts the
/// server's signature only if its password gives the same server key.
///
/// The verifier is `SCRAM-SHA-256$ITERATIONS:SALT$STORED_KEY:SERVER_KEY`. The library refuses more than 100,000 iterations.
fn fits_scram(password: &str, verifier: &str) -> Option<bool> {
    let parts: Vec<_> = verifier.split(['$', ':']).collect();
    let ["SCRAM-SHA-256", iterations, salt, _, server_key] = parts[..] else { return None };

    let mut client = ScramSha256::new(password.as_bytes(), ChannelBinding::unsupported());
    let client_first = str::from_utf8(client.message()).ok()?.strip_prefix("n,,")?.to_owned();
    let (_, nonce) = client_first.split_once(",r=")?;
    let server_first = format!("r={nonce},s={salt},i={iterations}");
    client.update(server_first.as_bytes()).ok()?;
    let (client_final, _) = str::from_utf8(client.message()).ok()?.rsplit_once(",p=")?;

    let mut signer = Hmac::<Sha256>::new_from_slice(&STANDARD.decode(server_key).ok()?).ok()?;
    signer.update(format!("{client_first},{server_first},{client_final}").as_bytes());
    let server_final = format!("v={}", STANDARD.encode(signer.finalize().into_bytes()));
    Some(client.finish(server_final.as_bytes()).is_ok())
}

#[cfg(test)]
mod tests {
    use postgres_protocol::password::scram_sha_256;

    use super::*;
    use PasswordMatch::{Right, Wrong};

    /// The example of RFC 7677, whose password is `pencil`.
    const PENCIL: &str = "SCRAM-SHA-256$4096:W22ZaJ0SNY7soEsUEjb6gQ==$WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=:\
        wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU=";

    #[test]
    fn a_password_is_compared_with_each_kind_of_verifier() {
        for (password, verifier, expected) in [
            ("pencil", PENCIL.to_owned(), Some(Right)),
            ("Pencil", PENCIL.to_owned(), Some(Wrong)),
            ("pencil", PENCIL.replace("4096", "4097"), Some(Wrong)),
            // The preparation removes a soft hyphen.
            ("pen\u{ad}cil", PENCIL.to_owned(), Some(Right)),
            ("a:b$c,d", scram_sha_256(b"a:b$c,d"), Some(Right)),
            ("pencil", md5(b"pencil", "replicator"), Some(Right)),
            ("pencil", md5(b"pencil", "another role"), Some(Wrong)),
            ("pencil", PENCIL.replace("4096", "4000000000"), None),
            ("pencil", PENCIL.replace("256", "512"), None),
            ("pencil", String::new(), None),
        ] {
            let login = Login { user: "replicator".to_owned(), password: password.to_owned() };
            assert_eq!(compare(&login, &verifier), expected, "{password} against {verifier}");
        }
    }

    #[test]
    fn without_its_own_user_a_rewind_has_the_password_of_the_superuser() {
        let boss = "superuser: {username: boss, password: a}";
        for (sections, expected) in [
            (boss.to_owned(), Some("a")),
            (format!("{boss}, rewind: {{username: back, password: b}}"), Some("b")),
            (format!("{boss}, rewind: {{username: back}}"), None),
        ] {
            let config =
                PatroniConfig::parsed(&format!("postgresql: {{authentication: {{{sections}}}}}"), &[]);
            let login = configured_login(PatroniUser::Rewind, &config);
            assert_eq!(login.map(|login| login.password).as_deref(), expected, "{sections}");
        }
    }
}
