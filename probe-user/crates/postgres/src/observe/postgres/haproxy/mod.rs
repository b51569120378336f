//! Watches the servers behind `HAProxy`, as its statistics show them.
//!
//! Every 200 ms the observer sends `show stat` to the Unix socket, over a new connection without any network. `HAProxy`
//! notices a change when a check ends, so an event's time is within 0.2 s of `HAProxy`'s own. While a check is running,
//! its fields describe neither the last check nor this one, so the row is skipped. Without a socket, the observer asks for
//! the statistics page, from the network of `HAProxy`'s own machine. Without an answer, the servers' states are a gap.
//!
//! The observer begins with the first `HAProxy`. If that one stops answering, a virtual address takes the clients to another one. The
//! observer then goes on with one that this process can read, and stays with that: an `HAProxy` that has just started has all servers up.
//! `views` reports which nodes each `HAProxy` has up.

mod rows;
mod views;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, io,
    path::{Path, PathBuf},
    time::Duration,
};

use reqwest::Url;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::UnixStream,
    task::spawn_blocking,
};

use crate::access::{haproxy_files, http};
use netsplit_base::{clock::BootInstant, errors::in_a_line};
use netsplit_host::{block_on, is_here, path_on, within};
use netsplit_node::observe::{Reporter, Sight, Subject, poll, timeout};
use netsplit_protocol::{
    agent::{Ability, CheckResult},
    events::{ProxyView, ServerState, Source, Trouble, Watched},
};
use netsplit_spec::{
    cluster::{HaproxyConfig, Inventory, Login, Node, Target},
    endpoint::HttpEndpoint,
};
use rows::{ListedServer, Names};
pub(crate) use views::FurtherProxy;

const PERIOD: Duration = Duration::from_millis(200);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// The watch is ready when this was seen: every server of every named proxy.
const SERVERS: &str = "haproxy servers";

/// The observer of the servers behind the proxies that the inventory names.
pub(crate) struct Servers {
    /// The first `HAProxy`, and then the others.
    proxies: Vec<NamedStatistics>,
    /// The index of the one that answered last.
    current: usize,
    seen: BTreeMap<(String, String), Subject<ServerState>>,
    nodes_up: Subject<Option<ProxyView>>,
    trouble: Subject<Trouble>,
    sight: Sight,
    reporter: Reporter,
}

impl Servers {
    /// Returns `None` if the inventory names no statistics, or if this process cannot enter the machine that has them.
    pub(crate) fn new(reporter: &Reporter, inventory: &Inventory) -> Option<Self> {
        let view = NamedStatistics::of(inventory)?;
        reporter.awaited().expect(SERVERS);
        let machine = views::first_machine(inventory, &view.statistics);
        let mut proxies = vec![view];
        if inventory.virtual_address.is_some() {
            proxies
                .extend(views::further_statistics(inventory).into_iter().map(|(_, statistics)| statistics));
        }
        Some(Self {
            proxies,
            current: 0,
            seen: BTreeMap::new(),
            nodes_up: reporter.optional(machine.as_deref(), Source::Haproxy),
            trouble: reporter.trouble(None, Source::Haproxy),
            sight: Sight::new(reporter, Watched::Proxy),
            reporter: reporter.clone(),
        })
    }

    pub(crate) async fn run(mut self) {
        poll(PERIOD, async || self.look().await).await;
    }

    async fn look(&mut self) {
        let began = BootInstant::now();
        let first = self.proxies[0].look().await;
        let nodes_up = first.as_deref().ok().map(views::nodes_up);
        match self.choose(first).await {
            Ok(servers) => {
                self.trouble.forget();
                self.tell(servers);
            }
            Err(error) => {
                let why = format!("{}: {}", self.proxies[0].statistics, in_a_line(&error));
                self.sight.lost(began, &why);
                self.trouble.saw(why);
                // After the gap, the states are reported even if they have not changed.
                self.seen.clear();
            }
        }
        self.nodes_up.saw(nodes_up);
    }

