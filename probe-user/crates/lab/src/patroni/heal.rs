//! Repairs Patroni's lab after a scenario, without changing what works.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use rustix::process::Signal;

use super::{
    config::SUPERUSER, etcd, haproxy, health::Probe, keepalived, machines::around_the_cluster, pgbouncer,
};
use crate::{Lab, LabError, LabView, create::BEAT, layout::Machine, lifecycle, network, processes};
use netsplit_host::within;
use netsplit_spec::cluster::Healed;

/// How long replication may take to continue by itself.
const STUCK: Duration = Duration::from_secs(1);

/// How long the nodes may take to agree on one holder of the virtual address.
const TO_AGREE: Duration = Duration::from_secs(8);

impl Lab {
    /// Starts etcd, Patroni and `HAProxy` where they do not run, and ends maintenance mode. Then waits until a leader runs, the replicas
    /// stream on its timeline and have received all that it had written, `HAProxy` has found all nodes, and all accept logins over
    /// the network. PostgreSQL is left to Patroni.
    pub(crate) fn heal_patroni(
        &self,
        began: Instant,
        mut repaired: Vec<String>,
        patience: Duration,
        stop: &(dyn Fn() -> bool + Sync),
    ) -> Result<Healed, LabError> {
        let patience = patience.saturating_add(etcd::extra_patience(self.shape().etcd_timeouts));
        within(&self.layout().target(Machine::MON), || {
            network::runtime()?.block_on(async {
                let probe = Probe::new(&self.shape());
                self.start_missing(&probe, &mut repaired).await?;
                if let [first, second] = &self.shape().clusters()[..] {
                    return self.heal_pair([first, second], (began, patience), repaired, stop).await;
                }
                let mut paused = false;
                let mut written = None;
                let mut has_taken_address = false;
                let (mut stuck, mut reconnected) = (None, false);
                loop {
                    if stop() {
                        return Err(LabError::NotHealed);
                    }
                    let view = probe.cluster().await;
                    if !paused && view.as_ref().is_some_and(|view| view.paused) {
                        paused = probe.remove_setting("pause").await;
                        repaired.extend(paused.then(|| "ended maintenance mode".to_owned()));
                        continue;
                    }
                    if !has_taken_address && began.elapsed() > TO_AGREE {
                        has_taken_address = true;
                        repaired.extend(keepalived::take_from_several(self.layout(), &self.shape())?);
                    }
                    let mut problems = self.problems(&probe, view.as_ref(), None).await;
                    if let Some(view) = view.filter(|_| problems.is_empty()) {
                        let behind = behind(&probe, &view, &mut written).await;
                        if let Ok(hosts) = &behind
                            && !reconnected
                            && stuck.get_or_insert_with(Instant::now).elapsed() > STUCK
                        {
                            reconnected = true;
                            self.reconnect(hosts)?;
                        }
                        problems = behind.map_or_else(|why| vec![why], |hosts| lacking_wal(&hosts));
                    }
                    if problems.is_empty() {
                        if self.inventory().virtual_address.is_some() {
                            keepalived::forget_holder(self.layout())?;
                        }
                        let asks_for_role = self.inventory().written_to().contains("target_session_attrs");
                        if self.shape().pgbouncer && asks_for_role {
                            join_all(probe.nodes.iter().copied().map(pgbouncer::forget_role)).await;
                        }
                        return Ok(Healed { took: began.elapsed(), repaired: std::mem::take(&mut repaired) });
                    }
                    if began.elapsed() > patience {
                        let name = self.layout().name().clone();
                        return Err(LabError::Unhealthy { name, waited_s: patience.as_secs(), problems });
                    }
                    tokio::time::sleep(BEAT).await;
                }
            })
        })?
    }

    /// Makes standbys connect to the leader again. Otherwise a connection that was cut waits for TCP's next attempt, for half a minute or
    /// more.
    fn reconnect(&self, standbys: &[Machine]) -> Result<(), LabError> {
        for host in standbys {
            for pid in processes::titled(&self.layout().on(*host).target, "walreceiver") {
                lifecycle::signal(&self.layout().on(*host).target, pid, Signal::TERM)?;
            }
        }
        Ok(())
    }

