//! Reads the gaps from the events of a run. Each way in which a source says that it does not see something has its arm here.

use std::{collections::BTreeMap, time::Duration};

use super::{Coverage, Unseen};
use crate::{Write, digest::follows_left_out};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{
    Checkpoint, EtcdState, Event, GapCause, InsideState, LogEntry, LostAgent, NodeRole, Observation, Payload,
    Watched, Writable, WriteOutcome,
};
use netsplit_spec::{
    clients::{APP, ClientPlan, Counts, Does, Session},
    cluster::Store,
};

/// A client that counts begins a write at least once a second. One that begins none for this long does not work.
const SILENCE: Duration = super::RESOLUTION;

/// A client whose write has failed tries again within this time.
const RETRY: Duration = Duration::from_millis(1500);

/// A write that began this long before the first fault was slow for another reason.
const HEAD_START: Duration = Duration::from_millis(400);

/// etcd needs about this long to elect its own leader. A shorter gap of the store is ignored.
const ELECTION: Duration = Duration::from_secs(3);

/// Gaps that touch on their host can be this far apart in the record, because the offset of the host's clock is measured again.
const TOUCHING: Duration = Duration::from_millis(50);

/// What ends a gap.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Ends {
    /// The next state that its source reports.
    WithState,
    /// A `seen-again` event.
    WhenSaid,
}

/// What the events so far leave open.
#[derive(Clone, Debug, Default)]
pub(super) struct Reader {
    /// The places of the gaps that are not over.
    open: BTreeMap<(Watched, Ends), usize>,
    /// Since when etcd does not answer, or when Patroni has last said in its place who leads.
    without_etcd: Option<BootInstant>,
    /// Whether the store can lose the leader key and give it back, without a trace in later answers.
    store_hides_changes: bool,
    plans: Vec<ClientPlan>,
    /// What a slow pace of the clients adds to [`SILENCE`].
    extra_pause: Duration,
    /// When a connection was last lost, and the words for that.
    lost: Option<(BootInstant, String)>,
    /// The moments at which a state became unknown because of a connection that was lost before.
    late_losses: Vec<BootInstant>,
    /// The last write of each session that counts.
    last_writes: BTreeMap<(String, Session), LastWriteOfSession>,
    /// When the first step after the baseline began, or its cut came into force. With whether that is final.
    fault: Option<(BootInstant, bool)>,
    /// Whether the run has seen these sessions write steadily. Only then is their silence a gap.
    has_baseline: bool,
    /// When the run began to end its clients.
    end: Option<BootInstant>,
}

#[derive(Clone, Copy, Debug)]
struct LastWriteOfSession {
    end: BootInstant,
    /// The beginning of the first attempt since the last acknowledgement. `None` if this write was acknowledged.
    waits_since: Option<BootInstant>,
}

impl Coverage {
    /// Processes one event. Events must come in order.
    pub(crate) fn take(&mut self, event: &Event) {
        let at = event.boot_ns;
        let node = || event.node.clone().unwrap_or_default();
        match &event.observation {
            Observation::Gap(gap) => {
                let gap = &gap.after;
                for of in &gap.of {
                    let caught_up = gap.cause == GapCause::Stall && matches!(of, Watched::Log(_));
                    let (of, why) = (of.clone(), gap.why.clone());
                    let unseen = Unseen { of, since: at, until: gap.until, cause: gap.cause, why, caught_up };
                    self.add(unseen, Ends::WhenSaid);
                }
            }
            Observation::SeenAgain(seen) => {
                for of in &seen.after.of {
                    self.close(of.clone(), Ends::WhenSaid, at);
                    // The client beside a standby has no next operation.
                    if matches!(of, Watched::Client(_)) {
                        self.close(of.clone(), Ends::WithState, at);
                    }
                }
            }
            Observation::LostAgent(lost) => self.lose_clients(&lost.after, at),
            Observation::Inside(inside) => {
                let why = match &inside.after {
                    InsideState::Unseen { unseen } => Some(unseen.clone()),
                    InsideState::Refuses(words) => Some(format!("it refuses netsplit's session: {words}")),
                    InsideState::Answers(_) | InsideState::Silent => None,
                };
                self.state(Watched::State(node()), why.as_deref(), at);
            }
            Observation::Role(role) => {
                let why = if let NodeRole::Unknown(why) = &role.after { Some(why.as_str()) } else { None };
                self.state(Watched::Role(node()), why, at);
            }
            Observation::Writable(is) => {
                let why = if let Writable::Unknown(why) = &is.after { Some(why.as_str()) } else { None };
                self.state(Watched::Writable(node()), why, at);
            }
            Observation::Addresses(held) => {
                let lost = self.reader.lost.as_ref().map_or("they cannot be read", |(_, why)| why).to_owned();
                self.state(Watched::Addresses(node()), held.after.is_none().then_some(&*lost), at);
            }
            Observation::KubernetesUnseen(unseen) => match &event.node {
                Some(node) => self.state(Watched::Pod(node.clone()), Some(&unseen.after.why), at),
                None if unseen.after.writes => self.state(Watched::Service, Some(&unseen.after.why), at),
                None => {}
            },
            Observation::Pod(_) => self.state(Watched::Pod(node()), None, at),
            Observation::Service(service) if service.after.writes => self.state(Watched::Service, None, at),
            Observation::LogUnread(log) => self.state(Watched::Log(node()), Some(&log.after.why), at),
            Observation::Log(entry) if entry.after == LogEntry::default() => {
                if let Some(gap) = self.close(Watched::Log(node()), Ends::WithState, at) {
                    gap.caught_up = true;
                }
            }
            Observation::Environment(on) => {
                self.reader.extra_pause = on.after.extra_pause();
                self.reader.store_hides_changes =
                    matches!(on.after.patroni.store, Some(Store::Consul | Store::Zookeeper | Store::Raft));
            }
            Observation::Method(method) => self.reader.late_losses.clone_from(&method.after.late_losses),
            Observation::Client(plan) => self.reader.plans.push(plan.after.clone()),
            Observation::Checkpoint(point) => match point.after {
                Checkpoint::Baseline => self.reader.has_baseline = true,
                Checkpoint::End => self.reader.end = Some(at),
                _ => {}
            },
            Observation::Step(_) if self.reader.has_baseline => {
                self.reader.fault = Some(self.reader.fault.map_or((at, false), |(at, _)| (at, true)));
            }
            Observation::Applied(_) if matches!(self.reader.fault, Some((_, false))) => {
                self.reader.fault = Some((at, true));
            }
            _ if let Some((client, write)) = Write::read(event) => self.write(client, event, &write),
            Observation::ClientRead(read) => {
                self.close(Watched::Client(read.after.client.clone()), Ends::WithState, at);
            }
            _ => self.take_store(event),
        }
    }

