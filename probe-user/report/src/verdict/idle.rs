//! The warning of a rule that may have tested nothing.

use crate::text::grouped;
use netsplit_judge::verdict::{RuleResult, RunResult};

/// Warns of the rules that hit no real traffic on any node. The run is valid, because another rule of their cut did,
/// or because they hit netsplit's observers.
#[doc(hidden)]
pub fn idle_rules(result: &RunResult) -> Option<String> {
    let has_hit = |line: &RuleResult| line.packets > line.of_probes;
    let is_valid =
        |line: &RuleResult| result.cuts.iter().any(|other| other.name == line.name && has_hit(other));
    let is_used = |place: &usize| has_hit(&result.cuts[*place]) && !result.hit_only_observers.contains(place);
    let lines = result.cuts.iter().enumerate().filter(|(_, line)| is_valid(line));
    let rules =
        grouped(lines.filter_map(|(place, line)| Some(((&line.name, line.edges.first()?.rule), place))));
    let mut idle = rules.iter().filter(|(_, places)| !places.iter().any(is_used));
    let first = idle.next()?.1[0];
    let RuleResult { rule, node, .. } = &result.cuts[first];
    let seen = if result.hit_only_observers.contains(&first) {
        "it hit netsplit's own monitoring, and no real traffic was seen"
    } else {
        "netsplit saw it hit no real traffic"
    };
    let more = match idle.count() {
        0 => String::new(),
        count => format!(", and {count} more,"),
    };
    Some(format!("The rule «{rule}» on {node}{more} may have tested nothing: {seen}."))
}
