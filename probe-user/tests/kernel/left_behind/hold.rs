//! A controller that holds a cut with a guard, as `netsplit run` does. It is a process of its own, which runs this test's
//! program again.

use std::{env, process::Command, thread, time::Duration};

use netsplit_cut::cut::{Guard, apply};
use netsplit_protocol::cut::{BackendChoice, TcFlavour};
use netsplit_spec::cluster::Target;

use crate::{
    harness::{output_of, request, rule},
    left_behind::{plan::NFT, stream::PORT},
};

const ON: &str = "NETSPLIT_HOLD_ON";
const BY: &str = "NETSPLIT_HOLD_BY";
const LEASE: &str = "NETSPLIT_HOLD_MS";

pub(crate) fn command(target: &Target, flavour: &str, lease: Duration) -> Command {
    let mut command = Command::new(env::current_exe().unwrap());
    command.args(["--exact", "left_behind::hold::hold", "--ignored", "--nocapture"]);
    command.env(ON, target.to_string()).env(BY, flavour).env(LEASE, lease.as_millis().to_string());
    command
}

/// A test program succeeds if no test has the name that it was given. Then no round would have a controller.
#[test]
fn the_command_runs_the_controller() {
    let listed = output_of(command(&Target::Local, NFT, Duration::ZERO).arg("--list")).data();
    assert!(listed.contains("::hold: test"), "{listed}");
}

/// This is not a test. `command` runs it.
#[test]
#[ignore = "the torture starts it as a process of its own"]
fn hold() {
    let Ok(target) = env::var(ON) else { return };
    let mut asked = request(target.parse().unwrap(), vec![rule()]);
    assert_eq!(asked.plan.nodes[0].rules[0].ports[0].first, PORT);
    asked.lease = Duration::from_millis(env::var(LEASE).unwrap().parse().unwrap());
    (asked.choice, asked.flavour) = match env::var(BY).unwrap().as_str() {
        "xdp" => {
            asked.plan.nodes[0].rules[0].interfaces = vec!["eth0".to_owned()];
            (BackendChoice::Xdp, TcFlavour::Auto)
        }
        "tcx" => (BackendChoice::Tc, TcFlavour::Tcx),
        "clsact" => (BackendChoice::Tc, TcFlavour::Clsact),
        NFT => (BackendChoice::Nft, TcFlavour::Auto),
        _ => (BackendChoice::Auto, TcFlavour::Auto),
    };
    let guard = Guard::new(apply(&asked).unwrap());
    thread::sleep(Duration::from_millis(300));
    guard.revert().unwrap();
}
