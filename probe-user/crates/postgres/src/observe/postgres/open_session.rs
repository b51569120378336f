//! Keeps a session with each PostgreSQL open, as an application's pool does.
//!
//! The observer keeps one session as long as it lives, and sends `SELECT 1` every second. This is needed because the
//! kernel treats an open connection differently from a new one. If an answer takes more than a second, the session
//! hangs. The observer then waits for the answer or the end of the connection, as an application without a timeout
//! does. An ICMP refusal does not end the session: for an established TCP connection it is a soft error (RFC 1122,
//! 4.2.3.9), which Linux does not report. After the end of a session, the observer tries every second to open a new
//! one. It leaves a session with a pod when a new pod has another address, and one for which a smart shutdown would wait. An event's time is accurate to 1 s.

use std::{io, net::SocketAddr, time::Duration};

use tokio::{sync::watch, time::sleep};
use tokio_postgres::Client;

use super::refused_logins::{Place, unless_refused};
use crate::{
    access::{Access, ConnectError, Connected, PostgresLogin, connect},
    observe::reach::port_state,
};
use netsplit_base::{
    clock::BootInstant,
    errors::{chain, in_a_line},
};
use netsplit_host::{address_now, socket_address_now};
use netsplit_node::observe::{Reporter, Subject, timeout};
use netsplit_protocol::events::{OpenSession, PortState, Source, Trouble};
use netsplit_spec::cluster::Node;

const PERIOD: Duration = Duration::from_secs(1);

/// If an answer takes longer, the session hangs.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// How long opening a session may take.
const OPENING: Duration = Duration::from_secs(2);

/// The text for a session that ended without a reason.
const CLOSED: &str = "closed the session";

/// The observer that keeps a session with one node.
pub(crate) struct KeptSession {
    login: PostgresLogin,
    address: SocketAddr,
    /// Whether the server takes no new sessions.
    takes_none: watch::Receiver<bool>,
    state: Subject<OpenSession>,
    trouble: Subject<Trouble>,
}

impl KeptSession {
    pub(crate) fn new(
        reporter: &Reporter,
        node: &Node,
        access: &Access,
        takes_none: watch::Receiver<bool>,
    ) -> Self {
        Self {
            takes_none,
            login: access.of_observer().at_node(node),
            address: SocketAddr::new(node.address, node.postgres_port),
            state: reporter.subject(Some(&node.name), Source::Postgres),
            trouble: reporter.trouble(Some(&node.name), Source::Postgres),
        }
    }

    /// Opens a session, keeps it while it lives, then opens the next one. Never returns.
    pub(crate) async fn run(mut self) {
        loop {
            let address = socket_address_now(self.address);
            let attempt = connect(&self.login, address.into());
            match timeout(OPENING, unless_refused(Place::Network(address), &self.login, attempt)).await {
                Err(_) => self.state.saw(OpenSession::Ended(PortState::TimesOut)),
                Ok(Err(error)) => self.ended(&error),
                Ok(Ok(Connected { client, connection, .. })) => {
                    self.state.saw(OpenSession::Answers);
                    // The connection is polled first, because only it knows why it ended.
                    let end = tokio::select! {
                        biased;
                        end = connection => end.err(),
                        error = keep_asking(&client, &mut self.state) => Some(error),
                        () = has_moved(self.address, address) => continue,
                        () = shuts_down(&self.takes_none) => continue,
                    };
                    match end {
                        Some(error) => self.ended(&error.into()),
                        None => {
                            self.state.saw(OpenSession::Ended(PortState::Answers(CLOSED.to_owned())));
                        }
                    }
                }
            }
            sleep(PERIOD).await;
        }
    }

    fn ended(&mut self, error: &ConnectError) {
        // netsplit withholds this login for good, so a run would wait in vain for the first state.
        if matches!(error, ConnectError::RefusedBefore(_) | ConnectError::TlsFiles(_)) {
            self.state.stop_awaiting();
        }
        match why(error) {
            Some(state) => self.state.saw(OpenSession::Ended(state)),
            None => self.trouble.saw(format!("no session can be kept: {}", in_a_line(error))),
        }
    }
}

