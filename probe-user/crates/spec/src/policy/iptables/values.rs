//! The values of iptables' options: addresses, ports, control bits and the like.

use std::net::IpAddr;

use ipnet::IpNet;

use crate::policy::{
    LOOPBACK, Peer, Port, PortRange, Protocol,
    except::addresses_between,
    narrow::TcpFlags,
    parse::{self, Wrong},
};

/// The services that lines usually name, with their ports in IANA's registry. The hosts' own lists are not read.
const SERVICES: &[(&str, u16)] = &[
    ("ftp-data", 20),
    ("ftp", 21),
    ("ssh", 22),
    ("telnet", 23),
    ("smtp", 25),
    ("domain", 53),
    ("bootps", 67),
    ("bootpc", 68),
    ("tftp", 69),
    ("http", 80),
    ("www", 80),
    ("kerberos", 88),
    ("pop3", 110),
    ("sunrpc", 111),
    ("ntp", 123),
    ("imap", 143),
    ("imap2", 143),
    ("snmp", 161),
    ("bgp", 179),
    ("ldap", 389),
    ("https", 443),
    ("microsoft-ds", 445),
    ("syslog", 514),
    ("submission", 587),
    ("ldaps", 636),
    ("rsync", 873),
    ("imaps", 993),
    ("pop3s", 995),
    ("openvpn", 1194),
    ("ms-sql-s", 1433),
    ("nfs", 2049),
    ("etcd-client", 2379),
    ("etcd-server", 2380),
    ("iscsi-target", 3260),
    ("mysql", 3306),
    ("epmd", 4369),
    ("postgresql", 5432),
    ("amqps", 5671),
    ("amqp", 5672),
    ("redis", 6379),
    ("http-alt", 8080),
    ("webcache", 8080),
    ("zabbix-agent", 10050),
    ("zabbix-trapper", 10051),
    ("memcache", 11211),
    ("mongodb", 27017),
];

/// An IP family.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Family {
    V4,
    V6,
}

impl Family {
    pub(super) fn of(prefix: &IpNet) -> Self {
        if prefix.addr().is_ipv4() { Self::V4 } else { Self::V6 }
    }

    pub(super) fn everyone(self) -> Peer {
        Peer::Prefix(match self {
            Self::V4 => IpNet::V4(ipnet::Ipv4Net::default()),
            Self::V6 => IpNet::V6(ipnet::Ipv6Net::default()),
        })
    }
}

pub(super) fn wrong(message: impl Into<String>, help: impl Into<String>) -> Wrong {
    Wrong::new(message, "in this line", help)
}

/// Reads a protocol, and the family that has it, if only one does.
pub(super) fn protocol(text: &str) -> Result<(Protocol, Option<Family>), Wrong> {
    Ok(match text.to_ascii_lowercase().as_str() {
        "tcp" | "6" => (Protocol::Tcp, None),
        "udp" | "17" => (Protocol::Udp, None),
        "icmp" | "1" => (Protocol::Icmp, Some(Family::V4)),
        "icmpv6" | "ipv6-icmp" | "icmp6" | "58" => (Protocol::Icmp, Some(Family::V6)),
        "all" | "0" => (Protocol::Any, None),
        _ => {
            let help = "netsplit tells only tcp, udp, icmp and icmpv6 from the other protocols, so only iptables itself can enforce this line";
            return Err(wrong(format!("netsplit cannot match the protocol `{text}`"), help));
        }
    })
}

/// Reads a list of addresses, networks, nodes and roles.
pub(super) fn peers(text: &str, family: Option<Family>) -> Result<Vec<Peer>, Wrong> {
    let (mut prefixes, mut named) = (Vec::new(), Vec::new());
    for entry in text.split(',').map(str::trim) {
        if entry == "localhost" {
            let own = [IpNet::from(IpAddr::from([127, 0, 0, 1])), LOOPBACK[1]];
            prefixes
                .extend(own.into_iter().filter(|own| family.is_none_or(|family| family == Family::of(own))));
            continue;
        }
        match prefix(entry).map_or_else(|| parse::peer(entry), |prefix| Ok(Some(Peer::Prefix(prefix))))? {
            Some(Peer::Prefix(prefix)) => prefixes.push(prefix),
            Some(peer) if !named.contains(&peer) => named.push(peer),
            Some(_) => {}
            None => return Err(wrong("`*` is not an address", "write 0/0 for every address")),
        }
    }
    Ok(IpNet::aggregate(&prefixes).into_iter().map(Peer::Prefix).chain(named).collect())
}

/// Reads the forms that only iptables has: a host with a mask, a mask with dots, and `10/8`.
fn prefix(text: &str) -> Option<IpNet> {
    let (address, mask) = text.split_once('/')?;
    let missing =
        if address.contains(':') { 0 } else { 3_usize.checked_sub(address.matches('.').count())? };
    let address = format!("{address}{}", ".0".repeat(missing)).parse().ok()?;
    let prefix = match number(mask) {
        Some(length) => IpNet::new(address, length.try_into().ok()?),
        None => IpNet::with_netmask(address, mask.parse().ok()?),
    };
    Some(prefix.ok()?.trunc())
}

