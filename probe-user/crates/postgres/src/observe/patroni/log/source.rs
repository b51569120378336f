//! The places at which a log can be, and what one read of it gives.

use std::{fmt, io, path::PathBuf, time::Duration};

use super::{file::Followed, journal::Journal, programs::Output};
use netsplit_host::path_on;
use netsplit_spec::cluster::Target;

/// The most bytes that are read at once. The rest waits for the next read.
pub(super) const MOST: usize = 1024 * 1024;

/// How long the rest of the logs is read when the watch ends, and the pause between those reads.
pub(super) const LAST_READS: Duration = Duration::from_secs(5);
pub(super) const GLANCE: Duration = Duration::from_millis(10);

/// A reader that is behind for this long says so.
pub(super) const LATE: Duration = Duration::from_secs(2);

pub(super) const READ_LATE: &str = "it grew faster than netsplit read it, so its lines have later times";
pub(super) const END_UNREAD: &str = "its last lines were still unread when the run ended";

/// The result of one read.
#[derive(Debug, Default)]
pub(super) struct Batch {
    pub(super) bytes: Vec<u8>,
    /// Whether the reader has not reached the end of the log.
    pub(super) is_behind: bool,
    /// Why lines can be missing for good.
    pub(super) loss: Option<&'static str>,
}

/// Where a log is read.
pub(super) enum LogSource {
    File {
        target: Target,
        /// The file's path on the node.
        path: PathBuf,
        file: Followed,
    },
    Journal(Journal),
    Output(Output),
}

impl LogSource {
    /// Follows a node's file from its current end.
    pub(super) fn file(target: &Target, path: PathBuf) -> Self {
        let file = Followed::from_the_end(&path_on(target, &path).unwrap_or_default());
        Self::File { target: target.clone(), path, file }
    }

    pub(super) fn read(&mut self) -> io::Result<Batch> {
        match self {
            // The server has not named its file yet.
            Self::File { path, .. } if path.as_os_str().is_empty() => Ok(Batch::default()),
            Self::File { target, path, file } => {
                // A container that was started again has its files elsewhere.
                if let Ok(path) = path_on(target, path) {
                    file.path = path;
                }
                file.read()
            }
            Self::Journal(journal) => journal.read(),
            Self::Output(output) => output.read(),
        }
    }

    /// Makes the next reads count as behind until they have all that was logged so far.
    ///
    /// The silence of a program that follows a log does not show that. So another one replaces it, which ends at the end of the log.
    pub(super) fn stop_following(&mut self) {
        match self {
            Self::File { .. } => {}
            Self::Journal(journal) => journal.stop_following(),
            Self::Output(output) => output.stop_following(),
        }
    }
}

impl fmt::Display for LogSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File { path, .. } => path.display().fmt(f),
            Self::Journal(journal) => write!(f, "of {} in the journal", journal.unit),
            Self::Output(output) => write!(f, "in the output of {}", output.container),
        }
    }
}
