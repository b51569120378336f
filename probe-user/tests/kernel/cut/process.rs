//! Tests rules for the packets of one program, beside another program in the same namespace.

use std::{
    fs,
    net::{IpAddr, SocketAddr},
    path::{Path, PathBuf},
    process, thread,
    time::Duration,
};

use netsplit_host::within;
use netsplit_protocol::cut::BackendChoice;
use netsplit_spec::cluster::Target;
use proptest::{prelude::*, strategy::ValueTree, test_runner::TestRunner};
use rustix::{process::Uid, thread::set_thread_res_uid};

use crate::{
    command::revert,
    cut::{
        firewalls::{KUBE_PROXY, load},
        iptables_lines::enforce,
        traffic::{Met, OpenConnection, Server, new_connection},
    },
    harness::{Pair, at_once, poll_until},
};

const USER: u32 = 4321;

/// The ports of the node at which the chosen program and the other one listen, and the peer's.
const CHOSEN: u16 = 5432;
const OTHER: u16 = 22;
const PEER: u16 = 2379;

/// The threads of this test that play the chosen program. They have a user and a cgroup of their own.
struct Program {
    /// The cgroup that the test began in.
    home: PathBuf,
    /// The chosen threads are one level below this cgroup.
    cgroup: String,
    folder: PathBuf,
}

impl Program {
    fn new() -> Self {
        let root = ["/sys/fs/cgroup/unified", "/sys/fs/cgroup"]
            .into_iter()
            .find(|it| Path::new(it).exists())
            .unwrap();
        let own = fs::read_to_string("/proc/self/cgroup").unwrap();
        let own = own.lines().find_map(|line| line.strip_prefix("0::")).unwrap().trim_end_matches('/');
        let cgroup = format!("{own}/netsplit-test-{}/chosen", process::id());
        let folder = PathBuf::from(format!("{root}{cgroup}"));
        fs::create_dir_all(folder.join("below")).unwrap();
        for threaded in [folder.clone(), folder.join("below")] {
            fs::write(threaded.join("cgroup.type"), "threaded").unwrap();
        }
        fs::write(folder.with_file_name("cgroup.procs"), "0").unwrap();
        Self { home: format!("{root}{own}").into(), cgroup, folder }
    }

    /// Works in the node's namespace: as the chosen program, or as another one.
    fn work<T: Send>(&self, is_chosen: bool, pair: &Pair, work: impl FnOnce(&Target) -> T + Send) -> T {
        let as_program = || {
            if is_chosen {
                fs::write(self.folder.join("below/cgroup.threads"), "0").unwrap();
                set_thread_res_uid(Uid::ROOT, Uid::from_raw(USER), Uid::ROOT).unwrap();
            }
            work(&Target::Local)
        };
        let on_its_thread = || thread::scope(|scope| scope.spawn(as_program).join().unwrap());
        within(&pair.node_target(), on_its_thread).unwrap()
    }

    fn serve(&self, pair: &Pair) -> [Server; 3] {
        let [chosen, other] =
            [CHOSEN, OTHER].map(|port| self.work(port == CHOSEN, pair, |here| Server::start(here, port)));
        [chosen, other, Server::start(&pair.peer_target(), PEER)]
    }

