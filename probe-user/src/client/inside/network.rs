//! The network of one case. It has only `lo`, with the host's addresses and the host's settings for TCP's timeouts.

use std::{fs, io, net::IpAddr};

use rtnetlink::{
    packet_core::{NLM_F_ACK, NLM_F_CREATE, NLM_F_DUMP, NLM_F_REPLACE},
    packet_route::{
        AddressFamily, RouteNetlinkMessage,
        address::{AddressAttribute, AddressHeaderFlags, AddressMessage},
    },
};
use rustix::{
    process::{getegid, geteuid},
    thread::{UnshareFlags, unshare_unsafe},
};

use crate::client::job::Trouble;
use netsplit_agent::backend::bring_up;
use netsplit_host::netlink::ask;
use netsplit_model::causes::in_a_line;

/// A new network starts with Linux's defaults for these. They count for IPv6, too.
const SETTINGS: [&str; 9] = [
    "tcp_syn_retries",
    "tcp_syn_linear_timeouts",
    "tcp_retries1",
    "tcp_retries2",
    "tcp_keepalive_time",
    "tcp_keepalive_intvl",
    "tcp_keepalive_probes",
    "tcp_rto_min_us",
    "tcp_rto_max_ms",
];

fn file_of(setting: &str) -> String {
    format!("/proc/sys/net/ipv4/{setting}")
}

/// Returns `None` if this kernel has no such setting.
pub(super) fn setting(name: &str) -> Option<u32> {
    fs::read_to_string(file_of(name)).ok()?.trim().parse().ok()
}

/// Moves this process into a new network. The kernel removes that with its last process.
pub(super) fn enter() -> Result<(), Trouble> {
    let settings = SETTINGS.map(|name| (name, setting(name)));
    let addresses = addresses().map_err(Trouble::cannot("read this host's addresses"))?;
    unshare().map_err(|error| Trouble::Forbidden(error.to_string()))?;
    // AppArmor can allow the namespace, and refuse every use of it.
    bring_up("lo").map_err(|error| Trouble::Forbidden(in_a_line(&error)))?;
    for (name, value) in settings {
        if let Some(value) = value.filter(|_| value != setting(name)) {
            fs::write(file_of(name), value.to_string())
                .map_err(Trouble::cannot(&format!("copy the host's {name}")))?;
        }
    }
    // A program can bind to one of them, and getaddrinfo(3) returns only the families that the host has.
    addresses.into_iter().try_for_each(add).map_err(Trouble::cannot("copy this host's addresses"))
}

fn unshare() -> io::Result<()> {
    // SAFETY: the flags separate namespaces, and not the table of file descriptors.
    let separate = |flags| unsafe { unshare_unsafe(flags) };
    let (user, group) = (geteuid().as_raw(), getegid().as_raw());
    if separate(UnshareFlags::NEWNET).is_ok() {
        return Ok(());
    }
    separate(UnshareFlags::NEWUSER | UnshareFlags::NEWNET)?;
    // The user keeps their ids. So the command gets none of this process's new capabilities (`user_namespaces(7)`).
    fs::write("/proc/self/setgroups", "deny")?;
    fs::write("/proc/self/uid_map", format!("{user} {user} 1"))?;
    fs::write("/proc/self/gid_map", format!("{group} {group} 1"))
}

fn addresses() -> io::Result<Vec<IpAddr>> {
    let own = |answer: RouteNetlinkMessage| {
        let RouteNetlinkMessage::NewAddress(message) = answer else { return None };
        // On a point-to-point link, `Address` is the other end.
        message.attributes.iter().fold(None, |found, attribute| match attribute {
            AddressAttribute::Local(address) => Some(*address),
            AddressAttribute::Address(address) => found.or(Some(*address)),
            _ => found,
        })
    };
    let answers = ask(RouteNetlinkMessage::GetAddress(AddressMessage::default()), NLM_F_DUMP)?;
    Ok(answers.into_iter().filter_map(own).collect())
}

/// Gives `lo` an address, unless it has it.
pub(super) fn add(address: IpAddr) -> io::Result<()> {
    if address.is_loopback() {
        return Ok(());
    }
    let mut message = AddressMessage::default();
    let header = &mut message.header;
    (header.family, header.prefix_len) =
        if address.is_ipv4() { (AddressFamily::Inet, 32) } else { (AddressFamily::Inet6, 128) };
    (header.index, header.flags) = (1, AddressHeaderFlags::Nodad);
    message.attributes.push(AddressAttribute::Local(address));
    ask(RouteNetlinkMessage::NewAddress(message), NLM_F_ACK | NLM_F_CREATE | NLM_F_REPLACE).map(drop)
}
