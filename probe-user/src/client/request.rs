//! Names and compares requests by their first words. That works for most protocols, also for binary ones.

use super::tls;
use netsplit_model::visible::in_short;

const LONGEST_NAME: usize = 60;

/// The first words of logins. Each new connection repeats its login, and that can hold a password.
const LOGINS: [&str; 13] = [
    "amqp",
    "auth",
    "connect",
    "ehlo",
    "helo",
    "ismaster",
    "login",
    "mqtt",
    "pass",
    "saslcontinue",
    "saslstart",
    "starttls",
    "user",
];

/// The commands of Redis that only prepare others.
const PREPARATIONS_OF_REDIS: [&str; 8] =
    ["asking", "client", "command", "hello", "info", "multi", "readonly", "select"];

/// The [`Request::family`] of everything under TLS.
pub(super) const ENCRYPTED: &str = "(TLS)";

#[derive(Clone, Copy, Debug)]
pub(super) struct Request<'b>(pub(super) &'b [u8]);

impl<'b> Request<'b> {
    /// Returns the requests of one turn, without logins.
    pub(super) fn all_in(turn: &'b [u8]) -> Vec<Self> {
        let parts = if is_redis(turn) {
            commands_of_redis(turn)
        } else {
            payloads_of_http2(turn).unwrap_or_else(|| vec![turn])
        };
        parts.into_iter().map(Self).filter(|request| !request.is_login()).collect()
    }

    pub(super) fn is_encrypted(self) -> bool {
        tls::is_tls(self.0)
    }

    /// Returns its name for people, such as `«POST /orders»`.
    pub(super) fn name(self) -> String {
        if let Some(length) = tls::data_length(self.0) {
            return format!("an encrypted request of {length} bytes");
        }
        match self.words().join(" ") {
            words if words.is_empty() => format!("a request of {} bytes", self.0.len()),
            words => format!("«{}»", in_short(&words, LONGEST_NAME)),
        }
    }

    /// Returns a text that is the same for requests which differ only in their values.
    pub(super) fn shape(self) -> String {
        let names = self.names();
        if names.is_empty() { self.name() } else { names.join(" ") }
    }

    /// Returns a text that is the same for requests to one service, such as `GET orders` or `INCR`.
    pub(super) fn family(self) -> String {
        if self.is_encrypted() {
            return ENCRYPTED.to_owned();
        }
        let mut names = self.names();
        names.truncate(if self.line_of_http().is_some() { 3 } else { 1 });
        if names.is_empty() { self.name() } else { names.join(" ") }
    }

    fn is_login(self) -> bool {
        if self.is_encrypted() {
            return tls::data_length(self.0).is_none();
        }
        let is_of_postgres = matches!(
            self.0,
            [b'p', 0, 0, ..] | [0, 0, _, _, 0, 3, 0, 0..=2, b'a'..=b'z', ..] | [0, 0, 0, _, 4, 210, ..]
        );
        // The packets of a command have the number 0.
        let is_of_mysql = matches!(self.0, [_, _, 0, 1 | 3 | 5, ..] if self.0[0] != 0);
        let first = self.words().first().map(|word| word.to_ascii_lowercase()).unwrap_or_default();
        self.0.is_empty()
            || is_of_postgres
            || is_of_mysql
            || LOGINS.contains(&first.as_str())
            || is_redis(self.0) && PREPARATIONS_OF_REDIS.contains(&first.as_str())
    }

    /// Returns the parts of its words that are no numbers or ids.
    fn names(self) -> Vec<&'b str> {
        let parts =
            self.words().into_iter().flat_map(|word| word.split(|it: char| !it.is_ascii_alphanumeric()));
        parts.filter(|part| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_alphabetic())).collect()
    }

    /// Returns so few words that values rarely are among them.
    fn words(self) -> Vec<&'b str> {
        if self.is_encrypted() {
            return Vec::new();
        }
        if let Some(line) = self.line_of_http() {
            return line.split([' ', '?']).take(2).collect();
        }
        // In PostgreSQL's header, the length can look like a letter.
        let body = match self.0 {
            [b'A'..=b'Z', 0, 0, _, _, body @ ..] | body => body,
        };
        let texts = body.split(|byte| !(b' '..=b'~').contains(byte)).flat_map(str::from_utf8);
        if is_redis(self.0) {
            return texts.filter(|line| !line.is_empty() && !line.starts_with(['*', '$'])).take(2).collect();
        }
        let has_word =
            |text: &&str| text.as_bytes().windows(3).any(|it| it.iter().all(u8::is_ascii_alphabetic));
        let words = texts.filter(has_word).flat_map(|text| text.split([' ', ',', '(']));
        words.filter(|word| !word.is_empty()).take(3).collect()
    }

    fn line_of_http(self) -> Option<&'b str> {
        let line = str::from_utf8(self.0.split(|byte| *byte == b'\r').next()?).ok()?;
        line.contains(" HTTP/1.").then_some(line)
    }
}

fn is_redis(bytes: &[u8]) -> bool {
    matches!(bytes, [b'*', b'1'..=b'9', ..])
}

fn commands_of_redis(mut bytes: &[u8]) -> Vec<&[u8]> {
    let mut commands = Vec::new();
    while let Some(end) = bytes.windows(3).position(|it| it[0] == b'\n' && is_redis(&it[1..])) {
        commands.push(&bytes[..=end]);
        bytes = &bytes[end + 1..];
    }
    commands.push(bytes);
    commands
}

/// Returns the bodies in frames of HTTP/2 (RFC 9113, 4.1), or else the headers. `None` if these are no frames.
fn payloads_of_http2(bytes: &[u8]) -> Option<Vec<&[u8]>> {
    const DATA: u8 = 0;
    const HEADERS: u8 = 1;
    let mut bytes = bytes.strip_prefix(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").unwrap_or(bytes);
    let (mut bodies, mut headers) = (Vec::new(), Vec::new());
    while let [0, high, low, kind @ 0..=9, _, 0, _, _, _, rest @ ..] = bytes {
        let (payload, rest) = rest.split_at_checked(u16::from_be_bytes([*high, *low]).into())?;
        match *kind {
            DATA if !payload.is_empty() => bodies.push(payload),
            HEADERS => headers.push(payload),
            _ => {}
        }
        bytes = rest;
    }
    bytes.is_empty().then_some(if bodies.is_empty() { headers } else { bodies })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_the_first_words_and_no_login() {
        let rows: [(&[u8], &str); 11] = [
            (b"POST /pay?token=secret HTTP/1.1\r\nAuthorization: secret\r\n\r\n", "«POST /pay»"),
            (
                b"*2\r\n$4\r\nAUTH\r\n$6\r\nsecret\r\n*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$6\r\nsecret\r\n",
                "«SET k»",
            ),
            (b"Q\0\0\0ainsert into t(a) values ('secret')\0", "«insert into t»"),
            (b"\x09\0\0\0\x03select 1", "«select 1»"),
            (b"\0\0\x01\x01\x04\0\0\0\x01\x83\0\0\x03\0\x01\0\0\0\x01pay", "«pay»"),
            (b"\x01\x02", "a request of 2 bytes"),
            (&tls::record(tls::DATA, 40), "an encrypted request of 40 bytes"),
            (&tls::record(tls::HANDSHAKE, 40), ""),
            (b"p\0\0\0\x0bsecret\0", ""),
            (b"PASS secret\r\n", ""),
            (b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0", ""),
        ];
        for (turn, name) in rows {
            assert_eq!(Request::all_in(turn).into_iter().map(Request::name).collect::<String>(), name);
        }
    }
}
