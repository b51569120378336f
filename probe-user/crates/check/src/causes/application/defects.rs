//! Why an application did not recover, if no long outage of its probe shows that.

use std::{ops::Range, time::Duration};

use super::{connections::Stuck, probes::Probes};
use crate::causes::{Cause, Quote, Run, news::new_output};
use netsplit_base::clock::BootInstant;
use netsplit_history::{ApplicationHistory, Defect};
use netsplit_protocol::events::{AppCommand, AppEnded, AppRounds, Event};

/// `has_cause` says whether an outage of the application is explained already.
pub(super) fn cause(run: &Run<'_>, application: &ApplicationHistory, has_cause: bool) -> Option<Cause> {
    let defect = AppDefect::find(run, application, has_cause)?;
    let advice = defect.remedy().in_words(defect.name);
    Some(defect.describe(run).advising(Some(advice)))
}

/// What netsplit saw of an application that did not recover.
pub(super) struct AppDefect<'r> {
    pub(super) name: &'r str,
    /// The time in which it had the symptom.
    pub(super) time: Range<BootInstant>,
    pub(super) symptom: Symptom<'r>,
    /// The event that shows the symptom.
    pub(super) event: &'r Event,
    /// The most telling new lines of its output.
    pub(super) output: Vec<Quote>,
}

pub(super) enum Symptom<'r> {
    /// It waited on these dead connections.
    Hangs(Stuck<'r>),
    /// Some requests of its last round of concurrent ones failed. `error` is that of the last.
    PoolFails {
        requests: usize,
        failed: usize,
        error: &'r str,
    },
    ProcessFailed,
    /// Its probes failed again and again. `error` is that of most.
    Relapses {
        probes: usize,
        failed: usize,
        error: &'r str,
    },
}

impl<'r> AppDefect<'r> {
    fn find(run: &Run<'r>, application: &'r ApplicationHistory, has_cause: bool) -> Option<Self> {
        let name = application.name();
        match application.defect(run.history) {
            Some((Defect::Hangs, time)) => Self::hanging(run, name, time),
            Some((Defect::PoolFails, time)) => Self::failing_pool(run, name, time),
            _ if has_cause => None,
            Some((Defect::ProcessFailed, time)) => Self::failed_process(run, name, time),
            _ => Self::relapsing(run, application),
        }
    }

    fn hanging(run: &Run<'r>, name: &'r str, time: Range<BootInstant>) -> Option<Self> {
        let stuck = Stuck::find(run, name, time.end - Duration::from_secs(1))?;
        let output = new_output(run, name, &time, None);
        Some(Self { name, time, event: stuck.event, symptom: Symptom::Hangs(stuck), output })
    }

    fn failing_pool(run: &Run<'r>, name: &'r str, time: Range<BootInstant>) -> Option<Self> {
        let (event, rounds) = run.all::<AppRounds>().rfind(|(_, rounds)| rounds.application == name)?;
        let error = rounds.error.as_deref()?;
        let symptom = Symptom::PoolFails { requests: rounds.requests, failed: rounds.failed, error };
        let output = new_output(run, name, &time, Some(error));
        Some(Self { name, time, symptom, event, output })
    }

    fn failed_process(run: &Run<'r>, name: &'r str, time: Range<BootInstant>) -> Option<Self> {
        let (event, _) = run
            .all::<AppEnded>()
            .find(|(_, ended)| ended.application == name && ended.command == AppCommand::Start)?;
        Some(Self { name, time, symptom: Symptom::ProcessFailed, event, output: Vec::new() })
    }

    fn relapsing(run: &Run<'r>, application: &'r ApplicationHistory) -> Option<Self> {
        if application.relapses(run.history).len() <= 1 || application.has_settled(run.history) {
            return None;
        }
        let name = application.name();
        let time = run.history.writing_since(application.seen_until)?..application.seen_until;
        let probes = Probes::within(run, name, &time);
        let error = probes.usual_error()?;
        let (event, _) = probes.failed().next_back()?;
        let symptom = Symptom::Relapses { probes: probes.count(), failed: probes.failed().count(), error };
        let output = new_output(run, name, &time, Some(error));
        Some(Self { name, time, symptom, event, output })
    }
}
