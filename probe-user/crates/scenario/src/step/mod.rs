//! The steps of a scenario: one file for each kind.
//!
//! A new kind of step needs a file here with its fields and how they are read, an arm of [`StepKind`], and an arm in the runner. A
//! new action *on the cluster* (stop, kill, switchover, …) needs less: a file beside [`ActionStep`](crate::ActionStep), which the runner
//! already knows.

mod limits;
mod schema;
mod until;

use std::{path::PathBuf, time::Duration};

use crate::{ActionStep, Expression, NotYetKnown, Scope, When};
use netsplit_protocol::events::{StepEffect, StepMark};
use netsplit_spec::{
    accept::Accept,
    cluster::PatroniSetup,
    document::{Problem, Reported, Table, Value, did_you_mean, not_a_name},
    policy::{Policy, Role, read_parts},
};

pub use until::{Condition, UntilStep};

/// The words that a step cannot have as its name, because expectations use them for other moments.
const RESERVED: [&str; 3] = ["hit", "revert", "end"];

#[derive(Clone, Debug)]
pub struct Step {
    /// Its name for the expectations that count from it: its `as`, or the name of the cut that it applies.
    pub name: Option<String>,
    /// The clusters on which it runs; on others it is left out.
    pub when: When,
    pub kind: StepKind,
}

/// What a step does.
#[derive(Clone, Debug)]
pub enum StepKind {
    Apply(ApplyStep),
    Wait(Expression),
    /// Wait until a condition is true of the cluster.
    Until(UntilStep),
    /// Revert the cut with this name, or all.
    Revert(Option<String>),
    /// Perform an action on the cluster.
    Act(ActionStep),
}

impl Step {
    /// Describes the step, as in the record.
    pub fn in_words(&self) -> String {
        match &self.kind {
            StepKind::Apply(step) => format!("apply {}", step.name),
            StepKind::Wait(span) => format!("wait {span}"),
            StepKind::Until(step) => format!("until {}, within {}", step.condition, step.within),
            StepKind::Revert(None) => StepMark::REVERT.to_owned(),
            StepKind::Revert(Some(name)) => format!("{} {name}", StepMark::REVERT),
            StepKind::Act(act) => act.in_words(),
        }
    }

    /// Returns what the record says that the step does.
    pub fn effect(&self) -> StepEffect {
        match &self.kind {
            StepKind::Revert(None) => StepEffect::RevertAll,
            StepKind::Revert(Some(_)) => StepEffect::RevertOne,
            StepKind::Act(act) => {
                let names_a_site = act.node.iter().flat_map(Role::entries).any(Role::is_site);
                act.action.effect(names_a_site)
            }
            StepKind::Apply(_) | StepKind::Wait(_) | StepKind::Until(_) => StepEffect::Other,
        }
    }

    /// Returns whether the step is for this cluster. Nothing waits for a load balancer that is not there.
    pub fn is_for(&self, setup: &PatroniSetup) -> bool {
        let is_there = match &self.kind {
            StepKind::Until(UntilStep { condition: Condition::Node(node), .. }) => node.is_there(setup),
            _ => true,
        };
        self.when.holds(setup) && is_there
    }

    /// Returns the longest time that the step may take, if it has a limit.
    pub fn bound(&self) -> Option<&Expression> {
        match &self.kind {
            StepKind::Wait(span) => Some(span),
            StepKind::Until(step) => Some(&step.within),
            StepKind::Act(act) => Some(&act.timeout),
            StepKind::Apply(_) | StepKind::Revert(_) => None,
        }
    }

    /// Returns the longest time that the step takes in a run with these limits.
    pub fn longest(&self, scope: &Scope, accept: &Accept) -> Result<Duration, NotYetKnown> {
        let Some(bound) = self.bound() else { return Ok(Duration::ZERO) };
        let written = bound.evaluate(scope)?;
        Ok(match &self.kind {
            StepKind::Until(until) if until.condition == Condition::LimitsDecided => {
                written.min(limits::longest_wait(accept))
            }
            _ => written,
        })
    }

    /// Returns whether the step can keep clients from writing.
    pub(crate) fn disturbs(&self) -> bool {
        match &self.kind {
            StepKind::Apply(_) => true,
            StepKind::Act(act) => !act.action.restores(),
            StepKind::Wait(_) | StepKind::Until(_) | StepKind::Revert(_) => false,
        }
    }

    /// Returns whether the step can make another node the primary. A script can do anything, and so can the loss of any server or path.
    pub fn can_cause_a_failover(&self) -> bool {
        match &self.kind {
            StepKind::Act(act) if act.action.maintenance().is_some() => false,
            _ => self.disturbs(),
        }
    }

    /// Returns whether the step promotes or demotes a site.
    pub fn changes_a_site(&self) -> bool {
        matches!(&self.kind, StepKind::Act(act) if act.action.changes_site().is_some())
    }

    /// Returns the roles that the step names, except those in its policy.
    pub(crate) fn roles(&self) -> Vec<&Role> {
        match &self.kind {
            StepKind::Act(act) => act.roles(),
            StepKind::Until(until) => until.condition.node().into_iter().collect(),
            StepKind::Apply(_) | StepKind::Wait(_) | StepKind::Revert(_) => Vec::new(),
        }
    }
}

