mod borrowed;
mod by_http;

use tokio_postgres::config::SslMode;

use super::{fake_server::SAMPLES, *};
use crate::tls::TlsPaths;
use netsplit_spec::cluster::{Client, Observer, Target, Timings};

/// Returns the access beside a Patroni with this configuration and these variables. `SAMPLES` stands for the folder of the certificates.
fn beside(cluster: &Inventory, config: &str, variables: &[(&str, &str)]) -> Access {
    let variables = [variables, &[("HOME", "/none")]].concat();
    Access::beside(&Patroni::sample(&config.replace("SAMPLES", SAMPLES), &variables), cluster, Vec::new())
}

fn superuser(settings: &str) -> String {
    format!("postgresql: {{authentication: {{superuser: {{username: admin, password: x, {settings}}}}}}}")
}

#[test]
fn logins_come_from_the_inventory_or_else_from_patroni() {
    let mut cluster = Inventory::parse(netsplit_fakes::host::INVENTORY, "x.toml").expect("an inventory");
    let config = |cluster: &Inventory, text: &str| beside(cluster, text, &[]).postgres().config;
    let patroni = superuser("sslmode: require");
    let named = config(&cluster, &patroni);
    assert_eq!((named.get_user(), named.get_ssl_mode()), (Some("postgres"), SslMode::Disable));
    cluster.lab = None;
    assert_eq!(config(&cluster, &patroni).get_ssl_mode(), SslMode::Prefer, "as libpq, without a lab");
    cluster.postgres = None;
    let own = config(&cluster, &patroni);
    assert_eq!((own.get_user(), own.get_password()), (Some("admin"), Some(&b"x"[..])));
    assert_eq!((own.get_dbname(), own.get_ssl_mode()), (Some("postgres"), SslMode::Require));
    assert_eq!(config(&cluster, "").get_user(), None);
}

#[test]
fn a_host_with_only_the_client_needs_only_the_login_of_the_client() {
    let elsewhere = |name: &str| format!("ssh:{name}").parse().expect("a target");
    for (connect, observer, is_missing) in [
        ("host=10.0.0.9 user=app password=x", elsewhere("db1"), false),
        ("postgres://app:x@10.0.0.9/shop", elsewhere("db1"), false),
        ("host=10.0.0.9", elsewhere("db1"), true),
        ("host=10.0.0.9 user=app", Target::Local, true),
    ] {
        let node = Node::new("db1", elsewhere("db1"), [10, 0, 0, 1].into());
        let cluster = Inventory {
            observer: Some(Observer { transport: observer }),
            client: Some(Client { connect: connect.to_owned(), from: Some(Target::Local) }),
            ..Inventory::new("main", Timings::DEFAULT, vec![node])
        };
        let troubles = Access::of(&cluster).troubles;
        assert_eq!(!troubles.is_empty(), is_missing, "{connect}: {troubles:?}");
    }
}

#[test]
fn a_stopped_container_hides_no_login() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("patroni.yml");
    std::fs::write(&file, "postgresql: {authentication: {superuser: {username: admin}}}").expect("a file");
    let node = |name: &str, place: &str, last| {
        Node::new(name, place.parse().expect("a target"), [10, 0, 0, last].into())
    };
    let stopped = node("pg1", "container:netsplit-there-is-none-of-this-name", 1);
    let next = node("pg2", "netns:netsplit-there-is-none-of-this-name", 2);
    let next = Node { patroni_config: Some(file), ..next };
    for (nodes, user, troubles) in [(vec![stopped.clone(), next], Some("admin"), 0), (vec![stopped], None, 2)]
    {
        let access = Access::of(&Inventory::new("main", Timings::DEFAULT, nodes));
        assert_eq!((access.own.login.user(), access.troubles.len()), (user, troubles), "{access:?}");
    }
}

#[test]
fn patroni_s_passwords_open_its_keys() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    // libpq takes only a key that is closed to others, as a temporary file is.
    let closed = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&closed, std::fs::read(format!("{SAMPLES}/pkcs8-aes.key")).expect("a key"))
        .expect("a file");
    let (cert, key) = (format!("'{SAMPLES}/v1.crt'"), format!("'{}'", closed.path().display()));
    let node =
        Node::new("pg1", "netns:netsplit-there-is-none".parse().expect("a target"), [10, 0, 0, 1].into());
    let node = Node { patroni_config: Some(file.path().to_owned()), ..node };
    let mut cluster = Inventory::new("main", Timings::DEFAULT, vec![node]);
    cluster.patroni.https = true;
    for (section, password, troubles) in [("ctl", "secret", 0), ("restapi", "secret", 0), ("ctl", "guess", 2)]
    {
        let text = format!(
            "{section}: {{verify_client: required, certfile: {cert}, keyfile: {key}, keyfile_password: {password}}}\n\
             postgresql: {{authentication: {{superuser: {{sslcert: {cert}, sslkey: {key}, sslpassword: {password}}}}}}}"
        );
        std::fs::write(&file, text).expect("a file");
        let access = Access::of(&cluster);
        let shown = [
            access.rest.tls.as_ref().is_some_and(Tls::has_certificate),
            access.own.login.connector.has_certificate(),
        ];
        assert_eq!((access.troubles.len(), shown), (troubles, [troubles == 0; 2]), "{:?}", access.troubles);
    }
}

#[test]
fn members_show_their_own_certificates_if_the_servers_ask_for_some() {
    let files = |text: &str| {
        let TlsPaths { cacert, cert, key } = rest_certificates(&PatroniConfig::parsed(text, &[]));
        [cacert, cert, key].map(|file| file.map_or_default(|file| file.display().to_string()))
    };
    let server = "certfile: s.crt, keyfile: s.key, cafile: ca";
    assert_eq!(files(&format!("restapi: {{{server}}}")), ["ca", "", ""]);
    assert_eq!(files(&format!("restapi: {{{server}, verify_client: required}}")), ["ca", "s.crt", "s.key"]);
    let own = "ctl: {certfile: c.pem}";
    assert_eq!(files(&format!("restapi: {{{server}}}\n{own}")), ["ca", "c.pem", ""]);
}
