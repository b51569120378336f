//! Two labs on one machine.

use std::{
    fs,
    os::unix::fs::MetadataExt,
    process::{Command, Stdio},
    thread,
    time::Duration,
};

use netsplit_cut::cut;
use netsplit_lab::{EtcdMembers, Lab, Machine, Options, Pids, Settings};
use netsplit_spec::cluster::{Client, LocalConnection, Target};

use crate::{
    fixture::{Name, is_healthy, patroni_comes_from, poll_until, report, spawn, wait_for_words, write},
    harness::netsplit_command,
};

#[test]
fn two_labs_live_side_by_side_one_over_the_socket_with_three_etcds() {
    let (one, two) = (Name::new("one"), Name::new("two"));
    let settings = Settings {
        dynamic: vec!["synchronous_mode=true".parse().unwrap()],
        tags: vec!["pg3.nofailover=true".parse().unwrap()],
    };
    let odd = Options { local: LocalConnection::Socket, etcd: EtcdMembers::Three, settings, ..two.fast() };
    let (first, second) = thread::scope(|scope| {
        let first = scope.spawn(|| one.up(&one.fast()));
        let second = scope.spawn(|| two.up(&odd));
        (first.join().unwrap(), second.join().unwrap())
    });
    assert!(is_healthy(&first) && is_healthy(&second));

    let leader = second.status().unwrap().leader.unwrap();
    assert_eq!(patroni_comes_from(&two, &leader), "socket");
    assert_eq!(second.inventory().etcd.endpoints.len(), 3);
    assert_eq!(second.inventory().patroni.synchronous, Some(true));
    // Patroni may name the synchronous standby only in its next round.
    poll_until("a synchronous standby, and a tag", || {
        let list = two.exec("mon", &["patronictl", "list"]).stdout;
        let list = String::from_utf8_lossy(&list);
        list.contains("Sync Standby") && list.contains("nofailover: true")
    });
    for host in Machine::POSTGRES {
        assert!(second.pids(host).etcd.is_some(), "{host}");
    }
    assert_eq!(two.exec("mon", &["etcdctl", "endpoint", "health"]).status.code(), Some(0));

    let before = made_of(&second);
    a_client_writes_into_no_other_cluster(&first, &two, &leader);
    the_next_run_removes_the_table_of_a_killed_one(&one, &first);
    a_full_disk_stops_a_suite_at_once(&first);

    first.down().unwrap();
    one.assert_gone();
    assert!(is_healthy(&second), "the other lab does not notice");
    assert_eq!((made_of(&second), second.status().unwrap().leader), (before, Some(leader)));
    second.down().unwrap();
    two.assert_gone();
}

const SHORT: &str = "title = 't'\nstep = [{ run = ['true'] }]\nexpect = [{ that = 'leader-unchanged' }]";

const LONG: &str = "title = 't'\nstep = [{ run = ['true'] }, { wait = '5m' }]\nexpect = []";

const TABLES: &str =
    "SELECT string_agg(schemaname || '.' || tablename, ' ') FROM pg_tables WHERE schemaname = 'netsplit'";

/// Both labs have the same scope, and their nodes have the same names and addresses. The client of one runs in the other.
fn a_client_writes_into_no_other_cluster(lab: &Lab, other: &Name, its_leader: &str) {
    let folder = tempfile::tempdir().unwrap();
    let mut cluster = lab.inventory().clone();
    let from =
        Target::Netns(cluster.written_from().to_string().replace("-one-", "-two-").replace("netns:", ""));
    cluster.client = Some(Client { connect: cluster.written_to(), from: Some(from) });
    // netsplit examines only clusters that it has not made.
    cluster.lab = None;
    let inventory = folder.path().join("cluster.toml");
    cluster.save(&inventory).unwrap();
    let scenario = write(folder.path(), "short", SHORT);

    let doctor = netsplit_command()
        .args(["doctor", "--format", "json", "--cluster"])
        .arg(&inventory)
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&doctor.stdout);
    assert!(!doctor.status.success() && said.contains("it reaches another cluster"), "{doctor:?}");
    let mut run = netsplit_command();
    run.arg("run")
        .arg(scenario)
        .arg("--cluster")
        .arg(&inventory)
        .arg("--yes")
        .arg("--out")
        .arg(folder.path().join("out"));
    let run = run.output().unwrap();
    assert_eq!(run.status.code(), Some(3), "{run:?}");
    assert!(String::from_utf8_lossy(&run.stderr).contains("another cluster"), "{run:?}");
    assert_eq!(other.sql(its_leader, "SELECT to_regnamespace('netsplit')"), "");
}

