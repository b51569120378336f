//! Runs a holder: reads frames, waits, and sends them back.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap},
    fs::File,
    io::{BufRead, Write},
    os::fd::{AsFd, AsRawFd},
    path::Path,
    time::Duration,
};

use aya::programs::{
    SchedClassifier, TcAttachType,
    tc::{TcAttachOptions, qdisc_add_clsact},
};
use probe_ebpf::narrow::mix;
use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::Errno,
    thread::{LinkNameSpaceType, move_into_link_name_space},
};

use super::device::BEFORE_IP;
use super::{
    DelayOrder, Device, HoldError, READY, RETURN,
    device::LONGEST,
    holder::{DelayRoutes, Orders},
};
use crate::backend::datapath::{DatapathError, Pins};
use netsplit_host::within_file;
use netsplit_model::{causes::in_a_line, clock::BootInstant, policy::Delay};

/// How often it reports that it is running, and checks whether it is still needed.
const BEAT: Duration = Duration::from_millis(100);

/// Holds packets. Reads a line of [`Orders`] from `orders`, then, when the cut is certain, a line with its deadline on
/// the boot clock in nanoseconds. Writes to `answers` whether it can hold them.
pub fn serve(orders: impl BufRead + AsFd, mut answers: impl Write) -> Result<(), DatapathError> {
    match prepare(orders) {
        Ok(mut holder) => {
            writeln!(answers, "{READY}").and_then(|()| answers.flush()).map_err(HoldError::Start)?;
            let held = holder.hold();
            holder.routes.clear();
            Ok(held?)
        }
        Err(error) => {
            // The process that started the holder reports it.
            let _ = writeln!(answers, "{}", in_a_line(&error));
            Err(error)
        }
    }
}

struct Serving<R> {
    orders: R,
    pins: Pins,
    device: Device,
    routes: DelayRoutes,
    queue: Queue,
    deadline: Option<BootInstant>,
    // Dropping it detaches the program.
    _program: SchedClassifier,
}

fn prepare<R: BufRead + AsFd>(mut words: R) -> Result<Serving<R>, DatapathError> {
    let mut line = String::new();
    words.read_line(&mut line).map_err(HoldError::Start)?;
    let orders: Orders = serde_json::from_str(&line).map_err(|error| HoldError::Start(error.into()))?;
    // The holder starts in the node's namespace with the starter's mounts, so it finds the same pins.
    let pins = Pins::of_this_namespace()?.ok_or(DatapathError::Overtaken)?;
    let home = File::open("/proc/self/ns/net").map_err(HoldError::namespace)?;
    // The device is created in the starter's namespace, because its file descriptor would otherwise keep the node's namespace alive.
    let starter = format!("/proc/{}/ns/net", orders.starter);
    let outside = File::open(&starter).map_err(HoldError::namespace)?;
    move_into_link_name_space(outside.as_fd(), Some(LinkNameSpaceType::Network))
        .map_err(HoldError::namespace)?;
    let device = Device::new().map_err(HoldError::Device)?;
    device.send_to(home.as_fd()).map_err(HoldError::namespace)?;
    let inside = Path::new("/proc/self/fd").join(home.as_raw_fd().to_string());
    let (index, program) = within_file(&inside, || {
        let index = device.bring_up().map_err(HoldError::namespace)?;
        let program = listen(&pins, device.name())?;
        Ok::<_, DatapathError>((index, program))
    })
    .map_err(HoldError::namespace)??;
    drop(home);
    let mut routes = DelayRoutes::lay(&pins, &orders, index)?;
    routes.report_alive()?;
    Ok(Serving {
        orders: words,
        pins,
        device,
        routes,
        queue: Queue::new(&orders.packets),
        deadline: None,
        _program: program,
    })
}

/// Attaches the program that sends frames on when the holder has sent them back.
fn listen(pins: &Pins, device: &str) -> Result<SchedClassifier, DatapathError> {
    let failed = |source| DatapathError::Attach {
        program: "the program that hands delayed packets in",
        interface: device.to_owned(),
        source: Box::new(source),
    };
    let mut program = SchedClassifier::from_pin(pins.path(RETURN)).map_err(failed)?;
    let by_tcx = TcAttachOptions::TcxOrder(aya::programs::LinkOrder::default());
    if program.attach_with_options(device, TcAttachType::Ingress, by_tcx).is_err() {
        // Linux before 6.6. The kernel removes the qdisc with the device.
        qdisc_add_clsact(device).map_err(|error| DatapathError::Clsact {
            interface: device.to_owned(),
            verb: "created",
            source: Box::new(error),
        })?;
        program.attach(device, TcAttachType::Ingress).map_err(failed)?;
    }
    Ok(program)
}

