//! The sites of a cluster: the tables `[site.NAME]` of its inventory.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    Certificates, EtcdEndpoints, HaproxyEndpoints, Inventory, Node, PatroniSetup, StandbySection, Target,
    Timings,
};
use crate::{
    clients::{DeclaredClient, Does, OnTimeout, Session},
    document::{Patience, did_you_mean},
    system::Word,
};

/// The sites of a cluster, by their names.
pub type Sites = BTreeMap<Word, Site>;

/// Machines that fail together, such as those of one data centre. A site with `from` or `connect` has a client of its own, `site-NAME`.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Site {
    /// The names of its nodes, and of its machines in `[[etcd.on]]` and `[[haproxy.on]]`.
    #[schemars(length(min = 1))]
    pub machines: Vec<String>,
    /// Where the site's client runs. The default is the site's first machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<Target>,
    /// The route of the site's client, as a connection string. The default is that of the client `app`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1))]
    pub connect: Option<String>,
    /// Patroni's `scope`, if the site is a cluster of its own. Two such sites are a primary cluster and its standby cluster. The keys below are
    /// only for them.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub scope: String,
    /// Patroni's `namespace`. The default is `/service/`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// Patroni's timings in this site.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timings: Option<Timings>,
    /// Patroni's settings in this site, as far as they are known.
    #[serde(default, skip_serializing_if = "PatroniSetup::is_unknown")]
    pub patroni: PatroniSetup,
    /// How the site reaches the other one after `demote`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub standby_cluster: Option<StandbySection>,
    /// The files for TLS connections to the site's Patroni and etcd. The default is `[tls]`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<Certificates>,
    /// The members of the site's configuration store. `store` is another name of this table.
    #[serde(default, alias = "store", skip_serializing_if = "EtcdEndpoints::is_empty")]
    pub etcd: EtcdEndpoints,
    /// An `HAProxy` that leads only to this site. One that leads to both sites is `[haproxy]`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub haproxy: Option<HaproxyEndpoints>,
}

impl Site {
    /// Returns the name of a site's client.
    pub fn client_name(site: Word) -> String {
        format!("site-{site}")
    }

    pub fn has_client(&self) -> bool {
        self.from.is_some() || self.connect.is_some()
    }

    pub fn has(&self, machine: &str) -> bool {
        self.machines.iter().any(|own| own == machine)
    }

    /// Returns the host of its client, unless that is a machine of the cluster.
    pub fn client_host(&self, cluster: &Inventory) -> Option<&Target> {
        self.from.as_ref().filter(|from| cluster.machines().iter().all(|machine| machine.transport != **from))
    }

    fn client(&self, name: Word) -> Option<DeclaredClient> {
        self.has_client().then(|| DeclaredClient {
            name: Self::client_name(name),
            from: self.from.as_ref().map(Target::to_string).or_else(|| self.machines.first().cloned()),
            connect: self.connect.clone(),
            does: Does::Write,
            session: Session::Kept,
            timeout: Patience::default(),
            on_timeout: OnTimeout::Close,
        })
    }
}

/// What is wrong with a site.
pub struct SiteMistake {
    /// The text in the file that it is about.
    pub value: String,
    pub why: String,
    pub fix: String,
}

impl Inventory {
    /// Returns the client of each site that has one.
    pub(crate) fn site_clients(&self) -> Vec<DeclaredClient> {
        self.sites.iter().filter_map(|(name, site)| site.client(*name)).collect()
    }

    /// Returns the tables of the sites as the end of an inventory's text. It is empty without sites.
    pub(super) fn sites_as_toml(&self) -> Result<String, toml::ser::Error> {
        if self.sites.is_empty() {
            return Ok(String::new());
        }
        Ok(format!("\n{}", toml::to_string(&BTreeMap::from([("site", &self.sites)]))?))
    }

