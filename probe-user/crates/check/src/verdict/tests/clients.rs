//! Tests the figures of runs with several clients.

use crate::verdict::{
    RunResult, RunVerdict,
    figures::{harms, lost_elsewhere},
};
use netsplit_history::{Accepted, ClientResult, Warning};
use netsplit_protocol::events::{
    Checkpoint, ClientRead, ClientWrite, DoubtedCut, EndedBy, Environment, Event, FaultEnded, GapCause,
    HeldAddresses, Hosts, LastingFault, Observation, PortState, RowsTwice, Source, Trouble, WalPosition,
    Watched,
};
use netsplit_scenario::{ExpectationVerdict, Scenario};
use netsplit_spec::{
    cluster::{Host, HostRuns, LabFacts, Target},
    proof::DoubtKind,
};
use netsplit_stories::{Story, boot};

fn judged(story: &Story, more: &str) -> RunResult {
    let expect = if more.contains("[[expect]]") { "" } else { "expect = []" };
    let text = format!("title = 't'\nstep = [{{ wait = '1s' }}]\n{expect}\n{more}");
    let events = story.clone().over(70.0, 1, None).events;
    RunResult::of("s", &Scenario::parse("s.toml", "s", &text).unwrap(), &events)
}

fn client<'r>(result: &'r RunResult, name: &str) -> &'r ClientResult {
    result.clients.iter().find(|client| client.name == name).unwrap()
}

/// All clients work until pg1 is cut at 0. `app` goes on.
fn cut() -> Story {
    let story =
        Story::healthy().with_clients().writing(-8.0, 60.0).applied(0.0, "pg1").hit(0.5, "pg1", 0.0, 9);
    story.others_write("new-connections", "pg1", -8.0, 0.0).others_write("beside-pg1", "pg1", -8.0, 0.0)
}

#[test]
fn refused_new_connections_are_an_outage() {
    let story = cut().other_write("new-connections", "", 20.0, 20.0, "failed");
    let story =
        story.others_write("beside-pg1", "pg1", 0.0, 30.0).others_write("new-connections", "pg1", 20.5, 60.0);
    let expect = "[[expect]]\nthat = 'writes-continue'\n[[expect]]\nthat = 'writes-stop'\nclient = 'new-connections'\nwithin = '2s'";
    let result = judged(
        &story.reverted(30.0, "pg1").kept(61.0, |_, _| true),
        &format!("accept.outage = '5s'\n{expect}"),
    );
    assert_eq!((result.verdict, result.figures.outage.value), (RunVerdict::NotAcceptable, Some(20.5)));
    assert_eq!(client(&result, "app").outage, Some(0.01));
    let cut_off = client(&result, "new-connections").cut_off.as_ref().unwrap();
    assert_eq!((&*cut_off.node, cut_off.seconds), ("pg1", 19.5));
}

#[test]
fn writes_that_are_lost_beside_a_node_are_loud_and_count_with_their_key() {
    let story = cut().others_write("beside-pg1", "pg1", 0.0, 5.0).reverted(30.0, "pg1");
    let story = story.kept(61.0, |client, end| client != "beside-pg1" || end < 0.0);
    let result = judged(
        &story,
        "[[expect]]\nthat = 'acknowledged-writes-lost'\nclient = 'beside-@leader'\nat_least = 10",
    );
    assert_eq!((result.verdict, result.figures.lost_writes.value), (RunVerdict::Pass, Some(0.0)));
    let said = lost_elsewhere(&result.figures).unwrap();
    assert!(said.contains("a client on pg1 itself LOST 10") && said.contains("[accept] allows"), "{said}");
    let result = judged(&story, "accept.lost_writes_anywhere = 0");
    assert_eq!((result.verdict, result.figures.lost_writes.value), (RunVerdict::NotAcceptable, Some(10.0)));
    assert!(client(&result, "beside-pg1").counts && lost_elsewhere(&result.figures).is_none());
    let unread = judged(&cut().rows(61.0, &[]), "");
    assert_eq!(unread.figures.lost_writes.accepted, Accepted::Unknown, "only `app` was read back");
}

#[test]
fn a_read_is_as_stale_as_the_first_write_that_it_lacks() {
    // Row 17 of `app` was written at 0, and row 18 at 0.5.
    let story = cut().read(28.5, "pg2", 17).read(40.0, "pg3", 97).kept(61.0, |_, _| true);
    let result = judged(&story, "[[expect]]\nthat = 'stale-reads'\nat_most = '5s'");
    assert_eq!(client(&result, "reader").stalest_read, Some(28.0));
    assert_eq!(result.expectations[0].observed, "28.0 s on pg2");
    assert_eq!((result.verdict, result.accepted), (RunVerdict::Fail, Accepted::Yes));
    assert_eq!(judged(&story, "accept.stale_reads = '5s'").verdict, RunVerdict::NotAcceptable);
    let blind = judged(&cut().kept(61.0, |_, _| true), "accept.stale_reads = '5s'");
    assert_eq!(blind.verdict, RunVerdict::Unknown);
    let lost =
        judged(&cut().read(1.0, "pg2", 17).kept(61.0, |client, end| client != "app" || end < -1.0), "");
    assert_eq!(client(&lost, "reader").seen_then_lost, Some(3));
}

