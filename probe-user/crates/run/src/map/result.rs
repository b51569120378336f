//! The result of a map, as it is written in `result.json`. It is a function of the map's journal.

use std::collections::BTreeSet;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    CutHarm, End, Layout, LeaderLoss, MapJournalEntry, MapOutcome, MapTrial, SeenFlow, Shape, Survey, Tier,
    finding::has_unaccepted_harm,
    journal::{last_settings, surveyed},
    runs::Runs,
    search::MapSearch,
    sets::contains,
    winners::Winner,
};
use crate::hunt::CutAction;
use crate::policy_run::RunTimes;
use netsplit_protocol::events::Environment;

/// What a map tried and found.
#[derive(Clone, Debug, Default, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct MapResult {
    /// The version of this file format.
    pub schema: u32,
    /// The map's own id: the name of its directory.
    pub id: String,
    /// When the map first began.
    #[schemars(with = "Option<String>", extend("format" = "date-time"))]
    pub begun: Option<Timestamp>,
    /// How long the map took, in seconds. If it was continued, this is the sum of all its parts.
    pub took_s: f64,
    /// The number of labs that the map last used at the same time.
    pub labs: u32,
    /// The times with which the map last began. Each run has its own.
    pub times: Option<RunTimes>,
    /// The machines, with their roles when netsplit watched them.
    pub machines: Layout,
    /// The kinds of connections that netsplit saw.
    pub flows: Vec<SeenFlow>,
    /// Whether netsplit watched a failover. If not, `flows` lacks those that only a failover has.
    pub has_seen_a_failover: bool,
    /// The tiers that were finished: each of their cuts was tried, and each harm, failover or wait was tried again.
    pub complete: Vec<Tier>,
    /// What is left of each tier.
    pub tiers: Vec<TierResult>,
    /// Each cut, also if it was not tried.
    pub cuts: Vec<CutResult>,
    /// How the tier `failovers` takes the leader away. `null` for a map from before that tier.
    #[serde(default)]
    pub leader_loss: Option<LeaderLoss>,
    /// The runs of that tier without a cut, with which it compares the others.
    #[serde(default)]
    pub failovers_without_cut: Vec<MapTrial>,
    /// The environment of the runs, such as the kernel, the versions and the timings.
    pub environment: Option<Environment>,
}

/// What is left of a tier.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct TierResult {
    /// The tier.
    pub tier: Tier,
    /// Whether the map was to try it.
    pub is_wanted: bool,
    /// Whether `--tiers` has named it.
    #[serde(default)]
    pub is_named: bool,
    /// Whether it has more cuts than `cuts` lists. Then it is never complete.
    pub has_more: bool,
    /// An estimate of the time in seconds that its remaining cuts take.
    pub left_s: u64,
}

/// A cut, and what came of it.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct CutResult {
    /// The cut's tier and number. Its scenario is `cuts/ID.toml`, if a run has an outcome.
    pub id: String,
    /// The cut in words, without its action.
    pub title: String,
    /// The tier of the cut.
    pub tier: Tier,
    /// What happens to the packets: `drop`, `reject` or `reset`.
    pub action: CutAction,
    /// The roles at both ends of each cut link. In the tier `flows`, the one that connects comes first, and can be `client` or `*`. A server
    /// outside the inventory is named by its address.
    pub links: Vec<[String; 2]>,
    /// The port of a flow. `null` if the cut stops all ports except that of SSH.
    pub port: Option<u16>,
    /// The same cut exactly, by the places in `machines`.
    pub shape: Shape,
    /// The harms of all its runs, the worst first. It is empty if the cluster survives the cut, and `null` if that is unknown.
    pub harm: Option<Vec<CutHarm>>,
    /// Whether its runs showed different harms.
    pub runs_differ: bool,
    /// Whether it cuts links, and has a harm that no part of it was seen to have.
    pub is_smallest: bool,
    /// Its runs, in the order in which they ended.
    pub runs: Vec<MapTrial>,
    /// Whether it has fewer runs with a result than the map asks for.
    #[serde(default)]
    pub needs_more_runs: bool,
    /// What the loss of the leader does under it. Missing unless the cluster survives the cut, and the tier `failovers` has tried it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_failover: Option<NextFailover>,
}

