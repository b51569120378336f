//! Refuses a run that can lose a logical replication slot. The slot's reader would miss changes for good.

use super::reserve::no_run;
use crate::{
    agents::{reachable, refused},
    words::listed,
};
use netsplit_protocol::agent::{Ability, Agent, CheckResult, Request, Slots, TO_THE_END};
use netsplit_scenario::{PreparedScenario, Step};
use netsplit_spec::{
    accept::{Accept, Limit},
    cluster::Inventory,
    document::in_a_row,
};

const KEEP: &str =
    "name the slot in `slots` of Patroni's dynamic configuration, or use the failover slots of PostgreSQL 17";

/// A part of a command that can cause a failover.
struct Failover {
    /// Its name in a refusal.
    name: String,
    accept: Accept,
    across_sites: bool,
}

/// Fails if a scenario can lose more slots than its `[accept]` allows. `agent` is connected to the cluster, if there is one already.
pub(super) fn refuse_loss_of_slots(
    scenarios: &[&PreparedScenario],
    cluster: &Inventory,
    agent: Option<&dyn Agent>,
) -> miette::Result<()> {
    let failovers: Vec<_> =
        scenarios.iter().filter_map(|prepared| Failover::in_scenario(prepared, cluster)).collect();
    refuse(&failovers, cluster, agent)
}

/// Does the same for a hunt or a map, which write their own scenarios. `verb` names the search.
pub(in crate::cli) fn refuse_loss_of_slots_by_search(
    verb: &str,
    cluster: &Inventory,
    agent: Option<&dyn Agent>,
) -> miette::Result<()> {
    let search =
        Failover { name: format!("the {verb}"), accept: cluster.accept.clone(), across_sites: false };
    refuse(&[search], cluster, agent)
}

/// Returns a finding of `netsplit doctor` for each slot that a failover can lose.
pub(in crate::cli) fn slots_at_risk(
    cluster: &Inventory,
    agent: &dyn Agent,
) -> miette::Result<Vec<CheckResult>> {
    let slots: Slots = agent.call(Request::Slots, TO_THE_END).map_err(refused)?;
    let fix = format!("{KEEP}; otherwise, a run with a fault needs `{}` in [accept]", Limit::LOST_SLOTS.key);
    let each = in_words(&slots, cluster, false).into_iter();
    Ok(each.map(|seen| CheckResult::fails("logical slot", Ability::Lacking, seen, &fix)).collect())
}

fn refuse(failovers: &[Failover], cluster: &Inventory, agent: Option<&dyn Agent>) -> miette::Result<()> {
    if failovers.is_empty() {
        return Ok(());
    }
    let slots = match agent {
        Some(agent) => agent.call(Request::Slots, TO_THE_END),
        None => reachable(cluster).0.call(Request::Slots, TO_THE_END),
    };
    let slots: Slots = slots.map_err(refused)?;
    for Failover { name, accept, across_sites } in failovers {
        let Some(most) = Limit::LOST_SLOTS.in_force(accept) else { continue };
        // A run waits for a lab whose servers are down, or says why it cannot begin.
        if slots.are_unseen() && cluster.lab.is_none() {
            let why =
                format!("{name} can lose a logical slot, and netsplit could ask no PostgreSQL for its slots");
            let fix = format!(
                "`netsplit doctor --cluster FILE` says which login is missing. To run without this check, write `{} = \"any\"` and a `because` into [accept]",
                Limit::LOST_SLOTS.key
            );
            return Err(no_run(cluster, &why, Some(fix)));
        }
        let at_risk = in_words(&slots, cluster, *across_sites);
        let count = f64::from(u32::try_from(at_risk.len()).unwrap_or(u32::MAX));
        if count > most {
            let why = format!(
                "{name} can lose a logical slot, by a failover or the rebuild of a node: {}",
                listed(at_risk, "; ")
            );
            let fix = format!(
                "{KEEP}. To accept the loss, write `{} = {count}` and a `because` into [accept] of the inventory, the suite or the scenario",
                Limit::LOST_SLOTS.key
            );
            return Err(no_run(cluster, &why, Some(fix)));
        }
    }
    Ok(())
}

/// Returns a clause for each slot that a failover can lose.
fn in_words(slots: &Slots, cluster: &Inventory, across_sites: bool) -> Vec<String> {
    let mut clauses = Vec::new();
    for (slot, nodes) in slots.at_risk(cluster, across_sites) {
        let have_answered = nodes.iter().all(|node| slots.by_node.contains_key(node));
        let verb = if have_answered { "is not" } else { "was not seen" };
        clauses.push(format!("`{slot}` {verb} on {}", in_a_row(&nodes, "or")));
    }
    clauses
}

