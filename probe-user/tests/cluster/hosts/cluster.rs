//! The shipped policies and scenarios, on a cluster whose services systemd runs.

use std::{
    fs::{self, Permissions},
    io::{BufRead, BufReader, ErrorKind, Lines},
    net::TcpStream,
    os::unix::fs::PermissionsExt,
    process::{Child, ChildStderr, Stdio},
    thread,
    time::{Duration, Instant},
};

use netsplit_base::clock::BootInstant;
use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_protocol::events::{Gap, GapCause, Reverted};
use netsplit_run::{
    compare::Comparison,
    hunt::HuntResult,
    recorder::{EVENTS_FILE, read_events},
    suite::{SuiteResult, SuiteVerdict},
};
use netsplit_spec::cluster::{Inventory, Store};
use serde_json::Value;

use super::virtual_address;
use crate::{
    fixture::wait_for_words,
    harness::{CommandOutput, at_once, output_of, poll_until},
    real_hosts::{Hosts, address},
    second_try, systems,
};

/// A cut of the leader for some seconds.
const SHORT: &str = r#"
title = "Patroni's REST API on the primary is dropped for some seconds"

[[step]]
apply = "policies/cuts/primary-8008-drop.toml"

[[step]]
wait = "5s"

[[step]]
revert = true

[[expect]]
that = "leader-unchanged"
"#;

/// What is stopped, the end of the run starts again.
const STOPPED: &str = r#"
title = "Patroni is stopped on a standby"

[[step]]
stop = "patroni"
node = "pg1"

[[expect]]
that = "leader-unchanged"
"#;

/// Notes each call in the user's home.
const SSH: &str = "#!/bin/sh\necho \"$@\" >> ~/calls\nexec /usr/bin/ssh \"$@\"\n";

/// A healthy cluster, and the laptop.
struct Cluster {
    hosts: Hosts,
    inventory: &'static str,
}

impl Cluster {
    fn up(store: Store) -> Self {
        let hosts = Hosts::up();
        let inventory = hosts.cluster_with(store);
        Self { hosts, inventory }
    }

    /// Runs a shipped scenario that passes with another leader at its end.
    fn fails_over(&self, scenario: &str, out: &str) -> RunResult {
        let leader = self.hosts.leader("pg3");
        let (output, result): (_, RunResult) = self.hosts.run(&[scenario], out);
        second_try::if_spoiled(&result, RunVerdict::Pass);
        assert_eq!((output.code, result.verdict), (Some(0), RunVerdict::Pass), "{output:?}");
        assert_ne!(self.hosts.leader("pg3"), leader);
        result
    }

    fn netsplit(&self, arguments: &[&str]) -> CommandOutput {
        output_of(&mut self.hosts.netsplit(&[arguments, &["--cluster", self.inventory]].concat()))
    }

    /// Returns what a client on the host `ha` meets.
    fn meets(&self, host: &str, port: u16) -> Result<(), ErrorKind> {
        let (to, patience) = ((address(host), port).into(), Duration::from_millis(500));
        let met = self.hosts.within("ha", || TcpStream::connect_timeout(&to, patience));
        met.map(drop).map_err(|error| error.kind())
    }

    /// Applies a shipped cut, and reverts it as soon as a client has met it.
    fn cut(&self, policy: &str, port: u16, met: ErrorKind) {
        let netsplit =
            |words: &str| output_of(&mut self.hosts.netsplit(&words.split(' ').collect::<Vec<_>>())).data();
        let named = format!("--cluster {}", self.inventory);
        let (host, place) = match policy.split('-').next() {
            Some("primary") => ("pg2", named.as_str()),
            Some("replica") => ("pg1", named.as_str()),
            _ => ("pg3", "--on ssh:pg3"),
        };
        let apply = format!("apply policies/cuts/{policy} {place} --for 15s --format json");
        let cut: Value = serde_json::from_str(&netsplit(&apply)).unwrap();
        assert_eq!(self.meets(host, port), Err(met), "{policy}: {cut}");
        netsplit(&format!("revert {} --on ssh:{host}", cut["id"].as_str().unwrap()));
        assert_eq!(self.meets(host, port), Ok(()), "{policy} after the revert");
        let closed = cut["closed_sockets"][host].as_u64() > Some(0);
        assert_eq!(closed, policy.ends_with("closed.toml"), "{policy}: {cut}");
    }

