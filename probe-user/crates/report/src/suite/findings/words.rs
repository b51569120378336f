//! The words of the findings.

use std::cmp::Reverse;

use super::{Case, CauseId, Finding, Kind};
use crate::{
    Tone,
    document::{Item, Link, Text},
    suite::table::decided_by,
    summary::proposed,
    text::grouped,
};
use netsplit_check::causes::{PhaseState, name};
use netsplit_history::{FigureKind, Harm};
use netsplit_run::suite::{ScenarioRecord, SuiteVerdict};
use netsplit_scenario::Judgement;

/// The number of details below one finding.
const MOST_DETAILS: usize = 3;

const KEPT_KEY: &str = "the primary kept the leader key, so there was no failover";

/// Returns an item for each finding. What a setting does stands only below the first finding that advises it.
pub(in crate::suite) fn items<'f, 'r: 'f>(findings: impl IntoIterator<Item = &'f Finding<'r>>) -> Vec<Item> {
    let mut explained = Vec::new();
    let mut items = Vec::new();
    for finding in findings {
        let (named, mut below) = rows_and_details(finding);
        let mut changes = Vec::new();
        for case in &finding.cases {
            changes.extend(case.why.changes.iter().map(|advice| (&advice.setting, (*advice, case))));
        }
        for (setting, advised) in grouped(changes) {
            let is_explained = explained.contains(&setting);
            let words = if is_explained { format!("`{setting}`, as above.") } else { proposed(advised[0].0) };
            let cases: Vec<_> = advised.iter().map(|(_, case)| *case).collect();
            let is_for_all =
                finding.cases.iter().all(|case| cases.iter().any(|own| own.row.id == case.row.id));
            let rows = if is_for_all {
                Text::default()
            } else {
                Text::from("That is for ") + names_of(&cases) + "."
            };
            below.push(Text::join([Text::change(&words), rows], " "));
            explained.push(setting);
        }
        items.push(Item { text: Text::join([sentences(finding), named], " "), below });
    }
    items
}

/// Counts the tests of each kind of finding.
pub(in crate::suite) fn in_short(findings: &[&Finding<'_>]) -> String {
    let cases = findings.iter().flat_map(|finding| &finding.cases);
    let by_kind = grouped(cases.map(|case| (case.kind, case)));
    let each: Vec<_> = by_kind.into_iter().map(|(kind, cases)| headline(kind, count_tests(cases))).collect();
    each.join("; ")
}

fn count_tests<'c, 'r: 'c>(cases: impl IntoIterator<Item = &'c Case<'r>>) -> usize {
    grouped(cases.into_iter().map(|case| (&case.row.id, ()))).len()
}

fn headline(kind: Kind, tests: usize) -> String {
    format!("{tests} {} {}", if tests == 1 { "test" } else { "tests" }, predicate(kind, tests == 1))
}

/// Names the harm for the title: all that is grave, or else the worst.
pub(in crate::suite) fn hidden_harm(findings: &[Finding<'_>]) -> Vec<&'static str> {
    let mut names = Vec::new();
    for finding in findings {
        let name = match finding.kind {
            Kind::Figure(kind) => kind.row().harm_name,
            Kind::ReadThenLost => Some("rows that were read and then vanished"),
            Kind::NoRecovery => Some("a cluster that did not recover"),
            Kind::LastingOutage => Some("an outage that the cluster did not end"),
            _ => None,
        };
        if let Some(name) = name
            && !names.contains(&name)
            && (names.is_empty() || is_grave(finding.kind))
        {
            names.push(name);
        }
    }
    names
}

fn is_grave(kind: Kind) -> bool {
    kind.harm().is_some_and(|harm| harm <= Harm::SplitBrain)
}

/// Lists rows with links, and with each verdict that is not PASS. Similar ids are short: `standby-1, -2`.
pub(in crate::suite) fn names<'r>(rows: impl IntoIterator<Item = &'r ScenarioRecord>) -> Text {
    linked_names(rows.into_iter().map(|row| (row, decided_by(row))))
}

fn linked_names<'r>(rows: impl Iterator<Item = (&'r ScenarioRecord, Option<Link>)>) -> Text {
    let mut names = Vec::new();
    let mut family = None;
    for (id, runs) in grouped(rows.map(|(row, link)| (row.id.as_str(), (row.verdict, link)))) {
        let rest = family.and_then(|family| id.strip_prefix(family)).filter(|rest| rest.starts_with('-'));
        // Only a number is clear without the words before it.
        let short = rest.filter(|rest| rest[1..].starts_with(char::is_numeric));
        if rest.is_none() {
            family = id.rsplit_once('-').map(|(family, _)| family);
        }
        let (verdict, link) = runs[0].clone();
        let mut name = Text::from(short.unwrap_or(id)).link(link);
        if !matches!(verdict, SuiteVerdict::Pass | SuiteVerdict::NotRun) {
            name = name + " (" + Text::from(verdict.to_string()).tone(crate::suite::tone(verdict)) + ")";
        }
        names.push(name);
    }
    Text::join(names, ", ")
}

