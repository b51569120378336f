//! Reads one line of iptables.

use probe_ebpf::decode::tcp_flag::{ACK, FIN, RST, SYN};

use super::{
    options::{Given, NEGATABLE, Options, other_table, target},
    shell::{program, words_before_program},
    values::{self, Family, wrong},
};
use crate::policy::{
    Action, Direction, Exception, Flows, Narrowing, Peer, Protocol, RejectWith,
    narrow::{LongerThan, Nth, Probability, Process, ProcessBy, ShorterThan, TcpFlags},
    parse::{Wrong, reject_with},
};

/// The options that name programs.
const OF_PROCESS: [(&str, ProcessBy); 2] = [("--uid-owner", ProcessBy::User), ("--path", ProcessBy::Cgroup)];

/// What a line says.
#[derive(Debug)]
pub(super) struct Line {
    pub(super) place: Place,
    chain: Direction,
    /// `None` for both.
    family: Option<Family>,
    /// The line matches a packet that belongs to one of these.
    pub(super) packets: Vec<Exception>,
    pub(super) target: Target,
}

/// Where a line goes in its chain.
#[derive(Clone, Copy, Debug)]
pub(super) enum Place {
    End,
    /// The place with this number, from 1.
    At(usize),
    Policy,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Target {
    Accept,
    Drop,
    Reject(Option<RejectWith>),
}

impl Target {
    /// Returns the action of a line that stops packets.
    pub(super) fn action(self) -> (Action, Option<RejectWith>) {
        match self {
            Self::Reject(Some(RejectWith::TcpReset)) => (Action::Reset, None),
            Self::Reject(kind) => (Action::Reject, kind.filter(|kind| *kind != RejectWith::default())),
            Self::Accept | Self::Drop => (Action::Drop, None),
        }
    }
}

impl Line {
    pub(super) fn is_in_the_chain_of(&self, other: &Self) -> bool {
        self.chain == other.chain && self.family.zip(other.family).is_none_or(|(one, other)| one == other)
    }
}

/// Reads a line; `None` if it says nothing about packets, as a comment does.
pub(super) fn read(text: &str) -> Result<Option<Line>, Wrong> {
    if let Some(odd) = text
        .split(['#', '"', '\''])
        .next()
        .and_then(|plain| plain.chars().find(|c| "–—‑−“”‘’\u{a0}".contains(*c)))
    {
        let message = format!("the line has the typographic character `{odd}` (U+{:04X})", u32::from(odd));
        return Err(wrong(message, "type it again with plain spaces, quotes and hyphens, as in --dport"));
    }
    let words =
        shlex::split(text).ok_or_else(|| wrong("a quote is not closed", "close it, or leave it out"))?;
    let mut words: Vec<&str> = words.iter().map(String::as_str).collect();
    let mut family = None;
    match words.as_slice() {
        [] | ["*filter" | "COMMIT"] | [":FORWARD", "ACCEPT", ..] => return Ok(None),
        [table] if table.starts_with('*') => return Err(other_table(&table[1..])),
        [chain, policy, ..] if chain.starts_with(':') => words = vec!["-P", &chain[1..], policy],
        _ => {
            words.drain(..words_before_program(&words));
            family = match words.first().map(|word| program(word)) {
                Some("iptables" | "iptables-nft" | "iptables-legacy") => Some(Family::V4),
                Some("ip6tables" | "ip6tables-nft" | "ip6tables-legacy") => Some(Family::V6),
                _ => None,
            };
            words.drain(..usize::from(family.is_some()));
        }
    }
    Options::read(&words)?.line(family)
}

impl Options {
    fn line(&self, program: Option<Family>) -> Result<Option<Line>, Wrong> {
        let commands: Vec<_> = ["-A", "-I", "-P"].into_iter().filter_map(|name| self.get(name)).collect();
        let [command] = commands[..] else {
            return Err(wrong(
                "a line needs one of `-A`, `-I` and `-P`",
                "begin it with -A INPUT or -A OUTPUT",
            ));
        };
        let chain = match command.values[0].to_ascii_uppercase().as_str() {
            "INPUT" => Direction::In,
            "OUTPUT" => Direction::Out,
            "FORWARD" if command.name == "-P" && command.values[1] == "ACCEPT" => return Ok(None),
            _ => {
                let message = format!("netsplit has no chain `{}`", command.values[0]);
                return Err(wrong(
                    message,
                    "write the rule for INPUT or OUTPUT of the node that gets or sends the packets",
                ));
            }
        };
        let place = match (command.name, command.values.get(1)) {
            ("-A", _) => Place::End,
            ("-P", _) => Place::Policy,
            (_, None) => Place::At(1),
            (_, Some(number)) => {
                Place::At(number.parse().ok().filter(|number| *number > 0).ok_or_else(|| {
                    wrong(format!("a chain has no place `{number}`"), "the first place is 1")
                })?)
            }
        };
        let target = self.target(command)?;
        let family = self.family(program)?;
        Ok(Some(Line { place, chain, family, packets: self.packets(chain, family, target)?, target }))
    }

