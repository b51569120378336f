//! The frames that a holder has, and when each is due. Pure.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap},
    time::Duration,
};

use probe_ebpf::{abi::LOOPBACK_IFINDEX, narrow::mix};

use super::{DelayOrder, device::BEFORE_IP, segments::split, streams::Streams};
use netsplit_base::clock::BootInstant;
use netsplit_spec::policy::{Delay, Throttle};

/// The longest packet that counts as small, such as a heartbeat or an acknowledgement.
const SMALL: usize = 256;

/// The most bytes that can wait. Further frames are dropped, as in any full queue.
const MOST_BYTES: usize = 64 << 20;

#[derive(Debug)]
pub(super) struct Queue {
    schedules: BTreeMap<u16, DelaySchedule>,
    waiting: BinaryHeap<Reverse<Waiting>>,
    bytes: usize,
    met: u64,
}

#[derive(Debug)]
struct DelaySchedule {
    delay: Delay,
    seed: u64,
    drawn: u64,
    last_due: BootInstant,
    /// When a throttle has sent all that waits. Without one, when the last frame came.
    idle_from: BootInstant,
    /// The length of the largest packet since the throttle was idle, without the small ones.
    largest: usize,
    /// Whether it throttles `lo`, whose packets are too large for a slow link.
    splits: bool,
    streams: Streams,
}

/// A frame. Frames that are due at the same time are sent in the order in which they came.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Waiting {
    due: BootInstant,
    number: u64,
    frame: Vec<u8>,
}

impl Queue {
    pub(super) fn new(orders: &[DelayOrder]) -> Self {
        let schedule = |order: &DelayOrder| DelaySchedule {
            delay: order.delay,
            seed: order.seed,
            drawn: 0,
            largest: 0,
            streams: Streams::default(),
            splits: order.ifindex == LOOPBACK_IFINDEX && order.is_slow(),
            last_due: BootInstant::default(),
            idle_from: BootInstant::default(),
        };
        Self {
            schedules: (1..).zip(orders.iter().map(schedule)).collect(),
            waiting: BinaryHeap::new(),
            bytes: 0,
            met: 0,
        }
    }

    /// Adds a frame that the order with this tag delays. A frame without an order, or without room, is dropped.
    pub(super) fn push(&mut self, now: BootInstant, tag: u16, frame: &[u8]) {
        let Some(schedule) = self.schedules.get_mut(&tag) else { return };
        if self.bytes + frame.len() > MOST_BYTES {
            return;
        }
        schedule.idle_from = schedule.idle_from.max(now);
        if schedule.splits
            && let Some((connection, segments)) = split(frame)
        {
            for segment in segments {
                let bytes = segment.frame.len();
                if schedule.streams.add(connection, segment) {
                    self.bytes += bytes;
                }
            }
        } else if schedule.admit(now, ip_length(frame)) {
            self.bytes += frame.len();
            self.met += 1;
            self.waiting.push(Reverse(Waiting {
                due: schedule.send(frame),
                number: self.met,
                frame: frame.to_vec(),
            }));
        }
    }

    /// Moves the data of streams into their throttles, as far as there is room.
    fn feed(&mut self, now: BootInstant) {
        for schedule in self.schedules.values_mut() {
            while schedule.next_feed().is_some_and(|at| at <= now)
                && let Some(frame) = schedule.streams.take()
            {
                schedule.largest = schedule.largest.max(ip_length(&frame));
                self.met += 1;
                self.waiting.push(Reverse(Waiting { due: schedule.send(&frame), number: self.met, frame }));
            }
        }
    }

    /// Ends the throttles. The data of streams would otherwise wait for minutes after a lease.
    pub(super) fn open_throttles(&mut self) {
        for schedule in self.schedules.values_mut() {
            schedule.delay.throttle = None;
        }
    }

    /// Returns when there is something to do, or `None` if no frame is waiting.
    pub(super) fn next_due(&self) -> Option<BootInstant> {
        let feeds = self.schedules.values().filter_map(DelaySchedule::next_feed);
        feeds.chain(self.waiting.peek().map(|Reverse(next)| next.due)).min()
    }

