//! Reads what `HAProxy`'s own health checks have met.

use std::io;

use crate::discover::haproxy::ask_socket;
use netsplit_model::{
    cluster::{HaproxyConfig, Target},
    haproxy_stats::{self, StatRow},
    paths::{CheckAnswer, PATIENCE, ProxyChecks, ServerCheck},
};

pub(super) fn read(place: &Target, configs: &[HaproxyConfig]) -> ProxyChecks {
    let mut all = Vec::new();
    for config in configs {
        match config.stats_socket.as_ref().map(|socket| ask_socket(place, socket, "show stat", PATIENCE)) {
            Some(Ok(answer)) => all.extend(checks_in(&answer)),
            Some(Err(error)) if error.kind() == io::ErrorKind::WouldBlock => return ProxyChecks::Silent,
            _ => return ProxyChecks::Unread,
        }
    }
    ProxyChecks::Read(all)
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
