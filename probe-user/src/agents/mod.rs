//! The agents that a command needs: of this machine, and of other hosts and pods.

mod roles;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::{Arc, LazyLock},
    time::{Duration, Instant},
};

use crate::error::HostCannot;
use netsplit_agent::Local;
use netsplit_base::{errors::in_a_line, threads::at_once};
use netsplit_fleet::{Fleet, FleetMember, kubernetes};
use netsplit_host::{ServiceManager, Systemd, isolation::is_isolated};
use netsplit_lab::{LabName, LabServices};
use netsplit_protocol::{
    agent::{
        Agent, Discovered, HostFacts, NamespaceId, PatroniChoice, RefusalReason, Refused, Request, TO_THE_END,
    },
    cut::{BackendChoice, CutStatus},
    events::EventSink,
};
use netsplit_run::runner::{Connect, Logs};
use netsplit_sandbox::SandboxClient;
use netsplit_spec::{
    application::Application,
    clients::DeclaredClient,
    cluster::{Inventory, Misplaced, Node, Target},
    policy::{Found, Lookup},
};
pub(crate) use roles::roles_of;

/// How long a host may take to accept a connection, if it is only a guess that this host is the right one.
pub(crate) const GUESS: Duration = Duration::from_secs(10);

/// The same for its other names, after one has timed out. Most often, they lead to the same address.
const OTHER_NAME: Duration = Duration::from_secs(3);

/// How long a command waits for a pod that has no address yet.
pub(crate) const NEW_POD: Duration = Duration::from_secs(10);

/// Connects to the hosts of a cluster.
#[derive(Default)]
pub(crate) struct HostConnector {
    pub(crate) applications: Vec<Application>,
    pub(crate) logs: Logs,
}

impl Connect for HostConnector {
    fn connect(&self, cluster: &Inventory, events: EventSink) -> Result<Box<dyn Agent>, Refused> {
        let mut hosts = hosts_of(cluster);
        hosts.extend(
            self.applications.iter().filter_map(Application::target).filter(|place| !place.is_here()),
        );
        if hosts.is_empty() {
            return Ok(Box::new(agent_here(cluster, &events)));
        }
        let (agent, others) = reachable_of(&hosts, cluster, &events);
        others.into_iter().next().map_or(Ok(agent), |(_, refused)| Err(refused))
    }

    fn applications(&self) -> Vec<Application> {
        self.applications.clone()
    }

    fn logs(&self) -> Logs {
        self.logs
    }

    fn locate(&self, cluster: &Inventory) -> Result<Inventory, Refused> {
        // The runner itself waits.
        kubernetes::locate(cluster, Duration::ZERO)
    }
}

/// Returns this machine's agent for a cluster, with the service manager of the lab or of this machine.
pub(crate) fn agent_here(cluster: &Inventory, events: &EventSink) -> Local {
    let services = match LabName::of(cluster) {
        Some(name) => Some(Arc::new(LabServices::of(name)) as Arc<dyn ServiceManager>),
        None => Systemd::of_this_host().map(|systemd| Arc::new(systemd) as Arc<dyn ServiceManager>),
    };
    Local::of(cluster.clone(), services, events.clone())
}

/// Connects to those hosts of a cluster that can be reached. Returns why the others cannot.
pub(crate) fn reachable(cluster: &Inventory) -> (Box<dyn Agent>, Vec<(Target, Refused)>) {
    reachable_of(&hosts_of(cluster), cluster, &EventSink::discard())
}

/// Does the same for these hosts of the cluster.
pub(crate) fn reachable_of(
    hosts: &BTreeSet<Target>,
    cluster: &Inventory,
    events: &EventSink,
) -> (Box<dyn Agent>, Vec<(Target, Refused)>) {
    reachable_within(None, hosts, cluster, events)
}

