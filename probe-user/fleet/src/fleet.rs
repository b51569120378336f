//! The agents of several hosts as one agent.

mod cuts;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use serde_json::json;

use cuts::{Cuts, FleetCut, together};
use netsplit_agent::observe::probe::ProbeHosts;
use netsplit_model::{
    agent::{
        ActionOutcome, ActionRequest, Agent, Answer, CheckResult, HostFacts, Operation, PatroniChange,
        PatroniRequest, PutBack, RefusalReason, Refused, Request, StopCheck, TO_THE_END, Via,
    },
    causes::in_a_line,
    cluster::{Inventory, Node, Target},
    events::{EventSink, HostSeen, LeftBehind},
    lock,
};

use super::members::{FleetMember, FleetMembers};

/// How long a host may take to switch maintenance mode off.
const PATIENCE: Duration = Duration::from_secs(10);

/// The agents of several hosts.
pub struct Fleet {
    members: Arc<FleetMembers>,
    /// Where the outside view is taken from.
    observer: Target,
    /// Where the client writes, if there is one.
    client: Option<Target>,
    /// The names and targets of the inventory's machines.
    machines: BTreeMap<String, Target>,
    /// The names of the nodes, which have Patroni.
    patronis: Vec<String>,
    cuts: Cuts,
    /// Maintenance mode that no host could switch off yet.
    maintenance: Mutex<Option<LeftBehind>>,
}

impl Fleet {
    /// Makes one agent of these members. The inventory says which node is on which host.
    pub fn new(mut members: Vec<FleetMember>, cluster: Option<&Inventory>, events: EventSink) -> Self {
        for member in &mut members {
            let is_there = |machine: &Node| match &member.host {
                Some(host) => machine.transport == Target::Ssh(host.clone()),
                None => machine.transport.is_here(),
            };
            member.has_machines = cluster.is_none_or(|cluster| cluster.machines().into_iter().any(is_there));
        }
        let machines = cluster.iter().flat_map(|cluster| cluster.machines());
        let written = cluster.filter(|cluster| cluster.is_written_from(cluster.written_from()));
        let members = Arc::new(FleetMembers(members));
        Self {
            observer: cluster.map_or(Target::Local, |cluster| cluster.observed_from().clone()),
            client: written.map(|cluster| cluster.written_from().clone()),
            machines: machines.map(|machine| (machine.name.clone(), machine.transport.clone())).collect(),
            patronis: cluster.iter().flat_map(|cluster| cluster.names()).map(str::to_owned).collect(),
            cuts: Cuts::new(Arc::clone(&members), events),
            maintenance: Mutex::default(),
            members,
        }
    }

