//! The top of a suite's report: all that a person has to know before signing it. It begins with a picture and the worst findings.

use super::{
    document::Suite,
    findings::{Finding, hidden_harm, in_short, items, names, split_off_the_worst},
    picture::picture,
    run::SuiteRun,
    table::{tone, tone_of},
};
use crate::{
    Tone, applications,
    document::{Block, Link, Text, Tile, Verdict},
    environment::signature,
    figures, pair,
    text::{grouped, version_number},
    verdict::{ABOUT_INCONCLUSIVE_RUNS, survivals, verdict_in_title, warnings_beside},
};
use netsplit_check::verdict::figures::{harms, waited_longer};
use netsplit_history::{Accepted, FigureKind, Warning};
use netsplit_run::suite::{SuiteResult, SuiteVerdict};
use netsplit_scenario::{ExpectationVerdict, LabNeeds};

/// The anchors of two sections.
pub(super) const ALL_FINDINGS: &str = "findings";
pub(super) const LIMITS: &str = "limits";

const MEANING_OF_SAFE: &str =
    "A test can expect harm. A safe one had at most an outage or stale reads, and recovered by itself";

/// Returns the suite's verdict, with the harm that PASS would hide.
pub(super) fn verdict(suite: &Suite<'_>, findings: &[Finding<'_>]) -> Text {
    let verdict = suite.result.verdict;
    let harm = if verdict == SuiteVerdict::Pass { hidden_harm(findings) } else { Vec::new() };
    verdict_in_title(&verdict.to_string(), tone_of_suite(suite), &harm)
}

fn tone_of_suite(suite: &Suite<'_>) -> Tone {
    let mut rows = suite.result.scenarios.iter();
    let has_warning =
        rows.any(|row| tone_of(row) != Tone::Good || row.differs || suite.limits.loosened_by(row).is_some());
    tone(suite.result.verdict).with_warning(has_warning)
}

/// Says what was tested, and when.
pub(super) fn subtitle(result: &SuiteResult) -> Text {
    let mut facts = Vec::new();
    for environment in &result.environments {
        let lab = if environment.lab.is_some() { ", a lab that netsplit made" } else { "" };
        facts.push(format!("Cluster {} ({}){lab}", environment.cluster, environment.nodes.join(", ")));
    }
    facts.extend(result.begun.map(|begun| begun.strftime("%Y-%m-%d %H:%M UTC").to_string()));
    let mut versions = Vec::new();
    for (program, texts) in grouped(result.environments.iter().flat_map(|environment| &environment.versions))
    {
        let numbers = distinct(texts.into_iter().map(|text| version_number(text)));
        versions.push(format!("{program} {}", numbers.join(" and ")));
    }
    facts.push(versions.join(", "));
    Text::join(distinct(facts), " · ")
}

fn distinct<T: PartialEq>(values: impl IntoIterator<Item = T>) -> Vec<T> {
    grouped(values.into_iter().map(|value| (value, ()))).into_iter().map(|(value, _)| value).collect()
}

pub(super) fn blocks(suite: &Suite<'_>, findings: &[Finding<'_>], verdict: &Text) -> Vec<Block> {
    let (word, tone, sentence) = (verdict.words(), tone_of_suite(suite), counts(suite).into());
    let mut blocks = vec![Block::Verdict(Verdict { word, tone, sentence, also: beside_the_verdict(suite) })];
    blocks.extend(picture(suite));
    let (trouble, of_the_cluster): (Vec<_>, Vec<_>) =
        findings.iter().partition(|finding| finding.is_trouble());
    let (worst, others) = split_off_the_worst(of_the_cluster);
    if !worst.is_empty() {
        blocks.extend([Block::heading("The worst findings"), Block::List(items(worst))]);
    } else if trouble.is_empty() && !suite.runs.is_empty() {
        blocks.push(Block::paragraph("No test had an outage, lost writes or a split brain."));
    }
    if !others.is_empty() {
        let label = Text::from("Further findings").link(Link::Anchor(ALL_FINDINGS.to_owned()));
        blocks.push(Block::Paragraph(label + ": " + in_short(&others) + "."));
    }
    let warnings = warnings(suite);
    if !trouble.is_empty() || !warnings.is_empty() {
        blocks.extend([Block::heading("Trouble with the tests"), Block::List(items(trouble))]);
        blocks.extend(warnings.into_iter().map(Block::Paragraph));
    }
    if is_inconclusive(suite.result.verdict)
        || suite.runs.iter().any(|run| is_inconclusive(run.record.verdict))
    {
        blocks.push(Block::Paragraph(Text::from(ABOUT_INCONCLUSIVE_RUNS).small()));
    }
    blocks.push(Block::Figures(main_tiles(suite)));
    blocks.extend(limits_in_short(suite).map(Block::Paragraph));
    // The subtitle says what was tested.
    blocks.push(signature(&[]));
    blocks
}

