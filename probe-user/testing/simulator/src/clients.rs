//! The clients: they write and read as the real ones do, at a slower pace.

use std::collections::BTreeSet;

use netsplit_protocol::events::{
    ClientRead, ClientReady, ClientWrite, Gap, GapCause, LastWrite, NodeRole, Source, Watched, Writable,
    WriteOutcome,
};
use netsplit_spec::{
    clients::{APP, BESIDE, ClientPlan, Does, Session},
    document::Patience,
};

use crate::{
    Hindrance, OBSERVER, System,
    case::NODES,
    cluster::{Cluster, Reply},
    observers::{role, wal_position},
    outbox::{Outbox, event},
    time::{Ms, instant},
};

/// How long a client waits for an answer.
const TIMEOUT: Ms = 1000;
/// The pause after a failure.
const BACK_OFF: Ms = 200;
/// The result of a write that is in flight when its client ends.
const UNFINISHED: (WriteOutcome, &str) = (WriteOutcome::Unknown, "the run ended first");
pub(crate) const DATABASE: &str = "postgres";

/// The clients in the order of the run, `app` first.
#[derive(Default)]
pub(crate) struct Clients(pub(crate) Vec<Client>);

pub(crate) struct Client {
    pub(crate) plan: ClientPlan,
    pub(crate) acknowledged: BTreeSet<u64>,
    /// Whether it has ended, by a request or with its agent.
    pub(crate) has_ended: bool,
    system: System,
    place: usize,
    /// The time between two writes of `app` and of a client beside a node, if it is not the usual one.
    pace: Option<Ms>,
    beside: Option<usize>,
    last_id: u64,
    /// Where its last write lies in the WAL, if that was acknowledged.
    last_write: Option<LastWrite>,
    /// For each session: when its next write is due, and its write in flight.
    sessions: Vec<(Ms, Option<Attempt>)>,
    slow_since: Option<Ms>,
    /// Whether it makes the longer pause of a follower. That ends when its node leads.
    is_following: bool,
    writable: Option<Writable>,
    /// The last moment at which its node was certainly writable.
    certain: Option<Ms>,
}

#[derive(Clone, Copy)]
struct Attempt {
    id: u64,
    begin: Ms,
    deadline: Ms,
    stored_on: Option<usize>,
}

impl Clients {
    pub(crate) fn start(&mut self, plan: ClientPlan, system: System, out: &mut Outbox) {
        let beside = plan.name.strip_prefix(BESIDE).and_then(|node| NODES.iter().position(|it| *it == node));
        if plan.does == Does::Write {
            let (client, database, table) = (plan.name.clone(), DATABASE.to_owned(), out.run.to_string());
            let made = system == System::Patroni && plan.name == APP;
            let ready = ClientReady { client, database, table, made, cluster: None };
            out.tell(beside.unwrap_or(OBSERVER), None, Source::Client, ready);
        }
        self.0.push(Client {
            sessions: vec![(out.now, None); plan.sessions.len()],
            plan,
            acknowledged: BTreeSet::new(),
            has_ended: false,
            pace: out.is_fast.then_some(100),
            system,
            place: self.0.len(),
            beside,
            last_id: 0,
            last_write: None,
            slow_since: None,
            is_following: false,
            writable: None,
            certain: None,
        });
    }

    /// Returns the names of the clients that run on a host.
    pub(crate) fn on(&self, host: usize) -> impl Iterator<Item = String> {
        self.0.iter().filter(move |it| it.host() == host && !it.has_ended).map(|it| it.plan.name.clone())
    }
}

impl Client {
    fn host(&self) -> usize {
        self.beside.unwrap_or(OBSERVER)
    }

    fn period(&self, session: usize) -> Ms {
        match self.plan.sessions[session] {
            _ if self.plan.does == Does::Read => 1000,
            Session::New if self.plan.timeout == Patience::NEVER => 2000,
            _ if self.plan.name == APP || self.system != System::Patroni => self.pace.unwrap_or(250),
            Session::Kept if self.beside.is_some() => self.pace.unwrap_or(500),
            _ => 1000,
        }
    }

