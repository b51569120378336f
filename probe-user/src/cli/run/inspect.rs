//! Finds out whether a run can begin on a cluster that netsplit did not make.

use std::{
    thread,
    time::{Duration, Instant},
};

use super::reserve::no_run;
use crate::{
    agents::refused,
    cli::{doctor::joined, exit::Interrupted, output::say},
};
use netsplit_protocol::{
    agent::{Ability, Agent, CheckResult, Request, StopCheck, TO_THE_END},
    events::Configured,
};
use netsplit_spec::cluster::{Inventory, Timings};

/// Tries what a run needs of a cluster that netsplit did not make, and says what the runs will do without. Fails if no run can begin.
///
/// If netsplit's client cannot log in, fails if the runs need it (`needs_client`). Otherwise, removes it from the inventory.
pub(super) fn inspect(
    cluster: &mut Inventory,
    agent: &dyn Agent,
    needs_client: bool,
    stop: &StopCheck<'_>,
) -> miette::Result<()> {
    let (findings, missing) = recovered(cluster, agent, stop)?;
    let no_client = |one: &&CheckResult| one.what == CheckResult::CLIENT && one.verdict == Ability::Lacking;
    // If `connect` is empty, the operator wants no client.
    let client = findings.iter().find(no_client).filter(|_| cluster.why_no_client().is_none());
    if let Some(missing) = missing.as_ref().or(client.filter(|_| needs_client)) {
        return Err(no_run(cluster, &missing.to_string(), missing.fix.clone()));
    }
    if client.is_some() {
        cluster.leave_out_client();
    }
    if let Ok(configured) = agent.call::<Configured>(Request::Settings, stop) {
        cluster.timings = Timings::in_force(&configured.typed(), cluster.setup().version.as_deref());
    }
    for line in lacks(&findings) {
        say(&line);
    }
    Ok(())
}

/// Tries what a run needs, and tries again while the cluster may still recover, such as from the last run. Returns all
/// findings, and the one that prevents a run. Fails with [`Interrupted`] if the operator ends the wait.
fn recovered(
    cluster: &Inventory,
    agent: &dyn Agent,
    stop: &StopCheck<'_>,
) -> miette::Result<(Vec<CheckResult>, Option<CheckResult>)> {
    let (began, patience, mut told) = (Instant::now(), cluster.detection(), None);
    while !stop() {
        let findings: Vec<CheckResult> = agent.call(Request::Inspect, TO_THE_END).map_err(refused)?;
        let findings = netsplit_spec::secrets::KNOWN.now().in_data(findings);
        let missing = joined(findings.iter().filter(|finding| finding.verdict == Ability::Missing));
        let order = |one: &CheckResult| match &*one.what {
            // It lasts until an operator ends it.
            CheckResult::MAINTENANCE => 0,
            // A server that is down can be the cause of everything else.
            CheckResult::PROCESSES => 1,
            // These are often only effects.
            CheckResult::REST => 3,
            CheckResult::CLIENT => 4,
            _ => 2,
        };
        let missing = missing.into_iter().min_by_key(order);
        // The client reaches a new leader only when PostgreSQL is promoted and a load balancer has noticed it.
        let may_recover = |one: &&CheckResult| match &*one.what {
            CheckResult::PROCESSES | CheckResult::LEADER_KEY | CheckResult::ROLE | CheckResult::REST => true,
            CheckResult::CLIENT => told.is_some(),
            _ => false,
        };
        let goes_on = began.elapsed() < patience;
        let Some(lacks) = missing.as_ref().filter(may_recover).filter(|_| goes_on) else {
            return Ok((findings, missing));
        };
        // The cause can change, for example when a node that restarts is back, and another one is still down.
        let cause = Some((lacks.place.clone(), lacks.what.clone()));
        if told != cause {
            let left = if told.is_none() { patience } else { patience.saturating_sub(began.elapsed()) };
            say(&format!(
                "waiting up to {} s for the cluster to recover: {}",
                left.as_secs(),
                with_fix(lacks)
            ));
            told = cause;
        }
        thread::sleep(Duration::from_millis(500));
    }
    Err(Interrupted.into())
}

