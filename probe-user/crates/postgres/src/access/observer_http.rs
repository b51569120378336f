//! Sends HTTP requests from the observers' ports, so that a cut can tell them from real traffic. `reqwest` cannot choose its own port.

use std::{io, time::Duration};

use futures_util::{StreamExt, stream::FuturesUnordered};
use hyper::{
    client::conn::http1,
    header::{ACCEPT, AUTHORIZATION, HOST, HeaderValue},
};
use hyper_util::rt::TokioIo;
use reqwest::{Body, Client, Method, RequestBuilder, Response, Url};
use tokio::net::TcpStream;

use super::{HttpAccess, Stream, as_observer, plain_socket};
use crate::tls::Tls;
use netsplit_host::lookup_host;
use netsplit_node::observe::timeout;
use netsplit_spec::cluster::Login;

/// How long one address of a name has before the next one is tried beside it (RFC 8305, section 5).
const ATTEMPT_DELAY: Duration = Duration::from_millis(250);

/// Opens a connection for each request, because a kept one would hang where a new one is refused.
#[derive(Clone, Debug)]
pub(crate) struct ObserverHttp {
    /// Only builds the requests.
    builder: Client,
    access: HttpAccess,
    /// The settings for requests by HTTPS that can hold a secret.
    for_secrets: Option<Result<Tls, String>>,
}

impl ObserverHttp {
    pub(super) fn new(access: &HttpAccess) -> reqwest::Result<Self> {
        let builder = super::http(access.tls.as_ref()).build()?;
        Ok(Self { builder, access: access.clone(), for_secrets: access.tls_for_secrets(&[]) })
    }

    /// Returns the login for the servers. With one, each request goes only to a server that may have it, because an answer can name
    /// further servers.
    pub(crate) fn login(&self) -> Option<&Login> {
        self.access.login.as_ref()
    }

    pub(crate) fn request(&self, method: Method, url: &str) -> RequestBuilder {
        self.builder.request(method, url)
    }

    pub(crate) async fn send(&self, request: RequestBuilder) -> io::Result<Response> {
        let request = request.build().map_err(io::Error::other)?;
        let url = request.url().clone();
        let has_secret = self.login().is_some() || request.headers().contains_key(AUTHORIZATION);
        let tls = self.tls_for(&url, has_secret).map_err(io::Error::other)?;
        let mut request = hyper::Request::<Body>::try_from(request).map_err(io::Error::other)?;
        request.headers_mut().insert(HOST, url.authority().parse().map_err(io::Error::other)?);
        // Only by this header does etcd know a request of its gateway. Otherwise it takes its own certificate's name for the user.
        request.headers_mut().insert(ACCEPT, HeaderValue::from_static("*/*"));
        *request.uri_mut() = url.path().parse().map_err(io::Error::other)?;
        let stream = TokioIo::new(open(&url, tls).await?);
        let (mut sender, connection) = http1::handshake(stream).await.map_err(io::Error::other)?;
        // The task ends when the answer is read or dropped.
        tokio::spawn(connection);
        let answer = sender.send_request(request).await.map_err(io::Error::other)?;
        Ok(answer.map(Body::wrap).into())
    }

    /// Returns `None` for plain HTTP.
    fn tls_for(&self, url: &Url, has_secret: bool) -> Result<Option<&Tls>, String> {
        match (url.scheme(), &self.access.tls, &self.for_secrets) {
            ("http", ..) => self.access.allow_plain().map(|()| None),
            ("https", _, Some(tls)) if has_secret => tls.as_ref().map(Some).map_err(Clone::clone),
            ("https", Some(tls), _) if !has_secret => Ok(Some(tls)),
            (scheme, ..) => Err(format!("netsplit cannot use `{scheme}` for this server")),
        }
    }
}

async fn open(url: &Url, tls: Option<&Tls>) -> io::Result<Box<dyn Stream>> {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let stream = connect(host, url.port_or_known_default().unwrap_or_default()).await?;
    stream.set_nodelay(true)?;
    match tls {
        Some(tls) => Ok(Box::new(tls.connect_to(host, stream).await?)),
        None => Ok(Box::new(stream)),
    }
}

/// Returns the first connection to any address of a host.
async fn connect(host: &str, port: u16) -> io::Result<TcpStream> {
    let mut attempts = FuturesUnordered::new();
    let mut failure = io::Error::other(format!("{host} has no address"));
    for address in lookup_host(host, port).await? {
        attempts.push(as_observer(address, move || plain_socket(address)));
        match timeout(ATTEMPT_DELAY, attempts.next()).await {
            Ok(Some(Ok(stream))) => return Ok(stream),
            Ok(Some(Err(error))) => failure = error,
            Ok(None) | Err(_) => {}
        }
    }
    while let Some(attempt) = attempts.next().await {
        match attempt {
            Ok(stream) => return Ok(stream),
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpListener,
    };

    use super::*;
    use netsplit_spec::policy::PlannedRule;

    #[tokio::test]
    async fn a_request_comes_from_a_port_of_the_observers() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let server = async {
            let (mut stream, client) = listener.accept().await.unwrap();
            let mut head = Vec::new();
            while !head.ends_with(b"\r\n\r\n") {
                head.push(stream.read_u8().await.unwrap());
            }
            stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok").await.unwrap();
            (client.port(), String::from_utf8(head).unwrap())
        };
        let http = ObserverHttp::new(&HttpAccess::default()).unwrap();
        let request = http.request(Method::GET, &format!("http://me:secret@localhost:{port}/metrics"));
        let (answer, (from, head)) = tokio::join!(http.send(request), server);
        assert_eq!(answer.unwrap().text().await.unwrap(), "ok");
        assert!(from >= PlannedRule::FIRST_OBSERVER_PORT, "{from}");
        assert!(head.starts_with("GET /metrics HTTP/1.1\r\n"), "{head}");
        assert!(head.contains(&format!("host: localhost:{port}\r\n")), "{head}");
        assert!(head.contains("accept: */*\r\n"), "{head}");
        assert!(head.contains("authorization: Basic bWU6c2VjcmV0\r\n"), "{head}");
    }
}
