//! The outer packets of each kind of tunnel.

use std::{
    collections::{BTreeSet, HashSet},
    fs,
    net::{IpAddr, SocketAddr},
    process::Command,
    time::Duration,
};

use ipnet::IpNet;
use procfs::{net::TcpState, process::FDTarget};
use rtnetlink::{
    packet_core::NLM_F_DUMP,
    packet_route::{
        AddressFamily, RouteNetlinkMessage,
        link::{InfoData, InfoGeneve, InfoGre, InfoGre6, InfoIpTunnel, InfoKind, InfoVxlan, LinkInfo},
        neighbour::{NeighbourAddress, NeighbourAttribute, NeighbourMessage},
    },
};

use crate::cut::ssh::sockets;
use netsplit_host::{Program, THIS_THREAD, ip_sockets, netlink::ask, open_files, pids};
use netsplit_spec::{
    cluster::Protected,
    policy::{PortRange, Protocol},
};

const KINDS: [&str; 16] = [
    "vxlan",
    "geneve",
    "ipip",
    "sit",
    "ip6tnl",
    "gre",
    "gretap",
    "ip6gre",
    "ip6gretap",
    "wireguard",
    "tun",
    "vti",
    "vti6",
    "xfrm",
    "ovpn",
    "ovpn-dco",
];

const ANY_PORT: PortRange = PortRange { first: 1, last: u16::MAX };

/// The default source ports of VXLAN (`ip_local_port_range`).
const EPHEMERAL: PortRange = PortRange { first: 32_768, last: 60_999 };

/// How many of each process's open files are searched for a tun interface. A VPN opens it early, and a database has thousands.
const FIRST_FILES: usize = 64;

/// Packets between the two ends of a tunnel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Outer {
    pub(super) protocol: Protocol,
    /// The other end, if it is known.
    pub(super) remote: Option<IpAddr>,
    /// The node's ports and the peer's.
    pub(super) arriving: [PortRange; 2],
    pub(super) leaving: [PortRange; 2],
}

pub(super) fn is_tunnel(info: &LinkInfo) -> bool {
    matches!(info, LinkInfo::Kind(kind) if KINDS.contains(&kind.to_string().as_str()))
}

impl Outer {
    /// Returns what the outer packets of a tunnel in the calling thread's network namespace may be.
    pub(super) fn all_of(index: u32, name: &str, settings: &[LinkInfo]) -> Vec<Self> {
        let known = settings.iter().find_map(|info| match info {
            LinkInfo::Kind(InfoKind::Wireguard) => {
                Some(of_wireguard(&wg(name, "listen-port"), &wg(name, "endpoints")))
            }
            LinkInfo::Kind(InfoKind::Tun) => Some(of_program(name)).filter(|all| !all.is_empty()),
            LinkInfo::Kind(InfoKind::Xfrm | InfoKind::Vti) => {
                Some([Protocol::Udp, Protocol::Other].map(Self::any).into())
            }
            LinkInfo::Data(InfoData::Vxlan(settings)) => Some(of_vxlan(settings, forwarding_ends(index))),
            LinkInfo::Data(data) => Some(vec![of_one_end(data)?]),
            _ => None,
        });
        known.unwrap_or_else(|| [Protocol::Udp, Protocol::Tcp, Protocol::Other].map(Self::any).into())
    }

    /// Returns what an operator would protect to keep these packets; `None` if nothing is known of them.
    pub(super) fn other_end(&self) -> Option<Protected> {
        let [own, _] = self.arriving;
        let port = (own.first == own.last).then_some(own.first);
        let addresses = self.remote.map(IpNet::from).or(port.map(|_| IpNet::default()))?;
        Some(Protected { addresses, port })
    }

    fn any(protocol: Protocol) -> Self {
        Self::of_socket(protocol, 0, None)
    }

    /// Port 0 is an unknown one.
    fn of_socket(protocol: Protocol, own: u16, peer: Option<SocketAddr>) -> Self {
        let ports = [own, peer.map_or(0, |peer| peer.port())]
            .map(|port| if port == 0 { ANY_PORT } else { PortRange { first: port, last: port } });
        Self { protocol, remote: peer.map(|peer| peer.ip()).filter(is_host), arriving: ports, leaving: ports }
    }

