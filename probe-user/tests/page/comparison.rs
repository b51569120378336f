//! Tests the page of a comparison: it answers the question, and leads to the runs behind each number.

use std::{fs, path::Path};

use crate::{browser::Reader, records};

#[test]
fn a_comparison_begins_with_its_main_rows_and_then_answers_in_sentences() {
    let made = records::comparison();
    let reader = Reader::of(&made.page());
    for (part, answer) in [
        (".verdict", "Significant differences"),
        ("header table", "new leader"),
        ("header table", "an open session hung"),
        ("#differs", "Another node led after"),
        ("#differs", "never with reset"),
        ("#differs", "hung for"),
    ] {
        let text = reader.text(part);
        assert!(text.contains(answer), "{answer}: {text}");
    }
}

#[test]
fn each_dot_leads_to_its_number_in_the_runs_own_page() {
    let made = records::comparison();
    let reader = Reader::of(&made.page());
    let links: Vec<String> =
        reader.ask("[...document.querySelectorAll('a.dot')].map((dot) => dot.href.baseVal)");
    // There are ten runs. Each run has a dot for each measure that it has a value for.
    assert!(links.len() >= 100, "{}", links.len());
    let folder = made.page();
    for link in &links {
        let (file, place) = link.split_once('#').unwrap();
        let page = fs::read_to_string(folder.with_file_name("").join(Path::new(file))).unwrap();
        assert!(page.contains(&format!("id=\"{place}\"")), "{link} leads nowhere");
    }
    reader.click("[aria-label=drop] a.dot[href$='#number-new-leader']");
    reader.until("document.querySelector('tr:target')?.textContent.startsWith('new leader') ?? false");
}

#[test]
fn runs_are_aligned_at_the_first_packet_hit() {
    let made = records::comparison();
    let reader = Reader::of(&made.page());
    let lanes = reader.lanes();
    let of_run = |run: String| {
        ["Writes", "Writes on a standby", "Leader key (DCS)", "Session with pg2"]
            .map(|lane| format!("{run}, {lane}"))
    };
    let levels = ["drop", "reset"].into_iter();
    let runs = levels.flat_map(|level| (1..=5).map(move |run| format!("{level}, run {run}")));
    assert_eq!(lanes, runs.flat_map(of_run).collect::<Vec<_>>());
    // The same moment is at the same place in all runs.
    let hangs: Vec<f64> = reader.ask(
        "[...document.querySelectorAll('[aria-label*=\"Session with pg2: hangs\"]')] \
              .map((span) => span.getBoundingClientRect().left)",
    );
    assert_eq!(hangs.len(), 5, "a session hangs in each run with drop");
    assert!(hangs.iter().all(|left| (left - hangs[0]).abs() < 1.0), "{hangs:?}");
    reader.point("[aria-label*='Session with pg2: hangs']");
    let detail = reader.text(".detail");
    assert!(detail.contains("Session with pg2: hangs: neither an answer nor an end, from"), "{detail}");
}
