//! The report of a hunt: the finds, the worst first, and a map of the cuts that were tried.

mod html;
mod map;
mod terminal;
#[cfg(test)]
mod tests;

use std::{fs, path::Path};

use crate::{
    ReportError, WarnedRuns,
    directory::{json, link, write_files},
    document::Tile,
    figures::{in_markdown, worst as worst_of},
    system::tested,
    table::plain,
    text::with_code,
};
use netsplit_judge::{
    hunt::{Find, HuntJournalEntry, HuntResult, read_journal},
    verdict::{
        figures::{rows, stranded_places},
        name,
    },
};

#[doc(hidden)]
pub use terminal::closing;
pub use terminal::terminal;

/// The folder with the scenarios of the finds.
const FINDS: &str = "finds";

/// Writes every report of a hunt into its directory, and a scenario for each find.
pub fn write(directory: &Path, result: &HuntResult) -> Result<(), ReportError> {
    let path = directory.join(FINDS);
    // A hunt that went on may have other finds now.
    let cleared = if path.exists() { fs::remove_dir_all(&path) } else { Ok(()) };
    cleared.and_then(|()| fs::create_dir_all(&path)).map_err(|source| ReportError::Write { path, source })?;
    write_files(&directory.join(FINDS), result.finds.iter().map(|find| (file(find), find.scenario.clone())))?;
    let files = [
        ("result.json", json(result)?),
        ("report.md", markdown(result, warned(directory).as_deref())),
        ("report.html", html::html(result, directory)),
    ];
    write_files(directory, files)
}

/// Calculates the result of a hunt again from its journal, and writes its reports again.
pub fn rebuild(directory: &Path) -> Result<HuntResult, ReportError> {
    let result = HuntResult::of(&name(directory), &read_journal(directory)?);
    write(directory, &result)?;
    Ok(result)
}

/// Returns a line about the runs that have a warning. Only the journal has the runs that did no harm.
#[doc(hidden)]
pub fn warned(directory: &Path) -> Option<String> {
    let entries = read_journal(directory).ok()?;
    let runs = entries.iter().filter_map(|entry| match entry {
        HuntJournalEntry::Tried(trial) => Some((trial.directory(), &trial.outcome.as_ref()?.figures)),
        _ => None,
    });
    Some(WarnedRuns::among(runs)?.in_words())
}

/// Returns `report.md`, with links to files in the same directory.
fn markdown(result: &HuntResult, warned: Option<&str>) -> String {
    let finds = counted(result.finds.len(), "finding");
    let mut lines = vec![format!("# A hunt: {finds}\n\n{}\n", in_markdown(&worst(result)))];
    lines.extend(summary(result).iter().map(|line| format!("{}  ", plain(line))));
    lines.extend(warned.map(with_code));
    for find in &result.finds {
        lines.push(format!(
            "\n## {}: {}\n\n{}.",
            plain(&find.id),
            plain(&find.title),
            plain(find.harm.in_words())
        ));
        let run = link(&find.directory, "report.md");
        let scenario = scenario_link(find);
        lines.push(format!("{}. [The scenario]({scenario}), [its worst run]({run}).\n", times(find)));
        lines
            .extend(rows(&find.figures).iter().map(|row| format!("- {}: {}", row.name, plain(&row.value()))));
        lines.extend(stranded_places(&find.figures).map(|words| format!("- {}", plain(&words))));
        if !find.variants.is_empty() {
            lines.push("\nOther faults with the same result:\n".to_owned());
        }
        for variant in &find.variants {
            lines.push(format!("- [{}]({})", plain(&variant.title), link(&variant.directory, "report.md")));
        }
    }
    lines.push(format!("\n## Cuts that were tried\n\n{}\n", map::LEGEND));
    let headings = map::headings(result);
    lines.push(format!("| {} |\n|{}", headings.join(" | "), "---|".repeat(headings.len())));
    lines.extend(
        map::rows(result)
            .iter()
            .map(|row| crate::table::row(&row.iter().map(String::as_str).collect::<Vec<_>>())),
    );
    lines.join("\n") + "\n"
}

/// Says in a few lines what was tried, on what, and how the time was spent.
fn summary(result: &HuntResult) -> Vec<String> {
    let on = result
        .environment
        .as_ref()
        .and_then(tested)
        .map(|system| format!(" on {system}"))
        .unwrap_or_default();
    let mut lines = vec![format!(
        "{} in {}{on}, {:.0} min, {} side by side, seed {}",
        counted(result.finds.len(), "finding"),
        counted(result.runs, "run"),
        result.took_s / 60.0,
        counted(result.labs as usize, "cluster"),
        result.seed,
    )];
    let all_s = result.time.steps_s + result.time.around_s;
    if result.runs > 0 {
        lines.push(format!(
            "The faults and failovers took {:.0} % of the time. The rest went to set-up, checks and recovery.",
            100.0 * result.time.steps_s / all_s
        ));
    }
    if let Some(pause_s) = result.pause_s {
        lines.push(format!(
            "Without a fault, the longest pause of writes was {pause_s:.1} s (median){}.",
            if pause_s > BUSY_S { ": the machine is too busy for so many clusters" } else { "" }
        ));
    }
    lines.extend(unjudged(result));
    lines
}

fn unjudged(result: &HuntResult) -> Option<String> {
    (result.errors > 0).then(|| format!("{} could not be made or judged.", counted(result.errors, "run")))
}

/// A healthy cluster on an idle machine lets no client wait as long as this.
const BUSY_S: f64 = 1.0;

fn worst(result: &HuntResult) -> Vec<Tile> {
    let each = result.finds.iter();
    worst_of(&each.map(|find| (find.id.as_str(), Some(find.directory.as_str()), &find.figures)))
}

fn counted(count: usize, word: &str) -> String {
    format!("{count} {word}{}", if count == 1 { "" } else { "s" })
}

/// Says how often a find was seen.
fn times(find: &Find) -> String {
    format!("Seen in {} of {}", find.did, counted(find.ran, "run"))
}

/// Returns the name of a find's scenario file.
fn file(find: &Find) -> String {
    format!("{}.toml", find.id)
}

fn scenario_link(find: &Find) -> String {
    link(FINDS, &file(find))
}
