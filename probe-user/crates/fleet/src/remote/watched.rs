//! Says what the agent of a host watches. Pure.

use crate::session::Order;
use netsplit_protocol::{
    agent::{Request, Watching},
    events::Watched,
};
use netsplit_spec::{
    clients::APP,
    cluster::{Inventory, LogLocation, Node, Target},
};

/// Returns what an agent begins to watch with this request.
pub(super) fn by(request: &Request, order: &Order) -> Vec<Watched> {
    match (request, &order.cluster) {
        (Request::Watch(whom), Some(cluster)) => on(&order.host, &cluster.clone().spelled_out(), *whom),
        (Request::StartClients(order), _) => {
            order.clients.iter().map(|client| Watched::Client(client.plan.name.clone())).collect()
        }
        // An application ends with its agent, and a new agent does not start it again. So its gap has no end.
        (Request::StartApplication(order), _) if order.application.probe.is_some() => {
            vec![Watched::Client(order.application.name.clone())]
        }
        _ => Vec::new(),
    }
}

fn on(host: &Target, cluster: &Inventory, whom: Watching) -> Vec<Watched> {
    let is_there = |machine: &&Node| machine.transport == *host;
    // The controller itself reads the log of a pod.
    let has_log = |node: &&Node| node.patroni_log.as_ref().is_some_and(|log| *log != LogLocation::Kubectl);
    let machines = cluster.machines().into_iter().filter(is_there);
    let logs = cluster.nodes.iter().filter(is_there).filter(has_log);
    let has_statistics =
        cluster.haproxy.as_ref().is_some_and(|it| it.stats_socket.is_some() || it.stats_url.is_some());
    let others = [
        (Watched::Outside, cluster.profile().is_watched_from_outside && cluster.observed_from() == host),
        (Watched::Proxy, has_statistics && cluster.haproxy_seen_from() == host),
        (Watched::Client(APP.to_owned()), whom == Watching::Run && cluster.is_written_from(host)),
    ];
    machines
        .map(|machine| Watched::Node(machine.name.clone()))
        .chain(logs.map(|node| Watched::Log(node.name.clone())))
        .chain(others.into_iter().filter_map(|(one, is_watched)| is_watched.then_some(one)))
        .collect()
}
