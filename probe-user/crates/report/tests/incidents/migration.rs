//! Compares what netsplit computes from stored records with what their runs had recorded themselves.

use std::fs;

use netsplit_history::rows_found_events;
use netsplit_protocol::events::{Event, EventKind};

use super::{first_screen::folder, judged};

#[test]
fn the_judge_finds_the_rows_that_the_agents_had_counted() {
    let rows_found = |events: &[Event]| -> Vec<_> {
        let all = events.iter().filter(|event| event.own().kind() == EventKind::RowsFound);
        all.map(|event| (event.node.clone(), event.observation.clone())).collect()
    };
    let mut compared = 0;
    // Each fourth record is enough, and takes a few seconds.
    let mut records: Vec<_> = fs::read_dir(folder("records")).unwrap().map(|it| it.unwrap().path()).collect();
    records.sort();
    for record in records.iter().step_by(4) {
        let (_, events) = judged(record);
        let recorded = rows_found(&events);
        assert_eq!(rows_found(&rows_found_events(&events)), recorded, "{}", record.display());
        compared += recorded.len();
    }
    assert!(compared >= 5, "{compared}");
}

#[test]
fn the_members_of_etcd_count_that_only_the_settings_of_a_lab_name() {
    let (result, _) = judged(&folder("records").join("patroni-etcd-quorum-lost"));
    assert!(result.not_checked.concat().contains("each member of the DCS"), "{:?}", result.not_checked);
}
