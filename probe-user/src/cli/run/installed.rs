//! Says before the first run of a suite which programs its labs lack.

use crate::cli::{
    HostCannot,
    cluster::report,
    labs::{like, with_help},
    output::say,
};
use netsplit_judge::{scenario::PreparedScenario, suite::Suite};
use netsplit_lab::Options;

/// Leaves out the scenarios whose `[lab]` needs a program that is not installed, and names them. Fails if the `main` lab lacks a program, or
/// if no scenario is left.
pub(super) fn keep_runnable(suite: &mut Suite, main: &Options) -> miette::Result<()> {
    main.check_installed().map_err(report)?;
    let missing = |prepared: &PreparedScenario| like(main, &prepared.scenario().lab).check_installed().err();
    let before = suite.left_out.len();
    suite.leave_out(|prepared| missing(prepared).map(|error| with_help(error).to_string()));
    for scenario in &suite.left_out[before..] {
        say(&format!("`{}` is left out: {}", scenario.id, scenario.reason));
    }
    if suite.sections.is_empty() {
        let why = "no scenario is left to run".to_owned();
        return Err(HostCannot::new(why, Some("install what the lines above name".to_owned())).into());
    }
    Ok(())
}
