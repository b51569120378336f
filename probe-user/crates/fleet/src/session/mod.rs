//! A session with the agent of another host.
//!
//! Each host has its own boot clock. Instants are converted where messages are written and read, so all instants on this side are
//! of this host's clock.

mod carrier;
#[cfg(test)]
pub(crate) mod fake;
mod link;
mod listener;
mod loss;
mod state;

use std::{
    env,
    sync::{Arc, LazyLock, Mutex},
    thread,
    time::{Duration, Instant},
};

use jiff::Timestamp;

use super::{
    kubernetes::{self, Duty},
    ssh::{self, Path, Started},
};
use carrier::Carriers;
use link::Link;
use netsplit_base::{
    clock::{BootInstant, wait_until},
    threads::lock,
};
use netsplit_host::PRIVILEGE_FIX;
use netsplit_protocol::agent::PatroniChoice;
use netsplit_protocol::{
    agent::{Agent, Answer, RefusalReason, Refused, Request, Reservation, StopCheck},
    cut::CutId,
    events::{ClockOffset, EventSink, SilentHost, Watched},
    wire::{Hello, ToAgent},
};
use netsplit_spec::cluster::{Inventory, SshHost, Target};
use state::{Release, Watch};

/// How many questions for the time make an estimate.
const EXCHANGES: usize = 30;

/// How many of them are enough at the beginning, and between the steps of a run.
const FEW: usize = 4;

/// How often a wait checks whether it should end.
const GLANCE: Duration = Duration::from_millis(50);

/// How long the end of a session waits until the agent has undone everything.
const LAST_WORDS: Duration = Duration::from_mins(1);

/// How long a silent host may take to answer after all, and the end of a killed ssh to be seen.
const SOON: Duration = Duration::from_secs(1);

/// Returns how all hosts know this command: by its operator and machine, such as `me@laptop`, and the time of its first connection.
pub fn this_run() -> Reservation {
    static RUN: LazyLock<Reservation> = LazyLock::new(|| {
        let machine = rustix::system::uname().nodename().to_string_lossy().into_owned();
        let user = ["SUDO_USER", "USER", "LOGNAME"].into_iter().find_map(|name| env::var(name).ok());
        Reservation {
            by: user.map_or(machine.clone(), |user| format!("{user}@{machine}")),
            since: Timestamp::now(),
        }
    });
    RUN.clone()
}

/// What a session is opened for.
#[derive(Clone)]
pub(crate) struct Order {
    pub(crate) host: Target,
    /// Which of the agents of a pod is meant.
    pub(crate) duty: Option<Duty>,
    pub(crate) cluster: Option<Inventory>,
    pub(crate) runs: bool,
    pub(crate) events: EventSink,
}

impl Order {
    /// Starts an agent. `patience` limits the time in which the host must accept a connection.
    pub(crate) fn start(&self, patience: Option<Duration>, path: Path) -> Result<Started, Refused> {
        match (&self.host, self.duty) {
            (Target::Ssh(host), _) => ssh::start(host, patience, path),
            (Target::Pod(pod), Some(duty)) => kubernetes::start(pod, duty, self.cluster.as_ref()),
            (here, _) => Err(Refused::of(RefusalReason::Request, format!("`{here}` is not another host"))),
        }
    }

    /// Returns the name by which the agent knows its host.
    fn own_name(&self) -> SshHost {
        match &self.host {
            Target::Ssh(host) => host.clone(),
            other => {
                let host = other.pod().map_or_default(|pod| pod.name.clone());
                SshHost { user: None, host, port: None }
            }
        }
    }
}

/// A session with an agent. Dropping it waits until the agent has undone everything.
pub(crate) struct Session {
    link: Arc<Link>,
    pub(crate) hello: Hello,
    /// Why sudo has not started the agent, and the fix.
    no_sudo: Option<String>,
    carriers: Mutex<Carriers>,
}

impl Session {
    /// Opens a session with an agent that has just started.
    pub(crate) fn open(started: Started, order: &Order) -> Result<Self, Refused> {
        let (said, link) = (started.said.clone(), Arc::new(Link::new(order)));
        let (hello, no_sudo) = (started.hello.clone(), started.no_sudo.clone());
        let session = Self { link, hello, no_sudo, carriers: Mutex::default() };
        session.go_on_over(started);
        // The steps that need more compare again.
        session.link.compare_clocks(FEW)?;
        let cluster = order.cluster.clone().map(Box::new);
        let open = ToAgent::Open { own: order.own_name(), cluster, runs: order.runs, controller: this_run() };
        session.link.exchange(0, &open, None, &|| false).map_err(|refused| {
            let why = (refused.reason == RefusalReason::Host).then_some(said.last());
            let why = why.map_or_default(|why| format!(" ({why})"));
            Refused { said: format!("{}{why}", refused.said), ..refused }
        })?;
        let link = Arc::clone(&session.link);
        thread::spawn(move || link.keep_comparing());
        Ok(session)
    }

