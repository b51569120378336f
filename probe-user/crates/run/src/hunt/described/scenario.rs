//! From a recipe to a scenario file for a described system. All its times follow from `failover`.

use std::time::Duration;

use toml_edit::Array;

use crate::hunt::{
    CutAction, Disruption, HarmKind, PeerGroup, Recipe, RecipeCut, RecipeStep, Wait,
    scenario::{FindFacts, UNTIL_A_LEADER, cut_head, sentence, until_decided},
};
use netsplit_spec::{accept::TimeLimit, policy::Direction, system::Period};

const BEFORE: &str = "# Normal operation first, for comparison.\n[[step]]\nwait = \"2s\"";

const BRIEF: &str = "[[step]]\nwait = \"0.25 * failover\"";

/// The second step makes an outage that only the revert would end clearly longer than its limit.
const LONG: &str = "# Time for a failover, and for writes on both sides.\n[[step]]\nwait = \"2 * failover\"\n\n\
    [[step]]\nuntil = \"writing\"\nwithin = \"failover\"";

const AFTER: &str = "# A node that comes back can do harm, too.\n[[step]]\nwait = \"failover\"\n\n\
    # A healthy cluster comes back by itself.\n[[step]]\nuntil = \"healthy\"\nwithin = \"4 * failover + 60s\"";

/// Returns the text of a scenario that does what the recipe says. With `facts`, the scenario fails as long as the system does that harm.
pub(super) fn text(recipe: &Recipe, failover: Duration, facts: Option<&FindFacts<'_>>) -> String {
    let expectation = facts.and_then(expectation);
    let mut parts = vec![head(recipe, facts, expectation.is_some())];
    if let Some(facts) = facts {
        parts.extend(lab_table(facts));
        parts.extend(accept_table(facts));
    }
    parts.push(BEFORE.to_owned());
    parts.extend(steps(recipe, failover));
    parts.extend(until_decided(recipe, facts).map(str::to_owned));
    let undo: Vec<_> = undo(recipe).map(|keys| format!("[[step]]\n{keys}")).collect();
    parts.push(format!("# Everything is undone.\n{}", undo.join("\n\n")));
    if facts.is_some_and(|facts| facts.harm.kind == HarmKind::NotHealthy) {
        parts.push(format!("{AFTER}\nrequired = true"));
    } else {
        parts.push(AFTER.to_owned());
    }
    if let Some(keys) = expectation {
        parts.push(format!("[[expect]]\n{keys}"));
    }
    parts.join("\n\n") + "\n"
}

/// Returns the keys before the first table.
fn head(recipe: &Recipe, facts: Option<&FindFacts<'_>>, has_expectation: bool) -> String {
    let mut lines = vec![format!("title = \"{}\"", sentence(recipe.in_words()))];
    if let Some(FindFacts { harm, times, .. }) = facts {
        lines.push(format!("description = \"\"\"\n{harm}.\n{times}.\n\"\"\""));
    }
    if !has_expectation {
        lines.push("expect = []".to_owned());
    }
    lines.join("\n")
}

/// Returns the table `[lab]`, if the lab of the find had settings of its own.
fn lab_table(facts: &FindFacts<'_>) -> Option<String> {
    let settings = &facts.lab?.set;
    if settings.is_empty() {
        return None;
    }
    Some(format!("[lab]\nset = {}", settings.iter().collect::<Array>()))
}

/// Returns the table `[accept]`, if the harm needs a limit to fail the run.
fn accept_table(facts: &FindFacts<'_>) -> Option<String> {
    match &facts.limit {
        Some(table) => Some(table.clone()),
        None if facts.harm.kind == HarmKind::LostWrites => {
            Some("[accept]\nlost_writes_anywhere = 0".to_owned())
        }
        None => None,
    }
}

/// Returns the steps that do what the recipe says, with their waits.
fn steps(recipe: &Recipe, failover: Duration) -> Vec<String> {
    let mut steps = Vec::new();
    for (number, RecipeStep { disruption, wait }) in (1..).zip(&recipe.0) {
        if number > 1 && disruption.names_the_leader() {
            steps.push(UNTIL_A_LEADER.to_owned());
        }
        let keys = match disruption {
            Disruption::Cut(cut) => cut_step(*cut, number, failover),
            Disruption::Server(act) => act.step(),
            Disruption::Act(act) => act.step(),
            Disruption::Revert => "revert = true".to_owned(),
        };
        steps.push(format!("# {}.\n[[step]]\n{keys}", sentence(disruption.in_words())));
        steps.push(if *wait == Wait::Brief { BRIEF } else { LONG }.to_owned());
    }
    steps
}

/// Returns the keys of the steps that undo what still lasts after the recipe.
fn undo(recipe: &Recipe) -> impl Iterator<Item = String> {
    let disruptions = || recipe.0.iter().rev().map(|step| step.disruption);
    let mut since_revert = disruptions().take_while(|disruption| *disruption != Disruption::Revert);
    let revert = since_revert.any(|disruption| matches!(disruption, Disruption::Cut(_)));
    let servers = disruptions().filter_map(|disruption| match disruption {
        Disruption::Server(act) => Some(act.undo()),
        _ => None,
    });
    revert.then(|| "revert = true".to_owned()).into_iter().chain(servers)
}

/// Returns the expectation that the harm breaks. A cluster that does not recover needs none: the scenario's last step fails.
fn expectation(facts: &FindFacts<'_>) -> Option<String> {
    Some(match facts.harm.kind {
        _ if facts.limit.is_some() => return None,
        HarmKind::LostWrites => "that = \"no-acknowledged-write-lost\"\nclient = \"*\"".to_owned(),
        HarmKind::NotHealthy => return None,
        HarmKind::SplitBrain => "that = \"two-writable-primaries\"\nat_most = \"0s\"".to_owned(),
        HarmKind::Outage => {
            let limit = facts.outage.filter(|limit| *limit != TimeLimit::Any)?;
            format!("that = \"writes-stop\"\nclient = \"*\"\nat_most = \"{limit}\"")
        }
    })
}

/// Returns the keys of a step that cuts. No cut touches `lo`, because the system's commands use it.
fn cut_step(cut: RecipeCut, number: usize, failover: Duration) -> String {
    let place = match (cut.peers, cut.way) {
        (PeerGroup::All, way) => {
            format!(
                "[[step.rule]]\nnode = \"{}\"\ndirection = \"{way}\"\npeers = [\"*\"]",
                cut.node.words().1
            )
        }
        (PeerGroup::OneFollower, _) => cut.topology("@any-replica"),
        (PeerGroup::Nodes, Direction::Both) => cut.topology("*"),
        _ => cut.topology("@replica"),
    };
    // With ports, `any` is TCP and UDP. Only TCP can be reset.
    let protocol = if cut.action == CutAction::Reset { "tcp" } else { "any" };
    let flap = if cut.action == CutAction::Flap {
        format!("\nflap = {{ period = \"{}\", duty = 0.5 }}", Period(failover))
    } else {
        String::new()
    };
    let (head, ports, action) = (cut_head(number), cut.ports.keys(), cut.action.keys());
    format!("{head}\n\n{place}\nprotocol = \"{protocol}\"{ports}\n{action}{flap}")
}
