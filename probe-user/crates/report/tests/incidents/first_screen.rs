//! Tests what a recorded run prints: it fits a screen, begins with its fault, and is quiet if the cluster did well.

use std::{
    fs,
    path::{Path, PathBuf},
};

use netsplit_check::{
    causes::Reason,
    verdict::{RunResult, RunVerdict},
};
use netsplit_history::Accepted;
use netsplit_report::{Paint, first_screen};

use super::judged;

/// The lines of a screen, without the last one. That names the command for the details.
const ROOM: usize = 23;

/// Returns the lines that a text takes at 100 columns, if they continue below a label.
fn height(text: &str) -> usize {
    text.trim().lines().map(|line| 1 + line.chars().count().saturating_sub(100).div_ceil(80)).sum()
}

pub(super) fn printed(result: &RunResult) -> String {
    first_screen(result, Paint::Plain, &|text| height(text) <= ROOM)
}

pub(super) fn folder(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/incidents").join(name)
}

fn runs_in(name: &str) -> Vec<PathBuf> {
    fs::read_dir(folder(name)).unwrap().map(|entry| entry.unwrap().path()).collect()
}

#[test]
fn a_run_with_one_harm_fits_a_screen() {
    let (mut count, mut too_long) = (0, Vec::new());
    for run in ["records", "reasons", "drawn", "healthy"].into_iter().flat_map(runs_in) {
        let (result, _) = judged(&run);
        let reasons = result.reasons.iter().filter(|reason| !reason.is_minor);
        let has_recovered = result.grounds.recovery.holds != Accepted::No;
        if reasons.flat_map(Reason::harms).count() == 1 && has_recovered {
            count += 1;
            let text = printed(&result);
            if height(&text) > ROOM {
                too_long.push(format!("{}: {} lines{text}", run.display(), height(&text)));
            }
        }
    }
    assert!(count > 50 && too_long.is_empty(), "{count} runs\n{}", too_long.join("\n"));
}

#[test]
fn a_crash_a_switchover_and_a_lost_standby_have_no_warning_and_no_gap() {
    let runs = runs_in("healthy");
    for layout in ["plain", "pooled", "address"] {
        for fault in ["crash", "switchover", "standby"] {
            let name = format!("{layout}-{fault}");
            assert!(runs.iter().any(|run| run.to_string_lossy().contains(&name)), "no run of {name}");
        }
    }
    for run in runs {
        let (result, _) = judged(&run);
        let text = printed(&result);
        assert_eq!(result.verdict, RunVerdict::Pass, "{text}");
        assert!(result.figures.warnings.is_empty() && result.grounds.gaps.is_empty(), "{text}");
        assert!(result.grounds.unchecked_in_recovery.is_empty(), "{text}");
        assert!(result.figures.each().iter().all(|figure| !figure.is_open()), "{text}");
        // The first sentence stands alone above the results.
        assert_eq!(text.trim().lines().nth(1), Some(""), "{text}");
    }
}

#[test]
fn a_second_holder_of_the_address_is_harm_only_if_clients_can_reach_it() {
    let (unplugged, _) = judged(&folder("reasons/only-standby-unplugged"));
    assert!(!unplugged.metrics.course.two_holders.is_empty());
    assert_eq!(unplugged.figures.two_holders.as_ref().unwrap().value, Some(0.0));
    let text = printed(&unplugged);
    let (first, rest) = text.trim().split_once('\n').unwrap();
    assert!(!first.contains("address") && rest.contains("but a cut had isolated it"), "{text}");

    let (reachable, _) = judged(&folder("drawn/10-pooled-two-holders"));
    assert!(reachable.figures.two_holders.as_ref().unwrap().value > Some(2.0));
}

#[test]
fn an_interrupted_run_has_the_word_of_its_suite() {
    let (mut result, _) = judged(&folder("reasons/link-comes-back"));
    (result.verdict, result.interrupted) = (RunVerdict::Error, true);
    assert!(printed(&result).trim().starts_with("INTERRUPTED "), "{}", printed(&result));
}

#[test]
fn the_first_sentence_has_the_fault_its_effect_and_the_verdict() {
    for (run, sentence) in [
        (
            "healthy/pooled-crash-pg1",
            "PASS  After pg1, the leader, lost its power, clients could not write for 25.3 s, which breaks no limit.",
        ),
        (
            "healthy/plain-switchover",
            "PASS  After netsplit asked for a switchover, clients could not write for 4.4 s, and the test passes.",
        ),
        (
            "reasons/pooled-one-way-crash",
            "NOT ACCEPTABLE  After a cut blocked traffic from pg2 to pg1 and pg3, and pg1, the leader, lost its power, 95 acknowledged writes were lost and clients could not write for at least 43.8 s, which is not acceptable.",
        ),
        (
            "drawn/14-plain-split-brain",
            "NOT ACCEPTABLE  After netsplit paused Patroni on pg3, the leader, two nodes were writable for at least 7.2 s and clients other than applications lost 73 acknowledged writes, and the cluster did not recover in time, which is not acceptable.",
        ),
    ] {
        assert_eq!(printed(&judged(&folder(run)).0).trim().lines().next(), Some(sentence));
    }
}

#[test]
fn the_first_sentence_says_that_the_cluster_did_not_recover() {
    let (mut result, _) = judged(&folder("healthy/plain-switchover"));
    (result.verdict, result.grounds.recovery.holds) = (RunVerdict::NotAcceptable, Accepted::No);
    let text = printed(&result);
    assert!(
        text.contains("4.4 s, and the cluster did not recover in time, which is not acceptable.\n"),
        "{text}"
    );
}

#[test]
fn a_line_of_a_timeline_has_one_sentence_or_two() {
    let mut too_long = std::collections::BTreeSet::new();
    for run in ["records", "reasons", "drawn", "healthy"].into_iter().flat_map(runs_in) {
        let (result, _) = judged(&run);
        for line in result.reasons.iter().flat_map(|reason| &reason.lines) {
            // What a server has said does not count.
            let own_words: String = line.text.split(['«', '»']).step_by(2).collect();
            if own_words.matches(". ").count() > 1 {
                too_long.insert(format!("{:?}: {}", line.kind, line.text));
            }
        }
    }
    assert!(too_long.is_empty(), "{too_long:#?}");
}
