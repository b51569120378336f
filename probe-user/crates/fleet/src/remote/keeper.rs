//! Connects to a host again. If its agent lives, the session goes on. Otherwise a new agent takes its place.

use std::{
    sync::{Arc, atomic::Ordering},
    thread,
    time::{Duration, Instant},
};

use super::{Connection, absence::Absence};
use crate::{
    change::UndoableChange,
    kubernetes::Duty,
    session::Session,
    ssh::{Path, Started},
};
use netsplit_base::{clock::BootInstant, errors::in_a_line, threads::lock};
use netsplit_protocol::{
    agent::{Agent, RefusalReason, Refused, Request, StopCheck, TO_THE_END, Watching},
    events::{Event, OrphanedActions, Source, Trouble, Watched},
    wire::{GRACE, Joined},
};

/// How often the controller looks at the connection.
const GLANCE: Duration = Duration::from_millis(100);

/// How long the controller waits between two attempts.
const PAUSE: Duration = Duration::from_millis(500);

/// How long a host may take to boot after an unexpected reset. The firmware of a server may need ten minutes.
const LONGEST_BOOT: Duration = Duration::from_mins(15);

impl Connection {
    /// Connects again whenever the connection has ended by itself or is silent, until the run is over.
    pub(super) fn keep(&self) {
        let (mut lost_since, mut pause) = (None, GLANCE);
        loop {
            // The end of the run wakes it.
            thread::park_timeout(std::mem::replace(&mut pause, GLANCE));
            let old = self.session();
            if self.over.load(Ordering::Relaxed) {
                return;
            } else if !self.needs_connection(&old) {
                if lost_since.take().is_some() && old.answers() {
                    *lock(&self.absence) = Absence::default();
                }
            } else if old.is_lost() && self.is_live_view.load(Ordering::Relaxed) {
                // A live view shows at once that the host is not seen, and itself asks for the host again. The record of a run waits until
                // it is known whether the host was reset.
                old.stays_lost();
            } else {
                let since = *lost_since.get_or_insert_with(Instant::now);
                if self.attempt(&old).is_err() && since.elapsed() > LONGEST_BOOT {
                    old.stays_lost();
                }
                pause = PAUSE;
            }
        }
    }

    fn needs_connection(&self, old: &Session) -> bool {
        old.needs_connection() || self.is_fenced()
    }

    /// Tries one new connection. Requests do not wait for it, because the old one may come back meanwhile.
    fn attempt(&self, old: &Arc<Session>) -> Result<(), Refused> {
        let path = if old.has_ended() { Path::AsConfigured } else { Path::Own };
        let mut started = self.start_after(old, path)?;
        let _opening = lock(&self.opening);
        if Arc::ptr_eq(old, &self.session()) && self.needs_connection(old) {
            return self.go_on(old, started, false);
        }
        started.end();
        Ok(())
    }

    /// Connects again, unless the agent answers.
    ///
    /// An agent that does not answer over a new connection either keeps its place, because it may only be busy. With `replaces_silent`,
    /// another agent takes its place, because its process may be stopped.
    pub(super) fn find_again(&self, replaces_silent: bool) -> Result<(), Refused> {
        let _opening = lock(&self.opening);
        let old = self.session();
        if old.answers() {
            return Ok(());
        }
        self.go_on(&old, self.start_after(&old, Path::AsConfigured)?, replaces_silent)
    }

    fn start_after(&self, old: &Session, path: Path) -> Result<Started, Refused> {
        (self.start)(path).map_err(|refused| self.why_absent(old, refused))
    }

