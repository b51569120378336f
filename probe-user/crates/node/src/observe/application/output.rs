//! Reads the output of a command, line by line.

use std::{
    collections::VecDeque,
    io::{self, BufRead, BufReader, Read},
    sync::{Arc, Mutex},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use tokio::time::sleep;

use crate::observe::timeout;
use netsplit_base::{
    threads::lock,
    visible::{visible, without_colours},
};

const LAST_LINES: usize = 5;

/// The longest line, in characters, and how many of its bytes are read.
const LONGEST_LINE: usize = 500;
const MOST_BYTES: u64 = 8192;

/// The most lines that are passed on in a second. The others are read, too, so that the command never waits.
pub(super) const MOST_LINES: usize = 300;

/// How long the last lines may take after a command's end. Its children can keep the pipe open.
const REST: Duration = Duration::from_millis(500);

/// The receiver of each new line.
pub(super) type Listener = Box<dyn Fn(String) + Send>;

pub(super) struct Output {
    lines: Arc<Mutex<Lines>>,
    reader: JoinHandle<()>,
}

struct Lines {
    last: VecDeque<String>,
    listener: Option<Listener>,
    second_began: Instant,
    in_this_second: usize,
}

impl Output {
    pub(super) fn read(pipe: impl Read + Send + 'static, listener: Option<Listener>) -> io::Result<Self> {
        let lines =
            Lines { last: VecDeque::new(), listener, second_began: Instant::now(), in_this_second: 0 };
        let lines = Arc::new(Mutex::new(lines));
        let shared = Arc::clone(&lines);
        let reader = thread::Builder::new().spawn(move || {
            let mut pipe = BufReader::new(pipe);
            while let Some(line) = next_line(&mut pipe) {
                if !line.is_empty() {
                    lock(&shared).add(&line);
                }
            }
        })?;
        Ok(Self { lines, reader })
    }

    /// Passes no more lines on.
    pub(super) fn mute(&self) {
        lock(&self.lines).listener = None;
    }

    pub(super) async fn last_lines(&self) -> Vec<String> {
        let all_is_read = async {
            while !self.reader.is_finished() {
                sleep(Duration::from_millis(2)).await;
            }
        };
        let _ = timeout(REST, all_is_read).await;
        lock(&self.lines).last.clone().into()
    }
}

impl Lines {
    fn add(&mut self, line: &str) {
        if self.second_began.elapsed() >= Duration::from_secs(1) {
            self.second_began = Instant::now();
            self.in_this_second = 0;
        }
        self.in_this_second += 1;
        if let Some(listener) = &self.listener
            && self.in_this_second <= MOST_LINES
        {
            listener(line.to_owned());
        }
        if self.last.len() == LAST_LINES {
            self.last.pop_front();
        }
        self.last.push_back(line.trim_start().to_owned());
    }
}

fn next_line(pipe: &mut impl BufRead) -> Option<String> {
    let mut bytes = Vec::new();
    pipe.by_ref().take(MOST_BYTES).read_until(b'\n', &mut bytes).ok()?;
    if *bytes.last()? != b'\n' {
        pipe.skip_until(b'\n').ok()?;
    }
    let line = without_colours(&String::from_utf8_lossy(&bytes));
    // A progress bar draws its line again and again.
    let drawn_last = line.trim_end().rsplit('\r').next().unwrap_or_default();
    Some(shortened(drawn_last, LONGEST_LINE))
}

/// Returns the beginning of a text, without control characters. It ends between two words, because half of a password would not be masked.
pub(super) fn shortened(text: &str, longest: usize) -> String {
    let Some((end, _)) = text.char_indices().nth(longest) else { return visible(text).into_owned() };
    let end = text[..end].rfind([' ', '"']).unwrap_or(end);
    format!("{}…", visible(&text[..end]))
}
