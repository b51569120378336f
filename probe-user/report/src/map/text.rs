//! A map for a terminal, and in Markdown.

use std::time::Duration;

use super::{
    CUTS,
    cell::{self, Grade},
    classes::{self, Classes},
    summary::{self, FlowRow, counted},
};
use crate::{
    Paint, Tone,
    directory::link,
    table::{columns, plain},
    text::{trimmed, with_code},
};
use netsplit_judge::{
    crew::about,
    map::{CutResult, MapResult, Tier, action_name},
};

/// With these limits, the summary fits one screen.
const MOST_FLOW_LINES: usize = 8;
const MOST_PARTITIONS: usize = 4;
const MOST_LATENT: usize = 6;

/// Returns the summary for a terminal, at most `width` columns wide.
pub fn terminal(result: &MapResult, paint: Paint, width: u16) -> String {
    let mut lines =
        vec![paint.bold(&format!("The map of {}: {}", summary::subject(result), summary::machines(result)))];
    if result.tiers.iter().any(|tier| tier.is_wanted && !result.complete.contains(&tier.tier)) {
        lines.push(
            "It is NOT complete: untested cuts can hurt, too. The same command with this `--out` resumes it."
                .to_owned(),
        );
    }
    let classes = Classes::of(result);
    lines.push(String::new());
    for (grade, name, size) in classes.sizes() {
        lines.push(format!("{}: {size}", paint.bold(name)));
        if grade == Grade::Outage {
            lines.extend(first_rows(harmful_flows(result), MOST_FLOW_LINES, paint, width));
            let smallest = summary::smallest(result)
                .into_iter()
                .map(|cut| (Grade::of(cut), cut.title.clone(), cell::of_cut(cut)));
            lines.extend(first_rows(smallest.collect(), MOST_PARTITIONS, paint, width));
            let partitions = summary::tried_partitions(result);
            let larger = partitions.iter().filter(|cut| !cut.harms().is_empty() && !cut.is_smallest).count();
            if larger > 0 {
                lines.push(format!(
                    "  and {} with the same kinds of harm",
                    counted(larger, "larger partition")
                ));
            }
        } else if grade == Grade::Latent {
            let rows = classes.latent.iter().map(|cut| (grade, latent_title(cut), cell::of_cut(cut)));
            lines.extend(first_rows(rows.collect(), MOST_LATENT, paint, width));
            if classes.latent.iter().any(classes::is_hidden) {
                lines.push(format!("  {}", classes::HIDDEN));
            }
            lines.push(format!("  {}", classes::PATHS));
        }
    }
    lines.extend(stale_reads(result));
    lines.extend(summary::warned(result));
    let mut unknown = result.cuts.iter().filter(|cut| cut.harm.is_none() && !cut.runs.is_empty());
    if let Some(first) = unknown.next() {
        let others = match unknown.count() {
            0 => String::new(),
            count => format!(", and {count} more"),
        };
        lines.push(format!("Unknown: {}{others}. The page says why.", first.title));
    }
    lines.push(String::new());
    lines.push(summary::effort(result));
    lines.extend(summary::scope(result));
    lines.extend(summary::caveat(result).map(str::to_owned));
    for tier in &result.tiers {
        lines.push(format!("{}: {}", summary::heading(tier.tier), summary::state(result, tier)));
    }

    trimmed(lines.join("\n").lines())
}

/// Names the survived cuts under which a standby fell behind, although there was no failover.
fn stale_reads(result: &MapResult) -> Option<String> {
    let lags = |cut: &&CutResult| {
        cut.is_survived()
            && cut
                .worst_run()
                .is_some_and(|(_, outcome)| !outcome.has_failover && cell::old_reads(outcome).is_some())
    };
    let mut titles: Vec<_> = result.cuts.iter().filter(lags).map(|cut| cut.title.as_str()).collect();
    titles.dedup();
    let more = if titles.len() > 1 { format!(", and {} more", titles.len() - 1) } else { String::new() };
    Some(format!("Writes went on, but reads became stale: {}{more}", titles.first()?))
}

fn latent_title(cut: &CutResult) -> String {
    if classes::is_hidden(cut) { format!("{} (hidden)", cut.title) } else { cut.title.clone() }
}

/// Returns a row for each result of the flows that hurt.
fn harmful_flows(result: &MapResult) -> Vec<(Grade, String, String)> {
    let mut rows = Vec::new();
    for flow in summary::flows(result).iter().filter(|flow| cell::worst(&flow.cuts).is_harm()) {
        let mut title = flow.title().to_owned();
        for (words, cut) in cell::by_result(&flow.cuts).into_iter().filter(|(_, cut)| !cut.runs.is_empty()) {
            rows.push((Grade::of(cut), std::mem::take(&mut title), words));
        }
    }
    rows
}

