//! Creates a lab and starts its servers.

use std::{
    fs::{self, Permissions},
    io,
    ops::ControlFlow,
    os::unix::fs::{PermissionsExt, chown},
    path::Path,
    time::{Duration, Instant},
};

use serde::Serialize;

use super::{
    Lab, LabError, LabMachine, LabProgress, LabView, Layout, Options, StartupStage,
    daemon::Running,
    etcd, haproxy,
    health::{self, Probe},
    lifecycle::{Presence, inventory_of, presence},
    network, patroni, remove,
    servers::Servers,
    watchdog,
};
use netsplit_agent::host::within;

/// A callback that gets the lab's progress. It can ask to stop.
type Listener<'a> = &'a mut (dyn FnMut(LabProgress) -> ControlFlow<()> + Send);

/// How often the cluster is asked whether it is healthy. Each answer takes processor time from the cluster.
pub(super) const BEAT: Duration = Duration::from_millis(250);

/// How many lines of a log an error shows.
const TAIL: usize = 12;

impl Lab {
    /// Creates a lab and returns when it is healthy: one leader, two replicas that stream on its timeline, and
    /// `HAProxy` has found them. If that fails, everything is removed again.
    ///
    /// `listener` gets the progress several times a second. If it returns [`ControlFlow::Break`], the attempt ends
    /// ([`LabError::Interrupted`]).
    pub fn up(options: &Options, listener: Listener<'_>) -> Result<Self, LabError> {
        if !rustix::process::geteuid().is_root() {
            return Err(LabError::NotRoot);
        }
        let servers = Servers::locate(&options.patroni)?;
        let layout = Layout::of(&options.name);
        claim(&layout)?;

        let unfinished = Unfinished { layout: &layout };
        let mut startup = Startup {
            layout: &layout,
            servers,
            options,
            listener,
            started: Instant::now(),
            running: Vec::new(),
        };
        match startup.run() {
            Ok(lab) => {
                std::mem::forget(unfinished);
                Ok(lab)
            }
            Err(error) => {
                if matches!(error, LabError::Died { .. } | LabError::Timeout { .. }) {
                    remove::keep_logs(&layout);
                }
                Err(error)
            }
        }
    }
}

/// Claims the lab's name: the process that creates its folder owns it.
fn claim(layout: &Layout) -> Result<(), LabError> {
    let name = || layout.name().clone();
    match presence(layout) {
        Presence::Absent => {}
        Presence::Up => return Err(LabError::Exists(name())),
        Presence::Partial => return Err(LabError::Remains(name())),
    }
    make_folders(Path::new(Layout::LABS))?;
    if !make_folder(&layout.root())? {
        // Another `up` was faster.
        return Err(LabError::Remains(name()));
    }
    let _ = fs::remove_dir_all(layout.failed());
    Ok(())
}

/// Creates a folder and its parents.
fn make_folders(path: &Path) -> Result<(), LabError> {
    if path.is_dir() {
        return Ok(());
    }
    if let Some(above) = path.parent() {
        make_folders(above)?;
    }
    make_folder(path).map(drop)
}

/// Creates a folder that the servers' user can enter, whatever root's umask is. Returns `false` if it exists already.
fn make_folder(path: &Path) -> Result<bool, LabError> {
    match fs::create_dir(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(false),
        made => made
            .and_then(|()| fs::set_permissions(path, Permissions::from_mode(0o755)))
            .map(|()| true)
            .map_err(LabError::file("make", path)),
    }
}

/// A guard that removes the lab when dropped, so that an error or a panic leaves nothing behind.
struct Unfinished<'a> {
    layout: &'a Layout,
}

impl Drop for Unfinished<'_> {
    fn drop(&mut self) {
        if let Err(error) = remove::remove(self.layout) {
            tracing::error!(%error, "a half-made lab could not be removed; `netsplit lab down` tries again");
        }
    }
}

/// A lab that is being created.
struct Startup<'a> {
    layout: &'a Layout,
    servers: Servers,
    options: &'a Options,
    listener: Listener<'a>,
    started: Instant,
    running: Vec<Running>,
}

