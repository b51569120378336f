//! Tests with simulated runs.

use std::{collections::BTreeMap, path::Path, slice, sync::atomic::Ordering};

use super::{
    Comparison, ComparisonJournalEntry, JOURNAL, Reading, Strength, VariantError, check_factors,
    read_journal, run, system::are_alike, variants,
};
use crate::{
    crew::{ClusterPool, CrewListener, CrewNotice},
    made_up::{
        comparison::{made_up, planned, sample_of_a_system},
        pool::{Fault, MadeUp, well},
        system::cluster,
    },
};
use netsplit_check::verdict::RunVerdict;
use netsplit_spec::{
    cluster::{Inventory, LabFacts, Timings},
    policy::Action,
};

struct Silent;

impl CrewListener for Silent {
    fn notice(&mut self, _: CrewNotice<'_>) {}
}

fn go(lab: &mut MadeUp, vary: &[&str], repeat: u32) -> Comparison {
    side_by_side(slice::from_mut(lab), vary, repeat).0
}

fn side_by_side(
    labs: &mut [MadeUp],
    vary: &[&str],
    repeat: u32,
) -> (Comparison, Vec<ComparisonJournalEntry>) {
    let (settings, variants) = planned(vary, repeat, labs.len().try_into().expect("few labs"));
    let folder = tempfile::tempdir().expect("a folder");
    let directory = folder.path().join("out");
    let pressed = labs[0].pressed.clone();
    let stop = || pressed.load(Ordering::Relaxed);
    let mut pools: Vec<_> = labs.iter_mut().map(|one| one as &mut dyn ClusterPool).collect();
    let comparison =
        run(&settings, &variants, &directory, &mut pools, &stop, &mut Silent).expect("there is room");
    assert!(directory.join(JOURNAL).exists());
    (comparison, read_journal(&directory).expect("a journal"))
}

fn difference<'c>(
    comparison: &'c Comparison,
    measure: &str,
    one: &str,
    other: &str,
) -> &'c super::Difference {
    let wanted =
        |found: &&super::Difference| found.measure == measure && found.one == one && found.other == other;
    comparison.differences.iter().find(wanted).expect("they were compared")
}

#[test]
fn differences_are_distinguished_from_noise() {
    let comparison = go(&mut MadeUp::default(), &["action=drop,reject,reset", "ports=5432,8008"], 5);
    assert_eq!(comparison.counted(), (30, 30));
    assert_eq!(comparison.cells.len(), 6);
    let reading = comparison.cells[0].runs[0].readings["new_leader"];
    assert!(matches!(reading, Reading::Number(seconds) if (22.0..26.0).contains(&seconds)), "{reading:?}");
    assert_eq!(comparison.cells[4].levels, ["reset", "5432"]);
    assert_eq!(comparison.cells[4].runs[0].readings["new_leader"], Reading::NEVER);
    assert_eq!(difference(&comparison, "new_leader", "drop", "reset").strength, Strength::Larger);
    assert_eq!(difference(&comparison, "new_leader", "drop", "reject").strength, Strength::Noise);
    assert_eq!(difference(&comparison, "writes_lost", "drop", "reset").strength, Strength::Alike);
    let ports = comparison.differences.iter().filter(|one| one.factor == "ports");
    assert!(ports.clone().count() > 0 && ports.clone().all(|one| one.given.len() == 1));
    assert!(ports.into_iter().all(|one| one.strength != Strength::Larger), "ports make no difference here");
}

#[test]
fn few_runs_show_no_difference() {
    let comparison = go(&mut MadeUp::default(), &["action=drop,reject,reset"], 2);
    assert_eq!(difference(&comparison, "new_leader", "drop", "reset").strength, Strength::TooFew);
}