/// Returns a table of the first rows, and a line that counts the rest.
fn first_rows(rows: Vec<(Grade, String, String)>, most: usize, paint: Paint, width: u16) -> Vec<String> {
    let (count, mut lines) = (rows.len(), Vec::new());
    if count > 0 {
        lines.push(table(rows.into_iter().take(most), paint, width));
    }
    if count > most {
        lines.push(format!("  and {} more on the page", count - most));
    }
    lines
}

/// Returns rows of a sign, a cut and its result.
fn table(rows: impl Iterator<Item = (Grade, String, String)>, paint: Paint, width: u16) -> String {
    let text = columns(
        rows.map(|(grade, title, words)| [title, format!("{} {words}", grade.sign())]),
        width.saturating_sub(2),
    );
    let tones = [
        (Grade::Damage, Tone::Bad),
        (Grade::Outage, Tone::Change),
        (Grade::Latent, Tone::Cut),
        (Grade::Safe, Tone::Good),
    ];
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
    lines.extend(summary::warned(result).map(|line| with_code(&line) + "\n"));
    lines.extend(
        result
            .tiers
            .iter()
            .map(|it| format!("- {}: {}", summary::heading(it.tier), summary::state(result, it))),
    );
    let classes = Classes::of(result);
    for (grade, name, size) in classes.sizes() {
        lines.push(format!("\n## {name}\n\n{size}."));
        match grade {
            Grade::Outage => {
                lines.extend(summary::smallest(result).into_iter().flat_map(|cut| finding(&cut.title, cut)));
                for flow in summary::flows(result) {
                    let harmful = flow.cuts.iter().find(|cut| !cut.harms().is_empty());
                    lines.extend(harmful.into_iter().flat_map(|cut| {
                        finding(&format!("{}, by {}", cut.title, action_name(cut.action)), cut)
                    }));
                }
            }
            Grade::Latent => {
                lines.push(format!("{}\n\n{}", classes::PATHS, classes::HIDDEN));
                lines.extend(classes.latent.iter().flat_map(|cut| finding(&latent_title(cut), cut)));
            }
            Grade::Safe => lines.extend(classes.safe.iter().map(|cut| format!("- {}", plain(&cut.title)))),
            _ => {}
        }
    }
    let next = |cut: &CutResult| cut.at_next_failover().as_ref().map_or_else(|| "–".to_owned(), linked);
    lines.push("\n## Flows\n\n| Who connects to whom | drop | reject | reset | drop, then the leader fails |\n|---|---|---|---|---|".to_owned());
    for row in summary::flows(result) {
        let cells = (0..3).map(|place| row.cuts.get(place).map_or_else(|| "–".to_owned(), |cut| linked(cut)));
        let cells: Vec<_> = cells.chain([next(row.cuts[0])]).collect();
        let when = if row.only_in_a_failover { ", seen only in a failover" } else { "" };
        lines.push(format!("| {}{when} | {} |", plain(row.title()), cells.join(" | ")));
    }
    let tried = summary::tried_partitions(result);
    if !tried.is_empty() {
        lines.push(
            "\n## Partitions that were tried\n\n| Cut | Result | Then the leader fails |\n|---|---|---|"
                .to_owned(),
        );
    }
    lines.extend(
        tried.iter().map(|cut| format!("| {} | {} | {} |", plain(&cut.title), linked(cut), next(cut))),
    );
    lines.push(format!("\n{}", plain(&summary::scope(result).join(" "))));
    if summary::has_idle(result) {
        lines.push(format!("\n{}", summary::IDLE));
    }
    lines.join("\n") + "\n"
}

/// Returns the lines of a harmful cut: its result, its scenario, the reasons, and the settings that would change it.
fn finding(title: &str, cut: &CutResult) -> Vec<String> {
    let Some((_, outcome)) = cut.worst_run() else { return Vec::new() };
    let scenario = link(CUTS, &format!("{}.toml", cut.id));
    let mut lines = vec![format!("\n### {}\n\n{}. [The scenario]({scenario}).\n", plain(title), linked(cut))];
    lines.extend(outcome.reasons.iter().map(|reason| format!("- {}", plain(reason))));
    lines.extend(outcome.advice.iter().map(|it| format!("- {} {}", plain(&it.setting), plain(&it.effect))));
    lines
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
