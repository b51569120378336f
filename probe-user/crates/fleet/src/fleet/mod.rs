//! The agents of several hosts as one agent.

mod cuts;
#[cfg(test)]
mod host_over_ssh;
mod parts;
mod rehearsal;
mod scripts;
#[cfg(test)]
mod tests;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use cuts::{Cuts, FleetCut, together};
use netsplit_base::{
    errors::in_a_line,
    threads::{at_once, lock},
};
use netsplit_cut::{cut::Connections, probe::ProbeHosts};
use netsplit_protocol::{
    agent::{
        ActionOutcome, ActionRequest, Agent, Answer, CheckResult, ClientsOrder, Connection, HostFacts,
        Operation, PutBack, RefusalReason, Refused, Request, Slots, StopCheck, TO_THE_END, UndoScript, Via,
    },
    cut::CutRehearsal,
    events::{EventSink, HostSeen, LeftBehind, LogEntry, NodeRole},
    traffic::CutTraffic,
};
use netsplit_spec::{
    clients::ClientOrder,
    cluster::{Inventory, LogLocation, Node, Target},
    policy::Roles,
    secrets::SecretDigests,
};

use super::{
    kubernetes::{Announcer, ApiWatch, PodLogs, SeenAddresses, inspect_logs, look_up},
    members::{FleetMember, FleetMembers},
};
use netsplit_protocol::{agent::CutNodes, events::roles_said_by};

/// The agents of several hosts.
pub struct Fleet {
    /// Tells the agents when a pod moves. It ends before they do.
    _announcer: Option<Announcer>,
    members: Arc<FleetMembers>,
    /// Where the outside view is taken from.
    observer: Target,
    /// In a pair: for each node, the place from which its site is watched.
    site_observers: BTreeMap<String, Target>,
    /// Where the client writes, if there is one.
    client: Option<Target>,
    /// The names and targets of the inventory's machines.
    machines: BTreeMap<String, Target>,
    /// Whether each host has to run `role` on its own nodes.
    has_role_command: bool,
    has_groups: bool,
    cuts: Cuts,
    /// Maintenance mode that no host could switch off yet.
    maintenance: Mutex<Option<LeftBehind>>,
    /// The `undo` of each step that still needs it, in the order of the steps.
    scripts: Mutex<Vec<UndoScript>>,
    /// The cluster, if it has pods, and the receiver of what Kubernetes says of them.
    in_pods: Option<(Inventory, EventSink)>,
    api_watch: Mutex<Option<ApiWatch>>,
    logs: Mutex<Option<PodLogs>>,
}

impl Fleet {
    /// Makes one agent of these members. The inventory says which node is on which host.
    pub fn new(mut members: Vec<FleetMember>, cluster: Option<&Inventory>, events: EventSink) -> Self {
        for member in &mut members {
            member.has_machines = cluster.is_none_or(|cluster| has_a_machine(member, cluster));
        }
        let members = Arc::new(FleetMembers(members));
        members.learn_addresses();
        let mut announcer = None;
        let mut in_pods = None;
        if let Some(cluster) = cluster
            && !cluster.pods().is_empty()
        {
            let (seen, pod_events) = SeenAddresses::of(cluster, events.clone());
            announcer = Some(Announcer::start(cluster, &seen, &members));
            in_pods = Some((cluster.clone(), pod_events));
        }
        let mut fleet = Self {
            _announcer: announcer,
            in_pods,
            logs: Mutex::default(),
            observer: Target::Local,
            site_observers: BTreeMap::new(),
            client: None,
            machines: BTreeMap::new(),
            has_role_command: false,
            has_groups: false,
            api_watch: Mutex::default(),
            cuts: Cuts::new(Arc::clone(&members), events),
            maintenance: Mutex::default(),
            scripts: Mutex::default(),
            members,
        };
        if let Some(cluster) = cluster {
            fleet.read_inventory(cluster);
        }
        fleet
    }

    /// Notes the facts of the inventory that decide which host gets a request.
    fn read_inventory(&mut self, cluster: &Inventory) {
        self.observer = cluster.observed_from().clone();
        for (_, site) in cluster.site_clusters() {
            self.site_observers
                .extend(site.nodes.iter().map(|node| (node.name.clone(), site.observed_from().clone())));
        }
        if cluster.why_no_client().is_none() {
            self.client = Some(cluster.written_from().clone());
        }
        for machine in cluster.machines() {
            self.machines.insert(machine.name.clone(), machine.transport.clone());
        }
        self.has_role_command = cluster.system.as_ref().is_some_and(|system| system.role.is_some());
        self.has_groups = !cluster.groups().is_empty();
    }

