//! The scenarios that measure a goal, and what their runs say of it.

use std::{path::Path, time::Duration};

use serde::Serialize;

use super::model::{Candidate, Goal, OLD_PRIMARY_S, real};
use crate::compare::{ComparedRun, Comparison, Factor, Reading, Variant};
use netsplit_check::verdict::RunVerdict;
use netsplit_scenario::{
    Condition, PreparedScenario, Scenario,
    draft::{
        DraftEnds, DraftException, DraftExpectation, DraftRule, DraftRules, DraftSpan, DraftStep,
        DraftStepKind, ScenarioDraft,
    },
};
use netsplit_spec::{
    accept::{Accept, Any, CountLimit, TimeLimit},
    policy::Role,
};

/// At so many moments of Patroni's loop, each fault must meet the goal. The first one is the worst that is known.
pub const MOMENTS: u8 = 5;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum PrimaryFault {
    Dead,
    Isolated,
    Interrupted,
}

impl PrimaryFault {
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
pub struct TuningCase {
    pub fault: PrimaryFault,
    /// From 1.
    pub moment: u8,
}

/// What one run says of the goal.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct CaseOutcome {
    #[serde(flatten)]
    pub case: TuningCase,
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

impl TuningCase {
    /// Returns all faults at the first so many moments.
    pub fn up_to(moments: u8) -> impl Iterator<Item = Self> {
        (1..=moments).flat_map(|moment| PrimaryFault::ALL.map(|fault| Self { fault, moment }))
    }

    pub fn factors() -> Vec<Factor> {
        vec![
            Factor {
                key: "primary".to_owned(),
                levels: PrimaryFault::ALL.map(|it| it.word().to_owned()).into(),
            },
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
            PrimaryFault::Interrupted if self.moment <= 3 => {
                [-1.0_f64, -1.5, -0.5][usize::from(self.moment - 1)].rem_euclid(loop_s).abs()
            }
            PrimaryFault::Interrupted => loop_s * (step - 3.0) / 2.0,
            _ => loop_s * (step / f64::from(MOMENTS)).powi(2),
        }
    }

    pub fn variant(self, goal: &Goal, settings: &Candidate) -> miette::Result<Variant> {
        let name = self.levels().join("-");
        let scenario = Scenario::parse(&name, &name, &self.scenario(goal, settings).text())?;
        let prepared = PreparedScenario::new(scenario, Path::new(""))?;
        Ok(Variant { levels: self.levels(), name, prepared, backend: None })
    }

    fn scenario(self, goal: &Goal, settings: &Candidate) -> ScenarioDraft {
        let span = |seconds| DraftSpan::Milliseconds(milliseconds(seconds));
        let delay_s = self.delay_s(real(settings.timings.loop_wait));
        let patience = span(settings.worst_s().max(goal.outage_s) + 20.0);
        let mut accept = Accept { recovery: Some(TimeLimit::Any), ..limits(goal) };
        let fault = match self.fault {
            PrimaryFault::Dead => DraftStep::power_off_the_leader(),
            PrimaryFault::Isolated | PrimaryFault::Interrupted => off_the_network(&Role::Leader, Vec::new()),
        };
        let mut steps = vec![until_a_renewal(), DraftStep::wait(span(delay_s)), fault];
        let mut expectations = if self.fault == PrimaryFault::Interrupted {
            accept.outage = Some(TimeLimit::Any);
            steps.extend([
                DraftStep::wait(span(goal.survive_s)),
                DraftStep::revert(),
                DraftStep::wait(DraftSpan::Formula("retry_timeout + 2s")),
                DraftStep::until(Condition::Writing, patience),
            ]);
            vec![
                DraftExpectation::LeaderUnchanged,
                DraftExpectation::TimelineUnchanged,
                DraftExpectation::NoDemotion,
            ]
        } else {
            steps.extend([
                DraftStep::until(Condition::WritesBack, patience),
                DraftStep::wait(DraftSpan::Seconds(2.0)),
            ]);
            vec![DraftExpectation::NewLeader { within: patience }]
        };
        // etcd's election keeps the key longer. That would hide the split brain of a primary that does not lead etcd.
        if self.fault == PrimaryFault::Isolated && settings.election.is_some() {
            let within = span(real(settings.timings.ttl) - delay_s + OLD_PRIMARY_S);
            expectations.push(DraftExpectation::LeaderBecomesReadOnly { within });
        }
        ScenarioDraft {
            title: format!(
                "The primary is {}, {delay_s:.1} s after it has renewed its key",
                self.fault.word()
            ),
            accept,
            steps,
            expectations: Some(expectations),
            ..ScenarioDraft::default()
        }
    }

