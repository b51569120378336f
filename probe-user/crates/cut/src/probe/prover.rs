//! Probes the edges of a cut while it is in force, and reports the results as events.

use std::{
    collections::HashMap,
    net::SocketAddr,
    sync::{
        Arc,
        mpsc::{self, Receiver, RecvTimeoutError, Sender, TryRecvError},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use super::round::{ProbeHosts, probe_edges_while};
use netsplit_base::clock::wait_until;
use netsplit_protocol::{
    cut::CutId,
    events::{Event, EventSink, Source},
};
use netsplit_spec::proof::{DoubtKind, EdgeProbe, PlannedEdge, RuleHits, RuleId};

/// How long probes wait until the cluster's own packets have hit every rule. A run counts its seconds from the first
/// hit, and a probe should not be that hit.
const COURTESY: Duration = Duration::from_secs(2);

/// How often the counters are read meanwhile.
const GLANCE: Duration = Duration::from_millis(50);

/// How often every edge is probed again.
const PERIOD: Duration = Duration::from_secs(30);

/// How long a round may go on when the cut is to end. That is enough for some hundred edges.
const GRACE: Duration = Duration::from_secs(4);

/// The last probe on each edge, by its rule, peer and address.
type Reported = HashMap<(RuleId, String, SocketAddr), EdgeProbe>;

/// A thread that probes the edges of a cut until this is dropped: once as soon as its rules were hit, and then every
/// half minute while the cut is in force. Dropping it gives a running round some seconds to end, so that it still meets the cut.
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
            let mut reported = Reported::new();
            loop {
                // After its lease, a cut has no rule that can be hit.
                if !hosts.count(&cut, Vec::new()).hits.is_empty() {
                    let round = one_round(&*hosts, &cut, &edges, &stopped);
                    let planned = edges.iter().filter(|edge| edge.probe.is_ok()).count();
                    if reported.is_empty() && round.len() < planned {
                        let what = format!(
                            "netsplit could send only {} of {planned} probes before the cut ended; let it last longer",
                            round.len()
                        );
                        sink.send(Event::of_doubt(&cut, DoubtKind::UnprobedPairs.saying(what)));
                    }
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

/// Probes each edge, unless the cut is to end and its grace is over.
fn one_round(
    hosts: &dyn ProbeHosts,
    cut: &CutId,
    edges: &[PlannedEdge],
    stopped: &Receiver<()>,
) -> Vec<EdgeProbe> {
    let mut stopped_at = None;
    probe_edges_while(hosts, cut, edges, || {
        if stopped.try_recv() == Err(TryRecvError::Empty) {
            return true;
        }
        stopped_at.get_or_insert_with(Instant::now).elapsed() < GRACE
    })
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
fn tell(sink: &EventSink, reported: &mut Reported, probe: &EdgeProbe) {
    let before = reported.insert((probe.rule_id(), probe.peer.clone(), probe.to), probe.clone());
    sink.send(Event::now(Some(&probe.node), Source::Prober, before, probe.clone()));
}
