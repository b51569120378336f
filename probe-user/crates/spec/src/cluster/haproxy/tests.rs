use std::collections::BTreeMap;

use super::{routes::role_of, words::Variables, *};
use crate::cluster::HaproxyEndpoints;
use crate::cluster::{Node, Target};

fn nodes() -> Vec<Node> {
    let node = |number: u8| Node::new(&format!("db{number}"), Target::Local, [10, 0, 0, number].into());
    vec![node(1), node(2)]
}

pub(super) fn haproxy_config(text: &str) -> HaproxyConfig {
    HaproxyConfig::parse(text, None, &|_| None)
}

fn endpoints_of(config: &HaproxyConfig) -> Option<HaproxyEndpoints> {
    config.endpoints(&config.routes(&nodes(), &[]), &nodes(), [10, 0, 0, 9].into())
}

/// Returns where clients write and read, and the statistics.
fn summary(config: &str) -> Option<String> {
    let found = endpoints_of(&haproxy_config(config))?;
    let replica = found.replica.map_or_default(|address| format!(", {address}"));
    let socket = found.stats_socket.map_or_default(|path| format!(" {}", path.display()));
    Some(format!("{}{replica}{socket}{}", found.primary, found.stats_url.unwrap_or_default()))
}

#[test]
fn a_line_has_the_words_that_haproxy_sees() {
    for (line, expected) in [
        ("  server  db1\t10.0.0.1:5432 check # the first", &["server", "db1", "10.0.0.1:5432", "check"][..]),
        ("# nothing", &[]),
        ("", &[]),
        (
            r#"option httpchk GET "/replica?lag=1MB" "" 'a b'"#,
            &["option", "httpchk", "GET", "/replica?lag=1MB", "", "a b"],
        ),
        (r##"a\ b \# "x\"#y" 'c\d'"##, &["a b", "#", "x\"#y", r"c\d"]),
    ] {
        assert_eq!(Variables::default().words(line), expected, "{line}");
    }
}

#[test]
fn a_section_lists_the_backends_that_get_its_clients() {
    for (text, expected) in [
        ("listen pg\nserver db1 10.0.0.1:5432", &[][..]),
        ("frontend pg\nuse_backend ro if { dst_port 5001 }\ndefault_backend rw", &["ro", "rw"]),
        ("frontend pg\ndefault_backend rw\nuse_backend ro unless office", &["rw", "ro"]),
        ("defaults\ndefault_backend rw\nfrontend pg", &["rw"]),
        ("defaults\ndefault_backend old\nfrontend pg\ndefault_backend rw", &["rw"]),
        ("defaults\ndefault_backend ro\nfrontend pg\nuse_backend ro if a\ndefault_backend rw", &["ro", "rw"]),
    ] {
        assert_eq!(haproxy_config(text).sections[0].backends, expected, "{text}");
    }
}

#[test]
fn addresses_for_clients() {
    for (text, expected) in [
        ("*:5000", Some("0.0.0.0:5000")),
        (":5000", Some("0.0.0.0:5000")),
        ("10.0.0.1:5000", Some("10.0.0.1:5000")),
        ("[::]:5000", Some("[::]:5000")),
        (":::5000", Some("[::]:5000")),
        ("ipv4@10.0.0.1:5000-5009", Some("10.0.0.1:5000")),
        ("/run/haproxy/pg.sock", None),
        ("unix@/run/pg.sock", None),
        ("${VIP}:5000", None),
    ] {
        let config = haproxy_config(&format!("listen pg\nbind {text}"));
        let expected = expected.map(|address| address.parse().expect("an address"));
        assert_eq!(config.sections[0].binds.first().copied(), expected, "{text}");
        assert_eq!(config.unread.len(), usize::from(text.contains('$')), "{text}");
    }
}

#[test]
fn checks_tell_who_is_behind_a_port() {
    for (lines, role) in [
        ("option httpchk", Some("primary")),
        ("option httpchk /master", Some("primary")),
        ("option httpchk OPTIONS /leader", Some("primary")),
        ("option httpchk GET /replica?lag=10MB HTTP/1.1", Some("replica")),
        ("option httpchk\nhttp-check send meth GET uri /primary ver HTTP/1.1", Some("primary")),
        ("http-check send meth GET uri /read-only\noption httpchk", Some("replica")),
        ("option httpchk OPTIONS/master", Some("primary")),
        ("option httpchk OPTIONS/replica\nhttp-check expect status 200", Some("replica")),
        ("option httpchk GET /standby-leader", Some("primary")),
        ("option tcp-check\ntcp-check send GET\\ /primary\\ HTTP/1.0\\r\\n", Some("primary")),
        ("option httpchk GET /standby", None),
        ("option httpchk GET /read-only-sync", None),
        ("option httpchk OPTIONS /sync", None),
        ("option httpchk OPTIONS /replica?lag=1MB&tag_zone=a", None),
        ("option httpchk GET /health", None),
        ("option httpchk\noption pgsql-check user haproxy", None),
        ("", None),
    ] {
        let config = haproxy_config(&format!("listen pg\n{lines}"));
        let check = config.sections[0].check.as_deref();
        assert_eq!(check.and_then(role_of), role, "{lines}");
    }
}

#[test]
fn ports_lead_to_the_primary_and_to_replicas() {
    let listen = "
global
    log /dev/log local0
    stats socket ipv4@127.0.0.1:9999 level admin
    stats socket /run/haproxy/admin.sock mode 660 level admin
defaults
    mode tcp
peers others
    server db1 10.0.0.1:1024
listen writes
    bind 127.0.0.1:5432
    bind *:5000,/run/pg.sock
    option httpchk OPTIONS /master
    server db1 10.0.0.1:5432 check port 8008
listen reads
    bind :5001
    option httpchk GET /replica
    server db1 10.0.0.1:5432 check port 8008
";
    let apart = "
defaults
    option httpchk
frontend pg
    bind \"10.0.0.100:5000\" # the virtual address
    bind [::1]:5000
    default_backend primary
frontend tls
    bind *:5001 ssl crt /etc/pg.pem
    use_backend primary if { req_ssl_sni -i pg }
backend primary
    server db1 10.0.0.1:6432 check port 8008
frontend stats
    mode http
    bind *:7000
    stats enable
    stats uri /stats
    stats auth admin:secret
";
    let other = "listen web\n    bind *:80\n    option httpchk\n    server www 10.0.0.7:80";
    for (config, expected) in [
        (listen, Some("10.0.0.9:5000, 10.0.0.9:5001 /run/haproxy/admin.sock")),
        (apart, Some("10.0.0.100:5000http://127.0.0.1:7000/stats")),
        (other, None),
        ("", None),
    ] {
        assert_eq!(summary(config).as_deref(), expected, "{config}");
    }
    let config = haproxy_config(apart);
    let (_, page) = config.page().expect("statistics");
    assert_eq!(page.login.as_ref().map(|login| login.user.as_str()), Some("admin"));
    assert!(!serde_json::to_string(&config).expect("JSON").contains("secret"));
}

/// The servers have names as Patroni's template for confd makes them.
#[test]
fn servers_are_found_by_their_addresses() {
    let config = haproxy_config(
        "listen batman\nbind *:5000\noption httpchk\nserver postgresql_10.0.0.1_5432 10.0.0.1:5432\n\
         server db2 10.0.0.2:5432\nserver db3 10.0.0.3:5432",
    );
    let found = endpoints_of(&config).expect("a primary");
    assert_eq!(found.proxies, [("primary".to_owned(), "batman".to_owned())].into());
    assert_eq!(found.servers, [("postgresql_10.0.0.1_5432".to_owned(), "db1".to_owned())].into());
    assert!(config.leads_to(&nodes()) && !HaproxyConfig::default().leads_to(&nodes()));
    assert_eq!(config.other_servers(&nodes()), [("db3", [10, 0, 0, 3].into())].into());
    assert!(!config.names_nodes(&nodes()), "db1 has another name there");
    let elsewhere = "listen pg\nbind *:5000\noption httpchk\nserver db2 192.0.2.2:5432";
    assert_eq!(summary(elsewhere), None, "another cluster may have the same names");
    let mut config = haproxy_config(elsewhere);
    assert!(
        config.why_no_primary(&nodes()).contains("`pg` have the names of the nodes, but other addresses")
    );
    config.readdress(|_| Some([10, 0, 0, 2].into()));
    assert!(config.leads_to(&nodes()), "the node has both addresses");
}

#[test]
fn servers_beside_the_nodes_are_told_from_other_servers() {
    let section = |check: &str, servers: &str| format!("listen pg\nbind *:5000\n{check}\n{servers}\n");
    let (own, beside) = ("server db1 10.0.0.1:5432\n", "server db3 10.0.0.3:5432");
    for (check, servers, others, named) in [
        ("option httpchk /primary", [own, beside], &["db3"][..], true),
        ("option httpchk /primary", ["server db1 192.0.2.1:5432\n", beside], &[], true),
        ("option httpchk /primary", [own, "server db3 db3.example:5432"], &[], true),
        ("option httpchk /primary", [own, "server own 127.0.0.1:5432"], &[], true),
        ("option httpchk /primary", ["server www 10.0.0.7:80\n", beside], &[], true),
        // etcd on the nodes.
        ("option tcp-check", [own, beside], &[], true),
    ] {
        let config = haproxy_config(&section(check, &servers.concat()));
        let found: Vec<_> = config.other_servers(&nodes()).into_keys().collect();
        assert_eq!((found.as_slice(), config.names_nodes(&nodes())), (others, named), "{check} {servers:?}");
    }
}

/// Returns the port and the section for writes, and then those for reads.
fn taken(config: &HaproxyConfig, preferred: &[&str]) -> String {
    let preferred: Vec<_> = preferred.iter().map(|name| (*name).to_owned()).collect();
    let routes = config.routes(&nodes(), &preferred);
    let Some(found) = config.endpoints(&routes, &nodes(), [10, 0, 0, 9].into()) else {
        return String::new();
    };
    let ways = [found.primary].into_iter().chain(found.replica).zip(found.proxies.values());
    ways.map(|(entry, section)| format!("{} {section}", entry.port())).collect::<Vec<_>>().join(", ")
}

#[test]
fn addresses_and_ports_decide_and_not_the_order() {
    let own =
        "listen rw\nbind *:5000\noption httpchk GET /primary\nserver db1 10.0.0.1:5432 check port 8008\n";
    for other in [
        // Another cluster: on other machines, and on the same ones.
        "option httpchk GET /primary\nserver db1 10.2.0.1:5432 check port 8008",
        "option httpchk GET /primary\nserver db1 10.0.0.1:5433 check port 8009",
        "option httpchk GET /primary\ndefault-server port 8009\nserver db1 10.0.0.1:6432 check",
        // Other services of the nodes.
        "mode http\noption httpchk GET /\nserver web1 10.0.0.1:3000 check port 8008",
        "option httpchk GET /\nserver web1 10.0.0.1:3000 check",
        "option httpchk GET /primary\nserver db1 10.0.0.1:8008 check port 8008",
        "disabled\noption httpchk GET /primary\nserver db1 10.0.0.1:5432 check port 8008",
    ] {
        let other = format!("listen other\nbind *:4000\n{other}\n");
        for text in [format!("{other}{own}"), format!("{own}{other}")] {
            let config = haproxy_config(&text);
            assert_eq!(
                (taken(&config, &[]).as_str(), config.routes(&nodes(), &[]).len()),
                ("5000 rw", 1),
                "{text}"
            );
        }
        assert_eq!(summary(&other), None, "{other}");
    }
}

#[test]
fn of_several_routes_the_direct_one_is_taken_unless_another_is_named() {
    let section = |name, port, path, server| {
        format!(
            "listen {name}\nbind *:{port}\noption httpchk\nhttp-check send meth OPTIONS uri {path}\n\
             server db1 10.0.0.1:{server} check port 8008\n"
        )
    };
    let mut sections = [
        section("default", 5436, "/primary", 5432),
        section("offline", 5438, "/replica", 5432),
        section("primary", 5433, "/primary", 6432),
        section("replica", 5434, "/read-only", 6432),
    ];
    for _ in 0..2 {
        let config = haproxy_config(&sections.concat());
        assert_eq!(taken(&config, &[]), "5436 default, 5438 offline");
        assert_eq!(taken(&config, &["primary"]), "5433 primary, 5434 replica");
        assert_eq!(taken(&config, &["replica"]), "5436 default, 5434 replica");
        let second = config.routes(&nodes(), &[])[1].to_string();
        assert_eq!(second, "`primary` (port 5433, check /primary, through port 6432 of the nodes)");
        sections.reverse();
    }
}

#[test]
fn the_shapes_of_a_configuration() {
    let server = "server db1 10.0.0.1:5432 check port 8008";
    let backends = format!(
        "backend rw\noption httpchk /primary\n{server}\nbackend ro\noption httpchk /replica\n{server}"
    );
    let rw = |lines: &str| format!("listen rw\noption httpchk /primary\n{lines}");
    for (text, expected) in [
        (
            format!(
                "defaults writes\noption httpchk GET /primary\ndefaults reads\noption httpchk GET /replica\n\
                 defaults more from writes\nlisten ro from reads\nbind *:5001\n{server}\nlisten rw\nbind *:5000\n{server}"
            ),
            "5000 rw, 5001 ro",
        ),
        (rw("bind *:5000\nserver-template pg 2-3 10.0.0.1:5432 check port 8008"), "5000 rw"),
        (rw("bind vip.example:5000\nserver one db1.example:5432"), "5000 rw"),
        (rw("bind \"${VIP}:$PORT\"\nserver one \"${PG}:${PGPORT-5432}\""), "5000 rw"),
        (rw("bind ${VIP}:5000\nserver one \"${SERVER[*]}\""), "5000 rw"),
        (
            format!(
                "global\nsetenv PORT 5002\npresetenv PG x\n{}",
                rw("bind \":$PORT\"\nserver one $PG:5432")
            ),
            "5002 rw",
        ),
        (rw("bind *:5000\ntcp-check connect port 8008\nserver db1 10.0.0.1:6432 check"), "5000 rw"),
        (rw("bind *:4000 accept-proxy\nbind *:5000\nserver db1 10.0.0.1:5432"), "5000 rw"),
        (rw("bind *:5432\nserver db1 10.0.0.1 check port 8008"), "5432 rw"),
        (rw("bind *:5000\nhttp-check connect port 8008\nserver db1 10.0.0.1:6432 check"), "5000 rw"),
        (
            rw("bind *:5000\nhttp-check connect port 8008\nhttp-check send uri /primary\n\
                http-check connect port 5432\nserver db1 10.0.0.1:6432 check"),
            "5000 rw",
        ),
        (
            rw(&format!(
                ".if !defined(VIP) || streq(\"$PORT\",1)\n.if 1\nbind *:1\n.endif\n.elif defined(PG)\nbind *:5000\n\
                 .else\nbind 10.0.0.9:2\n.endif\n{server}"
            )),
            "5000 rw",
        ),
        (
            format!(
                "frontend rw\nbind *:5001\ndefault_backend ro\nfrontend ro\nbind *:5000\nuse_backend rw\n{backends}"
            ),
            "5000 rw, 5001 ro",
        ),
        (
            format!(
                "frontend pg\nbind *:5001,*:5000\nacl reads dst_port 5001\nuse_backend ro if reads\ndefault_backend rw\n{backends}"
            ),
            "5000 rw, 5001 ro",
        ),
        (format!("{backends}\nlisten pool\nbind *:6000\nserver db1 10.0.0.1:6432 track rw/db1"), "6000 pool"),
    ] {
        let variables = [
            ("VIP", "10.0.0.100"),
            ("PORT", "5000"),
            ("PG", "10.0.0.1"),
            ("SERVER", "10.0.0.1:6432 port 8008"),
        ];
        let variables = BTreeMap::from(variables.map(|(name, value)| (name.to_owned(), value.to_owned())));
        let resolve = |name: &str| Some([10, 0, 0, if name == "db1.example" { 1 } else { 100 }].into());
        let mut config = HaproxyConfig::parse(&text, Some(variables), &resolve);
        config.resolve_servers(&resolve);
        assert_eq!((taken(&config, &[]).as_str(), &config.unread[..]), (expected, &[][..]), "{text}");
    }
}

#[test]
fn a_port_behind_another_proxy_is_a_route_if_there_is_no_other() {
    let config =
        haproxy_config("listen rw\nbind *:5000 accept-proxy\noption httpchk\nserver db1 10.0.0.1:5432");
    assert_eq!(taken(&config, &[]), "5000 rw");
    assert!(config.unread[0].starts_with("the proxy in front of `bind *:5000 accept-proxy`"), "{config:?}");
}

#[test]
fn what_cannot_be_read_is_named() {
    let mut config = haproxy_config(
        "listen rw from none\n.if feature(QUIC)\nbind \"${VIP}:5000\"\n.endif\nserver db1 \"${PGIP}:5432\"",
    );
    config.resolve_servers(&|_| None);
    let expected = [
        "`defaults none`, which a section names with `from`",
        "whether `.if feature(QUIC)` holds; netsplit assumes that it does",
        "the address of `bind ${VIP}:5000` in `rw`",
        "the address of `${PGIP}`, the server `db1` of `rw`",
    ];
    assert_eq!(config.unread, expected);
}

#[test]
fn the_running_haproxy_knows_better_than_its_file() {
    let section = |name, port, host| {
        format!(
            "listen {name}\nbind *:{port}\noption httpchk\nserver-template pg 2 {host}:5432 check port 8008\n"
        )
    };
    let mut config = haproxy_config(&(section("new", 4000, "10.0.0.1") + &section("rw", 5000, "pg.consul")));
    assert!(!config.take_servers("Permission denied\n\n"));
    let state = "1\n# be_id be_name srv_id srv_name srv_addr srv_fqdn srv_port srv_check_port\n\
        2 rw 1 pg1 10.0.0.2 pg.consul 5432 8008\n2 rw 2 pg2 - pg.consul 5432 8008\n3 old 1 a 10.2.0.1 - 5432 0\n\n";
    assert!(config.take_servers(state));
    config.keep_binds(&[5000].into());
    assert_eq!(taken(&config, &[]), "5000 rw");
    let found = endpoints_of(&config).expect("a primary");
    assert_eq!(found.servers, [("pg1".to_owned(), "db2".to_owned())].into());
    let named = config.unread.iter().map(|line| line.split('`').nth(1).unwrap_or_default());
    assert_eq!(named.collect::<Vec<_>>(), ["new", "old", "new"]);
}
