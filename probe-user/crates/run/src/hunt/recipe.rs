//! What one run of a hunt does to the cluster, in the vocabulary of policies and scenarios.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::described::ServerAction;
use super::system::{ActionKind, Faults, Ports, RecipeAction};
use netsplit_spec::policy::Direction;

/// What a run does to the cluster: one to three steps, in order. A step is a cut, an action, or the end of all cuts.
#[derive(Clone, Debug, PartialEq, Eq, Hash, JsonSchema, Serialize, Deserialize)]
pub struct Recipe(pub Vec<RecipeStep>);

/// One thing that the run does to the cluster, and how long the run waits after it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, JsonSchema, Serialize, Deserialize)]
pub struct RecipeStep {
    /// What the run does to the cluster.
    #[serde(rename = "deed")]
    pub disruption: Disruption,
    /// How long the run waits after the step.
    pub wait: Wait,
}

/// What the run does to the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Disruption {
    /// The run applies a cut.
    Cut(RecipeCut),
    /// The run does an action to a process, a machine or the cluster.
    Act(RecipeAction),
    /// The run reverts all cuts.
    Revert,
    /// The run does an action to a server of `[system.server]`.
    Server(ServerAction),
}

/// How long a run waits after a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Wait {
    /// A few seconds. This is too short for a failover.
    Brief,
    /// Long enough for a failover, if the step causes one.
    Long,
}

/// Between which nodes and on which ports the cut hits packets, and what happens to these packets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, JsonSchema, Serialize, Deserialize)]
pub struct RecipeCut {
    /// The node on one side of the cut.
    pub node: NodeRole,
    /// The peers on the other side of the cut.
    pub peers: PeerGroup,
    /// The direction of the packets, as the node sees it.
    pub way: Direction,
    /// The destination ports of the packets.
    pub ports: Ports,
    /// What happens to the packets.
    #[serde(rename = "fate")]
    pub action: CutAction,
}

/// A member of the cluster, by its role.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeRole {
    /// The node that is the leader when the step begins.
    Leader,
    /// The node that was the leader when the run began.
    FirstLeader,
    Standby,
    /// A node of a `[system]` that followed when the run began.
    Follower,
}

/// The peers on the other side of a cut, from many to few.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PeerGroup {
    /// Every address. Under Patroni, also the node itself over `lo`.
    All,
    /// The other members of the cluster.
    Members,
    /// The configuration store.
    Store,
    /// The load balancer.
    Proxy,
    /// One standby.
    OneStandby,
    /// The other nodes of a `[system]`.
    Nodes,
    /// The other followers of a `[system]`. The leader is then a bridge between them and the node.
    Followers,
    /// One follower of a `[system]`.
    OneFollower,
}

/// What happens to the packets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CutAction {
    Drop,
    Reject,
    Reset,
    /// Half of the packets are lost.
    Lose,
    /// The packets arrive half a second late.
    Delay,
    /// The packets are lost in the first half of each period. A period is as long as `failover` of the `[system]`.
    Flap,
}

impl Wait {
    pub(super) const ALL: [Self; 2] = [Self::Brief, Self::Long];
}

/// The directions of a cut, the widest first.
pub const DIRECTIONS: [Direction; 3] = [Direction::Both, Direction::In, Direction::Out];

impl CutAction {
    /// The actions that hunts on every system have.
    pub const ALL: [Self; 5] = [Self::Drop, Self::Reject, Self::Reset, Self::Lose, Self::Delay];
}

impl RecipeCut {
    /// Returns the cut that drops all packets between the leader and these peers.
    pub(crate) fn isolation(peers: PeerGroup) -> Self {
        Self {
            node: NodeRole::Leader,
            peers,
            way: Direction::Both,
            ports: Ports::All,
            action: CutAction::Drop,
        }
    }

    fn size(self) -> u32 {
        let peers = match self.peers {
            PeerGroup::All => 3,
            PeerGroup::Members | PeerGroup::Nodes => 2,
            _ => 1,
        };
        let wide = [self.way == Direction::Both, self.ports == Ports::All, self.action < CutAction::Lose];
        peers + wide.map(u32::from).iter().sum::<u32>()
    }
}

impl Disruption {
    /// Returns whether a failover begins once the cluster has noticed it.
    pub(super) fn ousts_the_leader(self) -> bool {
        match self {
            Self::Cut(cut) => match cut.peers {
                PeerGroup::All => cut.node == NodeRole::Leader && cut.ports.are_vital(),
                PeerGroup::Store | PeerGroup::Nodes => cut.node == NodeRole::Leader,
                PeerGroup::Members
                | PeerGroup::Proxy
                | PeerGroup::OneStandby
                | PeerGroup::Followers
                | PeerGroup::OneFollower => false,
            },
            Self::Server(act) => act.node != NodeRole::Follower,
            Self::Act(act) => act.ousts_the_leader(),
            Self::Revert => false,
        }
    }

    /// Returns whether it is done to a standby, or to the connection to one.
    fn names_a_standby(self) -> bool {
        match self {
            Self::Cut(cut) => cut.node == NodeRole::Standby || cut.peers == PeerGroup::OneStandby,
            Self::Act(act) => act.node == NodeRole::Standby,
            Self::Revert | Self::Server(_) => false,
        }
    }

