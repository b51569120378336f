//! Relays the command's questions to the host's name servers, so that names resolve as they do outside.

use std::{
    fs, io,
    net::{self, IpAddr, Ipv4Addr, SocketAddr},
    rc::Rc,
    time::Duration,
};

use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, UdpSocket},
    task::spawn_local,
    time::timeout,
};

use super::{controller::Controller, network, relay::listen};

/// The longest `timeout` of resolv.conf(5).
const PATIENCE: Duration = Duration::from_secs(30);

const LARGEST_DATAGRAM: usize = 1 << 16;

pub(super) fn relay(controller: &Rc<Controller>) {
    for address in name_servers(&fs::read_to_string("/etc/resolv.conf").unwrap_or_default()) {
        // The command may need no name, or only another name server.
        if let Err(error) = stand_in(SocketAddr::new(address, 53), controller) {
            tracing::debug!(%address, %error, "a name server is not relayed");
        }
    }
}

fn name_servers(file: &str) -> Vec<IpAddr> {
    let address = |line: &str| line.strip_prefix("nameserver")?.split_whitespace().next()?.parse().ok();
    let named: Vec<_> = file.lines().filter_map(address).collect();
    if named.is_empty() { vec![Ipv4Addr::LOCALHOST.into()] } else { named }
}

fn stand_in(server: SocketAddr, controller: &Rc<Controller>) -> io::Result<()> {
    network::add(server.ip())?;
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
