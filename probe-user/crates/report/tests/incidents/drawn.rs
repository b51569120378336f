//! Checks the reasons of incidents that `cargo xtask reasons` has drawn. Each has a decoy, and its truth comes from runs without each fault.

use std::{fs, path::Path};

use netsplit_check::causes::{HarmKind, LineKind};
use serde::Deserialize;

#[derive(Deserialize)]
struct Truth {
    harm: HarmKind,
    true_steps: Vec<usize>,
    decoy_steps: Vec<usize>,
}

#[test]
fn a_reason_names_the_true_faults_and_no_decoy() {
    let folders = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/incidents/drawn")).unwrap();
    let mut count = 0;
    for folder in folders.map(|entry| entry.unwrap().path()) {
        let truth: Truth = toml::from_str(&fs::read_to_string(folder.join("truth.toml")).unwrap()).unwrap();
        let (result, events) = super::judged(&folder);
        let reason =
            result.reasons.iter().find(|reason| reason.harms().any(|harm| harm == truth.harm)).unwrap();
        let shown = format!("{}: {reason:#?}", folder.display());
        assert_eq!(reason.faults, truth.true_steps, "{shown}");
        assert!(reason.also_in_force.iter().all(|step| truth.decoy_steps.contains(step)), "{shown}");
        assert!(reason.lines.is_sorted_by_key(|line| line.at_s), "{shown}");
        let of_faults: Vec<_> = reason.lines.iter().filter(|line| line.kind == LineKind::Fault).collect();
        assert_eq!(of_faults.len(), truth.true_steps.len(), "{shown}");
        for line in of_faults {
            assert!(events.iter().any(|event| line.event.is_some() && event.line == line.event), "{shown}");
        }
        count += 1;
    }
    assert!(count >= 30);
}
