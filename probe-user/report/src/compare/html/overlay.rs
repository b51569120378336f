//! Draws the runs below each other, aligned at the first packet hit: the leader, and the clients' writes and sessions.

use std::collections::{BTreeMap, BTreeSet};

use maud::{Markup, html};

use super::super::table::Section;
use crate::{
    directory::link,
    lanes::{CLIENTS, CLUSTER, CUT_OF, DONE, Lane, Lanes, Plot, WRITABLE},
    page::{Chart, Panel, chart},
};
use netsplit_judge::compare::{Combination, Run};
use netsplit_model::events::{LeaderKey, NodeRole, OpenSession, Payload};

/// The lanes of the runs, by directory, without runs whose record cannot be read.
pub(in crate::compare) type Pictures = BTreeMap<String, Lanes>;

pub(super) fn section(tables: &[Section<'_>], pictures: &Pictures) -> Markup {
    html! {
        @for (index, one) in tables.iter().enumerate() {
            @let words = &one.heading;
            @if !words.is_empty() { h3 { (words) } }
            @let panels = panels(one, pictures);
            @let label = if words.is_empty() { "The runs by time".to_owned() } else { format!("The runs by time, with {words}") };
            (chart(&Chart {
                id: &format!("time-{index}"),
                label: &label,
                zero: "Second 0 of each run is the first packet that its cut hit.",
                panels: &panels,
            }))
        }
    }
}

/// Makes one panel for each run. The first panel of a level has the level as its title.
fn panels(section: &Section<'_>, pictures: &Pictures) -> Vec<Panel> {
    let of_cell = |cell: &Combination| {
        let runs = cell.runs.iter().filter(|run| run.counts && pictures.contains_key(&run.directory));
        let level = cell.level();
        let panel = |(index, run): (usize, &Run)| Panel {
            title: (index == 0).then(|| level.to_owned()),
            lanes: pictures.get(&run.directory).map(|lanes| named(lanes, level, run)).unwrap_or_default(),
            events_in: link(&run.directory, "report.html"),
            ..Panel::default()
        };
        runs.enumerate().map(panel).collect::<Vec<_>>()
    };
    section.cells.iter().flat_map(|cell| of_cell(cell)).collect()
}

/// Returns the lanes with the run's name as their group.
fn named(lanes: &Lanes, level: &str, run: &Run) -> Lanes {
    let mut lanes = lanes.clone();
    for lane in &mut lanes.rows {
        lane.group = format!("{level}, run {}", run.repetition);
    }
    lanes
}

/// Keeps the lanes that are compared between runs: the leader or the roles, writes without their bars, and the open sessions
/// with the nodes that were cut.
pub(in crate::compare) fn essence(lanes: Lanes) -> Lanes {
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
