//! Draws the changes and the state of the client's writes.

use ratatui::{
    layout::Rect,
    style::Style,
    text::{Line, Span},
};

use super::{
    ScreenData,
    nodes::pad,
    words::{count, cut_off, short, shorten, width},
};
use crate::{Tone, screen::changes::ChangeRow};

/// The longest subject that is shown in full.
const SUBJECT: usize = 20;

/// Returns the changes that fit into the area, beginning with number `first`.
pub(super) fn lines(data: &ScreenData<'_>, area: Rect, first: usize) -> Vec<Line<'static>> {
    let changes = &data.seen.changes.kept;
    if changes.is_empty() {
        return vec![Line::raw("none since the watch began")];
    }
    let shown: Vec<&ChangeRow> = changes.iter().skip(first).take(usize::from(area.height)).collect();
    let look = data.look;
    let subject = shown.iter().map(|change| width(&look.words(&change.subject))).max().unwrap_or(0);
    let subject = subject.clamp(7, SUBJECT);
    shown.into_iter().map(|change| line(data, change, subject, area.width)).collect()
}

fn line(data: &ScreenData<'_>, change: &ChangeRow, subject: usize, room: u16) -> Line<'static> {
    let look = data.look;
    let time = data.now.wall_of(change.at).strftime("%H:%M:%S").to_string();
    let sign = pad(look.tone_sign(change.tone), 1);
    let about = pad(&shorten(&look.words(&change.subject), subject, look.dots()), subject);
    let head = format!("{time} {sign} {about}  ");
    let text =
        cut_off(&look.words(&change.text), usize::from(room).saturating_sub(width(&head)), look.dots());
    let tone = look.tone(change.tone);
    Line::from(vec![
        Span::raw(format!("{time} ")),
        Span::styled(sign, tone),
        Span::raw(format!(" {about}  ")),
        Span::styled(text, if matches!(change.tone, Tone::Alarm | Tone::Cut) { tone } else { Style::new() }),
    ])
}

/// Describes the client's writes, or says why there are none.
pub(super) fn writes(data: &ScreenData<'_>) -> Line<'static> {
    let (seen, look, now) = (data.seen, data.look, data.now.boot);
    let writes = &seen.writes;
    if let Some(why) = seen.cluster.system_facts().and_then(|system| system.why_no_client()) {
        return Line::raw(format!("Writes: none, because {why}"));
    }
    if !seen.has_client {
        return Line::raw("Writes: no write probe (--writes adds one: a client that writes rows)");
    }
    let lost = match writes.unknown {
        0 => String::new(),
        unknown => format!(", {} with an unknown result", count(unknown)),
    };
    let counts =
        format!("{} acknowledged, {} failed{lost}", count(writes.acknowledged), count(writes.failed));
    if let Some(pause) = writes.stopped(now) {
        return Line::styled(
            format!("Writes: STOPPED for {}   {counts}", short(pause)),
            look.tone(Tone::Bad),
        );
    }
    if writes.last.is_none() {
        let why = writes.error.as_ref().map_or_default(|why| format!(": {}", look.words(why)));
        return Line::raw(format!("Writes: none acknowledged yet{why}"));
    }
    let (rate, took) = (writes.rate(now), writes.took.as_millis());
    Line::raw(format!("Writes: {rate:.1} a second, the last in {took} ms   {counts}"))
}
