//! What a run has not checked, although a reader could take its PASS for that. Each entry stands only in the runs to which it can apply.

mod entry;

pub(super) use entry::NotChecked;

use std::collections::BTreeSet;

use super::{findings::Findings, recorded::RecordedRun};
use netsplit_history::{Accepted, View, WRITE_PAUSE, outside_standbys};
use netsplit_protocol::events::{
    AppPlan, AppRounds, CutLinks, EtcdState, Event, FaultEnded, HeldAddresses, Hosts, InSite, LastingFault,
    OfKind, PathUse, PoolerState, ProxyView, ServerState, StoreMember,
};
use netsplit_spec::{
    cluster::{Host, HostRuns, Target},
    system::SystemKind,
};

const PGBOUNCER_PORT: &str = "6432";

pub(super) fn of_run(run: &RecordedRun<'_>, findings: &Findings) -> Vec<NotChecked> {
    let Some(environment) = run.environment else { return Vec::new() };
    let mut all = Vec::new();
    if run.recording.is_some() {
        all.push(NotChecked::FaultStillInForce);
    }
    // On a lab, the agent sees each machine, and warns of any NAT.
    if environment.lab.is_none() && !run.rules.is_empty() {
        all.push(NotChecked::WayAroundElsewhere);
    }
    all.extend(unwatched_servers(run, findings));
    all.extend(of_applications(run));
    if environment.kind().profile().is_probed_by_writes {
        all.extend(of_commands(run, findings));
    } else {
        all.extend(list_of_hosts(findings));
    }
    all.extend(short_partial_outage(findings));
    all.extend(disk_cache(run, findings));
    all
}

fn hosts<'r>(run: &RecordedRun<'r>) -> &'r [Host] {
    run.ordered.iter().find_map(|event| event.after::<Hosts>()).map_or(&[], |all| &all.hosts)
}

fn unwatched_servers(run: &RecordedRun<'_>, findings: &Findings) -> Vec<NotChecked> {
    let mut all = Vec::new();
    let has_patroni = run.environment.is_some_and(|environment| environment.kind() == SystemKind::Patroni);
    let works = |event: &Event| matches!(in_any_site(event), Some(StoreMember::Follows | StoreMember::Leads));
    if has_patroni && count_members(run) > seen_machines(run, works).max(1) {
        let is_etcd = run.ordered.iter().any(|event| in_any_site::<EtcdState>(event).is_some());
        all.push(if is_etcd { NotChecked::MembersOfEtcd } else { NotChecked::MembersOfOtherStore });
    }
    let is_proxy = |event: &Event| in_any_site::<Option<ProxyView>>(event).is_some_and(Option::is_some);
    if count_proxies(run) > seen_machines(run, is_proxy).max(1) {
        all.push(NotChecked::Proxies);
    }
    let holds_an_address = |event: &Event| {
        event.after::<Option<HeldAddresses>>().is_some_and(|held| held.iter().any(|held| !held.0.is_empty()))
    };
    if seen_machines(run, holds_an_address) > 0 {
        all.push(NotChecked::NextHolderOfTheAddress);
    }
    all.extend(unwatched_poolers(run, findings));
    // A primary lists a standby for up to a minute after its end.
    let names: Vec<_> = outside_standbys(&run.ordered).into_iter().collect();
    if !names.is_empty() {
        all.push(NotChecked::OutsideStandbys { names });
    }
    all
}

/// Returns the new state of an event, also of one that the observers of a site have sent.
fn in_any_site<T: OfKind>(event: &Event) -> Option<&T> {
    event.after().or_else(|| event.after::<InSite>()?.after())
}

/// Counts the machines that have such an event.
fn seen_machines(run: &RecordedRun<'_>, is_meant: impl Fn(&Event) -> bool) -> usize {
    let events = run.ordered.iter().filter(|event| is_meant(event));
    events.filter_map(|event| event.node.as_ref()).collect::<BTreeSet<_>>().len()
}

/// Counts the members of the DCS. Nodes on one host share a member, unless the observer has asked one at the address of each.
fn count_members(run: &RecordedRun<'_>) -> usize {
    let machines: Vec<_> =
        hosts(run).iter().filter(|host| host.with_etcd || host.runs == HostRuns::Etcd).collect();
    let targets: BTreeSet<_> = machines.iter().map(|host| &host.target).collect();
    let asked = seen_machines(run, |event| in_any_site::<StoreMember>(event).is_some());
    asked.clamp(targets.len(), machines.len())
}

