//! The capabilities that netsplit needs.

use rustix::thread::{
    CapabilitySet, capabilities, capability_is_in_bounding_set, remove_capability_from_bounding_set,
    set_capabilities,
};

/// The capabilities that eBPF needs (capabilities(7)), and why. Without one of them netsplit could not see a part
/// of the machine, and would report no cuts there. nft needs only the first, in the network namespace that netsplit runs in.
const NEEDED: [(CapabilitySet, &str); 9] = [
    // Attach programs, change qdiscs.
    (CapabilitySet::NET_ADMIN, "CAP_NET_ADMIN"),
    // Load programs, make maps.
    (CapabilitySet::BPF, "CAP_BPF"),
    // Loops and packet arithmetic in programs.
    (CapabilitySet::PERFMON, "CAP_PERFMON"),
    // Enter network namespaces, mount bpffs, list all programs of the kernel.
    (CapabilitySet::SYS_ADMIN, "CAP_SYS_ADMIN"),
    // Find the network namespaces of other users' processes.
    (CapabilitySet::SYS_PTRACE, "CAP_SYS_PTRACE"),
    // Enter mount namespaces, to find the machine's bpffs.
    (CapabilitySet::SYS_CHROOT, "CAP_SYS_CHROOT"),
    // Pins are in a folder that only root can use: open it, give it to root, remove it.
    (CapabilitySet::DAC_OVERRIDE, "CAP_DAC_OVERRIDE"),
    (CapabilitySet::CHOWN, "CAP_CHOWN"),
    (CapabilitySet::FOWNER, "CAP_FOWNER"),
];

/// Returns the capabilities that this thread lacks, if it can make no cut at all. Returns none if it can cut by nft.
pub fn missing_capabilities() -> Vec<&'static str> {
    let effective = effective();
    if effective.contains(CapabilitySet::NET_ADMIN) { Vec::new() } else { missing_from(effective) }
}

/// Returns whether this thread can find and enter the network namespaces of all users.
pub fn can_enter_all_namespaces() -> bool {
    effective().contains(CapabilitySet::SYS_ADMIN | CapabilitySet::SYS_PTRACE)
}

/// Returns the capabilities that this thread lacks to cut by eBPF, and to see all cuts of the machine.
pub fn missing_for_ebpf() -> Vec<&'static str> {
    let missing = missing_from(effective());
    if missing.is_empty() && is_in_user_namespace() {
        vec!["CAP_BPF outside its user namespace"]
    } else {
        missing
    }
}

/// Returns whether this process has another user namespace than the machine, as under `unshare -U`. Its capabilities then count for
/// the networks that were made in there, and never for eBPF.
pub fn is_in_user_namespace() -> bool {
    // `PROC_USER_INIT_INO`
    std::fs::read_link("/proc/self/ns/user").is_ok_and(|it| it.as_os_str() != "user:[4026531837]")
}

fn effective() -> CapabilitySet {
    capabilities(None).map_or(CapabilitySet::empty(), |sets| sets.effective)
}

fn missing_from(mut effective: CapabilitySet) -> Vec<&'static str> {
    // Every kernel takes CAP_SYS_ADMIN in place of these two. Older kernels and container runtimes do not know them.
    if effective.contains(CapabilitySet::SYS_ADMIN) {
        effective |= CapabilitySet::BPF | CapabilitySet::PERFMON;
    }
    NEEDED.iter().filter(|(bit, _)| !effective.contains(*bit)).map(|(_, name)| *name).collect()
}

/// The fix if a capability is missing. It names all of them, because setcap(8) replaces the capabilities that the program had.
pub const PRIVILEGE_FIX: &str = "run it as root, or give it all that it needs with \
    `setcap cap_net_admin,cap_bpf,cap_perfmon,cap_sys_admin,cap_sys_ptrace,cap_sys_chroot,cap_dac_override,cap_chown,\
    cap_fowner=ep $(command -v netsplit)`; cuts by nft in its own network namespace need only CAP_NET_ADMIN";

/// Returns the fix for this process.
pub fn privilege_fix() -> &'static str {
    if crate::pod::is_in_pod() {
        POD_PRIVILEGE_FIX
    } else if is_in_user_namespace() {
        "in a user namespace, only its root can cut, and only by nft; for eBPF, run netsplit as the machine's root"
    } else {
        PRIVILEGE_FIX
    }
}

/// The fix in a pod.
pub const POD_PRIVILEGE_FIX: &str = "`--capabilities ebpf` starts an ephemeral container that has them";

/// What actions on servers need, besides the capabilities of cuts.
const FOR_ACTIONS: CapabilitySet = CapabilitySet::KILL
    // `pg_ctl` and `patronictl` run as the user who runs the server.
    .union(CapabilitySet::SETUID)
    .union(CapabilitySet::SETGID)
    .union(CapabilitySet::SYS_BOOT)
    // A real-time priority while packets change to new rules, and for the observers.
    .union(CapabilitySet::SYS_NICE)
    // Memory for maps, before Linux 5.11.
    .union(CapabilitySet::SYS_RESOURCE);

/// Drops the capabilities that the agent of a host never needs, for this process and for those that it starts. Call it before any thread starts.
pub fn drop_unneeded_capabilities() {
    let needed = NEEDED.iter().map(|(bit, _)| *bit).collect::<CapabilitySet>() | FOR_ACTIONS;
    let unneeded = CapabilitySet::all().difference(needed);
    for one in unneeded.iter().filter(|one| capability_is_in_bounding_set(*one).unwrap_or(false)) {
        // Only a process with CAP_SETPCAP may do this; without it, there is little to drop.
        let _ = remove_capability_from_bounding_set(one);
    }
    if let Ok(mut sets) = capabilities(None) {
        for set in [&mut sets.effective, &mut sets.permitted, &mut sets.inheritable] {
            *set &= needed;
        }
        if let Err(error) = set_capabilities(None, sets) {
            tracing::debug!(%error, "the agent keeps capabilities that it does not need");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cap_sys_admin_stands_for_the_capabilities_that_old_kernels_lack() {
        let old = CapabilitySet::all() - CapabilitySet::BPF - CapabilitySet::PERFMON;
        assert_eq!(missing_from(old), [""; 0]);
        assert_eq!(missing_from(old - CapabilitySet::SYS_ADMIN), ["CAP_BPF", "CAP_PERFMON", "CAP_SYS_ADMIN"]);
    }

    #[test]
    fn the_fix_names_every_capability() {
        let all = NEEDED.map(|(_, name)| name.to_lowercase()).join(",");
        assert!(PRIVILEGE_FIX.contains(&format!("`setcap {all}=ep ")), "{all}");
    }
}
