//! What `doctor` prints for people.

use std::fmt::Write as _;

use comfy_table::{Cell, Table};

use super::joined;
use netsplit_base::consequence::Consequence;
use netsplit_cut::backend::kernels::{MILESTONES, Milestone};
use netsplit_protocol::agent::{Ability, CheckResult, Risk};
use netsplit_report::table::ruled;

/// Returns the conclusion, and each problem with its fix.
pub(super) fn summary(findings: &[CheckResult], of_cluster: bool) -> String {
    let with = |verdict| findings.iter().filter(move |finding| finding.verdict == verdict);
    let lacking = |risk| joined(with(Ability::Lacking).filter(|finding| finding.risk == risk));
    let (job, cannot) = if of_cluster {
        ("test this cluster", "no run can begin")
    } else {
        ("block traffic here", "no cut can be made")
    };
    let state = if findings.iter().any(|finding| finding.consequence() != Consequence::Note) {
        "Not ready"
    } else if with(Ability::Lacking).next().is_none() {
        "Ready"
    } else {
        "Ready, with limits,"
    };
    let (passed, all) = (with(Ability::Works).count(), findings.len());
    let mut text = format!("{state} to {job}: {passed} of {all} checks passed. `-v` lists all.\n");
    for (effect, problems) in [
        (cannot, joined(with(Ability::Missing))),
        ("a command fails", lacking(Some(Risk::FailedCommand))),
        ("would break a failover", lacking(Some(Risk::BreaksFailover))),
        ("warning", lacking(Some(Risk::SystemWarning))),
        ("unknown", lacking(Some(Risk::Unseen))),
        ("lacking", lacking(None)),
    ] {
        for problem in problems {
            let _ = if problem.what == CheckResult::WARNING {
                writeln!(text, "\nwarning: {}: {}", problem.place, problem.seen)
            } else {
                writeln!(text, "\n{effect}: {problem}")
            };
            if let Some(fix) = &problem.fix {
                let _ = writeln!(text, "  fix: {fix}");
            }
        }
    }
    text
}

/// Returns every check, for `-v`.
pub(super) fn details(kernel: &str, findings: &[CheckResult], of_cluster: bool, width: u16) -> String {
    // The operator cannot choose the kernels of a cluster.
    let milestones = if of_cluster { String::new() } else { format!("{}\n\n", milestones(width)) };
    format!("\nLinux {kernel}\n{milestones}{}\n", findings_table(findings, width))
}

const fn word(ability: Ability) -> &'static str {
    match ability {
        Ability::Works => "works",
        Ability::Lacking => "lacking",
        Ability::Missing => "MISSING",
    }
}

fn findings_table(findings: &[CheckResult], width: u16) -> Table {
    // Only a cluster has several places.
    let several = findings.iter().any(|one| !one.place.is_empty());
    let joined = joined(findings);
    let row = |one: &CheckResult| {
        let cells = [&*one.what, word(one.verdict), &one.seen];
        several.then_some(&*one.place).into_iter().chain(cells).map(Cell::new).collect::<Vec<_>>()
    };
    let headings = several.then_some("where").into_iter().chain(["what", "verdict", "seen"]);
    ruled(headings.collect::<Vec<_>>(), joined.iter().map(row), width)
}

/// Lists what is missing on older kernels.
fn milestones(width: u16) -> Table {
    let row = |one: &Milestone| [&one.since.to_string(), one.brings, one.below].map(Cell::new);
    ruled(["Linux", "brings", "below it"], MILESTONES.iter().map(row), width)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_conclusion_comes_first_and_what_works_is_only_counted() {
        let fails =
            |what, verdict| CheckResult::fails(what, verdict, "no".to_owned(), "another kernel").of("db1");
        let findings = [
            CheckResult::works("nft", "yes".to_owned()),
            fails("TCX", Ability::Lacking),
            fails("TC", Ability::Missing),
        ];
        assert_eq!(
            summary(&findings, true),
            "Not ready to test this cluster: 1 of 3 checks passed. `-v` lists all.\n\n\
             no run can begin: db1: TC: no\n  fix: another kernel\n\nlacking: db1: TCX: no\n  fix: another kernel\n"
        );
        assert!(summary(&findings[..2], true).starts_with("Ready, with limits,"));
        let closed = summary(&[findings[1].clone().with_risk(Risk::BreaksFailover)], true);
        assert!(
            closed.starts_with("Not ready") && closed.contains("\nwould break a failover: db1"),
            "{closed}"
        );
        assert_eq!(summary(&findings[..1], false).lines().count(), 1);
    }

    #[test]
    fn a_warning_is_shown_once_for_all_nodes_that_say_it() {
        let seen = CheckResult::works(CheckResult::WARNING, "fencing is off".to_owned());
        let findings =
            ["db1", "db2"].map(|node| CheckResult { verdict: Ability::Lacking, ..seen.clone().of(node) });
        let text = summary(&findings, true);
        assert!(text.ends_with("lists all.\n\nwarning: db1, db2: fencing is off\n"), "{text}");
    }
}
