//! How a client reaches PostgreSQL, and how it waits for an answer.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use tokio::sync::RwLock;
use tokio_postgres::SimpleQueryRow;

use crate::{
    access::{Access, CONNECT, Destination, PostgresLogin},
    observe::postgres::session::{OpenError, PostgresSession, StatementError},
    postmaster,
};
use netsplit_node::observe::{Reporter, limit, timeout};
use netsplit_protocol::events::{Source, Trouble};
use netsplit_spec::{cluster::Node, document::Patience, libpq::SessionKind};

/// How long a request to cancel keeps its connection open. pgbouncer 1.18 crashes if the client closes it before PostgreSQL has answered.
const LONGEST_CANCEL: Duration = Duration::from_mins(10);

/// A way to PostgreSQL, with the login.
#[derive(Clone)]
pub(super) struct Way {
    destination: Destination,
    /// The node whose Unix socket the client uses. Without it, `destination` names the hosts.
    socket: Option<Node>,
    is_admitted_by_name: bool,
    /// Each request to cancel holds this for reading until it ends.
    cancels: Arc<RwLock<()>>,
}

/// The answer to a statement.
pub(super) struct Answer {
    pub(super) rows: Result<Vec<SimpleQueryRow>, StatementError>,
    /// Whether the client had asked the server to cancel the statement. The request can still hit any later statement of the session.
    pub(super) was_cancelled: bool,
}

impl Way {
    fn new(destination: Destination, is_admitted_by_name: bool) -> Self {
        Self { destination, socket: None, is_admitted_by_name, cancels: Arc::default() }
    }

    /// Reads an application's connection string.
    pub(super) fn by_string(connect: &str, access: &Access, reporter: &Reporter) -> Result<Self, String> {
        let (destination, no_password) = access.client(connect)?;
        if let Some(why) = no_password {
            reporter.send(None, Source::Client, Trouble(why));
        }
        Ok(Self::new(destination, access.is_admitted_by_name))
    }

    pub(super) fn to_node(database: &str, node: &Node, access: &Access) -> Self {
        let destination = Destination::of_node(access.over_network().with_database(database), node);
        Self::new(destination, access.is_admitted_by_name)
    }

    /// Returns `None` if the node's socket is unknown.
    pub(super) fn by_socket(login: PostgresLogin, node: &Node) -> Option<Self> {
        node.socket_dir.as_ref()?;
        let way = Self::new(Destination::of_node(login, node), false);
        Some(Self { socket: Some(node.clone()), ..way })
    }

    /// Returns the way with the same login to any server at this address.
    pub(super) fn to(self, address: SocketAddr) -> Self {
        Self { destination: self.destination.at(address), ..self }
    }

    /// Sets how long each host may take to accept a connection, unless the connection string says it.
    pub(super) fn waiting(mut self, patience: Patience) -> Self {
        self.destination.patience.get_or_insert(patience);
        self
    }

    /// Returns the name of the node, if the way is its Unix socket.
    pub(super) fn node(&self) -> Option<&str> {
        self.socket.as_ref().map(|node| node.name.as_str())
    }

    pub(super) fn looks_for_primary(&self) -> bool {
        matches!(self.destination.wanted, SessionKind::ReadWrite | SessionKind::Primary)
    }

    /// Returns the login for the inventory's nodes.
    pub(super) fn login(&self) -> PostgresLogin {
        self.destination.login_elsewhere()
    }

    pub(super) async fn open(&self) -> Result<PostgresSession, OpenError> {
        match &self.socket {
            Some(node) => {
                PostgresSession::open_inside(&self.destination.login, &postmaster::socket(node)?, CONNECT)
                    .await
            }
            None => match PostgresSession::open_to(&self.destination).await {
                Err(OpenError::NoLogin(why) | OpenError::NoLoginYet(why))
                    if self.is_admitted_by_name && why.contains("pg_hba.conf") =>
                {
                    Err(OpenError::Down(why))
                }
                other => other,
            },
        }
    }

    /// Runs a statement. If the answer takes too long and `cancels` is set, asks the server to cancel it, and waits a little longer.
    pub(super) async fn ask(
        &self,
        session: &PostgresSession,
        sql: &str,
        patience: Patience,
        cancels: bool,
    ) -> Answer {
        let late = || Err(StatementError::late());
        let running = session.run(sql);
        tokio::pin!(running);
        match timeout(limit(patience), &mut running).await {
            Ok(rows) => Answer { rows, was_cancelled: false },
            Err(_) if cancels => {
                self.cancel(session);
                let rows = timeout(Patience::USUAL, running).await.unwrap_or_else(|_| late());
                Answer { rows, was_cancelled: true }
            }
            Err(_) => Answer { rows: late(), was_cancelled: false },
        }
    }

    /// Asks the server by another connection to cancel the session's statement. The server does not say whether it did.
    pub(super) fn cancel(&self, session: &PostgresSession) {
        let (token, reconnect) = (session.cancel_token(), session.reconnect());
        let under_way = Arc::clone(&self.cancels).try_read_owned();
        tokio::spawn(async move {
            let _ = timeout(LONGEST_CANCEL, reconnect.cancel(&token)).await;
            drop(under_way);
        });
    }

    /// Waits a moment for the requests to cancel that are under way. The end of the client's thread would close their connections.
    pub(super) async fn finish_cancels(&self) {
        let _ = timeout(Patience::USUAL, self.cancels.write()).await;
    }
}
