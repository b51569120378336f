//! All output to stdout and stderr. stdout has only data, and stderr has the messages.
//!
//! Names, descriptions, errors and answers of servers can contain escape sequences, which a terminal would obey. So all text goes
//! through [`visible`]. Only netsplit itself adds colors: a function draws the text, first without colors. If that text contains
//! an escape sequence, it is made visible and printed without colors. So is a text with a secret, which is masked.

use std::{
    fmt,
    io::{self, IsTerminal, Write},
    path::Path,
};

use clap::ValueEnum;
use miette::{Diagnostic, IntoDiagnostic, MietteHandlerOpts, ReportHandler, WrapErr};
use serde::Serialize;

use super::wrap::{text_width, wanted_width, wrapped};
use netsplit_base::visible::visible;
use netsplit_report::Paint;
use netsplit_spec::secrets::KNOWN;

/// How data is printed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(super) enum Format {
    /// For people.
    #[default]
    Table,
    /// For programs; stable, and versioned by its `schema`.
    Json,
}

impl Format {
    /// Prints a result as JSON, or as the text that `draw` makes.
    pub(super) fn print(self, result: &impl Serialize, draw: impl Fn(Paint) -> String) -> miette::Result<()> {
        match self {
            Self::Table => print_painted(draw),
            Self::Json => print_json(result),
        }
    }

    /// Does the same, and wraps the text.
    pub(super) fn print_wrapped(
        self,
        result: &impl Serialize,
        draw: impl Fn(Paint) -> String,
    ) -> miette::Result<()> {
        match self {
            Self::Table => print_wide_summary(draw),
            Self::Json => print_json(result),
        }
    }
}

/// Prints a message to stderr, and ignores errors. `eprintln!` would panic if the disk behind stderr is full, and the cut would
/// stay in force.
pub(super) fn say(text: &str) {
    let _ = writeln!(io::stderr(), "{}", shown(text));
}

/// Returns a message without secrets and hidden characters.
pub(super) fn shown(text: &str) -> String {
    visible(&KNOWN.now().in_message(text)).into_owned()
}

/// Lists the paths of these reports on stderr.
pub(super) fn say_reports(directory: &Path, names: &[&str]) {
    if say_if_read_only(directory) {
        return;
    }
    let paths: Vec<_> = names.iter().map(|name| directory.join(name).display().to_string()).collect();
    say(&format!("reports: {}", paths.join("\n         ")));
}

/// Says that the reports of a read-only directory are the stored ones. Returns whether it is such a directory.
pub(super) fn say_if_read_only(directory: &Path) -> bool {
    let is_read_only = !netsplit_report::is_writable(directory);
    if is_read_only {
        say(&format!("{} is read-only, so netsplit has not rebuilt its reports", directory.display()));
    }
    is_read_only
}

/// Says that a lab is left over, and how to remove it.
pub(super) fn not_removed(lab: &str, error: &str) -> String {
    format!("the lab {lab} cannot be removed: {error}; `netsplit lab down --name {lab}` tries again")
}

/// Does the same as [`say`], with colors if stderr is a terminal.
pub(super) fn say_painted(draw: impl Fn(Paint) -> String) {
    let _ = writeln!(io::stderr(), "{}", painted(colors(&io::stderr()), draw));
}

/// Prints an error with its causes, its position in a file and its fix.
pub fn say_error(error: &dyn Diagnostic) {
    say_painted(|paint| {
        // The terminal wraps the lines, so that commands and paths in a message can be copied.
        let handler = MietteHandlerOpts::new().wrap_lines(false).color(paint == Paint::Colors);
        let handler = handler.build();
        fmt::from_fn(|f| handler.debug(error, f)).to_string()
    });
}

/// Prints data. If the reader has closed the pipe, this is no error.
pub(super) fn print(text: &str) -> miette::Result<()> {
    write_out(&visible(&KNOWN.now().in_text(text)))
}

pub(super) fn print_lines(lines: impl IntoIterator<Item = impl fmt::Display>) -> miette::Result<()> {
    print(&lines.into_iter().map(|line| line.to_string() + "\n").collect::<String>())
}

/// Does the same as [`print()`], with colors if stdout is a terminal.
pub(super) fn print_painted(draw: impl Fn(Paint) -> String) -> miette::Result<()> {
    write_out(&painted(colors(&io::stdout()), draw))
}

/// Does the same, and wraps the lines. Secrets are masked first, because a line break could hide one.
pub(super) fn print_summary(draw: impl Fn(Paint) -> String) -> miette::Result<()> {
    write_out(&wrapped(&painted(colors(&io::stdout()), draw), text_width()))
}

/// Does the same for a text with tables, which are as wide as [`width`] allows.
pub(super) fn print_wide_summary(draw: impl Fn(Paint) -> String) -> miette::Result<()> {
    write_out(&wrapped(&painted(colors(&io::stdout()), draw), text_width().max(width().into())))
}

pub(super) fn print_json(value: &impl Serialize) -> miette::Result<()> {
    let text = serde_json::to_string_pretty(value).into_diagnostic()?;
    print(&(text + "\n"))
}

/// Returns the width for tables on stdout: the terminal's, or a readable one if there is no terminal. `COLUMNS` can lower it.
pub(super) fn width() -> u16 {
    const WITHOUT_TERMINAL: u16 = 120;
    // A terminal reports 0 if its size was never set.
    let room = comfy_table::Table::new().width().filter(|width| *width > 0).unwrap_or(WITHOUT_TERMINAL);
    wanted_width().map_or(room, |wanted| wanted.min(room))
}

fn write_out(text: &str) -> miette::Result<()> {
    match io::stdout().lock().write_all(text.as_bytes()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            Err(error).into_diagnostic().wrap_err("the result cannot be written to stdout")
        }
        _ => Ok(()),
    }
}

/// Returns whether to use colors: on a terminal, unless the operator has set `NO_COLOR` (<https://no-color.org>).
pub(super) fn colors(stream: &impl IsTerminal) -> bool {
    stream.is_terminal() && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
}

/// Returns the text that `draw` makes, in colors unless it contains foreign escape sequences.
pub(super) fn painted(colors: bool, draw: impl Fn(Paint) -> String) -> String {
    let plain = draw(Paint::Plain);
    let shown = shown(&plain);
    if colors && shown == plain { draw(Paint::Colors) } else { shown }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colours_in_foreign_text_are_escaped() {
        let draw = |text: &'static str| move |paint: Paint| paint.tone(text, netsplit_report::Tone::Bad);
        assert_eq!(painted(true, draw("gone")), "\u{1b}[31mgone\u{1b}[0m");
        assert_eq!(painted(false, draw("gone")), "gone");
        assert_eq!(painted(true, draw("\u{1b}[32mPASS")), "\\u001b[32mPASS");
    }
}