    fn describe(&self) -> Result<HostFacts, Refused> {
        let facts = at_once(&self.members.0, |member| -> Result<_, Refused> {
            let facts: HostFacts = member.ask(Request::Describe, TO_THE_END)?;
            Ok((member.host.clone(), facts, member.agent.compare_clocks()?))
        });
        let mut all = HostFacts::default();
        for facts in facts {
            let (host, facts, clock) = facts?;
            // If this machine has no node, nothing is cut here.
            let Some(host) = host else {
                continue;
            };
            all.why_nft = all.why_nft.or_else(|| Some(format!("{}: {}", host.host_name(), facts.why_nft?)));
            all.servers.extend(facts.servers);
            let seen = HostSeen { kernel: facts.kernel, clock, through: None };
            all.hosts.insert(host.to_string(), seen);
        }
        let mut open = Connections::default();
        for jump_host in &self.members.0 {
            let Some(name) = &jump_host.host else { continue };
            for (member, _) in self.members.behind(jump_host, &mut open) {
                let host = member.host.as_ref().map(ToString::to_string);
                if let Some(seen) = host.and_then(|host| all.hosts.get_mut(&host)) {
                    seen.through = Some(name.to_string());
                }
            }
        }
        let mut kernels: Vec<_> = all.hosts.values().map(|host| host.kernel.as_str()).collect();
        kernels.sort_unstable();
        kernels.dedup();
        all.kernel = kernels.join(", ");
        Ok(all)
    }

    /// Asks each host for the roles of its own nodes.
    fn node_roles(&self, stop: &StopCheck<'_>) -> Result<BTreeMap<String, NodeRole>, Refused> {
        let ask = |_, member: &FleetMember| member.ask::<BTreeMap<_, _>>(Request::NodeRoles, stop);
        let all: Result<Vec<_>, _> =
            self.members.these(&self.members.with_machines(), ask).into_iter().collect();
        Ok(all?.into_iter().flatten().collect())
    }

    /// Joins the roles that each host sees of its own nodes.
    fn roles_by_commands(&self, stop: &StopCheck<'_>) -> Result<Roles, Refused> {
        let mut roles = roles_said_by(&self.node_roles(stop)?);
        if self.has_groups {
            let ask = |_, member: &FleetMember| member.ask::<Roles>(Request::Roles, stop);
            let mut leaders = BTreeMap::<_, Vec<_>>::new();
            for own in self.members.these(&self.members.with_machines(), ask) {
                let own = own?;
                roles.groups_on.extend(own.groups_on);
                own.of_groups
                    .into_iter()
                    .for_each(|(group, node)| leaders.entry(group).or_default().push(node));
            }
            let only = leaders.into_iter().filter(|(_, nodes)| nodes.len() == 1);
            roles.of_groups = only.map(|(group, nodes)| (group, nodes.concat())).collect();
        }
        Ok(roles)
    }

    /// Lets all hosts watch their machines at the same time.
    fn connections(&self, request: &Request, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        let watch = |_, member: &FleetMember| member.ask::<Vec<Connection>>(request.clone(), stop);
        let each = self.members.these(&self.members.with_machines(), watch);
        Ok(Answer::Connections(each.into_iter().collect::<Result<Vec<_>, _>>()?.concat()))
    }

    fn traffic(&self, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        let read = |_, member: &FleetMember| member.ask::<CutTraffic>(Request::Traffic, stop);
        let mut all = CutTraffic::default();
        for of_host in self.members.these(&self.members.with_machines(), read) {
            all.append(of_host?);
        }
        Ok(Answer::Traffic(all))
    }

    /// Sends a request without an answer to all hosts.
    fn tell_all(&self, request: &Request, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        let done = at_once(&self.members.0, |member| member.ask::<()>(request.clone(), stop));
        done.into_iter().collect::<Result<(), _>>().map(|()| Answer::Done)
    }

