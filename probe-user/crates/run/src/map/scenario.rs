//! The scenario of a cut. A map runs it, and hands it out so that anyone can repeat the run.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    End, Flow, Layout, LeaderLoss, Link, MapOutcome, SeenFlow, Shape, Survey, flows::FIRST_EPHEMERAL,
    sets::has,
};
use crate::{
    hunt::CutAction,
    policy_run::{RunTimes, holding, limits},
};
use netsplit_history::{Accepted, Figures, Harm};
use netsplit_protocol::{agent::Transport, events::Environment};
use netsplit_scenario::{
    Condition, LabNeeds,
    draft::{
        DraftClient, DraftEnds, DraftException, DraftLoopback, DraftPorts, DraftRule, DraftRules, DraftSpan,
        DraftStep, DraftStepKind, RequiredState, ScenarioDraft,
    },
};
use netsplit_spec::{
    accept::Accept,
    clients::DeclaredClient,
    cluster::Inventory,
    policy::{Direction, Port, PortRange, Protocol, Role},
};

/// A cut on the machines of one moment.
pub(super) struct CutScenario<'s> {
    pub(super) survey: &'s Survey,
    pub(super) shape: &'s Shape,
    /// The machines now, at the indices of the survey's.
    pub(super) layout: &'s Layout,
    pub(super) times: RunTimes,
    /// How the leader is taken away under the cut, if it is.
    pub(super) then: Option<LeaderLoss>,
}

