//! The agent of this machine: does what a controller asks in the network namespaces here.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    sync::{Arc, Mutex, OnceLock},
    time::Duration,
};

use crate::{
    doubts::doubts,
    inspect::inspect,
    observe::Watch,
    system::{discover_for, observed},
};
use netsplit_base::{clock::BootInstant, threads::lock};
use netsplit_cut::{
    HitCount, OtherCuts,
    backend::{CutError, RevertScope, why_nft},
    cut::{self, Ready},
    examine::examine,
    explain,
    probe::{ProbeHosts, Prover, ThisMachine, probe_edges},
};
use netsplit_host::{
    Following, Process, ServiceManager, check_whereabouts, identify, is_own, own_name, secrets, servers_of,
};
use netsplit_node::{
    act::{self as act, UntilEnd},
    observe::{ObserveError, connections, read_ids},
};
use netsplit_postgres::{PATRONI, describe_machine, read_machine, try_paths};
use netsplit_protocol::{
    agent::{
        ActionRequest, Agent, Answer, CutNodes, HostFacts, Operation, RefusalReason, Refused, Request,
        StopCheck, UndoScript, Watching, WhenBusy,
    },
    cut::{CutId, CutRehearsal, CutRequest, CutStatus},
    events::{Event, EventSink, OrphanedActions, Reverted, Source},
};
use netsplit_spec::{
    clients::ClusterIdentity,
    cluster::{Inventory, Protected},
    policy::{Found, Lookup, Plan},
    proof::{CutDoubt, PlannedEdge},
};

/// The agent of this machine.
///
/// Dropping it reverts the cuts that it made for its cluster, undoes what actions left behind, and ends the observers, in
/// this order.
pub struct Local {
    cluster: Option<Inventory>,
    services: Option<Arc<dyn ServiceManager>>,
    events: EventSink,
    ready: Mutex<BTreeMap<CutId, Ready>>,
    own_cuts: Mutex<BTreeMap<CutId, OwnCut>>,
    /// The ids of all cuts that it has made or taken over.
    own_ids: Arc<Mutex<BTreeSet<CutId>>>,
    /// The doubts about its cuts that the record has.
    doubts: Mutex<BTreeSet<(CutId, CutDoubt)>>,
    other_cuts: Mutex<Option<OtherCuts>>,
    until_end: UntilEnd,
    watch: Mutex<Option<Watch>>,
    /// The identity of the cluster, if the controller has named it.
    expected: Mutex<Option<ClusterIdentity>>,
    /// Set once a pod has moved. It is dropped last, because the others still reach the pods while they end.
    following: OnceLock<Following>,
}

impl Local {
    /// Creates an agent for a cluster whose nodes are in network namespaces of this machine.
    pub fn of(cluster: Inventory, services: Option<Arc<dyn ServiceManager>>, events: EventSink) -> Self {
        Self { cluster: Some(cluster.spelled_out()), services, ..Self::without_cluster(events) }
    }

    /// Creates an agent that can cut, but cannot watch or act.
    pub fn without_cluster(events: EventSink) -> Self {
        Self {
            cluster: None,
            services: None,
            until_end: UntilEnd::reporting(events.clone()),
            events: secrets::masking(events),
            ready: Mutex::default(),
            own_cuts: Mutex::default(),
            own_ids: Arc::default(),
            doubts: Mutex::default(),
            other_cuts: Mutex::default(),
            watch: Mutex::default(),
            expected: Mutex::default(),
            following: OnceLock::new(),
        }
    }

    /// Reverts the cuts that the agent made for its cluster, and undoes what actions left behind.
    pub(crate) fn end_faults(&self) {
        let since = BootInstant::now();
        lock(&self.ready).clear();
        for mut own_cut in std::mem::take(&mut *lock(&self.own_cuts)).into_values() {
            let in_force = BootInstant::now();
            for last in own_cut.revert().iter().flatten().filter(|last| !last.expired) {
                let end = Reverted { why: Reverted::AGENT_GONE.to_owned(), ..Reverted::of(last) };
                self.events.send(Event::now(Some(&last.node), Source::Cut, None, end).seen_at(in_force));
            }
        }
        if self.until_end.give_up()
            && let Some(cluster) = &self.cluster
        {
            let orphaned = OrphanedActions { host: own_name(cluster) };
            self.events.send(Event::now(None, Source::Agent, None, orphaned).seen_at(since));
        }
    }

    /// Does the same, and ends the observers. If the run `goes_on` with another agent, the clients' rows stay.
    pub(crate) fn end(&self, goes_on: bool) {
        self.end_faults();
        let watch = lock(&self.watch).take();
        if let Some(watch) = watch.filter(|_| goes_on) {
            watch.hand_over();
        }
    }

