//! The two agents of a pod as one. Each starts when the first request needs it, because its container stays in the pod.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use super::{
    Duty, Kubectl, PodObject, PodOptions,
    container::{has_cut, has_running_watch},
    delete,
    start::id_of,
};
use crate::{Remote, members::Connected, session::Order};
use netsplit_base::{clock::wait_for, threads::lock};
use netsplit_cut::backend::CutError;
use netsplit_protocol::{
    agent::{
        ActionOutcome, ActionRequest, Agent, Answer, CheckResult, HostFacts, Operation, OtherHosts, PutBack,
        RefusalReason, Refused, Removed, Request, StopCheck,
    },
    events::ClockOffset,
    traffic::CutTraffic,
};
use netsplit_spec::cluster::Pod;

/// How long the API server may take to say that a container has ended.
const END_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) struct PodAgents {
    // It is dropped first, so the cuts end before the observers do.
    cuts: Mutex<Option<Arc<Remote>>>,
    watches: Mutex<Option<Arc<Remote>>>,
    order: Order,
    pod: Pod,
    /// The pod as it was at the beginning.
    first: PodObject,
}

impl PodAgents {
    /// Looks for the pod. Changes nothing there.
    pub(crate) fn open(pod: &Pod, order: Order) -> Result<Self, Refused> {
        let name = order.host.to_string();
        let first = Kubectl::of(pod).pod(&pod.name).map_err(|refused| refused.by_name(&name))?.ok_or_else(|| {
            let place = pod.namespace.as_ref().map_or("your context's namespace", String::as_str);
            let said = format!("{name}: {place} has no such pod; `kubectl get pods --all-namespaces` lists those that exist");
            Refused::of(RefusalReason::Host, said)
        })?;
        Ok(Self { cuts: Mutex::default(), watches: Mutex::default(), order, pod: pod.clone(), first })
    }

    fn place(&self, duty: Duty) -> &Mutex<Option<Arc<Remote>>> {
        if duty == Duty::Cut { &self.cuts } else { &self.watches }
    }

    fn started(&self, duty: Duty) -> Option<Arc<Remote>> {
        lock(self.place(duty)).clone()
    }

    /// Returns the agent for a duty, and starts it if necessary.
    fn agent(&self, duty: Duty) -> Result<Arc<Remote>, Refused> {
        let mut place = lock(self.place(duty));
        if let Some(agent) = &*place {
            return Ok(Arc::clone(agent));
        }
        let opened = Remote::open(Order { duty: Some(duty), ..self.order.clone() }, None);
        // Only a pod that has answered before is waited for.
        let opened = opened.map_err(|refused| match refused.reason {
            RefusalReason::Reset => Refused { reason: RefusalReason::Host, ..refused },
            _ => refused,
        });
        Ok(Arc::clone(place.insert(Arc::new(opened?))))
    }

    fn call<T>(&self, duty: Duty, request: Request, stop: &StopCheck<'_>) -> Result<T, Refused>
    where
        Answer: TryInto<T>,
    {
        <dyn Agent>::call(&*self.agent(duty)?, request, stop)
    }

    /// Returns the duty of the agent that speaks for the pod. A pod that only runs a client needs no privileges.
    fn main_duty(&self) -> Duty {
        let Order { host, cluster, .. } = &self.order;
        let is_machine =
            cluster.as_ref().is_none_or(|it| it.machines().iter().any(|machine| machine.transport == *host));
        if is_machine { Duty::Cut } else { Duty::Watch }
    }

    /// Returns whether an agent can have made a cut in the pod.
    fn may_have_cuts(&self) -> bool {
        self.started(Duty::Cut).is_some() || has_cut(&self.first)
    }

    fn describe(&self, stop: &StopCheck<'_>) -> Result<HostFacts, Refused> {
        let mut facts: HostFacts = self.call(self.main_duty(), Request::Describe, stop)?;
        if self.order.runs {
            facts.servers = self.call::<HostFacts>(Duty::Watch, Request::Describe, stop)?.servers;
        }
        Ok(facts)
    }

    /// Asks each agent that has something to undo.
    fn put_back(&self, request: &Request, stop: &StopCheck<'_>) -> Result<PutBack, Refused> {
        let is_asked = |duty: &Duty| match duty {
            _ if self.started(*duty).is_some() => true,
            _ if self.order.runs => false,
            Duty::Cut => self.may_have_cuts(),
            // What that agent has paused has ended with its container.
            Duty::Watch => has_running_watch(&self.first),
        };
        let mut all = PutBack::default();
        for duty in [Duty::Cut, Duty::Watch].into_iter().filter(is_asked) {
            all.join(self.call(duty, request.clone(), stop)?);
        }
        all.done.dedup();
        all.failed.dedup();
        Ok(all)
    }

    fn act(&self, act: ActionRequest, stop: &StopCheck<'_>) -> Result<ActionOutcome, Refused> {
        let said = |said| ActionOutcome { said, request: None };
        match act.operation {
            Operation::DeletePod { grace } => delete::delete(&self.pod, grace, act.timeout, stop).map(said),
            Operation::RehearseDeletePod => delete::rehearse(&self.pod).map(said),
            Operation::Link(_) => self.call(Duty::Cut, Request::Act(act), stop),
            Operation::Reboot { .. } => {
                let why =
                    format!("{} is a pod, and cannot reboot: use the step `delete_pod`", self.order.host);
                Err(Refused::of(RefusalReason::Request, why))
            }
            Operation::Kill { server, .. } | Operation::Stop(server) => {
                let agent = self.agent(Duty::Watch)?;
                let boot = agent.boot();
                self.call(Duty::Watch, Request::Act(act), stop).or_else(|refused| {
                    // The agent may end with the server before it can answer.
                    let has_ended = (!agent.answers() || agent.boot() != boot) && self.container_ends(&boot);
                    if has_ended {
                        Ok(said(format!("{server} has ended, and its container with it")))
                    } else {
                        Err(refused)
                    }
                })
            }
            _ => self.call(Duty::Watch, Request::Act(act), stop),
        }
    }

    /// Waits until the API server says that the container has ended in which an agent with this `boot` watched.
    fn container_ends(&self, boot: &str) -> bool {
        let look = || {
            let Ok(Some(pod)) = Kubectl::of(&self.pod).pod(&self.pod.name) else { return Some(false) };
            let mut running = pod.status.container_statuses.iter().filter(|status| status.is_running());
            (!running.any(|status| boot.ends_with(id_of(&pod, &status.name)))).then_some(true)
        };
        wait_for(END_TIMEOUT, Duration::from_millis(300), look).unwrap_or(false)
    }

    /// Answers a question for cuts in a pod in which netsplit has never cut, so that the question leaves no container there.
    fn without_cuts(&self, request: &Request) -> Option<Result<Answer, Refused>> {
        let answer = match request {
            Request::Status => Ok(Answer::Parts(Vec::new())),
            Request::Traffic => Ok(Answer::Traffic(CutTraffic::default())),
            Request::OtherHosts(_) => Ok(Answer::OtherHosts(OtherHosts::default())),
            Request::RevertAll { every_host: false } => Ok(Answer::Removed(Removed::default())),
            Request::Revert(cut, _) => Err(CutError::NoSuchCut(cut.clone()).into()),
            _ => return None,
        };
        (!self.order.runs && !self.may_have_cuts()).then_some(answer)
    }
}

impl Agent for PodAgents {
    fn silence_of(&self, machine: &str) -> Duration {
        self.started(Duty::Watch).map_or(Duration::ZERO, |agent| agent.silence_of(machine))
    }

