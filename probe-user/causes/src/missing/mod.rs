//! The first thing that was missing in a long phase, for a write or for a takeover.

mod absence;
mod paths;
mod scene;
mod words;

use std::{collections::BTreeMap, mem::discriminant, net::IpAddr, ops::Range, time::Duration};

use crate::{
    Advice, ClosedPaths, PhaseState, Run,
    look_ups::FailedLookUp,
    phases::{LONG, Stretch, TO_NOTICE},
};
use absence::How;
pub(crate) use absence::{Absence, Away, absences};
use netsplit_model::{
    clock::BootInstant,
    cluster::Server,
    events::{EtcdEndpoints, EventKind, PathUse},
};
use netsplit_record::{RESOLUTION, View};
use scene::Scene;

/// What a write or a takeover needs, and did not have.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Missing {
    /// Each `HAProxy` is away.
    Proxy(Vec<Away>),
    /// An operator has taken the leader out of `HAProxy`.
    EnabledServer { leader: String, status: String },
    /// `HAProxy`'s check of the writable leader fails.
    GoodCheck { leader: String, check: String },
    /// A cut has closed these paths.
    Path(Wanted, ClosedPaths),
    /// The clients' virtual address is on no machine, or on one that does not lead to the leader.
    Address { address: IpAddr, holders: Vec<String>, away: Vec<Away> },
    /// Of two holders of the clients' virtual address, this one has just given it up.
    Announcement { address: IpAddr, old_holder: String },
    /// A program did not get the address of a name.
    LookUp(FailedLookUp),
    /// The leader's pgbouncer does not answer.
    Pooler { leader: String, away: Option<Away>, is_served: bool },
    /// Clients wait in the leader's pgbouncer.
    PooledConnection { leader: String },
    /// Requests to the store fail, although too few members are away to explain that.
    Store(Vec<Away>),
    /// No majority of the voters is up and connected. `closed` is there if enough of them are up; it is empty if the ports are unknown.
    Majority { of: Voters, count: usize, away: Vec<Away>, closed: Option<ClosedPaths> },
    /// Each machine that the system has only for its decisions is away.
    Witness(Vec<Away>),
    /// Each node that could take over, or confirm a commit, is away.
    Standby(Vec<Away>),
    /// A server beside the database, such as repmgrd, is away on each standby or on most nodes.
    Manager(Vec<Away>),
    /// Maintenance mode is on.
    Permission,
    /// The new leader is still in recovery.
    Promotion { leader: String },
    /// The leader is no standby, and its transactions are read-only.
    WritableTransactions,
    /// The leader, or a server on it, is away.
    Leader(Away),
    /// The leaders of other groups are away. Some systems then refuse the writes of all groups.
    OtherLeaders(Vec<Away>),
    /// Some of the nodes that a commit can need are away.
    Confirmation(Vec<Away>),
    /// Nothing else is known, and the client differs from the observer only by its proxy.
    AnswerOfTheProxy { leader: String },
}

/// Why a path is needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wanted {
    ByClients,
    ByTheProxy,
    ForChecks,
    ByOwnPatroni,
    ToTheStore,
    ToTheWitness,
    ForReplication,
    /// The leader of another system needs its followers.
    ByTheLeader,
}

/// Who decides by majority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Voters {
    Store,
    Nodes,
    LeadersOfGroups,
}

