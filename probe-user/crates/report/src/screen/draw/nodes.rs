//! Draws the table of nodes.

use ratatui::{
    style::Style,
    text::{Line, Span},
};

use super::{
    ScreenData, ScreenLook,
    columns::{CellData, Column, GAP, SIGN, columns},
    words::{cut_off, width},
};

/// Returns a line of headings, then one line for each of these nodes.
pub(super) fn lines(data: &ScreenData<'_>, room: u16, shown: &[String]) -> Vec<Line<'static>> {
    let room = usize::from(room);
    let longest = data.seen.nodes().iter().map(|name| width(&data.look.words(name))).max().unwrap_or(0);
    let columns = columns(data.seen.cluster(), room, longest);
    let mut headings = " ".repeat(SIGN);
    for column in &columns {
        headings += &pad(&column.title, column.width + GAP);
    }
    let mut lines = vec![Line::styled(headings.trim_end().to_owned(), Style::new())];
    lines.extend(shown.iter().map(|node| row(data, node, &columns)));
    lines
}

fn row(data: &ScreenData<'_>, node: &str, columns: &[Column]) -> Line<'static> {
    let (view, look) = (data.seen.view(), data.look);
    let leads = view.holder() == Some(node);
    let style = if leads { ScreenLook::bold() } else { Style::new() };
    let sign = if leads { look.sign("★", "*") } else { " " };
    let mut spans = vec![Span::styled(pad(sign, SIGN), style)];
    for column in columns {
        let (text, tone) = (column.cell)(&CellData { data, node, room: column.width });
        let text = cut_off(&look.words(&text), column.width, look.dots());
        spans.push(Span::styled(pad(&text, column.width + GAP), tone.map_or(style, |tone| look.tone(tone))));
    }
    Line::from(spans)
}

/// Adds spaces up to `room` columns.
pub(super) fn pad(text: &str, room: usize) -> String {
    text.to_owned() + &" ".repeat(room.saturating_sub(width(text)))
}
