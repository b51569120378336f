//! Why an application was down while the cluster took writes.
//!
//! [`outage`] and [`defects`] find the facts, [`advice`] chooses a remedy, and [`words`] has the sentences.

mod advice;
mod connections;
mod defects;
mod outage;
mod probes;
mod words;

use std::{cmp::Reverse, ops::Range};

use crate::causes::{Cause, Run};
use netsplit_base::clock::BootInstant;
use netsplit_history::{ApplicationHistory, Outage};
use netsplit_spec::clients::APP;

/// The number of outages of one application that get a cause.
const MOST_OUTAGES: usize = 2;

/// Returns the causes of the applications that were down for clearly longer than the cluster. `stops` are the outages of all its groups.
pub(crate) fn of_applications(run: &Run<'_>, stops: &[Outage]) -> Vec<Cause> {
    let of_cluster = with_gaps_of_app(run, stops);
    let mut causes = Vec::new();
    for application in &run.history.applications {
        let of_outages: Vec<_> = worst_outages(run, application)
            .into_iter()
            .filter_map(|outage| longest_without(outage, &of_cluster))
            .filter_map(|time| outage::cause(run, application, &time))
            .collect();
        match defects::cause(run, application, !of_outages.is_empty()) {
            // The defect explains the outages, too.
            Some(defect) => causes.push(defect),
            None => causes.extend(of_outages),
        }
    }
    causes
}

/// Adds the long gaps of the client `app` to the cluster's outages. While that client was not seen, the cluster can have had one, too.
fn with_gaps_of_app(run: &Run<'_>, stops: &[Outage]) -> Vec<Outage> {
    let mut outages = stops.to_vec();
    if let Some(app) = run.history.client(APP) {
        for gap in app.gaps.iter().filter(|gap| gap.is_long()) {
            outages.push(Outage { begin: gap.since, end: gap.until, seen_until: gap.end() });
        }
    }
    outages
}

/// Returns the outages of an application that get a cause, in order of time. One without an end is the worst, and then the longest.
fn worst_outages(run: &Run<'_>, application: &ApplicationHistory) -> Vec<Outage> {
    let mut outages = application.stops();
    outages.retain(|outage| outage.seen_until > run.history.start(run.zero));
    outages.sort_by_key(|outage| Reverse((outage.end.is_none(), outage.length())));
    outages.truncate(MOST_OUTAGES);
    outages.sort_by_key(|outage| outage.begin);
    outages
}

/// Returns the longest part of an outage that none of the others covers.
fn longest_without(outage: Outage, others: &[Outage]) -> Option<Range<BootInstant>> {
    let mut others = others.to_vec();
    others.sort_by_key(|other| other.begin);
    let mut parts = Vec::new();
    let mut from = outage.begin;
    for other in others {
        parts.push(from..other.begin.min(outage.seen_until));
        from = from.max(other.end.unwrap_or(outage.seen_until));
    }
    parts.push(from..outage.seen_until);
    parts.into_iter().filter(|part| !part.is_empty()).max_by_key(|part| part.end.since(part.start))
}
