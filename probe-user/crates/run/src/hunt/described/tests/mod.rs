mod runs;

use std::{fs, path::Path, time::Duration};

use miette::Diagnostic;

use super::{ServerAction, ServerVerb, space::SystemSpace};
use crate::{
    hunt::{
        Disruption, HuntResult, HuntSearch, HuntTrial, JOURNAL, NodeRole, PeerGroup, Ports, Recipe,
        RecipeCut, TrialOutcome, Wait, WorstHarm, check, finds, kind_in_words,
        scenario::FindFacts,
        search::REPEATS,
        system::{Faults, Hunted, hunted, tolerable},
    },
    made_up::system::{cluster, sample_of_a_system, story},
    trial_scenario::prepare,
};
use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_history::Harm;
use netsplit_protocol::events::EventKind;
use netsplit_scenario::{Condition, Scenario, StepKind};
use netsplit_spec::{
    accept::{Accept, CountLimit, TimeLimit},
    cluster::{Inventory, LabFacts, Timings},
    policy::Direction,
    system::System,
};
use netsplit_stories::{Story, boot};

fn system() -> Box<dyn Hunted> {
    hunted(cluster().system_facts().as_ref())
}

fn changed(change: impl Fn(&mut System)) -> Inventory {
    let mut cluster = cluster();
    cluster.system.iter_mut().for_each(change);
    cluster
}

fn judged(story: &Story) -> RunResult {
    let scenario =
        Scenario::parse("s.toml", "s", "title = 't'\nstep = [{ wait = '1s' }]\nexpect = []").unwrap();
    RunResult::of("s", &scenario, &story.events)
}

/// Hunts on one made-up cluster that loses writes if `hurts` says so.
fn hunt(
    cluster: &Inventory,
    runs: usize,
    by_chance: bool,
    hurts: impl Fn(&Recipe) -> bool,
) -> Vec<HuntTrial> {
    let search = HuntSearch::among(system().faults(cluster), 1, by_chance);
    let figures = judged(&story(cluster, None, false)).figures;
    let mut trials = Vec::new();
    for number in 1..=runs {
        let recipe = search.next(&trials, false);
        let harm = hurts(&recipe).then(|| WorstHarm { kind: Harm::WrongData, story: "lost".to_owned() });
        let outcome = Some(TrialOutcome { harm, figures: figures.clone(), steps_s: 30.0, pause_s: 0.1 });
        trials.push(HuntTrial { number, recipe, outcome, error: None, took_s: 40.0 });
    }
    trials
}

fn assert_can_run(recipe: &Recipe, cluster: &Inventory) {
    let draft = system().scenario(recipe, None);
    let text = draft.text();
    let prepared = prepare(&draft, "one").unwrap_or_else(|error| panic!("{text}: {error}"));
    assert_eq!(prepared.unmet(cluster), [""; 0], "{text}");
}

#[test]
fn writes_that_an_isolated_leader_loses_are_found_and_shrunk_in_seven_runs() {
    let data = Ports::Named("data".parse().unwrap());
    let trials = hunt(&cluster(), 7, false, |Recipe(steps)| {
        steps.iter().any(|step| {
            let Disruption::Cut(cut) = step.disruption else { return false };
            (cut.node, step.wait) == (NodeRole::Leader, Wait::Long)
                && [PeerGroup::All, PeerGroup::Nodes].contains(&cut.peers)
                && [Ports::All, data].contains(&cut.ports)
        })
    });
    let found = finds(&trials);
    let smallest = RecipeCut { ports: data, way: Direction::In, ..RecipeCut::isolation(PeerGroup::Nodes) };
    assert_eq!(*found[0].smallest, Recipe::of(&[(Disruption::Cut(smallest), Wait::Long)]));
    assert_eq!((found.len(), found[0].did, found[0].ran), (1, REPEATS, REPEATS));
}

#[test]
fn a_hunt_begins_with_every_shape_port_and_server() {
    let titles: Vec<_> =
        hunt(&cluster(), 21, false, |_| false).iter().map(|trial| trial.recipe.in_words()).collect();
    insta::assert_snapshot!(titles.join("\n"));
}

#[test]
fn every_first_step_can_run_on_the_cluster() {
    for disruption in SystemSpace::of(&cluster()).disruptions(true) {
        assert_can_run(&Recipe::of(&[(disruption, Wait::Long)]), &cluster());
    }
}

