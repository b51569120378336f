//! Round trips between the machines of a lab.
//!
//! A program in the bridge's namespace holds their frames back. Many kernels have no netem, and a cut that delays would end with its lease.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use serde_json::json;

use crate::{
    LabError, Layout,
    layout::Machine,
    network,
    processes::{self, Exit},
    sites::LabSite,
};
use netsplit_base::private::Owner;
use netsplit_host::within;
use netsplit_spec::cluster::lab_setting::{self, ROUND_TRIP, SITES_ROUND_TRIP, round_trip_ms};

/// The program, in messages.
pub(crate) const NAME: &str = "the program for round trips";

/// The seconds from each port of the bridge to each other one.
pub(crate) struct Distances {
    machines: Vec<Machine>,
    one_way: BTreeMap<String, BTreeMap<String, f64>>,
}

impl Distances {
    /// Returns `None` if no pair of machines has a round trip. `servers` are those that [`ROUND_TRIP`] is about.
    pub(crate) fn of(settings: &[String], servers: &[Machine], sites: &[LabSite]) -> Option<Self> {
        let mut machines = servers.to_vec();
        machines
            .extend(sites.iter().flat_map(LabSite::machines).filter(|machine| !servers.contains(machine)));
        let round_trips = RoundTrips { settings, servers, sites };
        let mut one_way = BTreeMap::new();
        for &from in &machines {
            let mut to_others = BTreeMap::new();
            for &to in &machines {
                if to != from {
                    to_others.insert(format!("v-{to}"), round_trips.one_way_seconds(from, to));
                }
            }
            one_way.insert(format!("v-{from}"), to_others);
        }
        let has_round_trip = one_way.values().flat_map(BTreeMap::values).any(|seconds| *seconds > 0.0);
        has_round_trip.then_some(Self { machines, one_way })
    }

    /// Starts the program with this Python. Returns its log, and its end.
    pub(crate) fn start(&self, layout: &Layout, python: &Path) -> Result<(PathBuf, Exit), LabError> {
        network::separate(layout, &self.machines)?;
        let log = layout.root().join("distance.log");
        let mut command = Command::new("setsid");
        command
            .arg(python)
            .args(["-I", "-c", include_str!("distance.py"), &json!(self.one_way).to_string()])
            .current_dir("/")
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Owner::process().append(&log).map_err(LabError::file("open", &log))?);
        let child = within(&layout.switch(), || command.spawn())?
            .map_err(|source| LabError::Start { daemon: NAME.to_owned(), source })?;
        Ok((log, processes::watch(child)))
    }
}

/// A lab's settings for round trips, with the machines that they are about.
struct RoundTrips<'a> {
    settings: &'a [String],
    servers: &'a [Machine],
    sites: &'a [LabSite],
}

impl RoundTrips<'_> {
    fn one_way_seconds(&self, from: Machine, to: Machine) -> f64 {
        let milliseconds = self.setting(from, to).and_then(round_trip_ms).unwrap_or(0);
        f64::from(milliseconds) / 2000.0
    }

    /// Returns the setting that applies to two machines: that of the pair, else that between sites, else that between servers.
    fn setting(&self, from: Machine, to: Machine) -> Option<&str> {
        if let Some(value) = self.setting_of_pair(from, to) {
            return Some(value);
        }
        if self.are_in_different_sites(from, to)
            && let Some(value) = lab_setting::value(self.settings, SITES_ROUND_TRIP)
        {
            return Some(value);
        }
        if self.servers.contains(&from) && self.servers.contains(&to) {
            return lab_setting::value(self.settings, ROUND_TRIP);
        }
        None
    }

    /// Returns the last setting that names both machines, in either order.
    fn setting_of_pair(&self, from: Machine, to: Machine) -> Option<&str> {
        let (forward, backward) = (format!("{ROUND_TRIP}.{from}.{to}"), format!("{ROUND_TRIP}.{to}.{from}"));
        let mut settings = self.settings.iter().filter_map(|setting| setting.split_once('='));
        let (_, value) = settings.rfind(|(key, _)| *key == forward || *key == backward)?;
        Some(value)
    }

    fn are_in_different_sites(&self, from: Machine, to: Machine) -> bool {
        match (self.site_index(from), self.site_index(to)) {
            (Some(from), Some(to)) => from != to,
            _ => false,
        }
    }

    fn site_index(&self, machine: Machine) -> Option<usize> {
        self.sites.iter().position(|site| site.machines().any(|member| member == machine))
    }
}
