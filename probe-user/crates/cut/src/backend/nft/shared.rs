//! The chains that all cuts of a namespace share: they parse packets, and decide which may be answered.
//!
//! Protocols are written as numbers, because nft looks names up in `/etc/protocols`, which a container may lack.

use std::fmt::Write;

use netsplit_spec::policy::RejectWith;
use probe_ebpf::{
    abi::{ANSWER_PRIORITY, LOOPBACK_IFINDEX},
    decode::protocol::{ICMP, ICMPV6, TCP, UDP},
};

use super::hook::Hook;

/// The `skb->priority` of a packet that the output hook has chosen for the egress hook to drop.
pub(super) const TO_DROP: u32 = 0x6e64_0000;

/// The suffix of the chains for later fragments. They have only the rules that check no transport header.
pub(super) const LATER: &str = "later";

/// How long an answer is remembered. The kernel sends it within the same call that creates it.
const MEMORY: &str = "1s";

/// The sets that identify netsplit's own answers. The kernel does not copy a packet's priority to its answer.
const ANSWERS: &[(&str, &str)] = &[
    ("resets4", "ip saddr . th sport . ip daddr . th dport"),
    ("resets6", "ip6 saddr . th sport . ip6 daddr . th dport"),
    ("refusals4", "ip daddr"),
    ("refusals6", "ip6 daddr"),
];

pub(super) fn answer_sets() -> String {
    let mut text = String::new();
    for (name, key) in ANSWERS {
        // Writing to a string cannot fail.
        let _ = writeln!(
            text,
            "add set inet netsplit {name} {{ typeof {key}; flags dynamic,timeout; size 65535; timeout {MEMORY}; }}"
        );
    }
    text
}

/// Returns the rules that do something to netsplit's own answers at the output hook.
pub(super) fn to_own_answers(statement: &str) -> [String; 4] {
    [
        "tcp flags & rst == rst ip saddr . th sport . ip daddr . th dport @resets4",
        "tcp flags & rst == rst ip6 saddr . th sport . ip6 daddr . th dport @resets6",
        "icmp type destination-unreachable ip daddr @refusals4",
        "icmpv6 type destination-unreachable ip6 daddr @refusals6",
    ]
    .map(|answer| format!("{answer} {statement}"))
}

/// Returns the chain that leads packets to the rules. netsplit's own answers pass, and neighbour discovery passes as
/// ARP does (RFC 4861 4). Packets that cannot be parsed pass and are counted. A later fragment shows only its protocol.
/// The chain begins with `rules`.
pub(super) fn parse(hook: Hook, mut rules: Vec<String>) -> String {
    let judge = format!("goto judge_{}", hook.name());
    rules.extend([
        format!("meta priority {ANSWER_PRIORITY:#x} accept"),
        // Early, because at the ingress hook netfilter reads a later fragment's data as a transport header (Linux
        // 6.18).
        format!("ip frag-off & 0x1fff != 0 {judge}_{LATER}"),
        format!("exthdr frag exists frag frag-off != 0 {judge}_{LATER}"),
        // Requires the header to its last byte: a comparison that is always true still needs the bytes.
        format!("meta l4proto {TCP} tcp doff >= 5 @th,144,16 >= 0 {judge}"),
        format!("meta l4proto {UDP} @th,48,16 >= 0 {judge}"),
        format!("meta l4proto {ICMPV6} icmpv6 type 133-137 accept"),
        format!("meta l4proto {{ {ICMP}, {ICMPV6} }} @th,0,16 >= 0 {judge}"),
        format!("meta l4proto != {{ {TCP}, {UDP}, {ICMP}, {ICMPV6} }} {judge}"),
        "meta protocol { ip, ip6 } counter name unparsed".to_owned(),
    ]);
    chain(&format!("parse_{}", hook.name()), &rules)
}

