//! Watches PostgreSQL's TCP port, as a client outside the cluster sees it.
//!
//! Every second the observer opens a connection, sends the startup message, and waits up to 1 s for the first answer, as `pg_isready` does.
//! A request for a password counts as accepting. So does a refusal by `pg_hba.conf`, which may let clients in only with TLS: a server that
//! is starting or stopping does not check `pg_hba.conf`. PostgreSQL logs each refusal.
//!
//! The observer closes the connection before a login. PostgreSQL forks a process for it and logs nothing (unless
//! `log_connections` is on). That takes about 4 ms of CPU time: far less than a password check, but more than the other
//! observers need. So the period is longer. The observer sends no termination message, because PostgreSQL would log it
//! as an error where it expects a password; it never logs a plain close.
//!
//! A port that serves no clients is checked again after 250 ms, which costs PostgreSQL nothing. So an event's time is accurate to 1 s while
//! clients get an answer, to 0.3 s when they are served again, and to 2 s when they get no answer. If the machine is so busy that an answer
//! takes more than 20 ms, the checks become rarer: one in 3 s at least.

use std::{io, net::SocketAddr, time::Duration};

use bytes::BytesMut;
use fallible_iterator::FallibleIterator;
use postgres_protocol::message::{
    backend::{self, ErrorFields},
    frontend,
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    sync::watch,
    time::{Instant, sleep},
};
use tokio_postgres::error::SqlState;

use crate::{
    access::{Access, OBSERVER, PostgresLogin},
    observe::reach::{connect, port_state},
};
use netsplit_base::errors::in_a_line;
use netsplit_node::observe::{Reporter, Subject, timeout};
use netsplit_protocol::events::{PortState, Source, Trouble};
use netsplit_spec::cluster::Node;

const PERIOD: Duration = Duration::from_secs(1);

/// On a busy machine, the observer waits this many times as long as a check took, but at most [`LONGEST`].
const TIMES_AS_LONG: u32 = 50;
const LONGEST: Duration = Duration::from_secs(3);

/// The period while PostgreSQL forks no process for a check.
const UNSERVED_PERIOD: Duration = Duration::from_millis(250);

const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// The longest first answer that is read. A real one has some hundred bytes.
const LONGEST_ANSWER: usize = 16 * 1024;

/// The observer of one node's port.
pub(crate) struct PortObserver {
    address: SocketAddr,
    login: PostgresLogin,
    takes_none: watch::Sender<bool>,
    state: Subject<PortState>,
    trouble: Subject<Trouble>,
}

impl PortObserver {
    pub(crate) fn new(reporter: &Reporter, node: &Node, access: &Access) -> Self {
        Self {
            address: SocketAddr::new(node.address, node.postgres_port),
            login: access.postgres(),
            takes_none: watch::Sender::new(false),
            state: reporter.subject(Some(&node.name), Source::Postgres),
            trouble: reporter.trouble(Some(&node.name), Source::Postgres),
        }
    }

    /// Returns whether the server says that it takes no sessions now. One that has sessions says so only while it shuts down.
    pub(crate) fn takes_none(&self) -> watch::Receiver<bool> {
        self.takes_none.subscribe()
    }

    pub(crate) async fn run(mut self) {
        loop {
            let began = Instant::now();
            let seen = look(self.address, &self.login).await;
            let took = began.elapsed();
            self.takes_none.send_replace(matches!(seen, Ok((_, true))));
            let seen = seen.map(|(state, _)| state);
            let forks = matches!(seen, Ok(PortState::Accepts | PortState::Answers(_)));
            match seen {
                Ok(state) => self.state.saw(state),
                Err(error) => self.trouble.saw(format!("{}: {}", self.address, in_a_line(&error))),
            }
            sleep(if forks { (TIMES_AS_LONG * took).clamp(PERIOD, LONGEST) } else { UNSERVED_PERIOD }).await;
        }
    }
}

/// The state of a port, and whether its server takes no sessions now.
type Seen = (PortState, bool);

async fn look(address: SocketAddr, login: &PostgresLogin) -> io::Result<Seen> {
    match timeout(ANSWER_TIMEOUT, first_word(address, login)).await {
        Err(_) => Ok((PortState::TimesOut, false)),
        Ok(Ok(state)) => Ok(state),
        Ok(Err(error)) => port_state(&error).map(|state| (state, false)).ok_or(error),
    }
}

