//! Finds tracebacks in Patroni's log, and decides which of them are harmless.

#[cfg(test)]
mod tests;

use netsplit_protocol::events::LogEntry;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Traceback {
    /// The first line of the uncaught exception, as Python prints it, such as
    /// `ConnectionResetError: [Errno 104] Connection reset by peer`.
    pub exception: String,
    /// Whether a client of the REST API caused it by closing the connection before the answer, as `HAProxy`'s checks do. Then
    /// nothing is wrong with Patroni.
    pub benign: bool,
}

/// Returns the traceback in an entry; `None` if there is none, or if its end is missing.
///
/// Only a `ConnectionResetError` or `BrokenPipeError` of the REST API's own connection is benign: every frame must belong to
/// Python's HTTP server or to Patroni's request handler, and the first must be where the server accepts a request. So a lost
/// connection to PostgreSQL or the DCS is never benign, even during a request. Patroni 3.0 logs such a traceback as a WARNING;
/// Patroni 4 logs it at DEBUG only, and not as a traceback.
pub fn traceback(entry: &LogEntry) -> Option<Traceback> {
    let mut parts = entry.text.split(BEGINNING);
    parts.next()?;
    // If several exceptions followed one another, the last is the uncaught one.
    let parts: Vec<&str> = parts.collect();
    let exceptions = parts.iter().map(|part| exception(part)).collect::<Option<Vec<_>>>()?;
    let benign = exceptions.iter().all(|exception| GONE.contains(exception))
        && parts.first().is_some_and(|first| frames(first).any(|frame| frame.accepts_a_request()))
        && parts.iter().flat_map(|part| frames(part)).all(|frame| frame.is_of_the_rest_api());
    let exception = (*exceptions.last()?).to_owned();
    Some(Traceback { exception, benign })
}

const BEGINNING: &str = "Traceback (most recent call last):";

/// The exceptions after a client has closed the connection.
const GONE: [&str; 2] =
    ["ConnectionResetError: [Errno 104] Connection reset by peer", "BrokenPipeError: [Errno 32] Broken pipe"];

/// Returns the first line after a traceback's beginning that is not indented. Its frames are indented.
fn exception(part: &str) -> Option<&str> {
    part.lines().skip(1).find(|line| !line.is_empty() && !line.starts_with([' ', '\t'])).map(str::trim_end)
}

/// A place in the program, such as `File "/usr/lib/python3.11/socketserver.py", line 691, in finish_request`.
struct StackFrame<'text> {
    file: &'text str,
    function: &'text str,
}

fn frames(part: &str) -> impl Iterator<Item = StackFrame<'_>> {
    part.lines().filter_map(|line| {
        let (file, place) = line.trim_start().strip_prefix("File \"")?.split_once("\", line ")?;
        Some(StackFrame { file, function: place.split_once(", in ")?.1.trim_end() })
    })
}

impl StackFrame<'_> {
    fn accepts_a_request(&self) -> bool {
        self.is_in("socketserver.py") && ["process_request_thread", "finish_request"].contains(&self.function)
    }

    /// Returns whether the frame is in the request thread, its HTTP server, Patroni's handler, or the connection.
    fn is_of_the_rest_api(&self) -> bool {
        ["socketserver.py", "http/server.py", "patroni/api.py", "socket.py", "ssl.py"]
            .iter()
            .any(|file| self.is_in(file))
    }

    fn is_in(&self, file: &str) -> bool {
        self.file.strip_suffix(file).is_some_and(|folder| folder.is_empty() || folder.ends_with('/'))
    }
}