#[test]
fn lag_is_judged_in_time_and_in_bytes() {
    let at = |story: Story, at: f64, node: &str, lsn: &str| {
        story.tell(at, node, Source::Postgres, WalPosition(lsn.to_owned()))
    };
    let story = at(at(at(cut(), -1.0, "pg2", "0/100"), 1.0, "pg1", "0/200"), 9.0, "pg1", "0/200100");
    for (bound, verdict, observed) in [
        ("node = 'pg2'\nat_most = '5s'", ExpectationVerdict::Fail, "8.0 s on pg2"),
        ("node = 'pg2'\nat_most = '3MB'", ExpectationVerdict::Pass, "2.0 MB on pg2"),
        ("at_least = '1MB'", ExpectationVerdict::Pass, "2.0 MB on pg2"),
        (
            "at_most = '3MB'",
            ExpectationVerdict::Error,
            "2.0 MB on pg2, but the WAL position of pg3 was not seen all the time",
        ),
    ] {
        let result = judged(&story, &format!("[[expect]]\nthat = 'lag'\n{bound}"));
        assert_eq!(
            (result.expectations[0].verdict, &*result.expectations[0].observed),
            (verdict, observed),
            "{bound}"
        );
    }
}

#[test]
fn two_holders_of_an_address_are_judged_as_two_primaries_are() {
    let holds = |story: Story, at: f64, node: &str, holds: bool| {
        let held = HeldAddresses(holds.then(|| "10.0.0.9".parse().unwrap()).into_iter().collect());
        story.tell(at, node, Source::Kernel, Some(held))
    };
    let both = holds(holds(cut().kept(61.0, |_, _| true), -9.0, "pg1", true), 5.0, "pg2", true);
    let result = judged(&holds(both.clone(), 57.0, "pg1", false), "");
    assert_eq!(
        (result.verdict, result.figures.two_holders.unwrap().value),
        (RunVerdict::NotAcceptable, Some(52.0))
    );
    assert_eq!(judged(&holds(both, 6.0, "pg1", false), "").verdict, RunVerdict::Pass, "a handover");
}

#[test]
fn a_standby_without_power_does_not_stream() {
    let story =
        cut().streaming(-9.0, "pg1", &["pg2", "pg3"]).stopped(3.0, "pg2").port(4.0, "pg2", "times-out");
    let result =
        judged(&story, "[[expect]]\nthat = 'replication'\nnode = 'pg2'\nstreaming = true\nthroughout = true");
    assert_eq!(result.expectations[0].verdict, ExpectationVerdict::Fail);
}

#[test]
fn a_fresh_row_that_is_lost_does_not_make_a_read_fresh() {
    // pg1 has the rows of `app` up to 0 s, and those of its own client. In the end, these are all of its newest rows.
    let read = |story: Story, at: f64, of_app: Option<[u64; 2]>| {
        let story = story.other_write("beside-pg1", "pg1", at - 0.1, 0.01, "acknowledged");
        let own = story.events.last().and_then(|it| it.after::<ClientWrite>()).unwrap().id;
        let rows =
            Some(of_app.map(|rows| ("app", rows)).into_iter().chain([("beside-pg1", [own; 2])]).collect());
        story.tell(
            at,
            "pg1",
            Source::Client,
            ClientRead { client: "reader".to_owned(), took_ms: 0, rows, error: None },
        )
    };
    let stalest = |story: Story| {
        let story = story.kept(61.0, |client, end| end <= 0.0 || client == "app" && end >= 5.0);
        client(&judged(&story, ""), "reader").stalest_read
    };
    assert_eq!(stalest(read(cut(), 4.0, Some([17, 17]))), Some(0.0), "lost writes count only as lost");
    let deposed = read(cut(), 22.0, Some([17, 17]));
    assert_eq!((stalest(deposed.clone()), stalest(read(deposed, 50.0, None))), (Some(17.0), Some(45.0)));
}

