//! The cuts of a map, tier by tier, the most telling first.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    End, Flow, Layout, Link, MachineRole, Survey,
    sets::{Sets, canonical, centre, grow, has, link},
};
use crate::hunt::CutAction;
use netsplit_protocol::agent::Transport;

/// A tier lists at most this many sets of links. They take more than a day on one lab.
const MOST_SETS: usize = 2000;

/// A group of cuts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Tier {
    /// Each kind of connection that netsplit saw, and each such port from everyone: by drop, reject and reset.
    Flows,
    /// Each set of one machine's links, each site, and each link between two sites: by drop.
    Links,
    /// Every other set of links: by drop.
    All,
    /// The loss of the leader, under each drop of `flows` and `links` that the cluster has survived.
    Failovers,
}

impl Tier {
    pub const EACH: [Self; 4] = [Self::Flows, Self::Links, Self::All, Self::Failovers];

    pub fn name(self) -> &'static str {
        match self {
            Self::Flows => "flows",
            Self::Links => "links",
            Self::All => "all",
            Self::Failovers => "failovers",
        }
    }
}

/// What a cut stops. Machines are named by their places in `machines`, from 0.
#[derive(Clone, Debug, PartialEq, Eq, Hash, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Shape {
    /// One kind of connection, by this action.
    Flow(Flow, CutAction),
    /// All packets on these links.
    Links(Vec<Link>),
    /// All packets between this site and the rest.
    Site(String),
    /// All packets between these two sites.
    Sites(String, String),
}

/// The cuts of a tier.
pub(super) struct TierCuts {
    pub(super) shapes: Vec<Shape>,
    /// Whether the tier has more cuts than a map lists.
    pub(super) has_more: bool,
}

impl Survey {
    /// Names the other machines, as seen from those that are cut off. They are "all others" only if no other host was seen to talk to those.
    fn all_others(&self, is_cut_off: impl Fn(usize) -> bool) -> String {
        let (mut servers, mut has_clients) = (Vec::new(), false);
        for seen in &self.flows {
            match (seen.flow.from, seen.flow.to) {
                (End::Machine(index), End::Outside(address)) if is_cut_off(index) => servers.push(address),
                (End::Client, End::Machine(index)) if is_cut_off(index) => has_clients = true,
                _ => {}
            }
        }
        servers.sort_unstable();
        servers.dedup();
        match servers[..] {
            [] if has_clients => "the other machines".to_owned(),
            [] => "all others".to_owned(),
            [only] => format!("the other machines, not {only}"),
            [first, ..] => format!("the other machines, not {first} and {} more", servers.len() - 1),
        }
    }

    /// Returns the cuts of a tier, the most telling first.
    pub(super) fn cuts(&self, tier: Tier) -> TierCuts {
        match tier {
            Tier::Flows => TierCuts { shapes: self.cuts_of_flows(), has_more: false },
            Tier::Links => self.cuts_of_tier_links(),
            Tier::All => self.cuts_of_tier_all(),
            Tier::Failovers => TierCuts { shapes: Vec::new(), has_more: false },
        }
    }

    /// Returns the cuts of sites, then those that isolate a machine, then each other set of one machine's links.
    fn cuts_of_tier_links(&self) -> TierCuts {
        let links = self.links();
        let Sets { mut sets, has_more } = grow(&self.machines, &links, is_of_one_machine, MOST_SETS);
        self.sort_most_telling_first(&mut sets);
        let mut shapes = self.cuts_of_sites();
        for set in isolations(&self.machines, &links).into_iter().chain(sets) {
            let shape = Shape::Links(set);
            if shape != Shape::NO_CUT && !shapes.contains(&shape) {
                shapes.push(shape);
            }
        }
        TierCuts { shapes, has_more }
    }

    /// Returns the sets of links that have no machine in common.
    fn cuts_of_tier_all(&self) -> TierCuts {
        let Sets { mut sets, has_more } = grow(&self.machines, &self.links(), |_| true, MOST_SETS);
        sets.retain(|set| !is_of_one_machine(set));
        self.sort_most_telling_first(&mut sets);
        TierCuts { shapes: sets.into_iter().map(Shape::Links).collect(), has_more }
    }

    /// Sorts sets by the number of their links on which netsplit saw no flow, and then by their size. A set with such a silent link most
    /// often does what it does without that link.
    fn sort_most_telling_first(&self, sets: &mut [Vec<Link>]) {
        let used = self.used_links();
        sets.sort_by_cached_key(|set| {
            let silent = set.iter().filter(|link| !used.contains(&classes(&self.machines, **link)));
            (silent.count(), set.len())
        });
    }

