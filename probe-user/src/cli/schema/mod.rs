//! `netsplit schema`: the JSON schemas (draft 2020-12) of every file that netsplit reads or writes, and of all its JSON output.
//!
//! The schemas of data that serde writes are derived from the types. Files that people write have hand-written readers, for
//! better messages. The schema of such a file is beside its reader, and uses the same lists of words.
//!
//! The schemas are committed in `probe-user/schema`, for editors and for readers without netsplit. `docs/reference` is made
//! from them, and from the command line's definition.

mod document;
mod meanings;
#[cfg(test)]
mod reference;
mod shared;
mod spelling;
#[cfg(test)]
pub(super) mod tests;

use miette::miette;

use super::{
    ExitCode,
    output::{print_json, print_lines},
};
use document::documents;
use netsplit_spec::document::{list_of, nearest};

/// Print the JSON schema of a file, or of a verb's output.
///
/// Without a name, lists them. Editors check and complete TOML files by a line at their top, such as
/// `#:schema policy.json` (Taplo, Even Better TOML).
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  netsplit schema
  netsplit schema policy > policy.json")]
pub(super) struct Args {
    /// Which one
    #[arg(value_name = "NAME")]
    name: Option<String>,
}

pub(super) fn run(args: &Args) -> miette::Result<ExitCode> {
    let documents = documents();
    let Some(name) = &args.name else {
        print_lines(documents.iter().map(|document| format!("{:18} {}", document.name, document.title)))?;
        return Ok(ExitCode::Success);
    };
    let names = || documents.iter().map(|document| document.name);
    let Some(document) = documents.iter().find(|document| document.name == name) else {
        let help = match nearest(name, names()) {
            Some(meant) => format!("did you mean `{meant}`?"),
            None => format!("there are {}", list_of(names(), "and")),
        };
        return Err(miette!(help = help, "there is no schema `{name}`"));
    };
    print_json(&document.schema())?;
    Ok(ExitCode::Success)
}
