//! Computes from the compiled tables which node reaches which. Pure.

use std::{collections::BTreeMap, fmt};

use probe_ebpf::{
    abi::{Carries, Way},
    decode::{Packet, protocol},
};
use schemars::JsonSchema;
use serde::Serialize;

use super::Party;
use netsplit_base::clock::BootInstant;
use netsplit_spec::{
    cluster::Target,
    policy::{Action, NodePlan, Plan, PlannedRule, PortRange, Protocol},
    tables::{CompileError, PacketContext, PacketQuery, Tables},
};

/// What happens to packets from one caller to one peer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cell {
    /// Packets that open a connection; for protocols other than TCP, any packet.
    pub new: Effect,
    /// Packets of an open connection.
    pub open: Effect,
}

/// The action for packets of one kind.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Effect {
    /// The first rule that stops the packets, or else the first that matches.
    pub hit: Option<MatchedRule>,
    /// The next rule, for packets that the first does not match, if it matches only some.
    pub otherwise: Option<MatchedRule>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MatchedRule {
    pub action: Action,
    /// Whether the rule matches the answer; the request itself arrives.
    pub answer: bool,
    /// Which packets match, if not all, and what later cuts do to the packets that the rule lets through.
    pub only: Option<String>,
}

/// The cell for each caller and each peer, in the order of the parties.
pub type Matrix = Vec<Vec<Cell>>;

/// Which party reaches which, for classes of traffic with the same result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reachability {
    pub classes: Vec<Class>,
    /// With the cuts that are in force now.
    pub before: Matrix,
    /// With the plan as well.
    pub after: Matrix,
}

/// Returns which party reaches which before and after a plan, for each class of traffic that it names. `in_force` has
/// the rules of one cut that is enforced already, in order, for each target.
pub fn reach(
    plan: &Plan,
    parties: &[Party],
    in_force: &BTreeMap<Target, Vec<PlannedRule>>,
) -> Result<Vec<Reachability>, CompileError> {
    let cut = |(target, rules): (&Target, &Vec<_>)| NodePlan {
        node: target.to_string(),
        target: target.clone(),
        rules: rules.clone(),
    };
    reach_after_cuts(plan, parties, &in_force.iter().map(cut).collect::<Vec<_>>())
}

/// Does the same for several cuts in force, which add up. `in_force` has an entry for each cut on each node, the earliest first.
pub fn reach_after_cuts(
    plan: &Plan,
    parties: &[Party],
    in_force: &[NodePlan],
) -> Result<Vec<Reachability>, CompileError> {
    let cuts: Vec<_> = in_force.iter().chain(&plan.nodes).map(|node| (&node.target, &node.rules)).collect();
    let (before, after) = (Judge::new(&cuts[..in_force.len()])?, Judge::new(&cuts)?);
    let mut reached: Vec<Reachability> = Vec::new();
    for class in classes(plan.nodes.iter().flat_map(|node| &node.rules)) {
        let (before, after) = (matrix_of(&before, parties, class), matrix_of(&after, parties, class));
        match reached.iter_mut().find(|reach| reach.before == before && reach.after == after) {
            Some(alike) => alike.classes.push(class),
            None => reached.push(Reachability { classes: vec![class], before, after }),
        }
    }
    Ok(reached)
}

/// Which host reaches which, for kinds of traffic with the same result.
#[derive(Debug, JsonSchema, Serialize)]
pub struct ReachTable {
    /// The kinds of traffic in words, such as `tcp 5432`.
    classes: Vec<String>,
    /// The result with the cuts in force on this machine, such as `ok` or `drop`: by the calling host, then by the called host.
    before: Rows,
    /// The result with the cuts in force and this policy, such as `ok` or `drop`: by the calling host, then by the called host.
    after: Rows,
}

/// The result by caller and by peer.
type Rows = BTreeMap<String, BTreeMap<String, String>>;

