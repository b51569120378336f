//! Tests the actions of a scenario on a real cluster, one after another.

use std::{fs, os::unix::fs::PermissionsExt, path::Path, thread, time::Duration};

use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_history::ZeroFrom;
use netsplit_lab::Machine;
use netsplit_protocol::events::{EndedBy, FaultEnded, Reverted};
use netsplit_run::recorder::{EVENTS_FILE, read_events};
use netsplit_scenario::ExpectationVerdict;
use netsplit_spec::cluster::Inventory;
use rustix::process::Signal;

use crate::{
    fixture::{TestLab, result, shipped, wait_for_words, write},
    harness::{netsplit_command, poll_until, run_line, signal},
    second_try,
};

/// No failover is expected. Patroni restarts the PostgreSQL that was killed, and the paused one continues.
const SAME_LEADER: &str = r#"
title = "The primary's PostgreSQL is killed and paused"

[accept]
lost_writes = "any"
because = "Replication is asynchronous, and a leader that has just started may have no standby yet."

# On a fast machine, Patroni would start PostgreSQL again before writes count as stopped.
[[step]]
pause = "patroni"
node = "@leader"
[[step]]
kill = "postgres"
signal = "KILL"
node = "@leader"
[[step]]
wait = "2s"
[[step]]
resume = "patroni"
node = "@leader"
[[step]]
until = "writes-back"
within = "30s"
required = true
[[step]]
pause = "postgres"
node = "@any-replica"
[[step]]
resume = "postgres"
node = "@any-replica"
[[step]]
until = "healthy"
within = "60s"
required = true
# No step resumes this one: the end of the run does.
[[step]]
pause = "patroni"
node = "@any-replica"

[[expect]]
that = "leader-unchanged"
[[expect]]
that = "writes-stop"
within = "5s"
[[expect]]
that = "writes-back"
within = "30s"
"#;

/// Faults on several nodes at one moment. All are too short for a failover.
const SEVERAL: &str = r#"
title = "Several nodes, the postmaster, a link, and a rule on the load balancer"

[[step]]
pause = "postmaster"
node = "@standby"
[[step]]
resume = "postmaster"
node = "@standby"
[[step]]
as = "hup"
kill = "patroni"
signal = "HUP"
node = "*"
[[step]]
link = "down"
node = ["@any-replica", "@other-replica"]
[[step]]
run = ["sh", "-c", "ip -brief link show eth0 | grep -qw DOWN"]
node = "@replica"
[[step]]
link = "up"
node = "@any-replica"
[[step]]
run = ["sh", "-c", "ip link show eth0 up | grep -q eth0"]
node = "@any-replica"
[[step]]
must_hit = false
[[step.rule]]
node = "@haproxy"
peers = ["@dcs"]
action = "drop"
# No step brings the other link up: the end of the run does.

[[expect]]
that = "leader-unchanged"
after = "hup"
"#;

/// An alarm ends the run while one machine is off and another is frozen.
const INCIDENT: &str = r#"
title = "Faults that overlap, and an alarm"

[[step]]
run = ["sh", "-c", "test $NETSPLIT_NODE = dcs"]
node = "@etcd-leader"
[[step]]
power_off = true
node = "@any-replica"
[[step]]
power_on = true
node = "@any-replica"
[[step]]
until = "healthy"
within = "90s"
required = true
[[step]]
power_off = true
node = "@any-replica"
[[step]]
pause = "*"
node = "@other-replica"
[[step]]
as = "alarm"
run = ["touch", "FOLDER/alarm"]
[[step]]
wait = "300s"

[[expect]]
that = "command"
name = "no-alarm"
node = "@leader"
command = "test ! -e FOLDER/alarm"
throughout = true
abort = true
"#;

/// The controller is killed while a link is down.
const LINK_DOWN: &str = r#"
title = "A link that nobody brings up"
expect = []

[[step]]
link = "down"
node = "mon"
[[step]]
wait = "300s"
"#;

/// Switchovers to a node that does not exist, and to a replica.
const SWITCHOVERS: &str = r#"
title = "Switchovers"

