//! Cuts of several hosts.
//!
//! **Invariant: a cut is in force on all its hosts or on none.** Every host prepares its part. Then all hosts are armed for the same
//! moment, a little later. If a host cannot be armed, or does not confirm before that moment, the cut is abandoned on all hosts.
//! Hosts that answer promptly first get a near moment. If one misses it, the cut is prepared again, for a moment that leaves time to repeat a
//! lost segment of TCP.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
    time::{Duration, Instant},
};

use netsplit_base::{
    clock::BootInstant,
    threads::{at_once, lock},
};
use netsplit_cut::probe::{ProbeHosts, Prover, probe_edges};
use netsplit_protocol::{
    agent::{RefusalReason, Refused, Request, TO_THE_END},
    cut::{Cut, CutId, CutRequest, CutStatus},
    events::{ClockOffset, Event, EventSink, Source, Trouble},
};
use netsplit_spec::proof::PlannedEdge;

use super::parts::{HostPart, split};
use crate::members::FleetMembers;
use netsplit_protocol::agent::{CutNodes, WhenBusy};

/// How far ahead the moment is at which a cut comes into force on several hosts, and how much more for each host.
const LEAD: Duration = Duration::from_millis(400);
const LEAD_PER_HOST: Duration = Duration::from_millis(20);

/// The same for hosts that answer promptly.
const SHORT_LEAD: Duration = Duration::from_millis(50);
const SHORT_LEAD_PER_HOST: Duration = Duration::from_millis(10);

/// Hosts answer promptly if their clocks are compared in a third of the short lead. That takes many round trips.
const PROMPT_SHARE: u32 = 3;

/// How many times the largest error of a clock is added to that. Four errors are about two round trips.
const LEAD_ERRORS: u32 = 4;

/// How long a revert waits for the end of a round of probes. A round takes longer if a host does not answer.
const LONGEST_ROUND: Duration = Duration::from_secs(5);

/// A cut, from its preparation to its end.
#[derive(Default)]
pub(super) struct FleetCut {
    /// The members that have a part of it, by their place.
    pub(super) parts: Vec<usize>,
    lease: Duration,
    /// What was prepared, until the cut is armed.
    request: Option<CutRequest>,
    /// When its lease ends. `None` until it is in force.
    pub(super) deadline: Option<BootInstant>,
    prover: Option<Prover>,
}

impl FleetCut {
    /// Returns whether its lease has ended it.
    pub(super) fn is_over(&self) -> bool {
        self.deadline.is_some_and(|deadline| deadline <= BootInstant::now())
    }
}

/// The cuts of this session, and the members that have parts of them.
pub(super) struct Cuts {
    held: Mutex<BTreeMap<CutId, FleetCut>>,
    members: Arc<FleetMembers>,
    events: EventSink,
}

impl Cuts {
    pub(super) fn new(members: Arc<FleetMembers>, events: EventSink) -> Self {
        Self { held: Mutex::default(), members, events }
    }

