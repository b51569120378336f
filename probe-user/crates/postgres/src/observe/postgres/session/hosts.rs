//! Chooses the server of a session among the hosts of a connection string.

use std::{io, time::Duration};

use tokio_postgres::error::SqlState;

use super::{OpenError, Place, PostgresSession, StatementError, unless_refused};
use crate::access::{CONNECT, ConnectError, Destination, PostgresLogin, Server, connect};
use netsplit_node::observe::timeout;
use netsplit_spec::libpq::{Host, SessionKind};

/// Why one address gave no session.
struct Miss {
    error: OpenError,
    then: Then,
}

/// What libpq does after a miss.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Then {
    /// The connection did not open, or the time has run out.
    NextAddress,
    /// The server is of the wrong kind, or is starting. libpq takes all addresses of a host for one server.
    NextHost,
    /// The server has refused the client, or has closed the connection. So the next host gets no password.
    GivesUp,
}

impl From<ConnectError> for Miss {
    fn from(error: ConnectError) -> Self {
        let then = match error {
            ConnectError::Socket(_) => Then::NextAddress,
            _ if error.code() == Some(&SqlState::CANNOT_CONNECT_NOW) => Then::NextHost,
            _ => Then::GivesUp,
        };
        Self { error: error.into(), then }
    }
}

impl PostgresSession {
    /// Connects over the network and logs in. As libpq does, it tries each address of each host in turn, and each of them may take
    /// the whole `connect_timeout`, login included. Returns the last error, or a refused login if there was one: if a standby accepts the
    /// login later, its error only says that it is no primary.
    pub(crate) async fn open_to(to: &Destination) -> Result<Self, OpenError> {
        let limit = to.patience.map_or(CONNECT, |patience| patience.0.unwrap_or(Duration::MAX));
        let (mut no_login, mut other) = (None, None);
        let mut failed = |error| match error {
            OpenError::NoLogin(words) => no_login = Some(words),
            // The host that netsplit could not try may be the primary.
            _ if matches!(other, Some(OpenError::Own(_))) => {}
            error => other = Some(error),
        };
        let rounds: &[_] = match to.wanted {
            SessionKind::PreferStandby => &[SessionKind::Standby, SessionKind::Any],
            wanted => &[wanted],
        };
        let hosts = to.each_host();
        'all: for &wanted in rounds {
            for (host, login) in &hosts {
                let servers = servers_of(to, host, limit).await.map_err(&mut failed).unwrap_or_default();
                for server in servers {
                    let Miss { error, then } =
                        match timeout(limit, Self::open_one(login, server, wanted)).await {
                            Ok(Ok(session)) => return Ok(session),
                            Ok(Err(miss)) => miss,
                            Err(_) => Miss { error: OpenError::late(), then: Then::NextAddress },
                        };
                    failed(error);
                    match then {
                        Then::NextHost => break,
                        Then::GivesUp if !to.tries_all_hosts => break 'all,
                        Then::NextAddress | Then::GivesUp => {}
                    }
                }
            }
        }
        Err(match (no_login, other) {
            (Some(words), None) => OpenError::NoLogin(words),
            (Some(words), Some(_)) => OpenError::NoLoginYet(words),
            (None, other) => other.unwrap_or_else(|| OpenError::Down("no host is named".to_owned())),
        })
    }

    async fn open_one(login: &PostgresLogin, server: Server, wanted: SessionKind) -> Result<Self, Miss> {
        let place = match &server {
            Server::Tcp { address, .. } => Place::Network(*address),
            Server::Unix(path) => Place::Socket(path.clone()),
            Server::Opened { name, .. } => Place::Socket(name.clone().unwrap_or_default()),
        };
        let session = Self::new(unless_refused(place, login, connect(login, server)).await?);
        let why = match session.why_not(wanted).await {
            Ok(None) => return Ok(session),
            Ok(Some(why)) => why.to_owned(),
            Err(StatementError::Refused(_, why)) => why,
            Err(StatementError::Lost(why)) => {
                return Err(Miss { error: OpenError::Down(why), then: Then::GivesUp });
            }
        };
        // A server with TLS logs an error if a client leaves without a word.
        session.close();
        Err(Miss { error: OpenError::Down(why), then: Then::NextHost })
    }

    /// Returns why the server is not of the wanted kind. As libpq does, it asks only a server that has reported no role.
    async fn why_not(&self, wanted: SessionKind) -> Result<Option<&'static str>, StatementError> {
        let reported = self.reported;
        let is_read_only = async || match reported.is_read_only {
            Some(is_read_only) => Ok(is_read_only),
            None => self.is_writable().await.map(|is_writable| !is_writable),
        };
        let is_standby = async || match reported.is_standby {
            Some(is_standby) => Ok(is_standby),
            None => self.is_standby().await,
        };
        Ok(match wanted {
            SessionKind::Any | SessionKind::PreferStandby => None,
            SessionKind::ReadWrite => {
                is_read_only().await?.then_some("the host reports that it is read-only")
            }
            SessionKind::ReadOnly => (!is_read_only().await?).then_some("database is not read only"),
            SessionKind::Primary => is_standby().await?.then_some("the host reports that it is a standby"),
            SessionKind::Standby => (!is_standby().await?).then_some("the server is no standby"),
        })
    }

    async fn is_standby(&self) -> Result<bool, StatementError> {
        let rows = self.run("SELECT pg_catalog.pg_is_in_recovery()").await?;
        Ok(rows.first().and_then(|row| row.get(0)) == Some("t"))
    }
}

