//! Follows the login of each application through proxies and poolers.

use crate::{
    cluster::KnownCluster,
    need::{Carries, Need},
};
use netsplit_protocol::paths::{ClientLogin, HostLogin, Password};
use netsplit_spec::clients::Does;

/// One connection on the way of a login.
#[derive(Clone, PartialEq)]
pub(crate) struct Hop {
    /// Its place among the needs.
    pub(crate) need: usize,
    pub(crate) login: ClientLogin,
    pub(crate) password: Option<Password>,
    pub(crate) does: Does,
    /// Whether the login shows a certificate whose key is on another machine.
    pub(crate) lacks_key: bool,
}

pub(crate) fn all_hops(cluster: &KnownCluster, needs: &[Need]) -> Vec<Hop> {
    let first = needs.iter().enumerate().filter_map(|(place, need)| first_hop(cluster, place, need));
    follow(cluster, needs, first.collect(), &|_| true)
}

/// Adds the hops that come after these, over the needs that `is_taken` accepts.
pub(crate) fn follow(
    cluster: &KnownCluster,
    needs: &[Need],
    mut all: Vec<Hop>,
    is_taken: &dyn Fn(&Need) -> bool,
) -> Vec<Hop> {
    let mut followed = 0;
    while let Some(hop) = all.get(followed).cloned() {
        for (place, need) in needs.iter().enumerate() {
            if let Some(next) = next_hop(cluster, &hop, needs, place)
                && is_taken(need)
                && !all.contains(&next)
            {
                all.push(next);
            }
        }
        followed += 1;
    }
    all
}

fn first_hop(cluster: &KnownCluster, place: usize, need: &Need) -> Option<Hop> {
    let Carries::Application { client, host } = need.carries else { return None };
    let HostLogin { login, password } =
        cluster.route(&need.from, client)?.logins.as_ref().ok()?.get(host)?.clone();
    Some(Hop {
        need: place,
        login,
        password,
        does: cluster.clients[&need.from][client].does,
        lacks_key: false,
    })
}

/// Returns the hop with the need at `place`, if that need passes the login on.
fn next_hop(cluster: &KnownCluster, hop: &Hop, needs: &[Need], place: usize) -> Option<Hop> {
    let (last, next) = (&needs[hop.need], &needs[place]);
    if next.from != last.to {
        return None;
    }
    match &next.carries {
        Carries::ClientsOfProxy { entry } if *entry == last.port => {
            let lacks_key = hop.lacks_key || hop.login.certificate_of.is_some() && next.from != last.from;
            Some(Hop { need: place, lacks_key, ..hop.clone() })
        }
        Carries::ClientsOfPooler { entry, database } if *entry == last.port => {
            let pooler = cluster.pooler_at(&last.to, last.port)?;
            pooler.database_for(&hop.login).filter(|entry| entry.name == *database)?;
            let login = pooler.login_for(&hop.login, &next.attempt.as_ref()?.to)?;
            Some(Hop { need: place, login, password: None, does: hop.does, lacks_key: false })
        }
        _ => None,
    }
}
