//! Watches what Kubernetes says of the cluster's pods and Services, and sends the changes as events.
//!
//! The pods of a namespace have one thread and one `kubectl get --watch`, and so has each Service. When kubectl ends, the thread lists the
//! objects again, and starts another one.

mod subject;

use std::{
    io::{self, BufReader, Read},
    os::unix::process::CommandExt,
    process::{Child, Stdio},
    sync::{
        Arc, Mutex,
        mpsc::{self, Receiver, RecvTimeoutError},
    },
    thread,
    time::{Duration, Instant},
};

use rustix::process::{Pid, Signal, kill_process_group, set_parent_process_death_signal};
use serde::Deserialize;
use serde_json::Value;

use super::kubectl::is_forbidden;
use netsplit_base::{
    clock::{BootInstant, wait_until},
    threads::lock,
};
use netsplit_protocol::{
    agent::{RefusalReason, Refused},
    events::{Event, EventSink},
};
use netsplit_spec::cluster::Inventory;
use subject::Subject;

/// How long the API server may take to answer a question.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(8);

/// A watch is silent if nothing changes, and also if the API server hangs. After this time, a question tells the two apart.
const SILENCE: Duration = Duration::from_secs(10);

/// The shortest time between the beginnings of two watches.
const PAUSE: Duration = Duration::from_secs(2);

/// The same after the user was allowed to list the objects, but not to watch them.
const LONG_PAUSE: Duration = Duration::from_secs(30);

/// How often a wait looks whether the watch has ended.
const GLANCE: Duration = Duration::from_millis(200);

/// The receiver of the events, until the watch ends.
type Gate = Arc<Mutex<Option<EventSink>>>;

/// A watch of a cluster's pods and Services. No event comes after it is dropped.
pub struct ApiWatch(Gate);

impl ApiWatch {
    /// Begins to watch, and returns at once. Does nothing if the cluster has no pods.
    pub fn begin(cluster: &Inventory, events: &EventSink) -> Self {
        let gate = Arc::new(Mutex::new(Some(events.clone())));
        for subject in Subject::all(cluster) {
            let watcher = Watcher { subject, gate: Arc::clone(&gate), answered: BootInstant::now() };
            thread::spawn(move || watcher.run());
        }
        Self(gate)
    }
}

impl Drop for ApiWatch {
    fn drop(&mut self) {
        *lock(&self.0) = None;
    }
}

/// One change, as `--output-watch-events` prints it.
#[derive(Deserialize)]
struct Notice {
    #[serde(rename = "type")]
    kind: String,
    object: Value,
}

/// The thread of one subject.
struct Watcher {
    subject: Subject,
    gate: Gate,
    /// The last moment at which the API server is known to have answered.
    answered: BootInstant,
}

impl Watcher {
    fn run(mut self) {
        while self.is_wanted() {
            let (began, mut pause) = (Instant::now(), PAUSE);
            let watched = self.list().and_then(|()| {
                self.follow().inspect_err(|refused| {
                    if is_forbidden(&refused.said) {
                        pause = LONG_PAUSE;
                    }
                })
            });
            if let Err(refused) = watched {
                let events = self.subject.lose(&refused.said);
                self.send(events, self.answered);
            }
            wait_until(pause.saturating_sub(began.elapsed()), GLANCE, || !self.is_wanted());
        }
    }

    fn is_wanted(&self) -> bool {
        lock(&self.gate).is_some()
    }

    fn send(&self, events: Vec<Event>, at: BootInstant) {
        if let Some(sink) = &*lock(&self.gate) {
            for event in events {
                sink.send(event.seen_at(at));
            }
        }
    }

