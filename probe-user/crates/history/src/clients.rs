//! What clients of the affected nodes met (timeouts, refusals, resets), and for how long.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Zero, milliseconds};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Event, OpenSession, PortState, RestState};

/// What clients met from the start of the fault on. The values cover all nodes together that had a cut or an action.
///
/// netsplit tries a new connection or request about once a second or more often, and usually gives up after one second. So each change of
/// what clients met makes a time inaccurate by about one second. `null` means that netsplit did not watch this.
#[derive(Clone, Debug, Default, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct ClientsMet {
    /// The time in seconds in which new connections to PostgreSQL timed out.
    pub postgres_timeouts_s: Option<f64>,
    /// The time in seconds in which new connections to PostgreSQL were refused, by a port without a listener or by ICMP.
    pub postgres_refusals_s: Option<f64>,
    /// The time in seconds in which new connections to PostgreSQL were reset.
    pub postgres_resets_s: Option<f64>,
    /// The time in seconds in which requests to Patroni's REST API timed out.
    pub rest_timeouts_s: Option<f64>,
    /// The time in seconds in which requests to Patroni's REST API were refused.
    pub rest_refusals_s: Option<f64>,
    /// The time in seconds in which requests to Patroni's REST API were reset.
    pub rest_resets_s: Option<f64>,
    /// The longest time in seconds in which an open PostgreSQL session got no answer and did not end. It is 0 if every session got an
    /// answer or ended within one second. netsplit measures it until the run ends.
    pub session_hung_s: Option<f64>,
    /// The number of open PostgreSQL sessions that ended although their client did not close them.
    pub sessions_ended: Option<u64>,
}

/// Sums up what clients of these nodes met. `ordered` holds the run's events in order.
pub(crate) fn clients_met(ordered: &[&Event], zero: Zero, nodes: &BTreeSet<String>) -> ClientsMet {
    let Some(last) = ordered.last().map(|event| event.boot_ns) else { return ClientsMet::default() };
    let of_nodes =
        || ordered.iter().filter(|event| event.node.as_ref().is_some_and(|node| nodes.contains(node)));
    let ports = Spans::of(of_nodes().filter_map(|event| Some((*event, event.after()?))), zero, last);
    let rests = of_nodes().filter_map(|event| {
        let met = match event.after()? {
            RestState::Silent(met) => met,
            RestState::Answers { .. } => &PortState::Accepts,
        };
        Some((*event, met))
    });
    let rests = Spans::of(rests, zero, last);
    let sessions: Vec<_> = of_nodes().filter_map(|event| Some((*event, event.after()?))).collect();
    ClientsMet {
        postgres_timeouts_s: ports.seconds(&PortState::TimesOut),
        postgres_refusals_s: ports.seconds(&PortState::Refused),
        postgres_resets_s: ports.seconds(&PortState::Reset),
        rest_timeouts_s: rests.seconds(&PortState::TimesOut),
        rest_refusals_s: rests.seconds(&PortState::Refused),
        rest_resets_s: rests.seconds(&PortState::Reset),
        session_hung_s: hung_s(&sessions, zero, last),
        sessions_ended: (!sessions.is_empty()).then(|| ended(&sessions, zero)),
    }
}

/// The states of ports or REST APIs, each with its length in seconds.
struct Spans<'event>(Vec<(&'event PortState, f64)>);

impl<'event> Spans<'event> {
    fn of(
        states: impl Iterator<Item = (&'event Event, &'event PortState)>,
        zero: Zero,
        last: BootInstant,
    ) -> Self {
        let mut now: BTreeMap<Option<&str>, (BootInstant, &PortState)> = BTreeMap::new();
        let mut spans = Vec::new();
        let mut over = |(since, state): (BootInstant, &'event PortState), until: BootInstant| {
            spans.push((state, until.seconds_after(since.max(zero.at)).max(0.0)));
        };
        for (event, state) in states {
            if let Some(before) = now.insert(event.node.as_deref(), (event.boot_ns, state)) {
                over(before, event.boot_ns);
            }
        }
        for open in now.into_values() {
            over(open, last);
        }
        Self(spans)
    }

