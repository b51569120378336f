//! Tries a way of cutting with a real cut: sockets on `lo` of a separate network namespace, and clients that check the effect.
//!
//! Each function returns what it saw, as a success or as a failure. None leaves anything behind.

use std::{
    collections::BTreeSet,
    error::Error,
    io::{self, ErrorKind, Read},
    net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream, UdpSocket},
    time::Duration,
};

use crate::{
    backend::{bring_up, datapath::Device},
    cut,
};
use netsplit_base::{errors::in_a_line, threads::at_once};
use netsplit_host::within_new;
use netsplit_protocol::cut::{BackendChoice, CutRequest, TcFlavour};
use netsplit_spec::{
    cluster::Target,
    policy::{
        Action, Direction, NodePlan, Plan, PlannedRule, PortRange, Protocol,
        narrow::{Nth, TcpFlags},
    },
};

/// Long enough for a refusal on `lo`, which takes microseconds.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(300);

/// One cut, with a rule for each of its actions and for each direction that the backend sees.
#[derive(Clone, Copy, Debug)]
pub(super) struct Attempt {
    pub(super) choice: BackendChoice,
    pub(super) flavour: TcFlavour,
    pub(super) actions: &'static [Action],
    /// Whether the rules have extra conditions.
    pub(super) narrowed: bool,
}

impl Attempt {
    pub(super) fn make(self) -> Result<String, String> {
        within_new(|| self.with_packets()).unwrap_or_else(|error| {
            let rules = self.cases().map(|(action, direction)| self.rule(action, direction, 9));
            without_packets(rules.collect(), self.choice, &error)
        })
    }

    fn cases(self) -> impl Iterator<Item = (Action, Direction)> {
        let sees =
            move |direction: &Direction| *direction == Direction::In || self.choice != BackendChoice::Xdp;
        let directions = [Direction::In, Direction::Out].into_iter().filter(sees);
        directions.flat_map(move |direction| self.actions.iter().map(move |action| (*action, direction)))
    }

    /// Returns the rule for packets to a server's port.
    fn rule(self, action: Action, direction: Direction, port: u16) -> PlannedRule {
        let port = vec![PortRange { first: port, last: port }];
        let (ports, peer_ports) = if direction == Direction::In { (port, vec![]) } else { (vec![], port) };
        let protocol = Server::protocol_for(action);
        let interfaces = vec!["lo".to_owned()];
        let mut rule = PlannedRule {
            action,
            direction,
            protocol,
            ports,
            peer_ports,
            interfaces,
            ..PlannedRule::sample()
        };
        // Every SYN. The oldest kernels lack only the conditions that count packets.
        rule.narrowing.nth = self.narrowed.then_some(Nth { every: 1, packet: 0 });
        rule.narrowing.tcp_flags = self.narrowed.then_some(TcpFlags { mask: 0x02, value: 0x02 });
        rule
    }

    fn with_packets(self) -> Result<String, String> {
        bring_up("lo").map_err(with_cause("`lo` cannot be brought up"))?;
        let mut cases = Vec::new();
        for (action, direction) in self.cases() {
            let server = Server::start(action).map_err(with_cause("no listener"))?;
            server.reach().map_err(with_cause("`lo` carries nothing"))?;
            cases.push((self.rule(action, direction, server.address.port()), server));
        }
        let rules = cases.iter().map(|(rule, _)| rule.clone()).collect();
        let cut =
            cut::apply(&request(rules, self.choice, self.flavour)).map_err(|error| in_a_line(&error))?;
        let met = at_once(&cases, |(_, server)| server.reach());
        cut::revert(&cut.id).map_err(|error| in_a_line(&error))?;
        let hooks = listed(cut.nodes.iter().flat_map(|node| &node.hooks).map(ToString::to_string));
        for ((rule, server), met) in cases.iter().zip(met) {
            let expected =
                if rule.action == Action::Drop { ErrorKind::TimedOut } else { ErrorKind::ConnectionRefused };
            match met {
                Err(error) if error.kind() == expected => {}
                Err(error) => {
                    return Err(format!("attached ({hooks}), and under `{rule}` a client met: {error}"));
                }
                Ok(()) => return Err(format!("attached ({hooks}), and packets passed `{rule}`")),
            }
            server.reach().map_err(with_cause("reverted, and packets still do not pass"))?;
        }
        Ok(format!("seen on {hooks}"))
    }
}

/// Lets the kernel check rules in this process's own network namespace, as a dry run does. nft needs no other one.
fn without_packets(
    rules: Vec<PlannedRule>,
    choice: BackendChoice,
    why: &io::Error,
) -> Result<String, String> {
    let why = format!("no network namespace can be made: {why}");
    if matches!(choice, BackendChoice::Xdp | BackendChoice::Tc) {
        return Err(why);
    }
    let planned = cut::plan_enforcement(&node(rules), choice).map_err(|error| in_a_line(&error))?;
    let hooks = listed(planned.into_iter().flat_map(|planned| planned.hooks));
    Ok(format!("a dry run passes on {hooks}; no packet was tried, because {why}"))
}

