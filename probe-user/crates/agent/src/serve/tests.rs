//! A session that goes on over a second connection.

use std::{
    io::{BufRead, BufReader, Write},
    os::unix::net::UnixStream,
    sync::{
        Arc,
        mpsc::{self, Receiver},
    },
    thread,
    time::Duration,
};

use super::{door::Passage, session::Session};
use netsplit_host::begin_of;
use netsplit_protocol::{
    agent::{Request, Watching},
    events::{Event, Source, Trouble},
    wire::{FromAgent, Joined, ToAgent},
};

const LONG: Duration = Duration::from_mins(1);

/// The controller's end of a connection.
struct Controller(BufReader<UnixStream>);

impl Controller {
    /// Also returns the other end.
    fn new() -> (Self, BufReader<UnixStream>, UnixStream) {
        let (own, other) = UnixStream::pair().unwrap();
        own.set_read_timeout(Some(LONG)).unwrap();
        (Self(BufReader::new(own)), BufReader::new(other.try_clone().unwrap()), other)
    }

    /// Connects to a session as a new agent does.
    fn join(process: (u32, u64)) -> (Self, Joined) {
        let ((controller, input, output), (passage, joined)) = (Self::new(), Passage::to(process).unwrap());
        thread::spawn(move || passage.pass_on(input.lines(), output, mpsc::channel().0));
        (controller, joined)
    }

    fn send(&mut self, message: &ToAgent) {
        writeln!(self.0.get_mut(), "{}", serde_json::to_string(message).unwrap()).unwrap();
    }

    fn ask(&mut self, number: u64) {
        self.send(&ToAgent::Ask(number, Box::new(Request::Describe)));
    }

    /// Returns the kind and the number of the next line.
    fn next(&mut self) -> String {
        match serde_json::from_str(&(&mut self.0).lines().next().unwrap().unwrap()).unwrap() {
            FromAgent::Event(number, _) => format!("event {number}"),
            FromAgent::Answer(number, _) => format!("answer {number}"),
            FromAgent::Alive { number, .. } => format!("alive {number}"),
            FromAgent::Time { number, .. } => format!("time {number}"),
            other @ FromAgent::Join(_) => panic!("{other:?}"),
        }
    }
}

/// Returns a session, its first connection, and the receiver of its end. Each test has a `process` of its own.
fn session(process: (u32, u64)) -> (Arc<Session>, Controller, Receiver<()>) {
    let ((end, ended), (controller, input, output)) = (mpsc::channel(), Controller::new());
    let session = Arc::new(Session::new(process, end));
    session.outlast_connections();
    session.attend(input, output);
    (session, controller, ended)
}

fn observe(session: &Session) {
    session.outbox.push_event(Event::now(None, Source::Agent, None, Trouble(String::new())));
}

#[test]
fn a_new_connection_gets_what_the_controller_has_not_confirmed() {
    let process = (std::process::id(), 1);
    let (session, mut first, ended) = session(process);
    observe(&session);
    assert_eq!(first.next(), "event 1");
    session.show_life();
    assert_eq!(first.next(), "alive 1");
    first.send(&ToAgent::Got(1));
    // These lines leave the agent, and the network loses them.
    first.ask(1);
    assert_eq!(first.next(), "answer 1");
    observe(&session);
    assert_eq!(first.next(), "event 2");

    let (mut second, joined) = Controller::join(process);
    assert_eq!(joined, Joined::GoesOn);
    second.ask(1);
    assert_eq!([second.next(), second.next()], ["answer 1", "event 2"]);
    // The first connection comes back with a request that the controller has given up, and ends.
    first.ask(2);
    drop(first);
    second.ask(3);
    assert_eq!(second.next(), "answer 3", "each request is carried out at most once");
    assert!(ended.try_recv().is_err());
    drop(second);
    ended.recv_timeout(LONG).expect("the session ends with its newest connection");
}

#[test]
fn the_session_of_a_run_waits_for_a_new_connection() {
    let process = (std::process::id(), 4);
    let (session, mut first, ended) = session(process);
    first.send(&ToAgent::Ask(1, Box::new(Request::Watch(Watching::Run))));
    assert_eq!(first.next(), "answer 1");
    drop(first);
    observe(&session);
    assert!(ended.recv_timeout(Duration::from_millis(300)).is_err());
    let (mut second, joined) = Controller::join(process);
    second.ask(2);
    assert_eq!(joined, Joined::GoesOn);
    assert_eq!([second.next(), second.next(), second.next()], ["answer 1", "event 1", "answer 2"]);
}

#[test]
fn a_connection_that_the_controller_never_uses_changes_nothing() {
    let process = (std::process::id(), 2);
    let (session, mut first, ended) = session(process);
    let (passage, _) = Passage::to(process).unwrap();
    passage.pass_on(std::iter::empty(), std::io::sink(), mpsc::channel().0);
    observe(&session);
    assert_eq!(first.next(), "event 1");
    assert!(ended.try_recv().is_err());
}

#[test]
fn a_session_that_ends_hands_over_its_last_events() {
    let process = (std::process::id(), 3);
    let (session, first, _ended) = session(process);
    drop(first);
    observe(&session);
    session.end();
    let (mut second, joined) = Controller::join(process);
    second.ask(1);
    assert_eq!((joined, second.next()), (Joined::Ends, "event 1".to_owned()));
}

#[test]
fn an_agent_without_an_answer_is_silent_or_gone() {
    let pid = std::process::id();
    assert_eq!(Passage::to((pid, begin_of(pid).unwrap())).err(), Some(Joined::Silent));
    assert_eq!(Passage::to((pid, 0)).err(), Some(Joined::Gone));
}

#[test]
fn an_agent_is_ours_only_with_our_protocol_and_our_source() {
    assert!(super::is_ours(&super::hello()));
    let (mut other_protocol, mut other_source) = (super::hello(), super::hello());
    other_protocol.protocol ^= 1;
    other_source.version.push('0');
    assert!(!super::is_ours(&other_protocol) && !super::is_ours(&other_source));
}
