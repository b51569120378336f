//! The user's command, with all processes that it starts.

use std::{
    cell::Cell,
    env,
    ffi::{CString, OsString},
    io,
    os::unix::{fs::fchown, process::ExitStatusExt},
    process::{self, Stdio},
    rc::Rc,
    time::Instant,
};

use nix::unistd::{Gid, Uid, User, getgrouplist, setgid, setgroups, setuid};
use rustix::{
    process::{
        Pid, Signal, WaitOptions, getpid, kill_process, set_child_subreaper, set_parent_process_death_signal,
        wait,
    },
    stdio,
};
use tokio::{process::Command, task::spawn_local};

use super::output::Tail;
use crate::client::job::Trouble;
use netsplit_base::private::Owner;
use netsplit_host::descendants_of;

pub(super) struct Program {
    pub(super) started: Instant,
    end: Rc<Cell<Option<(Instant, i32)>>>,
    /// stderr, and then stdout.
    tails: Vec<Tail>,
}

pub(super) fn command(words: &[OsString]) -> io::Result<Command> {
    let (program, arguments) = words.split_first().ok_or(io::ErrorKind::InvalidInput)?;
    let mut command = Command::new(program);
    // A script's `kill 0` must not reach this process.
    command.args(arguments).stdout(Stdio::piped()).stderr(Stdio::piped()).process_group(0);
    if let Some((user, group)) = caller_of_sudo() {
        let mut groups = vec![group];
        if let Some(User { name, dir, .. }) = User::from_uid(user)? {
            command.env("HOME", dir).env("USER", &name).env("LOGNAME", &name);
            groups = getgrouplist(&CString::new(name)?, group)?;
        }
        let change = move || {
            // Only the owner of a pipe can open it again, as `/dev/stderr`.
            for pipe in [stdio::stdin(), stdio::stdout(), stdio::stderr()] {
                fchown(pipe, Some(user.as_raw()), Some(group.as_raw()))?;
            }
            Ok(setgroups(&groups).and_then(|()| setgid(group)).and_then(|()| setuid(user))?)
        };
        // SAFETY: between fork and exec, this makes system calls, and allocates nothing.
        unsafe { command.pre_exec(change) };
    }
    // SAFETY: between fork and exec, this makes one system call.
    unsafe { command.pre_exec(|| Ok(set_parent_process_death_signal(Some(Signal::KILL))?)) };
    Ok(command)
}

/// Returns who has typed `sudo netsplit client`. In a shell from `sudo -i`, the user is root.
fn caller_of_sudo() -> Option<(Uid, Gid)> {
    let caller = Owner::behind_sudo()?;
    let is_for_another = env::var("SUDO_COMMAND").is_ok_and(|line| !line.contains(" client "));
    (!is_for_another).then_some((Uid::from_raw(caller.uid), Gid::from_raw(caller.gid)))
}

impl Program {
    pub(super) fn start(mut command: Command) -> Result<Self, Trouble> {
        // So a daemon that the command starts stays a descendant.
        set_child_subreaper(Some(getpid())).map_err(Trouble::cannot("adopt the command's processes"))?;
        let name = command.as_std().get_program().display().to_string();
        let started = Instant::now();
        let mut child = command.spawn().map_err(|error| Trouble::Command(format!("{name}: {error}")))?;
        let tails = child.stderr.take().map(Tail::of).into_iter().chain(child.stdout.take().map(Tail::of));
        let program = Self { started, end: Rc::default(), tails: tails.collect() };
        let end = Rc::clone(&program.end);
        spawn_local(async move {
            let code = child.wait().await.ok().and_then(|it| it.code().or(it.signal().map(|it| 128 + it)));
            end.set(code.map(|code| (Instant::now(), code)));
        });
        Ok(program)
    }

    /// Returns when it ended, and its exit code.
    pub(super) fn ended(&self) -> Option<(Instant, i32)> {
        self.end.get()
    }

    /// Returns whether the end of its output has one of these words, which are in lower case.
    pub(super) fn mentions(&self, words: &[&str]) -> bool {
        self.tails.iter().any(|tail| tail.mentions(words))
    }

    pub(super) async fn last_words(self) -> Option<String> {
        for tail in self.tails {
            if let Some(words) = tail.last_words().await {
                return Some(words);
            }
        }
        None
    }
}

/// Returns the descendants of this process.
pub(super) fn processes() -> Vec<u32> {
    descendants_of(process::id())
}

/// Kills all descendants, and waits until they have ended.
pub(super) fn end_all() {
    loop {
        for pid in processes().into_iter().filter_map(|pid| Pid::from_raw(pid.cast_signed())) {
            // It may just have ended.
            let _ = kill_process(pid, Signal::KILL);
        }
        if wait(WaitOptions::empty()).is_err() {
            return;
        }
    }
}
