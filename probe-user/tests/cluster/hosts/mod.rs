//! Real hosts with systemd and sshd, which an ordinary user reaches from a laptop.

mod actions;
mod client;
mod cluster;
mod cuts;
mod datagrams;
mod discovered;
mod sudo;
mod virtual_address;

use std::{process::Stdio, time::Duration};

use crate::{
    harness::{netsplit_command, output_of, poll_until},
    real_hosts::Hosts,
};

/// Tests a standby cluster. Then removes `standby_cluster` from Patroni's configuration, so that clients can write to the cluster.
const SECOND_DATA_CENTRE: &str = "
netsplit discover ssh:pg1 && grep -E 'nofailover|standby_cluster' inventory.toml || exit 1
netsplit doctor --cluster inventory.toml --format json || exit 2
netsplit run policies/patroni-ha --cluster inventory.toml --yes && exit 3
netsplit run policies/standby-cluster --cluster inventory.toml --yes --out far || exit 4
grep -o 'clients cannot write to a standby cluster' far/source-cut-off/report.html || exit 5
ssh pg2 sudo /var/lib/netsplit/patroni/4.1.5/bin/patronictl -c /etc/orders/patroni.yml \
    edit-config --force --set standby_cluster=null || exit 6
netsplit doctor --cluster inventory.toml && exit 8
for second in $(seq 30); do
    netsplit discover ssh:pg1 --force && netsplit doctor --cluster inventory.toml && exit 7
    sleep 1
done
";

#[test]
fn a_command_runs_on_a_laptop_beside_a_standby_cluster() {
    let options = ["--standby", "--tag", "pg3.nofailover=true"];
    let mut lab = netsplit_command();
    // The laptop gets the policies of the checkout in which the command runs.
    lab.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/.."));
    let ran =
        output_of(lab.args(["lab", "hosts"]).args(options).args(["--", "sh", "-c", SECOND_DATA_CENTRE]));
    let found = "wrote inventory.toml: `orders`, 3 nodes under Patroni 4.1.5, etcd with 3 members";
    assert!(ran.code == Some(7) && ran.err.contains(found), "{ran:?}");
    for said in [
        r#"nofailover = ["pg3"]"#,
        r#"standby_cluster = ["10.99.1.14"]"#,
        "pg2 leads a standby cluster, which only replays another one",
        "4 of 4 rows passed",
        "clients cannot write to a standby cluster",
        "the inventory describes a standby cluster, but pg",
    ] {
        assert!(ran.out.contains(said), "{said}\n{ran:?}");
    }
    let unknown = "whether acknowledged writes are lost (RPO): clients cannot write to a standby cluster";
    assert!(ran.err.contains(unknown), "the run says it before it begins: {ran:?}");
    let refused = "`primary-isolation-1` is for another cluster: clients must be able to write to it";
    assert!(ran.complaint().contains(refused), "{ran:?}");
}

#[test]
fn the_hosts_are_like_those_of_a_real_cluster() {
    let hosts = Hosts::up();
    let login = |words: &[&str]| {
        let mut ssh = hosts.laptop("ssh");
        let ssh = ssh.args(["-o", "BatchMode=yes", "-o", "ConnectTimeout=3"]).args(words);
        ssh.stdout(Stdio::null()).stderr(Stdio::null()).status().unwrap().success()
    };
    for host in Hosts::ALL {
        assert!(login(&[host, "sudo", "-n", "true"]), "the operator is root on {host}");
        assert!(
            login(&["-l", "guest", host, "true"]) && !login(&["-l", "guest", host, "sudo", "-n", "true"])
        );
    }
    assert!(!login(&["-J", "none", "pg3", "true"]), "pg3 answers only the jump host");
    for folder in ["/tmp", "/home/dba"] {
        let program = format!("cp /bin/true {folder}/it && {folder}/it");
        assert!(login(&["pg1", &program]) && !login(&["pg2", &program]), "{folder} is noexec on pg2 only");
    }

    hosts.cluster();
    assert_eq!(hosts.leader("pg3").as_deref(), Some("pg2"));
    hosts.cut_off("pg3", true);
    assert_eq!(hosts.on("pg3", &["hostname"]), "pg3\n", "a host without a network is still within reach");
    hosts.cut_off("pg3", false);
    hosts.freeze("pg3", true);
    assert!(!login(&["pg3", "true"]));
    hosts.freeze("pg3", false);
    hosts.wait_for("pg3").unwrap();
    hosts.kill("pg3");
    hosts.boot(&["pg3"]);
    poll_until("pg3 is a standby again", Duration::from_mins(1), || hosts.standbys() == 2);
}
