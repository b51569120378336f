//! Why acknowledged writes reached no standby, and what a crash would have lost.

use std::time::Duration;

use crate::causes::{Advice, Cause, ClosedPaths, Run, Subject, Witness, lasted, missing::Away};
use netsplit_base::clock::BootInstant;
use netsplit_history::{UnreplicatedTime, WaitEnd, put_back};
use netsplit_protocol::events::{PathUse, Standbys, WalReceiver};
use netsplit_spec::{accept::Limit, document::in_a_row};

/// Returns the cause for a system of which netsplit knows no setting.
pub(crate) fn cause(run: &Run<'_>) -> Option<Cause> {
    let found = Unreplicated::find(run)?;
    let cause = found.cause(run).advising(found.open_the_path(run));
    Some(if found.lasts_to_the_end_of_the_fault(run) { with_how_to_try_a_crash(cause) } else { cause })
}

/// A time without a standby that needs a reason.
pub struct Unreplicated<'r> {
    pub time: &'r UnreplicatedTime,
    /// The moment at which the obstacles are looked for.
    pub at: BootInstant,
    /// Each standby that could have had the writes, with what kept it from that.
    standbys: Vec<(&'r str, Obstacle)>,
    /// The other nodes, which do not count because they may not take over.
    nofailover: Vec<String>,
}

#[derive(Clone, PartialEq, Eq)]
enum Obstacle {
    /// Its machine or its server was away.
    Away(Away),
    ClosedPath,
    /// It streamed from this standby, which lacked the writes itself.
    Upstream(String),
    /// It did not stream, and a cut kept it from the DCS.
    WithoutDcs,
    /// It did not stream, and a cut stopped DNS queries.
    WithoutDns,
    NotStreaming,
    Unknown,
}

impl<'r> Unreplicated<'r> {
    /// Returns the worst such time, if it is harm or breaks a limit.
    pub fn find(run: &Run<'r>) -> Option<Self> {
        let time = run.history.replication.as_ref()?.worst()?;
        if !time.is_harm() && !run.breaks(Limit::UNREPLICATED, time.longest.length()) {
            return None;
        }
        // A stream can stay stalled for long after its cut, so the beginning shows the reason best.
        let at = time.longest.acknowledged + Duration::from_secs(1);
        let standbys =
            time.standbys.iter().map(|standby| (standby.as_str(), Obstacle::of(run, standby, time, at)));
        let nofailover = run.setup.nofailover.iter().filter(|node| **node != time.primary);
        Some(Self { time, at, standbys: standbys.collect(), nofailover: nofailover.cloned().collect() })
    }

    /// Returns whether the writes were still on the primary alone when the last fault ended. That is where `--then crash` stops the primary.
    pub(crate) fn lasts_to_the_end_of_the_fault(&self, run: &Run<'_>) -> bool {
        let Some((_, fault_end)) = run.history.fault else { return false };
        // A record without a revert or an action, such as a recording, has no moment for that crash.
        let Some(last_change) = put_back(&run.evidence.events) else { return false };
        let wait = self.time.longest;
        self.is_crash_untried(run) && (wait.acknowledged..=wait.until).contains(&fault_end.min(last_change))
    }

    /// Returns whether the primary kept its place, so that the run does not show what its crash would have lost.
    pub(crate) fn is_crash_untried(&self, run: &Run<'_>) -> bool {
        let wait = self.time.longest;
        let halfway = wait.acknowledged + wait.length() / 2;
        let is_away = |at| run.member_away(&self.time.primary, at).is_some();
        wait.end != WaitEnd::Promotion && !is_away(halfway) && !is_away(wait.until)
    }

    fn with(&self, obstacle: &Obstacle) -> Vec<&'r str> {
        self.standbys.iter().filter(|(_, own)| own == obstacle).map(|(standby, _)| *standby).collect()
    }

    fn closed_paths(&self, run: &Run<'_>) -> ClosedPaths {
        run.closed(PathUse::Replication, self.at)
            .from(&self.with(&Obstacle::ClosedPath))
            .to(&[&self.time.primary])
    }
}

