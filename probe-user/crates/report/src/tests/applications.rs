//! Runs with an application. The cluster takes no writes from 0.2 s to 25.2 s, and the cut ends at 40.2 s.

use crate::{Paint, closing, lanes::lanes};
use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_history::app;
use netsplit_protocol::events::{
    AppCommand, AppLateAnswer, AppPeer, AppProbe, AppRounds, AppSocket, AppSockets, Checkpoint, EventKind,
    GapCause, SocketEnd, SocketState, Source, State,
};
use netsplit_scenario::Scenario;
use netsplit_stories::Story;

fn started() -> Story {
    Story::failover().application().probing(-8.0, 0.3, None)
}

fn down_until(back: f64) -> Story {
    started().probing(0.5, back, Some("status 500")).probing(back, 57.0, None)
}

fn judged(story: Story, limit: &str) -> RunResult {
    let text = format!(
        "title = 't'\nexpect = []\nstep = [{{ wait = '1s' }}]\n[accept]\nsplit_brain = 'any'\nlost_writes = 'any'\nbecause = 'b'\noutage = '{limit}'"
    );
    let story =
        story.without(|event| event.kind() == EventKind::Step).streaming(46.0, "pg2", &["pg1", "pg3"]);
    let story = story.checked(40.4, Checkpoint::PutBack).checked(57.0, Checkpoint::End).over(60.0, 1, None);
    RunResult::of("r", &Scenario::parse("s.toml", "s", &text).unwrap(), &story.events)
}

fn assert_says(result: &RunResult, words: &str) {
    let said = closing(result, Paint::Plain);
    assert!(said.contains(words), "{words}\n{said}");
}

#[test]
fn an_application_counts_for_the_rto_and_has_to_come_back() {
    use RunVerdict::{NotAcceptable, Pass, Unknown};
    let mut flapping = started();
    for second in (1..56).step_by(3).map(f64::from) {
        flapping = flapping.probing(second, second + 0.1, Some("status 500")).probing(
            second + 0.5,
            second + 3.0,
            None,
        );
    }
    let failing_at = |seconds: &[f64]| {
        seconds
            .iter()
            .fold(down_until(26.0), |story, at| story.probing(at + 0.2, at + 0.3, Some("status 500")))
    };
    for (story, limit, verdict, words) in [
        (
            failing_at(&[34.0, 42.0, 50.0]),
            "any",
            NotAcceptable,
            "for good by the end; it failed 3 more times",
        ),
        (failing_at(&[32.0, 38.0]), "any", Pass, "after 25.5 s; it failed 2 more times"),
        (
            down_until(32.5),
            "any",
            Pass,
            "The cluster took writes again after 25.0 s. shop worked again after 32.0 s.",
        ),
        (down_until(32.5), "30s", NotAcceptable, "The outage was too long"),
        (down_until(41.0), "any", Pass, "worked again only after the cut was reverted"),
        (down_until(41.0), "50s", Unknown, "worked again only after the cut was reverted"),
        (down_until(57.0), "any", NotAcceptable, "shop had not come back by the end"),
        (flapping, "any", NotAcceptable, "10 of 60 probes failed"),
        (started().probing(0.5, 20.0, None), "any", Unknown, "did not see all"),
        (started().probing(0.5, 20.0, Some("status 500")), "any", Unknown, "did not see all"),
        (started(), "any", Unknown, "shop was not seen"),
        (down_until(0.5), "any", Pass, "check that its probe needs a write"),
        (
            down_until(26.0).exited(3.2, AppCommand::Load),
            "any",
            Pass,
            "load of shop ended early, at +3.0 s, with exit code 2. Its last lines: «aborted»",
        ),
    ] {
        let result = judged(story, limit);
        assert_says(&result, words);
        assert_eq!(result.verdict, verdict, "{words}: {:?}", result.reason);
        assert_eq!(result.figures.lost_writes, judged(Story::failover(), limit).figures.lost_writes);
    }
}

