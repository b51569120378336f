//! Cuts on hosts that run nothing of netsplit beforehand.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::{self, ErrorKind, Read},
    net::{SocketAddr, TcpListener, TcpStream, UdpSocket},
    sync::Mutex,
    thread,
    time::{Duration, Instant},
};

use netsplit_protocol::wire::{Hello, PROTOCOL};
use serde_json::Value;

use super::datagrams::Datagrams;
use crate::{
    harness::{CommandOutput, at_once, output_of, poll_until},
    real_hosts::{Hosts, address},
};

const PORT: u16 = 5432;

/// Where hosts keep an installed agent.
const AGENT: &str = "/usr/local/lib/netsplit/netsplit-agent";

/// Runs the agent, and stops it when the controller tells it the moment at which a cut starts.
const STOPS: &str = r#"#!/bin/sh
test $# = 0 || exec /usr/local/lib/netsplit/real "$@"
sed -u '/"arm"/e pkill -STOP -x real' | /usr/local/lib/netsplit/real
"#;

/// Returns an agent with the version and the protocol of this netsplit, and other source.
fn agent_of_another_build() -> String {
    let version = env!("CARGO_PKG_VERSION");
    let hello = Hello {
        protocol: PROTOCOL,
        version: format!("{version}+other"),
        host: "pg3".to_owned(),
        uid: 0,
        kernel: String::new(),
        boot: String::new(),
        process: (0, 0),
        way_in: Vec::new(),
        missing: Vec::new(),
    };
    let hello = serde_json::to_string(&hello).unwrap();
    format!("#!/bin/sh\nif test $# = 0; then echo '{hello}'; else echo netsplit-agent {version}; fi\n")
}

/// Hosts with a server on each, and the clients that show whether it can be reached.
struct Served {
    hosts: Hosts,
    _servers: Vec<TcpListener>,
}

impl Served {
    fn up() -> Self {
        let hosts = Hosts::up();
        let serve = |host| hosts.within(host, || TcpListener::bind((address(host), PORT)).unwrap());
        Self { _servers: Hosts::ALL.map(serve).into(), hosts }
    }

    /// Returns what a client on another host meets.
    fn meets(&self, host: &str) -> Result<(), ErrorKind> {
        self.meets_within(host, Duration::from_millis(500))
    }

    fn meets_within(&self, host: &str, patience: Duration) -> Result<(), ErrorKind> {
        let client = if host == "pg1" { "pg2" } else { "pg1" };
        let to = (address(host), PORT).into();
        let met = self.hosts.within(client, || TcpStream::connect_timeout(&to, patience));
        met.map(drop).map_err(|error| error.kind())
    }

    fn netsplit(&self, arguments: &str) -> CommandOutput {
        output_of(&mut self.hosts.netsplit(&arguments.split(' ').collect::<Vec<_>>()))
    }

    /// Cuts the server's port on a host, and returns the cut's id.
    fn cut(&self, host: &str, action: &str, lease: &str) -> String {
        let apply =
            format!("apply --ports {PORT} --action {action} --for {lease} --on ssh:{host} --format json");
        let applied: Value = serde_json::from_str(&self.netsplit(&apply).data()).unwrap();
        applied["id"].as_str().unwrap().to_owned()
    }

    /// Returns how many cuts `netsplit status` shows on a host.
    fn cuts(&self, host: &str) -> usize {
        let status = self.netsplit(&format!("status --on ssh:{host} --format json")).data();
        let status: Value = serde_json::from_str(&status).unwrap();
        status["cuts"].as_array().unwrap().len()
    }

    /// Returns the files on a host that have netsplit's name, those in `/sys/fs/bpf` included.
    fn files(&self, host: &str) -> BTreeSet<String> {
        // The cgroups are those of all hosts on this machine.
        let find = "find / \\( -path /proc -o -path /sys/fs/cgroup \\) -prune -o -name '*netsplit*' -print";
        self.hosts.on(host, &["sh", "-c", find]).lines().map(str::to_owned).collect()
    }
}

