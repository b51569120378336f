//! The result for people: a table, what to change, and how the command ended.

use std::iter::once;

use super::{
    advice::PRICE,
    case::{Case, Outcome},
    give_up::{GivesUp, State},
    job::Moment,
    repeat::{Evidence, Repeat},
    result::Tried,
};
use netsplit_report::table::columns;
use netsplit_spec::document::in_a_row;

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

pub(super) fn words_for(moment: Moment) -> &'static str {
    match moment {
        Moment::Connect => "while it connects",
        Moment::Send => "when it sends",
        Moment::Wait => "while it waits",
        Moment::Head => "after the head of an answer",
        Moment::Read => "while it reads a long answer",
        Moment::Done => "when the work is done",
        Moment::Running => "",
    }
}

fn line(label: &str, row: &[Case], cell: impl Fn(&Case) -> String) -> Vec<String> {
    once(label.to_owned()).chain(row.iter().map(cell)).collect()
}

fn head(label: &str, row: &[Case]) -> Vec<String> {
    line(label, row, |case| case.action.name().to_owned())
}

impl Tried {
    pub(crate) fn text(&self, width: u16) -> String {
        let ended = |case: &Case| {
            let words = case.last_words.as_deref().map_or_else(String::new, |words| format!(": {words}"));
            Some(format!("exit code {}{words}", case.exit_code?))
        };
        let mut advice = self.section("What to change", |case| Some(case.advice.as_ref()?.text.clone()));
        if self.cases.iter().filter_map(|case| case.advice.as_ref()).any(|advice| advice.has_price) {
            advice = format!("{advice}\n  {PRICE}");
        }
        let mut repeats =
            self.section("What the server got again", |case| sent_again(case.sent_again.as_ref()?));
        if !repeats.is_empty() && !self.at_most_once {
            repeats += "\n  A write can be done twice in this way. With `--at-most-once`, such a case does not pass.";
        }
        let parts = [
            self.tables(width).join("\n\n"),
            self.legend().join("\n"),
            advice,
            repeats,
            self.section("Which server answered instead", |case| self.failover(case)),
            self.section("How it ended", ended),
            self.coverage().join("\n"),
        ];
        parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("\n\n") + "\n"
    }

    pub(super) fn rows(&self) -> impl Iterator<Item = &[Case]> {
        let all = self.cases.chunk_by(|one, next| (one.moment, one.turn) == (next.moment, next.turn));
        all.filter(|row| row.iter().any(Case::is_shown))
    }

    /// Returns the turn of the rows, if all have the same.
    pub(super) fn only_turn(&self) -> Option<usize> {
        let mut turns = self.rows().filter_map(|row| row[0].turn);
        turns.next().filter(|first| turns.all(|turn| turn == *first))
    }

    /// Rows share a table while they have the same actions. A service needs a table for each.
    fn tables(&self, width: u16) -> Vec<String> {
        let rows: Vec<_> = self.rows().collect();
        if self.is_service {
            let table = |row: &&[Case]| {
                let gives_up = line("gives up its connection", row, |case| self.cell(case));
                let recovers = line("exchanges data again", row, |case| self.recovery(case));
                columns([head(&self.label(&row[0]), row), gives_up, recovers], width)
            };
            return rows.iter().map(table).collect();
        }
        let table = |rows: &[&[Case]]| {
            let lines = rows.iter().map(|row| line(&self.label(&row[0]), row, |case| self.cell(case)));
            columns(once(head("", rows[0])).chain(lines), width)
        };
        rows.chunk_by(|one, next| head("", one) == head("", next)).map(table).collect()
    }

    fn label(&self, case: &Case) -> String {
        let moment = words_for(case.moment);
        match case.turn {
            Some(turn) if self.is_service || case.moment == Moment::Connect || self.only_turn().is_none() => {
                format!("{moment} in turn {turn}{}", if case.is_in_tls_handshake() { " (TLS)" } else { "" })
            }
            _ => moment.to_owned(),
        }
    }