    fn cluster(&self) -> Result<&Inventory, Refused> {
        let none = || {
            let why = "the agent does not know the cluster; name its inventory";
            Refused::of(RefusalReason::Request, why.to_owned())
        };
        self.cluster.as_ref().ok_or_else(none)
    }

    fn describe(&self) -> HostFacts {
        let release = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
        // If the cluster's servers run elsewhere, the programs on this machine say nothing about them.
        let runs_here = |cluster: &Inventory| {
            let is_own = cluster.machines().iter().any(|machine| is_own(&machine.transport));
            observed(cluster).has_known_servers() && (cluster.lab.is_some() || is_own)
        };
        let servers = self.cluster.as_ref().filter(|cluster| runs_here(cluster)).map_or_default(servers_of);
        HostFacts { kernel: release.trim().to_owned(), servers, why_nft: why_nft(), hosts: BTreeMap::new() }
    }

    /// Prepares a cut, and keeps it until the controller commits or abandons it. Only if it `waits` does it wait for other controllers.
    fn prepare(&self, asked: CutRequest, when_busy: WhenBusy) -> Result<Answer, Refused> {
        let (plan, protect) = (asked.plan.clone(), asked.protect.clone());
        let prepared = match when_busy {
            WhenBusy::Wait => Ready::prepare(asked),
            WhenBusy::Refuse => Ready::prepare_within(asked, Duration::ZERO),
        };
        let ready = match prepared {
            Ok(ready) => ready,
            Err(error) if error.is_busy() && when_busy == WhenBusy::Refuse => {
                return Err(Refused::because(RefusalReason::Busy, &error));
            }
            Err(error) => return Err(refusal(error, &plan, &protect)),
        };
        let id = ready.id().clone();
        lock(&self.own_ids).insert(id.clone());
        lock(&self.ready).insert(id.clone(), ready);
        Ok(Answer::Prepared(id))
    }

    fn take(&self, id: &CutId) -> Result<Ready, CutError> {
        lock(&self.ready).remove(id).ok_or_else(|| CutError::NoSuchCut(id.clone()))
    }

    fn arm(&self, id: CutId, at: BootInstant) -> Result<(), Refused> {
        // The list is locked until the cut is armed. Otherwise the controller could abandon the cut meanwhile, and it would still start.
        let mut all = lock(&self.ready);
        let mut ready = all.remove(&id).ok_or_else(|| CutError::NoSuchCut(id.clone()))?;
        ready.arm(at)?;
        all.insert(id, ready);
        Ok(())
    }

    fn commit(&self, id: &CutId) -> Result<Answer, Refused> {
        let cut = self.take(id)?.commit()?;
        if self.cluster.is_some() {
            lock(&self.own_cuts).insert(id.clone(), OwnCut::new(id.clone()));
        }
        Ok(Answer::Cut(cut))
    }

    /// Starts to send the cut's hits and probes as events.
    fn follow(&self, cut: &CutId, edges: Vec<PlannedEdge>) -> Result<(), Refused> {
        lock(&self.own_ids).insert(cut.clone());
        let mut own_cuts = lock(&self.own_cuts);
        // Registered before anything can fail, so that the cut is reverted in any case.
        let entry = own_cuts.entry(cut.clone()).or_insert_with(|| OwnCut::new(cut.clone()));
        let counting = HitCount::start(cut, self.events.clone())?;
        let prover = (!edges.is_empty())
            .then(|| Prover::start(Arc::new(ThisMachine), cut.clone(), edges, self.events.clone()));
        entry.observers = Some((prover, counting));
        drop(own_cuts);
        self.record_doubts(cut, &cut::parts_of(cut).unwrap_or_default());
        Ok(())
    }

    /// Records each way in which this host's network can now lead packets around a cut, unless the record has it.
    fn record_doubts(&self, cut: &CutId, parts: &[CutStatus]) {
        for doubt in doubts(parts, self.cluster.as_ref()) {
            if lock(&self.doubts).insert((cut.clone(), doubt.clone())) {
                self.events.send(Event::of_doubt(cut, doubt));
            }
        }
    }

    fn revert(&self, id: &CutId) -> Result<Vec<CutStatus>, CutError> {
        let own_cut = lock(&self.own_cuts).remove(id);
        match own_cut {
            None => cut::revert(id),
            Some(mut own_cut) => {
                let ended = own_cut.revert();
                if own_cut.in_force {
                    // The agent tries again when it ends; if that fails too, the lease ends the cut.
                    lock(&self.own_cuts).insert(id.clone(), own_cut);
                }
                ended
            }
        }
    }

