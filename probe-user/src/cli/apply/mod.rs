//! `netsplit apply`.

mod during;
mod planned_cut;
mod proof;

use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::OsString,
    process,
    time::Duration,
};

use miette::IntoDiagnostic;
use schemars::JsonSchema;
use serde::Serialize;

use during::During;
use planned_cut::PlannedCut;
use proof::Flaw;

use super::{
    ExitCode,
    hidden::hidden_sentences,
    output::{Format, print, print_json, say, width},
    planned::{PolicyArgs, plan_table},
    protect::ProtectArgs,
    revert::revert_command,
    sandbox,
};
use crate::{
    agents::{address_lookup, refused, why_nft},
    words::listed,
};
use netsplit_base::clock::BootInstant;
use netsplit_cut::backend::Capabilities;
use netsplit_protocol::{
    agent::{Agent, CutNodes, RefusalReason, Refused, Request, TO_THE_END, WhenBusy},
    cut::{
        Backend, BackendChoice, Cut, CutId, CutRequest, CutStatus, DEFAULT_LEASE, HookStatus, PlannedHooks,
        TcFlavour, hiding_all,
    },
    events::{Payload, Unenforced, closed_in_words, within_in_words},
};
use netsplit_spec::{
    policy::{Plan, Policy},
    proof::{Edge, PlannedEdge},
};

/// Block or delay traffic for a limited time, and print the cut's id.
///
/// Returns when the kernel enforces it. The cut stays after the command ends, until its time limit is over: then the kernel itself
/// stops enforcing it, even if netsplit was killed.
///
/// With `-- COMMAND`, netsplit cuts, runs the command, and reverts the cut on every way out. The exit code is then the command's; it is 4
/// if the cut hit nothing, or was not in force everywhere until the command ended.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  netsplit apply --ports 5432 --loopback --action drop --for 30s
  netsplit apply --peer-ports 6379 --direction out --action reset --for 30s
  netsplit apply --peers 192.0.2.7 --direction both --protocol all --action drop --for 1m
  netsplit apply --peers 192.0.2.0/24 --direction both --delay 100ms --loss 5% --rate 1Mbit --for 1m
  netsplit apply --peers 192.0.2.0/24 --pull-cable --for 1m
  netsplit apply --ports 80 --loopback --direction both --action reset --with from_byte=9KB --for 1m
  netsplit apply --ports 5432 --loopback --direction both --action drop --with idle=5s --for 1m
  netsplit apply --peer-ports 5432 --direction both --action reset --with only_open=true --for 1m
  netsplit apply --ports 5432 --loopback --direction both --action drop --with share=25% --for 1m
  netsplit apply --iptables '-A INPUT -p tcp --dport 8008 -j REJECT' --dry-run
  netsplit apply --ports 9000 --loopback --action reset -- bash -c '! : </dev/tcp/127.0.0.1/9000'

With --on, such as `--on ssh:dba@db1`, a rule cuts another host. `netsplit examples` writes policies into policies/cuts.
A partition needs a sandbox, or an inventory: `netsplit apply --cluster inventory.toml --topology edge a c --action drop --prove --for 30s`.")]
pub(super) struct Args {
    #[command(flatten)]
    policy: PolicyArgs,
    /// The time limit: how long the kernel enforces the cut at most [default: 10m]
    #[arg(long = "for", visible_alias = "duration", value_name = "SPAN", value_parser = span)]
    lease: Option<Duration>,
    /// End this cut as the new one begins. A pair of hosts that both cuts close is never open, and one that neither closes loses nothing.
    /// If the old cut is on other hosts, name their inventory
    #[arg(long, value_name = "ID")]
    replace: Option<CutId>,
    /// The backend that enforces it
    #[arg(long, value_enum, default_value_t)]
    backend: BackendChoice,
    /// Which kind of TC hook to use, if TC is used
    #[arg(long, value_enum, default_value_t, hide = true)]
    tc: TcFlavour,
    /// Apply the cut even if it ends the SSH session that this command runs in, or one to its hosts
    #[arg(long)]
    cut_own_session: bool,
    #[command(flatten)]
    protect: ProtectArgs,
    /// Once the cut is in force, send a test packet for each pair of hosts. Exit code 0 only if each pair is confirmed; 3 if one is not
    /// proven; 4 if a packet got through or met another fault, or if other cuts hide a rule. The cut stays. With a COMMAND, only a
    /// test packet that got through or met another fault changes the exit code
    #[arg(long, conflicts_with = "dry_run")]
    prove: bool,
    /// Print the plan, let the kernel check its programs or rules, and cut nothing
    #[arg(long)]
    dry_run: bool,
    /// How to print the result
    #[arg(long, value_enum, default_value_t)]
    format: Format,
    /// A command to run while the cut is in force
    #[arg(last = true, value_name = "COMMAND", conflicts_with = "format")]
    command: Vec<OsString>,
}

