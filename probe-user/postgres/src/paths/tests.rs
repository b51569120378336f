//! Tries connections to servers on loopback, and reads configurations.

use std::{
    fs,
    io::{Read, Write},
    net::{TcpListener, TcpStream},
    os::unix::fs::PermissionsExt,
    thread,
    time::Duration,
};

use super::{
    credentials::Programs,
    handshake::{Dialogue, Socket},
    patroni::{login_for_slots, rest_access},
    pooler::{pooler_in, with_includes},
    store, try_paths,
};
use crate::{
    access::fake_server::{self, SAMPLES},
    observe::fakes::LOGGED_IN,
};
use netsplit_host::PatroniConfig;
use netsplit_model::{
    cluster::{Node, Target},
    paths::{Attempt, ClientLogin, ClientTls, Credentials, Endpoint, Handshake, HbaLogin, Outcome},
};

fn here() -> Node {
    Node::new("db1", Target::Local, [10, 0, 0, 1].into())
}

fn server() -> (TcpListener, Endpoint) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = Endpoint::new("127.0.0.1", listener.local_addr().unwrap().port());
    (listener, endpoint)
}

/// Returns the outcome, and what the server got after its answer. The server closes only after the client.
fn answered(handshake: Handshake, answer: &[u8]) -> (Outcome, Vec<u8>) {
    let (listener, endpoint) = server();
    let stream = TcpStream::connect(endpoint.to_string()).unwrap();
    stream.set_nonblocking(true).unwrap();
    let client = thread::spawn(move || {
        Dialogue { handshake, tls: None, needs_tls: false }.hold(Socket::Tcp(stream), &endpoint, false)
    });
    let (mut peer, mut rest) = (listener.accept().unwrap().0, Vec::new());
    assert!(peer.read(&mut [0; 1000]).unwrap() > 0);
    peer.write_all(answer).unwrap();
    peer.read_to_end(&mut rest).unwrap();
    (client.join().unwrap().outcome, rest)
}

#[test]
fn a_login_ends_before_the_password() {
    let login = || Handshake::Login(HbaLogin { user: "me".to_owned(), database: Some("db".to_owned()) });
    assert_eq!(answered(login(), b"R\0\0\0\x08\0\0\0\x03"), (Outcome::Open, Vec::new()));
    assert_eq!(
        answered(login(), b"R\0\0\0\x08\0\0\0\0Z\0\0\0\x05I"),
        (Outcome::Open, b"X\0\0\0\x04".to_vec())
    );
    let words = "PostgreSQL says: no".to_owned();
    assert_eq!(answered(login(), b"E\0\0\0\x10C28000\0Mno\0\0").0, Outcome::Denied(words.clone()));
    assert_eq!(answered(login(), b"E\0\0\0\x10C57P03\0Mno\0\0").0, Outcome::Unknown(words));
    assert!(matches!(answered(login(), b"SSH-2.0").0, Outcome::Denied(_)));
}

#[test]
fn an_answer_counts_before_the_connection_ends() {
    let get = || Handshake::Http { path: "/".to_owned(), credentials: Credentials::Anonymous };
    assert_eq!(answered(get(), b"HTTP/1.0 503 No\r\nContent-Length: 2\r\n\r\n{}").0, Outcome::Open);
    assert_eq!(answered(get(), b"").0, Outcome::Stalled);
}

