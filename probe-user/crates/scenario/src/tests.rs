//! Tests scenario files: the ones that netsplit ships, and files with errors.

use std::path::Path;

use miette::{GraphicalReportHandler, GraphicalTheme};

use super::{CutSource, LabNeeds, PreparedScenario, Scenario, StepKind};
use netsplit_spec::cluster::{
    EtcdEndpoints, HaproxyEndpoints, Inventory, LocalConnection, Node, Store, Target, Timings,
};

pub(crate) fn parsed(text: &str) -> Scenario {
    Scenario::parse("s.toml", "s", text).unwrap_or_else(|error| panic!("{text}: {error:?}"))
}

/// Returns a cluster of this many nodes.
pub(crate) fn cluster(nodes: u8) -> Inventory {
    let node = |last| Node::new(&format!("pg{last}"), Target::Local, [10, 0, 0, last].into());
    Inventory::new("main", Timings::DEFAULT, (1..=nodes).map(node).collect())
}

fn complaints(text: &str) -> String {
    let rejected = Scenario::parse("scenario.toml", "scenario", text).expect_err("a mistake");
    let mut shown = String::new();
    GraphicalReportHandler::new_themed(GraphicalTheme::unicode_nocolor())
        .with_width(110)
        .render_report(&mut shown, &rejected)
        .expect("a string takes everything");
    shown
}

#[test]
fn every_mistake_is_reported_at_once() {
    insta::assert_snapshot!(complaints(
        r#"
titel = "x"

[lab]
local = "sockets"
ttl = 0

[[step]]
apply = "cut.toml"
lease = "10s"

[[step]]
wait = "ttl + 5"

[[step]]
until = "new-leadr"
within = "2 * tll"

[[step]]
wait = "1s"
revert = true

[[expect]]
that = "server"
node = "@primary"
status = "UP"

[[expect]]
that = "two-writable-primaries"
"#
    ));
}

#[test]
fn steps_that_cannot_work_together_are_mistakes() {
    insta::assert_snapshot!(complaints(
        r#"
title = "x"
expect = []

[[step]]
revert = true

[[step]]
apply = "cut.toml"

[[step]]
apply = "other/cut.toml"

[[step]]
wait = "cut + 5s"

[[step]]
revert = "cuts"

[[step]]
run = []

[[step]]

[[step]]
node = "@leader"
puase = "postgres"
"#
    ));
}

#[test]
fn mistakes_in_rules_of_a_step_are_reported_at_their_place() {
    insta::assert_snapshot!(complaints(
        r#"
title = "x"
expect = []

[[step]]
as = "cut"
[[step.rule]]
node = "@leader"
ports = [0]
action = "drip"
"#
    ));
}

#[test]
fn mistakes_in_conditions_are_reported_with_a_fix() {
    let expects = [
        "that = 'lsited'",
        "that = 'listed'\nnode = 'pg1'\nwithin = '5s'",
        "that = 'listed'\nnode = '@old-replica'\nstate = 'straeming'\nwithin = '5s'",
        "that = 'listed'\nnode = 'pg1'\nstate = ['present', 'running']\nwithin = '5s'",
        "that = 'listed'\nnode = 'pg1'\nstate = 'absent'\nrole = 'laeder'\nwithin = '5s'",
        "that = 'listed'\nnode = 'pg1'\nstate = 'absent'\nrole = 'leader'\nwithin = '5s'",
        "that = 'listed'\nnode = 'pg1'\nstate = []\nwithin = '5s'",
        "that = 'listed'\nnode = 'pg1'\nstate = 'absent'",
        "that = 'port'\nnode = 'pg1'\nmeets = ['accept']\nwithin = '5s'",
        "that = 'rest'\nnode = 'pg1'\nanswers = 'slient'\nwithin = '5s'",
        "that = 'process'\nnode = 'pg1'\nserver = 'patroni2'",
        "that = 'command'\nnode = 'pg1'\ncommand = ' '\nexit = 'fail'\nwithin = '5s'",
        "that = 'server'\nnode = 'pg1'\nproxy = 'primary'\nstatus = 'UP'\nthroughout = true\nwithin = '5s'",
        "that = 'inside'\nnode = 'pg1'\nwritable = true\nthroughout = true\nfor = '5s'\nuntil = 'revert'",
        "that = 'inside'\nnode = 'pg1'\nwritable = true\nwithin = '5s'\nafter = 'strat'",
        "that = 'inside'\nnode = 'pg1'\nwritable = true\nwithin = '5s'\nafter = 'the beginning'",
        "that = 'log'\nnode = 'pg1'",
        "that = 'log'\nlacks = ''\nlevel = 'WARN'",
        "that = 'log'\nlacks = 'x'\nwithin = '5s'",
        "that = 'tracebacks'\nbenign = 'yes'\nother = 'some'",
        "that = 'leader-unchanged'\nfor = '5'",
        "that = 'writes-stop'",
        "that = 'timeline-grows'\ntable = 'no'",
        "that = 'timeline-grows'\nwhen = {}",
        "that = 'timeline-grows'\nwhen = { patroni = '<=four', locale = 'tcp' }",
        "that = 'timeline-grows'\nwhen = 'tcp'",
    ];
    let lines = expects.map(|expect| {
        let text = format!("title = 'x'\n[[step]]\nwait = '1s'\nas = 'start'\n[[expect]]\n{expect}\n");
        format!("{}\n{}", expect.replace('\n', "; "), in_lines(&text))
    });
    insta::assert_snapshot!(lines.join(""));
}

