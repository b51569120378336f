//! The result of `netsplit paths`, for a terminal and for Prometheus.

use std::collections::BTreeMap;

use crate::{
    Paint, Tone,
    exposition::count,
    prometheus::{Exposition, Labels},
    table::columns,
};
use netsplit_paths::{Cause, PathResult, PathState, PathsResult, WarningKind, takeover_in_words};

/// The most rows of the matrix. A larger cluster gets only the list.
const MOST_MACHINES: usize = 14;

/// The most findings of each kind on the first screen.
const MOST_FINDINGS: usize = 6;

/// With `is_whole`, the text lists every path.
pub fn terminal(result: &PathsResult, is_whole: bool, width: u16, paint: Paint) -> String {
    let mut parts = Vec::new();
    if !result.warnings.is_empty() {
        let rows = result.warnings.iter().map(|warning| ["Warning:", &warning.text]);
        parts.push(paint.tone(&columns(rows, width), Tone::Bad));
    }
    let (closed, unknown, all) = (result.closed(), result.unknown(), result.paths.len());
    for (paths, word, tone) in [(&closed, "closed", Tone::Bad), (&unknown, "unknown", Tone::Change)] {
        if !paths.is_empty() {
            let heading = paint.tone(&format!("{}.", share(paths.len(), all, word)), tone);
            parts.push(format!("{heading}\n{}", findings(result, paths, is_whole, width)));
        }
    }
    if closed.is_empty() && unknown.is_empty() {
        parts.push(paint.tone(&format!("All {all} paths are open."), Tone::Good));
    }
    if let Some(able) = &result.could_take_over {
        parts.push(columns([[takeover_in_words(able)]], width));
    }
    parts.extend(matrix(result, width));
    if is_whole {
        let row = |path: &PathResult| [name(path), state(path), path.needed_for.clone()];
        parts.push(columns(result.paths.iter().map(row), width));
    }
    if !result.not_checked.is_empty() {
        parts.push(columns([["Not checked:", &result.not_checked.join("\n")]], width));
    }
    parts.join("\n\n") + "\n"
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
    if parts.is_empty() { format!("all {all} paths are open") } else { parts.join("; ") }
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
fn matrix(result: &PathsResult, width: u16) -> Option<String> {
    let sources = distinct(result.paths.iter().map(|path| &path.from));
    let mut servers = distinct(result.paths.iter().map(|path| &path.to));
    servers.sort_by_key(|server| sources.iter().position(|source| source == server).unwrap_or(usize::MAX));
    if sources.len() > MOST_MACHINES {
        return None;
    }
    let draw = |has_ports: bool| {
        let heading = |server: &&String| {
            if result.primary.as_ref() == Some(*server) {
                format!("{server} (primary)")
            } else {
                (*server).clone()
            }
        };
        let mut rows: Vec<Vec<String>> =
            vec![["from ╲ to".to_owned()].into_iter().chain(servers.iter().map(heading)).collect()];
        for from in &sources {
            let cells = servers.iter().map(|to| {
                let paths: Vec<_> =
                    result.paths.iter().filter(|path| path.from == **from && path.to == **to).collect();
                cell(&paths, has_ports)
            });
            rows.push([(*from).clone()].into_iter().chain(cells).collect());
        }
        columns(rows, u16::MAX)
    };
    [true, false]
        .into_iter()
        .map(draw)
        .find(|text| text.lines().all(|line| line.chars().count() <= width.into()))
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
fn findings(result: &PathsResult, paths: &[&PathResult], is_whole: bool, width: u16) -> String {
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
    let mut room = if is_whole { usize::MAX } else { MOST_FINDINGS };
    for (_, path) in shown {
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
    let left_out = paths.len() - groups.iter().map(Vec::len).sum::<usize>();
    let rows = groups.iter().flat_map(|group| rows_of(result, group));
    let mut lines: Vec<_> =
        columns(rows, width.saturating_sub(2)).lines().map(|line| format!("  {line}")).collect();
    if left_out > 0 {
        lines.push(format!("  `-v` shows {left_out} more."));
    }
    lines.join("\n")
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
    let warnings = WarningKind::WORDS.map(|(kind, word)| {
        let of_kind = result.warnings.iter().filter(|warning| warning.kind == kind);
        (vec![cluster(), ("kind", word.to_owned())], count(of_kind.count()))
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::prometheus::tests::assert_exposition;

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
        PathsResult {
            schema: "",
            cluster: "a \"b\"".to_owned(),
            primary: Some("db1".to_owned()),
            paths: pairs.filter(|(from, to)| from != to).map(path).collect(),
            could_take_over: None,
            warnings: Vec::new(),
            not_checked: vec!["the hosts of your applications".to_owned()],
        }
    }

    #[test]
    fn each_format_has_the_closed_and_the_unknown_paths() {
        let mut result = result(3, |from, to| match (from, to) {
            (2, 3) => PathState::TimedOut,
            (3, _) => PathState::Unknown,
            _ => PathState::Open,
        });
        result.could_take_over = Some(vec!["db3".to_owned()]);
        result.warnings =
            vec![netsplit_paths::Warning::new(WarningKind::Lag, "db2 does not stream.".to_owned())];
        let formats = [
            terminal(&result, false, 80, Paint::Plain),
            in_a_line(&result),
            assert_exposition(|| exposition(&result)),
        ];
        insta::assert_snapshot!(formats.join("\n"));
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
            assert!(
                text.lines().count() <= 25 && text.lines().all(|line| line.chars().count() <= 80),
                "{text}"
            );
            assert_eq!(
                terminal(&result, true, 80, Paint::Plain).matches("cannot stream").count(),
                result.paths.len()
            );
        }
    }
}