    /// Returns packets that both ends send to the same port. With port 0, they have no UDP header.
    fn to_port(remote: Option<IpAddr>, port: u16, sources: PortRange) -> Self {
        let (protocol, to) = if port == 0 {
            (Protocol::Other, ANY_PORT)
        } else {
            (Protocol::Udp, PortRange { first: port, last: port })
        };
        Self { protocol, remote: remote.filter(is_host), arriving: [to, sources], leaving: [sources, to] }
    }
}

fn is_host(address: &IpAddr) -> bool {
    !address.is_unspecified() && !address.is_multicast()
}

/// Gives the value of the first setting of this variant.
macro_rules! setting {
    ($settings:expr, $variant:path) => {
        $settings.iter().find_map(|it| if let $variant(value) = it { Some(*value) } else { None })
    };
}

fn of_one_end(data: &InfoData) -> Option<Outer> {
    let (remote, port) = match data {
        InfoData::Geneve(all) => (
            setting!(all, InfoGeneve::Remote)
                .map(IpAddr::V4)
                .or(setting!(all, InfoGeneve::Remote6).map(IpAddr::V6)),
            setting!(all, InfoGeneve::Port),
        ),
        InfoData::IpTunnel(all) => {
            let remote = setting!(all, InfoIpTunnel::Remote).map(IpAddr::V4);
            (
                remote.or(setting!(all, InfoIpTunnel::Remote6).map(IpAddr::V6)),
                setting!(all, InfoIpTunnel::EncapDstPort),
            )
        }
        InfoData::GreTun(all) | InfoData::GreTap(all) => {
            (setting!(all, InfoGre::Remote).map(IpAddr::V4), setting!(all, InfoGre::DestinationPort))
        }
        InfoData::GreTun6(all) | InfoData::GreTap6(all) => {
            (setting!(all, InfoGre6::Remote).map(IpAddr::V6), setting!(all, InfoGre6::DestinationPort))
        }
        _ => return None,
    };
    Some(Outer::to_port(remote, port.unwrap_or(0), ANY_PORT))
}

fn of_vxlan(all: &[InfoVxlan], mut ends: BTreeSet<IpAddr>) -> Vec<Outer> {
    ends.extend(
        setting!(all, InfoVxlan::Group).map(IpAddr::V4).or(setting!(all, InfoVxlan::Group6).map(IpAddr::V6)),
    );
    let sources = setting!(all, InfoVxlan::PortRange).filter(|range| range.low < range.high);
    let sources = sources.map_or(EPHEMERAL, |range| PortRange { first: range.low, last: range.high });
    let to = |remote| Outer::to_port(remote, setting!(all, InfoVxlan::Port).unwrap_or(0), sources);
    if ends.is_empty() { vec![to(None)] } else { ends.into_iter().map(Some).map(to).collect() }
}

/// Returns the other ends in a VXLAN's forwarding table, as `bridge fdb` lists them.
fn forwarding_ends(index: u32) -> BTreeSet<IpAddr> {
    let mut question = NeighbourMessage::default();
    question.header.family = AddressFamily::Bridge;
    let answers = ask(RouteNetlinkMessage::GetNeighbour(question), NLM_F_DUMP).into_iter().flatten();
    let attributes = answers.flat_map(|answer| match answer {
        RouteNetlinkMessage::NewNeighbour(entry) if entry.header.ifindex == index => entry.attributes,
        _ => Vec::new(),
    });
    let end = |attribute| match attribute {
        NeighbourAttribute::Destination(NeighbourAddress::Inet(end)) => Some(IpAddr::V4(end)),
        NeighbourAttribute::Destination(NeighbourAddress::Inet6(end)) => Some(IpAddr::V6(end)),
        _ => None,
    };
    attributes.filter_map(end).collect()
}

/// Returns what wg(8) says, or nothing if it is not installed.
fn wg(interface: &str, what: &str) -> String {
    let mut show = Command::new("wg");
    show.args(["show", interface, what]);
    Program::new(show).succeed(Duration::from_secs(5), &|| false).map_or_default(|ended| ended.stdout)
}

