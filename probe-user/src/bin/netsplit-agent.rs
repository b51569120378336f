//! The `netsplit-agent` command: netsplit starts it on each host of a cluster, over SSH or kubectl, and speaks with it over standard input and
//! output. It contains only what cuts, watches and acts.

use std::{
    env,
    io::{self, IsTerminal, Write},
    process::ExitCode,
};

use netsplit_agent::serve;
use netsplit_cut::backend::datapath;
use netsplit_host::secrets::MaskedLog;
use tracing::Level;
use tracing_subscriber::{filter::Targets, prelude::*};

fn main() -> ExitCode {
    // The controller shows these lines with the name of the host.
    let log = tracing_subscriber::fmt::layer()
        .with_writer(|| MaskedLog)
        .with_ansi(false)
        .without_time()
        .with_target(false)
        .log_internal_errors(false);
    let filter = Targets::new().with_default(Level::WARN).with_target("netlink_packet_route", Level::ERROR);
    tracing_subscriber::registry().with(log).with(filter).init();
    netsplit_postgres::remember_refused_logins();
    let done = match env::args().nth(1).as_deref() {
        Some("--version") => writeln!(io::stdout(), "netsplit-agent {}", env!("CARGO_PKG_VERSION")),
        // This program is its own holder of delayed packets, as `netsplit` is.
        Some("hold") => datapath::serve(io::stdin().lock(), io::stdout().lock()).map_err(io::Error::other),
        Some("keep-link") => netsplit_node::act::keep_link(),
        Some("pod") => netsplit_agent::serve_in_pod(&env::args().nth(2).unwrap_or_default()),
        None if !io::stdin().is_terminal() => serve(),
        _ => Err(io::Error::other("`netsplit` starts this program on other hosts; run `netsplit --help`")),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!("{error}");
            ExitCode::FAILURE
        }
    }
}
