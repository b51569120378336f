//! Probes the edges of a cut while it is in force, and reports the results as events.

use std::{
    sync::{
        Arc,
        mpsc::{self, Receiver, RecvTimeoutError, Sender},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use super::round::{ProbeHosts, probe_edges};
use netsplit_model::{
    clock::wait_until,
    cut::CutId,
    events::{EdgeProbe, Event, EventSink, Source},
    proof::{PlannedEdge, RuleHits},
};

/// How long probes wait until the cluster's own packets have hit every rule. A run counts its seconds from the first
/// hit, and a probe should not be that hit.
const COURTESY: Duration = Duration::from_secs(2);

/// How often the counters are read meanwhile.
const GLANCE: Duration = Duration::from_millis(50);

/// How often every edge is probed again.
const PERIOD: Duration = Duration::from_secs(30);

/// A thread that probes the edges of a cut until this is dropped: once as soon as its rules were hit, and then every
/// half minute while the cut is in force. Dropping it waits for the end of a running round, so that the round still meets the cut.
#[derive(Debug)]
pub struct Prover {
    stop: Option<Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl Prover {
    pub fn start(hosts: Arc<dyn ProbeHosts>, cut: CutId, edges: Vec<PlannedEdge>, sink: EventSink) -> Self {
        let (stop, stopped) = mpsc::channel::<()>();
        let thread = thread::spawn(move || {
            wait_for_others(&*hosts, &cut, &edges, &stopped);
            let mut reported: Vec<EdgeProbe> = Vec::new();
            loop {
                // After its lease, a cut has no rule that can be hit.
                if !hosts.count(&cut, Vec::new()).hits.is_empty() {
                    let round = probe_edges(&*hosts, &cut, &edges);
                    for probe in &round {
                        tell(&sink, &mut reported, probe);
                    }
                    hosts.note(&cut, round);
                }
                if stopped.recv_timeout(PERIOD) != Err(RecvTimeoutError::Timeout) {
                    break;
                }
            }
        });
        Self { stop: Some(stop), thread: Some(thread) }
    }

    /// Asks the thread to end after the running round, and waits for that, but no longer than `patience`.
    pub fn stop(&mut self, patience: Duration) {
        drop(self.stop.take());
        wait_until(patience, GLANCE, || self.thread.as_ref().is_none_or(JoinHandle::is_finished));
    }
}

impl Drop for Prover {
    fn drop(&mut self) {
        drop(self.stop.take());
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            tracing::error!("probing the cut failed; its edges may be shown as NO-TRAFFIC");
        }
    }
}

fn wait_for_others(hosts: &dyn ProbeHosts, cut: &CutId, edges: &[PlannedEdge], stopped: &Receiver<()>) {
    let deadline = Instant::now() + COURTESY;
    let hit = |edge: &PlannedEdge, hits: &[RuleHits]| {
        let by = edge.probe.as_ref().map(|planned| &planned.by);
        by.is_ok_and(|by| hits.iter().any(|one| one.rule == *by && one.packets > 0))
    };
    while Instant::now() < deadline {
        let hits = hosts.count(cut, Vec::new()).hits;
        let is_stopped = stopped.recv_timeout(GLANCE) != Err(RecvTimeoutError::Timeout);
        if is_stopped || edges.iter().all(|edge| hit(edge, &hits)) {
            return;
        }
    }
}

/// Sends a probe's result as an event, with the previous result.
fn tell(sink: &EventSink, reported: &mut Vec<EdgeProbe>, probe: &EdgeProbe) {
    let place = |one: &EdgeProbe| (one.node.clone(), one.rule, one.peer.clone(), one.to);
    let known = reported.iter_mut().find(|one| place(one) == place(probe));
    sink.send(Event::now(Some(&probe.node), Source::Prober, known.as_deref().cloned(), probe.clone()));
    match known {
        Some(known) => known.clone_from(probe),
        None => reported.push(probe.clone()),
    }
}
