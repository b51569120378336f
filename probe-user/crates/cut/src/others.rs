//! Reports the cuts of other commands as events. It reads only their journals, which costs much less than a status.

use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::mpsc::{self, RecvTimeoutError, Sender},
    thread::{self, JoinHandle},
    time::Duration,
};

use crate::backend::{
    check_privilege,
    datapath::{CutRecord, Datapath},
    nft_journals,
};
use netsplit_base::clock::BootInstant;
use netsplit_host::{missing_for_ebpf, namespace_file, within_each};
use netsplit_protocol::{
    cut::CutId,
    events::{Event, EventSink, OfKind, OtherCut, OtherCutEnded, Reverted, Source},
};
use netsplit_spec::cluster::Node;

/// The time between two looks. A shorter cut can be missed.
const PERIOD: Duration = Duration::from_millis(200);

/// The time between two searches for a namespace that is gone. A search for a container starts a program.
const SEARCH: Duration = Duration::from_secs(2);

/// The watch for the cuts of other commands. It ends when it is dropped.
pub struct OtherCuts {
    end: Sender<()>,
    thread: Option<JoinHandle<()>>,
}

impl OtherCuts {
    /// Watches machines that this process can enter. Returns `None` if it may not read cuts.
    pub fn watch(
        machines: Vec<Node>,
        is_own: impl Fn(&CutId) -> bool + Send + 'static,
        events: EventSink,
    ) -> Option<Self> {
        check_privilege().ok()?;
        let (end, ended) = mpsc::channel();
        let mut seen: Vec<_> =
            machines.iter().map(|machine| Seen::new(&machine.name, BootInstant::now())).collect();
        let work = move || {
            let sees_ebpf = missing_for_ebpf().is_empty();
            let mut files = vec![PathBuf::new(); machines.len()];
            let mut next_search = BootInstant::default();
            loop {
                let now = BootInstant::now();
                if now >= next_search {
                    next_search = now + SEARCH;
                    for (file, machine) in files.iter_mut().zip(&machines).filter(|(file, _)| !file.exists())
                    {
                        *file = namespace_file(&machine.transport).unwrap_or_default();
                    }
                }
                for (seen, found) in seen.iter_mut().zip(within_each(&files, || journals(sees_ebpf))) {
                    let (mut cuts, why_gone) = match found {
                        Ok(Some(cuts)) => (cuts, Reverted::REVERT),
                        Ok(None) => continue,
                        Err(_) => (Vec::new(), Reverted::RESET),
                    };
                    cuts.retain(|cut| !is_own(&cut.id));
                    for event in seen.changes(cuts, why_gone, now) {
                        events.send(event);
                    }
                }
                if ended.recv_timeout(PERIOD) != Err(RecvTimeoutError::Timeout) {
                    return;
                }
            }
        };
        Some(Self { end, thread: thread::Builder::new().name("netsplit-others".to_owned()).spawn(work).ok() })
    }
}

impl Drop for OtherCuts {
    fn drop(&mut self) {
        let _ = self.end.send(());
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

/// Returns the cuts in the calling thread's network namespace. That can fail while another command changes them.
fn journals(sees_ebpf: bool) -> Option<Vec<CutRecord>> {
    let mut cuts = nft_journals().ok()?;
    if sees_ebpf && let Some(datapath) = Datapath::of_this_namespace().ok()?.filter(Datapath::is_whole) {
        cuts.extend(datapath.journal().ok()?.cuts);
    }
    Some(cuts)
}

/// What the last look has found on one machine.
struct Seen {
    machine: String,
    /// When the watch began.
    start: BootInstant,
    at: BootInstant,
    /// The cuts in force, each with the end of its lease.
    in_force: BTreeMap<CutId, BootInstant>,
}

impl Seen {
    fn new(machine: &str, start: BootInstant) -> Self {
        Self { machine: machine.to_owned(), start, at: start, in_force: BTreeMap::new() }
    }

    /// Takes the cuts that the journals list now, also those whose lease is over.
    fn changes(&mut self, listed: Vec<CutRecord>, why_gone: &str, now: BootInstant) -> Vec<Event> {
        let mut events = Vec::new();
        let mut gone = std::mem::take(&mut self.in_force);
        for cut in listed.into_iter().filter(|cut| cut.since <= now && self.at < cut.deadline) {
            if gone.remove(&cut.id).is_none() {
                let rules = cut.rules.into_iter().map(|record| record.rule).collect();
                let age_ms = u64::try_from(self.start.since(cut.since).as_millis()).unwrap_or_default();
                events.push(
                    self.event(
                        cut.since.max(self.start),
                        OtherCut { cut: cut.id.to_string(), rules, age_ms },
                    ),
                );
            }
            if now < cut.deadline {
                self.in_force.insert(cut.id, cut.deadline);
            } else {
                gone.insert(cut.id, cut.deadline);
            }
        }
        for (cut, deadline) in gone {
            let (at, why) = if deadline <= now { (deadline, Reverted::LEASE) } else { (self.at, why_gone) };
            events.push(self.event(at, OtherCutEnded { cut: cut.to_string(), why: why.to_owned() }));
        }
        self.at = now;
        events
    }

    fn event(&self, at: BootInstant, what: impl OfKind) -> Event {
        Event::now(Some(&self.machine), Source::Cut, None, what).seen_at(at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> BootInstant {
        BootInstant::default() + Duration::from_millis(ms)
    }

    /// Returns the events for a cut that the journal lists until `listed`, in a watch from 1000 ms on.
    fn story(since: u64, deadline: u64, listed: u64) -> Vec<(u64, String)> {
        let cut = CutRecord {
            id: CutId::random(),
            node: String::new(),
            description: String::new(),
            applied: jiff::Timestamp::UNIX_EPOCH,
            since: at(since),
            deadline: at(deadline),
            nodes: None,
            rules: Vec::new(),
            edges: Vec::new(),
            probes: Vec::new(),
        };
        let mut seen = Seen::new("a", at(1000));
        let looks = (1000..3000).step_by(200).flat_map(|now| {
            seen.changes(Vec::from_iter((now < listed).then(|| cut.clone())), "revert", at(now))
        });
        let words = |event: &Event| match event.after::<OtherCut>() {
            Some(cut) => format!("age {}", cut.age_ms),
            None => event.after::<OtherCutEnded>().unwrap().why.clone(),
        };
        looks.map(|event| (event.boot_ns.ns / 1_000_000, words(&event))).collect()
    }

    #[test]
    fn a_cut_counts_from_its_own_beginning_until_it_was_last_seen() {
        assert_eq!(story(1250, 9000, 1700), [(1250, "age 0".into()), (1600, "revert".into())]);
        assert_eq!(story(1250, 1300, 9000), [(1250, "age 0".into()), (1300, "lease".into())]);
        assert_eq!(story(300, 9000, 9000), [(1000, "age 700".into())]);
        assert_eq!(story(300, 900, 9000), []);
    }
}
