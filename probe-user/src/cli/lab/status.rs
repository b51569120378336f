//! `netsplit lab status`.

use std::{sync::mpsc, time::Duration};

use super::{ExitCode, report};
use crate::{
    agents::agent_here,
    cli::{
        cluster::LabArgs,
        output::{Format, width},
    },
};
use netsplit_base::consequence::Consequence;
use netsplit_history::Checkup;
use netsplit_lab::{HostStatus, Lab, LabStatus, ProxyServer};
use netsplit_protocol::events::EventSink;
use netsplit_report::table::ruled;
use netsplit_spec::secrets::KNOWN;

/// How long the cluster may lack something. A standby that stands still shows within this time.
const PATIENCE: Duration = Duration::from_secs(4);

/// Show the lab's machines, their roles and processes, and their state in HAProxy.
///
/// Exits with 1 if the lab is not healthy or is in maintenance mode, and with 3 if netsplit cannot see whether it is healthy.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  netsplit lab status
  netsplit lab status --name two --format json")]
pub(super) struct Args {
    #[command(flatten)]
    lab: LabArgs,
    /// How to print it.
    #[arg(long, value_enum, default_value = "table")]
    format: Format,
}

pub(super) fn run(args: &Args) -> miette::Result<ExitCode> {
    let lab = args.lab.chosen().and_then(|name| Lab::open(&name)).map_err(report)?;
    let (sender, events) = mpsc::channel();
    let agent = agent_here(lab.inventory(), &EventSink::new(sender));
    let Checkup { lacks, failed_servers, unseen } =
        crate::health::check(lab.inventory(), &agent, &events, PATIENCE);
    let secrets = KNOWN.now();
    let checkup = Checkup { lacks: secrets.in_data(lacks), failed_servers, unseen: secrets.in_data(unseen) };
    let status = lab.status().map_err(report)?.with_checkup(checkup);
    let holders = if status.system.is_none() { lab.address_holders() } else { Vec::new() };
    args.format.print(&status, |_| in_words(&status, &holders, width()) + "\n")?;
    Ok(exit_code(&status))
}

fn exit_code(status: &LabStatus) -> ExitCode {
    let mut findings = Vec::new();
    // In maintenance mode, Patroni would not fail over.
    if !status.problems.is_empty() || status.paused {
        findings.push(Consequence::Harm);
    }
    if !status.unseen.is_empty() {
        findings.push(Consequence::Unknown);
    }
    ExitCode::of_findings(findings)
}

fn health_in_words(status: &LabStatus) -> &'static str {
    if status.healthy {
        "healthy"
    } else if status.problems.is_empty() && !status.unseen.is_empty() {
        "health unknown"
    } else {
        "not healthy"
    }
}

/// `holders` are the nodes that hold the virtual address.
fn in_words(status: &LabStatus, holders: &[&str], width: u16) -> String {
    let mut lines = vec![match &status.system {
        Some(system) => of_system(system, status, width),
        None => of_patroni(status, width),
    }];
    if let [holder] = holders
        && status.problems.is_empty()
    {
        lines.push(format!("{holder} holds the virtual address"));
    }
    lines.extend_from_slice(&status.problems);
    lines.extend_from_slice(&status.unseen);
    lines.join("\n")
}

fn of_system(system: &str, status: &LabStatus, width: u16) -> String {
    let rows = status.hosts.iter().map(|host| {
        let servers = host.servers.iter().map(|(name, pid)| match pid {
            Some(pid) => format!("{name} {pid}"),
            None => format!("{name} does not run"),
        });
        let servers =
            if host.servers.is_empty() { "-".to_owned() } else { servers.collect::<Vec<_>>().join("\n") };
        [host.name.clone(), host.address.clone(), host.role.as_deref().unwrap_or("-").to_owned(), servers]
    });
    let table = ruled(["machine", "address", "role", "processes"], rows, width);
    let health = health_in_words(status);
    let has_roles = status.hosts.iter().any(|host| host.role.is_some());
    let leader = status.leader.as_deref().unwrap_or(if has_roles { "none" } else { "unknown" });
    let is_peer = status.hosts.iter().any(|host| host.name == leader && host.role.as_deref() == Some("peer"));
    let leader = if is_peer { "peers".to_owned() } else { format!("leader {leader}") };
    format!("lab {}: {health}, {leader}, {system}\n{table}", status.name)
}

fn of_patroni(status: &LabStatus, width: u16) -> String {
    let or_dash = |text: Option<&str>| text.unwrap_or("-").to_owned();
    let rows = status.hosts.iter().map(|host| {
        [
            host.name.clone(),
            host.address.clone(),
            or_dash(host.role.as_deref()),
            or_dash(host.state.as_deref()),
            host.timeline.map_or_else(|| "-".to_owned(), |timeline| timeline.to_string()),
            processes(host),
            proxies(&status.haproxy, &host.name),
        ]
    });
    let headings = ["machine", "address", "role", "state", "timeline", "processes", "HAProxy"];
    let table = ruled(headings, rows, width);
    let health = health_in_words(status);
    let paused = if status.paused { ", in maintenance mode" } else { "" };
    format!(
        "lab {}: {health}, leader {}, Patroni {}{paused}\n{table}",
        status.name,
        status.leader.as_deref().unwrap_or("none"),
        status.patroni,
    )
}

