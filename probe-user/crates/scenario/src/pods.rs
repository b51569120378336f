//! Finds the steps that need a pod, and those that cannot work in one.

use crate::{ActionStep, Impossible, Needs, PreparedScenario, StepKind};
use netsplit_spec::{
    cluster::{Inventory, Node},
    policy::Role,
};

impl ActionStep {
    /// Returns the machines that the action can be done to. Any node can have a role.
    fn machines<'c>(&self, cluster: &'c Inventory) -> Vec<&'c Node> {
        let of_role = |role: &Role| match role {
            Role::Name(name) => Vec::from_iter(cluster.machine(name)),
            _ if role.is_outside() => {
                cluster.machines_of(role).iter().flatten().filter_map(|name| cluster.machine(name)).collect()
            }
            _ => cluster.nodes.iter().collect(),
        };
        self.node.iter().flat_map(Role::entries).flat_map(of_role).collect()
    }
}

impl PreparedScenario {
    fn actions(&self, cluster: &Inventory) -> impl Iterator<Item = (usize, &ActionStep)> {
        let steps = self.steps_for(Some(cluster));
        steps.filter_map(
            |(number, step, _)| if let StepKind::Act(act) = &step.kind { Some((number, act)) } else { None },
        )
    }

    /// Returns the steps that need a pod, and can meet a machine that is none.
    pub(crate) fn without_pod(&self, cluster: &Inventory) -> Vec<Impossible> {
        let mistake = |(number, act): (usize, &ActionStep)| {
            let machines = act.machines(cluster);
            let other = machines.iter().find(|machine| machine.transport.pod().is_none());
            // The machines of a lab's servers are not in its inventory.
            let found = other.map(|it| format!("{} is `{}`", it.name, it.transport));
            let found =
                found.or_else(|| cluster.pods().is_empty().then(|| "the cluster has none".to_owned()))?;
            Some(Impossible {
                why: format!("step {number} (`{}`) needs a pod, but {found}", act.in_words()),
                fix: "name a node whose `transport` is `pod:…`, or write `reboot = true` or `power_failure = true`".to_owned(),
            })
        };
        self.actions(cluster)
            .filter(|(_, act)| act.action.needs() == Needs::Pod)
            .filter_map(mistake)
            .collect()
    }

    /// Returns why the first step that cannot work in a pod of this cluster cannot, with the alternative.
    pub(crate) fn not_in_pods(&self, cluster: &Inventory) -> Option<String> {
        self.actions(cluster).find_map(|(_, act)| {
            let mut pods =
                act.machines(cluster).into_iter().filter(|machine| machine.transport.pod().is_some());
            let why = pods.find_map(|pod| act.action.not_in_pod(cluster, &pod.name))?;
            Some(format!("the step `{}` cannot be done: {why}", act.in_words()))
        })
    }
}

#[cfg(test)]
mod tests {
    use std::{path::Path, time::Duration};

    use super::*;
    use crate::{
        StepContext,
        tests::{cluster, parsed},
    };
    use netsplit_protocol::agent::Operation;
    use netsplit_spec::{
        cluster::{Kubernetes, LocalConnection, Store},
        policy::Roles,
    };

    fn pods() -> Inventory {
        let mut cluster = cluster(3);
        for node in &mut cluster.nodes {
            node.transport = format!("pod:{}", node.name).parse().unwrap();
        }
        (cluster.patroni.store, cluster.patroni.local) =
            (Some(Store::Kubernetes), Some(LocalConnection::Socket));
        cluster.kubernetes = Some(Kubernetes { api: vec![[10, 96, 0, 1].into()], ..Kubernetes::default() });
        cluster
    }

    fn prepared(step: &str) -> PreparedScenario {
        let text = format!("title = 'x'\nexpect = []\n[[step]]\nnode = '@leader'\n{step}");
        PreparedScenario::new(parsed(&text), Path::new(".")).expect("nothing to read")
    }

    #[test]
    fn only_a_pod_can_be_deleted() {
        for (more, grace) in [("", None), ("grace = '0s'", Some(0)), ("grace = '5s'", Some(5))] {
            let (prepared, pods) = (prepared(&format!("delete_pod = true\n{more}")), pods());
            let (_, act) = prepared.actions(&pods).next().expect("an action");
            let operation = act.action.operation(&StepContext::new(&pods, &Roles::default()));
            assert_eq!(operation, Ok(Operation::DeletePod { grace: grace.map(Duration::from_secs) }));
            assert_eq!(prepared.mistakes(Some(&pods)), []);
            assert!(prepared.mistakes(Some(&cluster(3)))[0].why.contains("needs a pod, but pg1 is"));
        }
    }

    #[test]
    fn a_step_that_cannot_work_in_a_pod_has_its_reason() {
        for (step, reason) in [
            ("stop = 'postgres'", None),
            ("kill = 'patroni'", None),
            ("link = 'down'", None),
            ("stop = 'patroni'", Some("the pod restarts it")),
            ("start = 'patroni'", Some("the pod restarts it")),
            ("pause = 'haproxy'", Some("no HAProxy in the pod of pg1")),
            ("reboot = true", Some("`delete_pod = true` ends it")),
            ("power_failure = true", Some("no power to lose")),
        ] {
            let unmet = prepared(step).unmet(&pods()).concat();
            assert!(reason.map_or(unmet.is_empty(), |reason| unmet.contains(reason)), "{step}: {unmet}");
        }
    }
}
