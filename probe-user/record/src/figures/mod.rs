//! The three figures for sign-off: how long clients could not write (RTO), how many acknowledged writes were lost (RPO), and how
//! long two nodes were writable (split brain).
//!
//! A figure is a measurement, a lower bound, or unknown, and says what it rests on. It is never 0 merely because nothing was
//! watched. The figures follow from a [`History`] alone, so they are the same for every system.

mod application;
mod client;
mod counts;
mod ending;
mod groups;
mod speed;
mod stale;
mod stranded;
#[cfg(test)]
mod tests;

pub use application::{ApplicationResult, EarlyExit};
pub use client::{ClientResult, CutOff, at_most, longest_wait};
pub use ending::{Intervention, OutageEnd};
pub use speed::{Speed, Speeds};
pub use stale::stale_reads;
pub use stranded::PlaceResult;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{ClientHistory, History, MarkedTwice, PrimaryMark, TwoPrimaries, Zero, milliseconds};
use netsplit_model::{
    accept::{Accept, TimeLimit},
    clients::{APP, Counts, Does, client_in_words},
    clock::BootInstant,
    events::Watched,
};

/// The three figures of a run: RTO, RPO and split brain.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Figures {
    /// The longest time without an acknowledged write, in seconds (RTO), of the clients that count. With clients in several sites, the longest
    /// time in which no site could write.
    pub outage: Figure,
    /// The number of acknowledged writes that were lost (RPO), of all clients that count together.
    pub lost_writes: Figure,
    /// How long two nodes were writable at the same time, in seconds (split brain).
    pub split_brain: Figure,
    /// The longest time in which one place could not write while another one could, in seconds. Missing if the run had clients in only one
    /// place, and no limit is set.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stranded: Option<Figure>,
    /// What each place met. Missing if there was only one.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub places: Vec<PlaceResult>,
    /// The client whose wait is the RTO. Missing if no wait reached 2 s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outage_of: Option<String>,
    /// How the longest outage ended, or another one that makes the RTO a lower bound. Missing if no wait reached 2 s.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outage_end: Option<OutageEnd>,
    /// The number of outages of 2 s or more, of the worst client that counts. Missing if it had at most one, and no limit is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outages: Option<Figure>,
    /// The sum of these outages, in seconds. Missing if there was at most one, and no limit is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub total_outage: Option<Figure>,
    /// The number of writes of all clients that are stored more than once. Missing if none was found, and no limit is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stored_twice: Option<Figure>,
    /// The number of writes of all clients that are stored although they failed. Missing if none was found, and no limit is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_but_stored: Option<Figure>,
    /// The number of writes that only some nodes have, although the cluster has had time to recover. None is acceptable, unless every split
    /// brain is. Missing if netsplit compared no nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diverged: Option<Figure>,
    /// The age of the stalest read of a client, in seconds. Missing if no client read, and no limit is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale_reads: Option<Figure>,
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
    /// What clients met that the figures do not contain.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub uncounted: Vec<Uncounted>,
    /// The applications of `--app`. Their outages are a part of `outage`, `outages` and `total_outage`. Missing if there are none.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub applications: Vec<ApplicationResult>,
    /// The RTO without the applications. `outage_end` and the phases are about this one. Missing if no application has a probe.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_outage: Option<Figure>,
}

/// What a client met that the figures do not contain.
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

/// One of the three figures of a run.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Figure {
    /// The measured value. `null` if it is unknown.
    pub value: Option<f64>,
    /// Whether the value is only a lower bound. The run ended or reverted its cut too early, or netsplit did not see everything.
    pub at_least: bool,
    /// How netsplit measured the value, or why the value is unknown or only a lower bound.
    pub rests_on: String,
    /// The largest acceptable value. `null` if every value is acceptable.
    pub limit: Option<f64>,
    /// Whether the value is acceptable.
    pub accepted: Accepted,
}

/// Whether a value or a run is acceptable, from good to bad.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Accepted {
    /// The value or the run is acceptable.
    Yes,
    /// netsplit did not see enough to say whether the value or the run is acceptable.
    Unknown,
    /// The value or the run is not acceptable.
    No,
}

