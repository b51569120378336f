//! Tests the screen at several moments of a simulated failover, on several kinds of terminal.

mod systems;

use jiff::{Timestamp, tz::TimeZone};
use ratatui::{
    Terminal,
    backend::TestBackend,
    buffer::{Buffer, Cell},
    style::Color,
};

use super::{ClusterState, Now, Pane, ScreenLook, ScrollBy, ScrollState, Signs, draw};
use netsplit_history::TransitionKind;
use netsplit_protocol::{
    cut::{Backend, CutStatus, RuleStatus},
    events::{EtcdState, EventKind, LeaderLease, Source, Trouble, WalPosition},
};
use netsplit_spec::{
    cluster::{Inventory, Target},
    policy::PlannedRule,
};
use netsplit_stories::{Story, boot};

const PLAIN: ScreenLook = ScreenLook { colours: false, signs: Signs::Unicode };
const COLOURS: ScreenLook = ScreenLook { colours: true, signs: Signs::Unicode };
const ASCII: ScreenLook = ScreenLook { colours: false, signs: Signs::Ascii };

fn inventory(names: &[&str]) -> Inventory {
    let cluster = r#"
        scope = "main"
        timings = { ttl = 20, loop_wait = 1, retry_timeout = 3 }
        observer = { transport = "local" }
        postgres = { user = "u", password = "p", database = "d" }
        etcd = { endpoints = ["http://10.0.0.9:2379"] }
        lab = { name = "demo", local = "tcp", patroni = "4.1.5", etcd_members = 1 }
        [haproxy]
        primary = "10.0.0.8:5000"
        replica = "10.0.0.8:5001"
        stats_socket = "/run/haproxy.sock"
        proxies = { primary = "p", replica = "r" }
        "#;
    let node = |(place, name): (usize, &&str)| {
        format!(
            "\n[[node]]\nname = \"{name}\"\ntransport = \"netns:demo-{name}\"\naddress = \"10.0.0.{place}\"\n"
        )
    };
    let nodes: String = names.iter().enumerate().map(node).collect();
    toml::from_str(&(cluster.to_owned() + &nodes)).expect("an inventory")
}

/// Returns the time at this second of a story.
fn now(at: f64) -> Now {
    let noon =
        Timestamp::from_second(1_790_078_400).expect("a year after 2000").to_zoned_datetime(TimeZone::UTC);
    let now = Now { boot: boot(0.0), wall: noon };
    Now { boot: boot(at), wall: now.wall_of(boot(at)) }
}

/// Returns the state after the events of a story up to this second.
fn seen(story: &Story, at: f64, writes: bool) -> ClusterState {
    let mut seen = ClusterState::new(&inventory(&["pg1", "pg2", "pg3"]), writes, boot(-10.0));
    go_on(&mut seen, story, -10.0, at);
    seen
}

fn take(seen: &mut ClusterState, story: &Story) {
    for event in &story.events {
        seen.take(event);
    }
}

/// Processes the events of a story between two moments.
fn go_on(seen: &mut ClusterState, story: &Story, from: f64, at: f64) {
    let mut events = story.events.clone();
    events.sort_by_key(|event| event.boot_ns);
    events.retain(|event| (boot(from)..=boot(at)).contains(&event.boot_ns));
    for event in &events {
        // The state of cuts comes from the kernel, as below.
        if !matches!(event.kind(), EventKind::Applied | EventKind::Hit | EventKind::Reverted) {
            seen.take(event);
        }
        seen.changed(event.boot_ns);
    }
    seen.changed(boot(at));
}

/// Returns a cut of pg1's port 5432 in the form that the kernel reports.
fn cut(packets: u64, at: f64) -> CutStatus {
    let hit = (packets > 0).then(|| boot(at));
    CutStatus {
        id: "c0ffee".parse().expect("an id"),
        node: "pg1".to_owned(),
        target: Target::Netns("demo-pg1".to_owned()),
        description: String::new(),
        deadline: boot(60.0),
        expired: false,
        hooks: Vec::new(),
        rules: vec![RuleStatus {
            rule: PlannedRule::sample(),
            backend: Backend::Xdp,
            counter: 0,
            packets,
            bytes: packets * 74,
            first: hit.map(|_| boot(0.2)),
            last: hit,
            hidden_by: Vec::new(),
        }],
        edges: Vec::new(),
    }
}