    /// Returns a sink that masks the passwords of the pods' Patronis, which only their agents know.
    fn masking(&self, cluster: &Inventory, events: &EventSink, stop: &StopCheck<'_>) -> EventSink {
        let logged = cluster.nodes.iter().filter(|node| node.patroni_log == Some(LogLocation::Kubectl));
        let members = logged.filter_map(|node| self.members.of(&node.transport).ok());
        let mut digests = SecretDigests::default();
        // A pod that does not answer refuses to watch, too.
        for own in at_once(members, |member| member.ask::<SecretDigests>(Request::SecretDigests, stop))
            .into_iter()
            .flatten()
        {
            digests.extend(own);
        }
        let events = events.clone();
        EventSink::to(move |event| {
            let found = event.after::<LogEntry>().map_or_default(|entry| digests.found_in(&entry.text));
            events.send(event.masked(&found));
        })
    }

    /// Lets each host with a machine try what it can do.
    fn examine(&self, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        findings(self.members.these(&self.members.with_machines(), |_, member| {
            let found: Vec<CheckResult> = member.ask(Request::Examine, stop)?;
            let of_host = |one: CheckResult| if one.place.is_empty() { one.of(&member.name()) } else { one };
            Ok(found.into_iter().map(of_host).collect())
        }))
    }

    /// Lets all hosts check their parts of the cluster.
    fn inspect(&self, request: &Request, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        self.introduce_cluster(stop);
        let mut found = at_once(&self.members.0, |member| member.ask(request.clone(), stop));
        let in_pods = self.in_pods.iter().filter(|_| matches!(request, Request::Inspect));
        found.extend(in_pods.map(|(cluster, _)| Ok(inspect_logs(cluster))));
        findings(found)
    }

    fn slots(&self, stop: &StopCheck<'_>) -> Result<Slots, Refused> {
        self.introduce_cluster(stop);
        let mut all = Slots::default();
        for seen in at_once(&self.members.0, |member| member.ask(Request::Slots, stop)) {
            all.join(seen?);
        }
        Ok(all)
    }

    /// Tells the client's host which cluster the observer's host sees. If that fails, the client asks the Patronis itself.
    fn introduce_cluster(&self, stop: &StopCheck<'_>) {
        let places =
            self.client.as_ref().map(|client| [&self.observer, client].map(|it| self.members.of(it)));
        if let Some([Ok(observer), Ok(client)]) = places
            && observer.host != client.host
            && let Ok(identity) = observer.ask(Request::ClusterIdentity, stop)
        {
            let _ = client.ask::<()>(Request::ExpectCluster(identity), stop);
        }
    }

    /// Reserves the hosts for a run. All controllers ask the same host first: of two runs that begin at the same moment, one gets the cluster.
    fn reserve(&self, request: &Request, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        let mut places = self.members.with_machines();
        places.sort_by_cached_key(|place| self.members.0[*place].agent.boot());
        let (first, others) = places.split_at(places.len().min(1));
        for places in [first, others] {
            let reserved = self.members.these(places, |_, member| member.ask::<()>(request.clone(), stop));
            reserved.into_iter().collect::<Result<(), _>>()?;
        }
        Ok(Answer::Done)
    }

    /// Gives each host the clients that run there.
    fn start_clients(&self, order: &ClientsOrder, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        let mut by_host: BTreeMap<usize, Vec<ClientOrder>> = BTreeMap::new();
        // The host of `app` needs the order if its agent has to be replaced.
        if let Some(place) = &self.client {
            by_host.entry(self.members.place_of(place)?).or_default();
        }
        for client in &order.clients {
            by_host.entry(self.members.place_of(&client.plan.from)?).or_default().push(client.clone());
        }
        let done = at_once(by_host, |(place, clients)| {
            let own = ClientsOrder { clients, app: order.app.clone(), restarts: order.restarts };
            self.members.0[place].ask::<()>(Request::StartClients(own), stop)
        });
        done.into_iter().collect::<Result<(), _>>().map(|()| Answer::Done)
    }

