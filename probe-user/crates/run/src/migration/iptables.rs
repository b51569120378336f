//! Stored scenarios with lines of iptables that netsplit refuses today.

use toml_edit::{
    DocumentMut, TableLike, value,
    visit_mut::{VisitMut, visit_table_like_mut},
};

/// Returns a stored scenario with a plain rule in the place of each that has lines of iptables. The judge reads what was cut from the record.
pub(crate) fn without_lines_of_iptables(scenario: &str) -> Option<String> {
    let mut file: DocumentMut = scenario.parse().ok()?;
    PlainRules.visit_document_mut(&mut file);
    Some(file.to_string())
}

struct PlainRules;

impl VisitMut for PlainRules {
    fn visit_table_like_mut(&mut self, table: &mut dyn TableLike) {
        if table.contains_key("node") && table.remove("iptables").is_some() {
            table.remove("close_sockets");
            table.insert("action", value("drop"));
            // A rule that decides only some packets hides no later one.
            table.insert("probability", value(0.5));
        }
        visit_table_like_mut(self, table);
    }
}
