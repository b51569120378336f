//! Divides the longest outage into phases. Each says what kept the client from writing.

mod state;
mod words;

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::causes::{Advice, Quote, Run};
use netsplit_base::clock::BootInstant;
use netsplit_history::{ClientHistory, Outage, View, WRITE_PAUSE};
use netsplit_spec::clients::Session;
pub(crate) use state::Seen;
use state::{By, Moment, is_beside};
pub(crate) use words::{PhaseWords, in_words};

/// Observers see one change at slightly different moments. A state that lasts for less than this is a part of its neighbour.
const FLICKER: Duration = Duration::from_millis(500);

/// An observer needs up to this long to find that a server does not answer.
pub(crate) const TO_NOTICE: Duration = Duration::from_secs(3);

/// A phase of this length needs a reason.
pub(crate) const LONG: Duration = Duration::from_secs(3);

/// A part of the longest outage.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Phase {
    /// When it began, in seconds from the start of the fault.
    pub from_s: f64,
    /// When it ended, in seconds from the start of the fault.
    pub to_s: f64,
    /// What kept the client from writing.
    pub state: PhaseState,
    /// The leader that the state is about. `null` if there was none, or if it is not known.
    pub node: Option<String>,
    /// The state in words, and what the system knows of it.
    pub because: String,
    /// The settings that would shorten it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<Advice>,
    /// The lines that were new in this time, the most telling first. They are evidence, and need not be the cause.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub evidence: Vec<Quote>,
    /// Each kind of line of this time that the run did not have before its fault, once for each machine and source, in order of time. The
    /// first phase also has those between the fault and the outage.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lines: Vec<Quote>,
}

/// Why one standby did not take over.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct StandbyReason {
    /// The standby.
    pub node: String,
    /// The first condition of a takeover that it failed, in one sentence.
    pub because: String,
}

/// What kept a client from writing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PhaseState {
    /// No node led.
    NoLeader,
    /// The leader's server did not run.
    LeaderDown,
    /// The leader was read-only.
    LeaderReadOnly,
    /// Connections to the leader failed, or it answered only the client on its own host.
    LeaderUnreachable,
    /// The leader did not even answer the client on its own host.
    LeaderStalled,
    /// Commits waited for a synchronous standby.
    WaitsForStandby,
    /// The proxy or the Service did not lead to the leader.
    NoRoute,
    /// The client's attempts ended with an error.
    Refused,
    /// The leader took writes, and the client still waited for an attempt from before.
    OldConnection,
    /// The leader took writes, and the client had not found it yet.
    ClientSearches,
    /// netsplit did not see what it was.
    Unknown,
}

impl PhaseState {
    /// Returns its name in a picture.
    pub fn in_words(self) -> &'static str {
        match self {
            Self::NoLeader => "no leader",
            Self::LeaderDown => "leader down",
            Self::LeaderReadOnly => "leader read-only",
            Self::LeaderUnreachable => "leader unreachable",
            Self::LeaderStalled => "leader stalled",
            Self::WaitsForStandby => "wait for a standby",
            Self::NoRoute => "no route",
            Self::Refused => "errors",
            Self::OldConnection => "old connection",
            Self::ClientSearches => "client searches",
            Self::Unknown => "not known",
        }
    }

    /// Returns whether the cluster was ready, and only the client was not.
    pub(crate) fn is_of_the_client(self) -> bool {
        matches!(self, Self::OldConnection | Self::ClientSearches)
    }
}

/// The wait that is the RTO.
#[derive(Clone, Copy)]
pub(crate) struct Wait<'r> {
    pub(crate) client: &'r ClientHistory,
    pub(crate) session: Session,
    pub(crate) outage: Outage,
}

/// A phase, before it has words.
#[derive(Clone, Debug)]
pub struct Stretch {
    pub from: BootInstant,
    pub to: BootInstant,
    pub seen: Seen,
}

impl Stretch {
    pub fn length(&self) -> Duration {
        self.to.since(self.from)
    }

    pub(crate) fn is_like(&self, other: &Self) -> bool {
        (self.seen.state, &self.seen.node) == (other.seen.state, &other.seen.node)
    }
}