    fn revert_and_report(&self, id: &CutId) -> Result<Answer, Refused> {
        let reverted = self.revert(id);
        let ended: &[CutStatus] = match &reverted {
            Ok(ended) | Err(CutError::PartlyReverted { ended, .. }) => ended,
            Err(_) => &[],
        };
        // Other hosts of the cut may answer much later, so each one reports the moment itself. The runner records
        // the end of a lease, because an event from here would count as late.
        for last in ended.iter().filter(|last| !last.expired) {
            self.events.send(Event::now(Some(&last.node), Source::Cut, None, Reverted::of(last)));
        }
        let ended = reverted?;
        // NAT or a firewall can have begun during the cut.
        if lock(&self.own_ids).contains(id) {
            self.record_doubts(id, &ended);
        }
        Ok(Answer::Parts(ended))
    }

    fn act(&self, action: &ActionRequest, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        let member = match &action.operation {
            Operation::Patroni(request) => request.members.first(),
            _ => action.node.as_ref(),
        };
        let cluster = self.cluster()?.cluster_of(member.map_or("", String::as_str));
        let done = act::perform(action, &cluster, self.services.as_ref(), &self.until_end, stop, PATRONI);
        Ok(Answer::Outcome(done?))
    }

    fn undo(&self, script: &UndoScript, has_booted: bool) -> Result<Answer, Refused> {
        let undone =
            act::undo_script(script, has_booted, self.cluster()?, self.services.as_ref(), &self.until_end);
        Ok(Answer::PutBack(undone?))
    }

    /// Returns the identity of the cluster, if the controller has named it or the observer's place is here.
    fn identity(&self) -> Option<ClusterIdentity> {
        let expected = lock(&self.expected).clone();
        expected.or_else(|| observed(self.cluster.as_ref()?).identity())
    }

    fn watch(&self, whom: Watching) -> Result<(), Refused> {
        let watch = Watch::start(self.cluster()?, self.events.clone(), whom, &|| self.identity())?;
        *lock(&self.watch) = Some(watch);
        if netsplit_host::pod::is_in_pod() { Ok(()) } else { self.watch_cuts() }
    }

    fn watch_cuts(&self) -> Result<(), Refused> {
        let machines = self.cluster()?.machines().into_iter();
        let here: Vec<_> =
            machines.filter(|machine| netsplit_host::is_here(&machine.transport)).cloned().collect();
        if !here.is_empty() {
            let own = Arc::clone(&self.own_ids);
            *lock(&self.other_cuts) =
                OtherCuts::watch(here, move |id| lock(&own).contains(id), self.events.clone());
        }
        Ok(())
    }

    /// Adds something to the observers that run.
    fn add_to_watch<T>(
        &self,
        add: impl FnOnce(&mut Watch, &Inventory) -> Result<T, ObserveError>,
    ) -> Result<T, Refused> {
        let no_watch = || Refused::of(RefusalReason::Request, "the observers must start first".to_owned());
        Ok(add(lock(&self.watch).as_mut().ok_or_else(no_watch)?, self.cluster()?)?)
    }

    fn read_ids(
        &self,
        node: &str,
        run: &str,
        within: Duration,
        stop: &StopCheck<'_>,
    ) -> Result<Answer, Refused> {
        let cluster = self.cluster()?;
        let node = cluster
            .node(node)
            .ok_or_else(|| Refused::of(RefusalReason::NoSuchNode, cluster.unknown_machine(node)))?;
        read_ids(cluster, node, run, within, stop)
            .map(Answer::Ids)
            .map_err(|why| Refused::of(RefusalReason::Host, why))
    }
}

/// Says why this machine refuses a plan. The suggested exception needs the SSH sessions in which this process runs, and the nodes' addresses.
fn refusal(error: CutError, plan: &Plan, protect: &[Protected]) -> Refused {
    if !matches!(error, CutError::OwnSession { .. } | CutError::Protected { .. }) {
        return error.into();
    }
    cut::refusal_with_exception(error, &cut::own_connections(), protect, &cut::addresses_of_nodes(plan))
}

impl Agent for Local {
    fn rehearse_cut(&self, rehearsal: &CutRehearsal) -> Result<(), Refused> {
        cut::rehearse(rehearsal).map_err(|error| refusal(error, &rehearsal.plan, &rehearsal.protect))
    }

    fn ask(&self, request: Request, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        secrets::masked(self.answer(request, stop))
    }
}

