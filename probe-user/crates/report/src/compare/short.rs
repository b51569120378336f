//! Answers the most common questions about a comparison in sentences.

use super::table::{MedianTable, bound, counted_figures, figures_behind, lacks_an_outage, median, readings};
use crate::{
    document::Text,
    text::{capitalised, grouped},
    verdict::survivals,
};
use netsplit_history::{Figure, WRITE_PAUSE};
use netsplit_run::compare::{Combination, Reading, Spread, Strength, Unit, runs_needed};
use netsplit_spec::document::in_a_row;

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
    Question { measure: "diverged", words: "writes on only some nodes:", none: "" },
    Question { measure: "stored_twice", words: "writes stored twice:", none: "" },
    Question { measure: "failed_but_stored", words: "failed writes stored:", none: "" },
    Question { measure: "lost_slots", words: "logical slots lost:", none: "" },
    Question { measure: "two_holders", words: "two machines held an address for", none: "" },
];

/// Says whether the leader survived, and how many measures differ.
pub(super) fn conclusions(table: &MedianTable<'_>) -> Vec<Text> {
    [survival(table), differences(table)].iter().flatten().map(|line| Text::with_code(line)).collect()
}

/// Answers all questions in one sentence.
pub(super) fn answers(table: &MedianTable<'_>) -> String {
    in_a_sentence(QUESTIONS.iter(), table)
}

/// Answers `--survive` for each level.
fn survival(table: &MedianTable<'_>) -> Option<String> {
    let of_levels =
        table.cells.iter().filter_map(|cell| Some((survivals(counted_figures(cell))?, cell.level())));
    let words = by_level(of_levels);
    (!words.is_empty()).then(|| format!("The leader survived the cut {words}."))
}

/// Returns whether a measure answers one of the questions.
pub(super) fn is_main(measure: &str) -> bool {
    QUESTIONS.iter().any(|question| question.measure == measure)
}

/// Answers only the questions that have no row in the table.
pub(super) fn beside_the_table(table: &MedianTable<'_>) -> String {
    in_a_sentence(QUESTIONS.iter().filter(|question| table.row(question.measure).is_none()), table)
}

/// Returns an empty text if no question has an answer.
fn in_a_sentence<'q>(questions: impl Iterator<Item = &'q Question>, table: &MedianTable<'_>) -> String {
    let answers: Vec<_> = questions.filter_map(|question| answer(question, table)).collect();
    if answers.is_empty() { String::new() } else { capitalised(&answers.join("; ")) + "." }
}

fn answer<'s>(question: &Question, table: &MedianTable<'s>) -> Option<String> {
    let spread = |cell: &&'s Combination| Some((*cell, cell.spreads.get(question.measure)?));
    let spreads: Vec<_> = table.cells.iter().filter_map(spread).collect();
    match table.row(question.measure) {
        _ if spreads.is_empty() => None,
        _ if question.measure == "application_outage"
            && table.cells.iter().any(|cell| lacks_an_outage(cell)) =>
        {
            Some("the application's outage is unknown in some runs".to_owned())
        }
        _ if question.measure == "writes_stopped" && table.row("cluster_outage").is_some() => None,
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
        _ if spreads.len() < table.cells.len() && is_open_in_a_run(question, table) => {
            let (known, unknown): (Vec<&&Combination>, Vec<_>) =
                table.cells.iter().partition(|cell| cell.spreads.contains_key(question.measure));
            let [known, unknown] =
                [known, unknown].map(|cells| in_a_row(cells.iter().map(|cell| cell.level()), "and"));
            Some(format!(
                "{} with {known}, as far as it was seen, and that is unknown with {unknown}",
                question.none
            ))
        }
        // Clients on the nodes can lose writes, too. "None was lost" would hide them.
        _ if question.measure == "writes_lost" && table.row("lost_anywhere").is_some() => {
            let seen = if is_open_in_a_run(question, table) { ", as far as it was seen" } else { "" };
            Some(format!("the applications lost no write{seen}"))
        }
        _ if is_open_in_a_run(question, table) => Some(format!("{}, as far as it was seen", question.none)),
        _ => Some(question.none.to_owned()),
    }
}

/// Returns whether the figure behind a question is unknown, or only a bound, in a run that counts.
fn is_open_in_a_run(question: &Question, table: &MedianTable<'_>) -> bool {
    table.cells.iter().any(|cell| {
        figures_behind(cell, question.measure).any(Figure::is_open)
            || question.measure == "lost_anywhere"
                && readings(cell, question.measure).any(|reading| *reading == Reading::Nothing)
    })
}

