//! A terminal for a program under test. It shows what a person would see, and what the program leaves behind.

use std::{
    ffi::OsStr,
    fs::File,
    io::{Read, Write},
    num::NonZeroU16,
    os::{
        fd::{AsFd, OwnedFd},
        unix::{ffi::OsStrExt, process::CommandExt},
    },
    process::{Child, Command},
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    fs::{Mode, OFlags, open},
    process::{Pid, Signal, ioctl_tiocsctty, kill_process, setsid},
    pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt},
    termios::{Termios, Winsize, tcgetattr, tcsetwinsize},
};

/// The line that is on the terminal before the program starts. It must still be there after the program has ended.
const BEFORE: &str = "$ the line before";

/// A program on a pseudo-terminal of its own. The program controls the terminal like one that a shell has started.
pub struct Terminal {
    /// `None` after the terminal was hung up.
    master: Option<File>,
    /// The program's end. It is held open, so that its modes can be read after the program has ended.
    end: OwnedFd,
    child: Child,
    modes: String,
    painted: Arc<Mutex<Painted>>,
    /// Set to end the thread that reads.
    over: Arc<AtomicBool>,
    reader: Option<JoinHandle<()>>,
}

struct Painted {
    parser: vt100::Parser,
    bytes: Vec<u8>,
}

