//! Relays the command's questions to the host's name servers, so that names resolve as they do outside.

use std::{
    fs, io,
    net::{self, Ipv4Addr, SocketAddr, SocketAddrV6},
    os::unix::net::UnixDatagram,
    rc::Rc,
    time::Duration,
};

use rustix::net::netdevice::{index_to_name, name_to_index};
use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, UdpSocket},
    task::spawn_local,
    time::timeout,
};

use super::{controller::Controller, network, relay::listen};
use crate::client::job::Lack;

/// The longest `timeout` of resolv.conf(5).
const PATIENCE: Duration = Duration::from_secs(30);

const LARGEST_DATAGRAM: usize = 1 << 16;

const PORT: u16 = 53;

pub(super) struct NameServer {
    pub(super) address: SocketAddr,
    /// The name of the interface, if the address is link-local.
    interface: Option<String>,
}

/// Returns the host's name servers. Call it in the host's network, which knows the interfaces.
pub(super) fn of_host() -> Vec<NameServer> {
    let file = fs::read_to_string("/etc/resolv.conf").unwrap_or_default();
    let mut servers: Vec<_> = file.lines().filter_map(name_server).collect();
    if servers.is_empty() {
        servers.push(NameServer { address: (Ipv4Addr::LOCALHOST, PORT).into(), interface: None });
    }
    servers
}

fn name_server(line: &str) -> Option<NameServer> {
    let written = line.strip_prefix("nameserver")?.split_whitespace().next()?;
    let Some((address, scope)) = written.split_once('%') else {
        return Some(NameServer { address: SocketAddr::new(written.parse().ok()?, PORT), interface: None });
    };
    let socket = UnixDatagram::unbound().ok()?;
    let index = name_to_index(&socket, scope).ok().or_else(|| scope.parse().ok())?;
    Some(NameServer {
        address: SocketAddrV6::new(address.parse().ok()?, PORT, 0, index).into(),
        interface: index_to_name(&socket, index).ok(),
    })
}

/// Returns those that it cannot relay. The command may need no name, or only another name server.
pub(super) fn relay(servers: &[NameServer], controller: &Rc<Controller>) -> Vec<Lack> {
    let lack = |server: &NameServer| match stand_in(server, controller) {
        // The file can name a server twice, and so can `--to`.
        Err(error) if error.kind() != io::ErrorKind::AddrInUse => {
            Some(Lack::NameServer { address: server.address.ip().to_string(), error: error.to_string() })
        }
        _ => None,
    };
    servers.iter().filter_map(lack).collect()
}

fn stand_in(name_server: &NameServer, controller: &Rc<Controller>) -> io::Result<()> {
    let server = name_server.address;
    if let (SocketAddr::V6(scoped), Some(name)) = (server, &name_server.interface) {
        network::add_interface(scoped.scope_id(), name)?;
    }
    network::add(server)?;
    let socket = net::UdpSocket::bind(server)?;
    socket.set_nonblocking(true)?;
    spawn_local(datagrams(Rc::new(UdpSocket::from_std(socket)?), server, Rc::clone(controller)));
    spawn_local(streams(listen(server)?, server, Rc::clone(controller)));
    Ok(())
}

async fn datagrams(inside: Rc<UdpSocket>, server: SocketAddr, controller: Rc<Controller>) -> io::Result<()> {
    loop {
        let mut bytes = vec![0; LARGEST_DATAGRAM];
        let (length, asker) = inside.recv_from(&mut bytes).await?;
        let (inside, controller) = (Rc::clone(&inside), Rc::clone(&controller));
        spawn_local(timeout(PATIENCE, async move {
            let outside = controller.udp(server).await?;
            outside.send(&bytes[..length]).await?;
            let length = outside.recv(&mut bytes).await?;
            inside.send_to(&bytes[..length], asker).await
        }));
    }
}

async fn streams(listener: TcpListener, server: SocketAddr, controller: Rc<Controller>) -> io::Result<()> {
    loop {
        let ((mut inside, _), controller) = (listener.accept().await?, Rc::clone(&controller));
        spawn_local(async move { copy_bidirectional(&mut inside, &mut controller.tcp(server).await?).await });
    }
}
