//! Real hosts with systemd and sshd, which an ordinary user reaches from a laptop.

mod actions;
mod client;
mod cluster;
mod cuts;
mod datagrams;
mod discovered;
mod guides;
mod pacemaker;
mod recording;
mod sudo;
mod virtual_address;

use crate::harness::{netsplit_command, output_of};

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
        "4 of 4 tests went as expected",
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
