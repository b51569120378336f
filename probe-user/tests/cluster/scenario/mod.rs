//! The shipped scenarios, run against real clusters through the command that people type.

pub(crate) mod poller;

use std::{
    fs,
    net::{SocketAddr, TcpStream},
    path::{Path, PathBuf},
    process::Child,
    time::Duration,
};

use netsplit_base::clock::BootInstant;
use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_cut::cut;
use netsplit_host::within;
use netsplit_lab::{Machine, Options};
use netsplit_protocol::events::EventKind;
use netsplit_run::recorder::{EVENTS_FILE, read_events};
use netsplit_spec::cluster::LocalConnection;
use poller::seen_during;
use rustix::process::Signal;

use crate::{
    fixture::{TestLab, report, result, shipped, write},
    harness::{netsplit, netsplit_command, output_of, poll_until, signal},
    second_try,
};

#[test]
fn by_tcp_the_primary_is_lost_and_two_nodes_are_writable() {
    let (cluster, folder) = (TestLab::up("by-tcp"), tempfile::tempdir().unwrap());
    let out = folder.path().join("5432");
    let mut demo = netsplit_command();
    demo.arg("run").arg(shipped("scenarios/primary-5432-drop")).arg("--out").arg(&out);
    demo.arg("--cluster").arg(cluster.layout().inventory());
    let (output, seen) = seen_during(&cluster, || output_of(&mut demo));
    let judged: RunResult = result(&out);
    second_try::if_spoiled(&judged, RunVerdict::Pass);
    assert_eq!((output.code, judged.verdict), (Some(0), RunVerdict::Pass), "{:#?}", judged.expectations);
    assert!(output.out.lines().chain(output.err.lines()).count() <= 60, "the demo is too long: {output:?}");
    assert!(judged.metrics.course.two_writable_primaries_s.is_some_and(|seconds| seconds > 5.0));
    assert!(!cluster.has_datapath());

    // The numbers agree with those of an independent poller.
    let ((lost, new), (stopped, back)) = (seen.leader_lost_and_new(), seen.writes_stopped_and_back());
    lost.confirm("the lost leader", judged.metrics.course.leader_lost_s);
    new.confirm("the new leader", judged.metrics.course.new_leader_s);
    stopped.confirm("the last write", judged.metrics.course.writes_stopped_s);
    back.confirm("the next write", judged.metrics.course.writes_back_s);
    seen.two_writable().confirm("two writable primaries", judged.metrics.course.two_writable_primaries_s);

    // If the cluster does not suit the scenario, the run ends with an error that names the fix. Nothing is cut before.
    let (code, refused) =
        cluster.run(&shipped("scenarios/primary-5432-drop-socket"), &folder.path().join("refused"));
    assert_eq!((code, refused.cuts.len()), (Some(3), 0));
    assert!(refused.reason.unwrap().contains("netsplit lab up --local socket"));

    // Every report is rebuilt from the record alone.
    let before: RunResult = result(&out);
    fs::remove_file(out.join("result.json")).unwrap();
    assert!(report(&out).status.success());
    assert_eq!(result::<RunResult>(&out), before);
}

const BY_SOCKET: &str = "scenarios/primary-5432-drop-socket";

/// On this lab, no cut of PostgreSQL's port causes a failover. So it does not matter at which moment a run ends.
#[test]
fn by_socket_there_is_no_failover_and_each_cut_ends() {
    let cluster = TestLab::with("socket", |fast| Options { local: LocalConnection::Socket, ..fast });
    let folder = tempfile::tempdir().unwrap();
    // An impatient person presses Ctrl-C twice.
    signals_end_a_run_and_its_cut(&cluster, &[Signal::INT, Signal::INT], &folder.path().join("interrupted"));
    signals_end_a_run_and_its_cut(&cluster, &[Signal::TERM], &folder.path().join("terminated"));
    a_cut_outlives_its_killed_run_until_its_lease_ends(&cluster, folder.path());

    let (code, judged) = cluster.run(&shipped(BY_SOCKET), &folder.path().join("run"));
    second_try::if_spoiled(&judged, RunVerdict::Pass);
    assert_eq!((code, judged.verdict), (Some(0), RunVerdict::Pass), "{:#?}", judged.expectations);
}

