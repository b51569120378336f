//! A leader key that vanishes long before its `ttl`. The primary counts on that time to step down.
//!
//! The remedy is a setting of the DCS, which no lab can measure. So it is a part of the words, and this cause has no advice.

use crate::{
    causes::{Cause, Run, Subject, earlier, lasted, later},
    patroni::{
        LogLine,
        leader_key::{has_ended, is_silent, renewals_since},
        log,
    },
};
use netsplit_base::clock::BootInstant;
use netsplit_history::{
    TwoPrimaries,
    patroni::{Decision, Demotion},
    recording, two_primaries,
};
use netsplit_protocol::events::{Event, LeaderKey, Watched};
use netsplit_spec::cluster::Store;

/// A key is early only if it had more than this many seconds left.
const MARGIN: u64 = 3;

pub(crate) fn vanished(run: &Run<'_>) -> Option<Cause> {
    let early = EarlyKey::find(run)?;
    Some(describe(&early, run).in_part(early.phase()))
}

/// The first leader key that vanished early, if that did harm.
pub(crate) struct EarlyKey<'r> {
    key: EndedKey<'r>,
    harm: Harm,
    /// Whether the loss was seen only after a gap. It was then earlier still.
    is_seen_late: bool,
}

/// A leader key that its holder no longer has.
#[derive(Clone, Copy)]
struct EndedKey<'r> {
    holder: &'r str,
    /// The last event that shows the key.
    held: &'r Event,
    /// The first event without it.
    gone: &'r Event,
    /// The last renewal was not before this moment.
    renewed: BootInstant,
}

/// What followed from the loss of the key.
enum Harm {
    /// The holder stayed writable beside a new primary.
    SplitBrain(TwoPrimaries),
    /// Another node took over, clients could not write, or the run failed.
    Outage {
        /// The index of the phase in which the key vanished.
        phase: Option<usize>,
    },
}

impl<'r> EarlyKey<'r> {
    pub(crate) fn find(run: &Run<'r>) -> Option<Self> {
        let key = EndedKey::first_early(run)?;
        let harm = key.harm(run)?;
        let is_seen_late = run.evidence.coverage.late_since(&[Watched::Store], key.gone.boot_ns).is_some();
        Some(Self { key, harm, is_seen_late })
    }

    /// Returns whether two nodes were writable because of it.
    pub(crate) fn caused_a_split_brain(&self) -> bool {
        matches!(self.harm, Harm::SplitBrain(_))
    }

    fn phase(&self) -> Option<usize> {
        match self.harm {
            Harm::SplitBrain(_) => None,
            Harm::Outage { phase } => phase,
        }
    }
}

impl<'r> EndedKey<'r> {
    /// Returns the first key that ended well before its `ttl`, and that its holder did not release.
    fn first_early(run: &Run<'r>) -> Option<Self> {
        let keys: Vec<_> = run.all::<Option<LeaderKey>>().collect();
        for pair in keys.windows(2) {
            let [(held, Some(key)), (gone, next)] = *pair else { continue };
            if next.as_ref() == Some(key) {
                continue;
            }
            let Some(renewed) = renewed_since(run, &key.holder, gone.boot_ns) else { continue };
            let ended = Self { holder: &key.holder, held, gone, renewed };
            if later(gone.boot_ns, MARGIN) < ended.due(run) && ended.was_not_released(run) {
                return Some(ended);
            }
        }
        None
    }

    /// Returns the earliest moment at which the key can have expired.
    fn due(self, run: &Run<'_>) -> BootInstant {
        later(self.renewed, run.environment.timings.ttl)
    }

    /// Returns whether the record shows that the holder did not give up the key. Patroni releases its key only after PostgreSQL has
    /// stopped taking writes, and logs that.
    fn was_not_released(self, run: &Run<'r>) -> bool {
        let (holder, gone) = (self.holder, self.gone.boot_ns);
        if has_ended(run, holder, gone) || self.has_logged_a_release(run) {
            return false;
        }
        let writes_on = run.view(later(gone, 1)).writable().iter().any(|node| node == holder);
        if writes_on && self.is_watched(run, Watched::State(holder.to_owned())) {
            return true;
        }
        let is_surprised = self.holders_log(run).any(|line| {
            matches!(line.decision(), Some(Decision::Demoted(Demotion::NoStore | Demotion::KeyLost)))
        });
        (is_surprised || is_silent(run, holder, gone))
            && self.is_watched(run, Watched::Log(holder.to_owned()))
    }