impl Terminal {
    /// Starts a program on a terminal with this many columns and rows.
    pub fn start(mut command: Command, (columns, rows): (u16, u16)) -> Self {
        let master = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC).unwrap();
        grantpt(&master).unwrap();
        unlockpt(&master).unwrap();
        let path = ptsname(&master, Vec::new()).unwrap();
        let flags = OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC;
        let end = open(OsStr::from_bytes(path.as_bytes()), flags, Mode::empty()).unwrap();
        tcsetwinsize(&end, size(columns, rows)).unwrap();
        let modes = modes(&end);
        rustix::io::write(&end, format!("{BEFORE}\r\n").as_bytes()).unwrap();
        for stream in [Command::stdin, Command::stdout, Command::stderr] {
            stream(&mut command, end.try_clone().unwrap());
        }
        let session = || {
            setsid()?;
            Ok(ioctl_tiocsctty(rustix::stdio::stdin())?)
        };
        // SAFETY: the closure makes only two system calls, which a forked child may make.
        let child = unsafe { command.pre_exec(session) }.spawn().unwrap();
        let (high, wide) = cells(columns, rows);
        let parser = vt100::Parser::new(high, wide, 0);
        let painted = Arc::new(Mutex::new(Painted { parser, bytes: Vec::new() }));
        let master = File::from(master);
        let (mut reader, seen) = (master.try_clone().unwrap(), Arc::clone(&painted));
        let over = Arc::new(AtomicBool::new(false));
        let end_of_reading = Arc::clone(&over);
        let reader = thread::spawn(move || {
            let mut buffer = [0; 4096];
            while !end_of_reading.load(Ordering::Relaxed) {
                if !has_output(&reader, Timespec { tv_sec: 0, tv_nsec: 20_000_000 }) {
                    continue;
                }
                let mut seen = seen.lock().unwrap();
                // Reading fails when the test is over and has closed the other end.
                let Ok(count) = reader.read(&mut buffer) else { return };
                seen.parser.process(&buffer[..count]);
                seen.bytes.extend_from_slice(&buffer[..count]);
            }
        });
        Self { master: Some(master), end, child, modes, painted, over, reader: Some(reader) }
    }

    fn painted(&self) -> MutexGuard<'_, Painted> {
        self.painted.lock().unwrap()
    }

    /// Returns what a person sees.
    pub fn text(&self) -> String {
        self.painted().parser.screen().contents()
    }

    /// Returns all bytes that were written so far.
    pub fn bytes(&self) -> Vec<u8> {
        self.painted().bytes.clone()
    }

    /// Waits until the visible text is `wanted`, and returns the text.
    pub fn wait_for(&self, what: &str, limit: Duration, wanted: impl Fn(&str) -> bool) -> String {
        let deadline = Instant::now() + limit;
        loop {
            let text = self.text();
            if wanted(&text) {
                return text;
            }
            assert!(Instant::now() < deadline, "not within {limit:?}: {what}\n{text}");
            thread::sleep(Duration::from_millis(20));
        }
    }

    /// Returns whether the program has switched to a screen of its own.
    pub fn has_screen(&self) -> bool {
        self.painted().parser.screen().alternate_screen()
    }

    pub fn press(&self, keys: &[u8]) {
        self.master.as_ref().unwrap().write_all(keys).unwrap();
    }

    /// Writes over what is there, as another program on the same terminal does.
    pub fn scribble(&self, text: &str) {
        rustix::io::write(&self.end, text.as_bytes()).unwrap();
    }

    /// Gives the terminal another size, as dragging a window does.
    pub fn resize(&self, columns: u16, rows: u16) {
        let (high, wide) = cells(columns, rows);
        self.painted().parser.set_size(high, wide);
        tcsetwinsize(self.master.as_ref().unwrap(), size(columns, rows)).unwrap();
    }

    /// Sends a signal to the program.
    pub fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).unwrap();
    }

    /// Returns the processes that the program has started and that still run.
    pub fn children(&self) -> Vec<Pid> {
        let pid = self.child.id();
        let children = std::fs::read_to_string(format!("/proc/{pid}/task/{pid}/children")).unwrap();
        children.split_whitespace().map(|pid| Pid::from_raw(pid.parse().unwrap()).unwrap()).collect()
    }

    /// Takes the terminal away, as a closed window or a lost connection does.
    pub fn hang_up(&mut self) {
        self.stop_reading();
        self.master = None;
    }

    fn stop_reading(&mut self) {
        self.over.store(true, Ordering::Relaxed);
        if let Some(reader) = self.reader.take() {
            reader.join().unwrap();
        }
    }

    /// Waits until the program has ended and all its output has been read. Returns its exit code.
    pub fn code(&mut self, limit: Duration) -> Option<i32> {
        let deadline = Instant::now() + limit;
        loop {
            if let Some(status) = self.child.try_wait().unwrap()
                && !self.master.as_ref().is_some_and(|master| has_output(master, Timespec::default()))
            {
                return status.code();
            }
            assert!(Instant::now() < deadline, "it still runs\n{}", self.text());
            thread::sleep(Duration::from_millis(10));
        }
    }

    /// Returns what the program has changed on the terminal and not restored. The program must have ended or stopped.
    pub fn left_behind(&self) -> Vec<String> {
        // The program's last output may not have arrived yet.
        let deadline = Instant::now() + Duration::from_secs(20);
        while Instant::now() < deadline && !self.changes().is_empty() {
            thread::sleep(Duration::from_millis(10));
        }
        self.changes()
    }

    fn changes(&self) -> Vec<String> {
        let painted = self.painted();
        let screen = painted.parser.screen();
        let mut left = Vec::new();
        if screen.alternate_screen() {
            left.push("the other screen".to_owned());
        }
        if screen.hide_cursor() {
            left.push("no cursor".to_owned());
        }
        if screen.bold() || screen.inverse() || screen.fgcolor() != vt100::Color::Default {
            left.push("a style".to_owned());
        }
        if !screen.contents().starts_with(BEFORE) {
            left.push(format!("other lines:\n{}", screen.contents()));
        }
        if modes(&self.end) != self.modes {
            left.push(format!("other modes: {} and not {}", modes(&self.end), self.modes));
        }
        left
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
        self.over.store(true, Ordering::Relaxed);
    }
}

fn has_output(master: &File, patience: Timespec) -> bool {
    poll(&mut [PollFd::new(master, PollFlags::IN)], Some(&patience)).unwrap() > 0
}

fn size(columns: u16, rows: u16) -> Winsize {
    Winsize { ws_col: columns, ws_row: rows, ws_xpixel: 0, ws_ypixel: 0 }
}

fn cells(columns: u16, rows: u16) -> (NonZeroU16, NonZeroU16) {
    (rows.try_into().unwrap(), columns.try_into().unwrap())
}

fn modes(end: &impl AsFd) -> String {
    let Termios { input_modes, output_modes, control_modes, local_modes, special_codes, .. } =
        tcgetattr(end).unwrap();
    format!("{input_modes:?} {output_modes:?} {control_modes:?} {local_modes:?} {special_codes:?}")
}
