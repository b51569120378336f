//! Tries connections to servers on loopback, and reads configurations.

use std::{
    fs,
    io::{Read, Write},
    net::{TcpListener, TcpStream},
    os::unix::fs::PermissionsExt,
    sync::atomic::{AtomicUsize, Ordering},
    thread,
    time::Duration,
};

use super::{
    attempt::try_both_sizes,
    credentials::Programs,
    handshake::{Dialogue, Socket},
    patroni::{login_for_slots, rest_access},
    pooler::{pooler_in, version_in},
    store, try_paths,
};
use crate::{
    access::{
        Operator,
        fake_server::{self, SAMPLES},
    },
    observe::fakes::{LOGGED_IN, gateway},
};
use netsplit_fakes::haproxy_config;
use netsplit_host::PatroniConfig;
use netsplit_protocol::paths::{
    Attempt, ClientLogin, Credentials, Endpoint, Handshake, HbaLogin, Outcome, Password, PoolerTls,
    ProxyChecks,
};
use netsplit_spec::cluster::{Node, Target};

fn here() -> Node {
    Node::new("db1", Target::Local, [10, 0, 0, 1].into())
}

fn server() -> (TcpListener, Endpoint) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = Endpoint::new("127.0.0.1", listener.local_addr().unwrap().port());
    (listener, endpoint)
}

fn hold(node: &Node, attempt: &Attempt) -> Outcome {
    let address = attempt.to.to_string();
    let open = move || {
        let stream = TcpStream::connect(&address)?;
        stream.set_nonblocking(true).map(|()| Socket::Tcp(stream))
    };
    let dialogue = Dialogue::of_attempt(attempt, &Programs::on(node), Operator::of_this_process()).unwrap();
    dialogue.hold(open().unwrap(), Box::new(open), attempt)
}

/// Returns the outcome, and what the server got after its answer. The server closes only after the client.
fn answered(handshake: Handshake, answer: &[u8]) -> (Outcome, Vec<u8>) {
    let (listener, endpoint) = server();
    let client = thread::spawn(move || hold(&here(), &Attempt::new(endpoint, handshake)));
    let (mut peer, mut rest) = (listener.accept().unwrap().0, Vec::new());
    assert!(peer.read(&mut [0; 1000]).unwrap() > 0);
    peer.write_all(answer).unwrap();
    peer.read_to_end(&mut rest).unwrap();
    (client.join().unwrap(), rest)
}

fn client(settings: &str) -> ClientLogin {
    let pairs = settings.split(' ').chain(["host=db"]).filter_map(|pair| pair.split_once('='));
    let settings = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    ClientLogin { user: "me".to_owned(), database: "db".to_owned(), settings, ..ClientLogin::default() }
}

fn whole(settings: &str) -> Handshake {
    Handshake::WholeLogin { login: client(settings), password: Some(Password("secret".to_owned())) }
}

fn error(fields: &str) -> &'static [u8] {
    let body = format!("SFATAL\0{}\0\0", fields.replace('|', "\0"));
    [b"E", &u32::try_from(body.len() + 4).unwrap().to_be_bytes()[..], body.as_bytes()].concat().leak()
}

const ASKS_PASSWORD: &[u8] = b"R\0\0\0\x08\0\0\0\x03";

#[test]
fn a_login_ends_before_the_password() {
    let login = || Handshake::ClientLogin(client("sslmode=disable"));
    assert_eq!(answered(login(), ASKS_PASSWORD), (Outcome::Open, Vec::new()));
    assert_eq!(answered(login(), LOGGED_IN), (Outcome::Open, b"X\0\0\0\x04".to_vec()));
    let by_hba = error("C28000|Mno|RClientAuthentication");
    assert_eq!(answered(login(), by_hba).0, Outcome::Denied("PostgreSQL says: no".to_owned()));
    assert_eq!(answered(login(), error("C57P03|Mno")).0, Outcome::Unknown("the server says: no".to_owned()));
    assert!(matches!(answered(login(), b"SSH-2.0").0, Outcome::Denied(_)));
}

#[test]
fn a_client_that_requires_tls_is_denied_without_it_and_sends_no_login() {
    let (outcome, sent) = answered(Handshake::ClientTls(client("sslmode=require")), b"N");
    assert!(matches!(outcome, Outcome::Denied(_)) && sent.is_empty(), "{outcome:?}");
}

