//! Expectations about the outages of one client.

use std::time::Duration;

use super::{Evaluation, Evidence, ExpectationVerdict, Window};
use crate::Expression;
use netsplit_base::clock::{BootInstant, in_seconds};
use netsplit_history::{
    ClientHistory, Outage, OutageEnd, Stops, WRITE_PAUSE, at_most as hidden_outage, longest_wait, put_back,
    setup,
};
use netsplit_protocol::events::Watched;
use netsplit_spec::clients::APP;

/// How long the client can take to give up a write, if it tries several hosts.
const LAST_ATTEMPT: Duration = Duration::from_secs(10);

/// One client, as an expectation judges it.
pub(super) struct Writer<'e> {
    evidence: &'e Evidence<'e>,
    /// It has only the session that waited longest. Its pauses are among its gaps, because its writes have not gone on then.
    client: ClientHistory,
    /// What shows its writes.
    source: [Watched; 1],
    /// Whether the expectation names no other client than the default.
    is_default: bool,
    stops: Stops,
    /// All its outages, in order. Of one that gaps divide, this has the first part.
    outages: Vec<Outage>,
}

impl<'e> Writer<'e> {
    pub(super) fn new(evidence: &'e Evidence<'e>, client: &ClientHistory, is_default: bool) -> Self {
        let session = client.longest_waiting_session();
        let mut client = client.clone();
        client.writes.retain(|write| session.is_none_or(|session| write.session == session));
        client.gaps.append(&mut client.pauses);
        let stops = evidence.zero.map_or_default(|zero| Stops::find(&client, &evidence.history, zero));
        let mut outages = client.stops();
        outages.dedup_by_key(|part| part.end);
        Self { evidence, source: [Watched::Client(client.name.clone())], client, is_default, stops, outages }
    }

    /// Checks that writes stopped within the window, and for at most this long. Each of the two conditions is optional.
    pub(super) fn stop(&self, window: Option<&Window>, at_most: Option<&Expression>) -> Evaluation {
        let stopped = window.map(|window| self.stop_within(window));
        let lasted = at_most.map(|at_most| self.stop_for_at_most(at_most));
        match (stopped, lasted) {
            (Some(stopped), Some(lasted)) if stopped.verdict == ExpectationVerdict::Pass => Evaluation {
                expected: format!("{}, and {}", stopped.expected, lasted.expected),
                observed: format!("{}, {}", stopped.observed, lasted.observed),
                ..lasted
            },
            (Some(stopped), _) => stopped,
            (None, Some(lasted)) => lasted,
            (None, None) => Evaluation::unknown("writes stop", "the expectation has no bound"),
        }
    }

    /// Checks that writes stopped within the window. A short gap and a short wait beside it can be a stop together.
    fn stop_within(&self, window: &Window) -> Evaluation {
        let found = self.judge_first(window, "writes stop", |from| self.first_stop(from));
        let (ExpectationVerdict::Fail, Ok(bounds)) = (found.verdict, window.bounds("", self.evidence)) else {
            return found;
        };
        let mut client = self.client.clone();
        client.gaps.retain(|gap| gap.since < bounds.to());
        match hidden_outage(&client, bounds.earliest()) {
            Some((most, gap))
                if window.not_before.is_none() && most.is_none_or(|most| most >= WRITE_PAUSE) =>
            {
                Evaluation::unknown(found.expected, format!("unknown: {}", self.evidence.in_words(gap)))
            }
            _ => found,
        }
    }

    /// Returns when writes first stopped in a window that begins at `from`.
    ///
    /// An attempt that meets the cut began a moment before its packet did. So such an outage belongs to the window, and counts from its beginning.
    fn first_stop(&self, from: BootInstant) -> Option<BootInstant> {
        if let (Some(zero), Some(first)) = (self.evidence.zero, self.stops.first)
            && (from <= zero.at || first.begin >= from)
        {
            return Some(first.begin.max(from));
        }
        let next = self.outages.iter().find(|outage| from.since(outage.begin) < WRITE_PAUSE)?;
        Some(next.begin.max(from))
    }

