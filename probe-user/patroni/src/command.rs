//! Writes the command that measures a piece of advice: a comparison on labs that resemble the run's cluster.

use crate::store_election::StoreElection;
use netsplit_causes::{Advice, Run};
use netsplit_model::{
    cluster::{LocalConnection, Timings, lab_setting},
    events::{MadeFrom, Standbys},
};
use netsplit_scenario::{ApplyStep, CutSource, SCENARIO, StepKind};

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
    (from != to).then(|| Advice {
        setting: format!("{key}={to}"),
        effect: format!("{effect}{of_operator}{of_store}"),
        command: fits_a_lab(run).then(|| {
            let mut words = vec!["netsplit".to_owned(), "compare".to_owned(), scenario_file(run)];
            words.extend(["--vary".to_owned(), format!("{key}={from},{to}")]);
            words.extend(lab_options(run, key, with));
            command_line(&words)
        }),
    })
}

/// Returns the command that repeats the run on a lab, and lets the leader crash before the last fault ends.
pub(crate) fn crash(run: &Run<'_>) -> Option<String> {
    if !fits_a_lab(run) {
        return None;
    }
    let file = run.all::<MadeFrom>().next().map_or_else(|| scenario_file(run), |(_, made)| made.file.clone());
    let mut words: Vec<_> = ["netsplit", "run", &file, "--then", "crash"].map(str::to_owned).into();
    words.extend(lab_options(run, "", &[]));
    Some(command_line(&words))
}

fn command_line(words: &[String]) -> String {
    words.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" ")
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
    let has_steps = netsplit_record::recording(&run.evidence.events).is_none();
    has_steps
        && run.setup.standby_cluster.is_none()
        && !run.is_in_pods()
        && !foreign.any(|node| is_named(run, node))
}

/// Returns whether the scenario has a node by its name, and not by its role.
pub(crate) fn is_named(run: &Run<'_>, node: &str) -> bool {
    ['"', '\''].iter().any(|quote| run.scenario.text.contains(&format!("{quote}{node}{quote}")))
}

/// Returns the options for a lab like the run's cluster, except for the key that is varied.
fn lab_options(run: &Run<'_>, varied: &str, with: &[String]) -> Vec<String> {
    let (timings, lab) = (run.environment.timings, run.environment.lab.as_ref());
    // `--lab fast` also checks faster than real proxies do.
    let is_fast = lab.is_some() && timings.loop_wait < Timings::DEFAULT.loop_wait;
    let (name, preset) = if is_fast { ("fast", Timings::FAST) } else { ("default", Timings::DEFAULT) };
    let mut words = vec!["--lab".to_owned(), name.to_owned()];
    let is_pooled =
        lab.is_some_and(|lab| lab_setting::value(&lab.set, lab_setting::LAYOUT) == Some("pooled"));
    if run.setup.local == Some(LocalConnection::Socket) {
        words.extend(["--local".to_owned(), "socket".to_owned()]);
    } else if is_pooled {
        words.extend(["--local".to_owned(), "tcp".to_owned()]);
    }
    if run.setup.watchdog == Some(true) && varied != "watchdog" {
        words.push("--watchdog".to_owned());
    }
    if let Some(lab) = lab {
        words.extend(["--patroni".to_owned(), lab.patroni.clone()]);
        if lab.etcd_members == 3 || is_pooled && lab.etcd_members == 1 {
            words.extend(["--etcd".to_owned(), lab.etcd_members.to_string()]);
        }
        words.extend(lab.tags.iter().flat_map(|tag| ["--tag".to_owned(), tag.clone()]));
        // An application beside another cluster would not use the lab.
        for application in &run.history.applications {
            words.extend(["--app".to_owned(), application.plan.argument.clone()]);
        }
    }
    let mut settings = lab.map_or_else(|| known_settings(run), |lab| lab.set.clone());
    if lab.is_none()
        && let Some(timeout) = StoreElection::find(run).and_then(|election| election.raised_timeout())
    {
        words.extend(["--etcd".to_owned(), "3".to_owned()]);
        settings.push(format!("{}={}ms", lab_setting::ELECTION_TIMEOUT, timeout.as_millis()));
    }
    for (key, is, usual) in [
        ("ttl", timings.ttl, preset.ttl),
        ("loop_wait", timings.loop_wait, preset.loop_wait),
        ("retry_timeout", timings.retry_timeout, preset.retry_timeout),
    ] {
        settings.retain(|setting| lab_setting::key(setting) != key);
        settings.extend((is != usual).then(|| format!("{key}={is}")));
    }
    let is_replaced = |key: &str| key == varied || lab_setting::value(with, key).is_some();
    let kept = settings.iter().filter(|setting| !is_replaced(lab_setting::key(setting)));
    words.extend(kept.chain(with).flat_map(|setting| ["--set".to_owned(), setting.clone()]));
    words
}

/// Returns the settings of a cluster that is no lab, as far as they are known and differ from a lab's.
fn known_settings(run: &Run<'_>) -> Vec<String> {
    let setup = &run.setup;
    // The inventory says only whether synchronous mode is on. The standbys before the fault show its form.
    let before = run
        .environment
        .nodes
        .iter()
        .filter_map(|node| run.last::<Option<Standbys>>(node, run.zero.at)?.1.as_ref());
    let states: Vec<_> = before.flat_map(|all| all.values().map(|it| it.sync_state.as_str())).collect();
    let count = states.iter().filter(|state| **state == "sync").count();
    let on = [
        ("failsafe_mode", "true", setup.failsafe),
        ("synchronous_mode", if states.contains(&"quorum") { "quorum" } else { "true" }, setup.synchronous),
        ("synchronous_mode_strict", "true", setup.synchronous_strict),
        ("synchronous_node_count", &count.to_string(), setup.synchronous.filter(|_| count > 1)),
    ];
    let on =
        on.into_iter().filter(|(.., is)| *is == Some(true)).map(|(key, value, _)| format!("{key}={value}"));
    let start = setup.primary_start_timeout.map(|seconds| format!("primary_start_timeout={seconds}"));
    let route = (setup.haproxy == Some(false)).then(|| format!("{}=hosts", lab_setting::ROUTE));
    on.chain(start).chain(route).collect()
}

/// Returns a word as a shell reads it.
fn quoted(word: &str) -> String {
    if word.chars().all(|c| c.is_ascii_alphanumeric() || "-_./=,:@+".contains(c)) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}
