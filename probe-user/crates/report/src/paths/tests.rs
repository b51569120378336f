//! Tests the formats of `netsplit paths` with made-up clusters.

use super::*;
use crate::prometheus::tests::assert_exposition;
use netsplit_paths::{Unchecked, UncheckedKind, Warning};

fn result(nodes: usize, state_of: fn(usize, usize) -> PathState) -> PathsResult {
    let path = |(from, to)| {
        let state = state_of(from, to);
        PathResult {
            from: format!("db{from}"),
            to: format!("db{to}"),
            port: 5432,
            state,
            needed_for: "replication".to_owned(),
            cause: None,
            seen: Some(format!("db{from} met {}", state.word())),
            cost: state.is_closed().then(|| format!("If db{to} takes over, db{from} cannot stream.")),
            fix: Some("mend it".to_owned()),
            purpose: netsplit_paths::Purpose::Replication,
        }
    };
    let pairs = (1..=nodes).flat_map(|from| (1..=nodes).map(move |to| (from, to)));
    let mut result = PathsResult {
        consequence: Consequence::Note,
        drill: None,
        schema: "",
        cluster: "a \"b\"".to_owned(),
        primary: Some("db1".to_owned()),
        paths: pairs.filter(|(from, to)| from != to).map(path).collect(),
        could_take_over: None,
        warnings: Vec::new(),
        not_checked: vec![Unchecked::new(UncheckedKind::ApplicationHosts, "the hosts of your applications")],
    };
    result.conclude(false);
    result
}

#[test]
fn each_format_has_the_closed_and_the_unknown_paths() {
    let mut result = result(3, |from, to| match (from, to) {
        (2, 3) => PathState::TimedOut,
        (3, _) => PathState::Unknown,
        _ => PathState::Open,
    });
    result.could_take_over = Some(vec!["db3".to_owned()]);
    result.warnings = vec![Warning::new(WarningKind::Health, "db2 does not stream.".to_owned())];
    let formats = [
        terminal(&result, false, 80, Paint::Plain),
        in_a_line(&result),
        assert_exposition(|| exposition(&result)),
    ];
    insta::assert_snapshot!(formats.join("\n"));
}

#[test]
fn the_first_sentence_agrees_with_the_exit_code() {
    type Change = fn(&mut PathsResult);
    fn warn(result: &mut PathsResult, kind: WarningKind) {
        result.warnings.push(Warning::new(kind, "Look.".to_owned()));
    }
    let (open, not_ready) = ("All 2 paths are open.", "The cluster is not ready for a failover.");
    let unseen = "netsplit could not see all that a failover needs.";
    let cases: [(Change, bool, Consequence, &str); 8] = [
        (|_| {}, true, Consequence::Note, open),
        (|result| warn(result, WarningKind::Lag), false, Consequence::Note, open),
        (
            |result| warn(result, WarningKind::Lag),
            true,
            Consequence::Harm,
            "There is a warning, which `--strict` does not accept.",
        ),
        (|result| warn(result, WarningKind::Primary), false, Consequence::Harm, not_ready),
        (|result| warn(result, WarningKind::HealthUnseen), false, Consequence::Unknown, unseen),
        (|result| result.not_checked[0].kind = UncheckedKind::Members, true, Consequence::Unknown, unseen),
        (
            |result| {
                result.drill = Some(Drill {
                    primary_site: None,
                    standby_site: None,
                    behind_bytes: None,
                    could_work: None,
                });
            },
            false,
            Consequence::Unknown,
            unseen,
        ),
        (
            |result| {
                warn(result, WarningKind::HealthUnseen);
                result.paths[0].state = PathState::Refused;
            },
            false,
            Consequence::Harm,
            "1 of 2 paths is closed.",
        ),
    ];
    for (change, is_strict, consequence, sentence) in cases {
        let mut result = result(2, |_, _| PathState::Open);
        change(&mut result);
        result.conclude(is_strict);
        let text = terminal(&result, false, 80, Paint::Plain);
        assert_eq!((result.consequence, text.lines().next()), (consequence, Some(sentence)), "{text}");
        assert_eq!(in_a_line(&result).starts_with("all 2 paths"), consequence == Consequence::Note);
    }
}

#[test]
fn open_paths_are_not_green_below_a_warning() {
    let mut result = result(2, |_, _| PathState::Open);
    let has_tone = |result: &PathsResult, tone| {
        terminal(result, false, 80, Paint::Colors)
            .contains(&Paint::Colors.tone("All 2 paths are open.", tone))
    };
    assert!(has_tone(&result, Tone::Good));
    result.warnings.push(Warning::new(WarningKind::Lag, "db2 lags.".to_owned()));
    assert!(has_tone(&result, Tone::Change));
}

#[test]
fn the_list_of_all_paths_stands_before_the_summary() {
    let mut result = result(2, |from, _| if from == 1 { PathState::Open } else { PathState::Refused });
    result.not_checked.push(Unchecked::new(UncheckedKind::Limits, "the backups"));
    insta::assert_snapshot!(terminal(&result, true, 80, Paint::Plain));
}

#[test]
fn an_outage_of_today_comes_first() {
    let mut result = result(7, |_, _| PathState::TimedOut);
    for path in &mut result.paths {
        path.purpose = netsplit_paths::Purpose::ProxyWrites;
    }
    let text = terminal(&result, false, 80, Paint::Plain);
    assert!(
        text.lines().nth(1).is_some_and(|line| line.contains("→ db1:") && line.contains("NOW: ")),
        "{text}"
    );
}

#[test]
fn a_large_cluster_fits_a_screen() {
    for nodes in [7, 30] {
        let result = result(nodes, |_, _| PathState::TimedOut);
        let text = terminal(&result, false, 80, Paint::Plain);
        assert!(text.lines().count() <= 25 && text.lines().all(|line| line.chars().count() <= 80), "{text}");
        assert_eq!(
            terminal(&result, true, 80, Paint::Plain).matches("cannot stream").count(),
            result.paths.len()
        );
    }
}
