//! The clusters that a part of a scenario is for: `when`.

use schemars::JsonSchema;
use semver::{Comparator, Version, VersionReq};
use serde_json::json;

use netsplit_spec::{
    cluster::{LocalConnection, PatroniSetup, Store},
    document::{Reported, Table},
    schema::Key,
};

/// The clusters that a step, an expectation or a deviation is for: `when = { local = "socket", patroni = "<4" }`.
/// The default is every cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema)]
#[schemars(deny_unknown_fields, extend("minProperties" = 1))]
pub struct When {
    /// How Patroni reaches its own PostgreSQL.
    pub local: Option<LocalConnection>,
    /// The versions of Patroni, such as `>=3.2, <4`. The syntax is that of version requirements in Cargo.
    #[schemars(with = "Option<String>")]
    pub patroni: Option<VersionReq>,
    /// Whether `failsafe_mode` is on.
    pub failsafe: Option<bool>,
    /// Whether `synchronous_mode` is on, in any of its forms.
    pub synchronous: Option<bool>,
    /// Whether clients wait until there is a synchronous standby (`synchronous_mode_strict`).
    pub synchronous_strict: Option<bool>,
    /// Whether a watchdog resets the host of a leader that hangs.
    pub watchdog: Option<bool>,
    /// Whether clients reach the leader through `HAProxy`.
    pub haproxy: Option<bool>,
    /// Whether clients reach PostgreSQL by its Unix socket, through a pooler on its node. A cut of PostgreSQL's port does not stop them.
    pub pooled: Option<bool>,
    /// Whether the nodes are pods whose readiness or liveness probe asks the port of Patroni's REST API.
    pub probed: Option<bool>,
    /// Whether another node takes over at once if the leader's PostgreSQL crashes (`primary_start_timeout: 0`).
    pub failover_on_crash: Option<bool>,
    /// Whether the cluster list loses a member whose Patroni is silent for the `ttl`. Kubernetes lists a member as long as its pod exists.
    pub members_expire: Option<bool>,
}

const EXAMPLE: &str = "write when = { local = \"tcp\" } or when = { patroni = \"<4\" }, or leave it out";

