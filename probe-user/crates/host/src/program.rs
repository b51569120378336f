//! Runs a program with a time limit.

use std::{
    io::{self, Read, Write},
    os::unix::process::CommandExt,
    path::PathBuf,
    process::{Child, Command, ExitStatus, Stdio},
    sync::{
        OnceLock,
        mpsc::{Receiver, channel},
    },
    thread,
    time::{Duration, Instant},
};

use rustix::process::Signal;

use crate::ended::last_whole_line;
use crate::{Process, descendants_of, in_pod};

/// How many bytes of each output stream are kept.
const KEPT: u64 = 1024 * 1024;

/// A program, its arguments and its environment.
pub struct Program {
    pub command: Command,
    /// The command's name in messages.
    pub words: String,
}

/// A program's exit status and output.
#[derive(Debug)]
pub struct ProgramOutput {
    pub status: ExitStatus,
    pub stdout: String,
    pub stderr: String,
}

/// Why a program did not succeed.
#[derive(Debug, thiserror::Error)]
pub enum ProgramError {
    #[error("`{command}` cannot be started")]
    Start { command: String, source: io::Error },
    #[error("`{command}` failed ({status}): {said}")]
    Failed {
        command: String,
        status: ExitStatus,
        /// The last line on stderr.
        said: String,
    },
    #[error("`{command}` did not end within {} s, and was killed", .limit.as_secs())]
    TimedOut { command: String, limit: Duration },
    #[error("the run was interrupted")]
    Interrupted,
}

impl Program {
    /// Names the program in messages as a shell would show it.
    pub fn new(command: Command) -> Self {
        let words = [command.get_program()].into_iter().chain(command.get_args());
        let words = netsplit_base::shell::line(words);
        Self { command, words }
    }

    /// Runs it, and returns an error if it fails.
    pub fn succeed(self, limit: Duration, stop: &dyn Fn() -> bool) -> Result<ProgramOutput, ProgramError> {
        self.succeed_with(Stdio::null(), limit, stop)
    }

    /// Does the same, and gives the program a short input.
    pub fn succeed_reading(
        self,
        input: &str,
        limit: Duration,
        stop: &dyn Fn() -> bool,
    ) -> Result<ProgramOutput, ProgramError> {
        let pipe =
            io::pipe().and_then(|(reader, mut writer)| writer.write_all(input.as_bytes()).map(|()| reader));
        let reader = pipe.map_err(|source| ProgramError::Start { command: self.words.clone(), source })?;
        self.succeed_with(reader.into(), limit, stop)
    }

    fn succeed_with(
        self,
        input: Stdio,
        limit: Duration,
        stop: &dyn Fn() -> bool,
    ) -> Result<ProgramOutput, ProgramError> {
        let command = self.words.clone();
        let ended = self.run_with(input, limit, stop)?;
        if ended.status.success() {
            return Ok(ended);
        }
        let said = last_whole_line(&ended.stderr).unwrap_or("it said nothing").to_owned();
        Err(ProgramError::Failed { command, status: ended.status, said })
    }

    /// Runs it, and returns its result even if it fails.
    pub fn run(self, limit: Duration, stop: &dyn Fn() -> bool) -> Result<ProgramOutput, ProgramError> {
        self.run_with(Stdio::null(), limit, stop)
    }

    fn run_with(
        self,
        input: Stdio,
        limit: Duration,
        stop: &dyn Fn() -> bool,
    ) -> Result<ProgramOutput, ProgramError> {
        let Self { mut command, words } = self;
        let mut child = command
            .stdin(input)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .map_err(|source| ProgramError::Start { command: words.clone(), source })?;
        let (stdout, stderr) = (child.stdout.take().map(read_all), child.stderr.take().map(read_all));
        let deadline = Instant::now() + limit;
        loop {
            match child.try_wait() {
                Ok(Some(status)) => {
                    return Ok(ProgramOutput { status, stdout: text_of(stdout), stderr: text_of(stderr) });
                }
                Ok(None) => {}
                Err(source) => return Err(ProgramError::Start { command: words, source }),
            }
            if stop() {
                end(&mut child);
                return Err(ProgramError::Interrupted);
            }
            if Instant::now() >= deadline {
                end(&mut child);
                return Err(ProgramError::TimedOut { command: words, limit });
            }
            thread::sleep(Duration::from_millis(20));
        }
    }
}

