//! Draws the first lines: the watched cluster, its leader, and its problems.

use ratatui::text::{Line, Span};

use super::{
    Pane, ScreenData, ScreenLook, ScrollState,
    words::{cut_off, short, width},
};
use crate::Tone;
use netsplit_model::events::EventKind;

/// Returns the line with the cluster, the time and the keys.
pub(super) fn title(data: &ScreenData<'_>, scroll: &ScrollState, room: u16) -> Line<'static> {
    let (seen, look) = (data.seen, data.look);
    let room = usize::from(room);
    let lab = seen.cluster.lab.as_ref().map(|lab| format!(" of lab {}", lab.name)).unwrap_or_default();
    let left = look.words(&format!(" netsplit watch: cluster {}{lab}", seen.cluster.scope)).into_owned();
    let hides = [Pane::Nodes, Pane::Cuts, Pane::Changes].into_iter().any(|pane| scroll.hides(pane));
    let scroll = if hides { look.sign("  ↑↓ Tab scroll", "  up/down/Tab scroll") } else { "" };
    let time = data.now.wall.strftime("%H:%M:%S").to_string();
    let watched = short(data.now.boot.since(seen.start));
    let rights = [
        format!("watching for {watched}  {time}{scroll}  q quits "),
        format!("{time}{scroll}  q quits "),
        format!("{time}  q quits "),
        "q quits ".to_owned(),
    ];
    let right = rights.into_iter().find(|right| width(&left) + 2 + width(right) <= room).unwrap_or_default();
    let left = cut_off(&left, room.saturating_sub(width(&right)), look.dots());
    let gap = " ".repeat(room.saturating_sub(width(&left) + width(&right)));
    Line::styled(left + &gap + &right, ScreenLook::reversed())
}

/// Returns the line with the leader and the remaining lease of its key, shortened to fit.
pub(super) fn leader(data: &ScreenData<'_>, room: u16) -> Line<'static> {
    let (seen, look, now) = (data.seen, data.look, data.now.boot);
    let silent = seen.ill_for(EventKind::EtcdReachable, "", now);
    let who = match (&seen.view().leader, silent) {
        (None, None) => Span::raw("not seen yet"),
        (None, Some(_)) => Span::styled("unknown", look.tone(Tone::Bad)),
        (Some(None), _) => {
            let since = seen.ill_for(EventKind::LeaderKey, "", now);
            let since = since.map(|since| format!(" for {}", short(since))).unwrap_or_default();
            Span::styled(format!("NONE{since}"), look.tone(Tone::Alarm))
        }
        (Some(Some(holder)), _) => Span::styled(look.words(holder).into_owned(), ScreenLook::bold()),
    };
    let mut rest = Vec::new();
    if let Some(silent) = silent {
        let words = format!("etcd: no answer for {}; the leader may have changed", short(silent));
        rest.push(Span::styled(words, look.tone(Tone::Bad)));
    } else if let Some(lease) = seen.lease() {
        rest.push(Span::raw(format!("key lives {} of {} s", lease.left_s, lease.granted_s)));
    }
    if seen.view().list.as_ref().is_some_and(|list| list.paused) {
        rest.push(Span::styled("MAINTENANCE MODE", look.tone(Tone::Change)));
    }
    if silent.is_none() && seen.view().etcd == Some(true) {
        rest.push(Span::raw("etcd answers"));
    }
    let mut line = Line::from(vec![Span::raw("Leader: "), who]);
    for span in rest {
        if line.width() + 3 + span.width() > usize::from(room) && line.spans.len() > 2 {
            break;
        }
        line.push_span("   ");
        line.push_span(span);
    }
    line
}

/// Says that the cluster is healthy, or lists its problems, one on each line.
pub(super) fn state(data: &ScreenData<'_>, room: usize) -> Vec<Line<'static>> {
    let (seen, look, now) = (data.seen, data.look, data.now.boot);
    let mut lines = Vec::new();
    let mut say = |text: String, tone| {
        let wrapped = wrap(&look.words(&text), room, look.dots());
        lines.extend(wrapped.into_iter().map(|text| Line::styled(text, look.tone(tone))));
    };
    if let Some(since) = seen.gone {
        let since = short(now.since(since));
        say(format!("NO CLUSTER for {since}: waiting for it; below is what was seen last"), Tone::Alarm);
        return lines;
    }
    // Agents on the nodes see this, also while no host watches the cluster from outside.
    let writable = seen.view().writable();
    if writable.len() > 1 {
        say(format!("TWO WRITABLE PRIMARIES: {}", writable.join(" and ")), Tone::Alarm);
    }
    if let Some((since, why)) = &seen.blind {
        let since = short(now.since(*since));
        say(format!("NOT SEEN from outside for {since}: {why}; below is what was seen last"), Tone::Alarm);
        return lines;
    }
    if let Some(silent) = seen.ill_for(EventKind::Trouble, "", now) {
        say(format!("HAProxy: no answer for {}; its servers are as last seen", short(silent)), Tone::Bad);
    }
    let mut lacks = seen.lacks();
    // The screen already shows two writable nodes more prominently. Before etcd has answered, the leader is unknown.
    lacks.retain(|lack| !lack.ends_with("are writable"));
    if seen.view().leader.is_none() {
        lacks.retain(|lack| lack != "no node holds the leader key");
    }
    if seen.is_first_look(now) {
        say("Looking at the cluster for the first time".to_owned(), Tone::Step);
    } else if seen.lacks().is_empty() {
        say("Healthy: every node takes part".to_owned(), Tone::Good);
    } else {
        for lack in lacks {
            say(format!("Unwell: {lack}"), Tone::Bad);
        }
    }
    lines
}

/// Wraps a sentence to `room` columns, and indents all lines but the first.
fn wrap(text: &str, room: usize, dots: &str) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        match lines.last_mut() {
            Some(line) if width(line) + 1 + width(word) <= room => line.extend([" ", word]),
            Some(_) => lines.push(cut_off(&format!("  {word}"), room, dots)),
            None => lines.push(cut_off(word, room, dots)),
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sentences_are_wrapped() {
        for (room, expected) in [
            (30, vec!["Unwell: pg1 is very slow"]),
            (12, vec!["Unwell: pg1", "  is very", "  slow"]),
            (5, vec!["Unw..", "  pg1", "  is", "  v..", "  s.."]),
        ] {
            assert_eq!(wrap("Unwell: pg1 is very slow", room, ".."), expected);
        }
        assert!(wrap("", 10, "..").is_empty());
    }
}
