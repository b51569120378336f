//! Watches whether stops, pauses, lost links and losses of power last, and reports how each ends.

use std::{
    sync::{
        Mutex,
        mpsc::{self, RecvTimeoutError, Sender},
    },
    thread::{self, JoinHandle},
    time::Duration,
};

use netsplit_base::{clock::BootInstant, threads::lock};
use netsplit_protocol::{
    agent::{LinkChange, Operation},
    events::{EndedBy, Event, EventSink, FaultEnded, LastingFault, Source},
};
use netsplit_spec::cluster::Server;

const GLANCE: Duration = Duration::from_millis(500);

/// The faults in force. Without a receiver for their ends, it watches none.
#[derive(Default)]
pub(crate) struct Lasting {
    /// The lock keeps `UntilEnd` unwind-safe.
    pub(crate) events: Mutex<Option<EventSink>>,
    all: Mutex<Vec<Watch>>,
}

struct Watch {
    node: String,
    fault: LastingFault,
    end: Sender<EndedBy>,
    thread: JoinHandle<()>,
}

impl Lasting {
    /// Watches a fault that begins now, and is to end after `span` at the latest. `look` returns what has ended it.
    pub(crate) fn watch(
        &self,
        node: &str,
        fault: LastingFault,
        span: Option<Duration>,
        look: impl Fn() -> Option<EndedBy> + Send + 'static,
    ) {
        let Some(events) = lock(&self.events).clone() else { return };
        let mut ended = FaultEnded::new(fault.clone(), BootInstant::now(), EndedBy::AgentGone);
        ended.deadline = span.map(|span| ended.since + span);
        let ((end, asked), name) = (mpsc::channel(), node.to_owned());
        let thread = thread::spawn(move || {
            let mut seen = ended.since;
            loop {
                let (asked, now) = (asked.recv_timeout(GLANCE), BootInstant::now());
                if let Some(by) = look() {
                    ended.by = by;
                    // After a stall of this thread, the deadline is the likely end.
                    seen = ended.deadline.filter(|deadline| (seen..now).contains(deadline)).unwrap_or(seen);
                    break;
                }
                seen = now;
                if asked != Err(RecvTimeoutError::Timeout) {
                    ended.by = asked.unwrap_or(EndedBy::AgentGone);
                    break;
                }
            }
            events.send(Event::now(Some(&name), Source::Agent, None, ended).seen_at(seen));
        });
        lock(&self.all).push(Watch { node: node.to_owned(), fault, end, thread });
    }

    /// Reports the end of the faults that an operation on a node is about to end.
    pub(crate) fn make_way(&self, node: &str, operation: &Operation) {
        self.end(EndedBy::Netsplit, |watch| watch.node == node && ends(operation, &watch.fault));
    }

    pub(crate) fn end_all(&self, by: EndedBy) {
        self.end(by, |_| true);
    }

    fn end(&self, by: EndedBy, is_meant: impl Fn(&Watch) -> bool) {
        let meant: Vec<_> = lock(&self.all).extract_if(.., |watch| is_meant(watch)).collect();
        for watch in meant {
            // A thread that has ended has reported another end.
            let _ = watch.end.send(by);
            let _ = watch.thread.join();
        }
    }
}

fn ends(operation: &Operation, fault: &LastingFault) -> bool {
    match (operation, fault) {
        // A service manager signals all processes of a unit, or starts a whole container.
        (Operation::Power(_) | Operation::Reboot { .. }, _)
        | (Operation::Stop(_) | Operation::Kill { .. }, LastingFault::Pause(_))
        | (Operation::Start(_), LastingFault::Power)
        | (Operation::Resume(Server::Patroni), LastingFault::Pause(Server::Postgres)) => true,
        (Operation::Start(server), LastingFault::Stop(own))
        | (Operation::Resume(server), LastingFault::Pause(own)) => server == own,
        (Operation::Link(link), LastingFault::Link(own)) => {
            link.change == LinkChange::Up && link.interface.as_ref().is_none_or(|name| name == own)
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_fault_ends_once_and_names_what_has_ended_it() {
        let (sender, events) = mpsc::channel();
        let lasting = Lasting { events: Mutex::new(Some(EventSink::new(sender))), ..Lasting::default() };
        let stop = LastingFault::Stop(Server::Patroni);
        lasting.watch("a", stop.clone(), None, || Some(EndedBy::Other));
        let first = events.recv_timeout(Duration::from_mins(1));
        lasting.watch("b", stop.clone(), None, || None);
        lasting.watch("c", stop, None, || None);
        for (node, server) in [("a", Server::Patroni), ("c", Server::Etcd), ("b", Server::Patroni)] {
            lasting.make_way(node, &Operation::Start(server));
        }
        lasting.end_all(EndedBy::AgentGone);
        let said =
            |it: Event| format!("{} {:?}", it.node.as_ref().unwrap(), it.after::<FaultEnded>().unwrap().by);
        let ends: Vec<_> = first.into_iter().chain(events.try_iter()).map(said).collect();
        assert_eq!(ends, ["a Other", "b Netsplit", "c AgentGone"]);
    }
}
