//! `netsplit doctor`.

mod fencing;
mod health;
mod text;

use std::{collections::BTreeMap, path::PathBuf, sync::mpsc};

use schemars::JsonSchema;
use serde::Serialize;

use super::{
    ExitCode,
    cluster::partly_located,
    output::{Format, print, print_json, print_summary, width},
    run::slots_at_risk,
};
use crate::{
    agents::{agent_on, check_whereabouts, hosts_of, reachable_of, refused},
    words::listed,
};
use netsplit_base::{consequence::Consequence, errors::in_a_line};
use netsplit_cut::backend::kernels::{MILESTONES, Milestone, OLDEST, Release};
use netsplit_paths::{KnownCluster, PathResult, PathsResult};
use netsplit_protocol::{
    agent::{
        Ability, Agent, CheckResult, HostFacts, NamespaceId, RefusalReason, Refused, Request, Risk,
        TO_THE_END,
    },
    cut::{BackendChoice, PlannedHooks},
    events::{EventSink, NodeRole},
};
use netsplit_spec::{
    accept::Limit,
    cluster::{Inventory, Target},
    policy::{Direction, NodePlan, PlannedRule},
    secrets::KNOWN,
};

/// Check that a host or a cluster is ready for tests.
///
/// Tries each thing in its own network namespace, and does not guess from version numbers. For `netns:NAME` and `container:NAME`,
/// also says how a cut would be enforced there, and changes nothing there. Exits with 3 if `netsplit apply` could not drop, reject
/// and reset in both directions, if no run can begin on the cluster, for example because it is not healthy, or if a command of [system]
/// that runs need fails. Else exits with 1 if something would break a failover or `warnings` of [system] prints a line, and with 3 if the
/// cluster's health or a path is unknown. With `-v`, lists every check, and prints the log of the kernel's verifier for each
/// eBPF program that it refuses on this machine.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  netsplit doctor
  netsplit doctor --on ssh:db1
  netsplit doctor --on container:db1
  netsplit doctor --cluster inventory.toml
  netsplit doctor --format json")]
pub(super) struct Args {
    /// What to examine: `local`, `netns:NAME`, `container:NAME`, `ssh:[USER@]HOST[:PORT]` or `pod:[NAMESPACE/]NAME`
    #[arg(long, value_name = "TARGET", default_value = "local", conflicts_with = "cluster")]
    on: Target,
    /// Examine every host of this inventory, and say what a run can and cannot do there. This includes the checks of `netsplit paths`, and each command of [system], which writes one test record
    #[arg(long, value_name = "FILE")]
    cluster: Option<PathBuf>,
    /// How to print it
    #[arg(long, value_enum, default_value_t)]
    format: Format,
}

const SCHEMA: &str = "netsplit/doctor/1";

/// What `doctor --format json` prints.
#[derive(JsonSchema, Serialize)]
pub(super) struct Report<'a> {
    /// The version of this format.
    schema: &'static str,
    /// The kernel's release, as `uname -r` prints it.
    kernel: String,
    /// The oldest kernel release that netsplit is tested on.
    #[schemars(with = "String")]
    oldest_kernel: Release,
    /// The kernel releases that added features for netsplit, the newest first.
    kernels: &'a [Milestone],
    /// The result of each check.
    findings: &'a [CheckResult],
}

