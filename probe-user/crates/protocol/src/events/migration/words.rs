//! Decodes the facts that an older record holds only as text. **Invariant: no other code reads netsplit's own words in an event.**
//!
//! The words that this file matches are those of older records, and must not change here.

use std::collections::BTreeMap;

use super::{beside, has};
use crate::events::{
    ClientWrite, CutLink, EtcdState, Event, FailedEndpoints, InsideState, LeaderUnseen, LogUnread, LostAgent,
    NOT_READ_BACK, NameLookUp, NodeRole, Observation, Payload, RowsUnread, StepEffect, StepEffects, StepMark,
    Trouble, Writable,
};
use netsplit_base::clock::BootInstant;
use netsplit_spec::secrets::{UNREAD_LOG, UNSEEN_LEADER};

/// Gives a `trouble` the kind that it would have today.
pub(super) fn replace_trouble(event: &mut Event) {
    let Some(Trouble(said)) = event.after() else { return };
    let replacement = if let Some(why) = said.strip_prefix(NOT_READ_BACK) {
        beside(event, RowsUnread { why: why.to_owned() })
    } else if let Some(why) = said.strip_prefix(UNREAD_LOG) {
        beside(event, LogUnread::new(why))
    } else if said == UNSEEN_LEADER {
        beside(event, LeaderUnseen::default())
    } else {
        return;
    };
    event.observation = replacement.observation;
}

/// Returns what the steps did, unless the record says it.
pub(super) fn step_effects(ordered: &[&Event]) -> Option<Event> {
    if has::<StepEffects>(ordered) {
        return None;
    }
    let mut steps = Vec::new();
    for mark in ordered.iter().filter_map(|event| event.after::<StepMark>()) {
        let effect = effect_of_step(&mark.what);
        if effect != StepEffect::Other && mark.index < ordered.len() {
            steps.resize(steps.len().max(mark.index + 1), StepEffect::Other);
            steps[mark.index] = effect;
        }
    }
    if steps.is_empty() { None } else { Some(beside(ordered.first()?, StepEffects { steps })) }
}

/// Returns what a step did, from words such as `kill etcd on pg1 with SIGTERM`.
fn effect_of_step(what: &str) -> StepEffect {
    let words: Vec<_> = what.split(' ').collect();
    let names_a_site = ["@site:", "@leader-site", "@other-site"].iter().any(|role| what.contains(role));
    match words[..] {
        [StepMark::REVERT] => StepEffect::RevertAll,
        [StepMark::REVERT, ..] => StepEffect::RevertOne,
        ["stop", ..] => StepEffect::Stop,
        ["kill", .., "SIGKILL" | "SIGTERM"] => StepEffect::Kill,
        ["power", "on", ..] | ["link", "up", "on", ..] | ["link", _, "up", "on", ..] => {
            StepEffect::Machines { are_off: false, names_a_site }
        }
        ["power" | "reboot" | "link", ..] => StepEffect::Machines { are_off: true, names_a_site },
        ["run" | "exec", ..] => StepEffect::Program,
        _ => StepEffect::Other,
    }
}

/// Returns the number of endpoints for each time that etcd was unreachable, unless the record has it. Each error begins with its URL.
pub(super) fn failed_endpoints(ordered: &[&Event]) -> Vec<Event> {
    let mut supplied = Vec::new();
    if has::<FailedEndpoints>(ordered) {
        return supplied;
    }
    for event in ordered {
        if let Some(EtcdState::Unreachable(errors)) = event.after() {
            let count = errors.split("; ").filter(|error| error.starts_with("http")).count();
            supplied.push(beside(event, FailedEndpoints { count }));
        }
    }
    supplied
}

/// Returns when the look-ups of a client's host began and ceased to fail, unless the record says it.
pub(super) fn name_look_ups(ordered: &[&Event]) -> Vec<Event> {
    let mut supplied = Vec::new();
    if has::<NameLookUp>(ordered) {
        return supplied;
    }
    let mut has_failed = BTreeMap::new();
    for event in ordered {
        let Some(ClientWrite { client, session, error, .. }) = event.after() else { continue };
        let fails = error.as_ref().is_some_and(|error| error.starts_with("the host's name is not resolved"));
        if has_failed.insert((client, session), fails).unwrap_or(false) != fails {
            supplied.push(beside(event, NameLookUp { client: client.clone(), session: *session, fails }));
        }
    }
    supplied
}

/// Returns when a state became unknown with the words of the last lost connection.
pub(super) fn late_losses(ordered: &[&Event]) -> Vec<BootInstant> {
    let (mut lost, mut moments) = (None, Vec::new());
    for event in ordered {
        lost = event.after::<LostAgent>().map(Payload::in_words).or(lost);
        let Some(lost) = &lost else { continue };
        let has_its_words = match event.own() {
            Observation::Inside(it) if let InsideState::Unseen { unseen } = &it.after => unseen == lost,
            Observation::Role(it) if let NodeRole::Unknown(why) = &it.after => why == lost,
            Observation::Writable(it) if let Writable::Unknown(why) = &it.after => why == lost,
            Observation::KubernetesUnseen(it) => it.after.why == *lost,
            Observation::LogUnread(it) => it.after.why == *lost,
            Observation::Addresses(it) => it.after.is_none(),
            _ => false,
        };
        if has_its_words {
            moments.push(event.boot_ns);
        }
    }
    moments
}

/// Returns whether a cut hits the connections to a port of TCP, from words such as `tcp 22, tcp 5400-5500`.
pub(super) fn has_tcp_port(link: &CutLink, port: u16) -> bool {
    let Some(traffic) = &link.traffic else { return true };
    traffic.split(", ").filter_map(|class| class.strip_prefix("tcp ")).any(|ports| {
        let (first, last) = ports.split_once('-').unwrap_or((ports, ports));
        first.parse().is_ok_and(|first: u16| first <= port)
            && last.parse().is_ok_and(|last: u16| port <= last)
    })
}