#[test]
fn mistakes_in_rows_deviations_and_steps_are_reported_with_a_fix() {
    let files = [
        "[row]\nid = 1",
        "[row]\nid = '1'\ntest = 'Kill'\ncommand = 'kill -9'",
        "[[deviation]]\nwhen = { patroni = 4 }\ninstead = 'x'",
        "[[step]]\nwait = '1s'\nas = 'revert'",
        "[[step]]\nwait = '1s'\nas = 'a'\n[[step]]\nwait = '1s'\nas = 'a'",
        "[[step]]\nuntil = 'lsted'\nwithin = '1s'",
        "[[step]]\nuntil = 'listed'\nnode = 'pg1'\nwithin = '1s'",
        "[[step]]\nuntil = 'listed'\nnode = 'pg1'\nstate = 'absent'",
        "[[step]]\nuntil = 'new-leader'\nnode = 'pg1'\nwithin = '1s'",
        "[[step]]\nuntil = 'log'\nlacks = 'x'\nwithin = '1s'",
        "[[step]]\napply = 'a.toml'\nwhen = { local = 'tcp' }\n[[step]]\nrevert = 'a'\nwhen = { local = 'socket' }",
        "[[step]]\napply = 'a.toml'\nwhen = { patroni = '<4' }\n[[step]]\napply = 'a.toml'\nwhen = { patroni = '<5' }",
    ];
    let lines = files.map(|file| {
        let step = if file.contains("[[step]]") { "" } else { "\n[[step]]\nwait = '1s'" };
        let text = format!("title = 'x'\nexpect = []\n{file}{step}\n");
        format!("{}\n{}", file.replace('\n', "; "), in_lines(&text))
    });
    insta::assert_snapshot!(lines.join(""));
}

/// Prints each error of a file as one line.
pub(crate) fn in_lines(text: &str) -> String {
    let rejected = Scenario::parse("s.toml", "s", text).expect_err(text);
    let problems = rejected.problems().iter().map(|problem| {
        let label = problem.label().unwrap_or_default();
        format!("  {} [{label}] → {}\n", problem.message(), problem.fix().unwrap_or_default())
    });
    problems.collect()
}