#[test]
fn a_forbidden_method_gets_no_password() {
    for settings in ["sslmode=disable require_auth=scram-sha-256", "sslmode=allow channel_binding=require"] {
        for handshake in [Handshake::ClientLogin(client(settings)), whole(settings)] {
            let (outcome, sent) = answered(handshake, ASKS_PASSWORD);
            assert!(
                matches!(outcome, Outcome::ForbiddenMethod(_)) && sent.is_empty(),
                "{settings}: {outcome:?}"
            );
        }
    }
}

#[test]
fn an_answer_counts_before_the_connection_ends() {
    let get = || Handshake::Http { path: "/".to_owned(), credentials: Credentials::Anonymous };
    assert_eq!(answered(get(), b"HTTP/1.0 503 No\r\nContent-Length: 2\r\n\r\n{}").0, Outcome::Open);
}

#[test]
fn a_server_may_be_silent_for_the_patience_of_the_attempt() {
    let (listener, to) = server();
    let get = Handshake::Http { path: "/".to_owned(), credentials: Credentials::Anonymous };
    let attempt = Attempt::new(to, get);
    let hasty = Attempt { patience: Duration::from_millis(100), ..attempt.clone() };
    let client = thread::spawn(move || hold(&here(), &attempt));
    let mut peer = listener.accept().unwrap().0;
    assert_eq!(hold(&here(), &hasty), Outcome::Stalled);
    thread::sleep(Duration::from_millis(3500));
    peer.write_all(b"HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n").unwrap();
    assert_eq!(client.join().unwrap(), Outcome::Open);
}

#[test]
fn only_a_server_that_still_answers_small_logins_loses_large_ones() {
    for (small_answers, expected) in [(2, Outcome::LosesLargePackets), (1, Outcome::Stalled)] {
        let (listener, to) = server();
        let serving = thread::spawn(move || {
            let (mut left, mut peers) = (small_answers, Vec::new());
            for mut peer in listener.incoming().take(4).flatten() {
                let mut length = [0; 4];
                peer.read_exact(&mut length).unwrap();
                if u32::from_be_bytes(length) < 1000 && left > 0 {
                    left -= 1;
                    peer.write_all(ASKS_PASSWORD).unwrap();
                }
                peers.push(peer);
            }
            peers
        });
        let folder = tempfile::tempdir().unwrap();
        let config = "postgresql: {authentication: {replication: {sslmode: disable}}}";
        let node = configured(&folder, config);
        let login = Handshake::Login(HbaLogin { user: "me".to_owned(), database: None });
        let attempt = Attempt { patience: Duration::from_millis(1500), ..Attempt::new(to, login) };
        let dialogue =
            Dialogue::of_attempt(&attempt, &Programs::on(&node), Operator::of_this_process()).unwrap();
        assert_eq!(try_both_sizes(&attempt, [127, 0, 0, 1].into(), None, &dialogue).outcome, expected);
        serving.join().unwrap();
    }
}

#[test]
fn a_server_of_an_unknown_protocol_gets_no_connection() {
    let (listener, to) = server();
    listener.set_nonblocking(true).unwrap();
    let attempt = [Attempt::new(to, Handshake::Nothing)];
    let tried = try_paths(&here(), &attempt).unwrap().remove(0).remove(0);
    assert_eq!((tried.outcome, tried.source), (Outcome::Open, Some([127, 0, 0, 1].into())));
    assert_eq!(listener.accept().unwrap_err().kind(), std::io::ErrorKind::WouldBlock);
    drop(listener);
    assert_eq!(try_paths(&here(), &attempt).unwrap()[0][0].outcome, Outcome::Reset);
}

#[test]
fn only_an_allowed_address_is_contacted() {
    let (listener, to) = server();
    listener.set_nonblocking(true).unwrap();
    let outcome = |allowed: [u8; 4]| {
        let attempt = Attempt {
            allowed: Some(vec![allowed.into()]),
            patience: Duration::from_millis(100),
            ..Attempt::new(to.clone(), Handshake::Postgres)
        };
        try_paths(&here(), &[attempt]).unwrap()[0][0].outcome.clone()
    };
    assert_eq!(outcome([127, 0, 0, 2]), Outcome::NotAllowed);
    assert!(listener.accept().is_err());
    assert_eq!(outcome([127, 0, 0, 1]), Outcome::Stalled);
    assert!(listener.accept().is_ok());
}

