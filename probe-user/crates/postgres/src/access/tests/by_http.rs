//! Which servers of HTTP get a password. The server's certificate is for `node1`, and `root.crt` has signed it.

use super::{super::fake_server::https_server, *};
use crate::observe::{patroni::etcd::gateways, reach};
use netsplit_spec::{
    application::ProbeBy,
    cluster::{Certificates, EtcdEndpoints},
};

const OK: &str = "HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}";
const PATIENCE: Duration = Duration::from_secs(20);

fn cluster(name: &str, address: SocketAddr, tls: &str) -> Inventory {
    let node = Node { rest_port: address.port(), ..Node::new(name, Target::Local, address.ip()) };
    let mut cluster = Inventory::new("main", Timings::DEFAULT, vec![node]);
    cluster.patroni.https = true;
    cluster.tls = Some(toml::from_str::<Certificates>(&tls.replace("SAMPLES", SAMPLES)).unwrap());
    cluster
}

#[tokio::test]
async fn patroni_gets_its_password_only_if_its_own_client_would_send_it() {
    let (root, impostor) = (format!("{SAMPLES}/root.crt"), format!("{SAMPLES}/impostor.crt"));
    let with_key = "insecure: true, certfile: 'SAMPLES/v1.crt', keyfile: 'SAMPLES/ec.key'";
    for (name, ctl, tls, of_system, is_watched, gets_password) in [
        ("node1", "", "", &impostor, true, false),
        ("node1", "", "", &root, true, true),
        ("node2", "", "", &root, true, false),
        ("node1", "cacert: 'SAMPLES/root.crt'", "", &impostor, true, true),
        ("node2", "cacert: 'SAMPLES/root.crt'", "", &root, true, false),
        ("node1", "cacert: 'SAMPLES/impostor.crt'", "", &root, false, false),
        ("node1", "cacert: /none.crt", "", &root, true, false),
        ("node1", "cacert: 'SAMPLES/impostor.crt', certfile: /none.crt", "", &root, false, false),
        ("node1", "cacert: 'SAMPLES/impostor.crt'", "cacert = 'SAMPLES/root.crt'", &impostor, true, true),
        ("node2", "insecure: true", "", &impostor, true, true),
        ("node2", with_key, "", &impostor, true, false),
        ("node2", with_key, "", &root, true, true),
        ("node2", "cacert: 'SAMPLES/impostor.crt'", "insecure = true", &impostor, true, true),
    ] {
        let (address, requests) = https_server(OK);
        let cluster = cluster(name, address, tls);
        let config = format!("{{restapi: {{authentication: {{username: a, password: b}}}}, ctl: {{{ctl}}}}}");
        let (access, node) = (beside(&cluster, &config, &[("SSL_CERT_FILE", of_system)]), &cluster.nodes[0]);
        let answer = reach::get(&access.rest(node), "/patroni").await;
        if let Ok(request) = access.rest_request(node, Method::POST, "/restart", PATIENCE) {
            let _ = request.send().await;
        }
        let passwords = requests.try_iter().filter(|request| request.contains("Basic YTpi")).count();
        assert_eq!((answer.is_ok(), passwords), (is_watched, gets_password.into()), "{name}: {ctl}; {tls}");
    }
}

#[tokio::test]
async fn a_redirect_is_not_followed() {
    let (address, requests) =
        https_server("HTTP/1.1 307 Moved\r\nlocation: /other\r\ncontent-length: 0\r\n\r\n");
    let cluster = cluster("node1", address, "insecure = true");
    let request =
        beside(&cluster, "", &[]).rest_request(&cluster.nodes[0], Method::PATCH, "/config", PATIENCE);
    assert_eq!(request.unwrap().send().await.unwrap().status(), 307);
    assert_eq!(requests.try_iter().count(), 1);
}

