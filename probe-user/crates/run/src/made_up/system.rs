//! A made-up system, and a hunt on it, for the tests of everything that reads one.

use crate::hunt::{
    CutAction, Disruption, HuntJournalEntry, HuntSettings, HuntTrial, PeerGroup, Ports, Recipe, RecipeCut,
    TrialOutcome, Wait, WorstHarm, system::tolerable,
};
use netsplit_check::verdict::RunResult;
use netsplit_history::Harm;
use netsplit_protocol::events::{Environment, NodeRole, Source, Writable};
use netsplit_scenario::Scenario;
use netsplit_spec::{
    accept::Accept,
    clients::NEW_CONNECTIONS,
    cluster::{Inventory, LabFacts, Timings},
};
use netsplit_stories::{NODES, Story};

/// The table of a system with two ports and two servers. Only `db` has a unit.
const SYSTEM: &str = "[system]\nkind = 'commands'\nname = 'kv'\nfailover = '10s'\nports = { data = 7000, vote = 7001 }\n\
    env = { QUORUM = '1' }\nrole = 'kv role'\nwrite = 'kv put'\nread = 'kv list'\n\
    [system.server.db]\nunit = 'kv'\nstart = 'kv serve'\n[system.server.voter]\nstart = 'kv vote'\n";

/// The number of steps in the longest scenario that the made-up run can stand for.
const MOST_STEPS: usize = 20;

/// Returns a lab of the system.
pub fn cluster() -> Inventory {
    let node = |(name, last)| {
        format!("[[node]]\nname = '{name}'\ntransport = 'netns:{name}'\naddress = '10.88.0.{last}'\n")
    };
    let nodes: String = NODES.into_iter().zip(11..).map(node).collect();
    let cluster = Inventory::parse(&format!("{SYSTEM}{nodes}"), "inventory.toml").expect("a good inventory");
    Inventory { lab: Some(LabFacts::of_system("kv".to_owned(), Vec::new())), ..cluster }
}

fn environment(cluster: &Inventory) -> Environment {
    let story = Story::default().environment(0.0);
    let usual = story.events[0].after::<Environment>().expect("an environment").clone();
    Environment {
        versions: [("netsplit".to_owned(), "0.1.0".to_owned())].into(),
        cluster: cluster.name().to_owned(),
        system: cluster.system_facts(),
        timings: Timings::none(),
        lab: cluster.lab.clone(),
        ..usual
    }
}

/// Returns a run in which the leader is cut off from 0 s to 20 s. If it `splits`, the leader goes on acknowledging the writes of the
/// client beside it, and these are lost.
pub fn story(cluster: &Inventory, accept: Option<Accept>, splits: bool) -> Story {
    let says = |story: Story, at, node: &str, leads: bool| {
        let (role, writable) =
            if leads { (NodeRole::Leader, Writable::Yes) } else { (NodeRole::Follower, Writable::No) };
        story.tell(at, node, Source::System, role).tell(at, node, Source::System, writable)
    };
    let [old, new, _] = NODES;
    let mut story =
        Story::default().tell(-10.0, "", Source::Scenario, Environment { accept, ..environment(cluster) });
    for node in NODES {
        story = says(story, -9.0, node, node == old);
    }
    let steps_down = if splits { 25.0 } else { 1.0 };
    let beside = format!("beside-{old}");
    let story = story
        .with_clients()
        .others_write(NEW_CONNECTIONS, "", -8.0, 31.0)
        .writing(-8.0, 0.0)
        .step(-0.1, 0, "apply cut", "begin")
        .applied(0.0, old)
        .step(0.1, 0, "apply cut", "end")
        .hit(0.5, old, 0.0, 9)
        .write(2.0, 2.0, "unknown")
        .others_write(&beside, old, -8.0, if splits { steps_down } else { 0.0 })
        .writing(7.0, 31.0)
        .step(20.0, 1, "revert", "begin")
        .reverted(20.0, old)
        .step(20.0, 1, "revert", "end");
    let story = says(says(story, 6.0, new, true), steps_down, old, false);
    let mut story = story
        .rows(31.0, &[])
        .kept(31.0, |client, at| client != beside || at < 0.0)
        .over(31.5, MOST_STEPS, None);
    story.events.sort_by_key(|event| event.boot_ns);
    story
}

/// Returns the journal of a hunt on the system: a cut of one port loses writes, and a flapping link does no harm.
pub fn sample_of_a_system() -> Vec<HuntJournalEntry> {
    let cluster = cluster();
    let scenario = Scenario::parse("s.toml", "0001", "title = 'A'\nexpect = []\n[[step]]\nwait = '2s'");
    let scenario = scenario.expect("a good scenario");
    let accept = tolerable(&cluster);
    let whole = RecipeCut::isolation(PeerGroup::Nodes);
    let data = RecipeCut { ports: Ports::Named("data".parse().expect("a name")), ..whole };
    let harm = WorstHarm { kind: Harm::WrongData, story: "Two nodes were writable".to_owned() };
    let trials =
        [(whole, true), (data, true), (data, true), (RecipeCut { action: CutAction::Flap, ..whole }, false)];
    let trials = (1..).zip(trials).map(|(number, (cut, hurts))| {
        let figures =
            RunResult::of("0001", &scenario, &story(&cluster, Some(accept.clone()), hurts).of_today().events)
                .figures;
        let outcome =
            TrialOutcome { harm: hurts.then(|| harm.clone()), figures, steps_s: 30.0, pause_s: 0.1 };
        let recipe = Recipe::of(&[(Disruption::Cut(cut), Wait::Long)]);
        HuntJournalEntry::Tried(Box::new(HuntTrial {
            number,
            recipe,
            outcome: Some(outcome),
            error: None,
            took_s: 40.0,
        }))
    });
    let settings = HuntSettings { seed: 7, for_s: 180, labs: 1, by_chance: false };
    let begun = HuntJournalEntry::Begun {
        at: jiff::Timestamp::UNIX_EPOCH,
        settings,
        revision: netsplit_protocol::events::Revision::CURRENT.number,
    };
    let on = HuntJournalEntry::On(Box::new(environment(&cluster)));
    [begun, on].into_iter().chain(trials).chain([HuntJournalEntry::Ended { took_s: 180.0 }]).collect()
}
