use std::time::Duration;

use super::*;
use crate::{Condition, CutSource, StepKind};
use netsplit_spec::{
    accept::{CountLimit, TimeLimit},
    cluster::{LocalConnection, Server},
    policy::{self, Direction, Port, Role},
};

fn with_steps(steps: Vec<DraftStep>) -> ScenarioDraft {
    ScenarioDraft { title: "t".to_owned(), steps, ..ScenarioDraft::default() }
}

fn cut(rules: DraftRules) -> DraftStep {
    DraftStepKind::Cut { name: Some("cut".to_owned()), must_hit: true, rules }.into()
}

fn read(draft: &ScenarioDraft) -> Scenario {
    let text = draft.text();
    Scenario::parse("s", "s", &text).unwrap_or_else(|error| panic!("{text}\n{error:?}"))
}

#[test]
fn the_reader_finds_the_title_the_lab_and_the_limits_of_a_draft() {
    let draft = ScenarioDraft {
        title: "A \"quoted\" title with \\".to_owned(),
        description: Some("Two\nlines".to_owned()),
        lab: LabNeeds {
            local: Some(LocalConnection::Tcp),
            patroni: Some("4.1.5".to_owned()),
            watchdog: Some(true),
            set: vec!["synchronous_mode=true".to_owned()],
            ..LabNeeds::default()
        },
        accept: Accept {
            outage: Some(TimeLimit::AtMost(Duration::from_millis(90_500))),
            recovery: Some(TimeLimit::Any),
            lost_writes: Some(CountLimit::AtMost(10)),
            stranded_optional: Some(true),
            because: Some("It's so.".to_owned()),
            ..Accept::default()
        },
        ..with_steps(vec![DraftStep::wait(DraftSpan::Seconds(1.0))])
    };
    let Scenario { title, description, lab, accept, .. } = read(&draft);
    assert_eq!((title, description, lab, accept), (draft.title, draft.description, draft.lab, draft.accept));
}

#[test]
fn the_reader_takes_each_action_and_each_required_state() {
    use DraftAction::{Kill, Pause, PowerFailure, PowerOff, Resume, Start, Stop, TryRestart};
    use RequiredState::{Leader, Peer, ReadOnly, Writable};
    let server = Server::Patroni;
    let on_a_node = [
        Pause(server),
        Resume(server),
        Kill(server),
        Stop(server),
        Start(server),
        PowerOff,
        PowerFailure,
        TryRestart,
    ];
    let mut steps = Vec::from(on_a_node.map(|action| DraftStep::act(action, Some(Role::Leader))));
    steps.push(DraftStep::act(DraftAction::TrySwitchover, None));
    steps.push(DraftStep::act(DraftAction::Switchover { to: Some(Role::AnyReplica), name: Some("s") }, None));
    for state in [Writable, ReadOnly, Leader, Peer] {
        steps.push(DraftStepKind::Require { node: Role::Leader, state, why: Some("Why.") }.into());
    }
    for step in steps {
        assert_eq!(read(&with_steps(vec![step])).steps.len(), 1);
    }
}

#[test]
fn a_policy_keeps_its_comments_and_its_place_among_the_steps() {
    let text = "description = 'd'\n\n# First.\n[[topology]]\nkind = 'ring'\naction = 'drop'\n\n\
                [[rule]]\nnode = '@leader' # Second.\naction = 'drop'\n";
    let draft = with_steps(vec![cut(DraftRules::OfPolicy(text.to_owned())), DraftStep::revert()]);
    let scenario = read(&draft);
    let StepKind::Apply(apply) = &scenario.steps[0].kind else { panic!("{}", scenario.text) };
    let CutSource::Inline(inline) = &apply.source else { panic!("{}", scenario.text) };
    let own = policy::parse("p", text).unwrap();
    assert_eq!((&inline.rules, &inline.topologies), (&own.rules, &own.topologies));
    assert!(scenario.text.contains("# First.") && scenario.text.contains("# Second."), "{}", scenario.text);
}

#[test]
fn the_text_has_the_comments_of_a_draft() {
    let ends = DraftEnds::Node { node: "@leader".to_owned(), direction: Direction::In, peers: Vec::new() };
    let rules = vec![
        DraftRule { ports: DraftPorts::AllButSsh, ..DraftRule::dropping(ends.clone()) },
        DraftRule {
            ports: DraftPorts::Own(Port::Postgres),
            loopback: DraftLoopback::Only,
            except: vec![DraftException::Localhost],
            ..DraftRule::dropping(ends)
        },
    ];
    let draft = ScenarioDraft {
        expectations: Some(vec![DraftExpectation::NoLostWrites]),
        ..with_steps(vec![
            cut(DraftRules::Own(rules)).explained("Two\nlines."),
            DraftStep::until_required(Condition::Healthy, DraftSpan::Milliseconds(2500.0)),
        ])
    };
    insta::assert_snapshot!(read(&draft).text, @r#"
    title = "t"

    # Two
    # lines.
    [[step]]
    as = "cut"

    [[step.rule]]
    node = "@leader"
    direction = "in"
    protocol = "any"
    # All but SSH.
    ports = ["1-21", "23-65535"]
    peer_ports = ["1-21", "23-65535"]
    action = "drop"

    [[step.rule]]
    node = "@leader"
    direction = "in"
    interfaces = ["lo"]
    loopback = true
    protocol = "any"
    ports = ["postgres"]
    action = "drop"
    except = [{ addresses = ["127.0.0.0/8", "::1"] }]

    [[step]]
    until = "healthy"
    within = "2500ms"
    required = true

    [[expect]]
    that = "no-acknowledged-write-lost"
    client = "*"
    "#);
}
