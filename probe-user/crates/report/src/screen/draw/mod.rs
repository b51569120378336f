//! Draws the whole screen.

mod changes;
mod columns;
mod cuts;
mod head;
mod nodes;
pub(crate) mod roles;

use ratatui::{
    Frame,
    layout::{Constraint, Layout, Rect},
    text::Line,
};

pub(crate) use columns::{Cell, CellData, Column};

use super::{ClusterState, Now, Pane, ScreenLook, ScrollState, words};

/// The input of the functions that draw.
pub(crate) struct ScreenData<'a> {
    pub(crate) seen: &'a ClusterState,
    pub(crate) look: ScreenLook,
    pub(crate) now: &'a Now,
}

/// Draws everything into the frame. Moves `scroll` back if it has scrolled beyond the end.
pub fn draw(
    frame: &mut Frame<'_>,
    seen: &ClusterState,
    look: ScreenLook,
    scroll: &mut ScrollState,
    now: &Now,
) {
    let area = frame.area();
    let data = ScreenData { seen, look, now };
    if area.width < LEAST.0 || area.height < LEAST.1 {
        return too_small(frame, &data);
    }
    let (state, rows) = (head::state(&data, usize::from(area.width)), seen.cut_rows());
    let names = seen.nodes();
    let panes = panes(area.height, state.len(), names.len(), rows.len());
    let title = u16::from(panes.roomy);
    let lines = |count: usize| Constraint::Length(u16::try_from(count).unwrap_or(u16::MAX));
    let parts: [Rect; 10] = Layout::vertical([
        lines(1),
        lines(1),
        lines(panes.state),
        Constraint::Length(title),
        lines(1 + panes.nodes),
        Constraint::Length(title),
        lines(panes.cuts),
        Constraint::Length(title),
        Constraint::Length(title),
        Constraint::Fill(1),
    ])
    .areas(area);
    let [title, leader, lacking, nodes_title, nodes, cuts_title, cuts, writes, changes_title, changes] =
        parts;

    let first = scroll.first(Pane::Nodes, names.len(), panes.nodes);
    let names_shown = &names[first..(first + panes.nodes).min(names.len())];
    put(frame, nodes, nodes::lines(&data, nodes.width, names_shown));
    let first = scroll.first(Pane::Cuts, rows.len(), panes.cuts);
    let rows_shown = &rows[first..(first + panes.cuts).min(rows.len())];
    put(frame, cuts, cuts::lines(&data, cuts.width, rows_shown));
    let first = scroll.first(Pane::Changes, seen.changes.kept.len(), panes.changes);
    put(frame, changes, changes::lines(&data, changes, first));

    frame.render_widget(head::title(&data, scroll, area.width), title);
    frame.render_widget(head::leader(&data, area.width), leader);
    put(frame, lacking, shown(state, panes.state, data.look, usize::from(area.width)));
    if panes.roomy {
        let heading = |name: &str, pane| heading(look, scroll, name, pane, area.width);
        frame.render_widget(heading("Nodes", Pane::Nodes), nodes_title);
        frame.render_widget(heading(&cuts::title(&data), Pane::Cuts), cuts_title);
        frame.render_widget(changes::writes(&data), writes);
        frame.render_widget(heading("Changes", Pane::Changes), changes_title);
    }
}

/// Keeps `room` lines. If there are more, the last line shows how many.
fn shown(mut lines: Vec<Line<'static>>, room: usize, look: ScreenLook, width: usize) -> Vec<Line<'static>> {
    if lines.len() > room {
        let more = format!(" (+{} more)", lines.len() - room);
        lines.truncate(room);
        if let Some(last) = lines.last_mut() {
            let fits = width.saturating_sub(words::width(&more));
            let text = words::cut_off(&last.to_string(), fits, look.dots());
            *last = Line::styled(text + &more, last.style);
        }
    }
    lines
}

fn put(frame: &mut Frame<'_>, area: Rect, lines: Vec<Line<'_>>) {
    for (row, line) in area.rows().zip(lines) {
        frame.render_widget(line, row);
    }
}

/// Draws a line with a title, and with the range of visible lines if there are more.
fn heading(look: ScreenLook, scroll: &ScrollState, name: &str, pane: Pane, width: u16) -> Line<'static> {
    let rule = look.sign("─", "-");
    let keys = if scroll.pane() == pane { look.sign("↑↓", "up/down") } else { "Tab" };
    let shown = scroll.visible(pane).map_or_default(|range| format!("[{range}, {keys}] "));
    let text = format!("{rule}{rule} {name} {shown}");
    let rest = usize::from(width).saturating_sub(words::width(&text));
    Line::styled(text + &rule.repeat(rest), ScreenLook::bold())
}

