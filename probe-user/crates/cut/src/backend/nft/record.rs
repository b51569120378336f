//! The record of a cut, stored in the table that holds its rules.
//!
//! The record is the cut's journal: JSON in Base64, split into the comments of a set's elements, in the order of their
//! keys. So it is added and removed in the same transaction as the rules.

use base64::{Engine, engine::general_purpose::STANDARD_NO_PAD as BASE64};
use serde::{Deserialize, Serialize};

use super::{NftError, hook::Hook, layout::Layout, process::OpenSocket, surroundings::Surroundings};
use crate::backend::{HostId, datapath::CutRecord};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::{agent::NamespaceId, cut::HookStatus};
use netsplit_spec::{cluster::Target, policy::PlannedRule};

/// The record of a cut in one network namespace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct NftCutRecord {
    /// Its position among the cuts of the namespace. The lower one decides first.
    pub(super) place: u64,
    /// The target's name when the cut was applied.
    pub(super) target: Target,
    /// The host that made the cut.
    #[serde(default, skip_serializing_if = "HostId::is_unknown")]
    pub(super) host: HostId,
    /// The interfaces and hooks at which it applies.
    #[serde(rename = "seats")]
    pub(super) hook_points: Vec<NftHookPoint>,
    /// The hooks of netfilter that stand for them.
    #[serde(default)]
    pub(super) layout: Layout,
    /// The cut itself. A rule's counter is its index in the cut.
    pub(super) cut: CutRecord,
    /// The namespace that gets the cut last, if the cut has several nodes. While the cut is missing there, it is
    /// incomplete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) last: Option<NamespaceId>,
    /// The sockets that are open before the cut begins, if a rule needs them.
    #[serde(skip)]
    pub(super) open: Vec<OpenSocket>,
    #[serde(default)]
    pub(super) surroundings: Surroundings,
    /// The hooks at which it was missing when a later cut began.
    pub(super) interrupted: Vec<HookStatus>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct NftHookPoint {
    pub(super) ifindex: u32,
    pub(super) interface: String,
    pub(super) hook: Hook,
}

/// The length of a piece. nft accepts comments of up to 128 bytes (`NFTNL_UDATA_COMMENT_MAXLEN`).
const PIECE: usize = 120;

impl NftCutRecord {
    /// Returns the comments that contain the record, in order.
    pub(super) fn pieces(&self) -> Result<Vec<String>, NftError> {
        let text = BASE64.encode(serde_json::to_vec(self).map_err(NftError::Journal)?);
        // Base64 is ASCII, so it can be split anywhere.
        Ok(text.as_bytes().chunks(PIECE).map(|piece| String::from_utf8_lossy(piece).into_owned()).collect())
    }

    /// Reads a record from the pieces that [`NftCutRecord::pieces`] returned.
    pub(super) fn read(mut pieces: Vec<(u32, String)>) -> Result<Self, NftError> {
        pieces.sort_unstable();
        let text: String = pieces.into_iter().map(|(_, piece)| piece).collect();
        let bytes = BASE64.decode(text).map_err(|_| NftError::JournalPieces)?;
        serde_json::from_slice(&bytes).map_err(NftError::Journal)
    }

    pub(super) fn is_over(&self, now: BootInstant) -> bool {
        self.cut.deadline <= now
    }

    pub(super) fn uses(&self, hook: Hook) -> bool {
        self.rules_at(hook).next().is_some()
            || matches!(hook, Hook::Arriving | Hook::Tracked) && self.surroundings.reserves_input
    }

    /// Returns the rules that need a hook.
    pub(super) fn rules_at(&self, hook: Hook) -> impl Iterator<Item = &PlannedRule> {
        let hook = if hook == Hook::Tracked && self.surroundings.is_tracked { Hook::Arriving } else { hook };
        self.cut.rules.iter().map(|record| &record.rule).filter(move |rule| Hook::of(rule).contains(&hook))
    }
}

#[cfg(test)]
pub(super) fn sample(id: &str, place: u64, rules: Vec<PlannedRule>) -> NftCutRecord {
    use crate::backend::datapath::RuleRecord;
    let record = |(counter, rule)| RuleRecord { rule, xdp: false, counter, bound_to: Vec::new() };
    let rules: Vec<_> = (0..).zip(rules).map(record).collect();
    let hooks = rules.iter().flat_map(|record| Hook::of(&record.rule).iter().copied());
    let hook_points = hooks
        .map(|hook| NftHookPoint { ifindex: 7, interface: "eth0".to_owned(), hook })
        .collect::<std::collections::BTreeSet<_>>();
    let hook_points = hook_points.into_iter().collect();
    NftCutRecord {
        place,
        target: Target::Netns("pg1".to_owned()),
        last: None,
        interrupted: Vec::new(),
        open: Vec::new(),
        surroundings: Surroundings::default(),
        host: HostId::UNKNOWN,
        hook_points,
        layout: Layout::default(),
        cut: CutRecord {
            id: id.parse().unwrap(),
            node: "pg1".to_owned(),
            description: "a \"test\"".to_owned(),
            applied: jiff::Timestamp::UNIX_EPOCH,
            since: BootInstant { ns: 1_500_000_000 },
            deadline: BootInstant { ns: 61_500_000_000 },
            nodes: None,
            rules,
            edges: Vec::new(),
            probes: Vec::new(),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_survives_being_cut_into_comments() {
        let record = sample("c3f9a1", 3, vec![PlannedRule::sample(); 20]);
        let pieces = record.pieces().unwrap();
        assert!(pieces.len() > 3 && pieces.iter().all(|piece| piece.len() <= 128));
        let numbered: Vec<_> = (0..).zip(pieces).collect();
        let shuffled = numbered.into_iter().rev().collect();
        assert_eq!(NftCutRecord::read(shuffled).unwrap(), record);
    }

    #[test]
    fn a_record_with_a_missing_piece_is_refused() {
        let mut pieces: Vec<_> =
            (0..).zip(sample("c3f9a1", 3, vec![PlannedRule::sample()]).pieces().unwrap()).collect();
        pieces.remove(1);
        assert!(NftCutRecord::read(pieces).is_err());
    }
}