#[test]
fn one_file_serves_clusters_of_every_kind() {
    let text = r#"
title = "x"
document = "The leader is lost."

[row]
id = "1B"
test = "Switchover attempt"
commands = """
patronictl switchover
"""

[[deviation]]
when = { local = "socket", patroni = ">=3.0.2, <4" }
claim = "The leader is lost"
instead = "It stays."
because = "Patroni reaches PostgreSQL past the cut."

[[step]]
apply = "cut.toml"
when = { local = "tcp" }
[[step]]
apply = "cut.toml"
when = { local = "socket" }
[[step]]
until = "listed"
as = "gone"
node = "@any-replica"
state = ["absent", "stopped"]
within = "2 * ttl"
[[step]]
until = "log"
contains = "promoted"
within = "2 * ttl"
[[step]]
revert = "cut"

[[expect]]
that = "leader-lost"
within = "5s"
after = "gone"
when = { local = "tcp" }
table = false
"#;
    let scenario = parsed(text);
    let row = scenario.row.as_ref().expect("a row");
    assert_eq!((row.id.as_str(), row.commands.as_str()), ("1B", "patronictl switchover"));
    let deviation = &scenario.deviations[0];
    assert_eq!(deviation.when.patroni.as_ref().map(ToString::to_string).as_deref(), Some(">=3.0.2, <4"));
    let names: Vec<_> = scenario.steps.iter().filter_map(|step| step.name.as_deref()).collect();
    assert_eq!(names, ["cut", "cut", "gone"]);
    assert_eq!(
        scenario.steps[2].in_words(),
        "until `patronictl list` does not show @any-replica, or shows it stopped, within 2 * ttl"
    );
    assert_eq!(
        scenario.steps[3].in_words(),
        "until the log of * has a line with \"promoted\", within 2 * ttl"
    );
    assert!(!scenario.expectations[0].in_table);
}

#[test]
fn rules_can_stand_in_the_step() {
    let text = r#"
title = "x"
expect = []
[[step]]
as = "wire"
for = "2m"
must_hit = false
[[step.rule]]
node = "@leader"
ports = [5432]
action = "reject"
[[step]]
revert = "wire"
"#;
    let scenario = parsed(text);
    let StepKind::Apply(apply) = &scenario.steps[0].kind else { panic!("{:?}", scenario.steps) };
    assert_eq!((apply.name.as_str(), apply.must_hit), ("wire", false));
    let CutSource::Inline(policy) = &apply.source else { panic!("{apply:?}") };
    assert_eq!(policy.rules.len(), 1);
    assert!(matches!(&scenario.steps[1].kind, StepKind::Revert(Some(name)) if name == "wire"));
}

#[test]
fn a_step_on_etcd_is_for_clusters_with_etcd() {
    let text = "title = 'x'\nexpect = []\n[lab]\netcd_members = 1\n[[step]]\nstop = 'etcd'\nnode = 'pg1'";
    let scenario = parsed(text);
    let mut cluster = cluster(1);
    cluster.patroni.store = Some(Store::Zookeeper);
    assert_eq!(
        scenario.unmet(&cluster),
        [
            "etcd must have 1 members, but the DCS is ZooKeeper",
            "the step `stop etcd on pg1` needs etcd, but the DCS is ZooKeeper"
        ]
    );
    cluster.patroni.store = None;
    cluster.etcd = EtcdEndpoints::at(vec!["http://10.0.0.1:2379".to_owned()]);
    assert_eq!(scenario.unmet(&cluster), [""; 0]);
}

#[test]
fn no_step_or_expectation_is_left_out_because_a_setting_is_unknown() {
    let text = r#"
title = "x"
[[step]]
wait = "1s"
when = { local = "tcp" }
[[expect]]
that = "writes-continue"
when = { failsafe = true, patroni = ">=3.1" }
[[expect]]
that = "timeline-unchanged"
when = { local = "socket", pooled = true, synchronous = false }
"#;
    let mut scenario = parsed(text);
    let mut cluster = cluster(0);
    let (tcp, socket) = (Some(LocalConnection::Tcp), Some(LocalConnection::Socket));
    for (local, failsafe, patroni, missing) in [
        (None, None, None, &["failsafe", "local", "synchronous", "version"][..]),
        (socket, Some(true), None, &["synchronous", "version"]),
        (tcp, Some(true), None, &["version"]),
        // A setting that decides nothing on this cluster may be missing.
        (tcp, Some(false), None, &[]),
        (tcp, Some(false), Some("4.1.5"), &["version"]),
    ] {
        (cluster.patroni.local, cluster.patroni.failsafe) = (local, failsafe);
        scenario.lab.patroni = patroni.map(str::to_owned);
        let undecided = scenario.undecided(&cluster);
        assert!(undecided.iter().eq(missing), "{undecided:?}");
    }
}

