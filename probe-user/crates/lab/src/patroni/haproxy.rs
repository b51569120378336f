//! `HAProxy`: its configuration, the daemon, and its own view of the servers.
//!
//! The check for replicas is the one in Patroni's sample configuration, `OPTIONS /replica` on the REST API. The check
//! for the primary is `GET /read-write`, as many load balancers use it. Its answer has the same status as that of
//! `OPTIONS /primary`, but also a body. `HAProxy` closes the connection with a reset as soon as it knows the status.
//! Patroni is still writing then, may notice the reset, and before 4.1.5 logs a traceback of it.

use std::{
    collections::BTreeSet,
    fmt::Write as _,
    io::{self, Read, Write},
    os::unix::net::UnixStream,
    path::Path,
    time::Duration,
};

use super::{Shape, daemon::Daemon, servers::Servers};
use crate::{Layout, Options, layout::Machine};
use netsplit_spec::{cluster::HaproxyChecks, haproxy_stats};

pub(crate) const PRIMARY_PORT: u16 = 5000;

pub(crate) const REPLICA_PORT: u16 = 5001;

/// The state of a node in one of `HAProxy`'s proxies.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
pub struct ProxyServer {
    /// The proxy: `primary` leads clients to the primary, `replica` to a replica.
    pub proxy: String,
    /// The node's name.
    pub server: String,
    /// The node's status in `HAProxy`, such as `UP`, `DOWN` or `UP 1/2`.
    pub status: String,
    /// The result of `HAProxy`'s last check of the node, such as `L7OK`. It is `INI` before the first check.
    pub check: String,
}

impl ProxyServer {
    /// Returns whether a check has found it up. Before the first check, `HAProxy` shows every server as up.
    pub fn is_up(&self) -> bool {
        self.status == "UP" && self.check.trim_start_matches("* ") == "L7OK"
    }
}

/// Returns `haproxy.cfg`.
///
/// Between hosts on one kernel, an ICMP refusal arrives while `connect` still runs. Linux then reports an error on the socket, but
/// goes on connecting for a second. Without edge-triggered polling, `HAProxy` asks again all that time, and takes a whole processor.
pub(crate) fn config(layout: &Layout, options: &Options, host: Machine) -> String {
    let shape = Shape::of(options);
    let checks = HaproxyChecks::of_lab(options.timings, &options.settings.texts()).lines().join("\n    ");
    let socket = layout.on(host).haproxy_socket();
    let mut text = format!(
        "\
global
    maxconn 200
    log stdout format iso local0
    stats socket {} mode 600 level admin
    expose-experimental-directives
    tune.fd.edge-triggered on

defaults
    mode tcp
    log global
    retries 2
    timeout client 30m
    timeout server 30m
    {checks}
",
        socket.display()
    );
    let preferred = shape.cluster_of(host).nodes;
    let mut resolvers = "";
    if shape.has_names {
        let _ = write!(text, "\nresolvers lab\n    nameserver dns {}:53\n", Machine::DNS.address);
        resolvers = " resolvers lab resolve-prefer ipv4";
    }
    for (proxy, port, check) in
        [("primary", PRIMARY_PORT, "GET /read-write"), ("replica", REPLICA_PORT, "OPTIONS /replica")]
    {
        let _ = write!(
            text,
            "
listen {proxy}
    bind *:{port}
    balance roundrobin
    option httpchk {check}
    http-check expect status 200
"
        );
        for host in &shape.nodes {
            let backup = if preferred.contains(host) { "" } else { " backup" };
            let _ = writeln!(
                text,
                "    server {host} {}:{} maxconn 100 check port 8008{resolvers}{backup}",
                shape.host(*host),
                shape.port()
            );
        }
    }
    text
}

pub(crate) fn daemon(layout: &Layout, servers: &Servers, host: Machine) -> Daemon {
    let config = layout.on(host).home.join("haproxy.cfg");
    let args = vec!["-db".into(), "-f".into(), config.into()];
    Daemon { name: "haproxy", host, program: servers.haproxy.clone(), args, needs_root: false }
}

