//! Tests that every row of the procedure that netsplit ships passes.

use std::{
    env, fs,
    io::ErrorKind,
    path::{Path, PathBuf},
    process::ExitStatus,
};

use netsplit_run::suite::SuiteResult;

use crate::{
    fixture::{Name, result},
    harness::netsplit_command,
    second_try,
};

/// The number of clusters on which the rows run side by side.
const LABS: u8 = 3;

#[test]
fn every_row_passes() {
    run_on("all", &[]).assert_passed();
}

/// A run of the procedure.
pub(crate) struct Procedure {
    pub(crate) suite: SuiteResult,
    pub(crate) reports: PathBuf,
    status: ExitStatus,
}

impl Procedure {
    pub(crate) fn assert_passed(&self) {
        assert!(self.status.success(), "the reports are in {}", self.reports.display());
        for row in &self.suite.scenarios {
            let warnings: Vec<_> =
                row.runs.iter().flat_map(|run| &run.figures).flat_map(|it| &it.warnings).collect();
            assert!(warnings.is_empty(), "{}: {warnings:?}", row.id);
        }
    }
}

/// Runs the procedure on labs with these settings. `name` tells its labs and its reports from those of other tests.
pub(crate) fn run_on(name: &str, settings: &[&str]) -> Procedure {
    let project = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    // People can look at the reports. Those of an earlier run are removed, because they could be taken for reports of this run.
    // A second try has a folder of its own, so that the records of the first one show why it failed.
    let is_second = env::var("TEST_TRY").is_ok_and(|attempt| attempt != "1");
    let folder =
        if settings.is_empty() { "target/procedure".to_owned() } else { format!("target/procedure-{name}") };
    let reports = project.join(if is_second { format!("{folder}-again") } else { folder });
    if let Err(error) = fs::remove_dir_all(&reports) {
        assert_eq!(error.kind(), ErrorKind::NotFound, "{}: {error}", reports.display());
    }
    let lab = Name::new(name);
    let status = netsplit_command()
        .arg("run")
        .arg(project.join("policies/patroni-ha"))
        .args(["--lab", "fast", "--labs", &LABS.to_string(), "--name", lab.0.as_str(), "--out"])
        .arg(&reports)
        .args(settings.iter().flat_map(|setting| ["--set", setting]))
        .status();
    second_try::if_suite_is_spoiled(&reports);
    let suite = result::<SuiteResult>(&reports);
    assert!(suite.left_out.is_empty(), "{:?}", suite.left_out);
    Procedure { suite, reports, status: status.unwrap() }
}
