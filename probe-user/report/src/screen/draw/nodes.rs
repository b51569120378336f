//! Draws the table of nodes.

use ratatui::{
    style::Style,
    text::{Line, Span},
};

use super::{
    ScreenData, ScreenLook,
    columns::{Column, GAP, SIGN, columns},
    words::{bytes, cut_off, short, shorten, width},
};
use crate::Tone;
use netsplit_model::events::{EventKind, PortState, RestState};

/// Returns a line of headings, then one line for each of these nodes.
pub(super) fn lines(data: &ScreenData<'_>, room: u16, shown: &[String]) -> Vec<Line<'static>> {
    let room = usize::from(room);
    let longest = data.seen.nodes().iter().map(|name| width(&data.look.words(name))).max().unwrap_or(0);
    let columns = columns(room, longest);
    let mut headings = " ".repeat(SIGN);
    for (_, title, width) in &columns {
        headings += &pad(title, *width + GAP);
    }
    let mut lines = vec![Line::styled(headings.trim_end().to_owned(), Style::new())];
    lines.extend(shown.iter().map(|node| row(data, node, &columns)));
    lines
}

fn row(data: &ScreenData<'_>, node: &str, columns: &[(Column, &str, usize)]) -> Line<'static> {
    let (view, look) = (data.seen.view(), data.look);
    let leads = view.holder() == Some(node);
    let style = if leads { ScreenLook::bold() } else { Style::new() };
    let sign = if leads { look.sign("★", "*") } else { " " };
    let mut spans = vec![Span::styled(pad(sign, SIGN), style)];
    for (column, _, room) in columns {
        let (text, tone) = cell(data, node, *column, *room);
        let text = match column {
            Column::Node => shorten(&look.words(&text), *room, look.dots()),
            _ => cut_off(&look.words(&text), *room, look.dots()),
        };
        spans.push(Span::styled(pad(&text, *room + GAP), tone.map_or(style, |tone| look.tone(tone))));
    }
    Line::from(spans)
}

/// Returns a cell's text, and its tone if it needs emphasis.
fn cell(data: &ScreenData<'_>, node: &str, column: Column, room: usize) -> (String, Option<Tone>) {
    let (seen, view, now) = (data.seen, data.seen.view(), data.now.boot);
    let nothing = || (data.look.none().to_owned(), None);
    let unknown = || ("?".to_owned(), None);
    let ill = |kind, words: &str| {
        let since = seen.ill_for(kind, node, now).map(|since| format!(" {}", short(since)));
        let since = since.unwrap_or_default();
        let words = cut_off(words, room.saturating_sub(width(&since)), data.look.dots());
        (words + &since, Some(Tone::Bad))
    };
    match column {
        Column::Node => (node.to_owned(), None),
        Column::Role => match &view.list {
            None => unknown(),
            Some(list) => list
                .members
                .get(node)
                .map_or_else(|| ("gone".to_owned(), Some(Tone::Bad)), |member| (role(&member.role), None)),
        },
        Column::State => match view.list.as_ref().and_then(|list| list.members.get(node)) {
            Some(member) if ["running", "streaming"].contains(&member.state.as_str()) => {
                (member.state.clone(), None)
            }
            Some(member) => (member.state.clone(), Some(Tone::Bad)),
            None => nothing(),
        },
        Column::Timeline => match view.inside_now(node) {
            Some(Some(inside)) => (inside.timeline.to_string(), None),
            _ => nothing(),
        },
        Column::Lag => match (view.inside_now(node), seen.lag(node, now)) {
            // A writable node is not a standby, so it has no lag. The leader of a standby cluster has none within its cluster.
            (Some(Some(inside)), _) if !inside.in_recovery || seen.primary().as_deref() == Some(node) => {
                nothing()
            }
            (_, Some(lag)) => (bytes(lag), None),
            _ => unknown(),
        },
        Column::Postgres => match view.inside_now(node) {
            None => unknown(),
            Some(None) => ill(EventKind::Inside, "silent"),
            // Raise an alarm if another node is writable, too.
            Some(Some(inside)) if inside.writable() => {
                let alarm = (view.writable().len() > 1).then_some(Tone::Alarm);
                ("writable".to_owned(), alarm)
            }
            Some(Some(_)) => ("read-only".to_owned(), None),
        },
        Column::Rest => match view.rest.get(node) {
            None => unknown(),
            Some(RestState::Silent(port)) => ill(EventKind::Rest, &port.to_string()),
            Some(rest @ RestState::Answers { status, role, .. }) => {
                let words = [rest.to_string(), format!("{status} {role}"), status.to_string()];
                let fits = words.iter().find(|words| width(words) <= room);
                (fits.unwrap_or(&words[2]).clone(), (*status != 200).then_some(Tone::Bad))
            }
        },
        Column::Port => match view.ports.get(node) {
            None => unknown(),
            Some(PortState::Accepts) => ("accepts".to_owned(), None),
            Some(port) => ill(EventKind::Port, &port.to_string()),
        },
        Column::Haproxy => haproxy(data, node)
            .unwrap_or_else(|| if seen.cluster.haproxy.is_some() { unknown() } else { nothing() }),
    }
}

/// Lists the proxies in which a node is UP; `None` if the node is not in `HAProxy`.
fn haproxy(data: &ScreenData<'_>, node: &str) -> Option<(String, Option<Tone>)> {
    let (seen, now) = (data.seen, data.now.boot);
    let of_node = || seen.view().servers.iter().filter(|((name, _), _)| name == node);
    of_node().next()?;
    let up: Vec<_> = of_node().filter(|(_, server)| server.is_up()).map(|((_, proxy), _)| proxy).collect();
    Some(match up.as_slice() {
        [] => {
            let since = seen.ill_for(EventKind::Server, node, now).map(short).unwrap_or_default();
            (format!("DOWN {since}").trim_end().to_owned(), Some(Tone::Bad))
        }
        [proxy] => (format!("{proxy} UP"), None),
        [_, _] => ("both UP".to_owned(), None),
        several => (format!("{} UP", several.len()), None),
    })
}

/// Shortens Patroni's roles to eight letters.
fn role(role: &str) -> String {
    match role {
        "sync_standby" => "sync",
        "quorum_standby" => "quorum",
        "standby_leader" => "st.lead",
        other => other,
    }
    .to_owned()
}

/// Adds spaces up to `room` columns.
pub(super) fn pad(text: &str, room: usize) -> String {
    text.to_owned() + &" ".repeat(room.saturating_sub(width(text)))
}