    fn outcome(self, folder: &str, run: &ComparedRun) -> CaseOutcome {
        let figures = run.figures.as_ref().filter(|_| run.counts);
        let lost = run.readings.get("lost_anywhere").copied().and_then(Reading::counted);
        // With a failover, only the expectation about the old primary can fail.
        let has_failed_over = figures.is_some_and(|it| it.outage.value.is_some() && !it.outage.at_least);
        let is_demoted_late =
            self.fault == PrimaryFault::Isolated && run.verdict == Some(RunVerdict::Fail) && has_failed_over;
        CaseOutcome {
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
                (PrimaryFault::Interrupted, Some(RunVerdict::Fail)) => {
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
    let (subject, node) = if leaders_together {
        ("etcd's leader, which must be the primary,", Role::StoreLeader)
    } else {
        ("The primary", Role::Leader)
    };
    let ssh = DraftException::TcpPorts([&[22], more_ssh_ports].concat());
    let within = DraftSpan::Seconds((goal.outage_s + 30.0).round_ties_even());
    let draft = ScenarioDraft {
        title: format!("{subject} loses its network, except SSH"),
        accept: limits(goal),
        steps: vec![
            until_a_renewal(),
            off_the_network(&node, vec![ssh]),
            DraftStep::until(Condition::WritesBack, within),
        ],
        expectations: Some(vec![
            DraftExpectation::NewLeader { within },
            DraftExpectation::WritesBack { within },
        ]),
        ..ScenarioDraft::default()
    };
    draft.text()
}

fn until_a_renewal() -> DraftStep {
    DraftStep::until_required(Condition::LeaderRenewed, DraftSpan::Formula("2 * loop_wait + 10s"))
}

fn off_the_network(node: &Role, except: Vec<DraftException>) -> DraftStep {
    let rule = DraftRule { except, ..DraftRule::dropping(DraftEnds::around(node.to_string())) };
    DraftStepKind::Cut { name: None, must_hit: true, rules: DraftRules::Own(vec![rule]) }.into()
}

fn limits(goal: &Goal) -> Accept {
    let lost = Some(if goal.no_lost_writes { CountLimit::AtMost(0) } else { CountLimit::Any(Any::Any) });
    Accept {
        outage: Some(TimeLimit::AtMost(Duration::from_secs_f64(milliseconds(goal.outage_s) / 1000.0))),
        lost_writes: lost,
        lost_writes_anywhere: lost,
        because: Some("These are the goals of the tuning.".to_owned()),
        ..Accept::default()
    }
}

/// Returns a time in whole milliseconds, and at least one.
fn milliseconds(seconds: f64) -> f64 {
    (seconds * 1000.0).max(1.0).round_ties_even()
}

/// Reads the runs of a comparison, without those that an interrupt has cut short.
pub fn outcomes(comparison: &Comparison) -> Vec<CaseOutcome> {
    let of_case = |case: TuningCase| {
        let runs = comparison
            .cells
            .iter()
            .filter(move |cell| cell.levels == case.levels())
            .flat_map(|cell| &cell.runs);
        runs.filter(|run| run.counts || !comparison.interrupted)
            .map(move |run| case.outcome(&comparison.id, run))
    };
    TuningCase::up_to(MOMENTS).flat_map(of_case).collect()
}
