//! The three figures for sign-off: how long clients could not write (RTO), how many acknowledged writes were lost (RPO), and how
//! long two nodes were writable (split brain).
//!
//! A figure is a measurement, a lower bound, or unknown, and says what it rests on. It is never 0 merely because nothing was
//! watched.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Metrics, View, Zero, ZeroFrom, cut_ends, writes::waits};
use netsplit_model::{
    accept::Accept,
    clock::BootInstant,
    events::{Environment, Event, EventKind, Inside, InsideState, LostAgent, Observation, Payload, Reverted},
};

/// The three figures of a run: RTO, RPO and split brain.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Figures {
    /// The longest time without an acknowledged write, in seconds (RTO).
    pub outage: Figure,
    /// The number of acknowledged writes that were lost (RPO).
    pub lost_writes: Figure,
    /// How long two nodes were writable at the same time, in seconds (split brain).
    pub split_brain: Figure,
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

    fn unknown(why: impl Into<String>) -> Self {
        Self::new(None, false, why)
    }

    fn judge(self, limit: Option<f64>) -> Self {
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
    /// Calculates the figures of a record, and whether they are acceptable. `ordered` must be in order, and `metrics` must be of
    /// the same record.
    pub(crate) fn of(ordered: &[&Event], zero: Option<Zero>, metrics: &Metrics, accept: &Accept) -> Self {
        let (outage, split_brain) = match zero {
            Some(zero) => (outage(ordered, zero), split_brain(ordered, zero, metrics)),
            None => (Figure::unknown(NOTHING), Figure::unknown(NOTHING)),
        };
        Self {
            outage: outage.judge(accept.outage_s()),
            lost_writes: lost_writes(ordered, metrics).judge(accept.lost_writes()),
            split_brain: split_brain.judge(accept.split_brain_s()),
        }
    }

    /// Returns all three, in the order of the reports.
    pub fn each(&self) -> [&Figure; 3] {
        [&self.outage, &self.lost_writes, &self.split_brain]
    }

    pub fn accepted(&self) -> Accepted {
        self.each().map(|figure| figure.accepted).into_iter().max().unwrap_or(Accepted::Unknown)
    }
}

const NOTHING: &str = "nothing was recorded";

/// Returns whether the run was on a standby cluster, which only replays another one.
fn on_standby_cluster(ordered: &[&Event]) -> bool {
    let environment = ordered.iter().find_map(|event| event.after::<Environment>());
    environment.is_some_and(|on| on.patroni.standby_cluster.is_some())
}

/// Returns why a record has no writes.
fn no_client(ordered: &[&Event]) -> &'static str {
    if on_standby_cluster(ordered) { "clients cannot write to a standby cluster" } else { "no client wrote" }
}

fn outage(ordered: &[&Event], zero: Zero) -> Figure {
    if !ordered.iter().any(|event| event.kind() == EventKind::Write) {
        return Figure::unknown(no_client(ordered));
    }
    let waits = waits(ordered).into_iter().filter(|wait| wait.seen_until > zero.at);
    let Some(longest) = waits.max_by_key(super::Outage::length) else {
        return Figure::unknown("no write of the client was acknowledged");
    };
    let seconds = longest.seconds();
    if let Some(lost) =
        ordered.iter().find_map(|event| event.after::<LostAgent>().filter(|lost| lost.observer))
    {
        return Figure::at_least(seconds, format!("the client was not seen to the end: {}", lost.in_words()));
    }
    if longest.end.is_none() || super::ends_in_outage(ordered) {
        return Figure::at_least(seconds, "clients still could not write when the run ended");
    }
    let is_within = |at| longest.begin < at && at <= longest.seen_until;
    if longest.is_stop() && reverts(ordered).any(is_within) {
        return Figure::at_least(seconds, "clients could write again only after the cut was reverted");
    }
    Figure::exactly(seconds, "the longest wait of netsplit's client for an acknowledgement")
}

