//! What a hunt can do to a cluster under Patroni, and what it tries first.

use super::{ActionKind, RecipeAction};
use crate::{
    hunt::{
        CutAction, DIRECTIONS, Disruption, HuntSearch, NodeRole, PeerGroup, Ports, Recipe, RecipeCut, Wait,
        system::Faults,
    },
    trial_scenario::prepare,
};
use netsplit_spec::{
    cluster::{Inventory, lab_setting},
    policy::Direction,
};

const ROLES: [NodeRole; 3] = [NodeRole::Leader, NodeRole::FirstLeader, NodeRole::Standby];

/// What a cluster has, which decides what can be done to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Space {
    /// The store has a machine of its own, whose processes netsplit can reach.
    pub store: bool,
    /// Nodes can be cut from the load balancer, because it has a machine of its own.
    pub proxy: bool,
    /// Its machines can lose their power while packets are cut. A reboot of a real host ends the cuts there.
    pub power: bool,
}

/// What can be done to pods: netsplit cannot keep a killed Patroni down there, nor start it.
pub(super) struct InPods(pub(super) Space);

impl Faults for InPods {
    fn disruptions(&self, first: bool) -> Vec<Disruption> {
        let mut all = self.0.disruptions(first);
        all.retain(|one| !matches!(one, Disruption::Act(act) if act.what == ActionKind::KillPatroni));
        all
    }

    fn likely(&self) -> Vec<Recipe> {
        likely(&self.disruptions(true))
    }

    fn simpler(&self, cut: RecipeCut) -> Vec<RecipeCut> {
        self.0.simpler(cut)
    }
}

impl Space {
    pub(in crate::hunt) fn of(cluster: &Inventory) -> Self {
        let from_proxy = Disruption::Cut(RecipeCut::isolation(PeerGroup::Proxy));
        let proxy = prepare(&Recipe::of(&[(from_proxy, Wait::Long)]).scenario(None), "proxy");
        Self {
            store: cluster.lab.as_ref().is_some_and(|lab| {
                lab.etcd_members == Some(1)
                    && lab_setting::value(&lab.set, lab_setting::ETCD).is_none_or(|on| on == "dcs")
            }) || cluster.machine("dcs").is_some(),
            proxy: proxy.is_ok_and(|proxy| proxy.unmet(cluster).is_empty()),
            power: cluster.lab.is_some(),
        }
    }
}

impl Faults for Space {
    fn disruptions(&self, first: bool) -> Vec<Disruption> {
        Disruption::all(*self, first)
    }

    fn likely(&self) -> Vec<Recipe> {
        likely(&self.disruptions(true))
    }

    fn simpler(&self, cut: RecipeCut) -> Vec<RecipeCut> {
        cut.simpler(*self)
    }
}

impl HuntSearch {
    /// Returns the search for a cluster under Patroni. It only draws recipes `by_chance`, or learns from the trials.
    pub fn new(space: Space, seed: u64, by_chance: bool) -> Self {
        Self::among(Box::new(space), seed, by_chance)
    }
}

impl PeerGroup {
    /// The peers that a node has under Patroni.
    pub const ALL: [Self; 5] = [Self::All, Self::Members, Self::Store, Self::Proxy, Self::OneStandby];
}

impl Ports {
    /// The ports that a node has under Patroni.
    pub const ALL: [Self; 3] = [Self::All, Self::Postgres, Self::Patroni];
}

impl RecipeCut {
    /// Returns whether such packets exist.
    fn makes_sense(self, space: Space) -> bool {
        match self.peers {
            PeerGroup::Store => self.ports == Ports::All,
            // The load balancer connects to nodes, but no node connects to it.
            PeerGroup::Proxy => space.proxy && (self.ports == Ports::All || self.way == Direction::In),
            // Over `lo`, a packet that leaves also arrives, and no packet can be delayed.
            PeerGroup::All => {
                self.action != CutAction::Delay && (self.ports == Ports::All || self.way == Direction::In)
            }
            PeerGroup::Nodes | PeerGroup::Followers | PeerGroup::OneFollower => false,
            PeerGroup::OneStandby => self.node == NodeRole::Leader,
            // For a cut in one direction, policies have no word for all members except a standby.
            PeerGroup::Members => self.node == NodeRole::Leader || self.way == Direction::Both,
        }
    }

    /// Returns every cut that makes sense in a cluster.
    pub fn all(space: Space) -> impl Iterator<Item = Self> {
        let mut cuts = Vec::new();
        for node in [NodeRole::Leader, NodeRole::Standby] {
            for peers in PeerGroup::ALL {
                for way in DIRECTIONS {
                    for ports in Ports::ALL {
                        cuts.extend(CutAction::ALL.map(|action| Self { node, peers, way, ports, action }));
                    }
                }
            }
        }
        cuts.into_iter().filter(move |cut| cut.makes_sense(space))
    }

