//! Switches the terminal to a full screen, and restores it afterwards.

use std::{
    fs::File,
    io::{self, IsTerminal, Read, Seek, SeekFrom, Stdout, Write},
    os::fd::OwnedFd,
};

use crossterm::{
    cursor::{Hide, Show},
    execute,
    style::{Attribute, SetAttribute, force_color_output},
    terminal::{EnterAlternateScreen, LeaveAlternateScreen, disable_raw_mode, enable_raw_mode},
};
use nix::{
    sys::{
        signal::{SigSet, Signal, kill},
        signalfd::{SfdFlags, SignalFd},
    },
    unistd::Pid,
};
use ratatui::{
    Frame,
    backend::{Backend, CrosstermBackend},
};
use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    fs::{MemfdFlags, OFlags, fcntl_getfl, fcntl_setfl, ftruncate, memfd_create},
    stdio::dup2_stderr,
};

use netsplit_report::screen::ScreenLook;

/// The largest amount of stderr output that is kept while the screen is shown, in bytes.
const KEPT: u64 = 64 * 1024;

/// A terminal that shows a full screen. Dropping it restores the terminal's modes, its lines and its cursor, also after an error
/// or a panic.
pub(super) struct Terminal {
    inner: ratatui::Terminal<CrosstermBackend<Stdout>>,
    // The order matters: the kept stderr output is printed after the terminal is restored.
    raw_mode: Option<RawMode>,
    stderr_buffer: Option<StderrBuffer>,
}

impl Terminal {
    pub(super) fn enter(look: ScreenLook) -> io::Result<Self> {
        force_color_output(look.colours);
        let stderr_buffer = io::stderr().is_terminal().then(StderrBuffer::begin).transpose()?;
        let raw_mode = RawMode::begin()?;
        Ok(Self { inner: screen()?, raw_mode: Some(raw_mode), stderr_buffer })
    }

    /// Draws what has changed since the last time.
    pub(super) fn draw(&mut self, painter: impl FnOnce(&mut Frame<'_>)) -> io::Result<()> {
        if let Some(stderr_buffer) = &mut self.stderr_buffer {
            stderr_buffer.bound()?;
        }
        self.inner.draw(painter)?;
        Ok(())
    }

    /// Restores the terminal while `meanwhile` runs, then takes it again and clears it. The next drawing covers the whole screen.
    pub(super) fn lend(&mut self, meanwhile: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        self.raw_mode = None;
        meanwhile()?;
        self.raw_mode = Some(RawMode::begin()?);
        self.wipe()
    }

    /// Clears the screen. The next drawing covers all of it.
    pub(super) fn wipe(&mut self) -> io::Result<()> {
        self.inner = screen()?;
        Ok(())
    }
}

/// Returns an empty screen. `ratatui::Terminal::clear` would ask the terminal for its cursor position, and some terminals do not
/// answer.
fn screen() -> io::Result<ratatui::Terminal<CrosstermBackend<Stdout>>> {
    let mut backend = CrosstermBackend::new(io::stdout());
    backend.clear()?;
    ratatui::Terminal::new(backend)
}

/// Returns whether the terminal accepts output at this moment.
pub(super) fn takes_more() -> bool {
    let stdout = io::stdout();
    let mut fds = [PollFd::new(&stdout, PollFlags::OUT)];
    let at_once = Timespec { tv_sec: 0, tv_nsec: 0 };
    // If this fails, the next drawing reports the error.
    poll(&mut fds, Some(&at_once)).map_or(true, |ready| ready > 0)
}

/// The raw mode and the alternate screen. Dropping this restores both.
struct RawMode;

impl RawMode {
    fn begin() -> io::Result<Self> {
        enable_raw_mode()?;
        // From here on, the drop restores the terminal if a later call fails.
        let raw_mode = Self;
        execute!(io::stdout(), EnterAlternateScreen, Hide)?;
        Ok(raw_mode)
    }
}

impl Drop for RawMode {
    fn drop(&mut self) {
        // If the terminal is gone, there is nothing to restore.
        let _ = execute!(io::stdout(), SetAttribute(Attribute::Reset), LeaveAlternateScreen, Show);
        let _ = disable_raw_mode();
    }
}

/// The output to stderr while the screen is shown, such as warnings and the message of a panic. It is kept, so that it does not
/// overwrite the screen, and printed after the screen is closed.
struct StderrBuffer {
    stderr: OwnedFd,
    said: File,
}

impl StderrBuffer {
    fn begin() -> io::Result<Self> {
        let stderr = rustix::io::fcntl_dupfd_cloexec(io::stderr(), 3)?;
        let said = memfd_create("netsplit-stderr", MemfdFlags::CLOEXEC)?;
        fcntl_setfl(&said, fcntl_getfl(&said)? | OFlags::APPEND)?;
        dup2_stderr(&said)?;
        Ok(Self { stderr, said: said.into() })
    }

