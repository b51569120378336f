//! The map of the cuts that were tried: a row for each kind of packets, a column for each action.

use std::collections::BTreeSet;

use netsplit_judge::hunt::{CutAction, CutSummary, DIRECTIONS, HuntResult};
use netsplit_model::policy::Direction;

pub(super) const HEADINGS: [&str; 7] =
    ["Ports", "Direction", "Drop", "Reject", "Reset", "Lose half", "Delay"];

pub(super) const LEGEND: &str =
    "Each field has the runs that did harm, of all runs with such a cut, and their worst result.";

/// Returns the rows that have a cut that was tried.
pub(super) fn rows(result: &HuntResult) -> Vec<[String; 7]> {
    let mut rows = Vec::new();
    for ports in result.map.iter().map(|cell| cell.cut.ports).collect::<BTreeSet<_>>() {
        for way in DIRECTIONS {
            let here: Vec<_> =
                result.map.iter().filter(|cell| cell.cut.ports == ports && cell.cut.way == way).collect();
            if here.is_empty() {
                continue;
            }
            let [drop, reject, reset, lose, delay] = CutAction::ALL.map(|action| field(&here, action));
            rows.push([ports.name().to_owned(), direction(way).to_owned(), drop, reject, reset, lose, delay]);
        }
    }
    rows
}

fn field(cells: &[&CutSummary], action: CutAction) -> String {
    let cells = || cells.iter().filter(|cell| cell.cut.action == action);
    let (hurt, ran) = cells().fold((0, 0), |(hurt, ran), cell| (hurt + cell.hurt, ran + cell.ran));
    match cells().filter_map(|cell| cell.worst).min() {
        _ if ran == 0 => "–".to_owned(),
        Some(worst) => format!("{hurt}/{ran} {worst}"),
        None => format!("0/{ran}"),
    }
}

fn direction(way: Direction) -> &'static str {
    match way {
        Direction::Both => "both ways",
        Direction::In => "to the node",
        Direction::Out => "from the node",
    }
}
