//! The result of a run, as it is written in `result.json`.

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Grounds, Metrics, OtherCutRecord, RecordingResult};
use crate::causes::{Cause, Loss, MadeFault, Phase, Reason, Subject};
use netsplit_history::{Accepted, ClientResult, Figures, Transition};
use netsplit_protocol::events::{Acted, Environment, LeftBehind};
use netsplit_scenario::{Judgement, Row};
use netsplit_spec::{proof::Edge, system::Word};

pub(crate) const SCHEMA: u32 = 1;

/// A run and its verdict.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct RunResult {
    /// The version of this file format.
    pub schema: u32,
    /// The scenario's id.
    pub scenario: String,
    /// The run's own id: the name of its directory.
    pub id: String,
    /// The file from which netsplit made the scenario, such as a policy. Missing if the scenario was read from a file as it stands.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub made_from: Option<String>,
    /// The question that the scenario answers, in one line.
    pub title: String,
    /// More about the scenario.
    pub description: Option<String>,
    /// What a written procedure claims will happen.
    pub document: Option<String>,
    /// The row of the written procedure that the scenario tests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub row: Option<Row>,
    /// The differences between this cluster and the written procedure.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deviations: Vec<DeviationRecord>,
    /// When the first event was recorded.
    #[schemars(with = "Option<String>", extend("format" = "date-time"))]
    pub started: Option<Timestamp>,
    /// The verdict on the whole run.
    pub verdict: RunVerdict,
    /// Why the verdict is not `pass`, in one sentence. `null` if it is `pass`.
    pub reason: Option<String>,
    /// The verdict with which the run was stored. Missing unless its record gives another one now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub earlier: Option<EarlierVerdict>,
    /// Whether what happened is acceptable. This does not depend on the expectations.
    pub accepted: Accepted,
    /// RTO, RPO, split brain and the further results. Each one with a limit decides whether the run is acceptable.
    pub figures: Figures,
    /// The results of each group. `figures` has the worst outage and split brain, and the sum of the lost writes. Missing unless the system
    /// has several groups.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<GroupResult>,
    /// Whether the test was valid: its baseline, its faults, the coverage of its observers and clients, and the recovery of the cluster.
    #[serde(default)]
    pub grounds: Grounds,
    /// Each client of the run, and what it met.
    #[serde(default)]
    pub clients: Vec<ClientResult>,
    /// The reason why lost writes or two writable nodes are acceptable, if the limits allow them.
    pub because: Option<String>,
    /// The longest outage, in consecutive parts that add up to the RTO. Each says what kept the client from writing.
    #[serde(default)]
    pub phases: Vec<Phase>,
    /// The step whose action, or whose own time, has ended the outage of `outage_end` in `figures`. Missing if that ended in another way, or
    /// after several steps.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outage_ended_after: Option<String>,
    /// The lost writes of all clients, by the node that acknowledged them.
    #[serde(default)]
    pub losses: Vec<Loss>,
    /// What a reader has to have explained first: the subject of a failed recovery, expectation or limit. `null` if nothing failed, or if
    /// netsplit does not know why.
    #[serde(default)]
    pub explained_first: Option<Subject>,
    /// Why the results are as they are, or why an expectation failed. It has only the causes that the run's events show.
    #[serde(default)]
    pub causes: Vec<Cause>,
    /// The faults that the steps have made, in their order.
    #[serde(default)]
    pub faults: Vec<MadeFault>,
    /// The nodes that the cluster has fenced, in order of time. Missing if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fencings: Vec<super::fencing::FencingRecord>,
    /// What became of a primary cluster and its standby cluster. Missing for any other cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pair: Option<netsplit_history::PairResult>,
    /// A timeline for each harm, from the faults that it depends on to its end. Outages come first, the longest first.
    #[serde(default)]
    pub reasons: Vec<Reason>,
    /// What happened at the time of a harm, but does not explain it. These causes have no advice.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub at_the_same_time: Vec<Cause>,
    /// The changes that the run made in the cluster and that netsplit could not undo.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_behind: Vec<LeftBehind>,
    /// Whether the run was interrupted. netsplit then reverted its cuts.
    pub interrupted: bool,
    /// Whether netsplit ended the faults early, because something with `abort` could no longer be met.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub aborted: bool,
    /// Each expectation, with its verdict and with what netsplit observed.
    pub expectations: Vec<Judgement>,
    /// The changes that netsplit observed, in order of time.
    pub transitions: Vec<Transition>,
    /// The measurements of the run. With groups, they are those of the first.
    pub metrics: Metrics,
    /// Each rule that netsplit enforced on a node, with its counters.
    pub cuts: Vec<RuleResult>,
    /// The places in `cuts`, from 0, of the rules for a network or for all peers that may have hit only netsplit's observers and probes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hit_only_observers: Vec<usize>,
    /// Whom each rule has hit on each node. Missing if no rule hit a packet, and in the results of older runs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub traffic: Vec<netsplit_protocol::traffic::RuleTraffic>,
    /// The cuts that other commands had in force on the cluster meanwhile. Missing if netsplit saw none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_cuts: Vec<OtherCutRecord>,
    /// What a recording has in addition. Missing for the run of a scenario.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recording: Option<RecordingResult>,
    /// The steps that the run did, in order.
    pub steps: Vec<StepRecord>,
    /// The problems that netsplit's observers had. During such a problem, they may have missed something.
    pub troubles: Vec<String>,
    /// What the run has not checked, although a `pass` could be taken for that. Missing if there is nothing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_checked: Vec<String>,
    /// Whether the record lacks lines of logs, or output of applications, that `--logs` would keep. Missing if it does not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub logs_left_out: bool,
    /// The environment of the run, such as the kernel, the versions and Patroni's timings.
    pub environment: Option<Environment>,
}

