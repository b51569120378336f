//! Judges made-up runs of systems without Patroni.

use std::{path::Path, time::Duration};

use crate::verdict::{RunResult, RunVerdict};
use netsplit_history::{Accepted, Health, View, app, health, in_order};
use netsplit_protocol::events::{
    ClientReady, ClientWrite, CommandResult, GapCause, NodeRole, Observation, RowsKept, RowsUnread, Source,
    Writable, WriteOutcome,
};
use netsplit_scenario::{ExpectationVerdict, PreparedScenario, Scenario};
use netsplit_spec::clients::APP;
use netsplit_spec::{
    clients::Session,
    cluster::{Inventory, Timings},
    policy::Roles,
};
use netsplit_stories::{NODES, Story, boot};

pub(super) const COMMANDS: &str = "[system]\nkind = 'commands'\nfailover = '10s'\nrole = 'r'\nwrite = 'w'\nread = 'r'\nports = { data = 7 }\n\
    [system.server.keeper]\n";

pub(super) fn cluster(system: &str) -> Inventory {
    let node = |n| format!("[[node]]\nname = 'pg{n}'\ntransport = 'netns:{n}'\naddress = '10.0.0.{n}'\n");
    Inventory::parse(&format!("{system}{}", (1..=3).map(node).collect::<String>()), "i.toml").expect(system)
}

pub(super) fn scenario(rest: &str) -> Scenario {
    let text =
        format!("title = 'x'\n{}{rest}", if rest.contains("[[expect]]") { "" } else { "expect = []\n" });
    let step = if rest.contains("[[step]]") { "" } else { "\n[[step]]\nwait = '1s'" };
    Scenario::parse("s.toml", "s", &(text + step)).expect(rest)
}

pub(super) fn begin(cluster: &Inventory) -> Story {
    let mut story = Story::default().environment(0.0);
    if let Observation::Environment(on) = &mut story.events[0].observation {
        (on.after.system, on.after.timings) = (cluster.system_facts(), Timings::none());
    }
    story
}

trait OfCommands {
    fn says(self, at: f64, node: &str, role: NodeRole) -> Self;
    fn is(self, at: f64, node: &str, state: Writable) -> Self;
    fn ended(self, at: f64, exit: Option<i32>, said: &str) -> Self;
}

impl OfCommands for Story {
    fn says(self, at: f64, node: &str, role: NodeRole) -> Self {
        self.tell(at, node, Source::System, role)
    }

    fn is(self, at: f64, node: &str, state: Writable) -> Self {
        self.tell(at, node, Source::Client, state)
    }

    fn ended(self, at: f64, exit: Option<i32>, said: &str) -> Self {
        let result = CommandResult {
            command: "check".to_owned(),
            exit,
            output: "fine".to_owned(),
            said: said.to_owned(),
        };
        self.tell(at, "pg2", Source::System, result)
    }
}

/// Returns a run in which pg1 is cut off at 10 s. pg2 takes over at 16 s, and pg1 acknowledges three writes beside it until 25 s.
fn old_leader_goes_on() -> Story {
    let cluster = cluster(COMMANDS);
    let mut story = begin(&cluster)
        .says(0.1, "pg2", NodeRole::Follower)
        .says(0.2, "pg3", NodeRole::Follower)
        .says(0.3, "pg1", NodeRole::Leader);
    for client in cluster.clients_of_run(&Roles::default()).expect("clients") {
        let ready = ClientReady {
            client: client.plan.name.clone(),
            database: "d".to_owned(),
            table: "1".to_owned(),
            made: false,
            cluster: None,
        };
        story = story.tell(0.5, "", Source::Scenario, client.plan).tell(0.5, "", Source::Client, ready);
    }
    for (id, at) in [(1, 9.0), (2, 11.0), (3, 15.0), (4, 25.0)] {
        let write = ClientWrite::new(APP, Session::Kept, id, WriteOutcome::Acknowledged, 5);
        story = story.tell(
            at,
            "pg1",
            Source::Client,
            ClientWrite { client: "beside-pg1".to_owned(), session: Session::New, ..write },
        );
    }
    let story = story.is(1.0, "pg1", Writable::Yes).is(1.0, "pg2", Writable::No).is(1.0, "pg3", Writable::No);
    let story = story.writing(1.0, 10.0).applied(10.0, "pg1").hit(10.1, "pg1", 10.0, 5).says(
        16.0,
        "pg2",
        NodeRole::Leader,
    );
    let story = story
        .is(16.5, "pg2", Writable::Yes)
        .write(16.9, 6.9, "unknown")
        .writing(17.0, 40.0)
        .is(25.0, "pg1", Writable::No)
        .says(25.2, "pg1", NodeRole::Follower);
    story.reverted(30.0, "pg1")
}

