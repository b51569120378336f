//! Follows a probe's packets through the compiled rules of both ends.

use std::{
    cell::OnceCell,
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
};

use probe_ebpf::{
    abi::{Carries, Way},
    decode::tcp_flag::{ACK, FIN, SYN},
};

use super::{ProbeKind, ProbeMet, RuleId};
use crate::{
    cluster::Target,
    policy::{NodePlan, Plan, PlannedRule},
    tables::{PacketContext, PacketQuery, RankedRule, Tables, compile},
};

/// How often a SYN-ACK is sent at most: `tcp_synack_retries` is 5 (`tcp(7)`).
const SYN_ACKS: u64 = 6;

/// The most segments that a connection sends from its handshake to its end, while none of them arrives.
const FAREWELL: u64 = 16;

/// The control bits of a probe's packets; none for a datagram.
const FLAGS: [u8; 4] = [0, SYN, SYN | ACK, FIN | ACK];

/// Stands for the port that the kernel gives to a client.
const ANY_CLIENT_PORT: u16 = 40_000;

/// One end of a probe.
#[derive(Clone, Debug)]
pub(super) struct ProbeEnd {
    pub(super) target: Target,
    pub(super) address: IpAddr,
}

/// The path of a probe.
pub(super) struct Path<'a> {
    pub(super) client: &'a ProbeEnd,
    pub(super) server: &'a Target,
    pub(super) to: SocketAddr,
    /// The port that the client must use, if the rule needs a certain one.
    pub(super) from_port: Option<u16>,
}

/// The rule that decides a packet.
pub(super) struct Decider {
    pub(super) by: RuleId,
    /// Whether it belongs to an earlier cut.
    pub(super) earlier: bool,
}

/// The expected result of a probe.
pub(super) struct ExpectedResult {
    pub(super) met: ProbeMet,
    /// The first rule that decides one of its packets.
    pub(super) decided_by: Option<Decider>,
    /// How often the probe is tried.
    pub(super) tries: u32,
    /// How many hits of that rule it causes at most.
    pub(super) own_hits: u64,
}

/// The rules of every target that has some.
pub(super) struct Rules {
    targets: BTreeMap<Target, TargetRules>,
}

#[derive(Default)]
struct TargetRules {
    /// The rules that may hit a probe, for each of [`FLAGS`], compiled on first use. `None` means that they do not
    /// fit into the tables; applying them reports that.
    tables: [OnceCell<Option<Tables>>; FLAGS.len()],
    node: String,
    /// The rules in the order of their counters, and whether each belongs to an earlier cut.
    rules: Vec<(bool, PlannedRule)>,
}

impl Rules {
    pub(super) fn of(plan: &Plan, earlier: &[NodePlan]) -> Self {
        let mut targets: BTreeMap<Target, TargetRules> = BTreeMap::new();
        let before = earlier.iter().map(|node| (true, node));
        for (before, node) in before.chain(plan.nodes.iter().map(|node| (false, node))) {
            let here = targets.entry(node.target.clone()).or_default();
            here.node.clone_from(&node.node);
            here.rules.extend(node.rules.iter().map(|rule| (before, rule.clone())));
        }
        Self { targets }
    }

    /// Follows the packets of a probe until a rule decides one. A delayed packet goes on, and another rule may still cut it.
    pub(super) fn expected_result(&self, path: &Path<'_>, kind: ProbeKind) -> ExpectedResult {
        let steps: &[(Carries, u8, bool)] = match kind {
            ProbeKind::Datagram => &[(Carries::Udp, 0, true)],
            ProbeKind::Connect => {
                &[(Carries::TcpNew, SYN, true), (Carries::TcpEstablished, SYN | ACK, false)]
            }
            ProbeKind::Farewell => &[
                (Carries::TcpNew, SYN, true),
                (Carries::TcpEstablished, SYN | ACK, false),
                (Carries::TcpEstablished, FIN | ACK, true),
            ],
        };
        let mut late = None;
        for &(carries, tcp_flags, to_server) in steps {
            let ways = if to_server {
                [(Way::Egress, true), (Way::Ingress, false)]
            } else {
                [(Way::Egress, false), (Way::Ingress, true)]
            };
            for (way, at_client) in ways {
                if let Some((by, rule)) = self.decider(path, way, at_client, carries, tcp_flags) {
                    let answer = rule.answer(kind).unwrap_or(ProbeMet::Passes);
                    let is_late = matches!(answer, ProbeMet::Late { .. });
                    let goes_on = is_late || answer == ProbeMet::Passes;
                    let expected_result = ExpectedResult {
                        // An answer goes to the packet's sender; the other end hears nothing.
                        met: if to_server || goes_on { answer } else { ProbeMet::Silence },
                        tries: rule.tries(),
                        decided_by: Some(by),
                        own_hits: match (to_server, carries) {
                            // Without an answer, the packet is sent again.
                            _ if is_late => FAREWELL,
                            (false, _) => SYN_ACKS,
                            (true, Carries::TcpEstablished) => FAREWELL,
                            (true, _) => 1,
                        },
                    };
                    if !is_late {
                        return expected_result;
                    }
                    late = late.or(Some(expected_result));
                }
            }
        }
        late.unwrap_or(ExpectedResult { met: ProbeMet::Passes, decided_by: None, own_hits: 0, tries: 1 })
    }

    fn decider(
        &self,
        path: &Path<'_>,
        way: Way,
        at_client: bool,
        carries: Carries,
        tcp_flags: u8,
    ) -> Option<(Decider, &PlannedRule)> {
        let from_port = path.from_port.unwrap_or(ANY_CLIENT_PORT);
        let (client, server) = ((path.client.address, from_port), (path.to.ip(), path.to.port()));
        let (target, own, peer) =
            if at_client { (&path.client.target, client, server) } else { (path.server, server, client) };
        let here = self.targets.get(target)?;
        let query = PacketQuery {
            context: PacketContext {
                way,
                peer: peer.0,
                own: Some(own.0),
                loopback: path.client.target == *path.server,
                narrowed_hit: true,
            },
            carries,
            ports: Some((own.1, peer.1)),
        };
        let compiled = &here.tables[FLAGS.iter().position(|flags| *flags == tcp_flags)?];
        let tables = compiled.get_or_init(|| tables(&here.rules, tcp_flags)).as_ref()?;
        let entry = tables.answer(&query)?;
        let counter = tables.ruleset.entries[entry].counter as usize;
        let (earlier, rule) = here.rules.get(counter)?;
        let by = RuleId { node: here.node.clone(), rule: rule.origin };
        Some((Decider { by, earlier: *earlier }, rule))
    }
}

fn tables(rules: &[(bool, PlannedRule)], flags: u8) -> Option<Tables> {
    let may_hit = |rule: &PlannedRule| {
        let spared = rule.spares_probes().is_some() && rule.answer(ProbeKind::Connect).is_some();
        !spared && rule.names_flags(flags)
    };
    let ranked: Vec<_> = (0..)
        .zip(rules)
        .filter(|(_, (_, rule))| may_hit(rule))
        // All interfaces but `lo` are alike here. The probe shows which one its packets really take.
        .map(|(counter, (_, rule))| RankedRule::in_force(counter, rule))
        .collect();
    compile(&ranked).ok()
}
