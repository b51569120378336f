//! Finds out which host a cut belongs to, because several hosts, such as containers, can share a kernel.
//!
//! A host is a PID namespace. Each datapath, and each cut by nft, names the host that made it. So each host ends only its own cuts, even if
//! it sees programs, pins or network namespaces of other hosts. A pod is its network namespace instead, because its containers come and go, and
//! may share the PID namespace of the machine.

use std::{fs, os::unix::fs::MetadataExt};

use procfs::KernelStats;
use serde::{Deserialize, Serialize};

use netsplit_host::read_proc_of_machine;
use netsplit_host::{pids, pod::is_in_pod};

/// A host, by the inode number of its PID namespace (`pid_namespaces(7)`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct HostId(pub u32);

impl HostId {
    /// The first PID namespace, which sees the processes of all others (`PROC_PID_INIT_INO` of `linux/proc_ns.h`).
    pub const MACHINE: Self = Self(0xefff_fffc);

    /// A cut whose host is not known: an older version made it, or it is being made.
    pub const UNKNOWN: Self = Self(0);

    /// Returns the host of this process.
    pub fn own() -> Self {
        Self::of("self", if is_in_pod() { "net" } else { "pid" })
    }

    /// Returns the number of a namespace of a process, by their names in `/proc`. Namespaces of different kinds have different numbers.
    fn of(process: &str, kind: &str) -> Self {
        let namespace = fs::metadata(format!("/proc/{process}/ns/{kind}"));
        namespace.map_or(Self::UNKNOWN, |file| Self(u32::try_from(file.ino()).unwrap_or(0)))
    }

    /// Returns a name by which the answers of several hosts can be compared. It changes if the wall clock is set.
    pub(crate) fn unique_name(self) -> String {
        // Containers of systemd-nspawn and LXC have a `boot_id` of their own. All containers see in which second the kernel booted.
        let booted = read_proc_of_machine("stat").map_or(0, |stat: KernelStats| stat.btime);
        format!("{booted}/{}", self.0)
    }

    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
    pub(crate) fn is_unknown(&self) -> bool {
        *self == Self::UNKNOWN
    }

    /// Returns whether this may be another host that still runs. Only the machine itself sees which hosts have ended.
    fn is_another(self) -> bool {
        let own = Self::own();
        let is_there = |pid: u32| ["pid", "net"].iter().any(|kind| Self::of(&pid.to_string(), kind) == self);
        let runs = || !self.is_unknown() && pids().any(is_there);
        self != own && (own != Self::MACHINE || runs())
    }
}

/// The cuts that are ended, by the host that made them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RevertScope {
    /// Those of this host, and those that no running host has made.
    OwnHost,
    /// All on this kernel.
    EveryHost,
}

impl RevertScope {
    pub fn includes(self, host: HostId) -> bool {
        self == Self::EveryHost || !host.is_another()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_ends_its_own_cuts_and_those_without_a_host() {
        assert!(RevertScope::OwnHost.includes(HostId::own()));
        for none in [HostId(1), HostId::UNKNOWN] {
            assert!(RevertScope::EveryHost.includes(none));
            // In a container it cannot be known whether another host still runs.
            assert_eq!(RevertScope::OwnHost.includes(none), HostId::own() == HostId::MACHINE);
        }
    }
}