    fn has_logged_a_release(self, run: &Run<'r>) -> bool {
        let mut near_the_end =
            self.holders_log(run).filter(|line| line.at() >= earlier(self.gone.boot_ns, MARGIN));
        near_the_end.any(|line| line.text == "Leader key released" || line.text.contains("removed leader "))
    }

    /// Returns what the holder logged from its last renewal until [`MARGIN`] after the key's end. It includes at least [`MARGIN`] before that end.
    fn holders_log(self, run: &Run<'r>) -> impl Iterator<Item = LogLine<'r>> {
        let gone = self.gone.boot_ns;
        let time = self.renewed.min(earlier(gone, MARGIN))..=later(gone, MARGIN);
        log(run).filter(move |line| line.node == self.holder && time.contains(&line.at()))
    }

    /// Returns whether no gap hides a source within [`MARGIN`] of the key's end.
    fn is_watched(self, run: &Run<'_>, source: Watched) -> bool {
        let gone = self.gone.boot_ns;
        run.evidence.coverage.hiding(&[source], earlier(gone, MARGIN), later(gone, MARGIN)).is_none()
    }

    fn harm(self, run: &Run<'_>) -> Option<Harm> {
        let gone = self.gone.boot_ns;
        let rest_of_the_lease = earlier(gone, MARGIN)..self.due(run);
        for window in two_primaries(&run.evidence.events).unwrap_or_default() {
            if window.nodes.iter().any(|node| node == self.holder)
                && rest_of_the_lease.contains(&window.begin)
            {
                return Some(Harm::SplitBrain(window));
            }
        }
        let takeovers = run.takeovers();
        let is_replaced =
            takeovers.iter().any(|takeover| takeover.old == self.holder && takeover.event.boot_ns >= gone);
        let phase = run.longest_phase(|phase| phase.from <= gone && earlier(gone, 1) <= phase.to);
        (is_replaced || phase.is_some() || run.has_failed).then_some(Harm::Outage { phase })
    }
}

/// Returns the earliest moment that the last renewal can have.
fn renewed_since(run: &Run<'_>, holder: &str, gone: BootInstant) -> Option<BootInstant> {
    let fault = run.history.fault.map(|(begin, _)| begin).filter(|begin| *begin <= gone);
    let logged = renewals_since(run, holder, fault.unwrap_or(run.zero.at)).map(LogLine::at);
    let logged: Vec<_> = logged.filter(|at| *at < gone).collect();
    let round = run.environment.timings.loop_wait;
    match logged[..] {
        // A round can hang between its renewal and its entry, but it begins after the entry before.
        [.., before, last] => Some(before.min(earlier(last, round))),
        _ if recording(&run.evidence.events).is_some() => None,
        _ => fault.map(|fault| earlier(fault, round)),
    }
}

fn describe(early: &EarlyKey<'_>, run: &Run<'_>) -> Cause {
    let EndedKey { holder, held, gone, renewed } = early.key;
    let because = format!(
        "The leader key of {holder} vanished at most {} after its last renewal, although `ttl` is {} s. {}",
        lasted(renewed, gone.boot_ns),
        run.environment.timings.ttl,
        how_a_store_ends_a_key(run.setup.store)
    );
    let witness = if early.is_seen_late {
        run.witness(held, format!("{holder} has the leader key"))
    } else {
        run.witness(gone, format!("{holder} no longer has the leader key"))
    };
    let (subject, what) = match &early.harm {
        Harm::SplitBrain(window) => {
            let length = lasted(window.begin, window.seen_until);
            (Subject::SplitBrain, format!("{holder} stayed writable for {length} beside a new primary."))
        }
        Harm::Outage { .. } => {
            (Subject::Outage, format!("{holder} had lost the leader key by {}.", run.when(gone.boot_ns)))
        }
    };
    Cause::new("early-key", subject, what, because, vec![witness])
        .holding(&[holder], renewed..early.key.due(run))
}

fn how_a_store_ends_a_key(store: Option<Store>) -> &'static str {
    match store {
        Some(Store::Consul) => {
            "Consul ends a session when a check in Patroni's `consul.checks` fails, such as `serfHealth`: `checks: []` prevents that. It also \
             does so when it removes the session's node. The log of Consul's leader says which."
        }
        Some(Store::Zookeeper) => {
            "ZooKeeper caps a session at its `maxSessionTimeout`, by default 20 times `tickTime`: raise that to `ttl`."
        }
        _ => "The DCS or another client of it can have deleted the key.",
    }
}