    /// Starts a live view. Returns it with its messages, and with what changes on which subject.
    fn watch(&self) -> (Child, Lines<BufReader<ChildStderr>>, impl Iterator<Item = (String, String)>) {
        let watch = ["watch", "--format", "json", "--cluster", self.inventory];
        let mut watch =
            self.hosts.netsplit(&watch).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let said = BufReader::new(watch.stderr.take().unwrap()).lines();
        let changes = BufReader::new(watch.stdout.take().unwrap()).lines().map(|line| {
            let change: Value = serde_json::from_str(&line.unwrap()).unwrap();
            (change["subject"].as_str().unwrap().to_owned(), change["what"].as_str().unwrap().to_owned())
        });
        (watch, said, changes)
    }

    /// Starts a run, and returns when its cut is in force.
    fn begin(&self, scenario: &str, out: &str) -> (Child, Lines<BufReader<ChildStderr>>) {
        let mut run =
            self.hosts.netsplit(&["run", scenario, "--yes", "--out", out, "--cluster", self.inventory]);
        let mut run = run.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
        let mut said = BufReader::new(run.stderr.take().unwrap()).lines();
        assert!(said.any(|line| line.unwrap().contains("cut in force")));
        (run, said)
    }

    /// Returns what is in force on a host, or runs there.
    fn traces(&self, host: &str) -> String {
        self.hosts
            .on(host, &["sh", "-c", "pgrep netsplit-agent; ls -d /sys/fs/bpf/netsplit* 2> /dev/null || true"])
    }
}

#[test]
fn the_shipped_files_work_on_a_real_cluster() {
    let cluster = Cluster::up(Store::Etcd3);
    commands_run_on_each_host(&cluster);
    let shipped = |folder: &'static str| {
        let files = fs::read_dir(cluster.hosts.on_laptop(&format!("policies/{folder}"))).unwrap();
        files.map(move |file| format!("{folder}/{}", file.unwrap().file_name().display()))
    };
    let policies: Vec<_> = ["cuts", "gray", "topologies"].into_iter().flat_map(shipped).collect();
    // By default, sshd refuses some of more than ten logins at the same time.
    for some in policies.chunks(4) {
        at_once(some, |policy| {
            let file = format!("policies/{policy}");
            let dry_run = ["apply", &file, "--dry-run", "--on", "ssh:dba@pg3"];
            let mut planned = cluster.netsplit(&dry_run);
            // pg3 is reached through pg1, so the dry run refuses to cut them apart, as the command would.
            if !policy.starts_with("cuts/")
                && (planned.err.contains("pg1: rule") || planned.err.contains("pg3: rule"))
                && planned.err.contains(":22")
            {
                planned = cluster.netsplit(&[&dry_run[..], &["--cut-own-session"]].concat());
            }
            if ["topologies/edge.toml", "topologies/ring.toml"].contains(&policy.as_str()) {
                // They need etcd on a host of its own.
                let is_explained = planned.complaint().contains("if etcd runs on");
                assert!(planned.code == Some(2) && is_explained, "{policy}: {planned:?}");
                return;
            }
            let plan = planned.data();
            if let Some(cut) = policy.strip_prefix("cuts/") {
                assert_eq!(plan.contains("pg2"), cut.starts_with("primary"), "{policy}: {plan}");
            }
        });
    }
    let cuts = policies.iter().filter_map(|policy| policy.strip_prefix("cuts/"));
    clients_meet_each_cut(&cluster, cuts.map(str::to_owned).collect());
    let reset = ["apply", "policies/cuts/replica-5432-reset.toml", "--prove", "--format", "json"];
    let cut: Value = serde_json::from_str(&cluster.netsplit(&reset).data()).unwrap();
    let (id, node) = (cut["id"].as_str().unwrap(), cut["nodes"][0]["node"].as_str().unwrap());
    output_of(&mut cluster.hosts.netsplit(&["revert", id, "--on", &format!("ssh:{node}")])).data();
    a_run_goes_on_after_a_failure_of_the_laptop_s_network(&cluster);
}

/// Each cut lasts for a moment. Between two cuts of PostgreSQL's port, Patroni can renew the leader key.
fn clients_meet_each_cut(cluster: &Cluster, mut policies: Vec<String>) {
    for (action, met) in [
        ("drop", ErrorKind::TimedOut),
        ("reject", ErrorKind::ConnectionRefused),
        ("reset", ErrorKind::ConnectionRefused),
        ("closed", ErrorKind::TimedOut),
    ] {
        for port in [5432, 8008] {
            let name = format!("-{port}-{action}.toml");
            let (same, others): (Vec<_>, Vec<_>) =
                policies.into_iter().partition(|policy| policy.ends_with(&name));
            // Each of them cuts another host.
            at_once(&same, |policy| cluster.cut(policy, port, met));
            policies = others;
        }
    }
    assert!(policies.is_empty(), "not applied: {policies:?}");
}

