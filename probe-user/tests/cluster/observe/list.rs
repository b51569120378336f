//! Compares what the observers record with what a person reads: `patronictl list`, Patroni's log, and PostgreSQL's replication
//! view.

use std::{
    fs,
    io::Write,
    net::{SocketAddr, TcpStream},
    ops::RangeInclusive,
    thread,
    time::{Duration, Instant},
};

use netsplit_agent::observe::Watch;
use netsplit_base::clock::BootInstant;
use netsplit_history::{TransitionKind, View, traceback, transitions};
use netsplit_host::within;
use netsplit_lab::{Machine, Options};
use netsplit_protocol::{
    agent::Watching,
    events::{ClusterMember, ClusterView, Event, EventKind, LogEntry, MemberList, Standbys, Streaming},
};
use netsplit_run::recorder::Recorder;
use netsplit_spec::cluster::Node;
use rustix::process::Signal;

use super::{holder, recorded::RecordedEvents};
use crate::fixture::{TestLab, poll_until};

/// A cluster and its record, to compare with `patronictl`.
struct ListedCluster {
    lab: TestLab,
    seen: RecordedEvents,
}

impl ListedCluster {
    /// Returns the list of members as it is recorded now. Waits until there is one.
    fn list(&self) -> ClusterView {
        let deadline = Instant::now() + Duration::from_mins(1);
        loop {
            let mut events = self.seen.recorder.events();
            events.sort_by_key(|event| event.boot_ns);
            if let Some(list) = View::after(&events).list {
                return list;
            }
            assert!(Instant::now() < deadline, "no list was recorded");
            thread::sleep(Duration::from_millis(50));
        }
    }

    /// Returns the list that `patronictl` prints now. This reads the table for people, because only that one shows maintenance
    /// mode.
    fn patronictl_list(&self) -> ClusterView {
        let printed = self.lab.patronictl(&["list"]);
        let rows = printed.lines().filter(|line| line.starts_with('|'));
        let mut rows = rows.map(|row| row.split('|').map(str::trim).collect::<Vec<_>>());
        let columns = rows.next().unwrap();
        let member = |row: Vec<&str>| {
            let cell = |name: &str| row[columns.iter().position(|column| *column == name).unwrap()];
            let role = cell("Role").to_lowercase().replace(' ', "_");
            let (state, timeline) = (cell("State").to_owned(), cell("TL").parse().ok());
            (cell("Member").to_owned(), ClusterMember { role, state, timeline })
        };
        ClusterView { members: rows.map(member).collect(), paused: printed.contains("Maintenance mode: on") }
    }

    /// Waits until the recorded list is as it should be. Whenever the list does not change meanwhile, it must be the same as
    /// that of `patronictl`.
    fn agrees(&self, when: &str, wanted: impl Fn(&ClusterView) -> bool) {
        let deadline = Instant::now() + Duration::from_mins(1);
        loop {
            let known = self.seen.recorder.events().len();
            let (before, printed, after) = (self.list(), self.patronictl_list(), self.list());
            if before == after && after != printed {
                // `patronictl` has read a change that is still on its way to the record, or one that was taken back.
                poll_until(&format!("{when}: the record has {printed:#?}, not only {after:#?}"), || {
                    let newer = self.seen.recorder.events_since(known);
                    newer.iter().filter_map(Event::after).any(|MemberList(list)| *list == printed)
                });
            }
            if after == printed && wanted(&after) {
                return;
            }
            assert!(Instant::now() < deadline, "{when}: not seen in time: {after:#?}");
            // Each `patronictl` starts a Python, and the cluster and other tests need the processors, too.
            thread::sleep(Duration::from_secs(3));
        }
    }

    /// Sends a request as a load balancer's check does, and closes the connection before the answer.
    fn abandon_a_request(&self, address: SocketAddr) {
        let asking = || {
            let mut stream = TcpStream::connect(address).unwrap();
            stream.write_all(b"OPTIONS /primary HTTP/1.0\r\n\r\n").unwrap();
            rustix::net::sockopt::set_socket_linger(&stream, Some(Duration::ZERO)).unwrap();
        };
        within(&self.lab.layout().target(Machine::MON), asking).unwrap();
    }

    fn leader(&self) -> String {
        holder(
            &self.seen.wait("a leader", BootInstant::default(), |event| event.kind() == EventKind::LeaderKey),
        )
    }

