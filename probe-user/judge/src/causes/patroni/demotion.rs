//! A primary that demotes itself because it cannot reach the configuration store.

use super::{Said, log};
use crate::{
    causes::{Advice, Cause, Run, patroni::command::Varied, run::later},
    record::patroni::{Decision, Demotion},
};
use netsplit_model::cluster::Timings;

/// The seconds by which an entry of the log and the outage that follows from it can differ.
const SLACK: u64 = 3;

pub(super) fn without_the_store(run: &Run<'_>) -> Option<Cause> {
    let demoted = log(run).find(|said| said.decision() == Some(Decision::Demoted(Demotion::NoStore)))?;
    let (node, at) = (demoted.node, demoted.event.boot_ns);
    let outage = run.outage_between(at, later(at, SLACK));
    if outage.is_none() && !run.has_failed {
        return None;
    }
    let timings = run.environment.timings;
    let mut because = format!(
        "Its Patroni got no answer from the configuration store in time (`retry_timeout` is {} s).",
        timings.retry_timeout
    );
    let mut events = vec![demoted.witness(run)];
    let mut own = log(run).filter(|said| said.node == node && said.event.boot_ns <= at).rev();
    let unanswered = own.find(|said| {
        at <= later(said.event.boot_ns, timings.retry_timeout + SLACK) && silent_member(*said).is_some()
    });
    let change = if unanswered.is_some() || run.setup.failsafe == Some(true) {
        because += " Failsafe mode keeps a primary only if every member confirms it within 2 s.";
        because.extend(unanswered.and_then(silent_member).map(|member| format!(" {member} did not answer.")));
        events.extend(unanswered.map(|said| said.witness(run)));
        more_patience(run, timings)
    } else {
        if run.setup.failsafe == Some(false) {
            because += " Without failsafe mode, a primary then stops, because another node may take over.";
        }
        let effect =
            "keeps the primary without the store, as long as it reaches the REST API of every member.";
        run.advice(&Varied { key: "failsafe_mode", from: "false", to: "true" }, &[], effect)
    };
    // If clients had lost this primary before, it would not help them to keep it.
    let is_wanted = run.has_failed || outage.is_some_and(|outage| at <= later(outage.begin, SLACK));
    Some(Cause {
        name: "demoted-without-store".to_owned(),
        what: format!("{node} demoted itself at {}.", run.when(at)),
        because,
        events,
        change: change.filter(|_| is_wanted),
    })
}

/// Returns the member that did not answer a request of failsafe mode.
fn silent_member(said: Said<'_>) -> Option<&str> {
    let (member, request) = said.text.strip_prefix("Request failed to ")?.split_once(": POST ")?;
    request.contains("/failsafe").then_some(member)
}

/// Patroni divides `retry_timeout` among up to three attempts. So a request may take a third of it.
fn more_patience(run: &Run<'_>, timings: Timings) -> Option<Advice> {
    let retry = 4 * timings.retry_timeout.max(Timings::DEFAULT.retry_timeout);
    let ttl = timings.ttl.max(timings.loop_wait + 2 * retry);
    let effect = format!(
        "lets Patroni wait longer for a slow store. It needs `ttl={ttl}`, so a failover takes longer. A primary that is cut off takes \
         writes for longer."
    );
    let (from, to) = (timings.retry_timeout.to_string(), retry.to_string());
    run.advice(&Varied { key: "retry_timeout", from: &from, to: &to }, &[format!("ttl={ttl}")], &effect)
}
