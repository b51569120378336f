//! Reads what `HAProxy`'s own health checks have met.

use std::{io, time::Instant};

use crate::{discover::haproxy::ask_socket, observe::postgres::haproxy::read_page};
use netsplit_host::block_on;
use netsplit_protocol::paths::{CheckAnswer, PATIENCE, ProxyChecks, ServerCheck};
use netsplit_spec::{
    cluster::{HaproxyConfig, Node},
    haproxy_stats::{self, StatRow},
};

pub(super) fn read(machine: &Node, configs: &[HaproxyConfig]) -> ProxyChecks {
    let mut all = Vec::new();
    for config in configs {
        let answer = match &config.stats_socket {
            Some(socket) => match ask_socket(&machine.transport, socket, "show stat", PATIENCE) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return ProxyChecks::Silent,
                answer => answer.ok(),
            },
            None => page(machine, config).filter(|page| serves_as_configured(page, config)),
        };
        let Some(answer) = answer else { return ProxyChecks::Unread };
        all.extend(checks_in(&answer));
    }
    ProxyChecks::Read(all)
}

fn page(machine: &Node, config: &HaproxyConfig) -> Option<String> {
    let (address, section) = config.page()?;
    let url = format!("http://{address}{}", section.page.as_ref()?);
    let deadline = Instant::now() + PATIENCE;
    loop {
        match block_on(read_page(machine, url.clone())).ok()? {
            Err(error) if error.kind() == io::ErrorKind::TimedOut && Instant::now() < deadline => {}
            answer => return String::from_utf8(answer.ok()?).ok(),
        }
    }
}

/// Returns whether a statistics page has each server of the file in service. If not, only the socket shows what `HAProxy` does instead.
fn serves_as_configured(page: &str, config: &HaproxyConfig) -> bool {
    let is_in_service = |row: &StatRow| !["MAINT", "DRAIN"].iter().any(|word| row.status.starts_with(word));
    let rows: Vec<_> = haproxy_stats::rows(page.as_bytes()).flatten().filter(is_in_service).collect();
    config.sections.iter().all(|section| {
        let is_shown =
            |name: &String| rows.iter().any(|row| row.proxy == section.name && row.server == *name);
        section.servers.keys().all(is_shown)
    })
}

pub(super) fn checks_in(answer: &str) -> Vec<ServerCheck> {
    haproxy_stats::rows(answer.as_bytes()).flatten().filter_map(server_check).collect()
}

fn server_check(row: StatRow) -> Option<ServerCheck> {
    let answer = check_answer(&row)?;
    let status = format!("{} {}", row.last_check_status(), row.check_code);
    Some(ServerCheck { backend: row.proxy, server: row.server, answer, status: status.trim_end().to_owned() })
}

/// Returns what the server has answered to the last check. Patroni answers with 200 or 503.
///
/// Returns `None` for a timeout or a refusal. Those can be out of date, and netsplit's own connection shows them.
fn check_answer(row: &StatRow) -> Option<CheckAnswer> {
    // While the next check runs, the code can be 0 again.
    let has_code = !row.is_check_running();
    let other_role = (row.status == "DOWN").then_some(CheckAnswer::OtherRole);
    match row.last_check_status() {
        // It can also follow another server, or have no check.
        "L7OK" | "L6OK" | "L4OK" | "PROCOK" | "" => {
            ["UP", "no check"].contains(&&*row.status).then_some(CheckAnswer::Passes)
        }
        // `expect string` has not found its text.
        "L7RSP" if row.check_text.contains("content") => other_role,
        "L7STS" if ["200", "503"].contains(&&*row.check_code) => other_role,
        "L7RSP" | "L7STS" => has_code.then_some(CheckAnswer::Broken),
        "SOCKERR" | "L6RSP" => Some(CheckAnswer::Broken),
        _ => None,
    }
}