fn read_back(story: Story) -> Story {
    let rows = [("app", [1, 1000]), ("beside-pg1", [1, 1])].into_iter().collect();
    story.rows(40.5, &[]).tell(40.5, "pg2", Source::Client, RowsKept { database: "d".to_owned(), rows })
}

fn judged(rest: &str, story: Story) -> RunResult {
    RunResult::of("1", &scenario(rest), &story.over(41.0, 1, None).events)
}

#[test]
fn roles_and_clients_give_the_figures_and_their_causes() {
    let rest = "[accept]\nlost_writes_anywhere = 0\n[[expect]]\nthat = 'new-leader'\nwithin = 'failover'\n\
        [[expect]]\nthat = 'role'\nnode = '@leader'\nis = 'follower'\nwithin = 'failover'";
    let result = judged(rest, read_back(old_leader_goes_on()));
    let [outage, lost, split] = result.figures.each().map(|figure| figure.value.expect("a figure"));
    assert!((6.5..8.0).contains(&outage), "{outage}");
    assert_eq!([lost, split].map(|figure| figure.to_string()), ["3", "8.5"]);
    let verdicts: Vec<_> =
        result.expectations.iter().map(|one| (one.verdict, one.observed.as_str())).collect();
    assert_eq!(
        verdicts,
        [(ExpectationVerdict::Pass, "pg2 after 6.0 s"), (ExpectationVerdict::Fail, "after 15.2 s")]
    );
    assert_eq!(
        result.causes.iter().map(|cause| &cause.name).collect::<Vec<_>>(),
        ["old-leader-wrote", "failover"]
    );
    assert!(
        result.losses[0].because.ends_with("to +15.0 s. pg2 took over at +6.0 s without them."),
        "{:?}",
        result.causes
    );
}

#[test]
fn a_command_that_does_not_work_makes_its_figure_unknown_with_the_cause() {
    let late = "`role` did not end within 2 s".to_owned();
    let story = old_leader_goes_on().says(31.0, "pg3", NodeRole::Unknown(late.clone())).is(
        32.0,
        "pg3",
        Writable::Unknown(late.clone()),
    );
    let story = story.says(38.0, "pg3", NodeRole::Follower).tell(
        40.5,
        "",
        Source::Client,
        RowsUnread { why: "`read` cannot run".to_owned() },
    );
    let result = judged("[[expect]]\nthat = 'leader-unchanged'\nafter = 'revert'", story);
    let (lost, split) = (&result.figures.lost_writes, &result.figures.split_brain);
    assert_eq!(
        (lost.value, lost.rests_on.as_str(), lost.accepted),
        (None, "`read` cannot run", Accepted::Unknown)
    );
    assert!(split.at_least && split.rests_on.ends_with(&late), "{split:?}");
    assert_eq!(result.expectations[0].verdict, ExpectationVerdict::Error, "{:?}", result.expectations);
}

#[test]
fn an_old_leader_that_returns_does_not_take_the_lead() {
    let down = || NodeRole::Down("paused".to_owned());
    let story = begin(&cluster(COMMANDS)).says(1.0, "pg1", NodeRole::Leader).says(2.0, "pg1", down());
    assert_eq!(story.view().leader, Some(None));
    let story = story.says(3.0, "pg2", NodeRole::Leader).says(4.0, "pg1", NodeRole::Leader);
    let view: View = story.view();
    assert_eq!((view.holder(), view.serves("pg2"), view.serves("pg1")), (Some("pg2"), true, false));
    assert_eq!(view.lacks(&["pg1", "pg2", "pg3"]), ["pg1 and pg2 say that they lead", "pg3: not seen yet"]);
    assert_eq!(story.says(5.0, "pg2", down()).view().holder(), Some("pg1"));
}