/// A cut to apply.
#[derive(Clone, Debug, PartialEq)]
pub struct ApplyStep {
    /// Its name for `revert`: `as`, or the policy file's name, or `cut`.
    pub name: String,
    pub source: CutSource,
    /// The lease. By default it lasts for the rest of the scenario, plus a margin.
    pub lease: Option<Expression>,
    /// Whether the run is `invalid` if a rule of the cut hits no real traffic.
    pub must_hit: bool,
}

/// The source of a cut's rules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CutSource {
    /// A policy file; the path is relative to the scenario's folder.
    File(PathBuf),
    /// The step itself, with `[[step.rule]]` and `[[step.topology]]`.
    Inline(Policy),
}

impl ApplyStep {
    /// Returns whether the table is such a step.
    pub(crate) fn recognises(table: &Table<'_>) -> bool {
        ["apply", "rule", "topology"].iter().any(|key| table.has(key))
    }

    /// Reads a table that [`Self::recognises`] accepts.
    pub(crate) fn read(table: &Table<'_>) -> Result<Self, Reported> {
        let file = table.optional("apply");
        let inline = table.optional("rule").or_else(|| table.optional("topology"));
        let name = table.optional("as").map(|value| value.text()).transpose();
        let lease = table.optional("for").map(Expression::read).transpose();
        let must_hit = table.optional("must_hit").map_or(Ok(true), |value| value.boolean());
        let (source, default) = match (file, inline) {
            (Some(file), Some(rules)) => {
                return Err(rules.refuse(
                    "a cut comes from a file or from rules in the step, not from both",
                    format!("the step has `apply = \"{}\"`, too", file.as_text().unwrap_or_default()),
                    "make it two steps",
                ));
            }
            (Some(file), None) => {
                let path = PathBuf::from(file.text()?);
                let stem = path.file_stem().map(|stem| stem.to_string_lossy().into_owned());
                (CutSource::File(path), stem.unwrap_or_default())
            }
            (None, _) => {
                let (rules, topologies) = read_parts(table)?;
                let description = name?.unwrap_or("a cut").to_owned();
                (CutSource::Inline(Policy { description, rules, topologies }), "cut".to_owned())
            }
        };
        Ok(Self { name: name?.map_or(default, str::to_owned), source, lease: lease?, must_hit: must_hit? })
    }
}

/// Lists the kinds of step for help texts, each with an example.
fn kinds() -> String {
    let acts = ActionStep::examples();
    format!(
        "a step has one of: apply = \"FILE\" (or [[step.rule]]), wait = \"10s\", until = \"new-leader\", revert = true, \
         {acts}"
    )
}

impl Step {
    pub(crate) fn read(table: Table<'_>) -> Result<Self, Reported> {
        let present =
            [ApplyStep::recognises(&table), table.has("wait"), table.has("until"), table.has("revert")];
        let count = present.iter().filter(|present| **present).count()
            + ActionStep::keys().filter(|key| table.has(key)).count();
        if count == 0 {
            let known = schema::keys();
            if let Some(unknown) = table.keys().find(|key| !known.contains(key)) {
                let problem = Problem::new(format!("a step has no field `{unknown}`"))
                    .at(table.span(), "so this one has nothing to do");
                return Err(table
                    .problems()
                    .report(problem.help(did_you_mean(unknown, known).unwrap_or_else(kinds))));
            }
        }
        if count != 1 {
            let (what, label) = if count > 1 {
                ("a step does one thing", "this one has several")
            } else {
                ("a step must do something", "this one has nothing to do")
            };
            return Err(table.problems().report(Problem::new(what).at(table.span(), label).help(kinds())));
        }
        let kind = match present {
            [true, ..] => ApplyStep::read(&table).map(StepKind::Apply),
            [_, true, ..] => table.required("wait", "").and_then(Expression::read).map(StepKind::Wait),
            [_, _, true, _] => UntilStep::read(&table).map(StepKind::Until),
            [_, _, _, true] => table.required("revert", "").and_then(|value| revert(&value)),
            _ => ActionStep::read(&table).map(StepKind::Act),
        };
        let name = table.optional("as").map(|value| name(&value)).transpose();
        let when = When::read(&table);
        table.finish();
        let kind = kind?;
        let cut = match &kind {
            StepKind::Apply(apply) => Some(apply.name.clone()),
            _ => None,
        };
        Ok(Self { name: name?.or(cut), when: when?, kind })
    }
}

/// Reads the step's name, which expectations can count from.
fn name(value: &Value<'_>) -> Result<String, Reported> {
    let name = value.name(not_a_name)?;
    if RESERVED.contains(&name) {
        return Err(value.refuse(
            format!("a step cannot be called `{name}`"),
            "this word has another meaning in expectations",
            "give it another name",
        ));
    }
    Ok(name.to_owned())
}

fn revert(value: &Value<'_>) -> Result<StepKind, Reported> {
    if let Some(name) = value.as_text() {
        return Ok(StepKind::Revert((name != "all").then(|| name.to_owned())));
    }
    if value.boolean()? {
        return Ok(StepKind::Revert(None));
    }
    Err(value.refuse(
        "a step that does not revert does nothing",
        "false",
        "write true, or leave the step out",
    ))
}
