//! Makes the options of a lab from what a command line says.

use super::report;
use crate::{pool::set_etcd, twin::Twin};
use netsplit_lab::{EtcdMembers, LabName, Options, Settings, SystemOptions};
use netsplit_spec::cluster::{LocalConnection, Timings, lab_setting};

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub(in crate::cli) enum Preset {
    /// Patroni's own: ttl 30 s, loop wait 10 s, retry timeout 10 s. HAProxy checks every 3 s.
    Default,
    /// The shortest that Patroni accepts: 20 s, 1 s, 3 s. HAProxy checks every 0.5 s.
    Fast,
}

impl From<Preset> for Timings {
    fn from(preset: Preset) -> Self {
        match preset {
            Preset::Default => Timings::DEFAULT,
            Preset::Fast => Timings::FAST,
        }
    }
}

/// A preset or a twin, and the user's changes to it.
#[derive(Default)]
pub(in crate::cli) struct LabChoice<'a> {
    pub preset: Option<Preset>,
    pub twin: Option<&'a Twin>,
    pub system: Option<SystemOptions>,
    pub nodes: Option<u8>,
    pub local: Option<LocalConnection>,
    pub patroni: Option<String>,
    pub watchdog: bool,
    pub etcd: Option<EtcdMembers>,
    pub settings: Settings,
}

impl LabChoice<'_> {
    pub(in crate::cli) fn options(self, name: LabName) -> miette::Result<Options> {
        let of_preset =
            || Options { timings: self.preset.unwrap_or(Preset::Default).into(), ..Options::default() };
        let base = self.twin.map_or_else(of_preset, |twin| twin.options.clone());
        let mut options = Options {
            name,
            system: self.system,
            patroni: self.patroni.unwrap_or(base.patroni),
            watchdog: self.watchdog || base.watchdog,
            ..base
        };
        let timings = self.settings.timings(options.timings);
        // The options change what a layout brings, and the other settings change the options.
        let (layout, dynamic) = self
            .settings
            .dynamic
            .into_iter()
            .partition(|setting| lab_setting::key(&setting.to_string()) == lab_setting::LAYOUT);
        options.add_settings(Settings { dynamic: layout, tags: Vec::new() });
        options.local = self.local.unwrap_or(options.local);
        if let Some(members) = self.etcd {
            set_etcd(&mut options, members.count());
        }
        if let Some(count) = self.nodes.filter(|_| options.system.is_none()) {
            let setting = format!("{}={count}", lab_setting::NODES).parse();
            options.settings.dynamic.push(setting.map_err(|why: String| miette::miette!(why))?);
        }
        options.add_settings(Settings { dynamic, tags: self.settings.tags });
        options.set_timings(timings);
        options.check().map_err(report)?;
        Ok(options)
    }
}
