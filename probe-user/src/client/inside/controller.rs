//! The channel to the controller, which is this process's standard output.

use std::{
    io::{self, BufRead, BufReader, IoSliceMut, Write},
    mem::MaybeUninit,
    net::SocketAddr,
    os::{
        fd::{AsFd, OwnedFd},
        unix::net::UnixStream,
    },
    time::Duration,
};

use rustix::{
    io::Errno,
    net::{RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, recv, recvmsg},
};
use tokio::{
    net::{TcpSocket, TcpStream, UdpSocket},
    time::sleep,
};

use crate::client::job::{Job, Message, Seen, Trouble};

pub(super) struct Controller(UnixStream);

impl Controller {
    pub(super) fn listen() -> io::Result<(Self, Job)> {
        let (channel, mut line) =
            (UnixStream::from(io::stdout().as_fd().try_clone_to_owned()?), String::new());
        BufReader::new(&channel).read_line(&mut line)?;
        Ok((Self(channel), serde_json::from_str(&line)?))
    }

    pub(super) fn report(&self, outcome: Result<Seen, Trouble>) -> io::Result<()> {
        self.send(&Message::Done(Box::new(outcome)))
    }

    /// Waits until the controller has closed the channel, or was killed.
    pub(super) async fn gone(&self) {
        while recv(&self.0, &mut [0], RecvFlags::DONTWAIT | RecvFlags::PEEK) == Err(Errno::AGAIN) {
            sleep(Duration::from_millis(50)).await;
        }
    }

    /// Connects from the controller's network.
    pub(super) async fn tcp(&self, to: SocketAddr) -> io::Result<TcpStream> {
        let stream = TcpSocket::from_std_stream(self.socket(to, false)?.into()).connect(to).await?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    pub(super) async fn udp(&self, to: SocketAddr) -> io::Result<UdpSocket> {
        let socket = UdpSocket::from_std(self.socket(to, true)?.into())?;
        socket.connect(to).await?;
        Ok(socket)
    }

    fn socket(&self, to: SocketAddr, is_udp: bool) -> io::Result<OwnedFd> {
        self.send(&Message::Socket { to, is_udp })?;
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut control = RecvAncillaryBuffer::new(&mut space);
        recvmsg(&self.0, &mut [IoSliceMut::new(&mut [0])], &mut control, RecvFlags::CMSG_CLOEXEC)?;
        let socket = match control.drain().next() {
            Some(RecvAncillaryMessage::ScmRights(mut sockets)) => sockets.next(),
            _ => None,
        };
        socket.ok_or_else(|| io::Error::other("the relay got no socket"))
    }

    fn send(&self, message: &Message) -> io::Result<()> {
        (&self.0).write_all((serde_json::to_string(message)? + "\n").as_bytes())
    }
}
