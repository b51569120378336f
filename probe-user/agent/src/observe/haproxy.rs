//! Watches the servers behind `HAProxy`, as its statistics show them.
//!
//! Every 200 ms the observer sends `show stat` to the Unix socket, over a new connection without any network. `HAProxy`
//! notices a change when a check ends, so an event's time is within 0.2 s of `HAProxy`'s own. While a check is running,
//! its fields describe neither the last check nor this one, so the row is skipped. Without a socket, the observer asks for
//! the statistics page, from the network of `HAProxy`'s own machine.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, io,
    net::{self, ToSocketAddrs},
    path::{Path, PathBuf},
    time::Duration,
};

use serde::Deserialize;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpStream, UnixStream},
    task::spawn_blocking,
    time::timeout,
};

use super::{
    reach::ask,
    subject::{Reporter, Subject, poll},
};
use crate::{
    access::haproxy_config,
    host::{is_here, path_on, within},
};
use netsplit_model::{
    agent::{Ability, CheckResult},
    causes::in_a_line,
    cluster::{Inventory, Login, Node, Target},
    events::{ServerState, Source, Trouble},
};

const PERIOD: Duration = Duration::from_millis(200);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// The watch is ready when this was seen: every server of every named proxy.
const SERVERS: &str = "haproxy servers";

/// The observer of the servers behind the proxies that the inventory names.
pub(super) struct Servers {
    view: NamedStatistics,
    seen: BTreeMap<(String, String), Subject<ServerState>>,
    trouble: Subject<Trouble>,
    reporter: Reporter,
}

impl Servers {
    /// Returns `None` if the inventory names no statistics, or if this process cannot enter the machine that has them.
    pub(super) fn new(reporter: &Reporter, inventory: &Inventory) -> Option<Self> {
        let view = NamedStatistics::of(inventory)?;
        reporter.awaited().expect(SERVERS);
        Some(Self {
            view,
            seen: BTreeMap::new(),
            trouble: reporter.trouble(None, Source::Haproxy),
            reporter: reporter.clone(),
        })
    }

    pub(super) async fn run(mut self) {
        poll(PERIOD, async || match self.view.look().await {
            Ok(servers) => {
                if self.trouble.forget() {
                    // The states are known again, so they are reported even if they have not changed.
                    for server in self.seen.values_mut() {
                        server.forget();
                    }
                }
                self.tell(servers);
            }
            Err(error) => self.trouble.saw(format!("{}: {}", self.view.statistics, in_a_line(&error))),
        })
        .await;
    }

    fn tell(&mut self, servers: Vec<ListedServer>) {
        let count = servers.len();
        for ListedServer { node, state } in servers {
            let Some(state) = state else { continue };
            self.seen
                .entry((state.proxy.clone(), node.clone()))
                .or_insert_with(|| self.reporter.optional(Some(&node), Source::Haproxy))
                .saw(state);
        }
        let proxies: BTreeSet<_> = self.seen.keys().map(|(proxy, _)| proxy).collect();
        if self.seen.len() >= count && proxies.len() == self.view.proxies.len() {
            self.reporter.awaited().seen(SERVERS);
        }
    }
}

/// The statistics, and the inventory's names for what they show.
struct NamedStatistics {
    statistics: Statistics,
    /// The proxies' keys in the inventory, by their names in `HAProxy`.
    proxies: BTreeMap<String, String>,
    /// The nodes whose servers have other names.
    nodes: BTreeMap<String, String>,
}

impl NamedStatistics {
    /// Returns `None` if the inventory names no statistics, or if they are on another host.
    fn of(inventory: &Inventory) -> Option<Self> {
        let (statistics, haproxy) = (Statistics::of(inventory)?, inventory.haproxy.as_ref()?);
        Some(Self {
            statistics,
            proxies: haproxy.proxies.iter().map(|(key, name)| (name.clone(), key.clone())).collect(),
            nodes: haproxy.servers.clone(),
        })
    }

    /// Reads the servers of the named proxies, each with the name of its node.
    async fn look(&self) -> io::Result<Vec<ListedServer>> {
        let mut servers = servers(&self.statistics.read().await?, &self.proxies)?;
        for server in &mut servers {
            if let Some(node) = self.nodes.get(&server.node) {
                server.node.clone_from(node);
            }
        }
        Ok(servers)
    }
}

/// Where `HAProxy` shows its view of the servers.
enum Statistics {
    /// The admin socket, as the processes of this target see it.
    Socket(Target, PathBuf),
    /// The page at this URL, as this target reaches it, and the login that `haproxy.cfg` has for it.
    Page(Target, String, Option<Login>),
}

