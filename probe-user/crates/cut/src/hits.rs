//! Reports which rules of a cut are hit, how often, and by which packets.
//!
//! Counters are exact. eBPF's ring buffer only adds an example packet, and wakes no thread. A rule's first hit is
//! reported within 50 ms. Its time comes from the kernel, or from the observer if the kernel does not record it (nft).
//! After that, the rule's counters are reported at most once a second, and once more at the end. Its hits by peer and port are read once
//! a second. They can be many, so they are reported less often the longer the cut lasts, unless a peer and port has had its first packets.

use std::{
    cell::RefCell,
    sync::mpsc::{self, RecvTimeoutError, Sender},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use crate::{
    backend::{CounterValues, CutError, ENFORCERS, Meter},
    cut::{parts_of, try_watch_enforcement, with_names_checked},
};
use netsplit_base::{clock::BootInstant, errors::in_a_line};
use netsplit_host::ephemeral_ports;
use netsplit_protocol::{
    cut::{CutId, CutStatus},
    events::{Event, EventSink, HitSummary, Reverted, Source, Unenforced},
    traffic::{PeerHits, RuleTraffic},
};
use netsplit_spec::{
    packet::Packet,
    policy::{PlannedRule, part_of},
};

/// How often counters are read.
const GLANCE: Duration = Duration::from_millis(50);

/// How often a rule is reported while packets hit it.
const PACE: Duration = Duration::from_secs(1);
/// Up to this many packets of a peer and port can all be probes of netsplit, so a further one can be the first real one.
const FIRST_PACKETS: u64 = 6;

/// Threads that report a cut's counters as events, and the interfaces on which it is not in force, until this is dropped.
#[derive(Debug)]
pub struct HitCount {
    stop: Vec<Sender<()>>,
    threads: Vec<JoinHandle<()>>,
}

impl HitCount {
    /// Starts to count the hits of a cut in force.
    pub fn start(cut: &CutId, sink: EventSink) -> Result<Self, CutError> {
        let mut nodes = Vec::new();
        for enforcer in ENFORCERS {
            nodes.extend(enforcer.meters(cut)?.into_iter().map(NodeView::new));
        }
        let deadline = nodes.first().map_or_default(|node| node.meter.record().deadline);
        let ((stop_watch, stopped), cut, events) = (mpsc::channel(), cut.clone(), sink.clone());
        let names: Vec<_> = nodes.iter().map(|node| node.meter.record().node.clone()).collect();
        // A look can be slow, and must not delay the report of a first hit.
        let watch = thread::spawn(move || {
            let report = |node: &str, place: &Unenforced| {
                events.send(Event::now(Some(node), Source::Kernel, None, place.clone()));
            };
            let seen = RefCell::new(names.iter().map(|node| (node.clone(), BootInstant::now())).collect());
            let read = || read_and_report_removals(&cut, deadline, &mut seen.borrow_mut(), &events);
            if let Err(error) = try_watch_enforcement(deadline, &stopped, read, report) {
                let unread = Unenforced::unread(cut.to_string(), in_a_line(&error));
                for node in &names {
                    report(node, &unread);
                }
            }
        });
        let (stop, stopped) = mpsc::channel::<()>();
        let thread = thread::spawn(move || {
            loop {
                let waited = stopped.recv_timeout(GLANCE);
                let last = waited != Err(RecvTimeoutError::Timeout);
                for node in &mut nodes {
                    node.look(&sink, last);
                    node.look_at_traffic(&sink, last);
                }
                if last {
                    break;
                }
            }
            for node in &mut nodes {
                node.meter.stop();
            }
        });
        Ok(Self { stop: vec![stop, stop_watch], threads: vec![thread, watch] })
    }
}

/// Reads a cut, and reports its end on each node that has lost it before the deadline. `seen` has the other nodes, each with the last moment
/// at which it had the cut.
fn read_and_report_removals(
    cut: &CutId,
    deadline: BootInstant,
    seen: &mut Vec<(String, BootInstant)>,
    events: &EventSink,
) -> Result<Vec<CutStatus>, CutError> {
    let has = |parts: &[CutStatus], node: &str| parts.iter().any(|part| part.node == node);
    let (began, mut parts) = (BootInstant::now(), parts_of(cut)?);
    if seen.iter().any(|(node, _)| !has(&parts, node)) {
        // Another command may have been changing the tables.
        thread::sleep(2 * GLANCE);
        parts = parts_of(cut)?;
    }
    let is_due = BootInstant::now() >= deadline;
    for (node, at) in seen.extract_if(.., |(node, _)| !is_due && !has(&parts, node)) {
        let end = Reverted { cut: cut.to_string(), why: Reverted::REMOVED.to_owned(), rules: Vec::new() };
        events.send(Event::now(Some(&node), Source::Cut, None, end).seen_at(at));
    }
    for (_, at) in seen {
        *at = began;
    }
    Ok(with_names_checked(parts))
}

impl Drop for HitCount {
    fn drop(&mut self) {
        self.stop.clear();
        for _ in self.threads.drain(..).filter_map(|thread| thread.join().err()) {
            tracing::error!(
                "hits are no longer recorded; the counters of `netsplit status` are still correct"
            );
        }
    }
}

/// One node of the cut.
struct NodeView {
    meter: Box<dyn Meter>,
    /// In the order of the rules in the meter's record.
    rules: Vec<RuleView>,
    /// Whether this host's kernel leaves the observers' ports to them.
    has_own_ports: bool,
    began: Instant,
    /// The tables that were last reported, and when the next ones are due.
    traffic: Vec<RuleTraffic>,
    traffic_due: Instant,
    /// When the tables are read next.
    next_reading: Instant,
}

/// What was last reported of a rule.
#[derive(Default)]
struct RuleView {
    reported: Option<(Instant, HitSummary)>,
    example: Option<String>,
}

impl NodeView {
    fn new(meter: Box<dyn Meter>) -> Self {
        let has_own_ports =
            ephemeral_ports().is_some_and(|ports| *ports.end() < PlannedRule::FIRST_OBSERVER_PORT);
        Self {
            rules: meter.record().rules.iter().map(|_| RuleView::default()).collect(),
            meter,
            has_own_ports,
            began: Instant::now(),
            traffic: Vec::new(),
            traffic_due: Instant::now(),
            next_reading: Instant::now(),
        }
    }

    /// Reports the tables that have changed.
    fn look_at_traffic(&mut self, sink: &EventSink, last: bool) {
        let now = Instant::now();
        if !last && now < self.next_reading || self.rules.iter().all(|rule| rule.reported.is_none()) {
            return;
        }
        self.next_reading = now + PACE;
        let tables = match self.meter.traffic() {
            Ok(tables) => tables,
            Err(error) => {
                tracing::debug!(%error, "a table could not be read; its cut may have ended");
                return;
            }
        };
        let is_due = last || now >= self.traffic_due;
        if !is_due && !tables.iter().any(|table| has_first_packets(table, &self.traffic)) {
            return;
        }
        self.traffic_due = now + PACE.max(self.began.elapsed() / 4);
        for table in tables.iter().filter(|table| !self.traffic.contains(table)) {
            sink.send(Event::now(Some(&table.node), Source::Kernel, None, table.clone()));
        }
        self.traffic = tables;
    }

    /// Reports the counters that have changed: at most once in `PACE`, unless this is the `last` look.
    fn look(&mut self, sink: &EventSink, last: bool) {
        let CounterValues { sums, examples } = match self.meter.read() {
            Ok(reading) => reading,
            Err(error) => {
                tracing::debug!(%error, "counters could not be read; their cut may have ended");
                return;
            }
        };
        let cut = self.meter.record();
        let origins: Vec<_> = cut.rules.iter().map(|record| record.rule.origin).collect();
        for (place, (record, rule)) in cut.rules.iter().zip(&mut self.rules).enumerate() {
            if let Some(hit) = examples.get(&record.counter)
                && !record.rule.narrowing.pulls_cable()
            {
                rule.example.get_or_insert_with(|| Packet::from(hit).to_string());
            }
            let Some(sum) = sums.get(&record.counter).filter(|sum| sum.packets > 0) else { continue };
            let due = match &rule.reported {
                None => true,
                Some((when, reported)) => reported.packets != sum.packets && (last || when.elapsed() >= PACE),
            };
            if !due {
                continue;
            }
            let mut summary = HitSummary::new(cut.id.to_string(), record.rule.origin, record.rule.action);
            (summary.part, summary.example) = (part_of(&origins, place), rule.example.clone());
            (summary.packets, summary.bytes) = (sum.packets, sum.bytes);
            let of_others = self.has_own_ports.then(|| sum.packets.saturating_sub(sum.of_observers));
            if record.rule.ignores_observers() {
                summary.of_others = of_others;
            } else if record.rule.counts_observers() && sum.of_observers > 0 {
                summary.without_observers = of_others;
            }
            (summary.first, summary.last) = (sum.first, sum.last);
            let before =
                rule.reported.replace((Instant::now(), summary.clone())).map(|(_, reported)| reported);
            sink.send(Event::now(Some(&cut.node), Source::Kernel, before, summary));
        }
    }
}

/// Returns whether a peer and port that had few packets in the `reported` tables has more now. A scan or a flood makes new entries all the
/// time, so a long table has to wait until it is due.
fn has_first_packets(table: &RuleTraffic, reported: &[RuleTraffic]) -> bool {
    if table.peers.len() > RuleTraffic::MOST_PROMPT {
        return false;
    }
    let old = reported.iter().find(|old| old.rule == table.rule).map_or(&[][..], |old| &old.peers);
    let key = |hits: &PeerHits| (hits.peer, hits.protocol, hits.port, hits.peer_port);
    table.peers.iter().any(|hits| {
        let before = old.iter().find(|old| key(old) == key(hits)).map_or(0, PeerHits::real);
        before <= FIRST_PACKETS && before < hits.real()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use probe_ebpf::abi::Hit;

    #[test]
    fn only_the_first_packets_of_a_peer_and_port_are_urgent() {
        let table = |entries: &[(u16, u64, u64)]| {
            let entry = |&(port, packets, of_observers)| PeerHits {
                peer: [10, 0, 0, 2].into(),
                protocol: 6,
                port: Some(port),
                peer_port: None,
                packets,
                of_observers,
                of_probes: 0,
            };
            RuleTraffic { peers: entries.iter().map(entry).collect(), ..RuleTraffic::default() }
        };
        let reported = [table(&[(5432, 90, 0), (4568, 1, 0)])];
        assert!(has_first_packets(&table(&[(5432, 90, 0), (4568, 2, 0)]), &reported));
        assert!(has_first_packets(&table(&[(5432, 90, 0), (4568, 1, 0), (8008, 1, 0)]), &reported));
        assert!(!has_first_packets(&table(&[(5432, 99, 0), (4568, 1, 0), (8008, 5, 5)]), &reported));
    }

    #[test]
    fn packets_in_words() {
        let v4 = |last: u8| [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 10, 88, 0, last];
        let mut v6 = [0; 16];
        v6[15] = 1;
        let hit = |protocol, source, tcp_flags| Hit {
            boot_ns: 0,
            source,
            destination: v4(11),
            source_port: 40000,
            destination_port: 5432,
            counter: 0,
            bytes: 74,
            protocol,
            tcp_flags,
            action: 0,
            way: 0,
        };
        for (hit, words) in [
            (hit(6, v4(12), 0x02), "tcp 10.88.0.12:40000 > 10.88.0.11:5432 syn"),
            (hit(6, v6, 0x12), "tcp [::1]:40000 > 10.88.0.11:5432 syn,ack"),
            (hit(17, v4(12), 0), "udp 10.88.0.12:40000 > 10.88.0.11:5432"),
            (hit(1, v4(12), 0), "icmp 10.88.0.12 > 10.88.0.11"),
            (hit(47, v4(12), 0), "protocol 47 10.88.0.12 > 10.88.0.11"),
        ] {
            assert_eq!(Packet::from(&hit).to_string(), words);
        }
    }
}
