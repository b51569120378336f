//! The number and the sum of the outages, and the writes that are stored although they should not be.

#![expect(clippy::cast_precision_loss, reason = "a client writes ten rows a second")]

use super::{
    Accepted, ClientResult, Figure,
    basis::{Basis, CountBasis, Surplus, SurplusBasis},
    waits::is_on_a_route,
};
use crate::{ClientHistory, History, Outage, Unseen, Zero, milliseconds, writes::whole_waits};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::GapCause;
use netsplit_spec::{
    accept::{Accept, Limit},
    clients::{Does, Session},
};

/// Returns the number of outages and their sum, each of the worst client that counts. Each is there if it has a limit, or if a client had
/// several outages.
pub(super) fn outages(run: Option<(&History, Zero)>, rto: &Figure, accept: &Accept) -> [Option<Figure>; 2] {
    let (count_limit, sum_limit) = (Limit::OUTAGES.in_force(accept), Limit::TOTAL_OUTAGE.in_force(accept));
    let worst = match run {
        Some((history, zero)) if rto.value.is_some() => WorstSession::of(history, zero),
        _ => return [unknown_like_rto(rto, count_limit), unknown_like_rto(rto, sum_limit)],
    };
    // The RTO and the ground `coverage` have the reasons.
    let count_doubt = worst.is_client_unseen.then_some(CountBasis::ClientUnseen);
    let sum_doubt = count_doubt.or(rto.at_least.then_some(CountBasis::RtoIsBound));
    [
        worst.figure(worst.count as f64, count_doubt, count_limit),
        worst.figure(milliseconds(worst.seconds), sum_doubt, sum_limit),
    ]
}

/// Returns a figure that is unknown for the same reason as the RTO, if it has a limit.
fn unknown_like_rto(rto: &Figure, limit: Option<f64>) -> Option<Figure> {
    Some(Figure::unmeasured(Basis::Quoted { why: &rto.rests_on }).judge(Some(limit?)))
}

/// The most outages that one session of a client that counts had, and their largest sum. The two can be of different sessions.
#[derive(Default)]
struct WorstSession {
    count: usize,
    seconds: f64,
    /// Whether netsplit did not see one of these clients all the time.
    is_client_unseen: bool,
}

impl WorstSession {
    fn of(history: &History, zero: Zero) -> Self {
        let mut worst = Self::default();
        for client in history.behind_the_rto().filter(|client| is_on_a_route(client)) {
            worst.is_client_unseen |= client.unseen.is_some();
            for session in [Session::Kept, Session::New] {
                let lengths = stops(client, session, history.start(zero));
                worst.count = worst.count.max(lengths.len());
                // `sum` gives -0 without an outage.
                worst.seconds = worst.seconds.max(lengths.iter().fold(0.0, |sum, length| sum + length));
            }
        }
        worst
    }

    /// Makes a figure, which a `doubt` turns into a lower bound. Without a limit, only several outages are worth a figure.
    fn figure(&self, value: f64, doubt: Option<CountBasis>, limit: Option<f64>) -> Option<Figure> {
        if self.count <= 1 && limit.is_none() {
            return None;
        }
        let figure = match doubt {
            Some(why) => Figure::at_least(value, why),
            None => Figure::exactly(value, CountBasis::AllStops),
        };
        Some(figure.judge(limit))
    }
}

/// Returns the seconds that were seen of each outage of a session. A gap does not make two outages of one.
fn stops(client: &ClientHistory, session: Session, from: BootInstant) -> Vec<f64> {
    let seen = |wait: Outage| {
        let parts = wait.without(&client.gaps).into_iter().filter(|it| it.is_stop() && it.seen_until > from);
        parts.map(|part| part.seconds()).reduce(|one, other| one + other)
    };
    whole_waits(client.writes_of(session)).into_iter().filter(Outage::is_stop).filter_map(seen).collect()
}

/// Returns the writes of all clients that are stored twice, and those that are stored although they failed. Each is there if a
/// table gives it a limit, if it is above 0, or if it alone leaves the default limits undecided.
pub(super) fn surplus(
    history: Option<&History>,
    clients: &[ClientResult],
    rpo: &Figure,
    accept: &Accept,
) -> [Option<Figure>; 2] {
    let mut gaps = history.iter().flat_map(|history| &history.clients).flat_map(|client| &client.gaps);
    let lost = gaps.find(|gap| gap.cause == GapCause::Connection);
    let mut twice =
        sum_of_writers(clients, |client| client.stored_twice, Limit::STORED_TWICE.in_force(accept), None);
    if accept.stored_twice.is_none() {
        // An RPO that is not acceptable already says that the rows were not read.
        let is_undecided = rpo.accepted == Accepted::Yes && clients.iter().any(has_unread_writes);
        twice = twice.filter(|figure| figure.value > Some(0.0) || is_undecided);
    }
    [
        twice,
        sum_of_writers(
            clients,
            |client| client.failed_but_stored,
            Limit::FAILED_BUT_STORED.in_force(accept),
            lost,
        ),
    ]
}

fn has_unread_writes(client: &ClientResult) -> bool {
    client.acknowledged > Some(0) && client.lost_writes.is_none()
}

/// Adds up one count of all clients that write. A `gap` makes the sum a lower bound.
fn sum_of_writers(
    clients: &[ClientResult],
    count: fn(&ClientResult) -> Option<u64>,
    limit: Option<f64>,
    gap: Option<&Unseen>,
) -> Option<Figure> {
    let writers = || clients.iter().filter(|client| client.does == Does::Write);
    let sum = writers().filter_map(count).reduce(|one, other| one + other);
    if limit.is_none() && sum.unwrap_or_default() == 0 {
        return None;
    }
    let mut parts = Vec::new();
    for client in writers() {
        if let Some(writes @ 1..) = count(client) {
            parts.push(SurplusBasis::Found { client: &client.name, writes });
        }
    }
    let doubt = match writers().find(|client| count(client).is_none()) {
        Some(unread) => Some(SurplusBasis::Unread { client: &unread.name }),
        None => gap.map(|gap| SurplusBasis::Unrecorded { gap }),
    };
    parts.extend(doubt);
    if parts.is_empty() {
        parts.push(if sum.is_some() { SurplusBasis::NoneFound } else { SurplusBasis::NoWriter });
    }
    let at_least = doubt.is_some() && sum.is_some();
    Some(Figure::new(sum.map(|sum| sum as f64), at_least, Surplus(&parts)).judge(limit))
}
