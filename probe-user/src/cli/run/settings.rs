//! Settings of Patroni on which scenarios depend and that the inventory does not name.

use std::collections::BTreeSet;

use serde::Serialize;
use serde_json::json;

use super::reserve::no_run;
use crate::{
    agents::{agent_on, discover},
    cli::output::say,
};
use netsplit_base::errors::in_a_line;
use netsplit_protocol::agent::{Agent, Discovered, PatroniChoice};
use netsplit_scenario::PreparedScenario;
use netsplit_spec::{
    cluster::{Inventory, Node, PatroniSetup},
    document::list_of,
};

/// Takes the settings that the inventory lacks from Patroni, if the scenarios depend on any of them. Fails if no node's Patroni tells them.
/// `reserved` is the cluster's agent, if there is one already. Otherwise, connects to one node after the other.
pub(in crate::cli) fn complete<'p>(
    scenarios: impl Iterator<Item = &'p PreparedScenario>,
    cluster: &mut Inventory,
    reserved: Option<&dyn Agent>,
) -> miette::Result<()> {
    let missing: BTreeSet<_> =
        scenarios.flat_map(|prepared| prepared.scenario().undecided(cluster)).collect();
    if missing.is_empty() {
        return Ok(());
    }
    let mut refusals = Vec::new();
    for node in &cluster.nodes {
        match settings_of(node, reserved) {
            Ok(found) => {
                let added = add(&mut cluster.patroni, found).join("; ");
                say(&format!(
                    "netsplit took settings that the inventory lacks from Patroni on {}: {added}",
                    node.name
                ));
                return Ok(());
            }
            Err(why) => refusals.push(format!("{}: {why}", node.name)),
        }
    }
    let lines = missing.iter().map(|key| match *key {
        "version" => "`version = \"4.1.5\"`",
        "local" => "`local = \"tcp\"` or `\"socket\"`",
        "failsafe" => "`failsafe = true` or `false`",
        _ => "`synchronous = true` or `false`",
    });
    let help = format!(
        "start Patroni; if it runs, add its settings to [patroni] in the inventory, such as {}",
        lines.collect::<Vec<_>>().join("; ")
    );
    let why = format!(
        "scenarios depend on settings that the inventory lacks ({}), and netsplit cannot take them from Patroni: {}",
        list_of(missing, "and"),
        refusals.join("; ")
    );
    Err(no_run(cluster, &why, Some(help)))
}

/// Asks a node's Patroni for its settings, as `netsplit discover` does. If it fails, returns why.
fn settings_of(node: &Node, reserved: Option<&dyn Agent>) -> Result<PatroniSetup, String> {
    let (place, choice) = (&node.transport, PatroniChoice::of(node));
    let found = if let Some(agent) = reserved {
        discover(agent, place, &choice)
    } else {
        say(&format!("asking Patroni on {} for settings that the inventory lacks", node.name));
        agent_on(&[place], None).and_then(|agent| discover(&*agent, place, &choice))
    };
    let Discovered { cluster, refusal, .. } = found.map_err(|refused| in_a_line(&refused))?;
    match refusal {
        Some(why) => Err(why),
        None if cluster.patroni.version.is_none() => Err("Patroni does not tell its version".to_owned()),
        None => Ok(cluster.patroni),
    }
}

/// Adds the settings that are missing. Returns them as lines of `[patroni]`.
fn add(own: &mut PatroniSetup, found: PatroniSetup) -> Vec<String> {
    fn one<T: Serialize>(key: &str, own: &mut Option<T>, found: Option<T>) -> Option<String> {
        if own.is_some() {
            return None;
        }
        *own = found;
        own.as_ref().map(|value| format!("`{key} = {}`", json!(value)))
    }
    // Without `synchronous`, the inventory does not say that the mode is not strict.
    let strict = found.synchronous_strict.filter(|_| own.synchronous.is_none());
    let added = [
        one("version", &mut own.version, found.version),
        one("local", &mut own.local, found.local),
        one("failsafe", &mut own.failsafe, found.failsafe),
        one("synchronous", &mut own.synchronous, found.synchronous),
        one("synchronous_strict", &mut own.synchronous_strict, strict),
    ];
    added.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use std::{iter, path::Path};

    use super::*;
    use crate::cli::ExitCode;
    use netsplit_scenario::Scenario;
    use netsplit_spec::cluster::{LocalConnection, Target, Timings};

    #[test]
    fn only_missing_settings_are_taken_from_patroni() {
        let found = PatroniSetup {
            version: Some("4.1.5".to_owned()),
            local: Some(LocalConnection::Tcp),
            failsafe: Some(true),
            synchronous: Some(true),
            synchronous_strict: Some(true),
            https: true,
            ..PatroniSetup::default()
        };
        let mut own = PatroniSetup {
            local: Some(LocalConnection::Socket),
            failsafe: Some(false),
            ..PatroniSetup::default()
        };
        let lines = ["`version = \"4.1.5\"`", "`synchronous = true`", "`synchronous_strict = true`"];
        assert_eq!(add(&mut own, found.clone()), lines);
        let (local, failsafe) = (Some(LocalConnection::Socket), Some(false));
        assert_eq!(own, PatroniSetup { local, failsafe, https: false, ..found });
    }

    #[test]
    fn no_run_begins_without_a_setting_on_which_a_scenario_depends() {
        let nowhere = Target::Netns("netsplit-no-such".to_owned());
        let nodes = vec![Node::new("pg1", nowhere, [10, 0, 0, 1].into())];
        let mut cluster = Inventory::new("main", Timings::DEFAULT, nodes);
        for (when, missing) in [("", None), ("when = { failsafe = true }", Some("(`failsafe`)"))] {
            let text = format!("title = 'x'\nexpect = []\n[[step]]\nwait = '1s'\n{when}");
            let scenario = Scenario::parse("s.toml", "s", &text).unwrap();
            let prepared = PreparedScenario::new(scenario, Path::new("")).unwrap();
            let refused = complete(iter::once(&prepared), &mut cluster, None).err();
            assert_eq!(refused.is_some(), missing.is_some(), "{refused:?}");
            let Some((refused, missing)) = refused.zip(missing) else { continue };
            let (said, help) = (refused.to_string(), refused.help().unwrap().to_string());
            assert!(said.starts_with("no run can begin on `main`: ") && said.contains(missing), "{said}");
            assert!(help.ends_with("such as `failsafe = true` or `false`"), "{help}");
            assert_eq!(ExitCode::of(&refused), ExitCode::HostCannot);
        }
    }
}
