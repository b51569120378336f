//! Writes the options of a lab that resembles the run's cluster.

use crate::{causes::Run, patroni::store_election::StoreElection};
use netsplit_protocol::events::Standbys;
use netsplit_spec::cluster::{LabFacts, LocalConnection, Timings, lab_setting};

/// Returns the options for a lab like the run's cluster, except for the key that is varied.
pub(crate) fn lab_options(run: &Run<'_>, varied: &str, with: &[String]) -> Vec<String> {
    let mut similar = SimilarLab::new(run);
    if run.setup.watchdog == Some(true) && varied != "watchdog" {
        similar.options.push("--watchdog".to_owned());
    }
    match &run.environment.lab {
        Some(lab) => similar.copy_the_lab(run, lab),
        None => similar.imitate_the_cluster(run),
    }
    similar.set_timings(run.environment.timings);
    for setting in similar.settings_except(varied, with).iter().chain(with) {
        similar.add("--set", setting);
    }
    similar.options
}

/// The command line of a lab that resembles the run's cluster, while it is put together.
struct SimilarLab {
    /// The timings of the preset that `--lab` names.
    preset: Timings,
    options: Vec<String>,
    /// The values for `--set`, such as `ttl=20`.
    settings: Vec<String>,
}

impl SimilarLab {
    /// Chooses the preset, and how Patroni connects to its own PostgreSQL.
    fn new(run: &Run<'_>) -> Self {
        let lab = run.environment.lab.as_ref();
        // `--lab fast` also checks faster than real proxies do.
        let is_fast = lab.is_some() && run.environment.timings.loop_wait < Timings::DEFAULT.loop_wait;
        let (name, preset) = if is_fast { ("fast", Timings::FAST) } else { ("default", Timings::DEFAULT) };
        let mut similar = Self { preset, options: Vec::new(), settings: Vec::new() };
        similar.add("--lab", name);
        if run.setup.local == Some(LocalConnection::Socket) {
            similar.add("--local", "socket");
        } else if lab.is_some_and(is_pooled) {
            similar.add("--local", "tcp");
        }
        similar
    }

    fn add(&mut self, option: &str, value: &str) {
        self.options.extend([option.to_owned(), value.to_owned()]);
    }

    /// Repeats the options and the settings with which the run's lab was made.
    fn copy_the_lab(&mut self, run: &Run<'_>, lab: &LabFacts) {
        if let Some(version) = &lab.patroni {
            self.add("--patroni", version);
        }
        if let Some(members) = lab.etcd_members
            && (members == 3 || is_pooled(lab) && members == 1)
        {
            self.add("--etcd", &members.to_string());
        }
        for tag in &lab.tags {
            self.add("--tag", tag);
        }
        // An application beside another cluster would not use the lab.
        for application in &run.history.applications {
            self.add("--app", &application.plan.argument);
        }
        self.settings.clone_from(&lab.set);
    }

    /// Takes over what is known of a cluster that is no lab.
    fn imitate_the_cluster(&mut self, run: &Run<'_>) {
        self.settings = known_settings(run);
        if let Some(election) = StoreElection::find(run)
            && let Some(timeout) = election.raised_timeout()
        {
            self.add("--etcd", "3");
            self.settings.push(format!("{}={}ms", lab_setting::ELECTION_TIMEOUT, timeout.as_millis()));
        }
    }

    /// Replaces the timings among the settings by those that differ from the preset.
    fn set_timings(&mut self, timings: Timings) {
        for (key, value, of_preset) in [
            ("ttl", timings.ttl, self.preset.ttl),
            ("loop_wait", timings.loop_wait, self.preset.loop_wait),
            ("retry_timeout", timings.retry_timeout, self.preset.retry_timeout),
        ] {
            self.settings.retain(|setting| lab_setting::key(setting) != key);
            if value != of_preset {
                self.settings.push(format!("{key}={value}"));
            }
        }
    }

    /// Returns the settings without the key that is varied, and without the keys in `with`.
    fn settings_except(&self, varied: &str, with: &[String]) -> Vec<String> {
        let mut kept = self.settings.clone();
        kept.retain(|setting| {
            let key = lab_setting::key(setting);
            key != varied && lab_setting::value(with, key).is_none()
        });
        kept
    }
}

fn is_pooled(lab: &LabFacts) -> bool {
    lab_setting::value(&lab.set, lab_setting::LAYOUT) == Some("pooled")
}

/// Returns the settings of a cluster that is no lab, as far as they are known and differ from a lab's.
fn known_settings(run: &Run<'_>) -> Vec<String> {
    let setup = &run.setup;
    // The inventory says only whether synchronous mode is on. The standbys before the fault show its form.
    let states = sync_states_before_the_fault(run);
    let node_count = states.iter().filter(|state| **state == "sync").count();
    let mut settings = Vec::new();
    if setup.failsafe == Some(true) {
        settings.push("failsafe_mode=true".to_owned());
    }
    if setup.synchronous == Some(true) {
        let mode = if states.contains(&"quorum") { "quorum" } else { "true" };
        settings.push(format!("synchronous_mode={mode}"));
    }
    if setup.synchronous_strict == Some(true) {
        settings.push("synchronous_mode_strict=true".to_owned());
    }
    if setup.synchronous == Some(true) && node_count > 1 {
        settings.push(format!("synchronous_node_count={node_count}"));
    }
    if let Some(seconds) = setup.primary_start_timeout {
        settings.push(format!("primary_start_timeout={seconds}"));
    }
    if setup.haproxy == Some(false) {
        settings.push(format!("{}=hosts", lab_setting::ROUTE));
    }
    settings
}

/// Returns the `sync_state` of each standby that streamed from any node when the fault began.
fn sync_states_before_the_fault<'r>(run: &Run<'r>) -> Vec<&'r str> {
    let mut states = Vec::new();
    for node in &run.environment.nodes {
        if let Some((_, Some(standbys))) = run.last::<Option<Standbys>>(node, run.zero.at) {
            states.extend(standbys.values().map(|standby| standby.sync_state.as_str()));
        }
    }
    states
}
