//! Network namespaces for tests. Each one is made for one test, and removed with it.

#![allow(dead_code, unreachable_pub, reason = "each test binary uses its own part")]
#![allow(clippy::unwrap_used, reason = "a test ends where its surroundings fail it")]

use std::{
    io::{self, ErrorKind},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, TcpStream},
    os::fd::{AsFd, AsRawFd, OwnedFd},
    path::{Path, PathBuf},
    process::Command,
    sync::{
        LazyLock,
        atomic::{AtomicU32, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use aya::programs::{SchedClassifier, TcAttachType};
use netsplit_base::errors::in_a_line;
pub use netsplit_base::threads::at_once;
use netsplit_cut::{
    backend::{HostId, bring_up, datapath::Datapath, interfaces, kernels},
    cut::{Guard, apply, status},
};
use netsplit_host::within;
use netsplit_protocol::cut::{BackendChoice, CutRequest, TcFlavour};
use netsplit_spec::{
    cluster::Target,
    policy::{NodePlan, Plan, PlannedRule, PortRange},
};
use rustix::{
    fs::{AtFlags, statat},
    mount::{FsMountFlags, FsOpenFlags, MountAttrFlags, fsconfig_create, fsmount, fsopen},
    net::{AddressFamily, SocketType, netdevice::name_to_index},
    process::{Pid, Signal},
};

/// Runs a test on a thread in a nameless network namespace of its own, with `lo` up.
pub fn in_fresh_namespace<T: Send>(test: impl FnOnce() -> T + Send) -> T {
    thread::scope(|scope| {
        let test = scope.spawn(|| {
            // SAFETY: this changes only the network namespace of this thread, and the new namespace belongs to this thread
            // alone.
            unsafe { rustix::thread::unshare_unsafe(rustix::thread::UnshareFlags::NEWNET) }
                .expect("these tests need root: run `cargo xtask test` with sudo");
            bring_up("lo").unwrap();
            test()
        });
        test.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// Runs a command and returns its output. A failure ends the test.
pub fn run(program: &str, arguments: &[&str]) -> String {
    let output = Command::new(program).args(arguments).output().unwrap_or_else(|error| {
        panic!("`{program}` cannot be run ({error}); `cargo xtask setup` installs it")
    });
    let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{program} {arguments:?}: {out}{err}");
    out.into_owned()
}

/// Splits a command line at its spaces. Quotes have no special meaning.
pub fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

/// Runs a command line like [`run`].
pub fn run_line(line: &str) -> String {
    let words = words(line);
    run(words[0], &words[1..])
}

/// Two named namespaces and a cable between them: a node, and its peer.
#[derive(Debug)]
pub struct Pair {
    pub node: String,
    pub peer: String,
}

impl Pair {
    pub const V4: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 99, 0, 1));
    pub const PEER_V4: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 99, 0, 2));
    pub const V6: IpAddr = IpAddr::V6(Ipv6Addr::new(0xfd99, 0, 0, 0, 0, 0, 0, 1));
    pub const PEER_V6: IpAddr = IpAddr::V6(Ipv6Addr::new(0xfd99, 0, 0, 0, 0, 0, 0, 2));

    pub fn new() -> Self {
        static MADE: AtomicU32 = AtomicU32::new(0);
        let number = MADE.fetch_add(1, Ordering::Relaxed);
        let name = |end: &str| format!("nst-{}-{number}{end}", std::process::id());
        let pair = Self { node: name("n"), peer: name("p") };
        for namespace in [&pair.node, &pair.peer] {
            run("ip", &["netns", "add", namespace]);
            run("ip", &["-n", namespace, "link", "set", "lo", "up"]);
        }
        run_line(&format!("ip -n {} link add eth0 type veth peer name eth0 netns {}", pair.node, pair.peer));
        pair.set_up_cable();
        pair
    }

    /// Gives both ends of a new cable their addresses, and waits until it carries packets.
    pub fn set_up_cable(&self) {
        for (namespace, last) in [(&self.node, 1), (&self.peer, 2)] {
            run("ip", &["-n", namespace, "addr", "add", &format!("10.99.0.{last}/24"), "dev", "eth0"]);
            run("ip", &["-n", namespace, "addr", "add", &format!("fd99::{last}/64"), "dev", "eth0", "nodad"]);
            run("ip", &["-n", namespace, "link", "set", "eth0", "up"]);
        }
        self.settle();
    }

    /// Waits until the cable carries both families. Otherwise, a test could begin while the kernel still looks for a neighbour.
    fn settle(&self) {
        for (target, to) in [
            (self.peer_target(), Self::V4),
            (self.peer_target(), Self::V6),
            (self.node_target(), Self::PEER_V4),
            (self.node_target(), Self::PEER_V6),
        ] {
            poll_until("the cable carries packets", Duration::from_secs(10), || {
                // No server listens on this port, so the other end refuses the connection.
                let short = Duration::from_millis(200);
                let met = within(&target, || TcpStream::connect_timeout(&(to, 9).into(), short)).unwrap();
                met.is_err_and(|error| error.kind() == ErrorKind::ConnectionRefused)
            });
        }
    }

    /// Runs a command line in the node's namespace.
    pub fn exec(&self, line: &str) -> String {
        run_line(&format!("ip netns exec {} {line}", self.node))
    }

    pub fn node_target(&self) -> Target {
        Target::Netns(self.node.clone())
    }

    pub fn peer_target(&self) -> Target {
        Target::Netns(self.peer.clone())
    }

    /// Returns what netsplit has in either namespace, as independent tools show it.
    pub fn traces(&self) -> Vec<String> {
        [self.node_target(), self.peer_target()].iter().flat_map(traces).collect()
    }
}

impl Drop for Pair {
    fn drop(&mut self) {
        for target in [self.node_target(), self.peer_target()] {
            if let Ok(folder) = within(&target, pin_folder) {
                remove_datapath(&folder);
            }
        }
        for namespace in [&self.node, &self.peer] {
            // The test may have deleted the namespace already, so errors are ignored.
            let _ = Command::new("ip").args(["netns", "del", namespace]).output();
        }
    }
}

/// Returns what netsplit has in a namespace, as independent tools show it.
pub fn traces(target: &Target) -> Vec<String> {
    let Target::Netns(namespace) = target else { panic!("tests never look at this machine itself") };
    let mut traces = Vec::new();
    let links = run("ip", &["-n", namespace, "-d", "link"]);
    let ours = |line: &&str| line.contains("xdp") || line.contains("nsplit-");
    traces.extend(links.lines().filter(ours).map(str::to_owned));
    let qdiscs = run("tc", &["-n", namespace, "qdisc"]);
    traces.extend(qdiscs.lines().filter(|line| line.contains("clsact")).map(str::to_owned));
    let tables = run("ip", &["netns", "exec", namespace, "nft", "list", "tables"]);
    traces.extend(tables.lines().filter(|line| line.contains("netsplit")).map(str::to_owned));
    let (tcx, folder) = within(target, || (tcx_programs(), pin_folder())).unwrap();
    traces.extend(tcx.into_iter().map(|(interface, name, _)| format!("tcx: {name} on {interface}")));
    if folder.exists() {
        traces.push(format!("pins: {}", folder.display()));
    }
    traces
}

/// Returns whether this kernel has TCX. It is an error to ask an older kernel for its TCX programs.
pub fn has_tcx() -> bool {
    kernel_has("TCX")
}

/// Returns whether this kernel is new enough for a check of `netsplit doctor`.
pub fn kernel_has(check: &str) -> bool {
    let milestone = kernels::MILESTONES.iter().find(|milestone| milestone.shown_by.contains(&check)).unwrap();
    kernels::Release::running().unwrap() >= milestone.since
}

/// Returns TCX, or clsact on a kernel without TCX.
pub fn tcx() -> TcFlavour {
    if has_tcx() { TcFlavour::Tcx } else { TcFlavour::Clsact }
}

/// Returns the TCX programs of the calling thread's namespace, each with its interface, name and id.
pub fn tcx_programs() -> Vec<(String, String, u32)> {
    let mut found = Vec::new();
    if !has_tcx() {
        return found;
    }
    for interface in interfaces(None).unwrap() {
        for direction in [TcAttachType::Ingress, TcAttachType::Egress] {
            let (_, programs) = SchedClassifier::query_tcx(interface.index, direction).unwrap();
            found.extend(programs.into_iter().map(|program| {
                let name = program.name_as_str().unwrap_or("?").to_owned();
                (interface.name.clone(), name, program.id())
            }));
        }
    }
    found
}

/// Returns the folder below which netsplit pins its datapaths. Each container has its own.
pub fn pin_root() -> &'static str {
    static ROOT: LazyLock<String> = LazyLock::new(|| match HostId::own() {
        HostId::MACHINE => "/sys/fs/bpf/netsplit".to_owned(),
        HostId(number) => format!("/sys/fs/bpf/netsplit-{number}"),
    });
    &ROOT
}

