//! The longest outage of the clients that count.

use super::{
    Accepted, Figure,
    basis::{Basis, OutageBasis},
    client,
};
use crate::{ClientHistory, History, OutageEnd, Zero};
use netsplit_model::clients::APP;

/// The longest outage of the clients that count.
pub(super) struct Rto {
    pub(super) figure: Figure,
    pub(super) end: Option<OutageEnd>,
}

/// Returns the longest outage of the clients that count, and judges it.
pub(super) fn outage((history, zero): (&History, Zero), limit: Option<f64>) -> Rto {
    let counted = history.behind_the_rto();
    let outages: Vec<_> =
        counted.filter_map(|it| Some((&it.name, client::outage(it, history, zero)?))).collect();
    let at_most = outages.iter().try_fold(0.0, |most: f64, (_, longest)| Some(most.max(longest.at_most?)));
    // One client's gap leaves the figure exact if it cannot hide more than another client has waited.
    let seen = outages.iter().filter_map(|(_, longest)| longest.figure.value).fold(0.0, f64::max);
    let stopped = outages.iter().rev().map(|(_, longest)| longest).filter(|longest| longest.end.is_some());
    let deciding = stopped.max_by_key(|longest| {
        let is_cut_short =
            longest.at_most.is_none() && longest.end.as_ref().is_some_and(OutageEnd::needed_help);
        (is_cut_short, longest.figure.value == Some(seen))
    });
    let end = deciding.and_then(|longest| longest.end.clone());
    let settled = |client::Longest { figure, at_most, .. }| {
        let is_shorter = figure.value < Some(seen) && at_most.is_some_and(|most| most <= seen);
        Figure { at_least: figure.at_least && !is_shorter, ..figure }
    };
    let figures: Vec<_> = outages.into_iter().map(|(name, longest)| (name, settled(longest))).collect();
    let figure = longest_of(&figures, history).judge(limit);
    let figure = match (at_most.zip(limit), figure.accepted) {
        (Some((most, limit)), Accepted::Unknown) if figure.value.is_some() && most <= limit => {
            Figure { accepted: Accepted::Yes, ..figure }
        }
        (Some((most, limit)), Accepted::Yes) if most > limit => {
            let rests_on = OutageBasis::ShortGap { at_most_s: most }.to_string();
            Figure { at_least: true, rests_on, accepted: Accepted::Unknown, ..figure }
        }
        (None, Accepted::Unknown)
            if let Some(limit) = limit
                && outlasts_steps(history) =>
        {
            let basis = OutageBasis::StepsEndedBeforeLimit { figure: &figure, limit_s: limit };
            Figure { rests_on: basis.to_string(), ..figure }
        }
        (None, Accepted::Unknown)
            if let Some(limit) = limit
                && end.as_ref().is_some_and(|end| end.includes(&OutageEnd::Revert)) =>
        {
            let basis = OutageBasis::RevertedBeforeLimit { figure: &figure, limit_s: limit };
            Figure { rests_on: basis.to_string(), ..figure }
        }
        _ => figure,
    };
    Rto { figure, end }
}

/// Returns whether a client that counts could not write when the clean-up began.
fn outlasts_steps(history: &History) -> bool {
    let counted = history.behind_the_rto();
    history
        .clean_up
        .is_some_and(|at| counted.flat_map(ClientHistory::waits).any(|(_, wait)| wait.lasts_at(at)))
}

/// Returns the longest of these outages. It is a lower bound if any of them is.
fn longest_of(outages: &[(&String, Figure)], history: &History) -> Figure {
    let known = outages.iter().rev().filter_map(|(name, figure)| Some((*name, figure, figure.value?)));
    let Some((name, longest, seconds)) = known.max_by(|one, other| one.2.total_cmp(&other.2)) else {
        return outages.first().map_or_else(
            || Figure::unmeasured(Basis::Quoted { why: history.no_client }),
            |(_, it)| it.clone(),
        );
    };
    let mut all = [(name, longest)].into_iter().chain(outages.iter().map(|(name, it)| (*name, it)));
    match all.find(|(_, figure)| figure.is_open()) {
        Some((client, figure)) if outages.len() > 1 && client != APP => {
            Figure::at_least(seconds, Basis::OfClient { client, figure })
        }
        Some((_, figure)) => Figure::at_least(seconds, Basis::Quoted { why: &figure.rests_on }),
        None if outages.len() == 1 => longest.clone(),
        None => Figure::exactly(seconds, OutageBasis::LongestOfSeveral { client: name }),
    }
}
