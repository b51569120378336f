//! Which machines Patroni's lab has, and what runs on each.

use super::{config, dnsmasq, haproxy, pgbouncer};
use crate::{
    EtcdMembers, Options, Settings,
    layout::Machine,
    sites::{self, LabSite},
};
use netsplit_spec::{
    cluster::lab_setting::{
        ETCD, EtcdTimeouts, LAYOUT, NAMES, NODE_NAMES, NODES, PGBOUNCER, ROUND_TRIP, ROUTE, SITE,
        SITES_ROUND_TRIP, STANDBY_SITE, sizes_of_sites,
    },
    system::Word,
};
use std::{collections::BTreeMap, net::Ipv4Addr};

/// The address that keepalived moves among the nodes.
pub(crate) const VIRTUAL_ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 88, 0, 100);

/// What a node must have to hold the virtual address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Follows {
    /// A running `HAProxy`. Each node has one.
    Haproxy,
    /// The primary. The lab has no `HAProxy`.
    Primary,
}

#[derive(Clone, Debug)]
pub(crate) struct Shape {
    pub nodes: Vec<Machine>,
    /// The machines with a member of etcd.
    pub etcd: Vec<Machine>,
    pub etcd_timeouts: EtcdTimeouts,
    pub pgbouncer: bool,
    pub virtual_address: Option<Follows>,
    /// Whether the programs know each other by names.
    pub has_names: bool,
    pub sites: Vec<LabSite>,
    /// Whether each of its two sites is a cluster. The second one begins as a standby cluster of the first.
    pub is_pair: bool,
    /// Patroni's name of the cluster.
    pub scope: &'static str,
}

impl Shape {
    pub(crate) fn of(options: &Options) -> Self {
        let (value, texts) = (|key| options.settings.value(key), options.settings.texts());
        let count = value(NODES).and_then(|it| it.parse().ok());
        let is_pair = value(STANDBY_SITE) == Some("true");
        let mut sizes = sites::sizes(&texts, count);
        if is_pair && sizes.is_empty() {
            sizes = sizes_of_sites("2", count.or(Some(4))).unwrap_or_default();
        }
        let count = if sizes.is_empty() { count.unwrap_or(3) } else { sizes.iter().sum() };
        let nodes: Vec<_> = Machine::postgres().take(count.into()).collect();
        let is_pooled = options.settings.is_pooled();
        let etcd = match (value(ETCD), options.etcd) {
            (Some(names), _) => named(names).collect(),
            (None, _) if !sizes.is_empty() => Machine::stores().take(sizes.len()).collect(),
            (None, EtcdMembers::One) => vec![Machine::DCS],
            (None, EtcdMembers::Three) if is_pooled && nodes.len() > 2 => nodes.clone(),
            (None, EtcdMembers::Three) => nodes.iter().copied().chain([Machine::DCS]).take(3).collect(),
        };
        let mut shape = Self {
            nodes,
            etcd,
            etcd_timeouts: EtcdTimeouts::of_lab(&texts),
            pgbouncer: value(PGBOUNCER).map_or(is_pooled, |it| it == "true"),
            virtual_address: match value(ROUTE) {
                Some("address") => Some(Follows::Primary),
                _ => is_pooled.then_some(Follows::Haproxy),
            },
            has_names: value(NAMES) == Some("true"),
            sites: Vec::new(),
            is_pair,
            scope: config::SCOPE,
        };
        shape.sites = if sizes.is_empty() { named_sites(&texts) } else { shape.shared_by(&sizes) };
        for (site, proxy) in shape.sites.iter_mut().zip(Machine::proxies()) {
            site.proxy = site.client.map(|_| proxy);
        }
        shape
    }

    /// Returns the lab's clusters, each with only its own nodes and members of etcd.
    pub(crate) fn clusters(&self) -> Vec<Self> {
        if !self.is_pair {
            return vec![self.clone()];
        }
        let cluster = |(site, scope): (&LabSite, _)| {
            let etcd = self.etcd.iter().copied().filter(|member| site.machines().any(|own| own == *member));
            Self { nodes: site.nodes.clone(), etcd: etcd.collect(), is_pair: false, scope, ..self.clone() }
        };
        self.sites.iter().zip([config::SCOPE, config::SECOND_SCOPE]).map(cluster).collect()
    }

    /// Returns the cluster of a machine's site, or else the first one.
    pub(crate) fn cluster_of(&self, machine: Machine) -> Self {
        let place = self.sites.iter().position(|site| site.machines().any(|own| own == machine));
        let mut clusters = self.clusters();
        clusters.swap_remove(place.filter(|place| *place < clusters.len()).unwrap_or(0))
    }