    /// Lets the session go on over a new connection. If its agent is gone, opens a new session, and watches the host again.
    fn go_on(&self, old: &Session, mut started: Started, replaces_silent: bool) -> Result<(), Refused> {
        // TCP may notice only minutes after a reset that the old connection has ended.
        if started.hello.boot == old.hello.boot {
            let joined = if old.can_go_on() { started.join(&old.hello) } else { Ok(Joined::Silent) };
            match joined.map_err(|refused| self.why_absent(old, refused))? {
                Joined::GoesOn => {
                    old.go_on_over(started);
                    *lock(&self.absence) = Absence::default();
                    return Ok(());
                }
                Joined::Ends => {
                    old.go_on_over(started);
                    old.wait_for_end();
                    started = self.start_after(old, Path::AsConfigured)?;
                }
                Joined::Silent if !old.has_ended() && !replaces_silent => {
                    started.end();
                    return Ok(());
                }
                Joined::Silent | Joined::Gone => {}
            }
        }
        let new = Session::open(started, &self.order).map_err(|refused| self.why_absent(old, refused))?;
        let reset = self.replace(new);
        self.resume_app(reset.is_some() || BootInstant::now().since(old.last_alive()) < GRACE);
        let watched = self.watch_again().map_err(|refused| in_a_line(&refused));
        // The agent that watches a pod says what has happened to it. If only the agent was lost, the record has a gap for that.
        match (reset, watched) {
            _ if self.order.duty == Some(Duty::Cut) => {}
            // The result has each fencing.
            (Some(_), Ok(())) if self.may_be_fenced() => {}
            (Some(what), Ok(())) if self.order.duty.is_none() => {
                self.trouble(&format!(
                    "{what}; it is watched again, and counts as down from its last sign of life"
                ));
            }
            (Some(what), Ok(())) => self.trouble(&format!("{what}; it is watched again")),
            (Some(what), Err(why)) => self.trouble(&format!("{what}; it cannot be watched again: {why}")),
            (None, Err(why)) => self.trouble(&format!("cannot be watched again: {why}")),
            (None, Ok(())) => {}
        }
        Ok(())
    }

    /// Records these words after the name of the host.
    fn trouble(&self, words: &str) {
        let words = format!("{} {words}", self.order.host.host_name());
        self.order.events.send(Event::now(None, Source::Agent, None, Trouble(words)));
    }