/// Counts the hosts with an `HAProxy`. Only the paths of a cut show one on a node.
fn count_proxies(run: &RecordedRun<'_>) -> usize {
    let mut checking = BTreeSet::new();
    for links in run.ordered.iter().filter_map(|event| event.after::<CutLinks>()) {
        let checks = links.paths.iter().flatten().filter(|path| path.used_for == PathUse::ProxyChecks);
        checking.extend(checks.map(|path| &path.from));
    }
    let mut targets = BTreeSet::new();
    for host in hosts(run) {
        if checking.remove(&host.name) || host.runs == HostRuns::Haproxy {
            targets.insert(&host.target);
        }
    }
    targets.len() + checking.len()
}

fn unwatched_poolers(run: &RecordedRun<'_>, findings: &Findings) -> Option<NotChecked> {
    if run.ordered.iter().any(|event| event.after::<PoolerState>().is_some()) {
        return None;
    }
    let mut routes = findings.clients.iter().flat_map(|client| &client.route);
    if routes.any(|route| route.contains(PGBOUNCER_PORT)) {
        return Some(NotChecked::PoolersOfNodes);
    }
    let has_haproxy = run.ordered.iter().any(|event| event.after::<ServerState>().is_some());
    (has_haproxy && run.environment?.lab.is_none()).then_some(NotChecked::PoolersBehindProxy)
}

fn of_applications(run: &RecordedRun<'_>) -> Vec<NotChecked> {
    let mut all = Vec::new();
    for plan in run.ordered.iter().filter_map(|event| event.after::<AppPlan>()) {
        let name = &plan.application;
        let mut rounds = run.ordered.iter().filter_map(|event| event.after::<AppRounds>());
        all.push(if plan.probe.is_none() {
            NotChecked::ApplicationWithoutProbe { name: name.clone() }
        } else if rounds.any(|round| round.application == *name) {
            NotChecked::SilentWorker { application: name.clone() }
        } else {
            NotChecked::UnprobedWorkers { application: name.clone() }
        });
    }
    all
}

/// Each driver has its own rules for when it tries the next host, and for how it learns a host's role.
fn list_of_hosts(findings: &Findings) -> Option<NotChecked> {
    let figures = &findings.figures;
    if figures.outage.value < Some(WRITE_PAUSE.as_secs_f64()) || !figures.applications.is_empty() {
        return None;
    }
    let mut routes = findings.clients.iter().filter(|client| client.counts).flat_map(|client| &client.route);
    routes.find(|route| route.contains(','))?;
    Some(NotChecked::OwnDriver)
}

/// A system of commands shows only what its commands say.
fn of_commands(run: &RecordedRun<'_>, findings: &Findings) -> Vec<NotChecked> {
    let Some(diverged) = &findings.figures.diverged else { return Vec::new() };
    let mut all = Vec::new();
    if diverged.at_least && diverged.accepted == Accepted::Yes {
        all.push(NotChecked::DataOfAllNodes { why: diverged.rests_on.clone() });
    }
    if diverged.value == Some(0.0) {
        all.push(NotChecked::ReadAsksItsOwnNode);
    }
    if run.accept.recovery.is_some() {
        all.push(NotChecked::LagBeforeTheEnd);
    }
    all
}

/// Finds a location that has waited alone for longer than `stranded` allows, although its client's timeout can explain that.
fn short_partial_outage(findings: &Findings) -> Option<NotChecked> {
    let stranded = findings.figures.stranded.as_ref().filter(|figure| figure.accepted == Accepted::Yes)?;
    let limit = stranded.limit?;
    let place = findings.figures.places.iter().find(|place| place.explained > Some(limit))?;
    Some(NotChecked::ShortPartialOutage { place: place.name.clone(), seconds: place.explained? })
}

/// A namespace or a container keeps its host's page cache. That matters if the node leads after its loss of power.
fn disk_cache(run: &RecordedRun<'_>, findings: &Findings) -> Option<NotChecked> {
    findings.figures.lost_writes.value?;
    let last = View::after(run.ordered.iter().copied());
    let mut nodes = Vec::new();
    for event in &run.ordered {
        if event.after::<FaultEnded>().is_some_and(|ended| ended.fault == LastingFault::Power)
            && let Some(node) = event.node.as_deref()
            && last.holder() == Some(node)
            && hosts(run).iter().any(|host| host.name == node && !matches!(host.target, Target::Ssh(_)))
            && !nodes.contains(&node)
        {
            nodes.push(node);
        }
    }
    if nodes.is_empty() {
        return None;
    }
    Some(NotChecked::DiskCache { nodes: nodes.into_iter().map(str::to_owned).collect() })
}