impl Missing {
    fn is_like(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Path(own, _), Self::Path(other, _)) => own == other,
            _ => discriminant(self) == discriminant(other),
        }
    }

    /// Returns whether the lines of a late takeover say it for each standby.
    fn is_about_standbys(&self) -> bool {
        matches!(self, Self::Standby(_) | Self::Manager(_) | Self::Path(Wanted::ToTheStore, _))
    }

    fn blocks_a_takeover(&self) -> bool {
        matches!(self, Self::Majority { .. } | Self::Witness(_) | Self::Standby(_) | Self::Manager(_))
    }

    /// Returns the machines that it names, if the leader can be among them.
    fn away(&self) -> &[Away] {
        match self {
            Self::Majority { away, .. } | Self::Manager(away) | Self::Store(away) | Self::Proxy(away) => away,
            Self::Leader(away) => std::slice::from_ref(away),
            _ => &[],
        }
    }

    /// Returns whether it can be the reason for a phase in this state.
    fn can_explain(&self, state: PhaseState) -> bool {
        use PhaseState as State;
        let has_no_primary = matches!(state, State::NoLeader | State::LeaderDown | State::LeaderReadOnly);
        let commits_wait = commits_wait_in(state);
        match self {
            Self::Path(Wanted::ByClients | Wanted::ByTheProxy, paths) if paths.are_partial() => {
                !has_no_primary && !commits_wait
            }
            Self::Proxy(_)
            | Self::Address { .. }
            | Self::LookUp(FailedLookUp::OfTheClient | FailedLookUp::OfTheProxy { .. })
            | Self::Path(Wanted::ByClients | Wanted::ByTheProxy, _)
            | Self::EnabledServer { .. }
            | Self::Pooler { .. }
            | Self::OtherLeaders(_) => !has_no_primary,
            // The wait for a dead leader's key, and for a standby, needs no name.
            Self::LookUp(_) => !matches!(state, State::LeaderDown) && !commits_wait,
            Self::AnswerOfTheProxy { .. } => state == State::LeaderUnreachable,
            Self::Announcement { .. } => state == State::LeaderUnreachable || state.is_of_the_client(),
            Self::GoodCheck { .. } | Self::Path(Wanted::ForChecks | Wanted::ByOwnPatroni, _) => {
                state == State::NoRoute
            }
            Self::PooledConnection { .. } => !has_no_primary && !commits_wait,
            // The phase says that already.
            Self::Leader(Away { how: How::Down | How::NotRunning(Server::Postgres), .. }) => {
                state == State::NoLeader
            }
            Self::Store(_) | Self::Path(Wanted::ToTheWitness | Wanted::ToTheStore, _) | Self::Permission => {
                has_no_primary
            }
            Self::Promotion { .. } | Self::WritableTransactions => state == State::LeaderReadOnly,
            // The closed stream is the nearer reason.
            Self::Majority { of: Voters::Store, closed: Some(_), .. } if state == State::WaitsForStandby => {
                false
            }
            Self::Path(Wanted::ByTheLeader, _) => commits_wait || state == State::Refused,
            Self::Confirmation(_) | Self::Path(Wanted::ForReplication, _) => commits_wait,
            Self::Majority { .. }
            | Self::Witness(_)
            | Self::Standby(_)
            | Self::Manager(_)
            | Self::Leader(_) => !state.is_of_the_client(),
        }
    }

    /// Returns how long it must be missing to count as a reason. keepalived moves an address faster than observers confirm other things.
    fn shortest_time(&self) -> Duration {
        match self {
            Self::Address { .. } => Duration::ZERO,
            _ => LONG,
        }
    }

    fn is_partial(&self) -> bool {
        matches!(self, Self::Path(_, paths) | Self::Majority { closed: Some(paths), .. } if paths.are_partial())
    }

    /// Returns whether it can have mattered, although clients write again without a change in it. A leader gives a standby up, for example.
    fn can_be_given_up(&self) -> bool {
        matches!(
            self,
            Self::Standby(_)
                | Self::Confirmation(_)
                | Self::Path(Wanted::ForReplication, _)
                | Self::Leader(_)
                | Self::Announcement { .. }
                | Self::AnswerOfTheProxy { .. }
        )
    }
}

fn commits_wait_in(state: PhaseState) -> bool {
    matches!(state, PhaseState::LeaderStalled | PhaseState::WaitsForStandby)
}

/// All that is missing for a time, in the order in which it is needed.
struct Lacking {
    time: Range<BootInstant>,
    all: Vec<Missing>,
}

/// The first thing that is missing for a time.
struct Obstacle {
    time: Range<BootInstant>,
    missing: Missing,
}

impl Obstacle {
    fn length(&self) -> Duration {
        self.time.end.since(self.time.start)
    }
}

/// The obstacles of each phase of a run.
pub(crate) struct Obstacles(Vec<Vec<Obstacle>>);

