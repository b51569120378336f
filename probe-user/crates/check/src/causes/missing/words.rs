//! The words for what was missing.

use std::{collections::BTreeMap, fmt};

use super::{
    Missing, Voters, Wanted,
    absence::{Away, How},
    obstacles::Obstacle,
};
use crate::causes::{
    ClosedPaths, Run,
    news::of_check,
    phases::{Stretch, TO_NOTICE},
    route::holders_in_words,
};
use netsplit_spec::document::in_a_row;

/// Returns one sentence. It has the times if the obstacle began after the phase, or ended before it.
pub(super) fn sentence(run: &Run<'_>, obstacle: &Obstacle, phase: &Stretch) -> String {
    let [from, to] = [obstacle.time.start, obstacle.time.end].map(|at| run.zero.seconds(at));
    let begins_late = obstacle.time.start > phase.from + TO_NOTICE;
    let ends_early = obstacle.time.end + TO_NOTICE < phase.to;
    let time = match (begins_late, ends_early) {
        (false, false) => String::new(),
        (true, false) => format!(" (seen from {from:+.1} s)"),
        (false, true) => format!(" (seen until {to:+.1} s)"),
        (true, true) => format!(" (seen from {from:+.1} s to {to:+.1} s)"),
    };
    format!("{}{time}.", clause(&obstacle.missing))
}

pub(super) fn clause(missing: &Missing) -> String {
    match missing {
        Missing::Proxy(away) => format!("Clients had no proxy: {}", list(away)),
        Missing::EnabledServer { leader, status } => format!("HAProxy had {leader} in the state {status}"),
        Missing::GoodCheck { leader, check } => {
            format!("{leader} was writable, but HAProxy's check of it failed with {}", of_check(check))
        }
        Missing::Pooler { leader, away, is_served } => {
            let state = match away {
                Some(away) => list([away]),
                None => format!("pgbouncer on {leader} did not answer"),
            };
            if *is_served { format!("{state}, and HAProxy still sent clients to that node") } else { state }
        }
        Missing::PooledConnection { leader } => {
            format!("pgbouncer on {leader} let its clients wait for a connection to PostgreSQL")
        }
        Missing::AnswerOfTheProxy { leader } => {
            format!("{leader} accepted direct connections, and the client's went through HAProxy")
        }
        Missing::Store(away) if !away.is_empty() => {
            format!("netsplit's own requests to the DCS failed, and {}", list(away))
        }
        Missing::Store(_) => "netsplit's own requests to the DCS failed".to_owned(),
        Missing::Majority { of: Voters::Store, count: 1, away, .. } => {
            format!("The DCS was unavailable: {}", list(away))
        }
        Missing::Majority { of, count, away, closed } => {
            let voters = match of {
                Voters::Store => "members of etcd",
                Voters::Nodes => "nodes",
                Voters::LeadersOfGroups => "leaders of groups",
            };
            let reason = match closed {
                None => list(away),
                Some(closed) if away.is_empty() => kept_apart("them", closed, *count),
                Some(closed) => {
                    format!("{}, and {}", list(away), kept_apart("the others", closed, count - away.len()))
                }
            };
            format!("The {count} {voters} had no majority: {reason}")
        }
        Missing::Path(wanted @ Wanted::ByClients, paths) => {
            format!("{} {}", need(*wanted, paths), paths.on_any_port())
        }
        Missing::Path(wanted, paths) => format!("{} {}", need(*wanted, paths), paths.on_ports()),
        Missing::Address { address, holders, away } if away.is_empty() => holders_in_words(*address, holders),
        Missing::Address { address, holders, away } => {
            format!("{}, and {}", holders_in_words(*address, holders), list(away))
        }
        Missing::Announcement { address, old_holder } => format!(
            "{old_holder} had just given up the virtual address {address}, which another machine held too. The client's machine can have \
             kept {old_holder} in its ARP table"
        ),
        Missing::LookUp(failed) => failed.to_string(),
        Missing::Witness(away) => format!("No monitor or witness was up: {}", list(away)),
        Missing::Standby(away) => format!("No standby was up: {}", list(away)),
        Missing::Manager(away) | Missing::Confirmation(away) => list(away),
        Missing::Permission => "Maintenance mode was on, in which no standby takes over".to_owned(),
        Missing::Promotion { leader } => format!("The promotion of {leader} had not ended"),
        Missing::WritableTransactions => {
            "It was no standby, but `default_transaction_read_only` was on".to_owned()
        }
        Missing::OtherLeaders(away) => format!("Another group had lost its leader: {}", list(away)),
        Missing::Leader(away) => list([away]),
    }
}

/// Says how a cut divided the voters that were up. It names ports only if a rule was about them.
fn kept_apart(whom: &str, closed: &ClosedPaths, up: usize) -> String {
    if let Some(paths) = closed.clone().by_port_rules().some() {
        let at_times = if paths.are_partial() { " at times" } else { "" };
        return format!("the cut kept {whom} apart on {}{at_times}", paths.ports());
    }
    let at_times = if closed.are_partial() { " at times" } else { "" };
    let isolated = closed.isolated(up);
    if isolated.is_empty() || isolated.len() == up {
        format!("the cut kept {whom} apart{at_times}")
    } else {
        format!("the cut isolated {}{at_times}", in_a_row(isolated, "and"))
    }
}

fn need(wanted: Wanted, paths: &ClosedPaths) -> String {
    let (who_needs, servers) = (paths.who_needs(), paths.servers());
    match wanted {
        Wanted::ByClients => format!("Clients need {servers}"),
        Wanted::ByTheProxy => format!("HAProxy needs {servers}"),
        Wanted::ForChecks => format!("HAProxy's health check needs {servers}"),
        Wanted::ByOwnPatroni => format!("Patroni on {who_needs} its own PostgreSQL"),
        Wanted::ToTheStore => format!("{who_needs} the DCS"),
        Wanted::ToTheWitness => format!("{who_needs} the monitor or witness {servers}"),
        Wanted::ForReplication => format!("{who_needs} the WAL of {servers}"),
        Wanted::ByTheLeader => format!("{who_needs} {servers}"),
    }
}

impl fmt::Display for Away {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&list([self]))
    }
}

/// Returns words such as `n1 was off, and sentinel on n2 and n3 did not run`.
fn list<'a>(all: impl IntoIterator<Item = &'a Away>) -> String {
    let mut machines = BTreeMap::<How, Vec<&str>>::new();
    for away in all {
        machines.entry(away.how).or_default().push(&away.machine);
    }
    let clauses = machines.into_iter().map(|(how, names)| {
        let was = if names.len() == 1 { "was" } else { "were" };
        let names = in_a_row(names, "and");
        match how {
            How::Off => format!("{names} {was} off"),
            How::Paused(server) => format!("{server} on {names} was paused"),
            How::NotRunning(server) => format!("{server} on {names} did not run"),
            How::Killed(server) => format!("{server} on {names} had been killed"),
            How::LinkDown => format!("{names} had a link down"),
            How::Down => format!("the database on {names} did not answer"),
        }
    });
    clauses.collect::<Vec<_>>().join(", and ")
}
