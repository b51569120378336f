//! Commits that waited for a synchronous standby that was silent, or for any standby in strict mode.

use super::SENDER;
use crate::{
    causes::{
        Advice, Cause, ClosedPaths, PhaseState, Run, Subject, Witness, lasted, later, name, synchronous,
    },
    patroni::{
        LogLine,
        command::{self, Varied},
        log,
    },
};
use netsplit_base::clock::BootInstant;
use netsplit_history::patroni::Decision;
use netsplit_protocol::events::{Configured, Event, PathUse, Standbys};
use netsplit_spec::document::in_a_row;

/// The seconds within which commits go on after their standby was replaced.
const SLACK: u64 = 4;

/// The proposed `wal_sender_timeout`, in seconds.
const SENDER_TIMEOUT: u64 = 10;

pub(crate) fn wait_for_a_standby(run: &Run<'_>) -> Option<Cause> {
    let wait = StandbyWait::find(run)?;
    let advice = wait.remedy(run).and_then(|remedy| advise(&remedy, run));
    Some(describe(&wait, run).in_part(Some(wait.phase.index)).advising(advice))
}

/// A time in which commits waited for a standby.
struct StandbyWait<'r> {
    phase: WaitingPhase<'r>,
    awaited: Awaited<'r>,
}

/// The longest phase of the outage in which commits waited.
#[derive(Clone, Copy)]
struct WaitingPhase<'r> {
    /// Its index in the run's phases.
    index: usize,
    primary: &'r str,
    from: BootInstant,
    to: BootInstant,
}

/// What the commits waited for.
enum Awaited<'r> {
    /// Strict mode demanded a standby. This event shows that none streamed.
    AnyStandby(&'r Event),
    Synchronous(SilentStandbys<'r>),
}

/// The synchronous standbys at the beginning of the wait.
struct SilentStandbys<'r> {
    /// There is at least one.
    names: Vec<&'r str>,
    /// The event that shows them as synchronous.
    listed: &'r Event,
    given_up: Option<GivenUp<'r>>,
    /// The line in which Patroni assigns synchronous standbys at the end of the wait.
    reassignment: Option<LogLine<'r>>,
    /// Whether the operator sets `synchronous_standby_names`, and `given_up` shows no stream that ended.
    is_fixed_by_hand: bool,
}

/// A standby that stopped being synchronous at the end of the wait.
#[derive(Clone, Copy)]
struct GivenUp<'r> {
    name: &'r str,
    event: &'r Event,
    /// Whether the primary no longer had a stream to it.
    has_stream_ended: bool,
}

impl<'r> StandbyWait<'r> {
    fn find(run: &'r Run<'r>) -> Option<Self> {
        let phase = WaitingPhase::find(run)?;
        let (event, standbys) = run.last::<Option<Standbys>>(phase.primary, phase.halfway())?;
        let streams_to_none = standbys.as_ref().is_none_or(Standbys::is_empty);
        let awaited = if streams_to_none && phase.is_strict(run) {
            Awaited::AnyStandby(event)
        } else {
            Awaited::Synchronous(SilentStandbys::find(run, phase)?)
        };
        Some(Self { phase, awaited })
    }
}

impl<'r> WaitingPhase<'r> {
    fn find(run: &'r Run<'r>) -> Option<Self> {
        let index = run.longest_phase(|phase| phase.seen.state == PhaseState::WaitsForStandby)?;
        let phase = &run.phases[index];
        Some(Self { index, primary: phase.seen.node.as_deref()?, from: phase.from, to: phase.to })
    }

    fn halfway(self) -> BootInstant {
        self.from + self.to.since(self.from) / 2
    }

    /// Returns whether strict mode was on, according to the settings or to the log. In that mode, Patroni assigns `*` if it has no standby.
    fn is_strict(self, run: &Run<'r>) -> bool {
        let any_standby = Some(Decision::Synchronous(vec!["*".to_owned()]));
        run.setup.synchronous_strict == Some(true)
            || self.assignments(run).any(|line| line.at() <= self.to && line.decision() == any_standby)
    }

