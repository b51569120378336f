//! Reads whether the kernel still has all that the cuts of a datapath depend on. Call it inside the namespace.

use probe_ebpf::abi::{DelayRouteKey, LOOPBACK_IFINDEX, Way};

use super::{
    Attached, CutRecord, DatapathError, Pins, RuleRecord,
    attach::attached_now,
    banks::{self, Interruptions},
    connections, hold, object,
    prepare::tasks,
    status::hook_status,
};
use crate::backend::{
    history::{hooks_since_start, mark_interrupted},
    links::{Link, Links},
    nft::untracked,
    routes,
};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::cut::{HookKind, HookStatus, Lapse};
use netsplit_spec::policy::Direction;

/// What the kernel says of a datapath at one moment.
pub(super) struct Reading<'a> {
    pins: &'a Pins,
    attached: Vec<(Attached, Option<Lapse>)>,
    links: Links,
    interruptions: Interruptions,
}

impl<'a> Reading<'a> {
    pub(super) fn take(pins: &'a Pins) -> Result<Self, DatapathError> {
        let attached = attached_now(pins, &banks::read_installation(pins)?)?;
        Ok(Self { pins, attached, links: Links::read()?, interruptions: banks::read_interruptions(pins)? })
    }

    /// Returns the hooks of a cut, each with its lapse. An expired cut has only the lapses that have left a trace.
    pub(super) fn hooks_of(&self, cut: &CutRecord) -> Vec<HookStatus> {
        let mut hooks = hooks_since_start(cut, &self.links, |links| self.hooks_among(cut, links));
        let mut of_rules: Vec<_> = cut.rules.iter().filter_map(|record| self.lapse_of(record)).collect();
        // The time is read last, because a holder ends with its lease.
        if cut.deadline <= BootInstant::now() {
            hooks = self.attached.iter().map(|(attached, _)| hook_status(attached)).collect();
            of_rules.clear();
        }
        let mut delays = cut.rules.iter().filter(|record| record.rule.delay.is_some());
        if delays.any(|record| !matches!(banks::unheld(self.pins, record.counter), Ok(0))) {
            of_rules.push(Lapse::Unheld);
        }
        for record in cut.rules.iter().filter(|record| record.rule.narrowing.tracks_connections()) {
            match connections::has_overflowed(self.pins, record.counter) {
                Ok(false) => {}
                Ok(true) => of_rules.push(Lapse::Full),
                Err(_) => of_rules.push(Lapse::Unread),
            }
        }
        if let Some(worst) = of_rules.into_iter().min() {
            for hook in hooks.iter_mut().filter(|hook| !hook.is_open()) {
                hook.add_lapse(worst);
            }
        }
        mark_interrupted(&mut hooks, self.interruptions.get(&cut.id).map_or(&[], Vec::as_slice));
        hooks
    }

    /// Returns what a rule lacks behind the attached programs.
    fn lapse_of(&self, record: &RuleRecord) -> Option<Lapse> {
        if !tasks(record)
            .into_iter()
            .chain(thorough_tasks(record))
            .all(|task| object::is_ready(self.pins, task))
        {
            return Some(Lapse::Detached);
        }
        record.rule.delay?;
        if !hold::works(self.pins, record.counter).unwrap_or(false) {
            return Some(Lapse::Unheld);
        }
        let routes = hold::routes_of(self.pins, record.counter);
        let (_, on_lo) = routes.iter().find(|(key, _)| key.ifindex == LOOPBACK_IFINDEX)?;
        untracked::is_missing(on_lo.device).then_some(Lapse::Changed)
    }

    fn hooks_among(&self, cut: &CutRecord, links: &Links) -> Vec<HookStatus> {
        let mut hooks = Vec::new();
        for (attached, lapse) in &self.attached {
            let mut hook = hook_status(attached);
            if let Some(lapse) = lapse {
                hook.add_lapse(*lapse);
            }
            hooks.push(hook);
        }
        for open in cut.rules.iter().flat_map(|rule| self.open_hooks(rule, links)) {
            // A program may run there for another cut.
            hooks.retain(|hook| (&hook.interface, hook.hook) != (&open.interface, open.hook));
            hooks.push(open);
        }
        hooks
    }

    /// Returns the hooks at which packets escape a rule, although no program was detached there.
    fn open_hooks(&self, record: &RuleRecord, links: &Links) -> Vec<HookStatus> {
        let RuleRecord { rule, counter, bound_to, .. } = record;
        let routes = if rule.delay.is_some() { hold::routes_of(self.pins, *counter) } else { Vec::new() };
        let mut open = Vec::new();
        for (way, kind) in ways(record) {
            let only_tracks =
                rule.direction == if way == Way::Ingress { Direction::Out } else { Direction::In };
            // Without any route, the holder has ended. That is no lapse of one interface.
            let applies = |ifindex| {
                let key = DelayRouteKey { counter: *counter, ifindex, way: way as u32 };
                (bound_to.is_empty() || bound_to.contains(&ifindex))
                    && (routes.is_empty() || only_tracks || routes.iter().any(|(known, _)| *known == key))
            };
            let is_known = |link: &Link| {
                self.attached.iter().filter(|(it, _)| it.hook.kind() == kind).any(|(it, lapse)| {
                    if *lapse == Some(Lapse::Detached) {
                        it.interface == link.name
                    } else {
                        it.ifindex == link.index && applies(link.index)
                    }
                })
            };
            let mut escapes = links.open(rule, is_known);
            if !rule.surroundings.guests.is_empty()
                && let Ok(routes) = routes::routes()
            {
                links.correct_open(&mut escapes, rule, &routes);
            }
            open.extend(escapes.iter().map(|link| HookStatus::open(&link.name, kind)));
        }
        open
    }
}

/// Returns the directions of a rule, each with its hook.
fn ways(record: &RuleRecord) -> Vec<(Way, HookKind)> {
    let arriving = (Way::Ingress, if record.xdp { HookKind::Xdp } else { HookKind::TcIngress });
    let leaving = (Way::Egress, HookKind::TcEgress);
    match record.rule.seen_directions() {
        Direction::In => vec![arriving],
        Direction::Out => vec![leaving],
        Direction::Both => vec![arriving, leaving],
    }
}

fn thorough_tasks(record: &RuleRecord) -> Vec<object::Task> {
    if !record.is_thorough() {
        return Vec::new();
    }
    let by_tc = ways(record).into_iter().filter(|(_, kind)| *kind != HookKind::Xdp);
    by_tc.map(|(way, _)| object::Task::Thorough(way)).collect()
}

/// Stores where the cuts in force are missing. The next cut may close these gaps, and would hide them.
pub(super) fn note_interruptions(pins: &Pins, cuts: &[CutRecord]) -> Result<(), DatapathError> {
    if cuts.is_empty() {
        return Ok(());
    }
    let reading = Reading::take(pins)?;
    let missed = |cut| reading.hooks_of(cut).into_iter().filter(|hook| hook.detached).collect();
    banks::write_interruptions(pins, &cuts.iter().map(|cut| (cut.id.clone(), missed(cut))).collect())
}