    /// Waits until exactly these standbys stream from a node.
    fn stream_from(&self, node: &str, standbys: &[&str]) {
        let wanted = |event: &Event| {
            let seen = event.after::<Option<Standbys>>().cloned().flatten().unwrap_or_default();
            let streaming =
                |standby: &Streaming| standby.state == "streaming" && standby.sync_state == "async";
            let mut names: Vec<_> = standbys.to_vec();
            names.sort_unstable();
            seen.keys().eq(names) && seen.values().all(streaming)
        };
        let deadline = Instant::now() + Duration::from_mins(1);
        loop {
            let mut events = self.seen.recorder.events();
            events.retain(|event| {
                event.kind() == EventKind::Replication && event.node.as_deref() == Some(node)
            });
            if events.last().is_some_and(&wanted) {
                return;
            }
            assert!(Instant::now() < deadline, "{standbys:?} do not stream from {node}: {:?}", events.last());
            thread::sleep(Duration::from_millis(50));
        }
    }
}

fn state<'list>(list: &'list ClusterView, node: &str) -> &'list str {
    list.members.get(node).map_or("absent", |member| &member.state)
}

fn whole(list: &ClusterView, leader: &str, well: &str) -> bool {
    let wanted = |node: &str| if node == leader { ("leader", "running") } else { ("replica", well) };
    let as_wanted = |(node, member): (&String, &ClusterMember)| {
        (member.role.as_str(), member.state.as_str()) == wanted(node)
    };
    list.members.len() == 3 && list.members.iter().all(as_wanted) && !list.paused
}

#[test]
fn the_record_agrees_with_patronictl_list() {
    read_and_recorded("list-new", Options::PATRONI, "streaming", None);
}

/// An old Patroni lists a streaming standby as `running`. When a client leaves before the answer, it writes a traceback to its
/// log.
#[test]
fn the_record_agrees_with_an_old_patronictl_list() {
    read_and_recorded("list-old", "3.0.2", "running", Some(TransitionKind::BenignTraceback));
}

/// `well` is the state of a healthy standby. `abandoned` is the transition that follows from a request whose client has left.
fn read_and_recorded(name: &str, patroni: &str, well: &str, abandoned: Option<TransitionKind>) {
    let whole = |list: &ClusterView, leader: &str| whole(list, leader, well);
    let lab = TestLab::with(name, |fast| Options { patroni: patroni.to_owned(), ..fast });
    let inventory = lab.inventory().clone();
    let dir = tempfile::tempdir().unwrap();
    let recorder = Recorder::create(dir.path()).unwrap();
    let logs = || inventory.nodes.iter().map(first_lines_of_entries).collect::<Vec<_>>();
    let before_start = logs();
    let watch =
        Watch::start(&inventory, recorder.sink(), Watching::Live { writes: false }, &|| None).unwrap();
    watch.ready(Duration::from_secs(20)).unwrap();
    let after_start = logs();
    let listed = ListedCluster { lab, seen: RecordedEvents { recorder } };
    let leader = listed.leader();
    let replicas: Vec<_> =
        inventory.nodes.iter().map(|node| node.name.as_str()).filter(|name| **name != leader).collect();
    let [stopped, other] = replicas[..] else { panic!("{replicas:?}") };

    listed.agrees("healthy", |list| whole(list, &leader));
    listed.stream_from(&leader, &[stopped, other]);

    listed.lab.signal_patroni(stopped, Signal::TERM);
    listed.agrees("a replica's Patroni is stopped", |list| state(list, stopped) == "stopped");
    listed.stream_from(&leader, &[other]);
    listed.agrees("its key is gone", |list| state(list, stopped) == "absent");
    let machine = Machine::named(stopped).unwrap();
    poll_until("the end of its Patroni", || listed.lab.pids(machine).patroni.is_none());
    listed.lab.start_patroni(machine).unwrap();
    listed.agrees("it is back", |list| whole(list, &leader));
    listed.stream_from(&leader, &[stopped, other]);

    listed.lab.patronictl(&["pause", "--wait"]);
    listed.agrees("maintenance mode", |list| list.paused && list.members.len() == 3);
    listed.lab.patronictl(&["resume", "--wait"]);
    listed.agrees("no maintenance mode", |list| whole(list, &leader));

    listed.lab.patronictl(&["switchover", "--force", "--leader", &leader, "--candidate", other]);
    listed.agrees("after a switchover", |list| whole(list, other));
    listed.stream_from(other, &[stopped, &leader]);

    // No Patroni answers, and a person can still read the list.
    let all: Vec<_> = inventory.nodes.iter().map(|node| node.name.as_str()).collect();
    let signal_all = |signal| {
        for node in &all {
            listed.lab.signal_patroni(node, signal);
        }
    };
    signal_all(Signal::STOP);
    // The requests are sent at once, because HAProxy's checks soon fill the queue of waiting connections.
    for node in &inventory.nodes {
        listed.abandon_a_request(SocketAddr::new(node.address, node.rest_port));
    }
    listed.agrees("no Patroni answers", |list| whole(list, other));
    let abandoned_at = BootInstant::now();
    signal_all(Signal::CONT);
    if abandoned.is_some() {
        listed.seen.wait("a traceback", abandoned_at, |event| {
            event.after().and_then(traceback).is_some_and(|traceback| traceback.benign)
        });
    } else {
        listed.seen.wait("the next round", abandoned_at, |event| event.kind() == EventKind::Log);
    }

    let before_stop = logs();
    watch.stop(Duration::from_secs(20));
    let after_stop = logs();
    let events = listed.seen.recorder.finish().unwrap();
    what_happened_is_reported(&events, &leader, stopped, other, well);
    let tracebacks = transitions(&events).into_iter().map(|transition| transition.what);
    let mut tracebacks: Vec<_> =
        tracebacks.filter(|what| format!("{what:?}").contains("Traceback")).collect();
    tracebacks.dedup();
    assert_eq!(tracebacks, abandoned.into_iter().collect::<Vec<_>>());
    for (index, node) in inventory.nodes.iter().enumerate() {
        let start = before_start[index].len()..=after_start[index].len();
        let stop = before_stop[index].len()..=after_stop[index].len();
        every_entry_is_reported_once(&events, &node.name, &after_stop[index], &start, &stop);
    }
}