    fn target(&self, command: &Given) -> Result<Target, Wrong> {
        if command.name == "-P" {
            let is_alone = self.0.iter().all(|given| !NEGATABLE.contains(&given.name) && given.name != "-j");
            let policy = target(&command.values[1])
                .ok()
                .filter(|target| is_alone && !matches!(target, Target::Reject(_)));
            return policy.ok_or_else(|| {
                wrong("`-P` takes only a chain, and ACCEPT or DROP", "write -P INPUT DROP, or a rule with -A")
            });
        }
        let word = self
            .value("-j")
            .ok_or_else(|| wrong("the line has no target", "add -j DROP, -j REJECT or -j ACCEPT"))?;
        match (target(word)?, self.value("--reject-with")) {
            (Target::Reject(_), kind) => Ok(Target::Reject(kind.map(reject_with).transpose()?)),
            (other, None) => Ok(other),
            (_, Some(_)) => Err(wrong(
                "`--reject-with` works only with REJECT",
                "write -j REJECT, or leave `--reject-with` out",
            )),
        }
    }

    /// Returns the one family that the line is about, if anything in it says so.
    fn family(&self, program: Option<Family>) -> Result<Option<Family>, Wrong> {
        let mut said: Vec<Family> = program.into_iter().collect();
        said.extend(self.get("-4").map(|_| Family::V4));
        said.extend(self.get("-6").map(|_| Family::V6));
        said.extend(self.value("-p").map(values::protocol).transpose()?.and_then(|(_, family)| family));
        for list in
            ["-s", "-d"].into_iter().filter_map(|name| self.value(name)).filter(|list| *list != "localhost")
        {
            // `0/0` is every address of either family.
            let peers = if list == "0/0" { Vec::new() } else { values::peers(list, program)? };
            said.extend(peers.iter().filter_map(|peer| {
                if let Peer::Prefix(prefix) = peer { Some(Family::of(prefix)) } else { None }
            }));
        }
        if said.contains(&Family::V4) && said.contains(&Family::V6) {
            return Err(wrong(
                "the line mixes IPv4 and IPv6",
                "write a line with iptables for IPv4, and one with ip6tables for IPv6",
            ));
        }
        Ok(said.first().copied())
    }

    fn packets(
        &self,
        chain: Direction,
        family: Option<Family>,
        target: Target,
    ) -> Result<Vec<Exception>, Wrong> {
        let mut packets = Exception { direction: Some(chain), ..Exception::default() };
        let protocol = self.value("-p").map(values::protocol).transpose()?.map(|(protocol, _)| protocol);
        let protocol = protocol.filter(|_| self.get("-p").is_some_and(|given| !given.negated));
        if target == Target::Reject(Some(RejectWith::TcpReset)) && protocol != Some(Protocol::Tcp) {
            return Err(wrong("only TCP can be reset", "add -p tcp, or leave `--reject-with` out"));
        }
        packets.narrowing.process = self.process(chain, target)?;
        for given in self.0.iter().filter(|given| !OF_PROCESS.iter().any(|(name, _)| *name == given.name)) {
            needs_protocol(given, protocol)?;
            if given.negated {
                let mut excepted = Exception::default();
                if set(&mut excepted, given, chain, family)? {
                    packets.except.0.push(excepted);
                }
            } else {
                set(&mut packets, given, chain, family)?;
            }
        }
        if packets.except.0.contains(&Exception::default())
            || !self.state(&mut packets)?
            || !self.statistic(&mut packets.narrowing, target)?
        {
            return Ok(Vec::new());
        }
        if let Some(family) = family {
            if packets.peers.iter().any(|peer| matches!(peer, Peer::Node(_))) {
                let other = if family == Family::V4 { Family::V6 } else { Family::V4 };
                packets.except.0.push(Exception { peers: vec![other.everyone()], ..Exception::default() });
            } else if packets.peers.is_empty() {
                packets.peers.push(family.everyone());
            }
        }
        self.either_port(packets)
    }