fn figures(spreads: &[(&Combination, &Spread)], measure: &str, unit: Unit) -> String {
    by_level(
        spreads.iter().map(|(cell, spread)| {
            (format!("{}{}", bound(cell, measure), median(spread, unit)), cell.level())
        }),
    )
}

/// Lists values with their levels, and groups levels with the same value: `21.8 s with drop and reject, never with reset`.
fn by_level<'l>(values: impl Iterator<Item = (String, &'l str)>) -> String {
    let words = grouped(values)
        .into_iter()
        .map(|(value, levels)| format!("{value} with {}", in_a_row(levels, "and")));
    words.collect::<Vec<_>>().join(", ")
}

/// Describes in how many of the table's rows each pair of levels differs.
fn differences(table: &MedianTable<'_>) -> Option<String> {
    let has = |strength| table.differences.iter().any(|one| one.strength == strength);
    if has(Strength::TooFew) && !has(Strength::Larger) {
        return Some(format!(
            "Too few runs to tell a difference from noise. A clear one shows if each value has {} runs with a result: raise `--repeat`.",
            runs_needed(table.cells.len())
        ));
    }
    let pairs = grouped(table.differences.iter().map(|one| ((&one.one, &one.other), one.strength)));
    let words = pairs.iter().map(|((level, other), strengths)| {
        match strengths.iter().filter(|strength| **strength == Strength::Larger).count() {
            0 if strengths.contains(&Strength::TooFew) => format!("too few runs for {level} and {other}"),
            0 => format!("none between {level} and {other}"),
            count => format!("{count} between {level} and {other}"),
        }
    });
    let words = words.reduce(|one, other| format!("{one}, {other}"))?;
    Some(format!("Significant differences, in {} measurements: {words}.", table.rows.len()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compare::table::median_tables;
    use netsplit_run::{
        compare::{Comparison, Named},
        made_up::comparison::sample,
    };

    /// Returns the text for the first table of a comparison in which every run of a level has this reading.
    fn sentence(measure: &str, readings: &[Reading]) -> String {
        let mut comparison: Comparison = sample();
        for (name, unit) in [("application_outage", Unit::Seconds), ("diverged", Unit::Count)] {
            comparison.measures.push(Named { name: name.to_owned(), title: String::new(), unit });
        }
        comparison.measures.retain(|Named { name, .. }| name == measure);
        for (cell, reading) in comparison.cells.iter_mut().zip(readings.iter().flat_map(|one| [one, one])) {
            cell.spreads.clear();
            for run in &mut cell.runs {
                run.readings.insert(measure.to_owned(), *reading);
            }
            let spread = reading.counted().and_then(|number| Spread::of(&[number; 5]));
            cell.spreads.extend(spread.map(|spread| (measure.to_owned(), spread)));
        }
        answers(&median_tables(&comparison)[0]).trim_end_matches('.').to_owned()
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
        for (measure, readings, expected) in [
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
            (
                "lost_anywhere",
                [Number(0.0), Number(0.0), Nothing],
                "No other client lost one with drop and reject, as far as it was seen, and that is unknown with reset",
            ),
            (
                "diverged",
                [Number(0.0), Number(32.0), Number(0.0)],
                "Writes on only some nodes: 0 with drop and reset, 32 with reject",
            ),
            ("session_hung", [Nothing; 3], ""),
            ("unreplicated", [Number(0.0); 3], ""),
            (
                "unreplicated",
                [Number(52.0), Number(30.0), Number(30.0)],
                "Writes reached no standby for 52.0 s with drop, 30.0 s with reject and reset",
            ),
        ] {
            assert_eq!(sentence(measure, &readings), expected, "{measure}");
        }
    }

    #[test]
    fn each_level_says_how_often_the_leader_survived() {
        let mut comparison = sample();
        assert_eq!(survival(&median_tables(&comparison)[0]), None);
        for cell in &mut comparison.cells {
            let survives = cell.level() != "reset";
            for run in &mut cell.runs {
                run.figures.as_mut().unwrap().survived = Some(survives);
            }
        }
        assert_eq!(
            survival(&median_tables(&comparison)[0]).unwrap(),
            "The leader survived the cut in 5 of 5 runs with drop and reject, in 0 of 5 runs with reset."
        );
        comparison.cells[0].runs[0].counts = false;
        let without_invalid_run = survival(&median_tables(&comparison)[0]).unwrap();
        assert!(without_invalid_run.contains("in 4 of 4 runs with drop,"), "{without_invalid_run}");
    }
}
