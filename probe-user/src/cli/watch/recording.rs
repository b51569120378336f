//! `watch --out`: the runner records in one thread, and the live view shows its events in another.

use std::{
    path::Path,
    sync::{
        atomic::{AtomicBool, Ordering},
        mpsc::{self, Sender},
    },
    thread,
};

use jiff::ZonedDateTime;

use super::{
    Args, View,
    feed::{Feed, watched},
    lines::Format,
};
use crate::{
    agents::{GUESS, agent_here, hosts_of, refused},
    cli::{
        ExitCode,
        output::{say, say_painted},
        run::{exit_code, name_reports, print_closing, refuse_harm_to_dependents},
    },
    pool::write_reports,
};
use netsplit_base::{clock::BootInstant, errors::in_a_line, threads::at_once};
use netsplit_fleet::{Fleet, FleetMember};
use netsplit_protocol::{
    agent::{Agent, RefusalReason, Refused, Request, TO_THE_END},
    events::{Event, EventSink, Recording, Source, Trouble},
};
use netsplit_report::closing;
use netsplit_run::{
    folder::ResultKind,
    runner::{Cluster, Connect, Cutting, Logs, RunListener, RunNotice, run},
};
use netsplit_scenario::{PreparedScenario, Scenario};
use netsplit_spec::{
    cluster::{Inventory, Node, Observer, Target},
    policy::Roles,
};

/// Records until the view ends, and returns the exit code.
pub(super) fn record(
    args: &Args,
    file: &Path,
    directory: &Path,
    view: &mut View,
    verbose: bool,
) -> miette::Result<ExitCode> {
    ResultKind::Run.refuse_taken(directory)?;
    let inventory = Inventory::load(file)?;
    let logs = args.logs.choice();
    let logs = if crate::pool::standing_lab(&inventory).is_some() { logs.in_a_lab() } else { logs };
    let inventory = &prepared(watched(inventory, args.writes)?, args.writes)?;
    let (shown, events) = mpsc::channel();
    let recording = Recording { writes: args.writes, utc_offset_s: ZonedDateTime::now().offset().seconds() };
    let connect = Connector { shown, recording, logs };
    let scenario = PreparedScenario::new(Scenario::of_a_recording(), directory)?;
    let (is_over, interrupt) = (AtomicBool::new(false), view.interrupt.clone());
    let (begins, has_begun) = mpsc::channel();
    let (result, viewed) = thread::scope(|scope| {
        let recorder = scope.spawn(|| {
            let cluster = Cluster { inventory, connect: &connect, cutting: &Cutting::default() };
            let stop = || is_over.load(Ordering::Relaxed) || interrupt.came();
            run(&scenario, &cluster, directory, write_reports, &stop, &mut Beginning(begins))
        });
        let viewed = has_begun.recv().ok().map(|()| {
            say(&format!("recording into {}", directory.display()));
            let mut feed = Feed::of_a_recording(inventory, args.writes, events, view.is_a_screen())?;
            view.show(&mut feed, &|| recorder.is_finished())
        });
        is_over.store(true, Ordering::Relaxed);
        if args.writes && viewed.is_some() {
            say("reading the rows back");
        }
        (recorder.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)), viewed)
    });
    let result = result?;
    match args.format {
        Format::Table => print_closing(&result, directory, verbose)?,
        Format::Json => say_painted(|paint| closing(&result, paint)),
    }
    name_reports(directory);
    viewed.transpose()?;
    Ok(exit_code(&result))
}

/// Tries the hosts, and returns the inventory of the recording. Unless that says otherwise, a standby that answers takes the outside view.
fn prepared(mut inventory: Inventory, writes: bool) -> miette::Result<Inventory> {
    if !writes {
        inventory.leave_out_client();
    }
    let (mut agent, away) = answering(&inventory).map_err(refused)?;
    let is_there = |node: &&Node| away.iter().all(|(host, _)| *host != node.transport);
    if inventory.observer.is_none() {
        let leader = agent.call::<Roles>(Request::Roles, TO_THE_END).ok().and_then(|roles| roles.leader);
        let best =
            inventory.nodes.iter().filter(is_there).max_by_key(|node| Some(&node.name) != leader.as_ref());
        let transport = best.map_or(inventory.observed_from(), |node| &node.transport).clone();
        let has_moved = transport != *inventory.observed_from();
        inventory.observer = Some(Observer { transport });
        if has_moved && writes {
            agent = answering(&inventory).map_err(refused)?.0;
        }
    }
    for (host, why) in away {
        if [inventory.observed_from(), inventory.written_from()].contains(&&host) {
            return Err(refused(why));
        }
        say(&format!("not seen from inside until it answers: {}", in_a_line(&why)));
    }
    if writes {
        refuse_harm_to_dependents(&inventory, &*agent)?;
    }
    Ok(inventory)
}

/// The hosts that do not answer, each with the reason.
type Away = Vec<(Target, Refused)>;

fn answering(cluster: &Inventory) -> Result<(Box<dyn Agent>, Away), Refused> {
    let (members, away) = members(cluster, &EventSink::discard())?;
    Ok((Box::new(Fleet::new(members, Some(cluster), EventSink::discard())), away))
}

/// Connects to the hosts that answer. Fails if the inventory is wrong.
fn members(cluster: &Inventory, events: &EventSink) -> Result<(Vec<FleetMember>, Away), Refused> {
    let (mut members, mut away) = (vec![FleetMember::here(agent_here(cluster, events))], Away::new());
    for (connected, host) in at_once(hosts_of(cluster), |host| (member(&host, cluster, events), host)) {
        match connected {
            Ok(member) => members.push(member),
            Err(why) if why.reason == RefusalReason::Host => away.push((host, why)),
            Err(wrong) => return Err(wrong),
        }
    }
    Ok((members, away))
}

fn member(host: &Target, cluster: &Inventory, events: &EventSink) -> Result<FleetMember, Refused> {
    FleetMember::connect(host, Some(cluster.as_seen_elsewhere()), true, events.clone(), Some(GUESS))
}

struct Connector {
    /// The live view's copy of the events.
    shown: Sender<Event>,
    recording: Recording,
    logs: Logs,
}

impl Connect for Connector {
    fn connect(&self, cluster: &Inventory, events: EventSink) -> Result<Box<dyn Agent>, Refused> {
        let (recorded, shown) = (events, self.shown.clone());
        let events = EventSink::to(move |event| {
            let _ = shown.send(event.clone());
            recorded.send(event);
        });
        if hosts_of(cluster).is_empty() {
            return Ok(Box::new(agent_here(cluster, &events)));
        }
        let (mut members, away) = members(cluster, &events)?;
        for (host, why) in away {
            events.send(Event::now(None, Source::Agent, None, Trouble(in_a_line(&why))));
            let (cluster, events) = (cluster.clone(), events.clone());
            members.push(FleetMember::awaited(host.clone(), why, move || member(&host, &cluster, &events)));
        }
        Ok(Box::new(Fleet::new(members, Some(cluster), events)))
    }

    fn logs(&self) -> Logs {
        self.logs
    }

    fn recording(&self) -> Option<Recording> {
        Some(self.recording.clone())
    }
}

/// Says when the recording has begun.
struct Beginning(Sender<()>);

impl RunListener for Beginning {
    fn notice(&mut self, _: RunNotice<'_>) {}

    fn zero(&mut self, _: BootInstant) {
        let _ = self.0.send(());
    }

    fn shows_changes(&self) -> bool {
        false
    }
}
