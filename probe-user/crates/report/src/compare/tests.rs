//! Tests every format with a sample comparison.

use super::{
    csv::{runs_csv, summary_csv},
    document::document,
    markdown,
    overlay::Pictures,
    terminal, write,
};
use crate::{
    Paint,
    directory::json,
    lanes::lanes,
    tests::warnings::{TYPO, typo},
};
use netsplit_check::verdict::RunVerdict;
use netsplit_run::{
    compare::{Comparison, Factor, Reading},
    made_up::comparison::{sample, sample_of_a_system},
};
use netsplit_stories::Story;

/// Returns the sample without its start time, which would change the snapshots.
fn comparison() -> Comparison {
    Comparison { begun: None, ..sample() }
}

fn html(comparison: &Comparison, pictures: &Pictures) -> String {
    crate::document::html::html(&document(comparison, pictures))
}

fn every_format(comparison: &Comparison) -> [String; 3] {
    [terminal(comparison, Paint::Plain, 200), markdown(comparison), html(comparison, &Pictures::new())]
}

#[test]
fn the_terminal() {
    insta::assert_snapshot!(terminal(&comparison(), Paint::Plain, 120));
}

#[test]
fn the_summary() {
    insta::assert_snapshot!(super::closing(&comparison(), Paint::Plain, 100));
}

#[test]
fn the_summary_shows_a_lower_bound_and_an_unknown_run() {
    let mut comparison = comparison();
    let run = &mut comparison.cells[0].runs[0];
    run.figures.as_mut().unwrap().outage.at_least = true;
    (run.verdict, run.reason) = (Some(RunVerdict::Unknown), Some("too short".to_owned()));
    for report in [markdown(&comparison), html(&comparison, &Pictures::new())] {
        assert!(
            report.contains("UNKNOWN")
                && report.contains("  in 1 of 5 runs with action drop and ports 5432."),
            "{report}"
        );
    }
    let text = super::closing(&comparison, Paint::Plain, 120);
    assert!(
        text.lines().nth(1).unwrap().starts_with("UNKNOWN  in 1 of 5 runs") && text.contains("≥ 26.8 s"),
        "{text}"
    );
}

#[test]
fn a_warning_of_a_run_is_in_every_format() {
    let (folder, mut comparison) = (tempfile::tempdir().unwrap(), comparison());
    for cell in &mut comparison.cells[..2] {
        cell.runs[0].figures.as_mut().unwrap().warnings.push(typo());
    }
    write(folder.path(), &comparison).unwrap();
    let read = |name: &str| std::fs::read_to_string(folder.path().join(name)).unwrap();
    for report in [read("report.html"), read("report.md"), super::closing(&comparison, Paint::Plain, 100)] {
        assert!(
            report.contains("in 2 of 30 runs, such as") && report.contains("may have tested nothing"),
            "{report}"
        );
    }
    assert_eq!(read("runs.csv").matches(TYPO).count(), 2);
    assert_eq!(read("result.json").matches("unused-entries").count(), 2);
}

#[test]
fn a_folder_has_one_table_with_the_harm_of_each_scenario() {
    let mut comparison = comparison();
    Factor::SCENARIO.clone_into(&mut comparison.factors[1].key);
    for given in comparison.differences.iter_mut().flat_map(|difference| &mut difference.given) {
        Factor::SCENARIO.clone_into(&mut given.key);
    }
    let harmful = &mut comparison.cells[0].runs;
    harmful[0].verdict = Some(RunVerdict::NotAcceptable);
    harmful[0].readings.insert("lost_anywhere".to_owned(), Reading::Number(9.0));
    let figures = harmful[0].figures.as_mut().unwrap();
    (figures.lost_writes.value, figures.split_brain.value) = (Some(3.0), Some(4.0));
    (figures.outage.at_least, figures.split_brain.at_least) = (true, true);
    harmful[1].counts = false;
    harmful[1].figures.as_mut().unwrap().lost_writes.value = Some(777.0);
    comparison.cells[1].runs[0].figures.as_mut().unwrap().lost_writes.value = None;
    for run in &mut comparison.cells[2].runs {
        run.counts = false;
    }
    insta::assert_snapshot!(super::closing(&comparison, Paint::Plain, 120));
    for report in every_format(&comparison) {
        assert!(report.contains("no valid run") && report.contains("Significant differences"), "{report}");
        assert!(!report.contains("777"), "{report}");
    }
}

