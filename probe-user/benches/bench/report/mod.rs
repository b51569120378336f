//! The measurements, and their output as JSON and as a table.

mod model;
mod number;
mod table;

use std::{fs, path::Path};

pub(crate) use model::{Better, Environment, Goal, Measurement, Missing, Report, Row};

pub(crate) use number::{number, some};

use crate::{Explain, Failure};

/// Writes `bench.json` and `bench.md` into a folder, and creates the folder if necessary. Returns the table.
pub(crate) fn write(report: &Report, folder: &Path) -> Result<String, Failure> {
    fs::create_dir_all(folder).explain(format!("{} cannot be made", folder.display()))?;
    let json = serde_json::to_string_pretty(report).explain("no JSON")?;
    let table = table::markdown(report);
    for (name, text) in [("bench.json", json + "\n"), ("bench.md", table.clone())] {
        let path = folder.join(name);
        fs::write(&path, text).explain(format!("{} cannot be written", path.display()))?;
    }
    Ok(table)
}
