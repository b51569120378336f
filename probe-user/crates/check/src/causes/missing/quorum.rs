//! A DCS without a majority. It is the root of what the nodes do then, so its words come before theirs.

use super::{
    Missing,
    absence::Away,
    obstacles::{Obstacle, Obstacles},
    words,
};
use crate::causes::{Advice, ClosedPaths, Run, phases::TO_NOTICE};
use netsplit_spec::document::in_a_row;

/// The members of etcd had no majority during the outage.
pub(crate) struct LostQuorum<'o> {
    obstacles: &'o Obstacles,
    /// The first obstacle that says so.
    first: &'o Obstacle,
    /// The phase in which the majority was lost. It can be too short to have obstacles of its own.
    pub(crate) first_phase: usize,
    members: usize,
    away: &'o [Away],
    /// The closed paths between the members that were up. `None` if too few were up.
    closed: Option<&'o ClosedPaths>,
}

impl<'o> LostQuorum<'o> {
    pub(crate) fn find(run: &Run<'_>, obstacles: &'o Obstacles) -> Option<Self> {
        let (place, first) =
            (0..run.phases.len()).find_map(|place| Some((place, of_phase(obstacles, place).next()?)))?;
        let Missing::Majority { count, away, closed, .. } = &first.missing else { return None };
        // netsplit's own request to etcd has to time out first.
        let began_the_outage = first.time.start <= run.phases[0].from + 2 * TO_NOTICE;
        let first_phase = if began_the_outage { 0 } else { place };
        Some(Self { obstacles, first, first_phase, members: *count, away, closed: closed.as_ref() })
    }

    fn majority(&self) -> usize {
        self.members / 2 + 1
    }

    fn members_up(&self) -> usize {
        self.members - self.away.len()
    }

    /// Returns the most members that were up and still connected.
    fn largest_side(&self) -> usize {
        self.closed.map_or(self.members_up(), |closed| closed.largest_side(self.members_up()))
    }

    /// Returns the members that were away, or that a cut had isolated.
    fn lost_members(&self) -> Vec<&str> {
        let mut lost: Vec<_> = self.away.iter().map(|away| away.machine.as_str()).collect();
        if let Some(closed) = self.closed {
            lost.extend(closed.isolated(self.members_up()));
        }
        lost.sort_unstable();
        lost
    }
}

fn of_phase(obstacles: &Obstacles, place: usize) -> impl Iterator<Item = &Obstacle> {
    obstacles.0[place].iter().filter(|obstacle| obstacle.missing.is_the_quorum())
}

/// What would have kept the majority.
enum Remedy {
    /// Make an even number of members odd.
    OneMoreMember,
    /// Move the members off the database nodes.
    OwnMachines,
}

impl LostQuorum<'_> {
    fn remedy(&self, run: &Run<'_>) -> Option<Remedy> {
        // A port that a firewall has closed would be closed for other members, too.
        if self.closed.is_some_and(|closed| closed.clone().by_port_rules().some().is_some()) {
            return None;
        }
        if self.has_lost_each_candidate(run) {
            return None;
        }
        if 2 * self.largest_side() == self.members {
            return Some(Remedy::OneMoreMember);
        }
        let (lost, nodes) = (self.lost_members(), &run.evidence.nodes);
        let went_with_their_nodes = self.away.iter().all(|away| away.how.server().is_none())
            && lost.iter().all(|member| nodes.iter().any(|node| node == member));
        let is_a_node_left = lost.len() < nodes.len();
        let explains_the_loss = self.members - lost.len() < self.majority();
        (went_with_their_nodes && is_a_node_left && explains_the_loss).then_some(Remedy::OwnMachines)
    }

    /// Returns whether synchronous mode would have let none of the remaining nodes lead, even with a majority.
    fn has_lost_each_candidate(&self, run: &Run<'_>) -> bool {
        let before = run.view(run.phases[0].from);
        let (synchronous, lost) = (before.synchronous(), self.lost_members());
        let mut candidates = synchronous.iter().map(String::as_str).chain(before.holder());
        let is_machine_lost = self.away.iter().all(|away| away.how.server().is_none());
        !synchronous.is_empty() && is_machine_lost && candidates.all(|node| lost.contains(&node))
    }
}

impl LostQuorum<'_> {
    /// Returns the sentences with which a phase begins. Only the line of the first phase has the arithmetic.
    pub(crate) fn sentences(&self, run: &Run<'_>, place: usize) -> Vec<String> {
        let phase = &run.phases[place];
        let mut sentences: Vec<_> =
            of_phase(self.obstacles, place).map(|obstacle| words::sentence(run, obstacle, phase)).collect();
        if place == self.first_phase && sentences.is_empty() {
            sentences.push(format!("{}.", words::clause(&self.first.missing)));
        }
        // Phases in the same state share a line of the summary, which shows only one of them.
        if phase.is_like(&run.phases[self.first_phase]) && !sentences.is_empty() && self.members > 1 {
            sentences.push(self.arithmetic());
        }
        sentences
    }

    fn arithmetic(&self) -> String {
        let (members, majority) = (self.members, self.majority());
        match members - majority {
            0 => format!("{members} members need {majority} for a majority, and survive no loss."),
            1 => format!("{members} members need {majority} for a majority, and survive only 1 loss."),
            spare => {
                format!("{members} members need {majority} for a majority, and survive only {spare} losses.")
            }
        }
    }

    pub(crate) fn advice(&self, run: &Run<'_>) -> Option<Advice> {
        let (setting, effect) = match self.remedy(run)? {
            Remedy::OneMoreMember => (
                format!("run {} members of etcd", self.members + 1),
                format!(
                    "so that it survives the loss of {}. The new member needs a machine that does not fail with the others.",
                    self.members / 2
                ),
            ),
            Remedy::OwnMachines => (
                "run etcd apart from the nodes".to_owned(),
                format!(
                    "so that it keeps its majority without {}. That needs 3 more machines.",
                    in_a_row(self.lost_members(), "and")
                ),
            ),
        };
        Some(Advice { setting, effect, command: None })
    }
}
