//! Asks the operator for a password: by an askpass program, or on the terminal.

use std::{
    env,
    ffi::OsStr,
    fs::File,
    io::{self, IsTerminal, Read, Write},
    process::{Command, Stdio},
};

use rustix::{
    process::{Signal, getpgrp, getpid, kill_process},
    termios::{LocalModes, OptionalActions, SpecialCodeIndex, Termios, tcgetattr, tcgetpgrp, tcsetattr},
};

/// The variable that names a program which prints the password. sudo itself reads it, too.
const ASKPASS: &str = "SUDO_ASKPASS";

/// Returns the password, or why there is none and how to give one.
pub(super) fn ask(prompt: &str) -> Result<Vec<u8>, String> {
    let answer = if let Some(program) = env::var_os(ASKPASS).filter(|program| !program.is_empty()) {
        by_program(&program, prompt).map_err(|why| {
            format!("{}, the program in {ASKPASS}, has failed ({why}); correct it", program.display())
        })?
    } else {
        let fix =
            format!("run netsplit on a terminal, or name a program that prints the password in {ASKPASS}");
        let (terminal, modes) =
            terminal().ok_or_else(|| format!("netsplit has no terminal to ask for it; {fix}"))?;
        on_terminal(&terminal, &modes, prompt)
            .map_err(|why| format!("the terminal cannot be read ({why}); {fix}"))?
    };
    let line = answer.split(|byte| b"\r\n".contains(byte)).next().filter(|line| !line.is_empty());
    line.map(<[u8]>::to_vec).ok_or_else(|| "no password was given; give one".to_owned())
}

fn by_program(program: &OsStr, prompt: &str) -> io::Result<Vec<u8>> {
    let output = Command::new(program).arg(prompt).stdin(Stdio::null()).stderr(Stdio::inherit()).output()?;
    if output.status.success() { Ok(output.stdout) } else { Err(io::Error::other(output.status.to_string())) }
}

/// Opens the terminal, if the operator can answer there: netsplit runs in its foreground, and shows no live view.
fn terminal() -> Option<(File, Termios)> {
    let is_attended = io::stdin().is_terminal() || io::stderr().is_terminal();
    let terminal = File::options().read(true).write(true).open("/dev/tty").ok().filter(|_| is_attended)?;
    let modes = tcgetattr(&terminal).ok()?;
    let is_free = tcgetpgrp(&terminal).ok()? == getpgrp() && modes.local_modes.contains(LocalModes::ICANON);
    is_free.then_some((terminal, modes))
}

/// Reads a line without showing it. Ctrl-C takes effect only after the terminal has its modes back.
fn on_terminal(mut terminal: &File, modes: &Termios, prompt: &str) -> io::Result<Vec<u8>> {
    let interrupt = modes.special_codes[SpecialCodeIndex::VINTR];
    let mut hidden = modes.clone();
    hidden.local_modes.remove(LocalModes::ECHO | LocalModes::ECHONL | LocalModes::ISIG);
    hidden.special_codes[SpecialCodeIndex::VEOL] = interrupt;
    tcsetattr(terminal, OptionalActions::Drain, &hidden)?;
    // A terminal returns one line at a time, of at most this length.
    let mut line = vec![0; 4096];
    // The prompt has a name that a host has sent.
    let shown = prompt.replace(char::is_control, "?");
    let length = terminal.write_all(shown.as_bytes()).and_then(|()| terminal.read(&mut line));
    tcsetattr(terminal, OptionalActions::Drain, modes)?;
    terminal.write_all(b"\n")?;
    line.truncate(length?);
    if line.last() == Some(&interrupt) {
        kill_process(getpid(), Signal::INT)?;
        line.clear();
    }
    Ok(line)
}
