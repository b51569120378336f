//! Decides how many runs a cut needs.

use super::{LeaderIs, MapOutcome, MapTrial, Shape, Survey, Tier, failover::is_as_bad, winners::Winner};

/// How many runs of a cut may show nothing, each time that a map begins or continues.
const MOST_DOUBTS: usize = 3;

/// How many runs a cut needs if chance can decide how it ends: an election, or which node has opened a connection.
const CLOSE_CALLS: usize = 4;

/// How many runs a cut needs if it leaves a leader alone that goes on. A race at the end of the cut decides whether its writes stay.
/// If they stay in half of the runs, as under Sentinel, one map in 256 misses the loss.
const LONE_LEADER_RUNS: usize = 8;

/// How many runs lose the leader without a cut: at first, and if harm came only when a leader was back after its cut.
pub(super) const WITHOUT_CUT: usize = 2;
pub(super) const MOST_WITHOUT_CUT: usize = 8;

/// The runs of one cut in one tier.
pub(super) struct Runs {
    pub(super) trials: Vec<MapTrial>,
    /// How many showed nothing since the map last began or continued.
    pub(super) doubts: usize,
    pub(super) is_under_way: bool,
    /// Whether enough of them show what the cut does.
    pub(super) is_settled: bool,
}

impl Runs {
    pub(super) const NONE: Self =
        Self { trials: Vec::new(), doubts: 0, is_under_way: false, is_settled: false };

    pub(super) fn add(&mut self, trial: MapTrial, survey: &Survey) {
        let (tier, shape) = (trial.tier, trial.shape.clone());
        self.is_under_way = false;
        self.doubts += usize::from(trial.decided().is_none());
        self.trials.push(trial);
        self.is_settled = self.decided().count() >= self.needed(tier, &shape, survey);
    }

    /// Takes back the runs that did harm only after the healing, and no more than this run without a cut.
    pub(super) fn take_back(&mut self, usual: &MapOutcome) {
        for outcome in self.trials.iter_mut().flat_map(|trial| &mut trial.outcome) {
            if outcome.has_only_late_harm() && is_as_bad(usual, outcome) {
                outcome.doubt = Some("the same harm came later without a cut, too".to_owned());
                self.is_settled = false;
            }
        }
    }

    pub(super) fn decided(&self) -> impl Iterator<Item = &MapOutcome> {
        self.trials.iter().filter_map(MapTrial::decided)
    }

    fn needed(&self, tier: Tier, shape: &Shape, survey: &Survey) -> usize {
        let can_turn = matches!(shape, Shape::Flow(flow, _) if survey.can_turn(*flow));
        let has_stranded = self.decided().flat_map(|it| &it.figures.places).any(|place| place.stranded > 0.0);
        if *shape == Shape::NO_CUT {
            WITHOUT_CUT
        } else if self.has_harm() {
            if self.may_be_a_split_vote() { CLOSE_CALLS } else { 2 }
        } else if tier == Tier::Failovers {
            if can_turn || !self.never_led(shape, survey).is_empty() { CLOSE_CALLS } else { 1 }
        } else if shape.isolates_leader(&survey.machines) && self.decided().any(MapOutcome::is_calm) {
            LONE_LEADER_RUNS
        } else if has_stranded || can_turn {
            CLOSE_CALLS
        } else if self.decided().all(MapOutcome::is_calm) {
            1
        } else {
            2
        }
    }

    /// Returns whether only one failover did harm, and no standby of the cut won it. An election can also fail by chance.
    fn may_be_a_split_vote(&self) -> bool {
        let harmful = self.decided().filter(|outcome| !outcome.harm.is_empty());
        let takeovers: Vec<_> = harmful.flat_map(|outcome| &outcome.takeover).collect();
        matches!(takeovers[..], [only] if only.successor_in_cut.is_none())
    }

    /// Returns the standbys that have won none of these failovers. Peers elect no one.
    pub(super) fn never_led(&self, shape: &Shape, survey: &Survey) -> Vec<Winner> {
        if survey.leader_is == LeaderIs::Peer {
            return Vec::new();
        }
        let takeovers: Vec<_> = self.decided().flat_map(|outcome| &outcome.takeover).collect();
        shape.missing_winners(&takeovers, &survey.machines)
    }

    pub(super) fn has_harm(&self) -> bool {
        self.trials.iter().any(MapTrial::has_harm)
    }

    /// Returns whether the cluster has survived the cut, at least once with the same leader.
    pub(super) fn can_be_latent(&self) -> bool {
        !self.has_harm() && self.decided().any(|outcome| !outcome.fails_over_under_the_cut())
    }

    pub(super) fn needs_a_run(&self) -> bool {
        !self.is_settled && self.doubts < MOST_DOUBTS
    }

    /// Returns whether the map is done with the cut, and has applied it.
    pub(super) fn is_finished(&self) -> bool {
        !self.needs_a_run() && self.trials.iter().any(|trial| trial.has_begun)
    }
}