#[test]
fn an_ordinary_user_cuts_hosts_over_ssh_and_leaves_only_the_agent() {
    let served = Served::up();
    pg3_is_behind_a_jump_host_and_pg2_has_noexec(&served.hosts);
    let before = Hosts::ALL.map(|host| (host, served.files(host)));
    // An older netsplit was here before.
    let old = "mkdir -p ~/.cache/netsplit && touch ~/.cache/netsplit/netsplit-agent-0.0.1-x86_64-0123";
    served.hosts.on("pg1", &["runuser", "-u", "dba", "--", "sh", "-c", old]);
    at_once(&Hosts::ALL, |host| {
        let output = served.netsplit(&format!("doctor --on ssh:{host}"));
        assert_eq!(output.code, Some(0), "{output:?}");
    });

    // Each action does on each host what it promises, and ends with the revert.
    at_once(
        &[
            ("pg1", "drop", ErrorKind::TimedOut),
            ("pg2", "reject", ErrorKind::ConnectionRefused),
            ("pg3", "reset", ErrorKind::ConnectionRefused),
        ],
        |(host, action, met)| {
            assert_eq!(served.meets(host), Ok(()));
            let id = served.cut(host, action, "60s");
            assert_eq!((served.meets(host), served.cuts(host)), (Err(*met), 1), "{action} on {host}");
            served.netsplit(&format!("revert {id} --on ssh:{host}")).data();
            assert_eq!((served.meets(host), served.cuts(host)), (Ok(()), 0), "after the revert on {host}");
        },
    );

    packets_are_delayed_copied_and_changed_after_the_ssh_session(&served);
    one_unit_is_cut_while_another_goes_on(&served);

    // The hosts share a kernel, and each ends only its own cuts.
    let lasting = served.cut("pg2", "drop", "60s");
    served.cut("pg1", "drop", "60s");
    // Hosts of other tests may have cuts on this kernel. Only the first host that sees them reports them, unless they begin between the two
    // answers.
    poll_until("status knows whose cuts the hosts see", Duration::from_secs(20), || {
        let status = served.netsplit("status --on ssh:pg1,ssh:pg2");
        status.out.contains(&lasting) && !status.err.contains("ssh:pg2: other hosts")
    });
    served.netsplit("revert --all --on ssh:pg1").data();
    assert_eq!((served.meets("pg1"), served.meets("pg2")), (Ok(()), Err(ErrorKind::TimedOut)));
    served.netsplit(&format!("revert {lasting} --on ssh:pg2")).data();

    // The kernel ends a cut with its lease, and no process of netsplit is there to do it.
    served.cut("pg3", "drop", "3s");
    assert_eq!(served.hosts.on("pg3", &["sh", "-c", "pgrep netsplit-agent || true"]), "");
    assert_eq!(served.meets("pg3"), Err(ErrorKind::TimedOut));
    poll_until("the end of the lease", Duration::from_secs(10), || served.meets("pg3") == Ok(()));
    // The kernel keeps what the cut was made of until the next command there.
    served.netsplit("revert --all --on ssh:pg3").data();

    for (host, before) in before {
        let left: Vec<_> = served.files(host).difference(&before).cloned().collect();
        // On the other hosts, `revert --all` came last. It also removes the agent, and its folder.
        let is_agents = |file: &String| host == "pg2" && file.starts_with("/run/user/65522/netsplit");
        assert!(
            left.iter().all(is_agents) && left.len() <= 2,
            "more than the agent is left on {host}: {left:?}"
        );
    }
}

#[test]
fn a_rule_for_the_controller_spares_a_jump_host_that_has_no_rule() {
    let hosts = Hosts::up();
    output_of(&mut hosts.netsplit(&["discover", "--plain", "ssh:pg3"])).data();
    let rehearse = |peer: &str| {
        let rule = |node| {
            let traffic = format!("direction = 'out'\npeer_ports = [22]\npeers = ['{}']", address(peer));
            format!("[[rule]]\nnode = '{node}'\n{traffic}\naction = 'drop'\n")
        };
        fs::write(hosts.on_laptop("both.toml"), rule("local") + &rule("pg3")).unwrap();
        output_of(&mut hosts.netsplit(&[
            "apply",
            "both.toml",
            "--cluster",
            "inventory.toml",
            "--for",
            "5s",
            "--dry-run",
        ]))
    };
    let with_master = "ProxyJump pg1\nHost *\nControlMaster auto\nControlPath ~/.ssh/%C\nControlPersist 60";
    for way in ["ProxyJump pg1", "ProxyCommand ssh -W %h:%p pg1", with_master] {
        fs::write(hosts.on_laptop(".ssh/config"), format!("User dba\nHost pg3\n{way}\n")).unwrap();
        // The masters begin here, so they are no children of netsplit.
        assert!(hosts.laptop("ssh").args(["pg3", "true"]).status().unwrap().success(), "{way}");
        rehearse("pg1").assert_ends(2, &format!("> {}:22 ack`", address("pg1")));
        // This rule passes that check, and fails at the next one: the operator is not root.
        rehearse("pg2").assert_ends(3, "CAP_NET_ADMIN");
    }
    for host in ["pg3", "pg1"] {
        assert_eq!(output_of(hosts.laptop("ssh").args(["-O", "exit", host])).code, Some(0), "{host}");
    }
}

