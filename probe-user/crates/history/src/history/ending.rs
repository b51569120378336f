//! How an outage ended: the fact, and its one sentence.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{ClientHistory, History, Outage, RESOLUTION};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::GapCause;

/// A sentence shortens a step that has more words.
const MOST_WORDS: usize = 14;

/// How an outage ended.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(tag = "by", rename_all = "kebab-case")]
pub enum OutageEnd {
    /// Writes came back, and nothing that netsplit did can have brought them back.
    Cluster,
    /// Writes came back only after a cut had ended, by a step or by its `for`.
    Revert,
    /// Writes came back only after a cut of another command had ended.
    OtherCut {
        /// The cut's id.
        cut: String,
    },
    /// Writes came back only after the action of a step.
    Step {
        /// The step in words.
        step: String,
    },
    /// Writes came back only after the `for` or `after` of an action was over.
    Expiry {
        /// The step in words.
        step: String,
    },
    /// Writes came back only after netsplit's clean-up.
    CleanUp,
    /// Writes came back only after several of these, which followed each other too closely to tell which one was needed.
    Several {
        /// Each of them, in order of time.
        after: Vec<Self>,
    },
    /// Writes did not come back before the run ended.
    Nothing,
    /// A gap hides the end, the record does not show whether a step brought it about, or the fault was not netsplit's own.
    Unknown,
}

/// An action that can have ended an outage.
#[derive(Clone, Debug)]
pub struct Intervention {
    pub at: BootInstant,
    /// How the outage ended if this was the last one in it.
    pub end: OutageEnd,
}

impl OutageEnd {
    /// Finds how a client's outage ended. The last thing that netsplit did in it gets the credit, and so does each one before that to
    /// which the cluster had no time to react.
    pub fn of(outage: Outage, client: &ClientHistory, history: &History) -> Self {
        let long_gaps: Vec<_> = client.gaps.iter().filter(|gap| gap.is_long()).collect();
        let seen_until = last_seen(outage, client);
        let Some(end) = outage.end else {
            let is_hidden = long_gaps.iter().any(|gap| gap.end() > seen_until);
            return if is_hidden { Self::Unknown } else { Self::Nothing };
        };
        if long_gaps.iter().any(|gap| gap.cause == GapCause::NoAnswer && gap.overlaps(outage.begin, end)) {
            return Self::Unknown;
        }
        let mut earlier = history.interventions_until_the_end(outage, end);
        // An outage that was first seen after a gap can have begun in it.
        let may_have_begun_before = |at: BootInstant| {
            long_gaps
                .iter()
                .any(|gap| gap.overlaps(outage.begin - RESOLUTION, end) && gap.since < at + RESOLUTION)
        };
        if history.clean_up.is_some_and(|at| at < end && !outage.lasts_at(at) && may_have_begun_before(at)) {
            return Self::Unknown;
        }
        let Some(last) = earlier.pop() else { return Self::without_help(outage, history) };
        // A gap hides whether writes were back before the last intervention.
        if seen_until < last.at {
            return Self::Unknown;
        }
        let has_begun_with_a_revert =
            history.has_begun_with_a_revert(outage) && !may_have_begun_before(outage.begin - RESOLUTION);
        if last.end == Self::Revert && has_begun_with_a_revert && outage.begin < last.at {
            // TCP resumes within the time for which it was cut. A later end has another reason, and a further revert may have helped.
            let was_cut_for = last.at.since(outage.begin);
            if was_cut_for < RESOLUTION / 4 {
                return Self::without_help(outage, history);
            } else if end.since(last.at) > was_cut_for + history.layout.failover {
                return Self::Unknown;
            }
        }
        if outage.begin < last.at || last.end == Self::CleanUp {
            let since = outage.begin.max(last.at - history.layout.failover.max(RESOLUTION));
            earlier.retain(|intervention| since < intervention.at);
            return last.end.or_any_of(earlier);
        }
        if may_have_begun_before(last.at) { Self::Unknown } else { Self::without_help(outage, history) }
    }

    /// Returns the end of an outage in which netsplit did nothing. Who made another fault can also have ended it, unseen.
    pub(crate) fn without_help(outage: Outage, history: &History) -> Self {
        let is_own = history.has_own_fault && !history.other_cuts.iter().any(|cut| cut.overlaps(outage));
        let was_undone = history.undone.iter().any(|at| outage.lasts_at(*at));
        if is_own && !was_undone { Self::Cluster } else { Self::Unknown }
    }

    fn or_any_of(self, earlier: Vec<Intervention>) -> Self {
        let mut after = Vec::new();
        for Intervention { end, .. } in earlier {
            if end.needed_help() && end != self && !after.contains(&end) {
                after.push(end);
            }
        }
        if after.is_empty() || self == Self::Unknown {
            return self;
        }
        after.push(self);
        Self::Several { after }
    }

