//! `netsplit status`.

use std::{fmt::Write, time::Duration};

use clap::ValueEnum;
use comfy_table::Table;
use jiff::Timestamp;
use miette::IntoDiagnostic;
use schemars::JsonSchema;
use serde::Serialize;

use super::{
    ExitCode,
    exit::outcome,
    hidden::{addresses_of, hidden_sentences, is_machine_of, places_of},
    output::{print, print_json, say, width},
    revert::about_other_hosts,
    sandbox::say_unreachable_servers,
};
use crate::{
    agents::{ask_hosts, cuts_on, is_in},
    words::listed,
};
use netsplit_base::{clock::BootInstant, consequence::Consequence, shell};
use netsplit_check::verdict::proof::Proven;
use netsplit_protocol::{
    agent::{OtherHosts, PutBack, Refused, Request, TO_THE_END},
    cut::{CutPlace, CutStatus, HookStatus, RuleStatus, mark_hidden},
    events::{LeftBehind, Payload},
    traffic::{CutTraffic, RuleTraffic},
};
use netsplit_report::{TrafficTable, prometheus::Dialect, status::exposition, table::ruled};
use netsplit_spec::{
    cluster::{Inventory, Target},
    document::counted,
    proof::EdgeVerdict,
};

/// Show the cuts in force, with their counters and the time left.
///
/// One line for each rule: what enforces it, how many packets it hit and when, whether probes confirmed it, and when the kernel
/// ends it. Prints nothing on stdout if no cut is in force. Also names the servers that a run has stopped, the cluster that it has put
/// into maintenance mode, and the run if its netsplit command is gone. Also says if other hosts on the same kernel, such as containers, have cuts that
/// it does not list.
///
/// A rule is hidden if other cuts decide all its packets first. The exit code is 3 if a host does not answer, or if a cut cannot be read.
///
/// With `-v`, also lists who was hit: the packets of each peer and port, the busiest first.
///
/// In a sandbox, it also names each server that the other nodes do not reach.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  netsplit status
  netsplit status --on ssh:db1,ssh:db2,ssh:db3
  netsplit status --cluster inventory.toml
  netsplit status -v
  netsplit status --format json")]
pub(super) struct Args {
    /// The hosts: `local`, `ssh:[USER@]HOST[:PORT]` or `pod:[NAMESPACE/]NAME`. With `netns:NAME` or `container:NAME`, only the cuts there are shown
    #[arg(long, value_name = "TARGET", value_delimiter = ',', default_value = "local")]
    on: Vec<Target>,
    #[command(flatten)]
    cluster: super::cluster::HostArgs,
    /// How to print it
    #[arg(long, value_enum, default_value_t)]
    format: Format,
}

/// How the cuts are printed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
enum Format {
    /// For people.
    #[default]
    Table,
    /// For programs; stable, and versioned by its `schema`.
    Json,
    /// For Prometheus, when it scrapes.
    #[value(name = "openmetrics")]
    OpenMetrics,
    /// For Prometheus, through a push gateway or a textfile collector.
    Prometheus,
}

/// The version of the JSON format.
const SCHEMA: &str = "netsplit/status/1";

/// What `status --format json` prints.
#[derive(JsonSchema, Serialize)]
pub(super) struct Status<'a> {
    /// The version of this format.
    schema: &'static str,
    /// The time of this output on the boot clock, in nanoseconds. The deadlines and hits in `cuts` use the same clock.
    now: BootInstant,
    /// Every cut on every node, including cuts whose lease has ended.
    cuts: &'a [CutStatus],
    /// Whether hosts that were not asked, such as containers, have cuts on the same kernels that `cuts` does not list, or may have some.
    other_hosts_may_have_cuts: bool,
    /// What runs have left behind whose agent was killed, or whose controller is gone. Missing if there is nothing.
    #[serde(default, skip_serializing_if = "<[_]>::is_empty")]
    left_behind: &'a [LeftBehind],
    /// Whom each rule has hit on each node. Missing if no rule has hit a packet.
    #[serde(default, skip_serializing_if = "<[_]>::is_empty")]
    traffic: &'a [RuleTraffic],
}

/// What one host has answered.
struct HostCuts {
    places: Vec<CutPlace>,
    traffic: CutTraffic,
    left: PutBack,
    others: Result<OtherHosts, Refused>,
    /// Whether it may have further cuts, which it cannot read.
    is_incomplete: bool,
}