/// The reason why a stage is not finished yet.
struct Pending {
    seen: String,
    /// The daemon whose log to read if the stage never finishes.
    blame: (&'static str, LabMachine),
}

impl Startup<'_> {
    fn run(&mut self) -> Result<Lab, LabError> {
        self.report(StartupStage::Network)?;
        let layout = self.layout;
        network::create(layout)?;
        self.write_files()?;
        within(&layout.target(LabMachine::Mon), || health::runtime()?.block_on(self.start()))??;
        let inventory = inventory_of(layout, self.options);
        inventory.save(&layout.inventory())?;
        Ok(Lab::new(layout.clone(), inventory))
    }

    /// Creates folders and configuration files.
    fn write_files(&self) -> Result<(), LabError> {
        let layout = self.layout;
        for host in LabMachine::ALL {
            self.folder(&layout.home(host))?;
        }
        for host in LabMachine::POSTGRES {
            self.folder(&layout.socket_dir(host))?;
            let config = patroni::Config::new(layout, &self.servers, self.options, host);
            self.write_json(&patroni::config_file(layout, host), &config)?;
        }
        self.write_json(&layout.patronictl_config(), &patroni::CtlConfig::new(self.options.etcd))?;
        let config =
            haproxy::config(layout, self.options.is_fast(), self.options.settings.shuts_sessions_down());
        self.write(&layout.home(LabMachine::Ha).join("haproxy.cfg"), &config)
    }

    async fn start(&mut self) -> Result<(), LabError> {
        let probe = Probe::new();
        let layout = self.layout;

        self.report(StartupStage::Etcd)?;
        for host in self.options.etcd.hosts() {
            let member = etcd::member(layout, &self.servers, self.options.etcd, *host);
            self.running.push(member.start(layout, &self.servers)?);
        }
        // If Patroni finds no etcd, it sleeps for five seconds.
        let endpoints = self.options.etcd.endpoints();
        let members = self.options.etcd.hosts();
        self.wait(StartupStage::Etcd, async || etcd_is_ready(&probe, &endpoints, members).await).await?;

        for host in LabMachine::POSTGRES {
            if self.options.watchdog {
                let watchdog = watchdog::daemon(layout, &self.servers, self.options.etcd, host);
                self.running.push(watchdog.start(layout, &self.servers)?);
            }
            let daemon = patroni::daemon(layout, &self.servers, host);
            self.running.push(daemon.start(layout, &self.servers)?);
        }
        self.wait(StartupStage::Leader, async || has_leader(&probe.cluster().await.unwrap_or_default()))
            .await?;
        let settled = patroni::settled(self.options.timings);
        let synchronous = self.options.settings.setup().synchronous == Some(true);
        self.wait(StartupStage::Replicas, async || {
            let view = probe.cluster().await.unwrap_or_default();
            streams(&view)?;
            if let Some(seen) = view.without_sync_standby().filter(|_| synchronous) {
                return Err(Pending { seen, blame: ("patroni", LabMachine::Pg1) });
            }
            probe.configure(LabMachine::Pg1, &settled).await.then_some(()).ok_or_else(|| Pending {
                seen: "Patroni does not take its timings".to_owned(),
                blame: ("patroni", LabMachine::Pg1),
            })
        })
        .await?;

        self.check_version(&probe).await?;

        // Started last, so that its first check already finds every server in its final state.
        self.running.push(haproxy::daemon(layout, &self.servers).start(layout, &self.servers)?);
        self.wait(StartupStage::Haproxy, async || {
            let view = probe.cluster().await.unwrap_or_default();
            haproxy_is_ready(&layout.haproxy_socket(), view.leader().map_or("no node", |leader| &leader.name))
        })
        .await
    }

