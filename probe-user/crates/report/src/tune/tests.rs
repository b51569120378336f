//! Tests the search on simulated results.

use crate::{
    Paint,
    tune::{
        answer::{Answer, State},
        page,
    },
};
use netsplit_lab::{EtcdMembers, Options};
use netsplit_run::tune::{
    TuningQuestion,
    faults::{CaseOutcome, MOMENTS, PrimaryFault, TuningCase, confirmation},
    model::{Bounds, Candidate, Goal, real},
    search::{Next, TuningSearch},
};
use netsplit_scenario::{PreparedScenario, Scenario};

fn search(outage_s: f64, survive_s: f64, no_lost_writes: bool) -> TuningSearch {
    let lab = Options::default().inventory();
    let question = TuningQuestion {
        goal: Goal { outage_s, survive_s, no_lost_writes },
        today: Candidate::of(&lab),
        lab: lab.lab.unwrap(),
        watchdog: false,
        cluster: "<b>shop".to_owned(),
        edit_config: "patronictl edit-config shop".to_owned(),
        section: Some("writes".to_owned()),
        checks_assumed: false,
        given: Vec::new(),
        lacks: vec!["the load".to_owned()],
        inventory: Some("shop.toml".to_owned()),
        leaders_together: false,
        other_store: None,
        ssh_ports: Vec::new(),
    };
    TuningSearch { question, measured: Vec::new() }
}

/// A cluster that differs from the model, but only at the last moment of its loop.
#[derive(Clone, Copy)]
struct World {
    slower_s: f64,
    margin_s: f64,
}

const KIND: World = World { slower_s: 0.0, margin_s: 1.0 };

impl World {
    fn run(self, goal: &Goal, settings: &Candidate, case: TuningCase) -> CaseOutcome {
        let World { slower_s, margin_s } = if case.moment == MOMENTS { self } else { KIND };
        let (outage_s, met) = match case.fault {
            PrimaryFault::Interrupted => {
                (goal.survive_s, goal.survive_s + margin_s <= real(settings.timings.retry_timeout))
            }
            _ => (settings.likely_s() + slower_s, settings.likely_s() + slower_s <= goal.outage_s),
        };
        CaseOutcome {
            case,
            directory: "01/run".to_owned(),
            met: Some(met),
            outage_s: Some(outage_s),
            at_least: false,
            lost_writes: Some(0.0),
            lost_by_applications: Some(0.0),
            split_brain_s: None,
            is_demoted_late: false,
            reason: None,
        }
    }

    fn tune(self, mut search: TuningSearch) -> TuningSearch {
        for _ in 0..12 {
            let Next::Measure(all) = search.next() else { return search };
            for (settings, cases) in all {
                let runs =
                    cases.into_iter().map(|case| self.run(&search.question.goal, &settings, case)).collect();
                search.add(settings, runs);
            }
        }
        panic!("the search does not end: {search:#?}");
    }
}

#[test]
fn an_answer_holds_at_every_moment_also_where_the_model_is_wrong() {
    for (slower_s, margin_s) in [(0.0, 1.0), (6.0, 1.0), (0.0, 7.0), (4.0, 6.0)] {
        for (outage_s, survive_s) in [(35.0, 5.0), (32.0, 2.0), (55.0, 12.0)] {
            let world = World { slower_s, margin_s };
            let done = world.tune(search(outage_s, survive_s, false));
            let Next::Found(best) = done.next() else { panic!("{slower_s} {margin_s} {outage_s}") };
            assert_eq!(best.timings.as_used_by(None), best.timings, "Patroni would change them");
            assert!(
                TuningCase::up_to(MOMENTS)
                    .all(|case| world.run(&done.question.goal, &best, case).met == Some(true))
            );
        }
    }
}

#[test]
fn good_settings_stay_and_a_slow_cluster_gets_no_answer() {
    let good = Answer::of(&KIND.tune(search(50.0, 5.0, false)));
    assert_eq!((good.state, good.instructions()), (State::Found, Vec::new()));
    let slow = Answer::of(&World { slower_s: 20.0, ..KIND }.tune(search(35.0, 5.0, false)));
    assert_eq!((slow.state, slow.instructions()), (State::NotFound, Vec::new()));
}

#[test]
fn luck_does_not_meet_the_goal_of_no_lost_writes() {
    let mut asked = search(50.0, 5.0, true);
    asked.question.today.commits_wait = false;
    assert_eq!(
        Answer::of(&KIND.tune(asked)).patronictl.unwrap(),
        "patronictl edit-config shop --set synchronous_mode=true --set postgresql.parameters.synchronous_commit=on"
    );
}

#[test]
fn only_the_run_that_decided_nothing_is_repeated() {
    let mut done = KIND.tune(search(35.0, 5.0, false));
    let best = done.measured.iter_mut().max_by_key(|it| it.runs.len()).unwrap();
    best.runs[7].met = None;
    let again = Next::Measure(vec![(best.settings, vec![best.runs[7].case])]);
    assert_eq!((done.next(), Answer::of(&done).state), (again, State::Unfinished));
}