#[test]
fn only_an_allowed_address_is_contacted() {
    let (listener, to) = server();
    listener.set_nonblocking(true).unwrap();
    let outcome = |allowed: [u8; 4]| {
        let attempt = Attempt {
            to: to.clone(),
            allowed: Some(vec![allowed.into()]),
            source: None,
            program: None,
            handshake: Handshake::Nothing,
            delay: Duration::ZERO,
        };
        try_paths(&here(), &[attempt]).unwrap()[0][0].outcome.clone()
    };
    assert_eq!(outcome([127, 0, 0, 2]), Outcome::NotAllowed);
    assert!(listener.accept().is_err());
    assert_eq!(outcome([127, 0, 0, 1]), Outcome::Open);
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
    let pooler = pooler_in(&with_includes(config, &read, 10));
    let mut found = Vec::new();
    for entry in pooler.databases {
        let hosts: Vec<_> = entry.hosts.iter().map(ToString::to_string).collect();
        found.push(format!("{} {} {:?} {:?}", entry.name, hosts.join(","), entry.user, entry.database));
    }
    assert_eq!(found, [r#"* /run:5432 Some("pool") None"#, r#"shop a:5433,b:5433 None Some("real")"#]);
    assert_eq!(pooler.port, 7432);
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
fn only_a_refusal_before_the_password_allows_a_second_attempt() {
    let whole = || Handshake::WholeLogin {
        login: ClientLogin { user: "me".to_owned(), database: "db".to_owned(), tls: ClientTls::Never },
        password: None,
    };
    let refusal = |fields: &str| {
        let body = format!("SFATAL\0Mno\0{fields}\0\0");
        let length = u32::try_from(body.len() + 4).unwrap().to_be_bytes();
        answered(whole(), &[b"E", &length[..], body.as_bytes()].concat()).0
    };
    assert!(matches!(refusal("C28000\0RClientAuthentication"), Outcome::Denied(_)));
    for fields in ["C28000\0Rauth_failed", "C28P01", "C08P01"] {
        assert_eq!(refusal(fields), Outcome::LoginFailed("no".to_owned()));
    }
    assert!(matches!(refusal("C57P03"), Outcome::Unknown(_)));
    assert!(matches!(answered(whole(), b"R\0\0\0\x08\0\0\0\x03").0, Outcome::Unknown(_)));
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

#[test]
fn libpq_refuses_a_key_that_others_can_read() {
    let folder = tempfile::tempdir().unwrap();
    let key = folder.path().join("key");
    fs::copy(format!("{SAMPLES}/ec.key"), &key).unwrap();
    let login = format!("{{sslcert: 'SAMPLES/v1.crt', sslkey: '{}'}}", key.display());
    let node = configured(&folder, &format!("postgresql: {{authentication: {{replication: {login}}}}}"));
    let of_patroni =
        Programs::on(&node).for_login(&HbaLogin { user: "me".to_owned(), database: None }).unwrap();
    for (mode, is_usable) in [(0o600, true), (0o604, false)] {
        fs::set_permissions(&key, fs::Permissions::from_mode(mode)).unwrap();
        assert_eq!(of_patroni.files.for_libpq(None).is_ok(), is_usable, "{mode:o}");
    }
}

#[test]
fn patronis_login_refuses_a_revoked_server() {
    let folder = tempfile::tempdir().unwrap();
    for (lists, is_refused) in
        [("sslcrl: /none", false), ("sslcrl: 'SAMPLES/root.crl'", true), ("sslcrldir: 'SAMPLES'", true)]
    {
        let login = format!("{{sslmode: verify-ca, sslrootcert: 'SAMPLES/root.crt', {lists}}}");
        let node = configured(&folder, &format!("postgresql: {{authentication: {{replication: {login}}}}}"));
        let (address, _) = fake_server::server(&[LOGGED_IN]);
        let attempt = Attempt {
            to: Endpoint::new(address.ip(), address.port()),
            allowed: None,
            source: None,
            program: None,
            handshake: Handshake::Login(HbaLogin { user: "me".to_owned(), database: None }),
            delay: Duration::ZERO,
        };
        let dialogue = Dialogue::all_of(&attempt, &Programs::on(&node)).unwrap().remove(0);
        let stream = TcpStream::connect(address).unwrap();
        stream.set_nonblocking(true).unwrap();
        match dialogue.hold(Socket::Tcp(stream), &attempt.to, false).outcome {
            Outcome::Denied(why) => assert!(is_refused && why.contains("Revo"), "{lists}: {why}"),
            other => assert!(!is_refused && other == Outcome::Open, "{lists}: {other:?}"),
        }
    }
}

#[test]
fn with_a_certificate_an_insecure_patroni_still_verifies_the_authority() {
    let folder = tempfile::tempdir().unwrap();
    for (own, verifies) in [("", false), (", certfile: 'SAMPLES/v1.crt'", true)] {
        let node = configured(&folder, &format!("ctl: {{insecure: true, cacert: 'SAMPLES/root.crt'{own}}}"));
        assert_eq!(
            Programs::on(&node).for_http(&Credentials::PatroniToPatroni).unwrap().has_authority(),
            verifies
        );
    }
}

#[test]
fn both_spellings_of_a_login_have_one_fingerprint() {
    let of = |config| rest_access(&PatroniConfig::parsed(config, &[]), None);
    let wanted = of("restapi: {authentication: {username: a, password: b}}").wants_login;
    assert!(wanted.is_some() && of("restapi: {auth: 'a:b'}").shows_login == wanted);
    assert_ne!(of("{restapi: {auth: 'a:b'}, ctl: {auth: 'a:c'}}").shows_login, wanted);
}