/// Adds leases, WAL positions and lists of members to the story of a failover.
fn failover() -> Story {
    let mut story = Story::failover().list(
        -9.0,
        &[
            ("pg1", "leader", "running"),
            ("pg2", "sync_standby", "streaming"),
            ("pg3", "replica", "streaming"),
        ],
    );
    let lease = |holder: &str, left_s| Some(LeaderLease { holder: holder.to_owned(), left_s, granted_s: 20 });
    for (at, left) in [(-8.0, 19), (3.0, 17), (12.0, 8), (19.0, 1)] {
        story = story.tell(at, "", Source::Etcd, lease("pg1", left));
    }
    for (at, node, position) in [
        (-8.0, "pg1", "0/3000148"),
        (-7.8, "pg2", "0/3000148"),
        (-7.6, "pg3", "0/3000148"),
        (5.0, "pg1", "0/5A00000"),
        (5.2, "pg2", "0/5A00000"),
        (5.4, "pg3", "0/3F00000"),
    ] {
        story = story.tell(at, node, Source::Postgres, WalPosition(position.to_owned()));
    }
    story
        .streaming(-9.0, "pg1", &["pg2", "pg3"])
        .tell(-9.0, "", Source::Etcd, EtcdState::Reachable)
        .tell(22.2, "", Source::Etcd, lease("pg2", 19))
        .list(22.3, &[("pg2", "leader", "running"), ("pg3", "replica", "streaming")])
}

fn buffer(
    seen: &ClusterState,
    look: ScreenLook,
    scroll: &mut ScrollState,
    (width, height): (u16, u16),
    at: f64,
) -> Buffer {
    let mut terminal = Terminal::new(TestBackend::new(width, height)).expect("memory");
    terminal.draw(|frame| draw(frame, seen, look, scroll, &now(at))).expect("memory");
    terminal.backend().buffer().clone()
}

/// Returns the screen as text, without spaces at the ends of lines.
fn screen(seen: &ClusterState, look: ScreenLook, size: (u16, u16), at: f64) -> String {
    text(&buffer(seen, look, &mut ScrollState::default(), size, at))
}

fn text(buffer: &Buffer) -> String {
    let rows = buffer.content.chunks(usize::from(buffer.area.width));
    let line = |row: &[Cell]| row.iter().map(Cell::symbol).collect::<String>().trim_end().to_owned();
    rows.map(line).collect::<Vec<_>>().join("\n")
}

/// Returns the state during a failover: the leader key is still valid, and a standby lags.
fn cut_off(writes: bool) -> ClusterState {
    let story = failover();
    let mut seen = seen(&story, -1.0, writes);
    seen.take_cuts(&now(-1.0), &Target::Local, Ok(Vec::new()));
    seen.take_cuts(&now(0.0), &Target::Local, Ok(vec![cut(0, 0.0)]));
    seen.take_cuts(&now(0.3), &Target::Local, Ok(vec![cut(1, 0.2)]));
    go_on(&mut seen, &story, -0.9, 12.5);
    seen.take_cuts(&now(12.5), &Target::Local, Ok(vec![cut(1321, 12.4)]));
    seen
}

/// Returns the state after the failover: two nodes are writable.
fn split() -> ClusterState {
    let mut seen = cut_off(false);
    go_on(&mut seen, &failover(), 12.6, 30.0);
    seen.take_cuts(&now(30.0), &Target::Local, Ok(vec![cut(3210, 29.0)]));
    seen
}

#[test]
fn healthy() {
    let mut seen = seen(&failover(), -1.0, false);
    seen.take_cuts(&now(-1.0), &Target::Local, Ok(Vec::new()));
    insta::assert_snapshot!(screen(&seen, PLAIN, (80, 24), -1.0));
}

#[test]
fn the_primary_is_cut_off() {
    let text = screen(&cut_off(true), PLAIN, (80, 24), 12.5);
    insta::assert_snapshot!(text);
    let page = include_str!("../../../../../../docs/watch.md");
    assert!(page.contains(text.trim_end()), "the manual shows this very screen");
}