    pub(super) async fn start_missing(
        &self,
        probe: &Probe,
        repaired: &mut Vec<String>,
    ) -> Result<(), LabError> {
        repaired.extend(self.start_those_missing(&around_the_cluster(self.layout(), &self.shape()))?);
        let mut etcds = Vec::new();
        for host in &self.shape().etcd {
            if self.pids(*host).etcd.is_none() {
                self.start_etcd(*host)?;
                repaired.push(format!("started etcd on {host}"));
                etcds.push(etcd::endpoint(*host));
            }
        }
        // If Patroni finds no etcd, it sleeps for five seconds.
        let deadline = Instant::now() + Duration::from_secs(5);
        for endpoint in etcds {
            while !probe.etcd_is_ready(&endpoint).await && Instant::now() < deadline {
                tokio::time::sleep(BEAT).await;
            }
        }
        for &host in &probe.nodes {
            if self.pids(host).patroni.is_none() {
                self.start_patroni(host)?;
                repaired.push(format!("started Patroni on {host}"));
            } else {
                repaired.extend(self.start_beside_patroni(host)?);
            }
        }
        for host in self.shape().proxies().into_iter().filter(|host| self.pids(*host).haproxy.is_none()) {
            self.start_haproxy(host)?;
            repaired.push(if host == Machine::HA {
                "started HAProxy".to_owned()
            } else {
                format!("started HAProxy on {host}")
            });
        }
        Ok(())
    }

    /// Returns what differs from the state after [`Lab::up`], in words. `standby` is the standby cluster, if the lab has one.
    pub(super) async fn problems(
        &self,
        probe: &Probe,
        view: Option<&LabView>,
        standby: Option<&LabView>,
    ) -> Vec<String> {
        let mut problems = Vec::new();
        for host in &self.shape().etcd {
            if !probe.etcd_is_ready(&etcd::endpoint(*host)).await {
                problems.push(format!("etcd on {host} is not ready"));
            }
        }
        match view {
            None => problems.push("no Patroni answers".to_owned()),
            Some(view) => {
                problems.extend(view.paused.then(|| "Patroni is in maintenance mode".to_owned()));
                let mut without_reads = self.first_cluster().patroni.noloadbalance.clone();
                without_reads.extend(standby.and_then(LabView::leader).map(|leader| leader.name.clone()));
                let synchronous = self.first_cluster().patroni.synchronous == Some(true);
                problems.extend(view.problems(&probe.nodes, synchronous));
                let leader = view.leader().map_or("no node", |leader| &leader.name);
                if let Some(follows) = self.shape().virtual_address {
                    let holders = keepalived::holders(self.layout(), &self.shape());
                    problems.extend(keepalived::problem(&holders, follows, leader));
                }
                for host in self.shape().proxies() {
                    let servers =
                        haproxy::servers(&self.layout().on(host).haproxy_socket()).unwrap_or_default();
                    problems.extend(haproxy::problems(&servers, leader, &without_reads));
                }
            }
        }
        let nodes = probe.nodes.iter().copied().map(async |host| {
            let patroni = probe.postgres_runs(host).await;
            let login = takes_logins(host).await;
            let words = [
                (patroni, format!("Patroni on {host} does not say that its PostgreSQL runs")),
                (login, format!("PostgreSQL on {host} accepts no login over the network")),
            ];
            words.into_iter().filter(|(well, _)| !well).map(|(_, words)| words).collect::<Vec<_>>()
        });
        problems.extend(join_all(nodes).await.into_iter().flatten());
        problems
    }
}

/// Returns the replicas that have not yet received what the leader had written at the first call, or why this is unknown.
///
/// If packets no longer arrive, PostgreSQL still reports `streaming` until its timeout, a minute. So after a cut, replication may have
/// stopped although everything looks healthy, and the next leader would lack what was written meanwhile.
pub(super) async fn behind(
    probe: &Probe,
    view: &LabView,
    written: &mut Option<(Machine, u64)>,
) -> Result<Vec<Machine>, String> {
    let leader =
        view.leader().and_then(|leader| Machine::named(&leader.name)).ok_or("no node is the leader")?;
    if written.is_none_or(|(host, _)| host != leader) {
        *written = probe.wal(leader).await.map(|end| (leader, end));
    }
    let (_, end) = written.ok_or_else(|| format!("Patroni on {leader} does not report its WAL position"))?;
    let mut behind = Vec::new();
    for host in probe.nodes.iter().copied().filter(|host| *host != leader) {
        if probe.wal(host).await.is_none_or(|received| received < end) {
            behind.push(host);
        }
    }
    Ok(behind)
}

pub(super) fn lacking_wal(hosts: &[Machine]) -> Vec<String> {
    hosts.iter().map(|host| format!("{host} lacks what the leader has written")).collect()
}

/// Returns whether PostgreSQL accepts a login of the lab's own role over the lab's network.
async fn takes_logins(host: Machine) -> bool {
    let mut config = tokio_postgres::Config::new();
    config.user(SUPERUSER.username).password(SUPERUSER.password).dbname("postgres");
    config.host(host.address.to_string()).application_name("netsplit");
    let session = tokio::time::timeout(Probe::ANSWER_TIMEOUT, config.connect(tokio_postgres::NoTls)).await;
    // The session is dropped at once. PostgreSQL sees that the client has closed it.
    session.is_ok_and(|session| session.is_ok())
}
