//! Carries out an action on all its nodes at one moment.

use std::collections::HashMap;

use super::Cutting;
use netsplit_base::{errors::in_a_line, threads::at_once};
use netsplit_check::patroni::is_as_expected;
use netsplit_protocol::agent::{
    ActionOutcome, ActionRequest, Agent, Operation, Refused, Request, TO_THE_END,
};
use netsplit_scenario::{ActionStep, Scenario, StepContext, StepKind};
use netsplit_spec::{
    cluster::Inventory,
    policy::{Role, Roles},
};

/// The nodes that `@replica`, `@sync` and `@leader-site` meant in the last step that disturbed them.
///
/// A fault changes these groups: a manager replaces a synchronous standby that is paused. The step that ends the fault means the same nodes.
#[derive(Default)]
pub(super) struct Disturbed(HashMap<Role, Vec<String>>);

impl Disturbed {
    /// Returns the nodes of an action, or a single `None` if it names none.
    pub(super) fn nodes(
        &mut self,
        act: &ActionStep,
        context: &StepContext<'_>,
    ) -> Result<Vec<Option<String>>, String> {
        if let Some((_, site)) = act.action.changes_site() {
            return Ok(vec![Some(context.node_of_site(site)?)]);
        }
        let Some(node) = &act.node else { return Ok(vec![None]) };
        let mut all = Vec::new();
        for role in node.entries() {
            let earlier = self.0.get(role).filter(|_| act.action.restores()).cloned();
            let names = earlier.map_or_else(|| act.machines_for(role, context), Ok)?;
            if matches!(role, Role::Replica | Role::Sync | Role::StoreLeader | Role::LeaderSite)
                && !act.action.restores()
            {
                self.0.insert(role.clone(), names.clone());
            }
            for name in names.into_iter().map(Some) {
                if !all.contains(&name) {
                    all.push(name);
                }
            }
        }
        Ok(all)
    }
}

/// Joins the outcomes on all nodes. The step is judged by the first answer that is not as expected.
pub(super) fn joined(answers: Vec<Result<ActionOutcome, Refused>>) -> Result<ActionOutcome, Refused> {
    let count = answers.len();
    let said: Vec<_> = answers
        .iter()
        .map(|it| it.as_ref().map_or_else(|why| in_a_line(why), |it| it.said.clone()))
        .collect();
    let said = said.join("; ");
    match answers.into_iter().collect::<Result<Vec<_>, _>>() {
        Ok(outcomes) => {
            let requests = outcomes.into_iter().filter_map(|outcome| outcome.request);
            let request = requests.min_by_key(|answer| (answer.crash().is_none(), is_as_expected(answer)));
            Ok(ActionOutcome { said, request })
        }
        Err(refused) if count == 1 => Err(refused),
        Err(refused) => Err(Refused::of(refused.reason, said)),
    }
}

fn rehearsals<'s>(
    scenario: &'s Scenario,
    cluster: &Inventory,
) -> impl Iterator<Item = (&'s ActionStep, Operation)> {
    let setup = cluster.setup();
    scenario.steps.iter().filter(move |step| step.is_for(&setup)).filter_map(|step| match &step.kind {
        StepKind::Act(act) => Some((act, act.action.rehearsal()?)),
        _ => None,
    })
}

/// Returns whether a rehearsal of the actions may have anything to ask the hosts.
pub fn needs_rehearsal(scenario: &Scenario, cluster: &Inventory) -> bool {
    let is_on_each_node =
        |server| cluster.names().iter().all(|node| cluster.servers_on(node).contains(&server));
    let looks_for_server = scenario.steps.iter().any(|step| match &step.kind {
        StepKind::Act(act) => act.action.server().is_some_and(|server| !is_on_each_node(server)),
        _ => false,
    });
    looks_for_server || rehearsals(scenario, cluster).next().is_some()
}