    /// Checks that Patroni has the requested version, because the inventory will name it.
    async fn check_version(&self, probe: &Probe) -> Result<(), LabError> {
        let asked = &self.options.patroni;
        match probe.version(LabMachine::Pg1).await {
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
            self.report(stage)?;
            if let Some((dead, status)) = self.running.iter().find_map(|d| Some((d, *d.exit.get()?))) {
                return Err(LabError::Died {
                    daemon: dead.daemon.clone(),
                    status,
                    log: remove::kept(self.layout, &dead.log),
                    tail: tail(&dead.log),
                });
            }
            let Err(pending) = ask().await else { return Ok(()) };
            if self.started.elapsed() > self.options.patience {
                let (daemon, host) = pending.blame;
                let log = self.layout.log(host, daemon);
                return Err(LabError::Timeout {
                    stage,
                    waited_s: self.options.patience.as_secs(),
                    seen: pending.seen,
                    daemon: format!("{daemon} on {host}"),
                    tail: tail(&log),
                    log: remove::kept(self.layout, &log),
                });
            }
            tokio::time::sleep(BEAT).await;
        }
    }

    fn report(&mut self, stage: StartupStage) -> Result<(), LabError> {
        match (self.listener)(LabProgress { stage, elapsed: self.started.elapsed() }) {
            ControlFlow::Continue(()) => Ok(()),
            ControlFlow::Break(()) => Err(LabError::Interrupted),
        }
    }

    fn folder(&self, path: &Path) -> Result<(), LabError> {
        make_folders(path)?;
        self.give(path)
    }

    fn write(&self, path: &Path, text: &str) -> Result<(), LabError> {
        fs::write(path, text).map_err(LabError::file("write", path))?;
        self.give(path)
    }

    fn write_json(&self, path: &Path, value: &impl Serialize) -> Result<(), LabError> {
        let text = serde_json::to_string_pretty(value)
            .map_err(io::Error::from)
            .map_err(LabError::file("write", path))?;
        self.write(path, &text)
    }

    /// Gives a file to the servers' user.
    fn give(&self, path: &Path) -> Result<(), LabError> {
        chown(path, Some(self.servers.user.uid), Some(self.servers.user.gid))
            .map_err(LabError::file("change the owner of", path))
    }
}

async fn etcd_is_ready(probe: &Probe, endpoints: &[String], hosts: &[LabMachine]) -> Result<(), Pending> {
    for (endpoint, host) in endpoints.iter().zip(hosts) {
        if !probe.etcd_is_ready(endpoint).await {
            return Err(Pending { seen: format!("{endpoint} is not ready"), blame: ("etcd", *host) });
        }
    }
    Ok(())
}

fn has_leader(view: &LabView) -> Result<(), Pending> {
    match view.leader() {
        Some(leader) if leader.state == "running" => Ok(()),
        leader => {
            let host = leader.and_then(|leader| LabMachine::named(&leader.name)).unwrap_or(LabMachine::Pg1);
            Err(Pending { seen: view.words(), blame: ("patroni", host) })
        }
    }
}

fn streams(view: &LabView) -> Result<(), Pending> {
    if view.is_healthy() {
        return Ok(());
    }
    let well = |host: &LabMachine| {
        view.members.iter().any(|member| {
            member.name == host.name() && (member.role == "leader" || view.streaming.contains(&member.name))
        })
    };
    let late = LabMachine::POSTGRES.into_iter().find(|host| !well(host)).unwrap_or(LabMachine::Pg1);
    Err(Pending { seen: view.words(), blame: ("patroni", late) })
}

fn haproxy_is_ready(socket: &Path, leader: &str) -> Result<(), Pending> {
    let problems = haproxy::problems(&haproxy::servers(socket).unwrap_or_default(), leader);
    if problems.is_empty() {
        return Ok(());
    }
    Err(Pending { seen: problems.join(", "), blame: ("haproxy", LabMachine::Ha) })
}

fn tail(log: &Path) -> String {
    let text = fs::read(log).map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).unwrap_or_default();
    let lines: Vec<_> = text.lines().collect();
    let from = lines.len().saturating_sub(TAIL);
    if lines.is_empty() {
        "    (it is empty)".to_owned()
    } else {
        format!("    {}", lines[from..].join("\n    "))
    }
}