#[test]
fn with_only_nodes_commands_decide_and_unknown_figures_spoil_nothing_unless_they_are_named() {
    let story = || {
        begin(&cluster("")).ended(1.0, Some(0), "").applied(10.0, "pg1").hit(10.1, "pg1", 10.0, 5).ended(
            12.0,
            Some(7),
            "refused",
        )
    };
    let expect =
        |more: &str| format!("[[expect]]\nthat = 'command'\nnode = 'pg2'\ncommand = 'check'\n{more}\n");
    for (rest, verdict) in [
        (expect("exit = 'fails'\nwithin = '5s'"), RunVerdict::Pass),
        (expect("exit = 7\nprints = 'fine'\nwithin = '5s'"), RunVerdict::Pass),
        (expect("exit = 7\nprints = 'other'\nwithin = '5s'"), RunVerdict::Fail),
        (expect("throughout = true"), RunVerdict::Fail),
    ] {
        let result = judged(&rest, story());
        assert_eq!(result.verdict, verdict, "{rest}: {:?}", result.reason);
        assert!(
            result
                .figures
                .each()
                .iter()
                .all(|it| it.value.is_none() && it.rests_on == "the inventory has only nodes")
        );
    }
    assert_eq!(judged("[accept]\nlost_writes = 0", story()).accepted, Accepted::Unknown);
    let hung = judged(
        &expect("exit = 'fails'\nnot_before = '3s'\nthroughout = true"),
        story().ended(20.0, None, "the command hung"),
    );
    assert!(
        hung.expectations[0].verdict == ExpectationVerdict::Error
            && hung.expectations[0].observed.ends_with("the command hung")
    );
}

#[test]
fn a_part_that_the_cluster_does_not_have_is_a_mistake() {
    let patroni = "scope = 'main'\n[timings]\nttl = 30\nloop_wait = 10\nretry_timeout = 10\n";
    let postgres = "[system]\nkind = 'postgres'\nfailover = '10s'\n";
    let rule = |more: &str| format!("[[step]]\n[[step.rule]]\naction = 'drop'\n{more}");
    for (system, rest, why) in [
        (COMMANDS, "[[step]]\nswitchover = true", "needs Patroni"),
        (COMMANDS, "[[step]]\nstop = 'patroni'\nnode = 'pg1'", "names the server `patroni`"),
        (COMMANDS, "[[step]]\nkill = 'keeper'\nnode = '@leader'", ""),
        (COMMANDS, "[[step]]\nwait = '2 * ttl'", "uses `ttl`"),
        (COMMANDS, "[[expect]]\nthat = 'log'\ncontains = 'x'", "needs Patroni"),
        (COMMANDS, "[[expect]]\nthat = 'timeline-grows'", "needs PostgreSQL"),
        (COMMANDS, &rule("node = '@leader'\nports = ['data']"), ""),
        (COMMANDS, &rule("node = '@leader'\nports = ['date']"), "names the port `date`"),
        (COMMANDS, &rule("node = 'pg1'\npeers = ['@dcs']"), "needs Patroni"),
        (postgres, "[[step]]\nstart = 'postgres'\nnode = 'pg1'\n[[expect]]\nthat = 'timeline-grows'", ""),
        (patroni, "[[step]]\nstart = 'postgres'\nnode = 'pg1'", "started by Patroni"),
        (patroni, "[[step]]\nkill = 'keeper'\nnode = 'pg1'", "names the server `keeper`"),
        (patroni, "[[step]]\nwait = 'failover'", ""),
        ("", &rule("node = '@leader'"), "the inventory has only nodes"),
        ("", "[[step]]\nwait = 'failover'", "uses `failover`"),
    ] {
        let prepared = PreparedScenario::new(scenario(rest), Path::new("")).expect("no policy files");
        let found: String =
            prepared.mistakes(Some(&cluster(system))).into_iter().map(|mistake| mistake.why).collect();
        assert!(found.contains(why) && found.is_empty() == why.is_empty(), "{rest}: {found}");
    }
    assert_eq!(cluster(patroni).failover(), Duration::from_secs(50));
}

