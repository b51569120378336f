//! The outages that the gaps of a client can hide.

use std::time::Duration;

use crate::{ClientHistory, Outage, Unseen, WRITE_PAUSE, writes::whole_waits};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::GapCause;
use netsplit_spec::clients::Session;

/// Returns the longest outage that a gap of the client can hide after `from`, and that gap. The length is `None` if no write was acknowledged
/// after the gap, or if the client was behind a cut.
pub fn at_most(client: &ClientHistory, from: BootInstant) -> Option<(Option<Duration>, &Unseen)> {
    let hidden = HiddenOutage::longest(client, from)?;
    Some((hidden.at_most, hidden.gap))
}

/// An outage that can have happened in and around a gap of a client.
#[derive(Clone, Copy)]
pub(super) struct HiddenOutage<'h> {
    /// The longest that it can have been. `None` if there is no such bound.
    pub(super) at_most: Option<Duration>,
    pub(super) gap: &'h Unseen,
}

impl<'h> HiddenOutage<'h> {
    /// Returns the longest one after `from`. One without a bound is longer than all others.
    pub(super) fn longest(client: &'h ClientHistory, from: BootInstant) -> Option<Self> {
        let gaps = Gaps { from, all: client.gaps.iter().filter(|gap| gap.end() > from).collect() };
        if gaps.all.is_empty() {
            return None;
        }
        // The acknowledgements of a client behind a cut show nothing about the other side.
        if let Some(gap) = gaps.all.iter().find(|gap| gap.cause == GapCause::NoAnswer) {
            return Some(Self { at_most: None, gap });
        }
        let mut hidden = gaps.hidden_in_session(client, Session::Kept);
        hidden.extend(gaps.hidden_in_session(client, Session::New));
        hidden.into_iter().max_by_key(|outage| outage.at_most.unwrap_or(Duration::MAX))
    }
}

/// The gaps of a client that end after `from`. No time before `from` counts.
struct Gaps<'h> {
    from: BootInstant,
    all: Vec<&'h Unseen>,
}

impl<'h> Gaps<'h> {
    /// Returns what the gaps can hide between each two acknowledgements of a session, and after the last one.
    fn hidden_in_session(&self, client: &ClientHistory, session: Session) -> Vec<HiddenOutage<'h>> {
        let mut acknowledged = client.acknowledged().filter(|write| write.session == session);
        let Some(first) = acknowledged.next() else { return Vec::new() };
        // These are the times of the last acknowledged write. The client could write at some moment between them.
        let (mut last_begin, mut last_end) = (first.begin, first.end);
        let mut hidden = Vec::new();
        for wait in whole_waits(client.writes_of(session)) {
            let Some(end) = wait.end else { break };
            hidden.extend(self.hidden_between(last_begin, end, wait));
            last_begin = acknowledged.next().map_or(end, |write| write.begin);
            last_end = end;
        }
        hidden.extend(self.hidden_after(last_end));
        hidden
    }

    /// Returns what the gaps can hide from the beginning of one acknowledged write to the `end` of the next one. `wait` is the wait for
    /// that next acknowledgement.
    fn hidden_between(&self, begin: BootInstant, end: BootInstant, wait: Outage) -> Option<HiddenOutage<'h>> {
        let within: Vec<_> = self.all.iter().copied().filter(|gap| gap.overlaps(begin, end)).collect();
        let gaps_begin = within.iter().map(|gap| gap.since).min()?;
        let gaps_end = within.iter().map(|gap| gap.end()).max()?;
        // The client may simply have had nothing to write between its last acknowledgement and this wait. So only the gaps count in that time.
        let since = gaps_begin.max(begin).min(wait.begin);
        let until = if gaps_end < wait.begin && !wait.is_stop() { gaps_end } else { end };
        let gap = within.iter().find(|gap| gap.is_long()).or(within.first())?;
        Some(HiddenOutage { at_most: Some(until.since(since.max(self.from))), gap })
    }

    /// Returns the outage that a long gap can hide after the last acknowledgement. Nothing shows its end.
    fn hidden_after(&self, last: BootInstant) -> Option<HiddenOutage<'h>> {
        let gap = self
            .all
            .iter()
            .find(|gap| gap.is_long() && gap.end().since(last.max(gap.since)) >= WRITE_PAUSE)?;
        Some(HiddenOutage { at_most: None, gap })
    }
}