#[test]
fn a_topology_spares_the_jump_to_a_further_address_and_cuts_the_rest_of_it() {
    let hosts = Hosts::without_jump_host();
    output_of(&mut hosts.netsplit(&["discover", "--plain", "ssh:pg1", "ssh:pg3"])).data();
    for (host, further) in [("pg1", "192.168.77.1/24"), ("pg3", "192.168.77.3/24")] {
        hosts.on(host, &["ip", "address", "add", further, "dev", "eth0"]);
    }
    let config = "User dba\nHost pg3\nHostName 192.168.77.3\nHostKeyAlias pg3\nProxyJump pg1\n";
    fs::write(hosts.on_laptop(".ssh/config"), config).unwrap();
    let _servers =
        ["pg1", "pg3"].map(|host| hosts.within(host, || TcpListener::bind(("0.0.0.0", PORT)).unwrap()));
    let reaches = |from: &str, to: &str| {
        let to: SocketAddr = to.parse().unwrap();
        hosts.within(from, || TcpStream::connect_timeout(&to, Duration::from_secs(1)).is_ok())
    };
    let ways = || {
        [
            reaches("pg1", "192.168.77.3:22"),
            reaches("pg1", "192.168.77.3:5432"),
            reaches("pg3", "192.168.77.1:22"),
        ]
    };
    assert_eq!(ways(), [true; 3]);

    let apply = "apply --cluster inventory.toml --topology edge pg1 pg3 --action drop --prove --for 60s";
    let applied = output_of(&mut hosts.netsplit(&apply.split(' ').collect::<Vec<_>>()));
    assert!(applied.code == Some(0) && applied.err.contains("CONFIRMED"), "{applied:?}");
    assert_eq!(ways(), [true, false, false]);
    output_of(&mut hosts.netsplit(&["revert", "--all", "--cluster", "inventory.toml"])).data();
    assert_eq!(ways(), [true; 3]);
}

fn pg3_is_behind_a_jump_host_and_pg2_has_noexec(hosts: &Hosts) {
    let login = |words: &[&str]| output_of(hosts.laptop("ssh").args(words)).code == Some(0);
    assert!(!login(&["-o", "ConnectTimeout=3", "-J", "none", "pg3", "true"]));
    for folder in ["/tmp", "/home/dba"] {
        let program = format!("cp /bin/true {folder}/it && {folder}/it");
        assert!(login(&["pg1", &program]) && !login(&["pg2", &program]), "{folder}");
    }
}

fn one_unit_is_cut_while_another_goes_on(served: &Served) {
    let units = [("chosen", 7001), ("other", 7002)];
    for (unit, port) in units {
        let greet = format!(
            "import socket\nit = socket.create_server(('', {port}))\nwhile True: it.accept()[0].send(b'!')"
        );
        served.hosts.on("pg3", &["systemd-run", "--quiet", "--unit", unit, "python3", "-c", &greet]);
    }
    // A handshake shows nothing: netfilter knows no cgroup of a SYN-ACK.
    let greets = |port| -> io::Result<()> {
        let patience = Duration::from_secs(2);
        let mut stream = TcpStream::connect_timeout(&(address("pg3"), port).into(), patience)?;
        stream.set_read_timeout(Some(patience))?;
        stream.read_exact(&mut [0])
    };
    let answer = || units.map(|(_, port)| served.hosts.within("pg1", || greets(port).is_ok()));
    poll_until("both units listen", Duration::from_secs(20), || answer() == [true, true]);
    for way in ["--direction out --backend tc", "--direction out --backend nft", "--direction in"] {
        let id = served.cut(
            "pg3",
            &format!("drop --ports 7001,7002 {way} --with process={{unit='chosen'}}"),
            "60s",
        );
        assert_eq!(answer(), [false, true], "{way}");
        served.netsplit(&format!("revert {id} --on ssh:pg3")).data();
        assert_eq!(answer(), [true, true], "after {way}");
    }
    let refused = served.netsplit("apply --action drop --with process={unit='absent'} --on ssh:pg3");
    assert!(refused.code != Some(0) && refused.complaint().contains("`absent`"), "{refused:?}");
    served.hosts.on("pg3", &["systemctl", "stop", "chosen", "other"]);
}