#[test]
fn zookeeper_keeps_the_keys_of_a_patroni_that_hangs() {
    let text = "title = 'x'\nexpect = []\n[[step]]\nwait = '1s'\nwhen = { local = 'tcp' }";
    let scenario = parsed(text);
    let mut cluster = cluster(0);
    for (store, local, unmet) in [
        (Store::Zookeeper, LocalConnection::Tcp, 1),
        (Store::Zookeeper, LocalConnection::Socket, 0),
        (Store::Consul, LocalConnection::Tcp, 0),
    ] {
        (cluster.patroni.store, cluster.patroni.local) = (Some(store), Some(local));
        assert_eq!(scenario.unmet(&cluster).len(), unmet, "{store} {local}");
    }
}

#[test]
fn a_scenario_says_which_nodes_and_ports_it_needs() {
    let text = "title = 'x'\nexpect = []\n[lab]\nhaproxy = true\n[[step]]\nstop = 'patroni'\nnode = \"@other-replica\"";
    let scenario = parsed(text);
    let mut cluster = cluster(2);
    let mut haproxy = HaproxyEndpoints::at(([10, 0, 0, 9], 5000).into());
    haproxy.proxies.insert("primary".to_owned(), "batman".to_owned());
    cluster.haproxy = Some(haproxy.clone());
    assert_eq!(
        scenario.unmet(&cluster),
        [
            "HAProxy must lead clients to replicas, too, but has no port for them",
            "it must have two standbys, but has 1"
        ]
    );
    haproxy.proxies.insert("replica".to_owned(), "robin".to_owned());
    (cluster.haproxy, cluster.nodes) = (Some(haproxy), self::cluster(3).nodes);
    assert_eq!(scenario.unmet(&cluster), [""; 0]);
}

#[test]
fn a_second_standby_is_needed_only_where_the_scenario_names_it() {
    for (table, needed) in [
        ("[[step]]\nstop = 'patroni'\nnode = '@other-replica'", true),
        ("[[step]]\nstop = 'patroni'\nnode = '@other-replica'\nwhen = { local = 'socket' }", false),
        ("[[step]]\nstop = 'patroni'\nnode = '@any-replica' # not \"@other-replica\"", false),
        ("[[step]]\nswitchover = '@other-replica'", true),
        ("[[step]]\nswitchover = true\nleader = '@other-replica'", true),
        ("[[step]]\nfailover = '@other-replica'", true),
        ("[[step]]\nuntil = 'listed'\nnode = '@other-replica'\nstate = 'running'\nwithin = '5s'", true),
        ("[[step]]\nuntil = 'log'\nnode = '@other-replica'\ncontains = 'x'\nwithin = '5s'", true),
        ("[[step]]\nrule = [{ node = '@other-replica', ports = [5432], action = 'drop' }]", true),
        ("[[expect]]\nthat = 'leader-is'\nnode = '@other-replica'", true),
        ("[[expect]]\nthat = 'rest'\nnode = '@other-replica'\nanswers = 200\nwithin = '5s'", true),
        ("[[expect]]\nthat = 'log'\nnode = '@other-replica'\nlacks = 'x'", true),
        ("[[expect]]\nthat = 'tracebacks'\nnode = '@other-replica'", true),
        ("[[expect]]\nthat = 'leader-is'\nnode = '@other-replica'\nwhen = { local = 'socket' }", false),
    ] {
        let missing = if table.starts_with("[[step]]") { "expect = []" } else { "step = [{ wait = '1s' }]" };
        let text = format!("title = 'x'\n{missing}\n{table}\n");
        let prepared = PreparedScenario::new(parsed(&text), Path::new(".")).expect("nothing to read");
        let unmet = |nodes| {
            let mut cluster = cluster(nodes);
            cluster.patroni.local = Some(LocalConnection::Tcp);
            prepared.unmet(&cluster).len()
        };
        assert_eq!((unmet(2), unmet(3)), (usize::from(needed), 0), "{table}");
    }
}