impl Local {
    /// Answers the requests that change nothing.
    fn find_out(&self, request: Request) -> Result<Answer, Refused> {
        match request {
            Request::LookUp(on, Lookup::UsedPorts(protocol)) => {
                connections::used_ports(&on, protocol).map(|found| Answer::Found(vec![found]))
            }
            Request::LookUp(_, Lookup::WayIn) => {
                let own = cut::own_connections().into_iter();
                Ok(Answer::Found(own.map(|(client, server)| Found::connection(client, server)).collect()))
            }
            Request::LookUp(on, lookup) => netsplit_host::look_up(&on, &lookup)
                .map(Answer::Found)
                .map_err(|why| Refused::of(RefusalReason::Request, why)),
            Request::Describe => Ok(Answer::Host(self.describe())),
            Request::Roles => Ok(Answer::Roles(observed(self.cluster()?).roles()?)),
            Request::Settings => {
                let unknown =
                    || Refused::of(RefusalReason::Host, "the cluster's settings are unknown".to_owned());
                observed(self.cluster()?).settings().map(Answer::Configured).ok_or_else(unknown)
            }
            Request::Survey { node, servers } => {
                let silent =
                    || Refused::of(RefusalReason::Host, "Patroni's REST API does not answer".to_owned());
                observed(self.cluster()?).survey(&node, &servers).map(Answer::Survey).ok_or_else(silent)
            }
            Request::ClusterIdentity => {
                let unknown =
                    || Refused::of(RefusalReason::Host, "the cluster's identity is unknown".to_owned());
                observed(self.cluster()?).identity().map(Answer::Identity).ok_or_else(unknown)
            }
            Request::Preview { node, choice } => Ok(Answer::Hooks(cut::plan_enforcement(&node, choice)?)),
            Request::CheckWayIn { plan, cut_own_session, protect } => {
                cut::check_way_in(&plan, cut_own_session, &protect)
                    .map_err(|error| refusal(error, &plan, &protect))?;
                Ok(Answer::Done)
            }
            Request::Decide { node, packets, choice } => {
                Ok(Answer::Decisions(explain::decide(&node, &packets, choice)?))
            }
            Request::ReadMachine { machine, connects, with_passwords } => {
                let facts = read_machine(
                    &self.cluster()?.cluster_of(&machine.name),
                    &machine,
                    &connects,
                    with_passwords,
                )?;
                Ok(Answer::Machine(Box::new(facts)))
            }
            Request::TryPaths { machine, attempts } => try_paths(&machine, &attempts).map(Answer::Tried),
            Request::Locate(nodes) => Ok(Answer::Misplaced(check_whereabouts(&nodes).err())),
            Request::Discover(target, choice) => {
                Ok(Answer::Discovered(Box::new(discover_for(self.cluster().ok(), &target, &choice)?)))
            }
            Request::DiscoverMachine(target) => Ok(Answer::FoundMachine(Box::new(describe_machine(&target)))),
            _ => {
                Err(Refused::of(RefusalReason::Request, "this version does not know the request".to_owned()))
            }
        }
    }