impl<R: BufRead + AsFd> Serving<R> {
    /// Holds packets until the cut is reverted or its lease ends. After a revert, sends on at once what it still holds.
    fn hold(&mut self) -> Result<(), HoldError> {
        let mut buffer = vec![0; LONGEST];
        let mut beat = BootInstant::now();
        loop {
            let now = BootInstant::now();
            if now >= beat {
                if !self.is_wanted(now) {
                    break;
                }
                beat = now + BEAT;
            }
            let wake = self.queue.next_due().map_or(beat, |due| due.min(beat));
            if !self.wait(wake.since(BootInstant::now()))? {
                break;
            }
            while let Some((tag, frame)) = match self.device.read(&mut buffer) {
                Ok(read) => read,
                // The device was removed.
                Err(_) => return Ok(()),
            } {
                // The time is read for each frame, because no frame may continue early.
                self.queue.push(BootInstant::now(), tag, frame);
            }
            self.send_due(BootInstant::now());
        }
        self.send_due(BootInstant { ns: u64::MAX });
        Ok(())
    }

    fn send_due(&mut self, now: BootInstant) {
        while let Some(frame) = self.queue.pop(now) {
            // If the kernel does not accept a frame, it is lost, as packets can be.
            let _ = self.device.write(&frame);
        }
    }

    /// Returns whether the holder is still needed. If so, reports that it is running.
    fn is_wanted(&mut self, now: BootInstant) -> bool {
        let Some(deadline) = self.deadline else { return self.routes.report_alive().is_ok() };
        let is_ours = self.pins.is_complete() && self.routes.are_there();
        // After the deadline the kernel sends no more packets here, but those that are held still wait for their time.
        is_ours
            && if now < deadline {
                self.routes.report_alive().is_ok()
            } else {
                self.queue.next_due().is_some()
            }
    }

    /// Waits for frames and for the deadline, at most for `limit`. Returns whether to continue.
    fn wait(&mut self, limit: Duration) -> Result<bool, HoldError> {
        let limit = Timespec::try_from(limit).unwrap_or_default();
        let mut waits = vec![PollFd::new(&self.device, PollFlags::IN)];
        if self.deadline.is_none() {
            waits.push(PollFd::new(&self.orders, PollFlags::IN));
        }
        match poll(&mut waits, Some(&limit)) {
            Ok(_) | Err(Errno::INTR) => {}
            Err(errno) => return Err(HoldError::Device(errno.into())),
        }
        let has_orders = waits.get(1).is_some_and(|word| !word.revents().is_empty());
        if has_orders {
            let mut line = String::new();
            let read = self.orders.read_line(&mut line);
            self.deadline = line.trim().parse().ok().map(|ns| BootInstant { ns });
            // Without a deadline, the process that started the holder has ended or no longer needs it.
            return Ok(read.is_ok() && self.deadline.is_some());
        }
        Ok(true)
    }
}

/// The most bytes that can wait. Further frames are dropped, as in any full queue.
const MOST_BYTES: usize = 64 << 20;

#[derive(Debug)]
struct Queue {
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
            last_due: BootInstant::default(),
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
        let Some(due) = schedule.due(now, frame.len()) else { return };
        self.bytes += frame.len();
        self.met += 1;
        self.waiting.push(Reverse(Waiting { due, number: self.met, frame: frame.to_vec() }));
    }

    /// Returns when the next frame is due, or `None` if no frame is waiting.
    pub(super) fn next_due(&self) -> Option<BootInstant> {
        self.waiting.peek().map(|Reverse(next)| next.due)
    }

    /// Returns the next frame if it is due.
    pub(super) fn pop(&mut self, now: BootInstant) -> Option<Vec<u8>> {
        if self.next_due()? > now {
            return None;
        }
        let Reverse(next) = self.waiting.pop()?;
        self.bytes -= next.frame.len();
        Some(next.frame)
    }
}

impl DelaySchedule {
    /// Returns when a frame of this length that arrives now is due. `None` if its queue is full.
    fn due(&mut self, now: BootInstant, length: usize) -> Option<BootInstant> {
        let Delay { time_ns, jitter_ns, reorder, throttle, .. } = self.delay;
        if let Some(link) = throttle {
            if self.last_due.since(now) > Duration::from_nanos(link.queue_ns) {
                return None;
            }
            let bits = 8 * length.saturating_sub(BEFORE_IP) as u64;
            self.last_due =
                self.last_due.max(now) + Duration::from_nanos(bits * 1_000_000_000 / link.bits_per_second);
            return Some(self.last_due);
        }
        let late_ns = if jitter_ns == 0 {
            time_ns
        } else {
            // Uniform over twice the jitter: the upper half of a product of two 64-bit numbers.
            let wide = u128::from(mix(self.seed, self.drawn)) * u128::from(2 * jitter_ns + 1);
            self.drawn += 1;
            time_ns - jitter_ns + u64::try_from(wide >> 64).unwrap_or(0)
        };
        let mut due = BootInstant { ns: now.ns.saturating_add(late_ns) };
        if !reorder {
            due = due.max(self.last_due);
        }
        self.last_due = due;
        Some(due)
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