    /// Carries out an action on the host that it is about.
    fn act(&self, mut act: ActionRequest, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        if let Operation::Link(link) = &mut act.operation {
            // The connections to other hosts may begin at this one, or pass through it.
            link.ssh = self.members.0.iter().flat_map(|member| member.agent.way_in()).collect();
        }
        let member = match &act.operation {
            // A program of the scenario runs where the scenario does.
            Operation::Run(_) => self.members.0.iter().find(|member| member.host.is_none()),
            Operation::Patroni(request) if request.via == Via::Rest => {
                let of_its_site = request.members.first().and_then(|member| self.site_observers.get(member));
                Some(self.members.of(of_its_site.unwrap_or(&self.observer))?)
            }
            Operation::Patroni(request) => {
                let first = request.members.iter().find_map(|name| self.machines.get(name));
                first.map(|target| self.members.of(target)).transpose()?
            }
            _ => {
                // If the inventory has no such machine, the agent here says so.
                let target = act.node.as_ref().and_then(|name| self.machines.get(name));
                Some(self.members.of(target.unwrap_or(&Target::Local))?)
            }
        };
        let named = act.node.clone().unwrap_or_default();
        let none =
            || Refused::of(RefusalReason::NoSuchNode, format!("`{named}` is not a node of the inventory"));
        let member = member.ok_or_else(none)?;
        if matches!(act.operation, Operation::Reboot { .. }) && member.host.is_some() {
            return self.reboot(member, act, stop).map(Answer::Outcome);
        }
        lock(&self.scripts).extend(UndoScript::of(&act));
        member.agent.ask(Request::Act(act), stop)
    }

    /// Reboots a host. Then connects again to it, and to the hosts that are reached through it.
    fn reboot(
        &self,
        member: &FleetMember,
        act: ActionRequest,
        stop: &StopCheck<'_>,
    ) -> Result<ActionOutcome, Refused> {
        let behind = self.members.behind(member, &mut Connections::default());
        let behind: Vec<_> = behind.into_iter().map(|(behind, _)| behind).collect();
        self.check_reboot(member, &behind)?;
        for one in &behind {
            one.agent.hang_up();
        }
        let limit = act.timeout;
        let outcome = member.ask::<ActionOutcome>(Request::Act(act), stop);
        let took = if outcome.is_ok() { member.agent.come_back(limit, stop)? } else { None };
        for one in &behind {
            one.agent.reconnect(limit, stop)?;
        }
        let outcome = outcome?;
        let mut said = vec![outcome.said];
        said.extend(took.map(|took| format!("it was back after {:.0} s", took.as_secs_f64())));
        said.extend(
            behind
                .iter()
                .map(|one| format!("{} is reached through it, and was not watched meanwhile", one.name())),
        );
        Ok(ActionOutcome { said: said.join("; "), ..outcome })
    }

    /// Refuses a reboot that would end more than the host's servers: what a run does on a host ends with the connection to it.
    fn check_reboot(&self, member: &FleetMember, behind: &[&FleetMember]) -> Result<(), Refused> {
        let refuse = |why: String| {
            Err(Refused::of(
                RefusalReason::Request,
                format!("netsplit cannot reboot {}: {why}", member.name()),
            ))
        };
        for one in [member].iter().chain(behind) {
            let through = if one.host == member.host { "" } else { ", which is reached through it" };
            let there = one.name() + through;
            let is_on = |place: &Target| self.members.of(place).is_ok_and(|member| member.host == one.host);
            if is_on(&self.observer) {
                return refuse(format!("the cluster is watched from {there}"));
            }
            if self.client.as_ref().is_some_and(is_on) {
                return refuse(format!("netsplit's client writes from {there}"));
            }
            if lock(&self.scripts).iter().any(|script| is_on(self.place_of(script))) {
                return refuse(format!("the `undo` of a step would run too early on {there}"));
            }
            let is_there = |place: &usize| self.members.0[*place].host == one.host;
            let ends = |held: &FleetCut| !held.is_over() && held.parts.iter().any(is_there);
            if let Some((id, _)) = self.cuts.held().iter().find(|(_, held)| ends(held)) {
                return refuse(format!("the cut {id} would end on {there}; revert the cut first"));
            }
        }
        for one in behind {
            let PutBack { mut done, failed, unknown } = one.ask(Request::PutBack, TO_THE_END)?;
            unknown.map_or(Ok(()), Err)?;
            done.extend(failed.iter().map(ToString::to_string));
            if !done.is_empty() {
                let (there, done) = (one.name(), done.join("; "));
                return refuse(format!(
                    "{there} is reached through it, and what the run had done there had to end first: {done}"
                ));
            }
        }
        Ok(())
    }

