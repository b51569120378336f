use std::{collections::BTreeSet, time::Duration};

use crate::{
    hunt::{
        ActionKind, CutAction, Disruption, HarmTrials, HuntSearch, HuntTrial, NodeRole, PeerGroup, Ports,
        Recipe, RecipeAction, RecipeCut, RecipeStep, Space, TrialOutcome, Wait, WorstHarm, finds,
        kind_in_words, scenario::FindFacts, search::REPEATS, system::hunted,
    },
    trial_scenario::prepare,
};
use netsplit_check::verdict::RunResult;
use netsplit_history::Harm;
use netsplit_scenario::Scenario;
use netsplit_spec::{
    accept::TimeLimit,
    cluster::{HaproxyEndpoints, Inventory, Kubernetes, Node, Store, Target, Timings},
};
use netsplit_stories::Story;

const LAB: Space = Space { store: true, proxy: true, power: true };

/// A made-up cluster with a fault that only some recipes show.
type Planted = fn(&Recipe) -> Option<Harm>;

const LEADERS: [NodeRole; 2] = [NodeRole::Leader, NodeRole::FirstLeader];

/// Returns the index of the first step with such a cut.
fn cut(steps: &[RecipeStep], wanted: impl Fn(RecipeCut, Wait) -> bool) -> Option<usize> {
    steps.iter().position(|step| matches!(step.disruption, Disruption::Cut(cut) if wanted(cut, step.wait)))
}

/// Returns whether a step does this to one of these nodes.
fn acts(steps: &[RecipeStep], what: ActionKind, nodes: &[NodeRole]) -> bool {
    let is_wanted = |act: RecipeAction| act.what == what && nodes.contains(&act.node);
    steps.iter().any(|step| matches!(step.disruption, Disruption::Act(act) if is_wanted(act)))
}

/// The planted faults, from easy to hard to find, each with the number of runs in which the hunt must find it.
const PLANTED: [(Planted, usize); 4] = [
    // A cut of PostgreSQL's port on the leader that lasts longer than the leader key.
    (
        |Recipe(steps)| {
            let long = cut(steps, |cut, wait| {
                (cut.node, cut.peers, wait) == (NodeRole::Leader, PeerGroup::All, Wait::Long)
                    && cut.ports != Ports::Patroni
            });
            long.and(Some(Harm::SplitBrain))
        },
        30,
    ),
    // Replication does not arrive, and then the leader is gone.
    (
        |Recipe(steps)| {
            let first = cut(steps, |cut, _| {
                matches!(cut.peers, PeerGroup::Members | PeerGroup::All) && cut.ports != Ports::Patroni
            })?;
            acts(&steps[first..], ActionKind::PowerFailure, &LEADERS).then_some(Harm::WrongData)
        },
        100,
    ),
    // Late packets to the store, which no recipe of the first list has.
    (
        |Recipe(steps)| {
            let late = cut(steps, |cut, _| cut.peers == PeerGroup::Store && cut.action == CutAction::Delay);
            late.and(Some(Harm::Outage))
        },
        400,
    ),
    // Two events that are no cuts, on a standby and on the leader.
    (
        |Recipe(steps)| {
            let standby = acts(steps, ActionKind::KillPostgres, &[NodeRole::Standby]);
            (standby && acts(steps, ActionKind::Restart, &LEADERS)).then_some(Harm::NoRecovery)
        },
        600,
    ),
];

fn outcome(kind: Option<Harm>) -> TrialOutcome {
    let quiet = Story::healthy().writing(-8.0, 30.0).events;
    let scenario =
        Scenario::parse("s.toml", "s", "title = 't'\nstep = [{ wait = '1s' }]\nexpect = []").unwrap();
    let figures = RunResult::of("s", &scenario, &quiet).figures;
    let harm = kind.map(|kind| WorstHarm { kind, story: kind_in_words(kind).to_owned() });
    TrialOutcome { harm, figures, steps_s: 30.0, pause_s: 0.1 }
}

#[test]
fn nothing_is_cut_from_a_load_balancer_on_the_nodes() {
    let nodes = [1, 2].map(|last| Node::new(&format!("pg{last}"), Target::Local, [10, 0, 0, last].into()));
    let mut cluster = Inventory::new("main", Timings::DEFAULT, nodes.to_vec());
    assert!(!Space::of(&cluster).proxy, "there is none");
    for (on, proxy) in [(&nodes[..], false), (&[], true)] {
        let haproxy = HaproxyEndpoints::at(([10, 0, 0, 9], 5000).into());
        cluster.haproxy = Some(HaproxyEndpoints { on: on.to_vec(), ..haproxy });
        assert_eq!(Space::of(&cluster).proxy, proxy, "{on:?}");
    }
}

/// Hunts in a made-up cluster, with four runs under way at any time.
fn hunt(seed: u64, runs: usize, planted: impl Fn(&Recipe) -> Option<Harm>) -> Vec<HuntTrial> {
    let search = HuntSearch::new(LAB, seed, false);
    let mut trials: Vec<HuntTrial> = Vec::new();
    for number in 1..=runs {
        let recipe = search.next(&trials, 3 * number > 2 * runs);
        assert!(recipe.makes_sense(), "{recipe:?}");
        trials.push(HuntTrial { number, recipe, outcome: None, error: None, took_s: 40.0 });
        if let Some(over) = trials.len().checked_sub(4) {
            trials[over].outcome = Some(outcome(planted(&trials[over].recipe)));
        }
    }
    trials
}