    /// Speaks with the agent over this connection from now on.
    pub(crate) fn go_on_over(&self, started: Started) {
        lock(&self.carriers).add(started, &self.link);
    }

    /// Returns the process on this machine that leads to the agent.
    pub(crate) fn process(&self) -> Option<u32> {
        lock(&self.carriers).process()
    }

    /// Returns how many connections the session has had.
    pub(crate) fn connections(&self) -> usize {
        *lock(&self.link.newest)
    }

    /// Returns whether the session can go on over a new connection. It cannot once the record says that it has ended, because the agent would
    /// not report the present state.
    pub(crate) fn can_go_on(&self) -> bool {
        !self.link.is_given_up()
    }

    /// Returns whether the connection has ended by itself, or does not carry questions and answers. TCP doubles its pause after each lost
    /// packet, so it may try again only long after the network is back.
    pub(crate) fn needs_connection(&self) -> bool {
        self.is_lost() || self.can_go_on() && self.link.is_stuck()
    }

    /// Notes what the agent watches for the record of a run. If the agent is lost, the record has a gap of that.
    pub(crate) fn covers(&self, watched: &[Watched]) {
        lock(&self.link.watched).extend(watched.iter().cloned());
    }

    /// Ends the gaps of these things as soon as the agent has reported their present state.
    pub(crate) fn end_gaps_when_seen(&self, watched: Vec<Watched>) {
        let link = Arc::clone(&self.link);
        thread::spawn(move || link.end_gaps_when_seen(watched));
    }

    /// Returns the things of which the agent itself has begun a gap, and has not ended it.
    pub(crate) fn open_gaps(&self) -> Vec<Watched> {
        lock(&self.link.inbox).open_gaps.iter().cloned().collect()
    }

    /// Returns the last moment at which the agent was known to keep its cuts in force.
    pub(crate) fn last_alive(&self) -> BootInstant {
        lock(&self.link.inbox).alive
    }

    /// Returns whether the record has the agent's own event of the end of a cut on a node.
    pub(crate) fn has_reported_end(&self, cut: &CutId, node: &str) -> bool {
        lock(&self.link.inbox).ended_cuts.contains(&(cut.to_string(), node.to_owned()))
    }

    /// Compares the clocks again, more carefully than between the steps of a run.
    pub(crate) fn compare_clocks(&self) -> Result<ClockOffset, Refused> {
        self.link.compare_clocks(EXCHANGES)?;
        Ok((*lock(&self.link.ahead)).into())
    }

    /// Returns whether the connection has ended.
    pub(crate) fn has_ended(&self) -> bool {
        lock(&self.link.input).is_none()
    }

    /// Returns whether the connection lasts, and the host has sent a message lately.
    pub(crate) fn answers(&self) -> bool {
        !self.has_ended() && !self.link.is_silent()
    }

    /// Returns how long the host has sent nothing.
    pub(crate) fn silence(&self) -> Duration {
        BootInstant::now().since(*lock(&self.link.last_message))
    }

    /// Returns whether the host has not gone down yet, as far as this connection shows: it lasts, and no message is overdue.
    pub(crate) fn is_up(&self) -> bool {
        !self.has_ended() && BootInstant::now() < self.link.overdue()
    }

    /// Notes that the host goes down on purpose. The end of the connection then means the end of the host's servers.
    pub(crate) fn goes_down(&self) {
        *lock(&self.link.told_to_go_down) = BootInstant::now();
        lock(&self.link.state).release(Release::HostGoesDown);
    }

    /// Returns whether the connection has ended by itself, and the record does not say why yet.
    pub(crate) fn is_lost(&self) -> bool {
        lock(&self.link.lost).is_some()
    }

    /// Returns since when the connection is lost, if the record does not say why yet.
    pub(crate) fn lost_since(&self) -> Option<BootInstant> {
        *lock(&self.link.lost)
    }

    /// Records that the host was reset: since its last message, it ran no server. Returns since when, or `None` if there is nothing to
    /// record.
    pub(crate) fn was_reset(&self) -> Option<BootInstant> {
        let since = self.link.take_loss()?;
        self.link.tell_down(since);
        self.link.tell_silent_host(&SilentHost::WentDown { learned: BootInstant::now() });
        if self.link.has_client {
            self.link.tell_lost(since);
        }
        Some(since)
    }

    /// Records after that that the host was only silent.
    pub(crate) fn ran_on(&self) {
        self.link.tell_silent_host(&SilentHost::RanOn);
        self.link.tell_unseen();
    }