    fn describe(&self) -> Result<HostFacts, Refused> {
        let facts = self.members.each(|member| {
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
            all.why_nft = all.why_nft.or_else(|| Some(format!("{host}: {}", facts.why_nft?)));
            all.servers.extend(facts.servers);
            let seen = HostSeen { kernel: facts.kernel, clock, through: None };
            all.hosts.insert(Target::Ssh(host).to_string(), seen);
        }
        for jump_host in &self.members.0 {
            let Some(name) = &jump_host.host else { continue };
            for (member, _) in self.members.behind(jump_host) {
                let host = member.host.clone().map(|host| Target::Ssh(host).to_string());
                if let Some(seen) = host.and_then(|host| all.hosts.get_mut(&host)) {
                    seen.through = Some(Target::Ssh(name.clone()).to_string());
                }
            }
        }
        let mut kernels: Vec<_> = all.hosts.values().map(|host| host.kernel.as_str()).collect();
        kernels.sort_unstable();
        kernels.dedup();
        all.kernel = kernels.join(", ");
        Ok(all)
    }

    /// Carries out an action on the host that it is about.
    fn act(&self, act: ActionRequest, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        let member = match &act.operation {
            // A program of the scenario runs where the scenario does.
            Operation::Run(_) => self.members.0.iter().find(|member| member.host.is_none()),
            Operation::Patroni(request) if request.via == Via::Rest => Some(self.members.of(&self.observer)?),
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
        member.agent.ask(Request::Act(act), stop)
    }

    /// Reboots a host. Then connects again to it, and to the hosts that are reached through it.
    fn reboot(
        &self,
        member: &FleetMember,
        act: ActionRequest,
        stop: &StopCheck<'_>,
    ) -> Result<ActionOutcome, Refused> {
        let behind: Vec<_> = self.members.behind(member).into_iter().map(|(behind, _)| behind).collect();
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
        let mut all = PutBack::default();
        for (member, undone) in self
            .members
            .0
            .iter()
            .zip(self.members.each(|member| member.ask::<PutBack>(Request::PutBack, TO_THE_END)))
        {
            match undone {
                Ok(PutBack { done, failed, unknown }) => {
                    all.done.extend(done);
                    all.failed.extend(failed);
                    all.unknown = all.unknown.or(unknown);
                }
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
                    all.done.push(done);
                }
                Err(left) => all.failed.push(left),
            }
        }
        // Each host removes the notes that a killed agent has left of what is undone now.
        self.members.each(|member| member.ask::<PutBack>(Request::LeftBehind { undo: false }, TO_THE_END));
        all
    }

    /// Switches Patroni's maintenance mode off, because the host that had to do so could not. Asks the other hosts one after the other, and
    /// each of them begins with its own Patroni.
    fn end_maintenance(&self, left: LeftBehind) -> Result<String, LeftBehind> {
        let mut why = Vec::new();
        for place in self.members.with_machines() {
            let member = &self.members.0[place];
            let is_there = |name: &String| {
                self.machines.get(name).is_some_and(|target| self.members.place_of(target) == Ok(place))
            };
            let mut patronis = self.patronis.clone();
            patronis.sort_by_key(|name| !is_there(name));
            let request = PatroniRequest {
                via: Via::Rest,
                method: "PATCH".to_owned(),
                path: "/config".to_owned(),
                body: json!({"pause": null}),
                members: patronis,
                arguments: Vec::new(),
                change: Some(PatroniChange::Maintenance(false)),
                status: None,
                any: false,
                answer: None,
                exit: None,
            };
            let operation = Operation::Patroni(Box::new(request));
            let act = ActionRequest { node: None, timeout: PATIENCE, operation };
            match member.ask::<ActionOutcome>(Request::Act(act), TO_THE_END) {
                Ok(ActionOutcome { request: Some(answer), .. }) if answer.status == Some(200) => {
                    return Ok("maintenance mode is off again".to_owned());
                }
                Ok(outcome) => why.push(format!("{}: {}", member.name(), outcome.said)),
                Err(refused) => why.push(in_a_line(&refused)),
            }
        }
        Err(LeftBehind { what: format!("{} ({})", left.what, why.join("; ")), ..left })
    }
}

impl Agent for Fleet {
    fn ask(&self, request: Request, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        let all = |request: &Request| -> Result<Answer, Refused> {
            let done = self.members.each(|member| member.ask::<()>(request.clone(), stop));
            done.into_iter().collect::<Result<(), _>>().map(|()| Answer::Done)
        };
        match request {
            Request::Describe => self.describe().map(Answer::Host),
            Request::Roles => self.members.of(&self.observer)?.agent.ask(request, stop),
            Request::Preview { ref node, .. } | Request::Decide { ref node, .. } => {
                self.members.of(&node.target)?.agent.ask(request, stop)
            }
            Request::Identify(ref target) | Request::Discover(ref target) => {
                self.members.of(target)?.agent.ask(request, stop)
            }
            Request::Locate(nodes) => self.members.locate(&nodes).map(Answer::Misplaced),
            Request::Prepare(asked) => self.cuts.prepare(&asked).map(Answer::Prepared),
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
            Request::Revert(id) => self.cuts.revert(&id).map(Answer::Parts),
            Request::RevertAll { .. }
            | Request::RevertOn { .. }
            | Request::LeftBehind { .. }
            | Request::KillAgent(_)
            | Request::OtherHosts => {
                let said = "what is left on a host is asked of that host alone".to_owned();
                Err(Refused::of(RefusalReason::Request, said))
            }
            // One host after the other, and all controllers in the same order: of two runs that begin at the same moment, one gets the
            // cluster.
            Request::Reserve(_) => {
                let mut places = self.members.with_machines();
                places.sort_by_cached_key(|place| self.members.0[*place].agent.boot());
                let reserve = |place: usize| self.members.0[place].ask::<()>(request.clone(), stop);
                places.into_iter().try_for_each(reserve).map(|()| Answer::Done)
            }
            Request::Status => {
                let cuts = |_, member: &FleetMember| member.ask(request.clone(), stop);
                together(self.members.these(&self.members.with_machines(), cuts)).map(Answer::Parts)
            }
            Request::Examine | Request::Inspect => {
                let found = |_, member: &FleetMember| {
                    let found: Vec<CheckResult> = member.ask(request.clone(), stop)?;
                    let of_host =
                        |one: CheckResult| if one.place.is_empty() { one.of(&member.name()) } else { one };
                    Ok(if request == Request::Examine {
                        found.into_iter().map(of_host).collect()
                    } else {
                        found
                    })
                };
                // A cluster is also seen from hosts without a node.
                let all: Vec<_> = (0..self.members.0.len()).collect();
                let places = if request == Request::Examine { self.members.with_machines() } else { all };
                let found: Result<Vec<Vec<_>>, _> = self.members.these(&places, found).into_iter().collect();
                found.map(|found| Answer::Findings(found.concat()))
            }
            Request::Watch(_) | Request::Seen { .. } | Request::EndWatch { .. } => all(&request),
            Request::Act(act) => self.act(act, stop),
            Request::PutBack => Ok(Answer::PutBack(self.put_back())),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use jiff::Timestamp;

    use super::*;
    use crate::members::Connected;
    use netsplit_model::{
        agent::Reservation,
        clock::BootInstant,
        cluster::{Client, HaproxyEndpoints, Timings},
        cut::{BackendChoice, CutRequest, TcFlavour},
        events::{Answered, ClockOffset},
        policy::{NodePlan, Plan},
    };

    struct Idle;

    impl Agent for Idle {
        fn ask(&self, _: Request, _: &StopCheck<'_>) -> Result<Answer, Refused> {
            Ok(Answer::Done)
        }
    }

    /// An agent whose Patroni answers requests with this status.
    struct Patroni {
        node: &'static str,
        status: Option<u16>,
        was_asked: AtomicBool,
    }

    impl Agent for Patroni {
        fn ask(&self, request: Request, _: &StopCheck<'_>) -> Result<Answer, Refused> {
            match request {
                // The agent of pg1 had switched maintenance mode on. It says so only once.
                Request::PutBack if self.node == "pg1" && !self.was_asked.swap(true, Ordering::Relaxed) => {
                    let left =
                        LeftBehind::in_maintenance("maintenance mode may still be on".to_owned(), "main");
                    Ok(Answer::PutBack(PutBack { failed: vec![left], ..PutBack::default() }))
                }
                Request::PutBack | Request::LeftBehind { undo: false } => {
                    Ok(Answer::PutBack(PutBack::default()))
                }
                Request::Act(ActionRequest { operation: Operation::Patroni(request), .. }) => {
                    assert_eq!((request.members[0].as_str(), request.members.len()), (self.node, 3));
                    let (status, said) = (self.status, format!("{:?}", self.status));
                    let request = Some(Answered { status, ..Answered::default() });
                    Ok(Answer::Outcome(ActionOutcome { said, request }))
                }
                other => panic!("{other:?}"),
            }
        }
    }

    #[test]
    fn any_host_can_switch_maintenance_mode_off() {
        let hosts = [("pg1", "db1"), ("pg2", "db2"), ("pg3", "db3")];
        let nodes = hosts.map(|(node, host)| {
            Node::new(
                node,
                format!("ssh:{host}").parse().unwrap(),
                host.replace("db", "10.0.0.").parse().unwrap(),
            )
        });
        // Its machine has no Patroni.
        let haproxy = HaproxyEndpoints {
            on: vec![Node::new("lb", "ssh:db4".parse().unwrap(), [10, 0, 0, 4].into())],
            ..HaproxyEndpoints::at(([10, 0, 0, 4], 5000).into())
        };
        let cluster =
            Inventory { haproxy: Some(haproxy), ..Inventory::new("main", Timings::DEFAULT, nodes.into()) };
        let done = "maintenance mode is off again";
        let left = "maintenance mode may still be on (db1: None; db2: Some(503); db3: None); fix it with `patronictl resume main`";
        for (statuses, first, second) in [
            ([Some(200), None, None], done, None),
            ([None, Some(503), Some(200)], done, None),
            ([None, Some(503), None], left, Some(left)),
        ] {
            let members = hosts.into_iter().zip(statuses).map(|((node, host), status)| FleetMember {
                host: Some(host.parse().unwrap()),
                ..FleetMember::here(Patroni { node, status, was_asked: false.into() })
            });
            let fleet = Fleet::new(members.collect(), Some(&cluster), EventSink::discard());
            for expected in [Some(first), second] {
                let PutBack { done, failed, .. } = fleet.put_back();
                let messages = done.into_iter().chain(failed.iter().map(ToString::to_string));
                assert_eq!(messages.collect::<Vec<_>>(), Vec::from_iter(expected), "{statuses:?}");
            }
        }
    }

    #[test]
    fn the_host_of_the_client_cannot_reboot() {
        let node = Node::new("pg1", "ssh:db1".parse().unwrap(), [10, 0, 0, 1].into());
        let client = Client { connect: "host=db1".to_owned(), from: Some("ssh:app1".parse().unwrap()) };
        let mut cluster =
            Inventory { client: Some(client), ..Inventory::new("main", Timings::DEFAULT, vec![node]) };
        // No client writes to a standby cluster.
        for (standby_cluster, can_reboot) in [(None, false), (Some(Vec::new()), true)] {
            cluster.patroni.standby_cluster = standby_cluster;
            let hosts = ["db1", "app1"]
                .map(|host| FleetMember { host: Some(host.parse().unwrap()), ..FleetMember::here(Idle) });
            let fleet = Fleet::new(hosts.into(), Some(&cluster), EventSink::discard());
            assert_eq!(fleet.check_reboot(&fleet.members.0[1], &[]).is_ok(), can_reboot);
        }
    }

    #[test]
    fn a_host_can_reboot_when_the_lease_of_its_cut_has_ended() {
        let host = FleetMember { host: Some("db1".parse().unwrap()), ..FleetMember::here(Idle) };
        let fleet = Fleet::new(vec![host], None, EventSink::discard());
        for (lease, can_reboot) in [(Duration::from_mins(1), false), (Duration::ZERO, true)] {
            let mut held = fleet.cuts.held();
            let cut = held.entry("c0ffee".parse().unwrap()).or_default();
            (cut.parts, cut.deadline) = (vec![0], Some(BootInstant::now() + lease));
            drop(held);
            assert_eq!(fleet.check_reboot(&fleet.members.0[0], &[]).is_ok(), can_reboot);
        }
    }

    fn cut_of<const COUNT: usize>(hosts: [&str; COUNT]) -> CutRequest {
        let node = |host: &str| NodePlan {
            node: host.to_owned(),
            target: format!("ssh:{host}").parse().unwrap(),
            rules: Vec::new(),
        };
        CutRequest {
            id: None,
            plan: Plan { description: String::new(), nodes: hosts.map(node).into() },
            lease: Duration::from_secs(1),
            choice: BackendChoice::default(),
            flavour: TcFlavour::default(),
            cut_own_session: false,
            protect: Vec::new(),
            edges: Vec::new(),
        }
    }

    /// A host that was booted in the order of its name. Only db2 cannot prepare a cut, and another run uses it.
    struct FakeHost {
        name: &'static str,
        asked: Arc<Mutex<Vec<String>>>,
    }

    impl Agent for FakeHost {
        fn ask(&self, request: Request, _: &StopCheck<'_>) -> Result<Answer, Refused> {
            let (what, answer) = match request {
                Request::Prepare(_) if self.name == "db2" => {
                    ("prepare", Err(Refused::of(RefusalReason::Host, "no BPF".to_owned())))
                }
                Request::Prepare(cut) => ("prepare", Ok(Answer::Prepared(cut.id.unwrap()))),
                Request::Abandon(_) => ("abandon", Ok(Answer::Done)),
                Request::Reserve(_) if self.name == "db2" => {
                    ("reserve", Err(Refused::of(RefusalReason::Host, "another run is using db2".to_owned())))
                }
                Request::Reserve(_) => ("reserve", Ok(Answer::Done)),
                other => panic!("{other:?}"),
            };
            lock(&self.asked).push(format!("{what} {}", self.name));
            answer
        }
    }

    impl Connected for FakeHost {
        fn compare_clocks(&self) -> Result<ClockOffset, Refused> {
            Ok(ClockOffset::default())
        }

        fn boot(&self) -> String {
            self.name.to_owned()
        }
    }

    fn fake_hosts<const COUNT: usize>(
        hosts: [&'static str; COUNT],
        asked: &Arc<Mutex<Vec<String>>>,
    ) -> Fleet {
        let members = hosts.map(|name| FleetMember {
            host: Some(name.parse().unwrap()),
            agent: Arc::new(FakeHost { name, asked: Arc::clone(asked) }),
            has_machines: true,
        });
        Fleet::new(members.into(), None, EventSink::discard())
    }

    #[test]
    fn of_two_runs_that_begin_at_the_same_moment_one_gets_the_cluster() {
        let asked = Arc::default();
        // Each inventory has its own order of the hosts.
        let fleet = fake_hosts(["db3", "db2", "db1"], &asked);
        let run = Reservation { by: "me@laptop".to_owned(), since: Timestamp::UNIX_EPOCH };
        let refused = fleet.ask(Request::Reserve(run), TO_THE_END).unwrap_err();
        assert_eq!(refused.said, "another run is using db2");
        assert_eq!(*lock(&asked), ["reserve db1", "reserve db2"], "the other run may still want db3");
    }

    #[test]
    fn a_cut_that_one_host_cannot_prepare_is_abandoned_on_all() {
        let (asked, hosts) = (Arc::default(), ["db1", "db2", "db3"]);
        let fleet = fake_hosts(hosts, &asked);
        assert_eq!(fleet.cuts.prepare(&cut_of(hosts)).unwrap_err().said, "db2: no BPF");
        let mut asked = lock(&asked).clone();
        // All hosts are asked at the same time to abandon it.
        asked[2..].sort();
        assert_eq!(asked, ["prepare db1", "prepare db2", "abandon db1", "abandon db2", "abandon db3"]);
    }

    #[test]
    fn a_host_with_two_names_is_not_cut_twice() {
        let hosts = ["db1", "dba@db1"];
        let request = cut_of(hosts);
        // Both agents are on this machine.
        let members =
            hosts.map(|host| FleetMember { host: Some(host.parse().unwrap()), ..FleetMember::here(Idle) });
        let refused =
            Fleet::new(members.into(), None, EventSink::discard()).cuts.prepare(&request).unwrap_err();
        assert!(refused.said.starts_with("db1 and dba@db1 are the same host"), "{refused}");
    }

    #[test]
    fn only_hosts_of_the_inventory_need_privileges() {
        let member = |host: Option<&str>| FleetMember {
            host: host.map(|host| host.parse().unwrap()),
            ..FleetMember::here(Idle)
        };
        for (transport, places) in [("ssh:db1", [1]), ("ssh:app1", [2]), ("container:db1", [0])] {
            let node = Node::new("pg1", transport.parse().unwrap(), [10, 0, 0, 1].into());
            let cluster = Inventory::new("main", Timings::DEFAULT, vec![node]);
            let members = vec![member(None), member(Some("db1")), member(Some("app1"))];
            let fleet = Fleet::new(members, Some(&cluster), EventSink::discard());
            assert_eq!(fleet.members.with_machines(), places, "{transport}");
        }
    }
}
