//! Chooses the timeouts of a twin's etcd from those of the real members. Pure.

use crate::words::listed;
use netsplit_protocol::agent::Survey;
use netsplit_spec::cluster::lab_setting::{ELECTION_TIMEOUT, EtcdTimeouts, HEARTBEAT_INTERVAL};

/// A member of the real etcd.
pub(super) struct Member {
    /// The name of its machine, or else its endpoint.
    pub name: String,
    pub timeouts: Option<EtcdTimeouts>,
}

/// Removes the timeouts of a machine's member from its survey, so that only Patroni's settings remain.
pub(super) fn take_timeouts(survey: &mut Survey) -> Option<EtcdTimeouts> {
    let mut take = |key: &str| survey.settings.remove(key)?.parse().ok();
    Some(EtcdTimeouts { election_ms: take(ELECTION_TIMEOUT)?, heartbeat_ms: take(HEARTBEAT_INTERVAL)? })
}

/// Returns the settings of the slowest member, unless they are etcd's defaults.
pub(super) fn settings(members: &[Member], lacks: &mut Vec<String>) -> Vec<String> {
    let slowest = members.iter().filter_map(|member| member.timeouts).max().unwrap_or(EtcdTimeouts::DEFAULT);
    let names_with =
        |timeouts| listed(members.iter().filter(|it| it.timeouts == timeouts).map(|it| &it.name), ", ");
    if members.iter().filter_map(|member| member.timeouts).any(|timeouts| timeouts != slowest) {
        lacks.push(format!(
            "the differences in the timeouts of etcd's members: all have the longest, those of {}",
            names_with(Some(slowest))
        ));
    }
    let unknown = names_with(None);
    if !unknown.is_empty() {
        lacks.push(format!(
            "etcd's timeouts on {unknown}, which are unknown: the lab copy has an election timeout of {} ms, unless you \
             name yours, as in `--set {ELECTION_TIMEOUT}=5s --set {HEARTBEAT_INTERVAL}=500ms`",
            slowest.election_ms
        ));
    }
    if slowest == EtcdTimeouts::DEFAULT { Vec::new() } else { slowest.settings().into() }
}
