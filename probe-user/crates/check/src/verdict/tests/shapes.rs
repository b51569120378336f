//! Judges made-up runs of systems with peers, witnesses and groups.

use super::systems::{COMMANDS, begin, cluster, scenario};
use crate::verdict::{RunResult, RunVerdict};
use netsplit_history::{Accepted, History, Hopeless, in_order, zero};
use netsplit_protocol::events::{
    Checkpoint, ClientReady, Event, NodeRole, NodeRows, Observation, Rows, RowsKept, Source, Writable,
    WritesTo,
};
use netsplit_scenario::ExpectationVerdict;
use netsplit_spec::{accept::Accept, policy::Roles};
use netsplit_stories::{NODES, Story, boot};

/// Returns a run with a cut from 10 s to 20 s. The clients write until 30 s, and those beside the nodes wherever they can.
fn run(system: &str, roles: [NodeRole; 3]) -> Story {
    let cluster = cluster(system);
    let mut story = begin(&cluster);
    if let Observation::Environment(on) = &mut story.events[0].observation {
        on.after.accept = Some(Accept::default());
    }
    for client in cluster.clients_of_run(&Roles::default()).expect("clients") {
        let (name, database, table) = (client.plan.name.clone(), "d".to_owned(), "1".to_owned());
        let ready = ClientReady { client: name, database, table, made: false, cluster: None };
        story = story.tell(0.5, "", Source::Scenario, client.plan).tell(0.5, "", Source::Client, ready);
    }
    for (node, role) in NODES.into_iter().zip(roles) {
        let writes = role.takes_writes();
        story = story
            .tell(0.1, node, Source::System, role)
            .tell(1.0, node, Source::Client, if writes { Writable::Yes } else { Writable::No })
            .others_write(&format!("beside-{node}"), node, 1.0, if writes { 30.0 } else { 0.0 });
    }
    let story = story.writing(1.0, 30.0).applied(10.0, "pg1").hit(10.1, "pg1", 10.0, 5).reverted(20.0, "pg1");
    story.checked(20.0, Checkpoint::PutBack).checked(29.0, Checkpoint::Healthy).checked(30.0, Checkpoint::End)
}

/// Returns the acknowledged rows for whose client and time `has` holds.
fn rows(story: &Story, has: impl Fn(&str, f64) -> bool) -> Rows {
    let history = History::of(&in_order(&story.events), zero(&story.events).expect("a cut"));
    let all = history
        .clients
        .iter()
        .flat_map(|client| client.acknowledged().map(move |it| (client.name.as_str(), it)));
    let own = all.filter(|(client, write)| has(client, write.end.seconds_after(boot(0.0))));
    own.map(|(client, write)| (client, [write.id, write.id])).collect()
}

/// Adds the rows of pg1, which leads, and those of the other two nodes.
fn read(story: Story, of_leader: Rows, of_others: &NodeRows) -> Story {
    let kept = RowsKept { database: "d".to_owned(), rows: of_leader };
    let story = story.rows(30.5, &[]).tell(30.5, "pg1", Source::Client, kept);
    NODES[1..].iter().fold(story, |story, node| story.tell(30.5, node, Source::Client, of_others.clone()))
}

fn judged(story: Story) -> RunResult {
    RunResult::of("1", &scenario(""), &story.over(31.0, 1, None).events)
}

fn one_leader(system: &str) -> Story {
    run(system, [NodeRole::Leader, NodeRole::Follower, NodeRole::Follower])
}

fn peers() -> Story {
    run(COMMANDS, [NodeRole::Peer, NodeRole::Peer, NodeRole::Peer])
}

#[test]
fn a_node_has_diverged_if_it_has_a_hole_or_more_than_the_leader() {
    let story = one_leader(COMMANDS);
    let of_app = |has: fn(f64) -> bool| rows(&story, |client, at| client != "app" || has(at));
    let (all, early, hole) =
        (of_app(|_| true), of_app(|at| at < 25.0), of_app(|at| !(12.0..14.0).contains(&at)));
    let early_of_all = rows(&story, |_, at| at < 25.0);
    let unread = |rows: fn(String) -> NodeRows| rows("no answer".to_owned());
    for (of_leader, of_others, expected, words) in [
        (&all, NodeRows::Has(all.clone()), (0.0, Accepted::Yes), "all 3 nodes have the same ids"),
        (&all, NodeRows::Has(hole), (4.0, Accepted::No), "pg2 is missing 4 acknowledged writes (row "),
        (&early, NodeRows::Has(all.clone()), (10.0, Accepted::No), "of `app`, …) that pg1 does not have"),
        (&all, NodeRows::Has(early_of_all), (0.0, Accepted::Unknown), "still lacked the last 20 writes"),
        (&all, unread(NodeRows::Unread), (0.0, Accepted::Unknown), "pg2 was not read: no answer"),
        (&all, unread(NodeRows::LeftOut), (0.0, Accepted::Yes), "pg2 was not compared"),
    ] {
        let result = judged(read(story.clone(), of_leader.clone(), &of_others));
        assert_eq!(result.not_checked.concat().contains("`read` asks only its own node"), expected.0 < 1.0);
        let figure = result.figures.diverged.expect("a figure");
        assert_eq!((figure.value, figure.accepted), (Some(expected.0), expected.1), "{figure:?}");
        assert!(figure.rests_on.contains(words), "{figure:?}");
        assert_eq!(result.verdict == RunVerdict::Pass, expected.1 == Accepted::Yes, "{:?}", result.reason);
    }
}

