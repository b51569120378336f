//! `netsplit explain`.

mod picture;
mod sites;

use std::collections::{BTreeMap, VecDeque};

use miette::{Diagnostic, GraphicalReportHandler, GraphicalTheme, NamedSource, SourceSpan};
use picture::picture;
use schemars::JsonSchema;
use serde::Serialize;
use sites::BySite;

use super::{
    ExitCode,
    output::{Format, print, print_json, say, width},
    planned::{PolicyArgs, in_force, plan_table},
};
use crate::{
    agents::{Asker, check_whereabouts, this_machine},
    words::listed,
};
use netsplit_base::{consequence::Consequence, errors::in_a_line, shell};
use netsplit_protocol::{
    agent::{Request, TO_THE_END},
    cut::{BackendChoice, CutStatus},
    explain::{
        Checkpoint, Decision, Outcome, Party, ReachTable, checkpoints, parties, reach_after_cuts,
        reach_tables,
    },
};
use netsplit_spec::{
    cluster::{Inventory, Target},
    document::{QuotedText, TextPosition},
    packet::{self, Packet},
    policy::{self, NodePlan, Plan, Policy},
};

/// Say what a policy would do, and touch nothing.
///
/// Prints the plan, and which node reaches which: with the cuts in force on this machine, and with this policy as well. With
/// --packet, shows what happens to a packet: loads the eBPF programs with the plan's rules into a private network namespace, and
/// runs them on the packet.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  netsplit explain policies/topologies/bridge.toml
  netsplit explain policies/cuts/primary-5432-reset.toml --packet 'tcp 10.88.0.12:40000 > 10.88.0.11:5432 syn'
  netsplit explain --ports 5432 --action drop --packet 'tcp 127.0.0.1:40000 > 127.0.0.1:5432 ack'

A packet: PROTOCOL SOURCE > DESTINATION, then any of these, in any order:
  flags (syn, syn,ack, fin, rst, …) · ICMP's type · len BYTES · frag first|later · vlan ID · lo · dev NAME · in|out")]
pub(super) struct Args {
    #[command(flatten)]
    policy: PolicyArgs,
    /// Show what happens to this packet; can be repeated
    #[arg(long, value_name = "PACKET")]
    packet: Vec<String>,
    /// The node that handles the packets; if not given, the nodes with their addresses
    #[arg(long, value_name = "NAME", requires = "packet")]
    node: Option<String>,
    /// The backend that would enforce it
    #[arg(long, value_enum, default_value_t)]
    backend: BackendChoice,
    /// How to print the answer
    #[arg(long, value_enum, default_value_t)]
    format: Format,
}

/// What `explain --format json` prints: `plan` and `reach`, or `packets`.
#[derive(JsonSchema, Serialize)]
pub(super) struct Explained<'a> {
    /// The version of this format.
    schema: &'static str,
    /// The policy's description.
    description: &'a str,
    /// The rules of each node, with every role and every peer's name resolved.
    #[serde(skip_serializing_if = "Option::is_none")]
    plan: Option<&'a [NodePlan]>,
    /// Which host reaches which, before and after the policy is applied.
    #[serde(skip_serializing_if = "Option::is_none")]
    reach: Option<Vec<ReachTable>>,
    /// What this policy alone does to the packets between the sites, such as `ok` or `drop`: by the sending site, then by the receiving one.
    /// Missing without sites.
    #[serde(skip_serializing_if = "Option::is_none")]
    sites: Option<BySite>,
    /// The packets that `--packet` names, and what happens to each.
    #[serde(skip_serializing_if = "Option::is_none")]
    packets: Option<&'a [PacketTrace]>,
}

/// A packet, and what happened to it at each node on its way.
#[derive(JsonSchema, Serialize)]
struct PacketTrace {
    /// The packet in words.
    packet: String,
    /// What happened to the packet at each node on its way, in order. The list ends where the packet was dropped or answered.
    decisions: Vec<Decision>,
}

impl<'a> Explained<'a> {
    fn new(plan: &'a Plan) -> Self {
        Self {
            schema: "netsplit/explain/1",
            description: &plan.description,
            plan: None,
            reach: None,
            sites: None,
            packets: None,
        }
    }
}

