//! The three figures for sign-off: how long clients could not write (RTO), how many acknowledged writes were lost (RPO), and how
//! long two nodes were writable (split brain).
//!
//! A figure is a measurement, a lower bound, or unknown, and says what it rests on. It is never 0 merely because nothing was
//! watched. The figures follow from a [`History`] alone, so they are the same for every system.
//!
//! The computations return the types of `basis`, and only `words` turns those into sentences.

mod application;
mod basis;
mod bound;
mod client;
mod counts;
mod course;
mod figure;
mod groups;
mod hidden;
mod losses;
mod rto;
mod speed;
mod split_brain;
mod stale;
mod standbys;
mod stranded;
mod table;
#[cfg(test)]
mod tests;
mod waits;
mod words;

pub use application::{ApplicationResult, EarlyExit};
pub use client::{AllClients, ClientResult, CutOff};
pub use course::{Course, TwoHolders, TwoPods, TwoWritable};
pub use figure::{Accepted, Figure};
pub use hidden::at_most;
pub use speed::{Speed, Speeds};
pub use stale::stale_reads;
pub use standbys::WritesAtRisk;
pub use stranded::PlaceResult;
pub use table::{FigureKind, FigureRow, FigureUnit};
pub use waits::longest_wait;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use self::{
    basis::Basis,
    bound::OutageBound,
    losses::{Rpo, diverged},
    rto::{Rto, outage},
    split_brain::{split_brain, two_holders, two_pods},
};
use crate::{History, OutageEnd, PrimaryMark, WRITE_PAUSE, Warning, Zero, dependents::lost_dependents};
use netsplit_protocol::events::Event;
use netsplit_spec::{
    accept::{Accept, Limit},
    clients::{APP, Counts},
};

/// The results of a run. Every run has RTO, RPO and split brain.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Figures {
    /// The longest time without an acknowledged write, in seconds (RTO), of the clients that count. With clients in several sites, the longest
    /// time in which no site could write.
    pub outage: Figure,
    /// The number of acknowledged writes that were lost (RPO), of all clients together. If `lost_writes_anywhere` allows more than
    /// `lost_writes`, it can be that of the clients that always count.
    pub lost_writes: Figure,
    /// How long two nodes were writable at the same time, in seconds (split brain).
    pub split_brain: Figure,
    /// The longest time in which the clients in one location could not write while others could, in seconds. Missing if the run had clients in only one
    /// location, and no limit is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stranded: Option<Figure>,
    /// What the clients of each location met. Missing if there was only one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub places: Vec<PlaceResult>,
    /// The client whose wait is the RTO. Missing if no wait reached 2 s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outage_of: Option<String>,
    /// How the longest outage ended, or another one that the cluster did not end. Missing if no wait reached 2 s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outage_end: Option<OutageEnd>,
    /// The number of outages of 2 s or more, of the worst client that counts. Missing if it had at most one, and no limit is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outages: Option<Figure>,
    /// The sum of these outages, in seconds. Missing if there was at most one, and no limit is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub total_outage: Option<Figure>,
    /// The number of writes of all clients that are stored more than once. Missing if none was found, and no table sets a limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stored_twice: Option<Figure>,
    /// The number of writes of all clients that are stored although they failed. Missing if none was found, and no limit is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_but_stored: Option<Figure>,
    /// The number of writes that only some nodes have, although the cluster has had time to recover. Missing if netsplit compared no nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diverged: Option<Figure>,
    /// The number of logical slots that a new primary lacked at its promotion. Missing if netsplit saw no such loss.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost_slots: Option<Figure>,
    /// The age of the stalest read of a client, in seconds. Missing if no client read, and no limit is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale_reads: Option<Figure>,
    /// The longest time for which an acknowledged write of a client that counts had reached no standby, in seconds. A standby with `nofailover`
    /// counts only if `synchronous_mode` is on, and it is synchronous. A time below 2 s is 0. Missing if netsplit saw no WAL positions, and no limit is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unreplicated: Option<Figure>,
    /// The worst time in which writes had reached no standby. Missing if none reached 2 s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at_risk: Option<WritesAtRisk>,
    /// Whether the leader survived the cut. Only a run with `--survive` that has a verdict has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub survived: Option<bool>,
    /// The longest time in which a client got no answer to its reads, in seconds. Missing if no read had an answer before the fault, and no
    /// limit is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_outage: Option<Figure>,
    /// The time within which 99 % of the acknowledged writes under the fault ended, in seconds, of the slowest client that counts. Missing if
    /// no limit is set, and writes were not clearly slower than before the fault.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latency: Option<Figure>,
    /// How long two machines held a virtual address at the same time, in seconds. It has the limit of the split brain. Missing if no machine
    /// held one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub two_holders: Option<Figure>,
    /// How long two pods had the primary's label at the same time, in seconds. It has no limit. Missing if netsplit watched no label.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub two_labelled: Option<Figure>,
    /// How long the Service for writes led to two pods, in seconds. It has no limit. Missing if netsplit watched no such Service.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub two_endpoints: Option<Figure>,
    /// What clients met that the results do not contain.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub uncounted: Vec<Uncounted>,
    /// The applications of `--app`. Their outages are a part of `outage`, `outages` and `total_outage`. Missing if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub applications: Vec<ApplicationResult>,
    /// The RTO without the applications. `outage_end` and the phases are about this one. Missing if no application has a probe.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_outage: Option<Figure>,
    /// The reasons for which the run may have tested less than its scenario says. Missing if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<Warning>,
    /// Why the RTO is only a lower bound. Missing unless the end of the outage is the reason, or a change to the scenario would help.
    #[serde(default, skip_serializing_if = "OutageBound::is_empty")]
    outage_bound: OutageBound,
    /// When things happened. A file has that in `metrics`, as it has the next two.
    #[serde(skip)]
    pub course: Course,
    /// `None` if the run had a single client.
    #[serde(skip)]
    pub all_clients: Option<AllClients>,
    /// The latency and the rate of `app` under the fault.
    #[serde(skip)]
    pub speed_of_app: Option<Speed>,
}

