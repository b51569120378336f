use std::{
    io::ErrorKind,
    net::{TcpListener, TcpStream},
};

use netsplit_kit::Policy;

#[test]
fn a_client_is_refused_only_during_the_cut() {
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = server.local_addr().unwrap();
    let port = address.port();
    let rule = format!("rule = [{{ node = 'local', ports = [{port}], loopback = true, action = 'reset' }}]");

    let cut = Policy::parse(&rule).unwrap().apply().unwrap();
    assert_eq!(TcpStream::connect(address).unwrap_err().kind(), ErrorKind::ConnectionRefused);
    assert!(cut.hits().unwrap() > 0, "the client never met the cut");
    drop(cut);

    TcpStream::connect(address).unwrap();
}
