//! The result for people: a table, what to change, and how the command ended.

use std::iter::once;

use super::{
    give_up::GivesUp,
    job::Moment,
    result::{Case, Outcome, Tried},
};
use netsplit_model::document::in_a_row;
use netsplit_report::table::columns;

/// A program needs some of this time to print its error and to end.
const AT_ONCE_S: f64 = 0.9;

/// Prints seconds in the unit in which people would say them.
pub(crate) fn span(seconds: f64) -> String {
    let tenths = |value: f64| (value * 10.0).round() / 10.0;
    match seconds {
        ..20.0 => format!("{} s", tenths(seconds)),
        ..120.0 => format!("{seconds:.0} s"),
        ..6000.0 => format!("{:.0} min", seconds / 60.0),
        _ => format!("{} h", tenths(seconds / 3600.0)),
    }
}

fn after(seconds: f64) -> String {
    if seconds < AT_ONCE_S { "at once".to_owned() } else { format!("after {}", span(seconds)) }
}

impl Tried {
    pub(crate) fn text(&self, width: u16) -> String {
        let ended = |case: &Case| {
            let words = case.last_words.as_deref().map_or_else(String::new, |words| format!(": {words}"));
            Some(format!("exit code {}{words}", case.exit_code?))
        };
        let moved = |case: &Case| Some(format!("{} {}", case.moved_to.as_ref()?, after(case.moved_after_s?)));
        let parts = [
            self.table(width),
            self.legend().join("\n"),
            self.section("What to change", |case| case.advice.clone()),
            self.section("Which server answered instead", moved),
            self.section("How it ended", ended),
        ];
        parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("\n\n") + "\n"
    }

    fn rows(&self) -> impl Iterator<Item = &[Case]> {
        self.cases.chunk_by(|one, next| (one.moment, one.turn) == (next.moment, next.turn))
    }

    fn is_of_service(&self) -> bool {
        self.cases.iter().any(|case| case.moment == Moment::Running)
    }

    /// Returns the turn of the faults, if all have the same.
    fn only_turn(&self) -> Option<usize> {
        let mut turns = self.cases.iter().filter_map(|case| case.turn);
        turns.next().filter(|first| turns.all(|turn| turn == *first))
    }

    fn table(&self, width: u16) -> String {
        let line = |label: &str, row: &[Case], cell: &dyn Fn(&Case) -> String| -> Vec<String> {
            once(label.to_owned()).chain(row.iter().map(cell)).collect()
        };
        let first = self.rows().next().unwrap_or_default();
        let mut lines = vec![line("", first, &|case| case.action.name().to_owned())];
        lines.extend(self.rows().map(|row| line(&self.label(&row[0]), row, &cell)));
        if self.is_of_service() {
            lines.push(line("exchanges data again", first, &|case| match case.recovered_after_s {
                _ if case.outcome == Outcome::Unknown => "unknown".to_owned(),
                Some(seconds) => after(seconds),
                None if case.exit_code.is_some() => "no, it ended".to_owned(),
                None => format!("not within {}", span(self.within_s)),
            }));
        }
        columns(lines, width)
    }

    fn label(&self, case: &Case) -> String {
        let moment = match case.moment {
            Moment::Connect => "while it connects",
            Moment::Send => "when it sends",
            Moment::Wait => "while it waits",
            Moment::Running => "gives up its connection",
        };
        match case.turn.filter(|_| self.only_turn().is_none()) {
            Some(turn) if case.is_in_tls_handshake => format!("{moment} in turn {turn} (TLS)"),
            Some(turn) => format!("{moment} in turn {turn}"),
            None => moment.to_owned(),
        }
    }

    fn legend(&self) -> Vec<String> {
        let (mut lines, within) = (Vec::new(), span(self.within_s));
        if self.only_open {
            lines.push("The fault cut only the open connections. New ones worked.".to_owned());
        } else if self.is_of_service() {
            lines.push(format!("The fault lasted {within}. The first row counts from its beginning, and the second from its end."));
        }
        if self.cases.iter().any(|case| case.outcome == Outcome::Waiting) {
            let brackets = " In brackets, computed: when the kernel gives up, if the program does not.";
            let has_brackets = self.cases.iter().any(hangs);
            lines
                .push(format!("It still waited after {within}.{}", if has_brackets { brackets } else { "" }));
        }
        if let Some(turn) = self.only_turn().filter(|_| self.turns > 1) {
            lines.push(format!(
                "The open connection was cut in turn {turn} of {}. A turn is a request with its answer; `--every-turn` tries all.",
                self.turns
            ));
        }
        if self.has_unknown() && self.is_of_service() {
            lines.push(format!(
                "Unknown: the fault met no connection to {}. Try another `--after`, or `--jobs 1`.",
                self.to
            ));
        } else if self.has_unknown() {
            lines.push("Unknown: the command did not reach that moment. If its runs disturb each other, add `--jobs 1`.".to_owned());
        }
        lines
    }

    /// Lists each text once, below the cases that have it.
    fn section(&self, title: &str, text_of: impl Fn(&Case) -> Option<String>) -> String {
        let mut texts = Vec::new();
        for text in self.cases.iter().filter_map(&text_of) {
            if !texts.contains(&text) {
                texts.push(text);
            }
        }
        let mut lines = Vec::from_iter(texts.first().map(|_| format!("{title}:")));
        for text in texts {
            for row in self.rows() {
                let with_it = row.iter().filter(|case| text_of(case).as_ref() == Some(&text));
                let actions: Vec<_> = with_it.map(|case| case.action.name()).collect();
                match actions.len() {
                    0 => {}
                    _ if self.is_of_service() => lines.push(format!("  under {}", in_a_row(actions, "and"))),
                    all if all == row.len() => lines.push(format!("  {}", self.label(&row[0]))),
                    _ => lines.push(format!("  {}, under {}", self.label(&row[0]), in_a_row(actions, "and"))),
                }
            }
            lines.push(format!("    {text}"));
        }
        lines.join("\n")
    }
}

/// Returns whether the program still waited on the socket that the fault met.
fn hangs(case: &Case) -> bool {
    case.outcome == Outcome::Waiting && case.socket.is_some() && !case.has_given_up
}

fn cell(case: &Case) -> String {
    let is_service = case.moment == Moment::Running;
    match (case.outcome, case.after_s) {
        (Outcome::Unknown, _) => "unknown".to_owned(),
        (Outcome::Ended, None) => "had none".to_owned(),
        (Outcome::Ended, Some(seconds)) if is_service => after(seconds),
        (Outcome::Ended, Some(seconds)) if case.exit_code == Some(0) => {
            format!("succeeds {}", after(seconds))
        }
        (Outcome::Ended, Some(seconds)) => format!("fails {}", after(seconds)),
        (Outcome::Waiting, _) if !hangs(case) => "still runs".to_owned(),
        (Outcome::Waiting, _) => {
            let end = match case.kernel_gives_up {
                Some(GivesUp::After(seconds)) => span(seconds),
                Some(GivesUp::Never) => "for ever".to_owned(),
                Some(GivesUp::Unknown) | None => "unknown".to_owned(),
            };
            format!("{} ({end})", if is_service { "keeps it" } else { "hangs" })
        }
    }
}
