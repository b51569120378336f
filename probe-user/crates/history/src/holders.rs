//! Finds the times in which more than one machine held a virtual address.

use std::{collections::BTreeMap, net::IpAddr, time::Duration};

use crate::{TwoPrimaries, primaries::Holders};
use netsplit_protocol::events::{Event, HeldAddresses};

/// A machine may take an address a moment before another one gives it up, and netsplit looks at each machine only twice a second. So two
/// holders count only after this time.
pub const HANDOVER: Duration = Duration::from_secs(2);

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