/// Returns the phases of a wait, in order and without a hole.
pub(crate) fn divide(run: &Run<'_>, wait: Wait<'_>) -> Vec<Stretch> {
    let (begin, end) = (wait.outage.begin, wait.outage.seen_until);
    let (mut view, mut last_leader) = (View::default(), None);
    let mut events = run.evidence.events.iter().peekable();
    let (mut first_leader, mut ready_since, mut all) = (None, None, Vec::new());
    let moments = moments(run, begin, end);
    let writes = &wait.client.writes_of(wait.session).collect::<Vec<_>>();
    for (&from, &to) in moments.iter().zip(&moments[1..]) {
        while let Some(event) = events.next_if(|event| event.boot_ns <= from) {
            view.take(event);
            last_leader = view.holder().map(str::to_owned).or(last_leader);
        }
        if from == begin {
            first_leader.clone_from(&last_leader);
        }
        let (first_leader, last_leader) = (first_leader.as_deref(), last_leader.as_deref());
        let seen =
            Moment { run, wait, writes, view: &view, at: from, first_leader, last_leader, ready_since }
                .seen();
        if seen.is_about_the_cluster() {
            ready_since = Some(to);
        }
        all.push(Stretch { from, to, seen });
    }
    let mut all = joined(&all);
    for place in 1..all.len() {
        let is_noticed =
            matches!(all[place].seen.state, PhaseState::LeaderUnreachable | PhaseState::LeaderDown);
        if is_noticed && all[place - 1].seen.is_quiet() && all[place - 1].length() <= TO_NOTICE {
            all[place - 1].seen = all[place].seen.clone();
        }
    }
    let mut all = without_flickers(joined(&all));
    for stretch in &mut all {
        if stretch.seen.state == PhaseState::LeaderStalled && was_only_slow(run, stretch) {
            stretch.seen = Seen { state: PhaseState::Unknown, node: None, by: By::Nothing };
        }
    }
    joined(&all)
}

/// Returns when the client on the leader's host had an acknowledgement within a phase.
fn acknowledged_beside(run: &Run<'_>, stretch: &Stretch) -> Vec<BootInstant> {
    let Some(leader) = &stretch.seen.node else { return Vec::new() };
    // The clients meet the start and the end of a stall at slightly different moments.
    let margin = TO_NOTICE.min(stretch.length() / 10);
    let inside = stretch.from + margin..stretch.to - margin;
    let beside = run.history.clients.iter().filter(|client| is_beside(client, leader));
    let ends = beside.flat_map(ClientHistory::acknowledged).map(|write| write.end);
    ends.filter(|end| inside.contains(end)).collect()
}

/// Returns whether writes on the leader's host went on throughout a phase. Then the leader or the clients can have been slow.
fn was_only_slow(run: &Run<'_>, stretch: &Stretch) -> bool {
    let mut moments = acknowledged_beside(run, stretch);
    if moments.is_empty() {
        return false;
    }
    moments.extend([stretch.from, stretch.to]);
    moments.sort_unstable();
    moments.array_windows().all(|[one, next]| next.since(*one) < WRITE_PAUSE)
}

/// Returns the moments at which the state can change, with both ends.
fn moments(run: &Run<'_>, begin: BootInstant, end: BootInstant) -> Vec<BootInstant> {
    let changes = run.evidence.events.iter().filter(|event| View::holds(event.kind())).map(|it| it.boot_ns);
    let writes = run.history.clients.iter().flat_map(|client| &client.writes).map(|write| write.begin);
    let gaps = run.evidence.coverage.all().iter().flat_map(|gap| [gap.since, gap.end()]);
    let mut moments: Vec<_> =
        changes.chain(writes).chain(gaps).filter(|at| begin < *at && *at < end).collect();
    moments.extend([begin, end]);
    moments.sort_unstable();
    moments.dedup();
    moments
}

/// Joins the neighbours that have the same state. The evidence from the middle stays, because the first look can be unlike the later ones.
fn joined(all: &[Stretch]) -> Vec<Stretch> {
    let join = |same: &[Stretch]| {
        let (first, last) = (&same[0], &same[same.len() - 1]);
        let middle = first.from + last.to.since(first.from) / 2;
        let typical = same.iter().find(|it| middle < it.to).unwrap_or(last);
        Stretch { from: first.from, to: last.to, seen: typical.seen.clone() }
    };
    all.chunk_by(Stretch::is_like).map(join).collect()
}

/// Gives each short phase to its longer neighbour, the shortest first.
fn without_flickers(mut all: Vec<Stretch>) -> Vec<Stretch> {
    while all.len() > 1
        && let Some(short) =
            (0..all.len()).min_by_key(|it| all[*it].length()).filter(|it| all[*it].length() < FLICKER)
    {
        let neighbours = short.checked_sub(1).into_iter().chain(Some(short + 1).filter(|it| *it < all.len()));
        let longer = neighbours.max_by_key(|it| all[*it].length()).unwrap_or_default();
        all[short].seen = all[longer].seen.clone();
        all = joined(&all);
    }
    all
}
