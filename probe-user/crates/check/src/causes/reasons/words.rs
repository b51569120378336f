//! The sentences of a timeline.

use std::collections::BTreeSet;

use super::{
    Blame, Fault, Harm, HarmKind,
    cut::{Cut, FirstHit},
    faults::FaultKind,
    harms::Size,
};
use crate::causes::Run;
use netsplit_base::clock::in_seconds;
use netsplit_history::{OutageEnd, RESOLUTION, Transition, TransitionKind};
use netsplit_spec::{
    cluster::{Server, SiteChange},
    document::in_a_row,
    policy::{Action, Direction, Flows, PlannedRule, PortRange, Protocol},
    system::SystemKind,
};

pub(super) fn harm_as_a_clause(harm: &Harm<'_>) -> String {
    let size = match harm.size {
        Size::Time(time) => in_seconds(time.as_secs_f64()),
        Size::AtLeast(time) => format!("at least {}", in_seconds(time.as_secs_f64())),
        Size::Writes(1) => "1 write was".to_owned(),
        Size::Writes(count) => format!("{count} writes were"),
    };
    match harm.kind {
        HarmKind::Outage => format!("clients could not write for {size}"),
        HarmKind::PartialOutage => format!("clients at {} could not write for {size}", harm.holders.concat()),
        HarmKind::LostWrites => format!("{size} lost"),
        HarmKind::SplitBrain => format!("two nodes were writable for {size}"),
        HarmKind::TwoHolders => format!("two machines held one address for {size}"),
        HarmKind::Unreplicated => format!("writes reached no standby for {size}"),
        HarmKind::ReadOutage => format!("reads had no answer for {size}"),
        HarmKind::StaleReads => format!("reads were up to {size} old"),
    }
}

/// Lost writes have a sentence of their own, with their times.
pub(super) fn harm_began(harm: &Harm<'_>) -> Option<String> {
    let holders = in_a_row(&harm.holders, "and");
    Some(match harm.kind {
        HarmKind::Outage if harm.client.is_some_and(|client| client.had_before_a_gap(harm.time)) => {
            "netsplit saw its client again, and writes still failed.".to_owned()
        }
        HarmKind::Outage => "Writes stopped.".to_owned(),
        HarmKind::PartialOutage => format!("Writes stopped at {holders}."),
        HarmKind::LostWrites => return None,
        HarmKind::SplitBrain => format!("{holders} were writable at once."),
        HarmKind::TwoHolders => format!("{holders} held the virtual address at once."),
        HarmKind::Unreplicated => {
            format!("The writes of {} stopped reaching a standby.", harm.leader.as_ref()?)
        }
        HarmKind::ReadOutage => "Reads stopped.".to_owned(),
        HarmKind::StaleReads => {
            format!("{} began to answer reads with old data.", harm.node.as_deref().unwrap_or("The cluster"))
        }
    })
}

/// Says where the client's proxy sent the reads that failed or were stale, if that explains them.
pub(super) fn route_of_reads(run: &Run<'_>, harm: &Harm<'_>) -> Option<String> {
    let halfway = harm.time.begin + harm.time.length() / 2;
    let mut servers = run.servers_for_reads(harm.client?, halfway)?;
    match harm.kind {
        HarmKind::ReadOutage if servers.is_empty() => Some("HAProxy had no server for reads.".to_owned()),
        HarmKind::StaleReads => {
            let view = run.view(halfway);
            servers.retain(|node| {
                view.denies_streaming(node) && harm.node.as_ref().is_none_or(|own| own == node)
            });
            servers.first()?;
            Some(format!("HAProxy sent reads to {}, which did not stream.", in_a_row(servers, "and")))
        }
        _ => None,
    }
}

