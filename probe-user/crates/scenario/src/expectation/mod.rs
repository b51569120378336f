//! Expectations: conditions that the record must meet. Each kind has one arm here, and each family one file.
//!
//! A [`NodeCondition`] is a condition on a node at one moment. A new expectation needs a variant of [`Check`], an entry in `table`, and a
//! pure function from [`Evidence`] to an evaluation in its family's file.

mod clients;
mod evidence;
mod fencing;
mod freshness;
mod gaps;
mod keys;
mod leader;
mod origin;
mod patroni;
mod postgres;
mod seen;
mod table;
#[cfg(test)]
mod tests;
mod timeout;
mod timing;
mod window;
mod writes;

use clients::Selection;
use evidence::FirstTime;
pub(crate) use evidence::uninterrupted;
pub use evidence::{Evaluation, Evidence, ExpectationVerdict, Judgement};
pub use fencing::ExpectedFencing;
pub use freshness::Amount;
pub use origin::TimeOrigin;
use patroni::log;
pub use patroni::log::Benign;
pub use timing::{Stretch, StretchEnd, Timing};
pub use window::Window;
use writes::Writer;

use crate::{ExpectedState, Expression, Logged, NodeCondition, When};
use netsplit_history::AddressHolders;
use netsplit_protocol::events::{Event, EventKind, HeldAddresses};
use netsplit_spec::{
    clients::{APP, READER},
    cluster::PatroniSetup,
    policy::Role,
    system::Word,
};

#[derive(Clone, Debug, PartialEq)]
pub struct Expectation {
    /// Its stable name in `result.json`: the `name` from the file, or else the word behind `that`.
    pub name: String,
    /// The clusters on which it is judged; in the results of others it is missing.
    pub when: When,
    /// The field `table`: whether a suite's table shows it.
    pub in_table: bool,
    /// The field `client`: the client that it is about. The default is `app`, and `reader` for reads.
    pub client: Option<String>,
    pub check: Check,
    /// The field `abort`: whether the run ends its faults as soon as this can no longer be met.
    pub abort: bool,
}

/// The condition that must be true.
#[derive(Clone, Debug, PartialEq)]
pub enum Check {
    /// `leader-lost`: the leader key is lost, or moves.
    LeaderLost(Window),
    /// `new-leader`: another node than before holds the leader key.
    NewLeader(Window),
    /// `leader-unchanged`: the same node holds the leader key from the first cut on, without a break.
    LeaderUnchanged {
        /// The moment from which it holds the key. It may be another node than `@leader` then.
        after: TimeOrigin,
        /// For this long after that moment; otherwise to the end.
        length: Option<Expression>,
    },
    /// `leader-is`: the node holds the leader key at the end.
    LeaderIs(Role),
    /// `fenced`: the cluster fences a node.
    Fenced(ExpectedFencing, Window),
    /// `server`, `rest`, `port`, …: a condition on a node at one moment.
    Seen(NodeCondition, Timing),
    /// `member-back`: every node that was cut takes part again, after the last revert.
    MemberBack(Window),
    /// `writes-stop`: no write is acknowledged any more. At least one of the two fields is set.
    WritesStop {
        /// The time in which writes must stop.
        window: Option<Window>,
        /// The longest outage that is allowed.
        at_most: Option<Expression>,
    },
    /// `writes-continue`: no outage in the whole run.
    WritesContinue {
        /// How long writes may stop if a virtual address went to another machine.
        unless_address_moves: Option<Expression>,
    },
    /// `writes-back`: the first acknowledged write after the outage.
    WritesBack(Window),
    /// `no-acknowledged-write-lost`, `acknowledged-writes-lost`: the client's rows, read back after the run.
    WritesLost { at_least: u64, at_most: Option<u64> },
    /// `lag`: how far the nodes fall behind the leader at most.
    Lag { node: Role, at_least: Option<Amount>, at_most: Option<Amount> },
    /// `stale-reads`: the age of a client's stalest read.
    StaleReads { at_least: Option<Expression>, at_most: Option<Expression> },
    /// `two-writable-primaries`: how long in total more than one node would have accepted writes.
    TwoWritablePrimaries { at_least: Option<Expression>, at_most: Option<Expression> },
    /// `timeline-grows`, `timeline-unchanged`: whether a primary begins a new WAL timeline by the end of the run.
    Timeline { grows: bool },
    /// `log` with `contains`: Patroni's log has this entry, after the run's zero or in a window.
    LogContains(Logged, Option<Window>),
    /// `log` with `lacks`: Patroni's log has no such entry after the run's zero.
    LogLacks(Logged),
    /// `tracebacks`: the tracebacks in Patroni's log after the run's zero.
    Tracebacks {
        node: Role,
        benign: Benign,
        /// Whether other tracebacks are allowed.
        others: bool,
        /// When the first benign traceback must come, if one is expected.
        window: Option<Window>,
    },
}

