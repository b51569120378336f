//! The acknowledged writes that were lost, and those that only some nodes have.

#![expect(clippy::cast_precision_loss, reason = "a client writes ten rows a second")]

use super::{
    Accepted, ClientResult, Figure,
    basis::{Basis, LossBasis},
};
use crate::{ClientHistory, History, Unseen, Zero};
use netsplit_model::{accept::Accept, clients::Does, clock::BootInstant, events::GapCause};

/// Returns the sum of the lost writes of these clients.
pub(super) fn lost_writes((history, zero): (&History, Zero), clients: &[&ClientResult]) -> Figure {
    let writers: Vec<_> = clients.iter().filter(|client| client.does == Does::Write).collect();
    if writers.is_empty() {
        return Figure::unmeasured(Basis::Quoted { why: history.no_client });
    }
    let Some(lost) = writers.iter().filter_map(|client| client.lost_writes).reduce(|one, other| one + other)
    else {
        return match &history.unread {
            Some(why) => Figure::unmeasured(Basis::Quoted { why }),
            None => Figure::unmeasured(LossBasis::AllUnread),
        };
    };
    let at_least = |why: LossBasis<'_>| Figure::at_least(lost as f64, why);
    if let Some(unread) = writers.iter().find(|client| client.lost_writes.is_none()) {
        return at_least(LossBasis::Unread { client: &unread.name });
    }
    if history.roles.two_writable.iter().any(|window| window.end.is_none()) {
        return at_least(if history.roles.by_clients {
            LossBasis::TwoWritableAtClientsEnd
        } else {
            LossBasis::TwoWritableAtReading
        });
    }
    if let Some(node) = &history.roles.last_seen_writable {
        return at_least(LossBasis::LastSeenWritable { node });
    }
    if let Some(why) = writers
        .iter()
        .find_map(|client| history.hidden_losses(history.client(&client.name)?, history.start(zero)))
    {
        return at_least(why);
    }
    let acknowledged: u64 = writers.iter().filter_map(|client| client.acknowledged).sum();
    let names: Vec<_> = writers.iter().map(|client| client.name.as_str()).collect();
    Figure::exactly(lost as f64, LossBasis::ReadBack { acknowledged, clients: &names })
}

impl History {
    /// Returns why the client may have lost more writes than the record shows, or would have if it had worked: its acknowledgements were not
    /// recorded, it did not write for a time before a takeover, or a takeover may still have been to come.
    pub fn hides_losses(&self, client: &ClientHistory, zero: BootInstant) -> Option<String> {
        self.hidden_losses(client, zero).map(|why| why.to_string())
    }

    fn hidden_losses<'c>(&self, client: &'c ClientHistory, zero: BootInstant) -> Option<LossBasis<'c>> {
        let before_takeover =
            |gap: &Unseen| self.last_takeover.is_some_and(|at| gap.is_long() && gap.overlaps(zero, at));
        let gap = client.gaps.iter().find(|gap| gap.cause == GapCause::Connection || before_takeover(gap));
        match gap {
            Some(gap) => Some(LossBasis::ClientUnseen { client: &client.name, gap }),
            None if self.was_read_too_early => Some(LossBasis::ReadTooEarly),
            None => None,
        }
    }
}

/// Nodes that cannot be compared do not spoil a verdict.
pub(super) fn diverged(history: &History, accept: &Accept) -> Option<Figure> {
    let found = history.diverged.as_ref()?;
    let figure = Figure::new(Some(found.writes as f64), !found.doubts.is_empty(), found);
    let limit = accept.split_brain_s().map(|_| 0.0);
    let accepted = match limit {
        Some(_) if found.writes > 0 => Accepted::No,
        Some(_) if found.is_in_doubt => Accepted::Unknown,
        _ => Accepted::Yes,
    };
    Some(Figure { limit, accepted, ..figure })
}
