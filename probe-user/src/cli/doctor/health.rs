//! Whether a cluster is healthy, by the rules that a run waits for.

use std::{
    sync::mpsc::Receiver,
    thread,
    time::{Duration, Instant},
};

use netsplit_judge::record::View;
use netsplit_model::{
    agent::{Ability, Agent, CheckResult, Refused, Request, TO_THE_END, Watching},
    causes::in_a_line,
    cluster::Inventory,
    events::Event,
};

const WHAT: &str = "health";

/// The check that asks the Patronis whether their standbys stream.
const REPLICATION: &str = "replication";

/// How long the cluster may lack something. A run waits, too.
const PATIENCE: Duration = Duration::from_secs(20);
const GLANCE: Duration = Duration::from_millis(500);

/// Watches the cluster without a client, and adds what keeps a run from beginning. `events` are those of the agent.
pub(super) fn check(
    cluster: &Inventory,
    agent: &dyn Agent,
    events: &Receiver<Event>,
    findings: &mut Vec<CheckResult>,
) {
    // The commands of a described system were tried already.
    if cluster.profile().is_probed_by_writes {
        return;
    }
    if findings.iter().all(|finding| finding.verdict != Ability::Missing) {
        let lacks = watch(cluster, agent, events).unwrap_or_else(|why| vec![in_a_line(&why)]);
        // The observers also end with the agent.
        let _ = agent.call::<()>(Request::EndWatch { last_check: Duration::ZERO }, TO_THE_END);
        add(&lacks, findings);
    }
    for finding in findings.iter_mut().filter(|finding| finding.what == REPLICATION) {
        finding.verdict = Ability::Missing;
    }
}

fn watch(cluster: &Inventory, agent: &dyn Agent, events: &Receiver<Event>) -> Result<Vec<String>, Refused> {
    agent.call::<()>(Request::Watch(Watching::Live { writes: false }), TO_THE_END)?;
    agent.call::<()>(Request::Seen { within: PATIENCE }, TO_THE_END)?;
    let mut view = View { kind: cluster.kind(), ..View::default() };
    view.set_up(&cluster.setup());
    let began = Instant::now();
    loop {
        // An agent's answer can overtake its events.
        thread::sleep(GLANCE);
        for event in events.try_iter() {
            view.take(&event);
        }
        let lacks = view.lacks(&cluster.names());
        if lacks.is_empty() || began.elapsed() >= PATIENCE {
            return Ok(lacks);
        }
    }
}

/// The watch replaces what the Patronis said a moment earlier. Their fix for a standby stays.
fn add(lacks: &[String], findings: &mut Vec<CheckResult>) {
    let standbys: Vec<_> = findings.extract_if(.., |finding| finding.what == REPLICATION).collect();
    if !lacks.is_empty() {
        let fix = standbys.first().and_then(|standby| standby.fix.as_deref());
        let fix =
            fix.unwrap_or("repair the cluster; `netsplit watch --cluster FILE` shows when it is healthy");
        findings.push(CheckResult::fails(WHAT, Ability::Missing, lacks.join("; "), fix));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_standby_that_does_not_stream_is_missing_unless_it_has_caught_up() {
        let seen = "pg2: it does not stream".to_owned();
        let before =
            vec![CheckResult::fails(REPLICATION, Ability::Lacking, String::new(), "reinit").of("pg1")];
        let missing = CheckResult::fails(WHAT, Ability::Missing, seen.clone(), "reinit");
        for (lacks, after) in [(vec![seen], vec![missing]), (vec![], vec![])] {
            let mut findings = before.clone();
            add(&lacks, &mut findings);
            assert_eq!(findings, after);
        }
    }
}
