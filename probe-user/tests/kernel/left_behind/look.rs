//! Returns netsplit's objects in the kernel, as bpftool shows them.

use std::collections::BTreeSet;

use netsplit_cut::backend::datapath::program_names;
use serde_json::Value;

use crate::bpf;

/// The names of netsplit's maps. Program arrays are left out: if one is listed while it disappears, Linux (6.18) loses count of
/// its references, and keeps it.
const MAPS: [&str; 5] = ["CONTROL", "RULESETS", "COUNTERS", "OBSERVED", "JOURNAL"];

/// Returns the programs, maps and links of netsplit. A program with a name of netsplit's, but without a map, is a decoy of
/// these tests.
pub(crate) fn objects() -> BTreeSet<String> {
    let name = |object: &Value| object["name"].as_str().unwrap_or_default().to_owned();
    let mut found = BTreeSet::new();
    let mut ours = BTreeSet::new();
    for program in bpf::list("prog") {
        let maps = program["map_ids"].as_array().map_or(0, Vec::len);
        if program_names().contains(&name(&program).as_str()) && maps > 0 {
            ours.insert(program["id"].as_u64().unwrap());
            found.insert(format!("prog {} {}", program["id"], name(&program)));
        }
    }
    for map in bpf::list("map").iter().filter(|map| MAPS.contains(&name(map).as_str())) {
        found.insert(format!("map {} {}", map["id"], name(map)));
    }
    for link in
        bpf::list("link").iter().filter(|link| link["prog_id"].as_u64().is_some_and(|id| ours.contains(&id)))
    {
        found.insert(format!("link {} of program {}", link["id"], link["prog_id"]));
    }
    found
}
