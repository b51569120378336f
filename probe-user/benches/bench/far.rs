//! Runs a program as if it were far away: its standard input and output arrive late.

use std::{
    io::{self, Read, Write},
    process::{Command, Stdio},
    sync::mpsc,
    thread,
    time::{Duration, Instant},
};

/// The time from a message to its answer.
const ROUND_TRIP: Duration = Duration::from_millis(20);

/// Runs the program, and returns its exit code.
pub(crate) fn run(program: &str, arguments: &[String]) -> io::Result<u8> {
    let mut child =
        Command::new(program).args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    if let Some(input) = child.stdin.take() {
        thread::spawn(move || pass_on(io::stdin(), input));
    }
    if let Some(output) = child.stdout.take() {
        pass_on(output, io::stdout());
    }
    Ok(child.wait()?.code().and_then(|code| u8::try_from(code).ok()).unwrap_or(u8::MAX))
}

/// Copies all bytes, each of them half a round trip after it was read.
fn pass_on(mut from: impl Read + Send + 'static, mut to: impl Write) {
    let (sender, on_the_way) = mpsc::channel();
    thread::spawn(move || {
        let mut buffer = vec![0; 64 * 1024];
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            if sender.send((Instant::now() + ROUND_TRIP / 2, buffer[..length].to_vec())).is_err() {
                return;
            }
        }
    });
    for (due, bytes) in on_the_way {
        thread::sleep(due.saturating_duration_since(Instant::now()));
        if to.write_all(&bytes).and_then(|()| to.flush()).is_err() {
            return;
        }
    }
}