    /// Returns all lines in which the primary's Patroni assigns synchronous standbys.
    fn assignments(self, run: &Run<'r>) -> impl Iterator<Item = LogLine<'r>> {
        log(run).filter(move |line| {
            line.node == self.primary && matches!(line.decision(), Some(Decision::Synchronous(_)))
        })
    }

    /// Returns whether a change at this moment can have ended the wait.
    fn ends_near(self, run: &Run<'_>, at: BootInstant) -> bool {
        let round = run.environment.timings.loop_wait;
        self.from < at && at <= later(self.to, SLACK) && self.to <= later(at, round + SLACK)
    }
}

impl<'r> SilentStandbys<'r> {
    fn find(run: &Run<'r>, phase: WaitingPhase<'r>) -> Option<Self> {
        let (listed, standbys) = run.last::<Option<Standbys>>(phase.primary, phase.from)?;
        let names = synchronous(standbys.as_ref());
        if names.is_empty() {
            return None;
        }
        let given_up = names.iter().find_map(|name| GivenUp::find(run, phase, name));
        let reassignment = phase.assignments(run).find(|line| phase.ends_near(run, line.at()));
        let is_set_by_hand = run.setup.synchronous == Some(false) && phase.assignments(run).next().is_none();
        let has_stream_ended = given_up.is_some_and(|standby| standby.has_stream_ended);
        Some(Self {
            names,
            listed,
            given_up,
            reassignment,
            is_fixed_by_hand: is_set_by_hand && !has_stream_ended,
        })
    }
}

impl<'r> GivenUp<'r> {
    /// Returns the first change after which a standby was not synchronous, if the wait ended with that change.
    fn find(run: &Run<'r>, phase: WaitingPhase<'_>, name: &'r str) -> Option<Self> {
        for (event, standbys) in run.of::<Option<Standbys>>(phase.primary) {
            let Some(standbys) = standbys else { continue };
            if event.boot_ns > phase.from && !synchronous(Some(standbys)).contains(&name) {
                let given_up = Self { name, event, has_stream_ended: !standbys.contains_key(name) };
                return phase.ends_near(run, event.boot_ns).then_some(given_up);
            }
        }
        None
    }
}

/// What would have shortened the wait.
enum Remedy {
    OpenPaths(ClosedPaths),
    LeaveStrictMode,
    ShorterSenderTimeout,
}

impl StandbyWait<'_> {
    fn remedy(&self, run: &Run<'_>) -> Option<Remedy> {
        match &self.awaited {
            Awaited::AnyStandby(_) => Some(self.remedy_in_strict_mode(run)),
            Awaited::Synchronous(silent) if silent.is_fixed_by_hand => None,
            Awaited::Synchronous(silent) => {
                // The stream went silent when commits first waited, which can be phases before this one.
                let first_wait =
                    run.phases.iter().find(|phase| phase.seen.state == PhaseState::WaitsForStandby);
                let timed_out = later(first_wait.map_or(self.phase.from, |phase| phase.from), SENDER_TIMEOUT);
                let helps = self.phase.to > later(timed_out, SLACK)
                    && can_choose_another(run, self.phase.primary, &silent.names, timed_out);
                helps.then_some(Remedy::ShorterSenderTimeout)
            }
        }
    }

    /// Proposes to open the paths of the standbys that could have been synchronous. Without such paths, only leaving strict mode helps.
    fn remedy_in_strict_mode(&self, run: &Run<'_>) -> Remedy {
        let at = self.phase.halfway();
        let nodes = run.evidence.nodes.iter();
        let eligible: Vec<_> =
            nodes.filter(|node| run.why_away(node, at).is_none() && may_be_synchronous(run, node)).collect();
        match run.closed(PathUse::Replication, at).from(&eligible).to(&[self.phase.primary]).some() {
            // Patroni chooses only a standby that has its member key.
            Some(streams) => Remedy::OpenPaths(streams.and(run.closed(PathUse::Store, at).from(&eligible))),
            None => Remedy::LeaveStrictMode,
        }
    }
}