    fn seconds(&self, wanted: &PortState) -> Option<f64> {
        let of_it = self.0.iter().filter(|(state, _)| *state == wanted);
        (!self.0.is_empty()).then(|| milliseconds(of_it.fold(0.0, |sum, (_, seconds)| sum + seconds)))
    }
}

fn hung_s(sessions: &[(&Event, &OpenSession)], zero: Zero, last: BootInstant) -> Option<f64> {
    let hangs = sessions.iter().enumerate().filter_map(|(index, (event, state))| {
        let OpenSession::Hangs { since } = state else { return None };
        let next = sessions[index + 1..].iter().find(|(later, _)| later.node == event.node);
        let end = next.map_or(last, |(next, _)| next.boot_ns);
        (end > zero.at).then(|| milliseconds(end.seconds_after(*since)))
    });
    (!sessions.is_empty()).then(|| hangs.fold(0.0, f64::max))
}

/// Counts the open sessions that ended. Later events only show that no new session can be opened.
fn ended(sessions: &[(&Event, &OpenSession)], zero: Zero) -> u64 {
    let mut open: BTreeMap<Option<&str>, bool> = BTreeMap::new();
    let mut ended = 0;
    for (event, state) in sessions {
        let ends = matches!(state, OpenSession::Ended(_));
        let was_open = open.insert(event.node.as_deref(), !ends);
        ended += u64::from(ends && was_open == Some(true) && event.boot_ns >= zero.at);
    }
    ended
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::course;
    use netsplit_protocol::events::Source;
    use netsplit_stories::{Story, boot};

    fn session(story: Story, at: f64, node: &str, state: OpenSession) -> Story {
        story.tell(at, node, Source::Postgres, state)
    }

    #[test]
    fn clients_of_a_dropped_port_time_out() {
        let story = Story::healthy().applied(0.0, "pg1").hit(0.5, "pg1", 0.2, 1);
        let story = session(story, -1.0, "pg1", OpenSession::Answers);
        let story = session(story, 1.4, "pg1", OpenSession::Hangs { since: boot(0.4) })
            .port(1.2, "pg1", "times-out")
            .port(2.0, "pg2", "refused")
            .silent(3.2, "pg1")
            .port(40.2, "pg1", "accepts")
            .reverted(40.2, "pg1")
            .over(50.4, 1, None);
        let met = course(&story.events).clients;
        assert_eq!(met.postgres_timeouts_s, Some(39.0));
        assert_eq!(
            (met.postgres_refusals_s, met.postgres_resets_s),
            (Some(0.0), Some(0.0)),
            "pg2 was not cut"
        );
        assert_eq!(met.rest_timeouts_s, Some(47.2), "until the run's end");
        assert_eq!((met.session_hung_s, met.sessions_ended), (Some(50.0), Some(0)));
    }

    #[test]
    fn a_session_that_is_reset_ends_once_and_does_not_hang() {
        let story = session(
            Story::healthy().applied(0.0, "pg1").hit(0.5, "pg1", 0.0, 1),
            -1.0,
            "pg1",
            OpenSession::Answers,
        );
        let story = session(story, 0.3, "pg1", OpenSession::Ended(PortState::Reset));
        let story = session(story, 1.3, "pg1", OpenSession::Ended(PortState::TimesOut));
        let met = course(&session(story, 9.0, "pg1", OpenSession::Answers).events).clients;
        assert_eq!((met.session_hung_s, met.sessions_ended), (Some(0.0), Some(1)));
    }

    #[test]
    fn clients_that_were_not_watched_have_no_metrics() {
        let met = course(&Story::default().applied(0.0, "pg1").reverted(9.0, "pg1").events).clients;
        assert_eq!(met, ClientsMet::default());
    }
}
