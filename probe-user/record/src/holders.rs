//! Finds the times in which more than one machine held a virtual address.

use std::{collections::BTreeMap, net::IpAddr, time::Duration};

use crate::{History, TwoPrimaries, primaries::Holders};
use netsplit_model::{
    clock::BootInstant,
    events::{Event, HeldAddresses},
};

/// A machine may take an address a moment before another one gives it up, and netsplit looks at each machine only twice a second. So two
/// holders count only after this time.
pub const HANDOVER: Duration = Duration::from_secs(2);

/// A holder that was cut off needs up to this long to hear the other one. keepalived advertises every one or two seconds.
const REUNION: Duration = Duration::from_secs(5);

/// The holders of each virtual address, followed event by event.
#[derive(Clone, Debug, Default)]
pub struct AddressHolders(BTreeMap<IpAddr, Holders>);

impl AddressHolders {
    /// Processes an event, and returns the times with several holders that it ends.
    pub fn take(&mut self, event: &Event) -> Vec<(IpAddr, TwoPrimaries)> {
        let (Some(held), Some(machine)) = (event.after::<Option<HeldAddresses>>(), &event.node) else {
            return Vec::new();
        };
        let held = held.clone().unwrap_or_default().0;
        for address in &held {
            self.0.entry(*address).or_default();
        }
        let ended = self.0.iter_mut().filter_map(|(address, holders)| {
            Some((*address, holders.set(event.boot_ns, machine, held.contains(address))?))
        });
        ended.filter(|(_, window)| is_no_handover(window)).collect()
    }

    /// Returns each address that a machine has held, with the machines that hold it now.
    pub fn now(&self) -> impl Iterator<Item = (IpAddr, Vec<String>)> {
        self.0.iter().map(|(address, holders)| (*address, holders.now.iter().cloned().collect()))
    }

    /// Returns the times with several holders that go on at this event.
    pub(crate) fn open(&self, event: &Event) -> impl Iterator<Item = (IpAddr, TwoPrimaries)> {
        let open = self.0.iter().filter_map(|(address, holders)| {
            Some((*address, TwoPrimaries { seen_until: event.boot_ns, ..holders.together.clone()? }))
        });
        open.filter(|(_, window)| is_no_handover(window))
    }
}

fn is_no_handover(window: &TwoPrimaries) -> bool {
    window.seen_until.since(window.begin) >= HANDOVER
}

/// Returns every time in which several machines held one address. `None` if no machine was seen to hold one. `events` must be in order.
pub fn two_holders(events: &[&Event]) -> Option<Vec<(IpAddr, TwoPrimaries)>> {
    let mut holders = AddressHolders::default();
    let mut windows: Vec<_> = events.iter().flat_map(|event| holders.take(event)).collect();
    windows.extend(holders.open(events.last()?));
    (!holders.0.is_empty()).then_some(windows)
}

impl History {
    /// Returns the times in which clients could reach two holders of one address. A holder that a cut has isolated does no harm.
    #[doc(hidden)]
    pub fn two_reachable_holders(&self) -> Vec<(IpAddr, TwoPrimaries)> {
        let mut all = Vec::new();
        for (address, window) in self.roles.two_holders.iter().flatten() {
            all.extend(reachable_parts(window, self).into_iter().map(|part| (*address, part)));
        }
        all
    }
}

fn reachable_parts(window: &TwoPrimaries, history: &History) -> Vec<TwoPrimaries> {
    let changes =
        history.layout.changes().into_iter().filter(|at| window.begin < *at && *at < window.seen_until);
    let (mut parts, mut since) = (Vec::new(), None);
    for at in [window.begin].into_iter().chain(changes) {
        if window.nodes.iter().filter(|machine| is_reachable(machine, history, at)).count() > 1 {
            since.get_or_insert(at);
        } else if let Some(begin) = since.take() {
            parts.push(TwoPrimaries { begin, end: Some(at), seen_until: at, ..window.clone() });
        }
    }
    parts.extend(since.map(|begin| TwoPrimaries { begin, ..window.clone() }));
    parts.retain(|part| {
        part.seen_until.since(part.begin) >= if part.begin == window.begin { HANDOVER } else { REUNION }
    });
    parts
}

/// A machine is reachable if a client with a route runs on it, or unless a cut stops all its traffic with each other host of the run.
fn is_reachable(machine: &str, history: &History, at: BootInstant) -> bool {
    let mut plans = history.counted().filter(|client| !client.is_beside()).flat_map(|client| &client.plan);
    if plans.any(|plan| plan.machine.as_deref() == Some(machine)) {
        return true;
    }
    let mut links = history.layout.links_at(at);
    links.retain(|link| link.traffic.is_none() && !link.partly && link.action.stops());
    let is_stopped = |from: &str, to: &str| links.iter().any(|link| link.from == from && link.to == to);
    let mut others = history.layout.hosts.iter().filter(|host| host.name != machine);
    links.is_empty() || !others.all(|host| is_stopped(&host.name, machine) && is_stopped(machine, &host.name))
}
