//! Shows from outside how far apart a cut starts on several hosts.

use std::{
    net::{SocketAddr, UdpSocket},
    thread,
    time::{Duration, Instant},
};

use netsplit_cut::backend::RealTimePriority;

/// A way for datagrams to each of several hosts.
pub(super) struct Datagrams(Vec<(UdpSocket, UdpSocket)>);

/// How far apart a cut started on the hosts. Both bounds hold on a busy machine, too: there, they are only further from each other.
#[derive(Clone, Copy, Debug)]
pub(super) struct Apart {
    pub(super) at_least: Duration,
    pub(super) at_most: Duration,
}

impl Datagrams {
    /// How many datagrams have to be lost in a row before a host counts as cut.
    const LOST: usize = 1000;

    /// The time between two rounds of datagrams. Other threads need it, because the sender has a higher priority.
    const PAUSE: Duration = Duration::from_micros(20);

    /// Takes a sender and a receiver for each host.
    pub(super) fn between(ends: impl IntoIterator<Item = (UdpSocket, UdpSocket, SocketAddr)>) -> Self {
        let ready = |(sender, receiver, to): (UdpSocket, UdpSocket, SocketAddr)| {
            sender.connect(to).unwrap();
            receiver.set_nonblocking(true).unwrap();
            (sender, receiver)
        };
        Self(ends.into_iter().map(ready).collect())
    }

    /// Sends to all hosts in turn, many thousand times a second, until a cut has stopped all. Returns how far apart it started.
    ///
    /// The kernel takes a datagram through the receiving host's rules while the sender is in `send`. So a host used the old rules after
    /// the last datagram that arrived was begun, and the new ones before the `send` of the next one returned.
    pub(super) fn stopped_by<T: Send>(&self, cut: impl FnOnce() -> T + Send) -> (T, Apart) {
        thread::scope(|scope| {
            let cutting = scope.spawn(cut);
            // An ordinary thread may wait some milliseconds for a processor, perhaps just when the cut starts. Not every container allows
            // this priority, and the cut's own thread must not inherit it.
            let _priority = RealTimePriority::raise().ok();
            let start = Instant::now();
            let mut sent = vec![Vec::new(); self.0.len()];
            let mut last = vec![0; self.0.len()];
            while !cutting.is_finished()
                || last.iter().zip(&sent).any(|(last, sent)| sent.len() < last + Self::LOST)
            {
                for (host, (sender, receiver)) in self.0.iter().enumerate() {
                    let (number, began) = (sent[host].len(), Instant::now());
                    sender.send(&number.to_ne_bytes()).unwrap();
                    sent[host].push((began, Instant::now()));
                    let mut datagram = [0; size_of::<usize>()];
                    while receiver.recv(&mut datagram).is_ok() {
                        last[host] = usize::from_ne_bytes(datagram);
                    }
                }
                assert!(start.elapsed() < Duration::from_mins(2), "no cut stops the datagrams");
                thread::sleep(Self::PAUSE);
            }
            let old = || last.iter().zip(&sent).map(|(last, sent)| sent[*last].0);
            let new = || last.iter().zip(&sent).map(|(last, sent)| sent[last + 1].1);
            let apart = Apart {
                at_least: old().max().unwrap().saturating_duration_since(new().min().unwrap()),
                at_most: new().max().unwrap() - old().min().unwrap(),
            };
            (cutting.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)), apart)
        })
    }
}
