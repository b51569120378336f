//! The warning of a rule that may have tested nothing.

use crate::text::grouped;
use netsplit_judge::verdict::{RuleResult, RunResult};

/// Warns of the rules that hit no real traffic on any node. The run is valid, because another rule of their cut did.
#[doc(hidden)]
pub fn idle_rules(result: &RunResult) -> Option<String> {
    let has_hit = |line: &RuleResult| line.packets > line.of_probes;
    let is_valid =
        |line: &&RuleResult| result.cuts.iter().any(|other| other.name == line.name && has_hit(other));
    let lines = result.cuts.iter().filter(is_valid);
    let rules = grouped(lines.filter_map(|line| Some(((&line.name, line.edges.first()?.rule), line))));
    let mut idle = rules.iter().filter(|(_, lines)| !lines.iter().copied().any(has_hit));
    let RuleResult { rule, node, .. } = idle.next()?.1[0];
    let more = match idle.count() {
        0 => String::new(),
        count => format!(", and {count} more,"),
    };
    Some(format!(
        "The rule «{rule}» on {node}{more} may have tested nothing: netsplit saw it hit no real traffic."
    ))
}