impl CutScenario<'_> {
    /// Returns the scenario. With the outcome of an earlier run, it fails as long as that harm stays. With `on`, it says which lab it
    /// needs.
    pub(super) fn draft(
        &self,
        cluster: &Inventory,
        seen: Option<&MapOutcome>,
        on: Option<&Environment>,
    ) -> ScenarioDraft {
        let mut title = self.shape.in_words(self.survey);
        if let Shape::Flow(_, action) = self.shape {
            title = format!("{title}, by {}", action_name(*action));
        }
        let mut own = cluster.accept.clone();
        if self.then.is_some() {
            title += "; then the leader fails";
            if seen.is_some_and(|outcome| !outcome.has_harm(Harm::WrongData)) {
                own = limits::with_last_writes(cluster);
            }
        }
        let mut accept = limits::of_a_run(&own, self.times);
        if let Some(outcome) = seen {
            add_broken_limits(&mut accept, &outcome.figures);
        }
        ScenarioDraft {
            title,
            lab: on.map_or_default(lab),
            accept,
            clients: self.client_at_the_cut(cluster).into_iter().collect(),
            steps: self.guard().into_iter().chain(self.steps(cluster, &own)).collect(),
            ..ScenarioDraft::default()
        }
    }

    fn steps(&self, cluster: &Inventory, own: &Accept) -> Vec<DraftStep> {
        // A cut of a port that has changed would look harmless.
        let must_hit = matches!(self.shape, Shape::Flow(flow, _) if flow.port >= FIRST_EPHEMERAL);
        let hold = holding(self.times.hold_s, own);
        let mut faults = Vec::new();
        if *self.shape != Shape::NO_CUT {
            faults.push(cut("cut", must_hit, self.rules(cluster)));
            faults.extend(hold.clone());
        }
        let Some(loss) = self.then else { return self.times.steps_around(faults) };
        faults.push(match loss {
            LeaderLoss::PowerOff => DraftStep::power_off_the_leader(),
            LeaderLoss::Isolation => cut(
                "isolation",
                true,
                vec![all_but_ssh(DraftEnds::around(Role::Leader.to_string()), cluster)],
            ),
        });
        faults.extend(hold);
        if *self.shape == Shape::NO_CUT {
            // A failover that is too slow is still the usual one.
            faults
                .push(DraftStep::until(Condition::Writing, DraftSpan::whole_seconds(2 * self.times.hold_s)));
            if loss == LeaderLoss::PowerOff {
                return faults;
            }
        }
        self.times.steps_around(faults)
    }

    /// Returns a client that uses the node whose port for clients is cut. `app` may happen to use another one.
    fn client_at_the_cut(&self, cluster: &Inventory) -> Option<DraftClient> {
        let Shape::Flow(Flow { from: End::Client | End::Everyone, to: End::Machine(index), port, .. }, _) =
            *self.shape
        else {
            return None;
        };
        let is_of_clients =
            self.survey.flows.iter().any(|seen| (seen.flow.from, seen.flow.port) == (End::Client, port));
        let system = cluster.system.as_ref()?;
        if !is_of_clients || system.write.is_none() || !self.layout.0[index].role.is_node() {
            return None;
        }
        let connect = format!("{}{}", DeclaredClient::FIRST_NODE, self.layout.words()[index]);
        Some(DraftClient { name: "at-the-cut", connect, timeout: system.timeout() })
    }

    /// Returns the step that ends the run if another node leads, for a scenario that names its machines.
    fn guard(&self) -> Option<DraftStep> {
        if self.layout.has_only_roles() {
            return None;
        }
        let node = Role::Name(self.layout.leader()?.name.clone());
        let mut lines = vec!["The cut names machines, which must have these roles:".to_owned()];
        for machine in &self.layout.0 {
            let marks = [&[machine.role.name().to_owned()], &machine.tags[..]].concat();
            lines.push(format!("  {}: {}", machine.name, marks.join(", ")).replace(char::is_control, " "));
        }
        let step = DraftStepKind::Require { node, state: self.survey.leader_is.state(), why: None };
        Some(DraftStep::from(step).explained(lines.join("\n")))
    }

    /// Returns the rules or the topology of the cut.
    pub(super) fn rules(&self, cluster: &Inventory) -> Vec<DraftRule> {
        let of_site = |name| format!("@site:{name}");
        let ends = match self.shape {
            Shape::Flow(flow, action) => return vec![action.taken_by(self.rule_of_flow(*flow))],
            Shape::Links(links) => self.sides(links),
            Shape::Site(site) => vec![DraftEnds::Isolate { node: of_site(site), from: None }],
            Shape::Sites(one, other) => vec![DraftEnds::Edge([one, other].map(of_site))],
        };
        ends.into_iter()
            .map(|ends| DraftRule { all_addresses: Some(true), ..all_but_ssh(ends, cluster) })
            .collect()
    }

    /// Returns where each rule of these links is. Packets stop where they arrive, if netsplit can enter that machine.
    fn sides(&self, links: &[Link]) -> Vec<DraftEnds> {
        let (words, machines) = (self.layout.words(), &self.layout.0);
        let mut sides = Vec::new();
        for own in (0..machines.len()).filter(|own| machines[*own].is_entered) {
            let others = links.iter().filter(|link| has(**link, own)).map(|(one, other)| one + other - own);
            let (entered, outside): (Vec<_>, Vec<_>) = others.partition(|other| machines[*other].is_entered);
            for (direction, peers) in [(Direction::In, entered), (Direction::Both, outside)] {
                if !peers.is_empty() {
                    let peers = peers.iter().map(|peer| words[*peer].clone()).collect();
                    sides.push(DraftEnds::Node { node: words[own].clone(), direction, peers });
                }
            }
        }
        sides
    }

    /// Returns the rule that drops a flow.
    fn rule_of_flow(&self, flow: Flow) -> DraftRule {
        let words = self.layout.words();
        let [from, to] = [flow.from, flow.to].map(|end| match end {
            End::Machine(index) => words[index].clone(),
            End::Outside(address) => address.to_string(),
            End::Client | End::Everyone => Role::All.to_string(),
        });
        let protocol = match flow.protocol {
            Transport::Tcp => Protocol::Tcp,
            Transport::Udp => Protocol::Udp,
            Transport::Vrrp => {
                return DraftRule { protocol: Protocol::Other, ..DraftRule::dropping(DraftEnds::around(to)) };
            }
        };
        let port = Port::Range(PortRange { first: flow.port, last: flow.port });
        let server = match flow.to {
            End::Machine(index) if self.layout.0[index].is_entered => index,
            _ => {
                let ends = DraftEnds::Node { node: from, direction: Direction::Out, peers: vec![to] };
                return DraftRule { protocol, ports: DraftPorts::OfPeers(port), ..DraftRule::dropping(ends) };
            }
        };
        let arriving_from = |peers| {
            let ends = DraftEnds::Node { node: to, direction: Direction::In, peers };
            DraftRule { protocol, ports: DraftPorts::Own(port), ..DraftRule::dropping(ends) }
        };
        // A system's commands use `lo`, too. So a cut takes only the addresses there that the cluster uses.
        let is_used = |how: fn(&SeenFlow) -> bool| {
            self.survey.flows.iter().any(|seen| {
                let first = End::Machine(self.layout.class(server));
                seen.flow.representative(self.layout) == Flow { from: first, to: first, ..flow } && how(seen)
            })
        };
        let spared =
            if is_used(|seen| seen.to_localhost) { Vec::new() } else { vec![DraftException::Localhost] };
        let (loopback, except) = match flow.from {
            End::Everyone => (DraftLoopback::Included, spared),
            End::Client => (DraftLoopback::Spared, vec![DraftException::Peers(words)]),
            _ if !flow.is_on_lo() => {
                return DraftRule { all_addresses: Some(true), ..arriving_from(vec![from]) };
            }
            _ if is_used(|seen| seen.to_other_address) => (DraftLoopback::Only, spared),
            _ => (DraftLoopback::OnlyLocalhost, Vec::new()),
        };
        DraftRule { loopback, except, ..arriving_from(Vec::new()) }
    }
}