    /// Replaces the session, and records why the old one ended. If the host has booted since, it was reset, and its servers ended: that is
    /// returned in words. Otherwise only the agent has ended, and the host was not watched.
    fn replace(&self, new: Session) -> Option<&'static str> {
        let old = self.session();
        let was_reset = new.hello.boot != old.hello.boot;
        if !was_reset {
            // The old agent may be alive. At the end of its connection, it would revert the run's cuts and undo its actions.
            let _ = new.ask(Request::KillAgent(old.hello.process), TO_THE_END);
        }
        self.end_fencing(&old, &new);
        old.give_up();
        lock(&self.open_gaps).extend(old.open_gaps());
        // While the API server was away, a pod's container may have run for any time.
        let absence = std::mem::take(&mut *lock(&self.absence));
        let lost = old.lost_since().unwrap_or_else(BootInstant::now);
        if !was_reset || absence.was_unreachable {
            old.stays_lost();
        } else if let Some(since) = old.was_reset().filter(|_| self.order.duty.is_some()) {
            old.may_run_since(absence.down_until(since));
        }
        let why = was_reset.then(|| self.why_cuts_ended(&old, &new));
        *lock(&self.replaced) = Some((Instant::now(), old.silence()));
        *lock(&self.session) = Arc::new(new);
        match why {
            Some(why) => self.end_cuts(&old, why, lost),
            None => self.take_over_cuts(&old),
        }
        let mut changes = lock(&self.changes);
        if was_reset {
            // The host starts its servers when it boots, and so does a container.
            changes.retain(|change, _| *change == UndoableChange::Maintenance);
        } else if changes.values().any(|is_orphaned| !is_orphaned) || !lock(&self.scripts).is_empty() {
            let orphaned = OrphanedActions { host: self.order.host.host_name() };
            self.order.events.send(Event::now(None, Source::Agent, None, orphaned).seen_at(lost));
        }
        // The new agent does not know what the old one had to undo.
        changes.values_mut().for_each(|is_orphaned| *is_orphaned = true);
        why.map(|why| self.reset_in_words(why))
    }

    /// Opens a new session after a reboot of the host or of its jump host. Returns how long that took.
    pub(super) fn open_again(
        &self,
        limit: Duration,
        stop: &StopCheck<'_>,
        is_new: impl Fn(&Session) -> bool,
    ) -> Result<Duration, Refused> {
        let _opening = lock(&self.opening);
        let old = self.session();
        let began = Instant::now();
        loop {
            thread::sleep(PAUSE);
            if stop() {
                return Err(Refused::of(RefusalReason::Interrupted, "interrupted".to_owned()));
            }
            // While the old connection lasts, the host has not gone down. Later it may still go down, or not be up yet.
            let opened =
                (!old.is_up()).then(|| Session::open((self.start)(Path::AsConfigured)?, &self.order));
            let why = match opened {
                Some(Ok(session)) if is_new(&session) => {
                    self.replace(session);
                    break;
                }
                Some(Err(refused)) => Some(Box::new(refused)),
                _ => None,
            };
            if began.elapsed() > limit {
                let said = format!(
                    "{} is not back after {} s: if it needs longer to boot, write a longer `timeout` in the step",
                    self.order.host.host_name(),
                    limit.as_secs()
                );
                return Err(Refused { reason: RefusalReason::Host, said, cause: why });
            }
        }
        self.watch_again()?;
        Ok(began.elapsed())
    }

    /// Lets a new agent watch the host as the old one did, and reserve it.
    fn watch_again(&self) -> Result<(), Refused> {
        let session = self.session();
        let run = lock(&self.reserved).clone();
        if let Some(refused) = run.and_then(|run| session.ask(Request::Reserve(run), TO_THE_END).err()) {
            // The other hosts are still reserved.
            tracing::debug!(refused = in_a_line(&refused), "{} is no longer reserved", self.order.host);
        }
        // The lock is held meanwhile, so that these addresses cannot overtake newer ones.
        if let Some(moved) = &*lock(&self.moved) {
            session.ask(moved.clone(), TO_THE_END)?;
        }
        let additions = lock(&self.additions).clone();
        if self.order.duty == Some(Duty::Cut) {
            return additions.into_iter().try_for_each(|request| session.ask(request, TO_THE_END).map(drop));
        }
        let Some(whom) = *lock(&self.watching) else { return Ok(()) };
        let clients = lock(&self.clients).as_mut().map(|order| {
            order.restarts += 1;
            Request::StartClients(order.clone())
        });
        // A node is not seen again without the commands that run on it.
        let mut watched = self.cover(&Request::Watch(whom));
        for request in [Request::Watch(whom)].into_iter().chain(additions) {
            session.ask(request, TO_THE_END)?;
        }
        let started = clients.into_iter().try_for_each(|request| {
            let clients = self.cover(&request);
            session.ask(request, TO_THE_END).map(|_| watched.extend(clients))
        });
        let is_part = |part: &&Watched| !watched.contains(part) && watched.iter().any(|one| one.covers(part));
        let parts: Vec<_> = lock(&self.open_gaps).iter().filter(is_part).cloned().collect();
        session.end_gaps_when_seen([watched, parts].concat());
        started
    }

    /// If `app` wrote from this host, lets it start again with the other clients, in the same table. Unless the old agent `has_left_rows`, no
    /// client starts: it would meet a store that was cleaned.
    fn resume_app(&self, has_left_rows: bool) {
        let cluster = self.order.cluster.as_ref().filter(|cluster| cluster.is_written_from(&self.order.host));
        let Some(cluster) = cluster else { return };
        let (mut watching, mut clients) = (lock(&self.watching), lock(&self.clients));
        clients.take_if(|_| !has_left_rows);
        if *watching == Some(Watching::Run) {
            *watching = Some(Watching::Live { writes: false });
            if let Some(order) = &mut *clients {
                order.clients.extend(cluster.built_in_clients().into_iter().flatten().take(1));
            }
        }
    }
}