    fn ask(&self, request: Request, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        if let Some(answer) = self.without_cuts(&request) {
            return answer;
        }
        // A container may be there from a command that has insisted. Its cuts can still be listed and ended.
        if matches!(request, Request::Prepare(..) | Request::Reserve(_)) {
            PodOptions::get().allow(&self.first)?;
        }
        let duty = match request {
            Request::Describe => return self.describe(stop).map(Answer::Host),
            Request::PutBack | Request::LeftBehind { .. } => {
                return self.put_back(&request, stop).map(Answer::PutBack);
            }
            Request::Act(act) => return self.act(act, stop).map(Answer::Outcome),
            Request::Inspect if self.main_duty() == Duty::Cut => {
                let mut found: Vec<CheckResult> = self.call(Duty::Watch, request, stop)?;
                let nodes = self.order.cluster.iter().flat_map(|cluster| &cluster.nodes);
                let own = nodes.filter(|node| node.transport == self.order.host);
                found.extend(own.map(|node| delete::check(&self.pod).of(&node.name)));
                return Ok(Answer::Findings(found));
            }
            Request::Moved(_) if let Some(cuts) = self.started(Duty::Cut) => {
                // That agent finds the pod's link by its address. If it is away, the next one gets the addresses when it starts.
                let watches = self.agent(Duty::Watch)?.ask(request.clone(), stop);
                let _ = cuts.ask(request, stop);
                return watches;
            }
            Request::Watch(_) if self.main_duty() == Duty::Cut => {
                // The pod is watched even if it allows no container that could read cuts.
                let _ = self.call::<()>(Duty::Cut, Request::WatchCuts, stop);
                Duty::Watch
            }
            Request::Probe(_) | Request::Identify(_) | Request::Locate(_) | Request::LookUp(..) => {
                self.main_duty()
            }
            Request::Preview { .. }
            | Request::Decide { .. }
            | Request::Prepare(..)
            | Request::Arm { .. }
            | Request::Commit(_)
            | Request::Abandon(_)
            | Request::Follow { .. }
            | Request::Prove { .. }
            | Request::Count { .. }
            | Request::Note { .. }
            | Request::Examine
            | Request::Reserve(_)
            | Request::Status
            | Request::Traffic
            | Request::OtherHosts(_)
            | Request::Revert(..)
            | Request::RevertAll { .. } => Duty::Cut,
            _ => Duty::Watch,
        };
        self.agent(duty)?.ask(request, stop)
    }
}

impl Connected for PodAgents {
    fn compare_clocks(&self) -> Result<ClockOffset, Refused> {
        self.agent(self.main_duty())?.compare_clocks()
    }

    fn boot(&self) -> String {
        self.first.metadata.uid.clone()
    }

    fn answers(&self) -> bool {
        [Duty::Cut, Duty::Watch]
            .into_iter()
            .filter_map(|duty| self.started(duty))
            .all(|agent| agent.answers())
    }
}
