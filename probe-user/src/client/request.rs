//! Names and compares requests by their first words. That works for most protocols, also for binary ones.

use std::hash::{DefaultHasher, Hash, Hasher};

use super::tls;
use netsplit_base::visible::in_short;

const LONGEST_NAME: usize = 60;

/// A longer word with a digit can be a secret.
const LONGEST_ID: usize = 15;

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
        match without_tokens(&self.words().join(" ")) {
            words if !words.contains(char::is_alphanumeric) => format!("a request of {} bytes", self.0.len()),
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

    /// Returns a number that is the same for a request and its copy. A retry by HTTP often has other headers.
    pub(super) fn digest(self) -> u64 {
        hash(self.content())
    }

    /// Returns a number that is the same for requests which differ only in numbers and ids.
    pub(super) fn outline(self) -> u64 {
        if self.names().is_empty() {
            return hash(self.name());
        }
        hash(
            self.content()
                .into_iter()
                .flat_map(texts)
                .filter(|text| has_word(text))
                .flat_map(names_in)
                .collect::<Vec<_>>(),
        )
    }

    /// Returns its parts without the headers of HTTP and PostgreSQL. In the latter, the length can look like a letter.
    fn content(self) -> Vec<&'b [u8]> {
        match (self.line_of_http().zip(end_of_headers(self.0)), self.0) {
            (Some((line, end)), all) => vec![line.as_bytes(), &all[end..]],
            (None, [b'A'..=b'Z', 0, 0, _, _, body @ ..] | body) => vec![body],
        }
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
        let first = self.words().first().map_or_default(|word| word.to_ascii_lowercase());
        self.0.is_empty()
            || is_of_postgres
            || is_of_mysql
            || LOGINS.contains(&first.as_str())
            || is_redis(self.0) && PREPARATIONS_OF_REDIS.contains(&first.as_str())
    }

    /// Returns the parts of its words that are no numbers or ids.
    pub(super) fn names(self) -> Vec<&'b str> {
        self.words().into_iter().flat_map(names_in).collect()
    }

    /// Returns so few words that values rarely are among them.
    fn words(self) -> Vec<&'b str> {
        if self.is_encrypted() {
            return Vec::new();
        }
        if let Some(line) = self.line_of_http() {
            return line.split([' ', '?']).take(2).collect();
        }
        let texts = self.content().into_iter().flat_map(texts);
        if is_redis(self.0) {
            return texts.filter(|line| !line.is_empty() && !line.starts_with(['*', '$'])).take(2).collect();
        }
        let words = texts
            .filter(|text| has_word(text))
            .flat_map(|text| text.split([' ', ',']))
            .filter(|word| !word.is_empty());
        words.take_while(|word| !word.contains('\'')).take(3).collect()
    }

    fn line_of_http(self) -> Option<&'b str> {
        let line = str::from_utf8(self.0.split(|byte| *byte == b'\r').next()?).ok()?;
        line.contains(" HTTP/1.").then_some(line)
    }
}

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

fn texts(bytes: &[u8]) -> impl Iterator<Item = &str> {
    bytes.split(|byte| !(b' '..=b'~').contains(byte)).flat_map(str::from_utf8)
}

fn has_word(text: &str) -> bool {
    text.as_bytes().windows(3).any(|letters| letters.iter().all(u8::is_ascii_alphabetic))
}

fn has_digit(text: &str) -> bool {
    text.bytes().any(|byte| byte.is_ascii_digit())
}

fn names_in(text: &str) -> impl Iterator<Item = &str> {
    let parts = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '-');
    parts.filter(|part| !part.is_empty() && !has_digit(part))
}

fn without_tokens(text: &str) -> String {
    let tokens = text.split([' ', '/']).filter(|part| part.len() > LONGEST_ID && has_digit(part));
    tokens.fold(text.to_owned(), |text, token| text.replace(token, "…"))
}

/// Returns the length of the head of a message of HTTP/1.
pub(super) fn end_of_headers(bytes: &[u8]) -> Option<usize> {
    bytes.windows(4).position(|four| four == b"\r\n\r\n").map(|start| start + 4)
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
        let rows: [(&[u8], &str); 12] = [
            (b"GET /bot123:SEKRETtoken/send HTTP/1.1\r\n\r\n", "«GET /…/send»"),
            (b"POST /pay?token=secret HTTP/1.1\r\nAuthorization: secret\r\n\r\n", "«POST /pay»"),
            (
                b"*2\r\n$4\r\nAUTH\r\n$6\r\nsecret\r\n*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$6\r\nsecret\r\n",
                "«SET k»",
            ),
            (b"Q\0\0\0ainsert into t(a) values ('secret')\0", "«insert into t(a)»"),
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