impl Figure {
    /// Makes a figure that has no limit yet.
    fn new(value: Option<f64>, at_least: bool, rests_on: impl Into<String>) -> Self {
        Self { value, at_least, rests_on: rests_on.into(), limit: None, accepted: Accepted::Yes }
    }

    fn exactly(value: f64, rests_on: impl Into<String>) -> Self {
        Self::new(Some(value), false, rests_on)
    }

    fn at_least(value: f64, why: impl Into<String>) -> Self {
        Self::new(Some(value), true, why)
    }

    pub fn unknown(why: impl Into<String>) -> Self {
        Self::new(None, false, why)
    }

    #[must_use]
    pub fn judge(self, limit: Option<f64>) -> Self {
        let accepted = match (self.value, limit) {
            (_, None) => Accepted::Yes,
            (None, _) => Accepted::Unknown,
            (Some(value), Some(limit)) if value > limit => Accepted::No,
            _ if self.at_least => Accepted::Unknown,
            _ => Accepted::Yes,
        };
        Self { limit, accepted, ..self }
    }
}

impl Figures {
    /// Calculates the figures of a run, and whether they are acceptable. `clients` must be of the same history. There is no history if
    /// nothing was recorded.
    pub fn of(run: Option<(&History, Zero)>, clients: &[ClientResult], accept: &Accept) -> Self {
        let unknown = || Figure::unknown(NOTHING);
        let Rto { figure: outage, end: outage_end } = match run {
            Some(run) => outage(run, accept.outage_s()),
            None => Rto { figure: unknown().judge(accept.outage_s()), end: None },
        };
        let lost = |of: &dyn Fn(Counts) -> bool| {
            let writers = run.iter().flat_map(|(history, _)| history.clients.iter().zip(clients));
            let writers: Vec<_> =
                writers.filter(|(client, _)| of(client.counts())).map(|(_, it)| it).collect();
            run.map_or_else(|| Figure::unknown("no client wrote"), |run| lost_writes(run, &writers))
        };
        let counted = lost(&|counts| counts == Counts::Always).judge(accept.lost_writes());
        let anywhere = accept.lost_writes_anywhere().map(|limit| lost(&|_| true).judge(Some(limit)));
        // Both limits must hold. The figure is that of all clients, unless the other one is worse.
        let anywhere = anywhere.filter(|anywhere| anywhere.accepted >= counted.accepted);
        let stale_reads = run
            .and_then(|(history, _)| stalest(history, clients))
            .or_else(|| accept.stale_reads_s().map(|_| Figure::unknown("no client read")));
        let [outages, total_outage] = counts::outages(run, &outage, accept);
        let [stored_twice, failed_but_stored] = counts::surplus(run.map(|run| run.0), clients, accept);
        let longest = run.and_then(|(history, zero)| longest_wait(history, zero));
        let (stranded, places) = stranded::stranded(run, accept.stranded.and_then(TimeLimit::seconds));
        Self {
            applications: Vec::new(),
            cluster_outage: None,
            stranded,
            places,
            outage_of: longest.filter(|(.., wait)| wait.is_stop()).map(|(client, ..)| client.name.clone()),
            outage_end,
            outages,
            total_outage,
            stored_twice,
            failed_but_stored,
            uncounted: uncounted(clients, &outage, anywhere.is_some(), run.map(|(history, _)| history)),
            outage,
            lost_writes: anywhere.unwrap_or(counted),
            split_brain: run.map_or_else(unknown, split_brain).judge(accept.split_brain_s()),
            diverged: run.and_then(|(history, _)| diverged(history, accept)),
            stale_reads: stale_reads.map(|figure| figure.judge(accept.stale_reads_s())),
            latency: speed::latency(run.map(|(history, _)| history), accept.latency_s()),
            two_holders: run.and_then(two_holders).map(|figure| figure.judge(accept.split_brain_s())),
            two_labelled: run.and_then(|run| two_pods(&run.0.roles.two_labelled, PrimaryMark::Label, run)),
            two_endpoints: run
                .and_then(|run| two_pods(&run.0.roles.two_endpoints, PrimaryMark::Service, run)),
        }
    }

