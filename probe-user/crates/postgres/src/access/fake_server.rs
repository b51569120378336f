//! A PostgreSQL for tests, with TLS and without, and a server of HTTPS. Their certificate is `v1.crt` of the samples, which `root.crl` revokes.

use std::{
    collections::VecDeque,
    fs,
    io::{Read, Write},
    net::{SocketAddr, TcpListener, TcpStream},
    sync::{Arc, mpsc},
    thread,
};

use rustls::{
    ServerConfig, ServerConnection, StreamOwned,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
};

use netsplit_node::observe::crypto_provider;

pub(crate) const SAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/tls/samples");

fn with_sample() -> ServerConfig {
    let cert = CertificateDer::from_pem_slice(&fs::read(format!("{SAMPLES}/v1.crt")).unwrap()).unwrap();
    let key = PrivateKeyDer::from_pem_slice(&fs::read(format!("{SAMPLES}/ec.key")).unwrap()).unwrap();
    let both = rustls::sign::CertifiedKey::new(
        vec![cert],
        crypto_provider().key_provider.load_private_key(key).unwrap(),
    );
    let config =
        ServerConfig::builder_with_provider(crypto_provider()).with_safe_default_protocol_versions().unwrap();
    config.with_no_client_auth().with_cert_resolver(Arc::new(rustls::sign::SingleCertAndKey::from(both)))
}

/// Reads a message that has no type: the first of a connection.
fn first_message(stream: &mut impl Read) -> std::io::Result<Vec<u8>> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut body = vec![0; u32::from_be_bytes(length) as usize - 4];
    stream.read_exact(&mut body).map(|()| body)
}

/// Reports how a client has connected, and answers its login. Then reports a password or a cancel request, if one follows.
fn serve(mut stream: TcpStream, answer: &[u8], report: &mpsc::Sender<String>) -> std::io::Result<()> {
    const HANDSHAKE: u8 = 0x16;
    let mut first = [0];
    stream.peek(&mut first)?;
    let is_direct = first == [HANDSHAKE];
    if !is_direct {
        // Only the request for TLS has no more than its code.
        if first_message(&mut stream)?.len() > 4 {
            let _ = report.send("plain".to_owned());
            stream.write_all(answer)?;
            let has_password = stream.read(&mut first).is_ok_and(|read| read == 1) && first == *b"p";
            let _ = has_password.then(|| report.send("password".to_owned()));
            return Ok(());
        }
        stream.write_all(b"S")?;
    }
    let mut config = with_sample();
    config.alpn_protocols = vec![b"postgresql".to_vec()];
    let mut stream = StreamOwned::new(ServerConnection::new(Arc::new(config)).unwrap(), stream);
    let is_cancel = first_message(&mut stream)?.starts_with(&80_877_102_u32.to_be_bytes());
    let words = [
        is_direct.then(|| "direct".to_owned()),
        stream.conn.protocol_version().map(|version| format!("{version:?}")),
        stream.conn.server_name().map(str::to_owned),
        stream.conn.alpn_protocol().map(|name| String::from_utf8_lossy(name).into_owned()),
        is_cancel.then(|| "cancel".to_owned()),
    ];
    let _ = report.send(words.into_iter().flatten().collect::<Vec<_>>().join(" "));
    stream.write_all(answer)?;
    stream.read(&mut first).map(drop)
}

/// Starts a server that gives each connection the next of these answers.
pub(crate) fn server(answers: &[&'static [u8]]) -> (SocketAddr, mpsc::Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (address, (report, reports)) = (listener.local_addr().unwrap(), mpsc::channel());
    let mut answers: VecDeque<_> = answers.iter().copied().collect();
    thread::spawn(move || {
        while let Some(answer) = answers.pop_front() {
            let _ = serve(listener.accept().unwrap().0, answer, &report);
        }
    });
    (address, reports)
}

/// Starts a server of HTTPS that gives this answer to each request. It reports the head of a request before it answers.
pub(crate) fn https_server(answer: &'static str) -> (SocketAddr, mpsc::Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (address, (report, reports)) = (listener.local_addr().unwrap(), mpsc::channel());
    let serve = move |stream: TcpStream| {
        let mut stream = StreamOwned::new(ServerConnection::new(Arc::new(with_sample())).unwrap(), stream);
        let (mut head, mut byte) = (Vec::new(), [0]);
        while !head.ends_with(b"\r\n\r\n") {
            stream.read_exact(&mut byte)?;
            head.extend(byte);
        }
        let _ = report.send(String::from_utf8_lossy(&head).into_owned());
        stream.write_all(answer.as_bytes())?;
        stream.flush()
    };
    thread::spawn(move || {
        for stream in listener.incoming() {
            let _ = stream.and_then(&serve);
        }
    });
    (address, reports)
}
