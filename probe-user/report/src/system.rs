//! The seam between the frame of all reports and what only some systems have. No other file of the frame names a product.
//!
//! A function that returns `None`, or nothing, leaves the case to the frame. The frame knows roles, writable nodes, commands, processes,
//! clients and cuts.

use ratatui::text::Span;

use crate::{
    Tone,
    exposition::Met,
    html::described,
    lanes::{DerivedState, MarkPlace, process},
    numbers::Row,
    patroni, postgres,
    prometheus::Labels,
    screen::{Column, ScreenData, roles},
};
use netsplit_judge::{
    record::{Follower, Metrics, TransitionKind, View},
    verdict::RunResult,
};
use netsplit_model::{
    clock::BootInstant,
    cluster::Inventory,
    events::{Environment, Event, EventKind, Source},
    system::SystemKind,
};

/// Returns the kind of a run's cluster.
pub(crate) fn kind_of(result: &RunResult) -> SystemKind {
    result.environment.as_ref().map(Environment::kind).unwrap_or_default()
}

/// Returns a kind's name in reports.
pub(crate) fn word(kind: SystemKind) -> &'static str {
    match kind {
        SystemKind::Patroni => "patroni",
        SystemKind::Postgres => "postgres",
        SystemKind::Commands => "commands",
        SystemKind::Nodes => "only nodes",
    }
}

fn under_patroni<T>(kind: SystemKind, own: impl FnOnce() -> Option<T>) -> Option<T> {
    (kind == SystemKind::Patroni).then(own)?
}

/// Returns the system's own words for a change.
pub(crate) fn words(kind: SystemKind, what: TransitionKind, from: &str, to: &str) -> Option<(Tone, String)> {
    under_patroni(kind, || patroni::changes::words(what, from, to))
        .or_else(|| postgres::changes::words(what, from, to))
}

/// Returns the system's own lane for the mark of a change.
pub(crate) fn place(kind: SystemKind, what: TransitionKind) -> Option<MarkPlace> {
    under_patroni(kind, || patroni::changes::place(what)).or_else(|| postgres::changes::place(what))
}

/// Returns whether a system's own kind of event can cause this change.
pub(crate) fn can_cause(event: EventKind, what: TransitionKind) -> bool {
    patroni::changes::causes(what).contains(&event) || postgres::changes::causes(what).contains(&event)
}

/// Returns what is known to follow from two writable nodes.
pub(crate) fn after_split_brain(kind: SystemKind) -> Option<&'static str> {
    kind.has_sql().then_some(postgres::changes::AFTER_SPLIT_BRAIN)
}

/// Returns what an event changes in the cluster's lanes. `view` has taken the event.
pub(crate) fn cluster_lane(view: &View, event: &Event) -> Option<DerivedState> {
    postgres::lanes::of_cluster(view, event)
}

/// Returns what an event changes in a node's lanes. `view` has taken the event.
pub(crate) fn node_lane(kind: SystemKind, view: &View, event: &Event, node: &str) -> Option<DerivedState> {
    let own = match kind {
        SystemKind::Patroni => patroni::lanes::of_node(view, event, node),
        SystemKind::Postgres | SystemKind::Commands | SystemKind::Nodes => process(event, node),
    };
    own.or_else(|| postgres::lanes::of_node(view, event, node))
}

/// Returns whether the picture has a lane for the lost writes of `app`. Without a load balancer that asks Patroni, an application can stay
/// with a leader that is cut off.
pub(crate) fn shows_lost_of_app(kind: SystemKind) -> bool {
    kind != SystemKind::Patroni
}

/// Returns the system's own numbers: those that follow the numbers of the nodes, and the one at the end.
pub(crate) fn numbers(result: &RunResult) -> (Vec<Row>, Option<Row>) {
    let kind = kind_of(result);
    if !kind.has_sql() {
        return (Vec::new(), None);
    }
    let mut rows = postgres::numbers::rows(result);
    rows.extend(under_patroni(kind, || Some(patroni::numbers::row(result))));
    (rows, Some(postgres::numbers::timeline(&result.metrics)))
}

/// Returns how long the clients of each service met each failure.
pub(crate) fn failures(metrics: &Metrics) -> [Met; 2] {
    [postgres::numbers::failures(metrics), patroni::numbers::failures(metrics)]
}

/// Returns the system's own help text of a metric for Prometheus.
pub(crate) fn help(kind: SystemKind, metric: &str) -> Option<&'static str> {
    under_patroni(kind, || patroni::numbers::help(metric))
}

