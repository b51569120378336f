//! The kernel's eBPF objects, reached without netsplit's code.

use std::{io, process::Command};

use serde_json::Value;

/// Calls `bpf(2)`. A failure ends the test.
pub(crate) fn call<T>(command: libc::c_int, attributes: &mut T) -> libc::c_int {
    // SAFETY: the attributes are of the size given, and every pointer in them outlives the call.
    let result = unsafe { libc::syscall(libc::SYS_bpf, command, &raw mut *attributes, size_of::<T>()) };
    assert!(result >= 0, "bpf({command}): {}", io::Error::last_os_error());
    libc::c_int::try_from(result).unwrap()
}

/// Returns all objects of a kind (`prog`, `map` or `link`), as bpftool lists them.
pub(crate) fn list(kind: &str) -> Vec<Value> {
    // bpftool fails if an object is being made at this moment, so it is started again.
    let list = || Command::new("bpftool").args(["--json", kind, "list"]).output().unwrap();
    let listed = (0..20).map(|_| list()).find(|output| output.status.success());
    serde_json::from_slice(&listed.expect("bpftool lists").stdout).unwrap()
}