pub(super) fn run(args: &Args) -> miette::Result<ExitCode> {
    // Report an invalid packet before asking the cluster for its roles.
    let packets = args.packet.iter().map(|text| packet::parse(text)).collect::<Result<Vec<_>, _>>()?;
    let policy = args.policy.policy()?;
    let cluster = args.policy.inventory(&policy)?;
    let (plan, roles) = args.policy.plan(&policy, cluster.as_ref(), Asker::for_a_preview())?;
    if packets.is_empty() {
        let by_site = cluster
            .as_ref()
            .filter(|cluster| !cluster.sites.is_empty())
            .map(|cluster| BySite::of(&plan, cluster, &roles));
        let parties = parties(&roles.without_further_addresses(&plan, cluster.as_ref()), cluster.as_ref());
        explain_reach(args, &plan, &parties, by_site.transpose().map_err(miette::Report::from_err)?)?;
    } else {
        explain_packets(args, &policy, &plan, cluster.as_ref(), &packets)?;
    }
    // The cluster can be on other machines, because this command changes nothing.
    if let Err(misplaced) = check_whereabouts(cluster.iter().flat_map(Inventory::machines)) {
        say(&format!("{misplaced}: `netsplit apply` refuses to cut it from here"));
    }
    let mut findings = Vec::new();
    // A node that is not on this machine at all has been named above.
    for (host, why) in roles.hosts_with_unknown_addresses().filter(|(host, _)| !host.is_here()) {
        say(&format!("the further addresses of {host} are unknown, and are left out: {why}"));
        findings.push(consequence_of_unknown_addresses(&packets, cluster.as_ref()));
    }
    Ok(ExitCode::of_findings(findings))
}

/// The picture has only the addresses in the inventory. But a packet with another address can belong to a host that gave no answer.
fn consequence_of_unknown_addresses(packets: &[Packet], cluster: Option<&Inventory>) -> Consequence {
    let machines = cluster.map_or_default(Inventory::machines);
    let known: Vec<_> = machines.iter().flat_map(|machine| machine.addresses()).collect();
    let mut addresses = packets.iter().flat_map(|packet| [packet.source, packet.destination]);
    if addresses.all(|address| address.is_loopback() || known.contains(&address)) {
        Consequence::Note
    } else {
        Consequence::Unknown
    }
}

fn explain_reach(args: &Args, plan: &Plan, parties: &[Party], by_site: Option<BySite>) -> miette::Result<()> {
    let is_here = parties.iter().filter_map(|party| party.target.as_ref()).any(Target::is_here);
    let cuts: Result<Vec<CutStatus>, _> =
        if is_here { this_machine().call(Request::Status, TO_THE_END) } else { Ok(Vec::new()) };
    print_reach(args, plan, parties, cuts.as_deref().unwrap_or_default(), by_site)?;
    // Print this below the plan, where the operator sees it.
    if let Err(error) = cuts {
        say(&format!("the cuts in force cannot be read, and are left out: {}", in_a_line(&error)));
    }
    // This command touches no other host.
    let others = parties.iter().filter_map(|party| party.target.as_ref()).filter(|target| !target.is_here());
    let others = listed(others, ",");
    if !others.is_empty() {
        say(&format!(
            "cuts in force on other hosts are left out: `netsplit status --on {}` lists them",
            shell::word(others)
        ));
    }
    Ok(())
}

fn print_reach(
    args: &Args,
    plan: &Plan,
    parties: &[Party],
    cuts: &[CutStatus],
    by_site: Option<BySite>,
) -> miette::Result<()> {
    let reached = reach_after_cuts(plan, parties, &in_force(cuts)).map_err(miette::Report::from_err)?;
    if args.format == Format::Json {
        return print_json(&Explained {
            plan: Some(&plan.nodes),
            reach: Some(reach_tables(&reached, parties)),
            sites: by_site,
            ..Explained::new(plan)
        });
    }
    let by_site = by_site.map_or_default(|table| format!("\n{}\n", table.in_words(width())));
    print(&format!(
        "{}\n\n{}\n\n{}\n{by_site}",
        plan.description,
        plan_table(plan, width()),
        picture(&reached, parties, width())
    ))
}

fn explain_packets(
    args: &Args,
    policy: &Policy,
    plan: &Plan,
    cluster: Option<&Inventory>,
    packets: &[Packet],
) -> miette::Result<()> {
    let mut routes = Vec::new();
    for packet in packets {
        let checkpoints =
            checkpoints(plan, cluster, packet, args.node.as_deref()).map_err(miette::Report::from_err)?;
        routes.push(Route { packet, checkpoints });
    }
    let mut answers = ask_nodes(args, plan, &routes)?;
    let traces: Vec<_> = routes.iter().map(|route| route.trace(&mut answers)).collect();
    if args.format == Format::Json {
        return print_json(&Explained { packets: Some(&traces), ..Explained::new(plan) });
    }
    let text = args.policy.text();
    let texts: Vec<_> = traces.iter().map(|trace| in_words(trace, policy, text.as_ref())).collect();
    print(&(texts.join("\n\n") + "\n"))
}

/// A packet, and the places where it is checked, in order.
struct Route<'a> {
    packet: &'a Packet,
    checkpoints: Vec<Checkpoint<'a>>,
}

/// The decisions of each node, by its name. They are in the order of the routes and their checkpoints.
type Answers<'a> = BTreeMap<&'a str, VecDeque<Decision>>;