#[test]
fn a_topology_needs_the_hosts_that_it_names() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../policies/standby-cluster");
    let unmet = |scenario: &str, cluster: &Inventory| {
        let scenario = Scenario::load(&folder.join(scenario)).expect("a shipped scenario");
        PreparedScenario::new(scenario, &folder).expect("nothing to read").unmet(cluster)
    };
    let mut cluster = cluster(3);
    cluster.patroni.version = Some("4.1.5".to_owned());
    let needs = [
        ("leader-isolated.toml", "the step `apply alone` cannot be done: it names `@dcs`"),
        ("source-cut-off.toml", "the step `apply link` cannot be done: it names `@source`"),
    ];
    (cluster.patroni.store, cluster.patroni.standby_cluster) = (Some(Store::Consul), Some(Vec::new()));
    for (scenario, why) in needs {
        let unmet = unmet(scenario, &cluster);
        assert!(unmet.len() == 1 && unmet[0].starts_with(why), "{unmet:?}");
    }
    cluster.etcd = EtcdEndpoints::at(vec!["http://10.0.0.4:2379".to_owned()]);
    (cluster.patroni.store, cluster.patroni.standby_cluster) = (None, Some(vec![[10, 1, 0, 9].into()]));
    for (scenario, _) in needs {
        assert_eq!(unmet(scenario, &cluster), [""; 0]);
    }
}

#[test]
fn expectations_of_one_kind_get_names_of_their_own() {
    let text = r#"
title = "x"
step = [{ wait = "1s" }]
expect = [
    { that = "timeline-grows" },
    { that = "timeline-grows" },
    { that = "writes-continue", name = "timeline-grows" },
    { that = "writes-continue", when = { local = "tcp" } },
    { that = "writes-continue", when = { local = "socket" } },
]
"#;
    let scenario = parsed(text);
    let names: Vec<_> = scenario.expectations.iter().map(|expectation| expectation.name.as_str()).collect();
    assert_eq!(names[..3], ["timeline-grows", "timeline-grows-2", "timeline-grows-3"]);
    assert_eq!(names[3..], ["writes-continue", "writes-continue"], "no cluster has both");
}

#[test]
fn the_shipped_scenarios_can_be_prepared() {
    let policies = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../policies");
    let mut ids = Vec::new();
    for folder in ["scenarios", "patroni-ha", "standby-cluster"].map(|folder| policies.join(folder)) {
        let paths = std::fs::read_dir(&folder)
            .expect("the folder is there")
            .map(|entry| entry.expect("a file").path());
        for path in paths.filter(|path| path.file_name().is_some_and(|name| name != "suite.toml")) {
            let scenario = Scenario::load(&path).unwrap_or_else(|error| panic!("{error:?}"));
            let prepared =
                PreparedScenario::new(scenario, &folder).unwrap_or_else(|error| panic!("{error:?}"));
            ids.push(prepared.scenario().id.clone());
        }
    }
    for id in ["primary-5432-drop", "standby-isolation-1B", "primary-process-4", "source-cut-off"] {
        assert!(ids.iter().any(|shipped| shipped == id), "{id}");
    }
}

#[test]
fn the_scenario_of_the_manual_is_a_good_one() {
    let page = include_str!("../../../../docs/scenarios.md");
    let scenario = page.split("```toml\n").find(|block| block.starts_with("title")).expect("a scenario");
    let (text, _) = scenario.split_once("```").expect("the end of the block");
    let scenario = parsed(text);
    assert_eq!((scenario.steps.len(), scenario.deviations.len()), (3, 1));
}

#[test]
fn a_scenario_is_for_standby_clusters_or_for_all_others() {
    let mut cluster = cluster(0);
    for (wanted, replays, lacks) in [
        (false, false, None),
        (true, false, Some("it must be a standby cluster")),
        (false, true, Some("clients must be able to write to it")),
        (true, true, None),
    ] {
        cluster.patroni.standby_cluster = replays.then(Vec::new);
        let unmet = LabNeeds { standby_cluster: wanted, ..LabNeeds::default() }.unmet(&cluster);
        assert_eq!(unmet.len(), usize::from(lacks.is_some()), "{unmet:?}");
        assert!(lacks.is_none_or(|lacks| unmet[0].starts_with(lacks)), "{unmet:?}");
    }
}
