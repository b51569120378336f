//! Creates Patroni's lab and starts its servers.

use std::{collections::BTreeSet, io, path::Path};

use serde::Serialize;

use super::{
    Shape, config, daemon::Running, dnsmasq, etcd, haproxy, health::Probe, inventory, keepalived,
    machines::beside_patroni, pgbouncer, servers::Servers, shape::Follows,
};
use crate::{
    LabError, LabView, Layout, Options, StartupStage,
    create::{BEAT, Progress, tail},
    distance::{self, Distances},
    files,
    layout::Machine,
    network, remove,
};
use netsplit_base::private::Owner;
use netsplit_host::within;
use netsplit_spec::cluster::Inventory;

/// Makes the machines, starts the servers, and returns when the cluster is healthy.
pub(crate) fn create(
    layout: &Layout,
    servers: Servers,
    options: &Options,
    progress: Progress<'_>,
) -> Result<Inventory, LabError> {
    let shape = &Shape::of(options);
    Startup { layout, shape, servers, options, progress, running: Vec::new() }.run()
}

/// A lab that is being created.
struct Startup<'a, 'p> {
    layout: &'a Layout,
    shape: &'a Shape,
    servers: Servers,
    options: &'a Options,
    progress: Progress<'p>,
    running: Vec<Running>,
}

/// The reason why a stage is not finished yet.
struct Pending {
    seen: String,
    /// The daemon whose log to read if the stage never finishes.
    blame: (&'static str, Machine),
}

impl Startup<'_, '_> {
    fn run(&mut self) -> Result<Inventory, LabError> {
        self.progress.report(StartupStage::Network)?;
        let layout = self.layout;
        network::create(layout, &self.shape.machines())?;
        self.write_files()?;
        if let Some(distances) =
            Distances::of(&self.options.settings.texts(), &self.shape.servers(), &self.shape.sites)
        {
            let (log, exit) = distances.start(layout, &self.servers.patroni_bin.join("python3"))?;
            self.running.push(Running { daemon: distance::NAME.to_owned(), log, exit });
        }
        within(&layout.target(Machine::MON), || network::runtime()?.block_on(self.start()))??;
        Ok(inventory(layout, self.options))
    }

    /// Creates folders and configuration files.
    fn write_files(&self) -> Result<(), LabError> {
        let layout = self.layout;
        for host in self.shape.machines() {
            self.folder(&layout.on(host).home)?;
        }
        for &host in &self.shape.nodes {
            if self.shape.pgbouncer {
                self.write(&pgbouncer::config_file(layout, host), &pgbouncer::config(layout, host))?;
            }
            if let Some(follows) = self.shape.virtual_address {
                files::make_folder(Owner::process(), &keepalived::folder(layout))?;
                let config = keepalived::config(layout, self.options, host, follows);
                files::write(Owner::process(), &keepalived::config_file(layout, host), &config)?;
                self.write(&keepalived::check_file(layout, host), &keepalived::check(layout, host, follows))?;
            }
            self.folder(&layout.on(host).socket_dir())?;
            let config = config::Config::new(layout, &self.servers, self.options, host);
            self.write_json(&config::config_file(layout, host), &config)?;
        }
        if self.shape.has_names {
            self.write_files_for_names()?;
        }
        for cluster in self.shape.clusters() {
            self.write_json(&config::ctl_file(layout, &cluster), &config::CtlConfig::new(&cluster))?;
        }
        self.shape.proxies().into_iter().try_for_each(|host| {
            self.write(
                &layout.on(host).home.join("haproxy.cfg"),
                &haproxy::config(layout, self.options, host),
            )
        })
    }

    fn write_files_for_names(&self) -> Result<(), LabError> {
        files::write(Owner::process(), &dnsmasq::config_file(self.layout), &dnsmasq::config(self.shape))?;
        for host in self.shape.machines() {
            let etc = self.layout.on(host).etc();
            files::make_public_folder(&etc)?;
            for (name, text) in dnsmasq::resolver_files() {
                files::write_public(&etc.join(name), &text)?;
            }
        }
        Ok(())
    }

