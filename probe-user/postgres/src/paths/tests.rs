//! Tries connections to servers on loopback, and reads configurations.

use std::{
    io::{Read, Write},
    net::{TcpListener, TcpStream},
    thread,
    time::Duration,
};

use super::{handshake::Dialogue, patroni::rest_access, pooler::databases_in, store, try_paths};
use netsplit_host::PatroniConfig;
use netsplit_model::{
    cluster::{Node, Target},
    paths::{Attempt, Credentials, Endpoint, Handshake, HbaLogin, Outcome},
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
        Dialogue { handshake, tls: None, needs_tls: false }.hold(stream, &endpoint, false)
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
    let config = "[databases]\r\n; old = host=x\r\nshop = host=a,b port=5433 pool_size=5\r\n* = host=/run\r\n[users]\r\nme = host=y";
    assert_eq!(
        databases_in(config),
        [vec![Endpoint::new("a", 5433), Endpoint::new("b", 5433)], vec![Endpoint::new("/run", 5432)]]
    );
}

#[test]
fn a_check_is_broken_if_its_answer_is_not_from_patroni() {
    let answer = "# pxname,svname,check_status,check_code,\np,a,L7OK,200,\np,b,L7STS,503,\np,c,L4TOUT,,\np,d,* L6RSP,,\np,e,L7STS,404,\np,f,* L7STS,0,\n\n";
    let broken = super::checks::broken_in(answer)
        .into_iter()
        .map(|check| format!("{} {}", check.server, check.status));
    assert_eq!(broken.collect::<Vec<_>>(), ["d L6RSP", "e L7STS 404"]);
}

#[test]
fn both_spellings_of_a_login_have_one_fingerprint() {
    let of = |config| rest_access(&PatroniConfig::parsed(config, &[]), None);
    let wanted = of("restapi: {authentication: {username: a, password: b}}").wants_login;
    assert!(wanted.is_some() && of("restapi: {auth: 'a:b'}").shows_login == wanted);
    assert_ne!(of("{restapi: {auth: 'a:b'}, ctl: {auth: 'a:c'}}").shows_login, wanted);
}
