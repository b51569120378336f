//! Tests the default limits, and the consequences of warnings and of what was not checked.

use std::path::Path;

use super::systems::{COMMANDS, cluster, scenario};
use crate::verdict::{RunResult, RunVerdict, not_checked::NotChecked};
use netsplit_base::consequence::Consequence::{Invalid, Note, Unknown};
use netsplit_history::{EntryName, RuleName, Warning};
use netsplit_protocol::events::{RowsTwice, Source};
use netsplit_scenario::PreparedScenario;
use netsplit_spec::{policy::EntryKey, proof::DoubtKind};
use netsplit_stories::Story;

#[test]
fn each_kind_of_warning_has_its_consequence() {
    let rule = || RuleName { cut: None, index: 0, name: "rule 1".to_owned() };
    let port = |has_no_server| {
        vec![EntryName { key: EntryKey::Ports, written: "6423".to_owned(), ports: Vec::new(), has_no_server }]
    };
    let text = String::new;
    for (warning, consequence) in [
        (Warning::UnusedRule { rule: rule(), node: text(), in_words: text(), hit_monitoring: true }, Invalid),
        (Warning::UnusedEntries { rule: rule(), entries: port(true), hit_monitoring: false }, Invalid),
        (Warning::UnusedEntries { rule: rule(), entries: port(false), hit_monitoring: false }, Note),
        (Warning::UncountedEntries { rule: rule(), entries: port(true) }, Unknown),
        (Warning::UncountedEntries { rule: rule(), entries: port(false) }, Note),
        (Warning::OtherCut { cut: text() }, Unknown),
        (Warning::UnprovenCut { doubt: DoubtKind::NatDetour.saying("") }, Unknown),
        (Warning::InexactCut { what: text() }, Note),
        (Warning::FailedReads { client: text(), failed: 1, all: 2 }, Note),
        (Warning::LostSlots { slots: Vec::new(), primary: text() }, Note),
        (Warning::LostOutsideStandbys { standbys: Vec::new() }, Note),
    ] {
        assert_eq!(warning.consequence(), consequence, "{warning:?}");
    }
}

#[test]
fn each_entry_of_not_checked_has_its_consequence() {
    let text = String::new;
    for (entry, consequence) in [
        (NotChecked::MembersOfEtcd, Unknown),
        (NotChecked::MembersOfOtherStore, Note),
        (NotChecked::Proxies, Unknown),
        (NotChecked::DataOfAllNodes { why: text() }, Unknown),
        (NotChecked::FaultStillInForce, Note),
        (NotChecked::WayAroundElsewhere, Note),
        (NotChecked::NextHolderOfTheAddress, Note),
        (NotChecked::PoolersOfNodes, Note),
        (NotChecked::PoolersBehindProxy, Note),
        (NotChecked::OutsideStandbys { names: Vec::new() }, Note),
        (NotChecked::ApplicationWithoutProbe { name: text() }, Note),
        (NotChecked::SilentWorker { application: text() }, Note),
        (NotChecked::UnprobedWorkers { application: text() }, Note),
        (NotChecked::OwnDriver, Note),
        (NotChecked::ReadAsksItsOwnNode, Note),
        (NotChecked::LagBeforeTheEnd, Note),
        (NotChecked::ShortPartialOutage { place: String::new(), seconds: 3.0 }, Unknown),
        (NotChecked::DiskCache { nodes: Vec::new() }, Note),
    ] {
        assert_eq!(entry.consequence(), consequence, "{entry:?}");
    }
}

/// The client beside pg1 writes for 5 s after the cut.
fn cut() -> Story {
    let story =
        Story::healthy().with_clients().writing(-8.0, 60.0).applied(0.0, "pg1").hit(0.5, "pg1", 0.0, 9);
    let story = story.others_write("new-connections", "pg1", -8.0, 60.0);
    story.others_write("beside-pg1", "pg1", -8.0, 5.0).reverted(30.0, "pg1")
}

fn with_rows(story: Story, has_lost: bool, rows: &[(&str, u64)]) -> Story {
    let story = story.kept(61.0, |client, end| !has_lost || client != "beside-pg1" || end < 0.0);
    story.tell(61.0, "", Source::Client, RowsTwice::among("postgres", rows.iter().copied()))
}

fn judged(story: &Story, accept: &str) -> RunResult {
    let scenario = scenario(&format!("[accept]\n{accept}\nbecause = 'x'"));
    RunResult::of("s", &scenario, &story.clone().over(70.0, 1, None).events)
}

#[test]
fn harm_to_any_client_needs_its_key_and_a_stored_run_keeps_its_defaults() {
    let twice = [("beside-pg1", 2), ("beside-pg1", 2)];
    for (story, key) in [
        (with_rows(cut(), true, &[]), "lost_writes_anywhere = 'any'"),
        (with_rows(cut(), true, &[]), "lost_writes = 10"),
        (with_rows(cut(), false, &twice), "stored_twice = 1"),
    ] {
        assert_eq!(judged(&story, "").verdict, RunVerdict::Pass, "an older record; {key}");
        let story = story.of_today();
        assert_eq!(judged(&story, "").verdict, RunVerdict::NotAcceptable, "{key}");
        assert_eq!(judged(&story, key).verdict, RunVerdict::Pass, "{key}");
    }
    let healthy = judged(&with_rows(cut(), false, &[]).of_today(), "");
    assert_eq!((healthy.verdict, healthy.figures.stored_twice), (RunVerdict::Pass, None));
}

#[test]
fn the_strictest_limit_of_three_files_counts_and_harm_needs_a_reason() {
    let mut cluster = cluster(COMMANDS);
    cluster.accept = scenario("accept = { split_brain = '0s', outage = '1m' }").accept;
    let own = scenario("accept = { split_brain = 'any', outage = 'any', because = 'x' }");
    let written = PreparedScenario::new(own, Path::new(".")).unwrap();
    let in_suite = written.clone().accepting(&scenario("accept.outage = '9s'").accept).limits_on(&cluster);
    assert_eq!(
        (in_suite.split_brain_s(), in_suite.outage_s(), in_suite.because),
        (Some(0.0), Some(9.0), None)
    );
    assert_eq!(written.clone().made_of(Some("p.toml".to_owned())).limits_on(&cluster).outage_s(), None);

    assert_eq!(written.mistakes(Some(&cluster)), []);
    cluster.accept = scenario("accept.stored_twice = 'any'").accept;
    let why = &written.mistakes(Some(&cluster))[0].why;
    assert_eq!(why, "`stored_twice` in `[accept]` of the inventory allows harm without a reason");
}