/// What a client met that the results do not contain.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Uncounted {
    /// The client's name.
    pub client: String,
    /// Its longest time without an acknowledged write, in seconds. `null` unless that is clearly longer than the RTO.
    pub outage: Option<f64>,
    /// Whether `outage` is only a lower bound.
    pub outage_at_least: bool,
    /// The number of its lost acknowledged writes that the RPO does not contain.
    pub lost_writes: u64,
    /// The number of rows that it read, and that were gone after the run.
    pub seen_then_lost: u64,
}

impl Figures {
    /// Calculates the figures of a run, and whether they are acceptable. `clients` must be of the same history. There is no history if
    /// nothing was recorded.
    pub fn of(run: Option<(&History, Zero)>, clients: &[ClientResult], accept: &Accept) -> Self {
        let history = run.map(|(history, _)| history);
        let (rto, split_brain) = if let Some(run) = run {
            (outage(run, accept.outage_s()), split_brain(run))
        } else {
            let unknown = Figure::unmeasured(Basis::NothingRecorded);
            (
                Rto {
                    figure: unknown.clone().judge(accept.outage_s()),
                    end: None,
                    bound: OutageBound::default(),
                },
                unknown,
            )
        };
        let rpo = Rpo::of(run, clients, accept);
        let [outages, total_outage] = counts::outages(run, &rto.figure, accept);
        let [stored_twice, failed_but_stored] = counts::surplus(history, clients, &rpo.figure, accept);
        let (mut stranded, places) = stranded::stranded(run, Limit::STRANDED.in_force(accept));
        if places.is_empty() && accept.stranded_optional == Some(true) {
            stranded = None;
        }
        Self {
            uncounted: uncounted(clients, &rto.figure, rpo.is_of_all_clients, history),
            outage: rto.figure,
            outage_end: rto.end,
            outage_bound: rto.bound,
            course: Course::default(),
            all_clients: None,
            speed_of_app: None,
            outage_of: run.and_then(client_with_the_rto),
            outages,
            total_outage,
            lost_writes: rpo.figure,
            split_brain: split_brain.judge(accept.split_brain_s()),
            stranded,
            places,
            stored_twice,
            failed_but_stored,
            diverged: history.and_then(|history| diverged(history, accept)),
            stale_reads: stale::judged(run, clients, accept.stale_reads_s()),
            unreplicated: standbys::unreplicated(history, Limit::UNREPLICATED.in_force(accept)),
            at_risk: run.and_then(|(history, zero)| WritesAtRisk::of(history, zero)),
            read_outage: standbys::read_outage(run, Limit::READ_OUTAGE.in_force(accept)),
            latency: speed::latency(history, accept.latency_s()),
            two_holders: run.and_then(two_holders).map(|figure| figure.judge(accept.split_brain_s())),
            two_labelled: run.and_then(|run| two_pods(&run.0.roles.two_labelled, PrimaryMark::Label, run)),
            two_endpoints: run
                .and_then(|run| two_pods(&run.0.roles.two_endpoints, PrimaryMark::Service, run)),
            lost_slots: None,
            survived: None,
            applications: Vec::new(),
            cluster_outage: None,
            warnings: standbys::partial_failures(run),
        }
    }

    /// Adds the warnings about what depended on the cluster, and judges the lost slots among them.
    pub fn add_lost_dependents(&mut self, ordered: &[&Event], accept: &Accept) {
        let mut lost = 0;
        for warning in lost_dependents(ordered) {
            if let Warning::LostSlots { slots, .. } = &warning {
                lost += slots.len();
            }
            self.warnings.push(warning);
        }
        if lost > 0 {
            let figure =
                Figure::exactly(u32::try_from(lost).unwrap_or(u32::MAX).into(), Basis::SlotsAtPromotions);
            self.lost_slots = Some(figure.judge(Limit::LOST_SLOTS.in_force(accept)));
        }
    }

