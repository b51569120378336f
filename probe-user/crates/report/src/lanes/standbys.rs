//! The lanes of the two figures of the standbys: whether writes reached one, and whether reads had an answer.

use super::{CLIENTS, Lane, Record, Span, Topic};
use netsplit_base::clock::{BootInstant, in_seconds};
use netsplit_check::causes::HarmKind;
use netsplit_history::{History, Outage, UnreplicatedTime, WaitEnd};
use netsplit_protocol::events::{ClientRead, State, Watched};
use netsplit_spec::clients::{APP, READER};

pub(super) fn lanes(record: &Record<'_>, history: &History) -> Vec<Lane> {
    let mut lanes = Vec::from_iter(replication(record, history));
    for reader in history.working_readers(record.zero) {
        let mut outages = reader.waits();
        outages.retain(Outage::is_stop);
        let reads: Vec<_> =
            record.of::<ClientRead>().filter(|(_, read)| read.client == reader.name).collect();
        let Some(((first, _), (last, _))) = reads.first().zip(reads.last()) else { continue };
        let spans = outages.iter().map(|outage| {
            let line = reads
                .iter()
                .find(|(event, _)| event.boot_ns >= outage.begin)
                .and_then(|(event, _)| event.line);
            Span { line, ..span(record, outage.begin, outage.seen_until, State::Bad, "no answer") }
        });
        let usual =
            Span { line: first.line, ..span(record, first.boot_ns, last.boot_ns, State::Well, "answered") };
        let name =
            if reader.name == READER { "Reads".to_owned() } else { format!("Reads of {}", reader.name) };
        let mut lane = Lane {
            group: CLIENTS.to_owned(),
            name,
            spans: filled(spans, &usual),
            topic: Topic::Harm(HarmKind::ReadOutage),
            ..Lane::default()
        };
        super::gaps::cut_out(record, &mut lane, &Watched::Client(reader.name.clone()));
        lanes.push(lane);
    }
    lanes
}

fn replication(record: &Record<'_>, history: &History) -> Option<Lane> {
    let replication = history.replication.as_ref()?;
    let writes = &history.client(APP)?.writes;
    let (first, last) = writes.first().zip(writes.last())?;
    // An outage has no write that could wait.
    let words = "no write waits for a standby";
    let usual = Span { line: first.line, ..span(record, first.end, last.end, State::Well, words) };
    let mut spans: Vec<_> = replication.waits.iter().map(|time| of_time(record, time)).collect();
    for (from, to) in replication.unseen() {
        spans.push(span(record, from, to, State::Gone, "not seen"));
    }
    spans.sort_by(|one, other| one.from_s.total_cmp(&other.from_s));
    let spans = filled(spans.into_iter(), &usual);
    Some(Lane {
        group: CLIENTS.to_owned(),
        name: "Writes on a standby".to_owned(),
        spans,
        topic: Topic::Harm(HarmKind::Unreplicated),
        ..Lane::default()
    })
}

fn of_time(record: &Record<'_>, time: &UnreplicatedTime) -> Span {
    let length = in_seconds(time.longest.length().as_secs_f64());
    let bound =
        if matches!(time.longest.end, WaitEnd::Unseen | WaitEnd::EndOfRecord) { "at least" } else { "up to" };
    let words = format!("only on {}, for {bound} {length}", time.primary);
    let state = if time.is_harm() { State::Bad } else { State::Odd };
    Span { line: time.longest.line, ..span(record, time.begin, time.end, state, &words) }
}

fn span(record: &Record<'_>, from: BootInstant, to: BootInstant, state: State, words: &str) -> Span {
    let (from_s, to_s) = (record.zero.seconds(from), record.zero.seconds(to));
    Span { from_s, to_s, state, words: words.to_owned(), line: None }
}

/// Returns the spans without overlaps, and the `usual` state in the rest of its own time.
fn filled(spans: impl Iterator<Item = Span>, usual: &Span) -> Vec<Span> {
    let (mut all, mut at_s) = (Vec::new(), usual.from_s);
    for span in spans {
        all.push(Span { from_s: at_s, to_s: span.from_s, ..usual.clone() });
        let from_s = span.from_s.max(at_s);
        at_s = at_s.max(span.to_s);
        all.push(Span { from_s, ..span });
    }
    all.push(Span { from_s: at_s, ..usual.clone() });
    all.retain(|span| span.from_s < span.to_s);
    all
}
