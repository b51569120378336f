//! The numbers of a comparison for other programs: one line for each run, and one for each combination and measure.

use crate::{ReportError, warnings_in_words};
use netsplit_base::errors::Failure;
use netsplit_run::compare::{Comparison, Reading};

/// Returns `runs.csv`: each run's levels, verdict, numbers and warnings. `never` stands for an event that did not happen; a number that was
/// not seen is empty.
pub fn runs_csv(comparison: &Comparison) -> Result<String, ReportError> {
    let factors = comparison.factors.iter().map(|factor| factor.key.as_str());
    let measures = || comparison.measures.iter().map(|measure| measure.name.as_str());
    let facts = ["repetition", "turn", "lab", "directory", "seconds", "verdict", "counts"];
    let mut rows =
        vec![factors.chain(facts).chain(measures()).chain(["warnings"]).map(str::to_owned).collect()];
    for cell in &comparison.cells {
        for run in &cell.runs {
            let verdict = run.verdict.and_then(|verdict| serde_json::to_value(verdict).ok());
            let facts = [
                run.repetition.to_string(),
                run.turn.to_string(),
                run.lab.clone(),
                run.directory.clone(),
                format!("{:.3}", run.took_s),
                verdict.and_then(|verdict| verdict.as_str().map(str::to_owned)).unwrap_or_default(),
                run.counts.to_string(),
            ];
            let reading = |name: &str| match run.readings.get(name) {
                Some(Reading::Number(number)) => number.to_string(),
                Some(Reading::Never(_)) => "never".to_owned(),
                Some(Reading::Nothing) | None => String::new(),
            };
            let readings = measures().map(reading);
            let warnings =
                warnings_in_words(run.figures.iter().flat_map(|figures| &figures.warnings)).join(" ");
            rows.push(cell.levels.iter().cloned().chain(facts).chain(readings).chain([warnings]).collect());
        }
    }
    text(&rows).map_err(|source| ReportError::format("CSV", source))
}

/// Returns `summary.csv`: medians and their spread over the runs that count.
pub(super) fn summary_csv(comparison: &Comparison) -> Result<String, ReportError> {
    let factors = comparison.factors.iter().map(|factor| factor.key.as_str());
    let numbers =
        ["measure", "runs", "happened", "median", "lower_quartile", "upper_quartile", "least", "most"];
    let mut rows = vec![factors.chain(numbers).chain(["runs_with_warnings"]).map(str::to_owned).collect()];
    for cell in &comparison.cells {
        let warned = cell
            .runs
            .iter()
            .flat_map(|run| &run.figures)
            .filter(|figures| !figures.warnings.is_empty())
            .count();
        for measure in &comparison.measures {
            let Some(spread) = cell.spreads.get(&measure.name) else { continue };
            let late =
                |number: Option<f64>| number.map_or_else(|| "never".to_owned(), |number| number.to_string());
            let numbers = [
                measure.name.clone(),
                spread.runs.to_string(),
                spread.happened.to_string(),
                late(spread.median),
                late(spread.lower),
                late(spread.upper),
                late(spread.least),
                late(spread.most),
            ];
            rows.push(cell.levels.iter().cloned().chain(numbers).chain([warned.to_string()]).collect());
        }
    }
    text(&rows).map_err(|source| ReportError::format("CSV", source))
}

fn text(rows: &[Vec<String>]) -> Result<String, Failure> {
    let mut writer = csv::Writer::from_writer(Vec::new());
    rows.iter().try_for_each(|row| writer.write_record(row.iter().map(|cell| no_formula(cell))))?;
    Ok(String::from_utf8(writer.into_inner()?)?)
}

/// Puts an apostrophe before a text that a spreadsheet would take for a formula. Numbers stay as they are.
fn no_formula(cell: &str) -> String {
    let is_formula = cell.trim_start().starts_with(['=', '+', '-', '@']) && cell.parse::<f64>().is_err();
    if is_formula { format!("'{cell}") } else { cell.to_owned() }
}
