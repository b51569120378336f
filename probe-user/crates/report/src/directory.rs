//! What the reports in the directory of a result share: their errors, their JSON and their links.

use std::{fmt::Write, io, path::PathBuf};

use serde::Serialize;

use netsplit_base::errors::Failure;
use netsplit_run::journal::JournalError;

/// Why reports could not be written or rebuilt.
#[derive(Debug, thiserror::Error, miette::Diagnostic)]
pub enum ReportError {
    #[error("{path} cannot be written; `netsplit report` rebuilds it from the run's events")]
    Write { path: PathBuf, source: io::Error },
    #[error("the result cannot be written as {format}")]
    Format { format: &'static str, source: Failure },
    #[error(transparent)]
    #[diagnostic(transparent)]
    Journal(#[from] JournalError),
}

impl ReportError {
    pub(super) fn format(format: &'static str, source: impl Into<Failure>) -> Self {
        Self::Format { format, source: source.into() }
    }
}

/// Returns indented JSON with a newline at the end.
pub(super) fn json(result: &impl Serialize) -> Result<String, ReportError> {
    let text = serde_json::to_string_pretty(result).map_err(|source| ReportError::format("JSON", source))?;
    Ok(text + "\n")
}

/// Returns the relative link to a file in a run's directory. Escapes the directory's name, which can have any character:
/// unescaped, `javascript:…` would be a script.
pub(super) fn link(directory: &str, file: &str) -> String {
    format!("{}/{}", encoded(directory), encoded(file))
}

pub(super) fn encoded(name: &str) -> String {
    let mut address = String::new();
    for byte in name.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            address.push(byte.into());
        } else {
            // Writing to a string cannot fail.
            let _ = write!(address, "%{byte:02X}");
        }
    }
    address
}

#[cfg(test)]
mod tests {
    use super::link;

    #[test]
    fn a_link_leads_to_a_directory_whatever_its_name() {
        for (directory, address) in [
            ("standby-1B_x.2", "standby-1B_x.2/report.md"),
            ("javascript:alert(1)", "javascript%3Aalert%281%29/report.md"),
            ("ü ?#", "%C3%BC%20%3F%23/report.md"),
        ] {
            assert_eq!(link(directory, "report.md"), address);
        }
    }
}
