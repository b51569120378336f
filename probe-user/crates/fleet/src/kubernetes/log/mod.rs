//! Follows Patroni's log in pods with `kubectl logs`, for the nodes that have `patroni_log = "kubectl"`, and the output of other systems' pods.
//!
//! Each line has the time at which the container runtime got it. So the controller can go on behind the last line that it has read: after
//! a restart of the container, in a new pod, or when the API server is back. While it cannot, a trouble says that the log is not read.

mod lines;
#[cfg(test)]
mod tests;

use std::{
    collections::BTreeMap,
    io::{BufReader, Read},
    process::{Command, Stdio},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
        mpsc::{self, Receiver, RecvTimeoutError, Sender},
    },
    thread,
    time::Duration,
};

use super::{Kubectl, PodObject, kubectl::is_forbidden};
use crate::ssh;
use lines::{Lines, Overlap, split};
use netsplit_base::{
    clock::{BootInstant, wait_until},
    threads::{at_once, lock},
};
use netsplit_postgres::judge_log;
use netsplit_protocol::{
    agent::{CheckResult, RefusalReason, Refused},
    events::{Event, EventSink, LogEntry, LogUnread, OfKind, ServerLine, Source, Trouble},
};
use netsplit_spec::cluster::{Inventory, LogLocation, Pod};

/// An entry is complete if no line follows within this time.
const GLANCE: Duration = Duration::from_millis(250);

/// The pause before the controller asks for a log again.
const PAUSE: Duration = Duration::from_secs(1);

/// The same after RBAC has refused.
const LONG_PAUSE: Duration = Duration::from_secs(30);

/// How long the controller waits for the first answer about each log, and for the last entries.
const START: Duration = Duration::from_secs(10);
const END: Duration = Duration::from_secs(5);

/// Runs its arguments, and kills them when its input closes. The kernel closes that pipe if netsplit is killed.
const GUARD: &str = r#"trap '' INT QUIT
exec 3<&0 </dev/null
"$@" 3<&- &
program=$!
{ read -r _ <&3; kill -9 "$program"; } >/dev/null 2>&1 &
guard=$!
wait "$program"
code=$?
kill "$guard" 2>/dev/null
exit "$code""#;

/// The threads that follow the logs of a cluster's pods, until this is dropped.
pub struct PodLogs {
    over: Arc<AtomicBool>,
    /// Closes when all threads have ended.
    ended: Receiver<()>,
    /// The nodes whose threads have not ended, each with its sink.
    unfinished: Arc<Mutex<BTreeMap<String, EventSink>>>,
}

impl PodLogs {
    /// Follows the logs from their current ends. Returns when it is known whether each can be read.
    pub fn follow(cluster: &Inventory, events: &EventSink) -> Self {
        let over = Arc::new(AtomicBool::new(false));
        let ((begins, begun), (runs, ended)) = (mpsc::channel(), mpsc::channel::<()>());
        let unfinished = Arc::new(Mutex::new(BTreeMap::new()));
        let of_patroni =
            PodOutput::all(cluster, Some(&LogLocation::Kubectl)).into_iter().map(|it| (it, events.clone()));
        let of_others = PodOutput::all(cluster, None).into_iter().filter(|_| cluster.system.is_some());
        for ((node, pod), events) in
            of_patroni.chain(of_others.map(|it| (it, as_server_lines(events.clone()))))
        {
            lock(&unfinished).insert(node.clone(), events.clone());
            let unfinished = Arc::clone(&unfinished);
            let follower = Follower::new(pod, node.clone(), events);
            let (over, begins, runs) = (Arc::clone(&over), begins.clone(), runs.clone());
            thread::spawn(move || {
                follower.run(begins, &|| over.load(Ordering::Relaxed));
                lock(&unfinished).remove(&node);
                drop(runs);
            });
        }
        drop(begins);
        let _ = begun.recv_timeout(START);
        Self { over, ended, unfinished }
    }
}