fn what_happened_is_reported(events: &[Event], leader: &str, stopped: &str, other: &str, well: &str) {
    let transitions = transitions(events);
    let assert_transition = |subject: &str, what: TransitionKind, from: Option<&str>, to: Option<&str>| {
        let found = transitions.iter().filter(|transition| {
            transition.subject == subject
                && transition.what == what
                && from.is_none_or(|from| transition.from.as_deref() == Some(from))
                && to.is_none_or(|to| transition.to.as_deref() == Some(to))
        });
        assert_eq!(found.count(), 1, "{subject} {what:?} {from:?} {to:?}\n{transitions:#?}");
    };
    assert_transition(stopped, TransitionKind::ListState, Some(well), Some("stopped"));
    assert_transition(stopped, TransitionKind::StreamingEnds, Some(leader), None);
    assert_transition(stopped, TransitionKind::StreamingBegins, None, Some(leader));
    assert_transition(stopped, TransitionKind::StreamingBegins, None, Some(other));
    assert_transition("cluster", TransitionKind::MaintenanceBegins, None, None);
    assert_transition("cluster", TransitionKind::MaintenanceEnds, None, None);
}

fn first_lines_of_entries(node: &Node) -> Vec<String> {
    let log = fs::read_to_string(node.patroni_log.as_ref().unwrap().to_string()).unwrap();
    let headers = [" INFO: ", " WARNING: ", " ERROR: "];
    let is_entry =
        |line: &&str| headers.iter().any(|level| line.get(23..).is_some_and(|rest| rest.starts_with(level)));
    log.lines().filter(is_entry).map(|line| line.trim_end().to_owned()).collect()
}

/// Checks that the record has the entries of Patroni's log in the file's order. `start` and `stop` have the file's number of
/// entries before and after these calls of the watch.
fn every_entry_is_reported_once(
    events: &[Event],
    node: &str,
    log: &[String],
    start: &RangeInclusive<usize>,
    stop: &RangeInclusive<usize>,
) {
    let of_node = events.iter().filter(|event| event.node.as_deref() == Some(node));
    let entries = of_node.filter_map(|event| event.after::<LogEntry>());
    let recorded: Vec<String> = entries
        .filter_map(|entry| {
            let written = entry.written?.strftime("%F %T,%3f").to_string();
            Some(format!("{written} {}: {}", entry.level, entry.text.lines().next().unwrap_or_default()))
        })
        .collect();
    let first = recorded.first().unwrap();
    let missed = log.iter().take_while(|line| *line != first).count();
    assert!(start.contains(&missed), "{node}: the record begins at entry {missed}, not in {start:?}");
    let end = missed + recorded.len();
    assert!(stop.contains(&end), "{node}: the record ends before entry {end}, not in {stop:?}");
    for (one, other) in recorded.iter().zip(&log[missed..]) {
        assert_eq!(one.trim_end(), *other, "{node}");
    }
    assert!(recorded.len() > 10, "{node}: {recorded:?}");
}
