//! A primary cluster and its standby cluster: two sites of one inventory, each with its own Patroni.

use std::borrow::Cow;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{Inventory, Node, Observer, Site, SiteMistake, Timings};
use crate::system::{SystemKind, Word};
use netsplit_base::shell;

/// The keys of Patroni's `standby_cluster` with which a site replays the other one.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StandbySection {
    /// The hosts, with commas between them. The default is all nodes of the other site.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// Their port. The default is that of the other site's first node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub port: Option<u16>,
    /// The permanent slot in the other site. Without it, the site uses no slot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub primary_slot_name: Option<String>,
}

impl StandbySection {
    /// The key of Patroni's dynamic configuration that keeps the section of a promoted site. Patroni ignores keys that it does not know.
    pub const FORMER: &'static str = "netsplit_former_standby_cluster";

    /// Reads the keys from a section of Patroni. A list of ports gives no port.
    pub fn read(section: &Value) -> Self {
        let text = |key: &str| section[key].as_str().map(str::to_owned);
        let port = section["port"].to_string().trim_matches('"').parse().ok();
        Self { host: text("host"), port, primary_slot_name: text("primary_slot_name") }
    }

    /// Takes the keys that it lacks from another section.
    #[must_use]
    pub fn or(self, other: Self) -> Self {
        Self {
            host: self.host.or(other.host),
            port: self.port.or(other.port),
            primary_slot_name: self.primary_slot_name.or(other.primary_slot_name),
        }
    }
}

/// What a step makes of a site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SiteChange {
    /// It becomes a primary cluster.
    Promote,
    /// It becomes a standby cluster of the other site.
    Demote,
}

impl Site {
    fn is_a_cluster(&self) -> bool {
        !self.scope.is_empty()
    }

    /// Returns the machines that only the site's own tables name.
    pub(super) fn own_machines(&self) -> impl Iterator<Item = &Node> {
        self.etcd.on.iter().chain(self.haproxy.iter().flat_map(|haproxy| &haproxy.on))
    }

    pub(super) fn forget_login(&mut self) {
        if let Some(login) = &mut self.etcd.login {
            "(not kept)".clone_into(&mut login.password);
        }
    }

    fn has_keys_of_a_cluster(&self) -> bool {
        let Self { machines, from, connect, .. } = self.clone();
        *self != Self { machines, from, connect, ..Self::default() }
    }
}

impl Inventory {
    /// Returns whether the inventory has a primary cluster and its standby cluster.
    pub fn is_pair(&self) -> bool {
        self.paired_sites().next().is_some()
    }

    /// Returns the sites that are clusters.
    pub fn paired_sites(&self) -> impl Iterator<Item = (Word, &Site)> {
        self.sites.iter().filter(|(_, site)| site.is_a_cluster()).map(|(name, site)| (*name, site))
    }

    /// Returns each of these sites as the inventory of one cluster under Patroni.
    pub fn site_clusters(&self) -> Vec<(Word, Self)> {
        self.paired_sites().map(|(name, site)| (name, self.as_cluster(site))).collect()
    }