    /// Returns the servers of the current `HAProxy`, or else of any that answers. `first` is the answer of the first.
    async fn choose(&mut self, first: io::Result<Vec<ListedServer>>) -> io::Result<Vec<ListedServer>> {
        if self.current > 0
            && let Ok(servers) = self.proxies[self.current].look().await
        {
            return Ok(servers);
        }
        if first.is_err() {
            for (index, proxy) in self.proxies.iter().enumerate().skip(1) {
                if let Ok(servers) = proxy.look().await {
                    self.current = index;
                    return Ok(servers);
                }
            }
        }
        self.current = 0;
        first
    }

    fn tell(&mut self, servers: Vec<ListedServer>) {
        let count = servers.len();
        for ListedServer { node, state, .. } in servers {
            let Some(state) = state else { continue };
            self.seen
                .entry((state.proxy.clone(), node.clone()))
                .or_insert_with(|| self.reporter.optional(Some(&node), Source::Haproxy))
                .saw(state);
        }
        if self.seen.len() < count {
            return;
        }
        self.sight.regained();
        let proxies: BTreeSet<_> = self.seen.keys().map(|(proxy, _)| proxy).collect();
        if proxies.len() == self.proxies[0].names.proxies.len() {
            self.reporter.awaited().seen(SERVERS);
        }
    }
}

/// The statistics, and the inventory's names for what they show.
struct NamedStatistics {
    statistics: Statistics,
    names: Names,
}

impl NamedStatistics {
    /// Returns `None` if the inventory names no statistics, or if they are on another host.
    fn of(inventory: &Inventory) -> Option<Self> {
        Some(Self {
            statistics: Statistics::of(inventory)?,
            names: Names::of(inventory.haproxy.as_ref()?, &inventory.nodes),
        })
    }

    /// Reads the servers of the named proxies, each with the name of its node.
    async fn look(&self) -> io::Result<Vec<ListedServer>> {
        self.names.servers(&self.statistics.read().await?)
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
        Some(Self::page_on(&Node::new("this machine", place.clone(), haproxy.primary.ip()), url))
    }