async fn servers_of(to: &Destination, host: &Host, limit: Duration) -> Result<Vec<Server>, OpenError> {
    let found =
        timeout(limit, to.servers_of(host)).await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
    found.map_err(|error| OpenError::NoAddress(format!("the host's name is not resolved: {error}")))
}

#[cfg(test)]
mod tests {
    use std::{
        collections::BTreeSet,
        io::{Read, Write},
        net::{TcpListener, TcpStream},
        thread,
    };

    use super::*;
    use crate::{
        access::Access,
        observe::fakes::{self, LOGGED_IN},
    };

    fn message(kind: u8, body: &[u8]) -> Vec<u8> {
        [&[kind], &u32::try_from(body.len() + 4).unwrap().to_be_bytes()[..], body].concat()
    }

    /// Answers whether it is in recovery, whether it is read-only, and every other query with its name.
    fn serve(mut stream: TcpStream, name: &str) -> io::Result<()> {
        let mut request = [0; 4096];
        let _ = stream.read(&mut request)?;
        stream.write_all(LOGGED_IN)?;
        while let (read @ 1.., b'Q') = (stream.read(&mut request)?, request[0]) {
            let value = match (String::from_utf8_lossy(&request[..read]), name) {
                (query, "standby") if query.contains("recovery") => "t",
                (query, _) if query.contains("recovery") => "f",
                (query, "primary") if query.contains("read_only") => "off",
                (query, _) if query.contains("read_only") => "on",
                _ => name,
            };
            let row = [b"\0\x01", &u32::try_from(value.len()).unwrap().to_be_bytes()[..], value.as_bytes()];
            let columns = message(b'T', &[&b"\0\x01a\0"[..], &[0; 18]].concat());
            let end = [message(b'C', b"SELECT 1\0"), message(b'Z', b"I")];
            stream.write_all(&[columns, message(b'D', &row.concat()), end.concat()].concat())?;
        }
        Ok(())
    }

