//! What a run did to a pair: when the primary moved, what each move cost, and how the sites ended.

use std::{collections::BTreeSet, slice};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{SiteRole, paired_sites};
use crate::{
    ActionDone, ClientHistory, History, Outage, OutageEnd, RESOLUTION, Unseen, View, Zero, checkpoint,
    health::replays, milliseconds,
};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Checkpoint, Event, InsideState, LogEntry, PairedSite, StepEffect, StepMark};
use netsplit_spec::system::Word;

/// The sites of a primary cluster and its standby cluster.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct PairResult {
    /// The two sites, when netsplit last saw them.
    pub sites: Vec<SiteAtEnd>,
    /// Each time that the other site began to take writes.
    pub moves: Vec<SiteMove>,
    /// Whether each outage that the cluster did not end was the move itself: a step took a site away, and a `promote` ended the outage.
    #[serde(default)]
    pub only_moves_needed_help: bool,
    /// The nodes whose Patroni logged a rewind or a new copy.
    pub rebuilt: Vec<RebuiltNode>,
    /// The number of a timeline that each site has written on its own.
    pub twin_timeline: Option<u32>,
    /// A `promote` or `demote` that did not reach its end, in words. It can take effect after the run.
    pub unfinished: Option<String>,
    /// Why that step stopped the run, if it did.
    pub stopped_because: Option<String>,
}

/// A site at the end of a run.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct SiteAtEnd {
    /// The site's name.
    pub name: Word,
    /// Its nodes.
    pub nodes: Vec<String>,
    /// Its role.
    pub role: SiteRole,
    /// Whether it takes writes, or will when its servers run. That follows from its first role, and from the steps.
    pub is_meant_to_write: bool,
    /// Whether all its nodes replay the primary. `null` if that is unknown, or if it is no standby of a primary.
    pub replays: Option<bool>,
    /// The nodes that were seen not to replay it.
    pub stuck: Vec<String>,
    /// The command that gives it the other role, on one of its nodes.
    pub to_change: String,
}

/// The move of the primary to the other site.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct SiteMove {
    /// The site that was the primary before.
    pub from: Word,
    /// The site that began to take writes.
    pub to: Word,
    /// When it did, in seconds from the start of the fault.
    pub at_s: f64,
    /// The RTO: the longest outage that ended after this move and before the next one, in seconds. `null` if no client wrote.
    pub outage_s: Option<f64>,
    /// Whether that is only a lower bound, because of a gap, or because writes did not come back.
    pub at_least: bool,
    /// The client that waited longest, with its seconds, if that is more than the RTO. With clients in both sites, the RTO counts only the
    /// time in which none could write.
    pub longest_wait: Option<(String, f64)>,
    /// The writes that the old site had acknowledged, and that are lost. `null` if the rows were not read back.
    pub lost: Option<LostParts>,
}

/// The two parts of the lost writes of the clients that count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct LostParts {
    /// Those that the other site lacked when the fault began.
    pub lacked: u64,
    /// Those that the old site acknowledged afterwards.
    pub afterwards: u64,
}

/// A node that gave up its own history.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct RebuiltNode {
    /// The node.
    pub node: String,
    /// What Patroni did to it.
    pub how: Rebuilt,
    /// When that was done, in seconds from the start of the fault.
    pub at_s: f64,
}

/// How Patroni makes a node follow another history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Rebuilt {
    /// By `pg_rewind`.
    Rewound,
    /// By a new copy of the data.
    Copied,
}

/// From this moment on, a site is the newest primary.
struct Term<'e> {
    site: &'e PairedSite,
    since: BootInstant,
}

