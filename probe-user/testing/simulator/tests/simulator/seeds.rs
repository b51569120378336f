//! A fixed range of seeds.

use std::{collections::BTreeSet, sync::Mutex};

use netsplit_base::threads::lock;
use netsplit_simulator::{Case, Run, simulate, simulate_all};

const SEEDS: u64 = 600;

/// All that must really happen in these seeds.
const FEATURES: &str = "Patroni Commands Quorum Cut Link Stop failover lost-writes split-brain broken backlog write-in-flight \
    cut-ends-early NoAnswer StoreUnseen Late Stall Lost Slow SlowUnmarked Silent WritesContinue WritesStopWithin \
    WritesStopAtMost WritesBack LeaderUnchanged LeaderLost NewLeader LeaderIs NeverTwoWritable TwoWritableAtLeast NothingLost \
    MemberBack Pass Unknown NotAcceptable Fail Invalid Error undisturbed NoLeader LeaderDown LeaderReadOnly LeaderUnreachable \
    LeaderStalled stalled-stream failing-reader unreplicated losses Fenced twin Undone Suspended Behind Chosen shard Cluster Revert Step CleanUp Nothing";

fn name(value: impl std::fmt::Debug) -> String {
    format!("{value:?}").chars().take_while(char::is_ascii_alphabetic).collect()
}

fn features(Run { case, truth, result, .. }: &Run) -> Vec<String> {
    let facts = [
        ("failover", truth.new_leader().is_some()),
        ("lost-writes", truth.lost_by(|client| client == "app") > 0),
        ("split-brain", truth.split_brain() > 0),
        ("broken", case.behaviour.stays_broken && truth.new_leader().is_some()),
        ("backlog", case.behaviour.backlog > 0),
        ("write-in-flight", case.behaviour.write_in_flight),
        ("cut-ends-early", truth.cut_short_by() > 0),
        ("stalled-stream", case.behaviour.stall.is_some()),
        ("twin", case.behaviour.twin.is_some() && truth.new_leader().is_some()),
        ("failing-reader", truth.read_outage() > 10_000),
        ("unreplicated", truth.unreplicated() > 10_000),
        ("shard", case.shard.is_some()),
        ("losses", !result.losses.is_empty()),
        ("undisturbed", !truth.is_disturbed()),
    ];
    let mut all = vec![name(case.system), name(case.observer), name(result.verdict)];
    all.extend(facts.iter().filter(|(_, is)| *is).map(|(name, _)| (*name).to_owned()));
    all.extend(case.script.faults.iter().map(name));
    all.extend(case.script.expectations.iter().map(name));
    all.extend(result.figures.outage_end.iter().map(name));
    all.extend(truth.hindrances().map(name));
    all.extend(result.phases.iter().map(|phase| name(phase.state)));
    all
}

#[test]
fn no_statement_contradicts_the_truth() {
    let (seen, found) = (Mutex::new(BTreeSet::new()), Mutex::new(BTreeSet::new()));
    simulate_all(0..SEEDS, |seed, run| {
        lock(&seen).extend(features(&run));
        lock(&found).extend(run.contradictions.iter().map(|one| (seed, one.to_string())));
    });
    let found = lock(&found);
    let first: Vec<_> = found.iter().take(10).map(|(seed, one)| format!("--seed {seed}: {one}")).collect();
    assert!(
        found.is_empty(),
        "{} contradictions; `cargo xtask simulate` shows each:\n{}",
        found.len(),
        first.join("\n")
    );
    let missing: Vec<_> = FEATURES.split_whitespace().filter(|it| !lock(&seen).contains(*it)).collect();
    assert!(missing.is_empty(), "no seed has {missing:?}");
}

