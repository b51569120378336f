//! Why an application was down in a time in which the cluster had no outage.

use std::{ops::Range, time::Duration};

use super::{connections::Stuck, probes::Probes};
use crate::causes::{Cause, Quote, Run, news::new_output};
use netsplit_base::clock::BootInstant;
use netsplit_history::{ApplicationHistory, ClientHistory};
use netsplit_protocol::events::Event;
use netsplit_spec::clients::APP;

/// An application that comes back within this time after the cluster needs no explanation.
const PROMPT: Duration = Duration::from_secs(3);

pub(super) fn cause(
    run: &Run<'_>,
    application: &ApplicationHistory,
    time: &Range<BootInstant>,
) -> Option<Cause> {
    let outage = AppOutage::find(run, application, time)?;
    let advice = outage.remedy().map(|remedy| remedy.in_words(outage.name));
    Some(outage.describe(run).advising(advice))
}

/// What netsplit saw of an application while only that was down.
pub(super) struct AppOutage<'r> {
    pub(super) name: &'r str,
    /// For how long only the application was down. `None` if no client of netsplit shows that.
    pub(super) alone_for: Option<Duration>,
    pub(super) reason: Reason<'r>,
    /// The end of the first probe in this time.
    pub(super) first_probe: &'r Event,
    pub(super) probes: usize,
    pub(super) failed_probes: usize,
    /// The error of most probes.
    pub(super) error: Option<&'r str>,
    /// Whether it ran where the client `app` did, so that its way to the cluster was open.
    pub(super) is_beside_app: bool,
    /// The most telling new lines of its output.
    pub(super) output: Vec<Quote>,
}

pub(super) enum Reason<'r> {
    ProcessEnded,
    /// `answer` is the usual time of an answer, and `limit` is that of a probe.
    Slow {
        answer: Duration,
        limit: Duration,
        stuck: Option<Stuck<'r>>,
    },
    /// Each probe that failed ran into its limit.
    Timeouts,
    Connections(Stuck<'r>),
    Unseen,
}

impl<'r> AppOutage<'r> {
    fn find(run: &Run<'r>, application: &'r ApplicationHistory, time: &Range<BootInstant>) -> Option<Self> {
        let name = application.name();
        let length = time.end.since(time.start);
        let has_ended = application.exit().is_some_and(|(at, _)| at < time.end);
        if length < PROMPT && !has_ended {
            return None;
        }
        let app = run.history.client(APP);
        let writing_app = app.filter(|app| writes_in_second_half(app, time));
        // A pause of the cluster can be too short to be an outage, or be divided by a gap.
        if app.is_some() && writing_app.is_none() && !has_ended {
            return None;
        }
        let probes = Probes::within(run, name, time);
        let first_probe = probes.first()?;
        let error = probes.usual_error();
        let (reason, output) = if has_ended {
            // The report has the last lines of a process that has ended.
            (Reason::ProcessEnded, Vec::new())
        } else {
            (Reason::while_running(run, application, time, &probes), new_output(run, name, time, error))
        };
        let plan_of_app = writing_app.and_then(|app| app.plan.as_ref());
        Some(Self {
            name,
            alone_for: writing_app.is_some().then_some(length),
            reason,
            first_probe,
            probes: probes.count(),
            failed_probes: probes.failed().count(),
            error,
            is_beside_app: plan_of_app.is_some_and(|plan| plan.from == application.plan.from),
            output,
        })
    }
}

impl<'r> Reason<'r> {
    /// Returns the reason for an application whose process still ran.
    fn while_running(
        run: &Run<'r>,
        application: &ApplicationHistory,
        time: &Range<BootInstant>,
        probes: &Probes<'_>,
    ) -> Self {
        let limit_ms = application.plan.timeout_ms;
        let stuck = Stuck::find(run, application.name(), halfway(time));
        if let Some(answer) = application.slow_answer(time) {
            let stuck = stuck.map(|stuck| Stuck { given_up_at_s: None, ..stuck });
            return Self::Slow { answer, limit: Duration::from_millis(limit_ms), stuck };
        }
        if let Some(stuck) = stuck {
            return Self::Connections(stuck);
        }
        let has_failed = probes.failed().next().is_some();
        if has_failed && probes.failed().all(|(_, probe)| probe.took_ms >= limit_ms) {
            Self::Timeouts
        } else {
            Self::Unseen
        }
    }
}

fn halfway(time: &Range<BootInstant>) -> BootInstant {
    time.start + time.end.since(time.start) / 2
}

fn writes_in_second_half(client: &ClientHistory, time: &Range<BootInstant>) -> bool {
    let second_half = halfway(time)..time.end;
    client.acknowledged().any(|write| second_half.contains(&write.end))
}