impl PairResult {
    /// Returns `None` if the record is not that of a pair. `ordered` must be in order.
    pub fn of(ordered: &[&Event], history: &History, zero: Zero) -> Option<Self> {
        let sites = paired_sites(ordered);
        if sites.is_empty() {
            return None;
        }
        let end = checkpoint(ordered, Checkpoint::End);
        let so_far = &ordered[..ordered.partition_point(|event| end.is_none_or(|end| event.boot_ns <= end))];
        let terms = terms(so_far, &sites);
        let (unfinished, stopped_because) = unfinished_step(ordered).unzip();
        Some(Self {
            sites: sites
                .iter()
                .map(|site| at_end(site, so_far, &terms, history, unfinished.is_some()))
                .collect(),
            moves: (1..terms.len()).map(|place| site_move(&terms, place, history, zero)).collect(),
            only_moves_needed_help: only_moves_needed_help(history),
            rebuilt: ordered.iter().filter_map(|event| rebuilt(event, zero)).collect(),
            twin_timeline: twin_timeline(ordered, &sites),
            unfinished,
            stopped_because: stopped_because.flatten(),
        })
    }
}

/// An old primary that starts again has not taken anything over. So a site begins a term only if it was a standby before.
fn terms<'e>(ordered: &[&Event], sites: &[&'e PairedSite]) -> Vec<Term<'e>> {
    let (mut view, mut terms) = (View::default(), Vec::<Term<'e>>::new());
    let mut was_standby = vec![false; sites.len()];
    for event in ordered.iter().filter(|event| View::holds(event.kind())) {
        view.take(event);
        for (site, was_standby) in sites.iter().zip(&mut was_standby) {
            match view.role_of_site(&site.environment.nodes) {
                SiteRole::Standby => *was_standby = true,
                SiteRole::Primary => {
                    let is_new = terms.last().is_none_or(|last| *was_standby && last.site.site != site.site);
                    terms.extend(is_new.then_some(Term { site, since: event.boot_ns }));
                    *was_standby = false;
                }
                _ => {}
            }
        }
    }
    terms
}

fn only_moves_needed_help(history: &History) -> bool {
    history.behind_the_rto().filter(|client| is_a_writer(client)).all(|client| {
        client.stops().into_iter().all(|outage| {
            let end = OutageEnd::of(outage, client, history);
            !end.needed_help() || is_a_move(outage, &end, history)
        })
    })
}

/// Returns whether an outage began with the demotion or the loss of a site, and ended with a promotion.
fn is_a_move(outage: Outage, end: &OutageEnd, history: &History) -> bool {
    let actions = &history.layout.actions;
    let is_the_promotion =
        |action: &ActionDone| action.effect == StepEffect::Promote && end.step() == Some(&action.what);
    let at_its_start = outage.begin - history.layout.failover..outage.begin + RESOLUTION;
    let took_a_site = |action: &ActionDone| {
        matches!(
            action.effect,
            StepEffect::Demote | StepEffect::Machines { are_off: true, names_a_site: true }
        ) && at_its_start.contains(&action.began)
    };
    actions.iter().any(is_the_promotion) && actions.iter().any(took_a_site)
}

fn changes_of<'h>(
    site: &'h PairedSite,
    history: &'h History,
) -> impl DoubleEndedIterator<Item = &'h ActionDone> {
    history.layout.actions.iter().filter(|action| {
        matches!(action.effect, StepEffect::Promote | StepEffect::Demote)
            && action.is_answered
            && action.machines.iter().any(|node| site.environment.nodes.contains(node))
    })
}

