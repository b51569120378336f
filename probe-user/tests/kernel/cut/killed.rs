//! Kills netsplit at any moment. Traffic must flow again after the lease. The next cut must work in spite of what is left, and
//! it must be possible to remove that.

use std::{path::Path, thread, time::Duration};

use netsplit_cut::backend::ENFORCERS;
use rustix::{
    mount::{MountFlags, MountPropagationFlags, mount, mount_change},
    thread::{UnshareFlags, unshare_unsafe},
};

use crate::{
    command::{Files, inventory, kill_after, revert},
    cut::traffic::{Met, NODE, flows_again, new_connection},
    harness::{
        Pair, at_once, holder, netsplit, netsplit_command, output_of, pin_root, pins_of, poll_until, run_line,
    },
};

/// Returns a random delay of at most `limit`.
fn random_delay(limit: Duration) -> Duration {
    limit.mul_f64(fastrand::f64())
}

fn kill_revert_after(delay: Duration, id: &str) {
    kill_after(delay, netsplit_command().args(["revert", id]));
}

/// Every way to enforce a cut.
const WAYS: [&str; 4] = ["--backend xdp", "--backend tc", "--backend nft", "--backend tc --tc clsact"];

/// The test `left_behind` kills more operations than this one, and at more moments.
#[test]
fn a_killed_apply_leaves_nothing_that_the_next_one_cannot_use() {
    at_once(0..2, |_| kill_applies());
}

fn kill_applies() {
    let pair = Pair::new();
    let _server = pair.serve();
    for (round, way) in WAYS.into_iter().enumerate() {
        let reset = format!("--ports 5432 --action reset --loopback {way}");
        let delay = random_delay(Duration::from_millis(400));
        let case = format!("round {round}, {way:?}, killed after {delay:?}");
        // In every second round, another cut is already in force.
        let other = (round % 2 == 1)
            .then(|| pair.apply(&format!("--ports 8008 --action reset --for 60s {way}")).id());
        kill_after(delay, &mut pair.apply_command(&format!("{reset} --for 1s")));
        flows_again(&pair.peer_target(), NODE, Duration::from_secs(30));
        assert!(netsplit(&["status"]).code == Some(0), "{case}");

        // Whatever was left, the next cut works on the wire and on `lo`.
        let id = pair.apply(&format!("{reset} --for 60s"));
        assert_eq!(id.code, Some(0), "{case}: {id:?}");
        for client in [pair.peer_target(), pair.node_target()] {
            assert_eq!(new_connection(&client, NODE), Met::Refused, "{case}: {id:?}");
        }
        let reverted = netsplit(&["revert", id.out.trim()]);
        assert_eq!(reverted.code, Some(0), "{case}: {reverted:?}");
        assert_eq!(pair.connect(), Met::Answer, "{case}");
        if let Some(other) = other {
            assert_eq!(netsplit(&["revert", &other]).code, Some(0), "{case}");
        }
        assert_eq!(pair.traces(), Vec::<String>::new(), "{case}");
    }
}

/// A killed controller may have sent half a message. A holder must ignore it.
#[test]
fn a_delay_whose_controller_is_killed_leaves_no_holder() {
    let pair = Pair::new();
    let _server = pair.serve();
    let delay = |lease| format!("--ports 5432 --action delay --with delay=\"20s\" --for {lease}");
    for round in 0..8 {
        let late = random_delay(Duration::from_millis(250));
        let case = format!("round {round}, killed after {late:?}");
        if round % 2 == 0 {
            kill_after(late, &mut pair.apply_command(&delay("3s")));
        } else {
            let id = pair.apply(&delay("60s")).id();
            kill_revert_after(late, &id);
            // The killed revert may have done nothing, or everything.
            let again = netsplit(&["revert", &id]);
            assert!(again.code == Some(0) || again.complaint().contains("no cut"), "{case}: {again:?}");
        }
        flows_again(&pair.peer_target(), NODE, Duration::from_secs(20));
        poll_until(&format!("no holder is left: {case}"), Duration::from_secs(30), || {
            holder(&pair.node).is_none()
        });
        // Whatever was left, the next cut works and leaves nothing.
        revert(&pair.apply(&delay("60s")).id());
        assert_eq!(pair.traces(), Vec::<String>::new(), "{case}");
    }
}