    fn simpler(self, faults: &dyn Faults) -> Vec<Self> {
        match self {
            Self::Cut(cut) => faults.simpler(cut).into_iter().map(Self::Cut).collect(),
            Self::Act(act) => {
                act.what.milder().map(|what| Self::Act(RecipeAction { what, ..act })).into_iter().collect()
            }
            Self::Revert | Self::Server(_) => Vec::new(),
        }
    }

    /// Counts in how many respects two disruptions differ.
    fn unlike(self, other: Self) -> u32 {
        let differ = |pairs: &[bool]| pairs.iter().map(|differs| u32::from(*differs)).sum();
        match (self, other) {
            (Self::Cut(a), Self::Cut(b)) => differ(&[
                a.node != b.node,
                a.peers != b.peers,
                a.way != b.way,
                a.ports != b.ports,
                a.action != b.action,
            ]),
            (Self::Act(a), Self::Act(b)) => 3 * u32::from(a.what != b.what) + u32::from(a.node != b.node),
            (Self::Server(a), Self::Server(b)) => {
                differ(&[a.verb != b.verb, a.server != b.server, a.node != b.node])
            }
            (Self::Revert, Self::Revert) => 0,
            _ => 5,
        }
    }
}

impl Recipe {
    pub(crate) const MOST: usize = 3;

    pub(crate) fn of(steps: &[(Disruption, Wait)]) -> Self {
        Self(steps.iter().map(|&(disruption, wait)| RecipeStep { disruption, wait }).collect())
    }

    /// Returns whether a run of it can teach something. No step comes twice. A revert ends a cut, and something comes after it. After a
    /// failover, it is unknown beforehand which standby leads, so nothing is done to a standby then, except to the first leader.
    pub(super) fn makes_sense(&self) -> bool {
        if self.0.is_empty() || self.0.len() > Self::MOST {
            return false;
        }
        for (index, RecipeStep { disruption, .. }) in self.0.iter().enumerate() {
            let earlier = &self.0[..index];
            if earlier.iter().any(|step| step.disruption == *disruption) {
                return false;
            }
            if disruption.names_a_standby() && has_failover(earlier) {
                return false;
            }
            if *disruption == Disruption::Revert {
                let ends_a_cut = earlier.iter().any(|step| matches!(step.disruption, Disruption::Cut(_)));
                let is_last = index + 1 == self.0.len();
                if !ends_a_cut || is_last {
                    return false;
                }
            }
        }
        true
    }

    /// Returns a recipe for each of its steps alone, for as long as a failover takes.
    pub(super) fn alone(&self) -> impl Iterator<Item = Self> {
        self.0.iter().map(|step| Self(vec![RecipeStep { wait: Wait::Long, ..*step }]).tidy())
    }

    /// Returns the recipes that do a little less than this one, the greatest reductions first.
    pub(super) fn simpler_among(&self, faults: &dyn Faults) -> Vec<Self> {
        let mut simpler = Vec::new();
        for index in 0..self.0.len() {
            let mut less = self.clone();
            less.0.remove(index);
            simpler.push(less);
        }
        for (index, step) in self.0.iter().enumerate() {
            let mut change = |step: RecipeStep| {
                let mut less = self.clone();
                less.0[index] = step;
                simpler.push(less);
            };
            for disruption in step.disruption.simpler(faults) {
                change(RecipeStep { disruption, ..*step });
            }
            if step.wait == Wait::Long {
                change(RecipeStep { wait: Wait::Brief, ..*step });
            }
        }
        simpler.into_iter().map(Self::tidy).filter(|recipe| faults.allows(recipe)).collect()
    }

    /// Returns the recipe with the same names for the same nodes: at the first step, the leader is the first leader.
    fn tidy(mut self) -> Self {
        if let Some(
            Disruption::Act(RecipeAction { node, .. }) | Disruption::Server(ServerAction { node, .. }),
        ) = self.0.first_mut().map(|step| &mut step.disruption)
            && *node == NodeRole::FirstLeader
        {
            *node = NodeRole::Leader;
        }
        self
    }

    /// Returns a measure of how much it does: the steps first, then how wide and how long they are.
    pub(super) fn size(&self) -> (usize, u32) {
        let size = |step: &RecipeStep| {
            let long = u32::from(step.wait == Wait::Long);
            long + match step.disruption {
                Disruption::Cut(cut) => cut.size(),
                Disruption::Act(act) => {
                    1 + std::iter::successors(act.what.milder(), |what| what.milder()).map(|_| 1).sum::<u32>()
                }
                Disruption::Server(_) => 1,
                Disruption::Revert => 0,
            }
        };
        (self.0.len(), self.0.iter().map(size).sum())
    }

    /// Counts in how many respects two recipes differ.
    pub(super) fn unlike(&self, other: &Self) -> u32 {
        (0..Self::MOST)
            .map(|index| match (self.0.get(index), other.0.get(index)) {
                (Some(a), Some(b)) => a.disruption.unlike(b.disruption) + u32::from(a.wait != b.wait),
                (None, None) => 0,
                _ => 4,
            })
            .sum()
    }
}

/// Returns whether another node leads after these steps: one is a switchover, or a long wait follows once the leader is ousted.
fn has_failover(steps: &[RecipeStep]) -> bool {
    let mut is_leader_ousted = false;
    for step in steps {
        if matches!(step.disruption, Disruption::Act(RecipeAction { what: ActionKind::Switchover, .. })) {
            return true;
        }
        is_leader_ousted |= step.disruption.ousts_the_leader();
        if is_leader_ousted && step.wait == Wait::Long {
            return true;
        }
    }
    false
}