    fn put_back(&self) -> PutBack {
        let mut all = self.undo_scripts();
        let undone = self.members.ask::<PutBack>(&self.members.all(), &Request::PutBack);
        for (member, undone) in self.members.0.iter().zip(undone) {
            match undone {
                Ok(undone) => all.join(undone),
                Err(refused) => all.failed.push(LeftBehind {
                    what: format!(
                        "it is unknown what the actions changed on {}: {}",
                        member.name(),
                        in_a_line(&refused)
                    ),
                    node: None,
                    // It shows the servers that do not run.
                    command: "patronictl list".to_owned(),
                }),
            }
        }
        // Several hosts may say so, but each of them only once.
        let mut maintenance = lock(&self.maintenance);
        if let Some(left) = all.failed.extract_if(.., |left| left.is_maintenance()).last() {
            *maintenance = Some(left);
        }
        if let Some(left) = maintenance.clone() {
            match self.end_maintenance(left) {
                Ok(done) => {
                    *maintenance = None;
                    all.done.extend(done);
                }
                Err(left) => all.failed.push(left),
            }
        }
        // Each host removes the notes that a killed agent has left of what is undone now.
        self.members.ask::<PutBack>(&self.members.all(), &Request::LeftBehind { undo: false });
        all
    }

    /// Switches Patroni's maintenance mode off, because the host that had to do so could not. Asks the other hosts one after the other, and
    /// each of them begins with its own Patroni.
    fn end_maintenance(&self, left: LeftBehind) -> Result<Vec<String>, LeftBehind> {
        let mut why = Vec::new();
        for place in self.members.with_machines() {
            let member = &self.members.0[place];
            match member.ask::<PutBack>(Request::EndMaintenance, TO_THE_END) {
                Ok(PutBack { done, failed, .. }) => match failed.first() {
                    None => return Ok(done),
                    Some(left) => why.push(format!("{}: {}", member.name(), left.what)),
                },
                Err(refused) => why.push(in_a_line(&refused)),
            }
        }
        Err(LeftBehind { what: format!("{} ({})", left.what, why.join("; ")), ..left })
    }
}

impl Agent for Fleet {
    fn rehearse_cut(&self, cut: &CutRehearsal) -> Result<(), Refused> {
        rehearsal::rehearse(&self.members, cut)
    }

    fn silence_of(&self, machine: &str) -> Duration {
        let member = self.machines.get(machine).and_then(|target| self.members.of(target).ok());
        member.map_or(Duration::ZERO, |member| member.agent.silence_of(machine))
    }