#[test]
fn the_summary_says_what_kept_an_application_down() {
    let connected = |at, peer, state| {
        let server = ([10, 88, 0, 20], 5000).into();
        let sockets = vec![AppSocket { port: 40_000, server, peer, state, gives_up: SocketEnd::After(930) }];
        down_until(57.0).tell(
            at,
            "",
            Source::Client,
            AppSockets { application: "shop".to_owned(), sockets, processes: None },
        )
    };
    let pg1 = || AppPeer::Node("pg1".to_owned());
    let logged = down_until(57.0)
        .printed(-3.0, "ERROR no cache")
        .printed(50.0, "ERROR no cache")
        .printed(51.0, "ERROR pool is empty");
    for (story, words) in [
        (connected(-5.0, pg1(), SocketState::Open), "Its only connection still went to the old primary pg1."),
        (connected(-5.0, AppPeer::Proxy, SocketState::Open), "`on-marked-down shutdown-sessions` in HAProxy"),
        (
            connected(30.0, AppPeer::Proxy, SocketState::Open),
            "took writes. Its probe failed with «status 500».",
        ),
        (connected(1.2, pg1(), SocketState::Retransmitting), "the kernel waits until +931 s."),
        (down_until(57.0).exited(1.0, AppCommand::Start), "Change: `shop` has to catch the error"),
        (started().probing(0.5, 57.0, Some("READONLY")), "has to close a connection after this error"),
        (
            down_until(57.0).gap(50.0, Some(53.0), GapCause::Client, &app()),
            "down for 24.8 s while the cluster took writes",
        ),
        (
            logged,
            "«status 500».\n                Seen: «ERROR pool is empty» (shop; at +50.8 s)\n                Change:",
        ),
    ] {
        assert_says(&judged(story, "any"), words);
    }
    assert!(judged(down_until(26.0), "any").causes.iter().all(|cause| cause.name != "application"));
}

#[test]
fn all_that_was_seen_counts_beside_the_last_probes() {
    use RunVerdict::{NotAcceptable, Pass};
    let application = || "shop".to_owned();
    let rounds = |before: usize, after| {
        [(-7.0, before), (39.0, after)].into_iter().fold(down_until(26.0), |story, (at, failed)| {
            let error = (failed > 0).then(|| "status 500".to_owned());
            story.tell(
                at,
                "",
                Source::Client,
                AppRounds { application: application(), requests: 16, failed, error },
            )
        })
    };
    let look = |story: Story, at, state| {
        let (server, peer) = (([10, 88, 0, 11], 5432).into(), AppPeer::Node("pg1".to_owned()));
        let sockets = vec![AppSocket { port: 40_000, server, peer, state, gives_up: SocketEnd::Never }];
        story.tell(
            at,
            "",
            Source::Client,
            AppSockets { application: application(), sockets, processes: None },
        )
    };
    let hanging = || look(down_until(26.0), 1.0, SocketState::Retransmitting);
    let seconds = |until: u8| (26..until).step_by(4).map(f64::from);
    let errors =
        |until| seconds(until).fold(down_until(26.0), |story, at| story.printed(at, "ERROR job failed"));
    let slow = seconds(57).fold(down_until(57.0), |story, at| {
        story.tell(at, "", Source::Client, AppLateAnswer { application: application(), took_ms: 3100 })
    });
    let mut worker = Story::failover().application().exited(3.0, AppCommand::Start);
    for event in &mut worker.events {
        if let netsplit_protocol::events::Observation::AppPlan(plan) = &mut event.observation {
            plan.after.probe = None;
        }
    }
    for (story, verdict, words) in [
        (worker, NotAcceptable, "its process failed"),
        (rounds(0, 3), NotAcceptable, "3 of 16 concurrent requests failed"),
        (rounds(0, 0), Pass, "shop worked again"),
        (rounds(2, 3), Pass, "unknown whether the whole pool"),
        (hanging(), NotAcceptable, "hung on the old primary pg1"),
        (look(hanging(), 30.0, SocketState::ClosedByPeer), Pass, "shop worked again"),
        (
            look(down_until(26.0), 3.0, SocketState::Unanswered),
            NotAcceptable,
            "its own timeout for each request",
        ),
        (look(down_until(26.0), 28.0, SocketState::Unanswered), Pass, "shop worked again"),
        (
            look(look(down_until(26.0), -5.0, SocketState::Open), 28.0, SocketState::Unanswered),
            NotAcceptable,
            "hung on the old primary",
        ),
        (look(down_until(26.0), -5.0, SocketState::Open), Pass, "kept a connection to the old primary"),
        (errors(57), Pass, "can still be broken"),
        (down_until(26.0).printed(3.0, "Exception in thread outbox:"), Pass, "can still be broken"),
        (slow, NotAcceptable, "succeeded after 3.1 s, and `timeout` allows 2.0 s"),
        (look(down_until(57.0), -5.0, SocketState::Open), NotAcceptable, "needs a keepalive, or a ping"),
    ] {
        let result = judged(story, "any");
        assert_says(&result, words);
        assert_eq!(result.verdict, verdict, "{words}: {:?}", result.reason);
    }
    assert!(judged(errors(31), "any").figures.applications[0].lasting_errors.is_empty());
    let of_the_outage = judged(down_until(57.0).printed(10.0, "ERROR timeout expired"), "any");
    assert!(!closing(&of_the_outage, Paint::Plain).contains("timeout expired"));
}