#[test]
fn every_recipe_of_a_long_hunt_can_run_also_on_a_small_cluster_without_ports_and_servers() {
    let mut small = changed(|system| {
        system.ports.clear();
        system.server.clear();
    });
    small.nodes.pop();
    for (cluster, by_chance) in [(cluster(), false), (cluster(), true), (small, false)] {
        for trial in hunt(&cluster, 80, by_chance, |_| false) {
            assert_can_run(&trial.recipe, &cluster);
        }
    }
}

#[test]
fn no_server_is_stopped_while_its_peers_are_out_of_reach() {
    let space = SystemSpace::of(&cluster());
    let act = |verb, node| Disruption::Server(ServerAction { verb, server: "db".parse().unwrap(), node });
    let stop = (act(ServerVerb::Stop, NodeRole::FirstLeader), Wait::Long);
    let cut = (Disruption::Cut(RecipeCut::isolation(PeerGroup::Nodes)), Wait::Brief);
    for (steps, is_tried) in [
        (&[cut, stop][..], false),
        (&[(act(ServerVerb::Pause, NodeRole::Follower), Wait::Brief), stop], false),
        (&[(act(ServerVerb::Kill, NodeRole::Follower), Wait::Brief), stop], true),
        (&[cut, (Disruption::Revert, Wait::Brief), stop], true),
        (&[cut, (act(ServerVerb::Kill, NodeRole::FirstLeader), Wait::Long)], true),
    ] {
        assert_eq!(space.allows(&Recipe::of(steps)), is_tried, "{steps:?}");
    }
    assert!(!space.likely().contains(&Recipe::of(&[cut, stop])));
}

#[test]
fn the_leader_is_cut_only_when_a_node_leads() {
    let cut = |node, peers| (Disruption::Cut(RecipeCut { node, ..RecipeCut::isolation(peers) }), Wait::Long);
    let (first, last) = (cut(NodeRole::Leader, PeerGroup::Nodes), cut(NodeRole::Leader, PeerGroup::All));
    let without_majority = Recipe::of(&[first, cut(NodeRole::Follower, PeerGroup::Nodes), last]);
    assert!(!SystemSpace::of(&cluster()).allows(&without_majority));

    for hunted in [system(), hunted(None)] {
        let prepared = prepare(&hunted.scenario(&Recipe::of(&[first, last]), None), "one").unwrap();
        let steps = &prepared.scenario().steps;
        let second = steps.iter().rposition(|step| matches!(step.kind, StepKind::Apply(_))).unwrap();
        let StepKind::Until(until) = &steps[second - 1].kind else { panic!("{steps:?}") };
        assert_eq!((&until.condition, until.required), (&Condition::HasLeader, true));
    }
    let leads = |story: &Story| Condition::HasLeader.holds(&story.events, &[], Timings::DEFAULT);
    let leaderless = Story::healthy().leader(1.0, None);
    assert!(!leads(&leaderless) && leads(&leaderless.leader(2.0, Some("pg2"))));
}

#[test]
fn on_hosts_a_server_without_a_unit_is_only_paused() {
    let hosts = Inventory { lab: None, ..cluster() };
    let verbs = |name: &str| -> Vec<_> {
        let all = SystemSpace::of(&hosts).disruptions(true).into_iter();
        all.filter_map(|disruption| match disruption {
            Disruption::Server(act) if act.server.as_str() == name && act.node == NodeRole::Leader => {
                Some(act.verb)
            }
            _ => None,
        })
        .collect()
    };
    assert_eq!(verbs("db"), [ServerVerb::Pause, ServerVerb::Kill, ServerVerb::Stop]);
    assert_eq!(verbs("voter"), [ServerVerb::Pause]);
}

#[test]
fn writes_that_only_a_client_beside_a_node_lost_are_harm() {
    let harm = |cluster: &Inventory, splits| {
        let story = story(cluster, Some(tolerable(cluster)), splits).of_today();
        WorstHarm::of(&judged(&story), &story.events, cluster).map(|harm| harm.kind)
    };
    assert_eq!(harm(&cluster(), true), Some(Harm::WrongData));
    assert_eq!(harm(&cluster(), false), None);
    let accepting = |change: fn(&mut Accept)| {
        let mut cluster = cluster();
        change(&mut cluster.accept);
        cluster
    };
    let lossy = accepting(|it| it.lost_writes = Some(CountLimit::AtMost(500)));
    assert_eq!(harm(&lossy, true), Some(Harm::SplitBrain));
    let hasty = accepting(|it| it.outage = Some(TimeLimit::AtMost(Duration::from_secs(3))));
    assert_eq!(harm(&hasty, false), Some(Harm::Outage));
    assert_eq!(tolerable(&cluster()).outage_s(), Some(15.0));
}

