//! A stream of WAL that stays stalled after its cut has ended, because TCP waits for its next retransmission.

use std::time::Duration;

use crate::causes::{Advice, Cause, Run, Subject, Witness, earlier, lasted};
use netsplit_base::clock::BootInstant;
use netsplit_history::Stall;
use netsplit_protocol::events::{InsideState, PathUse, Reverted, WalReceiver};
use netsplit_spec::{document::in_a_row, policy::Action};

pub(crate) const NAME: &str = "slow-stream";

/// A shorter time can be a standby's own pause between two attempts to connect, which is 5 s.
const SHORTEST: Duration = Duration::from_secs(6);

/// The proposed timeout of both ends of a stream.
pub(crate) const STREAM_TIMEOUT: Duration = Duration::from_secs(10);

/// Returns the cause for a system whose labs cannot measure the advice.
pub(crate) fn cause(run: &Run<'_>) -> Option<Cause> {
    let streams = SlowStreams::find(run)?;
    Some(streams.cause(run).advising(Some(shorter_timeouts())))
}

/// The standbys whose streams stood still long after a revert, although both ends ran all the time.
pub(crate) struct SlowStreams<'r> {
    standbys: Vec<&'r str>,
    /// When the last cut ended.
    revert: BootInstant,
    /// The stall that lasted longest.
    last: Stall,
}

impl<'r> SlowStreams<'r> {
    pub(crate) fn find(run: &Run<'r>) -> Option<Self> {
        let revert = run.all::<Reverted>().next_back()?.0.boot_ns;
        let leader = run.evidence.last.holder()?;
        // A reset ends a stream, so there is nothing to send again.
        let closed = run
            .closed(PathUse::Replication, earlier(revert, 2))
            .only(|path| path.closed_by != Some(Action::Reset) && path.hindered_by.is_none());
        let mut streams = Vec::new();
        for standby in &run.evidence.nodes {
            if closed.has(standby, leader)
                && let Some(stall) = stall_by_tcp(run, standby, leader, revert)
            {
                streams.push(SlowStream { standby, stall });
            }
        }
        // A stream that is still silent matters more than one that has resumed.
        if streams.iter().any(SlowStream::is_still_silent) {
            streams.retain(SlowStream::is_still_silent);
        }
        let last = streams.iter().max_by_key(|stream| stream.stall.until)?.stall;
        Some(Self { standbys: streams.iter().map(|stream| stream.standby).collect(), revert, last })
    }
}

/// The stalled stream of one standby.
struct SlowStream<'r> {
    standby: &'r str,
    stall: Stall,
}

impl SlowStream<'_> {
    fn is_still_silent(&self) -> bool {
        !self.stall.has_ended
    }
}

/// Returns the stall of a standby's stream at the revert, if it went on for long, and only TCP's pause explains that.
fn stall_by_tcp(run: &Run<'_>, standby: &str, leader: &str, revert: BootInstant) -> Option<Stall> {
    let stall = run.history.wal.stall_at(standby, leader, revert)?;
    let is_by_tcp = stall.until.since(revert) >= SHORTEST
        && (stall.has_ended || can_still_resume(run, standby, stall, revert))
        && run.evidence.last.serves(standby)
        && !has_restarted(run, standby, stall)
        && !has_restarted(run, leader, stall);
    is_by_tcp.then_some(stall)
}

/// Returns whether TCP explains a stream that was silent to the end: it kept its connection, and was not silent for longer than it was cut.
fn can_still_resume(run: &Run<'_>, standby: &str, stall: Stall, revert: BootInstant) -> bool {
    let has_broken = run.of::<Option<WalReceiver>>(standby).any(|(event, receiver)| {
        event.boot_ns >= stall.since && *receiver == Some(WalReceiver::NotStreaming)
    });
    !has_broken && stall.until.since(revert) <= revert.since(stall.since) + SHORTEST
}

/// Returns whether a node's PostgreSQL stopped, or changed its role or its timeline, during a stall.
fn has_restarted(run: &Run<'_>, node: &str, stall: Stall) -> bool {
    let states =
        run.of::<InsideState>(node).filter(|(_, state)| !matches!(state, InsideState::Unseen { .. }));
    let mut earlier_state = None;
    for (event, state) in states.take_while(|(event, _)| event.boot_ns <= stall.until) {
        if event.boot_ns >= earlier(stall.since, 2) && earlier_state != Some(state) {
            return true;
        }
        earlier_state = Some(state);
    }
    false
}

fn shorter_timeouts() -> Advice {
    let setting = format!("wal_receiver_timeout={}s", STREAM_TIMEOUT.as_secs());
    Advice { setting, effect: SlowStreams::effect(), command: None }
}

impl SlowStreams<'_> {
    /// Returns the cause in words, without advice.
    pub(crate) fn cause(&self, run: &Run<'_>) -> Cause {
        let standbys = in_a_row(self.standbys.iter().copied(), "and");
        let time = lasted(self.revert, self.last.until);
        let (what, seen, shows) = if self.last.has_ended {
            let what = format!("{standbys} received WAL again only {time} after the cut had ended.");
            (what, self.last.until, "the last of these standbys receives WAL")
        } else {
            let what = format!("{standbys} had still received no WAL {time} after the cut had ended.");
            (what, self.last.since, "one of these standbys reports its last position")
        };
        let because = "TCP doubles its pause after each lost attempt, so it can need as long as the cut to resume a stream.";
        let witness = Witness { line: self.last.line, at_s: run.zero.seconds(seen), shows: shows.to_owned() };
        Cause::new(NAME, Subject::Recovery, what, because.to_owned(), vec![witness])
            .holding(&self.standbys, self.last.since..self.last.until)
    }

    /// Returns what the proposed timeouts do, and what they cost.
    pub(crate) fn effect() -> String {
        let seconds = STREAM_TIMEOUT.as_secs();
        format!(
            "with `wal_sender_timeout={seconds}s` ends a silent stream, so that the standby connects again. \
             It also ends a stream that only stalls for {seconds} s. New connections back off, too, unless \
             `net.ipv4.tcp_syn_retries` is low."
        )
    }
}