    pub(super) fn held(&self) -> MutexGuard<'_, BTreeMap<CutId, FleetCut>> {
        lock(&self.held)
    }

    /// Prepares a cut on each host that has a node of it.
    pub(super) fn prepare(&self, request: &CutRequest) -> Result<CutId, Refused> {
        let id = request.id.clone().unwrap_or_else(CutId::random);
        let mut plans = split(&self.members, &request.plan, &request.protect, request.cut_own_session)?;
        plans.sort_by_cached_key(|part| self.members.0[part.place].agent.boot());
        let members = plans.iter().map(|part| &self.members.0[part.place]);
        if let Some((one, other)) =
            members.clone().zip(members.skip(1)).find(|(one, other)| one.agent.boot() == other.agent.boot())
        {
            // The second agent would wait for the lock that the first one holds.
            let said = format!(
                "{} and {} are the same host: use one of these names everywhere; in an inventory, both entries also need the same `name` \
                 and `address`",
                one.name(),
                other.name()
            );
            return Err(Refused::of(RefusalReason::Request, said));
        }
        let parts = plans.iter().map(|part| part.place).collect();
        let again = Some(CutRequest { id: Some(id.clone()), ..request.clone() });
        let held = FleetCut { parts, lease: request.lease, request: again, ..FleetCut::default() };
        self.held().insert(id.clone(), held);
        let part = |HostPart { place, plan, protect }| {
            (place, CutRequest { id: Some(id.clone()), plan, protect, ..request.clone() })
        };
        let parts: Vec<_> = plans.into_iter().map(part).collect();
        self.prepare_parts(&id, &parts).inspect_err(|_| drop(self.abandon(&id)))?;
        Ok(id)
    }

    /// Prepares the parts side by side. They are in the order of the hosts that all controllers use.
    ///
    /// A prepared host is locked until the cut is in force. So a controller waits for a host only while it holds none that comes later:
    /// otherwise two of them could wait for each other.
    fn prepare_parts(&self, id: &CutId, mut parts: &[(usize, CutRequest)]) -> Result<(), Refused> {
        let prepare = |(place, part): &(usize, CutRequest), when_busy: WhenBusy| {
            let member = &self.members.0[*place];
            match (
                member.ask::<CutId>(Request::Prepare(Box::new(part.clone()), when_busy), TO_THE_END),
                &member.host,
            ) {
                (Err(refused), Some(host)) => Err(refused.by_name(&host.host_name())),
                (prepared, _) => prepared.map(drop),
            }
        };
        loop {
            let tried = at_once(parts, |part| match prepare(part, WhenBusy::Refuse) {
                Err(refused) if refused.reason == RefusalReason::Busy => Ok(false),
                prepared => prepared.map(|()| true),
            });
            let is_prepared: Vec<bool> = tried.into_iter().collect::<Result<_, _>>()?;
            let Some(busy) = is_prepared.iter().position(|is_prepared| !is_prepared) else { return Ok(()) };
            let later = parts.iter().zip(is_prepared).skip(busy).filter(|(_, is_prepared)| *is_prepared);
            let later: Vec<_> = later.map(|((place, _), _)| *place).collect();
            let released = self.members.ask::<()>(&later, &Request::Abandon(id.clone()));
            released.into_iter().collect::<Result<(), _>>()?;
            prepare(&parts[busy], WhenBusy::Wait)?;
            parts = &parts[busy + 1..];
        }
    }

    /// Puts a prepared cut in force on all its hosts at one moment, or on none.
    pub(super) fn commit(&self, id: &CutId) -> Result<Cut, Refused> {
        let parts = self.parts(id);
        let clock_error_us = if parts.len() > 1 { Some(self.arm(id, &parts)?) } else { None };
        let (began, lease) = (Instant::now(), self.held().get(id).map_or_default(|held| held.lease));
        let committed: Result<Vec<Cut>, _> =
            self.members.ask(&parts, &Request::Commit(id.clone())).into_iter().collect();
        let joined = committed.and_then(|cuts| {
            let first = cuts.into_iter().reduce(|mut all, part| {
                all.deadline = all.deadline.min(part.deadline);
                all.nodes.extend(part.nodes);
                all.closed_sockets.extend(part.closed_sockets);
                all.in_force = all.in_force.zip(part.in_force).map(|(one, other)| one.and(other));
                all
            });
            first.map(|cut| Cut { clock_error_us, ..cut }).ok_or_else(|| no_such_cut(id))
        });
        if let (Ok(cut), Some(held)) = (&joined, self.held().get_mut(id)) {
            held.deadline = Some(cut.deadline);
        }
        joined.map_err(|refused| match self.revert(id) {
            Err(left) if left.reason != RefusalReason::NoSuchCut => {
                let said = match lease.saturating_sub(began.elapsed()).as_secs() {
                    0 => {
                        format!("it is unknown whether the cut {id} came into force; its time limit is over")
                    }
                    left => format!("the cut {id} may be in force; its time limit ends it in about {left} s"),
                };
                Refused { reason: RefusalReason::Host, said, cause: Some(Box::new(refused)) }
            }
            _ => refused,
        })
    }

    /// Makes a prepared cut start on all its hosts at one moment. If one does not confirm before it, the cut is abandoned on all. Returns the
    /// largest possible error of a host's clock, in microseconds.
    fn arm(&self, id: &CutId, parts: &[usize]) -> Result<u64, Refused> {
        let began = Instant::now();
        let clocks = self.members.these(parts, |_, member| member.agent.compare_clocks());
        let clocks: Vec<ClockOffset> =
            clocks.into_iter().collect::<Result<_, _>>().inspect_err(|_| drop(self.abandon(id)))?;
        let clock_error = clocks.iter().map(|clock| clock.error_us).max().unwrap_or_default();
        let short = SHORT_LEAD + SHORT_LEAD_PER_HOST * u32::try_from(parts.len()).unwrap_or(u32::MAX);
        let request = self.held().get_mut(id).and_then(|held| held.request.take());
        if let Some(request) = request.filter(|_| began.elapsed() < short / PROMPT_SHARE) {
            let at = BootInstant::now() + short;
            let Err(refused) = self.arm_for(id, parts, at) else { return Ok(clock_error) };
            let refused = self.take_back(id, refused)?;
            tracing::debug!(%refused, "the cut is prepared again, for a later moment");
            if at <= BootInstant::now() {
                let words = format!(
                    "a host was slow to take back a first start of the cut {id}, which may have been in force there for up to {} ms",
                    BootInstant::now().since(at).as_millis() + 1
                );
                self.events.send(Event::now(None, Source::Agent, None, Trouble(words)));
            }
            self.prepare(&request)?;
        }
        let Err(refused) = self.arm_for(id, parts, BootInstant::now() + lead(parts.len(), clock_error))
        else {
            return Ok(clock_error);
        };
        Err(self.take_back(id, refused)?)
    }

    /// Arms all hosts for a moment. Returns an error if one does not confirm before it.
    fn arm_for(&self, id: &CutId, parts: &[usize], at: BootInstant) -> Result<(), Refused> {
        let armed = self.members.ask::<()>(parts, &Request::Arm { cut: id.clone(), at });
        tracing::debug!(left = ?at.since(BootInstant::now()), "all hosts have answered");
        armed.into_iter().collect::<Result<(), _>>()?;
        let late = || Refused::of(RefusalReason::Host, "a host has confirmed the cut too late".to_owned());
        if BootInstant::now() < at { Ok(()) } else { Err(late()) }
    }

    /// Abandons a cut that could not be armed, and says so. That is an error if a host has not confirmed it.
    fn take_back(&self, id: &CutId, cause: Refused) -> Result<Refused, Refused> {
        let lease = self.held().get(id).map_or_default(|held| held.lease).as_secs();
        let silent = self.abandon(id).join(", ");
        let (reason, cause) = (cause.reason.clone(), Some(Box::new(cause)));
        if silent.is_empty() {
            return Ok(Refused { reason, said: format!("the cut {id} was abandoned on all hosts"), cause });
        }
        let said = format!(
            "the cut {id} was abandoned, but {silent} did not confirm that: it may be in force there, and its time limit ends it within \
             {lease} s"
        );
        Err(Refused { reason: RefusalReason::Host, said, cause })
    }

    /// Discards a prepared cut on all its hosts. Returns the hosts that have not confirmed that.
    pub(super) fn abandon(&self, id: &CutId) -> Vec<String> {
        let parts = self.held().remove(id).unwrap_or_default().parts;
        let abandoned = self.members.ask::<()>(&parts, &Request::Abandon(id.clone()));
        let silent = parts.iter().zip(abandoned).filter(|(_, abandoned)| abandoned.is_err());
        silent.map(|(place, _)| self.members.0[*place].name()).collect()
    }

    /// Returns the members that have a part of a cut; all of them if this session did not make it.
    fn parts(&self, id: &CutId) -> Vec<usize> {
        self.held().get(id).map_or_else(|| self.members.with_machines(), |held| held.parts.clone())
    }

    pub(super) fn follow(&self, id: &CutId, edges: Vec<PlannedEdge>) -> Result<(), Refused> {
        let count = Request::Follow { cut: id.clone(), edges: Vec::new() };
        let counting: Result<(), _> = self.members.ask::<()>(&self.parts(id), &count).into_iter().collect();
        let hosts = Arc::clone(&self.members) as Arc<dyn ProbeHosts>;
        let prover = Prover::start(hosts, id.clone(), edges, self.events.clone());
        self.held().entry(id.clone()).or_default().prover = Some(prover);
        counting
    }

    /// Ends a cut on all its hosts. If this fails on one host, the cut is still reverted on the others.
    pub(super) fn revert(&self, id: &CutId) -> Result<Vec<CutStatus>, Refused> {
        let parts = self.parts(id);
        // The prover stops first: a running probe must still meet the cut.
        let mut prover = self.held().get_mut(id).and_then(|held| held.prover.take());
        if let Some(prover) = &mut prover {
            prover.stop(LONGEST_ROUND);
        }
        let answers = self.members.ask::<Vec<CutStatus>>(&parts, &Request::Revert(id.clone(), CutNodes::All));
        let is_known = answers.iter().any(Result::is_ok);
        let ended = together(answers)?;
        self.held().remove(id);
        // The cut has ended already where the host was reset.
        if is_known { Ok(ended) } else { Err(no_such_cut(id)) }
    }

    pub(super) fn prove(&self, id: &CutId, edges: &[PlannedEdge]) -> Result<Vec<CutStatus>, Refused> {
        let probes = probe_edges(&*self.members, id, edges);
        self.members.note(id, probes);
        let mut all = together(self.members.ask(&self.members.with_machines(), &Request::Status))?;
        all.retain(|part: &CutStatus| part.id == *id);
        Ok(all)
    }
}