[accept]
lost_writes = "any"
because = "Replication is asynchronous, and a leader that has just started may have no standby yet."

[[step]]
switchover = "pg9"
status = 412
[[step]]
switchover = "@any-replica"
[[step]]
until = "healthy"
within = "60s"
required = true
# A wrong expectation, which does not end the scenario.
[[step]]
switchover = "pg9"
status = 200

[[expect]]
that = "new-leader"
within = "15s"
"#;

/// Requests to Patroni through its REST API and through `patronictl`. A role names the same node in all steps, even after the
/// leader has changed.
const BY_EITHER_WAY: &str = r#"
title = "Requests by REST and by patronictl"

[accept]
lost_writes = "any"
because = "Replication is asynchronous, and a leader that has just started may have no standby yet."

[[step]]
as = "deaf"
[[step.rule]]
node = "@any-replica"
direction = "in"
protocol = "tcp"
ports = [8008]
action = "reset"
[[step]]
switchover = "@any-replica"
status = 412
body = "no good candidates"
[[step]]
switchover = "@any-replica"
via = "patronictl"
status = 412
exit = 0
[[step]]
failover = "@any-replica"
via = "patronictl"
status = 412
[[step]]
failover = true
status = 400
[[step]]
revert = true
[[step]]
until = "healthy"
within = "60s"
required = true
[[step]]
maintenance = true
[[step]]
maintenance = true
via = "patronictl"
exit = 1
body = "already paused"
[[step]]
maintenance = false
via = "patronictl"
[[step]]
maintenance = true
via = "patronictl"
[[step]]
maintenance = false
[[step]]
restart = true
node = "@any-replica"
[[step]]
restart = true
node = "@other-replica"
via = "patronictl"
[[step]]
switchover = "@any-replica"
via = "patronictl"
[[step]]
until = "healthy"
within = "60s"
required = true
# The same node still, though it leads now.
[[step]]
restart = true
node = "@any-replica"
[[step]]
failover = "@old-leader"
[[step]]
until = "healthy"
within = "60s"
required = true
[[step]]
failover = "@new-leader"
via = "patronictl"
[[step]]
until = "healthy"
within = "60s"
required = true
[[step]]
kill = "haproxy"
signal = "KILL"
[[step]]
start = "haproxy"
[[step]]
kill = "etcd"
signal = "KILL"
[[step]]
start = "etcd"
# No step starts these again: the end of the run does.
[[step]]
kill = "haproxy"
signal = "KILL"
[[step]]
stop = "patroni"
node = "@other-replica"
[[step]]
maintenance = true

[[expect]]
that = "new-leader"
within = "120s"
"#;

/// A small standby can be back before `HAProxy` misses it, and then `member-back` never holds. So the steps wait for the new process.
const REINITIALISED: &str = r#"
title = "Both standbys are copied again"
expect = [{ that = "leader-unchanged" }]
step = [
  { reinitialise = true, node = "@any-replica" },
  { reinitialise = true, node = "@other-replica", via = "patronictl" },
  { until = "process", node = "@any-replica", server = "postgres", state = "another", within = "60s", required = true },
  { until = "process", node = "@other-replica", server = "postgres", state = "another", within = "60s", required = true },
  { until = "healthy", within = "60s", required = true },
]
"#;

/// The scenario does not undo its changes, and the operator interrupts the last step.
const INTERRUPTED: &str = r#"
title = "An operator who changes their mind"

[[step]]
maintenance = true
[[step]]
stop = "patroni"
node = "@any-replica"
[[step]]
pause = "patroni"
node = "@other-replica"
[[step]]
wait = "300s"

[[expect]]
that = "leader-unchanged"
"#;

/// The leader's REST API refuses, so `patronictl` writes the request to the DCS.
const THROUGH_THE_DCS: &str = r#"
title = "A switchover that the leader cannot be asked for"

[accept]
lost_writes = "any"
because = "Replication is asynchronous, and a leader that has just started may have no standby yet."

[[step]]
[[step.rule]]
node = "@leader"
ports = [8008]
action = "reset"
[[step]]
switchover = "@any-replica"
via = "patronictl"

