//! Checks the phases of the outage, and the account of the lost writes.

use netsplit_check::causes::{Phase, PhaseState};

use super::{Oracle, PACE, RESOLUTION, excuses::ALL};
use crate::{
    case::NODES,
    time::{Ms, Span, seconds},
    truth::{NodeState, State},
};

impl Oracle<'_> {
    pub(super) fn check_phases(&mut self) {
        let phases = &self.result.phases;
        let sum: f64 = phases.iter().map(|phase| phase.to_s - phase.from_s).sum();
        let has_holes = phases.windows(2).any(|pair| (pair[0].to_s - pair[1].from_s).abs() > 1e-6);
        let rto = self.result.figures.outage.value.unwrap_or_default();
        if has_holes || (sum - rto).abs() > 1e-6 {
            self.object(
                "sum of the phases",
                format!("{sum:.3} s in {} phases", phases.len()),
                format!("the RTO is {rto}"),
            );
        }
        for phase in phases {
            let said =
                format!("{:?} from {} s to {} s: {}", phase.state, phase.from_s, phase.to_s, phase.because);
            // The ends of a phase are as exact as any time. A shorter break within it is below the pace of the observers.
            let inner = Span {
                from: self.moment(phase.from_s) + self.slack,
                to: self.moment(phase.to_s) - self.slack,
            };
            let breaks = self.truth.spans(|state| !is_in(phase, state));
            if let Some(wrong) = breaks.iter().find(|span| span.overlap(inner) > self.slack - PACE / 2) {
                let truth = format!("it was not so at {}", self.truth.clock(wrong.from.max(inner.from)));
                self.object(format!("phase {:?}", phase.state), said, truth);
            } else if phase.state == PhaseState::Unknown
                && !self.is_hidden_between(ALL, self.moment(phase.from_s), self.moment(phase.to_s))
                && phase.to_s - phase.from_s >= seconds(RESOLUTION)
            {
                self.object("vague phase", said, "no gap touches it");
            }
        }
    }

    pub(super) fn check_losses(&mut self) {
        let (losses, leader) = (&self.result.losses, self.truth.at(self.truth.ended).leader);
        let said: u64 = losses.iter().flat_map(|loss| loss.clients.values()).sum();
        let lost: u64 = self.result.clients.iter().filter_map(|client| client.lost_writes).sum();
        if said != lost {
            self.object("sum of the losses", said.to_string(), format!("its clients lost {lost}"));
        }
        for loss in losses {
            // Only the first leader is ever replaced.
            let is_wrong = |said: &Option<String>, truth: Option<usize>| {
                said.as_deref()
                    .map_or(!self.is_hidden(ALL), |said| truth.is_some_and(|truth| NODES[truth] != said))
            };
            if is_wrong(&loss.node, Some(0)) || is_wrong(&loss.led_without, leader) {
                self.object(
                    "loss",
                    &loss.because,
                    format!("n1 acknowledged them, and node {leader:?} led at the end"),
                );
            }
        }
    }

    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a run is short, and begins late"
    )]
    fn moment(&self, at_s: f64) -> Ms {
        ((seconds(self.truth.zero()) + at_s) * 1e3).round() as Ms
    }
}

/// Returns whether a phase is true of the cluster in this state.
fn is_in(phase: &Phase, state: &State) -> bool {
    let place = NODES.iter().position(|node| Some(*node) == phase.node.as_deref());
    let node: NodeState = place.map_or_default(|place| state.nodes[place]);
    let leads = place.is_some() && (state.leader == place || node.leads);
    match phase.state {
        PhaseState::NoLeader => state.leader.is_none(),
        PhaseState::LeaderDown => place.is_some() && !node.runs,
        PhaseState::LeaderReadOnly => node.runs && !node.leads,
        PhaseState::LeaderUnreachable => leads && node.takes_writes && !state.is_available,
        PhaseState::LeaderStalled => leads && !node.takes_writes,
        PhaseState::Refused => !state.is_available,
        PhaseState::OldConnection | PhaseState::ClientSearches => leads && node.takes_writes,
        PhaseState::Unknown => true,
        // The simulated cluster has neither a proxy nor synchronous standbys.
        _ => false,
    }
}