impl When {
    pub(crate) const LOCAL: [(&'static str, LocalConnection); 2] =
        [("tcp", LocalConnection::Tcp), ("socket", LocalConnection::Socket)];

    /// Returns the key `when` of a step, an expectation or a deviation, for the schema of scenarios.
    pub(crate) fn key() -> Key {
        Key::optional("when", json!({"$ref": "#/$defs/when"}))
    }

    /// Reads the `when` of a table. Without it, the table is for every cluster.
    pub(crate) fn read(table: &Table<'_>) -> Result<Self, Reported> {
        let Some(value) = table.optional("when") else { return Ok(Self::default()) };
        if !value.is_table() {
            return Err(value.refuse("`when` must be a table", "this is none", EXAMPLE));
        }
        let conditions = value.table("`when`")?;
        let local = conditions.optional("local").map(|value| value.keyword(&Self::LOCAL)).transpose();
        let patroni = conditions.optional("patroni");
        let help = "write a version as Cargo does: \"<4\", \">=4.1\", \"=3.0.2\", or \">=3.2, <4\"";
        let patroni = patroni.map(|value| value.parse::<VersionReq>(help)).transpose();
        let flag = |key| conditions.optional(key).map(|value| value.boolean()).transpose();
        let (failsafe, synchronous, haproxy) = (flag("failsafe"), flag("synchronous"), flag("haproxy"));
        let (synchronous_strict, watchdog) = (flag("synchronous_strict"), flag("watchdog"));
        let (pooled, failover_on_crash) = (flag("pooled"), flag("failover_on_crash"));
        let (members_expire, probed) = (flag("members_expire"), flag("probed"));
        let empty = conditions.is_empty();
        conditions.finish();
        let when = Self {
            local: local?,
            patroni: patroni?,
            failsafe: failsafe?,
            synchronous: synchronous?,
            haproxy: haproxy?,
            synchronous_strict: synchronous_strict?,
            watchdog: watchdog?,
            pooled: pooled?,
            probed: probed?,
            failover_on_crash: failover_on_crash?,
            members_expire: members_expire?,
        };
        if empty {
            return Err(value.refuse("`when` has no condition", "this holds on every cluster", EXAMPLE));
        }
        Ok(when)
    }

    /// Returns whether this cluster meets the conditions. It does not meet a condition on something that is unknown.
    pub fn holds(&self, setup: &PatroniSetup) -> bool {
        fn is<T: PartialEq>(wanted: Option<&T>, known: Option<&T>) -> bool {
            wanted.is_none() || wanted == known
        }
        let version = setup.version.as_ref().and_then(|version| Version::parse(version).ok());
        let patroni = |wanted: &VersionReq| version.is_some_and(|version| wanted.matches(&version));
        self.patroni.as_ref().is_none_or(patroni)
            && is(self.local.as_ref(), setup.local.as_ref())
            && is(self.failsafe.as_ref(), setup.failsafe.as_ref())
            && is(self.synchronous.as_ref(), setup.synchronous.as_ref())
            && is(self.haproxy.as_ref(), setup.haproxy.as_ref())
            && self.synchronous_strict.is_none_or(|wanted| wanted == (setup.synchronous_strict == Some(true)))
            && self.watchdog.is_none_or(|wanted| wanted == (setup.watchdog == Some(true)))
            && self.pooled.is_none_or(|wanted| wanted == setup.pooled)
            && self.probed.is_none_or(|wanted| wanted == setup.probed)
            && self.failover_on_crash.is_none_or(|wanted| wanted == (setup.primary_start_timeout == Some(0)))
            && self.members_expire.is_none_or(|wanted| wanted == (setup.store != Some(Store::Kubernetes)))
    }

    /// Returns the unknown settings that decide whether this cluster meets the conditions, by their keys in `[patroni]`.
    pub(crate) fn undecided(&self, setup: &PatroniSetup) -> Vec<&'static str> {
        // Only a run finds out whether its client goes through a pooler, and what the kubelet probes.
        let mut known = Self { pooled: None, probed: None, ..self.clone() };
        let are_unknown = [
            ("version", setup.version.is_none() && known.patroni.take().is_some()),
            ("local", setup.local.is_none() && known.local.take().is_some()),
            ("failsafe", setup.failsafe.is_none() && known.failsafe.take().is_some()),
            ("synchronous", setup.synchronous.is_none() && known.synchronous.take().is_some()),
        ];
        if !known.holds(setup) {
            return Vec::new();
        }
        are_unknown.into_iter().filter_map(|(key, is_unknown)| is_unknown.then_some(key)).collect()
    }

    /// Returns whether some cluster can meet the conditions of both.
    pub(crate) fn overlaps(&self, other: &Self) -> bool {
        fn fit<T: PartialEq>(one: Option<&T>, other: Option<&T>) -> bool {
            one.is_none() || other.is_none() || one == other
        }
        let settings = fit(self.local.as_ref(), other.local.as_ref())
            && fit(self.failsafe.as_ref(), other.failsafe.as_ref())
            && fit(self.synchronous.as_ref(), other.synchronous.as_ref())
            && fit(self.haproxy.as_ref(), other.haproxy.as_ref())
            && fit(self.synchronous_strict.as_ref(), other.synchronous_strict.as_ref())
            && fit(self.watchdog.as_ref(), other.watchdog.as_ref())
            && fit(self.pooled.as_ref(), other.pooled.as_ref())
            && fit(self.probed.as_ref(), other.probed.as_ref())
            && fit(self.failover_on_crash.as_ref(), other.failover_on_crash.as_ref())
            && fit(self.members_expire.as_ref(), other.members_expire.as_ref());
        let patroni = match (&self.patroni, &other.patroni) {
            (Some(one), Some(two)) => {
                let comparators = one.comparators.iter().chain(&two.comparators);
                comparators.flat_map(around).any(|version| one.matches(&version) && two.matches(&version))
            }
            _ => true,
        };
        settings && patroni
    }
}

/// Returns versions on both sides of each point at which the comparator's result can change.
fn around(comparator: &Comparator) -> Vec<Version> {
    const MANY: u64 = 9999;
    let (major, minor, patch) =
        (comparator.major, comparator.minor.unwrap_or(0), comparator.patch.unwrap_or(0));
    let mut versions = vec![
        Version::new(major, minor, patch),
        Version::new(major, minor, patch.saturating_add(1)),
        Version::new(major, minor.saturating_add(1), 0),
        Version::new(major.saturating_add(1), 0, 0),
    ];
    versions.extend(patch.checked_sub(1).map(|patch| Version::new(major, minor, patch)));
    versions.extend(minor.checked_sub(1).map(|minor| Version::new(major, minor, MANY)));
    versions.extend(major.checked_sub(1).map(|major| Version::new(major, MANY, MANY)));
    versions
}

#[cfg(test)]
mod tests {
    use super::*;

