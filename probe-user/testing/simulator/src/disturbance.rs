//! What keeps netsplit from seeing the cluster, or from holding a cut.

use fastrand::Rng;
use netsplit_spec::clients::{APP, NEW_CONNECTIONS};

use crate::{
    System,
    case::{one_in, pick},
    time::{Ms, Span},
};

/// The host of the outside view, and of all clients that are not beside a node. The other hosts have the numbers of their nodes.
pub const OBSERVER: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Disturbance {
    pub hindrance: Hindrance,
    /// Whether `after` counts from the start of the clients. Otherwise it counts from the first fault.
    pub is_early: bool,
    /// The time until it begins, in milliseconds.
    pub after: Ms,
    /// How long it lasts, in milliseconds.
    pub lasts: Ms,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hindrance {
    /// The observer of this node gets no answer.
    NoAnswer(usize),
    /// The configuration store does not answer the observer.
    StoreUnseen,
    /// The events and answers of this host arrive late.
    Late(usize),
    /// The agent of this host does not run.
    Stall(usize),
    /// The connection to a host is lost, with all that its agent saw.
    Lost {
        host: usize,
        /// Whether the agent reverts its cut.
        ends_cut: bool,
        /// Whether the clients there never work again.
        ends_clients: bool,
    },
    /// The host of an isolated node has no power, and says nothing. netsplit learns why only when it has booted.
    Fenced(usize),
    /// This client needs long for an operation, and reports a gap.
    Slow(&'static str),
    /// The same without any report. It ends with the first fault at the latest: under a fault, nothing could tell it from an outage.
    SlowUnmarked(&'static str),
    /// This client begins no operation, and reports nothing.
    Silent(&'static str),
    /// Someone else ends a fault.
    Undone,
    /// The controller does not run.
    Suspended,
    /// The cut isolates the node of the outside view and of the applications. It follows from the case, and is not drawn.
    Behind,
}

impl Disturbance {
    pub(crate) fn draw(rng: &mut Rng, system: System) -> Self {
        let (node, host) = (pick(rng, [0, 0, 1, 2]), pick(rng, [0, 0, 1, 2, OBSERVER, OBSERVER]));
        let is_patroni = system == System::Patroni;
        let client = if is_patroni && one_in(rng, 4) { NEW_CONNECTIONS } else { APP };
        let lost = Hindrance::Lost { host, ends_cut: rng.bool(), ends_clients: one_in(rng, 3) };
        let kinds = [
            Hindrance::NoAnswer(node),
            if is_patroni { Hindrance::StoreUnseen } else { Hindrance::NoAnswer(node) },
            Hindrance::Late(host),
            Hindrance::Stall(host),
            Hindrance::Stall(host),
            lost,
            lost,
            Hindrance::Slow(client),
            Hindrance::SlowUnmarked(client),
            Hindrance::Silent(client),
        ];
        let hindrance = pick(rng, kinds);
        let is_early = matches!(hindrance, Hindrance::SlowUnmarked(_)) || one_in(rng, 10);
        let after = if is_early { rng.u64(100..2500) } else { rng.u64(100..14_000) };
        // A shorter silence is no more than the pause between two operations.
        let least = if matches!(hindrance, Hindrance::Silent(_)) { 4500 } else { 2500 };
        let most = pick(rng, [6000, 10_000, 25_000]);
        Self { hindrance, is_early, after, lasts: rng.u64(least..most) }
    }
}

impl Hindrance {
    /// Returns whether a request to this host has to wait.
    pub(crate) fn delays(self, to: usize) -> bool {
        matches!(self, Self::Late(host) | Self::Stall(host) if host == to) || self.loses(to)
    }

    pub(crate) fn loses(self, lost: usize) -> bool {
        matches!(self, Self::Lost { host, .. } | Self::Fenced(host) if host == lost)
    }
}

/// The disturbances whose times are known by now.
#[derive(Clone, Debug, Default)]
pub(crate) struct Schedule(pub(crate) Vec<(Hindrance, Span)>);

impl Schedule {
    /// Fixes the times of the early disturbances, or of the others.
    pub(crate) fn begin(&mut self, all: &[Disturbance], is_early: bool, now: Ms) {
        for (hindrance, span) in &mut self.0 {
            if matches!(hindrance, Hindrance::SlowUnmarked(_)) {
                span.to = span.to.min(now);
            }
        }
        for one in all.iter().filter(|one| one.is_early == is_early) {
            let from = now + one.after;
            self.0.push((one.hindrance, Span { from, to: from + one.lasts }));
        }
    }

    pub(crate) fn any(&self, now: Ms, wanted: impl Fn(Hindrance) -> bool) -> bool {
        self.0.iter().any(|(hindrance, span)| span.contains(now) && wanted(*hindrance))
    }

    pub(crate) fn has(&self, now: Ms, wanted: Hindrance) -> bool {
        self.any(now, |hindrance| hindrance == wanted)
    }

    pub(crate) fn is_lost(&self, now: Ms, host: usize) -> bool {
        self.any(now, |hindrance| hindrance.loses(host))
    }
}
