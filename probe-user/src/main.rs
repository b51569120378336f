//! The `netsplit` command.

use std::io::{self, IsTerminal};

use netsplit::cli::{Cli, ExitCode, log_filter, say_error, say_where_examples_are};
use netsplit_host::secrets::MaskedLog;
use tracing_subscriber::prelude::*;

fn main() -> std::process::ExitCode {
    let cli = Cli::read();
    let written = std::env::var("NETSPLIT_LOG").unwrap_or_default();
    let log = tracing_subscriber::fmt::layer()
        // The name of a module helps only someone who searches for a bug.
        .with_target(cli.verbose > 0 || !written.is_empty())
        // The log formatter itself makes escape sequences visible.
        .with_writer(|| MaskedLog)
        // These errors would also go to stderr, and cause a panic if the disk behind it is full.
        .log_internal_errors(false)
        .with_ansi(io::stderr().is_terminal() && std::env::var_os("NO_COLOR").is_none());
    let filter = log_filter(&written, cli.verbose);
    tracing_subscriber::registry().with(log).with(filter).init();
    netsplit_postgres::remember_refused_logins();
    let code = cli.run().unwrap_or_else(|report| {
        say_error(&*report);
        ExitCode::of(&report)
    });
    if code == ExitCode::Usage {
        say_where_examples_are(std::env::args_os());
    }
    code.into()
}
