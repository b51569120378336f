//! Prints the result of a run on stdout.

use std::io::{self, IsTerminal};

use miette::IntoDiagnostic;

use crate::cli::{
    ExitCode,
    output::{Format, print, print_painted, say, width},
};
use netsplit_judge::{
    suite::{SuiteResult, SuiteVerdict},
    verdict::{RunResult, RunVerdict},
};
use netsplit_report::{Paint, Paths, closing, json, suite, terminal};

/// Prints a result on stdout, and the paths of its reports on stderr.
pub(in crate::cli) fn show(result: &RunResult, paths: &Paths, format: Format) -> miette::Result<()> {
    print_result(result, paths, format, terminal)
}

/// Does the same as [`show`] for a run with live output: if the terminal already shows the timeline, prints only the end.
pub(super) fn show_end(result: &RunResult, paths: &Paths, format: Format) -> miette::Result<()> {
    let on_terminals = io::stdout().is_terminal() && io::stderr().is_terminal();
    print_result(result, paths, format, if on_terminals { closing } else { terminal })
}

fn print_result(
    result: &RunResult,
    paths: &Paths,
    format: Format,
    table: fn(&RunResult, Paint) -> String,
) -> miette::Result<()> {
    match format {
        Format::Json => print(&json(result).into_diagnostic()?)?,
        Format::Table => print_painted(|paint| table(result, paint))?,
    }
    tell(paths);
    Ok(())
}

/// Prints a suite's result on stdout, and the paths of its reports on stderr.
pub(in crate::cli) fn show_suite(result: &SuiteResult, paths: &Paths, format: Format) -> miette::Result<()> {
    match format {
        Format::Json => print(&json(result).into_diagnostic()?)?,
        Format::Table => print_painted(|paint| suite::terminal(result, paint, width()))?,
    }
    tell(paths);
    Ok(())
}

fn tell(paths: &Paths) {
    say(&format!("report: {}, and beside it report.md, result.json and junit.xml", paths.html.display()));
}

pub(in crate::cli) fn exit_code(result: &RunResult) -> ExitCode {
    match result.verdict {
        _ if result.interrupted => ExitCode::Interrupted,
        RunVerdict::Pass => ExitCode::Success,
        RunVerdict::Fail | RunVerdict::NotAcceptable => ExitCode::ExpectationFailed,
        RunVerdict::Invalid => ExitCode::RunInvalid,
        RunVerdict::Error | RunVerdict::Unknown => ExitCode::HostCannot,
    }
}

pub(in crate::cli) fn suite_exit_code(result: &SuiteResult) -> ExitCode {
    match result.verdict {
        SuiteVerdict::Pass => ExitCode::Success,
        SuiteVerdict::Fail | SuiteVerdict::NotAcceptable => ExitCode::ExpectationFailed,
        SuiteVerdict::Invalid => ExitCode::RunInvalid,
        SuiteVerdict::Unknown | SuiteVerdict::Error | SuiteVerdict::NotRun => ExitCode::HostCannot,
        SuiteVerdict::Interrupted => ExitCode::Interrupted,
    }
}