#[expect(clippy::cast_precision_loss, reason = "a client writes ten rows a second")]
fn lost_writes(ordered: &[&Event], metrics: &Metrics) -> Figure {
    let Some(acknowledged) = metrics.writes_acknowledged else {
        return Figure::unknown(no_client(ordered));
    };
    let Some(lost) = metrics.writes_lost.map(|lost| lost as f64) else {
        return Figure::unknown("the client's rows were not read back after the run");
    };
    if metrics.two_writable_primaries.iter().flatten().any(|window| window.open) {
        return Figure::at_least(lost, "two nodes were still writable when the rows were read back");
    }
    let view = View::after(ordered.iter().copied());
    let was_writable = |node: &&String| {
        let inside = view.inside.get(*node).and_then(Option::as_ref);
        inside.is_some_and(Inside::writable) && view.holder() != Some(node.as_str())
    };
    if let Some(node) = view.unseen.iter().find(was_writable) {
        let why =
            "was writable when netsplit last saw it, and may still have been when the rows were read back";
        return Figure::at_least(lost, format!("{node} {why}"));
    }
    Figure::exactly(
        lost,
        format!("{acknowledged} acknowledged writes, looked for on the leader after the run"),
    )
}

fn split_brain(ordered: &[&Event], zero: Zero, metrics: &Metrics) -> Figure {
    let seconds = metrics.two_writable_primaries_s.unwrap_or_default();
    let unseen = unseen(ordered, zero);
    if !unseen.is_empty() {
        let why = unseen.join("; ");
        return if seconds > 0.0 { Figure::at_least(seconds, why) } else { Figure::unknown(why) };
    }
    let windows = metrics.two_writable_primaries.iter().flatten();
    if windows.clone().any(|window| window.open) {
        return Figure::at_least(seconds, "two nodes were still writable when the run ended");
    }
    let reverts = reverts(ordered).map(|at| zero.seconds(at)).collect::<Vec<_>>();
    let outlasts = |from_s: f64, to_s: f64| reverts.iter().any(|at_s| from_s < *at_s && *at_s <= to_s);
    if windows.clone().any(|window| outlasts(window.from_s, window.to_s)) {
        return Figure::at_least(seconds, "it ended only after the cut was reverted");
    }
    let is_writable =
        |event: &&&Event| matches!(event.after(), Some(InsideState::Answers(inside)) if inside.writable());
    if on_standby_cluster(ordered)
        && windows.count() == 0
        && let Some(node) = ordered.iter().find(is_writable).and_then(|event| event.node.as_ref())
    {
        let why = "and netsplit did not watch the cluster that this standby cluster replays";
        return Figure::unknown(format!("{node} was writable, {why}"));
    }
    Figure::exactly(seconds, format!("all {} members were watched from inside", members(ordered).len()))
}

/// Returns when cuts were reverted. If a watchdog resets the host, that is the cluster's own reaction.
fn reverts(ordered: &[&Event]) -> impl Iterator<Item = BootInstant> {
    cut_ends(ordered).filter(|(_, end)| end.why != Reverted::RESET).map(|(at, _)| at)
}

/// Returns the figures that this run cannot measure because something is not watched. Shown before anything is done to the
/// cluster.
pub(crate) fn blind_spots(ordered: &[&Event]) -> Vec<String> {
    let now = ordered.last().map(|event| event.boot_ns).unwrap_or_default();
    let mut spots = Vec::new();
    if !ordered.iter().any(|event| event.kind() == EventKind::Write) {
        let fix = if on_standby_cluster(ordered) {
            ""
        } else {
            "; `netsplit doctor --cluster` says why, and [client] in the inventory says where clients write"
        };
        spots.push(format!(
            "how long clients cannot write (RTO) and whether acknowledged writes are lost (RPO): {}{fix}",
            no_client(ordered)
        ));
    }
    let unseen = unseen(ordered, Zero { at: now, from: ZeroFrom::Start });
    if !unseen.is_empty() {
        let why = unseen.join("; ");
        spots.push(format!(
            "whether two nodes are writable at the same time (split brain): {why}; the inventory needs a [[node]] with its \
             `socket_dir` for each member"
        ));
    }
    spots
}

