//! Prints the result of a run on stdout.

use std::{collections::BTreeMap, path::Path};

use crate::cli::{
    ExitCode,
    output::{Format, print_summary, say, width},
    wrap::height,
};
use netsplit_base::{consequence::Consequence, shell};
use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_report::{Paint, closing, first_screen, suite};
use netsplit_run::suite::{SuiteResult, SuiteVerdict};

/// Prints a result on stdout, and the paths of its reports on stderr. `draw` makes what stands before the summary.
pub(in crate::cli) fn show(
    result: &RunResult,
    directory: &Path,
    format: Format,
    draw: fn(&RunResult, Paint) -> String,
    verbose: bool,
) -> miette::Result<()> {
    format.print(result, |paint| draw(result, paint))?;
    if format == Format::Table {
        print_closing(result, directory, verbose)?;
    }
    name_reports(directory);
    Ok(())
}

/// Prints the first screen of a run, or with `verbose` its whole summary.
pub(in crate::cli) fn print_closing(
    result: &RunResult,
    directory: &Path,
    verbose: bool,
) -> miette::Result<()> {
    const SCREEN: usize = 24;
    if verbose {
        return print_summary(|paint| closing(result, paint));
    }
    let hint = if result.has_begun() {
        format!("All details: `netsplit report {}`", shell::word(directory))
    } else {
        String::new()
    };
    let fits = |summary: &str| height(&format!("{summary}{hint}")) <= SCREEN;
    print_summary(|paint| first_screen(result, paint, &fits) + &hint)
}

/// Does the same as [`show`] for a suite.
pub(in crate::cli) fn show_suite(
    result: &SuiteResult,
    runs: &BTreeMap<String, RunResult>,
    directory: &Path,
    format: Format,
    verbose: bool,
) -> miette::Result<()> {
    format.print_wrapped(result, |paint| suite::closing(directory, result, runs, paint, width(), verbose))?;
    name_reports(directory);
    Ok(())
}

pub(in crate::cli) fn name_reports(directory: &Path) {
    if crate::cli::output::say_if_read_only(directory) {
        return;
    }
    let page = directory.join("report.html");
    say(&format!("report: {}, and beside it report.md, result.json and junit.xml", page.display()));
}

pub(in crate::cli) fn exit_code(result: &RunResult) -> ExitCode {
    let consequence = match result.verdict {
        _ if result.interrupted => return ExitCode::Interrupted,
        RunVerdict::Pass => Consequence::Note,
        RunVerdict::Unknown if result.is_a_decided_recording() => Consequence::Note,
        RunVerdict::Fail | RunVerdict::NotAcceptable => Consequence::Harm,
        RunVerdict::Invalid => Consequence::Invalid,
        RunVerdict::Error | RunVerdict::Unknown => Consequence::Unknown,
    };
    ExitCode::of_findings([consequence])
}

pub(in crate::cli) fn suite_exit_code(result: &SuiteResult) -> ExitCode {
    let consequence = match result.verdict {
        SuiteVerdict::Pass => Consequence::Note,
        SuiteVerdict::Fail | SuiteVerdict::NotAcceptable => Consequence::Harm,
        SuiteVerdict::Invalid => Consequence::Invalid,
        SuiteVerdict::Unknown | SuiteVerdict::Error | SuiteVerdict::NotRun => Consequence::Unknown,
        SuiteVerdict::Interrupted => return ExitCode::Interrupted,
    };
    ExitCode::of_findings([consequence])
}
