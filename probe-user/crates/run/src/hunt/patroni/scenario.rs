//! From a recipe to a scenario for Patroni.

use std::mem;

use crate::hunt::{PeerGroup, Recipe, RecipeCut, RecipeStep, Wait, scenario::FindFacts};
use netsplit_history::Harm;
use netsplit_scenario::{
    Condition, LabNeeds,
    draft::{
        DraftExpectation, DraftLoopback, DraftPorts, DraftRule, DraftSpan::Formula, DraftStep, DraftStepKind,
        ScenarioDraft,
    },
};
use netsplit_spec::policy::{Direction, Port, Protocol, Role};

/// How long a cluster may take to be healthy again once everything is undone. An old leader needs `pg_rewind`, and several attempts.
const HEALTHY: &str = "2 * ttl + 120s";

impl Recipe {
    /// Returns a scenario that does this. With `facts`, it also expects what a hunt saw.
    pub(super) fn scenario(&self, facts: Option<&FindFacts<'_>>) -> ScenarioDraft {
        let mut key_expires = false;
        let mut draft = self.draft_of_faults(facts, rule, |RecipeStep { disruption, wait }| {
            key_expires |= disruption.ousts_the_leader();
            match wait {
                Wait::Brief => vec![DraftStep::wait(Formula("3s"))],
                Wait::Long => long_wait(mem::take(&mut key_expires)),
            }
        });
        let mut ending = self.undoing();
        ending.push(DraftStep::until(Condition::Healthy, Formula(HEALTHY)));
        let mut comment = "Everything is undone. A healthy cluster comes back by itself.".to_owned();
        if !matches!(ending[0].kind, DraftStepKind::Revert) {
            comment.push('\n');
        }
        ending[0].comment = Some(comment);
        draft.steps.extend(ending);
        if let Some(facts) = facts {
            expect_the_find(&mut draft, facts);
        }
        draft
    }
}

fn long_wait(key_expires: bool) -> Vec<DraftStep> {
    let (why, length, overtime) = if key_expires {
        ("Time for the leader key to expire, and for a failover.", "ttl + loop_wait + 2s", "12s")
    } else {
        ("The leader key does not expire.", "2 * loop_wait + 5s", "ttl + 8s")
    };
    vec![
        DraftStep::wait(Formula(length)).explained(why),
        DraftStep::until(Condition::Writing, Formula(overtime)),
    ]
}

/// Adds the lab of a find, and what proves its harm.
fn expect_the_find(draft: &mut ScenarioDraft, facts: &FindFacts<'_>) {
    if let Some(lab) = facts.lab {
        draft.lab = LabNeeds {
            local: lab.local,
            patroni: lab.patroni.clone(),
            watchdog: facts.watchdog.then_some(true),
            ..LabNeeds::default()
        };
    }
    if let Some(limit) = &facts.limit {
        draft.accept = limit.clone();
        return;
    }
    let expectation = match facts.harm.kind {
        Harm::WrongData => DraftExpectation::LostWrites,
        // The scenario's last step fails.
        Harm::NoRecovery => return,
        Harm::SplitBrain => DraftExpectation::SplitBrain,
        Harm::Outage | Harm::PartialOutage | Harm::Unreplicated | Harm::StaleReads => {
            draft.accept.outage = facts.outage;
            let until = DraftStep::until(Condition::WritesBack, Formula("60s"));
            draft.steps.push(until.explained("Clients come back after the cluster."));
            DraftExpectation::WritesBackLate {
                not_before: Formula("ttl + loop_wait"),
                within: Formula("4 * ttl + 60s"),
            }
        }
    };
    draft.expectations = Some(vec![expectation]);
}

fn rule(cut: RecipeCut) -> DraftRule {
    let ends = match (cut.peers, cut.way) {
        (PeerGroup::All | PeerGroup::Store, _) => cut.ends_with_all(),
        (PeerGroup::Proxy, _) => cut.topology(&Role::Haproxy),
        (PeerGroup::OneStandby, _) => cut.topology(&Role::AnyReplica),
        (_, Direction::Both) => cut.topology(&Role::All),
        _ => cut.topology(&Role::Replica),
    };
    let mut rule = DraftRule { protocol: Protocol::Tcp, ..cut.rule_between(ends) };
    // The store may run on the node itself.
    if !rule.ends.is_topology() {
        rule.loopback = DraftLoopback::Included;
    }
    if cut.peers == PeerGroup::Store {
        rule.ports = DraftPorts::OfPeers(Port::Store);
    }
    rule
}
