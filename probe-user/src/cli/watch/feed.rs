//! The input of `watch`: the observers, the cuts on each host, and whether the cluster is still the same.

use std::{
    path::PathBuf,
    sync::mpsc::{self, Receiver, SyncSender},
    thread,
    time::{Duration, Instant},
};

use jiff::ZonedDateTime;
use miette::IntoDiagnostic;

use super::{
    findings::{Finding, Memory},
    hosts::{self, HostReport, PERIOD},
    silence::SilentHosts,
};
use crate::{
    agents::{agent_here, check_whereabouts, namespace_of, reachable, this_machine},
    cli::{cluster::partly_located, output::say, run::refuse_harm_to_dependents},
    error::HostCannot,
};
use netsplit_base::{clock::BootInstant, errors::in_a_line};
use netsplit_fleet::kubernetes::{ApiWatch, PodLogs, SeenAddresses};
use netsplit_history::Transition;
use netsplit_protocol::{
    agent::{Agent, NamespaceId, RefusalReason, Refused, Request, TO_THE_END, Watching},
    events::{Event, EventSink, Source, Trouble},
};
use netsplit_report::screen::{ClusterState, Now};
use netsplit_run::runner::OutputFilter;
use netsplit_spec::cluster::{Inventory, Node, Observer, PodAddresses, Target};

/// How long the end of a watch waits for what is undecided, such as a standby that has not moved yet, or the next write.
const LAST_LOOK: Duration = Duration::from_secs(4);
const GLANCE: Duration = Duration::from_millis(100);

/// The cluster's state, which [`Feed::take_in`] updates.
pub(super) struct Feed {
    pub(super) seen: ClusterState,
    events: Receiver<Event>,
    /// The state of each host, this machine included.
    hosts: Receiver<HostReport>,
    silent: SilentHosts,
    filter: OutputFilter,
    /// Whether the hosts' answers are shown. Otherwise they only say that a host runs.
    shows_counters: bool,
    /// `None` in a recording, whose runner has the observers.
    observers: Option<Observers>,
}

/// The observers on this machine.
struct Observers {
    file: PathBuf,
    writes: bool,
    /// The agent of this machine, while it watches.
    watch: Option<Box<dyn Agent>>,
    _kubernetes: ApiWatch,
    /// The network namespace of the observers.
    namespace: Option<NamespaceId>,
    namespace_due: Instant,
    sink: EventSink,
    /// The addresses of the pods, and those that the agent of this machine has.
    addresses: (SeenAddresses, PodAddresses),
    _logs: PodLogs,
    memory: Memory,
}

impl Feed {
    /// Reads the inventory and starts the observers.
    pub(super) fn begin(file: PathBuf, writes: bool) -> miette::Result<Self> {
        let inventory = watched(Inventory::load(&file)?, writes)?;
        if writes {
            let (agent, _unreachable) = reachable(&inventory);
            refuse_harm_to_dependents(&inventory, &*agent)?;
        }
        let (sender, events) = mpsc::channel();
        let (addresses, sink) = SeenAddresses::of(&inventory, EventSink::new(sender));
        let watch = watch(&inventory, &sink, writes).map_err(cannot)?;
        let (reports, hosts) = mpsc::sync_channel(inventory.machines().len());
        let missing = hosts::watch(&inventory, &addresses, &sink, writes, &reports).map_err(cannot)?;
        if inventory.machines().iter().any(|machine| machine.transport.is_here()) {
            read_cuts_here(reports).into_diagnostic()?;
        }
        if !missing.is_empty() {
            let missing: Vec<_> = missing.iter().map(|refused| in_a_line(refused)).collect();
            let words = format!("not seen from inside: {}", missing.join("; "));
            say(&words);
            // The screen covers what was said before.
            sink.send(Event::now(None, Source::Agent, None, Trouble(words)));
        }
        let observers = Observers {
            namespace: namespace_of(inventory.observed_from()),
            namespace_due: Instant::now() + PERIOD,
            watch: Some(watch),
            _kubernetes: ApiWatch::begin(&inventory, &sink),
            addresses: (addresses, PodAddresses::of(&inventory)),
            _logs: PodLogs::follow(&inventory, &sink),
            memory: Memory::default(),
            file,
            writes,
            sink,
        };
        Ok(Self {
            seen: ClusterState::new(&inventory, writes, BootInstant::now()),
            events,
            hosts,
            silent: SilentHosts::new(&inventory),
            filter: OutputFilter::of_a_view(&inventory),
            shows_counters: true,
            observers: Some(observers),
        })
    }