    /// Gives the nodes to sites of these sizes. Each site gets a machine of etcd, first those without a node.
    fn shared_by(&self, counts: &[u8]) -> Vec<LabSite> {
        let mut sites = LabSite::sharing(counts, self.nodes.iter().copied());
        let mut order: Vec<_> = (0..sites.len()).collect();
        if self.stores().count() < sites.len() {
            order.sort_by_key(|place| counts[*place] > 0);
        }
        for (store, place) in self.stores().zip(order.into_iter().cycle()) {
            sites[place].stores.push(store);
        }
        sites
    }

    /// Returns the machines of `HAProxy`. Without a virtual address, those are the one for applications outside the sites, and that of each site.
    pub(crate) fn proxies(&self) -> Vec<Machine> {
        let of_sites = self.sites.iter().filter_map(|site| site.proxy);
        match self.virtual_address {
            None => [Machine::HA].into_iter().chain(of_sites).collect(),
            Some(Follows::Haproxy) => self.nodes.clone(),
            Some(Follows::Primary) => Vec::new(),
        }
    }

    /// Returns how programs call a machine: by its name or by its address.
    pub(crate) fn host(&self, machine: Machine) -> String {
        if self.has_names { format!("{machine}.{}", dnsmasq::DOMAIN) } else { machine.address.to_string() }
    }

    /// Returns where clients connect whose site has its `HAProxy` on this machine. In a lab with a virtual address, they all use that.
    pub(crate) fn entry(&self, proxy: Machine) -> Machine {
        let moving = Machine { name: dnsmasq::VIRTUAL_NAME, address: VIRTUAL_ADDRESS };
        if self.virtual_address.is_some() { moving } else { proxy }
    }

    /// Returns the port of that entry which leads to the primary.
    pub(crate) fn entry_port(&self) -> u16 {
        if self.virtual_address == Some(Follows::Primary) { self.port() } else { haproxy::PRIMARY_PORT }
    }

    /// Returns the machines that run only etcd.
    pub(crate) fn stores(&self) -> impl Iterator<Item = Machine> {
        self.etcd.iter().copied().filter(|it| !NODE_NAMES.contains(&it.name))
    }

    /// Returns the machines of PostgreSQL and of etcd.
    pub(crate) fn servers(&self) -> Vec<Machine> {
        self.nodes.iter().copied().chain(self.stores()).collect()
    }

    pub(crate) fn machines(&self) -> Vec<Machine> {
        let always = [Machine::DCS, Machine::HA, Machine::MON];
        let mut servers = self.servers();
        servers.extend(self.sites.iter().flat_map(|site| site.proxy.into_iter().chain(site.client)));
        servers.extend(self.has_names.then_some(Machine::DNS));
        Machine::possible().into_iter().filter(|it| always.contains(it) || servers.contains(it)).collect()
    }

    /// Returns the port at which clients enter a node.
    pub(crate) fn port(&self) -> u16 {
        if self.pgbouncer { pgbouncer::PORT } else { 5432 }
    }

    fn check_sites(&self, settings: &Settings) -> Result<(), String> {
        if self.sites.is_empty() {
            let fix = "a round trip between sites is set, but the lab has no sites; add `--sites 3`";
            return settings.value(SITES_ROUND_TRIP).map_or(Ok(()), |_| Err(fix.to_owned()));
        }
        if self.virtual_address.is_some() {
            return Err(format!(
                "a virtual address cannot move between sites; leave out the sites, or `{LAYOUT}=pooled` and `{ROUTE}=address`"
            ));
        }
        let is_whole = |cluster: &Self| !cluster.nodes.is_empty() && !cluster.etcd.is_empty();
        if self.is_pair && (self.sites.len() != 2 || !self.clusters().iter().all(is_whole)) {
            return Err(format!(
                "`{STANDBY_SITE}` needs two sites, each with a node and a member of etcd; leave out the other settings of sites and of etcd"
            ));
        }
        let count: u8 = sites::sizes(&settings.texts(), settings.value(NODES).and_then(|it| it.parse().ok()))
            .iter()
            .sum();
        if self.nodes.len() < 2 || usize::from(count) > NODE_NAMES.len() {
            return Err(format!("the sites have {count} nodes together, but Patroni's lab has 2 to 7 nodes"));
        }
        if let Some(nodes) = settings.value(NODES).filter(|nodes| nodes.parse() != Ok(self.nodes.len())) {
            return Err(format!(
                "the sites have {count} nodes together, but the lab is to have {nodes}; leave out `--nodes`"
            ));
        }
        if let Some(empty) = self.sites.iter().find(|site| site.machines().next().is_none()) {
            return Err(format!(
                "the site {} would have no machine; give `{ETCD}` a machine such as dcs for it",
                empty.name
            ));
        }
        let all: Vec<_> = self.sites.iter().flat_map(LabSite::machines).collect();
        let twice = all.iter().enumerate().find(|(place, machine)| all[..*place].contains(machine));
        twice.map_or(Ok(()), |(_, machine)| Err(format!("{machine} is in two sites; name it in one")))
    }

