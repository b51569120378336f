//! Compares the settings in the inventory with those that Patroni has now. `netsplit discover` has read them only once.

use serde_json::{Map, Value, json};

use super::rest::NO_REST;
use netsplit_base::shell;
use netsplit_protocol::agent::{Ability, CheckResult};
use netsplit_spec::{
    cluster::{Inventory, PatroniSetup, Timings, is_on},
    document::list_of,
};

pub(crate) const WHAT: &str = "Patroni's settings";

/// The JSON object in an answer of Patroni.
type Answer = Map<String, Value>;

const TIMINGS: &str = "[timings]";

/// Patroni's default for `primary_start_timeout`, in seconds.
const START_TIMEOUT: u64 = 300;

/// The line for an inventory that does not say how Patroni reaches its PostgreSQL. The REST API does not say it, either.
const LOCAL: &str =
    "`local = \"tcp\"` in [patroni], or \"socket\" if Patroni's configuration has `use_unix_socket: true`";

/// Compares the members' versions and tags and the dynamic configuration with the inventory. `answers` are those of a
/// member to `GET /config` and `GET /cluster`.
pub(crate) fn settings(
    cluster: &Inventory,
    versions: &[String],
    answers: Option<&(Answer, Answer)>,
) -> Vec<CheckResult> {
    let Some((dynamic, listed)) = answers else {
        let seen = "unknown, because no Patroni answers `GET /config` and `GET /cluster`: the inventory may be out of \
            date";
        return vec![CheckResult::fails(WHAT, Ability::Lacking, seen.to_owned(), NO_REST)];
    };
    let named = cluster.setup();
    let mut current = named.clone().configured(dynamic);
    // During an upgrade, the members have different versions.
    if !current.version.as_ref().is_some_and(|version| versions.contains(version))
        && let Some(other) = versions.first()
    {
        current.version = Some(other.clone());
    }
    // Patroni does not list a member that has been down for long.
    for member in listed.get("members").and_then(Value::as_array).into_iter().flatten() {
        let name = member["name"].as_str().unwrap_or_default();
        if cluster.node(name).is_some() {
            current.tag(name, &member["tags"]);
        }
    }
    let inventory = values(cluster.timings, &named);
    let patroni = values(Timings::in_force(dynamic, current.version.as_deref()), &current);
    let (mut differences, mut changes) = (Vec::new(), Vec::new());
    let (mut unnamed, mut additions) = (Vec::new(), Vec::new());
    let mut only_timings = true;
    for ((table, key, old), (_, _, new)) in inventory.into_iter().zip(patroni) {
        let Some(new) = new.filter(|new| old.as_ref() != Some(new)) else { continue };
        let line = format!("`{key} = {new}` in {table}");
        if let Some(old) = old {
            differences.push(format!("`{key}` is {new}, not {old}"));
            changes.push(line);
            only_timings &= table == TIMINGS;
        } else {
            unnamed.push(key);
            additions.push(line);
        }
    }
    if named.local.is_none() {
        unnamed.push("local");
        additions.push(LOCAL.to_owned());
    }
    let fix = |lines: &[String]| format!("write into the inventory: {}", lines.join("; "));
    let mut findings = Vec::new();
    if !differences.is_empty() {
        let (ability, effect) = if only_timings {
            (Ability::Lacking, "so netsplit takes Patroni's timings")
        } else {
            (Ability::Missing, "by which netsplit chooses the steps of a run")
        };
        let seen = format!("they differ from the inventory, {effect}: {}", differences.join("; "));
        findings.push(CheckResult::fails(WHAT, ability, seen, &fix(&changes)));
    }
    if !unnamed.is_empty() {
        let seen = format!(
            "if a scenario depends on them, netsplit asks Patroni for the settings that the inventory lacks: {}",
            list_of(unnamed, "and")
        );
        let what = CheckResult::UNNAMED_SETTINGS;
        findings.push(CheckResult::fails(what, Ability::Lacking, seen, &fix(&additions)));
    }
    if findings.is_empty() {
        findings.push(CheckResult::works(WHAT, "as in the inventory".to_owned()));
    }
    if is_on(dynamic, "pause") {
        let seen = "it is on, so Patroni neither starts PostgreSQL again nor promotes a standby".to_owned();
        let fix = format!("`patronictl resume {}` ends it", shell::word(&cluster.scope));
        findings.push(CheckResult::fails(CheckResult::MAINTENANCE, Ability::Missing, seen, &fix));
    }
    findings
}