/// Does the same. With `patience`, gives up on a host that does not accept the connection in that time.
pub(crate) fn reachable_within(
    patience: Option<Duration>,
    hosts: &BTreeSet<Target>,
    cluster: &Inventory,
    events: &EventSink,
) -> (Box<dyn Agent>, Vec<(Target, Refused)>) {
    let mut members = vec![FleetMember::here(agent_here(cluster, events))];
    let mut others = Vec::new();
    for (host, connected) in connect(hosts, Some(cluster), true, events, patience) {
        match connected {
            Ok(member) => members.push(member),
            Err(refused) => others.push((host, refused)),
        }
    }
    (Box::new(Fleet::new(members, Some(cluster), events.clone())), others)
}

/// Returns the other hosts that a run or a live view needs.
pub(crate) fn hosts_of(cluster: &Inventory) -> BTreeSet<Target> {
    let machines = cluster.machines().into_iter().map(|machine| &machine.transport);
    let mut clients: Vec<Target> = Vec::new();
    if cluster.why_no_client().is_none() {
        clients.extend(cluster.declared_clients().iter().filter_map(DeclaredClient::target));
    }
    other_hosts(machines.chain([cluster.observed_from(), cluster.written_from()]).chain(&clients))
}

/// Returns the targets of `--on`, or else the hosts of the inventory that `--cluster` names. This machine is one of them if a part of the
/// cluster is here.
pub(crate) fn chosen_hosts(on: &[Target], inventory: Option<&Path>) -> miette::Result<Vec<Target>> {
    let Some(file) = inventory else { return Ok(on.to_vec()) };
    let cluster = Inventory::load(file)?;
    kubernetes::check_server(&cluster).map_err(refused)?;
    let is_here = cluster.machines().iter().any(|machine| machine.transport.is_here());
    Ok(is_here.then_some(Target::Local).into_iter().chain(hosts_of(&cluster)).collect())
}

/// Returns an agent that can cut on these targets, and neither watches nor acts. If a cluster is given, its nodes have to be at their
/// addresses.
pub(crate) fn agent_on(targets: &[&Target], cluster: Option<&Inventory>) -> Result<Box<dyn Agent>, Refused> {
    let events = EventSink::discard();
    let hosts = other_hosts(targets.iter().copied());
    if hosts.is_empty() {
        return Ok(this_machine());
    }
    let connected = connect(&hosts, cluster, false, &events, None).into_iter();
    let mut members: Vec<_> = connected.map(|(_, member)| member).collect::<Result<_, _>>()?;
    if targets.iter().any(|target| target.is_here()) {
        members.push(FleetMember::here(Local::without_cluster(events.clone())));
    }
    Ok(Box::new(Fleet::new(members, None, events)))
}

/// Returns the agent of a place that is only a guess. Gives up early: if a firewall drops the packets to a host, ssh waits for minutes.
/// `patience` is [`GUESS`] at first, and becomes shorter when a connection times out.
pub(crate) fn agent_at_guess(target: &Target, patience: &mut Duration) -> Result<Box<dyn Agent>, Refused> {
    if target.is_here() {
        return Ok(this_machine());
    }
    let began = Instant::now();
    let connected = FleetMember::connect(target, None, false, EventSink::discard(), Some(*patience));
    if connected.is_err() && began.elapsed() >= *patience {
        *patience = OTHER_NAME;
    }
    Ok(connected?.into_agent())
}

/// Asks the host of each target, all at the same time. Returns the hosts' answers, and why the other hosts gave none.
///
/// `ask` also gets the network namespaces and containers to which the targets limit the request. Without any, it is about the whole
/// host.
pub(crate) fn ask_hosts<T: Send>(
    targets: &[Target],
    ask: impl Fn(&dyn Agent, &[Target]) -> Result<T, Refused> + Sync,
) -> (Vec<(Target, T)>, Vec<Refused>) {
    let here: Vec<Target> = targets.iter().filter(|target| target.is_here()).cloned().collect();
    let places: &[Target] = if here.contains(&Target::Local) { &[] } else { &here };
    // `None` is this machine.
    let own = (!here.is_empty()).then_some(None);
    let hosts = own.into_iter().chain(other_hosts(targets).into_iter().map(Some));
    let answers = at_once(hosts, |host| {
        let Some(host) = host else { return Ok((Target::Local, ask(&*this_machine(), places)?)) };
        let member = FleetMember::connect(&host, None, false, EventSink::discard(), None)?;
        let answer = ask(member.agent(), &[]).map_err(|refused| refused.by_name(&host.host_name()))?;
        Ok((host, answer))
    });
    let (answered, failed): (Vec<_>, Vec<_>) = answers.into_iter().partition(Result::is_ok);
    (answered.into_iter().flatten().collect(), failed.into_iter().filter_map(Result::err).collect())
}

