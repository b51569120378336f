//! The acknowledged writes that were lost, and those that only some nodes have.

#![expect(clippy::cast_precision_loss, reason = "a client writes ten rows a second")]

use super::{
    Accepted, ClientResult, Figure,
    basis::{Basis, LossBasis},
};
use crate::{ClientHistory, History, Unseen, Zero};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::GapCause;
use netsplit_spec::{
    accept::{Accept, Limit},
    clients::{Counts, Does},
};

/// The acknowledged writes that were lost.
pub(super) struct Rpo {
    pub(super) figure: Figure,
    /// Whether it is the sum of all clients, and not only of those that always count.
    pub(super) is_of_all_clients: bool,
}

impl Rpo {
    /// Judges the losses by `lost_writes` and by `lost_writes_anywhere`. Both limits must hold. The figure is that of all clients, unless
    /// the other one is worse.
    pub(super) fn of(run: Option<(&History, Zero)>, clients: &[ClientResult], accept: &Accept) -> Self {
        let counted =
            lost_writes(run, clients, |client| client.counts() == Counts::Always).judge(accept.lost_writes());
        if let Some(limit) = accept.lost_writes_anywhere() {
            let anywhere = lost_writes(run, clients, |_| true).judge(Some(limit));
            if anywhere.accepted >= counted.accepted {
                return Self { figure: anywhere, is_of_all_clients: true };
            }
        }
        Self { figure: counted, is_of_all_clients: false }
    }
}

/// Returns the sum of the lost writes of the chosen clients.
fn lost_writes(
    run: Option<(&History, Zero)>,
    results: &[ClientResult],
    is_chosen: fn(&ClientHistory) -> bool,
) -> Figure {
    let Some((history, zero)) = run else { return Figure::unmeasured(Basis::NoWriter) };
    let mut writers = Vec::new();
    for (client, result) in history.clients.iter().zip(results) {
        if is_chosen(client) && result.does == Does::Write {
            writers.push(result);
        }
    }
    if writers.is_empty() {
        return Figure::unmeasured(Basis::Quoted { why: history.no_client });
    }
    if writers.iter().all(|writer| writer.lost_writes.is_none()) {
        return match &history.unread {
            Some(why) => Figure::unmeasured(Basis::Quoted { why }),
            None => Figure::unmeasured(LossBasis::AllUnread),
        };
    }
    let lost: u64 = writers.iter().filter_map(|writer| writer.lost_writes).sum();
    if let Some(why) = why_more_may_be_lost(&writers, history, zero) {
        return Figure::at_least(lost as f64, why);
    }
    let acknowledged: u64 = writers.iter().filter_map(|writer| writer.acknowledged).sum();
    let names: Vec<_> = writers.iter().map(|writer| writer.name.as_str()).collect();
    Figure::exactly(lost as f64, LossBasis::ReadBack { acknowledged, clients: &names })
}

/// Returns the first reason why these clients may have lost more writes than netsplit has counted.
fn why_more_may_be_lost<'h>(
    writers: &[&'h ClientResult],
    history: &'h History,
    zero: Zero,
) -> Option<LossBasis<'h>> {
    if let Some(unread) = writers.iter().find(|writer| writer.lost_writes.is_none()) {
        return Some(LossBasis::Unread { client: &unread.name });
    }
    if history.roles.two_writable.iter().any(|window| window.end.is_none()) {
        return Some(if history.roles.by_clients {
            LossBasis::TwoWritableAtClientsEnd
        } else {
            LossBasis::TwoWritableAtReading
        });
    }
    if let Some(node) = &history.roles.last_seen_writable {
        return Some(LossBasis::LastSeenWritable { node });
    }
    writers
        .iter()
        .find_map(|writer| history.hidden_losses(history.client(&writer.name)?, history.start(zero)))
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
        let mut gaps = client.gaps.iter().filter(|gap| !self.was_down_in(client, gap));
        let gap = gaps.find(|gap| gap.cause == GapCause::Connection || before_takeover(gap));
        match gap {
            Some(gap) => Some(LossBasis::ClientUnseen { client: &client.name, gap }),
            None if self.was_read_too_early => Some(LossBasis::ReadTooEarly),
            None => None,
        }
    }
}

/// A node that netsplit did not try to compare makes the figure a bound, but leaves it acceptable.
pub(super) fn diverged(history: &History, accept: &Accept) -> Option<Figure> {
    let found = history.diverged.as_ref()?;
    let figure = Figure::new(Some(found.writes as f64), !found.doubts.is_empty(), found);
    let limit = Limit::DIVERGED.in_force(accept);
    let accepted = match limit {
        Some(most) if found.writes as f64 > most => Accepted::No,
        Some(_) if found.is_in_doubt => Accepted::Unknown,
        _ => Accepted::Yes,
    };
    Some(Figure { limit, accepted, ..figure })
}
