//! A hand-written hunt, for the tests of everything that reads one.

use crate::hunt::{
    ActionKind, CutAction, Disruption, HuntJournalEntry, HuntSettings, HuntTrial, NodeRole, PeerGroup, Ports,
    Recipe, RecipeAction, RecipeCut, RecipeStep, TrialOutcome, Wait, WorstHarm,
};
use netsplit_check::verdict::RunResult;
use netsplit_history::Harm;
use netsplit_scenario::Scenario;
use netsplit_spec::policy::Direction;
use netsplit_stories::Story;

/// Returns the journal of a hunt with a cut that hurts in two runs of three, the same before a power failure, and a cut that does no harm.
pub fn sample() -> Vec<HuntJournalEntry> {
    let scenario = Scenario::parse("s.toml", "0001", "title = \"A\"\nexpect = []\n[[step]]\nwait = \"2s\"");
    let figures =
        RunResult::of("0001", &scenario.expect("a good scenario"), &Story::failover().events).figures;
    let cut = |action| {
        let cut = RecipeCut {
            way: Direction::In,
            ports: Ports::Postgres,
            action,
            ..RecipeCut::isolation(PeerGroup::All)
        };
        RecipeStep { disruption: Disruption::Cut(cut), wait: Wait::Long }
    };
    let power = Disruption::Act(RecipeAction { what: ActionKind::PowerFailure, node: NodeRole::Leader });
    let harm = WorstHarm { kind: Harm::SplitBrain, story: "The old primary stayed writable".to_owned() };
    let trials = [
        (vec![cut(CutAction::Drop), RecipeStep { disruption: power, wait: Wait::Brief }], true),
        (vec![cut(CutAction::Drop)], true),
        (vec![cut(CutAction::Drop)], true),
        (vec![cut(CutAction::Drop)], false),
        (vec![cut(CutAction::Delay)], false),
    ];
    let trials = trials.into_iter().enumerate().map(|(index, (steps, hurts))| {
        let harm = hurts.then(|| harm.clone());
        let outcome = TrialOutcome { harm, figures: figures.clone(), steps_s: 30.0, pause_s: 0.1 };
        let recipe = Recipe(steps);
        HuntJournalEntry::Tried(Box::new(HuntTrial {
            number: index + 1,
            recipe,
            outcome: Some(outcome),
            error: None,
            took_s: 40.0,
        }))
    });
    let begun = HuntJournalEntry::Begun {
        at: jiff::Timestamp::UNIX_EPOCH,
        settings: HuntSettings { seed: 7, for_s: 300, labs: 2, by_chance: false },
        revision: netsplit_protocol::events::Revision::CURRENT.number,
    };
    [begun].into_iter().chain(trials).chain([HuntJournalEntry::Ended { took_s: 300.0 }]).collect()
}