impl Check {
    /// Returns the role of the nodes that the condition is about, if it names one.
    pub(crate) fn node(&self) -> Option<&Role> {
        match self {
            Self::LeaderIs(node) | Self::Tracebacks { node, .. } | Self::Lag { node, .. } => Some(node),
            Self::Fenced(fencing, _) => Some(&fencing.node),
            Self::Seen(condition, _) => Some(&condition.node),
            Self::LogContains(logged, _) | Self::LogLacks(logged) => Some(&logged.node),
            _ => None,
        }
    }

    /// Returns how long a run may have to watch for the condition, and from which moment. `None` if the condition sets no such time.
    pub fn watched_for(&self) -> Option<(&TimeOrigin, &Expression)> {
        let window = match self {
            Self::LeaderLost(window)
            | Self::NewLeader(window)
            | Self::Fenced(_, window)
            | Self::MemberBack(window)
            | Self::WritesBack(window)
            | Self::Seen(_, Timing::Within(window)) => window,
            Self::WritesStop { window, at_most: Some(span) } => {
                return Some((window.as_ref().map_or(&TimeOrigin::Hit, |window| &window.after), span));
            }
            Self::WritesStop { window, .. }
            | Self::LogContains(_, window)
            | Self::Tracebacks { window, .. } => window.as_ref()?,
            Self::LeaderUnchanged { after, length } => return Some((after, length.as_ref()?)),
            Self::Seen(_, Timing::Throughout(Stretch { after, end: Some(StretchEnd::For(span)), .. })) => {
                return Some((after, span));
            }
            _ => return None,
        };
        Some((&window.after, &window.within))
    }

    /// Returns whether a failure can be certain before the run ends.
    pub(crate) fn can_fail_early(&self) -> bool {
        match self {
            Self::Lag { at_least, .. } => at_least.is_none(),
            Self::StaleReads { at_least, .. } | Self::TwoWritablePrimaries { at_least, .. } => {
                at_least.is_none()
            }
            Self::Timeline { grows } => !grows,
            Self::LogContains(_, window) => window.is_some(),
            Self::LeaderIs(_) | Self::WritesLost { .. } | Self::Tracebacks { .. } | Self::MemberBack(_) => {
                false
            }
            _ => true,
        }
    }

    /// Returns the moment from which the condition counts, if it names one.
    fn origin(&self) -> Option<&TimeOrigin> {
        match self {
            Self::LeaderUnchanged { after, .. }
            | Self::Seen(_, Timing::Throughout(Stretch { after, .. })) => Some(after),
            other => other.watched_for().map(|(origin, _)| origin),
        }
    }

    /// Returns whether the condition is about the time after the last revert.
    pub fn follows_the_revert(&self) -> bool {
        matches!(self, Self::MemberBack(_) | Self::LeaderUnchanged { after: TimeOrigin::Revert, .. })
            || matches!(self.watched_for(), Some((TimeOrigin::Revert, _)))
    }
}

/// Returns whether a machine that a fault has hit held a virtual address before, and another machine has taken that.
fn has_an_address_moved(evidence: &Evidence<'_>) -> bool {
    let Some(zero) = evidence.zero else { return false };
    let (before, after): (Vec<&Event>, Vec<&Event>) =
        evidence.events.iter().partition(|event| zero.seconds(event.boot_ns) < 0.0);
    let mut holders = AddressHolders::default();
    for event in before {
        holders.take(event);
    }
    let actions = evidence.history.layout.actions.iter().flat_map(|action| &action.machines);
    let cuts = evidence.events.iter().filter(|event| event.kind() == EventKind::Applied);
    let hit: Vec<_> = actions.chain(cuts.flat_map(|event| &event.node)).collect();
    holders.now().any(|(address, machines)| {
        let takes_it = |event: &&Event| {
            let Some(Some(HeldAddresses(held))) = event.after() else { return false };
            held.contains(&address) && event.node.as_ref().is_some_and(|node| !machines.contains(node))
        };
        machines.iter().any(|machine| hit.contains(&machine)) && after.iter().any(takes_it)
    })
}

impl Expectation {
    /// Returns the role of the nodes that it is about, if it names one.
    pub(crate) fn node(&self) -> Option<&Role> {
        self.check.node()
    }

    /// Returns whether it is judged in this run. Nothing is expected of a load balancer that is not there, or that sends no clients to the
    /// node because of a tag.
    pub fn is_for(&self, setup: &PatroniSetup, evidence: &Evidence<'_>) -> bool {
        // The leader among peers is only the node that `app` writes to, and a client moves for any reason.
        let roles = &evidence.start.roles;
        let needs_a_leader = match self.check {
            Check::LeaderUnchanged { .. } => true,
            Check::LeaderLost(_) | Check::NewLeader(_) => roles.written_to().is_none(),
            _ => false,
        };
        if needs_a_leader && roles.has_peers() {
            return false;
        }
        let Check::Seen(condition, _) = &self.check else { return self.when.holds(setup) };
        let reads = matches!(&condition.state, ExpectedState::Server { proxy, .. } if proxy != "primary");
        let is_tagged =
            evidence.nodes_of(&condition.node).iter().any(|node| setup.noloadbalance.contains(node));
        self.when.holds(setup) && condition.is_there(setup) && !(reads && is_tagged)
    }

