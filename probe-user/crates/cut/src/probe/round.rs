//! One round: a probe on each edge, and the rules' counters before and after.

use std::{collections::HashMap, slice};

use probe_ebpf::abi::LOOPBACK_IFINDEX;

use super::socket::probe;
use crate::{
    backend::interfaces,
    cut::{parts_of, remember},
};
use netsplit_base::{clock::BootInstant, errors::in_a_line};
use netsplit_host::within;
use netsplit_protocol::{agent::Counted, cut::CutId};
use netsplit_spec::{
    cluster::Target,
    proof::{EdgeProbe, PlannedEdge, PlannedProbe, ProbeMet, RuleHits, RuleId},
};

/// How many probes run at the same time. Each takes a thread and a socket, and two entries in the kernel's table of neighbours, which
/// has room for 1,024 by default.
const AT_ONCE: usize = 64;

/// The most tries of one probe that a rule is taken to hit. The tries end when one meets the fault.
const MOST_HIT_TRIES: u32 = 8;

/// How often a probe is repeated alone, if it met the fault of a rule that hits only some packets, and that rule has not counted it.
const MOST_REPEATS: usize = 16;

/// The hosts of a cut: probes start on the peers, and the counters are on the nodes.
pub trait ProbeHosts: Send + Sync {
    /// Reads the cut's counters, and looks whether these servers have a link.
    fn count(&self, cut: &CutId, servers: Vec<Target>) -> Counted;

    /// Sends the probes at the same time, each from its own place. Returns what each met.
    fn probe(&self, probes: Vec<PlannedProbe>) -> Vec<ProbeMet>;

    /// Stores the results with the cut. If that fails, `netsplit status` does not show them.
    fn note(&self, cut: &CutId, probes: Vec<EdgeProbe>);
}

/// The network namespaces of this machine.
#[derive(Clone, Copy, Debug)]
pub struct ThisMachine;

impl ProbeHosts for ThisMachine {
    fn count(&self, cut: &CutId, servers: Vec<Target>) -> Counted {
        let parts = parts_of(cut).unwrap_or_else(|error| {
            tracing::warn!(error = in_a_line(&error), "the counters of {cut} cannot be read");
            Vec::new()
        });
        // After its lease, a cut proves nothing, and the kernel keeps its counters until the next command.
        let in_force = parts.iter().filter(|part| !part.expired);
        let hits = in_force.flat_map(|part| part.rules.iter().map(|rule| rule.hits_on(&part.node)));
        Counted { hits: hits.collect(), without_link: servers.into_iter().filter(lacks_link).collect() }
    }

    fn probe(&self, probes: Vec<PlannedProbe>) -> Vec<ProbeMet> {
        netsplit_base::threads::at_once(&probes, |planned| {
            within(&planned.from, || probe(planned))
                .unwrap_or_else(|error| ProbeMet::Failed(error.to_string()))
        })
    }

    fn note(&self, cut: &CutId, probes: Vec<EdgeProbe>) {
        if let Err(error) = remember(cut, &probes) {
            tracing::debug!(%error, "`netsplit status` will not show the results of the probes");
        }
    }
}

/// Returns whether a host has no link up or no longer exists.
pub fn lacks_link(server: &Target) -> bool {
    match within(server, || interfaces(None)) {
        Ok(Ok(interfaces)) => !interfaces.iter().any(|one| one.up && one.index != LOOPBACK_IFINDEX),
        Ok(Err(_)) => false,
        Err(_) => true,
    }
}

/// Probes each edge that can be probed, and returns the results.
pub fn probe_edges(hosts: &dyn ProbeHosts, cut: &CutId, edges: &[PlannedEdge]) -> Vec<EdgeProbe> {
    probe_edges_while(hosts, cut, edges, || true)
}

