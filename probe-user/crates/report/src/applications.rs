//! What every report says of a run's applications.

use crate::{Tone, timeline::signed};
use netsplit_base::clock::in_seconds;
use netsplit_history::{ApplicationResult, Figures, OutageEnd, WRITE_PAUSE};
use netsplit_protocol::events::AppCommand;

/// Tells the cluster from each application. It is empty if no application has a probe.
pub(crate) fn sentences(figures: &Figures) -> Vec<String> {
    let Some(cluster) = &figures.cluster_outage else { return Vec::new() };
    let has_stopped = cluster.value >= Some(WRITE_PAUSE.as_secs_f64());
    let mut all = Vec::from_iter(match cluster.value.map(in_seconds) {
        None => None,
        Some(time) if cluster.at_least => Some(format!("The cluster took no writes for at least {time}.")),
        Some(time) if has_stopped => Some(format!("The cluster took writes again after {time}.")),
        Some(time) => Some(format!("The cluster's longest pause of writes was {time}.")),
    });
    for application in figures.applications.iter().filter(|application| application.outage.is_some()) {
        if has_stopped && application.is_undisturbed() {
            all.push(format!(
                "{application}, also while clients could not write: check that its probe needs a write."
            ));
        } else if !application.is_down() && application.end.as_ref().is_some_and(OutageEnd::needed_help) {
            all.insert(0, format!("{application}."));
        } else {
            all.push(format!("{application}."));
        }
    }
    all
}

/// Returns whether a reader of a run that has passed has to look at an application.
pub(crate) fn need_a_look(figures: &Figures) -> bool {
    let has_stopped = figures.outage_of_the_cluster().value >= Some(WRITE_PAUSE.as_secs_f64());
    figures.applications.iter().any(|application| {
        application.end.as_ref().is_some_and(OutageEnd::needed_help)
            || !application.ended.is_empty()
            || application.relapses > 0
            || application.kept_old_connection
            || application.slowest_in_time_s.is_some()
            || !application.lasting_errors.is_empty()
            || has_stopped && application.is_undisturbed()
    })
}

/// Returns a sentence for each command that ended before the run did, for errors that lasted, and for a pool that was not tested.
pub(crate) fn remarks(figures: &Figures) -> Vec<(Tone, String)> {
    let mut all = Vec::new();
    for application in &figures.applications {
        let ApplicationResult { name, ended, lasting_errors, rounds_unused, .. } = application;
        // The cause of a broken application quotes its errors.
        if !lasting_errors.is_empty() && !application.is_broken() {
            all.push((
                Tone::Change,
                format!(
                    "A part of {name} can still be broken. These new errors went on to the end, or ended a thread: «{}»",
                    lasting_errors.join("» «")
                ),
            ));
        }
        if let Some(time) = application.slowest_in_time_s.map(in_seconds) {
            all.push((Tone::Change, format!("{name} was slow: answers took up to {time}. Its `timeout` allows that, so it is no outage.")));
        }
        if application.kept_old_connection && !application.is_broken() {
            all.push((Tone::Change, format!("{name} kept a connection to the old primary. If a listener or a request waits on it, that part hangs: it needs a ping or a timeout.")));
        }
        if let Some(why) = rounds_unused {
            all.push((Tone::Step, format!("It is unknown whether the whole pool of {name} recovered. Concurrent requests failed even before the fault: «{why}»")));
        }
        if application.rounds_reduced {
            all.push((Tone::Step, format!("It is unknown whether the whole pool of {name} recovered. It had become too slow for all concurrent requests.")));
        }
        for exit in ended {
            let (tone, what) = match exit.command {
                AppCommand::Start => (Tone::Bad, "process"),
                AppCommand::Load => (Tone::Change, "load"),
            };
            let mut sentence =
                format!("The {what} of {name} ended early, at {} s, with {}.", signed(exit.at_s), exit.exit);
            if !exit.last_lines.is_empty() {
                sentence = format!("{sentence} Its last lines: «{}»", exit.last_lines.join("» «"));
            }
            all.push((tone, sentence));
        }
    }
    all
}
