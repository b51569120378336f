//! Which site a role means.

use super::{Why, possible_roles};
use crate::{
    cluster::{Inventory, Site},
    policy::{Policy, Role, Roles},
    system::Word,
};

impl Roles {
    /// Returns the site that a role means, or why there is none, and the fix.
    pub fn site<'c>(&self, role: &Role, cluster: &'c Inventory) -> Result<&'c Site, (String, String)> {
        self.site_of(role, cluster).map(|(_, site)| site).map_err(|why| (why.to_string(), why.fix()))
    }

    /// Returns the name of that site.
    pub fn site_name(&self, role: &Role, cluster: &Inventory) -> Result<Word, String> {
        self.site_of(role, cluster).map(|(name, _)| name).map_err(|why| format!("{why}; {}", why.fix()))
    }

    pub(in crate::policy) fn site_of<'c>(
        &self,
        role: &Role,
        cluster: &'c Inventory,
    ) -> Result<(Word, &'c Site), Why> {
        let mut sites = cluster.sites.iter().map(|(name, site)| (*name, site));
        if cluster.sites.is_empty() {
            return Err(Why::NoSites { role: role.clone() });
        }
        if let Role::Site(name) | Role::ClientOf(name) = role {
            let known = || cluster.sites.keys().map(Word::to_string).collect();
            return sites
                .find(|(own, _)| own == name)
                .ok_or_else(|| Why::UnknownSite { name: *name, known: known() });
        }
        let leader = match role {
            Role::LeaderSite => {
                self.leader.as_ref().or(self.new_leader.as_ref()).or(self.old_leader.as_ref())
            }
            _ => self.old_leader.as_ref().or(self.leader.as_ref()),
        };
        let leader = leader.ok_or_else(|| Why::NoLeader { role: role.clone() })?;
        if matches!(role, Role::LeaderSite | Role::FirstSite) {
            return sites
                .find(|(_, site)| site.has(leader))
                .ok_or_else(|| Why::LeaderInNoSite { leader: leader.clone() });
        }
        // A site with a node and a client shows more than an arbiter does.
        let lacks =
            |site: &Site| (!cluster.nodes.iter().any(|node| site.has(&node.name)), !site.has_client());
        sites.filter(|(_, site)| !site.has(leader)).min_by_key(|(_, site)| lacks(site)).ok_or(Why::OneSite)
    }
}

impl Role {
    /// Returns why the role can never mean a site of this cluster, and the fix.
    pub fn missing_site(&self, cluster: &Inventory) -> Option<(String, String)> {
        if !self.is_site() {
            return None;
        }
        let each = possible_roles(cluster).into_iter().map(|roles| roles.site(self, cluster).err());
        each.collect::<Option<Vec<_>>>()?.into_iter().next()
    }
}

impl Policy {
    pub fn names_a_site(&self) -> bool {
        self.roles().any(Role::is_site)
    }
}
