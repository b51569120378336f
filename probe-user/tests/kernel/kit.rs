//! Tests the library as a user's test calls it.

use std::{
    env, fs,
    io::ErrorKind,
    net::{TcpListener, TcpStream},
    path::Path,
    process::Command,
    time::{Duration, Instant},
};

use netsplit_host::within;
use netsplit_kit::{Figure, Policy, Run};

use crate::{
    command::status_table,
    harness::{Pair, in_fresh_namespace, netsplit, netsplit_command, output_of, poll_until},
};

/// The manual's example. It cuts only a port of its own on loopback.
#[path = "../../../docs/examples/guard.rs"]
mod guard;

#[test]
fn a_cut_whose_lease_is_over_has_no_hits_to_trust() {
    in_fresh_namespace(|| {
        let policy =
            Policy::parse("rule = [{ node = 'local', ports = [9], loopback = true, action = 'drop' }]")
                .unwrap();
        let cut = policy.lease(Duration::from_secs(1)).apply().unwrap();
        poll_until("the end of the lease", Duration::from_secs(20), || cut.hits().is_err());
        assert!(cut.revert().is_err());
    });
}

/// Starts itself again, because only a new process can safely get another environment.
#[test]
fn a_delay_needs_the_program() {
    if env::var_os("NETSPLIT_PROGRAM").is_some() {
        return in_fresh_namespace(|| {
            let _server = TcpListener::bind("127.0.0.1:9000").unwrap();
            let rule = "rule = [{ node = 'local', ports = [9000], loopback = true, action = 'delay', delay = '300ms' }]";
            let cut = Policy::parse(rule).unwrap().apply().unwrap();
            let began = Instant::now();
            TcpStream::connect("127.0.0.1:9000").unwrap();
            assert!(began.elapsed() >= Duration::from_millis(300));
            assert!(cut.revert().unwrap() > 0);
        });
    }
    let mut again = Command::new(env::current_exe().unwrap());
    again.args(["--exact", "--nocapture", "kit::a_delay_needs_the_program"]);
    assert!(
        output_of(again.env("NETSPLIT_PROGRAM", netsplit_command().get_program()))
            .data()
            .contains("1 passed")
    );
    output_of(again.env("NETSPLIT_PROGRAM", "/nowhere")).assert_ends(101, "needs the program `netsplit`");
}

#[test]
fn a_policy_from_a_file_cuts_another_namespace() {
    let pair = Pair::new();
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("cut.toml");
    fs::write(&file, "rule = [{ node = 'local', ports = [9], action = 'reject' }]").unwrap();
    let policy = Policy::load(&file).unwrap().on(&pair.node_target().to_string()).unwrap();
    let cut = policy.lease(Duration::from_secs(60)).apply().unwrap();
    assert!(status_table().contains(&cut.id()));
    assert_eq!(cut.hits().unwrap(), 0);
    let connect = || TcpStream::connect_timeout(&(Pair::V4, 9).into(), Duration::from_secs(10));
    assert_eq!(
        within(&pair.peer_target(), connect).unwrap().unwrap_err().kind(),
        ErrorKind::ConnectionRefused
    );
    assert_eq!(cut.revert().unwrap(), 1);
    assert_eq!(pair.traces(), Vec::<String>::new());

    let missing = Policy::load(folder.path().join("missing.toml")).unwrap_err();
    assert!(missing.to_string().contains("missing.toml cannot be read"), "{missing}");
}

#[test]
fn a_stored_run_has_the_numbers_of_its_report() {
    let folder = tempfile::tempdir().unwrap();
    for file in ["events.jsonl", "scenario.toml"] {
        let stored = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/page/demo").join(file);
        fs::copy(stored, folder.path().join(file)).unwrap();
    }
    let run = Run::open(folder.path()).unwrap();
    assert_eq!((run.passed(), run.reason()), (true, None));
    let result = netsplit(&["report", folder.path().to_str().unwrap(), "--format", "json"]).json();
    let figures = [
        ("outage", run.outage()),
        ("lost_writes", run.lost_writes()),
        ("split_brain", run.split_brain()),
        ("stranded", run.stranded()),
    ];
    for (name, figure) in figures {
        let reported = &result["figures"][name];
        let known = if reported["at_least"] == true { Figure::AtLeast } else { Figure::Measured };
        assert_eq!(figure, reported["value"].as_f64().map_or(Figure::Unknown, known), "{name}");
    }
    assert!(matches!(run.outage(), Figure::Measured(seconds) if seconds > 1.0));
    assert!(Run::open(folder.path().join("missing")).is_err());
}
