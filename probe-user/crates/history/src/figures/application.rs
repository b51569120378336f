//! The outages of applications, and how they count for the figures of a run.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    Accepted, Figure, Figures,
    basis::Basis,
    bound::OutageBound,
    counts,
    rto::{Rto, outage},
};
use crate::{ApplicationHistory, Defect, History, OutageEnd, RecoveryDoubt, Zero};
use netsplit_protocol::events::{AppCommand, AppExit, WriteOutcome};
use netsplit_spec::accept::Accept;

/// An application of the run, and what its probes met.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct ApplicationResult {
    /// The application's name.
    pub name: String,
    /// Its longest outage in seconds: from a failed probe until probes began to succeed for 5 s in a row. `null` if it has no probe.
    pub outage: Option<Figure>,
    /// How that outage ended, or a later one that outlasted the steps. `null` if none reached 2 s.
    pub end: Option<OutageEnd>,
    /// The number of its probes from the first fault on.
    pub probes: usize,
    /// How many of them failed.
    pub failed_probes: usize,
    /// How often it failed again after it had worked, although the cluster had no further outage.
    pub relapses: usize,
    /// Its commands that ended before the run did.
    pub ended: Vec<EarlyExit>,
    /// Why it has not recovered, whatever its last probes say.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub defect: Option<Defect>,
    /// Why it is unknown whether all of it has recovered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub doubt: Option<RecoveryDoubt>,
    /// Whether it kept a quiet connection to the old primary. A listener or a request can wait on it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub kept_old_connection: bool,
    /// The usual time of its answers in seconds, if it was slower than `timeout` allows while the cluster took writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slow_answer_s: Option<f64>,
    /// Its longest answer in seconds, if several took 2 s or more, within `timeout`. They are no outage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slowest_in_time_s: Option<f64>,
    /// The errors in its output that are new since the fault, and went on to the end.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lasting_errors: Vec<String>,
    /// Why concurrent requests failed before the fault. They do not count then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rounds_unused: Option<String>,
    /// Whether it got fewer concurrent requests after the fault, because it had become slower.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rounds_reduced: bool,
}

/// A command of an application that ended before the run did.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct EarlyExit {
    /// The command.
    pub command: AppCommand,
    /// When it ended, in seconds from the start of the fault.
    pub at_s: f64,
    /// How it ended.
    pub exit: AppExit,
    /// The last lines that it printed.
    pub last_lines: Vec<String>,
}

impl ApplicationResult {
    fn measure(application: &ApplicationHistory, history: &History, zero: Zero, limit: Option<f64>) -> Self {
        let result = Self::observed(application, history, zero);
        if application.plan.probe.is_some() {
            result.with_probe(application, history, zero, limit)
        } else {
            result.without_probe(application, history, limit)
        }
    }

    /// Returns the result without its outage.
    fn observed(application: &ApplicationHistory, history: &History, zero: Zero) -> Self {
        let probes = application.probes.iter().filter(|probe| probe.end > history.start(zero));
        let ended = application.ended.iter().map(|(at, ended)| EarlyExit {
            command: ended.command,
            at_s: zero.seconds(*at),
            exit: ended.exit,
            last_lines: ended.last_lines.clone(),
        });
        Self {
            name: application.name().to_owned(),
            outage: None,
            end: None,
            probes: probes.clone().count(),
            failed_probes: probes.filter(|probe| probe.outcome == WriteOutcome::Failed).count(),
            relapses: application.relapses(history).len(),
            ended: ended.collect(),
            defect: application.defect(history).map(|(defect, _)| defect),
            doubt: application.doubt(history),
            kept_old_connection: application.kept_old_connection(history),
            slow_answer_s: slow_answer(application, history),
            slowest_in_time_s: application
                .slow_probes()
                .iter()
                .map(|probe| probe.took().as_secs_f64())
                .reduce(f64::max),
            lasting_errors: Vec::new(),
            rounds_reduced: matches!(&application.rounds[..], [(_, before), .., (_, after)] if after.requests < before.requests),
            rounds_unused: application.rounds.first().and_then(|(_, rounds)| rounds.error.clone()),
        }
    }

    /// Adds the longest outage of its probes, and judges it. An application has to come back, whatever the limit is.
    fn with_probe(
        mut self,
        application: &ApplicationHistory,
        history: &History,
        zero: Zero,
        limit: Option<f64>,
    ) -> Self {
        let Rto { mut figure, end, .. } = outage((&application.alone_in(history), zero), limit);
        self.end = end;
        let is_open = application.stops().iter().any(|stop| stop.end.is_none());
        let is_unseen = figure.value.is_none() || application.gaps.iter().any(|gap| gap.until.is_none());
        let keeps_failing =
            self.relapses > 1 && application.was_awaited && !is_unseen && !application.has_settled(history);
        if keeps_failing {
            self.end = Some(OutageEnd::Nothing);
            figure.at_least = true;
        }
        if self.defect.is_some() || self.is_down() && application.was_awaited {
            figure.accepted = Accepted::No;
        } else if is_open || is_unseen || application.failed_rounds().is_some() {
            figure.accepted = figure.accepted.max(Accepted::Unknown);
            if !self.is_down() {
                self.end = Some(OutageEnd::Unknown);
            }
        } else if self.doubt.is_some() {
            figure.accepted = figure.accepted.max(Accepted::Unknown);
        }
        // The result's sentence needs the outage, and then becomes its basis.
        self.outage = Some(figure.clone());
        figure.rests_on = self.to_string();
        Self { outage: Some(figure), ..self }
    }

