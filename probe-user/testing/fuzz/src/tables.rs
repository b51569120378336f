//! Checks the tables: for each segment, the compiled rules choose the same rule as the plain model of the policy.

use std::net::IpAddr;

use arbitrary::{Result, Unstructured};
use netsplit_base::clock::BootInstant;
use netsplit_spec::{
    cluster::Target,
    policy::{Direction, PlannedRule, Roles, Targets, parse, resolve},
    tables::{PacketContext, RankedRule, compile},
};
use probe_ebpf::{
    abi::Way,
    decode::decode,
    frames::{Frame, Network},
};

use crate::written::{self, Scope};
use netsplit_fakes::datapath::{Outcome, outcome};

/// The input decides the policy and a few segments.
pub fn check(input: &[u8]) {
    // An error only means that the input is too short.
    let _ = try_check(&mut Unstructured::new(input));
}

fn try_check(bytes: &mut Unstructured<'_>) -> Result<()> {
    let Ok(policy) = parse("made.toml", &written::policy(bytes, Scope::Local)?) else { return Ok(()) };
    let place = Targets { cluster: None, local: Target::Local };
    let plan = resolve(&policy, &place, &Roles::default()).unwrap();
    let rules = &plan.nodes[0].rules;
    let deadlines = rules
        .iter()
        .map(|_| bytes.int_in_range(1..=3_u64).map(|ns| BootInstant { ns }))
        .collect::<Result<Vec<_>>>()?;
    let ranked: Vec<_> = (0..)
        .zip(rules.iter().zip(&deadlines))
        .map(|(counter, (rule, &deadline))| RankedRule { deadline, ..RankedRule::in_force(counter, rule) })
        .collect();
    let tables = compile(&ranked).unwrap();
    for _ in 0..8 {
        let ((frame, context), now) = (segment(bytes)?, BootInstant { ns: bytes.int_in_range(0..=3)? });
        let packet = decode(&frame.bytes()[..]).unwrap().unwrap();
        let decided = tables.decide(&packet, &context, now).map(|rank| entrants(rules)[rank]);
        let expected = (0..rules.len()).find(|&place| {
            let alone = &rules[place..=place];
            deadlines[place] > now && outcome(alone, &frame, context.way, context.loopback) != Outcome::Passes
        });
        assert_eq!(decided, expected, "{packet:?} {context:?} at {now:?} under {rules:#?}");
    }
    Ok(())
}

/// Returns the rule behind each rank. A rule for both directions has two ranks.
fn entrants(rules: &[PlannedRule]) -> Vec<usize> {
    let ways = |rule: &PlannedRule| if rule.direction == Direction::Both { 2 } else { 1 };
    rules.iter().enumerate().flat_map(|(place, rule)| vec![place; ways(rule)]).collect()
}

/// Returns a TCP segment, and where it is seen.
fn segment(bytes: &mut Unstructured<'_>) -> Result<(Frame, PacketContext)> {
    let hosts =
        ["10.0.0.1", "10.0.0.2", "10.0.0.200", "127.0.0.1", "192.0.2.1", "fd00::1", "fd00::2", "2001:db8::1"];
    let ports = [1, 5429, 5430, 5432, 5440, 5441, 8008, 40000, 65535];
    let way = if bytes.arbitrary()? { Way::Ingress } else { Way::Egress };
    let peer: IpAddr = bytes.choose(&hosts)?.parse().unwrap();
    let (peer_port, own_port) = (*bytes.choose(&ports)?, *bytes.choose(&ports)?);
    let (source_port, destination_port) =
        if way == Way::Ingress { (peer_port, own_port) } else { (own_port, peer_port) };
    let mut frame = Frame::tcp(source_port, destination_port, bytes.arbitrary()?);
    if peer.is_ipv6() {
        frame = frame.over_ipv6();
    }
    match (&mut frame.network, peer) {
        (Network::V4 { source, destination, .. }, IpAddr::V4(peer)) => {
            *(if way == Way::Ingress { source } else { destination }) = peer.octets();
        }
        (Network::V6 { source, destination, .. }, IpAddr::V6(peer)) => {
            *(if way == Way::Ingress { source } else { destination }) = peer.octets();
        }
        _ => unreachable!("the frame is of the peer's family"),
    }
    Ok((frame, PacketContext { way, peer, own: None, loopback: bytes.arbitrary()?, narrowed_hit: true }))
}