    /// Returns the cluster of a machine: that of its site, or else the whole inventory.
    pub fn cluster_of(&self, machine: &str) -> Cow<'_, Self> {
        match self.paired_sites().find(|(_, site)| site.has(machine)) {
            Some((_, site)) => Cow::Owned(self.as_cluster(site)),
            None => Cow::Borrowed(self),
        }
    }

    /// Returns one of these sites as the inventory of one cluster under Patroni.
    #[must_use]
    pub fn as_cluster(&self, site: &Site) -> Self {
        let nodes: Vec<Node> = self.nodes.iter().filter(|node| site.has(&node.name)).cloned().collect();
        // A partition of the sites would hide this one from an observer in the other.
        let mut place = self.observed_from();
        let is_elsewhere = |other: &Site| {
            let mut machines = self.machines().into_iter().filter(|machine| other.has(&machine.name));
            other != site && (other.from.as_ref() == Some(place) || machines.any(|it| it.transport == *place))
        };
        if self.paired_sites().any(|(_, other)| is_elsewhere(other))
            && let Some(last) = nodes.last()
        {
            place = &last.transport;
        }
        let plain = Self::new(&site.scope, site.timings.unwrap_or(Timings::none()), Vec::new());
        Self {
            namespace: site.namespace.clone().unwrap_or_else(|| plain.namespace.clone()),
            protect: self.protect.clone(),
            virtual_address: self.virtual_address,
            patroni: site.patroni.clone(),
            observer: Some(Observer { transport: place.clone() }),
            client: self.client.clone(),
            postgres: self.postgres.clone(),
            tls: site.tls.clone().or_else(|| self.tls.clone()),
            etcd: site.etcd.clone(),
            haproxy: site.haproxy.clone().or_else(|| self.haproxy.clone()),
            lab: self.lab.clone(),
            nodes,
            ..plain
        }
    }

    /// Returns the section with which a site replays the other one. It has a `host` and a `port`.
    pub fn standby_section(&self, site: &Site) -> StandbySection {
        let others: Vec<&Node> = self.nodes.iter().filter(|node| !site.has(&node.name)).collect();
        let addresses: Vec<String> = others.iter().map(|node| node.address.to_string()).collect();
        let port = others.first().map(|node| node.postgres_port);
        let usual = StandbySection { host: Some(addresses.join(",")), port, primary_slot_name: None };
        site.standby_cluster.clone().unwrap_or_default().or(usual)
    }

    /// Returns the command with which an operator changes a site, on one of its nodes.
    pub fn command_for(&self, change: SiteChange, site: &Site) -> String {
        let node = self.nodes.iter().find(|node| site.has(&node.name));
        let file = node.and_then(|node| node.patroni_config.as_ref()).map(|file| file.display().to_string());
        let mut words = vec!["patronictl".to_owned()];
        words.extend(file.into_iter().flat_map(|file| ["-c".to_owned(), file]));
        words.extend(["edit-config", &site.scope, "--force", "--set"].map(str::to_owned));
        words.push(match change {
            SiteChange::Promote => "standby_cluster=null".to_owned(),
            SiteChange::Demote => format!("standby_cluster={}", json!(self.standby_section(site))),
        });
        shell::line(words)
    }

    /// Returns what keeps the sites from being a pair.
    pub(super) fn mistakes_of_pair(&self) -> Vec<SiteMistake> {
        let mut mistakes = Vec::new();
        let mut report = |value: String, why: String, fix: &str| {
            mistakes.push(SiteMistake { value, why, fix: fix.to_owned() });
        };
        for (name, site) in &self.sites {
            let mut report =
                |why: &str, fix| report(format!("site.{name}"), format!("the site `{name}` {why}"), fix);
            if !site.is_a_cluster() {
                if site.has_keys_of_a_cluster() {
                    report(
                        "has keys of a cluster, but no `scope`",
                        "copy `scope` from Patroni's configuration there",
                    );
                }
            } else if self.kind() != SystemKind::Postgres {
                let fix = "write [system] with kind = \"postgres\" and `failover`, and move Patroni's tables into the sites";
                report("has a `scope`, but the inventory is not one of two clusters", fix);
            } else if self.paired_sites().count() != 2 {
                report(
                    "has a `scope`, and exactly two sites must have one",
                    "describe a primary cluster and one standby cluster",
                );
            } else if site.timings.is_none_or(|timings| timings.ttl == 0 || timings.loop_wait == 0) {
                report(
                    "lacks Patroni's `timings`",
                    "copy `ttl`, `loop_wait` and `retry_timeout` from `patronictl show-config`",
                );
            } else if !self.nodes.iter().any(|node| site.has(&node.name)) {
                report("has a `scope`, but no node", "name its nodes in `machines`");
            } else if site.patroni.standby_cluster.is_some() {
                report(
                    "has `standby_cluster` in `patroni`",
                    "leave it out: netsplit sees which site is the standby",
                );
            } else if let Some(machine) = site.own_machines().find(|machine| !site.has(&machine.name)) {
                report(
                    &format!("has `{}` in its tables, but not in `machines`", machine.name),
                    "add it there",
                );
            }
        }
        if self.system.is_none() || self.paired_sites().count() != 2 {
            return mistakes;
        }
        for node in &self.nodes {
            if !self.paired_sites().any(|(_, site)| site.has(&node.name)) {
                let why = format!("the node `{}` is in neither of the two clusters", node.name);
                report(node.name.clone(), why, "add it to `machines` of its site");
            }
        }
        mistakes
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::cluster::Server;

    const PAIR: &str = "system = { kind = 'postgres', failover = '30s' }
node = [
  { name = 'a1', transport = 'ssh:a1', address = '10.1.0.1' },
  { name = 'a2', transport = 'ssh:a2', address = '10.1.0.2' },
  { name = 'b1', transport = 'ssh:b1', address = '10.2.0.1', postgres_port = 5433 },
]
[site.a]
machines = ['a1', 'a2', 'ea']
scope = 'shop'
timings = { ttl = 30, loop_wait = 10, retry_timeout = 10 }
standby_cluster = { primary_slot_name = 'dr' }
[site.a.etcd]
endpoints = ['http://10.1.0.9:2379']
login = { user = 'patroni', password = 'hunter22' }
on = [{ name = 'ea', transport = 'ssh:ea', address = '10.1.0.9' }]
[site.b]
machines = ['b1']
scope = 'shop-dr'
timings = { ttl = 20, loop_wait = 2, retry_timeout = 5 }
";

    #[test]
    fn each_site_is_a_cluster_that_is_watched_from_its_own_side() {
        let pair = Inventory::parse(PAIR, "x.toml").unwrap();
        let [(_, a), (_, b)] = &pair.site_clusters()[..] else { panic!("two sites") };
        assert_eq!((a.kind(), a.name(), a.names()), (SystemKind::Patroni, "shop", vec!["a1", "a2"]));
        assert_eq!([a, b].map(|it| it.observed_from().to_string()), ["ssh:a2", "ssh:b1"]);
        assert_eq!(pair.cluster_of("b1").timings.ttl, 20);
        assert_eq!(pair.servers_on("ea"), [Server::Etcd]);
        assert_eq!(pair.servers_on("b1"), [Server::Patroni, Server::Postgres]);
        let sections: Vec<_> = pair
            .paired_sites()
            .map(|(_, site)| serde_json::to_string(&pair.standby_section(site)).unwrap())
            .collect();
        assert_eq!(
            sections,
            [
                r#"{"host":"10.2.0.1","port":5433,"primary_slot_name":"dr"}"#,
                r#"{"host":"10.1.0.1,10.1.0.2","port":5432}"#
            ]
        );
    }

    #[test]
    fn a_pair_is_saved_with_each_site_once_and_without_passwords() {
        let (pair, folder) = (Inventory::parse(PAIR, "x.toml").unwrap(), tempfile::tempdir().unwrap());
        let path = folder.path().join("x.toml");
        pair.save(&path).unwrap();
        assert_eq!(Inventory::load(&path).unwrap(), pair);
        assert_eq!(fs::read_to_string(&path).unwrap().matches("shop-dr").count(), 1);
        let sent = serde_json::to_string(&pair).unwrap();
        assert_eq!(serde_json::from_str::<Inventory>(&sent).unwrap(), pair, "an agent gets both clusters");
        assert!(!format!("{:?}", pair.without_passwords()).contains("hunter22"));
    }

    #[test]
    fn what_is_no_pair_is_refused() {
        for (from, to, said) in [
            ("scope = 'shop-dr'", "", "has keys of a cluster, but no `scope`"),
            ("system = { kind = 'postgres', failover = '30s' }", "", "not one of two clusters"),
            ("timings = { ttl = 20, loop_wait = 2, retry_timeout = 5 }", "", "lacks Patroni's `timings`"),
            ("['a1', 'a2', 'ea']", "['a1', 'ea']", "`a2` is in neither"),
            ("['a1', 'a2', 'ea']", "['a1', 'a2']", "has `ea` in its tables"),
            ("scope = 'shop-dr'", "scope = 'x'\npatroni = { standby_cluster = [] }", "sees which site"),
        ] {
            let rejected = Inventory::parse(&PAIR.replace(from, to), "x.toml").expect_err(said);
            assert!(format!("{rejected:?}").contains(said), "{rejected:?}");
        }
    }
}