/// Returns the matrix before and after for JSON.
pub fn reach_tables(reached: &[Reachability], parties: &[Party]) -> Vec<ReachTable> {
    let rows = |matrix: &Matrix| -> Rows {
        let rows = parties.iter().zip(matrix).map(|(from, row)| {
            let met = parties.iter().zip(row).filter(|(to, _)| from.target.is_some() || to.target.is_some());
            (from.name.clone(), met.map(|(to, cell)| (to.name.clone(), cell.to_string())).collect())
        });
        rows.collect()
    };
    let one = |reach: &Reachability| ReachTable {
        classes: reach.classes.iter().map(ToString::to_string).collect(),
        before: rows(&reach.before),
        after: rows(&reach.after),
    };
    reached.iter().map(one).collect()
}

/// Returns which party reaches which under these rules, for one class of traffic.
#[cfg(test)]
pub(super) fn matrix(
    rules: &BTreeMap<Target, Vec<PlannedRule>>,
    parties: &[Party],
    class: Class,
) -> Result<Matrix, CompileError> {
    Ok(matrix_of(&Judge::new(&rules.iter().collect::<Vec<_>>())?, parties, class))
}

/// Returns what a plan does to each of these connections: from a party, to a port of TCP of a party.
pub(super) fn cells(plan: &Plan, connections: &[(Party, Party, u16)]) -> Result<Vec<Cell>, CompileError> {
    let judge = Judge::new(&plan.nodes.iter().map(|node| (&node.target, &node.rules)).collect::<Vec<_>>())?;
    let class = |port| Class {
        protocol: protocol::TCP,
        ports: Some(PortRange { first: port, last: port }),
        alone: false,
    };
    Ok(connections.iter().map(|(from, to, port)| judge.cell(from, to, class(*port))).collect())
}

fn matrix_of(judge: &Judge<'_>, parties: &[Party], class: Class) -> Matrix {
    parties.iter().map(|from| parties.iter().map(|to| judge.cell(from, to, class)).collect()).collect()
}

/// The compiled rules of each cut on each target.
struct Judge<'r> {
    rules: Vec<&'r PlannedRule>,
    callers_port: u16,
    places: Vec<(&'r Target, Compiled<'r>)>,
}

/// The compiled rules of one target.
pub struct Compiled<'r> {
    rules: &'r [PlannedRule],
    tables: Tables,
}

impl<'r> Compiled<'r> {
    pub fn new(rules: &'r [PlannedRule]) -> Result<Self, CompileError> {
        Ok(Self { rules, tables: Tables::in_force(rules)? })
    }

    /// Returns the rule that decides a packet. All interfaces except `lo` count as one.
    pub fn rule(&self, packet: &Packet, context: &PacketContext) -> Option<&'r PlannedRule> {
        let rank = self.tables.decide(packet, context, BootInstant::default())?;
        self.rules.get(self.tables.ruleset.entries[rank].counter as usize)
    }
}

impl<'r> Judge<'r> {
    fn new(cuts: &[(&'r Target, &'r Vec<PlannedRule>)]) -> Result<Self, CompileError> {
        let places = cuts.iter().map(|&(target, rules)| Ok((target, Compiled::new(rules)?)));
        let places = places.collect::<Result<_, _>>()?;
        let rules: Vec<_> = cuts.iter().flat_map(|&(_, rules)| rules).collect();
        Ok(Self { callers_port: unnamed(&rules, CALLERS), rules, places })
    }

    fn cell(&self, from: &Party, to: &Party, class: Class) -> Cell {
        let effect = |request, answer| {
            let [hit, otherwise] = [true, false]
                .map(|narrowed_hit| sum(&self.journey(from, to, class, [request, answer], narrowed_hit)));
            match (&hit, &otherwise) {
                (Some(some), Some(rest))
                    if some == rest
                        || some.action.stops()
                            && (some.action, some.answer) == (rest.action, rest.answer) =>
                {
                    Effect { hit: otherwise, otherwise: None }
                }
                _ => Effect { hit, otherwise },
            }
        };
        let (first, later) = match class.protocol {
            protocol::TCP => (Carries::TcpNew, Carries::TcpEstablished),
            protocol::UDP => (Carries::Udp, Carries::Udp),
            _ => (Carries::Icmp, Carries::Icmp),
        };
        Cell { new: effect(first, later), open: effect(later, later) }
    }