impl Statistics {
    /// Returns `None` if the inventory names none, or if they are on another host.
    fn of(inventory: &Inventory) -> Option<Self> {
        let haproxy = inventory.haproxy.as_ref()?;
        let place = Some(inventory.haproxy_seen_from()).filter(|place| is_here(place))?;
        if let Some(socket) = &haproxy.stats_socket {
            // The observer may be in a container, but the socket of an `HAProxy` without a machine of its own is outside.
            let inside = if haproxy.on.is_empty() { &Target::Local } else { place };
            return Some(Self::Socket(inside.clone(), socket.clone()));
        }
        let url = haproxy.stats_url.clone()?;
        let machine = Node::new("this machine", place.clone(), haproxy.primary.ip());
        let config = haproxy_config(&machine).ok().flatten();
        let login = config.and_then(|(_, config)| config.page()?.1.login.clone());
        Some(Self::Page(place.clone(), url, login))
    }

    /// Reads the statistics as CSV.
    async fn read(&self) -> io::Result<Vec<u8>> {
        match self {
            Self::Socket(target, socket) => {
                let socket = path_on(target, socket).map_err(io::Error::other)?;
                timeout(ANSWER_TIMEOUT, show_stat(&socket)).await?
            }
            Self::Page(target, url, login) => {
                timeout(ANSWER_TIMEOUT, get(target, url, login.as_ref())).await?
            }
        }
    }
}

impl fmt::Display for Statistics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Socket(_, socket) => write!(f, "HAProxy's stats socket {}", socket.display()),
            Self::Page(_, url, _) => write!(f, "HAProxy's statistics {url}"),
        }
    }
}

async fn show_stat(socket: &Path) -> io::Result<Vec<u8>> {
    let mut stream = UnixStream::connect(socket).await?;
    stream.write_all(b"show stat\n").await?;
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).await?;
    Ok(answer)
}

/// Asks a statistics page for its CSV, from the network of this target.
async fn get(target: &Target, url: &str, login: Option<&Login>) -> io::Result<Vec<u8>> {
    let url = url.trim_start_matches("http://");
    let (host, path) = url.split_once('/').unwrap_or((url, ""));
    let (place, server) = (target.clone(), host.to_owned());
    // The socket stays in the network namespace in which it is made.
    let stream = spawn_blocking(move || within(&place, || connect(&server)).map_err(io::Error::other)?);
    let stream = TcpStream::from_std(stream.await.map_err(io::Error::other)??)?;
    match ask(stream, host, &format!("/{path};csv"), login).await? {
        (200, body) => Ok(body),
        (401, _) => {
            Err(io::Error::other("it asks for a login, and `stats auth` in haproxy.cfg does not say it"))
        }
        (status, _) => Err(io::Error::other(format!("it answers with the HTTP status {status}"))),
    }
}

fn connect(host: &str) -> io::Result<net::TcpStream> {
    let address = host.to_socket_addrs()?.next().ok_or(io::ErrorKind::AddrNotAvailable)?;
    let stream = net::TcpStream::connect_timeout(&address, ANSWER_TIMEOUT)?;
    stream.set_nonblocking(true)?;
    Ok(stream)
}

/// Reads the statistics once, if this process can. A run waits for those that the inventory names, so it cannot begin without them.
pub(crate) async fn inspect_haproxy(inventory: &Inventory) -> Option<CheckResult> {
    const WHAT: &str = "HAProxy's view";
    let haproxy = inventory.haproxy.as_ref().filter(|_| is_here(inventory.haproxy_seen_from()))?;
    let fails = |verdict, why: String| {
        let fix = "correct [haproxy]; without `stats_socket` and `stats_url`, expectations about HAProxy are not judged";
        Some(CheckResult::fails(WHAT, verdict, why, fix))
    };
    let Some(view) = NamedStatistics::of(inventory) else {
        return fails(
            Ability::Lacking,
            "the inventory names neither `stats_socket` nor `stats_url`".to_owned(),
        );
    };
    let statistics = &view.statistics;
    let seen = match view.look().await {
        Ok(seen) => seen,
        Err(error) => return fails(Ability::Missing, format!("{statistics}: {}", in_a_line(&error))),
    };
    // While a check is running, its server does not say its proxy.
    let is_shown = |key: &String| {
        seen.iter().any(|server| server.state.as_ref().is_none_or(|state| state.proxy == *key))
    };
    if let Some((_, name)) = haproxy.proxies.iter().find(|(key, _)| !is_shown(key)) {
        return fails(Ability::Missing, format!("{statistics} shows no servers of `{name}`"));
    }
    let named: BTreeSet<&str> = seen.iter().map(|server| server.node.as_str()).collect();
    let missing: Vec<_> = inventory.names().into_iter().filter(|name| !named.contains(*name)).collect();
    if missing.is_empty() {
        return Some(CheckResult::works(WHAT, format!("{statistics} shows all nodes")));
    }
    let missing = missing.join(", ");
    let fix = "if their servers have other names in HAProxy, add these names to `servers` in [haproxy]";
    let why = format!("{statistics} shows no server with the name of {missing}");
    Some(CheckResult::fails(WHAT, Ability::Lacking, why, fix))
}

