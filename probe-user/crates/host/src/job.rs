//! A command of a user's application, with all processes that it starts.
//!
//! A shell, the keeper, stands between the agent and the command. It adopts orphans (`PR_SET_CHILD_SUBREAPER`), so a daemon stays its
//! descendant. It kills them all when its input closes, and the kernel closes that pipe if the agent is killed.

use std::{
    collections::BTreeMap,
    env,
    ffi::OsString,
    io::Read,
    os::unix::process::CommandExt,
    path::PathBuf,
    process::{Child, ChildStderr, Stdio},
    sync::{Arc, OnceLock},
    thread,
    time::{Duration, Instant},
};

use rustix::process::{Signal, getpid, getuid, set_child_subreaper, setsid};

use crate::{
    NoResult, Process, Shell, arguments, begin_of, descendants_of, environment_of, file_name, parent_of,
    script, user::USUAL_PATH,
};
use netsplit_protocol::events::AppExit;
use netsplit_spec::cluster::Target;

/// Runs `$1` in the folder `$2`, or at home if that fails and `$3` allows it. All output goes to stderr, and the exit code to stdout.
///
/// The traps let it survive a script's `kill 0`. Each round of the loop kills one generation, whose children the keeper then adopts.
const KEEPER: &str = r#"exec 3<&0 4>&1 5>&2 </dev/null >/dev/null 2>&1
trap '' HUP INT TERM PIPE
{
  exec 4>&- 5>&-
  unset NETSPLIT_SCRIPT
  read -r _ <&3
  read -r self _ _ parent _ </proc/self/stat
  round=0
  while [ "$parent" = $$ ] && [ $((round += 1)) -le 100 ]; do
    all=$self
    read -r all </proc/$$/task/$$/children
    [ "$all" = "$self" ] && break
    for pid in $all; do [ "$pid" = "$self" ] || kill -9 "$pid"; done
    sleep 0.02
  done
  kill -9 0
} &
(
  trap - HUP INT TERM PIPE
  exec >&5 2>&5 3<&- 4>&- 5>&-
  if [ "$3" = true ]; then cd "$2" || cd; fi 2>/dev/null
  [ "$3" = true ] || cd "$2" || exit
  exec /bin/sh -c "$1"
)
echo $? >&4
exec 4>&- 5>&-
wait"#;

const GLANCE: Duration = Duration::from_millis(20);

/// How long the keeper may take to kill all processes.
const KILL_TIMEOUT: Duration = Duration::from_secs(5);

/// The place, the folder and the variables of an application's commands.
#[derive(Clone, Debug)]
pub struct JobShell {
    pub place: Target,
    /// On another host and in a container, the home folder takes its place if it is missing.
    pub folder: PathBuf,
    pub variables: BTreeMap<String, String>,
    /// The variables that a command must not inherit from the agent.
    pub not_inherited: Vec<&'static str>,
}

/// How the shell of a command has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobEnd {
    Exit(AppExit),
    /// The keeper has ended first: it could not fork, or it was killed.
    Unseen,
}

/// A command that was started. Dropping it kills all its processes.
#[derive(Debug)]
pub struct Job {
    keeper: Child,
    end: Arc<OnceLock<JobEnd>>,
}

