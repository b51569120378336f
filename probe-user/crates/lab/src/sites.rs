//! The sites of a lab.

use crate::{
    Layout, Options,
    layout::Machine,
    patroni::{Shape, of_cluster, with_cluster},
};
use netsplit_spec::{
    cluster::{
        Site, Sites,
        lab_setting::{self, SITES, sizes_of_sites},
    },
    system::Word,
};

/// The machines of one site.
#[derive(Clone, Debug)]
pub(crate) struct LabSite {
    pub name: Word,
    pub nodes: Vec<Machine>,
    /// The machines that run only etcd.
    pub stores: Vec<Machine>,
    /// The machine of its `HAProxy`, under Patroni.
    pub proxy: Option<Machine>,
    /// The machine of its client. A site without a node has none.
    pub client: Option<Machine>,
}

impl LabSite {
    /// Makes the site at this place among the sites.
    pub(crate) fn new(name: Word, place: usize, nodes: Vec<Machine>) -> Self {
        let client = Machine::client_hosts().nth(place).filter(|_| !nodes.is_empty());
        Self { name, nodes, stores: Vec::new(), proxy: None, client }
    }

    /// Gives the nodes to the sites `a`, `b` and `c`, as many to each as [`SITES`] says.
    pub(crate) fn sharing(sizes: &[u8], mut nodes: impl Iterator<Item = Machine>) -> Vec<Self> {
        let names = ["a", "b", "c"].into_iter().filter_map(|name| name.parse().ok());
        let each = names.zip(sizes).enumerate();
        each.map(|(place, (name, size))| {
            Self::new(name, place, nodes.by_ref().take((*size).into()).collect())
        })
        .collect()
    }

    /// Returns the machines of the cluster.
    fn servers(&self) -> impl Iterator<Item = Machine> {
        self.nodes.iter().chain(&self.stores).chain(&self.proxy).copied()
    }

    pub(crate) fn machines(&self) -> impl Iterator<Item = Machine> {
        self.servers().chain(self.client)
    }
}

/// Returns the number of nodes in each site. It is empty without sites.
pub(crate) fn sizes(settings: &[String], nodes: Option<u8>) -> Vec<u8> {
    lab_setting::value(settings, SITES).and_then(|value| sizes_of_sites(value, nodes)).unwrap_or_default()
}

impl Options {
    /// Returns the sites that a lab with these options will have.
    pub(crate) fn sites(&self) -> Sites {
        let layout = Layout::of(&self.name);
        let sites = self.system.as_ref().map_or_else(|| Shape::of(self).sites, crate::SystemOptions::sites);
        let described = |site: &LabSite| Site {
            machines: site.servers().map(|machine| machine.name.to_owned()).collect(),
            from: site.client.map(|host| layout.on(host).target),
            connect: site.proxy.map(|proxy| self.settings.route(&Shape::of(self), proxy)),
            ..Site::default()
        };
        let whole = |site: &LabSite| match site.nodes.first() {
            Some(node) if self.is_pair() => {
                with_cluster(described(site), of_cluster(&layout, self, &Shape::of(self).cluster_of(*node)))
            }
            _ => described(site),
        };
        sites.iter().map(|site| (site.name, whole(site))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Settings;

    fn sites(settings: &str) -> Result<String, String> {
        let dynamic = settings.split(' ').map(str::parse).collect::<Result<_, _>>()?;
        let options = Options { settings: Settings { dynamic, tags: Vec::new() }, ..Options::default() };
        options.check().map_err(|error| error.to_string())?;
        let cluster = options.inventory();
        assert!(cluster.mistakes_of_sites().is_empty(), "{settings}");
        let each = cluster.sites.iter().map(|(name, site)| format!("{name}: {}", site.machines.join(" ")));
        Ok(each.collect::<Vec<_>>().join("; "))
    }

    #[test]
    fn each_site_gets_nodes_a_member_of_etcd_and_a_proxy() {
        for (settings, expected) in [
            ("cluster.sites=3", "a: pg1 dcs ha1; b: pg2 dcs2 ha2; c: pg3 dcs3 ha3"),
            ("cluster.sites=2 cluster.nodes=3", "a: pg1 pg2 dcs ha1; b: pg3 dcs2 ha2"),
            ("cluster.sites=2+1+0", "a: pg1 pg2 dcs ha1; b: pg3 dcs2 ha2; c: dcs3"),
            ("cluster.sites=2 cluster.etcd=pg1+pg2+dcs", "a: pg1 dcs ha1; b: pg2 ha2"),
            ("cluster.site.west=pg2 cluster.site.east=pg1+pg3+dcs", "east: pg1 pg3 dcs ha1; west: pg2 ha2"),
        ] {
            assert_eq!(sites(settings).as_deref(), Ok(expected));
        }
        for (settings, said) in [
            ("cluster.sites=4", "write 2 or 3"),
            ("cluster.sites=1+0", "2 to 7 nodes"),
            ("cluster.sites=2+2 cluster.nodes=3", "the sites have 4 nodes"),
            ("cluster.site.a=pg1 cluster.site.b=pg1+pg2", "pg1 is in two sites"),
            ("cluster.site.a=pg1 cluster.site.b=pg5", "names pg5"),
            ("cluster.round_trip.sites=20ms", "has no sites"),
        ] {
            assert!(
                sites(settings).is_err_and(|why| why.contains(said)),
                "{settings}: {:?}",
                sites(settings)
            );
        }
    }
}