#[test]
fn a_run_of_today_that_never_decides_does_not_block_the_answer() {
    let mut done = KIND.tune(search(35.0, 5.0, false));
    let (found, runs) = (done.next(), &mut done.measured[0].runs);
    runs[2].met = None;
    runs.push(runs[2].clone());
    assert_eq!(done.next(), found);
}

#[test]
fn after_a_split_brain_the_search_leaves_more_of_ttl() {
    let mut done = KIND.tune(search(35.0, 5.0, false));
    let first = done.measured.iter_mut().max_by_key(|it| it.runs.len()).unwrap();
    (first.runs[4].met, first.runs[4].split_brain_s) = (Some(false), Some(0.8));
    let spare = |it: Candidate| it.timings.ttl - 2 * it.timings.retry_timeout;
    let (before, done) = (spare(first.settings), KIND.tune(done));
    assert!(matches!(done.next(), Next::Found(best) if spare(best) > before));
    assert!(Answer::of(&done).summary.concat().contains("two nodes were writable for 0.8 s"));
}

#[test]
fn the_nearest_goals_are_possible_and_nearer_ones_are_not() {
    let is_possible = |(outage_s, survive_s)| {
        let TuningQuestion { goal, today, .. } = search(outage_s, survive_s, false).question;
        today.smallest_change(&goal, Bounds::NONE).is_some()
    };
    let nearest = Answer::excluded(&search(30.0, 20.0, false).question).summary.pop().unwrap();
    assert!(nearest.ends_with("`--outage 75s --survive 20s`, or `--outage 30s --survive 6s`."), "{nearest}");
    assert_eq!(
        [(75.0, 20.0), (30.0, 6.0), (74.0, 20.0), (30.0, 7.0)].map(is_possible),
        [true, true, false, false]
    );
}

#[test]
fn every_case_is_a_valid_scenario() {
    for no_lost_writes in [false, true] {
        let TuningQuestion { goal, today, .. } = search(35.0, 0.5, no_lost_writes).question;
        let scenario = Scenario::parse("confirm", "confirm", &confirmation(&goal, false, &[])).unwrap();
        let confirm = PreparedScenario::new(scenario, std::path::Path::new("")).unwrap();
        assert_eq!(confirm.mistakes(Some(&Options::default().inventory())), []);
        for case in TuningCase::up_to(MOMENTS) {
            let prepared = case.variant(&goal, &today).unwrap().prepared;
            assert!(format!("{prepared:?}").contains("required: true"), "the key must be seen renewed");
            assert_eq!(prepared.mistakes(Some(&Options::default().inventory())), []);
        }
    }
}

#[test]
fn the_answer_has_the_figures_and_the_lines() {
    let answer = Answer::of(&KIND.tune(search(29.0, 5.0, false))).confirmed_by("out/confirm.toml");
    insta::assert_snapshot!(printed(&answer));
    let short = answer.terminal(Paint::Plain, 140, false);
    assert!(short.starts_with("The smallest change") && !short.contains('─'), "{short}");
    assert!(short.contains("Today's worst failover: 40.0 s."), "{short}");
    let page = page::html(&answer);
    assert!(page.contains("&lt;b&gt;shop") && !page.contains("<b>shop"));
    assert_eq!(page.matches("r=\"5\"").count(), answer.measured.len());
}

#[test]
fn the_summary_counts_every_run_that_lost_writes_and_is_not_green() {
    let mut done = KIND.tune(search(35.0, 5.0, false));
    assert!(page::html(&Answer::of(&done)).contains("verdict pass"));
    let best = done.measured.iter_mut().max_by_key(|it| it.runs.len()).unwrap();
    for (run, lost) in best.runs.iter_mut().zip([149.0, 1.0, 134.0, 150.0, 2.0, 158.0, 146.0]) {
        run.lost_writes = Some(lost);
        run.lost_by_applications = Some(if lost < 3.0 { lost } else { 0.0 });
    }
    done.measured[0].runs[0].lost_writes = Some(9.0);
    let page = page::html(&Answer::of(&done));
    for words in [
        "were lost in 1 of 3 runs, at most 9 in",
        "LOST in 7 of 15 runs, at most 158 in",
        "Applications lost writes in 2 of 15 runs, at most 2 in",
        "old primary itself lost writes in 5 of 15 runs, at most 158 in",
    ] {
        assert!(page.contains(words), "{words}");
    }
    assert!(!page.contains("verdict pass"));
}

#[test]
fn only_known_values_let_a_commit_wait() {
    let waits = ["OFF", "Local", "novel", "ON", "Remote_Apply"].map(netsplit_run::tune::model::commit_waits);
    assert_eq!(waits, [false, false, false, true, true]);
}

