//! The causes that the Patroni of one site has, in a run on two clusters.

use super::group::GroupFindings;
use crate::verdict::recorded::RecordedRun;
use netsplit_history::{by_group, paired_sites, record_of_site};
use netsplit_protocol::events::{EtcdState, InSite};
use netsplit_scenario::Evidence;

/// Explains a run in which the primary stayed in its site as a run on that cluster alone. What only the whole record shows is kept.
pub(super) fn explain_by_the_primary_site(
    found: &mut GroupFindings,
    run: &RecordedRun<'_>,
    whole: &Evidence<'_>,
) {
    let Some(leader) = whole.start.holder() else { return };
    let sites = paired_sites(&run.ordered);
    let Some(site) = sites.iter().find(|site| site.environment.nodes.iter().any(|node| node == leader))
    else {
        return;
    };
    // The record has no gaps for the observer of a site, which a fault may have cut off from the store.
    let mut own =
        run.ordered.iter().filter_map(|event| event.after::<InSite>()).filter(|own| own.site == site.site);
    if own.any(|own| own.after::<EtcdState>().is_some_and(|state| *state != EtcdState::Reachable)) {
        return;
    }
    let events = record_of_site(run.events, site);
    let (alone, groups) = (RecordedRun::read(run.scenario, &events), by_group(&events));
    let mut evidence = Evidence::new(&events, alone.timings);
    let GroupFindings { mut account, mut reasons, at_the_same_time, .. } =
        GroupFindings::judge(&alone, &groups[0], &mut evidence, &groups);

    // Without the other site's nodes, a harm can seem to be there that the pair does not have.
    reasons.retain(|own| found.reasons.iter().any(|reason| reason.harm == own.harm));
    if reasons.is_empty() {
        return;
    }
    found.reasons.retain(|reason| reasons.iter().all(|own| own.harm != reason.harm));
    found.reasons.splice(..0, reasons);
    found.account.causes.retain(|cause| account.causes.iter().all(|own| own.about != cause.about));
    account.causes.append(&mut found.account.causes);
    account.explained_first = found.account.explained_first;
    (found.account, found.at_the_same_time) = (account, at_the_same_time);
}