fn at_end(
    site: &PairedSite,
    ordered: &[&Event],
    terms: &[Term<'_>],
    history: &History,
    is_changing: bool,
) -> SiteAtEnd {
    let (view, nodes) = (View::after(ordered.iter().copied()), &site.environment.nodes);
    let role = view.role_of_site(nodes);
    let is_meant_to_write = match (role, changes_of(site, history).next_back()) {
        (_, Some(last)) if is_changing => last.effect == StepEffect::Promote,
        (SiteRole::Primary, _) => true,
        (SiteRole::Standby, _) => false,
        (_, Some(last)) => last.effect == StepEffect::Promote,
        (_, None) => terms.iter().any(|term| term.site.site == site.site),
    };
    let follows_a_primary = !is_meant_to_write && role != SiteRole::Unknown && !view.writable().is_empty();
    let of_each: Vec<_> = nodes
        .iter()
        .filter(|_| follows_a_primary)
        .map(|node| (node, replays(ordered, slice::from_ref(node))))
        .collect();
    let stuck = of_each.iter().filter(|(_, lacks)| lacks.as_ref().is_ok_and(|lacks| !lacks.is_empty()));
    let stuck: Vec<_> = stuck.map(|(node, _)| (*node).clone()).collect();
    let is_known = follows_a_primary && (!stuck.is_empty() || of_each.iter().all(|(_, lacks)| lacks.is_ok()));
    SiteAtEnd {
        name: site.site,
        nodes: nodes.clone(),
        role,
        is_meant_to_write,
        replays: is_known.then_some(stuck.is_empty()),
        stuck,
        to_change: if is_meant_to_write { site.to_demote.clone() } else { site.to_promote.clone() },
    }
}

/// The time in which outages count for one move: from the move to the next one.
struct AfterMove {
    since: BootInstant,
    next: BootInstant,
}

impl AfterMove {
    /// Returns the waits of a client that ended in this time, or that lasted through it.
    fn outages(&self, client: &ClientHistory) -> Vec<Outage> {
        // A client can find the new primary before an observer does.
        let time = self.since - RESOLUTION..self.next - RESOLUTION;
        let mut outages: Vec<_> = client.waits().into_iter().map(|(_, wait)| wait).collect();
        outages.retain(|outage| {
            time.contains(&outage.end.unwrap_or(outage.seen_until)) || self.is_outlasted_by(outage)
        });
        outages
    }

    /// Returns whether the client did not reach the new primary before the next move.
    fn is_outlasted_by(&self, outage: &Outage) -> bool {
        outage.begin < self.since && outage.end.unwrap_or(outage.seen_until) >= self.next - RESOLUTION
    }

    /// Returns the seconds of the longest one, up to the next move.
    fn longest(&self, outages: &[Outage]) -> f64 {
        let seconds =
            outages.iter().map(|outage| outage.seen_until.min(self.next).seconds_after(outage.begin));
        milliseconds(seconds.fold(0.0, f64::max))
    }

    /// Returns the RTO, and whether it is only a lower bound. A gap counts from `watched_from` to the move.
    fn rto(&self, history: &History, watched_from: BootInstant) -> (Option<f64>, bool) {
        let is_open =
            |outage: &Outage| outage.is_stop() && (outage.end.is_none() || self.is_outlasted_by(outage));
        let can_hide = |gap: &Unseen| gap.is_long() && gap.overlaps(watched_from, self.since + RESOLUTION);
        let (mut seconds, mut at_least) = (None::<f64>, false);
        for client in history.behind_the_rto().filter(|client| is_a_writer(client)) {
            let outages = self.outages(client);
            seconds = Some(self.longest(&outages).max(seconds.unwrap_or_default()));
            at_least |= outages.iter().any(is_open) || client.gaps.iter().any(can_hide);
            for stop in outages.iter().filter(|outage| outage.is_stop()) {
                let (from, to) = (stop.begin - RESOLUTION, stop.seen_until + RESOLUTION);
                at_least |= client.gaps.iter().any(|gap| gap.is_long() && gap.overlaps(from, to));
            }
        }
        (seconds, at_least)
    }

    fn longest_wait(&self, history: &History) -> Option<(String, f64)> {
        // A client that has lost its own power waits for that, and not for the move.
        let writers = history
            .counted()
            .filter(|client| is_a_writer(client))
            .filter(|client| !history.layout.was_switched_off(client));
        let waits = writers.map(|client| (client.name.clone(), self.longest(&self.outages(client))));
        waits.max_by(|one, other| one.1.total_cmp(&other.1))
    }
}

fn is_a_writer(client: &ClientHistory) -> bool {
    !client.writes.is_empty() && !client.is_beside()
}

fn site_move(terms: &[Term<'_>], place: usize, history: &History, zero: Zero) -> SiteMove {
    let (old, new) = (&terms[place - 1], &terms[place]);
    let next = terms.get(place + 1).map_or(BootInstant { ns: u64::MAX }, |next| next.since);
    let after = AfterMove { since: new.since, next };
    let (outage_s, at_least) = after.rto(history, old.since.max(history.start(zero)));
    let exceeds_rto = |seconds: f64| outage_s.is_some_and(|rto| seconds > rto + RESOLUTION.as_secs_f64());
    let demotion =
        changes_of(old.site, history).rfind(|action| (old.since..new.since).contains(&action.began));
    let fault =
        if place == 1 { history.start(zero) } else { demotion.map_or(new.since, |action| action.began) };
    SiteMove {
        from: old.site.site,
        to: new.site.site,
        at_s: zero.seconds(new.since),
        outage_s,
        at_least,
        longest_wait: after.longest_wait(history).filter(|(_, seconds)| exceeds_rto(*seconds)),
        lost: lost_parts(old, fault, next, history),
    }
}

/// Counts the lost writes that the old site acknowledged in its term, or before its next one.
fn lost_parts(old: &Term<'_>, fault: BootInstant, next: BootInstant, history: &History) -> Option<LostParts> {
    let mut parts = None;
    for client in history.counted().filter(|client| !client.writes.is_empty()) {
        let (lost, parts) = (client.lost()?, parts.get_or_insert(LostParts::default()));
        let is_of_old = |node: &String| old.site.environment.nodes.contains(node);
        for write in client.acknowledged().filter(|write| write.node.as_ref().is_none_or(is_of_old)) {
            if (old.since - RESOLUTION..next - RESOLUTION).contains(&write.end) && lost.contains(&write.id) {
                *if write.end <= fault { &mut parts.lacked } else { &mut parts.afterwards } += 1;
            }
        }
    }
    parts
}

/// A promotion always begins a new timeline. So two sites write one with the same number only if one has missed the other's.
fn twin_timeline(ordered: &[&Event], sites: &[&PairedSite]) -> Option<u32> {
    let written_by = |site: &PairedSite| {
        let own = ordered
            .iter()
            .filter(|event| event.node.as_ref().is_some_and(|it| site.environment.nodes.contains(it)));
        let timelines = own.filter_map(|event| match event.after()? {
            InsideState::Answers(inside) if inside.writable() => Some(inside.timeline),
            _ => None,
        });
        timelines.collect::<BTreeSet<u32>>()
    };
    let [one, other] = sites else { return None };
    written_by(one).intersection(&written_by(other)).max().copied()
}

fn rebuilt(event: &Event, zero: Zero) -> Option<RebuiltNode> {
    let how = match event.after::<LogEntry>()?.text.as_str() {
        "pg_rewind exit code=0" => Rebuilt::Rewound,
        text if text.starts_with("replica has been created using ") => Rebuilt::Copied,
        _ => return None,
    };
    Some(RebuiltNode { node: event.node.clone()?, how, at_s: zero.seconds(event.boot_ns) })
}

/// Returns the last `promote` or `demote` if it has no end or an error, and that error if the run went on to its end.
fn unfinished_step(ordered: &[&Event]) -> Option<(String, Option<String>)> {
    let effects = crate::marks::step_effects(ordered);
    let mut marks = ordered.iter().filter_map(|event| event.after::<StepMark>());
    let last =
        marks.rfind(|mark| matches!(mark.effect(effects), StepEffect::Promote | StepEffect::Demote))?;
    let has_stopped = checkpoint(ordered, Checkpoint::Aborted).is_some();
    (last.begins() || last.error.is_some())
        .then(|| (last.what.clone(), last.error.clone().filter(|_| has_stopped)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_that_lasts_until_the_next_move_belongs_to_this_one_too() {
        let at = |seconds: u64| BootInstant { ns: seconds * 1_000_000_000 };
        let after = AfterMove { since: at(20), next: at(60) };
        for (begin, end, outlasts) in [(10, 62, true), (10, 22, false), (55, 62, false)] {
            let outage = Outage { begin: at(begin), end: Some(at(end)), seen_until: at(end) };
            assert_eq!(after.is_outlasted_by(&outage), outlasts, "{begin} to {end}");
        }
    }
}
