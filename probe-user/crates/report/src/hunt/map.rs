//! The map of the cuts that were tried: a row for each kind of packets, a column for each action.

use std::collections::BTreeSet;

use crate::document::{Block, Table};
use netsplit_run::hunt::{CutAction, CutSummary, DIRECTIONS, HuntResult, kind_in_words};
use netsplit_spec::policy::Direction;

/// Returns the actions that have a column, each with its heading.
fn columns(result: &HuntResult) -> impl Iterator<Item = (CutAction, &'static str)> {
    let usual = CutAction::ALL.into_iter().zip(["Drop", "Reject", "Reset", "Lose half", "Delay"]);
    let flaps = result.map.iter().any(|cell| cell.cut.action == CutAction::Flap);
    usual.chain(flaps.then_some((CutAction::Flap, "Flap")))
}

pub(super) fn blocks(result: &HuntResult) -> Vec<Block> {
    if result.map.is_empty() {
        return Vec::new();
    }
    let headings = ["Ports", "Direction"].into_iter().chain(columns(result).map(|(_, heading)| heading));
    let mut table = Table::new("Cuts that were tried", headings).ruled();
    for row in rows(result) {
        table.add(row);
    }
    let legend =
        "Each field has the runs that did harm, of all runs with such a cut, and their worst result.";
    vec![Block::paragraph(legend), Block::Table(table)]
}

/// Returns the rows that have a cut that was tried.
fn rows(result: &HuntResult) -> Vec<Vec<String>> {
    let mut rows = Vec::new();
    for ports in result.map.iter().map(|cell| cell.cut.ports).collect::<BTreeSet<_>>() {
        for way in DIRECTIONS {
            let here: Vec<_> =
                result.map.iter().filter(|cell| cell.cut.ports == ports && cell.cut.way == way).collect();
            if here.is_empty() {
                continue;
            }
            let fields = columns(result).map(|(action, _)| field(&here, action));
            rows.push([ports.name(), direction(way)].map(str::to_owned).into_iter().chain(fields).collect());
        }
    }
    rows
}

fn field(cells: &[&CutSummary], action: CutAction) -> String {
    let cells = || cells.iter().filter(|cell| cell.cut.action == action);
    let (hurt, ran) = cells().fold((0, 0), |(hurt, ran), cell| (hurt + cell.hurt, ran + cell.ran));
    match cells().filter_map(|cell| cell.worst).min() {
        _ if ran == 0 => "–".to_owned(),
        Some(worst) => format!("{hurt}/{ran} {}", kind_in_words(worst)),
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
