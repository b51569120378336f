//! Draws the cuts in force.

use ratatui::text::{Line, Span};

use super::{
    ScreenData,
    nodes::pad,
    words::{count, cut_off, short, shorten, width},
};
use crate::{
    Tone,
    screen::{CutRow, RuleRow},
};

/// From this width on, a row also has the cut's id, its backend and the last hit.
const WIDE: usize = 110;

/// Returns the title above the cuts.
pub(super) fn title(data: &ScreenData<'_>) -> String {
    let cuts = &data.seen.cuts;
    let stale = cuts.stale(data.now.boot).map(|age| format!(", as of {} ago", short(age)));
    let elsewhere = match cuts.elsewhere() {
        0 => String::new(),
        more => format!(", {more} more outside this cluster"),
    };
    format!("Cuts in force{}{elsewhere}", stale.unwrap_or_default())
}

/// Returns one line for each rule, and for each host whose cuts are unknown; or a sentence if there is none.
pub(super) fn lines(data: &ScreenData<'_>, room: u16, shown: &[CutRow]) -> Vec<Line<'static>> {
    let look = data.look;
    let room = usize::from(room);
    if shown.is_empty() {
        let text = if data.seen.cuts.complete() { "no cut is in force" } else { "cuts: not looked at yet" };
        return vec![Line::raw(text)];
    }
    let names =
        shown.iter().filter_map(|row| if let CutRow::Rule(rule) = row { Some(&rule.node) } else { None });
    let node = names.map(|name| width(&look.words(name))).max().unwrap_or(0).min(room / 4);
    let line = |row: &CutRow| match row {
        CutRow::Rule(rule) => line(data, rule, node, room),
        CutRow::Unknown(words) => {
            Line::styled(cut_off(&look.words(words), room, look.dots()), look.tone(Tone::Bad))
        }
    };
    shown.iter().map(line).collect()
}

fn line(data: &ScreenData<'_>, row: &RuleRow, node: usize, room: usize) -> Line<'static> {
    let (look, now) = (data.look, data.now.boot);
    let packets = match row.packets {
        0 => "no packet yet".to_owned(),
        1 => "1 packet".to_owned(),
        many => format!("{} packets", count(many)),
    };
    let last = row.last.map_or_default(|last| format!(", last {} ago", short(now.since(last))));
    let leaks = if row.leaks { "  LEAKS" } else { "" };
    let left = format!("{} left", short(row.deadline.since(now)));
    let tail = if room >= WIDE {
        format!("  {packets}{last}{leaks}  {left}  {} by {}", row.cut, row.backend)
    } else if room >= 60 {
        format!("  {packets}{leaks}  {left}")
    } else {
        format!(" {} pkt{leaks} {left}", count(row.packets))
    };
    let head = format!("{} ", look.tone_sign(Tone::Cut));
    let name = pad(&shorten(&look.words(&row.node), node, look.dots()), node);
    let rest = room.saturating_sub(width(&head) + width(&name) + 1 + width(&tail));
    let rule = pad(&cut_off(&look.words(&row.rule), rest, look.dots()), rest);
    let tone = if row.leaks { Tone::Alarm } else { Tone::Cut };
    Line::from(vec![Span::styled(format!("{head}{name} {rule}"), look.tone(tone)), Span::raw(tail)])
}
