//! Writes the command that measures a piece of advice: a comparison on labs that resemble the run's cluster.

use crate::{
    causes::{Advice, Run},
    patroni::similar_lab::lab_options,
};
use netsplit_base::shell;
use netsplit_protocol::events::MadeFrom;
use netsplit_scenario::{ApplyStep, CutSource, SCENARIO, StepKind};
use netsplit_spec::cluster::lab_setting;

/// The names of a lab's nodes.
const LAB_NODES: [&str; 3] = ["pg1", "pg2", "pg3"];

const OF_OPERATORS: &str = " The operators of Crunchy and Percona overwrite `ttl` and `loop_wait`: there, set `leaderLeaseDurationSeconds` and \
    `syncPeriodSeconds` in `spec.patroni`.";

/// A key of `netsplit compare --vary`, with its value in the run and the proposed one.
pub(crate) struct Varied<'v> {
    pub(crate) key: &'v str,
    pub(crate) from: &'v str,
    pub(crate) to: &'v str,
}

/// Returns the advice to change a setting, or `None` if it already has the proposed value. Both labs also get the settings in `with`.
pub(crate) fn advice(run: &Run<'_>, varied: &Varied<'_>, with: &[String], effect: &str) -> Option<Advice> {
    let Varied { key, from, to } = varied;
    let sets_ttl = *key == "ttl" || lab_setting::value(with, "ttl").is_some();
    let of_operator = if sets_ttl && run.is_in_pods() { OF_OPERATORS } else { "" };
    let of_store = match unlike_etcd(run) {
        Some(why) if sets_ttl || *key == "watchdog" => {
            format!(" {why} A lab has etcd, so measure the change on this cluster, too.")
        }
        _ => String::new(),
    };
    (!is_same_value(from, to)).then(|| Advice {
        setting: format!("{key}={to}"),
        effect: format!("{effect}{of_operator}{of_store}"),
        command: fits_a_lab(run).then(|| {
            let mut words = vec!["netsplit".to_owned(), "compare".to_owned(), scenario_file(run)];
            words.extend(["--vary".to_owned(), format!("{key}={from},{to}")]);
            words.extend(lab_options(run, key, with));
            shell::line(&words)
        }),
    })
}

/// Returns whether two values mean the same, such as `on` and `true`.
fn is_same_value(one: &str, other: &str) -> bool {
    match (as_flag(one), as_flag(other)) {
        (Some(one), Some(other)) => one == other,
        _ => one == other,
    }
}

/// Reads a value as Patroni's `parse_bool` does. Returns `None` if it is no word for on or off.
pub(crate) fn as_flag(value: &str) -> Option<bool> {
    match value.to_lowercase().as_str() {
        "true" | "on" | "yes" | "1" => Some(true),
        "false" | "off" | "no" | "0" => Some(false),
        _ => None,
    }
}

/// Returns the command that repeats the run on a lab, and lets the leader crash before the last fault ends.
pub(crate) fn crash(run: &Run<'_>) -> Option<String> {
    if !fits_a_lab(run) {
        return None;
    }
    let file = run.all::<MadeFrom>().next().map_or_else(|| scenario_file(run), |(_, made)| made.file.clone());
    let mut words: Vec<_> = ["netsplit", "run", &file, "--then", "crash"].map(str::to_owned).into();
    words.extend(lab_options(run, "", &[]));
    Some(shell::line(&words))
}

/// Says why times that hold with etcd need not hold with the run's store.
pub(crate) fn unlike_etcd(run: &Run<'_>) -> Option<&'static str> {
    run.setup.store?.unlike_etcd()
}

/// Returns the scenario's file: the original if the record names it, else the copy in the run's directory. That has no copies of policies, so a scenario that names some is called
/// as in its own folder.
fn scenario_file(run: &Run<'_>) -> String {
    if let Some(file) = &run.environment.file {
        return file.clone();
    }
    let mut steps = run.scenario.steps.iter();
    if steps.any(|step| matches!(step.kind, StepKind::Apply(ApplyStep { source: CutSource::File(_), .. }))) {
        format!("./{}.toml", run.environment.scenario)
    } else {
        SCENARIO.to_owned()
    }
}

/// Returns whether a lab can run the scenario. It cannot be a standby cluster or pods, and has its own names for nodes.
fn fits_a_lab(run: &Run<'_>) -> bool {
    let mut foreign = run.environment.nodes.iter().filter(|node| !LAB_NODES.contains(&node.as_str()));
    let has_steps = netsplit_history::recording(&run.evidence.events).is_none();
    has_steps
        && run.setup.standby_cluster.is_none()
        && !run.is_in_pods()
        && !foreign.any(|node| is_named(run, node))
}

/// Returns whether the scenario has a node by its name, and not by its role.
pub(crate) fn is_named(run: &Run<'_>, node: &str) -> bool {
    ['"', '\''].iter().any(|quote| run.scenario.text.contains(&format!("{quote}{node}{quote}")))
}