pub(super) fn harm_ended(harm: &Harm<'_>) -> Option<String> {
    Some(match harm.kind {
        HarmKind::Outage => "Writes came back.".to_owned(),
        HarmKind::PartialOutage => format!("Writes came back at {}.", harm.holders.concat()),
        HarmKind::LostWrites | HarmKind::StaleReads => return None,
        HarmKind::SplitBrain => "The split brain ended.".to_owned(),
        HarmKind::TwoHolders => "They no longer held the address at once.".to_owned(),
        HarmKind::Unreplicated => "A standby received those writes.".to_owned(),
        HarmKind::ReadOutage => "Reads were answered again.".to_owned(),
    })
}

pub(super) fn no_fault_fits(in_force: &[&Fault]) -> String {
    let steps: Vec<_> = in_force.iter().map(|fault| (fault.step + 1).to_string()).collect();
    match &steps[..] {
        [] => "netsplit cannot trace this to one of its faults. None was in force.".to_owned(),
        [only] => {
            format!("netsplit cannot trace this to one of its faults. That of step {only} was in force.")
        }
        _ => format!(
            "netsplit cannot trace this to one of its faults. Those of steps {} were in force.",
            in_a_row(steps, "and")
        ),
    }
}

pub(super) fn only_the_time_fits(blame: &Blame<'_>) -> String {
    let steps = in_a_row(blame.doubted.iter().map(|step| (step + 1).to_string()), "and");
    match (blame.doubted.len(), blame.faults.len()) {
        (1, 1) => "Only the time points to this fault.".to_owned(),
        (doubted, all) if doubted == all => "Only the time points to these faults.".to_owned(),
        (1, _) => format!("Only the time points to step {steps}."),
        _ => format!("Only the time points to steps {steps}."),
    }
}

pub(super) fn fault_began(run: &Run<'_>, fault: &Fault, has_several_cuts: bool) -> String {
    let step = format!("Step {}", fault.step + 1);
    if let FaultKind::Other { words, asks_for: None } = &fault.kind {
        return format!("{step} began: {}.", as_code(words));
    }
    what_was_done(run, fault, &step, &name_of_the_cut(fault, has_several_cuts)) + "."
}

/// A cut of many rules gets only its machines. Its timeline has the rest.
pub(super) fn fault_as_a_clause(run: &Run<'_>, fault: &Fault) -> String {
    const LONGEST: usize = 70;
    let clause = what_was_done(run, fault, "netsplit", "a cut");
    if fault.cut().is_some() && clause.len() > LONGEST {
        return format!("a cut began on {}", in_a_row(&fault.machines, "and"));
    }
    clause
}

/// `actor` is the subject for an action, and `cut_name` that for a cut.
fn what_was_done(run: &Run<'_>, fault: &Fault, actor: &str, cut_name: &str) -> String {
    let machines = in_a_row(&fault.machines, "and");
    let is_the_leader = fault.machines.len() == 1
        && run.leader_at(fault.from) == Some(&fault.machines[0])
        && !run.evidence.start.roles.has_peers();
    let on = if is_the_leader { format!("{machines}, the leader") } else { machines };
    let subject = if is_the_leader { format!("{on},") } else { on.clone() };
    let its = if fault.machines.len() == 1 { "its" } else { "their" };
    match &fault.kind {
        FaultKind::Cut(cut) => format!("{cut_name} {}", effect_of(run, fault, cut)),
        FaultKind::Power => format!("{subject} lost {its} power"),
        FaultKind::Restart => format!("{subject} went off"),
        FaultKind::Link => format!("{subject} lost a link"),
        FaultKind::Pause(servers) => format!("{actor} paused {} on {on}", list(servers)),
        FaultKind::Stop(servers) => format!("{actor} stopped {} on {on}", list(servers)),
        FaultKind::Kill(server) => format!("{actor} killed {server} on {on}"),
        FaultKind::Maintenance => format!("{actor} switched maintenance mode on"),
        FaultKind::Site(SiteChange::Promote, site) => format!("{actor} promoted site {site}"),
        FaultKind::Site(SiteChange::Demote, site) => format!("{actor} demoted site {site}"),
        FaultKind::Other { asks_for: Some(request), .. } => format!("{actor} asked for {request}"),
        FaultKind::Other { words, .. } => format!("{actor} ran the step {}", as_code(words)),
    }
}