/// Does the same, but ends early when `goes_on` returns `false`.
pub(super) fn probe_edges_while(
    hosts: &dyn ProbeHosts,
    cut: &CutId,
    edges: &[PlannedEdge],
    mut goes_on: impl FnMut() -> bool,
) -> Vec<EdgeProbe> {
    // The probes of a batch share the counters. So one that a firewall stops must not count against those between the nodes.
    let (filtered, sure): (Vec<_>, Vec<_>) =
        edges.iter().filter_map(ProbedEdge::of).partition(|probed| probed.edge.may_be_filtered);
    let mut results = Vec::new();
    for batch in sure.chunks(AT_ONCE).chain(filtered.chunks(AT_ONCE)) {
        if !goes_on() {
            break;
        }
        let mut of_batch = at_once(hosts, cut, batch);
        for (edge, result) in batch.iter().zip(&mut of_batch) {
            // If the cut also hits the answers by chance, the silence may have come from that rule.
            for _ in 0..MOST_REPEATS {
                let is_unhit = result.met == edge.probe.expect && result.hits < result.probes;
                if edge.probe.tries == 1 || !is_unhit || !goes_on() {
                    break;
                }
                let Some(again) = at_once(hosts, cut, slice::from_ref(edge)).pop() else { break };
                *result =
                    EdgeProbe { began: result.began, own_hits: result.own_hits + again.own_hits, ..again };
            }
        }
        results.extend(of_batch);
    }
    results
}

/// An edge that can be probed.
struct ProbedEdge<'a> {
    edge: &'a PlannedEdge,
    probe: &'a PlannedProbe,
}

impl<'a> ProbedEdge<'a> {
    fn of(edge: &'a PlannedEdge) -> Option<Self> {
        Some(Self { edge, probe: edge.probe.as_ref().ok()? })
    }
}