/// Asks the admin socket (`show stat`) for the state of every server.
pub(crate) fn servers(socket: &Path) -> io::Result<Vec<ProxyServer>> {
    let mut stream = UnixStream::connect(socket)?;
    stream.set_read_timeout(Some(Duration::from_secs(2)))?;
    stream.set_write_timeout(Some(Duration::from_secs(2)))?;
    stream.write_all(b"show stat\n")?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    Ok(parse(&answer))
}

/// Returns what is missing until checks have found the leader as primary and the other nodes as replicas.
pub(crate) fn problems(
    servers: &[ProxyServer],
    leader: &str,
    noloadbalance: &BTreeSet<String>,
) -> Vec<String> {
    if servers.is_empty() {
        return vec!["HAProxy does not answer".to_owned()];
    }
    let mut problems = Vec::new();
    for server in servers {
        let wanted = if server.proxy == "primary" {
            server.server == leader
        } else {
            server.server != leader && !noloadbalance.contains(&server.server)
        };
        let word = match (wanted, server.is_up(), server.status.as_str()) {
            (true, true, _) | (false, false, "DOWN") => continue,
            (true, ..) => "not UP",
            (false, ..) => "not DOWN",
        };
        let ProxyServer { proxy, server, status, .. } = server;
        problems.push(format!("HAProxy has {proxy} {server} {status}, {word}"));
    }
    problems
}

/// Returns the servers in the output of `show stat` that are machines of a lab.
fn parse(csv: &str) -> Vec<ProxyServer> {
    haproxy_stats::rows(csv.as_bytes())
        .flatten()
        .filter(|row| Machine::named(&row.server).is_some())
        .map(|row| ProxyServer {
            proxy: row.proxy,
            server: row.server,
            status: row.status,
            check: row.check_status,
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checks_follow_the_timings() {
        let layout = Layout::of(&crate::LabName::default());
        insta::assert_snapshot!(config(&layout, &Options::default(), Machine::HA));
        let mut options = Options { timings: netsplit_spec::cluster::Timings::FAST, ..Options::default() };
        options.settings.dynamic.push("haproxy.shutdown_sessions=false".parse().unwrap());
        let fast = config(&layout, &options, Machine::HA);
        assert!(fast.contains("default-server inter 500ms fall 3 rise 2\n"), "{fast}");
        assert!(fast.contains("timeout check 1s"), "{fast}");
    }

    #[test]
    fn servers_are_read_by_the_names_of_columns() {
        let csv = "# pxname,svname,qcur,status,check_status,\nprimary,FRONTEND,,OPEN,,\n\
                   primary,pg1,0,UP,L7OK,\nprimary,pg2,0,DOWN,L7STS,\nreplica,pg3,0,UP,INI,\n\
                   primary,BACKEND,0,UP,,\n";
        let servers = parse(csv);
        let up: Vec<_> = servers.iter().map(|server| (server.server.as_str(), server.is_up())).collect();
        assert_eq!(up, [("pg1", true), ("pg2", false), ("pg3", false)]);
        assert_eq!(parse(""), []);
    }

    #[test]
    fn the_leader_is_to_be_the_primary_and_the_others_replicas() {
        let server = |proxy: &str, server: &str, status: &str| ProxyServer {
            proxy: proxy.to_owned(),
            server: server.to_owned(),
            status: status.to_owned(),
            check: "L7OK".to_owned(),
        };
        let servers = [
            server("primary", "pg1", "UP"),
            server("primary", "pg2", "DOWN"),
            server("replica", "pg1", "DOWN"),
            server("replica", "pg2", "UP"),
        ];
        assert_eq!(
            problems(&servers, "pg1", &["pg2".to_owned()].into()),
            ["HAProxy has replica pg2 UP, not DOWN"]
        );
        let problems = |servers: &[ProxyServer], leader| problems(servers, leader, &BTreeSet::new());
        assert_eq!(problems(&servers, "pg1"), [""; 0]);
        assert_eq!(
            problems(&servers[..2], "pg2"),
            ["HAProxy has primary pg1 UP, not DOWN", "HAProxy has primary pg2 DOWN, not UP"]
        );
        let going = [server("primary", "pg1", "UP 1/3"), server("primary", "pg2", "UP 1/3")];
        assert_eq!(problems(&going, "pg1").len(), 2, "a server on its way is neither");
        assert_eq!(problems(&[], "pg1"), ["HAProxy does not answer"]);
    }
}
