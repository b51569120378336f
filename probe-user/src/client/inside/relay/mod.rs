//! Stands in for the servers, and passes each connection on to the real one. It also finds the moment of the fault.

mod connection;
mod settle;

use std::{
    cell::{Cell, RefCell},
    io,
    net::SocketAddr,
    rc::Rc,
    time::Instant,
};

use tokio::{
    net::{TcpListener, TcpSocket},
    sync::watch,
    task::spawn_local,
};

use super::{controller::Controller, network, options::discard_data};
use crate::client::{
    job::{Job, Moment, Trouble},
    turns::{Turn, Turns},
};
use connection::Connection;
use settle::Settler;

/// How far the fault has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    Before,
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
}

/// What the relay has seen.
#[derive(Debug, Default)]
pub(super) struct Traffic {
    pub(super) turns: Turns,
    pub(super) connections: usize,
    pub(super) unreachable: Option<String>,
    /// Why the relay itself has failed.
    pub(super) error: Option<io::Error>,
    pub(super) moved: Option<(String, Instant)>,
    pub(super) recovered: Option<Instant>,
    /// Whether the server has ever sent something.
    has_answers: bool,
}

pub(super) struct Relay {
    pub(super) job: Job,
    pub(super) stage: watch::Sender<Stage>,
    pub(super) beginning: Cell<Option<Beginning>>,
    pub(super) traffic: RefCell<Traffic>,
    /// Each has the name of its further server, or none if it stands for `--to`.
    listeners: Vec<(TcpListener, Option<String>)>,
    controller: Rc<Controller>,
    pub(super) settler: Settler,
}

pub(super) fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    network::add(address.ip())?;
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_nodelay(true)?;
    socket.bind(address)?;
    socket.listen(1024)
}

impl Relay {
    pub(super) fn start(job: Job, controller: &Rc<Controller>) -> Result<Rc<Self>, Trouble> {
        let mut listeners = Vec::new();
        for (server, further) in job.also.iter().map(|it| (it, Some(&it.name))).chain([(&job.to, None)]) {
            for address in &server.addresses {
                let listener =
                    listen(*address).map_err(Trouble::cannot(&format!("stand in for {address}")))?;
                listeners.push((listener, further.cloned()));
            }
        }
        let relay = Rc::new(Self {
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

    /// Lets the fault begin, unless it has begun.
    pub(super) fn begin(&self, port: Option<u16>) {
        if self.beginning.get().is_none() {
            self.beginning.set(Some(Beginning { at: Instant::now(), port }));
            self.stage.send_replace(Stage::Begun);
        }
    }

    pub(super) fn is_for(&self, moment: Moment) -> bool {
        self.job.fault.as_ref().is_some_and(|fault| fault.moment == moment)
    }

    /// Returns the turn in which the fault has yet to begin at this moment.
    fn due(&self, moment: Moment) -> Option<&Turn> {
        self.job
            .fault
            .as_ref()?
            .turn
            .as_ref()
            .filter(|_| self.is_for(moment) && self.beginning.get().is_none())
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
            let connection = Connection::new(Rc::clone(self), program, from.port(), further.clone());
            self.prepare_for(self.traffic.borrow().connections)?;
            spawn_local(connection.serve(listener.local_addr()?));
        }
    }

    /// A first request can arrive before its connection is accepted, so the listener has to discard it. A program that opens several
    /// connections at once is too quick for that. Then the listener discards from the start, which delays the earlier requests.
    fn prepare_for(&self, next: usize) -> io::Result<()> {
        let Some(turn) = self.due(Moment::Send).filter(|turn| turn.request == 1) else { return Ok(()) };
        let is_repeated = self.job.fault.as_ref().is_some_and(|fault| fault.is_repeated);
        let discards = next == turn.connection || is_repeated && next < turn.connection;
        let mut own = self.listeners.iter().filter(|(_, further)| further.is_none());
        own.try_for_each(|(listener, _)| discard_data(listener, discards))
    }
}
