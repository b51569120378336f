//! Answers the most common questions about a comparison in sentences, before any table.

use super::table::{Section, bound, figures_behind, lacks_an_outage, median, readings};
use crate::{
    text::{capitalised, grouped},
    verdict::survivals,
};
use netsplit_judge::{
    compare::{Combination, Reading, Spread, Strength, Unit},
    record::{Figure, WRITE_PAUSE},
};

/// A question, with the measure that answers it.
struct Question {
    measure: &'static str,
    /// The text before the numbers.
    words: &'static str,
    /// The answer if the number is zero, or the event did not happen, in all runs. Empty if that needs no word.
    none: &'static str,
}

// One of the answers below names this number.
const _: () = assert!(WRITE_PAUSE.as_secs() == 2);

const QUESTIONS: &[Question] = &[
    Question {
        measure: "new_leader",
        words: "another node led after",
        none: "no other node became the leader",
    },
    Question {
        measure: "writes_stopped",
        words: "clients could not write for",
        none: "there was no gap of 2 s in clients' writes",
    },
    Question {
        measure: "cluster_outage",
        words: "the cluster took writes again after",
        none: "the cluster had no outage",
    },
    Question {
        measure: "application_outage",
        words: "the application worked again:",
        none: "the application had no outage",
    },
    Question { measure: "stranded", words: "a partial outage lasted", none: "there was no partial outage" },
    Question {
        measure: "two_primaries",
        words: "two nodes were writable for",
        none: "no two nodes were writable at the same time",
    },
    Question { measure: "unreplicated", words: "writes reached no standby for", none: "" },
    Question { measure: "read_outage", words: "clients could not read for", none: "" },
    Question {
        measure: "session_hung",
        words: "a session that was open before hung for",
        none: "no open session hung",
    },
    Question {
        measure: "writes_lost",
        words: "acknowledged writes lost:",
        none: "no acknowledged write was lost",
    },
    Question {
        measure: "lost_anywhere",
        words: "lost by all clients, also those on the nodes themselves:",
        none: "no other client lost one",
    },
];

/// Summarises a table in a few sentences.
pub(super) fn short(section: &Section<'_>) -> String {
    let answers: Vec<_> = QUESTIONS.iter().filter_map(|question| answer(question, section)).collect();
    let sentences = [survival(section), differences(section), in_a_sentence(&answers)];
    sentences.into_iter().flatten().collect::<Vec<_>>().join(" ")
}

/// Answers `--survive` for each level.
pub(super) fn survival(section: &Section<'_>) -> Option<String> {
    let of_levels = section.cells.iter().filter_map(|cell| {
        let runs = cell.runs.iter().filter_map(|run| run.figures.as_ref());
        Some((survivals(runs)?, cell.level()))
    });
    let same = grouped(of_levels);
    let words: Vec<_> =
        same.iter().map(|(how_often, levels)| format!("{how_often} with {}", and(levels))).collect();
    (!words.is_empty()).then(|| format!("The leader survived the cut {}.", words.join(", ")))
}

/// Returns whether a measure answers one of the questions.
pub(super) fn is_main(measure: &str) -> bool {
    QUESTIONS.iter().any(|question| question.measure == measure)
}

/// Answers only the questions that have no row in the table.
pub(super) fn beside_the_table(section: &Section<'_>) -> Option<String> {
    let open = QUESTIONS
        .iter()
        .filter(|question| section.rows.iter().all(|row| row.measure.name != question.measure));
    in_a_sentence(&open.filter_map(|question| answer(question, section)).collect::<Vec<_>>())
}

fn in_a_sentence(answers: &[String]) -> Option<String> {
    (!answers.is_empty()).then(|| capitalised(&answers.join("; ")) + ".")
}

fn answer<'s>(question: &Question, section: &Section<'s>) -> Option<String> {
    let spread = |cell: &&'s Combination| Some((*cell, cell.spreads.get(question.measure)?));
    let spreads: Vec<_> = section.cells.iter().filter_map(spread).collect();
    let row = section.rows.iter().find(|row| row.measure.name == question.measure);
    let has_row = |name: &str| section.rows.iter().any(|row| row.measure.name == name);
    match row {
        _ if spreads.is_empty() => None,
        _ if question.measure == "application_outage"
            && section.cells.iter().any(|cell| lacks_an_outage(cell)) =>
        {
            Some("the application's outage is unknown in some runs".to_owned())
        }
        _ if question.measure == "writes_stopped" && has_row("cluster_outage") => None,
        Some(row) if spreads.iter().any(|(_, spread)| spread.happened > 0) => {
            Some(format!("{} {}", question.words, figures(&spreads, question.measure, row.measure.unit)))
        }
        Some(_) if question.measure == "cluster_outage" => {
            Some("the cluster never took writes again".to_owned())
        }
        Some(_) if question.measure == "application_outage" => {
            Some("the application never worked again".to_owned())
        }
        _ if question.none.is_empty() => None,
        // Clients on the nodes can lose writes, too. "None was lost" would hide them.
        _ if question.measure == "writes_lost" && has_row("lost_anywhere") => {
            let seen = if is_open_in_a_run(question, section) { ", as far as it was seen" } else { "" };
            Some(format!("the applications lost no write{seen}"))
        }
        _ if is_open_in_a_run(question, section) => Some(format!("{}, as far as it was seen", question.none)),
        _ => Some(question.none.to_owned()),
    }
}

