//! What a pool decides before it makes a lab.

use std::time::Duration;

use super::Labs;
use netsplit_lab::Options;
use netsplit_protocol::agent::TO_THE_END;
use netsplit_run::{crew::ClusterPool, runner::Cutting};
use netsplit_scenario::LabNeeds;
use netsplit_spec::cluster::Inventory;

fn options() -> Options {
    Options { name: "never-up".parse().unwrap(), ..Options::default() }
}

fn longer_ttl() -> LabNeeds {
    LabNeeds { ttl: Some(45), ..LabNeeds::default() }
}

#[test]
fn the_operators_cluster_is_neither_replaced_nor_repaired_nor_removed() {
    let of_lab = options().inventory();
    let plain = Inventory::new("shop", options().timings, of_lab.nodes.clone());
    // A table `[lab]` does not make a cluster a lab.
    for inventory in [plain, of_lab] {
        let mut pool = Labs::on(inventory.clone(), Cutting::default(), TO_THE_END);
        assert!(!pool.is_lab() && !pool.is_ours());
        let main = LabNeeds::default();
        pool.make(&main).unwrap();
        pool.remove(&main).unwrap();
        assert_eq!(pool.inventory(&main), Some(&inventory));
        let repair = pool.heal(&main, Duration::ZERO).unwrap_err();
        assert_eq!(repair.to_string(), "netsplit can repair only a lab");
        let second = pool.make(&longer_ttl()).unwrap_err();
        assert_eq!(second.to_string(), "only a lab can have a second one beside it");
    }
}

#[test]
fn a_planned_lab_has_a_name_for_each_need_and_no_inventory() {
    let pool = Labs::of(options(), Cutting::default(), TO_THE_END);
    assert!(pool.is_lab() && pool.is_ours());
    for (needs, name) in [(LabNeeds::default(), "never-up"), (longer_ttl(), "never-up-t45")] {
        assert_eq!(pool.name(&needs), name);
        assert_eq!(pool.inventory(&needs), None);
    }
}