pub(super) fn run(args: &Args, verbose: bool) -> miette::Result<ExitCode> {
    let cluster = args.cluster.as_ref().map(|file| partly_located(&Inventory::load(file)?)).transpose()?;
    let (sender, events) = mpsc::channel();
    let (agent, away) = match &cluster {
        Some(cluster) => {
            check_whereabouts(cluster.machines())?;
            reachable_of(&hosts_of(cluster), cluster, &EventSink::new(sender))
        }
        None => (agent_on(&[&args.on], None).map_err(refused)?, Vec::new()),
    };
    if let Target::Netns(_) | Target::Container(_) = &args.on {
        // A target that does not exist cannot be checked.
        agent.call::<NamespaceId>(Request::Identify(args.on.clone()), TO_THE_END).map_err(refused)?;
    }
    let HostFacts { kernel, .. } = agent.call(Request::Describe, TO_THE_END).map_err(refused)?;
    let mut findings: Vec<CheckResult> = agent.call(Request::Examine, TO_THE_END).map_err(refused)?;
    if let Some(cluster) = &cluster {
        let mut of_cluster: Vec<CheckResult> = agent.call(Request::Inspect, TO_THE_END).map_err(refused)?;
        of_cluster.extend(agent.call::<Vec<CheckResult>>(Request::Dependents, TO_THE_END).map_err(refused)?);
        of_cluster.extend(slots(cluster, &*agent)?);
        of_cluster.sort_by(|one, other| one.place.cmp(&other.place));
        findings.extend(of_cluster);
        findings.extend(without_leader(cluster, &*agent).filter(|_| away.is_empty()));
        findings.extend(away.iter().map(|(host, why)| unreachable(host, why)));
        findings.extend(fencing::check(cluster, &*agent));
        health::check(cluster, &*agent, &events, &mut findings);
        let tried = crate::paths::check(KnownCluster::new(cluster), &*agent, &away);
        name_closed_route(&tried, &mut findings);
        findings.extend(paths(&tried));
    } else {
        findings.extend(match &args.on {
            Target::Local => vec![servers()],
            Target::Netns(_) | Target::Container(_) => network(&*agent, &args.on),
            Target::Ssh(_) | Target::Pod(_) => Vec::new(),
        });
    }
    let findings = KNOWN.now().in_data(findings);
    match args.format {
        Format::Json => print_json(&Report {
            schema: SCHEMA,
            kernel,
            oldest_kernel: OLDEST,
            kernels: &MILESTONES,
            findings: &findings,
        })?,
        Format::Table => {
            print_summary(|_| text::summary(&findings, cluster.is_some()))?;
            if verbose {
                print(&text::details(&kernel, &findings, cluster.is_some(), width()))?;
            }
        }
    }
    Ok(exit_code(&findings))
}

/// If no test can begin, that is the answer. A server that is down also closes paths, for example.
fn exit_code(findings: &[CheckResult]) -> ExitCode {
    let can_test = !findings.iter().any(CheckResult::prevents_tests);
    let deciding = findings.iter().filter(|finding| can_test || finding.prevents_tests());
    ExitCode::of_findings(deciding.map(CheckResult::consequence))
}

/// Returns a finding for each logical slot that a failover can lose. They are only limits if the inventory accepts their loss.
fn slots(cluster: &Inventory, agent: &dyn Agent) -> miette::Result<Vec<CheckResult>> {
    let at_risk = slots_at_risk(cluster, agent)?;
    let count = f64::from(u32::try_from(at_risk.len()).unwrap_or(u32::MAX));
    if Limit::LOST_SLOTS.in_force(&cluster.accept).is_none_or(|most| count <= most) {
        return Ok(at_risk);
    }
    Ok(at_risk.into_iter().map(|slot| slot.with_risk(Risk::BreaksFailover)).collect())
}

/// Begins the fix of a failed client with the closed path to the primary, if there is one. No other login would help.
fn name_closed_route(tried: &PathsResult, findings: &mut [CheckResult]) {
    let Some(PathResult { from, to, port, .. }) = tried.paths.iter().find(|path| tried.hurts_now(path))
    else {
        return;
    };
    let of_client = findings.iter_mut().filter(|finding| finding.what == CheckResult::CLIENT);
    for fix in of_client.filter_map(|finding| finding.fix.as_mut()) {
        *fix = format!(
            "the path from {from} to {to} on port {port} is closed, and clients need it now; `netsplit paths` says why. If the client still fails after that: {fix}"
        );
    }
}