    fn ask(&self, request: Request, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        match request {
            Request::LookUp(ref on, ref lookup) => match look_up(on, lookup) {
                Some(found) => found.map(Answer::Found),
                None => self.members.of(on)?.agent.ask(request, stop),
            },
            Request::Describe => self.describe().map(Answer::Host),
            Request::NodeRoles => self.node_roles(stop).map(Answer::NodeRoles),
            Request::Roles if self.has_role_command => self.roles_by_commands(stop).map(Answer::Roles),
            Request::ReadIds { ref node, .. }
            | Request::Survey { ref node, .. }
            | Request::Fenced { ref node, .. } => {
                self.members.of(self.machines.get(node).unwrap_or(&Target::Local))?.agent.ask(request, stop)
            }
            // Without a login that works over the network, each node can still say its own role.
            Request::Roles => self.members.of(&self.observer)?.agent.ask(request, stop).or_else(|refused| {
                let said = self.node_roles(stop).ok().filter(|said| said.values().any(NodeRole::is_up));
                said.map(|said| Answer::Roles(roles_said_by(&said))).ok_or(refused)
            }),
            Request::ClusterIdentity | Request::Settings => {
                self.members.of(&self.observer)?.agent.ask(request, stop)
            }
            Request::Preview { ref node, .. } | Request::Decide { ref node, .. } => {
                self.members.of(&node.target)?.agent.ask(request, stop)
            }
            Request::Identify(ref target)
            | Request::DiscoverMachine(ref target)
            | Request::Discover(ref target, _) => self.members.of(target)?.agent.ask(request, stop),
            Request::ReadMachine { ref machine, .. } | Request::TryPaths { ref machine, .. } => {
                self.members.of(&machine.transport)?.agent.ask(request, stop)
            }
            Request::Locate(nodes) => self.members.locate(&nodes).map(Answer::Misplaced),
            Request::Prepare(asked, _) => self.cuts.prepare(&asked).map(Answer::Prepared),
            Request::Commit(id) => self.cuts.commit(&id).map(Answer::Cut),
            Request::Arm { .. } => Err(Refused::of(
                RefusalReason::Request,
                "a cut of several hosts is armed when it is committed".to_owned(),
            )),
            Request::Abandon(id) => {
                self.cuts.abandon(&id);
                Ok(Answer::Done)
            }
            Request::Follow { cut, edges } => self.cuts.follow(&cut, edges).map(|()| Answer::Done),
            Request::Prove { cut, edges } => self.cuts.prove(&cut, &edges).map(Answer::Parts),
            Request::Probe(probes) => Ok(Answer::Met(self.members.probe(probes))),
            Request::Count { cut, servers } => Ok(Answer::Counted(self.members.count(&cut, servers))),
            Request::Note { cut, probes } => {
                self.members.note(&cut, probes);
                Ok(Answer::Done)
            }
            Request::Revert(id, CutNodes::All) => self.cuts.revert(&id).map(Answer::Parts),
            Request::RevertAll { .. }
            | Request::Revert(_, CutNodes::At(_))
            | Request::LeftBehind { .. }
            | Request::EndMaintenance
            | Request::KillAgent(_)
            | Request::OtherHosts(_) => {
                let said = "what is left on a host is asked of that host alone".to_owned();
                Err(Refused::of(RefusalReason::Request, said))
            }
            Request::Reserve(_) => self.reserve(&request, stop),
            Request::Status => {
                let cuts = |_, member: &FleetMember| member.ask(request.clone(), stop);
                together(self.members.these(&self.members.with_machines(), cuts)).map(Answer::Parts)
            }
            Request::Traffic => self.traffic(stop),
            Request::Connections(_) => self.connections(&request, stop),
            Request::Examine => self.examine(stop),
            // A cluster is also seen from hosts without a node.
            Request::Inspect | Request::Dependents => self.inspect(&request, stop),
            Request::Slots => self.slots(stop).map(Answer::Slots),
            Request::Watch(_) => {
                if let Some((cluster, events)) = &self.in_pods {
                    *lock(&self.api_watch) = Some(ApiWatch::begin(cluster, events));
                    *lock(&self.logs) = Some(PodLogs::follow(cluster, &self.masking(cluster, events, stop)));
                }
                self.introduce_cluster(stop);
                self.tell_all(&request, stop)
            }
            Request::ExpectCluster(_)
            | Request::WithoutData(_)
            | Request::Moved(_)
            | Request::Repeat(_)
            | Request::Seen { .. }
            | Request::EndClients => self.tell_all(&request, stop),
            Request::StartClients(order) => self.start_clients(&order, stop),
            Request::SendRounds { ref place, .. } => self.members.of(place)?.agent.ask(request, stop),
            Request::StartApplication(ref order) => self.members.of(&order.place)?.agent.ask(request, stop),
            Request::EndWatch { .. } => {
                drop(lock(&self.logs).take());
                // Kubernetes is watched until the hosts have ended their watches.
                let _api_watch = lock(&self.api_watch).take();
                // A host that does not answer refuses the next request, too.
                let _ = self.tell_all(&Request::EndClients, stop);
                self.tell_all(&request, stop)
            }
            Request::Act(act) => self.act(act, stop),
            Request::PutBack => Ok(Answer::PutBack(self.put_back())),
            _ => {
                Err(Refused::of(RefusalReason::Request, "this version does not know the request".to_owned()))
            }
        }
    }
}

/// Returns whether a machine of the cluster is on the member's host.
fn has_a_machine(member: &FleetMember, cluster: &Inventory) -> bool {
    cluster.machines().into_iter().any(|machine: &Node| match &member.host {
        Some(host) => machine.transport == *host,
        None => machine.transport.is_here(),
    })
}

/// Joins the results of the checks on all hosts.
fn findings(answers: Vec<Result<Vec<CheckResult>, Refused>>) -> Result<Answer, Refused> {
    Ok(Answer::Findings(answers.into_iter().collect::<Result<Vec<_>, _>>()?.concat()))
}
