//! The scroll positions that the operator has set with keys.

/// A part of the screen that can have more lines than it shows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Pane {
    Nodes,
    Cuts,
    #[default]
    Changes,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScrollBy {
    Up,
    Down,
    PageUp,
    PageDown,
    First,
    Last,
}

/// The pane that the keys scroll, and the position of each pane.
#[derive(Debug, Default)]
pub struct ScrollState {
    pane: Pane,
    panes: [Scroll; 3],
}

/// The position of one pane. Offsets count from its default position: the top, or for the changes the end.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Scroll {
    offset: usize,
    /// How many lines there were, and how many of them were shown.
    lines: usize,
    room: usize,
}

impl ScrollState {
    pub(super) fn pane(&self) -> Pane {
        self.pane
    }

    /// Selects the next pane that has hidden lines.
    pub fn next(&mut self) {
        for _ in 0..3 {
            self.pane = match self.pane {
                Pane::Nodes => Pane::Cuts,
                Pane::Cuts => Pane::Changes,
                Pane::Changes => Pane::Nodes,
            };
            if self.hides(self.pane) {
                return;
            }
        }
        self.pane = Pane::Changes;
    }

    pub fn go(&mut self, by: ScrollBy) {
        let backwards = self.pane == Pane::Changes;
        let scroll = &mut self.panes[self.pane as usize];
        let (most, page) = (scroll.lines.saturating_sub(scroll.room), scroll.room.max(1));
        let (back, on) = match by {
            ScrollBy::Up => (1, 0),
            ScrollBy::Down => (0, 1),
            ScrollBy::PageUp => (page, 0),
            ScrollBy::PageDown => (0, page),
            ScrollBy::First => (most, 0),
            ScrollBy::Last => (0, most),
        };
        let (back, on) = if backwards { (on, back) } else { (back, on) };
        scroll.offset = (scroll.offset.saturating_sub(back) + on).min(most);
    }

    /// Adjusts the position after new lines at the end of the changes, so that a scrolled pane keeps showing the same lines.
    pub fn grew(&mut self, lines: usize) {
        let scroll = &mut self.panes[Pane::Changes as usize];
        if scroll.offset > 0 {
            scroll.offset += lines;
            scroll.lines += lines;
        }
    }

    /// Returns whether a pane has hidden lines.
    pub(super) fn hides(&self, pane: Pane) -> bool {
        let scroll = self.panes[pane as usize];
        scroll.lines > scroll.room
    }

    /// Returns the first line to show, for a pane with `lines` lines and room for `room`.
    pub(super) fn first(&mut self, pane: Pane, lines: usize, room: usize) -> usize {
        let scroll = &mut self.panes[pane as usize];
        *scroll = Scroll { offset: scroll.offset.min(lines.saturating_sub(room)), lines, room };
        self.top(pane)
    }

    /// Describes the visible lines of a pane that hides some, such as `1-8 of 12`.
    pub(super) fn visible(&self, pane: Pane) -> Option<String> {
        let (Scroll { lines, room, .. }, top) = (self.panes[pane as usize], self.top(pane));
        self.hides(pane).then(|| format!("{}-{} of {lines}", top + 1, top + room))
    }

    fn top(&self, pane: Pane) -> usize {
        let Scroll { offset, lines, room } = self.panes[pane as usize];
        if pane == Pane::Changes { lines.saturating_sub(room + offset) } else { offset }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_stay_at_their_end_until_moved() {
        let mut scroll = ScrollState::default();
        assert_eq!(scroll.first(Pane::Changes, 5, 10), 0);
        assert_eq!(scroll.first(Pane::Changes, 25, 10), 15);
        scroll.go(ScrollBy::Up);
        assert_eq!(scroll.first(Pane::Changes, 25, 10), 14);
        scroll.grew(3);
        assert_eq!(scroll.first(Pane::Changes, 28, 10), 14, "the same lines");
        for (by, first) in [
            (ScrollBy::PageUp, 4),
            (ScrollBy::PageUp, 0),
            (ScrollBy::Up, 0),
            (ScrollBy::Down, 1),
            (ScrollBy::Last, 18),
            (ScrollBy::Down, 18),
            (ScrollBy::First, 0),
        ] {
            scroll.go(by);
            assert_eq!(scroll.first(Pane::Changes, 28, 10), first, "{by:?}");
        }
    }

    #[test]
    fn only_panes_with_hidden_lines_can_be_selected() {
        let mut scroll = ScrollState::default();
        scroll.first(Pane::Nodes, 12, 5);
        scroll.first(Pane::Cuts, 2, 2);
        scroll.first(Pane::Changes, 2, 5);
        scroll.next();
        assert_eq!(scroll.pane(), Pane::Nodes);
        scroll.go(ScrollBy::PageDown);
        assert_eq!(scroll.first(Pane::Nodes, 12, 5), 5);
        scroll.go(ScrollBy::Last);
        assert_eq!(scroll.first(Pane::Nodes, 12, 5), 7);
        // The terminal grew, so no line is hidden, and the pane is back at its default position.
        assert_eq!(scroll.first(Pane::Nodes, 12, 20), 0);
        scroll.next();
        assert_eq!(scroll.pane(), Pane::Changes);
    }
}
