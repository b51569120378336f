//! What a host says on stderr: its login shell, ssh, sudo and the agent.

use std::{
    collections::VecDeque,
    io::BufReader,
    process::ChildStderr,
    sync::{Arc, Mutex},
    thread,
    time::Duration,
};

use super::{PROMPT, lines};
use netsplit_base::threads::lock;

/// The most lines that are kept, for errors.
const MOST: usize = 4;

#[derive(Clone, Default)]
pub(crate) struct Said(Arc<Mutex<Kept>>);

#[derive(Default)]
struct Kept {
    lines: VecDeque<String>,
    prompts: usize,
}

impl Said {
    pub(super) fn read(errors: ChildStderr, host: String) -> Self {
        let said = Self::default();
        let kept = Arc::clone(&said.0);
        thread::spawn(move || {
            for line in lines(BufReader::new(errors)) {
                let line = line.trim().to_owned();
                // The agent writes a log. Whatever ssh and sudo say matters only if the connection fails.
                if line.starts_with("WARN") || line.starts_with("ERROR") {
                    tracing::warn!("{host}: {}", line.strip_prefix("WARN ").unwrap_or(&line));
                } else {
                    tracing::debug!("{host}: {line}");
                }
                let mut kept = lock(&kept);
                if line.ends_with(PROMPT) {
                    kept.prompts += 1;
                    // Such as sudo's lecture, which explains no later error.
                    kept.lines.clear();
                    continue;
                }
                kept.lines.push_back(line);
                if kept.lines.len() > MOST {
                    kept.lines.pop_front();
                }
            }
        });
        said
    }

    /// Returns how often sudo has asked for the password.
    pub(super) fn prompts(&self) -> usize {
        lock(&self.0).prompts
    }

    pub(crate) fn last(&self) -> String {
        // The last words may still be under way.
        thread::sleep(Duration::from_millis(50));
        let kept = lock(&self.0);
        let lines: Vec<_> = kept.lines.iter().filter(|line| !line.is_empty()).map(String::as_str).collect();
        if lines.is_empty() { "it gives no reason".to_owned() } else { lines.join("; ") }
    }
}
