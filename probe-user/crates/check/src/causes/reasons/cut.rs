//! A cut as a fault: the paths that it closed, and the real traffic that met it.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use super::faults::{Fault, FaultKind};
use crate::causes::Run;
use netsplit_base::clock::BootInstant;
use netsplit_history::RESOLUTION;
use netsplit_protocol::{
    events::{Applied, CutLink, Event, HitSummary, NeededPath, PathUse, Reverted, RunMethod},
    traffic::{RuleTraffic, SentProbe},
};
use netsplit_spec::{
    policy::{PlannedRule, Protocol, WrittenCut, WrittenEntry},
    proof::EdgeProbe,
};

pub(super) struct Cut {
    /// Its rules, each with the machine that enforces it.
    pub(super) rules: Vec<(String, PlannedRule)>,
    pub(super) links: Vec<CutLink>,
    /// The ports and peers as the policy names them.
    pub(super) entries: Vec<WrittenEntry>,
    paths: Vec<NeededPath>,
    /// The first real packet of each peer and port, in order. `None` if the record does not count by peer and port.
    hits: Option<Vec<FirstHit>>,
    has_hit: bool,
}

/// The first packet of a peer and port that was not netsplit's own.
pub(super) struct FirstHit {
    /// It came between these two moments.
    pub(super) earliest: BootInstant,
    pub(super) at: BootInstant,
    pub(super) line: Option<usize>,
    /// The machine that connected, and the one with the port. Each is an address if its name is unknown.
    pub(super) from: String,
    pub(super) to: String,
    pub(super) port: Option<u16>,
}

impl Cut {
    /// Returns the cut that a step has applied between these two events.
    pub(super) fn read_as_fault(run: &Run<'_>, step: usize, begin: &Event, end: &Event) -> Option<Fault> {
        let (first, Applied { cut: id, .. }) =
            run.all::<Applied>().find(|(event, _)| (begin.boot_ns..=end.boot_ns).contains(&event.boot_ns))?;
        let mut rules = Vec::new();
        let mut machines = Vec::new();
        for (event, applied) in run.all::<Applied>().filter(|(_, applied)| applied.cut == *id) {
            let machine = event.node.clone().unwrap_or_default();
            rules.extend(applied.rules.iter().map(|rule| (machine.clone(), rule.clone())));
            machines.push(machine);
        }
        let written = run.all::<WrittenCut>().filter(|(_, written)| written.cut == *id);
        let of_layout = run.history.layout.cuts.iter().find(|cut| cut.from == begin.boot_ns);
        let cut = Self {
            rules,
            links: of_layout.map_or_default(|cut| cut.links.clone()),
            paths: of_layout.map_or_default(|cut| cut.paths.clone()),
            entries: written.flat_map(|(_, cut)| &cut.rules).flat_map(|rule| rule.entries.clone()).collect(),
            hits: first_hits(run, id, first.boot_ns),
            has_hit: run.all::<HitSummary>().any(|(_, hit)| hit.cut == *id),
        };
        let end = run.all::<Reverted>().rfind(|(_, end)| end.cut == *id).map(|(event, _)| event.boot_ns);
        Some(Fault {
            step,
            from: first.boot_ns,
            until: end.unwrap_or(run.evidence.end),
            has_ended: end.is_some(),
            line: first.line,
            machines,
            parts: Vec::new(),
            kind: FaultKind::Cut(cut),
        })
    }

    pub(super) fn hits(&self) -> &[FirstHit] {
        self.hits.as_deref().unwrap_or_default()
    }

    /// Returns whether it stops all traffic between two machines, in one direction at least.
    pub(super) fn severs(&self, one: &str, other: &str) -> bool {
        self.links_between(one, other)
            .any(|link| link.traffic.is_none() && !link.partly && link.action.stops())
    }

    pub(super) fn has_end(&self, machine: &str) -> bool {
        self.links.iter().any(|link| link.from == machine || link.to == machine)
    }

    fn links_between(&self, one: &str, other: &str) -> impl Iterator<Item = &CutLink> {
        self.links.iter().filter(move |link| [(one, other), (other, one)].contains(&(&link.from, &link.to)))
    }

    /// Returns whether it closes a path, or hinders it severely. A port counts only if real traffic met the cut there.
    pub(super) fn closes(&self, from: &str, to: &str, used_for: PathUse) -> bool {
        let mut paths = self.paths.iter().filter(|path| path.used_for == used_for);
        paths.any(|path| {
            let is_closed = path.is_hit() && (self.was_met_at(path.port) || self.severs(from, to));
            path.from == from && path.to == to && (is_closed || self.has_stopped_datagrams(path))
        })
    }

