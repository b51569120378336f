//! A recipe in words, and the parts of its scenario file that are the same for every system.

use std::time::Duration;

use super::{
    harm::WorstHarm,
    recipe::{CutAction, Disruption, NodeRole, PeerGroup, Recipe, RecipeCut, RecipeStep, Wait},
    system::Ports,
};
use netsplit_history::Harm;
use netsplit_scenario::{
    Condition,
    draft::{DraftEnds, DraftRule, DraftRules, DraftSpan, DraftStep, DraftStepKind, ScenarioDraft},
};
use netsplit_spec::{
    accept::{Accept, TimeLimit},
    cluster::LabFacts,
    policy::{Action, Direction, Role},
};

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
    /// The limit that shows the harm, if no expectation can.
    pub(super) limit: Option<Accept>,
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

    /// Returns a scenario that makes the recipe's faults, and does not undo them yet.
    ///
    /// `rule` gives the system's rule for a cut, and `waits` its steps after each step of the recipe.
    pub(super) fn draft_of_faults(
        &self,
        facts: Option<&FindFacts<'_>>,
        rule: impl Fn(RecipeCut) -> DraftRule,
        mut waits: impl FnMut(RecipeStep) -> Vec<DraftStep>,
    ) -> ScenarioDraft {
        let mut steps = vec![DraftStep::normal_operation(DraftSpan::Seconds(2.0))];
        for (number, step) in (1..).zip(&self.0) {
            if number > 1 && step.disruption.names_the_leader() {
                let until =
                    DraftStep::until_required(Condition::HasLeader, DraftSpan::Formula("2 * failover"));
                steps.push(until.explained("The next step needs a leader."));
            }
            let fault = match step.disruption {
                Disruption::Cut(cut) => {
                    let rules = DraftRules::Own(vec![rule(cut)]);
                    // Some packets flow only after a failover, so a cut that hits none is no mistake.
                    DraftStepKind::Cut { name: Some(format!("cut-{number}")), must_hit: false, rules }.into()
                }
                Disruption::Act(act) => act.step(),
                Disruption::Server(act) => act.step(),
                Disruption::Revert => DraftStep::revert(),
            };
            steps.push(fault.explained(sentence(step.disruption.in_words()) + "."));
            steps.extend(waits(*step));
        }
        // The inventory's limit of an outage can be longer than a hunt's own waits.
        let ends_with_long_fault = self.0.last().is_some_and(|step| step.wait == Wait::Long);
        if ends_with_long_fault && facts.is_none_or(|facts| facts.harm.kind == Harm::Outage) {
            steps.push(DraftStep::until_limits_are_decided());
        }
        ScenarioDraft {
            title: sentence(self.in_words()),
            description: facts.map(|facts| format!("{}.\n{}.\n", facts.harm.story, facts.times)),
            steps,
            expectations: Some(Vec::new()),
            ..ScenarioDraft::default()
        }
    }

    /// Returns the steps that undo what still lasts after the recipe: first the cuts, then the actions from the last to the first.
    pub(super) fn undoing(&self) -> Vec<DraftStep> {
        let backwards = self.0.iter().rev().map(|step| step.disruption);
        let mut since_revert = backwards.clone().take_while(|disruption| *disruption != Disruption::Revert);
        let mut steps = Vec::new();
        if since_revert.any(|disruption| matches!(disruption, Disruption::Cut(_))) {
            steps.push(DraftStep::revert());
        }
        for disruption in backwards {
            match disruption {
                Disruption::Act(act) => steps.extend(act.undo()),
                Disruption::Server(act) => steps.push(act.undo()),
                Disruption::Cut(_) | Disruption::Revert => {}
            }
        }
        steps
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

impl RecipeCut {
    /// Returns the ends of a rule on the node, for all other nodes.
    pub(super) fn ends_with_all(self) -> DraftEnds {
        let (_, node) = self.node.words();
        DraftEnds::Node { node: node.to_string(), direction: self.way, peers: vec![Role::All.to_string()] }
    }

    /// Returns the topology that separates the node from the nodes with this role.
    pub(super) fn topology(self, peers: &Role) -> DraftEnds {
        let (node, peers) = (self.node.words().1.to_string(), peers.to_string());
        match self.way {
            Direction::Both => DraftEnds::Isolate { node, from: Some(peers) },
            Direction::In => DraftEnds::OneWay { from: peers, to: node },
            Direction::Out => DraftEnds::OneWay { from: node, to: peers },
        }
    }

    /// Returns the rule with the cut's ports and action between these ends.
    pub(super) fn rule_between(self, ends: DraftEnds) -> DraftRule {
        self.action.taken_by(DraftRule { ports: self.ports.in_a_rule(), ..DraftRule::dropping(ends) })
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

    /// Gives this action to a rule that drops. The caller adds the period of a flapping link.
    pub(crate) fn taken_by(self, rule: DraftRule) -> DraftRule {
        match self {
            Self::Drop | Self::Flap => rule,
            Self::Reject => DraftRule { action: Action::Reject, ..rule },
            Self::Reset => DraftRule { action: Action::Reset, ..rule },
            Self::Lose => DraftRule { probability: Some(0.5), ..rule },
            Self::Delay => {
                DraftRule { action: Action::Delay, delay: Some(Duration::from_millis(500)), ..rule }
            }
        }
    }
}
