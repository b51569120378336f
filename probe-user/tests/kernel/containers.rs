//! Tests nodes in containers: cuts, and actions on their servers.

use std::{
    fs::{self, Permissions},
    os::unix::fs::{PermissionsExt, symlink},
    path::Path,
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use netsplit_agent::Local;
use netsplit_host::{Process, ProcessError, namespace_of, namespace_of_process};
use netsplit_protocol::{
    agent::{
        ActionOutcome, ActionRequest, Agent, Operation, PatroniRequest, PutBack, Request, Signal, TO_THE_END,
        Via,
    },
    events::EventSink,
};
use netsplit_spec::cluster::{Inventory, Node, Server};
use serde_json::Value;

use crate::{
    command::{Files, inventory, revert},
    cut::traffic::Met,
    doctor,
    harness::{Pair, netsplit, poll_until, run, words},
};

/// The first process of the container. It poses as Patroni, starts a process that poses as PostgreSQL, and listens on
/// PostgreSQL's port.
const PATRONI: &str = "
import pathlib, signal, socket, subprocess, sys
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
postgres = subprocess.Popen(['postgres', '600'], executable='/usr/bin/sleep')
pathlib.Path('/data/postmaster.pid').write_text(f'{postgres.pid}\\n/data\\n')
port = socket.create_server(('', 5432))
while True:
    port.accept()
";

/// Patroni's configuration.
const CONFIG: &str = "
name: pg1
postgresql: {connect_address: '10.99.0.1:5432', data_dir: /var/pgdata}
";

/// A stand-in for the `patronictl` beside Patroni. It prints the settings and arguments that it was given.
const PATRONICTL: &str = "#!/bin/sh
echo $PATRONICTL_CONFIG_FILE $PATRONI_SCOPE $(pwd) $@
";

/// A Docker engine without a network. It is started only if the machine does not run an engine.
struct Dockerd {
    engine: Child,
    _folder: tempfile::TempDir,
}

impl Dockerd {
    fn start() -> Option<Self> {
        let answers = || Command::new("docker").arg("info").output().unwrap().status.success();
        if answers() {
            return None;
        }
        let folder = tempfile::tempdir().unwrap();
        let mut engine = Command::new("dockerd");
        for (option, name) in [("data-root", "data"), ("exec-root", "run"), ("pidfile", "pid")] {
            engine.arg(format!("--{option}={}", folder.path().join(name).display()));
        }
        engine.args(["--bridge=none", "--iptables=false", "--ip6tables=false", "--storage-driver=vfs"]);
        let engine = engine.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        let started = Self { engine, _folder: folder };
        poll_until("dockerd answers", Duration::from_mins(1), answers);
        Some(started)
    }
}

impl Drop for Dockerd {
    fn drop(&mut self) {
        // On SIGTERM, dockerd also ends its containerd.
        run("kill", &[&self.engine.id().to_string()]);
        self.engine.wait().unwrap();
    }
}

/// A container with the network of a [`Pair`]'s node. It has this machine's programs, and files of its own.
struct Container {
    engine: &'static str,
    name: String,
    pair: Pair,
    _root: tempfile::TempDir,
    _dockerd: Option<Dockerd>,
}

impl Container {
    fn start(engine: &'static str) -> Self {
        let dockerd = (engine == "docker").then(Dockerd::start).flatten();
        let (root, pair) = (tempfile::tempdir().unwrap(), Pair::new());
        for folder in ["data", "etc", "proc", "sys", "dev", "run", "tmp", "usr", "var"] {
            fs::create_dir(root.path().join(folder)).unwrap();
        }
        // An absolute link, as `/var/run` is in most images. This machine has no such folder.
        symlink("/data", root.path().join("var/pgdata")).unwrap();
        for name in ["bin", "lib", "lib64", "sbin"] {
            symlink(Path::new("usr").join(name), root.path().join(name)).unwrap();
        }
        fs::write(root.path().join("patroni.py"), PATRONI).unwrap();
        fs::write(root.path().join("patroni.yml"), CONFIG).unwrap();
        let patronictl = root.path().join("patronictl.py");
        fs::write(&patronictl, PATRONICTL).unwrap();
        fs::set_permissions(patronictl, Permissions::from_mode(0o755)).unwrap();
        let name = format!("netsplit-test-{}", std::process::id());
        let limits = ["--ulimit", "nofile=1024:1024", "--ulimit", "nproc=1024:1024"];
        let begin = [&["run", "--detach", "--name", &name, "--volume", "/usr:/usr:ro"][..], &limits].concat();
        let begin =
            [begin, words("--add-host db.test:10.99.0.7 --volume /dev/null:/usr/bin/getent:ro")].concat();
        // Only Patroni has this variable, not the container's configuration.
        let program = ["env", "PATRONI_SCOPE=main", "python3", "/patroni.py", "/patroni.yml"];
        let path = root.path().display();
        if engine == "podman" {
            let (network, rootfs) = (format!("ns:/run/netns/{}", pair.node), format!("{path}:O"));
            run(engine, &[&begin[..], &["--network", &network, "--rootfs", &rootfs], &program].concat());
        } else {
            let image = run("sh", &["-c", &format!("tar -C {path} -c . | docker import -")]);
            run(engine, &[&begin[..], &["--network", "none", image.trim()], &program].concat());
            // Docker makes the namespace itself. The test gives it the node's name and a new cable.
            let first = run(engine, &["inspect", "--format", "{{.State.Pid}}", &name]);
            run("ip", &["-n", &pair.node, "link", "delete", "eth0"]);
            run("ip", &["netns", "delete", &pair.node]);
            run("ip", &["netns", "attach", &pair.node, first.trim()]);
            pair.exec(&format!("ip link add eth0 type veth peer name eth0 netns {}", pair.peer));
            pair.exec("sysctl --quiet --write net.ipv6.conf.all.disable_ipv6=0");
            pair.set_up_cable();
        }
        Self { engine, name, pair, _root: root, _dockerd: dockerd }
    }

    /// Returns an inventory with the container as its only node.
    fn inventory(&self, address: &str) -> String {
        inventory(&[("pg1", self.target(), address)]) + "data_dir = \"/var/pgdata\"\n"
    }

    fn target(&self) -> String {
        format!("container:{}", self.name)
    }

    fn state(&self) -> String {
        run(self.engine, &["inspect", "--format", "{{.State.Status}}", &self.name]).trim().to_owned()
    }
}

impl Drop for Container {
    fn drop(&mut self) {
        // podman gives the container ten seconds to end, unless it gets another time.
        let now: &[&str] = if self.engine == "podman" { &["--time", "0"] } else { &[] };
        run(self.engine, &[&["rm", "--force"], now, &[&self.name]].concat());
    }
}

#[test]
fn a_container_of_podman_is_cut_and_its_servers_are_stopped_and_started() {
    a_container_is_cut_and_its_servers_are_stopped_and_started("podman");
}

#[test]
fn a_container_of_docker_is_cut_and_its_servers_are_stopped_and_started() {
    a_container_is_cut_and_its_servers_are_stopped_and_started("docker");
}

fn a_container_is_cut_and_its_servers_are_stopped_and_started(engine: &'static str) {
    let container = Container::start(engine);
    is_cut(&container);
    resolves_names_without_getent(&container);
    doctor::examine(&container.target());
    assert_eq!(container.pair.traces(), Vec::<String>::new());
    let node = Inventory::parse(&container.inventory("10.99.0.1"), "x.toml").unwrap().nodes.remove(0);
    poll_until("PostgreSQL runs", Duration::from_secs(20), || Process::of(Server::Postgres, &node).is_ok());
    is_discovered(&container);
    is_acted_on(&container, &node);
}

fn resolves_names_without_getent(container: &Container) {
    let line = format!("apply --on {} --peers db.test --action drop --dry-run", container.target());
    let plan = netsplit(&words(&line)).data();
    assert!(plan.contains("10.99.0.7"), "{plan}");
}

fn is_discovered(container: &Container) {
    let target = container.target();
    let found = netsplit(&["discover", &target, "--out", "-"]).data();
    let transport = format!("transport = \"{target}\"");
    for line in ["scope = \"main\"", "name = \"pg1\"", &transport, "data_dir = \"/var/pgdata\""] {
        assert!(found.lines().any(|own| own == line), "{line}: {found}");
    }
}

fn is_cut(container: &Container) {
    let policy = "[[rule]]\nnode = \"pg1\"\nports = [5432]\naction = \"drop\"\n";
    let apply = |address, more| Files::new(&container.inventory(address), policy).run("apply", &words(more));
    let meets = || container.pair.connect();
    poll_until("the server listens", Duration::from_secs(20), || meets() != Met::Refused);

    let id = apply("10.99.0.1", "--for 5m").id();
    assert_eq!(meets(), Met::Silence);
    let target = container.target();
    let status = netsplit(&["status", "--format", "json"]).data();
    assert!(status.contains(&target), "{status}");
    let other = netsplit(&words(&format!("apply --on {target} --ports 9 --action drop --for 5m"))).id();
    revert(&id);
    assert_ne!(meets(), Met::Silence);
    revert(&other);
    assert_eq!(container.pair.traces(), Vec::<String>::new());

    // TEST-NET-1 (RFC 5737): neither the container nor this machine has this address.
    apply("192.0.2.1", "")
        .assert_ends(2, &format!("has the address 192.0.2.1, which `{target}` does not have"));
    netsplit(&words("apply --on container:nowhere-at-all --ports 9 --action drop"))
        .assert_ends(3, "no such container");
}

fn is_acted_on(container: &Container, node: &Node) {
    let inventory = Inventory::parse(&container.inventory("10.99.0.1"), "x.toml").unwrap();
    let agent = Local::of(inventory, None, EventSink::discard());
    let agent: &dyn Agent = &agent;
    let act = |operation| {
        let act = ActionRequest { node: Some("pg1".to_owned()), timeout: Duration::from_secs(30), operation };
        agent.call::<ActionOutcome>(Request::Act(act), TO_THE_END).unwrap().said
    };
    let runs = |server| match Process::of(server, node) {
        Ok(process) => {
            assert_eq!(namespace_of_process(process.pid()), namespace_of(&node.transport));
            true
        }
        Err(ProcessError::NotRunning { .. }) => false,
        Err(error) => panic!("{error}"),
    };

    // On this machine, the id in `postmaster.pid` belongs to another process.
    let postgres = Process::of(Server::Postgres, node).unwrap().pid();
    assert!(act(Operation::Pause(Server::Postgres)).contains(&format!("(pid {postgres}) is stopped")));
    act(Operation::Resume(Server::Postgres));
    // PostgreSQL is a child of the container's first process, and goes on.
    let paused = act(Operation::Pause(Server::Patroni));
    assert!(paused.ends_with(" is stopped"), "{paused}");
    act(Operation::Resume(Server::Patroni));
    act(Operation::Kill { server: Server::Postgres, signal: Signal::Kill });
    assert!(!runs(Server::Postgres) && runs(Server::Patroni));

    let list = PatroniRequest {
        any: false,
        via: Via::Patronictl,
        method: "GET".to_owned(),
        path: "/cluster".to_owned(),
        body: Value::Null,
        members: vec!["pg1".to_owned()],
        arguments: vec!["list".to_owned()],
        change: None,
        status: None,
        answer: None,
        exit: Some(0),
    };
    let said = act(Operation::Patroni(Box::new(list)));
    assert!(said.ends_with("with 0: /patroni.yml main / list"), "{said}");

    act(Operation::Stop(Server::Patroni));
    assert!(!runs(Server::Patroni));
    assert_eq!(container.state(), "exited");
    act(Operation::Start(Server::Patroni));
    assert!(runs(Server::Patroni));

    let begun = Instant::now();
    let off = Duration::from_secs(1);
    act(Operation::Reboot { clean: false, off });
    assert!(runs(Server::Patroni) && begun.elapsed() >= off);

    act(Operation::Kill { server: Server::Patroni, signal: Signal::Kill });
    assert!(!runs(Server::Patroni));
    let back: PutBack = agent.call(Request::PutBack, TO_THE_END).unwrap();
    assert!(back.failed.is_empty() && runs(Server::Patroni), "{back:?}");
    assert!(back.done.iter().any(|done| done.contains("is started again")), "{back:?}");
}