fn listed(hooks: impl Iterator<Item = String>) -> String {
    Vec::from_iter(hooks.collect::<BTreeSet<_>>()).join(", ")
}

/// A socket on `lo` whose packets one rule cuts.
struct Server {
    address: SocketAddr,
    socket: Socket,
}

enum Socket {
    Tcp {
        _listener: TcpListener,
    },
    /// It is connected to itself.
    Udp(UdpSocket),
}

impl Server {
    /// TCP may notice a refusal by ICMP only with its second SYN, a second later. UDP notices it at once.
    fn protocol_for(action: Action) -> Protocol {
        if action == Action::Reject { Protocol::Udp } else { Protocol::Tcp }
    }

    fn start(action: Action) -> io::Result<Self> {
        let any_port = (Ipv4Addr::LOCALHOST, 0);
        if Self::protocol_for(action) == Protocol::Tcp {
            let listener = TcpListener::bind(any_port)?;
            return Ok(Self { address: listener.local_addr()?, socket: Socket::Tcp { _listener: listener } });
        }
        let socket = UdpSocket::bind(any_port)?;
        let address = socket.local_addr()?;
        socket.connect(address)?;
        socket.set_read_timeout(Some(ANSWER_TIMEOUT))?;
        Ok(Self { address, socket: Socket::Udp(socket) })
    }

    /// Sends the server a packet, and returns what a client meets.
    fn reach(&self) -> io::Result<()> {
        match &self.socket {
            Socket::Tcp { .. } => TcpStream::connect_timeout(&self.address, ANSWER_TIMEOUT).map(drop),
            Socket::Udp(socket) => match socket.send(b"x") {
                // nft also tells a local sender at once that it has stopped the packet.
                Err(error) if error.kind() != ErrorKind::PermissionDenied => Err(error),
                _ => socket.recv(&mut [0]).map(drop),
            },
        }
    }
}

/// Checks whether packets can be delayed. netsplit does not use a qdisc for that: netem may be missing, or another qdisc may be
/// in its place.
pub(super) fn make_tap_device() -> Result<String, String> {
    let made = within_new(|| Device::new().map(drop)).and_then(|made| made);
    made.map_err(with_cause("no TAP device can be made"))?;
    Ok("a TAP device takes packets to the process that holds them, and back; no qdisc is asked for"
        .to_owned())
}

/// Tries to close an open connection.
pub(super) fn close_socket() -> Result<String, String> {
    let choice = BackendChoice::Auto;
    let attempt = Attempt { choice, flavour: TcFlavour::Auto, actions: &[Action::Drop], narrowed: false };
    let rules =
        |port| vec![PlannedRule { close_sockets: true, ..attempt.rule(Action::Drop, Direction::In, port) }];
    let with_packets = || {
        bring_up("lo").map_err(with_cause("`lo` cannot be brought up"))?;
        let no_connection = with_cause("`lo` carries nothing");
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).map_err(&no_connection)?;
        let address = listener.local_addr().map_err(&no_connection)?;
        let mut client = TcpStream::connect_timeout(&address, ANSWER_TIMEOUT).map_err(&no_connection)?;
        let (_server, _) = listener.accept().map_err(&no_connection)?;
        client.set_read_timeout(Some(ANSWER_TIMEOUT)).map_err(&no_connection)?;
        let asked = request(rules(address.port()), choice, attempt.flavour);
        let cut = cut::apply(&asked).map_err(|error| in_a_line(&error))?;
        let met = client.read(&mut [0]);
        cut::revert(&cut.id).map_err(|error| in_a_line(&error))?;
        match met {
            // Both ends are in this namespace. The kernel may close either first, and its RST may reach the other.
            Err(error)
                if [ErrorKind::ConnectionAborted, ErrorKind::ConnectionReset].contains(&error.kind()) =>
            {
                Ok("an open connection ended with the cut".to_owned())
            }
            other => Err(format!("an open connection met: {other:?}")),
        }
    };
    within_new(with_packets).unwrap_or_else(|error| without_packets(rules(9), choice, &error))
}

/// Describes a failure with its causes.
fn with_cause<E: Error + 'static>(what: &'static str) -> impl Fn(E) -> String {
    move |error| format!("{what}: {}", in_a_line(&error))
}

fn node(rules: Vec<PlannedRule>) -> NodePlan {
    NodePlan { node: "doctor".to_owned(), target: Target::Local, rules }
}

fn request(rules: Vec<PlannedRule>, choice: BackendChoice, flavour: TcFlavour) -> CutRequest {
    CutRequest {
        id: None,
        plan: Plan { description: "a trial of netsplit doctor".to_owned(), nodes: vec![node(rules)] },
        lease: Duration::from_secs(10),
        choice,
        flavour,
        cut_own_session: false,
        protect: Vec::new(),
        edges: Vec::new(),
        replaces: None,
    }
}
