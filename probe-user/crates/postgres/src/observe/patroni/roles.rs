//! Reads the current roles once: from etcd, or else from Patroni's REST API.

use std::{collections::BTreeSet, io};

use futures_util::future::join_all;
use futures_util::{StreamExt, stream::FuturesUnordered};
use serde::Deserialize;

use super::{
    answers::Patronis,
    etcd::{Gateway, KeySpace, gateways},
    rest::leader_of,
};
use crate::{access::Access, observe::postgres::members::Members, system::has_patroni};
use netsplit_host::{block_on, within};
use netsplit_node::observe::ObserveError;
use netsplit_protocol::events::ClusterView;
use netsplit_spec::{
    cluster::{Inventory, is_synchronous},
    policy::Roles,
};

/// Reads the leader key and the synchronous standbys. A cluster without a leader is an answer, not an error.
pub(crate) fn roles_now(inventory: &Inventory) -> Result<Roles, ObserveError> {
    within(inventory.observed_from(), || {
        let roster = Roster::new(inventory, &Access::of(inventory))?;
        block_on(roster.roles())?.map_err(|why| ObserveError::Start(io::Error::other(why)))
    })?
}

/// Returns the machine whose member leads etcd. It is unknown while two say so.
pub(crate) fn store_leader(inventory: &Inventory, access: &Access) -> Option<String> {
    let ask = || {
        block_on(async {
            Some(join_all(gateways(inventory, access).ok()?.iter().map(Gateway::as_leader)).await)
        })
        .ok()?
    };
    let [address] =
        within(inventory.observed_from(), ask).ok()??.into_iter().flatten().collect::<Vec<_>>()[..]
    else {
        return None;
    };
    let cluster = inventory.with_lab_machines();
    Some(
        cluster
            .machines()
            .into_iter()
            .find(|machine| machine.addresses().any(|own| own == address))?
            .name
            .clone(),
    )
}

/// The servers that know which node has which role.
#[derive(Clone)]
pub(crate) struct Roster {
    gateways: Vec<Gateway>,
    keys: KeySpace,
    /// Asked for the roles only if the inventory has no etcd endpoints.
    patronis: Option<Patronis>,
    /// Asked instead of both, if the cluster has no Patroni.
    members: Option<Members>,
    nofailover: BTreeSet<String>,
}

impl Roster {
    pub(crate) fn new(inventory: &Inventory, access: &Access) -> Result<Self, reqwest::Error> {
        Ok(Self {
            gateways: gateways(inventory, access)?,
            keys: KeySpace::new(inventory),
            patronis: has_patroni(inventory).then(|| Patronis::new(inventory, access)),
            members: Members::of(inventory, access),
            nofailover: inventory.patroni.nofailover.clone(),
        })
    }

    /// Returns the first answer, or the reason why no server answered.
    pub(crate) async fn roles(&self) -> Result<Roles, String> {
        if let Some(members) = &self.members {
            return Ok(Roles::led_by(members.leader().await?));
        }
        let roles = if self.gateways.is_empty() { self.by_patroni().await } else { self.by_etcd().await };
        let mut roles = roles?;
        roles.nofailover.clone_from(&self.nofailover);
        Ok(roles)
    }

    /// Returns the same servers without etcd, if the roles come from there.
    pub(crate) fn without_etcd(&self) -> Option<Self> {
        (self.members.is_none() && !self.gateways.is_empty())
            .then(|| Self { gateways: Vec::new(), ..self.clone() })
    }

    /// Asks all endpoints at once: at the end of a run, there is no time to wait for one that hangs.
    async fn by_etcd(&self) -> Result<Roles, String> {
        let mut answers: FuturesUnordered<_> = self.gateways.iter().map(|etcd| self.ask(etcd)).collect();
        let mut refusals = Vec::new();
        while let Some(answer) = answers.next().await {
            match answer {
                Ok(roles) => return Ok(roles),
                Err(refusal) => refusals.push(refusal),
            }
        }
        Err(format!("no etcd answers: {}", refusals.join("; ")))
    }

    async fn ask(&self, etcd: &Gateway) -> Result<Roles, String> {
        let leader = etcd.value(&self.keys.leader()).await.map_err(|why| why.to_string())?;
        let sync = etcd.value(&self.keys.sync()).await.ok().flatten();
        let sync = sync.as_deref().map_or_default(standbys);
        Ok(Roles::led_by(leader).with_sync(sync))
    }

    async fn by_patroni(&self) -> Result<Roles, String> {
        let view = self.patronis.as_ref().ok_or("the cluster has no Patroni")?.view().await?;
        let sync = view.members.iter().filter(|(_, member)| is_synchronous(&member.role));
        Ok(Roles::led_by(leader_of(&view)).with_sync(sync.map(|(name, _)| name.clone()).collect()))
    }

    /// Returns the cluster as Patroni lists it.
    pub(crate) async fn view(&self) -> Option<ClusterView> {
        self.patronis.as_ref()?.view().await.ok()
    }
}

/// Returns the synchronous standbys in the value of Patroni's `sync` key, or an empty set if replication is not synchronous.
fn standbys(value: &str) -> BTreeSet<String> {
    #[derive(Deserialize)]
    struct Sync {
        #[serde(default)]
        sync_standby: Option<String>,
    }
    let names = serde_json::from_str::<Sync>(value).ok().and_then(|sync| sync.sync_standby);
    let names = names.iter().flat_map(|names| names.split(','));
    names.map(str::trim).filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::standbys;

    #[test]
    fn synchronous_standbys() {
        for (value, names) in [
            (r#"{"leader":"pg1","sync_standby":"pg2,pg3"}"#, vec!["pg2", "pg3"]),
            (r#"{"leader":"pg1","sync_standby":null}"#, vec![]),
            (r#"{"leader":"pg1","sync_standby":""}"#, vec![]),
            ("nonsense", vec![]),
        ] {
            assert_eq!(standbys(value), names.into_iter().map(str::to_owned).collect(), "{value}");
        }
    }
}
