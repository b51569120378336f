//! Round trips between the machines of a lab.
//!
//! A program in the bridge's namespace holds their frames back. Many kernels have no netem, and a cut that delays would end with its lease.

use std::{
    collections::BTreeMap,
    fs::File,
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
use netsplit_agent::host::within;
use netsplit_model::cluster::lab_setting::{self, ROUND_TRIP, SITES_ROUND_TRIP, round_trip_ms};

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
        let site_of =
            |machine: &Machine| sites.iter().position(|site| site.machines().any(|own| own == *machine));
        let of_sites = sites.iter().flat_map(LabSite::machines).filter(|machine| !servers.contains(machine));
        let machines: Vec<_> = servers.iter().copied().chain(of_sites).collect();
        let seconds = |from: &Machine, to: &Machine| {
            let keys = [format!("{ROUND_TRIP}.{from}.{to}"), format!("{ROUND_TRIP}.{to}.{from}")];
            let of_pair = settings
                .iter()
                .filter_map(|it| it.split_once('='))
                .rfind(|(key, _)| keys.iter().any(|it| it == key));
            let are_apart = site_of(from).zip(site_of(to)).is_some_and(|(one, other)| one != other);
            let of_sites = lab_setting::value(settings, SITES_ROUND_TRIP).filter(|_| are_apart);
            let usual = lab_setting::value(settings, ROUND_TRIP)
                .filter(|_| servers.contains(from) && servers.contains(to));
            let value = of_pair.map(|(_, value)| value).or(of_sites).or(usual);
            f64::from(value.and_then(round_trip_ms).unwrap_or(0)) / 2000.0
        };
        let to_others = |from: &Machine| -> BTreeMap<String, f64> {
            machines
                .iter()
                .filter(|to| *to != from)
                .map(|to| (format!("v-{to}"), seconds(from, to)))
                .collect()
        };
        let one_way: BTreeMap<_, _> =
            machines.iter().map(|from| (format!("v-{from}"), to_others(from))).collect();
        one_way
            .values()
            .flat_map(BTreeMap::values)
            .any(|seconds| *seconds > 0.0)
            .then_some(Self { machines, one_way })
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
            .stderr(File::create(&log).map_err(LabError::file("open", &log))?);
        let child = within(&layout.switch(), || command.spawn())?
            .map_err(|source| LabError::Start { daemon: NAME.to_owned(), source })?;
        Ok((log, processes::watch(child)))
    }
}
