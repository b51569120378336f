//! The scenario of a cut. A map runs it, and hands it out so that anyone can repeat the run.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use toml_edit::{Array, Value};

use super::{
    End, Flow, Layout, LeaderLoss, Link, MapHarm, Outcome, SeenFlow, Shape, Survey, flows::FIRST_EPHEMERAL,
    limits, sets::has,
};
use crate::hunt::{CutAction, longest_outage};
use netsplit_history::{Accepted, Figures};
use netsplit_protocol::{agent::Transport, events::Environment};
use netsplit_spec::{
    accept::{Accept, Limit, TimeLimit},
    clients::DeclaredClient,
    cluster::Inventory,
};

/// A cut is never shorter. A stranded place shows only after some seconds.
const SHORTEST_HOLD_S: u64 = 12;

/// The keys of a rule for what a machine sends to itself, and for its addresses that only it can reach.
const ON_LO: &str = "interfaces = [\"lo\"]\nloopback = true";
const LOCALHOST: &str = "addresses = [\"127.0.0.0/8\", \"::1\"]";

/// The times of a run, in seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Times {
    /// The longest outage that is no harm.
    pub outage_s: u64,
    /// How long the cut lasts. If clients cannot write then, it lasts up to a quarter longer.
    pub hold_s: u64,
    /// How long the run watches after the cut, at least.
    pub after_s: u64,
    /// How long the cluster may need to be healthy after that.
    pub recovery_s: u64,
}

impl Times {
    /// Returns the times for a cluster. A cut lasts as long as `hold`, if that is longer than the longest outage that is no harm.
    pub fn of(cluster: &Inventory, hold: Option<Duration>) -> Self {
        let whole = |span: Duration| span.as_secs() + u64::from(span.subsec_nanos() > 0);
        let outage_s = whole(longest_outage(cluster));
        let hold_s = outage_s.max(hold.map_or(SHORTEST_HOLD_S, whole));
        let recovery_s = match cluster.accept.recovery {
            Some(TimeLimit::AtMost(most)) => whole(most),
            // TCP finds a path again after as long as it was cut. Then a failover may follow.
            _ => hold_s + hold_s / 4 + whole(cluster.failover()) + 10,
        };
        Self { outage_s, hold_s, after_s: (whole(cluster.failover()) / 4).max(4), recovery_s }
    }

    /// Returns the times for a cut that is longer by the longest outage that is no harm.
    pub(super) fn longer(self) -> Self {
        Self { hold_s: self.hold_s + self.outage_s, recovery_s: self.recovery_s + self.outage_s, ..self }
    }

    /// Returns the longest time for which a place may be stranded, unless the inventory has a limit.
    pub(super) fn stranded_s(self) -> u64 {
        self.outage_s.min(self.hold_s * 3 / 4)
    }
}

/// A cut on the machines of one moment.
pub(super) struct CutScenario<'s> {
    pub(super) survey: &'s Survey,
    pub(super) shape: &'s Shape,
    /// The machines now, at the indices of the survey's.
    pub(super) layout: &'s Layout,
    pub(super) times: Times,
    /// How the leader is taken away under the cut, if it is.
    pub(super) then: Option<LeaderLoss>,
}