/// Returns the labels that tell Prometheus which system a run has tested.
pub(crate) fn labels(environment: Option<&Environment>) -> Labels {
    let version = |program: &'static str| {
        (program, environment.and_then(|on| on.versions.get(program)).cloned().unwrap_or_default())
    };
    let Some(system) = environment.and_then(|on| on.system.as_ref()) else {
        return vec![version("patroni"), version("postgresql")];
    };
    let mut labels =
        vec![("system", system.name.clone().unwrap_or_default()), ("kind", word(system.kind).to_owned())];
    labels.extend(system.kind.has_sql().then(|| version("postgresql")));
    labels
}

/// Returns the system's rows in the table of the environment.
pub(crate) fn facts(environment: &Environment) -> Vec<(&'static str, String)> {
    match &environment.system {
        Some(system) => described(system, environment.lab.as_ref()),
        None => patroni::facts::rows(environment),
    }
}

/// Returns the name of what manages the cluster.
pub(crate) fn manager(on: Option<&Environment>) -> &str {
    match on.map(|on| on.system.as_ref()) {
        Some(None) => "Patroni",
        system => system.flatten().and_then(|system| system.name.as_deref()).unwrap_or("the cluster"),
    }
}

/// Returns the name of what was tested, with its version, as far as they are known.
pub(crate) fn tested(on: &Environment) -> Option<String> {
    match &on.system {
        None => on.setup().version.map(|version| format!("Patroni {version}")),
        Some(system) => system.name.clone(),
    }
}

/// Explains the measures whose meaning depends on the system.
pub(crate) fn meanings(on: Option<&Environment>) -> &'static str {
    match on.map(|on| on.system.as_ref()) {
        Some(None) => {
            "The cluster has reacted when Patroni or HAProxy changed something; a node is in service when its member key is there, \
             its REST API answers 200 and HAProxy has it UP. "
        }
        Some(Some(system)) if system.roles => {
            "The cluster has reacted when a node changed its role; a node is in service when it says that it leads or follows. "
        }
        _ => "",
    }
}

/// What the live screen keeps for some systems.
#[derive(Debug, Default)]
pub(crate) struct Watched {
    pub(crate) patroni: patroni::screen::Watched,
    pub(crate) postgres: postgres::screen::Watched,
}

impl Watched {
    pub(crate) fn take(&mut self, event: &Event) {
        self.patroni.take(event);
        self.postgres.take(event);
    }

    /// Says that a service beside the nodes does not answer, if that is so.
    pub(crate) fn silence(&self, now: BootInstant) -> Option<String> {
        self.postgres.silence(now)
    }
}

/// Tells a live view what the inventory says of the system.
pub(crate) fn set_up(follower: &mut Follower, cluster: &Inventory) {
    follower.set_kind(cluster.kind());
    follower.set_up(&cluster.patroni);
}

/// Returns whether an event shows that something is ill, or `None` if it does not show that. `view` has taken the event.
pub(crate) fn is_ill(view: &View, event: &Event) -> Option<bool> {
    patroni::screen::is_ill(event).or_else(|| postgres::screen::is_ill(view, event))
}

/// Returns whether a live view has seen everything once.
pub(crate) fn is_seen(cluster: &Inventory, view: &View) -> bool {
    match cluster.kind() {
        SystemKind::Patroni => patroni::screen::is_seen(cluster, view),
        _ => {
            cluster.why_no_roles().is_some()
                || cluster.nodes.iter().all(|node| view.roles.of(&node.name).is_some())
        }
    }
}

/// Returns whether the service that says who leads does not answer.
pub(crate) fn is_leader_hidden(data: &ScreenData<'_>) -> bool {
    patroni::screen::silence(data).is_some()
}

/// Returns what stands beside the leader's name on the screen, the most important part first.
pub(crate) fn beside_leader(data: &ScreenData<'_>) -> Vec<Span<'static>> {
    patroni::screen::beside_leader(data)
}

/// Returns the columns after a node's name.
pub(crate) fn columns(cluster: &Inventory, is_wide: bool) -> Vec<Column> {
    match cluster.kind() {
        SystemKind::Patroni => patroni::screen::columns(is_wide),
        SystemKind::Postgres => {
            let mut own = postgres::screen::columns();
            own.extend(cluster.haproxy.is_some().then(postgres::screen::haproxy_column));
            roles::columns(cluster, own)
        }
        SystemKind::Commands | SystemKind::Nodes => roles::columns(cluster, Vec::new()),
    }
}

/// Returns the name of the service whose observer has a problem.
pub(crate) fn observer(source: Source) -> Option<&'static str> {
    match source {
        Source::Etcd => Some("etcd"),
        Source::Haproxy => Some("haproxy"),
        _ => None,
    }
}
