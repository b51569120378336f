//! A cluster whose nodes are containers of podman. netsplit finds it from one of them.

use std::{fs, path::Path, process::Command, thread, time::Duration};

use netsplit_check::verdict::RunResult;
use netsplit_host::within;
use netsplit_lab::hosts::{IMAGE, patroni};
use netsplit_spec::cluster::Target;
use serde_json::json;

use netsplit_spec::cluster::Inventory;

use crate::{
    compare::SCENARIO,
    harness::{at_once, netsplit, netsplit_command, poll_until, run},
    real_hosts::{Hosts, address, etcd, standbys},
    systems,
    watch_lab::watch,
};
use netsplit_fakes::terminal::Terminal;

/// Starts the servers of a node. As in many images, Patroni becomes the first process of the container. If it found no etcd, it would sleep
/// for five seconds.
const SERVERS: &str = r#"
exec >> /data/servers.log 2>&1
mkdir -p /run/postgresql
chown postgres /run/postgresql /data
etcd --data-dir /data/etcd &
until python3 -c 'import urllib.request as web; web.urlopen("http://127.0.0.1:2379/health")' 2> /dev/null; do
    sleep 0.1
done
exec setpriv --reuid=postgres --regid=postgres --init-groups --reset-env -- \
    /var/lib/netsplit/patroni/4.1.5/bin/patroni /data/patroni.yml
"#;

const PATIENCE: Duration = Duration::from_secs(30);

/// Returns the name of a node's container, which is also that of its network namespace.
fn name(node: &str) -> String {
    format!("nst-{}-{node}", std::process::id())
}

/// Three nodes with PostgreSQL, Patroni and etcd. Dropping this removes them, and their network.
struct Containers {
    /// Has a folder for each node.
    data: tempfile::TempDir,
}

impl Containers {
    fn up() -> Self {
        let containers = Self { data: tempfile::tempdir().unwrap() };
        connect();
        at_once(&Hosts::ALL, |node| containers.start(node));
        let pg1 = Target::Netns(name("pg1"));
        poll_until("two standbys", Duration::from_mins(1), || within(&pg1, standbys).unwrap() == 2);
        containers
    }

    fn start(&self, node: &str) {
        let (name, data) = (name(node), self.data.path().join(node));
        fs::create_dir(&data).unwrap();
        let mut config = patroni(node);
        config["log"]["dir"] = json!("/data");
        config["postgresql"]["data_dir"] = json!("/data/postgres");
        // The machine does not crash, so commits need not wait for its disk.
        config["postgresql"]["parameters"] = json!({"fsync": "off"});
        fs::write(data.join("patroni.yml"), config.to_string()).unwrap();
        let variables = data.join("etcd.env");
        fs::write(&variables, etcd(node)).unwrap();
        let options = [
            format!("--name={name}"),
            format!("--network=ns:/run/netns/{name}"),
            format!("--env-file={}", variables.display()),
            format!("--volume={}:/data", data.display()),
        ];
        let [name, network, variables, data] = options.each_ref().map(String::as_str);
        run(
            "podman",
            &[
                "run",
                "--detach",
                name,
                network,
                variables,
                data,
                "--volume=/var/lib/netsplit/patroni:/var/lib/netsplit/patroni:ro",
                "--http-proxy=false",
                "--ulimit=nofile=1024:1024",
                "--ulimit=nproc=4096:4096",
                "--rootfs",
                &format!("{IMAGE}:O"),
                "sh",
                "-c",
                SERVERS,
            ],
        );
    }

    /// Returns the path of a file that is removed with the containers.
    fn file(&self, name: &str) -> String {
        self.data.path().join(name).display().to_string()
    }
}

impl Drop for Containers {
    fn drop(&mut self) {
        if thread::panicking() {
            let logs = Hosts::ALL
                .map(|node| ["servers.log", "patroni.log"].map(|log| self.file(&format!("{node}/{log}"))));
            let _ = Command::new("tail").arg("--lines=20").args(logs.concat()).status();
        }
        // The test may have failed before it made all of them, so errors are ignored.
        at_once(&["pg1", "pg2", "pg3", "bridge"], |node| {
            let name = name(node);
            let _ = Command::new("podman").args(["rm", "--force", "--time", "0", &name]).output();
            let _ = Command::new("ip").args(["netns", "delete", &name]).output();
        });
    }
}

/// Makes a network namespace for each node, and connects them by a bridge.
fn connect() {
    let ip = |words: &str| drop(run("ip", &words.split(' ').collect::<Vec<_>>()));
    let bridge = name("bridge");
    ip(&format!("netns add {bridge}"));
    ip(&format!("-n {bridge} link add bridge type bridge"));
    ip(&format!("-n {bridge} link set bridge up"));
    for node in Hosts::ALL {
        let own = name(node);
        ip(&format!("netns add {own}"));
        ip(&format!("-n {bridge} link add {node} type veth peer name eth0 netns {own}"));
        ip(&format!("-n {bridge} link set {node} master bridge up"));
        ip(&format!("-n {own} address add {}/24 dev eth0", address(node)));
        ip(&format!("-n {own} link set eth0 up"));
        ip(&format!("-n {own} link set lo up"));
    }
}

