//! The processes that stand between the caller and the work. Each passes signals on, and ends with the exit code of its child.

use std::{
    fs::File,
    io::{self, stdin},
    mem::MaybeUninit,
    process, ptr,
};

use rustix::{
    io::Errno,
    process::{
        Pid, PidfdFlags, Signal, WaitOptions, getpid, kill_process, pidfd_open,
        set_parent_process_death_signal, setpgid, setsid, test_kill_process_group, wait,
    },
    termios::{tcgetpgrp, tcsetpgrp},
};

use crate::residents::has_ended;

/// The signals that a waiting process takes. It passes on all but the last two.
const SIGNALS: [i32; 8] = [
    libc::SIGHUP,
    libc::SIGINT,
    libc::SIGQUIT,
    libc::SIGTERM,
    libc::SIGUSR1,
    libc::SIGUSR2,
    libc::SIGCHLD,
    libc::SIGTTOU,
];

/// Returns the child's id in the parent, and `None` in the child.
///
/// # Safety
///
/// If the process has other threads, the child may only make system calls.
pub(super) unsafe fn fork() -> io::Result<Option<Pid>> {
    // SAFETY: the caller keeps the rules for the child.
    match unsafe { libc::fork() } {
        -1 => Err(io::Error::last_os_error()),
        child => Ok(Pid::from_raw(child)),
    }
}

/// Returns in a child, which the kernel kills when this process ends.
pub(super) fn start_first_process() -> io::Result<()> {
    let parent = pidfd_open(getpid(), PidfdFlags::empty())?;
    let foreground = own_group().filter(|group| tcgetpgrp(stdin()) == Ok(*group));
    // The first process of a PID namespace would lose a signal that comes before it waits for one.
    set_blocked(true);
    // SAFETY: `enter` is called before any thread starts.
    if let Some(child) = unsafe { fork() }? {
        let code = wait_for(child);
        // An interactive shell cannot give the terminal back to a group outside its PID namespace.
        if let Some(own) = foreground
            && tcgetpgrp(stdin()).is_ok_and(|group| test_kill_process_group(group) == Err(Errno::SRCH))
        {
            let _ = tcsetpgrp(stdin(), own);
        }
        process::exit(code);
    }
    set_parent_process_death_signal(Some(Signal::KILL))?;
    if has_ended(&parent) { Err(io::Error::other("its parent has ended")) } else { Ok(()) }
}

/// Returns `None` if the group began outside this PID namespace. rustix takes that for impossible.
fn own_group() -> Option<Pid> {
    // SAFETY: it has no argument, and cannot fail.
    Pid::from_raw(unsafe { libc::getpgrp() })
}

/// Does work in another process, which gets no signal from the terminal. Call it in the first process, while no other thread runs.
pub fn start_in_background(work: impl FnOnce()) -> io::Result<()> {
    // SAFETY: no other thread runs.
    if unsafe { fork() }?.is_none() {
        setsid()?;
        set_blocked(false);
        work();
        process::exit(0);
    }
    Ok(())
}

/// Returns in a child of the first process. That one stays, collects the orphans, and ends with the child. Call it while no other thread runs.
pub fn continue_as_child() -> io::Result<()> {
    // SAFETY: no other thread runs.
    if let Some(child) = unsafe { fork() }? {
        // Otherwise it would pass on its own copy of a signal to the process group.
        let _ = setsid();
        process::exit(wait_for(child));
    }
    // The outer process passes such a signal on, too. Only a terminal needs the child in its group.
    if File::open("/dev/tty").is_err() {
        setpgid(None, None)?;
    }
    set_blocked(false);
    Ok(())
}

/// Returns the exit code of a child, as a shell reports it. Passes on the signals of other processes meanwhile. Those of the terminal
/// reach the whole process group by themselves, except a hangup.
fn wait_for(child: Pid) -> i32 {
    loop {
        loop {
            match wait(WaitOptions::NOHANG) {
                Ok(Some((ended, status))) if ended == child => {
                    return status.exit_status().unwrap_or(128 + status.terminating_signal().unwrap_or(0));
                }
                Ok(Some(_)) => {}
                Ok(None) => break,
                Err(_) => return 1,
            }
        }
        let mut about = MaybeUninit::<libc::siginfo_t>::zeroed();
        // SAFETY: both pointers are valid, and a `siginfo_t` of zeros is one.
        let (number, code) =
            unsafe { (libc::sigwaitinfo(&signal_set(), about.as_mut_ptr()), about.assume_init().si_code) };
        let is_for_child = number == libc::SIGHUP || number != libc::SIGCHLD && code <= libc::SI_USER;
        if is_for_child && let Some(signal) = Signal::from_named_raw(number) {
            let _ = kill_process(child, signal);
        }
    }
}

fn signal_set() -> libc::sigset_t {
    let mut set = MaybeUninit::uninit();
    // SAFETY: `sigemptyset` initialises the set, and all numbers are signals.
    unsafe {
        libc::sigemptyset(set.as_mut_ptr());
        for number in SIGNALS {
            libc::sigaddset(set.as_mut_ptr(), number);
        }
        set.assume_init()
    }
}

fn set_blocked(is_blocked: bool) {
    let how = if is_blocked { libc::SIG_BLOCK } else { libc::SIG_UNBLOCK };
    // SAFETY: the set is valid. A caller that ignores SIGCHLD would make the kernel discard the exit codes of children.
    unsafe {
        libc::signal(libc::SIGCHLD, libc::SIG_DFL);
        libc::pthread_sigmask(how, &signal_set(), ptr::null_mut());
    }
}
