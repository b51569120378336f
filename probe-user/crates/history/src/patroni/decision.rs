//! Recognises Patroni's decisions in its log. It knows the words of versions 3.0 to 4.1, and of the development branch.

use netsplit_protocol::events::LogEntry;

use crate::TransitionKind;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    Demoted(Demotion),
    NotPromoted(Refusal),
    /// The primary stays the primary without the store.
    FailsafeHolds,
    /// The primary names these synchronous standbys. `*` means that commits wait for any standby.
    Synchronous(Vec<String>),
    /// `pg_rewind` from this node failed.
    RewindFailed(String),
}

/// Why a primary became a standby.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Demotion {
    NoStore,
    KeyNotRenewed,
    KeyLost,
    Asked,
    SlowStart,
    NoWatchdog,
    Barred,
}

/// Why a standby did not become the primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    Lag,
    OldTimeline,
    PrimaryAlive,
    Behind,
    Barred,
    NoWatchdog,
    Script,
    KeyNotRenewed,
    /// Patroni's summary. It follows most of the other reasons.
    NotTheBest,
}

/// What newer versions write in place of `*` in strict mode.
const PLACEHOLDER: &str = "__patroni_strict_sync_replica_placeholder__";

/// Parts of entries, in lower case.
const DEMOTIONS: [(&str, Demotion); 13] = [
    ("self because dcs is not accessible", Demotion::NoStore),
    ("demoted self because failed to update leader lock", Demotion::KeyNotRenewed),
    ("demoting self because i do not have the lock", Demotion::KeyLost),
    ("demoted self after trying and failing to obtain lock", Demotion::KeyLost),
    ("demoting self because i am not the healthiest node", Demotion::KeyLost),
    ("lost leader lock during", Demotion::KeyLost),
    ("lost lock while starting up", Demotion::KeyLost),
    ("switchover: demoting myself", Demotion::Asked),
    ("failover: demoting myself", Demotion::Asked),
    ("demoting self because crash recovery is taking too long", Demotion::SlowStart),
    ("demoting self because primary startup is taking too long", Demotion::SlowStart),
    ("demoting self because watchdog", Demotion::NoWatchdog),
    ("demoting self because i am not allowed", Demotion::Barred),
];

const REFUSALS: [(&str, Refusal); 12] = [
    ("my wal position exceeds maximum replication lag", Refusal::Lag),
    ("is behind last known cluster timeline", Refusal::OldTimeline),
    (") is still alive", Refusal::PrimaryAlive),
    ("is ahead of my wal position", Refusal::Behind),
    ("because i am not allowed to promote", Refusal::Barred),
    ("not promoting self because watchdog", Refusal::NoWatchdog),
    ("watchdog device is not usable", Refusal::NoWatchdog),
    ("promotion cancelled because the pre-promote script failed", Refusal::Script),
    ("cancelled promotion because dcs is not accessible", Refusal::KeyNotRenewed),
    ("lost leader before promote", Refusal::KeyNotRenewed),
    ("not promoting because failed to update leader lock", Refusal::KeyNotRenewed),
    ("following a different leader because i am not the healthiest node", Refusal::NotTheBest),
];

/// Returns the decision that an entry reports. Only its first line counts, because a traceback can quote Patroni's source.
pub fn decision(entry: &LogEntry) -> Option<Decision> {
    let line = entry.text.lines().next().filter(|_| !entry.level.is_empty())?;
    // Such an entry is about another node, in the words of a refusal.
    if line.starts_with("Ignoring ") {
        return None;
    }
    let lower = line.to_lowercase();
    if let Some((_, why)) = DEMOTIONS.iter().find(|(words, _)| lower.contains(words)) {
        return Some(Decision::Demoted(*why));
    }
    if let Some((_, why)) = REFUSALS.iter().find(|(words, _)| lower.contains(words)) {
        return Some(Decision::NotPromoted(*why));
    }
    if line.starts_with("continue to run as a leader because failsafe mode") {
        return Some(Decision::FailsafeHolds);
    }
    if let Some(list) = line.strip_prefix("Assigning synchronous standby status to ") {
        return Some(Decision::Synchronous(names(list)));
    }
    if let Some(quorum) = line.strip_prefix("Setting synchronous replication to ") {
        return Some(Decision::Synchronous(names(quorum.split_once('(')?.1)));
    }
    // The value is that of PostgreSQL's setting, such as `pg2` or `ANY 1 (pg2,pg3)`.
    if let Some(value) = line.strip_prefix("Assigning synchronous_standby_names to ") {
        return Some(Decision::Synchronous(names(value.split_once('(').map_or(value, |(_, list)| list))));
    }
    // If the source became unreachable, Patroni says so in other words, and tries again.
    let rest = line.strip_prefix("Failed to rewind from ")?;
    Some(Decision::RewindFailed(rest.rsplit(' ').next()?.to_owned()))
}

/// Returns whether an entry shows that the node leads, or follows a leader. Whatever it decides after that is a new decision.
pub(crate) fn is_settled(entry: &LogEntry) -> bool {
    ["no action. I am (", "promoted self to ", "acquired session lock"]
        .iter()
        .any(|words| entry.text.starts_with(words))
}