impl RunResult {
    /// Returns whether the run did anything. Otherwise, the reason is all that a reader needs.
    pub fn has_begun(&self) -> bool {
        self.verdict != RunVerdict::Error || !self.steps.is_empty()
    }
}

/// The verdict with which a run was stored.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct EarlierVerdict {
    /// That verdict.
    pub verdict: RunVerdict,
    /// Its reason. `null` for `pass`.
    pub reason: Option<String>,
}

/// One group of a run.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct GroupResult {
    /// The group's name.
    pub name: Word,
    /// Its own results.
    pub figures: Figures,
}

/// A difference between this cluster and the written procedure, as the scenario describes it.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct DeviationRecord {
    /// The part of the procedure's claim that is wrong on this cluster. It is the whole claim if the scenario names no part.
    pub claim: Option<String>,
    /// What is true on this cluster instead.
    pub instead: String,
    /// The reason for the difference.
    pub because: String,
    /// The names of the expectations that measure the difference. An empty list means all expectations whose `in_table` is true.
    #[serde(default)]
    pub shown_by: Vec<String>,
}

/// The verdict of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RunVerdict {
    /// Every expectation was met, and what happened is acceptable.
    Pass,
    /// Every expectation was met. But netsplit saw too little to say whether what happened is acceptable.
    Unknown,
    /// Every expectation was met. But what happened is not acceptable, the cluster did not recover, or the run left changes in the cluster.
    NotAcceptable,
    /// An expectation was not met.
    Fail,
    /// A cut hit no packet although it had to, or let traffic through, or a fault did not last as written. So the run shows nothing.
    Invalid,
    /// netsplit could not complete the run, or could not judge it.
    Error,
}

impl RunVerdict {
    /// Returns whether the cluster did what was expected.
    pub fn is_as_expected(self) -> bool {
        matches!(self, Self::Pass | Self::Unknown | Self::NotAcceptable)
    }
}

/// A rule that netsplit enforced on a node, with its last counters.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct RuleResult {
    /// The cut's id.
    pub cut: String,
    /// The name that the step gave the cut.
    pub name: String,
    /// The node on which netsplit enforced the rule.
    pub node: String,
    /// The rule in words.
    pub rule: String,
    /// The backend that enforced the rule, such as `xdp`, `tc` or `nft`.
    pub backend: String,
    /// Where in the kernel the rule was enforced, such as `eth0 xdp native`.
    pub hook: String,
    /// The number of packets that the rule hit.
    pub packets: u64,
    /// The highest number of these packets that can come from netsplit's own probes. If the rule's peers are single hosts, those of its
    /// observers are among them.
    #[serde(default)]
    pub of_probes: u64,
    /// The size of all packets that the rule hit, in bytes.
    pub bytes: u64,
    /// When the rule hit its first packet, in seconds from the start of the fault.
    pub first_hit_s: Option<f64>,
    /// When the rule hit its last packet, in seconds from the start of the fault.
    pub last_hit_s: Option<f64>,
    /// One of the packets that the rule hit.
    pub example: Option<String>,
    /// The peers that the rule cuts off from the node, and whether netsplit proved it for each of them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub edges: Vec<Edge>,
}

/// A step of the run.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct StepRecord {
    /// The position of the step in the scenario, from 0.
    pub index: usize,
    /// The step in words.
    pub what: String,
    /// What the step does. Missing for the steps that a run adds after those of the scenario.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub does: Option<StepDoes>,
    /// When the step began, in seconds from the start of the fault.
    pub from_s: f64,
    /// When the step ended, in seconds from the start of the fault. `null` if it did not end.
    pub to_s: Option<f64>,
    /// Why the step failed. `null` if it did not fail.
    pub error: Option<String>,
    /// The action that the step did to the cluster. It is missing if the step did none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub action: Option<Acted>,
}

/// What a step of a scenario does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StepDoes {
    /// It puts a cut in force.
    Apply,
    /// It ends cuts.
    Revert,
    /// It does something to a server or a machine.
    Act,
    /// It waits for a time, or for something else than a healthy cluster.
    Wait,
    /// It waits for a healthy cluster.
    AwaitHealth,
}

/// The error of a run that was interrupted.
pub const INTERRUPTED: &str = "interrupted";

/// The beginning of a failed run's reason; the names of the expectations follow.
pub(crate) const NOT_AS_EXPECTED: &str = "not as expected: ";
