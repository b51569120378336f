//! A virtual address that leads to the primary of the cluster `main`. Patroni's callbacks move it, as on many real clusters.

use std::fs;

use netsplit_spec::cluster::Inventory;
use serde_json::{Value, json};

use crate::{
    harness::{at_once, output_of},
    real_hosts::Hosts,
};

const ADDRESS: &str = "10.99.1.20";
const CALLBACK: &str = "/etc/virtual-address.py";

/// Patroni adds the event, the role and the scope to the arguments. The kernel does not tell the neighbours that a host has a new
/// address, so the program sends a gratuitous ARP request (RFC 5227).
const PROGRAM: &str = r#"
import socket, subprocess, sys
address, event, role = sys.argv[1:4]
leads = event != "on_stop" and role == "primary"
subprocess.run(["ip", "address", "replace" if leads else "delete", address + "/32", "dev", "eth0"])
if leads:
    link = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
    link.bind(("eth0", 0x0806))
    own, address = link.getsockname()[4], socket.inet_aton(address)
    request = b"\0\1\x08\0\6\4\0\1" + own + address + bytes(6) + address
    link.send(b"\xff" * 6 + own + b"\x08\x06" + request)
"#;

/// Gives the leader the address, and lets it follow the leader from now on. Returns the inventory's table for clients on the host `ha` that
/// know only this address. Their password is in the operator's home there.
pub(super) fn for_clients_on_another_host(hosts: &Hosts) -> String {
    let command = format!("sudo python3 {CALLBACK} {ADDRESS}");
    at_once(&Hosts::ALL, |host| {
        fs::write(hosts.file(host, CALLBACK), PROGRAM).unwrap();
        fs::write(hosts.file(host, "/etc/sudoers.d/postgres"), "postgres ALL=(ALL) NOPASSWD: ALL\n").unwrap();
        let file = hosts.file(host, "/etc/patroni.yml");
        let mut config: Value = serde_json::from_str(&fs::read_to_string(&file).unwrap()).unwrap();
        config["postgresql"]["callbacks"] =
            json!({"on_start": command, "on_stop": command, "on_role_change": command});
        fs::write(file, config.to_string()).unwrap();
        hosts.on(host, &["systemctl", "kill", "--kill-whom=main", "--signal=HUP", "patroni"]);
    });
    let leader = hosts.leader("pg3").unwrap();
    hosts.on(&leader, &["python3", CALLBACK, ADDRESS, "on_start", "primary"]);
    let passwords = format!("umask 077; echo '{ADDRESS}:*:*:postgres:netsplit' > /home/dba/.pgpass");
    hosts.on("ha", &["runuser", "-u", "dba", "--", "sh", "-c", &passwords]);
    format!("\n[client]\nconnect = \"host={ADDRESS} user=postgres\"\nfrom = \"ssh:ha\"\n")
}

/// Returns the hosts that have the address.
pub(super) fn holders(hosts: &Hosts) -> Vec<&'static str> {
    let has = |host: &&str| !hosts.on(host, &["ip", "-o", "address", "show", "to", ADDRESS]).is_empty();
    Hosts::ALL.into_iter().filter(has).collect()
}

/// Gives pg1 the address for a moment, and finds the cluster there. `by_name` is the inventory that was found at `ssh:pg1`.
pub(super) fn is_no_transport(hosts: &Hosts, by_name: &Inventory) {
    let change = |verb| hosts.on("pg1", &["ip", "address", verb, &format!("{ADDRESS}/32"), "dev", "eth0"]);
    change("add");
    let config = hosts.on_laptop(".ssh/config");
    let others = fs::read_to_string(&config).unwrap();
    fs::write(config, format!("Host {ADDRESS}\n    HostKeyAlias pg1\n{others}")).unwrap();
    let found = output_of(&mut hosts.netsplit(&["discover", &format!("ssh:{ADDRESS}"), "--out", "-"]));
    change("delete");
    assert!(found.err.contains(&format!("leads to pg1 by {ADDRESS}")), "{found:?}");
    assert_eq!(Inventory::parse(&found.data(), "x.toml").unwrap().nodes, by_name.nodes);
}