/// The laptop reaches no host for some seconds, while the scenario waits. What the hosts saw meanwhile comes late, and nothing is lost.
fn a_run_goes_on_after_a_failure_of_the_laptop_s_network(cluster: &Cluster) {
    // The cut of a standby lets the client write on.
    let scenario = SHORT.replace("primary", "replica").replace("5s", "20s");
    fs::write(cluster.hosts.on_laptop("cut.toml"), scenario).unwrap();
    let (mut run, said) = cluster.begin("cut.toml", "cut");
    wait_for_words(&cluster.hosts.on_laptop("cut").join(EVENTS_FILE), "\"wait 20s\"", Duration::from_mins(1));
    cluster.hosts.cut_off("laptop", true);
    let begin = BootInstant::now();
    // An event counts as late after 5 s.
    thread::sleep(Duration::from_secs(7));
    let end = BootInstant::now();
    cluster.hosts.cut_off("laptop", false);
    let said: Vec<_> = said.map_while(Result::ok).collect();
    assert_eq!(run.wait().unwrap().code(), Some(0), "{said:#?}");

    // The client writes from the host `ha`.
    let result: RunResult = cluster.hosts.result("cut");
    let is_told = |words: &str| result.troubles.iter().any(|trouble| trouble.contains(words));
    assert!(is_told("events from dba@ha came up to") && !is_told("lost"), "{:?}", result.troubles);
    let events = read_events(&cluster.hosts.on_laptop("cut").join(EVENTS_FILE)).unwrap();
    let writes = events.iter().filter_map(|event| Some((event.write_by("app")?.id, event.boot_ns)));
    let (rows, times): (Vec<_>, Vec<_>) = writes.unzip();
    assert!(rows.iter().copied().eq((1..).take(rows.len())), "each write is recorded once: {rows:?}");
    assert!(times.iter().any(|time| (begin..end).contains(time)), "{begin:?} to {end:?}: {times:?}");
}

/// The store is a `ZooKeeper`, which netsplit cannot watch.
#[test]
fn runs_are_watched_compared_and_killed() {
    let cluster = Cluster::up(Store::Zookeeper);
    a_suite_is_watched(&cluster);
    an_operator_is_asked_after_one_connection_to_each_host(&cluster);
    a_run_goes_on_over_new_connections(&cluster);
    no_run_begins_while_a_cut_is_in_force(&cluster);
    a_cut_ends_when_its_controller_or_its_agent_is_killed(&cluster);
    patroni_says_who_leads(&cluster);
    a_hunt_needs_the_owner_s_word(&cluster);
}

/// The second scenario begins only when the cluster has recovered from the first one.
fn a_suite_is_watched(cluster: &Cluster) {
    fs::write(cluster.hosts.on_laptop("stopped.toml"), STOPPED).unwrap();
    fs::write(cluster.hosts.on_laptop("short.toml"), SHORT).unwrap();
    // A standby has just started. HAProxy needs a few checks before it takes it, and its member key follows in Patroni's next loop.
    let end = Instant::now() + Duration::from_mins(1);
    let (mut watch, _said, mut changes) = loop {
        let (mut watch, said, changes) = cluster.watch();
        let mut said = said.map_while(Result::ok);
        let first = said.find(|line| line.starts_with("watching")).unwrap();
        if first.ends_with("pg2 leads; healthy") {
            break (watch, said, changes);
        }
        assert!(Instant::now() < end && first.contains("pg2 leads"), "{first}");
        drop(changes);
        watch.wait().unwrap();
    };

    let (output, suite): (_, SuiteResult) = cluster.hosts.run(&["stopped.toml", "short.toml"], "suite");
    second_try::if_suite_is_spoiled(&cluster.hosts.on_laptop("suite"));
    assert_eq!((output.code, suite.verdict), (Some(0), SuiteVerdict::Pass), "{output:?}");

    for (subject, what) in [
        ("pg1", "postgres-stopped"),
        ("pg1", "streaming-begins"),
        ("pg2", "cut-in-force"),
        ("pg2", "cut-reverted"),
    ] {
        assert!(changes.any(|change| change == (subject.to_owned(), what.to_owned())), "{subject}: {what}");
    }
    drop(changes);
    assert_eq!(watch.wait().unwrap().code(), Some(0));
}

