//! Keeps a saved ruleset from cutting when someone loads it.
//!
//! `nft list ruleset` saves a cut with its lease. So a cut also skips the packets in its set `reloaded_ID`, and netsplit puts all
//! packets there, in a form that only works after a reload. The keys have two parts, each with two bytes of padding. netsplit sets
//! the padding, and so no packet matches. nft's text has no padding, and so the loaded keys match.

use super::{
    NftError,
    batch::{self, Change},
    netlink,
    record::NftCutRecord,
    script::families,
};
use netsplit_protocol::cut::CutId;

/// The key of the set, in nft's language.
pub(super) const KEY: &str = "meta protocol . meta protocol";

/// The keys for IPv4 and IPv6.
const PADDED: [[u8; 8]; 2] = [[0x08, 0, 1, 1, 0x08, 0, 1, 1], [0x86, 0xdd, 1, 1, 0x86, 0xdd, 1, 1]];

pub(super) fn set_name(id: &CutId) -> String {
    format!("reloaded_{id}")
}

/// Fills the sets of a cut in force.
pub(super) fn prevent(record: &NftCutRecord) -> Result<(), NftError> {
    let set = set_name(&record.cut.id);
    let of_family = |family| PADDED.map(|key| Change::add_element(family, &set, &key));
    batch::commit(&families(record).into_iter().flat_map(of_family).collect::<Vec<_>>())
}

/// Returns whether a cut comes from a saved ruleset, and so stops no packet.
pub(super) fn is_reloaded(record: &NftCutRecord) -> Result<bool, NftError> {
    for family in families(record) {
        let elements = netlink::elements(family, &set_name(&record.cut.id))?;
        if elements.iter().any(|element| !PADDED.iter().any(|key| element.key == key)) {
            return Ok(true);
        }
    }
    Ok(false)
}