/// Returns whether the figure behind a question is unknown, or only a bound, in a run that counts.
fn is_open_in_a_run(question: &Question, section: &Section<'_>) -> bool {
    section.cells.iter().any(|cell| {
        figures_behind(cell, question.measure).any(Figure::is_open)
            || question.measure == "lost_anywhere"
                && readings(cell, question.measure).any(|it| *it == Reading::Nothing)
    })
}

/// Lists the medians by level, and groups levels with the same text: `21.8 s with drop and reject, never with reset`.
fn figures(spreads: &[(&Combination, &Spread)], measure: &str, unit: Unit) -> String {
    let same =
        grouped(spreads.iter().map(|(cell, spread)| {
            (format!("{}{}", bound(cell, measure), median(spread, unit)), cell.level())
        }));
    let words = same.iter().map(|(median, levels)| format!("{median} with {}", and(levels)));
    words.collect::<Vec<_>>().join(", ")
}

/// Describes in how many of the table's rows each pair of levels differs.
pub(super) fn differences(section: &Section<'_>) -> Option<String> {
    let has = |strength| section.differences.iter().any(|one| one.strength == strength);
    if has(Strength::TooFew) && !has(Strength::Larger) {
        return Some("Too few runs to tell a difference from noise: raise `--repeat`.".to_owned());
    }
    let pairs = grouped(section.differences.iter().map(|one| ((&one.one, &one.other), one.strength)));
    let words = pairs.iter().map(|((level, other), strengths)| {
        match strengths.iter().filter(|strength| **strength == Strength::Larger).count() {
            0 if strengths.contains(&Strength::TooFew) => format!("too few runs for {level} and {other}"),
            0 => format!("none between {level} and {other}"),
            count => format!("{count} between {level} and {other}"),
        }
    });
    let words = words.reduce(|one, other| format!("{one}, {other}"))?;
    Some(format!("Significant differences, in {} measurements: {words}.", section.rows.len()))
}

fn and(words: &[&str]) -> String {
    match words {
        [] => String::new(),
        [only] => (*only).to_owned(),
        [first @ .., last] => format!("{} and {last}", first.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compare::table::sections;
    use netsplit_judge::compare::{Comparison, Named, sample};

    /// Returns the text for the first table of a comparison in which every run of a level has this reading.
    fn sentence(measure: &str, readings: &[Reading]) -> String {
        let mut comparison: Comparison = sample();
        comparison.measures.push(Named {
            name: "application_outage".to_owned(),
            title: String::new(),
            unit: Unit::Seconds,
        });
        comparison.measures.retain(|Named { name, .. }| name == measure);
        for (cell, reading) in comparison.cells.iter_mut().zip(readings.iter().flat_map(|one| [one, one])) {
            cell.spreads.clear();
            for run in &mut cell.runs {
                run.readings.insert(measure.to_owned(), *reading);
            }
            let spread = reading.counted().and_then(|number| Spread::of(&[number; 5]));
            cell.spreads.extend(spread.map(|spread| (measure.to_owned(), spread)));
        }
        let said = short(&sections(&comparison)[0]);
        let first = differences(&sections(&comparison)[0]).unwrap_or_default();
        said.strip_prefix(&first).unwrap().trim().trim_end_matches('.').to_owned()
    }

    #[test]
    fn an_application_that_stays_down_is_no_application_without_an_outage() {
        let never = Reading::NEVER;
        assert_eq!(sentence("application_outage", &[never; 3]), "The application never worked again");
        assert_eq!(
            sentence("application_outage", &[Reading::Number(3.0), never, never]),
            "The application worked again: 3.0 s with drop, never with reject and reset"
        );
    }

    #[test]
    fn questions_are_answered_by_medians_or_by_what_did_not_happen() {
        use Reading::{Nothing, Number};
        let never = Reading::NEVER;
        for (measure, readings, said) in [
            (
                "new_leader",
                [Number(21.8), Number(21.8), never],
                "Another node led after 21.8 s with drop and reject, never with reset",
            ),
            ("new_leader", [never, never, never], "No other node became the leader"),
            ("writes_stopped", [Number(0.0); 3], "There was no gap of 2 s in clients' writes"),
            (
                "writes_lost",
                [Number(0.0), Number(3.0), Number(0.0)],
                "Acknowledged writes lost: 0 with drop and reset, 3 with reject",
            ),
            ("session_hung", [Nothing; 3], ""),
            ("unreplicated", [Number(0.0); 3], ""),
            (
                "unreplicated",
                [Number(52.0), Number(30.0), Number(30.0)],
                "Writes reached no standby for 52.0 s with drop, 30.0 s with reject and reset",
            ),
        ] {
            assert_eq!(sentence(measure, &readings), said, "{measure}");
        }
    }

    #[test]
    fn each_level_says_how_often_the_leader_survived() {
        let mut comparison = sample();
        assert_eq!(survival(&sections(&comparison)[0]), None);
        for cell in &mut comparison.cells {
            let survives = cell.level() != "reset";
            for run in &mut cell.runs {
                run.figures.as_mut().unwrap().survived = Some(survives);
            }
        }
        assert_eq!(
            survival(&sections(&comparison)[0]).unwrap(),
            "The leader survived the cut in 5 of 5 runs with drop and reject, in 0 of 5 runs with reset."
        );
    }
}
