//! `netsplit check`.

mod file;
mod fit;
mod output;

use std::path::{Path, PathBuf};

use file::InputFile;
use output::{Format, Output};

use super::{ExitCode, lab::load_system};
use netsplit_lab::{Options, SystemOptions};
use netsplit_run::suite::SuiteError;
use netsplit_spec::cluster::Inventory;

pub(super) use output::FileResults;

/// Find the mistakes in netsplit's files, and touch nothing.
///
/// It knows policies, scenarios, suites, inventories, systems and applications.
///
/// Reads each file as `run` does, with the files that it names. Lists good files on stdout; then explains each mistake on
/// stderr, at its place and with the fix. Exits with 2 if any file is bad.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  netsplit check policies
  netsplit check policies/cuts/primary-5432-drop.toml
  netsplit check --system policies/systems/etcd.toml my-scenario.toml
  netsplit check --format json my-policy.toml
  netsplit check - < my-policy.toml")]
pub(super) struct Args {
    /// Files, folders (every .toml in them, hidden ones left out), or - for stdin
    #[arg(required = true, value_name = "FILE|DIR")]
    paths: Vec<PathBuf>,
    /// Also compare the names in policies and scenarios with this inventory; no host is asked
    #[arg(long, value_name = "FILE")]
    cluster: Option<PathBuf>,
    /// Also compare them with the lab of this system, a file or a shipped one; no lab is made
    #[arg(long, value_name = "FILE", conflicts_with = "cluster")]
    system: Option<PathBuf>,

    /// How to print the result
    #[arg(long, value_enum, default_value_t = Format::Text)]
    format: Format,
}

pub(super) fn run(args: &Args) -> miette::Result<ExitCode> {
    let cluster = args.cluster.as_deref().map(Inventory::load).transpose()?;
    let cluster = match &args.system {
        Some(file) => Some(lab_of(file)?),
        None => cluster,
    };
    let mut output = Output::new(args.format);
    for path in &args.paths {
        for InputFile { name, file, text } in file::texts(path) {
            let verdict = text.map_err(SuiteError::from);
            let verdict = verdict.and_then(|text| {
                let good = file::check(&name, file.as_deref(), &text)?;
                fit::check(good.kind, &name, file.as_deref(), &text, cluster.as_ref())?;
                Ok(good)
            });
            output.tell(name, verdict)?;
        }
    }
    output.finish()
}

/// Returns the inventory of the lab that `--system` makes.
fn lab_of(file: &Path) -> miette::Result<Inventory> {
    let system =
        SystemOptions { description: load_system(file)?, set: Vec::new(), file: file.display().to_string() };
    Ok(Options { system: Some(system), ..Options::default() }.inventory())
}
