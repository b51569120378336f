//! Detaches links by bpf(2).

use std::{
    io,
    mem::size_of,
    os::fd::{AsRawFd, FromRawFd, OwnedFd},
};

/// Numbers of `enum bpf_cmd` in `linux/bpf.h`. aya 0.14 has neither.
const BPF_LINK_GET_FD_BY_ID: libc::c_int = 30;
const BPF_LINK_DETACH: libc::c_int = 34;

/// The part of `union bpf_attr` that both commands use: the link's id, or its descriptor.
#[repr(C)]
struct Attributes {
    link: u32,
    next_id: u32,
    open_flags: u32,
}

pub(super) fn detach(id: u32) -> io::Result<()> {
    let fd = bpf(BPF_LINK_GET_FD_BY_ID, id)?;
    // SAFETY: the kernel has just made this descriptor for us, and no other code knows it.
    let link = unsafe { OwnedFd::from_raw_fd(fd) };
    bpf(BPF_LINK_DETACH, link.as_raw_fd().cast_unsigned()).map(drop)
}

/// Calls bpf(2) for a link.
fn bpf(command: libc::c_int, link: u32) -> io::Result<libc::c_int> {
    let mut attributes = Attributes { link, next_id: 0, open_flags: 0 };
    // SAFETY: the attributes are of the size given and outlive the call; neither command keeps them.
    let result =
        unsafe { libc::syscall(libc::SYS_bpf, command, &raw mut attributes, size_of::<Attributes>()) };
    if result < 0 {
        Err(io::Error::last_os_error())
    } else {
        libc::c_int::try_from(result).map_err(io::Error::other)
    }
}
