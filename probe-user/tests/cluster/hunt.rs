//! Tests a short hunt on a lab: it records what it tried, it can be continued, and no lab is left.

use std::fs;

use netsplit_check::verdict::RunResult;
use netsplit_run::hunt::HuntResult;

use crate::{
    fixture::{Name, result},
    harness::netsplit_command,
    spoiled,
};

#[test]
fn a_hunt_goes_on_in_its_directory() {
    let (folder, name) = (tempfile::tempdir().unwrap(), Name::new("hunt"));
    let out = folder.path().join("out");
    let hunt = || {
        let mut hunt = netsplit_command();
        hunt.args(["hunt", "--lab", "fast", "--for", "30s", "--seed", "1"]);
        let said = hunt.args(["--name", name.0.as_str(), "--out"]).arg(&out).output().unwrap();
        assert!(out.join("result.json").exists(), "{said:?}");
        let result: HuntResult = result(&out);
        if result.runs == 0 {
            spoiled::end_test("the lab was not up before the time of the hunt was over");
        }
        let code = if result.finds.is_empty() && result.errors > 0 {
            3
        } else {
            i32::from(!result.finds.is_empty())
        };
        assert_eq!(said.status.code(), Some(code), "{said:?}");
        result.runs
    };
    let first = hunt();
    let all = hunt();
    assert!(all > first, "{first} runs, then {all}");

    for number in 1..=all {
        let run: RunResult = result(&out.join(format!("{number:04}")));
        assert!(run.figures.outage.value.is_some(), "{:?}", run.figures);
    }
    assert!(fs::read_to_string(out.join("report.html")).unwrap().contains(&format!("{all} runs")));
    assert_eq!(name.labs(), [], "labs stay");
}
