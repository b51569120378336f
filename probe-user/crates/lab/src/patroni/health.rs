//! Reads the state that the cluster reports, from the observer's machine.

use std::{
    net::{SocketAddr, TcpStream},
    time::Duration,
};

use serde::{Deserialize, Serialize};

use super::{Shape, haproxy, keepalived, pair};
use crate::{HostStatus, Lab, LabError, LabStatus, layout::Machine, network::runtime};
use netsplit_history::View;
use netsplit_host::within;
use netsplit_protocol::events::{MemberKey, Streaming};
use netsplit_spec::cluster::replayed_hosts;

/// A member as Patroni lists it (`GET /cluster`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MemberView {
    pub name: String,
    /// Such as `leader`, `replica`, `sync_standby`.
    pub role: String,
    /// Such as `running`, `streaming`, `starting`.
    pub state: String,
    /// The timeline, once PostgreSQL runs.
    #[serde(default)]
    pub timeline: Option<u64>,
}

/// The cluster as one Patroni lists it, as in `patronictl list`, with the replicas that stream according to the leader.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LabView {
    /// The members that have a key in the DCS.
    pub members: Vec<MemberView>,
    #[serde(default, rename = "pause")]
    pub paused: bool,
    /// The replicas that stream from the leader or in a cascade, according to their source (`GET /patroni`). Before Patroni 3.1, the
    /// list shows `running` for a replica whether it streams or not.
    #[serde(skip)]
    pub streaming: Vec<String>,
}

impl LabView {
    /// Returns the member that holds the leader key.
    pub(crate) fn leader(&self) -> Option<&MemberView> {
        self.members.iter().find(|member| ["leader", "standby_leader"].contains(&&*member.role))
    }

    /// Returns whether its leader is not that of a standby cluster.
    pub(crate) fn has_primary(&self) -> bool {
        self.leader().is_some_and(|leader| leader.role == "leader")
    }

    /// Returns what the lab still waits for, in words: what the list lacks to be healthy. With `synchronous`, a standby must also be
    /// synchronous.
    pub(crate) fn problems(&self, nodes: &[Machine], synchronous: bool) -> Vec<String> {
        let key = |name: &str| {
            let MemberView { role, state, .. } = self.members.iter().find(|it| it.name == name)?.clone();
            Some(MemberKey { role, state, timeline: None, replication_state: None })
        };
        let streams = Streaming { state: "streaming".to_owned(), sync_state: String::new() };
        let standbys = self.streaming.iter().map(|name| (name.clone(), streams.clone())).collect();
        let (nodes, leader) = (nodes.iter().map(|it| it.name).collect::<Vec<_>>(), self.leader());
        let view = View {
            leader: Some(leader.map(|leader| leader.name.clone())),
            members: nodes.iter().map(|name| ((*name).to_owned(), key(name))).collect(),
            replication: leader.map(|leader| (leader.name.clone(), Some(standbys))).into_iter().collect(),
            synchronous_mode: synchronous,
            ..View::default()
        };
        let mut problems = view.lacks(&nodes);
        // A run reads the timelines from the servers. A lab has only Patroni's list, which follows them late.
        let timeline = leader.and_then(|leader| leader.timeline);
        if problems.is_empty()
            && self.members.iter().any(|it| it.timeline.is_none() || it.timeline != timeline)
        {
            problems.push("Patroni does not list all nodes on one timeline".to_owned());
        }
        problems
    }

    pub(crate) fn words(&self) -> String {
        let words: Vec<_> = self
            .members
            .iter()
            .map(|member| format!("{} {} {}", member.name, member.role, member.state))
            .collect();
        if words.is_empty() { "no member yet".to_owned() } else { words.join(", ") }
    }
}

/// A client for the lab's HTTP servers. Its requests leave from the calling thread's namespace.
#[derive(Clone, Debug)]
pub(crate) struct Probe {
    http: reqwest::Client,
    pub nodes: Vec<Machine>,
}

impl Probe {
    /// Later answers count as none, because a hanging API is normal under a cut.
    pub(crate) const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