/// Reads a stream on a thread of its own, so that a child with much output never blocks. Its descendants may keep the
/// pipe open, so the run does not wait for this thread either.
fn read_all(mut stream: impl Read + Send + 'static) -> Receiver<String> {
    let (sender, receiver) = channel();
    thread::spawn(move || {
        let mut text = Vec::new();
        let _ = stream.by_ref().take(KEPT).read_to_end(&mut text);
        let _ = sender.send(String::from_utf8_lossy(&text).into_owned());
        // If the pipe were closed now, SIGPIPE would kill the child.
        let _ = io::copy(&mut stream, &mut io::sink());
    });
    receiver
}

fn text_of(stream: Option<Receiver<String>>) -> String {
    stream.and_then(|stream| stream.recv_timeout(Duration::from_millis(200)).ok()).unwrap_or_default()
}

fn end(child: &mut Child) {
    // A shell leaves the work to its children.
    let descendants: Vec<_> = descendants_of(child.id()).into_iter().filter_map(Process::open).collect();
    // The child may have ended by itself meanwhile. It is reaped in any case.
    let _ = child.kill();
    for process in descendants {
        let _ = process.signal(Signal::KILL);
    }
    let _ = child.wait();
}

static HELPERS: OnceLock<PathBuf> = OnceLock::new();

/// Names the program that [`helper`] starts, for a process that is not netsplit itself. The first call counts.
pub fn start_helpers_from(program: PathBuf) {
    HELPERS.get_or_init(|| program);
}

/// Returns the command that starts the running program again as a helper, even if its file has been replaced. The helper talks through its
/// stdin and stdout. It has a process group of its own, so that Ctrl-C does not end it.
pub fn helper(title: &str, verb: &str) -> Command {
    let mut command = match HELPERS.get() {
        Some(program) => Command::new(program),
        None if in_pod::is_in_pod() => in_pod::own_program(),
        None => Command::new("/proc/self/exe"),
    };
    command.arg0(title).arg(verb).current_dir("/").process_group(0);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(words: &[&str], limit: Duration, stop: bool) -> Result<ProgramOutput, ProgramError> {
        let mut command = Command::new(words[0]);
        command.args(&words[1..]);
        Program::new(command).run(limit, &|| stop)
    }

    #[test]
    fn a_program_returns_its_output_and_exit_code() {
        let long = Duration::from_secs(20);
        assert!(run(&["true"], long, false).expect("it starts").status.success());
        let ended = run(&["sh", "-c", "echo out; echo no such leader >&2; exit 3"], long, false);
        let ended = ended.expect("it starts");
        assert_eq!(ended.status.code(), Some(3));
        assert_eq!((ended.stdout.as_str(), ended.stderr.as_str()), ("out\n", "no such leader\n"));
        assert!(matches!(run(&["/nowhere/x"], long, false), Err(ProgramError::Start { .. })));
    }

    #[test]
    fn a_program_may_write_more_than_is_kept() {
        let ended = run(&["seq", "200000"], Duration::from_secs(20), false).expect("it starts");
        assert!(ended.status.success(), "{}", ended.status);
        assert_eq!(ended.stdout.len() as u64, KEPT);
    }

    #[test]
    fn a_shell_is_killed_with_its_children() {
        let folder = tempfile::tempdir().expect("a folder");
        let (file, long) = (folder.path().join("pid"), Duration::from_secs(30));
        let mut command = crate::script::command("sleep 99 & echo $! >new; mv new pid; wait");
        command.current_dir(folder.path());
        assert!(matches!(Program::new(command).run(long, &|| file.exists()), Err(ProgramError::Interrupted)));
        let pid = std::fs::read_to_string(file).expect("it began").trim().parse().expect("a pid");
        assert!(Process::open(pid).is_none_or(|child| child.ended_within(long, &|| false)));
    }

    #[test]
    fn a_program_ends_in_time_or_when_asked() {
        let short = Duration::from_millis(50);
        let late = run(&["sleep", "60"], short, false).expect_err("it takes a minute");
        assert_eq!(late.to_string(), "`sleep 60` did not end within 0 s, and was killed");
        let long = Duration::from_secs(20);
        assert!(matches!(run(&["sleep", "60"], long, true), Err(ProgramError::Interrupted)));
    }
}