/// Returns a lab with etcd on its nodes, and an election timeout of 5 s.
fn slow_etcd(more: &str) -> Options {
    let mut options = Options { etcd: EtcdMembers::Three, ..Options::default() };
    let set = ["etcd.election_timeout=5s"].into_iter().chain(more.split_whitespace());
    options.settings.dynamic = set.map(|it| it.parse().unwrap()).collect();
    options.set_timings(options.settings.timings(options.timings));
    options
}

#[test]
fn a_goal_that_the_election_timeout_excludes_names_that_setting() {
    // A real cluster with these settings took 38.4 s.
    let lab = slow_etcd("ttl=23 loop_wait=2 retry_timeout=9 haproxy.rise=1 failsafe_mode=true");
    let question =
        TuningQuestion { today: Candidate::of(&lab.inventory()), ..search(35.0, 5.0, false).question };
    assert!(question.today.worst_s() >= 38.4);
    assert_eq!(question.today.smallest_change(&question.goal, Bounds::NONE), None);
    let summary = Answer::excluded(&question).summary.join(" ");
    assert!(summary.contains("--set etcd.election_timeout=2000ms"), "{summary}");
}

#[test]
fn an_election_shortens_the_interruption_that_a_primary_survives() {
    let survives = |more| Candidate::of(&slow_etcd(more).inventory()).survives_s().to_string();
    // With `retry_timeout=17`, a real etcd needed three votes, and the primary was demoted.
    let all =
        ["", "failsafe_mode=true", "cluster.etcd=dcs", "ttl=60 retry_timeout=17", "ttl=60 retry_timeout=25"];
    assert_eq!(all.map(survives), ["2", "6", "6", "2", "15"]);
}

#[test]
fn an_election_does_not_hide_a_late_demotion() {
    let mut done = KIND.tune(search(35.0, 5.0, false));
    let isolated = TuningCase { fault: PrimaryFault::Isolated, moment: 1 };
    let variant = isolated.variant(&done.question.goal, &Candidate::of(&slow_etcd("").inventory())).unwrap();
    assert!(variant.prepared.scenario().text.contains("writable = false\nwithin = \"32000ms\""));

    let first = done.measured.iter_mut().max_by_key(|it| it.runs.len()).unwrap();
    (first.runs[1].met, first.runs[1].is_demoted_late) = (Some(false), true);
    let spare = |it: Candidate| it.timings.ttl - 2 * it.timings.retry_timeout;
    let before = spare(first.settings);
    assert!(matches!(KIND.tune(done).next(), Next::Found(best) if spare(best) > before));
}

#[test]
fn timeouts_that_etcd_refuses_are_refused() {
    slow_etcd("etcd.heartbeat_interval=1s").check().unwrap();
    slow_etcd("etcd.heartbeat_interval=1001ms").check().unwrap_err();
    for value in ["5000", "0s", "51s", "4294968s"] {
        format!("etcd.election_timeout={value}").parse::<netsplit_lab::Setting>().unwrap_err();
    }
}

#[test]
fn a_confirmation_needs_both_leaders_on_one_machine() {
    let mut asked = search(35.0, 5.0, false);
    asked.question.leaders_together = slow_etcd("").can_join_leaders();
    let text = confirmation(&asked.question.goal, true, &[2200]);
    assert!(text.contains("ports = [22, 2200]"), "{text}");
    assert!(text.contains("@etcd-leader") && text.contains("new-leader"));
    Scenario::parse("confirm", "confirm", &text).unwrap();
    let words = printed(&Answer::of(&KIND.tune(asked)).confirmed_by("confirm.toml"));
    assert!(words.contains("also led etcd") && words.contains("move-leader") && !words.contains("--repeat"));
}

#[test]
fn only_settings_that_were_measured_with_the_cluster_s_store_are_good() {
    use netsplit_base::consequence::Consequence;
    use netsplit_spec::cluster::Store;
    for (state, other_store, consequence) in [
        (State::Found, None, Consequence::Note),
        (State::Found, Some(Store::Consul), Consequence::Unknown),
        (State::Unfinished, None, Consequence::Unknown),
        (State::NotFound, None, Consequence::Harm),
        (State::Excluded, None, Consequence::Harm),
    ] {
        let mut answer = Answer::of(&search(40.0, 5.0, false));
        (answer.state, answer.question.other_store) = (state, other_store);
        assert_eq!(answer.consequence(), consequence, "{state:?} with {other_store:?}");
    }
}

#[test]
fn a_verdict_for_another_store_promises_no_time() {
    let mut question = search(5.0, 3.0, false).question;
    question.other_store = Some(netsplit_spec::cluster::Store::Zookeeper);
    let summary = Answer::excluded(&question).summary;
    assert!(
        summary[0].contains("With ZooKeeper, all times are unknown") && summary[1].contains("tickTime"),
        "{summary:?}"
    );
}

fn printed(answer: &Answer) -> String {
    let steps: Vec<_> =
        answer.next_steps().iter().map(|(step, line)| format!("\n{step}\n    {line}\n")).collect();
    answer.terminal(Paint::Plain, 140, true) + &steps.concat()
}
