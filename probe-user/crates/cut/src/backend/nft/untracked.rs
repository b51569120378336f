//! Keeps NAT from translating a delayed packet on `lo` a second time.
//!
//! A packet comes back from its holder without its connection, and netfilter would take it for the first of a new one. So the
//! holder has a table with the rule `iif lo notrack`. It changes no other packet, because all others on `lo` have their connection.

use probe_ebpf::abi::LOOPBACK_IFINDEX;

use super::{
    NftError,
    batch::{Change, Verb, commit},
    firewall::has_nat,
    netlink::{attribute, foreign_tables, has_rule, name, nested, number},
};

/// The beginning of the tables' names. The index of the holder's device follows.
const PREFIX: &str = "netsplit_held_";

/// Adds the table of a holder's device to the calling thread's namespace.
pub(in crate::backend) fn add(device: u32) -> Result<(), NftError> {
    const PREROUTING: u32 = 0;
    const BEFORE_TRACKING: i32 = -300;
    const REGISTER: u32 = 1;
    const INPUT_INTERFACE: u32 = 4;
    const EQUAL: u32 = 0;
    let table = format!("{PREFIX}{device}");
    let hook = nested(4, &[number(1, PREROUTING), number(2, BEFORE_TRACKING.cast_unsigned())]);
    let expression = |kind: &str, data: &[Vec<u8>]| nested(1, &[name(1, kind), nested(2, data)]);
    let lo = nested(3, &[attribute(1, &LOOPBACK_IFINDEX.to_ne_bytes())]);
    let rule = [
        expression("meta", &[number(1, REGISTER), number(2, INPUT_INTERFACE)]),
        expression("cmp", &[number(1, REGISTER), number(2, EQUAL), lo]),
        expression("notrack", &[]),
    ];
    commit(&[
        Change::new(Verb::AddTable, "inet", &table, &[]),
        Change::new(Verb::AddChain, "inet", &table, &[name(3, "returning"), hook, name(7, "filter")]),
        Change::new(Verb::AddRule, "inet", &table, &[name(2, "returning"), nested(4, &rule)]),
    ])
}

/// Returns whether the calling thread's namespace has NAT, and lacks the rule for a device.
pub(in crate::backend) fn is_missing(device: u32) -> bool {
    !has_rule(&format!("{PREFIX}{device}")) && has_nat()
}

/// Returns the devices that have a table in the calling thread's namespace.
pub(in crate::backend) fn devices() -> Vec<u32> {
    let tables = foreign_tables().unwrap_or_default();
    tables.iter().filter_map(|table| table.strip_prefix(PREFIX)?.parse().ok()).collect()
}

pub(in crate::backend) fn remove(device: u32) {
    let table = format!("{PREFIX}{device}");
    // Another process may have removed it meanwhile, and only an existing table can be deleted.
    let changes = [Verb::AddTable, Verb::DeleteTable].map(|verb| Change::new(verb, "inet", &table, &[]));
    if let Err(error) = commit(&changes) {
        tracing::warn!(%error, table, "a table of nft stays; it changes no packet");
    }
}
