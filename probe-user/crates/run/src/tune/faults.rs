//! The scenarios that measure a goal, and what their runs say of it.

use std::path::Path;

use serde::Serialize;

use super::model::{Candidate, Goal, OLD_PRIMARY_S, real};
use crate::compare::{Comparison, Factor, Reading, Run, Variant};
use netsplit_check::verdict::RunVerdict;
use netsplit_scenario::{PreparedScenario, Scenario};

/// At so many moments of Patroni's loop, each fault must meet the goal. The first one is the worst that is known.
pub const MOMENTS: u8 = 5;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fault {
    Dead,
    Isolated,
    Interrupted,
}

impl Fault {
    const ALL: [Self; 3] = [Self::Dead, Self::Isolated, Self::Interrupted];

    fn word(self) -> &'static str {
        match self {
            Self::Dead => "dead",
            Self::Isolated => "isolated",
            Self::Interrupted => "interrupted",
        }
    }
}

/// A fault of the primary at one moment of Patroni's loop.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Case {
    pub fault: Fault,
    /// From 1.
    pub moment: u8,
}

/// What one run says of the goal.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Outcome {
    #[serde(flatten)]
    pub case: Case,
    /// The run's directory, below that of the tuning.
    pub directory: String,
    /// Whether the run met the goal. `None` if it does not show that.
    pub met: Option<bool>,
    pub outage_s: Option<f64>,
    /// Whether the outage is only a lower bound.
    pub at_least: bool,
    /// The lost writes of all clients, also of those beside the old primary.
    pub lost_writes: Option<f64>,
    /// The part of them that clients on the applications' route lost.
    pub lost_by_applications: Option<f64>,
    pub split_brain_s: Option<f64>,
    /// Whether the isolated primary was still writable when a standby could have taken over, but for etcd's election.
    #[serde(skip)]
    pub is_demoted_late: bool,
    pub reason: Option<String>,
}

const OFF_THE_NETWORK: &str =
    r#"{ rule = [{ node = "@leader", direction = "both", protocol = "any", action = "drop" }] }"#;

impl Case {
    /// Returns all faults at the first so many moments.
    pub fn up_to(moments: u8) -> impl Iterator<Item = Self> {
        (1..=moments).flat_map(|moment| Fault::ALL.map(|fault| Self { fault, moment }))
    }

    pub fn factors() -> Vec<Factor> {
        vec![
            Factor { key: "primary".to_owned(), levels: Fault::ALL.map(|it| it.word().to_owned()).into() },
            Factor { key: "moment".to_owned(), levels: (1..=MOMENTS).map(|it| it.to_string()).collect() },
        ]
    }

    fn levels(self) -> Vec<String> {
        vec![self.fault.word().to_owned(), self.moment.to_string()]
    }

    /// Returns the time from a renewal of the leader key to the fault. A failover is longest just after a renewal, and an interruption is
    /// worst just before one. A cut begins up to a second late.
    fn delay_s(self, loop_s: f64) -> f64 {
        let step = f64::from(self.moment - 1);
        match self.fault {
            Fault::Interrupted if self.moment <= 3 => {
                [-1.0_f64, -1.5, -0.5][usize::from(self.moment - 1)].rem_euclid(loop_s).abs()
            }
            Fault::Interrupted => loop_s * (step - 3.0) / 2.0,
            _ => loop_s * (step / f64::from(MOMENTS)).powi(2),
        }
    }

