//! Reads a packet from words, and reports every problem at its place.

use std::{
    collections::VecDeque,
    net::{IpAddr, SocketAddr},
};

use probe_ebpf::{abi::Way, frames::Fragment};

use super::{
    Packet, PacketPayload,
    print::{FLAGS, icmp_types},
};
use crate::document::{Problem, Problems, Rejected, Reported, Span, did_you_mean, list_of};

/// The most data in a packet. The kernel tests programs with frames of at most one page, and needs some of the page itself.
const LONGEST: usize = 3000;

const EXAMPLE: &str = "write it as in `tcp 10.0.0.2:40000 > 10.0.0.1:5432 syn`";

const PROTOCOLS: [&str; 4] = ["tcp", "udp", "icmp", "protocol"];

const OPTIONS: [&str; 7] = ["len", "frag", "vlan", "lo", "dev", "in", "out"];

pub fn parse(text: &str) -> Result<Packet, Rejected> {
    let problems = Problems::default();
    let packet = Words::new(text, &problems).packet();
    problems.conclude_words("the packet", text, packet)
}

/// The words that are still to be read.
struct Words<'t, 'p> {
    rest: VecDeque<(&'t str, Span)>,
    end: Span,
    problems: &'p Problems,
}

/// An end of a packet: its address, and its port if it has one.
type PacketEnd = (IpAddr, Option<u16>, Span);

impl<'t, 'p> Words<'t, 'p> {
    fn new(text: &'t str, problems: &'p Problems) -> Self {
        let mut words = VecDeque::new();
        let mut rest = text;
        while let Some(start) = rest.find(|c: char| !c.is_whitespace() && c != ',') {
            rest = &rest[start..];
            let end = if rest.starts_with('>') {
                1
            } else {
                rest.find(|c: char| c.is_whitespace() || c == ',' || c == '>').unwrap_or(rest.len())
            };
            words.push_back((&rest[..end], (text.len() - rest.len(), end).into()));
            rest = &rest[end..];
        }
        Self { rest: words, end: (text.len(), 0).into(), problems }
    }

    fn expect(&mut self, what: &str) -> Result<(&'t str, Span), Reported> {
        self.rest
            .pop_front()
            .ok_or_else(|| self.refuse(self.end, format!("{what} is missing"), "ends here", EXAMPLE))
    }

    fn refuse(
        &self,
        span: Span,
        message: impl Into<String>,
        label: &str,
        help: impl Into<String>,
    ) -> Reported {
        self.problems.report(Problem::new(message).at(span, label).help(help))
    }

    fn packet(mut self) -> Result<Packet, Reported> {
        let (word, span) = self.expect("the protocol")?;
        let carries = match word {
            "tcp" => PacketPayload::Tcp { source: 0, destination: 0, flags: 0 },
            "udp" => PacketPayload::Udp { source: 0, destination: 0 },
            "icmp" | "icmp6" | "icmpv6" => PacketPayload::Icmp(None),
            "protocol" => PacketPayload::Other(self.number("the protocol's number", 0..=255)?),
            _ => {
                let help = did_you_mean(word, PROTOCOLS)
                    .unwrap_or_else(|| format!("it begins with {}; {EXAMPLE}", list_of(PROTOCOLS, "or")));
                return Err(self.refuse(
                    span,
                    format!("there is no protocol `{word}`"),
                    "unknown word",
                    help,
                ));
            }
        };
        let source = self.end_of("the source")?;
        let (arrow, span) = self.expect("`>`")?;
        if arrow != ">" {
            return Err(self.refuse(
                span,
                "write `>` between the source and the destination",
                "expected here",
                EXAMPLE,
            ));
        }
        let destination = self.end_of("the destination")?;
        if source.0.is_ipv4() != destination.0.is_ipv4() {
            let message = "source and destination are not of the same family";
            return Err(self.refuse(
                destination.2,
                message,
                "not the source's family",
                "write two IPv4 or two IPv6 addresses",
            ));
        }
        let mut packet = Packet::new(carries, source.0, destination.0);
        while let Some((word, span)) = self.rest.pop_front() {
            self.option(&mut packet, word, span)?;
        }
        packet.carries = self.with_ports(packet.carries, packet.fragment, source, destination)?;
        Ok(packet)
    }

    fn number<T: TryFrom<u64>>(
        &mut self,
        what: &str,
        range: std::ops::RangeInclusive<u64>,
    ) -> Result<T, Reported> {
        let (word, span) = self.expect(what)?;
        let number = word.parse::<u64>().ok().filter(|number| range.contains(number));
        number.and_then(|number| T::try_from(number).ok()).ok_or_else(|| {
            let help = format!("write a number from {} to {}", range.start(), range.end());
            self.refuse(span, format!("{what} cannot be `{word}`"), "not such a number", help)
        })
    }