/// A process holds the delayed packets. It has to run on, even if systemd ends all processes of a login session with it.
fn packets_are_delayed_copied_and_changed_after_the_ssh_session(served: &Served) {
    let end_all = "mkdir -p /etc/systemd/logind.conf.d && cd /etc/systemd/logind.conf.d && \
        printf '[Login]\\nKillUserProcesses=yes\\n' > end-all.conf && systemctl restart systemd-logind";
    served.hosts.on("pg1", &["sh", "-c", end_all]);
    let delay = r#"delay --with delay="200ms""#;
    at_once(&[("pg1", delay), ("pg2", "duplicate"), ("pg3", "corrupt")], |(host, action)| {
        let id = served.cut(host, action, "60s");
        assert_eq!(served.cuts(host), 1, "{action} on {host}");
        if *action == delay {
            // The kernel waits a second for a process that has ended. Then it passes the packets at once.
            thread::sleep(Duration::from_millis(1200));
            let begun = Instant::now();
            assert_eq!(served.meets_within(host, Duration::from_secs(5)), Ok(()));
            assert!(begun.elapsed() >= Duration::from_millis(200), "{:?}", begun.elapsed());
        }
        served.netsplit(&format!("revert {id} --on ssh:{host}")).data();
        assert_eq!((served.meets(host), served.cuts(host)), (Ok(()), 0), "after the revert on {host}");
    });
}

