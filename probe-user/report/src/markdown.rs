//! `report.md`.

use std::fmt::Write;

use super::{
    figures, left_behind,
    table::plain,
    terminal::{verdict_sentence, verdict_word},
    timeline::{rows, signed, timeline, warning},
};
use crate::html::host_in_words;
use netsplit_judge::{
    scenario::ExpectationVerdict,
    verdict::{RunResult, deviations, proof},
};
use netsplit_model::{cluster::Timings, events::Environment};

/// Returns the report in Markdown.
pub(super) fn markdown(result: &RunResult) -> String {
    let mut out = String::new();
    let mut say = |text: &str| {
        // Writing to a string cannot fail.
        let _ = writeln!(out, "{text}");
    };
    let (word, _) = verdict_word(result.verdict);
    say(&format!("# {}: {word}\n", plain(&result.scenario)));
    say(&format!("{}\n", plain(&result.title)));
    say(&figures::in_markdown(&figures::of_run(&result.figures, Default::default())));
    say(&format!("\n**{}**\n", plain(&verdict_sentence(result))));
    for line in left_behind::lines(result) {
        say(&format!("**{}**\n", plain(&line)));
    }
    if let Some(started) = result.started {
        say(&format!("Run `{}`, begun {started:.0}.\n", result.id));
    }
    if let Some(description) = &result.description {
        say(&format!("{description}\n"));
    }
    if let Some(document) = &result.document {
        say(&format!("The procedure says: *{}*\n", plain(document)));
    }
    for sentence in deviations(result) {
        say(&format!("{}\n", plain(&sentence)));
    }
    if let Some((head, rest)) = warning(result).split_first() {
        say(&format!("> **⚠ {head}**\n>"));
        for line in rest {
            say(&format!("> {line}  "));
        }
        say("");
    }
    say("## Expectations\n");
    say("| | Expected | Observed | At |\n|---|---|---|---:|");
    for one in &result.expectations {
        let symbol = match one.verdict {
            ExpectationVerdict::Pass => "✓",
            ExpectationVerdict::Fail => "✗",
            ExpectationVerdict::Error => "?",
        };
        let at = one.at_s.map(|at_s| format!("{} s", signed(at_s))).unwrap_or_default();
        say(&format!("| {symbol} | {} | {} | {at} |", plain(&one.expected), plain(&one.observed)));
    }
    say("\n## Timeline\n");
    say("| Seconds | | Subject | What happened |\n|---:|---|---|---|");
    for line in timeline(result) {
        let symbol = line.tone.symbol();
        say(&format!(
            "| {} | {symbol} | {} | {} |",
            signed(line.at_s),
            plain(&line.subject),
            plain(&line.text)
        ));
    }
    say("\n## Numbers\n\n| | |\n|---|---:|");
    for (name, value) in rows(result) {
        say(&format!("| {name} | {value} |"));
    }
    say(
        "\n## Cuts\n\n| Node | Rule | Hook | Packets | Bytes | First hit | Last hit |\n|---|---|---|---:|---:|---:|---:|",
    );
    for cut in &result.cuts {
        let at = |at_s: Option<f64>| at_s.map_or("–".to_owned(), |at_s| format!("{} s", signed(at_s)));
        say(&format!(
            "| {} | {} | {} | {} | {} | {} | {} |",
            plain(&cut.node),
            plain(&cut.rule),
            plain(&cut.hook),
            cut.packets,
            cut.bytes,
            at(cut.first_hit_s),
            at(cut.last_hit_s)
        ));
    }
    if proof::rows(result).next().is_some() {
        say("\n## Proof\n\n| | Edge | Rule | Why |\n|---|---|---|---|");
    }
    for (rule, edge) in proof::rows(result) {
        let (ends, why) = (plain(&edge.to_string()), plain(&edge.why));
        say(&format!("| {} | {ends} | {} | {why} |", edge.verdict, plain(rule)));
    }
    if !result.troubles.is_empty() {
        say("\n## Problems of the observers\n");
        for trouble in &result.troubles {
            say(&format!("- {}", plain(trouble)));
        }
    }
    if let Some(environment) = &result.environment {
        say(&format!("\n## Environment\n\n{}", in_markdown(environment)));
    }
    out
}

/// Returns the environment as a table without its last line break.
pub(super) fn in_markdown(environment: &Environment) -> String {
    let Timings { ttl, loop_wait, retry_timeout } = environment.timings;
    let timings = format!("ttl {ttl} s, loop_wait {loop_wait} s, retry_timeout {retry_timeout} s");
    let lab = environment.lab.as_ref().map(|lab| {
        let local = format!("{:?}", lab.local).to_lowercase();
        ("lab", format!("local connection by {local}, {} etcd", lab.etcd_members))
    });
    let versions = environment.versions.iter().map(|(program, version)| (program.as_str(), version.clone()));
    let rows = [("kernel", environment.kernel.clone())].into_iter().chain(versions);
    let hosts = environment.hosts.iter().map(|(host, seen)| (host.as_str(), host_in_words(seen)));
    let store = Some(("store", environment.store.clone())).filter(|(_, store)| !store.is_empty());
    let rows = rows.chain([("timings", timings)]).chain(store).chain(hosts).chain(lab);
    let rows: Vec<_> =
        rows.map(|(name, value)| format!("\n| {} | {} |", plain(name), plain(&value))).collect();
    format!("| | |\n|---|---|{}", rows.concat())
}