    pub(crate) fn new(shape: &Shape) -> Self {
        let http = netsplit_node::observe::http_client()
            .timeout(Self::ANSWER_TIMEOUT)
            .pool_max_idle_per_host(0)
            .build()
            .expect("these settings are valid");
        Self { http, nodes: shape.nodes.clone() }
    }

    /// Returns whether this etcd member has a leader and accepts requests.
    pub(crate) async fn etcd_is_ready(&self, endpoint: &str) -> bool {
        #[derive(Deserialize)]
        struct Health {
            health: String,
        }
        self.get::<Health>(&format!("{endpoint}/health")).await.is_some_and(|health| health.health == "true")
    }

    /// Returns the members as the first node that answers lists them, with the replicas that stream according to the
    /// leader.
    pub(crate) async fn cluster(&self) -> Option<LabView> {
        for host in &self.nodes {
            let url = format!("http://{}:8008/cluster", host.address);
            if let Some(mut view) = self.get::<LabView>(&url).await {
                view.streaming = match view.leader().and_then(|leader| Machine::named(&leader.name)) {
                    Some(leader) => self.streaming_behind(leader, view.members.len()).await,
                    None => Vec::new(),
                };
                return Some(view);
            }
        }
        None
    }

    /// Returns the leader's replicas. If a member is missing, also asks them for their own: it can have the tag `replicatefrom`.
    async fn streaming_behind(&self, leader: Machine, members: usize) -> Vec<String> {
        let mut all = self.streaming_from(leader).await;
        let mut asked = 0;
        while all.len() + 1 < members
            && let Some(replica) = all.get(asked).and_then(|name| Machine::named(name))
        {
            all.extend(self.streaming_from(replica).await);
            asked += 1;
        }
        all
    }

    async fn streaming_from(&self, source: Machine) -> Vec<String> {
        #[derive(Deserialize)]
        struct Node {
            #[serde(default)]
            replication: Vec<Replica>,
        }
        #[derive(Deserialize)]
        struct Replica {
            application_name: String,
            state: String,
        }
        let node = self.get::<Node>(&format!("http://{}:8008/patroni", source.address)).await;
        let replicas = node.into_iter().flat_map(|node| node.replication);
        let streaming = replicas.filter(|replica| replica.state == "streaming");
        streaming.map(|replica| replica.application_name).collect()
    }

    /// Returns the end of a node's WAL according to its Patroni (`GET /patroni`), in bytes: what a primary has written,
    /// or what a replica has received or replayed.
    pub(crate) async fn wal(&self, host: Machine) -> Option<u64> {
        #[derive(Deserialize)]
        struct Node {
            xlog: Wal,
        }
        let node: Node = self.get(&format!("http://{}:8008/patroni", host.address)).await?;
        node.xlog.end()
    }

    /// Returns the version of a node's Patroni (`GET /patroni`), if it answers.
    pub(crate) async fn version(&self, host: Machine) -> Option<String> {
        #[derive(Deserialize)]
        struct Node {
            patroni: Patroni,
        }
        #[derive(Deserialize)]
        struct Patroni {
            version: String,
        }
        let node = self.get::<Node>(&format!("http://{}:8008/patroni", host.address)).await;
        node.map(|node| node.patroni.version)
    }

    /// Returns whether this node's Patroni reports that its PostgreSQL runs (`GET /health`).
    pub(crate) async fn postgres_runs(&self, host: Machine) -> bool {
        let url = format!("http://{}:8008/health", host.address);
        self.http.get(url).send().await.is_ok_and(|answer| answer.status().is_success())
    }

    /// Changes Patroni's dynamic configuration (`PATCH /config`). Every node applies it at once.
    pub(crate) async fn configure(&self, host: Machine, change: &serde_json::Value) -> bool {
        let url = format!("http://{}:8008/config", host.address);
        let answer = self.http.patch(url).json(change).send().await;
        answer.is_ok_and(|answer| answer.status().is_success())
    }

