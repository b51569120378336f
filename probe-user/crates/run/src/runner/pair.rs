//! Waits for a site after `promote` and `demote`, and stops a drill that would leave no primary.

use std::time::Duration;

use super::{
    attempt::{Attempt, EarlyEnd},
    live::RunNotice,
};
use netsplit_base::clock::{BootInstant, in_seconds};
use netsplit_history::{SiteRole, View, in_order, paired_sites, replays};
use netsplit_protocol::events::{Event, NodeRole, PairedSite, ServerProcess};
use netsplit_spec::{
    cluster::{Server, SiteChange},
    system::Word,
};

/// A standby shows within this time whether it gets further.
const TO_SHOW_WORK: Duration = Duration::from_secs(10);

const BETWEEN_NOTICES: Duration = Duration::from_secs(20);

/// A site and the other one, after some events.
struct Seen<'e> {
    ordered: Vec<&'e Event>,
    own: (&'e PairedSite, SiteRole),
    other: (&'e PairedSite, SiteRole),
}

impl<'e> Seen<'e> {
    fn after(events: &'e [Event], name: Word) -> Option<Self> {
        let ordered = in_order(events);
        let (view, sites) = (View::after(ordered.iter().copied()), paired_sites(&ordered));
        let find = |is_own| {
            let site = *sites.iter().find(|site| (site.site == name) == is_own)?;
            Some((site, view.role_of_site(&site.environment.nodes)))
        };
        Some(Self { own: find(true)?, other: find(false)?, ordered })
    }

    fn why_not_replaying(&self, standby: &PairedSite, primary: &PairedSite) -> Option<String> {
        let (Ok(lacks) | Err(lacks)) = replays(&self.ordered, &standby.environment.nodes);
        let (standby, primary) = (standby.site, primary.site);
        lacks.first().map(|lack| format!("site {standby} does not replay site {primary} ({lack})"))
    }

    /// After the demotion of the only primary, the other site has to take over with all its data.
    fn why_not_to_demote(&self) -> Option<String> {
        let can_be_primary = matches!(self.own.1, SiteRole::Primary | SiteRole::Unknown);
        let is_the_only_primary = can_be_primary && self.other.1 != SiteRole::Primary;
        is_the_only_primary.then(|| self.why_not_replaying(self.other.0, self.own.0)).flatten()
    }

    /// A primary gives its key up before it has sent its last WAL to the other site. It ends only afterwards.
    fn why_not_shut_down(&self, began: BootInstant) -> Option<String> {
        let (before, since) =
            self.ordered.split_at(self.ordered.partition_point(|event| event.boot_ns <= began));
        let has_ended = |event: &Event| {
            event.after::<ServerProcess>().is_some_and(|process| process.server == Server::Postgres)
                || event.after() == Some(&NodeRole::Follower)
        };
        let mut primaries = View::after(before.iter().copied()).writable();
        primaries.retain(|node| self.own.0.environment.nodes.contains(node));
        primaries
            .retain(|node| !since.iter().any(|event| event.node.as_ref() == Some(node) && has_ended(event)));
        primaries.first().map(|node| format!("PostgreSQL on {node} has not ended"))
    }

    fn why_not_changed(&self, change: SiteChange, began: BootInstant) -> Option<String> {
        let ((site, role), (other, role_of_other)) = (self.own, self.other);
        let wanted = if change == SiteChange::Promote { SiteRole::Primary } else { SiteRole::Standby };
        if role != wanted {
            return Some(format!("the role of site {} is {}, not {}", site.site, role.word(), wanted.word()));
        }
        match (change, role_of_other) {
            (SiteChange::Promote, _) => None,
            (SiteChange::Demote, SiteRole::Primary) => self.why_not_replaying(site, other),
            (SiteChange::Demote, _) => self.why_not_shut_down(began),
        }
    }
}

impl Attempt<'_> {
    pub(super) fn check_before_demotion(&mut self, site: Word) -> Result<(), EarlyEnd> {
        let why = self.wait_while(TO_SHOW_WORK, |events| Seen::after(events, site)?.why_not_to_demote())?;
        why.map_or(Ok(()), |why| Err(EarlyEnd::Stopped(format!("no other site is a primary, and {why}"))))
    }

    pub(super) fn wait_for_site(
        &mut self,
        (change, site): (SiteChange, Word),
        began: BootInstant,
        timeout: Duration,
    ) -> Result<(), EarlyEnd> {
        let left = (began + timeout).since(BootInstant::now());
        if let Some(why) =
            self.wait_while(left, |events| Seen::after(events, site)?.why_not_changed(change, began))?
        {
            return Err(EarlyEnd::Stopped(format!("after {}, {why}", in_seconds(timeout.as_secs_f64()))));
        }
        if let Some(Seen { own, other, .. }) = Seen::after(self.live.events(), site) {
            let mut roles = [own, other].map(|(site, role)| format!("site {}: {}", site.site, role.word()));
            roles.sort();
            self.progress.notice(RunNotice::Waiting(&roles.join("; ")));
        }
        Ok(())
    }

    /// Waits until there is no reason any more. Returns the reason that is left when the time is over.
    fn wait_while(
        &mut self,
        within: Duration,
        reason: impl Fn(&[Event]) -> Option<String>,
    ) -> Result<Option<String>, EarlyEnd> {
        let deadline = BootInstant::now() + within;
        loop {
            let left = deadline.since(BootInstant::now());
            self.wait(left.min(BETWEEN_NOTICES), |events| reason(events).is_none())?;
            let why = reason(self.live.events());
            let Some(why) = why.as_ref().filter(|_| left > BETWEEN_NOTICES) else { return Ok(why) };
            self.progress.notice(RunNotice::Waiting(&format!("waiting, because {why}")));
        }
    }
}
