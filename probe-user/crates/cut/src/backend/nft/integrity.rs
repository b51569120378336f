//! Reads whether the kernel still has all that a cut wrote.
//!
//! Each rule has its place as its comment, such as `2 of 7`, and each call of a cut has the cut's id. So a chain shows by itself
//! whether a rule is missing, new or replaced.

use std::time::Duration;

use super::{
    NftError,
    hook::{HOOKS, Hook, is_of_sockets},
    netlink::{self, KernelChain},
    record::NftCutRecord,
    reload::is_reloaded,
    script::{DROPPING, base_chain, is_of_cut, lease},
    shared::{LATER, answer_chains, place_in_chain},
};
use netsplit_base::clock::BootInstant;

/// The kernel can end a lease this much before its deadline.
const EARLY: Duration = Duration::from_millis(100);

/// The chains of netsplit's tables, without those of a dormant table.
pub(super) struct Chains(Vec<KernelChain>);

impl Chains {
    pub(super) fn read() -> Result<Self, NftError> {
        let dormant = netlink::dormant_families()?;
        Ok(Self(netlink::chains()?.into_iter().filter(|chain| !dormant.contains(&chain.family)).collect()))
    }

    pub(super) fn get(&self, name: &str) -> Option<&KernelChain> {
        self.0.iter().find(|chain| chain.name == name)
    }

    /// Returns whether a cut has its lease and its rules, apart from the chains of single interfaces.
    pub(super) fn enforce(&self, record: &NftCutRecord) -> Result<bool, NftError> {
        let id = &record.cut.id;
        for hook in HOOKS.into_iter().filter(|hook| record.rules_at(*hook).next().is_some()) {
            // One element for IPv4, and one for IPv6.
            let has_lease = netlink::elements(record.layout.family(hook), &lease(id))?.len() >= 2;
            if !self.lead_to(record, hook) || !has_lease && !record.is_over(BootInstant::now() + EARLY) {
                return Ok(false);
            }
        }
        let mut own = self.0.iter().filter(|chain| is_of_cut(&chain.name, id));
        Ok(own.all(is_as_written) && !is_reloaded(record)?)
    }

    /// Returns whether the shared chains of a hook lead packets to a cut, and do what it decides.
    fn lead_to(&self, record: &NftCutRecord, hook: Hook) -> bool {
        let mut needed = vec![format!("parse_{}", hook.name())];
        if record.layout.is_of_ip_layer(hook) {
            needed.push(base_chain(record.layout, hook, 0));
        } else if hook == Hook::Leaving && record.rules_at(hook).any(is_of_sockets) {
            needed.push(DROPPING.to_owned());
        }
        if record.rules_at(hook).any(|rule| rule.action.answers()) {
            needed.extend(answer_chains(hook));
        }
        let id = Some(record.cut.id.to_string());
        let calls_cut = |chain: &KernelChain| {
            chain.rules.iter().all(|rule| rule.comment.is_some())
                && chain.rules.iter().any(|rule| rule.comment == id)
        };
        let judges = [format!("judge_{}", hook.name()), format!("judge_{}_{LATER}", hook.name())];
        needed.iter().all(|name| self.get(name).is_some_and(is_as_written))
            && judges.iter().all(|name| self.get(name).is_some_and(calls_cut))
    }
}

pub(super) fn is_as_written(chain: &KernelChain) -> bool {
    let count = chain.rules.len();
    count > 0
        && chain
            .rules
            .iter()
            .enumerate()
            .all(|(index, rule)| rule.comment == Some(place_in_chain(index, count)))
}
