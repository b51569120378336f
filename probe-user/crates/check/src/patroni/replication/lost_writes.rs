//! Acknowledged writes that were lost in a failover to a node that was on an older timeline, or for which commits had not waited.

use super::SENDER;
use crate::{
    causes::{Advice, Cause, ClosedPaths, Lost, Run, Subject, Takeover, earlier, name, synchronous},
    patroni::command::{self, Varied},
};
use netsplit_protocol::events::{Event, InsideState, PathUse, Standbys};

pub(crate) const COMMIT: &str = "postgresql.parameters.synchronous_commit";

pub(crate) fn lost(run: &Run<'_>, lost: &Lost<'_>) -> Option<Cause> {
    let facts = LossInFailover::find(run, lost)?;
    Some(describe(&facts, lost, run).advising(advise(facts.remedy(), run)))
}

/// A failover that lost acknowledged writes, for a reason that a setting of Patroni changes.
struct LossInFailover<'r> {
    failover: Failover<'r>,
    reason: Reason<'r>,
}

#[derive(Clone, Copy)]
struct Failover<'r> {
    /// The node that acknowledged the writes.
    old: &'r str,
    /// The node that took over without them.
    new: &'r str,
    /// The event in which `new` takes the leader key.
    event: &'r Event,
}

/// Why the new primary lacked the writes.
enum Reason<'r> {
    /// It had never followed the old primary.
    OlderTimeline,
    /// Synchronous mode was on, but `synchronous_commit` had this value, with which a commit waits for no standby.
    LocalCommit(&'r str),
    Asynchronous {
        /// The last event that shows the new primary as a standby of the old one.
        streamed: Option<&'r Event>,
        /// The value of `synchronous_commit`, if a commit would not wait in synchronous mode either.
        local_commit: Option<&'r str>,
        /// The closed paths that kept the WAL from the new primary.
        closed_stream: Option<ClosedPaths>,
    },
}

/// A report of the old primary that lists the new one among its standbys.
#[derive(Clone, Copy)]
struct Stream<'r> {
    event: &'r Event,
    standbys: &'r Standbys,
}

impl<'r> LossInFailover<'r> {
    fn find(run: &Run<'r>, lost: &'r Lost<'_>) -> Option<Self> {
        let (old, new) = (lost.node.as_deref()?, lost.successor.as_deref()?);
        if old == new {
            return None;
        }
        let at = lost.takeover?.at;
        let takeovers = run.takeovers();
        let event = takeovers.iter().find(|takeover| takeover.event.boot_ns == at)?.event;
        let failover = Failover { old, new, event };
        Some(Self { failover, reason: failover.reason(run, &takeovers)? })
    }
}

impl<'r> Failover<'r> {
    /// Returns `None` if commits waited for a standby, or if that is not known.
    fn reason(self, run: &Run<'r>, takeovers: &[Takeover<'_>]) -> Option<Reason<'r>> {
        let stream = self.last_stream(run);
        if self.is_to_an_older_timeline(run, stream, takeovers) {
            return Some(Reason::OlderTimeline);
        }
        let local_commit = local_commit(run);
        if run.setup.synchronous == Some(true) {
            return local_commit.map(Reason::LocalCommit);
        }
        let was_asynchronous = match stream {
            Some(stream) => synchronous(Some(stream.standbys)).is_empty(),
            None => run.setup.synchronous == Some(false),
        };
        if !was_asynchronous {
            return None;
        }
        let streamed = stream.map(|stream| stream.event);
        Some(Reason::Asynchronous { streamed, local_commit, closed_stream: self.closed_stream(run) })
    }

    /// Returns the last such report before the failover.
    fn last_stream(self, run: &Run<'r>) -> Option<Stream<'r>> {
        for (event, standbys) in run.of::<Option<Standbys>>(self.old).rev() {
            if event.boot_ns < self.event.boot_ns
                && let Some(standbys) = standbys
                && standbys.contains_key(self.new)
            {
                return Some(Stream { event, standbys });
            }
        }
        None
    }

    /// Returns whether the new primary has not streamed from the old one since that was promoted, and was on an older timeline.
    fn is_to_an_older_timeline(
        self,
        run: &Run<'_>,
        stream: Option<Stream<'_>>,
        takeovers: &[Takeover<'_>],
    ) -> bool {
        let promotion_of_old = takeovers
            .iter()
            .rfind(|takeover| takeover.new == self.old && takeover.event.boot_ns < self.event.boot_ns);
        let has_followed = match (stream, promotion_of_old) {
            (Some(stream), Some(promotion)) => promotion.event.boot_ns <= stream.event.boot_ns,
            (Some(_), None) => true,
            (None, _) => false,
        };
        if has_followed {
            return false;
        }
        // A node that was down reports no timeline. An earlier leader that never followed its successor is still on the older one.
        if promotion_of_old.is_some_and(|promotion| promotion.old == self.new) {
            return true;
        }
        match (self.last_timeline(run, self.new), self.last_timeline(run, self.old)) {
            (Some(of_new), Some(of_old)) => of_new < of_old,
            _ => false,
        }
    }

    /// Returns the last timeline that a node reported before the failover.
    fn last_timeline(self, run: &Run<'_>, node: &str) -> Option<u32> {
        run.of::<InsideState>(node).rev().find_map(|(event, state)| match state {
            InsideState::Answers(inside) if event.boot_ns < self.event.boot_ns => Some(inside.timeline),
            _ => None,
        })
    }

    /// Returns the closed paths from the new primary to the old one just before the outage.
    fn closed_stream(self, run: &Run<'_>) -> Option<ClosedPaths> {
        // If the old primary is still up, the phases of the outage name the cut.
        if !run.is_patroni_away(self.old, self.event.boot_ns) {
            return None;
        }
        let before_the_outage = earlier(run.outage()?.begin, 1);
        run.closed(PathUse::Replication, before_the_outage).from(&[self.new]).to(&[self.old]).some()
    }
}

/// Returns the value of `synchronous_commit`, if it lets a commit return without a standby.
pub(crate) fn local_commit<'r>(run: &Run<'r>) -> Option<&'r str> {
    let value = run.setting(COMMIT)?;
    matches!(value.to_lowercase().as_str(), "local" | "off" | "false" | "no" | "0").then_some(value)
}

