//! A node and its peer that contain objects of other programs, and a bpffs for them.

use std::{
    os::fd::OwnedFd,
    process::{Command, Stdio},
    time::Duration,
};

use fastrand::Rng;
use rustix::{
    mount::{MountFlags, UnmountFlags, mount, unmount},
    thread::{UnshareFlags, unshare_unsafe},
};

use crate::{
    background::KillOnDrop,
    cut::foreign::add_firewall_rules,
    harness::{Pair, poll_until, run, run_line, words},
    left_behind::{foreign, stream::Stream},
};

pub(crate) const BPFFS: &str = "/sys/fs/bpf";

/// A pin of another program.
pub(crate) const FOREIGN_PIN: &str = "/sys/fs/bpf/theirs";

/// Starts a process that does nothing. It only keeps the namespaces of the calling thread.
pub(crate) fn resident() -> KillOnDrop {
    KillOnDrop::spawn(Command::new("sleep").arg("900").stdin(Stdio::null()).stdout(Stdio::null()))
}

/// Gives this thread and its children mounts of their own. They still share the named network namespaces.
pub(crate) fn own_mounts() {
    // SAFETY: this separates only this thread's root, working directory and mounts from those of other threads. Only its
    // children inherit them.
    unsafe { unshare_unsafe(UnshareFlags::FS | UnshareFlags::NEWNS) }
        .expect("these tests need root: run `cargo xtask torture` with sudo");
}

/// Mounts a new bpffs where netsplit looks for it.
pub(crate) fn new_bpffs() {
    mount("bpf", BPFFS, "bpf", MountFlags::empty(), None).unwrap();
}

/// Unmounts this many of the mounts at the place of the bpffs.
pub(crate) fn uncover(layers: usize) {
    for _ in 0..layers {
        let _ = unmount(BPFFS, UnmountFlags::DETACH);
    }
}

/// Returns how many mounts are stacked at the place of the bpffs.
pub(crate) fn layers() -> usize {
    let mounts = std::fs::read_to_string("/proc/thread-self/mountinfo").unwrap();
    mounts.lines().filter(|line| line.split(' ').nth(4) == Some(BPFFS)).count()
}

/// Namespaces with traffic between them, and with programs that are not netsplit's.
pub(crate) struct Sandbox {
    pub(crate) pair: Pair,
    /// `None` while a namespace is to be deleted.
    pub(crate) stream: Option<Stream>,
    foreign_program: OwnedFd,
    before: String,
    /// Whether the namespace or an interface was deleted, so that nothing can be compared any more.
    pub(crate) destroyed: bool,
}

impl Sandbox {
    pub(crate) fn new(rng: &mut Rng) -> Self {
        let pair = Pair::new();
        let node = &pair.node;
        run("ip", &["-n", node, "link", "add", "eth1", "type", "veth", "peer", "name", "eth2"]);
        for end in ["eth1", "eth2"] {
            run("ip", &["-n", node, "link", "set", end, "up"]);
        }
        let foreign_program = foreign::load();
        attach_foreign(&foreign_program, node);
        // If an interface already has a qdisc, netsplit uses it, and does not remove it.
        let with_qdisc: &[&str] = if rng.bool() { &["eth0", "eth1"] } else { &["eth1"] };
        for interface in with_qdisc {
            pair.exec(&format!("tc qdisc add dev {interface} clsact"));
            // One filter matches everything and does nothing. The other is a classic program that matches nothing.
            let filter = |hook| format!("-n {node} filter add dev {interface} {hook} prio 7 protocol all");
            run_line(&format!("tc {} u32 match u32 0 0", filter("ingress")));
            run("tc", &[words(&filter("egress")), vec!["bpf", "bytecode", "1,6 0 0 0,"]].concat());
        }
        add_firewall_rules(&pair, 8009);
        let stream = Some(Stream::start(&pair));
        let mut sandbox = Self { pair, stream, foreign_program, before: String::new(), destroyed: false };
        // The kernel reports a link's state a moment after the link has come up.
        poll_until("all links are up", Duration::from_secs(20), || {
            sandbox.before = sandbox.looks();
            !sandbox.before.contains("NO-CARRIER") && !sandbox.before.contains("state DOWN")
        });
        sandbox
    }