#[test]
fn an_open_interface_is_named_and_is_no_leak() {
    use netsplit_protocol::cut::{HookKind, HookStatus};
    let (mut seen, hooks) = (cut_off(false), vec![HookStatus::open("eth1", HookKind::Xdp)]);
    seen.take_cuts(&now(13.0), &Target::Local, Ok(vec![CutStatus { hooks, ..cut(1321, 12.4) }]));
    let text = screen(&seen, PLAIN, (80, 24), 13.0);
    assert!(text.contains("eth1 OPEN") && !text.contains("LEAKS"), "{text}");
    assert_eq!(
        seen.unenforced(),
        ["cut c0ffee on pg1: the interface eth1 is open, so packets may pass there"]
    );
}

#[test]
fn two_primaries_on_a_usual_terminal() {
    insta::assert_snapshot!(screen(&split(), PLAIN, (80, 24), 30.0));
}

#[test]
fn two_primaries_in_ascii() {
    let text = screen(&split(), ASCII, (80, 24), 30.0);
    assert!(text.is_ascii(), "{text}");
    insta::assert_snapshot!(text);
}

#[test]
fn two_primaries_on_a_small_terminal() {
    insta::assert_snapshot!(screen(&split(), PLAIN, (40, 10), 30.0));
}

#[test]
fn the_primary_is_cut_off_on_a_large_terminal() {
    insta::assert_snapshot!(screen(&cut_off(true), PLAIN, (160, 50), 12.5));
}

#[test]
fn colours_add_no_information() {
    let coloured = buffer(&split(), COLOURS, &mut ScrollState::default(), (80, 24), 30.0);
    let plain = buffer(&split(), PLAIN, &mut ScrollState::default(), (80, 24), 30.0);
    assert_eq!(text(&coloured), text(&plain), "nothing is said by colour alone");
    let coloured_cells = |buffer: &Buffer| {
        let cells = buffer.content.iter();
        cells.filter(|cell| cell.fg != Color::Reset || cell.bg != Color::Reset).count()
    };
    assert!(coloured_cells(&coloured) > 100);
    assert_eq!(coloured_cells(&plain), 0);
}

#[test]
fn a_tiny_terminal_gets_a_sentence() {
    insta::assert_snapshot!(screen(&split(), PLAIN, (24, 5), 30.0));
}

#[test]
fn the_screen_can_be_drawn_in_every_size() {
    let seen = split();
    for width in (0..100).step_by(7) {
        for height in 0..30 {
            for look in [PLAIN, ASCII] {
                let mut scroll = ScrollState::default();
                scroll.next();
                buffer(&seen, look, &mut scroll, (width, height), 30.0);
            }
        }
    }
}

