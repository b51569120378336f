//! The table that each network of a sandbox has. `nft` creates it once, and netlink changes its sets.
//!
//! `loopback` leads 127.0.0.1 to the node that has a port. `peers` enforces the partitions of a sandbox that has no eBPF.

mod loopback;
mod peers;

use super::{
    NftError,
    batch::{Change, Transactions, Verb},
    netlink::{attribute, name, nested},
    table,
};
pub use peers::PeerCut;
use peers::PlacedCut;

pub(super) const TABLE: &str = "netsplit_sandbox";
const FAMILY: &str = "inet";

/// The table of one network namespace.
#[derive(Debug)]
pub struct SandboxTable {
    transactions: Transactions,
    /// The cuts in force, the earlier one first. There are two only while one replaces the other.
    cuts: Vec<PlacedCut>,
    /// The set of peers that the next cut gets.
    free_set: usize,
}

impl SandboxTable {
    /// Creates it in the calling thread's network namespace. `interface` leads to the other nodes.
    pub fn create(interface: &str) -> Result<Self, NftError> {
        let create = |arriving: &str| {
            let (loopback, peers) = (loopback::chains(interface), peers::chains(arriving));
            table::run(&format!("table {FAMILY} {TABLE} {{\n{loopback}{peers}}}\n"))
        };
        match create(&format!("ingress device \"{interface}\"")) {
            // Linux 5.10 cannot answer at ingress.
            Err(NftError::Refused { .. }) => create("prerouting"),
            created => created,
        }?;
        Ok(Self { transactions: Transactions::open()?, cuts: Vec::new(), free_set: 0 })
    }
}

/// Adds an element to a set, or deletes it. `more` has its attributes beside the key.
fn element(verb: Verb, set: &str, key: &[u8], more: &[Vec<u8>]) -> Change {
    let element = nested(1, &[nested(1, &[attribute(1, key)]), more.concat()]);
    Change::new(verb, FAMILY, TABLE, &[name(2, set), nested(3, &[element])])
}
