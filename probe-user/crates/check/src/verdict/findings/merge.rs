//! Joins the findings of the groups of a system, such as its shards.

use std::mem;

use super::{expectations::Judgements, group::GroupFindings};
use crate::{
    causes::{Account, HarmKind, Reason, Subject},
    verdict::{GroupResult, recorded::RecordedRun},
};
use netsplit_history::{Figures, Zero};
use netsplit_scenario::{ExpectationVerdict, Judgement};
use netsplit_spec::system::Word;

pub(super) struct NamedGroup {
    pub(super) name: Word,
    pub(super) found: GroupFindings,
}

impl NamedGroup {
    pub(super) fn result(&self) -> GroupResult {
        GroupResult { name: self.name, figures: self.found.figures.clone() }
    }
}

/// Returns the findings of all groups together. There must be at least one group.
pub(super) fn groups(run: &RecordedRun<'_>, mut groups: Vec<NamedGroup>, zero: Zero) -> GroupFindings {
    let histories: Vec<_> =
        groups.iter().filter_map(|group| Some((group.name, group.found.history.as_ref()?))).collect();
    let (mut figures, clients) = Figures::of_groups(&histories, zero, &run.accept);

    let NamedGroup { name: first_name, found: mut merged } = groups.remove(0);
    merged.name_group(first_name, true);
    for NamedGroup { name, mut found } in groups {
        found.name_group(name, false);
        merged.add(name, found);
    }
    merged.transitions.sort_by_key(|transition| transition.at);
    figures.course = mem::take(&mut merged.figures.course);
    merged.figures = figures;
    merged.clients = clients;
    merged.forget_outage_before_the_fault(run);
    merged
}

impl GroupFindings {
    /// Lets the sentences, the clients with losses and the transitions say which group they are about.
    fn name_group(&mut self, group: Word, is_first: bool) {
        self.prefix_sentences(&format!("Group {group}: "));
        for reason in &mut self.reasons {
            reason.title = format!("{} in group {group}", reason.title);
        }
        if !is_first {
            for loss in &mut self.account.losses {
                loss.clients =
                    loss.clients.iter().map(|(client, lost)| (format!("{client}:{group}"), *lost)).collect();
            }
        }
        let transitions = mem::take(&mut self.transitions).into_iter();
        self.transitions =
            transitions.filter_map(|transition| transition.of_group(Some(group), is_first)).collect();
    }

    fn prefix_sentences(&mut self, prefix: &str) {
        for phase in &mut self.account.phases {
            phase.because.insert_str(0, prefix);
        }
        for loss in &mut self.account.losses {
            loss.because.insert_str(0, prefix);
        }
        for cause in &mut self.account.causes {
            match cause.about {
                Subject::SplitBrain | Subject::Client => cause.because.insert_str(0, prefix),
                _ => cause.what.insert_str(0, prefix),
            }
        }
        for outage in self.outages.iter_mut().chain(&mut self.first_outage) {
            outage.because.insert_str(0, prefix);
        }
    }

    /// Adds another group. The worse judgement stays, and the phases and times of the longer outage.
    fn add(&mut self, group: Word, mut other: Self) {
        let has_longer_outage = other.figures.outage.value > self.figures.outage.value;
        add_judgements(&mut self.expectations, other.expectations, group, has_longer_outage);
        add_account(&mut self.account, other.account, has_longer_outage);
        if has_longer_outage {
            mem::swap(&mut self.reasons, &mut other.reasons);
        }
        // One fault can stop all groups. The longer outage stands for both.
        let is_told = |reason: &Reason| {
            self.reasons
                .iter()
                .any(|own| own.faults == reason.faults && reason.harms().all(|harm| harm == own.harm))
        };
        other.reasons.retain(|reason| reason.harm != HarmKind::Outage || !is_told(reason));
        self.reasons.extend(other.reasons);
        self.at_the_same_time.extend(other.at_the_same_time);
        self.grounds.add(group, other.grounds);
        if has_longer_outage {
            self.figures.outage = other.figures.outage;
            mem::swap(&mut self.figures.course, &mut other.figures.course);
        }
        self.figures.course.add_group(other.figures.course);
        self.transitions.extend(other.transitions);
        self.stops.extend(other.stops);
        self.outages.extend(other.outages);
        let first_outages = [self.first_outage.take(), other.first_outage].into_iter().flatten();
        self.first_outage = first_outages.max_by(|left, right| left.seconds.total_cmp(&right.seconds));
    }
}

/// Keeps the worse judgement of each expectation. Of two with the same verdict, it keeps that of the group with the longer outage, because
/// the reader needs the value that is nearer to the limit.
fn add_judgements(merged: &mut Judgements, added: Judgements, group: Word, has_longer_outage: bool) {
    for (index, mut judgement) in added {
        let is_worse = match merged.get(&index) {
            None => true,
            Some(known) if known.verdict == judgement.verdict => has_longer_outage,
            Some(known) => severity(&judgement) > severity(known),
        };
        if is_worse {
            judgement.observed.insert_str(0, &format!("group {group}: "));
            merged.insert(index, judgement);
        }
    }
}

fn severity(judgement: &Judgement) -> u8 {
    match judgement.verdict {
        ExpectationVerdict::Pass => 0,
        ExpectationVerdict::Error => 1,
        ExpectationVerdict::Fail => 2,
    }
}

/// Adds the losses and causes of another group. Only the phases of the longer outage stay.
fn add_account(merged: &mut Account, mut added: Account, has_longer_outage: bool) {
    // The `part` of a cause of lost writes is an index into the losses, and the added losses come last.
    for cause in &mut added.causes {
        if cause.about == Subject::LostWrites
            && let Some(part) = &mut cause.part
        {
            *part += merged.losses.len();
        }
    }
    // The `part` of any other cause is a phase. Such a cause goes away with the phases of the shorter outage.
    let of_shorter_outage = if has_longer_outage { &mut merged.causes } else { &mut added.causes };
    of_shorter_outage.retain(|cause| cause.about == Subject::LostWrites || cause.part.is_none());
    if has_longer_outage {
        merged.phases = added.phases;
    }
    merged.losses.extend(added.losses);
    merged.causes.extend(added.causes);
    merged.explained_first = merged.explained_first.or(added.explained_first);
}
