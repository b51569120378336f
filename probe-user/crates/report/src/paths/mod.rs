//! The result of `netsplit paths`, for a terminal and for Prometheus.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use crate::{
    Paint, Tone,
    document::{Block, Document, Section, Table, Text, Verdict, terminal::Terminal},
    exposition::count,
    prometheus::{Exposition, Labels},
};
use netsplit_base::consequence::Consequence;
use netsplit_paths::{Cause, Drill, PathResult, PathState, PathsResult, WarningKind};
use netsplit_spec::document::in_a_row;

/// The most rows of the matrix. A larger cluster gets only the list.
const MOST_MACHINES: usize = 14;

/// The most findings of each kind on the first screen.
const MOST_FINDINGS: usize = 6;

/// With `is_whole`, the text lists every path.
pub fn terminal(result: &PathsResult, is_whole: bool, width: u16, paint: Paint) -> String {
    let terminal = Terminal { paint, width };
    let document = document(result, if is_whole { usize::MAX } else { MOST_FINDINGS }, width);
    let details = if is_whole { terminal.sections(&document.sections) } else { String::new() };
    (details + &terminal.summary(&document.summary)).trim_start_matches('\n').to_owned()
}

/// The summary has at most `most_findings` of each kind, and a matrix that fits `width`.
fn document(result: &PathsResult, most_findings: usize, width: u16) -> Document {
    let (closed, unknown, all) = (result.closed(), result.unknown(), result.paths.len());
    let mut summary = Vec::new();
    // The first sentence says what has decided the exit code.
    let harms = warnings(result, Consequence::Harm);
    let doubts = doubts(result);
    let is_drill_unknown =
        result.drill.as_ref().is_some_and(|drill| drill.consequence() == Consequence::Unknown);
    if !harms.is_empty() {
        summary.push(toned("The cluster is not ready for a failover.", Tone::Bad));
        summary.push(labelled("Warning:", harms, Tone::Bad));
    } else if closed.is_empty() && result.consequence == Consequence::Harm {
        summary.push(toned("There is a warning, which `--strict` does not accept.", Tone::Bad));
    }
    if !closed.is_empty() {
        summary.push(toned(&(share(closed.len(), all, "closed") + "."), Tone::Bad));
        summary.extend(findings(result, &closed, most_findings));
    }
    if !unknown.is_empty() {
        summary.push(toned(&(share(unknown.len(), all, "unknown") + "."), Tone::Change));
        summary.extend(findings(result, &unknown, most_findings));
    }
    if !doubts.is_empty() || is_drill_unknown && summary.is_empty() {
        summary.push(toned("netsplit could not see all that a failover needs.", Tone::Change));
        summary.push(labelled("Unknown:", doubts, Tone::Change));
    }
    if closed.is_empty() && unknown.is_empty() {
        let has_remark = !result.warnings.is_empty() || result.consequence != Consequence::Note;
        summary.push(toned(&format!("All {all} paths are open."), Tone::Good.with_warning(has_remark)));
    }
    if let Some(able) = result.could_take_over.as_ref().filter(|able| !able.is_empty()) {
        let words = format!("{} could take over now. Only a failover proves the rest.", in_a_row(able, "or"));
        summary.push(answer(words.into(), Tone::Step));
    }
    summary.push(labelled("Warning:", warnings(result, Consequence::Note), Tone::Change));
    summary.extend(result.drill.as_ref().map(drill));
    summary.extend(matrix_within(result, width));
    summary.push(not_checked(result));
    let sections = vec![Section::new("paths", "All paths", vec![all_paths(result)])];
    Document { summary, sections, ..Document::default() }
}

fn warnings(result: &PathsResult, consequence: Consequence) -> Vec<String> {
    let meant = result.warnings.iter().filter(|warning| warning.kind.consequence() == consequence);
    meant.map(|warning| warning.text.clone()).collect()
}

/// Returns what netsplit could not see, and is no path.
fn doubts(result: &PathsResult) -> Vec<String> {
    let mut all = warnings(result, Consequence::Unknown);
    for unchecked in &result.not_checked {
        if unchecked.kind.consequence() == Consequence::Unknown {
            all.push(format!("netsplit has not checked {}.", unchecked.text));
        }
    }
    all
}

fn labelled(label: &str, sentences: Vec<String>, tone: Tone) -> Block {
    let mut table = Table::new("Warnings", ["", ""]).listed();
    for sentence in sentences {
        table.add([Text::from(label).tone(tone), Text::from(sentence).tone(tone)]);
    }
    Block::Table(table)
}

fn toned(sentence: &str, tone: Tone) -> Block {
    answer(Text::from(sentence).tone(tone), tone)
}

