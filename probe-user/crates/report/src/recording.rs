//! The lines of a summary that have a time of day: the outages of a recording, and the cuts of other commands.

use std::slice;

use jiff::{SignedDuration, Timestamp, tz::Offset};

use crate::{
    text::{capitalised, grouped},
    timeline::timeline_of,
    verdict::{end_for_clients, end_in_the_verdict},
};
use netsplit_base::clock::in_seconds;
use netsplit_check::verdict::{OtherCutRecord, OutageRecord, RunResult};
use netsplit_history::{OutageEnd, Transition, TransitionKind};

/// Returns them in order, each after its time.
pub(crate) fn lines(result: &RunResult, has_phases: bool) -> Vec<(String, String)> {
    let cuts = grouped(result.other_cuts.iter().map(|part| (&part.cut, part)));
    let mut lines: Vec<_> = cuts.iter().map(|(_, parts)| (parts[0].began, cut_in_words(parts))).collect();
    match result.recording.as_ref().map_or(&[][..], |recording| &recording.outages) {
        // Its phases and the verdict say the rest.
        [only] if has_phases => {
            let sentences = [vec![length_in_words(only)], ends(result, only, end_in_the_verdict(result))];
            lines.push((only.began, sentences.concat().join(" ")));
        }
        all => lines.extend(all.iter().map(|outage| (outage.began, outage_in_words(result, outage)))),
    }
    if let Some(recording) = result.recording.as_ref().filter(|recording| !recording.writes) {
        for line in
            timeline_of(result, concerns_writes).into_iter().filter(|line| line.tone != crate::Tone::Step)
        {
            let at = SignedDuration::try_from_secs_f64(line.at_s)
                .and_then(|since| recording.began.checked_add(since));
            lines.push((at.unwrap_or(recording.began), format!("{}: {}.", line.subject, line.text)));
        }
    }
    lines.sort_by_key(|(began, _)| *began);
    lines.into_iter().map(|(began, text)| (time_of_day(result, began), text)).collect()
}

/// Without a client, only these changes show an outage.
fn concerns_writes(change: &Transition) -> bool {
    use TransitionKind::{LeaderElected, NoPrimaryBegins, NoPrimaryEnds, PortAccepts, PortFails};
    change.what.ends_a_leadership()
        || [LeaderElected, NoPrimaryBegins, NoPrimaryEnds, PortFails, PortAccepts].contains(&change.what)
}

/// Returns a time in the operator's zone. It has a date if that is not the record's first day.
fn time_of_day(result: &RunResult, at: Timestamp) -> String {
    let seconds = result.recording.as_ref().map_or(0, |recording| recording.utc_offset_s);
    let offset = Offset::from_seconds(seconds).unwrap_or(Offset::UTC);
    let zone = if offset == Offset::UTC { "UTC".to_owned() } else { offset.to_string() };
    let time = offset.to_datetime(at);
    let is_first_day =
        result.started.is_some_and(|started| offset.to_datetime(started).date() == time.date());
    format!("{} {zone}", time.strftime(if is_first_day { "%H:%M:%S" } else { "%Y-%m-%d %H:%M:%S" }))
}

fn cut_in_words(parts: &[&OtherCutRecord]) -> String {
    let each: Vec<_> = parts.iter().map(|part| format!("on {} ({})", part.node, part.rules)).collect();
    let ends: Option<Vec<_>> = parts.iter().map(|part| part.ended).collect();
    let end = match ends.and_then(|all| all.into_iter().max()) {
        Some(ended) => {
            format!("It held for {}", in_seconds(ended.duration_since(parts[0].began).as_secs_f64()))
        }
        None => "netsplit did not see it end".to_owned(),
    };
    format!("Another command applied the cut {} {}. {end}.", parts[0].cut, each.join(", and "))
}

fn length_in_words(outage: &OutageRecord) -> String {
    format!("No writes for {}{}.", if outage.at_least { "at least " } else { "" }, in_seconds(outage.seconds))
}

fn outage_in_words(result: &RunResult, outage: &OutageRecord) -> String {
    let mut sentences = vec![length_in_words(outage), outage.because.clone()];
    if outage.end_by_client.is_empty() && outage.end.needed_help() {
        sentences.push(capitalised(&format!("{}.", outage.end)));
    }
    sentences.extend(ends(result, outage, None));
    sentences.join(" ")
}

/// Says for which clients an outage did not end, or ended only with help. It leaves out the end that a reader already `knows`.
fn ends(result: &RunResult, outage: &OutageRecord, knows: Option<&OutageEnd>) -> Vec<String> {
    let mut sentences = Vec::new();
    for (end, _) in grouped(outage.end_by_client.iter().map(|(client, end)| (end, client))) {
        if end.needed_help() && Some(end) != knows {
            sentences.extend(end_for_clients(result, slice::from_ref(outage), end));
        }
    }
    sentences
}