    /// Returns what is wrong with the sites.
    pub fn mistakes_of_sites(&self) -> Vec<SiteMistake> {
        let cluster = self.with_lab_machines();
        let mut mistakes = cluster.mistakes_of_pair();
        if !mistakes.is_empty() {
            return mistakes;
        }
        let machines = cluster.machines();
        let mut site_of_member = BTreeMap::new();
        for (&name, site) in &self.sites {
            mistakes.extend(no_machines(name, site));
            mistakes.extend(unknown_machines(name, site, &machines));
            mistakes.extend(client_outside_site(name, site, &machines));
            let client_host = site.client_host(&cluster).map(Target::to_string);
            for member in site.machines.iter().cloned().chain(client_host) {
                if let Some(&first_site) = site_of_member.get(&member) {
                    mistakes.push(repeated_member(member, first_site, name));
                } else {
                    site_of_member.insert(member, name);
                }
            }
            mistakes.extend(client_name_taken(name, site, &self.clients));
        }
        mistakes
    }

    /// Returns the name of a host in reports: that of its machine, that in its lab, or else the target itself.
    pub fn name_of_host(&self, host: &Target) -> String {
        if let Some(machine) = self.machines().into_iter().find(|machine| machine.transport == *host) {
            return machine.name.clone();
        }
        self.name_in_lab(host).map_or_else(|| host.to_string(), str::to_owned)
    }
}

fn no_machines(name: Word, site: &Site) -> Option<SiteMistake> {
    if !site.machines.is_empty() {
        return None;
    }
    Some(SiteMistake {
        value: format!("site.{name}"),
        why: format!("the site `{name}` has no machines"),
        fix: "name at least one in `machines`".to_owned(),
    })
}

/// Returns a mistake for each machine of the site that is not among the inventory's `machines`.
fn unknown_machines(name: Word, site: &Site, machines: &[&Node]) -> Vec<SiteMistake> {
    let known: Vec<&str> = machines.iter().map(|machine| machine.name.as_str()).collect();
    let mut mistakes = Vec::new();
    for machine in &site.machines {
        if known.contains(&machine.as_str()) {
            continue;
        }
        let fix = did_you_mean(machine, known.iter().copied()).unwrap_or_else(|| {
            let known = known.join(", ");
            format!("write one of {known}, or add the machine as [[node]], [[etcd.on]] or [[haproxy.on]]")
        });
        let why = format!("the site `{name}` names `{machine}`, which is no machine of the inventory");
        mistakes.push(SiteMistake { value: machine.clone(), why, fix });
    }
    mistakes
}

/// Returns a mistake if the site's client runs on one of the inventory's `machines` that is not in the site.
fn client_outside_site(name: Word, site: &Site, machines: &[&Node]) -> Option<SiteMistake> {
    let from = site.from.as_ref()?;
    let host = match machines.iter().find(|machine| machine.transport == *from) {
        Some(machine) => machine.name.clone(),
        None => from.to_string(),
    };
    let is_machine = machines.iter().any(|machine| machine.name == host);
    if !is_machine || site.has(&host) {
        return None;
    }
    Some(SiteMistake {
        value: format!("site.{name}"),
        why: format!("the client of the site `{name}` runs on `{host}`, which is not in that site"),
        fix: "add the machine to `machines`, or correct `from`".to_owned(),
    })
}

/// Returns the mistake that `site` names a machine or a client's host which `first_site` has named before.
fn repeated_member(member: String, first_site: Word, site: Word) -> SiteMistake {
    let (why, fix) = if first_site == site {
        (format!("the site `{site}` names `{member}` twice"), "name it once")
    } else {
        (
            format!("`{member}` is in two sites, `{first_site}` and `{site}`"),
            "a machine stands in one site: remove it from the other",
        )
    };
    SiteMistake { value: member, why, fix: fix.to_owned() }
}

