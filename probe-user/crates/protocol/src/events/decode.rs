//! Decodes the facts that an older record holds only as text. **Invariant: no other code reads netsplit's own words in an event.**
//!
//! A new record has each fact in an event of its own, beside the words:
//! [`StepEffects`](super::StepEffects), [`FailedEndpoints`], [`NameLookUp`](super::NameLookUp), and the `paths` of
//! [`CutLinks`](super::CutLinks). The words that this file matches are those of older records, and must not change here.

use super::{
    Change, ClientWrite, CutLink, EtcdState, Event, FailedEndpoints, LeaderUnseen, LogUnread, NOT_READ_BACK,
    Observation, OfKind, RowsUnread, StepEffect, StepMark, Trouble,
};
use netsplit_spec::secrets::{UNREAD_LOG, UNSEEN_LEADER};

impl StepMark {
    /// Returns what a step of the scenario did, from words such as `kill etcd on pg1 with SIGTERM`.
    pub(super) fn effect_by_words(&self) -> StepEffect {
        let words: Vec<_> = self.what.split(' ').collect();
        let names_a_site =
            ["@site:", "@leader-site", "@other-site"].iter().any(|role| self.what.contains(role));
        match words[..] {
            [Self::REVERT] => StepEffect::RevertAll,
            [Self::REVERT, ..] => StepEffect::RevertOne,
            ["stop", ..] => StepEffect::Stop,
            ["kill", .., "SIGKILL" | "SIGTERM"] => StepEffect::Kill,
            ["power", "on", ..] | ["link", "up", "on", ..] | ["link", _, "up", "on", ..] => {
                StepEffect::Machines { are_off: false, names_a_site }
            }
            ["power" | "reboot" | "link", ..] => StepEffect::Machines { are_off: true, names_a_site },
            ["run" | "exec", ..] => StepEffect::Program,
            _ => StepEffect::Other,
        }
    }
}

impl CutLink {
    /// Returns whether the cut hits the connections to a port of TCP, from words such as `tcp 22, tcp 5400-5500`.
    pub fn has_tcp_port(&self, port: u16) -> bool {
        let Some(traffic) = &self.traffic else { return true };
        traffic.split(", ").filter_map(|class| class.strip_prefix("tcp ")).any(|ports| {
            let (first, last) = ports.split_once('-').unwrap_or((ports, ports));
            first.parse().is_ok_and(|first: u16| first <= port)
                && last.parse().is_ok_and(|last: u16| port <= last)
        })
    }
}

impl ClientWrite {
    /// Returns whether the error of a write says that the client got no address for its host.
    pub fn is_failed_look_up(error: &str) -> bool {
        error.starts_with("the host's name is not resolved")
    }
}

impl EtcdState {
    /// Returns how many endpoints were tried, if none answered. Without `recorded`, it counts the errors, each of which begins with its URL.
    pub fn failed_endpoints(&self, recorded: Option<&FailedEndpoints>) -> Option<usize> {
        let Self::Unreachable(errors) = self else { return None };
        Some(match recorded {
            Some(endpoints) => endpoints.count,
            None => errors.split("; ").filter(|error| error.starts_with("http")).count(),
        })
    }
}

impl Event {
    /// Gives an event of an older record the kind that it would have today.
    #[must_use]
    pub fn decoded(self) -> Self {
        fn first<T: OfKind>(after: T) -> Observation {
            T::observation(Change { before: None, after })
        }
        let observation = match self.after() {
            Some(Trouble(said)) if let Some(why) = said.strip_prefix(NOT_READ_BACK) => {
                first(RowsUnread { why: why.to_owned() })
            }
            Some(Trouble(said)) if let Some(why) = said.strip_prefix(UNREAD_LOG) => {
                first(LogUnread::new(why))
            }
            Some(Trouble(said)) if said == UNSEEN_LEADER => first(LeaderUnseen::default()),
            _ => return self,
        };
        Self { observation, ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::events::{EventKind, Source};
    use netsplit_spec::policy::Action;

    #[test]
    fn a_link_has_the_ports_of_its_ranges() {
        for (traffic, has_it) in [
            (None, true),
            (Some("tcp 5432"), true),
            (Some("tcp 22, tcp 5400-5500"), true),
            (Some("tcp 5433-6000"), false),
            (Some("tcp 15432"), false),
            (Some("udp 5432, every other protocol"), false),
        ] {
            let traffic = traffic.map(str::to_owned);
            let link = CutLink {
                from: "a".to_owned(),
                to: "b".to_owned(),
                action: Action::Drop,
                traffic,
                partly: false,
            };
            assert_eq!(link.has_tcp_port(5432), has_it, "{link:?}");
        }
    }

    #[test]
    fn an_older_record_says_in_words_what_was_not_seen() {
        let said = |words: String| Event::decoded(Event::now(None, Source::Client, None, Trouble(words)));
        let unread = said(format!("{NOT_READ_BACK}no node leads"));
        assert_eq!(unread.after(), Some(&RowsUnread { why: "no node leads".to_owned() }));
        assert_eq!(said(format!("{UNREAD_LOG}no answer")).after(), Some(&LogUnread::new("no answer")));
        assert_eq!(said(UNSEEN_LEADER.to_owned()).kind(), EventKind::LeaderUnseen);
        for words in [format!("{NOT_READ_BACK}x"), format!("{UNREAD_LOG}x"), UNSEEN_LEADER.to_owned()] {
            assert_eq!(said(words.clone()).trouble(), Some(words), "a report has the same words");
        }
        assert_eq!(said("no node leads".to_owned()).kind(), EventKind::Trouble);
    }
}
