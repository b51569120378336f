use std::{
    net::{SocketAddr, TcpListener},
    os::{linux::net::SocketAddrExt, unix},
    time::Duration,
};

use rustix::net::sockopt;
use tokio_postgres::config::SslMode;

use super::*;
use crate::access::fake_server::{SAMPLES, server};
use netsplit_base::errors::in_a_line;

const LOGGED_IN: &[u8] = b"R\0\0\0\x08\0\0\0\0Z\0\0\0\x05I";
const NO_HBA_LINE: &[u8] = b"E\0\0\0\x17SFATAL\0C28000\0Mno\0\0";
const STARTING: &[u8] = b"E\0\0\0\x17SFATAL\0C57P03\0Mno\0\0";

/// Reads a string with netsplit's own login. `SAMPLES` in it stands for the folder of the tests' certificates.
fn read_in(text: &str, is_lab: bool) -> Result<Destination, String> {
    let mut own = OwnLogin::named("netsplit", "secret", "postgres");
    own.is_lab = is_lab;
    let operator = Operator::sample("/none".as_ref(), &[]);
    client(&text.replace("SAMPLES", SAMPLES), &own, &operator).map(|(to, _)| to)
}

#[test]
fn connection_strings_of_applications() {
    for (text, hosts, user, database, tls) in [
        (
            "host=10.0.0.1,10.0.0.2 port=5432 target_session_attrs=primary",
            2,
            "netsplit",
            "postgres",
            SslMode::Disable,
        ),
        (
            "host=vip port=6432 dbname=shop user=app sslmode=verify-full sslrootcert='SAMPLES/root.crt'",
            1,
            "app",
            "shop",
            SslMode::Require,
        ),
        (
            "postgresql://app:x@a:1,b:2,c:3/shop?target_session_attrs=read-write&gssencmode=disable",
            3,
            "app",
            "shop",
            SslMode::Disable,
        ),
        ("postgres://vip", 1, "netsplit", "postgres", SslMode::Disable),
        ("postgres://vip?channel_binding=require", 1, "netsplit", "postgres", SslMode::Require),
        (
            "host=vip keepalives_count=3 require_auth=scram-sha-256 requirepeer=postgres gsslib=gssapi gssdelegation=0 \
             sslmode='allow' sslsni=0 sslcertmode=disable sslcrldir=/x",
            1,
            "netsplit",
            "postgres",
            SslMode::Prefer,
        ),
        (
            "postgres://a/shop?ssl_min_protocol_version=TLSv1.2&ssl_max_protocol_version=TLSv1.3&sslmode=verify-ca&\
             sslrootcert=SAMPLES/root.crt&sslcert=SAMPLES/v1.crt&sslkey=SAMPLES/pkcs8-aes.key&sslpassword=s%65cret",
            1,
            "netsplit",
            "shop",
            SslMode::Require,
        ),
    ] {
        let Destination { login, hosts: all, .. } = read_in(text, true).expect(text);
        let read = (all.len(), login.user(), login.database(), login.config.get_ssl_mode());
        assert_eq!(read, (hosts, Some(user), Some(database), tls), "{text}");
    }
    let outside_a_lab = read_in("host=pooler", false).expect("a good string");
    assert_eq!(outside_a_lab.login.config.get_ssl_mode(), SslMode::Prefer, "as libpq");
}

#[test]
fn what_only_the_host_knows_is_refused_there() {
    for (text, why) in [
        ("host=a nonsense=1", "nonsense"),
        ("host=a sslmode=verify-ca sslrootcert=/none.crt", "/none.crt does not exist"),
        ("host=a sslcertmode=require sslcert=/none.crt", "needs the client's certificate"),
        ("host=/run requirepeer=netsplit-has-no-such-user", "no user of this host"),
        (
            "host=a sslmode=require sslcert='SAMPLES/v1.crt' sslkey='SAMPLES/pkcs8-aes.key' sslpassword=guess",
            "pkcs8-aes.key cannot be read: the password of the key is wrong",
        ),
        ("host=a sslmode=require sslcert=/dev/null sslkey='/none.key'", "/none.key cannot be read"),
        (
            "postgres://a/shop?sslmode=require&sslcert=%2Fdev%2Fnull&sslkey=%2Fnone%20at%20all.pem",
            "/none at all.pem cannot be read",
        ),
    ] {
        let rejected = read_in(text, true).err().expect(text);
        assert!(rejected.contains(why), "{rejected}");
    }
}

