//! Which of the watched things an event, or a statement, rests on.

use netsplit_protocol::events::{Event, Observation, Watched};
use netsplit_spec::{clients::APP, system::SystemKind};

/// Returns the thing whose observer has sent this event. `None` for the run's own events, and for those of cuts.
pub fn watched_by(event: &Event) -> Option<Watched> {
    let node = || event.node.clone();
    Some(match &event.observation {
        Observation::Role(_) => Watched::Role(node()?),
        Observation::Writable(_) => Watched::Writable(node()?),
        Observation::Inside(_)
        | Observation::Lsn(_)
        | Observation::Replay(_)
        | Observation::LogicalSlots(_)
        | Observation::TimelineHistory(_)
        | Observation::AheadOfSource(_)
        | Observation::Replication(_)
        | Observation::Receiver(_) => Watched::State(node()?),
        Observation::Addresses(_) => Watched::Addresses(node()?),
        Observation::Command(_) | Observation::Process(_) | Observation::Pooler(_) => Watched::Node(node()?),
        Observation::Log(_) => Watched::Log(node()?),
        Observation::Rest(_)
        | Observation::Port(_)
        | Observation::OpenSession(_)
        | Observation::EtcdReachable(_) => Watched::Outside,
        Observation::LeaderKey(_)
        | Observation::MemberKey(_)
        | Observation::List(_)
        | Observation::Synchronous(_)
        | Observation::Cluster(_) => Watched::Store,
        Observation::Server(_) => Watched::Proxy,
        Observation::Pod(_) => Watched::Pod(node()?),
        Observation::Service(service) if service.after.writes => Watched::Service,
        Observation::ClientRead(read) => Watched::Client(read.after.client.clone()),
        Observation::Write(write) => Watched::Client(write.after.client.clone()),
        _ => return None,
    })
}

/// Returns what shows which of these nodes leads.
pub fn sources_of_lead(kind: SystemKind, nodes: &[String]) -> Vec<Watched> {
    if kind.profile().lead.is_in_store {
        vec![Watched::Store]
    } else {
        nodes.iter().cloned().map(Watched::Role).collect()
    }
}

/// Returns what shows the writes of the client `app`.
pub fn app() -> [Watched; 1] {
    [Watched::Client(APP.to_owned())]
}
