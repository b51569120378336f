//! Reads what TLS does not hide: the types and lengths of its records (RFC 8446, 5.1).

use std::iter::from_fn;

const CHANGE_CIPHER_SPEC: u8 = 20;
pub(super) const ALERT: u8 = 21;
pub(super) const HANDSHAKE: u8 = 22;
pub(super) const DATA: u8 = 23;

/// TLS 1.3 sends an alert as data: its 2 bytes, its true type, and a tag of 16.
const HIDDEN_ALERT: usize = 19;

/// It hides the client's `Finished` in the same way. That has a hash of SHA-256 or of SHA-384.
const HIDDEN_FINISHED: [usize; 2] = [53, 69];

#[derive(Clone, Copy)]
struct Record {
    kind: u8,
    length: usize,
}

impl Record {
    fn can_be_alert(self) -> bool {
        self.kind == ALERT || self.kind == DATA && self.length == HIDDEN_ALERT
    }
}

/// Returns the records at the beginning of these bytes. The last one can be incomplete.
fn records(mut bytes: &[u8]) -> impl Iterator<Item = Record> {
    let all = from_fn(move || {
        let [kind @ CHANGE_CIPHER_SPEC..=DATA, 3, 0..=3, high, low, body @ ..] = bytes else { return None };
        let length = usize::from(u16::from_be_bytes([*high, *low]));
        bytes = body.get(length..).unwrap_or_default();
        Some(Record { kind: *kind, length })
    });
    all.filter(|record| record.kind != CHANGE_CIPHER_SPEC)
}

pub(super) fn is_tls(bytes: &[u8]) -> bool {
    records(bytes).next().is_some()
}

pub(super) fn is_handshake(bytes: &[u8]) -> bool {
    records(bytes).next().is_some_and(|record| record.kind == HANDSHAKE)
}

pub(super) fn is_hello(bytes: &[u8]) -> bool {
    // The second flight of TLS 1.2 has several records.
    is_handshake(bytes) && records(bytes).count() == 1
}

/// Returns whether these bytes can be the end of a client's handshake, without a request behind it.
pub(super) fn can_be_finished(bytes: &[u8]) -> bool {
    matches!(records(bytes).collect::<Vec<_>>()[..], [only] if HIDDEN_FINISHED.contains(&only.length))
}

/// Returns whether the last record can be `close_notify`.
pub(super) fn ends_with_alert(bytes: &[u8]) -> bool {
    records(bytes).last().is_some_and(Record::can_be_alert)
}

/// Returns the length of the last record that has data.
pub(super) fn data_length(bytes: &[u8]) -> Option<usize> {
    let data = records(bytes).filter(|record| record.kind == DATA && !record.can_be_alert());
    data.last().map(|record| record.length)
}

#[cfg(test)]
pub(super) fn record(kind: u8, length: u8) -> Vec<u8> {
    [vec![kind, 3, 3, 0, length], (0..length).map(|_| fastrand::u8(..)).collect()].concat()
}