#[test]
fn many_nodes_with_long_names_are_scrolled() {
    let names: Vec<String> =
        (1..=12).map(|number| format!("patroni-prod-eu-west-1a-node-{number:02}")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let mut seen = ClusterState::new(&inventory(&names), false, boot(-10.0));
    let mut story = Story::default().leader(-9.0, Some(names[10]));
    for (place, name) in names.iter().enumerate() {
        let role = if place == 10 { "primary" } else { "replica" };
        story = story.rest(-9.0, name, role).port(-9.0, name, "accepts").inside(-9.0, name, place == 10, 1);
    }
    story = story.tell(-9.0, "", Source::Etcd, EtcdState::Reachable);
    take(&mut seen, &story);
    let mut scroll = ScrollState::default();
    let first = text(&buffer(&seen, PLAIN, &mut scroll, (80, 16), 0.0));
    assert!(first.contains("node-01") && !first.contains("node-05"), "{first}");
    scroll.next();
    assert_eq!(scroll.pane(), Pane::Nodes);
    scroll.go(ScrollBy::Last);
    insta::assert_snapshot!(text(&buffer(&seen, PLAIN, &mut scroll, (80, 16), 0.0)));
}

#[test]
fn the_screen_names_what_it_cannot_see() {
    let mut seen = ClusterState::new(&inventory(&["pg1"]), true, boot(0.0));
    insta::assert_snapshot!("at_first", screen(&seen, PLAIN, (80, 16), 1.0));
    let gone = "http://10.0.0.9:2379: connection refused";
    let story = Story::default()
        .tell(1.0, "", Source::Etcd, EtcdState::Unreachable(gone.to_owned()))
        .tell(1.0, "", Source::Haproxy, Trouble("HAProxy's stats socket: No such file".to_owned()))
        .silent(1.0, "pg1")
        .port(1.0, "pg1", "refused")
        .stopped(1.0, "pg1");
    take(&mut seen, &story);
    seen.take_cuts(&now(2.0), &Target::Local, Err("this process lacks CAP_BPF".to_owned()));
    insta::assert_snapshot!("no_server_answers", screen(&seen, PLAIN, (80, 24), 13.0));
    seen.place_is_gone(boot(20.0));
    let gone = screen(&seen, PLAIN, (80, 24), 32.0);
    assert!(gone.contains("NO CLUSTER for 12s"), "{gone}");
    seen.begin_again(&inventory(&["pg1"]));
    let back = screen(&seen, PLAIN, (80, 24), 33.0);
    assert!(!back.contains("NO CLUSTER"), "{back}");
}

#[test]
fn haproxy_that_answers_again_is_known_again() {
    let trouble = |story: Story, at| {
        story.tell(at, "", Source::Haproxy, Trouble("HAProxy's stats socket: No such file".to_owned()))
    };
    let silent = trouble(failover(), -5.0);
    let shown = screen(&seen(&silent, -1.0, false), PLAIN, (80, 24), -1.0);
    assert!(shown.contains("HAProxy: no answer for 4s"), "{shown}");
    let back = silent.server(-3.0, "pg1", "primary", "UP");
    let shown = screen(&seen(&back, -1.0, false), PLAIN, (80, 24), -1.0);
    assert!(!shown.contains("no answer"), "{shown}");
}

#[test]
fn cuts_are_reported_as_they_come_and_go() {
    let mut seen = seen(&failover(), -1.0, false);
    let mut elsewhere = cut(7, 1.0);
    elsewhere.target = Target::Netns("another".to_owned());
    let looks = [
        (-1.0, vec![cut(0, 0.0)], vec![], 1, 0),
        (0.0, vec![cut(0, 0.0), elsewhere.clone()], vec![], 1, 0),
        (1.0, vec![cut(5, 0.9)], vec![TransitionKind::CutHit], 1, 0),
        (2.0, vec![cut(9, 1.9)], vec![], 1, 0),
        (3.0, vec![elsewhere], vec![TransitionKind::CutReverted], 0, 1),
        (4.0, vec![cut(0, 0.0)], vec![TransitionKind::CutInForce], 1, 0),
        // The lease has ended the cut: the kernel may still list it, or not.
        (61.0, vec![cut(0, 0.0)], vec![TransitionKind::CutReverted], 0, 0),
    ];
    for (at, cuts, expected, rows, elsewhere) in looks {
        seen.take_cuts(&now(at), &Target::Local, Ok(cuts));
        let changes = seen.changed(boot(at));
        assert_eq!(changes.iter().map(|one| one.what).collect::<Vec<_>>(), expected, "{at}");
        assert_eq!((seen.cut_rows().len(), seen.cuts.elsewhere()), (rows, elsewhere), "{at}");
        if at > 60.0 {
            assert_eq!((changes[0].at, changes[0].to.as_deref()), (boot(60.0), Some("lease")));
        }
    }
    seen.take_cuts(&now(62.0), &Target::Local, Err("no root".to_owned()));
    seen.take_cuts(&now(63.0), &Target::Local, Ok(Vec::new()));
    let changes: Vec<_> = seen.changed(boot(63.0)).iter().map(|one| one.what).collect();
    let expected = [[TransitionKind::CutsUnknown; 3], [TransitionKind::CutsKnown; 3]].concat();
    assert_eq!(changes, expected, "what was not seen for a while has not ended");
}

#[test]
fn a_silent_host_hides_its_own_cuts_only() {
    let mut cluster = inventory(&["pg1", "pg2"]);
    let hosts = ["ssh:db1", "ssh:db2"].map(|host| host.parse::<Target>().expect("a host"));
    for (node, host) in cluster.nodes.iter_mut().zip(&hosts) {
        node.transport = host.clone();
    }
    let [db1, db2] = &hosts;
    let mut seen = ClusterState::new(&cluster, false, boot(0.0));
    // Another operator has cut it, by another name.
    let cut = |name: &str| CutStatus { target: name.parse().expect("a host"), ..cut(0, 1.0) };
    seen.take_cuts(&now(1.0), db1, Ok(vec![cut("ssh:root@db1")]));
    seen.take_cuts(&now(1.0), db2, Err("db2 does not answer".to_owned()));
    let text = screen(&seen, PLAIN, (80, 24), 2.0);
    for line in ["cuts of pg2 are unknown: db2 does not answer", "✂ pg1 drop tcp to 5432"] {
        assert!(text.contains(line), "{text}");
    }
    for (at, cuts, expected) in [
        (2.0, Ok(vec![]), vec![TransitionKind::CutsKnown]),
        (3.0, Ok(vec![cut("ssh:db2")]), vec![TransitionKind::CutInForce]),
        (4.0, Err("db2 does not answer".to_owned()), vec![TransitionKind::CutsUnknown]),
        (4.5, Err("db2 does not answer".to_owned()), vec![]),
        // A reset may have ended it.
        (5.0, Ok(vec![]), vec![TransitionKind::CutsKnown]),
    ] {
        seen.take_cuts(&now(at), db2, cuts);
        assert_eq!(seen.changed(boot(at)).iter().map(|one| one.what).collect::<Vec<_>>(), expected, "{at}");
    }
    assert_eq!(seen.cut_rows().len(), 1);

    seen.unseen_from_outside(boot(6.0), Some("db2 does not answer".to_owned()));
    let text = screen(&seen, PLAIN, (80, 24), 9.0);
    assert!(text.contains("NOT SEEN from outside for 3s: db2 does not answer"), "{text}");
    seen.unseen_from_outside(boot(9.0), None);
    assert!(!screen(&seen, PLAIN, (80, 24), 9.0).contains("NOT SEEN"));

    // The agents on the nodes still see who is writable.
    let mut split = split();
    split.unseen_from_outside(boot(30.0), Some("db2 does not answer".to_owned()));
    let text = screen(&split, PLAIN, (80, 24), 31.0);
    let (state, _) = text.split_once(" Nodes ").expect("a list of nodes");
    assert!(state.contains("TWO WRITABLE PRIMARIES") && state.contains("NOT SEEN"), "{text}");
}

#[test]
fn a_standby_that_replays_only_the_archive_is_not_unwell() {
    let mut cluster = inventory(&["pg1", "pg2", "pg3"]);
    let mut story = Story::healthy().streaming(0.0, "pg1", &["pg2"]);
    // Only records have this event.
    story.events.retain(|event| event.kind() != EventKind::Environment);
    for (tagged, is_unwell) in [(None, true), (Some("pg3".to_owned()), false)] {
        cluster.patroni.nostream = tagged.into_iter().collect();
        let mut seen = ClusterState::new(&cluster, false, boot(-10.0));
        take(&mut seen, &story);
        let text = screen(&seen, PLAIN, (80, 24), 1.0);
        assert_eq!(text.contains("pg3: it does not stream"), is_unwell, "{text}");
    }
}

#[test]
fn writes_without_haproxy_are_shown() {
    let mut cluster = inventory(&["pg1"]);
    cluster.haproxy = None;
    let mut seen = ClusterState::new(&cluster, true, boot(0.0));
    take(&mut seen, &Story::default().writing(0.0, 2.0));
    let text = screen(&seen, PLAIN, (80, 24), 2.0);
    assert!(text.contains(" acknowledged, 0 failed"), "{text}");
}

#[test]
fn hours_of_watching_take_no_more_memory() {
    let mut seen = ClusterState::new(&inventory(&["pg1", "pg2", "pg3"]), true, boot(0.0));
    for minute in 0..2000_u32 {
        let at = f64::from(minute) * 60.0;
        let story = Story::default()
            .leader(at, Some(if minute.is_multiple_of(2) { "pg1" } else { "pg2" }))
            .write(at, 0.1, "acknowledged")
            .log(at, "pg1", "ERROR", "Traceback (most recent call last):\nValueError: x")
            .tell(at, "pg1", Source::Postgres, WalPosition(format!("0/{minute:X}")));
        take(&mut seen, &story);
        seen.changed(boot(at + 5.0));
    }
    assert_eq!(seen.changes.kept.len(), 1000);
    assert!(seen.change_count() > 1999);
    // The length of the debug output measures the memory: no part grows with time.
    let words = format!("{seen:?}").len();
    assert!(words < 400_000, "{words}");
}