/// Returns whether a run is known to have done no harm other than stale reads, or an outage within its limit that needed no help.
fn is_safe(run: &SuiteRun<'_>) -> bool {
    let Some(figures) = &run.figures else { return false };
    let has_recovered = run.result.is_some_and(|result| result.grounds.recovery.holds == Accepted::Yes);
    matches!(run.record.verdict, SuiteVerdict::Pass | SuiteVerdict::Fail)
        && has_recovered
        && figures.accepted() == Accepted::Yes
        && figures.each().iter().all(|figure| !figure.is_open())
        && harms(figures).is_empty()
        && !figures.warnings.iter().any(|warning| matches!(warning, Warning::FailedReads { .. }))
        && !run.needed_help()
}

fn is_inconclusive(verdict: SuiteVerdict) -> bool {
    matches!(
        verdict,
        SuiteVerdict::Unknown | SuiteVerdict::Invalid | SuiteVerdict::Error | SuiteVerdict::Interrupted
    )
}

fn went_as_expected(run: &SuiteRun<'_>) -> bool {
    let mut expectations = run.result.iter().flat_map(|result| &result.expectations);
    matches!(run.record.verdict, SuiteVerdict::Pass | SuiteVerdict::NotAcceptable | SuiteVerdict::Unknown)
        && expectations.all(|judgement| judgement.verdict == ExpectationVerdict::Pass)
}

/// Counts the tests that went as expected, the safe ones, and those of each other verdict than PASS.
fn counts(suite: &Suite<'_>) -> String {
    let (result, totals) = (suite.result, &suite.result.totals);
    let count = |holds: fn(&SuiteRun<'_>) -> bool| {
        let tests = result
            .scenarios
            .iter()
            .filter(|test| !matches!(test.verdict, SuiteVerdict::Interrupted | SuiteVerdict::NotRun));
        tests.filter(|test| suite.runs_of(test).all(holds)).count()
    };
    let expected = count(went_as_expected);
    let (safe, all) = (count(is_safe), totals.scenarios.saturating_sub(totals.interrupted + totals.not_run));
    let finished = if all < totals.scenarios { "finished " } else { "" };
    let tests = format!("{finished}{}", if all == 1 { "test" } else { "tests" });
    let were = if safe == 1 { "was" } else { "were" };
    let mut line = format!("{expected} of {all} {tests} went as expected, and {safe} of {all} {were} safe");
    for (count, word) in [
        (totals.not_acceptable, "not acceptable"),
        (totals.unknown, "unknown"),
        (totals.failed, "failed"),
        (totals.invalid, "invalid"),
        (totals.error, "could not be run or judged"),
        (totals.interrupted, "interrupted"),
        (totals.not_run, "not run"),
    ] {
        if count > 0 {
            line = format!("{line}; {count} {word}");
        }
    }
    let unselected = result.left_out.iter().filter(|row| row.is_unselected()).count();
    for (count, words) in
        [(result.left_out.len() - unselected, "left out and not tested"), (unselected, "not selected")]
    {
        if count > 0 {
            line = format!("{line}; {count} more {} {words}", if count == 1 { "was" } else { "were" });
        }
    }
    line + "."
}