fn cut(name: &str, must_hit: bool, rules: Vec<DraftRule>) -> DraftStep {
    DraftStepKind::Cut { name: Some(name.to_owned()), must_hit, rules: DraftRules::Own(rules) }.into()
}

fn all_but_ssh(ends: DraftEnds, cluster: &Inventory) -> DraftRule {
    let ssh: Vec<_> = cluster.ssh_ports().into_iter().collect();
    let except = vec![DraftException::TcpPorts(ssh.clone()), DraftException::TcpPortsOfPeers(ssh)];
    DraftRule { except, ..DraftRule::dropping(ends) }
}

/// Adds the limits that a run has broken and the table lacks. The scenario then fails as long as the cut does that harm.
fn add_broken_limits(accept: &mut Accept, seen: &Figures) {
    for (kind, figure) in seen.all() {
        if figure.accepted == Accepted::No
            && let (Some(limit), Some(most)) = (kind.row().limit, figure.limit)
            && limit.set_in(accept).is_none()
        {
            limit.set(accept, most);
        }
    }
}

/// What the leader of a cluster says of itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LeaderIs {
    /// Its PostgreSQL is writable.
    Writable,
    /// Its command `role` prints `leader`.
    Leader,
    /// Its command `role` prints `peer`.
    Peer,
}

impl LeaderIs {
    fn state(self) -> RequiredState {
        match self {
            Self::Writable => RequiredState::Writable,
            Self::Leader => RequiredState::Leader,
            Self::Peer => RequiredState::Peer,
        }
    }
}

/// Returns what makes the same lab again, if the runs were on one.
fn lab(on: &Environment) -> LabNeeds {
    let mut needs = LabNeeds::default();
    let Some(lab) = &on.lab else { return needs };
    if on.system.is_none() {
        needs.local = lab.local;
        needs.patroni.clone_from(&lab.patroni);
    }
    if on.setup().watchdog == Some(true) {
        needs.watchdog = Some(true);
    }
    needs.set.clone_from(&lab.set);
    needs
}

/// Returns the word that a rule has for an action of a map.
pub fn action_name(action: CutAction) -> &'static str {
    match action {
        CutAction::Reject => "reject",
        CutAction::Reset => "reset",
        _ => "drop",
    }
}