pub(super) fn run(args: &Args, verbose: bool) -> miette::Result<ExitCode> {
    let on = args.cluster.or(&args.on)?;
    let lists_traffic = args.format == Format::Json || args.format == Format::Table && verbose;
    let (mut answers, failed) = ask_hosts(&on, |agent, places| {
        let cuts = cuts_on(agent, places)?;
        // Places are parts of this machine, and what killed runs have left behind is asked of the whole machine.
        let left = match places {
            [] => agent.call::<PutBack>(Request::LeftBehind { undo: false }, TO_THE_END)?,
            _ => PutBack::default(),
        };
        let traffic = if lists_traffic && !cuts.is_empty() {
            agent.call(Request::Traffic, TO_THE_END)?
        } else {
            CutTraffic::default()
        };
        let cuts = places_of(cuts, None, |target| addresses_of(agent, target));
        let others: Result<OtherHosts, Refused> =
            agent.call(Request::OtherHosts(places.to_vec()), TO_THE_END);
        let is_incomplete = others.as_ref().is_ok_and(|seen| seen.has_unreadable_cuts);
        Ok(HostCuts { places: cuts, traffic, left, others, is_incomplete })
    });
    if answers.is_empty() {
        return outcome(failed);
    }
    let others = about_other_hosts(answers.iter().map(|(host, seen)| (host, &seen.others)));
    for message in &others {
        say(message);
    }
    let (mut cuts, mut left_behind, mut traffic) = (Vec::new(), Vec::new(), CutTraffic::default());
    let cluster = args.cluster.inventory()?;
    let is_incomplete = answers.iter().any(|(_, seen)| seen.is_incomplete);
    let mut has_unlisted = !others.is_empty() || is_incomplete;
    mark_hidden_across(&mut answers, cluster.as_ref());
    for (host, HostCuts { places, traffic: of_host, left, .. }) in answers {
        let mut listed: Vec<_> = places.into_iter().flat_map(|place| place.cuts).collect();
        if let Some(cluster) = &cluster {
            let all = listed.len();
            listed.retain(is_of_cluster(cluster, &host));
            if listed.len() < all {
                say(&format!(
                    "{host} also has cuts outside this cluster; `netsplit status --on {}` lists them",
                    shell::word(host.to_string())
                ));
                has_unlisted = true;
            }
        }
        traffic.append(of_listed(of_host, &listed));
        cuts.extend(listed);
        for change in left.failed.iter().map(ToString::to_string).chain(left.done) {
            say(&change);
        }
        left_behind.extend(left.failed);
    }
    let (now, traffic) = (BootInstant::now(), traffic.into_rules());
    let none = if has_unlisted { "netsplit lists no cut" } else { "no cut is in force" };
    let there = if failed.is_empty() { "" } else { " on the hosts that answered" };
    let numbers = |dialect| exposition(&cuts, now, Timestamp::now()).text(dialect).into_diagnostic();
    match args.format {
        Format::Json => {
            let other_hosts_may_have_cuts = !others.is_empty();
            print_json(&Status {
                schema: SCHEMA,
                now,
                cuts: &cuts,
                other_hosts_may_have_cuts,
                left_behind: &left_behind,
                traffic: &traffic,
            })?;
        }
        Format::OpenMetrics => print(&numbers(Dialect::OpenMetrics)?)?,
        Format::Prometheus => print(&numbers(Dialect::Prometheus)?)?,
        Format::Table if cuts.is_empty() => say(&format!("{none}{there}")),
        Format::Table => {
            print(&format!(
                "{}\n{}{}",
                rules(&cuts, now, width()),
                leaks(&cuts),
                who_was_hit(&traffic, width())
            ))?;
        }
    }
    say_unreachable_servers()?;
    outcome(failed)?;
    Ok(ExitCode::of_findings(is_incomplete.then_some(Consequence::Unknown)))
}

/// Marks the rules that cuts on their senders hide. The senders can be other hosts.
fn mark_hidden_across(answers: &mut [(Target, HostCuts)], cluster: Option<&Inventory>) {
    let mut places = Vec::new();
    for (_, seen) in answers.iter() {
        places.extend(seen.places.iter().cloned());
    }
    for place in &mut places {
        let target = &place.cuts[0].target;
        place.is_of_cluster = cluster.is_some_and(|cluster| is_machine_of(cluster, target));
    }
    mark_hidden(&mut places);
    for (place, marked) in answers.iter_mut().flat_map(|(_, seen)| &mut seen.places).zip(places) {
        *place = marked;
    }
}

/// Keeps the tables of the listed cuts, and names their nodes as the list does. A cut calls the place of its `apply` `local`.
fn of_listed(mut traffic: CutTraffic, cuts: &[CutStatus]) -> CutTraffic {
    traffic.rules.retain_mut(|table| {
        let is_local = table.node == Target::Local.to_string();
        let part =
            cuts.iter().find(|cut| cut.id.to_string() == table.cut && (is_local || cut.node == table.node));
        let Some(part) = part else { return false };
        table.node.clone_from(&part.node);
        true
    });
    traffic
}

fn who_was_hit(traffic: &[RuleTraffic], width: u16) -> String {
    if traffic.is_empty() {
        return String::new();
    }
    format!("\n{}\n", TrafficTable::of(traffic, str::to_owned).in_lines(width).join("\n"))
}

/// Returns a function that says whether a cut of this host is on a machine of the cluster, or on one of its clients.
fn is_of_cluster(cluster: &Inventory, host: &Target) -> impl Fn(&CutStatus) -> bool {
    let mut places: Vec<_> = cluster.hosts().into_iter().map(|it| it.target).collect();
    places.push(cluster.observed_from().clone());
    places.retain(Target::is_here);
    move |cut| {
        if host.is_here() {
            is_in(&places)(cut) || cluster.name_in_lab(&cut.target).is_some_and(|name| !name.contains('-'))
        } else {
            !matches!(cut.target, Target::Netns(_) | Target::Container(_))
        }
    }
}