/// The version of the JSON format.
const SCHEMA: &str = "netsplit/apply/1";

/// What `apply --format json` prints.
#[derive(JsonSchema, Serialize)]
pub(super) struct Applied<'a> {
    /// The version of this format.
    schema: &'static str,
    /// The cut's id, which `netsplit revert` takes.
    id: String,
    /// The lease: the longest time in seconds for which the kernel enforces the cut.
    lease_s: f64,
    /// The state of the cut on each node.
    nodes: &'a [CutStatus],
    /// The ids of the cuts that together decide all its packets first, on all its nodes. Missing if the cut is not hidden.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    hidden_by: Vec<CutId>,
    /// The measured time within which the cut came into force on all its nodes, in microseconds. Missing if it has only one node.
    #[serde(skip_serializing_if = "Option::is_none")]
    within_us: Option<u64>,
    /// The largest possible error of a host's clock in `within_us`, in microseconds. Missing if the cut is on one machine.
    #[serde(skip_serializing_if = "Option::is_none")]
    clock_error_us: Option<u64>,
    /// The number of sockets that netsplit closed, by node. Only nodes with a `close_sockets` rule are listed.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    closed_sockets: &'a BTreeMap<String, u64>,
}

/// Reads a time span that is not zero.
pub(super) fn span(text: &str) -> Result<Duration, String> {
    match netsplit_spec::document::time_span(text) {
        Err(why) => Err(format!("{why}; {}", why.fix())),
        Ok(span) if !span.is_zero() => Ok(span),
        _ => Err("it must be longer than 0 s, as in 30s or 10m".to_owned()),
    }
}

