//! Three namespaces in a row: a client, a router and a server.

use std::{
    fs,
    io::ErrorKind,
    net::{IpAddr, TcpStream},
    process::Command,
    sync::atomic::{AtomicU32, Ordering},
    time::Duration,
};

use netsplit_cut::backend::bring_up;
use netsplit_host::within;
use netsplit_spec::cluster::Target;

use super::fault::Side;
use crate::harness::{pin_folder, poll_until, remove_datapath, run_line};

/// With these settings, the kernel sends every ICMP error, and IPv6 addresses work at once.
const SETTINGS: [(&str, &str); 3] =
    [("ipv4/icmp_ratemask", "0"), ("ipv6/icmp/ratemask", "\n"), ("ipv6/conf/default/accept_dad", "0")];

const FORWARDING: [(&str, &str); 2] = [("ipv4/ip_forward", "1"), ("ipv6/conf/all/forwarding", "1")];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Family {
    V4,
    V6,
}

impl Family {
    pub(super) const ALL: [Self; 2] = [Self::V4, Self::V6];

    pub(super) fn address_of(self, side: Side) -> IpAddr {
        self.address(side, 2)
    }

    fn address(self, side: Side, last: u8) -> IpAddr {
        match self {
            Self::V4 => [10, 99, side as u8, last].into(),
            Self::V6 => [0xfd99, side as u16, 0, 0, 0, 0, 0, last.into()].into(),
        }
    }
}

/// The names of the namespaces. They are removed when this is dropped.
pub(super) struct Network {
    client: String,
    pub(super) router: String,
    server: String,
}

impl Network {
    pub(super) fn new() -> Self {
        static MADE: AtomicU32 = AtomicU32::new(0);
        let number = MADE.fetch_add(1, Ordering::Relaxed);
        let [client, router, server] =
            ["c", "r", "s"].map(|part| format!("nst-{}-{number}{part}", std::process::id()));
        let network = Self { client, router, server };
        for name in network.names() {
            run_line(&format!("ip netns add {name}"));
            inside(name, || bring_up("lo").unwrap());
            set(name, &SETTINGS);
        }
        set(&network.router, &FORWARDING);
        network.connect(Side::Client);
        network.connect(Side::Server);
        network.settle();
        network
    }

    /// Waits until all neighbours are known. A handshake that waits for one gives its connection long timers.
    fn settle(&self) {
        for family in Family::ALL {
            let closed_port = (family.address_of(Side::Server), 9).into();
            poll_until("the router forwards packets", Duration::from_secs(30), || {
                let met = self
                    .on(Side::Client, || TcpStream::connect_timeout(&closed_port, Duration::from_secs(1)));
                met.is_err_and(|error| error.kind() == ErrorKind::ConnectionRefused)
            });
        }
    }

    fn connect(&self, side: Side) {
        let (host, router) = (self.host(side), &self.router);
        run_line(&format!("ip -n {router} link add {side:?} up type veth peer name eth0 netns {host}"));
        inside(host, || bring_up("eth0").unwrap());
        for (family, length) in Family::ALL.into_iter().zip(["24", "64 nodad"]) {
            let gateway = family.address(side, 1);
            run_line(&format!("ip -n {router} addr add {gateway}/{length} dev {side:?}"));
            run_line(&format!("ip -n {host} addr add {}/{length} dev eth0", family.address_of(side)));
            run_line(&format!("ip -n {host} route add default via {gateway}"));
        }
    }

    fn names(&self) -> [&str; 3] {
        [&self.client, &self.router, &self.server]
    }

    pub(super) fn host(&self, side: Side) -> &str {
        if side == Side::Client { &self.client } else { &self.server }
    }

    pub(super) fn on<T: Send>(&self, side: Side, work: impl FnOnce() -> T + Send) -> T {
        inside(self.host(side), work)
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        for name in self.names() {
            if let Ok(folder) = within(&Target::Netns(name.to_owned()), pin_folder) {
                remove_datapath(&folder);
            }
            // The test may have failed before it made this namespace.
            let _ = Command::new("ip").args(["netns", "del", name]).output();
        }
    }
}

fn inside<T: Send>(name: &str, work: impl FnOnce() -> T + Send) -> T {
    within(&Target::Netns(name.to_owned()), work).unwrap()
}

fn set(name: &str, settings: &[(&str, &str)]) {
    for (key, value) in settings {
        inside(name, || fs::write(format!("/proc/sys/net/{key}"), value).expect(key));
    }
}