/// The setting that would have kept the writes.
#[derive(Clone, Copy)]
enum Remedy<'r> {
    CheckTimeline,
    /// Change `synchronous_commit` from this value to `on`.
    SynchronousCommit(&'r str),
    SynchronousMode {
        /// The value of `synchronous_commit`, if that has to change, too.
        local_commit: Option<&'r str>,
    },
}

impl<'r> LossInFailover<'r> {
    fn remedy(&self) -> Remedy<'r> {
        match self.reason {
            Reason::OlderTimeline => Remedy::CheckTimeline,
            Reason::LocalCommit(value) => Remedy::SynchronousCommit(value),
            Reason::Asynchronous { local_commit, .. } => Remedy::SynchronousMode { local_commit },
        }
    }
}

fn describe(facts: &LossInFailover<'_>, lost: &Lost<'_>, run: &Run<'_>) -> Cause {
    let Failover { old, new, event } = facts.failover;
    let mut events = lost.witnesses(run);
    events.push(run.witness(event, format!("{new} takes the leader key")));
    let (name, because) = match &facts.reason {
        Reason::OlderTimeline => (
            name::OLDER_TIMELINE,
            format!("{new} had never followed {old}, so it was on an older WAL timeline."),
        ),
        Reason::LocalCommit(value) => (
            name::LOCAL_COMMIT,
            format!("`synchronous_commit` is `{value}`, so {old} did not wait for its synchronous standby."),
        ),
        Reason::Asynchronous { streamed, closed_stream, .. } => {
            if let Some(event) = streamed {
                events.push(run.witness(event, format!("{new} is an asynchronous standby of {old}")));
            }
            let mut because = format!("Replication is asynchronous, so {old} did not wait for a standby.");
            if let Some(paths) = closed_stream {
                because = format!("{because} {new} needs its WAL {}.", paths.on_ports());
            }
            (name::ASYNCHRONOUS_REPLICATION, because)
        }
    };
    Cause::new(name, Subject::LostWrites, lost.what(), because, events)
        .holding(&[old, new], run.zero.at..event.boot_ns)
}

fn advise(remedy: Remedy<'_>, run: &Run<'_>) -> Option<Advice> {
    match remedy {
        Remedy::CheckTimeline => {
            let effect = "keeps a node on an older timeline from taking over. Clients then cannot write until a newer node is back.";
            let from = run.setting("check_timeline").unwrap_or("false");
            command::advice(run, &Varied { key: "check_timeline", from, to: "true" }, &[], effect)
        }
        Remedy::SynchronousCommit(from) => {
            let effect =
                format!("makes each commit wait for the synchronous standby. {}", price_of_waiting(run));
            command::advice(run, &Varied { key: COMMIT, from, to: "on" }, &[], &effect)
        }
        Remedy::SynchronousMode { local_commit } => {
            let mut effect = "makes each commit wait for the standby that may take over.".to_owned();
            let mut with = Vec::new();
            if let Some(value) = local_commit {
                effect = format!("{effect} It needs `synchronous_commit=on`, which is `{value}` now.");
                with.push(format!("{COMMIT}=on"));
            }
            let effect = format!("{effect} {}", price_of_waiting(run));
            command::advice(
                run,
                &Varied { key: "synchronous_mode", from: "false", to: "true" },
                &with,
                &effect,
            )
        }
    }
}

fn price_of_waiting(run: &Run<'_>) -> String {
    let timeout = match run.setting(SENDER) {
        Some(value) => format!("`wal_sender_timeout={value}`"),
        None => "60 s".to_owned(),
    };
    format!("Commits take one more round trip, and hang for up to {timeout} if it goes silent.")
}
