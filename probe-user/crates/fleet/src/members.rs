//! The agents of a cluster, and which of them can enter which node.

use std::{
    cell::LazyCell,
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use netsplit_base::{errors::in_a_line, threads::at_once};
use netsplit_cut::{cut::Connections, probe::ProbeHosts};
use netsplit_protocol::{
    agent::{Agent, Answer, Counted, RefusalReason, Refused, Request, StopCheck, TO_THE_END},
    cut::{CutId, CutRehearsal},
    events::{ClockOffset, EventSink},
};
use netsplit_spec::{
    cluster::{Inventory, Misplaced, Node, SshHost, Target},
    proof::{EdgeProbe, PlannedProbe, ProbeMet},
};

use super::{Remote, kubernetes::PodAgents, session::Order};

/// The client's and the server's end of a TCP connection.
pub(super) type Ends = (SocketAddr, SocketAddr);

/// An agent, and the host that it works on.
pub struct FleetMember {
    /// `None` for this machine.
    pub(super) host: Option<Target>,
    pub(super) agent: Arc<dyn Connected>,
    /// Whether it has machines of the inventory. Otherwise it needs no privileges.
    pub(super) has_machines: bool,
}

/// An agent, with what a connection knows of its host.
pub(super) trait Connected: Agent + Send {
    /// Compares the clocks, and returns how far the host's is ahead.
    fn compare_clocks(&self) -> Result<ClockOffset, Refused>;

    /// Returns what distinguishes this boot of the host from all others.
    fn boot(&self) -> String;

    /// Returns whether the host answers, as far as this is known.
    fn answers(&self) -> bool {
        true
    }

    /// Returns the SSH connections to the agent, as its host sees them.
    fn way_in(&self) -> Vec<Ends> {
        Vec::new()
    }

    /// Returns the addresses of a host that netsplit enters over SSH. The host is asked until it has answered once.
    fn addresses(&self) -> Vec<IpAddr> {
        Vec::new()
    }

    /// Returns the `ssh` process on this machine that leads to the agent.
    fn client_process(&self) -> Option<u32> {
        None
    }

    /// Waits until the host has rebooted, opens a new session, and watches again. Returns how long that took, or `None` if the agent has
    /// waited itself.
    fn come_back(&self, _limit: Duration, _stop: &StopCheck<'_>) -> Result<Option<Duration>, Refused> {
        Ok(None)
    }

    /// Ends the session, because its jump host reboots. The record says from when on the host is not watched.
    fn hang_up(&self) {}

    /// Opens a new session after that, and watches again.
    fn reconnect(&self, _limit: Duration, _stop: &StopCheck<'_>) -> Result<(), Refused> {
        Ok(())
    }
}

/// The agent of this machine, whose clock is the controller's.
struct Here<A>(A);

impl<A: Agent> Agent for Here<A> {
    fn rehearse_cut(&self, cut: &CutRehearsal) -> Result<(), Refused> {
        self.0.rehearse_cut(cut)
    }

    fn ask(&self, request: Request, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        self.0.ask(request, stop)
    }
}

impl<A: Agent + Send> Connected for Here<A> {
    fn compare_clocks(&self) -> Result<ClockOffset, Refused> {
        Ok(ClockOffset::default())
    }

    fn boot(&self) -> String {
        netsplit_agent::boot()
    }
}

/// A member without a fleet.
struct Alone(FleetMember);

impl Agent for Alone {
    fn ask(&self, request: Request, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        self.0.agent.ask(request, stop)
    }
}

impl FleetMember {
    /// The agent of this machine.
    pub fn here(agent: impl Agent + Send + 'static) -> Self {
        Self { host: None, agent: Arc::new(Here(agent)), has_machines: true }
    }

    /// The agent of another host.
    pub fn on(host: SshHost, agent: Remote) -> Self {
        Self { host: Some(Target::Ssh(host)), agent: Arc::new(agent), has_machines: true }
    }

    /// Starts the agent of another host or of a pod, as [`Remote::connect`] does. With `patience`, gives up if the host does not accept the
    /// connection within that time.
    pub fn connect(
        host: &Target,
        cluster: Option<Inventory>,
        runs: bool,
        events: EventSink,
        patience: Option<Duration>,
    ) -> Result<Self, Refused> {
        let order = Order { host: host.clone(), duty: None, cluster, runs, events };
        let agent: Arc<dyn Connected> = match host.pod() {
            Some(pod) => Arc::new(PodAgents::open(pod, order)?),
            None => Arc::new(Remote::open(order, patience)?),
        };
        Ok(Self { host: Some(host.clone()), agent, has_machines: true })
    }

    /// Returns the agent.
    pub fn agent(&self) -> &dyn Agent {
        &*self.agent
    }

    /// Returns the agent, for a command that needs no other.
    pub fn into_agent(self) -> Box<dyn Agent> {
        Box::new(Alone(self))
    }

    /// Returns whether the host answers, as far as this is known.
    pub fn answers(&self) -> bool {
        self.agent.answers()
    }

    pub(super) fn ask<T>(&self, request: Request, stop: &StopCheck<'_>) -> Result<T, Refused>
    where
        Answer: TryInto<T>,
    {
        let agent: &dyn Agent = &*self.agent;
        agent.call(request, stop)
    }

    pub(super) fn name(&self) -> String {
        self.host.as_ref().map_or_else(|| "this machine".to_owned(), Target::host_name)
    }
}

/// All agents of a cluster.
pub(super) struct FleetMembers(pub(super) Vec<FleetMember>);

impl FleetMembers {
    /// Returns the place of the member that can enter a target.
    pub(super) fn place_of(&self, target: &Target) -> Result<usize, Refused> {
        let host = Some(target).filter(|target| !target.is_here());
        let place = self.0.iter().position(|member| member.host.as_ref() == host);
        place
            .ok_or_else(|| Refused::of(RefusalReason::Namespace, format!("there is no agent for `{target}`")))
    }

    pub(super) fn of(&self, target: &Target) -> Result<&FleetMember, Refused> {
        self.place_of(target).map(|place| &self.0[place])
    }

    /// Returns the places of all members.
    pub(super) fn all(&self) -> Vec<usize> {
        (0..self.0.len()).collect()
    }

    /// Returns the places of the members that have machines of the inventory.
    pub(super) fn with_machines(&self) -> Vec<usize> {
        (0..self.0.len()).filter(|&place| self.0[place].has_machines).collect()
    }

    /// Asks for the addresses that [`Self::behind`] needs, because a host may give no answer later.
    pub(super) fn learn_addresses(&self) {
        let over_ssh: Vec<_> = self.0.iter().filter(|member| !member.agent.way_in().is_empty()).collect();
        if over_ssh.len() > 1 {
            at_once(over_ssh, |member| member.agent.addresses());
        }
    }

    /// Returns the members that are reached through this one, each with its connection.
    pub(super) fn behind(
        &self,
        jump_host: &FleetMember,
        open: &mut Connections,
    ) -> Vec<(&FleetMember, Ends)> {
        let entered: Vec<IpAddr> = jump_host.agent.way_in().iter().map(|(_, server)| server.ip()).collect();
        if entered.is_empty() {
            return Vec::new();
        }
        let addresses = LazyCell::new(|| jump_host.agent.addresses());
        let mut through = |&(client, server): &Ends| {
            if entered.contains(&server.ip()) {
                return false;
            }
            if entered.contains(&client.ip()) {
                return true;
            }
            // Two hosts can have the same inner address. The controller's connections are the jump host's only if it is the same host.
            let is_of_other_host =
                open.begins_here(client) && jump_host.agent.boot() != netsplit_agent::boot();
            !is_of_other_host && addresses.contains(&client.ip())
        };
        let mut way = |member: &FleetMember| member.agent.way_in().into_iter().find(&mut through);
        self.0.iter().filter_map(|member| Some((member, way(member)?))).collect()
    }

    /// Asks some members at the same time.
    pub(super) fn these<T: Send>(
        &self,
        places: &[usize],
        ask: impl Fn(usize, &FleetMember) -> T + Sync,
    ) -> Vec<T> {
        at_once(places, |&place| ask(place, &self.0[place]))
    }

    /// Sends the same request to some members at the same time, and waits for all answers.
    pub(super) fn ask<T: Send>(&self, places: &[usize], request: &Request) -> Vec<Result<T, Refused>>
    where
        Answer: TryInto<T>,
    {
        self.these(places, |_, member| member.ask(request.clone(), TO_THE_END))
    }

    /// Asks each member about its own nodes.
    pub(super) fn locate(&self, nodes: &[Node]) -> Result<Option<Misplaced>, Refused> {
        let answers = at_once(self.split(nodes, |node| &node.transport), |(place, nodes)| {
            let nodes = nodes.into_iter().map(|(_, node)| node).collect();
            self.0[place].ask::<Option<Misplaced>>(Request::Locate(nodes), TO_THE_END)
        });
        answers.into_iter().find_map(Result::transpose).transpose()
    }

    /// Splits a list by the members that can enter the targets. What no member can enter is left out.
    fn split<T: Clone>(&self, all: &[T], target: impl Fn(&T) -> &Target) -> BTreeMap<usize, Vec<(usize, T)>> {
        let mut split: BTreeMap<usize, Vec<(usize, T)>> = BTreeMap::new();
        for (index, one) in all.iter().enumerate() {
            if let Ok(place) = self.place_of(target(one)) {
                split.entry(place).or_default().push((index, one.clone()));
            }
        }
        split
    }
}

impl ProbeHosts for FleetMembers {
    fn count(&self, cut: &CutId, servers: Vec<Target>) -> Counted {
        let servers = self.split(&servers, |server| server);
        let counted: Vec<Result<Counted, _>> = self.these(&self.with_machines(), |place, member| {
            let servers =
                servers.get(&place).into_iter().flatten().map(|(_, server)| server.clone()).collect();
            member.ask(Request::Count { cut: cut.clone(), servers }, TO_THE_END)
        });
        // The counters of a host that does not answer are missing, so the edges of its rules stay unknown.
        counted.into_iter().flatten().fold(Counted::default(), |mut all, one| {
            all.hits.extend(one.hits);
            all.without_link.extend(one.without_link);
            all
        })
    }

    fn probe(&self, probes: Vec<PlannedProbe>) -> Vec<ProbeMet> {
        let mut met = vec![ProbeMet::Failed("no agent is where the probe starts".to_owned()); probes.len()];
        let split = self.split(&probes, |probe| &probe.from);
        let places: Vec<_> = split.keys().copied().collect();
        let answers = self.these(&places, |place, member| {
            let probes = split[&place].iter().map(|(_, probe)| probe.clone()).collect();
            member.ask::<Vec<ProbeMet>>(Request::Probe(probes), TO_THE_END)
        });
        for (place, answer) in places.iter().zip(answers) {
            for (number, (index, _)) in split[place].iter().enumerate() {
                met[*index] = match &answer {
                    Ok(all) => all.get(number).cloned().unwrap_or(ProbeMet::NoWay),
                    Err(refused) => ProbeMet::Failed(in_a_line(refused)),
                };
            }
        }
        met
    }

    fn note(&self, cut: &CutId, probes: Vec<EdgeProbe>) {
        // Each host keeps the probes of its own rules.
        let noted = self.ask::<()>(&self.with_machines(), &Request::Note { cut: cut.clone(), probes });
        for refused in noted.into_iter().filter_map(Result::err) {
            tracing::debug!(
                refused = in_a_line(&refused),
                "`netsplit status` will not show the results of the probes"
            );
        }
    }
}
