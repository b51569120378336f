//! What a run's environment says of Patroni.

use netsplit_protocol::events::Environment;
use netsplit_spec::cluster::{HaproxyChecks, LabFacts, LocalConnection, PatroniSetup, Timings};

/// Returns the settings of a run, each with its name in a report.
pub fn facts(environment: &Environment) -> Vec<(&'static str, String)> {
    let mut rows = vec![("timings", timings_in_words(environment.timings))];
    rows.extend(Some(("store", environment.store.clone())).filter(|(_, store)| !store.is_empty()));
    rows.extend(settings(&environment.setup()));
    if let Some(lab) = &environment.lab {
        rows.push(("HAProxy's checks", HaproxyChecks::of_lab(environment.timings, &lab.set).to_string()));
        rows.push(("lab", lab_in_words(lab)));
    }
    rows
}

fn timings_in_words(Timings { ttl, loop_wait, retry_timeout }: Timings) -> String {
    format!("ttl {ttl} s, loop_wait {loop_wait} s, retry_timeout {retry_timeout} s")
}

fn lab_in_words(lab: &LabFacts) -> String {
    let changes = lab.set.iter().filter(|it| !it.starts_with("haproxy.")).chain(&lab.tags).cloned();
    std::iter::once(format!("{} etcd", lab.etcd_members.unwrap_or(0)))
        .chain(changes)
        .collect::<Vec<_>>()
        .join(", ")
}

/// Returns the settings that decide how the cluster reacts to a fault. Rare ones are left out unless they are set.
fn settings(setup: &PatroniSetup) -> Vec<(&'static str, String)> {
    let either = |is: Option<bool>, yes: &str, no: &str| {
        is.map_or("unknown", |is| if is { yes } else { no }).to_owned()
    };
    let is_socket = setup.local.map(|local| local == LocalConnection::Socket);
    let synchronous = if setup.synchronous_strict == Some(true) { "on, strict" } else { "on" };
    let mut rows = vec![
        ("Patroni reaches PostgreSQL by", either(is_socket, "Unix socket", "TCP")),
        ("failsafe_mode", either(setup.failsafe, "on", "off")),
        ("synchronous_mode", either(setup.synchronous, synchronous, "off")),
        ("watchdog", either(setup.watchdog, "on", "off")),
        ("clients use HAProxy", either(setup.haproxy, "yes", "no")),
    ];
    rows.extend(setup.primary_start_timeout.map(|seconds| ("primary_start_timeout", format!("{seconds} s"))));
    rows.extend(setup.standby_cluster.as_ref().map(|_| ("standby cluster", "yes".to_owned())));
    let tags = [
        ("nofailover", &setup.nofailover),
        ("noloadbalance", &setup.noloadbalance),
        ("nostream", &setup.nostream),
    ];
    for (tag, members) in tags.into_iter().filter(|(_, members)| !members.is_empty()) {
        rows.push((tag, members.iter().cloned().collect::<Vec<_>>().join(", ")));
    }
    rows
}