    /// Removes a key of the dynamic configuration, through the first Patroni that accepts the request. Returns whether one did.
    pub(crate) async fn remove_setting(&self, key: &str) -> bool {
        for &host in &self.nodes {
            if self.configure(host, &serde_json::json!({ key: null })).await {
                return true;
            }
        }
        false
    }

    /// Returns whether the first Patroni that answers has a `standby_cluster` (`GET /config`).
    pub(crate) async fn is_standby_cluster(&self) -> Option<bool> {
        for host in &self.nodes {
            if let Some(dynamic) = self.get(&format!("http://{}:8008/config", host.address)).await {
                return Some(replayed_hosts(&dynamic).is_some());
            }
        }
        None
    }

    pub(crate) async fn post(&self, url: &str, body: &serde_json::Value) -> Option<serde_json::Value> {
        self.http.post(url).json(body).send().await.ok()?.json().await.ok()
    }

    async fn get<T: for<'de> Deserialize<'de>>(&self, url: &str) -> Option<T> {
        self.http.get(url).send().await.ok()?.json().await.ok()
    }
}

/// The WAL positions that Patroni reports: the first field for a primary, the others for a replica.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
struct Wal {
    location: Option<u64>,
    received_location: Option<u64>,
    replayed_location: Option<u64>,
}

impl Wal {
    fn end(self) -> Option<u64> {
        self.location.max(self.received_location).max(self.replayed_location)
    }
}

impl Lab {
    /// Reads the state of every machine, Patroni's list and `HAProxy`'s view.
    pub(crate) fn patroni_status(&self) -> Result<LabStatus, LabError> {
        let shape = self.shape();
        let clusters = shape.clusters();
        let mut views =
            clusters.iter().map(|it| self.view_from_observer(it)).collect::<Result<Vec<_>, _>>()?;
        let mut problems = self.missing_daemons();
        problems.extend(pair::problem_of_roles(&views));
        // The primary comes first.
        views.sort_by_key(|view| !view.has_primary());
        let view = LabView {
            members: views.iter().flat_map(|view| view.members.clone()).collect(),
            paused: views.iter().any(|view| view.paused),
            streaming: Vec::new(),
        };
        let hosts = shape.machines().into_iter().map(|host| self.patroni_host_status(host, &view)).collect();
        let holders = keepalived::holders(self.layout(), &shape);
        if let Some(follows) = shape.virtual_address {
            let leader = view.leader().map_or("no node", |leader| &leader.name);
            problems.extend(keepalived::problem(&holders, follows, leader));
        }
        // Clients use the HAProxy beside the virtual address.
        let proxy = holders.into_iter().chain(shape.proxies()).next();
        if let Some(host) = proxy {
            problems.extend(self.closed_entry(host)?);
        }
        let servers = proxy.and_then(|host| haproxy::servers(&self.layout().on(host).haproxy_socket()).ok());
        Ok(LabStatus {
            schema: 1,
            name: self.layout().name().to_string(),
            inventory: self.layout().inventory().display().to_string(),
            leader: view.leader().map(|leader| leader.name.clone()),
            patroni: self.options().patroni,
            paused: view.paused,
            problems,
            hosts,
            haproxy: servers.unwrap_or_default(),
            ..LabStatus::default()
        })
    }

    /// Returns a problem if clients cannot connect to this `HAProxy`. Its statistics do not show that.
    fn closed_entry(&self, proxy: Machine) -> Result<Option<String>, LabError> {
        let entry = SocketAddr::from((proxy.address, haproxy::PRIMARY_PORT));
        // A lost first packet is sent again after a second.
        let connect = || TcpStream::connect_timeout(&entry, 2 * Probe::ANSWER_TIMEOUT);
        let connected = within(&self.layout().target(Machine::MON), connect)?;
        Ok(connected.err().map(|error| format!("clients cannot connect to HAProxy at {entry}: {error}")))
    }