    pub fn variant(self, goal: &Goal, settings: &Candidate) -> miette::Result<Variant> {
        let span = |seconds: f64| format!("\"{:.0}ms\"", (seconds * 1000.0).max(1.0));
        let delay_s = self.delay_s(real(settings.timings.loop_wait));
        let patience = span(settings.worst_s().max(goal.outage_s) + 20.0);
        let failover = |fault: &str| {
            let steps = format!(
                "{fault},\n  {{ until = \"writes-back\", within = {patience} }},\n  {{ wait = \"2s\" }}"
            );
            (steps, format!("{{ that = \"new-leader\", within = {patience} }}"), span(goal.outage_s))
        };
        let (steps, mut expect, outage) = match self.fault {
            Fault::Dead => failover(r#"{ power_off = true, node = "@leader" }"#),
            Fault::Isolated => failover(OFF_THE_NETWORK),
            Fault::Interrupted => (
                format!("{OFF_THE_NETWORK},\n  {{ wait = {} }},\n  {{ revert = true }},\n  {{ wait = \"retry_timeout + 2s\" }},\n  {{ until = \"writing\", within = {patience} }}", span(goal.survive_s)),
                r#"{ that = "leader-unchanged" }, { that = "timeline-unchanged" }, { that = "log", lacks = "Demoting self" }"#.to_owned(),
                "\"any\"".to_owned(),
            ),
        };
        // etcd's election keeps the key longer. That would hide the split brain of a primary that does not lead etcd.
        if self.fault == Fault::Isolated && settings.election.is_some() {
            let takeover = span(real(settings.timings.ttl) - delay_s + OLD_PRIMARY_S);
            expect = format!(
                r#"{expect}, {{ that = "inside", node = "@leader", writable = false, within = {takeover} }}"#
            );
        }
        let lost = if goal.no_lost_writes { "0" } else { "\"any\"" };
        let text = format!(
            r#"title = "The primary is {fault}, {delay_s:.1} s after it has renewed its key"
step = [
  {{ until = "leader-renewed", within = "2 * loop_wait + 10s", required = true }},
  {{ wait = {delay} }},
  {steps},
]
expect = [{expect}]

[accept]
outage = {outage}
lost_writes = {lost}
lost_writes_anywhere = {lost}
recovery = "any"
because = "These are the goals of the tuning."
"#,
            fault = self.fault.word(),
            delay = span(delay_s),
        );
        let name = self.levels().join("-");
        let prepared = PreparedScenario::new(Scenario::parse(&name, &name, &text)?, Path::new(""))?;
        Ok(Variant { levels: self.levels(), name, prepared, backend: None })
    }

    fn outcome(self, folder: &str, run: &Run) -> Outcome {
        let figures = run.figures.as_ref().filter(|_| run.counts);
        let lost = run.readings.get("lost_anywhere").copied().and_then(Reading::counted);
        // With a failover, only the expectation about the old primary can fail.
        let has_failed_over = figures.is_some_and(|it| it.outage.value.is_some() && !it.outage.at_least);
        let is_demoted_late =
            self.fault == Fault::Isolated && run.verdict == Some(RunVerdict::Fail) && has_failed_over;
        Outcome {
            case: self,
            is_demoted_late,
            directory: format!("{folder}/{}", run.directory),
            met: match run.verdict.filter(|_| run.counts) {
                Some(RunVerdict::Pass) => Some(true),
                Some(RunVerdict::Fail | RunVerdict::NotAcceptable) => Some(false),
                _ => None,
            },
            outage_s: figures.and_then(|it| it.outage.value),
            at_least: figures.is_some_and(|it| it.outage.at_least),
            lost_writes: figures.and_then(|it| lost.or(it.lost_writes.value)),
            // With a limit, the figure is that of all clients.
            lost_by_applications: figures
                .filter(|it| it.lost_writes.limit.is_none())
                .and_then(|it| it.lost_writes.value),
            split_brain_s: figures.and_then(|it| it.split_brain.value),
            reason: match (self.fault, run.verdict) {
                (Fault::Interrupted, Some(RunVerdict::Fail)) => {
                    Some("the interruption demoted the primary".to_owned())
                }
                _ if is_demoted_late => {
                    Some("the isolated primary stayed writable for longer than `ttl`".to_owned())
                }
                _ => run.reason.clone(),
            },
        }
    }
}

/// Returns the scenario that measures the failover on the real cluster. It leaves SSH open.
///
/// With `leaders_together`, it cuts etcd's leader and demands a new primary. So it cannot pass if the leaders are apart.
pub fn confirmation(goal: &Goal, leaders_together: bool, more_ssh_ports: &[u16]) -> String {
    let ssh = [22].iter().chain(more_ssh_ports).map(u16::to_string).collect::<Vec<_>>().join(", ");
    let lost = if goal.no_lost_writes { "0" } else { "\"any\"" };
    let outage_ms = (goal.outage_s * 1000.0).max(1.0);
    let patience_s = goal.outage_s + 30.0;
    let subject = if leaders_together { "etcd's leader, which must be the primary," } else { "The primary" };
    let node = if leaders_together { "@etcd-leader" } else { "@leader" };
    format!(
        r#"title = "{subject} loses its network, except SSH"
step = [
  {{ until = "leader-renewed", within = "2 * loop_wait + 10s", required = true }},
  {{ rule = [{{ node = "{node}", direction = "both", protocol = "any", action = "drop", except = [{{ protocol = "tcp", ports = [{ssh}] }}] }}] }},
  {{ until = "writes-back", within = "{patience_s:.0}s" }},
]
expect = [{{ that = "new-leader", within = "{patience_s:.0}s" }}, {{ that = "writes-back", within = "{patience_s:.0}s" }}]

[accept]
outage = "{outage_ms:.0}ms"
lost_writes = {lost}
lost_writes_anywhere = {lost}
because = "These are the goals of the tuning."
"#
    )
}

/// Reads the runs of a comparison, without those that an interrupt has cut short.
pub fn outcomes(comparison: &Comparison) -> Vec<Outcome> {
    let of_case = |case: Case| {
        let runs = comparison
            .cells
            .iter()
            .filter(move |cell| cell.levels == case.levels())
            .flat_map(|cell| &cell.runs);
        runs.filter(|run| run.counts || !comparison.interrupted)
            .map(move |run| case.outcome(&comparison.id, run))
    };
    Case::up_to(MOMENTS).flat_map(of_case).collect()
}
