//! Gives each run of the command the same standard input.

use std::{
    io::{self, IsTerminal, Read, Write},
    process::ChildStdin,
    sync::Mutex,
    thread,
};

use netsplit_base::threads::lock;

/// What was read so far.
static KEPT: Mutex<Vec<u8>> = Mutex::new(Vec::new());

/// Copies netsplit's own input to a run, from its beginning. A terminal counts as empty.
pub(super) fn feed(mut run: ChildStdin) {
    if io::stdin().is_terminal() {
        return;
    }
    // No one waits for this thread, because the input may never end.
    thread::spawn(move || {
        let mut written = 0;
        while let Some(bytes) = from(written).filter(|bytes| run.write_all(bytes).is_ok()) {
            written += bytes.len();
        }
    });
}

fn from(offset: usize) -> Option<Vec<u8>> {
    const CHUNK: usize = 1 << 14;
    let kept = || lock(&KEPT)[offset..].chunks(CHUNK).next().map(<[u8]>::to_vec);
    kept().or_else(|| {
        let mut input = io::stdin().lock();
        // Another run may have read while this one waited.
        kept().or_else(|| {
            let mut bytes = [0; CHUNK];
            let length = input.read(&mut bytes).ok()?;
            lock(&KEPT).extend(&bytes[..length]);
            kept()
        })
    })
}
