//! Finds the transitions in Patroni's log: decisions and tracebacks. What Patroni repeats is one transition with a count.

use std::time::Duration;

use crate::{
    TransitionKind,
    patroni::{Decision, Refusal, decision, is_settled},
    traceback,
    transitions::Follower,
};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Event, LogEntry};

/// A live view reports a traceback again only if it has not come for this long.
const QUIET: Duration = Duration::from_mins(1);

/// A transition that Patroni may repeat.
#[derive(Clone, Debug)]
pub(in crate::transitions) struct Repeatable {
    node: String,
    what: TransitionKind,
    /// The words by which a repetition is recognised.
    key: String,
    last: BootInstant,
}

fn is_traceback(what: TransitionKind) -> bool {
    matches!(what, TransitionKind::Traceback | TransitionKind::BenignTraceback)
}

impl Follower {
    pub(in crate::transitions) fn log(&mut self, event: &Event) {
        let Some(entry) = event.after::<LogEntry>() else { return };
        let (at, node) = (event.boot_ns, event.node.as_deref().unwrap_or("cluster"));
        self.repeatable.retain(|known| match known.what {
            what if is_traceback(what) => at.since(known.last) < QUIET,
            TransitionKind::SynchronousChanged => true,
            _ => known.node != node || !is_settled(entry),
        });
        if let Some(found) = traceback(entry) {
            let what = if found.benign { TransitionKind::BenignTraceback } else { TransitionKind::Traceback };
            self.traceback(at, node, what, found.exception);
        } else if let Some(decision) = decision(entry) {
            self.decision(at, node, &decision);
        }
    }

    fn traceback(&mut self, at: BootInstant, node: &str, what: TransitionKind, exception: String) {
        let key = without_numbers(&exception);
        let is_repeated = self.is_repeated(at, node, what, &key);
        if !self.count(node, what, |to| without_numbers(to) == key) && !is_repeated {
            self.push(at, node, what, None, Some(exception));
        }
    }

    fn decision(&mut self, at: BootInstant, node: &str, decision: &Decision) {
        let (what, words) = decision.transition();
        let known = self.repeatable.iter().filter(|known| known.node == node && known.what == what);
        match decision {
            // Patroni reports one demotion several times, and sums up a refusal after its reason.
            Decision::Demoted(_) if known.clone().next().is_some() => return,
            Decision::NotPromoted(Refusal::NotTheBest) if known.clone().any(|known| known.key != words) => {
                return;
            }
            Decision::Synchronous(_) => {
                self.repeatable
                    .retain(|known| known.what != what || known.node == node && known.key == words);
            }
            _ => {}
        }
        if self.is_repeated(at, node, what, &words) {
            self.count(node, what, |to| to == words);
        } else {
            self.push(at, node, what, None, Some(words));
        }
    }

    /// Notes that something was logged, and returns whether it is a repetition.
    fn is_repeated(&mut self, at: BootInstant, node: &str, what: TransitionKind, key: &str) -> bool {
        let mut all = self.repeatable.iter_mut();
        let known = all.find(|known| known.node == node && known.what == what && known.key == key);
        let is_repeated = known.map(|known| known.last = at).is_some();
        if !is_repeated {
            self.repeatable.push(Repeatable { node: node.to_owned(), what, key: key.to_owned(), last: at });
        }
        is_repeated
    }

    /// Counts a repetition of the last such transition. Returns `false` if there is none, or if a live view has already shown it.
    fn count(&mut self, node: &str, what: TransitionKind, is_same: impl Fn(&str) -> bool) -> bool {
        let mut all = self.transitions.iter_mut();
        let last = all
            .rfind(|one| one.subject == node && one.what == what && one.to.as_deref().is_some_and(&is_same));
        last.map(|last| last.times += 1).is_some()
    }
}

/// Removes the addresses of Python's objects and the lengths of timeouts, in which repetitions of an exception differ.
fn without_numbers(exception: &str) -> String {
    let words = exception.split(|c: char| !c.is_alphanumeric());
    words.filter(|word| !word.starts_with(|c: char| c.is_ascii_digit())).collect()
}

#[cfg(test)]
mod tests {
    use crate::{Follower, transitions};
    use netsplit_stories::{Story, boot};

    const LAG: &str = "My wal position exceeds maximum replication lag";
    const NOT_THE_BEST: &str = "following a different leader because i am not the healthiest node";

    fn story(entries: &[(&str, &str)]) -> Story {
        let entries = entries.iter().zip(0_u32..);
        entries.fold(Story::default(), |story, ((node, text), at)| story.log(at.into(), node, "INFO", text))
    }

    fn reported(entries: &[(&str, &str)]) -> Vec<String> {
        let all = transitions(&story(entries).events).into_iter();
        all.map(|one| format!("{} {:?} {} x{}", one.subject, one.what, one.to.unwrap_or_default(), one.times))
            .collect()
    }

    #[test]
    fn each_decision_is_reported_once() {
        let mut entries = vec![
            ("pg1", "demoting self because DCS is not accessible and I was a leader"),
            ("pg1", "Demoting self (offline)"),
            ("pg1", "demoted self because DCS is not accessible and I was a leader"),
        ];
        entries.extend([("pg2", LAG), ("pg2", NOT_THE_BEST), ("pg3", NOT_THE_BEST)].repeat(33));
        entries.extend([
            ("pg2", "no action. I am (pg2), a secondary, and following a leader (pg1)"),
            ("pg2", LAG),
            ("pg1", "Assigning synchronous standby status to ['pg2']"),
            ("pg1", "no action. I am (pg1), the leader with the lock"),
            ("pg1", "Assigning synchronous standby status to ['pg2']"),
            ("pg1", "Assigning synchronous standby status to ['pg3']"),
            ("pg1", "Assigning synchronous standby status to ['pg2']"),
            ("pg3", "Failed to rewind from healthy primary: pg1"),
        ]);
        assert_eq!(
            reported(&entries),
            [
                "pg1 Demoted it cannot reach the configuration store x1",
                "pg2 NotPromoted its lag is above maximum_lag_on_failover x33",
                "pg3 NotPromoted it is not the best candidate x33",
                "pg2 NotPromoted its lag is above maximum_lag_on_failover x1",
                "pg1 SynchronousChanged pg2 x2",
                "pg1 SynchronousChanged pg3 x1",
                "pg1 SynchronousChanged pg2 x1",
                "pg3 RewindFailed pg1 x1",
            ]
        );
    }

    #[test]
    fn a_repeated_traceback_is_one_transition_with_a_count() {
        let text = |number: u32| {
            format!("Traceback (most recent call last):\nOSError: <Pool at 0x7f{number:x}> timed out")
        };
        let texts: Vec<String> = (0..100).map(text).collect();
        let entries: Vec<_> = texts.iter().map(|text| ("pg1", text.as_str())).collect();
        assert_eq!(reported(&entries), ["pg1 Traceback OSError: <Pool at 0x7f0> timed out x100"]);

        let mut live = Follower::new(boot(0.0));
        let mut shown = Vec::new();
        for event in &story(&entries).log(200.0, "pg1", "ERROR", &text(1)).events {
            live.take(event);
            shown.extend(live.settled(event.boot_ns).iter().map(|one| format!("{:.0}", one.at_s)));
        }
        assert_eq!(shown, ["0", "200"]);
    }
}