pub(super) fn run(args: &Args) -> miette::Result<ExitCode> {
    let policy = args.policy.policy()?;
    let mut during = During::of(&args.command)?;
    let planned = PlannedCut::new(args, &policy)?;
    let agent = planned.connect()?;
    // In a sandbox, nft is what an ordinary user expects.
    if netsplit_sandbox::inventory_file().is_none() {
        say_if_nft_enforces(&*agent, args.backend, &planned.plan)?;
    }
    let survey = planned.warn_of_addresses();
    let replaced = planned.replaced(&*agent)?;
    if args.dry_run {
        planned.rehearse(&*agent)?;
        return dry_run(args, &*agent, &policy, &planned.plan);
    }

    let lease = args.lease.unwrap_or(DEFAULT_LEASE);
    let earlier = planned.earlier_cuts(&*agent);
    let mut request = planned.request(&*agent, lease, &earlier, &survey)?;
    if let Some(old) = &args.replace {
        request.replace(old, &replaced, planned.cluster.as_ref());
    }
    let edges = request.edges.clone();
    let written = if during.is_some() { planned.rules_as_written() } else { Vec::new() };
    let mut cut = enforce(args, &*agent, request, during.as_mut())?;
    if let Some(old) = &args.replace {
        end_replaced(&*agent, old, &mut cut)?;
        say(&format!("{old} has ended on {}", listed(replaced.iter().map(|part| &part.node), ", ")));
    }

    // If the id was not printed, the operator could not revert the cut. If the cut cannot be proven, it is not what the operator
    // asked for.
    let proven = if args.prove { prove(&*agent, &mut cut, edges) } else { Ok(()) };
    let overriding = planned.mark_hidden(&mut cut, earlier);
    let noted = proven.and_then(|()| sandbox::note_cut(&policy, &cut.id));
    if let Err(error) = noted.and_then(|()| tell(args, &policy, &cut, lease)) {
        return Err(revert_after_error(&*agent, &cut, error));
    }

    let mut flaws = Vec::new();
    if args.prove {
        flaws = Flaw::all_of(&cut.nodes, planned.plan.nodes.len());
        flaws.extend(overriding.into_iter().map(Flaw::Overridden));
    }
    if !flaws.is_empty() {
        say(&format!("the cut is not proven: {}", listed(&flaws, "; ")));
    }
    if let Some(during) = during {
        // The command's own packets can prove what no probe has proven.
        let leaked = flaws.iter().any(|flaw| matches!(flaw, Flaw::Leaked(_)));
        let moved = || {
            Unenforced::outdated_on(&cut.id, survey.outdated_nodes(address_lookup(planned.cluster.as_ref())))
        };
        let code = during.run(&*agent, &cut, &written, leaked, &moved)?;
        drop(agent);
        // The command can have any exit code, and `ExitCode` has only netsplit's own.
        process::exit(code.into());
    }
    Ok(ExitCode::of_findings(flaws.iter().map(Flaw::consequence)))
}

/// Says why `auto` has chosen nft, unless the plan has a rule that nft cannot enforce.
fn say_if_nft_enforces(agent: &dyn Agent, choice: BackendChoice, plan: &Plan) -> miette::Result<()> {
    let Some(why) = why_nft(agent, choice)? else { return Ok(()) };
    let mut rules = plan.nodes.iter().flat_map(|node| &node.rules);
    if rules.all(|rule| Capabilities::of(Backend::Nft).check(rule).is_ok()) {
        say(&format!("nft enforces it: {why}"));
    }
    Ok(())
}

/// Prepares the cut, and puts it in force. For a command, the process that guards the cut starts in between.
fn enforce(
    args: &Args,
    agent: &dyn Agent,
    request: CutRequest,
    during: Option<&mut During>,
) -> miette::Result<Cut> {
    let targets: Vec<_> = request.plan.nodes.iter().map(|node| node.target.clone()).collect();
    let prepared = agent.call(Request::Prepare(Box::new(request), WhenBusy::Wait), TO_THE_END);
    let id: CutId = prepared.map_err(|error| args.policy.refused(error))?;
    if let Some(during) = during {
        during.guard(&id, targets.iter())?;
    }
    agent.call(Request::Commit(id), TO_THE_END).map_err(|error| match &args.replace {
        Some(old) => args
            .policy
            .refused(error)
            .wrap_err(format!("the change failed, and {old} may have ended on some nodes")),
        None => args.policy.refused(error),
    })
}

/// Ends the replaced cut where the new one has not done so.
fn end_replaced(agent: &dyn Agent, old: &CutId, cut: &mut Cut) -> miette::Result<()> {
    match agent.call::<Vec<CutStatus>>(Request::Revert(old.clone(), CutNodes::All), TO_THE_END) {
        Err(error) if error.reason != RefusalReason::NoSuchCut => {
            return Err(
                refused(error).wrap_err(format!("the cut {} is in force, but {old} may be so, too", cut.id))
            );
        }
        _ => {}
    }
    for rule in cut.nodes.iter_mut().flat_map(|part| &mut part.rules) {
        // The cuts of the list hide a rule only together.
        if rule.hidden_by.contains(old) {
            rule.hidden_by.clear();
        }
    }
    Ok(())
}