    /// Works as the client of a flow.
    fn as_client<T: Send>(
        &self,
        pair: &Pair,
        flow: Flow,
        work: impl FnOnce(&Target, SocketAddr) -> T + Send,
    ) -> T {
        if flow.to.port() == PEER {
            self.work(flow.is_chosen, pair, |here| work(here, flow.to))
        } else {
            work(&pair.peer_target(), flow.to)
        }
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        fs::write(self.home.join("cgroup.procs"), "0").unwrap();
        for folder in self.folder.join("below").ancestors().take(3) {
            poll_until("the cgroup is empty", Duration::from_secs(10), || fs::remove_dir(folder).is_ok());
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
struct Flow {
    /// Whether the node's end belongs to the chosen program.
    is_chosen: bool,
    to: SocketAddr,
}

/// Each program is a client and a server, by IPv4 and by IPv6.
fn flows() -> Vec<Flow> {
    let of = |(node, peer): (IpAddr, IpAddr)| {
        [(true, node, CHOSEN), (false, node, OTHER), (true, peer, PEER), (false, peer, PEER)]
            .map(|(is_chosen, address, port)| Flow { is_chosen, to: (address, port).into() })
    };
    [(Pair::V4, Pair::PEER_V4), (Pair::V6, Pair::PEER_V6)].into_iter().flat_map(of).collect()
}

fn is_before_linux_5(minor: u32) -> bool {
    let release = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap();
    release.split('.').take(2).map(|part| part.parse::<u32>().unwrap()).collect::<Vec<_>>() < vec![5, minor]
}

#[test]
fn one_program_is_cut_while_another_goes_on() {
    let program = Program::new();
    let ways = [("tc", "out"), ("nft", "out"), ("auto", "in"), ("auto", "both")];
    for named in [format!("user={USER}"), format!("cgroup='{}'", program.cgroup)] {
        at_once(ways, |(backend, direction)| {
            let pair = Pair::new();
            load(&pair, KUBE_PROXY);
            let _servers = program.serve(&pair);
            let open: Vec<_> = flows()
                .into_iter()
                .map(|flow| (flow, program.as_client(&pair, flow, OpenConnection::open)))
                .collect();
            let options = format!(
                "--action drop --direction {direction} --backend {backend} --with process={{{named}}} --for 300s"
            );
            let applied = pair.apply(&options);
            if named.starts_with("cgroup") && backend != "tc" && is_before_linux_5(13) {
                return assert!(applied.err.contains("5.13"), "{applied:?}");
            }
            let id = applied.id();
            at_once(open, |(flow, mut open)| {
                let expected = if flow.is_chosen { Met::Silence } else { Met::Answer };
                let met = (open.send(), program.as_client(&pair, flow, new_connection));
                assert_eq!(met, (expected, expected), "{options}: {flow:?}");
            });
            revert(&id);
            at_once(flows(), |flow| {
                assert_eq!(
                    program.as_client(&pair, flow, new_connection),
                    Met::Answer,
                    "{options}: {flow:?}"
                );
            });
            pair.exec("nft delete table inet kube");
            assert_eq!(pair.traces(), Vec::<String>::new());
        });
    }
}

#[test]
fn a_program_that_is_not_there_is_refused() {
    let pair = Pair::new();
    for (options, said) in [
        ("process={user='nobody-at-all'} --action drop", "no user `nobody-at-all`"),
        ("process={cgroup='/no/such'} --action drop", "no cgroup `/no/such`"),
        ("process={user=0} --action drop --backend tc", "direction = \"out\""),
        ("process={user=0,others=true} --action drop --direction out --backend nft", "`--backend tc`"),
        ("process={user=0} --action duplicate", "direction = \"out\""),
    ] {
        let refused = pair.apply(&format!("--with {options}"));
        let words = refused.err.replace('│', " ").split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(refused.code != Some(0) && words.contains(said), "{refused:?}");
    }
    assert_eq!(pair.traces(), Vec::<String>::new());
}

fn any_line(owners: &'static [&'static str]) -> impl Strategy<Value = String> {
    let one_of = |words: &'static [&'static str]| prop::sample::select(words);
    let parts = [
        one_of(&["iptables", "iptables", "ip6tables"]),
        one_of(&["-A OUTPUT -p tcp", "-I OUTPUT -p tcp"]),
        one_of(owners),
        one_of(&[
            "-j DROP",
            "--dport 2379 -j DROP",
            "--dport 2379 -j REJECT",
            "--dport 2379 -j REJECT --reject-with tcp-reset",
            "--sport 22 -j DROP",
        ]),
    ];
    parts.prop_map(|parts| parts.join(" "))
}

#[test]
fn clients_meet_random_lines_for_programs_as_under_iptables() {
    const FOR_BOTH: [&str; 3] =
        ["-m owner --uid-owner 4321", "-m owner --uid-owner root", "-m cgroup --path CGROUP"];
    let (program, mut runner) = (Program::new(), TestRunner::deterministic());
    let mut lines =
        |owners| prop::collection::vec(any_line(owners), 1..4).new_tree(&mut runner).unwrap().current();
    let mut cases: Vec<_> =
        (0..5).map(|_| (lines(&FOR_BOTH), vec![BackendChoice::Auto, BackendChoice::Nft])).collect();
    cases.push((lines(&["-m owner ! --uid-owner 4321"]), vec![BackendChoice::Auto]));
    cases.push((lines(&["-m cgroup ! --path CGROUP"]), vec![BackendChoice::Auto]));
    for some in cases.chunks(4) {
        at_once(some, |(lines, backends)| {
            let lines: Vec<_> = lines.iter().map(|line| line.replace("CGROUP", &program.cgroup)).collect();
            let met = at_once([None].into_iter().chain(backends.iter().copied().map(Some)), |by| {
                let pair = Pair::new();
                let _servers = program.serve(&pair);
                let _guard = enforce(&pair, by, &lines);
                at_once(flows(), |flow| (flow, program.as_client(&pair, flow, new_connection)))
            });
            for (by, ours) in backends.iter().zip(&met[1..]) {
                assert_eq!(*ours, met[0], "{by:?} on the left, iptables on the right: {lines:#?}");
            }
        });
    }
}
