//! A primary that demotes itself because it cannot reach the configuration store.

use std::time::Duration;

use crate::{
    Said,
    command::{self, Varied},
    log,
};
use netsplit_causes::{Advice, Cause, PhaseState, Run, Subject, later};
use netsplit_model::{
    clock::BootInstant,
    cluster::Timings,
    events::{Applied, PathUse},
    policy::Action,
};
use netsplit_record::{
    View, first_action,
    patroni::{Decision, Demotion},
};

/// The seconds by which an entry of the log and the outage that follows from it can differ.
const SLACK: u64 = 3;

/// The lowest `retry_timeout` that is proposed, in seconds.
const PATIENT: u64 = 4 * Timings::DEFAULT.retry_timeout;

pub(crate) fn without_the_store(run: &Run<'_>) -> Option<Cause> {
    let all = || log(run).filter(|said| said.decision() == Some(Decision::Demoted(Demotion::NoStore)));
    let is_in_the_rto = |said: &Said<'_>| {
        run.outage().is_some_and(|it| {
            it.begin <= later(said.event.boot_ns, SLACK) && said.event.boot_ns <= it.seen_until
        })
    };
    let demoted = all().find(is_in_the_rto).or_else(|| all().next())?;
    let (node, at) = (demoted.node, demoted.event.boot_ns);
    let outage = run.outage_between(at, later(at, SLACK));
    if outage.is_none() && !run.has_failed {
        return None;
    }
    let timings = run.environment.timings;
    let mut because = format!(
        "Patroni demoted {node}, because its requests to the DCS failed. `retry_timeout` gives them at most {} s.",
        timings.retry_timeout
    );
    let mut events = vec![demoted.witness(run)];
    let mut own = log(run).filter(|said| said.node == node && said.event.boot_ns <= at).rev();
    let unanswered = own.find(|said| {
        at <= later(said.event.boot_ns, timings.retry_timeout + SLACK) && silent_member(*said).is_some()
    });
    let closed = run.closed(PathUse::RestApi, at).from(&[node]).some();
    let is_away = run.evidence.nodes.iter().any(|member| run.is_patroni_away(member, at));
    let change = if unanswered.is_some() || run.setup.failsafe == Some(true) {
        if let Some(member) = unanswered.and_then(silent_member) {
            because = format!(
                "{because} Failsafe mode needs an answer from every member within 2 s, and {member} gave none."
            );
        }
        events.extend(unanswered.map(|said| said.witness(run)));
        if let Some(paths) = &closed {
            because = format!("{because} {node} asks {} {}.", paths.servers(), paths.on_ports());
        }
        let is_store_closed = run.closed_to_the_store(node, at).is_some_and(|paths| !paths.are_partial());
        let advice = match closed {
            Some(paths) if !is_away && (is_store_closed || !paths.are_partial()) => Some(paths.advice()),
            _ => more_patience(run, timings, at),
        };
        if advice.is_none()
            && unanswered.is_some()
            && outage.is_some_and(|it| it.length() > Duration::from_secs(PATIENT))
        {
            because += " No timeout helps while the DCS and a member are both gone.";
        }
        advice
    } else {
        let effect = &format!(
            "keeps the primary without the DCS, as long as each member's REST API answers it within 2 s. {}",
            price_of_failsafe(run, node, at)
        );
        let advice =
            command::advice(run, &Varied { key: "failsafe_mode", from: "false", to: "true" }, &[], effect);
        // netsplit can reach a primary that its standbys cannot.
        let unreached = format!("Request failed to {node}:");
        let is_apart = log(run).any(|said| {
            said.text.starts_with(&unreached)
                && (at..later(at, timings.ttl + SLACK)).contains(&said.event.boot_ns)
        });
        if all_answer(&run.view(at)) && closed.is_none() && !is_away && !is_apart { advice } else { None }
    };
    // If clients had lost this primary before, it would not help them to keep it.
    let is_wanted = outage.is_none_or(|outage| at <= later(outage.begin, SLACK));
    // A demotion does not explain a phase that had begun well before it.
    let near =
        |from: BootInstant, to: BootInstant| from <= later(at, 2 * SLACK) && at < to.min(later(from, SLACK));
    let is_demoted = |state| matches!(state, PhaseState::LeaderDown | PhaseState::LeaderReadOnly);
    let own = || {
        run.phases
            .iter()
            .filter(|it| near(it.from, it.to) && it.seen.node.as_deref().is_none_or(|it| it == node))
    };
    let first = own().find(|it| is_demoted(it.seen.state)).or_else(|| own().max_by_key(|it| it.length()));
    let part = run.longest_phase(|it| first.is_some_and(|first| first.from == it.from));
    let what = format!("{node} demoted itself at {}.", run.when(at));
    let cause = Cause::new("demoted-without-store", Subject::Outage, what, because, events);
    Some(cause.in_part(part).advising(change.filter(|_| is_wanted)))
}

/// Says what `failsafe_mode` gives up in this run.
fn price_of_failsafe(run: &Run<'_>, primary: &str, at: BootInstant) -> &'static str {
    let closed = run.closed(PathUse::Replication, at);
    let is_hindered =
        |node: &String| closed.has(node, primary) || run.closed_to_the_store(node, at).is_some();
    if run.evidence.nodes.iter().filter(|node| *node != primary).all(is_hindered) {
        "Writes then go on also when no standby can follow, and here each standby was cut off from the DCS or from the WAL."
    } else {
        "Writes then go on also when no standby can follow."
    }
}

/// Returns whether the REST API of each member answers, as far as it is watched.
fn all_answer(view: &View) -> bool {
    view.rest.values().all(|rest| rest.status().is_some())
}

/// Returns the member that did not answer a request of failsafe mode.
fn silent_member(said: Said<'_>) -> Option<&str> {
    let (member, request) = said.text.strip_prefix("Request failed to ")?.split_once(": POST ")?;
    request.contains("/failsafe").then_some(member)
}

/// Patroni divides `retry_timeout` among up to three attempts. So a request may take a third of it. More time helps only if the store was slow,
/// or was cut off for less than that time.
fn more_patience(run: &Run<'_>, timings: Timings, at: BootInstant) -> Option<Advice> {
    let retry = PATIENT.max(4 * timings.retry_timeout);
    let is_slow =
        run.all::<Applied>().flat_map(|(_, cut)| &cut.rules).any(|rule| rule.action == Action::Delay);
    let cuts = run.history.cuts.iter().filter(|(from, to)| (*from..=later(*to, SLACK)).contains(&at));
    let is_short =
        cuts.map(|(from, to)| to.since(*from)).max().is_some_and(|cut| cut < Duration::from_secs(retry));
    let is_stopped = first_action(run.evidence.events.iter().copied()).is_some_and(|action| action < at);
    if is_stopped || !is_slow && !is_short {
        return None;
    }
    let ttl = timings.ttl.max(timings.loop_wait + 2 * retry);
    let price = if command::unlike_etcd(run).is_some() {
        "so a failover can take longer. If the DCS keeps the key for less time than Patroni waits, two nodes take writes.".to_owned()
    } else {
        format!(
            "so a failover takes {} s longer. A primary that is cut off takes writes for about {retry} s.",
            ttl - timings.ttl
        )
    };
    let effect = format!("lets Patroni wait longer for the DCS. It needs `ttl={ttl}`, {price}");
    let (from, to) = (timings.retry_timeout.to_string(), retry.to_string());
    command::advice(
        run,
        &Varied { key: "retry_timeout", from: &from, to: &to },
        &[format!("ttl={ttl}")],
        &effect,
    )
}