/// Returns a sink for the output of another system than Patroni. No verdict depends on that, so its gaps are only troubles.
fn as_server_lines(events: EventSink) -> EventSink {
    EventSink::to(move |event| {
        if let Some(LogUnread { why, .. }) = event.after() {
            let trouble = Trouble(format!("the output of the pod cannot be read: {why}"));
            events.send(Event::now(event.node.as_deref(), Source::Log, None, trouble));
        }
        let Some(LogEntry { level, text, .. }) = event.after() else { return };
        let text = if level.is_empty() { text.clone() } else { format!("{level}: {text}") };
        for line in text.lines() {
            let line = ServerLine::new("output", line);
            events.send(Event::now(event.node.as_deref(), Source::Log, None, line).seen_at(event.boot_ns));
        }
    })
}

impl Drop for PodLogs {
    fn drop(&mut self) {
        self.over.store(true, Ordering::Relaxed);
        // A thread that waits for a silent API server ends later.
        let _ = self.ended.recv_timeout(END);
        for (node, events) in lock(&self.unfinished).iter() {
            let unread = LogUnread::new("its last lines were still unread when the run ended");
            events.send(Event::now(Some(node), Source::Log, None, unread));
        }
    }
}

/// Tries whether these logs can be read and understood.
pub(crate) fn inspect_logs(cluster: &Inventory) -> Vec<CheckResult> {
    at_once(PodOutput::all(cluster, Some(&LogLocation::Kubectl)), |(node, pod)| {
        let read = || {
            let container = pod.container()?.ok_or_else(|| {
                Refused::of(
                    RefusalReason::Host,
                    format!("the database's container of {node} has not started"),
                )
            })?;
            let text = pod.print(&container, &["--tail=500"])?;
            let lines = text.split_inclusive('\n').filter_map(|line| Some(split(line)?.1));
            let source = format!("the output of the container {}, by `kubectl logs`", container.name);
            Ok((source, lines.collect::<String>().into_bytes()))
        };
        let tail = read().map_err(|refused: Refused| refused.said);
        let fix = tail.is_err().then(|| {
            "do what the message says; until then, expectations about the log are not checked".to_owned()
        });
        let found = judge_log(cluster, tail);
        CheckResult { fix: fix.or(found.fix), ..found }.of(&node)
    })
}

/// One start of the database's container.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Container {
    /// The `uid` of its pod.
    pod: String,
    name: String,
    /// How often it was started before in this pod.
    restarts: u32,
    is_running: bool,
}

/// The way to the output of a container.
trait Output {
    /// Returns the container that runs, or that ran last. Returns `None` if there is no pod, or nothing has run in it yet.
    fn container(&self) -> Result<Option<Container>, Refused>;

    /// Returns what `kubectl logs` prints with these options.
    fn print(&self, container: &Container, options: &[&str]) -> Result<String, Refused>;

    /// Follows the output until the container ends, or `take` returns false. It gets each line, and `None` when there is a pause.
    fn follow(
        &self,
        container: &Container,
        options: &[&str],
        take: &mut dyn FnMut(Option<&str>) -> bool,
    ) -> Result<(), Refused>;
}

/// The database's container in a pod, by kubectl.
struct PodOutput {
    pod: Pod,
    /// The container that the inventory names.
    named: Option<String>,
}

impl PodOutput {
    /// Returns the nodes that have this `patroni_log`.
    fn all(cluster: &Inventory, log: Option<&LogLocation>) -> Vec<(String, Self)> {
        let named = cluster.kubernetes.as_ref().and_then(|kubernetes| kubernetes.container.clone());
        let pods = cluster.pods().into_iter().filter(|(node, _)| node.patroni_log.as_ref() == log);
        pods.map(|(node, pod)| (node.name.clone(), Self { pod: pod.clone(), named: named.clone() })).collect()
    }

    fn arguments<'a>(&'a self, container: &'a Container, options: &[&'a str]) -> Vec<&'a str> {
        [&["logs", &self.pod.name, "--container", &container.name, "--timestamps"], options].concat()
    }

    fn container_in(&self, pod: &PodObject) -> Option<Container> {
        let status = pod.status_of(&pod.database(self.named.as_deref())?.name)?;
        (!status.container_id.is_empty()).then(|| Container {
            pod: pod.metadata.uid.clone(),
            name: status.name.clone(),
            restarts: status.restart_count,
            is_running: status.is_running(),
        })
    }
}

impl Output for PodOutput {
    fn container(&self) -> Result<Option<Container>, Refused> {
        Ok(Kubectl::of(&self.pod).pod(&self.pod.name)?.and_then(|pod| self.container_in(&pod)))
    }

