//! The sentences about standbys that did not take over.

use super::{
    LateTakeover, Remedy, Standby,
    race::{NotSynchronous, Unmet},
};
use crate::{
    causes::{Advice, Cause, ClosedPaths, Run, StandbyReason, Subject, lasted, name},
    patroni::election::advise_more_lag,
};
use netsplit_history::patroni::Refusal;
use netsplit_spec::document::in_a_row;

pub(super) fn describe(late: &LateTakeover<'_>, run: &Run<'_>) -> Cause {
    let name = if late.has_a_lagging_standby() {
        name::LAG
    } else if late.has_an_asynchronous_standby() {
        "not-synchronous"
    } else {
        "not-promoted"
    };
    let what = format!("No standby took over for {}.", lasted(late.from, late.to));
    let reasons: Vec<_> = late.standbys.iter().map(|standby| standby.in_words(run)).collect();
    let because = reasons.iter().map(|reason| reason.because.as_str()).collect::<Vec<_>>().join(" ");
    let leader = late.last_leader;
    let mut events = vec![run.witness(leader.event, format!("{} is the last leader", leader.name))];
    for refusal in late.standbys.iter().filter_map(|standby| standby.refusal) {
        events.push(refusal.witness(run));
    }
    Cause::new(name, Subject::Outage, what, because, events)
        .for_standbys(reasons)
        .holding(&[leader.name], late.from..late.to)
}

pub(super) fn advise(remedy: Remedy<'_>, run: &Run<'_>) -> Option<Advice> {
    match remedy {
        Remedy::OpenPaths(paths) => paths.advice(),
        Remedy::AllowMoreLag => advise_more_lag(run),
    }
}

impl Standby<'_> {
    fn in_words(&self, run: &Run<'_>) -> StandbyReason {
        let mut because = self.unmet.in_words(run, self.node);
        if matches!(self.unmet, Unmet::StoreCut(_)) && self.is_tagged {
            because += " A tag forbids its promotion anyway.";
        }
        StandbyReason { node: self.node.to_owned(), because }
    }
}

impl Unmet {
    fn in_words(&self, run: &Run<'_>, node: &str) -> String {
        match self {
            Self::Away(why) => format!("{why}."),
            Self::DatabaseSilent => format!("PostgreSQL on {node} did not answer."),
            Self::StoreCut(paths) => format!("{node} needs the DCS {}.", paths.on_ports()),
            Self::StoreDown(_) => format!("{node} was up, but the DCS did not answer."),
            Self::StoreUnreached => format!("Patroni on {node} did not renew its member key in the DCS."),
            Self::Failsafe => format!(
                "{node} still followed the old primary: with `failsafe_mode`, it does so for `ttl` after the primary's last call."
            ),
            Self::Maintenance => format!("{node} may not take over in maintenance mode."),
            Self::Tagged | Self::Logged(Refusal::Barred) => {
                format!("{node} may not lead: a tag forbids a promotion.")
            }
            Self::NotSynchronous(standby) => standby.in_words(run, node),
            Self::Lag(stream) => {
                format!(
                    "{node} lacked more WAL than `maximum_lag_on_failover` allows{}.",
                    stream_in_words(stream.as_ref())
                )
            }
            Self::Behind { ahead, stream } => {
                let ahead = ahead.as_deref().unwrap_or("another node");
                format!("{node} had less WAL than {ahead}{}.", stream_in_words(stream.as_ref()))
            }
            Self::Outranked(other) => {
                format!("{node} yielded to {other}, which had as much WAL and a higher `failover_priority`.")
            }
            Self::VotesCut(paths) => format!(
                "With quorum commit, {node} needs the vote of {} {}.",
                paths.servers(),
                paths.on_ports()
            ),
            Self::VotersAway(voters) => {
                format!("With quorum commit, {node} had too few votes without {}.", in_a_row(voters, "and"))
            }
            Self::Logged(why) => format!("Patroni did not promote {node}: {}.", why.in_words()),
            Self::Unknown => format!("netsplit saw no obstacle on {node} itself."),
        }
    }
}

impl NotSynchronous {
    fn in_words(&self, run: &Run<'_>, node: &str) -> String {
        let state = match self.since {
            Some(at) => format!("Patroni had removed it from the synchronous standbys at {}", run.when(at)),
            None => "it was no synchronous standby".to_owned(),
        };
        let cut = match &self.stream {
            Some(paths) => format!(" It needs the WAL of {} {}.", paths.servers(), paths.on_ports()),
            None => String::new(),
        };
        let allowed = in_a_row(&self.allowed, "or");
        format!(
            "`synchronous_mode` did not allow {node} to take over: {state}, and only {allowed} could lead.{cut}"
        )
    }
}

/// Returns the end of a sentence that names the closed paths of a standby's stream, if there are any.
fn stream_in_words(closed: Option<&ClosedPaths>) -> String {
    match closed {
        Some(paths) => format!(": it streams from {} {}", paths.servers(), paths.on_ports()),
        None => String::new(),
    }
}
