//! What a scenario needs of Patroni's setup: the table `[lab]`, and the settings that its steps depend on.

use std::{collections::BTreeSet, ops::RangeInclusive};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Scenario, StepKind, When};
use netsplit_base::shell;
use netsplit_spec::cluster::{
    Inventory, LocalConnection, PatroniSetup, Server, Store, Target, Timings, lab_setting,
};

/// The allowed number of etcd members.
pub(crate) const MEMBERS: RangeInclusive<i64> = 1..=9;

/// The allowed range of each of Patroni's timings, in seconds.
pub(crate) const SECONDS: RangeInclusive<i64> = 1..=86_400;

impl Scenario {
    /// Returns the settings that the inventory does not name and on which the scenario depends, by their keys in `[patroni]`. Without them,
    /// netsplit would leave out steps and expectations that are for the cluster.
    pub fn undecided(&self, inventory: &Inventory) -> BTreeSet<&'static str> {
        if !inventory.profile().knows(Server::Patroni) {
            return BTreeSet::new();
        }
        let setup = inventory.setup();
        let patroni = self.lab.patroni.as_ref().and_then(|version| format!("={version}").parse().ok());
        let needs = When { local: self.lab.local, patroni, ..When::default() };
        let steps = self.steps.iter().map(|step| &step.when);
        let expectations = self.expectations.iter().map(|expectation| &expectation.when);
        steps.chain(expectations).chain([&needs]).flat_map(|when| when.undecided(&setup)).collect()
    }

    /// Returns what the scenario needs and the cluster's configuration store does not have.
    pub(crate) fn unmet_by_store(&self, setup: &PatroniSetup) -> Vec<String> {
        let mut unmet = Vec::new();
        // If PostgreSQL's port is cut, a Patroni that uses TCP hangs, and does not renew its keys.
        let tcp = Some(LocalConnection::Tcp);
        let is_about_hanging =
            || self.lab.local == tcp || self.steps.iter().any(|step| step.when.local == tcp);
        if setup.store == Some(Store::Zookeeper) && setup.local == tcp && is_about_hanging() {
            let why = "the keys of a Patroni that hangs must expire, but ZooKeeper keeps them while its process runs";
            unmet.push(why.to_owned());
        }
        if let Some(store) = setup.store.filter(|store| !store.is_etcd()) {
            let steps = self.steps.iter().filter(|step| step.is_for(setup));
            let mut acts =
                steps.filter_map(|step| if let StepKind::Act(act) = &step.kind { Some(act) } else { None });
            if let Some(act) = acts.find(|act| act.action.server() == Some(Server::Etcd)) {
                unmet.push(format!("the step `{}` needs etcd, but the DCS is {store}", act.in_words()));
            }
        }
        unmet
    }
}

/// The `[lab]` table: the properties that the cluster must have for this scenario.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct LabNeeds {
    /// How Patroni reaches its own PostgreSQL.
    pub local: Option<LocalConnection>,
    /// Patroni's version, such as `4.1.5`.
    pub patroni: Option<String>,
    /// Whether a watchdog resets the host of a leader that hangs.
    pub watchdog: Option<bool>,
    /// The number of etcd members.
    #[schemars(range(min = *MEMBERS.start(), max = *MEMBERS.end()))]
    pub etcd_members: Option<u8>,
    /// Whether a machine without power must stay off for as long as the step says. Containers and the machines of a lab can do that. A host starts
    /// again at once.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(default)]
    pub stays_off: bool,
    /// Whether clients must reach the leader and the replicas through `HAProxy`. Every lab has `HAProxy`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(default)]
    pub haproxy: bool,
    /// Whether it must be a standby cluster, which only replays another cluster. The default is `false`: clients must be able to write to
    /// the cluster.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(default)]
    pub standby_cluster: bool,
    /// The time in seconds after which the leader key expires if Patroni does not renew it.
    #[schemars(range(min = *SECONDS.start(), max = *SECONDS.end()))]
    pub ttl: Option<u64>,
    /// The time in seconds that Patroni sleeps between two rounds of its main loop.
    #[schemars(range(min = *SECONDS.start(), max = *SECONDS.end()))]
    pub loop_wait: Option<u64>,
    /// The time in seconds for which Patroni retries failed requests to the DCS and PostgreSQL.
    #[schemars(range(min = *SECONDS.start(), max = *SECONDS.end()))]
    pub retry_timeout: Option<u64>,
    /// Settings as `netsplit lab up --set` takes them, such as `synchronous_mode=true`. Only a lab can have them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(default)]
    pub set: Vec<String>,
}