    /// A system's file does not say which of its ports have UDP. Real traffic that met a rule for UDP shows it.
    fn has_stopped_datagrams(&self, path: &NeededPath) -> bool {
        let ends = [&path.from, &path.to];
        let is_an_end = |machine: &String| ends.contains(&machine) || machine.parse::<IpAddr>().is_ok();
        let has_rule = self.rules.iter().any(|(machine, rule)| {
            ends.contains(&machine) && rule.protocol == Protocol::Udp && rule.action.stops()
        });
        has_rule
            && self
                .hits()
                .iter()
                .any(|hit| hit.port == Some(path.port) && is_an_end(&hit.from) && is_an_end(&hit.to))
    }

    pub(super) fn spares_open_connections(&self) -> bool {
        let mut closed = self.paths.iter().filter(|path| path.is_hit()).peekable();
        closed.peek().is_some() && closed.all(|path| path.spares_open)
    }

    fn was_met_at(&self, port: u16) -> bool {
        match &self.hits {
            Some(hits) => hits.iter().any(|hit| hit.port.is_none_or(|own| own == port)),
            None => self.has_hit,
        }
    }

    /// Returns whether it can stop VRRP between two machines. That is neither TCP nor UDP.
    pub(super) fn stops_announcements(&self, one: &str, other: &str) -> bool {
        let has_no_ports = |rule: &PlannedRule| rule.ports.is_empty() && rule.peer_ports.is_empty();
        let is_not_by_peer = self.links.is_empty() || self.links_between(one, other).next().is_some();
        is_not_by_peer
            && self.rules.iter().any(|(machine, rule)| {
                (machine == one || machine == other)
                    && rule.action.stops()
                    && has_no_ports(rule)
                    && !matches!(rule.protocol, Protocol::Tcp | Protocol::Udp)
            })
    }

    /// Returns whether real traffic met it whose purpose netsplit does not know, such as queries to DNS.
    pub(super) fn has_hit_unknown_traffic(&self) -> bool {
        let is_known = |hit: &FirstHit| self.paths.iter().any(|path| Some(path.port) == hit.port);
        match &self.hits {
            Some(hits) => hits.iter().any(|hit| !is_known(hit)),
            None => self.has_hit && self.paths.iter().all(|path| !path.is_hit()),
        }
    }
}

fn first_hits(run: &Run<'_>, cut: &str, began: BootInstant) -> Option<Vec<FirstHit>> {
    let mut tables = run.all::<RuleTraffic>().filter(|(_, table)| table.cut == cut).peekable();
    tables.peek()?;
    let mut probes = Vec::new();
    for (_, applied) in run.all::<Applied>().filter(|(_, applied)| applied.cut == cut) {
        let sent = run.all::<EdgeProbe>().map(|(_, probe)| probe).filter(|probe| probe.cut == cut);
        probes.extend(SentProbe::all(sent, &applied.edges));
    }
    let is_prompt = RunMethod::of(&run.evidence.events).has_prompt_traffic;
    let names = names_by_address(run);
    let (mut all, mut known) = (Vec::new(), BTreeSet::new());
    for (event, table) in tables {
        let mut table = table.clone();
        table.set_apart(&probes);
        let at = event.boot_ns;
        // A table that is not prompt waits for a quarter of the cut's age.
        let pause = if is_prompt && table.peers.len() <= RuleTraffic::MOST_PROMPT {
            RESOLUTION / 2
        } else {
            at.since(began) / 5
        };
        for hits in table.peers.iter().filter(|hits| hits.real() > 0) {
            let (own, peer) =
                (table.node.clone(), names.get(&hits.peer).cloned().unwrap_or_else(|| hits.peer.to_string()));
            let (from, to) =
                if hits.port.is_none() && hits.peer_port.is_some() { (own, peer) } else { (peer, own) };
            let port = hits.port.or(hits.peer_port);
            if known.insert((from.clone(), to.clone(), port)) {
                all.push(FirstHit { earliest: at - pause, at, line: event.line, from, to, port });
            }
        }
    }
    Some(all)
}

/// A record has the addresses of machines only in the plans of its probes.
fn names_by_address(run: &Run<'_>) -> BTreeMap<IpAddr, String> {
    let mut names = BTreeMap::new();
    for edge in run.all::<Applied>().flat_map(|(_, applied)| &applied.edges) {
        let Ok(probe) = &edge.probe else { continue };
        for host in &run.history.layout.hosts {
            if host.target == probe.from {
                names.extend(edge.probe_source.map(|address| (address, host.name.clone())));
            } else if probe.server.as_ref() == Some(&host.target) {
                names.insert(probe.to.ip(), host.name.clone());
            }
        }
    }
    names
}
