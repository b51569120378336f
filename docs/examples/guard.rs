use std::{
    io::{BufRead, BufReader, ErrorKind},
    net::{TcpListener, TcpStream},
    process::{Child, Command, Stdio},
    thread,
};

/// A cut that is in force until this value is dropped.
struct Cut(Child);

impl Cut {
    fn apply(options: &[&str]) -> Self {
        let mut command = Command::new("netsplit");
        command.arg("apply").args(options).args(["--", "sh", "-c", "echo in force; cat"]);
        let mut netsplit = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let line = BufReader::new(netsplit.stdout.as_mut().unwrap()).lines().next();
        assert!(line.is_some(), "netsplit could not cut");
        Self(netsplit)
    }
}

impl Drop for Cut {
    fn drop(&mut self) {
        // `wait` closes the input, so `cat` ends.
        let is_valid = self.0.wait().is_ok_and(|status| status.success());
        assert!(is_valid || thread::panicking(), "the cut hit nothing, or ended too early");
    }
}

#[test]
fn a_client_is_refused_only_during_the_cut() {
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = server.local_addr().unwrap();
    let cut = Cut::apply(&["--ports", &address.port().to_string(), "--loopback", "--action", "reset"]);
    assert_eq!(TcpStream::connect(address).unwrap_err().kind(), ErrorKind::ConnectionRefused);
    drop(cut);
    TcpStream::connect(address).unwrap();
}
