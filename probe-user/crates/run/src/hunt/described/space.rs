//! What a hunt can do to a described system, and what it tries first.

use super::{ServerAction, ServerVerb};
use crate::hunt::{
    CutAction, DIRECTIONS, Disruption, NodeRole, PeerGroup, Ports, Recipe, RecipeCut, RecipeStep, Wait,
    system::Faults,
};
use netsplit_spec::{cluster::Inventory, policy::Direction, system::Word};

/// The two sides of each cut: the leader or a follower alone, one link, and a bridge.
const SIDES: [(NodeRole, PeerGroup); 6] = [
    (NodeRole::Leader, PeerGroup::Nodes),
    (NodeRole::Leader, PeerGroup::All),
    (NodeRole::Follower, PeerGroup::Nodes),
    (NodeRole::Leader, PeerGroup::OneFollower),
    (NodeRole::Follower, PeerGroup::Followers),
    (NodeRole::Follower, PeerGroup::All),
];

/// What a described system has.
#[derive(Clone, Debug)]
pub(super) struct SystemSpace {
    nodes: usize,
    /// The ports that have a name.
    ports: Vec<Ports>,
    /// What can be done to each server, and undone.
    servers: Vec<(ServerVerb, Word)>,
}

impl SystemSpace {
    pub(super) fn of(cluster: &Inventory) -> Self {
        let cluster = cluster.clone().spelled_out();
        let ports = cluster.system.iter().flat_map(|system| system.ports.keys().copied().map(Ports::Named));
        // Any node can lead, so each must have the server. A lab or systemd must start it again after `kill` and `stop`. A pod has neither.
        let can = |verb: ServerVerb, name: &Word| {
            cluster.nodes.iter().all(|node| {
                node.server.get(name).is_some_and(|spec| {
                    verb == ServerVerb::Pause
                        || spec.unit.is_some() && node.transport.pod().is_none()
                        || cluster.lab.is_some() && spec.start.is_some()
                })
            })
        };
        let names = || cluster.nodes.iter().take(1).flat_map(|node| node.server.keys());
        let verbs = [ServerVerb::Pause, ServerVerb::Kill, ServerVerb::Stop].into_iter();
        let servers = verbs.flat_map(|verb| names().map(move |name| (verb, *name)));
        Self {
            nodes: cluster.nodes.len(),
            ports: ports.collect(),
            servers: servers.filter(|(verb, name)| can(*verb, name)).collect(),
        }
    }

    /// Returns whether the cluster has both sides of the cut, and whether a policy can express it.
    fn has(&self, cut: RecipeCut) -> bool {
        let leads = cut.node == NodeRole::Leader;
        match cut.peers {
            PeerGroup::All => {
                (leads || self.nodes > 1) && (cut.ports == Ports::All || cut.way == Direction::In)
            }
            // For a cut in one direction, policies have no word for all nodes except a follower.
            PeerGroup::Nodes => self.nodes > 1 && (leads || cut.way == Direction::Both),
            PeerGroup::Followers => self.nodes > 2 && !leads && cut.way == Direction::Both,
            PeerGroup::OneFollower => self.nodes > 2 && leads,
            _ => false,
        }
    }

    fn cuts(&self) -> Vec<RecipeCut> {
        let mut cuts = Vec::new();
        for (node, peers) in SIDES {
            for ports in [Ports::All].into_iter().chain(self.ports.iter().copied()) {
                for action in CutAction::ALL.into_iter().chain([CutAction::Flap]) {
                    cuts.extend(DIRECTIONS.map(|way| RecipeCut { node, peers, way, ports, action }));
                }
            }
        }
        cuts.retain(|cut| self.has(*cut));
        cuts
    }

    fn actions(&self, node: NodeRole) -> impl Iterator<Item = Disruption> {
        let servers = self.servers.iter().filter(move |_| node != NodeRole::Follower || self.nodes > 1);
        servers.map(move |&(verb, server)| Disruption::Server(ServerAction { verb, server, node }))
    }

    /// Returns the disruptions that a hunt first tries as recipes of one step, in that order.
    fn likely_alone(&self) -> Vec<Disruption> {
        let isolation = RecipeCut::isolation(PeerGroup::Nodes);
        let other_actions =
            [CutAction::Flap, CutAction::Reject, CutAction::Reset, CutAction::Delay, CutAction::Lose];
        let mut disruptions =
            self.possible(SIDES.map(|(node, peers)| RecipeCut { node, peers, ..isolation }));
        disruptions.extend(self.possible(self.on_each_port(isolation)));
        disruptions.extend(self.actions(NodeRole::Leader));
        disruptions.extend(self.possible(in_each_direction(isolation)));
        disruptions.extend(self.possible(other_actions.map(|action| RecipeCut { action, ..isolation })));
        disruptions
    }

    /// Returns those of the cuts that the cluster [has](Self::has).
    fn possible(&self, cuts: impl IntoIterator<Item = RecipeCut>) -> Vec<Disruption> {
        cuts.into_iter().filter(|cut| self.has(*cut)).map(Disruption::Cut).collect()
    }

