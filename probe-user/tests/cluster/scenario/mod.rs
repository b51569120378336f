//! The shipped scenarios, run against real clusters through the command that people type.

pub(crate) mod poller;

use std::{
    fs,
    net::{SocketAddr, TcpStream},
    path::{Path, PathBuf},
    time::Duration,
};

use netsplit_agent::{cut, host::within};
use netsplit_judge::{
    recorder::{EVENTS_FILE, read_events},
    verdict::{RunResult, RunVerdict},
};
use netsplit_lab::{LabMachine, Options};
use netsplit_model::{clock::BootInstant, cluster::LocalConnection, events::EventKind};
use poller::seen_during;
use rustix::process::Signal;

use crate::{
    fixture::{TestLab, report, result, shipped, write},
    harness::{netsplit, netsplit_command, output_of, poll_until, signal},
};

/// Checks that netsplit and the poller saw the same moment, apart from the time that each needs to look.
fn agree(what: &str, netsplit: Option<f64>, polled: f64) {
    let measured = netsplit.unwrap_or_else(|| panic!("netsplit does not tell {what}"));
    assert!(
        (measured - polled).abs() < 1.5,
        "{what}: netsplit says {measured} s, the poller saw {polled:.3} s"
    );
}

#[test]
fn by_tcp_the_primary_is_lost_and_two_nodes_are_writable() {
    let (cluster, folder) = (TestLab::up("by-tcp"), tempfile::tempdir().unwrap());
    let out = folder.path().join("5432");
    let mut demo = netsplit_command();
    demo.arg("run").arg(shipped("scenarios/primary-5432-drop")).arg("--out").arg(&out);
    demo.arg("--cluster").arg(cluster.layout().inventory());
    let (output, seen) = seen_during(&cluster, || output_of(&mut demo));
    let judged: RunResult = result(&out);
    assert_eq!((output.code, judged.verdict), (Some(0), RunVerdict::Pass), "{:#?}", judged.expectations);
    assert!(output.out.lines().chain(output.err.lines()).count() <= 60, "the demo is too long: {output:?}");
    assert!(judged.metrics.two_writable_primaries_s.is_some_and(|seconds| seconds > 5.0));
    assert!(!cluster.has_datapath());

    // The numbers agree with those of an independent poller.
    let ((lost, new), (stopped, back)) = (seen.leader_lost_and_new(), seen.writes_stopped_and_back());
    agree("the lost leader", judged.metrics.leader_lost_s, lost);
    agree("the new leader", judged.metrics.new_leader_s, new);
    agree("the last write", judged.metrics.writes_stopped_s, stopped);
    agree("the next write", judged.metrics.writes_back_s, back);
    agree("two writable primaries", judged.metrics.two_writable_primaries_s, seen.two_writable_s());

    // If the cluster does not suit the scenario, the run ends with an error that names the fix. Nothing is cut before.
    let (code, refused) =
        cluster.run(&shipped("scenarios/primary-5432-drop-socket"), &folder.path().join("refused"));
    assert_eq!((code, refused.cuts.len()), (Some(3), 0));
    assert!(refused.reason.unwrap().contains("netsplit lab up --local socket"));

    let (code, judged) = cluster.run(&shipped("scenarios/primary-8008-drop"), &folder.path().join("8008"));
    assert_eq!((code, judged.verdict), (Some(0), RunVerdict::Pass), "{:#?}", judged.expectations);

    // Every report is rebuilt from the record alone.
    let before: RunResult = result(&out);
    fs::remove_file(out.join("result.json")).unwrap();
    assert!(report(&out).status.success());
    assert_eq!(result::<RunResult>(&out), before);
}

#[test]
fn by_socket_there_is_no_failover_and_an_interrupt_reverts() {
    let cluster = TestLab::with("socket", |fast| Options { local: LocalConnection::Socket, ..fast });
    let folder = tempfile::tempdir().unwrap();
    // A planned change needs no cut. It comes before the first cut, because it would hang while replication recovers from one.
    let leader = cluster.leader();
    let candidate = LabMachine::POSTGRES.into_iter().find(|host| host.name() != leader).unwrap();
    let scenario = write(folder.path(), "switchover", &switchover(candidate.name(), &leader));
    let (code, judged) = cluster.run(&scenario, &folder.path().join("switchover"));
    assert_eq!((code, judged.reason), (Some(0), None));
    assert!(judged.metrics.writes_back_s.is_some(), "a switchover is a short outage");
    assert_eq!(cluster.leader(), candidate.name());

    let (code, judged) =
        cluster.run(&shipped("scenarios/primary-5432-drop-socket"), &folder.path().join("run"));
    assert_eq!((code, judged.verdict), (Some(0), RunVerdict::Pass), "{:#?}", judged.expectations);

    let out = folder.path().join("interrupted");
    let mut run = cluster.start(&shipped("scenarios/primary-5432-drop-socket"), &out);
    poll_until("a cut in force", Duration::from_mins(1), || !cluster.cuts().is_empty());
    // An impatient person presses Ctrl-C twice.
    signal(run.id(), Signal::INT);
    signal(run.id(), Signal::INT);
    assert_eq!(run.wait().unwrap().code(), Some(130));
    assert!(!cluster.has_datapath());
    assert!(result::<RunResult>(&out).interrupted);
}