/// Returns the cuts on a host. If places are given, returns only the cuts that are in force there.
pub(crate) fn cuts_on(agent: &dyn Agent, places: &[Target]) -> Result<Vec<CutStatus>, Refused> {
    let mut cuts: Vec<CutStatus> = agent.call(Request::Status, TO_THE_END)?;
    if places.is_empty() {
        return Ok(cuts);
    }
    for place in places {
        // A cut can still be there when its namespace is gone.
        if !cuts.iter().any(|cut| cut.target == *place) {
            agent.call::<NamespaceId>(Request::Identify(place.clone()), TO_THE_END)?;
        }
    }
    cuts.retain(is_in(places));
    Ok(cuts)
}

/// Returns a function that says whether a cut is in the network namespace of one of these places.
pub(crate) fn is_in(places: &[Target]) -> impl Fn(&CutStatus) -> bool {
    // A namespace can have several names. One without a name is called by its number.
    let ids: Vec<NamespaceId> = places.iter().filter_map(namespace_of).collect();
    let numbers = ids.iter().map(|(_, number)| Target::Netns(number.to_string()));
    let names: Vec<Target> = places.iter().cloned().chain(numbers).collect();
    move |cut| names.contains(&cut.target) || namespace_of(&cut.target).is_some_and(|id| ids.contains(&id))
}

/// Asks an agent what it finds out about the cluster of the chosen Patroni at a target.
pub(crate) fn discover(
    agent: &dyn Agent,
    target: &Target,
    choice: &PatroniChoice,
) -> Result<Discovered, Refused> {
    agent
        .call::<Box<Discovered>>(Request::Discover(target.clone(), choice.clone()), TO_THE_END)
        .map(|seen| *seen)
}

/// Returns the inventory with the addresses that its pods have today. Fails if one has none.
pub(crate) fn located(cluster: &Inventory) -> miette::Result<Inventory> {
    kubernetes::locate(cluster, NEW_POD).map_err(refused)
}

/// Returns the agent of this machine, for commands that cut and do not watch. In a sandbox, its process is that agent.
pub(crate) fn this_machine() -> Box<dyn Agent> {
    match SandboxClient::of_this_process().filter(|_| !is_isolated()) {
        Some(sandbox) => Box::new(sandbox),
        None => Box::new(Local::without_cluster(EventSink::discard())),
    }
}

/// Refuses a node on this machine whose address is not there. The agents of other hosts do so when they are connected.
pub(crate) fn check_whereabouts<'n>(nodes: impl IntoIterator<Item = &'n Node>) -> miette::Result<()> {
    let nodes = nodes.into_iter().filter(|node| node.transport.is_here()).cloned().collect();
    let misplaced: Option<Misplaced> =
        this_machine().call(Request::Locate(nodes), TO_THE_END).map_err(refused)?;
    misplaced.map_or(Ok(()), |misplaced| Err(misplaced.into()))
}

/// Identifies a target's network namespace on this machine, if it exists.
pub(crate) fn namespace_of(target: &Target) -> Option<NamespaceId> {
    this_machine().call(Request::Identify(target.clone()), TO_THE_END).ok()
}

/// Asks targets, or Kubernetes, for what a policy needs. It connects to each host only once.
pub(crate) struct Asker {
    /// Whether it may put an agent into a pod to learn its addresses. Such a container stays.
    enters_pods: bool,
    agents: BTreeMap<Target, Result<Box<dyn Agent>, String>>,
}

impl Asker {
    pub(crate) fn for_a_cut() -> Self {
        Self { enters_pods: true, agents: BTreeMap::new() }
    }

    pub(crate) fn for_a_preview() -> Self {
        Self { enters_pods: false, agents: BTreeMap::new() }
    }

