//! Why a client's reads had no answer.

use std::net::IpAddr;

use crate::{
    Advice, Cause, ClosedPaths, Run, Subject, fatal::quoted, lasted, look_ups::FailedLookUp, missing::Away,
    route::holders_in_words, run::most_frequent,
};
use netsplit_model::{
    accept::Limit,
    clients::client_in_words,
    clock::BootInstant,
    document::in_a_row,
    events::{ClientRead, Event, PathUse, ServerState},
};
use netsplit_record::{HARMFUL_WAIT, Outage, View, put_back};

pub(crate) fn cause(run: &Run<'_>) -> Option<Cause> {
    let outage = ReadOutage::find(run)?;
    Some(outage.describe(run).advising(outage.advice()))
}

/// The longest time in which one client's reads had no answer, and what was in their way.
struct ReadOutage<'r> {
    client: &'r str,
    wait: Outage,
    /// The first read that failed.
    first: &'r Event,
    /// Whether `HAProxy` had all its servers for reads DOWN.
    has_no_server: bool,
    /// What kept the reads from the standbys. There is at least one.
    obstacles: Vec<Obstacle<'r>>,
    /// When the last fault ended, if the outage went on for long after that.
    outlasted: Option<BootInstant>,
}

enum Obstacle<'r> {
    /// No machine held the client's virtual address, or several did.
    Address {
        address: IpAddr,
        holders: Vec<String>,
    },
    ClosedPaths(ClosedPaths),
    StandbysAway(Vec<Away>),
    LookUp(FailedLookUp),
    /// netsplit saw no obstacle. `error` is the one with which most of the reads ended.
    Unknown {
        error: Option<&'r str>,
    },
}

impl<'r> ReadOutage<'r> {
    /// Returns the longest one, if it is harm or breaks a limit.
    fn find(run: &Run<'r>) -> Option<Self> {
        let (reader, wait) = run.history.longest_wait_of(run.history.working_readers(run.zero), run.zero)?;
        let length = wait.length();
        if length < HARMFUL_WAIT
            && !run.breaks(Limit::READ_OUTAGE, length)
            && !run.breaks(Limit::STALE_READS, length)
        {
            return None;
        }
        let failed = failed_reads(run, &reader.name, wait);
        let &(first, _) = failed.first()?;
        let view = run.view(halfway(wait));
        let standbys: Vec<_> = run.evidence.nodes.iter().filter(|node| view.holder() != Some(node)).collect();

        let mut obstacles = Vec::new();
        obstacles.extend(obstacle_on_the_route(run, &reader.name, &standbys, wait));
        obstacles.extend(standbys_away(run, &standbys, halfway(wait)));
        if obstacles.is_empty() {
            obstacles.push(match run.stopped_look_ups(halfway(wait)) {
                Some(look_up) => Obstacle::LookUp(look_up),
                None => Obstacle::Unknown {
                    error: most_frequent(failed.iter().filter_map(|(_, read)| read.error.as_deref())),
                },
            });
        }
        Some(Self {
            client: &reader.name,
            wait,
            first,
            has_no_server: has_no_server_for_reads(&view),
            obstacles,
            outlasted: put_back(&run.evidence.events)
                .filter(|end| wait.begin < *end && wait.seen_until.since(*end) >= HARMFUL_WAIT),
        })
    }
}

fn halfway(wait: Outage) -> BootInstant {
    wait.begin + wait.length() / 2
}

fn failed_reads<'r>(run: &Run<'r>, client: &str, wait: Outage) -> Vec<(&'r Event, &'r ClientRead)> {
    run.all::<ClientRead>()
        .filter(|(_, read)| read.client == client && read.rows.is_none())
        .filter(|(event, _)| (wait.begin..=wait.seen_until).contains(&event.boot_ns))
        .collect()
}

/// Returns the client's virtual address unless exactly one machine held it, or else the closed paths to the standbys.
fn obstacle_on_the_route<'r>(
    run: &Run<'_>,
    reader: &str,
    standbys: &[&String],
    wait: Outage,
) -> Option<Obstacle<'r>> {
    if let Some(client) = run.history.clients.iter().find(|client| client.name == reader)
        && let Some((address, holders)) = run.address_of(client, halfway(wait))
        && holders.len() != 1
    {
        return Some(Obstacle::Address { address, holders });
    }
    // A cut can have ended long before the reads are answered again.
    let begin = run.zero.at.max(wait.begin);
    let paths = closed_paths(run, standbys, halfway(wait)).or_else(|| closed_paths(run, standbys, begin))?;
    Some(Obstacle::ClosedPaths(paths))
}

/// Returns the closed paths by which clients, or their proxy, reach the standbys.
fn closed_paths(run: &Run<'_>, standbys: &[&String], at: BootInstant) -> Option<ClosedPaths> {
    let uses = [PathUse::ProxyChecks, PathUse::ProxyWrites, PathUse::Clients];
    uses.into_iter().find_map(|used_for| run.closed(used_for, at).to(standbys).some())
}

fn standbys_away<'r>(run: &Run<'_>, standbys: &[&String], at: BootInstant) -> Option<Obstacle<'r>> {
    let away: Vec<_> = standbys.iter().filter_map(|standby| run.member_away(standby, at)).cloned().collect();
    if away.is_empty() { None } else { Some(Obstacle::StandbysAway(away)) }
}

fn has_no_server_for_reads(view: &View) -> bool {
    let servers: Vec<&ServerState> =
        view.servers.values().filter(|server| server.proxy != "primary").collect();
    !servers.is_empty() && !servers.iter().any(|server| server.is_up())
}

impl ReadOutage<'_> {
    /// Returns the advice to open the closed paths, if they were an obstacle.
    fn advice(&self) -> Option<Advice> {
        self.obstacles.iter().find_map(|obstacle| match obstacle {
            Obstacle::ClosedPaths(paths) => paths.advice(),
            _ => None,
        })
    }

    fn describe(&self, run: &Run<'_>) -> Cause {
        let Self { client, wait, .. } = *self;
        let what = format!(
            "The reads of {} had no answer for {}, from {} on.",
            client_in_words(client),
            lasted(wait.begin, wait.seen_until),
            run.when(wait.begin)
        );
        let mut sentences = Vec::new();
        if self.has_no_server {
            sentences.push("HAProxy had no server for reads.".to_owned());
        }
        sentences.extend(self.obstacles.iter().map(Obstacle::sentence));
        if let Some(end) = self.outlasted {
            let more = lasted(end, wait.seen_until);
            sentences.push(format!("The reads still had no answer {more} after the faults were removed."));
        }
        let events = vec![run.witness(self.first, format!("a read of {client} fails"))];
        Cause::new("read-outage", Subject::Reads, what, sentences.join(" "), events)
    }
}

impl Obstacle<'_> {
    fn sentence(&self) -> String {
        match self {
            Self::Address { address, holders } => format!("{}.", holders_in_words(*address, holders)),
            Self::ClosedPaths(paths) => {
                format!("{} to reach {} {}.", paths.who_needs(), paths.servers(), paths.on_ports())
            }
            Self::StandbysAway(away) => {
                format!("In that time, {}.", in_a_row(away.iter().map(Away::to_string), "and"))
            }
            Self::LookUp(failed) => format!("{failed}."),
            Self::Unknown { error: Some(error) } => format!("Most reads ended with {}.", quoted(error)),
            Self::Unknown { error: None } => "netsplit knows no cause.".to_owned(),
        }
    }
}