    /// Returns cuts that do less, and make sense.
    fn simpler(self, space: Space) -> Vec<Self> {
        let mut cuts = Vec::new();
        if self.peers < PeerGroup::Store {
            let fewer_peers = PeerGroup::ALL.into_iter().filter(|peers| *peers > self.peers);
            cuts.extend(fewer_peers.map(|peers| Self { peers, ..self }));
        }
        if self.ports == Ports::All {
            cuts.extend([Ports::Postgres, Ports::Patroni].map(|ports| Self { ports, ..self }));
        }
        if self.way == Direction::Both {
            cuts.extend([Direction::In, Direction::Out].map(|way| Self { way, ..self }));
        }
        if self.action < CutAction::Lose {
            cuts.push(Self { action: CutAction::Lose, ..self });
        }
        cuts.retain(|cut| cut.makes_sense(space));
        cuts
    }
}

impl Disruption {
    /// Returns everything that can be the first step, or a later one.
    pub(in crate::hunt) fn all(space: Space, first: bool) -> Vec<Self> {
        let possible = |act: &RecipeAction| {
            let role = match act.node {
                NodeRole::Standby => act.what.has_node(),
                // To undo a lasting action, the run must find the node again. Only the first leader keeps its role.
                NodeRole::Leader => first || !act.what.lasts() || !act.what.has_node(),
                NodeRole::FirstLeader => !first && act.what.has_node(),
                NodeRole::Follower => false,
            };
            let there = match act.what {
                ActionKind::PauseStore => space.store,
                ActionKind::PowerFailure => space.power,
                _ => true,
            };
            role && there
        };
        let acts = ActionKind::ALL.into_iter().flat_map(|what| ROLES.map(|node| RecipeAction { what, node }));
        let acts = acts.filter(possible).map(Self::Act);
        let revert = (!first).then_some(Self::Revert);
        RecipeCut::all(space).map(Self::Cut).chain(acts).chain(revert).collect()
    }
}

/// Returns the recipes to begin with. Studies of failures by partitions found that most need one node that is isolated in part, and at
/// most one more event: first each of these alone, for longer than the leader key lives, then each isolation with each event. Late and
/// lost packets come after the isolations.
fn likely(first: &[Disruption]) -> Vec<Recipe> {
    let mut isolations = isolations();
    let mut events =
        ActionKind::ALL.map(|what| Disruption::Act(RecipeAction { what, node: NodeRole::Leader })).to_vec();
    let mut bad_links = bad_links();
    for disruptions in [&mut isolations, &mut events, &mut bad_links] {
        disruptions.retain(|disruption| first.contains(disruption));
    }
    let one_way = [Direction::In, Direction::Out]
        .map(|way| Disruption::Cut(RecipeCut { way, ..RecipeCut::isolation(PeerGroup::Members) }));

    let mut recipes = Vec::new();
    for disruption in isolations.iter().chain(&events).chain(&one_way).chain(&bad_links) {
        recipes.push(Recipe::of(&[(*disruption, Wait::Long)]));
    }
    recipes.extend(pairs(&isolations, &events));
    recipes
}

/// Returns the cuts of the leader from each group of peers: all ports in both directions, and each single port inbound.
fn isolations() -> Vec<Disruption> {
    let mut cuts = Vec::new();
    for peers in PeerGroup::ALL {
        for ports in Ports::ALL {
            let way = if ports == Ports::All { Direction::Both } else { Direction::In };
            cuts.push(Disruption::Cut(RecipeCut { way, ports, ..RecipeCut::isolation(peers) }));
        }
    }
    cuts
}

/// Returns the cuts that delay or lose packets of the leader.
fn bad_links() -> Vec<Disruption> {
    let mut cuts = Vec::new();
    for peers in [PeerGroup::Members, PeerGroup::Store, PeerGroup::Proxy] {
        for action in [CutAction::Delay, CutAction::Lose] {
            cuts.push(Disruption::Cut(RecipeCut { action, ..RecipeCut::isolation(peers) }));
        }
    }
    cuts
}

/// Returns each isolation with each event soon after it. The pairs come in rounds, and a round has each isolation once. So each event
/// meets each kind of isolation early, not only the first one. The isolations A and B and the events x and y give Ax, By, Ay, Bx.
fn pairs(isolations: &[Disruption], events: &[Disruption]) -> Vec<Recipe> {
    let mut rounds = vec![Vec::new(); events.len()];
    for (row, isolation) in isolations.iter().enumerate() {
        for (column, event) in events.iter().enumerate() {
            let recipe = Recipe::of(&[(*isolation, Wait::Brief), (later(*event), Wait::Long)]);
            rounds[(row + column) % events.len()].push(recipe);
        }
    }
    rounds.concat()
}

/// Returns the same disruption as a later step: what lasts is done to the first leader.
fn later(disruption: Disruption) -> Disruption {
    match disruption {
        Disruption::Act(act) if act.what.lasts() && act.what.has_node() => {
            Disruption::Act(RecipeAction { node: NodeRole::FirstLeader, ..act })
        }
        disruption => disruption,
    }
}