[[expect]]
that = "new-leader"
within = "40s"
"#;

const LEFT_STOPPED: &str = r#"
title = "A Patroni that netsplit cannot start again"
expect = []

[[step]]
stop = "patroni"
node = "@any-replica"
"#;

/// All tests share one lab, because making a lab takes longer than most of them.
#[test]
fn actions_on_a_real_cluster() {
    let (cluster, folder) = (TestLab::up("act"), tempfile::tempdir().unwrap());
    a_cluster_is_killed_paused_and_switched_over(&cluster, folder.path());
    standbys_are_reinitialised(&cluster, folder.path());
    several_nodes_are_acted_on_at_one_moment(&cluster, folder.path());
    an_alarm_ends_faults_that_overlap(&cluster, folder.path());
    faults_that_someone_else_ends_make_the_run_invalid(&cluster, folder.path());
    a_link_comes_up_when_the_controller_is_killed(&cluster, folder.path());
    patroni_is_asked_by_either_way_and_everything_is_put_back(&cluster, folder.path());
    what_an_interrupted_run_left_is_put_back(&cluster, folder.path());
    a_switchover_through_the_dcs_counts(&cluster, folder.path());
    a_leader_without_time_to_start_is_replaced(&cluster, folder.path());
    what_cannot_be_put_back_stands_beside_the_verdict(folder.path());
}

fn standbys_are_reinitialised(cluster: &TestLab, folder: &Path) {
    let (code, result) = cluster.run(&write(folder, "copied", REINITIALISED), &folder.join("copied"));
    second_try::if_spoiled(&result, RunVerdict::Pass);
    assert_eq!((code, result.verdict), (Some(0), RunVerdict::Pass), "{result:#?}");
}

fn several_nodes_are_acted_on_at_one_moment(cluster: &TestLab, folder: &Path) {
    let (code, result) = cluster.run(&write(folder, "several", SEVERAL), &folder.join("several"));
    second_try::if_spoiled(&result, RunVerdict::Pass);
    assert_eq!((code, result.verdict), (Some(0), RunVerdict::Pass), "{result:#?}");
    let acted = |step: usize| result.steps[step].action.clone().unwrap();
    assert_eq!([0, 2, 3, 5].map(|step| acted(step).names().count()), [2, 3, 2, 1]);
    assert_eq!(acted(0).outcome.unwrap().matches("its children go on").count(), 2);
    assert_eq!(result.cuts[0].node, "ha");
    let back = acted(result.steps.len() - 1).outcome.unwrap();
    assert_eq!(back.matches("is up again").count(), 1, "{back}");
}

fn an_alarm_ends_faults_that_overlap(cluster: &TestLab, folder: &Path) {
    fs::set_permissions(folder, fs::Permissions::from_mode(0o755)).unwrap();
    let text = INCIDENT.replace("FOLDER", folder.to_str().unwrap());
    let (code, result) = cluster.run(&write(folder, "incident", &text), &folder.join("incident"));
    assert_eq!(
        (code, result.reason.as_deref().is_some_and(|it| it.contains("no-alarm"))),
        (Some(1), true),
        "{result:#?}"
    );
    let acted = |step: usize| result.steps[step].action.clone().unwrap();
    assert_eq!(acted(0).node.as_deref(), Some("dcs"));
    let wait = &result.steps[7];
    assert!(wait.to_s.unwrap() - wait.from_s < 10.0, "{wait:?}");
    let back = acted(result.steps.len() - 1).outcome.unwrap();
    assert!(back.contains("is on again"), "{back}");
    let report = fs::read_to_string(folder.join("incident/report.md")).unwrap();
    assert!(report.contains("The run was aborted") && !report.contains("Left behind"), "{report}");
}