fn beside_the_verdict(suite: &Suite<'_>) -> Vec<Text> {
    let SuiteResult { totals, repeat, reason, .. } = suite.result;
    let has_a_drill = suite.runs.iter().any(SuiteRun::has_moved_a_site);
    let or_by_the_drill = if has_a_drill { " or by a planned promotion" } else { "" };
    let mut lines = vec![format!("{MEANING_OF_SAFE}{or_by_the_drill}.")];
    if *repeat > 1 {
        lines.push(format!(
            "{} of {} runs passed, each test to be run {repeat} times.",
            totals.runs_passed, totals.runs
        ));
    }
    if let Some(how_often) = survivals(suite.runs.iter().filter_map(|run| run.figures.as_ref())) {
        lines.push(format!("The leader survived the cut {how_often}."));
    }
    // The finding of the rows that were not run has the reason.
    if let Some(reason) = reason
        && totals.not_run == 0
    {
        lines.push(format!("The suite ended early: {reason}."));
    }
    let mut lines: Vec<_> = lines.iter().map(|line| Text::with_code(line)).collect();
    lines.extend(state_of_sites(suite).into_iter().map(|(tone, line)| Text::with_code(&line).tone(tone)));
    lines
}

/// Returns the state in which the last run has left the operator's own two clusters. Labs are healed or removed.
fn state_of_sites(suite: &Suite<'_>) -> Vec<(Tone, String)> {
    if suite.result.environments.iter().any(|environment| environment.lab.is_some()) {
        return Vec::new();
    }
    let last = suite.runs.iter().filter_map(|run| run.result).max_by_key(|result| result.started);
    let Some(sites) = last.and_then(|result| result.pair.as_ref()) else { return Vec::new() };
    if suite.runs.iter().any(|run| run.record.directory.is_some() && run.result.is_none()) {
        let unknown = "A run has no record, so the state of the sites is unknown. `netsplit paths` shows it.";
        return vec![(Tone::Change, unknown.to_owned())];
    }
    pair::state_left(sites)
}

/// Returns the worst of each figure. RTO, RPO and split brain come first.
pub(super) fn tiles(suite: &Suite<'_>) -> Vec<Tile> {
    let runs = suite.runs.iter();
    figures::worst(&runs.filter_map(|run| {
        Some((run.row.id.as_str(), run.record.directory.as_deref(), run.figures.as_ref()?))
    }))
}

/// The findings name the rows. So a terminal needs a note only for what a figure leaves out.
fn main_tiles(suite: &Suite<'_>) -> Vec<Tile> {
    let mut tiles = tiles(suite);
    let further = tiles.split_off(tiles.len().min(FigureKind::MAIN.len()));
    for (index, tile) in tiles.iter_mut().enumerate() {
        tile.needed = suite.runs.iter().flat_map(|run| &run.figures).any(|figures| {
            let is_outage = FigureKind::MAIN[index] == FigureKind::Outage;
            figures.each()[index].value.is_none() || is_outage && waited_longer(figures).is_some()
        });
    }
    // Without it, an RPO of 0 would contradict a finding of lost writes.
    tiles.extend(further.into_iter().filter(|tile| tile.is_lost_by_others));
    tiles
}

fn label(words: &str) -> Text {
    Text::from(words).strong() + " "
}

/// Counts the tests with looser limits, and what was not checked.
fn limits_in_short(suite: &Suite<'_>) -> Option<Text> {
    let loosened = suite.result.scenarios.iter().filter(|test| suite.limits.loosened_by(test).is_some());
    let mut parts = Vec::new();
    match loosened.count() {
        0 => {}
        1 => parts.push("1 test with looser limits".to_owned()),
        count => parts.push(format!("{count} tests with looser limits")),
    }
    match not_checked(suite).len() {
        0 => {}
        1 => parts.push("1 thing that netsplit does not check".to_owned()),
        count => parts.push(format!("{count} things that netsplit does not check")),
    }
    parts.first()?;
    let words = format!("The details name {}.", parts.join(", and "));
    Some(Text::from(words).link(Link::Anchor(LIMITS.to_owned())))
}