    /// Asks Patroni for its list, from the observer's machine. The list is empty if no node answers.
    fn view_from_observer(&self, shape: &Shape) -> Result<LabView, LabError> {
        within(&self.layout().target(Machine::MON), || {
            Ok(runtime()?.block_on(Probe::new(shape).cluster()).unwrap_or_default())
        })?
    }

    /// Returns the processes of a machine, and what Patroni's list says about it.
    fn patroni_host_status(&self, host: Machine, view: &LabView) -> HostStatus {
        let member = view.members.iter().find(|member| member.name == host.name);
        let pids = self.pids(host);
        HostStatus {
            name: host.to_string(),
            address: host.address.to_string(),
            namespace: self.layout().on(host).target.to_string(),
            role: member.map(|member| member.role.clone()),
            state: member.map(|member| member.state.clone()),
            timeline: member.and_then(|member| member.timeline),
            patroni_pid: pids.patroni,
            postgres_pid: pids.postmaster,
            etcd_pid: pids.etcd,
            haproxy_pid: pids.haproxy,
            ..HostStatus::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn view(members: &[(&str, &str, &str, Option<u64>)]) -> LabView {
        let members = members
            .iter()
            .map(|(name, role, state, timeline)| MemberView {
                name: (*name).to_owned(),
                role: (*role).to_owned(),
                state: (*state).to_owned(),
                timeline: *timeline,
            })
            .collect();
        LabView { members, paused: false, streaming: ["pg1", "pg2", "pg3"].map(str::to_owned).into() }
    }

    #[test]
    fn a_healthy_cluster_has_a_leader_and_two_replicas_that_stream() {
        let leader = ("pg1", "leader", "running", Some(1));
        let replica = |name, state, timeline| (name, "replica", state, timeline);
        let (two, three) = (replica("pg2", "streaming", Some(1)), replica("pg3", "streaming", Some(1)));
        for (members, healthy) in [
            (vec![leader, two, three], true),
            // As Patroni before 3.1 lists it.
            (vec![leader, two, replica("pg3", "running", Some(1))], true),
            (vec![leader, two], false),
            (vec![two, three, replica("pg1", "running", Some(1))], false),
            (vec![leader, two, replica("pg3", "starting", None)], false),
            (vec![leader, two, replica("pg3", "streaming", Some(2))], false),
            (vec![("pg1", "leader", "running", None), two, three], false),
            (vec![], false),
        ] {
            assert_eq!(view(&members).problems(&Machine::POSTGRES, false).is_empty(), healthy, "{members:?}");
        }
    }

    #[test]
    fn the_end_of_wal_is_read_from_primaries_and_replicas() {
        for (json, end) in [
            (r#"{"location": 68435000}"#, Some(68_435_000)),
            (r#"{"received_location": 7, "replayed_location": 5, "paused": false}"#, Some(7)),
            (r#"{"received_location": null, "replayed_location": 5}"#, Some(5)),
            ("{}", None),
        ] {
            assert_eq!(serde_json::from_str::<Wal>(json).expect("an object").end(), end, "{json}");
        }
    }

    #[test]
    fn problems_of_the_cluster_are_named() {
        let replica = |name, state, timeline| (name, "replica", state, timeline);
        let members = [
            ("pg1", "leader", "running", Some(2)),
            replica("pg2", "stopped", None),
            replica("pg3", "running", Some(2)),
        ];
        let nodes = &Machine::POSTGRES;
        let seen = LabView { streaming: Vec::new(), ..view(&members) };
        assert_eq!(
            seen.problems(nodes, false),
            ["pg2: its member key says stopped, it does not stream", "pg3: it does not stream"]
        );
        assert_eq!(view(&members[1..]).problems(nodes, false)[0], "no node holds the leader key");
        let old = [members[0], replica("pg3", "streaming", Some(1))];
        assert_eq!(
            view(&old).problems(nodes, true),
            ["no standby is synchronous", "pg2: its member key is gone"]
        );
        let old = [old[0], old[1], replica("pg2", "streaming", Some(2))];
        assert_eq!(view(&old).problems(nodes, false), ["Patroni does not list all nodes on one timeline"]);
    }
}