fn faults_that_someone_else_ends_make_the_run_invalid(cluster: &TestLab, folder: &Path) {
    let leader = cluster.leader();
    let standby = cluster.inventory().nodes.iter().find(|node| node.name != leader).unwrap();
    let text = "title = 'Undone'\nexpect = []\nstep = [
        { rule = [{ node = 'NODE', ports = [5433], action = 'drop' }], for = '6s', must_hit = false },
        { pause = 'patroni', node = 'NODE' },
        { link = 'down', node = 'NODE' },
        { wait = '6s' },
    ]";
    let out = folder.join("undone");
    let mut run = cluster.start(&write(folder, "undone", &text.replace("NODE", &standby.name)), &out);
    wait_for_words(&out.join(EVENTS_FILE), "\"wait 6s\"", Duration::from_mins(2));
    netsplit_cut::cut::revert(&cluster.cuts()[0].id).unwrap();
    cluster.signal_patroni(&standby.name, Signal::CONT);
    assert!(cluster.on(&standby.name, &["ip", "link", "set", "eth0", "up"]).status().unwrap().success());
    assert_eq!(run.wait().unwrap().code(), Some(4));
    let events = read_events(&out.join(EVENTS_FILE)).unwrap();
    let cuts: Vec<_> = events.iter().filter_map(|event| Some(&*event.after::<Reverted>()?.why)).collect();
    let actions: Vec<_> = events.iter().filter_map(|event| Some(event.after::<FaultEnded>()?.by)).collect();
    assert_eq!((cuts, actions), (vec![Reverted::REMOVED], vec![EndedBy::Other; 2]));
}

fn a_link_comes_up_when_the_controller_is_killed(cluster: &TestLab, folder: &Path) {
    let mon = cluster.inventory().observed_from().to_string();
    let mon = mon.trim_start_matches("netns:");
    let is_up = || run_line(&format!("ip -n {mon} link show eth0 up")).contains("eth0");
    let mut run = cluster.start(&write(folder, "link", LINK_DOWN), &folder.join("link"));
    poll_until("the link is down", Duration::from_mins(2), || {
        assert!(run.try_wait().unwrap().is_none(), "it never waits");
        !is_up()
    });
    signal(run.id(), Signal::KILL);
    run.wait().unwrap();
    poll_until("the link is up", Duration::from_secs(20), is_up);
}

fn patroni_is_asked_by_either_way_and_everything_is_put_back(cluster: &TestLab, folder: &Path) {
    let (code, result) = cluster.run(&write(folder, "either", BY_EITHER_WAY), &folder.join("either"));
    second_try::if_spoiled(&result, RunVerdict::Pass);
    assert_eq!((code, result.verdict), (Some(0), RunVerdict::Pass), "{result:#?}");
    let node = |step: usize| result.steps[step].action.as_ref().unwrap().node.clone().unwrap();
    assert_eq!(node(12), node(16), "@any-replica is one node all the way");
    let back = result.steps.last().unwrap().action.as_ref().unwrap().outcome.clone().unwrap();
    for words in ["maintenance mode is off again", "Patroni on", "HAProxy on ha"] {
        assert!(back.contains(words), "{back}");
    }
}

fn a_switchover_through_the_dcs_counts(cluster: &TestLab, folder: &Path) {
    let (code, result) = cluster.run(&write(folder, "dcs", THROUGH_THE_DCS), &folder.join("dcs"));
    second_try::if_spoiled(&result, RunVerdict::Pass);
    assert_eq!((code, result.verdict), (Some(0), RunVerdict::Pass), "{result:#?}");
    let answer = result.steps[1].action.as_ref().unwrap().request.as_ref().unwrap();
    assert!(answer.status.is_none() && answer.new_leader.is_some(), "{answer:?}");
}

fn a_leader_without_time_to_start_is_replaced(cluster: &TestLab, folder: &Path) {
    cluster.patronictl(&["edit-config", "--force", "--set", "primary_start_timeout=0"]);
    // Each Patroni reads the new configuration in its next round.
    thread::sleep(Duration::from_secs(2));
    let mut inventory = cluster.inventory().clone();
    inventory.patroni.primary_start_timeout = Some(0);
    let (file, out) = (folder.join("no-time.toml"), folder.join("no-time"));
    inventory.save(&file).unwrap();
    let mut run = netsplit_command();
    run.arg("run").arg(shipped("patroni-ha/primary-process-1"));
    let output = run.arg("--cluster").arg(file).arg("--out").arg(out).output().unwrap();
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stdout));
}

