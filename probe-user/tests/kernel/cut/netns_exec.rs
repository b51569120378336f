//! Tests netsplit under `ip netns exec`, which gives its command a `/sys` of its own.

use std::process::Command;

use crate::{
    command::revert,
    cut::traffic::Met,
    harness::{CommandOutput, Pair, netsplit, output_of},
};

/// Runs a shell command in the node's namespace. `$0` is netsplit.
fn inside(pair: &Pair, words: &str) -> CommandOutput {
    let mut command = Command::new("ip");
    command.args(["netns", "exec", &pair.node, "sh", "-c", words, env!("CARGO_BIN_EXE_netsplit")]);
    output_of(command.env("NO_COLOR", "1"))
}

#[test]
fn a_cut_outlives_the_command_and_is_found_from_both_sides() {
    let apply = "\"$0\" apply --ports 5432 --action reset --for 60s";
    // In the second command, another tool has mounted a bpffs that disappears when the command ends.
    for apply in [apply.to_owned(), format!("mount -t bpf bpf /sys/fs/bpf && {apply}")] {
        let pair = Pair::new();
        let _server = pair.serve();
        for reverted_inside in [true, false] {
            let id = &inside(&pair, &apply).id();
            assert_eq!(pair.connect(), Met::Refused, "{apply}");
            for status in [inside(&pair, "\"$0\" status"), netsplit(&["status"])] {
                assert!(status.out.contains(id), "{apply}: {status:?}");
            }
            let revert = format!("\"$0\" revert {id}");
            if reverted_inside { inside(&pair, &revert) } else { netsplit(&["revert", id]) }.data();
            assert_eq!(pair.connect(), Met::Answer, "{apply}");
            assert_eq!(pair.traces(), Vec::<String>::new());
        }
    }
}

#[test]
fn packets_are_delayed_and_explained_there_too() {
    let pair = Pair::new();
    let delay = "\"$0\" apply --ports 5432 --action delay --with 'delay=\"50ms\"' --for 60s";
    let id = inside(&pair, delay).id();
    assert!(netsplit(&["status"]).out.contains(&id));
    let words = "\"$0\" explain --ports 5432 --action drop --packet 'tcp 10.99.0.2:1 > 10.99.0.1:5432 syn'";
    inside(&pair, words).data();
    revert(&id);
    assert_eq!(pair.traces(), Vec::<String>::new());
}

/// A script for a simulated machine. It runs as process 1 with mounts of its own, and there is no bpffs.
const NEW_MACHINE: &str = "
while mountpoint -q /sys/fs/bpf; do umount -l /sys/fs/bpf; done
apply='apply --action drop --for 60s --loopback --interfaces lo --ports'
ip netns exec \"$1\" \"$0\" $apply 1 & ip netns exec \"$2\" \"$0\" $apply 2 & wait
grep -c ' /sys/fs/bpf ' /proc/self/mounts
stat -c %a /sys/fs/bpf
\"$0\" status --format json";

#[test]
fn a_missing_bpffs_is_mounted_once_and_where_every_process_finds_it() {
    let pair = Pair::new();
    let mut command = Command::new("unshare");
    command.args(["--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c", NEW_MACHINE]);
    command.args([env!("CARGO_BIN_EXE_netsplit"), &pair.node, &pair.peer]);
    let output = output_of(&mut command);
    // The kernel adds the sticky bit to the mode. `status` also shows the nft cuts of other tests.
    let said: Vec<_> = output.out.splitn(5, '\n').collect();
    let [one, other, "1", "1700", status] = said[..] else { panic!("{output:?}") };
    assert!(status.contains(one) && status.contains(other), "{output:?}");
}
