//! Tests runs on a simulated cluster.

mod abort;
mod moves;
mod undecided;
mod world;

use std::{
    collections::BTreeMap,
    fs,
    net::Ipv4Addr,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use world::MadeUp;

use super::{Cluster, Cutting, PreparedScenario, RunNotice, Waits, kept, run_with};
use crate::{rebuild::rebuild, recorder::EVENTS_FILE};
use netsplit_base::{errors::Failure, threads::lock};
use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_fakes::host::{INVENTORY, Postmaster};
use netsplit_history::{TransitionKind, ZeroFrom};
use netsplit_protocol::events::{ClusterView, Event};
use netsplit_scenario::Scenario;
use netsplit_spec::{
    accept::TimeLimit,
    cluster::{Client, Inventory, Login, Target},
    proof::{EdgeVerdict, ProbeMet},
};

const CUT_AND_REVERT: &str = r#"
title = "x"
[lab]
local = "tcp"
[[step]]
[[step.rule]]
node = "@leader"
ports = [5432]
action = "drop"
[[step]]
until = "new-leader"
within = "20s"
[[step]]
revert = true
[[expect]]
that = "new-leader"
within = "20s"
"#;

fn inventory() -> Inventory {
    // This cluster has no time in which it could recover. The simulator tests that.
    let mut inventory = Inventory::parse(INVENTORY, "inventory.toml").expect("a good inventory");
    inventory.accept.recovery = Some(TimeLimit::Any);
    inventory
}

fn go(world: &MadeUp, text: &str) -> RunResult {
    go_on(&inventory(), world, text)
}

fn go_on(inventory: &Inventory, world: &MadeUp, text: &str) -> RunResult {
    let folder = tempfile::tempdir().expect("a folder");
    go_into(&folder.path().join("run"), inventory, world, text)
}

/// Runs a scenario, and checks the conditions that every run must meet.
fn go_into(directory: &Path, inventory: &Inventory, world: &MadeUp, text: &str) -> RunResult {
    let scenario = Scenario::parse("s.toml", "cut-and-revert", text).expect("a good scenario");
    let prepared = PreparedScenario::new(scenario, Path::new(".")).expect("nothing to read");
    let (asked, patience) = (AtomicUsize::new(0), world.patience);
    let stop = || asked.fetch_add(1, Ordering::Relaxed) >= patience;
    let cluster = Cluster { inventory, connect: world, cutting: &Cutting::default() };
    let waits = Waits { health: Duration::ZERO, without_client: Duration::ZERO, pause: Duration::ZERO };
    let result =
        run_with(waits, &prepared, &cluster, directory, write_result, &stop, &mut |_: RunNotice<'_>| {})
            .expect("a report");
    assert!(lock(&world.in_force).is_empty(), "a cut is still in force");
    assert_eq!(rebuild(directory).expect("a whole record").0, result, "a rebuilt result differs");
    let reported = fs::read_to_string(directory.join(REPORT)).expect("a report");
    let read: RunResult = serde_json::from_str(&reported).expect("reads back");
    assert_eq!(serde_json::to_value(read).unwrap(), serde_json::to_value(&result).unwrap());
    result
}

#[track_caller]
fn assert_ends(result: &RunResult, verdict: RunVerdict, reason: &str) {
    assert_eq!(result.verdict, verdict, "{:?}", result.reason);
    assert!(result.reason.as_deref().is_some_and(|said| said.contains(reason)), "{:?}", result.reason);
}

const REPORT: &str = "result.json";

fn write_result(directory: &Path, result: &RunResult, _: &[Event]) -> Result<(), Failure> {
    Ok(fs::write(directory.join(REPORT), serde_json::to_string(result)?)?)
}

#[test]
fn a_step_waits_for_its_mark_no_longer_than_the_record_takes() {
    let moments = "[[step]]\nwait = '10ms'\n".repeat(5);
    let text = format!("title = 'x'\nexpect = []\n{moments}");
    let result = go(&MadeUp::default(), &text);
    let (first, last) = (&result.steps[0], &result.steps[4]);
    let took = last.to_s.expect("it ended") - first.from_s;
    // A mark that is not found costs two seconds.
    assert!(took < 2.0, "five moments took {took} s");
}

#[test]
fn how_many_sockets_a_cut_closed_is_recorded_and_reported() {
    let closing = CUT_AND_REVERT.replace("[5432]", "[5432]\nclose_sockets = true");
    let cut_in_words = |text: &str| {
        let result = go(&MadeUp::default(), text);
        let cut =
            result.transitions.into_iter().find(|it| it.what == TransitionKind::CutInForce).expect("a cut");
        cut.to.expect("its rules")
    };
    assert_eq!(cut_in_words(&closing), "drop tcp to 5432; 3 sockets closed");
    assert_eq!(cut_in_words(CUT_AND_REVERT), "drop tcp to 5432");
}

#[test]
fn a_paused_server_continues_when_the_run_ends() {
    let postmaster = Postmaster::start();
    let mut inventory = inventory();
    inventory.nodes[0].data_dir = Some(postmaster.data_dir().to_owned());
    let pause = "title = 'x'\nexpect = []\n[[step]]\npause = 'postgres'\nnode = '@leader'\n";
    for (name, rest, interrupted) in [
        ("end", "", false),
        ("error", "[[step]]\nrun = ['false']", false),
        ("interrupt", "[[step]]\nrun = ['sleep', '600']", true),
    ] {
        let world = MadeUp { patience: if interrupted { 12 } else { usize::MAX }, ..MadeUp::default() };
        let result = go_on(&inventory, &world, &format!("{pause}{rest}"));
        assert_eq!(result.interrupted, interrupted, "{name}: {:?}", result.reason);
        let acted = result.steps[0].action.as_ref().expect("an action");
        let said = format!("PostgreSQL on pg1 (pid {}) is stopped", postmaster.pid());
        assert_eq!((acted.node.as_deref(), acted.outcome.as_deref()), (Some("pg1"), Some(said.as_str())));
        assert_eq!(result.metrics.course.zero, Some(ZeroFrom::Action), "{name}");
        postmaster.wait_for_state('S');
    }
}

#[test]
fn an_action_that_cannot_be_done_says_why() {
    for (step, reason) in [
        ("kill = 'postgres'\nnode = '@leader'", "add `data_dir` to its [[node]]"),
        ("stop = 'patroni'\nnode = 'pg9'", "the inventory has no node `pg9`; write `pg1` or `pg2`"),
    ] {
        let text = format!("title = 'x'\nexpect = []\n[[step]]\n{step}\n");
        let result = go(&MadeUp::default(), &text);
        assert_ends(&result, RunVerdict::Error, reason);
    }
}

#[test]
fn a_switchover_without_an_answer_is_judged_as_any_other() {
    let mut inventory = inventory();
    // Loopback, where no server listens on port 1.
    for (last, node) in (1..).zip(&mut inventory.nodes) {
        (node.address, node.rest_port) = (Ipv4Addr::new(127, 0, 0, last).into(), 1);
    }
    let text = "title = 'x'\nexpect = []\n[[step]]\nswitchover = true\n";
    let result = go_on(&inventory, &MadeUp::default(), text);
    assert_eq!(result.verdict, RunVerdict::Fail, "{:?}", result.reason);
    let observed = &result.expectations[0].observed;
    assert!(observed.starts_with("no answer") && observed.contains("refused"), "{observed}");
}

#[test]
fn a_run_cuts_reverts_and_judges() {
    let folder = tempfile::tempdir().expect("a folder");
    let directory = folder.path().join("run");
    let world = MadeUp::default();
    let result = go_into(&directory, &inventory(), &world, CUT_AND_REVERT);
    assert_eq!((result.verdict, result.reason.as_deref()), (RunVerdict::Pass, None));
    assert_eq!((result.id.as_str(), result.scenario.as_str()), ("run", "cut-and-revert"));
    assert_eq!(result.cuts[0].packets, 1);
    assert_eq!(result.steps.len(), 3);
    let kept = fs::read_to_string(directory.join("inventory.toml")).expect("an inventory");
    assert!(!kept.contains("secret"), "{kept}");
}

#[test]
fn without_a_client_a_run_says_that_its_writes_are_unknown() {
    let mut inventory = inventory();
    inventory.leave_out_client();
    let result = go_on(&inventory, &MadeUp::default(), CUT_AND_REVERT);
    assert_eq!(result.verdict, RunVerdict::Unknown, "{:?}", result.reason);
    assert_eq!(result.figures.each().map(|figure| figure.value), [None, None, Some(0.0)]);

    // The cut does not stay in force for as long as the step may wait.
    let waits = "[[step]]\nuntil = 'writes-back'\nwithin = '5s'\n[[step]]\nrevert = true";
    let text = CUT_AND_REVERT.replace("[[step]]\nrevert = true", waits);
    let text = format!("{text}[[expect]]\nthat = 'writes-continue'\n");
    let result = go_on(&inventory, &MadeUp::default(), &text);
    assert_eq!(result.reason.as_deref(), Some("writes-continue could not be judged"));
    let step = &result.steps[2];
    assert_eq!(step.error.as_deref(), Some("unknown, because no client writes"));
    let took = step.to_s.expect("it ended") - step.from_s;
    assert!(took < 4.0, "the step took {took} s");
}

#[test]
fn a_kept_inventory_has_no_password() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut inventory = inventory();
    inventory.client = Some(Client { connect: "host=pg1 password=secret".to_owned(), from: None });
    inventory.etcd.login = Some(Login { user: "root".to_owned(), password: "secret".to_owned() });
    let scenario = Scenario::parse("s.toml", "s", CUT_AND_REVERT).expect("a good scenario");
    kept::begin(folder.path(), &scenario, &inventory, &[], crate::runner::Logs::Known).expect("two files");
    let kept = fs::read_to_string(folder.path().join("inventory.toml")).expect("an inventory");
    assert!(kept.contains("root") && !kept.contains("secret"), "{kept}");
}

#[test]
fn a_cut_without_a_hit_proves_nothing() {
    let world = MadeUp { hits: false, ..MadeUp::default() };
    let text = CUT_AND_REVERT.replace("within = \"20s\"", "within = \"100ms\"");
    let result = go(&world, &text);
    assert_eq!(result.verdict, RunVerdict::Invalid);
    // If the cut need not hit, the expectations decide.
    let text = text.replace("[[step.rule]]", "must_hit = false\n[[step.rule]]");
    let result = go(&world, &text);
    assert_eq!(result.verdict, RunVerdict::Fail);
    assert_eq!(result.steps[1].error.as_deref(), Some("not within 0 s"));
}

#[test]
fn a_cut_that_leaks_proves_nothing_and_one_that_does_not_is_proven() {
    let mut inventory = inventory();
    for node in &mut inventory.nodes {
        node.transport = Target::Netns(node.name.clone());
    }
    for (leaks, verdict, proof) in [
        (true, RunVerdict::Invalid, EdgeVerdict::Leaked),
        // Its one packet is the probe's, as far as the counters tell.
        (false, RunVerdict::Invalid, EdgeVerdict::Confirmed),
    ] {
        let world = MadeUp { meets: leaks.then_some(ProbeMet::Passes), ..MadeUp::default() };
        let result = go_on(&inventory, &world, CUT_AND_REVERT);
        assert_eq!(result.cuts[0].edges[0].verdict, proof);
        let reason = if leaks { "traffic got through `cut` on pg2" } else { "than netsplit's own probes" };
        assert_ends(&result, verdict, reason);
    }
}

#[test]
fn steps_for_other_clusters_are_left_out() {
    let folder = tempfile::tempdir().expect("a folder");
    let text = r#"
title = "x"
[[step]]
run = ["false"]
when = { local = "socket" }
[[step]]
apply = "POLICY"
as = "old"
when = { patroni = "<4" }
[[step]]
[[step.rule]]
node = "@leader"
ports = [5432]
action = "drop"
[[step]]
until = "inside"
node = "@any-replica"
writable = false
within = "20s"
required = true
[[expect]]
that = "leader-unchanged"
when = { local = "socket" }
[[expect]]
that = "new-leader"
within = "20s"
when = { local = "tcp", patroni = ">=4.1" }
"#;
    // A policy is read for every cluster, even if its step does not run there.
    let policy = folder.path().join("cut.toml");
    fs::write(&policy, "description = 'x'\n[[rule]]\nnode = '@leader'\naction = 'drop'\n").expect("a file");
    let text = text.replace("POLICY", &policy.display().to_string());
    let result = go(&MadeUp::default(), &text);
    assert_eq!((result.verdict, result.reason.as_deref()), (RunVerdict::Pass, None));
    let indices: Vec<_> = result.steps.iter().map(|step| (step.index, step.error.is_none())).collect();
    assert_eq!(indices, [(2, true), (3, true)]);
    let names: Vec<_> = result.expectations.iter().map(|judged| judged.name.as_str()).collect();
    assert_eq!(names, ["new-leader"]);
}

#[test]
fn an_interrupted_run_reverts_its_cuts_and_reports() {
    let text = CUT_AND_REVERT.replace("until = \"new-leader\"\nwithin = \"20s\"", "wait = \"1h\"");
    let world = MadeUp { patience: 8, ..MadeUp::default() };
    let result = go(&world, &text);
    assert!(result.interrupted);
    assert_eq!((result.verdict, result.reason.as_deref()), (RunVerdict::Error, Some("interrupted")));
    assert_eq!(result.steps[1].error.as_deref(), Some("interrupted"));
    assert!(result.metrics.course.new_leader_s.is_some(), "what was seen is reported");
}

#[test]
fn failures_become_a_verdict_with_a_reason() {
    let socket = CUT_AND_REVERT.replace("\"tcp\"", "\"socket\"");
    let paused = ClusterView { members: BTreeMap::new(), paused: true };
    for (world, text, reason) in [
        (MadeUp { refuses: true, ..MadeUp::default() }, CUT_AND_REVERT, "apply cut: this kernel has no BPF"),
        (MadeUp::default(), &socket, "netsplit lab up --local socket"),
        (MadeUp { list: paused, ..MadeUp::default() }, CUT_AND_REVERT, "`patronictl resume` ends it"),
    ] {
        let result = go(&world, text);
        assert_ends(&result, RunVerdict::Error, reason);
        assert!(!result.interrupted);
    }
}

#[test]
fn no_run_begins_on_a_cluster_that_is_not_healthy() {
    let mut inventory = inventory();
    inventory.timings.ttl = 1;
    let world = MadeUp { unseen: Some("pg2"), ..MadeUp::default() };
    let result = go_on(&inventory, &world, CUT_AND_REVERT);
    let why = "not healthy within 1 s, so the run did not start: pg2: not seen yet";
    assert_ends(&result, RunVerdict::Error, why);
    assert!(!result.has_begun());
    assert!(lock(&world.leases).is_empty(), "nothing was cut");

    let world = MadeUp { boots: 2.into(), ..MadeUp::default() };
    let result = go(&world, CUT_AND_REVERT);
    assert_eq!(result.verdict, RunVerdict::Pass, "a run waits for a host that boots: {:?}", result.reason);

    let world = MadeUp { boots: 2.into(), patience: 1, ..MadeUp::default() };
    let result = go(&world, CUT_AND_REVERT);
    assert!(result.interrupted, "{:?}", result.reason);
    assert_eq!(world.boots.into_inner(), 1, "an interrupted run connects to no more hosts");
}

#[test]
fn a_revert_that_fails_is_tried_again_and_reported() {
    let world = MadeUp { stubborn: 1.into(), ..MadeUp::default() };
    let result = go(&world, CUT_AND_REVERT);
    assert_eq!(result.verdict, RunVerdict::Error);
    assert!(result.reason.is_some_and(|reason| reason.starts_with("revert: c0ffee cannot be reverted")));

    // If no step reverts the cut, the end of the run does.
    let text = CUT_AND_REVERT.replace("[[step]]\nrevert = true\n", "");
    let world = MadeUp { stubborn: 1.into(), ..MadeUp::default() };
    let result = go(&world, &text);
    assert_ends(&result, RunVerdict::Error, "its time limit ends it");
}

#[test]
fn a_cut_that_a_node_no_longer_has_was_ended_by_its_lease_or_by_another_command() {
    let text = CUT_AND_REVERT.replace("revert = true", "wait = '150ms'\n[[step]]\nrevert = true");
    for (name, lease, nodes, ends) in [
        ("lease", "for = '100ms'", "@leader", &["lease"][..]),
        ("other", "", "@leader", &[]),
        ("other on one of two nodes", "", "*", &["revert"]),
    ] {
        let world = MadeUp { forgets: 1, ..MadeUp::default() };
        let text = text.replacen("[[step]]", &format!("[[step]]\n{lease}"), 1).replace("@leader", nodes);
        let result = go(&world, &text);
        let reverted = result.transitions.iter().filter(|it| it.what == TransitionKind::CutReverted);
        assert_eq!(reverted.filter_map(|it| it.to.as_deref()).collect::<Vec<_>>(), ends, "{name}");
        let other = result.reason.is_some_and(|reason| reason.contains("another command has ended the cut"));
        assert_eq!(other, lease.is_empty(), "{name}");
    }
}

#[test]
fn a_run_that_goes_on_waits_for_a_host_that_its_watchdog_has_reset() {
    let revert = "[[step]]\nrevert = true\n";
    let at_the_end = CUT_AND_REVERT.replace(revert, "");
    let failing = CUT_AND_REVERT.replace(revert, "[[step]]\nrun = ['false']\n");
    let without_cut = "title = 'x'\nexpect = []\n[[step]]\nwait = '10ms'\n";
    for (name, text, verdict, refused) in [
        ("step", CUT_AND_REVERT, RunVerdict::Pass, 5),
        ("end", &at_the_end, RunVerdict::Pass, 5),
        ("no cut", without_cut, RunVerdict::Pass, 5),
        // Its end asks once to revert and once to undo, and the drop asks once more to revert.
        ("failed", &failing, RunVerdict::Error, 3),
    ] {
        let world = MadeUp { resets: 5.into(), ..MadeUp::default() };
        let result = go(&world, text);
        assert_eq!((result.verdict, 5 - world.resets.into_inner()), (verdict, refused), "{name}");
    }

    // Each refusal takes 10 ms.
    let world = MadeUp { resets: usize::MAX.into(), patience: 20, ..MadeUp::default() };
    let result = go(&world, CUT_AND_REVERT);
    let step = &result.steps[2];
    assert_eq!((result.interrupted, step.error.as_deref()), (true, Some("interrupted")));
    let healthy = result.transitions.iter().find(|it| it.what == TransitionKind::CutReverted);
    let waited = step.to_s.expect("it ended") - healthy.expect("the other hosts are reverted").at_s;
    assert!(waited > 0.05, "the other hosts were reverted only {waited} s before the end of the step");
}

#[test]
fn a_panic_reverts_the_cuts() {
    let folder = tempfile::tempdir().expect("a folder");
    let directory = folder.path().join("run");
    let world = MadeUp { panics: true, ..MadeUp::default() };
    let in_force = Arc::clone(&world.in_force);
    let panic = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
        go_into(&directory, &inventory(), &world, CUT_AND_REVERT)
    }));
    assert!(panic.is_err());
    assert!(lock(&in_force).is_empty(), "a cut is still in force");
    let (result, _) = rebuild(&directory).expect("a record");
    assert_ends(&result, RunVerdict::Error, "ends before the run did");
    assert!(directory.join(EVENTS_FILE).exists());
}

#[test]
fn the_lease_covers_the_rest_of_the_cut() {
    let text = CUT_AND_REVERT.replace("revert = true", "wait = '10ms'\n[[step]]\nrevert = true");
    let world = MadeUp::default();
    go(&world, &text);
    assert_eq!(*lock(&world.leases), [Duration::from_millis(20_000 + 10 + 30_000)]);
}
