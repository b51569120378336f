//! Checks that each transition and each metric names something that happened, and when it did.

use netsplit_history::{Transition, TransitionKind};
use netsplit_spec::clients::APP;

use super::{Fact, Oracle, excuses::Need, is_stop};
use crate::{
    Hindrance,
    case::NODES,
    time::{Ms, START, Span, TICK, instant, seconds},
    truth::{NodeState, State},
};

impl Oracle<'_> {
    pub(super) fn check_transitions(&mut self) {
        for transition in &self.result.transitions {
            let Some(moments) = self.moments_of(transition) else { continue };
            let at = transition.at.ns / 1_000_000;
            // A change that was seen after a gap says since when it can have happened.
            let earliest = seconds(self.truth.zero()) + transition.earliest_s.unwrap_or(transition.at_s);
            if !moments
                .iter()
                .any(|moment| earliest <= seconds(moment + self.slack) && *moment <= at + self.slack)
            {
                let Transition { subject, what, to, .. } = transition;
                let said = format!(
                    "{subject}: {what:?} {} at {}",
                    to.as_deref().unwrap_or("-"),
                    self.truth.clock(at)
                );
                self.object(format!("transition {what:?}"), said, self.in_words(&moments));
            }
        }
    }

    /// Returns when such a change really happened. Returns `None` if it is no change of the cluster.
    fn moments_of(&self, transition: &Transition) -> Option<Vec<Ms>> {
        let place = |name: &str| NODES.iter().position(|node| *node == name);
        let to = transition.to.as_deref().unwrap_or_default();
        let begins = |holds: &dyn Fn(&State) -> bool| -> Vec<Ms> {
            self.truth.spans(holds).into_iter().map(|span| span.from).filter(|from| *from > START).collect()
        };
        let of_node = |holds: &dyn Fn(NodeState) -> bool| {
            begins(&|state| place(&transition.subject).is_some_and(|node| holds(state.nodes[node])))
        };
        Some(match transition.what {
            TransitionKind::CutReverted => self.truth.cut_ended.into_iter().collect(),
            TransitionKind::LeaderLost => {
                // If the old leader gives up in the step in which the new one begins, either can be seen first.
                // After a gap, it says only that the lead was lost.
                let is_late = transition.earliest_s.is_some();
                let gave_up =
                    self.truth.leader_lost().filter(|at| is_late || !self.truth.at(*at).nodes[0].leads);
                [begins(&|state| state.leader.is_none()), Vec::from_iter(gave_up)].concat()
            }
            TransitionKind::LeaderElected | TransitionKind::LeaderMoved => {
                begins(&|state| state.leader == place(to))
            }
            TransitionKind::RoleChanged if to == "leader" => of_node(&|node| node.leads),
            TransitionKind::RoleChanged if to == "follower" => of_node(&|node| node.runs && !node.leads),
            TransitionKind::RoleChanged | TransitionKind::PostgresStopped => of_node(&|node| !node.runs),
            TransitionKind::NodeWritable | TransitionKind::PostgresWritable => {
                of_node(&NodeState::is_writable)
            }
            TransitionKind::NodeNotWritable => of_node(&|node| !node.is_writable()),
            TransitionKind::PostgresReadOnly => of_node(&|node| node.runs && !node.leads),
            TransitionKind::MemberLost => of_node(&|node| !node.is_member),
            TransitionKind::MemberBack => of_node(&|node| node.is_member),
            TransitionKind::StreamingBegins => of_node(&|node| node.streams),
            TransitionKind::StreamingEnds => of_node(&|node| !node.streams),
            TransitionKind::TimelineGrew => of_node(&|node| node.leads && node.timeline > 1),
            TransitionKind::WritesStopped | TransitionKind::WritesBack if self.is_slow_start(transition) => {
                return None;
            }
            TransitionKind::WritesStopped => self.stops().map(|outage| outage.from).collect(),
            TransitionKind::WritesBack => self.stops().map(|outage| outage.to).collect(),
            TransitionKind::TwoPrimariesBegin => begins(&State::is_split),
            TransitionKind::TwoPrimariesEnd => begins(&|state| !state.is_split()),
            _ => return None,
        })
    }

    /// Returns the times without writes that may count as outages.
    fn stops(&self) -> impl Iterator<Item = Span> {
        self.truth.outages().into_iter().filter(|outage| is_stop(outage.length()) != Fact::False)
    }

    /// Returns whether this is about a time before the first fault in which `app` was slow without a report. It really had no
    /// acknowledgement then.
    fn is_slow_start(&self, transition: &Transition) -> bool {
        let is_early = self.truth.first_fault.is_none_or(|fault| transition.at < instant(fault + 2 * TICK));
        is_early && self.truth.hindrances().any(|it| it == Hindrance::SlowUnmarked(APP))
    }

    fn in_words(&self, moments: &[Ms]) -> String {
        let moments: Vec<_> = moments.iter().map(|at| self.truth.clock(*at)).collect();
        if moments.is_empty() {
            "that never happened".to_owned()
        } else {
            format!("that happened at {}", moments.join(", "))
        }
    }

    pub(super) fn check_metrics(&mut self) {
        let (truth, metrics) = (self.truth, &self.result.metrics.course);
        let stops: Vec<_> = self.stops().collect();
        let is_sure = stops.iter().any(|it| is_stop(it.length()) == Fact::True);
        let is_over = stops.iter().all(|it| it.to + self.slack < truth.clients_ended);
        let times = [
            ("leader_lost_s", metrics.leader_lost_s, Vec::from_iter(truth.leader_lost()), true),
            ("new_leader_s", metrics.new_leader_s, Vec::from_iter(truth.new_leader()), true),
            ("writes_stopped_s", metrics.writes_stopped_s, stops.iter().map(|it| it.from).collect(), is_sure),
            (
                "writes_back_s",
                metrics.writes_back_s,
                stops.iter().map(|it| it.to).collect(),
                is_sure && is_over,
            ),
        ];
        let (zero, slack) = (seconds(truth.zero()), seconds(self.slack));
        for (name, said, moments, is_due) in times {
            let is_right = match said {
                Some(said) => moments.iter().any(|at| (seconds(*at) - zero - said).abs() < slack + 0.001),
                None => {
                    self.is_hidden(&[if name.starts_with("writes") { Need::Clients } else { Need::Lead }])
                        || !is_due
                        || moments.is_empty()
                }
            };
            if !is_right {
                self.object(format!("metric {name}"), format!("{said:?}"), self.in_words(&moments));
            }
        }
        let lengths = [
            ("write_outage_longest_s", metrics.write_outage_longest_s, truth.longest_outage()),
            ("two_writable_primaries_s", metrics.two_writable_primaries_s, truth.split_brain()),
        ];
        for (name, said, length) in lengths {
            if let Some(said) = said.filter(|said| length == 0 || *said > seconds(length) + slack) {
                self.object(
                    format!("metric {name}"),
                    said.to_string(),
                    format!("the truth is {:.2}", seconds(length)),
                );
            }
        }
        if let Some(said) = metrics.member_back_s {
            let serving = truth.spans(|state| self.touched().all(|node| state.nodes[node].serves));
            let is_then = |span: &Span| {
                (seconds(span.from) - slack..=seconds(span.to) + slack).contains(&(zero + said))
            };
            if !serving.iter().any(is_then) {
                self.object(
                    "metric member_back_s",
                    format!("the nodes are back at {said} s"),
                    "one did not serve then",
                );
            }
        }
    }
}
