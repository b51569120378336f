//! Judges runs on a cluster of Pacemaker. The log of its power switch is the truth for each.

use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_scenario::ExpectationVerdict;

use super::{first_screen::folder, judged};

/// Returns the result, and its summary in one line.
fn run(name: &str) -> (RunResult, String) {
    let (result, _) = judged(&folder("fencing").join(name));
    let text = super::first_screen::printed(&result).split_whitespace().collect::<Vec<_>>().join(" ");
    (result, text)
}

#[test]
fn a_fencing_is_the_answer_of_the_cluster_and_is_told_once() {
    for (name, fencing) in [
        ("primary-fenced", "pma fenced pmb"),
        ("standby-fenced", "pma fenced pmb"),
        ("stays-off", "pma fenced pmb"),
        // A policy also limits the lost writes of the client beside the victim. The `fenced` of this run printed only an old fencing.
        ("policy", "pmb was reset"),
    ] {
        let (result, text) = run(name);
        assert_eq!(result.verdict, RunVerdict::Pass, "{text}");
        assert_eq!(result.figures.split_brain.value, Some(0.0), "{text}");
        assert!(result.grounds.gaps.is_empty() && result.figures.warnings.is_empty(), "{text}");
        assert_eq!((result.fencings.len(), text.matches(fencing).count()), (1, 1), "{text}");
        assert!(!text.contains("on pmb;"), "the victim is quoted: {text}");
    }
}

#[test]
fn the_outage_of_a_fencing_follows_from_the_cut_of_corosync() {
    let (result, text) = run("primary-fenced");
    assert_eq!(result.reasons[0].faults, [1], "{text}");
    // An independent client could not write for 11.7 s.
    assert!((result.figures.outage.value.unwrap() - 11.7).abs() < 1.0, "{text}");
}

#[test]
fn a_switch_that_acts_long_after_its_answer_is_found() {
    let (result, text) = run("switch-acts-late");
    assert_eq!(result.verdict, RunVerdict::Fail, "{text}");
    assert!(text.contains("pma fenced pmb, but pmb went down only 24."), "{text}");
}

#[test]
fn silence_alone_is_unknown() {
    let (result, text) = run("only-silence");
    assert!(result.fencings.is_empty() && result.figures.split_brain.is_open(), "{text}");
    assert_eq!(result.expectations[0].verdict, ExpectationVerdict::Error, "{text}");
    assert!(result.figures.outage.value.is_some(), "{text}");
}

#[test]
fn without_the_key_a_reset_is_invalid_and_the_message_names_the_key() {
    let (result, text) = run("without-the-key");
    assert_eq!(result.verdict, RunVerdict::Invalid, "{text}");
    assert!(text.contains("`fencing = true`"), "{text}");
}

#[test]
fn a_promotion_before_the_fencing_has_worked_is_a_split_brain() {
    let (result, text) = run("promotes-before-the-fencing");
    assert!((0.5..1.5).contains(&result.figures.split_brain.value.unwrap()), "{text}");
    // pg1 held the virtual address until it lost its power.
    assert!(result.losses.iter().all(|loss| loss.node.as_deref() == Some("pg1")), "{:#?}", result.losses);
    assert!(!result.losses.is_empty());
}

#[test]
fn a_fence_agent_that_does_nothing_fails_the_test() {
    let (result, text) = run("agent-lies");
    assert_eq!(result.verdict, RunVerdict::Fail, "{text}");
    assert!(text.contains("it went on answering, so check the fence agent"), "{text}");
}

#[test]
fn two_nodes_that_fence_each_other_fail_also_after_a_long_boot() {
    let (result, text) = run("two-fence-each-other");
    assert_eq!(result.verdict, RunVerdict::Fail, "{text}");
    assert!(text.contains("pg1 and pg2 were reset, as when nodes fence each other"), "{text}");
}

#[test]
fn a_system_of_commands_is_fenced_in_the_same_way() {
    let (result, text) = run("commands-cable");
    assert_eq!((result.verdict, result.fencings.len()), (RunVerdict::Pass, 1), "{text}");
    assert!(text.contains("pma fenced pmb"), "{text}");
    // 5405 is Corosync's.
    assert!(text.contains("Clients need pmb on port 5405 or 5432"), "{text}");
    assert!(!text.contains("once at"), "the line came again in the next phase: {text}");
}