#[test]
fn a_killed_revert_can_be_tried_again() {
    at_once(0..2, |_| kill_reverts());
}

fn kill_reverts() {
    let pair = Pair::new();
    let _server = pair.serve();
    for (round, way) in WAYS.into_iter().enumerate() {
        let reset = format!("--ports 5432 --action reset --loopback {way}");
        let id = pair.apply(&format!("{reset} --for 60s")).id();
        assert_eq!(pair.connect(), Met::Refused);
        let delay = random_delay(Duration::from_millis(150));
        let case = format!("round {round}, {way:?}, killed after {delay:?}");
        kill_revert_after(delay, &id);
        if round % 2 == 0 {
            // The cut can be reverted again, unless it is gone or only remains of it are left.
            let again = netsplit(&["revert", &id]);
            assert!(again.code == Some(0) || again.complaint().contains("no cut"), "{case}: {again:?}");
            assert_eq!(pair.connect(), Met::Answer, "{case}: {again:?}");
        }
        let next = pair.apply(&format!("{reset} --for 60s"));
        assert_eq!(next.code, Some(0), "{case}: {next:?}");
        assert_eq!(pair.connect(), Met::Refused, "{case}");
        revert(&next.id());
        // A revert that was killed before it did anything has left its cut in force.
        let _ = netsplit(&["revert", &id]);
        assert_eq!(pair.connect(), Met::Answer, "{case}");
        assert_eq!(pair.traces(), Vec::<String>::new(), "{case}");
    }
}