/// Sends the probes of these edges at the same time, between two readings of the counters.
fn at_once(hosts: &dyn ProbeHosts, cut: &CutId, edges: &[ProbedEdge<'_>]) -> Vec<EdgeProbe> {
    let servers = remote_servers(edges);
    let before = hosts.count(cut, servers.clone());
    let began = BootInstant::now();
    let mut outcomes = hosts.probe(edges.iter().map(|edge| edge.probe.clone()).collect());
    let after = hosts.count(cut, servers);

    let without_link = [before.without_link, after.without_link].concat();
    for (edge, met) in edges.iter().zip(&mut outcomes) {
        discount_other_causes(met, edge.probe, &without_link);
    }
    let hits_by_rule = hits_between(before.hits, after.hits);
    let mut results = Vec::new();
    for (ProbedEdge { edge, probe }, met) in edges.iter().zip(&outcomes) {
        let has_met_fault = *met == probe.expect;
        let (met, hits) = match hits_by_rule.get(&probe.by) {
            Some(&hits) => (met.clone(), hits),
            None => (ProbeMet::Failed("the counters of the rule cannot be read".to_owned()), 0),
        };
        results.push(EdgeProbe {
            cut: cut.to_string(),
            node: edge.node.clone(),
            rule: edge.rule,
            peer: edge.peer.clone(),
            to: probe.to,
            began,
            met,
            hits,
            probes: probes_to_hit(&probe.by, has_met_fault, edges, &outcomes),
            own_hits: probe.own_hits * u64::from(probe.tries.min(MOST_HIT_TRIES)),
        });
    }
    results
}

/// Returns the hosts that get a probe from another host, each once.
fn remote_servers(edges: &[ProbedEdge<'_>]) -> Vec<Target> {
    let mut servers = Vec::new();
    for ProbedEdge { probe, .. } in edges {
        if let Some(server) = &probe.server
            && *server != probe.from
        {
            servers.push(server.clone());
        }
    }
    servers.sort();
    servers.dedup();
    servers
}

/// Replaces an outcome that says nothing about the rule, such as the silence of a server without a link.
fn discount_other_causes(met: &mut ProbeMet, probe: &PlannedProbe, without_link: &[Target]) {
    let server_lacks_link = probe.server.as_ref().is_some_and(|server| without_link.contains(server));
    let expects_delay = matches!(probe.expect, ProbeMet::Late { .. });
    if *met == ProbeMet::Silence && server_lacks_link {
        *met = ProbeMet::NoWay;
    } else if expects_delay && matches!(met, ProbeMet::Silence | ProbeMet::Rejected) {
        // Only a probe that comes too early shows that a delay leaks.
        *met = ProbeMet::Failed("something else stopped it or held it, such as another cut".to_owned());
    }
}

/// Returns how many of the probes a rule should have hit. `outcomes` has an entry for each edge.
///
/// With `only_as_expected`, those that met something else are left out. So one probe that leaks does not discredit the others.
fn probes_to_hit(
    rule: &RuleId,
    only_as_expected: bool,
    edges: &[ProbedEdge<'_>],
    outcomes: &[ProbeMet],
) -> u64 {
    let mut count = 0;
    for (ProbedEdge { probe, .. }, met) in edges.iter().zip(outcomes) {
        // A rule for only some packets or connections may have let all tries of a probe pass.
        let is_missed = (probe.tries > 1 || only_as_expected) && *met != probe.expect;
        if probe.by == *rule && met.could_be_hit() && !is_missed {
            count += 1;
        }
    }
    count
}

/// Returns how many packets each rule hit between two readings. A rule that is missing in one of them has no entry.
fn hits_between(before: Vec<RuleHits>, after: Vec<RuleHits>) -> HashMap<RuleId, u64> {
    let before = by_rule(before);
    let mut hits = HashMap::new();
    for (rule, packets) in by_rule(after) {
        if let Some(&earlier) = before.get(&rule) {
            hits.insert(rule, packets.saturating_sub(earlier));
        }
    }
    hits
}

/// Adds up the counters of each rule, because one rule may be enforced in several places.
fn by_rule(hits: Vec<RuleHits>) -> HashMap<RuleId, u64> {
    hits.into_iter().fold(HashMap::new(), |mut sums, one| {
        *sums.entry(one.rule).or_default() += one.packets;
        sums
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;
    use netsplit_base::threads::lock;
    use netsplit_spec::{
        policy::Action,
        proof::{EdgeVerdict, ProbeKind},
    };

    /// Hosts on which the one rule drops each probe but the very first. It keeps the size of each batch.
    #[derive(Default)]
    struct Dropping(Mutex<Vec<usize>>);

    fn rule() -> RuleId {
        RuleId { node: "pg1".to_owned(), rule: 0 }
    }

    impl ProbeHosts for Dropping {
        fn count(&self, _: &CutId, _: Vec<Target>) -> Counted {
            let packets = lock(&self.0).iter().sum::<usize>().saturating_sub(1) as u64;
            Counted { hits: vec![RuleHits { rule: rule(), packets }], without_link: Vec::new() }
        }

        fn probe(&self, probes: Vec<PlannedProbe>) -> Vec<ProbeMet> {
            let mut batches = lock(&self.0);
            let mut met = vec![ProbeMet::Silence; probes.len()];
            if batches.is_empty() {
                met[0] = ProbeMet::Passes;
            }
            batches.push(probes.len());
            met
        }

        fn note(&self, _: &CutId, _: Vec<EdgeProbe>) {}
    }

    #[test]
    fn each_of_many_edges_is_probed_in_small_batches_and_gets_its_own_verdict() {
        let probe = PlannedProbe {
            from: Target::Local,
            to: ([10, 0, 0, 1], 5432).into(),
            server: None,
            from_port: None,
            kind: ProbeKind::Connect,
            expect: ProbeMet::Silence,
            by: rule(),
            tries: 1,
            own_hits: 1,
        };
        let edge = |peer: u32| PlannedEdge::new(rule(), Action::Drop, peer.to_string(), Ok(probe.clone()));
        let edges: Vec<_> = (0..1000).map(edge).collect();
        let hosts = Dropping::default();
        let probes = probe_edges(&hosts, &CutId::random(), &edges);
        assert!(probes.iter().map(|probe| &probe.peer).eq(edges.iter().map(|edge| &edge.peer)));
        let judged = netsplit_spec::proof::edges(&edges, &probes, &[]);
        assert_eq!(judged[0].verdict, EdgeVerdict::Leaked);
        assert!(judged[1..].iter().all(|edge| edge.verdict == EdgeVerdict::Confirmed));
        assert_eq!(lock(&hosts.0).iter().max(), Some(&AT_ONCE));
    }
}
