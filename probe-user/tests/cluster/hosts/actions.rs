//! Actions on hosts with systemd.

use std::{
    fs,
    io::{BufRead, BufReader},
    process::{Child, Stdio},
    time::Duration,
};

use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_spec::cluster::Inventory;
use rustix::process::{Pid, Signal, kill_process};

use crate::{
    harness::{json, output_of, poll_until},
    real_hosts::Hosts,
    second_try,
};

/// pg2 leads, and pg1 is the jump host to pg3. What is stopped at the end, the end of the run starts again.
const ACTIONS: &str = r#"
title = "Servers are killed, stopped and started, and hosts reboot"

[accept]
lost_writes = "any"
split_brain = "any"
because = "Replication is asynchronous, and pg3 is not watched while its jump host reboots."

[[step]]
kill = "patroni"
signal = "KILL"
node = "pg1"
[[step]]
wait = "1s"
[[step]]
start = "patroni"
node = "pg1"
[[step]]
stop = "postgres"
node = "pg3"
[[step]]
until = "healthy"
within = "60s"
required = true
[[step]]
switchover = "pg1"
via = "patronictl"
[[step]]
until = "healthy"
within = "60s"
required = true
[[step]]
reboot = true
node = "pg1"
[[step]]
until = "healthy"
within = "60s"
required = true
[[step]]
power_failure = true
node = "pg2"
[[step]]
until = "healthy"
within = "60s"
required = true
[[step]]
stop = "etcd"
node = "pg3"
[[step]]
stop = "patroni"
node = "pg2"
[[step]]
stop = "haproxy"
node = "ha"

[[expect]]
that = "new-leader"
within = "60s"
"#;

/// What the run does on pg3 would end with the connection to pg3.
const REFUSED: &str = r#"
title = "The jump host to pg3 reboots"

[[step]]
DEED
[[step]]
reboot = true
node = "pg1"

[[expect]]
that = "leader-unchanged"
"#;

/// The agent that has stopped Patroni is killed, and so are the others.
const KILLED: &str = r#"
title = "The agents are killed"

[[step]]
stop = "patroni"
node = "pg1"
[[step]]
run = ["sh", "-c", "for host in pg1 pg2 pg3; do ssh $host sudo pkill -KILL netsplit-agent || exit; done"]
[[step]]
wait = "5s"

[[expect]]
that = "leader-unchanged"
"#;

