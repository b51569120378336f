//! Keeps a command from repeating a password that a server has refused. LDAP, PAM and some extensions lock an account after a few failures.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{Mutex, OnceLock},
};

use tokio_postgres::error::SqlState;

use crate::access::{ConnectError, Connected, PostgresLogin};
use netsplit_base::threads::lock;
use netsplit_protocol::paths::Fingerprint;

static OF_THIS_COMMAND: OnceLock<Logins> = OnceLock::new();

/// Makes this process try each refused password only once. A program calls it if its process serves one command.
pub fn remember_refused_logins() {
    OF_THIS_COMMAND.get_or_init(Logins::default);
}

/// Logs in by `attempt`, unless its password has been refused before.
pub(super) async fn unless_refused(
    server: Place,
    login: &PostgresLogin,
    attempt: impl Future<Output = Result<Connected, ConnectError>>,
) -> Result<Connected, ConnectError> {
    match OF_THIS_COMMAND.get() {
        Some(logins) => logins.log_in(server, login, attempt).await,
        None => attempt.await,
    }
}

/// Where a server listens.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Place {
    Network(SocketAddr),
    /// A server seldom asks for the password there, so a login there does not show that it is right.
    Socket(String),
}

#[derive(Default)]
struct Logins(Mutex<BTreeMap<Login, Answer>>);

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Login {
    server: Place,
    user: Option<String>,
    database: Option<String>,
    password: Option<Fingerprint>,
}

/// A server's answer to a login.
enum Answer {
    /// The password was right. A later refusal can be an effect of the test, and a run must see it end.
    Accepted,
    Refused {
        words: String,
        /// Whether PostgreSQL itself has refused it over the network. All nodes have the same roles, but a pooler has users of its own.
        is_for_all_nodes: bool,
    },
}

impl Logins {
    async fn log_in(
        &self,
        server: Place,
        tried: &PostgresLogin,
        attempt: impl Future<Output = Result<Connected, ConnectError>>,
    ) -> Result<Connected, ConnectError> {
        let login = Login {
            server,
            user: tried.user().map(str::to_owned),
            database: tried.database().map(str::to_owned),
            password: tried.has_password().then(|| tried.password_fingerprint()),
        };
        if let Some(words) = self.earlier_refusal(&login) {
            return Err(ConnectError::RefusedBefore(words));
        }
        let connected = attempt.await;
        match &connected {
            Ok(_) => drop(lock(&self.0).insert(login, Answer::Accepted)),
            Err(error) => {
                if let Some(words) = refusal_of_password(error).filter(|_| login.password.is_some()) {
                    let is_by_postgres = error.as_db_error().is_some_and(|said| said.routine().is_some());
                    let is_for_all_nodes = is_by_postgres && login.is_over_network();
                    let refused = Answer::Refused { words: words.to_owned(), is_for_all_nodes };
                    lock(&self.0).entry(login).or_insert(refused);
                }
            }
        }
        connected
    }

    /// Returns `None` if the password is known to be right. A fault can make a server refuse it, such as a cut of LDAP.
    fn earlier_refusal(&self, login: &Login) -> Option<String> {
        let mut refusal = None;
        for (earlier, answer) in &*lock(&self.0) {
            if (&earlier.user, &earlier.password) != (&login.user, &login.password) {
                continue;
            }
            match answer {
                Answer::Accepted if earlier.is_over_network() => return None,
                Answer::Refused { words, is_for_all_nodes }
                    if earlier == login || (*is_for_all_nodes && login.is_over_network()) =>
                {
                    refusal = Some(words.clone());
                }
                Answer::Accepted | Answer::Refused { .. } => {}
            }
        }
        refusal
    }
}

impl Login {
    fn is_over_network(&self) -> bool {
        matches!(self.server, Place::Network(_))
    }
}

/// Returns the server's words if it has surely refused the password. A pooler has the same code for the errors of a failover.
fn refusal_of_password(error: &ConnectError) -> Option<&str> {
    let said = error.as_db_error()?;
    let is_refusal = match said.routine() {
        Some(_) => error.is_failed_login(),
        None => {
            *said.code() == SqlState::INVALID_PASSWORD || said.message().ends_with("authentication failed")
        }
    };
    is_refusal.then(|| said.message())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        access::connect,
        observe::fakes::{self, LOGGED_IN, STARTING_UP},
    };

    const WRONG_PASSWORD: &[u8] = b"E\0\0\0\x17SFATAL\0C28P01\0Mno\0\0";
    const BY_POSTGRES: &[u8] = b"E\0\0\0\x24SFATAL\0C28P01\0Mno\0Rauth_failed\0\0";
    const POOLER_WITHOUT_SERVER: &[u8] = b"E\0\0\0\x17SFATAL\0C08P01\0Mno\0\0";

    /// Returns whether netsplit has contacted the server, which gives this answer.
    async fn is_tried(logins: &Logins, server: Place, password: &str, answer: &'static [u8]) -> bool {
        let login = PostgresLogin::plain("app", "shop").with_password(password);
        let fake = fakes::says(answer);
        let attempt = connect(&login, fake.address.into());
        !matches!(logins.log_in(server, &login, attempt).await, Err(ConnectError::RefusedBefore(_)))
    }

    #[tokio::test]
    async fn only_a_password_that_no_server_has_accepted_is_not_repeated() {
        let logins = Logins::default();
        let db = |last| Place::Network(([192, 0, 2, last], 5432).into());
        for (step, (server, password, answer, expected)) in [
            (Place::Socket("/run/db1".to_owned()), "wrong", LOGGED_IN, true),
            (db(1), "wrong", STARTING_UP, true),
            (db(1), "wrong", POOLER_WITHOUT_SERVER, true),
            (db(1), "wrong", WRONG_PASSWORD, true),
            (db(1), "wrong", WRONG_PASSWORD, false),
            (db(2), "wrong", BY_POSTGRES, true),
            (db(3), "wrong", BY_POSTGRES, false),
            (db(1), "right", LOGGED_IN, true),
            (db(2), "right", BY_POSTGRES, true),
            (db(2), "right", LOGGED_IN, true),
        ]
        .into_iter()
        .enumerate()
        {
            assert_eq!(is_tried(&logins, server, password, answer).await, expected, "{step}");
        }
    }
}