    pub(crate) fn step(&mut self, cluster: &mut Cluster, out: &mut Outbox) {
        let (now, host, name) = (out.now, self.host(), self.plan.name.as_str());
        if self.has_ended {
            return;
        }
        if out.is_lost(host) {
            let ends =
                |it: Hindrance| it.loses(host) && matches!(it, Hindrance::Lost { ends_clients: true, .. });
            self.has_ended = out.schedule.any(now, ends);
            self.sessions.fill((now, None));
            (self.writable, self.certain) = (None, None);
            return;
        }
        let is_stalled = out.has(Hindrance::Stall(host));
        let is_silent = out.schedule.any(now, |it| matches!(it, Hindrance::Silent(client) if client == name));
        let is_slow = out.schedule.any(now, |it| matches!(it, Hindrance::Slow(client) if client == name));
        let is_held =
            out.schedule.any(now, |it| matches!(it, Hindrance::SlowUnmarked(client) if client == name));
        if is_slow {
            self.slow_since.get_or_insert(now);
        } else {
            self.report_slowness(out);
        }
        if self.is_following && self.beside.is_some_and(|node| cluster.state.nodes[node].leads) {
            (self.sessions[0].0, self.is_following) = (now, false);
        }
        for session in 0..self.sessions.len() {
            match self.sessions[session] {
                (due, None) if now < due || is_silent => continue,
                (_, None) if self.plan.does == Does::Read => {
                    if !is_stalled {
                        self.read(session, cluster, out);
                    }
                    continue;
                }
                (_, None) => self.begin(session, cluster, now),
                (_, Some(_)) => {}
            }
            let Some(attempt) = &mut self.sessions[session].1 else { continue };
            if !(is_stalled || is_slow || is_held) {
                self.go_on(session, cluster, out);
            } else if is_stalled || attempt.id % 2 == 0 {
                // A stall causes no timeout. Every other write of a slow client times out.
                attempt.deadline = now + TIMEOUT;
            }
        }
    }

    fn report_slowness(&mut self, out: &mut Outbox) {
        let Some(since) = self.slow_since.take() else { return };
        let (of, why) = (vec![Watched::Client(self.plan.name.clone())], "the client was slow".to_owned());
        let gap = Gap { of, cause: GapCause::Client, why, until: Some(instant(out.now)) };
        out.send(self.host(), event(since, None, Source::Client, gap));
    }

    fn begin(&mut self, session: usize, cluster: &Cluster, now: Ms) {
        // The client beside a PostgreSQL waits until that is writable.
        if self.system != System::Patroni || self.beside.is_none_or(|node| cluster.state.nodes[node].leads) {
            self.last_id += 1;
            let attempt = Attempt { id: self.last_id, begin: now, deadline: now + TIMEOUT, stored_on: None };
            self.sessions[session].1 = Some(attempt);
        }
    }

    fn go_on(&mut self, session: usize, cluster: &mut Cluster, out: &mut Outbox) {
        let Some(attempt) = &mut self.sessions[session].1 else { return };
        let only = self.beside.or(out.place.filter(|_| out.has(Hindrance::Behind)));
        let result = match attempt.stored_on {
            _ if out.now >= attempt.deadline && self.plan.timeout != Patience::NEVER => {
                Err((WriteOutcome::Unknown, "no answer in time"))
            }
            Some(node) => Ok(node),
            None => match cluster.write(only, (self.place, attempt.id), out.now) {
                Reply::Stored(node) => return attempt.stored_on = Some(node),
                Reply::Refused(why) => Err((WriteOutcome::Failed, why)),
                Reply::Silence => return,
            },
        };
        self.finish(session, result, cluster, out);
    }

