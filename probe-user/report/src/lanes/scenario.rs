//! The scenario's steps, and its actions on the cluster.

use super::{Band, BandKind, DONE, Lane, Record, Span};
use netsplit_model::events::{State, StepMark};

/// Returns one lane with a span for each step. A step without an end lasts until the next one or the end of the record.
pub(super) fn lane(record: &Record<'_>) -> Option<Lane> {
    let mut spans: Vec<Span> = Vec::new();
    let mut open = None;
    for (event, mark) in record.of::<StepMark>().filter(|(_, mark)| !mark.is_end_of_run()) {
        let at_s = record.at(event);
        if mark.begins() {
            if let Some(last) = spans.last_mut().filter(|_| open.is_some()) {
                last.to_s = at_s;
            }
            open = Some(mark.index);
            let (words, line) = (mark.what.clone(), event.line);
            spans.push(Span { from_s: at_s, to_s: at_s, state: State::Step, words, line });
        } else if let Some(last) = spans.last_mut().filter(|_| open == Some(mark.index)) {
            last.to_s = at_s;
            open = None;
            if let Some(error) = &mark.error {
                last.state = State::Bad;
                last.words = format!("{}: {error}", last.words);
            }
        }
    }
    if let Some(last) = spans.last_mut().filter(|_| open.is_some()) {
        last.to_s = record.end_s();
    }
    let lane = Lane { group: DONE.to_owned(), name: "Steps".to_owned(), spans, ..Lane::default() };
    (!lane.spans.is_empty()).then_some(lane)
}

/// Returns the actions on the cluster, such as a killed server, each from its beginning to its end.
pub(super) fn bands(record: &Record<'_>) -> Vec<Band> {
    let done = record.of::<StepMark>();
    let done = done.filter_map(|(event, mark)| Some((event, mark.action.as_ref()?, &mark.what)));
    done.map(|(event, action, what)| Band {
        from_s: record.zero.seconds(action.began),
        to_s: record.at(event),
        kind: BandKind::Action,
        words: match action.names().collect::<Vec<_>>().as_slice() {
            [] => what.clone(),
            nodes => format!("{what} ({})", nodes.join(", ")),
        },
    })
    .collect()
}