/// Starts a run, and returns when its observers have seen its cut.
fn start_cut(cluster: &TestLab, scenario: &Path, out: &Path) -> Child {
    let run = cluster.start(scenario, out);
    poll_until("a cut that hits", Duration::from_mins(2), || {
        let events = read_events(&out.join(EVENTS_FILE)).unwrap_or_default();
        events.iter().any(|event| event.kind() == EventKind::Hit)
    });
    run
}

fn signals_end_a_run_and_its_cut(cluster: &TestLab, signals: &[Signal], out: &Path) {
    let mut run = start_cut(cluster, &shipped(BY_SOCKET), out);
    for one in signals {
        signal(run.id(), *one);
    }
    assert_eq!(run.wait().unwrap().code(), Some(130));
    assert!(!cluster.has_datapath());
    let judged: RunResult = result(out);
    assert!(judged.interrupted && judged.cuts.len() == 1, "{judged:?}");
    assert!(fs::read_to_string(out.join("report.md")).unwrap().contains("interrupted"));
}

/// Writes a copy of a shipped scenario whose cut has this lease.
fn with_lease(scenario: &str, lease: &str, folder: &Path) -> PathBuf {
    let text = fs::read_to_string(shipped(scenario)).unwrap();
    let cuts = shipped(scenario).parent().unwrap().join("../cuts").canonicalize().unwrap();
    let text = text.replace("apply = \"../cuts", &format!("for = \"{lease}\"\napply = \"{}", cuts.display()));
    write(folder, "leased", &text)
}

fn a_cut_outlives_its_killed_run_until_its_lease_ends(cluster: &TestLab, folder: &Path) {
    let (scenario, out) = (with_lease(BY_SOCKET, "15s", folder), folder.join("killed"));
    let mut run = start_cut(cluster, &scenario, &out);
    run.kill().unwrap();
    run.wait().unwrap();

    // The cut is still in force, although no process is left that would revert it.
    let table = netsplit(&["status"]).out;
    let [cut] = cluster.cuts().try_into().unwrap();
    assert!(!cut.expired && table.contains(&cut.id.to_string()), "{table}");
    // No other run begins meanwhile, because the cut would change what it measures.
    let refused = folder.join("refused");
    assert_eq!(cluster.start(&scenario, &refused).wait().unwrap().code(), Some(3));
    assert!(!refused.exists(), "no run began");
    let node = Machine::named(&cut.node).unwrap();
    let postgres = SocketAddr::new(node.address.into(), 5432);
    let answers = || {
        let connect = || TcpStream::connect_timeout(&postgres, Duration::from_millis(300)).is_ok();
        within(&cluster.layout().target(Machine::MON), connect).unwrap()
    };
    assert!(!answers());

    // The kernel ends the cut at its deadline: no earlier attempt succeeds, and no later one fails.
    poll_until("an answer on PostgreSQL's port", Duration::from_secs(30), || {
        let (late, has_answered) = (BootInstant::now().seconds_after(cut.deadline), answers());
        assert!(has_answered || late < 0.5, "the cut is in force {late} s after its deadline");
        has_answered
    });
    assert!(BootInstant::now() >= cut.deadline, "the cut has ended early");
    assert!(cluster.cuts()[0].expired);

    // The record is readable. The report does not claim more than the record shows.
    assert!(read_events(&out.join(EVENTS_FILE)).unwrap().len() > 10);
    assert_eq!(report(&out).status.code(), Some(3));
    let judged: RunResult = result(&out);
    assert_eq!(judged.verdict, RunVerdict::Error);
    assert!(judged.reason.as_ref().unwrap().contains("netsplit was killed"), "{judged:?}");
    assert!(judged.cuts[0].packets > 0);

    cut::revert(&cut.id).unwrap();
    assert!(!cluster.has_datapath());
}
