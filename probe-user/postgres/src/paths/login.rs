//! A login at PostgreSQL or a pooler: until the server asks for the password, or to its end.

use std::io;

use bytes::BytesMut;
use postgres_protocol::message::frontend;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio_postgres::{Config, NoTls, SimpleQueryMessage, config::SslMode};

use super::{
    handshake::{LONGEST_ANSWER, denied},
    server::START_TIME,
};
use crate::access::Stream;
use netsplit_model::{
    causes::in_a_line,
    paths::{ClientLogin, HbaLogin, Outcome, Password},
};

const APPLICATION: &str = "netsplit-paths";

/// The spaces that make a login larger than a jumbo frame. PostgreSQL accepts 10,000 bytes.
const PADDING: usize = 9200;

/// The classes of SQLSTATE for a login, a database and a privilege.
const REFUSALS: [&str; 3] = ["28", "3D", "42"];

/// pgbouncer gives this code to each of its own errors.
const OF_POOLER: &str = "08P01";

/// PostgreSQL applies `pg_hba.conf` before it asks for a password. It logs nothing if the client leaves then, as psql does before its prompt.
pub(super) async fn begin(
    stream: &mut Box<dyn Stream>,
    login: &HbaLogin,
    is_large: bool,
) -> io::Result<Outcome> {
    let padding = " ".repeat(PADDING);
    let mut parameters = vec![("user", login.user.as_str()), ("application_name", APPLICATION)];
    match &login.database {
        Some(database) => parameters.push(("database", database)),
        None => parameters.push(("replication", "true")),
    }
    if is_large {
        parameters.push(("options", &padding));
    }
    let mut message = BytesMut::new();
    frontend::startup_message(parameters, &mut message)?;
    stream.write_all_buf(&mut message).await?;
    stream.flush().await?;
    loop {
        let (kind, length) = (stream.read_u8().await?, stream.read_u32().await?);
        if !(4..LONGEST_ANSWER).contains(&length) {
            return Ok(denied("the server does not answer as PostgreSQL does"));
        }
        let mut body = vec![0; length as usize - 4];
        stream.read_exact(&mut body).await?;
        match kind {
            b'E' => return Ok(refusal(&body)),
            b'R' if body != [0; 4] => return Ok(Outcome::Open),
            // The login has needed no password.
            b'Z' => {
                frontend::terminate(&mut message);
                return stream.write_all(&message).await.map(|()| Outcome::Open);
            }
            _ => {}
        }
    }
}

/// Reads an `ErrorResponse`. A server that starts, stops or is full refuses everyone, and has not read `pg_hba.conf` then.
fn refusal(body: &[u8]) -> Outcome {
    let body = String::from_utf8_lossy(body);
    let field = |kind: char| body.split('\0').find_map(|field| field.strip_prefix(kind)).unwrap_or_default();
    let words = format!("PostgreSQL says: {}", field('M'));
    if REFUSALS.iter().any(|class| field('C').starts_with(class)) {
        Outcome::Denied(words)
    } else {
        Outcome::Unknown(words)
    }
}

/// Logs in, and asks which server has answered. A pooler may connect to PostgreSQL only for that query.
pub(super) async fn complete(
    stream: Box<dyn Stream>,
    login: &ClientLogin,
    password: Option<&Password>,
) -> Outcome {
    let mut config = Config::new();
    // The stream has its TLS already.
    config.user(&login.user).dbname(&login.database).application_name(APPLICATION).ssl_mode(SslMode::Disable);
    if let Some(Password(password)) = password {
        config.password(password);
    }
    let (client, connection) = match config.connect_raw(stream, NoTls).await {
        Ok(connected) => connected,
        Err(error) => return failure(&error),
    };
    // The connection says goodbye and ends when its client is dropped.
    let query = format!("SELECT {START_TIME}, current_setting('default_transaction_read_only')");
    let ask = async move { client.simple_query(&query).await };
    match tokio::join!(ask, connection) {
        (Ok(messages), _) => {
            let row = messages.iter().find_map(|message| match message {
                SimpleQueryMessage::Row(row) => Some(row),
                _ => None,
            });
            let column =
                |place: usize| row.and_then(|row| row.try_get(place).ok().flatten()).unwrap_or_default();
            Outcome::Arrived { start_time: column(0).to_owned(), is_read_only: column(1) == "on" }
        }
        (Err(_), Err(error)) | (Err(error), Ok(())) => failure(&error),
    }
}

fn failure(error: &tokio_postgres::Error) -> Outcome {
    let Some(said) = error.as_db_error() else {
        let is_of_the_socket =
            std::error::Error::source(error).is_some_and(<dyn std::error::Error>::is::<io::Error>);
        if error.is_closed() || is_of_the_socket {
            return Outcome::Closed;
        }
        return Outcome::Unknown(format!("netsplit cannot complete the login: {}", in_a_line(error)));
    };
    let code = said.code().code();
    // That function refuses by `pg_hba.conf`, before the server has asked for a password.
    if said.routine() == Some("ClientAuthentication") {
        Outcome::Denied(format!("PostgreSQL says: {}", said.message()))
    } else if code == OF_POOLER || REFUSALS.iter().any(|class| code.starts_with(class)) {
        Outcome::LoginFailed(said.message().to_owned())
    } else {
        Outcome::Unknown(format!("the server says: {}", said.message()))
    }
}
