//! Puts values into messages.

use std::fmt;

/// Lists values in a line.
pub(crate) fn listed(values: impl IntoIterator<Item = impl fmt::Display>, separator: &str) -> String {
    values.into_iter().map(|value| value.to_string()).collect::<Vec<_>>().join(separator)
}

/// Returns a number of packets, such as `1 packet` or `12 packets`.
pub(crate) fn packet_count(count: u64) -> String {
    if count == 1 { "1 packet".to_owned() } else { format!("{count} packets") }
}