    /// Returns the programs that `-m owner` or `-m cgroup` names.
    fn process(&self, chain: Direction, target: Target) -> Result<Option<Process>, Wrong> {
        let mut all = OF_PROCESS.into_iter().filter_map(|(name, by)| Some((self.get(name)?, by)));
        let Some((given, by)) = all.next() else { return Ok(None) };
        let (option, name) = (given.name, &given.values[0]);
        if all.next().is_some() {
            return Err(wrong("the line has both `--uid-owner` and `--path`", "leave one of them out"));
        }
        if target == Target::Accept {
            let help = format!("name the others in the line that stops packets: ! {option} {name} -j DROP");
            return Err(wrong(format!("netsplit does not take `{option}` with ACCEPT"), help));
        }
        if by == ProcessBy::User && chain == Direction::In {
            return Err(wrong(
                "iptables has `-m owner` only in OUTPUT",
                "for arrivals, write a rule with process = { user = \"NAME\" }",
            ));
        }
        let is_range = by == ProcessBy::User
            && name.split_once('-').is_some_and(|(first, _)| first.parse::<u32>().is_ok());
        let process = Process::new(by, name).filter(|_| !is_range);
        let mut process = process.ok_or_else(|| {
            wrong(format!("netsplit does not take `{option} {name}`"), "write one name, or a line for each")
        })?;
        process.others = given.negated;
        Ok(Some(process))
    }

    /// Adds `--ports`, which matches if the port at either end is in its list.
    fn either_port(&self, mut packets: Exception) -> Result<Vec<Exception>, Wrong> {
        let Some(given) = self.get("--ports") else { return Ok(vec![packets]) };
        if self.get("--sport").or(self.get("--dport")).is_some() {
            return Err(wrong(
                "the line has `--ports` beside the ports of one end",
                "write --sports and --dports instead",
            ));
        }
        let ports = values::ports(&given.values[0])?;
        let own = Exception { ports: ports.clone(), ..Exception::default() };
        if given.negated {
            packets.except.0.extend([own, Exception { peer_ports: ports, ..Exception::default() }]);
            return Ok(vec![packets]);
        }
        let first = Exception { ports: ports.clone(), ..packets.clone() };
        // A packet with both ports must not get a second chance.
        if !packets.narrowing.is_open() {
            packets.except.0.push(own);
        }
        Ok(vec![first, Exception { peer_ports: ports, ..packets }])
    }

    /// Adds `--state`, and returns whether a packet can match. A SYN is NEW, and so is every packet that is not TCP.
    fn state(&self, packets: &mut Exception) -> Result<bool, Wrong> {
        let Some(given) = self.get("--state") else { return Ok(true) };
        let (new, established) = values::states(&given.values[0])?;
        let is_tcp = packets.protocol == Some(Protocol::Tcp);
        let flows = match (new != given.negated, established != given.negated) {
            (true, true) => return Ok(true),
            (false, false) => return Ok(false),
            (true, false) => Flows::New,
            (false, true) if is_tcp || packets.protocol.is_none() => Flows::Established,
            (false, true) => {
                let help = "leave the state out, and match answers by their port, as in --sport 53";
                return Err(wrong("netsplit knows the state ESTABLISHED only of TCP", help));
            }
        };
        if is_tcp || flows == Flows::Established {
            packets.protocol = Some(Protocol::Tcp);
            return Ok(*packets.flows.get_or_insert(flows) == flows);
        }
        if packets.protocol.is_none() {
            packets.except.0.push(Exception { flows: Some(Flows::Established), ..Exception::default() });
        }
        Ok(true)
    }

