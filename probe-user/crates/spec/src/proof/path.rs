//! Follows a probe's packets through the compiled rules of both ends.

use std::{
    cell::OnceCell,
    net::{IpAddr, SocketAddr},
};

use probe_ebpf::{
    abi::{Carries, Way},
    decode::tcp_flag::{ACK, FIN, SYN},
};

use super::{ProbeKind, ProbeMet, RuleId};
use crate::{
    cluster::Target,
    policy::{Action, NodePlan, Plan, PlannedRule},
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

/// How long earlier cuts may delay a probe in all. That is half of the time for which it waits.
const MOST_EARLIER_DELAY_NS: u64 = 300_000_000;

/// One end of a probe.
#[derive(Clone, Debug)]
pub(super) struct ProbeEnd {
    pub(super) target: Target,
    pub(super) address: IpAddr,
}

/// The path of a probe.
pub(super) struct Path<'a> {
    pub(super) client: &'a ProbeEnd,
    /// `None` for a host that netsplit cannot enter.
    pub(super) server: Option<&'a Target>,
    pub(super) to: SocketAddr,
    /// The port that the client must use, if the rule needs a certain one.
    pub(super) from_port: Option<u16>,
}

/// The expected result of a probe.
pub(super) struct ExpectedResult {
    pub(super) met: ProbeMet,
    /// The first rule that decides one of its packets.
    pub(super) by: RuleId,
    /// How often the probe is tried.
    pub(super) tries: u32,
    /// How many hits of that rule it causes at most.
    pub(super) own_hits: u64,
    /// Whether a packet of the probe leaves the client's host.
    pub(super) leaves_client: bool,
}

/// The rules of each cut on each of its targets, in the order in which a packet meets the cuts.
pub(super) struct Rules<'a>(Vec<CutRules<'a>>);

struct CutRules<'a> {
    /// The rules that may hit a probe, for each of [`FLAGS`], compiled on first use. `None` means that they do not
    /// fit into the tables; applying them reports that.
    tables: [OnceCell<Option<Tables>>; FLAGS.len()],
    node: &'a NodePlan,
    /// Whether the cut is in force already.
    is_earlier: bool,
}

/// What earlier cuts have done to a probe that they let through.
#[derive(Default)]
struct EarlierEffects {
    delay_ns: u64,
    duplications: u32,
}

impl EarlierEffects {
    /// Adds a rule that hits the probe. Fails if the probe may not come through in time, which would look like a leak.
    fn add(&mut self, rule: &PlannedRule) -> Result<(), &'static str> {
        self.delay_ns += rule.delay.map_or(0, |delay| delay.time_ns + delay.jitter_ns);
        self.duplications += u32::from(rule.action == Action::Duplicate);
        if rule.action.stops() && rule.narrowing.is_open() {
            Err("an earlier cut already decided these packets when this one began")
        } else if rule.action.stops() {
            Err("an earlier cut stops some of these packets")
        } else if rule.action == Action::Throttle || self.delay_ns > MOST_EARLIER_DELAY_NS {
            Err("an earlier cut may hold these packets for longer than a probe waits")
        } else {
            Ok(())
        }
    }
}

impl<'a> Rules<'a> {
    pub(super) fn of(plan: &'a Plan, earlier: &'a [NodePlan]) -> Self {
        let all = earlier.iter().map(|node| (true, node)).chain(plan.nodes.iter().map(|node| (false, node)));
        Self(
            all.map(|(is_earlier, node)| CutRules { tables: Default::default(), node, is_earlier }).collect(),
        )
    }

    /// Follows the packets of a probe until a rule of the plan decides one. A delayed packet goes on, and another rule may still cut it.
    /// The error says why such a probe would prove nothing.
    pub(super) fn expected_result(
        &self,
        path: &Path<'_>,
        kind: ProbeKind,
    ) -> Result<ExpectedResult, &'static str> {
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
        let (mut late, mut earlier) = (None, EarlierEffects::default());
        for &(carries, tcp_flags, to_server) in steps {
            let ways = if to_server {
                [(Way::Egress, true), (Way::Ingress, false)]
            } else {
                [(Way::Egress, false), (Way::Ingress, true)]
            };
            for (way, at_client) in ways {
                for cut in &self.0 {
                    let Some(rule) = cut.decider(path, way, at_client, carries, tcp_flags) else { continue };
                    if cut.is_earlier {
                        earlier.add(rule)?;
                        continue;
                    }
                    let answer = rule.answer(kind).unwrap_or(ProbeMet::Passes);
                    let is_late = matches!(answer, ProbeMet::Late { .. });
                    let goes_on = is_late || answer == ProbeMet::Passes;
                    let expected_result = ExpectedResult {
                        // An answer goes to the packet's sender; the other end hears nothing.
                        met: if to_server || goes_on { answer } else { ProbeMet::Silence },
                        tries: rule.tries(),
                        leaves_client: goes_on || !at_client || way == Way::Ingress || tcp_flags & ACK != 0,
                        by: RuleId { node: cut.node.node.clone(), rule: rule.origin },
                        own_hits: u64::from(2_u16.saturating_pow(earlier.duplications))
                            * match (to_server, carries) {
                                // Without an answer, the packet is sent again.
                                _ if is_late => FAREWELL,
                                (false, _) => SYN_ACKS,
                                (true, Carries::TcpEstablished) => FAREWELL,
                                (true, _) => 1,
                            },
                    };
                    if !is_late {
                        return Ok(expected_result);
                    }
                    late = late.or(Some(expected_result));
                }
            }
        }
        late.ok_or("a probe cannot send any packet that the rule matches")
    }
}

impl CutRules<'_> {
    fn decider(
        &self,
        path: &Path<'_>,
        way: Way,
        at_client: bool,
        carries: Carries,
        tcp_flags: u8,
    ) -> Option<&PlannedRule> {
        let from_port = path.from_port.unwrap_or(ANY_CLIENT_PORT);
        let (client, server) = ((path.client.address, from_port), (path.to.ip(), path.to.port()));
        let (target, own, peer) =
            if at_client { (&path.client.target, client, server) } else { (path.server?, server, client) };
        if *target != self.node.target {
            return None;
        }
        let query = PacketQuery {
            context: PacketContext {
                way,
                peer: peer.0,
                own: Some(own.0),
                loopback: path.server == Some(&path.client.target),
                narrowed_hit: true,
            },
            carries,
            ports: Some((own.1, peer.1)),
        };
        let compiled = &self.tables[FLAGS.iter().position(|flags| *flags == tcp_flags)?];
        let tables = compiled.get_or_init(|| tables(&self.node.rules, tcp_flags)).as_ref()?;
        let entry = tables.answer(&query)?;
        let counter = tables.ruleset.entries[entry].counter as usize;
        self.node.rules.get(counter)
    }
}

fn tables(rules: &[PlannedRule], flags: u8) -> Option<Tables> {
    let may_hit = |rule: &PlannedRule| {
        let spared = rule.spares_probes().is_some() && rule.answer(ProbeKind::Connect).is_some();
        !spared && rule.names_flags(flags)
    };
    let ranked: Vec<_> = (0..)
        .zip(rules)
        .filter(|(_, rule)| may_hit(rule))
        // All interfaces but `lo` are alike here. The probe shows which one its packets really take.
        .map(|(counter, rule)| RankedRule::in_force(counter, rule))
        .collect();
    compile(&ranked).ok()
}
