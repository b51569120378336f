//! Draws the runs below each other, aligned at the first packet hit: the leader, and the clients' writes and sessions.

use std::collections::{BTreeMap, BTreeSet};

use super::table::{MedianTable, counted_runs};
use crate::{
    directory::link,
    document::Block,
    lanes::{CLIENTS, CLUSTER, CUT_OF, DONE, Lane, Lanes, Plot, WRITABLE},
    page::{Chart, Panel, chart},
};
use netsplit_protocol::events::{LeaderKey, NodeRole, OpenSession, Payload};
use netsplit_run::compare::{Combination, ComparedRun};

/// The lanes of the runs, by directory, without runs whose record cannot be read.
pub(super) type Pictures = BTreeMap<String, Lanes>;

pub(super) fn blocks(tables: &[MedianTable<'_>], pictures: &Pictures) -> Vec<Block> {
    let mut blocks = Vec::new();
    for (index, table) in tables.iter().enumerate() {
        let panels: Vec<_> = table.cells.iter().flat_map(|cell| panels(cell, pictures)).collect();
        if panels.is_empty() {
            continue;
        }
        blocks.push(Block::heading(&table.heading));
        blocks.push(Block::drawing(chart(&Chart {
            id: &format!("time-{index}"),
            label: &table.label("The runs by time"),
            zero: "Second 0 of each run is the first packet that its cut hit.",
            panels: &panels,
        })));
    }
    blocks
}

/// Makes one panel for each run. The first panel has the level as its title.
fn panels(cell: &Combination, pictures: &Pictures) -> Vec<Panel> {
    let mut panels = Vec::new();
    for run in counted_runs(cell) {
        let Some(lanes) = pictures.get(&run.directory) else { continue };
        panels.push(Panel {
            title: panels.is_empty().then(|| cell.level().to_owned()),
            lanes: named(lanes, cell.level(), run),
            events_in: link(&run.directory, "report.html"),
            ..Panel::default()
        });
    }
    panels
}

/// Returns the lanes with the run's name as their group.
fn named(lanes: &Lanes, level: &str, run: &ComparedRun) -> Lanes {
    let mut lanes = lanes.clone();
    for lane in &mut lanes.rows {
        lane.group = format!("{level}, run {}", run.repetition);
    }
    lanes
}

/// Keeps the lanes that are compared between runs: the leader or the roles, writes without their bars, and the open sessions
/// with the nodes that were cut.
pub(super) fn essence(lanes: Lanes) -> Lanes {
    let cuts = lanes.rows.iter().filter(|lane| lane.group == DONE);
    let cut: BTreeSet<String> =
        cuts.filter_map(|lane| lane.name.strip_prefix(CUT_OF)).map(str::to_owned).collect();
    let wanted = |lane: Lane| match lane.group.as_str() {
        CLUSTER if <Option<LeaderKey>>::LANE == Some(&lane.name) => Some(lane),
        CLIENTS if lane.name != WRITABLE => Some(lane),
        node if NodeRole::LANE == Some(&lane.name) => Some(Lane { name: format!("Role of {node}"), ..lane }),
        node if OpenSession::LANE == Some(&lane.name) && cut.contains(node) => {
            Some(Lane { name: format!("Session with {node}"), ..lane })
        }
        _ => None,
    };
    let rows = lanes.rows.into_iter().filter_map(wanted);
    Lanes { rows: rows.map(|lane| Lane { plot: Plot::None, marks: Vec::new(), ..lane }).collect(), ..lanes }
}