    /// Without a probe, it has an outage only from a defect on. If its process has ended with 0, it may have done its work.
    fn without_probe(
        mut self,
        application: &ApplicationHistory,
        history: &History,
        limit: Option<f64>,
    ) -> Self {
        let (accepted, value) = match application.defect(history) {
            Some((_, time)) => (Accepted::No, Some(time.end.since(time.start).as_secs_f64())),
            None if self.doubt.is_some() || matches!(application.exit(), Some((_, AppExit::Code(0)))) => {
                (Accepted::Unknown, None)
            }
            None => return self,
        };
        self.end = Some(if value.is_some() { OutageEnd::Nothing } else { OutageEnd::Unknown });
        self.outage =
            Some(Figure { value, at_least: value.is_some(), rests_on: self.to_string(), limit, accepted });
        self
    }

    /// Returns whether it was seen not to recover.
    pub fn is_broken(&self) -> bool {
        self.is_down() || self.defect.is_some()
    }

    /// Returns whether it had not come back when the run ended.
    pub fn is_down(&self) -> bool {
        self.end == Some(OutageEnd::Nothing)
    }

    /// Returns whether all its probes succeeded, and none had to wait.
    pub fn is_undisturbed(&self) -> bool {
        self.outage.as_ref().is_some_and(|outage| !outage.at_least)
            && self.failed_probes == 0
            && self.defect.is_none()
            && self.doubt.is_none()
            && self.end.is_none()
    }
}

impl Figures {
    /// Adds the applications to the figures of netsplit's own clients.
    pub fn add_applications(&mut self, history: &History, zero: Zero, accept: &Accept) {
        for application in &history.applications {
            let run = (&application.alone_in(history), zero);
            let result = ApplicationResult::measure(application, history, zero, accept.outage_s());
            if let Some(own) = &result.outage {
                let cluster = self.cluster_outage.get_or_insert_with(|| self.outage.clone());
                if own.value > cluster.value && self.outage == *cluster {
                    self.outage.rests_on = Basis::OfCluster { figure: cluster }.to_string();
                    self.outage_bound =
                        OutageBound { cut_short_by: None, advice: self.advice().map(str::to_owned) };
                }
                if own.value > self.outage.value && result.end.is_some() {
                    self.outage_of = Some(result.name.clone());
                }
                if rank(own) > rank(&self.outage) {
                    self.outage_bound = OutageBound::default();
                }
                self.outage = worse(self.outage.clone(), own.clone());
                let [number, sum] = if application.plan.probe.is_some() {
                    counts::outages(Some(run), own, accept)
                } else {
                    [None, None]
                };
                self.outages = self.outages.take().into_iter().chain(number).reduce(worse);
                self.total_outage = self.total_outage.take().into_iter().chain(sum).reduce(worse);
            }
            self.applications.push(result);
        }
        // A client with a single outage has no sum of its own.
        if let Some(total) = &mut self.total_outage
            && self.cluster_outage.is_some()
            && total.value < self.outage.value
        {
            total.value = self.outage.value;
            total.at_least |= self.outage.at_least;
        }
    }

    /// Returns the RTO of netsplit's own clients.
    pub fn outage_of_the_cluster(&self) -> &Figure {
        self.cluster_outage.as_ref().unwrap_or(&self.outage)
    }

    /// Returns the worst application whose outage is not acceptable, unless that of the cluster is not either.
    pub fn failed_application(&self) -> Option<&ApplicationResult> {
        if self.outage_of_the_cluster().accepted == Accepted::No {
            return None;
        }
        let has_failed =
            |one: &&ApplicationResult| one.outage.iter().any(|outage| outage.accepted == Accepted::No);
        self.applications.iter().filter(has_failed).min_by_key(|one| !one.is_broken())
    }
}

/// Returns the time of its answers in seconds, if it was only slow in its longest outage once the cluster took writes.
fn slow_answer(application: &ApplicationHistory, history: &History) -> Option<f64> {
    let stop = application.stops().into_iter().max_by_key(crate::Outage::length)?;
    let from = history.writing_since(stop.seen_until)?.max(stop.begin);
    Some(application.slow_answer(&(from..stop.seen_until))?.as_secs_f64())
}

/// Returns the larger value. Its words say why it is only a lower bound, if it is one.
fn worse(one: Figure, other: Figure) -> Figure {
    if rank(&other) > rank(&one) { other.joined(&one, f64::max) } else { one.joined(&other, f64::max) }
}

fn rank(figure: &Figure) -> (bool, Accepted, Option<f64>) {
    (figure.is_open(), figure.accepted, figure.value)
}