    /// Takes the events of a recording. Only a screen `shows_counters` of the cuts.
    pub(super) fn of_a_recording(
        cluster: &Inventory,
        writes: bool,
        events: Receiver<Event>,
        shows_counters: bool,
    ) -> miette::Result<Self> {
        let (reports, hosts) = mpsc::sync_channel(cluster.machines().len());
        hosts::read_cuts(cluster, &reports);
        if shows_counters && cluster.machines().iter().any(|machine| machine.transport.is_here()) {
            read_cuts_here(reports).into_diagnostic()?;
        }
        Ok(Self {
            seen: ClusterState::new(cluster, writes, BootInstant::now()),
            events,
            hosts,
            silent: SilentHosts::new(cluster),
            filter: OutputFilter::of_a_view(cluster),
            shows_counters,
            observers: None,
        })
    }

    /// Processes everything that has arrived since the last call, and returns the changes.
    pub(super) fn take_in(&mut self, now: &Now) -> Vec<Transition> {
        if let Some(observers) = &mut self.observers {
            observers.follow(&mut self.seen, now);
        }
        let secrets = netsplit_spec::secrets::KNOWN.now();
        for event in self.events.try_iter().flat_map(|event| self.filter.kept(event)) {
            self.silent.take(event.masked(&secrets), now.boot);
        }
        for HostReport { host, cuts, observes } in self.hosts.try_iter() {
            if cuts.is_ok() {
                self.silent.hear(&host, now.boot);
            }
            let cuts = cuts.map_err(|refused| in_a_line(&refused));
            if let Some(answers) = observes {
                let why = cuts.as_ref().err().filter(|_| !answers);
                self.seen.unseen_from_outside(now.boot, why.cloned());
            }
            if self.shows_counters {
                self.seen.take_cuts(now, &host, cuts);
            }
        }
        let events = self.silent.events(now.boot);
        for event in &events {
            self.seen.take(event);
        }
        let changes = self.seen.changed(now.boot);
        if let Some(observers) = &mut self.observers {
            observers.memory.take(events, &changes, now.boot);
        }
        changes
    }

    /// Ends the watch, and returns what speaks against exit code 0. A recording has its own verdict, so its feed returns nothing.
    pub(super) fn findings(mut self) -> Vec<Finding> {
        let began = Instant::now();
        loop {
            let now = now();
            self.take_in(&now);
            let Some(Observers { memory, writes, .. }) = &self.observers else { return Vec::new() };
            let cluster = self.seen.cluster();
            let mut findings = match self.seen.why_out_of_date() {
                Some(why) => vec![Finding::Unseen(why.to_owned())],
                None => memory.at_the_end(cluster, *writes, now.boot),
            };
            let is_unhealthy = findings.iter().any(|finding| matches!(finding, Finding::NotHealthy(_)));
            let is_decided = findings.is_empty() || is_unhealthy && !writes;
            if !self.seen.is_first_look(now.boot) && (is_decided || began.elapsed() >= LAST_LOOK) {
                findings.extend(memory.on_the_way(cluster, *writes, now.boot));
                return findings;
            }
            thread::sleep(GLANCE);
        }
    }
}

impl Observers {
    /// Follows a cluster whose namespaces or addresses change.
    fn follow(&mut self, seen: &mut ClusterState, now: &Now) {
        // A host keeps its network namespace.
        if seen.cluster().observed_from().is_here() && Instant::now() >= self.namespace_due {
            self.namespace_due = Instant::now() + PERIOD;
            self.follow_the_namespace(seen, now);
        }
        if let Some(agent) = &self.watch {
            let (seen, known) = &mut self.addresses;
            seen.tell(&**agent, known, TO_THE_END);
        }
    }

