//! The report of a hunt on a terminal.

use super::{BUSY_S, FINDS, map, summary, times, unjudged, worst};
use crate::{
    Paint,
    figures::in_terminal,
    table::ruled,
    text::{capitalised, trimmed},
};
use netsplit_judge::{
    hunt::{Find, HuntResult},
    verdict::figures::{lost_elsewhere, rows, stranded_places},
};

/// With this many findings, the summary fits one screen.
const MOST_FINDS: usize = 4;

/// Returns the report for a terminal. Its table is at most `width` columns wide.
pub fn terminal(result: &HuntResult, paint: Paint, width: u16) -> String {
    let mut lines = findings(result, paint, usize::MAX);
    if !result.finds.is_empty() {
        lines.push(String::new());
        lines.extend(in_terminal(&worst(result), paint));
    }
    lines.extend([String::new(), paint.bold("Cuts that were tried: runs that did harm, of all runs")]);
    lines.push(ruled(map::headings(result), map::rows(result), width).trim_fmt());
    lines.extend(summary(result).split_off(1));
    trimmed(lines)
}

/// Returns only the worst findings, and the warnings.
#[doc(hidden)]
pub fn closing(result: &HuntResult, paint: Paint) -> String {
    let mut lines = findings(result, paint, MOST_FINDS);
    lines.extend(unjudged(result));
    if result.pause_s > Some(BUSY_S) {
        lines.push(
            "Writes paused even without a fault, so the machine is too busy: use fewer `--labs`.".to_owned(),
        );
    }
    trimmed(lines)
}

fn findings(result: &HuntResult, paint: Paint, most: usize) -> Vec<String> {
    let mut lines = vec![summary(result).swap_remove(0)];
    if result.finds.is_empty() {
        lines.push("That says nothing about the faults that were not tried.".to_owned());
        return lines;
    }
    lines.push(String::new());
    lines.extend(result.finds.iter().take(most).flat_map(|find| finding(find, paint)));
    let others: Vec<_> = result.finds.iter().skip(most).map(|find| find.id.as_str()).collect();
    if !others.is_empty() {
        lines.push(format!("Also found: {}.", others.join(", ")));
    }
    lines.push(format!(
        "The folder `{FINDS}` has a scenario for each. `netsplit run` repeats it, and says why it hurts."
    ));

    lines
}

fn finding(find: &Find, paint: Paint) -> [String; 3] {
    let [outage, lost, split] = rows(&find.figures).map(|row| row.value());
    let elsewhere =
        lost_elsewhere(&find.figures).map(|more| format!(" Besides, {more}.")).unwrap_or_default();
    let whose = if elsewhere.is_empty() { "" } else { " from applications" };
    let partial =
        stranded_places(&find.figures).map(|words| format!(" {}.", capitalised(&words))).unwrap_or_default();
    [
        format!("{}  {}.{partial}", paint.bold(&find.id), find.harm.in_words()),
        format!("    Fault: {}. {}.", find.title, times(find)),
        format!("    Outage {outage}, lost writes {lost}{whose}, split brain {split}.{elsewhere}"),
    ]
}
