//! Watches the connections from an application's processes to the cluster.

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use super::command::{Running, in_background};
use crate::observe::{
    poll,
    tcp::{
        give_up::{Action, GivesUp, State},
        sockets::{self, Open, Owners},
    },
    timeout,
};
use netsplit_host::{lookup_host, socket_address_now};
use netsplit_protocol::events::{AppPeer, AppSocket, SocketEnd, SocketState};
use netsplit_spec::{cluster::Inventory, libpq::Host};

const PERIOD: Duration = Duration::from_secs(1);

type Peers = BTreeMap<SocketAddr, AppPeer>;

/// Reports the first look and each change, with the number of processes. Never returns.
pub(super) async fn watch(
    start: &Running,
    cluster: &Inventory,
    route: &[Host],
    report: impl Fn(Vec<AppSocket>, usize),
) {
    let mut peers = peers_of(cluster);
    for host in route.iter().filter(|host| !host.is_socket()) {
        let name = host.address.map_or_else(|| host.name.clone(), |address| address.to_string());
        let Ok(Ok(addresses)) = timeout(PERIOD, lookup_host(&name, host.port)).await else { continue };
        for address in addresses {
            peers.entry(address).or_insert(AppPeer::Route);
        }
    }
    let mut last = None;
    let mut earlier = [Vec::new(), Vec::new()];
    poll(PERIOD, async || {
        // A pod's old address stays, because connections can hang on it.
        let moved: Peers =
            peers.iter().map(|(address, peer)| (socket_address_now(*address), peer.clone())).collect();
        peers.extend(moved);
        let (processes, peers) = (start.processes().await, peers.clone());
        // A worker that crashes at each start does not count.
        let count = processes.iter().filter(|pid| earlier[0].contains(*pid)).count();
        earlier.swap(0, 1);
        earlier[1].clone_from(&processes);
        let Some(sockets) = in_background(move || look(&processes, &peers)).await else { return };
        let without_time = |socket: &AppSocket| AppSocket { gives_up: SocketEnd::Unknown, ..socket.clone() };
        let now = Some((sockets.iter().map(without_time).collect::<Vec<_>>(), count));
        if now != last {
            last = now;
            report(sockets, count);
        }
    })
    .await;
}

fn peers_of(cluster: &Inventory) -> Peers {
    let mut peers = Peers::new();
    for node in &cluster.nodes {
        let mut ports: Vec<u16> =
            cluster.system.iter().flat_map(|system| system.ports.values().copied()).collect();
        if cluster.profile().has("[postgres]") {
            ports.push(node.postgres_port);
        }
        for port in ports {
            peers.insert(SocketAddr::new(node.address, port), AppPeer::Node(node.name.clone()));
        }
    }
    if let Some(haproxy) = &cluster.haproxy {
        peers.insert(haproxy.primary, AppPeer::Proxy);
    }
    peers
}

/// Returns `None` if netsplit may not look into one of the processes.
fn look(processes: &[u32], peers: &Peers) -> Option<Vec<AppSocket>> {
    let open = sockets::with_closed_to(&peers.keys().copied().collect::<Vec<_>>());
    let owners = Owners::among(processes);
    if owners.is_incomplete {
        return None;
    }
    let describe = |open: &Open| {
        let state = state_of(open, &owners)?;
        let peer = peers.get(&open.server)?.clone();
        Some(AppSocket { port: open.port, server: open.server, peer, state, gives_up: end_of(open, &owners) })
    };
    let mut own: Vec<_> = open.iter().filter(|open| owners.have(open)).filter_map(describe).collect();
    own.sort_by_key(|socket| (socket.server, socket.port));
    // The kernel can list a socket twice while its table changes.
    own.dedup_by_key(|socket| (socket.server, socket.port));
    Some(own)
}

/// Returns `None` for a socket whose first SYN is on its way.
fn state_of(open: &Open, owners: &Owners) -> Option<SocketState> {
    match open.state {
        _ if open.is_closed_by_peer => Some(SocketState::ClosedByPeer),
        State::Connecting if open.retransmits == 0 => None,
        State::Connecting => Some(SocketState::Connecting),
        State::Retransmitting if open.retransmits > 0 => Some(SocketState::Retransmitting),
        _ if open.unanswered_for(owners) >= Some(SocketState::UNANSWERED_AFTER) => {
            Some(SocketState::Unanswered)
        }
        _ => Some(SocketState::Open),
    }
}

fn end_of(open: &Open, owners: &Owners) -> SocketEnd {
    let mut socket = open.read(owners);
    // Data is on its way. If it is not acknowledged, the next look reports that.
    if open.state == State::Retransmitting && open.retransmits == 0 {
        socket.state = State::Idle;
    }
    match socket.gives_up(Action::Drop, 0.0) {
        GivesUp::After(seconds) => Duration::try_from_secs_f64(seconds.round())
            .map_or(SocketEnd::Unknown, |time| SocketEnd::After(time.as_secs())),
        GivesUp::Never => SocketEnd::Never,
        GivesUp::Unknown => SocketEnd::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use std::{
        io::{Read, Write},
        net::{TcpListener, TcpStream},
        process, thread,
    };

    use super::*;

    #[test]
    fn a_request_without_an_answer_differs_from_an_idle_connection() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let connect = || {
            let (mut client, mut server) =
                (TcpStream::connect(address).unwrap(), listener.accept().unwrap().0);
            client.write_all(b"?").unwrap();
            server.read_exact(&mut [0]).unwrap();
            server.write_all(b"!").unwrap();
            client.read_exact(&mut [0]).unwrap();
            (client, server)
        };
        let (idle, mut waiting) = (connect(), connect());
        thread::sleep(Duration::from_millis(50));
        waiting.0.write_all(b"?").unwrap();
        thread::sleep(Duration::from_millis(2100));
        let seen = look(&[process::id()], &Peers::from([(address, AppPeer::Proxy)])).unwrap();
        for ((client, _), state) in [(&idle, SocketState::Open), (&waiting, SocketState::Unanswered)] {
            let port = client.local_addr().unwrap().port();
            assert_eq!(seen.iter().find(|socket| socket.port == port).unwrap().state, state);
        }
    }
}
