//! The seam between the frame of all reports and what only some systems have. No other file of the frame names a product.
//!
//! A function that returns `None`, or nothing, leaves the case to the frame. The frame knows roles, writable nodes, commands, processes,
//! clients and cuts. The live screen has its own seam, `screen/system`.

mod described;
mod patroni;
mod postgres;

pub(crate) use patroni::lanes::{StoreElection, store_elections};

use crate::{
    Tone,
    lane_input::{DerivedState, MarkPlace},
    number_row::{Met, Row},
    prometheus::Labels,
};
use netsplit_check::verdict::RunResult;
use netsplit_history::{Course, TransitionKind, View};
use netsplit_protocol::events::{Environment, Event, EventKind};
use netsplit_spec::system::SystemKind;

/// Returns the kind of a run's cluster.
pub(crate) fn kind_of(result: &RunResult) -> SystemKind {
    result.environment.as_ref().map_or_default(Environment::kind)
}

/// What a kind of system adds to reports. The defaults are those of a system that commands describe.
pub(crate) trait Reported {
    /// Returns its own words for a change.
    fn words(&self, what: TransitionKind, from: &str, to: &str) -> Option<(Tone, String)> {
        postgres::changes::words(what, from, to)
    }

    /// Returns its own lane for the mark of a change.
    fn place(&self, what: TransitionKind) -> Option<MarkPlace> {
        postgres::changes::place(what)
    }

    /// Returns what is known to follow from two writable nodes.
    fn after_split_brain(&self) -> Option<&'static str> {
        None
    }

    /// Returns what an event changes in a node's lanes. `view` has taken the event.
    fn node_lane(&self, view: &View, event: &Event, node: &str) -> Option<DerivedState> {
        described::process(event, node).or_else(|| postgres::lanes::of_node(view, event, node))
    }

    /// Returns whether the picture has a lane for the lost writes of `app`. Without a load balancer that asks the cluster's manager, an
    /// application can stay with a leader that is cut off.
    fn shows_lost_of_app(&self) -> bool {
        true
    }

    /// Returns its own numbers: those that follow the numbers of the nodes, and the one at the end.
    fn numbers(&self, _result: &RunResult) -> (Vec<Row>, Option<Row>) {
        (Vec::new(), None)
    }

    /// Returns its own help text of a metric for Prometheus.
    fn help(&self, _metric: &str) -> Option<&'static str> {
        None
    }

    /// Returns the programs whose versions are labels for Prometheus.
    fn programs(&self) -> &'static [&'static str] {
        &[]
    }
}

struct Described;

impl Reported for Described {}

pub(crate) fn of(kind: SystemKind) -> &'static dyn Reported {
    match kind {
        SystemKind::Patroni => &patroni::Patroni,
        SystemKind::Postgres => &postgres::Postgres,
        SystemKind::Commands | SystemKind::Nodes => &Described,
    }
}

/// Returns whether a system's own kind of event can cause this change.
pub(crate) fn can_cause(event: EventKind, what: TransitionKind) -> bool {
    patroni::changes::causes(what).contains(&event) || postgres::changes::causes(what).contains(&event)
}

/// Returns what an event changes in the cluster's lanes. `view` has taken the event.
pub(crate) fn cluster_lane(view: &View, event: &Event) -> Option<DerivedState> {
    postgres::lanes::of_cluster(view, event)
}

/// Returns how long the clients of each service met each failure.
pub(crate) fn failures(course: &Course) -> [Met; 2] {
    [postgres::numbers::failures(course), patroni::numbers::failures(course)]
}

/// Returns the labels that tell Prometheus which system a run has tested.
pub(crate) fn labels(environment: Option<&Environment>) -> Labels {
    let version = |program: &'static str| {
        (program, environment.and_then(|on| on.versions.get(program)).cloned().unwrap_or_default())
    };
    let system = environment.and_then(|on| on.system.as_ref());
    let named = system.into_iter().flat_map(|system| {
        [("system", system.name.clone().unwrap_or_default()), ("kind", system.kind.profile().word.to_owned())]
    });
    let programs = of(environment.map_or_default(Environment::kind)).programs();
    named.chain(programs.iter().copied().map(version)).collect()
}

/// Returns the system's rows in the table of the environment.
pub(crate) fn facts(environment: &Environment) -> Vec<(&'static str, String)> {
    match &environment.system {
        Some(system) => described::facts(system, environment.lab.as_ref()),
        None => netsplit_check::patroni::facts(environment),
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
