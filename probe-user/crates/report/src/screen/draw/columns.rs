//! Selects the columns that fit into the table of nodes.

use super::{
    ScreenData,
    words::{cut_off, short, shorten, width},
};
use crate::{Tone, screen::system};
use netsplit_protocol::events::EventKind;
use netsplit_spec::cluster::Inventory;

/// A cell's text, and its tone if it needs emphasis.
pub(crate) type Cell = (String, Option<Tone>);

/// The input of the functions that fill a cell.
pub(crate) struct CellData<'a> {
    pub(crate) data: &'a ScreenData<'a>,
    pub(crate) node: &'a str,
    /// The width of the column.
    pub(crate) room: usize,
}

impl CellData<'_> {
    pub(crate) fn nothing(&self) -> Cell {
        (self.data.look.none().to_owned(), None)
    }

    pub(crate) fn unknown() -> Cell {
        ("?".to_owned(), None)
    }

    /// Returns the words, and how long the node has been ill by events of this kind.
    pub(crate) fn ill(&self, kind: EventKind, words: &str) -> Cell {
        let since = self.data.seen.ill_for(kind, self.node, self.data.now.boot);
        let since = since.map_or_default(|since| format!(" {}", short(since)));
        let words = cut_off(words, self.room.saturating_sub(width(&since)), self.data.look.dots());
        (words + &since, Some(Tone::Bad))
    }
}

/// A column of the table of nodes.
pub(crate) struct Column {
    pub(super) title: String,
    pub(super) width: usize,
    /// The column with the lowest priority is left out first.
    priority: u8,
    /// Whether the column also takes the room that the others leave.
    grows: bool,
    pub(super) cell: Box<dyn Fn(&CellData<'_>) -> Cell>,
}

impl Column {
    pub(crate) fn new(
        title: &str,
        width: usize,
        priority: u8,
        cell: impl Fn(&CellData<'_>) -> Cell + 'static,
    ) -> Self {
        Self { title: title.to_owned(), width, priority, grows: false, cell: Box::new(cell) }
    }

    pub(super) fn growing(self) -> Self {
        Self { grows: true, ..self }
    }
}

/// From this width on, a column may be wider.
const WIDE: usize = 110;

/// The widths of the leader's sign and of the gap between columns.
pub(super) const SIGN: usize = 2;
pub(super) const GAP: usize = 1;

/// Returns the columns that fit. They depend on the cluster, the screen's width and the longest name, not on the content, so the columns
/// do not jump.
pub(super) fn columns(cluster: &Inventory, room: usize, longest_name: usize) -> Vec<Column> {
    // A name takes at most half of the line.
    let name = Column::new("node", longest_name.clamp(4, (room / 2).max(4)), u8::MAX, |at| {
        (shorten(&at.data.look.words(at.node), at.room, at.data.look.dots()), None)
    });
    let mut columns: Vec<_> = [name].into_iter().chain(system::columns(cluster, room >= WIDE)).collect();
    while total(&columns) > room && columns.len() > 1 {
        // Of equal columns, the last one goes first.
        let least = columns.iter().enumerate().rev().min_by_key(|(_, column)| column.priority);
        columns.remove(least.map_or(0, |(place, _)| place));
    }
    let left = room.saturating_sub(total(&columns));
    if let Some(column) = columns.iter_mut().find(|column| column.grows) {
        column.width += left;
    }
    columns
}

fn total(columns: &[Column]) -> usize {
    SIGN + columns.iter().map(|column| column.width + GAP).sum::<usize>() - GAP
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_spec::cluster::Timings;

    fn columns(room: usize, name: usize) -> Vec<Column> {
        super::columns(&Inventory::new("main", Timings::FAST, Vec::new()), room, name)
    }

    #[test]
    fn the_least_important_columns_are_left_out_first() {
        let titles = |room, name| {
            columns(room, name).into_iter().map(|column| column.title).collect::<Vec<_>>().join(" ")
        };
        for (room, name, expected) in [
            (160, 3, "node role state TL lag PostgreSQL PG port REST API HAProxy"),
            (100, 3, "node role state TL lag PostgreSQL PG port REST API HAProxy"),
            (80, 3, "node role lag PostgreSQL PG port REST API HAProxy"),
            (80, 9, "node role lag PostgreSQL PG port REST API HAProxy"),
            (80, 24, "node role lag PostgreSQL REST API HAProxy"),
            (40, 3, "node role lag PostgreSQL"),
            (30, 24, "node role"),
        ] {
            assert_eq!(titles(room, name), expected, "{room} {name}");
        }
    }

    #[test]
    fn the_columns_always_fit_the_width() {
        for room in 30..300 {
            for name in [1, 3, 20, 200] {
                assert!(total(&columns(room, name)) <= room, "{room} {name}");
            }
        }
    }
}