#[test]
fn hosts_that_refuse_say_what_to_do() {
    let served = Served::up();
    let refused = |arguments: &str, words: &[&str]| {
        let output = served.netsplit(arguments);
        let said = output.complaint();
        assert!(
            output.code == Some(3) && words.iter().all(|word| said.contains(word)),
            "{arguments}: {output:?}"
        );
    };
    let cut = |target: &str| format!("apply --ports {PORT} --action drop --on ssh:{target}");

    super::sudo::sudo_asks_for_a_password(&served.hosts);

    // A user without sudo.
    let files = || fs::read_dir(served.hosts.file("pg1", "/home/guest")).unwrap().count();
    let before = files();
    refused(&cut("guest@pg1"), &["sudo", "NOPASSWD"]);
    let doctor = served.netsplit("doctor --on ssh:guest@pg1");
    assert!(
        doctor.code == Some(3) && doctor.out.contains("NOPASSWD") && !doctor.out.contains("setcap"),
        "{doctor:?}"
    );
    assert!(files() > before, "the agent runs without sudo, too");
    refused("revert --all --on ssh:guest@pg1", &["NOPASSWD"]);
    assert_eq!(files(), before, "`revert --all` removes the agent, even if it cannot end cuts");

    // The copied agent cannot start: it is only the beginning of a program.
    let agent = fs::read(env!("CARGO_BIN_EXE_netsplit-agent")).unwrap();
    fs::write(served.hosts.on_laptop("agent"), &agent[..20]).unwrap();
    let mut status = served.hosts.netsplit(&["status", "--on", "ssh:pg1"]);
    let status = output_of(status.env("NETSPLIT_AGENT", "/home/me/agent"));
    let said = status.complaint();
    let why = said.split("the agent cannot be started: ").nth(1);
    assert!(status.code == Some(3) && why.is_some_and(|why| why.contains("/new.")), "{status:?}");

    // Another host answers under the name of pg2.
    let known_hosts = served.hosts.on_laptop(".ssh/known_hosts");
    let keys = fs::read_to_string(&known_hosts).unwrap();
    let wrong = keys.replace("pg1 ", "other ").replace("pg2 ", "pg1 ").replace("other ", "pg2 ");
    fs::write(&known_hosts, wrong).unwrap();
    refused(&cut("pg2"), &["Host key verification failed"]);
    fs::write(&known_hosts, keys).unwrap();

    // No folder has space for the agent. systemd removes the operator's folder in /run/user some seconds after a logout, and mounts a
    // new one at the next login. So systemd itself has to make it small.
    let full = "mkdir -p /etc/systemd/logind.conf.d; \
        printf '[Login]\\nRuntimeDirectorySize=1M\\n' > /etc/systemd/logind.conf.d/small.conf; \
        systemctl restart systemd-logind; own=/run/user/$(id -u dba); mount -o remount,size=1m $own || ! mountpoint $own; \
        cd /home/dba; mkdir -p .cache .netsplit; for folder in .cache .netsplit /var/tmp /tmp /dev/shm; do \
        mount -t tmpfs -o size=4k,mode=1777 full $folder; done";
    served.hosts.on("pg3", &["sh", "-ec", full]);
    refused(&cut("pg3"), &["full"]);
    // The installed agent is of another build.
    let installed = served.hosts.file("pg3", AGENT);
    let install = |host: &str, script: &str| {
        served.hosts.on(host, &["mkdir", "-p", "/usr/local/lib/netsplit"]);
        fs::write(served.hosts.file(host, AGENT), script).unwrap();
        served.hosts.on(host, &["chmod", "755", AGENT]);
    };
    install("pg3", &agent_of_another_build());
    refused(&cut("pg3"), &["is built from other source", "install the same build on both"]);
    // On a host with space, a copy takes its place.
    install("pg1", &agent_of_another_build());
    served.netsplit("status --on ssh:pg1").data();
    served.hosts.on("pg1", &["rm", "-r", "/usr/local/lib/netsplit"]);
    // An installed agent needs no folder, and stays.
    fs::copy(env!("CARGO_BIN_EXE_netsplit-agent"), &installed).unwrap();
    served.netsplit("revert --all --on ssh:pg3").data();
    assert!(installed.exists(), "only copies are removed");

    a_host_that_cannot_prepare_a_cut_keeps_it_from_all(&served);
    // One agent stops before the cut starts, so the cut starts on no host.
    served.hosts.on("pg3", &["mv", AGENT, "/usr/local/lib/netsplit/real"]);
    install("pg3", STOPS);
    let policy = format!("description = 'x'\n[[rule]]\nnode = '*'\nports = [{PORT}]\naction = 'drop'\n");
    fs::write(served.hosts.on_laptop("all.toml"), policy).unwrap();
    let apply = format!("apply all.toml --cluster {} --for 5m", served.hosts.inventory());
    refused(&apply, &["was abandoned", "pg3 did not confirm that"]);
    assert_eq!(Hosts::ALL.map(|host| served.meets(host)), [Ok(()); 3], "no cut is in force");
    served.hosts.on("pg3", &["pkill", "-CONT", "-x", "real"]);
    let traces = "pgrep -x real; ls -d /sys/fs/bpf/netsplit* 2> /dev/null || true";
    poll_until("the agent leaves nothing", Duration::from_secs(10), || {
        Hosts::ALL.iter().all(|host| served.hosts.on(host, &["sh", "-c", traces]).is_empty())
    });
    assert_eq!(Hosts::ALL.map(|host| served.meets(host)), [Ok(()); 3], "no cut is in force");
}

/// The hosts prepare a cut one after the other. Each of them lacks the interface once, so the last one does, too.
fn a_host_that_cannot_prepare_a_cut_keeps_it_from_all(served: &Served) {
    let policy = format!(
        "description = 'x'\n[[rule]]\nnode = '*'\nports = [{PORT}]\ninterfaces = ['eth0', 'backup']\naction = 'drop'\n"
    );
    fs::write(served.hosts.on_laptop("backup.toml"), policy).unwrap();
    let apply = format!("apply backup.toml --cluster {} --for 5m", served.hosts.inventory());
    let add = "ip link add backup type veth peer name other && ip link set backup up";
    let add = |host: &str| drop(served.hosts.on(host, &["sh", "-c", add]));
    let delete = |host: &str| drop(served.hosts.on(host, &["ip", "link", "delete", "backup"]));
    at_once(&Hosts::ALL, |host| add(host));
    for host in Hosts::ALL {
        delete(host);
        let refused = served.netsplit(&apply);
        let why = format!("names interface `backup`, and ssh:dba@{host} has");
        assert!(refused.code == Some(2) && refused.complaint().contains(&why), "{host}: {refused:?}");
        assert_eq!(Hosts::ALL.map(|host| served.meets(host)), [Ok(()); 3], "no cut is in force");
        add(host);
    }
    at_once(&Hosts::ALL, |host| delete(host));
}

