//! A map for a terminal, and in Markdown.

use std::time::Duration;

use super::{
    CUTS,
    cell::{self, Grade},
    summary::{self, FlowRow, counted},
};
use crate::{
    Paint, Tone,
    directory::link,
    table::{columns, plain},
    text::trimmed,
};
use netsplit_judge::{
    crew::about,
    map::{CutResult, MapResult, Tier, action_name},
};

/// With these limits, the summary fits one screen.
const MOST_FLOW_LINES: usize = 12;
const MOST_PARTITIONS: usize = 5;

/// Returns the summary for a terminal, at most `width` columns wide.
pub fn terminal(result: &MapResult, paint: Paint, width: u16) -> String {
    let mut lines =
        vec![paint.bold(&format!("The map of {}: {}", summary::subject(result), summary::machines(result)))];
    lines.push(summary::effort(result));
    lines.extend(summary::scope(result));
    lines.extend(summary::caveat(result).map(str::to_owned));
    for tier in &result.tiers {
        if tier.tier != Tier::All {
            lines.push(String::new());
        }
        lines.push(format!("{}: {}", paint.bold(summary::heading(tier.tier)), summary::state(result, tier)));
        if tier.tier == Tier::Flows {
            lines.extend(flow_lines(result, paint, width));
        }
    }
    let smallest = summary::smallest(result);
    if !smallest.is_empty() {
        lines.push("The smallest that hurt:".to_owned());
        let shown = smallest.iter().take(MOST_PARTITIONS);
        let rows = shown.map(|cut| (Grade::of(cut), cut.title.clone(), cell::of_cut(cut)));
        lines.push(table(rows, paint, width));
    }
    if smallest.len() > MOST_PARTITIONS {
        lines.push(format!("  and {} more on the page", smallest.len() - MOST_PARTITIONS));
    }
    let mut unknown = result.cuts.iter().filter(|cut| cut.harm.is_none() && !cut.runs.is_empty());
    if let Some(first) = unknown.next() {
        let others = match unknown.count() {
            0 => String::new(),
            count => format!(", and {count} more"),
        };
        lines.push(format!("Unknown: {}{others}. The page says why.", first.title));
    }
    trimmed(lines.join("\n").lines())
}

/// Returns a line for each result of the worst flows, and one line for the rest.
fn flow_lines(result: &MapResult, paint: Paint, width: u16) -> Vec<String> {
    let all = summary::flows(result);
    let tried: Vec<_> = all.iter().filter(|row| row.cuts.iter().any(|cut| !cut.runs.is_empty())).collect();
    let mut rows = Vec::new();
    let mut rest = &tried[..];
    while let [row, others @ ..] = rest {
        let mut groups = cell::by_result(&row.cuts);
        groups.retain(|(_, cut)| !cut.runs.is_empty());
        if rows.len() + groups.len() > MOST_FLOW_LINES {
            break;
        }
        for (index, (words, cut)) in groups.into_iter().enumerate() {
            let title = if index == 0 { row.title() } else { "" };
            rows.push((Grade::of(cut), title.to_owned(), words));
        }
        rest = others;
    }
    let mut lines = Vec::new();
    if !rows.is_empty() {
        lines.push(table(rows.into_iter(), paint, width));
    }
    let count = |is: fn(Grade) -> bool| rest.iter().filter(|row| is(cell::worst(&row.cuts))).count();
    let kinds = [
        ("harmful", count(Grade::is_harm)),
        ("not known yet", count(|grade| grade == Grade::Unknown)),
        ("survived", count(|grade| grade > Grade::Unknown)),
    ];
    let kinds: Vec<_> =
        kinds.iter().filter(|(_, count)| *count > 0).map(|(word, count)| format!("{count} {word}")).collect();
    if !kinds.is_empty() {
        lines.push(format!("  further flows on the page: {}", kinds.join(", ")));
    }
    lines
}

/// Returns rows of a sign, a cut and its result.
fn table(rows: impl Iterator<Item = (Grade, String, String)>, paint: Paint, width: u16) -> String {
    let text = columns(
        rows.map(|(grade, title, words)| [title, format!("{} {words}", grade.sign())]),
        width.saturating_sub(2),
    );
    let tones = [(Grade::Damage, Tone::Bad), (Grade::Outage, Tone::Change), (Grade::Harmless, Tone::Good)];
    let painted = |line: &str| {
        let found =
            tones.iter().find_map(|(grade, tone)| Some((line.split_at(line.find(grade.sign())?), *tone)));
        match found {
            Some(((title, words), tone)) => format!("  {title}{}", paint.tone(words, tone)),
            None => format!("  {line}"),
        }
    };
    text.lines().map(painted).collect::<Vec<_>>().join("\n")
}

