//! The course of one case: the command runs up to the moment, then under the fault, and a service also after it.

use std::time::{Duration, Instant};

use tokio::{process::Command, time::sleep};

use super::{
    cut::Cut,
    network::Network,
    program::{Program, processes},
    relay::{Beginning, Relay, Stage},
    sockets::{self, Owners},
    waits::Waits,
};
use crate::client::{
    failover,
    job::{Action, Activity, Fault, Lack, Moment, Scope, Seen, Trouble, UnderFault},
    repeat::{self, Repeat, Usual},
};

/// The pauses between two looks: for the moment, and at the sockets, which costs more. Only the first cases of a service need the
/// exact time at which a socket ends.
const GLANCE: Duration = Duration::from_millis(10);
const LOOK: Duration = Duration::from_millis(100);
const RARE_LOOK: Duration = Duration::from_millis(300);

/// How long a service has to live on after it has exchanged data again.
const TO_SURVIVE: Duration = Duration::from_secs(1);

const WORDS_FOR_TIMEOUT: [&str; 4] = ["timeout", "timed out", "timedout", "deadline"];
const WORDS_FOR_OWNERS: [&str; 6] = ["owner", "owned", "permission", "not permitted", "uid", "privilege"];

pub(super) async fn run(relay: &Relay, command: Command, network: &Network) -> Result<Seen, Trouble> {
    let job = &relay.job;
    let mut cut = None;
    // The run without a fault prepares a cut, too. So a machine without nft is refused before the command runs.
    if job.scope() == Scope::All {
        let action = job.fault.as_ref().map_or(Action::Drop, |fault| fault.action);
        let cut = cut.insert(Cut::prepare(job, action, &[]).await?);
        if job.fault.as_ref().is_some_and(Fault::is_there_from_the_start) {
            cut.enforce().await?;
            // The first reading of the counters is slow, so it happens before the command starts.
            cut.packets_hit()?;
            relay.stage.send_replace(Stage::InForce);
        }
    }
    let program = Program::start(command)?;
    let (watch, started) = (Watch { relay, program: &program }, program.started);
    let mut under_fault = match watch.until_moment(cut.as_mut()).await?.zip(job.fault.as_ref()) {
        Some((beginning, fault)) => watch.under_fault(beginning, fault, cut).await?,
        None => None,
    };
    let (end, exit_code) = program.ended().unzip();
    let took = end.unwrap_or_else(Instant::now) - started;
    // The relay may not have seen all of a quick command yet.
    sleep(GLANCE).await;
    let mut seen = Seen { took, exit_code, ..Seen::default() };
    if network.has_user_namespace && program.mentions(&WORDS_FOR_OWNERS) {
        seen.lacks.push(Lack::Owners);
    }
    seen.last_words = program.last_words().await;
    if let Some(under_fault) = &mut under_fault {
        under_fault.repeat = find_repeat(relay);
    }
    let mut traffic = relay.traffic.borrow_mut();
    if let Some(error) = traffic.error.take() {
        return Err(Trouble::cannot("relay a connection")(error));
    }
    // A service has very many turns.
    if job.fault.is_none() || !job.is_service {
        seen.turns = traffic.turns.to_cut();
        seen.turns.retain(|turn| !job.is_service || !turn.is_goodbye);
        seen.other_requests = traffic.turns.other_requests(&seen.turns);
    }
    if !job.also.is_empty() {
        seen.work = failover::work_in(traffic.turns.all(), started);
    }
    Ok(Seen {
        connections: traffic.turns.connections,
        unreachable: traffic.unreachable.take(),
        under_fault,
        ..seen
    })
}

fn find_repeat(relay: &Relay) -> Option<Repeat> {
    let (beginning, traffic) = (relay.beginning.get()?, relay.traffic.borrow());
    let (before, after) = traffic.turns.all().split_at(beginning.turns);
    let fault = relay.job.fault.as_ref()?;
    let usual = match &fault.turn {
        Some(turn) if !relay.job.is_service => Some(Usual { turn, digests: &fault.known }),
        _ => None,
    };
    repeat::find(&before[beginning.lost?], before, after, usual)
}

struct Watch<'w> {
    relay: &'w Relay,
    program: &'w Program,
}