/// Returns a scenario in which Patroni switches over to the candidate, and then refuses to switch over to a node that does not
/// exist.
fn switchover(candidate: &str, leader: &str) -> String {
    format!(
        r#"
title = "From {leader} to {candidate}"

[[step]]
switchover = "{candidate}"

[[step]]
until = "healthy"
within = "60s"

[[step]]
switchover = "pg9"
status = 412

[[expect]]
that = "no-acknowledged-write-lost"
"#
    )
}

/// Writes a copy of a shipped scenario whose cut has this lease.
fn with_lease(scenario: &str, lease: &str, folder: &Path) -> PathBuf {
    let text = fs::read_to_string(shipped(scenario)).unwrap();
    let cuts = shipped(scenario).parent().unwrap().join("../cuts").canonicalize().unwrap();
    let text = text.replace("apply = \"../cuts", &format!("for = \"{lease}\"\napply = \"{}", cuts.display()));
    write(folder, "leased", &text)
}

#[test]
fn a_cut_outlives_its_killed_run_until_its_lease_ends() {
    let (cluster, folder) = (TestLab::up("killed"), tempfile::tempdir().unwrap());
    let scenario = with_lease("scenarios/primary-5432-drop", "15s", folder.path());
    let out = folder.path().join("killed");
    let mut run = cluster.start(&scenario, &out);
    // The run is killed after its observers have seen the cut, too.
    let record = out.join(EVENTS_FILE);
    poll_until("a cut that hits", Duration::from_mins(1), || {
        let events = read_events(&record).unwrap_or_default();
        events.iter().any(|event| event.kind() == EventKind::Hit)
    });
    run.kill().unwrap();
    run.wait().unwrap();

    // The cut is still in force, although no process is left that would revert it.
    let table = netsplit(&["status"]).out;
    let [cut] = cluster.cuts().try_into().unwrap();
    assert!(!cut.expired && table.contains(&cut.id.to_string()), "{table}");
    // No other run begins meanwhile, because the cut would change what it measures.
    let refused = folder.path().join("refused");
    assert_eq!(cluster.start(&scenario, &refused).wait().unwrap().code(), Some(3));
    assert!(!refused.exists(), "no run began");
    let node = LabMachine::named(&cut.node).unwrap();
    let postgres = SocketAddr::new(node.address().into(), 5432);
    let answers = || {
        let connect = || TcpStream::connect_timeout(&postgres, Duration::from_millis(300)).is_ok();
        within(&cluster.layout().target(LabMachine::Mon), connect).unwrap()
    };
    assert!(!answers());

    // The kernel ends the cut, not a second early and hardly a second late.
    poll_until("an answer on PostgreSQL's port", Duration::from_secs(30), answers);
    let late = BootInstant::now().seconds_after(cut.deadline);
    assert!((0.0..2.0).contains(&late), "{late} s after the deadline");
    assert!(cluster.cuts()[0].expired);

    // The record is readable. The report does not claim more than the record shows.
    assert!(read_events(&record).unwrap().len() > 10);
    assert_eq!(report(&out).status.code(), Some(3));
    let judged: RunResult = result(&out);
    assert_eq!(judged.verdict, RunVerdict::Error);
    assert!(judged.reason.as_ref().unwrap().contains("netsplit was killed"), "{judged:?}");
    assert!(judged.cuts[0].packets > 0);

    cut::revert(&cut.id).unwrap();
    assert!(!cluster.has_datapath());

    // A run that is asked to end, instead of being killed, reverts its cut and writes its report.
    let out = folder.path().join("terminated");
    let mut run = cluster.start(&scenario, &out);
    poll_until("a cut in force", Duration::from_mins(2), || !cluster.cuts().is_empty());
    signal(run.id(), Signal::TERM);
    assert_eq!(run.wait().unwrap().code(), Some(130));
    assert!(!cluster.has_datapath());
    let judged: RunResult = result(&out);
    assert!(judged.interrupted && judged.cuts.len() == 1, "{judged:?}");
    assert!(fs::read_to_string(out.join("report.md")).unwrap().contains("interrupted"));
}
