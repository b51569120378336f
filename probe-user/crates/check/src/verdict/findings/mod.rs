//! What a record shows about the cluster, before the verdict.
//!
//! `group` judges each group alone; most systems have only one. `merge` joins the groups. This module adds what belongs to no group.

mod expectations;
mod group;
mod merge;
mod site;

use super::{
    Grounds, GroupResult, interventions,
    recorded::RecordedRun,
    recording::{self, OutageRecord},
    steps::answers,
    warnings,
};
use crate::causes::{
    Account, Cause, HarmKind, MadeFault, Reason, Run, Subject, lasting_errors, of_applications,
};
use group::GroupFindings;
use merge::NamedGroup;
use netsplit_history::{ClientResult, Figures, Group, PairResult, Transition, by_group};
use netsplit_scenario::{Evidence, Judgement};

/// The findings of a whole run.
pub(super) struct Findings {
    /// The scenario's expectations, and then those of the steps that expect an answer.
    pub(super) expectations: Vec<Judgement>,
    pub(super) figures: Figures,
    /// The figures of each group. Empty unless the system has several.
    pub(super) groups: Vec<GroupResult>,
    pub(super) clients: Vec<ClientResult>,
    pub(super) grounds: Grounds,
    pub(super) transitions: Vec<Transition>,
    pub(super) account: Account,
    pub(super) faults: Vec<MadeFault>,
    pub(super) reasons: Vec<Reason>,
    pub(super) at_the_same_time: Vec<Cause>,
    /// The outages of a recording, in order of time.
    pub(super) outages: Vec<OutageRecord>,
    pub(super) pair: Option<PairResult>,
}

impl Findings {
    pub(super) fn of(run: &RecordedRun<'_>) -> Self {
        let groups = by_group(run.events);
        let mut evidence = Evidence::new(&groups[0].events, run.timings);
        let first = GroupFindings::judge(run, &groups[0], &mut evidence, &groups);
        let (mut found, groups) = with_other_groups(run, first, &groups);
        let pair = run.zero.and_then(|zero| PairResult::of(&run.ordered, &evidence.history, zero));
        if pair.as_ref().is_some_and(|pair| pair.moves.is_empty()) {
            site::explain_by_the_primary_site(&mut found, run, &evidence);
        }
        add_applications(&mut found, run, &evidence);
        add_first_outage(&mut found);
        found.outages.sort_by(|left, right| left.from_s.total_cmp(&right.from_s));
        found.figures.warnings.extend(warnings::of_run(run));
        found.figures.add_lost_dependents(&run.ordered, &run.accept);
        found.figures.add_clients(&found.clients);

        let mut expectations: Vec<_> = found.expectations.into_values().collect();
        expectations.extend(answers(run.scenario, &run.steps));
        Self {
            expectations,
            figures: found.figures,
            groups,
            clients: found.clients,
            grounds: found.grounds,
            transitions: found.transitions,
            account: found.account,
            faults: found.faults,
            reasons: found.reasons,
            at_the_same_time: found.at_the_same_time,
            outages: found.outages,
            pair,
        }
    }
}

/// Returns the findings of all groups together, and the figures of each group if there are several.
fn with_other_groups(
    run: &RecordedRun<'_>,
    first: GroupFindings,
    groups: &[Group<'_>],
) -> (GroupFindings, Vec<GroupResult>) {
    let (Some(name), Some(zero)) = (groups[0].name, run.zero) else { return (first, Vec::new()) };

    let mut named = vec![NamedGroup { name, found: first }];
    for group in &groups[1..] {
        if let Some(name) = group.name {
            let mut evidence = Evidence::new(&group.events, run.timings);
            named.push(NamedGroup { name, found: GroupFindings::judge(run, group, &mut evidence, groups) });
        }
    }
    let results = named.iter().map(NamedGroup::result).collect();
    (merge::groups(run, named, zero), results)
}

/// Adds the figures and causes of the applications. An application belongs to no group.
fn add_applications(found: &mut GroupFindings, run: &RecordedRun<'_>, evidence: &Evidence<'_>) {
    let Some(history) = &mut found.history else { return };
    if history.applications.is_empty() {
        return;
    }
    for index in 0..history.applications.len() {
        let alone = history.applications[index].alone_in(history);
        history.applications[index].interventions = interventions::of(run.scenario, evidence, &alone);
    }
    let Some(explained) = Run::new(run.scenario, evidence, history, None, false) else { return };
    found.figures.add_applications(history, explained.zero, &run.accept);
    for (result, application) in found.figures.applications.iter_mut().zip(&history.applications) {
        result.lasting_errors = lasting_errors(&explained, application);
    }
    let causes = of_applications(&explained, &found.stops);
    if !causes.is_empty() && found.figures.failed_application().is_some() {
        found.account.explained_first.get_or_insert(Subject::Application);
    }
    found.account.causes.extend(causes);
}

/// Adds the outage in which a recording began to its figures and its outages.
fn add_first_outage(found: &mut GroupFindings) {
    let Some(first) = found.first_outage.take() else { return };
    // The phases must be those of the longest outage.
    if Some(first.seconds) > found.figures.outage.value {
        found.account.phases.clear();
        found.reasons.retain(|reason| reason.harm != HarmKind::Outage || !reason.further_harms.is_empty());
        found.account.causes.retain(|cause| cause.about != Subject::Outage || cause.part.is_none());
    }
    recording::count_first_outage(&mut found.figures, &first);
    found.outages.push(first);
}