    /// Restarts the observers if their network namespace has changed. An observer stays in the namespace that it has entered. So
    /// the observers must leave it when a lab goes, and start again when a lab with the same name comes. If the observers' container
    /// stops, they start again beside another node.
    fn follow_the_namespace(&mut self, seen: &mut ClusterState, now: &Now) {
        let there = namespace_of(seen.cluster().observed_from());
        if self.watch.is_some() && there == self.namespace {
            return;
        }
        self.watch = None;
        seen.place_is_gone(now.boot);
        // The inventory is written before a lab is complete; the observers report the rest.
        let begun = Inventory::load(&self.file).ok().map(with_observer).and_then(|inventory| {
            let inventory = inventory.with_addresses(&self.addresses.1);
            let namespace = namespace_of(inventory.observed_from())?;
            let watch = watch(&inventory, &self.sink, self.writes).ok()?;
            Some((inventory, namespace, watch))
        });
        if let Some((inventory, namespace, watch)) = begun {
            self.namespace = Some(namespace);
            seen.begin_again(&inventory);
            self.watch = Some(watch);
        }
    }
}

/// Returns the cluster as it is today. Fails if it cannot be watched so.
pub(super) fn watched(inventory: Inventory, writes: bool) -> miette::Result<Inventory> {
    let inventory = partly_located(&with_observer(inventory))?;
    check_whereabouts(inventory.machines())?;
    if writes && let Some(why) = inventory.why_no_client() {
        let is_standby = inventory.patroni.standby_cluster.is_some();
        let promoted = if is_standby { "; after a promotion, run `netsplit discover` again" } else { "" };
        miette::bail!(
            help = format!("leave out `--writes`{promoted}"),
            "netsplit's client does not write to `{}`: {why}",
            inventory.name()
        );
    }
    Ok(inventory)
}

/// If the inventory leaves open where the outside view is taken from, chooses a node on this machine that has a network: a
/// stopped container has none.
fn with_observer(mut inventory: Inventory) -> Inventory {
    let is_open = inventory.observer.is_none() && inventory.observed_from().is_here();
    let has_network = |node: &&Node| node.transport.is_here() && namespace_of(&node.transport).is_some();
    if is_open && let Some(node) = inventory.nodes.iter().rfind(has_network) {
        inventory.observer = Some(Observer { transport: node.transport.clone() });
    }
    inventory
}

pub(super) fn now() -> Now {
    Now { boot: BootInstant::now(), wall: ZonedDateTime::now() }
}

/// Returns the agent of this machine. Its observers run until it is dropped.
fn watch(cluster: &Inventory, events: &EventSink, writes: bool) -> Result<Box<dyn Agent>, Refused> {
    let agent: Box<dyn Agent> = Box::new(agent_here(cluster, events));
    agent.call::<()>(Request::Watch(Watching::Live { writes }), TO_THE_END)?;
    Ok(agent)
}

/// Reads the cuts on this machine periodically until the receiver is dropped. This has its own thread, because an answer can take long.
fn read_cuts_here(reports: SyncSender<HostReport>) -> std::io::Result<()> {
    let read = move || {
        let agent = this_machine();
        let cuts = || agent.call(Request::Status, TO_THE_END);
        while reports.send(HostReport { host: Target::Local, cuts: cuts(), observes: None }).is_ok() {
            thread::sleep(PERIOD);
        }
    };
    thread::Builder::new().name("netsplit-cuts".to_owned()).spawn(read).map(drop)
}

fn cannot(error: Refused) -> miette::Report {
    let help = "see that the cluster is up (`netsplit lab status`), and that netsplit runs as root where the inventory \
                names a network namespace";
    let help = (error.reason == RefusalReason::Namespace).then(|| help.to_owned());
    HostCannot::new(error, help).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_spec::cluster::Timings;

    #[test]
    fn the_outside_view_is_not_taken_from_a_stopped_container() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("inventory.toml");
        let target = |name: &str| name.parse::<Target>().unwrap();
        let gone = "netns:there-is-none-of-this-name";
        for (named, places, expected) in [
            (None, ["local", gone], "local"),
            (None, [gone, "local"], "local"),
            (Some(gone), ["local", "local"], gone),
            (None, ["local", "ssh:db2"], "ssh:db2"),
        ] {
            let nodes = [("pg1", places[0], 1), ("pg2", places[1], 2)]
                .map(|(name, place, last)| Node::new(name, target(place), [10, 0, 0, last].into()));
            let observer = named.map(|place| Observer { transport: target(place) });
            let inventory = Inventory { observer, ..Inventory::new("main", Timings::DEFAULT, nodes.into()) };
            inventory.save(&file).unwrap();
            assert_eq!(
                Inventory::load(&file).map(with_observer).unwrap().observed_from(),
                &target(expected),
                "{named:?} {places:?}"
            );
        }
    }
}
