//! Steps that name a site.

use crate::{ActionStep, Impossible, Needs, PreparedScenario, StepContext, mistakes::step_in_words};
use netsplit_model::{
    cluster::{Inventory, Sites},
    policy::{Policy, Role},
};

impl ActionStep {
    /// Returns the machines that the action is done to for one entry of its `node`, at least one.
    ///
    /// Of a site, these are the machines that have the action's server. netsplit acts on the host of the site's client only in a lab.
    #[doc(hidden)]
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
    /// Returns the steps that name a site, and that can never be done with these sites.
    #[doc(hidden)]
    pub fn mistakes_with_sites(&self, cluster: &Inventory, sites: &Sites) -> Vec<Impossible> {
        let mistake = |(number, step, policy): (usize, &crate::Step, Option<&Policy>)| {
            let mut roles = step.roles().into_iter().chain(policy.into_iter().flat_map(Policy::roles));
            let (why, fix) = roles.find_map(|role| role.missing_site(cluster, sites)).or_else(|| {
                let why = policy.filter(|it| it.names_a_site())?.impossible_with_sites(cluster, sites)?;
                why.split_once("; ").map(|(why, fix)| (why.to_owned(), fix.to_owned()))
            })?;
            Some(Impossible { why: format!("{}: {why}", step_in_words(number, step)), fix })
        };
        self.steps_for(Some(cluster)).filter_map(mistake).collect()
    }
}