/// Waits until a pod has another address than the `used` one. During a cut, the end of the old pod does not reach its sessions.
async fn has_moved(named: SocketAddr, used: SocketAddr) {
    loop {
        sleep(PERIOD).await;
        let now = address_now(named.ip());
        if now != used.ip() && !now.is_multicast() {
            return;
        }
    }
}

/// Waits until the server has taken no new sessions for a while. A fast shutdown has ended the session by then.
async fn shuts_down(takes_none: &watch::Receiver<bool>) {
    // The first checks can be older than the session.
    while *takes_none.borrow() {
        sleep(PERIOD).await;
    }
    while !*takes_none.borrow() {
        sleep(PERIOD).await;
    }
    sleep(PERIOD).await;
}

/// Sends queries until one fails.
async fn keep_asking(client: &Client, state: &mut Subject<OpenSession>) -> tokio_postgres::Error {
    loop {
        let asked = BootInstant::now();
        let answer = client.simple_query("SELECT 1");
        tokio::pin!(answer);
        let answered = if let Ok(answered) = timeout(ANSWER_TIMEOUT, &mut answer).await {
            answered
        } else {
            state.saw(OpenSession::Hangs { since: asked });
            answer.await
        };
        match answered {
            Ok(_) => state.saw(OpenSession::Answers),
            Err(error) => return error,
        }
        sleep(PERIOD).await;
    }
}

/// Returns what ended a session, or `None` if the error does not concern the server.
fn why(error: &ConnectError) -> Option<PortState> {
    // netsplit has not contacted the server.
    if matches!(error, ConnectError::RefusedBefore(_)) {
        return None;
    }
    if let Some(said) = error.as_db_error() {
        return Some(PortState::Answers(said.message().to_owned()));
    }
    if let ConnectError::TlsFiles(_) = error {
        return None;
    }
    if let ConnectError::Method(why) = error {
        return Some(PortState::Answers(why.to_string()));
    }
    match chain(error).find_map(|cause| cause.downcast_ref::<io::Error>()) {
        Some(error) => port_state(error),
        None => Some(PortState::Answers(CLOSED.to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::fakes::{self, LOGGED_IN, STARTING_UP};

    /// Returns the states reported for this server, in the time after which a hanging session must be reported.
    async fn reported(server: &fakes::Fake) -> Vec<OpenSession> {
        let (reporter, events) = fakes::reporter();
        let kept = KeptSession {
            takes_none: watch::channel(false).1,
            login: PostgresLogin::plain("postgres", "postgres").with_password("secret"),
            address: server.address,
            state: reporter.subject(Some("pg1"), Source::Postgres),
            trouble: reporter.trouble(Some("pg1"), Source::Postgres),
        };
        let ran = timeout(ANSWER_TIMEOUT + PERIOD / 2, kept.run()).await;
        assert!(ran.is_err(), "it goes on forever");
        events.try_iter().filter_map(|event| event.after().cloned()).collect()
    }

    #[tokio::test]
    async fn each_state_of_a_session_is_reported() {
        use OpenSession::{Answers, Ended, Hangs};
        let servers = [
            fakes::refuses(),
            fakes::resets(),
            fakes::says(STARTING_UP),
            fakes::says(LOGGED_IN),
            fakes::says_and_hangs(&[LOGGED_IN]),
        ];
        let reported = futures_util::future::join_all(servers.iter().map(reported)).await;
        let [refused, reset, starting, closed, hung] = reported.try_into().expect("one each");
        assert_eq!(refused[0], Ended(PortState::Refused));
        assert_eq!(reset[0], Ended(PortState::Reset));
        assert_eq!(starting[0], Ended(PortState::Answers("the database system is starting up".to_owned())));
        assert!(matches!(closed[..], [Answers, Ended(_), ..]), "{closed:?}");
        assert!(matches!(hung[..], [Answers, Hangs { .. }]), "{hung:?}");
    }
}
