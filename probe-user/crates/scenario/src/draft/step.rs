//! The steps of a draft.

use toml_edit::{DocumentMut, Table, value};

use super::{DraftRule, DraftSpan, comment_lines, explain, rule::add_rules, word};
use crate::Condition;
use netsplit_spec::{cluster::Server, policy::Role};

#[derive(Clone, Debug)]
pub struct DraftStep {
    /// The lines above the step, without `#`.
    pub comment: Option<String>,
    pub kind: DraftStepKind,
}

#[derive(Clone, Debug)]
pub enum DraftStepKind {
    Cut {
        name: Option<String>,
        must_hit: bool,
        rules: DraftRules,
    },
    Wait(DraftSpan),
    /// Waits for a condition that has no fields.
    Until {
        condition: Condition,
        within: DraftSpan,
        required: bool,
    },
    /// Ends the run unless the node has this state now. `why` is a comment within the step.
    Require {
        node: Role,
        state: RequiredState,
        why: Option<&'static str>,
    },
    /// Reverts all cuts.
    Revert,
    /// Acts on a node, or on the cluster.
    Act(DraftAction, Option<Role>),
}

/// The rules of a cut.
#[derive(Clone, Debug)]
pub enum DraftRules {
    /// The text of a user's policy. The step gets its rules and topologies with their comments.
    OfPolicy(String),
    Own(Vec<DraftRule>),
}

/// What a node says of itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequiredState {
    Writable,
    ReadOnly,
    Leader,
    Peer,
}

#[derive(Clone, Debug)]
pub enum DraftAction {
    Pause(Server),
    Resume(Server),
    /// Sends SIGKILL.
    Kill(Server),
    Stop(Server),
    Start(Server),
    PowerOff,
    PowerFailure,
    /// Patroni chooses the candidate unless `to` names one. `name` is that of the step.
    Switchover {
        to: Option<Role>,
        name: Option<&'static str>,
    },
    /// Asks for a switchover, and takes any answer.
    TrySwitchover,
    /// Asks for a restart of PostgreSQL, and takes any answer.
    TryRestart,
}

impl From<DraftStepKind> for DraftStep {
    fn from(kind: DraftStepKind) -> Self {
        Self { comment: None, kind }
    }
}

impl DraftStep {
    pub fn wait(span: DraftSpan) -> Self {
        DraftStepKind::Wait(span).into()
    }

    /// Returns the first step of a run, which leaves the cluster alone for this time.
    pub fn normal_operation(span: DraftSpan) -> Self {
        Self::wait(span).explained("Normal operation first, for comparison.")
    }

    /// Returns a step that waits for a condition. The run goes on if the time is over.
    pub fn until(condition: Condition, within: DraftSpan) -> Self {
        DraftStepKind::Until { condition, within, required: false }.into()
    }

    /// Returns a step that waits for a condition. The run ends if the time is over.
    pub fn until_required(condition: Condition, within: DraftSpan) -> Self {
        DraftStepKind::Until { condition, within, required: true }.into()
    }

    /// Returns the step that keeps a fault while a harm is still within its limit.
    pub fn until_limits_are_decided() -> Self {
        Self::until(Condition::LimitsDecided, DraftSpan::Formula("1h"))
    }

    pub fn revert() -> Self {
        DraftStepKind::Revert.into()
    }

    pub fn act(action: DraftAction, node: Option<Role>) -> Self {
        DraftStepKind::Act(action, node).into()
    }

    pub fn power_off_the_leader() -> Self {
        Self::act(DraftAction::PowerOff, Some(Role::Leader))
    }

    #[must_use]
    pub fn explained(self, comment: impl Into<String>) -> Self {
        Self { comment: Some(comment.into()), ..self }
    }

    pub(super) fn table(&self) -> Table {
        let mut table = Table::new();
        if let Some(comment) = &self.comment {
            table.decor_mut().set_prefix(comment_lines(comment));
        }
        match &self.kind {
            DraftStepKind::Cut { name, must_hit, rules } => {
                if let Some(name) = name {
                    table["as"] = value(name);
                }
                if !must_hit {
                    table["must_hit"] = value(false);
                }
                rules.add_to(&mut table);
            }
            DraftStepKind::Wait(span) => table["wait"] = value(*span),
            DraftStepKind::Until { condition, within, required } => {
                table["until"] = word(condition);
                table["within"] = value(*within);
                if *required {
                    table["required"] = value(true);
                }
            }
            DraftStepKind::Require { node, state, why } => {
                state.add_to(&mut table, node);
                if let Some(why) = why {
                    explain(&mut table, "until", why);
                }
            }
            DraftStepKind::Revert => table["revert"] = value(true),
            DraftStepKind::Act(action, node) => {
                action.add_to(&mut table);
                if let Some(node) = node {
                    table["node"] = word(node);
                }
            }
        }
        table
    }
}

impl DraftRules {
    fn add_to(&self, step: &mut Table) {
        match self {
            Self::OfPolicy(text) => {
                let mut policy: DocumentMut = text.parse().unwrap_or_default();
                for key in ["rule", "topology"] {
                    if let Some(tables) = policy.remove(key) {
                        step[key] = tables;
                    }
                }
            }
            Self::Own(rules) => add_rules(step, rules),
        }
    }
}

impl RequiredState {
    fn add_to(self, step: &mut Table, node: &Role) {
        let (condition, key, wanted) = match self {
            Self::Writable => ("inside", "writable", value(true)),
            Self::ReadOnly => ("inside", "writable", value(false)),
            Self::Leader => ("role", "is", value("leader")),
            Self::Peer => ("role", "is", value("peer")),
        };
        step["until"] = value(condition);
        step["node"] = word(node);
        step[key] = wanted;
        step["within"] = value(DraftSpan::Seconds(2.0));
        step["required"] = value(true);
    }
}

impl DraftAction {
    fn add_to(&self, step: &mut Table) {
        match self {
            Self::Pause(server) => step["pause"] = value(server.word()),
            Self::Resume(server) => step["resume"] = value(server.word()),
            Self::Kill(server) => {
                step["kill"] = value(server.word());
                step["signal"] = value("KILL");
            }
            Self::Stop(server) => step["stop"] = value(server.word()),
            Self::Start(server) => step["start"] = value(server.word()),
            Self::PowerOff => step["power_off"] = value(true),
            Self::PowerFailure => step["power_failure"] = value(true),
            Self::Switchover { to, name } => {
                step["switchover"] = to.as_ref().map_or(value(true), word);
                if let Some(name) = name {
                    step["as"] = value(*name);
                }
            }
            Self::TrySwitchover => add_attempt(step, "switchover"),
            Self::TryRestart => add_attempt(step, "restart"),
        }
    }
}

/// Adds a request to Patroni that may be refused.
fn add_attempt(step: &mut Table, request: &str) {
    step[request] = value(true);
    step["status"] = value("any");
    step["timeout"] = value(DraftSpan::Seconds(15.0));
}
