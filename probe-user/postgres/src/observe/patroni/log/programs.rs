//! The logs that only a program can read: a unit's messages in systemd's journal, and the output of a container.

use std::{
    io::{self, PipeReader, Read},
    mem,
    path::Path,
    process::{Child, Command, Stdio},
};

use jiff::Timestamp;
use rustix::io::ioctl_fionbio;

use super::follow::MOST;
use netsplit_host::logs_of_container;
use netsplit_model::cluster::Target;

/// The `patroni_log` that means the output of a container.
pub(crate) const OUTPUT: &str = "/dev/stderr";

/// Returns the container whose output this file is.
pub(crate) fn container_of<'t>(target: &'t Target, file: &Path) -> Option<&'t str> {
    let Target::Container(name) = target else { return None };
    [OUTPUT, "/dev/stdout"].map(Path::new).contains(&file).then_some(name)
}

/// A program that prints a log as it grows. Dropping it ends the program.
struct Printer {
    child: Child,
    output: PipeReader,
}

impl Printer {
    fn start(mut command: Command, with_stderr: bool) -> io::Result<Self> {
        let (output, input) = io::pipe()?;
        ioctl_fionbio(&output, true)?;
        let stderr = if with_stderr { input.try_clone()?.into() } else { Stdio::null() };
        Ok(Self { child: command.stdin(Stdio::null()).stdout(input).stderr(stderr).spawn()?, output })
    }

    /// Returns what it has printed since the last call, or `None` if it has ended.
    fn read(&mut self) -> io::Result<Option<Vec<u8>>> {
        let mut bytes = Vec::new();
        match (&self.output).take(MOST).read_to_end(&mut bytes) {
            Ok(0) => Ok(None),
            Err(error) if error.kind() != io::ErrorKind::WouldBlock => Err(error),
            _ => Ok(Some(bytes)),
        }
    }
}

impl Drop for Printer {
    fn drop(&mut self) {
        // If it has ended, there is nothing to do.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The messages of a unit, from now on. `journalctl` reads them: the journal's files have no stable format for others.
pub(super) struct Journal {
    pub(super) unit: String,
    printer: Option<Printer>,
}

impl Journal {
    pub(super) fn of(unit: String) -> Self {
        Self { unit, printer: None }
    }

    pub(super) fn read(&mut self) -> io::Result<Vec<u8>> {
        let start = || {
            let mut command = Command::new("journalctl");
            command.args(["--follow", "--lines=0", "--output=cat", "--unit", &self.unit]);
            Printer::start(command, false)
        };
        let mut printer = self.printer.take().map_or_else(start, Ok)?;
        let ended = || io::Error::other("journalctl ended; is the host's journal readable?");
        let bytes = printer.read()?.ok_or_else(ended)?;
        self.printer = Some(printer);
        Ok(bytes)
    }
}

/// The output of a container, from now on, and across its restarts.
pub(super) struct Output {
    pub(super) container: String,
    printer: Option<Printer>,
    /// The beginning of an unfinished line.
    rest: Vec<u8>,
    /// The time of the newest line.
    newest: Timestamp,
    /// That time when the printer started. It repeats some earlier lines.
    since: Timestamp,
    /// What docker or podman has said itself since the last line of the container.
    complaint: Option<String>,
}

impl Output {
    pub(super) fn of(container: &str) -> Self {
        let now = Timestamp::now();
        Self {
            container: container.to_owned(),
            printer: None,
            rest: Vec::new(),
            newest: now,
            since: now,
            complaint: None,
        }
    }

    pub(super) fn read(&mut self) -> io::Result<Vec<u8>> {
        let mut printer = if let Some(printer) = self.printer.take() {
            printer
        } else {
            (self.since, self.rest) = (self.newest, Vec::new());
            let options = ["--follow", "--timestamps", "--since", &format!("{:.0}", self.since)];
            match logs_of_container(&self.container, &options) {
                Err(error) if error.is_down() => return Ok(Vec::new()),
                command => Printer::start(command.map_err(io::Error::other)?, true)?,
            }
        };
        // The printer ends with the container.
        let bytes = printer.read()?;
        self.printer = bytes.is_some().then_some(printer);
        let lines = self.new_lines(&bytes.unwrap_or_default());
        match &self.complaint {
            Some(why) if lines.is_empty() => Err(io::Error::other(why.clone())),
            _ => Ok(lines),
        }
    }

    /// Returns the new lines that these bytes complete, without their times.
    fn new_lines(&mut self, printed: &[u8]) -> Vec<u8> {
        let mut lines = Vec::new();
        for part in printed.split_inclusive(|byte| *byte == b'\n') {
            self.rest.extend(part);
            if !part.ends_with(b"\n") {
                break;
            }
            let line = String::from_utf8_lossy(&mem::take(&mut self.rest)).into_owned();
            match line.split_once(' ').and_then(|(at, text)| Some((at.parse::<Timestamp>().ok()?, text))) {
                Some((at, text)) if at > self.since => {
                    (self.newest, self.complaint) = (self.newest.max(at), None);
                    lines.extend(text.as_bytes());
                }
                None if line.starts_with("Error") => self.complaint = Some(line.trim().to_owned()),
                _ => {}
            }
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_of_a_container_is_read_once() {
        let since = "2026-01-26T14:02:35.5Z".parse().unwrap();
        let mut output = Output { since, newest: since, ..Output::of("pg1") };
        assert_eq!(output.new_lines(b"2026-01-26T14:02:35.5Z old\n2026-01-26T15:02:35.6+01:00 \tn"), b"");
        assert_eq!(output.new_lines(b"ew\nError: no log driver\n"), b"\tnew\n");
        assert_eq!(output.complaint.as_deref(), Some("Error: no log driver"));
    }
}