/// Each of these seeds has a coincidence that the first ones lack.
#[test]
fn rare_coincidences_cause_no_contradiction() {
    let rare: [(&str, &[u64]); 15] = [
        ("another change is seen late at the moment of an election", &[4871, 6081, 6098]),
        ("a place is stranded from just after the first leader was seen", &[7169, 16_302]),
        ("the lead moves while the store is not seen", &[8253, 15_875, 34_699, 35_567]),
        ("someone else ends a stop in the outage", &[8837]),
        ("the judge is right to say less", &[3574, 8388, 10_579, 12_845, 16_798]),
        ("the rows are read before a takeover", &[21_520, 25_506, 52_979]),
        ("the new leader is not seen when the rows are read", &[34_434, 61_833]),
        ("a split brain begins after the clients", &[22_917, 41_101]),
        ("a writable node stalls until the end", &[11_729, 15_945, 36_788]),
        ("a node or the client is not seen during the recovery", &[15_050, 24_263, 27_934, 75_728]),
        ("a client is slow just before the fault", &[2692, 9723, 45_090]),
        ("one gap of a client follows another", &[18_387, 20_435, 26_592, 27_968, 28_655, 42_740]),
        ("a slow client goes with its agent", &[60_316, 87_510]),
        ("the lead moves to a node that is not seen", &[29_070, 39_098, 40_118]),
        ("a member of a quorum stops taking writes at once", &[8002, 33_476, 89_687]),
    ];
    for (what, seeds) in rare {
        for seed in seeds {
            let run = simulate(Case::plain(*seed));
            assert!(run.contradictions.is_empty(), "{what}: {seed}\n{run}");
        }
    }
}

#[test]
fn coincidences_at_the_revert_cause_no_contradiction() {
    let rare: [(&str, &[u64]); 30] = [
        ("a stream stalls for a moment after an outage", &[22_452, 23_242]),
        ("the client goes with its agent in an outage", &[23_250, 47_394]),
        ("the reader goes with its agent while reads fail", &[22_109, 27_310, 32_655]),
        ("a node that is behind cannot be read again", &[35_572]),
        ("the client is back just before the run ends", &[64_262]),
        ("the observer is cut off at the instant of the cut", &[66_451, 73_621, 90_915]),
        ("the clean-up starts a server late, in an outage", &[31_620]),
        ("someone else ends a cut during the clean-up", &[62_004, 86_973, 59_072, 34_341]),
        ("a gap ends just before the clean-up", &[21_536]),
        ("a short gap and a short wait are a stop together", &[40_080]),
        ("the clean-up starts a leader while reads fail", &[67_584]),
        ("the standbys have had too little time at the end of a window", &[38_455, 57_217]),
        ("a node is back, and writes stop afterwards", &[68_139]),
        ("the judge is right to say less", &[44_385, 46_257]),
        ("a node goes down again while another one is not seen", &[2269, 7686, 10_242]),
        ("the other side still elects when the clients behind the cut end", &[13_986]),
        ("the clean-up begins while the client is not seen", &[13_231]),
        ("all places pause for about two seconds", &[2571, 3386, 3675]),
        ("the clients end with their first write", &[2202, 2918]),
        ("a split brain ends just before the clients", &[3852]),
        ("the run ends before a place is back", &[4696, 14_617]),
        ("a follower that always said so catches up too late", &[1266, 1594]),
        (
            "the only standby that moves on is on a twin timeline",
            &[7061, 11_767, 11_875, 15_609, 28_529, 31_850],
        ),
        (
            "a standby begins on a twin timeline just before the end",
            &[40_462, 41_405, 42_241, 56_636, 61_885, 77_758],
        ),
        ("the client's agent is back just before the run ends", &[67_964]),
        ("the store or a standby's position is seen a moment late", &[25_293, 61_552, 77_101]),
        ("an outage begins in the clean-up, or beside a host without power", &[34_051, 47_609, 50_565]),
        ("a standby gets the writes just before the run ends", &[655, 55_231]),
        ("one gap of a standby follows another", &[84_186]),
        ("only the WAL shows a takeover", &[93_285]),
    ];
    for (what, seeds) in rare {
        for seed in seeds {
            let run = simulate(Case::draw(*seed));
            assert!(run.contradictions.is_empty(), "{what}: {seed}\n{run}");
        }
    }
}

#[test]
fn a_seed_repeats_its_run() {
    for seed in 0..10 {
        let [one, other] = [seed; 2].map(|seed| simulate(Case::draw(seed)));
        let record = |run: &Run| -> Vec<_> {
            run.events.iter().map(|it| (it.boot_ns, it.observation.clone())).collect()
        };
        assert_eq!(record(&one), record(&other));
        assert_eq!(one.to_string(), other.to_string());
    }
}

/// The client is silent until 14.55 s, and slow until 15.02 s.
#[test]
fn an_expectation_about_all_clients_gives_a_gap_its_own_end() {
    let run = simulate(Case::draw(208)).to_string();
    assert!(run.contains("from 1.2 s to 14.6 s: the client app began no write"), "{run}");
}