    async fn start(&mut self) -> Result<(), LabError> {
        let (layout, shape) = (self.layout, self.shape);
        let probe = Probe::new(shape);

        self.progress.report(StartupStage::Etcd)?;
        if shape.has_names {
            self.running.push(dnsmasq::daemon(layout).start(layout, &self.servers)?);
            self.wait(StartupStage::Etcd, async || dns_is_ready().await).await?;
        }
        for host in &shape.etcd {
            let member = etcd::member(layout, &self.servers, shape, *host);
            self.running.push(member.start(layout, &self.servers)?);
        }
        // If Patroni finds no etcd, it sleeps for five seconds.
        self.wait(StartupStage::Etcd, async || etcd_is_ready(&probe, &shape.etcd).await).await?;

        let clusters = shape.clusters();
        for cluster in &clusters {
            self.start_leader(cluster).await?;
        }
        for cluster in &clusters {
            self.wait_for_replicas(cluster).await?;
        }
        let probe = Probe::new(&clusters[0]);
        self.check_version(&probe).await?;

        // Started last, so that its first check already finds every server in its final state.
        for host in shape.proxies() {
            self.running.push(haproxy::daemon(layout, &self.servers, host).start(layout, &self.servers)?);
        }
        if let Some(follows) = shape.virtual_address {
            self.start_keepalived(&probe, follows).await?;
        }
        let stage =
            if shape.virtual_address.is_some() { StartupStage::Health } else { StartupStage::Haproxy };
        let mut without_reads = self.options.settings.setup().noloadbalance;
        for standby in &clusters[1..] {
            let view = Probe::new(standby).cluster().await.unwrap_or_default();
            without_reads.extend(view.leader().map(|leader| leader.name.clone()));
        }
        self.wait(stage, async || {
            let view = probe.cluster().await.unwrap_or_default();
            let leader = view.leader().map_or("no node", |leader| &leader.name);
            shape
                .proxies()
                .into_iter()
                .try_for_each(|host| haproxy_is_ready(layout, host, leader, &without_reads))
        })
        .await
    }

    /// Starts the nodes of a cluster, and returns when one of them leads.
    async fn start_leader(&mut self, cluster: &Shape) -> Result<(), LabError> {
        let (probe, setup) = (Probe::new(cluster), self.options.settings.setup());
        // If the first site has several nodes, it gets the leader and its synchronous standby, as most main sites have them.
        let main = cluster.sites.first().map(|site| site.nodes.as_slice());
        let main = main.filter(|nodes| nodes.len() > 1 && !self.shape.is_pair);
        let main = main.filter(|nodes| nodes.iter().all(|node| !setup.nofailover.contains(node.name)));
        self.start_nodes(main.unwrap_or(&cluster.nodes))?;
        self.wait(StartupStage::Leader, async || has_leader(&probe.cluster().await.unwrap_or_default()))
            .await?;
        let Some(main) = main else { return Ok(()) };
        self.wait(StartupStage::Replicas, async || streams(&probe.cluster().await.unwrap_or_default(), main))
            .await?;
        let others: Vec<_> = cluster.nodes.iter().copied().filter(|node| !main.contains(node)).collect();
        self.start_nodes(&others)
    }

    /// Waits until the replicas of a cluster stream, and gives it its final settings.
    async fn wait_for_replicas(&mut self, cluster: &Shape) -> Result<(), LabError> {
        let (probe, settled) = (Probe::new(cluster), config::settled(self.options));
        let (synchronous, first) =
            (self.options.settings.setup().synchronous == Some(true), cluster.nodes[0]);
        self.wait(StartupStage::Replicas, async || {
            let view = probe.cluster().await.unwrap_or_default();
            streams(&view, &cluster.nodes)?;
            if let Some(seen) = view.problems(&cluster.nodes, synchronous && view.has_primary()).pop() {
                return Err(Pending { seen, blame: ("patroni", first) });
            }
            probe.configure(first, &settled).await.then_some(()).ok_or_else(|| Pending {
                seen: "Patroni does not take its timings".to_owned(),
                blame: ("patroni", first),
            })
        })
        .await
    }

    /// The servers that its checks ask for must run already. Otherwise the address would move again.
    async fn start_keepalived(&mut self, probe: &Probe, follows: Follows) -> Result<(), LabError> {
        let (layout, shape) = (self.layout, self.shape);
        for &host in &shape.nodes {
            self.running.push(keepalived::daemon(layout, host).start(layout, &self.servers)?);
        }
        self.wait(StartupStage::Health, async || {
            let view = probe.cluster().await.unwrap_or_default();
            let leader = view.leader().map_or("no node", |leader| &leader.name);
            match keepalived::problem(&keepalived::holders(layout, shape), follows, leader) {
                Some(seen) => Err(Pending { seen, blame: (keepalived::NAME, shape.nodes[0]) }),
                None => Ok(()),
            }
        })
        .await
    }

    fn start_nodes(&mut self, nodes: &[Machine]) -> Result<(), LabError> {
        for &host in nodes {
            let patroni = config::daemon(self.layout, &self.servers, host);
            for daemon in
                beside_patroni(self.layout, &self.servers, self.options, host).into_iter().chain([patroni])
            {
                self.running.push(daemon.start(self.layout, &self.servers)?);
            }
        }
        Ok(())
    }