#[test]
fn several_outages_have_a_number_and_a_sum() {
    let crash = |story: Story, at: f64| story.other_write("new-connections", "pg1", at, 5.0, "acknowledged");
    let story =
        [6.0, 12.0, 18.0].into_iter().fold(cut(), crash).reverted(30.0, "pg1").kept(61.0, |_, _| true);
    let figures = judged(&story, "").figures;
    assert_eq!([figures.outages, figures.total_outage].map(|it| it.unwrap().value), [Some(3.0), Some(15.0)]);
    assert_eq!(figures.outage_of.as_deref(), Some("new-connections"));
    let with_gap = story.clone().gap(40.0, Some(45.0), GapCause::Stall, &[Watched::Client("app".to_owned())]);
    for (story, limit, verdict) in [
        (&story, "outage = '6s'", RunVerdict::Pass),
        (&story, "outages = 3", RunVerdict::Pass),
        (&story, "outages = 2", RunVerdict::NotAcceptable),
        (&story, "total_outage = '14s'", RunVerdict::NotAcceptable),
        (&with_gap, "outages = 3", RunVerdict::Unknown),
    ] {
        assert_eq!(judged(story, &format!("accept.{limit}")).verdict, verdict, "{limit}");
    }
}

#[test]
fn writes_that_are_stored_twice_or_although_they_failed_count_with_their_keys() {
    let mut story = cut()
        .other_write("beside-pg1", "pg1", 1.0, 0.1, "failed")
        .reverted(30.0, "pg1")
        .kept(61.0, |_, _| true);
    if let Observation::RowsKept(kept) = &mut story.events.last_mut().unwrap().observation {
        kept.after.rows.0.insert("beside-pg1".to_owned(), vec![[1, 9999]]);
    }
    assert_eq!(judged(&story, "accept.stored_twice = 0").verdict, RunVerdict::Unknown, "an older record");
    let rows = [("app", 1), ("beside-pg1", 1), ("beside-pg1", 2), ("beside-pg1", 2), ("beside-pg1", 2)];
    let story = story.tell(61.0, "", Source::Client, RowsTwice::among("postgres", rows));
    let result = judged(&story, "");
    assert_eq!((result.verdict, harms(&result.figures).len()), (RunVerdict::Pass, 2));
    for key in ["stored_twice", "failed_but_stored"] {
        let verdicts = [0, 1].map(|most| judged(&story, &format!("accept.{key} = {most}")).verdict);
        assert_eq!(verdicts, [RunVerdict::NotAcceptable, RunVerdict::Pass], "{key}");
    }
}

#[test]
fn a_row_that_was_never_acknowledged_is_no_lost_write() {
    let story = cut().write(60.5, 0.4, "unknown").read(60.6, "pg2", 137).kept(61.0, |_, _| true);
    assert_eq!(harms(&judged(&story, "").figures), ["rows that were read and then vanished"]);
}

#[test]
fn a_record_without_a_list_of_sessions_names_the_clients_that_held_a_smart_shutdown() {
    let because = |words: &str| {
        let story = cut().tell(0.1, "pg1", Source::Postgres, PortState::Answers(words.to_owned()));
        let story = story.others_write("beside-pg1", "pg1", 0.0, 20.0).other_write(
            "new-connections",
            "",
            1.0,
            0.9,
            "failed",
        );
        let story = story.port(20.2, "pg1", "accepts").others_write("new-connections", "pg1", 20.5, 60.0);
        judged(&story, "").phases.into_iter().map(|phase| phase.because).collect::<String>()
    };
    let said = because("the database system is shutting down");
    assert!(said.contains("waited for open sessions: beside-pg1 held it"), "{said}");
    assert!(!because("sorry, too many clients already").contains("shutdown"));
}

#[test]
fn a_run_names_what_it_has_not_checked() {
    let host = |name: &str, runs| Host {
        name: name.to_owned(),
        target: Target::Netns(name.to_owned()),
        runs,
        with_etcd: false,
        site: None,
    };
    let with = |hosts: &[Host]| {
        cut().kept(60.5, |_, _| true).tell(-11.0, "", Source::Scenario, Hosts { hosts: hosts.to_vec() })
    };
    let nodes = ["pg1", "pg2", "pg3"].map(|name| host(name, HostRuns::Node));
    let on_one_host = nodes.clone().map(|node| Host { target: Target::Local, with_etcd: true, ..node });
    let power = FaultEnded::new(LastingFault::Power, boot(0.0), EndedBy::Netsplit);
    for (story, expected) in [
        (with(&nodes), None),
        (with(&on_one_host), None),
        (with(&[host("a", HostRuns::Etcd), host("b", HostRuns::Etcd)]), Some("each member of the DCS")),
        (with(&[host("a", HostRuns::Haproxy), host("b", HostRuns::Haproxy)]), Some("each HAProxy, because")),
        (with(&nodes).tell(9.0, "pg1", Source::Agent, power.clone()), Some("the disk cache of pg1")),
        (with(&nodes).tell(9.0, "pg2", Source::Agent, power), None),
        (cut().application(), Some("that its probe did not use")),
    ] {
        let all = judged(&on_a_lab(story), "").not_checked;
        assert_eq!(all.len(), usize::from(expected.is_some()), "{all:?}");
        assert!(all.concat().contains(expected.unwrap_or_default()), "{all:?}");
    }
}