    /// Checks that the longest outage is no longer than this.
    fn stop_for_at_most(&self, at_most: &Expression) -> Evaluation {
        let what = "writes stop for at most";
        let limit = match self.evidence.span(at_most) {
            Ok(span) => span,
            Err(why) => return Evaluation::unknown(format!("{what} {at_most}"), why),
        };
        let expected = format!("{what} {:.1} s", limit.as_secs_f64());
        if let Some(unknown) = self.without_writes(&expected) {
            return unknown;
        }
        let decided = self.stops.first.map(|first| first.end.unwrap_or(first.begin));
        let mut found = match self.stops.longest {
            None => Evaluation::met(true, expected, never_stopped()),
            Some(longest) => self
                .compare_longest_outage(longest.seconds(), limit, expected)
                .at(decided.and_then(|at| self.evidence.seconds(at))),
        };
        if found.verdict == ExpectationVerdict::Pass
            && let Some(since) = self.waits_since()
        {
            found = found.open(self.evidence, since + limit + LAST_ATTEMPT);
        }
        self.unless_longer_hidden(limit, found)
    }

    /// Compares the longest outage with its limit. An outage within the limit proves nothing if one is not over, or if the clean-up ended one.
    fn compare_longest_outage(&self, longest_s: f64, limit: Duration, expected: String) -> Evaluation {
        let observed = format!("{longest_s:.1} s without a write");
        let is_within_limit = longest_s <= limit.as_secs_f64();
        if let Some(open) = self.outages.last().filter(|last| last.end.is_none()) {
            let observed = format!("{observed}, and {}", OutageEnd::Nothing);
            if !is_within_limit {
                return Evaluation::met(false, expected, observed);
            }
            return Evaluation::unknown(expected, observed)
                .open(self.evidence, open.begin + limit + LAST_ATTEMPT);
        }
        if is_within_limit
            && let Some(clean_up) = self.evidence.history.clean_up
            && self.outages.iter().any(|outage| outage.lasts_at(clean_up))
        {
            return Evaluation::unknown(expected, format!("{observed}, but {}", OutageEnd::CleanUp));
        }
        Evaluation::met(is_within_limit, expected, observed)
    }

    /// Returns since when the client may be in an outage that the record does not show yet. A write that hangs has no event.
    fn waits_since(&self) -> Option<BootInstant> {
        let Evidence { events, first_cut, revert, end, .. } = self.evidence;
        let (last, acknowledged) = (self.client.writes.last()?.end, self.client.acknowledged().last()?.end);
        let fault = (*first_cut).max(put_back(events).filter(|at| Some(*at) != *revert));
        let is_quiet = end.since(last) > WRITE_PAUSE / 2;
        (acknowledged < last || Some(acknowledged) < fault || is_quiet).then_some(acknowledged)
    }

    /// Takes back that no outage was longer than the limit, if a gap of the client can hide one.
    fn unless_longer_hidden(&self, limit: Duration, found: Evaluation) -> Evaluation {
        let evidence = self.evidence;
        let Some(zero) = evidence.zero.filter(|_| found.verdict == ExpectationVerdict::Pass) else {
            return found;
        };
        match hidden_outage(&self.client, evidence.history.start(zero)) {
            Some((most, gap)) if most.is_none_or(|most| most > limit.max(WRITE_PAUSE)) => {
                let why = format!("unknown: the client was not seen all the time: {}", gap.why);
                let long =
                    evidence.hidden(&self.source, &found.expected, gap.since, gap.end().min(evidence.end));
                long.unwrap_or_else(|| Evaluation::unknown(found.expected, why))
            }
            _ => found,
        }
    }

