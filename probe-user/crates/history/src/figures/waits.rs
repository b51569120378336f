//! One client's longest wait for an acknowledgement: how long it was, how it ended, and whether it is exact.

use std::time::Duration;

use super::{Figure, basis::OutageBasis, hidden::HiddenOutage};
use crate::{ClientHistory, History, Outage, OutageEnd, WRITE_PAUSE, Zero, milliseconds};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::GapCause;
use netsplit_spec::{
    clients::{Does, Session},
    document::Patience,
};

/// A gap leaves a figure exact if it can make it longer by only this much.
const NEGLIGIBLE: Duration = Duration::from_millis(500);

/// A client's longest wait for an acknowledgement.
pub(super) struct Longest {
    pub(super) figure: Figure,
    /// The longest that it can have been, in seconds. `None` if there is no such bound.
    pub(super) at_most: Option<f64>,
    /// How it ended, or another outage that the cluster did not end. `None` if writes were not seen to stop.
    pub(super) end: Option<OutageEnd>,
    /// Whether that end is the reason why the figure is a lower bound.
    pub(super) is_cut_short: bool,
}

/// Returns whether the client writes to whichever node leads.
pub(super) fn is_on_a_route(client: &ClientHistory) -> bool {
    !client.is_beside() && client.plan.as_ref().is_none_or(|plan| plan.does == Does::Write)
}

/// Returns the wait that is the RTO: the longest one from the first fault on, of the clients that count.
pub fn longest_wait(history: &History, zero: Zero) -> Option<(&ClientHistory, Session, Outage)> {
    let counted = history.behind_the_rto().rev().filter(|it| is_on_a_route(it));
    let waits = counted.flat_map(|it| it.waits().into_iter().map(move |(session, wait)| (it, session, wait)));
    waits.filter(|(.., wait)| wait.seen_until > history.start(zero)).max_by_key(|(.., wait)| wait.length())
}

/// Returns the client's longest wait for an acknowledgement from the first fault on. Returns `None` if it has no outage, or had no turn to write.
pub(super) fn outage(client: &ClientHistory, history: &History, zero: Zero) -> Option<Longest> {
    if !is_on_a_route(client) && !history.is_meant_to_serve(client) {
        return None;
    }
    if let Some(waits) = Waits::since(history.start(zero), client, history) {
        return Some(waits.measure());
    }
    let why = match &client.unseen {
        Some(why) => OutageBasis::NeverSeen { why },
        // The client works, but has had no turn to write since the fault began.
        None if client.plan.is_some() && client.acknowledged().next().is_some() => return None,
        None => OutageBasis::NeverAcknowledged,
    };
    Some(Longest { figure: Figure::unmeasured(why), at_most: None, end: None, is_cut_short: false })
}

/// One time that a session waited for an acknowledgement, however short.
#[derive(Clone, Copy)]
struct Wait {
    session: Session,
    time: Outage,
}

/// The waits of one client from the first fault on. There is at least one.
struct Waits<'h> {
    client: &'h ClientHistory,
    history: &'h History,
    /// The beginning of the first fault.
    start: BootInstant,
    all: Vec<Wait>,
    longest: Wait,
}

/// How the outages of one client ended.
struct Ending {
    /// The value for [`Longest::end`].
    end: Option<OutageEnd>,
    /// An outage that the cluster had not ended when the run or its steps did. It might have become the longest one.
    unfinished: Option<Outage>,
    /// Whether the cluster ended the longest outage, but a revert ended another one.
    is_another_cut_short: bool,
}

impl<'h> Waits<'h> {
    /// Returns `None` if the client did not wait after `start`.
    fn since(start: BootInstant, client: &'h ClientHistory, history: &'h History) -> Option<Self> {
        let waits = client.waits().into_iter().map(|(session, time)| Wait { session, time });
        let all: Vec<_> = waits.filter(|wait| wait.time.seen_until > start).collect();
        let longest = *all.iter().max_by_key(|wait| wait.time.length())?;
        Some(Self { client, history, start, all, longest })
    }

    /// Makes the figure. Its value is always the longest wait. It is only a lower bound if a gap can hide a longer outage, or if netsplit
    /// cut an outage short.
    fn measure(&self) -> Longest {
        let seconds = self.longest.time.seconds();
        let ending = self.ending();
        let hidden = self.longer_hidden_outage();
        if let Some(why) = self.why_unbounded(&ending, hidden) {
            let is_cut_short = matches!(why, OutageBasis::CutShort { .. });
            return Longest {
                figure: Figure::at_least(seconds, why),
                at_most: None,
                end: ending.end,
                is_cut_short,
            };
        }

        let needed_revert = ending.is_another_cut_short || self.has_revert_in_longest();
        let end = ending.end;
        let upper_bound = hidden.and_then(|hidden| hidden.at_most).unwrap_or(self.longest.time.length());
        let at_most = Some(milliseconds(upper_bound.as_secs_f64()));
        if let Some(HiddenOutage { gap, .. }) = hidden
            && upper_bound >= WRITE_PAUSE
        {
            let why = OutageBasis::LongGap { at_most_s: upper_bound.as_secs_f64(), gap };
            // An outage that a gap hides may have lasted until the revert, too.
            let is_unbounded = needed_revert || self.has_long_gap_at_a_revert();
            let figure = Figure::at_least(seconds, why);
            return Longest { figure, at_most: at_most.filter(|_| !is_unbounded), end, is_cut_short: false };
        }
        if needed_revert && let Some(cause) = &end {
            let figure = Figure::at_least(seconds, OutageBasis::CutShort { end: cause });
            return Longest { figure, at_most: None, end, is_cut_short: true };
        }
        Longest {
            figure: Figure::exactly(seconds, OutageBasis::LongestWait),
            at_most,
            end,
            is_cut_short: false,
        }
    }

