//! The findings of `doctor` about the cluster's health.

use std::{sync::mpsc::Receiver, time::Duration};

use netsplit_history::Checkup;
use netsplit_protocol::{
    agent::{Ability, Agent, CheckResult, Risk},
    events::Event,
};
use netsplit_spec::{cluster::Inventory, system::SystemKind};

const WHAT: &str = "health";

/// The check that asks the Patronis whether their standbys stream.
const REPLICATION: &str = "replication";

/// How long the cluster may lack something. A run waits, too.
const PATIENCE: Duration = Duration::from_secs(20);

/// Adds what keeps the cluster from being healthy, unless no run can begin anyway. `events` are those of the agent.
pub(super) fn check(
    cluster: &Inventory,
    agent: &dyn Agent,
    events: &Receiver<Event>,
    findings: &mut Vec<CheckResult>,
) {
    // An inventory of plain nodes describes no cluster that could be healthy.
    if findings.iter().any(CheckResult::prevents_tests) || cluster.kind() == SystemKind::Nodes {
        return;
    }
    // Without roles, only `ready` shows the health, and it has just been tried.
    let patience = if cluster.why_no_roles().is_some() { Duration::ZERO } else { PATIENCE };
    add(&crate::health::check(cluster, agent, events, patience), findings);
}

/// The watch replaces what the Patronis said a moment earlier. Their fix for a standby stays.
fn add(checkup: &Checkup, findings: &mut Vec<CheckResult>) {
    let standbys: Vec<_> = findings.extract_if(.., |finding| finding.what == REPLICATION).collect();
    if !checkup.lacks.is_empty() {
        let fix = standbys.first().and_then(|standby| standby.fix.as_deref());
        let fix =
            fix.unwrap_or("repair the cluster; `netsplit watch --cluster FILE` shows when it is healthy");
        findings.push(CheckResult::fails(WHAT, Ability::Missing, checkup.lacks.join("; "), fix));
    }
    if !checkup.failed_servers.is_empty() {
        let fix = "start or repair it; `netsplit paths --cluster FILE` tries its connections";
        let failed = CheckResult::fails(WHAT, Ability::Lacking, checkup.failed_servers.join("; "), fix);
        findings.push(failed.with_risk(Risk::BreaksFailover));
    }
    if !checkup.unseen.is_empty() {
        let fix = "start what is down, or correct the inventory or its logins; `netsplit watch --cluster FILE` shows what netsplit sees";
        let unseen = CheckResult::fails(WHAT, Ability::Lacking, checkup.unseen.join("; "), fix);
        findings.push(unseen.with_risk(Risk::Unseen));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_watch_replaces_what_the_patronis_said() {
        let before = CheckResult::fails(REPLICATION, Ability::Lacking, String::new(), "reinit").of("pg1");
        let after = |lacks: &[&str], unseen: &[&str]| {
            let words = |all: &[&str]| all.iter().map(ToString::to_string).collect();
            let mut findings = vec![before.clone()];
            add(&Checkup { lacks: words(lacks), unseen: words(unseen), ..Checkup::default() }, &mut findings);
            findings
        };
        let seen = "pg2: it does not stream";
        assert_eq!(
            after(&[seen], &[]),
            [CheckResult::fails(WHAT, Ability::Missing, seen.to_owned(), "reinit")]
        );
        assert_eq!(after(&[], &[]), []);
        assert_eq!(after(&[], &["pg2: not seen yet"])[0].risk, Some(Risk::Unseen));
    }
}