    /// Drop comes first for all flows, because it is the usual fault.
    fn cuts_of_flows(&self) -> Vec<Shape> {
        let mut flows: BTreeSet<_> = self.flows.iter().map(|seen| seen.flow).collect();
        // Which node a client takes first is a matter of chance. It can be the leader, which is the first machine.
        for flow in flows.clone().into_iter().filter(|flow| flow.from == End::Client) {
            if matches!(flow.to, End::Machine(index) if self.machines.0[index].role.is_replica()) {
                flows.insert(Flow { to: End::Machine(0), ..flow });
            }
        }
        for flow in flows.clone() {
            if let End::Machine(index) = flow.to
                && self.machines.0[index].is_entered
            {
                flows.insert(Flow {
                    from: End::Everyone,
                    to: End::Machine(self.machines.class(index)),
                    ..flow
                });
            }
        }
        let mut shapes = Vec::new();
        for action in [CutAction::Drop, CutAction::Reject, CutAction::Reset] {
            let possible = flows.iter().filter(|flow| match flow.protocol {
                Transport::Tcp => true,
                Transport::Udp => action != CutAction::Reset,
                Transport::Vrrp => action == CutAction::Drop,
            });
            shapes.extend(possible.map(|flow| Shape::Flow(*flow, action)));
        }
        shapes
    }

    fn cuts_of_sites(&self) -> Vec<Shape> {
        let sites: BTreeSet<_> = self.machines.0.iter().filter_map(|machine| machine.site.clone()).collect();
        let mut shapes: Vec<_> = sites.iter().cloned().map(Shape::Site).collect();
        for (index, one) in sites.iter().enumerate() {
            shapes.extend(sites.iter().skip(index + 1).map(|other| Shape::Sites(one.clone(), other.clone())));
        }
        shapes.retain(|shape| !shape.links(&self.machines).is_empty());
        shapes
    }

    /// Returns the links that netsplit can cut. If it cannot enter a machine and saw no flow of it, the address may not be the machine's own.
    pub(super) fn links(&self) -> Vec<Link> {
        let (layout, used) = (&self.machines, self.used_links());
        let is_known =
            |index: usize| layout.0[index].is_entered || used.iter().any(|it| has(*it, layout.class(index)));
        let mut links = layout.links();
        links.retain(|&(one, other)| {
            is_known(one) && is_known(other) && (layout.0[one].is_entered || layout.0[other].is_entered)
        });
        links
    }

    /// Returns the pairs of classes between which netsplit saw a flow.
    fn used_links(&self) -> BTreeSet<Link> {
        let each = self.flows.iter().filter_map(|seen| match (seen.flow.from, seen.flow.to) {
            (End::Machine(one), End::Machine(other)) if one != other => {
                Some(classes(&self.machines, (one, other)))
            }
            _ => None,
        });
        each.collect()
    }
}

fn is_of_one_machine(set: &[Link]) -> bool {
    centre(set).is_some()
}

/// Returns all `links` of each machine. The first of interchangeable machines stands for the others.
fn isolations(layout: &Layout, links: &[Link]) -> Vec<Vec<Link>> {
    let mut sets = Vec::new();
    for machine in 0..layout.0.len() {
        if layout.class(machine) == machine {
            let set: Vec<_> = links.iter().copied().filter(|link| has(*link, machine)).collect();
            sets.push(canonical(layout, &set));
        }
    }
    sets
}

fn classes(layout: &Layout, (one, other): Link) -> Link {
    link(layout.class(one), layout.class(other))
}

impl Layout {
    /// Returns each pair of machines.
    pub fn links(&self) -> Vec<Link> {
        let count = self.0.len();
        (0..count).flat_map(|one| (one + 1..count).map(move |other| (one, other))).collect()
    }

    /// Returns the name of a flow's end, without a number.
    pub fn end_in_words(&self, end: End) -> String {
        match end {
            End::Machine(index) => self.label(index),
            End::Client => "client".to_owned(),
            End::Outside(address) if address.is_ipv6() => format!("[{address}]"),
            End::Outside(address) => address.to_string(),
            End::Everyone => "*".to_owned(),
        }
    }

    /// Returns the label of a machine, with a number if the links have several that are interchangeable.
    pub fn label_among(&self, index: usize, links: &[Link]) -> String {
        let class = self.class(index);
        let is_named = |other: &usize| self.class(*other) == class && links.iter().any(|it| has(*it, *other));
        if (0..self.0.len()).filter(is_named).count() < 2 {
            return self.label(index);
        }
        let role = self.0[index].role.name();
        self.label(index).replacen(role, &format!("{role} {}", index - class + 1), 1)
    }

