use super::*;
use crate::events::{
    Checkpoint, ClientWrite, CutLink, EtcdState, EventKind, FailedEndpoints, LogUnread, MemberWait,
    NOT_READ_BACK, NameLookUp, Revision, Rows, RowsFound, RowsKept, RowsUnread, RunMethod, Source,
    StepEffect, StepEffects, StepMark, Trouble, WriteOutcome,
};
use netsplit_base::clock::BootInstant;
use netsplit_spec::{
    clients::Session,
    policy::Action,
    secrets::{UNREAD_LOG, UNSEEN_LEADER},
};

fn at(ns: u64, after: impl OfKind) -> Event {
    Event { boot_ns: BootInstant { ns }, line: Some(1), ..Event::now(None, Source::Scenario, None, after) }
}

fn migrated(events: impl Into<Vec<Event>>) -> Vec<Event> {
    let mut events = events.into();
    migrate(&mut events);
    events.sort_by_key(|event| event.boot_ns);
    events
}

fn method_of(events: impl Into<Vec<Event>>) -> RunMethod {
    let on = r#"{"scenario":"s","kernel":"6","versions":{},"cluster":"c","lab":null,"nodes":[]}"#;
    let mut events = events.into();
    events.push(at(0, serde_json::from_str::<Environment>(on).unwrap()));
    RunMethod::of(&migrated(events).iter().collect::<Vec<_>>())
}

#[test]
fn a_record_of_today_stays_as_it_is() {
    let found = RowsFound { found: 0, lost: Vec::new(), duplicated: Vec::new(), unacknowledged: Vec::new() };
    let kept = RowsKept { database: "shop".to_owned(), rows: Rows::default() };
    let mut record = [at(1, Revision::CURRENT), at(5, kept), at(5, found)];
    assert_eq!(migrated(record.clone()), record);
    record[2].boot_ns.ns = 4;
    assert_eq!(method_of(record), RunMethod { agent_compares_rows: true, ..RunMethod::default() });
}

#[test]
fn the_method_says_what_each_revision_waited_for() {
    let second = RunMethod { asks_standbys: false, has_strict_defaults: false, ..RunMethod::default() };
    assert_eq!(method_of([at(1, Revision { number: 2 })]), second);
    let first = RunMethod { has_prompt_traffic: false, ..second };
    assert_eq!(method_of([at(1, Revision { number: 1 })]), first);
    let standbys_may_rest_from = Some(BootInstant { ns: 9 });
    let with_checkpoints = RunMethod { member_wait: MemberWait::Unknown, standbys_may_rest_from, ..first };
    assert_eq!(method_of([at(1, Checkpoint::Baseline), at(9, Checkpoint::End)]), with_checkpoints);
    assert!(!method_of([at(1, StepMark::default())]).waits_until_nodes_serve);
}

#[test]
fn facts_in_words_become_events_once() {
    let write = |error: &str| ClientWrite {
        error: Some(error.to_owned()),
        ..ClientWrite::new("app", Session::Kept, 1, WriteOutcome::Failed, 1)
    };
    let events = migrated([
        at(1, StepMark { index: 1, what: "kill etcd on pg1 with SIGTERM".to_owned(), ..StepMark::default() }),
        at(2, EtcdState::Unreachable("http://a: refused; no route; https://b: refused".to_owned())),
        at(3, write("refused")),
        at(4, write("the host's name is not resolved: no answer")),
        at(5, write("the host's name is not resolved: no answer")),
        at(6, write("refused")),
    ]);
    let effects = StepEffects { steps: vec![StepEffect::Other, StepEffect::Kill] };
    assert_eq!(events.iter().find_map(Event::after), Some(&effects));
    assert_eq!(events.iter().find_map(Event::after), Some(&FailedEndpoints { count: 2 }));
    let look_ups = events.iter().filter_map(|it| Some((it.boot_ns.ns, it.after::<NameLookUp>()?.fails)));
    assert_eq!(look_ups.collect::<Vec<_>>(), [(4, true), (6, false)]);
    assert_eq!(migrated(events.clone()), events);
}

#[test]
fn a_link_has_the_ports_of_its_ranges() {
    for (traffic, has_it) in [
        (None, true),
        (Some("tcp 5432"), true),
        (Some("tcp 22, tcp 5400-5500"), true),
        (Some("tcp 5433-6000"), false),
        (Some("tcp 15432"), false),
        (Some("udp 5432, every other protocol"), false),
    ] {
        let traffic = traffic.map(str::to_owned);
        let link = CutLink {
            from: "a".to_owned(),
            to: "b".to_owned(),
            action: Action::Drop,
            traffic,
            partly: false,
        };
        assert_eq!(words::has_tcp_port(&link, 5432), has_it, "{link:?}");
    }
}

#[test]
fn an_older_record_says_in_words_what_was_not_seen() {
    let said = |words: String| migrated([Event::now(None, Source::Client, None, Trouble(words))]).remove(0);
    let unread = said(format!("{NOT_READ_BACK}no node leads"));
    assert_eq!(unread.after(), Some(&RowsUnread { why: "no node leads".to_owned() }));
    assert_eq!(said(format!("{UNREAD_LOG}no answer")).after(), Some(&LogUnread::new("no answer")));
    assert_eq!(said(UNSEEN_LEADER.to_owned()).kind(), EventKind::LeaderUnseen);
    for words in [format!("{NOT_READ_BACK}x"), format!("{UNREAD_LOG}x"), UNSEEN_LEADER.to_owned()] {
        assert_eq!(said(words.clone()).trouble(), Some(words), "a report has the same words");
    }
    assert_eq!(said("no node leads".to_owned()).kind(), EventKind::Trouble);
}