impl Obstacles {
    pub(crate) fn of(run: &Run<'_>) -> Self {
        let timeline = timeline(run);
        let (mut all, mut lost_leaders) = (Vec::<Vec<Obstacle>>::new(), Vec::new());
        let is_of_the_leader = |missing: &Missing| matches!(missing, Missing::Leader(_));
        let late_takeover = run.late_takeover();
        for (place, phase) in run.phases.iter().enumerate() {
            if !run.is_long(phase) {
                all.push(Vec::new());
                continue;
            }
            let mut own = obstacles(&timeline, phase, |missing| !is_of_the_leader(missing));
            if outlasts_a_failover(run, phase)
                && !own.iter().any(|obstacle| obstacle.missing.blocks_a_takeover())
            {
                own.extend(obstacles(&timeline, phase, Missing::blocks_a_takeover));
            }
            if late_takeover == Some(place) {
                own.retain(|obstacle| !obstacle.missing.is_about_standbys());
            }
            // Phases in the same state share a line of the summary. Of the other lines, only the longest repeats a path.
            let earlier = run.phases.iter().zip(&all).filter(|(other, _)| !other.is_like(phase));
            let said: Vec<_> = earlier.flat_map(|(_, own)| own).map(|obstacle| &obstacle.missing).collect();
            let is_longest = run.phases.iter().all(|other| other.length() <= phase.length());
            own.retain(|obstacle| {
                is_longest
                    || !matches!(obstacle.missing, Missing::Path(..))
                    || !said.contains(&&obstacle.missing)
            });
            // The loss of the leader begins an outage, and does not explain why it lasts. So it is said once, beside the other things.
            if let Some(loss) = obstacles(&timeline, phase, is_of_the_leader).pop()
                && !lost_leaders.contains(&loss.missing)
            {
                lost_leaders.push(loss.missing.clone());
                if !own
                    .iter()
                    .flat_map(|other| other.missing.away())
                    .any(|away| loss.missing.away().contains(away))
                {
                    own.insert(0, loss);
                }
            }
            all.push(own);
        }
        Self(all)
    }

    /// Returns the sentences for each phase.
    pub(crate) fn in_words(&self, run: &Run<'_>) -> impl Iterator<Item = Vec<String>> {
        let phases = run.phases.iter().zip(&self.0);
        phases.map(|(phase, own)| own.iter().map(|obstacle| words::sentence(run, obstacle, phase)).collect())
    }

    /// Returns the advice for a phase in which only a closed path kept HAProxy from a working leader.
    pub(crate) fn advice(&self, run: &Run<'_>, place: usize) -> Option<Advice> {
        let [Obstacle { missing: Missing::Path(wanted, paths), .. }] = &self.0[place][..] else {
            return None;
        };
        let phase = &run.phases[place];
        let commits_wait = commits_wait_in(phase.seen.state);
        // An isolated leader loses this path, too. A failover then ends the outage.
        let is_lasting =
            *wanted == Wanted::ByTheProxy && !commits_wait && phase.length() > run.history.layout.failover;
        (*wanted == Wanted::ForChecks || is_lasting).then(|| paths.advice())
    }

    /// Returns whether a complaint that a machine began at this moment follows from an obstacle. Without a majority, each member finds its
    /// peers slow. Only a machine that is away itself can add why.
    pub(crate) fn account_for(&self, machine: Option<&str>, at: BootInstant) -> bool {
        self.0.iter().flatten().any(|obstacle| match &obstacle.missing {
            Missing::Majority { away, .. } | Missing::Witness(away) | Missing::Proxy(away) => {
                (obstacle.time.start - 2 * TO_NOTICE..obstacle.time.end).contains(&at)
                    && away.iter().all(|away| Some(away.machine.as_str()) != machine)
            }
            Missing::Store(away) => !away.is_empty() && obstacle.time.contains(&at),
            _ => false,
        })
    }
}

/// Returns whether the leader of a system from a file was cut from its peers, and was not replaced in time.
fn outlasts_a_failover(run: &Run<'_>, phase: &Stretch) -> bool {
    let closed = run.closed(PathUse::Peer, phase.from + phase.length() / 2);
    phase.length() > run.history.layout.failover && closed.to(phase.seen.node.as_slice()).some().is_some()
}