#[tokio::test]
async fn the_kernel_gets_the_options_in_the_units_of_libpq() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let open = async |settings: &str| {
        let options = read_in(&format!("host=a {settings}"), true).unwrap().login.connector.tcp;
        socket::by_tcp(listener.local_addr().unwrap(), options, false).await.unwrap()
    };
    let all = "tcp_user_timeout=1500 keepalives_idle=5 keepalives_interval=2 keepalives_count=3";
    let socket = open(all).await;
    assert_eq!(sockopt::tcp_user_timeout(&socket), Ok(1500));
    assert_eq!(sockopt::socket_keepalive(&socket), Ok(true));
    assert_eq!(sockopt::tcp_keepidle(&socket), Ok(Duration::from_secs(5)));
    assert_eq!(sockopt::tcp_keepintvl(&socket), Ok(Duration::from_secs(2)));
    assert_eq!(sockopt::tcp_keepcnt(&socket), Ok(3));
    let socket = open(&format!("{all} keepalives=0")).await;
    assert_eq!((sockopt::socket_keepalive(&socket), sockopt::tcp_user_timeout(&socket)), (Ok(false), Ok(0)));
}

async fn log_in(text: &str) -> Result<Connected, String> {
    let to = read_in(text, false)?;
    let (host, login) = to.each_host().remove(0);
    let server = to.servers_of(&host).await.unwrap().remove(0);
    connect(&login, server).await.map_err(|error| in_a_line(&error))
}

fn at(address: SocketAddr, settings: &str) -> String {
    format!("host=node1 hostaddr={} port={} sslcert=/none {settings}", address.ip(), address.port())
}

#[tokio::test]
async fn the_server_sees_the_connections_that_the_string_asks_for() {
    const ASKS_PASSWORD: &[u8] = b"R\0\0\0\x08\0\0\0\x03";
    let verified = "sslmode=verify-full sslrootcert=SAMPLES/root.crt";
    let required = "sslmode=require sslrootcert=/none";
    for (settings, answers, seen, error) in [
        ("", &[LOGGED_IN][..], "TLSv1_3 node1", ""),
        ("", &[NO_HBA_LINE, LOGGED_IN], "TLSv1_3 node1|plain", ""),
        ("sslmode=allow", &[LOGGED_IN], "plain", ""),
        ("sslmode=allow", &[NO_HBA_LINE, LOGGED_IN], "plain|TLSv1_3 node1", ""),
        ("sslmode=allow", &[STARTING], "plain", "FATAL"),
        (required, &[NO_HBA_LINE], "TLSv1_3 node1", "FATAL"),
        (&format!("{required} sslnegotiation=direct"), &[LOGGED_IN], "direct TLSv1_3 node1 postgresql", ""),
        ("sslsni=0 ssl_max_protocol_version=TLSv1.2", &[LOGGED_IN], "TLSv1_2", ""),
        (&format!("{verified} sslcrl=/none"), &[LOGGED_IN], "TLSv1_3 node1", ""),
        (&format!("{verified} sslcrl=SAMPLES/root.crl"), &[LOGGED_IN], "", "evoked"),
        (&format!("{verified} sslcrldir=SAMPLES"), &[LOGGED_IN], "", "RevocationStatus"),
        ("channel_binding=require", &[LOGGED_IN], "TLSv1_3 node1", "channel binding"),
        ("sslmode=disable", &[b"R\0\0\0\x1c\0\0\0\x0aSCRAM-SHA-256-PLUS\0\0"], "plain", "without TLS"),
        ("require_auth=none", &[LOGGED_IN], "TLSv1_3 node1", ""),
        ("require_auth=scram-sha-256", &[LOGGED_IN], "TLSv1_3 node1", "is `none`"),
        ("sslmode=disable require_auth=password", &[ASKS_PASSWORD], "plain|password", "e"),
        ("sslmode=disable require_auth=!password", &[ASKS_PASSWORD], "plain", "is `password`"),
    ] {
        let (address, reports) = server(answers);
        let said = log_in(&at(address, settings)).await.err().unwrap_or_default();
        assert!(said.contains(error) && said.is_empty() == error.is_empty(), "{settings}: {said}");
        assert_eq!(reports.iter().collect::<Vec<_>>().join("|"), seen, "{settings}");
    }
}