/// A property that a scenario needs and a cluster does not have.
struct UnmetNeed {
    /// The need and the actual state, in words.
    what: String,
    /// The option of `netsplit lab up` that meets the need, if there is one.
    lab_option: Option<String>,
}

impl UnmetNeed {
    fn new(what: impl Into<String>) -> Self {
        Self { what: what.into(), lab_option: None }
    }

    fn met_by(self, lab_option: impl Into<String>) -> Self {
        Self { lab_option: Some(lab_option.into()), ..self }
    }

    /// Describes the need, with the command that makes a lab that meets it.
    fn with_fix(self) -> String {
        match self.lab_option {
            Some(option) => format!("{}: `netsplit lab up {option}`", self.what),
            None => self.what,
        }
    }
}

impl LabNeeds {
    /// Returns the needs that the cluster does not meet, each with the fix; empty if it meets all. For settings that the inventory does not
    /// name, see [`Scenario::undecided`].
    pub fn unmet(&self, inventory: &Inventory) -> Vec<String> {
        // Only a lab can be made again in another way.
        if inventory.lab.is_none() {
            return self.differences(inventory);
        }
        self.unmet_needs(inventory).into_iter().map(UnmetNeed::with_fix).collect()
    }

    /// Returns the same without the fixes.
    pub fn differences(&self, inventory: &Inventory) -> Vec<String> {
        self.unmet_needs(inventory).into_iter().map(|need| need.what).collect()
    }

    fn unmet_needs(&self, inventory: &Inventory) -> Vec<UnmetNeed> {
        if inventory.is_pair() && self.needs_patroni() {
            let mut unmet = Vec::new();
            for (_, site) in inventory.site_clusters() {
                unmet.extend(self.unmet_needs(&site));
            }
            unmet.dedup_by(|one, other| one.what == other.what);
            return unmet;
        }
        if self.needs_patroni() && !inventory.profile().knows(Server::Patroni) {
            let what = "its [lab] describes a cluster under Patroni, but this cluster has no Patroni";
            return vec![UnmetNeed::new(what)];
        }
        let setup = inventory.setup();
        let mut unmet = Vec::new();
        unmet.extend(self.unmet_standby_cluster(&setup));
        unmet.extend(self.unmet_local_connection(&setup));
        unmet.extend(self.unmet_version(&setup));
        unmet.extend(self.unmet_watchdog(&setup));
        unmet.extend(self.unmet_etcd_members(inventory, &setup));
        unmet.extend(self.unmet_stays_off(inventory));
        unmet.extend(self.unmet_haproxy(&setup));
        unmet.extend(self.unmet_timings(inventory.timings));
        for setting in self.not_set(inventory) {
            let need = UnmetNeed::new(format!("it must be a lab with {setting}"));
            unmet.push(need.met_by(format!("--set {}", shell::word(setting))));
        }
        unmet
    }

    /// Returns whether there is a need that only a cluster under Patroni can meet.
    fn needs_patroni(&self) -> bool {
        let of_any_system = Self {
            stays_off: self.stays_off,
            haproxy: self.haproxy,
            set: self.set.clone(),
            ..Self::default()
        };
        *self != of_any_system
    }

    fn unmet_standby_cluster(&self, setup: &PatroniSetup) -> Option<UnmetNeed> {
        match (self.standby_cluster, &setup.standby_cluster) {
            (true, None) => Some(UnmetNeed::new(
                "it must be a standby cluster, as `netsplit lab hosts --standby` makes one, but clients can write \
                 to it",
            )),
            (false, Some(_)) => Some(UnmetNeed::new(
                "clients must be able to write to it, but it is a standby cluster, which only replays another one",
            )),
            _ => None,
        }
    }