    /// Returns the next frame if it is due.
    pub(super) fn pop(&mut self, now: BootInstant) -> Option<Vec<u8>> {
        self.feed(now);
        if self.waiting.peek()?.0.due > now {
            return None;
        }
        let Reverse(next) = self.waiting.pop()?;
        self.bytes -= next.frame.len();
        Some(next.frame)
    }
}

fn ip_length(frame: &[u8]) -> usize {
    frame.len().saturating_sub(BEFORE_IP)
}

fn time_for(link: Throttle, bytes: usize) -> Duration {
    Duration::from_nanos(8 * bytes as u64 * 1_000_000_000 / link.bits_per_second)
}

impl DelaySchedule {
    /// Takes a packet that arrives now into a throttle's queue, and returns whether there was room.
    fn admit(&mut self, now: BootInstant, length: usize) -> bool {
        let Some(link) = self.delay.throttle else { return true };
        let (wait, queue) = (self.idle_from.since(now), Duration::from_nanos(link.queue_ns));
        if wait.is_zero() {
            self.largest = 0;
        }
        // A queue of bytes that has no room for a large packet still has room for small ones.
        if length <= SMALL {
            return wait <= queue + time_for(link, 2 * self.largest);
        }
        if wait > queue {
            return false;
        }
        self.largest = self.largest.max(length);
        true
    }

    /// Returns when the streams get their next turn. They fill half of the queue, so that other packets find room.
    fn next_feed(&self) -> Option<BootInstant> {
        if self.streams.is_empty() {
            return None;
        }
        let ahead_ns = self.delay.throttle.map_or(0, |link| link.queue_ns / 2);
        Some(BootInstant { ns: self.idle_from.ns.saturating_sub(ahead_ns) })
    }