async fn first_word(address: SocketAddr, login: &PostgresLogin) -> io::Result<Seen> {
    let mut stream = connect(address).await?;
    let mut message = BytesMut::new();
    let parameters = [
        ("user", login.user().unwrap_or("postgres")),
        ("database", login.database().unwrap_or("postgres")),
        ("application_name", OBSERVER),
    ];
    frontend::startup_message(parameters, &mut message)?;
    stream.write_all(&message).await?;
    let mut answer = BytesMut::new();
    loop {
        if stream.read_buf(&mut answer).await? == 0 {
            let nothing = answer.is_empty();
            return if nothing {
                Err(io::ErrorKind::UnexpectedEof.into())
            } else {
                Ok((not_postgres(), false))
            };
        }
        if let Some(state) = state_of(&mut answer) {
            return Ok(state);
        }
    }
}

/// Returns the state that the first message shows, or `None` while the message is incomplete.
fn state_of(answer: &mut BytesMut) -> Option<Seen> {
    let mut code = None;
    let state = match backend::Message::parse(answer) {
        Ok(None) if answer.len() < LONGEST_ANSWER => return None,
        Ok(Some(backend::Message::ErrorResponse(said))) => {
            let refused = SqlState::INVALID_AUTHORIZATION_SPECIFICATION;
            code = field(said.fields(), b'C');
            if code.as_deref() == Some(refused.code()) {
                PortState::Accepts
            } else {
                let words = field(said.fields(), b'M');
                PortState::Answers(words.unwrap_or_else(|| "an error without words".to_owned()))
            }
        }
        // Every other first message begins the authentication, in one of its many forms.
        Ok(Some(_)) => PortState::Accepts,
        Ok(None) | Err(_) => not_postgres(),
    };
    Some((state, code.as_deref() == Some(SqlState::CANNOT_CONNECT_NOW.code())))
}

fn not_postgres() -> PortState {
    PortState::Answers("something that is not PostgreSQL".to_owned())
}

/// Returns a field of an error: `C` is the SQLSTATE, `M` the message.
fn field(mut fields: ErrorFields<'_>, kind: u8) -> Option<String> {
    let found = fields.find(|field| Ok(field.type_() == kind)).ok()??;
    Some(String::from_utf8_lossy(found.value_bytes()).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::fakes::{self, STARTING_UP};

    /// The refusal of a server that lets clients in only with TLS.
    const ONLY_WITH_TLS: &[u8] = b"E\0\0\0\x30SFATAL\0VFATAL\0C28000\0Mno pg_hba.conf entry\0\0";

    fn login() -> PostgresLogin {
        PostgresLogin::plain("postgres", "postgres").with_password("secret")
    }

    #[tokio::test]
    async fn each_answer_of_a_port_is_recognised() {
        let answers = |words: &str| PortState::Answers(words.to_owned());
        for (server, expected) in [
            (fakes::refuses(), PortState::Refused),
            (fakes::resets(), PortState::Reset),
            (fakes::hangs(), PortState::TimesOut),
            (fakes::says(b"R\0\0\0\x0c\0\0\0\x05salt"), PortState::Accepts),
            (fakes::says(b"R\0\0\0\x08\0\0\0\0"), PortState::Accepts),
            (fakes::says(ONLY_WITH_TLS), PortState::Accepts),
            (fakes::says(STARTING_UP), answers("the database system is starting up")),
            (fakes::says(b"HTTP/1.0 400 Bad Request\r\n\r\n"), answers("something that is not PostgreSQL")),
            (fakes::says(b""), answers("closed the connection without an answer")),
        ] {
            assert_eq!(look(server.address, &login()).await.unwrap().0, expected);
        }
    }

    #[tokio::test]
    async fn a_port_does_not_time_out_because_the_agent_stalls() {
        let (server, login) = (fakes::says(b"R\0\0\0\x08\0\0\0\0"), login());
        let stall = async { std::thread::sleep(ANSWER_TIMEOUT + ANSWER_TIMEOUT / 2) };
        let (seen, ()) = tokio::join!(biased; look(server.address, &login), stall);
        assert_eq!(seen.unwrap().0, PortState::Accepts);
    }
}
