//! The options of sockets that rustix does not have.

use std::{
    io,
    os::fd::{AsFd, AsRawFd},
};

use libc::{c_int, sock_filter, sock_fprog, socklen_t};

pub(super) use netsplit_node::observe::tcp::sockets::numbers;

/// Returns how many packets a socket has discarded (`SK_MEMINFO_DROPS`).
pub(super) fn drops(socket: impl AsFd) -> io::Result<u32> {
    numbers::<9>(socket, libc::SOL_SOCKET, libc::SO_MEMINFO).map(|[.., drops]| drops)
}

/// Returns whether a socket has sent something that its peer has not acknowledged (`SK_MEMINFO_WMEM_QUEUED`).
pub(super) fn has_unacknowledged(socket: impl AsFd) -> bool {
    numbers::<6>(socket, libc::SOL_SOCKET, libc::SO_MEMINFO).is_ok_and(|[.., queued]| queued > 0)
}

/// Binds a listener to an interface that does not exist, so that the kernel refuses its connections, or ends that.
pub(super) fn refuse(listener: impl AsFd, refuses: bool) -> io::Result<()> {
    set(listener, libc::SOL_SOCKET, libc::SO_BINDTOIFINDEX, &if refuses { c_int::MAX } else { 0 })
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Discard {
    Nothing,
    Data,
    Everything,
}

/// Lets a TCP socket discard segments before it acknowledges them. A listener passes this on to its new connections.
pub(super) fn discard(socket: impl AsFd, what: Discard) -> io::Result<()> {
    // Classic BPF (socket(7), `SO_ATTACH_FILTER`). The packet begins at its TCP header.
    const LOAD_BYTE: u16 = 0x30;
    const SHIFT_RIGHT: u16 = 0x74;
    const MULTIPLY: u16 = 0x24;
    const KEEP: u16 = 0x07;
    const LOAD_LENGTH: u16 = 0x80;
    const IF_ABOVE_KEPT: u16 = 0x2d;
    const RETURN: u16 = 0x06;
    let line = |code, k| sock_filter { code, jt: 0, jf: 0, k };
    let mut filter = [
        line(LOAD_BYTE, 12),
        line(SHIFT_RIGHT, 4),
        line(MULTIPLY, 4),
        line(KEEP, 0),
        line(LOAD_LENGTH, 0),
        sock_filter { jf: 1, ..line(IF_ABOVE_KEPT, 0) },
        line(RETURN, if what == Discard::Nothing { u32::MAX } else { 0 }),
        line(RETURN, if what == Discard::Everything { 0 } else { u32::MAX }),
    ];
    let program =
        sock_fprog { len: filter.len().try_into().map_err(io::Error::other)?, filter: filter.as_mut_ptr() };
    set(socket, libc::SOL_SOCKET, libc::SO_ATTACH_FILTER, &program)
}

fn set<T>(socket: impl AsFd, level: c_int, name: c_int, value: &T) -> io::Result<()> {
    let length = socklen_t::try_from(size_of::<T>()).map_err(io::Error::other)?;
    // SAFETY: for this file's options, the kernel only reads `value` and what that points to. Both outlive the call.
    let result = unsafe {
        libc::setsockopt(socket.as_fd().as_raw_fd(), level, name, std::ptr::from_ref(value).cast(), length)
    };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}