fn drill(drill: &Drill) -> Block {
    let (tone, mut words) = match drill.could_work {
        Some(true) => (Tone::Step, "A drill could work today.".to_owned()),
        Some(false) => (Tone::Bad, "A drill could not work today.".to_owned()),
        None => (Tone::Change, "It is unknown whether a drill could work today.".to_owned()),
    };
    if let (Some(standby), Some(primary), Some(bytes)) =
        (drill.standby_site, drill.primary_site, drill.behind_bytes)
    {
        words = format!("{words} Site {standby} is {bytes} bytes of WAL behind site {primary}.");
    }
    answer(words.into(), tone)
}

fn answer(sentence: Text, tone: Tone) -> Block {
    Block::Verdict(Verdict { word: String::new(), tone, sentence, also: Vec::new() })
}

fn not_checked(result: &PathsResult) -> Block {
    let mut table = Table::new("Not checked", ["", ""]).in_lines();
    let notes =
        result.not_checked.iter().filter(|unchecked| unchecked.kind.consequence() == Consequence::Note);
    for (index, unchecked) in notes.enumerate() {
        table.add([if index == 0 { "Not checked:" } else { "" }, &unchecked.text]);
    }
    Block::Table(table)
}

fn all_paths(result: &PathsResult) -> Block {
    let mut table = Table::new("All paths", ["path", "state", "needed for"]);
    for path in &result.paths {
        table.add([name(path), state(path), path.needed_for.clone()]);
    }
    Block::Table(table)
}

/// Returns the result in one line, for `netsplit doctor`.
pub fn in_a_line(result: &PathsResult) -> String {
    let all = result.paths.len();
    let mut parts = Vec::new();
    for (paths, word) in [(result.closed(), "closed"), (result.unknown(), "unknown")] {
        if let Some(first) = paths.first() {
            let lead = if paths.len() == 1 { ":" } else { ", such as" };
            parts.push(format!("{}{lead} {}", share(paths.len(), all, word), name(first)));
        }
    }
    if !parts.is_empty() {
        return parts.join("; ");
    }
    match result.consequence {
        Consequence::Note => {
            format!("all {all} paths are open; `netsplit paths` names what it has not checked")
        }
        Consequence::Unknown => {
            format!("netsplit could not see all that a failover needs, although all {all} paths are open")
        }
        Consequence::Harm | Consequence::Invalid => {
            format!("the cluster is not ready for a failover, although all {all} paths are open")
        }
    }
}

fn share(some: usize, all: usize, word: &str) -> String {
    format!("{some} of {all} paths {} {word}", if some == 1 { "is" } else { "are" })
}

fn name(path: &PathResult) -> String {
    format!("{} → {}:{}", path.from, path.to, path.port)
}

fn state(path: &PathResult) -> String {
    if path.cause == Some(Cause::ServerDown) {
        "down".to_owned()
    } else {
        path.state.word().replace('-', " ")
    }
}

fn distinct<T: PartialEq>(values: impl Iterator<Item = T>) -> Vec<T> {
    let mut all = Vec::new();
    for value in values {
        if !all.contains(&value) {
            all.push(value);
        }
    }
    all
}

/// Returns the matrix, with as much in each cell as the width allows.
fn matrix_within(result: &PathsResult, width: u16) -> Option<Block> {
    let sources = distinct(result.paths.iter().map(|path| &path.from));
    if sources.len() > MOST_MACHINES {
        return None;
    }
    let unlimited = Terminal { paint: Paint::Plain, width: u16::MAX };
    for has_ports in [true, false] {
        let matrix = Block::Table(matrix(result, &sources, has_ports));
        // A table needs a spare column on each side, or its cells wrap.
        if unlimited.block(&matrix, "").iter().all(|line| line.chars().count() + 2 <= width.into()) {
            return Some(matrix);
        }
    }
    None
}

fn matrix(result: &PathsResult, sources: &[&String], has_ports: bool) -> Table {
    let mut servers = distinct(result.paths.iter().map(|path| &path.to));
    servers.sort_by_key(|server| sources.iter().position(|source| source == server).unwrap_or(usize::MAX));
    let mut columns = vec!["from ╲ to".to_owned()];
    for &server in &servers {
        let is_primary = result.primary.as_ref() == Some(server);
        columns.push(if is_primary { format!("{server} (primary)") } else { server.clone() });
    }
    let mut table = Table::new("Who can reach whom", columns.iter().map(String::as_str));
    for &from in sources {
        let mut row = vec![from.clone()];
        for &to in &servers {
            let paths: Vec<_> =
                result.paths.iter().filter(|path| path.from == *from && path.to == *to).collect();
            row.push(cell(&paths, has_ports));
        }
        table.add(row);
    }
    table
}

fn cell(paths: &[&PathResult], has_ports: bool) -> String {
    let closed: Vec<_> = paths.iter().filter(|path| path.state.is_closed()).collect();
    let mark = match closed[..] {
        _ if paths.is_empty() => "–",
        [] if paths.iter().any(|path| path.state == PathState::Unknown) => "?",
        [] => "✓",
        _ if !has_ports => "✖",
        _ => {
            let ports: Vec<_> = closed.iter().map(|path| path.port.to_string()).collect();
            return match &distinct(closed.iter().map(|path| state(path)))[..] {
                [only] => format!("✖ {} {only}", ports.join(",")),
                _ => format!("✖ {}", ports.join(",")),
            };
        }
    };
    mark.to_owned()
}

