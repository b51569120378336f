//! `netsplit check`.

mod file;
mod output;

use std::path::PathBuf;

use file::InputFile;
use output::{Format, Output};

use super::ExitCode;
use netsplit_judge::suite::SuiteError;

pub(super) use output::FileResults;

/// Parse and validate policies, scenarios, suites and inventories; touches nothing.
///
/// Reads each file as `run` does, with the files that it names. Lists good files on stdout; then explains each mistake on
/// stderr, at its place and with the fix. Exits with 2 if any file is bad.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  netsplit check policies
  netsplit check policies/cuts/primary-5432-drop.toml
  netsplit check --format json my-policy.toml
  netsplit check - < my-policy.toml")]
pub(super) struct Args {
    /// Files, folders (every .toml in them, hidden ones left out), or - for stdin
    #[arg(required = true, value_name = "FILE|DIR")]
    paths: Vec<PathBuf>,
    /// How to print the result
    #[arg(long, value_enum, default_value_t = Format::Text)]
    format: Format,
}

pub(super) fn run(args: &Args) -> miette::Result<ExitCode> {
    let mut output = Output::new(args.format);
    for path in &args.paths {
        for InputFile { name, file, text } in file::texts(path) {
            let verdict = text.map_err(SuiteError::from);
            let verdict = verdict.and_then(|text| file::check(&name, file.as_deref(), &text));
            output.tell(name, verdict)?;
        }
    }
    output.finish()
}