    /// Names the other ends of one machine's links. Interchangeable ones are counted.
    fn counted(&self, own: usize, others: &[usize]) -> String {
        let mut parts = Vec::new();
        for same in others.chunk_by(|one, other| self.class(*one) == self.class(*other)) {
            let (label, role) = (self.label(same[0]), self.0[same[0]].role);
            let plural = if role == MachineRole::Proxy {
                "proxies".to_owned()
            } else if role == MachineRole::Witness {
                "witnesses".to_owned()
            } else {
                format!("{}s", role.name())
            };
            let other = if self.class(own) == self.class(same[0]) { "other " } else { "" };
            parts.push(match same.len() {
                1 => format!("{other}{label}"),
                count => format!("{count} {other}{}", label.replacen(role.name(), &plural, 1)),
            });
        }
        parts.join(", ")
    }
}

impl Flow {
    /// Returns its name, such as `proxy → leader:8008`.
    pub fn in_words(self, layout: &Layout) -> String {
        let (from, to) = (layout.end_in_words(self.from), layout.end_in_words(self.to));
        let arrow = if self.protocol == Transport::Vrrp { "↔" } else { "→" };
        format!("{from} {arrow} {to}:{}{}", self.port_in_words(), if self.is_on_lo() { " (lo)" } else { "" })
    }

    pub fn port_in_words(self) -> String {
        match self.protocol {
            Transport::Tcp => self.port.to_string(),
            Transport::Udp => format!("{}/udp", self.port),
            Transport::Vrrp => "vrrp".to_owned(),
        }
    }
}

impl Shape {
    /// The tier `failovers` compares each cut with this one.
    pub(crate) const NO_CUT: Self = Self::Links(Vec::new());

    /// Returns how late a map tries it, from 0. The links between two kinds of machines come first, and reject and reset last.
    pub(super) fn rank(&self, layout: &Layout) -> usize {
        let Self::Links(links) = self else { return if self.action() == CutAction::Drop { 1 } else { 3 } };
        if links.iter().all(|own| classes(layout, *own) == classes(layout, links[0])) {
            0
        } else if links.len() + 1 == layout.0.len() {
            1
        } else {
            2
        }
    }

    pub fn action(&self) -> CutAction {
        if let Self::Flow(_, action) = self { *action } else { CutAction::Drop }
    }

    /// Returns the links that it cuts completely.
    pub fn links(&self, layout: &Layout) -> Vec<Link> {
        let is_in = |index: usize, site: &String| layout.0[index].site.as_ref() == Some(site);
        let mut links = layout.links();
        match self {
            Self::Flow(..) => links.clear(),
            Self::Links(own) => links.clone_from(own),
            Self::Site(site) => links.retain(|&(one, other)| is_in(one, site) != is_in(other, site)),
            Self::Sites(a, b) => links
                .retain(|&(one, other)| is_in(one, a) && is_in(other, b) || is_in(one, b) && is_in(other, a)),
        }
        links
    }

    /// Returns whether it cuts a leader from all other machines.
    pub(super) fn isolates_leader(&self, layout: &Layout) -> bool {
        let links = self.links(layout);
        let is_alone = |index| links.iter().filter(|link| has(**link, index)).count() + 1 == layout.0.len();
        !links.is_empty()
            && layout
                .0
                .iter()
                .enumerate()
                .any(|(index, it)| it.role == MachineRole::Leader && is_alone(index))
    }

    /// Returns its name without its action, such as `leader ✂ proxy`.
    pub fn in_words(&self, survey: &Survey) -> String {
        let layout = &survey.machines;
        let links = match self {
            Self::Flow(flow, _) => return flow.in_words(layout),
            Self::Site(site) => {
                let others = survey.all_others(|index| layout.0[index].site.as_ref() == Some(site));
                return format!("site {site} ✂ {others}");
            }
            Self::Sites(one, other) => return format!("site {one} ✂ site {other}"),
            Self::Links(links) if links.is_empty() => return "no cut".to_owned(),
            Self::Links(links) => links,
        };
        let Some(own) = centre(links) else {
            if links.len() == layout.links().len() {
                return format!("each machine ✂ {}", survey.all_others(|_| true));
            }
            let label = |index: &usize| layout.label_among(*index, links);
            let each = links.iter().map(|(one, other)| format!("{} ✂ {}", label(one), label(other)));
            return each.collect::<Vec<_>>().join("; ");
        };
        let mut others: Vec<_> = links.iter().map(|(one, other)| one + other - own).collect();
        others.sort_unstable();
        if others.len() > 1 && others.len() + 1 == layout.0.len() {
            return format!(
                "{} ✂ {}",
                layout.label(own),
                survey.all_others(|index| layout.class(index) == layout.class(own))
            );
        }
        format!("{} ✂ {}", layout.label(own), layout.counted(own, &others))
    }
}
