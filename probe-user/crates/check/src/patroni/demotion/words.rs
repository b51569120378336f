//! The sentences about a primary that lost the DCS.

use super::{DemotionWithoutDcs, advice::Remedy};
use crate::{
    causes::{Advice, Cause, Run, Subject, name},
    patroni::command::{self, Varied},
};

pub(super) fn describe(
    demotion: &DemotionWithoutDcs<'_>,
    remedy: Option<Remedy<'_>>,
    run: &Run<'_>,
) -> Cause {
    let node = demotion.node;
    let mut sentences = vec![format!(
        "Patroni demoted {node}, because its requests to the DCS failed. `retry_timeout` gives them at most {} s.",
        run.environment.timings.retry_timeout
    )];
    let mut events = vec![demotion.line.witness(run)];
    if let Some(member) = demotion.silent_member {
        sentences.push(format!(
            "Failsafe mode needs an answer from every member within 2 s, and {} gave none.",
            member.name
        ));
        events.push(member.line.witness(run));
    }
    if demotion.had_failsafe
        && let Some(paths) = &demotion.closed_rest_paths
    {
        sentences.push(format!("{node} asks {} {}.", paths.servers(), paths.on_ports()));
    }
    if matches!(remedy, Some(Remedy::NoTimeoutHelps)) {
        sentences.push("No timeout helps while the DCS and a member are both gone.".to_owned());
    }
    let what = format!("{node} demoted itself at {}.", run.when(demotion.at));
    Cause::new(name::DEMOTED_WITHOUT_STORE, Subject::Outage, what, String::new(), events)
        .with_lines(sentences)
        .holding(&[node], demotion.at..demotion.at)
}

pub(super) fn advise(remedy: Remedy<'_>, run: &Run<'_>) -> Option<Advice> {
    match remedy {
        Remedy::Failsafe { is_each_standby_cut_off } => advise_failsafe(is_each_standby_cut_off, run),
        Remedy::OpenPaths(paths) => paths.advice(),
        Remedy::WaitLonger { retry_timeout, ttl } => advise_to_wait_longer(retry_timeout, ttl, run),
        Remedy::NoTimeoutHelps => None,
    }
}

fn advise_failsafe(is_each_standby_cut_off: bool, run: &Run<'_>) -> Option<Advice> {
    let price = if is_each_standby_cut_off {
        "Writes then go on also when no standby can follow, and here each standby was cut off from the DCS or from the WAL."
    } else {
        "Writes then go on also when no standby can follow."
    };
    let effect = format!(
        "keeps the primary without the DCS, as long as each member's REST API answers it within 2 s. {price}"
    );
    command::advice(run, &Varied { key: "failsafe_mode", from: "false", to: "true" }, &[], &effect)
}

fn advise_to_wait_longer(retry_timeout: u64, ttl: u64, run: &Run<'_>) -> Option<Advice> {
    let timings = run.environment.timings;
    let price = if command::unlike_etcd(run).is_some() {
        "so a failover can take longer. If the DCS keeps the key for less time than Patroni waits, two nodes take writes.".to_owned()
    } else {
        format!(
            "so a failover takes {} s longer. A primary that is cut off takes writes for about {retry_timeout} s.",
            ttl - timings.ttl
        )
    };
    let effect = format!("lets Patroni wait longer for the DCS. It needs `ttl={ttl}`, {price}");
    let (from, to) = (timings.retry_timeout.to_string(), retry_timeout.to_string());
    let varied = Varied { key: "retry_timeout", from: &from, to: &to };
    command::advice(run, &varied, &[format!("ttl={ttl}")], &effect)
}
