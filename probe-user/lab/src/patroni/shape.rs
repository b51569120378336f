//! Which machines Patroni's lab has, and what runs on each.

use super::pgbouncer;
use crate::{EtcdMembers, LabMachine, Options, Settings, layout::Machine};
use netsplit_model::cluster::lab_setting::{ETCD, NODE_NAMES, NODES, PGBOUNCER, ROUND_TRIP};

#[derive(Clone, Debug)]
pub(crate) struct Shape {
    pub nodes: Vec<Machine>,
    /// The machines with a member of etcd.
    pub etcd: Vec<Machine>,
    pub pgbouncer: bool,
}

impl Shape {
    pub(crate) fn of(options: &Options) -> Self {
        let value = |key| options.settings.value(key);
        let nodes: Vec<_> =
            Machine::postgres().take(value(NODES).and_then(|it| it.parse().ok()).unwrap_or(3)).collect();
        let etcd = match (value(ETCD), options.etcd) {
            (Some(names), _) => names.split('+').filter_map(Machine::named).collect(),
            (None, EtcdMembers::One) => vec![LabMachine::Dcs.into()],
            (None, EtcdMembers::Three) => {
                nodes.iter().copied().chain([LabMachine::Dcs.into()]).take(3).collect()
            }
        };
        Self { nodes, etcd, pgbouncer: value(PGBOUNCER) == Some("true") }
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
        let always = [LabMachine::Dcs, LabMachine::Ha, LabMachine::Mon].map(Machine::from);
        let servers = self.servers();
        Machine::possible().into_iter().filter(|it| always.contains(it) || servers.contains(it)).collect()
    }

    /// Returns the port at which clients enter a node.
    pub(crate) fn port(&self) -> u16 {
        if self.pgbouncer { pgbouncer::PORT } else { 5432 }
    }

    pub(crate) fn check(&self, settings: &Settings) -> Result<(), String> {
        let (texts, tagged) = (settings.texts(), settings.by_node());
        let pairs = texts.iter().filter_map(|it| it.split_once('=')?.0.strip_prefix(ROUND_TRIP));
        let mut named = pairs
            .flat_map(|pair| pair.split('.').skip(1))
            .chain(tagged.keys().map(String::as_str))
            .chain(self.etcd.iter().map(|it| it.name));
        let known: Vec<_> = self.machines().iter().map(|it| it.name).collect();
        named.find(|name| !known.contains(name)).map_or(Ok(()), |name| {
            Err(format!("a setting or a tag names {name}, but the lab has only {}; leave it out, or change `{NODES}` or `{ETCD}`", known.join(", ")))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_model::cluster::{HaproxyChecks, Timings};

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
