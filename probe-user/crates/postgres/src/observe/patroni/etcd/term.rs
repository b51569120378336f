//! Watches who leads etcd. No verdict depends on that, so an etcd that does not answer causes neither an event nor a gap.
//!
//! The answer to a linearizable read has the term of Raft, and proves that this term has a leader. Only in a new term are the members
//! asked who that is.

use std::time::Duration;

use futures_util::future::select_ok;

use super::{gateway::Gateway, keys::KeySpace, members::MachineNames};
use netsplit_base::clock::BootInstant;
use netsplit_node::observe::{Reporter, Subject, poll};
use netsplit_protocol::events::{EtcdTerm, Source};
use netsplit_spec::cluster::Inventory;

const PERIOD: Duration = Duration::from_secs(1);

/// The observer of etcd's elections.
pub(crate) struct Terms {
    /// At least one endpoint. The one that answered last is the first.
    gateways: Vec<Gateway>,
    has_all_members: bool,
    has_answered: bool,
    key: String,
    machines: MachineNames,
    reported: u64,
    subject: Subject<EtcdTerm>,
}

impl Terms {
    pub(crate) fn new(reporter: &Reporter, inventory: &Inventory, gateways: Vec<Gateway>) -> Self {
        Self {
            gateways,
            has_all_members: false,
            has_answered: false,
            key: KeySpace::new(inventory).leader(),
            machines: MachineNames::new(inventory),
            reported: 0,
            subject: reporter.optional(None, Source::Etcd),
        }
    }

    pub(crate) async fn run(mut self) {
        poll(PERIOD, async || self.look().await).await;
    }

    async fn look(&mut self) {
        let Some(term) = self.term().await else { return };
        if term <= self.reported {
            return;
        }
        let at = BootInstant::now();
        if !self.has_all_members
            && let Ok(others) = self.gateways[0].others(&self.gateways).await
        {
            self.gateways.extend(others);
            self.has_all_members = true;
        }
        let leader = self.leader(term).await;
        self.reported = term;
        self.subject.saw_at(at, EtcdTerm { term, leader });
    }

    /// Asks one endpoint while that answers, and otherwise all at once.
    async fn term(&mut self) -> Option<u64> {
        let asked = if self.has_answered { &self.gateways[..1] } else { &self.gateways[..] };
        let key = &self.key;
        let reads = asked.iter().enumerate().map(|(place, gateway)| {
            Box::pin(async move { gateway.term(key).await.map(|term| (place, term)) })
        });
        let answer = select_ok(reads).await.ok().map(|(first, _)| first);
        self.has_answered = answer.is_some();
        let (place, term) = answer?;
        self.gateways.swap(0, place);
        Some(term)
    }

    /// Returns the machine that leads in this term. A leader that is cut off still says that it leads, but answers no read.
    async fn leader(&self, term: u64) -> Option<String> {
        let claims = self.gateways.iter().map(|gateway| {
            Box::pin(async move {
                if gateway.leads().await && gateway.term(&self.key).await == Ok(term) {
                    Ok(gateway)
                } else {
                    Err(())
                }
            })
        });
        let (gateway, _) = select_ok(claims).await.ok()?;
        self.machines.name_at(gateway)
    }
}

#[cfg(test)]
mod tests {
    use crate::access::Access;
    use netsplit_spec::cluster::{Node, Target, Timings};

    use super::*;
    use crate::observe::fakes;

    #[tokio::test]
    async fn a_term_is_reported_once_and_a_leader_without_a_quorum_is_none() {
        for (leads, expected) in [(1, Some("db1")), (0, None)] {
            let cut_off = fakes::gateway(|path, _| match path {
                "/v3/maintenance/status" => (200, r#"{"header":{"member_id":"1"},"leader":"1"}"#.to_owned()),
                _ => (503, String::new()),
            });
            let without_status = fakes::gateway(move |path, _| match path {
                "/v3/kv/range" => (200, r#"{"header":{"revision":"9","raft_term":"3"}}"#.to_owned()),
                "/metrics" => (200, format!("etcd_server_is_leader {leads}")),
                _ => (403, String::new()),
            });
            let http = Access::default().etcd_client().unwrap();
            let gateways = [cut_off, without_status].map(|url| Gateway::new(&http, &url).patient());
            let nodes = vec![Node::new("db1", Target::Local, [127, 0, 0, 1].into())];
            let (reporter, events) = fakes::reporter();
            let mut terms =
                Terms::new(&reporter, &Inventory::new("main", Timings::DEFAULT, nodes), gateways.into());
            terms.look().await;
            terms.look().await;
            let seen: Vec<EtcdTerm> = events.try_iter().filter_map(|event| event.after().cloned()).collect();
            assert_eq!(seen, [EtcdTerm { term: 3, leader: expected.map(str::to_owned) }]);
        }
    }
}
