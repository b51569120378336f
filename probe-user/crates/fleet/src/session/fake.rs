//! An agent that a test plays, at the other end of a real process.

use std::{
    io::{self, BufRead, BufReader, Write},
    os::fd::OwnedFd,
    process::{ChildStdin, Command, Stdio},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
        mpsc::{self, Receiver},
    },
    thread,
};

use jiff::Timestamp;

use super::Order;
use crate::ssh::{Said, Started};
use netsplit_base::{clock::BootInstant, threads::lock};
use netsplit_protocol::{
    agent::{Answer, Refused, Request},
    events::{Event, EventSink},
    wire::{FromAgent, Hello, Joined, PROTOCOL, ToAgent},
};
use netsplit_spec::cluster::{Inventory, Node, Timings};

/// Returns an order for db1, the host of pg1, and the receiver of the events. The outside view and the client are there, too.
pub(crate) fn order() -> (Order, Receiver<Event>) {
    let node = Node::new("pg1", "ssh:db1".parse().unwrap(), [10, 0, 0, 1].into());
    let cluster = Some(Inventory::new("main", Timings::DEFAULT, vec![node]));
    let (events, recorded) = mpsc::channel();
    let host = "ssh:db1".parse().unwrap();
    (Order { host, duty: None, cluster, runs: true, events: EventSink::new(events) }, recorded)
}

/// The host's end of a connection.
#[derive(Default)]
pub(crate) struct FakeAgent {
    output: Mutex<Option<ChildStdin>>,
    /// The requests that have arrived.
    pub(crate) asked: Mutex<Vec<Request>>,
    /// Whether the network loses all that the controller sends, also its end.
    pub(crate) is_cut_off: AtomicBool,
}

impl FakeAgent {
    /// Starts an agent that says `joined` of an earlier one, and answers requests by `answer`.
    pub(crate) fn start(
        boot: &str,
        joined: Joined,
        answer: impl Fn(&Self, &Request) -> Result<Answer, Refused> + Send + 'static,
    ) -> (Arc<Self>, Started) {
        let mut child = Command::new("cat").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let agent = Arc::new(Self { output: Mutex::new(child.stdin.take()), ..Self::default() });
        let (lines, input) = io::pipe().unwrap();
        let own = Arc::clone(&agent);
        thread::spawn(move || {
            let arrives = || !own.is_cut_off.load(Ordering::Relaxed);
            for line in BufReader::new(lines).lines().map_while(Result::ok).filter(|_| arrives()) {
                own.say(&match serde_json::from_str(&line).unwrap() {
                    ToAgent::Join(_) => FromAgent::Join(joined),
                    ToAgent::Time(number) => {
                        FromAgent::Time { number, boot_ns: BootInstant::now().ns, wall: Timestamp::now() }
                    }
                    ToAgent::Open { .. } => FromAgent::Answer(0, Box::new(Ok(Answer::Done))),
                    ToAgent::Ask(number, request) => {
                        lock(&own.asked).push((*request).clone());
                        FromAgent::Answer(number, Box::new(answer(&own, &request)))
                    }
                    _ => continue,
                });
            }
            if arrives() {
                own.end();
            }
        });
        let hello = Hello {
            protocol: PROTOCOL,
            version: String::new(),
            host: "db1".to_owned(),
            uid: 0,
            kernel: String::new(),
            boot: boot.to_owned(),
            process: (0, 0),
            way_in: Vec::new(),
            missing: Vec::new(),
        };
        let (input, output) = (OwnedFd::from(input).into(), BufReader::new(child.stdout.take().unwrap()));
        (agent, Started { child, input, output, hello, said: Said::default(), no_sudo: None })
    }

    pub(crate) fn say(&self, line: &FromAgent) {
        if let Some(output) = &mut *lock(&self.output) {
            let _ = writeln!(output, "{}", serde_json::to_string(line).unwrap());
        }
    }

    /// Ends the connection.
    pub(crate) fn end(&self) {
        drop(lock(&self.output).take());
    }
}
