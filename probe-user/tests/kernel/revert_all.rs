//! `netsplit revert --all` removes everything, whatever state it is in. These tests run alone, because they look at all eBPF objects of the
//! kernel.

use std::{
    collections::BTreeMap,
    fs,
    io::{BufRead, BufReader},
    path::Path,
    process::{Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use netsplit_host::within_mounts;
use netsplit_spec::cluster::Target;
use rustix::process::Signal;

use crate::{
    background::KillOnDrop,
    bpf,
    command::status_json,
    cut::{nft::without_ebpf, old_hosts::in_a_container},
    harness::{
        CommandOutput, Pair, at_once, has_tcx, holder, kernel_has, netsplit, output_of, pin_root, pins_of,
        poll_until, remove_datapath, run, signal, traces, words,
    },
    own_host::{assert_own_kernel, on_own_host},
};

/// Returns every program, map and link of this machine, as bpftool lists them: the kind, the id and the name. Program arrays
/// are left out: if one is listed while it disappears, Linux (6.18) loses count of its references, and keeps it.
fn objects() -> BTreeMap<(&'static str, u64), String> {
    let mut found = BTreeMap::new();
    for kind in ["prog", "map", "link"] {
        for object in bpf::list(kind).iter().filter(|object| object["type"] != "prog_array") {
            let name = object["name"].as_str().unwrap_or_default();
            found.insert((kind, object["id"].as_u64().unwrap()), name.to_owned());
        }
    }
    found
}

fn new_objects(before: &BTreeMap<(&'static str, u64), String>) -> Vec<String> {
    let new = objects().into_iter().filter(|(id, _)| !before.contains_key(id));
    new.map(|((kind, id), name)| format!("{kind} {id} {name}")).collect()
}

fn apply(target: &Target, way: &str) {
    let action = if way.contains("xdp") && !kernel_has("answer by XDP") { "drop" } else { "reset" };
    let line = format!("apply --ports 5432 --action {action} --loopback --for 5m --on {target} {way}");
    netsplit(&words(&line)).data();
}

/// Delays a node's packets, and returns the process that holds them.
fn delay(pair: &Pair) -> u32 {
    pair.apply("--ports 5432 --action delay --with delay=\"1s\" --for 5m").data();
    holder(&pair.node).unwrap().1
}

/// Kills an `apply` while its folder has no seal yet.
fn half_made(pair: &Pair) {
    let folder = pins_of(&pair.node_target());
    let mut delay = Duration::from_millis(1);
    loop {
        let mut command = pair.apply_command("--ports 5432 --action drop --for 5m");
        let child = KillOnDrop::spawn(command.stdout(Stdio::null()).stderr(Stdio::null()));
        while !folder.exists() {
            thread::sleep(Duration::from_micros(200));
        }
        thread::sleep(delay);
        drop(child);
        if folder.exists() && !folder.join("sealed").exists() {
            return;
        }
        // The kill came too late, because the folder was already complete. The next apply begins without a datapath, and is
        // killed sooner.
        delay /= 2;
        remove_datapath(&folder);
    }
}

#[test]
fn revert_all_leaves_nothing_of_netsplits_on_the_machine() {
    on_own_host(revert_cuts_in_every_state);
}

fn revert_cuts_in_every_state() {
    let before = objects();

    let pairs: Vec<_> = (0..11).map(|_| Pair::new()).collect();
    let nodes: Vec<_> = pairs.iter().map(Pair::node_target).collect();
    let ways = [
        "--backend xdp",
        if has_tcx() { "--backend tc --tc tcx" } else { "--backend tc --tc clsact" },
        "--backend tc --tc clsact --direction both",
        "--backend tc --tc clsact",
        "--backend xdp",
    ];
    at_once(nodes.iter().zip(ways), |(target, way)| apply(target, way));
    // The pins of two cuts are deleted, so no pin refers to their filters any more. The filters of one cut are on a qdisc of
    // netsplit's. Those of the other are on a qdisc that was there before.
    pairs[8].exec("tc qdisc add dev eth0 clsact");
    for lost in [7, 8] {
        apply(&nodes[lost], "--backend tc --tc clsact --direction both");
        fs::remove_dir_all(pins_of(&nodes[lost])).unwrap();
        assert!(pairs[lost].exec("tc filter show dev eth0 egress").contains("bpf"));
    }
    // Two cuts delay packets. The holder of one is stopped, and its pins are deleted, so nothing refers to it any more.
    let holders = [9, 10].map(|node| delay(&pairs[node]));
    signal(holders[1], Signal::STOP);
    fs::remove_dir_all(pins_of(&nodes[10])).unwrap();
    // There are several cuts on one node, a half-made one, a half-removed one, and two whose namespaces are deleted.
    apply(&nodes[0], "--backend tc");
    apply(&nodes[7], "--backend nft --direction both");
    apply(&nodes[0], "--backend nft");
    apply(&nodes[6], "--backend tc --tc clsact");
    // The half-made cut comes last, because the next apply would remove it.
    half_made(&pairs[5]);
    let half_gone = pins_of(&nodes[6]);
    fs::remove_dir(half_gone.join("sealed")).unwrap();
    for gone in [3, 4] {
        run("ip", &["netns", "del", &pairs[gone].node]);
    }
    // A new namespace has the name of a deleted one, and a qdisc that is not netsplit's.
    run("ip", &["netns", "add", &pairs[3].node]);
    run("ip", &["-n", &pairs[3].node, "link", "set", "lo", "up"]);
    pairs[3].exec("tc qdisc add dev lo clsact");
    assert_eq!(fs::read_dir(pin_root()).unwrap().count(), 8);
    assert!(!new_objects(&before).is_empty());

    let output = netsplit(&["revert", "--all"]);
    assert_eq!(output.code, Some(0), "{output:?}");
    assert!(output.err.contains("reverted"), "{output:?}");

    assert!(!Path::new(pin_root()).exists());
    for target in [&nodes[0], &nodes[1], &nodes[2], &nodes[5], &nodes[6], &nodes[7], &nodes[9], &nodes[10]] {
        assert_eq!(traces(target), Vec::<String>::new(), "{target}");
    }
    assert!(pairs[3].exec("tc qdisc show dev lo").contains("clsact"));
    assert!(pairs[8].exec("tc qdisc show dev eth0").contains("clsact"));
    assert_eq!(pairs[8].exec("tc filter show dev eth0 egress"), "");
    signal(holders[1], Signal::CONT);
    poll_until("the holders end", Duration::from_secs(30), || {
        !holders.iter().any(|pid| Path::new(&format!("/proc/{pid}")).exists())
    });
    // The kernel frees programs and maps a moment after the last reference has gone.
    poll_until("all programs, maps and links are freed", Duration::from_secs(30), || {
        new_objects(&before).is_empty()
    });

    // netsplit finds its nft tables even without a bpffs.
    apply(&nodes[7], "--backend nft --direction both");
    let hidden = "mount -t tmpfs none /sys/fs/bpf && exec \"$0\" revert --all";
    let blind = run("unshare", &["--mount", "sh", "-c", hidden, env!("CARGO_BIN_EXE_netsplit")]);
    assert_eq!((blind.as_str(), traces(&nodes[7])), ("", Vec::new()));

    // It also ends them where it may not look for eBPF programs, and says so.
    apply(&nodes[7], "--backend nft");
    without_ebpf(&["revert", "--all"]).assert_ends(0, "did not look for cuts by eBPF");
    assert_eq!(traces(&nodes[7]), Vec::<String>::new());
    apply(&nodes[7], "--backend nft");
    in_a_container(&pairs[7], "+net_admin", "revert --all").assert_ends(0, "sees only cuts by nft");
    assert_eq!(traces(&nodes[7]), Vec::<String>::new());

    // Only pins show that a qdisc without a filter is netsplit's. Here, another bpffs covers the pins.
    apply(&nodes[6], "--backend tc --tc clsact");
    pairs[6].exec("tc filter del dev eth0 ingress");
    let hidden = "mount -t bpf bpf /sys/fs/bpf && exec \"$0\" revert --all";
    run("unshare", &["--mount", "sh", "-c", hidden, env!("CARGO_BIN_EXE_netsplit")]);
    assert_eq!(traces(&nodes[6]), Vec::<String>::new());

    // Another user can put something on a bpffs that every user can write to. netsplit neither follows nor removes that.
    let victim = tempfile::tempdir().unwrap();
    fs::create_dir(victim.path().join("ns-1")).unwrap();
    let theirs = "mount -t bpf bpf /sys/fs/bpf && as='setpriv --reuid=65534 --regid=65534 --clear-groups'
        $as mkdir $2 && $as ln -s \"$1/ns-1\" $2/ns-1 && \"$0\" revert --all &&
        rm -r $2 && $as ln -s \"$1\" $2 && \"$0\" revert --all &&
        test -L $2";
    let victims = victim.path().to_str().unwrap();
    run("unshare", &["--mount", "sh", "-c", theirs, env!("CARGO_BIN_EXE_netsplit"), victims, pin_root()]);
    assert!(victim.path().join("ns-1").exists());

    // Without its pins, a cut cannot be listed, but it was there.
    apply(&nodes[7], "--backend tc --tc clsact");
    fs::remove_dir_all(pins_of(&nodes[7])).unwrap();
    let unlisted = netsplit(&["revert", "--all"]);
    assert!(unlisted.err.contains("cannot list their cuts"), "{unlisted:?}");
    assert!(!unlisted.err.contains("no cut was in force"), "{unlisted:?}");
    assert_eq!(traces(&nodes[7]), Vec::<String>::new());

    let again = netsplit(&["revert", "--all"]);
    assert_eq!(again.code, Some(0), "{again:?}");
    // The user can have cuts beside this test.
    let none =
        if again.err.contains("other hosts") { "netsplit ended no cut" } else { "no cut was in force" };
    assert!(again.err.contains(none), "{again:?}");
    assert!(!Path::new(pin_root()).exists());
}

/// `/proc` shows only the mounts below a process's root folder. On Linux 7.3, it shows none for the kernel's own threads.
#[test]
fn pins_are_found_outside_the_root_folder_of_a_process() {
    on_own_host(revert_pins_outside_a_root_folder);
}

fn revert_pins_outside_a_root_folder() {
    // The shell ends with its stdin. Its root folder has no `/sys`.
    let words = "mount -t bpf bpf /sys/fs/bpf && mkdir -m 700 $0 && mount --bind / /mnt &&
        exec chroot /mnt sh -c 'echo up; read -r _'";
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-c", words, pin_root()]).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut shell = command.spawn().unwrap();
    assert_eq!(BufReader::new(shell.stdout.take().unwrap()).lines().next().unwrap().unwrap(), "up");
    let process = format!("/proc/{}", shell.id());
    let has_folder = || within_mounts(Path::new(&process), || Path::new(pin_root()).exists()).unwrap();
    assert!(has_folder());

    let output = netsplit(&["revert", "--all"]);
    assert!(output.code == Some(0) && !has_folder(), "{output:?}");
    shell.wait().unwrap();
}

/// Another host on this kernel, like a container, with processes, mounts and a network of its own.
struct OtherHost(KillOnDrop);

impl OtherHost {
    fn new(bpffs: &str) -> Self {
        let script = format!("{bpffs} && ip link set lo up && echo up && exec sleep 900");
        let mut command = Command::new("unshare");
        command.args(words("--pid --mount --net --fork --kill-child --mount-proc sh -c")).arg(script);
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let mut line = String::new();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
        assert_eq!(line, "up\n");
        Self(KillOnDrop(child))
    }

    fn netsplit(&self, arguments: &[&str]) -> CommandOutput {
        let pid = self.0.pid();
        let first = fs::read_to_string(format!("/proc/{pid}/task/{pid}/children")).unwrap();
        let mut command = Command::new("nsenter");
        command.args(["--target", first.trim(), "--pid", "--mount", "--net", env!("CARGO_BIN_EXE_netsplit")]);
        output_of(command.args(arguments).env("NO_COLOR", "1"))
    }

    /// Cuts the host's `lo` by both backends, and returns the ids.
    fn cut(&self) -> [String; 2] {
        let apply = "apply --ports 5432 --action drop --loopback --interfaces lo --for 5m --backend";
        ["tc", "nft"].map(|backend| self.netsplit(&words(&format!("{apply} {backend}"))).id())
    }
}

#[test]
#[ignore = "`cargo xtask kernels` runs it, because it ends the cuts of every host on its kernel"]
fn each_host_on_a_kernel_ends_its_own_cuts() {
    assert_own_kernel();
    // Some containers see the bpffs of their machine.
    for bpffs in ["mount -t bpf bpf /sys/fs/bpf", "true"] {
        let pair = Pair::new();
        let cut_here = || {
            apply(&pair.node_target(), "--backend tc");
            apply(&pair.peer_target(), "--backend nft");
        };
        let other = OtherHost::new(bpffs);
        let theirs = other.cut();
        let in_force = || {
            let status = other.netsplit(&["status"]).data();
            theirs.iter().filter(|id| status.contains(*id)).count()
        };
        // This host cannot list the eBPF cut of the other one, but says that it exists.
        let here = pair.node_target().to_string();
        for limited in [&["status", "--on", &here][..], &["revert", "--all", "--on", &here]] {
            let output = netsplit(limited);
            assert!(
                output.code == Some(0)
                    && output.err.contains("local: other hosts on its kernel")
                    && output.err.contains("`netsplit revert --all --every-host`")
                    && !output.err.contains("in force"),
                "{bpffs}: {output:?}"
            );
        }
        let status = status_json();
        assert_eq!(status["other_hosts_may_have_cuts"], true, "{bpffs}: {status}");
        assert_eq!(in_force(), 2, "{bpffs}");

        cut_here();
        let output = netsplit(&["revert", "--all"]);
        assert!(output.err.contains("--every-host"), "{bpffs}: {output:?}");
        assert_eq!((pair.traces(), in_force()), (Vec::new(), 2), "{bpffs}: {output:?}");

        // An ordinary cut does not touch the other host's cuts, either.
        cut_here();
        assert_eq!(in_force(), 2, "{bpffs}");
        let before = pair.traces();
        let output = other.netsplit(&["revert", "--all"]);
        assert_eq!((pair.traces(), in_force()), (before, 0), "{bpffs}: {output:?}");

        // A netsplit that is stopped here keeps its lock. The other host does not wait for it.
        cut_here();
        let stopped =
            KillOnDrop::spawn(Command::new("flock").args(["--no-fork", pin_root(), "sleep", "150"]));
        let is_held = || !run("lslocks", &["--noheadings", "--pid", &stopped.pid().to_string()]).is_empty();
        poll_until("the lock is held", Duration::from_secs(30), is_held);
        let begun = Instant::now();
        let again = other.cut();
        let waited = begun.elapsed();
        drop(stopped);
        assert!(waited < Duration::from_mins(1), "{bpffs}: {waited:?}");

        let output = netsplit(&["revert", "--all", "--every-host"]);
        assert_eq!(output.code, Some(0), "{bpffs}: {output:?}");
        let status = other.netsplit(&["status"]);
        assert!(!again.iter().any(|id| status.out.contains(id)), "{bpffs}: {status:?}");
        assert!(status.err.contains("no cut is in force"), "{bpffs}: {status:?}");
        assert_eq!(pair.traces(), Vec::<String>::new(), "{bpffs}");

        // When the other host ends, the next cut on the machine removes what it has left.
        other.cut();
        drop(other);
        poll_until("no other host has pins", Duration::from_secs(30), || {
            cut_here();
            !run("ls", &["/sys/fs/bpf"]).contains("netsplit-")
        });
        netsplit(&["revert", "--all"]).data();
    }
}
