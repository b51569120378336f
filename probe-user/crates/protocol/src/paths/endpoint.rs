//! A server's host and port, as a configuration names them.

use std::{
    fmt,
    net::{IpAddr, SocketAddr},
};

use serde::{Deserialize, Serialize};

use netsplit_spec::{endpoint::HttpEndpoint, libpq::Host};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Endpoint {
    /// A name, or an address without brackets.
    pub host: String,
    pub port: u16,
    /// Whether a connection begins with TLS.
    pub has_tls: bool,
}

impl Endpoint {
    pub fn new(host: impl fmt::Display, port: u16) -> Self {
        Self { host: format!("{host}"), port, has_tls: false }
    }

    /// Reads `HOST`, `HOST:PORT` or a URL. Leaves out the URL's login and path.
    pub fn parse(text: &str, usual_port: u16) -> Option<Self> {
        let url = HttpEndpoint::parse_configured(text.trim());
        let (host, port) = match url.port {
            // The end of `fd00::1` is no port.
            Some(port) if !url.host.ends_with(':') => (url.host, port.parse().ok()?),
            _ => (url.host_and_port, usual_port),
        };
        if host.is_empty() {
            return None;
        }
        Some(Self { has_tls: url.is_https(), ..Self::new(host.trim_matches(['[', ']']), port) })
    }

    /// Returns the hosts of a connection string, except Unix sockets.
    pub fn of_hosts(hosts: Vec<Host>) -> Vec<Self> {
        let endpoint = |host: Host| match host.address {
            Some(address) => Self::new(address, host.port),
            None => Self::new(host.name, host.port),
        };
        hosts.into_iter().filter(|host| !host.is_socket()).map(endpoint).collect()
    }

    /// Returns the host, unless it is a name.
    pub fn address(&self) -> Option<IpAddr> {
        self.host.parse().ok()
    }

    pub fn is_socket(&self) -> bool {
        self.host.starts_with(['/', '@'])
    }

    /// Returns whether it means the machine that connects.
    pub fn is_local(&self) -> bool {
        self.host == "localhost" || self.address().is_some_and(|ip| ip.is_loopback() || ip.is_unspecified())
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.address() {
            Some(address) => SocketAddr::new(address, self.port).fmt(f),
            None => write!(f, "{}:{}", self.host, self.port),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_and_urls_are_read() {
        for (text, read) in [
            ("db1", Some("db1:1")),
            (" db1:5433", Some("db1:5433")),
            ("https://me:se/c@ret@db1:8008/patroni", Some("db1:8008")),
            ("http://[fd00::1]:2380", Some("[fd00::1]:2380")),
            ("[fd00::1]", Some("[fd00::1]:1")),
            ("fd00::1", Some("[fd00::1]:1")),
            ("fd00::1:5432", Some("[fd00::1]:5432")),
            ("unix:///run/etcd", None),
            ("db1:x", None),
        ] {
            let endpoint = Endpoint::parse(text, 1);
            assert_eq!(endpoint.as_ref().map(ToString::to_string).as_deref(), read, "{text}");
            assert_eq!(endpoint.is_some_and(|endpoint| endpoint.has_tls), text.starts_with("https"));
        }
    }
}