#[test]
fn labs_side_by_side_make_each_run_once_and_are_removed() {
    let mut labs: [MadeUp; 3] = Default::default();
    let (comparison, entries) = side_by_side(&mut labs, &["action=drop,reset", "ttl=20,30"], 6);
    let count = |what| labs.iter().map(|lab| lab.count(what)).sum::<usize>();
    assert_eq!(comparison.counted(), (24, 24));
    assert_eq!(count("run "), 24);
    assert_eq!(count("make "), count("remove "));
    assert!(count("make ") <= 6, "a lab for each ttl and worker, and it stays");
    let mut turns: Vec<_> = comparison.cells.iter().flat_map(|cell| &cell.runs).map(|run| run.turn).collect();
    turns.sort_unstable();
    assert_eq!(turns, (1..=24).collect::<Vec<_>>());
    assert!(matches!(
        entries.last(),
        Some(ComparisonJournalEntry::Ended { interrupted: false, stopped: None, .. })
    ));
}

#[test]
fn a_cluster_that_does_not_come_back_is_made_again() {
    let heals = || [Ok(well()), Ok(well()), Err("pg3 does not come back")].into();
    let mut lab = MadeUp { heals: heals(), ..MadeUp::default() };
    let comparison = go(&mut lab, &["action=drop,reset"], 3);
    assert_eq!((comparison.counted(), lab.count("make ")), ((6, 6), 2));

    let mut lab = MadeUp { heals: heals(), room: Some(1), ..MadeUp::default() };
    let comparison = go(&mut lab, &["action=drop,reset"], 3);
    assert_eq!(comparison.counted(), (3, 3));
    let why = comparison.stopped.unwrap_or_default();
    assert_eq!(why, "the lab `main` cannot be made: there is no room");
}

#[test]
fn an_interrupted_comparison_reports_the_finished_runs() {
    let mut lab = MadeUp::default().with(4, Fault::Interrupted(RunVerdict::Pass));
    let comparison = go(&mut lab, &["action=drop,reset"], 3);
    assert!(comparison.interrupted);
    assert_eq!(comparison.counted(), (3, 4), "the run that was interrupted does not count");
    assert_eq!(lab.count("remove "), 1);
}

#[test]
fn a_run_without_a_record_is_reported_and_does_not_count() {
    let mut lab = MadeUp::default().with(2, Fault::NoRecord);
    let comparison = go(&mut lab, &["action=drop,reset"], 2);
    assert_eq!(comparison.counted(), (3, 4));
    let mut runs = comparison.cells.iter().flat_map(|cell| &cell.runs);
    let lost = runs.find(|run| run.verdict.is_none()).expect("it is there");
    assert!(lost.reason.as_deref().is_some_and(|why| why.contains("no space left")), "{lost:?}");
}

#[test]
fn a_comparison_that_was_killed_is_reported_from_its_journal() {
    let (settings, variants) = planned(&["action=drop,reset"], 2, 1);
    let ran = |turn: usize, cell: usize| ComparisonJournalEntry::Ran {
        cell,
        repetition: 1,
        turn,
        lab: "lab".to_owned(),
        directory: format!("run-{turn}"),
        took_s: 60.0,
        error: None,
    };
    let entries =
        [ComparisonJournalEntry::Begun { at: jiff::Timestamp::UNIX_EPOCH, settings }, ran(1, 0), ran(2, 1)];
    let results: BTreeMap<_, _> =
        [("run-1".to_owned(), made_up("run-1", &variants[0].name, variants[0].prepared.scenario(), 0.0))]
            .into();
    let comparison = Comparison::of("killed", &entries, &results);
    assert_eq!(comparison.counted(), (1, 2));
    assert_eq!(comparison.stopped.as_deref(), Some("netsplit was killed before it ended"));
    assert_eq!(comparison.cells[0].runs[0].verdict, Some(RunVerdict::Pass));
    let nothing = Comparison::of("nothing", &[], &BTreeMap::new());
    assert_eq!(nothing.counted(), (0, 0));
}