/// One server of one proxy. It has no state while its check is running.
#[derive(Debug, PartialEq)]
struct ListedServer {
    node: String,
    state: Option<ServerState>,
}

/// The columns that matter (`HAProxy` management guide, 9.1 CSV format); newer versions append more.
#[derive(Deserialize)]
struct Row {
    #[serde(rename = "# pxname")]
    proxy: String,
    #[serde(rename = "svname")]
    server: String,
    status: String,
    #[serde(default)]
    check_status: String,
    #[serde(default)]
    check_code: String,
}

fn servers(csv: &[u8], proxies: &BTreeMap<String, String>) -> Result<Vec<ListedServer>, csv::Error> {
    let mut reader = csv::ReaderBuilder::new().flexible(true).from_reader(csv);
    let mut servers = Vec::new();
    for row in reader.deserialize() {
        let row: Row = row?;
        let Some(proxy) = proxies.get(&row.proxy) else { continue };
        if matches!(row.server.as_str(), "FRONTEND" | "BACKEND") {
            continue;
        }
        let state = (!row.check_status.starts_with('*')).then(|| ServerState {
            proxy: proxy.clone(),
            status: without_count(&row.status).to_owned(),
            check: match row.check_code.as_str() {
                "" => row.check_status.clone(),
                code => format!("{}/{code}", row.check_status),
            },
        });
        servers.push(ListedServer { node: row.server, state });
    }
    Ok(servers)
}

/// Removes the count of checks until the next state: `UP 2/3` is still UP.
fn without_count(status: &str) -> &str {
    match status.split_once(' ') {
        Some((word, count)) if count.contains('/') => word,
        _ => status,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::fakes::{self, Fake};

    const HEADER: &str = "# pxname,svname,qcur,status,weight,check_status,check_code,check_duration,";

    fn in_short(rows: &str) -> Vec<String> {
        let proxies = [("pg_primary", "primary"), ("pg_replica", "replica")]
            .map(|(name, key)| (name.to_owned(), key.to_owned()))
            .into();
        let servers = servers(format!("{HEADER}\n{rows}\n").as_bytes(), &proxies).unwrap();
        let state = |state: ServerState| format!("{} {} {}", state.proxy, state.status, state.check);
        let server = |server: ListedServer| {
            format!("{}: {}", server.node, server.state.map(state).unwrap_or_default())
        };
        servers.into_iter().map(server).collect()
    }

    #[test]
    fn servers_are_read_by_the_columns_names() {
        for (row, expected) in [
            ("stats,FRONTEND,,OPEN,,,,,", None),
            ("pg_primary,FRONTEND,,OPEN,,,,,", None),
            ("pg_primary,BACKEND,0,UP,1,,,,", None),
            ("pg_primary,pg1,0,UP,1,L7OK,200,3,", Some("pg1: primary UP L7OK/200")),
            ("pg_primary,pg1,0,UP 2/3,1,L4TOUT,,3000,", Some("pg1: primary UP L4TOUT")),
            ("pg_replica,pg1,0,DOWN 1/2,1,L7OK,200,3,", Some("pg1: replica DOWN L7OK/200")),
            ("pg_primary,pg1,0,DOWN,1,L7STS,503,3,", Some("pg1: primary DOWN L7STS/503")),
            ("pg_primary,pg1,0,no check,1,,,,", Some("pg1: primary no check ")),
            ("pg_primary,pg1,0,MAINT (via a/b),1,,,,", Some("pg1: primary MAINT ")),
            ("pg_primary,pg1,0,DOWN,1,\"* L4CON\",,0,", Some("pg1: ")),
        ] {
            assert_eq!(in_short(row), Vec::from_iter(expected), "{row}");
        }
    }

    /// Reads the statistics page of a server.
    async fn page_of(server: Fake) -> io::Result<Vec<u8>> {
        let login = Login { user: "admin".to_owned(), password: "secret".to_owned() };
        let url = format!("http://{}/stats", server.address);
        Statistics::Page(Target::Local, url, Some(login)).read().await
    }

    const PAGE: &[u8] = b"HTTP/1.0 200 OK\r\n\r\n# pxname,";

    #[tokio::test]
    async fn a_page_has_the_same_statistics() {
        assert_eq!(page_of(fakes::says(PAGE)).await.unwrap(), b"# pxname,");
        let refused = page_of(fakes::says(b"HTTP/1.0 401 Unauthorized\r\n\r\n")).await.unwrap_err();
        assert!(refused.to_string().contains("asks for a login"), "{refused}");
    }

    #[tokio::test]
    async fn a_page_that_arrives_too_slowly_is_given_up() {
        // Each byte arrives soon, but the page takes three seconds.
        let error = page_of(fakes::says_slowly(Duration::from_millis(100), PAGE)).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }

    #[test]
    fn an_answer_without_the_columns_is_an_error() {
        assert!(servers(b"Unknown command.\nnot,csv\n", &BTreeMap::new()).is_err());
    }
}
