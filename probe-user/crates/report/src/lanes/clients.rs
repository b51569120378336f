//! A lane for each client beside `app` that met something: an outage, lost writes, or stale reads. On some systems, `app` has one for its
//! lost writes.

use std::collections::BTreeSet;

use super::{CLIENTS, Lane, Record, Span, Topic, gaps};
use crate::system;
use netsplit_base::clock::BootInstant;
use netsplit_check::causes::HarmKind;
use netsplit_history::{ApplicationHistory, ClientHistory, History, WRITE_PAUSE, stale_reads};
use netsplit_protocol::events::{State, Watched, WriteOutcome};
use netsplit_spec::clients::{APP, BESIDE, NEW_CONNECTIONS, PATIENT, READER, Session};

pub(super) fn lanes(record: &Record<'_>, history: &History) -> Vec<Lane> {
    let probed = history.applications.iter().filter(|application| !application.probes.is_empty());
    let mut lanes: Vec<_> = probed.map(|application| of_application(record, application)).collect();
    let has_lost = |client: &ClientHistory| client.lost().is_some_and(|lost| !lost.is_empty());
    let is_shown = |client: &&ClientHistory| {
        client.name != APP || system::of(record.system).shows_lost_of_app() && has_lost(client)
    };
    for client in history.clients.iter().filter(is_shown) {
        let sessions = client.plan.as_ref().map_or(&[][..], |plan| &plan.sessions);
        for &session in sessions {
            let mut spans = if client.writes.is_empty() {
                reads(record, history, client)
            } else {
                writes(record, history, client, session)
            };
            let name = match (sessions.len(), session) {
                (1, _) => label(&client.name),
                (_, Session::Kept) => format!("{}, open", label(&client.name)),
                (_, Session::New) => format!("{}, new", label(&client.name)),
            };
            let mut harm =
                if client.writes.is_empty() { HarmKind::StaleReads } else { HarmKind::PartialOutage };
            if !client.writes.is_empty() {
                for lost in spans.iter_mut().filter(|span| span.state == State::Odd) {
                    (lost.state, harm) = (State::Bad, HarmKind::LostWrites);
                }
            }
            if spans.iter().any(|span| span.state != State::Well) {
                let mut lane = Lane {
                    group: CLIENTS.to_owned(),
                    name,
                    spans,
                    topic: Topic::Harm(harm),
                    ..Lane::default()
                };
                gaps::cut_out(record, &mut lane, &Watched::Client(client.name.clone()));
                lanes.push(lane);
            }
        }
    }
    lanes
}

fn of_application(record: &Record<'_>, application: &ApplicationHistory) -> Lane {
    let stops = application.stops();
    let probes = application.probes.iter().map(|probe| {
        let is_down = stops.iter().any(|stop| stop.begin <= probe.begin && probe.end <= stop.seen_until);
        let state = if is_down || probe.outcome == WriteOutcome::Failed { State::Bad } else { State::Well };
        (probe.begin, probe.end, state, probe.line)
    });
    let spans = joined(record, &probes.collect::<Vec<_>>(), |run| {
        if run[0].2 == State::Bad { "probes fail" } else { "works" }.to_owned()
    });
    let name = application.name().to_owned();
    let mut lane = Lane {
        group: CLIENTS.to_owned(),
        name: name.clone(),
        spans,
        topic: Topic::Writes,
        ..Lane::default()
    };
    gaps::cut_out(record, &mut lane, &Watched::Client(name));
    lane
}

/// Returns what a client is, in a few words.
fn label(name: &str) -> String {
    match (name, name.strip_prefix(BESIDE)) {
        (APP, _) => "Lost writes".to_owned(),
        (NEW_CONNECTIONS, _) => "New connections".to_owned(),
        (PATIENT, _) => "No timeout".to_owned(),
        (READER, _) => "Age of reads".to_owned(),
        (_, Some(node)) => format!("On {node} itself"),
        (_, None) => name.to_owned(),
    }
}

/// An operation in the picture: its beginning and end, its state, and the line of its event.
type Shown = (BootInstant, BootInstant, State, Option<usize>);

/// Joins operations of the same state that follow each other. `words` describes a span by its state and its operations.
fn joined(record: &Record<'_>, all: &[Shown], words: impl Fn(&[Shown]) -> String) -> Vec<Span> {
    let mut spans: Vec<Span> = Vec::new();
    for run in all.chunk_by(|one, next| one.2 == next.2 && next.0.since(one.1) < 2 * WRITE_PAUSE) {
        let (&(from, _, state, line), &(_, to, ..)) = (&run[0], &run[run.len() - 1]);
        let from_s = record.zero.seconds(from).max(spans.last().map_or(f64::MIN, |last| last.to_s));
        let to_s = record.zero.seconds(to).max(from_s);
        spans.push(Span { from_s, to_s, state, words: words(run), line });
    }
    spans
}

fn writes(record: &Record<'_>, history: &History, client: &ClientHistory, session: Session) -> Vec<Span> {
    let lost = BTreeSet::from_iter(client.lost().unwrap_or_default());
    let mut stops = client.waits();
    let has_outages = history.has_outages(client, record.zero.at);
    stops.retain(|(of, wait)| has_outages && *of == session && wait.is_stop());
    let shown =
        client.writes_of(session).filter(|it| has_outages || it.outcome == WriteOutcome::Acknowledged);
    let all = shown.map(|write| {
        let waits = stops.iter().any(|(_, stop)| stop.begin <= write.begin && write.end <= stop.seen_until);
        let state = match (lost.contains(&write.id), waits) {
            (true, _) => State::Odd,
            (false, true) => State::Bad,
            (false, false) => State::Well,
        };
        (write.begin, write.end, state, write.line)
    });
    joined(record, &all.collect::<Vec<_>>(), |run| {
        let words = match run[0].2 {
            State::Odd => "acknowledged, then LOST",
            State::Bad => "no write",
            _ => "writes",
        };
        words.to_owned()
    })
}

fn reads(record: &Record<'_>, history: &History, client: &ClientHistory) -> Vec<Span> {
    let ages = stale_reads(client, history);
    let stale: Vec<_> = ages.iter().filter(|(_, age)| *age >= WRITE_PAUSE).collect();
    // A reader takes turns with several standbys. Fresh answers between stale ones do not end a stale time.
    let all = ages.iter().map(|(read, _)| {
        let is_near = |at: BootInstant, other: BootInstant| at <= other && other.since(at) < 2 * WRITE_PAUSE;
        let earlier = &stale[..stale.partition_point(|(it, _)| it.end <= read.end)];
        let later = &stale[stale.partition_point(|(it, _)| it.end < read.end)..];
        let is_stale = earlier.last().is_some_and(|(it, _)| is_near(it.end, read.end))
            && later.first().is_some_and(|(it, _)| is_near(read.end, it.end));
        (read.begin, read.end, if is_stale { State::Odd } else { State::Well }, read.line)
    });
    joined(record, &all.collect::<Vec<_>>(), |run| {
        if run[0].2 == State::Odd { "stale reads" } else { "fresh reads" }.to_owned()
    })
}