    /// Returns the same cut for each port that has a name.
    fn on_each_port(&self, cut: RecipeCut) -> impl Iterator<Item = RecipeCut> {
        self.ports.iter().map(move |&ports| RecipeCut { ports, ..cut })
    }
}

/// Returns the same cut for inbound packets alone, and for outbound ones.
fn in_each_direction(cut: RecipeCut) -> [RecipeCut; 2] {
    [Direction::In, Direction::Out].map(|way| RecipeCut { way, ..cut })
}

impl Faults for SystemSpace {
    fn disruptions(&self, first: bool) -> Vec<Disruption> {
        // To undo an action, the run must find the node again. Only the first leader keeps its role.
        let leader = if first { NodeRole::Leader } else { NodeRole::FirstLeader };
        let cuts = self.cuts().into_iter().map(Disruption::Cut);
        let revert = (!first).then_some(Disruption::Revert);
        cuts.chain(self.actions(leader)).chain(self.actions(NodeRole::Follower)).chain(revert).collect()
    }

    /// Whole nodes come first, the leader before a follower. Then come single ports, the servers, other kinds of cuts, and pairs.
    fn likely(&self) -> Vec<Recipe> {
        let mut recipes = Vec::new();
        for disruption in self.likely_alone() {
            recipes.push(Recipe::of(&[(disruption, Wait::Long)]));
        }
        // The followers fall behind, and then the leader is gone.
        let isolation = RecipeCut::isolation(PeerGroup::Nodes);
        for cut in self.possible([isolation].into_iter().chain(self.on_each_port(isolation))) {
            for action in self.actions(NodeRole::FirstLeader) {
                recipes.push(Recipe::of(&[(cut, Wait::Brief), (action, Wait::Long)]));
            }
        }
        recipes.retain(|recipe| self.allows(recipe));
        recipes
    }

    /// TCP needs both directions, so one port in one direction often does the same harm. That saves the runs of two reductions.
    fn simpler(&self, cut: RecipeCut) -> Vec<RecipeCut> {
        let has_all_ports = cut.ports == Ports::All;
        let mut cuts = Vec::new();
        if cut.peers == PeerGroup::All {
            cuts.push(RecipeCut { peers: PeerGroup::Nodes, ..cut });
        }
        if cut.way == Direction::Both {
            if has_all_ports {
                cuts.extend(self.on_each_port(RecipeCut { way: Direction::In, ..cut }));
            }
            cuts.extend(in_each_direction(cut));
        }
        if has_all_ports {
            cuts.extend(self.on_each_port(cut));
        }
        if cut.peers == PeerGroup::Nodes {
            cuts.extend(
                [PeerGroup::OneFollower, PeerGroup::Followers].map(|peers| RecipeCut { peers, ..cut }),
            );
        }
        cuts.retain(|cut| self.has(*cut));
        cuts
    }

    fn allows(&self, recipe: &Recipe) -> bool {
        let steps = &recipe.0;
        recipe.makes_sense()
            && (1..steps.len()).all(|index| can_follow(steps[index].disruption, &steps[..index]))
    }

    /// A described system has few ports and servers, so there is little else to find meanwhile.
    fn shrinks_first(&self) -> bool {
        true
    }
}

/// Returns the faults that last after these steps. A revert ends only cuts.
fn in_force(steps: &[RecipeStep]) -> Vec<Disruption> {
    let mut faults = Vec::new();
    for step in steps {
        match step.disruption {
            Disruption::Revert => faults.retain(|fault| !matches!(fault, Disruption::Cut(_))),
            fault => faults.push(fault),
        }
    }
    faults
}

/// Returns whether a step can be done after these others.
fn can_follow(step: Disruption, before: &[RecipeStep]) -> bool {
    let faults = in_force(before);
    // A server may hand its work to a peer before it ends, and wait for that peer as long as it is out of reach.
    let hides_a_peer =
        |fault: &Disruption| !matches!(fault, Disruption::Server(act) if act.verb != ServerVerb::Pause);
    match step {
        Disruption::Server(ServerAction { verb: ServerVerb::Stop, .. }) if faults.iter().any(hides_a_peer) => false,
        // A server that has ended can be neither paused nor ended again.
        Disruption::Server(act) => !before.iter().any(|step| {
            matches!(step.disruption, Disruption::Server(other) if other.server == act.server && other.lasting_role() == act.lasting_role())
        }),
        // These cuts name the leader and a follower. That follower may lead by now.
        Disruption::Cut(RecipeCut { peers: PeerGroup::OneFollower | PeerGroup::Followers, .. }) => false,
        // While a failover is under way, no node may be the leader. After two faults, there may be no majority to elect one.
        Disruption::Cut(RecipeCut { node: NodeRole::Leader, .. }) => {
            let mut since = before.iter().rev().take_while(|step| step.wait == Wait::Brief);
            faults.len() < 2 && !since.any(|step| step.disruption.ousts_the_leader())
        }
        _ => true,
    }
}