    /// Puts a frame behind those that wait, and returns when it is due.
    fn send(&mut self, frame: &[u8]) -> BootInstant {
        let Delay { time_ns, jitter_ns, reorder, throttle, .. } = self.delay;
        let sent = self.idle_from + throttle.map_or(Duration::ZERO, |link| time_for(link, ip_length(frame)));
        self.idle_from = sent;
        let late_ns = if jitter_ns == 0 {
            time_ns
        } else {
            // Uniform over twice the jitter: the upper half of a product of two 64-bit numbers.
            let wide = u128::from(mix(self.seed, self.drawn)) * u128::from(2 * jitter_ns + 1);
            self.drawn += 1;
            time_ns - jitter_ns + u64::try_from(wide >> 64).unwrap_or(0)
        };
        let mut due = BootInstant { ns: sent.ns.saturating_add(late_ns) };
        if !reorder {
            due = due.max(self.last_due);
        }
        self.last_due = due;
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn order(time_ns: u64, jitter_ns: u64, reorder: bool, seed: u64) -> DelayOrder {
        let delay = Delay::new(time_ns, jitter_ns, reorder);
        DelayOrder { counter: 0, ifindex: 2, leaving: false, delay, seed }
    }

    fn at(ns: u64) -> BootInstant {
        BootInstant { ns }
    }

    /// Returns when each frame is sent, and its number. One frame arrives every `gap_ns`.
    fn sent(order: DelayOrder, frames: u32, gap_ns: u64) -> Vec<(u64, u32)> {
        let mut queue = Queue::new(&[order]);
        for number in 0..frames {
            queue.push(at(u64::from(number) * gap_ns), 1, &number.to_ne_bytes());
        }
        let mut gone = Vec::new();
        while let Some(due) = queue.next_due() {
            assert_eq!(queue.pop(at(due.ns - 1)), None, "not before its time");
            let frame = queue.pop(due).expect("it is due");
            gone.push((due.ns, u32::from_ne_bytes(frame.try_into().expect("four bytes"))));
        }
        assert_eq!(queue.bytes, 0);
        gone
    }

    #[test]
    fn packets_are_equally_late_and_stay_in_order() {
        assert_eq!(sent(order(100, 0, false, 0), 3, 10), [(100, 0), (110, 1), (120, 2)]);
    }

    #[test]
    fn a_thin_link_sends_at_its_rate_and_drops_what_would_wait_too_long() {
        let link = serde_json::json!({"time_ns": 0, "throttle": {"bits_per_second": 1_000_000, "queue_ns": 25_000_000}});
        let mut queue = Queue::new(&[DelayOrder {
            delay: serde_json::from_value(link).unwrap(),
            ..order(1, 0, false, 0)
        }]);
        // Each packet takes 10 ms. The last one finds the link idle.
        for ms in [0, 0, 0, 0, 0, 10, 100] {
            queue.push(at(ms * 1_000_000), 1, &[0; BEFORE_IP + 1250]);
        }
        let sent = std::iter::from_fn(|| queue.next_due().filter(|due| queue.pop(*due).is_some()));
        assert_eq!(sent.map(|due| due.ns / 1_000_000).collect::<Vec<_>>(), [10, 20, 30, 40, 110]);
    }

    #[test]
    fn a_small_packet_passes_a_full_link_and_then_gets_its_delay() {
        let link = serde_json::json!({"time_ns": 100_000_000, "throttle": {"bits_per_second": 1_000_000, "queue_ns": 15_000_000}});
        let delay = serde_json::from_value(link).unwrap();
        let mut queue = Queue::new(&[DelayOrder { delay, ..order(1, 0, false, 0) }]);
        for length in [1250, 1250, 1250, 125, 1250] {
            queue.push(at(0), 1, &vec![0; BEFORE_IP + length]);
        }
        let sent = std::iter::from_fn(|| queue.next_due().filter(|due| queue.pop(*due).is_some()));
        assert_eq!(sent.map(|due| due.ns / 1_000_000).collect::<Vec<_>>(), [110, 120, 121]);
    }

    #[test]
    fn orders_do_not_wait_for_each_other() {
        let mut queue = Queue::new(&[order(100, 0, false, 0), order(10, 0, false, 0)]);
        queue.push(at(0), 1, b"slow");
        queue.push(at(1), 2, b"fast");
        queue.push(at(2), 3, b"no rule's");
        assert_eq!(queue.pop(at(11)).as_deref(), Some(&b"fast"[..]));
        assert_eq!(queue.pop(at(99)), None);
        assert_eq!(queue.pop(at(100)).as_deref(), Some(&b"slow"[..]));
        assert_eq!(queue.next_due(), None);
    }

    #[test]
    fn packets_are_dropped_if_the_queue_is_full() {
        let mut queue = Queue::new(&[order(100, 0, false, 0)]);
        let frame = vec![0; MOST_BYTES / 2];
        (0..3).for_each(|_| queue.push(at(0), 1, &frame));
        assert_eq!(queue.waiting.len(), 2);
    }

    #[test]
    fn the_seed_decides_the_jitter() {
        let gone = |seed| sent(order(1000, 1000, true, seed), 64, 1);
        assert_eq!(gone(1), gone(1));
        assert_ne!(gone(1), gone(2));
        let numbers: Vec<_> = gone(1).iter().map(|(_, number)| *number).collect();
        assert!(!numbers.is_sorted(), "some overtake others: {numbers:?}");
    }

    proptest! {
        #[test]
        fn the_jitter_has_bounds(time in 1..10_000_u64, share in 0..=100_u64, seed: u64, gap in 0..2_000_u64) {
            let jitter = time * share / 100;
            for (due, number) in sent(order(time, jitter, true, seed), 40, gap) {
                let late = due - u64::from(number) * gap;
                prop_assert!((time - jitter..=time + jitter).contains(&late), "{late}");
            }
            let in_order = sent(order(time, jitter, false, seed), 40, gap);
            prop_assert!(in_order.iter().map(|(_, number)| number).is_sorted());
        }
    }
}