/// Returns the flows, the cuts and the expected time of a map that has tried nothing. `with_cuts` names each set of links, too.
pub fn listing(result: &MapResult, with_cuts: bool) -> String {
    let mut lines = vec![format!("Machines: {}", summary::machines(result))];
    lines.extend(summary::scope(result));
    let why = if with_cuts { "A list makes no fault, so " } else { "" };
    lines.extend(summary::caveat(result).map(|caveat| format!("{why}{caveat}")));
    for tier in &result.tiers {
        let time = about(Duration::from_secs(tier.left_s));
        let plan = if tier.is_wanted { "" } else { "; not planned" };
        lines.push(format!("{}: {}, {time}{plan}", summary::heading(tier.tier), summary::size(result, tier)));
        if !with_cuts || !tier.is_wanted {
            continue;
        }
        if tier.tier == Tier::Flows {
            let row = |row: &FlowRow<'_>| {
                let actions: Vec<_> = row.cuts.iter().map(|cut| action_name(cut.action)).collect();
                [row.title().to_owned(), actions.join(", ")]
            };
            let rows = columns(summary::flows(result).iter().map(row), u16::MAX);
            lines.extend(rows.lines().map(|line| format!("  {line}")));
        } else {
            lines.extend(result.cuts_of(tier.tier).map(|cut| format!("  {}", cut.title)));
        }
    }
    let all_s = result.tiers.iter().filter(|tier| tier.is_wanted).map(|tier| tier.left_s).sum();
    let at_a_time = counted(result.labs as usize, "run");
    lines.push(format!("Expected time: {}, with {at_a_time} at a time.", about(Duration::from_secs(all_s))));
    trimmed(lines.join("\n").lines())
}

/// Returns `report.md`, with links to files in the same directory.
pub(super) fn markdown(result: &MapResult) -> String {
    let mut lines = vec![format!("# The map of {}\n", plain(&summary::subject(result)))];
    lines.push(format!("Machines: {}. {}\n", plain(&summary::machines(result)), summary::effort(result)));
    lines.extend(summary::caveat(result).map(|caveat| format!("{caveat}\n")));
    lines.extend(
        result
            .tiers
            .iter()
            .map(|it| format!("- {}: {}", summary::heading(it.tier), summary::state(result, it))),
    );
    lines
        .push("\n## Flows\n\n| Who connects to whom | drop | reject | reset |\n|---|---|---|---|".to_owned());
    for row in summary::flows(result) {
        let cells = (0..3).map(|place| row.cuts.get(place).map_or_else(|| "–".to_owned(), |cut| linked(cut)));
        let when = if row.only_in_a_failover { ", seen only in a failover" } else { "" };
        lines.push(format!("| {}{when} | {} |", plain(row.title()), cells.collect::<Vec<_>>().join(" | ")));
    }
    for cut in summary::smallest(result) {
        let Some((_, outcome)) = cut.worst_run() else { continue };
        let scenario = link(CUTS, &format!("{}.toml", cut.id));
        lines.push(format!("\n## {}\n\n{}. [The scenario]({scenario}).\n", plain(&cut.title), linked(cut)));
        lines.extend(outcome.reasons.iter().map(|reason| format!("- {}", plain(reason))));
        lines.extend(
            outcome.advice.iter().map(|it| format!("- {} {}", plain(&it.setting), plain(&it.effect))),
        );
    }
    let tried = summary::tried_partitions(result);
    if !tried.is_empty() {
        lines.push("\n## Partitions that were tried\n\n| Cut | Result |\n|---|---|".to_owned());
    }
    lines.extend(tried.iter().map(|cut| format!("| {} | {} |", plain(&cut.title), linked(cut))));
    lines.push(format!("\n{}", plain(&summary::scope(result).join(" "))));
    if summary::has_idle(result) {
        lines.push(format!("\n{}", summary::IDLE));
    }
    lines.join("\n") + "\n"
}

/// Returns a cell with a link to its worst run, and what else its clients met.
fn linked(cut: &CutResult) -> String {
    let words = plain(&cell::of_cut(cut));
    let Some((run, outcome)) = cut.worst_run() else {
        return match cut.runs.last() {
            Some(run) if run.has_begun => {
                format!("[{}]({})", plain(&cell::of_run(run)), link(&run.directory, "report.md"))
            }
            Some(run) => plain(&cell::of_run(run)),
            None => words,
        };
    };
    let cell = format!("[{words}]({})", link(&run.directory, "report.md"));
    [vec![cell], cell::remarks(outcome)].concat().join("; ")
}