impl Failover {
    fn in_scenario(prepared: &PreparedScenario, cluster: &Inventory) -> Option<Self> {
        let scenario = prepared.scenario();
        // Such a scenario gets a lab of its own.
        if cluster.lab.is_some() && !scenario.lab.unmet(cluster).is_empty() {
            return None;
        }
        // `when` does not count, because only the run learns some of its facts.
        scenario.steps.iter().any(Step::can_cause_a_failover).then(|| Self {
            name: format!("`{}`", scenario.id),
            accept: prepared.limits_on(cluster),
            across_sites: scenario.steps.iter().any(Step::changes_a_site),
        })
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::cli::run::briefing::tests::cluster;
    use netsplit_protocol::agent::{Answer, Refused, StopCheck};
    use netsplit_scenario::Scenario;

    /// A cluster in which pg2 lacks two slots of pg1.
    struct TwoSlots;

    impl Agent for TwoSlots {
        fn ask(&self, _: Request, _: &StopCheck<'_>) -> Result<Answer, Refused> {
            let by_node = [("pg1", &["audit", "feed", "kept"][..]), ("pg2", &["kept"])]
                .map(|(node, slots)| (node.to_owned(), slots.iter().map(ToString::to_string).collect()));
            Ok(Answer::Slots(Slots { by_node: by_node.into(), ..Slots::default() }))
        }
    }

    struct NoLogin;

    impl Agent for NoLogin {
        fn ask(&self, _: Request, _: &StopCheck<'_>) -> Result<Answer, Refused> {
            Ok(Answer::Slots(Slots { are_possible: true, ..Slots::default() }))
        }
    }

    #[test]
    fn slots_that_netsplit_cannot_read_need_the_limit_any() {
        let mut cluster = cluster(&["pg1", "pg2"]);
        for (limit, is_refused) in [("", true), ("lost_slots = 5", true), ("lost_slots = 'any'", false)] {
            cluster.accept = toml::from_str(limit).unwrap();
            assert_eq!(
                refuse_loss_of_slots_by_search("map", &cluster, Some(&NoLogin)).is_err(),
                is_refused,
                "{limit}"
            );
        }
    }

    #[test]
    fn a_fault_needs_a_limit_for_all_slots_at_risk() {
        const SWITCHOVER: &str = "switchover = '@any-replica'";
        let mut cluster = cluster(&["pg1", "pg2"]);
        for (step, of_scenario, of_inventory, is_refused) in [
            (SWITCHOVER, "", "", true),
            ("stop = 'patroni', node = '@leader'", "", "", true),
            ("rule = [{ node = '@leader', ports = [5432], action = 'drop' }]", "", "", true),
            ("exec = 'true', node = '@leader'", "", "", true),
            ("wait = '1s'", "", "", false),
            ("maintenance = true", "", "", false),
            (SWITCHOVER, "lost_writes = 'any'", "", true),
            (SWITCHOVER, "lost_slots = 1", "", true),
            (SWITCHOVER, "lost_slots = 2", "", false),
            (SWITCHOVER, "", "lost_slots = 'any'", false),
        ] {
            cluster.accept = toml::from_str(of_inventory).unwrap();
            let text = format!(
                "title = 't'\nexpect = []\nstep = [{{ {step} }}]\n[accept]\nbecause = 'x'\n{of_scenario}"
            );
            let prepared =
                PreparedScenario::new(Scenario::parse("s", "s", &text).unwrap(), Path::new(".")).unwrap();
            let refusal = refuse_loss_of_slots(&[&prepared], &cluster, Some(&TwoSlots)).err();
            assert_eq!(refusal.is_some(), is_refused, "{step} {of_scenario} {of_inventory}");
        }
        cluster.accept = Accept::default();
        let refusal = refuse_loss_of_slots_by_search("hunt", &cluster, Some(&TwoSlots)).unwrap_err();
        assert_eq!(
            refusal.to_string(),
            "no run can begin on `orders`: the hunt can lose a logical slot, by a failover or the rebuild of a node: \
             `audit` is not on pg2; `feed` is not on pg2"
        );
        assert!(refusal.help().unwrap().to_string().contains("`lost_slots = 2`"));
    }
}
