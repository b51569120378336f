//! Asks a node's PostgreSQL for its roles, its `pg_hba.conf` and its standbys.

use std::{
    collections::BTreeMap,
    fs,
    net::{IpAddr, SocketAddr},
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use tokio::time::{Instant, sleep};

use super::{notes::Notes, passwords};
use crate::{
    access::{Access, PostgresLogin, SecondAttempt, connect},
    examine::patroni::rewind,
    observe::postgres::{
        inside::wal_facts,
        session::{OpenError, PostgresSession, as_its_owner},
    },
    postmaster,
    system::has_patroni,
};
use netsplit_host::{PatroniConfig, address_now, path_on};
use netsplit_node::observe::timeout;
use netsplit_protocol::paths::{LoginKey, PATIENCE, PostgresFacts, STANDSTILL};
use netsplit_spec::cluster::{Inventory, Node};

/// How long a server may take after it has got a password. With `auth_delay`, it holds a refusal back.
const REFUSAL_TIMEOUT: Duration = Duration::from_mins(1);

/// Tells the servers of a cluster apart, also behind a Unix socket. Every user may ask for it.
pub(super) const START_TIME: &str = "extract(epoch FROM pg_catalog.pg_postmaster_start_time())::text";

/// The query for [`PostgresFacts`]. Only a superuser may run it. A role's limit of connections does not count for replication. A file's time has whole seconds.
const QUERY: &str = "
    WITH RECURSIVE users AS (SELECT * FROM pg_authid WHERE rolcanlogin),
        members AS (SELECT oid AS member, '+' || rolname AS of_group FROM pg_authid
            UNION SELECT granted.member, of_group FROM members JOIN pg_auth_members granted ON granted.roleid = members.member),
        rules AS (SELECT line_number, type, database, address, netmask, auth_method, error,
                array(SELECT word FROM unnest(user_name) word WHERE word NOT LIKE '+%'
                    UNION SELECT pg_get_userbyid(member) FROM members WHERE of_group = ANY(user_name)) AS user_name
            FROM pg_hba_file_rules),
        files AS (SELECT (pg_stat_file(current_setting('hba_file'))).modification AS hba_changed,
            (pg_stat_file(current_setting('ident_file'), true)).modification AS ident_changed),
        wal AS (SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_receive_lsn() ELSE pg_current_wal_lsn() END AS own_end)
    SELECT json_build_object(
        'is_primary', NOT pg_is_in_recovery(),
        'start_time', START_TIME,
        'is_read_only', (SELECT reset_val = 'on' AND source = 'configuration file' FROM pg_settings WHERE name = 'default_transaction_read_only'),
        'is_receiving', EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'),
        'lags', (SELECT coalesce(json_object_agg(application_name, greatest(own_end - flush_lsn, 0)::bigint), '{}')
            FROM pg_stat_replication, wal WHERE flush_lsn IS NOT NULL),
        'not_replayed', CASE WHEN pg_is_in_recovery() THEN greatest(pg_last_wal_receive_lsn() - pg_last_wal_replay_lsn(), 0)::bigint ELSE 0 END,
        'physical_slots', array(SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'physical'),
        'system_identifier', (pg_control_system()).system_identifier::text,
        'lines', array(SELECT row_to_json(rules) FROM rules WHERE error IS NULL AND type IS NOT NULL),
        'hba_mistake', (SELECT concat_ws(': ', 'line ' || line_number, error) FROM rules WHERE type IS NULL LIMIT 1),
        'is_hba_changed', (SELECT hba_changed >= date_trunc('second', pg_conf_load_time()) FROM files),
        'hba_hash', (SELECT md5(concat((pg_control_system()).system_identifier, array(SELECT line FROM pg_hba_file_rules line),
                pg_read_binary_file(current_setting('ident_file'), 0, 1000000, true)))
            FROM files WHERE greatest(hba_changed, ident_changed) <= pg_conf_load_time()),
        'role_versions', (SELECT json_object_agg(rolname, xmin::text) FROM pg_authid WHERE rolcanlogin),
        'reports_role', current_setting('in_hot_standby', true) IS NOT NULL,
        'next_listen', (SELECT nullif(setting, current_setting(name)) FROM pg_file_settings
            WHERE name = 'listen_addresses' ORDER BY seqno DESC LIMIT 1),
        'users', array(SELECT rolname FROM users WHERE rolsuper OR rolconnlimit <> 0),
        'replicators', array(SELECT rolname FROM users WHERE rolreplication OR rolsuper),
        'without_password', array(SELECT rolname FROM users WHERE rolpassword IS NULL),
        'expired', array(SELECT rolname FROM users WHERE rolvaliduntil < now()),
        'with_md5', array(SELECT rolname FROM users WHERE rolpassword LIKE 'md5%'),
        'without_rewind', array(SELECT rolname FROM users, pg_database base
            WHERE datname = 'postgres' AND (NOT has_database_privilege(users.oid, base.oid, 'CONNECT')
                OR datname = current_database() AND NOT has_function_privilege(users.oid, 'pg_read_binary_file(text)', 'EXECUTE'))))";

/// The query for each standby that lacks WAL, as its position, a space and its name. With an interval of 0, standbys report no position.
const BEHIND: &str = "SELECT write_lsn || ' ' || application_name FROM pg_stat_replication
    WHERE state = 'streaming' AND current_setting('wal_receiver_status_interval') <> '0'
        AND write_lsn < CASE WHEN pg_is_in_recovery() THEN pg_last_wal_receive_lsn() ELSE pg_current_wal_flush_lsn() END";

/// The pause between two looks at the standbys that lack WAL.
const PAUSE: Duration = Duration::from_millis(200);

pub(super) struct Asked {
    pub(super) facts: Result<PostgresFacts, String>,
    /// The words with which the server has refused Patroni's own login.
    pub(super) refusal_of_patroni: Option<String>,
}

/// A login, and where it goes.
struct Way {
    login: PostgresLogin,
    /// `None` for the Unix socket.
    address: Option<IpAddr>,
    /// Whether Patroni logs in exactly so.
    is_patronis: bool,
}

pub(super) async fn ask(cluster: &Inventory, node: &Node) -> Asked {
    let config = has_patroni(cluster).then(|| PatroniConfig::of(node).ok()).flatten();
    let notes = Notes::of_this_host();
    let mut asked =
        Asked { facts: Err("no login for PostgreSQL is known".to_owned()), refusal_of_patroni: None };
    for way in ways(cluster, node, config.as_ref()) {
        let key = key_of_login(&way, node, config.as_ref());
        match open_unless_refused(&way, node, &key, &notes).await {
            Ok(session) => {
                asked.facts = query(&session, node, config.as_ref()).await;
                if asked.facts.is_ok() {
                    break;
                }
            }
            Err(OpenError::NoLogin(words)) if way.is_patronis && way.login.has_password() => {
                asked.refusal_of_patroni = Some(words.clone());
                asked.facts = Err(words);
            }
            Err(error) => asked.facts = Err(error.into()),
        }
    }
    asked
}

/// Patroni's own way comes first, because it is in use. The password in the inventory can be out of date.
fn ways(cluster: &Inventory, node: &Node, config: Option<&PatroniConfig>) -> Vec<Way> {
    let mut all = Vec::new();
    if let Some(config) = config {
        let access = Access::of(&Inventory { postgres: None, nodes: vec![node.clone()], ..cluster.clone() });
        let dynamic =
            rewind::dynamic(&Node { data_dir: config.path_in("postgresql.data_dir"), ..node.clone() });
        let dynamic = dynamic.unwrap_or_default();
        let login = access.postgres().with_database(&rewind::database(config, &dynamic));
        let addresses = rewind::local_ways_by("use_unix_socket", config, &dynamic);
        let address = addresses.first().copied().unwrap_or(Some(node.address));
        all.push(Way { login: login.clone(), address, is_patronis: true });
        if address.is_some() {
            all.push(Way { login, address: None, is_patronis: false });
        }
    }
    if cluster.postgres.is_some() || !has_patroni(cluster) {
        all.push(Way { login: Access::of(cluster).postgres(), address: None, is_patronis: false });
    }
    all.retain(|way| way.login.user().is_some());
    all
}

/// Without a session, only the time of `pg_hba.conf` shows that the rules have changed.
fn key_of_login(way: &Way, node: &Node, config: Option<&PatroniConfig>) -> LoginKey {
    let Way { login, address, .. } = way;
    let password = login.password_fingerprint();
    let parts = (&node.name, &node.transport, address, login.user(), login.database(), password);
    let rules = hba_changed(node, config).map(|time| ("pg_hba.conf".to_owned(), Some(time)));
    LoginKey { login: format!("{parts:?}"), rules: BTreeMap::from_iter(rules) }
}

fn hba_changed(node: &Node, config: Option<&PatroniConfig>) -> Option<String> {
    let named = config.and_then(|config| {
        config.path_in("postgresql.config_dir").or_else(|| config.path_in("postgresql.data_dir"))
    });
    let file = named.or_else(|| node.data_dir.clone())?.join("pg_hba.conf");
    Some(format!("{:?}", fs::metadata(path_on(&node.transport, &file).ok()?).ok()?.modified().ok()?))
}

async fn open_unless_refused(
    way: &Way,
    node: &Node,
    key: &LoginKey,
    earlier: &Notes,
) -> Result<PostgresSession, OpenError> {
    let (words, file) = match earlier.all().into_iter().find(|note| note.forbids(key)) {
        Some(failed) => (failed.words, Ok(failed.file)),
        None => match open(way, node).await {
            Err(OpenError::NoLogin(words)) => (words.clone(), earlier.write(key, &words)),
            other => return other.inspect(|_| earlier.remove(key)),
        },
    };
    Err(OpenError::NoLogin(match file {
        Ok(file) => format!("{words} (netsplit repeats this login only if you remove {})", file.display()),
        Err(error) => format!("{words}; {error}"),
    }))
}

async fn open(way: &Way, node: &Node) -> Result<PostgresSession, OpenError> {
    let mut login = way.login.clone();
    let has_sent_password = Arc::new(AtomicBool::new(false));
    login.connector.has_sent_password = Some(Arc::clone(&has_sent_password));
    login.connector.second_attempt = SecondAttempt::UnlessLoginFailed;
    let (login, server) = match way.address {
        Some(address) => (login, SocketAddr::new(address_now(address), node.postgres_port).into()),
        None => (login.at_socket_of_node(), as_its_owner(&postmaster::socket(node)?)),
    };
    let mut connecting = pin!(connect(&login, server));
    let mut connected = timeout(PATIENCE, &mut connecting).await;
    if connected.is_err() && has_sent_password.load(Ordering::Relaxed) {
        connected = timeout(REFUSAL_TIMEOUT, connecting).await;
    }
    Ok(PostgresSession::new(connected.map_err(|_| OpenError::late())??))
}

async fn query(
    session: &PostgresSession,
    node: &Node,
    config: Option<&PatroniConfig>,
) -> Result<PostgresFacts, String> {
    let answer = session.first_column(PATIENCE, &QUERY.replace("START_TIME", START_TIME)).await?.concat();
    let mut facts: PostgresFacts = serde_json::from_str(&answer).map_err(|error| error.to_string())?;
    facts.wal = wal_facts(node, session, PATIENCE).await?;
    facts.wal.standing_standbys = standing_standbys(session).await?;
    if let Some(config) = config {
        facts.passwords = passwords::compare_all(session, node, config).await;
    }
    Ok(facts)
}

/// Returns the standbys that lack WAL, and get no further. It waits only as long as one of them has not moved.
async fn standing_standbys(session: &PostgresSession) -> Result<Vec<String>, String> {
    let mut standing = session.first_column(PATIENCE, BEHIND).await?;
    let deadline = Instant::now() + STANDSTILL;
    while !standing.is_empty() && Instant::now() < deadline {
        sleep(PAUSE).await;
        let behind = session.first_column(PATIENCE, BEHIND).await?;
        standing.retain(|standby| behind.contains(standby));
    }
    Ok(standing.iter().filter_map(|row| row.split_once(' ')).map(|(_, name)| name.to_owned()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::fakes;
    use netsplit_spec::cluster::Target;

    #[tokio::test]
    async fn a_refused_login_is_not_repeated() {
        const WRONG_PASSWORD: &[u8] = b"E\0\0\0\x17SFATAL\0C28P01\0Mno\0\0";
        let server = fakes::says_in_turn(&[WRONG_PASSWORD, fakes::LOGGED_IN]);
        let node = Node {
            postgres_port: server.address.port(),
            ..Node::new("db1", Target::Local, server.address.ip())
        };
        let login = PostgresLogin::plain("postgres", "postgres");
        let way = Way { login, address: Some(node.address), is_patronis: true };
        let folder = tempfile::tempdir().unwrap();
        let (key, notes) = (key_of_login(&way, &node, None), Notes::in_folder(folder.path().join("notes")));
        for _ in 0..2 {
            let refusal = open_unless_refused(&way, &node, &key, &notes).await.unwrap_err();
            assert!(
                matches!(&refusal, OpenError::NoLogin(words) if words.starts_with("no (")),
                "{refusal:?}"
            );
        }
        fs::remove_file(&notes.all()[0].file).unwrap();
        assert!(open_unless_refused(&way, &node, &key, &notes).await.is_ok());
    }
}
