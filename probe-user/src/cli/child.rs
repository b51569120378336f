//! The user's command after `--`.

use std::{
    ffi::OsString,
    os::unix::process::ExitStatusExt,
    process::{Child, Command, ExitStatus},
    thread,
    time::{Duration, Instant},
};

use netsplit_base::programs;
use rustix::process::{Pid, Signal, kill_process};

/// How often netsplit looks whether the command has ended.
pub(super) const GLANCE: Duration = Duration::from_millis(5);

/// What an interrupted command gets if it does not end, and after how long. On a terminal, it has got Ctrl-C itself.
const ESCALATION: [(Duration, Signal); 2] =
    [(Duration::from_secs(1), Signal::TERM), (Duration::from_secs(10), Signal::KILL)];

/// Fails if there is no such program, and says that nothing was `done`. Returns `None` without a command.
pub(super) fn command(words: &[OsString], done: &str) -> miette::Result<Option<Command>> {
    let [program, arguments @ ..] = words else { return Ok(None) };
    miette::ensure!(
        programs::find(program).is_some(),
        help =
            "name a program in PATH, or an executable file; for a line of the shell, write `-- sh -c 'LINE'`",
        "the command `{}` is not found, so nothing was {done}",
        program.display()
    );
    let mut command = Command::new(program);
    command.args(arguments);
    Ok(Some(command))
}

/// Returns the exit code as a shell reports it.
pub(super) fn code_of(status: ExitStatus) -> u8 {
    let code = status.code().or(status.signal().map(|signal| 128 + signal));
    code.and_then(|code| u8::try_from(code).ok()).unwrap_or(u8::MAX)
}

/// Waits until the command ends. Returns `None` if `gives_up` is true before that.
pub(super) fn wait(child: &mut Child, gives_up: impl Fn() -> bool) -> Option<ExitStatus> {
    loop {
        match child.try_wait() {
            Ok(None) if !gives_up() => thread::sleep(GLANCE),
            status => return status.ok().flatten(),
        }
    }
}

pub(super) fn end(child: &mut Child) {
    for (patience, signal) in ESCALATION {
        let began = Instant::now();
        if wait(child, || began.elapsed() > patience).is_some() {
            return;
        }
        let _ = kill_process(Pid::from_child(child), signal);
    }
    let _ = child.wait();
}
