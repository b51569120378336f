//! A recipe in words, and the parts of its scenario file that are the same for every system.

use super::{
    harm::WorstHarm,
    recipe::{CutAction, Disruption, NodeRole, PeerGroup, Recipe, RecipeCut, RecipeStep, Wait},
    system::Ports,
};
use netsplit_spec::{
    accept::TimeLimit,
    cluster::LabFacts,
    policy::{Direction, Role},
};

/// The keys of a rule for all ports except 22. The operator and netsplit itself come by SSH. `resolve` also spares the
/// inventory's other ports of SSH in such a rule.
pub(super) const ALL_BUT_SSH: &str =
    "\n# All but SSH.\nports = [\"1-21\", \"23-65535\"]\npeer_ports = [\"1-21\", \"23-65535\"]";

/// The step before a later one that names `@leader`.
pub(super) const UNTIL_A_LEADER: &str = "# The next step needs a leader.\n[[step]]\nuntil = \"has-leader\"\nwithin = \"2 * failover\"\nrequired = true";

/// What the file of a find says besides the recipe.
pub(crate) struct FindFacts<'s> {
    pub(super) harm: &'s WorstHarm,
    /// How often it was seen, in words.
    pub(super) times: String,
    pub(super) lab: Option<&'s LabFacts>,
    /// Whether a watchdog resets the host of a leader that hangs.
    pub(super) watchdog: bool,
    /// The longest outage that the hunt did not count as harm.
    pub(super) outage: Option<TimeLimit>,
    /// The table `[accept]` that shows the harm, if no expectation can.
    pub(super) limit: Option<String>,
}

impl Recipe {
    /// Describes the recipe in one line.
    pub fn in_words(&self) -> String {
        let mut words = String::new();
        for (index, step) in self.0.iter().enumerate() {
            let then = match index.checked_sub(1).map(|before| self.0[before]) {
                None => "",
                Some(RecipeStep { wait: Wait::Brief, .. }) => ", and soon after ",
                Some(before) if before.disruption.ousts_the_leader() => ", and a failover later ",
                Some(_) => ", and later ",
            };
            words.push_str(then);
            words.push_str(&step.disruption.in_words());
        }
        let lasts = |disruption| match disruption {
            Disruption::Cut(_) | Disruption::Server(_) => true,
            Disruption::Act(act) => act.what.lasts(),
            Disruption::Revert => false,
        };
        if self.0.last().is_some_and(|last| last.wait == Wait::Brief && lasts(last.disruption)) {
            words.push_str(" for a moment");
        }
        words
    }
}

/// Begins with a capital letter.
pub(crate) fn sentence(mut words: String) -> String {
    words.get_mut(..1).map(str::make_ascii_uppercase);
    words
}

impl Disruption {
    /// Returns whether its step names the node that leads at that moment.
    pub(super) fn names_the_leader(self) -> bool {
        match self {
            Self::Cut(cut) => cut.node == NodeRole::Leader,
            Self::Act(act) => act.names_the_leader(),
            Self::Server(act) => act.node == NodeRole::Leader,
            Self::Revert => false,
        }
    }

    pub(super) fn in_words(self) -> String {
        match self {
            Self::Cut(cut) => cut.in_words(),
            Self::Act(act) => act.in_words(),
            Self::Server(act) => act.in_words(),
            Self::Revert => "all cuts end".to_owned(),
        }
    }
}

impl NodeRole {
    /// Returns its words in a title, and its role in a scenario.
    pub(super) fn words(self) -> (&'static str, Role) {
        match self {
            Self::Leader => ("the leader", Role::Leader),
            Self::FirstLeader => ("the first leader", Role::OldLeader),
            Self::Standby => ("a standby", Role::AnyReplica),
            Self::Follower => ("a follower", Role::AnyReplica),
        }
    }
}

/// Returns the first keys of a step that cuts. `number` makes the cut's name unique.
pub(super) fn cut_head(number: usize) -> String {
    // Some packets flow only after a failover, so a cut that hits none is no mistake.
    format!("as = \"cut-{number}\"\nmust_hit = false")
}

impl RecipeCut {
    /// Returns the beginning of the topology that separates the node from the nodes with this role.
    pub(super) fn topology(self, peers: &str) -> String {
        let (_, node) = self.node.words();
        let (kind, one, other) = match self.way {
            Direction::Both => ("isolate", format!("node = \"{node}\""), format!("from = [\"{peers}\"]")),
            Direction::In => ("one-way", format!("from = [\"{peers}\"]"), format!("to = [\"{node}\"]")),
            Direction::Out => ("one-way", format!("from = [\"{node}\"]"), format!("to = [\"{peers}\"]")),
        };
        format!("[[step.topology]]\nkind = \"{kind}\"\n{one}\n{other}")
    }

    fn in_words(self) -> String {
        let (node, _) = self.node.words();
        let peers = match self.peers {
            PeerGroup::All => None,
            PeerGroup::Members => Some("the other members"),
            PeerGroup::Store => Some("the store"),
            PeerGroup::Proxy => Some("the load balancer"),
            PeerGroup::OneStandby => Some("one standby"),
            PeerGroup::Nodes => Some("the other nodes"),
            PeerGroup::Followers => Some("the other followers"),
            PeerGroup::OneFollower => Some("one follower"),
        };
        let packets = self.ports.packets();
        let between = match (self.way, peers) {
            (Direction::Both, None) => format!("to and from {node}"),
            (Direction::In, None) if self.ports == Ports::All => format!("to {node}"),
            (Direction::In, None) => format!("on {node}"),
            (Direction::Out, None) => format!("from {node}"),
            (Direction::Both, Some(peers)) => format!("between {node} and {peers}"),
            (Direction::In, Some(peers)) => format!("from {peers} to {node}"),
            (Direction::Out, Some(peers)) => format!("from {node} to {peers}"),
        };
        format!("{packets} {between} {}", self.action.in_words())
    }
}

impl CutAction {
    fn in_words(self) -> &'static str {
        match self {
            Self::Drop => "vanish",
            Self::Reject => "are refused",
            Self::Reset => "are reset",
            Self::Lose => "are lost half of the time",
            Self::Delay => "arrive half a second late",
            Self::Flap => "vanish again and again",
        }
    }

    /// Returns the keys of its rule. The caller adds the period of a flapping link.
    pub(crate) fn keys(self) -> &'static str {
        match self {
            Self::Drop | Self::Flap => "action = \"drop\"",
            Self::Reject => "action = \"reject\"",
            Self::Reset => "action = \"reset\"",
            Self::Lose => "action = \"drop\"\nprobability = 0.5\nseed = 1",
            Self::Delay => "action = \"delay\"\ndelay = \"500ms\"",
        }
    }
}

/// Returns the step that keeps a long fault until its outage is decided. The inventory's limit can be longer than a hunt's own waits.
pub(super) fn until_decided(recipe: &Recipe, facts: Option<&FindFacts<'_>>) -> Option<&'static str> {
    let is_long = recipe.0.last().is_some_and(|step| step.wait == Wait::Long);
    let is_about_outages = facts.is_none_or(|facts| facts.harm.kind == super::HarmKind::Outage);
    (is_long && is_about_outages).then_some("[[step]]\nuntil = \"limits-decided\"\nwithin = \"1h\"")
}
