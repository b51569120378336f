//! A Patroni that does not exist, for tests.

use std::{
    io::{BufRead, BufReader, Read, Write},
    net::{SocketAddr, TcpListener},
    thread,
};

/// Starts a server that runs as long as the test. `answer` gets the method, the path and the body of each request. It returns a status,
/// such as `200 OK`, and a body.
pub(crate) fn patroni(mut answer: impl FnMut(&str) -> (&'static str, String) + Send + 'static) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let at = listener.local_addr().expect("its address");
    thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = stream.expect("a client");
            let mut reader = BufReader::new(stream.try_clone().expect("a socket"));
            let (mut length, mut head) = (0, Vec::new());
            loop {
                let mut line = String::new();
                if reader.read_line(&mut line).expect("a head") <= 2 {
                    break;
                }
                if let Some(value) = line.to_lowercase().strip_prefix("content-length:") {
                    length = value.trim().parse().expect("a number");
                }
                head.push(line);
            }
            let mut body = vec![0; length];
            reader.read_exact(&mut body).expect("a body");
            let first = head[0].rsplit_once(' ').expect("a version").0;
            let (status, words) = answer(&format!("{first} {}", String::from_utf8(body).expect("JSON")));
            write!(stream, "HTTP/1.0 {status}\r\n\r\n{words}").expect("a client that listens");
        }
    });
    at
}