#[tokio::test]
async fn an_etcd_that_stays_unhealthy_has_the_reason_of_its_status() {
    let full = r#"{"header":{},"errors":["memberID:7 alarm:NOSPACE "]}"#;
    for (failures, status, trouble) in [
        (1, full, None),
        (usize::MAX, r#"{"error":"etcdserver: user name is empty"}"#, Some("")),
        (usize::MAX, full, Some("memberID:7 alarm:NOSPACE")),
    ] {
        let asked = AtomicUsize::new(0);
        let url = gateway(move |path, _| {
            let is_healthy = asked.fetch_add(1, Ordering::Relaxed) >= failures;
            (
                200,
                if path == "/health" { format!(r#"{{"health":"{is_healthy}"}}"#) } else { status.to_owned() },
            )
        });
        let config = PatroniConfig::parsed(&format!("etcd3: {{url: '{url}', username: patroni}}"), &[]);
        let patience = if trouble.is_none() { Duration::from_mins(1) } else { Duration::ZERO };
        assert_eq!(store::trouble(&here(), &config, patience).await.as_deref(), trouble, "{status}");
    }
}

#[test]
fn each_store_has_its_endpoints() {
    for (config, endpoints, uses_members) in [
        ("etcd3: {hosts: 'a,b:1'}", "a:2379 b:1", true),
        ("etcd: {host: a, use_proxies: true}", "a:2379", false),
        ("consul: {token: x}", "127.0.0.1:8500", true),
        ("consul: {url: 'https://a:8501'}", "a:8501", false),
        ("zookeeper: {hosts: [a, 'b:1/chroot']}", "a:2181 b:1", false),
        ("raft: {partner_addrs: ['a:2222']}", "a:2222", false),
    ] {
        let client = store::client(&here(), &PatroniConfig::parsed(config, &[]));
        let found: Vec<_> = client.endpoints.iter().map(ToString::to_string).collect();
        assert_eq!((found.join(" ").as_str(), client.uses_members), (endpoints, uses_members));
    }
    let member = store::zookeeper_member("server.1=0.0.0.0:2888:3888:participant;2181", &here()).unwrap();
    assert_eq!(member.for_peers, [Endpoint::new("10.0.0.1", 3888)]);
    assert_eq!(member.as_leader, Some(Endpoint::new("10.0.0.1", 2888)));
}

#[test]
fn only_an_old_patroni_shows_the_certificate_of_its_server() {
    let config = PatroniConfig::parsed("restapi: {certfile: a.crt, verify_client: required}", &[]);
    assert_eq!(
        ["3.0.2", "4.1.5"].map(|version| rest_access(&config, Some(version)).shows_certificate),
        [true, false]
    );
}

#[test]
fn the_databases_of_pgbouncer_are_read() {
    let read = |file: &str| match file {
        "more.ini" => Some("* = host=old\n\t%include last.ini".to_owned()),
        "last.ini" => Some("* = user=pool".to_owned()),
        "again.ini" => Some("%include again.ini".to_owned()),
        _ => None,
    };
    let config = "[databases]\r\n; old = host=x\r\nshop = host=a,b port=5433 dbname=real\r\n  %include more.ini\r\n\
        %include again.ini\r\n[users]\r\nme = host=y\r\n[pgbouncer]\r\nunix_socket_dir = /run\r\nlisten_port = 7432";
    let pooler = pooler_in(config, &read, None);
    let mut found = Vec::new();
    for entry in pooler.databases {
        let hosts: Vec<_> = entry.hosts.iter().map(ToString::to_string).collect();
        found.push(format!("{} {} {:?} {:?}", entry.name, hosts.join(","), entry.user, entry.database));
    }
    assert_eq!(found, [r#"* /run:5432 Some("pool") None"#, r#"shop a:5433,b:5433 None Some("real")"#]);
    assert_eq!((pooler.port, pooler.unread), (7432, vec!["the file again.ini".to_owned()]));
}

#[test]
fn pgbouncer_has_its_own_quotes() {
    let config = r"[databases]
a = connect_query='SET timezone TO ''UTC''' user = 'o''hara' password=x\ dbname='a b'
b = host=x password='secret
c = port=many";
    let pooler = pooler_in(config, &|_| None, None);
    let [only] = &pooler.databases[..] else { panic!("{pooler:?}") };
    assert_eq!((only.user.as_deref(), only.database.as_deref()), (Some("o'hara"), Some("a b")));
    assert_eq!(pooler.unread, ["the entry `b`", "the entry `c`"]);
}

#[test]
fn the_default_of_pgbouncer_for_tls_depends_on_its_version() {
    for (program, setting, expected) in [
        (&b"x\0PgBouncer 1.18.0\0"[..], "", PoolerTls::Never),
        (b"PgBouncer is a pooler\0PgBouncer 1.20.1\nlibevent %s\0", "", PoolerTls::IfOffered),
        (b"", "", PoolerTls::Untried),
        (b"", "server_tls_sslmode = allow", PoolerTls::IfOffered),
    ] {
        assert_eq!(
            pooler_in(&format!("[pgbouncer]\n{setting}"), &|_| None, version_in(program)).tls,
            expected
        );
    }
}

#[test]
fn a_check_is_broken_if_its_answer_is_not_from_patroni() {
    let answer = "# pxname,svname,status,check_status,check_code,last_chk,
p,a,UP,L7OK,200,,
p,b,DOWN,L7STS,503,,
p,c,DOWN,L4TOUT,,,
p,d,DOWN,* L6RSP,,,
p,e,DOWN,L7STS,404,,
p,f,DOWN,* L7STS,0,,
p,g,DOWN,L7RSP,,HTTP content check did not match,
p,h,DOWN,L7RSP,,,
p,i,DOWN 1/2,L7OK,200,,
p,j,UP,L4OK,,,

";
    let checks = super::checks::checks_in(answer)
        .into_iter()
        .map(|check| format!("{} {:?}", check.server, check.answer));
    assert_eq!(
        checks.collect::<Vec<_>>(),
        ["a Passes", "b OtherRole", "d Broken", "e Broken", "g OtherRole", "h Broken", "j Passes"]
    );
}

#[test]
fn without_a_socket_the_page_counts_if_it_has_each_server_in_service() {
    for (second, is_read) in
        [("p,b,DOWN,L7STS,503", true), ("p,b,MAINT,,", false), ("p,c,UP,L7OK,200", false)]
    {
        let (listener, at) = server();
        let serving = thread::spawn(move || {
            let body = format!("# pxname,svname,status,check_status,check_code\np,a,UP,L7OK,200\n{second}\n");
            let (mut peer, mut request) = (listener.accept().unwrap().0, [0; 1000]);
            assert!(peer.read(&mut request).unwrap() > 0 && request.starts_with(b"GET /;csv "));
            write!(peer, "HTTP/1.0 200 OK\r\nContent-Length: {}\r\n\r\n{body}", body.len()).unwrap();
        });
        let config = haproxy_config(&format!(
            "listen stats\nmode http\nbind {at}\nstats uri /\nlisten p\nbind *:5000\nserver a 10.0.0.1:5432\nserver b 10.0.0.2:5432"
        ));
        let checks = super::checks::read(&here(), &[config]);
        assert_eq!(
            matches!(&checks, ProxyChecks::Read(all) if all.len() == 2),
            is_read,
            "{second}: {checks:?}"
        );
        serving.join().unwrap();
    }
}

#[test]
fn only_a_refusal_that_is_not_counted_allows_a_second_attempt() {
    let by_hba = error("C28000|Mno|RClientAuthentication");
    let failed = Outcome::LoginFailed("no".to_owned());
    let of_pooler = Handshake::ClientLogin(ClientLogin { is_of_pooler: true, ..client("") });
    for (handshake, first, expected) in [
        (Handshake::ClientLogin(client("")), by_hba, Outcome::Open),
        (of_pooler, by_hba, Outcome::Denied("PostgreSQL says: no".to_owned())),
        (Handshake::ClientLogin(client("")), error("C28000|Mno|Rauth_failed"), failed.clone()),
        (whole(""), error("C08P01|Mno"), failed),
        (Handshake::ClientLogin(client("sslmode=allow")), error("C08P01|MSSL required"), Outcome::Open),
    ] {
        let (address, _) = fake_server::server(&[first, LOGGED_IN]);
        let attempt = Attempt::new(Endpoint::new(address.ip(), address.port()), handshake);
        assert_eq!(hold(&here(), &attempt), expected, "{attempt:?}");
    }
    for (words, is_busy) in
        [("no more connections allowed (max_client_conn)", true), ("database \"a\" is disabled", false)]
    {
        let (outcome, _) = answered(whole("sslmode=disable"), error(&format!("C08P01|M{words}")));
        assert!(
            if is_busy {
                matches!(outcome, Outcome::Unknown(_))
            } else {
                matches!(outcome, Outcome::NoSession(_))
            },
            "{outcome:?}"
        );
    }
    let by_gss = answered(Handshake::ClientLogin(client("sslmode=disable")), b"R\0\0\0\x08\0\0\0\x07");
    assert!(matches!(by_gss.0, Outcome::LeftLogin(_)));
}

#[test]
fn only_permanent_logical_slots_need_a_login() {
    let config = PatroniConfig::parsed("postgresql: {authentication: {superuser: {username: boss}}}", &[]);
    let logical = serde_json::json!({"database": "shop", "plugin": "pgoutput"});
    for (dynamic, user) in [
        (serde_json::json!({"slots": {"a": null, "b": {"type": "physical"}}}), None),
        (serde_json::json!({"slots": {"a": logical}}), Some("boss")),
        (serde_json::json!({"slots": {"a": logical}, "postgresql": {"use_slots": false}}), None),
    ] {
        assert_eq!(login_for_slots(&config, &dynamic).map(|login| login.user).as_deref(), user, "{dynamic}");
    }
}

/// Returns a node whose Patroni has this configuration.
fn configured(folder: &tempfile::TempDir, config: &str) -> Node {
    let file = folder.path().join("patroni.yml");
    fs::write(&file, config.replace("SAMPLES", SAMPLES)).unwrap();
    Node {
        patroni_config: Some(file),
        ..Node::new("db1", "netns:netsplit-there-is-none".parse().unwrap(), [10, 0, 0, 1].into())
    }
}

/// Tries Patroni's login for replication with these settings, at a server that admits it.
fn replication(folder: &tempfile::TempDir, settings: &str) -> Outcome {
    let node =
        configured(folder, &format!("postgresql: {{authentication: {{replication: {{{settings}}}}}}}"));
    let (address, _) = fake_server::server(&[LOGGED_IN]);
    let login = Handshake::Login(HbaLogin { user: "me".to_owned(), database: None });
    hold(&node, &Attempt::new(Endpoint::new(address.ip(), address.port()), login))
}

#[test]
fn libpq_refuses_a_key_that_others_can_read() {
    let folder = tempfile::tempdir().unwrap();
    let key = folder.path().join("key");
    fs::copy(format!("{SAMPLES}/ec.key"), &key).unwrap();
    let settings = format!("sslmode: require, sslcert: 'SAMPLES/v1.crt', sslkey: '{}'", key.display());
    for (mode, is_usable) in [(0o600, true), (0o604, false)] {
        fs::set_permissions(&key, fs::Permissions::from_mode(mode)).unwrap();
        assert_eq!(replication(&folder, &settings) == Outcome::Open, is_usable, "{mode:o}");
    }
}

#[test]
fn patronis_login_refuses_a_revoked_server() {
    let folder = tempfile::tempdir().unwrap();
    for (lists, is_refused) in
        [("sslcrl: /none", false), ("sslcrl: 'SAMPLES/root.crl'", true), ("sslcrldir: 'SAMPLES'", true)]
    {
        match replication(&folder, &format!("sslmode: verify-ca, sslrootcert: 'SAMPLES/root.crt', {lists}")) {
            Outcome::Denied(why) => assert!(is_refused && why.contains("Revo"), "{lists}: {why}"),
            other => assert!(!is_refused && other == Outcome::Open, "{lists}: {other:?}"),
        }
    }
}

#[test]
fn a_member_compares_no_name_and_verifies_the_authority_only_with_its_own_certificate() {
    let folder = tempfile::tempdir().unwrap();
    for insecure in [false, true] {
        for (own, verifies) in [("", false), (", certfile: 'SAMPLES/v1.crt'", true)] {
            let config = format!("ctl: {{insecure: {insecure}, cacert: 'SAMPLES/root.crt'{own}}}");
            let node = configured(&folder, &config);
            let files = Programs::on(&node).for_http(&Credentials::PatroniToPatroni).unwrap();
            assert_eq!((files.has_authority(), files.compares_names()), (verifies, false), "{config}");
        }
    }
}

#[test]
fn both_spellings_of_a_login_have_one_fingerprint() {
    let of = |config| rest_access(&PatroniConfig::parsed(config, &[]), None);
    let wanted = of("restapi: {authentication: {username: a, password: b}}").wants_login;
    assert!(wanted.is_some() && of("restapi: {auth: 'a:b'}").shows_login == wanted);
    assert_ne!(of("{restapi: {auth: 'a:b'}, ctl: {auth: 'a:c'}}").shows_login, wanted);
}
