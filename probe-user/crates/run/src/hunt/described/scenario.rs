//! From a recipe to a scenario for a described system. All its times follow from `failover`.

use std::time::Duration;

use crate::{
    hunt::{CutAction, PeerGroup, Recipe, RecipeCut, RecipeStep, Wait, scenario::FindFacts},
    policy_run::{await_a_failover, watch_the_return},
};
use netsplit_history::Harm;
use netsplit_scenario::{
    Condition,
    draft::{
        DraftExpectation, DraftRule,
        DraftSpan::{Exact, Formula},
        DraftStep, DraftStepKind, ScenarioDraft,
    },
};
use netsplit_spec::{
    accept::{CountLimit, TimeLimit},
    policy::{Direction, Protocol, Role},
};

/// Returns a scenario that does what the recipe says. With `facts`, the scenario fails as long as the system does that harm.
pub(super) fn draft(recipe: &Recipe, failover: Duration, facts: Option<&FindFacts<'_>>) -> ScenarioDraft {
    let mut draft = recipe.draft_of_faults(facts, |cut| rule(cut, failover), waits);
    let mut undoing = recipe.undoing().into_iter();
    draft.steps.extend(undoing.next().map(|first| first.explained("Everything is undone.")));
    draft.steps.extend(undoing);
    draft.steps.push(watch_the_return(Formula("failover")));
    let healthy = DraftStepKind::Until {
        condition: Condition::Healthy,
        within: Formula("4 * failover + 60s"),
        required: facts.is_some_and(|facts| facts.harm.kind == Harm::NoRecovery),
    };
    draft.steps.push(DraftStep::from(healthy).explained("A healthy cluster comes back by itself."));
    if let Some(facts) = facts {
        fail_on_the_find(&mut draft, facts);
    }
    draft
}

fn waits(step: RecipeStep) -> Vec<DraftStep> {
    match step.wait {
        Wait::Brief => vec![DraftStep::wait(Formula("0.25 * failover"))],
        // The overtime makes an outage that only the revert would end clearly longer than its limit.
        Wait::Long => await_a_failover(Formula("2 * failover"), Formula("failover")).into(),
    }
}

/// Adds the lab of a find, and the limit or the expectation that its harm breaks.
fn fail_on_the_find(draft: &mut ScenarioDraft, facts: &FindFacts<'_>) {
    if let Some(lab) = facts.lab {
        draft.lab.set.clone_from(&lab.set);
    }
    if let Some(limit) = &facts.limit {
        draft.accept = limit.clone();
        return;
    }
    let expectation = match facts.harm.kind {
        Harm::WrongData => {
            draft.accept.lost_writes_anywhere = Some(CountLimit::AtMost(0));
            DraftExpectation::NoLostWrites
        }
        // The scenario's last step fails.
        Harm::NoRecovery => return,
        Harm::SplitBrain => DraftExpectation::NoSplitBrain,
        Harm::Outage | Harm::PartialOutage | Harm::Unreplicated | Harm::StaleReads => {
            let Some(TimeLimit::AtMost(most)) = facts.outage else { return };
            DraftExpectation::EachOutageAtMost(Exact(most))
        }
    };
    draft.expectations = Some(vec![expectation]);
}

/// Returns the rule of a cut. No cut touches `lo`, because the system's commands use it.
fn rule(cut: RecipeCut, failover: Duration) -> DraftRule {
    let mut rule = cut.rule_between(match (cut.peers, cut.way) {
        (PeerGroup::All, _) => cut.ends_with_all(),
        (PeerGroup::OneFollower, _) => cut.topology(&Role::AnyReplica),
        (PeerGroup::Nodes, Direction::Both) => cut.topology(&Role::All),
        _ => cut.topology(&Role::Replica),
    });
    match cut.action {
        // With ports, `any` is TCP and UDP. Only TCP can be reset.
        CutAction::Reset => rule.protocol = Protocol::Tcp,
        CutAction::Flap => rule.flap = Some(failover),
        _ => {}
    }
    rule
}
