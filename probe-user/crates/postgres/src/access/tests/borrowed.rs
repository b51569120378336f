//! The conditions that go with the password of Patroni's superuser. `against_psql` has the logins at real servers.

use super::{super::fake_server::server, *};
use crate::observe::{fakes::LOGGED_IN, postgres::session::PostgresSession};

const ASKS_PASSWORD: &[u8] = b"R\0\0\0\x08\0\0\0\x03";

fn cluster(name: &str, address: SocketAddr) -> Inventory {
    let node = Node { postgres_port: address.port(), ..Node::new(name, Target::Local, address.ip()) };
    Inventory::new("main", Timings::DEFAULT, vec![node])
}

/// Returns the settings of TLS and of the login that an application gets with this string.
fn lent(of_patroni: &str, connect: &str) -> Result<String, String> {
    let mut cluster = cluster("node1", ([127, 0, 0, 1], 5432).into());
    let connect = format!("host=127.0.0.1 {}", connect.replace("SAMPLES", SAMPLES));
    cluster.client = Some(Client { connect, from: None });
    let variables = route(&cluster, &beside(&cluster, &superuser(of_patroni), &[]))?.variables;
    let names = ["PGPASSWORD", "PGSSLMODE", "PGSSLROOTCERT", "PGSSLCRL", "PGCHANNELBINDING", "PGREQUIREAUTH"];
    let values: Vec<_> = names.iter().filter_map(|name| variables.get(*name)).cloned().collect();
    Ok(values.join(" ").replace(&format!("{SAMPLES}/"), ""))
}

#[test]
fn a_borrowed_password_brings_its_conditions_and_the_stricter_one_counts() {
    let verified = "sslmode: verify-full, sslrootcert: 'SAMPLES/root.crt', sslcrl: 'SAMPLES/root.crl'";
    for (of_patroni, connect, expected) in [
        ("", "", "x"),
        (verified, "", "x verify-full root.crt root.crl"),
        (verified, "user=admin sslmode=disable", "x verify-full root.crt root.crl"),
        (verified, "sslrootcert=SAMPLES/../samples/root.crt", "x verify-full root.crt root.crl"),
        (verified, "password=own sslmode=disable", "own disable"),
        (verified, "user=app password=own sslmode=disable", "own disable"),
        ("sslmode: require, sslrootcert: 'SAMPLES/root.crt'", "", "x verify-ca root.crt"),
        ("sslmode: disable", "", "x"),
        ("sslmode: prefer", "sslmode=disable", "x disable"),
        ("channel_binding: require", "channel_binding=disable", "x require"),
        ("require_auth: '!password'", "require_auth=password,md5", "x md5"),
    ] {
        assert_eq!(lent(of_patroni, connect).as_deref(), Ok(expected), "{of_patroni} and {connect}");
    }
    for (of_patroni, connect, why) in [
        (verified, "sslrootcert=SAMPLES/impostor.crt", "its `sslrootcert` contradicts"),
        (verified, "sslcrl=/none", "its `sslcrl` contradicts"),
        ("require_auth: md5", "require_auth=password", "its `require_auth` contradicts"),
        ("sslmode: verify-full", "sslmode=disable", "add [postgres]"),
        ("sslmode: nonsense", "", "add [postgres]"),
    ] {
        let refusal = lent(of_patroni, connect).unwrap_err();
        assert!(refusal.contains(why), "{of_patroni} and {connect}: {refusal}");
    }
}

#[tokio::test]
async fn a_certificate_must_be_for_a_name_of_its_node() {
    let verified = "sslmode: verify-full, sslrootcert: 'SAMPLES/root.crt'";
    for (name, host_names, is_accepted) in
        [("node1", "", true), ("db1", "node1", true), ("db1", "node2", false)]
    {
        let (address, reports) = server(&[LOGGED_IN]);
        let mut cluster = cluster(name, address);
        cluster.nodes[0].host_names = vec![host_names.to_owned()];
        // The certificate of another node does not count.
        cluster.nodes.push(Node::new("node1", Target::Local, [127, 0, 0, 2].into()));
        let login = beside(&cluster, &superuser(verified), &[]).of_observer();
        let opened =
            PostgresSession::open_at(&login, &cluster.nodes[0]).await.map(drop).map_err(String::from);
        assert_eq!(reports.try_iter().count(), usize::from(is_accepted), "{name}: {opened:?}");
        assert_eq!(opened.is_err_and(|why| why.contains("`host_names`")), !is_accepted, "{name}");
    }
}

#[tokio::test]
async fn a_unix_socket_gets_no_password_that_needs_channel_binding() {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    let cluster = cluster("node1", ([127, 0, 0, 1], 5432).into());
    let login =
        beside(&cluster, &superuser("channel_binding: require, require_auth: '!none'"), &[]).postgres();
    for (answer, is_open) in [(LOGGED_IN, true), (ASKS_PASSWORD, false)] {
        let folder = tempfile::tempdir().unwrap();
        let socket = folder.path().join("socket");
        let listener = tokio::net::UnixListener::bind(&socket).unwrap();
        let server = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            let length = stream.read_u32().await.unwrap() as usize;
            stream.read_exact(&mut vec![0; length - 4]).await.unwrap();
            stream.write_all(answer).await.unwrap();
            stream.read_u8().await.ok()
        };
        let client =
            async { PostgresSession::open_inside(&login, &socket, Duration::from_secs(20)).await.is_ok() };
        let (next, opened) = tokio::join!(server, client);
        assert_eq!((opened, next == Some(b'p')), (is_open, false));
    }
}
