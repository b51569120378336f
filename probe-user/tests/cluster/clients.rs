//! Tests what netsplit says of its clients against independent ones. These share no code with netsplit's own: each is a `psql`.

use std::{
    fs,
    io::{BufRead, BufReader, Write},
    process::Stdio,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::Duration,
};

use netsplit_base::clock::BootInstant;
use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_history::ClientResult;
use netsplit_lab::{Machine, Options, Settings};
use netsplit_spec::cluster::{Client, Inventory};

use crate::{
    fixture::{TestLab, poll_until, write},
    harness::netsplit_command,
    independent::{Reported, write_until},
    scenario::poller::{every, then_over},
    second_try,
};

const PACE: Duration = Duration::from_millis(400);

/// How far a time of netsplit may be from that of an independent client, in seconds. Each can wait seconds for a silent server.
const TOLERANCE: f64 = 4.0;

const ADDRESS: &str = "10.88.0.99";

const ISOLATED: &str = r#"
[[step]]
topology = [{ kind = "isolate", node = "@leader", from = ["*", "@dcs", "@haproxy"], action = "drop" }]
[[step]]
until = "writes-back"
within = "60s"
[[step]]
wait = "12s"
[[step]]
revert = true
[[expect]]
that = "new-leader"
within = "2 * ttl"
"#;

pub(crate) fn lab(what: &str, settings: &[&str]) -> TestLab {
    let dynamic = settings.iter().map(|setting| setting.parse().unwrap()).collect();
    let lab =
        TestLab::with(what, |fast| Options { settings: Settings { dynamic, ..Settings::default() }, ..fast });
    lab.name.sql(&lab.leader(), "CREATE TABLE own (id int, at timestamptz DEFAULT clock_timestamp())");
    lab
}

pub(crate) fn sql(lab: &TestLab, machine: &str, connect: &str, statement: &str) -> Option<String> {
    let output =
        lab.on(machine, &["timeout", "10", "psql", "-XqAt", connect, "-c", statement]).output().unwrap();
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// Runs a scenario while `beside` works. Returns the result, the terminal's text, and what `beside` has seen.
pub(crate) fn run<T: Send>(
    inventory: &Inventory,
    scenario: &str,
    beside: impl FnOnce(&AtomicBool) -> T + Send,
) -> (Reported, String, T) {
    let (folder, over) = (tempfile::tempdir().unwrap(), AtomicBool::new(false));
    let (cluster, out) = (folder.path().join("inventory.toml"), folder.path().join("run"));
    inventory.save(&cluster).unwrap();
    let mut run = netsplit_command();
    run.arg("run").arg(write(folder.path(), "clients", &format!("title = 'clients'\n{scenario}")));
    run.arg("--cluster").arg(cluster).arg("--out").arg(&out).arg("-v");
    thread::scope(|scope| {
        let seen = scope.spawn(|| beside(&over));
        let output = then_over(&over, || run.output().unwrap());
        let said = String::from_utf8_lossy(&[output.stderr, output.stdout].concat()).into_owned();
        assert!(out.join("result.json").exists(), "{said}");
        (Reported::read(&out), said, seen.join().unwrap())
    })
}

fn client<'r>(result: &'r RunResult, name: &str) -> &'r ClientResult {
    result
        .clients
        .iter()
        .find(|client| client.name == name)
        .unwrap_or_else(|| panic!("{name}: {:?}", result.reason))
}

/// Returns the longest time between two of these moments, in seconds.
pub(crate) fn longest_gap(moments: impl IntoIterator<Item = BootInstant>) -> f64 {
    let moments: Vec<_> = moments.into_iter().collect();
    moments.windows(2).map(|pair| pair[1].seconds_after(pair[0])).fold(0.0, f64::max)
}

#[track_caller]
pub(crate) fn assert_near(reported: Option<f64>, independent: f64, said: &str) {
    assert!(independent > TOLERANCE, "the independent client met only {independent} s\n{said}");
    assert!((reported.unwrap() - independent).abs() < TOLERANCE, "{reported:?}, not {independent}\n{said}");
}

fn has_cause(result: &RunResult, name: &str) -> bool {
    result.causes.iter().any(|cause| cause.name == name)
}