    fn version(requirement: &str) -> When {
        When { patroni: Some(requirement.parse().expect(requirement)), ..When::default() }
    }

    #[test]
    fn conditions_hold_on_the_clusters_that_they_name() {
        let setup = |version: &str, local, failsafe| PatroniSetup {
            version: Some(version.to_owned()),
            local: Some(local),
            failsafe,
            ..PatroniSetup::default()
        };
        let tcp = When { local: Some(LocalConnection::Tcp), ..When::default() };
        let failsafe = |on| When { failsafe: Some(on), ..When::default() };
        let old = setup("3.0.2", LocalConnection::Socket, None);
        let new = setup("4.1.5", LocalConnection::Tcp, Some(true));
        for (when, on_old, on_new) in [
            (When::default(), true, true),
            (tcp.clone(), false, true),
            (version("<4"), true, false),
            (version(">=3.2, <5"), false, true),
            (When { patroni: version("<4").patroni, ..tcp }, false, false),
            (failsafe(true), false, true),
            (failsafe(false), false, false),
        ] {
            assert_eq!((when.holds(&old), when.holds(&new)), (on_old, on_new), "{when:?}");
            assert_eq!(when.holds(&PatroniSetup::default()), when == When::default(), "{when:?}");
        }
    }

    #[test]
    fn without_a_start_timeout_the_leader_starts_again() {
        let setup = |primary_start_timeout| PatroniSetup { primary_start_timeout, ..PatroniSetup::default() };
        for (timeout, fails_over) in [(None, false), (Some(300), false), (Some(0), true)] {
            let when =
                |failover_on_crash| When { failover_on_crash: Some(failover_on_crash), ..When::default() };
            assert_eq!(
                [false, true].map(|it| when(it).holds(&setup(timeout))),
                [!fails_over, fails_over],
                "{timeout:?}"
            );
        }
    }

    #[test]
    fn members_expire_in_every_store_but_kubernetes() {
        let [expire, stay] = [true, false].map(|it| When { members_expire: Some(it), ..When::default() });
        for (store, expected) in [(None, true), (Some(Store::Consul), true), (Some(Store::Kubernetes), false)]
        {
            let setup = PatroniSetup { store, ..PatroniSetup::default() };
            assert_eq!((expire.holds(&setup), stay.holds(&setup)), (expected, !expected), "{store:?}");
        }
        assert!(!expire.overlaps(&stay));
    }

    #[test]
    fn conditions_overlap_where_one_cluster_fits_both() {
        for (one, two, overlap) in [
            ("<4", ">=4", false),
            ("<4", "<5", true),
            ("=3.0.2", ">=3, <4", true),
            ("<3.2", ">=3.2", false),
            ("<=3.2.0", ">=3.2", true),
            ("3", "4", false),
            (">=3.2, <4", ">=3, <3.3", true),
            ("*", "<4", true),
        ] {
            assert_eq!(version(one).overlaps(&version(two)), overlap, "{one} and {two}");
            assert_eq!(version(two).overlaps(&version(one)), overlap, "{two} and {one}");
        }
        let [tcp, socket] = [LocalConnection::Tcp, LocalConnection::Socket]
            .map(|l| When { local: Some(l), ..When::default() });
        assert!(!tcp.overlaps(&socket) && tcp.overlaps(&tcp) && tcp.overlaps(&version("<4")));
    }
}