impl CutScenario<'_> {
    /// Returns the text of the scenario. With the outcome of an earlier run, it fails as long as that harm stays. With `on`, it says
    /// which lab it needs.
    pub(super) fn text(
        &self,
        cluster: &Inventory,
        seen: Option<&Outcome>,
        on: Option<&Environment>,
    ) -> String {
        let mut title = self.shape.in_words(self.survey);
        if let Shape::Flow(_, action) = self.shape {
            title = format!("{title}, by {}", action_name(*action));
        }
        let mut own = cluster.accept.clone();
        if self.then.is_some() {
            title += "; then the leader fails";
            if seen.is_some_and(|outcome| !outcome.harm.contains(&MapHarm::LostWrites)) {
                own = limits::with_last_writes(cluster);
            }
        }
        let mut parts = vec![format!("title = {}", Value::from(title))];
        parts.extend(on.and_then(lab));
        parts.push(accept_table(&limits::of_a_run(&own, self.times), seen.map(|outcome| &outcome.figures)));
        parts.extend(self.client_at_the_cut(cluster));
        parts.extend(self.guard());
        parts.push(self.steps(cluster, &own));
        parts.join("\n\n") + "\n"
    }

    fn steps(&self, cluster: &Inventory, own: &Accept) -> String {
        // A cut of a port that has changed would look harmless.
        let must_hit = matches!(self.shape, Shape::Flow(flow, _) if flow.port >= FIRST_EPHEMERAL);
        let cut =
            format!("[[step]]\nas = \"cut\"\nmust_hit = {must_hit}\n\n{}", self.rules(cluster, "step."));
        let hold = holding(self.times.hold_s, own);
        let loss = match self.then {
            None => return steps_around(&cut, &hold, self.times),
            Some(LeaderLoss::PowerOff) => "[[step]]\npower_off = true\nnode = \"@leader\"".to_owned(),
            Some(LeaderLoss::Isolation) => format!(
                "[[step]]\nas = \"isolation\"\n\n[[step.rule]]\nnode = \"@leader\"\ndirection = \"both\"\n{}",
                all_but_ssh(cluster)
            ),
        };
        if *self.shape != Shape::NO_CUT {
            return steps_around(&cut, &format!("{hold}\n\n{loss}\n\n{hold}"), self.times);
        }
        // A failover that is too slow is still the usual one.
        let hold =
            format!("{hold}\n\n[[step]]\nuntil = \"writing\"\nwithin = \"{}s\"", 2 * self.times.hold_s);
        if self.then == Some(LeaderLoss::PowerOff) {
            format!("{loss}\n\n{hold}")
        } else {
            steps_around(&loss, &hold, self.times)
        }
    }

    /// Returns a client that uses the node whose port for clients is cut. `app` may happen to use another one.
    fn client_at_the_cut(&self, cluster: &Inventory) -> Option<String> {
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
        let connect = Value::from(format!("{}{}", DeclaredClient::FIRST_NODE, self.layout.words()[index]));
        Some(format!(
            "[[clients]]\nname = \"at-the-cut\"\nconnect = {connect}\ntimeout = \"{}ms\"",
            system.timeout().as_millis()
        ))
    }

    /// Returns the step that ends the run if another node leads, for a scenario that names its machines.
    fn guard(&self) -> Option<String> {
        if self.layout.has_only_roles() {
            return None;
        }
        let leader = Value::from(&self.layout.leader()?.name);
        let machines = self.layout.0.iter().map(|machine| {
            let marks = [machine.role.name().to_owned()].into_iter().chain(machine.tags.clone());
            format!("#   {}: {}", machine.name, marks.collect::<Vec<_>>().join(", "))
                .replace(char::is_control, " ")
        });
        Some(format!(
            "# The cut names machines, which must have these roles:\n{}\n[[step]]\n{}\nnode = {leader}\nwithin = \"2s\"\nrequired = true",
            machines.collect::<Vec<_>>().join("\n"),
            self.survey.leader_is.condition()
        ))
    }

    /// Returns the rules or the topology. Their tables begin with `within`, which is empty for a policy.
    pub(super) fn rules(&self, cluster: &Inventory, within: &str) -> String {
        let all_but_ssh = format!("all_addresses = true\n{}", all_but_ssh(cluster));
        match self.shape {
            Shape::Flow(Flow { protocol: Transport::Vrrp, to: End::Machine(index), .. }, action) => {
                let node = Value::from(&self.layout.words()[*index]);
                format!(
                    "[[{within}rule]]\nnode = {node}\ndirection = \"both\"\nprotocol = \"other\"\n{}",
                    action.keys()
                )
            }
            Shape::Flow(flow, action) => {
                let (ends, protocol) = (self.ends(*flow), flow.protocol.name());
                format!("[[{within}rule]]\n{ends}\nprotocol = \"{protocol}\"\n{}", action.keys())
            }
            Shape::Links(links) => {
                let each = self
                    .sides(links)
                    .into_iter()
                    .map(|keys| format!("[[{within}rule]]\n{keys}\n{all_but_ssh}"));
                each.collect::<Vec<_>>().join("\n\n")
            }
            Shape::Site(site) => {
                format!("[[{within}topology]]\nkind = \"isolate\"\nnode = \"@site:{site}\"\n{all_but_ssh}")
            }
            Shape::Sites(one, other) => format!(
                "[[{within}topology]]\nkind = \"edge\"\nbetween = [\"@site:{one}\", \"@site:{other}\"]\n{all_but_ssh}"
            ),
        }
    }

    /// Returns the keys that say where each rule of these links is. Packets stop where they arrive, if netsplit can enter that machine.
    fn sides(&self, links: &[Link]) -> Vec<String> {
        let (words, machines) = (self.layout.words(), &self.layout.0);
        let mut sides = Vec::new();
        for own in (0..machines.len()).filter(|own| machines[*own].is_entered) {
            let others = links.iter().filter(|link| has(**link, own)).map(|(one, other)| one + other - own);
            let (entered, outside): (Vec<_>, Vec<_>) = others.partition(|other| machines[*other].is_entered);
            for (direction, peers) in [("in", entered), ("both", outside)] {
                if !peers.is_empty() {
                    let (node, peers) =
                        (Value::from(&words[own]), peers.iter().map(|it| &words[*it]).collect::<Array>());
                    sides.push(format!("node = {node}\ndirection = \"{direction}\"\npeers = {peers}"));
                }
            }
        }
        sides
    }

    /// Returns the keys of a rule that select a flow.
    fn ends(&self, flow: Flow) -> String {
        let (words, port) = (self.layout.words(), flow.port);
        let word = |end| {
            Value::from(match end {
                End::Machine(index) => words[index].clone(),
                End::Outside(address) => address.to_string(),
                End::Client | End::Everyone => "*".to_owned(),
            })
        };
        let (from, to) = (word(flow.from), word(flow.to));
        let server = match flow.to {
            End::Machine(index) if self.layout.0[index].is_entered => index,
            _ => return format!("node = {from}\ndirection = \"out\"\npeers = [{to}]\npeer_ports = [{port}]"),
        };
        // A system's commands use `lo`, too. So a cut takes only the addresses there that the cluster uses.
        let is_used = |how: fn(&SeenFlow) -> bool| {
            self.survey.flows.iter().any(|seen| {
                let first = End::Machine(self.layout.class(server));
                seen.flow.representative(self.layout) == Flow { from: first, to: first, ..flow } && how(seen)
            })
        };
        let spared = if is_used(|seen| seen.to_localhost) {
            String::new()
        } else {
            format!("\nexcept = [{{ {LOCALHOST} }}]")
        };
        let peers = match flow.from {
            End::Everyone => format!("loopback = true{spared}"),
            End::Client => format!("except = [{{ peers = {} }}]", words.iter().collect::<Array>()),
            _ if !flow.is_on_lo() => format!("peers = [{from}]\nall_addresses = true"),
            _ if is_used(|seen| seen.to_other_address) => format!("{ON_LO}{spared}"),
            _ => format!("{ON_LO}\n{LOCALHOST}"),
        };
        format!("node = {to}\nports = [{port}]\n{peers}")
    }
}

