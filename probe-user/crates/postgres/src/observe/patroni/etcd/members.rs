//! Watches what each member of etcd says of itself. A command waits only for the first look, and a silent member is no gap.

use std::{collections::BTreeMap, net::IpAddr, time::Duration};

use futures_util::future::join_all;

use super::gateway::Gateway;
use netsplit_base::clock::BootInstant;
use netsplit_node::observe::{Reporter, Subject, poll};
use netsplit_protocol::events::{Source, StoreMember};
use netsplit_spec::cluster::Inventory;

const PERIOD: Duration = Duration::from_secs(1);

/// What a command waits for before its first look at the cluster.
const MEMBERS: &str = "the members of etcd";

/// The observer of etcd's members.
pub(crate) struct Members {
    by_machine: BTreeMap<String, Member>,
    /// Whether a member has listed the others.
    is_complete: bool,
    machines: MachineNames,
    reporter: Reporter,
}

impl Members {
    pub(crate) fn new(reporter: &Reporter, inventory: &Inventory, gateways: Vec<Gateway>) -> Self {
        reporter.awaited().expect(MEMBERS);
        let mut members = Self {
            by_machine: BTreeMap::new(),
            is_complete: false,
            machines: MachineNames::new(inventory),
            reporter: reporter.clone(),
        };
        members.add(gateways);
        members
    }

    pub(crate) async fn run(mut self) {
        poll(PERIOD, async || self.look().await).await;
    }

    async fn look(&mut self) {
        join_all(self.by_machine.values_mut().map(Member::look)).await;
        if !self.is_complete
            && let Some(others) = self.unnamed_members().await
        {
            self.add(others);
            self.is_complete = true;
            join_all(self.by_machine.values_mut().map(Member::look)).await;
        }
        self.reporter.awaited().seen(MEMBERS);
    }

    /// Returns the endpoints that the inventory lacks, or `None` if no member lists them now.
    async fn unnamed_members(&self) -> Option<Vec<Gateway>> {
        let asked = &self.by_machine.values().find(|member| member.has_leader)?.gateway;
        // etcd may call the same members by other URLs than the inventory does.
        if asked.members().await.ok()?.len() <= self.by_machine.len() {
            return Some(Vec::new());
        }
        let known: Vec<_> = self.by_machine.values().map(|member| member.gateway.clone()).collect();
        asked.others(&known).await.ok()
    }

    /// Of several endpoints on one machine, keeps the first.
    fn add(&mut self, gateways: Vec<Gateway>) {
        for gateway in gateways {
            let Some(machine) = self.machines.name_at(&gateway) else { continue };
            let subject = self.reporter.optional(Some(&machine), Source::Etcd);
            self.by_machine.entry(machine).or_insert(Member { gateway, has_leader: false, subject });
        }
    }
}

struct Member {
    gateway: Gateway,
    has_leader: bool,
    subject: Subject<StoreMember>,
}

impl Member {
    async fn look(&mut self) {
        let began = BootInstant::now();
        let Some(state) = self.gateway.state().await else { return };
        self.has_leader = matches!(state, StoreMember::Follows | StoreMember::Leads);
        // A silence began with the request, and not at its timeout.
        let at = if state == StoreMember::Silent { began } else { BootInstant::now() };
        self.subject.saw_at(at, state);
    }
}

/// The names of the inventory's machines, by their addresses.
pub(super) struct MachineNames(BTreeMap<IpAddr, String>);

impl MachineNames {
    pub(super) fn new(inventory: &Inventory) -> Self {
        let mut names = BTreeMap::new();
        for machine in inventory.with_lab_machines().machines() {
            for address in machine.addresses() {
                names.entry(address).or_insert_with(|| machine.name.clone());
            }
        }
        Self(names)
    }

    /// Returns the machine of an endpoint, or the host in its URL if the inventory lacks that machine.
    pub(super) fn name_at(&self, gateway: &Gateway) -> Option<String> {
        let machine = gateway.address().and_then(|address| self.0.get(&address));
        machine.cloned().or_else(|| gateway.host())
    }
}

#[cfg(test)]
mod tests {
    use netsplit_spec::cluster::{Node, Target, Timings};

    use super::*;
    use crate::{access::Access, observe::fakes};

    /// Looks twice at the member on `db1`, and returns the reported states.
    async fn states_at(url: &str) -> Vec<StoreMember> {
        let gateway = Gateway::new(&Access::default().etcd_client().unwrap(), url).patient();
        let nodes = vec![Node::new("db1", Target::Local, [127, 0, 0, 1].into())];
        let (reporter, events) = fakes::reporter();
        let mut members =
            Members::new(&reporter, &Inventory::new("main", Timings::DEFAULT, nodes), vec![gateway]);
        members.look().await;
        members.look().await;
        let events: Vec<_> = events.try_iter().collect();
        assert!(events.iter().all(|event| event.node.as_deref() == Some("db1")), "{events:?}");
        events.iter().map(|event| *event.after().unwrap()).collect()
    }

    #[tokio::test]
    async fn the_status_or_the_metrics_give_the_state_of_a_member() {
        for (path, answer, expected) in [
            ("/status", r#"{"header":{"member_id":"1"},"leader":"1"}"#, StoreMember::Leads),
            ("/status", r#"{"header":{"member_id":"1"},"leader":"2"}"#, StoreMember::Follows),
            ("/status", r#"{"header":{"member_id":"1"}}"#, StoreMember::WithoutLeader),
            ("/metrics", "etcd_server_has_leader 1\netcd_server_is_leader 1", StoreMember::Leads),
            ("/metrics", "etcd_server_has_leader 1\netcd_server_is_leader 0", StoreMember::Follows),
            ("/metrics", "etcd_server_has_leader 0\netcd_server_is_leader 0", StoreMember::WithoutLeader),
        ] {
            let url = fakes::gateway(move |asked, _| {
                if asked.ends_with(path) { (200, answer.to_owned()) } else { (403, String::new()) }
            });
            assert_eq!(states_at(&url).await, [expected], "{answer}");
        }
    }

    #[tokio::test]
    async fn only_a_member_without_an_answer_is_silent() {
        assert_eq!(states_at(&format!("http://{}", fakes::refuses().address)).await, [StoreMember::Silent]);
        assert_eq!(states_at(&fakes::gateway(|_, _| (403, String::new()))).await, []);
    }
}