/// Returns what came first for at least a third of a phase, in order of time.
fn obstacles(timeline: &[Lacking], phase: &Stretch, is_wanted: impl Fn(&Missing) -> bool) -> Vec<Obstacle> {
    let mut all = Vec::<Obstacle>::new();
    for lacking in timeline {
        let time = lacking.time.start.max(phase.from)..lacking.time.end.min(phase.to);
        let first =
            lacking.all.iter().find(|missing| is_wanted(missing) && missing.can_explain(phase.seen.state));
        match (first, all.last_mut()) {
            _ if time.is_empty() => {}
            (Some(missing), Some(last)) if last.missing == *missing && last.time.end == time.start => {
                last.time.end = time.end;
            }
            (Some(missing), _) => all.push(Obstacle { time, missing: missing.clone() }),
            (None, _) => {}
        }
    }
    all.retain(|obstacle| obstacle.length() >= phase.length() / 3);
    // What came first for a part of the phase can have been missing for longer.
    for obstacle in &mut all {
        let has = |lacking: &Lacking| lacking.all.contains(&obstacle.missing);
        let mut runs = timeline.chunk_by(|one, next| has(one) == has(next));
        if let Some(whole) = runs.find(|run| obstacle.time.start < run[run.len() - 1].time.end) {
            obstacle.time = whole[0].time.start..whole[whole.len() - 1].time.end;
        }
    }
    all.retain(|obstacle| obstacle.length() >= obstacle.missing.shortest_time());
    all
}

/// Returns what was missing during the longest outage. What was still missing when clients wrote again was not needed, and is left out.
fn timeline(run: &Run<'_>) -> Vec<Lacking> {
    let Some(wait) = run.wait.filter(|wait| wait.outage.length() >= RESOLUTION) else { return Vec::new() };
    let (begin, end) = (wait.outage.begin, wait.outage.end.unwrap_or(wait.outage.seen_until) + TO_NOTICE);

    let is_change = |kind| View::holds(kind) || matches!(kind, EventKind::Pooler | EventKind::Addresses);
    let changes: Vec<_> = run.evidence.events.iter().filter(|event| is_change(event.kind())).collect();

    let mut moments: Vec<_> = changes.iter().map(|event| event.boot_ns).collect();
    moments.extend(run.absences.iter().flat_map(|absence| [absence.time.start, absence.time.end]));
    moments.extend(run.history.layout.cuts.iter().flat_map(|cut| [cut.from, cut.to]));
    let without_name = run.times_without_name(wait.client);
    moments.extend(without_name.iter().flat_map(|time| [time.start, time.end]));
    moments.extend(run.evidence.coverage.all().iter().flat_map(|gap| [gap.since, gap.end()]));
    moments.retain(|at| (begin..end).contains(at));
    moments.extend([begin, end]);
    moments.sort_unstable();
    moments.dedup();

    let mut scene = Scene {
        run,
        client: wait.client,
        without_name,
        at: begin,
        view: View::default(),
        poolers: BTreeMap::new(),
        etcd_endpoints: run.all::<EtcdEndpoints>().next().map(|(_, endpoints)| endpoints),
        endpoints: 0,
        leader: None,
        has_been_primary: false,
    };
    let mut changes = changes.into_iter().peekable();
    let mut timeline = Vec::new();
    for pair in moments.windows(2) {
        scene.at = pair[0];
        while let Some(event) = changes.next_if(|event| event.boot_ns <= scene.at) {
            scene.take(event);
        }
        timeline.push(Lacking { time: pair[0]..pair[1], all: scene.missing() });
    }
    if let Some(back) = wait.outage.end
        && !run.has_its_leader_back()
    {
        leave_out_the_needless(&mut timeline, back);
    }
    timeline
}

/// Observers need some time to see that a thing is back. So it is needless only if it stays missing to the end of the timeline.
fn leave_out_the_needless(timeline: &mut [Lacking], writes_back: BootInstant) {
    let after = &timeline[timeline.partition_point(|lacking| lacking.time.end <= writes_back)..];
    let stays = |missing: &Missing| {
        let is_same = |other: &Missing| other.is_like(missing);
        !missing.can_be_given_up()
            && !missing.is_partial()
            && after.iter().all(|lacking| lacking.all.iter().any(is_same))
    };
    let needless: Vec<_> =
        after.iter().flat_map(|lacking| &lacking.all).filter(|missing| stays(missing)).cloned().collect();
    for lacking in timeline {
        lacking.all.retain(|missing| !needless.iter().any(|other| other.is_like(missing)));
    }
}
