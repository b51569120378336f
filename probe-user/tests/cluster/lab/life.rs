//! Tests a lab from `up` to `down`, and what can be done with it in between.

use std::{fs, process::Command};

use netsplit_lab::{Lab, Machine};
use netsplit_spec::cluster::Inventory;
use rustix::process::Signal;

use super::assert_private;
use crate::fixture::{Name, datapaths_of, is_healthy, patroni_comes_from, poll_until};

#[test]
fn a_lab_is_healthy_can_be_looked_into_and_leaves_nothing() {
    let name = Name::new("tcp");
    let lab = name.up(&name.fast());

    let status = lab.status().unwrap();
    assert!(is_healthy(&lab), "{status:?}");
    let leader = status.leader.clone().unwrap();
    let up = |proxy: &str| status.haproxy.iter().filter(|s| s.proxy == proxy && s.is_up()).count();
    assert_eq!((up("primary"), up("replica")), (1, 2), "{:?}", status.haproxy);

    // The inventory is whole, and another process finds the lab by its name.
    assert_eq!(&Inventory::load(&lab.layout().inventory()).unwrap(), lab.inventory());
    assert_eq!(Lab::open(&name.0).unwrap().inventory(), lab.inventory());

    assert_private(&lab.layout().root());

    // On a node, psql uses the socket. Elsewhere, it uses HAProxy, so writes reach the leader.
    assert_eq!(name.sql("pg1", "SELECT inet_server_addr() IS NULL"), "t");
    let leader_address = Machine::named(&leader).unwrap().address.to_string();
    assert_eq!(
        name.sql("mon", "CREATE TABLE t (i int); SELECT host(inet_server_addr())"),
        format!("CREATE TABLE\n{leader_address}")
    );
    assert_eq!(patroni_comes_from(&name, &leader), "127.0.0.1");

    // The faster settings of the start are gone, and the requested ones are in force.
    let configuration = String::from_utf8(name.exec("mon", &["patronictl", "show-config"]).stdout).unwrap();
    assert!(
        configuration.contains("ttl: 20") && !configuration.contains("retry_interval"),
        "{configuration}"
    );

    // `lab exec` passes on the exit code and the output of the command.
    assert_eq!(name.exec("ha", &["sh", "-c", "echo word; exit 7"]).status.code(), Some(7));
    // A standby writes its state to etcd only in its next round.
    poll_until("patronictl lists a standby", || {
        let list = name.exec("mon", &["patronictl", "list"]);
        String::from_utf8_lossy(&list.stdout).contains("streaming")
    });
    let json = name.netsplit("status").args(["--format", "json"]).output().unwrap();
    let json: serde_json::Value = serde_json::from_slice(&json.stdout).unwrap();
    assert_eq!((json["schema"].as_u64(), json["leader"].as_str()), (Some(1), Some(leader.as_str())));

    // A second lab of that name is refused, and the first one is not affected.
    let second = name.netsplit("up").output().unwrap();
    assert_eq!(second.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&second.stderr).contains("lab down"), "{second:?}");

    // A node whose processes were all killed comes back when its Patroni is started.
    let replica = Machine::POSTGRES.into_iter().find(|host| host.name != leader).unwrap();
    lab.kill_host(replica).unwrap();
    assert_eq!(lab.pids(replica).postmaster, None);
    lab.start_patroni(replica).unwrap();
    // The replica's key in etcd outlives the replica, so the list of members alone does not prove that the replica is back.
    poll_until("the replica is back", || {
        let status = lab.status().unwrap();
        lab.pids(replica).postmaster.is_some() && is_healthy(&lab) && status.leader.as_ref() == Some(&leader)
    });

    // A signal reaches only processes of the machine that is named.
    let patroni = lab.pids(replica).patroni.unwrap();
    assert!(!lab.signal(Machine::MON, patroni, Signal::KILL).unwrap());
    assert!(!lab.signal(replica, std::process::id(), Signal::KILL).unwrap());

    let postmasters: Vec<_> =
        Machine::POSTGRES.into_iter().filter_map(|host| lab.pids(host).postmaster).collect();
    assert_eq!(postmasters.len(), 3);

    // A cut that was not reverted disappears with the lab.
    let mut apply = Command::new(env!("CARGO_BIN_EXE_netsplit"));
    apply.args(["apply", "--ports", "5432", "--action", "drop", "--on"]);
    assert!(apply.arg(lab.layout().target(replica).to_string()).output().unwrap().status.success());
    assert_eq!(datapaths_of(lab.layout()), 1);
    lab.down().unwrap();
    name.assert_gone();
    let segments = fs::read_to_string("/proc/sysvipc/shm").unwrap();
    let creators: Vec<_> =
        segments.lines().filter_map(|line| line.split_whitespace().nth(4)?.parse().ok()).collect();
    assert!(!postmasters.iter().any(|pid| creators.contains(pid)), "{segments}");
    assert!(!Lab::remove(&name.0).unwrap(), "nothing was left to remove");
}