/// Returns how far ahead the moment is at which a cut comes into force on this many hosts. All have to confirm before it, which takes a
/// round trip.
fn lead(hosts: usize, clock_error_us: u64) -> Duration {
    let hosts = u32::try_from(hosts).unwrap_or(u32::MAX);
    LEAD + LEAD_PER_HOST * hosts + LEAD_ERRORS * Duration::from_micros(clock_error_us)
}

/// Joins the cuts of all hosts. A host without the cut is no error.
pub(super) fn together(answers: Vec<Result<Vec<CutStatus>, Refused>>) -> Result<Vec<CutStatus>, Refused> {
    let mut all = Vec::new();
    for answer in answers {
        match answer {
            Err(refused) if refused.reason == RefusalReason::NoSuchCut => {}
            cuts => all.extend(cuts?),
        }
    }
    Ok(all)
}

fn no_such_cut(id: &CutId) -> Refused {
    Refused::of(
        RefusalReason::NoSuchCut,
        format!("no cut {id} is in force; `netsplit status` lists the cuts"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_can_confirm_a_cut_over_a_slow_network() {
        // Besides the round trip, a host needs time to arm the cut.
        const ARMING: Duration = Duration::from_millis(300);
        for round_trip_ms in [0, 2, 100, 600, 5000] {
            // The error of a clock is half a round trip.
            let lead = lead(2, round_trip_ms * 1000 / 2);
            assert!(lead > Duration::from_millis(round_trip_ms) + ARMING, "{round_trip_ms} ms: {lead:?}");
        }
    }
}
