//! The system's `driver`: a process that lives as long as its client, and writes with the application's own library.
//!
//! netsplit sends one write at a time, and waits for its answer without a limit: the library's own wait is what an application meets.

use std::{
    cell::Cell,
    io::{BufRead, BufReader, Read, Write},
    path::PathBuf,
    process::ChildStdin,
    thread,
};

use tokio::sync::{mpsc, oneshot};

use netsplit_host::{EXIT, NoResult, Shell, last_line};
use netsplit_protocol::events::WriteOutcome;
use netsplit_spec::system::System;

/// The most bytes of a line that are read at once.
const LONGEST_LINE: u64 = 4096;

pub(super) struct Driver {
    shell: Shell,
    text: String,
    folder: Option<PathBuf>,
    running: Cell<Option<Running>>,
}

/// A driver's process. Dropping this closes its input, which kills it.
struct Running {
    input: ChildStdin,
    lines: mpsc::Receiver<String>,
    /// How it has ended, in words.
    end: oneshot::Receiver<String>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Answer {
    pub(super) outcome: WriteOutcome,
    /// Why the write failed, or the node that acknowledged it.
    pub(super) words: Option<String>,
}

/// Why a driver has not answered. The next write starts it again.
#[derive(Debug, thiserror::Error)]
pub(super) enum NoAnswer {
    #[error(transparent)]
    Start(#[from] NoResult),
    #[error("has ended{0}")]
    Ended(String),
    #[error("printed `{line}`, and not `ok {id}`, `failed {id}` or `unknown {id}`")]
    Nonsense { line: String, id: u64 },
}

impl Driver {
    /// Returns `None` if the system has no driver.
    pub(super) fn of(system: &System, shell: Shell) -> Option<Self> {
        let (text, folder) = (system.driver.clone()?, system.driver_dir.clone());
        Some(Self { shell, text, folder, running: Cell::new(None) })
    }

    /// Lets the driver write an id. Dropping the future kills the driver.
    pub(super) async fn write(&self, id: u64) -> Result<Answer, NoAnswer> {
        let mut running = self.running.take().map_or_else(|| self.start(), Ok)?;
        // If it has ended, its output shows that.
        let _ = running.input.write_all(format!("write {id}\n").as_bytes());
        let Some(line) = running.lines.recv().await else {
            drop(running.input);
            return Err(NoAnswer::Ended(running.end.await.unwrap_or_default()));
        };
        let answer = answer_in(&line, id).ok_or_else(|| NoAnswer::Nonsense { line: last_line(&line), id })?;
        self.running.set(Some(running));
        Ok(answer)
    }

    fn start(&self) -> Result<Running, NoResult> {
        let mut child = self.shell.keep_running(&self.text, self.folder.as_deref())?;
        let no_thread = || NoResult::Unusable("netsplit cannot start a thread for it".to_owned());
        let pipes = child.stdin.take().zip(child.stdout.take()).zip(child.stderr.take());
        let ((input, output), errors) = pipes.ok_or_else(no_thread)?;
        let ((printed, lines), (ended, end)) = (mpsc::channel(1), oneshot::channel());
        let listen = move || drop(lines_of(output).try_for_each(|line| printed.blocking_send(line)));
        let wait = move || {
            let (mut code, mut said) = (String::new(), String::new());
            for line in lines_of(errors) {
                match line.strip_prefix(EXIT) {
                    Some(number) => code = format!(" with exit code {number}"),
                    None => said = format!(": {}", last_line(&line)),
                }
            }
            let _ = ended.send(code + &said);
            let _ = child.wait();
        };
        thread::Builder::new()
            .spawn(wait)
            .and(thread::Builder::new().spawn(listen))
            .map_err(|_| no_thread())?;
        Ok(Running { input, lines, end })
    }
}

/// Returns the lines that have text, until the pipe closes.
fn lines_of(pipe: impl Read) -> impl Iterator<Item = String> {
    let mut pipe = BufReader::new(pipe);
    let next = move || {
        let mut line = Vec::new();
        pipe.by_ref().take(LONGEST_LINE).read_until(b'\n', &mut line).ok().filter(|read| *read > 0)?;
        // The rest of a long line is no line of its own.
        if !line.ends_with(b"\n") {
            pipe.skip_until(b'\n').ok()?;
        }
        Some(String::from_utf8_lossy(&line).trim().to_owned())
    };
    std::iter::from_fn(next).filter(|line| !line.is_empty())
}

fn answer_in(line: &str, id: u64) -> Option<Answer> {
    let (word, rest) = line.split_once(char::is_whitespace)?;
    let (number, words) =
        rest.trim_start().split_once(char::is_whitespace).unwrap_or((rest.trim_start(), ""));
    let outcome = match word {
        "ok" => WriteOutcome::Acknowledged,
        "failed" => WriteOutcome::Failed,
        "unknown" => WriteOutcome::Unknown,
        _ => return None,
    };
    let words = Some(last_line(words)).filter(|words| !words.is_empty());
    (number.parse() == Ok(id)).then_some(Answer { outcome, words })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::fakes;

    fn driver(text: &str) -> Driver {
        let cluster = fakes::system(&format!("driver = '''{text}'''"));
        Driver::of(cluster.system.as_ref().unwrap(), Shell::on(&cluster, &cluster.nodes[0])).unwrap()
    }

    #[test]
    fn an_answer_has_an_outcome_and_the_id() {
        use WriteOutcome::{Acknowledged, Failed, Unknown};
        for (line, expected) in [
            ("ok 7", Some((Acknowledged, None))),
            ("ok  7 10.0.0.1", Some((Acknowledged, Some("10.0.0.1")))),
            ("failed 7 not the leader", Some((Failed, Some("not the leader")))),
            ("unknown\t7", Some((Unknown, None))),
            ("ok 8", None),
            ("ok", None),
            ("ok 7x", None),
            ("connected 7", None),
        ] {
            let expected =
                expected.map(|(outcome, words)| Answer { outcome, words: words.map(str::to_owned) });
            assert_eq!(answer_in(line, 7), expected, "{line}");
        }
    }

    #[tokio::test]
    async fn one_process_answers_all_writes() {
        let driver =
            driver("while read -r _ id; do n=$((n + 1)); echo; echo log >&2; echo failed $id $n; done");
        for id in 1..=3 {
            assert_eq!(driver.write(id).await.unwrap().words, Some(id.to_string()));
        }
    }

    #[tokio::test]
    async fn a_driver_that_does_not_answer_says_why_and_starts_again() {
        for (text, why) in [
            (
                "read -r _; echo Traceback >&2; printf 'No module' >&2; exit 3",
                "has ended with exit code 3: No module",
            ),
            ("echo hello; sleep 60", "printed `hello`, and not `ok 1`, `failed 1` or `unknown 1`"),
            ("no-such-program", "has ended with exit code 127: /bin/sh: 1: eval: no-such-program: not found"),
        ] {
            let driver = driver(text);
            for _ in 0..2 {
                assert_eq!(driver.write(1).await.unwrap_err().to_string(), why);
            }
        }
    }

    #[tokio::test]
    async fn a_driver_that_ignores_its_input_ends_with_its_client() {
        let driver = driver("read -r _ id; echo ok $id $$; exec sleep 600");
        let pid = driver.write(1).await.unwrap().words.unwrap().parse().unwrap();
        let process = netsplit_host::Process::open(pid).unwrap();
        drop(driver);
        assert!(process.ended_within(std::time::Duration::from_secs(20), &|| false));
    }
}