/// Asks the hosts whether they would refuse an action, and changes nothing. If no node has a role yet, all must agree.
pub fn rehearse(
    scenario: &Scenario,
    cluster: &Inventory,
    cutting: &Cutting,
    roles: &Roles,
    agent: &dyn Agent,
) -> Result<(), String> {
    let roles = roles.clone().at_the_start();
    let context = StepContext::new(cluster, &roles);
    for (act, operation) in rehearsals(scenario, cluster) {
        let operation = operation.protecting(&cutting.protected(cluster));
        let nodes = match &act.node {
            Some(node) => context.names_of(node).or_else(|_| context.names_of(&Role::All))?,
            // Any node can lead its site when the step begins.
            None if act.action.changes_site().is_some() => context.names_of(&Role::All)?,
            None => continue,
        };
        let answers = at_once(nodes, |node| {
            let request =
                ActionRequest { node: Some(node), timeout: context.rest, operation: operation.clone() };
            agent.call::<ActionOutcome>(Request::Act(request), TO_THE_END)
        });
        if let Some(refused) = answers.into_iter().find_map(Result::err) {
            return Err(format!("the step `{}` cannot be done: {}", act.in_words(), in_a_line(&refused)));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use netsplit_protocol::{agent::RefusalReason, events::Answered};
    use netsplit_spec::cluster::{Node, Target, Timings};

    #[test]
    fn the_end_of_a_fault_means_the_nodes_that_had_it() {
        let node = |n: u8| Node::new(&format!("pg{n}"), Target::Local, [10, 0, 0, n].into());
        let cluster = Inventory::new("main", Timings::DEFAULT, (1..=3).map(node).collect());
        let mut disturbed = Disturbed::default();
        for (verb, node, leader, sync, expected) in [
            ("pause", "'*'", Some("pg1"), "pg2", "pg1 pg2 pg3"),
            ("pause", "['pg3', '@leader', 'pg1']", Some("pg1"), "pg2", "pg3 pg1"),
            ("pause", "'@sync'", Some("pg1"), "pg2", "pg2"),
            ("resume", "'@sync'", Some("pg1"), "pg3", "pg2"),
            ("stop", "'@sync'", Some("pg1"), "pg3", "pg3"),
            ("stop", "'@replica'", None, "", "pg2 pg3"),
            ("start", "'@replica'", Some("pg2"), "", "pg2 pg3"),
            ("stop", "'@replica'", Some("pg2"), "", "pg1 pg3"),
            (
                "stop",
                "'@sync'",
                Some("pg2"),
                "",
                "@sync means no node: the cluster has no synchronous standby",
            ),
        ] {
            let text = format!("title = 'x'\nexpect = []\n[[step]]\n{verb} = 'patroni'\nnode = {node}");
            let scenario = Scenario::parse("s.toml", "s", &text).expect("a good scenario");
            let StepKind::Act(act) = &scenario.steps[0].kind else { panic!("{text}") };
            let mut roles = Roles::led_by(leader).with_sync(BTreeSet::from([sync.to_owned()]));
            roles.old_leader = Some("pg1".to_owned());
            let nodes = disturbed.nodes(act, &StepContext::new(&cluster, &roles));
            let said = nodes
                .map_or_else(|why| why, |nodes| nodes.into_iter().flatten().collect::<Vec<_>>().join(" "));
            assert_eq!(said, expected, "{verb} {node}");
        }
    }

    #[test]
    fn one_failure_among_several_nodes_decides() {
        let answer = |status: u16| {
            let request = Some(Answered { status: Some(status), ..Answered::default() });
            Ok(ActionOutcome { said: status.to_string(), request })
        };
        let outcome = joined(vec![answer(200), answer(503), answer(202)]).expect("answers");
        assert_eq!((&*outcome.said, outcome.request.and_then(|it| it.status)), ("200; 503; 202", Some(503)));
        let refused = joined(vec![answer(200), Err(Refused::of(RefusalReason::Host, "no".to_owned()))]);
        assert_eq!(in_a_line(&refused.expect_err("a refusal")), "200; no");
    }
}
