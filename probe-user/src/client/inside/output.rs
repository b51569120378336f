//! Keeps the end of the command's output, and finds its last words there.

use std::{cell::RefCell, rc::Rc, time::Duration};

use tokio::{
    io::{AsyncRead, AsyncReadExt},
    task::{JoinHandle, spawn_local},
    time::timeout,
};

use netsplit_base::visible::in_short;

const KEPT_BYTES: usize = 8192;
const LONGEST_LINE: usize = 240;

pub(super) struct Tail {
    bytes: Rc<RefCell<Vec<u8>>>,
    reader: JoinHandle<()>,
}

impl Tail {
    pub(super) fn of(mut stream: impl AsyncRead + Unpin + 'static) -> Self {
        let bytes = Rc::<RefCell<Vec<u8>>>::default();
        let kept = Rc::clone(&bytes);
        let reader = spawn_local(async move {
            let mut chunk = vec![0; KEPT_BYTES];
            while let Ok(length @ 1..) = stream.read(&mut chunk).await {
                let mut kept = kept.borrow_mut();
                kept.extend(&chunk[..length]);
                let excess = kept.len().saturating_sub(KEPT_BYTES);
                kept.drain(..excess);
            }
        });
        Self { bytes, reader }
    }

    pub(super) fn mentions(&self, words: &[&str]) -> bool {
        let text = String::from_utf8_lossy(&self.bytes.borrow()).to_lowercase();
        words.iter().any(|word| text.contains(word))
    }

    pub(super) async fn last_words(self) -> Option<String> {
        // A process that still runs keeps the stream open.
        let _ = timeout(Duration::from_millis(50), self.reader).await;
        last_words(&String::from_utf8_lossy(&self.bytes.borrow())).map(|line| in_short(line, LONGEST_LINE))
    }
}

/// Returns the last line, without the stack trace or the hint that can follow an error.
fn last_words(text: &str) -> Option<&str> {
    let lines = || text.rsplit(['\n', '\r']).filter(|line| line.contains(char::is_alphanumeric));
    let is_trailer = |line: &str| {
        line.starts_with([' ', '\t'])
            || ["Node.js v", "Emitted '", "note: run with"].iter().any(|it| line.starts_with(it))
    };
    lines().find(|line| !is_trailer(line)).or_else(|| lines().next()).map(str::trim)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_words_are_the_error_and_not_what_follows_it() {
        for (text, words) in [
            ("Traceback:\n  File \"a.py\"\nTimeoutError: timed out\n", Some("TimeoutError: timed out")),
            ("psql: error: refused\n\tIs the server running?\n", Some("psql: error: refused")),
            (
                "Error: read ECONNRESET\n    at TCP {\n  errno: -104\n}\n\nNode.js v20.1.0\n",
                Some("Error: read ECONNRESET"),
            ),
            ("  0  0\r  1\n", Some("1")),
            ("\n", None),
        ] {
            assert_eq!(last_words(text), words);
        }
    }
}