fn an_operator_is_asked_after_one_connection_to_each_host(cluster: &Cluster) {
    let ssh = cluster.hosts.on_laptop("bin/ssh");
    fs::create_dir(ssh.parent().unwrap()).unwrap();
    fs::write(&ssh, SSH).unwrap();
    fs::set_permissions(ssh, Permissions::from_mode(0o755)).unwrap();
    let mut run = cluster.hosts.netsplit(&["run", "short.toml", "--cluster", cluster.inventory]);
    let asked = output_of(run.env("PATH", "/home/me/bin:/usr/bin:/bin:/opt/netsplit/bin"));
    assert!(asked.code == Some(2) && asked.complaint().contains("agree only on a terminal"), "{asked:?}");
    let calls = fs::read_to_string(cluster.hosts.on_laptop("calls")).unwrap();
    // The cluster is watched from `ha`.
    for host in ["pg1", "pg2", "pg3", "ha"] {
        assert_eq!(calls.matches(&format!("-- {host} exec")).count(), 1, "{host}: {calls}");
    }
}

fn commands_run_on_each_host(cluster: &Cluster) {
    let hosts = &cluster.hosts;
    let own = Inventory::load(&hosts.on_laptop(cluster.inventory)).unwrap();
    let password = &own.postgres.as_ref().unwrap().password;
    let system = systems::BY_COMMANDS.replace("PGPASSWORD = \"", &format!("PGPASSWORD = \"{password}"));
    fs::write(hosts.on_laptop("system.toml"), system).unwrap();
    let targets = own.nodes.iter().map(|node| node.transport.to_string());
    output_of(
        hosts.netsplit(&["discover", "--system", "system.toml", "--out", "commands.toml"]).args(targets),
    )
    .data();
    let addresses = |cluster: &Inventory| cluster.nodes.iter().map(|node| node.address).collect::<Vec<_>>();
    assert_eq!(addresses(&Inventory::load(&hosts.on_laptop("commands.toml")).unwrap()), addresses(&own));
    fs::write(
        hosts.on_laptop("paused.toml"),
        systems::PAUSED.replace("pgrep", "test $(id -u) != 0 && pgrep"),
    )
    .unwrap();
    let compare = "compare paused.toml --cluster commands.toml --yes --vary step.2.wait=2s,3s --repeat 1 --format json --out paused";
    let network = format!("/proc/{}/ns/net", hosts.first_process("ha").unwrap());
    systems::assert_measured(network.into(), || {
        let compared = output_of(&mut hosts.netsplit(&compare.split(' ').collect::<Vec<_>>())).data();
        let comparison: Comparison = serde_json::from_str(&compared).unwrap();
        assert_eq!(comparison.counted(), (2, 2));
        let run = hosts.on_laptop("paused").join(&comparison.cells[0].runs[0].directory);
        assert!(
            !fs::read_to_string(run.join("inventory.toml")).unwrap().contains(&format!("\"{password}\""))
        );
        run
    });
}

/// A step stops each `ssh` of its own netsplit, so these connections stay silent for ever. It kills those to the clients' host.
fn a_run_goes_on_over_new_connections(cluster: &Cluster) {
    let signals = r#"kill -STOP $(pgrep -P $PPID -x ssh) && kill -KILL $(pgrep -P $PPID -f " h[a] exec")"#;
    let stop = &format!("[[step]]\nrun = ['sh', '-c', '{signals}']\n\n[[step]]\nwait");
    fs::write(cluster.hosts.on_laptop("silent.toml"), SHORT.replace("[[step]]\nwait", stop)).unwrap();
    let (output, result): (_, RunResult) = cluster.hosts.run(&["silent.toml"], "silent");
    second_try::if_spoiled(&result, RunVerdict::Pass);
    assert_eq!((output.code, result.verdict), (Some(0), RunVerdict::Pass), "{output:?}");
    let events = read_events(&cluster.hosts.on_laptop("silent").join(EVENTS_FILE)).unwrap();
    let rows: Vec<_> = events.iter().filter_map(|event| Some(event.write_by("app")?.id)).collect();
    assert!(rows.iter().copied().eq((1..).take(rows.len())), "each write is recorded once: {rows:?}");
    let ends: Vec<_> = events.iter().filter_map(|event| Some(&*event.after::<Reverted>()?.why)).collect();
    assert_eq!(ends, [Reverted::REVERT]);
    let mut gaps = events.iter().filter_map(|event| event.after::<Gap>());
    assert!(gaps.all(|gap| gap.cause != GapCause::Connection), "{output:?}");
    poll_until("all agents end", Duration::from_mins(1), || cluster.traces("pg2").is_empty());
}

