//! The hosts of `netsplit lab hosts`, and what can happen to them.

#![allow(dead_code, unreachable_pub, reason = "each test binary uses its own part")]

mod cluster;

pub use cluster::{etcd, standbys};
pub use netsplit_lab::hosts::{Pacemaker, Playbook, address};

use std::{
    fs,
    ops::Deref,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use netsplit_host::{within_file, within_mounts};
use netsplit_lab::hosts;
use rustix::{
    fs::CWD,
    mount::{MoveMountFlags, OpenTreeFlags, move_mount, open_tree},
};

use crate::{
    harness::{poll_until, run},
    second_try,
};

const POLICIES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../policies");

fn programs() -> &'static Path {
    Path::new(env!("CARGO_BIN_EXE_netsplit")).parent().unwrap()
}

#[derive(Debug)]
pub struct Hosts(hosts::BootedHosts);

impl Deref for Hosts {
    type Target = hosts::BootedHosts;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl Hosts {
    pub const ALL: [&str; 3] = hosts::BootedHosts::ALL;

    /// Boots hosts of which the laptop reaches pg3 only through pg1.
    pub fn up() -> Self {
        let hosts = Self::without_jump_host();
        let world = format!("--net=/proc/{}/ns/net", hosts.world());
        // The bridge passes nothing between isolated ports.
        for port in ["laptop", "pg3"] {
            run("nsenter", &[&world, "--", "bridge", "link", "set", "dev", port, "isolated", "on"]);
        }
        let config = "Host pg3\n    ProxyJump pg1\nHost *\n    User dba\n";
        fs::write(hosts.on_laptop(".ssh/config"), config).unwrap();
        hosts
    }

    /// Boots hosts that the laptop reaches directly, so that each of them can reboot alone.
    pub fn without_jump_host() -> Self {
        Self(second_try::started(hosts::BootedHosts::up(programs(), Path::new(POLICIES))))
    }

    /// Boots the hosts of a cluster of Pacemaker, and waits until pg1 leads and the cluster is whole.
    pub fn with_pacemaker(cluster: Pacemaker) -> Self {
        let hosts = second_try::started(cluster.boot(programs(), Path::new(POLICIES)));
        second_try::started(cluster.start(&hosts));
        Self(hosts)
    }

    /// Starts the cluster `orders`, and waits until pg2 leads two standbys.
    pub fn play(&self, book: &Playbook) {
        second_try::started(self.0.play(book));
    }

    /// Boots hosts that do not run, and waits until the operator can log in.
    pub fn boot(&self, hosts: &[&str]) {
        second_try::started(self.0.boot(hosts));
    }

    /// Returns a command that runs the real `netsplit` on the laptop as an ordinary user. It sees the shipped files below
    /// `policies`.
    pub fn netsplit(&self, arguments: &[&str]) -> Command {
        let mut command = self.laptop("netsplit");
        command.args(arguments).env("NO_COLOR", "1").env("COLUMNS", "9999");
        command
    }

    /// Returns the path by which this process reaches a file on a host.
    pub fn file(&self, host: &str, path: &str) -> PathBuf {
        self.0.file(host, path).unwrap()
    }

    /// Runs a command on a host as root, without using the host's network, and returns its output. A failure ends the test.
    pub fn on(&self, host: &str, command: &[&str]) -> String {
        self.0.on(host, command).unwrap()
    }

    /// Runs `work` on a thread in a host's network.
    pub fn within<T: Send>(&self, host: &str, work: impl FnOnce() -> T + Send) -> T {
        let network = format!("/proc/{}/ns/net", self.first_process(host).unwrap());
        within_file(Path::new(&network), work).unwrap()
    }

    /// Lets two hosts use the same bpffs, as containers do that mount the `/sys` of their machine.
    pub fn share_bpffs(&self, one: &str, other: &str) {
        const BPFFS: &str = "/sys/fs/bpf";
        let process = |host| PathBuf::from(format!("/proc/{}", self.first_process(host).unwrap()));
        let copy =
            || open_tree(CWD, BPFFS, OpenTreeFlags::OPEN_TREE_CLONE | OpenTreeFlags::OPEN_TREE_CLOEXEC);
        let bpffs = within_mounts(&process(one), copy).unwrap().unwrap();
        let add = || move_mount(&bpffs, "", CWD, BPFFS, MoveMountFlags::MOVE_MOUNT_F_EMPTY_PATH);
        within_mounts(&process(other), add).unwrap().unwrap();
    }

    /// Ends a host as a power failure does.
    pub fn kill(&self, host: &str) {
        let supervisor = PathBuf::from(format!("/proc/{}", self.supervisor(host).unwrap()));
        run("kill", &["-KILL", &self.first_process(host).unwrap().to_string()]);
        // The supervisor locks the host's disk until it ends.
        poll_until("the end of the host", Duration::from_secs(20), || !supervisor.exists());
    }

    /// Loses all packets from and to a host, or passes them again. The host's own link stays up.
    pub fn cut_off(&self, host: &str, lost: bool) {
        // The states of a bridge's port: disabled, and forwarding.
        let state = if lost { "0" } else { "3" };
        let world = format!("--net=/proc/{}/ns/net", self.world());
        run("nsenter", &[&world, "--", "bridge", "link", "set", "dev", host, "state", state]);
    }
}