/// Returns a table with one row for each rule.
fn rules(cuts: &[CutStatus], now: BootInstant, width: u16) -> Table {
    let mut rows = Vec::new();
    for cut in cuts {
        let left =
            if cut.expired { "ended by its time limit".to_owned() } else { seconds(cut.deadline.since(now)) };
        for rule in &cut.rules {
            let words = [rule.rule.to_string(), enforced_by(cut, rule)].join("\n");
            let worst =
                cut.hooks.iter().filter(|hook| hook.enforces(rule)).filter_map(HookStatus::lapse).min();
            let state = worst.iter().map(|lapse| lapse.word().to_uppercase()).collect();
            let hits = [state, hidden(rule), hits(rule, now), proof(cut, rule)].concat().join("\n");
            rows.push([cut.id.to_string(), cut.node.clone(), words, hits, left.clone()]);
        }
    }
    ruled(["cut", "node", "rule", "hits", "time left"], rows, width)
}

/// Names the cuts that hide a rule.
fn hidden(rule: &RuleStatus) -> Vec<String> {
    if rule.hidden_by.is_empty() {
        return Vec::new();
    }
    vec![format!("HIDDEN by {}", listed(&rule.hidden_by, ", "))]
}

/// Describes how many packets a rule hit, and when.
fn hits(rule: &RuleStatus, now: BootInstant) -> Vec<String> {
    if rule.packets == 0 {
        return vec!["none".to_owned()];
    }
    let ago = |moment: Option<BootInstant>| {
        moment.map_or_else(|| "unknown".to_owned(), |moment| seconds(now.since(moment)) + " ago")
    };
    vec![
        counted(rule.packets, "packet"),
        format!("{} bytes", rule.bytes),
        format!("first {}", ago(rule.first)),
        format!("last {}", ago(rule.last)),
    ]
}

/// Counts a rule's edges by their verdict, the worst first.
fn proof(cut: &CutStatus, rule: &RuleStatus) -> Vec<String> {
    let verdicts = [EdgeVerdict::Leaked, EdgeVerdict::Confirmed, EdgeVerdict::NoTraffic];
    let counted = verdicts.map(|verdict| {
        let of =
            cut.edges.iter().filter(|edge| edge.rule == rule.rule.origin && edge.verdict == verdict).count();
        let is_unproven = verdict == EdgeVerdict::NoTraffic && rule.packets > 0;
        (of > 0).then(|| {
            if is_unproven { format!("{of} {}", Proven::Unproven) } else { format!("{of} {verdict}") }
        })
    });
    counted.into_iter().flatten().collect()
}

/// Lists the edges that leak, each with the reason, the hidden rules, and the open interfaces. It is printed in addition to the table.
fn leaks(cuts: &[CutStatus]) -> String {
    let mut text = String::new();
    for cut in cuts {
        for edge in cut.edges.iter().filter(|edge| edge.verdict == EdgeVerdict::Leaked) {
            // Writing to a string cannot fail.
            let _ = writeln!(text, "{} {edge} {}: {}", cut.id, edge.verdict, edge.why);
        }
        for sentence in hidden_sentences(cut) {
            let _ = writeln!(text, "{} {}: {sentence}", cut.id, cut.node);
        }
        // An edge that leaks has named the broken part.
        let has_leak = cut.edges.iter().any(|edge| edge.verdict == EdgeVerdict::Leaked);
        for place in cut.unenforced().iter().filter(|place| place.open || !has_leak) {
            let _ = writeln!(text, "{} {}: {}; {}", cut.id, cut.node, place.in_words(), place.fix());
        }
    }
    text
}

/// Returns the hooks that enforce a rule: those of its backend.
fn enforced_by(cut: &CutStatus, rule: &RuleStatus) -> String {
    let hooks = cut.hooks.iter().filter(|hook| hook.enforces(rule));
    listed(hooks.map(|hook| format!("{}by {hook}", if hook.is_open() { "not " } else { "" })), "\n")
}

fn seconds(span: Duration) -> String {
    format!("{:.1} s", span.as_secs_f64())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::schema::tests::assert_fits;

    #[test]
    fn the_table_for_people() {
        let drawn =
            |width| rules(&[CutStatus::sample()], BootInstant { ns: 100_000_000_000 }, width).to_string();
        insta::assert_snapshot!([120, 60].map(drawn).join("\n"));
    }

    #[test]
    fn the_json_fits_its_schema() {
        let now = BootInstant { ns: 100_000_000_000 };
        let cuts = &[CutStatus::sample()];
        let left_behind = &[LeftBehind::in_maintenance("maintenance mode is on".to_owned(), "main")];
        assert_fits(
            "status",
            &Status {
                schema: SCHEMA,
                now,
                cuts,
                other_hosts_may_have_cuts: true,
                left_behind,
                traffic: &[RuleTraffic::default()],
            },
        );
    }
}
