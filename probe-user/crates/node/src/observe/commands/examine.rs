//! Tries each command of `[system]` once.
//!
//! `write` is tried for real, with one id, between `prepare` and `clean`. Nothing else shows that it works.

use std::time::{Duration, Instant};

use super::{
    driver::{Answer, Driver},
    node_roles, read_ids,
};
use crate::observe::timeout;
use netsplit_base::threads::at_once;
use netsplit_host::{Shell, block_on, is_here};
use netsplit_protocol::{
    agent::{Ability, CheckResult, Risk},
    events::{NodeRole, WriteOutcome, roles_said_by},
};
use netsplit_spec::{
    cluster::{Inventory, Node},
    system::{RunNumber, System},
};

/// The time limit for `prepare`, `read`, `clean`, `warnings`, and the first write of a driver.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(10);

/// A `write` that takes longer than this hides the stalls that a driver shows.
const SLOW_WRITE: Duration = Duration::from_millis(200);

/// Tries the commands on the nodes that this process can enter, and from the place of the client `app`.
pub fn commands(cluster: &Inventory) -> Vec<CheckResult> {
    let Some(system) = &cluster.system else { return Vec::new() };
    let mut findings = Vec::new();
    for (place, group) in cluster.by_group().iter().enumerate() {
        let mut own = of_group(group, system, place == 0);
        for (finding, name) in own.iter_mut().zip(group.groups().iter().cycle()) {
            finding.seen.insert_str(0, &format!("group {name}: "));
        }
        findings.extend(own);
    }
    findings
}

/// Returns what the table of netsplit's own `prepare` would reach, if anything.
pub(super) fn dependents(cluster: &Inventory, node: &Node) -> Option<CheckResult> {
    let command = cluster.system.as_ref()?.search_for_dependents()?;
    let found = Shell::on(cluster, node).succeed(&command, COMMAND_TIMEOUT, &|| false).ok()?;
    let fix = "name another `database` in [postgres], or write `prepare`, `write`, `read` and `clean` for a table of your own";
    let seen =
        format!("the table of the clients would reach {}", found.lines().collect::<Vec<_>>().join(", "));
    (!found.is_empty()).then(|| CheckResult::fails(CheckResult::DEPENDENTS, Ability::Missing, seen, fix))
}

/// `ready`, `fenced` and `warnings` are about all groups, so they run only with the first.
fn of_group(cluster: &Inventory, system: &System, is_first: bool) -> Vec<CheckResult> {
    let roles = node_roles(cluster);
    let (writer, has_client) = (roles_said_by(&roles).leader, cluster.why_no_client().is_none());
    let here = cluster.nodes.iter().filter(|node| is_here(&node.transport));
    let of_nodes = at_once(here, |node| {
        let role = roles.get(&node.name);
        let mut found = Vec::from_iter(role.map(of_role));
        if is_first {
            found.extend(ready(cluster, system, node));
            found.extend(fenced(cluster, system, node));
            found.extend(warnings(cluster, system, node));
        }
        if has_client && (role == Some(&NodeRole::Leader) || writer.as_ref() == Some(&node.name)) {
            found.extend(write_and_read(cluster, system, node));
        }
        found.into_iter().map(|finding| finding.of(&node.name)).collect::<Vec<_>>()
    });
    let mut findings = of_nodes.concat();
    if has_client && is_here(cluster.written_from()) {
        findings.extend(lookup(cluster, system));
    }
    findings
}

fn of_role(role: &NodeRole) -> CheckResult {
    let fix = match role {
        NodeRole::Down(_) => "start the node's servers; if they run, correct `role` in [system]",
        NodeRole::Unknown(_) => {
            "correct `role` in [system]: it must print `leader`, `follower`, `peer` or `none` within `timeout`, or 3 s if that is longer"
        }
        _ => return CheckResult::works(CheckResult::ROLE, role.to_string()),
    };
    CheckResult::fails(CheckResult::ROLE, Ability::Missing, role.to_string(), fix)
}

/// A run waits for `ready` itself.
fn ready(cluster: &Inventory, system: &System, node: &Node) -> Option<CheckResult> {
    let result = Shell::on(cluster, node).succeed(system.ready.as_ref()?, system.patience(), &|| false);
    Some(
        judged(
            "ready",
            result.map(|_| "succeeds".to_owned()),
            "a run begins only when it succeeds on each node",
        )
        .with_risk(Risk::FailedCommand),
    )
}

fn fenced(cluster: &Inventory, system: &System, node: &Node) -> Option<CheckResult> {
    let printed = Shell::on(cluster, node).succeed(system.fenced.as_ref()?, system.patience(), &|| false);
    let checked =
        printed.and_then(|text| match text.lines().find(|line| line.split_whitespace().count() == 1) {
            Some(line) => Err(format!("prints `{}`, which is not `VICTIM BY`", line.trim())),
            None => Ok("succeeds".to_owned()),
        });
    Some(judged("fenced", checked, "without it, a run does not see who fenced whom"))
}

