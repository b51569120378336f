//! Why no standby took over, or only late.

use std::collections::BTreeMap;

use super::log;
use crate::{
    causes::{
        Advice, Cause, Run,
        patroni::command::Varied,
        run::{lasted, later},
    },
    record::patroni::{Decision, Refusal},
};
use netsplit_model::{cluster::Timings, document::list_of, events::LeaderKey};

/// The seconds that an election takes beyond one round of Patroni. Each standby waits 2 s for the old primary's answer.
const ELECTION: u64 = 5;

/// Standbys refused to take over because they lacked too much WAL, and no other one took over instead.
pub(super) fn lag(run: &Run<'_>) -> Option<Cause> {
    const KEY: &str = "maximum_lag_on_failover";
    let refusals: Vec<_> =
        log(run).filter(|said| said.decision() == Some(Decision::NotPromoted(Refusal::Lag))).collect();
    let from = refusals.first()?.event.boot_ns;
    let soon = later(from, run.environment.timings.loop_wait + ELECTION);
    // An entry of the log can be seen later than the election that follows it.
    if run.takeovers().iter().any(|one| from <= later(one.event.boot_ns, 1) && one.event.boot_ns <= soon) {
        return None;
    }
    let mut keys = run.all::<Option<LeaderKey>>();
    let elected = keys.find(|(event, key)| event.boot_ns > from && key.is_some());
    let until = elected.map_or(run.evidence.end, |(event, _)| event.boot_ns);
    if run.outage_between(from, until).is_none() && !run.has_failed {
        return None;
    }
    let first: BTreeMap<_, _> = refusals.iter().rev().map(|said| (said.node, said)).collect();
    let at_least = if elected.is_some() { "" } else { "at least " };
    let said = match refusals.len() {
        1 => "once".to_owned(),
        many => format!("{many} times"),
    };
    let varied = Varied { key: KEY, from: run.lab_value(KEY).unwrap_or("1048576"), to: "1073741824" };
    let effect =
        "lets a standby take over that lacks up to 1 GiB of WAL. The writes in that WAL are then lost.";
    Some(Cause {
        name: "lag".to_owned(),
        what: format!("No standby took over for {at_least}{}.", lasted(from, until)),
        because: format!(
            "{} lacked more WAL than `{KEY}` allows. Patroni said so {said}.",
            list_of(first.keys().copied(), "and")
        ),
        events: first.values().map(|said| said.witness(run)).collect(),
        change: run.advice(&varied, &[], effect),
    })
}

/// Clients waited for the leader key of a primary that they had lost.
pub(super) fn key_had_to_expire(run: &Run<'_>) -> Option<Cause> {
    let timings = run.environment.timings;
    run.takeovers().iter().find_map(|takeover| {
        let (old, elected) = (takeover.old, takeover.event.boot_ns);
        let mut keys = run.all::<Option<LeaderKey>>();
        let (gone, _) = keys.rfind(|(event, _)| event.boot_ns < elected).filter(|(_, key)| key.is_none())?;
        let outage =
            run.outages.iter().find(|it| it.begin < gone.boot_ns && gone.boot_ns <= it.seen_until)?;
        // A key that goes earlier was given up. The leader renewed it at most one round before the fault.
        let shortest = timings.ttl.saturating_sub(timings.loop_wait + 2);
        let was_released = log(run).any(|said| {
            said.node == old && said.text == "Leader key released" && said.event.boot_ns <= later(elected, 1)
        });
        let is_most = 2 * gone.boot_ns.since(outage.begin) > outage.length();
        (!was_released && is_most && gone.boot_ns >= later(run.zero.at, shortest)).then(|| Cause {
            name: "leader-key".to_owned(),
            what: format!(
                "Clients waited {} for the leader key of {old} to go.",
                lasted(outage.begin, gone.boot_ns)
            ),
            because: format!(
                "No standby may take over before. The key lives for `ttl`, {} s, after its last renewal.",
                timings.ttl
            ),
            events: vec![
                run.witness(gone, "the leader key is gone"),
                run.witness(takeover.event, format!("{} takes the leader key", takeover.new)),
            ],
            change: shorter_ttl(run, timings),
        })
    })
}

/// Patroni requires `ttl` ≥ 20 and `loop_wait` + 2 × `retry_timeout` ≤ `ttl`.
fn shorter_ttl(run: &Run<'_>, timings: Timings) -> Option<Advice> {
    let ttl = Timings::FAST.ttl;
    if timings.ttl <= ttl {
        return None;
    }
    let (mut with, mut effect) = (Vec::new(), "is the shortest that Patroni accepts.".to_owned());
    if timings.loop_wait + 2 * timings.retry_timeout > ttl {
        with.extend(["loop_wait=5".to_owned(), "retry_timeout=7".to_owned()]);
        effect += " It needs `loop_wait=5` and `retry_timeout=7`, or less.";
    }
    effect += " Shorter faults then cause a failover, too.";
    run.advice(&Varied { key: "ttl", from: &timings.ttl.to_string(), to: &ttl.to_string() }, &with, &effect)
}