/// Returns the settings by which netsplit judges a run: for each, its table in the inventory, its key and its value there. A setting that is
/// not named has its default, or `None` if it has none: netsplit then asks Patroni.
fn values(timings: Timings, patroni: &PatroniSetup) -> [(&'static str, &'static str, Option<String>); 11] {
    let strict = patroni.synchronous_strict.unwrap_or_default();
    let start_timeout = patroni.primary_start_timeout.unwrap_or(START_TIMEOUT);
    [
        (TIMINGS, "ttl", Some(timings.ttl.to_string())),
        (TIMINGS, "loop_wait", Some(timings.loop_wait.to_string())),
        (TIMINGS, "retry_timeout", Some(timings.retry_timeout.to_string())),
        ("[patroni]", "version", patroni.version.as_ref().map(|version| format!("{version:?}"))),
        ("[patroni]", "failsafe", patroni.failsafe.map(|on| on.to_string())),
        ("[patroni]", "synchronous", patroni.synchronous.map(|on| on.to_string())),
        ("[patroni]", "synchronous_strict", Some(strict.to_string())),
        ("[patroni]", "primary_start_timeout", Some(start_timeout.to_string())),
        ("[patroni]", "nofailover", Some(json!(patroni.nofailover).to_string())),
        ("[patroni]", "noloadbalance", Some(json!(patroni.noloadbalance).to_string())),
        ("[patroni]", "nostream", Some(json!(patroni.nostream).to_string())),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_spec::cluster::{LocalConnection, Node, Target, merge};

    /// The inventory has the timings 20, 1 and 3, and leaves out all other settings except these.
    fn compared(patroni: PatroniSetup, versions: &[&str], dynamic: &Value) -> Vec<CheckResult> {
        let cluster = Inventory { patroni, ..Inventory::new("main", Timings::FAST, Vec::new()) };
        let versions: Vec<_> = versions.iter().map(|&version| version.to_owned()).collect();
        let answers = dynamic.as_object().map(|dynamic| (dynamic.clone(), Map::new()));
        settings(&cluster, &versions, answers.as_ref())
    }

    #[test]
    fn each_setting_that_differs_or_is_missing_is_named_with_the_right_line() {
        let version = |version: &str| PatroniSetup {
            version: Some(version.to_owned()),
            local: Some(LocalConnection::Tcp),
            failsafe: Some(false),
            synchronous: Some(false),
            ..PatroniSetup::default()
        };
        let fast = json!({"ttl": 20, "loop_wait": 1, "retry_timeout": 3});
        let with = |more: Value| {
            let mut all = fast.clone();
            merge(&mut all, more);
            all
        };
        let on = PatroniSetup {
            failsafe: Some(true),
            synchronous: Some(true),
            synchronous_strict: Some(true),
            primary_start_timeout: Some(0),
            ..version("3.0.2")
        };
        for (patroni, versions, dynamic, changes, additions) in [
            (version("3.0.2"), &["3.0.2"][..], fast.clone(), None, None),
            // Members that do not answer have no version.
            (version("3.0.2"), &[], fast.clone(), None, None),
            (version("3.0.2"), &["4.1.5", "3.0.2"], fast.clone(), None, None),
            (
                version("3.0.2"),
                &["4.1.5", "4.1.5"],
                fast.clone(),
                Some(("`version` is \"4.1.5\", not \"3.0.2\"", "`version = \"4.1.5\"` in [patroni]")),
                None,
            ),
            (
                version("3.0.2"),
                &[],
                with(
                    json!({"failsafe_mode": false, "synchronous_mode": "off", "primary_start_timeout": 300}),
                ),
                None,
                None,
            ),
            (
                PatroniSetup { local: None, failsafe: None, ..version("3.0.2") },
                &[],
                json!({"retry_timeout": 3, "failsafe_mode": true, "synchronous_mode": true}),
                Some((
                    "`ttl` is 30, not 20; `loop_wait` is 10, not 1; `synchronous` is true, not false",
                    "`ttl = 30` in [timings]; `loop_wait = 10` in [timings]; `synchronous = true` in [patroni]",
                )),
                Some(("`failsafe` and `local`", &*format!("`failsafe = true` in [patroni]; {LOCAL}"))),
            ),
            (
                PatroniSetup { version: None, synchronous: None, ..version("") },
                &["4.1.5"],
                fast.clone(),
                None,
                Some((
                    "`version` and `synchronous`",
                    "`version = \"4.1.5\"` in [patroni]; `synchronous = false` in [patroni]",
                )),
            ),
            (
                on.clone(),
                &[],
                with(json!({
                    "failsafe_mode": true, "synchronous_mode": true, "synchronous_mode_strict": true,
                    "master_start_timeout": 0
                })),
                None,
                None,
            ),
            (
                on,
                &[],
                with(json!({"failsafe_mode": true, "synchronous_mode": true})),
                Some((
                    "`synchronous_strict` is false, not true; `primary_start_timeout` is 300, not 0",
                    "`synchronous_strict = false` in [patroni]; `primary_start_timeout = 300` in [patroni]",
                )),
                None,
            ),
        ] {
            let findings = compared(patroni, versions, &dynamic);
            let found = |ability| findings.iter().find(|finding| finding.verdict == ability);
            for (ability, expected) in [(Ability::Missing, changes), (Ability::Lacking, additions)] {
                let Some((said, lines)) = expected else {
                    assert_eq!(found(ability), None, "{dynamic}");
                    continue;
                };
                let CheckResult { seen, fix, .. } = found(ability).expect(said);
                assert!(seen.ends_with(&format!(": {said}")), "{seen}");
                assert_eq!(fix.as_deref(), Some(&*format!("write into the inventory: {lines}")));
            }
            let as_named = changes.is_none() && additions.is_none();
            assert_eq!(found(Ability::Works).is_some(), as_named, "{findings:?}");
        }
    }

    #[test]
    fn the_tags_of_listed_members_are_compared() {
        let names = |names: &[&str]| names.iter().map(|&name| name.to_owned()).collect();
        let patroni = PatroniSetup {
            nofailover: names(&["pg2", "pg3"]),
            noloadbalance: names(&["pg3"]),
            ..PatroniSetup::default()
        };
        let nodes = ["pg1", "pg2", "pg3"].map(|name| Node::new(name, Target::Local, [10, 0, 0, 1].into()));
        let cluster = Inventory { patroni, ..Inventory::new("main", Timings::DEFAULT, nodes.into()) };
        // Patroni does not list pg3, and the inventory does not have pg4.
        let listed = json!({"members": [
            {"name": "pg1", "tags": {"nostream": true}}, {"name": "pg2"}, {"name": "pg4", "tags": {"nofailover": true}}
        ]});
        let findings = settings(&cluster, &[], Some(&(Map::new(), listed.as_object().unwrap().clone())));
        let expected = r#": `nofailover` is ["pg3"], not ["pg2","pg3"]; `nostream` is ["pg1"], not []"#;
        assert!(findings[0].seen.ends_with(expected), "{findings:?}");
    }

    #[test]
    fn settings_that_no_patroni_tells_are_unknown() {
        let findings = compared(PatroniSetup::default(), &["4.1.5"], &Value::Null);
        let [CheckResult { verdict, seen, .. }] = &findings[..] else { panic!("{findings:?}") };
        assert!(*verdict == Ability::Lacking && seen.starts_with("unknown"), "{findings:?}");
    }
}