#[tokio::test]
async fn a_password_for_https_does_not_go_by_http() {
    let closed = crate::observe::fakes::refuses();
    let mut cluster = cluster("node1", closed.address, "");
    cluster.patroni.https = false;
    cluster.etcd = EtcdEndpoints::at(vec![format!("http://{}", closed.address)]);
    let config = "{restapi: {certfile: a.crt, authentication: {username: a, password: b}}, \
                  etcd3: {host: node1, protocol: https, username: a, password: b}}";
    let access = beside(&cluster, config, &[]);
    let of_rest = access.rest_request(&cluster.nodes[0], Method::POST, "/restart", PATIENCE).unwrap_err();
    let of_etcd = gateways(&cluster, &access).unwrap()[0].value("key").await.unwrap_err().0;
    assert!([&of_rest, &of_etcd].iter().all(|why| why.contains("only by HTTPS")), "{of_rest}; {of_etcd}");
}

#[tokio::test]
async fn etcd_gets_a_password_only_if_patroni_would_send_it() {
    let login = "username: a, password: b";
    let trusted = "username: a, password: b, cacert: 'SAMPLES/root.crt'";
    for (in_url, host, etcd3, tls, is_reached) in [
        ("", "node1", "", "", true),
        ("a:b@", "node1", "", "", false),
        ("", "node1", login, "", false),
        ("", "node1", login, "insecure = true", true),
        ("", "node1", &format!("{login}, verify: false"), "", false),
        ("", "node1", trusted, "", true),
        ("", "node2", trusted, "", false),
    ] {
        let (address, requests) = https_server(OK);
        let cluster = Inventory {
            etcd: EtcdEndpoints::at(vec![format!("https://{in_url}{address}")]),
            ..cluster("db1", address, tls)
        };
        let config = format!("etcd3: {{host: '{host}:2379', protocol: https, {etcd3}}}");
        let access = beside(&cluster, &config, &[("SSL_CERT_FILE", &format!("{SAMPLES}/impostor.crt"))]);
        let http = access.etcd_client().unwrap();
        let answer = http.send(http.request(Method::GET, &cluster.etcd.endpoints[0])).await;
        assert_eq!(
            requests.try_iter().count(),
            usize::from(is_reached),
            "{host}: {etcd3}; {tls}: {answer:?}"
        );
    }
}

#[tokio::test]
async fn a_host_without_patroni_knows_the_names_of_etcd_from_the_inventory() {
    for (name, is_reached) in [("node1", true), ("node2", false)] {
        let (address, requests) = https_server(OK);
        let mut cluster = cluster("db1", address, "cacert = 'SAMPLES/root.crt'");
        let etcd = format!(
            "endpoints = ['https://{address}']\nhost_names = ['{name}']\nlogin = {{ user = 'a', password = 'b' }}"
        );
        cluster.etcd = toml::from_str(&etcd).unwrap();
        let http = beside(&cluster, "", &[]).etcd_client().unwrap();
        let answer = http.send(http.request(Method::GET, &cluster.etcd.endpoints[0])).await;
        assert_eq!(requests.try_iter().count(), usize::from(is_reached), "{name}: {answer:?}");
    }
}

#[tokio::test]
async fn a_probe_verifies_the_authority_and_the_name() {
    let trusted = "cacert = 'SAMPLES/root.crt'";
    for (host, tls, is_reached) in [
        ("node1", "cacert = 'SAMPLES/impostor.crt'", false),
        ("node1", trusted, true),
        ("node2", trusted, false),
        ("node2", "insecure = true", true),
    ] {
        let (address, requests) = https_server(OK);
        let url = format!("https://{host}:{}/health?token=secret", address.port());
        let probe = ProbeBy::Url(url.clone());
        let client = probe_client(&cluster("db1", address, tls), Some(&probe)).unwrap();
        let answer = client.resolve(host, address).build().unwrap().get(url).send().await;
        assert_eq!(requests.try_iter().count(), usize::from(is_reached), "{host}: {tls}: {answer:?}");
    }
}