    /// Returns whether this is `other`, alone or among several.
    pub fn includes(&self, other: &Self) -> bool {
        self == other || matches!(self, Self::Several { after } if after.contains(other))
    }

    /// Returns whether the cluster was seen not to end the outage by itself. A verdict has to say that.
    pub fn needed_help(&self) -> bool {
        !matches!(self, Self::Cluster | Self::Unknown)
    }

    /// Returns what netsplit had to do before the outage ended, as the words that follow "only after".
    pub(crate) fn help(&self) -> Option<String> {
        match self {
            Self::Revert => Some("the cut was reverted".to_owned()),
            Self::OtherCut { cut } => Some(format!(
                "the cut {cut} of another command had ended (it is unknown whether that was needed)"
            )),
            Self::Step { step } => Some(format!("the step `{}`", in_short(step))),
            Self::Expiry { step } => Some(format!("the fault `{step}` was over")),
            Self::CleanUp => Some("netsplit's clean-up had ended the fault".to_owned()),
            Self::Several { after } => {
                let each: Vec<_> = after.iter().filter_map(Self::help).collect();
                Some(format!("{} (it is unknown which of these was needed)", each.join(" and after ")))
            }
            Self::Cluster | Self::Nothing | Self::Unknown => None,
        }
    }

    /// Returns a step as the sentences about an outage have it.
    pub fn step_in_short(step: &str) -> String {
        in_short(step)
    }

    /// Returns the step whose action, or whose own time, has ended the outage.
    pub fn step(&self) -> Option<&str> {
        match self {
            Self::Step { step } | Self::Expiry { step } => Some(step),
            _ => None,
        }
    }
}

/// Returns the last moment at which the client was seen in an outage. A gap divides an outage into parts with the same end.
fn last_seen(outage: Outage, client: &ClientHistory) -> BootInstant {
    let parts = client.stops().into_iter().filter(|stop| stop.end == outage.end);
    parts.map(|part| part.seen_until).fold(outage.seen_until, Ord::max)
}

impl History {
    /// Returns whether writes had gone on under the cuts, and stopped when one of them ended.
    fn has_begun_with_a_revert(&self, outage: Outage) -> bool {
        let is_near =
            |at: BootInstant| (outage.begin - RESOLUTION..outage.begin + RESOLUTION / 4).contains(&at);
        let cuts = self.layout.cuts.iter().map(|cut| cut.from);
        let mut faults = cuts.chain(self.layout.actions.iter().map(|action| action.began));
        !self.layout.cuts.is_empty() && self.reverts.iter().any(|at| is_near(*at)) && !faults.any(is_near)
    }

    /// Returns all that netsplit did before the `end` of an outage, in order. If the outage lasted until the clean-up, that is the last one.
    fn interventions_until_the_end(&self, outage: Outage, end: BootInstant) -> Vec<Intervention> {
        match self.clean_up {
            Some(at) if outage.lasts_at(at) => {
                let mut interventions = self.interventions_before(at);
                interventions.push(Intervention { at, end: OutageEnd::CleanUp });
                interventions
            }
            _ => self.interventions_before(end),
        }
    }

    /// Returns the reverts and actions before a moment, in order.
    pub(crate) fn interventions_before(&self, until: BootInstant) -> Vec<Intervention> {
        let reverts = self.reverts.iter().map(|&at| Intervention { at, end: OutageEnd::Revert });
        let of_others = self.other_cuts.iter().filter_map(|cut| {
            Some(Intervention { at: cut.end?.0, end: OutageEnd::OtherCut { cut: cut.id.clone() } })
        });
        let all = reverts.chain(of_others).chain(self.interventions.iter().cloned());
        let mut all: Vec<_> = all.filter(|intervention| intervention.at < until).collect();
        all.sort_by_key(|intervention| intervention.at);
        all
    }
}

/// Returns a step in one line. Of a long script, that has the first and the last words.
fn in_short(step: &str) -> String {
    // The sentence shows the whole step as code.
    let step = step.replace('`', "'");
    let words: Vec<_> = step.split_whitespace().collect();
    match &words[..] {
        [verb, program, ..] if words.len() > MOST_WORDS => {
            format!("{verb} {program} … {}", words[words.len() - MOST_WORDS / 2..].join(" "))
        }
        _ => words.join(" "),
    }
}

impl fmt::Display for OutageEnd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            _ if let Some(help) = self.help() => write!(f, "writes came back only after {help}"),
            Self::Cluster => f.write_str("writes came back by themselves"),
            Self::Nothing => f.write_str("clients still could not write when the run ended"),
            _ => f.write_str("it is unknown what ended the outage"),
        }
    }
}
