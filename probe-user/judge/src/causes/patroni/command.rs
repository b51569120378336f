//! Writes the command that measures a piece of advice: a comparison on labs that resemble the run's cluster.

use crate::{
    causes::{Advice, Run},
    scenario::{ApplyStep, CutSource, StepKind},
    verdict::SCENARIO,
};
use netsplit_model::cluster::{LocalConnection, Timings, lab_setting};

/// The names of a lab's nodes.
const LAB_NODES: [&str; 3] = ["pg1", "pg2", "pg3"];

/// A key of `netsplit compare --vary`, with its value in the run and the proposed one.
pub(in crate::causes) struct Varied<'v> {
    pub(in crate::causes) key: &'v str,
    pub(in crate::causes) from: &'v str,
    pub(in crate::causes) to: &'v str,
}

impl Advice {
    /// Names the setting as the user's own configuration does, if a lab has another key for it.
    pub(super) fn called(self, setting: &str) -> Self {
        Self { setting: setting.to_owned(), ..self }
    }
}

impl Run<'_> {
    /// Returns the advice to change a setting, or `None` if it already has the proposed value. Both labs also get the settings in `with`.
    pub(in crate::causes) fn advice(
        &self,
        varied: &Varied<'_>,
        with: &[String],
        effect: &str,
    ) -> Option<Advice> {
        let Varied { key, from, to } = varied;
        (from != to).then(|| Advice {
            setting: format!("{key}={to}"),
            effect: effect.to_owned(),
            command: self.fits_a_lab().then(|| {
                let mut words = vec!["netsplit".to_owned(), "compare".to_owned(), self.scenario_file()];
                words.extend(["--vary".to_owned(), format!("{key}={from},{to}")]);
                words.extend(self.lab_options(key, with));
                words.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" ")
            }),
        })
    }

    /// Returns the scenario's file: the original if the record names it, else the copy in the run's directory. That has no copies of policies, so a scenario that names some is called
    /// as in its own folder.
    fn scenario_file(&self) -> String {
        if let Some(file) = &self.environment.file {
            return file.clone();
        }
        let mut steps = self.scenario.steps.iter();
        if steps
            .any(|step| matches!(step.kind, StepKind::Apply(ApplyStep { source: CutSource::File(_), .. })))
        {
            format!("./{}.toml", self.environment.scenario)
        } else {
            SCENARIO.to_owned()
        }
    }

    /// Returns whether a lab can run the scenario. It cannot be a standby cluster, and has its own names for nodes.
    fn fits_a_lab(&self) -> bool {
        let is_named = |node: &String| {
            ['"', '\''].iter().any(|quote| self.scenario.text.contains(&format!("{quote}{node}{quote}")))
        };
        let mut foreign = self.environment.nodes.iter().filter(|node| !LAB_NODES.contains(&node.as_str()));
        self.setup.standby_cluster.is_none() && !foreign.any(is_named)
    }

    /// Returns the options for a lab like the run's cluster, except for the key that is varied.
    fn lab_options(&self, varied: &str, with: &[String]) -> Vec<String> {
        let (timings, lab) = (self.environment.timings, self.environment.lab.as_ref());
        let is_fast = timings.loop_wait < Timings::DEFAULT.loop_wait;
        let (name, preset) = if is_fast { ("fast", Timings::FAST) } else { ("default", Timings::DEFAULT) };
        let mut words = vec!["--lab".to_owned(), name.to_owned()];
        if self.setup.local == Some(LocalConnection::Socket) {
            words.extend(["--local".to_owned(), "socket".to_owned()]);
        }
        if self.setup.watchdog == Some(true) && varied != "watchdog" {
            words.push("--watchdog".to_owned());
        }
        if let Some(lab) = lab {
            words.extend(["--patroni".to_owned(), lab.patroni.clone()]);
            if lab.etcd_members > 1 {
                words.extend(["--etcd".to_owned(), lab.etcd_members.to_string()]);
            }
            words.extend(lab.tags.iter().flat_map(|tag| ["--tag".to_owned(), tag.clone()]));
        }
        let mut settings = lab.map_or_else(|| self.known_settings(), |lab| lab.set.clone());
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
    fn known_settings(&self) -> Vec<String> {
        let setup = &self.setup;
        let on = [
            ("failsafe_mode", setup.failsafe),
            ("synchronous_mode", setup.synchronous),
            ("synchronous_mode_strict", setup.synchronous_strict),
        ];
        let on = on.into_iter().filter(|(_, is)| *is == Some(true)).map(|(key, _)| format!("{key}=true"));
        let start = setup.primary_start_timeout.map(|seconds| format!("primary_start_timeout={seconds}"));
        let route = (setup.haproxy == Some(false)).then(|| format!("{}=hosts", lab_setting::ROUTE));
        on.chain(start).chain(route).collect()
    }
}

/// Returns a word as a shell reads it.
fn quoted(word: &str) -> String {
    if word.chars().all(|c| c.is_ascii_alphanumeric() || "-_./=,:@+".contains(c)) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}
