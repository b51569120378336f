//! Why the old primary stayed writable after a failover.

use crate::{
    causes::{Advice, Cause, Run, Subject, Takeover, earlier, lasted, later, name},
    patroni::{
        LogLine,
        command::{self, Varied},
        early_key::EarlyKey,
        leader_key::{is_paused, renewals_since},
        log,
    },
};
use netsplit_base::clock::BootInstant;
use netsplit_history::{TwoPrimaries, two_primaries};
use netsplit_protocol::events::{Event, RestState, ServerProcess};
use netsplit_spec::cluster::Server;

/// Patroni sets the watchdog to this many seconds less than `ttl`, and feeds it once in each round.
const WATCHDOG_MARGIN: u64 = 5;

pub(crate) fn stayed_writable(run: &Run<'_>) -> Option<Cause> {
    let primary = UnfencedPrimary::find(run)?;
    let remedy = primary.remedy(run);
    Some(describe(&primary, remedy, run).advising(remedy.and_then(|remedy| advise(remedy, run))))
}

/// An old primary whose Patroni hung or was gone, and whose PostgreSQL no watchdog stopped.
struct UnfencedPrimary<'r> {
    old: &'r str,
    new: &'r str,
    /// The event in which `new` takes the leader key.
    takeover: &'r Event,
    /// The time in which both were writable.
    window: TwoPrimaries,
    patroni: PatroniFailure<'r>,
}

/// What was wrong with the old primary's Patroni, with the event that shows it.
#[derive(Clone, Copy)]
enum PatroniFailure<'r> {
    Ended(&'r Event),
    Silent(&'r Event),
}

impl<'r> UnfencedPrimary<'r> {
    /// Returns the first one.
    fn find(run: &Run<'r>) -> Option<Self> {
        if run.setup.watchdog == Some(true) {
            return None;
        }
        // A watchdog counts on the whole `ttl`, too.
        if EarlyKey::find(run).is_some_and(|key| key.caused_a_split_brain()) {
            return None;
        }
        let takeovers = run.takeovers();
        let windows = two_primaries(&run.evidence.events)?;
        windows.into_iter().find_map(|window| Self::in_window(run, &takeovers, window))
    }

    fn in_window(run: &Run<'r>, takeovers: &[Takeover<'r>], window: TwoPrimaries) -> Option<Self> {
        let &Takeover { old, new, event } = takeovers.iter().rfind(|takeover| {
            window.nodes.iter().any(|node| node == takeover.old)
                && window.nodes.iter().any(|node| node == takeover.new)
                && takeover.event.boot_ns <= later(window.begin, 2)
        })?;
        let patroni = PatroniFailure::find(run, old, window.begin)?;
        Some(Self { old, new, takeover: event, window, patroni })
    }
}

impl<'r> PatroniFailure<'r> {
    /// Returns `None` if a node's Patroni worked at this moment.
    fn find(run: &Run<'r>, node: &str, at: BootInstant) -> Option<Self> {
        // A Patroni that only netsplit cannot reach still writes its log.
        if has_logged_a_round(run, node, at) {
            return None;
        }
        let mut processes = run.of::<ServerProcess>(node);
        let last =
            processes.rfind(|(event, process)| event.boot_ns <= at && process.server == Server::Patroni);
        if let Some((event, process)) = last
            && process.pid.is_none()
        {
            return Some(Self::Ended(event));
        }
        let (event, rest) = run.last::<RestState>(node, at)?;
        rest.status().is_none().then_some(Self::Silent(event))
    }
}

/// Returns whether a node's log shows that its Patroni worked in the last round before a moment.
fn has_logged_a_round(run: &Run<'_>, node: &str, at: BootInstant) -> bool {
    let round = run.environment.timings.loop_wait + 1;
    let mut recent =
        log(run).filter(|line| line.node == node && line.at() <= at && at <= later(line.at(), round));
    recent.any(|line| {
        line.decision().is_some()
            || line.text.contains("DCS is not accessible")
            || line.text.contains("continue to run as")
    })
}

/// The proposal to require a watchdog.
#[derive(Clone, Copy)]
struct Watchdog {
    /// The seconds for which Patroni may stall before the watchdog resets the host.
    longest_stall: u64,
}

impl UnfencedPrimary<'_> {
    fn remedy(&self, run: &Run<'_>) -> Option<Watchdog> {
        // A container has no watchdog of its own.
        if run.is_in_containers() || !would_have_fired(run, self.old, self.window.begin) {
            return None;
        }
        let timings = run.environment.timings;
        Some(Watchdog { longest_stall: timings.ttl.saturating_sub(timings.loop_wait + WATCHDOG_MARGIN) })
    }
}

/// Returns whether a watchdog would have reset a leader by this moment. A key can vanish earlier, and maintenance mode switches it off.
fn would_have_fired(run: &Run<'_>, leader: &str, at: BootInstant) -> bool {
    let (timings, fault) = (run.environment.timings, run.history.start(run.zero));
    let renewals = renewals_since(run, leader, fault).map(LogLine::at);
    let fed = renewals.filter(|renewed| *renewed < at).last().unwrap_or(earlier(fault, timings.loop_wait));
    later(fed, timings.ttl.saturating_sub(WATCHDOG_MARGIN)) <= at && !is_paused(run, at)
}

fn describe(primary: &UnfencedPrimary<'_>, remedy: Option<Watchdog>, run: &Run<'_>) -> Cause {
    let UnfencedPrimary { old, new, takeover, window, patroni } = primary;
    let length = lasted(window.begin, window.seen_until);
    let what = format!("{old} stayed writable for {length} beside the new primary {new}.");
    let (state, shown) = match patroni {
        PatroniFailure::Ended(event) => ("did not run", event),
        PatroniFailure::Silent(event) => ("did not answer", event),
    };
    let mut because =
        format!("Patroni on {old} {state}, and did not stop its PostgreSQL when {new} took over.");
    if remedy.is_some() {
        because += " No watchdog stopped it either.";
    }
    let events = vec![
        run.witness(shown, format!("Patroni on {old} {state}")),
        run.witness(takeover, format!("{new} takes the leader key")),
    ];
    Cause::new(name::NO_WATCHDOG, Subject::SplitBrain, what, because, events)
        .holding(&[old], shown.boot_ns..window.seen_until)
}

fn advise(watchdog: Watchdog, run: &Run<'_>) -> Option<Advice> {
    let effect = format!(
        "lets a watchdog device reset the host of a leader whose Patroni stops working. The host also reboots if Patroni only stalls for {} s.",
        watchdog.longest_stall
    );
    let advice = command::advice(run, &Varied { key: "watchdog", from: "false", to: "true" }, &[], &effect)?;
    Some(advice.called("watchdog.mode=required"))
}