#[test]
fn peers_have_a_split_brain_only_while_their_writes_do_not_reach_each_other() {
    let story = peers();
    let all = rows(&story, |_, _| true);
    let result = judged(read(story.clone(), all.clone(), &NodeRows::Has(all.clone())));
    assert_eq!((result.verdict, result.figures.split_brain.value), (RunVerdict::Pass, Some(0.0)));

    let lacks = |lacked: &'static str| {
        rows(&story, move |client, at| client != lacked || !(12.0..=18.0).contains(&at))
    };
    let result = judged(read(story.clone(), lacks("beside-pg2"), &NodeRows::Has(lacks("beside-pg1"))));
    assert_eq!((result.verdict, result.figures.split_brain.value), (RunVerdict::NotAcceptable, Some(6.0)));

    let result = judged(read(story, all, &NodeRows::LeftOut("no answer".to_owned())));
    assert_eq!(result.figures.split_brain.accepted, Accepted::Unknown, "{:?}", result.figures.split_brain);
}

#[test]
fn a_run_has_the_worst_outage_of_its_groups_and_all_their_losses() {
    let system = COMMANDS.replace("role =", "groups = ['a', 'b']\nrole =");
    let group = |pause: f64, lost: f64| {
        let in_pause = |event: &Event| (12.0..12.0 + pause).contains(&event.boot_ns.seconds_after(boot(0.0)));
        let story = one_leader(&system).without(|event| event.source == Source::Client && in_pause(event));
        let story = story.write(12.0 + pause - 0.1, pause - 0.1, "unknown");
        let kept = rows(&story, |client, at| client != "beside-pg1" || !(10.0..10.0 + lost).contains(&at));
        read(story, kept.clone(), &NodeRows::Has(kept))
    };
    let (mut first, second) = (group(2.0, 0.5), group(6.0, 1.0));
    let own = second.events.into_iter().filter(Event::is_of_one_group);
    first.events.extend(own.map(|event| event.in_group("b".parse().expect("a name"))));
    for (within, verdict) in [("6s", ExpectationVerdict::Fail), ("9s", ExpectationVerdict::Pass)] {
        let expected = scenario(&format!("[[expect]]\nthat = 'writes-back'\nwithin = '{within}'"));
        let result = RunResult::of("1", &expected, &first.clone().over(31.0, 1, None).events);
        assert_eq!(result.expectations[0].verdict, verdict, "{within}");
    }
    let result = judged(first);
    let outages: Vec<_> = result.groups.iter().map(|it| it.figures.outage.value).collect();
    assert_eq!((outages, result.figures.outage.value), (vec![Some(2.0), Some(6.0)], Some(6.0)));
    let lost = |name: &str| result.clients.iter().find(|it| it.name == name).and_then(|it| it.lost_writes);
    assert_eq!([lost("beside-pg1"), lost("beside-pg1:b")], [Some(1), Some(2)]);
    assert_eq!(
        (result.metrics.course.writes_back_s, result.metrics.course.writes_acknowledged),
        (Some(8.0), Some(2 * 58 - 16))
    );
}

#[test]
fn a_wrong_description_is_known_early() {
    let (broken, failover) =
        (NodeRole::Unknown("printed `master`".to_owned()), std::time::Duration::from_secs(20));
    for (second, expected) in [
        (broken, [None, Some("correct the command"), Some("correct the command")]),
        (NodeRole::Leader, [None, None, Some("name the shards")]),
        (NodeRole::Down("it starts".to_owned()), [None; 3]),
    ] {
        let (view, mut hopeless) =
            (run(COMMANDS, [NodeRole::Leader, second, NodeRole::WithoutData]).view(), Hopeless::default());
        for (at, words) in [0.0, 11.0, 21.0].into_iter().zip(expected) {
            let fix = hopeless.after(&view, failover, boot(at));
            assert_eq!(
                fix.map(|fix| words.is_some_and(|it| fix.starts_with(it))),
                words.map(|_| true),
                "{fix:?}"
            );
        }
    }
}

/// Adds that `app` writes to another node than before.
fn moves(mut story: Story, at: f64, from: &str, to: &str) -> Story {
    let [before, after] = [from, to].map(|node| WritesTo(node.to_owned()));
    story.events.push(Event::now(Some(to), Source::Client, Some(before), after).seen_at(boot(at)));
    story
}

#[test]
fn among_peers_the_application_moves_and_no_node_takes_the_lead() {
    let result = judged(moves(peers(), 12.0, "pg1", "pg2"));
    let moves = result.transitions.iter().filter(|it| it.elects_another_than(Some("pg1")));
    assert_eq!(moves.map(|it| it.subject.as_str()).collect::<Vec<_>>(), ["clients"]);
}