/// What the loss of the leader does under a cut. Its scenario is `cuts/ID-failover.toml`.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct NextFailover {
    /// The harms beyond those of the same loss without a cut, the worst first. It is empty if no run had one, and `null` if too few runs
    /// have a result to say that.
    pub harm: Option<Vec<CutHarm>>,
    /// Its runs, in the order in which they ended.
    pub runs: Vec<MapTrial>,
    /// Whether it has harm, and the cluster's own tools showed nothing under the cut.
    pub is_hidden: bool,
    /// The standbys that took over in no run. What happens when they do is unknown.
    pub never_led: Vec<String>,
}

impl NextFailover {
    fn of(shape: &Shape, runs: &Runs, survey: &Survey) -> Self {
        let harm: BTreeSet<_> = runs.decided().flat_map(|outcome| &outcome.harm).copied().collect();
        let (layout, mut takeovers) =
            (&survey.machines, runs.decided().flat_map(|outcome| &outcome.takeover));
        let label = |winner| match (winner, shape) {
            (Winner::Spared, _) => "node outside the cut".to_owned(),
            (Winner::Cut(index), Shape::Flow(flow, _)) if flow.to != End::Machine(index) => {
                format!("{} that connects", layout.label(index))
            }
            (Winner::Cut(index), Shape::Flow(..)) => format!("{} with the port", layout.label(index)),
            (Winner::Cut(index), _) => format!("cut {}", layout.label_among(index, &shape.links(layout))),
        };
        Self {
            is_hidden: runs.has_harm() && takeovers.all(|takeover| takeover.is_hidden),
            harm: if runs.has_harm() || runs.is_settled { Some(Vec::from_iter(harm)) } else { None },
            runs: runs.trials.clone(),
            never_led: runs.never_led(shape, survey).into_iter().map(label).collect(),
        }
    }
}

impl MapResult {
    /// Calculates the result from the journal.
    pub fn of(id: &str, entries: &[MapJournalEntry]) -> Self {
        let mut result = Self { schema: 1, id: id.to_owned(), ..Self::default() };
        // A part that was killed has no last line. Its runs then give its time.
        let mut before_s = 0.0;
        for entry in entries {
            match entry {
                MapJournalEntry::Begun { at, settings, .. } => {
                    result.begun.get_or_insert(*at);
                    before_s = result.took_s;
                    (result.labs, result.times) = (settings.labs, Some(settings.times));
                }
                MapJournalEntry::On(environment) => result.environment = Some((**environment).clone()),
                MapJournalEntry::Tried(trial) => {
                    result.took_s += trial.took_s / f64::from(result.labs.max(1));
                }
                MapJournalEntry::Ended { took_s } => result.took_s = before_s + took_s,
                MapJournalEntry::Surveyed(_) => {}
            }
        }
        let (Some(survey), Some(settings)) = (surveyed(entries), last_settings(entries)) else {
            return result;
        };
        let (search, layout) = (MapSearch::of(survey, settings, entries), &survey.machines);
        for (tier, cuts) in &search.tiers {
            if search.is_complete(*tier) {
                result.complete.push(*tier);
            }
            result.tiers.push(TierResult {
                tier: *tier,
                is_wanted: search.wants(*tier),
                is_named: settings.tiers.contains(tier),
                has_more: cuts.has_more,
                left_s: search.time_left(*tier).as_secs(),
            });
            for (number, shape) in (1..).zip(&cuts.shapes) {
                let mut cut = CutResult::of(*tier, number, shape, search.runs(*tier, shape), survey);
                let failovers = search.runs(Tier::Failovers, shape);
                if cut.is_survived() && !failovers.trials.is_empty() {
                    cut.next_failover = Some(NextFailover::of(shape, failovers, survey));
                }
                result.cuts.push(cut);
            }
        }
        mark_smallest(&mut result.cuts, layout);
        Self {
            machines: layout.clone(),
            leader_loss: settings.leader_loss,
            failovers_without_cut: search.without_cut().trials.clone(),
            flows: survey.flows.clone(),
            has_seen_a_failover: survey.has_seen_a_failover,
            ..result
        }
    }