    pub(crate) fn check(&self, settings: &Settings) -> Result<(), String> {
        self.check_sites(settings)?;
        self.etcd_timeouts.check()?;
        let (texts, tagged) = (settings.texts(), settings.by_node());
        let pairs = texts
            .iter()
            .filter_map(|it| it.split_once('=')?.0.strip_prefix(ROUND_TRIP))
            .filter(|pair| *pair != ".sites");
        let mut named = pairs
            .flat_map(|pair| pair.split('.').skip(1))
            .chain(tagged.keys().map(String::as_str))
            .chain(self.etcd.iter().map(|it| it.name))
            .chain(self.sites.iter().flat_map(LabSite::machines).map(|it| it.name));
        let known: Vec<_> = self.machines().iter().map(|it| it.name).collect();
        named.find(|name| !known.contains(name)).map_or(Ok(()), |name| {
            Err(format!("a setting or a tag names {name}, but the lab has only {}; leave it out, or change `{NODES}` or `{ETCD}`", known.join(", ")))
        })
    }
}

fn named(names: &str) -> impl Iterator<Item = Machine> {
    names.split('+').filter_map(Machine::named)
}

/// Returns the sites whose machines the settings name.
fn named_sites(settings: &[String]) -> Vec<LabSite> {
    let each = settings.iter().filter_map(|setting| setting.strip_prefix(SITE)?.split_once('='));
    let sites: BTreeMap<Word, _> =
        each.filter_map(|(name, machines)| Some((name.parse().ok()?, machines))).collect();
    let site = |(place, (name, machines))| {
        let (nodes, stores) = named(machines).partition(|machine| NODE_NAMES.contains(&machine.name));
        LabSite { stores, ..LabSite::new(name, place, nodes) }
    };
    sites.into_iter().enumerate().map(site).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_spec::cluster::{HaproxyChecks, LocalConnection, Timings};

    fn options(set: &[&str]) -> Options {
        let dynamic = set.iter().map(|it| it.parse().unwrap()).collect();
        Options {
            etcd: EtcdMembers::Three,
            settings: Settings { dynamic, tags: Vec::new() },
            ..Options::default()
        }
    }

    #[test]
    fn two_nodes_get_a_witness_and_unknown_machines_are_refused() {
        let two = options(&["cluster.nodes=2"]).inventory();
        assert_eq!((two.names(), two.etcd.endpoints.len()), (vec!["pg1", "pg2"], 3));
        assert_eq!(two.etcd.on[0].name, "dcs");
        for setting in ["cluster.etcd=pg4", "cluster.round_trip.pg1.pg4=5ms"] {
            assert!(options(&[setting]).check().is_err(), "{setting}");
            options(&[setting, "cluster.nodes=7"]).check().unwrap();
        }
    }

    #[test]
    fn other_settings_change_the_pooled_layout() {
        let pooled = |more: &[&str]| {
            let mut options = Options::default();
            let set = ["cluster.layout=pooled"].iter().chain(more);
            options.add_settings(Settings {
                dynamic: set.map(|it| it.parse().unwrap()).collect(),
                tags: Vec::new(),
            });
            options
        };
        let usual = pooled(&["cluster.nodes=5"]).inventory();
        assert_eq!(usual.lab.as_ref().unwrap().local, Some(LocalConnection::Socket));
        assert_eq!((usual.etcd.endpoints.len(), usual.haproxy.as_ref().unwrap().on.len()), (5, 5));
        assert!(usual.nodes.iter().all(|node| node.pgbouncer.is_some()));
        assert_eq!(usual.written_to(), "host=10.88.0.100 port=5000");
        assert_eq!(pooled(&["cluster.names=true"]).inventory().written_to(), "host=db.lab.test port=5000");
        let direct = pooled(&["client.route=address", "cluster.pgbouncer=false"]).inventory();
        assert_eq!((direct.written_to().as_str(), &direct.haproxy), ("host=10.88.0.100 port=5432", &None));
        assert_eq!(direct.patroni.haproxy, Some(false), "a record has only this");
        assert!(pooled(&["cluster.sites=3"]).check().is_err());

        let mut plain = pooled(&[]);
        plain.add_settings(Settings {
            dynamic: vec!["cluster.layout=plain".parse().unwrap()],
            tags: Vec::new(),
        });
        assert_eq!(
            (plain.local, plain.etcd, plain.inventory().virtual_address),
            (LocalConnection::Tcp, EtcdMembers::One, None)
        );
    }

    #[test]
    fn other_timings_leave_the_checks_of_haproxy_alone() {
        let checks = |it: &Options| HaproxyChecks::of_lab(it.timings, &it.settings.texts());
        for (from, to) in [(Timings::DEFAULT, Timings::FAST), (Timings::FAST, Timings::DEFAULT)] {
            let before = Options { timings: from, ..options(&["haproxy.timeout_check=2s"]) };
            let mut after = before.clone();
            after.set_timings(to);
            assert_eq!((after.timings, checks(&after)), (to, checks(&before)));
        }
    }
}