/// Returns the folder for the pins of a namespace.
pub fn pins_of(target: &Target) -> PathBuf {
    within(target, pin_folder).unwrap()
}

/// Returns the folder for the pins of the calling thread's namespace.
pub fn pin_folder() -> PathBuf {
    let socket = std::net::UdpSocket::bind("0.0.0.0:0").unwrap();
    let mut cookie = 0_u64;
    let mut length = libc::socklen_t::try_from(size_of_val(&cookie)).unwrap();
    // SAFETY: the option fills a u64, and both pointers live until the call returns.
    let result = unsafe {
        libc::getsockopt(
            socket.as_fd().as_raw_fd(),
            libc::SOL_SOCKET,
            libc::SO_NETNS_COOKIE,
            (&raw mut cookie).cast(),
            &raw mut length,
        )
    };
    if result == 0 {
        return Path::new(pin_root()).join(format!("ns-{cookie}"));
    }
    // Older kernels have no cookie. There, the name has the inode number of `lo` in the namespace's sysfs.
    assert_eq!(io::Error::last_os_error().raw_os_error(), Some(libc::ENOPROTOOPT));
    let sysfs = fsopen("sysfs", FsOpenFlags::FSOPEN_CLOEXEC).unwrap();
    fsconfig_create(&sysfs).unwrap();
    let sysfs = fsmount(&sysfs, FsMountFlags::FSMOUNT_CLOEXEC, MountAttrFlags::empty()).unwrap();
    Path::new(pin_root())
        .join(format!("ns-lo{}", statat(sysfs, "class/net/lo", AtFlags::empty()).unwrap().st_ino))
}

