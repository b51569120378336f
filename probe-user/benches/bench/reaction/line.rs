//! Sends steady traffic over a cable, and measures when it stops or comes back.

use std::{
    net::{IpAddr, UdpSocket},
    sync::atomic::{AtomicBool, AtomicUsize, Ordering},
    thread,
    time::{Duration, Instant},
};

use netsplit_host::within;
use netsplit_spec::cluster::Target;

use crate::{Explain, Failure, harness::Pair};

pub(super) const PORT: u16 = 7000;

const PACE: Duration = Duration::from_micros(10);

/// The two ends of the cable.
pub(super) struct Line {
    sender: UdpSocket,
    receiver: UdpSocket,
}

/// The time from the call until it took effect, and until it returned.
pub(super) struct Times {
    pub(super) in_force: Duration,
    pub(super) returned: Duration,
}

impl Line {
    pub(super) fn new(pair: &Pair) -> Result<Self, Failure> {
        const WHAT: &str = "a UDP socket";
        let bind = |target: &Target, address: IpAddr, port: u16| {
            let bound = within(target, || UdpSocket::bind((address, port)));
            bound.explain(WHAT)?.explain(WHAT)
        };
        let sender = bind(&pair.peer_target(), Pair::PEER_V4, 0)?;
        sender.connect((Pair::V4, PORT)).explain(WHAT)?;
        let receiver = bind(&pair.node_target(), Pair::V4, PORT)?;
        receiver.set_nonblocking(true).explain(WHAT)?;
        // The buffer is large, so that no packet is lost before it is read.
        rustix::net::sockopt::set_socket_recv_buffer_size_force(&receiver, 1 << 28).explain(WHAT)?;
        Ok(Self { sender, receiver })
    }

    /// Calls `act` while packets flow. `vanish` says whether `act` makes packets vanish or come back.
    pub(super) fn watch(
        &self,
        vanish: bool,
        act: impl FnOnce() -> Result<(), Failure>,
    ) -> Result<Times, Failure> {
        let (done, count) = (AtomicBool::new(false), AtomicUsize::new(0));
        // Waits until more packets are sent. So some precede the call and some follow it, however busy the machine is.
        let some_more = || {
            let enough = count.load(Ordering::Relaxed) + 100;
            while count.load(Ordering::Relaxed) < enough {
                thread::sleep(Duration::from_micros(200));
            }
        };
        let (called, returned, sent) = thread::scope(|scope| {
            let sender = scope.spawn(|| self.send_until(&done, &count));
            some_more();
            let called = Instant::now();
            let acted = act();
            let returned = called.elapsed();
            some_more();
            done.store(true, Ordering::Relaxed);
            let sent = sender.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
            acted.map(|()| (called, returned, sent))
        })?;
        let mut arrived = vec![false; sent.len()];
        let mut number = [0; 8];
        while let Ok(8) = self.receiver.recv(&mut number) {
            if let Ok(at) = usize::try_from(u64::from_ne_bytes(number))
                && let Some(arrived) = arrived.get_mut(at)
            {
                *arrived = true;
            }
        }
        let changed = arrived.windows(3).zip(&sent).find_map(|(three, &at)| {
            let all = three.iter().all(|&arrived| arrived != vanish);
            (at >= called && all).then_some(at)
        });
        let changed = changed.ok_or_else(|| {
            let came = arrived.iter().filter(|&&arrived| arrived).count();
            Failure::new(format!(
                "packets never noticed the {}: {came} of {} arrived",
                if vanish { "cut" } else { "end of the cut" },
                sent.len()
            ))
        })?;
        Ok(Times { in_force: changed - called, returned })
    }

    /// Sends numbered packets until `done`. Returns when each packet was sent.
    fn send_until(&self, done: &AtomicBool, count: &AtomicUsize) -> Vec<Instant> {
        let mut sent: Vec<Instant> = Vec::with_capacity(1 << 17);
        while !done.load(Ordering::Relaxed) {
            let now = Instant::now();
            if sent.last().is_some_and(|&last| now - last < PACE) {
                std::hint::spin_loop();
                continue;
            }
            // A packet that cannot be sent counts as one that vanished. In practice, every packet can be sent.
            let _ = self.sender.send(&(sent.len() as u64).to_ne_bytes());
            sent.push(now);
            count.store(sent.len(), Ordering::Relaxed);
        }
        sent
    }
}