#[test]
fn servers_of_systemd_are_stopped_and_started_and_hosts_reboot() {
    let hosts = Hosts::up();
    let inventory = hosts.cluster();
    haproxy_is_found_by_its_configuration(&hosts, inventory);
    fs::write(hosts.on_laptop("actions.toml"), ACTIONS).unwrap();
    let (run, result): (_, RunResult) = hosts.run(&["actions.toml"], "actions");
    second_try::if_spoiled(&result, RunVerdict::Pass);
    assert_eq!((run.code, result.verdict), (Some(0), RunVerdict::Pass), "{run:?} {result:#?}");
    // pg1 was rebooted and pg2 lost its power, so nothing ran there while they were not watched.
    let unseen = &result.figures.split_brain.rests_on;
    assert!(
        ["pg1", "pg2"].iter().all(|node| !unseen.contains(&format!("{node} was not watched"))),
        "{unseen}"
    );
    let outcome = |step: usize| result.steps[step].action.as_ref().unwrap().outcome.clone().unwrap();
    // systemd has started it after the crash.
    assert!(outcome(2).contains("runs already"), "{}", outcome(2));
    let rebooted = outcome(7);
    assert!(rebooted.contains("pg3 is reached through it"), "{rebooted}");
    let back = outcome(result.steps.len() - 1);
    assert!(back.contains("Patroni on pg2") && back.contains("etcd on pg3"), "{back}");
    assert!(back.contains("HAProxy on ha"), "{back}");
    for (host, unit) in [("pg2", "patroni"), ("pg3", "etcd"), ("ha", "haproxy")] {
        assert_eq!(hosts.on(host, &["systemctl", "is-active", unit]), "active\n");
    }

    for (out, deed, why) in [
        ("cut", "rule = [{ node = 'pg3', ports = [8008], action = 'drop' }]", "revert the cut first"),
        ("stopped", "stop = 'patroni'\nnode = 'pg3'", "had to end first: Patroni on pg3"),
    ] {
        fs::write(hosts.on_laptop("refused.toml"), REFUSED.replace("DEED", deed)).unwrap();
        let (run, result): (_, RunResult) = hosts.run(&["refused.toml"], out);
        assert_eq!((run.code, result.verdict), (Some(3), RunVerdict::Error), "{run:?}");
        assert!(run.out.contains(why), "{run:?}");
    }

    // The leader's agent switches maintenance mode on.
    let maintenance = "[[step]]\nmaintenance = true\nvia = 'patronictl'\n[[step]]";
    fs::write(hosts.on_laptop("killed.toml"), KILLED.replacen("[[step]]", maintenance, 1)).unwrap();
    let (run, result): (_, RunResult) = hosts.run(&["killed.toml"], "killed");
    let events = fs::read_to_string(hosts.on_laptop("killed/events.jsonl")).unwrap();
    assert!(events.contains(r#""cause":"connection""#) && events.contains("seen-again"), "{run:?}");
    let back = result.steps.last().unwrap().action.as_ref().unwrap().outcome.clone().unwrap();
    assert!(back.contains("Patroni on pg1") && result.left_behind.is_empty(), "{run:?} {back}");
    assert!(back.contains("maintenance mode is off again"), "{run:?} {back}");
    assert_eq!(hosts.on("pg1", &["systemctl", "is-active", "patroni"]), "active\n");
    let note = "ls /run/netsplit/local-Patroni 2> /dev/null || true";
    assert_eq!(hosts.on("pg1", &["sh", "-c", note]), "", "the killed agent's note is removed");

    another_agent_takes_the_place_of_a_stopped_one(&hosts);
    what_a_killed_run_has_left_behind_is_found(&hosts);
    the_run_of_a_frozen_controller_is_ended(&hosts);
}

/// The agents of the run live, and hear nothing. The operator ends the run on one host only.
fn the_run_of_a_frozen_controller_is_ended(hosts: &Hosts) {
    let netsplit = |words: &str| output_of(&mut hosts.netsplit(&words.split(' ').collect::<Vec<_>>()));
    let scenario =
        |step: &str| format!("title = 'x'\n[[step]]\n{step}\n[[expect]]\nthat = 'leader-unchanged'\n");
    let stop = "stop = 'patroni'\nnode = 'pg1'\n[[step]]\nwait = '5m'";
    fs::write(hosts.on_laptop("frozen.toml"), scenario(stop)).unwrap();
    fs::write(hosts.on_laptop("next.toml"), scenario("stop = 'patroni'\nnode = 'pg1'")).unwrap();
    let inventory = format!("--cluster {}", hosts.inventory());
    poll_until("two standbys", Duration::from_mins(1), || hosts.standbys() == 2);
    let run = ["run", "frozen.toml", "--yes", "--cluster", hosts.inventory(), "--out", "frozen"];
    let mut run = hosts.netsplit(&run).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut said = BufReader::new(run.stderr.take().unwrap()).lines();
    assert!(said.any(|line| line.unwrap().contains("wait 5m")));
    let stopped = "pg1: Patroni is stopped by the run that me@laptop began at 20";
    let goes_on = netsplit("revert --all --on ssh:pg1");
    assert!(goes_on.code == Some(0) && goes_on.err.contains(stopped), "{goes_on:?}");

    let run = Frozen(run);
    kill_process(Pid::from_child(&run.0), Signal::STOP).unwrap();
    let refused = netsplit(&format!("run next.toml --yes {inventory} --out refused"));
    assert!(
        refused.code == Some(3) && refused.complaint().contains("its netsplit command is gone"),
        "{refused:?}"
    );
    let status = netsplit(&format!("status {inventory} --format json"));
    assert!(
        status.err.contains(stopped) && status.out.contains("its netsplit command has been silent"),
        "{status:?}"
    );
    let revert = netsplit("revert --all --on ssh:pg1");
    assert!(revert.code == Some(0) && revert.err.contains("Patroni on pg1 runs again"), "{revert:?}");
    assert_eq!(hosts.on("pg1", &["systemctl", "is-active", "patroni"]), "active\n");
    let (next, result): (_, RunResult) = hosts.run(&["next.toml"], "next");
    second_try::if_spoiled(&result, RunVerdict::Pass);
    assert_eq!(result.verdict, RunVerdict::Pass, "{next:?}");

    netsplit(&format!("revert --all {inventory}")).data();
    poll_until("nothing is left", Duration::from_secs(10), || {
        let traces = "pgrep netsplit-agent; ls -d /run/netsplit 2> /dev/null || true";
        ["pg1", "pg2", "pg3", "ha"].iter().all(|host| hosts.on(host, &["sh", "-c", traces]).is_empty())
    });
}

/// A stopped process never ends by itself, so it is killed also if the test fails.
struct Frozen(Child);

impl Drop for Frozen {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// The agent that has cut pg1 and stopped Patroni gets SIGSTOP.
fn another_agent_takes_the_place_of_a_stopped_one(hosts: &Hosts) {
    let cut = "[[step]]\nrule = [{ node = 'pg1', ports = [8008], action = 'drop' }]\n[[step]]";
    let stopped = KILLED.replace("pg1 pg2 pg3", "pg1").replace("-KILL", "-STOP").replacen("[[step]]", cut, 1);
    fs::write(hosts.on_laptop("paused.toml"), stopped).unwrap();
    let (run, result): (_, RunResult) = hosts.run(&["paused.toml"], "paused");
    let back = result.steps.last().unwrap().action.as_ref().unwrap().outcome.clone().unwrap();
    assert!(back.contains("Patroni on pg1") && result.left_behind.is_empty(), "{run:?} {back}");
    assert_eq!(hosts.on("pg1", &["systemctl", "is-active", "patroni"]), "active\n");
    let status = output_of(&mut hosts.netsplit(&["status", "--on", "ssh:pg1", "--format", "json"]));
    assert_eq!(json(&status.data())["cuts"], json("[]"), "{run:?}");
    poll_until("the stopped agents are killed", Duration::from_secs(30), || {
        hosts.on("pg1", &["sh", "-c", "pgrep netsplit-agent || true"]).is_empty()
    });
}

/// The controller is killed after its agents. So until the next operator comes, Patroni is stopped and maintenance mode is on.
fn what_a_killed_run_has_left_behind_is_found(hosts: &Hosts) {
    let run = ["run", "killed.toml", "--yes", "--cluster", hosts.inventory(), "--out", "both"];
    let mut run = hosts.netsplit(&run).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut said = BufReader::new(run.stderr.take().unwrap()).lines();
    assert!(said.any(|line| line.unwrap().ends_with("wait 5s")));
    run.kill().unwrap();
    run.wait().unwrap();
    let netsplit = |words: &str| output_of(&mut hosts.netsplit(&words.split(' ').collect::<Vec<_>>()));
    let patronictl = "/var/lib/netsplit/patroni/4.1.5/bin/patronictl";
    let is_paused =
        || hosts.on("pg2", &[patronictl, "-c", "/etc/patroni.yml", "show-config"]).contains("pause: 'TRUE'");
    let status = netsplit("status --on ssh:pg1,ssh:pg2,ssh:pg3");
    let stopped = "pg1: Patroni is stopped: netsplit stopped it, and could not start it again; fix it with \
        `netsplit revert --all --on ssh:pg1`";
    let paused = "`main` is in maintenance mode: netsplit switched it on, and could not switch it off again; fix it \
        with `netsplit revert --all --on ssh:pg";
    assert!(status.code == Some(0) && status.err.contains(stopped), "{status:?}");
    assert!(status.err.contains(paused) && is_paused(), "{status:?}");
    let revert = netsplit("revert --all --on ssh:pg1,ssh:pg2,ssh:pg3");
    assert!(revert.code == Some(0) && revert.err.contains("Patroni on pg1"), "{revert:?}");
    assert!(revert.err.contains("maintenance mode is off again") && !is_paused(), "{revert:?}");
    assert_eq!(hosts.on("pg1", &["systemctl", "is-active", "patroni"]), "active\n");
    for host in Hosts::ALL {
        assert_eq!(hosts.on(host, &["sh", "-c", "ls -d /run/netsplit 2> /dev/null || true"]), "", "{host}");
    }
}

fn haproxy_is_found_by_its_configuration(hosts: &Hosts, inventory: &str) {
    let discover = ["discover", "ssh:dba@pg1", "ssh:dba@ha", "--out", "found.toml"];
    output_of(&mut hosts.netsplit(&discover)).data();
    let [found, described] =
        ["found.toml", inventory].map(|file| Inventory::load(&hosts.on_laptop(file)).unwrap());
    assert_eq!((&found.haproxy, found.written_to()), (&described.haproxy, described.written_to()));
}