/// Returns a mistake if one of the inventory's `clients` has the name of the site's client.
fn client_name_taken(name: Word, site: &Site, clients: &[DeclaredClient]) -> Option<SiteMistake> {
    let client = Site::client_name(name);
    let is_taken = site.has_client() && clients.iter().any(|other| other.name == client);
    if !is_taken {
        return None;
    }
    Some(SiteMistake {
        why: format!("`{client}` is the name of the client of the site `{name}`"),
        fix: "give the one in [[clients]] another name".to_owned(),
        value: client,
    })
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// Three sites. The third has only a member of etcd.
    pub(crate) const THREE_SITES: &str = "scope = 'main'
timings = { ttl = 30, loop_wait = 10, retry_timeout = 10 }
node = [
  { name = 'db1', transport = 'ssh:db1', address = '10.1.0.1' },
  { name = 'db2', transport = 'ssh:db2', address = '10.1.0.2' },
  { name = 'db3', transport = 'ssh:db3', address = '10.2.0.1' },
]
etcd = { endpoints = ['http://10.3.0.1:2379'], on = [{ name = 'e1', transport = 'ssh:e1', address = '10.3.0.1' }] }
[site.a]
machines = ['db1', 'db2']
from = 'ssh:app1'
connect = 'host=10.1.0.9 password=hunter22'
[site.b]
machines = ['db3']
connect = 'host=10.2.0.9'
[site.arbiter]
machines = ['e1']
";

    #[test]
    fn sites_get_clients_and_are_saved_without_passwords() {
        let inventory = Inventory::parse(THREE_SITES, "x.toml").unwrap();
        let clients = inventory.declared_clients();
        let clients: Vec<_> = clients.iter().map(|it| (&*it.name, it.from.as_deref())).collect();
        assert_eq!(clients, [("site-a", Some("ssh:app1")), ("site-b", Some("db3"))]);
        assert_eq!(inventory.clients, []);
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("x.toml");
        inventory.save(&path).unwrap();
        assert_eq!(Inventory::load(&path).unwrap(), inventory);
        inventory.without_passwords().save(&path).unwrap();
        assert!(!std::fs::read_to_string(&path).unwrap().contains("hunter22"));
        assert_eq!(Inventory::load(&path).unwrap().sites.len(), 3);
    }

    #[test]
    fn the_clients_of_a_scenario_come_last_and_replace_those_of_sites() {
        let text = format!("{THREE_SITES}[[clients]]\nname = 'shop'");
        let inventory = Inventory::parse(&text, "x.toml").unwrap();
        let client = |name: &str| DeclaredClient { name: name.to_owned(), ..inventory.clients[0].clone() };
        let names = |clients: Vec<DeclaredClient>| clients.into_iter().map(|it| it.name).collect::<Vec<_>>();
        let of_run = inventory.with_clients(&[client("batch"), client("site-a")]);
        assert_eq!(names(of_run.declared_clients()), ["shop", "site-b", "batch", "site-a"]);
        assert_eq!(names(of_run.without_passwords().clients), ["shop", "batch"]);
    }

    #[test]
    fn an_agent_gets_the_sites_without_the_routes_of_their_clients() {
        let seen = Inventory::parse(THREE_SITES, "x.toml").unwrap().as_seen_elsewhere();
        let sent = serde_json::to_string(&seen).unwrap();
        assert!(!sent.contains("hunter22"), "{sent}");
        assert_eq!(serde_json::from_str::<Inventory>(&sent).unwrap().sites.len(), 3);
    }

    #[test]
    fn wrong_sites_are_refused() {
        for (from, to, said) in [
            ("['db3']", "['db4']", "names `db4`, which is no machine"),
            ("['db3']", "['db3', 'db1']", "`db1` is in two sites, `a` and `b`"),
            ("['db3']", "['db3', 'db3']", "names `db3` twice"),
            ("['db3']", "[]", "the site `b` has no machines"),
            ("['db3']", "['db3']\nfrom = 'ssh:app1'", "`ssh:app1` is in two sites"),
            ("['db3']", "['db3']\nfrom = 'ssh:db1'", "runs on `db1`, which is not in that site"),
            ("[site.b]", "[site.B]", "cannot be a name"),
            ("[site.b]", "[sites.b]", "did you mean `site`"),
            ("[site.b]", "[[clients]]\nname = 'site-b'\n[site.b]", "is the name of the client of the site"),
        ] {
            let rejected = Inventory::parse(&THREE_SITES.replace(from, to), "x.toml").expect_err(said);
            assert!(format!("{rejected:?}").contains(said), "{rejected:?}");
        }
    }
}