    /// Adds the sessions that fell silent, and stayed so until the run ended its clients.
    pub(super) fn finish(&mut self) {
        let Some(end) = self.reader.end else { return };
        for ((client, _), last) in std::mem::take(&mut self.reader.last_writes) {
            let most = if last.waits_since.is_some() { RETRY } else { SILENCE };
            if end.since(last.end) > most + self.reader.extra_pause {
                self.silence(&client, last.end, None);
            }
        }
    }

    /// Returns the silences of a client that may pause, up to the moment at which the run ended its clients. They are no gaps of the run.
    pub(crate) fn silences(&self, client: &str, writes: &[Write]) -> Vec<Unseen> {
        let most = SILENCE + self.reader.extra_pause;
        // Skipped ids are attempts that were not acknowledged. After a failed write, they show that the client went on waiting.
        let waits =
            |pair: &[Write]| pair[0].outcome != WriteOutcome::Acknowledged && pair[1].id > pair[0].id + 1;
        let between =
            writes.windows(2).filter(|pair| pair[1].begin.since(pair[0].end) > most && !waits(pair));
        let last = writes.last().filter(|last| self.reader.end.is_some_and(|end| end.since(last.end) > most));
        let between = between.map(|pair| silent(client, pair[0].end, Some(pair[1].begin)));
        between.chain(last.map(|last| silent(client, last.end, None))).collect()
    }

    /// Follows the configuration store. Patroni can answer from an old copy of it. So what etcd adds when it is back is late, too.
    fn take_store(&mut self, event: &Event) {
        let at = event.boot_ns;
        let gap = |since, until: Option<BootInstant>| Unseen {
            of: Watched::Store,
            since,
            until,
            cause: GapCause::NoAnswer,
            why: "requests to it failed".to_owned(),
            caught_up: until.is_some(),
        };
        let by_etcd = match &event.observation {
            Observation::LeaderUnseen(_) => {
                return self.add(gap(self.reader.without_etcd.unwrap_or(at), None), Ends::WithState);
            }
            Observation::EtcdReachable(etcd) if etcd.after != EtcdState::Reachable => {
                self.reader.without_etcd.get_or_insert(at);
                return;
            }
            Observation::EtcdReachable(_) => self.reader.without_etcd.take(),
            Observation::LeaderKey(_) => {
                self.reader.without_etcd = self.reader.without_etcd.map(|_| at);
                None
            }
            _ => return,
        };
        let catches_up = !self.reader.store_hides_changes;
        if let Some(closed) = self.close(Watched::Store, Ends::WithState, at) {
            closed.caught_up = catches_up;
        } else {
            let long = by_etcd.filter(|since| at.since(*since) > ELECTION);
            self.gaps.extend(long.map(|since| gap(since, Some(at))));
        }
    }