/// Lists the paths. What several have in common stands once, below them.
fn findings(result: &PathsResult, paths: &[&PathResult], most: usize) -> Vec<Block> {
    let groups = most_important(result, paths, most);
    let mut table = Table::new("Findings", ["", ""]).listed();
    for row in groups.iter().flat_map(|group| rows_of(result, group)) {
        table.add(row);
    }
    let mut blocks = vec![Block::Table(table)];
    let left_out = paths.len() - groups.iter().map(Vec::len).sum::<usize>();
    if left_out > 0 {
        blocks.push(Block::Paragraph(Text::code("-v") + format!(" shows {left_out} more.")));
    }
    blocks
}

/// Chooses as many paths as there is `room` for, and groups those with the same observation and fix.
fn most_important<'p>(
    result: &PathsResult,
    paths: &[&'p PathResult],
    mut room: usize,
) -> Vec<Vec<&'p PathResult>> {
    let mut paths = paths.to_vec();
    paths.sort_by_key(|path| path.purpose);
    let is_alike = |one: &PathResult, other: &PathResult| (&one.seen, &one.fix) == (&other.seen, &other.fix);
    // The first path of each purpose comes before the second one of any. One unknown path stands for all with its reason.
    let mut shown: Vec<_> = paths
        .chunk_by(|one, next| one.purpose == next.purpose)
        .flat_map(|same| same.iter().enumerate())
        .collect();
    shown.sort_by_key(|(place, path)| (!result.hurts_now(path), *place));
    let mut groups: Vec<Vec<&PathResult>> = Vec::new();
    for (_, &path) in shown {
        match groups.iter_mut().find(|group| is_alike(group[0], path)) {
            Some(group) if path.state == PathState::Unknown => {
                group.push(path);
                continue;
            }
            _ if room == 0 => continue,
            Some(group) => group.push(path),
            None => groups.push(vec![path]),
        }
        room -= 1;
    }
    groups
}

fn rows_of(result: &PathsResult, alike: &[&PathResult]) -> Vec<[String; 2]> {
    let PathResult { seen, fix, state, .. } = alike[0];
    let reason =
        format!("{}. Fix: {}.", seen.as_deref().unwrap_or_default(), fix.as_deref().unwrap_or_default());
    if *state == PathState::Unknown {
        let more = if alike.len() > 1 { format!("(and {} more) ", alike.len() - 1) } else { String::new() };
        return vec![[name(alike[0]), more + &reason]];
    }
    let costs = alike.iter().map(|path| {
        let when = if result.hurts_now(path) { "NOW: " } else { "" };
        [name(path), format!("{when}{}", path.cost.as_deref().unwrap_or_default())]
    });
    let label = if alike.len() > 1 { "Seen on each" } else { "Seen" };
    costs.chain([[String::new(), format!("{label}: {reason}")]]).collect()
}

pub fn exposition(result: &PathsResult) -> Exposition {
    let cluster = || ("cluster", result.cluster.clone());
    let of_path = |path: &PathResult| -> Labels {
        vec![cluster(), ("from", path.from.clone()), ("to", path.to.clone()), ("port", path.port.to_string())]
    };
    let mut counts = BTreeMap::from(PathState::ALL.map(|state| (state.word(), 0)));
    for path in &result.paths {
        *counts.entry(path.state.word()).or_default() += 1;
    }
    let mut out = Exposition::default();
    out.gauge(
        "paths_ready",
        None,
        "1 if netsplit has seen all that a failover needs, and it is good. The exit code is then 0.",
        [(vec![cluster()], f64::from(result.consequence == Consequence::Note))],
    );
    out.gauge(
        "paths",
        None,
        "The connections that the cluster needs under any leader, by their state.",
        counts.into_iter().map(|(state, paths)| (vec![cluster(), ("state", state.to_owned())], count(paths))),
    );
    let known = result.paths.iter().filter(|path| path.state != PathState::Unknown);
    out.gauge(
        "path_open",
        None,
        "1 if a new connection works, and 0 if the path is closed. An unknown path has no sample.",
        known.map(|path| (of_path(path), f64::from(path.state == PathState::Open))),
    );
    let warnings = WarningKind::LABELS.map(|label| {
        let of_kind = result.warnings.iter().filter(|warning| warning.kind.label() == label);
        (vec![cluster(), ("kind", label.to_owned())], count(of_kind.count()))
    });
    out.gauge(
        "paths_warnings",
        None,
        "What would hinder a failover, and is no closed path, by its kind.",
        warnings,
    );
    out.gauge(
        "paths_could_take_over",
        None,
        "The standbys that could take over now. There is no sample without Patroni, or without a single primary.",
        result.could_take_over.iter().map(|able| (vec![cluster()], count(able.len()))),
    );
    out
}