    /// Checks that writes came back after they had stopped, or were never away.
    pub(super) fn back(&self, window: &Window) -> Evaluation {
        let first_end = |from| self.outages.iter().filter_map(|outage| outage.end).find(|end| *end >= from);
        let found = self.judge_first(window, "writes are back", first_end);
        let Ok(bounds) = window.bounds("", self.evidence) else { return found };
        if self.stops.first.is_none() {
            return self.back_without_outage(window, bounds.to(), found);
        }
        if found.verdict == ExpectationVerdict::Fail
            && let Some(back) = self.outages.last().and_then(|last| last.end)
            && back < self.evidence.first_effect(bounds.from)
        {
            let after = in_seconds(self.evidence.seconds(back).unwrap_or_default());
            let observed = format!("they were back earlier, after {after}, and did not stop again");
            return Evaluation { observed, ..found };
        }
        found
    }

    /// Corrects the evaluation of `writes-back` for a record without an outage. Writes that went on until the window's end pass, unless the
    /// window has `not_before`, which demands an outage.
    fn back_without_outage(&self, window: &Window, window_end: BootInstant, found: Evaluation) -> Evaluation {
        let has_failed = found.verdict == ExpectationVerdict::Fail;
        let waits_since = self.waits_since();
        let went_on = has_failed && waits_since.is_none_or(|since| since + WRITE_PAUSE > window_end);
        if window.not_before.is_some() {
            return if went_on { Evaluation { observed: self.went_on_in_words(), ..found } } else { found };
        }
        let lacks_a_return = has_failed || found.open_until.is_some();
        let may_notice_nothing = setup(&self.evidence.events).haproxy == Some(false) || self.client.is_pooled;
        if !(went_on || lacks_a_return && may_notice_nothing) {
            return found;
        }
        let can_still_stop = self.evidence.first_cut > self.evidence.revert || waits_since.is_some();
        let passed = Evaluation {
            verdict: ExpectationVerdict::Pass,
            observed: self.went_on_in_words(),
            open_until: if can_still_stop { found.open_until } else { None },
            ..found
        };
        self.evidence.unless_hidden(&self.source, passed)
    }

    /// Says that writes never stopped. If the expectation names no client, it also says whether those of another one did.
    fn went_on_in_words(&self) -> String {
        match self.evidence.zero.and_then(|zero| longest_wait(&self.evidence.history, zero)) {
            Some((other, _, wait)) if self.is_default && wait.is_stop() && other.name != APP => format!(
                "those of `{APP}` never stopped, but those of `{}` did; `client = \"*\"` judges them, too",
                other.name
            ),
            _ => format!("they never stopped (no pause reached {} s)", WRITE_PAUSE.as_secs()),
        }
    }

    /// Checks that writes never stopped.
    pub(super) fn go_on(&self) -> Evaluation {
        let expected = "writes go on throughout";
        if let Some(unknown) = self.without_writes(expected) {
            return unknown;
        }
        let Some(longest) = self.stops.longest else {
            return self.unless_longer_hidden(WRITE_PAUSE, Evaluation::met(true, expected, never_stopped()));
        };
        Evaluation::met(false, expected, format!("none was acknowledged for {:.1} s", longest.seconds()))
            .at(self.stops.first.and_then(|first| self.evidence.seconds(first.begin)))
    }

    /// Judges the first change of the writes in a window. `moment` gets the window's beginning, and returns the time of that change.
    fn judge_first(
        &self,
        window: &Window,
        expected: &str,
        moment: impl FnOnce(BootInstant) -> Option<BootInstant>,
    ) -> Evaluation {
        self.without_writes(expected)
            .unwrap_or_else(|| window.judge_first(expected, self.evidence, &self.source, moment))
    }

    /// Returns the evaluation for a client that never had an acknowledgement. Its writes can neither stop nor go on.
    fn without_writes(&self, expected: &str) -> Option<Evaluation> {
        let why = if self.client.writes.is_empty() {
            "no client wrote"
        } else {
            "no write of the client was acknowledged"
        };
        self.client.acknowledged().next().is_none().then(|| Evaluation::unknown(expected, why))
    }
}

/// Describes writes without an outage. It names the shortest outage, because the RTO also counts shorter pauses.
fn never_stopped() -> String {
    format!("no pause of writes reached {} s", WRITE_PAUSE.as_secs())
}
