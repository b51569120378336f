//! A host that has lost its power says nothing, and the record learns that only later. Until then, the record can have a time in which two
//! machines are writable, or hold one address. A run neither reports such a time nor acts on it.

use std::time::Duration;

use netsplit_base::clock::BootInstant;
use netsplit_history::{
    HANDOVER, Transition, TransitionKind, TwoPrimaries, by_group, in_order, two_holders, two_primaries,
};
use netsplit_protocol::{agent::Agent, events::Event};

/// Returns the times with two such machines, if the host of one has sent nothing since.
pub(super) fn unconfirmed(events: &[Event], agent: &dyn Agent, now: BootInstant) -> Vec<TwoPrimaries> {
    let has_silent_host = |window: &TwoPrimaries, certain_after: Duration| {
        window.nodes.iter().any(|machine| now - agent.silence_of(machine) < window.begin + certain_after)
    };
    let mut windows = Vec::new();
    for group in by_group(events) {
        let writable = two_primaries(&in_order(&group.events)).unwrap_or_default();
        windows.extend(writable.into_iter().filter(|window| has_silent_host(window, Duration::ZERO)));
    }
    let held = two_holders(&in_order(events)).into_iter().flatten().map(|(_, window)| window);
    windows.extend(held.filter(|window| has_silent_host(window, HANDOVER)));
    windows
}

/// Returns whether a transition is the beginning or the end of such a time.
pub(super) fn holds_back(
    transition: &Transition,
    events: &[Event],
    agent: &dyn Agent,
    now: BootInstant,
) -> bool {
    use TransitionKind::{TwoHoldersBegin, TwoHoldersEnd, TwoPrimariesBegin, TwoPrimariesEnd};
    let is_its_time =
        |window: &TwoPrimaries| window.begin == transition.at || window.end == Some(transition.at);
    [TwoPrimariesBegin, TwoPrimariesEnd, TwoHoldersBegin, TwoHoldersEnd].contains(&transition.what)
        && unconfirmed(events, agent, now).iter().any(is_its_time)
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_history::transitions;
    use netsplit_protocol::agent::{Answer, Refused, Request, StopCheck};
    use netsplit_stories::{Story, boot};

    /// The host of pg1 has been silent for this long.
    struct Silent(Duration);

    impl Agent for Silent {
        fn ask(&self, _: Request, _: &StopCheck<'_>) -> Result<Answer, Refused> {
            Ok(Answer::Done)
        }

        fn silence_of(&self, machine: &str) -> Duration {
            if machine == "pg1" { self.0 } else { Duration::ZERO }
        }
    }

    #[test]
    fn two_primaries_are_reported_once_both_hosts_have_spoken_since() {
        let story = Story::healthy().applied(0.0, "pg1").inside(10.0, "pg2", true, 2).stopped(11.5, "pg2");
        for (silence, expected) in
            [(1, &[][..]), (3, &[TransitionKind::TwoPrimariesBegin, TransitionKind::TwoPrimariesEnd])]
        {
            let agent = Silent(Duration::from_secs(silence));
            let mut all = transitions(&story.events);
            all.retain(|transition| holds_back(transition, &story.events, &agent, boot(12.0)));
            assert_eq!(all.iter().map(|transition| transition.what).collect::<Vec<_>>(), expected);
        }
    }
}
