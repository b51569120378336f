//! Reads the URL of an HTTP endpoint, such as `https://me:secret@db1:8008/patroni`. All parts except the host are optional.
//!
//! Each part stays as it was written, because netsplit shows it and compares it with other texts. [`Url`] cannot give that: it hides
//! `:80`, turns `DB1` into `db1`, encodes passwords, and takes the host of `db1:8008` for a scheme. So this module finds the parts, and
//! the crate `url` makes the URL for a request.
//!
//! PostgreSQL's URLs have other rules, and [`crate::libpq`] reads them.

use std::net::{IpAddr, SocketAddr};

use url::{ParseError, Url};

/// The parts of an endpoint, as they were written. It has no `Debug`, because the login can contain a password.
#[derive(Clone, Copy)]
pub struct HttpEndpoint<'t> {
    text: &'t str,
    /// The text before `://`.
    pub scheme: Option<&'t str>,
    /// `USER` or `USER:PASSWORD`. An escape such as `%40` is not decoded.
    pub login: Option<&'t str>,
    /// `HOST` or `HOST:PORT`.
    pub host_and_port: &'t str,
    /// A name or an address. An IPv6 address keeps its brackets.
    pub host: &'t str,
    /// The text after the host's `:`. It need not be a number.
    pub port: Option<&'t str>,
    /// All that follows the host and the port, with the query and the fragment.
    pub path: &'t str,
}

impl<'t> HttpEndpoint<'t> {
    /// Reads a URL to which netsplit sends requests, as an HTTP client does: the first `/`, `?` or `#` begins the path.
    ///
    /// The path can contain an `@`. The host of `http://shop:8080/users/@me` is `shop`.
    pub fn parse(text: &'t str) -> Self {
        let (scheme, rest) = split_scheme(text);
        let (authority, path) = split_path(rest, &['/', '?', '#']);
        let (login, host_and_port) = split_login(authority);
        let (host, port) = split_port(host_and_port);
        Self { text, scheme, login, host_and_port, host, port, path }
    }

    /// Reads an endpoint from the configuration or the answer of another program: the last `@` ends the login.
    ///
    /// People write passwords there without escapes, and no part of a password may be taken for a host. The host of
    /// `http://me:12/34@db1` is `db1`.
    pub fn parse_configured(text: &'t str) -> Self {
        let (scheme, rest) = split_scheme(text);
        let (login, rest) = split_login(rest);
        let (host_and_port, path) = split_path(rest, &['/']);
        let (host, port) = split_port(host_and_port);
        Self { text, scheme, login, host_and_port, host, port, path }
    }

    pub fn is_https(&self) -> bool {
        self.scheme == Some("https")
    }

    /// Returns the user and the password, if the login has both.
    pub fn user_and_password(&self) -> Option<(&'t str, &'t str)> {
        self.login?.split_once(':')
    }

    /// Returns the host's IP address. Returns `None` for a name, and if the port is no number.
    pub fn address(&self) -> Option<IpAddr> {
        if let Ok(socket) = self.host_and_port.parse::<SocketAddr>() {
            return Some(socket.ip());
        }
        self.host_and_port.trim_matches(['[', ']']).parse().ok()
    }

    /// Returns the URL for a request. The default scheme is `http`.
    pub fn to_url(&self) -> Result<Url, ParseError> {
        match self.scheme {
            Some(_) => Url::parse(self.text),
            None => Url::parse(&format!("http://{}", self.text)),
        }
    }
}

fn split_scheme(text: &str) -> (Option<&str>, &str) {
    match text.split_once("://") {
        Some((scheme, rest)) => (Some(scheme), rest),
        None => (None, text),
    }
}

/// Splits at the last `@`, because a password can contain one.
fn split_login(text: &str) -> (Option<&str>, &str) {
    match text.rsplit_once('@') {
        Some((login, rest)) => (Some(login), rest),
        None => (None, text),
    }
}

fn split_path<'t>(text: &'t str, first_characters: &[char]) -> (&'t str, &'t str) {
    text.split_at(text.find(first_characters).unwrap_or(text.len()))
}

