//! The TCP data that wait before a throttle on `lo`. Pure.
//!
//! One packet there can take seconds, and TCP would pause as long after each loss. So none is lost: the data wait here, as they
//! would in their sockets before a slow interface. The connections take turns.

use std::{collections::VecDeque, ops::Range};

use super::segments::{Connection, Segment};

#[derive(Debug, Default)]
pub(super) struct Streams(VecDeque<Stream>);

#[derive(Debug)]
struct Stream {
    connection: Connection,
    /// They keep their order, because the receiver discards a segment with an older timestamp (RFC 7323 5.3).
    frames: VecDeque<Vec<u8>>,
    /// The sequence numbers that came since data began to wait. A range can wrap around.
    seen: Vec<Range<u32>>,
}

impl Streams {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds a segment, and returns whether it was new. The sender repeats what waits for long.
    pub(super) fn add(&mut self, connection: Connection, segment: Segment) -> bool {
        const LARGEST_WINDOW: u32 = 1 << 30;
        let place = self.0.iter().position(|stream| stream.connection == connection).unwrap_or_else(|| {
            self.0.push_back(Stream { connection, frames: VecDeque::new(), seen: Vec::new() });
            self.0.len() - 1
        });
        let Stream { frames, seen, .. } = &mut self.0[place];
        let new = segment.sequence..segment.sequence.wrapping_add(segment.length);
        // Older numbers come again with new data.
        seen.retain(|old| new.start.wrapping_sub(old.start).cast_signed().unsigned_abs() < LARGEST_WINDOW);
        let has =
            |byte: u32| seen.iter().any(|old| byte.wrapping_sub(old.start) < old.end.wrapping_sub(old.start));
        if has(new.start) && has(new.end.wrapping_sub(1)) {
            return false;
        }
        match seen.iter_mut().find(|old| old.end == new.start) {
            Some(before) => before.end = new.end,
            None => seen.push(new),
        }
        frames.push_back(segment.frame);
        true
    }

    /// Takes the first frame of the connection whose turn it is.
    pub(super) fn take(&mut self) -> Option<Vec<u8>> {
        let mut stream = self.0.pop_front()?;
        let frame = stream.frames.pop_front()?;
        if !stream.frames.is_empty() {
            self.0.push_back(stream);
        }
        Some(frame)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_take_turns_and_repeated_data_wait_once() {
        let mut streams = Streams::default();
        // The third is a repetition, and the fourth fills a hole.
        let sent = [(1, u32::MAX - 9), (1, 0), (1, u32::MAX - 4), (1, u32::MAX - 19), (2, 500)];
        for (number, (port, sequence)) in (0..).zip(sent) {
            let connection = Connection { addresses: [[0; 16]; 2], ports: [port, 80] };
            streams.add(connection, Segment { sequence, length: 10, frame: vec![number] });
        }
        assert_eq!(std::iter::from_fn(|| streams.take()).flatten().collect::<Vec<_>>(), [0, 4, 1, 3]);
    }
}