    fn list(&mut self) -> Result<(), Refused> {
        let Subject { kubectl, resource, selector, .. } = &self.subject;
        let list: Option<Value> = kubectl.get_within(REQUEST_TIMEOUT, &[resource, selector])?;
        let objects = list.and_then(|list| list["items"].as_array().cloned()).unwrap_or_default();
        // A wrong name must not look like a Service that leads nowhere.
        if let Some(name) = self.subject.service().filter(|_| objects.is_empty()) {
            kubectl.run_within(REQUEST_TIMEOUT, &["get", "--output=name", "--", "service", name], "")?;
        }
        self.answered = BootInstant::now();
        let events = self.subject.replace(objects);
        self.send(events, self.answered);
        Ok(())
    }

    /// Sends the changes until kubectl ends. The next list shows whether the API server is gone.
    fn follow(&mut self) -> Result<(), Refused> {
        let mut kubectl = self
            .spawn()
            .map_err(|error| Refused::of(RefusalReason::Host, format!("kubectl cannot be run: {error}")))?;
        let (output, errors) = (kubectl.stdout.take(), kubectl.stderr.take());
        let (sender, notices) = mpsc::channel();
        thread::spawn(move || {
            let all = serde_json::Deserializer::from_reader(BufReader::new(output?)).into_iter::<Notice>();
            all.map_while(Result::ok).try_for_each(|notice| sender.send((BootInstant::now(), notice))).ok()
        });
        let (sender, complaint) = mpsc::channel();
        thread::spawn(move || {
            let mut text = String::new();
            errors?.read_to_string(&mut text).ok()?;
            sender.send(text).ok()
        });
        let followed = self.take(&notices);
        // It may have ended already. A wrapper script has the real kubectl in its group.
        let _ = kill_process_group(Pid::from_child(&kubectl), Signal::KILL);
        let _ = kubectl.wait();
        match complaint.recv_timeout(GLANCE) {
            Ok(complaint) if is_forbidden(&complaint) => Err(self.subject.kubectl.refusal(&complaint)),
            _ => followed,
        }
    }

    /// Starts a kubectl that ends with this thread, also if netsplit is killed.
    fn spawn(&self) -> io::Result<Child> {
        let Subject { kubectl, resource, selector, .. } = &self.subject;
        let watch = ["get", resource, selector, "--watch", "--output-watch-events", "--output=json"];
        let mut command = kubectl.command(&watch);
        command.process_group(0).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        // SAFETY: between fork and exec this makes one system call, and allocates nothing.
        unsafe { command.pre_exec(|| Ok(set_parent_process_death_signal(Some(Signal::KILL))?)) };
        command.spawn()
    }

    fn take(&mut self, notices: &Receiver<(BootInstant, Notice)>) -> Result<(), Refused> {
        while self.is_wanted() {
            match notices.recv_timeout(GLANCE) {
                Ok((_, Notice { kind, .. })) if kind == "ERROR" => break,
                Ok((at, Notice { kind, mut object })) => {
                    self.subject.explain_restart(&mut object, |uid| {
                        let selector = format!("--field-selector=reason=Killing,involvedObject.uid={uid}");
                        // Without the right to list events, the restart has no known cause.
                        let list =
                            self.subject.kubectl.get_within::<Value>(REQUEST_TIMEOUT, &["events", &selector]);
                        list.ok()
                            .flatten()
                            .and_then(|list| list["items"].as_array().cloned())
                            .unwrap_or_default()
                    });
                    self.answered = self.answered.max(at);
                    let events = self.subject.change(object, kind == "DELETED");
                    self.send(events, at);
                }
                Err(RecvTimeoutError::Disconnected) => {
                    self.answered = BootInstant::now();
                    break;
                }
                Err(RecvTimeoutError::Timeout) if BootInstant::now().since(self.answered) > SILENCE => {
                    // The answer is an empty list.
                    let question = ["get", self.subject.resource, "--field-selector=metadata.name=-"];
                    self.subject.kubectl.run_within(REQUEST_TIMEOUT, &question, "")?;
                    self.answered = BootInstant::now();
                }
                Err(RecvTimeoutError::Timeout) => {}
            }
        }
        Ok(())
    }
}