    /// Checks that Patroni has the requested version, because the inventory will name it.
    async fn check_version(&self, probe: &Probe) -> Result<(), LabError> {
        let asked = &self.options.patroni;
        match probe.version(Machine::PG1).await {
            Some(is) if is != *asked => Err(LabError::OtherPatroni {
                asked: asked.clone(),
                is,
                folder: Path::new(Layout::PATRONIS).join(asked),
            }),
            _ => Ok(()),
        }
    }

    /// Asks until the stage is finished, the lab is interrupted, a daemon has ended, or the timeout has passed.
    async fn wait(
        &mut self,
        stage: StartupStage,
        mut ask: impl AsyncFnMut() -> Result<(), Pending>,
    ) -> Result<(), LabError> {
        loop {
            self.progress.report(stage)?;
            if let Some((dead, status)) = self.running.iter().find_map(|d| Some((d, *d.exit.get()?))) {
                return Err(LabError::Died {
                    daemon: dead.daemon.clone(),
                    status,
                    log: remove::kept(self.layout, &dead.log),
                    tail: tail(&dead.log),
                });
            }
            let Err(pending) = ask().await else { return Ok(()) };
            let patience =
                self.options.patience.saturating_add(etcd::extra_patience(self.shape.etcd_timeouts));
            if self.progress.started.elapsed() > patience {
                let (daemon, host) = pending.blame;
                let log = self.layout.on(host).log(daemon);
                return Err(LabError::Timeout {
                    stage,
                    waited_s: patience.as_secs(),
                    seen: pending.seen,
                    daemon: format!("{daemon} on {host}"),
                    tail: tail(&log),
                    log: remove::kept(self.layout, &log),
                });
            }
            tokio::time::sleep(BEAT).await;
        }
    }

    /// Creates a folder of the servers' user.
    fn folder(&self, path: &Path) -> Result<(), LabError> {
        files::make_folder(self.servers.owner(), path)
    }

    /// Writes a file of the servers' user.
    fn write(&self, path: &Path, text: &str) -> Result<(), LabError> {
        files::write(self.servers.owner(), path, text)
    }

    fn write_json(&self, path: &Path, value: &impl Serialize) -> Result<(), LabError> {
        let text = serde_json::to_string_pretty(value)
            .map_err(io::Error::from)
            .map_err(LabError::file("write", path))?;
        self.write(path, &text)
    }
}

async fn dns_is_ready() -> Result<(), Pending> {
    let connected = tokio::net::TcpStream::connect((Machine::DNS.address, 53)).await;
    connected
        .map(drop)
        .map_err(|error| Pending { seen: format!("DNS: {error}"), blame: (dnsmasq::NAME, Machine::DNS) })
}

async fn etcd_is_ready(probe: &Probe, hosts: &[Machine]) -> Result<(), Pending> {
    for host in hosts {
        let endpoint = &etcd::endpoint(*host);
        if !probe.etcd_is_ready(endpoint).await {
            return Err(Pending { seen: format!("{endpoint} is not ready"), blame: ("etcd", *host) });
        }
    }
    Ok(())
}

fn has_leader(view: &LabView) -> Result<(), Pending> {
    match view.leader() {
        Some(leader) if ["running", "streaming"].contains(&&*leader.state) => Ok(()),
        leader => {
            let host = leader.and_then(|leader| Machine::named(&leader.name)).unwrap_or(Machine::PG1);
            Err(Pending { seen: view.words(), blame: ("patroni", host) })
        }
    }
}

fn streams(view: &LabView, nodes: &[Machine]) -> Result<(), Pending> {
    if view.problems(nodes, false).is_empty() {
        return Ok(());
    }
    let well = |host: &Machine| {
        view.members.iter().any(|member| {
            member.name == host.name
                && (view.leader() == Some(member) || view.streaming.contains(&member.name))
        })
    };
    let late = nodes.iter().copied().find(|host| !well(host)).unwrap_or(Machine::PG1);
    Err(Pending { seen: view.words(), blame: ("patroni", late) })
}

fn haproxy_is_ready(
    layout: &Layout,
    host: Machine,
    leader: &str,
    noloadbalance: &BTreeSet<String>,
) -> Result<(), Pending> {
    let problems = haproxy::problems(
        &haproxy::servers(&layout.on(host).haproxy_socket()).unwrap_or_default(),
        leader,
        noloadbalance,
    );
    if problems.is_empty() {
        return Ok(());
    }
    Err(Pending { seen: problems.join(", "), blame: ("haproxy", host) })
}