fn of_wireguard(port: &str, endpoints: &str) -> Vec<Outer> {
    let to = |peer| Outer::of_socket(Protocol::Udp, port.trim().parse().unwrap_or(0), peer);
    let ends = endpoints.lines().map(|line| line.split_whitespace().nth(1)?.parse().ok());
    if endpoints.trim().is_empty() { vec![to(None)] } else { ends.map(to).collect() }
}

/// Returns the packets of each socket of the programs that serve a tun interface.
fn of_program(interface: &str) -> Vec<Outer> {
    let held: HashSet<u64> = pids().filter(|pid| serves(*pid, interface)).flat_map(sockets).collect();
    let mut all = Vec::new();
    for (table, protocol) in [("udp", Protocol::Udp), ("tcp", Protocol::Tcp)] {
        for socket in ip_sockets(THIS_THREAD, table).unwrap_or_default() {
            let is_open = protocol == Protocol::Udp || socket.state == TcpState::Established;
            if is_open && held.contains(&socket.inode) && !socket.local_address.ip().is_loopback() {
                all.push(Outer::of_socket(
                    protocol,
                    socket.local_address.port(),
                    Some(socket.remote_address),
                ));
            }
        }
    }
    all
}

/// Returns whether a process has a tun interface open.
fn serves(pid: u32, interface: &str) -> bool {
    let files = open_files(pid).into_iter().flatten().take(FIRST_FILES).flatten();
    files
        .filter(|(_, file)| matches!(file, FDTarget::Path(path) if path.ends_with("net/tun")))
        .filter_map(|(number, _)| fs::read_to_string(format!("/proc/{pid}/fdinfo/{number}")).ok())
        .any(|info| info.lines().any(|line| line.strip_prefix("iff:\t") == Some(interface)))
}

#[cfg(test)]
mod tests {
    use super::{
        super::{
            Hits::{Maybe, Never, Surely},
            Tunnel,
        },
        *,
    };
    use netsplit_spec::policy::PlannedRule;

    #[test]
    fn each_kind_is_hit_by_the_rules_for_its_outer_packets() {
        let end = [192, 0, 2, 1];
        let one = |data| vec![of_one_end(&data).unwrap()];
        let rules = [
            (Protocol::Any, None, "192.0.2.1/32"),
            (Protocol::Udp, Some(6081), "192.0.2.1/32"),
            (Protocol::Any, None, "192.0.2.2/32"),
            (Protocol::Any, None, "10.5.0.3/32"),
            (Protocol::Tcp, None, "0.0.0.0/0"),
        ]
        .map(|(protocol, port, peer)| PlannedRule {
            protocol,
            ports: port.into_iter().map(|port| PortRange { first: port, last: port }).collect(),
            peers: vec![peer.parse().unwrap()],
            ..PlannedRule::sample()
        });
        for (outers, expected) in [
            (
                one(InfoData::Geneve(vec![InfoGeneve::Remote(end.into()), InfoGeneve::Port(6081)])),
                [Surely, Surely, Never, Never, Never],
            ),
            (one(InfoData::GreTun(vec![InfoGre::Remote(end.into())])), [Surely, Never, Never, Never, Never]),
            (
                one(InfoData::IpTunnel(vec![InfoIpTunnel::Remote([0_u8; 4].into())])),
                [Maybe, Never, Maybe, Never, Never],
            ),
            (of_wireguard("51820\n", "key=\t192.0.2.1:51820\n"), [Surely, Never, Never, Never, Never]),
            (of_wireguard("", ""), [Maybe, Maybe, Maybe, Never, Never]),
        ] {
            let ways = outers.iter().map(|outer| (*outer, vec!["eth0".to_owned()])).collect();
            let tunnel = Tunnel {
                name: "t0".to_owned(),
                is_certain: true,
                inside: vec!["10.5.0.0/24".parse().unwrap()],
                ways,
            };
            assert_eq!(rules.each_ref().map(|rule| tunnel.is_hit_by(rule)), expected, "{outers:?}");
        }
    }
}
