//! The changes by a run that it could not undo, shown beside the verdict.

use netsplit_judge::verdict::RunResult;

/// Returns one line for each change, with the command that undoes it.
pub(super) fn lines(result: &RunResult) -> impl Iterator<Item = String> {
    result.left_behind.iter().map(|left| format!("Left behind: {left}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Paint, junit::junit, markdown::markdown, terminal};
    use netsplit_judge::{record::story::Story, scenario::Scenario, verdict::RunVerdict};
    use netsplit_model::events::{LeftBehind, Source, StepMark};

    #[test]
    fn a_run_that_leaves_a_patroni_stopped_does_not_pass_and_says_how_to_start_it() {
        let text = "title = 'x'\nexpect = []\n[[step]]\nstop = 'patroni'\nnode = 'db1'\n";
        let scenario = Scenario::parse("s.toml", "s", text).expect("a good scenario");
        let left = LeftBehind {
            what: "Patroni is stopped".to_owned(),
            node: Some("db1".to_owned()),
            command: "systemctl restart patroni".to_owned(),
        };
        let run = |left_behind| {
            let (what, phase) = ("put back".to_owned(), "end".to_owned());
            let mark = StepMark { index: 1, what, phase, left_behind, ..StepMark::default() };
            let story = Story::healthy().writing(-8.0, 20.0).acted(0.0, 1.0, "pg1");
            let story = story.rows(20.0, &[]).tell(21.0, "", Source::Scenario, mark).over(22.0, 1, None);
            RunResult::of("run", &scenario, &story.events)
        };
        assert_eq!(run(Vec::new()).verdict, RunVerdict::Pass);
        let result = run(vec![left]);
        assert_eq!(result.verdict, RunVerdict::NotAcceptable);
        assert_eq!(result.reason.as_deref(), Some("Patroni is stopped on db1"));
        let last = terminal(&result, Paint::Plain);
        let last = last.lines().next_back().expect("lines");
        assert_eq!(last, "Left behind: db1: Patroni is stopped; fix it with `systemctl restart patroni`");
        assert!(markdown(&result).contains("systemctl restart patroni"));
        assert!(junit(&result).expect("XML").contains("failures=\"1\""));
    }
}