fn all_but_ssh(cluster: &Inventory) -> String {
    let ssh: Array = cluster.ssh_ports().into_iter().map(i64::from).collect();
    format!(
        "protocol = \"any\"\naction = \"drop\"\n\
         except = [{{ protocol = \"tcp\", ports = {ssh} }}, {{ protocol = \"tcp\", peer_ports = {ssh} }}]"
    )
}

/// Returns all steps of a run, from the step of its cut and those that follow while it holds.
pub(super) fn steps_around(cut: &str, under_the_cut: &str, times: Times) -> String {
    let steps = [
        "# Normal operation first, for comparison.\n[[step]]\nwait = \"1s\"",
        cut,
        under_the_cut,
        "[[step]]\nrevert = true",
        &format!("# A node that comes back can do harm, too.\n[[step]]\nwait = \"{}s\"", times.after_s),
    ];
    steps.join("\n\n")
}

/// Returns the steps that hold a cut for these seconds, and for a quarter more if clients cannot write then. The
/// inventory's `own` limits for a split brain and a stranded place can need longer.
pub(super) fn holding(seconds: u64, own: &Accept) -> String {
    let is_set = |limit: &Limit| limit.set_in(own).is_some_and(|most| most > 0.0 && most.is_finite());
    let longer = if [Limit::SPLIT_BRAIN, Limit::STRANDED].iter().any(is_set) {
        "\n\n[[step]]\nuntil = \"limits-decided\"\nwithin = \"1h\""
    } else {
        ""
    };
    format!(
        "# Time for a failover, and for writes on both sides.\n[[step]]\nwait = \"{seconds}s\"\n\n\
         [[step]]\nuntil = \"writing\"\nwithin = \"{}s\"{longer}",
        (seconds / 4).max(1)
    )
}

/// Returns the table `[accept]`. With the limits that a run has broken, the scenario fails as long as the cut does that harm.
pub(super) fn accept_table(limits: &Accept, seen: Option<&Figures>) -> String {
    let mut lines = vec!["[accept]".to_owned()];
    for limit in Limit::ALL {
        let broken = seen.into_iter().flat_map(Figures::all).find(|(kind, figure)| {
            figure.accepted == Accepted::No && kind.row().limit.is_some_and(|own| own.key == limit.key)
        });
        lines.extend(limit.set_in(limits).or_else(|| broken?.1.limit).map(|most| limit.line(most)));
    }
    lines.extend(limits.stranded_optional.map(|is_optional| format!("stranded_optional = {is_optional}")));
    lines.extend(limits.because.iter().map(|because| format!("because = {}", Value::from(because))));
    lines.join("\n")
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
    fn condition(self) -> &'static str {
        match self {
            Self::Writable => "until = \"inside\"\nwritable = true",
            Self::Leader => "until = \"role\"\nis = \"leader\"",
            Self::Peer => "until = \"role\"\nis = \"peer\"",
        }
    }
}

/// Returns the table that makes the same lab again, if the runs were on one.
fn lab(on: &Environment) -> Option<String> {
    let lab = on.lab.as_ref()?;
    let mut keys = Vec::new();
    if on.system.is_none() {
        keys.push(format!("local = \"{}\"\npatroni = {}", lab.local, Value::from(&lab.patroni)));
    }
    if on.setup().watchdog == Some(true) {
        keys.push("watchdog = true".to_owned());
    }
    if !lab.set.is_empty() {
        keys.push(format!("set = {}", lab.set.iter().collect::<Array>()));
    }
    if keys.is_empty() { None } else { Some(format!("[lab]\n{}", keys.join("\n"))) }
}

/// Returns the word that a rule has for an action of a map.
pub fn action_name(action: CutAction) -> &'static str {
    match action {
        CutAction::Reject => "reject",
        CutAction::Reset => "reset",
        _ => "drop",
    }
}
