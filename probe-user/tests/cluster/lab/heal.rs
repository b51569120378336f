//! Tests that netsplit repairs labs that were damaged.

use std::{
    ops::ControlFlow,
    process::Command,
    time::{Duration, Instant},
};

use netsplit_lab::{EtcdMembers, Lab, LabError, Machine, Options};
use netsplit_spec::cluster::LocalConnection;
use rustix::process::Signal;

use crate::fixture::{Name, is_healthy, poll_until};

const PATIENCE: Duration = Duration::from_secs(90);

fn heal(lab: &Lab) -> Vec<String> {
    let healed = lab.heal(PATIENCE, &|| false).unwrap_or_else(|error| panic!("{error}"));
    assert!(is_healthy(lab), "{:?}", lab.status());
    healed.repaired
}

fn ip(lab: &Lab, host: Machine, words: &[&str]) {
    let target = lab.layout().target(host).namespace_path();
    let namespace = target.file_name().unwrap().to_str().unwrap();
    let mut ip = Command::new("ip");
    assert!(ip.args(["-n", namespace]).args(words).status().unwrap().success());
}

#[test]
fn a_lab_is_repaired_after_scenarios_and_says_what_was_wrong() {
    let name = Name::new("heal");
    let lab = name.up(&name.fast());

    // A healthy lab is not changed, and that takes no time.
    let pids = Machine::USUAL.map(|host| lab.pids(host));
    let healed = lab.heal(PATIENCE, &|| false).unwrap();
    assert_eq!(healed.repaired, [""; 0]);
    assert!(healed.took < Duration::from_secs(3), "{healed:?}");
    assert_eq!(Machine::USUAL.map(|host| lab.pids(host)), pids);

    // A paused Patroni, a paused PostgreSQL and a dead HAProxy at the same time.
    let leader = Machine::named(&lab.status().unwrap().leader.unwrap()).unwrap();
    let [one, other] = *Machine::POSTGRES.into_iter().filter(|host| *host != leader).collect::<Vec<_>>()
    else {
        panic!("three nodes")
    };
    lab.signal(one, lab.pids(one).patroni.unwrap(), Signal::STOP).unwrap();
    lab.signal(other, lab.pids(other).postmaster.unwrap(), Signal::STOP).unwrap();
    lab.kill_host(Machine::HA).unwrap();
    let resumed = heal(&lab);
    let mut expected = vec![format!("resumed Patroni on {one}"), format!("resumed PostgreSQL on {other}")];
    expected.sort();
    expected.push("started HAProxy".to_owned());
    assert_eq!(resumed, expected);

    // A machine without power, and a loopback that is down.
    lab.power_off(one).unwrap();
    ip(&lab, other, &["link", "set", "lo", "down"]);
    let mut expected = vec![format!("brought eth0 of {one} up"), format!("brought lo of {other} up")];
    expected.sort();
    expected.push(format!("started Patroni on {one}"));
    assert_eq!(heal(&lab), expected);

    // In maintenance mode, Patroni does not restart a PostgreSQL that stopped. Here, etcd is down for a moment, too.
    assert!(name.exec("mon", &["patronictl", "pause", "--wait"]).status.success());
    lab.signal(one, lab.pids(one).postmaster.unwrap(), Signal::INT).unwrap();
    lab.kill_host(Machine::DCS).unwrap();
    assert_eq!(heal(&lab), ["started etcd on dcs", "ended maintenance mode"]);
    assert_eq!(heal(&lab), [""; 0]);
    assert!(lab.pids(one).postmaster.is_some());

    a_replica_that_lacks_what_was_written_is_waited_for(&name, &lab);
}

/// PostgreSQL reports that a standby streams even if its packets vanish. Only the data that has arrived there shows that it
/// lags.
fn a_replica_that_lacks_what_was_written_is_waited_for(name: &Name, lab: &Lab) {
    let leader = lab.status().unwrap().leader.unwrap();
    let replica = Machine::POSTGRES.into_iter().find(|host| host.name != leader).unwrap();
    let target = lab.layout().target(replica).to_string();
    let cut = Command::new(env!("CARGO_BIN_EXE_netsplit"))
        .args(["apply", "--on", &target, "--direction", "in", "--peer-ports", "5432", "--action", "drop"])
        .args(["--for", "5s"])
        .output()
        .unwrap();
    assert!(cut.status.success(), "{cut:?}");
    let began = Instant::now();
    name.sql(&leader, "CREATE TABLE lag AS SELECT generate_series(1, 1000)");

    assert_eq!(heal(lab), [""; 0]);
    assert!(
        began.elapsed() > Duration::from_secs(4),
        "the replica cannot have it yet: {:?}",
        began.elapsed()
    );
    // The standby replays the data a moment after it received them.
    poll_until("the rows on the replica", || {
        let there = "SELECT count(*) FROM pg_class WHERE relname = 'lag'";
        name.sql(replica.name, there) == "1" && name.sql(replica.name, "SELECT count(*) FROM lag") == "1000"
    });
}

#[test]
fn a_lab_that_does_not_come_back_is_rebuilt_with_its_settings() {
    let name = Name::new("ill");
    let asked = Options { local: LocalConnection::Socket, etcd: EtcdMembers::Three, ..name.fast() };
    let lab = name.up(&asked);
    let options = lab.options();
    assert_eq!(
        (options.name, options.timings, options.local, options.etcd, options.patroni),
        (asked.name, asked.timings, asked.local, asked.etcd, asked.patroni)
    );

    // This replica has lost its address, and netsplit cannot repair that.
    let status = lab.status().unwrap();
    let replica =
        Machine::POSTGRES.into_iter().find(|host| Some(host.name) != status.leader.as_deref()).unwrap();
    ip(&lab, replica, &["address", "flush", "dev", "eth0"]);
    let error = lab.heal(Duration::from_secs(3), &|| false).unwrap_err();
    let LabError::Unhealthy { waited_s: 3, problems, .. } = &error else { panic!("{error}") };
    let login = format!("PostgreSQL on {replica} accepts no login over the network");
    assert!(problems.contains(&login), "{error}");
    assert!(error.help().unwrap().contains("lab down --name"), "{:?}", error.help());

    let asked_to_stop = Instant::now();
    assert!(matches!(lab.heal(PATIENCE, &|| true), Err(LabError::NotHealed)));
    assert!(asked_to_stop.elapsed() < Duration::from_secs(10));

    let before = lab.pids(replica).patroni;
    let lab = lab.rebuild(&mut |_| ControlFlow::Continue(())).unwrap();
    assert_eq!(heal(&lab), [""; 0]);
    assert_ne!(lab.pids(replica).patroni, before);
    let options = lab.options();
    assert_eq!((options.local, options.etcd), (LocalConnection::Socket, EtcdMembers::Three));
}
