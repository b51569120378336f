//! Draws the first lines: the watched cluster, its leader, and its problems.

use ratatui::text::{Line, Span};

use super::{
    Pane, ScreenData, ScreenLook, ScrollState,
    words::{cut_off, short, width},
};
use crate::{Tone, kubernetes, screen::system};
use netsplit_history::PrimaryMark;

/// Returns the line with the cluster, the time and the keys.
pub(super) fn title(data: &ScreenData<'_>, scroll: &ScrollState, room: u16) -> Line<'static> {
    let (seen, look) = (data.seen, data.look);
    let room = usize::from(room);
    let lab = seen.cluster.lab.as_ref().map_or_default(|lab| format!(" of lab {}", lab.name));
    let is_unnamed = seen.cluster.profile().unwatched.is_some();
    let name = if is_unnamed { "without a name" } else { seen.cluster.name() };
    let left = look.words(&format!(" netsplit watch: cluster {name}{lab}")).into_owned();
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

/// Returns the line with the leader and what the system says of it, shortened to fit.
pub(super) fn leader(data: &ScreenData<'_>, room: u16) -> Line<'static> {
    let (seen, look, now) = (data.seen, data.look, data.now.boot);
    if let Some(why) = seen.cluster.why_no_roles() {
        return Line::raw(format!("Leader: unknown, because {why}"));
    }
    let of_groups = seen.views().filter_map(|(name, view)| {
        let who = match view.holder() {
            Some(node) if view.roles.is_peer(node) => "(peers)",
            holder => holder.unwrap_or(look.sign("–", "-")),
        };
        Some(format!("{} {who}", name?))
    });
    if let Some(all) = of_groups.reduce(|one, other| format!("{one}, {other}")) {
        return Line::raw(cut_off(&look.words(&format!("Leaders: {all}")), room.into(), look.dots()));
    }
    if let Some(peers) = seen.peers() {
        return Line::raw(cut_off(&look.words(&format!("Peers: {peers}")), room.into(), look.dots()));
    }
    let who = match (seen.leader(), system::is_leader_hidden(data) || !seen.view().roles.is_empty()) {
        (None, false) => Span::raw("not seen yet"),
        (None, true) => Span::styled("unknown", look.tone(Tone::Bad)),
        (Some(None), _) => {
            let since = seen.leaderless.map_or_default(|since| format!(" for {}", short(now.since(since))));
            Span::styled(format!("NONE{since}"), look.tone(Tone::Alarm))
        }
        (Some(Some(holder)), _) => Span::styled(look.words(holder).into_owned(), ScreenLook::bold()),
    };
    let mut line = Line::from(vec![Span::raw("Leader: "), who]);
    for span in system::beside_leader(data) {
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
    for writable in seen.in_any_group(|view| {
        Vec::from_iter(Some(view.writable()).filter(|it| it.len() > 1).map(|it| it.join(" and ")))
    }) {
        say(format!("TWO WRITABLE PRIMARIES: {writable}"), Tone::Alarm);
    }
    let of_pods = &seen.view().kubernetes;
    for mark in PrimaryMark::ALL {
        if let Some(nodes) = of_pods.marked(mark).filter(|nodes| nodes.len() > 1) {
            say(kubernetes::alarm(mark, &nodes.join(" and ")), Tone::Alarm);
        }
    }
    if !seen.cluster.pods().is_empty() && of_pods.pods.is_empty() && !seen.is_first_look(now) {
        say("Kubernetes: the pods and their labels are unknown".to_owned(), Tone::Bad);
    } else if let Some(line) = kubernetes::in_a_line(of_pods) {
        say(line, Tone::Step);
    }
    if let Some((since, why)) = &seen.blind {
        let since = short(now.since(*since));
        say(format!("NOT SEEN from outside for {since}: {why}; below is what was seen last"), Tone::Alarm);
        return lines;
    }
    if let Some(silence) = seen.own.silence(now) {
        say(silence, Tone::Bad);
    }
    if seen.is_first_look(now) {
        say("Looking at the cluster for the first time".to_owned(), Tone::Step);
    } else if seen.lacks().is_empty() && seen.cluster.why_no_roles().is_some() {
        say("Whether the cluster is healthy is unknown".to_owned(), Tone::Step);
    } else if seen.lacks().is_empty() {
        say("Healthy: every node takes part".to_owned(), Tone::Good);
    } else {
        for lack in seen.in_any_group(|view| view.lacks_for_a_live_view(&seen.cluster.names())) {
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