    fn answer(&self, request: Request, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        match request {
            Request::ExpectCluster(identity) => *lock(&self.expected) = Some(identity),
            Request::Moved(addresses) => {
                self.following.get_or_init(|| Following).note(self.cluster()?, &addresses);
            }
            Request::Identify(target) => {
                let found = identify(&target);
                let found = found.map_err(|error| Refused::because(RefusalReason::Namespace, &error))?;
                return Ok(Answer::Namespace(found));
            }
            Request::Prepare(asked, when_busy) => return self.prepare(*asked, when_busy),
            Request::Arm { cut, at } => self.arm(cut, at)?,
            Request::Commit(id) => return self.commit(&id),
            Request::Abandon(id) => drop(lock(&self.ready).remove(&id)),
            Request::Follow { cut, edges } => self.follow(&cut, edges)?,
            Request::Prove { cut, edges } => {
                cut::remember(&cut, &probe_edges(&ThisMachine, &cut, &edges))?;
                return Ok(Answer::Parts(cut::parts_of(&cut)?));
            }
            Request::Probe(probes) => return Ok(Answer::Met(ThisMachine.probe(probes))),
            Request::Count { cut, servers } => {
                return Ok(Answer::Counted(ThisMachine.count(&cut, servers)));
            }
            Request::Note { cut, probes } => ThisMachine.note(&cut, probes),
            Request::Examine => return Ok(Answer::Findings(examine())),
            Request::Inspect => {
                let found = inspect(self.cluster()?, self.services.as_ref(), &|| self.identity())?;
                return Ok(Answer::Findings(found));
            }
            Request::Dependents => {
                let cluster = Some(self.cluster()?).filter(|it| it.why_no_client().is_none());
                let found = cluster.map(|it| observed(it).dependents(&|| self.identity()));
                return Ok(Answer::Findings(found.unwrap_or_default()));
            }
            Request::Slots => return Ok(Answer::Slots(observed(self.cluster()?).slots(&|| self.identity()))),
            Request::Reserve(run) => act::reserve(&run, self.cluster()?, &self.until_end, PATRONI)?,
            Request::Status => return Ok(Answer::Parts(cut::status()?)),
            Request::Traffic => return Ok(Answer::Traffic(cut::traffic()?)),
            Request::OtherHosts(places) => return Ok(Answer::OtherHosts(cut::other_hosts(&places)?)),
            Request::Revert(id, CutNodes::All) => return self.revert_and_report(&id),
            Request::Revert(cut, CutNodes::At(targets)) => {
                return Ok(Answer::Parts(cut::revert_on(&cut, &targets)?));
            }
            Request::RevertAll { every_host } => {
                let scope = if every_host { RevertScope::EveryHost } else { RevertScope::OwnHost };
                return Ok(Answer::Removed(cut::revert_all(scope)?));
            }
            Request::Watch(whom) => self.watch(whom)?,
            Request::WatchCuts => self.watch_cuts()?,
            Request::Seen { within } => {
                if let Some(watch) = &*lock(&self.watch) {
                    watch.ready(within)?;
                }
            }
            Request::StartClients(order) => {
                self.add_to_watch(|watch, cluster| watch.start_clients(cluster, &order))?;
            }
            Request::StartApplication(order) => {
                self.add_to_watch(|watch, cluster| watch.start_application(cluster, &order))?.wait(stop)?;
            }
            Request::SendRounds { application, .. } => {
                lock(&self.watch).iter_mut().for_each(|watch| watch.send_rounds(&application));
            }
            Request::Repeat(commands) => {
                self.add_to_watch(|watch, cluster| watch.repeat(cluster, &commands))?;
            }
            Request::Connections(span) => {
                return connections::watch(self.cluster()?, span, stop).map(Answer::Connections);
            }
            Request::SecretDigests => return Ok(Answer::SecretDigests(secrets::digests(self.cluster()?))),
            Request::NodeRoles => return Ok(Answer::NodeRoles(observed(self.cluster()?).node_roles())),
            Request::ReadIds { node, run, within } => return self.read_ids(&node, &run, within, stop),
            Request::WithoutData(nodes) => lock(&self.watch).iter().for_each(|watch| watch.leave_out(&nodes)),
            Request::EndClients => lock(&self.watch).iter_mut().for_each(Watch::end_clients),
            Request::EndWatch { last_check } => {
                *lock(&self.other_cuts) = None;
                let watch = lock(&self.watch).take();
                if let Some(watch) = watch {
                    watch.stop(last_check);
                }
            }
            Request::Act(action) => return self.act(&action, stop),
            Request::EndMaintenance => {
                let undone = netsplit_postgres::end_maintenance_of_run(self.cluster()?);
                return Ok(Answer::PutBack(act::summary([undone].into_iter())));
            }
            Request::Undo { script, has_booted } => return self.undo(&script, has_booted),
            Request::PutBack => return Ok(Answer::PutBack(self.until_end.undo())),
            Request::KillAgent((pid, begin)) => {
                if let Some(agent) = Process::begun_at(pid, begin) {
                    agent.kill();
                }
            }
            Request::LeftBehind { undo } => return Ok(Answer::PutBack(act::left_behind(undo, PATRONI))),
            question => return self.find_out(question),
        }
        Ok(Answer::Done)
    }
}

/// A cut that the agent made for its cluster. Dropping it reverts the cut.
struct OwnCut {
    cut: CutId,
    /// Whether it still has to be reverted.
    in_force: bool,
    /// The prover, if there is something to probe, and the hit counter, once the controller has asked for them.
    observers: Option<(Option<Prover>, HitCount)>,
}

impl OwnCut {
    fn new(cut: CutId) -> Self {
        Self { cut, in_force: true, observers: None }
    }

    fn revert(&mut self) -> Result<Vec<CutStatus>, CutError> {
        // The prover stops first: a running probe must still meet the cut, and its hits must still be counted.
        self.observers = None;
        let ended = cut::revert(&self.cut);
        self.in_force = !matches!(ended, Ok(_) | Err(CutError::NoSuchCut(_)));
        ended
    }
}

impl Drop for OwnCut {
    fn drop(&mut self) {
        if self.in_force
            && let Err(error) = self.revert()
            && self.in_force
        {
            tracing::error!(cut = %self.cut, %error, "a cut could not be reverted; its time limit ends it");
        }
    }
}