/// The cut of another operator would change what the run measures.
fn no_run_begins_while_a_cut_is_in_force(cluster: &Cluster) {
    let rule = "description = 'Another operator'\n[[rule]]\nnode = 'pg1'\nports = [5433]\naction = 'drop'\n";
    fs::write(cluster.hosts.on_laptop("other.toml"), rule).unwrap();
    let id = cluster.netsplit(&["apply", "other.toml", "--for", "5m"]).data();
    let id = id.trim();
    let refused = cluster.netsplit(&["run", "short.toml", "--yes", "--out", "refused"]);
    let said = refused.complaint();
    assert!(
        refused.code == Some(3) && said.contains(&format!("{id} (Another operator) on pg1")),
        "{refused:?}"
    );
    // The command that it names works as it stands.
    let revert = said.split('`').find(|words| words.starts_with("netsplit revert")).unwrap();
    let words: Vec<_> = revert.split(' ').skip(1).collect();
    let reverted = output_of(&mut cluster.hosts.netsplit(&words));
    assert!(reverted.code == Some(0) && reverted.err.contains(id), "{reverted:?}");
    assert!(!cluster.hosts.on_laptop("refused").exists(), "no run began");
}

/// What only the store could tell is said to come from Patroni, with coarser times. The client writes to a virtual address.
fn patroni_says_who_leads(cluster: &Cluster) {
    poll_until("two standbys", Duration::from_mins(2), || cluster.hosts.standbys() == 2);
    let store = "ZooKeeper, watched by Patroni's REST API to about a second";
    // From here on, runs use the inventory that netsplit writes.
    fs::remove_file(cluster.hosts.on_laptop("inventory.toml")).unwrap();
    let found = output_of(&mut cluster.hosts.netsplit(&["discover", "ssh:pg1"]));
    assert!(found.code == Some(0) && found.err.contains(store), "{found:?}");
    let inventory = cluster.hosts.on_laptop("inventory.toml");
    let described = fs::read_to_string(&inventory).unwrap();
    let client = virtual_address::for_clients_on_another_host(&cluster.hosts);
    fs::write(&inventory, format!("{described}{client}")).unwrap();
    let doctor = cluster.netsplit(&["doctor", "--format", "json"]);
    assert!(doctor.code == Some(0) && doctor.out.contains("cannot watch ZooKeeper itself"), "{doctor:?}");
    assert!(doctor.out.contains("reaches the primary from ssh:ha"), "{doctor:?}");
    let paths = cluster.netsplit(&["paths", "-v"]);
    assert!(paths.code == Some(0) && paths.out.contains(":2181"), "{paths:?}");

    // systemd stops and starts Patroni on the leader. The address moves to the next one.
    let result = cluster.fails_over("policies/patroni-ha/primary-process-4.toml", "stopped");
    for figure in result.figures.each() {
        assert!(figure.value.is_some() && !figure.at_least, "{figure:?}");
    }
    assert_eq!(virtual_address::holders(&cluster.hosts), [cluster.hosts.leader("pg3").unwrap()]);
    assert!(!result.troubles.iter().any(|said| said.contains("no login")), "{:?}", result.troubles);
    fs::write(inventory, described).unwrap();
    let [report, events] = ["report.md", "events.jsonl"]
        .map(|file| fs::read_to_string(cluster.hosts.on_laptop("stopped").join(file)).unwrap());
    assert!(report.contains(store) && !report.contains("etcd") && !events.contains("etcd"), "{report}");
}

fn a_hunt_needs_the_owner_s_word(cluster: &Cluster) {
    let hunt = ["hunt", "--for", "1s", "--seed", "1", "--out", "hunt"];
    let refused = cluster.netsplit(&hunt);
    assert!(refused.code == Some(2) && refused.err.contains("--may-destroy"), "{refused:?}");
    let output = cluster.netsplit(&[&hunt[..], &["--may-destroy", "main"]].concat());
    let result: HuntResult = cluster.hosts.result("hunt");
    assert_eq!((output.code, result.runs), (Some(i32::from(!result.finds.is_empty())), 1), "{output:?}");
}

