//! The moment that a time counts from.

use std::fmt;

use super::Evidence;
use crate::{Step, StepKind};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::StepMark;
use netsplit_spec::document::{Reported, Table, Value, list_of, nearest};

/// The moment that a window counts from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TimeOrigin {
    /// The run's zero: the first packet hit, or the first action.
    Hit,
    Revert,
    /// The step with this `as`: its `end` if the step waits, else its beginning.
    Step {
        name: String,
        end: bool,
    },
}

/// The steps of a scenario that have a name; `None` if some steps could not be read.
pub(crate) type Named<'a> = Option<&'a [&'a Step]>;

impl TimeOrigin {
    /// Reads the field `after`.
    pub(super) fn after(table: &Table<'_>, steps: Named<'_>) -> Result<Self, Reported> {
        table.optional("after").map_or(Ok(Self::Hit), |value| Self::read(&value, steps))
    }

    pub(super) fn read(value: &Value<'_>, steps: Named<'_>) -> Result<Self, Reported> {
        let text = value.text()?;
        match text {
            "hit" => return Ok(Self::Hit),
            "revert" => return Ok(Self::Revert),
            _ => {}
        }
        let found = steps.unwrap_or_default().iter().find(|step| step.name.as_deref() == Some(text));
        if let (Some(steps), None) = (steps, found) {
            let names = steps.iter().filter_map(|step| step.name.as_deref());
            let names: Vec<&str> = ["hit", "revert"].into_iter().chain(names).collect();
            let help = match nearest(text, names.iter().copied()) {
                Some(meant) => format!("did you mean `{meant}`?"),
                None => format!("write {}; a step gets a name by `as`", list_of(names, "or")),
            };
            let message = format!("`{}` cannot be `{text}`", value.key());
            return Err(value.refuse(message, "no step has this name", help));
        }
        let end = found.is_some_and(|step| matches!(step.kind, StepKind::Wait(_) | StepKind::Until(_)));
        Ok(Self::Step { name: text.to_owned(), end })
    }

    /// Returns this moment in the run, or why it never came.
    pub(super) fn moment(&self, evidence: &Evidence<'_>) -> Result<BootInstant, String> {
        match self {
            Self::Hit => evidence.zero.map(|zero| zero.at).ok_or_else(|| "nothing was recorded".to_owned()),
            Self::Revert => evidence.revert.ok_or_else(|| "no cut was reverted".to_owned()),
            Self::Step { name, end } => {
                let mut marks = evidence
                    .events
                    .iter()
                    .filter_map(|event| Some((event.boot_ns, event.after::<StepMark>()?)));
                let found = marks.find(|(_, mark)| mark.begins() != *end && mark.name.as_ref() == Some(name));
                found.map(|(at, _)| at).ok_or_else(|| format!("the step `{name}` did not run"))
            }
        }
    }
}

/// Prints a space and the origin, such as ` the revert`. Prints nothing for the run's zero.
impl fmt::Display for TimeOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Hit => Ok(()),
            Self::Revert => f.write_str(" the revert"),
            Self::Step { name, .. } => write!(f, " `{name}`"),
        }
    }
}
