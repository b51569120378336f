//! Tests that every format says what Kubernetes took for the primary.

use crate::{Paint, closing, junit::junit, lanes::lanes, terminal, tests::html, tests::markdown};
use netsplit_check::verdict::{RunResult, RunVerdict, figures::in_a_line};
use netsplit_protocol::events::{KubernetesUnseen, PodState, ServiceState, Source, State};
use netsplit_scenario::Scenario;
use netsplit_stories::Story;

fn pod(story: Story, at: f64, node: &str, primary: bool) -> Story {
    let mut pod = PodState::default();
    (pod.ready, pod.primary) = (true, Some(primary));
    story.tell(at, node, Source::Kubernetes, Some(pod))
}

fn service(story: Story, at: f64, nodes: &[&str]) -> Story {
    let nodes = nodes.iter().map(|node| (*node).to_owned()).collect();
    story.tell(at, "", Source::Kubernetes, ServiceState { service: "pg".to_owned(), writes: true, nodes })
}

/// Returns a run in which pg2 gets the label at second 5, beside pg1.
fn labelled_twice() -> Story {
    let story = service(Story::healthy().writing(-8.0, 30.0).acted(0.0, 0.1, "pg1"), -9.0, &["pg1"]);
    pod(pod(pod(story, -9.0, "pg1", true), -9.0, "pg2", false), 5.0, "pg2", true)
}

fn judged(story: &Story) -> RunResult {
    let scenario =
        Scenario::parse("s.toml", "s", "title = 't'\nstep = [{ wait = '1s' }]\nexpect = []").unwrap();
    RunResult::of("s", &scenario, &story.clone().rows(31.0, &[]).over(32.0, 1, None).events)
}

#[test]
fn no_format_says_pass_without_two_pods_with_the_label() {
    let story = pod(labelled_twice(), 17.5, "pg1", false);
    let result = judged(&story);
    assert_eq!((result.verdict, result.figures.split_brain.value), (RunVerdict::Pass, Some(0.0)));
    for text in [closing(&result, Paint::Plain), markdown(&result), html(&result, &story.events)] {
        assert!(text.contains("Two pods labelled primary") && text.contains("12.5 s"), "{text}");
    }
    assert!(junit(&result).unwrap().contains("two pods labelled primary"));
    assert!(in_a_line(&result.figures).ends_with("two pods labelled primary 12.5 s"));
    let text = terminal(&result, Paint::Plain);
    assert!(
        text.contains("‼ cluster  TWO PODS HAVE") && text.contains("for 12.5 s, from 5.0 s to 17.5 s"),
        "{text}"
    );
    assert!(!text.contains("Service"), "{text}");
}

#[test]
fn a_brief_overlap_has_its_true_length() {
    let text = closing(&judged(&pod(labelled_twice(), 5.012, "pg1", false)), Paint::Plain);
    assert!(text.contains("labelled primary 0.012 s"), "{text}");
}

#[test]
fn what_the_api_server_does_not_say_is_unknown() {
    let unseen = |story: Story, node| story.tell(9.0, node, Source::Kubernetes, KubernetesUnseen::default());
    let story = unseen(unseen(labelled_twice(), "pg1"), "pg2");
    let story = pod(pod(story, 20.0, "pg1", false), 20.0, "pg2", true);
    let text = terminal(&judged(&story), Paint::Plain);
    assert!(text.contains("labelled primary at least 4.0 s") && !text.contains("no longer"), "{text}");
    assert!(
        text.contains("its pod is known again: ready") && !text.contains("still when the run ended"),
        "{text}"
    );
    let lanes = lanes(&story.events).rows;
    let lane = lanes.iter().find(|lane| lane.name == "Primary's label").unwrap();
    let states: Vec<_> = lane.spans.iter().map(|span| span.state).collect();
    assert_eq!(states, [State::Lead, State::Alarm, State::Gone, State::Lead]);
}

#[test]
fn a_service_with_two_pods_is_a_cause_if_writes_fail_meanwhile() {
    let story = service(service(labelled_twice(), 5.1, &["pg1", "pg2"]), 15.1, &["pg1"]);
    let result = judged(&story);
    assert_eq!(result.causes, []);
    assert!(closing(&result, Paint::Plain).contains("Service led to two pods   10.0 s"));
    let causes = judged(&story.write(8.05, 0.01, "failed")).causes;
    assert_eq!(causes[0].because, "The Service pg led to pg1 and pg2. pg2 still had the primary's label.");
}