#[test]
fn refused_connections_and_stale_reads_are_measured() {
    let lab = lab("fresh", &[]);
    let haproxy = lab.inventory().haproxy.clone().unwrap();
    let [primary, replica] = [haproxy.primary, haproxy.replica.unwrap()]
        .map(|address| format!("host={} port={} connect_timeout=2", address.ip(), address.port()));
    let insert = || sql(&lab, "mon", &primary, "INSERT INTO own VALUES (0)");
    let cut = |rule: &str| {
        format!(
            "[[step]]\nrule = [{{ {rule}, action = 'drop' }}]\n[[step]]\nwait = '12s'\n[[step]]\nrevert = true\n\
             [[step]]\nwait = '4s'\n[[expect]]\nthat = 'writes-continue'\n"
        )
    };

    let scenario =
        format!("accept.outage = '5s'\n{}", cut("node = '@leader', ports = [5432], flows = 'new'"));
    let (Reported { result, .. }, said, writes) =
        run(lab.inventory(), &scenario, |over| every(PACE, over, insert));
    second_try::if_spoiled(&result, RunVerdict::NotAcceptable);
    assert_eq!(result.verdict, RunVerdict::NotAcceptable, "{said}");
    assert_near(result.figures.outage.value, longest_gap(writes.iter().map(|(at, _)| *at)), &said);
    assert!(
        client(&result, "app").outage.is_some_and(|seconds| seconds < 2.0)
            && said.contains("The cut separated new-connections"),
        "{said}"
    );

    let lag = "[[expect]]\nthat = 'lag'\nnode = '@any-replica'\nat_least = '8s'";
    let scenario =
        format!("accept.stale_reads = '5s'\n{}{lag}", cut("node = '@any-replica', peer_ports = [5432]"));
    // Two reads in a row meet both standbys, unless netsplit's reader comes between them.
    let age = || {
        sql(&lab, "mon", &replica, "SELECT extract(epoch FROM now() - max(at)) FROM own")?.parse::<f64>().ok()
    };
    let (Reported { result, end, .. }, said, ages) = run(lab.inventory(), &scenario, |over| {
        insert();
        thread::sleep(PACE);
        every(PACE, over, || insert().and_then(|_| Some(age()?.max(age()?))))
    });
    second_try::if_spoiled(&result, RunVerdict::NotAcceptable);
    assert_eq!(result.verdict, RunVerdict::NotAcceptable, "{said}");
    // The standby catches up at the primary's next retransmission. That can come after netsplit's clients have ended.
    let meanwhile = ages.iter().filter(|(at, _)| *at <= end);
    assert_near(
        client(&result, "reader").stalest_read,
        meanwhile.map(|(_, age)| *age).fold(0.0, f64::max),
        &said,
    );

    for node in &lab.inventory().nodes {
        let folder = node.data_dir.as_ref().unwrap().parent().unwrap();
        let logs =
            fs::read_dir(folder).unwrap().flatten().filter_map(|file| fs::read_to_string(file.path()).ok());
        let log: String = logs.collect();
        assert!(log.contains("database system is ready"), "no log of PostgreSQL in {}", folder.display());
        assert!(!log.contains("netsplit.writes_"), "a statement of a client failed on {}: {log}", node.name);
    }
}

#[test]
fn an_isolated_primary_loses_writes_keeps_sessions_and_keeps_its_address() {
    let lab = lab("sides", &["haproxy.shutdown_sessions=false"]);
    let (old, mut inventory) = (lab.leader(), lab.inventory().clone());
    inventory.virtual_address = Some(ADDRESS.parse().unwrap());
    let take_address = |node: &str| {
        assert!(lab.on(node, &["ip", "address", "add", ADDRESS, "dev", "lo"]).status().unwrap().success());
    };
    take_address(&old);
    let proxy = inventory.written_to();
    let direct = format!("host={} connect_timeout=2", inventory.node(&old).unwrap().address);
    let outside = lab.layout().target(Machine::named("mon").unwrap());
    // This application runs outside the cluster, and finds the primary itself.
    let hosts: Vec<_> = inventory.nodes.iter().map(|node| node.address.to_string()).collect();
    let shop = format!("host={} dbname=shop target_session_attrs=read-write", hosts.join(","));
    lab.name.sql(&old, "CREATE DATABASE shop");
    let scenario = format!(
        "accept = {{ lost_writes = 'any', because = 'A test.' }}\nclients = [{{ name = 'shop', from = '{outside}', connect = '{shop}' }}]\n{ISOLATED}"
    );
    let (reported, said, (rows, answers, taken)) = run(&inventory, &scenario, |over| {
        let mut session = lab
            .on("mon", &["psql", "-XqAt", &proxy])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        session.stdin.take().unwrap().write_all(b"SELECT 1 \\watch 0.5\n").unwrap();
        let answers = BufReader::new(session.stdout.take().unwrap());
        thread::scope(|scope| {
            // The end of the session ends its wait, too.
            let answers = scope.spawn(|| {
                answers.lines().map(drop).chain([()]).map(|()| BootInstant::now()).collect::<Vec<_>>()
            });
            let taken = scope.spawn(|| {
                let new = || lab.status().ok()?.leader.filter(|leader| *leader != old);
                poll_until("a failover", || over.load(Ordering::Relaxed) || new().is_some());
                take_address(&new()?);
                Some(BootInstant::now())
            });
            let rows = write_until(over, 1, 0, |_, id| {
                sql(&lab, &old, &direct, &format!("INSERT INTO own VALUES ({id})")).is_some()
            });
            session.kill().unwrap();
            session.wait().unwrap();
            (rows, answers.join().unwrap(), taken.join().unwrap())
        })
    });

    let kept =
        lab.name.sql(&lab.leader(), "SELECT id FROM own").lines().map(|id| id.parse().unwrap()).collect();
    for name in [&format!("beside-{old}"), "shop"] {
        reported.confirm_lost(&old, name, &rows, &kept);
    }
    // The independent clients go on while netsplit writes its reports. That time does not count.
    let Reported { result, end, .. } = reported;
    let hung = longest_gap(answers.into_iter().map(|at| at.min(end)));
    assert!(said.contains(&format!("from a client on {old} itself")), "{said}");
    assert!(result.troubles.iter().any(|it| it.contains("the cut lets ARP")), "{:?}", result.troubles);
    assert_near(client(&result, "patient").outage, hung, &said);
    assert_near(result.figures.two_holders.as_ref().unwrap().value, end.seconds_after(taken.unwrap()), &said);
    second_try::if_spoiled(&result, RunVerdict::NotAcceptable);
    assert_eq!(result.verdict, RunVerdict::NotAcceptable, "{said}");
    assert!(
        has_cause(&result, "proxy-keeps-sessions") && has_cause(&result, "asynchronous-replication"),
        "{said}"
    );
}