/// Says what a run will not see or do.
fn lacks(findings: &[CheckResult]) -> Vec<String> {
    // A run takes unnamed settings from Patroni.
    let is_lacking = |finding: &&CheckResult| {
        finding.verdict == Ability::Lacking && finding.what != CheckResult::UNNAMED_SETTINGS
    };
    let lacking = joined(findings.iter().filter(is_lacking));
    let mut lines = Vec::new();
    if !lacking.is_empty() {
        let heading =
            "Runs will do without the following; `netsplit doctor --cluster FILE` also shows what works:";
        lines.push(heading.to_owned());
    }
    lines.extend(lacking.iter().map(|one| format!("  {}", with_fix(one))));
    lines
}

pub(super) fn with_fix(one: &CheckResult) -> String {
    let fix = one.fix.as_ref().map_or_default(|fix| format!(" ({fix})"));
    format!("{one}{fix}")
}

#[cfg(test)]
mod tests {
    use std::{mem, sync::Mutex};

    use super::*;
    use crate::cli::{ExitCode, run::briefing::tests::cluster};
    use netsplit_base::threads::lock;
    use netsplit_protocol::agent::{Answer, Refused};

    /// The first answer has these findings, and all later ones have none.
    struct Recovers(Mutex<Vec<CheckResult>>);

    impl Agent for Recovers {
        fn ask(&self, _: Request, _: &StopCheck<'_>) -> Result<Answer, Refused> {
            Ok(Answer::Findings(mem::take(&mut *lock(&self.0))))
        }
    }

    #[test]
    fn a_run_begins_when_the_cluster_has_recovered_or_names_the_cause() {
        const LEADER: &str = CheckResult::LEADER_KEY;
        const SERVERS: &str = CheckResult::PROCESSES;
        for (ttl, missing, cause) in [
            (30, &[LEADER, SERVERS][..], None),
            (30, &[CheckResult::ROLE], None),
            (0, &[LEADER, SERVERS], Some(SERVERS)),
            (0, &[CheckResult::CLIENT, LEADER], Some(LEADER)),
            // Only if the cluster has recovered does a load balancer need more time.
            (30, &[CheckResult::CLIENT], Some(CheckResult::CLIENT)),
            (30, &[SERVERS, CheckResult::MAINTENANCE], Some(CheckResult::MAINTENANCE)),
        ] {
            let mut cluster = cluster(&["pg1", "pg2"]);
            cluster.timings.ttl = ttl;
            let missing =
                missing.iter().map(|what| CheckResult::fails(what, Ability::Missing, "no".to_owned(), "x"));
            let agent = Recovers(Mutex::new(missing.collect()));
            let inspected = inspect(&mut cluster, &agent, false, TO_THE_END);
            let refusal = cause.map(|cause| format!("no run can begin on `orders`: {cause}: no"));
            assert_eq!(inspected.err().map(|error| error.to_string()), refusal);
            let interrupted = inspect(&mut cluster, &agent, false, &|| true).unwrap_err();
            assert_eq!(ExitCode::of(&interrupted), ExitCode::Interrupted);
        }
    }

    #[test]
    fn the_briefing_names_what_a_run_lacks() {
        let findings = [
            CheckResult::works("processes", "Patroni and PostgreSQL run".to_owned()).of("pg1"),
            CheckResult::fails(
                "Patroni's log",
                Ability::Lacking,
                "the inventory names none".to_owned(),
                "correct `patroni_log`",
            )
            .of("pg2"),
        ];
        assert_eq!(lacks(&findings[..1]), [""; 0]);
        let unnamed =
            CheckResult::fails(CheckResult::UNNAMED_SETTINGS, Ability::Lacking, String::new(), "name them");
        assert_eq!(lacks(&[unnamed]), [""; 0]);
        assert_eq!(
            lacks(&findings)[1..],
            ["  pg2: Patroni's log: the inventory names none (correct `patroni_log`)"]
        );
    }
}
