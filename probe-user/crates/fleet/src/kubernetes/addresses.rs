//! Finds where the pods of an inventory are today, and tells the agents when one moves.

use std::{
    collections::BTreeSet,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use super::{Kubectl, PodObject};
use crate::members::FleetMembers;
use netsplit_base::threads::lock;
use netsplit_protocol::{
    agent::{Agent, RefusalReason, Refused, Request, StopCheck},
    events::EventSink,
};
use netsplit_spec::cluster::{Inventory, PodAddresses};

/// The pause between two questions to the API server, while a pod has no address.
const PAUSE: Duration = Duration::from_secs(1);

/// How often the controller looks whether an agent lacks an address.
const GLANCE: Duration = Duration::from_millis(100);

/// Refuses an inventory that was made for another API server than that of the user's context. Asks no server.
pub fn check_server(cluster: &Inventory) -> Result<(), Refused> {
    let named = cluster.kubernetes.as_ref().and_then(|kubernetes| kubernetes.server.as_deref());
    named.map_or(Ok(()), |named| is_same_server(named, &Kubectl::default().server()))
}

/// Without a context, kubectl uses the cluster in which it runs, and its URL is unknown.
fn is_same_server(named: &str, of_context: &str) -> Result<(), Refused> {
    if of_context.is_empty() || named.trim_end_matches('/') == of_context.trim_end_matches('/') {
        return Ok(());
    }
    let said = format!(
        "the inventory is for the API server {named}, and your kubectl context leads to {of_context}: switch with `kubectl config \
         use-context`, or run `netsplit discover` again"
    );
    Err(Refused::of(RefusalReason::Request, said))
}

/// Checks the API server, and asks it for the addresses of the inventory's pods. Waits up to `patience` for pods that have none.
pub fn addresses_today(cluster: &Inventory, patience: Duration) -> Result<PodAddresses, Refused> {
    check_server(cluster)?;
    let end = Instant::now() + patience;
    loop {
        let today = addresses_in(cluster, |kubectl| kubectl.list("pods", ""))?;
        if today.missing().is_empty() || Instant::now() >= end {
            return Ok(today);
        }
        thread::sleep(PAUSE);
    }
}

/// Returns the inventory with today's addresses. Refuses if a pod still has none after `patience`.
pub fn locate(cluster: &Inventory, patience: Duration) -> Result<Inventory, Refused> {
    let today = addresses_today(cluster, patience)?;
    let missing = today.missing();
    let pods = cluster.pods().into_iter().filter(|(machine, _)| missing.contains(&machine.name.as_str()));
    let pods: Vec<String> = pods.map(|(machine, _)| machine.transport.to_string()).collect();
    if pods.is_empty() {
        return Ok(cluster.with_addresses(&today));
    }
    let said = format!(
        "Kubernetes has no address for {}: see `kubectl get pods`; if the cluster has other pods now, run `netsplit discover` again",
        pods.join(", ")
    );
    Err(Refused::of(RefusalReason::Host, said))
}

/// Finds the addresses in the list of each namespace's pods.
fn addresses_in(
    cluster: &Inventory,
    list: impl Fn(&Kubectl) -> Result<Vec<PodObject>, Refused>,
) -> Result<PodAddresses, Refused> {
    let (pods, mut today) = (cluster.pods(), PodAddresses::default());
    for namespace in pods.iter().map(|(_, pod)| &pod.namespace).collect::<BTreeSet<_>>() {
        let listed = list(&Kubectl { namespace: namespace.clone() })?;
        // A pod that has ended still shows the address that it had.
        let holds_address = |one: &&PodObject| !["Succeeded", "Failed"].contains(&one.status.phase.as_str());
        for (machine, pod) in pods.iter().filter(|(_, pod)| pod.namespace == *namespace) {
            let found = listed.iter().filter(holds_address).find(|one| one.metadata.name == pod.name);
            let address = found.and_then(|one| one.status.pod_ip);
            today.set(&machine.name, address, found.is_some_and(PodObject::is_terminating));
        }
    }
    Ok(today)
}

/// The addresses of the pods, as the `pod` events show them so far.
#[derive(Clone, Debug)]
pub struct SeenAddresses(Arc<Mutex<PodAddresses>>);

impl SeenAddresses {
    /// Begins with the addresses of an inventory. Returns the sink for the `pod` events, which passes every event on to `events`.
    pub fn of(cluster: &Inventory, events: EventSink) -> (Self, EventSink) {
        let seen = Arc::new(Mutex::new(PodAddresses::of(cluster)));
        let sink = EventSink::to({
            let seen = Arc::clone(&seen);
            move |event| {
                event.note_pod_address(&mut lock(&seen));
                events.send(event);
            }
        });
        (Self(seen), sink)
    }

    /// Sends the addresses to an agent, unless it has them. `known` are those that it has: at first, those of its inventory. If the agent
    /// does not answer, the next call tries again.
    pub fn tell(&self, agent: &dyn Agent, known: &mut PodAddresses, stop: &StopCheck<'_>) {
        let now = lock(&self.0).clone();
        if now != *known && agent.ask(Request::Moved(now.clone()), stop).is_ok() {
            *known = now;
        }
    }
}

/// The threads that tell a fleet's agents of new addresses, until this is dropped. Each agent has its own, so a silent one delays no other.
pub(crate) struct Announcer {
    over: Arc<AtomicBool>,
    threads: Vec<JoinHandle<()>>,
}

impl Announcer {
    pub(crate) fn start(cluster: &Inventory, seen: &SeenAddresses, members: &FleetMembers) -> Self {
        let over = Arc::new(AtomicBool::new(false));
        let threads = members.0.iter().map(|member| {
            let (agent, seen, over) = (Arc::clone(&member.agent), seen.clone(), Arc::clone(&over));
            let mut known = PodAddresses::of(cluster);
            thread::spawn(move || {
                let is_over = || over.load(Ordering::Relaxed);
                while !is_over() {
                    seen.tell(&*agent, &mut known, &is_over);
                    thread::park_timeout(GLANCE);
                }
            })
        });
        let threads = threads.collect();
        Self { over, threads }
    }
}

impl Drop for Announcer {
    fn drop(&mut self) {
        self.over.store(true, Ordering::Relaxed);
        for thread in self.threads.drain(..) {
            thread.thread().unpark();
            let _ = thread.join();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{net::IpAddr, sync::mpsc};

    use serde_json::json;

    use super::*;
    use crate::FleetMember;
    use netsplit_protocol::{
        agent::Answer,
        events::{Event, PodState, Source},
    };
    use netsplit_spec::cluster::{Node, Timings};

    fn ip(last: u8) -> IpAddr {
        [10, 0, 0, last].into()
    }

    fn cluster() -> Inventory {
        let pods =
            [("a", "pod:one/db-0"), ("b", "pod:two/db-0"), ("c", "pod:two/db-1"), ("d", "pod:two/db-2")];
        let nodes =
            (1..).zip(pods).map(|(last, (name, pod))| Node::new(name, pod.parse().unwrap(), ip(last)));
        Inventory::new("main", Timings::DEFAULT, nodes.collect())
    }

    #[test]
    fn each_pod_is_looked_up_in_its_own_namespace() {
        let pod = |name, phase, last| json!({"metadata": {"name": name}, "status": {"phase": phase, "podIP": ip(last)}});
        let today = addresses_in(&cluster(), |kubectl| {
            let listed = match kubectl.namespace.as_deref() {
                Some("one") => json!([pod("db-0", "Running", 2), pod("db-2", "Running", 8)]),
                _ => json!([pod("db-0", "Running", 1), pod("db-1", "Failed", 9)]),
            };
            Ok(serde_json::from_value(listed).unwrap())
        });
        let today = today.unwrap();
        assert_eq!(today.present().collect::<Vec<_>>(), [("a", ip(2)), ("b", ip(1))]);
        assert_eq!(today.missing(), ["c", "d"]);
    }

    #[test]
    fn another_api_server_is_refused() {
        assert_eq!(is_same_server("https://test:6443", "https://test:6443/"), Ok(()));
        assert_eq!(is_same_server("https://test:6443", ""), Ok(()));
        let said = is_same_server("https://test:6443", "https://prod:6443").unwrap_err().said;
        assert!(
            said.contains("leads to https://prod:6443: switch with `kubectl config use-context`"),
            "{said}"
        );
    }

    /// An agent that refuses its first request, and passes the others on.
    struct Restarting(AtomicBool, mpsc::Sender<Request>);

    impl Agent for Restarting {
        fn ask(&self, request: Request, _: &StopCheck<'_>) -> Result<Answer, Refused> {
            if !self.0.swap(true, Ordering::Relaxed) {
                return Err(Refused::of(RefusalReason::Host, "the agent has ended".to_owned()));
            }
            self.1.send(request).unwrap();
            Ok(Answer::Done)
        }
    }

    #[test]
    fn an_agent_hears_of_a_new_address_once_even_if_it_was_away() {
        let (sender, requests) = mpsc::channel();
        let members = FleetMembers(vec![FleetMember::here(Restarting(false.into(), sender))]);
        let (seen, events) = SeenAddresses::of(&cluster(), EventSink::discard());
        let announcer = Announcer::start(&cluster(), &seen, &members);
        for (node, last) in [("b", 2), ("a", 7)] {
            let pod = PodState::at(Some(ip(last)));
            events.send(Event::now(Some(node), Source::Kubernetes, None, Some(pod)));
        }
        let mut today = PodAddresses::of(&cluster());
        today.set("a", Some(ip(7)), false);
        assert_eq!(requests.recv_timeout(Duration::from_secs(20)), Ok(Request::Moved(today)));
        assert!(requests.recv_timeout(3 * GLANCE).is_err());
        drop(announcer);
    }
}
