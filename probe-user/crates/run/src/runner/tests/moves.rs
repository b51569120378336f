//! Tests runs in which a pod has another address than in the inventory.

use std::{net::IpAddr, time::Duration};

use super::{assert_ends, go_into, go_on, inventory, world::MadeUp};
use crate::rebuild::INVENTORY;
use netsplit_check::verdict::RunVerdict;
use netsplit_spec::cluster::{Inventory, PodAddresses};

const CUT: &str =
    "[[step]]\nmust_hit = false\n[[step.rule]]\nnode = 'pg1'\npeers = ['pg2']\naction = 'drop'\n";
const HEAD: &str = "title = 'x'\nexpect = []\n";

fn ip(last: u8) -> IpAddr {
    [10, 244, 0, last].into()
}

/// Returns an inventory in which pg2 is a pod, and a world in which that pod has moved since.
fn moved() -> (Inventory, MadeUp) {
    let (mut inventory, mut today) = (inventory(), PodAddresses::default());
    inventory.nodes[1].transport = "pod:pg2".parse().unwrap();
    today.set("pg2", Some(ip(5)), false);
    (inventory, MadeUp { today, ..MadeUp::default() })
}

#[test]
fn each_cut_names_the_address_that_the_pod_has_then() {
    let ((inventory, world), folder) = (moved(), tempfile::tempdir().unwrap());
    let (world, run) = (MadeUp { moves_at_revert: Some(ip(6)), ..world }, folder.path().join("run"));
    let again = CUT.replacen('\n', "\nas = 'again'\n", 1);
    let result = go_into(&run, &inventory, &world, &format!("{HEAD}{CUT}[[step]]\nrevert = true\n{again}"));
    assert_eq!(result.verdict, RunVerdict::Pass, "{:?}", result.reason);
    let [first, second] = &result.cuts[..] else { panic!("{:?}", result.cuts) };
    assert!(first.rule.contains("10.244.0.5") && second.rule.contains("10.244.0.6"), "{:?}", result.cuts);
    assert_eq!(Inventory::load(&run.join(INVENTORY)).unwrap().nodes[1].address, ip(5));
}

#[test]
fn a_run_is_invalid_if_a_new_pod_escapes_its_cut() {
    let (inventory, world) = moved();
    let world = MadeUp { moves_in_cut: Some(ip(6)), slowness: Some(Duration::from_millis(500)), ..world };
    let result = go_on(&inventory, &world, &format!("{HEAD}{CUT}[[step]]\nwait = '2s'"));
    let words = "no longer separates pg1 and pg2: the new pod of pg2 has the address 10.244.0.6";
    assert_ends(&result, RunVerdict::Invalid, words);
    assert!(result.troubles.iter().any(|trouble| trouble.contains(words)), "{:?}", result.troubles);
}