/// Returns the standby to which the node leaves the leader key, because that one has as much WAL and a higher `failover_priority`.
pub fn yields_to(text: &str) -> Option<&str> {
    Some(text.lines().next()?.split_once(" has equally tolerable WAL position and priority ")?.0)
}

/// Returns whether an entry shows that the node has just renewed its leader key.
pub fn renews_the_key(text: &str) -> bool {
    let line = text.lines().next().unwrap_or_default();
    line.ends_with("leader with the lock") || line.starts_with("updated leader lock")
}

/// Returns the sorted names in a list as Python prints it.
fn names(list: &str) -> Vec<String> {
    let names = list.split(',').map(|name| name.trim_matches(|c| " '\"[]()".contains(c)));
    let names = names.map(|name| if name == PLACEHOLDER { "*" } else { name });
    let mut names: Vec<String> = names.filter(|name| !name.is_empty()).map(str::to_owned).collect();
    names.sort_unstable();
    names
}

impl Decision {
    /// Returns the kind of transition, and its `to`.
    pub(crate) fn transition(&self) -> (TransitionKind, String) {
        match self {
            Self::Demoted(why) => (TransitionKind::Demoted, why.in_words().to_owned()),
            Self::NotPromoted(why) => (TransitionKind::NotPromoted, why.in_words().to_owned()),
            Self::FailsafeHolds => (TransitionKind::FailsafeHolds, String::new()),
            Self::Synchronous(names) => (TransitionKind::SynchronousChanged, names.join(" and ")),
            Self::RewindFailed(from) => (TransitionKind::RewindFailed, from.clone()),
        }
    }
}

impl Demotion {
    fn in_words(self) -> &'static str {
        match self {
            Self::NoStore => "it cannot reach the configuration store",
            Self::KeyNotRenewed => "it could not renew the leader key",
            Self::KeyLost => "it no longer holds the leader key",
            Self::Asked => "an operator asked for another leader",
            Self::SlowStart => "PostgreSQL takes too long to start",
            Self::NoWatchdog => "the watchdog does not work",
            Self::Barred => "a tag forbids the node to lead",
        }
    }
}

impl Refusal {
    pub fn in_words(self) -> &'static str {
        match self {
            Self::Lag => "its lag is above maximum_lag_on_failover",
            Self::OldTimeline => "it is on an old WAL timeline",
            Self::PrimaryAlive => "the old primary still answers",
            Self::Behind => "another node has more WAL",
            Self::Barred => "a tag forbids a promotion",
            Self::NoWatchdog => "the watchdog does not work",
            Self::Script => "the script pre_promote failed",
            Self::KeyNotRenewed => "it could not renew the leader key",
            Self::NotTheBest => "it is not the best candidate",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decisions_are_recognised_in_the_words_of_both_versions() {
        let synchronous =
            |names: &[&str]| Decision::Synchronous(names.iter().map(|&name| name.to_owned()).collect());
        let failed = || Decision::RewindFailed("pg2".to_owned());
        for (text, expected) in [
            (
                "demoting self because DCS is not accessible and I was a leader",
                Some(Decision::Demoted(Demotion::NoStore)),
            ),
            (
                "demoted self because DCS is not accessible and I was a leader",
                Some(Decision::Demoted(Demotion::NoStore)),
            ),
            ("manual failover: demoting myself", Some(Decision::Demoted(Demotion::Asked))),
            ("My wal position exceeds maximum replication lag", Some(Decision::NotPromoted(Refusal::Lag))),
            ("Primary (pg1) is still alive", Some(Decision::NotPromoted(Refusal::PrimaryAlive))),
            ("Assigning synchronous standby status to ['pg3', 'pg2']", Some(synchronous(&["pg2", "pg3"]))),
            ("Assigning synchronous standby status to []", Some(synchronous(&[]))),
            ("Setting synchronous replication to 1 of 2 (pg2, pg3)", Some(synchronous(&["pg2", "pg3"]))),
            ("Failed to rewind from healthy primary: pg2", Some(failed())),
            ("Failed to rewind from healty primary: pg2", Some(failed())),
            ("Failed to rewind because primary pg2 become unreachable", None),
            ("Assigning synchronous_standby_names to pg2", Some(synchronous(&["pg2"]))),
            (
                "Assigning synchronous_standby_names to ANY 1 (\"pg-3\",pg2)",
                Some(synchronous(&["pg-3", "pg2"])),
            ),
            (
                "Assigning synchronous_standby_names to ANY 1 (__patroni_strict_sync_replica_placeholder__)",
                Some(synchronous(&["*"])),
            ),
            ("Assigning synchronous_standby_names to *", Some(synchronous(&["*"]))),
            (
                "cancelled promotion because DCS is not accessible",
                Some(Decision::NotPromoted(Refusal::KeyNotRenewed)),
            ),
            ("lost leader lock during restart", Some(Decision::Demoted(Demotion::KeyLost))),
            ("Ignoring pg3 being ahead of us: its timeline 1 is behind last known cluster timeline 2", None),
            ("DCS is not accessible", None),
            ("Member pg2 exceeds maximum replication lag", None),
            ("Unexpected\n    return 'demoted self because DCS is not accessible and I was a leader'", None),
        ] {
            let entry = LogEntry { level: "INFO".to_owned(), ..LogEntry::foreign(text) };
            assert_eq!(decision(&entry), expected, "{text}");
        }
    }
}
