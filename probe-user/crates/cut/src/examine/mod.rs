//! Tries which ways of cutting this host has, for `netsplit doctor`.

mod attempt;
mod trial;

use crate::backend::{
    kernels::{OLDEST, Release},
    privilege_fix,
};
use netsplit_host::{missing_capabilities, missing_for_ebpf};
use netsplit_protocol::agent::{Ability, CheckResult};

/// Tries each way of cutting. Changes nothing outside network namespaces that it makes itself.
pub fn examine() -> Vec<CheckResult> {
    let mut findings = vec![age(&rustix::system::uname().release().to_string_lossy()), privileges()];
    if findings.iter().all(|finding| finding.verdict != Ability::Missing) {
        findings.extend(trial::trials());
    }
    findings
}

/// Reports whether netsplit is tested on this kernel. On older kernels, everything is still tried.
fn age(kernel: &str) -> CheckResult {
    if Release::of(kernel).is_some_and(|release| release >= OLDEST) {
        return CheckResult::works("kernel", format!("{OLDEST}, the oldest that is supported, or newer"));
    }
    let seen = format!("older than {OLDEST}, the oldest that is supported");
    let fix = "netsplit is not tested on this kernel; the checks below show what works";
    CheckResult::fails("kernel", Ability::Lacking, seen, fix)
}

fn privileges() -> CheckResult {
    let missing = missing_for_ebpf().join(", ");
    if missing.is_empty() {
        return CheckResult::works("privileges", "all that netsplit needs".to_owned());
    }
    let (verdict, so) = if missing_capabilities().is_empty() {
        (Ability::Lacking, "only nft can cut")
    } else {
        (Ability::Missing, "nothing else could be tried")
    };
    CheckResult::fails("privileges", verdict, format!("{missing} missing, so {so}"), privilege_fix())
}