    fn unmet_local_connection(&self, setup: &PatroniSetup) -> Option<UnmetNeed> {
        let (wanted, actual) = (self.local?, setup.local?);
        if wanted == actual {
            return None;
        }
        let what = format!("Patroni must reach its PostgreSQL by {wanted}, but uses {actual}");
        Some(UnmetNeed::new(what).met_by(format!("--local {wanted}")))
    }

    fn unmet_version(&self, setup: &PatroniSetup) -> Option<UnmetNeed> {
        let (wanted, actual) = (self.patroni.as_ref()?, setup.version.as_ref()?);
        if wanted == actual {
            return None;
        }
        let what = format!("Patroni must be {wanted}, but is {actual}");
        Some(UnmetNeed::new(what).met_by(format!("--patroni {wanted}")))
    }

    fn unmet_watchdog(&self, setup: &PatroniSetup) -> Option<UnmetNeed> {
        let (wanted, actual) = (self.watchdog?, setup.watchdog == Some(true));
        if wanted == actual {
            return None;
        }
        Some(if wanted {
            UnmetNeed::new("a watchdog must reset the host of a leader that hangs, but there is none")
                .met_by("--watchdog")
        } else {
            UnmetNeed::new("no watchdog may reset the host of a leader that hangs, but there is one")
        })
    }

    fn unmet_etcd_members(&self, inventory: &Inventory, setup: &PatroniSetup) -> Option<UnmetNeed> {
        let wanted = self.etcd_members?;
        let actual = match &inventory.lab {
            Some(lab) => lab.etcd_members.map_or(0, usize::from),
            None if inventory.other_store().is_some() => 0,
            None => inventory.etcd.endpoints.len(),
        };
        if usize::from(wanted) == actual {
            return None;
        }
        if let Some(store) = setup.store
            && !store.is_etcd()
        {
            return Some(UnmetNeed::new(format!("etcd must have {wanted} members, but the DCS is {store}")));
        }
        let what = format!("etcd must have {wanted} members, but has {actual}");
        Some(UnmetNeed::new(what).met_by(format!("--etcd {wanted}")))
    }

    fn unmet_stays_off(&self, inventory: &Inventory) -> Option<UnmetNeed> {
        let has_only_containers = !inventory.nodes.is_empty()
            && inventory.nodes.iter().all(|node| matches!(node.transport, Target::Container(_)));
        if !self.stays_off || inventory.lab.is_some() || has_only_containers {
            return None;
        }
        Some(UnmetNeed::new(
            "a machine must stay off for as long as the scenario says, but hosts start again at once",
        ))
    }

    fn unmet_haproxy(&self, setup: &PatroniSetup) -> Option<UnmetNeed> {
        if !self.haproxy {
            return None;
        }
        if setup.haproxy != Some(true) {
            return Some(UnmetNeed::new("HAProxy must lead clients to the leader, but there is none"));
        }
        if !setup.proxies.is_empty() && !setup.proxies.contains("replica") {
            return Some(UnmetNeed::new(
                "HAProxy must lead clients to replicas, too, but has no port for them",
            ));
        }
        None
    }

    fn unmet_timings(&self, timings: Timings) -> Vec<UnmetNeed> {
        let mut unmet = Vec::new();
        for (name, wanted, actual) in [
            ("ttl", self.ttl, timings.ttl),
            ("loop_wait", self.loop_wait, timings.loop_wait),
            ("retry_timeout", self.retry_timeout, timings.retry_timeout),
        ] {
            if let Some(wanted) = wanted
                && wanted != actual
            {
                let what = format!("{name} must be {wanted} s, but is {actual} s");
                unmet.push(UnmetNeed::new(what).met_by("--timings …"));
            }
        }
        unmet
    }

    /// Returns the settings that the cluster was not made with.
    fn not_set(&self, inventory: &Inventory) -> impl Iterator<Item = &String> {
        self.set.iter().filter(|setting| {
            let key = lab_setting::key(setting);
            let is = inventory.lab.as_ref().and_then(|lab| lab_setting::value(&lab.set, key));
            is != lab_setting::value(&self.set, key)
        })
    }
}