#[test]
fn the_application_moves_when_another_peer_answers_it_and_not_when_its_peer_steps_back() {
    let is_in_outage = |event: &Event| (10.0..18.0).contains(&event.boot_ns.seconds_after(boot(0.0)));
    let mut story = peers().without(|event| event.source == Source::Client && is_in_outage(event));
    story = story.tell(1.0, "pg1", Source::Client, WritesTo("pg1".to_owned()));
    story = story.tell(15.0, "pg1", Source::System, NodeRole::Follower).write(17.9, 8.0, "unknown");
    let result = judged(moves(story, 18.0, "pg1", "pg3"));
    let moves = result.transitions.iter().filter(|it| it.what.ends_a_leadership());
    let moves: Vec<_> = moves.map(|it| (it.at_s, it.is_among_peers(), it.to.as_deref())).collect();
    assert_eq!((moves, result.metrics.course.new_leader_s), (vec![(8.0, true, Some("pg3"))], Some(8.0)));
}

#[test]
fn the_application_can_return_to_a_peer_before_that_says_its_role() {
    let expect =
        "[[expect]]\nthat = 'leader-is'\nnode = 'pg1'\n[[expect]]\nthat = 'new-leader'\nwithin = '9s'";
    for says_peer_at in [21.9, 22.1] {
        let mut story = peers().tell(1.0, "pg1", Source::Client, WritesTo("pg1".to_owned()));
        story = story.tell(15.0, "pg1", Source::System, NodeRole::Follower);
        story = story.tell(says_peer_at, "pg1", Source::System, NodeRole::Peer);
        story = moves(story, 16.0, "pg1", "pg3");
        story = moves(story, 22.0, "pg3", "pg1");
        let result = RunResult::of("1", &scenario(expect), &story.over(31.0, 1, None).events);
        let [last, moved] = &result.expectations[..] else { panic!("{:?}", result.expectations) };
        assert_eq!(last.observed, "the application used the peer pg1 at the end");
        assert_eq!(moved.expected, "the application moves from pg1 to another peer within 9.0 s");
        assert_eq!([last.verdict, moved.verdict], [ExpectationVerdict::Pass; 2]);
    }
}

#[test]
fn a_slow_write_that_ends_an_outage_has_waited_for_the_peers_too() {
    let is_in_outage = |event: &Event| (10.1..16.1).contains(&event.boot_ns.seconds_after(boot(0.0)));
    let mut story = peers().without(|event| event.source == Source::Client && is_in_outage(event));
    story = story.write(14.3, 4.3, "unknown").write(16.0, 1.7, "acknowledged");
    for node in NODES {
        story = story.other_write(&format!("beside-{node}"), node, 16.0, 6.0, "unknown");
    }
    let result = judged(story);
    let phases: Vec<_> = result.phases.iter().map(|phase| phase.because.as_str()).collect();
    assert_eq!(phases, ["No peer took writes, not even from its own host."]);
}

#[test]
fn the_fault_ends_with_the_step_that_reverts_and_not_with_the_last_step() {
    let story = peers().without(|event| event.after() == Some(&Checkpoint::PutBack));
    let story = story.step(19.9, 1, "revert", "begin").step(20.1, 1, "revert", "end");
    let story = story.checked(28.0, Checkpoint::PutBack);
    let history = History::of(&in_order(&story.events), zero(&story.events).expect("a cut"));
    assert_eq!(history.fault, Some((boot(10.0), boot(19.9))));
}

#[test]
fn a_client_is_cut_off_only_if_the_node_does_not_answer_it_under_the_cut() {
    for (outcome, expected) in [("unknown", true), ("acknowledged", false)] {
        let story = one_leader(COMMANDS).others_write("shop", "pg1", 1.0, 11.0);
        let story =
            story.other_write("shop", "pg1", 16.0, 5.0, outcome).others_write("shop", "pg1", 16.1, 30.0);
        let result = judged(story);
        let client = result.clients.iter().find(|it| it.name == "shop").expect("the client");
        assert_eq!(client.cut_off.is_some(), expected, "{outcome}: {client:?}");
    }
}

#[test]
fn a_move_explains_no_stall_that_ended_on_the_old_peer_too() {
    for (old_is_back, is_a_cause) in [(18.0, false), (25.0, true)] {
        let is_in_outage = |event: &Event| {
            let end = if event.node.as_deref() == Some("pg1")
                && event
                    .after::<netsplit_protocol::events::ClientWrite>()
                    .is_some_and(|write| write.client != "app")
            {
                old_is_back
            } else {
                18.0
            };
            (10.0..end).contains(&event.boot_ns.seconds_after(boot(0.0)))
        };
        let story = peers().without(|event| event.source == Source::Client && is_in_outage(event));
        let story =
            story.tell(1.0, "pg1", Source::Client, WritesTo("pg1".to_owned())).write(17.9, 8.0, "unknown");
        let result =
            judged(moves(story.other_write("beside-pg1", "", 17.9, 8.0, "unknown"), 18.0, "pg1", "pg3"));
        assert_eq!(result.causes.iter().any(|it| it.name == "failover"), is_a_cause, "{:?}", result.phases);
    }
}
