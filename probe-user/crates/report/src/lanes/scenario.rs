//! The scenario's steps, and its actions on the cluster.

use super::{Band, BandKind, DONE, Lane, Record, Span, Topic};
use netsplit_protocol::events::{Acted, FaultEnded, State, StepMark};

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

/// Returns a lane with the name of each action. Its span lasts as long as its fault, such as a loss of power.
pub(super) fn action_lanes(record: &Record<'_>) -> Vec<Lane> {
    let mut lanes: Vec<Lane> = Vec::new();
    for (event, mark) in record.of::<StepMark>().filter(|(_, mark)| !mark.is_undo()) {
        let Some(action) = &mark.action else { continue };
        let faults = record
            .of::<FaultEnded>()
            .filter(|(_, fault)| (action.began..=event.boot_ns).contains(&fault.since));
        let to_s = faults.map(|(end, _)| record.at(end)).fold(record.at(event), f64::max);
        let span = Span {
            from_s: record.zero.seconds(action.began),
            to_s,
            state: State::Step,
            words: with_nodes(&mark.what, action),
            line: event.line,
        };
        match lanes
            .iter_mut()
            .find(|lane| lane.name == mark.what && lane.spans.iter().all(|other| other.to_s <= span.from_s))
        {
            Some(lane) => lane.spans.push(span),
            None => lanes.push(Lane {
                group: DONE.to_owned(),
                name: mark.what.clone(),
                spans: vec![span],
                topic: Topic::Fault,
                ..Lane::default()
            }),
        }
    }
    lanes
}

fn with_nodes(what: &str, action: &Acted) -> String {
    match action.names().collect::<Vec<_>>().as_slice() {
        [] => what.to_owned(),
        nodes => format!("{what} ({})", nodes.join(", ")),
    }
}

/// Returns the actions on the cluster, such as a killed server, each from its beginning to its end.
pub(super) fn bands(record: &Record<'_>) -> Vec<Band> {
    let done = record.of::<StepMark>();
    let done = done.filter_map(|(event, mark)| Some((event, mark.action.as_ref()?, &mark.what)));
    done.map(|(event, action, what)| Band {
        from_s: record.zero.seconds(action.began),
        to_s: record.at(event),
        kind: BandKind::Action,
        words: with_nodes(what, action),
    })
    .collect()
}