/// Reverts a cut that could not be probed or reported. Adds to the error whether the cut is still in force.
fn revert_after_error(agent: &dyn Agent, cut: &Cut, error: miette::Report) -> miette::Report {
    let reverted = agent.call::<Vec<CutStatus>>(Request::Revert(cut.id.clone(), CutNodes::All), TO_THE_END);
    error.wrap_err(match reverted {
        Ok(_) => "the cut could not be probed or reported, so it was reverted".to_owned(),
        Err(_) => format!("the cut {} is in force, but could not be probed or reported", cut.id),
    })
}

/// Probes a cut's edges, stores the results with the cut, and reads the cut again.
fn prove(agent: &dyn Agent, cut: &mut Cut, edges: Vec<PlannedEdge>) -> miette::Result<()> {
    // Probing takes a while, and an operator who interrupts it needs the id to end the cut.
    say(&format!("sending test packets into {}", cut.id));
    let request = Request::Prove { cut: cut.id.clone(), edges };
    let mut proven: Vec<CutStatus> = agent.call(request, TO_THE_END).map_err(refused)?;
    // This reading may lack the other cuts.
    for part in &mut proven {
        let Some(before) = cut.nodes.iter().find(|before| before.node == part.node) else { continue };
        for (rule, before) in part.rules.iter_mut().zip(&before.rules) {
            rule.hidden_by.clone_from(&before.hidden_by);
        }
    }
    cut.nodes = proven;
    Ok(())
}

fn edges_of(cut: &Cut) -> impl Iterator<Item = &Edge> {
    cut.nodes.iter().flat_map(|node| &node.edges)
}

/// Says in one line what a node's rules do, and which defaults limit them.
fn rules_in_words(node: &CutStatus, defaults: &[&str]) -> String {
    const MOST_RULES: usize = 8;
    let mut parts: Vec<_> = node.rules.iter().take(MOST_RULES).map(|it| it.rule.to_string()).collect();
    if node.rules.len() > MOST_RULES {
        parts.push(format!("and {} more", node.rules.len() - MOST_RULES));
    }
    if !defaults.is_empty() {
        parts.push(format!("by default {}", defaults.join(", ")));
    }
    format!("{}: {}", node.node, parts.join("; "))
}

fn tell(args: &Args, policy: &Policy, cut: &Cut, lease: Duration) -> miette::Result<()> {
    match args.format {
        Format::Json => print_json(&Applied {
            schema: SCHEMA,
            id: cut.id.to_string(),
            lease_s: lease.as_secs_f64(),
            nodes: &cut.nodes,
            hidden_by: hiding_all(cut.nodes.iter().flat_map(|node| &node.rules)),
            within_us: cut.within_us(),
            clock_error_us: cut.clock_error_us,
            closed_sockets: &cut.closed_sockets,
        }),
        Format::Table => {
            for node in &cut.nodes {
                say(&rules_in_words(node, &args.policy.defaults(policy)));
                let is_working = |hook: &&HookStatus| {
                    !hook.detached && node.rules.iter().any(|it| it.hidden_by.is_empty() && hook.enforces(it))
                };
                let working = listed(node.hooks.iter().filter(is_working), ", ");
                if !working.is_empty() {
                    say(&format!("{}: in force on {working}", node.node));
                }
                for sentence in hidden_sentences(node) {
                    say(&format!("{}: {sentence}", node.node));
                }
                for place in node.unenforced() {
                    say(&format!("{}: {}; {}", node.node, place.in_words(), place.fix()));
                }
            }
            let is_hidden_somewhere = cut.nodes.iter().any(|node| !hiding_all(&node.rules).is_empty());
            if let Some(within) = cut.within_us()
                && !is_hidden_somewhere
            {
                say(&within_in_words(within, cut.clock_error_us));
            }
            for (node, sockets) in &cut.closed_sockets {
                say(&format!("{node}: {}", closed_in_words(*sockets)));
            }
            // A cut of the connection to its own host delays the answer.
            if cut.deadline <= BootInstant::now() {
                say("its time limit is over, and the kernel has ended it");
            } else {
                let span = jiff::SignedDuration::try_from(lease).into_diagnostic()?;
                say(&format!("the kernel ends it in {span:#}; `{}` ends it now", revert(cut)));
            }
            for edge in edges_of(cut).filter(|_| args.prove) {
                say(&format!("{} {edge}: {}", edge.verdict, edge.why));
            }
            // The command has the standard output for itself.
            if args.command.is_empty() { print(&format!("{}\n", cut.id)) } else { Ok(()) }
        }
    }
}

