//! The longest outage of the clients that count.

use super::{
    Accepted, Figure,
    basis::{Basis, OutageAdvice, OutageBasis},
    bound::OutageBound,
    waits::{self, Longest},
};
use crate::{ClientHistory, History, OutageEnd, Zero};
use netsplit_spec::clients::APP;

/// The longest outage of the clients that count.
pub(super) struct Rto {
    pub(super) figure: Figure,
    pub(super) end: Option<OutageEnd>,
    pub(super) bound: OutageBound,
}

/// Returns the longest outage of the clients that count, and judges it.
pub(super) fn outage((history, zero): (&History, Zero), limit: Option<f64>) -> Rto {
    let outages = Outages::measure(history, zero);
    let end = outages.deciding_end();
    let (figure, quoted) = longest_of(&outages.figures(), history);
    let cut_short =
        outages.by_client.iter().find(|(name, longest)| Some(*name) == quoted && longest.is_cut_short);
    let cut_short_by = cut_short.and_then(|(_, longest)| longest.end.clone());
    let (mut figure, mut advice) = (figure.judge(limit), None);
    match (limit, outages.at_most()) {
        (Some(limit), Some(at_most)) => figure = judge_by_upper_bound(figure, at_most, limit),
        (Some(limit), None) if figure.accepted == Accepted::Unknown => {
            advice = advice_for(end.as_ref(), limit, history);
        }
        _ => {}
    }
    if let Some(advice) = &advice {
        figure.rests_on = format!("{}; {advice}", figure.rests_on);
    }
    Rto { figure, end, bound: OutageBound { cut_short_by, advice } }
}

/// The longest wait of each client that counts.
struct Outages<'h> {
    by_client: Vec<(&'h String, Longest)>,
    /// The longest of them, as far as it was seen, in seconds.
    seen: f64,
}

impl<'h> Outages<'h> {
    fn measure(history: &'h History, zero: Zero) -> Self {
        let mut by_client = Vec::new();
        for client in history.behind_the_rto() {
            if let Some(longest) = waits::outage(client, history, zero) {
                by_client.push((&client.name, longest));
            }
        }
        let seen = by_client.iter().filter_map(|(_, longest)| longest.figure.value).fold(0.0, f64::max);
        Self { by_client, seen }
    }

    /// Returns the longest that any of them can have been, in seconds. Returns `None` if one has no such bound.
    fn at_most(&self) -> Option<f64> {
        self.by_client.iter().try_fold(0.0, |most: f64, (_, longest)| Some(most.max(longest.at_most?)))
    }

    /// Returns the end that the run reports. An outage that netsplit cut short comes first, then the longest one, then the first client's.
    fn deciding_end(&self) -> Option<OutageEnd> {
        let stopped = self.by_client.iter().filter(|(_, longest)| longest.end.is_some());
        let (_, deciding) = stopped.rev().max_by_key(|(_, longest)| {
            let is_cut_short =
                longest.at_most.is_none() && longest.end.as_ref().is_some_and(OutageEnd::needed_help);
            let is_longest = longest.figure.value == Some(self.seen);
            (is_cut_short, is_longest)
        })?;
        deciding.end.clone()
    }

    /// Returns the figure of each client. One client's gap leaves its figure exact if it cannot hide more than another client has waited.
    fn figures(&self) -> Vec<(&'h String, Figure)> {
        let mut figures = Vec::new();
        for (name, longest) in &self.by_client {
            let mut figure = longest.figure.clone();
            if figure.value < Some(self.seen) && longest.at_most.is_some_and(|most| most <= self.seen) {
                figure.at_least = false;
            }
            figures.push((*name, figure));
        }
        figures
    }
}

/// Judges a figure again, by the longest outage that gaps can hide. An outage of 10 s next to a gap of 3 s passes a limit of 15 s, but is
/// unknown with one of 12 s.
fn judge_by_upper_bound(figure: Figure, at_most: f64, limit: f64) -> Figure {
    match figure.accepted {
        Accepted::Unknown if figure.value.is_some() && at_most <= limit => {
            Figure { accepted: Accepted::Yes, ..figure }
        }
        Accepted::Yes if at_most > limit => {
            let rests_on = OutageBasis::ShortGap { at_most_s: at_most }.to_string();
            Figure { at_least: true, rests_on, accepted: Accepted::Unknown, ..figure }
        }
        _ => figure,
    }
}

/// Returns advice if the steps or a revert ended the fault before the outage had reached its limit.
fn advice_for(end: Option<&OutageEnd>, limit_s: f64, history: &History) -> Option<String> {
    if outlasts_steps(history) {
        return Some(OutageAdvice::WaitForWrites { limit_s }.to_string());
    }
    end?.includes(&OutageEnd::Revert).then(|| OutageAdvice::CutLonger { limit_s }.to_string())
}

/// Returns whether a client that counts could not write when the clean-up began.
fn outlasts_steps(history: &History) -> bool {
    let counted = history.behind_the_rto();
    history
        .clean_up
        .is_some_and(|at| counted.flat_map(ClientHistory::waits).any(|(_, wait)| wait.lasts_at(at)))
}

/// Returns the longest of these outages. It is a lower bound if any of them is, and then comes with the client whose reason it gives.
fn longest_of<'h>(outages: &[(&'h String, Figure)], history: &History) -> (Figure, Option<&'h String>) {
    let known = outages.iter().rev().filter_map(|(name, figure)| Some((*name, figure, figure.value?)));
    let Some((name, longest, seconds)) = known.max_by(|one, other| one.2.total_cmp(&other.2)) else {
        let first = outages.first().map(|(_, figure)| figure.clone());
        return (first.unwrap_or_else(|| Figure::unmeasured(Basis::Quoted { why: history.no_client })), None);
    };
    let mut all = [(name, longest)].into_iter().chain(outages.iter().map(|(name, it)| (*name, it)));
    let open = all.find(|(_, figure)| figure.is_open());
    let figure = match open {
        Some((client, figure)) if outages.len() > 1 && client != APP => {
            Figure::at_least(seconds, Basis::OfClient { client, figure })
        }
        Some((_, figure)) => Figure::at_least(seconds, Basis::Quoted { why: &figure.rests_on }),
        None if outages.len() == 1 => longest.clone(),
        None => Figure::exactly(seconds, OutageBasis::LongestOfSeveral { client: name }),
    };
    (figure, open.map(|(client, _)| client))
}
