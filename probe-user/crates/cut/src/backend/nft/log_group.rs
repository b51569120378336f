//! Binds a socket to netsplit's log group of netfilter (`linux/netfilter/nfnetlink_log.h`). No rule logs to the group: it is a
//! part of the lock.

use std::io;

use libc::NETLINK_NETFILTER;
use rtnetlink::{
    packet_core::{NLM_F_ACK, NLM_F_REQUEST},
    sys::{Socket, SocketAddr},
};

use super::table::families;

/// "ns" in ASCII.
const GROUP: u16 = 0x6e73;

/// `NFNL_SUBSYS_ULOG` and `NFULNL_MSG_CONFIG`.
const CONFIGURE: u16 = 4 << 8 | 1;

/// `NFULA_CFG_CMD`
const COMMAND: u16 = 1;

/// `NFULNL_CFG_CMD_BIND`
const BIND: u8 = 1;

/// Returns a socket that has the group of the calling thread's network namespace until it is closed, or `None` if another
/// socket has it.
pub(super) fn bind() -> io::Result<Option<Socket>> {
    let request = [
        // `struct nlmsghdr`: length, type, flags, sequence number and port.
        &28_u32.to_ne_bytes()[..],
        &CONFIGURE.to_ne_bytes(),
        &(NLM_F_REQUEST | NLM_F_ACK).to_ne_bytes(),
        &[0; 8],
        // `struct nfgenmsg`: family, version and group.
        &[0; 2],
        &GROUP.to_be_bytes(),
        // One attribute: length, type, and a byte with padding.
        &5_u16.to_ne_bytes(),
        &COMMAND.to_ne_bytes(),
        &[BIND, 0, 0, 0],
    ];
    let socket = Socket::new(NETLINK_NETFILTER)?;
    socket.send_to(&request.concat(), &SocketAddr::new(0, 0), 0)?;
    // The answer is a `struct nlmsgerr`. Its code follows the header.
    let (answer, _) = socket.recv_from_full()?;
    let code = answer.get(16..).and_then(<[u8]>::first_chunk).ok_or(io::ErrorKind::UnexpectedEof)?;
    match -i32::from_ne_bytes(*code) {
        0 => Ok(Some(socket)),
        libc::EEXIST | libc::EBUSY => Ok(None),
        // The kernel gives the same error to a process that may not use netfilter here.
        libc::EPERM if families().is_ok() => Ok(None),
        code => Err(io::Error::from_raw_os_error(code)),
    }
}