#[test]
fn several_controllers_and_lost_connections_leave_only_leases() {
    let served = Served::up();
    served.hosts.share_bpffs("pg1", "pg2");
    a_cut_starts_on_all_hosts_at_one_moment(&served);
    nft_cuts_all_hosts(&served);
    several_controllers_cut_the_same_hosts(&served);
    cuts_end_the_connections_of_their_controllers(&served);
}

fn a_cut_starts_on_all_hosts_at_one_moment(served: &Served) {
    const PORT: u16 = 5436;
    let policy = format!(
        "description = 'x'\n[[rule]]\nnode = '*'\nprotocol = 'udp'\nports = [{PORT}]\naction = 'drop'\n"
    );
    fs::write(served.hosts.on_laptop("datagrams.toml"), policy).unwrap();
    let apply = format!("apply datagrams.toml --cluster {} --for 5m", served.hosts.inventory());
    let datagrams = Datagrams::between(Hosts::ALL.map(|host| {
        let to = (address(host), PORT).into();
        let bind = |host, to: SocketAddr| served.hosts.within(host, || UdpSocket::bind(to).unwrap());
        let sender = if host == "pg1" { "pg2" } else { "pg1" };
        (bind(sender, (address(sender), 0).into()), bind(host, to), to)
    }));
    let seen = [(); 5].map(|()| {
        let (cut, apart) = datagrams.stopped_by(|| served.netsplit(&apply));
        let reported = cut.err.split("in force on all nodes within ").nth(1).unwrap();
        assert!(reported.contains(" ms, clocks known to ± "), "{cut:?}");
        let reported =
            Duration::from_secs_f64(reported.split(" ms").next().unwrap().parse::<f64>().unwrap() / 1000.0);
        served.netsplit(&format!("revert {} --on ssh:pg1,ssh:pg2,ssh:pg3", cut.data().trim())).data();
        (apart, reported)
    });
    eprintln!("by datagrams, and by netsplit's own words, a cut started on three hosts within {seen:?}");
    let sorted = |mut times: [Duration; 5]| {
        times.sort();
        times
    };
    // The goal is 0.1 ms. The best look has to be sharp enough to show it, and the usual cut must not miss it.
    assert!(sorted(seen.map(|(apart, _)| apart.at_most))[0] < Duration::from_micros(300), "{seen:?}");
    assert!(sorted(seen.map(|(apart, _)| apart.at_least))[2] < Duration::from_micros(100), "{seen:?}");
    assert!(sorted(seen.map(|(_, reported)| reported))[0] < Duration::from_millis(1), "{seen:?}");
}

/// With nft, the kernel cannot start a cut by itself. The agents wait for the moment, and commit then.
fn nft_cuts_all_hosts(served: &Served) {
    let policy = format!("description = 'x'\n[[rule]]\nnode = '*'\nports = [{PORT}]\naction = 'drop'\n");
    fs::write(served.hosts.on_laptop("nft.toml"), policy).unwrap();
    let apply = format!("apply nft.toml --cluster {} --backend nft --for 5m", served.hosts.inventory());
    let cut = served.netsplit(&apply);
    assert_eq!(cut.err.matches("nft ingress").count(), 3, "{cut:?}");
    let (all, dropped) = ("pg1,ssh:pg2,ssh:pg3", [Err(ErrorKind::TimedOut); 3]);
    assert_eq!((served.cuts(all), Hosts::ALL.map(|host| served.meets(host))), (3, dropped));
    served.netsplit(&format!("revert {} --on ssh:{all}", cut.data().trim())).data();
    assert_eq!((served.cuts(all), Hosts::ALL.map(|host| served.meets(host))), (0, [Ok(()); 3]));
}

