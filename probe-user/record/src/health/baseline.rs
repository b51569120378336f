//! What a cluster and its clients lack before a fault may begin.

use std::{collections::BTreeMap, time::Duration};

use super::{
    lack::{Lack, Unsteady},
    words::in_words,
};
use crate::{ClientHistory, History, RESOLUTION, View, WRITE_PAUSE, Write, Zero, ZeroFrom};
use netsplit_model::{
    clients::{APP, Counts, Does, Session},
    clock::BootInstant,
    events::{ClientReady, ClientWrite, Environment, Event, NamedWrite, WalPosition, WriteOutcome},
};

/// A steady session has had this many quick acknowledgements in a row.
const IN_A_ROW: usize = 3;

/// After trouble, a session must be steady for as long as the trouble lasted, but for at most this long.
const LONGEST_PROOF: Duration = Duration::from_secs(10);

/// Returns, in words and with the fix, why no fault may begin at `now`. `ordered` must be in order.
pub fn lacks_for_a_fault(ordered: &[&Event], nodes: &[&str], now: BootInstant) -> Vec<String> {
    let view = View::after(ordered.iter().copied());
    let mut lacks = view.lacking(nodes);
    lacks.extend(without_table(ordered, &view).into_iter().map(|node| Lack::NoTable { node }));
    let history = History::of(ordered, Zero { at: now, from: ZeroFrom::Start });
    let extra =
        ordered.iter().find_map(|event| event.after()).map(Environment::extra_pause).unwrap_or_default();
    for client in &history.clients {
        let counts =
            client.plan.iter().filter(|plan| plan.counts == Counts::Always && plan.does == Does::Write);
        let Some(why) =
            counts.flat_map(|plan| &plan.sessions).find_map(|session| unsteady(client, *session, extra, now))
        else {
            continue;
        };
        let last_error = last_error(ordered, &client.name);
        lacks.push(Lack::UnsteadyClient { client: &client.name, why, last_error, kind: view.kind });
    }
    in_words(&lacks)
}

/// Returns why a session is not steady. With an `extra` pause between its writes, one of them is enough.
fn unsteady(
    client: &ClientHistory,
    session: Session,
    extra: Duration,
    now: BootInstant,
) -> Option<Unsteady<'_>> {
    if let Some(gap) = client.gaps.iter().find(|gap| gap.is_long() && gap.end() + RESOLUTION > now) {
        return Some(Unsteady::Gap(gap));
    }
    // A write that needs most of its time limit on a healthy cluster fails as soon as anything is slower.
    let timeout = client.plan.as_ref().and_then(|plan| plan.timeout.0);
    let slow = timeout.map_or(WRITE_PAUSE, |timeout| WRITE_PAUSE.min(timeout * 3 / 4));
    let is_quick = |write: &&&Write| write.outcome == WriteOutcome::Acknowledged && write.took() < slow;
    let writes: Vec<_> = client.writes_of(session).collect();
    let (before, steady) = writes.split_at(writes.len() - writes.iter().rev().take_while(is_quick).count());
    let Some(last) = writes.last() else { return Some(Unsteady::NoWrite) };
    let idle = now.since(last.end);
    if idle >= WRITE_PAUSE + extra {
        return Some(Unsteady::Idle { length: idle });
    }
    let stop =
        client.waits().into_iter().rfind(|(of, wait)| *of == session && wait.is_stop()).map(|(_, wait)| wait);
    if let Some(stop) = stop.filter(|stop| now.since(stop.seen_until) < stop.length().min(LONGEST_PROOF)) {
        return Some(Unsteady::RecentOutage { length: stop.length() });
    }
    let needed = if extra.is_zero() { IN_A_ROW } else { 1 };
    (steady.len() < needed).then(|| match before.last() {
        Some(write) if write.outcome == WriteOutcome::Acknowledged => {
            Unsteady::SlowWrite { took: write.took() }
        }
        Some(_) => Unsteady::Unacknowledged,
        None => Unsteady::TooFewWrites { count: steady.len() },
    })
}

fn last_error<'e>(ordered: &[&'e Event], client: &str) -> Option<&'e str> {
    ordered.iter().rev().find_map(|event| {
        let of_app = event.after::<ClientWrite>().filter(|_| client == APP);
        let named = event.after::<NamedWrite>().filter(|it| it.client == client).map(|it| &it.write);
        of_app.or(named)?.error.as_deref()
    })
}

/// Returns the standbys whose WAL does not reach as far as the leader's did after the last client had made its table. If one of them took
/// over, the clients' writes would fail for a reason of their own.
fn without_table<'e>(ordered: &[&'e Event], view: &View) -> Vec<&'e str> {
    let made = ordered.iter().rposition(|event| event.after::<ClientReady>().is_some_and(|ready| ready.made));
    let Some((made, leader)) = made.zip(view.holder()) else { return Vec::new() };
    let position = |event: &&'e Event| Some((event.node.as_deref()?, event.after::<WalPosition>()?.bytes()?));
    let mut last: BTreeMap<_, _> = ordered.iter().filter_map(position).collect();
    if last.remove(leader).is_none() {
        return Vec::new();
    }
    let needed =
        ordered[made..].iter().filter_map(position).find(|(node, _)| *node == leader).map(|(_, bytes)| bytes);
    last.retain(|node, bytes| !view.nostream.contains(*node) && needed.is_none_or(|needed| *bytes < needed));
    last.into_keys().collect()
}