    /// Takes a state of one thing. `why` is the reason if the state is unknown.
    fn state(&mut self, of: Watched, why: Option<&str>, at: BootInstant) {
        let Some(why) = why else {
            self.close(of, Ends::WithState, at);
            return;
        };
        let is_lost = self.reader.lost.as_ref().is_some_and(|(since, _)| *since == at)
            || self.reader.late_losses.contains(&at);
        let cause = if is_lost { GapCause::Connection } else { GapCause::NoAnswer };
        if self.reader.open.get(&(of.clone(), Ends::WithState)).is_some_and(|it| self.gaps[*it].why != why) {
            self.close(of.clone(), Ends::WithState, at);
        }
        self.add(
            Unseen { of, since: at, until: None, cause, why: why.to_owned(), caught_up: false },
            Ends::WithState,
        );
    }

    /// Opens a gap for each client on the host. Its next operation ends that.
    fn lose_clients(&mut self, lost: &LostAgent, at: BootInstant) {
        let elsewhere = || self.reader.plans.iter().filter(|plan| !plan.from.is_here());
        let there =
            elsewhere().filter(|plan| plan.from.host_name() == lost.host).map(|plan| plan.name.clone());
        let has_app = lost.observer && elsewhere().all(|plan| plan.name != APP);
        let names: Vec<_> = there.chain(has_app.then(|| APP.to_owned())).collect();
        let why = lost.in_words();
        self.reader.lost = Some((at, why.clone()));
        for name in names {
            self.state(Watched::Client(name), Some(&why), at);
        }
    }

    fn write(&mut self, client: &str, event: &Event, write: &Write) {
        if !self.reader.open.is_empty() {
            self.close(Watched::Client(client.to_owned()), Ends::WithState, write.begin);
        }
        let counts = |plan: &ClientPlan| plan.counts == Counts::Always && plan.does == Does::Write;
        if client != APP && !self.reader.plans.iter().any(|plan| plan.name == client && counts(plan)) {
            return;
        }
        let (key, of) = ((client.to_owned(), write.session), Watched::Client(client.to_owned()));
        let last = self.reader.last_writes.get(&key).copied();
        let since = last.and_then(|last| last.waits_since).unwrap_or(write.begin);
        let waits_since = (write.outcome != WriteOutcome::Acknowledged).then_some(since);
        self.reader.last_writes.insert(key, LastWriteOfSession { end: write.end, waits_since });
        let Some(last) = last else { return };
        // A client that failed by its own trouble is back only when it tries again.
        let has_failed_in = |gap: &&mut Unseen| {
            gap.of == of && gap.cause == GapCause::Client && gap.since <= last.end && last.end <= gap.end()
        };
        if let Some(gap) = self.gaps.iter_mut().filter(|_| last.waits_since.is_some()).find(has_failed_in) {
            gap.until = gap.until.map(|until| until.max(write.begin));
        }
        if write.begin.since(last.end) > SILENCE + self.reader.extra_pause
            && follows_left_out(event).is_none()
        {
            self.silence(client, last.end, Some(write.begin));
        }
        // A longer wait before the fault makes the baseline fail.
        if let Some((fault, _)) = self.reader.fault
            && (last.end..write.end).contains(&fault)
            && (HEAD_START..SILENCE).contains(&fault.since(since))
        {
            let why = format!("the client {client} was slow before the fault began");
            self.gaps.push(Unseen { why, ..silent(client, since, Some(fault)) });
        }
    }

    /// Adds a time in which a client began no write, unless another gap explains it.
    fn silence(&mut self, client: &str, since: BootInstant, until: Option<BootInstant>) {
        let gap = silent(client, since, until);
        let explains = |other: &Unseen| {
            other.of == gap.of
                && other.since <= since + super::RESOLUTION
                && gap.end() <= other.end() + super::CATCH_UP
        };
        if self.reader.has_baseline && !self.gaps.iter().any(explains) {
            self.gaps.push(gap);
        }
    }

    fn add(&mut self, gap: Unseen, ends: Ends) {
        if gap.until.is_none() {
            let key = (gap.of.clone(), ends);
            if self.reader.open.contains_key(&key) {
                return;
            }
            self.reader.open.insert(key, self.gaps.len());
        } else if let Some(last) =
            self.gaps.iter_mut().rfind(|last| last.of == gap.of && last.cause == gap.cause)
            && last.until.is_some_and(|until| last.since <= gap.since && gap.since.since(until) <= TOUCHING)
            && matches!(gap.cause, GapCause::Client | GapCause::Stall)
        {
            // An agent reports such a gap in pieces, while it lasts.
            last.until = last.until.max(gap.until);
            return;
        }
        self.gaps.push(gap);
    }

    fn close(&mut self, of: Watched, ends: Ends, at: BootInstant) -> Option<&mut Unseen> {
        let gap = &mut self.gaps[self.reader.open.remove(&(of, ends))?];
        gap.until = Some(at.max(gap.since));
        Some(gap)
    }
}

fn silent(client: &str, since: BootInstant, until: Option<BootInstant>) -> Unseen {
    let (of, why) = (Watched::Client(client.to_owned()), format!("the client {client} began no write"));
    Unseen { of, since, until, cause: GapCause::Client, why, caught_up: false }
}
