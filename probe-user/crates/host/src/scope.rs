//! Lets a helper process outlive the session that started it.

use std::{fs, process::Command, time::Duration};

use crate::Program;

/// How long systemd may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// Asks systemd for a scope of a helper process's own. Otherwise, systemd may end the helper together with the SSH session or the service that
/// started it (`KillUserProcesses=` in logind.conf(5), `KillMode=` in systemd.kill(5)).
pub fn give_scope(purpose: &str, helper: u32) {
    // A systemd outside this PID namespace would take the number for that of another process.
    if fs::read_to_string("/proc/1/comm").is_ok_and(|name| name.trim_end() == "systemd") {
        let (scope, pid) = (format!("netsplit-{purpose}-{helper}.scope"), helper.to_string());
        let mut busctl = Command::new("busctl");
        busctl
            .args(["--allow-interactive-authorization=no", "call", "org.freedesktop.systemd1"])
            .args(["/org/freedesktop/systemd1", "org.freedesktop.systemd1.Manager", "StartTransientUnit"])
            .args(["ssa(sv)a(sa(sv))", &scope, "fail", "1", "PIDs", "au", "1", &pid, "0"]);
        if let Err(error) = Program::new(busctl).succeed(ANSWER_TIMEOUT, &|| false) {
            tracing::debug!(%error, purpose, "systemd may end a helper process too early");
        }
    }
}