/// Splits at the last `:`, unless it is in the brackets of an IPv6 address.
fn split_port(text: &str) -> (&str, Option<&str>) {
    match text.rsplit_once(':') {
        Some((host, port)) if !text.ends_with(']') => (host, Some(port)),
        _ => (text, None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the scheme, the login, the host, the port and the path. `-` stands for a missing part.
    fn parts(endpoint: HttpEndpoint<'_>) -> [&str; 5] {
        let HttpEndpoint { scheme, login, host, port, path, .. } = endpoint;
        [scheme.unwrap_or("-"), login.unwrap_or("-"), host, port.unwrap_or("-"), path]
    }

    #[test]
    fn each_part_stays_as_it_was_written() {
        for (text, expected) in [
            ("db1", ["-", "-", "db1", "-", ""]),
            ("db1:8008", ["-", "-", "db1", "8008", ""]),
            ("10.0.0.1:7000/stats", ["-", "-", "10.0.0.1", "7000", "/stats"]),
            ("http://db1", ["http", "-", "db1", "-", ""]),
            ("http://db1:80", ["http", "-", "db1", "80", ""]),
            ("https://db1:443/", ["https", "-", "db1", "443", "/"]),
            ("HTTP://DB1.Example/Health", ["HTTP", "-", "DB1.Example", "-", "/Health"]),
            ("http://bücher_1/a?b#c", ["http", "-", "bücher_1", "-", "/a?b#c"]),
            ("[fd00::1]", ["-", "-", "[fd00::1]", "-", ""]),
            ("http://[FD00:0::1]:2379/", ["http", "-", "[FD00:0::1]", "2379", "/"]),
            ("http://[fe80::1%2]:2379", ["http", "-", "[fe80::1%2]", "2379", ""]),
            ("fd00::1:5432", ["-", "-", "fd00::1", "5432", ""]),
            ("me@db1", ["-", "me", "db1", "-", ""]),
            ("http://me:secret@db1", ["http", "me:secret", "db1", "-", ""]),
            ("https://me:a@b:c%40%@[::1]:1/v3", ["https", "me:a@b:c%40%", "[::1]", "1", "/v3"]),
            // The caller decides what is a mistake, and says so in its own words.
            ("", ["-", "-", "", "-", ""]),
            ("unix:///run/etcd", ["unix", "-", "", "-", "/run/etcd"]),
            ("http://:80", ["http", "-", "", "80", ""]),
            ("http://db1:", ["http", "-", "db1", "", ""]),
            ("http://$HOST:99999", ["http", "-", "$HOST", "99999", ""]),
        ] {
            assert_eq!(parts(HttpEndpoint::parse(text)), expected, "{text}");
            assert_eq!(parts(HttpEndpoint::parse_configured(text)), expected, "{text}");
        }
    }

    #[test]
    fn a_configured_password_needs_no_escapes() {
        for password in ["se/c@ret", "12/34", "a#b", "a?b", "a:b", "100%", "p%40ss", ""] {
            let text = format!("https://me:{password}@db1:8008/patroni");
            let endpoint = HttpEndpoint::parse_configured(&text);
            assert_eq!(endpoint.user_and_password(), Some(("me", password)));
            assert_eq!((endpoint.host_and_port, endpoint.path), ("db1:8008", "/patroni"), "{text}");
        }
        assert_eq!(HttpEndpoint::parse_configured("https://me@db1:8008").user_and_password(), None);
    }

    #[test]
    fn the_host_is_the_one_that_gets_the_request() {
        for text in [
            "shop:8080",
            "http://shop:8080/users/@me",
            "http://shop:8080?mail=me@example.org",
            "http://shop:8080#@top",
            "https://me:p@ss@shop:8080/@me",
        ] {
            let endpoint = HttpEndpoint::parse(text);
            let url = endpoint.to_url().unwrap();
            assert_eq!(endpoint.host_and_port, "shop:8080", "{text}");
            assert_eq!((url.host_str(), url.port()), (Some("shop"), Some(8080)), "{text}");
            assert_eq!(url.scheme(), endpoint.scheme.unwrap_or("http"), "{text}");
        }
    }

    #[test]
    fn only_an_ip_address_is_an_address() {
        for (text, expected) in [
            ("10.0.0.1:8300", Some("10.0.0.1")),
            ("http://10.0.0.1/", Some("10.0.0.1")),
            ("http://[fd00::1]:2379", Some("fd00::1")),
            ("http://[fd00::1]", Some("fd00::1")),
            ("fd00::1", Some("fd00::1")),
            ("http://etcd1:2379", None),
            ("http://10.0.0.1:x", None),
        ] {
            let expected = expected.map(|address| address.parse().unwrap());
            assert_eq!(HttpEndpoint::parse(text).address(), expected, "{text}");
        }
    }
}