fn on_a_lab(mut story: Story) -> Story {
    for event in &mut story.events {
        if let Some(environment) = event.after::<Environment>() {
            let lab = Some(LabFacts::of_system("lab".to_owned(), Vec::new()));
            let changed = Environment { lab, ..environment.clone() };
            *event = Event::now(None, Source::Scenario, None, changed).seen_at(event.boot_ns);
        }
    }
    story
}

#[test]
fn a_run_on_another_cluster_than_a_lab_names_what_netsplit_cannot_know_of_it() {
    let all = judged(&cut(), "").not_checked;
    assert_eq!(all.len(), 2, "{all:?}");
    assert!(
        all[0].contains("NAT on another machine") && all[1].starts_with("poolers behind HAProxy"),
        "{all:?}"
    );
}

#[test]
fn a_run_whose_cut_has_a_way_around_it_is_unknown() {
    let doubt = DoubtKind::OpenAddresses.saying("pg2 also has fd00::2");
    let doubted = DoubtedCut { cut: "c0ffee".to_owned(), doubt: doubt.clone() };
    let story = Story::healthy().of_today().writing(-8.0, 60.0).checked(-0.1, Checkpoint::Baseline);
    let story = story.applied(0.0, "pg1").hit(0.5, "pg1", 0.0, 9).tell(0.1, "", Source::Cut, doubted);
    let result = judged(&story.reverted(30.0, "pg1").rows(61.0, &[]), "");
    assert_eq!(result.figures.warnings, [Warning::UnprovenCut { doubt }]);
    assert_eq!(result.verdict, RunVerdict::Unknown);
    assert_eq!(result.grounds.fault.holds, Accepted::Unknown);
    assert!(result.grounds.fault.said.contains("fd00::2"), "{:?}", result.grounds.fault);
}

#[test]
fn a_note_about_a_cut_is_a_warning() {
    let what = "pg2 also has the address fd00::2";
    let story = cut().tell(0.1, "", Source::Cut, Trouble(what.to_owned()));
    let story = story.tell(0.1, "", Source::Agent, Trouble("another problem".to_owned()));
    assert_eq!(judged(&story, "").figures.warnings, [Warning::InexactCut { what: what.to_owned() }]);
}

#[test]
fn an_expectation_names_the_client_that_was_not_seen() {
    let new_connections = [Watched::Client("new-connections".to_owned())];
    let story = cut().other_write("new-connections", "", 10.0, 10.0, "failed");
    let story = story.gap(10.0, Some(20.0), GapCause::Stall, &new_connections);
    let story = story.others_write("new-connections", "pg1", 20.1, 60.0);
    let result =
        judged(&story, "[[expect]]\nthat = 'writes-back'\nclient = 'new-connections'\nwithin = '30s'");
    let observed = &result.expectations[0].observed;
    assert!(observed.ends_with("while netsplit did not see the client new-connections"), "{observed}");
}

#[test]
fn without_a_write_it_is_unknown_whether_one_would_be_lost() {
    let story = Story::healthy().with_clients().applied(0.0, "pg1").reverted(9.0, "pg1").rows(20.0, &[]);
    let lost = judged(&story, "[[expect]]\nthat = 'no-acknowledged-write-lost'").expectations.remove(0);
    assert_eq!((lost.verdict, lost.observed.as_str()), (ExpectationVerdict::Error, "no client wrote"));
}

#[test]
fn a_shorter_outage_of_another_client_can_end_too_late() {
    let story =
        Story::healthy().with_clients().writing(-8.0, 0.1).applied(0.0, "pg1").hit(0.5, "pg1", 0.0, 9);
    let story =
        story.write(5.0, 4.9, "failed").writing(5.1, 60.0).others_write("new-connections", "pg1", -8.0, 7.0);
    let story = story.other_write("new-connections", "", 10.0, 3.0, "failed");
    let story = story.others_write("new-connections", "pg1", 10.1, 60.0);
    let back = judged(&story, "[[expect]]\nthat = 'writes-back'\nclient = '*'\nwithin = '7s'")
        .expectations
        .remove(0);
    assert_eq!((back.verdict, back.at_s), (ExpectationVerdict::Fail, Some(10.1)), "{back:?}");
}
