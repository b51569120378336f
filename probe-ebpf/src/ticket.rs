//! What a TC program tells the next one about a packet that it sends to a hook again.
//!
//! A ticket travels in `skb->tc_index`, which no firewall reads or changes, and which a redirect keeps. The kernel also keeps it
//! from one namespace to the next, so the program that it is meant for removes it.

use crate::abi::{MAX_COUNTERS, Way};

/// The `tc_index` of an answer on its way into the node's own stack. That redirect clears the priority, which marks other answers.
pub const ANSWER: u32 = 0xb800;

const IS_TICKET: u32 = 0xb000;
const IS_TO_BE_HELD: u32 = 0x400;
const IS_SENT_HERE: u32 = 0x200;
const LEAVES: u32 = 0x100;
const CONTENTS: u32 = 0x7ff;

const _: () = assert!(MAX_COUNTERS == LEAVES);

/// Says that a rule has let a packet through. The packet goes on with the next cut.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ticket(u32);

impl Ticket {
    /// `is_sent_here` says that the node itself has sent the packet. The kernel forgets that while a holder has the packet.
    #[inline(always)]
    pub const fn new(counter: u32, way: Way, is_sent_here: bool) -> Self {
        Self(
            IS_TICKET
                | (counter % MAX_COUNTERS)
                | (way as u32 * LEAVES)
                | (is_sent_here as u32 * IS_SENT_HERE),
        )
    }

    /// Returns the ticket in a `tc_index`, if there is one.
    #[inline(always)]
    pub const fn read(tc_index: u32) -> Option<Self> {
        if tc_index & !CONTENTS == IS_TICKET { Some(Self(tc_index)) } else { None }
    }

    #[inline(always)]
    pub const fn tc_index(self) -> u32 {
        self.0
    }

    /// Returns the counter of the rule.
    #[inline(always)]
    pub const fn counter(self) -> u32 {
        self.0 % MAX_COUNTERS
    }

    /// Returns the direction of the hook that the ticket is meant for.
    #[inline(always)]
    pub const fn way(self) -> Way {
        if self.0 & LEAVES == 0 { Way::Ingress } else { Way::Egress }
    }

    #[inline(always)]
    pub const fn is_sent_here(self) -> bool {
        self.0 & IS_SENT_HERE != 0
    }

    /// Returns whether the packet must go to the rule's holder first.
    #[inline(always)]
    pub const fn is_to_be_held(self) -> bool {
        self.0 & IS_TO_BE_HELD != 0
    }

    #[inline(always)]
    #[must_use]
    pub const fn to_be_held(self, is_so: bool) -> Self {
        Self(self.0 & !IS_TO_BE_HELD | (is_so as u32 * IS_TO_BE_HELD))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ticket_fits_into_sixteen_bits_and_is_no_other_value() {
        for (counter, way, here, held) in [(0, Way::Ingress, true, false), (255, Way::Egress, false, true)] {
            let tc_index = Ticket::new(counter, way, here).to_be_held(!held).to_be_held(held).tc_index();
            let read = Ticket::read(tc_index & 0xffff).expect("a ticket");
            assert_eq!(
                (read.counter(), read.way(), read.is_sent_here(), read.is_to_be_held()),
                (counter, way, here, held)
            );
        }
        assert_eq!([0, 1, ANSWER].map(Ticket::read), [None; 3]);
    }
}