fn the_next_run_removes_the_table_of_a_killed_one(name: &Name, lab: &Lab) {
    let folder = tempfile::tempdir().unwrap();
    let leader = lab.status().unwrap().leader.unwrap();
    let run = |scenario: &str, out: &str| {
        let mut run = netsplit_command();
        run.arg("run")
            .arg(write(folder.path(), out, scenario))
            .arg("--cluster")
            .arg(lab.layout().inventory());
        spawn(run.arg("--out").arg(folder.path().join(out)).stdout(Stdio::null()))
    };
    let mut killed = run(LONG, "killed");
    wait_for_words(&folder.path().join("killed/events.jsonl"), "acknowledged", Duration::from_mins(1));
    killed.kill().unwrap();
    killed.wait().unwrap();
    let table = name.sql(&leader, TABLES);
    assert!(table.starts_with("netsplit.writes_"), "{table}");
    report(&folder.path().join("killed"));
    let names_it = |out: &str, words: &str| {
        let page = fs::read_to_string(folder.path().join(out).join("report.html")).unwrap();
        assert!(page.contains(&format!("{table} {words}")), "{out}");
    };
    names_it("killed", "may still be in the database");

    assert_eq!(run(SHORT, "next").wait().unwrap().code(), Some(0));
    names_it("next", "in the database `postgres`; this run has removed it");
    assert_eq!(name.sql(&leader, "SELECT to_regnamespace('netsplit')"), "");
}

fn a_full_disk_stops_a_suite_at_once(lab: &Lab) {
    const TWO_CUTS: &str = "title = 't'\nexpect = [{ that = 'leader-unchanged' }]\nstep = [
        { rule = [{ node = 'pg1', ports = [9], action = 'drop' }], as = 'first' }, { wait = '10m' },
        { rule = [{ node = 'pg2', ports = [9], action = 'drop' }], as = 'second' }]";
    let (folder, disk) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    // Only the run and its helper see the small disk. The helper fills it when the first cut is in force.
    let fill = r#"mount -t tmpfs -o size=8m tmpfs "$0"
        (for _ in $(seq 600); do grep -rqs '"applied"' "$0" && break; sleep 0.1; done; cat /dev/zero >"$0/filler") 2>/dev/null &
        exec timeout 120 "$@""#;
    let mut run = Command::new("unshare");
    run.args(["--mount", "--propagation", "slave", "sh", "-c", fill]).arg(disk.path());
    run.args([env!("CARGO_BIN_EXE_netsplit"), "run", "--repeat", "2"]).arg(write(
        folder.path(),
        "cuts",
        TWO_CUTS,
    ));
    let run = run
        .arg("--cluster")
        .arg(lab.layout().inventory())
        .arg("--out")
        .arg(disk.path().join("out"))
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&run.stderr);
    assert!(run.status.code() == Some(3) && said.contains("cannot be written"), "{run:?}");
    let targets = lab.layout().targets();
    assert!(cut::status().unwrap().iter().all(|cut| !targets.contains(&cut.target)), "{said}");
}

/// Returns the lab's processes, its namespaces, and the links that are plugged into its switch.
fn made_of(lab: &Lab) -> ([Pids; 6], Vec<u64>, String) {
    let targets = lab.layout().targets();
    let namespaces = targets.iter().map(|target| fs::metadata(target.namespace_path()).unwrap().ino());
    let switch = lab.layout().switch().namespace_path();
    let mut ip = Command::new("ip");
    ip.arg("-n").arg(switch.file_name().unwrap()).args(["-o", "link", "show", "up"]);
    let links = String::from_utf8(ip.output().unwrap().stdout).unwrap();
    (Machine::USUAL.map(|host| lab.pids(host)), namespaces.collect(), links)
}