    /// Returns the outage that a gap can hide, unless it is hardly longer than the longest wait.
    fn longer_hidden_outage(&self) -> Option<HiddenOutage<'h>> {
        let hidden = HiddenOutage::longest(self.client, self.start)?;
        match hidden.at_most {
            Some(most) if most <= self.longest.time.length() + NEGLIGIBLE => None,
            _ => Some(hidden),
        }
    }

    /// Returns why an outage can have had any length: a gap hides its end, or the cluster had not ended it.
    fn why_unbounded<'a>(
        &self,
        ending: &'a Ending,
        hidden: Option<HiddenOutage<'a>>,
    ) -> Option<OutageBasis<'a>> {
        if let Some(HiddenOutage { at_most: None, gap }) = hidden {
            return Some(match gap.cause {
                GapCause::NoAnswer => OutageBasis::BehindCut { gap },
                _ => OutageBasis::EndUnseen { gap },
            });
        }
        let (unfinished, end) = (ending.unfinished?, ending.end.as_ref()?);
        let is_later = self.longest.time.end.is_some_and(|longest_end| longest_end <= unfinished.begin);
        Some(if is_later { OutageBasis::LaterCutShort { end } } else { OutageBasis::CutShort { end } })
    }

    /// Finds the end to report. That of an unfinished outage comes first, then that of the longest one. If the cluster ended the longest
    /// outage, the end of one that needed help takes its place.
    fn ending(&self) -> Ending {
        let unfinished = self.unfinished();
        let end = match unfinished {
            Some(outage) => Some(OutageEnd::of(outage, self.client, self.history)),
            None => self.end_of_longest(),
        };
        if end == Some(OutageEnd::Cluster)
            && let Some(with_help) = self.first_end_with_help()
        {
            let is_another_cut_short = with_help.includes(&OutageEnd::Revert);
            return Ending { end: Some(with_help), unfinished, is_another_cut_short };
        }
        Ending { end, unfinished, is_another_cut_short: false }
    }

    /// Returns an outage that lasted when the run ended, or else when the clean-up began. A write that is in flight for a moment is none.
    fn unfinished(&self) -> Option<Outage> {
        if let Some(endless) = self.all.iter().find(|wait| wait.time.end.is_none() && wait.time.is_stop()) {
            return Some(endless.time);
        }
        let clean_up = self.history.clean_up?;
        let lasting = self
            .all
            .iter()
            .find(|wait| wait.time.lasts_at(clean_up) && !self.is_one_slow_connection(wait))?;
        Some(lasting.time)
    }

    /// Returns `None` if the longest wait was too short to be an outage.
    fn end_of_longest(&self) -> Option<OutageEnd> {
        let outage = self.longest.time;
        if !outage.is_stop() {
            return None;
        }
        if self.is_one_slow_connection(&self.longest) {
            return Some(OutageEnd::without_help(outage, self.history));
        }
        Some(OutageEnd::of(outage, self.client, self.history))
    }

    /// Returns the end of the first outage that a revert or a step has ended. Writes must have stopped before that revert or step.
    fn first_end_with_help(&self) -> Option<OutageEnd> {
        for wait in self.all.iter().filter(|wait| wait.time.is_stop()) {
            let Some(last) = self.history.interventions_before(wait.time.seen_until).pop() else { continue };
            if last.at.since(wait.time.begin) < WRITE_PAUSE || self.is_one_slow_connection(wait) {
                continue;
            }
            let end = OutageEnd::of(wait.time, self.client, self.history);
            if end.needed_help() {
                return Some(end);
            }
        }
        None
    }

    /// Returns whether the longest wait is an outage that a revert can have shortened.
    fn has_revert_in_longest(&self) -> bool {
        let outage = self.longest.time;
        let end = outage.end.unwrap_or(outage.seen_until);
        outage.is_stop()
            && self.history.reverts.iter().any(|at| outage.begin < *at && *at <= end)
            && !self.is_one_slow_connection(&self.longest)
    }

    /// Returns whether the client had a long gap at a revert or at the clean-up, just after one, or just before its wait at that time.
    fn has_long_gap_at_a_revert(&self) -> bool {
        self.history.reverts.iter().chain(&self.history.clean_up).any(|&at| {
            let wait = self.all.iter().find(|wait| (wait.time.begin..wait.time.seen_until).contains(&at));
            let since = wait.map_or(at, |wait| wait.time.begin - NEGLIGIBLE);
            self.client.gaps.iter().any(|gap| gap.is_long() && gap.overlaps(since, at + WRITE_PAUSE))
        })
    }

    /// Returns whether a wait is a single connection that gave up on a host, and succeeded with another. A revert does not shorten that.
    fn is_one_slow_connection(&self, wait: &Wait) -> bool {
        let gives_up = self.client.plan.as_ref().is_some_and(|plan| plan.timeout != Patience::NEVER);
        let mut writes = self.client.writes_of(wait.session);
        gives_up
            && wait.session == Session::New
            && writes.any(|write| write.begin == wait.time.begin && Some(write.end) == wait.time.end)
    }
}