    /// Follows a request and its answer, and returns the first rule that matches in each cut on their way.
    fn journey(
        &self,
        from: &Party,
        to: &Party,
        class: Class,
        [request, answer]: [Carries; 2],
        narrowed_hit: bool,
    ) -> Vec<MatchedRule> {
        let (client, server) = ((from, self.callers_port), (to, class.port(&self.rules)));
        let hop = |(at, own_port): (&Party, u16), way, (peer, peer_port): (&Party, u16), is_answer: bool| {
            let context = PacketContext {
                way,
                peer: peer.address,
                own: Some(at.address),
                loopback: from == to || from.target.is_some() && from.target == to.target,
                narrowed_hit,
            };
            let carries = if is_answer { answer } else { request };
            let query = PacketQuery { context, carries, ports: Some((own_port, peer_port)) };
            let cuts = self.places.iter().filter(|(target, _)| Some(*target) == at.target.as_ref());
            let matched = |rule: &PlannedRule| {
                let only =
                    (!rule.narrowing.is_open()).then(|| rule.narrowing.of_own_packets().phrases().join(", "));
                MatchedRule { action: rule.action, answer: is_answer, only }
            };
            let mut packet = query.packet();
            if request == Carries::TcpNew {
                packet.tcp_flags |= probe_ebpf::decode::tcp_flag::SYN;
            }
            cuts.filter_map(|(_, cut)| cut.rule(&packet, &context)).map(matched).collect::<Vec<_>>()
        };
        [
            hop(client, Way::Egress, server, false),
            hop(server, Way::Ingress, client, false),
            hop(server, Way::Egress, client, true),
            hop(client, Way::Ingress, server, true),
        ]
        .concat()
    }
}

/// Returns the first of these rules that stops packets. If none does, returns the first one, with a note of the other actions.
fn sum(met: &[MatchedRule]) -> Option<MatchedRule> {
    if let Some(stop) = met.iter().find(|rule| rule.action.stops()) {
        return Some(stop.clone());
    }
    let first = met.first()?;
    let mut notes: Vec<_> = first.only.iter().cloned().collect();
    for later in met.iter().filter(|later| later.action != first.action) {
        let note = format!("then {}{}", later.action, if later.only.is_some() { " of some" } else { "" });
        if !notes.contains(&note) {
            notes.push(note);
        }
    }
    Some(MatchedRule { only: (!notes.is_empty()).then(|| notes.join(", ")), ..first.clone() })
}

impl fmt::Display for MatchedRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.answer, self.action) {
            (false, action) => action.fmt(f),
            (true, Action::Drop) => f.write_str("answers dropped"),
            (true, Action::Reject) => f.write_str("answers rejected"),
            (true, action) => write!(f, "answers: {action}"),
        }
    }
}

impl Effect {
    /// Returns text such as `drop`, or `drop (new only, 30 % of them), else reset`.
    fn in_words(&self, which: Option<&str>) -> String {
        let Some(hit) = &self.hit else { return "ok".to_owned() };
        let notes: Vec<&str> = which.into_iter().chain(hit.only.as_deref()).collect();
        let notes = if notes.is_empty() { String::new() } else { format!(" ({})", notes.join(", ")) };
        let otherwise = self.otherwise.as_ref().map_or(String::new(), |hit| match &hit.only {
            Some(notes) => format!(", else {hit} ({notes})"),
            None => format!(", else {hit}"),
        });
        format!("{hit}{notes}{otherwise}")
    }
}

