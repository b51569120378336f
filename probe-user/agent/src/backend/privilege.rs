//! The capabilities that netsplit needs.

use rustix::thread::{CapabilitySet, capabilities};

/// The capabilities that netsplit needs (capabilities(7)), and why. Without one of them netsplit could not see a part
/// of the machine, and would report no cuts there.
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

pub(crate) fn needed_capabilities() -> CapabilitySet {
    NEEDED.iter().map(|(bit, _)| *bit).collect()
}

/// Returns the capabilities that this thread lacks.
pub fn missing_capabilities() -> Vec<&'static str> {
    let effective = capabilities(None).map_or(CapabilitySet::empty(), |sets| sets.effective);
    NEEDED.iter().filter(|(bit, _)| !effective.contains(*bit)).map(|(_, name)| *name).collect()
}

/// The fix if a capability is missing. It names all of them, because setcap(8) replaces the capabilities that the program had.
pub const PRIVILEGE_FIX: &str = "run it as root, or give it all that it needs with \
    `setcap cap_net_admin,cap_bpf,cap_perfmon,cap_sys_admin,cap_sys_ptrace,cap_sys_chroot,cap_dac_override,cap_chown,\
    cap_fowner=ep $(command -v netsplit)`";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fix_names_every_capability() {
        let all = NEEDED.map(|(_, name)| name.to_lowercase()).join(",");
        assert!(PRIVILEGE_FIX.contains(&format!("`setcap {all}=ep ")), "{all}");
    }
}
