//! `netsplit report`.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use miette::{IntoDiagnostic, miette};

use super::{
    ExitCode, compare, hunt, map,
    output::{self, print},
    run::{exit_code, show, show_suite, suite_exit_code},
    tune,
};
use netsplit_base::consequence::Consequence;
use netsplit_report::{
    against, before_summary, exposition, is_writable, prometheus::Dialect, suite, trace_events, write,
};
use netsplit_run::{
    against::{Side, changes},
    folder::ResultKind,
    migration::{of_stored_hunt, of_stored_map, revision_of_map},
    rebuild::rebuild,
};
use netsplit_spec::document::{self, FileKind};

/// Print the details of a stored result, and rebuild its reports.
///
/// It opens a run, a recording, a suite, a comparison, a tuning, a hunt or a map.
///
/// The record is judged again; the exit code is that of the run itself. A read-only directory stays as it is.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  netsplit report runs/20261122T120000Z-primary-5432-drop
  netsplit report runs/tonight --against runs/signed
  netsplit report runs/20261122T120000Z-patroni-ha --format prometheus > netsplit.prom
  netsplit report runs/20261122T120000Z-primary-5432-drop --format trace > trace.json")]
pub(super) struct Args {
    /// The run directory, a suite's, a comparison's, a tuning's, a hunt's, or a map's.
    #[arg(value_name = "DIR")]
    run: PathBuf,
    /// Say what has changed since this earlier run, recording or suite, and write no file. The exit code is 1 if something is worse, and else 0.
    #[arg(long, value_name = "OLD")]
    against: Option<PathBuf>,
    /// What to print.
    #[arg(long, value_enum, default_value = "table")]
    format: Format,
}

/// What is printed besides the reports that are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Format {
    /// The timeline, or the suite's table.
    Table,
    /// Only the summary, as the command that made the result prints it.
    Summary,
    /// `result.json`.
    Json,
    /// The numbers for Prometheus, when it scrapes.
    #[value(name = "openmetrics")]
    OpenMetrics,
    /// The numbers for Prometheus, through a push gateway or a textfile collector.
    Prometheus,
    /// The run in Chrome's Trace Event Format, which Perfetto opens.
    Trace,
}

pub(super) fn run(Args { run: directory, against, format }: &Args) -> miette::Result<ExitCode> {
    for file in [directory].into_iter().chain(against).filter(|path| path.is_file()) {
        if let Some(kind) = document::load(file).ok().and_then(|text| FileKind::of(&text)) {
            return Err(miette!(
                help = kind.usage(),
                "{} is {}, not the directory of a run",
                file.display(),
                kind.in_words()
            ));
        }
    }
    for directory in [directory].into_iter().chain(against) {
        miette::ensure!(
            !fs::read_dir(directory).is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied),
            help = "run the command as that user or with sudo, or ask for a copy",
            "{} cannot be read: a result is open only to the user who made it",
            directory.display()
        );
    }
    if let Some(old) = against {
        return against_earlier(directory, old, *format);
    }
    let verbose = *format == Format::Table;
    match ResultKind::in_directory(directory) {
        Some(ResultKind::Run) | None => of_run(directory, *format),
        Some(ResultKind::Suite) => of_suite(directory, *format),
        Some(ResultKind::Comparison) => {
            let format = match table_or_json(directory, "a comparison", *format)? {
                output::Format::Table => compare::Format::Table,
                output::Format::Json => compare::Format::Json,
            };
            compare::show(&netsplit_report::compare::rebuild(directory)?, directory, format, verbose)
        }
        Some(ResultKind::Tuning) => {
            tune::show_again(directory, table_or_json(directory, "a tuning", *format)?, verbose)
        }
        Some(ResultKind::Hunt) => {
            let format = table_or_json(directory, "a hunt", *format)?;
            let (result, journal) = netsplit_report::hunt::rebuild(directory)?;
            hunt::show(&result, directory, format, verbose)?;
            Ok(ExitCode::of_findings([of_stored_hunt(&result, &journal)]))
        }
        Some(ResultKind::Map) => {
            let format = table_or_json(directory, "a map", *format)?;
            let (result, journal) = netsplit_report::map::rebuild(directory)?;
            map::show(&result, directory, format, verbose)?;
            Ok(ExitCode::of_findings([of_stored_map(&result, revision_of_map(directory, &journal))]))
        }
    }
}

fn against_earlier(new: &Path, old: &Path, format: Format) -> miette::Result<ExitCode> {
    let format = match format {
        Format::Table | Format::Summary => output::Format::Table,
        Format::Json => output::Format::Json,
        Format::OpenMetrics | Format::Prometheus | Format::Trace => {
            return Err(miette!(
                help = "use `--format table` or `--format json`",
                "`--against` does not have this format"
            ));
        }
    };
    let found = changes(&Side::read(new)?, &Side::read(old)?)?;
    format.print_wrapped(&found, |paint| against::terminal(&found, paint))?;
    Ok(ExitCode::of_findings(found.worse.then_some(Consequence::Harm)))
}

fn of_run(directory: &Path, format: Format) -> miette::Result<ExitCode> {
    let (result, events) = rebuild(directory)?;
    if is_writable(directory) {
        write(directory, &result, &events)?;
    }
    match format {
        Format::Table => show(&result, directory, output::Format::Table, before_summary, true)?,
        Format::Summary => show(&result, directory, output::Format::Table, |_, _| String::new(), false)?,
        Format::Json => show(&result, directory, output::Format::Json, before_summary, true)?,
        Format::OpenMetrics => print(&exposition(&result).text(Dialect::OpenMetrics).into_diagnostic()?)?,
        Format::Prometheus => print(&exposition(&result).text(Dialect::Prometheus).into_diagnostic()?)?,
        Format::Trace => print(&trace_events(&result, &events)?)?,
    }
    Ok(exit_code(&result))
}

fn of_suite(directory: &Path, format: Format) -> miette::Result<ExitCode> {
    if format == Format::Trace {
        return Err(only_of_one_run(directory, "a suite", "a trace"));
    }
    let (result, runs) = suite::rebuild(directory)?;
    if is_writable(directory) {
        suite::write(directory, &result, &runs)?;
    }
    let numbers = |dialect| suite::exposition(&result, &runs).text(dialect).into_diagnostic();
    match format {
        Format::OpenMetrics => print(&numbers(Dialect::OpenMetrics)?)?,
        Format::Prometheus => print(&numbers(Dialect::Prometheus)?)?,
        other => show_suite(
            &result,
            &runs,
            directory,
            table_or_json(directory, "a suite", other)?,
            other == Format::Table,
        )?,
    }
    Ok(suite_exit_code(&result))
}

/// Refuses the other formats. `what` is what the directory holds.
fn table_or_json(directory: &Path, what: &str, format: Format) -> miette::Result<output::Format> {
    match format {
        Format::Table | Format::Summary => Ok(output::Format::Table),
        Format::Json => Ok(output::Format::Json),
        Format::OpenMetrics | Format::Prometheus => {
            Err(only_of_one_run(directory, what, "what Prometheus takes"))
        }
        Format::Trace => Err(only_of_one_run(directory, what, "a trace")),
    }
}

fn only_of_one_run(directory: &Path, what: &str, format: &str) -> miette::Report {
    let directory = directory.display();
    miette!(
        help = format!("name one of the runs in {directory}"),
        "{directory} holds {what}, and {format} is of one run"
    )
}