/// Returns whether the primary could have made another standby synchronous at this moment. Without one, it would go on alone, and no
/// node could replace it.
fn can_choose_another(run: &Run<'_>, primary: &str, silent: &[&str], at: BootInstant) -> bool {
    let (view, closed) = (run.view(at), run.closed(PathUse::Replication, at));
    if view.etcd == Some(false) || !is_up_with_the_store(run, primary, at) {
        return false;
    }
    let Some(Some(streaming)) = view.replication.get(primary) else { return false };
    streaming.keys().any(|node| {
        run.evidence.nodes.contains(node)
            && !silent.contains(&node.as_str())
            && is_up_with_the_store(run, node, at)
            && !closed.has(node, primary)
            && may_be_synchronous(run, node)
    })
}

fn is_up_with_the_store(run: &Run<'_>, node: &str, at: BootInstant) -> bool {
    run.why_away(node, at).is_none() && run.closed_to_the_store(node, at).is_none()
}

/// The tags of a lab are known also if the cluster did not answer with its settings.
fn may_be_synchronous(run: &Run<'_>, node: &String) -> bool {
    let is_nosync = run.all::<Configured>().any(|(_, configured)| configured.nosync.contains(node))
        || run.environment.lab.iter().any(|lab| lab.tags.contains(&format!("{node}.nosync=true")));
    !is_nosync && !run.setup.nofailover.contains(node)
}

fn describe(wait: &StandbyWait<'_>, run: &Run<'_>) -> Cause {
    let WaitingPhase { primary, from, to, .. } = wait.phase;
    let what = format!("Commits waited for {}, although {primary} stayed the primary.", lasted(from, to));
    match &wait.awaited {
        Awaited::AnyStandby(event) => {
            let because = "No standby streamed, and `synchronous_mode_strict` forbids a commit without one.";
            let events = vec![run.witness(event, format!("no standby streams from {primary}"))];
            Cause::new("synchronous-strict", Subject::Outage, what, because.to_owned(), events)
                .holding(&[primary], from..to)
        }
        Awaited::Synchronous(silent) => {
            let events = silent.witnesses(primary, run);
            Cause::new(name::SYNCHRONOUS_STANDBY, Subject::Outage, what, silent.in_words(), events)
                .holding(&[primary], from..to)
        }
    }
}

impl SilentStandbys<'_> {
    fn in_words(&self) -> String {
        if self.is_fixed_by_hand {
            return "`synchronous_mode` is off, so Patroni does not adjust `synchronous_standby_names` to the standbys that are left.".to_owned();
        }
        match self.given_up {
            Some(GivenUp { name, has_stream_ended: false, .. }) => {
                format!("Commits waited for {name}, until Patroni removed it from the synchronous standbys.")
            }
            Some(GivenUp { name, has_stream_ended: true, .. }) => format!(
                "The standby was {name}, until its stream ended. A silent stream lasts for `wal_sender_timeout`."
            ),
            None => format!("The standby was {}.", self.names_in_words()),
        }
    }

    fn names_in_words(&self) -> String {
        in_a_row(self.names.iter().copied(), "or")
    }

    fn witnesses(&self, primary: &str, run: &Run<'_>) -> Vec<Witness> {
        let needs = format!("a commit on {primary} needs {}", self.names_in_words());
        let mut events = vec![run.witness(self.listed, needs)];
        if let Some(GivenUp { name, event, .. }) = self.given_up {
            events.push(run.witness(event, format!("{name} is no longer synchronous")));
        }
        if let Some(line) = self.reassignment {
            events.push(line.witness(run));
        }
        events
    }
}

fn advise(remedy: &Remedy, run: &Run<'_>) -> Option<Advice> {
    match remedy {
        Remedy::OpenPaths(paths) => paths.advice(),
        Remedy::LeaveStrictMode => {
            let effect = "lets the primary commit alone when it has no standby. Those writes are lost if it fails, too.";
            let varied = Varied { key: "synchronous_mode_strict", from: "true", to: "false" };
            command::advice(run, &varied, &[], effect)
        }
        Remedy::ShorterSenderTimeout => {
            let effect = "ends a silent stream sooner, so that Patroni chooses another standby. A standby that stalls for 10 s must connect again.";
            let from = run.setting(SENDER).unwrap_or("60s");
            command::advice(
                run,
                &Varied { key: SENDER, from, to: &format!("{SENDER_TIMEOUT}s") },
                &[],
                effect,
            )
        }
    }
}