pub(super) fn fault_ended(fault: &Fault, has_several_cuts: bool) -> String {
    let machines = in_a_row(&fault.machines, "and");
    match &fault.kind {
        FaultKind::Cut(_) => format!("{} ended.", name_of_the_cut(fault, has_several_cuts)),
        FaultKind::Power => format!("{machines} had power again."),
        FaultKind::Restart => format!("{machines} started again."),
        FaultKind::Link => format!("The link of {machines} came up."),
        FaultKind::Pause(servers) => format!("The pause of {} on {machines} ended.", list(servers)),
        FaultKind::Stop(servers) => format!("{} on {machines} was started again.", list(servers)),
        FaultKind::Kill(server) => format!("{server} on {machines} was started again."),
        FaultKind::Maintenance => "Maintenance mode ended.".to_owned(),
        FaultKind::Site(..) | FaultKind::Other { .. } => {
            format!("The fault of step {} ended.", fault.step + 1)
        }
    }
}

pub(super) fn step_began(what: &str) -> String {
    format!("The step {} began.", as_code(what))
}

pub(super) fn first_hit(hit: &FirstHit) -> String {
    let place = hit.port.map_or_else(|| hit.to.clone(), |port| format!("{}:{port}", hit.to));
    if hit.at.since(hit.earliest) > RESOLUTION {
        return format!("{} had run into the cut by about this time, at {place}.", hit.from);
    }
    format!("{} first ran into the cut, at {place}.", hit.from)
}

pub(super) fn change_of_role(run: &Run<'_>, change: &Transition) -> Option<String> {
    let (node, to) = (&change.subject, change.to.as_deref()?);
    Some(match change.what {
        _ if change.is_among_peers() => format!("The application moved to {to}."),
        TransitionKind::LeaderElected | TransitionKind::LeaderMoved if !was_promoted(run, change) => {
            format!("{to} took the leader key.")
        }
        TransitionKind::LeaderElected | TransitionKind::LeaderMoved => format!("{to} took over."),
        TransitionKind::AddressTaken => format!("{node} took the virtual address {to}."),
        TransitionKind::StreamingBegins => format!("{node} began to stream from {to}."),
        _ => return None,
    })
}

/// Under Patroni, a node can get the leader key and still not become writable.
fn was_promoted(run: &Run<'_>, election: &Transition) -> bool {
    if run.environment.kind() != SystemKind::Patroni {
        return true;
    }
    let later = run.evidence.transitions.iter().filter(|change| change.at + RESOLUTION > election.at);
    let mut of_its_lead = later.take_while(|change| {
        change.at <= election.at
            || !matches!(change.what, TransitionKind::LeaderLost | TransitionKind::LeaderMoved)
    });
    of_its_lead.any(|change| {
        change.what == TransitionKind::PostgresWritable && Some(&change.subject) == election.to.as_ref()
    })
}

fn list(servers: &[Server]) -> String {
    in_a_row(servers.iter().map(Server::to_string), "and")
}

fn as_code(step: &str) -> String {
    format!("`{}`", OutageEnd::step_in_short(step))
}

fn name_of_the_cut(fault: &Fault, has_several_cuts: bool) -> String {
    if has_several_cuts { format!("The cut of step {}", fault.step + 1) } else { "The cut".to_owned() }
}