    pub(crate) fn ask(&mut self, on: &Target, lookup: &Lookup) -> Result<Vec<Found>, String> {
        if let Some(found) = kubernetes::look_up(on, lookup) {
            return found.map_err(|refused| in_a_line(&refused));
        }
        if on.pod().is_some() && !self.enters_pods && *lookup == Lookup::Addresses {
            return look_up_in_passing(on, lookup);
        }
        // A peer can be down, and the cut does not need it.
        let connect = || agent_at_guess(on, &mut { GUESS }).map_err(|refused| in_a_line(&refused));
        let agent = self.agents.entry(on.clone()).or_insert_with(connect).as_ref().map_err(String::clone)?;
        agent
            .call(Request::LookUp(on.clone(), lookup.clone()), TO_THE_END)
            .map_err(|refused| in_a_line(&refused))
    }
}

/// Asks a machine that the command need not enter. It gives up early, and puts no agent into a pod.
pub(crate) fn look_up_in_passing(on: &Target, lookup: &Lookup) -> Result<Vec<Found>, String> {
    if let Some(pod) = on.pod() {
        if *lookup != Lookup::Addresses {
            return Err("netsplit would have to add a container to the pod".to_owned());
        }
        return kubernetes::addresses_of_pod(pod).map_err(|refused| in_a_line(&refused));
    }
    let ask =
        || agent_at_guess(on, &mut { GUESS })?.call(Request::LookUp(on.clone(), lookup.clone()), TO_THE_END);
    ask().map_err(|refused| in_a_line(&refused))
}

/// Returns a function that asks a machine for its addresses. There are none if it gives no answer. The pods are listed only once.
pub(crate) fn address_lookup(cluster: Option<&Inventory>) -> impl Fn(&Node) -> Vec<Found> + Sync {
    let pods = LazyLock::new(move || kubernetes::addresses_today(cluster?, Duration::ZERO).ok());
    move |machine| {
        if machine.transport.pod().is_none() {
            return look_up_in_passing(&machine.transport, &Lookup::Addresses).unwrap_or_default();
        }
        vec![Found::at(pods.as_ref().and_then(|pods| pods.of_machine(&machine.name)))]
    }
}

fn other_hosts<'t>(targets: impl IntoIterator<Item = &'t Target>) -> BTreeSet<Target> {
    targets.into_iter().filter(|target| !target.is_here()).cloned().collect()
}

/// Connects to all hosts at the same time.
fn connect(
    hosts: &BTreeSet<Target>,
    cluster: Option<&Inventory>,
    runs: bool,
    events: &EventSink,
    patience: Option<Duration>,
) -> Vec<(Target, Result<FleetMember, Refused>)> {
    let cluster = cluster.map(Inventory::as_seen_elsewhere);
    at_once(hosts, |host| {
        (host.clone(), FleetMember::connect(host, cluster.clone(), runs, events.clone(), patience))
    })
}

/// Returns why `auto` has chosen nft although eBPF comes first; `None` if it has not.
pub(crate) fn why_nft(agent: &dyn Agent, choice: BackendChoice) -> miette::Result<Option<String>> {
    if choice != BackendChoice::Auto {
        return Ok(None);
    }
    let host: HostFacts = agent.call(Request::Describe, TO_THE_END).map_err(refused)?;
    Ok(host.why_nft)
}

/// Makes one refusal of several, with a line for each.
pub(crate) fn joined(mut failed: Vec<Refused>) -> Option<Refused> {
    if failed.len() < 2 {
        return failed.pop();
    }
    let of_host =
        failed.iter().any(|refused| matches!(refused.reason, RefusalReason::Host | RefusalReason::Namespace));
    let lines: Vec<_> = failed.iter().map(|refused| in_a_line(refused)).collect();
    Some(Refused::of(if of_host { RefusalReason::Host } else { RefusalReason::Request }, lines.join("\n")))
}

/// Converts an agent's refusal to an error with its help and its exit code.
pub(crate) fn refused(refused: Refused) -> miette::Report {
    match refused.reason {
        RefusalReason::Host | RefusalReason::Namespace => HostCannot::new(refused, None).into(),
        _ => miette::Report::from_err(refused),
    }
}