    fn end_of(&mut self, what: &str) -> Result<PacketEnd, Reported> {
        let (word, span) = self.expect(what)?;
        if let Ok(socket) = word.parse::<SocketAddr>() {
            return Ok((socket.ip(), Some(socket.port()), span));
        }
        if let Ok(address) = word.parse::<IpAddr>() {
            return Ok((address, None, span));
        }
        // tcpdump writes the port behind a dot.
        let dotted = word.rsplit_once('.').and_then(|(address, port)| {
            Some(SocketAddr::new(address.parse::<IpAddr>().ok()?, port.parse().ok()?))
        });
        let help = match dotted {
            Some(socket) => format!("did you mean `{socket}`?"),
            None => "write 10.0.0.1:5432, or [fd00::1]:5432, without a port where the protocol has none"
                .to_owned(),
        };
        Err(self.refuse(
            span,
            format!("{what} cannot be `{word}`"),
            "neither an address nor an address with a port",
            help,
        ))
    }

    fn option(&mut self, packet: &mut Packet, word: &str, span: Span) -> Result<(), Reported> {
        match word {
            "len" => packet.length = self.number("the length", 0..=LONGEST as u64)?,
            "frag" => {
                let (which, span) = self.expect("`first` or `later`")?;
                packet.fragment = match which {
                    "first" => Fragment::First,
                    "later" => Fragment::Later,
                    _ => {
                        let message = format!("there is no fragment `{which}`");
                        return Err(self.refuse(span, message, "unknown word", "write `first` or `later`"));
                    }
                };
            }
            "vlan" if packet.tags.len() < 2 => {
                let tag = self.number("the VLAN id", 0..=4095)?;
                packet.tags.push(tag);
            }
            "vlan" => {
                let message = "a packet has two VLAN tags at most";
                return Err(self.refuse(span, message, "a third one", "leave it out"));
            }
            "lo" => packet.interface = Some("lo".to_owned()),
            "dev" => packet.interface = Some(self.expect("the interface's name")?.0.to_owned()),
            "in" => packet.way = Some(Way::Ingress),
            "out" => packet.way = Some(Way::Egress),
            _ => self.detail(packet, word, span)?,
        }
        Ok(())
    }

    /// Reads a word that only one protocol has.
    fn detail(&mut self, packet: &mut Packet, word: &str, span: Span) -> Result<(), Reported> {
        let is_icmp = matches!(packet.carries, PacketPayload::Icmp(_));
        let details: &[(&str, u8)] = match packet.carries {
            PacketPayload::Tcp { .. } => &FLAGS,
            PacketPayload::Icmp(_) => icmp_types(packet.source),
            PacketPayload::Udp { .. } | PacketPayload::Other(_) => &[],
        };
        let named = details.iter().find(|(name, _)| *name == word).map(|(_, number)| *number);
        match (&mut packet.carries, named) {
            (PacketPayload::Tcp { flags, .. }, Some(bit)) => *flags |= bit,
            (PacketPayload::Icmp(kind), Some(number)) => *kind = Some(number),
            (PacketPayload::Icmp(kind), None) if word == "type" => {
                *kind = Some(self.number("ICMP's type", 0..=255)?);
            }
            _ => {
                let known =
                    || details.iter().map(|(name, _)| *name).chain(is_icmp.then_some("type")).chain(OPTIONS);
                let help = did_you_mean(word, known()).unwrap_or_else(|| {
                    format!("after the addresses, this packet can have {}", list_of(known(), "or"))
                });
                let message = format!("`{word}` does not apply to such a packet");
                return Err(self.refuse(span, message, "unknown word", help));
            }
        }
        Ok(())
    }

    /// Requires ports if the packet shows them, and refuses them if it does not.
    fn with_ports(
        &self,
        carries: PacketPayload,
        fragment: Fragment,
        source: PacketEnd,
        destination: PacketEnd,
    ) -> Result<PacketPayload, Reported> {
        let has_ports = matches!(carries, PacketPayload::Tcp { .. } | PacketPayload::Udp { .. });
        let shown = has_ports && fragment != Fragment::Later;
        for (address, port, span) in [source, destination] {
            match port {
                None if shown => {
                    let help = format!("write `{}`", SocketAddr::new(address, 5432));
                    return Err(self.refuse(span, "a port is missing", "an address alone", help));
                }
                Some(_) if !shown => {
                    let message = if has_ports {
                        "a later fragment shows no port"
                    } else {
                        "this protocol has no ports"
                    };
                    return Err(self.refuse(span, message, "with a port", format!("write `{address}`")));
                }
                _ => {}
            }
        }
        let (from, to) = (source.1.unwrap_or(0), destination.1.unwrap_or(0));
        match carries {
            PacketPayload::Tcp { flags, .. } if fragment == Fragment::Later && flags != 0 => Err(self
                .refuse(
                    (0, 0).into(),
                    "a later fragment shows no flags",
                    "they are in the first one",
                    "leave them out",
                )),
            PacketPayload::Icmp(Some(_)) if fragment == Fragment::Later => Err(self.refuse(
                (0, 0).into(),
                "a later fragment shows no type",
                "it is in the first one",
                "leave it out",
            )),
            PacketPayload::Tcp { flags, .. } => {
                Ok(PacketPayload::Tcp { source: from, destination: to, flags })
            }
            PacketPayload::Udp { .. } => Ok(PacketPayload::Udp { source: from, destination: to }),
            other => Ok(other),
        }
    }
}