impl Route<'_> {
    /// Returns the packet once for each checkpoint on this node, with its direction there.
    fn packets_at(&self, node: &NodePlan) -> Vec<Packet> {
        let here = self.checkpoints.iter().filter(|checkpoint| checkpoint.node.node == node.node);
        here.map(|checkpoint| Packet { way: Some(checkpoint.way), ..self.packet.clone() }).collect()
    }

    /// Takes all decisions about this packet out of the answers, and returns those that it meets.
    fn trace(&self, answers: &mut Answers<'_>) -> PacketTrace {
        let mut decisions = Vec::new();
        for checkpoint in &self.checkpoints {
            decisions.extend(answers.get_mut(checkpoint.node.node.as_str()).and_then(VecDeque::pop_front));
        }
        // If a packet does not leave one node, it does not arrive at the next.
        if let Some(last) = decisions.iter().position(|decision| decision.outcome != Outcome::Passes) {
            decisions.truncate(last + 1);
        }
        PacketTrace { packet: self.packet.to_string(), decisions }
    }
}

/// Runs the programs of each node on the packets that pass it. Each node's programs are loaded only once, for all packets.
fn ask_nodes<'p>(args: &Args, plan: &'p Plan, routes: &[Route<'_>]) -> miette::Result<Answers<'p>> {
    let mut answers = Answers::new();
    for node in &plan.nodes {
        let packets: Vec<Packet> = routes.iter().flat_map(|route| route.packets_at(node)).collect();
        if packets.is_empty() {
            continue;
        }
        let request = Request::Decide { node: node.clone(), packets, choice: args.backend };
        let decisions: Vec<Decision> =
            this_machine().call(request, TO_THE_END).map_err(|error| args.policy.refused(error))?;
        answers.insert(&node.node, decisions.into());
    }
    Ok(answers)
}

#[derive(Debug, thiserror::Error, Diagnostic)]
#[error("{title}")]
#[diagnostic(severity(Advice))]
struct DecidingPart {
    title: String,
    #[source_code]
    text: NamedSource<QuotedText>,
    #[label("decides")]
    span: SourceSpan,
}

/// Describes the packet and its path, without a newline at the end. `file` is the policy's name and text, if it is a file.
fn in_words(asked: &PacketTrace, policy: &Policy, file: Option<&(String, String)>) -> String {
    let mut lines = vec![asked.packet.clone()];
    for decision in &asked.decisions {
        lines.extend(decision.to_string().lines().map(|line| format!("  {line}")));
        lines.extend(place(decision, policy, file));
    }
    lines.join("\n")
}

fn place(decision: &Decision, policy: &Policy, file: Option<&(String, String)>) -> Option<String> {
    let origin = decision.origin?;
    let Some((name, text)) = file else { return Some(format!("    {}", policy.part(origin))) };
    let (part, span) = policy::part(name, text, origin).ok()?;
    let TextPosition { line, .. } = TextPosition::of(text, span.offset());
    let title = format!("{part} of {name}, line {line}");
    let shown = DecidingPart {
        title: title.clone(),
        text: NamedSource::new(name, QuotedText::new(text.as_str())),
        span,
    };
    let handler = GraphicalReportHandler::new_themed(GraphicalTheme::unicode_nocolor())
        .with_context_lines(2)
        .with_links(false)
        .with_wrap_lines(false);
    let mut drawing = String::new();
    if handler.render_report(&mut drawing, &shown).is_err() {
        return Some(format!("    {title}"));
    }
    let lines = drawing.lines().map(str::trim_end).filter(|line| !line.is_empty());
    Some(listed(lines.map(|line| format!("    {}", line.strip_prefix("  ").unwrap_or(line))), "\n"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::schema::tests::assert_fits;
    use netsplit_protocol::cut::HookKind;

    #[test]
    fn the_json_fits_its_schema() {
        let node = NodePlan {
            node: "pg1".into(),
            target: Target::Local,
            rules: vec![policy::PlannedRule::sample()],
        };
        let plan = Plan { description: "x".to_owned(), nodes: vec![node] };
        let parties = parties(&plan, None);
        let reached = reach_after_cuts(&plan, &parties, &[]).expect("it fits");
        let reach = Some(reach_tables(&reached, &parties));
        assert_fits("explain", &Explained { plan: Some(&plan.nodes), reach, ..Explained::new(&plan) });
        let decision = Decision {
            node: "pg1".to_owned(),
            way: "in".to_owned(),
            interface: None,
            outcome: Outcome::Answered { answer: "x".to_owned() },
            hook: Some(HookKind::Xdp),
            origin: Some(0),
            rule: Some("x".to_owned()),
            spared_by: None,
        };
        let passes =
            Decision { outcome: Outcome::Passes, hook: None, origin: None, rule: None, ..decision.clone() };
        let asked = [PacketTrace { packet: "x".to_owned(), decisions: vec![decision, passes] }];
        assert_fits("explain", &Explained { packets: Some(&asked), ..Explained::new(&plan) });
    }
}