/// Returns the command that ends a cut on all its hosts.
fn revert(cut: &Cut) -> String {
    revert_command(&cut.id.to_string(), cut.nodes.iter().map(|node| &node.target))
}

fn dry_run(args: &Args, agent: &dyn Agent, policy: &Policy, plan: &Plan) -> miette::Result<ExitCode> {
    let hooks = plan
        .nodes
        .iter()
        .map(|node| {
            let request = Request::Preview { node: node.clone(), choice: args.backend };
            Ok((node, agent.call::<Vec<PlannedHooks>>(request, TO_THE_END)?))
        })
        .collect::<Result<Vec<_>, Refused>>()
        .map_err(|error| args.policy.refused(error))?;
    if args.format == Format::Json {
        print(&(plan.to_json().into_diagnostic()? + "\n"))?;
        return Ok(ExitCode::Success);
    }
    let table = plan_table(plan, width());
    if let Some(file) = args.policy.lines_as_toml(policy) {
        // Only the file goes to stdout, so that it can be saved.
        print(&file)?;
        say(&table);
    } else {
        print(&format!("{table}\n"))?;
    }
    for (node, hooks) in hooks {
        // Exceptions split a rule into parts, and most of these have the same hooks.
        let mut said = BTreeSet::new();
        for (rule, hooks) in node.rules.iter().zip(hooks) {
            let line = format!("{}: {} by {hooks}", node.node, policy.part(rule.origin));
            if said.insert(line.clone()) {
                say(&line);
            }
        }
    }
    say("a dry run: nothing was cut");
    Ok(ExitCode::Success)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::schema::tests::assert_fits;

    #[test]
    fn the_json_fits_its_schema() {
        for closed_sockets in [BTreeMap::new(), BTreeMap::from([("pg1".to_owned(), 3)])] {
            let (id, nodes) = ("c3f9a1".to_owned(), [CutStatus::sample()]);
            assert_fits(
                "apply",
                &Applied {
                    schema: SCHEMA,
                    id,
                    lease_s: 60.0,
                    nodes: &nodes,
                    hidden_by: vec![CutId::random()],
                    within_us: Some(30),
                    clock_error_us: None,
                    closed_sockets: &closed_sockets,
                },
            );
        }
    }

    #[test]
    fn the_command_that_ends_a_cut_names_its_hosts() {
        for (targets, command) in [
            (&["netns:pg1", "local"][..], "netsplit revert c3f9a1"),
            (&["ssh:dba@db2", "ssh:db1"], "netsplit revert c3f9a1 --on ssh:db1,ssh:dba@db2"),
            (&["ssh:db1", "container:a"], "netsplit revert c3f9a1 --on local,ssh:db1"),
        ] {
            let node = |target: &&str| CutStatus { target: target.parse().unwrap(), ..CutStatus::sample() };
            let cut = Cut {
                id: CutStatus::sample().id,
                deadline: CutStatus::sample().deadline,
                in_force: None,
                clock_error_us: None,
                nodes: targets.iter().map(node).collect(),
                closed_sockets: BTreeMap::new(),
            };
            assert_eq!(revert(&cut), command);
        }
    }

    #[test]
    fn leases() {
        for (text, lease) in [
            ("60s", Some(60)),
            ("10m", Some(600)),
            ("1m 30s", Some(90)),
            ("0s", None),
            ("-5s", None),
            ("5", None),
        ] {
            assert_eq!(span(text).ok(), lease.map(Duration::from_secs), "{text}");
        }
    }
}
