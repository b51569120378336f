//! Tests that every format says what clients met that do not count.

use crate::{Paint, closing, exposition, junit::junit, lanes::lanes, tests::html, tests::markdown};
use netsplit_check::verdict::{RunResult, RunVerdict, figures::in_a_line};
use netsplit_scenario::Scenario;
use netsplit_stories::Story;

#[test]
fn no_format_says_pass_without_the_writes_that_were_lost_beside_a_node() {
    let story =
        Story::healthy().with_clients().writing(-8.0, 30.0).applied(0.0, "pg1").hit(0.5, "pg1", 0.0, 9);
    let story =
        story.others_write("beside-pg1", "pg1", -8.0, 0.0).others_write("new-connections", "pg1", -8.0, 30.0);
    // pg2 has none of the rows that are lost.
    let story = story.read(9.0, "pg2", 17).others_write("beside-pg1", "pg1", 0.0, 5.0).reverted(20.0, "pg1");
    let events =
        story.kept(31.0, |client, end| client != "beside-pg1" || end < 0.0).over(32.0, 1, None).events;
    let scenario =
        Scenario::parse("s.toml", "s", "title = 't'\nstep = [{ wait = '1s' }]\nexpect = []").unwrap();
    let result = RunResult::of("s", &scenario, &events);
    assert_eq!(result.verdict, RunVerdict::Pass);

    let last_lines = closing(&result, Paint::Plain);
    let in_the_tile = "from a client on pg1 itself";
    for (text, lost) in [
        (&last_lines, in_the_tile),
        (&markdown(&result), in_the_tile),
        (&html(&result, &events), in_the_tile),
        (&junit(&result).unwrap(), in_the_tile),
        (&in_a_line(&result.figures), "a client on pg1 itself LOST 10 acknowledged writes"),
    ] {
        assert!(text.contains(lost) && text.contains("accept"), "{text}");
    }
    assert!(
        !last_lines.contains("beside-") && last_lines.contains("Lost by other clients     10 "),
        "{last_lines}"
    );
    insta::assert_snapshot!(last_lines);
    let numbers = exposition(&result).text(crate::prometheus::Dialect::OpenMetrics).unwrap();
    assert!(
        numbers.lines().any(|line| line.contains("client=\"beside-pg1\"") && line.ends_with(" 10.0")),
        "{numbers}"
    );
    let of_clients =
        lanes(&events).rows.into_iter().filter(|lane| lane.group == "Clients").map(|lane| lane.name);
    assert_eq!(of_clients.collect::<Vec<_>>(), ["Accepts writes", "Writes", "On pg1 itself", "Age of reads"]);
}