#[tokio::test]
async fn a_server_whose_tls_netsplit_cannot_speak_gets_no_password_without_it() {
    const ALERT: &[u8] = b"S\x15\x03\x03\0\x02\x02\x28";
    for (answer, error) in [(LOGGED_IN, ""), (b"R\0\0\0\x08\0\0\0\x03", "HandshakeFailure")] {
        let first = crate::observe::fakes::says_and_hangs(&[ALERT]);
        let (second, reports) = server(&[answer]);
        let addresses = std::sync::Mutex::new(vec![second, first.address]);
        let open = move || {
            let stream = std::net::TcpStream::connect(addresses.lock().unwrap().pop().unwrap())?;
            stream.set_nonblocking(true)?;
            Ok(Box::new(tokio::net::TcpStream::from_std(stream)?) as Box<dyn Stream>)
        };
        let to = read_in("host=a", false).unwrap();
        let both = Server::Opened { name: Some("a".to_owned()), open: Arc::new(open) };
        let said = connect(&to.login, both).await.err().map_or_default(|error| in_a_line(&error));
        assert!(said.contains(error) && said.is_empty() == error.is_empty(), "{said}");
        assert_eq!(reports.iter().collect::<Vec<_>>(), ["plain"]);
    }
}

#[tokio::test]
async fn a_cancel_request_takes_the_way_of_its_session() {
    let (address, reports) = server(&[LOGGED_IN, b""]);
    let settings = "sslmode=require sslrootcert=/none sslnegotiation=direct";
    let Connected { client, connection, reconnect } = log_in(&at(address, settings)).await.unwrap();
    drop(connection);
    // This server waits for the client to close.
    let _ = tokio::time::timeout(Duration::from_secs(3), reconnect.cancel(&client.cancel_token())).await;
    assert_eq!(reports.iter().last().unwrap(), "direct TLSv1_3 node1 postgresql cancel");
}

#[tokio::test]
async fn a_cancel_request_stays_open_until_the_server_closes_it() {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let settings = at(listener.local_addr().unwrap(), "sslmode=disable");
    let server = async {
        let (mut session, _) = listener.accept().await.unwrap();
        session.write_all(LOGGED_IN).await.unwrap();
        let (mut request, _) = listener.accept().await.unwrap();
        request.read_exact(&mut [0; 16]).await.unwrap();
        tokio::time::timeout(Duration::from_millis(300), request.read_u8()).await
    };
    let client = async {
        let Connected { client, reconnect, .. } = log_in(&settings).await.unwrap();
        reconnect.cancel(&client.cancel_token()).await.unwrap();
    };
    let (next_byte, ()) = tokio::join!(server, client);
    assert!(next_byte.is_err(), "{next_byte:?}");
}

#[tokio::test]
async fn a_server_behind_a_unix_socket_must_run_as_the_required_user() {
    let name = format!("netsplit-test-{}", std::process::id());
    let address = unix::net::SocketAddr::from_abstract_name(format!("{name}/.s.PGSQL.5432")).unwrap();
    let _listener = unix::net::UnixListener::bind_addr(&address).unwrap();
    let to = read_in(&format!("host=@{name} requirepeer=root"), false).unwrap();
    assert_eq!(to.login.connector.peer, Some(0));
    let server = to.servers_of(&to.hosts[0]).await.unwrap().remove(0);
    let own = rustix::process::geteuid().as_raw();
    for (peer, is_accepted) in [(own, true), (own + 1, false)] {
        let opened = server.open(&Connector { peer: Some(peer), ..connector() }).await;
        assert_eq!(opened.is_ok(), is_accepted, "{:?}", opened.err());
    }
}

#[test]
fn a_route_has_one_host_or_none() {
    for (text, host) in [
        ("host=10.0.0.9 port=5432", Some("10.0.0.9")),
        ("postgres://10.0.0.9/shop", Some("10.0.0.9")),
        ("host=10.1.0.1,10.1.0.2", None),
        ("", None),
    ] {
        assert_eq!(only_host(text).as_deref(), host, "{text}");
    }
}