/// Runs a test on a thread with a bpffs of its own, so that no other test's netsplit reads what this test breaks. While one
/// datapath cannot be read, no command can say that a cut does not exist.
pub(crate) fn with_own_bpffs<T: Send>(test: impl FnOnce() -> T + Send) -> T {
    thread::scope(|scope| {
        let test = scope.spawn(|| {
            // SAFETY: this thread stops sharing its mounts, its working directory and its umask with other threads. No other
            // thread relies on sharing them.
            unsafe { unshare_unsafe(UnshareFlags::FS | UnshareFlags::NEWNS) }.unwrap();
            mount_change("/", MountPropagationFlags::PRIVATE | MountPropagationFlags::REC).unwrap();
            mount("bpf", "/sys/fs/bpf", "bpf", MountFlags::empty(), None).unwrap();
            test()
        });
        test.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

#[test]
fn the_next_apply_removes_what_a_killed_one_left_and_no_command_fails() {
    let (left, whole) = (Pair::new(), Pair::new());
    with_own_bpffs(|| {
        let id = whole.apply("--ports 5432 --action drop").id();
        // netsplit leaves such folders if it is killed before the first pin, or between the first pin and the last.
        let empty = pins_of(&left.node_target());
        std::fs::create_dir(&empty).unwrap();
        let gone = Path::new(pin_root()).join("ns-1");
        std::fs::create_dir(&gone).unwrap();
        // `netsplit run` counts packets with these meters.
        let id = id.parse().unwrap();
        let meters: usize = ENFORCERS.iter().map(|enforcer| enforcer.meters(&id).unwrap().len()).sum();
        assert_eq!(meters, 1);
        let next = whole.apply("--ports 8008 --action drop").id();
        assert!(!empty.exists() && !gone.exists());
        for id in [id.to_string(), next] {
            revert(&id);
        }
        assert!(!Path::new(pin_root()).exists());
    });
}

#[test]
fn a_broken_datapath_does_not_block_an_apply() {
    let (broken, whole) = (Pair::new(), Pair::new());
    with_own_bpffs(|| {
        let apply = |pair: &Pair| pair.apply("--ports 5432 --action reset --for 60s").id();
        let lost = apply(&broken);
        std::fs::remove_file(pins_of(&broken.node_target()).join("JOURNAL")).unwrap();
        let id = apply(&whole);
        let status = netsplit(&["status"]);
        assert!(status.out.contains(&id) && status.err.contains("cannot be read"), "{status:?}");
        assert_eq!(status.code, Some(3), "{status:?}");
        let on = |verb: &[&str], pair: &Pair| {
            netsplit(&[verb, &["--on", &pair.node_target().to_string()]].concat())
        };
        assert_eq!([&broken, &whole].map(|pair| on(&["status"], pair).code), [Some(3), Some(0)]);
        on(&["revert", "--all"], &broken).assert_ends(3, "may still be in force");
        let reverted = netsplit(&["revert", &id]);
        assert!(reverted.code == Some(0) && !reverted.err.contains("cannot be read"), "{reverted:?}");
        assert_eq!(whole.traces(), Vec::<String>::new());
        // netsplit cannot know whether the damaged datapath contains this cut, so it does not deny that.
        let output = netsplit(&["revert", &lost]);
        assert!(output.code != Some(0) && output.complaint().contains("revert --all"), "{output:?}");
    });
}

#[test]
fn a_revert_that_cannot_read_one_node_of_its_cut_is_unknown() {
    for backend in ["tc", "nft"] {
        for is_by_places in [false, true] {
            let pair = Pair::new();
            with_own_bpffs(|| {
                let id = cut_both(&pair, backend);
                if backend == "tc" {
                    std::fs::remove_file(pins_of(&pair.peer_target()).join("JOURNAL")).unwrap();
                } else {
                    let set = format!("inet netsplit journal_{id}");
                    let damage = if is_by_places {
                        format!("delete element {set} {{ 0 }}")
                    } else {
                        format!("flush set {set}")
                    };
                    run_line(&format!("ip netns exec {} nft {damage}", pair.peer));
                    assert_eq!(netsplit(&["status", "--on", &pair.peer_target().to_string()]).code, Some(3));
                }
                let places = format!("{},{}", pair.node_target(), pair.peer_target());
                let words =
                    if is_by_places { vec!["revert", &id, "--on", &places] } else { vec!["revert", &id] };
                netsplit(&words).assert_ends(3, "may still be in force");
                assert!(!netsplit(&["status", "--on", &pair.node_target().to_string()]).data().contains(&id));
            });
        }
    }
}

#[test]
fn a_revert_that_cannot_enter_one_node_of_its_cut_is_unknown() {
    for is_by_places in [false, true] {
        let pair = Pair::new();
        let id = cut_both(&pair, "nft");
        let mut limited = std::process::Command::new("ip");
        limited.args([
            "netns",
            "exec",
            &pair.node,
            "setpriv",
            "--bounding-set=-sys_admin",
            "--inh-caps=-sys_admin",
        ]);
        limited.arg(netsplit_command().get_program()).args(["revert", &id]);
        if is_by_places {
            limited.args(["--on", &format!("{},{}", pair.node_target(), pair.peer_target())]);
        }
        output_of(&mut limited).assert_ends(3, "may still be in force");
    }
}

/// Cuts the node `a` from its peer `b`, on both of them. Returns the cut's id.
fn cut_both(pair: &Pair, backend: &str) -> String {
    let nodes = [("a", pair.node_target(), "10.99.0.1"), ("b", pair.peer_target(), "10.99.0.2")];
    let policy = "topology = [{ kind = 'edge', between = ['a', 'b'], action = 'drop' }]";
    Files::new(&inventory(&nodes), policy).run("apply", &["--for", "60s", "--backend", backend]).id()
}
