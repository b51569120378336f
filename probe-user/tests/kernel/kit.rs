//! Tests the library as a user's test calls it.

use std::{
    env,
    net::{TcpListener, TcpStream},
    process::Command,
    time::{Duration, Instant},
};

use netsplit_kit::Policy;

use crate::harness::{in_fresh_namespace, netsplit_command, output_of, poll_until};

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