    /// Returns all three, in the order of the reports.
    pub fn each(&self) -> [&Figure; 3] {
        [&self.outage, &self.lost_writes, &self.split_brain]
    }

    /// Returns the figures that can only grow while a run goes on, each with its key in `[accept]`.
    pub fn growing(&self) -> impl Iterator<Item = (&'static str, &Figure)> {
        let all = [
            ("outage", Some(&self.outage)),
            ("outages", self.outages.as_ref()),
            ("total_outage", self.total_outage.as_ref()),
            ("split_brain", Some(&self.split_brain)),
            ("stale_reads", self.stale_reads.as_ref()),
        ];
        all.into_iter().filter_map(|(key, figure)| Some((key, figure?)))
    }

    /// Returns the key of a limit that a run has broken for good, if there is one.
    pub fn broken_limit(history: &History, zero: Zero, accept: &Accept) -> Option<&'static str> {
        let mut figures = Self::of(Some((history, zero)), &ClientResult::all(history, zero, accept), accept);
        figures.add_applications(history, zero, accept);
        figures.growing().find(|(_, figure)| figure.accepted == Accepted::No).map(|(key, _)| key)
    }

    pub fn accepted(&self) -> Accepted {
        let all = self
            .each()
            .into_iter()
            .chain(
                [&self.outages, &self.total_outage, &self.stored_twice, &self.failed_but_stored]
                    .into_iter()
                    .flatten(),
            )
            .chain(&self.stranded)
            .chain(&self.diverged)
            .chain(&self.stale_reads)
            .chain(&self.latency)
            .chain(&self.two_holders);
        all.map(|figure| figure.accepted).max().unwrap_or(Accepted::Unknown)
    }
}

const NOTHING: &str = "nothing was recorded";

/// An uncounted client's outage is worth a word if it is longer than the RTO by this many seconds.
const CLEARLY_LONGER_S: f64 = 3.0;

/// The longest outage of the clients that count.
struct Rto {
    figure: Figure,
    end: Option<OutageEnd>,
}

/// Returns the longest outage of the clients that count, and judges it.
fn outage((history, zero): (&History, Zero), limit: Option<f64>) -> Rto {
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
            let rests_on = format!("a short gap of a client can hide a pause of {most:.1} s");
            Figure { at_least: true, rests_on, accepted: Accepted::Unknown, ..figure }
        }
        (None, Accepted::Unknown) if let Some(limit) = limit.filter(|_| outlasts_steps(history)) => {
            let step = format!("{{ until = \"writing\", within = \"{:.0}s\" }}", limit.ceil());
            Figure { rests_on: format!("{}; add the last step `{step}`", figure.rests_on), ..figure }
        }
        (None, Accepted::Unknown) if let (Some(limit), Some(OutageEnd::Revert)) = (limit, &end) => {
            let step = format!("{{ until = \"limits-decided\", within = \"{:.0}s\" }}", limit.ceil());
            Figure {
                rests_on: format!("{}; put the step `{step}` before the revert", figure.rests_on),
                ..figure
            }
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
    let of = |name: &str, figure: &Figure| {
        if outages.len() == 1 || name == APP {
            figure.rests_on.clone()
        } else {
            format!("{} ({})", figure.rests_on, client_in_words(name))
        }
    };
    let known = outages.iter().rev().filter_map(|(name, figure)| Some((*name, figure, figure.value?)));
    let Some((name, longest, seconds)) = known.max_by(|one, other| one.2.total_cmp(&other.2)) else {
        return outages.first().map_or_else(|| Figure::unknown(history.no_client), |(_, it)| it.clone());
    };
    let mut all = [(name, longest)].into_iter().chain(outages.iter().map(|(name, it)| (*name, it)));
    match all.find(|(_, figure)| figure.at_least || figure.value.is_none()) {
        Some((name, open)) => Figure::at_least(seconds, of(name, open)),
        None if outages.len() == 1 => longest.clone(),
        None => {
            Figure::exactly(seconds, format!("the longest wait for an acknowledgement, of the client {name}"))
        }
    }
}