fn names_of(cases: &[&Case<'_>]) -> Text {
    linked_names(cases.iter().map(|case| (case.row, case.run.and_then(crate::suite::run::SuiteRun::link))))
}

/// Returns the rows of a finding. If they have several details, each detail is a line below it, with its own rows.
fn rows_and_details(finding: &Finding<'_>) -> (Text, Vec<Text>) {
    let mut details = grouped(finding.cases.iter().map(|case| (case.detail.as_deref(), case)));
    if let [(None, cases)] = &details[..] {
        return (Text::from("See ") + names_of(cases) + ".", Vec::new());
    }
    let further = details.split_off(details.len().min(MOST_DETAILS));
    let mut lines = Vec::new();
    for (detail, cases) in details {
        let detail = Text::with_code(detail.unwrap_or_default().trim_end_matches('.'));
        lines.push(Text::join([names_of(&cases), detail], ": ") + ".");
    }
    let further: Vec<_> = further.into_iter().flat_map(|(_, cases)| cases).collect();
    if !further.is_empty() {
        lines.push(Text::from("See also ") + names_of(&further) + ".");
    }
    if lines.len() == 1 { (lines.remove(0), lines) } else { (Text::default(), lines) }
}

/// Says what happened in how many rows, how bad it was, and why.
fn sentences(finding: &Finding<'_>) -> Text {
    let count = count_tests(&finding.cases);
    let is_bad =
        is_grave(finding.kind) || finding.broken_limit().is_some() || finding.kind == Kind::FailedExpectation;
    let headline = Text::from(headline(finding.kind, count)).strong().tone(if is_bad {
        Tone::Bad
    } else {
        Tone::Change
    });
    let mut rest = amount(finding).map_or_default(|amount| format!(", {amount}"));
    let why = match (finding.cause.and_then(cause_in_short), finding.worst().why.because) {
        (Some(cause), _) => format!(", because {cause}."),
        (None, Some(because)) if count > 1 => format!(". In {}: {because}", finding.worst().row.id),
        (None, Some(because)) => format!(". {because}"),
        (None, None) => ".".to_owned(),
    };
    rest += &why;
    if let Some(limit) = finding.broken_limit().and_then(|row| row.limit()) {
        rest = format!("{rest} The limit is {limit}.");
    }
    let mut clients = finding.cases.iter().filter_map(Case::figures).flat_map(|figures| &figures.uncounted);
    if finding.kind == Kind::Figure(FigureKind::LostWrites) && clients.any(|client| client.lost_writes > 0) {
        rest += " That includes test clients for which the limit does not count.";
    }
    headline + Text::with_code(&rest)
}

fn predicate(kind: Kind, is_one: bool) -> String {
    let were = if is_one { "was" } else { "were" };
    let words = match kind {
        Kind::Figure(FigureKind::LostWrites) => "lost acknowledged writes",
        Kind::Figure(FigureKind::SplitBrain) => "had two writable primaries",
        Kind::Figure(FigureKind::Outage) => "had an outage",
        Kind::Figure(FigureKind::Outages) => "had repeated outages",
        Kind::Figure(FigureKind::TotalOutage) => "had too much downtime in all",
        Kind::Figure(FigureKind::Latency) => "had slow writes",
        Kind::Figure(FigureKind::ReadOutage) => "had a long outage of reads",
        Kind::Figure(FigureKind::StaleReads) => "had stale reads",
        Kind::Figure(FigureKind::Unreplicated) => "had writes that reached no standby",
        Kind::Figure(figure) => {
            return format!("had {}", figure.row().harm_name.unwrap_or(figure.row().term));
        }
        Kind::LastingOutage => "had an outage that the cluster did not end by itself",
        Kind::ShortOutage => "had a short outage",
        Kind::ReadThenLost => "lost data that clients had read",
        Kind::NoRecovery => "left a cluster that did not recover",
        Kind::LeftBehind => "left changes in the cluster",
        Kind::Application => "had an application that was down",
        Kind::FailedExpectation => "did not meet an expectation",
        Kind::NotPassed(Reverse(SuiteVerdict::NotRun)) => return format!("{were} not run"),
        Kind::NotPassed(Reverse(SuiteVerdict::Interrupted)) => return format!("{were} interrupted"),
        Kind::NotPassed(Reverse(SuiteVerdict::Invalid)) => "did not have the fault as written",
        Kind::NotPassed(Reverse(SuiteVerdict::Error)) => "could not be run or judged",
        Kind::NotPassed(Reverse(SuiteVerdict::Unknown)) => "could not be judged",
        Kind::NotPassed(_) => "did not pass",
        Kind::Unmeasured => "passed with a result that is unknown",
        Kind::Differs => "differed from the procedure",
    };
    words.to_owned()
}

/// Returns the worst figure, such as `for up to 33.0 s`.
fn amount(finding: &Finding<'_>) -> Option<String> {
    let worst = finding.worst();
    let row = worst.figure?;
    let up_to = if finding.cases.len() > 1 && !row.figure.at_least { "up to " } else { "" };
    let in_one = if finding.cases.len() > 1 { " in one run" } else { "" };
    Some(match row.kind {
        FigureKind::LostWrites => {
            let bound = if row.figure.is_open() { "at least " } else { up_to };
            format!("{bound}{:.0} in one run", worst.amount())
        }
        _ if row.figure.value.is_none() => return None,
        FigureKind::Latency => format!("with a 99th percentile of {up_to}{}", row.value()),
        FigureKind::StaleReads => format!("{up_to}{} old", row.value()),
        FigureKind::LostSlots => format!("{up_to}{}{in_one}", row.value()),
        FigureKind::Outages => format!("{up_to}{} times{in_one}", row.value()),
        FigureKind::StoredTwice | FigureKind::FailedButStored | FigureKind::Diverged => {
            let writes = if row.figure.value < Some(2.0) { "write" } else { "writes" };
            format!("{up_to}{} {writes}{in_one}", row.value())
        }
        _ => format!("for {up_to}{}", row.value()),
    })
}

/// Returns a clause that is true of every run with this cause. Other causes keep the words of their run.
pub(super) fn cause_in_short(cause: CauseId<'_>) -> Option<String> {
    let words = match cause {
        CauseId::Named(name::NO_WATCHDOG) => "no watchdog stopped the old primary",
        CauseId::Named(name::ASYNCHRONOUS_REPLICATION) => "replication is asynchronous",
        CauseId::Named(name::LOCAL_COMMIT) => "`synchronous_commit` does not wait for the standby",
        CauseId::Named(name::OLDER_TIMELINE) => "a standby on an older timeline took over",
        CauseId::Named(name::OLD_LEADER_WROTE) => "another node took over without them",
        CauseId::Named(name::LEADER_FORGOT) => "the leader came back without them",
        CauseId::Named(name::LEADER_KEY) => "standbys must wait until the leader key expires",
        CauseId::Named(name::LEADER_KEPT_KEY) => KEPT_KEY,
        CauseId::Named(name::DEMOTED_WITHOUT_STORE) => "Patroni demotes a primary that cannot reach the DCS",
        CauseId::Named(name::SYNCHRONOUS_STANDBY) => "commits waited for a synchronous standby",
        CauseId::Named(name::LAG) => "the standbys lagged too much to take over",
        CauseId::Named(name::REWIND_FAILED) => "`pg_rewind` failed",
        CauseId::Named(_) | CauseId::State(_) => return None,
        CauseId::KeptKey(state) if let Some(state) = state_in_short(state) => {
            return Some(format!("{state}, and {KEPT_KEY}"));
        }
        CauseId::KeptKey(_) => KEPT_KEY,
    };
    Some(words.to_owned())
}

pub(in crate::suite) fn state_in_short(state: PhaseState) -> Option<&'static str> {
    Some(match state {
        PhaseState::NoLeader => "no node was the leader",
        PhaseState::LeaderDown => "the leader was down",
        PhaseState::LeaderReadOnly => "the leader was read-only",
        PhaseState::LeaderUnreachable => "clients could not reach the leader",
        PhaseState::LeaderStalled => "the leader did not answer",
        PhaseState::WaitsForStandby => "commits waited for a synchronous standby",
        PhaseState::NoRoute => "the load balancer did not send clients to the leader",
        PhaseState::OldConnection => "clients waited on their old connections",
        PhaseState::ClientSearches => "clients were slow to find the leader",
        _ => return None,
    })
}

/// The finding of a figure has its number.
pub(super) fn not_met(judgement: &Judgement) -> String {
    let Judgement { expected, observed, .. } = judgement;
    if judgement.limits_a_figure {
        format!("expected «{expected}»")
    } else {
        format!("expected «{expected}»; observed: {observed}")
    }
}