/// Returns every member of the cluster, even if the inventory does not name it.
fn members(ordered: &[&Event]) -> BTreeSet<String> {
    let mut members = BTreeSet::new();
    for event in ordered {
        match &event.observation {
            Observation::Environment(on) => members.extend(on.after.nodes.iter().cloned()),
            Observation::MemberKey(key) if key.after.is_some() => members.extend(event.node.clone()),
            Observation::List(list) => members.extend(list.after.0.members.keys().cloned()),
            Observation::Cluster(view) => members.extend(view.after.members.keys().cloned()),
            _ => {}
        }
    }
    members
}

/// Returns the members whose PostgreSQL was not watched from inside since the zero, each with the reason. If nothing was done to
/// the cluster, it is enough that they were watched at some time.
pub(crate) fn unseen(ordered: &[&Event], zero: Zero) -> Vec<String> {
    let why = |member: &String| {
        let here = ordered.iter().filter(|event| event.node.as_ref() == Some(member));
        let mut looks =
            here.filter_map(|event| Some((event.boot_ns, event.after::<InsideState>()?))).peekable();
        match looks.peek() {
            None => return Some(format!("{member} is not watched from inside")),
            Some((first, _)) if zero.from != ZeroFrom::Start && *first > zero.at => {
                return Some(format!("{member} was watched from inside too late"));
            }
            Some(_) => {}
        }
        looks.find_map(|(_, state)| match state {
            InsideState::Refuses(words) => Some(format!("{member} refuses netsplit's session: {words}")),
            InsideState::Unseen { unseen } => {
                Some(format!("{member} was not watched all the time: {unseen}"))
            }
            InsideState::Answers(_) | InsideState::Silent => None,
        })
    };
    let members = members(ordered);
    if members.is_empty() {
        return vec!["the record does not name the cluster's members".to_owned()];
    }
    members.iter().filter_map(why).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::{in_order, metrics, story::Story, zero};
    use netsplit_model::events::Source;

    fn of(story: &Story) -> Figures {
        let (events, accept) = (&story.events, Accept::default());
        Figures::of(&in_order(events), zero(events), &metrics(events), &accept)
    }

    /// Returns the value, whether it is a lower bound, and why.
    fn parts(figure: &Figure) -> (Option<f64>, bool, &str) {
        (figure.value, figure.at_least, &figure.rests_on)
    }

    #[test]
    fn a_quiet_run_has_three_figures_with_their_evidence() {
        let quiet = Story::healthy().writing(-8.0, 30.0).applied(0.0, "pg1").hit(1.0, "pg1", 0.5, 3);
        let figures = of(&quiet.reverted(20.0, "pg1").rows(31.0, &[]));
        assert_eq!(figures.accepted(), Accepted::Yes);
        assert_eq!(figures.outage.value, Some(0.01), "the client's longest wait");
        assert_eq!(figures.lost_writes.value, Some(0.0));
        assert_eq!(parts(&figures.split_brain), (Some(0.0), false, "all 3 members were watched from inside"));
    }

    #[test]
    fn two_primaries_are_unknown_unless_every_member_was_watched() {
        let one_sided = Story::failover()
            .without(|event| event.kind() == EventKind::Inside && event.node.as_deref() != Some("pg1"));
        let seen = of(&one_sided).split_brain;
        let why = "pg2 is not watched from inside; pg3 is not watched from inside";
        assert_eq!(parts(&seen), (None, false, why));
        assert_eq!(seen.accepted, Accepted::Unknown);

        let third = Story::failover()
            .without(|event| event.kind() == EventKind::Inside && event.node.as_deref() == Some("pg3"));
        let seen = of(&third).split_brain;
        assert_eq!(parts(&seen), (Some(22.0), true, "pg3 is not watched from inside"));
        assert_eq!(seen.accepted, Accepted::No, "what was seen is too much already");

        let refusal = InsideState::Refuses("sorry, too many clients already".to_owned());
        let refused = Story::healthy().tell(5.0, "pg3", Source::Postgres, refusal);
        let why = "pg3 refuses netsplit's session: sorry, too many clients already";
        assert_eq!(parts(&of(&refused).split_brain), (None, false, why));
    }

    #[test]
    fn a_primary_that_is_no_longer_seen_may_still_take_writes() {
        let lost = InsideState::Unseen { unseen: "the connection to db1 was lost".to_owned() };
        let cut =
            Story::healthy().writing(-8.0, 5.0).applied(0.0, "pg1").tell(6.0, "pg1", Source::Agent, lost);
        let after = cut.leader(20.0, Some("pg2")).inside(20.0, "pg2", true, 2).rows(30.0, &[]);
        let figure = of(&after).lost_writes;
        assert!(figure.at_least && figure.rests_on.starts_with("pg1 was writable"), "{figure:?}");
        let back = of(&after.inside(31.0, "pg1", false, 2)).lost_writes;
        assert!(!back.at_least, "{back:?}");
    }

    #[test]
    fn on_a_standby_cluster_no_client_writes_and_one_writable_node_may_be_a_split_brain() {
        let standby = Story::standby_cluster().applied(0.0, "pg1").hit(1.0, "pg1", 0.2, 9);
        let figures = of(&standby);
        let why = "clients cannot write to a standby cluster";
        assert_eq!(parts(&figures.outage), (None, false, why));
        assert_eq!(parts(&figures.lost_writes), (None, false, why));
        assert_eq!(parts(&figures.split_brain), (Some(0.0), false, "all 3 members were watched from inside"));
        let spots = blind_spots(&in_order(&standby.events));
        assert!(spots.len() == 1 && spots[0].ends_with(why), "{spots:?}");
        let promoted = of(&standby.clone().inside(5.0, "pg2", true, 2)).split_brain;
        let why =
            "pg2 was writable, and netsplit did not watch the cluster that this standby cluster replays";
        assert_eq!(parts(&promoted), (None, false, why));
        let both = standby.inside(5.0, "pg2", true, 2).inside(6.0, "pg3", true, 2).over(9.0, 1, None);
        assert_eq!(of(&both).split_brain.value, Some(3.0), "what was seen counts");
    }

    #[test]
    fn an_outage_until_the_revert_or_the_end_is_a_lower_bound() {
        let cut = || Story::healthy().writing(-8.0, 0.1).applied(0.0, "pg1").hit(1.0, "pg1", 0.2, 9);
        let hanging = || cut().write(2.2, 2.0, "unknown").write(20.0, 2.0, "failed");
        let outage = of(&hanging().reverted(30.0, "pg1").writing(31.0, 32.0)).outage;
        let why = "clients could write again only after the cut was reverted";
        assert_eq!(parts(&outage), (Some(30.8), true, why));
        let slow = hanging().step(30.0, 1, "revert", "begin").writing(31.0, 32.0).reverted(32.0, "pg1");
        assert_eq!(parts(&of(&slow).outage), (Some(30.8), true, why));
        let outage = of(&hanging()).outage;
        assert_eq!(parts(&outage), (Some(19.8), true, "clients still could not write when the run ended"));
        let outage = of(&hanging().writing(25.0, 26.0).reverted(30.0, "pg1")).outage;
        assert!(!outage.at_least, "{outage:?}");
        // A later outage that is not over may become the longest.
        let outage = of(&hanging().writing(25.0, 26.0).write(29.0, 3.0, "failed")).outage;
        assert_eq!(parts(&outage), (Some(24.8), true, "clients still could not write when the run ended"));
    }

    #[test]
    fn without_a_client_nothing_is_known_of_writes_and_the_run_says_so_before() {
        let silent = Story::healthy().applied(0.0, "pg1").hit(1.0, "pg1", 0.2, 9);
        let figures = of(&silent);
        assert_eq!((parts(&figures.outage).0, parts(&figures.lost_writes).0), (None, None));
        let spots = blind_spots(&in_order(&silent.events));
        assert!(spots.len() == 1 && spots[0].contains("no client wrote"), "{spots:?}");
        let blind = silent.without(|event| event.kind() == EventKind::Inside);
        assert_eq!(blind_spots(&in_order(&blind.events)).len(), 2);
        assert!(blind_spots(&in_order(&Story::healthy().writing(-8.0, 0.0).events)).is_empty());
    }
}