    /// Returns the page at this URL, with the login that the machine's `haproxy.cfg` has for it.
    fn page_on(machine: &Node, url: String) -> Self {
        // The machine may have several `HAProxy`s, and a section for each page.
        let configs = haproxy_files(machine).into_iter().flatten();
        let sections = configs.flat_map(|files| {
            HaproxyConfig::parse(&files.text, files.environment, &|_| Some([0, 0, 0, 0].into())).sections
        });
        let port = Url::parse(&url).ok().and_then(|url| url.port_or_known_default());
        let mut at_port =
            sections.filter(|section| section.binds.iter().any(|bind| Some(bind.port()) == port));
        let login = at_port.find_map(|section| section.login);
        if let Some(login) = &login {
            netsplit_host::secrets::learn_password(&login.password);
        }
        Self::Page(machine.transport.clone(), url, login)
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

/// Reads the CSV of a statistics page of this machine's `HAProxy` once.
pub(crate) async fn read_page(machine: &Node, url: String) -> io::Result<Vec<u8>> {
    Statistics::page_on(machine, url).read().await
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
    let url = HttpEndpoint::parse(url).to_url().map_err(io::Error::other)?;
    let client = http(None).timeout(2 * ANSWER_TIMEOUT).build().map_err(io::Error::other)?;
    let mut request = client.get(format!("{url};csv"));
    if let Some(Login { user, password }) = login {
        request = request.basic_auth(user, Some(password));
    }
    let asking = async move {
        let answer = request.send().await?;
        Ok::<_, reqwest::Error>((answer.status().as_u16(), answer.bytes().await?))
    };
    let place = target.clone();
    let answer =
        spawn_blocking(move || within(&place, || block_on(asking)).map_err(io::Error::other)?).await??;
    match answer.map_err(|error| io::Error::other(in_a_line(&error.without_url())))? {
        (200, body) => Ok(body.into()),
        (401, _) => {
            Err(io::Error::other("it asks for a login, and `stats auth` in haproxy.cfg does not say it"))
        }
        (status, _) => Err(io::Error::other(format!("it answers with the HTTP status {status}"))),
    }
}

/// Reads the statistics once, if this process can. A run waits for those that the inventory names, so it cannot begin without them.
pub(crate) async fn inspect_haproxy(inventory: &Inventory) -> Option<CheckResult> {
    const WHAT: &str = "HAProxy's view";
    let haproxy = inventory.haproxy.as_ref().filter(|_| is_here(inventory.haproxy_seen_from()))?;
    let fails = |verdict, why: String| {
        let fix = "correct [haproxy]; without `stats_socket` and `stats_url`, expectations about HAProxy are not checked";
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::fakes::{self, Fake};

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
        let chunks =
            b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n4\r\n# px\r\n5\r\nname,\r\n0\r\n\r\n";
        assert_eq!(page_of(fakes::says(chunks)).await.unwrap(), b"# pxname,");
        let refused = page_of(fakes::says(b"HTTP/1.0 401 Unauthorized\r\n\r\n")).await.unwrap_err();
        assert!(refused.to_string().contains("asks for a login"), "{refused}");
    }

    #[tokio::test]
    async fn a_page_that_arrives_too_slowly_is_given_up() {
        // Each byte arrives soon, but the page takes three seconds.
        let error = page_of(fakes::says_slowly(Duration::from_millis(100), PAGE)).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }

    #[tokio::test]
    async fn a_socket_that_does_not_answer_is_a_gap_until_all_servers_are_reported_again() {
        use netsplit_protocol::events::EventKind::{Gap, ProxyView, SeenAgain, Server, Trouble};
        let (folder, (reporter, events)) = (tempfile::tempdir().unwrap(), fakes::reporter());
        let socket = folder.path().join("stats");
        let listener = tokio::net::UnixListener::bind(&socket).unwrap();
        let haproxy = format!(
            "[haproxy]\nprimary = '127.0.0.1:5000'\nstats_socket = '{}'\nproxies = {{ primary = 'rw' }}",
            socket.display()
        );
        let inventory = toml::from_str(&(netsplit_fakes::host::INVENTORY.to_owned() + &haproxy)).unwrap();
        let mut servers = Servers::new(&reporter, &inventory).unwrap();
        for (check, expected) in [
            (Some("L7OK"), &[Server, ProxyView][..]),
            (None, &[Gap, Trouble, ProxyView]),
            (Some("* L7OK"), &[ProxyView]),
            (Some("L7OK"), &[Server, SeenAgain]),
        ] {
            let answer = async {
                let (mut stream, _) = listener.accept().await.unwrap();
                let Some(check) = check else { return Some(stream) };
                stream.read_exact(&mut [0; 10]).await.unwrap();
                let csv = format!("# pxname,svname,status,check_status\nrw,pg1,UP,{check}\n");
                stream.write_all(csv.as_bytes()).await.unwrap();
                None
            };
            tokio::join!(servers.look(), answer);
            assert_eq!(
                events.try_iter().map(|event| event.kind()).collect::<Vec<_>>(),
                expected,
                "{check:?}"
            );
        }
    }

    #[tokio::test]
    async fn another_proxy_takes_the_place_of_one_that_is_gone() {
        use netsplit_protocol::events::EventKind::{Gap, Server};
        let (folder, (reporter, events)) = (tempfile::tempdir().unwrap(), fakes::reporter());
        let inventory = |name: &str| {
            let haproxy = format!(
                "[haproxy]\nprimary = '127.0.0.1:5000'\nstats_socket = '{}'\nproxies = {{ primary = 'rw' }}",
                folder.path().join(name).display()
            );
            toml::from_str(&(netsplit_fakes::host::INVENTORY.to_owned() + &haproxy)).unwrap()
        };
        let mut servers = Servers::new(&reporter, &inventory("gone")).unwrap();
        servers.proxies.extend(NamedStatistics::of(&inventory("other")));
        let listener = tokio::net::UnixListener::bind(folder.path().join("other")).unwrap();
        let answer = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            stream.read_exact(&mut [0; 10]).await.unwrap();
            stream.write_all(b"# pxname,svname,status,check_status\nrw,pg1,UP,L7OK\n").await.unwrap();
        };
        tokio::join!(servers.look(), answer);
        let kinds: Vec<_> = events.try_iter().map(|event| event.kind()).collect();
        assert!(kinds.contains(&Server) && !kinds.contains(&Gap), "{kinds:?}");
    }
}
