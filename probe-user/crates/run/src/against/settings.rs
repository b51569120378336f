//! The versions and settings that a record has, and those that differ.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::{SettingChange, side::Row};
use netsplit_check::verdict::RunResult;
use netsplit_protocol::events::{Configured, EtcdTimeout, Event};

/// The parts of an environment that differ between runs on one cluster, or that are added under another name.
const LEFT_OUT: [&str; 8] =
    ["scenario", "file", "hosts", "timings", "versions", "lab.name", "lab.patroni", "accept.because"];

/// Returns the values at the beginning of a run, by name.
pub(super) fn recorded(result: &RunResult, events: &[Event]) -> BTreeMap<String, String> {
    let mut all = BTreeMap::new();
    let Some(environment) = &result.environment else { return all };
    let tree = json!(environment);
    for part in [&tree, &tree["versions"], &tree["timings"]] {
        flatten("", part, &mut all);
    }
    for (host, seen) in &environment.hosts {
        all.insert(format!("kernel on {host}"), seen.kernel.clone());
    }
    let mut read = BTreeSet::new();
    for event in events {
        if let (Some(timeout), Some(machine)) = (event.after::<EtcdTimeout>(), &event.node) {
            all.entry(format!("etcd's election-timeout on {machine}"))
                .or_insert(timeout.election_ms.to_string());
        }
        let Some(configured) = event.after::<Configured>() else { continue };
        // Later events show what the scenario has changed.
        if !read.insert(&event.node) {
            continue;
        }
        let place = event.node.as_ref().map_or_default(|node| format!(" on {node}"));
        all.extend(configured.settings.iter().map(|(name, value)| (format!("{name}{place}"), value.clone())));
    }
    all
}

fn flatten(name: &str, value: &Value, all: &mut BTreeMap<String, String>) {
    if LEFT_OUT.contains(&name) || value.is_null() {
        return;
    }
    if let Value::Object(parts) = value {
        for (key, part) in parts {
            flatten(format!("{name}.{key}").trim_start_matches('.'), part, all);
        }
    } else {
        all.insert(name.to_owned(), value.as_str().map_or_else(|| value.to_string(), str::to_owned));
    }
}

/// Adds the differences of one row. Rows with the same difference share an entry.
pub(super) fn add_changes(row: &Row, earlier: &Row, all: &mut Vec<SettingChange>) {
    let [Some(now), Some(before)] =
        [row, earlier].map(|side| side.runs.iter().map(|run| &run.settings).find(|found| !found.is_empty()))
    else {
        return;
    };
    for name in now.keys().chain(before.keys()).collect::<BTreeSet<_>>() {
        let (old, new) = (before.get(name).cloned(), now.get(name).cloned());
        if old == new {
            continue;
        }
        let scenario = row.scenario.clone();
        match all.iter_mut().find(|known| known.name == *name && known.old == old && known.new == new) {
            Some(known) => known.scenarios.push(scenario),
            None => all.push(SettingChange { name: name.clone(), old, new, scenarios: vec![scenario] }),
        }
    }
}