    /// Adds the options of `-m statistic`, and returns whether a packet can match.
    fn statistic(&self, narrowing: &mut Narrowing, target: Target) -> Result<bool, Wrong> {
        let bad = |option: &str| {
            let help = "write --mode random --probability 0.3, or --mode nth --every 3 --packet 0";
            wrong(format!("`{option}` of `-m statistic` is missing or wrong"), help)
        };
        match (self.value("--mode"), self.get("--probability"), self.value("--every"), self.value("--packet"))
        {
            (None, None, None, None) => return Ok(true),
            _ if target == Target::Accept => {
                let help = "drop the other packets instead, as in -m statistic --mode random ! --probability 0.3 -j DROP";
                return Err(wrong("netsplit does not take `-m statistic` with ACCEPT", help));
            }
            (Some("random"), Some(given), None, None) => {
                let share = given.values[0].parse().ok().filter(|share| (0.0..=1.0).contains(share));
                let share: f64 = share.ok_or_else(|| bad("--probability"))?;
                let share = if given.negated { 1.0 - share } else { share };
                narrowing.probability = Probability::new(share);
                return Ok(narrowing.probability.is_some() || share > 0.5);
            }
            (Some("nth"), None, Some(every), packet) => {
                let every = every.parse().ok().filter(|every| *every > 0).ok_or_else(|| bad("--every"))?;
                let packet = packet
                    .unwrap_or("0")
                    .parse()
                    .ok()
                    .filter(|packet| *packet < every)
                    .ok_or_else(|| bad("--packet"))?;
                narrowing.nth = (every > 1).then_some(Nth { every, packet });
            }
            (Some("random"), ..) => return Err(bad("--probability")),
            (Some("nth"), ..) => return Err(bad("--every")),
            _ => return Err(bad("--mode")),
        }
        Ok(true)
    }
}

/// Refuses an option that the line's protocol does not have, as iptables does.
fn needs_protocol(given: &Given, protocol: Option<Protocol>) -> Result<(), Wrong> {
    let help = match (given.name, protocol) {
        (_, Some(Protocol::Tcp)) => return Ok(()),
        ("--syn" | "--tcp-flags", _) => "write -p tcp",
        ("--sport" | "--dport" | "--ports", other) if other != Some(Protocol::Udp) => {
            "write -p tcp or -p udp"
        }
        _ => return Ok(()),
    };
    Err(wrong(format!("`{}` needs a protocol that has it", given.name), help))
}

/// Sets the key that an option means. Returns `false` for an option that has no key.
fn set(
    packets: &mut Exception,
    given: &Given,
    chain: Direction,
    family: Option<Family>,
) -> Result<bool, Wrong> {
    let value = given.values.first().map_or("", String::as_str);
    match (given.name, chain == Direction::In) {
        ("-p", _) => {
            packets.protocol = Some(values::protocol(value)?.0).filter(|protocol| *protocol != Protocol::Any);
        }
        ("-s" | "-d", _) if matches!(value, "0/0" | "0.0.0.0/0" | "::/0") => {}
        ("-s", true) | ("-d", false) => packets.peers = values::peers(value, family)?,
        ("-s" | "-d", _) => {
            let own = |peer| match peer {
                Peer::Prefix(prefix) => Ok(prefix),
                Peer::Node(name) => Err(wrong(
                    format!("`{} {name}` names the node's own address by a name", given.name),
                    "write the address itself, or leave the option out for all of the node's addresses",
                )),
            };
            packets.addresses =
                values::peers(value, family)?.into_iter().map(own).collect::<Result<_, _>>()?;
        }
        ("-i", true) | ("-o", false) => packets.interfaces = values::interface(value)?,
        ("-i" | "-o", _) => {
            return Err(wrong(
                format!("`{}` does not work in this chain", given.name),
                "write -i in INPUT, and -o in OUTPUT",
            ));
        }
        ("--dport", true) | ("--sport", false) => packets.ports = values::ports(value)?,
        ("--dport" | "--sport", _) => packets.peer_ports = values::ports(value)?,
        ("--syn", _) => packets.flows = Some(Flows::New),
        ("--tcp-flags", _) => match values::tcp_flags(value, &given.values[1])? {
            // This is SYN without ACK. iptables-save writes `--syn` in this way, and also examines FIN and RST.
            TcpFlags { mask, value: SYN } if mask & !(FIN | RST) == SYN | ACK => {
                packets.flows = Some(Flows::New);
            }
            flags => packets.narrowing.tcp_flags = Some(flags),
        },
        ("--length", _) => {
            let (shortest, longest) = values::range(value, values::number).ok_or_else(|| {
                wrong(
                    format!("`{value}` is not a length"),
                    "write a number of bytes up to 65535, or a range such as 1400:65535",
                )
            })?;
            packets.narrowing.longer_than = (shortest > 1).then(|| LongerThan(u32::from(shortest) - 1));
            packets.narrowing.shorter_than = longest.checked_add(1).map(ShorterThan);
        }
        _ => return Ok(false),
    }
    Ok(true)
}
