//! The plan of a map, for a terminal.

use std::time::Duration;

use super::summary::{self, FlowRow};
use crate::{table::columns, text::trimmed};
use netsplit_run::{
    crew::about,
    map::{MapResult, Tier, action_name},
};
use netsplit_spec::document::counted;

/// Returns the flows, the cuts and the expected time of a map that has tried nothing. `with_cuts` names each set of links, too.
pub fn listing(result: &MapResult, with_cuts: bool) -> String {
    let mut lines = vec![format!("Machines: {}", summary::machines(result))];
    lines.extend(summary::scope(result));
    let why = if with_cuts { "A list makes no fault, so " } else { "" };
    lines.extend(summary::caveat(result).map(|caveat| format!("{why}{caveat}")));
    for tier in &result.tiers {
        let time = about(Duration::from_secs(tier.left_s));
        let plan = if tier.is_wanted { "" } else { "; not planned" };
        lines.push(format!("{}: {}, {time}{plan}", summary::heading(tier.tier), summary::size(result, tier)));
        if !with_cuts || !tier.is_wanted {
            continue;
        }
        if tier.tier == Tier::Flows {
            let row = |row: &FlowRow<'_>| {
                let actions: Vec<_> = row.cuts.iter().map(|cut| action_name(cut.action)).collect();
                [row.title().to_owned(), actions.join(", ")]
            };
            let rows = columns(summary::flows(result).iter().map(row), u16::MAX);
            lines.extend(rows.lines().map(|line| format!("  {line}")));
        } else {
            lines.extend(result.cuts_of(tier.tier).map(|cut| format!("  {}", cut.title)));
        }
    }
    let all_s = result.tiers.iter().filter(|tier| tier.is_wanted).map(|tier| tier.left_s).sum();
    let at_a_time = counted(result.labs as usize, "run");
    lines.push(format!("Expected time: {}, with {at_a_time} at a time.", about(Duration::from_secs(all_s))));
    trimmed(lines.join("\n").lines())
}