fn processes(host: &HostStatus) -> String {
    let pids = [
        ("patroni", host.patroni_pid),
        ("postgres", host.postgres_pid),
        ("etcd", host.etcd_pid),
        ("haproxy", host.haproxy_pid),
    ];
    let running: Vec<_> =
        pids.into_iter().filter_map(|(name, pid)| Some(format!("{name} {}", pid?))).collect();
    if running.is_empty() { "-".to_owned() } else { running.join("\n") }
}

fn proxies(servers: &[ProxyServer], node: &str) -> String {
    let seen: Vec<_> = servers
        .iter()
        .filter(|server| server.server == node)
        .map(|server| format!("{} {}", server.proxy, server.status))
        .collect();
    if seen.is_empty() { "-".to_owned() } else { seen.join("\n") }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::schema::tests::assert_fits;

    #[test]
    fn a_system_shows_its_servers_and_its_problems() {
        let servers = [("a".to_owned(), Some(7)), ("b".to_owned(), None)].into();
        let node = HostStatus {
            name: "n1".to_owned(),
            role: Some("down".to_owned()),
            servers,
            ..HostStatus::default()
        };
        let status = LabStatus {
            schema: 1,
            name: "x".to_owned(),
            system: Some("store".to_owned()),
            problems: vec!["no node leads".to_owned()],
            hosts: vec![node],
            ..LabStatus::default()
        };
        let shown = in_words(&status, &[], 120);
        assert!(shown.starts_with("lab x: not healthy, leader none, store\n"), "{shown}");
        assert!(
            ["a 7", "b does not run", "\nno node leads"].iter().all(|part| shown.contains(part)),
            "{shown}"
        );
    }

    #[test]
    fn only_a_lab_that_is_seen_to_be_healthy_gives_exit_code_0() {
        let one = || vec!["pg2".to_owned()];
        let found = |lacks, unseen| {
            LabStatus::default().with_checkup(Checkup { lacks, unseen, ..Checkup::default() })
        };
        for (status, health, code) in [
            (found(vec![], vec![]), "healthy", 0),
            (LabStatus { paused: true, ..found(vec![], vec![]) }, "healthy", 1),
            (found(one(), one()), "not healthy", 1),
            (found(vec![], one()), "health unknown", 3),
            (
                LabStatus { problems: one(), ..LabStatus::default() }.with_checkup(Checkup::default()),
                "not healthy",
                1,
            ),
        ] {
            assert_eq!((health_in_words(&status), exit_code(&status) as u8), (health, code), "{status:?}");
        }
    }

    #[test]
    fn the_virtual_address_has_its_holder_or_its_problem() {
        let mut status = LabStatus::default();
        assert!(in_words(&status, &["pg2"], 120).ends_with("\npg2 holds the virtual address"));
        status.problems.push("no node holds the virtual address".to_owned());
        assert!(in_words(&status, &[], 120).ends_with("\nno node holds the virtual address"));
    }

    #[test]
    fn a_table_for_people() {
        let host = |name: &str, role: Option<&str>, patroni_pid, etcd_pid| HostStatus {
            name: name.to_owned(),
            address: "10.88.0.1".to_owned(),
            namespace: format!("netns:netsplit-{name}"),
            role: role.map(str::to_owned),
            state: role.map(|_| "running".to_owned()),
            timeline: role.map(|_| 3),
            patroni_pid,
            postgres_pid: patroni_pid.map(|pid: u32| pid + 1),
            etcd_pid,
            ..HostStatus::default()
        };
        let server = |proxy: &str, status: &str| ProxyServer {
            proxy: proxy.to_owned(),
            server: "pg1".to_owned(),
            status: status.to_owned(),
            check: "L7OK".to_owned(),
        };
        let status = LabStatus {
            schema: 1,
            name: "default".to_owned(),
            inventory: "/x".to_owned(),
            leader: Some("pg1".to_owned()),
            patroni: "4.1.5".to_owned(),
            paused: true,
            healthy: false,
            hosts: vec![
                host("pg1", Some("leader"), Some(100), None),
                host("pg2", None, None, None),
                host("dcs", None, None, Some(7)),
            ],
            haproxy: vec![server("primary", "UP"), server("replica", "DOWN")],
            ..LabStatus::default()
        };
        assert_fits("lab-status", &status);
        insta::assert_snapshot!(in_words(&status, &[], 120));
    }
}
