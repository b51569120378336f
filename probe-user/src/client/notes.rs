//! The lines around the table: how to read it, and what it does not cover.

use std::collections::BTreeMap;

use super::{
    case::{Case, Doubt, Outcome},
    job::{Action, Moment},
    repeat::Evidence,
    result::Tried,
    table::{span, words_for},
    untried::Untried,
};
use netsplit_spec::document::in_a_row;

impl Tried {
    pub(super) fn legend(&self) -> Vec<String> {
        let (mut lines, within) = (Vec::new(), span(self.within_s));
        if self.only_open {
            lines.push("The fault cut only the open connections. New ones worked.".to_owned());
        } else if self.is_service {
            lines.push(format!(
                "The fault lasted at least {within}. The first row counts from its beginning, and the second from its end."
            ));
        }
        if self.rows().any(|row| row[0].moment == Moment::Done) {
            lines.push("When the work is done, the server's answer is lost with one connection. Other connections work.".to_owned());
        }
        if self.cases.iter().any(|case| case.outcome == Outcome::Waiting) {
            let brackets = " In brackets, computed: when the kernel gives up, if the program does not.";
            let has_brackets = self.cases.iter().any(|case| self.hangs(case));
            lines
                .push(format!("It still waited after {within}.{}", if has_brackets { brackets } else { "" }));
        }
        if self.is_service
            && self.cases.iter().any(|case| self.hangs(case) && case.under_fault.gave_up.is_some())
        {
            lines.push("It gave up some connections, but not all on which it waited. The advice is for those that it kept.".to_owned());
        }
        lines.extend(self.names_of_turns());
        for doubt in self.cases.iter().filter_map(|case| case.doubt) {
            let line = format!("Unknown: {}", self.reason(doubt));
            if !lines.contains(&line) {
                lines.push(line);
            }
        }
        lines
    }

    fn names_of_turns(&self) -> Vec<String> {
        let turn_of = |row: &[Case]| row[0].turn.zip(row[0].usual.as_ref()?.name.clone());
        let names: BTreeMap<_, _> = self.rows().filter_map(turn_of).collect();
        match self.only_turn() {
            Some(_) if self.turns == 1 => Vec::new(),
            Some(turn) if !self.is_service => {
                let name = names.get(&turn).map_or_else(String::new, |name| format!(", {name}"));
                vec![format!(
                    "The table is for turn {turn} of {}{name}. A turn is a request with its answer.",
                    self.turns
                )]
            }
            _ => names.iter().map(|(turn, name)| format!("Turn {turn} is {name}.")).collect(),
        }
    }

    fn reason(&self, doubt: Doubt) -> String {
        match doubt {
            Doubt::TurnDidNotRecur | Doubt::FailedBeforeFault => {
                "the command did not reach that moment. If its runs disturb each other, add `--jobs 1`."
                    .to_owned()
            }
            Doubt::MetNoConnection => {
                format!("the fault met no connection to {}. Try another `--after`, or `--jobs 1`.", self.to)
            }
            Doubt::EndedEarly => {
                "the service ended by itself during the fault. Let it run longer.".to_owned()
            }
        }
    }

    pub(super) fn coverage(&self) -> Vec<String> {
        let passed = |case: &&Case| case.failure.is_none() && case.doubt.is_none();
        let further = || self.cases.iter().filter(|case| case.is_further);
        let mut lines = vec![match further().count() {
            0 => format!("The command ran {} times.", self.runs),
            all => format!(
                "The command ran {} times. Further cases that passed: {} of {all}.",
                self.runs,
                further().filter(passed).count()
            ),
        }];
        if self.missed > 0 {
            lines.push(format!("Further cases whose turn did not come again: {}.", self.missed));
        }
        let untried = self.all_untried();
        if !untried.is_empty() {
            lines.push("Not tried:".to_owned());
            lines.extend(untried.iter().map(|what| format!("  {what}")));
        }
        if self.has_too_many_turns {
            lines.push("Unknown: some kinds of its requests were never cut. Add `--every-turn`, or test a shorter command.".to_owned());
        }
        if self.cases.iter().any(|case| case.evidence() == Some(Evidence::Unknown)) {
            lines.push("It sent more after a lost answer. netsplit cannot tell whether that was a retry: the requests look alike, or TLS hides them.".to_owned());
        }
        if self.at_most_once && !self.has_failed() && self.cases.iter().any(|case| case.sent_again.is_some())
        {
            lines.push("Unknown: a request may have arrived twice, which `--at-most-once` forbids. Look at the server.".to_owned());
        }
        let idle = self.cases.iter().filter(passed).map(|case| case.under_fault.idle).max().unwrap_or(0);
        if self.is_service && idle > 0 {
            lines.push(format!(
                "Not tested: up to {idle} of its connections, which stayed open and unused during the fault."
            ));
        }
        lines.extend(self.wanted.hints());
        lines
    }

    fn all_untried(&self) -> Vec<String> {
        let mut lines: Vec<_> = self.untried.iter().map(|untried| self.words_for_untried(untried)).collect();
        if !self.untried_requests.is_empty() {
            let (named, more) = self.untried_requests.split_at(self.untried_requests.len().min(5));
            let more = if more.is_empty() { String::new() } else { format!(", and {} more", more.len()) };
            lines.push(format!("what was no turn: {}{more}", named.join(", ")));
        }
        let mut actions = vec![Action::Drop, Action::Reject, Action::Reset];
        actions.retain(|action| self.cases.iter().all(|case| case.action != *action));
        if !actions.is_empty() {
            lines.push(in_a_row(actions.into_iter().map(Action::name), "and"));
        } else if let Some(last) = self
            .cases
            .iter()
            .rfind(|case| case.is_further && !matches!(case.moment, Moment::Connect | Moment::Done))
            && last.action == Action::Drop
        {
            lines.push(
                "reject and reset in most further cases (`--action drop,reject,reset,close`)".to_owned(),
            );
        }
        if !self.has_failed() {
            if self.has_answer_in_one_tls_record {
                lines.push(
                    "the middle of an answer under TLS, which can reach the program in one piece: try one of more than 20 kB"
                        .to_owned(),
                );
            } else if !self.has_long_answer {
                lines.push("the middle of an answer, because each was short".to_owned());
            }
            if self.is_service {
                lines.push("its start, and requests that it did not repeat before `--after`".to_owned());
                lines.push("whether each worker goes on: netsplit sees connections, not threads".to_owned());
            }
        }
        lines
    }

    fn words_for_untried(&self, Untried { moment, turns }: &Untried) -> String {
        let words = words_for(*moment);
        let (words, option) = match (moment, turns.len()) {
            (Moment::Done, 0) => ("whether a retry reaches the server".to_owned(), "--moment done"),
            (Moment::Head, 0) => (words.to_owned(), "--moment head"),
            (Moment::Read, 0) => (words.to_owned(), "--moment read"),
            (_, 0) => return words.to_owned(),
            (_, 1) => (format!("{words} in turn {}", turns[0]), "--every-turn"),
            _ => (format!("{words} in turns {}", ranges(turns)), "--every-turn"),
        };
        if self.is_service { words } else { format!("{words} (`{option}`)") }
    }
}

fn ranges(numbers: &[usize]) -> String {
    let range = |run: &[usize]| match run {
        [first, _, .., last] => vec![format!("{first} to {last}")],
        few => few.iter().map(usize::to_string).collect(),
    };
    in_a_row(numbers.chunk_by(|one, next| one + 1 == *next).flat_map(range), "and")
}