    fn print(&self, container: &Container, options: &[&str]) -> Result<String, Refused> {
        Kubectl::of(&self.pod).run(&self.arguments(container, options), "")
    }

    fn follow(
        &self,
        container: &Container,
        options: &[&str],
        take: &mut dyn FnMut(Option<&str>) -> bool,
    ) -> Result<(), Refused> {
        let kubectl = Kubectl::of(&self.pod);
        let command = kubectl.command(&self.arguments(container, &[options, &["--follow"]].concat()));
        stream(&command, take).map_err(|errors| kubectl.refusal(&errors))
    }
}

/// Runs a command until it ends, or `take` returns false. If the command fails, returns what it said.
fn stream(command: &Command, take: &mut dyn FnMut(Option<&str>) -> bool) -> Result<(), String> {
    let mut guard = Command::new("sh");
    guard.args(["-c", GUARD, "sh"]).arg(command.get_program()).args(command.get_args());
    guard.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = guard.spawn().map_err(|error| error.to_string())?;
    let (input, output, errors) =
        (child.stdin.take(), lines_of(child.stdout.take()), lines_of(child.stderr.take()));
    let has_ended = loop {
        let line = match output.recv_timeout(GLANCE) {
            Err(RecvTimeoutError::Disconnected) => break true,
            line => line.ok(),
        };
        if !take(line.as_deref()) {
            break false;
        }
    };
    drop(input);
    let status = child.wait().map_err(|error| error.to_string())?;
    if status.success() || !has_ended { Ok(()) } else { Err(errors.iter().collect()) }
}

/// Reads the lines of a stream on a thread of its own.
fn lines_of(stream: Option<impl Read + Send + 'static>) -> Receiver<String> {
    let (sender, lines) = mpsc::channel();
    thread::spawn(move || {
        let mut all = stream.into_iter().flat_map(|stream| ssh::lines(BufReader::new(stream)));
        all.try_for_each(|line| sender.send(line + "\n"))
    });
    lines
}

const ROTATED: &str = "the output was rotated between two reads, so lines can be missing";

/// The reader of one node's log.
struct Follower<O> {
    output: O,
    node: String,
    events: EventSink,
    lines: Lines,
    /// The container that was read last, and whether its output was read to the end.
    last: Option<(Container, bool)>,
    /// The trouble that was reported, while it lasts.
    trouble: Option<String>,
    /// Whether entries were lost for good.
    has_gap: bool,
}

impl<O: Output> Follower<O> {
    fn new(output: O, node: String, events: EventSink) -> Self {
        Self { output, node, events, lines: Lines::default(), last: None, trouble: None, has_gap: false }
    }

    /// Follows the log until `stop`. Drops `begins` after the first attempt to find the log's end.
    fn run(mut self, begins: Sender<()>, stop: &dyn Fn() -> bool) {
        let mut begins = Some(begins);
        while !stop() {
            let has_begun = self.last.is_some();
            self.attempt(stop);
            drop(begins.take());
            let pause = match &self.trouble {
                Some(why) if is_forbidden(why) => LONG_PAUSE,
                // The first attempt only finds the end.
                _ if !has_begun && self.last.is_some() => Duration::ZERO,
                _ => PAUSE,
            };
            wait_until(pause, GLANCE, stop);
        }
        // A stream can be behind, or can hang without an error. A trouble that lasts has said so already.
        if self.trouble.is_none() {
            self.attempt(stop);
        }
    }

    /// Reads what can be read now, and says if that fails.
    fn attempt(&mut self, stop: &dyn Fn() -> bool) {
        let read = self.output.container().and_then(|container| match (container, self.last.clone()) {
            (None, _) => Ok(()),
            (Some(container), None) => self.find_end(container),
            (Some(container), Some(last)) => self.go_on(&container, last, stop),
        });
        let rest = self.lines.rest();
        self.tell(rest);
        if let Err(refused) = read {
            self.complain(refused.said);
        }
    }

    fn find_end(&mut self, container: Container) -> Result<(), Refused> {
        self.lines.begin_behind(&self.output.print(&container, &["--tail=1"])?, BootInstant::now());
        self.last = Some((container, false));
        // What was logged during a trouble before this is not read.
        self.has_gap = self.trouble.is_some();
        if !self.has_gap {
            self.send(LogEntry::default());
        }
        Ok(())
    }