/// Returns a finding for each line that `warnings` prints.
fn warnings(cluster: &Inventory, system: &System, node: &Node) -> Vec<CheckResult> {
    let Some(command) = &system.warnings else { return Vec::new() };
    let printed = Shell::on(cluster, node).succeed(command, COMMAND_TIMEOUT, &|| false);
    match printed {
        Ok(text) if !text.trim().is_empty() => {
            text.lines().map(str::trim).filter(|line| !line.is_empty()).map(warning).collect()
        }
        _ => {
            let result = printed.map(|_| "prints none".to_owned());
            vec![
                judged("warnings", result, "without it, the system's own settings are not checked")
                    .with_risk(Risk::Unseen),
            ]
        }
    }
}

fn warning(line: &str) -> CheckResult {
    let risk = Some(Risk::SystemWarning);
    CheckResult {
        verdict: Ability::Lacking,
        risk,
        ..CheckResult::works(CheckResult::WARNING, line.to_owned())
    }
}

fn lookup(cluster: &Inventory, system: &System) -> Option<CheckResult> {
    let shell = Shell::towards(cluster, cluster.nodes.first()?, cluster.written_from());
    let printed = shell.succeed(system.lookup.as_ref()?, system.timeout(), &|| false);
    let address = printed.and_then(|printed| match printed.split_whitespace().collect::<Vec<_>>()[..] {
        [address] => Ok(format!("prints {address} on {}", cluster.written_from())),
        _ => Err("does not print one address".to_owned()),
    });
    Some(judged("lookup", address, "the client `app` cannot write without it").with_risk(Risk::FailedCommand))
}

/// Writes one id on the leader, and looks for it.
fn write_and_read(cluster: &Inventory, system: &System, leader: &Node) -> Vec<CheckResult> {
    if dependents(cluster, leader).is_some() {
        return Vec::new();
    }
    let run = RunNumber::random();
    let id = run.id(0, 1);
    let connect = cluster.client.as_ref().map(|client| client.connect.as_str());
    let shell = Shell::on(cluster, leader).of_client(run, "doctor", connect);

    let mut results = Vec::new();
    if let Some(prepare) = &system.prepare {
        results.push(
            judged("prepare", try_command(&shell, prepare), "no client writes without it")
                .with_risk(Risk::FailedCommand),
        );
    }
    let write = try_write(system, &shell, id).or_else(|| try_driver(system, &shell, run));
    let is_written = write.as_ref().is_some_and(|result| result.verdict == Ability::Works);
    results.extend(write);
    if system.read.is_some() {
        let read = try_read(cluster, system, leader, run, is_written.then_some(id));
        results
            .push(judged("read", read, "without it, lost writes are unknown").with_risk(Risk::FailedCommand));
    }
    if let Some(clean) = &system.clean {
        results.push(judged(
            "clean",
            try_command(&shell, clean),
            "without it, a run's ids stay in the cluster",
        ));
    }
    results
}

/// Runs a command whose output does not matter.
fn try_command(shell: &Shell, command: &str) -> Result<String, String> {
    shell.succeed(command, COMMAND_TIMEOUT, &|| false)?;
    Ok("succeeds".to_owned())
}

/// Runs `read` on the leader. If an id was written, `read` has to print it.
fn try_read(
    cluster: &Inventory,
    system: &System,
    leader: &Node,
    run: RunNumber,
    written_id: Option<u64>,
) -> Result<String, String> {
    let ids = read_ids(cluster, leader, &run.to_string(), COMMAND_TIMEOUT, &|| false)
        .map_err(|why| why.trim_start_matches("`read` ").to_owned())?;
    let writer = if system.driver.is_some() { "driver" } else { "write" };
    match written_id {
        None => Ok("succeeds".to_owned()),
        Some(id) if ids.contains(&id) => Ok(format!("prints the id that `{writer}` has written")),
        Some(id) => Err(format!("does not print the id {id}, which `{writer}` has written")),
    }
}

fn try_write(system: &System, shell: &Shell, id: u64) -> Option<CheckResult> {
    let (shell, began) = (shell.clone().with("NETSPLIT_ID", id.to_string()), Instant::now());
    let written = shell.succeed(system.write.as_ref()?, system.timeout(), &|| false);
    let took = began.elapsed();
    let slow = (took > SLOW_WRITE).then(|| {
        let took = took.as_secs_f64();
        format!(", but took {took:.1} s; if the tool is slow to start, a `driver` measures more exactly")
    });
    Some(of_writer("write", written.map(|_| format!("wrote the id {id}{}", slow.unwrap_or_default()))))
}