#[test]
fn an_old_leader_that_never_steps_down_has_discarded_nothing() {
    let told = |story: &Story| WorstHarm::of(&judged(story), &story.events, &cluster()).unwrap().story;
    let rejoins = story(&cluster(), Some(tolerable(&cluster())), true).of_today();
    assert!(told(&rejoins).ends_with("was discarded"));
    let is_role = |kind| [EventKind::Role, EventKind::Writable].contains(&kind);
    let stays = rejoins.without(|event| is_role(event.kind()) && event.boot_ns > boot(20.0));
    assert!(told(&stays).starts_with("Two nodes stayed writable to the end"));
}

#[test]
fn a_run_whose_writes_were_not_read_back_is_not_harmless() {
    let whole = story(&cluster(), None, false);
    assert_eq!(judged(&whole).doubt(), None);
    let unread = whole.without(|event| [EventKind::RowsFound, EventKind::RowsKept].contains(&event.kind()));
    assert!(judged(&unread).doubt().is_some());
}

#[test]
fn the_scenario_of_a_find() {
    insta::assert_snapshot!(HuntResult::of("hunt", &sample_of_a_system()).finds[0].scenario);
}

#[test]
fn the_scenario_of_a_find_fails_only_if_the_harm_shows() {
    let recipe = Recipe::of(&[(Disruption::Cut(RecipeCut::isolation(PeerGroup::Nodes)), Wait::Long)]);
    let lab = LabFacts::of_system("kv".to_owned(), vec!["QUORUM=\"2\"".to_owned()]);
    let verdict = |kind: Harm, limit, splits| {
        let harm = WorstHarm { kind, story: kind_in_words(kind).to_owned() };
        let outage = Some(TimeLimit::AtMost(Duration::from_secs(limit)));
        let facts = FindFacts {
            harm: &harm,
            times: "Seen".to_owned(),
            lab: Some(&lab),
            watchdog: false,
            outage,
            limit: None,
        };
        let scenario = Scenario::parse("s", "s", &system().scenario(&recipe, Some(&facts)).text()).unwrap();
        assert_eq!(scenario.lab.set, lab.set);
        RunResult::of("s", &scenario, &story(&cluster(), None, splits).events).verdict
    };
    for kind in [Harm::WrongData, Harm::SplitBrain] {
        assert_eq!(
            [true, false].map(|splits| verdict(kind, 15, splits)),
            [RunVerdict::Fail, RunVerdict::Pass],
            "{kind:?}"
        );
    }
    assert_eq!(
        [3, 15].map(|limit| verdict(Harm::Outage, limit, false)),
        [RunVerdict::Fail, RunVerdict::Pass]
    );
    assert_eq!(verdict(Harm::NoRecovery, 15, false), RunVerdict::Pass);
}

#[test]
fn a_cluster_without_roles_or_a_client_is_refused() {
    let nowhere = Path::new("/nonexistent");
    assert!(check(&cluster(), true, nowhere).is_ok());
    for (cluster, said) in [
        (changed(|system| system.role = None), "`kv` could not find the leader: [system] has no `role`"),
        (changed(|system| system.write = None), "would find no lost writes: [system] has no `write`"),
        (changed(|system| system.read = None), "would find no lost writes: [system] has no `read`"),
        (Inventory { system: None, ..cluster() }, "the inventory has only nodes"),
    ] {
        let refusal = check(&cluster, true, nowhere).unwrap_err();
        assert!(refusal.to_string().ends_with(said), "{refusal}");
        assert!(refusal.help().unwrap().to_string().contains("`role`, `write` and `read`"));
    }
}

#[test]
fn a_hunt_goes_on_only_with_its_own_system() {
    let folder = tempfile::tempdir().unwrap();
    let lines: Vec<_> =
        sample_of_a_system().iter().map(|entry| serde_json::to_string(entry).unwrap()).collect();
    fs::write(folder.path().join(JOURNAL), lines.join("\n")).unwrap();
    assert!(check(&cluster(), true, folder.path()).is_ok());
    let usual = Inventory::new("main", Timings::FAST, cluster().nodes);
    for other in [changed(|system| system.name = Some("other".to_owned())), usual] {
        let said = check(&other, true, folder.path()).unwrap_err().to_string();
        assert!(said.ends_with("has a hunt on another system: the system `kv`"), "{said}");
    }
}