/// Removes a datapath in whatever state it is.
pub fn remove_datapath(folder: &Path) {
    let name = folder.file_name().unwrap();
    let all = Datapath::all().unwrap_or_default();
    if let Some(datapath) = all.into_iter().find(|datapath| datapath.pins().path("").ends_with(name)) {
        let _ = datapath.remove();
    }
}

/// Returns the device and the process that hold a namespace's delayed packets. The name of the device contains the process id.
pub fn holder(namespace: &str) -> Option<(String, u32)> {
    let links = run("ip", &["-n", namespace, "-o", "link"]);
    let device = links
        .split_whitespace()
        .find_map(|word| Some(word.strip_suffix(':')?.to_owned()).filter(|it| it.starts_with("nsplit-")))?;
    let pid = device.strip_prefix("nsplit-")?.parse().ok()?;
    Some((device, pid))
}

/// Sends a signal to a process that the test's own netsplit has started.
pub fn signal(pid: u32, signal: Signal) {
    let pid = Pid::from_raw(pid.cast_signed()).unwrap();
    rustix::process::kill_process(pid, signal).unwrap();
}

/// Runs the real `netsplit`.
pub fn netsplit(arguments: &[&str]) -> CommandOutput {
    output_of(netsplit_command().args(arguments))
}

pub fn netsplit_command() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_netsplit"));
    command.env("COLUMNS", "9999");
    command.env("NO_COLOR", "1").env_remove("NETSPLIT_LOG");
    command
}

pub fn output_of(command: &mut Command) -> CommandOutput {
    // Tests look for whole sentences.
    let output = command.env("COLUMNS", "9999").output().unwrap();
    CommandOutput {
        code: output.status.code(),
        out: String::from_utf8(output.stdout).unwrap(),
        err: String::from_utf8(output.stderr).unwrap(),
    }
}

pub fn json(text: &str) -> serde_json::Value {
    serde_json::from_str(text).unwrap_or_else(|error| panic!("{error}: {text}"))
}

/// How a command ended, and what it said.
#[derive(Debug)]
pub struct CommandOutput {
    pub code: Option<i32>,
    pub out: String,
    pub err: String,
}

impl CommandOutput {
    /// Returns the command's data. A command that failed ends the test.
    pub fn data(self) -> String {
        assert_eq!(self.code, Some(0), "{self:?}");
        self.out
    }

    /// Returns the id that `netsplit apply` has printed.
    pub fn id(self) -> String {
        self.data().trim().to_owned()
    }

