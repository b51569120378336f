//! The course of one case: the command runs up to the moment, then under the fault, and a service also after it.

use std::time::{Duration, Instant};

use tokio::{process::Command, time::sleep};

use super::{
    cut::Cut,
    program::Program,
    relay::{Beginning, Relay, Stage},
    sockets::{self, Open},
};
use crate::client::{
    give_up::State,
    job::{Action, Moment, Seen, Trouble, UnderFault},
};

/// The pauses between two looks: for the moment, and at the sockets, which costs more.
const GLANCE: Duration = Duration::from_millis(10);
const LOOK: Duration = Duration::from_millis(100);

pub(super) async fn run(relay: &Relay, command: Command) -> Result<Seen, Trouble> {
    let job = &relay.job;
    let action = job.fault.as_ref().map(|fault| fault.action);
    let mut cut = None;
    // The run without a fault prepares a cut, too. So a machine without nft is refused before the command runs.
    if !job.only_open || action.is_none() {
        let cut = cut.insert(Cut::prepare(job, action.unwrap_or(Action::Drop), &[]).await?);
        if relay.is_for(Moment::Connect) {
            cut.enforce().await?;
            cut.packets_hit()?;
            relay.stage.send_replace(Stage::InForce);
        }
    }
    let program = Program::start(command)?;
    let watch = Watch { relay, program: &program };
    let under_fault = match watch.until_moment(cut.as_mut()).await?.zip(action) {
        Some((beginning, action)) => watch.under_fault(beginning, action, cut).await?,
        None => None,
    };
    let (end, exit_code) = program.end().unzip();
    let took = end.unwrap_or_else(Instant::now) - program.started;
    // The relay may not have seen all of a quick command yet.
    sleep(GLANCE).await;
    let last_words = program.last_words().await;
    let mut traffic = relay.traffic.borrow_mut();
    traffic.error.take().map_or(Ok(()), Err).map_err(Trouble::cannot("relay a connection"))?;
    let (connections, unreachable, turns) =
        (traffic.connections, traffic.unreachable.take(), traffic.turns.to_cut());
    Ok(Seen { took, exit_code, last_words, connections, unreachable, turns, under_fault })
}

struct Watch<'w> {
    relay: &'w Relay,
    program: &'w Program,
}

impl Watch<'_> {
    /// Sleeps, and returns whether the command still runs before the deadline.
    async fn goes_on(&self, pause: Duration, deadline: Instant) -> bool {
        sleep(pause.min(deadline.saturating_duration_since(Instant::now()))).await;
        self.program.end().is_none() && Instant::now() < deadline
    }

    fn sockets(&self) -> Vec<Open> {
        sockets::to(&self.relay.job.to.addresses)
    }

    /// A cut that is in force from the start counts from its first hit.
    async fn until_moment(&self, mut cut: Option<&mut Cut>) -> Result<Option<Beginning>, Trouble> {
        let (relay, mut goes_on) = (self.relay, true);
        while goes_on && relay.beginning.get().is_none() {
            goes_on = self.goes_on(GLANCE, self.program.started + relay.job.patience).await;
            let is_hit = cut.as_mut().map(|cut| cut.packets_hit()).transpose()? > Some(0);
            if is_hit || !goes_on && relay.is_for(Moment::Running) && self.program.end().is_none() {
                relay.begin(None);
            }
        }
        Ok(relay.beginning.get())
    }

    /// Returns `None` if there is nothing to cut.
    async fn under_fault(
        &self,
        beginning: Beginning,
        action: Action,
        cut: Option<Cut>,
    ) -> Result<Option<UnderFault>, Trouble> {
        let (relay, job, started) = (self.relay, &self.relay.job, self.program.started);
        if beginning.port.is_some() {
            relay.settler.before_cut().await;
        }
        let mut met = self.sockets();
        let mut ports: Vec<_> =
            met.iter().map(|it| it.port).chain(beginning.port).filter(|_| job.only_open).collect();
        ports.sort_unstable();
        ports.dedup();
        let mut cut = match cut {
            Some(cut) => cut,
            None if job.only_open && ports.is_empty() => return Ok(None),
            None => Cut::prepare(job, action, &ports).await?,
        };
        cut.enforce().await?;
        relay.stage.send_replace(Stage::InForce);
        met.retain(|socket| beginning.port.is_none_or(|port| port == socket.port));
        let (mut gave_up, mut open, mut goes_on) = (None, Vec::new(), true);
        while goes_on {
            goes_on = self.goes_on(LOOK, beginning.at + job.within).await;
            if !goes_on || relay.is_for(Moment::Running) {
                open = self.sockets();
                if met.is_empty() && relay.is_for(Moment::Running) {
                    met.clone_from(&open);
                } else if met.is_empty() || met.iter().any(|socket| !is_among(socket, &open)) {
                    gave_up.get_or_insert(started.elapsed());
                }
            }
        }
        // Of several sockets, a program waits on one that has something to send, and not on the idle ones of its pool.
        let still_cut = open.iter().filter(|socket| !job.only_open || ports.contains(&socket.port));
        let waiting =
            still_cut.max_by_key(|it| (is_among(it, &met), it.state != State::Idle)).map(Open::read);
        let packets_hit = cut.all_packets_hit()?;
        let recovered_after = self.recovery(beginning, cut).await?;
        let moved = relay.traffic.borrow_mut().moved.take().map(|(name, at)| (name, at - started));
        let began = beginning.at - started;
        Ok(Some(UnderFault {
            began,
            packets_hit,
            sockets: met.len(),
            gave_up,
            waiting,
            moved,
            recovered_after,
        }))
    }

    /// Ends the fault of a service, and returns how long that takes to exchange data again.
    async fn recovery(&self, beginning: Beginning, cut: Cut) -> Result<Option<Duration>, Trouble> {
        let (relay, mut free) = (self.relay, beginning.at);
        if !relay.is_for(Moment::Running) {
            return Ok(None);
        }
        let recovered = || relay.traffic.borrow().recovered;
        // A NAT never remembers a connection again.
        if !relay.job.only_open {
            cut.revert().await?;
            free = Instant::now();
            relay.stage.send_replace(Stage::Over);
            while self.goes_on(LOOK, free + relay.job.within).await && recovered().is_none() {}
        }
        Ok(recovered().map(|at| at - free))
    }
}

fn is_among(socket: &Open, others: &[Open]) -> bool {
    others.iter().any(|other| other.inode == socket.inode)
}
