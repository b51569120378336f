//! Matches the packets of one program.
//!
//! netfilter finds the cgroup of every packet's socket, but the user only of one that leaves. So a rule for a user knows the arrivals by sets: the
//! user's sockets when the cut begins, and the flows of all packets that the user sends from then on.

use std::{fmt::Write, fs, net::SocketAddr};

use probe_ebpf::{
    decode::protocol::{TCP, UDP},
    narrow::CGROUP_LEVELS,
};

use super::{NftError, script::TABLE, table};
use netsplit_host::{THIS_THREAD, ip_sockets};
use netsplit_protocol::cut::{Backend, UnsupportedRule};
use netsplit_spec::policy::{Direction, PlannedRule, narrow::ProcessBy};

/// The inode of the machine's own cgroup namespace (`PROC_CGROUP_INIT_INO`).
const OF_THE_MACHINE: &str = "cgroup:[4026531835]";

/// The endings of a rule's sets, each with nft's word for its IP family.
const FLOWS: [(&str, &str); 2] = [("v4", "ip"), ("v6", "ip6")];

/// A socket of a user. One that listens has no peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct OpenSocket {
    user: u64,
    protocol: u8,
    own: SocketAddr,
    peer: Option<SocketAddr>,
}

/// Returns the user whose arrivals the rule matches.
pub(super) fn receiving_user(rule: &PlannedRule) -> Option<u64> {
    rule.narrowing
        .process
        .as_ref()
        .filter(|it| it.by == ProcessBy::User && rule.direction != Direction::Out)?
        .id
}

pub(super) fn is_of_cgroup(rule: &PlannedRule) -> bool {
    rule.narrowing.process.as_ref().is_some_and(|it| it.by != ProcessBy::User)
}

/// Refuses a rule for a cgroup if this kernel or this nft cannot match one.
pub(super) fn check_kernel(rule: &PlannedRule) -> Result<(), UnsupportedRule> {
    let Some(condition) = conditions(rule, false, "", None).into_iter().next().filter(|_| is_of_cgroup(rule))
    else {
        return Ok(());
    };
    let trial = format!("table inet netsplit_trial {{ chain trial {{ {condition}; }}; }}\n");
    let Err(NftError::Refused { .. }) = table::check(&trial) else { return Ok(()) };
    Err(UnsupportedRule {
        rule: rule.origin,
        backend: Backend::Nft,
        why: "to match a cgroup, it needs Linux 5.13 with the module nft_socket, and nft 0.9.9".to_owned(),
        fix: "write direction = \"out\" and use `--backend tc`, or name the program's `user`".to_owned(),
    })
}

/// Returns the conditions of which a packet has to meet one. `sets` is the beginning of the names of the rule's sets. `family`
/// is the packet's IP family, if the clause has only one.
pub(super) fn conditions(
    rule: &PlannedRule,
    is_arriving: bool,
    sets: &str,
    family: Option<&str>,
) -> Vec<String> {
    let Some(process) = &rule.narrowing.process else { return vec![String::new()] };
    let Some(id) = process.id else { return Vec::new() };
    let Some(folder) = process.folder.as_ref().filter(|_| is_of_cgroup(rule)) else {
        if !is_arriving {
            return vec![format!("meta skuid {id}")];
        }
        let flows = FLOWS
            .iter()
            .filter(|(_, ip)| family.is_none_or(|it| it == *ip))
            .map(|(set, ip)| format!("meta l4proto . th dport . {ip} saddr . th sport @{sets}_{set}"));
        // A port that two users listen on, at different addresses, counts as this user's.
        return flows.chain([format!("meta l4proto . th dport @{sets}_ports")]).collect();
    };
    let depth = folder.trim_start_matches("unified/").split('/').count();
    // In a cgroup namespace, older kernels count the levels from a root that is not visible.
    let is_plain = fs::read_link("/proc/self/ns/cgroup").is_ok_and(|it| it.as_os_str() == OF_THE_MACHINE);
    let levels = depth..=if is_plain { depth } else { CGROUP_LEVELS.max(depth) };
    levels.map(|level| format!("socket cgroupv2 level {level} \"{folder}\"")).collect()
}

/// Returns the rules of the output hook that keep a rule's sets up to date.
pub(super) fn learning(user: u64, sets: &str) -> impl Iterator<Item = String> {
    let each = move |(set, ip): (&str, &str)| {
        let flow = format!("@{sets}_{set} {{ meta l4proto . th sport . {ip} daddr . th dport }}");
        [format!("meta skuid {user} add {flow}"), format!("meta skuid != {user} delete {flow}")]
            .map(|rule| format!("meta l4proto {{ {TCP}, {UDP} }} {rule}"))
    };
    FLOWS.into_iter().flat_map(each)
}

pub(super) fn names_of_sets(sets: &str) -> [String; 3] {
    ["v4", "v6", "ports"].map(|set| format!("{sets}_{set}"))
}

/// Returns the commands that make a rule's sets, with these sockets of the user.
pub(super) fn make_sets(user: u64, sets: &str, open: &[OpenSocket]) -> String {
    let keys = ["ipv4_addr . inet_service", "ipv6_addr . inet_service"]
        .map(|peer| format!(" . {peer}; flags dynamic; size 262144"));
    let (names, mut text) = (names_of_sets(sets), String::new());
    for (name, more) in names.iter().zip([&keys[0], &keys[1], ""]) {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "add set inet {TABLE} {name} {{ type inet_proto . inet_service{more}; }}");
    }
    for OpenSocket { protocol, own, peer, .. } in open.iter().filter(|socket| socket.user == user) {
        let name = &names[peer.map_or(2, |peer| usize::from(peer.is_ipv6()))];
        let peer = peer.map_or_default(|peer| format!(" . {} . {}", peer.ip(), peer.port()));
        let _ = writeln!(text, "add element inet {TABLE} {name} {{ {protocol} . {}{peer} }}", own.port());
    }
    text
}

/// Returns the sockets of the calling thread's network namespace.
pub(super) fn open_sockets() -> Vec<OpenSocket> {
    let mut open = Vec::new();
    for (table, protocol) in [("tcp", TCP), ("udp", UDP)] {
        // A socket that is closed already has the inode 0, and no user.
        for socket in ip_sockets(THIS_THREAD, table).into_iter().flatten().filter(|socket| socket.inode != 0)
        {
            let peer = Some(socket.remote_address).filter(|peer| peer.port() != 0);
            open.push(OpenSocket { user: socket.uid.into(), protocol, own: socket.local_address, peer });
        }
    }
    open
}
