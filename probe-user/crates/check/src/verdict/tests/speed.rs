//! Tests of the latency and the rate of writes.

use crate::verdict::{RunResult, RunVerdict};
use netsplit_history::Accepted;
use netsplit_protocol::events::{GapCause, Source, Watched};
use netsplit_scenario::Scenario;
use netsplit_stories::Story;

fn judged(story: &Story, accept: &str) -> RunResult {
    let text = format!("title = 't'\nexpect = []\n{accept}\n[[step]]\nwait = '1s'");
    RunResult::of("s", &Scenario::parse("s.toml", "s", &text).unwrap(), &story.events)
}

/// Returns a cut of twenty seconds, in which a write ends every `every` seconds and takes `took`.
fn slowed(every: u8, took: f64) -> Story {
    let mut story = Story::healthy().writing(-8.0, -0.1).applied(0.0, "pg1");
    for at in (1..20).step_by(every.into()) {
        story = story.write(f64::from(at), took, "acknowledged");
    }
    story.reverted(20.0, "pg1").writing(20.5, 30.0).rows(30.0, &[]).over(31.0, 1, None)
}

#[test]
fn each_part_of_a_run_has_its_latency_and_its_rate() {
    let result = judged(&slowed(1, 0.9), "");
    let speed = result.clients[0].speed;
    let parts = [speed.before, speed.under, speed.after].map(|it| it.map(|it| (it.per_second, it.median_ms)));
    assert_eq!(parts, [Some((1.9, Some(10))), Some((1.0, Some(900))), Some((2.0, Some(10)))]);
    assert_eq!(result.metrics.under_the_fault, speed.under);
    let latency = result.figures.latency.unwrap();
    assert_eq!(latency.value, Some(0.9));
    assert_eq!(
        latency.rests_on,
        "under the fault, for an application with an open connection; 10 ms before it; writes went from 1.9 to 1 a second"
    );
    assert_eq!(result.verdict, RunVerdict::Pass);
}

#[test]
fn a_limit_judges_the_writes_under_the_fault() {
    let (story, app) = (slowed(1, 0.9), [Watched::Client("app".to_owned())]);
    let slow = judged(&story, "accept.latency = '500ms'");
    assert_eq!(slow.verdict, RunVerdict::NotAcceptable);
    assert_eq!(slow.reason.unwrap(), "99 % of writes took up to: 900 ms, and 500 ms is acceptable");
    assert_eq!(judged(&story, "accept.latency = '1s'").verdict, RunVerdict::Pass);
    let unseen = judged(&story.gap(5.0, Some(9.0), GapCause::Stall, &app), "accept.latency = '1s'");
    assert_eq!(unseen.figures.latency.unwrap().accepted, Accepted::Unknown);
    let silent = judged(&slowed(1, 0.9).without(|it| it.source == Source::Client), "accept.latency = '1s'");
    assert_eq!(silent.figures.latency.unwrap().value, None);
}

#[test]
fn an_outage_alone_is_no_slowness() {
    assert_eq!(judged(&Story::failover(), "").figures.latency, None);
    assert!(judged(&slowed(1, 0.01), "").figures.latency.is_some(), "half as many writes");
}