/// Returns the row for `netsplit paths`.
fn paths(result: &PathsResult) -> Option<CheckResult> {
    const WHAT: &str = "paths";
    if result.paths.is_empty() {
        return None;
    }
    let seen = netsplit_report::paths::in_a_line(result);
    let risk = match result.consequence {
        Consequence::Note => return Some(CheckResult::works(WHAT, seen)),
        Consequence::Unknown => Risk::Unseen,
        Consequence::Harm | Consequence::Invalid => Risk::BreaksFailover,
    };
    let fix = "`netsplit paths` has the cost and the fix of each";
    Some(CheckResult::fails(WHAT, Ability::Lacking, seen, fix).with_risk(risk))
}

/// Returns a finding if every node says that it does not lead. Each host knows only the roles of its own nodes.
fn without_leader(cluster: &Inventory, agent: &dyn Agent) -> Option<CheckResult> {
    cluster.system.as_ref()?.role.as_ref()?;
    let roles: BTreeMap<String, NodeRole> = agent.call(Request::NodeRoles, TO_THE_END).ok()?;
    roles.values().all(|role| role.is_up() && !role.takes_writes()).then(|| {
        let seen = "no node leads, so `write` and `read` were not tried".to_owned();
        let fix = "let the cluster elect a leader; if it has one, correct `role` in [system]";
        CheckResult::fails(CheckResult::ROLE, Ability::Missing, seen, fix)
    })
}

/// Returns the finding for a host whose agent cannot be reached.
pub(super) fn unreachable(host: &Target, why: &Refused) -> CheckResult {
    let fix = if host.pod().is_some() {
        "do what the message says; `kubectl describe pod` shows the state of the pod and of its containers"
    } else {
        "start the host if it is down; otherwise repair the way to it by SSH"
    };
    CheckResult::fails("agent", Ability::Missing, in_a_line(why), fix).of(&host.host_name())
}

/// Finds out how cuts would be enforced in a network namespace or a container of this machine. Changes nothing there.
fn network(agent: &dyn Agent, target: &Target) -> Vec<CheckResult> {
    let what = "network";
    let preview = |choice, direction| {
        let rules = vec![PlannedRule { direction, ..PlannedRule::sample() }];
        let node = NodePlan { node: target.to_string(), target: target.clone(), rules };
        let request = Request::Preview { node, choice };
        agent.call::<Vec<PlannedHooks>>(request, TO_THE_END)
    };
    let hooks = match preview(BackendChoice::Auto, Direction::Both) {
        Ok(hooks) => hooks,
        Err(why) => {
            // If no interface is up, a rule can still name one.
            let is_there = why.reason == RefusalReason::Request;
            let verdict = if is_there { Ability::Lacking } else { Ability::Missing };
            return vec![CheckResult { verdict, ..CheckResult::works(what, in_a_line(&why)) }];
        }
    };
    let seen = format!("in {target}, netsplit would cut both directions by {}", listed(hooks, ", "));
    let mut findings = vec![CheckResult::works(what, seen)];
    // Another tool may use XDP there.
    if let Err(Refused { reason: RefusalReason::Rule(rule), .. }) = preview(BackendChoice::Xdp, Direction::In)
    {
        findings.push(CheckResult::fails("XDP in this network", Ability::Lacking, rule.why, &rule.fix));
    }
    findings
}

fn servers() -> CheckResult {
    let what = "the lab's servers";
    let missing = netsplit_lab::missing_servers();
    if missing.is_empty() {
        return CheckResult::works(what, "PostgreSQL, Patroni, etcd and HAProxy are here".to_owned());
    }
    let fix = "`netsplit lab setup` installs them; only `netsplit lab` needs them";
    CheckResult::fails(what, Ability::Lacking, format!("without {}", missing.join(", ")), fix)
}

