//! Tests which addresses the peers of a rule mean in a namespace.

use std::{fs, net::UdpSocket, thread};

use netsplit_host::within;

use crate::{command::revert, harness::Pair};

/// Starts a name server on the node's `lo`, for which every name has only the address 10.99.0.53 (RFC 1035 4.1).
fn name_server(pair: &Pair) {
    let socket = within(&pair.node_target(), || UdpSocket::bind("127.0.0.1:53")).unwrap().unwrap();
    thread::spawn(move || {
        let mut question = [0; 512];
        while let Ok((length, client)) = socket.recv_from(&mut question) {
            let mut answer = question[..length].to_vec();
            answer[2..4].copy_from_slice(&[0x81, 0x80]);
            if answer.ends_with(&[0, 1, 0, 1]) {
                answer[7] = 1;
                answer.extend([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 10, 99, 0, 53]);
            }
            socket.send_to(&answer, client).unwrap();
        }
    });
}

#[test]
fn a_name_resolves_with_the_files_and_the_name_server_of_the_namespace() {
    let pair = Pair::new();
    name_server(&pair);
    fs::create_dir_all("/etc/netns").unwrap();
    let folder = tempfile::Builder::new().prefix(&pair.node).rand_bytes(0).tempdir_in("/etc/netns").unwrap();
    let write = |file: &str, text: &str| fs::write(folder.path().join(file), text).unwrap();
    write("hosts", "10.99.0.7 db.test\n");
    write("resolv.conf", "nameserver 127.0.0.1\n");
    for (order, name, address) in [
        ("files dns", "db.test", "10.99.0.7"),
        ("files dns", "other.test", "10.99.0.53"),
        ("dns files", "db.test", "10.99.0.53"),
    ] {
        write("nsswitch.conf", &format!("hosts: {order}\n"));
        let plan = pair.apply(&format!("--action drop --peers {name} --dry-run --format json")).json();
        assert_eq!(
            plan["nodes"][0]["rules"][0]["peers"],
            serde_json::json!([format!("{address}/32")]),
            "{order}"
        );
    }
    assert!(!fs::read_to_string("/etc/hosts").unwrap().contains("db.test"));
}

#[test]
fn a_rule_whose_peers_are_the_node_itself_says_that_it_needs_loopback() {
    let pair = Pair::new();
    for (peers, warns) in [
        ("localhost", true),
        ("10.99.0.1,fd99::1", true),
        ("10.99.0.1 --loopback", false),
        ("10.99.0.1,10.99.0.2", false),
        ("10.99.0.0/24", false),
    ] {
        let said = pair.apply(&format!("--action drop --dry-run --peers {peers}"));
        assert_eq!((said.code, said.err.contains("needs `loopback`")), (Some(0), warns), "{peers}: {said:?}");
    }
    let applied = pair.apply("--action drop --peers 10.99.0.1");
    applied.assert_ends(0, "needs `loopback`");
    revert(&applied.id());
}