/// Returns the sum of the lost writes of these clients.
#[expect(clippy::cast_precision_loss, reason = "a client writes ten rows a second")]
fn lost_writes((history, zero): (&History, Zero), clients: &[&ClientResult]) -> Figure {
    let writers: Vec<_> = clients.iter().filter(|client| client.does == Does::Write).collect();
    if writers.is_empty() {
        return Figure::unknown(history.no_client);
    }
    let Some(lost) = writers.iter().filter_map(|client| client.lost_writes).reduce(|one, other| one + other)
    else {
        return Figure::unknown(
            history.unread.as_deref().unwrap_or("the client's rows were not read back after the run"),
        );
    };
    let at_least = |why: String| Figure::at_least(lost as f64, why);
    if let Some(unread) = writers.iter().find(|client| client.lost_writes.is_none()) {
        return at_least(format!("the rows of {} were not read back after the run", unread.name));
    }
    if history.roles.two_writable.iter().any(|window| window.end.is_none()) {
        let when = if history.roles.by_clients { "the clients ended" } else { "the rows were read back" };
        return at_least(format!("two nodes were still writable when {when}"));
    }
    if let Some(node) = &history.roles.last_seen_writable {
        let why =
            "was writable when netsplit last saw it, and may still have been when the rows were read back";
        return at_least(format!("{node} {why}"));
    }
    if let Some(why) =
        writers.iter().find_map(|client| history.hides_losses(history.client(&client.name)?, zero.at))
    {
        return at_least(why);
    }
    let acknowledged: u64 = writers.iter().filter_map(|client| client.acknowledged).sum();
    let names: Vec<_> = writers.iter().map(|client| client.name.as_str()).collect();
    let of = if names.len() > 1 { format!(" of {}", names.join(", ")) } else { String::new() };
    Figure::exactly(
        lost as f64,
        format!("{acknowledged} acknowledged writes{of}, looked for on the leader after the run"),
    )
}

/// Says that netsplit did not see a client all the time, if that is so.
fn not_seen(history: &History, client: &ClientResult) -> Option<String> {
    let why = history.client(&client.name)?.unseen.as_ref()?;
    Some(format!("{} was not seen all the time: {why}", client.name))
}

/// Returns the stalest read of all readers, if there are any.
fn stalest(history: &History, clients: &[ClientResult]) -> Option<Figure> {
    let readers = || clients.iter().filter(|client| client.does == Does::Read);
    let blind = readers().find(|client| client.stalest_read.is_none());
    let blind = blind.map(|client| format!("no read of {} had an answer", client.name));
    let blind = blind.or_else(|| readers().find_map(|client| not_seen(history, client)));
    let is_unread =
        history.last_takeover.is_some() && readers().any(|client| client.seen_then_lost.is_none());
    let blind = blind.or(is_unread.then(|| "it is unknown which writes the cluster kept".to_owned()));
    let known = readers().filter_map(|client| Some((client.stalest_read?, &client.name)));
    match (known.max_by(|one, other| one.0.total_cmp(&other.0)), blind) {
        (None, blind) => blind.map(Figure::unknown),
        (Some((seconds, _)), Some(why)) => Some(Figure::at_least(seconds, why)),
        (Some((seconds, name)), None) => Some(Figure::exactly(
            seconds,
            format!("a read of {name} lacked a write that was acknowledged this long before"),
        )),
    }
}

/// `has_all_losses` says whether the RPO is that of all clients.
fn uncounted(
    clients: &[ClientResult],
    rto: &Figure,
    has_all_losses: bool,
    history: Option<&History>,
) -> Vec<Uncounted> {
    let each = history.iter().flat_map(|history| &history.clients).zip(clients).map(|(client, result)| {
        let is_longer = |own: &f64| rto.value.is_some_and(|rto| *own > rto + CLEARLY_LONGER_S);
        let is_in_rpo = has_all_losses || client.counts() == Counts::Always;
        Uncounted {
            client: result.name.clone(),
            // A longer outage of a client that serves its place is in the figure `stranded`.
            outage: result.outage.filter(|own| client.counts() == Counts::Shown && is_longer(own)),
            outage_at_least: result.outage_at_least,
            lost_writes: result.lost_writes.filter(|_| !is_in_rpo).unwrap_or_default(),
            seen_then_lost: result.seen_then_lost.unwrap_or_default(),
        }
    });
    each.filter(|met| met.outage.is_some() || met.lost_writes > 0 || met.seen_then_lost > 0).collect()
}

