//! Selects the cluster for a command: one with an inventory, or a lab that is up.

use std::path::PathBuf;

use super::output::say;
use crate::{
    agents::{NEW_POD, chosen_hosts, hosts_of, namespace_of, refused},
    error::HostCannot,
};
use netsplit_fleet::kubernetes;
use netsplit_lab::{LabError, LabName, Layout};
use netsplit_spec::cluster::{Inventory, Target};

/// The cluster. `--name` means a lab, here as in `netsplit lab`.
#[derive(Debug, clap::Args)]
pub(super) struct ClusterArgs {
    /// The cluster's inventory; if not given, that of a lab
    #[arg(long, value_name = "FILE", conflicts_with = "name")]
    cluster: Option<PathBuf>,
    #[command(flatten)]
    pub(super) lab: LabArgs,
}

/// A lab that is up.
#[derive(Debug, clap::Args)]
pub(super) struct LabArgs {
    /// The lab's name; if not given, the lab `default`, or else the only one that is up
    #[arg(long, value_name = "NAME")]
    pub(super) name: Option<LabName>,
}

/// A cluster in the place of `--on`.
#[derive(Debug, clap::Args)]
pub(super) struct HostArgs {
    /// Instead of `--on`: all hosts of this inventory
    #[arg(long, value_name = "FILE", conflicts_with = "on")]
    cluster: Option<PathBuf>,
    /// Instead of `--on`: only the machines of this lab
    #[arg(long, value_name = "NAME", conflicts_with_all = ["on", "cluster"])]
    name: Option<LabName>,
}

impl HostArgs {
    /// Returns the inventory of `--cluster`.
    pub(super) fn inventory(&self) -> miette::Result<Option<Inventory>> {
        Ok(self.cluster.as_deref().map(Inventory::load).transpose()?)
    }

    /// Returns the cluster's places, or else those of `--on`.
    pub(super) fn or(&self, on: &[Target]) -> miette::Result<Vec<Target>> {
        let Some(name) = &self.name else { return chosen_hosts(on, self.cluster.as_deref()) };
        let layout = Layout::of(&netsplit_lab::choose(Some(name)).map_err(report)?);
        let lab = Inventory::load(&layout.inventory())?;
        let mut places = hosts_of(&lab);
        let here =
            lab.machines().into_iter().map(|machine| machine.transport.clone()).chain(layout.targets());
        places.extend(here.filter(|place| namespace_of(place).is_some()));
        Ok(places.into_iter().collect())
    }
}

impl ClusterArgs {
    pub(super) fn inventory(&self) -> Result<PathBuf, LabError> {
        match &self.cluster {
            Some(file) => Ok(file.clone()),
            None => Ok(Layout::of(&self.lab.chosen()?).inventory()),
        }
    }

    /// Returns whether the command line names a cluster.
    pub(super) fn is_named(&self) -> bool {
        self.cluster.is_some() || self.lab.name.is_some()
    }
}

impl LabArgs {
    /// Returns the selected lab, which must be up.
    pub(super) fn chosen(&self) -> Result<LabName, LabError> {
        netsplit_lab::choose(self.name.as_ref())
    }
}

/// Does the same for a command that can do without some pods, and names those that have no address.
pub(super) fn partly_located(cluster: &Inventory) -> miette::Result<Inventory> {
    let today = kubernetes::addresses_today(cluster, NEW_POD).map_err(refused)?;
    for machine in today.missing() {
        say(&format!("the pod of {machine} does not exist, or has no address"));
    }
    Ok(cluster.with_addresses(&today))
}

/// Adds the help and the exit code to a lab's error. All commands use this function.
pub(super) fn report(error: LabError) -> miette::Report {
    let help = error.help();
    match error {
        LabError::Inventory(error) => error.into(),
        error if error.is_host() => HostCannot::new(error, help).into(),
        error => {
            let report = miette::MietteDiagnostic::new(error.to_string());
            match help {
                Some(help) => report.with_help(help),
                None => report,
            }
            .into()
        }
    }
}