#[test]
fn a_cluster_in_containers_fails_over_and_is_watched() {
    let containers = Containers::up();
    let inventory = containers.file("inventory.toml");
    let found = netsplit(&["discover", &format!("container:{}", name("pg1")), "--out", &inventory]);
    let words = "`main`, 3 nodes under Patroni 4.1.5, etcd with 3 members";
    assert!(found.err.contains(words) && !found.err.contains("not found out"), "{found:?}");

    let paths = netsplit(&["paths", "--cluster", &inventory]);
    assert!(paths.code == Some(0) && paths.out.contains("paths are open"), "{paths:?}");
    let on_cluster = |words: &[&str], out: &str| {
        let options = ["--cluster", &inventory, "--yes", "--format", "json", "--out", &containers.file(out)];
        let ran = netsplit(&[words, &options].concat());
        assert!(ran.err.contains("which netsplit did not make, it will do this:"), "{ran:?}");
        ran.data()
    };
    // podman stops and starts the leader's container.
    let stopped = concat!(env!("CARGO_MANIFEST_DIR"), "/../policies/patroni-ha/primary-process-4.toml");
    let result: RunResult = serde_json::from_str(&on_cluster(&["run", stopped], "run")).unwrap();
    for figure in result.figures.each() {
        assert!(figure.value.is_some(), "{figure:?}");
    }

    let moment = containers.file("moment.toml");
    fs::write(&moment, SCENARIO).unwrap();
    an_operator_declines(&moment, &inventory, &containers.file("declined"));
    // A container that starts again may have no cut any more.
    let (reboot, out) = (containers.file("reboot.toml"), containers.file("refused"));
    let step = "reboot = true\nnode = \"@leader\"";
    fs::write(&reboot, SCENARIO.replace("wait = \"3s\"", step)).unwrap();
    let refused = netsplit(&["run", &reboot, "--cluster", &inventory, "--yes", "--out", &out]);
    assert!(refused.code == Some(2) && refused.err.contains("`cut` would end on"), "{refused:?}");

    let (commands, paused) = (containers.file("commands.toml"), containers.file("paused.toml"));
    let own = Inventory::load(inventory.as_ref()).unwrap();
    systems::by_commands(&own, "netsplit").save(commands.as_ref()).unwrap();
    fs::write(&paused, systems::PAUSED).unwrap();
    systems::assert_measured(Target::Netns(name("pg1")).namespace_path(), || {
        let out = containers.file("paused");
        netsplit(&["run", &paused, "--cluster", &commands, "--yes", "--out", &out]).data();
        out.into()
    });

    let view = || Terminal::start(watch(&inventory, &[]), (80, 24));
    let early = view();
    early.wait_for("three healthy nodes", PATIENCE, |text| {
        let rows = text.lines().filter(|line| line.contains("accepts") && line.contains("200"));
        text.contains("Healthy") && rows.count() == 3
    });
    // A live view begins beside the last node. When its container is gone, another one has to take its place.
    run("podman", &["kill", &name("pg3")]);
    for view in [view(), early] {
        view.wait_for("the other nodes", PATIENCE, |text| text.contains("Unwell: pg3"));
    }
    // A run waits for the node, although its client should write from there. Ctrl-C ends the wait.
    let mut command = netsplit_command();
    command.args(["run", &moment, "--cluster", &inventory, "--out", &containers.file("declined")]);
    let mut run = Terminal::start(command, (200, 40));
    let waiting = "for the cluster to recover: pg3: processes: ";
    run.wait_for("the reason", PATIENCE, |text| text.contains(waiting));
    run.press(b"\x03");
    assert_eq!(run.code(PATIENCE), Some(130), "{}", run.text());
}

/// Without `--yes`, netsplit says what it will do, and cuts nothing before the operator agrees. Ctrl-C ends the question.
fn an_operator_declines(scenario: &str, inventory: &str, out: &str) {
    for keys in [&b"no\n"[..], b"\x03"] {
        let mut command = netsplit_command();
        command.args(["run", scenario, "--cluster", inventory, "--out", out]);
        let mut terminal = Terminal::start(command, (200, 40));
        let asked = terminal.wait_for("the question", PATIENCE, |text| text.contains("Type `yes` to begin:"));
        assert!(asked.contains("  cut packets on pg"), "{asked}");
        terminal.press(keys);
        assert_eq!(terminal.code(PATIENCE), Some(130), "{}", terminal.text());
        assert!(!Path::new(out).exists(), "no run began");
    }
}
