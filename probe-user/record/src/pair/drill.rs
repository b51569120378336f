//! What a run did to a pair: when the primary moved, what each move cost, and how the sites ended.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{SiteRole, paired_sites};
use crate::{ActionDone, History, RESOLUTION, View, Zero, checkpoint, health::replays, milliseconds};
use netsplit_model::{
    clock::BootInstant,
    events::{Checkpoint, Event, LogEntry, PairedSite, StepEffect, StepEffects, StepMark},
    system::Word,
};

/// The sites of a primary cluster and its standby cluster.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PairResult {
    /// The two sites, when netsplit last saw them.
    pub sites: Vec<SiteAtEnd>,
    /// Each time that the other site began to take writes.
    pub moves: Vec<SiteMove>,
    /// The nodes whose Patroni logged a rewind or a new copy.
    pub rebuilt: Vec<RebuiltNode>,
    /// A `promote` or `demote` that did not reach its end, in words. It can take effect after the run.
    pub unfinished: Option<String>,
    /// Why that step stopped the run, if it did.
    pub stopped_because: Option<String>,
}

/// A site at the end of a run.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[non_exhaustive]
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
    /// The command that gives it the other role, on one of its nodes.
    pub to_change: String,
}

/// The move of the primary to the other site.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[non_exhaustive]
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
    /// The writes that the old site had acknowledged, and that are lost. `null` if the rows were not read back.
    pub lost: Option<LostParts>,
}

/// The two parts of the lost writes of the clients that count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LostParts {
    /// Those that the other site lacked when the fault began.
    pub lacked: u64,
    /// Those that the old site acknowledged afterwards.
    pub afterwards: u64,
}

/// A node that gave up its own history.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[non_exhaustive]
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
            sites: sites.iter().map(|site| at_end(site, so_far, &terms, history)).collect(),
            moves: (1..terms.len()).map(|place| site_move(&terms, place, history, zero)).collect(),
            rebuilt: ordered.iter().filter_map(|event| rebuilt(event, zero)).collect(),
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

fn changes_of<'h>(site: &'h PairedSite, history: &'h History) -> impl DoubleEndedIterator<Item = &'h ActionDone> {
    history.layout.actions.iter().filter(|action| {
        matches!(action.effect, StepEffect::Promote | StepEffect::Demote)
            && action.is_answered
            && action.machines.iter().any(|node| site.environment.nodes.contains(node))
    })
}

fn at_end(site: &PairedSite, ordered: &[&Event], terms: &[Term<'_>], history: &History) -> SiteAtEnd {
    let (view, nodes) = (View::after(ordered.iter().copied()), &site.environment.nodes);
    let role = view.role_of_site(nodes);
    let is_meant_to_write = match (role, changes_of(site, history).next_back()) {
        (SiteRole::Primary, _) => true,
        (SiteRole::Standby, _) => false,
        (_, Some(last)) => last.effect == StepEffect::Promote,
        (_, None) => terms.iter().any(|term| term.site.site == site.site),
    };
    let follows_a_primary = !is_meant_to_write && role != SiteRole::Unknown && !view.writable().is_empty();
    SiteAtEnd {
        name: site.site,
        nodes: nodes.clone(),
        role,
        is_meant_to_write,
        replays: follows_a_primary.then(|| replays(ordered, nodes).ok()).flatten().map(|lacks| lacks.is_empty()),
        to_change: if is_meant_to_write { site.to_demote.clone() } else { site.to_promote.clone() },
    }
}

fn site_move(terms: &[Term<'_>], place: usize, history: &History, zero: Zero) -> SiteMove {
    let (old, new) = (&terms[place - 1], &terms[place]);
    let next = terms.get(place + 1).map_or(BootInstant { ns: u64::MAX }, |next| next.since);
    // A client can find the new primary before an observer does.
    let (from, until) = (new.since - RESOLUTION, next - RESOLUTION);
    let (mut outage_s, mut at_least) = (None::<f64>, false);
    for client in history.behind_the_rto().filter(|client| !client.writes.is_empty() && !client.is_beside()) {
        let longest = outage_s.get_or_insert(0.0);
        for outage in client.stops().iter().filter(|outage| (from..until).contains(&outage.seen_until)) {
            *longest = longest.max(milliseconds(zero.seconds(outage.seen_until) - zero.seconds(outage.begin)));
            at_least |= outage.end.is_none();
        }
        at_least |= client.gaps.iter().any(|gap| gap.is_long() && gap.overlaps(old.since.max(history.start(zero)), until));
    }
    let demotion = changes_of(old.site, history).rfind(|action| (old.since..new.since).contains(&action.began));
    let fault = if place == 1 { history.start(zero) } else { demotion.map_or(new.since, |action| action.began) };
    SiteMove {
        from: old.site.site,
        to: new.site.site,
        at_s: zero.seconds(new.since),
        outage_s,
        at_least,
        lost: lost_parts(old, fault, next, history),
    }
}

/// Counts the lost writes that the old site acknowledged in its term, or before its next one.
fn lost_parts(old: &Term<'_>, fault: BootInstant, next: BootInstant, history: &History) -> Option<LostParts> {
    let mut parts = None;
    for client in history.counted().filter(|client| !client.writes.is_empty()) {
        let (lost, parts) = (history.lost_by(client)?, parts.get_or_insert(LostParts::default()));
        let is_of_old = |node: &String| old.site.environment.nodes.contains(node);
        for write in client.acknowledged().filter(|write| write.node.as_ref().is_none_or(is_of_old)) {
            if (old.since - RESOLUTION..next - RESOLUTION).contains(&write.end) && lost.contains(&write.id) {
                *if write.end <= fault { &mut parts.lacked } else { &mut parts.afterwards } += 1;
            }
        }
    }
    parts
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
    let effects = ordered.iter().find_map(|event| event.after::<StepEffects>());
    let mut marks = ordered.iter().filter_map(|event| event.after::<StepMark>());
    let last = marks.rfind(|mark| matches!(mark.effect(effects), StepEffect::Promote | StepEffect::Demote))?;
    let has_stopped = checkpoint(ordered, Checkpoint::Aborted).is_some();
    (last.begins() || last.error.is_some()).then(|| (last.what.clone(), last.error.clone().filter(|_| has_stopped)))
}