#[test]
fn a_list_of_hosts_hangs_and_a_cancelled_commit_is_lost() {
    let lab = lab("strict", &["synchronous_mode=true", "synchronous_mode_strict=true"]);
    let (old, mut inventory) = (lab.leader(), lab.inventory().clone());
    let mut nodes = inventory.nodes.clone();
    nodes.sort_by_key(|node| node.name == old);
    let hosts: Vec<_> = nodes.iter().map(|node| node.address.to_string()).collect();
    let list = format!("host={} target_session_attrs=read-write", hosts.join(","));
    inventory.client = Some(Client { connect: list.clone(), from: None });
    // A client repeats its SYN after 7 and 15 s. The cut ends well between the two, so all clients hang equally long. Since Linux 6.5,
    // that needs this setting.
    let doubling =
        "cd /proc/sys/net/ipv4; test ! -e tcp_syn_linear_timeouts || echo 0 > tcp_syn_linear_timeouts";
    assert!(lab.on("mon", &["sh", "-c", doubling]).status().unwrap().success());
    let scenario = format!(
        "expect = []\n[[step]]\nrule = [{{ node = '{}', ports = [5432], action = 'drop' }}]\n[[step]]\nwait = '10s'\n[[step]]\nrevert = true\n\
         [[step]]\nwait = '10s'",
        nodes[0].name
    );
    let connect = || {
        lab.on("mon", &["psql", "-XqAt", &list, "-c", "SELECT 1"])
            .output()
            .unwrap()
            .status
            .success()
            .then_some(())
    };
    let (Reported { result, .. }, said, connections) =
        run(&inventory, &scenario, |over| every(PACE, over, connect));
    assert_near(
        client(&result, "patient").outage,
        longest_gap(connections.iter().map(|(at, ())| *at)),
        &said,
    );
    assert!(
        result.figures.outage.value.is_some_and(|seconds| seconds < 8.0)
            && has_cause(&result, "no-connect-timeout"),
        "{said}"
    );

    let direct = format!("host={} connect_timeout=2", nodes[2].address);
    let shop = format!(
        "{{ name = 'shop', from = '@leader', connect = '{direct}', timeout = '1s', on_timeout = 'cancel' }}"
    );
    let mut id = 0;
    let cancel_and_read = || {
        id += 1;
        let insert = format!("INSERT INTO own VALUES ({id})");
        // On SIGINT, `psql` cancels its statement.
        lab.on(
            &old,
            &[
                "timeout",
                "--foreground",
                "-k",
                "2",
                "-s",
                "INT",
                "1",
                "psql",
                "-XqAt",
                &direct,
                "-c",
                &insert,
            ],
        )
        .output()
        .unwrap();
        sql(&lab, &old, &direct, &format!("SELECT id FROM own WHERE id = {id}"))?.parse::<i32>().ok()
    };
    let scenario = format!("clients = [{shop}]\n{}", ISOLATED.replace("12s", "1s"));
    let (Reported { result, .. }, said, seen) =
        run(lab.inventory(), &scenario, |over| every(PACE, over, cancel_and_read));
    let kept = lab.name.sql(&lab.leader(), "SELECT coalesce(max(id), 0) FROM own").parse::<i32>().unwrap();
    let gone: Vec<_> = seen.iter().filter(|(_, id)| *id > kept).map(|(at, _)| *at).collect();
    // netsplit cancels one commit a second. The independent client is slower, because it starts two programs for each.
    let span = gone.last().expect("a row that is gone").since(gone[0]).as_secs_f64();
    let most = Duration::from_secs_f64(span + 2.0 * longest_gap(gone.clone())).as_secs() + 1;
    let (shop, least) = (client(&result, "shop"), gone.len().saturating_sub(2) as u64);
    assert!((least..=most).contains(&shop.seen_then_lost.unwrap()), "not {least} to {most} rows\n{said}");
    assert!(shop.lost_writes > Some(0) && shop.lost_writes == shop.seen_then_lost, "{said}");
    assert_eq!(
        (result.verdict, client(&result, "app").lost_writes),
        (RunVerdict::NotAcceptable, Some(0)),
        "{said}"
    );
    let beside = client(&result, &format!("beside-{old}"));
    assert!(beside.lost_writes == Some(0) && beside.seen_then_lost > Some(0), "{said}");
}
