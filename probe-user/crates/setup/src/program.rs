//! Runs programs so that the caller can clean up after an interruption.

use std::{
    io::{Read, Seek},
    path::Path,
    process::{Command, Stdio},
    thread,
    time::Duration,
};

use rustix::process::{Pid, Signal, kill_process};

use crate::SetupError;

/// A function that returns whether the work has to end.
pub type Stop<'a> = &'a (dyn Fn() -> bool + Sync);

/// Returns a program's name without its folder.
pub fn name_of(command: &Command) -> String {
    let program = Path::new(command.get_program());
    program.file_name().unwrap_or(program.as_os_str()).to_string_lossy().into_owned()
}

/// Runs a program, and waits until it ends. Returns an error if it does not succeed.
///
/// Passes on a request to end. On Ctrl-C, the terminal has already sent the signal to the program. SIGTERM reaches only this
/// process.
pub fn run(command: &mut Command, stop: Stop<'_>) -> Result<(), SetupError> {
    let program = name_of(command);
    let mut child = command.spawn().map_err(SetupError::io(format!("cannot run {program}")))?;
    let mut passed_on = false;
    let status = loop {
        if let Some(status) =
            child.try_wait().map_err(SetupError::io(format!("cannot wait for {program}")))?
        {
            break status;
        }
        if stop() && !passed_on {
            passed_on = true;
            let _ = kill_process(Pid::from_child(&child), Signal::TERM);
        }
        thread::sleep(Duration::from_millis(20));
    };
    if stop() {
        return Err(SetupError::Interrupted);
    }
    if status.success() {
        return Ok(());
    }
    let code = status.code().and_then(|code| u8::try_from(code).ok()).unwrap_or(1);
    Err(SetupError::Ended { program, code, said: String::new() })
}

/// Does the same as [`run`], but hides the program's output. If the program fails, the error has the output.
pub fn run_quietly(command: &mut Command, stop: Stop<'_>) -> Result<(), SetupError> {
    capture(command, stop).map(drop)
}

/// Does the same as [`run_quietly`], and returns the output.
pub(crate) fn capture(command: &mut Command, stop: Stop<'_>) -> Result<String, SetupError> {
    let cannot = || SetupError::io("cannot store the output of a program".to_owned());
    let mut file = tempfile::tempfile().map_err(cannot())?;
    let (out, err) = (file.try_clone().map_err(cannot())?, file.try_clone().map_err(cannot())?);
    let done = run(command.stdin(Stdio::null()).stdout(out).stderr(err), stop);
    let mut bytes = Vec::new();
    file.rewind().and_then(|()| file.read_to_end(&mut bytes)).map_err(cannot())?;
    let said = String::from_utf8_lossy(&bytes).into_owned();
    match done {
        Err(SetupError::Ended { program, code, .. }) => Err(SetupError::Ended { program, code, said }),
        done => done.map(|()| said),
    }
}

/// Returns the output of a program on stdout, without the last line break. Returns `None` if the program cannot run or fails.
pub fn output(command: &mut Command) -> Option<String> {
    let output = command.stdin(Stdio::null()).stderr(Stdio::null()).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim_end().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_has_the_output_of_the_program() {
        let mut failing = Command::new("/bin/sh");
        failing.args(["-c", "echo one; echo two >&2; exit 7"]);
        let error = run_quietly(&mut failing, &|| false).unwrap_err();
        assert_eq!(error.to_string(), "sh ended with 7:\none\ntwo");
    }

    #[test]
    fn a_request_to_end_is_passed_on() {
        let ended = run(Command::new("sleep").arg("3600"), &|| true);
        assert!(matches!(ended, Err(SetupError::Interrupted)), "{ended:?}");
    }
}