    /// Deletes the kept output if it has become too long.
    fn bound(&mut self) -> io::Result<()> {
        if self.said.metadata()?.len() > KEPT {
            ftruncate(&self.said, 0)?;
        }
        Ok(())
    }
}

impl Drop for StderrBuffer {
    fn drop(&mut self) {
        let _ = dup2_stderr(&self.stderr);
        let mut said = Vec::new();
        if self.said.seek(SeekFrom::Start(0)).is_ok() {
            let _ = self.said.read_to_end(&mut said);
        }
        let _ = io::stderr().write_all(&said);
    }
}

/// A signal from another process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SuspendSignal {
    Stop,
    /// Continue after a stop that could not be intercepted, such as SIGSTOP.
    GoOn,
}

/// A handler for SIGTSTP, which restores the terminal before the program stops.
pub(super) struct Suspend {
    signals: SignalFd,
}

impl Suspend {
    /// Blocks the signals for this thread and the threads that it starts later. So call this before starting any thread.
    pub(super) fn catch() -> io::Result<Self> {
        let mut held = SigSet::from(Signal::SIGTSTP);
        held.add(Signal::SIGCONT);
        held.thread_block()?;
        let signals = SignalFd::with_flags(&held, SfdFlags::SFD_NONBLOCK | SfdFlags::SFD_CLOEXEC)?;
        Ok(Self { signals })
    }

    /// Returns the next signal that has arrived.
    pub(super) fn asked(&self) -> io::Result<Option<SuspendSignal>> {
        let signal = self.signals.read_signal()?;
        Ok(signal.map(|signal| match i32::try_from(signal.ssi_signo).map(Signal::try_from) {
            Ok(Ok(Signal::SIGTSTP)) => SuspendSignal::Stop,
            _ => SuspendSignal::GoOn,
        }))
    }

    /// Stops the program until it is continued. If there is no shell that could continue it, the kernel does not stop it
    /// ("orphaned process group" in `setpgid(2)`).
    pub(super) fn stop() -> io::Result<()> {
        let stop = SigSet::from(Signal::SIGTSTP);
        stop.thread_unblock()?;
        let stopped = kill(Pid::this(), Signal::SIGTSTP);
        stop.thread_block()?;
        Ok(stopped?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_report::screen::Signs;
    use std::{env, process::Command, thread, time::Duration};

    /// Set when this test runs itself again on a separate terminal.
    const INSIDE: &str = "NETSPLIT_TEST_BEHIND_A_SCREEN";

    #[test]
    fn a_panic_gives_the_terminal_back_and_is_reported() {
        if env::var_os(INSIDE).is_some() {
            panic_behind_a_screen();
        }
        let mut command = Command::new(env::current_exe().expect("this test's own program"));
        let name = "cli::watch::terminal::tests::a_panic_gives_the_terminal_back_and_is_reported";
        command.args(["--exact", name, "--nocapture"]);
        command.env(INSIDE, "1").env("RUST_BACKTRACE", "0").env("TERM", "xterm");
        let mut terminal = netsplit_fakes::terminal::Terminal::start(command, (100, 50));
        terminal.wait_for("the screen", Duration::from_secs(20), |text| text.contains("all is well"));
        terminal.press(b"x");
        assert_eq!(terminal.code(Duration::from_secs(20)), Some(101), "a test that fails");
        assert_eq!(terminal.left_behind(), Vec::<String>::new());
        for message in ["a bug of another thread", "words behind the screen", "a bug of this thread"] {
            assert!(terminal.text().contains(message), "{}", terminal.text());
        }
    }

    fn panic_behind_a_screen() -> ! {
        let mut screen =
            Terminal::enter(ScreenLook { colours: true, signs: Signs::Unicode }).expect("a terminal");
        screen.draw(|frame| frame.render_widget("all is well", frame.area())).expect("a terminal");
        let other = thread::spawn(|| panic!("a bug of another thread"));
        assert!(other.join().is_err());
        let _ = writeln!(io::stderr(), "words behind the screen");
        crossterm::event::read().expect("a key");
        panic!("a bug of this thread");
    }
}
