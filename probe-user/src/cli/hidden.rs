//! Finds the cuts that a cut on the sending host hides, and names hidden cuts. An agent sees only those of one network namespace.

use ipnet::IpNet;

use netsplit_protocol::{
    agent::{Agent, Request, TO_THE_END},
    cut::{CutPlace, CutStatus, hidden_in_words, hiding_all},
};
use netsplit_spec::{
    cluster::{Inventory, Target},
    policy::{Found, Lookup},
};

/// Returns the addresses of a target. There are none if it gives no answer.
pub(super) fn addresses_of(agent: &dyn Agent, target: &Target) -> Vec<IpNet> {
    let request = Request::LookUp(target.clone(), Lookup::Addresses);
    let found: Vec<Found> = agent.call(request, TO_THE_END).unwrap_or_default();
    found.into_iter().flat_map(|found| found.addresses).map(IpNet::from).collect()
}

/// Sorts cuts by their targets.
pub(super) fn places_of(
    cuts: Vec<CutStatus>,
    cluster: Option<&Inventory>,
    addresses: impl Fn(&Target) -> Vec<IpNet>,
) -> Vec<CutPlace> {
    let mut places = CutPlace::group(cuts, |cut| cut.target.clone());
    for place in &mut places {
        let target = &place.cuts[0].target;
        place.addresses = addresses(target);
        place.is_of_cluster = cluster.is_some_and(|cluster| is_machine_of(cluster, target));
    }
    places
}

pub(super) fn is_machine_of(cluster: &Inventory, target: &Target) -> bool {
    cluster.with_lab_machines().machines().iter().any(|machine| machine.transport == *target)
}

/// Returns a sentence if a cut is hidden on this node, or else one for each of its hidden rules.
pub(super) fn hidden_sentences(part: &CutStatus) -> Vec<String> {
    const FIX: &str = "it takes effect only after `netsplit revert` or the time limit has ended";
    let sentence = |what: &str, hidden_by: &[_]| {
        let them = if hidden_by.len() == 1 { "that cut" } else { "one of them" };
        format!("{what} is {}; {FIX} {them}", hidden_in_words(hidden_by))
    };
    let hidden_by = hiding_all(&part.rules);
    if !hidden_by.is_empty() {
        return vec![sentence("the cut", &hidden_by)];
    }
    let hidden = part.hidden_rules().into_iter();
    hidden.map(|(origin, hidden_by)| sentence(&format!("rule {}", origin + 1), &hidden_by)).collect()
}