impl JobShell {
    /// Starts a command as the user who has called netsplit. Returns it with the pipe that has its stdout and its stderr.
    pub fn start(&self, text: &str) -> Result<(Job, ChildStderr), NoResult> {
        let is_elsewhere = !matches!(self.place, Target::Local | Target::Netns(_));
        let mut command = script::shell_inside(KEEPER);
        command.arg(&self.folder).arg(is_elsewhere.to_string());
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        for name in &self.not_inherited {
            command.env_remove(name);
        }
        if let Some(path) = path_before_sudo() {
            command.env("PATH", path);
        }
        // Without a terminal, Ctrl-C does not reach the command, and a question for a password fails.
        let detach = || {
            setsid()?;
            Ok(set_child_subreaper(Some(getpid()))?)
        };
        // SAFETY: between fork and exec, this makes system calls, and allocates nothing.
        unsafe { command.pre_exec(detach) };
        let user = (!is_elsewhere && is_in_shell_of_root()).then(|| "0".to_owned());
        let shell = Shell::at(self.place.clone(), user, None, self.variables.clone());
        let mut job = Job { keeper: shell.spawn(command, text, false)?, end: Arc::default() };
        let (Some(status), Some(output)) = (job.keeper.stdout.take(), job.keeper.stderr.take()) else {
            unreachable!("both are pipes");
        };
        let end = Arc::clone(&job.end);
        thread::Builder::new()
            .spawn(move || end.set(read_end(status)))
            .map_err(|error| NoResult::Unusable(error.to_string()))?;
        Ok((job, output))
    }
}

fn read_end(mut status: impl Read) -> JobEnd {
    let mut line = String::new();
    let _ = status.read_to_string(&mut line);
    match line.trim().parse() {
        // A shell reports a signal so.
        Ok(code @ 129..=159) => JobEnd::Exit(AppExit::Signal(code - 128)),
        Ok(code) => JobEnd::Exit(AppExit::Code(code)),
        Err(_) => JobEnd::Unseen,
    }
}

/// Returns whether netsplit was called in a shell from `sudo -i` or `sudo su`. Then root has typed the command.
fn is_in_shell_of_root() -> bool {
    let line = env::var("SUDO_COMMAND").unwrap_or_default();
    let words: Vec<_> = line.split_whitespace().map(file_name).collect();
    getuid().is_root() && matches!(words[..], ["su", ..] | ["sh" | "bash" | "zsh" | "fish"])
}

/// Returns the `PATH` that `sudo` has replaced, which may have a virtual environment. Folders from `sudo PATH=…` stay in front.
fn path_before_sudo() -> Option<OsString> {
    let parent = parent_of("self")?;
    if file_name(arguments(parent).first()?) != "sudo" {
        return None;
    }
    let (_, before) = environment_of(parent).ok()?.into_iter().find(|(name, _)| name == "PATH")?;
    let of_sudo: Vec<_> = env::split_paths(USUAL_PATH).chain(["/snap/bin".into()]).collect();
    let (usual, added): (Vec<_>, Vec<_>) =
        env::split_paths(&env::var_os("PATH")?).partition(|folder| of_sudo.contains(folder));
    env::join_paths(added.into_iter().chain(env::split_paths(&before)).chain(usual)).ok()
}

impl Job {
    /// Returns how the command's shell has ended. Its children may go on.
    pub fn end(&self) -> Option<JobEnd> {
        self.end.get().copied()
    }

    /// Returns the ids of the command's living processes.
    pub fn processes(&self) -> Vec<u32> {
        let is_keeper = |pid| arguments(pid).get(2).is_some_and(|script| script == KEEPER);
        let mut all = descendants_of(self.keeper.id());
        all.retain(|pid| begin_of(*pid).is_some() && !is_keeper(*pid));
        all
    }

    /// Sends SIGTERM to all its processes, and waits at most `grace` for their end.
    pub fn terminate(&self, grace: Duration) {
        for process in self.processes().into_iter().filter_map(Process::open) {
            let _ = process.signal(Signal::TERM);
        }
        let began = Instant::now();
        while began.elapsed() < grace && !self.processes().is_empty() {
            thread::sleep(GLANCE);
        }
        // The keeper may not kill a process that has become another user's.
        for process in self.processes().into_iter().filter_map(Process::open) {
            let _ = process.signal(Signal::KILL);
        }
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        drop(self.keeper.stdin.take());
        let keeper = Process::open(self.keeper.id());
        if keeper.is_some_and(|keeper| !keeper.ended_within(KILL_TIMEOUT, &|| false)) {
            let _ = self.keeper.kill();
        }
        let _ = self.keeper.wait();
    }
}