fn a_cut_ends_when_its_controller_or_its_agent_is_killed(cluster: &Cluster) {
    // While this run goes on, no other one begins. The next one begins after this one was killed.
    fs::write(cluster.hosts.on_laptop("long.toml"), SHORT.replace("5s", "60s")).unwrap();
    let (mut run, _said) = cluster.begin("long.toml", "killed");
    let refused = cluster.netsplit(&["run", "short.toml", "--yes", "--out", "second"]);
    // Which host is asked first depends on the hosts, not on the inventory.
    let said = |node| {
        format!("no run can begin on `main`: me@laptop has been using {node} for another run since 20")
    };
    let is_said = Hosts::ALL.iter().any(|node| refused.complaint().contains(&said(node)));
    assert!(refused.code == Some(3) && is_said, "{refused:?}");
    run.kill().unwrap();
    run.wait().unwrap();
    // Each agent keeps its host reserved until it has ended.
    poll_until("the agents revert and end", Duration::from_secs(30), || {
        Hosts::ALL.iter().chain(&["ha"]).all(|host| cluster.traces(host).is_empty())
    });

    // Another agent takes the place of a killed one, and ends its cut. The clients of one that was asked to end start again.
    let (mut run, said) = cluster.begin("short.toml", "without-agent");
    cluster.hosts.on("pg2", &["pkill", "-KILL", "netsplit-agent"]);
    cluster.hosts.on("ha", &["pkill", "-TERM", "netsplit-agent"]);
    said.for_each(drop);
    assert_eq!(run.wait().unwrap().code(), Some(3));
    let RunResult { grounds, figures, troubles, .. } = cluster.hosts.result("without-agent");
    assert!(grounds.gaps.iter().all(|gap| gap.to_s.is_some()), "{grounds:#?}");
    assert_eq!((figures.lost_writes.value, figures.lost_writes.at_least), (Some(0.0), true), "{figures:#?}");
    assert!(!troubles.iter().any(|said| said.contains("may still be in")), "{troubles:?}");
    assert_eq!(cluster.traces("pg2"), "");

    // The network fails for the controller, and comes back after the run. A live view shows the cuts on the other hosts meanwhile.
    let (mut watch, mut seen, mut changes) = cluster.watch();
    assert!(seen.any(|line| line.unwrap().starts_with("watching")));
    let mut shows_a_cut_on = |node: &str| {
        let rule = format!("description = 'x'\n[[rule]]\nnode = '{node}'\nports = [5433]\naction = 'drop'\n");
        fs::write(cluster.hosts.on_laptop("one.toml"), rule).unwrap();
        let id = cluster.netsplit(&["apply", "one.toml", "--for", "60s"]).data();
        assert!(changes.any(|change| change == (node.to_owned(), "cut-in-force".to_owned())), "{node}");
        output_of(&mut cluster.hosts.netsplit(&["revert", id.trim(), "--on", &format!("ssh:{node}")])).data();
    };
    let (mut run, said) = cluster.begin("short.toml", "unreachable");
    cluster.hosts.cut_off("pg2", true);
    said.for_each(drop);
    assert_eq!(run.wait().unwrap().code(), Some(3));
    let result: RunResult = cluster.hosts.result("unreachable");
    assert!(
        result.reason.as_ref().is_some_and(|reason| reason.contains("its time limit ends it")),
        "{result:#?}"
    );
    let split_brain = result.figures.split_brain;
    assert!(split_brain.value.is_none() && split_brain.rests_on.contains("pg2"), "{split_brain:?}");
    shows_a_cut_on("pg1");
    cluster.hosts.cut_off("pg2", false);
    // The laptop may still wait for the answer to an ARP request that was lost. Then its next connection fails with "no route to host".
    cluster.hosts.wait_for("pg2").unwrap();
    shows_a_cut_on("pg2");
    drop(changes);
    // The leader was cut off, and the cluster may have recovered by now. The watch has not seen that node for a time.
    let findings = seen.map_while(Result::ok).collect::<Vec<_>>().join("\n");
    let is_unhealthy = findings.contains("not healthy at the end");
    assert_eq!(watch.wait().unwrap().code(), Some(if is_unhealthy { 1 } else { 3 }), "{findings}");
    poll_until("the agent reverts and ends", Duration::from_mins(1), || cluster.traces("pg2").is_empty());
}