#[test]
fn no_run_is_a_bare_pass_if_it_lost_writes_or_does_not_count() {
    let mut comparison = comparison();
    let runs = &mut comparison.cells[0].runs;
    runs[0].figures.as_mut().unwrap().lost_writes.value = Some(3.0);
    runs[1].counts = false;
    for report in every_format(&comparison) {
        assert!(report.contains("PASS, with lost writes") && report.contains("PASS, left out"), "{report}");
    }
    assert!(html(&comparison, &Pictures::new()).contains("class=\"change\">PASS, left out"));
}

#[test]
fn a_lower_bound_of_zero_is_not_called_zero_in_all_runs() {
    let mut comparison = comparison();
    comparison.cells[0].runs[0].figures.as_mut().unwrap().split_brain.at_least = true;
    for report in every_format(&comparison) {
        assert!(report.contains("Zero as far as it was seen: two writable primaries."), "{report}");
    }
}

#[test]
fn the_markdown() {
    insta::assert_snapshot!(markdown(&comparison()));
}

#[test]
fn the_csv() {
    let runs = runs_csv(&comparison()).expect("plain numbers");
    assert_eq!(runs.lines().count(), 31);
    insta::assert_snapshot!(runs.lines().take(3).collect::<Vec<_>>().join("\n"));
    let summary = summary_csv(&comparison()).expect("plain numbers");
    insta::assert_snapshot!(summary.lines().take(6).collect::<Vec<_>>().join("\n"));
}

#[test]
fn every_format_is_written_into_the_comparisons_directory() {
    let folder = tempfile::tempdir().expect("a folder");
    write(folder.path(), &comparison()).expect("room");
    for name in ["report.html", "report.md", "result.json", "runs.csv", "summary.csv"] {
        assert!(folder.path().join(name).exists(), "{name}");
    }
}

#[test]
fn the_json_reads_back() {
    let comparison = comparison();
    let json = json(&comparison).expect("plain numbers");
    let read: Comparison = serde_json::from_str(&json).expect("reads back");
    assert_eq!(serde_json::to_value(read).unwrap(), serde_json::to_value(comparison).unwrap());
}

#[test]
fn the_page_escapes_text() {
    let mut comparison = comparison();
    comparison.title = "<script>alert(1)</script>".to_owned();
    let page = html(&comparison, &Pictures::new());
    assert!(page.contains("&lt;script&gt;") && !page.contains("<script>alert"));
}

/// `netsplit report` takes the names of the runs from a journal, which anyone may have written.
#[test]
fn the_name_of_a_run_cannot_turn_a_link_into_a_script() {
    let name = "javascript:alert(1)//";
    let mut comparison = comparison();
    comparison.cells[0].runs[0].directory = name.to_owned();
    let page = html(&comparison, &[(name.to_owned(), lanes(&Story::failover().events))].into());
    assert!(!page.contains("href=\"javascript:"));
    for end in ["\"", "#number-", "#event-"] {
        assert!(page.contains(&format!("href=\"javascript%3Aalert%281%29%2F%2F/report.html{end}")), "{end}");
    }
}

#[test]
fn a_comparison_without_runs_has_reports() {
    let mut nothing = comparison();
    nothing.cells.iter_mut().for_each(|cell| {
        cell.runs.clear();
        cell.spreads.clear();
    });
    nothing.differences.clear();
    assert!(terminal(&nothing, Paint::Plain, 80).contains("0 of 30 runs were made"));
    assert!(!html(&nothing, &Pictures::new()).is_empty() && !markdown(&nothing).is_empty());
}

#[test]
fn text_stays_text() {
    crate::tests::text::assert_stays_text(&comparison(), markdown);
    for (level, cell) in [("=1+1", "'=1+1"), ("@leader", "'@leader"), (" -2+3", "' -2+3"), ("-2.5", "-2.5")] {
        let mut comparison = comparison();
        comparison.cells[0].levels[0] = level.to_owned();
        for csv in [runs_csv(&comparison), summary_csv(&comparison)] {
            let csv = csv.expect("plain data");
            assert_eq!(csv.lines().nth(1).and_then(|line| line.split(',').next()), Some(cell));
        }
    }
}

#[test]
fn the_reports_of_a_described_system_name_no_other_product() {
    let comparison = sample_of_a_system();
    let text = terminal(&comparison, Paint::Plain, 120);
    for report in [&text, &markdown(&comparison), &runs_csv(&comparison).expect("plain numbers")] {
        let report = report.to_lowercase();
        assert!(
            ["patroni", "postgres", "haproxy", "rest api"].iter().all(|word| !report.contains(word)),
            "{report}"
        );
    }
    insta::assert_snapshot!(text);
}
