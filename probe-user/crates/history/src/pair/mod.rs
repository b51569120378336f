//! A primary cluster and its standby cluster: the role of each site, and its own record.

mod drill;

pub use drill::{LostParts, PairResult, Rebuilt, RebuiltNode, SiteAtEnd, SiteMove};

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::View;
use netsplit_protocol::events::{
    Change, Configured, Environment, Event, InSite, LeaderKey, NodeRole, Observation, OfKind, PairedSite,
    Source,
};
use netsplit_spec::{cluster::Timings, system::Word};

/// What a site is at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SiteRole {
    /// One of its nodes takes writes.
    Primary,
    /// None takes writes, and Patroni calls one the standby leader.
    Standby,
    /// None takes writes, and netsplit sees no standby leader.
    ReadOnly,
    /// No PostgreSQL answers.
    Down,
    /// netsplit does not see a node, which may take writes.
    Unknown,
}

impl SiteRole {
    pub fn word(self) -> &'static str {
        match self {
            Self::Primary => "primary",
            Self::Standby => "standby",
            Self::ReadOnly => "read-only",
            Self::Down => "down",
            Self::Unknown => "unknown",
        }
    }
}

/// Returns the two sites of a pair, or none for any other cluster.
pub fn paired_sites<'e>(ordered: &[&'e Event]) -> Vec<&'e PairedSite> {
    ordered.iter().filter_map(|event| event.after()).collect()
}

/// Returns the member that holds the leader key of each site after these events.
pub fn leaders_of_sites(ordered: &[&Event]) -> BTreeMap<Word, String> {
    let mut leaders = BTreeMap::new();
    for own in ordered.iter().filter_map(|event| event.after::<InSite>()) {
        match own.after::<Option<LeaderKey>>() {
            Some(Some(key)) => drop(leaders.insert(own.site, key.holder.clone())),
            Some(None) => drop(leaders.remove(&own.site)),
            None => {}
        }
    }
    leaders
}

impl View {
    /// Returns the role of the site with these nodes.
    pub fn role_of_site(&self, nodes: &[String]) -> SiteRole {
        let roles: Vec<_> = nodes.iter().map(|node| self.roles.of(node)).collect();
        let follows = |node: &&String| self.roles.of(node) == Some(&NodeRole::Follower);
        let is_unseen = nodes.iter().any(|node| self.unseen.contains(node));
        if self.writable().iter().any(|node| nodes.contains(node)) {
            SiteRole::Primary
        } else if is_unseen || roles.iter().any(|role| matches!(role, None | Some(NodeRole::Unknown(_)))) {
            SiteRole::Unknown
        } else if nodes.iter().filter(follows).any(|node| self.is_standby_leader(node)) {
            SiteRole::Standby
        } else if roles.iter().flatten().any(|role| role.is_up()) {
            SiteRole::ReadOnly
        } else {
            SiteRole::Down
        }
    }
}

/// Returns the record as a run on one site alone would have it. It lacks the roles and the servers of the other site's nodes.
pub fn record_of_site(events: &[Event], site: &PairedSite) -> Vec<Event> {
    let own = |event: &'_ Event| event.after::<InSite>().filter(|own| own.site == site.site).cloned();
    let mut environment = Environment::clone(&site.environment);
    let configured =
        events.iter().filter_map(own).find_map(|own| own.after::<Configured>().map(Configured::typed));
    if let Some(dynamic) = configured {
        environment.timings = Timings::in_force(&dynamic, environment.patroni.version.as_deref());
        environment.patroni = environment.patroni.configured(&dynamic);
    }
    let mut record = Vec::new();
    for event in events {
        let is_of_other_site = event.node.as_ref().is_some_and(|node| !environment.nodes.contains(node))
            && matches!(event.source, Source::Postgres | Source::Patroni);
        let observation = match &event.observation {
            Observation::InSite(_) if let Some(own) = own(event) => *own.event,
            Observation::InSite(_) | Observation::PairedSite(_) | Observation::Role(_) => continue,
            Observation::Environment(_) => {
                Environment::observation(Change { before: None, after: environment.clone() })
            }
            _ if is_of_other_site => continue,
            shared => shared.clone(),
        };
        let mut event = event.clone();
        event.observation = observation;
        record.push(event);
    }
    record
}
