//! What the controller has done with a session, and so what the end of its connection means. Pure.

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct State {
    pub(super) watch: Watch,
    /// `None` while the controller counts on the agent.
    release: Option<Release>,
    /// Whether the session was dropped.
    pub(super) is_closed: bool,
}

/// What the agent's observers were asked to do.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum Watch {
    #[default]
    NotBegun,
    Running,
    /// The agent was asked to end them, and their last events are under way.
    Ending,
    Ended,
}

/// Why the controller no longer counts on the agent. Of two reasons, the later variant decides.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Release {
    /// The record says that the session has ended, or another agent takes its place.
    GivenUp,
    /// The controller has ended the agent, while its host runs on.
    HungUp,
    /// The host goes down on purpose.
    HostGoesDown,
}

/// What the end of a connection means for the record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Disconnect {
    ServersDown,
    ServersUnseen,
    /// Events can be missing. The record says so only if no new connection brings them.
    Lost,
    Harmless,
}

impl Watch {
    /// Returns whether the record lacks events if the agent sends nothing more.
    pub(super) fn owes_events(self) -> bool {
        matches!(self, Self::Running | Self::Ending)
    }

    pub(super) fn was_asked_to_end(self) -> bool {
        matches!(self, Self::Ending | Self::Ended)
    }

    pub(super) fn ask_to_end(&mut self) {
        *self = if self.owes_events() { Self::Ending } else { Self::Ended };
    }
}

impl State {
    pub(super) fn release(&mut self, reason: Release) {
        self.release = self.release.max(Some(reason));
    }

    pub(super) fn is_given_up(self) -> bool {
        self.release.is_some() || self.is_closed
    }

    pub(super) fn meaning_of_disconnect(self) -> Disconnect {
        match self.release {
            Some(Release::HostGoesDown) => Disconnect::ServersDown,
            Some(Release::HungUp) => Disconnect::ServersUnseen,
            _ if self.is_closed && !self.watch.was_asked_to_end() => Disconnect::Harmless,
            _ => Disconnect::Lost,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_strongest_reason_says_what_a_disconnect_means() {
        for (reasons, expected) in [
            (&[][..], Disconnect::Lost),
            (&[Release::GivenUp], Disconnect::Lost),
            (&[Release::HungUp, Release::GivenUp], Disconnect::ServersUnseen),
            (&[Release::HostGoesDown, Release::HungUp], Disconnect::ServersDown),
        ] {
            let mut state = State::default();
            for reason in reasons {
                state.release(*reason);
            }
            assert_eq!(state.meaning_of_disconnect(), expected, "{reasons:?}");
        }
    }

    #[test]
    fn a_closed_session_has_lost_events_if_the_end_of_its_watch_got_no_answer() {
        let mut state = State { watch: Watch::Running, is_closed: true, release: None };
        assert_eq!(state.meaning_of_disconnect(), Disconnect::Harmless);
        state.watch.ask_to_end();
        assert_eq!(state.meaning_of_disconnect(), Disconnect::Lost);
        assert!(state.watch.owes_events());
    }
}
