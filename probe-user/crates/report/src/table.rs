//! Tables for people.

use comfy_table::{ColumnConstraint, ContentArrangement, Row, Table, Width, presets};
use unicode_width::UnicodeWidthStr;

/// Returns a table of these rows, with a line below its headings, within `width` columns.
pub fn ruled<H: Into<Row>, R: Into<Row>>(
    headings: H,
    rows: impl IntoIterator<Item = R>,
    width: u16,
) -> Table {
    let mut table = Table::new();
    table.load_style(presets::UTF8_HORIZONTAL_ONLY).set_header(headings).add_rows(rows);
    fit(&mut table, width);
    table
}

/// Keeps a table within `width` columns. Cells wrap between words, if every word fits.
pub(crate) fn fit(table: &mut Table, width: u16) {
    table.set_content_arrangement(ContentArrangement::Dynamic).set_width(width);
    let mut words = vec![0; table.column_count()];
    for row in table.header().into_iter().chain(table.row_iter()) {
        for (longest, cell) in words.iter_mut().zip(longest_words(row)) {
            *longest = cell.max(*longest);
        }
    }
    // Each column has a space on either side, and there may be borders between the columns.
    let least: usize = words.iter().map(|word| word + 3).sum::<usize>() + 1;
    if least <= usize::from(width) {
        for (column, word) in table.column_iter_mut().zip(words) {
            let room = u16::try_from(word + 2).unwrap_or(u16::MAX);
            column.set_constraint(ColumnConstraint::LowerBoundary(Width::Fixed(room)));
        }
    }
}

fn longest_words(row: &Row) -> impl Iterator<Item = usize> {
    let longest = |text: String| text.split_whitespace().map(UnicodeWidthStr::width).max();
    row.cell_iter().map(move |cell| longest(cell.content()).unwrap_or_default())
}

/// Returns rows as text in columns, within `width`, without borders and without a newline at the end.
pub fn columns<R: Into<Row>>(rows: impl IntoIterator<Item = R>, width: u16) -> String {
    let mut table = Table::new();
    table.load_style(presets::NOTHING).add_rows(rows);
    fit(&mut table, width);
    bare(&table)
}

/// Returns the text of a table without borders, and without spaces around it.
pub(crate) fn bare(table: &Table) -> String {
    let lines: Vec<_> = table.lines().collect();
    let lines = lines.iter().map(|line| line.strip_prefix(' ').unwrap_or(line).trim_end());
    lines.collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn drawn(preset: comfy_table::TableStyle, width: u16) -> String {
        let mut table = Table::new();
        table.load_style(preset).set_header(["what", "seen"]);
        table.add_row(["a-long-name", "some words that take their room and more"]);
        table.add_row(["b", "c"]);
        fit(&mut table, width);
        bare(&table)
    }

    #[test]
    fn cells_wrap_between_words() {
        insta::assert_snapshot!(drawn(presets::NOTHING, 30), @"
        what         seen
        a-long-name  some words that
                     take their room
                     and more
        b            c
        ");
        for (preset, width) in [presets::NOTHING, presets::UTF8_FULL]
            .iter()
            .flat_map(|preset| [12, 20, 30, 79, 200].map(|width| (preset, width)))
        {
            let text = drawn(*preset, width);
            assert!(text.lines().all(|line| line.width() <= usize::from(width)), "{width}:\n{text}");
        }
    }
}