impl Obstacle {
    fn of(run: &Run<'_>, standby: &str, time: &UnreplicatedTime, at: BootInstant) -> Self {
        if run.closed(PathUse::Replication, at).has(standby, &time.primary) {
            return Self::ClosedPath;
        }
        let halfway = time.longest.acknowledged + time.longest.length() / 2;
        if let Some(away) = run.member_away(standby, at).or_else(|| run.member_away(standby, halfway)) {
            return Self::Away(away.clone());
        }
        if let Some(node) = upstream_standby(run, standby, at).filter(|node| *node != time.primary) {
            return Self::Upstream(node);
        }
        let receiver = run.last::<Option<WalReceiver>>(standby, halfway).map(|(_, receiver)| *receiver);
        if matches!(receiver, Some(Some(WalReceiver::Streaming | WalReceiver::Hidden)) | None) {
            return Self::Unknown;
        }
        let mut cuts = run.history.layout.cuts.iter().filter(|cut| cut.from <= at);
        if cuts.any(|cut| run.closed_to_the_store(standby, cut.from).is_some()) {
            Self::WithoutDcs
        } else if run.stopped_look_ups(halfway).is_some() {
            Self::WithoutDns
        } else {
            Self::NotStreaming
        }
    }
}

/// Returns the node from which a standby last streamed, if that was a standby, too.
fn upstream_standby(run: &Run<'_>, standby: &str, at: BootInstant) -> Option<String> {
    let lists = run.all::<Option<Standbys>>().take_while(|(event, _)| event.boot_ns <= at);
    let (event, _) =
        lists.filter(|(_, list)| list.as_ref().is_some_and(|list| list.contains_key(standby))).last()?;
    let (node, view) = (event.node.clone()?, run.view(event.boot_ns));
    view.inside.get(&node)?.as_ref()?.in_recovery.then_some(node)
}

impl Unreplicated<'_> {
    /// Returns the advice to open the closed paths, if there are any.
    pub(crate) fn open_the_path(&self, run: &Run<'_>) -> Option<Advice> {
        self.closed_paths(run).advice()
    }

    /// Returns the cause in words, without advice.
    pub fn cause(&self, run: &Run<'_>) -> Cause {
        let UnreplicatedTime { primary, longest, .. } = self.time;
        let what = format!(
            "No standby received the writes of {primary} for {}, from {} on.",
            lasted(longest.acknowledged, longest.until),
            run.when(longest.acknowledged)
        );
        let acknowledged = Witness {
            line: longest.line,
            at_s: run.zero.seconds(longest.acknowledged),
            shows: format!("{primary} acknowledges the write that waits longest for a standby"),
        };
        Cause::new("unreplicated", Subject::Replication, what, String::new(), vec![acknowledged])
            .with_lines(self.reasons(run))
            .holding(&[primary], longest.acknowledged..longest.until)
    }

    /// Returns a sentence for each kind of obstacle.
    fn reasons(&self, run: &Run<'_>) -> Vec<String> {
        let mut sentences = Vec::new();
        if let Some(paths) = self.closed_paths(run).some() {
            sentences.push(format!(
                "{} the WAL of {} {}.",
                paths.who_needs(),
                self.time.primary,
                paths.on_ports()
            ));
        }
        for (standby, obstacle) in &self.standbys {
            match obstacle {
                Obstacle::Away(how) => sentences.push(format!("{how}.")),
                Obstacle::Upstream(node) => sentences.push(format!("{standby} gets its WAL through {node}.")),
                _ => {}
            }
        }
        for (obstacle, words) in [
            (Obstacle::WithoutDcs, "did not stream after a cut had closed the path to the DCS"),
            (Obstacle::WithoutDns, "did not stream while a cut stopped the queries to DNS"),
            (Obstacle::NotStreaming, "did not stream"),
            (Obstacle::Unknown, "fell behind, and netsplit knows no cause"),
        ] {
            let standbys = self.with(&obstacle);
            if !standbys.is_empty() {
                sentences.push(format!("{} {words}.", in_a_row(standbys, "and")));
            }
        }
        for node in &self.nofailover {
            sentences.push(format!("{node} does not count, because it may not take over."));
        }
        if self.has_no_standby_left() {
            sentences.push("No standby was left.".to_owned());
        }
        sentences
    }

    /// Returns whether the primary had no standby that counts, or has lost its only one. A standby that only lags is not lost.
    fn has_no_standby_left(&self) -> bool {
        match self.standbys.as_slice() {
            [] => true,
            [(_, obstacle)] => !matches!(obstacle, Obstacle::Unknown | Obstacle::Upstream(_)),
            _ => false,
        }
    }
}

fn with_how_to_try_a_crash(cause: Cause) -> Cause {
    cause.with_lines(["To try a crash at that point, repeat the command with `--then crash`.".to_owned()])
}