/// Reads the value of `--src-range`: `FIRST-LAST`, or one address. Returns the family and the addresses.
pub(super) fn address_range(text: &str) -> Result<(Family, Vec<IpNet>), Wrong> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let ends = first.parse().ok().zip(last.parse().ok());
    let prefixes = ends.map_or_default(|(first, last)| addresses_between(first, last));
    match prefixes.first() {
        Some(prefix) => Ok((Family::of(prefix), prefixes)),
        None => Err(wrong(
            format!("`{text}` is not a range of addresses"),
            "write two addresses of one family, the lower one first, as in 10.0.0.10-10.0.0.20",
        )),
    }
}

pub(super) fn interface(text: &str) -> Result<Vec<String>, Wrong> {
    match text {
        "+" => Ok(Vec::new()),
        _ if text.ends_with(['+', '*']) => Err(wrong(
            format!("netsplit cannot match the interfaces `{text}`"),
            "write a line for each interface, with its whole name; in place of a `!`, accept each of them in a line before",
        )),
        _ => Ok(vec![parse::interface(text)?]),
    }
}

/// Reads a list of ports and ranges. The result has no port twice.
pub(super) fn ports(text: &str) -> Result<Vec<Port>, Wrong> {
    let (mut ranges, mut named) = (Vec::new(), Vec::new());
    for entry in text.split(',').map(str::trim) {
        if let Some((_, port)) = Port::WORDS.iter().find(|(word, _)| *word == entry) {
            named.extend(Some(*port).filter(|port| !named.contains(port)));
            continue;
        }
        let with_dash = || range(&entry.replacen('-', ":", 1), port).filter(|_| !entry.starts_with('-'));
        let Some((first, last)) = range(entry, port).or_else(with_dash).filter(|(_, last)| *last > 0) else {
            let help =
                "write a number from 1 to 65535, a range such as 5432:5440, or postgres, patroni or store";
            return Err(wrong(format!("`{entry}` is not a port that netsplit knows"), help));
        };
        ranges.push(PortRange { first: first.max(1), last });
    }
    ranges.sort_unstable_by_key(|range| range.first);
    ranges.dedup_by(|next, kept| {
        let overlaps = kept.overlaps(*next);
        if overlaps {
            kept.last = kept.last.max(next.last);
        }
        overlaps
    });
    Ok(ranges.into_iter().map(Port::Range).chain(named).collect())
}

fn port(text: &str) -> Option<u16> {
    number(text).or_else(|| SERVICES.iter().find(|(name, _)| *name == text).map(|(_, port)| *port))
}

/// Reads a number as C does: `0x` begins a hexadecimal one, and `0` an octal one.
pub(super) fn number(text: &str) -> Option<u16> {
    match (text.strip_prefix("0x"), text.strip_prefix('0')) {
        (Some(digits), _) => u16::from_str_radix(digits, 16).ok(),
        (None, Some(_)) => u16::from_str_radix(text, 8).ok(),
        (None, None) => text.parse().ok(),
    }
}

/// Reads `N`, `FIRST:LAST`, `FIRST:` or `:LAST`.
pub(super) fn range(text: &str, one: fn(&str) -> Option<u16>) -> Option<(u16, u16)> {
    let Some((first, last)) = text.split_once(':') else { return one(text).map(|only| (only, only)) };
    let end = |text: &str, open| if text.is_empty() { Some(open) } else { one(text) };
    Some((end(first, 0)?, end(last, u16::MAX)?)).filter(|(first, last)| first <= last)
}

/// Reads the two lists of `--tcp-flags`: the bits to examine, and those of them that must be set.
pub(super) fn tcp_flags(mask: &str, set: &str) -> Result<TcpFlags, Wrong> {
    const BITS: [(&str, u8); 8] =
        [("FIN", 1), ("SYN", 2), ("RST", 4), ("PSH", 8), ("ACK", 16), ("URG", 32), ("ALL", 63), ("NONE", 0)];
    let bits = |list: &str| {
        list.split(',').try_fold(0, |all, name| {
            match BITS.iter().find(|(known, _)| known.eq_ignore_ascii_case(name)) {
                Some((_, bit)) => Ok(all | bit),
                None => Err(wrong(
                    format!("`{name}` is not a TCP control bit"),
                    "write SYN, ACK, FIN, RST, URG, PSH, ALL or NONE",
                )),
            }
        })
    };
    let flags = TcpFlags { mask: bits(mask)?, value: bits(set)? };
    if flags.mask == 0 || flags.value & !flags.mask != 0 {
        let help =
            "name the bits to examine, then those of them that must be set, as in --tcp-flags SYN,ACK SYN";
        return Err(wrong(
            format!("`--tcp-flags {mask} {set}` does not examine the bits that it needs"),
            help,
        ));
    }
    Ok(flags)
}