fn split_brain((history, zero): (&History, Zero)) -> Figure {
    let roles = &history.roles;
    let windows: Vec<_> = roles.two_writable.iter().collect();
    let open = "two nodes were still writable when the run ended";
    let seen = overlap(&windows, &roles.unseen, open, history, zero);
    match (seen, &roles.writable_in_a_copy) {
        (Err(bound), _) => bound,
        (Ok(_), Some(node)) if windows.is_empty() => {
            let why = "and netsplit did not watch the cluster that this standby cluster replays";
            Figure::unknown(format!("{node} was writable, {why}"))
        }
        (Ok(seconds), _) if roles.by_clients => Figure::exactly(
            seconds,
            format!("the role of all {} nodes, and a client beside each", roles.members),
        ),
        (Ok(seconds), _) => {
            Figure::exactly(seconds, format!("all {} members were watched from inside", roles.members))
        }
    }
}

/// Nodes that cannot be compared do not spoil a verdict.
fn diverged(history: &History, accept: &Accept) -> Option<Figure> {
    let (figure, limit) = (history.diverged.clone()?, accept.split_brain_s().map(|_| 0.0));
    let accepted = match limit {
        None => Accepted::Yes,
        Some(_) if figure.value > limit => Accepted::No,
        Some(_) => figure.accepted,
    };
    Some(Figure { limit, accepted, ..figure })
}

fn two_holders((history, zero): (&History, Zero)) -> Option<Figure> {
    let roles = &history.roles;
    let windows: Vec<_> = roles.two_holders.as_ref()?.iter().map(|(_, window)| window).collect();
    let unseen: Vec<_> = roles
        .unseen_holders
        .iter()
        .map(|machine| format!("{machine} was not watched all the time"))
        .collect();
    let seen = overlap(&windows, &unseen, "two machines still held it when the run ended", history, zero);
    Some(seen.map_or_else(
        |bound| bound,
        |seconds| Figure::exactly(seconds, "the addresses of all machines were watched"),
    ))
}

fn two_pods(marked: &MarkedTwice, mark: PrimaryMark, (history, zero): (&History, Zero)) -> Option<Figure> {
    let windows: Vec<_> = marked.windows().collect();
    let has_gap = history
        .kubernetes_gaps
        .iter()
        .any(|gap| (gap.of == Watched::Service) == (mark == PrimaryMark::Service));
    let unseen = Vec::from_iter(has_gap.then(|| "the API server was not watched all the time".to_owned()));
    let seen = overlap(&windows, &unseen, "it was still so when the run ended", history, zero);
    let exactly = |seconds| Figure::exactly(seconds, "the API server was watched all the time");
    marked.was_seen.then(|| seen.map_or_else(|bound| bound, exactly))
}

/// Returns the sum of these times in seconds, or the figure if that is only a lower bound or unknown. `open` is the reason if one of the
/// times has no end.
fn overlap(
    windows: &[&TwoPrimaries],
    unseen: &[String],
    open: &str,
    history: &History,
    zero: Zero,
) -> Result<f64, Figure> {
    let lengths = windows.iter().map(|window| zero.seconds(window.seen_until) - zero.seconds(window.begin));
    let seconds = milliseconds(lengths.fold(0.0, |sum, length| sum + length));
    if !unseen.is_empty() {
        let why = unseen.join("; ");
        return Err(if seconds > 0.0 { Figure::at_least(seconds, why) } else { Figure::unknown(why) });
    }
    if windows.iter().any(|window| window.end.is_none()) {
        return Err(Figure::at_least(seconds, open));
    }
    let lasts =
        |at: &BootInstant| windows.iter().any(|window| window.begin < *at && *at <= window.seen_until);
    if history.reverts.iter().any(lasts) {
        return Err(Figure::at_least(seconds, "it ended only after the cut was reverted"));
    }
    if history.clean_up.iter().any(lasts) {
        return Err(Figure::at_least(
            seconds,
            "it lasted when the steps ended, and netsplit then ended the fault",
        ));
    }
    Ok(seconds)
}