#[test]
fn the_pause_that_every_asks_for_is_no_gap() {
    for (every, gaps) in [("", 2), ("every = '5s'\n", 0)] {
        let cluster = cluster(&COMMANDS.replace("role =", &format!("{every}role =")));
        let story = begin(&cluster).checked(0.5, netsplit_protocol::events::Checkpoint::Baseline);
        let story =
            [1.0, 6.0, 11.0].into_iter().fold(story, |story, at| story.write(at, 0.01, "acknowledged"));
        assert_eq!(judged("", story).grounds.gaps.len(), gaps, "{every}");
    }
}

#[test]
fn a_ready_without_an_answer_shows_nothing_if_the_client_was_too_slow_then() {
    let lacks = |exit, is_slow| {
        let (command, output) = (CommandResult::READY.to_owned(), String::new());
        let ready = CommandResult { command, exit, output, said: "late".to_owned() };
        let mut story = old_leader_goes_on().tell(32.0, "pg3", Source::System, ready);
        if is_slow {
            story = story.gap(32.0, None, GapCause::Client, &app());
        }
        match health(&in_order(&story.events), &NODES, boot(30.0), boot(39.0)) {
            Health::Lacks(_) => true,
            Health::Unseen(_) => false,
            other => panic!("{other:?}"),
        }
    };
    assert_eq!([lacks(None, true), lacks(None, false), lacks(Some(1), true)], [false, true, true]);
}

/// Returns a run in which pg2 takes over at 16 s. pg1 has this role from 12 s on, and acknowledges writes until 25 s.
fn writes_without_leading(role: NodeRole, at_follower: &str) -> RunResult {
    let story = begin(&cluster(COMMANDS)).with_clients().says(0.1, "pg1", NodeRole::Leader);
    let story = story.says(0.1, "pg2", NodeRole::Follower).says(0.1, "pg3", NodeRole::Follower);
    let story = story.is(1.0, "pg1", Writable::Yes).is(1.0, "pg2", Writable::No).is(1.0, "pg3", Writable::No);
    let mut story = story.other_write("beside-pg3", "pg3", 2.0, 0.0, at_follower).applied(10.0, "pg1");
    story = story.hit(10.1, "pg1", 10.0, 5).says(12.0, "pg1", role).is(12.0, "pg1", Writable::No);
    story = story.says(16.0, "pg2", NodeRole::Leader).is(16.0, "pg2", Writable::Yes);
    for second in (1..=40).map(f64::from) {
        let outcome = if second <= 25.0 { "acknowledged" } else { "failed" };
        story = story.other_write("beside-pg1", "pg1", second, 0.0, outcome);
        if second >= 16.0 {
            story = story.other_write("beside-pg2", "pg2", second, 0.0, "acknowledged");
        }
    }
    judged("", story.writing(1.0, 40.0).reverted(30.0, "pg1"))
}

#[test]
fn acknowledgements_by_two_nodes_are_a_split_brain_whatever_their_roles_are() {
    let down = || NodeRole::Down("no quorum".to_owned());
    for (role, at_follower, seconds) in [
        (down(), "failed", Some(9.0)),
        (NodeRole::Follower, "failed", Some(9.0)),
        // The followers of this system pass writes on.
        (NodeRole::Follower, "acknowledged", Some(0.0)),
        (down(), "acknowledged", None),
    ] {
        let split = writes_without_leading(role.clone(), at_follower).figures.split_brain;
        assert_eq!(split.value, seconds, "{role:?}, {at_follower}: {split:?}");
    }
}

#[test]
fn a_default_limit_that_netsplit_cannot_measure_is_unknown() {
    let story = || begin(&cluster(&COMMANDS.replace("read = 'r'\n", ""))).writing(1.0, 40.0);
    assert_eq!(judged("", story()).figures.lost_writes.accepted, Accepted::Yes, "an older record");
    assert_eq!(judged("", story().of_today()).figures.lost_writes.accepted, Accepted::Unknown);
    let named = judged("accept = { lost_writes = 'any', because = 'x' }", story().of_today()).figures;
    assert_eq!(named.lost_writes.accepted, Accepted::Yes);
    assert_eq!(named.stored_twice.map(|figure| figure.accepted), Some(Accepted::Unknown));
}
