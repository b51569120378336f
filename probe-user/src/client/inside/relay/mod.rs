//! Stands in for the servers, and passes each connection on to the real one. It also finds the moment of the fault.

mod connection;
mod moment;
mod routine;
mod settle;

use std::{
    cell::{Cell, RefCell},
    io,
    net::SocketAddr,
    rc::{Rc, Weak},
    time::Instant,
};

use tokio::{
    net::{TcpListener, TcpSocket},
    sync::watch,
    task::spawn_local,
};

use super::{controller::Controller, network};
use crate::client::{
    job::{Job, Moment, Trouble},
    turns::Turns,
};
use connection::Connection;
use routine::Routine;
use settle::Settler;

/// How far the fault has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    Before,
    /// The relay takes no more requests. It still passes on the answers to those that it has.
    Deaf,
    /// The relay is silent, and the cut is being applied.
    Begun,
    InForce,
    Over,
}

/// The beginning of the fault.
#[derive(Clone, Copy, Debug)]
pub(super) struct Beginning {
    pub(super) at: Instant,
    /// The program's port of the connection that reached the moment.
    pub(super) port: Option<u16>,
    /// The index of the turn whose request the server got, and whose answer is lost.
    pub(super) lost: Option<usize>,
    /// The number of turns until then.
    pub(super) turns: usize,
}

/// What the relay has seen.
#[derive(Debug, Default)]
pub(super) struct Traffic {
    pub(super) turns: Turns,
    pub(super) unreachable: Option<String>,
    /// Why the relay itself has failed.
    pub(super) error: Option<io::Error>,
    pub(super) recovered: Option<Instant>,
    pub(super) routine: Routine,
    /// The program's ports of the connections that the relay has reset before the cut was in force.
    pub(super) reset: Vec<u16>,
    /// Whether the server has ever sent something.
    has_answers: bool,
}

pub(super) struct Relay {
    pub(super) job: Job,
    pub(super) stage: watch::Sender<Stage>,
    pub(super) beginning: Cell<Option<Beginning>>,
    pub(super) traffic: RefCell<Traffic>,
    /// Whether the fault may begin in the next turn that fits. A service first runs for a while.
    is_armed: Cell<bool>,
    /// Each has its server's place in `--also`, or none if it stands for `--to`.
    listeners: Vec<(TcpListener, Option<usize>)>,
    /// Those to `--to`.
    connections: RefCell<Vec<Weak<Connection>>>,
    controller: Rc<Controller>,
    pub(super) settler: Settler,
}

pub(super) fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    network::add(address)?;
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_nodelay(true)?;
    socket.bind(address)?;
    socket.listen(1024)
}

impl Relay {
    pub(super) fn start(job: Job, controller: &Rc<Controller>) -> Result<Rc<Self>, Trouble> {
        let mut listeners = Vec::new();
        for (server, further) in job.also.iter().zip((0..).map(Some)).chain([(&job.to, None)]) {
            for address in &server.addresses {
                let listener =
                    listen(*address).map_err(Trouble::cannot(&format!("stand in for {address}")))?;
                listeners.push((listener, further));
            }
        }
        let relay = Rc::new(Self {
            is_armed: Cell::new(!job.is_service),
            connections: RefCell::default(),
            job,
            stage: watch::Sender::new(Stage::Before),
            beginning: Cell::default(),
            traffic: RefCell::default(),
            listeners,
            controller: Rc::clone(controller),
            settler: Settler::default(),
        });
        relay.prepare_for(0).map_err(Trouble::cannot("filter a socket"))?;
        for place in 0..relay.listeners.len() {
            let relay = Rc::clone(&relay);
            spawn_local(async move { relay.note(relay.accept(place).await) });
        }
        Ok(relay)
    }

    pub(super) fn is_for(&self, moment: Moment) -> bool {
        self.job.fault.as_ref().is_some_and(|fault| fault.moment == moment)
    }

    /// Returns the program's ports of the connections that the fault cuts.
    pub(super) fn cut_ports(&self) -> Vec<u16> {
        self.cut_connections().iter().map(|connection| connection.port).collect()
    }

    /// Returns those of them on which the program lacks something from the server.
    pub(super) fn unanswered_ports(&self) -> Vec<u16> {
        let connections = self.cut_connections();
        connections
            .iter()
            .filter(|connection| connection.is_unanswered())
            .map(|connection| connection.port)
            .collect()
    }

    fn cut_connections(&self) -> Vec<Rc<Connection>> {
        self.connections
            .borrow()
            .iter()
            .filter_map(Weak::upgrade)
            .filter(|connection| connection.is_cut())
            .collect()
    }

    async fn reaches(&self, stage: Stage) {
        // The sender lives as long as the relay.
        let _ = self.stage.subscribe().wait_for(|now| *now >= stage).await;
    }

    fn note(&self, outcome: io::Result<()>) {
        if let Err(error) = outcome {
            self.traffic.borrow_mut().error = Some(error);
        }
    }

    async fn accept(self: &Rc<Self>, place: usize) -> io::Result<()> {
        let (listener, further) = &self.listeners[place];
        loop {
            let (program, from) = listener.accept().await?;
            let connection = Connection::new(Rc::clone(self), program, from.port(), *further);
            if further.is_none() {
                let mut connections = self.connections.borrow_mut();
                connections.retain(|known| known.strong_count() > 0);
                connections.push(Rc::downgrade(&connection));
            }
            self.prepare_for(self.traffic.borrow().turns.connections)?;
            spawn_local(connection.serve(listener.local_addr()?));
        }
    }
}