    /// Returns the command's data, which must be JSON.
    pub fn json(self) -> serde_json::Value {
        json(&self.data())
    }

    /// Checks the exit code, and that the command's messages contain a text.
    #[track_caller]
    pub fn assert_ends(&self, code: i32, text: &str) {
        assert!(
            self.code == Some(code) && self.complaint().contains(text),
            "not {code} with `{text}`: {self:?}"
        );
    }

    /// Returns the command's messages in one line, because messages for people are wrapped.
    pub fn complaint(&self) -> String {
        let words: Vec<_> = self
            .err
            .split(|c: char| c.is_whitespace() || "│├╰─▶×".contains(c))
            .filter(|w| !w.is_empty())
            .collect();
        words.join(" ")
    }
}

/// Returns a rule that drops all TCP to port 5432, also on `lo`. Each test changes it as needed.
pub fn rule() -> PlannedRule {
    PlannedRule::sample()
}

/// Returns a list with a single port, for a rule.
pub fn port(port: u16) -> Vec<PortRange> {
    vec![PortRange { first: port, last: port }]
}

pub fn request_by(choice: BackendChoice, target: Target, rules: Vec<PlannedRule>) -> CutRequest {
    CutRequest { choice, ..request(target, rules) }
}

pub fn request(target: Target, rules: Vec<PlannedRule>) -> CutRequest {
    let node = NodePlan { node: target.to_string(), target, rules };
    CutRequest {
        id: None,
        plan: Plan { description: "a test".to_owned(), nodes: vec![node] },
        // This is longer than any test takes, even on an emulated processor.
        lease: Duration::from_mins(10),
        choice: BackendChoice::Auto,
        flavour: TcFlavour::Auto,
        cut_own_session: false,
        protect: Vec::new(),
        edges: Vec::new(),
        replaces: None,
    }
}

/// Applies a cut. It is reverted when the guard is dropped.
pub fn cut(request: &CutRequest) -> Guard {
    Guard::new(apply(request).unwrap_or_else(|error| panic!("{}", in_a_line(&error))))
}

/// Applies a cut in the calling thread's namespace.
pub fn cut_here(choice: BackendChoice, rules: Vec<PlannedRule>) -> Guard {
    cut(&request_by(choice, Target::Local, rules))
}

/// Returns how many packets a cut has hit.
pub fn packets(guard: &Guard) -> u64 {
    let id = &guard.cut().unwrap().id;
    let cuts = status().unwrap();
    cuts.iter().filter(|cut| cut.id == *id).flat_map(|cut| &cut.rules).map(|rule| rule.packets).sum()
}

/// Waits until `done`, at most `limit`.
pub fn poll_until(what: &str, limit: Duration, done: impl FnMut() -> bool) {
    assert!(happens_within(limit, done), "not within {limit:?}: {what}");
}

/// Waits like [`poll_until`], and returns whether it happened.
pub fn happens_within(limit: Duration, mut done: impl FnMut() -> bool) -> bool {
    let deadline = Instant::now() + limit;
    loop {
        let asked = Instant::now();
        if done() {
            return true;
        }
        if Instant::now() >= deadline {
            return false;
        }
        // Some callers ask by running a program. That takes processor time from what they wait for.
        thread::sleep((asked.elapsed() * 3).clamp(Duration::from_millis(20), Duration::from_millis(300)));
    }
}

/// Opens a socket that sends whole frames through an interface of the calling thread's namespace (`packet(7)`). It receives the
/// frames of this `EtherType`, or none if that is 0.
pub fn packet_socket(interface: &str, ether_type: u16) -> io::Result<OwnedFd> {
    let socket = rustix::net::socket(AddressFamily::PACKET, SocketType::RAW, None)?;
    let address = libc::sockaddr_ll {
        sll_family: u16::try_from(libc::AF_PACKET).unwrap(),
        sll_protocol: ether_type.to_be(),
        sll_ifindex: name_to_index(&socket, interface)?.cast_signed(),
        sll_hatype: 0,
        sll_pkttype: 0,
        sll_halen: 0,
        sll_addr: [0; 8],
    };
    let length = libc::socklen_t::try_from(size_of_val(&address)).unwrap();
    // SAFETY: the address outlives the call, and its length is the one that is passed.
    let bound = unsafe { libc::bind(socket.as_raw_fd(), (&raw const address).cast(), length) };
    if bound == 0 { Ok(socket) } else { Err(io::Error::last_os_error()) }
}