    /// Reports the end of a write. The result is the node that acknowledged it, or the outcome with its reason.
    fn finish(
        &mut self,
        session: usize,
        result: Result<usize, (WriteOutcome, &str)>,
        cluster: &Cluster,
        out: &mut Outbox,
    ) {
        let Some(Attempt { id, begin, .. }) = self.sessions[session].1 else { return };
        let (outcome, error) = result.map_or_else(
            |(outcome, why)| (outcome, Some(why.to_owned())),
            |_| (WriteOutcome::Acknowledged, None),
        );
        let due = if result.is_ok() { begin + self.period(session) } else { out.now + BACK_OFF };
        self.sessions[session] = (due, None);
        if let Ok(node) = result {
            self.acknowledged.insert(id);
            let position = cluster.rows_before(node, (self.place, id)).map(wal_position);
            self.last_write =
                position.map(|position| LastWrite { client: self.plan.name.clone(), id, position });
        } else if let Some(last) = self.last_write.take().filter(|_| self.system == System::Patroni) {
            out.tell(self.host(), None, Source::Client, last);
        }
        if let Some(node) = self.beside.filter(|_| self.system != System::Patroni) {
            let role = role(node, &cluster.state, out);
            if result != Err(UNFINISHED) {
                self.report_writable(&role, outcome, begin, out);
            }
            if matches!(role, NodeRole::Follower | NodeRole::Down(_)) {
                // A follower that refuses a write does what it should, unless it has taken writes before.
                if self.acknowledged.is_empty() {
                    return;
                }
                (self.sessions[session].0, self.is_following) = (out.now + 1000, true);
            }
        }
        if self.slow_since.is_some() {
            self.report_slowness(out);
            self.slow_since = Some(out.now);
        }
        let write =
            ClientWrite::new(&self.plan.name, self.plan.sessions[session], id, outcome, out.now - begin);
        out.tell(self.host(), result.ok(), Source::Client, ClientWrite { error, ..write });
    }

    /// Reports a node as writable from the end of one acknowledged write to the beginning of the last one.
    fn report_writable(&mut self, role: &NodeRole, outcome: WriteOutcome, begin: Ms, out: &mut Outbox) {
        let before = self.certain.take();
        let state = match (role, outcome) {
            (NodeRole::Leader, WriteOutcome::Acknowledged) => {
                self.certain = Some(before.map_or(out.now, |before| before.max(begin)));
                Writable::Yes
            }
            (NodeRole::Unknown(why), WriteOutcome::Acknowledged | WriteOutcome::Unknown) => {
                Writable::Unknown(why.clone())
            }
            _ => Writable::No,
        };
        if self.writable.replace(state.clone()).as_ref() != Some(&state) {
            let first_seen = if matches!(state, Writable::Unknown(_)) { begin } else { out.now };
            out.send(self.host(), event(before.unwrap_or(first_seen), self.beside, Source::Client, state));
        }
    }

    /// Reads the newest row of `app` on a standby.
    fn read(&mut self, session: usize, cluster: &Cluster, out: &mut Outbox) {
        self.sessions[session].0 = out.now + self.period(session);
        let standby = cluster.state.nodes.iter().rposition(|node| node.runs && !node.leads);
        let standby = standby.filter(|_| cluster.state.can_read);
        let newest =
            |node| cluster.rows(node).rfind(|(client, _)| *client == 0).map(|(_, id)| (APP, [id, id]));
        let rows = standby.map(|node| newest(node).into_iter().collect());
        let error = rows.is_none().then(|| "no standby answers".to_owned());
        out.tell(
            OBSERVER,
            standby,
            Source::Client,
            ClientRead { client: self.plan.name.clone(), took_ms: 0, rows, error },
        );
    }

    /// Sends one more write, whose answer does not come in time.
    pub(crate) fn send_last_write(&mut self, cluster: &mut Cluster, out: &mut Outbox) {
        if !self.has_ended
            && !out.is_lost(self.host())
            && cluster.state.is_available
            && self.sessions[0].1.is_none()
        {
            self.begin(0, cluster, out.now);
            cluster.write(None, (self.place, self.last_id), out.now);
        }
    }

    /// Ends the writes in flight whose answers are on their way.
    pub(crate) fn take_last_answers(&mut self, cluster: &Cluster, out: &mut Outbox) {
        for session in 0..self.sessions.len() {
            if let Some(node) = self.sessions[session].1.and_then(|attempt| attempt.stored_on) {
                self.finish(session, Ok(node), cluster, out);
            }
        }
    }

    /// Gives up the writes in flight.
    pub(crate) fn give_up(&mut self, cluster: &Cluster, out: &mut Outbox) {
        if out.is_lost(self.host()) {
            return;
        }
        self.report_slowness(out);
        for session in 0..self.sessions.len() {
            self.finish(session, Err(UNFINISHED), cluster, out);
        }
        if let Some(since) = self.certain.filter(|certain| certain + self.period(0) + 2 * TIMEOUT < out.now) {
            let unknown = Writable::Unknown(UNFINISHED.1.to_owned());
            out.send(self.host(), event(since, self.beside, Source::Client, unknown));
        }
    }
}
