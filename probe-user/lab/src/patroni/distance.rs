//! Round trips between the machines of PostgreSQL and etcd.
//!
//! A program in the bridge's namespace holds their frames back. Many kernels have no netem, and a cut that delays would end with its lease.

use std::{
    collections::BTreeMap,
    fs::File,
    process::{Command, Stdio},
};

use serde_json::json;

use super::{Shape, daemon::Running, servers::Servers};
use crate::{LabError, LabMachine, Layout, Options, layout::Machine, network, processes};
use netsplit_agent::host::within;
use netsplit_model::cluster::lab_setting::{ROUND_TRIP, round_trip_ms};

/// Starts the program, unless no pair of machines has a round trip.
pub(super) fn start(
    layout: &Layout,
    servers: &Servers,
    options: &Options,
) -> Result<Option<Running>, LabError> {
    let machines = Shape::of(options).servers();
    let texts = options.settings.texts();
    let one_way = |from: &Machine, to: &Machine| {
        let keys = [format!("{ROUND_TRIP}.{from}.{to}"), format!("{ROUND_TRIP}.{to}.{from}")];
        let of_pair = texts
            .iter()
            .filter_map(|it| it.split_once('='))
            .rfind(|(key, _)| keys.iter().any(|it| it == key));
        let value = of_pair.map(|(_, value)| value).or_else(|| options.settings.value(ROUND_TRIP));
        f64::from(value.and_then(round_trip_ms).unwrap_or(0)) / 2000.0
    };
    let to_others = |from: &Machine| -> BTreeMap<String, f64> {
        machines.iter().filter(|to| *to != from).map(|to| (format!("v-{to}"), one_way(from, to))).collect()
    };
    let delays: BTreeMap<_, _> = machines.iter().map(|from| (format!("v-{from}"), to_others(from))).collect();
    if !delays.values().flat_map(BTreeMap::values).any(|seconds| *seconds > 0.0) {
        return Ok(None);
    }
    network::separate(layout, &machines)?;
    let (daemon, log) = ("the program for round trips".to_owned(), layout.log(LabMachine::Mon, "distance"));
    let mut command = Command::new(&servers.setsid);
    command
        .arg(servers.patroni_bin.join("python3"))
        .args(["-I", "-c", include_str!("distance.py"), &json!(delays).to_string()])
        .current_dir("/")
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(File::create(&log).map_err(LabError::file("open", &log))?);
    let child = within(&layout.switch(), || command.spawn())?
        .map_err(|source| LabError::Start { daemon: daemon.clone(), source })?;
    Ok(Some(Running { daemon, log, exit: processes::watch(child) }))
}