#[test]
fn planted_faults_are_found_and_shrunk() {
    for (place, (planted, within)) in PLANTED.into_iter().enumerate() {
        for seed in 0..2 {
            let trials = hunt(seed, within, planted);
            let found = finds(&trials);
            let [found] = &found[..] else { panic!("fault {place}, seed {seed}: {} finds", found.len()) };
            assert!(planted(found.smallest).is_some());
            let simpler = found.smallest.simpler_among(&LAB);
            let smallest = simpler.iter().all(|recipe| planted(recipe).is_none());
            assert!(smallest, "fault {place}, seed {seed}: {}", found.smallest.in_words());
            let HarmTrials { did, ran, .. } = *found;
            assert!(did >= REPEATS && did == ran, "fault {place}, seed {seed}: {did} of {ran}");
        }
    }
}

/// The last fault has no cut. The search finds it only by chance.
#[test]
fn the_search_finds_faults_sooner_than_chance_does() {
    for (place, (planted, _)) in PLANTED[..3].iter().enumerate() {
        let hits = |recipe: &Recipe| planted(recipe).is_some();
        let first = |seed| hunt(seed, 90, planted).iter().position(|trial| hits(&trial.recipe));
        let searched = usize::midpoint(first(0).expect("a find"), first(1).expect("a find")) + 1;
        let (search, mut rng) = (HuntSearch::new(LAB, 0, true), fastrand::Rng::with_seed(1));
        let hit = (0..2000).filter(|_| hits(&search.draw(&mut rng))).count();
        assert!(searched * hit < 2000, "fault {place}: {searched} runs, and {hit} of 2000 by chance");
    }
}

#[test]
fn harm_that_does_not_happen_again_is_not_confirmed() {
    let first = std::cell::Cell::new(true);
    let trials = hunt(1, 60, |_| first.replace(false).then_some(Harm::WrongData));
    let found = finds(&trials);
    assert_eq!(
        (found.len(), found[0].did, found[0].ran),
        (1, 1, 2),
        "one more run, and nothing else is spent on it"
    );
}

#[test]
fn a_hunt_without_finds_tries_everything_once() {
    let trials = hunt(7, 200, |_| None);
    let different: BTreeSet<_> = trials.iter().map(|trial| format!("{:?}", trial.recipe)).collect();
    assert!(different.len() > 195, "{}", different.len());
    assert_eq!(hunt(7, 200, |_| None), trials, "the same seed makes the same hunt");
    assert_ne!(hunt(8, 200, |_| None), trials);
}

#[test]
fn every_recipe_is_a_good_scenario() {
    for disruption in [true, false].map(|first| Disruption::all(LAB, first)).concat() {
        let steps: &[_] = if disruption == Disruption::Revert {
            &[
                (Disruption::all(LAB, true)[0], Wait::Brief),
                (disruption, Wait::Long),
                (Disruption::all(LAB, true)[1], Wait::Long),
            ]
        } else {
            &[(disruption, Wait::Long)]
        };
        let recipe = Recipe::of(steps);
        prepare(&recipe.scenario(None), "one").unwrap_or_else(|error| panic!("{recipe:?}: {error}"));
    }
}

#[test]
fn every_kind_of_find_has_a_good_scenario() {
    let recipe = Recipe::of(&[(Disruption::all(LAB, true)[0], Wait::Long)]);
    for kind in [Harm::WrongData, Harm::NoRecovery, Harm::SplitBrain, Harm::Outage] {
        let harm = WorstHarm { kind, story: kind_in_words(kind).to_owned() };
        let outage = Some(TimeLimit::AtMost(Duration::from_secs(29)));
        let facts = FindFacts {
            harm: &harm,
            times: "Seen".to_owned(),
            lab: None,
            watchdog: false,
            outage,
            limit: None,
        };
        let text = recipe.scenario(Some(&facts)).text();
        let scenario = Scenario::parse("s", "s", &text).unwrap_or_else(|error| panic!("{text}: {error:?}"));
        assert_eq!(scenario.accept.outage, outage.filter(|_| kind == Harm::Outage));
    }
}

#[test]
fn a_hunt_draws_only_what_pods_can_do() {
    let pod =
        |n: u8| Node::new(&format!("pg{n}"), format!("pod:pg{n}").parse().unwrap(), [10, 0, 0, n].into());
    let mut pods = Inventory::new("main", Timings::FAST, (1..=3).map(pod).collect());
    pods.patroni.store = Some(Store::Kubernetes);
    pods.kubernetes = Some(Kubernetes { api: vec![[10, 96, 0, 1].into()], ..Kubernetes::default() });
    let all = hunted(None).faults(&pods).disruptions(true);
    assert!(all.len() > 50);
    for disruption in all {
        let draft = Recipe::of(&[(disruption, Wait::Long)]).scenario(None);
        assert_eq!(prepare(&draft, "drawn").unwrap().unmet(&pods), [""; 0], "{}", draft.text());
    }
}
