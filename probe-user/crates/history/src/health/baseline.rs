//! What a cluster and its clients lack before a fault may begin.

use std::{collections::BTreeMap, time::Duration};

use super::{
    lack::{Lack, Unsteady},
    words::in_words,
};
use crate::{ClientHistory, History, Outage, RESOLUTION, View, WRITE_PAUSE, Write, Zero, ZeroFrom};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{ClientReady, Environment, Event, WalPosition, WriteOutcome};
use netsplit_spec::clients::{Counts, Does, Session};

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
    let extra = ordered.iter().find_map(|event| event.after()).map_or_default(Environment::extra_pause);
    for client in &history.clients {
        let counts =
            client.plan.iter().filter(|plan| plan.counts == Counts::Always && plan.does == Does::Write);
        let Some(why) =
            counts.flat_map(|plan| &plan.sessions).find_map(|session| unsteady(client, *session, extra, now))
        else {
            continue;
        };
        let last_error = client.last_error();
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
    let writes: Vec<_> = client.writes_of(session).collect();
    let Some(last) = writes.last() else { return Some(Unsteady::NoWrite) };
    let idle = now.since(last.end);
    if idle >= WRITE_PAUSE + extra {
        return Some(Unsteady::Idle { length: idle });
    }
    if let Some(outage) = last_outage(client, session)
        && now.since(outage.seen_until) < outage.length().min(LONGEST_PROOF)
    {
        return Some(Unsteady::RecentOutage { length: outage.length() });
    }
    let needed = if extra.is_zero() { IN_A_ROW } else { 1 };
    for write in writes.iter().rev().take(needed) {
        if write.outcome != WriteOutcome::Acknowledged {
            return Some(Unsteady::Unacknowledged);
        }
        if is_slow(write, client) {
            return Some(Unsteady::SlowWrite { took: write.took() });
        }
    }
    (writes.len() < needed).then_some(Unsteady::TooFewWrites { count: writes.len() })
}

fn last_outage(client: &ClientHistory, session: Session) -> Option<Outage> {
    let (_, outage) =
        client.waits().into_iter().rfind(|(waiting, wait)| *waiting == session && wait.is_stop())?;
    Some(outage)
}

/// Returns whether a write took too long for a steady session. A write that needs most of its time limit on a healthy cluster fails as soon
/// as anything is slower.
fn is_slow(write: &Write, client: &ClientHistory) -> bool {
    let timeout = client.plan.as_ref().and_then(|plan| plan.timeout.0);
    write.took() >= WRITE_PAUSE || timeout.is_some_and(|timeout| write.took() >= timeout * 3 / 4)
}

/// Returns the standbys whose WAL does not reach as far as the leader's did after the last client had made its table. If one of them took
/// over, the clients' writes would fail for a reason of their own.
fn without_table<'e>(ordered: &[&'e Event], view: &View) -> Vec<&'e str> {
    let made = ordered.iter().rposition(|event| event.after::<ClientReady>().is_some_and(|ready| ready.made));
    let (Some(made), Some(leader)) = (made, view.holder()) else { return Vec::new() };
    let mut last_positions = BTreeMap::new();
    // This is the leader's first position after the last table. No standby has the table for certain before it is known.
    let mut needed = None;
    for (index, event) in ordered.iter().enumerate() {
        let Some(bytes) = event.after().and_then(WalPosition::bytes) else { continue };
        let Some(node) = event.node.as_deref() else { continue };
        last_positions.insert(node, bytes);
        if node == leader && index >= made {
            needed.get_or_insert(bytes);
        }
    }
    if last_positions.remove(leader).is_none() {
        return Vec::new();
    }
    last_positions
        .retain(|node, bytes| !view.nostream.contains(*node) && needed.is_none_or(|needed| *bytes < needed));
    last_positions.into_keys().collect()
}