/// Prints text such as `ok`, `drop`, `answers dropped` or `drop (new only)`.
impl fmt::Display for Cell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ok = Effect::default();
        f.write_str(&match (&self.new, &self.open) {
            (new, open) if new == open => new.in_words(None),
            (new, open) if *open == ok => new.in_words(Some("new only")),
            (new, open) if *new == ok => open.in_words(Some("established only")),
            (new, open) => format!("{}, {}", new.in_words(Some("new")), open.in_words(Some("established"))),
        })
    }
}

/// Traffic that a plan's rules treat alike.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Class {
    /// The IP protocol number: TCP, UDP, or ICMP for all others.
    pub protocol: u8,
    /// The destination ports; `None` means any port that no rule names.
    pub ports: Option<PortRange>,
    /// Whether it is the only class of its protocol.
    alone: bool,
}

/// The ports that Linux gives to clients (`ip_local_port_range`), used unless rules name all of them.
const CALLERS: PortRange = PortRange { first: 32768, last: 60999 };

impl Class {
    fn port(self, rules: &[&PlannedRule]) -> u16 {
        self.ports.map_or_else(|| unnamed(rules, PortRange { first: 1, last: 32767 }), |ports| ports.first)
    }
}

/// Returns the first port of a range that no rule names, or the range's first port if rules name all of them.
fn unnamed(rules: &[&PlannedRule], among: PortRange) -> u16 {
    let named: Vec<PortRange> = rules.iter().flat_map(|rule| named(rule)).collect();
    let free = |port: &u16| !named.iter().any(|range| (range.first..=range.last).contains(port));
    (among.first..=among.last).find(free).unwrap_or(among.first)
}

fn named(rule: &PlannedRule) -> impl Iterator<Item = PortRange> {
    rule.ports.iter().chain(&rule.peer_ports).copied()
}

/// Returns the classes that a plan's rules name: TCP first, lower ports first.
pub(super) fn classes<'r>(rules: impl Iterator<Item = &'r PlannedRule> + Clone) -> Vec<Class> {
    let mut classes = Vec::new();
    for (number, word) in [(protocol::TCP, Protocol::Tcp), (protocol::UDP, Protocol::Udp)] {
        let mut relevant =
            rules.clone().filter(|rule| rule.protocol == word || rule.protocol == Protocol::Any);
        let ranges: Vec<PortRange> = relevant.clone().flat_map(named).collect();
        let pieces = pieces(&ranges);
        let alone = pieces.is_empty();
        let class = |ports| Class { protocol: number, ports, alone };
        classes.extend(pieces.into_iter().map(|ports| class(Some(ports))));
        if relevant.any(|rule| named(rule).next().is_none()) {
            classes.push(class(None));
        }
    }
    let mut others = rules.filter(|rule| rule.protocol == Protocol::Any && named(rule).next().is_none());
    if others.next().is_some() {
        classes.push(Class { protocol: protocol::ICMP, ports: None, alone: true });
    }
    classes
}

/// Splits the ranges at each other's ends, so that no two overlap.
fn pieces(ranges: &[PortRange]) -> Vec<PortRange> {
    let mut ends: Vec<u32> =
        ranges.iter().flat_map(|range| [u32::from(range.first), u32::from(range.last) + 1]).collect();
    ends.sort_unstable();
    ends.dedup();
    let piece = |pair: &[u32]| {
        let (first, last) = (u16::try_from(pair[0]).ok()?, u16::try_from(pair[1] - 1).ok()?);
        let piece = PortRange { first, last };
        ranges.iter().any(|range| range.contains(piece)).then_some(piece)
    };
    ends.windows(2).filter_map(piece).collect()
}

impl fmt::Display for Class {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let protocol = match self.protocol {
            protocol::TCP => "tcp",
            protocol::UDP => "udp",
            _ => return f.write_str("every other protocol"),
        };
        match self.ports {
            Some(ports) => write!(f, "{protocol} {ports}"),
            None if self.alone => f.write_str(protocol),
            None => write!(f, "{protocol} every other port"),
        }
    }
}
