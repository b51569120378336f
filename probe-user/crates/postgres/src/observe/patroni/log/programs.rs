//! Programs that print a log, such as the one for the output of a container.

use std::{
    io::{self, BufRead, BufReader},
    path::Path,
    process::{Child, Command, Stdio},
    sync::mpsc::{self, Receiver, TryRecvError},
    thread,
};

use jiff::Timestamp;

use super::source::{Batch, MOST};
use netsplit_host::logs_of_container;
use netsplit_spec::cluster::Target;

/// The `patroni_log` that means the output of a container.
pub(crate) const OUTPUT: &str = "/dev/stderr";

/// Returns the container whose output this file is.
pub(crate) fn container_of<'t>(target: &'t Target, file: &Path) -> Option<&'t str> {
    let Target::Container(name) = target else { return None };
    [OUTPUT, "/dev/stdout"].map(Path::new).contains(&file).then_some(name)
}

/// The most lines that wait for a read. With more, the program has to wait.
const MOST_WAITING: usize = 32 * 1024;

/// A program that prints a log as it grows. Dropping it ends the program.
pub(super) struct Printer {
    child: Child,
    lines: Receiver<Vec<u8>>,
}

impl Printer {
    pub(super) fn start(mut command: Command, with_stderr: bool) -> io::Result<Self> {
        let (output, input) = io::pipe()?;
        let stderr = if with_stderr { input.try_clone()?.into() } else { Stdio::null() };
        let (sender, lines) = mpsc::sync_channel(MOST_WAITING);
        // A pipe holds only 64 kB, which a busy log fills many times between two reads.
        thread::Builder::new().name("netsplit-log".to_owned()).spawn(move || {
            BufReader::new(output).split(b'\n').map_while(Result::ok).try_for_each(|line| sender.send(line))
        })?;
        Ok(Self { child: command.stdin(Stdio::null()).stdout(input).stderr(stderr).spawn()?, lines })
    }

    /// Returns the lines that it has printed since the last call, or `None` if it has ended.
    pub(super) fn read(&self) -> Option<Vec<u8>> {
        let mut bytes = Vec::new();
        while bytes.len() < MOST {
            match self.lines.try_recv() {
                Ok(line) => bytes.extend(line),
                Err(TryRecvError::Disconnected) if bytes.is_empty() => return None,
                Err(_) => break,
            }
            bytes.push(b'\n');
        }
        Some(bytes)
    }

    /// Waits for a program whose output has ended.
    pub(super) fn has_succeeded(&mut self) -> bool {
        self.child.wait().is_ok_and(|status| status.success())
    }
}

impl Drop for Printer {
    fn drop(&mut self) {
        // If it has ended, there is nothing to do.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The output of a container, from now on, and across its restarts.
pub(super) struct Output {
    pub(super) container: String,
    printer: Option<Printer>,
    follows: bool,
    /// The time of the newest line.
    newest: Timestamp,
    /// That time when the printer started. It repeats some earlier lines.
    since: Timestamp,
    has_read_a_line: bool,
    /// Whether the printer has yet to repeat a line. If it begins with a new one, the engine has discarded older output.
    awaits_repetition: bool,
    /// What docker or podman has said itself since the last line of the container.
    complaint: Option<String>,
}

impl Output {
    pub(super) fn of(container: &str) -> Self {
        let now = Timestamp::now();
        Self {
            container: container.to_owned(),
            printer: None,
            follows: true,
            newest: now,
            since: now,
            has_read_a_line: false,
            awaits_repetition: false,
            complaint: None,
        }
    }

    pub(super) fn stop_following(&mut self) {
        self.follows = false;
        // The printer of a container that has stopped ends by itself, and no other can be started.
        if logs_of_container(&self.container, &[]).is_ok() {
            self.printer = None;
        }
    }

    pub(super) fn read(&mut self) -> io::Result<Batch> {
        let mut printer = if let Some(printer) = self.printer.take() {
            printer
        } else {
            self.since = self.newest;
            self.awaits_repetition = self.has_read_a_line;
            let since = format!("{:.0}", self.since);
            let mut options = vec!["--timestamps", "--since", &since];
            if self.follows {
                options.push("--follow");
            }
            match logs_of_container(&self.container, &options) {
                Err(error) if error.is_down() => return Ok(Batch::default()),
                command => Printer::start(command.map_err(io::Error::other)?, true)?,
            }
        };
        let mut batch = Batch::default();
        // A printer that follows ends with the container.
        if let Some(printed) = printer.read() {
            self.printer = Some(printer);
            batch = self.new_lines(&printed);
            batch.is_behind = printed.len() >= MOST || !self.follows;
        } else if !self.follows && !printer.has_succeeded() {
            batch.loss = Some("the container's engine has failed to print its last lines");
        }
        match &self.complaint {
            Some(why) if batch.bytes.is_empty() => Err(io::Error::other(why.clone())),
            _ => Ok(batch),
        }
    }

    /// Returns the new ones of these lines, without their times.
    fn new_lines(&mut self, printed: &[u8]) -> Batch {
        let mut batch = Batch::default();
        for line in String::from_utf8_lossy(printed).split_inclusive('\n') {
            match line.split_once(' ').and_then(|(at, text)| Some((at.parse::<Timestamp>().ok()?, text))) {
                Some((at, text)) if at > self.since => {
                    if std::mem::take(&mut self.awaits_repetition) {
                        batch.loss = Some("it was rotated between two reads, so lines can be missing");
                    }
                    self.has_read_a_line = true;
                    (self.newest, self.complaint) = (self.newest.max(at), None);
                    batch.bytes.extend(text.as_bytes());
                }
                Some(_) => self.awaits_repetition = false,
                None if line.starts_with("Error") => self.complaint = Some(line.trim().to_owned()),
                None => {}
            }
        }
        batch
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_of_a_container_is_read_once() {
        let since = "2026-01-26T14:02:35.5Z".parse().unwrap();
        let mut output = Output { since, newest: since, ..Output::of("pg1") };
        assert_eq!(output.new_lines(b"2026-01-26T14:02:35.5Z old\n").bytes, b"");
        assert_eq!(
            output.new_lines(b"2026-01-26T15:02:35.6+01:00 \tnew\nError: no log driver\n").bytes,
            b"\tnew\n"
        );
        assert_eq!(output.complaint.as_deref(), Some("Error: no log driver"));
    }

    #[test]
    fn output_that_no_longer_has_the_last_read_line_has_a_gap() {
        let since = "2026-01-26T14:02:35Z".parse().unwrap();
        let loss = |printed: &[u8]| {
            Output { since, awaits_repetition: true, ..Output::of("pg1") }.new_lines(printed).loss
        };
        assert_eq!(loss(b"2026-01-26T14:02:35Z old\n2026-01-26T14:02:39Z new\n"), None);
        assert!(loss(b"2026-01-26T14:02:39Z new\n").is_some());
    }

    #[test]
    fn a_printer_does_not_wait_for_the_next_read() {
        let mut command = Command::new("seq");
        command.args(["1000000001", "1000020000"]);
        let mut printer = Printer::start(command, false).unwrap();
        assert!(printer.has_succeeded());
        assert_eq!(std::iter::from_fn(|| printer.read()).flatten().count(), 220_000);
    }
}
