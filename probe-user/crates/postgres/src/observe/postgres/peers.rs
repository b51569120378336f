//! Connects to the ports of the nodes on other hosts, and reports which node reaches which.
//!
//! Patroni gets a whole request: before 4.1, it logs a traceback for each connection that ends before its TLS handshake.

use std::{io, net::SocketAddr, time::Duration};

use crate::{
    access::{Access, RestApi},
    observe::reach::{connect, get, port_state},
};
use netsplit_node::observe::{Reporter, Subject, poll, timeout};
use netsplit_protocol::events::{PeerPort, PortState, Source};
use netsplit_spec::cluster::{Node, Server};

const PERIOD: Duration = Duration::from_secs(1);

const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// The observer of one port of a peer.
pub(crate) struct PeerObserver {
    by: String,
    server: Server,
    reached: Reached,
    state: Subject<PeerPort>,
}

enum Reached {
    Postgres(SocketAddr),
    Patroni(RestApi),
}

impl Reached {
    async fn answers(&self) -> io::Result<()> {
        match self {
            Self::Postgres(address) => connect(*address).await.map(drop),
            Self::Patroni(api) => get(api, "/liveness").await.map(drop),
        }
    }
}

impl PeerObserver {
    /// Returns the observers of a peer's PostgreSQL and of its Patroni, as the node `by` reaches them.
    pub(crate) fn both(reporter: &Reporter, by: &str, peer: &Node, access: &Access) -> [Self; 2] {
        let postgres = Reached::Postgres(SocketAddr::new(peer.address, peer.postgres_port));
        let patroni = Reached::Patroni(access.rest(peer));
        [(Server::Postgres, postgres), (Server::Patroni, patroni)].map(|(server, reached)| Self {
            by: by.to_owned(),
            server,
            reached,
            state: reporter.optional(Some(&peer.name), Source::Agent),
        })
    }

    pub(crate) async fn run(mut self) {
        poll(PERIOD, async || {
            let state = match timeout(ANSWER_TIMEOUT, self.reached.answers()).await {
                Ok(Ok(())) => Some(PortState::Accepts),
                Ok(Err(error)) => port_state(&error),
                Err(_) => Some(PortState::TimesOut),
            };
            if let Some(state) = state {
                self.state.saw(PeerPort { by: self.by.clone(), server: self.server, state });
            }
        })
        .await;
    }
}