    /// Reads behind the last line, until the container ends.
    fn go_on(
        &mut self,
        container: &Container,
        (last, was_whole): (Container, bool),
        stop: &dyn Fn() -> bool,
    ) -> Result<(), Refused> {
        let is_same = (&container.pod, container.restarts) == (&last.pod, last.restarts);
        // A stream also ends in order when the API server shuts down.
        let was_whole = was_whole && self.trouble.is_none();
        if is_same && was_whole && !container.is_running {
            return Ok(());
        }
        if container.pod != last.pod {
            self.lines = Lines::default();
            if !was_whole {
                self.lose("the pod was replaced before its log was read to the end");
            }
        }
        let unread = if container.pod == last.pod { last.restarts + u32::from(was_whole) } else { 0 };
        // The kubelet keeps the output of only one earlier container.
        if container.restarts > unread + 1 {
            self.lose("the container was restarted several times before its log was read");
        }
        if container.restarts > unread {
            self.read_previous(container)?;
        }
        if !is_same {
            self.lines.begin_container();
        }
        self.last = Some((container.clone(), false));
        let since = self.lines.resume();
        if self.trouble.is_some() {
            // Only an answer shows that the trouble is over: the log may have no new line.
            self.output.print(container, &["--tail=0"])?;
            if self.trouble.take().is_some() && !self.has_gap {
                self.send(LogEntry::default());
            }
        }
        let Self { output, node, events, lines, .. } = self;
        let mut take = |line: Option<&str>| {
            let entries = match line {
                Some(line) => lines.take(line, BootInstant::now()),
                None => lines.rest(),
            };
            tell(events, node, entries);
        };
        let is_last_read = stop();
        let followed = if is_last_read {
            output.print(container, &[&since]).map(|rest| rest.split_inclusive('\n').map(Some).for_each(take))
        } else {
            output.follow(container, &[&since], &mut |line| {
                take(line);
                !stop()
            })
        };
        let is_empty = self.lines.overlap() == Overlap::Awaited && followed.is_ok();
        if self.lines.overlap() == Overlap::Missing || is_empty && is_last_read && container.is_running {
            self.lose(ROTATED);
        }
        // The pod's status can show a container that has ended as running, even when its log is gone.
        let followed = followed.or_else(|refused| {
            if is_same && was_whole && self.is_gone(container) { Ok(()) } else { Err(refused) }
        });
        self.last = Some((container.clone(), followed.is_ok()));
        followed
    }

    /// Reads the rest of the container that ran before this one.
    fn read_previous(&mut self, container: &Container) -> Result<(), Refused> {
        let since = self.lines.resume();
        let Ok(text) = self.output.print(container, &["--previous", &since]) else {
            // If the present container cannot be read either, a later attempt may get both.
            self.output.print(container, &["--tail=0"])?;
            self.lose("the output of the container before its restart is gone");
            return Ok(());
        };
        for line in text.split_inclusive('\n') {
            let entries = self.lines.take(line, BootInstant::now());
            self.tell(entries);
        }
        if self.lines.overlap() == Overlap::Missing {
            self.lose(ROTATED);
        }
        Ok(())
    }

    fn is_gone(&self, container: &Container) -> bool {
        self.output.container().is_ok_and(|now| now.as_ref() != Some(container))
    }

    fn lose(&mut self, why: &str) {
        self.has_gap = true;
        self.complain(why.to_owned());
    }

    fn complain(&mut self, why: String) {
        if self.trouble.as_ref() != Some(&why) {
            self.send(LogUnread::new(&why));
            self.trouble = Some(why);
        }
    }

    fn send(&self, after: impl OfKind) {
        self.events.send(Event::now(Some(&self.node), Source::Log, None, after));
    }

    fn tell(&self, entries: Vec<(BootInstant, LogEntry)>) {
        tell(&self.events, &self.node, entries);
    }
}

fn tell(events: &EventSink, node: &str, entries: Vec<(BootInstant, LogEntry)>) {
    for (at, entry) in entries {
        events.send(Event::now(Some(node), Source::Log, None, entry).seen_at(at));
    }
}