    /// Lists each text once, below the cases that have it.
    fn section(&self, title: &str, text_of: impl Fn(&Case) -> Option<String>) -> String {
        let mut texts = Vec::new();
        for text in self.rows().flatten().filter_map(&text_of) {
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
                    _ if row[0].moment == Moment::Running => {
                        lines.push(format!("  under {}", in_a_row(actions, "and")));
                    }
                    all if all == row.len() => lines.push(format!("  {}", self.label(&row[0]))),
                    _ => lines.push(format!("  {}, under {}", self.label(&row[0]), in_a_row(actions, "and"))),
                }
            }
            lines.push(format!("    {text}"));
        }
        lines.join("\n")
    }

    fn failover(&self, case: &Case) -> Option<String> {
        if let Some(moved) = &case.moved {
            let doubt = if moved.is_encrypted { "; TLS hides whether that is the same service" } else { "" };
            return Some(format!("{} {}{doubt}", moved.server, after(case.moved_after_s?)));
        }
        let row = self.cases.iter().filter(|other| (other.moment, other.turn) == (case.moment, case.turn));
        let moving: Vec<_> =
            row.filter(|other| other.moved.is_some()).map(|other| other.action.name()).collect();
        if moving.is_empty() || case.outcome == Outcome::Unknown {
            return None;
        }
        Some(format!("none: it moves only under {}", in_a_row(moving, "and")))
    }

    fn recovery(&self, case: &Case) -> String {
        match case.recovered_after_s {
            _ if case.outcome == Outcome::Unknown => "unknown".to_owned(),
            Some(seconds) if case.exit_code.is_some() => format!("{}, and ends", after(seconds)),
            Some(_) if case.under_fault.missing.is_some() => "only a part of it".to_owned(),
            Some(seconds) => after(seconds),
            None if case.moved.is_some() => "with another server".to_owned(),
            None if case.exit_code.is_some() => "no, it ended".to_owned(),
            None => format!("not within {}", span(self.within_s)),
        }
    }

    /// Returns whether the program still waited on a socket that it should have given up.
    pub(super) fn hangs(&self, case: &Case) -> bool {
        let under = &case.under_fault;
        case.outcome == Outcome::Waiting
            && under.waiting.is_some()
            && (self.is_service || under.gave_up.is_none())
    }

    fn cell(&self, case: &Case) -> String {
        let outcome = match (case.outcome, case.after_s) {
            (Outcome::Unknown, _) => "unknown".to_owned(),
            (Outcome::Ended, None) => "had none".to_owned(),
            (Outcome::Ended, Some(seconds)) if self.is_service => after(seconds),
            (Outcome::Ended, Some(seconds)) if case.exit_code == Some(0) => {
                format!("succeeds {}", after(seconds))
            }
            (Outcome::Ended, Some(seconds)) => format!("fails {}", after(seconds)),
            (Outcome::Waiting, _) if self.hangs(case) => self.hang(case),
            (Outcome::Waiting, _) => "still runs".to_owned(),
        };
        match case.evidence() {
            Some(Evidence::Same) => format!("{outcome}, SENT TWICE"),
            Some(Evidence::Similar | Evidence::Size) => format!("{outcome}, sent twice?"),
            Some(Evidence::Unknown) | None => outcome,
        }
    }

    fn hang(&self, case: &Case) -> String {
        let end = match case.kernel_gives_up {
            Some(GivesUp::After(seconds)) => span(seconds),
            Some(GivesUp::Never) => "for ever".to_owned(),
            Some(GivesUp::Unknown) | None => "unknown".to_owned(),
        };
        let under = &case.under_fault;
        if !self.is_service {
            format!("hangs ({end})")
        } else if under.waiting.as_ref().is_some_and(|socket| socket.state == State::Connecting) {
            format!("hangs in connect ({end})")
        } else if under.stuck > 1 || under.gave_up.is_some() {
            format!("keeps {} ({end})", under.stuck)
        } else {
            format!("keeps it ({end})")
        }
    }
}

fn sent_again(Repeat { request, evidence }: &Repeat) -> Option<String> {
    Some(match evidence {
        Evidence::Same => format!("It got {request} twice."),
        Evidence::Similar => {
            format!("It probably got {request} twice: one more like it arrived than without a fault.")
        }
        Evidence::Size => {
            format!(
                "It may have got {request} twice: one more of that size arrived. TLS hides whether that is a login."
            )
        }
        Evidence::Unknown => return None,
    })
}
