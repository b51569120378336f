//! Names a network namespace for as long as the machine runs.
//!
//! A datapath outlives a namespace that is deleted. The kernel gives the inode number of that namespace to the next one, which
//! would then inherit the old cuts. So netsplit needs a number that is never used again.

use std::{
    io,
    os::fd::{AsRawFd, OwnedFd},
};

use probe_ebpf::abi::LOOPBACK_IFINDEX;
use rustix::{
    fs::{AtFlags, statat},
    net::{AddressFamily, SocketFlags, SocketType, netdevice::index_to_name, socket_with},
};

use crate::backend::lock::own_sysfs;

/// Returns a name for the calling thread's network namespace that no other one has had or will have.
pub(super) fn lasting_name() -> io::Result<String> {
    let socket = socket_with(AddressFamily::INET, SocketType::DGRAM, SocketFlags::CLOEXEC, None)?;
    match cookie(&socket) {
        Err(error) if error.raw_os_error() == Some(libc::ENOPROTOOPT) => {
            Ok(format!("lo{}", number_of_loopback(&socket)?))
        }
        cookie => Ok(cookie?.to_string()),
    }
}

/// Returns the cookie of a socket's network namespace (`SO_NETNS_COOKIE`, from Linux 5.14 on).
fn cookie(socket: &OwnedFd) -> io::Result<u64> {
    let mut cookie = 0_u64;
    let mut length = libc::socklen_t::try_from(size_of_val(&cookie)).map_err(io::Error::other)?;
    // SAFETY: the option fills a u64, and both pointers live until the call returns.
    let result = unsafe {
        libc::getsockopt(
            socket.as_raw_fd(),
            libc::SOL_SOCKET,
            libc::SO_NETNS_COOKIE,
            (&raw mut cookie).cast(),
            &raw mut length,
        )
    };
    if result == 0 { Ok(cookie) } else { Err(io::Error::last_os_error()) }
}

/// Returns the inode number of `lo` in sysfs. `lo` lives exactly as long as its namespace, and sysfs counts its inodes upwards.
fn number_of_loopback(socket: &OwnedFd) -> io::Result<u64> {
    let name = index_to_name(socket, LOOPBACK_IFINDEX)?;
    Ok(statat(own_sysfs()?, format!("class/net/{name}"), AtFlags::empty())?.st_ino)
}

#[cfg(all(test, feature = "kernel-tests"))]
mod tests {
    use std::net::UdpSocket;

    use super::*;
    use netsplit_host::within_new;

    #[test]
    fn the_number_of_loopback_stays_and_is_not_used_again() {
        let number = || number_of_loopback(&UdpSocket::bind("0.0.0.0:0").unwrap().into()).unwrap();
        let numbers: Vec<_> = (0..5).map(|_| within_new(|| (number(), number())).unwrap()).collect();
        assert!(numbers.iter().all(|(first, again)| first == again), "{numbers:?}");
        assert!(numbers.is_sorted_by(|earlier, later| earlier < later), "{numbers:?}");
    }
}
