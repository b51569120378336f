//! Reads what `HAProxy`'s own health checks have met.

use std::{io, time::Duration};

use serde::Deserialize;

use crate::discover::haproxy::ask_socket;
use netsplit_model::{
    cluster::{HaproxyConfig, Target},
    paths::{BrokenCheck, ProxyChecks},
};

const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// A row of `show stat` (`HAProxy` management guide, 9.1).
#[derive(Deserialize)]
struct Row {
    #[serde(rename = "# pxname")]
    backend: String,
    svname: String,
    check_status: String,
    check_code: String,
}

pub(super) fn read(place: &Target, configs: &[HaproxyConfig]) -> ProxyChecks {
    let mut broken = Vec::new();
    for config in configs {
        match config
            .stats_socket
            .as_ref()
            .map(|socket| ask_socket(place, socket, "show stat", ANSWER_TIMEOUT))
        {
            Some(Ok(answer)) => broken.extend(broken_in(&answer)),
            Some(Err(error)) if error.kind() == io::ErrorKind::WouldBlock => return ProxyChecks::Silent,
            _ => return ProxyChecks::Unread,
        }
    }
    ProxyChecks::Broken(broken)
}

/// Patroni answers a check with 200 or 503. A timeout or a refusal can be out of date, and netsplit's own connection shows those.
pub(super) fn broken_in(answer: &str) -> Vec<BrokenCheck> {
    let mut reader = csv::Reader::from_reader(answer.as_bytes());
    let broken = |row: Row| {
        let status = row.check_status.trim_start_matches("* ");
        // While the next check runs, the status has a `*`, and the code can be 0 again.
        let has_code = !row.check_status.starts_with('*');
        let is_broken = match status {
            "SOCKERR" | "L6RSP" => true,
            "L7RSP" | "L7STS" => has_code && !["200", "503"].contains(&&*row.check_code),
            _ => false,
        };
        let status = format!("{status} {}", row.check_code).trim_end().to_owned();
        is_broken.then_some(BrokenCheck { backend: row.backend, server: row.svname, status })
    };
    reader.deserialize().flatten().filter_map(broken).collect()
}
