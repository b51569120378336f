//! Patroni's tables in an inventory: what follows from them, and the values that they cannot have.

use crate::{
    cluster::{Inventory, PatroniSetup, Store, Timings},
    document::{self, LONGEST_SPAN},
};

impl Inventory {
    /// Returns what is known of Patroni's configuration.
    pub fn setup(&self) -> PatroniSetup {
        let haproxy = self.patroni.haproxy.or(Some(self.haproxy.is_some()));
        let store = self.patroni.store.or((!self.etcd.is_empty()).then_some(Store::Etcd3));
        let proxies = self.haproxy.iter().flat_map(|haproxy| haproxy.proxies.keys().cloned()).collect();
        PatroniSetup { store, haproxy, proxies, ..self.patroni.clone() }.or_of(self.lab.as_ref())
    }

    /// Returns the configuration store in words, and how netsplit watches it if it cannot watch it itself.
    pub fn store_in_words(&self) -> String {
        if !self.profile().lead.is_in_store {
            return String::new();
        }
        let store = self.setup().store;
        let store =
            store.map_or_else(|| "an unknown configuration store".to_owned(), |store| store.to_string());
        if self.etcd_urls().is_empty() {
            format!("{store}, watched by Patroni's REST API to about a second")
        } else {
            store
        }
    }

    /// Returns the scope, with the group of a Citus cluster: `SCOPE` or `SCOPE/GROUP`. Patroni's keys are below this path.
    pub fn scope_and_group(&self) -> String {
        self.citus_group.map_or_else(|| self.scope.clone(), |group| format!("{}/{group}", self.scope))
    }

    /// Reports the tables that the cluster's kind needs and lacks, or does not have.
    pub(in crate::cluster) fn check_kind(&self, report: &dyn Fn(String, &str, &str)) {
        let of_patroni = [
            ("[timings]", !self.timings.is_none()),
            ("[patroni]", !self.patroni.is_unknown()),
            ("[etcd]", !self.etcd.is_empty()),
            ("citus_group", self.citus_group.is_some()),
        ];
        let mut of_patroni = of_patroni.into_iter().filter_map(|(table, is_there)| is_there.then_some(table));
        let of_sql = [("[postgres]", self.postgres.is_some()), ("[haproxy]", self.haproxy.is_some())];
        let mut of_sql = of_sql.into_iter().filter_map(|(table, is_there)| is_there.then_some(table));
        let timings = "copy the timings from `patronictl show-config`, in seconds";
        if let Some(system) = &self.system {
            system.check(report);
            system.check_witnesses(&self.names(), report);
            for table in of_patroni {
                report(format!("only Patroni has {table}"), "leave it out, or leave [system] out", table);
            }
            for table in of_sql.filter(|table| !self.profile().has(table)) {
                report(
                    format!("kind = \"commands\" has no {table}"),
                    "leave it out, or write kind = \"postgres\"",
                    table,
                );
            }
        } else if self.timings.is_none() {
            if let Some(key) =
                of_patroni.next().or(of_sql.next()).or((!self.scope.is_empty()).then_some("scope"))
            {
                let help = format!("{timings}; without Patroni, add [system], or write only [[node]] tables");
                report(
                    format!("the inventory has `{key}`, as one for Patroni does, but has no [timings]"),
                    &help,
                    key,
                );
            }
        } else if self.scope.is_empty() {
            let help = "copy `scope` from Patroni's configuration; without Patroni, leave [timings] out";
            report("the inventory has Patroni's [timings], but has no `scope`".to_owned(), help, "[timings]");
        } else if self.timings.ttl == 0 || self.timings.loop_wait == 0 {
            report("`ttl` and `loop_wait` cannot be 0".to_owned(), timings, "timings");
        }
    }

    /// Reports timings that are too long to compute with.
    pub(in crate::cluster) fn check_timings(&self, report: &dyn Fn(String, &str, &str)) {
        let Timings { ttl, loop_wait, retry_timeout } = self.timings;
        let start = self.patroni.primary_start_timeout.unwrap_or_default();
        for seconds in
            [ttl, loop_wait, retry_timeout, start].into_iter().filter(|&it| it > LONGEST_SPAN.as_secs())
        {
            let help = "copy the timings from `patronictl show-config`, in seconds";
            report(
                format!("{seconds} seconds are {}", document::NoSpan::TooLong),
                help,
                &seconds.to_string(),
            );
        }
    }
}
