//! Says before the first run of a suite which programs its labs lack.

use crate::{
    cli::{cluster::report, output::say},
    error::HostCannot,
    pool::{like, with_help},
};
use netsplit_lab::Options;
use netsplit_run::suite::Suite;
use netsplit_scenario::PreparedScenario;
use netsplit_spec::{cluster::lab_setting, system::System};

/// Leaves out the scenarios whose `[lab]` needs Patroni or a program that is not there, and names them. Fails if the `main` lab lacks a program, or
/// if no scenario is left.
pub(super) fn keep_runnable(suite: &mut Suite, main: &Options) -> miette::Result<()> {
    main.check_installed().map_err(report)?;
    let missing = |prepared: &PreparedScenario| like(main, &prepared.scenario().lab).check_installed().err();
    let before = suite.left_out.len();
    suite.leave_out(|prepared| missing(prepared).map(|error| with_help(error).to_string()));

    suite.leave_out(|prepared| {
        let setting = setting_of_patroni(prepared, &main.system.as_ref()?.description.system)?;
        Some(format!("for another cluster: `{setting}` is a setting of Patroni"))
    });
    for scenario in &suite.left_out[before..] {
        say(&format!("`{}` is left out: {}", scenario.id, scenario.reason));
    }
    if suite.sections.is_empty() {
        let why = "no scenario is left to run".to_owned();
        return Err(HostCannot::new(why, Some("install what the lines above name".to_owned())).into());
    }
    Ok(())
}

/// Returns a setting in a scenario's `[lab]` that is Patroni's, and that this system does not have.
pub(super) fn setting_of_patroni<'p>(prepared: &'p PreparedScenario, system: &System) -> Option<&'p String> {
    let is_foreign = |key: &str| lab_setting::FIRST_WORDS.contains(&key) && !system.env.contains_key(key);
    prepared.scenario().lab.set.iter().find(|setting| is_foreign(lab_setting::key(setting)))
}