/// Returns the limits, the tests that loosen them, the labs that tests have chosen, and what was not checked.
pub(super) fn limits(suite: &Suite<'_>) -> Vec<Block> {
    let mut lines = Vec::new();
    if let Some(limits) = suite.limits.in_words() {
        lines.push(label("Limits:") + limits + ".");
    }
    let mut loosened = Vec::new();
    for row in &suite.result.scenarios {
        loosened.extend(suite.limits.loosened_by(row).map(|loosening| (loosening.limits.join(", "), row)));
    }
    let loosened =
        grouped(loosened).into_iter().map(|(limits, rows)| Text::from(limits) + " in " + names(rows));
    let loosened = Text::join(loosened, "; ");
    if !loosened.is_empty() {
        lines.push(label("Loosened:") + loosened + ".");
    }
    lines.extend(chosen_labs(suite));
    lines.extend(not_checked(suite));
    lines.into_iter().map(Block::Paragraph).collect()
}

/// Returns the warnings of the runs, and the tests that do not fit the cluster.
fn warnings(suite: &Suite<'_>) -> Vec<Text> {
    let (mut lines, mut warnings) = (Vec::new(), Vec::new());
    for run in &suite.runs {
        let Some(figures) = &run.figures else { continue };
        let own = warnings_beside(run.row.reason.as_deref(), &figures.warnings);
        let remarks = applications::remarks(figures).into_iter().map(|(_, remark)| remark);
        warnings.extend(own.into_iter().chain(remarks).map(|warning| (warning, run.row)));
    }
    for (warning, rows) in grouped(warnings) {
        lines.push(
            label("Warning").tone(Tone::Change) + "in " + names(rows) + ": " + Text::with_code(&warning),
        );
    }
    let unfit = suite.result.left_out.iter().filter(|row| !row.is_unselected());
    for (reason, ids) in grouped(unfit.map(|row| (&row.reason, row.id.as_str()))) {
        lines.push(
            label("Left out:").tone(Tone::Change) + ids.join(", ") + " (" + Text::with_code(reason) + ").",
        );
    }
    lines
}

/// Names the rows whose `[lab]` has chosen what the command's options choose for the other rows.
fn chosen_labs(suite: &Suite<'_>) -> Option<Text> {
    let mut chosen = Vec::new();
    for run in &suite.runs {
        let environment = run.record.environment.and_then(|index| suite.result.environments.get(index));
        if let Some(scenario) = &run.scenario
            && environment.is_some_and(|environment| environment.lab.is_some())
        {
            chosen.extend(choices(&scenario.lab).into_iter().map(|choice| (choice, run.row)));
        }
    }
    let chosen = grouped(chosen).into_iter().map(|(choice, rows)| Text::from(choice) + " in " + names(rows));
    let chosen = Text::join(chosen, "; ");
    (!chosen.is_empty()).then(|| Text::from("Chosen by the scenario:").strong() + " " + chosen + ".")
}

fn choices(needs: &LabNeeds) -> Vec<String> {
    let mut all = needs.set.clone();
    all.extend(needs.patroni.as_ref().map(|version| format!("patroni={version}")));
    all.extend(needs.local.map(|local| format!("local={local}")));
    all.extend(needs.watchdog.map(|watchdog| format!("watchdog={watchdog}")));
    for (key, number) in [
        ("etcd_members", needs.etcd_members.map(u64::from)),
        ("ttl", needs.ttl),
        ("loop_wait", needs.loop_wait),
        ("retry_timeout", needs.retry_timeout),
    ] {
        all.extend(number.map(|number| format!("{key}={number}")));
    }
    all
}

/// Says what the runs have not checked. It names the rows only if that is not true of all.
fn not_checked(suite: &Suite<'_>) -> Vec<Text> {
    let mut entries = Vec::new();
    for run in &suite.runs {
        let Some(result) = run.result else { continue };
        let all = result.not_checked.iter().chain(&result.grounds.unchecked_in_recovery);
        entries.extend(all.map(|entry| (entry, run.row)));
    }
    let mut lines = Vec::new();
    for (entry, rows) in grouped(entries) {
        let scope =
            if rows.len() < suite.runs.len() { Text::from(" in ") + names(rows) } else { Text::default() };
        lines.push(Text::from("Not checked").strong() + scope + ": " + Text::with_code(entry) + ".");
    }
    lines
}
