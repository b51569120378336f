//! A host that is away when a recording begins. It is watched as soon as it answers.

use std::{
    sync::{Arc, Mutex, OnceLock, Weak},
    thread,
    time::Duration,
};

use crate::members::{Connected, FleetMember};
use netsplit_base::threads::lock;
use netsplit_protocol::{
    agent::{Agent, Answer, HostFacts, Refused, Request, StopCheck, TO_THE_END},
    events::ClockOffset,
};
use netsplit_spec::cluster::Target;

/// The pause between two attempts. Some hosts ban an address after many refused logins.
const PAUSE: Duration = Duration::from_secs(4);

struct Awaited {
    why_away: Refused,
    /// What the host has to start when it answers.
    orders: Mutex<Vec<Request>>,
    member: OnceLock<FleetMember>,
}

impl FleetMember {
    /// Returns a member that calls `connect` until that works.
    pub fn awaited(
        host: Target,
        why_away: Refused,
        connect: impl Fn() -> Result<Self, Refused> + Send + 'static,
    ) -> Self {
        let agent = Arc::new(Awaited { why_away, orders: Mutex::default(), member: OnceLock::new() });
        let awaited = Arc::downgrade(&agent);
        thread::spawn(move || wait_for(&awaited, connect));
        Self { host: Some(host), agent, has_machines: true }
    }
}

fn wait_for(awaited: &Weak<Awaited>, connect: impl Fn() -> Result<FleetMember, Refused>) {
    while awaited.strong_count() > 0 {
        if let Ok(member) = connect()
            && let Some(awaited) = awaited.upgrade()
        {
            let orders = lock(&awaited.orders);
            if orders.iter().all(|order| member.agent.ask(order.clone(), TO_THE_END).is_ok()) {
                awaited.member.get_or_init(|| member);
                return;
            }
        }
        thread::sleep(PAUSE);
    }
}

impl Agent for Awaited {
    fn silence_of(&self, machine: &str) -> Duration {
        self.member.get().map_or(Duration::ZERO, |member| member.agent.silence_of(machine))
    }

    fn ask(&self, request: Request, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        let mut orders = lock(&self.orders);
        if let Some(member) = self.member.get() {
            drop(orders);
            return member.agent.ask(request, stop);
        }
        match request {
            Request::Describe => {
                return Ok(Answer::Host(HostFacts { kernel: "unknown".to_owned(), ..HostFacts::default() }));
            }
            Request::Watch(_) | Request::WithoutData(_) | Request::StartClients(_) | Request::Moved(_) => {
                orders.push(request);
            }
            Request::EndClients | Request::EndWatch { .. } => orders.clear(),
            _ => return Err(self.why_away.clone()),
        }
        Ok(Answer::Done)
    }
}

impl Connected for Awaited {
    fn compare_clocks(&self) -> Result<ClockOffset, Refused> {
        self.member.get().map_or(Ok(ClockOffset::default()), |member| member.agent.compare_clocks())
    }

    fn boot(&self) -> String {
        self.member.get().map_or_default(|member| member.agent.boot())
    }

    fn answers(&self) -> bool {
        self.member.get().is_some_and(FleetMember::answers)
    }
}
