//! Reads what `HAProxy`'s own health checks have met.

use std::{io, time::Duration};

use serde::Deserialize;

use crate::discover::haproxy::ask_socket;
use netsplit_model::{
    cluster::{HaproxyConfig, Target},
    paths::{CheckAnswer, ProxyChecks, ServerCheck},
};

const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// A row of `show stat` (`HAProxy` management guide, 9.1).
#[derive(Deserialize)]
struct Row {
    #[serde(rename = "# pxname")]
    backend: String,
    svname: String,
    status: String,
    check_status: String,
    check_code: String,
    #[serde(default)]
    last_chk: String,
}

pub(super) fn read(place: &Target, configs: &[HaproxyConfig]) -> ProxyChecks {
    let mut all = Vec::new();
    for config in configs {
        match config
            .stats_socket
            .as_ref()
            .map(|socket| ask_socket(place, socket, "show stat", ANSWER_TIMEOUT))
        {
            Some(Ok(answer)) => all.extend(checks_in(&answer)),
            Some(Err(error)) if error.kind() == io::ErrorKind::WouldBlock => return ProxyChecks::Silent,
            _ => return ProxyChecks::Unread,
        }
    }
    ProxyChecks::Read(all)
}

pub(super) fn checks_in(answer: &str) -> Vec<ServerCheck> {
    let check = |row: Row| {
        let answer = row.answer()?;
        let status = format!("{} {}", row.check_status.trim_start_matches("* "), row.check_code);
        Some(ServerCheck {
            backend: row.backend,
            server: row.svname,
            answer,
            status: status.trim_end().to_owned(),
        })
    };
    csv::Reader::from_reader(answer.as_bytes()).deserialize().flatten().filter_map(check).collect()
}

impl Row {
    /// Patroni answers a check with 200 or 503. A timeout or a refusal can be out of date, and netsplit's own connection shows those.
    fn answer(&self) -> Option<CheckAnswer> {
        // While the next check runs, the status has a `*`, and the code can be 0 again.
        let has_code = !self.check_status.starts_with('*');
        let other_role = (self.status == "DOWN").then_some(CheckAnswer::OtherRole);
        match self.check_status.trim_start_matches("* ") {
            // It can also follow another server, or have no check.
            "L7OK" | "L6OK" | "L4OK" | "PROCOK" | "" => {
                ["UP", "no check"].contains(&&*self.status).then_some(CheckAnswer::Passes)
            }
            // `expect string` has not found its text.
            "L7RSP" if self.last_chk.contains("content") => other_role,
            "L7STS" if ["200", "503"].contains(&&*self.check_code) => other_role,
            "L7RSP" | "L7STS" => has_code.then_some(CheckAnswer::Broken),
            "SOCKERR" | "L6RSP" => Some(CheckAnswer::Broken),
            _ => None,
        }
    }
}