#[test]
fn a_described_system_has_the_lost_writes_of_all_clients_and_no_measure_of_another_product() {
    let comparison = sample_of_a_system();
    let names: Vec<_> = comparison.measures.iter().map(|measure| measure.name.as_str()).collect();
    assert_eq!(names[..4], ["writes_stopped", "writes_lost", "two_primaries", "lost_anywhere"]);
    assert!(!names.contains(&"rest_timeouts") && !names.contains(&"session_hung"), "{names:?}");
    assert_eq!(comparison.cells[0].runs[0].readings.len(), names.len());
    for (measure, strength) in [
        ("writes_lost", Strength::Alike),
        ("lost_anywhere", Strength::Larger),
        ("two_primaries", Strength::Larger),
    ] {
        assert_eq!(difference(&comparison, measure, "drop", "reset").strength, strength, "{measure}");
    }
}

#[test]
fn environments_differ_by_their_system_and_its_variables() {
    let [one] = &sample_of_a_system().environments[..] else { panic!("all runs had the same") };
    let (mut set, mut named) = (one.clone(), one.clone());
    set.lab = Some(LabFacts::of_system("kv".to_owned(), vec!["QUORUM=2".to_owned()]));
    named.system.iter_mut().for_each(|system| system.name = None);
    assert!(!are_alike(one, &set) && !are_alike(one, &named));
}

#[test]
fn factors_that_a_system_lacks_are_refused_with_a_fix() {
    let refusal = |key: &str, cluster: &Inventory| match check_factors(
        &[format!("{key}=1,2").parse().expect("a factor")],
        cluster,
    ) {
        Err(VariantError::Nowhere { why, help, .. }) => format!("{why}; {help}"),
        other => format!("{other:?}"),
    };
    let usual = Inventory::new("main", Timings::FAST, cluster().nodes);
    for key in
        ["timings", "local", "patroni", "etcd", "etcd_members", "lab.ttl", "synchronous_mode", "client.route"]
    {
        let fix = "vary `action`, `ports`, `backend` or `set.QUORUM`, or a path such as step.2.wait";
        assert_eq!(refusal(key, &cluster()), format!("only Patroni has it; {fix}"));
        assert_eq!(refusal(key, &usual), "Ok(())");
    }
    for key in ["action", "backend", "step.2.wait", "set.QUORUM"] {
        assert_eq!(refusal(key, &cluster()), "Ok(())");
    }
    assert!(refusal("QUORUM", &cluster()).ends_with("write `set.QUORUM`"));
    assert!(refusal("set.QUORUN", &cluster()).ends_with("did you mean `QUORUM`?"));
    assert!(refusal("set.QUORUM", &Inventory { lab: None, ..cluster() }).starts_with("only a lab"));
}

#[test]
fn the_shipped_comparison_of_actions_runs_on_a_described_system() {
    let file =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../policies/comparisons/drop-reject-reset.toml");
    let varied = |factor: &str| variants(&file, &[factor.parse().expect("a factor")]).expect("variants");
    let actions = varied("action=drop,reject,reset").into_iter().map(|variant| {
        assert_eq!(variant.prepared.unmet(&cluster()), [""; 0]);
        variant.prepared.policies.iter().flatten().find_map(|policy| Some(policy.rules.first()?.terms.action))
    });
    assert!(actions.eq([Action::Drop, Action::Reject, Action::Reset].map(Some)));
    assert_eq!(varied("set.QUORUM=1,2")[1].prepared.scenario().lab.set, ["QUORUM=2"]);
}

#[test]
fn the_action_of_a_topology_can_be_varied_also_if_it_cuts_every_protocol() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("s.toml");
    let cut =
        "[[step]]\n[[step.topology]]\nkind = 'isolate'\nnode = '@leader'\nprotocol = 'any'\naction = 'drop'";
    std::fs::write(&file, format!("title = 'x'\nexpect = []\n{cut}\n[[step]]\nrevert = true")).expect("room");
    let all = variants(&file, &["action=drop,reject,reset".parse().expect("a factor")]).expect("variants");
    let terms = all.iter().flat_map(|variant| variant.prepared.policies.iter().flatten()).map(|policy| {
        let terms = &policy.topologies[0].terms;
        format!("{} {}", terms.action, terms.protocol)
    });
    assert_eq!(terms.collect::<Vec<_>>(), ["drop any", "reject any", "reset tcp"]);
}
