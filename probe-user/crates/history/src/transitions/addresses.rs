//! Finds the changes of the machines that hold a virtual address.

use super::Follower;
use crate::TransitionKind;
use netsplit_protocol::events::{Event, HeldAddresses, OfKind};

impl Follower {
    pub(super) fn addresses(&mut self, event: &Event) {
        for (address, window) in self.addresses.open(event).collect::<Vec<_>>() {
            if self.two_holders.insert(address) {
                let (address, nodes) = (Some(address.to_string()), Some(window.nodes.join(" and ")));
                self.push(window.begin, "cluster", TransitionKind::TwoHoldersBegin, address, nodes);
            }
        }
        let (Some(change), Some(machine)) =
            (<Option<HeldAddresses>>::change(&event.observation), &event.node)
        else {
            return;
        };
        if let (Some(Some(HeldAddresses(before))), Some(HeldAddresses(after))) =
            (&change.before, &change.after)
        {
            for address in after.symmetric_difference(before) {
                let what = if after.contains(address) {
                    TransitionKind::AddressTaken
                } else {
                    TransitionKind::AddressGivenUp
                };
                self.push(event.boot_ns, machine, what, None, Some(address.to_string()));
            }
        }
        for (address, window) in self.addresses.take(event) {
            self.two_holders.remove(&address);
            // A machine that is no longer seen may still hold the address.
            if change.after.is_some() {
                let lasted = format!("{:.1} s", window.seen_until.since(window.begin).as_secs_f64());
                self.push(
                    event.boot_ns,
                    "cluster",
                    TransitionKind::TwoHoldersEnd,
                    Some(address.to_string()),
                    Some(lasted),
                );
            }
        }
    }
}