/// Returns the chains that answer packets at a hook. A packet that may not be answered is dropped silently, as
/// `probe_ebpf::reply::due` defines.
pub(super) fn answers(hook: Hook) -> String {
    let name = hook.name();
    let mut guards: Vec<String> = Vec::new();
    if hook.is_arriving() {
        guards.push("ether daddr & 01:00:00:00:00:00 != 00:00:00:00:00:00 drop".to_owned());
    }
    guards.extend([
        "ip frag-off & 0x1fff != 0 drop".to_owned(),
        "exthdr frag exists frag frag-off != 0 drop".to_owned(),
    ]);
    let off_loopback = format!("{} != {LOOPBACK_IFINDEX}", hook.interface());
    for end in ["saddr", "daddr"] {
        guards.extend([
            format!("ip {end} {{ 0.0.0.0/8, 224.0.0.0/3 }} drop"),
            format!("ip6 {end} {{ ::, ff00::/8 }} drop"),
        ]);
        // After a redirect to `lo`, the output hook still sees the interface of the first route.
        if hook.is_arriving() || end == "saddr" {
            guards.push(format!("{off_loopback} ip {end} 127.0.0.0/8 drop"));
            guards.push(format!("{off_loopback} ip6 {end} ::1 drop"));
        }
    }
    let tcp_reset = format!("meta l4proto {TCP} reject with tcp reset");
    let reset = [
        "tcp flags & rst != 0 drop",
        "update @resets4 { ip daddr . th dport . ip saddr . th sport }",
        "update @resets6 { ip6 daddr . th dport . ip6 saddr . th sport }",
        tcp_reset.as_str(),
        "drop",
    ];
    let reject = [
        "icmp type { 3, 4, 5, 11, 12 } drop",
        "icmpv6 type { 0-127, 137 } drop",
        "update @refusals4 { ip saddr }",
        "update @refusals6 { ip6 saddr }",
    ];
    let both =
        |own: &[&str]| guards.iter().cloned().chain(own.iter().map(ToString::to_string)).collect::<Vec<_>>();
    let mut text =
        chain(&format!("reset_{name}"), &both(&reset)) + &chain(&format!("refusable_{name}"), &both(&reject));
    for kind in icmp_kinds() {
        let [v4, v6] = code_names(kind);
        let rules = [
            format!("jump refusable_{name}"),
            format!("reject with icmp type {v4}"),
            format!("reject with icmpv6 type {v6}"),
        ];
        text += &chain(&reject_chain(hook, kind), &rules);
    }
    text
}

/// Returns the names of the chains of [`answers`].
pub(super) fn answer_chains(hook: Hook) -> impl Iterator<Item = String> {
    let shared = ["reset", "refusable"].map(|chain| format!("{chain}_{}", hook.name()));
    shared.into_iter().chain(icmp_kinds().map(move |kind| reject_chain(hook, kind)))
}

/// Returns the name of the chain that rejects packets with this answer.
pub(super) fn reject_chain(hook: Hook, kind: RejectWith) -> String {
    let [v4, v6] = kind.codes();
    if kind == RejectWith::default() {
        format!("reject_{}", hook.name())
    } else {
        format!("reject_{}_{v4}_{v6}", hook.name())
    }
}

/// Returns nft's names for the codes of an answer, in ICMP and in `ICMPv6`. nft 0.9.8 takes no numbers.
const fn code_names(kind: RejectWith) -> [&'static str; 2] {
    match kind {
        RejectWith::NetUnreachable => ["net-unreachable", "no-route"],
        RejectWith::HostUnreachable => ["host-unreachable", "addr-unreachable"],
        RejectWith::ProtoUnreachable => ["prot-unreachable", "port-unreachable"],
        RejectWith::PortUnreachable | RejectWith::TcpReset => ["port-unreachable", "port-unreachable"],
        RejectWith::NetProhibited => ["net-prohibited", "admin-prohibited"],
        RejectWith::HostProhibited => ["host-prohibited", "admin-prohibited"],
        RejectWith::AdminProhibited => ["admin-prohibited", "admin-prohibited"],
        RejectWith::PolicyFail => ["admin-prohibited", "policy-fail"],
        RejectWith::RejectRoute => ["admin-prohibited", "reject-route"],
    }
}

fn icmp_kinds() -> impl Iterator<Item = RejectWith> {
    RejectWith::WORDS.iter().map(|(_, kind)| *kind).filter(|kind| *kind != RejectWith::TcpReset)
}

/// Returns the comment of a rule, by which [`integrity`](super::integrity) knows it.
pub(super) fn place_in_chain(index: usize, count: usize) -> String {
    format!("{} of {count}", index + 1)
}

/// Returns the rules of a chain with their comments. There is at least one, so that an emptied chain looks different.
pub(super) fn numbered(rules: &[String]) -> Vec<String> {
    if rules.is_empty() {
        return numbered(&["return".to_owned()]);
    }
    let with_comment = |(index, rule)| format!("{rule} comment \"{}\"", place_in_chain(index, rules.len()));
    rules.iter().enumerate().map(with_comment).collect()
}

/// Returns a chain in the form that a table's braces need.
pub(super) fn chain(name: &str, rules: &[String]) -> String {
    let mut text = format!("\tchain {name} {{\n");
    for rule in numbered(rules) {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "\t\t{rule}");
    }
    text + "\t}\n"
}