fn too_small(frame: &mut Frame<'_>, data: &ScreenData<'_>) {
    let area = frame.area();
    let lines = vec![
        head::leader(data, area.width),
        Line::raw(format!("too small: {}x{},", area.width, area.height)),
        Line::raw(format!("needs {}x{}; q quits", LEAST.0, LEAST.1)),
    ];
    put(frame, area, lines);
}

/// The smallest terminal, in columns and lines, that shows more than a sentence.
const LEAST: (u16, u16) = (30, 8);

/// From this height on, parts have titles and a line for the writes.
const ROOMY: usize = 16;

/// The number of lines in each part of the screen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Panes {
    /// The lines for what the cluster lacks.
    state: usize,
    /// The lines for the nodes, without the headings.
    nodes: usize,
    /// The lines for the rules in force, or for the sentence that there are none.
    cuts: usize,
    changes: usize,
    /// Whether there are titles and a line for the writes.
    roomy: bool,
}

/// Divides the height among the parts of the screen.
///
/// Every part first gets one line. Then the nodes, a few changes, the cuts and the problems get more, in this order. The
/// remaining lines go to the changes.
fn panes(height: u16, state: usize, nodes: usize, cuts: usize) -> Panes {
    let height = usize::from(height);
    let roomy = height >= ROOMY;
    // Three lines for the title, the leader and the nodes' headings; then three titles and the line for the writes.
    let fixed = if roomy { 3 + 3 + 1 } else { 3 };
    let mut left = height.saturating_sub(fixed);
    let (mut has, wants) = ([0; 4], [state.max(1), nodes, cuts.max(1), usize::MAX]);
    let [of_state, of_nodes, of_cuts, of_changes] = [0, 1, 2, 3];
    for (part, enough) in [
        (of_state, 1),
        (of_nodes, 1),
        (of_cuts, 1),
        (of_changes, 1),
        (of_nodes, 3),
        (of_changes, 3),
        (of_cuts, 2),
        (of_state, 3),
        (of_nodes, 8),
        (of_changes, 4),
        (of_cuts, 4),
        (of_state, 6),
        (of_nodes, usize::MAX),
        (of_changes, 12),
        (of_cuts, usize::MAX),
        (of_state, usize::MAX),
        (of_changes, usize::MAX),
    ] {
        let more = wants[part].min(enough).saturating_sub(has[part]).min(left);
        has[part] += more;
        left -= more;
    }
    let [state, nodes, cuts, changes] = has;
    Panes { state, nodes, cuts, changes, roomy }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(height: u16, state: usize, nodes: usize, cuts: usize) -> (usize, usize, usize, usize) {
        let panes = panes(height, state, nodes, cuts);
        (panes.state, panes.nodes, panes.cuts, panes.changes)
    }

    #[test]
    fn the_panes_fill_the_whole_height() {
        for height in LEAST.1..200 {
            for (state, nodes, cuts) in [(0, 1, 0), (1, 3, 1), (5, 12, 30), (40, 2, 0)] {
                let panes = panes(height, state, nodes, cuts);
                let fixed = if panes.roomy { 7 } else { 3 };
                let given = panes.state + panes.nodes + panes.cuts + panes.changes;
                assert_eq!(given + fixed, usize::from(height), "{panes:?}");
                assert!(
                    panes.state > 0 && panes.nodes > 0 && panes.cuts > 0 && panes.changes > 0,
                    "{panes:?}"
                );
            }
        }
    }

    #[test]
    fn the_height_is_divided_among_the_panes() {
        for (height, (state, nodes, cuts), expected) in [
            (24, (1, 3, 0), (1, 3, 1, 12)),
            (24, (4, 3, 2), (4, 3, 2, 8)),
            (24, (9, 12, 9), (3, 8, 2, 4)),
            (10, (1, 3, 1), (1, 3, 1, 2)),
            (8, (3, 3, 3), (1, 2, 1, 1)),
            (50, (2, 12, 4), (2, 12, 4, 25)),
        ] {
            assert_eq!(lines(height, state, nodes, cuts), expected, "{height} {state} {nodes} {cuts}");
        }
    }
}