    /// Pins the foreign program on the bpffs of this thread.
    pub(crate) fn pin_foreign(&self) {
        foreign::pin(&self.foreign_program, FOREIGN_PIN);
    }

    /// Returns what has changed since the sandbox was made, as independent tools show it.
    pub(crate) fn changes(&self) -> Vec<String> {
        let now = self.looks();
        let (before, now): (Vec<_>, Vec<_>) = (self.before.lines().collect(), now.lines().collect());
        let gone = before
            .iter()
            .filter(|line| !now.contains(line))
            .map(|line| format!("{}: gone: {line}", self.pair.node));
        let new = now
            .iter()
            .filter(|line| !before.contains(line))
            .map(|line| format!("{}: new: {line}", self.pair.node));
        let mut changes: Vec<_> = gone.chain(new).collect();
        if changes.is_empty() && before != now {
            changes.push(format!("{}: in another order", self.pair.node));
        }
        changes
    }

    fn looks(&self) -> String {
        looks(&self.pair.node) + &looks(&self.pair.peer)
    }

    /// Deletes the namespace's name. Everything in the namespace disappears, unless a process keeps it.
    pub(crate) fn delete_namespace(&mut self) {
        self.destroyed = true;
        run("ip", &["netns", "del", &self.pair.node]);
    }

    pub(crate) fn delete_interface(&mut self) {
        self.destroyed = true;
        run("ip", &["-n", &self.pair.node, "link", "del", "eth0"]);
    }
}

/// Attaches the foreign program. `ip -n` has a `/sys` of its own, so the pin for it is on a bpffs in another place.
fn attach_foreign(program: &OwnedFd, node: &str) {
    let folder = tempfile::tempdir().unwrap();
    mount("bpf", folder.path(), "bpf", MountFlags::empty(), None).unwrap();
    let pin = folder.path().join("theirs");
    let pin = pin.to_str().unwrap();
    foreign::pin(program, pin);
    run("ip", &["-n", node, "link", "set", "dev", "eth1", "xdpgeneric", "pinned", pin]);
    unmount(folder.path(), UnmountFlags::DETACH).unwrap();
}

/// Returns the state of a namespace as independent tools show it. Counters are left out, because packets flow.
fn looks(namespace: &str) -> String {
    let mut commands = vec![format!("ip -n {namespace} -d link"), format!("tc -n {namespace} qdisc")];
    for line in run("ip", &["-n", namespace, "-o", "link"]).lines() {
        let interface = line.split(": ").nth(1).unwrap().split('@').next().unwrap();
        for hook in ["ingress", "egress"] {
            commands.push(format!("tc -n {namespace} filter show dev {interface} {hook}"));
        }
    }
    commands.push(format!("ip netns exec {namespace} nft -s list ruleset"));
    commands.push(format!("ip netns exec {namespace} iptables -S"));
    commands.iter().flat_map(|command| [format!("{command}\n"), run_line(command)]).collect()
}

/// Returns what netsplit has left in a namespace that no longer has a name.
pub(crate) fn traces_of_process(pid: u32) -> Vec<String> {
    let namespace = format!("--net=/proc/{pid}/ns/net");
    let links = run("nsenter", &[&namespace, "ip", "-d", "link"]);
    let filters = ["ingress", "egress"].map(|hook| {
        // An interface that was deleted has no filters.
        let output =
            Command::new("nsenter").args([&namespace, "tc", "filter", "show", "dev", "eth0", hook]).output();
        String::from_utf8(output.unwrap().stdout).unwrap()
    });
    let ours =
        |line: &&str| netsplit_cut::backend::datapath::program_names().iter().any(|name| line.contains(name));
    let tables = run("nsenter", &[&namespace, "nft", "list", "tables"]);
    let xdp = links.lines().filter(|line| line.contains("xdp/id") || line.contains("xdpgeneric"));
    let eth1 = |line: &&str| line.contains("eth1");
    let filters = filters.concat();
    xdp.filter(|line| !eth1(line))
        .chain(filters.lines().filter(ours))
        .chain(tables.lines().filter(|line| line.contains("netsplit")))
        .map(|line| format!("process {pid}: {line}"))
        .collect()
}