    /// Records after that since when the container of a pod may have run again.
    pub(crate) fn may_run_since(&self, since: BootInstant) {
        self.link.tell_starting(since);
    }

    /// Records that netsplit no longer observes the host, if the connection has ended by itself.
    pub(crate) fn stays_lost(&self) {
        if self.link.take_loss().is_some() {
            self.link.tell_unseen();
        }
    }

    /// Ends the session while the value is kept, and waits until the agent has undone everything.
    pub(crate) fn hang_up(&self) {
        // Otherwise the agent would wait for a new connection.
        let _ = self.link.ask(Request::EndWatch { last_check: Duration::ZERO }, &|| false);
        lock(&self.link.state).release(Release::HungUp);
        drop(lock(&self.link.input).take());
        self.wait_for_end();
    }

    /// Waits until an agent that ends has sent its last line, or is silent.
    pub(crate) fn wait_for_end(&self) {
        wait_until(LAST_WORDS, GLANCE, || !self.listens() || self.link.is_silent());
    }

    /// Ends the connections to an agent that does not answer, because another one has taken its place.
    pub(crate) fn give_up(&self) {
        lock(&self.link.state).release(Release::GivenUp);
        lock(&self.carriers).kill();
        wait_until(SOON, GLANCE, || !self.listens());
        // Another process may keep the pipes open, such as the master of a shared SSH connection.
        self.link.handle_disconnect(self.connections());
    }

    fn listens(&self) -> bool {
        lock(&self.carriers).listens()
    }

    /// Returns what the agent lacks for cuts, with the fix; `None` if it lacks nothing.
    fn lacks(&self) -> Option<String> {
        let Hello { missing, uid, .. } = &self.hello;
        (!missing.is_empty()).then(|| {
            format!(
                "{}: the agent lacks {}, because it runs as user {uid}: {}",
                self.link.host,
                missing.join(", "),
                self.privilege_fix()
            )
        })
    }

    /// Returns how the agent gets the privileges that it lacks.
    fn privilege_fix(&self) -> String {
        let otherwise = || format!("give root on {} all capabilities, also below sudo", self.hello.host);
        self.no_sudo.clone().unwrap_or_else(otherwise)
    }
}

impl Agent for Session {
    fn ask(&self, request: Request, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        let removes_agent = matches!(request, Request::RevertAll { .. });
        let needs_privileges = matches!(
            request,
            Request::Prepare(..) | Request::Revert(..) | Request::Reserve(_) | Request::Status
        );
        let may_need_privileges =
            matches!(&request, Request::Discover(_, choice) if *choice == PatroniChoice::default());
        if (removes_agent || needs_privileges)
            && let Some(lacks) = self.lacks()
        {
            if removes_agent {
                // The agent cannot look for cuts, but it can remove its own file.
                let _ = self.link.ask(request, stop);
            }
            return Err(Refused::of(RefusalReason::Host, lacks));
        }
        if matches!(request, Request::Watch(_)) {
            lock(&self.link.state).watch = Watch::Running;
        }
        let ends_watch = matches!(request, Request::EndWatch { .. });
        if ends_watch {
            lock(&self.link.state).watch.ask_to_end();
        }
        let mut answer = self.link.ask(request, stop).map_err(|refused| match &self.no_sudo {
            // Without privileges, the agent may not have seen the servers.
            Some(why) if may_need_privileges => {
                let said = format!("the agent has no privileges: {why}");
                Refused { reason: RefusalReason::Host, said, cause: Some(Box::new(refused)) }
            }
            _ => refused,
        })?;
        if ends_watch {
            // All events of the observers have come before this answer.
            lock(&self.link.state).watch = Watch::Ended;
        }
        // The agent names the fix for a machine where netsplit is installed.
        if let Answer::Findings(found) = &mut answer {
            for one in found.iter_mut().filter(|one| one.fix.as_deref() == Some(PRIVILEGE_FIX)) {
                one.fix = Some(self.privilege_fix());
            }
        }
        Ok(answer)
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        lock(&self.link.state).is_closed = true;
        // The agent sees the end of its input, undoes everything, and ends. Its last events arrive before that.
        drop(lock(&self.link.input).take());
        let end = Instant::now() + LAST_WORDS;
        let limit = end.saturating_duration_since(Instant::now());
        wait_until(limit, Duration::from_millis(10), || !self.listens() || self.link.is_silent());
        if self.listens() {
            // A fenced host is silent as a matter of course, and the run itself names a cut that it could not revert.
            if !self.link.system.as_ref().is_some_and(|system| system.fencing) {
                tracing::warn!(
                    "{} does not end its session; its leases end the cuts that are left",
                    self.link.host
                );
            }
            // Its last events are missing, and the record has to say so.
            *lock(&self.link.lost) = Some(self.link.last());
        }
        self.give_up();
        self.stays_lost();
    }
}