/// Says what a cut does, such as `closed port 4568 (ist) of n3`.
fn effect_of(run: &Run<'_>, fault: &Fault, cut: &Cut) -> String {
    let hosts = &run.history.layout.hosts;
    let is_isolated = |one: &&String| {
        hosts.len() > 2 && hosts.iter().all(|other| other.name == **one || cut.severs(one, &other.name))
    };
    let isolated: Vec<_> = hosts.iter().map(|host| &host.name).filter(is_isolated).collect();
    if !isolated.is_empty() {
        return format!("isolated {}", in_a_row(isolated, "and"));
    }
    let mut effects = Vec::<(String, BTreeSet<&str>)>::new();
    for (machine, rule) in &cut.rules {
        let effect = effect_of_a_rule(cut, machine, rule);
        match effects.iter_mut().find(|(known, _)| *known == effect) {
            Some((_, machines)) => drop(machines.insert(machine)),
            None => effects.push((effect, BTreeSet::from([machine.as_str()]))),
        }
    }
    if effects.is_empty() || effects.len() > 3 {
        return format!("began on {}", in_a_row(&fault.machines, "and"));
    }
    in_a_row(
        effects
            .iter()
            .map(|(effect, machines)| format!("{effect} {}", in_a_row(machines.iter().copied(), "and"))),
        "and",
    )
}

/// Returns words that the rule's machine follows.
fn effect_of_a_rule(cut: &Cut, machine: &str, rule: &PlannedRule) -> String {
    let verb = match rule.action {
        Action::Delay => "delayed",
        Action::Throttle => "throttled",
        action if action.stops() && (rule.narrowing.is_open() || rule.narrowing.pulls_cable()) => "blocked",
        _ => "hindered",
    };
    let (own, of_peers) = (ports(cut, &rule.ports), ports(cut, &rule.peer_ports));
    let mut peers = BTreeSet::new();
    for link in &cut.links {
        if link.from == machine || link.to == machine {
            peers.insert(if link.from == machine { &link.to } else { &link.from });
        }
    }
    let traffic = match rule.protocol {
        Protocol::Tcp => "TCP",
        Protocol::Udp => "UDP",
        Protocol::Icmp => "ICMP",
        Protocol::Other => "traffic other than TCP, UDP and ICMP",
        Protocol::Any => "traffic",
    };
    // The links are those of all rules together.
    let are_its_own =
        cut.rules.iter().all(|(own, other)| own != machine || other.peers == rule.peers) && !peers.is_empty();
    let peers = if are_its_own { in_a_row(peers, "and") } else { "some addresses".to_owned() };
    let verb =
        if rule.flows == Flows::New && verb == "blocked" { "blocked, for new connections," } else { verb };
    let way = match rule.direction {
        Direction::In => "to",
        Direction::Out => "from",
        Direction::Both => "to and from",
    };
    match (own, of_peers, rule.peers.is_empty()) {
        (Some(own), _, true) => format!("{verb} {own} of"),
        (Some(own), _, false) => format!("{verb} traffic with {peers} at {own} of"),
        (None, Some(port), true) => format!("{verb} traffic to {port} from"),
        (None, Some(port), false) => format!("{verb} traffic to {port} of {peers} from"),
        (None, None, true) => format!("{verb} {traffic} {way}"),
        (None, None, false) => match rule.direction {
            Direction::In => format!("{verb} {traffic} from {peers} to"),
            Direction::Out => format!("{verb} {traffic} to {peers} from"),
            Direction::Both => format!("{verb} {traffic} with {peers} on"),
        },
    }
}

/// Names the ports of a rule, each with the name that the policy has for it. Returns `None` if the list is empty, or only spares some.
fn ports(cut: &Cut, ranges: &[PortRange]) -> Option<String> {
    if ranges.is_empty() || ranges.iter().any(|range| range.may_be_of_clients()) {
        return None;
    }
    let each = ranges.iter().map(|range| {
        let entry = cut.entries.iter().find(|entry| entry.ports == [*range]);
        match entry.filter(|entry| entry.written.starts_with(char::is_alphabetic)) {
            Some(entry) => format!("{range} ({})", entry.written),
            None => range.to_string(),
        }
    });
    let noun = if matches!(ranges, [only] if only.first == only.last) { "port" } else { "ports" };
    Some(format!("{noun} {}", in_a_row(each, "and")))
}
