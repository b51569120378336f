//! Asks the operator before netsplit changes a cluster that it did not make.

use std::io::{self, IsTerminal};

use miette::miette;
use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::Errno,
};

use super::output::say;
use netsplit_protocol::agent::StopCheck;

/// Returns whether the operator agrees, or `None` without a terminal.
pub(super) fn ask(stop: &StopCheck<'_>) -> miette::Result<Option<bool>> {
    if !io::stdin().is_terminal() {
        return Ok(None);
    }
    say("Type `yes` to begin:");
    let answer = answer(stop).map_err(|error| miette!("the answer cannot be read: {error}"))?;
    Ok(Some(answer.trim() == "yes"))
}

/// Reads a line from the terminal. Returns an empty one if the command is interrupted.
fn answer(stop: &StopCheck<'_>) -> io::Result<String> {
    const TICK: Timespec = Timespec { tv_sec: 0, tv_nsec: 100_000_000 };
    let (stdin, mut line) = (io::stdin(), String::new());
    // A signal does not end `read_line`, so it is called only when a line is there.
    while !stop() {
        match poll(&mut [PollFd::new(&stdin, PollFlags::IN)], Some(&TICK)) {
            Ok(0) | Err(Errno::INTR) => {}
            polled => {
                polled?;
                stdin.read_line(&mut line)?;
                break;
            }
        }
    }
    Ok(line)
}