impl Watch<'_> {
    /// Sleeps, and returns whether the command still runs before the deadline.
    async fn goes_on(&self, pause: Duration, deadline: Instant) -> bool {
        sleep(pause.min(deadline.saturating_duration_since(Instant::now()))).await;
        self.program.ended().is_none() && Instant::now() < deadline
    }

    async fn until_moment(&self, mut cut: Option<&mut Cut>) -> Result<Option<Beginning>, Trouble> {
        let (relay, job) = (self.relay, &self.relay.job);
        let mut deadline = self.program.started + job.patience;
        if job.is_service && job.fault.is_some() {
            while self.goes_on(GLANCE, deadline).await {}
            // A service need not survive a fault during its start.
            if relay.traffic.borrow().turns.connections == 0 {
                return Ok(None);
            }
            if self.program.ended().is_none() {
                relay.arm().await;
            }
            deadline += job.within;
        }
        let mut goes_on = true;
        while goes_on && relay.beginning.get().is_none() {
            goes_on = self.goes_on(GLANCE, deadline).await;
            relay.notice_connect(cut.as_mut().map(|cut| cut.packets_hit()).transpose()? > Some(0));
        }
        Ok(relay.beginning.get())
    }

    /// Returns `None` if there is nothing to cut.
    async fn under_fault(
        &self,
        beginning: Beginning,
        fault: &Fault,
        mut cut: Option<Cut>,
    ) -> Result<Option<UnderFault>, Trouble> {
        let (relay, job, started) = (self.relay, &self.relay.job, self.program.started);
        let had_timeouts = self.program.mentions(&WORDS_FOR_TIMEOUT);
        let mut waits = self.first_look(beginning, fault).await;
        if cut.is_none() && !fault.ends_connection() {
            let mut ports = relay.cut_ports();
            if ports.is_empty() {
                return Ok(None);
            }
            ports.sort_unstable();
            ports.dedup();
            cut = Some(Cut::prepare(job, fault.action, &ports).await?);
        }
        if let Some(cut) = &mut cut {
            relay.await_acknowledgements().await;
            cut.enforce().await?;
            relay.hand_over();
        }
        let deadline = beginning.at + job.within;
        self.follow(&mut waits, deadline).await;
        let longest = waits.longest();
        let under_fault = UnderFault {
            began: beginning.at - started,
            lasted: beginning.at.elapsed(),
            sockets: waits.met.len(),
            gave_up: waits.gave_up.map(|at| at - started),
            gave_up_connecting: waits.gave_up_connecting,
            reported_timeout: !had_timeouts && self.program.mentions(&WORDS_FOR_TIMEOUT),
            stuck: waits.waiting().filter(|since| *since <= deadline).count(),
            idle: waits.idle(),
            waiting: longest.map(|followed| followed.socket.read(&Owners::among(&processes()))),
            went_on_sending: longest.is_some_and(|followed| followed.went_on_sending),
            packets_hit: cut.as_mut().map_or(Ok(0), Cut::all_packets_hit)?
                + relay.traffic.borrow().reset.len() as u64,
            ..UnderFault::default()
        };
        let recovered_after = self.recovery(beginning, waits.gave_up, cut).await?;
        Ok(Some(UnderFault { recovered_after, missing: self.missing(beginning), ..under_fault }))
    }

    async fn first_look(&self, beginning: Beginning, fault: &Fault) -> Waits {
        let is_service = self.relay.job.is_service;
        if beginning.port.is_some() && !is_service {
            self.relay.settler.before_cut().await;
        }
        let mut waits = Waits::default();
        self.look(&mut waits, Instant::now());
        let reset = self.relay.traffic.borrow().reset.clone();
        waits.met = if fault.moment == Moment::Connect { waits.connecting() } else { waits.ports() };
        waits.met.extend(&reset);
        waits.met.retain(|met| beginning.port.is_none_or(|port| port == *met));
        if reset.iter().any(|port| waits.met.contains(port)) {
            waits.gave_up = Some(Instant::now());
        }
        if waits.met.is_empty() && fault.moment != Moment::Running {
            waits.gave_up = Some(Instant::now());
            if is_service || fault.ends_connection() {
                waits.met.extend(beginning.port);
            }
        }
        waits
    }

    fn look(&self, waits: &mut Waits, now: Instant) {
        let relay = self.relay;
        let mut open = sockets::to(&relay.job.to.addresses);
        if relay.job.scope() != Scope::All {
            let ports = relay.cut_ports();
            open.retain(|socket| ports.contains(&socket.port));
        }
        waits.look(now, open, &relay.unanswered_ports());
        if waits.met.is_empty() && relay.is_for(Moment::Running) {
            waits.met = waits.ports();
        }
    }

    /// Follows the sockets until the deadline, and longer if the program can still pass.
    async fn follow(&self, waits: &mut Waits, deadline: Instant) {
        let job = &self.relay.job;
        let pause = if self.relay.is_for(Moment::Running) { LOOK } else { RARE_LOOK };
        let mut goes_on = true;
        while goes_on {
            goes_on = self.goes_on(pause, deadline).await;
            self.look(waits, Instant::now().min(deadline));
        }
        let end = |waits: &Waits| {
            if job.is_service {
                // A connection that began to wait late gets as much time as the first one.
                let latest = waits.waiting().filter(|since| *since <= deadline).max();
                latest.map_or(deadline, |since| since + job.within)
            } else if waits.gave_up.is_some() {
                deadline + job.to_finish
            } else {
                deadline
            }
        };
        while self.program.ended().is_none() && Instant::now() < end(waits) {
            self.goes_on(pause, end(waits)).await;
            self.look(waits, Instant::now());
        }
    }

    fn missing(&self, beginning: Beginning) -> Option<Activity> {
        let job = &self.relay.job;
        self.relay.traffic.borrow().routine.missing(beginning.at, job.patience.min(job.within))
    }

    /// Ends the fault of a service, and returns how long that takes to exchange data again.
    async fn recovery(
        &self,
        beginning: Beginning,
        gave_up: Option<Instant>,
        cut: Option<Cut>,
    ) -> Result<Option<Duration>, Trouble> {
        let (relay, job, mut free) = (self.relay, &self.relay.job, beginning.at);
        if !job.is_service {
            return Ok(None);
        }
        let recovered = || relay.traffic.borrow().recovered;
        // A NAT never remembers a connection again.
        if let (Some(cut), Scope::All) = (cut, job.scope()) {
            cut.revert().await?;
            free = Instant::now();
            relay.stage.send_replace(Stage::Over);
        }
        // Where other connections work, the time to come back begins when the program gives up.
        let latest = if job.scope() == Scope::All { free } else { gave_up.unwrap_or(free) } + job.within;
        let end = || match recovered() {
            Some(at) if self.missing(beginning).is_none() => at + TO_SURVIVE,
            _ => latest,
        };
        while self.goes_on(LOOK, end()).await {}
        Ok(recovered().map(|at| at - free))
    }
}