/// Lets a driver write beside the leader, and then as an application, which has to find the leader.
fn try_driver(system: &System, shell: &Shell, run: RunNumber) -> Option<CheckResult> {
    let write = |driver: Driver, id, whose: &str| {
        let answer = block_on(async { timeout(COMMAND_TIMEOUT, driver.write(id)).await });
        let why = match answer {
            Ok(Ok(Ok(Answer { outcome: WriteOutcome::Acknowledged, .. }))) => return Ok(()),
            Ok(Ok(Ok(Answer { words, .. }))) => format!("did not write: {}", words.unwrap_or_default()),
            Ok(Ok(Err(why))) => why.to_string(),
            Ok(Err(_)) => {
                format!("did not answer within {} s (it has to flush each line)", COMMAND_TIMEOUT.as_secs())
            }
            Err(error) => format!("cannot run: {error}"),
        };
        Err(format!("{whose} {why}"))
    };
    let (beside, app) =
        (Driver::of(system, shell.clone())?, Driver::of(system, shell.clone().about_no_node())?);
    let written = write(beside, run.id(0, 1), "beside the node")
        .and_then(|()| write(app, run.id(0, 2), "of an application"));
    Some(of_writer(
        "driver",
        written.map(|()| format!("wrote the id {}, and one as an application", run.id(0, 1))),
    ))
}

fn of_writer(key: &str, result: Result<String, String>) -> CheckResult {
    match result {
        Ok(seen) => CheckResult::works(CheckResult::CLIENT, format!("`{key}` {seen}")),
        Err(why) => {
            let fix =
                format!("correct `{key}` in [system]; without it, RTO, RPO and split brain are unknown");
            CheckResult::fails(CheckResult::CLIENT, Ability::Lacking, format!("`{key}` {why}"), &fix)
                .with_risk(Risk::FailedCommand)
        }
    }
}

fn judged(key: &str, result: Result<String, String>, so: &str) -> CheckResult {
    match result {
        Ok(seen) => CheckResult::works(key, seen),
        Err(why) => CheckResult::fails(
            key,
            Ability::Lacking,
            format!("`{key}` {why}"),
            &format!("correct `{key}` in [system]; {so}"),
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn findings(commands: &str) -> Vec<(String, Ability, String)> {
        let folder = tempfile::tempdir().expect("a folder");
        let dir = folder.path().display();
        let text = format!(
            "[system]\nkind = 'commands'\nfailover = '1s'\n{commands}\n[[node]]\nname = 'a'\ntransport = 'local'\naddress = '127.0.0.1'\ndir = '{dir}'"
        );
        let cluster = Inventory::parse(&text, "i.toml").expect("an inventory");
        super::commands(&cluster).into_iter().map(|one| (one.what, one.verdict, one.seen)).collect()
    }

    #[test]
    fn each_command_is_tried() {
        let all = findings(
            "role = 'echo leader'\nready = 'true'\nprepare = 'mkdir ids'\nwrite = 'touch ids/$NETSPLIT_ID'\nread = 'ls ids'\n\
             clean = 'rm ids/$NETSPLIT_RUN*'\nlookup = 'echo $NETSPLIT_ADDRESS'",
        );
        let tried: Vec<_> = all.iter().filter(|one| one.1 == Ability::Works).map(|one| &one.0).collect();
        assert_eq!(tried, ["role", "ready", "prepare", "client", "read", "clean", "lookup"], "{all:?}");
    }

    #[test]
    fn a_command_that_does_not_work_is_named_with_its_cause() {
        for (commands, cause) in [
            ("role = 'no-such-tool | head -1'", "no-such-tool: not found"),
            ("role = 'sleep 9'", "did not end within 3 s"),
            ("role = 'echo leader'\nwrite = 'true'\nread = 'true'", "does not print the id"),
            ("role = 'echo leader'\nwrite = 'true'\nread = 'echo OK'", "printed `OK`, which is no id"),
            ("fencing = true\nfenced = 'no-such-tool'", "no-such-tool: not found"),
            ("fencing = true\nfenced = 'echo a b; echo c'", "prints `c`, which is not `VICTIM BY`"),
            ("warnings = 'echo denied >&2; false'", "denied"),
        ] {
            let all = findings(commands);
            assert!(
                all.iter().any(|one| one.1 != Ability::Works && one.2.contains(cause)),
                "{commands}: {all:?}"
            );
        }
    }

    #[test]
    fn each_line_of_warnings_is_a_finding() {
        let warning = |line: &str| ("warning".to_owned(), Ability::Lacking, line.to_owned());
        assert_eq!(findings("warnings = 'echo one; echo; echo two'"), ["one", "two"].map(warning));
        let quiet = findings("fencing = true\nfenced = 'echo a b 12:00'\nwarnings = 'true'");
        assert_eq!(quiet.iter().map(|one| one.1).collect::<Vec<_>>(), [Ability::Works; 2]);
    }
}