fn what_cannot_be_put_back_stands_beside_the_verdict(folder: &Path) {
    // Patroni no longer has the settings of the lab's own inventory.
    let (file, now) = (folder.join("inventory.toml"), Inventory::load(&folder.join("no-time.toml")).unwrap());
    Inventory { lab: None, ..now }.save(&file).unwrap();
    let mut run = netsplit_command();
    run.arg("run").arg(write(folder, "left", LEFT_STOPPED)).arg("--yes").arg("--cluster").arg(file);
    let output = run.arg("--out").arg(folder.join("left")).output().unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "{printed}");
    let second = printed.trim_start().lines().nth(1).unwrap();
    assert!(second.starts_with("Left behind: ") && second.contains("systemctl restart patroni"), "{printed}");
}

fn what_an_interrupted_run_left_is_put_back(cluster: &TestLab, folder: &Path) {
    let patronis = || Machine::POSTGRES.map(|host| cluster.pids(host).patroni);
    let before = patronis();
    assert!(before.iter().all(Option::is_some), "{before:?}");
    let out = folder.join("interrupted");
    let mut run = cluster.start(&write(folder, "interrupted", INTERRUPTED), &out);
    poll_until("the last step", Duration::from_mins(2), || {
        assert!(run.try_wait().unwrap().is_none(), "it never waits");
        fs::read_to_string(out.join("events.jsonl")).unwrap_or_default().contains("\"wait 300s\"")
    });
    signal(run.id(), Signal::INT);
    assert_eq!(run.wait().unwrap().code(), Some(130));
    let result: RunResult = result(&out);
    let back = result.steps.last().unwrap().action.as_ref().unwrap().outcome.clone().unwrap();
    for words in ["goes on", "is started again", "maintenance mode is off again"] {
        assert!(back.contains(words), "{back}");
    }
    let after = patronis();
    assert!(after.iter().all(Option::is_some), "{after:?}");
    assert_eq!(before.iter().zip(&after).filter(|(before, after)| before != after).count(), 1);
}

fn a_cluster_is_killed_paused_and_switched_over(cluster: &TestLab, folder: &Path) {
    let run = |name: &str, text: &str| cluster.run(&write(folder, name, text), &folder.join(name));

    let (code, same) = run("same", SAME_LEADER);
    second_try::if_spoiled(&same, RunVerdict::Pass);
    assert_eq!((code, same.verdict), (Some(0), RunVerdict::Pass), "{same:#?}");
    assert_eq!(same.metrics.course.zero, Some(ZeroFrom::Action));
    let killed = same.steps[1].action.as_ref().unwrap();
    assert!(killed.node.is_some() && killed.outcome.as_ref().unwrap().ends_with("is dead"), "{killed:?}");
    let paused = same.steps[5].action.as_ref().unwrap().outcome.as_ref().unwrap();
    assert!(paused.contains("processes in all"), "{paused}");

    // A run begins with a healthy cluster, so the Patroni that was paused has continued.
    let (code, switched) = run("switched", SWITCHOVERS);
    second_try::if_spoiled(&switched, RunVerdict::Fail);
    assert_eq!((code, switched.verdict), (Some(1), RunVerdict::Fail), "{switched:#?}");
    let answer = |step: usize| switched.steps[step].action.as_ref()?.request.as_ref()?.status;
    assert_eq!([0, 1, 3].map(answer), [Some(412), Some(200), Some(412)], "{:#?}", switched.steps);
    let verdicts: Vec<_> = switched.expectations.iter().map(|one| (one.name.as_str(), one.verdict)).collect();
    assert_eq!(
        verdicts,
        [
            ("new-leader", ExpectationVerdict::Pass),
            ("step-1-answer", ExpectationVerdict::Pass),
            ("step-2-answer", ExpectationVerdict::Pass),
            ("step-4-answer", ExpectationVerdict::Fail),
        ]
    );
}