    /// Starts a `primary`, a `standby`, or a `frozen` primary whose transactions are read-only. Returns the port.
    fn server(name: &'static str) -> u16 {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        thread::spawn(move || {
            for stream in listener.incoming() {
                thread::spawn(move || serve(stream?, name));
            }
        });
        port
    }

    /// Returns the name of the server that a client reaches, or its error.
    async fn reached(ports: &[u16], settings: &str) -> String {
        let hosts = vec!["127.0.0.1"; ports.len()].join(",");
        let ports = ports.iter().map(u16::to_string).collect::<Vec<_>>().join(",");
        let text = format!(
            "host={hosts} port={ports} user=app password=x sslmode=disable connect_timeout=60 {settings}"
        );
        match PostgresSession::open_to(&Access::default().client(&text).unwrap().0).await {
            Ok(session) => session.run("name").await.unwrap()[0].get(0).unwrap().to_owned(),
            Err(error) => error.into(),
        }
    }

    #[tokio::test]
    async fn each_value_of_target_session_attrs_finds_its_server() {
        let [primary, standby, frozen] = ["primary", "standby", "frozen"].map(server);
        for (wanted, ports, expected) in [
            ("any", &[standby, primary][..], "standby"),
            ("read-write", &[standby, frozen, primary], "primary"),
            ("read-write", &[frozen], "the host reports that it is read-only"),
            ("primary", &[standby, frozen, primary], "frozen"),
            ("primary", &[standby], "the host reports that it is a standby"),
            ("read-only", &[primary, frozen, standby], "frozen"),
            ("read-only", &[primary], "database is not read only"),
            ("standby", &[primary, frozen, standby], "standby"),
            ("standby", &[primary, frozen], "the server is no standby"),
            ("prefer-standby", &[primary, frozen, standby], "standby"),
            ("prefer-standby", &[primary, frozen], "primary"),
        ] {
            assert_eq!(reached(ports, &format!("target_session_attrs={wanted}")).await, expected, "{wanted}");
        }
    }

    #[tokio::test]
    async fn the_role_that_a_host_reports_at_the_login_counts() {
        let reports = |role: &str| {
            let status =
                ["default_transaction_read_only\0off\0".to_owned(), format!("in_hot_standby\0{role}\0")];
            let [first, second] = status.map(|text| message(b'S', text.as_bytes()));
            // It answers no query.
            fakes::says([&LOGGED_IN[..9], &first, &second, &LOGGED_IN[9..]].concat().leak())
        };
        let opened = async |role| {
            let host = reports(role);
            let text = format!(
                "host=127.0.0.1 port={} user=app sslmode=disable target_session_attrs=read-write",
                host.address.port()
            );
            PostgresSession::open_to(&Access::default().client(&text).unwrap().0)
                .await
                .map(drop)
                .map_err(String::from)
        };
        assert_eq!(opened("off").await, Ok(()));
        assert_eq!(opened("on").await, Err("the host reports that it is read-only".to_owned()));
    }

    #[tokio::test]
    async fn a_client_goes_on_only_after_a_host_that_is_down_or_starts() {
        const REFUSES_LOGIN: &[u8] = b"E\0\0\0\x17SFATAL\0C28000\0Mno\0\0";
        let primary = server("primary");
        for (first, goes_on) in [
            (fakes::refuses(), true),
            (fakes::says(fakes::STARTING_UP), true),
            (fakes::says(REFUSES_LOGIN), false),
            (fakes::says(b""), false),
        ] {
            assert_eq!(reached(&[first.address.port(), primary], "").await == "primary", goes_on);
        }
    }

    #[tokio::test]
    async fn each_connection_of_a_balanced_client_draws_its_order() {
        let ports = ["primary", "standby"].map(server);
        for (order, expected) in [("disable", 1), ("random", 2)] {
            let mut seen = BTreeSet::new();
            for _ in 0..40 {
                seen.insert(reached(&ports, &format!("load_balance_hosts={order}")).await);
            }
            assert_eq!(seen.len(), expected, "{order}: {seen:?}");
        }
    }

    #[tokio::test]
    async fn a_connect_timeout_of_0_waits_longer_than_the_default() {
        let slow = fakes::says_late(&[2500], LOGGED_IN);
        let text = format!(
            "host=127.0.0.1 port={} user=app password=x sslmode=disable connect_timeout=0",
            slow.address.port()
        );
        let (to, _) = Access::default().client(&text).unwrap();
        assert_eq!(PostgresSession::open_to(&to).await.err(), None);
    }
}