    /// Adds the numbers of the clients of all groups.
    pub fn add_clients(&mut self, clients: &[ClientResult]) {
        self.all_clients = AllClients::of(clients);
        self.speed_of_app = clients.iter().find(|client| client.name == APP).and_then(|app| app.speed.under);
    }

    /// Returns the value of a figure, if the run has that figure, and it is known.
    pub fn value(&self, kind: FigureKind) -> Option<f64> {
        kind.get(self)?.value
    }

    /// Returns the RTO without the applications, if writes stopped for 2 s or more.
    pub fn longest_stop_s(&self) -> Option<f64> {
        self.outage_of_the_cluster().value.filter(|seconds| *seconds >= WRITE_PAUSE.as_secs_f64())
    }

    /// Returns all three, in the order of the reports.
    pub fn each(&self) -> [&Figure; 3] {
        [&self.outage, &self.lost_writes, &self.split_brain]
    }

    /// Returns the figures that can only grow while a run goes on, each with its key in `[accept]`.
    pub fn growing(&self) -> impl Iterator<Item = (&'static str, &Figure)> {
        use FigureKind::{Outage, Outages, ReadOutage, SplitBrain, StaleReads, TotalOutage, Unreplicated};
        let kinds =
            [Outage, Outages, TotalOutage, SplitBrain, StaleReads, Unreplicated, ReadOutage].into_iter();
        kinds.filter_map(|kind| Some((kind.row().limit?.key, kind.get(self)?)))
    }

    /// Returns the figures of a run that is under way, with those of its applications.
    pub fn so_far(history: &History, zero: Zero, accept: &Accept) -> Self {
        let mut figures = Self::of(Some((history, zero)), &ClientResult::all(history, zero, accept), accept);
        figures.add_applications(history, zero, accept);
        figures
    }

    /// Returns the key of a limit that a run has broken for good, if there is one.
    pub fn broken_limit(history: &History, zero: Zero, accept: &Accept) -> Option<&'static str> {
        let figures = Self::so_far(history, zero, accept);
        figures.growing().find(|(_, figure)| figure.accepted == Accepted::No).map(|(key, _)| key)
    }

    pub fn accepted(&self) -> Accepted {
        self.all().map(|(_, figure)| figure.accepted).max().unwrap_or(Accepted::Unknown)
    }

    /// Returns the figures that the run has, in the order of the table.
    pub fn all(&self) -> impl Iterator<Item = (FigureKind, &Figure)> {
        FigureKind::ALL.iter().filter_map(|kind| Some((*kind, kind.get(self)?)))
    }

    /// Gives a figure a limit, if the run has that figure without one. In `[accept]`, the limit would make a run without the figure unknown.
    pub fn limit_by_default(&mut self, kind: FigureKind, most: f64) {
        if let Some(figure) = kind.get_mut(self).filter(|figure| figure.limit.is_none()) {
            *figure = figure.clone().judge(Some(most));
        }
    }
}

/// Returns the name of the client whose wait is the RTO, if that wait was an outage.
fn client_with_the_rto((history, zero): (&History, Zero)) -> Option<String> {
    let (client, _, wait) = longest_wait(history, zero)?;
    wait.is_stop().then(|| client.name.clone())
}

/// An uncounted client's outage is worth a word if it is longer than the RTO by this many seconds.
const CLEARLY_LONGER_S: f64 = 3.0;

/// `has_all_losses` says whether the RPO is that of all clients.
fn uncounted(
    clients: &[ClientResult],
    rto: &Figure,
    has_all_losses: bool,
    history: Option<&History>,
) -> Vec<Uncounted> {
    let Some(history) = history else { return Vec::new() };
    let mut uncounted = Vec::new();
    for (client, result) in history.clients.iter().zip(clients) {
        let is_longer =
            result.outage.zip(rto.value).is_some_and(|(outage, rto)| outage > rto + CLEARLY_LONGER_S);
        let is_in_rpo = has_all_losses || client.counts() == Counts::Always;
        let met = Uncounted {
            client: result.name.clone(),
            // A longer outage of a client that serves its place is in the figure `stranded`.
            outage: if is_longer && client.counts() == Counts::Shown { result.outage } else { None },
            outage_at_least: result.outage_at_least,
            lost_writes: if is_in_rpo { 0 } else { result.lost_writes.unwrap_or_default() },
            seen_then_lost: result.seen_then_lost.unwrap_or_default(),
        };
        if met.outage.is_some() || met.lost_writes > 0 || met.seen_then_lost > 0 {
            uncounted.push(met);
        }
    }
    uncounted
}