    /// Returns whether the expectation is about a group. One that only limits harm is about each, one that names `@leader:NAME` about that
    /// group, and all others about the first.
    pub fn is_about(&self, group: Word, is_first: bool) -> bool {
        match (&self.check, self.check.node()) {
            (Check::Fenced(..), _) => is_first,
            (_, Some(Role::LeaderOf(named))) => *named == group,
            (
                Check::WritesContinue { .. }
                | Check::WritesStop { window: None, .. }
                | Check::WritesBack(Window { after: TimeOrigin::Hit, not_before: None, .. })
                | Check::WritesLost { at_least: 0, .. }
                | Check::StaleReads { at_least: None, .. }
                | Check::TwoWritablePrimaries { at_least: None, .. },
                _,
            ) => true,
            _ => is_first,
        }
    }

    /// Returns whether it has failed in a run that goes on, whatever may follow.
    pub fn has_failed_for_good(&self, evidence: &Evidence<'_>) -> bool {
        let has_begun = self.check.origin().is_none_or(|origin| origin.moment(evidence).is_ok());
        self.check.can_fail_early() && has_begun && evidence.zero.is_some() && {
            let Evaluation { verdict, open_until, .. } = self.evaluate(evidence);
            let is_open =
                self.check.watched_for().is_some() && open_until.is_some_and(|until| until > evidence.end);
            verdict == ExpectationVerdict::Fail && !is_open
        }
    }

    pub fn judge(&self, evidence: &Evidence<'_>) -> Judgement {
        let Evaluation { verdict, expected, observed, at_s, .. } = self.evaluate(evidence);
        let limits_a_figure = match &self.check {
            Check::WritesLost { at_least: 0, .. } => {
                self.client.as_deref().is_none_or(|client| client == "*")
            }
            Check::WritesContinue { .. } | Check::WritesStop { window: None, .. } => self.client.is_none(),
            check => matches!(check, Check::TwoWritablePrimaries { at_least: None, .. }),
        };
        Judgement {
            name: self.name.clone(),
            verdict,
            expected,
            observed,
            at_s,
            in_table: self.in_table,
            limits_a_figure,
        }
    }

    pub fn evaluate(&self, evidence: &Evidence<'_>) -> Evaluation {
        let clients = || Selection::new(evidence, self.client.as_deref().unwrap_or(APP));
        match &self.check {
            Check::LeaderLost(window) => leader::lost(evidence, window),
            Check::NewLeader(window) => leader::elected(evidence, window),
            Check::Fenced(fencing, window) => fencing.evaluate(evidence, window),
            Check::LeaderUnchanged { after, length } => leader::unchanged(evidence, after, length.as_ref()),
            Check::LeaderIs(node) => leader::is(evidence, node),
            Check::Seen(condition, timing) => seen::seen(evidence, condition, timing),
            Check::MemberBack(window) => seen::members_back(evidence, window),
            Check::WritesStop { window, at_most } => {
                clients().judge_outages(|writer| writer.stop(window.as_ref(), at_most.as_ref()))
            }
            Check::WritesContinue { unless_address_moves } => match unless_address_moves {
                Some(at_most) if has_an_address_moved(evidence) => {
                    let mut found = clients().judge_outages(|writer| writer.stop(None, Some(at_most)));
                    found.expected += ", while the virtual address moves";
                    found
                }
                _ => clients().judge_outages(Writer::go_on),
            },
            Check::WritesBack(window) => clients().judge_outages(|writer| writer.back(window)),
            Check::WritesLost { at_least, at_most } => clients().judge_losses(*at_least, *at_most),
            Check::TwoWritablePrimaries { at_least, at_most } => {
                postgres::two_writable(evidence, at_least.as_ref(), at_most.as_ref())
            }
            Check::Lag { node, at_least, at_most } => {
                freshness::lag(evidence, node, at_least.as_ref(), at_most.as_ref())
            }
            Check::StaleReads { at_least, at_most } => {
                let name = self.client.as_deref().unwrap_or(READER);
                freshness::stale(evidence, name, at_least.as_ref(), at_most.as_ref())
            }
            Check::Timeline { grows } => postgres::timeline(evidence, *grows),
            Check::LogContains(logged, window) => log::contains(evidence, logged, window.as_ref()),
            Check::LogLacks(logged) => log::lacks(evidence, logged),
            Check::Tracebacks { node, benign, others, window } => {
                log::tracebacks(evidence, node, *benign, *others, window.as_ref())
            }
        }
    }
}
