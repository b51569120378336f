//! The old meaning of topologies, for the scenarios that netsplit writes again from a stored hunt.
//!
//! A map needs none of this, because it has always written `protocol` and `all_addresses`. A hunt has always written `protocol`.

use toml_edit::{ArrayOfTables, DocumentMut, Item, value};

use netsplit_protocol::events::Revision;

/// Returns a hunt's scenario so that it cuts what it did in this revision. Before, a topology had only the addresses in the inventory.
pub(crate) fn with_topologies_of(revision: u32, scenario: String) -> String {
    if revision >= Revision::STRICT_DEFAULTS {
        return scenario;
    }
    let Ok(mut file) = scenario.parse::<DocumentMut>() else { return scenario };
    let steps = file.get_mut("step").and_then(Item::as_array_of_tables_mut);
    for step in steps.into_iter().flat_map(ArrayOfTables::iter_mut) {
        let topologies = step.get_mut("topology").and_then(Item::as_array_of_tables_mut);
        for topology in topologies.into_iter().flat_map(ArrayOfTables::iter_mut) {
            topology.insert("all_addresses", value(false));
        }
    }
    file.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_topologies_of_an_old_hunt_keep_to_the_inventory_s_addresses() {
        let rule = "[[step]]\n[[step.rule]]\nnode = 'a'\n\n";
        let scenario = format!("{rule}# Why.\n[[step]]\n[[step.topology]]\nkind = 'ring'\n");
        assert_eq!(with_topologies_of(0, scenario.clone()), format!("{scenario}all_addresses = false\n"));
        assert_eq!(with_topologies_of(Revision::STRICT_DEFAULTS, scenario.clone()), scenario);
    }
}
