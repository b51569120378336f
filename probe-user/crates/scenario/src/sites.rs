//! Steps that name a site.

use std::collections::BTreeSet;

use crate::{
    ActionStep, Impossible, Needs, PreparedScenario, Step, StepContext, StepKind, mistakes::step_in_words,
};
use netsplit_spec::{
    cluster::{Inventory, Site, SiteChange},
    policy::{Policy, Role, Roles},
    system::Word,
};

impl<'a> StepContext<'a> {
    /// Returns the site that a role means, which must be one of two clusters.
    pub fn paired_site(&self, role: &Role) -> Result<(Word, &'a Site), String> {
        let name = self.roles.site_name(role, self.inventory)?;
        let site = self.inventory.paired_sites().find(|(own, _)| *own == name);
        site.ok_or_else(|| format!("the site `{name}` is no cluster of its own"))
    }

    /// Returns the node that acts for such a site: its leader, or else its first node.
    pub fn node_of_site(&self, role: &Role) -> Result<String, String> {
        let (name, site) = self.paired_site(role)?;
        let first = || self.inventory.names().into_iter().find(|node| site.has(node));
        let leader = self.roles.of_sites.get(&name).map(String::as_str).filter(|leader| site.has(leader));
        leader.or_else(first).map(str::to_owned).ok_or_else(|| format!("the site `{name}` has no node"))
    }
}

impl ActionStep {
    /// Returns the machines that the action is done to for one entry of its `node`, at least one.
    ///
    /// Of a site, these are the machines that have the action's server. netsplit acts on the host of the site's client only in a lab.
    pub fn machines_for(&self, role: &Role, context: &StepContext<'_>) -> Result<Vec<String>, String> {
        let mut names = context.names_of(role)?;
        if !role.is_site() {
            return Ok(names);
        }
        let cluster = context.inventory.with_lab_machines();
        if self.action.is_for_any_host() {
            let host = context.roles.site(role, &cluster).ok().and_then(|site| site.client_host(&cluster));
            names.extend(host.and_then(|host| cluster.name_in_lab(host)).map(str::to_owned));
            return Ok(names);
        }
        names.retain(|name| match self.action.server() {
            Some(server) => cluster.all_servers_on(name).contains(&server),
            None if self.action.changes_site().is_some() => cluster.node(name).is_some(),
            None => self.action.needs() == Needs::Nothing || cluster.node(name).is_some(),
        });
        if names.is_empty() {
            let what = self.action.server().map_or("a node".to_owned(), |server| server.to_string());
            return Err(format!("no machine of {role} has {what}"));
        }
        Ok(names)
    }
}

impl PreparedScenario {
    /// Returns the sites that are primary clusters when all steps have run. `None` if no step changes a site, or if the primary is unknown.
    pub fn primary_sites_at_end(&self, cluster: &Inventory, roles: &Roles) -> Option<BTreeSet<Word>> {
        let mut primaries = None;
        for (_, step, _) in self.steps_for(Some(cluster)) {
            let StepKind::Act(act) = &step.kind else { continue };
            let Some((change, site)) = act.action.changes_site() else { continue };
            let first = roles.site_name(&Role::FirstSite, cluster).ok()?;
            let (site, primaries) =
                (roles.site_name(site, cluster).ok()?, primaries.get_or_insert(BTreeSet::from([first])));
            match change {
                SiteChange::Promote => primaries.insert(site),
                SiteChange::Demote => primaries.remove(&site),
            };
        }
        primaries
    }

    /// Returns the steps that name a site, and that can never be done with the cluster's sites.
    pub fn mistakes_with_sites(&self, cluster: &Inventory) -> Vec<Impossible> {
        let mut mistakes = Vec::new();
        for (number, step, policy) in self.steps_for(Some(cluster)) {
            if let Some(Impossible { why, fix }) = mistake_with_sites(step, policy, cluster) {
                mistakes.push(Impossible { why: format!("{}: {why}", step_in_words(number, step)), fix });
            }
        }
        mistakes
    }
}

/// Returns the first site that a step names and the cluster lacks, or else why the step's policy never fits its sites.
fn mistake_with_sites(step: &Step, policy: Option<&Policy>, cluster: &Inventory) -> Option<Impossible> {
    let mut roles = step.roles().into_iter().chain(policy.into_iter().flat_map(Policy::roles));
    if let Some((why, fix)) = roles.find_map(|role| role.missing_site(cluster)) {
        return Some(Impossible { why, fix });
    }
    let policy = policy?;
    if !policy.names_a_site() {
        return None;
    }
    let error = policy.error_with_any_leader(cluster)?;
    Some(Impossible { why: error.why(), fix: error.fix() })
}
