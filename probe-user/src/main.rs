//! The `netsplit` command.

use std::io::{self, IsTerminal};

use netsplit::cli::{Cli, ExitCode, say_error, say_where_examples_are};
use tracing_subscriber::EnvFilter;

fn main() -> std::process::ExitCode {
    let cli = Cli::read();
    let level = match cli.verbose {
        0 => "warn,netlink_packet_route=error",
        1 => "netsplit=info,warn,netlink_packet_route=error",
        _ => "netsplit=trace,info,netlink_packet_route=error",
    };
    tracing_subscriber::fmt()
        .with_env_filter(EnvFilter::try_from_env("NETSPLIT_LOG").unwrap_or_else(|_| EnvFilter::new(level)))
        // The log formatter itself makes escape sequences visible.
        .with_writer(io::stderr)
        // These errors would also go to stderr, and cause a panic if the disk behind it is full.
        .log_internal_errors(false)
        .with_ansi(io::stderr().is_terminal() && std::env::var_os("NO_COLOR").is_none())
        .init();
    let code = cli.run().unwrap_or_else(|report| {
        say_error(&*report);
        ExitCode::of(&report)
    });
    if code == ExitCode::Usage {
        say_where_examples_are(std::env::args_os());
    }
    code.into()
}
