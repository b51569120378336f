//! Why a client's reads had no answer.

use std::{collections::BTreeMap, net::IpAddr};

use crate::{
    Cause, ClosedPaths, Run, Subject, Witness, fatal::quoted, lasted, look_ups::FailedLookUp,
    route::holders_in_words,
};
use netsplit_model::{
    accept::Limit,
    clients::client_in_words,
    clock::BootInstant,
    document::in_a_row,
    events::{ClientRead, Event, PathUse, ServerState},
};
use netsplit_record::{HARMFUL_WAIT, Outage, View, put_back};

/// The longest time in which one client's reads had no answer, and what was in their way.
struct ReadOutage<'r> {
    client: &'r str,
    wait: Outage,
    /// The first read that failed.
    first: &'r Event,
    /// The error with which most of the reads ended.
    error: Option<&'r str>,
    /// Whether `HAProxy` had all its servers for reads DOWN.
    has_no_server: bool,
    /// The standbys that were away, each in words.
    away: Vec<String>,
    closed: Option<ClosedPaths>,
    look_up: Option<FailedLookUp>,
    /// The client's virtual address and its holders, unless exactly one machine held it.
    astray: Option<(IpAddr, Vec<String>)>,
    /// When the last fault ended, if the outage went on for long after that.
    outlasted: Option<BootInstant>,
}

pub(crate) fn cause(run: &Run<'_>) -> Option<Cause> {
    let outage = ReadOutage::find(run)?;
    let what = format!(
        "The reads of {} had no answer for {}, from {} on.",
        client_in_words(outage.client),
        lasted(outage.wait.begin, outage.wait.seen_until),
        run.when(outage.wait.begin)
    );
    let events: Vec<Witness> = vec![run.witness(outage.first, format!("a read of {} fails", outage.client))];
    let cause = Cause::new("read-outage", Subject::Reads, what, outage.reasons().join(" "), events);
    Some(cause.advising(outage.closed.map(|paths| paths.advice())))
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
        let mut failed: Vec<_> =
            run.all::<ClientRead>().filter(|(_, read)| read.client == reader.name).collect();
        failed.retain(|(event, read)| {
            read.rows.is_none() && (wait.begin..=wait.seen_until).contains(&event.boot_ns)
        });
        let halfway = wait.begin + length / 2;
        let view = run.view(halfway);
        let standbys: Vec<_> = run.evidence.nodes.iter().filter(|node| view.holder() != Some(node)).collect();
        let client = run.history.clients.iter().find(|client| client.name == reader.name);
        let address = client.and_then(|client| run.address_of(client, halfway));
        // A cut can have ended long before the reads are answered again.
        let closed = [halfway, run.zero.at.max(wait.begin)]
            .into_iter()
            .find_map(|at| closed_paths(run, &standbys, at));
        let astray = address.filter(|(_, holders)| holders.len() != 1);
        Some(Self {
            client: &reader.name,
            wait,
            first: failed.first()?.0,
            error: most_frequent(failed.iter().filter_map(|(_, read)| read.error.as_deref())),
            has_no_server: has_no_server_for_reads(&view),
            away: standbys.iter().filter_map(|standby| run.why_away(standby, halfway)).collect(),
            closed: closed.filter(|_| astray.is_none()),
            astray,
            look_up: run.stopped_look_ups(halfway),
            outlasted: put_back(&run.evidence.events)
                .filter(|end| wait.begin < *end && wait.seen_until.since(*end) >= HARMFUL_WAIT),
        })
    }

    fn reasons(&self) -> Vec<String> {
        let mut sentences = Vec::new();
        if self.has_no_server {
            sentences.push("HAProxy had no server for reads.".to_owned());
        }
        if let Some((address, holders)) = &self.astray {
            sentences.push(format!("{}.", holders_in_words(*address, holders)));
        }
        if let Some(paths) = &self.closed {
            sentences.push(format!(
                "{} to reach {} {}.",
                paths.who_needs(),
                paths.servers(),
                paths.on_ports()
            ));
        }
        if !self.away.is_empty() {
            sentences.push(format!("In that time, {}.", in_a_row(self.away.clone(), "and")));
        }
        if self.closed.is_none() && self.astray.is_none() && self.away.is_empty() {
            sentences.push(match (&self.look_up, self.error) {
                (Some(failed), _) => format!("{failed}."),
                (None, Some(error)) => format!("Most reads ended with {}.", quoted(error)),
                (None, None) => "netsplit knows no cause.".to_owned(),
            });
        }
        if let Some(end) = self.outlasted {
            let more = lasted(end, self.wait.seen_until);
            sentences.push(format!("The reads still had no answer {more} after the faults were removed."));
        }
        sentences
    }
}

/// Returns the closed paths by which clients, or their proxy, reach the standbys.
fn closed_paths(run: &Run<'_>, standbys: &[&String], at: BootInstant) -> Option<ClosedPaths> {
    let uses = [PathUse::ProxyChecks, PathUse::ProxyWrites, PathUse::Clients];
    uses.into_iter().find_map(|used_for| run.closed(used_for, at).to(standbys).some())
}

fn has_no_server_for_reads(view: &View) -> bool {
    let servers: Vec<&ServerState> =
        view.servers.values().filter(|server| server.proxy != "primary").collect();
    !servers.is_empty() && !servers.iter().any(|server| server.is_up())
}

fn most_frequent<'e>(errors: impl Iterator<Item = &'e str>) -> Option<&'e str> {
    let mut counts = BTreeMap::<&str, usize>::new();
    for error in errors {
        *counts.entry(error).or_default() += 1;
    }
    counts.into_iter().max_by_key(|(_, count)| *count).map(|(error, _)| error)
}