/// Merges findings that differ only in their place.
pub(super) fn joined<'f>(findings: impl IntoIterator<Item = &'f CheckResult>) -> Vec<CheckResult> {
    let mut joined: Vec<CheckResult> = Vec::new();
    for one in findings {
        let same = |earlier: &&mut CheckResult| {
            *one == CheckResult { place: one.place.clone(), ..(**earlier).clone() }
        };
        match joined.iter_mut().find(same) {
            Some(earlier) => earlier.place = format!("{}, {}", earlier.place, one.place),
            None => joined.push(one.clone()),
        }
    }
    joined
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::schema::tests::assert_fits;
    use netsplit_protocol::agent::{Answer, StopCheck};

    /// An agent that refuses every request for this reason.
    struct Refusing(RefusalReason);

    impl Agent for Refusing {
        fn ask(&self, _: Request, _: &StopCheck<'_>) -> Result<Answer, Refused> {
            Err(Refused::of(self.0.clone(), "no".to_owned()))
        }
    }

    #[test]
    fn a_closed_route_comes_before_the_advice_on_logins() {
        let path = PathResult {
            from: "ha".to_owned(),
            to: "pg1".to_owned(),
            port: 8008,
            state: netsplit_paths::PathState::TimedOut,
            needed_for: String::new(),
            cause: None,
            seen: None,
            cost: None,
            fix: None,
            purpose: netsplit_paths::Purpose::ProxyChecksPrimary,
        };
        for (primary, begin) in [("pg1", "the path from ha to pg1 on port 8008 is closed"), ("pg2", "log in")]
        {
            let tried = PathsResult {
                schema: "",
                consequence: Consequence::Harm,
                cluster: String::new(),
                primary: Some(primary.to_owned()),
                paths: vec![path.clone()],
                could_take_over: None,
                drill: None,
                warnings: Vec::new(),
                not_checked: Vec::new(),
            };
            let mut findings =
                [CheckResult::fails(CheckResult::CLIENT, Ability::Missing, String::new(), "log in")];
            name_closed_route(&tried, &mut findings);
            assert!(findings[0].fix.as_ref().unwrap().starts_with(begin), "{findings:?}");
        }
    }

    #[test]
    fn no_cut_can_be_made_in_a_network_that_cannot_be_entered() {
        for (reason, verdict) in
            [(RefusalReason::Host, Ability::Missing), (RefusalReason::Request, Ability::Lacking)]
        {
            let findings = network(&Refusing(reason), &Target::Netns("pg1".to_owned()));
            assert_eq!(findings, [CheckResult { verdict, ..CheckResult::works("network", "no".to_owned()) }]);
        }
    }

    #[test]
    fn a_risk_for_a_failover_decides_only_if_a_test_can_begin() {
        let with = |verdict| CheckResult::fails("check", verdict, String::new(), "fix");
        let closed = with(Ability::Lacking).with_risk(Risk::BreaksFailover);
        let unseen = with(Ability::Lacking).with_risk(Risk::Unseen);
        for (findings, code) in [
            (vec![with(Ability::Works), with(Ability::Lacking)], ExitCode::Success),
            (vec![unseen.clone()], ExitCode::HostCannot),
            (vec![unseen, closed.clone()], ExitCode::ExpectationFailed),
            (vec![closed, with(Ability::Missing)], ExitCode::HostCannot),
        ] {
            assert_eq!(exit_code(&findings), code, "{findings:?}");
        }
    }

    #[test]
    fn the_json_fits_its_schema() {
        let lacking = CheckResult::fails("TCX", Ability::Lacking, "no".to_owned(), "x");
        let findings = [lacking, CheckResult::works("TCX", "no".to_owned())];
        let kernels = &MILESTONES;
        let kernel = "6.1.0".to_owned();
        let report = Report { schema: SCHEMA, kernel, oldest_kernel: OLDEST, kernels, findings: &findings };
        assert_fits("doctor", &report);
    }
}
