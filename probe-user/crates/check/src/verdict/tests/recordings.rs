//! Tests what the end of a recording decides.

use crate::verdict::{RunResult, RunVerdict};
use netsplit_protocol::events::{Checkpoint, GapCause, Observation, Recording, Source, Watched};
use netsplit_scenario::Scenario;
use netsplit_spec::accept::Accept;
use netsplit_stories::Story;

/// Returns the verdict of a recording of 20 s without `--writes`, and whether it has seen all that it was asked about.
fn recorded(story: Story) -> (RunVerdict, bool) {
    let mut story = story
        .tell(-9.5, "", Source::Scenario, Recording { writes: false, utc_offset_s: 0 })
        .checked(-0.1, Checkpoint::Baseline)
        .step(0.0, 0, "record", "begin")
        .step(20.0, 0, "record", "end")
        .checked(20.1, Checkpoint::End)
        .over(20.2, 0, None);
    for event in &mut story.events {
        if let Observation::Environment(on) = &mut event.observation {
            on.after.accept = Some(Accept::default());
        }
    }
    let result = RunResult::of("id", &Scenario::of_a_recording(), &story.events);
    (result.verdict, result.verdict == RunVerdict::Unknown && result.is_a_decided_recording())
}

#[test]
fn a_recording_answers_for_the_health_at_its_end_unless_it_is_old() {
    let begin = || Story::healthy().of_today();
    let hidden = [Watched::State("pg2".to_owned())];
    let down = |story: Story| story.member(10.0, "pg3", None).silent(10.0, "pg3");
    let unseen = |story: Story| story.gap(10.0, None, GapCause::Connection, &hidden);
    for (case, story, expected) in [
        ("healthy", begin(), (RunVerdict::Unknown, true)),
        ("a node is down", down(begin()), (RunVerdict::NotAcceptable, false)),
        ("a node is not seen", unseen(begin()), (RunVerdict::Unknown, false)),
        ("both", unseen(down(begin())), (RunVerdict::NotAcceptable, false)),
        ("an old record with a node down", down(Story::healthy()), (RunVerdict::Unknown, true)),
    ] {
        assert_eq!(recorded(story), expected, "{case}");
    }
}
