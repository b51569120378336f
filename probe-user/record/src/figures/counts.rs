//! The number and the sum of the outages, and the writes that are stored although they should not be.

#![expect(clippy::cast_precision_loss, reason = "a client writes ten rows a second")]

use super::{
    ClientResult, Figure,
    basis::{Basis, CountBasis, Surplus, SurplusBasis},
    client::is_on_a_route,
};
use crate::{ClientHistory, History, Outage, Unseen, Zero, milliseconds, writes::whole_waits};
use netsplit_model::{
    accept::{Accept, Limit},
    clients::{Does, Session},
    clock::BootInstant,
    events::GapCause,
};

/// Returns the number of outages and their sum, each of the worst client that counts. Each is there if it has a limit, or if a client had
/// several outages.
pub(super) fn outages(run: Option<(&History, Zero)>, rto: &Figure, accept: &Accept) -> [Option<Figure>; 2] {
    let limits = [Limit::OUTAGES, Limit::TOTAL_OUTAGE].map(|limit| limit.in_force(accept));
    let Some((history, zero)) = run.filter(|_| rto.value.is_some()) else {
        return limits.map(|limit| {
            limit.map(|_| Figure::unmeasured(Basis::Quoted { why: &rto.rests_on }).judge(limit))
        });
    };
    let counted = history.behind_the_rto().filter(|it| is_on_a_route(it));
    let each = counted
        .clone()
        .flat_map(|it| [Session::Kept, Session::New].map(|session| stops(it, session, history.start(zero))));
    let (count, sum) =
        each.fold((0, 0.0_f64), |(count, sum), own| (count.max(own.len()), sum.max(own.iter().sum())));
    // The RTO and the ground `coverage` have the reasons.
    let unseen = counted.clone().any(|it| it.unseen.is_some()).then_some(CountBasis::ClientUnseen);
    let open = unseen.or(rto.at_least.then_some(CountBasis::RtoIsBound));
    let figure = |value, open: Option<CountBasis>, limit: Option<f64>| {
        let exact = || Figure::exactly(value, CountBasis::AllStops);
        (count > 1 || limit.is_some())
            .then(|| open.map_or_else(exact, |why| Figure::at_least(value, why)).judge(limit))
    };
    [figure(count as f64, unseen, limits[0]), figure(milliseconds(sum), open, limits[1])]
}

/// Returns the seconds that were seen of each outage of a session. A gap does not make two outages of one.
fn stops(client: &ClientHistory, session: Session, from: BootInstant) -> Vec<f64> {
    let seen = |wait: Outage| {
        let parts = wait.without(&client.gaps).into_iter().filter(|it| it.is_stop() && it.seen_until > from);
        parts.map(|part| part.seconds()).reduce(|one, other| one + other)
    };
    whole_waits(client.writes_of(session)).into_iter().filter(Outage::is_stop).filter_map(seen).collect()
}

/// Returns the writes of all clients that are stored twice, and those that are stored although they failed. Each is there if it has a
/// limit, or is above 0.
pub(super) fn surplus(
    history: Option<&History>,
    clients: &[ClientResult],
    accept: &Accept,
) -> [Option<Figure>; 2] {
    let mut gaps = history.iter().flat_map(|history| &history.clients).flat_map(|client| &client.gaps);
    let lost = gaps.find(|gap| gap.cause == GapCause::Connection);
    [
        sum_of_writers(clients, |client| client.stored_twice, Limit::STORED_TWICE.in_force(accept), None),
        sum_of_writers(
            clients,
            |client| client.failed_but_stored,
            Limit::FAILED_BUT_STORED.in_force(accept),
            lost,
        ),
    ]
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