#[test]
fn a_worker_that_is_not_replaced_leaves_the_recovery_unknown() {
    for (last, verdict, words) in
        [(4, RunVerdict::Unknown, "may have lost a worker"), (5, RunVerdict::Pass, "shop worked again")]
    {
        let mut story = down_until(26.0);
        for (at, count) in [(-7.0, 2), (-6.0, 5), (-1.0, 6), (2.0, 3), (30.0, last)] {
            let look =
                AppSockets { application: "shop".to_owned(), sockets: Vec::new(), processes: Some(count) };
            story = story.tell(at, "", Source::Client, look);
        }
        let result = judged(story, "any");
        assert_says(&result, words);
        assert_eq!(result.verdict, verdict);
    }
}

#[test]
fn slow_answers_within_the_timeout_are_no_outages() {
    let mut story = started().probing(0.5, 26.0, Some("status 500"));
    for at in (29..57).step_by(3) {
        story = story.tell(
            at.into(),
            "",
            Source::Client,
            AppProbe {
                application: "shop".to_owned(),
                took_ms: if at % 2 == 0 { 1800 } else { 2900 },
                error: None,
            },
        );
    }
    let result = judged(story, "any");
    assert_says(&result, "shop was slow: answers took up to 2.9 s");
    assert_eq!((result.verdict, result.figures.outages), (RunVerdict::Pass, None));
}

#[test]
fn an_application_has_a_lane() {
    let lane = lanes(&down_until(32.5).events).rows.into_iter().find(|lane| lane.name == "shop").unwrap();
    let states: Vec<_> = lane.spans.iter().map(|span| span.state).collect();
    assert_eq!(states, [State::Well, State::Bad, State::Well]);
}

#[test]
fn without_logs_an_error_still_lasts_and_the_timeline_names_the_option() {
    let cluster =
        netsplit_spec::cluster::Inventory::new("main", netsplit_spec::cluster::Timings::FAST, Vec::new());
    let story = || down_until(26.0).printed(3.0, "Exception in thread erika:").printed(4.0, "sent to erika");
    let (mut filter, mut filtered) = (netsplit_run::runner::OutputFilter::of_a_view(&cluster), story());
    filtered.events = filtered.events.into_iter().flat_map(|event| filter.kept(event)).collect();

    let (whole, mut unquoted) = (judged(story(), "1s"), judged(filtered, "1s"));
    let said = closing(&unquoted, Paint::Plain);
    assert!(said.contains("can still be broken") && !said.contains("erika"), "{said}");
    assert_eq!(said.matches("would quote them").count(), 1, "{said}");
    unquoted.figures.applications[0].lasting_errors[0] = "Exception in thread erika:".to_owned();
    assert_eq!((unquoted.verdict, unquoted.figures), (whole.verdict, whole.figures));
}
