//! Says before the first run of a suite which programs its labs lack.

use crate::cli::{
    cluster::report,
    labs::{like, with_help},
    output::say,
};
use netsplit_judge::{scenario::PreparedScenario, suite::Suite};
use netsplit_lab::{LabError, Options};

/// Leaves out the scenarios whose `[lab]` needs a program that is not installed, and names them. Fails if the `main` lab lacks a program, or
/// if no scenario would be left.
pub(super) fn keep_runnable(suite: &mut Suite, main: &Options) -> miette::Result<()> {
    main.check_installed().map_err(report)?;
    let missing = |prepared: &PreparedScenario| like(main, &prepared.scenario().lab).check_installed().err();
    let of_all: Option<Vec<LabError>> = suite.scenarios().map(missing).collect();
    if let Some(first) = of_all.into_iter().flatten().next() {
        return Err(report(first));
    }
    let before = suite.left_out.len();
    suite.leave_out(|prepared| missing(prepared).map(|error| with_help(error).to_string()));
    for scenario in &suite.left_out[before..] {
        say(&format!("`{}` is left out: {}", scenario.id, scenario.reason));
    }
    Ok(())
}