/// Four operators cut all hosts at the same moment. Three end their cuts, then the fourth does.
fn several_controllers_cut_the_same_hosts(served: &Served) {
    let inventory = served.hosts.inventory();
    let ports = [PORT, 5433, 5434, 5435];
    at_once(&ports, |port| {
        let policy =
            format!("description = 'x'\n[[rule]]\nnode = '*'\nports = [{port}]\naction = 'reject'\n");
        fs::write(served.hosts.on_laptop(&format!("{port}.toml")), policy).unwrap();
    });
    let ids = Mutex::new(BTreeMap::new());
    at_once(&ports, |port| {
        let apply = format!("apply {port}.toml --cluster {inventory} --for 5m");
        ids.lock().unwrap().insert(*port, served.netsplit(&apply).data().trim().to_owned());
    });
    let ids = ids.into_inner().unwrap();
    let (all, refused) = ("pg1,ssh:pg2,ssh:pg3", [Err(ErrorKind::ConnectionRefused); 3]);
    assert_eq!((served.cuts(all), Hosts::ALL.map(|host| served.meets(host))), (4 * 3, refused));
    let others = ports[1..].iter().map(|port| ids[port].as_str()).collect::<Vec<_>>().join(" ");
    served.netsplit(&format!("revert {others} --on ssh:{all}")).data();
    assert_eq!((served.cuts(all), Hosts::ALL.map(|host| served.meets(host))), (3, refused));
    served.netsplit(&format!("revert {} --on ssh:{all}", ids[&PORT])).data();
    assert_eq!((served.cuts(all), Hosts::ALL.map(|host| served.meets(host))), (0, [Ok(()); 3]));
}

/// The operator allows cuts that end the own SSH connection: one drops its packets, one resets it.
fn cuts_end_the_connections_of_their_controllers(served: &Served) {
    let cut = |host: &str, action: &str, lease: &str| {
        let ports = format!("--ports 22,{PORT} --direction both --action {action} --for {lease}");
        served.netsplit(&format!("apply {ports} --cut-own-session --on ssh:{host}"))
    };
    let lost = |host: &str, action: &str, lease: &str| {
        let output = cut(host, action, lease);
        let said = output.complaint();
        assert!(output.code == Some(3) && said.contains("its time limit ends it in about"), "{output:?}");
        assert!(served.meets(host).is_err(), "{output:?}");
        poll_until("the end of the lease", Duration::from_secs(40), || served.meets(host) == Ok(()));
        let status = served.netsplit(&format!("status --on ssh:{host} --format json")).data();
        let status: Value = serde_json::from_str(&status).unwrap();
        assert!(said.contains(status["cuts"][0]["id"].as_str().unwrap()), "{said}: {status}");
        served.netsplit(&format!("revert --all --on ssh:{host}")).data();
    };
    at_once(&["pg1", "pg2"], |host| {
        if *host == "pg2" {
            return lost(host, "drop", "30s");
        }
        lost(host, "reset", "10s");
        // The answer comes after the lease.
        let late = cut(host, "drop", "3s");
        assert!(late.code == Some(0) && late.err.contains("its time limit is over"), "{late:?}");
    });
}

#[test]
fn a_cut_of_several_hosts_is_replaced_without_a_gap() {
    let served = Served::up();
    served.netsplit("discover --plain ssh:pg1 ssh:pg2 ssh:pg3 --out hosts.toml").data();
    let apply = |options: &str| {
        served
            .netsplit(&format!("apply --cluster hosts.toml --protocol udp --ports 7001 --topology {options}"))
            .id()
    };
    let receiver = served.hosts.within("pg2", || UdpSocket::bind((address("pg2"), 7001)).unwrap());
    let sender = served.hosts.within("pg1", || UdpSocket::bind((address("pg1"), 0)).unwrap());
    let mut id = apply("isolate pg2 --action drop");
    thread::scope(|scope| {
        let (sends, stop) = std::sync::mpsc::channel::<()>();
        scope.spawn(move || {
            while stop.recv_timeout(Duration::from_micros(200))
                == Err(std::sync::mpsc::RecvTimeoutError::Timeout)
            {
                let _ = sender.send_to(b"x", (address("pg2"), 7001));
            }
        });
        for (change, cuts) in [
            ("edge pg1 pg2 --action reject", [1, 1, 0]),
            ("isolate pg1 --action drop --backend nft", [1, 1, 1]),
            ("one-way pg1 pg2 --action drop --backend nft", [0, 1, 0]),
        ] {
            id = apply(&format!("{change} --replace {id}"));
            assert_eq!(Hosts::ALL.map(|host| served.cuts(host)), cuts, "{change}");
        }
        drop(sends);
    });
    receiver.set_nonblocking(true).unwrap();
    assert!(receiver.recv(&mut [0]).is_err(), "a datagram has passed");
    served.netsplit(&format!("revert {id} --cluster hosts.toml")).data();
}
