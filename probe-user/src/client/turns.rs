//! Divides the bytes of connections into turns. A turn is a request with its answer.

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Turn {
    /// The number of its connection, from 0.
    pub(super) connection: usize,
    /// The number of its request on that connection. 0 stands for the greeting of a server that speaks first.
    pub(super) request: usize,
    pub(super) sent: usize,
    pub(super) answer: Answer,
    pub(super) is_tls_handshake: bool,
    /// Whether the request looks like a goodbye.
    is_goodbye: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Answer {
    #[default]
    None,
    /// It answers a goodbye, or the program had closed its socket.
    Needless,
    Awaited,
}

impl Turn {
    pub(super) fn place(&self) -> (usize, usize) {
        (self.connection, self.request)
    }
}

/// The turns of one run, in the order in which they began.
#[derive(Debug, Default)]
pub(super) struct Turns {
    all: Vec<Turn>,
    /// The index of each connection's last turn.
    current: Vec<usize>,
}

impl Turns {
    /// Adds a connection, and returns its number.
    pub(super) fn open(&mut self) -> usize {
        let connection = self.current.len();
        self.current.push(self.all.len());
        self.all.push(Turn { connection, ..Turn::default() });
        connection
    }

    pub(super) fn current(&self, connection: usize) -> &Turn {
        &self.all[self.current[connection]]
    }

    pub(super) fn sent(&mut self, connection: usize, bytes: &[u8]) {
        let &Turn { request, answer, .. } = self.current(connection);
        if request == 0 || answer != Answer::None {
            let is_tls_handshake =
                matches!(bytes.strip_prefix(&CHANGE_CIPHER_SPEC).unwrap_or(bytes), [HANDSHAKE, 3, 0..=3, ..]);
            self.current[connection] = self.all.len();
            let request = request + 1;
            self.all.push(Turn { connection, request, is_tls_handshake, ..Turn::default() });
        }
        let turn = &mut self.all[self.current[connection]];
        turn.is_goodbye = ends_with_alert(bytes) || turn.sent == 0 && is_quit(bytes);
        turn.sent += bytes.len();
    }

    /// `is_open` says whether the program still has its socket.
    pub(super) fn received(&mut self, connection: usize, bytes: &[u8], is_open: bool) {
        let turn = &mut self.all[self.current[connection]];
        if turn.answer == Answer::None {
            let is_tls_data = matches!(bytes, [DATA, 3, 3, ..]) && bytes.len() != HIDDEN_ALERT_LENGTH;
            let is_awaited = is_open && (!turn.is_goodbye || is_tls_data);
            turn.answer = if is_awaited { Answer::Awaited } else { Answer::Needless };
        }
    }

    /// Returns the turns whose answer the program waited for. If there are none, returns the first request.
    pub(super) fn to_cut(&self) -> Vec<Turn> {
        let mut turns: Vec<_> = self.all.iter().filter(|it| it.answer == Answer::Awaited).cloned().collect();
        if turns.iter().all(|turn| turn.request == 0) {
            turns.extend(self.all.iter().find(|turn| turn.request > 0).cloned());
        }
        turns
    }
}

// The types of TLS records (RFC 8446, 5.1).
const ALERT: u8 = 21;
const HANDSHAKE: u8 = 22;
const DATA: u8 = 23;

/// This record can precede a second hello.
const CHANGE_CIPHER_SPEC: [u8; 6] = [20, 3, 3, 0, 1, 1];

/// TLS 1.3 sends an alert as data: a header of 5 bytes, the alert's 2, its true type, and a tag of 16.
const HIDDEN_ALERT_LENGTH: usize = 24;

/// Returns whether these are TLS records of which the last can be `close_notify`.
fn ends_with_alert(mut bytes: &[u8]) -> bool {
    while let [kind, 3, _, high, low, body @ ..] = bytes {
        match body.get(usize::from(u16::from_be_bytes([*high, *low]))..) {
            Some([]) => return *kind == ALERT || *kind == DATA && bytes.len() == HIDDEN_ALERT_LENGTH,
            Some(rest) => bytes = rest,
            None => break,
        }
    }
    false
}

/// Returns whether this is the goodbye of Redis, SMTP, FTP or POP3.
fn is_quit(bytes: &[u8]) -> bool {
    bytes.strip_prefix(b"*1\r\n$4\r\n").unwrap_or(bytes).eq_ignore_ascii_case(b"quit\r\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_goodbye_is_no_turn() {
        let record = |kind, length: u8| [vec![kind, 3, 3, 0, length], vec![0; length.into()]].concat();
        for (request, answer, is_open, last) in [
            (b"GET".to_vec(), b"1".to_vec(), true, 2),
            (b"GET".to_vec(), b"1".to_vec(), false, 1),
            (b"*1\r\n$4\r\nQUIT\r\n".to_vec(), b"+OK".to_vec(), true, 1),
            (record(ALERT, 26), record(ALERT, 26), true, 1),
            ([record(DATA, 22), record(DATA, 19)].concat(), record(DATA, 19), true, 1),
            (record(DATA, 19), record(DATA, 40), true, 2),
            (record(DATA, 40), record(DATA, 19), true, 2),
        ] {
            let mut turns = Turns::default();
            turns.open();
            turns.received(0, b"hello", true);
            turns.sent(0, b"log");
            turns.sent(0, b"in");
            turns.received(0, b"ok", true);
            turns.sent(0, &request);
            turns.received(0, &answer, is_open);
            let requests: Vec<_> = turns.to_cut().iter().map(|turn| turn.request).collect();
            assert_eq!(requests, (0..=last).collect::<Vec<_>>(), "{request:?} {answer:?}");
        }
    }
}