    /// Returns whether a tier is complete, and none of its cuts is unknown.
    pub fn has_all_results(&self, tier: Tier) -> bool {
        let is_unknown = |cut: &CutResult| match &cut.next_failover {
            Some(next) if tier == Tier::Failovers => next.harm.is_none(),
            _ => {
                let counts = cut.tier == tier
                    || tier == Tier::Failovers && cut.tier != Tier::All && !cut.runs.is_empty();
                counts && cut.needs_more_runs && cut.harms().is_empty()
            }
        };
        self.complete.contains(&tier) && !self.cuts.iter().any(is_unknown)
    }

    pub fn cuts_of(&self, tier: Tier) -> impl Iterator<Item = &CutResult> {
        self.cuts.iter().filter(move |cut| cut.tier == tier)
    }
}

impl CutResult {
    fn of(tier: Tier, number: usize, shape: &Shape, runs: &Runs, survey: &Survey) -> Self {
        let layout = &survey.machines;
        let role = |end| match end {
            End::Machine(index) => layout.0[index].role.name().to_owned(),
            End::Outside(address) => address.to_string(),
            other => layout.end_in_words(other),
        };
        let (links, port) = if let Shape::Flow(flow, _) = shape {
            (vec![[flow.from, flow.to].map(role)], Some(flow.port).filter(|port| *port != 0))
        } else {
            let links = shape.links(layout).into_iter();
            (links.map(|(one, other)| [one, other].map(End::Machine).map(role)).collect(), None)
        };
        let harms: BTreeSet<_> = runs.decided().map(|it| &it.harm).collect();
        let all: BTreeSet<_> = harms.iter().copied().flatten().copied().collect();
        Self {
            id: format!("{}-{number:02}", tier.name()),
            title: shape.in_words(survey),
            tier,
            action: shape.action(),
            links,
            port,
            shape: shape.clone(),
            harm: if harms.is_empty() { None } else { Some(all.into_iter().collect()) },
            runs_differ: harms.len() > 1,
            is_smallest: false,
            runs: runs.trials.clone(),
            needs_more_runs: !runs.is_settled,
            next_failover: None,
        }
    }

    /// Returns its runs in the tier `failovers` as a cut of their own.
    pub fn at_next_failover(&self) -> Option<Self> {
        let NextFailover { harm, runs, .. } = self.next_failover.clone()?;
        let id = format!("{}-failover", self.id);
        Some(Self { id, tier: Tier::Failovers, needs_more_runs: harm.is_none(), harm, runs, ..self.clone() })
    }

    pub fn harms(&self) -> &[CutHarm] {
        self.harm.as_deref().unwrap_or_default()
    }

    pub fn is_survived(&self) -> bool {
        self.harm.as_ref().is_some_and(Vec::is_empty)
    }

    /// Returns the run that shows the worst harm, and among those the most harms. Without harm, that with the longest wait.
    pub fn worst_run(&self) -> Option<(&MapTrial, &MapOutcome)> {
        let decided = self.runs.iter().filter_map(|run| Some((run, run.decided()?)));
        if self.is_survived() {
            return decided
                .max_by(|(_, one), (_, other)| one.longest_wait().total_cmp(&other.longest_wait()));
        }
        decided
            .min_by_key(|(_, it)| (it.harm.is_empty(), it.harm.first().copied(), usize::MAX - it.harm.len()))
    }

    /// Returns whether a run did harm that the inventory does not allow.
    pub fn is_a_find(&self) -> bool {
        has_unaccepted_harm(&self.runs)
    }
}

/// Harm does not grow with the cut, so each harm has its own smallest cuts.
fn mark_smallest(cuts: &mut [CutResult], layout: &Layout) {
    let harmful =
        cuts.iter().enumerate().filter(|(_, cut)| cut.tier != Tier::Flows && !cut.harms().is_empty());
    let harmful: Vec<_> =
        harmful.map(|(index, cut)| (index, cut.shape.links(layout), cut.harms().to_vec())).collect();
    for (index, links, harms) in &harmful {
        let parts = harmful
            .iter()
            .filter(|(_, other, _)| other.len() < links.len() && contains(layout, links, other));
        let of_parts: BTreeSet<_> = parts.flat_map(|(.., harms)| harms).collect();
        cuts[*index].is_smallest = harms.iter().any(|harm| !of_parts.contains(harm));
    }
}
